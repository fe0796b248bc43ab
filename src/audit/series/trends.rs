//! Follows the size and the compression ratio through the backups of a series, each as a [`Trend`].

use std::collections::BTreeMap;

use jiff::Timestamp;
use veritar_core::LayerFormat;
use veritar_history::document::ArchiveRecord;
use veritar_history::{BackupSize, FindDrop, Shrinkage, Trend, TrendStep, is_much_smaller, usual_size};

use super::backup::Backup;

/// The ratio of less content than this depends more on the headers of the archive than on the data.
const MIN_BYTES_FOR_RATIO: u64 = 16 << 10;

/// Ratios are given in percent: 300 means that the content is three times as large as the file.
pub(super) const PERCENT: u64 = 100;

/// Encrypted data has a ratio below this.
const INCOMPRESSIBLE: u64 = 110;

/// Data with at least this ratio clearly is not encrypted.
const COMPRESSIBLE: u64 = 150;

/// If the ratio is below this, about half of the data or more may be encrypted.
const HALF_ENCRYPTED: u64 = 200;

/// Content that has grown by this fraction may compress worse because of the new files.
const GROWTH_DIVISOR: u64 = 4;

/// A value that is far below the usual one.
#[derive(Debug, Clone, Copy)]
pub(super) struct Decline {
    pub(super) shrinkage: Shrinkage,
    /// The position of the last backup before the decline.
    pub(super) last_usual: usize,
    /// The position of the first backup with the lower value.
    pub(super) first_low: usize,
}

/// The declines of one quantity.
#[derive(Default)]
pub(super) struct Declines {
    /// The backups whose value has dropped, by their positions.
    pub(super) at: BTreeMap<usize, Decline>,
    /// The last decline that has lasted long enough to become the usual value.
    pub(super) settled: Option<Decline>,
}

struct Sample {
    position: usize,
    value: BackupSize,
    time: Option<Timestamp>,
}

/// Says whether the user has accepted a drop at a position. The lower value is then the usual one at once.
pub(super) type AcceptedDrops<'a> = &'a dyn Fn(usize) -> bool;

/// Follows the size of the content of the intact full backups.
pub(super) fn sizes(backups: &[Backup], is_accepted: AcceptedDrops<'_>) -> Declines {
    let full = backups.iter().enumerate().filter(|(_, backup)| !backup.is_incremental);
    let samples = full.filter_map(|(position, backup)| {
        // Without a time, the size of what may be an increment never becomes the usual one.
        let time = if backup.has_only_new_files { None } else { backup.start() };
        Some(Sample { position, value: backup.size()?, time })
    });
    follow(samples, Trend::HALVED, is_accepted)
}

/// Follows a number that `count` reads from the intact backups.
pub(super) fn counts(
    backups: &[Backup],
    count: &dyn Fn(&Backup) -> Option<u64>,
    is_accepted: AcceptedDrops<'_>,
) -> Declines {
    let intact = backups.iter().enumerate().filter(|(_, backup)| backup.is_comparable);
    let samples = intact.filter_map(|(position, backup)| {
        Some(Sample { position, value: BackupSize::new(count(backup)?, None), time: backup.start() })
    });
    follow(samples, Trend::HALVED, is_accepted)
}

/// Compares the file size of the first intact full backup with those of the backups before it, whose content is
/// unknown. Only those count for which `is_sample` holds.
pub(super) fn file_size_of_first(backups: &[Backup], is_sample: &dyn Fn(&Backup) -> bool) -> Option<(usize, Decline)> {
    let full = || backups.iter().enumerate().filter(|(_, backup)| !backup.is_incremental);
    let (position, first) = full().find(|(_, backup)| backup.content_bytes.is_some())?;
    let earlier = full().take_while(|(other, _)| *other < position).filter(|(_, backup)| is_sample(backup));
    let earlier: Vec<u64> = earlier.map(|(_, backup)| backup.bytes).collect();
    let shrinkage = Shrinkage::once(first.bytes, usual_size(&earlier)?, first.start());
    let decline = Decline { shrinkage, last_usual: position.checked_sub(1)?, first_low: position };
    is_much_smaller(shrinkage.value, shrinkage.usual).then_some((position, decline))
}

/// Compares the file size of the newest backup with those of the others, for files that cannot be read.
pub(super) fn file_size_of_newest(backups: &[Backup], is_accepted: AcceptedDrops<'_>) -> Option<Decline> {
    let full = backups.iter().enumerate().filter(|(_, backup)| !backup.is_incremental);
    let samples = full.map(|(position, backup)| Sample {
        position,
        value: BackupSize::new(backup.bytes, None),
        time: backup.start(),
    });
    follow(samples, Trend::HALVED, is_accepted).at.remove(&backups.len().checked_sub(1)?)
}

/// Follows the compression ratio of the backups that are compressed in the same way as `newest`.
pub(super) fn ratios(
    backups: &[Backup],
    newest: &ArchiveRecord,
    records: &[ArchiveRecord],
    is_accepted: AcceptedDrops<'_>,
) -> Declines {
    let mut samples = Vec::new();
    let (mut grown, mut previous_bytes) = (Vec::new(), None);
    let mut full_bytes = 0;
    for (position, backup) in backups.iter().enumerate() {
        let record = backup.record.and_then(|index| records.get(index));
        let (Some(record), Some(content_bytes)) = (record, backup.content_bytes) else { continue };
        if !backup.is_incremental {
            full_bytes = content_bytes;
        }
        // A small incremental backup is no fair sample. Ransomware changes most files, which makes the next one large.
        let is_representative = content_bytes >= MIN_BYTES_FOR_RATIO && !is_much_smaller(content_bytes, full_bytes);
        if is_representative
            && record.duplicity().is_none()
            && compressions(record) == compressions(newest)
            && let Some(value) = content_bytes.saturating_mul(PERCENT).checked_div(backup.bytes)
        {
            samples.push(Sample { position, value: BackupSize::new(value, None), time: backup.start() });
            let before = previous_bytes.replace(content_bytes).unwrap_or(content_bytes);
            if content_bytes.saturating_sub(before) >= before / GROWTH_DIVISOR {
                grown.push(position);
            }
        }
    }
    follow(samples.into_iter(), collapse, &|position| grown.contains(&position) || is_accepted(position))
}

/// Returns the compression formats of an archive, including the one inside OpenPGP.
fn compressions(record: &ArchiveRecord) -> Vec<&str> {
    use LayerFormat::{Age, Bzip2, Compress, Gzip, Lz4, Lzip, OpenPgp, OpenSsl, Unknown, Xz, Zip, Zstd};
    let packaging = record.packaging();
    let names = packaging.layers.iter().zip(&record.layers).filter_map(|(typed, layer)| match typed.format {
        Age | OpenSsl => None,
        OpenPgp => layer.details.get("compression").map(String::as_str),
        Gzip | Zstd | Xz | Bzip2 | Lzip | Lz4 | Compress | Zip | Unknown => Some(&*layer.format),
    });
    names.collect()
}

fn collapse(ratio: BackupSize, earlier: &[BackupSize]) -> Option<(u64, u64)> {
    let (ratio, usual) = (ratio.content, BackupSize::usual(earlier)?.content);
    let is_all_encrypted = ratio < INCOMPRESSIBLE && usual >= COMPRESSIBLE;
    let has_collapsed = is_all_encrypted || (ratio < HALF_ENCRYPTED && is_much_smaller(ratio, usual));
    has_collapsed.then_some((ratio, usual))
}

fn follow(samples: impl Iterator<Item = Sample>, find_drop: FindDrop, is_accepted: AcceptedDrops<'_>) -> Declines {
    let mut declines = Declines::default();
    let mut trend = Trend::default();
    let (mut last_usual, mut first_low) = (0, 0);
    for Sample { position, value, time } in samples {
        match trend.add(value, time, find_drop) {
            TrendStep::Usual => {}
            TrendStep::Low(_) | TrendStep::Settled(_) if is_accepted(position) => {
                trend.restart(value);
                declines.settled = None;
            }
            TrendStep::Settled(shrinkage) => declines.settled = Some(Decline { shrinkage, last_usual, first_low }),
            TrendStep::Low(shrinkage) => {
                if shrinkage.runs == 1 {
                    first_low = position;
                }
                declines.at.insert(position, Decline { shrinkage, last_usual, first_low });
                continue;
            }
        }
        last_usual = position;
    }
    declines
}
