//! Finds the archives of the newest backups, while most archives are still unread.
//!
//! An unread archive has a record with only its name, time, size and receipt. The series are those of an audit, so a
//! chain that leads to such a record shows which archive to read next.

use std::collections::BTreeSet;

use veritar_core::code::{self, Code};
use veritar_core::{Finding, Location, parent_path_str, path_from_text};
use veritar_history::TimeSource;
use veritar_history::document::ArchiveRecord;

use veritar_history::ChainLink;

use super::checks::Role;
use super::grouping::{File, Group, Member};
use super::{AllSeries, Backup};

/// The findings about missing and damaged links of a chain.
const ABOUT_LINKS: [&Code; 3] = [&code::AUDIT_CHAIN_GAP, &code::AUDIT_NEWEST_FAILED, &code::AUDIT_NEWEST_UNCHECKED];

/// The findings about what a table states.
const ABOUT_TABLES: [&Code; 3] = [&code::RULE_MISSING, &code::AUDIT_REQUIRED_UNKNOWN, &code::AUDIT_LEVEL_CONTRADICTED];

/// The archives that the newest backup of a series needs.
#[derive(Debug, Default)]
pub struct NewestChain {
    /// The positions of the archives in their collection, oldest first.
    pub positions: Vec<usize>,
    /// The findings of an audit about the chain. An error means that it is broken or incomplete.
    pub findings: Vec<Finding>,
    /// The number of archives in the series, if only their modification times show which is the newest.
    pub chosen_by_file_time_among: Option<usize>,
}

impl NewestChain {
    /// Returns the chain of an archive that the user has named, which is restored alone.
    pub(crate) fn of_named(position: usize, record: &ArchiveRecord) -> Self {
        // The level in a receipt overrules the listings, in which tar marks excluded files as unchanged.
        let is_incremental = match record.receipt.as_ref().and_then(|receipt| receipt.chain.as_ref()) {
            Some(chain) => chain.is_incremental,
            None => record.facts().link == ChainLink::Incremental,
        };
        let lone_increment = is_incremental.then(|| {
            let message = "the archive is incremental, so it restores only a part of the backup by itself";
            let fix = "Rehearse the directory that also has its full backup and the increments before it.";
            Finding::new(&code::REHEARSE_UNCONFIRMED, Location::whole(), message).with_fix(fix)
        });
        Self { positions: vec![position], findings: Vec::from_iter(lone_increment), ..Self::default() }
    }
}

/// The chains as far as they are known. They are final if no further archive is needed.
#[derive(Default)]
pub(crate) struct ChainSearch {
    pub(crate) chains: Vec<NewestChain>,
    /// The record indexes of the archives that decide the chains.
    pub(crate) needed: BTreeSet<usize>,
}

impl AllSeries<'_> {
    /// Finds the newest backup that each series has in each searched directory, even if it is broken.
    pub(crate) fn newest_chains(&self) -> ChainSearch {
        let aliases = self.aliases();
        let mut search = ChainSearch::default();
        for (group, _) in self.groups.iter().filter(|(group, _)| !group.is_ignored_by_table()) {
            if let Some(original) = group.records().find_map(|(index, _)| aliases.get(&index)) {
                // If only one of the two were read, they would no longer look alike.
                search.needed.extend(group.records().map(|(index, _)| index).chain([*original]));
                continue;
            }

            let first_chain = search.chains.len();
            for end in self.ends_of(group).into_iter().rev() {
                let is_link = |chain: &NewestChain| {
                    group.members[end].file.index().is_some_and(|index| chain.positions.contains(&index))
                };
                let is_restored =
                    search.chains[first_chain..].iter().any(|chain| is_link(chain) && chain.findings.is_empty());
                if !is_restored {
                    self.add_chain(&group.with_members(group.members[..=end].to_vec()), &mut search);
                }
            }
        }
        search
    }

    /// Returns the position of the newest member in each directory. If its size shows that it is damaged, the older
    /// ones count too, up to the first that may be intact.
    fn ends_of(&self, group: &Group<'_>) -> BTreeSet<usize> {
        let mut ends = BTreeSet::new();
        for directory in &self.observed.directories {
            for (position, member) in group.members.iter().enumerate().rev() {
                let Some(record) = member.file.record() else { continue };
                let is_unfinished = position > 0 && member.file.is_being_written(self.options.restore_time);
                if is_unfinished || !path_from_text(&record.source).starts_with(directory) {
                    continue;
                }
                ends.insert(position);
                if !has_wrong_size(record) {
                    break;
                }
            }
        }
        ends
    }

    /// Adds the chain that ends with the last member of `group`.
    fn add_chain(&self, group: &Group<'_>, search: &mut ChainSearch) {
        let Some(series) = self.check(group, Role::Ordinary(None), &self.records) else { return };
        let links = series.chain_to(series.newest());
        let (Some(first), Some(newest)) = (links.first(), links.last()) else { return };

        let positions: Vec<usize> = links.iter().filter_map(|link| link.record).collect();
        if positions.is_empty() {
            return;
        }
        search.needed.extend(&positions);
        if first.is_incremental {
            search.needed.extend(self.possible_bases(group, newest));
        }

        let is_about_chain = |finding: &&Finding| {
            ABOUT_TABLES.contains(&finding.code) || (newest.is_incremental && ABOUT_LINKS.contains(&finding.code))
        };
        let overlap = group.table.and_then(|table| self.overlaps.get(&*table.name));
        let has_weak_time = newest.time.is_none_or(|time| time.source == TimeSource::File);
        search.chains.push(NewestChain {
            positions: links.iter().filter(|link| !link.is_empty_increment).filter_map(|link| link.record).collect(),
            findings: series.findings().filter(is_about_chain).chain(overlap).cloned().collect(),
            chosen_by_file_time_among: (has_weak_time && group.members.len() > 1).then_some(group.members.len()),
        });
    }

    /// Returns the last archive before `increment` of each other series in its directory. Their content may show that
    /// one of them is its full backup.
    fn possible_bases(&self, own: &Group<'_>, increment: &Backup) -> Vec<usize> {
        if own.is_declared {
            return Vec::new();
        }
        let is_earlier = |member: &&Member<'_>| member.end() < increment.time.map(|time| time.end);
        let mut bases = Vec::new();
        for (other, _) in &self.groups {
            if !other.is_declared && parent_path_str(other.newest_path()) == parent_path_str(&increment.path) {
                bases.extend(other.members.iter().rfind(is_earlier).map(|member| member.file).and_then(File::index));
            }
        }
        bases
    }
}

fn has_wrong_size(record: &ArchiveRecord) -> bool {
    // The size of a directory, or of a split archive, is only known once it has been read.
    let is_read = record.facts.is_some();
    is_read && (record.bytes == 0 || record.receipt.as_ref().is_some_and(|receipt| receipt.bytes != record.bytes))
}
