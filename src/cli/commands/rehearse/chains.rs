//! Verifies each backup that is rehearsed, together with the archives that it builds on.

use std::sync::Arc;

use veritar_audit::{AuditOptions, NewestChain, add_receipts, audit, is_named_like_cluster_backup};
use veritar_core::Finding;
use veritar_history::document::ArchiveRecord;
use veritar_io::ArchivePath;
use veritar_report::{ArchiveReport, archive_record};
use veritar_verify::{Progress, VerifyOptions};

use crate::cli::read::batch::{Batch, Verified};
use crate::cli::read::restorable::accepting_unknown_products;
use crate::cli::terminal::progress::{Bar, BatchProgress};

/// An archive to rehearse.
pub(super) struct Chosen {
    pub(super) path: ArchivePath,
    /// The earlier archives of its series, oldest first. An archive that the user has named stands alone.
    pub(super) earlier: Option<Vec<ArchivePath>>,
}

/// A backup with the archives that it builds on.
pub(super) struct Chain {
    /// The archives, oldest first.
    pub(super) links: Vec<Link>,
    /// The findings of an audit about missing and damaged links.
    pub(super) findings: Vec<Finding>,
}

pub(super) struct Link {
    pub(super) path: ArchivePath,
    pub(super) verified: Verified,
    pub(super) record: ArchiveRecord,
}

pub(super) struct ChainReader<'a> {
    pub(super) batch: &'a mut Batch,
    pub(super) as_typed: VerifyOptions,
    pub(super) auditing: AuditOptions,
    pub(super) shows_progress: bool,
}

impl ChainReader<'_> {
    /// Reads earlier archives only until an audit of those read so far finds the full backup.
    pub(super) fn read(&mut self, chosen: &Chosen) -> Chain {
        let mut links = vec![self.verify(&chosen.path)];
        let is_incremental = |chain: &NewestChain| chain.lacks_full_backup;
        let Some((earlier, mut chain)) = chosen.earlier.as_ref().zip(self.audit(&links).filter(is_incremental)) else {
            return Chain { links, findings: Vec::new() };
        };
        for path in earlier.iter().rev() {
            links.push(self.verify(path));
            chain = self.audit(&links).unwrap_or(chain);
            if !chain.lacks_full_backup {
                break;
            }
        }

        let mut read: Vec<Option<Link>> = links.into_iter().map(Some).collect();
        let links = chain.records.iter().filter_map(|index| read.get_mut(*index)?.take()).collect();
        Chain { links, findings: chain.findings }
    }

    /// Returns the chain that ends with the first of the `links`. The backup of a cluster has none.
    fn audit(&self, links: &[Link]) -> Option<NewestChain> {
        let records: Vec<ArchiveRecord> = links.iter().map(|link| link.record.clone()).collect();
        let series = audit(&records, &self.auditing).series.listed;
        series.iter().map(|series| series.newest_chain()).find(|chain| chain.records.last() == Some(&0))
    }

    fn verify(&mut self, path: &ArchivePath) -> Link {
        self.batch.options = match is_named_like_cluster_backup(&path.name()) {
            true => self.as_typed.clone(),
            false => accepting_unknown_products(&self.as_typed),
        };
        let progress = Arc::new(Progress::of_bytes(path.bytes()));
        let _bar = Bar::start(self.shows_progress, &path.name(), &BatchProgress::of(&progress));
        let verified = self.batch.verify_one(path, None, self.as_typed.read.threads, &progress);

        let report = match verified.outcomes.as_deref() {
            Ok([.., outcome]) => ArchiveReport::Outcome(Box::new(outcome.clone())),
            Ok([]) => ArchiveReport::Unreadable { source: path.name(), message: "no archive was read".to_owned() },
            Err(error) => ArchiveReport::Unreadable { source: path.name(), message: error.to_string() },
        };
        let mut record = archive_record(&report, None);
        add_receipts(std::slice::from_mut(&mut record), std::slice::from_ref(path));
        Link { path: path.clone(), verified, record }
    }
}
