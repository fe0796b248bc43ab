//! Reads a stored archive again, and compares it with the digest in its receipt. This needs no passphrase.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};

use tracing::debug;
use veritar_core::hex;
use veritar_history::document::Receipt;
use veritar_io::{ChunkStream as _, ReaderStream};
use veritar_verify::{DigestHasher, HashAlgorithms};

use super::deletion_plan::StoredFileState;
use super::storage::Storage;

/// Returns whether the archive is intact or damaged, or why that is unknown.
pub(super) fn compare_with_receipt(files: &Storage, receipt: &Receipt, stop: &AtomicBool) -> StoredFileState {
    let (algorithms, expected) = match (receipt.digests.get("sha256"), receipt.digests.get("blake3")) {
        (Some(digest), _) => (HashAlgorithms::SHA256, digest),
        (None, Some(digest)) => (HashAlgorithms { sha256: false, blake3: true }, digest),
        (None, None) => return StoredFileState::Unverifiable("its receipt has no digest".to_owned()),
    };
    debug!("{}: read again, to compare it with its receipt", receipt.archive);
    match digest_of(files, &receipt.archive, algorithms, stop) {
        Ok(actual) if actual.as_ref() == Some(expected) => StoredFileState::Intact,
        Ok(_) => StoredFileState::Damaged,
        Err(error) => StoredFileState::Unverifiable(error.to_string()),
    }
}

fn digest_of(files: &Storage, name: &str, algorithms: HashAlgorithms, stop: &AtomicBool) -> io::Result<Option<String>> {
    let mut content = ReaderStream::new(files.read_from_storage(name)?);
    let mut hasher = DigestHasher::new(algorithms);
    while let Some(chunk) = content.next()? {
        if stop.load(Ordering::Relaxed) {
            return Err(io::Error::other("the run was interrupted"));
        }
        hasher.update(&chunk);
    }
    let digests = hasher.finish();
    Ok(digests.sha256.or(digests.blake3).map(|digest| hex(&digest)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_interrupted_read_gives_no_digest() {
        let top = tempfile::tempdir().unwrap();
        let files = crate::TargetDirectory::lock(top.path()).unwrap().files;
        files.write_new("a.tar", b"content").unwrap();
        for is_stopped in [false, true] {
            assert_eq!(digest_of(&files, "a.tar", HashAlgorithms::SHA256, &is_stopped.into()).is_err(), is_stopped);
        }
    }
}
