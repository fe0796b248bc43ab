//! The probe `postgres-data-file`: files in a data directory that tell what else a server needs to start there.

use veritar_core::{bytes_at, code};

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
    about: "a file in a data directory of PostgreSQL that tells what a server needs to start there, which [[checksums]] requires: \
            `backup_label`, `tablespace_map`, `postgresql.conf`, `postgresql.auto.conf` or `pg_filenode.map`",
    ..ProbeKind::new(|input| {
        let path = input.path.to_vec();
        check_whole(input, move |bytes, result| check(&path, bytes, result))
    })
};

/// What a file says about the data directory that it is in.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DataFile {
    /// `global/pg_control`.
    Control {
        /// The WAL that a stopped server starts from.
        wal: Option<StartWal>,
        /// Whether it was a standby, whose files fit each other only after the WAL was replayed.
        is_standby: bool,
    },
    /// `backup_label`.
    Label {
        /// The WAL that the server starts from.
        wal: StartWal,
        /// Only in an incremental backup: where the WAL of the backup before it starts.
        previous: Option<u64>,
        /// Whether a standby was copied, whose WAL has no record of the end.
        is_of_standby: bool,
    },
    /// `pg_filenode.map`: numbers of system tables, and of their files beside it.
    FileMap(Vec<(u32, u32)>),
    /// A file with rows of a system table.
    Catalog {
        /// The number of the file.
        number: u32,
        rows: Vec<CatalogRow>,
    },
    /// `tablespace_map`: number and folder of each tablespace that is in an archive of its own.
    Tablespaces(Vec<(u32, String)>),
    /// Settings of the server.
    Settings {
        /// Whether it archives its WAL, or is told how to restore it.
        has_wal_archive: bool,
        /// Whether they name another file than `pg_hba.conf`.
        has_hba_file: bool,
    },
}

impl DataFile {
    /// Memory that it uses besides its own size.
    pub(crate) fn held_bytes(&self) -> usize {
        let Self::Catalog { rows, .. } = self else { return 0 };
        rows.iter().map(|row| size_of::<CatalogRow>().saturating_add(row.name.len())).fold(0, usize::saturating_add)
    }
}

/// The WAL that a server starts from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StartWal {
    /// From where replay starts to the last checkpoint.
    pub range: WalRange,
    /// The name of the first segment.
    pub file: String,
}

/// Files that [`read`] understands, with their paths in the data directory. The last one is in several folders of it.
const NAMES: [&str; 6] = [
    "global/pg_control",
    "backup_label",
    "tablespace_map",
    "postgresql.conf",
    "postgresql.auto.conf",
    "pg_filenode.map",
];

/// The data directory that `path` is in, and the name of the file there.
fn split(path: &[u8]) -> Option<(&[u8], &'static str)> {
    NAMES.iter().find_map(|name| {
        let folder = path.strip_suffix(name.as_bytes())?;
        (folder.is_empty() || folder.ends_with(b"/")).then(|| (folder.strip_suffix(b"/").unwrap_or(folder), *name))
    })
}

/// Whether the file says something about its data directory.
pub(crate) fn is_data_file(path: &[u8]) -> bool {
    split(path).is_some()
}

/// What a file of this path and content says. The error is a lower-case fragment.
pub(crate) fn read(path: &[u8], content: &[u8]) -> Result<Option<DataFile>, &'static str> {
    let text = || String::from_utf8_lossy(content);
    Ok(match split(path) {
        Some((_, "global/pg_control")) => ControlFile::parse(content).map(ControlFile::into_data_file),
        Some((_, "backup_label")) => Some(
            label(&text())
                .ok_or("it does not begin with where the WAL starts, or was changed by a terminal or an editor")?,
        ),
        Some((_, "tablespace_map")) => {
            let line = |line: &str| {
                line.split_once(' ').and_then(|(number, path)| Some((number.parse().ok()?, path.to_owned())))
            };
            Some(DataFile::Tablespaces(text().lines().filter_map(line).collect()))
        }
        Some((_, "pg_filenode.map")) => Some(DataFile::FileMap(file_map(content).ok_or("its checksum is wrong")?)),
        Some(_) => Some(settings(&text())),
        None => None,
    })
}

impl Evidence {
    /// What the file `path` says about its data directory.
    pub(crate) fn of_data_file(path: &[u8], file: DataFile) -> Option<Self> {
        split(path).map(|(folder, _)| Self::DataFile { folder: folder.to_vec(), file: Box::new(file) })
    }
}

fn check(path: &[u8], bytes: &[u8], result: &mut ProbeResult) {
    match read(path, bytes) {
        Ok(file) => result.evidence.extend(file.and_then(|file| Evidence::of_data_file(path, file))),
        Err(problem) => result.add_fault(&code::POSTGRES_CONTROL, None, format!("the server refuses it: {problem}")),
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
    let timeline = u32::from_str_radix(file.get(..8)?, 16).ok()?;
    let end = parse_lsn(field("CHECKPOINT LOCATION: ")?)?.max(start).saturating_add(1);
    let previous = field("INCREMENTAL FROM LSN: ").and_then(parse_lsn);
    let is_of_standby = field("BACKUP FROM: ") == Some("standby");
    Some(DataFile::Label { wal: StartWal { range: WalRange { timeline, start, end }, file }, previous, is_of_standby })
}

/// The last value of a setting counts.
fn settings(text: &str) -> DataFile {
    let value = |name: &str| {
        let mut values = text.lines().filter_map(|line| {
            let rest = line.trim_start().strip_prefix(name)?;
            let value = rest.trim_start().strip_prefix('=').or_else(|| rest.strip_prefix([' ', '\t']))?;
            Some(value.split('#').next().unwrap_or_default().trim().trim_matches('\'').to_ascii_lowercase())
        });
        values.next_back().unwrap_or_default()
    };
    let has_wal_archive = ["on", "always", "true", "yes", "1"].contains(&value("archive_mode").as_str())
        || !value("restore_command").is_empty();
    DataFile::Settings { has_wal_archive, has_hba_file: !value("hba_file").is_empty() }
}

/// The numbers in `pg_filenode.map` (`src/backend/utils/cache/relmapper.c`). `None` if no checksum matches.
fn file_map(content: &[u8]) -> Option<Vec<(u32, u32)>> {
    /// Where the checksum is, in PostgreSQL 16 and in those before it.
    const CHECKSUMS: [usize; 2] = [520, 504];
    let number = |at: usize| bytes_at(content, at).map(u32::from_le_bytes);
    let checksum = |end: usize| content.get(..end).map(crc32c::checksum);
    if !CHECKSUMS.into_iter().any(|end| checksum(end) == number(end)) {
        // Numbers in another byte order are not read.
        let is_of_other_order = |end: usize| checksum(end) == number(end).map(u32::swap_bytes);
        return CHECKSUMS.into_iter().any(is_of_other_order).then(Vec::new);
    }
    let count = usize::try_from(number(4)?).ok()?;
    let (pairs, _) = content.get(8..)?.as_chunks::<8>();
    let pairs = pairs.iter().take(count).map(|pair| u64::from_le_bytes(*pair));
    pairs.map(|pair| Some((u32::try_from(pair & u64::from(u32::MAX)).ok()?, u32::try_from(pair >> 32).ok()?))).collect()
}
