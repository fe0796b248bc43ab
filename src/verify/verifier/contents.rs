//! Runs the content check for the members of an archive, and passes its results to the rules and the census.

use veritar_core::{Entry, clipped_path, normalized};
use veritar_probe::{DecodedContent, fully_checked_file, is_image_part};
use veritar_rule::{Claims, ProbeRequest};

use super::Verifier;
use crate::census::CurrentFile;
use crate::content::{ContentCounts, MemberResult};

/// What is needed to add the result for a member after later ones have been read.
pub(super) struct MemberPlace {
    offset: u64,
    file: CurrentFile,
    claims: Claims,
}

impl Verifier<'_> {
    /// Says that duplicity has written the archive. It stores complete files below `snapshot`. Its other directories
    /// hold pieces, deltas and signatures under the names of the files, so their content would look damaged.
    pub(crate) fn expect_duplicity(&mut self) {
        self.complete_files_prefix = b"snapshot/";
        self.facts.duplicity_changes = Some(Box::default());
    }

    /// Starts to check the content of a file. The check is skipped if the user has excluded the file, or if the probes
    /// of the rules already cover it.
    pub(super) fn begin_content_check(&mut self, entry: &Entry<'_>, size: u64, requests: &[ProbeRequest]) {
        let path = normalized(entry.path);
        // A file with the path `.` cannot be restored, so it does not count as data.
        if path.is_empty() {
            return;
        }
        // The prefix is usually empty, and the AVX-512 version of memcmp is slow on the address of an empty slice.
        let is_complete = self.complete_files_prefix.is_empty() || path.starts_with(self.complete_files_prefix);
        let needs_check =
            is_complete && !self.is_covered_by_probes(&path, requests) && self.content_filter.matches(&path);
        if !needs_check {
            // A file that is not checked is assumed to have data unless it is empty.
            self.has_data |= size > 0;
            self.facts.census.add_unread(&path);
            return;
        }

        self.checked_path.clear();
        self.checked_path.extend_from_slice(clipped_path(entry.path));
        self.checked_offset = entry.offset;
        self.content_check.begin(entry.path, size);
        self.content_check.wants_paths = self.facts.is_new(entry);
    }

    /// Whether the probes of the rules check a member so thoroughly that the general content check is unnecessary.
    fn is_covered_by_probes(&self, path: &[u8], requests: &[ProbeRequest]) -> bool {
        let mut probes =
            requests.iter().filter(|request| request.is_requested_by_rule()).map(|request| request.spec().kind);
        if self.single_file.is_some() {
            // The rules for a single file always apply, so their probes can be relied on.
            probes.any(|probe| fully_checked_file(probe) == self.single_file)
        } else {
            // In an archive, the rule set that asked for a probe may turn out not to apply, and its results are then
            // dropped. The content check must therefore run as well. The exception is a part of a container image,
            // because a matching digest proves it intact.
            probes.any(|probe| is_image_part(probe, path))
        }
    }

    pub(super) fn end_content_check(&mut self, is_complete: bool) {
        let is_awaited = self.rows.is_reading || self.current.requests.iter().any(ProbeRequest::is_requested_by_rule);
        if is_complete
            && !is_awaited
            && let Some(member) = self.content_check.defer()
        {
            let (offset, file, claims) = (self.checked_offset, self.facts.census.current, self.evaluator.claims());
            self.deferred.add(member, MemberPlace { offset, file, claims });
            if self.deferred.is_full() {
                self.add_deferred_batch();
            }
            return;
        }

        let result = self.content_check.end(is_complete);
        if let Some(result) = &result {
            let start = result.decoded_start.as_deref();
            self.probes.add_decoded(DecodedContent { has_data: result.has_data, start });
        }
        let result = result.unwrap_or_default();
        // A truncated member may have contained data.
        self.has_data |= !is_complete;
        // A member that the content check did not count may still have been checked by the probe of a rule.
        if is_complete && result.counts == ContentCounts::default() {
            self.evaluator.count_probed_member(&self.current.requests);
        }
        // Faults and databases are listed in the order of the archive.
        let mut claims = Claims::default();
        if result.content.is_some() {
            self.finish_deferred_checks();
            claims = self.evaluator.claims();
        }
        let path = std::mem::take(&mut self.checked_path);
        self.add_content_result(&path, self.checked_offset, claims, result);
        self.checked_path = path;
    }

    pub(super) fn finish_deferred_checks(&mut self) {
        while !self.deferred.is_empty() {
            self.add_deferred_batch();
        }
    }

    fn add_deferred_batch(&mut self) {
        let batch = self.deferred.take_oldest();
        self.has_data |= batch.ordinary > 0;
        self.purposes.has_sound_data |= batch.ordinary > 0;
        self.counts += ContentCounts { checked: batch.ordinary, not_checked: 0 };
        for (member, MemberPlace { offset, file, claims }) in batch.others {
            let current = std::mem::replace(&mut self.facts.census.current, file);
            let path = clipped_path(member.path()).to_vec();
            self.limits.budget().begin_member(offset, true);
            let result = self.content_check.check_deferred(member);
            self.add_content_result(&path, offset, claims, result);
            self.facts.census.current = current;
        }
    }

    fn add_content_result(&mut self, path: &[u8], offset: u64, claims: Claims, result: MemberResult) {
        self.has_data |= result.has_data;
        self.has_encrypted_members |= result.is_encrypted;
        self.counts += result.counts;
        self.unlisted.merge(&result.unlisted);
        if let Some(survey) = &mut self.survey {
            survey.add_inner(path, &result.required);
        }
        if self.single_file.is_some() {
            self.purposes.set_only_file(&result);
        }
        let is_script =
            self.single_file.is_none() && self.purposes.add(path, offset, self.facts.census.current.modified, &result);
        if !is_script {
            self.facts.add_checked(path, &result);
        }
        if let (Some(sets), Some(changes)) = (&mut self.facts.duplicity_sets, result.duplicity_changes) {
            sets.add_changes(path, *changes);
        }
        // Stored receipts list every intact script with rows, which would look lost if it were left out now.
        let is_intact = result.content.as_ref().is_some_and(|content| content.result.faults().is_empty());
        let was_always_listed = is_intact && result.sql.is_none_or(|sql| sql.has_known_header);
        if let Some(database) =
            result.database.filter(|database| !is_script || (was_always_listed && !database.is_empty))
        {
            self.databases.add(path, database);
        }
        if let Some(content) = result.content {
            self.evaluator.add_content_result(path, offset, claims, content);
            self.content_check.set_held_bytes(self.evaluator.held_database_bytes());
        }
    }
}
