//! Checks at the sizes of real sites, and beyond. An ordinary run uses smaller sizes than a nightly one.
//!
//! These tests find checks that stop at a cap, and runs that need more than 256 MiB of memory.

mod checksums;
mod losses;
mod rows;
mod skipped;

use serde_json::Value;
use support::shell::Shell;
use veritar_testkit::tarball::{Header, Tarball, octal};

/// Lets the kernel refuse more than 256 MiB.
const BOUNDED: &str = "ulimit -d 262144; export VERITAR_THREADS=2";

/// 1 January 2020.
const OLD: u64 = 1_577_836_800;

fn file(name: &str, content: &[u8], mtime: u64) -> Vec<u8> {
    let header = Header { name: name.as_bytes(), size: octal(content.len() as u64), mtime, ..Header::default() };
    Tarball::default().header(&header).content(content).0
}

/// Returns a name without digits, which could look like a date.
fn word(number: usize) -> String {
    format!("{number:06}").bytes().map(|digit| char::from(digit - b'0' + b'k')).collect()
}

/// Returns the exit code and the JSON report of a command.
fn report(shell: &Shell, command: &str) -> (i32, Value) {
    let (exit, out, errors) = shell.run(&format!("{BOUNDED}; {command} --format json"));
    (exit, serde_json::from_str(&out).unwrap_or_else(|_| panic!("{command}: {exit} {errors}")))
}

/// Returns one field of each finding whose code begins with `code`.
fn findings<'r>(subject: &'r Value, code: &str, field: &str) -> Vec<&'r str> {
    let all = subject["findings"].as_array().unwrap().iter().filter(|finding| finding["severity"] != "info");
    let with_code = all.filter(|finding| finding["code"].as_str().unwrap().starts_with(code));
    with_code.map(|finding| finding[field].as_str().unwrap()).collect()
}
