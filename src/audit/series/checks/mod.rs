//! Checks whether the newest backup of a series can be restored, and chooses the archives to restore.
//!
//! A series is only ready if each of the checks has returned its piece of the [`Evidence`]. A check that cannot do so
//! reports an error instead.

mod age;
mod judged;
mod older;
mod part;
mod points;
mod policy;
mod rehearsals;
mod restore;
mod size;
mod size_ratio;
mod stated;
mod warnings;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use veritar_core::code::{self, Code, Severity};
use veritar_core::known::product;
use veritar_core::{Finding, Location, Remedy, Subject, base_name_str, counted, shell_quoted};
use veritar_history::cluster::PartKind;
use veritar_history::document::{ArchiveRecord, ReceiptSummary};
use veritar_history::judgement::{BrokenChain, Deadline, Run, start_of_chain};
use veritar_history::{AgeLimit, ChainLink, LossCause, MaxAge, Schedule, SeriesPosition, SeriesTable};

pub(crate) use part::PartContext;
use points::IncompleteBackups;
use stated::MissingFiles;

use super::backup::{self, Backup, Condition};
use super::chain_gaps::{self, ChainGap};
use super::cluster_signs::ClusterSign;
use super::grouping::Group;
use super::series_details::SeriesDetails;
use super::series_finding::SeriesFinding;
use super::trends::Declines;
use super::{Series, contents, frozen, lost_files, mounts};
use crate::acceptance::{ALL_LOSSES, Acceptances};
use crate::details::Details;
use crate::losses;
use crate::observations::Observations;
use crate::options::AuditOptions;
use crate::readiness::{Readiness, readiness_of};

/// The newest archive, and the archives that it builds on, were read completely and have no damage.
struct Intact;

/// The time of the newest backup is known, and is within the limit if there is one.
struct Recent;

/// The newest backup was compared with all that is known about earlier ones, and is not much smaller.
struct UsualSize;

/// Nothing suggests that the series is meant to back up a cluster.
struct Ordinary;

/// Everything that must be known about a series that is ready.
struct Evidence(Intact, Recent, UsualSize, Ordinary);

/// Says whether a series stands alone or is the part of a cluster.
#[derive(Clone, Copy)]
pub(crate) enum Role<'a> {
    /// It belongs to no cluster, although there may be a sign that it should.
    Ordinary(Option<ClusterSign>),
    Part(PartContext<'a>),
}

/// Checks a series. Returns `None` for a single archive that was deleted.
pub(super) fn check_series(
    group: &Group<'_>,
    role: Role<'_>,
    records: &[ArchiveRecord],
    observed: &Observations,
    stale_directories: &[String],
    options: &AuditOptions,
    details: &dyn Details,
) -> Option<Series> {
    let (sign, part) = match role {
        Role::Ordinary(sign) => (sign, None),
        Role::Part(part) => (None, Some(part)),
    };
    let options = &*options.for_series(group.table);
    let mut backups = backup::oldest_first(group, options);
    if group.part == Some(PartKind::Dtr) {
        part::measure_temporary_tables(&mut backups, &|index| details.census(index));
    }
    let compared = contents::compared(&backups, records);
    let details = &SeriesDetails::new(details, &compared);
    let censuses = &|index| details.census(index);
    let schedule = Schedule::with_interval(runs(group, &backups), group.recorded_interval(), options.restore_time);
    let mut checks = Checks::new(group, part, &backups, schedule.as_ref(), records, observed, options);

    checks.lacks_recent_backup = stale_directories.iter().any(|directory| group.is_in(directory));
    let evidence = match backups.iter().enumerate().rfind(|(_, backup)| !backup.is_deleted) {
        Some((position, _)) if part.is_some() => {
            checks.check_newest_of_part(position);
            None
        }
        Some((position, newest)) if group.is_unread => {
            checks.check_unread(position, newest);
            None
        }
        Some((position, newest)) => checks.check_newest(position, newest, sign),
        None => {
            checks.report_vanished()?;
            None
        }
    };
    let MissingFiles { losses: mut lost_required, incomplete: without_required } = checks.check_statements(details);
    let with_increments = contents::with_increments(&backups, &compared, records);
    let choices = checks.accepted.choices.clone();
    let losses::Comparison { mut losses, with_losses, .. } =
        losses::find(&with_increments, records, censuses, &choices, &|loss| checks.is_severe_loss(loss));
    lost_files::add_essential(&mut losses, &compared, details, &choices);
    losses.retain(|loss| !checks.is_routine_loss(loss));
    let newest_intact = compared.last().map(|backup| backup.name()).unwrap_or_default();
    let series_name = checks.accepted.series;
    let (mut last_complete, mut last_readable) = (None, None);
    for (finding, loss) in losses::findings(&losses, &newest_intact, series_name, records).into_iter().zip(&losses) {
        let is_accepted = checks.add(finding);
        if !is_accepted && last_complete.is_none_or(|time| loss.last.time < time) {
            last_complete = Some(loss.last.time);
        }
        if !is_accepted && loss.is_total() {
            // Increments without a census may follow the last readable full backup, and may be encrypted already.
            last_readable = Some(loss.last.time);
        }
    }
    lost_required.retain(|required| {
        !losses.iter().any(|loss| Path::new(&loss.name).ends_with(required.name.trim_start_matches(['*', '/'])))
    });
    losses.splice(..0, lost_required);
    let mut to_restore = checks.choose_restore(last_readable);
    let chain: Vec<&Backup> = to_restore.iter().filter_map(|position| backups.get(*position)).collect();
    let mut incomplete_since = None;
    if let Some((loss, last)) = mounts::emptied_directory(&chain, records, censuses, &choices).zip(chain.last())
        && !checks.add(loss.finding(&last.name(), series_name).with_severity(Severity::Error))
    {
        incomplete_since = loss.since;
    }
    if part.is_none() {
        checks.repeat_run_warnings(&chain, records);
    }
    if !losses.iter().any(|loss| loss.cause == Some(LossCause::Scrambled)) {
        checks.suggest_increments();
    }
    if evidence.is_some() || part.is_some() {
        let frozen = frozen::check(&backups, part, records, censuses, &checks.accepted);
        // The products name and remove their own files, such as rows and pieces of a log.
        let lost_files = if part.is_none() { lost_files::ordinary(&compared, details, &losses) } else { None };
        for finding in frozen.into_iter().chain(lost_files) {
            checks.add(finding);
        }
    }

    let is_of_cluster = matches!(sign, Some(ClusterSign::Proof(_)));
    let incomplete = IncompleteBackups { compared: &compared, with_losses, without_required, incomplete_since };
    let mut ready = if is_of_cluster { Vec::new() } else { checks.ready_backups(&incomplete) };
    let before = options.before.filter(|_| part.is_none() && !group.is_unread);
    if let Some(before) = before {
        ready.retain(|position| backups[*position].is_before(Some(before)));
        to_restore = checks.chain_to(ready.last().copied());
        if ready.is_empty() {
            checks.report_no_point(before);
        }
    }

    // The cluster has the evidence for a part, because only it knows which archive is used.
    let needs_evidence = !group.is_unread && part.is_none();
    let by_findings = readiness_of(checks.findings.iter().map(|entry| &entry.finding), options.fail_on_warning);
    let verdict =
        if evidence.is_none() && needs_evidence { by_findings.max(Readiness::Undecided) } else { by_findings };
    let doubtful = if part.is_some() { checks.doubtful_records(last_complete) } else { BTreeSet::new() };

    Some(Series {
        lacks_asked_point: before.is_some() && ready.is_empty(),
        ready,
        name: group.name.clone(),
        label: group.label.clone(),
        verdict,
        is_of_cluster,
        to_restore: if is_of_cluster { Vec::new() } else { to_restore },
        interval_days: schedule.as_ref().and_then(Schedule::interval_days),
        age_limit: checks.age_limit,
        table: group.table.cloned(),
        draft: None,
        entries: checks.findings,
        restored_with: None,
        doubtful,
        part: group.part,
        is_being_written: group.members.iter().any(|member| member.file.is_being_written(options.restore_time)),
        has_omitted_backups: backups.iter().any(|backup| observed.with_omitted_successors.contains(&backup.path)),
        contents: if part.is_none() { contents::over_time(&compared, &losses, censuses) } else { None },
        losses,
        hidden_losses: losses::hidden(&with_increments, records, censuses, &choices, series_name),
        backups,
    })
}

fn runs<'b>(group: &Group<'_>, backups: &'b [Backup]) -> Vec<SeriesPosition<'b>> {
    match group.inner_runs() {
        Some(times) => times.into_iter().map(|time| SeriesPosition { numbered: None, taken: Some(time) }).collect(),
        None => {
            let since = group.seen_since();
            backups.iter().map(Backup::position).filter(|backup| backup.taken >= since).collect()
        }
    }
}

pub(crate) fn how_to_ignore(series: &str, table: Option<&SeriesTable>) -> String {
    match table {
        Some(_) => "If no more backups are expected, set `ignore = true` in its table.".to_owned(),
        None => format!("If no more backups are expected, add `--ignore-series {}`.", shell_quoted(series)),
    }
}

pub(crate) fn is_in_future(backup: &Backup, options: &AuditOptions) -> bool {
    backup.start().is_some_and(|start| Deadline::is_in_future(start, options.restore_time))
}

fn finding(code: &'static Code, message: String) -> Finding {
    Finding::new(code, Location::whole(), message)
}

/// Replaces the texts of a finding whose code also serves for clusters.
fn explained(finding: Finding, why: &str, fix: &str) -> Finding {
    finding.with_why(why).with_fix(fix)
}

/// Collects the findings about one series.
struct Checks<'a> {
    name: &'a str,
    /// All backups, oldest first. Other fields refer to them by position.
    backups: &'a [Backup],
    /// The same backups, as the judgement takes them.
    runs: Vec<Run>,
    group: &'a Group<'a>,
    part: Option<PartContext<'a>>,
    age_limit: Option<AgeLimit>,
    /// Whether nothing in the directory has a schedule or is recent.
    lacks_recent_backup: bool,
    gaps: BTreeMap<usize, ChainGap>,
    schedule: Option<&'a Schedule>,
    records: &'a [ArchiveRecord],
    options: &'a AuditOptions,
    accepted: Acceptances<'a>,
    sizes: Declines,
    /// The number of keys in etcd.
    keys: Declines,
    findings: Vec<SeriesFinding>,
}

impl<'a> Checks<'a> {
    fn new(
        group: &'a Group<'a>,
        part: Option<PartContext<'a>>,
        backups: &'a [Backup],
        schedule: Option<&'a Schedule>,
        records: &'a [ArchiveRecord],
        observed: &Observations,
        options: &'a AuditOptions,
    ) -> Self {
        let accepted = Acceptances { choices: group.choices(options), series: group.name_in_acceptances() };
        let mut gaps = chain_gaps::find(backups, records, observed.has_history, group.table, &options.grouping.zone);
        gaps.retain(|position, gap| {
            gap.event.as_ref().is_none_or(|event| !accepted.covers(event, backups[*position].start()))
        });
        let mut checks = Self {
            runs: Vec::new(),
            lacks_recent_backup: false,
            name: &group.name,
            group,
            part,
            age_limit: match group.follows_own_schedule {
                true => {
                    AgeLimit::of(group.table.filter(|table| table.max_age == Some(MaxAge::Unlimited)), None, schedule)
                }
                false => AgeLimit::of(group.table, options.max_age, schedule),
            },
            gaps,
            backups,
            schedule,
            records,
            options,
            accepted,
            sizes: Declines::default(),
            keys: Declines::default(),
            findings: Vec::new(),
        };
        checks.sizes = checks.follow_sizes();
        checks.keys = checks.follow_keys(&|position| {
            checks.is_accepted(ALL_LOSSES, position) || checks.was_accepted_by_backup(position)
        });
        checks.runs = (0..backups.len()).map(|position| checks.run_at(position)).collect();
        checks
    }

    fn receipt(&self, backup: &Backup) -> Option<&'a ReceiptSummary> {
        self.record(backup)?.receipt.as_ref()
    }

    fn record(&self, backup: &Backup) -> Option<&'a ArchiveRecord> {
        self.records.get(backup.record?)
    }

    /// Adds a finding with the severity that the user has set for it. Returns whether it is less than an error.
    fn add(&mut self, entry: impl Into<SeriesFinding>) -> bool {
        let mut entry = entry.into();
        entry.finding = self.options.severities.apply(self.with_own_code(entry.finding));
        if let Some(part) = self.part {
            entry.finding.subject.get_or_insert(Subject::Part(part.kind.as_str()));
        }
        let is_accepted = entry.finding.severity < Severity::Error;
        self.findings.push(entry);
        is_accepted
    }

    /// Adds a warning that a quiet audit does not print.
    fn add_routine(&mut self, warning: Finding) {
        self.add(SeriesFinding { is_muted: true, ..warning.into() });
    }

    /// Ends the advice of `finding` with the way to retire the series. A cluster does that only for its spares.
    fn offer_to_ignore(&self, finding: Finding) -> Finding {
        if self.part.is_some() {
            return finding;
        }
        let fix = format!("{} {}", finding.fix(), how_to_ignore(self.name, self.group.table));
        finding.with_fix(fix)
    }

    /// Adds an error that the user cannot lower. Returns `None`, because such an error never comes with evidence.
    fn refuse<T>(&mut self, finding: Finding) -> Option<T> {
        self.findings.push(finding.with_severity(Severity::Error).into());
        None
    }

    fn check_newest(&mut self, position: usize, newest: &Backup, sign: Option<ClusterSign>) -> Option<Evidence> {
        let ordinary = self.check_not_cluster(sign);
        let judgement = self.judge(position);
        let intact = self.check_condition(position, judgement.broken_chain);
        self.check_successor(newest);
        self.check_last_run(newest);
        let size = self.check_size(position, &judgement);
        self.report_torn_files(position, &judgement);
        self.check_size_ratio(position);
        // A file that could not be read at all has no size.
        if matches!(newest.condition, Condition::Unchecked(_)) && newest.bytes > 0 {
            self.check_file_size(newest);
        }
        let recent = self.check_age(newest, judgement.age);
        self.report_unreadable(position);
        self.report_older_chains(newest);
        self.report_older_failures(position);
        self.check_rehearsals(newest);
        self.report_other_machine(newest);

        if recent.is_some() {
            self.report_missed();
        }
        if newest.condition == Condition::Intact
            && let Some(record) = self.record(newest)
        {
            self.check_compression(position, newest, record);
            self.report_links(newest, record);
            self.apply_policy(position, newest, record);
            self.report_lack_of_rules(record);
        }
        Some(Evidence(intact?, recent?, size?, ordinary?))
    }

    fn check_not_cluster(&mut self, sign: Option<ClusterSign>) -> Option<Ordinary> {
        let wrong_content = &code::AUDIT_WRONG_CONTENT;
        let (subject, part, fix) = match sign {
            None => return Some(Ordinary),
            Some(ClusterSign::Proof(part)) => ("a receipt or another archive of the series shows", part, None),
            Some(ClusterSign::Name(part)) => {
                let option = format!("--not-cluster {}", shell_quoted(self.name));
                let fix = format!("{} If these are not the backups of a cluster, add `{option}`.", wrong_content.fix);
                ("the name suggests", part, Some(fix))
            }
        };
        let message = format!(
            "{subject} that this is the `{}` part of a cluster, but the content is not such a backup",
            part.as_str()
        );
        self.refuse(finding(wrong_content, message).with_optional_fix(fix))
    }

    fn check_condition(&mut self, position: usize, broken_chain: Option<BrokenChain>) -> Option<Intact> {
        if let Some(failure) = self.describe_failure(position, broken_chain) {
            return self.refuse(failure);
        }
        if let Some(gap) = self.links(position).filter_map(|(link, _)| self.gap_before(link)).last() {
            self.add(gap.with_severity(Severity::Warning));
        }
        Some(Intact)
    }

    /// Returns the reason why the chain that ends at `position` cannot be restored, if it is broken.
    fn describe_failure(&self, position: usize, broken_chain: Option<BrokenChain>) -> Option<Finding> {
        let newest = &self.backups[position];
        let bad = match broken_chain? {
            BrokenChain::Gap(position) => return self.gap_before(position),
            BrokenChain::NoFullBackup(_) => return Some(self.no_full_backup(position, newest)),
            BrokenChain::Link(link) => &self.backups[link],
        };
        let subject = match bad.path == newest.path {
            true => newest.name(),
            false => format!("{} is incremental and needs {}, which", newest.name(), bad.name()),
        };
        let is_of_duplicity = self.record(bad).is_some_and(|record| record.duplicity().is_some());
        let has_own_advice = bad.record.is_none() || is_of_duplicity || self.part.is_some();
        let failure = match &bad.condition {
            Condition::Failed(problem) => {
                let failure =
                    finding(&code::AUDIT_NEWEST_FAILED, format!("{subject} does not pass: {}", problem.reason));
                if has_own_advice {
                    problem.advise(failure)
                } else if bad.path != newest.path {
                    failure.with_fix("Repair that archive, or make a full backup.")
                } else {
                    failure
                }
            }
            Condition::Unchecked(problem) => problem.advise(finding(
                &code::AUDIT_NEWEST_UNCHECKED,
                format!("{subject} could not be checked: {}", problem.reason),
            )),
            Condition::Intact => finding(&code::AUDIT_NEWEST_FAILED, format!("{subject} was deleted"))
                .with_fix("Put that archive back, or make a full backup."),
        };
        Some(failure.about(Subject::Archive(bad.path.clone())))
    }

    fn gap_before(&self, position: usize) -> Option<Finding> {
        const HARMLESS: &str = "the job did not run, or tar only excluded these files";
        let gap = self.gaps.get(&position)?;
        let finding = finding(&code::AUDIT_CHAIN_GAP, gap.message.clone());
        Some(match &gap.event {
            Some(event) => self.accepted.offer(finding, HARMLESS, event, self.backups[position].start()),
            None => finding,
        })
    }

    fn no_full_backup(&self, position: usize, newest: &Backup) -> Finding {
        const WITH_EXCLUDE: &str = "With `--exclude`, tar marks even a full backup as incomplete; put `full` into its \
            name or give it with `--full FILE`, and add `--severity tar/incremental=info`.";
        let is_listed = self.record(newest).is_some_and(|record| record.facts().link != ChainLink::Full);
        let otherwise = if self.group.table.is_some_and(|table| !table.full.is_empty()) {
            "Also check `full` in the table of the series.".to_owned()
        } else if !is_listed && let Some((_, first)) = self.links(position).last() {
            let [file, series] = [base_name_str(&first.path), self.name].map(shell_quoted);
            format!("If {} is a full backup, add `--full {file}`. If all are, add `--full {series}`.", first.name())
        } else {
            WITH_EXCLUDE.to_owned()
        };

        let message = format!("{} is incremental, but no full backup was found before it", newest.name());
        let why = "An incremental backup contains only the files that have changed.";
        let fix = format!("Add the directory with the full backup to the command, or make a full backup. {otherwise}");
        let remedy = (otherwise == WITH_EXCLUDE).then_some(Remedy::Severity(&code::TAR_INCREMENTAL, Severity::Info));
        finding(&code::AUDIT_NEWEST_UNCHECKED, message).with_why(why).with_fix(fix).with_remedy(remedy)
    }

    /// Returns the backup at `position` and those that it builds on, newest first, with their positions.
    fn links(&self, position: usize) -> impl Iterator<Item = (usize, &'a Backup)> + use<'a> {
        let backups = self.backups;
        let at = move |position: usize| Some((position, backups.get(position)?));
        std::iter::successors(at(position), move |(_, backup)| at(backup.predecessor?))
    }

    /// Returns the position of the full backup that the one at `position` builds on, if the whole chain is intact.
    fn chain(&self, position: usize) -> Result<usize, BrokenChain> {
        start_of_chain(&self.runs, position)
    }

    /// Whether the user has accepted a lasting finding, and every full backup since then `has_it`.
    fn is_still_accepted(&self, event: &str, has_it: impl Fn(&ArchiveRecord) -> bool) -> bool {
        let mut full = self.backups.iter().filter(|backup| backup.is_comparable && !backup.is_incremental);
        self.accepted.covers_since(event, || full.rfind(|backup| !self.record(backup).is_some_and(&has_it))?.start())
    }

    /// Reports a series whose archives were all deleted. Returns `None` if it was never repeated.
    fn report_vanished(&mut self) -> Option<()> {
        if self.backups.len() <= 1 {
            return None;
        }
        let last = self.backups.last()?;
        let message = format!("all archives are gone; an earlier audit found {} as the newest", last.name());
        let fix = "Find out who has deleted or moved the archives.";
        let vanished = explained(finding(&code::AUDIT_MISSED, message), "Nothing is left to restore.", fix);
        self.findings.push(self.offer_to_ignore(vanished).with_severity(Severity::Error).into());
        Some(())
    }

    /// Reports older archives that could not be read at all.
    fn report_unreadable(&mut self, newest: usize) {
        let older = self.backups.iter().take(newest).filter(|backup| !backup.is_deleted);
        let (cold, older): (Vec<_>, Vec<_>) =
            older.partition(|backup| self.record(backup).is_some_and(|record| record.is_cold));
        if let Some(last) = cold.last() {
            let message =
                format!("cold storage has {}, up to {}", counted(cold.len(), "unchecked archive"), last.name());
            let fix = Some("To check such an archive, ask the store to restore it first.".to_owned());
            self.add(finding(&code::AUDIT_OLDER_UNCHECKED, message).with_optional_fix(fix));
        }

        let unreadable = older.into_iter().filter_map(|backup| Some((backup, self.record(backup)?.error.as_ref()?)));
        let unreadable: Vec<(&Backup, &String)> = unreadable.collect();
        if let Some((backup, error)) = unreadable.first() {
            let count = counted(unreadable.len(), "other archive");
            let message = format!("{count} could not be read, such as {}: {error}", backup.name());
            let why = "veritar cannot compare the newest backup with an archive that it has not read.";
            let unread =
                explained(finding(&code::AUDIT_PART_UNREADABLE, message), why, code::AUDIT_PART_UNREADABLE.fix);
            self.findings.push(unread.into());
        }
    }

    /// Adds to the first finding about missing data that the newest backup may be an increment.
    fn suggest_increments(&mut self) {
        let codes = [&code::AUDIT_NEWEST_SHRUNK, &code::LOSS_DATABASE, &code::LOSS_DIRECTORY, &code::LOSS_FILE];
        if self.backups.last().is_some_and(|newest| newest.has_only_new_files)
            && let Some(first) = self.findings.iter_mut().find(|entry| codes.contains(&entry.finding.code))
        {
            let first = &mut first.finding;
            first.fix = Some(format!(
                "The archive has only new files. If the job makes incremental backups, add `--incremental {}`. \
                 Otherwise: {}",
                shell_quoted(self.name),
                first.fix()
            ));
        }
    }

    /// Checks the age and the file size of a backup whose format veritar cannot read.
    fn check_unread(&mut self, position: usize, newest: &Backup) {
        let judgement = self.judge(position);
        if newest.record.is_some() {
            self.check_condition(position, judgement.broken_chain);
        }
        self.report_older_failures(position);
        if self.check_age(newest, judgement.age).is_some() {
            self.report_missed();
        }
        self.check_file_size(newest);
    }

    fn report_lack_of_rules(&mut self, record: &ArchiveRecord) {
        let has_requirements = self.group.table.is_some_and(|table| !table.required.is_empty());
        if !has_requirements && record.rules.iter().all(|rules| rules.product == product::ANY) {
            let message = "completeness was not checked, because no rules match this backup".to_owned();
            self.add(finding(&code::AUDIT_COMPLETENESS_UNKNOWN, message));
        }
    }
}
