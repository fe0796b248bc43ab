//! Implements the sink of a verification, which hashes members, runs probes, and passes the results to the rules.
//!
//! A *probe* checks the content of a member on behalf of a rule. Members are hashed on other threads, so the result of
//! a probe that needs a digest waits in a queue. The rules still receive all results in the order of the archive.
//!
//! Independently of the rules, the *content check* looks for damage in databases, dumps and inner archives. A *blob* is
//! a layer or manifest of an image in a container registry.

mod contents;
mod early_files;
mod selection;
mod stated_digest;

use std::collections::VecDeque;
use std::ops::ControlFlow;
use std::sync::Arc;

use veritar_archive::{MemberAction, SingleFile, Sink, WorkerPool};
use veritar_core::{
    Entry, EntryKind, Finding, Limits, OtherTimes, SecretProvider, UNKNOWN_SIZE, clipped_path, normalized, to_u64,
};
use veritar_history::document::{Blob, RegistryBlobs};
use veritar_io::{Chunk, LaneGain, touch_pages};
use veritar_probe::{DigestScope, Evidence, ProbeInput, ProbeResult, ProbeRunner};
use veritar_rule::{ProbeRequest, RuleEvaluator};

use crate::backup_manifest::BackupManifest;
use crate::compare::members::PathFilter;
use crate::content::{ContentCheck, ContentCounts, DatabaseList, DeferredChecks, MemberPurposes};
use crate::digest::{ArchiveDigests, ContentHasher, Digests, HashAlgorithms, HashedContent, MemberHasher};
use crate::duplicity::DELETED;
use crate::error::Error;
use crate::facts::FactCollector;
use crate::member_list::MemberRecorder;
use crate::members::MemberDigest;
use crate::options::VerifyOptions;
use crate::outcome::{MemberCounts, Secrets};
use crate::reader::ArchiveReader;
use crate::registry::BlobLister;
use crate::secret_members::SecretMembers;
use crate::survey::{Survey, SurveyRequest};
use contents::MemberPlace;
use early_files::{EarlyFiles, Pass};
use stated_digest::digest_fault;

pub(crate) use selection::{ListComparison, SelectionVerifier};

/// The results that a [`Verifier`] collected from the members of an archive.
#[derive(Default)]
pub(crate) struct Verified {
    /// The state of the rules, or `None` if no rules are applied.
    pub(crate) evaluator: Option<RuleEvaluator>,
    pub(crate) inventory: MemberCounts,
    pub(crate) secrets: Secrets,
    /// The content digest. See [`Outcome::content`](super::Outcome::content).
    pub(crate) content: Option<[u8; 32]>,
    pub(crate) blobs: Option<RegistryBlobs>,
    pub(crate) members: Vec<MemberDigest>,
    /// Counts the members whose content was checked, except those that were only probed by rules.
    pub(crate) counts: ContentCounts,
    pub(crate) databases: DatabaseList,
    pub(crate) facts: FactCollector,
    pub(crate) survey: Option<Box<Survey>>,
    pub(crate) recorder: Option<MemberRecorder>,
    pub(crate) purposes: MemberPurposes,
    /// Whether any file has content that is worth restoring.
    pub(crate) has_data: bool,
    pub(crate) has_encrypted_members: bool,
}

/// The sink that passes each member to the hasher, the probes, the content check and the rules.
pub(crate) struct Verifier<'s> {
    evaluator: RuleEvaluator,
    inventory: MemberCounts,
    secret_members: SecretMembers,
    blobs: Option<BlobLister>,
    /// The members so far. It is `None` unless the caller wants their digests.
    members: Option<Vec<MemberDigest>>,
    hashes: HashAlgorithms,
    hasher: MemberHasher<PendingMember>,
    /// The digests of the file, if they are also those of `only_member`. That member is then not hashed again.
    file_digests: Option<ArchiveDigests>,
    only_member: Option<PendingMember>,
    deferred: DeferredChecks<MemberPlace>,
    /// Computes the content digest. See [`Outcome::content`](super::Outcome::content).
    content: ContentHasher,
    /// Whether a member has no digest because its holes are too large. Then there is no content digest either.
    lacks_digest: bool,
    limits: Limits,
    restore_time: Option<i64>,
    probes: ProbeRunner,
    content_check: ContentCheck<'s>,
    /// Selects the members that `content_check` checks.
    content_filter: PathFilter,
    /// The content of a member is only checked if its path has this prefix. The prefix is empty, except for archives of
    /// the program duplicity, whose other members are mere pieces of files.
    complete_files_prefix: &'static [u8],
    /// Whether the input is a single file, such as a database, that is read like an archive with one member.
    single_file: Option<SingleFile>,
    /// The path and offset of the member that `content_check` is checking.
    checked_path: Vec<u8>,
    checked_offset: u64,
    counts: ContentCounts,
    databases: DatabaseList,
    facts: FactCollector,
    survey: Option<Box<Survey>>,
    pub(crate) recorder: Option<MemberRecorder>,
    purposes: MemberPurposes,
    has_data: bool,
    has_encrypted_members: bool,
    current: CurrentMember,
    /// Probe results in the order of the archive. If a member still waits for its digest, the results of all later
    /// members wait behind it.
    pending: VecDeque<ProbedMember>,
    early_files: EarlyFiles,
    early_pass: Pass,
    /// Whether the current member belongs to a second archive after the end-of-archive marker. Such a member is read,
    /// because every byte must be read, but it is not checked.
    is_after_end: bool,
    /// Whether the entry of the current member had no size, so that its content is counted as it arrives.
    is_size_unknown: bool,
}

/// A member whose digests are being computed.
struct PendingMember {
    /// The kind, path, size and link target of the member, encoded for the content digest.
    record: Vec<u8>,
    /// The description of the member as a blob, if it is a blob of a registry.
    blob: Option<Blob>,
    /// The element for [`Verifier::members`], still without digests. It is boxed because this struct is often moved.
    listed: Option<Box<MemberDigest>>,
    waiting: Waiting,
}

/// The data that waits for the digest of a member. Digests arrive in order, so it is at the front of its queue by then.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Waiting {
    #[default]
    Nothing,
    /// An element of [`Verifier::pending`].
    ProbeResults,
    /// An element of [`Verifier::early_files`].
    EarlyFile,
}

/// The member that is being read.
#[derive(Default)]
struct CurrentMember {
    requests: Vec<ProbeRequest>,
    path: Vec<u8>,
    offset: u64,
    /// Anything but [`Waiting::Nothing`] needs a digest of the content, even if the options ask for none.
    waiting: Waiting,
}

/// The probe results of a member that have not been passed to the rules yet.
struct ProbedMember {
    path: Vec<u8>,
    offset: u64,
    /// Whether the results still wait for the digest of the member.
    needs_digest: bool,
    results: Vec<(ProbeRequest, ProbeResult)>,
}

impl<'s> Verifier<'s> {
    pub(crate) fn new(
        evaluator: RuleEvaluator,
        verifying: &VerifyOptions,
        limits: Limits,
        secrets: &'s mut dyn SecretProvider,
        reader: &ArchiveReader,
    ) -> Self {
        let options = &verifying.read;
        let is_single_file = reader.is_single_file();
        let workers = WorkerPool::new(options.threads);
        let mut hasher = MemberHasher::new(options.hashes, workers.clone());
        if reader.has_mapped_members() {
            hasher.expect_mapped_content();
            if options.threads == 2 && options.archive_hashes.sha256 && LaneGain::detect() != LaneGain::None {
                hasher.keep_large_batches();
            }
        }
        Self {
            evaluator,
            inventory: MemberCounts::default(),
            secret_members: SecretMembers::new(options.limits.findings_per_code),
            blobs: options.blobs.then(|| BlobLister::new(&options.limits)),
            members: None,
            hashes: options.hashes,
            hasher,
            file_digests: reader.digests_of_only_member(options.hashes | HashAlgorithms::SHA256),
            only_member: None,
            deferred: DeferredChecks::new(workers),
            content: ContentHasher::default(),
            lacks_digest: false,
            restore_time: options.effective_restore_time(),
            probes: ProbeRunner::with_threads(options.threads),
            content_check: ContentCheck::new(verifying, limits.clone(), secrets),
            limits,
            content_filter: verifying.judged_content.clone(),
            complete_files_prefix: b"",
            single_file: reader.single_file(),
            counts: ContentCounts::default(),
            databases: DatabaseList::default(),
            survey: None,
            recorder: None,
            facts: FactCollector::new(is_single_file, reader.is_directory()),
            purposes: MemberPurposes::default(),
            has_data: false,
            has_encrypted_members: false,
            checked_path: Vec::new(),
            checked_offset: 0,
            current: CurrentMember::default(),
            pending: VecDeque::new(),
            early_files: EarlyFiles::default(),
            early_pass: if reader.expects_second_pass() { Pass::Second } else { Pass::First },
            is_after_end: false,
            is_size_unknown: false,
        }
    }

    /// Gives the census an item for each of these paths.
    pub(crate) fn set_named_paths(&mut self, paths: &[Vec<u8>]) {
        self.facts.census.set_named_paths(paths);
    }

    /// Collects what only some commands ask for.
    pub(crate) fn set_survey(&mut self, request: SurveyRequest) {
        self.facts.set_survey(&request, self.single_file.is_some());
        self.content_check.limit_decryption(request.max_failed_decryptions);
        self.secret_members.is_skipped = request.skips_secrets;
        self.survey = Survey::of(request);
    }

    /// Keeps the digests of all members.
    pub(crate) fn list_members(&mut self) {
        self.members = Some(Vec::new());
    }

    /// Passes the sidecar manifest of the archive to the rules, which compare the members with it.
    pub(crate) fn add_manifest(&mut self, manifest: &BackupManifest) {
        self.evaluator.set_sibling_archives(manifest.present_parts());
        let Some((path, list)) = manifest.read(&self.limits) else { return };
        for evidence in &list.evidence {
            if let Evidence::Checksums(list) = evidence {
                self.probes.expect_checksums(list.algorithms);
            }
        }
        self.evaluator.add_checksum_list(path, &Arc::new(list));
    }

    pub(crate) fn finish(mut self) -> Result<Verified, Error> {
        self.finish_deferred_checks();
        if let Some(member) = self.only_member.take() {
            self.add_digests(member, self.file_digests.as_ref().and_then(ArchiveDigests::digests));
        }
        if let Some(error) = self.content_check.take_secret_error() {
            return Err(Error::Secret(error));
        }
        while let Some((member, digests)) = self.hasher.wait()? {
            self.add_digests(member, digests);
        }
        let content = (self.hashes.any() && !self.lacks_digest).then(|| self.content.finish());
        let secrets = self.secret_members.finish();
        let blobs = self.blobs.and_then(BlobLister::finish);
        let members = self.members.unwrap_or_default();
        Ok(Verified {
            evaluator: Some(self.evaluator),
            inventory: self.inventory,
            secrets,
            content,
            blobs,
            members,
            counts: self.counts,
            databases: self.databases,
            facts: self.facts,
            survey: self.survey,
            recorder: self.recorder,
            purposes: self.purposes,
            has_data: self.has_data,
            has_encrypted_members: self.has_encrypted_members,
        })
    }

    /// Starts the probes that the rules have requested for a file.
    fn begin_probes(&mut self, entry: &Entry<'_>, size: u64, requests: &[ProbeRequest]) {
        self.current.path = clipped_path(entry.path).to_vec();
        self.current.offset = entry.offset;

        let path = normalized(entry.path);
        let (limits, restore_time) = (&self.limits, self.restore_time);
        let specs = requests.iter().map(ProbeRequest::spec);
        self.probes.begin(
            specs.map(|spec| {
                (spec.kind, ProbeInput { path: &path, size, settings: &spec.settings, limits, restore_time })
            }),
        );
        self.content_check.keep_decoded_start(self.probes.wanted_decoded_bytes());
    }

    /// Whether the content of the current member is passed to the hasher.
    fn is_hashing(&self) -> bool {
        self.hashes.any() || self.current.waiting != Waiting::Nothing
    }

    /// Passes a member to the hasher, and processes the digests of earlier members that have become ready.
    ///
    /// `digest_scope` says which digest the probes or the list of blobs need, in addition to those in the options.
    fn begin_hashing(&mut self, entry: &Entry<'_>, blob: Option<Blob>, digest_scope: Option<DigestScope>) {
        let needs_digest = digest_scope.is_some();
        let is_hashed = self.hashes.any() || needs_digest;
        // The hasher also serves as a queue that keeps members in order, so it can be needed without any digest.
        // While results wait in `self.pending`, every later member goes through the hasher too. The hasher blocks when
        // its queue is full, so `self.pending` cannot grow without bound.
        let is_tracked = is_hashed || blob.is_some() || self.members.is_some() || !self.pending.is_empty();
        if !is_tracked {
            return;
        }

        let record = if self.hashes.any() { ContentHasher::record(entry) } else { Vec::new() };
        let record_bytes = record.len().max(entry.path.len());
        let list = || Box::new(MemberDigest { path: entry.path.to_vec(), size: entry.size, digests: None });
        let listed = self.members.is_some().then(list);
        // A *trailer* is the end of a file that stores the digest of the bytes before it. Setting `trailer_bytes`
        // requests two SHA-256 digests, one with the trailer and one without. `Some(0)` is therefore how `WholeContent`
        // gets its SHA-256 when the options do not ask for one.
        let trailer_bytes = match digest_scope {
            // The options already request the SHA-256 of the entire content.
            Some(DigestScope::WholeContent) if self.hashes.sha256 => None,
            scope => scope.map(DigestScope::trailer_bytes),
        };
        let content = match entry.content_bytes() {
            Some(bytes) if is_hashed => Some(HashedContent { bytes, trailer_bytes }),
            _ => None,
        };

        let member = PendingMember { record, blob, listed, waiting: self.current.waiting };
        if self.file_digests.is_some() && digest_scope.is_none_or(|scope| scope == DigestScope::WholeContent) {
            self.only_member = Some(member);
            return;
        }
        self.hasher.begin(member, record_bytes, content);
        while let Some((member, digests)) = self.hasher.ready() {
            self.add_digests(member, digests);
        }
    }

    /// Distributes the digests of a member to the content digest, the lists of members and blobs, and its probes.
    fn add_digests(&mut self, member: PendingMember, digests: Option<Digests>) {
        // A digest that only a probe needs must not change the content digest.
        let HashAlgorithms { sha256, blake3 } = self.hashes;
        let requested = digests.map(|digests| Digests {
            sha256: if sha256 { digests.sha256 } else { None },
            blake3: if blake3 { digests.blake3 } else { None },
            sha256_before_trailer: None,
        });
        if self.hashes.any() {
            self.content.add(&member.record, requested.as_ref());
        }
        if let (Some(recorder), Some(Digests { sha256: Some(sha256), .. })) = (&mut self.recorder, &requested) {
            recorder.digest(sha256);
        }
        if let (Some(member), Some(members)) = (member.listed, &mut self.members) {
            members.push(MemberDigest { digests: requested, ..*member });
        }
        if let (Some(blob), Some(blobs)) = (member.blob, &mut self.blobs) {
            blobs.add_stored(blob, digests.and_then(|digests| digests.sha256));
        }

        match member.waiting {
            Waiting::Nothing => {}
            Waiting::ProbeResults => self.complete_probe_results(digests),
            Waiting::EarlyFile => {
                self.early_files.add_digest(digests.and_then(|all| all.sha256), self.evaluator.files())
            }
        }
    }

    /// Completes the probe results at the front of the queue with the `digests` of their member, and passes them on.
    fn complete_probe_results(&mut self, digests: Option<Digests>) {
        if let Some(waiting) = self.pending.front_mut() {
            waiting.needs_digest = false;
            for (request, result) in &mut waiting.results {
                result.sha256 = digests.and_then(|digests| digests.sha256);
                if let Some(expected) = result.expected_digest.take() {
                    result.extend_faults(digest_fault(&expected, request.spec().kind.digest, digests));
                }
                // Other members may refer to this one by its digest, as the manifest of an image does to its layers.
                if result.defines_digest
                    && let Some(sha256) = digests.and_then(|digests| digests.sha256)
                {
                    result.define_digest(&sha256);
                }
            }
            self.pass_results_on();
        }
    }

    /// Runs the probes for a member that is not a file. They can only check its header.
    fn check_path(&mut self, entry: &Entry<'_>, requests: Vec<ProbeRequest>) {
        let check = |request: ProbeRequest| {
            let result = request.spec().check_path(entry, &self.limits)?;
            Some((request, result))
        };
        let results = requests.into_iter().filter_map(check).collect();
        let (path, offset) = (clipped_path(entry.path).to_vec(), entry.offset);
        self.pending.push_back(ProbedMember { path, offset, needs_digest: false, results });
        self.pass_results_on();
    }

    /// Passes probe results to the rules, up to the first member that still waits for its digest. This keeps their
    /// order independent of the speed of the workers.
    fn pass_results_on(&mut self) {
        while let Some(ProbedMember { path, offset, results, .. }) =
            self.pending.pop_front_if(|member| !member.needs_digest)
        {
            for (request, result) in results {
                self.evaluator.add_probe_result(&request, &path, offset, &Arc::new(result));
            }
        }
    }
}

impl Sink for Verifier<'_> {
    fn other_times(&mut self, times: OtherTimes) {
        self.recorder.iter_mut().for_each(|recorder| recorder.other_times(times));
    }

    fn volume_label(&mut self, label: &[u8]) {
        self.facts.profile.iter_mut().for_each(|profile| profile.set_label(label));
    }

    fn finding(&mut self, finding: &Finding) {
        self.recorder.iter_mut().for_each(|recorder| recorder.finding(finding));
    }

    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        self.recorder.iter_mut().for_each(|recorder| recorder.entry(entry));
        self.is_after_end = entry.archive > 0;
        if self.is_after_end {
            return MemberAction::Read;
        }

        self.limits.budget().begin_member(entry.offset, entry.kind != EntryKind::Sparse);
        if self.facts.duplicity_changes.is_some() && entry.path.starts_with(DELETED) && entry.size == 0 {
            // duplicity marks a deleted directory with an empty file, which the marks for its content follow.
            self.evaluator.entry(&Entry { kind: EntryKind::Directory, ..entry.clone() });
        } else {
            self.evaluator.entry(entry);
        }
        self.facts.add_entry(entry);
        if let Some(survey) = &mut self.survey {
            survey.entry(entry);
        }
        self.inventory.count(entry);
        self.is_size_unknown = entry.size == UNKNOWN_SIZE;
        let size = entry.content_bytes();
        self.secret_members.begin(entry.path, size.unwrap_or_default());

        let mut requests = self.evaluator.take_probe_requests();
        if self.is_size_unknown {
            // A digest at the end of the content cannot be located. The content check reports such a member as unread.
            requests.retain(|request| request.spec().kind.digest.is_none_or(|scope| scope.trailer_bytes() == 0));
        }
        if entry.kind.is_file()
            && let Some(size) = size
        {
            self.begin_content_check(entry, size, &requests);
        }
        if !entry.kind.is_file() && !requests.is_empty() {
            self.check_path(entry, std::mem::take(&mut requests));
        }

        let blob = self.blobs.as_mut().and_then(|blobs| blobs.begin(entry));
        let is_early_file = self.evaluator.is_only_precaution(&requests) && !self.probes.expects_checksums();
        if is_early_file && let Some(size) = size {
            let pass = if blob.is_some() || self.evaluator.files().has_list() { Pass::First } else { self.early_pass };
            self.early_files.begin(entry, size, pass);
            self.current.waiting = if pass == Pass::First { Waiting::EarlyFile } else { Waiting::Nothing };
            self.begin_hashing(entry, blob, (pass == Pass::First).then_some(DigestScope::WholeContent));
            return MemberAction::Read;
        }
        if !requests.is_empty() {
            self.begin_probes(entry, size.unwrap_or_default(), &requests);
        }

        let blob_scope = (blob.is_some() && size.is_some()).then_some(DigestScope::WholeContent);
        // Each member is hashed once, with a scope that serves all its probes and the list of blobs.
        let digest_scope = requests.iter().filter_map(|request| request.spec().kind.digest).chain(blob_scope).max();
        self.current.waiting = if digest_scope.is_some() { Waiting::ProbeResults } else { Waiting::Nothing };
        self.current.requests = requests;
        self.begin_hashing(entry, blob, digest_scope);

        // A member without content starts no hash, so it is skipped to keep `end` from finishing one.
        if size.is_none() && self.hashes.any() { MemberAction::Skip } else { MemberAction::Read }
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        if self.is_after_end {
            touch_pages(&chunk.bytes);
            return ControlFlow::Continue(());
        }
        if self.is_hashing() {
            self.hasher.data(&chunk.bytes);
        } else {
            touch_pages(&chunk.bytes);
        }
        if self.is_size_unknown {
            self.inventory.content_bytes = self.inventory.content_bytes.saturating_add(to_u64(chunk.bytes.len()));
        }
        self.secret_members.data(&chunk.bytes);
        if let Some(survey) = &mut self.survey {
            survey.data(&chunk.bytes);
        }
        if let Some(changes) = &mut self.facts.duplicity_changes {
            changes.add_data(&chunk.bytes);
        }
        self.probes.data(&chunk.bytes);
        self.early_files.data(&chunk.bytes);
        self.content_check.data(&chunk.bytes);
        if let Some(blobs) = &mut self.blobs {
            blobs.data(&chunk.bytes);
        }
        ControlFlow::Continue(())
    }

    fn hole(&mut self, bytes: u64) -> ControlFlow<()> {
        if !self.is_after_end {
            if self.is_hashing() {
                self.hasher.hole(bytes);
            }
            self.secret_members.hole(bytes);
            if let Some(survey) = &mut self.survey {
                survey.hole(bytes);
            }
            self.probes.hole(bytes);
            self.content_check.hole(bytes);
        }
        ControlFlow::Continue(())
    }

    fn directory_listing(&mut self, bytes: &[u8]) {
        self.facts.add_listing(bytes, self.survey.as_deref_mut());
        self.recorder.iter_mut().for_each(|recorder| recorder.directory_listing(bytes));
    }

    fn skip_hole(&mut self) -> bool {
        if self.is_after_end {
            return true;
        }
        // The walk calls this for a hole that exceeds the limit for holes, so the member will get no digest.
        self.lacks_digest = true;
        // The hole can only be skipped if no probe needs the entire content.
        self.current.requests.is_empty() && !self.content_check.needs_hole()
    }

    fn end(&mut self, is_complete: bool) -> ControlFlow<()> {
        if self.is_after_end {
            return ControlFlow::Continue(());
        }
        if self.is_hashing() {
            self.hasher.end(is_complete);
        }
        if let (Some(path), Some(profile)) = (self.secret_members.end(), &mut self.facts.profile) {
            profile.add_key(path);
        }
        if let Some(survey) = &mut self.survey {
            survey.end();
        }
        self.early_files.end(is_complete, self.evaluator.files());
        self.end_content_check(is_complete);
        if let Some(blobs) = &mut self.blobs {
            blobs.end(is_complete);
        }

        let CurrentMember { requests, path, offset, waiting } = std::mem::take(&mut self.current);
        let needs_digest = waiting == Waiting::ProbeResults;
        if needs_digest || !requests.is_empty() {
            let results: Vec<_> = requests.into_iter().zip(self.probes.end(is_complete)).collect();
            for (_, result) in &results {
                self.evaluator.files().note_lists(result);
                self.facts.census.add_probed(&path, result);
                self.purposes.hollow.add_probed(result);
                if let Some(file) = self.single_file {
                    self.databases.add_probed(&path, file, result);
                }
            }
            // The bytes that probes have decompressed count against the limit for the entire archive.
            let unpacked = results.iter().map(|(_, result)| result.unpacked_bytes).sum();
            self.limits.layer_bytes = self.limits.layer_bytes.saturating_sub(unpacked);
            self.pending.push_back(ProbedMember { path, offset, needs_digest, results });
            self.pass_results_on();
        }
        ControlFlow::Continue(())
    }
}
