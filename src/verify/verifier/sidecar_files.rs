//! Passes the sidecar files that the rules ask for through the checks of members.
//!
//! Only the state of the rules is kept, so these files change no digest, count or census of the archive.

use std::io::{self, Read as _};

use bytes::Bytes;
use veritar_archive::{FileStatus, OwnerNames};
use veritar_core::{Entry, EntryKind, SecretProvider, to_u64, to_usize};
use veritar_io::{ArchivePath, CHUNK_BYTES};
use veritar_rule::{RuleEvaluator, StoredMetadata};

use super::Verifier;
use super::member::MemberStart;
use crate::digest::HashAlgorithms;
use crate::error::Error;
use crate::options::VerifyOptions;

/// What the probes of the rules have found in the log of an SQLite database.
#[derive(Clone, Copy, Default)]
pub(crate) struct SidecarLog {
    pub(crate) has_changes: bool,
}

pub(crate) struct SidecarVerifier<'s> {
    verifier: Verifier<'s>,
    next_offset: u64,
    owners: OwnerNames,
}

impl<'s> SidecarVerifier<'s> {
    pub(crate) fn new(
        mut evaluator: RuleEvaluator,
        options: &VerifyOptions,
        secrets: &'s mut dyn SecretProvider,
    ) -> Self {
        let next_offset = evaluator.begin_sidecars();
        let mut options = options.clone();
        (options.read.hashes, options.read.blobs) = (HashAlgorithms::NONE, false);
        let mut verifier = Verifier::without_reader(evaluator, &options, options.read.limits.clone(), secrets);
        verifier.secret_members.is_skipped = true;
        Self { verifier, next_offset, owners: OwnerNames::read() }
    }

    /// Checks `file`, which the rules know by `path`. Returns the result for a log, if it `is_log`.
    pub(crate) fn add(&mut self, file: &ArchivePath, path: &[u8], is_log: bool) -> io::Result<Option<SidecarLog>> {
        let size = match file {
            ArchivePath::Object(object) => object.find().map(|info| info.bytes),
            _ => file.bytes(),
        };
        let size = size.ok_or(io::ErrorKind::NotFound)?;
        let mut entry =
            Entry { size, stored_size: size, offset: self.next_offset, mode: 0, ..Entry::new(path, EntryKind::File) };
        self.next_offset += 1;
        let mut stored = StoredMetadata::Absent;
        if let Some(local) = file.file() {
            let FileStatus { mode, uid, gid, .. } = FileStatus::at(&local.canonicalize()?)?;
            let (uname, gname) = (self.owners.user(uid), self.owners.group(gid));
            entry = Entry { mode, uid: uid.into(), gid: gid.into(), uname, gname, ..entry };
            stored = StoredMetadata::Complete;
        }

        let verifier = &mut self.verifier;
        verifier.evaluator.set_stored_metadata(stored);
        verifier.sidecar_log = is_log.then(SidecarLog::default);
        verifier.begin(&entry, None, &MemberStart::default());
        let mut content = file.reader()?.take(size);
        while content.limit() > 0 {
            let mut chunk = Vec::with_capacity(to_usize(content.limit()).min(CHUNK_BYTES));
            if (&mut content).take(to_u64(CHUNK_BYTES)).read_to_end(&mut chunk)? == 0 {
                return Err(io::Error::other(format!("{file} has changed while it was read")));
            }
            verifier.data(&Bytes::from_owner(zeroize::Zeroizing::new(chunk)));
        }
        verifier.end(true);
        Ok(verifier.sidecar_log.take())
    }

    pub(crate) fn finish(self) -> Result<Option<RuleEvaluator>, Error> {
        Ok(self.verifier.finish()?.evaluator)
    }
}
