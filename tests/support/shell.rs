//! A folder in which tests run veritar and other programs by the shell.

use serde_json::Value;
use tempfile::TempDir;

use crate::launch::{path_with_veritar, wrapper};
use crate::programs::fixtures;
use crate::scratch;

pub struct Shell(TempDir);

impl Shell {
    /// An empty folder after `setup` has run in it.
    pub fn new(setup: &str) -> Self {
        let shell = Self(scratch());
        shell.ok(setup);
        shell
    }

    /// The exit code, standard output and standard error of a script, which ends at its first failure.
    pub fn run(&self, script: &str) -> (i32, String, String) {
        let mut command = wrapper("bash");
        command.args(["-e", "-o", "pipefail", "-c", script]).current_dir(self.0.path());
        command.env("PATH", path_with_veritar()).env("HOME", self.0.path()).env_remove("XDG_CONFIG_HOME");
        command.env("TEST_FIXTURES", fixtures());
        let output = command.output().unwrap();
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        (output.status.code().unwrap(), text(&output.stdout), text(&output.stderr))
    }

    /// The output of a script that must succeed.
    #[track_caller]
    pub fn ok(&self, script: &str) -> String {
        let (code, out, error) = self.run(script);
        assert_eq!(code, 0, "{script}\n{out}{error}");
        out
    }

    /// The output of a script that must end with `code`, and print all of `words` on standard error.
    #[track_caller]
    pub fn fails(&self, script: &str, code: i32, words: &[&str]) -> String {
        let (exit, out, error) = self.run(script);
        assert!(exit == code && words.iter().all(|word| error.contains(word)), "{script}: {exit}\n{out}{error}");
        out
    }

    /// The lines of JSON that a script prints.
    #[track_caller]
    pub fn lines(&self, script: &str) -> Vec<Value> {
        self.ok(script).lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    pub fn read(&self, name: &str) -> Vec<u8> {
        std::fs::read(self.0.path().join(name)).unwrap()
    }

    pub fn write(&self, name: &str, bytes: &[u8]) {
        std::fs::write(self.0.path().join(name), bytes).unwrap();
    }
}

/// Kills veritar, which is the parent of the shell, after the output was created.
pub const CRASH: &str = "mkdir dump; echo secret > dump/rows; kill -9 $PPID";
