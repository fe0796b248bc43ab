//! A temporary directory in which tests run `veritar extract` and other programs.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use serde_json::Value;
use support::launch::{text, veritar_path, wrapper};
use support::scratch;
use tempfile::TempDir;

pub const MARKER: &str = "VERITAR-INCOMPLETE.txt";
pub const STAGING_PREFIX: &str = ".veritar-extract-";

/// Put this before a command to run it as the user and group 65534.
pub const AS_NOBODY: &str = "setpriv --reuid 65534 --regid 65534 --clear-groups";

/// An empty list of names or codes.
pub const NONE: [&str; 0] = [];

/// The build under test.
pub fn program_path() -> String {
    std::env::var("VERITAR_PROGRAM").unwrap_or_else(|_| veritar_path().to_owned())
}

pub struct Site(TempDir);

impl Site {
    /// A directory in memory, if possible. An extraction syncs its entire file system, so on a disk it would wait for
    /// everything that other tests have written.
    pub fn new() -> Self {
        tempfile::tempdir_in("/dev/shm").map_or_else(|_| Self::on_disk(), Self)
    }

    /// A directory for large files and for extended attributes, which a tmpfs may not support.
    pub fn on_disk() -> Self {
        Self(scratch())
    }

    pub fn root(&self) -> &Path {
        self.0.path()
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.root().join(name)
    }

    pub fn write(&self, name: &str, bytes: impl AsRef<[u8]>) {
        fs::write(self.path(name), bytes).unwrap();
    }

    #[track_caller]
    pub fn read(&self, name: &str) -> Vec<u8> {
        fs::read(self.path(name)).unwrap_or_else(|error| panic!("{name}: {error}"))
    }

    pub fn has(&self, name: &str) -> bool {
        self.path(name).symlink_metadata().is_ok()
    }

    /// Removes a directory if it exists.
    pub fn remove(&self, name: &str) {
        if fs::remove_dir_all(self.path(name)).is_err() && self.has(name) {
            self.shell(&format!("chmod -R u+rwx {name}; rm -r {name}"));
        }
    }

    /// The sorted names in a directory.
    pub fn names(&self, directory: &str) -> Vec<String> {
        let entries = fs::read_dir(self.path(directory)).unwrap();
        let mut names: Vec<String> = entries.map(|entry| entry.unwrap().file_name().display().to_string()).collect();
        names.sort();
        names
    }

    /// The sorted paths of everything below `directory` that is not itself a directory.
    pub fn files(&self, directory: &str) -> Vec<String> {
        let mut files = Vec::new();
        for name in self.names(directory) {
            let path = format!("{directory}/{name}");
            if self.path(&path).symlink_metadata().unwrap().is_dir() {
                files.extend(self.files(&path).into_iter().map(|file| format!("{name}/{file}")));
            } else {
                files.push(name);
            }
        }
        files.sort();
        files
    }

    /// The names of the staging directories in `directory`.
    pub fn staging(&self, directory: &str) -> Vec<String> {
        self.names(directory).into_iter().filter(|name| name.starts_with(STAGING_PREFIX)).collect()
    }

    /// A command that runs in this directory. In scripts, `$veritar` is the build under test.
    pub fn command(&self, program: &str) -> Command {
        let mut command = wrapper(program);
        command.current_dir(self.root()).env("veritar", program_path());
        command
    }

    /// Runs a script, which ends at its first failure.
    pub fn run(&self, script: &str) -> Run {
        Run::of(&self.command("bash").args(["-e", "-c", script]).output().unwrap())
    }

    /// Runs a script that must succeed.
    #[track_caller]
    pub fn shell(&self, script: &str) {
        let run = self.run(script);
        assert_eq!(run.code, Some(0), "{script}\n{}", run.text);
    }

    /// The command `veritar extract` with a JSON report. The arguments are split as by a shell.
    pub fn extract_command(&self, arguments: &str) -> Command {
        let mut command = self.command(&program_path());
        command.args(["extract", "--format", "json"]).args(shlex::split(arguments).unwrap());
        command
    }

    pub fn extract(&self, arguments: &str) -> Run {
        Run::of(&self.extract_command(arguments).output().unwrap())
    }

    /// Extracts the file `archive` from a pipe.
    pub fn extract_piped(&self, archive: &str, arguments: &str) -> Run {
        self.run(&format!("cat {archive} | \"$veritar\" extract --format json - {arguments}"))
    }
}

/// The result of a command.
pub struct Run {
    /// It is `None` after a signal has ended the process.
    pub code: Option<i32>,
    /// The standard output as JSON, or null.
    pub report: Value,
    /// Both outputs.
    pub text: String,
}

impl Run {
    pub fn of(output: &Output) -> Self {
        let report = serde_json::from_slice(&output.stdout).unwrap_or_default();
        Self { code: output.status.code(), report, text: text(output) }
    }

    /// Asserts the exit code, and the codes of all warnings and errors.
    #[track_caller]
    pub fn assert(&self, code: i32, findings: &[&str]) -> &Self {
        assert_eq!((self.code, self.problems().as_slice()), (Some(code), findings), "{}", self.text);
        self
    }

    /// The codes of the warnings and errors.
    pub fn problems(&self) -> Vec<&str> {
        let findings = self.report["findings"].as_array().into_iter().flatten();
        let problems = findings.filter(|finding| finding["severity"] != "info");
        problems.map(|finding| finding["code"].as_str().unwrap()).collect()
    }
}
