//! Backups of DTR, with a fake Docker client that accepts only the documented command line.

use std::fs;
use std::path::PathBuf;

use support::corpus;
use support::launch::library_command;
use veritar_backup::{BackupError, Dtr, DtrOptions, UcpTrust};
use veritar_core::Secret;
use veritar_verify::Verdict;

use super::fixture::{FakeProgram, Fixture, error_text};

const REPLICA: &str = "5eb9459a7832";
const OTHER: &str = "0123456789ab";
const NAME: &str = "dtr-2.9.4-5eb9459a7832-1631549510+0000.tar";
const PASSWORD: &[u8] = b"an administrator's password";
const URL: &str = "https://ucp.example:443";
/// SHA-256 of [`ca`], as `openssl x509 -noout -fingerprint -sha256` prints it.
const FINGERPRINT: &str =
    "B5:F1:2C:7A:CF:C2:D0:9A:D1:1C:08:C7:40:C8:D8:44:E8:F0:A2:E2:71:27:3F:7E:40:B7:A1:BE:4B:FA:F3:B9";

fn ca() -> &'static str {
    include_str!("../data/parts/pki/ucp-cluster-root-ca/cert.pem").trim_end()
}

fn trust() -> [&'static str; 2] {
    ["--ucp-ca", ca()]
}

fn names(program: &mut FakeProgram, names: &str) {
    program.on_print(&["container", "ls", "--filter", "name=dtr-", "--format", "{{.Names}}"], names);
}

fn inspect(program: &mut FakeProgram, container: &str, image: &str, version: &str) {
    let printed = format!(
        r#"[{{"Name":"/{container}","Config":{{"Image":"{image}","Env":["PATH=/bin","DTR_VERSION={version}"],"Labels":null}}}}]"#
    );
    program.on_print(&["container", "inspect", container], &printed);
}

/// A node with one replica of MSR 2.9.4.
fn msr_node() -> FakeProgram {
    let mut program = FakeProgram::new("docker");
    names(&mut program, "dtr-nginx-5eb9459a7832\ndtr-registry-5eb9459a7832\ndtr-rethinkdb-5eb9459a7832\n");
    inspect(&mut program, "dtr-registry-5eb9459a7832", "mirantis/dtr-registry:2.9.4", "2.9.4");
    program
}

fn options(program: &FakeProgram) -> DtrOptions {
    DtrOptions {
        docker: library_command(program.path()),
        image: None,
        version: None,
        replica: None,
        ucp_url: URL.to_owned(),
        ucp_username: "admin".to_owned(),
        ucp_password: Secret::new(PASSWORD.to_vec()),
        trust: UcpTrust::Ca(format!("comment\n{}\n", ca()).into_bytes()),
        offline: false,
        ignore_scan_data: false,
        earlier_backups: None,
        curl: program.folder().join("curl").into(),
    }
}

/// The documented arguments for this image and replica.
fn backup_arguments<'a>(image: &'a str, replica: &'a str, trust: &[&'a str], more: &[&'a str]) -> Vec<&'a str> {
    let begin = ["run", "--log-driver", "none", "-i", "--rm", "--env", "UCP_PASSWORD", image, "backup"];
    let who = ["--ucp-url", URL, "--ucp-username", "admin"];
    [&begin[..], &who, trust, &["--existing-replica-id", replica], more].concat()
}

fn good_archive() -> PathBuf {
    corpus().join("good/dtr-2.9.4-metadata.tar")
}

#[test]
fn the_running_replica_gives_image_and_version() {
    let (mut docker, fixture) = (msr_node(), Fixture::new());
    let value = docker.folder().join("value");
    let script = format!(
        "printf %s \"$UCP_PASSWORD\" > '{}'; echo INFO >&2; cat '{}'",
        value.display(),
        good_archive().display()
    );
    docker.on(&backup_arguments("mirantis/dtr:2.9.4", REPLICA, &trust(), &[]), &script);
    let preview = fixture.preview(&mut Dtr::new(options(&docker))).unwrap();
    let [step] = &preview.steps[..] else { panic!("{:?}", preview.steps) };
    assert!(step.command.as_ref().unwrap().starts_with("UCP_PASSWORD='[secret]' "), "{step:?}");
    assert!(!docker.was_run(" backup ") && fixture.names().is_empty());
    let backup = fixture.back_up(&mut Dtr::new(options(&docker)));
    assert!(backup.errors.is_empty(), "{}", error_text(&backup));
    assert_eq!(fixture.names(), [NAME.to_owned(), format!("{NAME}.manifest.json")]);
    assert_eq!(fs::read(fixture.target.path().join(NAME)).unwrap(), fs::read(good_archive()).unwrap());
    let facts = &backup.receipt.facts;
    assert_eq!((facts["replica"].as_str(), facts["version"].as_str()), (REPLICA, "2.9.4"));
    assert_eq!((facts["image"].as_str(), facts["ucp-url"].as_str()), ("mirantis/dtr", "ucp.example"));
    assert_eq!(facts["ucp-ca-sha256"], FINGERPRINT);
    assert_eq!(backup.receipt.warnings, [""; 0]);
    // The password reached the command and nothing else.
    assert_eq!(fs::read(value).unwrap(), PASSWORD);
    fixture.assert_hidden(PASSWORD, &docker, &backup);
}

#[test]
fn options_are_passed_if_the_version_supports_them() {
    let (mut docker, fixture) = (FakeProgram::new("docker"), Fixture::new());
    // Through a UCP client bundle, names begin with the node.
    names(&mut docker, "node-2/dtr-rethinkdb-5eb9459a7832\nnode-2/dtr-registry-5eb9459a7832\n");
    inspect(&mut docker, "node-2/dtr-registry-5eb9459a7832", "r.example:5000/m/dtr-registry:2.9.18", "2.9.18");
    let wanted = backup_arguments(
        "r.example:5000/m/dtr:2.9.18",
        REPLICA,
        &["--ucp-insecure-tls"],
        &["--offline-backup", "--ignore-scan-data"],
    );
    docker.on(&wanted, &format!("gunzip < '{}'", corpus().join("good/msr-2.9.18-metadata.tar.gz").display()));
    let given = DtrOptions { trust: UcpTrust::Insecure, offline: true, ignore_scan_data: true, ..options(&docker) };
    let backup = fixture.back_up(&mut Dtr::new(given.clone()));
    assert!(backup.errors.is_empty(), "{}", error_text(&backup));
    let warnings = backup.receipt.warnings.join("\n");
    assert!(warnings.contains("certificate is not verified") && warnings.contains("database is stopped"), "{warnings}");
    // An earlier version rejects the option.
    let older = msr_node();
    let given = DtrOptions { docker: library_command(older.path()), ..given };
    assert!(fixture.preview(&mut Dtr::new(given)).unwrap_err().contains("requires 2.9.18"));
}

#[test]
fn known_problems_of_versions_are_reported() {
    for (version, warning) in [("2.6.2", "erases tags"), ("2.5.3", "using docker/dtr")] {
        let (mut docker, fixture) = (FakeProgram::new("docker"), Fixture::new());
        names(&mut docker, "");
        let given =
            DtrOptions { version: Some(version.to_owned()), replica: Some(REPLICA.to_owned()), ..options(&docker) };
        let preview = fixture.preview(&mut Dtr::new(given)).unwrap();
        let warnings = preview.inspection.warnings.join("\n");
        assert!(warnings.contains(warning), "{warnings}");
    }
    let (mut docker, fixture) = (FakeProgram::new("docker"), Fixture::new());
    names(&mut docker, "");
    let given = DtrOptions { version: Some("3.1.5".to_owned()), replica: Some(REPLICA.to_owned()), ..options(&docker) };
    assert!(fixture.preview(&mut Dtr::new(given)).unwrap_err().contains("backup msr"));
    assert!(
        fixture.preview(&mut Dtr::new(options(&docker))).unwrap_err().contains("--replica, --image and --dtr-version")
    );
    let given = DtrOptions { replica: Some(REPLICA.to_owned()), ..options(&docker) };
    assert!(fixture.preview(&mut Dtr::new(given)).unwrap_err().contains("set --image and --dtr-version"));
}

#[test]
fn invalid_options_run_nothing() {
    type Change = fn(&mut DtrOptions);
    let cases: [(&str, Change); 12] = [
        ("a URL with a password", |options| options.ucp_url = "https://admin:geheim123@ucp.example".to_owned()),
        ("a URL without TLS", |options| options.ucp_url = "http://ucp.example".to_owned()),
        ("a URL that looks like an option", |options| options.ucp_url = "--debug".to_owned()),
        ("no URL", |options| options.ucp_url = String::new()),
        ("a user that looks like an option", |options| options.ucp_username = "--ucp-insecure-tls".to_owned()),
        ("no password", |options| options.ucp_password = Secret::new(Vec::new())),
        ("a password of two lines", |options| options.ucp_password = Secret::new(b"geheim123\nmore".to_vec())),
        ("an invalid replica", |options| options.replica = Some("--help".to_owned())),
        ("an invalid image", |options| options.image = Some("--privileged".to_owned())),
        ("an invalid version", |options| options.version = Some("latest".to_owned())),
        ("a CA that is a web page", |options| options.trust = UcpTrust::Ca(b"<html>".to_vec())),
        ("a CA with its private key", |options| {
            let key = format!("{}\n-----BEGIN EC PRIVATE KEY-----\ngeheim123\n", ca());
            options.trust = UcpTrust::Ca(key.into_bytes());
        }),
    ];
    for (what, change) in cases {
        let (docker, fixture) = (msr_node(), Fixture::new());
        let mut given = options(&docker);
        change(&mut given);
        let backup = fixture.back_up(&mut Dtr::new(given));
        assert!(matches!(backup.errors[..], [BackupError::Usage(_)]), "{what}: {}", error_text(&backup));
        assert!(!error_text(&backup).contains("geheim123"), "{what}");
        assert!(!docker.was_run(" backup ") && fixture.names().is_empty(), "{what}");
    }
}

#[test]
fn failures_publish_no_archive() {
    let whole = format!("cat '{}'", good_archive().display());
    let fatal = |words: &str| format!("echo 'time=\"…\" level=fatal msg=\"{words}\"' >&2; exit 1");
    for (what, script, expected) in [
        ("a short archive and exit 0", format!("head -c 9000 '{}'", good_archive().display()), ""),
        ("nothing and exit 0", "exit 0".to_owned(), ""),
        (
            "a missing row and exit 0",
            format!("gunzip < '{}'", corpus().join("bad/dtr-row-missing.tar.gz").display()),
            "",
        ),
        ("a whole archive and exit 1", format!("{whole}; exit 1"), "exit code 1"),
        ("a whole archive and a signal", format!("{whole}; kill -KILL $$"), "signal 9"),
        (
            "another CA",
            fatal("Get https://ucp.example/_ping: x509: certificate signed by unknown authority"),
            "compare its fingerprint",
        ),
        ("a wrong password", fatal("failed to log in: 401 Unauthorized"), "check the user name and password"),
        ("no UCP", fatal("dial tcp: lookup ucp.example: no such host"), "check the URL"),
        ("no replica", fatal("replica 5eb9459a7832 not found"), "has no such replica"),
        ("a password on stderr", "echo half; echo \"bad: $UCP_PASSWORD\" >&2; exit 3".to_owned(), "[secret]"),
    ] {
        let (mut docker, fixture) = (msr_node(), Fixture::new());
        docker.on(&backup_arguments("mirantis/dtr:2.9.4", REPLICA, &trust(), &[]), &script);
        let backup = fixture.back_up(&mut Dtr::new(options(&docker)));
        assert!(backup.published.is_none(), "{what}");
        fixture.assert_not_published();
        assert!(error_text(&backup).contains(expected), "{what}: {}", error_text(&backup));
        // The CA certificate is in the command of the receipt, but not in messages.
        assert!(!error_text(&backup).contains("CERTIFICATE"), "{what}: {}", error_text(&backup));
        assert!(String::from_utf8(backup.receipt.to_json()).unwrap().contains("BEGIN CERTIFICATE"), "{what}");
        // If the command succeeds, the verifier decides.
        assert_eq!(error_text(&backup).is_empty(), expected.is_empty(), "{what}");
        assert!(!expected.is_empty() || backup.outcome.as_ref().unwrap().verdict != Verdict::Pass, "{what}");
        fixture.assert_hidden(PASSWORD, &docker, &backup);
    }
}

#[test]
fn a_different_replica_than_last_time_is_reported() {
    let fixture = Fixture::new();
    let script = format!("cat '{}'", good_archive().display());
    let earlier_backups = Some(fixture.target.path().into());
    let mut first = msr_node();
    first.on(&backup_arguments("mirantis/dtr:2.9.4", REPLICA, &trust(), &[]), &script);
    let backup =
        fixture.back_up(&mut Dtr::new(DtrOptions { earlier_backups: earlier_backups.clone(), ..options(&first) }));
    assert_eq!((error_text(&backup).as_str(), backup.receipt.warnings.len()), ("", 0));
    // The same replica again: no warning.
    let backup = fixture
        .back_up_after(&mut Dtr::new(DtrOptions { earlier_backups: earlier_backups.clone(), ..options(&first) }), 60);
    assert_eq!((error_text(&backup).as_str(), backup.receipt.warnings.len()), ("", 0));
    // Two replicas: the last one is used again.
    let mut both = FakeProgram::new("docker");
    names(&mut both, "dtr-rethinkdb-0123456789ab\ndtr-rethinkdb-5eb9459a7832\ndtr-registry-5eb9459a7832\n");
    inspect(&mut both, "dtr-registry-5eb9459a7832", "mirantis/dtr-registry:2.9.4", "2.9.4");
    both.on(&backup_arguments("mirantis/dtr:2.9.4", REPLICA, &trust(), &[]), &script);
    let backup = fixture
        .back_up_after(&mut Dtr::new(DtrOptions { earlier_backups: earlier_backups.clone(), ..options(&both) }), 120);
    assert_eq!((error_text(&backup).as_str(), backup.receipt.warnings.len()), ("", 0));
    // Without an earlier backup, the choice is ambiguous.
    let message = fixture.preview(&mut Dtr::new(options(&both))).unwrap_err();
    assert!(message.contains("0123456789ab, 5eb9459a7832"), "{message}");
    // Another replica: the archive is published, with a warning.
    let mut other = FakeProgram::new("docker");
    names(&mut other, "dtr-rethinkdb-0123456789ab\ndtr-registry-0123456789ab\n");
    inspect(&mut other, "dtr-registry-0123456789ab", "mirantis/dtr-registry:2.9.4", "2.9.4");
    other.on(&backup_arguments("mirantis/dtr:2.9.4", OTHER, &trust(), &[]), &script);
    let backup = fixture
        .back_up_after(&mut Dtr::new(DtrOptions { earlier_backups: earlier_backups.clone(), ..options(&other) }), 180);
    assert!(backup.published.is_some(), "{}", error_text(&backup));
    let [warning] = &backup.receipt.warnings[..] else { panic!("{:?}", backup.receipt.warnings) };
    assert!(
        warning.contains(&format!("uses replica {OTHER},")) && warning.contains(&format!("used {REPLICA};")),
        "{warning}"
    );
    // Backups of a DTR with another UCP do not count.
    let given = DtrOptions { earlier_backups, ucp_url: "ucp.elsewhere.example".to_owned(), ..options(&other) };
    assert_eq!(fixture.preview(&mut Dtr::new(given)).unwrap().inspection.warnings, [""; 0]);
}

#[test]
fn a_pinned_ca_is_downloaded_once() {
    let (mut docker, mut curl, fixture) = (msr_node(), FakeProgram::new("curl"), Fixture::new());
    docker.on(
        &backup_arguments("mirantis/dtr:2.9.4", REPLICA, &trust(), &[]),
        &format!("cat '{}'", good_archive().display()),
    );
    let fetch = ["--silent", "--show-error", "--fail", "--insecure", "--max-time", "60", "https://ucp.example:443/ca"];
    curl.on_print(&fetch, &format!("{}\r\n", ca().replace('\n', "\r\n")));
    let pin = docker.folder().join("ucp-ca.pem");
    let given = DtrOptions { trust: UcpTrust::PinnedCa(pin.clone()), curl: curl.path().into(), ..options(&docker) };
    // A preview does not save the CA.
    let preview = fixture.preview(&mut Dtr::new(given.clone())).unwrap();
    assert_eq!(preview.steps.len(), 2);
    assert!(!pin.exists());
    let backup = fixture.back_up(&mut Dtr::new(given.clone()));
    assert!(backup.published.is_some(), "{}", error_text(&backup));
    let [warning] = &backup.receipt.warnings[..] else { panic!("{:?}", backup.receipt.warnings) };
    assert!(warning.contains(FINGERPRINT) && warning.contains("without verification"), "{warning}");
    assert_eq!(fs::read_to_string(&pin).unwrap(), format!("{}\n", ca()));
    // Later backups use the saved CA.
    let calls = curl.command_lines().lines().count();
    let backup = fixture.back_up_after(&mut Dtr::new(given.clone()), 60);
    assert_eq!((error_text(&backup).as_str(), backup.receipt.warnings.len()), ("", 0));
    assert_eq!(curl.command_lines().lines().count(), calls);
    // Without a valid CA, the password is not sent.
    for (script, expected) in [
        ("echo 'curl: (22) The requested URL returned error: 500' >&2; exit 22", "error: 500"),
        ("echo '<html>'", "contains no valid certificate"),
        ("echo '-----BEGIN CERTIFICATE-----'; echo 'AAAA'", "contains no valid certificate"),
    ] {
        let (docker, mut curl, fixture) = (msr_node(), FakeProgram::new("curl"), Fixture::new());
        curl.on(&fetch, script);
        let pin = docker.folder().join("ucp-ca.pem");
        let given = DtrOptions { trust: UcpTrust::PinnedCa(pin.clone()), curl: curl.path().into(), ..options(&docker) };
        let backup = fixture.back_up(&mut Dtr::new(given));
        assert!(error_text(&backup).contains(expected), "{}", error_text(&backup));
        assert!(!docker.was_run(" backup ") && !pin.exists() && fixture.names().is_empty());
    }
}
