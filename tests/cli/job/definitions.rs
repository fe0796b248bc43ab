//! `veritar job`: the definitions are valid, hold no secret, and their commands do what `audit` does.

use std::collections::BTreeSet;
use std::fs;
use std::process::Stdio;

use support::launch::{run, tool, veritar};
use support::{at, passphrase, scratch, search_path_with};

use crate::project::examples::commands_in;

#[test]
#[ignore = "nightly: runs the commands of every job"]
fn kubernetes_accepts_the_jobs_and_their_commands_work() {
    let folder = scratch();
    let (results, manifest) = (folder.path().join("results"), folder.path().join("job.yaml"));
    // The name has what Kubernetes would replace.
    let backups = folder.path().join("$(HOME) backups");
    fs::create_dir(&backups).unwrap();
    for archive in ["kept/ucp-mke-3.4.5.tar.gpg", "good/swarm.tgz", "good/dtr-2.9.4-metadata.tar"] {
        fs::copy(at(archive), backups.join(archive.split_once('/').unwrap().1)).unwrap();
    }
    let (backups, passphrase) = (backups.to_str().unwrap(), passphrase());
    let audit =
        [backups, "--results", results.to_str().unwrap(), "--passphrase-file", &passphrase, "--max-age", "9999d"];
    for options in [&["--workers", "2"][..], &["--workers", "2", "--cpus", "2", "--schedule", "17 2 * * *"]] {
        let mut job = veritar();
        job.args(["job", "kubernetes"]).args(options).args(audit).env("VERITAR_SEVERITY", "entry/time=info");
        let output = job.output().unwrap();
        let (text, errors) = (String::from_utf8(output.stdout).unwrap(), String::from_utf8(output.stderr).unwrap());
        assert_eq!((output.status.code(), &*errors), (Some(0), ""));
        assert!(!text.contains(fs::read_to_string(&passphrase).unwrap().trim()), "{text}");
        fs::write(&manifest, &text).unwrap();
        assert!(text.contains("entry/time=info"), "the configuration counts: {text}");
        let Some(commands) = commands_in(&manifest) else { return };
        let commands: Vec<&str> = commands.lines().collect();
        assert_eq!(commands.len(), 3, "{commands:#?}");
        let verdict = run(&[&["audit"], &audit[..1], &audit[3..]].concat()).0;
        for (command, expected) in commands.iter().zip([0, 0, verdict]) {
            // The secret is not mounted here.
            let words = shlex::split(command).unwrap();
            let words =
                words.iter().skip(1).map(|word| if word.starts_with("/run/secrets/") { &*passphrase } else { word });
            let output = veritar().args(words).stderr(Stdio::piped()).output().unwrap();
            let text = String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr);
            assert_eq!(output.status.code(), Some(expected), "{command}: {text}");
        }
    }
}

#[test]
fn the_help_lists_only_what_a_job_accepts() {
    let refused = [
        "--partition=1/2",
        "--merge",
        "--merge --merge-timeout=1h",
        "--report=json=x",
        "--print-config",
        "--rules-path=/etc",
        "--passphrase-fd=0",
        "--passphrase-command=x",
        "--passphrase-credential=x",
    ];
    let options = |arguments: &[&str]| -> BTreeSet<String> {
        let (_, help, _) = run(arguments);
        // Descriptions, which may mention other options, are indented further.
        let headings = help.lines().filter(|line| line.starts_with("  -") || line.starts_with("      --"));
        let words = headings.filter_map(|line| line.split(' ').find(|word| word.starts_with("--")));
        words.map(str::to_owned).collect()
    };
    let hidden =
        refused.iter().map(|typed| typed.split([' ', '=']).rfind(|word| word.starts_with("--")).unwrap().to_owned());
    let hidden: BTreeSet<String> = hidden.collect();
    for cluster in ["swarm", "kubernetes"] {
        let listed = options(&["job", cluster, "--help"]);
        assert_eq!(&options(&["audit", "--help"]) - &listed, hidden);
        for typed in refused {
            let job = ["job", cluster, "/mnt/a", "--results=/mnt/b"];
            let (_, _, errors) = run(&job.into_iter().chain(typed.split(' ')).collect::<Vec<_>>());
            assert!(errors.contains("cannot be used in a job"), "{typed}: {errors}");
        }
    }
}

#[test]
fn what_kubernetes_would_refuse_is_an_error() {
    let job = ["job", "kubernetes", "/mnt/a-b", "--results", "/mnt/results"];
    assert_eq!(run(&job).0, 0);
    for (more, expected) in [
        (&["/mnt/a/b"][..], "volume name mnt-a-b"),
        (&["/"], "no valid volume name"),
        (&["--name", "My Job"], "lower-case letters"),
        (&["--schedule", "nonsense"], "give minute, hour"),
        (&["--rules-path", "/etc"], "with --rules"),
    ] {
        let (code, out, errors) = run(&[&job[..], more].concat());
        assert!(code == 2 && out.is_empty() && errors.contains(expected), "{more:?}: {errors}");
    }
}

#[test]
fn rules_in_a_job_find_the_files_that_they_extend() {
    let folders = (scratch(), scratch());
    let write = |name: &str, extends: &str| {
        let text = format!("schema = 1\nid = \"own\"\ntitle = \"own\"\nextends = \"{extends}\"\n");
        let path = folders.0.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, text).unwrap();
        path.to_str().unwrap().to_owned()
    };
    let rules = write("own.toml", "middle.toml");
    write("middle.toml", "base.toml");
    write("base.toml", "ucp");
    let job = |rules: &[&str]| {
        let rules = rules.iter().flat_map(|rules| ["--rules", rules]);
        let words = ["job", "swarm", "/backups", "--results", "/results"].into_iter().chain(rules);
        run(&words.collect::<Vec<_>>())
    };
    let (code, script, errors) = job(&[&rules]);
    assert_eq!(code, 0, "{errors}");
    // Copies the secrets to where a container has them.
    let mut rules_in_job = None;
    for line in script.lines().filter_map(|line| line.trim().strip_prefix("create_secret ")) {
        let [name, file] = &shlex::split(line).unwrap()[..] else { panic!("{line}") };
        let (_, target) = script.split_once(&format!("--secret=source={name},target=/run/secrets/veritar/")).unwrap();
        let target = folders.1.path().join(target.split(',').next().unwrap());
        fs::copy(file, &target).unwrap();
        rules_in_job = rules_in_job.or(Some(target).filter(|_| *file == rules));
    }
    assert_eq!(fs::read_dir(folders.1.path()).unwrap().count(), 3);
    let rules_in_job = rules_in_job.unwrap();
    let (code, out, errors) = run(&["verify", &at("good/ucp-2.0.tar.gz"), "--rules", rules_in_job.to_str().unwrap()]);
    assert!(code != 2 && out.contains("own"), "{out}{errors}");

    write("other/base.toml", "dtr");
    let (code, _, errors) = job(&[&rules, &write("other/own.toml", "base.toml")]);
    assert!(code == 2 && errors.contains("would have the same name in a job"), "{errors}");
    let (code, _, errors) = job(&[&write("other/own.toml", "../base.toml")]);
    assert!(code == 2 && errors.contains("../base.toml; copy that file"), "{errors}");
}

/// Answers like Docker's command line, which puts errors into quotation marks. The audit ends with "not ready".
const DOCKER: &str = r#"#!/bin/sh
case "$*" in
  'service inspect'*) exit 1 ;;
  'service create'*) echo id ;;
  'service ps veritar-audit-verdict --no-trunc --quiet') echo task ;;
  'service ps veritar-audit-verdict '*) echo 'Failed 1 second ago|"task: non-zero exit (1)"' ;;
  'service ps '*) echo 'Complete 1 second ago|' ;;
  'inspect --type=task'*) echo 'failed 1' ;;
  'service logs '*) echo 'NOT READY' ;;
esac
"#;

#[test]
fn the_script_for_a_swarm_prints_only_the_verdict() {
    let folder = scratch();
    for (name, script) in [("docker", DOCKER), ("sleep", "#!/bin/sh\n")] {
        let path = folder.path().join(name);
        fs::write(&path, script).unwrap();
        fs::set_permissions(&path, std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
    }
    let (code, script, _) = run(&["job", "swarm", "/backups", "--results", "/results"]);
    assert_eq!(code, 0);
    let path = search_path_with(folder.path());
    let output = tool("bash").args(["-c", &script]).env("PATH", path).output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    assert_eq!((output.status.code(), &*text(output.stdout), &*text(output.stderr)), (Some(1), "NOT READY\n", ""));
}

#[test]
fn the_script_for_a_swarm_is_valid() {
    let folder = scratch();
    let results = folder.path().to_str().unwrap();
    let passphrase = passphrase();
    let audit = ["job", "swarm", "/it's backups", "--results", results];
    let (code, script, _) = run(&[&audit[..], &["--passphrase-file", &passphrase, "--format", "json"]].concat());
    assert_eq!(code, 0);
    assert!(!script.contains(fs::read_to_string(&passphrase).unwrap().trim()), "{script}");
    assert!(tool("bash").args(["-n", "-c", &script]).status().unwrap().success(), "{script}");
    for (option, value) in
        [("--passphrase-command", "cat pw"), ("--report", "json=x"), ("--partition", "1/2"), ("--rules", "no-such")]
    {
        let (code, out, errors) = run(&[&audit[..], &[option, value]].concat());
        assert_eq!((code, &*out), (2, "exit 2\n"), "{option}: {errors}");
    }
    assert_eq!(run(&["job", "swarm", "/backups"]).0, 2);

    // Files for the judge are secrets, too.
    let (code, script, errors) = run(&[&audit[..], &["--rehearsals", &passphrase]].concat());
    assert_eq!(code, 0, "{errors}");
    assert!(script.contains("--secret=source=veritar-audit-rehearsals-"), "{script}");
    if cfg!(feature = "object-store") {
        let mut job = veritar();
        job.args(["job", "swarm", "s3://backups/", "--results", "s3://results/"]);
        let output = job.env("AWS_ENDPOINT_URL", "http://user:secret@store:9000").output().unwrap();
        let errors = String::from_utf8(output.stderr).unwrap();
        assert!(
            output.status.code() == Some(2) && output.stdout == b"exit 2\n" && !errors.contains("secret"),
            "{errors}"
        );
        let output =
            job.env("AWS_ENDPOINT_URL", "http://store:9000").env("AWS_CA_BUNDLE", &passphrase).output().unwrap();
        let script = String::from_utf8(output.stdout).unwrap();
        assert!(script.contains("--env=AWS_CA_BUNDLE=/run/secrets/veritar/aws-ca-bundle-"), "{script}");
    }
}
