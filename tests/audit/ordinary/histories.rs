//! Compares the answers about simulated jobs with what happened to those jobs.

use std::collections::BTreeSet;
use std::sync::Arc;

use jiff::tz::TimeZone;
use serde_json::Value;
use support::by_tier;
use support::shell::Shell;
use veritar_audit::{Audit, AuditOptions, Readiness, audit};
use veritar_history::document::{ArchiveRecord, Overall};
use veritar_history::{SeriesTable, SeriesTables};

use super::jobs::{File, History, Mishap, history, later_history};
use super::json_of;

fn audit_of(history: &History, tables: &[SeriesTable]) -> Audit {
    let record = |file: &File| ArchiveRecord {
        source: file.path.clone(),
        verdict: if file.is_truncated { Overall::Fail } else { Overall::Pass },
        bytes: 1000,
        modified: Some(file.modified),
        newest_member: Some(file.newest_member),
        ..ArchiveRecord::default()
    };
    let mut records: Vec<ArchiveRecord> = history.files.iter().map(record).collect();
    records.sort_by(|one, other| one.source.cmp(&other.source));
    let mut options = AuditOptions::at(history.now);
    options.grouping.zone = TimeZone::posix(history.zone).unwrap();
    options.grouping.tables = Arc::new(SeriesTables::new(tables.to_vec()));
    options.series.wants_drafts = true;
    audit(&records, &options)
}

#[test]
fn mishaps_are_noticed_and_healthy_jobs_are_ready() {
    let (mut healthy, mut false_alarms, mut overlooked) = (0, 0, 0);
    for history in (0..by_tier(120, 20_000)).map(history).filter(|history| !history.hides_schedule) {
        let audit = audit_of(&history, &[]);
        let is_quiet = audit.verdict == Readiness::Ready && !audit.needs_attention();
        let is_healthy = history.mishap == Mishap::None;
        // Files that each count as a series are quiet only until someone sets a maximum age.
        let is_grouped = audit.series.listed.len() == history.files.iter().filter(|file| file.is_newest).count();
        let is_wrong = if is_healthy { !is_quiet || !is_grouped } else { is_quiet };
        healthy += usize::from(is_healthy);
        if is_wrong {
            *if is_healthy { &mut false_alarms } else { &mut overlooked } += 1;
            let names: Vec<&str> = audit.series.listed.iter().map(|series| &*series.name).collect();
            let mut findings = audit.series.listed.iter().flat_map(|series| series.findings());
            let finding = findings.find(|finding| finding.code.id != "audit/completeness-unknown");
            println!(
                "{}: {} series, {:?}, {:?}",
                history.description,
                names.len(),
                &names[..names.len().min(3)],
                finding.map(|finding| &finding.message)
            );
        }
    }
    println!("{false_alarms} of {healthy} healthy histories are wrong; {overlooked} mishaps were overlooked");
    assert!(overlooked == 0 && false_alarms * 50 <= healthy);
}

fn is_silent(audit: &Audit) -> bool {
    audit.verdict == Readiness::Ready && !audit.needs_attention()
}

/// Returns the next 40 nights of healthy jobs, or the next 40 runs of rarer ones.
fn next_nights(seed: u64, first: &History) -> impl Iterator<Item = History> {
    let runs_per_night = (24 / first.hours_between_runs).max(1);
    (1..=40).step_by(by_tier(13, 1)).map(move |night| later_history(seed, night * runs_per_night, Some(Mishap::None)))
}

/// Returns healthy jobs that show their schedule, and that an audit groups correctly.
fn regular_jobs() -> impl Iterator<Item = (u64, History, Audit)> {
    (0..by_tier(12, 500)).filter_map(|seed| {
        let history = later_history(seed, 0, Some(Mishap::None));
        let audit = audit_of(&history, &[]);
        let is_grouped = audit.series.listed.len() == history.files.iter().filter(|file| file.is_newest).count();
        (is_grouped && !history.hides_schedule).then_some((seed, history, audit))
    })
}

#[test]
fn a_draft_keeps_healthy_nights_silent_and_reports_a_stopped_job() {
    let mut wrong = Vec::new();
    for (seed, first, audit) in regular_jobs() {
        let tables: Vec<SeriesTable> = audit.series.drafts.into_iter().filter_map(|draft| draft.table).collect();
        let mut audits = next_nights(seed, &first).map(|night| audit_of(&night, &tables));
        let is_false_alarm = |audit: &Audit| {
            let has_real_gaps = || next_nights(seed, &first).any(|night| night.has_overwritten_run);
            let mut findings = audit.series.listed.iter().flat_map(|series| series.findings());
            let has_only_gaps =
                findings.all(|it| it.severity == veritar::Severity::Info || it.code.id == "audit/missed-backups");
            let is_justified = || audit.verdict == Readiness::Ready && has_only_gaps && has_real_gaps();
            !(is_silent(audit) || first.has_misleading_names || is_justified())
        };
        let noisy = audits.find(|audit| is_false_alarm(audit) || audit.series.listed.len() != tables.len());

        let stopped = audit_of(&later_history(seed, 40, Some(Mishap::Stopped)), &tables);
        let reported = stopped.series.listed.iter().filter(|series| series.verdict == Readiness::NotReady).count();
        if noisy.is_some() || reported != 1 {
            let findings = noisy.iter().flat_map(|audit| &audit.series.listed).flat_map(|series| series.findings());
            let finding = findings.min_by_key(|finding| finding.precedence()).map(|finding| &finding.message);
            wrong.push(format!("{}: {:?} {finding:?}", first.description, tables.first().map(SeriesTable::to_line)));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// The seeds of the jobs that are known to change their name. In the first, `23May26` has two readings. In the others,
/// an hour after an unusual date is part of the name for as long as it stays the same.
const RENAMED_JOBS: [u64; 3] = [213, 329, 446];

#[test]
fn inferred_names_stay_the_same() {
    let names =
        |audit: &Audit| -> Vec<String> { audit.series.listed.iter().map(|series| series.name.clone()).collect() };
    let mut wrong = Vec::new();
    // An upgrade may change a name that has a version.
    for (seed, first, audit) in regular_jobs().filter(|(_, first, _)| !first.description.contains("VERSION")) {
        let later = next_nights(seed, &first).map(|night| names(&audit_of(&night, &[])));
        let all: BTreeSet<Vec<String>> = later.filter(|names| names.len() == audit.series.listed.len()).collect();
        if (all.len() > 1) != RENAMED_JOBS.contains(&seed) {
            wrong.push(format!(
                "{}: {:?}",
                first.description,
                all.iter().take(3).map(|names| &names[0]).collect::<Vec<_>>()
            ));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn the_number_of_a_host_stays_in_the_name_when_it_is_that_of_the_month() {
    for month in ["01", "03"] {
        let shell = Shell::new(&format!(
            "mkdir b; seq 3000 > data; for day in 14 15 16; do tar -czf b/2025-{month}-$day-web-01.tgz data; done"
        ));
        let (_, report, _) = shell.run("veritar audit b");
        assert!(report.contains("web-01: 3 archives"), "{report}");
        let (_, draft, _) = shell.run("veritar audit b --print-config");
        assert!(draft.contains("files = \"*-web-01.tgz\""), "{draft}");
    }
}

/// Writes the archives with GNU tar. Only the newest of each source lacks the member `old`.
fn write(history: &History) -> Shell {
    let mut script = "mkdir work; seq 3000 > data; echo 1 > old\n".to_owned();
    for File { path, modified, newest_member, is_newest, is_truncated } in &history.files {
        let (directory, members) = (path.rsplit_once('/').unwrap().0, if *is_newest { "data" } else { "data old" });
        let cut = if *is_truncated { format!("truncate -s 900 '{path}';") } else { String::new() };
        script += &format!(
            "mkdir -p '{directory}'; tar --mtime={newest_member} -cz {members} > '{path}'; {cut} touch -d {modified} '{path}'\n"
        );
    }
    Shell::new(&script)
}

fn texts<'a>(items: &'a Value, field: &str) -> BTreeSet<&'a str> {
    items.as_array().unwrap().iter().filter_map(|item| item[field].as_str()).collect()
}

/// `verify` and `rehearse` choose archives before they read them, so they cannot use the times of members.
#[test]
fn all_commands_agree_on_the_newest_backups() {
    let sample = (0..).map(history).filter(|history| !history.needs_members && history.files.len() < 25);
    for history in sample.take(by_tier(2, 40)) {
        let (shell, about) = (write(&history), &history.description);
        let run = |command: &str| json_of(&shell, &format!("TZ={} veritar {command} b --threads 1", history.zone));
        let newest: BTreeSet<&str> =
            history.files.iter().filter(|file| file.is_newest).map(|file| &*file.path).collect();
        let limit = format!("--at {} --max-age {}h", history.now, history.hours_between_runs + 12);
        let expected_exit = i32::from(history.mishap != Mishap::None);

        let (exit, report) = run(&format!("audit {limit}"));
        assert_eq!((exit, &texts(&report["series"], "newest")), (expected_exit, &newest), "{about}");
        assert_eq!(run(&format!("verify --allow-unknown {limit}")).0, expected_exit, "{about}");
        assert_eq!(texts(&run("rehearse --work-dir work").1["archives"], "source"), newest, "{about}");
        if history.mishap != Mishap::Truncated {
            let found = shell.ok(&format!("TZ={} veritar find old b --format jsonl", history.zone));
            let found: Value = found.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()).collect();
            assert_eq!(texts(&found, "removed_in"), newest, "{about}");
        }
    }
}
