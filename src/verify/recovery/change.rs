//! Reads an archive a second time, if nothing in the first pass would have revealed a changed byte.
//!
//! It is compared with the MD5 in its PAR2 files, or with checksum files that only a listing of its directory in an
//! object store reveals. Such a listing can take many requests, so the first pass does without it.

use std::io::{self, Read as _};

use md5::{Digest as _, Md5};
use veritar_core::code::Severity;
use veritar_core::{ArchiveCondition, Finding, Location, code};
use veritar_io::{ArchivePath, CHUNK_BYTES};

use super::{Advice, is_rereadable};
use crate::compare::{CHANGED, Comparison, POSSIBLY_CHANGED, Record, UNCHANGED};
use crate::options::ReadOptions;
use crate::parity::{Parity, recorded_md5};
use crate::read::settle::ComparedRecords;
use crate::records::{FolderChecksums, link_target, sidecar_records};
use crate::repair::ParityResult;
use crate::sidecar::attach::compare_file;

/// The evidence that the first pass has collected.
pub(crate) struct FirstPass<'a> {
    pub(crate) has_own_checksum: bool,
    pub(crate) compared: &'a [Comparison],
    pub(crate) condition: ArchiveCondition,
}

/// Compares the `files`, which are the archive or its parts.
pub(crate) fn find_change(
    first: &FirstPass<'_>,
    files: &[ArchivePath],
    directories: &FolderChecksums,
    options: &ReadOptions,
) -> ComparedRecords {
    let mut found = ComparedRecords::default();
    let has_checksum = first.has_own_checksum || first.compared.iter().any(|comparison| comparison.agrees.is_some());
    if has_checksum || first.condition == ArchiveCondition::Damaged {
        return found;
    }
    for file in files.iter().filter(|file| is_rereadable(file)) {
        let listed = directories.with_siblings(file);
        if let Some(listed) = &listed {
            let mut records = sidecar_records(listed, &[], directories);
            records
                .retain(|record| record.has_record() && first.compared.iter().all(|known| known.with != record.origin));
            compare_with_records(listed, &records, options, &mut found);
            if records.iter().any(Record::has_digest) {
                continue;
            }
        }
        let file = listed.as_ref().unwrap_or(file);
        if matches!(file, ArchivePath::Object(object) if !object.is_listed()) {
            continue;
        }
        let result = compare(file, directories, options).or_else(|| compare(&link_target(file)?, directories, options));
        if let Some((comparison, finding)) = result {
            found.comparisons.push(comparison);
            found.findings.extend(finding);
        }
    }
    found
}

fn compare_with_records(file: &ArchivePath, records: &[Record], options: &ReadOptions, found: &mut ComparedRecords) {
    match compare_file(file, records, options.threads) {
        Ok(compared) => {
            found.comparisons.extend(compared.comparisons);
            found.findings.extend(compared.findings);
            found.unreadable = found.unreadable.take().or(compared.unreadable);
        }
        Err(error) => {
            found.findings.push(Finding::new(&code::SOURCE_NOT_COMPARED, Location::whole(), error.to_string()))
        }
    }
}

/// Returns `None` if no PAR2 file names `file`.
fn compare(
    file: &ArchivePath,
    directories: &FolderChecksums,
    options: &ReadOptions,
) -> Option<(Comparison, Option<Finding>)> {
    let recorded = recorded_md5(file, directories)?;
    let with = recorded.par2_file.name();
    let actual =
        if recorded.digests.is_empty() { Err(io::Error::other("it is damaged or unreadable")) } else { md5_of(file) };

    let difference = format!("{file} differs from its recorded digest in {with}");
    let finding = |code, message| Some(Finding::new(code, Location::whole(), message));
    let (agrees, meaning, finding) = match actual {
        Ok(md5) if recorded.digests.contains(&md5) => (Some(true), UNCHANGED, None),
        Ok(_) if may_be_stale(file, directories, options) => {
            let message = format!("{difference}, which may be from an earlier backup");
            // A job that overwrites its archive commonly leaves such files, and bit rot changes no time.
            let warning = finding(&code::SOURCE_DIFFERS, message).map(|found| found.with_severity(Severity::Warning));
            (None, POSSIBLY_CHANGED, warning)
        }
        Ok(_) => (Some(false), CHANGED, finding(&code::SOURCE_DIGEST, difference)),
        Err(error) => {
            let message = format!("failed to compare with {with}: {error}");
            (None, "a file could not be read", finding(&code::SOURCE_NOT_COMPARED, message))
        }
    };
    Some((Comparison { with, agrees, meaning, backup_time: None, given: None }, finding))
}

/// Whether the PAR2 files may describe an earlier backup. A trial repair is better evidence than the modification
/// times, which a copy can change.
fn may_be_stale(archive: &ArchivePath, directories: &FolderChecksums, options: &ReadOptions) -> bool {
    let advice = Advice { archive, records: &[], directories, options, passes_own_checks: false };
    let Ok(Some(parity)) = advice.parity() else { return false };
    match trial_result(&advice, &parity) {
        Some(ParityResult::Original(_)) => false,
        Some(ParityResult::Stale(_)) => true,
        _ => parity.archive_modified_after().is_some_and(|delay| !delay.is_zero()),
    }
}

fn trial_result(advice: &Advice<'_>, parity: &Parity) -> Option<ParityResult> {
    let content = advice.archive.read_at().ok()?;
    let assessment = parity.assess_file(&*content).ok()?;
    advice.try_repair(parity, &*content, &assessment).ok()?
}

fn md5_of(file: &ArchivePath) -> io::Result<[u8; 16]> {
    let mut content = file.reader()?;
    let mut hasher = Md5::new();
    let mut buffer = vec![0; CHUNK_BYTES];
    while let count @ 1.. = content.read(&mut buffer)? {
        hasher.update(&buffer[..count]);
    }
    Ok(hasher.finalize().into())
}
