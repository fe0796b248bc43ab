//! zstd, xz, bzip2, lzip, lz4 and compress, compared with the programs that write them and with their test suites.

use std::collections::BTreeSet;
use std::io::Write as _;
use std::path::Path;
use std::process::Stdio;

use support::launch::tool;
use support::shell::Shell;
use support::{by_tier, corpora, corpus, pieces, program, sampled, secrets, whole};
use veritar_core::Limits;
use veritar_core::code::{self, Severity};
use veritar_envelope::{Integrity, LayerOptions, LayerReport, Unwrapped, open_layers};
use veritar_io::Source;
use veritar_testkit::products::{self, pack};
use veritar_verify::{Outcome, Verdict};

/// The content inside all layers, and their reports.
fn read_layers(source: Box<dyn Source>, threads: usize, limits: &Limits) -> (Vec<u8>, Vec<LayerReport>) {
    match open_layers(source, &LayerOptions { threads, ..LayerOptions::within(limits) }, &mut secrets()).unwrap() {
        Unwrapped::Unreadable(reports) => (Vec::new(), reports),
        Unwrapped::Readable(mut stack) => {
            let mut content = Vec::new();
            while let Some(chunk) = stack.layer.take(usize::MAX).unwrap() {
                content.extend_from_slice(&chunk.bytes);
            }
            (content, stack.layer.close().unwrap())
        }
    }
}

/// The same for `bytes`, which must not depend on chunks and threads.
fn read(bytes: &[u8]) -> (Vec<u8>, Vec<LayerReport>) {
    let limits = Limits::default();
    let expected = read_layers(whole(bytes), 1, &limits);
    let smallest: &[usize] = if bytes.len() > 20_000 { &[509] } else { &[1] };
    for (sizes, threads) in [(smallest, 1), (&[511, 2, 513][..], 2), (&[4096, 70_000], 1), (&[100_000], 2)] {
        let again = read_layers(pieces(bytes, sizes), threads, &limits);
        assert_eq!(again.1, expected.1, "in pieces of {sizes:?} on {threads} threads");
        assert!(again.0 == expected.0, "other content in pieces of {sizes:?} on {threads} threads");
    }
    expected
}

fn codes(report: &LayerReport, severity: Severity) -> BTreeSet<&'static str> {
    report.findings.iter().filter(|finding| finding.severity == severity).map(|finding| finding.code.id).collect()
}

fn detail<'a>(report: &'a LayerReport, name: &str) -> &'a str {
    let detail = report.details.iter().find(|(key, _)| *key == name);
    &detail.unwrap_or_else(|| panic!("no {name} in {:?}", report.details)).1
}

/// The output of a program for `input`; `None` if it fails.
fn run(name: &str, arguments: &[&str], input: &[u8]) -> Option<Vec<u8>> {
    let mut child =
        tool(name).args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    let mut stdin = child.stdin.take().unwrap();
    let input = input.to_vec();
    // A program that fails does not read all of its input.
    let writer = std::thread::spawn(move || drop(stdin.write_all(&input)));
    let output = child.wait_with_output().unwrap();
    writer.join().unwrap();
    output.status.success().then_some(output.stdout)
}

/// Contents that compressors treat differently: empty, one byte, text, runs, noise, and more than any buffer.
fn contents() -> Vec<(&'static str, Vec<u8>)> {
    let mut state = 0x2545_F491_4F6C_DD1D_u64;
    let mut noise = || {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        state.to_le_bytes()[3]
    };
    let random: Vec<u8> = (0..300_000).map(|_| noise()).collect();
    let text: Vec<u8> =
        (0..12_000_u32).flat_map(|line| format!("line {} of {}\n", line % 977, line).into_bytes()).collect();
    let mixed: Vec<u8> =
        (0..700_000_u32).map(|at| if at / 30_000 % 3 == 0 { noise() } else { (at / 97) as u8 }).collect();
    vec![
        ("nothing", Vec::new()),
        ("a byte", vec![b'a']),
        ("an archive", pack(&products::dtr())),
        ("text", text),
        ("zeros", vec![0; 600_000]),
        ("noise", random),
        ("mixed", mixed),
    ]
}

#[test]
fn output_of_compressors_is_decompressed() {
    let commands: &[(&str, &[&str], &str)] = &[
        ("zstd", &["-q", "-c"], "zstd"),
        ("zstd", &["-q", "-c", "-19", "--long=27"], "zstd"),
        ("zstd", &["-q", "-c", "-1", "--no-check"], "zstd"),
        ("zstd", &["-q", "-c", "--fast=50"], "zstd"),
        ("pzstd", &["-q", "-c", "-p", "2"], "zstd"),
        ("xz", &["-c", "-T1"], "xz"),
        ("xz", &["-c", "-9e", "-Csha256"], "xz"),
        ("xz", &["-c", "-0", "-Ccrc32"], "xz"),
        ("xz", &["-c", "-Cnone"], "xz"),
        ("xz", &["-c", "-T2", "--block-size=65536"], "xz"),
        ("xz", &["-c", "--x86", "--delta=dist=4", "--lzma2=preset=1"], "xz"),
        ("xz", &["-c", "--arm64", "--lzma2=preset=0,lc=0,lp=2"], "xz"),
        ("bzip2", &["-c"], "bzip2"),
        ("bzip2", &["-c", "-1"], "bzip2"),
        ("pbzip2", &["-c", "-p2", "-b1"], "bzip2"),
        ("lzip", &["-c"], "lzip"),
        ("lzip", &["-c", "-0", "-b", "100000"], "lzip"),
        ("plzip", &["-c", "-n2", "-B", "100000"], "lzip"),
        ("lz4", &["-q", "-c"], "lz4"),
        ("lz4", &["-q", "-c", "-9", "-B4", "-BD", "-BX"], "lz4"),
        ("lz4", &["-q", "-c", "-B5", "-BD", "--no-frame-crc"], "lz4"),
        ("lz4", &["-q", "-c", "-l"], "lz4"),
        ("zstd", &["-q", "-c", "--format=lz4"], "lz4"),
        ("compress", &["-c", "-f"], "compress"),
        ("compress", &["-c", "-f", "-b", "12"], "compress"),
        ("compress", &["-c", "-f", "-b", "10"], "compress"),
    ];
    let contents = contents();
    for (row, (name, arguments, format)) in sampled(2, commands).enumerate() {
        if !program(name) {
            continue;
        }
        for (what, expected) in sampled(3, &contents[by_tier(row % 3, 0)..]).cloned() {
            let Some(packed) = run(name, arguments, &expected) else { panic!("{name} {arguments:?} on {what}") };
            // ncompress and pbzip2 may write nothing for an empty input.
            if packed.is_empty() {
                continue;
            }
            let (content, reports) = read(&packed);
            let case = format!("{name} {arguments:?} on {what}");
            let [report] = reports.as_slice() else { panic!("{case}: {} layers", reports.len()) };
            assert_eq!(report.format.as_str(), *format, "{case}");
            assert!(
                content == expected,
                "{case}: {} bytes, not {}: {:?}",
                content.len(),
                expected.len(),
                report.findings
            );
            let has_no_check = *format == "compress"
                || arguments.iter().any(|word| ["--no-check", "-Cnone", "--no-frame-crc", "-l"].contains(word));
            let is_warned = has_no_check && (!expected.is_empty() || *format == "compress");
            assert_eq!(report.integrity, if is_warned { Integrity::Absent } else { Integrity::Verified }, "{case}");
            let count = match *format {
                "zstd" | "lz4" => "frames",
                "lzip" => "members",
                "compress" => "bits",
                _ => "streams",
            };
            assert_ne!(detail(report, count), "0", "{case}");
            let warnings = BTreeSet::from_iter(is_warned.then_some(code::COMPRESSED_NO_CHECK.id));
            assert_eq!(codes(report, Severity::Warning), warnings, "{case}");
            assert_eq!(codes(report, Severity::Error), BTreeSet::new(), "{case}");
            assert_eq!(
                (report.input_bytes, report.output_bytes),
                (packed.len() as u64, expected.len() as u64),
                "{case}"
            );
        }
    }
}

/// The names and contents of all files in a folder.
fn files(folder: &Path) -> Vec<(String, Vec<u8>)> {
    let mut files: Vec<_> = std::fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .map(|path| (path.file_name().unwrap().to_str().unwrap().to_owned(), std::fs::read(&path).unwrap()))
        .collect();
    files.sort();
    files
}

fn verify(name: &str, bytes: &[u8]) -> Outcome {
    support::verify_source(name, whole(bytes), 1)
}

#[test]
#[ignore = "needs the test files of other projects"]
fn corpora_xz_test_suite_is_judged_as_its_file_names_say() {
    let corpora = corpora();
    let has_xz = program("xz");
    let (mut good, mut bad, mut unsupported) = (0, 0, 0);
    for (name, bytes) in files(&corpora.join("xz")) {
        // .lzma has no magic, so it is not recognised.
        if name == "README" || name.ends_with(".lzma") {
            continue;
        }
        let (content, reports) = read(&bytes);
        let errors: Vec<_> = reports
            .iter()
            .flat_map(|report| &report.findings)
            .filter(|finding| finding.severity == Severity::Error)
            .map(|finding| finding.code)
            .collect();
        if name.starts_with("good-") {
            good += 1;
            let [report] = reports.as_slice() else { panic!("{name}: {reports:?}") };
            let has_no_check = name.contains("check-none");
            assert_eq!(
                report.integrity,
                if has_no_check { Integrity::Absent } else { Integrity::Verified },
                "{name}: {report:?}"
            );
            // lzip allows trailing data; veritar reports it as for any other format.
            let has_trailing_data = name.contains("-trailing-");
            assert_eq!(errors, if has_trailing_data { vec![&code::COMPRESSED_TRAILING] } else { vec![] }, "{name}");
            if has_xz {
                let arguments: &[&str] = if name.ends_with(".lz") { &["-dc", "-Flzip"] } else { &["-dc"] };
                if let Some(expected) = run("xz", arguments, &bytes) {
                    assert!(content == expected, "{name}: {} bytes, not {}", content.len(), expected.len());
                } else {
                    assert!(name.contains("-v0"), "xz itself fails on {name}");
                }
            }
        } else if name.starts_with("bad-") {
            bad += 1;
            let outcome = verify(&name, &bytes);
            assert_ne!(outcome.verdict, Verdict::Pass, "{name}");
            // With a wrong magic, the format is not recognised. In all others, the damage itself is reported.
            let is_unknown =
                ["bad-0-header_magic.xz", "bad-1-v1-magic-1.lz", "bad-1-v1-magic-2.lz"].contains(&name.as_str());
            assert_eq!(reports.is_empty(), is_unknown, "{name}");
            assert!(
                is_unknown || errors.iter().any(|code| code.on_error == code::OnError::Fail),
                "{name}: {reports:?}"
            );
        } else {
            unsupported += 1;
            assert!(name.starts_with("unsupported-"), "{name}");
            let outcome = verify(&name, &bytes);
            if name == "unsupported-check.xz" {
                assert_eq!(errors, [&code::COMPRESSED_CHECK_UNKNOWN], "{name}");
                assert_eq!(reports[0].integrity, Integrity::Unchecked, "{name}");
                assert_eq!(content, b"Hello\nWorld!\n", "{name}");
            } else {
                assert_eq!(outcome.verdict, Verdict::Inconclusive, "{name}: {:?}", outcome.findings);
                let is_lzip = name.ends_with(".lz");
                let expected = if is_lzip { &code::SOURCE_UNRECOGNISED } else { &code::WRAPPER_UNSUPPORTED };
                let codes: Vec<_> = outcome.findings.iter().map(|finding| finding.code).collect();
                assert_eq!(codes, [expected], "{name}");
            }
        }
    }
    assert!((good, bad, unsupported) == (30, 53, 6), "{good} good, {bad} bad, {unsupported} unsupported");
}

#[test]
#[ignore = "needs the test files of other projects"]
fn corpora_zstd_test_suite_is_judged_as_its_folders_say() {
    let corpora = corpora();
    let folder = corpora.join("zstd");
    let has_zstd = program("zstd");
    for (name, bytes) in files(&folder.join("golden-decompression")) {
        let (content, reports) = read(&bytes);
        assert_eq!(codes(&reports[0], Severity::Error), BTreeSet::new(), "{name}: {reports:?}");
        if has_zstd {
            match run("zstd", &["-dcq"], &bytes) {
                Some(expected) => assert!(content == expected, "{name}"),
                // zstd 1.5.4 fails on a sequence count of zero in two bytes.
                None => assert_eq!(name, "zeroSeq_2B.zst"),
            }
        }
    }
    // Not compared with zstd 1.5.4, which reads all three.
    for (name, bytes) in files(&folder.join("golden-decompression-errors")) {
        let (_, reports) = read(&bytes);
        assert_eq!(reports[0].integrity, Integrity::Failed, "{name}: {reports:?}");
        assert_eq!(codes(&reports[0], Severity::Error).len(), 1, "{name}: {reports:?}");
    }
    if has_zstd {
        let dictionary = folder.join("golden-dictionaries/http-dict-missing-symbols");
        let content = std::fs::read(folder.join("golden-compression/http")).unwrap();
        let packed = run("zstd", &["-qc", "-D", dictionary.to_str().unwrap()], &content).unwrap();
        let outcome = verify("http.zst", &packed);
        assert_eq!(outcome.verdict, Verdict::Inconclusive);
        let codes: Vec<_> = outcome.findings.iter().map(|finding| finding.code).collect();
        assert_eq!(codes, [&code::WRAPPER_UNSUPPORTED], "{:?}", outcome.findings);
        assert!(outcome.findings[0].message.contains("dictionary "), "{}", outcome.findings[0].message);
    }
}

/// The compressed archives of the corpus, by suffix.
fn compressed_archives() -> Vec<(&'static str, Vec<u8>)> {
    [".tar.zst", ".tar.xz", ".tar.bz2", ".tar.lz", ".tar.lz4", ".tar.Z", "-no-check.tar.zst", "-no-check.tar.xz"]
        .into_iter()
        .map(|suffix| (suffix, veritar_testkit::compressed::kept(suffix)))
        .collect()
}

#[test]
fn truncated_files_never_pass() {
    let limits = Limits::default();
    for (name, bytes) in compressed_archives() {
        // Less than a magic is not recognised. In compress, only truncation inside a code can be detected.
        for end in (10..bytes.len()).step_by(by_tier(13, 1)) {
            let (_, reports) = read_layers(whole(&bytes[..end]), 1, &limits);
            let [report] = reports.as_slice() else { panic!("{name} cut to {end} bytes: {reports:?}") };
            if name != ".tar.Z" {
                assert_eq!(report.integrity, Integrity::Failed, "{name} cut to {end} bytes: {report:?}");
                assert_eq!(
                    codes(report, Severity::Error),
                    ["compressed/truncated"].into(),
                    "{name} cut to {end} bytes"
                );
            }
            // The layer has failed already. That the verdict follows takes longer to see.
            if end % 5 == 0 {
                let outcome = verify(name, &bytes[..end]);
                assert_ne!(outcome.verdict, Verdict::Pass, "{name} cut to {end} bytes: {:?}", outcome.findings);
            }
        }
    }
}

/// Whether a flipped bit in this byte may go unnoticed, because no check covers it and the content stays the same. In
/// zstd: the unused bit of the frame header, and entropy tables, which also describe symbols that do not occur. In
/// bzip2: the block size, and the tables likewise. In lzip: the dictionary size, which may be larger than needed. In
/// lz4: references to earlier content, which may be the same in two places.
fn may_be_unused(name: &str, offset: usize) -> bool {
    match name {
        ".tar.zst" => offset == 4 || offset > 7,
        ".tar.bz2" => offset == 3 || offset > 10,
        ".tar.lz" => offset == 5,
        ".tar.lz4" => offset > 10,
        _ => false,
    }
}

#[test]
fn flipped_bits_never_change_verified_content() {
    let limits = Limits::default();
    let expected = std::fs::read(corpus().join("good/dtr-2.9.4-metadata.tar")).unwrap();
    let mut unnoticed = Vec::new();
    for (name, bytes) in
        compressed_archives().into_iter().filter(|(name, _)| *name != ".tar.Z" && !name.starts_with("-no"))
    {
        for offset in 0..bytes.len() {
            for bit in (offset % by_tier(8, 1)..8).step_by(by_tier(8, 1)) {
                let mut bytes = bytes.clone();
                bytes[offset] ^= 1 << bit;
                let (content, reports) = read_layers(whole(&bytes), 1, &limits);
                // With another magic, the format is not recognised.
                let [report] = reports.as_slice() else { continue };
                let is_clean = report.integrity == Integrity::Verified && codes(report, Severity::Error).is_empty();
                if is_clean && (content != expected || !may_be_unused(name, offset)) {
                    unnoticed.push((name, offset, bit, content == expected));
                }
            }
        }
    }
    assert!(unnoticed.is_empty(), "{unnoticed:?}");
}

#[test]
#[ignore = "nightly: needs a large input"]
fn a_million_empty_members_are_read_with_few_findings() {
    let lzip = empty_lzip_member();
    for (name, empty, times) in [
        ("zstd", b"\x28\xb5\x2f\xfd\x20\x00\x01\x00\x00".to_vec(), 100_000),
        ("lz4", b"\x04\x22\x4d\x18\x60\x40\x82\x00\x00\x00\x00".to_vec(), 100_000),
        ("skippable", b"\x50\x2a\x4d\x18\x00\x00\x00\x00".to_vec(), 1_000_000),
        ("bzip2", b"BZh9\x17\x72\x45\x38\x50\x90\x00\x00\x00\x00".to_vec(), 1_000_000),
        ("lzip", lzip, 2_000),
    ] {
        let bytes = empty.repeat(times);
        let (content, reports) = read_layers(whole(&bytes), 1, &Limits::default());
        assert!(content.is_empty());
        assert!(reports[0].findings.len() <= 101, "{name}: {} findings", reports[0].findings.len());
    }
}

fn empty_lzip_member() -> Vec<u8> {
    if !program("lzip") {
        return b"LZIP\x01\x0c\x00\x83\xff\xfb\xff\xff\xc0\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x24\x00\x00\x00\x00\x00\x00\x00".to_vec();
    }
    run("lzip", &["-c"], b"").unwrap()
}

#[test]
#[ignore = "nightly: needs a large input"]
fn bombs_of_any_format_stop_at_the_ratio_limit() {
    let mut limits = Limits::default();
    limits.ratio_after_bytes = 1 << 18;
    for (name, arguments) in
        [("zstd", &["-qc"][..]), ("xz", &["-c", "-1"]), ("lzip", &["-c", "-0"]), ("bzip2", &["-c"])]
    {
        if !program(name) {
            continue;
        }
        let packed = run(name, arguments, &vec![0; 64 << 20]).unwrap();
        let (content, reports) = read_layers(whole(&packed), 1, &limits);
        assert_eq!(codes(&reports[0], Severity::Error), [code::LIMIT_REACHED.id].into(), "{name}");
        assert!(content.len() < 32 << 20, "{name}: {} bytes", content.len());
        assert_eq!(read_layers(pieces(&packed, &[7, 1000]), 1, &limits).1, reports, "{name}");
    }
}

#[test]
fn the_checksum_of_a_gzip_header_is_checked_as_by_gzip() {
    let shell = Shell::new("seq 99 > data; tar -c data | gzip -n > plain.tgz");
    let plain = shell.read("plain.tgz");
    // The flag FHCRC announces the lower half of the header's CRC-32 (RFC 1952, section 2.3.1).
    let mut header = plain[..10].to_vec();
    header[3] |= 2;
    let mut crc = flate2::Crc::new();
    crc.update(&header);

    for (checksum, expected) in [(crc.sum(), 0), (crc.sum() ^ 1, 1)] {
        shell.write("a.tgz", &[&header[..], &checksum.to_le_bytes()[..2], &plain[10..]].concat());
        assert_eq!(shell.run("gzip -t a.tgz").0, expected);
        assert_eq!(shell.run("veritar verify --allow-unknown a.tgz").0, expected);
    }
}
