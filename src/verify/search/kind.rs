//! Which files in a folder are backups, by their names or their first bytes.

use std::ffi::OsStr;
use std::io;
use std::path::Path;

use veritar_archive::tar::{BLOCK_BYTES, RawHeader};
use veritar_archive::{SqlProgram, detect_sql_dump, is_postgres_dump, is_sqlite};
use veritar_core::code;
use veritar_envelope::{diagnose, is_bbolt, sniff};
use veritar_io::ArchivePath;

use crate::records::{self, par2_base};

/// A file with such a name is a backup even if its content is not: the command that wrote it may have failed.
const SUFFIXES: [&str; 19] = [
    "tar", "tgz", "gz", "gpg", "pgp", "enc", "age", "zst", "tzst", "xz", "txz", "bz2", "tbz2", "lz", "lz4", "lzma",
    "z", "sqlite", "sqlite3",
];

/// Suffixes of files that have the format of an archive, and are no backups.
const DOCUMENTS: [&str; 20] = [
    "docx", "xlsx", "pptx", "odt", "ods", "odp", "epub", "jar", "war", "ear", "apk", "whl", "nupkg", "deb", "rpm",
    "yml", "yaml", "sh", "md", "txt",
];

/// A file with this suffix protects the archive of the same name from deletion.
pub const HOLD_SUFFIX: &str = ".hold";

/// The size of the SHA-256 at the end of a snapshot by `etcdctl`.
const SNAPSHOT_DIGEST_BYTES: u64 = 32;

/// What a file in a folder is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FileKind {
    /// A backup, whole or not.
    Backup,
    /// About backups: a list of checksums, a report, a log, a PAR2 file.
    Record,
    /// Nothing that veritar knows.
    Other,
}

/// What the file is, by its name or its first bytes.
///
/// # Errors
/// It cannot be read.
pub(crate) fn kind_of(path: &ArchivePath) -> io::Result<FileKind> {
    kind_by_name(path).map_or_else(|| kind_by_content(path), Ok)
}

/// What the file is, if its name tells. Else its content does.
pub(crate) fn kind_by_name(path: &ArchivePath) -> Option<FileKind> {
    // Opening a pipe could block.
    if path.file().is_some_and(|file| std::fs::metadata(file).is_ok_and(|file| !file.is_file())) {
        return Some(FileKind::Other);
    }
    let name = lower_case_name(path);
    let file_name = path.file_name().unwrap_or_default();
    // Some programs write an empty object for each folder.
    let is_folder_mark = path.file().is_none() && !name.contains('.') && path.bytes() == Some(0);
    // Reports of other programs are no archives, and those of veritar count only if they are named themselves.
    let is_record = records::is_record(path) || file_name == records::POSTGRES_MANIFEST || par2_base(&name).is_some();
    if is_folder_mark || is_record || is_log(file_name) || name.ends_with(".json") || name.ends_with(HOLD_SUFFIX) {
        return Some(FileKind::Record);
    }
    let is_backup = has_archive_suffix(&name) || name == "snapshot.db" || name.starts_with("etcd-snapshot");
    is_backup.then_some(FileKind::Backup)
}

/// Whether a file name ends like that of an archive, or of a rotated archive such as `site.tar.1`. Logs do not.
pub fn has_archive_suffix(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let rotated = name.trim_end_matches(|letter: char| letter == '.' || letter.is_ascii_digit());
    let has_suffix = |name: &str| name.rsplit_once('.').is_some_and(|(_, suffix)| SUFFIXES.contains(&suffix));
    !is_log(&name) && (has_suffix(&name) || has_suffix(rotated))
}

/// What the file is, by its first bytes.
///
/// # Errors
/// It cannot be read.
pub(crate) fn kind_by_content(path: &ArchivePath) -> io::Result<FileKind> {
    Ok(if is_backup_by_content(path)? { FileKind::Backup } else { FileKind::Other })
}

fn lower_case_name(path: &ArchivePath) -> String {
    let name = path.file().and_then(Path::file_name).map(OsStr::to_string_lossy);
    name.unwrap_or_else(|| path.file_name().unwrap_or_default().into()).to_ascii_lowercase()
}

fn is_backup_by_content(path: &ArchivePath) -> io::Result<bool> {
    let name = lower_case_name(path);
    // Only a snapshot of etcd has a digest after the pages of its database.
    let has_digest = path.bytes().is_some_and(|bytes| bytes % BLOCK_BYTES as u64 == SNAPSHOT_DIGEST_BYTES);
    let is_snapshot = has_digest || name.contains("snapshot") || name.contains("etcd");
    let head = path.read_up_to(BLOCK_BYTES as u64)?;
    Ok(sniff(&head).is_some()
        || is_snapshot && is_bbolt(&head)
        || is_sqlite(&head)
        || is_postgres_dump(&head)
        // It was never written, or its first block was lost.
        || head.iter().all(|byte| *byte == 0) && (is_for_backup(&name) || name.ends_with(".db"))
        || is_other_backup(&head, &name)
        || match detect_sql_dump(&head) {
            // A document may show the first lines of a dump.
            Some(dump) => {
                let has_other_start = dump.message.is_some_and(|line| SqlProgram::of_message(line).is_none());
                let is_dump = dump.offset.is_some() && !has_other_start;
                dump.program != SqlProgram::Unknown && (is_dump || is_for_backup(&name))
            }
            // Whatever the command printed instead of a dump. A script may begin with a long comment.
            None => name.ends_with(".sql") && ![&b"--"[..], b"/*", b"#"].iter().any(|start| head.starts_with(start)),
        }
        || RawHeader::first(&head).is_some_and(RawHeader::is_valid))
}

/// Whether a file is a backup that veritar cannot read: it has the format of another program, or the name of a backup and unknown content that is
/// no text. Documents and packages can be zip archives, too.
fn is_other_backup(head: &[u8], name: &str) -> bool {
    let is_document = name.rsplit_once('.').is_some_and(|(_, suffix)| DOCUMENTS.contains(&suffix));
    let is_text = || std::str::from_utf8(head).is_ok_and(|text| !text.contains('\0'));
    match diagnose(head, &RawHeader::is_header) {
        _ if is_document => false,
        Some(cause) if cause.code == &code::SOURCE_OTHER_ARCHIVE => true,
        Some(cause) if cause.code == &code::SOURCE_NO_ARCHIVE => false,
        _ => is_for_backup(name) && !is_text(),
    }
}

/// Whether a file with this name is a backup, also if it is empty, and not a lock or a mark.
fn is_for_backup(name: &str) -> bool {
    match name.rsplit_once('.') {
        Some((_, suffix)) => ["sql", "dump", "dmp", "bak", "backup"].contains(&suffix),
        None => name.contains("backup") || name.contains("dump"),
    }
}

/// Whether the name is that of a log, also of one that `logrotate` compressed, such as `backup.log.2.gz` or `backup.log-20261221.gz`.
fn is_log(name: &str) -> bool {
    let is_number = |part: &str| part.chars().all(|letter| letter == '-' || letter.is_ascii_digit());
    let is_rotated = |part: &str| is_number(part) || ["gz", "zst", "xz", "bz2"].contains(&part);
    name.rsplit_once(".log").is_some_and(|(_, rest)| rest.split('.').all(is_rotated))
}
