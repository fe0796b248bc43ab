//! The probe `checksums`: a file that lists the checksums of others.

use std::collections::BTreeSet;

use veritar_core::code::{self, Severity};
use veritar_core::{ChecksumAlgorithm, ChecksumLine, ChecksumLines, Limits, TextDecoder, split_path, to_usize};

use super::backup_manifest::{Item, ManifestReader};
use super::mtree::Mtree;
use super::{ChecksumAlgorithms, Content, File, FileTable, WalRange, resolve};
use crate::evidence::Evidence;
use crate::kind::{Probe, ProbeInput, ProbeKind};
use crate::result::{ContentFault, ProbeResult};
use crate::settings::has_word;

pub(crate) static KIND: ProbeKind = ProbeKind {
    name: "checksums",
    about: "a list of the checksums of other members, which a [[checksums]] rule compares: by `sha256sum`, `md5sum` and their \
            relatives, `shasum --tag`, PowerShell's `Get-FileHash`, dpkg (`md5sums`), mtree, BagIt (`manifest-*.txt`) or PostgreSQL \
            (`backup_manifest`)",
    settings: &[(
        "complete",
        "`yes`: the list must name every file in its folder; always so for mtree, BagIt and PostgreSQL",
    )],
    facts: &[
        ("format", "`checksums`, `mtree` or `backup-manifest`"),
        ("files", "number of files in the list"),
        ("algorithm", "each algorithm of the list, such as `SHA-256`"),
    ],
    check_settings: |settings| has_word(settings, "complete", "yes").map(drop),
    ..ProbeKind::new(|input| Box::new(ListProbe::new(input)))
};

/// What `pg_verifybackup` ignores, too: these files change after the backup, or are checked in another way.
const UNLISTED_BY_POSTGRES: &[&str] =
    &["backup_manifest", "pg_wal", "postgresql.auto.conf", "recovery.signal", "standby.signal"];

/// The files that a member lists.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct ChecksumList {
    /// Each with its path in the archive.
    pub files: FileTable,
    /// Files with an absolute name. The archive may be made from another folder.
    pub absolute: FileTable,
    /// Number of names that lead out of the archive.
    pub outside: u64,
    /// Number of files whose algorithm is not supported.
    pub unsupported: u64,
    /// The algorithms of all files.
    pub algorithms: ChecksumAlgorithms,
    /// The folder in which every file must be listed, if any.
    pub complete_folder: Option<Vec<u8>>,
    /// Files in that folder that need not be listed, with everything below them.
    pub unlisted: &'static [&'static str],
    /// A listed file may have one of these suffixes in addition to its listed name.
    pub optional_suffixes: &'static [&'static str],
    /// Whether it needs checksums.
    pub digests: DigestNeed,
    /// Whether the list and its data files must keep their names and their order, so that `pg_restore` can read them.
    pub is_ordered: bool,
    /// WAL of PostgreSQL that is needed in addition.
    pub wal_ranges: Vec<WalRange>,
}

/// Whether a list needs a checksum of each file.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum DigestNeed {
    /// It only says which files there are.
    #[default]
    None,
    /// An option of the program that writes the list leaves them out.
    Recommended,
    /// Files without one are not verified.
    Required,
}

/// A file that `pg_basebackup --format tar` writes beside the manifest.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum BackupPart {
    /// `base.tar`, with everything but tablespaces.
    Base {
        /// Whether it contains the WAL. If there is a `pg_wal.tar`, the WAL is in that file.
        has_wal: bool,
    },
    /// `16384.tar`, with the tablespace of this number.
    Tablespace(String),
    /// `pg_wal.tar`.
    Wal,
}

impl BackupPart {
    /// The name of its archive up to the first dot.
    pub fn stem(&self) -> &str {
        match self {
            Self::Base { .. } => "base",
            Self::Tablespace(number) => number,
            Self::Wal => "pg_wal",
        }
    }

    /// The part in a file of this name, compressed or not.
    pub fn from_file_name(name: &str) -> Option<Self> {
        let (stem, suffix) = name.split_once('.')?;
        let is_tar = matches!(suffix.split('.').next(), Some("tar" | "tgz"));
        match stem {
            _ if !is_tar => None,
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
    /// Not known before the first line.
    Unknown,
    Sums,
    Mtree(Mtree),
    Manifest(Box<ManifestReader>),
}

struct ListProbe {
    /// The folder that names are relative to.
    folder: Vec<u8>,
    format: Format,
    is_bagit: bool,
    decoder: TextDecoder,
    /// Decoded text up to the next line feed.
    line: Vec<u8>,
    lines: ChecksumLines,
    list: ChecksumList,
    invalid_lines: u64,
    max_line_bytes: usize,
    max_bytes: usize,
    is_truncated: bool,
}

impl ListProbe {
    fn new(input: &ProbeInput<'_>) -> Self {
        let Limits { path_bytes, checksum_bytes, .. } = *input.limits;
        let (folder, name) = split_path(input.path);
        let is_manifest = name == b"backup_manifest";
        let is_bagit = name.starts_with(b"manifest-") && name.ends_with(b".txt");
        // dpkg keeps these files in folders of their own, and lists paths from the root.
        let root = [&b"DEBIAN"[..], b"var/lib/dpkg/info"].into_iter().find_map(|own| folder.strip_suffix(own));
        let root = root.filter(|root| (root.is_empty() || root.ends_with(b"/")) && name.ends_with(b"md5sums"));
        let folder = root.map_or(folder, |root| root.strip_suffix(b"/").unwrap_or(root)).to_vec();
        let complete_folder = match (is_manifest, is_bagit, input.settings.contains_key("complete")) {
            (false, true, _) => resolve(&folder, b"data"),
            (true, ..) | (_, _, true) => Some(folder.clone()),
            _ => None,
        };
        let list = ChecksumList {
            complete_folder,
            unlisted: if is_manifest { UNLISTED_BY_POSTGRES } else { &[] },
            digests: if is_manifest { DigestNeed::Recommended } else { DigestNeed::Required },
            ..ChecksumList::default()
        };
        Self {
            folder,
            format: if is_manifest { Format::Manifest(Box::default()) } else { Format::Unknown },
            is_bagit,
            decoder: TextDecoder::default(),
            line: Vec::new(),
            lines: ChecksumLines::default(),
            list,
            invalid_lines: 0,
            // A name may be escaped, and has a digest beside it.
            max_line_bytes: to_usize(path_bytes.saturating_mul(4)).saturating_add(1_024),
            max_bytes: to_usize(checksum_bytes),
            is_truncated: false,
        }
    }

    fn end_line(&mut self) {
        let mut line = std::mem::take(&mut self.line);
        if line.len() > self.max_line_bytes {
            self.invalid_lines = self.invalid_lines.saturating_add(1);
        } else {
            self.read_line(&line);
        }
        line.clear();
        self.line = line;
    }

    fn read_line(&mut self, line: &[u8]) {
        if let Format::Mtree(mtree) = &mut self.format {
            match mtree.line(line) {
                Ok(Some(file)) if !file.is_optional => {
                    let digests = file.digests.iter().map(|(algorithm, digest)| (*algorithm, digest.as_slice()));
                    self.list.add(&self.folder, &file.path, file.size, digests);
                }
                Ok(_) => {}
                Err(()) => self.invalid_lines = self.invalid_lines.saturating_add(1),
            }
            return;
        }
        let read = self.lines.line(line);
        if matches!(self.format, Format::Unknown) {
            if Mtree::is_start(line) && !matches!(read, ChecksumLine::File(_)) {
                self.format = Format::Mtree(Mtree::default());
                self.list.complete_folder = Some(self.folder.clone());
                return self.read_line(line);
            }
            if read != ChecksumLine::Blank {
                self.format = Format::Sums;
            }
        }
        self.add(read);
    }

    fn add(&mut self, line: ChecksumLine) {
        match line {
            ChecksumLine::Blank => {}
            ChecksumLine::File(file) if !file.name.is_empty() => {
                let Some((algorithm, digest)) = &file.digest else {
                    self.list.unsupported = self.list.unsupported.saturating_add(1);
                    return;
                };
                let name = if self.is_bagit { unescape_percent(file.name.trim_ascii_start()) } else { file.name };
                self.list.add(&self.folder, &name, None, std::iter::once((*algorithm, digest.as_slice())));
            }
            ChecksumLine::File(_) | ChecksumLine::Invalid => self.invalid_lines = self.invalid_lines.saturating_add(1),
        }
    }

    /// Reads decoded text.
    fn read_text(&mut self, text: &[u8]) {
        for piece in text.split_inclusive(|byte| *byte == b'\n') {
            let line = piece.strip_suffix(b"\n").unwrap_or(piece);
            if self.line.len() <= self.max_line_bytes {
                self.line.extend_from_slice(line);
            }
            if piece.len() > line.len() {
                self.end_line();
            }
        }
    }
}

impl ChecksumList {
    /// Adds a file by its name relative to `folder`.
    fn add<'d>(
        &mut self,
        folder: &[u8],
        name: &[u8],
        size: Option<u64>,
        digests: impl Iterator<Item = (ChecksumAlgorithm, &'d [u8])> + Clone,
    ) {
        for (algorithm, _) in digests.clone() {
            self.algorithms = self.algorithms.with(algorithm);
        }
        match resolve(folder, name) {
            None => self.outside = self.outside.saturating_add(1),
            Some(path) if name.starts_with(b"/") => self.absolute.add(&path, size, 0, digests),
            Some(path) => self.files.add(&path, size, 0, digests),
        }
    }

    /// The archives that the files of a backup's manifest are in.
    pub fn parts(&self) -> BTreeSet<BackupPart> {
        let part = |file: File<'_>| match file.path.strip_prefix(b"pg_tblspc/") {
            None => BackupPart::Base { has_wal: true },
            Some(path) => {
                let number = path.split(|byte| *byte == b'/').next().unwrap_or_default();
                BackupPart::Tablespace(String::from_utf8_lossy(number).into_owned())
            }
        };
        self.files.iter().map(part).collect()
    }

    /// Reduces the manifest of a whole backup to what is in one of its archives, with the paths that files have there.
    pub fn reduce_to(&mut self, part: &BackupPart) {
        let tablespace = match part {
            BackupPart::Tablespace(oid) => format!("pg_tblspc/{oid}/").into_bytes(),
            BackupPart::Base { .. } | BackupPart::Wal => Vec::new(),
        };
        let mut files = FileTable::default();
        for file in self.files.iter() {
            let path = file.path.strip_prefix(&*tablespace);
            let is_in_base = !file.path.starts_with(b"pg_tblspc/");
            let Some(path) = path.filter(|_| !tablespace.is_empty() || is_in_base) else { continue };
            if let (Content::Digests(digests), false) = (file.content, *part == BackupPart::Wal) {
                files.add(path, file.size, 0, digests.iter());
            }
        }
        self.files = files;
        match part {
            BackupPart::Base { has_wal: true } => {}
            BackupPart::Base { has_wal: false } | BackupPart::Tablespace(_) => self.wal_ranges.clear(),
            BackupPart::Wal => self.complete_folder = None,
        }
    }

    /// Memory that it uses.
    pub fn held_bytes(&self) -> usize {
        self.files.held_bytes().saturating_add(self.absolute.held_bytes())
    }
}

impl Probe for ListProbe {
    fn update(&mut self, bytes: &[u8]) {
        if self.is_truncated {
            return;
        }
        if let Format::Manifest(reader) = &mut self.format {
            let (list, folder, invalid) = (&mut self.list, &self.folder, &mut self.invalid_lines);
            reader.update(bytes, |item| match item {
                Some(Item::File { path, size, digest }) => {
                    let first = path.split(|byte| *byte == b'/').next().unwrap_or_default();
                    if !UNLISTED_BY_POSTGRES.iter().any(|name| name.as_bytes() == first) {
                        let digest = digest.iter().map(|(algorithm, digest)| (*algorithm, digest.as_slice()));
                        list.add(folder, &path, Some(size), digest);
                    }
                }
                Some(Item::Wal(range)) => list.wal_ranges.push(range),
                None => *invalid = invalid.saturating_add(1),
            });
            self.is_truncated = self.list.held_bytes().saturating_add(reader.held_bytes()) > self.max_bytes;
            return;
        }
        let mut text = Vec::with_capacity(bytes.len());
        self.decoder.update(bytes, &mut text);
        self.read_text(&text);
        self.is_truncated = self.list.held_bytes() > self.max_bytes;
    }

    fn finish(mut self: Box<Self>) -> ProbeResult {
        let mut rest = Vec::new();
        self.decoder.finish(&mut rest);
        self.read_text(&rest);
        if !self.line.is_empty() {
            self.end_line();
        }
        let last = self.lines.finish();
        self.add(last);
        let mut result = ProbeResult::default();
        if self.is_truncated {
            let message = "checksums not compared: the list is too long (--limit checksum-bytes=N)";
            result.add_fault(&code::LIMIT_REACHED, None, message);
            return result;
        }
        let files = self.list.files.len().saturating_add(self.list.absolute.len());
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
        if self.invalid_lines > 0 || is_empty && format != "backup-manifest" {
            // `sha256sum --check` also accepts some invalid lines, but not a file without any valid one.
            let is_partly_valid = files > 0 && format != "backup-manifest";
            let message = match self.invalid_lines {
                0 => "list of checksums is empty".to_owned(),
                count => format!("damaged list of checksums: {count} invalid entries, {files} valid ones"),
            };
            let severity = is_partly_valid.then_some(Severity::Warning);
            result.push_fault(ContentFault { code: &code::CHECKSUM_LIST, severity, message, offset: None });
        }
        result.add_fact("format", format);
        result.add_fact("files", files.to_string());
        self.list.algorithms.iter().for_each(|algorithm| result.add_fact("algorithm", algorithm.as_str()));
        result.evidence.push(Evidence::Checksums(Box::new(self.list)));
        result
    }
}

/// Replaces `%0A`, `%0D` and `%25`, which BagIt writes for line ends and percent signs.
fn unescape_percent(name: &[u8]) -> Vec<u8> {
    let mut plain = Vec::with_capacity(name.len());
    let mut rest = name;
    while let Some((byte, after)) = rest.split_first() {
        let digits = after.first_chunk::<2>().filter(|_| *byte == b'%').map(|digits| digits.to_ascii_uppercase());
        let decoded = match digits.as_deref() {
            Some(b"0A") => Some(b'\n'),
            Some(b"0D") => Some(b'\r'),
            Some(b"25") => Some(b'%'),
            _ => None,
        };
        plain.push(decoded.unwrap_or(*byte));
        rest = if decoded.is_some() { after.get(2..).unwrap_or_default() } else { after };
    }
    plain
}
