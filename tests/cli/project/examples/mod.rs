//! The files in `examples/`: schemas of others accept them, and their commands audit a directory of backups. The
//! workflows of this project.

mod frozen;
mod programs;

use std::fs;
use std::path::Path;
use std::process::Output;

use support::launch::{path_with_veritar, tool, wrapper};
use support::shell::Shell;
use support::{ENCRYPTED_UCP, Need, at, has, passphrase, python_modules, root, scratch};

/// Schemas of others. `.ci/install` downloads them.
const WHEELS: &str = concat!(env!("CARGO_TARGET_TMPDIR"), "/schemas");

/// The example, the variable with the secret, and whether it names a file.
const EXAMPLES: &[(&str, &str, bool)] = &[
    ("github-actions.yml", "BACKUP_PASSPHRASE", false),
    ("gitlab-ci.yml", "BACKUP_PASSPHRASE", true),
    ("Jenkinsfile", "PASSPHRASE", true),
    ("cron", "", false),
    ("kubernetes.yaml", "", false),
];

#[test]
#[ignore = "nightly: runs every example"]
fn examples_are_valid_and_audit_backups() {
    for (name, variable, is_file) in EXAMPLES {
        let Some(commands) = commands_in(&root().join("examples").join(name)) else { return };
        assert_eq!(commands.lines().count(), 1, "{name}: {commands}");

        let folder = scratch();
        let backups = folder.path().join("backups");
        fs::create_dir(&backups).unwrap();
        let archive = at(ENCRYPTED_UCP);
        fs::copy(&archive, backups.join("ucp-1.tar.gpg")).unwrap();
        let secret = if *is_file { passphrase() } else { fs::read_to_string(passphrase()).unwrap() };
        let results = scratch();
        // The sample backup is from 2021.
        let too_strict = commands.replace("26h", "26h --parts ucp").replace("--results /var/lib/veritar", "");
        assert_eq!(run(&too_strict, folder.path(), &backups, variable, &secret).status.code(), Some(1), "{name}");
        let commands =
            commands.replace("26h", "99999d --parts ucp").replace("/var/lib/veritar", results.path().to_str().unwrap());
        let verify = || run(&commands, folder.path(), &backups, variable, &secret);
        let output = verify();
        let complaint = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(0), "{name}: {complaint}");
        assert_eq!(output.stdout.is_empty(), commands.contains("--quiet"), "{name}");
        // The path of every report is relative to the folder of the job.
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1 + usize::from(commands.contains("--report")));

        let bytes = fs::read(&archive).unwrap();
        fs::write(backups.join("ucp-2.tar.gpg"), &bytes[..bytes.len() - 100]).unwrap();
        let output = verify();
        assert_eq!(output.status.code(), Some(1), "{name}");
        assert!(!output.stdout.is_empty(), "{name}");
    }
}

#[test]
fn workflows_are_valid_and_call_the_lists_of_checks() {
    let commands_of = |name: &str| commands_in(&root().join(format!(".github/workflows/{name}.yml")));
    for (name, command) in [("stages", ".ci/run \"$STAGE\""), ("release", "just release")] {
        let Some(commands) = commands_of(name) else { return };
        assert!(commands.lines().any(|line| line.trim() == command), "{name}: {commands}");
    }
    for name in ["ci", "nightly"] {
        let commands = commands_of(name).unwrap();
        assert_eq!(commands.trim(), "", "{name} must leave its commands to .ci/run");
    }
}

/// A hosted job runs one stage, and shows only its exit code.
#[test]
fn a_stage_that_could_not_run_does_not_pass() {
    let shell = Shell::new(&format!("mkdir -p a/.ci bin; cp {:?} a/.ci", root().join(".ci/run")));
    shell.ok("ln -s /bin/true bin/cc");
    let exit_code = |cargo: &str, stages: &str| {
        shell.run(&format!("ln -sf /bin/{cargo} bin/cargo; PATH=$PWD/bin:$PATH bash a/.ci/run {stages}")).0
    };
    assert_eq!(exit_code("true", "corpora"), 77);
    assert_eq!(exit_code("true", "format corpora"), 0);
    assert_eq!(exit_code("false", "format corpora"), 1);
}

/// Checks a file against the schema of the program that reads it, and returns its commands, one a line. `None` if
/// the test is skipped.
pub fn commands_in(file: &Path) -> Option<String> {
    if !python_modules(&["jsonschema", "yaml"]) || !has(Need::File(WHEELS), Path::new(WHEELS).exists()) {
        return None;
    }
    let read = root().join("tests/cli/project/examples/read.py");
    let output = tool("python3").arg(read).arg(file).arg(WHEELS).output().unwrap();
    let complaint = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{}: {complaint}", file.display());
    Some(String::from_utf8(output.stdout).unwrap())
}

/// Runs the command of an example, with the paths of this test.
fn run(command: &str, folder: &Path, backups: &Path, variable: &str, secret: &str) -> Output {
    let mut command = command.replace("/backups", backups.to_str().unwrap());
    for path in ["/etc/veritar/passphrase", "/run/secrets/veritar/passphrase"] {
        command = command.replace(path, &passphrase());
    }
    let mut shell = wrapper("sh");
    shell.args(["-c", &command]).current_dir(folder);
    shell.env("PATH", path_with_veritar());
    if !variable.is_empty() {
        shell.env(variable, secret.trim_end());
    }
    shell.output().unwrap()
}
