//! OpenPGP: what was encrypted is decrypted first, and then taken apart packet by packet, because damage moves the lengths in it.

use std::io;

use bytes::Bytes;
use veritar_core::{Secret, SecretProvider, to_usize};

use super::bzip2::{self, Bzip2};
use super::deflate::{self, Gzip};
use super::{Salvage, SalvageContext, same_bytes};
use crate::mangled::find_headers;
use crate::openpgp::parts::{self, Content};
use crate::openpgp::{MessageKey, without_armor};
use crate::salvaged::{Collector, Salvaged};
use crate::sniff::sniff;

pub(super) struct OpenPgp;

impl Salvage for OpenPgp {
    fn salvage(&self, input: &Salvaged, context: &mut SalvageContext<'_>) -> io::Result<Salvaged> {
        let mut packets = without_armor(input)?;
        if parts::find_content(&packets.bytes).is_none() {
            let Some(key) = find_key(&packets.bytes, context)? else { return Ok(Salvaged::default()) };
            packets = key.decrypt(&packets, context.trust)?;
        }
        for _ in 0..context.limits.openpgp_nesting {
            let (kind, body) = match parts::find_content(&packets.bytes) {
                Some((kind, packet)) => (Some(kind), parts::body(&packets, packet, 1)?),
                None => (None, parts::body_without_start(&packets)?),
            };
            let mut content = Collector::new(&body.bytes, context.limits);
            match (kind, body.bytes.first()) {
                (Some(Content::Literal), _) => return Ok(parts::literal_data(&body)),
                (Some(Content::Compressed), Some(0)) => content.copy(&body, 1..usize::MAX)?,
                (Some(Content::Compressed), Some(1)) => deflate::salvage_raw(&body.bytes, Some(1), &mut content)?,
                // After the header of zlib.
                (Some(Content::Compressed), Some(2)) => deflate::salvage_raw(&body.bytes, Some(3), &mut content)?,
                (Some(Content::Compressed), Some(3)) => bzip2::salvage(&body.bytes, &mut content)?,
                // The header of the packet is lost. If it was literal data, this is a layer of its own, which does no harm.
                _ if context.has_member(&body.bytes) => return Ok(body),
                _ if Bzip2.first_block(&body.bytes).is_some() => bzip2::salvage(&body.bytes, &mut content)?,
                _ if Gzip.first_block(&body.bytes).is_some() => deflate::salvage_raw(&body.bytes, None, &mut content)?,
                _ => return Ok(body),
            }
            packets = content.finish()?;
            prove_start(&mut packets, &body);
        }
        Ok(Salvaged::default())
    }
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
    let is_header = context.is_header;
    // With a wrong key, all bytes are random.
    let is_decrypted = |packets: &Salvaged| {
        let bytes = &*packets.bytes;
        let literal = parts::find_content(bytes).and_then(|(_, at)| parts::body(packets, at, 1).ok());
        literal.is_some_and(|body| sniff(&parts::literal_data(&body).bytes).is_some())
            || parts::find_parts(bytes).is_some()
            || find_headers(bytes, is_header).next().is_some()
            || Bzip2.first_block(bytes).is_some()
            || Gzip.first_block(bytes).is_some()
    };
    MessageKey::find(message, context.limits, context.trust, &mut AskedBefore(context.secrets), &is_decrypted)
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
