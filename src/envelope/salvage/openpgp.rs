//! OpenPGP: what was encrypted is decrypted first, and then taken apart packet by packet, because damage moves the lengths in it.

use std::io;

use bytes::Bytes;
use memchr::memmem;
use veritar_core::code::{self, Severity};
use veritar_core::{Finding, Secret, SecretProvider, to_u64, to_usize};

use super::bzip2::Bzip2;
use super::deflate::{self, Gzip};
use super::{Salvage, SalvageContext, same_bytes};
use crate::layer_report::LayerReport;
use crate::mangled::find_headers;
use crate::openpgp::parts::{self, Content};
use crate::openpgp::{MessageKey, is_armored, message_starts, session_keys_bytes, without_armor};
use crate::salvaged::Salvaged;
use crate::sniff::sniff;

pub(super) struct OpenPgp;

/// The work for finding the key of a message. gpg derives it by hashing 65 MB.
pub(super) const KEY_SEARCH_WORK: u64 = 64 << 20;

/// The part of a further message that is searched for signs that a key is right. There may be many false starts.
const NEXT_MESSAGE_SAMPLE_BYTES: usize = 256 << 10;

impl Salvage for OpenPgp {
    fn first_block(&self, input: &[u8]) -> Option<usize> {
        message_starts(input).next()
    }

    fn salvage(&self, input: &Salvaged, context: &mut SalvageContext<'_>) -> io::Result<Salvaged> {
        let mut packets = without_armor(input)?;
        let mut has_end = false;
        if parts::find_content(&packets.bytes).is_none() {
            let key = find_key(&packets.bytes, context)?;
            let decrypted = key.map(|key| key.decrypt(&packets, context.trust)).transpose()?.unwrap_or_default();
            has_end = decrypted.has_end && !input.has_gap_at(input.bytes.len());
            packets = decrypted.packets;
        }

        let mut content = literal_data(packets, context)?;
        if !has_end || content.bytes.is_empty() {
            content.proof.add_gap(to_u64(content.bytes.len()));
        }
        Ok(content)
    }
}

/// The data inside `packets`, which are not encrypted but may be compressed.
fn literal_data(mut packets: Salvaged, context: &mut SalvageContext<'_>) -> io::Result<Salvaged> {
    for _ in 0..context.limits.openpgp_nesting {
        let (kind, body) = match parts::find_content(&packets.bytes) {
            Some((kind, packet)) => (Some(kind), parts::body(&packets, packet, 1)?),
            None => (None, parts::body_without_start(&packets)?),
        };
        packets = match (kind, body.bytes.first()) {
            (Some(Content::Literal), _) => return Ok(parts::literal_data(&body)),
            (Some(Content::Compressed), Some(0)) => body.slice(1..usize::MAX),
            (Some(Content::Compressed), Some(1)) => deflate::salvage_raw(&body, Some(1), &context.effort)?,
            // After the header of zlib.
            (Some(Content::Compressed), Some(2)) => deflate::salvage_raw(&body, Some(3), &context.effort)?,
            (Some(Content::Compressed), Some(3)) => Bzip2.salvage(&body.slice(1..usize::MAX), context)?,
            // The header of the packet is lost. If it was literal data, this is a layer of its own, which does no harm.
            _ if context.has_member(&body.bytes) => return Ok(body),
            _ if Bzip2.first_block(&body.bytes).is_some() => Bzip2.salvage(&body, context)?,
            _ if Gzip.first_block(&body.bytes).is_some() => deflate::salvage_raw(&body, None, &context.effort)?,
            _ => return Ok(body),
        };
        prove_start(&mut packets, &body);
    }
    Ok(Salvaged::default())
}

/// The length of the intact message that `input` starts with, whose packets end at `end` according to its `report`.
///
/// Inside ASCII armor, offsets count decoded bytes. There is no result if the armor holds more than the message.
pub(super) fn message_bytes(input: &[u8], end: usize, report: &LayerReport) -> Option<usize> {
    if !is_armored(input) {
        return Some(end);
    }
    let end_line = memmem::find(input, b"-----END PGP").unwrap_or(input.len());
    let line_bytes = input.get(end_line..).and_then(|line| memchr::memchr(b'\n', line));
    let armor_end = line_bytes.map_or(input.len(), |bytes| end_line.saturating_add(bytes).saturating_add(1));
    if end < end_line {
        return None;
    }
    let is_error = |finding: &Finding| finding.code == &code::OPENPGP_TRAILING && finding.severity == Severity::Error;
    Some(if report.findings.iter().any(is_error) { armor_end.min(end) } else { input.len() })
}

/// The start of another message that can be decrypted, after the damaged one that `input` starts with.
pub(super) fn next_message(input: &Bytes, context: &mut SalvageContext<'_>) -> io::Result<Option<usize>> {
    // A message that is not encrypted may hold an archive with encrypted members.
    if is_plaintext(&input.clone().into())? {
        return Ok(None);
    }
    let own_start = match is_armored(input) {
        true => message_starts(input).next().unwrap_or(0),
        false => session_keys_bytes(input).unwrap_or(0),
    };
    for start in message_starts(input).filter(|start| *start > own_start) {
        if !context.effort.can_afford(KEY_SEARCH_WORK) {
            break;
        }
        context.effort.charge(KEY_SEARCH_WORK);
        let message = without_armor(&input.slice(start..).into())?;
        if find_key_within(&message.bytes, NEXT_MESSAGE_SAMPLE_BYTES, context)?.is_some() {
            return Ok(Some(start));
        }
        // Hashing with SHA-1 is slower than decoding, which only matters if many searches fail.
        context.effort.charge(KEY_SEARCH_WORK);
    }
    Ok(None)
}

/// Whether a message begins with its data, and not with keys.
pub(super) fn is_plaintext(message: &Salvaged) -> io::Result<bool> {
    Ok(parts::find_content(&without_armor(&message.slice(0..1 << 20))?.bytes).is_some())
}

/// What deflate makes of the authenticated chunks before the damage is proved, too.
fn prove_start(content: &mut Salvaged, compressed: &Salvaged) {
    let proved = compressed.bytes.get(..to_usize(compressed.proof.proved_start())).unwrap_or_default();
    let ([1, data @ ..] | [2, _, _, data @ ..]) = proved else { return };
    let (mut decoder, mut buffer, mut bytes) = (flate2::bufread::DeflateDecoder::new(data), vec![0; 64 << 10], 0_u64);
    while let Ok(count @ 1..) = io::Read::read(&mut decoder, &mut buffer) {
        let expected = content.bytes.get(to_usize(bytes)..).unwrap_or_default();
        let same = same_bytes(buffer.get(..count).unwrap_or_default(), expected);
        bytes = bytes.saturating_add(same);
        if to_usize(same) < count {
            break;
        }
    }
    content.prove_start(bytes);
}

/// The session key of an encrypted message, damaged or not. It does not prompt for a passphrase again.
///
/// # Errors
/// A secret could not be fetched, or there is no space for a temporary file.
pub fn message_key(message: &Bytes, context: &mut SalvageContext<'_>) -> io::Result<Option<MessageKey>> {
    find_key(&without_armor(&message.clone().into())?.bytes, context)
}

fn find_key(message: &Bytes, context: &mut SalvageContext<'_>) -> io::Result<Option<MessageKey>> {
    find_key_within(message, usize::MAX, context)
}

/// Finds the key of a message. If its start is damaged, at most `sample_bytes` of its content are examined.
fn find_key_within(
    message: &Bytes,
    sample_bytes: usize,
    context: &mut SalvageContext<'_>,
) -> io::Result<Option<MessageKey>> {
    let is_header = context.is_header;
    // With a wrong key, all bytes are random.
    let is_decrypted = |packets: &Salvaged| {
        let packets = &packets.slice(0..sample_bytes);
        let bytes = &*packets.bytes;
        let literal = parts::find_content(bytes).and_then(|(_, at)| parts::body(packets, at, 1).ok());
        literal.is_some_and(|body| sniff(&parts::literal_data(&body).bytes).is_some())
            || parts::find_parts(bytes).is_some()
            || find_headers(bytes, is_header).next().is_some()
            || Bzip2.first_block(bytes).is_some()
            || Gzip.first_block(bytes).is_some()
    };
    MessageKey::find(message, &context.limits, context.trust, &mut AskedBefore(context.secrets), &is_decrypted)
}

/// Does not prompt again.
struct AskedBefore<'a>(&'a mut dyn SecretProvider);

impl SecretProvider for AskedBefore<'_> {
    fn passphrases(&mut self) -> io::Result<Vec<Secret>> {
        self.0.passphrases()
    }

    fn secret_keys(&mut self) -> io::Result<Vec<Secret>> {
        self.0.secret_keys()
    }
}
