//! Inputs that a fuzzer found, or that try to use too much time or memory.

use std::ops::ControlFlow;

use support::rules::{errors, set};
use support::{options, pieces, secrets, verify_source, whole};
use veritar_archive::tar::{Frame, Parser, Step};
use veritar_archive::{MemberAction, Sink, WalkOptions, walk_tar};
use veritar_core::{Depth, Entry, Limits, MAX_PATH_BYTES};
use veritar_io::MemorySource;
use veritar_rule::RuleSelection;
use veritar_testkit::tarball::{GNU, Header, Tarball, octal, pax_records};
use veritar_verify::{Archive, verify};

/// Counts entries, and records whether each was complete.
#[derive(Default)]
struct EntryRecorder {
    entries: usize,
    complete: Vec<bool>,
}

impl Sink for EntryRecorder {
    fn entry(&mut self, _: &Entry<'_>) -> MemberAction {
        self.entries += 1;
        MemberAction::Read
    }

    fn end(&mut self, is_complete: bool) -> ControlFlow<()> {
        self.complete.push(is_complete);
        ControlFlow::Continue(())
    }
}

#[test]
fn member_truncated_in_its_sparse_map_ends() {
    for size in [0, 2] {
        let mut block =
            Header { name: b"s", size: octal(size), typeflag: b'S', magic: GNU, ..Header::default() }.block();
        // Announces another block of the map.
        block[482] = 1;
        block[148..156].fill(b' ');
        let sum: u32 = block.iter().map(|byte| u32::from(*byte)).sum();
        block[148..156].copy_from_slice(format!("{sum:06o}\0 ").as_bytes());
        let mut sink = EntryRecorder::default();
        let mut source = MemorySource::new([block.as_slice(), &[0; 100]].concat());
        walk_tar(
            &mut source,
            WalkOptions { limits: &Limits::default(), depth: Depth::default(), salvage: false },
            &mut sink,
        )
        .unwrap();
        assert_eq!((sink.entries, sink.complete), (1, vec![false]), "{size} bytes");
    }
}

#[test]
fn parser_without_sync_continues_to_the_end_of_input() {
    let mut parser = Parser::new(&Limits::default());
    assert!(matches!(parser.step(&[b'x'; 512], false), Step::Frame { consumed: 512, frame: Frame::Lost }));
    assert!(matches!(parser.step(&[], false), Step::Need(1)));
    assert!(matches!(parser.step(&[], true), Step::End));
}

#[test]
fn diagnosis_does_not_depend_on_buffered_bytes() {
    // A frame has 108 bytes, so the window of 256 KiB ends in frame 2,428.
    let frame = [&[1, 0, 0, 0, 0, 0, 0, 100][..], &[b'x'; 100]].concat();
    let bytes = frame.repeat(6_000);
    let expected = verify_source("m.tar", whole(&bytes), 1);
    assert_eq!(expected, verify_source("m.tar", pieces(&bytes, &[511, 1]), 1));
    assert!(expected.findings[0].message.contains("; 2428 frames"), "{}", expected.findings[0].message);
}

#[test]
fn findings_shorten_long_names() {
    let (key, path) = ("\u{1}".repeat(400_000), "/x".repeat(100_000));
    let records = pax_records(&[(&key, ""), ("path", &path)]);
    let tar = Tarball::default().extension(b'x', &records).header(&Header { typeflag: b'z', ..Header::default() });
    let outcome = verify_source("long.tar", whole(&tar.end()), 1);
    assert!(outcome.findings.len() > 3, "{:?}", outcome.findings);
    for finding in &outcome.findings {
        assert!(finding.message.len() < 5000, "{}", finding.code.id);
        assert!(finding.location.entry.as_ref().is_none_or(|path| path.len() <= MAX_PATH_BYTES), "{}", finding.code.id);
    }
}

#[test]
fn reports_a_prefix_with_an_odd_ustar_version() {
    let mut block = Header { name: b"name", size: octal(0), ..Header::default() }.block();
    block[263..265].copy_from_slice(b"01");
    block[345..351].copy_from_slice(b"prefix");
    block[148..156].fill(b' ');
    let sum: u32 = block.iter().map(|byte| u32::from(*byte)).sum();
    block[148..156].copy_from_slice(format!("{sum:06o}\0 ").as_bytes());
    let outcome = verify_source("p.tar", whole(&[block.as_slice(), &[0; 1024]].concat()), 1);
    assert!(outcome.findings.iter().any(|finding| finding.code.id == "tar/prefix"), "{:?}", outcome.findings);
}

const HEAD: &str = "schema = 1\nid = \"own\"\ntitle = \"own\"\nproduct = \"own\"\n";

#[test]
fn refuses_patterns_with_too_many_components() {
    let rules = |components: usize| {
        format!("{HEAD}[[entry]]\nid = \"x\"\npath = \"{}x\"\nwhy = \"x\"\n", "**/".repeat(components - 1))
    };
    set(&rules(128));
    let message = errors(&rules(129)).to_string();
    assert!(message.contains("128 components"), "{message}");
}

#[test]
fn limits_the_probes_of_one_member() {
    let rules = |number: usize| {
        let entry = |n| {
            format!(
                "[[entry]]\nid = \"e{n}\"\npath = \"*.json\"\nprobe = {{ kind = \"json\", required = [\"/{n}\"] }}\nwhy = \"x\"\n"
            )
        };
        set(&(0..number).fold(HEAD.to_owned(), |text, n| text + &entry(n)))
    };
    let codes = |number: usize| {
        let mut options = options(2);
        options.rules = vec![rules(number)];
        options.selection = RuleSelection::Named;
        let archive = Archive::from_source("made", whole(&Tarball::default().file("a.json", b"[]").end()));
        let outcome = verify(archive, &options, &mut secrets()).unwrap();
        let with = |code: &str| outcome.findings.iter().filter(|finding| finding.code.id == code).count();
        (with("json/member-missing"), with("limit/reached"))
    };
    assert_eq!(codes(64), (64, 0));
    assert_eq!(codes(66), (64, 2));
}
