//! An archive as the caller names it: a file, an object, a reader or any other source.

use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use veritar_archive::{Volume, VolumeLog, join_volumes};
use veritar_core::{Finding, Location, code};
use veritar_envelope::{Format, LayerReport};
use veritar_io::{ArchivePath, BufferedSource, Object, ObjectUrl, ReaderStream, Source, modified_time, open_file};

use crate::backup_manifest::BackupManifest;
use crate::compare::Record;
use crate::digest::{ArchiveDigests, ArchiveHasher, hash_source_into};
use crate::error::Error;
use crate::options::ReadOptions;
use crate::records::FolderChecksums;
use crate::search::Exclusions;

/// An archive to read, with the name it is reported by.
pub struct Archive {
    name: String,
    path: Option<PathBuf>,
    input: Input,
    /// Where to look for what belongs to it. `None` for a stream.
    pub(crate) place: Option<ArchivePath>,
    pub(crate) lists: Arc<FolderChecksums>,
    pub(crate) records: Vec<Record>,
    is_folder: bool,
    is_encrypted_later: bool,
    pub(crate) exclusions: Arc<Exclusions>,
    pub(crate) manifest: Option<BackupManifest>,
    pub(crate) has_write_ahead_log: bool,
    /// When the backup that is writing this archive started, in seconds since 1970.
    pub(crate) backup_time: Option<i64>,
}

enum Input {
    Path(PathBuf),
    Object(Box<io::Result<Object>>),
    Source(Box<dyn Source>),
    Volumes(Box<dyn Source>, VolumeLog),
    /// An input whose digests are computed on a number of threads.
    Hashed(Box<(Self, ArchiveHasher, ArchiveDigests, usize)>),
}

impl Input {
    fn open(self) -> io::Result<(Box<dyn Source>, Option<u64>)> {
        let opened = match self {
            Self::Source(source) | Self::Volumes(source, _) => {
                let bytes = source.remaining();
                return Ok((source, bytes));
            }
            Self::Hashed(hashed) => {
                let (input, hasher, digests, threads) = *hashed;
                return input.open().map(|(source, bytes)| (hash_source_into(source, hasher, threads, digests), bytes));
            }
            Self::Path(path) => open_file(&path),
            Self::Object(object) => (*object).map(Object::open),
        };
        opened.map(|opened| (opened.source, opened.bytes))
    }
}

impl Archive {
    fn new(name: String, path: Option<PathBuf>, input: Input) -> Self {
        Self {
            name,
            path,
            input,
            place: None,
            lists: Arc::default(),
            records: Vec::new(),
            is_folder: false,
            is_encrypted_later: false,
            exclusions: Arc::default(),
            manifest: None,
            has_write_ahead_log: false,
            backup_time: None,
        }
    }

    /// The file, pipe or device at `path`.
    ///
    /// Regular files are memory-mapped. When the first one is opened, a process-wide handler for SIGBUS is installed, so that a
    /// file that is truncated meanwhile is reported as an error instead of killing the process. Faults outside these maps go to
    /// the handler that was there before.
    #[must_use]
    pub fn at(path: &Path) -> Self {
        let archive =
            Self::new(path.to_string_lossy().into_owned(), Some(path.to_owned()), Input::Path(path.to_owned()));
        Self { place: Some(ArchivePath::File(path.to_owned())), ..archive }
    }

    /// The object at `url`. The store is asked for it here; reading the archive returns the error if there is none.
    #[must_use]
    pub fn at_url(url: &ObjectUrl) -> Self {
        Self::of(&ArchivePath::from(url.clone()))
    }

    /// The archive at `path`. If it is an object, the store is asked for it.
    #[doc(hidden)]
    pub fn of(path: &ArchivePath) -> Self {
        match path {
            ArchivePath::StandardInput => Self::from_reader(&path.name(), io::stdin()),
            ArchivePath::File(file) => Self::at(file),
            ArchivePath::Object(folder) if folder.url.is_folder() => {
                let object = Err(io::ErrorKind::IsADirectory.into());
                Self { place: Some(path.clone()), ..Self::new(path.name(), None, Input::Object(Box::new(object))) }
            }
            ArchivePath::Object(object) => {
                let (opened, object) = object.open();
                let file_name = Some(object.url.file_name().into());
                let archive = Self::new(path.name(), file_name, Input::Object(Box::new(opened)));
                Self { place: Some(ArchivePath::Object(object)), ..archive }
            }
        }
    }

    /// Everything that `reader` returns, reported as `name`.
    #[must_use]
    pub fn from_reader(name: &str, reader: impl Read + Send + 'static) -> Self {
        Self::from_source(name, Box::new(BufferedSource::new(ReaderStream::new(reader))))
    }

    /// The content of `source`, reported as `name`.
    #[must_use]
    pub fn from_source(name: &str, source: Box<dyn Source>) -> Self {
        Self::new(name.to_owned(), None, Input::Source(source))
    }

    /// The files of the folder `name`, which `reader` returns as a tar. Only the files are reported, not the tar.
    #[must_use]
    pub fn of_folder(name: &str, reader: impl Read + Send + 'static) -> Self {
        Self { is_folder: true, ..Self::from_reader(name, reader) }
    }

    /// The volumes of a tar, or the parts of a file that was cut, in their order.
    #[doc(hidden)]
    #[must_use]
    pub fn of_volumes(volumes: Vec<Self>, options: &ReadOptions) -> Self {
        let name_of = |volume: Option<&Self>| volume.map(Self::name).unwrap_or_default().to_owned();
        let name = format!("{} to {}", name_of(volumes.first()), name_of(volumes.last()));
        let volume = |Self { name, input, .. }| Volume { name, open: Box::new(move || Ok(input.open()?.0)) };
        let (source, log) = join_volumes(volumes.into_iter().map(volume).collect(), &options.limits, options.salvage);
        Self::new(name, None, Input::Volumes(source, log))
    }

    /// What is known about its volumes, if it has several.
    #[doc(hidden)]
    pub fn volumes(&self) -> Option<&VolumeLog> {
        if let Input::Volumes(_, log) = &self.input { Some(log) } else { None }
    }

    /// Computes further digests of the file while it is read, also if it becomes one of several volumes.
    #[doc(hidden)]
    #[must_use]
    pub fn hashed(self, hasher: ArchiveHasher, digests: ArchiveDigests, threads: usize) -> Self {
        Self { input: Input::Hashed(Box::new((self.input, hasher, digests, threads))), ..self }
    }

    /// Shares the lists of checksums that were read for other archives.
    #[must_use]
    pub fn sharing(self, lists: &Arc<FolderChecksums>) -> Self {
        Self { lists: Arc::clone(lists), ..self }
    }

    /// Leaves out the excluded files, if the archive is a directory.
    #[doc(hidden)]
    #[must_use]
    pub fn excluding(self, exclusions: &Arc<Exclusions>) -> Self {
        Self { exclusions: Arc::clone(exclusions), ..self }
    }

    /// Adds recorded digests and signatures. The archive file is compared with them while it is read.
    #[must_use]
    pub fn compared_with(mut self, records: impl IntoIterator<Item = Record>) -> Self {
        self.records.extend(records);
        self
    }

    /// Adds the `backup_manifest` of PostgreSQL that stands beside the archive and lists its members.
    #[must_use]
    pub fn with_manifest(mut self, manifest: Option<BackupManifest>) -> Self {
        self.manifest = manifest;
        self
    }

    /// States whether a log of SQLite, `DATABASE-wal`, is beside the file. If the file is a database, it is reported.
    #[must_use]
    pub fn with_write_ahead_log(mut self, exists: bool) -> Self {
        self.has_write_ahead_log = exists;
        self
    }

    /// The content of `member` in the archive `outer`.
    pub(crate) fn inside(outer: &str, member: &[u8], source: Box<dyn Source>) -> Self {
        let member = String::from_utf8_lossy(member).into_owned();
        let name = format!("{outer}!{member}");
        let path = Some(member.into());
        Self { path, ..Self::from_source(&name, source) }
    }

    /// A member that is verified as an archive of its own.
    pub(crate) fn of_member(source: Box<dyn Source>) -> Self {
        Self { is_encrypted_later: true, ..Self::from_source("", source) }
    }

    /// States whether the archive is read before it is encrypted.
    #[must_use]
    pub fn encrypted_later(mut self, is_encrypted_later: bool) -> Self {
        self.is_encrypted_later = is_encrypted_later;
        self
    }

    /// Sets the start time of the backup that is writing this archive, in seconds since 1970. The archive has no receipt yet, so
    /// rules compute its age from this time.
    #[doc(hidden)]
    pub fn with_backup_time(self, time: i64) -> Self {
        Self { backup_time: Some(time), ..self }
    }

    /// Whether nothing in the archive shows how its content is protected.
    pub(crate) fn is_protected_elsewhere(&self) -> bool {
        self.is_folder || self.is_encrypted_later
    }

    pub(crate) fn is_folder(&self) -> bool {
        self.is_folder
    }

    /// The name it is reported by.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The last part of its path, if it has one.
    pub(crate) fn file_name(&self) -> Option<&str> {
        self.path.as_deref().and_then(Path::file_name).and_then(|name| name.to_str())
    }

    /// When the file was last modified, in seconds since 1970.
    pub(crate) fn modified(&self) -> Option<i64> {
        match &self.input {
            Input::Path(path) => modified_time(path),
            Input::Object(object) => (**object).as_ref().ok()?.info().modified,
            Input::Source(_) | Input::Volumes(..) | Input::Hashed(_) => None,
        }
    }

    /// All its bytes: mapped, or in a temporary file.
    #[cfg(feature = "parity")]
    pub(crate) fn read_whole(self) -> Result<bytes::Bytes, Error> {
        let archive = self.name.clone();
        let (mut source, _) = self.open()?;
        let bytes = veritar_io::whole_content(&mut *source).inspect(|bytes| veritar_io::touch_pages(bytes));
        bytes
            .and_then(|bytes| source.check_unchanged().map(|()| bytes))
            .map_err(|error| Error::Input { archive, error })
    }

    /// Opens it, and returns its size if that is known in advance.
    pub(crate) fn open(self) -> Result<(Box<dyn Source>, Option<u64>), Error> {
        self.input.open().map_err(|error| Error::Input { archive: self.name, error })
    }
}

impl<P: AsRef<Path>> From<P> for Archive {
    /// The same as [`Archive::at`].
    fn from(path: P) -> Self {
        Self::at(path.as_ref())
    }
}

/// The finding for a file name whose suffix does not fit the outermost layer.
pub(crate) fn wrong_suffix(file_name: &str, layers: &[LayerReport]) -> Option<Finding> {
    let suffix = file_name.rsplit_once('.')?.1.to_ascii_lowercase();
    let expected = match suffix.as_str() {
        "gz" | "tgz" => Some(Format::Gzip),
        "gpg" | "pgp" | "asc" => Some(Format::OpenPgp),
        "zst" | "tzst" => Some(Format::Zstd),
        "xz" | "txz" => Some(Format::Xz),
        "bz2" | "tbz" | "tbz2" => Some(Format::Bzip2),
        "lz" | "tlz" => Some(Format::Lzip),
        "lz4" => Some(Format::Lz4),
        "z" | "taz" => Some(Format::Compress),
        "tar" => None,
        _ => return None,
    };
    let actual = layers.first().map(|layer| layer.format);
    let word = |format: Option<Format>| format.unwrap_or(Format::Tar).as_str();
    (expected != actual).then(|| {
        let message = format!("file name ends with .{suffix}, but the content is {}", word(actual));
        Finding::new(&code::WRAPPER_SUFFIX, Location::whole(), message)
    })
}
