//! Checks the members of an inner archive against the settings of the rule.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use veritar_archive::{MemberAction, Sink};
use veritar_core::{CappedFindings, Entry, Finding, Location, clipped_path, code, escaped_short, normalized};
use veritar_io::Chunk;

use super::Requirements;
use crate::checksums::PackedFiles;
use crate::result::ProbeResult;

/// The number of findings that are kept for each code and severity. A [`ProbeResult`] would drop further ones.
const MAX_FINDINGS: u64 = 8;

/// A JSON member of the inner archive. Its first and last bytes, ignoring white space, show whether it is truncated.
/// `first` and `last` are 0 as long as the member has had only white space.
struct JsonFile {
    path: Vec<u8>,
    first: u8,
    last: u8,
}

impl JsonFile {
    fn update(&mut self, bytes: &[u8]) {
        let is_text = |byte: &u8| !byte.is_ascii_whitespace();
        if self.first == 0 {
            self.first = bytes.iter().copied().find(is_text).unwrap_or_default();
        }
        if let Some(last) = bytes.iter().copied().rfind(is_text) {
            self.last = last;
        }
    }

    fn is_truncated(&self) -> bool {
        match self.first {
            b'[' => self.last != b']',
            b'{' => self.last != b'}',
            _ => false,
        }
    }
}

/// Counts the members of the inner archive, and looks for the required paths.
pub(super) struct InnerMembers {
    pub(super) entries: u64,
    pub(super) bytes: u64,
    /// Whether each required path was found.
    required: BTreeMap<Vec<u8>, bool>,
    needs_rows: bool,
    /// Whether rows are required and none has been found yet.
    lacks_rows: bool,
    /// Whether the content of the current member may consist of rows.
    can_hold_rows: bool,
    /// The current member, if it is a JSON file that must be checked.
    json: Option<JsonFile>,
    /// Collects the digests of the files for comparison with checksum lists. It is `None` without the setting `into`.
    files: Option<PackedFiles>,
    pub(super) findings: CappedFindings,
}

impl InnerMembers {
    pub(super) fn new(required: BTreeMap<Vec<u8>, bool>, needs_rows: bool, files: Option<PackedFiles>) -> Self {
        Self {
            entries: 0,
            bytes: 0,
            required,
            needs_rows,
            lacks_rows: needs_rows,
            can_hold_rows: false,
            json: None,
            files,
            findings: CappedFindings::new(MAX_FINDINGS),
        }
    }

    /// Counts a member, and marks the required paths that it provides as found.
    fn count_member(&mut self, entry: &Entry<'_>) {
        self.entries = self.entries.saturating_add(1);
        self.bytes = self.bytes.saturating_add(entry.size);

        // A required directory also counts as found if only a file below it is in the archive.
        let path = normalized(entry.path);
        for (required, is_found) in &mut self.required {
            let rest = path.strip_prefix(required.as_slice());
            *is_found |= rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(b"/"));
        }
    }

    /// Prepares the check of the setting `rows` for a new member. Returns whether the check needs the member's content.
    ///
    /// The setting is meant for exports of the database RethinkDB, which have a data file and an `.info` file for each
    /// table. The `.info` file only describes the table, so its content does not count as rows.
    fn start_rows_check(&mut self, entry: &Entry<'_>, is_restored: bool) -> bool {
        self.can_hold_rows = is_restored && !entry.path.ends_with(b".info");
        let is_json = self.needs_rows && self.can_hold_rows && entry.path.ends_with(b".json");
        self.json = is_json.then(|| JsonFile { path: clipped_path(entry.path).to_vec(), first: 0, last: 0 });

        // Every JSON file is checked for truncation. Other files are read only until the first row is found.
        let is_searched_for_rows = self.lacks_rows && self.can_hold_rows;
        is_json || is_searched_for_rows
    }

    /// Hands over the digests of the files, which are compared with checksum lists at the end of the outer archive.
    pub(super) fn add_file_evidence(&mut self, result: &mut ProbeResult) {
        let Some(files) = self.files.take() else { return };
        result.extend_faults(files.faults().iter().cloned());
        if let Some(evidence) = files.into_evidence() {
            result.evidence = evidence;
        } else {
            let message =
                "checksums not compared because the inner archive has too many files; raise --limit checksum-bytes=N";
            result.add_fault(&code::LIMIT_REACHED, None, message);
        }
    }

    pub(super) fn check(&self, requirements: &Requirements, result: &mut ProbeResult) {
        if self.entries < requirements.min_entries {
            let message =
                format!("inner archive has {} members, expected at least {}", self.entries, requirements.min_entries);
            result.add_fault(&code::NESTED_INCOMPLETE, None, message);
        }
        for (path, _) in self.required.iter().filter(|(_, is_found)| !**is_found) {
            let message = format!("inner archive does not contain {}", escaped_short(path));
            result.add_fault(&code::NESTED_INCOMPLETE, None, message);
        }
        if self.lacks_rows {
            result.add_fault(&code::NESTED_INCOMPLETE, None, "inner archive has only empty tables");
        }
    }
}

impl Sink for InnerMembers {
    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        // Several tars may be concatenated, and `entry.archive` numbers them. Programs restore only the first one.
        let is_restored = entry.archive == 0;
        if is_restored {
            self.count_member(entry);
        }

        let is_read_for_rows = self.start_rows_check(entry, is_restored);
        let mut is_read_for_digests = false;
        if is_restored && let Some(files) = &mut self.files {
            files.entry(entry);
            is_read_for_digests = true;
        }
        if is_read_for_rows || is_read_for_digests { MemberAction::Read } else { MemberAction::Skip }
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        // An empty table consists of brackets, commas and the letters of `null`. Any other byte belongs to a row.
        let is_in_empty_table = |byte: &u8| byte.is_ascii_whitespace() || b"[]{},nul".contains(byte);
        if self.lacks_rows && self.can_hold_rows {
            self.lacks_rows = chunk.bytes.iter().all(is_in_empty_table);
        }
        if let Some(files) = &mut self.files {
            files.data(&chunk.bytes);
        }
        if let Some(json) = &mut self.json {
            json.update(&chunk.bytes);
        }
        ControlFlow::Continue(())
    }

    fn end(&mut self, is_complete: bool) -> ControlFlow<()> {
        if let Some(files) = &mut self.files {
            files.end(is_complete);
        }

        if let Some(json) = self.json.take()
            && is_complete
            && json.is_truncated()
        {
            let location = Location::whole().of_entry(&json.path);
            self.findings.add(Finding::new(
                &code::JSON_MALFORMED,
                location,
                "JSON is truncated: its last bracket is missing",
            ));
        }
        ControlFlow::Continue(())
    }

    fn finding(&mut self, finding: &Finding) {
        self.findings.add(finding.clone());
    }
}
