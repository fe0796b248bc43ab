//! Runs a part of a test in another process, for code that must be traced or killed, or that reads its environment.
//!
//! The other process is the test program itself, started for the same test. There, [`Subprocess::new`] does the work
//! and exits. So the part needs no entry point of its own, which would count as a test without checking anything.

use std::process::{Command, Output};

use crate::launch::{text, tool};

/// Passes the argument to the subprocess, and tells it that it is one.
const ARGUMENT: &str = "VERITAR_TEST_SUBPROCESS";

/// The subprocess prints this last. Without it, a program that found no test to run would look successful.
const FINISHED: &str = "the subprocess has finished";

#[derive(Clone)]
pub struct Subprocess {
    test: String,
}

impl Subprocess {
    /// This must be the first statement of a test, because the subprocess repeats everything before it.
    pub fn new(work: fn(&str)) -> Self {
        if let Ok(argument) = std::env::var(ARGUMENT) {
            work(&argument);
            println!("{FINISHED}");
            std::process::exit(0);
        }
        // The harness names each thread after its test.
        Self { test: std::thread::current().name().unwrap().to_owned() }
    }

    /// A command that passes `argument` to the work.
    pub fn command(&self, argument: &str) -> Command {
        self.started_by(tool("env"), argument)
    }

    /// The same for a `launcher` such as strace, whose last arguments are the program to run.
    pub fn started_by(&self, mut launcher: Command, argument: &str) -> Command {
        launcher.arg(std::env::current_exe().unwrap()).arg(&self.test);
        launcher.args(["--exact", "--include-ignored", "--nocapture", "--test-threads=1"]).env(ARGUMENT, argument);
        launcher
    }

    /// Asserts that the work ran to its end, and returns what it printed.
    #[track_caller]
    pub fn assert_finished(output: &Output) -> String {
        let printed = text(output);
        assert!(output.status.success() && printed.contains(FINISHED), "{printed}");
        printed
    }
}
