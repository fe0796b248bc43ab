//! Collects the facts about each backup of a series: its condition, its time and its size.

use jiff::{SignedDuration, Timestamp};
use tracing::debug;
use veritar_core::code::{self, Severity};
use veritar_core::known::recorded;
use veritar_core::{Area, Container, FindingKind, Policy, base_name_str, escaped_short, parent_path_str};
use veritar_history::cluster::{AuditedArchive as _, PartKind, doubts_only_completeness, irregular_end};
use veritar_history::document::{ArchiveRecord, ChainPosition, Finding, Overall};
use veritar_history::{BackupSize, BackupTime, SeriesPosition, TimeSource, date_in};
use veritar_steps::flaws;

use super::copies::FileIdentity;
use super::grouping::{File, Group, Member};
use super::levels::{self, Extent};
use super::links;
use crate::options::AuditOptions;
use crate::policy::problems_of_chain;

/// One run of a backup job.
#[derive(Debug)]
pub(crate) struct Backup {
    pub(crate) path: String,
    /// The index of the record, or `None` if the file was not verified.
    pub(crate) record: Option<usize>,
    pub(crate) condition: Condition,
    /// Whether its content and size are compared with those of other backups.
    pub(crate) is_comparable: bool,
    /// The first error from policy in the chain that ends with this backup.
    pub(crate) breach: Option<Breach>,
    /// The kind of the most serious warning about damaged or missing data. The archive can pass all the same.
    pub(crate) doubt: Option<FindingKind>,
    /// Whether it does not pass, but can be restored all the same.
    pub(crate) is_only_flawed: bool,
    /// The members with bad content, if the archive around them is intact.
    pub(crate) bad_members: Vec<String>,
    pub(crate) time: Option<BackupTime>,
    /// The size of the file.
    pub(crate) bytes: u64,
    /// The size before compression. It is only known for an intact archive.
    pub(crate) content_bytes: Option<u64>,
    /// The part of that size that is in caches, logs, sessions and queues.
    volatile_bytes: Option<u64>,
    /// The part of that size that is in the temporary tables of DTR, and never counts.
    pub(super) temporary_bytes: u64,
    pub(crate) is_incremental: bool,
    /// Whether it is an intact increment without members, which a restore skips.
    pub(super) is_empty_increment: bool,
    /// Whether it counts as a full backup, but has the content of an increment.
    pub(super) has_only_new_files: bool,
    /// Whether the next backup is the same file of the same run, under another name.
    pub(super) is_copy: bool,
    pub(crate) is_deleted: bool,
    /// Whether it is deleted, and a later backup has had its path.
    pub(crate) is_replaced: bool,
    /// The number in the receipt, and a name for the backups whose numbers can be compared with it.
    pub(crate) sequence: Option<(String, u64)>,
    /// The identifier of the machine that wrote the backup, if its receipt has one.
    pub(crate) machine: Option<String>,
    /// The position of the backup that an incremental backup builds on.
    pub(crate) predecessor: Option<usize>,
    /// The number of increments without listings that follow this full backup, and so also restore its files.
    pub(super) unlisted_increments: usize,
    /// Whether it has the changes of the increments between its predecessor and itself.
    pub(super) skips_increments: bool,
    /// The name of the archive that it builds on, according to its label.
    labelled_base: Option<String>,
    /// The place of the backup in its chain, according to its receipt.
    pub(crate) chain: Option<ChainPosition>,
    newest_member: Option<Timestamp>,
}

/// An error that only the user's rules or severities cause.
#[derive(Debug)]
pub(crate) struct Breach {
    /// The path of the archive that has it.
    pub(crate) path: String,
    pub(crate) error: Finding,
}

impl Breach {
    pub(super) fn is_expiry(&self) -> bool {
        self.error.policy == Some(Policy::Expiry)
    }
}

/// The result of verifying a backup, without policy.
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
    pub(crate) kind: FindingKind,
    /// The next step, if the verification has named one.
    pub(crate) fix: Option<String>,
    pub(crate) remedy: Option<veritar_core::Remedy>,
}

impl Problem {
    /// Gives `finding` the advice for this problem.
    pub(crate) fn advise(&self, finding: veritar_core::Finding) -> veritar_core::Finding {
        finding.with_optional_fix(self.fix.clone()).with_remedy(self.remedy.clone())
    }
    fn unchecked(reason: &str) -> Self {
        Self { reason: reason.to_owned(), kind: FindingKind::Unchecked, fix: None, remedy: None }
    }

    fn other_content(part: PartKind) -> Self {
        let fix = "Check what the backup job archives, and run it again. If the file belongs to another job, rename it \
            or add `--exclude-path`.";
        Self {
            reason: format!("it is not recognised as a backup of the part `{}`", part.title()),
            kind: FindingKind::Incomplete,
            fix: Some(fix.to_owned()),
            remedy: None,
        }
    }
}

impl Condition {
    fn of(file: File<'_>) -> Self {
        let problem = |reason: &str| Problem { kind: FindingKind::Damaged, ..Problem::unchecked(reason) };
        if file.is_rejected() {
            let fix = "Run `veritar status` on the directory to see why the backup failed, then run the backup again.";
            return Self::Failed(Problem { fix: Some(fix.to_owned()), ..problem("`veritar backup` has rejected it") });
        }
        match file {
            File::Verified(_, record) => Self::of_record(record),
            File::Skipped(file) if file.bytes == 0 => Self::Failed(problem("the file is empty")),
            File::Skipped(_) => Self::Failed(Problem::unchecked("it is neither an archive nor a dump")),
        }
    }

    fn of_record(record: &ArchiveRecord) -> Self {
        if has_decayed_since_result(record) {
            let fix = Some("Replace it with a good copy, or run the backup again.".to_owned());
            let reason = "`veritar backup` or `veritar prune` has found that it differs from its receipt".to_owned();
            return Self::Failed(Problem { reason, kind: FindingKind::Damaged, fix, remedy: None });
        }
        if record.is_intact() {
            return Self::Intact;
        }
        if let Some(error) = &record.error {
            return Self::Unchecked(Problem::unchecked(error));
        }

        let defect = record.problems().find(|finding| finding.is_defect() && !doubts_only_completeness(finding));
        let problem = |finding: Option<&Finding>| match finding {
            Some(finding) => Problem {
                reason: format!("{} ({})", finding.summary(), finding.code),
                kind: finding.kind(),
                fix: finding.advice(),
                remedy: finding.remedy(),
            },
            None => Problem::unchecked("its report gives no reason"),
        };

        if record.condition() == Overall::Fail {
            let mut problem = problem(defect);
            if let Some(advice) = record.findings.iter().find(|finding| finding.code == code::SOURCE_REPAIRABLE.id) {
                problem.reason = format!("{}; {}", problem.reason, advice.message);
            }
            return Self::Failed(problem);
        }
        match (defect, irregular_end(record)) {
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

/// Whether a record is a stored result from before another command has found the archive damaged.
fn has_decayed_since_result(record: &ArchiveRecord) -> bool {
    let damage = record.receipt.as_ref().and_then(|receipt| receipt.damage.as_deref());
    record.is_intact() && damage.is_some_and(|damage| damage.outdates(record))
}

/// Whether an archive is known to have something else than this part of a cluster.
fn has_other_content(record: &ArchiveRecord, part: PartKind) -> bool {
    let is_recognised = record.rules.iter().any(|rules| PartKind::of_product(&rules.product).is_some());
    record.part() != Some(part) && (is_recognised || record.is_comparable())
}

/// Returns `None` unless the archive was read completely, and all its errors are about the content of members.
fn bad_members(record: &ArchiveRecord) -> Option<Vec<String>> {
    // Only a complete read gives a census, and with it this figure.
    record.facts().volatile_bytes?;
    if record.duplicity().is_some() {
        return None;
    }
    let errors = record.findings.iter().filter(|finding| finding.is_defect() && !doubts_only_completeness(finding));
    let member = |finding: &Finding| {
        if Area::of_id(&finding.code) == Area::Entry {
            return None;
        }
        let path = finding.entry.clone()?;
        Some(escaped_short(&path.into_bytes().ok()?))
    };
    let mut members: Vec<String> = errors.map(member).collect::<Option<_>>()?;
    members.dedup();
    Some(members)
}

/// Whether a rejected archive was written completely, and passes with the options of this audit.
fn has_accepted_flaws(record: &ArchiveRecord) -> bool {
    let has_passed = record.verdict == Overall::Pass || record.lacks_only_rules();
    has_passed && record.receipt.is_some() && !record.has_problem(&code::SOURCE_REJECTED)
}

fn doubt(record: &ArchiveRecord, extent: Extent) -> Option<FindingKind> {
    let warnings = record.findings.iter().filter(|finding| finding.severity == Severity::Warning);
    let warnings = warnings.filter(|finding| extent != Extent::Incremental || !finding.is_about_presence());
    warnings.map(Finding::kind).filter(|kind| kind.is_about_lost_data()).min()
}

impl Backup {
    fn new(member: &Member<'_>, extent: Extent, group: &Group<'_>) -> Self {
        let (file, is_unread) = (member.file, group.is_unread);
        let (path, record) = (file.path(), file.record());
        let lacking_part = group.part.filter(|part| record.is_some_and(|record| has_other_content(record, *part)));
        let condition = match lacking_part {
            Some(part) => Condition::Failed(Problem::other_content(part)),
            None if is_unread && record.is_none() => {
                Condition::Unchecked(Problem::unchecked("veritar cannot read its format"))
            }
            None if extent == Extent::Incremental && record.is_some_and(has_only_directories) => Condition::Intact,
            None if group.part.is_none() && record.is_some_and(is_empty_increment) => Condition::Intact,
            None => Condition::of(file),
        };
        let is_readable = !is_unread && !file.is_rejected() && lacking_part.is_none();
        let is_comparable =
            condition == Condition::Intact || (is_readable && record.is_some_and(ArchiveRecord::is_comparable));
        // The members of a registry have the times of pushes, which can be rare.
        let is_of_registry = matches!(group.part, Some(PartKind::Dtr | PartKind::Images));
        let (index, bytes) = match file {
            File::Verified(index, record) => (Some(index), record.bytes),
            File::Skipped(file) => (None, file.bytes),
        };
        // A directory that was verified as one backup has no accounts, and its size is that of its content.
        let content_bytes = record.and_then(uncompressed_bytes).unwrap_or(bytes);
        let facts = record.map_or(veritar_history::Facts::none(), ArchiveRecord::facts);
        let chain = record.and_then(|record| record.receipt.as_ref()?.chain.as_deref().cloned());
        Self {
            path: path.to_owned(),
            record: index,
            is_comparable,
            content_bytes: is_comparable.then_some(content_bytes),
            volatile_bytes: facts.volatile_bytes,
            temporary_bytes: 0,
            condition,
            breach: None,
            doubt: record.and_then(|record| doubt(record, extent)),
            is_only_flawed: record
                .is_some_and(|record| flaws(record).is_some() || (file.is_rejected() && has_accepted_flaws(record))),
            bad_members: record.and_then(bad_members).unwrap_or_default(),
            time: member.dated.time,
            bytes,
            is_incremental: extent == Extent::Incremental,
            is_empty_increment: record.is_some_and(|record| record.entries == 0 && is_empty_increment(record)),
            has_only_new_files: extent == Extent::OnlyNewFiles,
            is_copy: false,
            is_deleted: record.is_some_and(|record| record.is_deleted),
            is_replaced: file.describe().is_replaced,
            sequence: member.dated.sequence.clone(),
            machine: record.and_then(|record| record.receipt.as_ref()?.facts.get(recorded::MACHINE).cloned()),
            predecessor: None,
            unlisted_increments: 0,
            skips_increments: false,
            labelled_base: None,
            chain,
            newest_member: record.and_then(|record| record.newest_member).filter(|_| !is_of_registry),
        }
    }

    /// Whether it is intact, and is not the cause of an error from policy.
    pub(crate) fn passes(&self) -> bool {
        self.condition == Condition::Intact && self.breach.as_ref().is_none_or(|breach| breach.path != self.path)
    }

    /// Whether it is intact, and its chain has no error from policy but a certificate that has expired since.
    pub(crate) fn passes_on_own_day(&self) -> bool {
        self.condition == Condition::Intact && self.breach.as_ref().is_none_or(Breach::is_expiry)
    }

    /// Whether it was certainly made before `time`, if there is such a limit.
    pub(crate) fn is_before(&self, time: Option<Timestamp>) -> bool {
        time.is_none_or(|time| self.latest_time().is_some_and(|own| own < time))
    }

    /// A name may have the local time of another zone, and a backup may run for hours. A member that is somewhat newer
    /// than the backup shows that. One that is much newer only shows a wrong clock.
    fn latest_time(&self) -> Option<Timestamp> {
        const MAX_DELAY: SignedDuration = SignedDuration::from_hours(14);

        let end = self.time?.end;
        Some(
            self.newest_member
                .filter(|member| member.duration_since(end) <= MAX_DELAY)
                .map_or(end, |member| member.max(end)),
        )
    }

    /// Returns the name of the archive that this one builds on, if tar's snapshot file or a label has shown it.
    pub(crate) fn confirmed_base(&self) -> Option<&str> {
        let recorded = self.chain.as_ref().filter(|chain| chain.is_confirmed).and_then(|chain| chain.builds_on.last());
        recorded.or(self.labelled_base.as_ref()).map(String::as_str)
    }

    pub(super) fn is_named_differential(&self) -> bool {
        let mut words = base_name_str(&self.path).split(|letter: char| !letter.is_alphabetic());
        words.any(|word| word.ends_with("diff") || word.starts_with("differen"))
    }

    pub(crate) fn size(&self) -> Option<BackupSize> {
        Some(BackupSize::new(self.content_bytes?.saturating_sub(self.temporary_bytes), self.volatile_bytes))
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

    /// Returns the escaped file name. If only its nearest directories have the date, those are included.
    pub(crate) fn name(&self) -> String {
        /// This allows for `2026/12/21/web1/site.tar`.
        const MAX_COMPONENTS: usize = 5;
        let ends = self.path.rmatch_indices('/').map(|(slash, _)| &self.path[slash + 1..]).chain([&*self.path]);
        let dated = ends.take(MAX_COMPONENTS).find(|end| date_in(end).is_some());
        escaped_short(dated.unwrap_or(base_name_str(&self.path)).as_bytes())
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

/// Whether an archive is intact, and fails only because its directories have no files. That is how `tar --newer`
/// records a night without changes.
fn has_only_directories(record: &ArchiveRecord) -> bool {
    let mut errors = record.findings.iter().filter(|finding| finding.is_defect());
    let is_harmless = |error: &Finding| error.code == code::TAR_NO_FILES.id || doubts_only_completeness(error);
    let has_only_tree = record.inventory.is_some_and(|members| members.directories > 0 && members.content_bytes == 0);
    has_only_tree && record.profile().is_some() && irregular_end(record).is_none() && errors.all(is_harmless)
}

/// Whether an archive fails only because it has no data, and its receipt says that it was published as an increment.
fn is_empty_increment(record: &ArchiveRecord) -> bool {
    let chain = record.receipt.as_ref().and_then(|receipt| receipt.chain.as_ref());
    let mut errors = record.findings.iter().filter(|finding| finding.is_defect()).peekable();
    let codes = [code::TAR_NO_MEMBERS.id, code::TAR_NO_FILES.id, code::RULE_ENTRIES.id];
    let is_about_emptiness = |error: &Finding| codes.contains(&&*error.code);
    chain.is_some_and(|chain| chain.is_incremental) && errors.peek().is_some() && errors.all(is_about_emptiness)
}

/// Whether two members are the same file of the same run, such as a daily backup and its link in `weekly`.
fn are_copies(one: &Member<'_>, other: &Member<'_>) -> bool {
    let same_run =
        one.end().zip(other.end()).is_some_and(|(one, other)| one.duration_since(other).as_mins().abs() < 10);
    let same_file = one.file.record().zip(other.file.record()).is_some_and(|(one, other)| {
        let has_same_state = (one.is_deleted, one.verdict) == (other.is_deleted, other.verdict);
        has_same_state && one.receipt == other.receipt && FileIdentity::of(one) == FileIdentity::of(other)
    });
    same_run
        && same_file
        && parent_path_str(one.file.path()) != parent_path_str(other.file.path())
        && one.dated.time.is_some_and(BackupTime::is_stated)
}

/// Returns the backups of a series, oldest first.
pub(crate) fn oldest_first(group: &Group<'_>, options: &AuditOptions) -> Vec<Backup> {
    // A job that is still running has not failed. It only counts if the series has no finished backup.
    let is_finished = |member: &&Member<'_>| !member.file.is_being_written(options.restore_time);
    let members = || group.members.iter();
    let has_finished = members().any(|member| is_finished(&member));
    let counted: Vec<&Member<'_>> = members().filter(|member| is_finished(member) || !has_finished).collect();

    let hides_files = |member: &Member<'_>| member.file.record().is_some_and(ArchiveRecord::hides_restored_files);
    let mut backups = Vec::with_capacity(counted.len());
    for (position, (member, extent)) in counted.iter().zip(levels::extents(group, &counted, options)).enumerate() {
        backups.push(Backup {
            is_copy: counted.get(position + 1).is_some_and(|next| are_copies(member, next)),
            labelled_base: levels::labelled_base(member, &counted[..position]).map(str::to_owned),
            ..Backup::new(member, extent, group)
        });
    }
    // The size of duplicity's volumes cannot be compared with that of the files in them.
    for (backup, member) in backups.iter_mut().zip(&counted) {
        if counted.last().is_some_and(|newest| hides_files(newest) != hides_files(member)) {
            backup.content_bytes = None;
        }
    }
    let records: Vec<Option<&ArchiveRecord>> = counted.iter().map(|member| member.file.record()).collect();
    links::link_increments(&mut backups, &records);
    add_breaches(&mut backups, &records);
    backups
}

fn add_breaches(backups: &mut [Backup], records: &[Option<&ArchiveRecord>]) {
    let is_breach = |finding: &Finding| finding.severity == Severity::Error && !finding.is_defect();
    if !records.iter().flatten().flat_map(|record| &record.findings).any(is_breach) {
        return;
    }
    for position in 0..backups.len() {
        let links = std::iter::successors(Some(position), |link| backups[*link].predecessor);
        let chain: Vec<&ArchiveRecord> = links.filter_map(|link| records[link]).collect();
        let breaches = problems_of_chain(&chain).into_iter().filter(|(_, finding)| is_breach(finding));
        // An expiry must not hide an error that the backup had from the start.
        let first = breaches.min_by_key(|(_, finding)| finding.policy == Some(Policy::Expiry));
        backups[position].breach =
            first.map(|(record, error)| Breach { path: record.path().to_owned(), error: error.clone() });
    }
}

/// Returns the size of the content. The accounts of a zip file have the sizes of its members after compression.
fn uncompressed_bytes(record: &ArchiveRecord) -> Option<u64> {
    if let Some(chain) = record.duplicity() {
        return chain.bytes;
    }
    match &record.inventory {
        Some(members) if record.packaging().container == Some(Container::Zip) => Some(members.content_bytes),
        _ => Some(record.accounts?.payload_bytes),
    }
}

/// Writes the time and the level of each backup to the debug log, oldest first.
pub(super) fn log_history(backups: &[Backup]) {
    for backup in backups {
        let path = &backup.path;
        match (backup.is_incremental, backup.predecessor.and_then(|position| backups.get(position))) {
            (false, _) => debug!("{path}: counts as the full backup of {}", backup.time_text()),
            (true, Some(base)) => debug!("{path}: counts as the increment of {}, on {}", backup.time_text(), base.path),
            (true, None) => debug!("{path}: counts as the increment of {}, without a base", backup.time_text()),
        }
    }
}
