//! Starts and publishes the list of an archive that has a [`ListTarget`](crate::ListTarget).

use veritar_archive::{Sink, WorkerPool};

use super::ArchiveReader;
use crate::digest::HashAlgorithms;
use crate::error::Error;
use crate::member_list::{MemberRecorder, RecordingSink};
use crate::queue::MemberQueue;
use crate::read::settle::Settled;

impl ArchiveReader {
    /// Starts the list of the archive, if it has a target and the list would be valid for other commands too.
    pub(crate) fn start_list(&mut self) -> Option<MemberRecorder> {
        let target = self.list_target.take()?;
        if !self.is_open() {
            return None;
        }
        let secrets = std::mem::take(&mut self.used_secrets);
        let is_encrypted = self.formats().iter().any(|format| format.can_encrypt());
        // A message that is only signed needs no secret. It gets no list, so that none is unprotected by mistake.
        // Nor does a zip archive, whose password is only known to be right after the list has begun.
        if (is_encrypted || !self.zip_passwords.is_empty()) && secrets.is_empty() {
            return None;
        }
        // The findings about a signature, and about a name that promises encryption, depend on the options.
        let lacks_encryption = self.is_named_like_encrypted && !is_encrypted;
        if self.salvage || self.outcome.needs_signature || lacks_encryption {
            return None;
        }
        target.begin(&secrets).map(MemberRecorder::new)
    }

    /// Passes all members to `sink`, converts it with `finish`, and settles the result. If the archive has a target for
    /// its list, this also hashes all members and stores the list.
    ///
    /// # Errors
    /// Fails if the archive cannot be read, or with the error of `finish`.
    pub fn read<S: Sink, T, E: From<Error>>(
        mut self,
        sink: S,
        finish: impl FnOnce(S) -> Result<T, E>,
    ) -> Result<Settled<T>, E> {
        let Some(recorder) = self.start_list() else { return Ok(self.walk(sink)?.try_map(finish)?.settle()) };
        let mut hasher = MemberQueue::new(HashAlgorithms::SHA256, WorkerPool::new(self.threads));
        if self.has_mapped_members() {
            hasher.expect_mapped_content();
        }
        let recording = RecordingSink::new(sink, recorder, hasher, self.limits.hole_bytes);
        let finish_both = |recording: RecordingSink<S>| -> Result<_, E> {
            let (sink, recorder) = recording.finish().map_err(Error::from)?;
            Ok((finish(sink)?, Some(recorder)))
        };
        Ok(self.walk(recording)?.try_map(finish_both)?.settle_and_publish())
    }
}
