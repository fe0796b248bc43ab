//! Lists and hashes the members of an archive, for tests that compare them with other programs.

use std::ops::ControlFlow;

use veritar_archive::{MemberAction, Sink, WorkerPool};
use veritar_core::{Entry, EntryKind, Finding, hex};
use veritar_io::{Chunk, Source};
use veritar_verify::{Archive, Digests, HashAlgorithms, HashedContent, MemberQueue, ReadOptions, ReadOutcome, walk};

use crate::secrets;

/// A member with its digest.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Row {
    pub path: String,
    pub link: String,
    pub kind: EntryKind,
    pub size: u64,
    pub sha256: Option<String>,
    pub archive: u64,
    pub salvaged: bool,
    pub is_complete: bool,
}

/// Lists and hashes members.
struct MemberLister {
    rows: Vec<Row>,
    hasher: MemberQueue<usize>,
    findings: Vec<Finding>,
}

impl MemberLister {
    fn new() -> Self {
        let hasher = MemberQueue::new(HashAlgorithms::SHA256, WorkerPool::new(1));
        Self { rows: Vec::new(), hasher, findings: Vec::new() }
    }

    fn finish(mut self) -> (Vec<Row>, Vec<Finding>) {
        while let Some((index, digests)) = self.hasher.wait().unwrap() {
            self.rows[index].sha256 = digests.and_then(|digests: Digests| digests.sha256).map(|digest| hex(&digest));
        }
        (self.rows, self.findings)
    }
}

impl Sink for MemberLister {
    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        self.hasher.begin(self.rows.len(), 0, entry.content_bytes().map(HashedContent::new));
        self.rows.push(Row {
            path: String::from_utf8_lossy(entry.path).into_owned(),
            link: String::from_utf8_lossy(entry.link).into_owned(),
            kind: entry.kind,
            size: entry.size,
            sha256: None,
            archive: entry.archive,
            salvaged: entry.salvaged,
            is_complete: false,
        });
        MemberAction::Read
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        self.hasher.data(&chunk.bytes);
        ControlFlow::Continue(())
    }

    fn hole(&mut self, bytes: u64) -> ControlFlow<()> {
        self.hasher.hole(bytes);
        ControlFlow::Continue(())
    }

    fn end(&mut self, is_complete: bool) -> ControlFlow<()> {
        self.hasher.end(is_complete);
        self.rows.last_mut().unwrap().is_complete = is_complete;
        ControlFlow::Continue(())
    }

    fn finding(&mut self, finding: &Finding) {
        self.findings.push(finding.clone());
    }
}

/// Reads an archive in one thread.
pub fn read(source: Box<dyn Source>, salvage: bool) -> (Vec<Row>, ReadOutcome) {
    let options = ReadOptions {
        threads: 1,
        hashes: HashAlgorithms::NONE,
        archive_hashes: HashAlgorithms::NONE,
        salvage,
        ..ReadOptions::default()
    };
    let archive = Archive::from_source("archive", source);
    let result = walk(archive, MemberLister::new(), &options, &mut secrets()).unwrap();
    let (outcome, lister) = result.settle().into_parts();
    (lister.map_or_else(Vec::new, |lister| lister.finish().0), outcome)
}
