//! Backups of UCP, with a fake Docker client that accepts only the documented command line.

use std::fs;
use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::time::Duration;

use support::corpus;
use support::launch::library_command;
use veritar_backup::{BackupError, ProductFormat, Ucp, UcpOptions};
use veritar_core::Secret;
use veritar_verify::Verdict;

use super::fixture::{FakeProgram, Fixture, NOW, error_text};

const SOCKET: &str = "/var/run/docker.sock:/var/run/docker.sock";
const NAME: &str = "ucp-3.4.5-node_1-1631549510+0000.tar";

/// Output of `docker container ls` on a manager.
const NAMES: &str = "ucp-manager-agent.k3xq.a7d1\nucp-proxy\nucp-controller\nucp-kv\n";

fn info(program: &mut FakeProgram, security: &str, manager: bool) {
    let printed = format!(
        r#"{{"Name":"node 1","ServerVersion":"20.10.24","SecurityOptions":[{security}],"Swarm":{{"ControlAvailable":{manager},"Cluster":{{"ID":"cl1"}}}}}}"#
    );
    program.on_print(&["info", "--format", "{{json .}}"], &printed);
}

fn names(program: &mut FakeProgram, names: &str) {
    program.on_print(&["container", "ls", "--all", "--filter", "name=ucp", "--format", "{{.Names}}"], names);
}

fn inspect(program: &mut FakeProgram, container: &str, image: &str, version: &str) {
    let printed = format!(
        r#"[{{"Name":"/{container}","State":{{"Running":true}},"Config":{{"Image":"{image}","Env":["HIDDEN=never-to-be-shown"],
            "Labels":{{"com.docker.ucp.version":"{version}","com.docker.ucp.InstanceID":"dq1o7bmxkq8xbb5o6e7e0e3tz"}}}}}}]"#
    );
    program.on_print(&["container", "inspect", container], &printed);
}

/// A manager with MKE 3.4.5.
fn mke_node() -> FakeProgram {
    let mut program = FakeProgram::new("docker");
    info(&mut program, r#""name=seccomp,profile=default""#, true);
    names(&mut program, NAMES);
    inspect(&mut program, "ucp-proxy", "mirantis/ucp-agent:3.4.5", "3.4.5");
    program
}

fn options(program: &FakeProgram) -> UcpOptions {
    UcpOptions { docker: library_command(program.path()), ..UcpOptions::default() }
}

const RUN: [&str; 9] = ["container", "run", "--rm", "--log-driver", "none", "--name", "ucp", "-v", SOCKET];

fn run(more: &[&'static str]) -> Vec<&'static str> {
    [&RUN[..], more].concat()
}

fn good_archive() -> PathBuf {
    corpus().join("good/ucp-mke-3.4.5.tar")
}

#[test]
fn the_running_ucp_gives_image_and_version() {
    let (mut docker, fixture) = (mke_node(), Fixture::new());
    let script = format!("echo 'time=\"…\" level=info msg=\"working\"' >&2; cat '{}'", good_archive().display());
    docker.on(&run(&["mirantis/ucp:3.4.5", "backup", "--no-passphrase"]), &script);
    let mut ucp = Ucp::new(options(&docker));
    let preview = fixture.preview(&mut ucp).unwrap();
    assert_eq!(preview.steps.len(), 1);
    assert!(
        preview.steps[0]
            .command
            .as_ref()
            .unwrap()
            .ends_with(&run(&["mirantis/ucp:3.4.5", "backup", "--no-passphrase"]).join(" "))
    );
    assert!(!docker.was_run("backup") && fixture.names().is_empty());
    let backup = fixture.back_up(&mut ucp);
    assert!(backup.errors.is_empty(), "{}", error_text(&backup));
    assert_eq!(fixture.names(), [NAME.to_owned(), format!("{NAME}.manifest.json")]);
    assert_eq!(fs::read(fixture.target.path().join(NAME)).unwrap(), fs::read(good_archive()).unwrap());
    let facts = &backup.receipt.facts;
    assert_eq!((facts["version"].as_str(), facts["image"].as_str()), ("3.4.5", "mirantis/ucp"));
    assert_eq!((facts["host"].as_str(), facts["engine"].as_str()), ("node 1", "20.10.24"));
    assert_eq!(facts["cluster"], "cl1");
    assert_eq!(facts["ucp-instance"], "dq1o7bmxkq8xbb5o6e7e0e3tz");
    assert_eq!(backup.receipt.warnings, [""; 0]);
    assert!(fixture.messages().contains("level=info"));
    fixture.assert_hidden(b"never-to-be-shown", &docker, &backup);
}

#[test]
fn options_depend_on_the_engine_and_the_version() {
    for (version, security, image, found, wanted) in [
        (
            "3.2.4",
            r#""name=selinux""#,
            "docker/ucp-agent:3.2.4",
            "docker/ucp:3.2.4",
            &["backup", "--no-passphrase"][..],
        ),
        (
            "3.1.5",
            r#""name=apparmor""#,
            "r.example:5000/docker/ucp-agent@sha256:00",
            "r.example:5000/docker/ucp:3.1.5",
            &["backup", "--id", "dq1o7bmxkq8xbb5o6e7e0e3tz", "--no-passphrase"],
        ),
        ("2.2.4", "", "sha256:00", "docker/ucp:2.2.4", &["backup", "--id", "dq1o7bmxkq8xbb5o6e7e0e3tz"]),
    ] {
        let (mut docker, fixture) = (FakeProgram::new("docker"), Fixture::new());
        info(&mut docker, security, true);
        names(&mut docker, "ucp-controller\n");
        inspect(&mut docker, "ucp-controller", image, version);
        let preview = fixture.preview(&mut Ucp::new(options(&docker))).unwrap();
        let command = preview.steps[0].command.as_ref().unwrap();
        let selinux: &[&str] = if version == "3.2.4" { &["--security-opt", "label=disable"] } else { &[] };
        let wanted = [&RUN[..], selinux, &[found], wanted].concat().join(" ");
        assert_eq!(command.split_once(' ').unwrap().1, wanted);
        let warnings = preview.inspection.warnings.join("\n");
        assert_eq!(warnings.contains("--no-passphrase"), version == "2.2.4", "{warnings}");
        assert_eq!(warnings.contains("stops its own containers"), version != "3.2.4", "{warnings}");
        assert_eq!(warnings.contains("using docker/ucp"), version == "2.2.4", "{warnings}");
        assert!(!docker.was_run(" run "));
    }
}

#[test]
fn versions_before_3_2_get_their_instance_id() {
    let (mut docker, fixture) = (FakeProgram::new("docker"), Fixture::new());
    info(&mut docker, r#""name=seccomp""#, true);
    names(&mut docker, "ucp-proxy\n");
    inspect(&mut docker, "ucp-proxy", "docker/ucp-agent:3.1.5", "3.1.5");
    let arguments = run(&["docker/ucp:3.1.5", "backup", "--id", "dq1o7bmxkq8xbb5o6e7e0e3tz", "--no-passphrase"]);
    docker.on(&arguments, &format!("gunzip < '{}'", corpus().join("good/ucp-3.1.tar.gz").display()));
    let backup = fixture.back_up(&mut Ucp::new(options(&docker)));
    assert!(backup.errors.is_empty(), "{}", error_text(&backup));
    assert_eq!(fixture.names()[0], "ucp-3.1.5-node_1-1631549510+0000.tar");
}

#[test]
fn given_image_and_version_need_no_running_ucp() {
    let (mut docker, fixture) = (FakeProgram::new("docker"), Fixture::new());
    info(&mut docker, r#""name=selinux""#, true);
    names(&mut docker, "");
    docker.on(
        &run(&["r.example/m/ucp:3.4.5", "backup", "--no-passphrase"]),
        &format!("cat '{}'", good_archive().display()),
    );
    let mut given = options(&docker);
    // Without a running UCP, the version is required.
    let message = fixture.preview(&mut Ucp::new(given.clone())).unwrap_err();
    assert!(message.contains("--image and --ucp-version"), "{message}");
    given.image = Some("r.example/m/ucp".to_owned());
    given.version = Some("3.4.5".to_owned());
    given.selinux = Some(false);
    let backup = fixture.back_up(&mut Ucp::new(given.clone()));
    assert!(backup.errors.is_empty(), "{}", error_text(&backup));
    let old = UcpOptions { version: Some("3.1.5".to_owned()), ..given.clone() };
    assert!(fixture.preview(&mut Ucp::new(old)).unwrap_err().contains("set --id"));
    for (image, version) in
        [("--privileged", "3.4.5"), ("m/ucp:3.4.5", "3.4.5"), ("m/ucp", "latest"), ("m/ucp", "3.4.5 -t")]
    {
        given.image = Some(image.to_owned());
        given.version = Some(version.to_owned());
        let fixture = Fixture::new();
        let backup = fixture.back_up(&mut Ucp::new(given.clone()));
        assert!(matches!(backup.errors[..], [BackupError::Usage(_)]), "{image} {version}: {}", error_text(&backup));
    }
}

#[test]
fn the_passphrase_is_passed_in_the_environment() {
    let (mut docker, fixture) = (mke_node(), Fixture::new());
    let passphrase = veritar_testkit::passphrase();
    let archive = corpus().join("good/ucp-mke-3.4.5.tar.pgp");
    let value = docker.folder().join("value");
    let script = format!("printf %s \"$UCP_PASSPHRASE\" > '{}'; cat '{}'", value.display(), archive.display());
    docker.on(&run(&["--env", "UCP_PASSPHRASE", "mirantis/ucp:3.4.5", "backup"]), &script);
    let given = UcpOptions { passphrase: Some(Secret::new(passphrase.clone())), ..options(&docker) };
    let preview = fixture.preview(&mut Ucp::new(given.clone())).unwrap();
    assert_eq!(preview.inspection.format, ProductFormat::OpenPgp);
    assert!(preview.steps[0].command.as_ref().unwrap().starts_with("UCP_PASSPHRASE='[secret]' "));
    let backup = fixture.back_up(&mut Ucp::new(given));
    assert!(backup.errors.is_empty(), "{}", error_text(&backup));
    assert_eq!(fixture.names()[0], NAME.replace(".tar", ".tar.gpg"));
    assert_eq!(fs::read(fixture.target.path().join(&fixture.names()[0])).unwrap(), fs::read(&archive).unwrap());
    // The passphrase reached the command and nothing else.
    assert_eq!(fs::read(value).unwrap(), passphrase);
    assert!(docker.has_variable("UCP_PASSPHRASE"));
    fixture.assert_hidden(&passphrase, &docker, &backup);
}

/// The manuals of UCP 3.x do not name the variable.
#[test]
fn an_archive_that_ucp_does_not_encrypt_is_encrypted_here() {
    let good = format!("cat '{}'", good_archive().display());
    let refuses =
        "echo 'time=\"…\" level=fatal msg=\"no passphrase given, use --passphrase or --no-passphrase\"' >&2; exit 1";
    for (what, with_variable, without) in
        [("ignores it", good.as_str(), "exit 70"), ("refuses", refuses, good.as_str())]
    {
        let (mut docker, fixture) = (mke_node(), Fixture::new());
        docker.on(&run(&["--env", "UCP_PASSPHRASE", "mirantis/ucp:3.4.5", "backup"]), with_variable);
        docker.on(&run(&["mirantis/ucp:3.4.5", "backup", "--no-passphrase"]), without);
        let passphrase = veritar_testkit::passphrase();
        let given = UcpOptions { passphrase: Some(Secret::new(passphrase.clone())), ..options(&docker) };
        let backup = fixture.back_up(&mut Ucp::new(given));
        assert!(backup.errors.is_empty(), "{what}: {}", error_text(&backup));
        let published = backup.published.as_ref().unwrap_or_else(|| panic!("{what}: {:#?}", backup.outcome));
        let layers: Vec<&str> = backup.outcome.as_ref().unwrap().layers.iter().map(|layer| layer.format).collect();
        assert!(layers.contains(&"openpgp"), "{what}: {layers:?}");
        let archive = fs::read(&published.archive).unwrap();
        assert!(memchr::memmem::find(&archive, b"ucp-controller").is_none(), "{what}");
        let warnings = backup.receipt.warnings.join("\n");
        assert!(warnings.contains("UCP did not encrypt the archive, so veritar did"), "{what}: {warnings}");
        fixture.assert_hidden(&passphrase, &docker, &backup);
    }
}

#[test]
fn secrets_in_output_are_redacted() {
    let (mut docker, fixture) = (mke_node(), Fixture::new());
    let script =
        "head -c 600000 /dev/zero; echo \"level=fatal msg=\\\"bad passphrase $UCP_PASSPHRASE\\\"\" >&2; exit 1";
    docker.on(&run(&["--env", "UCP_PASSPHRASE", "mirantis/ucp:3.4.5", "backup"]), script);
    let passphrase = b"example-passphrase, by all means";
    let given = UcpOptions { passphrase: Some(Secret::new(passphrase.to_vec())), ..options(&docker) };
    let backup = fixture.back_up(&mut Ucp::new(given));
    assert!(error_text(&backup).contains("[secret]"), "{}", error_text(&backup));
    // What UCP did not encrypt is not written in plaintext.
    let kept = fs::read(fixture.target.path().join(NAME.replace(".tar", ".tar.gpg.failed"))).unwrap();
    assert!(memchr::memmem::find(&kept, &[0; 100]).is_none());
    fixture.assert_hidden(passphrase, &docker, &backup);
}

#[test]
fn failures_publish_no_archive() {
    let whole = format!("cat '{}'", good_archive().display());
    let half = format!("head -c 50000 '{}'", good_archive().display());
    let without_key = format!("gunzip < '{}'", corpus().join("bad/ucp-without-key.tar.gz").display());
    for (what, script, expected) in [
        ("a short archive and exit 0", half.clone(), ""),
        ("less than the manual asks for and exit 0", without_key, ""),
        ("nothing and exit 0", "exit 0".to_owned(), ""),
        ("no archive and exit 0", "echo 'error: no such command'".to_owned(), ""),
        ("log lines before the archive and exit 0", format!("echo 'level=info msg=hello'; {whole}"), ""),
        ("carriage returns and exit 0", format!("sed 's/$/\\r/' '{}'", good_archive().display()), ""),
        ("a whole archive and exit 1", format!("{whole}; exit 1"), "exit code 1"),
        ("a whole archive and a signal", format!("{whole}; kill -KILL $$"), "signal 9"),
        ("a whole archive and usage", format!("{whole}; exit 64"), "exit code 64"),
        (
            "another backup",
            "echo 'level=fatal msg=\"Backup already in progress\"' >&2; exit 1".to_owned(),
            "another backup is in progress",
        ),
        (
            "another container",
            "echo 'docker: Error response from daemon: Conflict. The container name \"/ucp\" is already in use by container \
             \"0a\". You have to remove (or rename) that container.' >&2; exit 125"
                .to_owned(),
            "another backup is in progress",
        ),
        (
            "no image",
            "echo \"Unable to find image 'mirantis/ucp:3.4.5' locally\" >&2
            echo 'docker: Error response from daemon: Get https://r.example/v2/: no such host.' >&2; exit 125".to_owned(),
            "docker image load",
        ),
    ] {
        let (mut docker, fixture) = (mke_node(), Fixture::new());
        docker.on(&run(&["mirantis/ucp:3.4.5", "backup", "--no-passphrase"]), &script);
        docker.on(&["container", "stop", "ucp"], "exit 0");
        let backup = fixture.back_up(&mut Ucp::new(options(&docker)));
        assert!(backup.published.is_none(), "{what}");
        fixture.assert_not_published();
        let error_text = error_text(&backup);
        assert!(error_text.contains(expected), "{what}: {error_text}");
        if expected.is_empty() {
            let verdict = backup.outcome.as_ref().unwrap().verdict;
            assert_ne!(verdict, Verdict::Pass, "{what}");
        } else {
            assert!(!error_text.is_empty(), "{what}");
        }
        // If the command succeeded, its output is kept for inspection.
        let is_kept = expected.is_empty() && script != "exit 0";
        assert!(!is_kept || backup.failed_file.is_some_and(|kept| kept.exists()), "{what}");
    }
}

#[test]
fn logged_errors_become_warnings() {
    let (mut docker, fixture) = (mke_node(), Fixture::new());
    let script =
        format!("echo 'time=\"…\" level=error msg=\"failed to reach a node\"' >&2; cat '{}'", good_archive().display());
    docker.on(&run(&["mirantis/ucp:3.4.5", "backup", "--no-passphrase"]), &script);
    let backup = fixture.back_up(&mut Ucp::new(options(&docker)));
    assert!(backup.published.is_some());
    let [warning] = &backup.receipt.warnings[..] else { panic!("{:?}", backup.receipt.warnings) };
    assert!(warning.contains("failed to reach a node"), "{warning}");
}

#[test]
fn only_a_new_logged_error_keeps_an_archive() {
    let fixture = Fixture::new();
    let (nightly, rare) = ("failed to reach a node", "failed to export a table");
    let nights: [&[&str]; 5] = [&[nightly], &[nightly], &[nightly], &[rare, nightly], &[rare, nightly]];
    let (mut archives, mut new_warnings) = (Vec::new(), Vec::new());
    for (night, errors) in (0..).zip(nights) {
        let log: Vec<_> =
            errors.iter().map(|error| format!("echo 'time=0{night}:00 level=error {error}' >&2")).collect();
        let script = format!("{}; cat '{}'", log.join("; "), good_archive().display());
        let mut docker = mke_node();
        docker.on(&run(&["mirantis/ucp:3.4.5", "backup", "--no-passphrase"]), &script);
        let receipt = fixture.back_up_after(&mut Ucp::new(options(&docker)), night * 86_400).receipt;
        new_warnings.push(receipt.new_warnings.iter().filter(|warning| warning.contains("logged")).count());
        archives.push(receipt.archive);
    }
    assert_eq!(new_warnings, [1, 0, 0, 1, 0]);

    let shell = support::shell::Shell::new("true");
    let output = |command: &str| shell.run(&format!("veritar {command} '{}'", fixture.target.path().display())).1;
    let audit = output("audit --parts ucp --verbose");
    assert!(audit.contains("audit/may-be-incomplete") && audit.contains(rare), "{audit}");
    assert!(output("status").contains(rare));

    output("prune --keep-last 1");
    let are_kept: Vec<bool> = archives.iter().map(|archive| fixture.names().contains(archive)).collect();
    assert_eq!(are_kept, [false, false, true, false, true]);
}

#[test]
fn preconditions_are_checked_before_anything_runs() {
    type Case = (&'static str, fn(&mut FakeProgram), &'static str);
    let cases: [Case; 6] = [
        ("a worker", |docker| info(docker, "", false), "run veritar on a manager"),
        (
            "no engine",
            |docker| {
                docker.on_print(
                    &["info", "--format", "{{json .}}"],
                    r#"{"Name":"","SecurityOptions":null,"ServerErrors":["Cannot connect to the Docker daemon"]}"#,
                );
            },
            "cannot reach the engine: Cannot connect",
        ),
        (
            "another backup",
            |docker| {
                info(docker, "", true);
                names(docker, "ucp-proxy\nucp\n");
            },
            "another backup may be in progress",
        ),
        (
            "a client bundle",
            |docker| {
                info(docker, "", true);
                names(docker, "node-1/ucp-proxy\n");
            },
            "unset DOCKER_HOST",
        ),
        (
            "no Docker client",
            |docker| docker.on_print(&["info", "--format", "{{json .}}"], "hello"),
            "check that this program is the Docker client",
        ),
        (
            "an invalid version",
            |docker| {
                info(docker, "", true);
                names(docker, NAMES);
                inspect(docker, "ucp-proxy", "mirantis/ucp-agent:latest", "$(id)");
            },
            "--image and --ucp-version",
        ),
    ];
    for (what, prepare, expected) in cases {
        let (mut docker, fixture) = (FakeProgram::new("docker"), Fixture::new());
        prepare(&mut docker);
        let backup = fixture.back_up(&mut Ucp::new(options(&docker)));
        assert!(error_text(&backup).contains(expected), "{what}: {}", error_text(&backup));
        assert!(!docker.was_run("backup") && fixture.names().is_empty(), "{what}");
    }
    let (docker, fixture) = (FakeProgram::new("docker"), Fixture::new());
    let missing = UcpOptions { docker: library_command(docker.folder().join("none")), ..UcpOptions::default() };
    assert!(error_text(&fixture.back_up(&mut Ucp::new(missing))).contains("program not found"));
}

/// A manager whose UCP writes its archive into a directory with `script`, which gets the path of the file.
fn with_output_file(script: impl Fn(&str) -> String) -> (FakeProgram, Fixture, tempfile::TempDir, PathBuf) {
    let (mut docker, fixture, output_dir) = (mke_node(), Fixture::new(), tempfile::tempdir().unwrap());
    let file = format!("veritar-{NOW}000000000.tar");
    let path = output_dir.path().canonicalize().unwrap().join(&file);
    let volume = format!("{}:/backup", path.parent().unwrap().display());
    let wanted: Vec<&str> = [
        &RUN[..],
        &["-v", &volume, "mirantis/ucp:3.4.5", "backup", "--no-passphrase", "--file", &file, "--include-logs=false"],
    ]
    .concat();
    docker.on(&wanted, &script(path.to_str().unwrap()));
    (docker, fixture, output_dir, path)
}

#[test]
fn an_output_file_is_read_and_removed() {
    let (docker, fixture, output_dir, path) = with_output_file(|path| {
        format!("test ! -e '{path}' && cat '{}' > '{path}'; echo not the archive", good_archive().display())
    });
    let given = UcpOptions { output_dir: Some(output_dir.path().to_owned()), ..options(&docker) };
    // A file of a killed run, and one with another name.
    let leftover = output_dir.path().join("veritar-1631549000000000000.tar");
    fs::write(&leftover, "whole").unwrap();
    fs::write(output_dir.path().join("veritar-.tar"), "").unwrap();
    let backup = fixture.back_up(&mut Ucp::new(given));
    assert!(backup.errors.is_empty(), "{}", error_text(&backup));
    assert_eq!(fs::read(fixture.target.path().join(NAME)).unwrap(), fs::read(good_archive()).unwrap());
    assert!(!path.exists() && leftover.exists());
    let killed = backup.receipt.warnings.iter().filter(|warning| warning.contains("killed run"));
    assert!(killed.eq([&format!(
        "{} was left by a killed run and contains a complete backup; remove it unless another run is active",
        leftover.canonicalize().unwrap().display()
    )]));
    let warnings = backup.receipt.warnings.join("\n");
    assert!(warnings.contains("stored unencrypted in") && warnings.contains("chown nobody:nogroup"), "{warnings}");
}

#[test]
fn an_existing_file_is_left_unchanged() {
    let (docker, fixture, output_dir, path) =
        with_output_file(|path| format!("cat '{}' >> '{path}'", good_archive().display()));
    fs::write(&path, "somebody else's").unwrap();
    let given = UcpOptions { output_dir: Some(output_dir.path().to_owned()), ..options(&docker) };
    let backup = fixture.back_up(&mut Ucp::new(given.clone()));
    assert!(error_text(&backup).contains("already exists"), "{}", error_text(&backup));
    assert_eq!(fs::read(&path).unwrap(), b"somebody else's");
    assert!(!docker.was_run("--file") && fixture.names().is_empty());
    // Links are not followed.
    fs::remove_file(&path).unwrap();
    let elsewhere = output_dir.path().join("elsewhere");
    std::os::unix::fs::symlink(&elsewhere, &path).unwrap();
    let backup = fixture.back_up(&mut Ucp::new(given));
    assert!(error_text(&backup).contains("already exists"), "{}", error_text(&backup));
    assert!(!elsewhere.exists());
}

#[test]
fn a_bad_output_file_is_removed_and_not_published() {
    for (what, script, expected) in [
        ("half and exit 0", "head -c 50000 'GOOD' > 'PATH'", ""),
        ("whole and exit 1", "cat 'GOOD' > 'PATH'; exit 1", "exit code 1"),
        ("empty and exit 0", ": > 'PATH'", ""),
        ("none and exit 0", "exit 0", "does not exist; run veritar on the host"),
        ("a link", "ln -s 'GOOD' 'PATH'", "it is a symbolic link"),
        ("a pipe", "mkfifo 'PATH'", "is not a regular file"),
        (
            "no permission to write",
            "echo 'level=fatal msg=\"open /backup/a.tar: permission denied\"' >&2; exit 1",
            "chown nobody:nogroup",
        ),
    ] {
        let (docker, fixture, output_dir, path) =
            with_output_file(|path| script.replace("GOOD", good_archive().to_str().unwrap()).replace("PATH", path));
        let given = UcpOptions { output_dir: Some(output_dir.path().to_owned()), ..options(&docker) };
        let backup = fixture.back_up(&mut Ucp::new(given));
        assert!(
            backup.published.is_none() && error_text(&backup).contains(expected),
            "{what}: {}",
            error_text(&backup)
        );
        fixture.assert_not_published();
        assert!(path.symlink_metadata().is_err(), "{what}");
    }
}

#[test]
fn unusable_output_directories_are_reported() {
    let (docker, fixture) = (mke_node(), Fixture::new());
    let colon = docker.folder().join("a:b");
    fs::create_dir(&colon).unwrap();
    for (folder, expected) in [
        (docker.folder().join("none"), "failed to open directory"),
        (docker.path(), "is not a directory"),
        (colon, "contains a colon"),
    ] {
        let given = UcpOptions { output_dir: Some(folder), ..options(&docker) };
        let message = fixture.preview(&mut Ucp::new(given)).unwrap_err();
        assert!(message.contains(expected), "{message}");
    }
    let (mut docker, output_dir) = (FakeProgram::new("docker"), tempfile::tempdir().unwrap());
    info(&mut docker, "", true);
    names(&mut docker, NAMES);
    inspect(&mut docker, "ucp-proxy", "docker/ucp-agent:3.1.5", "3.1.5");
    let given = UcpOptions { output_dir: Some(output_dir.path().to_owned()), ..options(&docker) };
    assert!(fixture.preview(&mut Ucp::new(given)).unwrap_err().contains("--file option requires 3.2"));
}

#[test]
fn the_stop_flag_ends_client_and_container() {
    let (mut docker, fixture) = (mke_node(), Fixture::new());
    let left = docker.folder().join("left");
    let script = format!(
        "head -c 50000 '{}'; echo ucp > '{}'; echo 'please stop now' >&2; exec sleep 60",
        good_archive().display(),
        left.display()
    );
    docker.on(&run(&["mirantis/ucp:3.4.5", "backup", "--no-passphrase"]), &script);
    // From now on, the container is listed.
    let listed =
        docker.add_file("listed.sh", format!("cat '{}' 2>/dev/null; printf '{NAMES}'", left.display()).as_bytes());
    let again = ["container", "ls", "--all", "--filter", "name=ucp", "--format", "{{.Names}}"];
    // The first matching call counts, which is the one of `mke_node`.
    fs::copy(listed, docker.folder().join("1.sh")).unwrap();
    docker.on(&again, "exit 70");
    docker.on(&["container", "stop", "ucp"], "exit 0");
    // The container was created and not started, so that stopping it does not remove it.
    docker.on(&["container", "rm", "--force", "--volumes", "ucp"], &format!("rm '{}'", left.display()));
    let backup = fixture.back_up(&mut Ucp::new(options(&docker)));
    assert!(fixture.stop.load(Ordering::Relaxed));
    assert!(backup.errors.iter().any(BackupError::is_stopped), "{}", error_text(&backup));
    assert!(docker.was_run("container stop ucp"), "{}", docker.command_lines());
    assert!(!left.exists() && !fixture.messages().contains("may still exist"), "{}", fixture.messages());
    fixture.assert_not_published();
}

#[test]
fn a_timeout_ends_client_and_container() {
    for (stopping, is_removed) in [("rm \"$here/left\"", true), ("echo 'no such container' >&2; exit 1", false)] {
        let (mut docker, fixture) = (mke_node(), Fixture::new());
        let script = "touch \"$here/left\"; exec sleep 60";
        docker.on(&run(&["mirantis/ucp:3.4.5", "backup", "--no-passphrase"]), script);
        let listed = format!("if test -e \"$here/left\"; then echo ucp; fi; printf '{NAMES}'");
        docker.add_file("1.sh", listed.as_bytes());
        docker.on(&["container", "stop", "ucp"], stopping);
        docker.on(&["container", "rm", "--force", "--volumes", "ucp"], "exit 1");
        let program = library_command(docker.path())
            .stall_timeout(Duration::from_secs(2))
            .grace_period(Duration::from_millis(500));
        let backup = fixture.back_up(&mut Ucp::new(UcpOptions { docker: program, ..UcpOptions::default() }));
        assert!(error_text(&backup).contains(" 2 seconds"), "{}", error_text(&backup));
        assert!(docker.was_run("container stop ucp"), "{}", docker.command_lines());
        assert_eq!(fixture.messages().contains("may still exist"), !is_removed, "{}", fixture.messages());
        let receipt = String::from_utf8(backup.receipt.to_json()).unwrap();
        assert!(receipt.contains("leftover container"), "{receipt}");
        fixture.assert_not_published();
    }
}
