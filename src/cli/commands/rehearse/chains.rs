//! Verifies each backup that is rehearsed, together with the archives that it builds on.

use std::collections::BTreeMap;
use std::sync::Arc;

use veritar_audit::{BackupCollection, Batch, BatchProgress, NewestChain, Verified, is_named_like_cluster_backup};
use veritar_history::document::ArchiveRecord;
use veritar_io::ArchivePath;
use veritar_report::{ArchiveReport, archive_record};
use veritar_verify::Progress;

use crate::cli::terminal::output;
use crate::cli::terminal::progress::Bar;

/// The backups to rehearse. The chains refer to the other fields by the positions of their archives.
pub(super) struct Chains<'a> {
    pub(super) newest: Vec<NewestChain>,
    pub(super) paths: &'a [ArchivePath],
    pub(super) records: Vec<ArchiveRecord>,
    pub(super) verified: BTreeMap<usize, Verified>,
}

impl<'a> Chains<'a> {
    pub(super) fn read(collection: &'a BackupCollection<'_>, batch: &mut Batch<'static>, shows_progress: bool) -> Self {
        let paths = &collection.found().paths;
        let as_typed = batch.options.clone();
        batch.survey.profile = Some(Vec::new());

        let mut verified = BTreeMap::new();
        let (newest, records) = collection.newest_chains(&mut |position| {
            let path = &paths[position];
            batch.options = match is_named_like_cluster_backup(&path.name()) {
                true => as_typed.clone(),
                false => as_typed.clone().allow_unknown(),
            };
            let progress = Arc::new(Progress::of_bytes(path.bytes()));
            let _bar = Bar::start(shows_progress, &path.name(), &BatchProgress::of(&progress));
            let result = batch.verify_alone(path, &progress);
            record_of(path, verified.entry(position).or_insert(result))
        });

        for chain in &newest {
            if let (Some(count), Some(last)) = (chain.chosen_by_file_time_among, chain.positions.last()) {
                output::print_warning(&format!(
                    "{} was chosen as the newest of {count} archives by its modification time, which copying may have \
                     changed; to restore another archive, give its path",
                    paths[*last]
                ));
            }
        }
        Self { newest, paths, records, verified }
    }
}

fn record_of(path: &ArchivePath, verified: &Verified) -> ArchiveRecord {
    let report = match &verified.outcome {
        Ok(outcome) => ArchiveReport::Outcome(Box::new(outcome.clone())),
        Err(error) => ArchiveReport::Unreadable { source: path.name(), message: error.to_string() },
    };
    archive_record(&report, None)
}
