//! Healthy archives of programs that write many members, or an index beside the data, pass without a warning.

use support::archives::zstd;
use support::{program, run_with_paths, verify_file, verify_source, whole};
use veritar_core::code::Severity;
use veritar_testkit::gzip;
use veritar_testkit::products::{dtr, pack};
use veritar_verify::{Outcome, Verdict};

/// Program and arguments. `OUT` stands for the file to write and `IN` for the tar; without `OUT`, the program writes to
/// standard output.
const PACKERS: &[(&str, &str)] = &[
    ("gzip", "--rsyncable -c IN"),
    ("pigz", "-c -b 128 IN"),
    ("pigz", "-c -i --rsyncable IN"),
    ("bgzip", "-c IN"),
    ("dictzip", "-k IN"),
    ("pzstd", "-q -c IN"),
    ("zstd", "-q -c --rsyncable IN"),
    ("xz", "-c -T2 --block-size=20000 IN"),
    ("pixz", "IN OUT"),
    ("pixz", "-f 0.1 -0 IN OUT"),
    ("pixz", "-t IN OUT"),
    ("lbzip2", "-c -1 IN"),
    ("pbzip2", "-c -b1 IN"),
    ("plzip", "-c -B 100000 IN"),
    ("lz4", "-q -c IN"),
    ("lz4", "-q -c -BD -B4 IN"),
    ("tarlz", "-z -o OUT IN"),
];

#[track_caller]
fn assert_clean(name: &str, outcome: &Outcome) {
    let problems = outcome.findings.iter().filter(|finding| finding.severity > Severity::Info);
    let problems: Vec<_> = problems.filter(|finding| finding.code.id != "rule/not-encrypted").collect();
    assert!(problems.is_empty() && outcome.verdict == Verdict::Pass, "{name}: {:?}, {problems:#?}", outcome.verdict);
}

#[test]
fn archives_of_parallel_compressors_pass() {
    let folder = tempfile::tempdir().unwrap();
    let input = folder.path().join("in.tar");
    std::fs::write(&input, pack(&dtr())).unwrap();
    for (index, (name, arguments)) in PACKERS.iter().enumerate() {
        if !program(name) {
            continue;
        }
        let output = folder.path().join(format!("{index}.out"));
        let result = run_with_paths(name, arguments, &[("OUT", &output), ("IN", &input)]);
        assert!(result.status.success(), "{name} {arguments}: {result:?}");
        if *name == "dictzip" {
            // This program has no option for the output file.
            std::fs::rename(folder.path().join("in.tar.dz"), &output).unwrap();
        } else if !arguments.contains("OUT") {
            std::fs::write(&output, &result.stdout).unwrap();
        }
        for threads in [1, 2] {
            assert_clean(&format!("{name} {arguments}"), &verify_file(&output, threads));
        }
    }
}

/// A skippable zstd frame.
fn skippable(number: u8, content: &[u8]) -> Vec<u8> {
    let size = u32::try_from(content.len()).unwrap().to_le_bytes();
    [&[0x50 | number, 0x2A, 0x4D, 0x18], &size[..], content].concat()
}

#[test]
fn indexes_beside_the_data_are_accepted() {
    let tar = pack(&dtr());
    let (first, second) = tar.split_at(2_048);
    // The footer of eStargz: an empty member whose extra field holds the offset of the table of contents.
    let extra = b"SG\x16\x000000000000000000STARGZ";
    let header = [b"\x1F\x8B\x08\x04\0\0\0\0\0\xFF", &[26, 0][..], extra].concat();
    let footer = [&header[..], b"\x01\0\0\xFF\xFF", &[0; 8]].concat();
    assert_clean("eStargz", &verify_source("a.tar.gz", whole(&[gzip(first), gzip(second), footer].concat()), 1));
    // The seek table of seekable zstd, and the manifest of zstd:chunked.
    let seekable = [zstd(first), zstd(second), skippable(0xE, &[0; 25])].concat();
    assert_clean("seekable zstd", &verify_source("a.tar.zst", whole(&seekable), 1));
    let chunked = [zstd(&tar), skippable(0, b"{\"version\":1}"), skippable(0, &[7; 64])].concat();
    assert_clean("zstd:chunked", &verify_source("a.tar.zst", whole(&chunked), 1));
}
