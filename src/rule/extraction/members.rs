//! Checks the type, mode, name and modification time of each member, independently of all other members.

use veritar_core::code::{self, Severity};
use veritar_core::{Entry, EntryKind, escaped_short};

use super::findings::{FindingCollector, FindingTopic, MemberTally};
use super::names::{NameIssue, name_issue};

/// How far in the future a modification time may be: a day allows for any wrong time zone.
const MAX_CLOCK_SKEW_SECONDS: i64 = 24 * 60 * 60;

const SET_ID: u32 = 0o6000;
const STICKY: u32 = 0o1000;
const WORLD_WRITABLE: u32 = 0o002;

/// Counts the members with each unusual property.
#[derive(Debug, Default)]
pub(super) struct MemberChecks {
    /// The current time in seconds since 1970, if it is known.
    now: Option<i64>,
    absolute: MemberTally,
    devices: MemberTally,
    fifos: MemberTally,
    set_id: MemberTally,
    world_writable: MemberTally,
    control_characters: MemberTally,
    leading_dashes: MemberTally,
    reserved_names: MemberTally,
    in_future: MemberTally,
    before_1970: MemberTally,
}

impl MemberChecks {
    pub(super) fn new(now: Option<i64>) -> Self {
        Self { now, ..Self::default() }
    }

    pub(super) fn set_now(&mut self, now: i64) {
        self.now = Some(now);
    }

    /// Checks a member. `name` is the last component of its path.
    pub(super) fn check(&mut self, entry: &Entry<'_>, name: &[u8]) {
        self.check_name(entry, name);
        let path = || escaped_short(entry.path);
        // Python's tarfile writes `/` for a directory that was added with an empty name. All programs extract that as
        // `.`, so it is not reported as an absolute path.
        let is_top = entry.kind == EntryKind::Directory && entry.path == b"/";
        if entry.path.starts_with(b"/") && !is_top {
            self.absolute.add(entry, path);
        }

        let is_world_writable = entry.mode & WORLD_WRITABLE != 0;
        let is_sticky = entry.mode & STICKY != 0;
        match entry.kind {
            // Overlay file systems mark a deleted file with device 0/0, which is called a whiteout. Whiteouts are as
            // harmless as FIFOs, and share their finding.
            EntryKind::Character if entry.device == Some((0, 0)) => self.fifos.add(entry, path),
            EntryKind::Fifo => self.fifos.add(entry, path),
            EntryKind::Character | EntryKind::Block => self.devices.add(entry, path),
            // A sticky directory is harmless, because users can delete only their own files in it. So is set-group-ID
            // on a directory, which only makes new files inherit its group.
            EntryKind::Directory if is_world_writable && !is_sticky => self.world_writable.add(entry, path),
            _ if entry.kind.is_file() => {
                if entry.mode & SET_ID != 0 {
                    self.set_id.add(entry, path);
                }
                if is_world_writable {
                    self.world_writable.add(entry, path);
                }
            }
            _ => {}
        }

        let seconds = entry.mtime.seconds;
        if seconds < 0 {
            self.before_1970.add(entry, path);
        } else if self.now.is_some_and(|now| seconds > now.saturating_add(MAX_CLOCK_SKEW_SECONDS)) {
            self.in_future.add(entry, path);
        }
    }

    /// Checks one component of a member's path.
    pub(super) fn check_name(&mut self, entry: &Entry<'_>, name: &[u8]) {
        let tally = match name_issue(name) {
            None => return,
            Some(NameIssue::ControlCharacter) => &mut self.control_characters,
            Some(NameIssue::LeadingDash) => &mut self.leading_dashes,
            Some(NameIssue::ReservedOnWindows) => &mut self.reserved_names,
        };
        tally.add(entry, || escaped_short(entry.path));
    }

    /// Adds one finding for each property that any member has.
    pub(super) fn finish(self, findings: &mut FindingCollector) {
        let (warning, info) = (Severity::Warning, Severity::Info);
        let (singular, plural) = (
            "absolute path, extracted without its leading slash",
            "absolute paths, extracted without their leading slash",
        );
        if let Some(finding) = self.absolute.into_finding(&code::ENTRY_UNSAFE_PATH, warning, singular, plural) {
            findings.add_finding(FindingTopic::AbsolutePath, finding);
        }
        for (tally, code, severity, singular, plural) in [
            (self.devices, &code::ENTRY_SPECIAL, warning, "device", "devices"),
            (self.fifos, &code::ENTRY_SPECIAL, info, "FIFO or whiteout", "FIFOs or whiteouts"),
            (
                self.set_id,
                &code::ENTRY_SET_ID,
                warning,
                "set-user-ID or set-group-ID file",
                "set-user-ID or set-group-ID files",
            ),
            (self.world_writable, &code::ENTRY_OPEN, warning, "world-writable member", "world-writable members"),
            (
                self.control_characters,
                &code::ENTRY_ODD_NAME,
                warning,
                "name with control characters or bidirectional marks",
                "names with control characters or bidirectional marks",
            ),
            (
                self.leading_dashes,
                &code::ENTRY_ODD_NAME,
                info,
                "name that starts with `-` or `~`",
                "names that start with `-` or `~`",
            ),
            (
                self.reserved_names,
                &code::ENTRY_RESERVED_NAME,
                info,
                "name that Windows reserves or changes",
                "names that Windows reserves or changes",
            ),
            (
                self.in_future,
                &code::ENTRY_TIME,
                warning,
                "member modified in the future",
                "members modified in the future",
            ),
            (self.before_1970, &code::ENTRY_TIME, info, "member modified before 1970", "members modified before 1970"),
        ] {
            if let Some(finding) = tally.into_finding(code, severity, singular, plural) {
                findings.add_finding(FindingTopic::Other, finding);
            }
        }
    }
}
