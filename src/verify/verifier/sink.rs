//! Passes each header and each piece of content to the parts of the verifier that need it.

use std::ops::ControlFlow;

use veritar_archive::{MemberAction, Sink};
use veritar_core::{Entry, EntryKind, Finding, OtherTimes, UNKNOWN_SIZE, to_u64};
use veritar_io::{Chunk, touch_pages};
use veritar_probe::DigestScope;

use super::early_files::Pass;
use super::{CurrentMember, ProbedMember, Verifier, Waiting};
use crate::duplicity::DELETED;

impl Sink for Verifier<'_> {
    fn other_times(&mut self, times: OtherTimes) {
        if let Some(recorder) = &mut self.recorder {
            recorder.other_times(times);
        }
    }

    fn volume_label(&mut self, label: &[u8]) {
        if let Some(profile) = &mut self.facts.profile {
            profile.set_label(label);
        }
    }

    fn finding(&mut self, finding: &Finding) {
        if let Some(recorder) = &mut self.recorder {
            recorder.finding(finding);
        }
    }

    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        if let Some(recorder) = &mut self.recorder {
            recorder.entry(entry);
        }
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
        if is_early_file && size.is_some() {
            let pass = if blob.is_some() || self.evaluator.files().has_list() { Pass::First } else { self.early_pass };
            self.early_files.begin(entry, pass);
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
        self.facts.add_listing(bytes, |directory, name| {
            self.evaluator.add_unchanged(directory, name);
            if let Some(survey) = &mut self.survey {
                survey.add_unchanged(directory, name);
            }
        });
        if let Some(recorder) = &mut self.recorder {
            recorder.directory_listing(bytes);
        }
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
            let mut results: Vec<_> = requests.into_iter().zip(self.probes.end(is_complete)).collect();
            self.content_check.end_probes(&mut results);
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
