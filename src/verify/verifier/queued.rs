//! Puts each member into the queue if anything about it has to wait, and distributes the results that come back.

use std::sync::Arc;

use veritar_core::{Entry, to_u64, to_usize};
use veritar_history::document::Blob;
use veritar_probe::{DigestScope, EarlyFile, ProbeResult};
use veritar_rule::ProbeRequest;

use super::Verifier;
use super::stated_digest::digest_fault;
use crate::digest::{ArchiveDigests, ContentHasher, Digests, HashAlgorithms};
use crate::query::members::MemberDigest;
use crate::queue::{ExtraDigest, HashedContent};

/// This is more than fills the queue, and too little for the sum to overflow.
const MAX_COUNTED_BYTES: u64 = 64 << 20;

/// The data of a member that waits for its digests, for its job, or for an earlier member. It is small, because it
/// is moved several times.
#[derive(Default)]
pub(super) struct QueuedMember {
    /// The kind, path, size and link target of the member, encoded for the content digest.
    record: Vec<u8>,
    /// The description of the member as a blob, if it is a blob of a registry.
    pub(super) blob: Option<Box<Blob>>,
    /// The element for [`Verified::members`](super::Verified::members), still without digests.
    listed: Option<Box<MemberDigest>>,
    pub(super) early_file: Option<Box<EarlyFile>>,
    pub(super) probed: Option<Box<ProbedMember>>,
    /// The memory of its job, if it has one.
    pub(super) job_bytes: Option<u32>,
}

/// The results of the probes that have run in order.
pub(super) struct ProbedMember {
    pub(super) path: Vec<u8>,
    pub(super) offset: u64,
    pub(super) results: Vec<(ProbeRequest, ProbeResult)>,
}

/// The digests that the options ask for.
pub(super) struct RequestedDigests {
    pub(super) hashes: HashAlgorithms,
    /// Computes the content digest. See [`Outcome::content`](crate::Outcome::content).
    content: ContentHasher,
    /// Whether a member has no digest because its holes are too large. Then there is no content digest either.
    pub(super) is_incomplete: bool,
    pub(super) lists_members: bool,
    /// The digests of the file, if they are also those of its only member. That member is then not hashed again.
    of_file: Option<ArchiveDigests>,
    /// Present if that member waits for them.
    only_member: Option<QueuedMember>,
}

impl RequestedDigests {
    pub(super) fn new(hashes: HashAlgorithms, of_file: Option<ArchiveDigests>) -> Self {
        let content = ContentHasher::default();
        Self { hashes, content, is_incomplete: false, lists_members: false, of_file, only_member: None }
    }

    /// Returns the content digest.
    pub(super) fn finish(self) -> Option<[u8; 32]> {
        (self.hashes.any() && !self.is_incomplete).then(|| self.content.finish())
    }
}

impl QueuedMember {
    fn is_empty(&self) -> bool {
        let Self { record, blob, listed, early_file, .. } = self;
        record.is_empty() && blob.is_none() && listed.is_none() && early_file.is_none() && !self.has_results()
    }

    fn has_results(&self) -> bool {
        self.probed.is_some() || self.job_bytes.is_some()
    }

    fn has_results_that_need_digests(&self) -> bool {
        let needs_digest = |(request, _): &(ProbeRequest, _)| request.needs_digest() || self.blob.is_some();
        self.probed.as_ref().is_some_and(|probed| probed.results.iter().any(needs_digest))
    }

    /// Estimates the memory that the member keeps alive. `size` is that of its content.
    fn held_bytes(&self, size: u64) -> usize {
        let mut bytes = self.record.len();
        bytes += self.listed.as_ref().map_or(0, |listed| listed.path.len());
        bytes += self.early_file.as_ref().map_or(0, |file| file.path().len());
        bytes += to_usize(self.job_bytes.unwrap_or(0));
        if let Some(probed) = &self.probed {
            bytes += probed.path.len() + probed.results.len() * size_of::<ProbeResult>();
            // A result may be as large as the content, such as that of a Raft log.
            if !self.has_results_that_need_digests() {
                bytes += to_usize(size.min(MAX_COUNTED_BYTES));
            }
        }
        bytes
    }
}

impl Verifier<'_> {
    /// Starts the digests of the current member. `scope` says which digest its checks need, in addition to those in
    /// the options.
    pub(super) fn begin_hashing(&mut self, entry: &Entry<'_>, scope: Option<DigestScope>) {
        let RequestedDigests { hashes, lists_members, .. } = self.digests;
        let queued = &mut self.current.queued;
        if hashes.any() {
            queued.record = ContentHasher::record(entry);
        }
        if lists_members {
            queued.listed = Some(Box::new(MemberDigest { path: entry.path.to_vec(), size: entry.size, digests: None }));
        }
        let is_hashed = hashes.any() || scope.is_some();
        let Some(bytes) = entry.content_bytes().filter(|_| is_hashed) else { return };
        if self.digests.of_file.is_some() && scope.is_none_or(|scope| scope == DigestScope::WholeContent) {
            self.digests.only_member = Some(QueuedMember::default());
            return;
        }

        let extra = match scope {
            None => ExtraDigest::None,
            Some(DigestScope::WholeContent) if hashes.sha256 => ExtraDigest::None,
            Some(DigestScope::WholeContent) => ExtraDigest::WholeContent,
            Some(scope) => ExtraDigest::BeforeTrailer(scope.trailer_bytes()),
        };
        self.queue.begin_content(HashedContent { bytes, extra });
    }

    /// Whether a digest reads every byte of the current member.
    pub(super) fn is_hashing(&self) -> bool {
        self.queue.is_hashing() || self.digests.only_member.is_some()
    }

    /// Queues the member that has just ended.
    pub(super) fn queue_current(&mut self, is_complete: bool) {
        let may_skip_queue = self.members_with_results == 0 && !self.current.queued.has_results_that_need_digests();
        if let Some(probed) = self.current.queued.probed.take_if(|_| may_skip_queue) {
            self.add_probed(*probed);
        }
        if self.current.queued.is_empty() && !self.is_hashing() {
            return;
        }
        let member = std::mem::take(&mut self.current.queued);
        self.members_with_results += usize::from(member.has_results());
        if let Some(only_member) = &mut self.digests.only_member {
            *only_member = member;
        } else if self.queue.is_empty() && !self.queue.is_hashing() && member.job_bytes.is_none() {
            self.add_member(member, None);
        } else {
            let bytes = member.held_bytes(self.current.size);
            self.queue.push(member, bytes, is_complete);
        }
    }

    /// Takes the finished members from the queue, and waits for those whose results the rules need now.
    pub(super) fn add_ready_members(&mut self) {
        while to_u64(self.members_with_results) > self.evaluator.max_late_results()
            && let Ok(Some((member, digests))) = self.queue.wait()
        {
            self.add_member(member, digests);
        }
        while !self.queue.is_empty()
            && let Some((member, digests)) = self.queue.ready()
        {
            self.add_member(member, digests);
        }
    }

    /// Waits until no member in the queue has a job. If a worker has failed, [`Self::finish_queue`] reports that.
    pub(super) fn finish_jobs(&mut self) {
        while self.queue.has_jobs()
            && let Ok(Some((member, digests))) = self.queue.wait()
        {
            self.add_member(member, digests);
        }
    }

    pub(super) fn finish_queue(&mut self) -> Result<(), crate::queue::HashingPanicked> {
        if let Some(member) = self.digests.only_member.take() {
            self.add_member(member, self.digests.of_file.as_ref().and_then(ArchiveDigests::digests));
        }
        while let Some((member, digests)) = self.queue.wait()? {
            self.add_member(member, digests);
        }
        Ok(())
    }

    /// Distributes the digests and the results of a member that has left the queue.
    fn add_member(&mut self, member: QueuedMember, digests: Option<Digests>) {
        self.members_with_results -= usize::from(member.has_results());
        let needs_digests = member.has_results_that_need_digests();
        let QueuedMember { record, blob, listed, early_file, probed, job_bytes } = member;
        // A digest that only a probe needs must not change the content digest.
        let hashes = self.digests.hashes;
        let requested = digests.map(|digests| Digests {
            sha256: if hashes.sha256 { digests.sha256 } else { None },
            blake3: if hashes.blake3 { digests.blake3 } else { None },
            sha256_before_trailer: None,
        });
        if hashes.any() {
            self.digests.content.add(&record, requested.as_ref());
        }
        if let (Some(recorder), Some(Digests { sha256: Some(sha256), .. })) = (&mut self.verified.recorder, &requested)
        {
            recorder.digest(sha256);
        }
        if let Some(member) = listed {
            self.verified.members.push(MemberDigest { digests: requested, ..*member });
        }
        let sha256 = digests.and_then(|digests| digests.sha256);
        if let (Some(blob), Some(blobs)) = (blob, &mut self.blobs) {
            blobs.add_stored(*blob, sha256);
        }

        if job_bytes.is_some() {
            self.finish_job(digests);
        }
        if let Some(mut probed) = probed {
            for (request, result) in probed.results.iter_mut().filter(|_| needs_digests) {
                add_digests(request, result, digests);
            }
            self.add_probed(*probed);
        }
        if let Some(file) = early_file {
            self.early_files.add_digest(file, sha256, self.evaluator.files());
        }
    }

    fn add_probed(&mut self, ProbedMember { path, offset, results }: ProbedMember) {
        for (request, result) in results {
            let result = Arc::new(result);
            self.evaluator.add_probe_result(&request, &path, offset, &result);
            if let Some(sidecar) = self.checked_sidecars.get_mut(&offset) {
                sidecar.probes.push((request, result));
            }
        }
    }
}

/// Completes the result of a probe with the `digests` of its member.
pub(super) fn add_digests(request: &ProbeRequest, result: &mut ProbeResult, digests: Option<Digests>) {
    result.sha256 = digests.and_then(|digests| digests.sha256);
    if let Some(expected) = result.expected_digest.take() {
        result.extend_faults(digest_fault(&expected, request.spec().kind.digest, digests));
    }
    // Other members may refer to this one by its digest, as the manifest of an image does to its layers.
    if result.defines_digest
        && let Some(sha256) = result.sha256
    {
        result.define_digest(&sha256);
    }
}
