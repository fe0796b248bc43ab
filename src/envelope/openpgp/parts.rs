//! Finds the parts of packets again after damage.
//!
//! ```text
//! header ─ length │ part │ length │ part │ … │ last length │ last part
//! ```
//! Programs write parts of equal length, so the same octet recurs at the same distance.

use std::io;

use veritar_core::{Condition, to_usize};
use veritar_io::leading_zeros;

use super::packet::{BodyLength, ParsedHeader, parse_header, parse_length, tag};
use crate::salvaged::{Collector, Salvaged};

/// The length of a part: this, and the power of two.
pub(super) const PART: u8 = 0xE0;

/// The lengths of parts that are searched for: from the least that RFC 9580 allows for the first part, to 4 MiB.
const USUAL_PARTS: std::ops::RangeInclusive<u8> = PART | 9..=PART | 22;

/// So many further lengths must be right, too.
const FOLLOWING_PARTS: u32 = 6;

/// A packet without its start is searched for parts within so many bytes.
const SEARCHED_BYTES: usize = 16 << 20;

/// A packet with data in it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Content {
    /// The first byte of the body is the algorithm.
    Compressed,
    /// A header that [`literal_data`] removes comes before the data.
    Literal,
}

/// The first packet with data, and where its length begins. Signatures and the like come before it.
#[must_use]
pub(crate) fn find_content(packets: &[u8]) -> Option<(Content, usize)> {
    let mut at = 0_usize;
    loop {
        let ParsedHeader::Complete { header, used } = parse_header(packets.get(at..)?) else { return None };
        let content = match header.tag {
            tag::COMPRESSED => Content::Compressed,
            tag::LITERAL => Content::Literal,
            tag::ONE_PASS_SIGNATURE | tag::SIGNATURE | tag::MARKER | tag::PADDING => {
                let BodyLength::Definite(bytes) = header.length else { return None };
                at = at.saturating_add(used).saturating_add(to_usize(bytes));
                continue;
            }
            _ => return None,
        };
        return Some((content, at));
    }
}

/// The data in the body of a literal packet, after mode, name and date.
#[must_use]
pub(crate) fn literal_data(body: &Salvaged) -> Salvaged {
    body.slice(body.bytes.get(1).map_or(0, |name| usize::from(*name)).saturating_add(6)..usize::MAX)
}

/// The body of the packet at `packet`. Where bytes are lost or were added, zeros make the damaged part a multiple of `alignment`,
/// which ciphers need.
///
/// # Errors
/// There is no space for it.
pub(crate) fn body(input: &Salvaged, packet: usize, alignment: usize) -> io::Result<Salvaged> {
    let header = parse_header(input.bytes.get(packet..).unwrap_or_default());
    let ParsedHeader::Complete { header, used } = header else { return Ok(Salvaged::default()) };
    let start = packet.saturating_add(used);
    let (mut body, is_proved) = (Collector::for_copy(input), input.is_proved(packet..start));
    match header.length {
        BodyLength::Indeterminate if is_proved => return Ok(input.slice(start..usize::MAX)),
        BodyLength::Indeterminate => return Ok(input.slice(start..usize::MAX).unproved()),
        BodyLength::Definite(bytes) => return Ok(last_part(input, start, bytes, is_proved)),
        BodyLength::Partial(_) => join_parts(input, start.saturating_sub(1), alignment, is_proved, &mut body)?,
    }
    body.finish()
}

/// The rest of a body whose header is lost. It is unproved: lengths can be left in it, and the parts can be those of a file in it.
///
/// # Errors
/// There is no space for it.
pub(crate) fn body_without_start(input: &Salvaged) -> io::Result<Salvaged> {
    let mut input = input.clone().unproved();
    input.proof.add_gap(0);
    let input = &input;
    let Some(first) = find_parts(&input.bytes) else { return Ok(input.clone()) };
    let mut body = Collector::for_copy(input);
    body.copy(input, 0..first)?;
    join_parts(input, first, 1, false, &mut body)?;
    body.finish()
}

/// Where the first of several parts of equal length begins.
#[must_use]
pub(crate) fn find_parts(input: &[u8]) -> Option<usize> {
    let recurs = |at: usize, octet: u8| {
        let mut following = (1..5).map(|parts| at.saturating_add(step(octet).saturating_mul(parts)));
        // Not in a run of equal bytes.
        input.get(at.saturating_add(1)) != Some(&octet) && following.all(|next| input.get(next) == Some(&octet))
    };
    let mut octets = input.iter().copied().take(SEARCHED_BYTES).enumerate();
    octets.find(|(at, octet)| USUAL_PARTS.contains(octet) && recurs(*at, *octet)).map(|(at, _)| at)
}

/// The distance from a partial length to the next one.
fn step(octet: u8) -> usize {
    (1_usize << (octet & 31)).saturating_add(1)
}

/// Adds all parts to `body`, from the length at `at` on. Only a part whose length `is_sure` stays proved.
fn join_parts(
    input: &Salvaged,
    mut at: usize,
    alignment: usize,
    mut is_sure: bool,
    body: &mut Collector,
) -> io::Result<()> {
    let (bytes, guessed) = (&*input.bytes, &input.clone().unproved());
    let mut usual = 0;
    while let Some(&octet) = bytes.get(at) {
        let Ok((length, used)) = parse_length(bytes.get(at..).unwrap_or_default()) else { break };
        let start = at.saturating_add(used);
        is_sure = input.is_proved(at..start) && (is_sure || is_length(bytes, at, usual, FOLLOWING_PARTS));
        if let BodyLength::Definite(length) = length {
            return body.copy(&last_part(input, start, length, is_sure), 0..usize::MAX);
        }
        if USUAL_PARTS.contains(&octet) || usual == 0 {
            usual = octet;
        }
        let (part, end) = (if is_sure { input } else { guessed }, at.saturating_add(step(octet)));
        let is_in_place = is_sure && input.is_proved(end..end.saturating_add(1))
            || bytes.get(end) == Some(&usual)
            || is_length(bytes, end, usual, FOLLOWING_PARTS);
        let is_next =
            |next: &usize| bytes.get(*next) == Some(&usual) && is_length(bytes, *next, usual, FOLLOWING_PARTS);
        let next = if is_in_place { Some(end) } else { (if is_sure { end } else { start }..bytes.len()).find(is_next) };
        let next = next.unwrap_or(bytes.len());
        let part_start = body.bytes();
        body.copy(part, start..end.min(next))?;
        if next == bytes.len() || next >= end && next.saturating_sub(end).is_multiple_of(step(usual)) {
            // The lengths were overwritten.
            for length in (end..next).step_by(step(usual)) {
                body.copy(guessed, length.saturating_add(1)..length.saturating_add(step(usual)))?;
            }
        } else {
            let found = next.saturating_sub(start);
            body.copy(guessed, end..next)?;
            // The bytes were lost or added at an unknown place in this part.
            body.mark_since(part_start, Condition::Suspect);
            body.add_lost(found.next_multiple_of(alignment).saturating_sub(found))?;
            body.add_gap();
        }
        (at, is_sure) = (next, is_sure && next == end);
    }
    Ok(())
}

/// The last part, which has `length` bytes unless some were added.
fn last_part(input: &Salvaged, start: usize, length: u32, is_sure: bool) -> Salvaged {
    let end = start.saturating_add(to_usize(length));
    if is_sure || is_packet_end(&input.bytes, end) {
        input.slice(start..end)
    } else {
        input.slice(start..usize::MAX).unproved()
    }
}

/// Whether nothing but signatures, padding or zeros follow at `at`.
fn is_packet_end(input: &[u8], at: usize) -> bool {
    let mut rest = input.get(at..);
    while let Some(packets) = rest.filter(|rest| leading_zeros(rest) < rest.len()) {
        let ParsedHeader::Complete { header, used } = parse_header(packets) else { return false };
        let (tag::SIGNATURE | tag::PADDING, BodyLength::Definite(bytes)) = (header.tag, header.length) else {
            return false;
        };
        rest = packets.get(used.saturating_add(to_usize(bytes))..);
    }
    rest.is_some()
}

/// Whether a length is at `at`, and others follow it up to the last one, or in `usual` parts to the end of a truncated file.
fn is_length(input: &[u8], at: usize, usual: u8, following: u32) -> bool {
    let rest = input.get(at..).unwrap_or_default();
    match parse_length(rest) {
        Ok((BodyLength::Partial(bytes), used)) => {
            let next = at.saturating_add(used).saturating_add(to_usize(bytes));
            if next >= input.len() {
                return rest.first() == Some(&usual) && following < FOLLOWING_PARTS;
            }
            following == 0 || is_length(input, next, usual, following.saturating_sub(1))
        }
        Ok((BodyLength::Definite(bytes), used)) => {
            is_packet_end(input, at.saturating_add(used).saturating_add(to_usize(bytes)))
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::as_conversions, reason = "test data is made, not read")]
    use bytes::Bytes;

    use super::*;

    const PART_BYTES: usize = 512;

    /// Random bytes in parts, and the same without their lengths.
    fn message() -> (Vec<u8>, Vec<u8>) {
        let mut state = 7_u32;
        let mut next = || {
            state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
            (state >> 24) as u8
        };
        let body: Vec<u8> = (0..PART_BYTES * 40 + 300).map(|_| next()).collect();
        let (parts, last) = body.split_at(PART_BYTES * 40);
        let mut input = vec![0xCB];
        parts.chunks(PART_BYTES).for_each(|part| input.extend([&[PART | 9][..], part].concat()));
        // 300 bytes.
        input.extend([&[192, 108][..], last].concat());
        (input, body)
    }

    #[test]
    fn only_the_damaged_parts_are_lost() {
        let (input, whole) = message();
        let at = 10 * (PART_BYTES + 1) + 100;
        let damages: [(&str, usize, &[u8], usize); 9] = [
            ("none", 0, &[], 0),
            ("3 bytes lost", 3, &[], 1),
            ("300 bytes lost", 300, &[], 1),
            ("3 bytes more", 0, &[9; 3], 1),
            ("200 bytes more", 0, &[9; 200], 1),
            ("length lost", 500, &[], 2),
            ("length overwritten", 500, &[0; 500], 2),
            ("many lengths overwritten", 6000, &[0; 6000], 12),
            ("many parts lost", 6000, &[], 12),
        ];
        for (name, removed, added, expected) in damages {
            let damaged = Bytes::from([&input[..at], added, &input[at + removed..]].concat());
            let found = body(&damaged.into(), 0, PART_BYTES).expect("memory").bytes;
            let found: Vec<&[u8]> = found.chunks(PART_BYTES).collect();
            let lost = whole.chunks(PART_BYTES).filter(|part| !found.contains(part));
            assert_eq!(lost.count(), expected, "{name}");
        }
    }

    #[test]
    fn parts_are_found_without_the_header_of_their_packet() {
        let (input, whole) = message();
        let found = body_without_start(&Bytes::from(input[700..].to_vec()).into()).expect("memory");
        // The header and two lengths are in the lost bytes.
        assert_eq!(found.bytes, whole[697..]);
    }
}
