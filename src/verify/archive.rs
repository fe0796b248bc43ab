//! Defines [`Archive`], the input of every read: a file, an object in a store, a reader or any other source.
//!
//! A *sidecar file* is a separate file that belongs to an archive, such as its checksum file. A [`Record`] is the
//! digest or signature that such a file holds.

use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::UNIX_EPOCH;

use veritar_archive::{ExpectedContent, Volume, VolumeLog, join_volumes};
use veritar_core::{Finding, Location, SuffixRole, code, suffix_role};
use veritar_envelope::{Format, LayerReport};
use veritar_io::{
    ArchivePath, BufferedSource, MappedFile, Object, ObjectUrl, ReaderStream, Source, modified_time, open_file,
};

use crate::compare::Record;
use crate::digest::{ArchiveDigests, ArchiveHasher, hash_source_into};
use crate::error::Error;
use crate::member_list::ListTarget;
use crate::options::ReadOptions;
use crate::records::FolderChecksums;
use crate::sidecar::backup_manifest::BackupManifest;
use crate::split::SplitArchive;
use crate::survey::SurveyRequest;

/// An archive to read, together with its name in reports.
pub struct Archive {
    name: String,
    /// The path from which the file name is taken. For a nested archive, this is the path of the member.
    path: Option<PathBuf>,
    input: Input,
    /// The location at which to look for sidecar files. It is `None` for a stream.
    pub(crate) location: Option<ArchivePath>,
    /// The locations of the volumes, if the archive consists of several.
    pub(crate) volume_locations: Vec<ArchivePath>,
    /// The parts of the archive, if `split` has written it.
    pub(crate) split: Option<Arc<SplitArchive>>,
    /// The cache of checksum lists and directory listings, which several archives can share.
    pub(crate) lists: Arc<FolderChecksums>,
    pub(crate) records: Vec<Record>,
    is_directory: bool,
    is_encrypted_later: bool,
    /// Whether it is a member whose name does not promise a backup inside its layers.
    pub(crate) may_hold_any_data: bool,
    pub(crate) manifest: Option<BackupManifest>,
    pub(crate) has_write_ahead_log: bool,
    pub(crate) list_target: Option<Arc<dyn ListTarget>>,
    /// The member to open at each level of nesting.
    pub(crate) inside: Vec<Vec<u8>>,
    pub(crate) survey: Box<SurveyRequest>,
}

enum Input {
    Path(PathBuf),
    Object(Box<io::Result<Object>>),
    Source(Box<dyn Source>),
    Volumes(Box<dyn Source>, VolumeLog),
    /// An input for which additional digests are computed while it is read.
    Hashed(Box<HashedInput>),
}

struct HashedInput {
    input: Input,
    hasher: ArchiveHasher,
    digests: ArchiveDigests,
    threads: usize,
}

impl Input {
    /// Opens the input. Returns its size as well, if that is known in advance.
    fn open(self) -> io::Result<(Box<dyn Source>, Option<u64>)> {
        let opened = match self {
            Self::Source(source) | Self::Volumes(source, _) => {
                let bytes = source.remaining();
                return Ok((source, bytes));
            }
            Self::Hashed(hashed) => {
                let HashedInput { input, hasher, digests, threads } = *hashed;
                let (source, bytes) = input.open()?;
                return Ok((hash_source_into(source, hasher, threads, digests), bytes));
            }
            Self::Path(path) => open_file(&path),
            Self::Object(object) => (*object).map(Object::open),
        };
        opened.map(|opened| (opened.source, opened.bytes))
    }

    fn volumes(&self) -> Option<&VolumeLog> {
        match self {
            Self::Volumes(_, log) => Some(log),
            Self::Hashed(hashed) => hashed.input.volumes(),
            Self::Path(_) | Self::Object(_) | Self::Source(_) => None,
        }
    }
}

impl Archive {
    fn new(name: String, path: Option<PathBuf>, input: Input) -> Self {
        Self {
            name,
            path,
            input,
            location: None,
            volume_locations: Vec::new(),
            split: None,
            lists: Arc::default(),
            records: Vec::new(),
            is_directory: false,
            is_encrypted_later: false,
            may_hold_any_data: false,
            manifest: None,
            has_write_ahead_log: false,
            list_target: None,
            inside: Vec::new(),
            survey: Box::default(),
        }
    }

    /// Refers to the file, pipe or device at `path`. If the file is the first of the parts that `split` has made of an
    /// archive, such as `site.tar.gz.aa`, it stands for all of them.
    ///
    /// Regular files are memory-mapped. When the first one is opened, a process-wide handler for SIGBUS is installed,
    /// so that a file that is truncated meanwhile is reported as an error instead of killing the process. Faults
    /// outside these maps go to the handler that was there before.
    #[must_use]
    pub fn at(path: &Path) -> Self {
        Self::of(&ArchivePath::from(path))
    }

    /// Refers to the object at `url`. This sends a request to the store. If the request fails, the error is returned
    /// when the archive is read.
    #[must_use]
    pub fn at_url(url: &ObjectUrl) -> Self {
        Self::of(&ArchivePath::from(url.clone()))
    }

    /// Refers to the archive at `path`, and joins its parts if it has any. For an object, this sends a request to the
    /// store.
    #[doc(hidden)]
    pub fn of(path: &ArchivePath) -> Self {
        match SplitArchive::find(path) {
            Some(split) => Self::of_parts(path, split),
            None => Self::of_file(path),
        }
    }

    /// Joins the parts of `split`. The first of them is at `path`.
    fn of_parts(path: &ArchivePath, split: SplitArchive) -> Self {
        let into_volume = |path: ArchivePath| Volume {
            name: path.name(),
            open: Box::new(move || Self::of_file(&path).input.open().map(|(source, _)| source)),
        };
        let parts = split.parts_and_gaps().map(|part| part.map(|part| into_volume(part.path.clone()))).collect();
        let part_bytes = split.parts().first().map_or(0, |first| first.bytes);
        let (source, log) = VolumeLog::of_parts(parts, part_bytes, split.findings());

        let archive = Self::new(path.name(), Some(split.joined_name().into()), Input::Volumes(source, log));
        Self {
            location: Some(path.clone()),
            volume_locations: split.paths_with_own_checksums(),
            split: Some(Arc::new(split)),
            ..archive
        }
    }

    /// Refers to exactly the file at `path`, even if it is the first part of a split archive.
    #[doc(hidden)]
    pub fn of_file(path: &ArchivePath) -> Self {
        match path {
            ArchivePath::StandardInput => Self::from_reader(&path.name(), io::stdin()),
            ArchivePath::File(file) => {
                let archive = Self::new(path.name(), Some(file.clone()), Input::Path(file.clone()));
                Self { location: Some(path.clone()), ..archive }
            }
            ArchivePath::Object(directory) if directory.url.is_folder() => {
                let object = Err(io::ErrorKind::IsADirectory.into());
                Self { location: Some(path.clone()), ..Self::new(path.name(), None, Input::Object(Box::new(object))) }
            }
            ArchivePath::Object(object) => {
                let (opened, object) = object.open();
                let file_name = Some(object.url.file_name().into());
                let archive = Self::new(path.name(), file_name, Input::Object(Box::new(opened)));
                Self { location: Some(ArchivePath::Object(object)), ..archive }
            }
        }
    }

    /// Reads the archive from `reader`. Reports call it `name`.
    #[must_use]
    pub fn from_reader(name: &str, reader: impl Read + Send + 'static) -> Self {
        Self::from_source(name, Box::new(BufferedSource::new(ReaderStream::new(reader))))
    }

    /// Reads the archive from `source`. Reports call it `name`.
    #[must_use]
    pub fn from_source(name: &str, source: Box<dyn Source>) -> Self {
        Self::new(name.to_owned(), None, Input::Source(source))
    }

    /// Makes [`verify()`](crate::verify) check the archive that is stored as the member `path`, as `--inside` does.
    /// Call it again for an archive inside that one.
    ///
    /// Only the innermost archive is checked against the rules. The outcome is that of the outermost archive that does
    /// not pass, or else that of the innermost.
    #[must_use]
    pub fn at_member(mut self, path: impl Into<Vec<u8>>) -> Self {
        self.inside.push(path.into());
        self
    }

    /// Makes a verification collect what `survey` asks for.
    #[doc(hidden)]
    #[must_use]
    pub fn collecting(self, survey: SurveyRequest) -> Self {
        Self { survey: Box::new(survey), ..self }
    }

    /// Stores the list of the members in `target`, if the archive turns out to be intact.
    #[doc(hidden)]
    #[must_use]
    pub fn listed_in(self, target: Option<Arc<dyn ListTarget>>) -> Self {
        let first_digest = target.as_ref().and_then(|target| target.digest_before_decay());
        Self { list_target: target, ..self.compared_with(first_digest) }
    }

    /// Reads the directory `name`, which `reader` provides as a tar. Reports describe only the files, and not the tar.
    #[must_use]
    pub fn of_folder(name: &str, reader: impl Read + Send + 'static) -> Self {
        Self { is_directory: true, ..Self::from_reader(name, reader) }
    }

    /// Joins the volumes of a multi-volume tar, or the parts of a split file. They must be given in order.
    #[doc(hidden)]
    #[must_use]
    pub fn of_volumes(volumes: Vec<Self>, options: &ReadOptions) -> Self {
        let name_of = |volume: Option<&Self>| volume.map(Self::name).unwrap_or_default().to_owned();
        let name = format!("{} to {}", name_of(volumes.first()), name_of(volumes.last()));
        let volume_locations = volumes.iter().filter_map(|volume| volume.location.clone()).collect();
        let into_volume = |Self { name, input, .. }| {
            let open = move || input.open().map(|(source, _)| source);
            Volume { name, open: Box::new(open) }
        };
        let volumes = volumes.into_iter().map(into_volume).collect();
        let (source, log) = join_volumes(volumes, &options.limits, options.salvage);
        Self { volume_locations, ..Self::new(name, None, Input::Volumes(source, log)) }
    }

    /// Returns a function that opens the same archive again, unless it is a stream.
    pub(crate) fn reopener(&self) -> Option<impl Fn() -> Self + use<>> {
        let location = self.location.clone().filter(ArchivePath::can_be_read_again)?;
        let (records, lists) = (self.records.clone(), Arc::clone(&self.lists));
        Some(move || Self::of(&location).sharing(&lists).compared_with(records.clone()))
    }

    /// If the archive is one regular file, opens it now and returns a second reader for it.
    pub(crate) fn share_file(&mut self) -> Option<MappedFile> {
        let (Input::Path(path), Some(_)) = (&self.input, &self.location) else { return None };
        let file = MappedFile::open(path)?;
        self.input = Input::Source(Box::new(file.another_reader().ok()?));
        Some(file)
    }

    /// Returns the log of the volumes, if the archive consists of several.
    #[doc(hidden)]
    pub fn volumes(&self) -> Option<&VolumeLog> {
        self.input.volumes()
    }

    /// Returns the paths of the parts, if `split` has written the archive.
    #[doc(hidden)]
    pub fn parts(&self) -> Option<Vec<ArchivePath>> {
        Some(self.split.as_ref()?.parts().iter().map(|part| part.path.clone()).collect())
    }

    /// Computes additional digests of the file while it is read, even if it is later joined with other volumes.
    #[doc(hidden)]
    #[must_use]
    pub fn hashed(self, hasher: ArchiveHasher, digests: ArchiveDigests, threads: usize) -> Self {
        Self { input: Input::Hashed(Box::new(HashedInput { input: self.input, hasher, digests, threads })), ..self }
    }

    /// Makes the archive use the cache `lists`, so that a checksum list for several archives is read only once.
    #[must_use]
    pub fn sharing(self, lists: &Arc<FolderChecksums>) -> Self {
        Self { lists: Arc::clone(lists), ..self }
    }

    /// Adds recorded digests and signatures. The archive file is compared with them while it is read.
    #[must_use]
    pub fn compared_with(mut self, records: impl IntoIterator<Item = Record>) -> Self {
        self.records.extend(records);
        self
    }

    /// Adds the PostgreSQL `backup_manifest` that lists the members of the archive.
    #[must_use]
    pub fn with_manifest(mut self, manifest: Option<BackupManifest>) -> Self {
        self.manifest = manifest;
        self
    }

    /// States whether there is an SQLite write-ahead log, `DATABASE-wal`, next to the file. If the file turns out to be
    /// a database, a finding warns that the changes in the log were not checked.
    #[must_use]
    pub fn with_write_ahead_log(mut self, exists: bool) -> Self {
        self.has_write_ahead_log = exists;
        self
    }

    /// Reads an archive that is stored as `member` in the archive named `outer`.
    pub(crate) fn inside(outer: &str, member: &[u8], source: Box<dyn Source>) -> Self {
        let member = String::from_utf8_lossy(member).into_owned();
        let name = format!("{outer}!{member}");
        let path = Some(member.into());
        Self { path, ..Self::from_source(&name, source) }
    }

    /// Reads a member that is verified like a separate archive. The member is not required to be encrypted, because
    /// that requirement applies to the outer archive.
    pub(crate) fn of_member(source: Box<dyn Source>) -> Self {
        Self { is_encrypted_later: true, ..Self::from_source("", source) }
    }

    /// Says what the name of this member promises inside its layers. The user has not chosen it as a backup.
    pub(crate) fn promising(self, content: ExpectedContent) -> Self {
        Self { may_hold_any_data: !content.is_backup(), ..self }
    }

    /// Sets the file name, for bytes that were read from a file. The name helps to recognise their content.
    #[doc(hidden)]
    #[must_use]
    pub fn with_file_name(self, file_name: Option<&str>) -> Self {
        Self { path: file_name.map(PathBuf::from), ..self }
    }

    /// States that these bytes will be encrypted after they have been verified, so that missing encryption is no fault.
    #[must_use]
    pub fn encrypted_later(mut self, is_encrypted_later: bool) -> Self {
        self.is_encrypted_later = is_encrypted_later;
        self
    }

    /// Whether the archive is exempt from any requirement to be encrypted. That applies to a directory, and to bytes
    /// that are encrypted after they have been verified.
    pub(crate) fn is_exempt_from_encryption(&self) -> bool {
        self.is_directory || self.is_encrypted_later
    }

    pub(crate) fn is_directory(&self) -> bool {
        self.is_directory
    }

    /// Returns the name of the archive in reports.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the last component of the path, if the archive has a path.
    pub(crate) fn file_name(&self) -> Option<String> {
        self.exact_file_name().map(|name| String::from_utf8_lossy(name).into_owned())
    }

    /// Like [`Self::file_name`], for a file that is named after the archive.
    pub(crate) fn exact_file_name(&self) -> Option<&[u8]> {
        self.path.as_deref().and_then(Path::file_name).map(|name| name.as_encoded_bytes())
    }

    /// Returns the modification time of the file, in seconds since 1970.
    #[doc(hidden)]
    pub fn modified(&self) -> Option<i64> {
        if let Some(split) = &self.split {
            let time = split.parts().first()?.path.modified()?;
            return i64::try_from(time.duration_since(UNIX_EPOCH).ok()?.as_secs()).ok();
        }
        match &self.input {
            Input::Path(path) => modified_time(path),
            Input::Object(object) => (**object).as_ref().ok()?.info().modified,
            Input::Source(_) | Input::Volumes(..) | Input::Hashed(_) => None,
        }
    }

    /// Returns all bytes of the archive. They are memory-mapped from the archive file or from a temporary copy.
    pub(crate) fn read_whole(self) -> Result<bytes::Bytes, Error> {
        let archive = self.name.clone();
        let (mut source, _) = self.open()?;
        let mut read = || {
            let bytes = veritar_io::whole_content(&mut *source)?;
            veritar_io::touch_pages(&bytes);
            source.check_unchanged()?;
            Ok(bytes)
        };
        read().map_err(|error| Error::Input { archive, error })
    }

    /// Opens the archive. Returns its size as well, if that is known in advance.
    pub(crate) fn open(self) -> Result<(Box<dyn Source>, Option<u64>), Error> {
        let (source, bytes) = self.input.open().map_err(|error| Error::Input { archive: self.name, error })?;
        Ok((source, self.split.map(|split| split.bytes()).or(bytes)))
    }
}

impl<P: AsRef<Path>> From<P> for Archive {
    /// The same as [`Archive::at`].
    fn from(path: P) -> Self {
        Self::at(path.as_ref())
    }
}

/// Returns a finding if the suffix of the file name does not match the format of the outermost layer.
pub(crate) fn wrong_suffix(file_name: &str, layers: &[LayerReport]) -> Option<Finding> {
    let suffix = file_name.rsplit_once('.')?.1.to_ascii_lowercase();
    let expected = match suffix_role(suffix.as_bytes())? {
        SuffixRole::Layer(format) => Some(format),
        // A plain tar has no layer.
        SuffixRole::Tar(layer) => layer,
        // Other suffixes promise no particular format.
        _ => return None,
    };
    let actual = layers.first().map(|layer| layer.format);
    if expected == actual.and_then(Format::as_layer) {
        return None;
    }

    let message =
        format!("file name ends with .{suffix}, but the content is {}", actual.unwrap_or(Format::Tar).as_str());
    Some(Finding::new(&code::WRAPPER_SUFFIX, Location::whole(), message))
}
