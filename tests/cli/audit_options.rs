//! The options and the text of `audit` and the commands that build on it.

use std::path::Path;

use serde_json::Value;
use support::launch::{exit_and_output, run, veritar_path, wrapper};
use support::{at, program, scratch};
use tempfile::TempDir;

/// The identifier of the cluster in `good/swarm.tgz`.
const CLUSTER: &str = "udjp20y6hrwcbdxv76z7fk98c";

/// A command that only the restore steps of a Swarm contain.
const RESTORE_COMMAND: &str = "docker swarm init";

/// Creates a directory with copies of archives from the corpus. Each is given with its new name.
fn directory_with(archives: &[(&str, &str)]) -> TempDir {
    let directory = scratch();
    for (source, name) in archives {
        std::fs::copy(at(source), directory.path().join(name)).unwrap();
    }
    directory
}

/// Creates the backups of a cluster that is ready, with a warning that its archive is not encrypted.
fn ready_cluster() -> TempDir {
    let recently = jiff::Timestamp::now() - jiff::SignedDuration::from_hours(10 * 24);
    directory_with(&[("good/swarm.tgz", &recently.strftime("swarm-%F.tgz").to_string())])
}

fn audit(directory: &TempDir, options: &[&str]) -> (i32, String, String) {
    run(&[&["audit", directory.path().to_str().unwrap()], options].concat())
}

/// Returns what an audit shows on a terminal with 80 columns.
fn audit_on_terminal(directory: &Path, options: &str) -> String {
    let audit = format!(
        "'{program_path}' audit '{}' --progress never --color never {options}",
        directory.display(),
        program_path = veritar_path()
    );
    let command = format!("stty cols 80 rows 50; {audit}");
    let output = wrapper("script").args(["--quiet", "--command", &command, "/dev/null"]).output().unwrap();
    exit_and_output(output).1.replace('\r', "")
}

fn has_explanation(report: &str) -> bool {
    report.lines().any(|line| line.trim_start().starts_with("why "))
}

#[test]
fn no_steps_omits_only_the_restore_steps() {
    let directory = ready_cluster();
    let (_, complete, _) = audit(&directory, &[]);
    let (exit, short, _) = audit(&directory, &["--no-steps"]);

    assert_eq!(exit, 0);
    assert!(complete.contains(RESTORE_COMMAND) && !short.contains(RESTORE_COMMAND), "{short}");
    assert!(short.contains("warning[rule/not-encrypted]") && has_explanation(&short), "{short}");
    assert_eq!(short.lines().next(), complete.lines().next());
    assert_eq!(short.lines().last(), complete.lines().last());
}

#[test]
fn a_terminal_gets_explanations_of_warnings_only_if_they_are_needed() {
    if !program("script") {
        return;
    }
    let directory = ready_cluster();

    let brief = audit_on_terminal(directory.path(), "");
    assert!(brief.contains("--verbose") && !has_explanation(&brief), "{brief}");
    for options in ["--verbose", "--fail-on warning"] {
        assert!(has_explanation(&audit_on_terminal(directory.path(), options)), "{options}");
    }
}

#[test]
fn the_table_of_parts_fits_on_a_terminal() {
    if !program("script") {
        return;
    }
    let long_name = "swarm-of-the-production-cluster-in-frankfurt-2020-01-01.tgz";
    for (name, has_own_line) in [("swarm-2020-01-01.tgz", false), (long_name, true)] {
        let directory = directory_with(&[("good/swarm.tgz", name)]);
        let screen = audit_on_terminal(directory.path(), "--no-steps");

        let row = screen.lines().find(|line| line.starts_with("  Swarm ")).unwrap();
        assert!(row.len() <= 80, "{screen}");
        assert_eq!(row.ends_with(name), !has_own_line, "{screen}");
        assert_eq!(screen.lines().any(|line| line.trim() == name), has_own_line, "{screen}");
    }
}

#[test]
fn a_loss_names_the_archive_from_another_cluster() {
    let directory = directory_with(&[("good/swarm.tgz", "swarm.tgz"), ("good/ucp-mke-3.4.5.tar", "foreign.tar")]);
    let (exit, report, _) = audit(&directory, &["--format", "json", "--max-distance", "9999d"]);

    assert_eq!(exit, 1);
    let report: Value = serde_json::from_str(&report).unwrap();
    let losses = report["sets"][0]["losses"].as_array().unwrap();
    let loss = losses.iter().filter_map(Value::as_str).find(|loss| loss.starts_with("UCP")).unwrap();
    assert!(loss.contains("foreign.tar") && loss.contains("another cluster"), "{loss}");
}

#[test]
fn clusters_can_be_ignored() {
    let directory = ready_cluster();
    let (_, report, _) = audit(&directory, &["--format", "json", "--ignore-cluster", CLUSTER]);
    assert_eq!(serde_json::from_str::<Value>(&report).unwrap()["ignored"][0], CLUSTER);

    let (exit, _, errors) = audit(&directory, &["--ignore-cluster", "unknown"]);
    assert_eq!(exit, 0);
    assert!(errors.contains("warning") && errors.contains("--ignore-cluster unknown"), "{errors}");
}

#[test]
fn a_merge_stops_waiting() {
    let (directory, results) = (ready_cluster(), scratch());
    let (exit, report, _) =
        audit(&directory, &["--results", results.path().to_str().unwrap(), "--merge", "--merge-timeout", "1s"]);
    assert_eq!(exit, 4, "{report}");
    assert!(report.contains("--merge-timeout"), "{report}");
}

#[test]
fn jobs_pass_on_their_options() {
    let (exit, manifest, errors) =
        run(&["job", "kubernetes", "/backups", "--results", "/results", "--ignore-cluster", "old", "--no-steps"]);

    assert_eq!(exit, 0, "{errors}");
    for (option, count) in [("--ignore-cluster", 2), ("--merge-timeout=12h", 1), ("--no-steps", 1)] {
        assert_eq!(manifest.matches(option).count(), count, "{option} in {manifest}");
    }
}

#[test]
fn other_backups_decide_the_verdict_only_without_a_cluster() {
    let directory = directory_with(&[("good/shop.sql.gz", "shop.sql.gz")]);
    let (exit, report, _) = audit(&directory, &[]);

    assert_eq!(exit, 0);
    assert!(report.contains("psql"), "{report}");
    assert_eq!(report.lines().next(), report.lines().last());

    std::fs::copy(at("good/swarm.tgz"), directory.path().join("swarm.tgz")).unwrap();
    let (_, report, _) = audit(&directory, &[]);
    assert!(report.contains("shop.sql.gz") && report.contains("--all-series") && !report.contains("psql"), "{report}");
}

#[test]
fn a_rehearsal_is_reported_on_one_line() {
    // The metadata of DTR cannot be rehearsed alone, so no server is started.
    let archive = at("good/dtr-2.9.4-metadata.tar");
    let directory = scratch();
    let work = directory.path().to_str().unwrap();
    let file = directory.path().join("report.jsonl");
    let report = format!("jsonl={}", file.display());

    // The second run has to replace the report of the first.
    for _ in 0..2 {
        let (exit, line, errors) =
            run(&["rehearse", &archive, "--work-dir", work, "--format", "jsonl", "--report", &report]);
        assert_eq!(exit, 3, "{errors}");
        assert_eq!(line.lines().count(), 1);
        assert_eq!(serde_json::from_str::<Value>(&line).unwrap()["verdict"], "inconclusive");
        assert_eq!(std::fs::read_to_string(&file).unwrap(), line);
    }
}

#[test]
fn a_terminal_gets_one_verdict_and_the_assumptions_behind_it() {
    if !program("script") {
        return;
    }
    let directory = ready_cluster();
    let screen = audit_on_terminal(directory.path(), "--no-steps");
    assert_eq!(screen.matches("READY").count(), 1, "{screen}");
    assert!(screen.lines().last().unwrap().contains(" days"), "{screen}");
    assert!(screen.contains("--max-age") && screen.contains("--parts"), "{screen}");

    let screen = audit_on_terminal(directory.path(), "--no-steps --parts swarm --max-age 9999d");
    assert!(!screen.contains("--max-age") && !screen.contains("--parts"), "{screen}");
}

#[test]
fn a_missing_part_is_explained_alone() {
    let stale = directory_with(&[("good/swarm.tgz", "swarm-2020-01-01.tgz")]);
    let (exit, report, _) = audit(&stale, &["--parts", "swarm,ucp", "--no-steps"]);
    assert_eq!((exit, report.matches("error[").count()), (1, 1), "{report}");
    assert!(report.contains("audit/part-missing") && !report.contains("DTR"), "{report}");
    assert!(report.lines().all(|line| !line.ends_with(' ')), "{report}");
}
