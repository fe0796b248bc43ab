//! zip archives, compared with the programs that write and read them.

use std::io::Write as _;
use std::process::Stdio;

use support::launch::tool;
use support::random::Random;
use support::samples::site;
use support::shell::Shell;
use support::{allowing_unknown, by_tier, corpora, finding_codes, pieces, program, scratch, secrets, whole};
use veritar::{Archive, Verdict, VerifyOptions, verify};
use veritar_io::Source;
use veritar_testkit::products::{containers, databases};
use veritar_verify::Outcome;

const TREE: &str = "mkdir -p t/d/e; seq 20000 > t/d/numbers; echo secret > t/key; chmod 600 t/key; : > t/empty";

const STORED: u16 = 0;
const DEFLATE: u16 = 8;
const ZSTD: u16 = 93;

/// The records of one member, written as APPNOTE.TXT describes them.
#[derive(Clone)]
struct Member {
    local: Vec<u8>,
    /// The fields of the central entry before the offset, and the name after it.
    central: (Vec<u8>, Vec<u8>),
}

fn le_32(number: usize) -> [u8; 4] {
    u32::try_from(number).unwrap().to_le_bytes()
}

impl Member {
    /// With `is_streamed`, the checksum and the sizes follow the data.
    fn new(name: &[u8], content: &[u8], method: u16, is_streamed: bool) -> Self {
        let data = match method {
            DEFLATE => {
                let mut encoder = flate2::write::DeflateEncoder::new(Vec::new(), flate2::Compression::fast());
                encoder.write_all(content).unwrap();
                encoder.finish().unwrap()
            }
            // This is a frame with a window of 128 KiB and one raw block (RFC 8878).
            ZSTD => [b"\x28\xB5\x2F\xFD\x00\x38", &le_32(content.len() << 3 | 1)[..3], content].concat(),
            _ => content.to_vec(),
        };
        let mut crc = flate2::Crc::new();
        crc.update(content);
        let sums = [crc.sum().to_le_bytes(), le_32(data.len()), le_32(content.len())].concat();
        let start = [&[20, 0, if is_streamed { 8 } else { 0 }, 0], &method.to_le_bytes()[..], &[0, 0, 0x21, 0x50]];
        let common = |sums: &[u8]| [&start.concat(), sums, &le_32(name.len())].concat();
        let (before, after) =
            if is_streamed { (vec![0; 12], [b"PK\x07\x08", &sums[..]].concat()) } else { (sums.clone(), Vec::new()) };
        Self {
            local: [b"PK\x03\x04", &common(&before)[..], name, &data, &after].concat(),
            central: ([b"PK\x01\x02\x14\0", &common(&sums)[..], &[0; 10]].concat(), name.to_vec()),
        }
    }
}

/// Appends a central directory to `body`. It lists each of the `entries` at the given offset.
fn with_directory(body: &[u8], entries: &[(&Member, usize)]) -> Vec<u8> {
    let record =
        |(member, offset): &(&Member, usize)| [&member.central.0, &le_32(*offset)[..], &member.central.1].concat();
    let directory: Vec<u8> = entries.iter().flat_map(record).collect();
    let count = &le_32(entries.len())[..2];
    [body, &directory, b"PK\x05\x06\0\0\0\0", count, count, &le_32(directory.len()), &le_32(body.len()), &[0; 2]]
        .concat()
}

fn zip(members: &[Member]) -> Vec<u8> {
    let (mut body, mut entries) = (Vec::new(), Vec::new());
    for member in members {
        entries.push((member, body.len()));
        body.extend_from_slice(&member.local);
    }
    with_directory(&body, &entries)
}

/// A zip archive with one deflated file.
pub fn zip_of(name: &str, content: &[u8]) -> Vec<u8> {
    zip(&[Member::new(name.as_bytes(), content, DEFLATE, false)])
}

fn mixed() -> Vec<u8> {
    let text = b"bread and rolls\n".repeat(20);
    let inner = zip(&[Member::new(b"inner", b"text", STORED, true)]);
    zip(&[
        Member::new(b"a", &text, DEFLATE, false),
        Member::new(b"b", &text, DEFLATE, true),
        Member::new(b"c", b"", STORED, true),
        Member::new(b"d.jar", &inner, STORED, true),
        Member::new(b"e", b"plain", STORED, false),
    ])
}

fn check_with(source: Box<dyn Source>, options: &VerifyOptions) -> Outcome {
    verify(Archive::from_source("site.zip", source), options, &mut secrets()).unwrap()
}

fn check(source: Box<dyn Source>) -> Outcome {
    check_with(source, &allowing_unknown())
}

fn zip_codes(outcome: &Outcome) -> Vec<&'static str> {
    let mut codes = finding_codes(outcome);
    codes.retain(|code| code.starts_with("zip/") && *code != "zip/metadata-unavailable");
    codes
}

/// Checks the result for a file, and for a stream.
#[track_caller]
fn expect(bytes: &[u8], verdict: Verdict, codes: &[&str]) {
    for source in [whole(bytes), pieces(bytes, &[4096, 7])] {
        let outcome = check(source);
        assert_eq!((outcome.verdict, &zip_codes(&outcome)[..]), (verdict, codes), "{:#?}", outcome.findings);
    }
}

#[test]
#[ignore = "needs the test files of other projects"]
fn corpora_public_archives_have_the_files_that_unzip_and_bsdtar_agree_on() {
    let corpora = corpora();
    if !["unzip", "bsdtar"].iter().all(|name| program(name)) {
        return;
    }
    let mut paths: Vec<_> = std::fs::read_dir(corpora.join("zip")).unwrap().map(|file| file.unwrap().path()).collect();
    paths.sort();
    assert!(paths.len() >= 35);
    for path in paths.iter().step_by(by_tier(3, 1)) {
        // Where the two programs differ, either result is accepted.
        Shell::new(&format!(
            "export LC_ALL=C.UTF-8; file='{}'; mkdir b; bsdtar -xf \"$file\" -C b; unzip -qq \"$file\" -d u || true
             veritar extract \"$file\" --to v; diff -r v u || diff -r v b",
            path.display()
        ));
    }
}

#[test]
fn archives_of_other_programs_pass_and_are_extracted() {
    let python = "python3 -c \"import sys, zipfile, pathlib
with zipfile.ZipFile(sys.stdout.buffer, 'w', zipfile.ZIP_STORED) as out:
    for path in pathlib.Path('t').rglob('*'): out.write(path)\" | cat > x.zip";
    let writers = [
        ("zip", "zip -qr x.zip t"),
        ("zip", "zip -qr - t | cat > x.zip"),
        ("zip", "zip -qr -fz x.zip t"),
        ("zip", "zip -qr -Z bzip2 - t | cat > x.zip"),
        ("7zz", "7zz a -tzip -mm=xz x.zip t"),
        ("bsdtar", "bsdtar --format zip --options zip:zip64 -cf - t | cat > x.zip"),
        ("7zz", "7zz a -tzip x.zip t"),
        ("python3", python),
        ("jar", "jar --create --no-manifest --file x.zip t"),
    ];
    for (name, command) in writers.into_iter().take(by_tier(6, usize::MAX)) {
        if program(name) {
            let shell = Shell::new(&format!("{TREE}; {command}; veritar extract x.zip --to v; diff -r t v/t"));
            let bytes = shell.read("x.zip");
            expect(&bytes, Verdict::Pass, &[]);
            assert_eq!(check(whole(&bytes)).content, check(pieces(&bytes, &[1000])).content, "{command}");
        }
    }
}

#[test]
#[ignore = "nightly: compresses and reads more than 4 GiB"]
fn members_above_4_gib_pass() {
    for (name, command) in [("zip", "zip -q1 x.zip big small"), ("jar", "jar cMf x.zip big small")] {
        if program(name) {
            let shell = Shell::new(&format!("echo x > small; cp small big; truncate -s 4100M big; {command}"));
            let bytes = shell.read("x.zip");
            for source in [whole(&bytes), pieces(&bytes, &[65_536])] {
                let outcome = check(source);
                assert_eq!((outcome.verdict, outcome.inventory.content_bytes), (Verdict::Pass, (4100 << 20) + 2));
            }
        }
    }
}

#[test]
fn modes_and_links_need_a_file_that_can_seek() {
    if !program("zip") {
        return;
    }
    let shell = Shell::new(&format!("{TREE}; ln -s key t/link; chmod 750 t/empty; zip -qry x.zip t"));
    let restored = shell.ok("veritar extract -q x.zip --to v >&2; readlink v/t/link; stat -c %a v/t/key v/t/empty");
    assert_eq!(restored, "key\n600\n750\n");

    let bytes = shell.read("x.zip");
    assert!(!finding_codes(&check(whole(&bytes))).contains(&"zip/metadata-unavailable"));
    assert!(finding_codes(&check(pieces(&bytes, &[512]))).contains(&"zip/metadata-unavailable"));
    assert_eq!(shell.ok("cat x.zip | veritar extract -q - --to w; readlink w/t/link"), "key\n");
}

#[test]
fn the_two_lists_must_agree() {
    let (a, b) = (Member::new(b"a", b"one", STORED, false), Member::new(b"b", b"two", ZSTD, true));
    let (body, second) = ([&a.local[..], &b.local].concat(), a.local.len());
    expect(&with_directory(&body, &[(&b, second), (&a, 0)]), Verdict::Pass, &[]);

    let mismatch = &["zip/directory-mismatch"];
    let renamed = Member::new(b"c", b"one", STORED, false);
    expect(&with_directory(&body, &[(&a, 0)]), Verdict::Fail, mismatch);
    expect(&with_directory(&a.local, &[(&a, 0), (&b, second)]), Verdict::Fail, mismatch);
    expect(&with_directory(&body, &[(&renamed, 0), (&b, second)]), Verdict::Fail, mismatch);
    expect(&with_directory(&a.local, &[(&a, 0), (&a, 0)]), Verdict::Fail, &["zip/overlap"]);

    // The content of the first member is the second member.
    let outer = Member::new(b"o", &a.local, STORED, false);
    expect(&with_directory(&outer.local, &[(&outer, 0), (&a, 31)]), Verdict::Fail, &["zip/overlap"]);
}

#[test]
fn damage_and_unsupported_members_are_named() {
    let good = zip_of("a", b"text");
    let changed = |offsets: &[usize], value: u8| {
        let mut bytes = good.clone();
        offsets.iter().for_each(|offset| bytes[*offset] = value);
        bytes
    };
    let central = good.len() - 22 - 47;
    expect(&good[..central], Verdict::Fail, &["zip/truncated"]);
    expect(&zip(&[]), Verdict::Fail, &[]);
    // The changed fields are the type of the deflate block, the CRC-32, the flags and the method.
    expect(&changed(&[31], 7), Verdict::Fail, &["zip/damaged"]);
    expect(&changed(&[14, central + 16], 0), Verdict::Fail, &["zip/checksum"]);
    expect(&changed(&[6, central + 8], 1), Verdict::Inconclusive, &["zip/unsupported"]);
    expect(&changed(&[8, central + 10], 14), Verdict::Inconclusive, &["zip/unsupported"]);

    // A longer extra field swallows the descriptor of an empty member, which is no valid field.
    let mut swallowed = zip(&[Member::new(b"a", b"", STORED, true)]);
    swallowed[28] = 4;
    assert_eq!(zip_codes(&check(whole(&swallowed))), ["zip/damaged"]);

    expect(&[&good[..], b"done\n"].concat(), Verdict::Pass, &["zip/extra-data"]);
    expect(&[&good[..], &[0; 70_000]].concat(), Verdict::Fail, &["zip/damaged"]);
    assert_eq!(check(whole(&good.repeat(2))).verdict, Verdict::Fail);

    // After other data, a zip archive is only recognised by its name and its end.
    let directory = scratch();
    let path = directory.path().join("site.zip");
    std::fs::write(&path, [b"#!/bin/sh\n", &good[..]].concat()).unwrap();
    let after_program = verify(&path, &allowing_unknown(), &mut secrets()).unwrap();
    assert_eq!((after_program.verdict, zip_codes(&after_program)), (Verdict::Pass, vec!["zip/extra-data"]));
}

#[test]
fn a_wrong_checksum_fails_every_command() {
    let mut bytes = zip(&[Member::new(b"a", b"text", STORED, false)]);
    bytes[31] ^= 1;
    let shell = Shell::new("true");
    shell.write("x.zip", &bytes);
    for command in ["cat x.zip a", "cat x.zip", "list x.zip", "extract x.zip --to v", "repair x.zip --to w"] {
        let (code, out, error) = shell.run(&format!("veritar {command}"));
        assert!(code == 1 && (out + &error).contains("zip/checksum"), "{command}: {code}");
    }
    shell.ok("test ! -e v");
    shell.write("good.zip", &mixed());
    shell.ok("veritar cat good.zip | cmp - good.zip");
}

#[test]
fn nothing_passes_that_unzip_rejects() {
    if !program("unzip") {
        return;
    }
    let (good, directory, mut random) = (mixed(), scratch(), Random::new(62));
    let path = directory.path().join("x.zip");
    expect(&good, Verdict::Pass, &[]);
    for _ in 0..by_tier(60, 5000) {
        let (mut bytes, offset) = (good.clone(), random.below(good.len()));
        match random.below(6) {
            0 => bytes.truncate(offset),
            1 => drop(bytes.remove(offset)),
            2 => bytes.iter_mut().skip(offset).take(8).for_each(|byte| *byte = 0),
            _ => bytes[offset] ^= 1 << random.below(8),
        }
        if [whole(&bytes), pieces(&bytes, &[64])].into_iter().all(|source| check(source).verdict != Verdict::Pass) {
            continue;
        }
        std::fs::write(&path, &bytes).unwrap();
        let unzip = tool("unzip").arg("-tqq").arg(&path).stdin(Stdio::null()).output().unwrap();
        // The status 1 stands for a warning about a member that unzip extracts anyway.
        assert!(matches!(unzip.status.code(), Some(0 | 1)), "damage at {offset}: {unzip:?}");
    }
}

#[test]
fn results_do_not_depend_on_chunks_or_threads() {
    let summary = |source, threads| {
        let mut options = allowing_unknown();
        options.read.threads = threads;
        let outcome = check_with(source, &options);
        (outcome.findings, outcome.totals, outcome.content)
    };
    let good = mixed();
    for offset in (6..good.len()).step_by(by_tier(47, 1)) {
        let mut bytes = good.clone();
        bytes[offset] ^= 4;
        assert_eq!(summary(whole(&bytes), 1), summary(whole(&bytes), 3), "{offset}");
        assert_eq!(summary(pieces(&bytes, &[1]), 1), summary(pieces(&bytes, &[4096]), 3), "{offset}");
    }
}

#[test]
fn limits_apply_to_all_members_together() {
    let member = |index: u8| Member::new(&[b'a' + index], &b"ab".repeat(5000), DEFLATE, false);
    let bytes = zip(&(0..10).map(member).collect::<Vec<_>>());
    for (limit, value) in [("output-bytes", 50_000), ("compared-bytes", 1000)] {
        let mut options = allowing_unknown();
        options.read.limits.set(limit, value).unwrap();
        let outcome = check_with(whole(&bytes), &options);
        assert!(finding_codes(&outcome).contains(&"limit/reached"), "{limit}");
        assert_eq!(outcome.verdict, Verdict::Inconclusive, "{limit}");
    }
}

#[test]
fn content_is_checked_and_packages_are_not_opened() {
    let dump = databases::sql_dump().remove(0).content.unwrap();
    expect(&zip_of("backup.sql", &dump), Verdict::Pass, &[]);
    expect(&zip_of("backup.sql", &dump[..dump.len() / 2]), Verdict::Fail, &[]);
    let mut snapshot = containers::snapshot();
    *snapshot.last_mut().unwrap() ^= 1;
    let members = [Member::new(b"a", b"text", STORED, false), Member::new(b"snapshot.db", &snapshot, DEFLATE, true)];
    expect(&zip(&members), Verdict::Fail, &[]);

    let truncated = &mixed()[..200];
    for (name, verdict) in [("old.zip", Verdict::Fail), ("app.jar", Verdict::Pass), ("letter.docx", Verdict::Pass)] {
        assert_eq!(check(whole(&site(name, truncated))).verdict, verdict, "{name}");
    }
}

#[test]
fn names_in_old_character_sets_are_decoded() {
    let shell = Shell::new("true");
    shell.write("x.zip", &zip(&[Member::new(b"\x8F\x90\x88", b"text", STORED, false)]));
    assert!(shell.ok("veritar list --charset cp866 x.zip").contains("ПРИ"));
}

#[test]
fn a_walk_ends_where_its_sink_stops_it() {
    use std::ops::ControlFlow;

    use veritar_archive::{MemberAction, Sink, WalkOptions, ZipPasswords, walk_zip};

    struct Stopping(MemberAction, Vec<&'static str>);
    impl Sink for Stopping {
        fn entry(&mut self, _: &veritar::Entry<'_>) -> MemberAction {
            self.1.push("entry");
            self.0
        }
        fn end(&mut self, _: bool) -> ControlFlow<()> {
            self.1.push("end");
            ControlFlow::Break(())
        }
    }
    if !program("zip") {
        return;
    }
    let zip = Shell::new("seq 9 | tee a b; zip a.zip a b").read("a.zip");
    for (action, calls) in [(MemberAction::Stop, "entry"), (MemberAction::Read, "entry end")] {
        let mut layer: Box<dyn veritar_envelope::Layer> = Box::new(whole(&zip));
        let options =
            WalkOptions { limits: &veritar::Limits::default(), depth: veritar_core::Depth(0), salvage: false };
        let mut sink = Stopping(action, Vec::new());
        assert!(walk_zip(&mut layer, options, 1, &mut ZipPasswords::default(), &mut sink).unwrap().is_stopped);
        assert_eq!(sink.1.join(" "), calls);
    }
}
