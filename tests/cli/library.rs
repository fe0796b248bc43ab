//! The library writes the reports of the command.

use std::time::Duration;

use serde_json::Value;
use support::at;
use support::launch::veritar;
use support::shell::Shell;
use veritar::{AuditOptions, KnownSecrets, Readiness, VerifyOptions};

/// 2026-11-21, the day after the backups in `corpus/cluster`.
const RESTORE_TIME: i64 = 1_795_219_200;

/// Four nights of two series. The last night of one has lost a file, and that of the other is truncated.
const SHELF: &str = "mkdir b site; for name in a b c d; do seq 900 > site/$name; echo $name >> site/$name; done
    for day in 17 18 19 20; do
        [ $day != 20 ] || rm site/c
        touch -d 2026-11-01 site site/*
        tar -czf b/site-2026-11-$day.tgz site; tar -czf b/wiki-2026-11-$day.tgz site/a
        [ $day != 20 ] || truncate -s -9 b/wiki-2026-11-$day.tgz
        touch -d 2026-11-${day}T12:00Z b/*-$day.tgz
    done";

fn options() -> VerifyOptions {
    let mut options = VerifyOptions::default();
    options.read.restore_time = Some(RESTORE_TIME);
    options
}

fn without_times(json: &[u8]) -> Value {
    let mut report: Value = serde_json::from_slice(json).unwrap();
    for archive in report["archives"].as_array_mut().unwrap() {
        archive["seconds"] = archive["seconds"].is_number().into();
    }
    for name in ["started", "finished"] {
        report[name] = report[name].is_string().into();
    }
    report
}

fn report_of(arguments: &[&str]) -> Value {
    let mut command = veritar();
    command.args(arguments).args(["--format", "json", "--at", "2026-11-21"]).env_remove("TZ");
    command.envs(std::env::var_os("TZ").map(|zone| ("TZ", zone)));
    without_times(&command.output().unwrap().stdout)
}

#[test]
fn a_verification_has_the_report_of_the_command() {
    let shell = Shell::new(SHELF);
    let ordinary = shell.ok("printf %s $PWD/b/site-2026-11-17.tgz");
    for path in [ordinary, at("good/shop.sql.gz"), at("bad/ucp-without-key.tar.gz"), at(support::ENCRYPTED_UCP)] {
        let report = veritar::verify_with_report(&path, &options().allow_unknown(), &mut KnownSecrets::default());
        let mut json = Vec::new();
        report.unwrap().write_json(&mut json).unwrap();
        assert_eq!(without_times(&json), report_of(&["verify", "--allow-unknown", &path]), "{path}");
    }
}

#[test]
fn an_audit_has_the_report_of_the_command() {
    let shell = Shell::new(SHELF);
    let shelf = shell.ok("printf %s $PWD/b");
    for (paths, verdict) in [
        (vec![at("cluster")], Readiness::Ready),
        (vec![shelf.clone()], Readiness::NotReady),
        (vec![at("cluster"), shelf], Readiness::NotReady),
    ] {
        let options = AuditOptions::new(options()).max_age(Duration::from_hours(48));
        let audit = veritar::audit(&paths, &options, &mut KnownSecrets::default()).unwrap();
        assert_eq!(audit.verdict(), verdict, "{audit:#?}");

        let mut arguments = vec!["audit", "--max-age", "48h"];
        arguments.extend(paths.iter().map(String::as_str));
        let expected = report_of(&arguments);
        let mut json = Vec::new();
        audit.write_json(&mut json).unwrap();
        assert_eq!(without_times(&json), expected, "{paths:?}");

        for (subjects, key) in [(audit.clusters(), "sets"), (audit.series(), "series")] {
            assert_eq!(subjects.len(), expected[key].as_array().map_or(0, Vec::len));
            for (index, subject) in subjects.iter().enumerate() {
                let reported = &expected[key][index];
                assert_eq!(reported["verdict"], subject.verdict().as_str());
                let commands = reported["steps"].as_array().unwrap().iter().map(|step| step["command"].as_str());
                assert!(commands.eq(subject.steps().iter().map(|step| step.command())), "{}", subject.name());
            }
        }
    }
}

/// Returns the files of the corpus. The tests of the program give it no secret either.
fn whole_corpus() -> Vec<String> {
    let directories = ["good", "bad", "odd", "kept", "cluster"].map(|name| support::corpus().join(name));
    let files = directories.iter().flat_map(|directory| directory.read_dir().unwrap());
    files.map(|file| file.unwrap().path().to_str().unwrap().to_owned()).collect()
}

/// Only the program's advice has a command that saves the data of the archive at `path`, with the user's options.
fn replace_rescue_advice(of_command: &mut Value, of_library: &Value, path: &str) {
    let Some(findings) = of_command["archives"][0].get_mut("findings").and_then(Value::as_array_mut) else { return };
    for (index, finding) in findings.iter_mut().enumerate() {
        if finding["help"].as_str().is_some_and(|advice| advice.contains(path)) {
            finding["help"] = of_library["archives"][0]["findings"][index]["help"].clone();
        }
    }
}

#[test]
#[ignore = "nightly: reads the whole corpus four times"]
fn the_library_and_the_command_agree_on_the_whole_corpus() {
    let (paths, secrets) = (whole_corpus(), &mut KnownSecrets::default());
    assert!(paths.len() > 300);
    let mut different = Vec::new();
    for path in paths.iter().filter(|path| !path.ends_with(".json")) {
        let (mut verified, mut audited) = (Vec::new(), Vec::new());
        if let Ok(report) = veritar::verify_with_report(path, &options(), secrets) {
            report.write_json(&mut verified).unwrap();
            let (verified, mut expected) = (without_times(&verified), report_of(&["verify", path]));
            replace_rescue_advice(&mut expected, &verified, path);
            different.extend((verified != expected).then(|| format!("verify {path}")));
        }
        veritar::audit([path], &AuditOptions::new(options()), secrets).unwrap().write_json(&mut audited).unwrap();
        different.extend((without_times(&audited) != report_of(&["audit", path])).then(|| format!("audit {path}")));
    }
    assert!(different.is_empty(), "{different:#?}");
}

#[test]
fn the_options_of_the_command_are_in_the_library() {
    let shell = Shell::new(
        "mkdir site; seq 900 > site/a; tar -czf site.tgz site; tar -czf outer.tgz site.tgz; head -c -4 outer.tgz > cut.tgz",
    );
    let verify = |name: &str, pattern: &str| {
        let archive = veritar::Archive::at(shell.ok(&format!("printf %s $PWD/{name}")).as_ref()).at_member("site.tgz");
        let options = VerifyOptions { required: vec![veritar::RequiredPattern::new(pattern).unwrap()], ..options() };
        let outcome = veritar::verify(archive, &options.allow_unknown(), &mut KnownSecrets::default()).unwrap();
        (outcome.verdict.to_string(), outcome.outer.len())
    };
    assert_eq!(verify("outer.tgz", "site/a"), ("pass".to_owned(), 1));
    assert_eq!(verify("outer.tgz", "site/b"), ("fail".to_owned(), 1));
    assert_eq!(verify("cut.tgz", "site/a"), ("fail".to_owned(), 0), "the damaged outer archive decides");
}

#[test]
fn the_findings_of_an_audit_name_their_subject() {
    let shell = Shell::new(SHELF);
    let shelf = shell.ok("printf %s $PWD/b");
    let audit = veritar::audit([&shelf], &AuditOptions::new(options()), &mut KnownSecrets::default()).unwrap();
    let findings: Vec<_> = audit.series().iter().flat_map(|series| series.findings()).collect();
    assert!(findings.iter().all(|finding| finding.subject.is_some()), "{findings:?}");
    let failed = findings.iter().find(|finding| finding.code.id == "audit/newest-failed").unwrap();
    assert_eq!(failed.subject, Some(veritar::Subject::Archive(format!("{shelf}/wiki-2026-11-20.tgz"))));
}

#[test]
fn a_missing_directory_keeps_an_audit_from_being_ready() {
    let paths = [at("cluster"), at("unmounted")];
    let audit = veritar::audit(paths, &AuditOptions::new(options()), &mut KnownSecrets::default()).unwrap();
    assert_eq!(audit.verdict(), Readiness::Undecided);
    assert!(audit.unread()[0].contains("unmounted"), "{audit:?}");
}

#[test]
fn a_secret_that_cannot_be_read_is_an_error_and_no_verdict() {
    struct Unavailable;
    impl veritar::SecretProvider for Unavailable {
        fn passphrases(&mut self) -> std::io::Result<Vec<veritar::Secret>> {
            Err(std::io::ErrorKind::TimedOut.into())
        }
        fn secret_keys(&mut self) -> std::io::Result<Vec<veritar::Secret>> {
            Ok(Vec::new())
        }
    }
    let shell =
        Shell::new(&format!("tar -cf outer.tar -C '{}' kept/ucp-mke-3.4.5.tar.gpg", support::corpus().display()));
    let path = shell.ok("printf %s $PWD/outer.tar");
    assert!(matches!(veritar::verify(&path, &options(), &mut Unavailable), Err(veritar::Error::Secret(_))));
    let audit = veritar::audit([&path], &AuditOptions::new(options()), &mut Unavailable);
    assert!(matches!(audit, Err(veritar::Error::Secret(_))));
}

#[test]
fn an_archive_that_cannot_be_read_is_listed_as_unread() {
    let audit =
        veritar::audit(["/proc/self/mem"], &AuditOptions::new(options()), &mut KnownSecrets::default()).unwrap();
    assert_eq!(audit.verdict(), Readiness::Undecided);
    assert!(audit.unread().concat().contains("os error"), "{audit:?}");
}

#[test]
fn a_directory_that_is_no_backup_gets_a_next_step() {
    let directory = support::scratch();
    let error = veritar::verify(directory.path(), &options(), &mut KnownSecrets::default()).unwrap_err();
    assert!(error.to_string().contains("specify a backup file inside it"), "{error}");
}
