//! Salvages an OpenPGP message.
//!
//! The message is first decrypted completely. The packets inside it are then unwrapped one by one, because lost or
//! added bytes shift the length fields in them. A *compressed* packet contains further packets, and the *literal*
//! packet contains the data.

use std::io;

use bytes::Bytes;
use memchr::memmem;
use veritar_core::code::{self, Severity};
use veritar_core::{Finding, Secret, SecretProvider, to_u64, to_usize};

use super::bzip2::Bzip2;
use super::deflate::{self, Gzip};
use super::{Salvage, SalvageContext, common_prefix_bytes};
use crate::layer_report::LayerReport;
use crate::mangled::find_headers;
use crate::openpgp::parts::{self, ContentKind};
use crate::openpgp::{MessageKey, is_armored, message_starts, session_keys_bytes, without_armor};
use crate::salvaged::Salvaged;
use crate::sniff::sniff;

pub(super) struct OpenPgp;

/// The work for finding the key of a message. gpg derives it by hashing 65 MB.
pub(super) const KEY_SEARCH_WORK: u64 = 64 << 20;

/// To test a key on a possible later message, only this many bytes are examined, because there may be many false
/// starts.
const NEXT_MESSAGE_SAMPLE_BYTES: usize = 256 << 10;

// The first byte in the body of a compressed packet names its algorithm.
const UNCOMPRESSED: u8 = 0;
const DEFLATE: u8 = 1;
const ZLIB: u8 = 2;
const BZIP2: u8 = 3;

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

/// Extracts the literal data from `packets`, which are not encrypted but may be compressed.
fn literal_data(mut packets: Salvaged, context: &mut SalvageContext<'_>) -> io::Result<Salvaged> {
    for _ in 0..context.limits.openpgp_nesting {
        let (kind, body) = match parts::find_content(&packets.bytes) {
            Some((kind, packet)) => (Some(kind), parts::body(&packets, packet, 1)?),
            None => (None, parts::body_without_start(&packets)?),
        };
        packets = match (kind, body.bytes.first().copied()) {
            (Some(ContentKind::Literal), _) => return Ok(parts::literal_data(&body)),
            (Some(ContentKind::Compressed), Some(UNCOMPRESSED)) => body.slice(1..usize::MAX),
            (Some(ContentKind::Compressed), Some(DEFLATE)) => deflate::salvage_raw(&body, Some(1), &context.effort)?,
            // The deflate stream follows the algorithm byte and the two bytes of the zlib header.
            (Some(ContentKind::Compressed), Some(ZLIB)) => deflate::salvage_raw(&body, Some(3), &context.effort)?,
            (Some(ContentKind::Compressed), Some(BZIP2)) => Bzip2.salvage(&body.slice(1..usize::MAX), context)?,
            // The packet header is lost, so the content must show the algorithm. If the packet was really literal data
            // with a compressed file in it, that inner layer is removed here, which does no harm.
            _ if context.has_member(&body.bytes) => return Ok(body),
            _ if Bzip2.first_block(&body.bytes).is_some() => Bzip2.salvage(&body, context)?,
            _ if Gzip.first_block(&body.bytes).is_some() => deflate::salvage_raw(&body, None, &context.effort)?,
            _ => return Ok(body),
        };
        prove_start(&mut packets, &body);
    }
    Ok(Salvaged::default())
}

/// Returns the length of the intact message at the start of `input`. `end` is the end of its packets according to
/// `report`.
///
/// Inside ASCII armor, the report counts decoded bytes, so the last line of the armor is located here instead. Returns
/// `None` if the armor holds more than the message.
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

/// Finds the next message that can be decrypted, after the damaged message that `input` starts with.
pub(super) fn next_message(input: &Bytes, context: &mut SalvageContext<'_>) -> io::Result<Option<usize>> {
    // A message that is not encrypted may hold an archive with encrypted members.
    if is_plaintext(&input.clone().into())? {
        return Ok(None);
    }
    let current_message_start = if is_armored(input) {
        message_starts(input).next().unwrap_or(0)
    } else {
        session_keys_bytes(input).unwrap_or(0)
    };
    for start in message_starts(input).filter(|start| *start > current_message_start) {
        if !context.effort.can_afford(KEY_SEARCH_WORK) {
            break;
        }
        context.effort.charge(KEY_SEARCH_WORK);
        let message = without_armor(&input.slice(start..).into())?;
        if find_key_within(&message.bytes, NEXT_MESSAGE_SAMPLE_BYTES, context)?.is_some() {
            return Ok(Some(start));
        }
        // A failed search is charged twice. Hashing with SHA-1 is slower than decoding, which matters if many searches
        // fail.
        context.effort.charge(KEY_SEARCH_WORK);
    }
    Ok(None)
}

/// Whether a message is unencrypted, which means that it begins with its data and not with session keys.
pub(super) fn is_plaintext(message: &Salvaged) -> io::Result<bool> {
    const EXAMINED_BYTES: usize = 1 << 20;
    let packets = without_armor(&message.slice(0..EXAMINED_BYTES))?;
    Ok(parts::find_content(&packets.bytes).is_some())
}

/// Marks the start of `content` as proved, as far as it was inflated from the authenticated start of `compressed`.
fn prove_start(content: &mut Salvaged, compressed: &Salvaged) {
    let proved = compressed.bytes.get(..to_usize(compressed.proof.proved_start())).unwrap_or_default();
    let ([DEFLATE, data @ ..] | [ZLIB, _, _, data @ ..]) = proved else { return };

    let mut decoder = flate2::bufread::DeflateDecoder::new(data);
    let mut buffer = vec![0; 64 << 10];
    let mut bytes = 0_u64;
    while let Ok(count @ 1..) = io::Read::read(&mut decoder, &mut buffer) {
        let expected = content.bytes.get(to_usize(bytes)..).unwrap_or_default();
        let same = common_prefix_bytes(buffer.get(..count).unwrap_or_default(), expected);
        bytes = bytes.saturating_add(same);
        if to_usize(same) < count {
            break;
        }
    }
    content.prove_start(bytes);
}

/// Finds the session key of an encrypted message, which may be damaged. This never prompts for a passphrase again.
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
    // A wrong key produces random bytes, so any recognisable structure shows that the key is right.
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
    MessageKey::find(message, &context.limits, context.trust, &mut WithoutPrompt(context.secrets), &is_decrypted)
}

/// Offers the secrets that another provider already has, and never prompts the user again.
struct WithoutPrompt<'a>(&'a mut dyn SecretProvider);

impl SecretProvider for WithoutPrompt<'_> {
    fn passphrases(&mut self) -> io::Result<Vec<Secret>> {
        self.0.passphrases()
    }

    fn secret_keys(&mut self) -> io::Result<Vec<Secret>> {
        self.0.secret_keys()
    }
}
