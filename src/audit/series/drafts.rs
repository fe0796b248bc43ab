//! Proposes tables for the series that an audit has inferred.

use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::fmt;
use std::path::Path;

use veritar_core::code::{self, Code, Severity};
use veritar_core::{base_name_str, escaped_short, parent_path_str};
use veritar_history::{
    AgeLimit, AgeOrigin, BackupFile, BackupTime, FilePattern, GroupRule, SeriesTable, intended_path, literal_pattern,
    propose_patterns, short_name,
};
use veritar_io::absolute_spellings;

use super::draft_index::DraftIndex;
use super::grouping::{Group, Member};
use super::{AllSeries, Series, backup};
use crate::acceptance::advice_for_table;

/// A report has at most this many tables as advice, because each is compared with all files.
const MAX_ADVISED: usize = 10;

/// The findings that rest on an inferred schedule.
const ABOUT_SCHEDULES: [&Code; 3] = [&code::AUDIT_TOO_OLD, &code::AUDIT_MISSED, &code::AUDIT_RUN_INCOMPLETE];

/// A proposed table. It is displayed as TOML.
#[derive(Debug, Clone)]
pub struct Draft {
    /// The table, unless no pattern describes the series.
    pub table: Option<SeriesTable>,
    /// Each comment names a decision that is left to the user.
    comments: Vec<String>,
}

impl fmt::Display for Draft {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let comments = self.comments.iter().map(|comment| format!("# {comment}"));
        let lines: Vec<String> = self.table.iter().map(ToString::to_string).chain(comments).collect();
        f.write_str(&lines.join("\n"))
    }
}

/// The files of a series, with paths below the directory of its table.
struct Placed<'a> {
    /// The directory as the user has typed it.
    directory: &'a str,
    files: Vec<BackupFile<'a>>,
}

impl<'a> AllSeries<'a> {
    /// Returns a table for each series that has none.
    pub(super) fn drafts(&self, groups: &[&Group<'a>]) -> Vec<Draft> {
        let mut drafts = Vec::new();
        let mut names = self.table_names();
        let mut drafted = BTreeSet::new();
        let index = self.draft_index();
        for group in groups.iter().filter(|group| group.table.is_none() && !group.follows_other_job()) {
            let has_files =
                group.members.iter().any(|member| member.file.record().is_none_or(|record| !record.is_deleted));
            if has_files && drafted.insert(group.series_name()) {
                drafts.push(self.draft(group, &index, &mut names));
            }
        }
        drafts
    }

    /// Gives a table to each series with a finding that rests on a guess, or whose advice needs one.
    pub(super) fn add_advice(&self, listed: &mut [Series]) {
        let mut names = self.table_names();
        let mut advised = Vec::new();
        for series in listed {
            let mut needs_table = rests_on_guess(series);
            for finding in series.entries.iter_mut().map(|entry| &mut entry.finding) {
                if let Some(advice) = advice_for_table(finding) {
                    finding.fix = Some(advice);
                    needs_table |= finding.severity > Severity::Info;
                }
            }
            if needs_table && series.table.is_none() && series.draft.is_none() {
                advised.push(series);
            }
        }
        let index = LazyCell::new(|| self.draft_index());
        for series in advised.into_iter().take(MAX_ADVISED) {
            let Some((group, _)) = self.groups.iter().find(|(group, _)| group.name == series.name) else { continue };
            let draft = self.draft(group, &index, &mut names);
            if draft.table.as_ref().is_some_and(|table| !self.is_late_by_both(series, table)) {
                series.draft = Some(draft);
            }
        }
    }

    /// Whether the series is too old by `--max-age`, and its own schedule would not excuse that.
    fn is_late_by_both(&self, series: &Series, draft: &SeriesTable) -> bool {
        let Some(made) = series.newest().and_then(|newest| newest.time) else { return false };
        let stated = series.age_limit.filter(|limit| limit.origin == AgeOrigin::CommandLine);
        let is_exceeded =
            |limit: AgeLimit| limit.is_exceeded(made.end, self.options.restore_time, &self.options.grouping.zone);
        stated.is_some_and(is_exceeded) && AgeLimit::of(Some(draft), None, None).is_some_and(is_exceeded)
    }

    pub(super) fn draft_for_strays(&self, rule: &GroupRule, files: &[(BackupFile<'a>, BackupTime)]) -> Draft {
        let placed = self.placed(files.iter().map(|(file, _)| *file).collect());
        let mut table = SeriesTable {
            name: rule.name().to_owned(),
            directory: absolute_spellings(placed.directory).into_iter().next(),
            files: vec![rule.pattern().clone()],
            ..SeriesTable::default()
        };
        table.propose_schedule(files.iter().map(|(_, time)| time.end).collect(), &self.options.grouping.zone);
        Draft { table: Some(table), comments: Vec::new() }
    }

    fn table_names(&self) -> BTreeSet<String> {
        self.options.grouping.tables.iter().map(|table| table.name.clone()).collect()
    }

    fn draft_index(&self) -> DraftIndex<'_, 'a> {
        DraftIndex::new(self.groups.iter().map(|(group, _)| group))
    }

    fn draft(&self, group: &Group<'a>, index: &DraftIndex<'_, 'a>, names: &mut BTreeSet<String>) -> Draft {
        // The jobs of a series have the same file names, so they share a table.
        let placed = self.placed(index.files_of(group.series_name()));
        let rivals = |pattern: &FilePattern| index.rivals(group.series_name(), placed.directory, pattern);
        let rules = self.options.grouping.rules.iter().filter(|rule| rule.name() == group.name);
        let stated: Vec<FilePattern> = rules.map(|rule| rule.pattern().clone()).collect();
        let patterns = if stated.is_empty() { self.patterns(&placed, &rivals) } else { Some(stated) };
        let Some(files) = patterns else {
            let name = escaped_short(group.name.as_bytes());
            return Draft {
                table: None,
                comments: vec![format!("No pattern tells {name} from the other files, so it is still inferred.")],
            };
        };

        let mut table = SeriesTable {
            name: unused_name(group, index.namesake(group.series_name()), placed.directory, names),
            directory: absolute_spellings(placed.directory).into_iter().next(),
            files,
            is_ignored: self.why_left_out(group).is_some(),
            ..SeriesTable::default()
        };
        let mut comments = Vec::new();
        if !table.is_ignored {
            let since = group.seen_since();
            let ends = || group.members.iter().filter_map(Member::end).filter(|end| Some(*end) >= since).collect();
            let runs = group.inner_runs().unwrap_or_else(ends);
            table.propose_schedule(runs, &self.options.grouping.zone);
            if table.max_age.is_none() {
                comments.push(
                    "No schedule is evident. Set max-age, such as \"26h\", or \"none\" if there is none.".to_owned(),
                );
            }
            comments.extend(self.propose_levels(group, placed.directory, &mut table));
        }
        Draft { table: Some(table), comments }
    }

    /// Finds the deepest directory that has all `files`, and that will also have the future ones.
    fn placed(&self, files: Vec<BackupFile<'a>>) -> Placed<'a> {
        let first = files.first().map_or("", |file| file.path.trim_end_matches('/'));
        let has_all = |directory: &&str| files.iter().all(|file| Path::new(file.path).starts_with(directory));
        let searched = self.observed.directories.iter().map(|directory| directory.trim_end_matches('/'));
        let ancestors = first.match_indices('/').map(|(slash, _)| &first[..slash.max(1)]);
        let mut directory =
            searched.filter(|directory| !directory.is_empty()).chain(ancestors).find(has_all).unwrap_or_default();

        let proposals = propose_patterns(&relative_to(directory, &files), self.options.restore_time);
        let loosest = proposals.first().map(Vec::as_slice).unwrap_or_default();
        let rest = first.get(directory.len()..).unwrap_or_default().trim_start_matches('/');
        for (slash, _) in rest.match_indices('/') {
            let fixed = literal_pattern(&rest[..=slash]);
            if !loosest.is_empty() && loosest.iter().all(|pattern| pattern.as_str().starts_with(&fixed)) {
                directory = &first[..first.len() - rest.len() + slash];
            }
        }
        Placed { directory, files: relative_to(directory, &files) }
    }

    /// Returns the most general patterns that match the `own` files, and none of the `rivals` of each pattern.
    fn patterns(
        &self,
        own: &Placed<'_>,
        rivals: &dyn Fn(&FilePattern) -> Vec<BackupFile<'a>>,
    ) -> Option<Vec<FilePattern>> {
        let directory_name = base_name_str(absolute_spellings(own.directory).first()?).to_owned();
        if own.files.iter().all(|file| file.path.is_empty()) {
            // The directory itself is the backup.
            return Some(vec![literal_pattern(&directory_name).parse().ok()?]);
        }
        let matches_rival = |pattern: &FilePattern| {
            let rivals = relative_to(own.directory, &rivals(pattern));
            rivals.iter().any(|file| pattern.matches(&format!("{directory_name}/{}", intended_path(file.path))))
        };
        let is_exclusive = |patterns: &Vec<FilePattern>| !patterns.iter().any(matches_rival);

        // The name of the directory excludes the files in its subdirectories.
        let anchored =
            |pattern: &FilePattern| format!("{}/{}", literal_pattern(&directory_name), pattern.as_str()).parse().ok();
        let with_anchored = |patterns: Vec<FilePattern>| {
            let anchored = patterns.iter().filter_map(anchored).collect();
            [patterns, anchored]
        };
        propose_patterns(&own.files, self.options.restore_time).into_iter().flat_map(with_anchored).find(is_exclusive)
    }

    /// Sets `full` if the archives do not record their levels, but their names tell them apart. Returns a comment if
    /// the user has to decide.
    fn propose_levels(&self, group: &Group<'a>, directory: &str, table: &mut SeriesTable) -> Option<String> {
        let (mut full, mut increments) = (Vec::new(), Vec::new());
        let mut is_doubtful = false;
        for backup in backup::oldest_first(group, self.options) {
            let Some(record) = backup.record.and_then(|index| self.records.get(index)) else { continue };
            if record.receipt.is_some() || record.facts().listing.is_some() {
                return None;
            }
            if record.profile().is_some() {
                is_doubtful |= backup.has_only_new_files;
                let list = if backup.is_incremental || backup.has_only_new_files { &mut increments } else { &mut full };
                list.push(BackupFile::from(record));
            }
        }
        if increments.is_empty() {
            return None;
        }
        if full.is_empty() {
            return Some("No archive looks like a full backup. If all are, set full = \"*\".".to_owned());
        }

        let patterns =
            self.patterns(&Placed { directory, files: relative_to(directory, &full) }, &|_| increments.clone());
        // A pattern with a number of its own would miss the next full backup.
        let has_own_number = |pattern: &FilePattern| {
            numbers_in(pattern).any(|number| table.files.iter().flat_map(numbers_in).all(|known| known != number))
        };
        match patterns.filter(|patterns| !patterns.iter().any(has_own_number)) {
            // An unmounted disk looks the same, so only the user can confirm this.
            Some(patterns) if is_doubtful => {
                let full = SeriesTable { full: patterns, ..SeriesTable::default() }.to_string();
                Some(format!("If the other archives are increments, set {}", full.lines().last()?))
            }
            Some(patterns) => {
                table.full = patterns;
                None
            }
            None if is_doubtful || group.matches_any(&self.options.series.incremental) => Some(format!(
                "If the job makes increments, set full to the pattern of its full backups, or audit with --incremental {}",
                table.name
            )),
            None => None,
        }
    }
}

/// Names the table of `group`. A `namesake` is another series with the same short name.
fn unused_name(
    group: &Group<'_>,
    namesake: Option<&Group<'_>>,
    directory: &str,
    names: &mut BTreeSet<String>,
) -> String {
    let short = short_name(group.series_name());
    let is_elsewhere = |other: &Group<'_>| parent_path_str(other.newest_path()) != parent_path_str(group.newest_path());
    let name = match namesake {
        None => short.to_owned(),
        Some(other) if is_elsewhere(other) => format!("{} {short}", base_name_str(directory)),
        Some(_) => base_name_str(group.series_name()).to_owned(),
    };
    let mut words: Vec<&str> =
        name.split(|letter: char| !letter.is_alphanumeric() && letter != '_').filter(|word| !word.is_empty()).collect();
    words.dedup();
    let stem = if words.is_empty() { "backup".to_owned() } else { words.join("-") };

    let numbered = (2..).map(|number| format!("{stem}-{number}"));
    std::iter::once(stem.clone()).chain(numbered).find(|name| names.insert(name.clone())).unwrap_or_default()
}

fn numbers_in(pattern: &FilePattern) -> impl Iterator<Item = &str> {
    let literal = pattern.as_str().split("[0-9]").flat_map(|part| part.split("level0"));
    literal.flat_map(|part| part.split(|letter: char| !letter.is_ascii_digit())).filter(|number| !number.is_empty())
}

/// Returns those of `files` that are in `directory`, with their paths below it.
fn relative_to<'f>(directory: &str, files: &[BackupFile<'f>]) -> Vec<BackupFile<'f>> {
    let relative = |file: &BackupFile<'f>| {
        Some(BackupFile { path: Path::new(file.path).strip_prefix(directory).ok()?.to_str()?, ..*file })
    };
    files.iter().filter_map(relative).collect()
}

fn rests_on_guess(series: &Series) -> bool {
    let Some(newest) = series.newest() else { return false };
    let lacks_full_backup = series.chain_to(Some(newest)).first().is_some_and(|first| first.is_incremental);
    let mut problems = series.findings().filter(|finding| finding.severity > Severity::Info);
    problems.any(|finding| ABOUT_SCHEDULES.contains(&finding.code) || newest.has_only_new_files || lacks_full_backup)
}
