//! The probe `postgres-data-file` parses the small files in a data directory that determine what else a server needs to
//! start, such as `backup_label` and `tablespace_map`.
//!
//! The WAL (write-ahead log) records every change, and a starting server replays part of it. `backup_label` marks a
//! copy of a running server, and says where that part begins. A *standby* is a server that follows another one, a
//! *tablespace* is a directory for tables outside the data directory, and an *OID* is the number that identifies an
//! object.

use veritar_core::{bytes_at, code, le_u32};

use super::catalog::CatalogRow;
use super::control::ControlFile;
use crate::checksums::{WalRange, parse_lsn};
use crate::content_buffer::check_whole;
use crate::crc32c;
use crate::evidence::Evidence;
use crate::kind::ProbeKind;
use crate::result::ProbeResult;

pub(crate) static KIND: ProbeKind = ProbeKind {
    name: "postgres-data-file",
    about: "reads `backup_label`, `tablespace_map`, `postgresql.conf`, `postgresql.auto.conf` or `pg_filenode.map` in \
            a PostgreSQL data directory. From these files, veritar learns which other files the server needs in order \
            to start. A `[[checksums]]` rule then checks that those other files exist",
    ..ProbeKind::new(|input| {
        let path = input.path.to_vec();
        check_whole(input, move |bytes, result| check(&path, bytes, result))
    })
};

/// The parsed content of a file that describes its data directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DataFile {
    /// `global/pg_control`.
    Control {
        /// The WAL that a stopped server starts from.
        wal: Option<StartWal>,
        /// Whether the server was a standby. Its files are only consistent after the WAL has been replayed.
        is_standby: bool,
    },
    /// `backup_label`.
    Label {
        /// The WAL that the server starts from.
        wal: StartWal,
        /// For an incremental backup, the WAL position at which the previous backup starts.
        previous: Option<u64>,
        /// Whether the backup was taken from a standby. Its WAL then has no record that marks the end of the backup.
        is_of_standby: bool,
    },
    /// `pg_filenode.map`, which pairs the OID of each core system table with the number of its file.
    FileMap(Vec<(u32, u32)>),
    /// A file with rows of a system table.
    Catalog {
        /// The number of the file.
        number: u32,
        rows: Vec<CatalogRow>,
    },
    /// `tablespace_map`, which has the OID and path of each tablespace that is stored in a separate archive.
    Tablespaces(Vec<(u32, String)>),
    /// Settings of the server.
    Settings {
        /// Whether the server archives its WAL or has a command to restore archived WAL.
        has_wal_archive: bool,
        /// Whether `hba_file` is set, so that the server does not need `pg_hba.conf` in the data directory.
        has_hba_file: bool,
    },
}

impl DataFile {
    /// The heap memory that the parsed content uses.
    pub(crate) fn held_bytes(&self) -> usize {
        match self {
            Self::Catalog { rows, .. } => {
                let names = rows.iter().map(|row| row.name.len());
                names.fold(size_of_val(rows.as_slice()), usize::saturating_add)
            }
            Self::Tablespaces(tablespaces) => {
                let paths = tablespaces.iter().map(|(_, path)| path.len());
                paths.fold(size_of_val(tablespaces.as_slice()), usize::saturating_add)
            }
            Self::FileMap(pairs) => size_of_val(pairs.as_slice()),
            Self::Label { wal, .. } => wal.file.len(),
            Self::Control { .. } | Self::Settings { .. } => 0,
        }
    }
}

/// The WAL that a server starts from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StartWal {
    /// The range from the start of replay to the last checkpoint.
    pub range: WalRange,
    /// The name of the first segment.
    pub file: String,
}

/// The files that [`read`] parses, relative to the directory that they describe. That is the data directory, except for
/// `pg_filenode.map`, which exists in `global` and in the directory of each database.
const NAMES: [&str; 6] = [
    "global/pg_control",
    "backup_label",
    "tablespace_map",
    "postgresql.conf",
    "postgresql.auto.conf",
    "pg_filenode.map",
];

/// Splits a path that ends with one of [`NAMES`] into the directory and that name.
fn split(path: &[u8]) -> Option<(&[u8], &'static str)> {
    NAMES.iter().find_map(|name| {
        let directory = path.strip_suffix(name.as_bytes())?;
        let directory = if directory.is_empty() { directory } else { directory.strip_suffix(b"/")? };
        Some((directory, *name))
    })
}

/// Whether [`read`] can parse the file at `path`.
pub(crate) fn is_data_file(path: &[u8]) -> bool {
    split(path).is_some()
}

/// Parses a file according to its name. Returns `None` for an unknown name. The error is a lower-case phrase that
/// says why the server would refuse the file.
pub(crate) fn read(path: &[u8], content: &[u8]) -> Result<Option<DataFile>, &'static str> {
    let text = || String::from_utf8_lossy(content);
    let Some((_, name)) = split(path) else { return Ok(None) };
    let file = match name {
        "global/pg_control" => ControlFile::parse(content).ok_or("its checksum is wrong")?.into_data_file(),
        "backup_label" => label(&text())
            .ok_or("it does not begin with the start location of the WAL, or was changed by a terminal or an editor")?,
        "tablespace_map" => DataFile::Tablespaces(text().lines().filter_map(tablespace).collect()),
        "pg_filenode.map" => DataFile::FileMap(file_map(content).ok_or("its checksum is wrong")?),
        _ => settings(&text()),
    };
    Ok(Some(file))
}

/// Parses a line of `tablespace_map`, such as `16384 /srv/tables`.
fn tablespace(line: &str) -> Option<(u32, String)> {
    let (number, path) = line.split_once(' ')?;
    Some((number.parse().ok()?, path.to_owned()))
}

impl Evidence {
    /// Wraps the parsed content of the file at `path` as evidence about its directory.
    pub(crate) fn of_data_file(path: &[u8], file: DataFile) -> Option<Self> {
        split(path).map(|(directory, _)| Self::DataFile { directory: directory.to_vec(), file: Box::new(file) })
    }
}

fn check(path: &[u8], bytes: &[u8], result: &mut ProbeResult) {
    match read(path, bytes) {
        Ok(file) => result.evidence.extend(file.and_then(|file| Evidence::of_data_file(path, file))),
        Err(problem) => {
            result.add_fault(&code::POSTGRES_CONTROL, None, format!("the server refuses this file: {problem}"))
        }
    }
}

/// Reads a label as `read_backup_label` does in `src/backend/access/transam/xlogrecovery.c`.
fn label(text: &str) -> Option<DataFile> {
    // PostgreSQL expects this line first, and refuses a label with Windows line ends.
    if !text.starts_with("START WAL LOCATION: ") || text.contains('\r') {
        return None;
    }
    let field = |name: &str| text.lines().find_map(|line| line.strip_prefix(name));
    let (start, file) = field("START WAL LOCATION: ")?.split_once(" (file ")?;
    let (start, file) = (parse_lsn(start)?, file.strip_suffix(')')?.to_owned());
    // The name of a WAL file begins with its timeline, the branch of the WAL's history.
    let timeline = u32::from_str_radix(file.get(..8)?, 16).ok()?;
    let end = parse_lsn(field("CHECKPOINT LOCATION: ")?)?.max(start).saturating_add(1);
    let previous = field("INCREMENTAL FROM LSN: ").and_then(parse_lsn);
    let is_of_standby = field("BACKUP FROM: ") == Some("standby");
    Some(DataFile::Label { wal: StartWal { range: WalRange { timeline, start, end }, file }, previous, is_of_standby })
}

/// Parses a configuration file. If a setting occurs more than once, its last value applies.
fn settings(text: &str) -> DataFile {
    let value = |name: &str| text.lines().rev().find_map(|line| setting_value(line, name)).unwrap_or_default();
    let has_wal_archive = ["on", "always", "true", "yes", "1"].contains(&value("archive_mode").as_str())
        || !value("restore_command").is_empty();
    DataFile::Settings { has_wal_archive, has_hba_file: !value("hba_file").is_empty() }
}

/// Returns the lower-case value if `line` sets `name`, as in `name = 'value' # comment`. The `=` is optional.
fn setting_value(line: &str, name: &str) -> Option<String> {
    let rest = line.trim_start().strip_prefix(name)?;
    let value = rest.trim_start().strip_prefix('=').or_else(|| rest.strip_prefix([' ', '\t']))?;
    let without_comment = value.split('#').next().unwrap_or_default();
    Some(without_comment.trim().trim_matches('\'').to_ascii_lowercase())
}

/// Parses `pg_filenode.map` (`src/backend/utils/cache/relmapper.c`). Returns `None` if its checksum is wrong.
fn file_map(content: &[u8]) -> Option<Vec<(u32, u32)>> {
    /// The offset of the checksum: 520 since PostgreSQL 16, and 504 before.
    const CHECKSUMS: [usize; 2] = [520, 504];
    let number = |at: usize| bytes_at(content, at).map(u32::from_le_bytes);
    let checksum = |end: usize| content.get(..end).map(crc32c::checksum);
    // Pair the computed with the stored checksum at each offset. An offset beyond the end of the file is skipped.
    let candidates = || CHECKSUMS.into_iter().filter_map(|end| checksum(end).zip(number(end)));
    if !candidates().any(|(computed, stored)| computed == stored) {
        // The map of a big-endian server is valid, but it is treated as empty.
        let is_big_endian = candidates().any(|(computed, stored)| computed == stored.swap_bytes());
        return is_big_endian.then(Vec::new);
    }

    // The file has a magic number, the number of pairs, and then the pairs.
    let count = usize::try_from(number(4)?).ok()?;
    let (pairs, _) = content.get(8..)?.as_chunks::<8>();
    Some(pairs.iter().take(count).map(|pair| (le_u32(pair, 0), le_u32(pair, 4))).collect())
}
