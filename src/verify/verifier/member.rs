//! Selects the checks for each member, and passes its content to those that run in order.

use bytes::Bytes;
use veritar_core::{Entry, EntryKind, Finding, OtherTimes, UNKNOWN_SIZE, clipped_path, normalized, to_u64};
use veritar_io::touch_pages;
use veritar_probe::{DigestScope, Evidence, ProbeInput};
use veritar_rule::ProbeRequest;

use super::Verifier;
use super::contents::ContentNeed;
use super::early_files::Pass;
use super::queued::{ProbedMember, QueuedMember};
use crate::content::{DecodingRequest, Head};
use crate::duplicity::DELETED;
use crate::verdict::census::CountedFile;

/// The content that arrives together with the header of a member.
#[derive(Default)]
pub(super) struct MemberStart {
    pub(super) bytes: Bytes,
    pub(super) head: Head,
    /// Whether `bytes` are all of it, so that a job can check it later.
    pub(super) is_whole: bool,
}

/// The member that is being read.
#[derive(Default)]
pub(super) struct CurrentMember {
    /// Its path, shortened for messages. It is only set if the member is probed or checked.
    pub(super) path: Vec<u8>,
    pub(super) offset: u64,
    /// The stored size of the member, if it is known.
    pub(super) size: u64,
    /// The probes that are running.
    pub(super) requests: Vec<ProbeRequest>,
    pub(super) content_need: ContentNeed,
    pub(super) queued: QueuedMember,
    /// Whether it belongs to a second archive after the end-of-archive marker. Such a member is read, because every
    /// byte must be read, but it is not checked.
    is_after_end: bool,
    /// Whether its entry had no size, so that its content is counted as it arrives.
    is_size_unknown: bool,
}

/// duplicity marks a deleted directory with an empty file, which the marks for its content follow.
pub(super) fn is_deleted_directory(entry: &Entry<'_>, is_by_duplicity: bool) -> bool {
    is_by_duplicity && entry.path.starts_with(DELETED) && entry.size == 0
}

pub(super) fn as_directory<'e>(entry: &Entry<'e>) -> Entry<'e> {
    Entry { kind: EntryKind::Directory, ..entry.clone() }
}

impl Verifier<'_> {
    pub(super) fn volume_label(&mut self, label: &[u8]) {
        if let Some(profile) = &mut self.verified.facts.profile {
            profile.set_label(label);
        }
    }

    pub(super) fn finding(&mut self, finding: &Finding) {
        if let Some(recorder) = &mut self.verified.recorder {
            recorder.finding(finding);
        }
    }

    /// Begins a member, which [`Self::end`] must end.
    pub(super) fn begin(&mut self, entry: &Entry<'_>, times: Option<OtherTimes>, start: &MemberStart) {
        self.add_ready_members();
        if let Some(recorder) = &mut self.verified.recorder {
            if let Some(times) = times {
                recorder.other_times(times);
            }
            recorder.entry(entry);
        }
        self.current.is_after_end = entry.archive > 0;
        if self.current.is_after_end {
            return;
        }

        if is_deleted_directory(entry, self.is_by_duplicity()) {
            self.evaluator.entry(&as_directory(entry));
        } else {
            self.evaluator.entry(entry);
        }
        self.begin_checks(entry, start);
    }

    /// Continues with a member that the rules have seen.
    pub(super) fn begin_checks(&mut self, entry: &Entry<'_>, start: &MemberStart) {
        self.add_header(entry);
        self.select_checks(entry, start);
        if !start.bytes.is_empty() {
            self.check_data(&start.bytes);
        }
    }

    fn add_header(&mut self, entry: &Entry<'_>) {
        self.verified.facts.add_entry(entry);
        if let Some(survey) = &mut self.verified.survey {
            survey.entry(entry);
        }
        self.verified.inventory.count(entry);
        self.current.offset = entry.offset;
        self.current.size = entry.content_bytes().unwrap_or_default();
        self.current.is_size_unknown = entry.size == UNKNOWN_SIZE;
        self.secret_members.begin(entry.path, self.current.size);
    }

    /// Starts the probes, the content check and the digests of a member, or makes a job of them.
    fn select_checks(&mut self, entry: &Entry<'_>, start: &MemberStart) {
        let has_content = entry.content_bytes().is_some();
        let is_early_file = has_content && !self.probes.expects_checksums() && self.evaluator.take_precaution();

        let (row_probes, need_of_row) = self.row_probes(entry, start).unzip();
        let mut requests = if row_probes.is_some() { Vec::new() } else { self.evaluator.take_probe_requests() };
        if self.current.is_size_unknown {
            // A digest at the end of the content cannot be located. The content check reports such a member as unread.
            requests.retain(|request| request.spec().kind.digest.is_none_or(|scope| scope.trailer_bytes() == 0));
        }
        if !entry.kind.is_file() && !requests.is_empty() {
            self.check_path(entry, std::mem::take(&mut requests));
        }
        let all_requests = row_probes.as_ref().map_or(&requests[..], |probes| probes.requests());
        // Each member is hashed once, with a scope that serves its probes, the list of blobs and the checksum lists.
        let mut digest_scope = all_requests.iter().filter_map(|request| request.spec().kind.digest).max();

        let only_needs_digests = requests.iter().all(ProbeRequest::is_for_digests);
        let content_need = match need_of_row.unwrap_or_else(|| self.content_need(entry, &requests, start.head)) {
            ContentNeed::Job if !only_needs_digests => ContentNeed::Stream,
            need => need,
        };
        // Jobs are charged to the budget when they end, and the budget must see all work in the order of the archive.
        if content_need == ContentNeed::Stream || !only_needs_digests {
            self.finish_jobs();
            self.limits.budget().begin_member(entry.offset, entry.kind != EntryKind::Sparse);
        }
        self.begin_content_check(entry, content_need, start);
        if let Some(probes) = row_probes {
            self.add_probe_job(entry, probes, &start.bytes);
        }
        if !requests.is_empty() {
            self.begin_probes(entry, &requests);
        }

        let queued = &mut self.current.queued;
        queued.blob = self.blobs.as_mut().and_then(|blobs| blobs.begin(entry)).map(Box::new);
        let is_blob = queued.blob.is_some() && has_content;
        let mut is_hashed_now = digest_scope.is_some() || is_blob;
        if is_early_file {
            let may_be_list = requests.iter().any(|request| !request.is_requested_by_rule());
            let is_needed_now = is_hashed_now || may_be_list || self.evaluator.files().has_list();
            is_hashed_now = self.early_files.begin(entry, is_needed_now) == Pass::First;
        }
        if is_hashed_now {
            digest_scope.get_or_insert(DigestScope::WholeContent);
        }
        self.current.requests = requests;
        self.begin_hashing(entry, digest_scope);
    }

    /// Starts the probes that the rules have requested for a file.
    fn begin_probes(&mut self, entry: &Entry<'_>, requests: &[ProbeRequest]) {
        clipped_path(entry.path).clone_into(&mut self.current.path);
        let (path, size) = (normalized(entry.path), self.current.size);
        let (limits, restore_time) = (&self.limits, self.restore_time);
        let specs = requests.iter().map(ProbeRequest::spec);
        self.probes.begin(
            specs.map(|spec| {
                (spec.kind, ProbeInput { path: &path, size, settings: &spec.settings, limits, restore_time })
            }),
        );
        self.content_check.keep_decoded_start(self.probes.wanted_decoded_bytes());
        let decoding = requests.iter().enumerate().filter(|(_, request)| request.needs_decoding());
        let decoding = decoding.map(|(index, request)| DecodingRequest {
            index,
            spec: request.spec().clone(),
            is_own: request.is_own(),
        });
        self.content_check.begin_probes(entry.path, size, decoding.collect(), self.probes.expected_checksums());
        self.evaluator.begin_probes(entry, requests);
    }

    /// Runs the probes for a member that is not a file. They can only check its header.
    fn check_path(&mut self, entry: &Entry<'_>, requests: Vec<ProbeRequest>) {
        // Without content, a probe does no work that the budget would have to know of.
        let limits = self.limits.with_budget(veritar_core::Budget::default());
        let check = |request: ProbeRequest| {
            let result = request.spec().check_path(entry, &limits)?;
            Some((request, result))
        };
        let results: Vec<_> = requests.into_iter().filter_map(check).collect();
        if !results.is_empty() {
            let (path, offset) = (clipped_path(entry.path).to_vec(), entry.offset);
            self.current.queued.probed = Some(Box::new(ProbedMember { path, offset, results }));
        }
    }

    /// Takes the next piece of the content after [`MemberStart::bytes`].
    pub(super) fn data(&mut self, bytes: &Bytes) {
        if !self.is_hashing() {
            touch_pages(bytes);
        }
        if !self.current.is_after_end {
            self.check_data(bytes);
        }
    }

    fn check_data(&mut self, bytes: &Bytes) {
        self.queue.data(bytes);
        let verified = &mut self.verified;
        if self.current.is_size_unknown {
            verified.inventory.content_bytes = verified.inventory.content_bytes.saturating_add(to_u64(bytes.len()));
        }
        self.secret_members.data(bytes);
        verified.facts.census.add_data(self.secret_members.path(), bytes);
        if let Some(survey) = &mut verified.survey {
            survey.data(bytes);
        }
        if let Some(changes) = &mut verified.facts.duplicity_changes {
            changes.add_data(bytes);
        }
        self.probes.shared_data(bytes);
        self.early_files.data(bytes);
        self.content_check.data(bytes);
        if let Some(blobs) = &mut self.blobs {
            blobs.data(bytes);
        }
    }

    pub(super) fn hole(&mut self, bytes: u64) {
        if self.current.is_after_end {
            return;
        }
        self.queue.hole(bytes);
        self.secret_members.hole(bytes);
        if let Some(survey) = &mut self.verified.survey {
            survey.hole(bytes);
        }
        self.probes.hole(bytes);
        self.content_check.hole(bytes);
    }

    pub(super) fn directory_listing(&mut self, bytes: &[u8]) {
        self.verified.facts.add_listing(bytes, |directory, name| {
            self.evaluator.add_unchanged(directory, name);
            if let Some(survey) = &mut self.verified.survey {
                survey.add_unchanged(directory, name);
            }
        });
        if let Some(recorder) = &mut self.verified.recorder {
            recorder.directory_listing(bytes);
        }
    }

    pub(super) fn skip_hole(&mut self) -> bool {
        if self.current.is_after_end {
            return true;
        }
        // The walk calls this for a hole that exceeds the limit for holes, so the member will get no digest.
        self.digests.is_incomplete = true;
        // The hole can only be skipped if no probe needs the entire content.
        self.current.requests.is_empty() && !self.content_check.needs_hole()
    }

    pub(super) fn end(&mut self, is_complete: bool) {
        if self.current.is_after_end {
            return;
        }
        if let Some(path) = self.secret_members.end() {
            self.verified.facts.add_key(path);
        }
        if let Some(survey) = &mut self.verified.survey {
            survey.end();
        }
        self.current.queued.early_file = self.early_files.end(is_complete, self.evaluator.files());
        self.end_content_check(is_complete);
        if let Some(blobs) = &mut self.blobs {
            blobs.end(is_complete);
        }
        if !self.current.requests.is_empty() {
            self.end_probes(is_complete);
        }
        self.queue_current(is_complete);
    }

    /// Passes the results of the running probes to all but the rules, which get them from the queue.
    fn end_probes(&mut self, is_complete: bool) {
        let CurrentMember { requests, path, offset, queued, .. } = &mut self.current;
        let mut results = self.probes.end(is_complete);
        self.content_check.end_probes(is_complete, &mut results);
        let results: Vec<_> = std::mem::take(requests).into_iter().zip(results).collect();
        let verified = &mut self.verified;
        verified.facts.census.add_row(path, results.iter().map(|(_, result)| result));
        for (_, result) in &results {
            self.evaluator.files().note_lists(result);
            if let Some(log) = &mut self.sidecar_log {
                log.has_changes |= result.evidence.iter().any(|evidence| matches!(evidence, Evidence::DatabasePart(_)));
            }
            let census = &mut verified.facts.census;
            let mut file = census.current;
            census.add_probed(path, &mut file, result);
            census.current = file;
            verified.purposes.hollow.add_probed(result);
            if let Some(file) = self.single_file {
                verified.databases.add_probed(path, file, result);
            }
            // The bytes that probes have decompressed count against the limit for the entire archive.
            self.limits.layer_bytes = self.limits.layer_bytes.saturating_sub(result.unpacked_bytes);
        }
        queued.probed = Some(Box::new(ProbedMember { path: path.clone(), offset: *offset, results }));
    }

    /// Returns the census's view of the current file.
    pub(super) fn current_file(&self) -> CountedFile {
        self.verified.facts.census.current
    }
}
