//! The files of an inner archive, with the paths that they have once it is extracted.

use std::sync::{Arc, OnceLock};

use veritar_core::{ChecksumAlgorithm, Entry, EntryKind, last_name, normalized, parent_path, to_usize};

use super::algorithm::ChecksumHasher;
use super::{ChecksumAlgorithms, FileTable, resolve};
use crate::evidence::Evidence;
use crate::kind::ProbeInput;
use crate::postgres::{WalReader, WalSegment, is_data_file, read_data_file};

/// Digests that are computed if no list has been read yet. PostgreSQL uses the first by default.
const DEFAULT: [ChecksumAlgorithm; 2] = [ChecksumAlgorithm::Crc32c, ChecksumAlgorithm::Sha256];

/// Bytes of a file in a data directory of PostgreSQL that are kept to read it.
const MAX_DATA_FILE_BYTES: usize = 1 << 20;

/// Collects the digests of all files of an inner archive, and what PostgreSQL needs to start from them.
#[derive(Default)]
pub(crate) struct PackedFiles {
    folder: Vec<u8>,
    /// Those of all lists so far, if there was one.
    known: Arc<OnceLock<ChecksumAlgorithms>>,
    default: ChecksumAlgorithms,
    files: FileTable,
    segments: Vec<WalSegment>,
    data_files: Vec<Evidence>,
    current: Option<CurrentFile>,
    wal: Option<WalReader>,
    max_bytes: usize,
    is_truncated: bool,
}

struct CurrentFile {
    path: Vec<u8>,
    size: u64,
    offset: u64,
    hasher: ChecksumHasher,
    /// The content of a file that tells what PostgreSQL needs.
    data: Option<Vec<u8>>,
}

impl PackedFiles {
    /// `into` is the folder that the archive is extracted to, relative to its own. `{name}` in it is the archive's name up to the
    /// first dot.
    pub(crate) fn new(input: &ProbeInput<'_>, into: &str, known: Arc<OnceLock<ChecksumAlgorithms>>) -> Self {
        let name = last_name(input.path);
        let stem = String::from_utf8_lossy(name.split(|byte| *byte == b'.').next().unwrap_or_default());
        let own = input.path.strip_suffix(name).unwrap_or_default();
        Self {
            folder: resolve(own, into.replace("{name}", &stem).as_bytes()).unwrap_or_default(),
            known,
            default: DEFAULT.into_iter().fold(ChecksumAlgorithms::default(), ChecksumAlgorithms::with),
            max_bytes: to_usize(input.limits.checksum_bytes),
            ..Self::default()
        }
    }

    pub(crate) fn entry(&mut self, entry: &Entry<'_>) {
        self.current = None;
        self.wal = None;
        // Programs remove slashes at the start of a name.
        let inside = |name: &[u8]| resolve(&self.folder, &normalized(name));
        let Some(path) = inside(entry.path).filter(|path| *path != self.folder && !self.is_truncated) else { return };
        if entry.kind.is_file() {
            self.wal = WalReader::for_path(&path);
            let hasher = ChecksumHasher::new(self.known.get().copied().unwrap_or(self.default));
            let data = is_data_file(&path).then(Vec::new);
            self.current = Some(CurrentFile { path, size: entry.size, offset: entry.offset, hasher, data });
            return;
        }
        let target = match entry.kind {
            EntryKind::Hardlink => inside(entry.link),
            EntryKind::Symlink => resolve(parent_path(&path), entry.link),
            _ => None,
        };
        self.files.add_other(&path, entry, target.as_deref());
    }

    pub(crate) fn data(&mut self, bytes: &[u8]) {
        if let Some(current) = &mut self.current {
            current.hasher.update(bytes);
            if let Some(data) = current.data.as_mut().filter(|data| data.len() < MAX_DATA_FILE_BYTES) {
                data.extend_from_slice(bytes);
            }
        }
        if let Some(wal) = &mut self.wal {
            wal.update(bytes);
        }
    }

    pub(crate) fn end(&mut self, is_complete: bool) {
        let Some(CurrentFile { path, size, offset, hasher, data }) = self.current.take().filter(|_| is_complete) else {
            return;
        };
        let digests = hasher.finish();
        let digests = digests.iter().map(|(algorithm, digest)| (*algorithm, digest.as_slice()));
        self.files.add(&path, Some(size), offset, digests);
        let data_file = data.and_then(|data| read_data_file(&path, &data).ok().flatten());
        self.data_files.extend(data_file.and_then(|file| Evidence::of_data_file(&path, file)));
        self.segments.extend(self.wal.take().map(|wal| {
            let mut segment = wal.finish();
            segment.offset = offset;
            segment
        }));
        self.is_truncated = self.files.held_bytes() > self.max_bytes;
    }

    /// What was found; `None` if there are too many files.
    pub(crate) fn into_evidence(self) -> Option<Vec<Evidence>> {
        let segments = self.segments.into_iter().map(|segment| Evidence::WalSegment(Box::new(segment)));
        let others = segments.chain(self.data_files);
        (!self.is_truncated).then(|| std::iter::once(Evidence::Files(self.files)).chain(others).collect())
    }
}
