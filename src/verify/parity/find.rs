//! Finds the PAR2 files that cover an archive, and the other files of their set.
//!
//! `BASE.par2` and `BASE.vol0+1.par2` belong together. If BASE is the name of the archive, they are read; of others, only as much as shows
//! which files they cover.

use std::collections::BTreeMap;
use std::io;

use veritar_core::escaped_short;
use veritar_io::{ArchivePath, ReadAt};

use super::ParityError;
use super::packet::scan;
use super::set::{CoveredFile, Packets, RecoverySet};
use crate::records::par2_base;

/// Limit for the sets that are tried. Each takes a pass over the archive.
const MAX_SETS: usize = 4;

/// Blocks of this size are accepted even if no file is as large.
const PLAUSIBLE_BLOCK_BYTES: u64 = 16 << 20;

/// A set that covers the archive.
pub(super) struct FoundSet {
    pub(super) set: RecoverySet,
    /// Which of its files is the archive.
    pub(super) archive_index: usize,
    pub(super) volumes: Vec<ArchivePath>,
}

impl FoundSet {
    pub(super) fn archive(&self) -> &CoveredFile {
        &self.set.files[self.archive_index]
    }
}

pub(super) fn sets(archive: &ArchivePath) -> Result<Vec<FoundSet>, ParityError> {
    let Some(name) = archive.file_name() else { return Ok(Vec::new()) };
    let mut names = archive.names_in_folder().unwrap_or_else(|_| names_without_list(archive, name));
    names.sort_unstable();
    let mut groups: BTreeMap<&str, Vec<ArchivePath>> = BTreeMap::new();
    for file in names.iter().filter(|file| *file != name) {
        if let Some(base) = par2_base(file) {
            groups.entry(base).or_default().extend(archive.with_file_name(file));
        }
    }
    let own = groups.remove(name).map(|volumes| read_sets(archive, &volumes, true));
    let (mut sets, mut problem) = match own {
        Some(Err(error)) => (Vec::new(), Some(error)),
        own => (own.and_then(Result::ok).unwrap_or_default(), None),
    };
    // Those that veritar wrote for other archives cover nothing else, and there may be thousands.
    groups.retain(|base, _| names.binary_search(&format!("{base}.manifest.json")).is_err());
    for volumes in groups.values().filter(|volumes| covers(volumes, name)).take(MAX_SETS) {
        match read_sets(archive, volumes, false) {
            Ok(more) => sets.extend(more),
            Err(error) => problem = problem.or(Some(error)),
        }
    }
    sets.truncate(MAX_SETS);
    problem.filter(|_| sets.is_empty()).map_or(Ok(sets), Err)
}

/// Web servers have no lists, and some credentials allow none. Then the receipt tells the names.
fn names_without_list(archive: &ArchivePath, name: &str) -> Vec<String> {
    let recorded = crate::records::receipt(archive).and_then(|receipt| receipt.redundancy);
    let mut names: Vec<String> = recorded.into_iter().flat_map(|redundancy| redundancy.files).collect();
    let is_there = |file: &String| archive.with_file_name(file).is_some_and(|path| path.exists());
    names.retain(|file| par2_base(file) == Some(name));
    names.truncate(MAX_SETS);
    names.retain(is_there);
    names
}

/// Whether PAR2 files with another name cover the archive. The first one is the index, if that is there.
fn covers(volumes: &[ArchivePath], name: &str) -> bool {
    let mut packets = Packets::default();
    let answer = volumes.iter().find_map(|path| {
        // They may have nothing to do with the archive, so their errors are not reported.
        let _ = path.read_at().and_then(|file| scan(&*file, false, |set, packet| packets.add(set, packet, 0)));
        packets.sets.values().filter_map(|set| set.covers(name.as_bytes())).max()
    });
    answer == Some(true)
}

/// The sets in `volumes` that cover the archive; at least one.
fn read_sets(archive: &ArchivePath, volumes: &[ArchivePath], has_its_name: bool) -> Result<Vec<FoundSet>, ParityError> {
    let name = archive.file_name().unwrap_or_default().as_bytes();
    let (mut packets, mut unreadable) = (Packets::default(), None);
    let mut largest = PLAUSIBLE_BLOCK_BYTES.max(archive.bytes().unwrap_or(0));
    for (volume, path) in volumes.iter().enumerate() {
        let scanned = path.read_at().and_then(|file| {
            largest = largest.max(file.size());
            scan(&*file, true, |set, packet| packets.add(set, packet, volume))
        });
        // The others may suffice.
        unreadable = unreadable.or(scanned.map_err(ParityError::read(path)).err());
    }
    let (mut sets, mut reason) = (Vec::new(), "no packet is intact".to_owned());
    for packets in packets.sets.into_values() {
        match packets.assemble(largest) {
            Ok(set) => {
                // The archive and its PAR2 files were renamed together.
                let renamed = (has_its_name && set.files.len() == 1).then_some(0);
                match set.files.iter().position(|file| file.name == name).or(renamed) {
                    Some(archive_index) => sets.push(FoundSet { set, archive_index, volumes: volumes.to_vec() }),
                    None => reason = format!("it covers no file with the name {}", escaped_short(name)),
                }
            }
            Err(problem) => reason = problem,
        }
        if sets.len() == MAX_SETS {
            break;
        }
    }
    // With a file that cannot be read, too few recovery blocks would be a wrong answer.
    let has_recovery = sets.iter().any(|found| !found.set.recovery.is_empty());
    match unreadable {
        Some(error) if !has_recovery => Err(error),
        _ if sets.is_empty() => {
            Err(ParityError::Unusable { file: volumes.first().map(ArchivePath::name).unwrap_or_default(), reason })
        }
        _ => Ok(sets),
    }
}

/// A file and its content.
pub(super) type OpenedFile = (ArchivePath, Box<dyn ReadAt>);

/// Opens a file that the set names; `None` if it is missing. Names that lead out of the archive's folder count as missing.
pub(super) fn other_file(archive: &ArchivePath, name: &[u8]) -> Result<Option<OpenedFile>, ParityError> {
    let name = str::from_utf8(name).ok().filter(|name| name.split('/').all(|part| !matches!(part, "" | "..")));
    let Some(path) = name.and_then(|name| archive.with_file_name(name)) else { return Ok(None) };
    match path.read_at() {
        Ok(content) => Ok(Some((path, content))),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(ParityError::read(&path)(error)),
    }
}
