//! Backups through UCP's API, against a fake server with the documented behaviour and with faults.
//!
//! Every run is also checked for secrets in messages, receipts and results.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use support::launch::{send_signal, tool, veritar};
use support::wait::wait_for;
use support::{by_tier, corpus, options, program};
use veritar_backup::{
    ArchiveEncoding, BackupContext, BackupError, BackupOptions, BackupResult, CommandProgress, OnFailure, Product as _,
    Retention, TrustedCas, UcpApi, UcpApiOptions, UcpApiTiming, back_up, preview,
};
use veritar_core::{KnownSecrets, Secret};

use fake_ucp::{FakeServer, Hook, ID, Identity, NODE, Reply, TOKEN, Ucp};

pub mod fake_ucp;
mod history;
mod own_copy;

const CA: &str = "UCP Cluster Root CA";
const LIST: &str = "/api/ucp/backups";
const START: &str = "/api/ucp/backup";
const STATUS: &str = "/api/ucp/backup/0d0525dd-948a-41b4-9f25-c6b4cd6d9fe4";

/// A fake UCP, the directory it writes to, and the target directory for archives.
struct Setup {
    root: tempfile::TempDir,
    ucp_dir: PathBuf,
    target: PathBuf,
    ucp: FakeServer,
    options: UcpApiOptions,
    stop: Arc<AtomicBool>,
    messages: Arc<Mutex<String>>,
    now: jiff::ZonedDateTime,
}

/// Short enough for tests, long enough for a machine under load.
const TIMING: UcpApiTiming = UcpApiTiming {
    connect: Duration::from_secs(10),
    idle: Duration::from_secs(20),
    request: Duration::from_secs(30),
    poll_interval: Duration::from_millis(20),
    outage: Duration::from_millis(300),
    backup: Duration::from_secs(30),
    file_delay: Duration::from_millis(300),
};

fn archive() -> Vec<u8> {
    std::fs::read(corpus().join("good/ucp-mke-3.4.5.tar")).unwrap()
}

fn encrypted_archive() -> Vec<u8> {
    std::fs::read(corpus().join("good/ucp-mke-3.4.5.tar.pgp")).unwrap()
}

fn no_hook() -> Hook {
    Box::new(|_, _| None)
}

/// Replaces all replies to one kind of request.
fn always(method: &'static str, path: &'static str, reply: Reply) -> Hook {
    Box::new(move |request, _| request.is(method, path).then(|| reply.clone()))
}

impl Setup {
    fn new(archive: &[u8], hook: Hook) -> Self {
        Self::with_identity(Identity::issued(&["127.0.0.1"], CA), archive, hook)
    }

    fn with_identity(identity: Identity, archive: &[u8], hook: Hook) -> Self {
        let root = tempfile::tempdir().unwrap();
        let (ucp_dir, target) = (root.path().join("ucp"), root.path().join("target"));
        std::fs::create_dir(&ucp_dir).unwrap();
        std::fs::create_dir(&target).unwrap();
        let ucp = FakeServer::start(identity, &ucp_dir, archive, hook);
        let options = UcpApiOptions {
            url: ucp.url.clone(),
            token: Secret::new(format!("{TOKEN}\n").into_bytes()),
            trusted_cas: TrustedCas::File { name: "ca.pem".to_owned(), pem: ucp.ca.clone() },
            version: None,
            passphrase: None,
            include_logs: false,
            host_path: Some("/secure-location".to_owned()),
            collect: Some(ucp_dir.clone()),
            keep_copy: false,
            wait: None,
            timing: TIMING,
        };
        let now = "2021-09-13T18:11:50+02:00[Europe/Berlin]".parse().unwrap();
        Self { root, ucp_dir, target, ucp, options, stop: Arc::default(), messages: Arc::default(), now }
    }

    fn context(&self) -> BackupContext {
        let messages = Arc::clone(&self.messages);
        let handler = Arc::new(move |progress: &CommandProgress<'_>| {
            writeln!(messages.lock().unwrap(), "{progress}").unwrap();
        });
        BackupContext::new(Arc::clone(&self.stop), self.now.clone(), handler)
    }

    fn backup_options(&self) -> BackupOptions {
        BackupOptions {
            target: self.target.as_path().into(),
            name: None,
            encoding: ArchiveEncoding::default(),
            verify: options(1),
            items: Default::default(),
            can_decrypt: true,
            read_back: true,
            object_lock: None,
            redundancy: None,
            required_mount: None,
            level: None,
            lock_timeout: Duration::ZERO,
            series: None,
            plan_entry: None,
            retention: Retention::default(),
            on_failure: OnFailure::Keep,
        }
    }

    fn run(&self) -> BackupResult {
        let mut secrets = KnownSecrets {
            passphrases: self.options.passphrase.clone().into_iter().collect(),
            ..KnownSecrets::default()
        };
        let mut product = UcpApi::new(self.options.clone());
        let backup = back_up(&mut product, &self.backup_options(), &self.context(), &mut secrets);
        self.assert_no_secrets(&backup);
        // No backup may be started twice.
        assert!(self.ucp.ucp().count("POST", START) <= 1);
        backup
    }

    /// Runs a backup that must fail, and returns its first error message.
    fn run_to_error(&self) -> String {
        let backup = self.run();
        assert!(backup.published.is_none() && !backup.errors.is_empty(), "{backup:?}");
        assert_eq!(self.archives(), Vec::<String>::new(), "{backup:?}");
        let message = backup.errors[0].to_string();
        assert!(message.contains("; ") && !message.contains(['\n', '\x1b']), "no next step: {message}");
        message
    }

    /// Files in the target directory, without the receipts of runs that wrote no archive.
    fn archives(&self) -> Vec<String> {
        self.files().into_iter().filter(|name| !(name.contains(".failed.") && name.ends_with(".json"))).collect()
    }

    /// Files in the target directory, without the lock.
    fn files(&self) -> Vec<String> {
        let names =
            std::fs::read_dir(&self.target).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
        let mut names: Vec<String> = names.filter(|name| !name.starts_with(".veritar")).collect();
        names.sort();
        names
    }

    fn assert_no_secrets(&self, backup: &BackupResult) {
        let mut all = format!("{backup:?}{}", self.messages.lock().unwrap());
        all.push_str(&String::from_utf8(backup.receipt.to_json()).unwrap());
        for name in self.files().iter().filter(|name| name.ends_with(".json")) {
            all.push_str(&std::fs::read_to_string(self.target.join(name)).unwrap());
        }
        assert!(!all.contains(TOKEN), "{all}");
        if let Some(passphrase) = self.options.passphrase.as_ref().filter(|secret| !secret.reveal().is_empty()) {
            assert!(!all.contains(std::str::from_utf8(passphrase.reveal()).unwrap()), "{all}");
        }
    }
}

#[track_caller]
fn assert_contains(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "`{part}` is not in: {text}");
    }
}

#[test]
fn backup_is_started_awaited_read_and_published() {
    let setup = Setup::new(&archive(), no_hook());
    let backup = setup.run();
    assert!(backup.errors.is_empty(), "{:?}", backup.errors);
    let name = "ucp-3.4.5-127.0.0.1-1631549510+0200.tar";
    assert_eq!(setup.files(), [name.to_owned(), format!("{name}.manifest.json")]);
    assert_eq!(std::fs::read(setup.target.join(name)).unwrap(), archive());
    let (ucp, facts) = (setup.ucp.ucp(), backup.receipt.facts);
    let request = ucp.requests.iter().find(|request| request.is("POST", START)).unwrap();
    let file = "ucp-3.4.5-127.0.0.1-1631549510.tar";
    assert_eq!(
        request.json(),
        serde_json::json!({"noPassphrase": true, "fileName": file, "includeLogs": false, "hostPath": "/secure-location"})
    );
    assert_eq!(ucp.count("GET", STATUS), 3);
    assert_eq!((facts["backup"].as_str(), facts["node"].as_str()), (ID, NODE));
    assert_eq!(
        (facts["version"].as_str(), facts["path"].as_str()),
        ("3.4.5", format!("/secure-location/{file}").as_str())
    );
}

#[test]
fn archive_encrypted_by_ucp_is_verified_and_stored_unchanged() {
    let mut setup = Setup::new(&encrypted_archive(), no_hook());
    setup.options.passphrase = Some(Secret::new(veritar_testkit::passphrase()));
    setup.options.include_logs = true;
    let backup = setup.run();
    assert!(backup.errors.is_empty(), "{:?}", backup.errors);
    let name = "ucp-3.4.5-127.0.0.1-1631549510+0200.tar.gpg";
    assert_eq!(setup.files(), [name.to_owned(), format!("{name}.manifest.json")]);
    assert_eq!(std::fs::read(setup.target.join(name)).unwrap(), encrypted_archive());
    let wanted = setup.ucp.ucp().requests.iter().find(|request| request.is("POST", START)).unwrap().json();
    assert_eq!(wanted["passphrase"], "corpus passphrase, thrown away");
    assert_eq!(wanted["logFileName"], "ucp-3.4.5-127.0.0.1-1631549510.log");
    assert!(wanted.get("noPassphrase").is_none());
    assert_eq!(backup.outcome.unwrap().layers.len(), 2);
}

#[test]
fn secrets_in_responses_are_redacted() {
    let echo = "{\"message\":\"bad passphrase corpus passphrase, thrown away for Bearer 8c28a72d-6f42-4953-9b36-658ad26ebb25\"}";
    let mut setup = Setup::new(&encrypted_archive(), always("POST", START, Reply::status(400, echo)));
    setup.options.passphrase = Some(Secret::new(veritar_testkit::passphrase()));
    assert_contains(&setup.run_to_error(), &["returned 400: bad passphrase [secret] for Bearer [secret]; "]);
    let not_ours = "[\"8c28a72d-6f42-4953-9b36-658ad26ebb25\"]";
    let mut setup = Setup::new(&encrypted_archive(), always("GET", LIST, Reply::status(200, not_ours)));
    setup.options.passphrase = Some(Secret::new(veritar_testkit::passphrase()));
    assert_contains(&setup.run_to_error(), &["not the expected JSON", "[secret]"]);
}

/// Every status in the response to every kind of request.
#[test]
#[ignore = "nightly: starts the program many times"]
fn every_http_status_has_a_message() {
    for (status, next_step) in [
        (204_u16, "check that this is the address of UCP"),
        (302, "because it would expose the token; use UCP's own address"),
        (400, "the request is invalid"),
        (401, "log in again (POST /auth/login)"),
        (403, "the token's user is not an administrator of UCP"),
        (404, ""),
        (418, "check that this is the address of UCP"),
        (500, "check the log of ucp-controller"),
        (503, "check the log of ucp-controller"),
    ] {
        for (method, path) in [("GET", LIST), ("POST", START), ("GET", STATUS)] {
            let reply = match status {
                204 => Reply::Raw(b"HTTP/1.1 204 No Content\r\n\r\n".to_vec()),
                302 => Reply::Raw(
                    b"HTTP/1.1 302 Found\r\nLocation: https://elsewhere/\x1b[31m\r\nContent-Length: 0\r\n\r\n"
                        .iter()
                        .copied()
                        .filter(|byte| *byte != 0x1b)
                        .collect(),
                ),
                status => Reply::status(status, "{\"message\":\"so \\u001b[31mit is\"}"),
            };
            let setup = Setup::new(&archive(), always(method, path, reply));
            let message = setup.run_to_error();
            assert_contains(&message, &[&format!("`{method} {}{path}` returned {status}", setup.ucp.url), next_step]);
            if !matches!(status, 204 | 302) {
                assert_contains(&message, &[": so \\x1b[31mit is; "]);
            }
            if path == STATUS {
                assert_contains(&message, &["backup 0d0525dd-948a-41b4-9f25-c6b4cd6d9fe4 continues in UCP"]);
            }
            if status == 404 {
                let reason =
                    if path == STATUS { "UCP does not know this backup" } else { "no backup API, which requires 3.2" };
                assert_contains(&message, &[reason]);
            }
            if path == START && status >= 500 {
                assert_contains(&message, &["shows that the backup was not started"]);
            }
        }
    }
}

/// Every kind of invalid response to every kind of request.
#[test]
fn every_invalid_response_has_a_message() {
    let half = b"HTTP/1.1 200 OK\r\nContent-Length: 500\r\n\r\n[{\"id\":\"0d05".to_vec();
    let chunks = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nff\r\n[{".to_vec();
    let huge = b"HTTP/1.1 200 OK\r\nContent-Length: 99999999\r\n\r\n[".to_vec();
    let no_end = b"HTTP/1.1 200 OK\r\n\r\nnull".to_vec();
    for (reply, what) in [
        (Reply::Cut(half.clone()), "response truncated"),
        (Reply::Raw(half), "response truncated"),
        (Reply::Cut(chunks), "response truncated"),
        (Reply::Cut(no_end), "response truncated"),
        (Reply::Cut(Vec::new()), "response truncated"),
        (Reply::Raw(Vec::new()), "connection closed without a response"),
        (Reply::Reset, "connection lost (Connection reset by peer"),
        (Reply::Hang(Duration::from_secs(30)), "no response for 0.5 seconds"),
        (Reply::Trickle, "response incomplete after 1.5 seconds"),
        (Reply::Raw(huge), "response larger than 4 MiB"),
        (Reply::Endless, "response larger than 4 MiB"),
        (Reply::Raw(b"SSH-2.0-OpenSSH_9.2p1\r\n".to_vec()), "invalid HTTP response"),
        (Reply::status(200, "<html>login</html>"), "login"),
    ] {
        for (method, path) in [("GET", STATUS), ("POST", START), ("GET", LIST)].into_iter().take(by_tier(1, 3)) {
            let mut setup = Setup::new(&archive(), always(method, path, reply.clone()));
            setup.options.timing.idle = Duration::from_millis(500);
            setup.options.timing.request = Duration::from_millis(1500);
            let message = setup.run_to_error();
            assert_contains(&message, &[&format!("`{method} {}{path}` ", setup.ucp.url), what]);
            if path == START {
                assert_contains(&message, &["shows that the backup was not started"]);
            }
            if path == STATUS {
                assert_contains(&message, &["continues in UCP"]);
            }
        }
    }
}

#[test]
fn failed_backup_reports_reason_and_next_step() {
    for (error, next) in [
        ("open /backup/x.tar: permission denied", "chown nobody:nogroup"),
        ("write: no space left on device", "free disk space there"),
        ("stat /x: no such file or directory", "create the host path"),
        ("another backup is running", "--wait-for-backup"),
        ("", "no reason given; check the log of ucp-controller"),
    ] {
        let hook: Hook = Box::new(move |request, ucp| {
            let file = ucp.backups.last().map(|one| one["fileName"].as_str().unwrap().to_owned());
            request
                .is("GET", STATUS)
                .then(|| Reply::Json(200, Ucp::backup_info(&file.unwrap(), "FAILED", error).to_string()))
        });
        let setup = Setup::new(&archive(), hook);
        assert_contains(
            &setup.run_to_error(),
            &["reports that the backup failed on ucp-node-ubuntu-0: ", error, next, STATUS],
        );
    }
}

#[test]
fn unknown_state_is_an_error() {
    let hook: Hook = Box::new(|request, _| {
        request.is("GET", STATUS).then(|| Reply::Json(200, Ucp::backup_info("", "DEFERRED", "").to_string()))
    });
    assert_contains(&Setup::new(&archive(), hook).run_to_error(), &["returned the unknown state `DEFERRED`"]);
}

#[test]
fn running_backup_is_reported_or_awaited() {
    let running = || Ucp::backup_info("theirs.tar", "IN_PROGRESS", "");
    let setup = Setup::new(&archive(), no_hook());
    setup.ucp.ucp().backups.push(running());
    let message = setup.run_to_error();
    assert_contains(
        &message,
        &[LIST, ID, "on ucp-node-ubuntu-0 (started 2019-04-10T21:55:53.775Z) is running", "--wait-for-backup"],
    );
    assert_eq!(setup.ucp.ucp().count("POST", START), 0);

    // The other backup ends with the fourth request for the list; the first one is from `inspect`.
    let hook: Hook = Box::new(|request, ucp| {
        if request.is("GET", LIST) && ucp.count("GET", LIST) == 4 {
            ucp.finish_backup();
        }
        None
    });
    let mut setup = Setup::new(&archive(), hook);
    setup.options.wait = Some(Duration::from_secs(20));
    setup.ucp.ucp().backups.push(running());
    let backup = setup.run();
    assert!(backup.published.is_some(), "{:?}", backup.errors);
    let paths: Vec<String> = setup.ucp.ucp().requests.iter().map(|request| request.path.clone()).collect();
    assert_eq!(paths[..6], [LIST, "/version", LIST, LIST, LIST, START]);
    assert_contains(&setup.messages.lock().unwrap(), &["waiting for backup 0d05", "UCP runs one backup at a time"]);

    let mut setup = Setup::new(&archive(), no_hook());
    setup.options.wait = Some(Duration::from_millis(200));
    setup.ucp.ucp().backups.push(running());
    assert_contains(&setup.run_to_error(), &["is still running after 0.2 seconds", "increase --wait-for-backup"]);
    assert_eq!(setup.ucp.ucp().count("POST", START), 0);
}

/// Another backup starts between the check and the request.
#[test]
fn concurrent_backup_is_reported() {
    let hook: Hook = Box::new(|request, ucp| {
        if request.is("POST", START) {
            ucp.backups.push(Ucp::backup_info("theirs.tar", "IN_PROGRESS", ""));
        }
        None
    });
    let message = Setup::new(&archive(), hook).run_to_error();
    assert_contains(
        &message,
        &["returned 500: another backup is in progress; ", ID, "is running", "wait for it with --wait-for-backup"],
    );
}

#[test]
fn temporary_errors_are_tolerated() {
    let replies = [
        Reply::status(500, "no leader"),
        Reply::Reset,
        Reply::Cut(Vec::new()),
        Reply::status(503, ""),
        Reply::Raw(Vec::new()),
    ];
    let mut replies = replies.into_iter();
    let hook: Hook = Box::new(move |request, _| request.is("GET", STATUS).then(|| replies.next()).flatten());
    let mut setup = Setup::new(&archive(), hook);
    setup.options.timing.outage = Duration::from_secs(20);
    let backup = setup.run();
    assert!(backup.published.is_some(), "{:?}", backup.errors);
    assert_contains(
        &setup.messages.lock().unwrap(),
        &["returned 500: no leader", "connection lost", "response truncated"],
    );
}

#[test]
fn lasting_errors_end_the_wait() {
    let setup = Setup::new(&archive(), always("GET", STATUS, Reply::status(500, "no leader")));
    let clock = Instant::now();
    assert_contains(&setup.run_to_error(), &["returned 500: no leader", "continues in UCP"]);
    assert!(clock.elapsed() > TIMING.outage && clock.elapsed() < TIMING.backup / 2, "{:?}", clock.elapsed());
    assert_eq!(setup.messages.lock().unwrap().matches("no leader").count(), 1);
}

/// The response to the start is lost, but UCP started the backup: it is found by its file name.
#[test]
fn backup_is_found_after_a_lost_response() {
    for lost in [Reply::Reset, Reply::Cut(Vec::new()), Reply::status(200, "{}"), Reply::status(502, "")] {
        let hook: Hook = Box::new(move |request, ucp| {
            request.is("POST", START).then(|| {
                ucp.start_backup(request);
                lost.clone()
            })
        });
        let setup = Setup::new(&archive(), hook);
        let backup = setup.run();
        assert!(backup.published.is_some(), "{:?}", backup.errors);
        assert_eq!(backup.receipt.facts["backup"], ID);
    }
}

#[test]
fn unknown_start_is_reported() {
    let hook: Hook = Box::new(|request, ucp| {
        let is_after = ucp.count("POST", START) > 0;
        (request.is("POST", START) || (is_after && request.is("GET", LIST))).then_some(Reply::Reset)
    });
    let message = Setup::new(&archive(), hook).run_to_error();
    assert_contains(
        &message,
        &["connection lost", "unknown whether UCP started the backup, so check `GET https://", LIST],
    );
}

#[test]
fn unverified_server_gets_no_token() {
    let mut setup = Setup::new(&archive(), no_hook());
    // All UCPs give their CA the same name; the second CA has another name.
    for authority in [CA, "another"] {
        let pem = Identity::issued(&["127.0.0.1"], authority).ca.into_bytes();
        setup.options.trusted_cas = TrustedCas::File { name: "ca.pem".to_owned(), pem };
        let message = setup.run_to_error();
        assert_contains(&message, &[LIST, "failed: the server's certificate was not issued by a trusted CA"]);
        assert!(setup.ucp.ucp().requests.is_empty());
    }

    setup.options.trusted_cas = TrustedCas::System;
    let message = setup.run_to_error();
    assert!(
        message.contains("not issued by a trusted CA") || message.contains("no trusted CA certificates"),
        "{message}"
    );
    assert!(setup.ucp.ucp().requests.is_empty());

    let setup = Setup::with_identity(Identity::issued(&["ucp.example.org"], CA), &archive(), no_hook());
    assert_contains(&setup.run_to_error(), &["is for another name", "ucp.example.org", "--san"]);
    assert!(setup.ucp.ucp().requests.is_empty());

    let mut setup = Setup::with_identity(Identity::self_signed(&["127.0.0.1"]), &archive(), no_hook());
    let pem = Identity::self_signed(&["127.0.0.1"]).ca.into_bytes();
    let own = std::mem::replace(&mut setup.options.trusted_cas, TrustedCas::File { name: "ca.pem".to_owned(), pem });
    assert_contains(&setup.run_to_error(), &["self-signed", "--ca"]);
    assert!(setup.ucp.ucp().requests.is_empty());
    setup.options.trusted_cas = own;
    assert!(setup.run().published.is_some());
}

#[test]
fn connection_errors_are_distinguished() {
    let mut setup = Setup::new(&archive(), no_hook());
    let nobody = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = nobody.local_addr().unwrap();
    drop(nobody);
    setup.options.url = format!("https://{address}");
    assert_contains(
        &setup.run_to_error(),
        &["failed: no connection (Connection refused", "that the UCP controller is running"],
    );

    setup.options.url = "https://nobody.invalid".to_owned();
    assert_contains(&setup.run_to_error(), &["`GET https://nobody.invalid/api/ucp/backups` failed: host not found"]);

    // A server that never responds, and one without TLS.
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    setup.options.url = format!("https://{}", silent.local_addr().unwrap());
    setup.options.timing.idle = Duration::from_millis(300);
    assert_contains(&setup.run_to_error(), &["no response for 0.3 seconds"]);
    setup.options.timing.idle = TIMING.idle;
    let clear = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    setup.options.url = format!("https://{}", clear.local_addr().unwrap());
    std::thread::spawn(move || {
        use std::io::{Read as _, Write as _};
        let mut socket = clear.accept().unwrap().0;
        let _ = socket.read(&mut [0; 4096]);
        let _ = socket.write_all(b"HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n");
        // Closing the socket before the client does could reset the connection and discard the response.
        let _ = std::io::copy(&mut socket, &mut std::io::sink());
    });
    assert_contains(&setup.run_to_error(), &["the server does not speak TLS"]);
}

#[test]
fn stop_flag_interrupts_every_request() {
    for (method, path, is_begun) in [("GET", LIST, false), ("POST", START, true), ("GET", STATUS, true)] {
        let setup = Setup::new(&archive(), always(method, path, Reply::Hang(Duration::from_secs(60))));
        let (stop, ucp) = (Arc::clone(&setup.stop), Arc::clone(&setup.ucp.ucp));
        std::thread::spawn(move || {
            wait_for("UCP receives the request", || ucp.lock().unwrap().count(method, path) > 0);
            stop.store(true, Ordering::Relaxed);
        });
        let clock = Instant::now();
        let backup = setup.run();
        assert!(clock.elapsed() < Duration::from_secs(15), "{:?}", clock.elapsed());
        assert!(backup.published.is_none() && setup.archives().is_empty());
        assert!(backup.errors.iter().any(BackupError::is_stopped), "{:?}", backup.errors);
        if is_begun {
            let known = if path == STATUS { "continues in UCP" } else { "unknown whether UCP started the backup" };
            assert_contains(&backup.errors[0].to_string(), &[known]);
        }
    }
    // While waiting for the next request.
    let mut setup = Setup::new(&archive(), no_hook());
    setup.options.timing.poll_interval = Duration::from_secs(60);
    let (stop, ucp) = (Arc::clone(&setup.stop), Arc::clone(&setup.ucp.ucp));
    std::thread::spawn(move || {
        wait_for("UCP receives the request", || ucp.lock().unwrap().count("GET", STATUS) > 0);
        std::thread::sleep(Duration::from_millis(200));
        stop.store(true, Ordering::Relaxed);
    });
    let clock = Instant::now();
    assert_contains(&setup.run_to_error(), &["veritar was asked to stop; backup", "continues in UCP", STATUS]);
    assert!(clock.elapsed() < Duration::from_secs(15), "{:?}", clock.elapsed());
}

#[test]
fn backup_timeout_ends_the_wait() {
    let mut setup = Setup::new(&archive(), no_hook());
    setup.ucp.ucp().polls = usize::MAX;
    setup.options.timing.backup = Duration::from_millis(300);
    assert_contains(&setup.run_to_error(), &["not complete after 0.3 seconds", "continues in UCP"]);
}

#[test]
fn archive_on_the_manager_is_reported_as_unverified() {
    let mut setup = Setup::new(&archive(), no_hook());
    setup.options.collect = None;
    let location = "unverified on ucp-node-ubuntu-0 at /secure-location/ucp-3.4.5-127.0.0.1-1631549510.tar; ";
    let verify = "run `veritar verify /secure-location/ucp-3.4.5-127.0.0.1-1631549510.tar`";
    assert_contains(&setup.run_to_error(), &[location, verify, "--collect"]);

    let setup = Setup::new(&archive(), no_hook());
    setup.ucp.ucp().directory = setup.root.path().to_owned();
    assert_contains(
        &setup.run_to_error(),
        &[location, "does not exist, so check that --collect is the same directory", verify],
    );
}

/// When UCP reports SUCCESS, `replace` creates its file.
fn with_file(replace: impl Fn(&Path) + Send + 'static) -> Setup {
    let hook: Hook = Box::new(move |request, ucp| {
        if request.is("GET", STATUS) && ucp.count("GET", STATUS) == 1 {
            ucp.finish_backup();
            let path = ucp.directory.join(ucp.backups[0]["fileName"].as_str().unwrap());
            std::fs::remove_file(&path).unwrap();
            replace(&path);
            ucp.polls = usize::MAX;
        }
        None
    });
    Setup::new(&archive(), hook)
}

#[test]
fn only_regular_files_are_read() {
    let setup = with_file(|path| std::os::unix::fs::symlink("/etc/passwd", path).unwrap());
    assert_contains(&setup.run_to_error(), &["it is a symbolic link", "unverified"]);
    let setup = with_file(|path| {
        rustix::fs::mknodat(rustix::fs::CWD, path, rustix::fs::FileType::Fifo, 0o600.into(), 0).unwrap()
    });
    assert_contains(&setup.run_to_error(), &["it is not a regular file", "unverified"]);
    let setup = with_file(|path| std::fs::create_dir(path).unwrap());
    assert_contains(&setup.run_to_error(), &["it is not a regular file", "unverified"]);
    let setup = with_file(|path| std::fs::write(path, b"").unwrap());
    assert_contains(&setup.run_to_error(), &["is empty", "nobody:nogroup"]);
}

/// Appends to the file that is being read.
struct AppendToSource(PathBuf);

impl std::io::Write for AppendToSource {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        let mut file = std::fs::OpenOptions::new().append(true).open(&self.0)?;
        std::io::Write::write_all(&mut file, b"a").map(|()| bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

#[test]
fn file_changed_while_reading_is_an_error() {
    let setup = Setup::new(&archive(), no_hook());
    let (mut product, world) = (UcpApi::new(setup.options.clone()), setup.context());
    product.inspect(&world).unwrap();
    let path = setup.ucp_dir.join("ucp-3.4.5-127.0.0.1-1631549510.tar");
    let trouble = product.write_archive(&world, &mut AppendToSource(path)).unwrap_err().to_string();
    assert_contains(&trouble, &["changed while it was read", "retry"]);
}

#[test]
fn delayed_file_is_awaited() {
    let mut setup = with_file(|path| {
        let path = path.to_owned();
        std::thread::spawn(move || {
            std::thread::sleep(Duration::from_millis(300));
            std::fs::write(path.with_extension("new"), archive()).unwrap();
            std::fs::rename(path.with_extension("new"), path).unwrap();
        });
    });
    setup.options.timing.file_delay = Duration::from_secs(20);
    assert!(setup.run().published.is_some());
}

/// UCP reports SUCCESS, but the archive is damaged: it is not published.
#[test]
fn damaged_archive_is_kept_as_failed() {
    let whole = archive();
    for (archive, verdict) in
        [(&whole[..whole.len() / 2], "fail"), (&whole[..whole.len() - 2048], "fail"), (&b"<html>"[..], "inconclusive")]
    {
        let archive = archive.to_vec();
        let setup = with_file(move |path| std::fs::write(path, &archive).unwrap());
        let backup = setup.run();
        assert!(backup.published.is_none() && backup.failed_file.is_some(), "{verdict}: {backup:?}");
        let name = "ucp-3.4.5-127.0.0.1-1631549510+0200.tar.failed";
        assert_eq!(setup.files(), [name.to_owned(), format!("{name}.json")]);
    }
}

#[test]
fn result_must_match_the_request() {
    let changed = |change: fn(&mut serde_json::Value)| -> Hook {
        Box::new(move |request, ucp| {
            request.is("GET", STATUS).then(|| {
                ucp.finish_backup();
                change(&mut ucp.backups[0]);
                Reply::Json(200, ucp.backups[0].to_string())
            })
        })
    };
    let setup = Setup::new(&archive(), changed(|one| one["fileName"] = "backup.tar".into()));
    assert_contains(
        &setup.run_to_error(),
        &["does not have the requested name", "unverified on ucp-node-ubuntu-0 at /secure-location/backup.tar; "],
    );
    let setup = Setup::new(&archive(), changed(|one| one["encrypted"] = true.into()));
    assert_contains(&setup.run_to_error(), &["its encryption is not as requested"]);
}

/// UCP reports an encrypted archive, but it is not encrypted.
#[test]
fn unencrypted_file_is_rejected_if_encryption_was_requested() {
    let mut setup = Setup::new(&archive(), no_hook());
    setup.options.passphrase = Some(Secret::new(veritar_testkit::passphrase()));
    assert_contains(&setup.run_to_error(), &["it is not encrypted although UCP got a passphrase", "unverified"]);
}

#[test]
fn existing_files_are_never_overwritten() {
    let file = "ucp-3.4.5-127.0.0.1-1631549510.tar";
    let setup = Setup::new(&archive(), no_hook());
    setup.ucp.ucp().backups.push(Ucp::backup_info(file, "SUCCESS", ""));
    assert_contains(&setup.run_to_error(), &[file, "would overwrite it"]);
    let setup = Setup::new(&archive(), no_hook());
    std::fs::write(setup.ucp_dir.join(file), b"old").unwrap();
    assert_contains(&setup.run_to_error(), &[file, "would overwrite it"]);
    assert_eq!(setup.ucp.ucp().count("POST", START), 0);
}

#[test]
fn unknown_version_is_only_a_warning() {
    let setup = Setup::new(&archive(), always("GET", "/version", Reply::status(200, "{\"Version\":\"20.10.24\"}")));
    let backup = setup.run();
    assert_eq!(setup.files()[0], "ucp-unknown-127.0.0.1-1631549510+0200.tar");
    assert_contains(&backup.receipt.warnings.join("\n"), &["does not report UCP's version; set --ucp-version"]);
    let mut setup = Setup::new(&archive(), always("GET", "/version", Reply::Reset));
    assert_contains(&setup.run().receipt.warnings.join("\n"), &["unknown version of UCP: `GET https://"]);
    setup.options.version = Some("3.2.6".to_owned());
    setup.now = setup.now.checked_add(jiff::Span::new().seconds(1)).unwrap();
    setup.ucp.ucp().backups.clear();
    setup.ucp.ucp().requests.clear();
    assert!(setup.run().published.is_some());
    assert_eq!(setup.ucp.ucp().count("GET", "/version"), 0);
}

#[test]
fn invalid_options_are_reported_before_any_request() {
    type Change = fn(&mut UcpApiOptions);
    let cases: [(Change, &str); 9] = [
        (|options| options.url = "http://ucp".to_owned(), "does not begin with https://"),
        (|options| options.token = Secret::new(b"a b".to_vec()), "auth_token"),
        (|options| options.token = Secret::new(b"a\r\nX: y".to_vec()), "auth_token"),
        (|options| options.token = Secret::new(b"\n".to_vec()), "auth_token"),
        (|options| options.passphrase = Some(Secret::new(Vec::new())), "the passphrase for UCP is empty"),
        (|options| options.host_path = Some("backup".to_owned()), "not an absolute path"),
        (|options| options.version = Some("../3".to_owned()), "3.2.6"),
        (|options| options.collect = Some("/nowhere/at/all".into()), "failed to read directory /nowhere/at/all"),
        (
            |options| options.trusted_cas = TrustedCas::File { name: "key.pem".to_owned(), pem: b"x".to_vec() },
            "cannot use key.pem as UCP's CA",
        ),
    ];
    for (change, expected) in cases {
        let mut setup = Setup::new(&archive(), no_hook());
        change(&mut setup.options);
        let backup = setup.run();
        assert!(matches!(&backup.errors[..], [BackupError::Usage(_)]), "{:?}", backup.errors);
        assert_contains(&backup.errors[0].to_string(), &[expected, "; "]);
        assert!(setup.ucp.ucp().requests.is_empty());
    }
}

#[test]
fn preview_starts_nothing_and_shows_no_secret() {
    let mut setup = Setup::new(&encrypted_archive(), no_hook());
    setup.options.passphrase = Some(Secret::new(veritar_testkit::passphrase()));
    let preview = preview(&mut UcpApi::new(setup.options.clone()), &setup.backup_options(), &setup.context()).unwrap();
    let steps: Vec<&str> = preview.steps.iter().map(|step| step.action.as_str()).collect();
    let url = &setup.ucp.url;
    assert_eq!(
        steps,
        [
            &format!(
                "start a backup: `POST {url}/api/ucp/backup` with fileName ucp-3.4.5-127.0.0.1-1631549510.tar, includeLogs \
                 false, hostPath /secure-location, passphrase [secret]"
            ),
            &format!("wait for the state SUCCESS: `GET {url}/api/ucp/backup/ID` every 0.02 seconds"),
            &format!("read {}/ucp-3.4.5-127.0.0.1-1631549510.tar", setup.ucp_dir.display()),
            &format!(
                "remove {}/ucp-3.4.5-127.0.0.1-1631549510.tar after the archive was published",
                setup.ucp_dir.display()
            ),
        ]
    );
    assert_eq!(preview.archive, setup.target.join("ucp-3.4.5-127.0.0.1-1631549510+0200.tar.gpg"));
    assert_eq!(preview.inspection.family, "ucp-127.0.0.1");
    assert!(setup.ucp.ucp().requests.iter().all(|request| request.method == "GET"));
    assert!(setup.archives().is_empty());
}

/// An independent server and certificates, with all current versions of TLS and an old one.
#[test]
fn works_with_an_openssl_server() {
    if !program("openssl") {
        return;
    }
    let setup = Setup::new(&archive(), no_hook());
    let www = tempfile::tempdir().unwrap();
    let at = |name: &str| www.path().join(name);
    let openssl = |words: &str| {
        let mut command = tool("openssl");
        command.args(words.split_ascii_whitespace()).current_dir(www.path()).stdin(std::process::Stdio::null());
        command.stdout(std::process::Stdio::null()).stderr(std::process::Stdio::null());
        command
    };
    std::fs::create_dir_all(at("api/ucp")).unwrap();
    std::fs::write(at("san"), "subjectAltName=IP:127.0.0.1\n").unwrap();
    for words in [
        "req -x509 -newkey rsa:2048 -nodes -keyout ca.key -out ca.pem -days 2 -subj /CN=UCP",
        "req -newkey rsa:2048 -nodes -keyout key.pem -out server.csr -subj /CN=ucp",
        "x509 -req -in server.csr -CA ca.pem -CAkey ca.key -CAcreateserial -days 1 -extfile san -out server.pem",
    ] {
        assert!(openssl(words).status().unwrap().success(), "{words}");
    }
    let list = format!("[{}]", Ucp::backup_info("of-old.tar", "SUCCESS", ""));
    std::fs::write(at("api/ucp/backups"), format!("HTTP/1.1 200 ok\r\nContent-Type: application/json\r\n\r\n{list}\n"))
        .unwrap();
    std::fs::write(at("version"), "HTTP/1.1 200 ok\r\nContent-Length: 23\r\n\r\n{\"Version\":\"ucp/3.2.6\"}").unwrap();
    for (tls, is_good) in [("-tls1_3", true), ("-tls1_2", true), ("-tls1_1", false)] {
        let port = support::ports::port();
        let server = format!(
            "s_server -quiet -HTTP {tls} -cipher DEFAULT:@SECLEVEL=0 -cert server.pem -key key.pem -accept 127.0.0.1:{port}"
        );
        let mut server = openssl(&server).spawn().unwrap();
        let until = Instant::now() + Duration::from_secs(20);
        while std::net::TcpStream::connect(("127.0.0.1", port)).is_err() && Instant::now() < until {
            std::thread::sleep(Duration::from_millis(20));
        }
        let mut options = setup.options.clone();
        options.url = format!("https://127.0.0.1:{port}");
        options.trusted_cas = TrustedCas::File { name: "ca.pem".to_owned(), pem: std::fs::read(at("ca.pem")).unwrap() };
        let seen = preview(&mut UcpApi::new(options), &setup.backup_options(), &setup.context());
        server.kill().unwrap();
        server.wait().unwrap();
        match seen {
            Ok(seen) if is_good => assert_eq!(seen.inspection.name, "ucp-3.2.6-127.0.0.1-1631549510+0200"),
            Err(trouble) if !is_good => assert_contains(&trouble.to_string(), &["TLS", "(1.2 or 1.3)"]),
            other => panic!("{tls}: {other:?}"),
        }
    }
}

/// `veritar backup ucp-api` with the options for this setup, and more.
fn command(setup: &Setup, more: &[&str]) -> std::process::Command {
    use std::os::unix::fs::OpenOptionsExt as _;
    let secret = |name: &str, bytes: &[u8]| {
        let path = setup.root.path().join(name);
        let mut file =
            std::fs::OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&path).unwrap();
        std::io::Write::write_all(&mut file, bytes).unwrap();
        path
    };
    let mut command = veritar();
    command.args(["backup", "ucp-api", "--url", &setup.ucp.url, "--host-path", "/secure-location"]);
    command.arg("--token-file").arg(secret("token", format!("{TOKEN}\n").as_bytes()));
    command.arg("--to").arg(&setup.target);
    let ca = secret("ca.pem", &setup.ucp.ca);
    if more.contains(&"--system-ca") {
        command.env("SSL_CERT_FILE", ca);
    } else {
        command.arg("--ca").arg(ca);
    }
    let passphrase = secret("passphrase", &veritar_testkit::passphrase());
    command.args(more.iter().map(|word| if *word == "PASSPHRASE" { passphrase.as_os_str() } else { word.as_ref() }));
    command
}

fn typed(setup: &Setup, more: &[&str]) -> (Option<i32>, String) {
    let output = command(setup, more).output().unwrap();
    let said = [output.stdout, output.stderr].concat();
    let mut said = String::from_utf8(said).unwrap();
    for name in setup.files().iter().filter(|name| name.ends_with(".json")) {
        said.push_str(&std::fs::read_to_string(setup.target.join(name)).unwrap());
    }
    assert!(!said.contains(TOKEN) && !said.contains("thrown away"), "{said}");
    (output.status.code(), said)
}

#[test]
fn command_line_supports_all_encryption_modes() {
    // Unencrypted, encrypted by veritar, encrypted by UCP.
    for (archive, more, ending) in [
        (archive(), &["--unencrypted"][..], ".tar"),
        (archive(), &["--passphrase-file", "PASSPHRASE", "--compress", "gzip"], ".tar.gz.gpg"),
        (encrypted_archive(), &["--passphrase-file", "PASSPHRASE", "--encrypt-by-product"], ".tar.gpg"),
    ] {
        let setup = Setup::new(&archive, no_hook());
        setup.ucp.ucp().polls = 0;
        let there = setup.ucp_dir.to_str().unwrap().to_owned();
        let more = [&["--collect", &there], more].concat();
        let (code, said) = typed(&setup, &[&more[..], &["--dry-run"]].concat());
        assert_eq!((code, setup.files()), (Some(0), Vec::new()), "{said}");
        assert_contains(&said, &["start a backup: `POST https://127.0.0.1:", "/api/ucp/backup/ID` every 5 seconds"]);
        let (code, said) = typed(&setup, &more);
        assert_eq!(code, Some(0), "{said}");
        let names = setup.files();
        assert!(names[0].starts_with("ucp-3.4.5-127.0.0.1-") && names[0].ends_with(ending), "{names:?}");
        assert_contains(&said, &["verified and published", "removed   UCP's own copy, "]);
        let request = setup.ucp.ucp().requests.iter().find(|request| request.method == "POST").unwrap().json();
        assert_eq!(request.get("passphrase").is_some(), more.contains(&"--encrypt-by-product"));
    }
    let setup = Setup::new(&archive(), no_hook());
    setup.ucp.ucp().polls = 0;
    let (code, said) = typed(&setup, &["--unencrypted"]);
    assert_eq!((code, setup.archives()), (Some(4), Vec::new()), "{said}");
    assert_contains(&said, &["unverified on ucp-node-ubuntu-0", "run `veritar verify /secure-location/ucp-"]);
    let (code, said) =
        typed(&setup, &["--passphrase-file", "PASSPHRASE", "--encrypt-by-product", "--compress", "gzip"]);
    assert_eq!(code, Some(2), "{said}");
    assert_eq!(typed(&setup, &["--unencrypted", "--encrypt-by-product"]).0, Some(2));
    assert_eq!(typed(&setup, &["--unencrypted", "--system-ca", "--ca", "ca.pem"]).0, Some(2));
    let setup = Setup::new(&archive(), no_hook());
    let (code, said) = typed(&setup, &["--unencrypted", "--system-ca", "--dry-run"]);
    assert_eq!(code, Some(0), "{said}");
}

#[test]
fn plan_can_contain_ucp_api() {
    use std::os::unix::fs::PermissionsExt as _;
    let setup = Setup::new(&archive(), no_hook());
    setup.ucp.ucp().polls = 0;
    let folder = setup.root.path();
    std::fs::write(folder.join("token"), TOKEN).unwrap();
    std::fs::set_permissions(folder.join("token"), std::fs::Permissions::from_mode(0o600)).unwrap();
    std::fs::write(folder.join("ca.pem"), &setup.ucp.ca).unwrap();
    let root = setup.root.path().display();
    let plan = format!(
        "[common]\nto = '{root}/target'\nunencrypted = true\n[ucp-api]\nurl = '{}'\ntoken-file = '{root}/token'\n\
         ca = '{root}/ca.pem'\nhost-path = '/secure-location'\ncollect = '{root}/ucp'\n",
        setup.ucp.url
    );
    std::fs::write(folder.join("plan.toml"), plan).unwrap();
    let mut all = veritar();
    let output = all.args(["backup", "all", "--plan"]).arg(folder.join("plan.toml")).output().unwrap();
    let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!((output.status.code(), setup.files().len()), (Some(0), 2), "{said}");
    assert!(!said.contains(TOKEN), "{said}");
}

#[test]
fn signal_reports_the_continuing_backup() {
    let setup = Setup::new(&archive(), no_hook());
    setup.ucp.ucp().polls = usize::MAX;
    let mut command = command(&setup, &["--unencrypted", "--collect", setup.ucp_dir.to_str().unwrap()]);
    let child = command.stdout(std::process::Stdio::piped()).stderr(std::process::Stdio::piped()).spawn().unwrap();
    while setup.ucp.ucp().count("GET", STATUS) == 0 {
        std::thread::sleep(Duration::from_millis(10));
    }
    // Every user can read the command line.
    let seen = std::fs::read(format!("/proc/{}/cmdline", child.id())).unwrap();
    assert!(!String::from_utf8(seen).unwrap().contains(TOKEN));
    assert!(send_signal("TERM", child.id()));
    let output = child.wait_with_output().unwrap();
    let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!((output.status.code(), setup.archives()), (Some(143), Vec::new()), "{said}");
    assert_contains(&said, &["veritar was asked to stop; backup", "continues in UCP"]);
    assert!(!said.contains(TOKEN), "{said}");
}
