//! Records the files of an inner archive under the paths that they will have once it is extracted.
//!
//! The inner archive may be part of a PostgreSQL backup, such as `base.tar`. Two kinds of its files are therefore also
//! parsed: *WAL segments*, which hold the write-ahead log, and *data files*, which here means the control and
//! configuration files of the server.

use std::sync::{Arc, OnceLock};

use veritar_core::{
    ChecksumAlgorithm, Entry, EntryKind, base_name, code, escaped_short, normalized, parent_path, to_usize,
};
use veritar_io::{ChecksumAlgorithms, ChecksumHasher};

use super::{FileTable, resolve};
use crate::evidence::Evidence;
use crate::kind::ProbeInput;
use crate::postgres::{DataFile, WalReader, WalSegment, is_data_file, read_data_file};
use crate::result::{ContentFault, ProbeResult};

/// The algorithms that are computed if no checksum list has been read yet. CRC-32C is PostgreSQL's default.
const DEFAULT_ALGORITHMS: [ChecksumAlgorithm; 2] = [ChecksumAlgorithm::Crc32c, ChecksumAlgorithm::Sha256];

/// PostgreSQL's control and configuration files are buffered up to about this size, so that they can be parsed.
const MAX_DATA_FILE_BYTES: usize = 1 << 20;

/// Collects the digests of all files in an inner archive. It also parses any WAL segments and control files of
/// PostgreSQL among them.
#[derive(Default)]
pub(crate) struct PackedFiles {
    /// The directory that the inner archive is extracted to.
    directory: Vec<u8>,
    /// The algorithms of the checksum lists before this archive. The cell is empty if no list came before it.
    listed_algorithms: Arc<OnceLock<ChecksumAlgorithms>>,
    default_algorithms: ChecksumAlgorithms,
    files: FileTable,
    segments: Vec<WalSegment>,
    data_files: Vec<Evidence>,
    /// The faults of PostgreSQL's control files.
    faults: ProbeResult,
    current: Option<CurrentFile>,
    wal: Option<WalReader>,
    /// The approximate memory that `segments` and `data_files` use.
    parsed_bytes: usize,
    max_bytes: usize,
    is_over_limit: bool,
}

struct CurrentFile {
    path: Vec<u8>,
    size: u64,
    offset: u64,
    hasher: ChecksumHasher,
    /// The content so far, if this is a control or configuration file of PostgreSQL.
    data: Option<Vec<u8>>,
}

impl PackedFiles {
    /// `into` is the directory that the archive is extracted to, relative to the directory that contains the archive.
    /// In `into`, `{name}` stands for the archive's name up to the first dot.
    pub(crate) fn new(
        input: &ProbeInput<'_>,
        into: &str,
        listed_algorithms: Arc<OnceLock<ChecksumAlgorithms>>,
    ) -> Self {
        let name = base_name(input.path);
        let stem = String::from_utf8_lossy(name.split(|byte| *byte == b'.').next().unwrap_or_default());
        let parent = input.path.strip_suffix(name).unwrap_or_default();
        Self {
            directory: resolve(parent, into.replace("{name}", &stem).as_bytes()).unwrap_or_default(),
            listed_algorithms,
            default_algorithms: DEFAULT_ALGORITHMS
                .into_iter()
                .fold(ChecksumAlgorithms::default(), ChecksumAlgorithms::with),
            max_bytes: to_usize(input.limits.checksum_bytes),
            ..Self::default()
        }
    }

    /// Starts the next member. Its content follows through [`Self::data`] and [`Self::end`].
    pub(crate) fn entry(&mut self, entry: &Entry<'_>) {
        self.current = None;
        self.wal = None;
        // Like tar, treat an absolute name as relative to the directory of the extraction.
        let extracted_path = |name: &[u8]| resolve(&self.directory, &normalized(name));
        let Some(path) = extracted_path(entry.path) else { return };
        if path == self.directory || self.is_over_limit {
            return;
        }

        if entry.kind.is_file() {
            self.wal = WalReader::for_path(&path);
            let hasher = ChecksumHasher::new(self.listed_algorithms.get().copied().unwrap_or(self.default_algorithms));
            let data = is_data_file(&path).then(Vec::new);
            self.current = Some(CurrentFile { path, size: entry.size, offset: entry.offset, hasher, data });
            return;
        }
        let target = match entry.kind {
            EntryKind::Hardlink => extracted_path(entry.link),
            EntryKind::Symlink => resolve(parent_path(&path), entry.link),
            _ => None,
        };
        self.files.add_other(&path, entry, target.as_deref());
        self.enforce_limit();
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
        let Some(CurrentFile { path, size, offset, hasher, data }) = self.current.take() else { return };
        if !is_complete {
            return;
        }

        let digests = hasher.finish();
        let digests = digests.iter().map(|(algorithm, digest)| (*algorithm, digest.as_slice()));
        self.files.add(&path, Some(size), offset, digests);

        match data.map(|data| read_data_file(&path, &data)) {
            Some(Ok(Some(file))) => {
                let bytes =
                    size_of::<(Evidence, DataFile)>().saturating_add(path.len()).saturating_add(file.held_bytes());
                self.parsed_bytes = self.parsed_bytes.saturating_add(bytes);
                self.data_files.extend(Evidence::of_data_file(&path, file));
            }
            Some(Err(problem)) => {
                let message = format!("the server refuses {}: {problem}", escaped_short(&path));
                self.faults.add_fault(&code::POSTGRES_CONTROL, None, message);
            }
            Some(Ok(None)) | None => {}
        }
        if let Some(wal) = self.wal.take() {
            let mut segment = wal.finish();
            segment.offset = offset;
            self.parsed_bytes = self.parsed_bytes.saturating_add(size_of::<WalSegment>());
            self.segments.push(segment);
        }
        self.enforce_limit();
    }

    /// Stops collecting once the memory limit is exceeded.
    fn enforce_limit(&mut self) {
        self.is_over_limit |= self.files.held_bytes().saturating_add(self.parsed_bytes) > self.max_bytes;
    }

    pub(crate) fn faults(&self) -> &[ContentFault] {
        self.faults.faults()
    }

    /// Returns everything that was collected, or `None` if the files exceeded the memory limit.
    pub(crate) fn into_evidence(self) -> Option<Vec<Evidence>> {
        if self.is_over_limit {
            return None;
        }

        let mut evidence = vec![Evidence::Files(self.files)];
        evidence.extend(self.segments.into_iter().map(|segment| Evidence::WalSegment(Box::new(segment))));
        evidence.extend(self.data_files);
        Some(evidence)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: usize = 4096;

    /// Returns whether `count` copies of a member fit into [`LIMIT`].
    fn fits(count: usize, kind: EntryKind, path: &str, content: &[u8]) -> bool {
        let mut files = PackedFiles { max_bytes: LIMIT, ..PackedFiles::default() };
        for _ in 0..count {
            files.entry(&Entry { path: path.as_bytes(), kind, link: b"target", ..Entry::default() });
            files.data(content);
            files.end(true);
        }
        files.into_evidence().is_some()
    }

    #[test]
    fn directories_and_links_count_towards_the_limit() {
        for kind in [EntryKind::Directory, EntryKind::Symlink, EntryKind::Hardlink] {
            assert!(fits(1, kind, "name", b""), "{kind:?}");
            assert!(!fits(LIMIT, kind, "name", b""), "{kind:?}");
        }
    }

    #[test]
    fn parsed_files_count_towards_the_limit() {
        let tablespaces = "16384 /srv/tables\n".repeat(LIMIT);
        assert!(fits(1, EntryKind::File, "other", tablespaces.as_bytes()));
        assert!(!fits(1, EntryKind::File, "tablespace_map", tablespaces.as_bytes()));

        let count = LIMIT.div_ceil(size_of::<WalSegment>());
        assert!(fits(count, EntryKind::File, "others/000000010000000000000001", b""));
        assert!(!fits(count, EntryKind::File, "pg_wal/000000010000000000000001", b""));
    }
}
