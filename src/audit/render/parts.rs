//! Writes the table that shows the archive of each part of a cluster, and the notes on it.
//!
//! The table is never word-wrapped. On a terminal that is too narrow for it, each path gets a line of its own.

use std::collections::BTreeSet;
use std::io;

use veritar_core::{FindingKind, escaped_message, escaped_path_text};
use veritar_history::cluster::{AuditedArchive as _, PartKind};
use veritar_history::document::ArchiveRecord;
use veritar_report::{GREEN, RED, TextWriter};

use crate::cluster::BackupSet;
use crate::part::{Part, PartStatus};

pub(super) const TIME_FORMAT: &str = "%Y-%m-%d %H:%M UTC";

const INDENT: usize = 2;
const TITLE_COLUMNS: usize = 12;
const STATUS_COLUMNS: usize = 9;

/// The column at which the time of a backup starts. One space follows the title, and one follows the status.
const TIME_COLUMN: usize = INDENT + TITLE_COLUMNS + 1 + STATUS_COLUMNS + 1;

/// The cells that describe the archive of a part.
struct ArchiveCells {
    time: String,
    path: String,
    /// The version with a leading separator, or an empty string if the archive states none.
    version: String,
}

impl ArchiveCells {
    fn new(record: &ArchiveRecord, path: &str) -> Self {
        let mut time = match record.taken() {
            Some(time) => time.strftime(TIME_FORMAT).to_string(),
            None => "time unknown".to_owned(),
        };
        if record.stated_time().is_none() {
            time.push_str(" (time of the file)");
        }

        let version = record.version().map(|version| format!(", version {}", escaped_message(version)));
        Self { time, path: escaped_path_text(path), version: version.unwrap_or_default() }
    }
}

/// One row of the table.
struct Row {
    title: &'static str,
    status: &'static str,
    is_good: bool,
    archive: Option<ArchiveCells>,
}

/// Writes a row for each of `parts`, which are archives of the cluster of `set`. With `names_fallbacks`, a further row
/// names the archive that a restore would use, if that is another one.
pub(super) fn write_parts(
    out: &mut dyn TextWriter,
    set: &BackupSet,
    parts: &[Part],
    records: &[ArchiveRecord],
    names_fallbacks: bool,
) -> io::Result<()> {
    // The header above the table names the directory. Scripts still get the full path in each row.
    let omits_directory = out.is_short() && is_in_one_directory(set, records);
    let cells_of = |part: &Part| {
        let record = records.get(part.archive?)?;
        Some(ArchiveCells::new(record, if omits_directory { record.file_name() } else { &record.source }))
    };
    let mut rows = Vec::new();
    for part in parts {
        let is_good = part.status == PartStatus::Present;
        rows.push(Row {
            title: part.kind.title(),
            status: status_word(part, records),
            is_good,
            archive: cells_of(part),
        });
        let fallback = set.to_restore.iter().find(|other| other.kind == part.kind && other.archive != part.archive);
        if let Some(archive) = fallback.filter(|_| names_fallbacks).and_then(cells_of) {
            rows.push(Row { title: "", status: "use", is_good: true, archive: Some(archive) });
        }
    }

    for Row { title, status, is_good, archive } in rows {
        let style = if is_good { GREEN } else { RED };
        let padded_to = if archive.is_some() { STATUS_COLUMNS } else { 0 };
        write!(out, "{:INDENT$}{title:<TITLE_COLUMNS$} {style}{status:<padded_to$}{style:#}", "")?;
        let Some(ArchiveCells { time, path, version }) = archive else {
            writeln!(out)?;
            continue;
        };
        let fits = |text: &str| out.width().is_none_or(|width| TIME_COLUMN + text.chars().count() <= width);
        let (row, row_without_version) = (format!("{time}  {path}{version}"), format!("{time}  {path}"));
        if fits(&row) {
            writeln!(out, " {row}")?;
        } else if fits(&row_without_version) {
            writeln!(out, " {row_without_version}\n{:TIME_COLUMN$}{}", "", version.trim_start_matches(", "))?;
        } else {
            writeln!(out, " {time}{version}\n      {path}")?;
        }
    }
    Ok(())
}

/// For each part without a passing archive, names the newest archive that the vendor's check would accept for it.
pub(super) fn write_vendor_checks(
    out: &mut dyn TextWriter,
    set: &BackupSet,
    records: &[ArchiveRecord],
) -> io::Result<()> {
    let mut has_note = false;
    for part in set.parts.iter().filter(|part| matches!(part.status, PartStatus::Missing | PartStatus::Damaged)) {
        let check = match part.kind {
            PartKind::Swarm => continue,
            PartKind::Ucp => "vendor-ucp",
            PartKind::Dtr => "vendor-dtr",
            PartKind::Images => "vendor-dtr-images",
        };
        let mut newest_first = set.history.iter().rev().filter_map(|index| records.get(*index));
        let accepted =
            newest_first.find(|record| !record.is_deleted && record.facts().met_vendor_check.as_deref() == Some(check));
        let Some(record) = accepted else { continue };

        let name = escaped_path_text(record.file_name());
        let problem = if part.kind == PartKind::Images && record.part() != Some(PartKind::Images) {
            "has no images, which are in docker/registry/v2; make a backup with `veritar backup images`"
        } else {
            "has errors"
        };
        out.prose("note: ", &format!("{name} meets the vendor's check ({check}), but {problem}"))?;
        has_note = true;
    }
    if has_note {
        let why = "The vendor's check looks only at names and counts. A restore needs more, so only `veritar verify` \
            can pass on that check. For an audit, make complete backups with `veritar backup`.";
        out.prose("     why ", why)?;
    }
    Ok(())
}

/// Returns whether all existing archives of the cluster are in the same directory.
fn is_in_one_directory(set: &BackupSet, records: &[ArchiveRecord]) -> bool {
    let existing = set.history.iter().filter_map(|index| records.get(*index)).filter(|record| !record.is_deleted);
    let directories: BTreeSet<&str> = existing.map(ArchiveRecord::directory).collect();
    directories.len() == 1
}

/// Returns the status of a part. JSON calls every failed part damaged, but the text keeps that word for damage.
pub(super) fn status_word(part: &Part, records: &[ArchiveRecord]) -> &'static str {
    let problem = part.archive.and_then(|index| records.get(index)?.problems().next());
    let has_other_problem = problem.is_some_and(|problem| problem.kind() != FindingKind::Damaged);
    if part.status == PartStatus::Damaged && has_other_problem { "failed" } else { part.status.as_str() }
}
