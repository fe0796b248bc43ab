//! From six threads on, several of them decode gzip. Reports must stay the same.

use std::io::Write as _;

use flate2::write::DeflateEncoder;
use flate2::{Compression, Crc};
use serde_json::Value;
use support::archives::{quick_gzip, tar_of_logs};
use support::corpus;
use support::launch::veritar;

const MIB: usize = 1 << 20;

/// The report of the program on the archive, which must be the same with all of `threads`.
fn same_report(case: &str, archive: &[u8], arguments: &[&str], threads: &[&str]) -> Value {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, archive).unwrap();
    let report = |threads: &&str| {
        let mut command = veritar();
        command.args(["verify", "--format", "jsonl", "--at", "2030-01-01", "--threads", threads]).args(arguments);
        let output = command.arg(file.path()).output().unwrap();
        let mut report: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{case}: {output:?}"));
        report["seconds"].take();
        (output.status.code(), report)
    };
    let expected = report(&"1");
    threads.iter().for_each(|threads| assert_eq!(report(threads), expected, "{case} on {threads} threads"));
    expected.1
}

#[test]
fn large_gzip_files_have_the_same_report_on_all_threads() {
    let good = quick_gzip(&tar_of_logs(3 * MIB + 200_000));
    let with_zeros = [&good[..2 * MIB + 409_600], &[0; 8192], &good[2 * MIB + 417_792..]].concat();
    for (case, archive, code) in [
        ("intact", &good[..], None),
        ("cut", &good[..3 * MIB], Some("gzip/truncated")),
        ("two pages lost", &with_zeros, Some("mangled/zeros")),
    ] {
        let report = same_report(case, archive, &["--rules", "none"], &["8"]);
        assert_eq!(report["verdict"], if code.is_some() { "fail" } else { "pass" }, "{case}");
        let findings = report["findings"].as_array().unwrap();
        assert!(code.is_none_or(|code| findings.iter().any(|finding| finding["code"] == code)), "{case}: {report}");
    }
}

/// gzip with empty blocks, so that all of `content` after the first window lies in the second megabyte, which another
/// thread decodes.
fn stretched(content: &[u8]) -> Vec<u8> {
    let mut encoder = DeflateEncoder::new(vec![0x1F, 0x8B, 8, 0, 0, 0, 0, 0, 0, 3], Compression::new(6));
    let (window, rest) = content.split_at(content.len().min(32 << 10));
    for (part, end) in [(window, MIB + 100), (rest, 2 * MIB + 100)] {
        encoder.write_all(part).unwrap();
        encoder.flush().unwrap();
        let file = encoder.get_mut();
        file.extend([0, 0, 0, 0xFF, 0xFF].repeat(end.saturating_sub(file.len()) / 5));
    }
    let mut crc = Crc::new();
    crc.update(content);
    [&encoder.finish().unwrap()[..], &crc.sum().to_le_bytes(), &crc.amount().to_le_bytes()].concat()
}

#[test]
#[ignore = "nightly: runs the program eight times for each file of the corpus"]
fn the_corpus_has_the_same_reports_on_all_threads() {
    let passphrase = corpus().join("passphrase");
    let arguments = ["--passphrase-file", passphrase.to_str().unwrap()];
    let files =
        ["good", "odd", "bad", "kept"].iter().flat_map(|folder| std::fs::read_dir(corpus().join(folder)).unwrap());
    let mut large = 0;
    for path in files.map(|entry| entry.unwrap().path()) {
        if !path.is_file() || path.extension().is_some_and(|extension| extension == "expect") {
            continue;
        }
        let (case, archive) = (path.display().to_string(), std::fs::read(&path).unwrap());
        same_report(&case, &archive, &arguments, &["2", "4", "8"]);
        // No file of the corpus is large enough for a second thread.
        let mut content = Vec::new();
        let mut decoder = std::io::Read::take(flate2::read::MultiGzDecoder::new(&archive[..]), 4 << 20);
        let is_gzip = std::io::copy(&mut decoder, &mut content).is_ok_and(|bytes| bytes < 4 << 20);
        let content = if is_gzip { content } else { archive };
        if content.len() > 32 << 10 {
            large += 1;
            same_report(&format!("{case}, stretched"), &stretched(&content), &arguments, &["2", "4", "8"]);
        }
    }
    assert!(large > 20, "{large}");
}
