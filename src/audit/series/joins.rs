//! Corrects the series that names suggest, by the content of their archives.
//!
//! Increments join their full backups, and the dumps of different databases are divided. Equal files never join two
//! series, because they may be those of two machines, and one would then hide that the other has stopped.

use std::collections::{BTreeMap, BTreeSet};

use jiff::SignedDuration;
use veritar_core::parent_path_str;
use veritar_history::cluster::AuditedArchive as _;
use veritar_history::{Census, ItemKind, stable_path, words_of};

use super::grouping::{File, Group, Member};
use super::levels::{self, Content};
use crate::losses::Censuses;
use crate::options::AuditOptions;

/// A series is compared with at most this many others in its directory.
const MAX_CANDIDATES: usize = 64;

/// Archives that are closer in time may come from one run over several sources.
const ONE_RUN: SignedDuration = SignedDuration::from_hours(6);

/// A series that others may join.
struct Host<'a> {
    group: Group<'a>,
    /// Whether it has taken in archives whose names differ from its own only in numbers.
    is_numbered: bool,
}

/// Moves each series of increments into the series of its full backups.
pub(super) fn join_chains<'a>(
    groups: Vec<Group<'a>>,
    options: &AuditOptions,
    censuses: Censuses<'_>,
) -> Vec<Group<'a>> {
    let is_settled = |group: &Group<'_>| {
        let is_stated = group.is_named_in(&options.series.ignored) || group.matches_any(&options.series.full);
        let is_of_cluster = group.records().any(|(_, record)| record.part().is_some());
        group.is_declared || group.is_unread || is_stated || is_of_cluster
    };
    let (mut settled, mut open): (Vec<_>, Vec<_>) = groups.into_iter().partition(is_settled);
    open.sort_by_key(|group| group.members.first().and_then(Member::end));

    let mut by_directory = BTreeMap::<&str, Vec<Host<'a>>>::new();
    for group in open {
        let hosts = by_directory.entry(parent_path_str(group.newest_path())).or_default();
        let mut rest = Some(Host { group, is_numbered: false });
        for host in hosts.iter_mut().rev().take(MAX_CANDIDATES) {
            let Some(mut next) = rest.take() else { break };
            if host.is_continued_by(&next.group, options, censuses) {
                host.take_in(next.group);
            } else if next.group.members.len() < host.group.members.len()
                && next.is_continued_by(&host.group, options, censuses)
            {
                // The oldest increments have outlived their full backup.
                std::mem::swap(host, &mut next);
                host.take_in(next.group);
            } else {
                rest = Some(next);
            }
        }
        hosts.extend(rest);
    }
    settled.extend(by_directory.into_values().flatten().map(|host| host.group));
    settled
}

impl<'a> Host<'a> {
    fn is_continued_by(&self, other: &Group<'_>, options: &AuditOptions, censuses: Censuses<'_>) -> bool {
        let own = &self.group;
        let mut labels = other.records().filter_map(|(_, record)| levels::foreign_label(record));
        let is_own_name = |label: &str| own.members.iter().any(|member| levels::is_labelled(member.file.path(), label));
        if labels.any(is_own_name) && other.members.iter().any(|member| self.full_backup_of(member).is_some()) {
            return true;
        }
        if other.members.iter().any(|member| self.has_run_with(member)) {
            return false;
        }

        let census = |member: &Member<'_>| match member.file {
            File::Verified(index, _) => censuses(index),
            File::Skipped(_) => None,
        };
        let is_increment = |member: &Member<'_>| {
            let full = self.full_backup_of(member).and_then(census);
            full.is_some_and(|full| census(member).is_some_and(|changes| is_of_same_tree(&full, &changes)))
        };
        match other.members.as_slice() {
            [only] if self.has_words_of(other) => {
                let declares_both = |name: &String| own.matches(name) && other.matches(name);
                let repeats =
                    |content: Content<'_>| own.members.iter().filter_map(Content::of).any(|c| content.repeats(c));
                options.series.incremental.iter().any(declares_both)
                    || is_increment(only)
                    || (self.is_numbered && Content::of(only).is_none_or(|own| own.profile.files == 0 || repeats(own)))
            }
            // Each level has a number of its own, and returns once in a cycle.
            _ if self.has_words_of(other) => {
                let is_orphan = |member: &Member<'_>| member.end() < own.members.first().and_then(Member::end);
                let mut known =
                    other.members.iter().filter(|member| Content::of(member).is_some() && !is_orphan(member));
                known.next_back().is_some_and(is_increment) && known.all(|member| self.full_backup_of(member).is_some())
            }
            members => {
                let is_more_frequent =
                    own.shortest_interval().is_none_or(|own| Some(own / 2) > other.shortest_interval());
                let newest = members.iter().rfind(|member| Content::of(member).is_some());
                is_more_frequent
                    && members.array_windows().any(|[one, next]| levels::have_other_files(one, next))
                    && newest.is_some_and(is_increment)
            }
        }
    }

    fn has_words_of(&self, other: &Group<'_>) -> bool {
        words_of(self.group.newest_path()) == words_of(other.newest_path())
    }

    /// Returns the last archive of this series since which `member` has only changes.
    fn full_backup_of(&self, member: &Member<'_>) -> Option<&Member<'a>> {
        let own = Content::of(member)?;
        let is_base =
            |full: Content<'_>| own.profile.files * 2 < full.profile.files && own.has_only_changes_since(full);
        self.group.members.iter().rfind(|full| full.end() < member.end() && Content::of(full).is_some_and(is_base))
    }

    /// Whether this series may have been written in the same run as `member`.
    fn has_run_with(&self, member: &Member<'_>) -> bool {
        let next = self.group.members.partition_point(|own| own.end() < member.end());
        let mut nearest = self.group.members.iter().skip(next.saturating_sub(1)).take(2);
        nearest
            .any(|own| own.end().zip(member.end()).is_none_or(|(own, other)| own.duration_since(other).abs() < ONE_RUN))
    }

    fn take_in(&mut self, other: Group<'a>) {
        if self.has_words_of(&other) {
            self.is_numbered = true;
            self.group.name = with_wildcards(&self.group.name, &other.name);
        }
        self.group.joined_paths.extend(other.members.iter().map(|member| member.file.path()));
        self.group.members.extend(other.members);
        self.group.members.sort_by_key(Member::end);
    }
}

/// Whether all files of `changes` lie in the directory that `full` backs up.
fn is_of_same_tree(full: &Census, changes: &Census) -> bool {
    let files_in = |name: &str| changes.items.get(name).map_or(0, |item| item.amount());
    let mut at_top =
        changes.items.iter().filter(|(name, item)| item.kind == ItemKind::Directory && !name.contains('/'));
    files_in(full.common_directory()) == files_in("") && at_top.all(|(name, _)| full.items.contains_key(name))
}

/// Returns `all.*` for `all.1` and `all.101`.
pub(super) fn with_wildcards(name: &str, other: &str) -> String {
    let is_variable = |byte: &u8| byte.is_ascii_digit() || *byte == b'*';
    let [own, mut others] = [name, other].map(|name| name.as_bytes().chunk_by(|a, b| is_variable(a) == is_variable(b)));
    let masked = own.flat_map(|run| if others.next() != Some(run) && run.iter().all(is_variable) { b"*" } else { run });
    String::from_utf8_lossy(&masked.copied().collect::<Vec<u8>>()).into_owned()
}

/// Divides a series in which the dumps of several databases take turns. One change of the database is not enough,
/// because that is how a job with a wrong setting looks.
pub(super) fn divide_by_database(group: Group<'_>) -> Vec<Group<'_>> {
    let database = |member: &Member<'_>| Some(stable_path(member.file.record()?.database_name()?.as_bytes()));
    let mut turns: Vec<String> = group.members.iter().filter_map(database).collect();
    turns.dedup();
    let recurs = |name: &&String| turns.iter().filter(|other| other == name).count() > 1;
    let names: BTreeSet<&String> = turns.iter().filter(recurs).collect();
    // A table states which files a job writes, and no pattern could tell these dumps apart.
    let has_receipts = group.records().any(|(_, record)| record.receipt.is_some());
    if (group.is_declared && (group.table.is_none() || has_receipts)) || names.len() < 2 {
        return vec![group];
    }

    // Any other file, such as an empty one, may be the failed dump of each.
    let part = |name: &&String| {
        let belongs = |member: &&Member<'_>| database(member).is_none_or(|own| own == **name || !names.contains(&own));
        let members = group.members.iter().filter(belongs).cloned().collect();
        Group {
            name: format!("{} ({name})", group.name),
            members,
            whole_name: Some(group.name.clone()),
            table: group.table,
            is_declared: group.is_declared,
            inferred_names: group.inferred_names.clone(),
            ..Group::default()
        }
    };
    names.iter().map(part).collect()
}
