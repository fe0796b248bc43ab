//! A user's rules only add checks, and the vendor's check has a name.

mod additions;
mod content;
mod keys;
mod monotony;
mod parent_directory;
mod sites;
mod vendor;

use serde_json::Value;
use support::at;
use support::shell::Shell;

/// A directory with a link to the corpus and the target directory `b`, after `setup` has run in it.
fn with_corpus(setup: &str) -> Shell {
    Shell::new(&format!("umask 077; mkdir b; ln -s {} corpus; {setup}", at("")))
}

/// Returns the exit code of `veritar verify`, and the record of the only archive.
fn verify(shell: &Shell, arguments: &str) -> (i32, Value) {
    let (code, out, error) = shell.run(&format!("veritar verify --format jsonl {arguments}"));
    (code, serde_json::from_str(&out).unwrap_or_else(|_| panic!("{arguments}\n{out}{error}")))
}

/// Returns the errors and warnings as `severity code`, apart from the advice to encrypt.
fn problems(record: &Value) -> Vec<String> {
    let mut problems = Vec::new();
    for finding in record["findings"].as_array().unwrap() {
        let (severity, code) = (finding["severity"].as_str().unwrap(), finding["code"].as_str().unwrap());
        if severity != "info" && code != "rule/not-encrypted" {
            problems.push(format!("{severity} {code}"));
        }
    }
    problems
}

fn rule_sets(record: &Value) -> Vec<&str> {
    record["rules"].as_array().unwrap().iter().map(|set| set["id"].as_str().unwrap()).collect()
}

#[track_caller]
fn assert_result(shell: &Shell, arguments: &str, code: i32, expected: &[&str]) {
    let (exit, record) = verify(shell, arguments);
    assert!(exit == code && problems(&record) == expected, "{arguments}: exit {exit}, {:#}", record["findings"]);
}
