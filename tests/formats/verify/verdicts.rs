//! Damage, tampering and limits must give the right verdict, and reports must not reveal unauthenticated content.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::Arc;

use support::{ENCRYPTED_UCP, by_tier, corpus, options, secrets, verify_source, whole};
use veritar_archive::{MemberAction, Sink, WalkOptions, walk_tar};
use veritar_core::code::{self, Severity};
use veritar_core::{Depth, Entry, Limits};
use veritar_io::{Chunk, MemorySource, Source};
use veritar_report::{ArchiveReport, report_document, write_json, write_text};
use veritar_rule::{RuleSelection, find_built_in};
use veritar_testkit::tarball::{Header, Tarball, octal};
use veritar_verify::{Archive, HashAlgorithms, Outcome, Verdict, VerifyOptions, verify};

fn corpus_bytes(name: &str) -> Vec<u8> {
    std::fs::read(corpus().join(name)).unwrap()
}

/// A wrong path, a volume without its name, and a folder that holds only the archive that is being written.
#[test]
fn archives_without_content_are_no_backups() {
    let directories = Tarball::default().directory("data/").directory("data/more/").end();
    let itself = Tarball::default().directory("data/").file("data/backup.tar.gz", b"").end();
    for bytes in [directories, itself] {
        let codes = |outcome: &Outcome| -> Vec<_> {
            let problems = outcome.findings.iter().filter(|finding| finding.severity > Severity::Info);
            // The empty archive among the members has a warning of its own.
            problems.map(|finding| finding.code.id).filter(|id| *id != "content/no-backup").collect()
        };
        let outcome = verify_source("backup.tar", whole(&bytes), 1);
        assert_eq!((outcome.verdict, codes(&outcome)), (Verdict::Fail, vec!["rules/none-fit", "tar/no-files"]));
        let none = find_built_in("none").unwrap();
        let unjudged = VerifyOptions { rules: vec![Arc::clone(none)], selection: RuleSelection::Named, ..options(1) };
        let archive = Archive::from_source("backup.tar", whole(&bytes));
        let outcome = verify(archive, &unjudged, &mut secrets()).unwrap();
        assert_eq!((outcome.verdict, codes(&outcome)), (Verdict::Pass, vec!["tar/no-files"]));
    }
}

/// Checks that every entry ends before the next one begins.
#[derive(Default)]
struct EntryChecker {
    is_open: bool,
    entries: u64,
}

impl Sink for EntryChecker {
    fn entry(&mut self, _entry: &Entry<'_>) -> MemberAction {
        assert!(!self.is_open, "entry begins inside another");
        self.is_open = true;
        self.entries += 1;
        MemberAction::Read
    }

    fn data(&mut self, _chunk: &Chunk) -> ControlFlow<()> {
        assert!(self.is_open, "data outside an entry");
        ControlFlow::Continue(())
    }

    fn end(&mut self, _whole: bool) -> ControlFlow<()> {
        assert!(self.is_open, "end outside an entry");
        self.is_open = false;
        ControlFlow::Continue(())
    }
}

#[test]
fn every_entry_ends_in_truncated_archives() {
    for name in ["odd/sparse.tar", "bad/sparse-map-cut.tar", "odd/pax-long-name.tar", "bad/link-with-size.tar"] {
        let bytes = corpus_bytes(name);
        for cut in (0..=bytes.len()).step_by(64) {
            let mut source = MemorySource::new(bytes[..cut].to_vec());
            let mut sink = EntryChecker::default();
            let walked = walk_tar(
                &mut source,
                WalkOptions { limits: &Limits::default(), depth: Depth::default(), salvage: false },
                &mut sink,
            )
            .unwrap();
            assert!(!sink.is_open, "{name} cut at {cut}: last entry has no end");
            assert_eq!(walked.counts.members, sink.entries);
            assert_eq!(walked.counts.total_bytes(), cut as u64, "{name} cut at {cut}");
        }
    }
}

#[test]
fn limited_findings_do_not_change_the_verdict() {
    for name in
        ["bad/tar-cut-in-header.tar", "bad/gzip-checksum.tar.gz", "bad/gpg-flipped-middle.tar.gpg", "bad/empty.tar"]
    {
        for limit in [0, 1] {
            let mut options = options(2);
            options.read.limits.set("findings-per-code", limit).unwrap();
            let archive = Archive::from_source(name, whole(&corpus_bytes(name)));
            let outcome = verify(archive, &options, &mut secrets()).unwrap();
            assert_eq!(outcome.verdict, Verdict::Fail, "{name} with findings-per-code={limit}");
        }
    }
    // 300 pax headers with an empty comment are warnings; one with an empty path is an error of the same code.
    let mut tar = Tarball::default();
    for index in 0..300 {
        let name = format!("dtr-backup-v2.9.4-online/rethink/properties/{index}");
        tar = tar.pax(&[("comment", "")]).file(&name, b"{}");
    }
    let bytes = tar.pax(&[("path", "")]).file("last", b"{}").end();
    let outcome = verify_source("flood", whole(&bytes), 2);
    let errors: Vec<_> = outcome.findings.iter().filter(|finding| finding.severity == Severity::Error).collect();
    assert!(errors.iter().any(|finding| finding.code == &code::TAR_PAX_DELETES), "{errors:?}");
    assert_eq!(outcome.verdict, Verdict::Fail);
}

/// The JSON and text reports, without the name and digests of the file.
fn rendered(outcome: Outcome) -> String {
    let results = [ArchiveReport::Outcome(Box::new({
        let mut outcome = outcome;
        (outcome.source, outcome.digests) = Default::default();
        outcome
    }))];
    let mut json = Vec::new();
    write_json(&mut json, &report_document(&results)).unwrap();
    let mut text = Vec::new();
    write_text(&mut text, &results, true).unwrap();
    String::from_utf8([json, text].concat()).unwrap()
}

#[test]
fn report_of_a_tampered_message_does_not_depend_on_the_offset() {
    for name in [ENCRYPTED_UCP, "good/ucp-mke-3.4.5.tar.gz.pgp"] {
        let bytes = corpus_bytes(name);
        // Starts after the session key, the packet header and the prefix: damage there prevents decryption.
        let mut reports = BTreeSet::new();
        for step in (0..40).step_by(by_tier(5, 1)) {
            let at = 160 + (bytes.len() - 200) * step / 40;
            let mut changed = bytes.clone();
            changed[at] ^= 1 << (step % 8);
            let outcome = verify_source(name, whole(&changed), 1 + step % 2);
            assert_eq!(outcome.verdict, Verdict::Fail, "{name} changed at {at}");
            // A changed partial body length shows in the framing, without a key.
            if outcome.findings.iter().any(|finding| finding.code == &code::OPENPGP_INTEGRITY) {
                reports.insert(rendered(outcome));
            }
        }
        assert_eq!(reports.len(), 1, "{name}: {reports:#?}");
    }
}

#[test]
fn reached_limits_are_not_reported_as_damage() {
    let mut reached = 0;
    for name in ["kept/swarm-20.10.24.tgz", ENCRYPTED_UCP, "good/ucp-mke-3.4.5.tar.gz.pgp"] {
        for bytes in [2_000, 20_000, 50_000] {
            let mut options = options(2);
            options.read.limits.set("output-bytes", bytes).unwrap();
            let archive = Archive::from_source(name, whole(&corpus_bytes(name)));
            let outcome = verify(archive, &options, &mut secrets()).unwrap();
            if outcome.findings.iter().any(|finding| finding.code == &code::LIMIT_REACHED) {
                reached += 1;
                assert_eq!(outcome.verdict, Verdict::Inconclusive, "{name} at {bytes}: {:?}", outcome.findings);
            }
        }
    }
    assert!(reached >= 7, "the limit was reached only {reached} times of 9");
}

#[test]
fn content_is_read_even_without_digests() {
    // On one thread, because others read ahead.
    let mut options = options(1);
    options.read.hashes = HashAlgorithms::NONE;
    options.read.archive_hashes = HashAlgorithms::NONE;
    let bytes = corpus_bytes("good/ucp-mke-3.4.5.tar");
    let taken = Arc::new(std::sync::atomic::AtomicU64::new(0));
    let source = CountingSource { inner: MemorySource::new(bytes), taken: Arc::clone(&taken) };
    let outcome = verify(Archive::from_source("counted", Box::new(source)), &options, &mut secrets()).unwrap();
    assert_eq!(outcome.verdict, Verdict::Pass);
    assert_eq!(taken.load(std::sync::atomic::Ordering::Relaxed), outcome.totals.unwrap().payload_bytes);
}

/// Counts the bytes that are read, not those that are skipped.
struct CountingSource {
    inner: MemorySource,
    taken: Arc<std::sync::atomic::AtomicU64>,
}

impl Source for CountingSource {
    fn position(&self) -> u64 {
        self.inner.position()
    }

    fn peek(&mut self, wanted: usize) -> std::io::Result<&[u8]> {
        self.inner.peek(wanted)
    }

    fn take(&mut self, at_most: usize) -> std::io::Result<Option<Chunk>> {
        let chunk = self.inner.take(at_most)?;
        let bytes = chunk.as_ref().map_or(0, |chunk| chunk.bytes.len() as u64);
        self.taken.fetch_add(bytes, std::sync::atomic::Ordering::Relaxed);
        Ok(chunk)
    }

    fn skip(&mut self, count: u64) -> std::io::Result<u64> {
        self.inner.skip(count)
    }
}

#[test]
fn long_names_after_a_pending_digest_change_nothing() {
    // The digest of the small first file is pending, in an incomplete batch, while long names follow.
    let mut tar = Tarball::default().file("first", b"x");
    let folder = "long/".repeat(3_000);
    let count = by_tier(400, 2_000);
    for index in 0..count {
        tar = tar.pax(&[("path", &format!("{folder}{index}"))]).header(&Header {
            name: b"short",
            size: octal(0),
            ..Header::default()
        });
    }
    let bytes = tar.end();
    let outcome = verify_source("names", whole(&bytes), 1);
    assert_eq!(outcome, verify_source("names", whole(&bytes), 2));
    assert_eq!(outcome.inventory.entries, count + 1);
}

/// The backup of a disk that is not mounted.
#[test]
fn directories_alone_are_reported() {
    let folder = |name: &'static [u8]| Header { name, typeflag: b'5', size: octal(0), ..Header::default() };
    let tar = || Tarball::default().header(&folder(b"www/")).header(&folder(b"www/images/"));
    let warns = |bytes: Vec<u8>| {
        let outcome = verify_source("directories", whole(&bytes), 1);
        outcome.findings.iter().any(|finding| finding.code == &code::TAR_NO_FILES)
    };
    assert!(warns(tar().end()));
    assert!(!warns(tar().file("www/index.html", b"x").end()));
}
