//! Counts the instructions of a verification with the default options, so that CI notices when it slowly gets slower.
//!
//! Unlike time, the count does not depend on the load of the machine. It does depend on the build, so the figures only
//! apply to that of `.ci/run` on x86-64. If a change or a new compiler moves them for a good reason, record new ones.

use support::launch::{veritar_path, wrapper};
use support::{Need, has, program, scratch};
use veritar_testkit::gzip;
use veritar_testkit::tarball::Tarball;

/// The recorded cost of verifying an archive with one small file.
const START: u64 = 25_300_000;
/// The recorded cost of each further small file.
const PER_FILE: u64 = 191_000;
/// The recorded cost of each further small gzip file.
const PER_GZIP_FILE: u64 = 264_000;
/// The recorded cost of each further row in an SQL dump.
const PER_ROW: u64 = 5_200;

/// A count may differ from the recorded one by this many percent.
const TOLERANCE_PERCENT: u64 = 10;

const FILES: u64 = 300;
const ROWS: u64 = 5000;

fn instructions(name: &str, content: &[u8]) -> u64 {
    let directory = scratch();
    std::fs::write(directory.path().join(name), content).unwrap();
    let mut valgrind = wrapper("valgrind");
    valgrind
        .args(["--tool=callgrind", "--demangle=no", "--separate-recs=1", veritar_path()])
        .current_dir(directory.path());
    let output = valgrind.args(["verify", "--allow-unknown", "--threads", "1", name]).output().unwrap();

    let stderr = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.success(), "{stderr}");
    let (_, count) = stderr.lines().find_map(|line| line.split_once("Collected : ")).unwrap();
    count.trim().parse().unwrap()
}

fn files(count: u64, suffix: &str, content: &[u8]) -> Vec<u8> {
    let path = |index: u64| format!("vol-{}/dir{}/file{index}.{suffix}", index % 3, index % 10);
    (0..count).fold(Tarball::default(), |tar, index| tar.file(&path(index), content)).end()
}

fn dump(rows: u64) -> Vec<u8> {
    let rows = "INSERT INTO public.orders VALUES (1, 'bread', 2.50, NULL);\n".repeat(rows as usize);
    format!("-- PostgreSQL database dump\n{rows}-- PostgreSQL database dump complete\n").into_bytes()
}

#[test]
fn default_verification_costs_the_recorded_instructions() {
    let is_ci = std::env::var_os("VERITAR_COUNT_INSTRUCTIONS").is_some();
    if !has(Need::CiBuild, is_ci && cfg!(target_arch = "x86_64")) {
        return;
    }
    if !program("valgrind") {
        return;
    }

    let text = format!("[{}0]\n", "\"a line of text\",\n".repeat(40)).into_bytes();
    let start = instructions("a.tar", &files(1, "json", &text));
    let plain = instructions("a.tar", &files(1 + FILES, "json", &text));
    let compressed = instructions("a.tar", &files(1 + FILES, "json.gz", &gzip(&text)));
    let rows = instructions("a.sql", &dump(2 * ROWS)) - instructions("a.sql", &dump(ROWS));

    let costs = [
        ("START", start, START),
        ("PER_FILE", (plain - start) / FILES, PER_FILE),
        ("PER_GZIP_FILE", (compressed - start) / FILES, PER_GZIP_FILE),
        ("PER_ROW", rows / ROWS, PER_ROW),
    ];
    let is_close =
        |(_, counted, recorded): &(&str, u64, u64)| counted.abs_diff(*recorded) * 100 <= recorded * TOLERANCE_PERCENT;
    assert!(costs.iter().all(is_close), "name, counted and recorded instructions: {costs:?}");
}
