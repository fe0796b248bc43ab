//! Decides which files in a directory are backups.
//!
//! The *promise* of a file name is the content that the name suggests, such as an archive for `x.tar.gz`. A *layer* is
//! one level of compression or encryption, and content inside a layer is called *wrapped*.

use std::io::{self, Read, Seek, SeekFrom};

use veritar_archive::{
    ContentKind, ContentOrigin, ExpectedContent, FileName, HEAD_BYTES, Treatment, classify, treatment,
};
use veritar_core::code::Severity;
use veritar_core::{DATA_KEY_SUFFIX, KnownSecrets, Limits, SuffixRole, last_suffix_role, suffix_role};
use veritar_envelope::{LayerOptions, Unwrapped, open_layers};
use veritar_io::{ArchivePath, MemorySource};

use crate::records::{self, HOLD_SUFFIX, par2_base};

/// This many bytes of a compressed file are decoded to classify its content. One block of bzip2 has up to 900 KB.
const WRAPPED_HEAD_BYTES: u64 = 1 << 20;

/// The role of a file in a directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(crate) enum FileKind {
    /// A backup, intact or not.
    Backup,
    /// A compressed or encrypted file. Only reading it shows whether it is a backup.
    Unconfirmed,
    /// Possibly the remains of a failed backup, such as an empty SQL file.
    Suspect,
    /// A file that describes backups, such as a checksum list, a report, a log or a PAR2 file.
    Record,
    /// Anything else.
    Other,
}

/// Says what a search does with a compressed file that holds no backup.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum OtherLayers {
    #[default]
    Skipped,
    /// It is returned, so that its layers are verified.
    Checked,
}

/// Whether the name or the first bytes of a file suggest a backup.
pub(crate) fn may_be_backup(path: &ArchivePath) -> bool {
    let kind = kind_by_name(path).or_else(|| kind_by_content(path, OtherLayers::Skipped).ok());
    matches!(kind, Some(FileKind::Backup | FileKind::Unconfirmed))
}

/// Decides the role of a file without reading it, where that is possible.
pub(crate) fn kind_by_name(path: &ArchivePath) -> Option<FileKind> {
    let name = lossy_name(path);
    let promise = FileName::new(name.as_bytes()).promise();
    match path.file().map(std::fs::metadata) {
        // Opening a pipe could block.
        Some(Ok(file)) if !file.is_file() => return Some(FileKind::Other),
        // A dangling link matters only if it should lead to a backup.
        Some(Err(error)) if error.kind() == io::ErrorKind::NotFound && !promise.is_backup() => {
            return Some(FileKind::Other);
        }
        _ => {}
    }

    // Some programs write an empty object for each directory.
    let is_directory_mark = path.file().is_none() && !name.contains('.') && path.bytes() == Some(0);
    if is_directory_mark || is_named_like_record(path) {
        return Some(FileKind::Record);
    }
    let is_backup = match promise {
        // A file that is named like an archive or a compressed dump is a backup, whatever its content is.
        ExpectedContent::Archive | ExpectedContent::WrappedDump => true,
        // A file such as `x.sql.gz` may be a dump or a mere script. On a disk, its content decides. In an object
        // store, reading costs requests, and the file is almost certainly a dump.
        // Only `x.sql.asc` must be read, because it may be a signature.
        ExpectedContent::WrappedPossibleDump => path.file().is_none() && !name.ends_with(".asc"),
        _ => false,
    };
    is_backup.then_some(FileKind::Backup)
}

/// Whether the name of a file is that of a sidecar file, a report or a log.
pub(crate) fn is_named_like_record(path: &ArchivePath) -> bool {
    let name = lossy_name(path);
    let lower_case = name.to_ascii_lowercase();
    // Reports of other programs are not archives, and veritar's own reports are only read if the user names them.
    let is_report = lower_case.ends_with(".json") || is_log(&name);
    let is_sidecar = records::is_record(path)
        || name == records::POSTGRES_MANIFEST
        || par2_base(&lower_case).is_some()
        || lower_case.ends_with(HOLD_SUFFIX)
        || name.ends_with(DATA_KEY_SUFFIX);
    is_report || is_sidecar
}

/// Decides the role of a file by its first bytes.
///
/// # Errors
/// Fails if the file cannot be read.
pub(crate) fn kind_by_content(path: &ArchivePath, other_layers: OtherLayers) -> io::Result<FileKind> {
    let name = lossy_name(path);

    let name = FileName::new(name.as_bytes());
    let head = path.read_up_to(HEAD_BYTES as u64)?;
    match classify(name, &head, ContentOrigin::Found) {
        ContentKind::Script if name.promise() == ExpectedContent::Sql && ends_inside_rows(path, &head)? => {
            Ok(FileKind::Backup)
        }
        ContentKind::Layer if !name.inside_layers().promise().is_backup() => {
            let is_checked = other_layers == OtherLayers::Checked && !name.is_log();
            let is_read =
                is_checked || kind_inside_layers(path, name.inside_layers(), ContentKind::Layer)? == FileKind::Backup;
            Ok(if is_read { FileKind::Unconfirmed } else { FileKind::Other })
        }
        kind @ (ContentKind::Layer | ContentKind::PossibleLayer) => {
            kind_inside_layers(path, name.inside_layers(), kind)
        }
        kind => Ok(role(kind, name)),
    }
}

/// Whether local SQL that begins with `head` has rows, and ends as no complete script does.
fn ends_inside_rows(path: &ArchivePath, head: &[u8]) -> io::Result<bool> {
    const TAIL_BYTES: u64 = 256;

    let has_rows = String::from_utf8_lossy(head).to_ascii_lowercase().contains("\ninsert ");
    if !has_rows {
        return Ok(false);
    }
    let Some(path) = path.file() else { return Ok(false) };
    let mut file = std::fs::File::open(path)?;
    file.seek(SeekFrom::Start(file.metadata()?.len().saturating_sub(TAIL_BYTES)))?;
    let mut tail = Vec::new();
    file.take(TAIL_BYTES).read_to_end(&mut tail)?;
    let last_line = tail.rsplit(|byte| *byte == b'\n').next().unwrap_or_default().trim_ascii();
    let is_complete_line = matches!(last_line, [] | b"GO" | [b'-', b'-', ..] | [b'#', ..] | [.., b';' | b'/']);
    Ok(!is_complete_line || tail.trim_ascii_end().ends_with(b"),"))
}

/// Decides the role of a compressed or encrypted file by what it holds. `outer` is the kind of its first bytes.
fn kind_inside_layers(path: &ArchivePath, name: FileName<'_>, outer: ContentKind) -> io::Result<FileKind> {
    let if_undecodable = if outer == ContentKind::Layer { FileKind::Backup } else { FileKind::Other };
    let source = Box::new(MemorySource::new(path.read_up_to(WRAPPED_HEAD_BYTES)?));
    let opened = open_layers(source, &LayerOptions::within(&Limits::default()), &mut KnownSecrets::default())?;
    let Unwrapped::Readable(mut stack) = opened else { return Ok(if_undecodable) };
    let kind = classify(name, stack.layer.peek(HEAD_BYTES)?, ContentOrigin::Found);
    let role = role(kind, name);

    // Two kinds of backups can be mistaken for `Other`: a damaged one from which nothing can be decoded, and a dump by
    // an unknown program, which looks like a script. Such a file is therefore only skipped if its layers are intact. A
    // file that is larger than `WRAPPED_HEAD_BYTES` was read only in part. Its layers look truncated, so it is treated
    // like a damaged file.
    let needs_intact_layers = kind == ContentKind::Empty || name.promise() == ExpectedContent::WrappedPossibleDump;
    if role == FileKind::Other && needs_intact_layers {
        let reports = stack.layer.close()?;
        if reports.iter().flat_map(|layer| &layer.findings).any(|finding| finding.severity == Severity::Error) {
            return Ok(if_undecodable);
        }
    }
    // If the first bytes only resembled a layer, the file is a backup only if the decoded content is recognised.
    let is_confirmed = matches!(kind, ContentKind::Tar | ContentKind::Cpio | ContentKind::Zip | ContentKind::File(_));
    Ok(if outer == ContentKind::Layer || is_confirmed { role } else { FileKind::Other })
}

fn role(kind: ContentKind, name: FileName<'_>) -> FileKind {
    match treatment(kind, name.promise(), ContentOrigin::Found) {
        // A faulty backup still counts as a backup, so that its verification reports the problem.
        Treatment::Check | Treatment::Fail | Treatment::CannotCheck => FileKind::Backup,
        Treatment::Warn => FileKind::Suspect,
        Treatment::Note | Treatment::Skip => FileKind::Other,
    }
}

/// Whether a file name has the suffix of an archive, or of a rotated archive such as `site.tar.1`. Compressed logs are
/// not counted.
pub fn has_archive_suffix(name: &str) -> bool {
    let lower_case = name.to_ascii_lowercase();
    let is_database = last_suffix_role(name.as_bytes()) == Some(SuffixRole::Sqlite);
    !is_log(&lower_case) && (FileName::new(name.as_bytes()).has_layer_suffix() || is_database)
}

fn lossy_name(path: &ArchivePath) -> String {
    let on_disk = path.file().and_then(|path| path.file_name()).map(|name| name.to_string_lossy().into_owned());
    on_disk.unwrap_or_else(|| path.file_name().unwrap_or_default().to_owned())
}

/// Whether `name` is the name of a log. This includes logs that `logrotate` has compressed, such as `backup.log.2.gz`
/// or `backup.log-20261221.gz`.
fn is_log(name: &str) -> bool {
    let is_number = |part: &str| part.chars().all(|letter| letter == '-' || letter.is_ascii_digit());
    let is_compression = |part: &str| suffix_role(part.as_bytes()).is_some_and(SuffixRole::is_compression);
    let is_rotated = |part: &str| is_number(part) || is_compression(part);
    name.rsplit_once(".log").is_some_and(|(_, rest)| rest.split('.').all(is_rotated))
}
