//! Decides which members of a chain of GNU incremental archives make up its last state.
//!
//! The archives are read from the newest to the oldest, so each file is written once and nothing is ever deleted. The
//! listing of a directory names the unchanged files that older archives must supply. Any other older member below that
//! directory has been replaced or deleted. See "Dumpdir" in the GNU tar manual.

use std::cmp::Ordering;
use std::collections::HashMap;

use veritar_core::{Entry, EntryKind, Finding, Location, code, counted, escaped_short, keep_head, normalized};

/// The memory that is charged for a remembered path, in addition to its length.
const PATH_BYTES: usize = 96;

/// Stands for the temporary directory through which tar swaps two names. No member has this path.
const TEMPORARY: &[u8] = b"/";

const MAX_RECORD_BYTES: usize = 64 << 10;

/// All paths are normalised. Except in `renames`, they are those of the last state.
#[derive(Default)]
pub(super) struct Chain {
    /// The number of archives that are newer than the current one.
    pub(super) age: usize,
    /// The unchanged files, each with what the older archives have shown about it.
    unchanged: HashMap<Vec<u8>, Supply>,
    taken: HashMap<Vec<u8>, Taken>,
    /// The renames of directories that newer archives record, newest archive first.
    renames: Vec<Vec<Rename>>,
    own_renames: Vec<Rename>,
    /// The current member, unless a newer archive has superseded it.
    current: Option<Vec<u8>>,
    /// The current member if it is a directory, even a superseded one.
    directory: Option<Vec<u8>>,
    /// The incomplete record of a listing.
    record: Vec<u8>,
    /// Whether the current archive has older, and whether it has newer versions than the archives after it.
    has_older: bool,
    has_newer: bool,
    /// Whether the directories of the current archive have ended. tar writes them before all files.
    is_past_directories: bool,
    /// A reason why the result may be wrong.
    doubt: Option<String>,
    pub(super) new_bytes: usize,
}

#[derive(Default, Clone, Copy, PartialEq, Eq)]
enum Supply {
    #[default]
    Missing,
    /// An archive lists the file as archived, but does not have it. tar does that for sockets and unreadable files.
    Skipped,
    /// The archive of this age has the file.
    Supplied(usize),
}

struct Taken {
    age: usize,
    /// Whether the member decides about everything below its path. A directory only does so with a listing.
    covers_descendants: bool,
    /// The modification time in the oldest archive so far.
    modified: i64,
}

struct Rename {
    from: Vec<u8>,
    to: Vec<u8>,
    /// Whether the previous archive has the directory `from`.
    has_source: bool,
}

impl Chain {
    /// Records a member of the current archive. Returns the same as [`Self::final_path`].
    pub(super) fn add(&mut self, entry: &Entry<'_>) -> Option<Vec<u8>> {
        (self.current, self.directory) = (None, None);
        self.record.clear();
        if entry.kind == EntryKind::Directory {
            let stored = normalized(entry.path);
            for rename in self.renames.last_mut().into_iter().flatten() {
                rename.has_source |= rename.from == *stored;
            }
        } else {
            self.end_directories();
        }
        let path = self.renamed(entry.path)?;
        self.directory = (entry.kind == EntryKind::Directory).then(|| path.clone());
        let modified = entry.mtime.seconds;
        if let Some(later) = self.taken.get_mut(&path).filter(|later| later.age < self.age) {
            let order = modified.cmp(&std::mem::replace(&mut later.modified, modified));
            self.has_older |= order == Ordering::Less;
            self.has_newer |= order == Ordering::Greater;
        }
        if !self.is_wanted(&path) {
            return None;
        }
        let is_directory = entry.kind == EntryKind::Directory;
        if let Some(supply) = self.unchanged.get_mut(&path) {
            *supply = Supply::Supplied(self.age);
            if is_directory {
                self.doubt =
                    Some(format!("a later backup skipped {}, so its files may be outdated", escaped_short(&path)));
            }
        }
        self.new_bytes += PATH_BYTES + path.len();
        self.taken.insert(path.clone(), Taken { age: self.age, covers_descendants: !is_directory, modified });
        Some(with_prefix_of(entry.path, self.current.insert(path)))
    }

    /// Corrects the renames of the next newer archive. tar can name a source by a parent that it renames only later.
    fn end_directories(&mut self) {
        let is_done = std::mem::replace(&mut self.is_past_directories, true);
        let (false, Some(renames)) = (is_done, self.renames.last_mut()) else { return };
        // Each differential backup repeats the renames since the full one. Only the first of them applies.
        renames.retain(|rename| {
            let is_repeated = self.own_renames.iter().any(|own| own.from == rename.from && own.to == rename.to);
            rename.has_source || rename.from == TEMPORARY || !is_repeated
        });
        let mut later = renames.as_mut_slice();
        while let Some(rename) = later.split_off_first_mut() {
            let old_path = |parent: &Rename| {
                below(&rename.from, &parent.to)
                    .filter(|rest| !rest.is_empty())
                    .map(|rest| [&parent.from, rest].concat())
            };
            if !rename.has_source
                && let Some(from) = later.iter().find_map(old_path)
            {
                rename.from = from;
            }
        }
    }

    /// Returns the path that a member of the current archive has in the last state, unless it has none.
    pub(super) fn final_path(&self, stored: &[u8]) -> Option<Vec<u8>> {
        self.renamed(stored).filter(|path| self.is_wanted(path)).map(|path| with_prefix_of(stored, &path))
    }

    fn is_wanted(&self, path: &[u8]) -> bool {
        if let Some(supply) = self.unchanged.get(path) {
            return !matches!(supply, Supply::Supplied(age) if *age != self.age);
        }
        let ends = memchr::memrchr_iter(b'/', path).chain([0]);
        let mut ancestors = ends.filter_map(|end| self.taken.get(&path[..end]));
        let deciding = self.taken.get(path).or_else(|| ancestors.find(|taken| taken.covers_descendants));
        deciding.is_none_or(|taken| taken.age == self.age)
    }

    /// Applies the renames of all newer archives. Returns `None` if another directory has taken the member's place.
    fn renamed(&self, stored: &[u8]) -> Option<Vec<u8>> {
        let mut path = normalized(stored).into_owned();
        for renames in self.renames.iter().rev() {
            let mut is_replaced = false;
            let mut has_moved = false;
            for Rename { from, to, .. } in renames {
                if let Some(rest) = below(&path, from) {
                    path = [to, rest].concat();
                    has_moved = true;
                } else {
                    is_replaced |= !has_moved && below(&path, to).is_some();
                }
            }
            if is_replaced {
                return None;
            }
        }
        Some(path)
    }

    /// Reads the next piece of the current member's listing. Each record is a letter, a name and a NUL.
    pub(super) fn add_listing(&mut self, bytes: &[u8]) {
        if let Some(taken) = self.current.as_ref().and_then(|path| self.taken.get_mut(path)) {
            taken.covers_descendants = true;
        }
        for piece in bytes.split_inclusive(|byte| *byte == 0) {
            keep_head(&mut self.record, piece, MAX_RECORD_BYTES);
            if piece.ends_with(&[0])
                && let [letter, name @ .., 0] = &*std::mem::take(&mut self.record)
            {
                self.add_record(*letter, name);
            }
        }
    }

    fn add_record(&mut self, letter: u8, name: &[u8]) {
        let directory = || if name.is_empty() { TEMPORARY.to_vec() } else { normalized(name).into_owned() };
        match (letter, &self.current, self.own_renames.last_mut()) {
            (b'N', Some(parent), _) => {
                self.new_bytes += parent.len();
                self.unchanged.entry(normalized(&[parent, &b"/"[..], name].concat()).into_owned()).or_default();
            }
            (b'Y', ..) => return self.expect_member(name),
            (b'R', ..) => self.own_renames.push(Rename { from: directory(), to: directory(), has_source: false }),
            (b'T', _, Some(rename)) => rename.to = directory(),
            _ => return,
        }
        self.new_bytes += PATH_BYTES + name.len();
    }

    /// Marks a file that the current listing announces as skipped, until its member arrives.
    fn expect_member(&mut self, name: &[u8]) {
        let Some(parent) = &self.directory else { return };
        let path = [parent, &b"/"[..], name].concat();
        if let Some(supply @ Supply::Missing) = self.unchanged.get_mut(&*normalized(&path)) {
            *supply = Supply::Skipped;
        }
    }

    /// Ends the archive with this `name`, so that the next older one can be read.
    pub(super) fn end_archive(&mut self, name: &str) {
        self.end_directories();
        self.is_past_directories = false;
        self.age += 1;
        // GNU tar 1.34 then skips subdirectories, and repeats the swap in the next archive.
        if self.own_renames.iter().any(|rename| rename.to == TEMPORARY) {
            self.doubt = Some(format!("in {name}, two directories swap their names, which GNU tar can record wrongly"));
        }
        self.renames.push(std::mem::take(&mut self.own_renames));
        if self.has_newer && !self.has_older {
            self.doubt = Some(format!("{name} has newer files than the archive that was given after it"));
        }
        (self.has_older, self.has_newer) = (false, false);
    }

    /// Reports the selected files that no archive has supplied, and any doubt.
    pub(super) fn findings(&self, is_selected: impl Fn(&[u8]) -> bool) -> impl Iterator<Item = Finding> {
        let with_supply = |wanted: Supply| -> Vec<&Vec<u8>> {
            let files = self.unchanged.iter().filter(|(path, supply)| **supply == wanted && is_selected(path));
            files.map(|(path, _)| path).collect()
        };
        let (missing, skipped) = (with_supply(Supply::Missing), with_supply(Supply::Skipped));
        let left_out = skipped.iter().min().map(|first| {
            let (files, first) = (counted(skipped.len(), "file"), escaped_short(first));
            let message = format!("tar listed {files} that it did not archive, such as {first}");
            let fix =
                "tar skips sockets, and files that it cannot read. If you need such a file, check its permissions.";
            Finding::new(&code::EXTRACT_LEFT_OUT, Location::whole(), message).with_fix(fix)
        });
        let gap = missing.iter().min().map(|first| {
            let message = format!(
                "the archives list {} that the chain does not supply, such as {}",
                counted(missing.len(), "file"),
                escaped_short(first)
            );
            let fix = self
                .doubt
                .as_ref()
                .map(|doubt| format!("Extract each archive on its own, and look for the files there: {doubt}."));
            Finding::new(&code::EXTRACT_CHAIN_GAP, Location::whole(), message).with_optional_fix(fix)
        });
        let doubt =
            self.doubt.clone().map(|doubt| Finding::new(&code::EXTRACT_CHAIN_DOUBTFUL, Location::whole(), doubt));
        gap.into_iter().chain(left_out).chain(doubt)
    }
}

/// Returns the rest of `path`, if it is `directory` or lies below it.
fn below<'p>(path: &'p [u8], directory: &[u8]) -> Option<&'p [u8]> {
    path.strip_prefix(directory).filter(|rest| matches!(rest, [] | [b'/', ..]))
}

/// Restores a leading `./`, which counts as a component when paths are stripped.
fn with_prefix_of(stored: &[u8], path: &[u8]) -> Vec<u8> {
    if stored.starts_with(b"./") { [b"./", path].concat() } else { path.to_vec() }
}
