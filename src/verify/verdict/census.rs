//! Passes the members of an archive, and what the probes have counted in them, to the census.

use veritar_core::known::probed;
use veritar_core::{
    Entry, EntryKind, HashIndex, KeyHash, TableSize, TableSizes, base_name, clipped_path, keep_head, known_size,
    normalized,
};
use veritar_history::{Census, CensusTaker, DatabaseSize, Facts, SCRAMBLED_TEST_BYTES, Unreadable, is_scrambled};
use veritar_probe::{ProbeResult, has_rows};

use crate::registry::TagCounter;

/// The dumps of `pg_dump --format directory` in one archive are measured up to this many tables.
const MAX_DATA_FILES: usize = 1 << 18;

/// The member that a result is about.
#[derive(Clone, Copy, Default)]
pub(crate) struct CountedFile {
    pub(crate) modified: i64,
    pub(crate) bytes: u64,
    /// Whether a probe has already counted it.
    is_counted: bool,
}

pub(crate) struct MemberCensus {
    /// It is `None` if nothing reads the census.
    taker: Option<CensusTaker>,
    /// The last directory, to which a listing of unchanged files belongs.
    directory: Vec<u8>,
    pub(crate) current: CountedFile,
    /// The modification time of the oldest file.
    pub(crate) oldest_file: Option<i64>,
    is_single_file: bool,
    /// The census and the volatile bytes of a single file.
    only_database: Option<(Census, u64)>,
    /// The directory, the time and the tables of each dump whose rows are in files of their own.
    dump_directories: Vec<(Vec<u8>, i64, TableSizes)>,
    /// The size of each such file with rows, by its path without a suffix of compression.
    data_files: HashIndex<u64>,
    /// The number of tables in `dump_directories`.
    held_tables: usize,
    lacks_data_files: bool,
    tags: TagCounter,
    /// The first bytes of the current member. It is `None` once they have been tested, or if they need no test.
    start: Option<Vec<u8>>,
}

impl Default for MemberCensus {
    fn default() -> Self {
        Self::new(false)
    }
}

/// Counts a file or a hard link.
fn add_header(taker: &mut CensusTaker, entry: &Entry<'_>) {
    taker.add_file(entry.path, known_size(entry.size).unwrap_or_default());
    if entry.kind == EntryKind::Hardlink {
        taker.add_unread(entry.path);
    } else if entry.size == 0 {
        taker.add_empty(entry.path, entry.mtime.seconds);
    }
}

impl MemberCensus {
    pub(crate) fn new(is_single_file: bool) -> Self {
        Self {
            taker: Some(CensusTaker::default()),
            directory: Vec::new(),
            current: CountedFile::default(),
            oldest_file: None,
            is_single_file,
            only_database: None,
            dump_directories: Vec::new(),
            data_files: HashIndex::default(),
            held_tables: 0,
            lacks_data_files: false,
            tags: TagCounter::default(),
            start: None,
        }
    }

    /// Leaves the census out, because nothing reads it.
    pub(crate) fn skip(&mut self) {
        self.taker = None;
    }

    pub(crate) fn set_named_paths(&mut self, paths: &[Vec<u8>]) {
        if let Some(taker) = &mut self.taker {
            taker.set_named_paths(paths);
        }
    }

    pub(crate) fn identify_files(&mut self) {
        if let Some(taker) = &mut self.taker {
            taker.take_fingerprints();
        }
    }

    pub(crate) fn add_entry(&mut self, entry: &Entry<'_>) {
        self.start = (self.taker.is_some() && entry.kind == EntryKind::File).then(Vec::new);
        if entry.kind == EntryKind::Directory {
            clipped_path(entry.path).clone_into(&mut self.directory);
            if let Some(taker) = &mut self.taker {
                taker.add_directory(entry.path);
            }
        } else if entry.kind.is_file() || entry.kind == EntryKind::Hardlink {
            self.current.modified = entry.mtime.seconds;
            self.oldest_file = Some(self.oldest_file.unwrap_or(i64::MAX).min(entry.mtime.seconds));
            self.current.bytes = known_size(entry.size).unwrap_or_default();
            self.current.is_counted = false;
            let Some(taker) = &mut self.taker else { return };
            add_header(taker, entry);
            self.tags.add_file(entry.path);
            if entry.kind.is_file() && entry.size != 0 && matches!(entry.path, [.., b't' | b'z' | b'4']) {
                self.add_data_file(entry.path);
            }
        }
    }

    /// Takes the next piece of the content of the current member, which has this `path`.
    pub(crate) fn add_data(&mut self, path: &[u8], bytes: &[u8]) {
        let (Some(taker), Some(start)) = (&mut self.taker, &mut self.start) else { return };
        let complete = match bytes.first_chunk() {
            Some(complete) if start.is_empty() => complete,
            _ => {
                keep_head(start, bytes, SCRAMBLED_TEST_BYTES);
                let Some(complete) = start.first_chunk() else { return };
                complete
            }
        };
        if is_scrambled(complete) {
            taker.add_scrambled(path);
        }
        self.start = None;
    }

    /// Says that the current member has a private key.
    pub(crate) fn add_key(&mut self, path: &[u8]) {
        if let Some(taker) = &mut self.taker {
            taker.add_key(path, self.current.bytes);
        }
    }

    fn add_data_file(&mut self, path: &[u8]) {
        if has_rows(base_name(path), self.current.bytes) != Some(true) {
            return;
        }
        let path = normalized(path);
        let plain =
            [&b".gz"[..], b".zst", b".lz4"].iter().find_map(|suffix| path.strip_suffix(*suffix)).unwrap_or(&path);
        if self.data_files.len() < MAX_DATA_FILES {
            self.data_files.insert(KeyHash::of(plain), self.current.bytes);
        } else {
            self.lacks_data_files = true;
        }
    }

    /// Returns the path of the last directory.
    pub(crate) fn directory(&self) -> &[u8] {
        &self.directory
    }

    pub(crate) fn add_unchanged(&mut self, name: &[u8]) {
        if let Some(taker) = &mut self.taker {
            taker.add_unchanged(&[&self.directory[..], b"/", name].concat());
        }
    }

    pub(crate) fn add_unread(&mut self, path: &[u8]) {
        if let Some(taker) = &mut self.taker
            && CensusTaker::counts_unread(path)
        {
            taker.add_unread(path);
        }
    }

    pub(crate) fn add_unreadable(&mut self, path: &[u8], file: CountedFile, reason: Unreadable) {
        if let Some(taker) = &mut self.taker {
            taker.add_unreadable(path, file.modified, file.bytes, reason);
        }
    }

    /// Adds the results of all probes for a member, which may be a tag of DTR.
    pub(crate) fn add_row<'r>(&mut self, path: &[u8], results: impl IntoIterator<Item = &'r ProbeResult>) {
        if self.taker.is_some() {
            self.tags.add_probed(path, results);
        }
    }

    /// Adds the tables or keys that a probe has found in `file`.
    pub(crate) fn add_probed(&mut self, path: &[u8], file: &mut CountedFile, result: &ProbeResult) {
        let keys = || {
            let rows = result
                .fact(probed::WRITER)
                .filter(|writer| *writer == "etcd")
                .and(result.fact(probed::LIVE_KEYS))?
                .parse()
                .ok()?;
            Some(TableSizes {
                listed: vec![TableSize { rows: Some(rows), ..TableSize::named(b"", b"keys") }],
                is_incomplete: false,
            })
        };
        if file.is_counted {
            return;
        }
        let keys = keys();
        let Some(tables) = result.tables.as_deref().or(keys.as_ref()) else {
            return;
        };
        file.is_counted = true;

        if tables.listed.iter().any(|table| table.file.is_some()) {
            let path = normalized(path);
            let directory = path.strip_suffix(base_name(&path)).unwrap_or_default().to_vec();
            if self.held_tables < MAX_DATA_FILES {
                self.held_tables += tables.listed.len();
                self.dump_directories.push((directory, file.modified, tables.clone()));
            } else {
                // The sizes of its tables stay unknown, but the loss of the whole dump can still be noticed.
                let listed = vec![TableSize { bytes: 1, ..TableSize::default() }];
                let tables = &TableSizes { listed, is_incomplete: true };
                let (census, _) = DatabaseSize { tables, bytes: file.bytes, is_live_file: false }.census();
                if let Some(taker) = &mut self.taker {
                    taker.add_content(&directory, file.modified, &census, [0, 0]);
                }
            }
            return;
        }
        // The size of a compressed dump is not known in advance.
        let bytes = tables.listed.iter().map(|table| table.bytes).fold(0, u64::saturating_add).max(file.bytes);
        let (mut census, volatile_bytes) =
            DatabaseSize { tables, bytes, is_live_file: result.fact(probed::JOURNAL_MODE).is_some() }.census();
        if keys.is_some() {
            census.mark_as_recounted();
        }
        if self.is_single_file {
            self.only_database = Some((census, volatile_bytes));
        } else {
            if let Some(taker) = &mut self.taker {
                taker.add_content(path, file.modified, &census, [volatile_bytes, file.bytes]);
            }
        }
    }

    /// Adds a member that was verified like an archive.
    pub(crate) fn add_inner(&mut self, path: &[u8], file: &mut CountedFile, inner: &Facts) {
        let Some(census) = &inner.census else { return self.add_unread(path) };
        file.is_counted = true;
        // The member may be compressed, so its volatile content is converted to a share of its size.
        let volatile = u128::from(inner.volatile_bytes.unwrap_or_default());
        let total = volatile + census.items.get("").map_or(0, |whole| u128::from(whole.bytes));
        let share = (volatile * u128::from(file.bytes)).checked_div(total).and_then(|share| share.try_into().ok());
        if let Some(taker) = &mut self.taker {
            taker.add_content(path, file.modified, census, [share.unwrap_or(0), file.bytes]);
        }
    }

    /// Returns the census and the size of the volatile content, unless the input is a single file without tables.
    pub(crate) fn finish(self) -> Option<(Census, u64)> {
        if self.is_single_file {
            return self.only_database;
        }
        let mut taker = self.taker?;
        for (directory, modified, mut tables) in self.dump_directories {
            for table in &mut tables.listed {
                let path = [&directory, table.file.as_deref().unwrap_or_default().as_bytes()].concat();
                match self.data_files.get(KeyHash::of(path.as_slice())) {
                    Some(bytes) => table.bytes = bytes,
                    // Without its name, a table of unknown size only counts for its database.
                    None if self.lacks_data_files => *table = TableSize { bytes: 1, ..TableSize::default() },
                    None => table.bytes = 0,
                }
            }
            tables.is_incomplete |= self.lacks_data_files;
            let bytes = tables.listed.iter().map(|table| table.bytes).fold(0, u64::saturating_add);
            let (census, volatile_bytes) = DatabaseSize { tables: &tables, bytes, is_live_file: false }.census();
            taker.add_content(&directory, modified, &census, [volatile_bytes, bytes]);
        }
        let (mut census, volatile_bytes) = taker.finish();
        if let Some(tags) = self.tags.finish()
            && !census.is_incremental()
        {
            census.add_repositories(tags);
        }
        Some((census, volatile_bytes))
    }
}
