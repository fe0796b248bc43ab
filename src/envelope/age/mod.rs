//! Reads files that are encrypted with age (<https://c2sp.org/age>), binary or armored.
//!
//! A file has a text header, a nonce, and a *payload* of authenticated chunks. The header has one *stanza* for each
//! recipient, which holds the key of the file. An *identity* is the secret key of a recipient.
//!
//! ```text
//! armor        decodes the base64 text form
//! header       checks the syntax of the header, and lists its stanzas
//! report       collects the findings
//! input        lends the input to the crate `age`
//! key_search   tries the identities and passphrases
//! payload      decrypts the chunks
//! store_key    encrypts what is stored about encrypted archives
//! ```
//!
//! The crate `age` does all cryptography. veritar decodes the armor and checks the header first, because the crate
//! limits the size of neither a line nor a header, and accepts some headers that the program `age` refuses.
//!
//! Only authenticated chunks are handed out, but the last chunk alone proves that none is missing. Offsets in findings
//! count the layer's input or, if it is armored, the decoded bytes.

mod armor;
mod header;
mod input;
mod key_search;
mod payload;
mod report;
mod store_key;

pub use key_search::has_age_identity;
pub use store_key::{EncryptingWriter, StoreKey};

use std::io;

use veritar_core::{Depth, Limits, SecretProvider, to_u64};
use veritar_io::BufferedSource;

use crate::layer::{Layer, OpenedLayer};
use header::Header;
use input::SharedInput;
use payload::Payload;
use report::ReportBuilder;

/// Whether `head` starts an age file of any version.
pub(crate) fn is_age(head: &[u8]) -> bool {
    let version = head.strip_prefix(header::VERSION_PREFIX);
    version.and_then(<[u8]>::first).is_some_and(u8::is_ascii_digit) || armor::is_armored(head)
}

/// Whether the first line of a binary age file ends with a carriage return, as after a transfer in text mode.
pub(crate) fn has_converted_header(head: &[u8]) -> bool {
    let Some(rest) = head.strip_prefix(header::VERSION_PREFIX) else { return false };
    rest.iter().find(|byte| !byte.is_ascii_digit()) == Some(&b'\r')
}

/// Opens the age file in `inner`, a layer at `depth`. Only the kind of secret that the file needs is requested from
/// `secrets`.
///
/// # Errors
/// The input or a secret could not be read.
pub fn open_age(
    mut inner: Box<dyn Layer>,
    depth: Depth,
    limits: &Limits,
    secrets: &mut dyn SecretProvider,
) -> io::Result<OpenedLayer> {
    let is_armored = armor::is_armored(inner.peek(armor::DETECTION_BYTES)?);
    let mut binary = if is_armored { armor::open(inner, depth) } else { inner };
    let mut report = ReportBuilder::new(depth, is_armored);

    let header = match Header::parse(binary.peek(header::MAX_BYTES)?) {
        Ok(header) => header,
        Err(problem) => {
            report.add(problem);
            return Ok(OpenedLayer::Unreadable(report.close(binary)?));
        }
    };
    binary.skip(to_u64(header.bytes.len()))?;
    report.describe(&header);

    let input = SharedInput::new(binary);
    match key_search::unlock(&header, &input, secrets, limits)? {
        Ok(reader) => {
            let payload = Payload::new(reader, input, &header, report);
            Ok(OpenedLayer::Readable(Box::new(BufferedSource::new(payload))))
        }
        Err(problem) => {
            report.add(problem);
            Ok(OpenedLayer::Unreadable(payload::close_locked(input, &header, report)?))
        }
    }
}
