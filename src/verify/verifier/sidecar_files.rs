//! Passes the sidecar files that the rules ask for through the checks of members.
//!
//! Only the state of the rules is kept, so these files change no digest, count or census of the archive. The results of
//! the checks are kept too, so that a file is read once for all archives of its directory.

use std::collections::HashMap;
use std::io::{self, Read as _};
use std::sync::LazyLock;

use bytes::Bytes;
use veritar_archive::{FileStatus, OwnerNames};
use veritar_core::{Entry, EntryKind, SecretProvider, to_u64, to_usize};
use veritar_io::{ArchivePath, CHUNK_BYTES};
use veritar_rule::{ProbeRequest, RuleEvaluator, StoredMetadata};

use super::Verifier;
use super::member::MemberStart;
use crate::digest::HashAlgorithms;
use crate::error::Error;
use crate::options::VerifyOptions;
use crate::records::{CheckedSidecar, Ownership};

/// What the probes of the rules have found in the log of an SQLite database.
#[derive(Clone, Copy, Default)]
pub(crate) struct SidecarLog {
    pub(crate) has_changes: bool,
}

pub(crate) struct SidecarVerifier<'s> {
    verifier: Verifier<'s>,
    next_offset: u64,
    owners: LazyLock<OwnerNames>,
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
        Self { verifier, next_offset, owners: LazyLock::new(OwnerNames::read) }
    }

    /// Returns the key under which [`Self::finish`] has the results of the next file.
    pub(crate) fn next_key(&self) -> u64 {
        self.next_offset
    }

    /// Checks `file`, which the rules know by `path`. It is not read if an `earlier` check has run the same probes.
    /// Returns the result for a log, if it `is_log`.
    pub(crate) fn add(
        &mut self,
        file: &ArchivePath,
        path: &[u8],
        is_log: bool,
        earlier: Option<&CheckedSidecar>,
    ) -> io::Result<Option<SidecarLog>> {
        let (size, status) = match earlier {
            Some(earlier) => (earlier.size, earlier.status),
            None => size_and_status(file)?,
        };
        let offset = self.next_offset;
        self.next_offset += 1;
        let mut entry = Entry { size, stored_size: size, offset, mode: 0, ..Entry::new(path, EntryKind::File) };
        if let Some(Ownership { mode, uid, gid }) = status {
            let (uname, gname) = (self.owners.user(uid), self.owners.group(gid));
            entry = Entry { mode, uid: uid.into(), gid: gid.into(), uname, gname, ..entry };
        }

        let verifier = &mut self.verifier;
        let stored = if status.is_some() { StoredMetadata::Complete } else { StoredMetadata::Absent };
        verifier.evaluator.set_stored_metadata(stored);
        verifier.evaluator.entry(&entry);
        if let Some(earlier) = earlier.filter(|earlier| !is_log && earlier.answers(&verifier.evaluator)) {
            earlier.replay(&mut verifier.evaluator, path, offset);
            return Ok(None);
        }

        verifier.sidecar_log = is_log.then(SidecarLog::default);
        verifier.checked_sidecars.insert(offset, CheckedSidecar { size, status, ..CheckedSidecar::default() });
        verifier.begin_checks(&entry, &MemberStart::default());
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

    /// Returns the rules, and the results of the files that were read.
    pub(crate) fn finish(mut self) -> Result<(Option<RuleEvaluator>, HashMap<u64, CheckedSidecar>), Error> {
        self.verifier.finish_jobs();
        self.verifier.finish_queue()?;
        let checked = std::mem::take(&mut self.verifier.checked_sidecars);
        Ok((self.verifier.finish()?.evaluator, checked))
    }
}

fn size_and_status(file: &ArchivePath) -> io::Result<(u64, Option<Ownership>)> {
    let size = match file {
        ArchivePath::Object(object) => object.find().map(|info| info.bytes),
        _ => file.bytes(),
    };
    let size = size.ok_or(io::ErrorKind::NotFound)?;
    let Some(local) = file.file() else { return Ok((size, None)) };
    let FileStatus { mode, uid, gid, .. } = FileStatus::at(&local.canonicalize()?)?;
    Ok((size, Some(Ownership { mode, uid, gid })))
}

impl CheckedSidecar {
    /// Whether the rules ask for exactly the probes that have run.
    fn answers(&self, evaluator: &RuleEvaluator) -> bool {
        let mut earlier = self.probes.iter().map(|(request, _)| request);
        let is_next = |request: &ProbeRequest| earlier.next().is_some_and(|earlier| earlier.is_same(request));
        evaluator.probe_requests().all(is_next) && earlier.next().is_none()
    }

    fn replay(&self, evaluator: &mut RuleEvaluator, path: &[u8], offset: u64) {
        if let Some(content) = &self.content {
            evaluator.add_content_result(path, offset, evaluator.claims(), content.clone());
        }
        for (request, (_, result)) in evaluator.take_probe_requests().iter().zip(&self.probes) {
            evaluator.add_probe_result(request, path, offset, result);
        }
    }
}
