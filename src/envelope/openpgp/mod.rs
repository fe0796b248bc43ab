//! Reads OpenPGP messages (RFC 9580 and its predecessors): encrypted, compressed, signed, armored or plain.
//!
//! A message is a sequence of *packets*, some of which contain further packets. These terms of the standard are used
//! throughout:
//!
//! - The *session key* encrypts the data. An *SKESK* packet holds it encrypted with a passphrase, and a *PKESK* packet
//!   holds it encrypted with a public key.
//! - *S2K* (string-to-key) derives a key from a passphrase.
//! - A *SEIPD* packet holds encrypted data with integrity protection. Version 1 ends with a hash, the *MDC*, and
//!   version 2 uses authenticated encryption (*AEAD*). The obsolete *SED* packet has no protection.
//! - *Armor* is the base64 text form of a message.
//!
//! Each file uses only files from lines above its own:
//!
//! ```text
//! packet                  packet headers and body lengths
//! context, armor          state shared by all decoders; ASCII armor
//! reader                  reads packets through nested decoders
//! cipher, s2k             block ciphers; keys from passphrases
//! scheme                  the trait of the encrypted packets
//! cfb, aead_chunks        decryption of their bodies
//! seipd1, sed, aead       the encrypted packets
//! decompress, signature   compressed packets; signatures
//! session_keys            SKESK and PKESK packets
//! key_search, sniff       finds the session key; detects OpenPGP data
//! report                  collects the findings
//! encrypted               opens the encrypted packet
//! message                 reads a message from start to end
//! parts, damaged_armor    find the parts and lines of a damaged message again
//! damaged_chunks          decrypts the AEAD chunks after a damaged one
//! message_key             finds the key of a damaged message, and decrypts it
//! message_starts          finds further messages in a file
//! packet_writer           writes a packet in parts
//! encrypt                 writes a new message with the key of a damaged one
//! ```
//!
//! Content is handed out before the integrity check at the end of the message. The layer is only
//! [`Integrity::Verified`](super::Integrity::Verified) once that check has passed. Offsets in findings count the
//! layer's input or, if it is armored, the decoded bytes.

// In the order of the list above.
mod packet;
mod context;
mod armor;
mod reader;
mod cipher;
mod s2k;
mod scheme;
mod cfb;
mod sed;
mod seipd1;
mod aead_chunks;
mod aead;
mod decompress;
mod signature;
mod session_keys;
mod key_search;
mod sniff;
mod report;
mod encrypted;
mod message;
pub(crate) mod parts;
mod damaged_armor;
mod damaged_chunks;
mod message_key;
mod message_starts;
mod packet_writer;
mod encrypt;

pub(crate) use damaged_armor::{is_armored, without_armor};
pub use encrypt::{MessageOutput, WriteContent};
pub use key_search::has_secret_key;
pub use message_key::MessageKey;
pub use message_starts::message_starts;
pub(crate) use message_starts::{session_keys_bytes, starts_encrypted_message};
pub use packet_writer::PacketWriter;
pub use signature::{DetachedSignatures, SignatureResult, has_unknown_key, public_certificates};
pub(crate) use sniff::describe_non_message;
pub(crate) use sniff::is_encrypted_message;
pub use sniff::{MessageEncoding, detect_message};

use std::io;

use veritar_core::{Depth, Limits, SecretProvider};
use veritar_io::BufferedSource;

use crate::layer::{Decoder as _, Layer, OpenedLayer};
use crate::trust::TrustPolicy;
use message::Message;

/// Opens the OpenPGP message in `inner`, a layer at `depth`.
///
/// Passphrases and secret keys are requested from `secrets` only if the message needs them. AEAD chunks are decrypted
/// on up to `threads` threads.
///
/// # Errors
/// The input or a secret could not be read.
pub fn open_openpgp(
    mut inner: Box<dyn Layer>,
    depth: Depth,
    limits: &Limits,
    trust: &TrustPolicy,
    secrets: &mut dyn SecretProvider,
    threads: usize,
) -> io::Result<OpenedLayer> {
    let is_armored = detect_message(inner.peek(armor::MAX_PREAMBLE_BYTES)?) == Some(MessageEncoding::Armored);
    let mut message = Message::new(inner, is_armored, depth, limits, trust, threads);
    Ok(if message.open(secrets)? {
        OpenedLayer::Readable(Box::new(BufferedSource::new(message)))
    } else {
        OpenedLayer::Unreadable(message.finish()?)
    })
}
