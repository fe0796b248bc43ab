//! The probe `checksums` parses a checksum list, such as `SHA256SUMS`, an mtree specification, a BagIt manifest or
//! PostgreSQL's `backup_manifest`. The resulting [`ChecksumList`] is compared with the files at the end of the archive.
//!
//! mtree is BSD's description of a directory tree. BagIt is a packaging format of libraries, which keeps its files in
//! `data` and lists them in `manifest-ALGORITHM.txt`. PostgreSQL's manifest also names the part of the write-ahead log
//! (WAL) that a restore needs. A *tablespace* is a directory in which PostgreSQL keeps tables outside its main one.

use std::collections::BTreeSet;

use veritar_core::code::{self, Severity};
use veritar_core::{ChecksumAlgorithm, ChecksumLine, ListLine, ListReader, split_path, to_usize};
use veritar_io::ChecksumAlgorithms;

use super::backup_manifest::{ManifestItem, ManifestReader};
use super::mtree::{InvalidLine, Mtree};
use super::{File, FileTable, WalRange, resolve};
use crate::evidence::Evidence;
use crate::kind::{Probe, ProbeInput, ProbeKind};
use crate::result::{ContentFault, ProbeResult};
use crate::settings::has_word;

pub(crate) static KIND: ProbeKind = ProbeKind {
    name: "checksums",
    about: "reads a list of the checksums of other members. A `[[checksums]]` rule then compares those members with \
            the list. The probe reads lists in these formats:\n\
            \n\
            - the output of `sha256sum`, `md5sum` and similar tools, including `shasum --tag`\n\
            - the output of PowerShell's `Get-FileHash`\n\
            - the `md5sums` files of dpkg\n\
            - mtree specifications\n\
            - the `manifest-*.txt` files of BagIt\n\
            - the `backup_manifest` of PostgreSQL",
    settings: &[(
        "complete",
        "`yes` means that the list must have a checksum for every file in its directory. For lists in the formats of \
         mtree, BagIt and PostgreSQL, veritar requires this even without the setting",
    )],
    facts: &[
        ("format", "`checksums`, `mtree` or `backup-manifest`"),
        ("files", "number of files in the list"),
        ("algorithm", "each algorithm that the list uses, such as `SHA-256`"),
    ],
    check_settings: |settings| has_word(settings, "complete", "yes").map(drop),
    ..ProbeKind::new(|input| Box::new(ListProbe::new(input)))
};

/// The files that `pg_verifybackup` does not compare with the manifest. They change after the backup, or are checked in
/// another way.
const UNLISTED_BY_POSTGRES: &[&str] =
    &["backup_manifest", "pg_wal", "postgresql.auto.conf", "recovery.signal", "standby.signal"];

/// The files that a member lists.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct ChecksumList {
    /// The files that are listed with relative paths. The table holds their paths in the archive.
    pub files: FileTable,
    /// The files that are listed with absolute paths. They may not be found, because the archive need not start at the
    /// root directory.
    pub absolute: FileTable,
    /// Number of names that lead out of the archive.
    pub outside: u64,
    /// Number of files whose algorithm is not supported.
    pub unsupported: u64,
    /// The algorithms of all files.
    pub algorithms: ChecksumAlgorithms,
    /// The directory in which every file must be listed, if any.
    pub complete_directory: Option<Vec<u8>>,
    /// The files and subdirectories of `complete_directory` that need not be listed.
    pub unlisted: &'static [&'static str],
    /// A listed file may have one of these suffixes in addition to its listed name.
    pub optional_suffixes: &'static [&'static str],
    /// Whether the list is expected to have a checksum for each file.
    pub digests: DigestNeed,
    /// Whether the list is the table of contents of a dump by `pg_dump`. In a tar, `pg_restore` needs that list and its
    /// data files under their original names and in their original order.
    pub is_ordered: bool,
    /// The ranges of PostgreSQL's WAL that a restore needs in addition to the files.
    pub wal_ranges: Vec<WalRange>,
}

/// Whether a list needs a checksum of each file.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum DigestNeed {
    /// The list only names the files that must exist.
    #[default]
    None,
    /// The list normally has checksums, but its writer has an option to omit them. This is PostgreSQL's manifest.
    Recommended,
    /// It is an error if a listed file has no checksum.
    Required,
}

/// One of the archives that `pg_basebackup --format tar` writes into the same directory as the manifest.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum BackupPart {
    /// `base.tar`, with everything but tablespaces.
    Base {
        /// Whether `base.tar` contains the WAL. It does not if there is a `pg_wal.tar`.
        has_wal: bool,
    },
    /// `16384.tar`, with the tablespace of this number.
    Tablespace(String),
    /// `pg_wal.tar`.
    Wal,
}

impl BackupPart {
    /// The file name of the archive up to the first dot.
    pub fn stem(&self) -> &str {
        match self {
            Self::Base { .. } => "base",
            Self::Tablespace(number) => number,
            Self::Wal => "pg_wal",
        }
    }

    /// Recognises a part by its file name, which may have the suffix of a compression format.
    pub fn from_file_name(name: &str) -> Option<Self> {
        let (stem, suffix) = name.split_once('.')?;
        let is_tar = matches!(suffix.split('.').next(), Some("tar" | "tgz"));
        if !is_tar {
            return None;
        }
        match stem {
            "base" => Some(Self::Base { has_wal: true }),
            "pg_wal" => Some(Self::Wal),
            oid if !oid.is_empty() && oid.bytes().all(|byte| byte.is_ascii_digit()) => {
                Some(Self::Tablespace(oid.to_owned()))
            }
            _ => None,
        }
    }
}

enum Format {
    /// The first line that is not blank has not been read yet.
    Unknown,
    /// One checksum and name on each line, as `sha256sum` writes them.
    Sums,
    Mtree(Mtree),
    Manifest(Box<ManifestReader>),
}

struct ListProbe {
    /// The directory that names are relative to.
    directory: Vec<u8>,
    /// The file that a digest without a name belongs to, such as `dump.sql` for the list `dump.sql.sha256`.
    implied_name: Option<Vec<u8>>,
    format: Format,
    is_bagit: bool,
    reader: ListReader,
    list: ChecksumList,
    invalid_lines: u64,
    max_bytes: usize,
    is_over_limit: bool,
}

impl ListProbe {
    fn new(input: &ProbeInput<'_>) -> Self {
        let (directory, name) = split_path(input.path);
        let is_manifest = name == b"backup_manifest";
        let is_bagit = name.starts_with(b"manifest-") && name.ends_with(b".txt");
        let directory = dpkg_root(directory, name).unwrap_or(directory).to_vec();

        let complete_directory = if is_bagit {
            resolve(&directory, b"data")
        } else if is_manifest || input.settings.contains_key("complete") {
            Some(directory.clone())
        } else {
            None
        };
        let list = ChecksumList {
            complete_directory,
            unlisted: if is_manifest { UNLISTED_BY_POSTGRES } else { &[] },
            digests: if is_manifest { DigestNeed::Recommended } else { DigestNeed::Required },
            ..ChecksumList::default()
        };
        Self {
            directory,
            implied_name: implied_name(name).map(<[u8]>::to_vec),
            format: if is_manifest { Format::Manifest(Box::default()) } else { Format::Unknown },
            is_bagit,
            reader: ListReader::default(),
            list,
            invalid_lines: 0,
            max_bytes: to_usize(input.limits.checksum_bytes),
            is_over_limit: false,
        }
    }

    fn read_line(&mut self, line: ListLine<'_>) {
        let is_first = matches!(self.format, Format::Unknown);
        if is_first && Mtree::is_start(line.text) && !matches!(line.parsed, ChecksumLine::File(_)) {
            self.format = Format::Mtree(Mtree::default());
            self.list.complete_directory = Some(self.directory.clone());
        } else if is_first && line.parsed != ChecksumLine::Blank {
            self.format = Format::Sums;
        }

        if let Format::Mtree(mtree) = &mut self.format {
            match mtree.line(line.text) {
                Ok(Some(file)) if !file.is_optional => {
                    let digests = file.digests.iter().map(|(algorithm, digest)| (*algorithm, digest.as_slice()));
                    self.list.add(&self.directory, &file.path, file.size, digests);
                }
                Ok(_) => {}
                Err(InvalidLine) => self.invalid_lines = self.invalid_lines.saturating_add(1),
            }
            return;
        }

        self.add(line.parsed);
    }

    fn add(&mut self, mut line: ChecksumLine) {
        // `sha256sum < FILE` writes `-` in place of the name.
        if let ChecksumLine::File(file) = &mut line
            && matches!(file.name.as_slice(), b"" | b"-")
            && let Some(name) = self.implied_name.take()
        {
            file.name = name;
        }

        match line {
            ChecksumLine::Blank => {}
            ChecksumLine::File(file) if !file.name.is_empty() => {
                let Some((algorithm, digest)) = &file.digest else {
                    self.list.unsupported = self.list.unsupported.saturating_add(1);
                    return;
                };
                let name = if self.is_bagit { unescape_percent(file.name.trim_ascii_start()) } else { file.name };
                self.list.add(&self.directory, &name, None, std::iter::once((*algorithm, digest.as_slice())));
            }
            ChecksumLine::File(_) | ChecksumLine::Invalid => self.invalid_lines = self.invalid_lines.saturating_add(1),
        }
    }
}

impl ChecksumList {
    /// Adds a file by its name relative to `directory`.
    fn add<'d>(
        &mut self,
        directory: &[u8],
        name: &[u8],
        size: Option<u64>,
        digests: impl Iterator<Item = (ChecksumAlgorithm, &'d [u8])> + Clone,
    ) {
        for (algorithm, _) in digests.clone() {
            self.algorithms = self.algorithms.with(algorithm);
        }
        match resolve(directory, name) {
            None => self.outside = self.outside.saturating_add(1),
            Some(path) if name.starts_with(b"/") => self.absolute.add(&path, size, 0, digests),
            Some(path) => self.files.add(&path, size, 0, digests),
        }
    }

    /// For a `backup_manifest`, returns the archives that must contain the listed files.
    pub fn parts(&self) -> BTreeSet<BackupPart> {
        let part = |file: File| match file.path.strip_prefix(b"pg_tblspc/") {
            None => BackupPart::Base { has_wal: true },
            Some(path) => {
                let number = path.split(|byte| *byte == b'/').next().unwrap_or_default();
                BackupPart::Tablespace(String::from_utf8_lossy(number).into_owned())
            }
        };
        self.files.iter().map(part).collect()
    }

    /// Reduces the manifest of a whole backup to the files and WAL ranges that belong in the archive `part`. Paths
    /// become relative to that archive.
    pub fn reduce_to(&mut self, part: &BackupPart) {
        self.files = match part {
            BackupPart::Base { .. } => {
                self.files.renamed(|path| (!path.starts_with(b"pg_tblspc/")).then(|| path.to_vec()))
            }
            BackupPart::Tablespace(oid) => {
                let prefix = format!("pg_tblspc/{oid}/");
                self.files.renamed(|path| path.strip_prefix(prefix.as_bytes()).map(<[u8]>::to_vec))
            }
            BackupPart::Wal => FileTable::default(),
        };

        match part {
            BackupPart::Base { has_wal: true } => {}
            BackupPart::Base { has_wal: false } | BackupPart::Tablespace(_) => self.wal_ranges.clear(),
            BackupPart::Wal => self.complete_directory = None,
        }
    }

    pub(super) fn has_read_error(&self) -> bool {
        self.files.has_read_error() || self.absolute.has_read_error()
    }

    /// See [`FileTable::held_bytes`].
    pub fn held_bytes(&self) -> usize {
        self.files.held_bytes().saturating_add(self.absolute.held_bytes())
    }
}

impl Probe for ListProbe {
    fn update(&mut self, bytes: &[u8]) {
        if self.is_over_limit {
            return;
        }
        if let Format::Manifest(reader) = &mut self.format {
            let (list, directory, invalid) = (&mut self.list, &self.directory, &mut self.invalid_lines);
            reader.update(bytes, |item| match item {
                Some(ManifestItem::File { path, size, digest }) => {
                    let first = path.split(|byte| *byte == b'/').next().unwrap_or_default();
                    if !UNLISTED_BY_POSTGRES.iter().any(|name| name.as_bytes() == first) {
                        let digest = digest.iter().map(|(algorithm, digest)| (*algorithm, digest.as_slice()));
                        list.add(directory, &path, Some(size), digest);
                    }
                }
                Some(ManifestItem::Wal(range)) => list.wal_ranges.push(range),
                None => *invalid = invalid.saturating_add(1),
            });
            self.is_over_limit = self.list.held_bytes().saturating_add(reader.held_bytes()) > self.max_bytes;
            return;
        }

        let mut reader = std::mem::take(&mut self.reader);
        reader.update(bytes, &mut |line| self.read_line(line));
        self.reader = reader;
        self.is_over_limit = self.list.held_bytes() > self.max_bytes;
    }

    fn finish(mut self: Box<Self>) -> ProbeResult {
        std::mem::take(&mut self.reader).finish(&mut |line| self.read_line(line));

        let mut result = ProbeResult::default();
        if self.is_over_limit {
            let message = "checksums not compared because the list is too long; raise --limit checksum-bytes=N";
            result.add_fault(&code::LIMIT_REACHED, None, message);
            return result;
        }

        let files = self.list.files.len().saturating_add(self.list.absolute.len());
        let is_manifest = matches!(self.format, Format::Manifest(_));
        let format = match self.format {
            Format::Manifest(reader) => {
                if let Err(message) = reader.finish() {
                    result.add_fault(&code::CHECKSUM_LIST, None, format!("damaged list of checksums: {message}"));
                }
                "backup-manifest"
            }
            Format::Mtree(_) => "mtree",
            Format::Sums | Format::Unknown => "checksums",
        };

        let is_empty = files == 0 && self.list.unsupported == 0 && self.list.outside == 0;
        // A manifest has a checksum of its own, which already shows whether it has lost its entries.
        let is_suspiciously_empty = is_empty && !is_manifest;
        if self.invalid_lines > 0 || is_suspiciously_empty {
            // `sha256sum --check` tolerates invalid lines as long as one line is valid, so that case is only a warning.
            let is_partly_valid = files > 0 && !is_manifest;
            let message = match self.invalid_lines {
                0 => "list of checksums is empty".to_owned(),
                count => format!("damaged list of checksums: {count} invalid entries, {files} valid ones"),
            };
            let severity = is_partly_valid.then_some(Severity::Warning);
            result.push_fault(ContentFault { code: &code::CHECKSUM_LIST, severity, message, offset: None });
        }

        result.add_fact("format", format);
        result.add_fact("files", files.to_string());
        for algorithm in self.list.algorithms.iter() {
            result.add_fact("algorithm", algorithm.as_str());
        }
        result.evidence.push(Evidence::Checksums(Box::new(self.list)));
        result
    }
}

/// Returns the name of the file that a list with this name describes, if the list is named after a file.
fn implied_name(list_name: &[u8]) -> Option<&[u8]> {
    let (stem, extension) = list_name.split_at_checked(memchr::memrchr(b'.', list_name)?)?;
    let is_list_extension = extension.eq_ignore_ascii_case(b".sha256") || extension.eq_ignore_ascii_case(b".sha256sum");
    (is_list_extension && !stem.is_empty()).then_some(stem)
}

/// If the list is one of dpkg's `md5sums` files, returns the root directory that its paths are relative to. dpkg keeps
/// these lists in `DEBIAN` or `var/lib/dpkg/info` below that root.
fn dpkg_root<'p>(directory: &'p [u8], name: &[u8]) -> Option<&'p [u8]> {
    if !name.ends_with(b"md5sums") {
        return None;
    }
    let root = directory.strip_suffix(b"DEBIAN").or_else(|| directory.strip_suffix(b"var/lib/dpkg/info"))?;
    if root.is_empty() { Some(root) } else { root.strip_suffix(b"/") }
}

/// Replaces `%0A`, `%0D` and `%25`, which BagIt writes for line ends and percent signs.
fn unescape_percent(name: &[u8]) -> Vec<u8> {
    let mut plain = Vec::with_capacity(name.len());
    let mut rest = name;
    while let Some((byte, after)) = rest.split_first() {
        let (decoded, remaining) = match (byte, after) {
            (b'%', [b'0', b'A' | b'a', remaining @ ..]) => (b'\n', remaining),
            (b'%', [b'0', b'D' | b'd', remaining @ ..]) => (b'\r', remaining),
            (b'%', [b'2', b'5', remaining @ ..]) => (b'%', remaining),
            _ => (*byte, after),
        };
        plain.push(decoded);
        rest = remaining;
    }
    plain
}
