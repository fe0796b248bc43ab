//! Reports a user's `[[entry]]` that is met only by name, because its members have no content or were not probed.

use veritar_core::code::{self, Severity};
use veritar_core::{Entry, EntryKind, clipped_path, counted};
use veritar_probe::{ContentFault, ProbeSpec};

use crate::content_index::{ContentIndex, is_file_with_content};
use crate::kind::EntryRule;

/// The number of members without content of their own that one rule remembers.
const MAX_MEMBERS: usize = 1024;

#[derive(Debug, Clone)]
pub(crate) struct MatchedMember {
    pub(crate) path: Vec<u8>,
    pub(crate) offset: u64,
    kind: EntryKind,
}

/// The members that match one rule.
#[derive(Debug, Default)]
pub(crate) struct MatchedContent {
    has_content: bool,
    has_file: bool,
    first: Option<MatchedMember>,
    /// The latest directories and links. Later members may show that they have content.
    undecided: Vec<Vec<u8>>,
    /// The symbolic links, if the rule has probes.
    links: Vec<MatchedMember>,
    further_links: u64,
}

impl MatchedContent {
    pub(crate) fn add(&mut self, rule: &EntryRule, entry: &Entry<'_>, path: &[u8], index: &mut ContentIndex) {
        let path = clipped_path(path);
        self.first.get_or_insert_with(|| MatchedMember::new(entry, path));
        self.has_content |= is_file_with_content(entry);
        self.has_file |= entry.kind.is_file() || entry.kind == EntryKind::Hardlink;

        if entry.kind.is_file() {
            for probe in rule.content_probes() {
                index.add_probed(path, probe);
            }
        } else if entry.kind == EntryKind::Symlink && rule.content_probes().next().is_some() {
            if self.links.len() < MAX_MEMBERS {
                self.links.push(MatchedMember::new(entry, path));
            } else {
                self.further_links += 1;
            }
        }

        if !self.has_content && !entry.kind.is_file() {
            if self.undecided.len() == MAX_MEMBERS {
                // The content of a directory follows it, so the older half is unlikely to get any now.
                self.has_content = self.undecided.drain(..MAX_MEMBERS / 2).any(|path| index.has_content(&path));
            }
            index.watch(path);
            self.undecided.push(path.to_vec());
        }
    }

    /// Returns the problems after the last member.
    pub(crate) fn faults(&self, rule: &EntryRule, index: &ContentIndex) -> Vec<(&MatchedMember, ContentFault)> {
        let Some(first) = &self.first else { return Vec::new() };
        let has_content = self.has_content || self.undecided.iter().any(|path| index.has_content(path));
        if !has_content && rule.expects_content && rule.count.min > 0 {
            return vec![(first, self.emptiness(first, rule, index))];
        }

        let mut faults = Vec::new();
        for probe in rule.content_probes() {
            for link in self.links.iter().filter(|link| !index.was_probed(&link.path, probe)) {
                faults.push((
                    link,
                    not_run(probe, "the member is a symbolic link, and its target is missing or lacks this probe"),
                ));
            }
            if self.further_links > 0 {
                let reason = format!("the rule matches {}", counted(self.further_links, "further symbolic link"));
                faults.push((first, not_run(probe, &reason)));
            }
            if !self.has_file && self.links.is_empty() && rule.count.min > 0 {
                faults.push((first, not_run(probe, "the rule matches no regular file")));
            }
        }
        faults
    }

    fn emptiness(&self, first: &MatchedMember, rule: &EntryRule, index: &ContentIndex) -> ContentFault {
        let problem = match first.kind {
            kind if kind.is_file() => "the required file is empty",
            _ if index.is_incomplete => "the archive has too many members to tell whether this one leads to content",
            EntryKind::Directory => "the required directory has no file with content",
            _ => "the required member is a link whose target is empty or not in the archive",
        };
        // An empty directory is common in healthy backups. Only a probe shows that the user needs its content.
        let is_file_or_link = first.kind.is_file() || (first.kind != EntryKind::Directory && !index.is_incomplete);
        let has_probe = !self.has_file && !index.is_incomplete && rule.content_probes().next().is_some();
        let is_needed = is_file_or_link || has_probe;
        let severity = if is_needed { Severity::Error } else { Severity::Warning };
        ContentFault { code: &code::RULE_EMPTY, severity: Some(severity), message: problem.to_owned(), offset: None }
    }
}

impl MatchedMember {
    fn new(entry: &Entry<'_>, path: &[u8]) -> Self {
        Self { path: path.to_vec(), offset: entry.offset, kind: entry.kind }
    }
}

fn not_run(probe: &ProbeSpec, reason: &str) -> ContentFault {
    let message = format!("the probe {} could not run: {reason}", probe.kind.name);
    ContentFault { code: &code::PROBE_NOT_RUN, severity: Some(Severity::Warning), message, offset: None }
}
