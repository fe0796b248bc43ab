//! Joins the parts of a damaged packet. A packet whose length was not known in advance is written in *parts*, each
//! preceded by its length:
//!
//! ```text
//! header ─ length │ part │ length │ part │ … │ last length │ last part
//! ```
//! Programs write parts of equal length, so the same length byte recurs at a fixed distance. After damage, that pattern
//! shows where the next part begins.

use std::io;

use veritar_core::{Condition, to_usize};
use veritar_io::leading_zeros;

use super::packet::{BodyLength, ParsedHeader, parse_header, parse_length, tag};
use crate::salvaged::{Collector, Salvaged};

/// The length byte of a part is this value plus the binary logarithm of the length.
pub(super) const PART: u8 = 0xE0;

/// The length bytes that the search looks for. They stand for parts of 512 bytes to 4 MiB.
const USUAL_PARTS: std::ops::RangeInclusive<u8> = PART | 9..=PART | 22;

/// The search only accepts a length if this many plausible lengths follow it.
const FOLLOWING_PARTS: u32 = 6;

/// If the header of a packet is lost, the search for its parts covers this many bytes.
const SEARCHED_BYTES: usize = 16 << 20;

/// The kinds of unencrypted packet that carry the data of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ContentKind {
    /// The first byte of the body is the algorithm.
    Compressed,
    /// The body begins with a header, which [`literal_data`] removes.
    Literal,
}

/// Finds the first packet with data, after any signatures, markers and padding. Returns its kind and its offset.
#[must_use]
pub(crate) fn find_content(packets: &[u8]) -> Option<(ContentKind, usize)> {
    let mut at = 0_usize;
    loop {
        let ParsedHeader::Complete { header, used } = parse_header(packets.get(at..)?) else { return None };
        let content = match header.tag {
            tag::COMPRESSED => ContentKind::Compressed,
            tag::LITERAL => ContentKind::Literal,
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
    // One byte each holds the mode and the length of the name, and four hold the date.
    let name_bytes = body.bytes.get(1).map_or(0, |length| usize::from(*length));
    body.slice(name_bytes.saturating_add(6)..usize::MAX)
}

/// Returns the body of the packet at the offset `packet`. A part that has lost or gained bytes is padded with zeros to
/// a multiple of `alignment`, so that later cipher blocks stay aligned.
///
/// # Errors
/// There is not enough temporary space for the body.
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

/// Returns the rest of a body whose header is lost. The result is unproved, because length bytes may remain in it, and
/// the parts that were found may belong to a file inside the body.
///
/// # Errors
/// There is not enough temporary space for the body.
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

/// Finds the first of several parts of equal length, and returns the offset of its length byte.
#[must_use]
pub(crate) fn find_parts(input: &[u8]) -> Option<usize> {
    let recurs = |at: usize, octet: u8| {
        let mut following = (1..5).map(|parts| at.saturating_add(part_stride(octet).saturating_mul(parts)));
        // A run of equal bytes would also match, so it is excluded.
        input.get(at.saturating_add(1)) != Some(&octet) && following.all(|next| input.get(next) == Some(&octet))
    };
    let mut octets = input.iter().copied().take(SEARCHED_BYTES).enumerate();
    octets.find(|(at, octet)| USUAL_PARTS.contains(octet) && recurs(*at, *octet)).map(|(at, _)| at)
}

/// The distance from a partial length to the next one.
fn part_stride(octet: u8) -> usize {
    (1_usize << (octet & 31)).saturating_add(1)
}

/// Adds all parts to `body`, starting with the length at `at`. `is_sure` says whether the byte at `at` is known to be a
/// length byte, and not data. A part after an uncertain length is copied as unproved.
fn join_parts(
    input: &Salvaged,
    mut at: usize,
    alignment: usize,
    mut is_sure: bool,
    body: &mut Collector,
) -> io::Result<()> {
    let bytes = &*input.bytes;
    // Parts whose position is uncertain are copied from this unproved view of the input.
    let unproved = &input.clone().unproved();
    // This is the length byte that the parts of this packet normally have.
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

        // The next length byte normally follows this part directly. Otherwise, it must be searched for.
        let part = if is_sure { input } else { unproved };
        let end = at.saturating_add(part_stride(octet));
        let is_in_place = (is_sure && input.is_proved(end..end.saturating_add(1)))
            || bytes.get(end) == Some(&usual)
            || is_length(bytes, end, usual, FOLLOWING_PARTS);
        let next = if is_in_place {
            end
        } else {
            let search_start = if is_sure { end } else { start };
            find_usual_length(bytes, search_start, usual).unwrap_or(bytes.len())
        };

        let part_start = body.bytes();
        body.copy(part, start..end.min(next))?;
        let is_whole_parts_later = next >= end && next.saturating_sub(end).is_multiple_of(part_stride(usual));
        if next == bytes.len() || is_whole_parts_later {
            // No bytes were lost or added, so any lengths in between were only overwritten.
            for length in (end..next).step_by(part_stride(usual)) {
                body.copy(unproved, length.saturating_add(1)..length.saturating_add(part_stride(usual)))?;
            }
        } else {
            let found = next.saturating_sub(start);
            body.copy(unproved, end..next)?;
            // The bytes were lost or added at an unknown place in this part.
            body.mark_since(part_start, Condition::Suspect);
            body.add_lost(found.next_multiple_of(alignment).saturating_sub(found))?;
            body.add_gap();
        }
        is_sure = is_sure && next == end;
        at = next;
    }
    Ok(())
}

/// Finds the next `usual` length byte at or after `from` that the following lengths confirm.
fn find_usual_length(input: &[u8], from: usize, usual: u8) -> Option<usize> {
    (from..input.len()).find(|at| input.get(*at) == Some(&usual) && is_length(input, *at, usual, FOLLOWING_PARTS))
}

/// Returns the last part, which has `length` bytes. If that length is doubtful, it returns all remaining input.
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

/// Whether a plausible length is at `at`. It must lead to `following` further lengths or to the end of the packet. In a
/// truncated file, it may instead lead to a part of the `usual` length that runs past the end.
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
        for part in parts.chunks(PART_BYTES) {
            input.extend([&[PART | 9][..], part].concat());
        }
        // 300 bytes.
        input.extend([&[192, 108][..], last].concat());
        (input, body)
    }

    #[test]
    fn only_the_damaged_parts_are_lost() {
        let (input, intact) = message();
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
            let lost = intact.chunks(PART_BYTES).filter(|part| !found.contains(part));
            assert_eq!(lost.count(), expected, "{name}");
        }
    }

    #[test]
    fn parts_are_found_without_the_header_of_their_packet() {
        let (input, intact) = message();
        let found = body_without_start(&Bytes::from(input[700..].to_vec()).into()).expect("memory");
        // The header and two lengths are in the lost bytes.
        assert_eq!(found.bytes, intact[697..]);
    }
}
