//! Reads the output of `openssl enc`, binary or in base64.
//!
//! A file has the text `Salted__`, a salt of eight bytes, and the ciphertext. It names neither the cipher nor the key
//! derivation, so these are searched for. It has no integrity check, so the layer is never verified.

mod binary;
mod key;
mod key_search;
mod payload;

use std::io;

use veritar_core::code::{self, Code};
use veritar_core::{Depth, Finding, Limits, Location, OpensslOptions, SecretProvider, UsedSecret, to_u64};
use veritar_io::{BufferedSource, Source as _};

use crate::layer::{Layer, OpenedLayer};
use crate::layer_report::{Format, Integrity, LayerReport};
use crate::plaintext::SAMPLE_BYTES;
use binary::BinaryForm;
use key_search::{FoundKey, KeySearch};
use payload::Payload;

const MAGIC: &[u8] = b"Salted__";
const BASE64_MAGIC: &[u8] = b"U2FsdGVkX1";

/// The size of the magic and the salt.
const HEADER_BYTES: usize = 16;

pub(crate) fn is_openssl(head: &[u8]) -> bool {
    head.starts_with(MAGIC) || head.starts_with(BASE64_MAGIC)
}

/// Opens the file in `inner`, a layer at `depth`.
pub(crate) fn open(
    inner: Box<dyn Layer>,
    depth: Depth,
    limits: &Limits,
    stated: Option<OpensslOptions>,
    secrets: &mut dyn SecretProvider,
) -> io::Result<OpenedLayer> {
    let form = BinaryForm::new(inner)?;
    let is_base64 = form.is_base64();
    let mut binary = BufferedSource::new(form);
    let mut report = LayerReport { encrypted: true, ..LayerReport::new(Format::OpenSsl, depth) };

    let head = binary.peek(HEADER_BYTES + SAMPLE_BYTES)?;
    let head = head.get(..HEADER_BYTES + SAMPLE_BYTES).unwrap_or(head);
    if head.len() <= HEADER_BYTES && !is_base64 {
        let message = format!("the file ends after {} bytes, before any encrypted data", head.len());
        add_damage(&mut report, &code::OPENSSL_TRUNCATED, to_u64(head.len()), message);
        return close_unopened(binary.into_stream(), report);
    }

    let mut search = KeySearch::new(head, limits, stated);
    let Some(found) = search.run(secrets)? else {
        if search.has_empty_data_key() {
            add_damage(
                &mut report,
                &code::OPENSSL_TRUNCATED,
                0,
                "the .dek file has no key, so nothing opens the backup",
            );
        } else {
            let message = search.describe_failure();
            report.findings.push(Finding::new(&code::MANGLED_OPENSSL, Location::at(depth, 0), message));
        }
        return close_unopened(binary.into_stream(), report);
    };
    secrets.note_used(UsedSecret::passphrase(&found.passphrase, 0));
    describe(&mut report, &found, stated);
    if is_base64 {
        report.details.push(("armor", "base64; offsets refer to the decoded bytes".to_owned()));
    }
    report.integrity = Integrity::Absent;
    binary.skip(to_u64(HEADER_BYTES))?;
    let payload = Payload::new(binary, found.decryptor, found.options.mode, report);
    Ok(OpenedLayer::Readable(Box::new(BufferedSource::new(payload))))
}

fn describe(report: &mut LayerReport, found: &FoundKey, stated: Option<OpensslOptions>) {
    report.details.push(("cipher", found.options.cipher().to_uppercase()));
    report.details.push(("s2k", found.options.derivation.to_string()));
    report.details.extend(stated.map(|stated| (OpensslOptions::STATED_DETAIL, stated.to_string())));
    if found.is_from_data_key {
        report.details.push((OpensslOptions::DATA_KEY_DETAIL, "from the .dek file".to_owned()));
    }
}

fn close_unopened(binary: BinaryForm, mut report: LayerReport) -> io::Result<OpenedLayer> {
    report.details.push(("s2k", "unknown".to_owned()));
    binary.close(report).map(OpenedLayer::Unreadable)
}

fn add_damage(report: &mut LayerReport, code: &'static Code, offset: u64, message: impl Into<String>) {
    report.integrity = Integrity::Failed;
    report.findings.push(Finding::new(code, Location::at(report.depth, offset), message.into()));
}
