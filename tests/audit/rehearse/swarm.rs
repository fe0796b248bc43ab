//! `veritar rehearse` with backups of real Swarms and real engines.

use std::os::unix::process::CommandExt as _;
use std::time::Duration;

use support::engine::{Engine, objects};
use support::launch::{send_signal, text, tool, veritar, wrapper};
use support::ports::port;
use support::raft::swarm_files;
use support::{Need, at, by_tier, executable, skip};
use veritar_history::document::Overall;
use veritar_probe::{SwarmObject, SwarmObjectKind, SwarmObjects};
use veritar_rehearse::{Rehearsal, compare_swarm};
use veritar_testkit::base64;
use veritar_testkit::raft::{Wal, clear};
use veritar_testkit::tarball::Tarball;

use super::{Rehearsals, accept_all, is_possible, restored};

const ENGINE: [&str; 2] = ["dockerd", "containerd"];

#[test]
#[ignore = "nightly: creates a swarm and restores it three times"]
fn a_swarm_is_restored_and_compared() {
    if !is_possible(&["dockerd", "containerd", "docker"]) {
        return;
    }
    let rehearsals = Rehearsals::new();
    let Some(engine) = Engine::start(&rehearsals.path("engine")) else {
        skip(Need::DockerEngine);
        return;
    };
    let address = format!("127.0.0.1:{}", port());
    engine.docker_retry(&["swarm", "init", "--advertise-addr", &address, "--listen-addr", &address], "");
    for number in 0..20 {
        engine.docker_retry(&["secret", "create", &format!("secret{number}"), "-"], "swordfish");
    }
    engine.docker_retry(&["config", "create", "site", "-"], "listen 80");
    engine.docker_retry(&["network", "create", "--driver", "overlay", "backend"], "");
    let service = ["service", "create", "--detach", "--no-resolve-image", "--network", "backend", "--name", "web"];
    engine.docker_retry(&[&service[..], &["nginx"]].concat(), "");
    engine.docker_retry(&["secret", "rm", "secret7"], "");
    assert_eq!(objects(&engine).len(), 21);
    engine.halt();
    let archive = rehearsals.path("swarm-19.03.15-manager1-1631549510+0200.tar");
    let data = rehearsals.path("engine/data");
    assert!(tool("tar").arg("-C").arg(&data).arg("-cf").arg(&archive).arg("swarm").status().unwrap().success());

    let history = rehearsals.path("history");
    let history = ["--history", history.to_str().unwrap()];
    let output = rehearsals.run(&archive, &[&["--format", "json"], &history[..]].concat());
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    let expected = [("config", 1), ("network", 2), ("node", 1), ("secret", 19), ("service", 1)];
    let expected = expected.map(|(what, count)| (what.to_owned(), (count, count)));
    assert_eq!(restored(&output), expected.into_iter().collect());
    assert!(text(&output).contains("rehearse/other-version"), "the name states another engine");

    let output = rehearsals.run(&archive, &[&["--max-duration", "0.01s"], &history[..]].concat());
    assert_eq!(output.status.code(), Some(1), "{}", text(&output));
    assert!(text(&output).contains("rehearse/too-slow") && text(&output).contains("earlier runs: "));
    assert!(text(&output).starts_with("FAIL rehearsal: restored in "), "{}", text(&output));
    assert_eq!(std::fs::read_to_string(rehearsals.path("history")).unwrap().lines().count(), 2);
    let audit = veritar().arg("audit").arg(&archive).args(["--rehearsals", history[1]]).output().unwrap();
    assert!(text(&audit).contains("audit/rehearsal-failed"), "too slow: {}", text(&audit));

    // Of several engines, the one that wrote the backup is used.
    let other = rehearsals.path("dockerd");
    executable(&other, "#!/bin/sh\necho Docker version 19.03.15, build 1\n");
    let version = text(&tool("dockerd").arg("--version").output().unwrap());
    let version = version.split([' ', ',', '+', '~', '-']).nth(2).unwrap();
    let renamed = rehearsals.path(&format!("swarm-{version}-manager1-1631549510+0200.tar"));
    std::fs::rename(&archive, &renamed).unwrap();
    let writer = text(&tool("sh").args(["-c", "command -v dockerd"]).output().unwrap());
    let engines = ["/nonexistent/dockerd", other.to_str().unwrap(), writer.trim()];
    let output = rehearsals.run(&renamed, &engines.map(|engine| ["--dockerd", engine]).concat());
    assert!(output.status.code() == Some(0) && !text(&output).contains("other-version"), "{}", text(&output));
}

#[test]
fn a_lost_record_and_another_key_are_named() {
    if !is_possible(&ENGINE) {
        return;
    }
    let rehearsals = Rehearsals::new();
    let (rules, archive) = (accept_all(&rehearsals, "swarm"), rehearsals.path("swarm.tar"));
    let files = swarm_files("swarm-20.10.24.tgz");
    let log = files.keys().find(|path| path.ends_with(".wal") && files[*path].len() > 8192).unwrap();
    let lost = Wal::without_entry(&files[log], 12).spare();
    let key_file = std::str::from_utf8(&files["certificates/swarm-node.key"]).unwrap();
    let own_key = key_file.lines().find(|line| line.starts_with("raft-dek: ")).unwrap();
    let other_key = format!("raft-dek: {}", base64(&clear(&[7; 32])));
    let other_key = key_file.replace(own_key, &other_key).into_bytes();
    let cases = [
        (log.as_str(), lost, "entry 12 is missing"),
        ("certificates/swarm-node.key", other_key, "cannot be decrypted"),
        ("", Vec::new(), ""),
    ];
    for (path, content, reason) in cases.into_iter().take(by_tier(1, 3)) {
        let files = files.iter().map(|(name, original)| (name, if name == path { &content } else { original }));
        let files = files.filter(|(name, _)| !name.is_empty() && !name.ends_with('/'));
        let tar =
            files.fold(Tarball::default(), |tar, (name, content)| tar.file(&format!("swarm/{name}"), content)).end();
        std::fs::write(&archive, tar).unwrap();
        // With the rules of the product, the verification finds it.
        for options in [&["--rules", rules.as_str()][..], &[]] {
            let output = rehearsals.run(&archive, options);
            let said = text(&output);
            assert_eq!(output.status.code(), Some(i32::from(!path.is_empty())), "{path} {options:?}: {said}");
            assert!(options.is_empty() || said.contains(reason), "{said}");
        }
    }
}

#[test]
fn an_autolocked_swarm_needs_its_unlock_key() {
    if !is_possible(&ENGINE) {
        return;
    }
    let (rehearsals, archive) = (Rehearsals::new(), at("kept/swarm-20.10.24-autolock.tgz"));
    let output = rehearsals.run(&archive, &[]);
    assert_eq!(output.status.code(), Some(3), "{}", text(&output));
    let output = rehearsals.run(&archive, &["--unlock-key-file", &at("unlock-key")]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
}

/// The rules of veritar reject these archives, so others are used that accept everything.
#[test]
fn spoiled_backups_fail() {
    if !is_possible(&ENGINE) {
        return;
    }
    let rehearsals = Rehearsals::new();
    let rules = accept_all(&rehearsals, "swarm");
    let (files, archive) = (swarm_files("swarm-20.10.24.tgz"), rehearsals.path("swarm.tar"));
    // The engine does not read a log in this folder, and starts without one.
    let other_folder = |path: &str| path.replace("wal-v3-encrypted", "wal-other");
    let cases = [
        ("nothing", false, None),
        ("raft/", false, Some("rehearse/not-restored")),
        ("certificates/swarm-node.crt", false, Some("rehearse/not-restored")),
        ("certificates/swarm-root-ca.crt", true, Some("rehearse/new-cluster")),
        ("", false, Some("rehearse/not-restored")),
    ];
    for (missing, is_log_moved, code) in cases.into_iter().step_by(by_tier(3, 1)) {
        let is_kept = |path: &&String| !path.starts_with(missing) && !path.is_empty() && !path.ends_with('/');
        let tar = files.keys().filter(is_kept).fold(Tarball::default().file("any", b"content"), |tar, path| {
            let name = if is_log_moved { other_folder(path) } else { path.clone() };
            tar.file(&format!("swarm/{name}"), &files[path])
        });
        std::fs::write(&archive, tar.end()).unwrap();
        let output = rehearsals.run(&archive, &["--rules", &rules]);
        let said = text(&output);
        assert_eq!(output.status.code(), Some(i32::from(code.is_some())), "without {missing:?}: {said}");
        assert!(code.is_none_or(|code| said.contains(code)), "without {missing:?}: {said}");
        // With the rules of the product, nothing is restored.
        let output = rehearsals.run(&archive, &[]);
        assert_eq!(output.status.code() == Some(0), code.is_none(), "without {missing:?}: {}", text(&output));
    }
}

#[test]
fn missing_and_different_objects_are_named() {
    let object = |name: &str, version| SwarmObject { name: name.to_owned(), version, data: None };
    let key = |kind, id: &str| (kind, id.to_owned());
    let expected = SwarmObjects::from([
        (key(SwarmObjectKind::Secret, "1"), object("kept", 5)),
        (key(SwarmObjectKind::Secret, "2"), object("lost", 6)),
        (key(SwarmObjectKind::Secret, "3"), object("changed", 7)),
        (key(SwarmObjectKind::Service, "4"), object("web", 8)),
    ]);
    let mut same = Rehearsal::new("same", "swarm");
    compare_swarm(&expected, &expected, &mut same);
    assert_eq!((same.findings.len(), same.verdict()), (0, Overall::Pass));

    let mut listed = expected.clone();
    listed.remove(&key(SwarmObjectKind::Secret, "2"));
    listed.insert(key(SwarmObjectKind::Secret, "3"), object("changed", 6));
    // The engine updates services when it starts.
    listed.insert(key(SwarmObjectKind::Service, "4"), object("web", 20));
    listed.insert(key(SwarmObjectKind::Config, "5"), object("new", 9));
    let mut changed = Rehearsal::new("changed", "swarm");
    compare_swarm(&expected, &listed, &mut changed);
    let findings: Vec<_> = changed.findings.iter().map(|finding| (finding.code.id, finding.message.as_str())).collect();
    assert_eq!(
        findings,
        [
            ("rehearse/missing-data", "1 of 3 secrets are missing: lost"),
            ("rehearse/different-data", "1 of 3 secrets differ from the backup: changed"),
            ("rehearse/different-data", "1 configs are not in the backup: new"),
        ]
    );
    assert_eq!(changed.verdict(), Overall::Fail);
    // A restore without anything to compare is no success.
    let mut empty = Rehearsal::new("empty", "swarm");
    compare_swarm(&SwarmObjects::new(), &SwarmObjects::new(), &mut empty);
    assert_eq!(empty.verdict(), Overall::Inconclusive);
}

#[test]
fn missing_rights_are_named() {
    if !is_possible(&["dockerd", "containerd", "setpriv"]) {
        return;
    }
    let rehearsals = Rehearsals::new();
    let command = rehearsals.command(at("kept/swarm-20.10.24.tgz"), &[]);
    let mut as_in_container = wrapper("setpriv");
    as_in_container.arg("--bounding-set=-sys_admin").arg(command.get_program()).args(command.get_args());
    let output = as_in_container.output().unwrap();
    assert_eq!(output.status.code(), Some(3), "{}", text(&output));
    assert!(text(&output).contains("CAP_SYS_ADMIN"), "{}", text(&output));
    assert_eq!(rehearsals.leftovers(), (0, 0));
    let output = rehearsals.run(at("kept/swarm-20.10.24.tgz"), &["--dockerd", "/nonexistent/dockerd"]);
    assert_eq!(output.status.code(), Some(3), "{}", text(&output));
    assert!(text(&output).contains("/nonexistent/dockerd"), "{}", text(&output));
    let spaces = rehearsals.path("with spaces");
    std::fs::create_dir(&spaces).unwrap();
    for folder in [spaces.to_str().unwrap(), "/run"] {
        let archive = at("kept/swarm-20.10.24.tgz");
        let output = veritar().args(["rehearse", &archive, "--work-dir", folder]).output().unwrap();
        assert_eq!(output.status.code(), Some(3), "{}", text(&output));
        assert!(text(&output).contains("set --work-dir"), "{}", text(&output));
    }
    // Nothing is read if there is no place for the data or for the report.
    let missing = rehearsals.path("missing/folder");
    for (option, reason) in [("--work-dir", "does not exist; create it"), ("--history", "No such file")] {
        let arguments = ["rehearse", "/nonexistent.tar", option, missing.to_str().unwrap()];
        let output = veritar().args(arguments).output().unwrap();
        assert!(!output.status.success() && text(&output).contains(reason), "{}", text(&output));
    }
}

#[test]
fn other_archives_are_inconclusive() {
    if !is_possible(&ENGINE) {
        return;
    }
    let output = Rehearsals::new().run(at("good/dtr-2.9.4-metadata.tar"), &[]);
    assert_eq!(output.status.code(), Some(3), "{}", text(&output));
    assert!(text(&output).contains("rehearse/unsupported"), "{}", text(&output));
}

#[test]
#[ignore = "nightly: rehearses several restores of a swarm"]
fn nothing_is_left_after_signals() {
    if !is_possible(&ENGINE) {
        return;
    }
    let (rehearsals, archive) = (Rehearsals::new(), at("kept/swarm-20.10.24.tgz"));
    let wait = || std::thread::sleep(Duration::from_millis(20));
    // Killed when the directory exists, when the engine runs, and later.
    let signals = [("KILL", 0), ("KILL", 300), ("KILL", 700), ("TERM", 100), ("TERM", 600)];
    for (signal, delay) in signals {
        let mut process = rehearsals.command(&archive, &[]).process_group(0).spawn().unwrap();
        let prefix = format!("veritar-rehearse-{}-", process.id());
        let has_started = || {
            let mut entries = std::fs::read_dir(rehearsals.path("work")).unwrap().flatten();
            entries.any(|entry| entry.file_name().to_str().unwrap().starts_with(&prefix))
        };
        while !has_started() && process.try_wait().unwrap().is_none() {
            wait();
        }
        std::thread::sleep(Duration::from_millis(delay));
        let group = format!("-{}", process.id());
        send_signal(signal, &group);
        let code = process.wait().unwrap().code();
        if signal == "TERM" {
            assert!(matches!(code, Some(0 | 143)), "{code:?}");
            assert_eq!(rehearsals.leftovers(), (0, 0));
            continue;
        }
        // The kernel ends the engine.
        for _ in 0..500 {
            if rehearsals.leftovers().1 == 0 {
                break;
            }
            wait();
        }
        assert_eq!(rehearsals.leftovers().1, 0, "after {delay} ms");
    }
    let output = rehearsals.run(&archive, &[]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
}

#[test]
#[ignore = "nightly: rehearses several restores of a swarm"]
fn a_folder_stands_for_the_newest_archives() {
    if !is_possible(&ENGINE) {
        return;
    }
    let rehearsals = Rehearsals::new();
    let folder = rehearsals.path("backups");
    std::fs::create_dir(&folder).unwrap();
    let output = rehearsals.run(&folder, &[]);
    assert!(output.status.code() == Some(3) && text(&output).contains("no archive was found"), "{}", text(&output));
    std::fs::write(folder.join("backup-1.tgz"), "damaged, but older").unwrap();
    let older = std::fs::File::options().write(true).open(folder.join("backup-1.tgz")).unwrap();
    older.set_modified(std::time::SystemTime::now() - Duration::from_secs(60)).unwrap();
    std::fs::write(folder.join("backup-2.tgz"), std::fs::read(at("kept/swarm-20.10.24.tgz")).unwrap()).unwrap();
    let report = rehearsals.path("report.json");
    let report = format!("json={}", report.to_str().unwrap());
    for _ in 0..2 {
        let output = rehearsals.run(&folder, &["--report", &report]);
        let said = text(&output);
        assert!(output.status.code() == Some(0) && !said.contains("backup-1.tgz"), "{said}");
    }
}
