//! Collects the facts about each backup of a series: its condition, its time and its size.

use std::collections::BTreeMap;

use jiff::Timestamp;
use veritar_core::code::{self, OnError, Severity};
use veritar_core::{Area, base_name_str, escaped_short, parent_path_str};
use veritar_history::document::{ArchiveRecord, ChainPosition, Finding, Overall, is_representative};
use veritar_history::{BackupTime, ChainLink, Facts, Level, SeriesPosition, TimeSource, date_in, suggests_data_loss};

use super::grouping::{File, Group, Member};
use super::renamed;
use crate::options::AuditOptions;
use crate::record::{AuditedArchive as _, doubts_only_completeness, irregular_end};

/// One run of a backup job.
#[derive(Debug)]
pub(crate) struct Backup {
    pub(crate) path: String,
    /// The index of the record, or `None` if the file was not verified.
    pub(crate) record: Option<usize>,
    pub(crate) condition: Condition,
    /// Whether the archive has a warning that it may have lost data. It can pass all the same.
    pub(crate) may_have_lost_data: bool,
    /// The members with bad content, if the archive around them is intact.
    pub(crate) bad_members: Vec<String>,
    pub(crate) time: Option<BackupTime>,
    /// The size of the file.
    pub(crate) bytes: u64,
    /// The size before compression. It is only known for an intact archive.
    pub(crate) content_bytes: Option<u64>,
    /// The size by which backups are compared. It leaves out volatile content, if that is known.
    pub(crate) compared_bytes: Option<u64>,
    pub(crate) is_incremental: bool,
    pub(crate) is_deleted: bool,
    /// Whether it is deleted, and a later backup has had its path.
    pub(crate) is_replaced: bool,
    /// The number in the receipt, and a name for the backups whose numbers can be compared with it.
    pub(crate) sequence: Option<(String, u64)>,
    /// The identifier of the machine that wrote the backup, if its receipt has one.
    pub(crate) machine: Option<String>,
    /// The position of the backup that an incremental backup builds on.
    pub(crate) predecessor: Option<usize>,
    /// The place of the backup in its chain, according to its receipt.
    pub(crate) chain: Option<ChainPosition>,
    newest_member: Option<Timestamp>,
}

/// The result of verifying a backup.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Condition {
    /// The archive was read to its end, and passes in everything except that it may have no rules.
    Intact,
    Failed(Problem),
    /// The archive may be intact, but could not be read or decrypted.
    Unchecked(Problem),
}

/// The reason why a backup is not known to be intact.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Problem {
    pub(crate) reason: String,
    /// The next step, if the verification has named one.
    pub(crate) fix: Option<String>,
}

impl Condition {
    fn of(file: File<'_>, fail_on_warning: bool) -> Self {
        let problem = |reason: &str| Problem { reason: reason.to_owned(), fix: None };
        if file.is_rejected() {
            let fix = "Run `veritar status` on the directory to see why the backup failed, then run the backup again.";
            return Self::Failed(Problem { fix: Some(fix.to_owned()), ..problem("`veritar backup` has rejected it") });
        }
        match file {
            File::Verified(_, record) => Self::of_record(record, fail_on_warning),
            File::Skipped(file) if file.bytes == 0 => Self::Failed(problem("the file is empty")),
            File::Skipped(_) => Self::Failed(problem("it is neither an archive nor a dump")),
        }
    }

    fn of_record(record: &ArchiveRecord, fail_on_warning: bool) -> Self {
        if record.verdict == Overall::Pass {
            return Self::Intact;
        }
        if let Some(error) = &record.error {
            return Self::Unchecked(Problem { reason: error.clone(), fix: None });
        }

        let with_severity = |severity| record.findings.iter().filter(move |finding| finding.severity == severity);
        let errors = || with_severity(Severity::Error).filter(|finding| !doubts_only_completeness(finding));
        let warning = with_severity(Severity::Warning).next();
        let is_failure =
            |finding: &&Finding| code::find(&finding.code).is_some_and(|code| code.on_error == OnError::Fail);
        let problem = |finding: Option<&Finding>| match finding {
            Some(finding) => Problem {
                reason: match finding.unnamed_member() {
                    Some(member) => format!("{member}: {} ({})", finding.message, finding.code),
                    None => format!("{} ({})", finding.message, finding.code),
                },
                fix: Some(finding.help.to_string()).filter(|help| !help.is_empty()),
            },
            None => Problem { reason: "its report gives no reason".to_owned(), fix: None },
        };

        if record.verdict == Overall::Fail {
            return Self::Failed(problem(errors().find(is_failure).or(errors().next()).or(warning)));
        }
        if record.lacks_only_rules() {
            return if fail_on_warning && warning.is_some() { Self::Failed(problem(warning)) } else { Self::Intact };
        }
        match (errors().next(), irregular_end(record)) {
            (None, Some(finding)) => Self::Failed(problem(Some(finding))),
            (error, _) => Self::Unchecked(problem(error)),
        }
    }

    pub(crate) fn as_str(&self) -> &'static str {
        match self {
            Self::Intact => "intact",
            Self::Failed(_) => "failed",
            Self::Unchecked(_) => "unchecked",
        }
    }
}

/// Returns `None` unless the archive was read completely, and all its errors are about the content of members.
fn bad_members(record: &ArchiveRecord) -> Option<Vec<String>> {
    // Only a complete read gives a census, and with it this figure.
    record.facts().volatile_bytes?;
    let errors = record
        .findings
        .iter()
        .filter(|finding| finding.severity == Severity::Error && !doubts_only_completeness(finding));
    let member = |finding: &Finding| {
        let path = finding.entry.clone().filter(|_| Area::of_id(&finding.code) != Area::Entry)?;
        Some(escaped_short(&path.into_bytes().ok()?))
    };
    let mut members: Vec<String> = errors.map(member).collect::<Option<_>>()?;
    members.dedup();
    Some(members)
}

pub(crate) fn warns_of_data_loss(finding: &Finding) -> bool {
    finding.warning_code().is_some_and(suggests_data_loss)
}

impl Backup {
    fn new(member: &Member<'_>, is_unread: bool, options: &AuditOptions) -> Self {
        let file = member.file;
        let (path, record) = (file.path(), file.record());
        let condition = match is_unread {
            true => Condition::Unchecked(Problem { reason: "veritar cannot read its format".to_owned(), fix: None }),
            false => Condition::of(file, options.fail_on_warning),
        };
        let (index, bytes) = match file {
            File::Verified(index, record) => (Some(index), record.bytes),
            File::Skipped(file) => (None, file.bytes),
        };
        // A directory that was verified as one backup has no accounts, and its size is that of its content.
        let content_bytes = record.and_then(|record| record.accounts).map_or(bytes, |accounts| accounts.payload_bytes);
        let facts = record.map(ArchiveRecord::facts).unwrap_or_default();
        let chain = record.and_then(|record| record.receipt.as_ref()?.chain.as_deref().cloned());
        let is_incremental = match member.dated.level {
            // tar's snapshot file is better evidence than a name, and also tells exclusions from unchanged files.
            _ if chain.as_ref().is_some_and(|chain| chain.snapshot.is_some()) => {
                chain.iter().any(|chain| chain.is_incremental)
            }
            Some(Level::Incremental) => true,
            Some(Level::Full) if may_only_exclude_files(&facts) || accepts_exclusions(options) => false,
            _ => facts.link == ChainLink::Incremental || chain.iter().any(|chain| chain.is_incremental),
        };
        Self {
            path: path.to_owned(),
            record: index,
            content_bytes: (condition == Condition::Intact).then_some(content_bytes),
            compared_bytes: facts
                .volatile_bytes
                .filter(|_| condition == Condition::Intact)
                .map(|volatile| content_bytes.saturating_sub(volatile)),
            condition,
            may_have_lost_data: record.is_some_and(|record| record.findings.iter().any(warns_of_data_loss)),
            bad_members: record.and_then(bad_members).unwrap_or_default(),
            time: member.dated.time,
            bytes,
            is_incremental,
            is_deleted: record.is_some_and(|record| record.is_deleted),
            is_replaced: file.describe().is_replaced,
            sequence: member.dated.sequence.clone(),
            machine: record.and_then(|record| record.receipt.as_ref()?.facts.get("machine").cloned()),
            predecessor: None,
            chain,
            newest_member: record.and_then(|record| record.newest_member),
        }
    }

    /// Returns the name of the archive that this one builds on, if tar's snapshot file has shown it.
    pub(crate) fn confirmed_base(&self) -> Option<&str> {
        self.chain.as_ref().filter(|chain| chain.is_confirmed)?.builds_on.last().map(String::as_str)
    }

    pub(crate) fn start(&self) -> Option<Timestamp> {
        self.time.map(|time| time.start)
    }

    pub(crate) fn cautious_time(&self) -> Option<BackupTime> {
        Some(self.time?.cautious(self.newest_member))
    }

    pub(crate) fn position(&self) -> SeriesPosition<'_> {
        SeriesPosition {
            numbered: self.sequence.as_ref().map(|(scope, number)| (&**scope, *number)),
            taken: self.start(),
        }
    }

    /// Returns the escaped file name. If only the directory has the date, that directory is included.
    pub(crate) fn name(&self) -> String {
        let (name, directory) = (base_name_str(&self.path), base_name_str(parent_path_str(&self.path)));
        let needs_directory = date_in(name).is_none() && date_in(directory).is_some();
        escaped_short(if needs_directory { format!("{directory}/{name}") } else { name.to_owned() }.as_bytes())
    }

    pub(crate) fn time_text(&self) -> String {
        let Some(BackupTime { start, source, .. }) = self.time else { return "an unknown time".to_owned() };
        let format = match source {
            TimeSource::Stated | TimeSource::Clock => "%Y-%m-%d %H:%M UTC",
            TimeSource::Day => "%Y-%m-%d",
            TimeSource::File | TimeSource::KeptFile => "%Y-%m-%d %H:%M UTC (time of the file)",
            TimeSource::Member => "%Y-%m-%d %H:%M UTC (time of its newest member)",
        };
        start.strftime(format).to_string()
    }
}

/// GNU tar lists excluded files as unchanged, even in a full backup. Such a backup still has most of the files.
fn may_only_exclude_files(facts: &Facts) -> bool {
    facts.listing.as_ref().is_some_and(|listing| listing.archived > listing.unchanged)
}

/// By lowering this warning, the user accepts that even a full backup leaves files out.
fn accepts_exclusions(options: &AuditOptions) -> bool {
    options.severities.get(&code::TAR_INCREMENTAL) == Some(Severity::Info)
}

/// Sets the predecessor of each incremental backup. tar keeps its snapshot file on the machine that it runs on, so the
/// backups of other machines are skipped. Only the first backup of a machine can continue the chain of another.
fn link_increments(backups: &mut [Backup]) {
    let mut last_by_machine = BTreeMap::new();
    let mut last_by_name = BTreeMap::new();
    let mut last = None;
    // A job that overwrites an increment makes differential backups. If it does not, the listings show the gap.
    let is_link = |(_, backup): &(usize, &mut Backup)| !(backup.is_replaced && backup.is_incremental);
    for (position, backup) in backups.iter_mut().enumerate().filter(is_link) {
        let last_of_any = last.replace(position);
        let last_unattributed = last_by_machine.get(&None).copied();
        let last_own = last_by_machine.insert(backup.machine.clone(), position);
        if backup.is_incremental {
            let has_own = backup.machine.is_some() && last_own.is_some();
            let previous = if has_own { last_own.max(last_unattributed) } else { last_of_any };
            backup.predecessor = backup.confirmed_base().and_then(|name| last_by_name.get(name).copied()).or(previous);
        }
        last_by_name.insert(base_name_str(&backup.path).to_owned(), position);
    }
}

/// Returns the backups of a series, oldest first.
pub(crate) fn oldest_first(group: &Group<'_>, options: &AuditOptions) -> Vec<Backup> {
    // A job that is still running has not failed. It only counts if the series has no finished backup.
    let is_finished = |member: &&Member<'_>| !renamed::is_being_written(member.file, options.restore_time);
    let members = || group.members.iter().filter(|member| !member.had_name_in(&options.series.ignored));
    let has_finished = members().any(|member| is_finished(&member));
    let counted: Vec<&Member<'_>> = members().filter(|member| is_finished(member) || !has_finished).collect();
    let mut backups: Vec<Backup> = counted.iter().map(|member| Backup::new(member, group.is_unread, options)).collect();

    if accepts_exclusions(options) && backups.iter().all(|backup| backup.is_incremental) {
        let may_be_full =
            |member: &Member<'_>| member.file.record().is_some_and(|record| may_only_exclude_files(&record.facts()));
        if let Some((first, _)) = backups.iter_mut().zip(counted).find(|(_, member)| may_be_full(member)) {
            first.is_incremental = false;
        }
    }
    link_increments(&mut backups);
    if !can_compare_stable_sizes(&backups) {
        backups.iter_mut().for_each(|backup| backup.compared_bytes = backup.content_bytes);
    }
    backups
}

/// Whether all recent backups state their volatile content, and the rest of at least one is not negligible.
fn can_compare_stable_sizes(backups: &[Backup]) -> bool {
    /// A smaller size has become the usual one within this many nightly backups.
    const RECENT_BACKUPS: usize = 40;
    let recent = || {
        backups
            .iter()
            .rev()
            .filter(|backup| backup.content_bytes.is_some() && !backup.is_incremental)
            .take(RECENT_BACKUPS)
    };
    let largest = recent()
        .map(|backup| backup.compared_bytes)
        .max()
        .flatten()
        .zip(recent().filter_map(|backup| backup.content_bytes).max());
    recent().all(|backup| backup.compared_bytes.is_some())
        && largest.is_some_and(|(stable, content)| is_representative(stable, content))
}
