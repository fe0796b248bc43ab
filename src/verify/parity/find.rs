//! Finds the PAR2 files that cover an archive, and the other files of their set.
//!
//! `BASE.par2` and `BASE.vol0+1.par2` belong together. If BASE is the name of the archive, they are read. Of other PAR2
//! files in its directory and in those above it, only as much is read as shows which files they cover.

use std::collections::{BTreeSet, HashMap};
use std::io;
use std::sync::Arc;

use veritar_core::{escaped_short, last_name, parent_path};
use veritar_io::{ArchivePath, ReadAt};

use super::ParityError;
use super::identity::{Identity, Match, directory_count, file_in_set};
use super::packet::scan;
use super::set::{CoveredFile, FileDescription, Packets, RecoverySet, SetPackets};
use crate::document::RECEIPT_SUFFIX;
use crate::records::{CoveredProperty, FolderChecksums, Par2Files, par2_base};

/// PAR2 files are searched for in this many directories above the archive, as in `backups/2026/12/31/ARCHIVE`.
const MAX_PARENT_LEVELS: usize = 3;

/// The number of groups of PAR2 files that are looked at for each property that they share with the archive.
const MAX_CANDIDATES: usize = 16;

/// Limit for the sets that are tried. Each takes a pass over the archive.
const MAX_SETS: usize = 4;

/// Blocks of this size are accepted even if no file is as large.
const PLAUSIBLE_BLOCK_BYTES: u64 = 16 << 20;

/// A set that covers the archive.
pub(super) struct FoundSet {
    pub(super) set: RecoverySet,
    /// Which of its files is the archive.
    pub(super) archive_index: usize,
    /// Why that file is taken for the archive.
    pub(super) reason: Match,
    /// The number of directories from the archive up to the base directory of the names in the set.
    pub(super) base_level: usize,
    pub(super) volumes: Vec<ArchivePath>,
}

impl FoundSet {
    pub(super) fn archive(&self) -> &CoveredFile {
        &self.set.files[self.archive_index]
    }
}

/// The PAR2 files with one base name.
struct Group {
    volumes: Vec<ArchivePath>,
    /// The number of directories from the archive up to these files.
    level: usize,
    /// Whether the base name is that of the archive.
    has_its_name: bool,
}

pub(super) fn sets(archive: &ArchivePath, directories: &FolderChecksums) -> Result<Vec<FoundSet>, ParityError> {
    let identity = Identity::new(archive);
    let levels = if archive.file().is_some() { MAX_PARENT_LEVELS } else { 0 };
    let mut problem = None;
    for level in 0..=levels {
        let groups = groups(archive, &identity, level, directories);
        let mut covering: Vec<(Match, &Group)> =
            groups.iter().filter_map(|group| Some((best_match(group, &identity)?, group))).collect();
        covering.sort_by_key(|(reason, group)| (!group.has_its_name, *reason));

        let mut sets = Vec::new();
        for (reason, group) in covering.into_iter().take(MAX_SETS) {
            // A guess is only made if there is nothing better.
            if reason > Match::Content && !sets.is_empty() {
                break;
            }
            match read_sets(archive, group, &identity) {
                Ok(more) => sets.extend(more),
                Err(error) if reason <= Match::Content => problem = problem.or(Some(error)),
                Err(_) => {}
            }
        }
        if !sets.is_empty() {
            sets.truncate(MAX_SETS);
            return Ok(sets);
        }
    }
    problem.map_or(Ok(Vec::new()), Err)
}

/// The PAR2 files that lie `level` directories above the archive, and may cover it.
fn groups(archive: &ArchivePath, identity: &Identity<'_>, level: usize, directories: &FolderChecksums) -> Vec<Group> {
    let Some(name) = archive.file_name() else { return Vec::new() };
    let Some(place) = file_in_set(archive, level, name.as_bytes()) else { return Vec::new() };
    let files = match directories.par2_files(&place) {
        Ok(files) if !files.groups.is_empty() => files,
        Err(_) if level == 0 => Arc::new(Par2Files::new(names_without_list(archive, name))),
        _ => return Vec::new(),
    };

    let own = (level == 0 && files.groups.contains_key(name)).then_some(name);
    let index = files.index.get_or_init(|| index_of(&files, &place));
    let properties = identity.properties();
    let indexed = properties.iter().filter_map(|property| index.get(property));
    let bases: BTreeSet<&str> =
        indexed.flat_map(|bases| bases.iter().take(MAX_CANDIDATES)).map(String::as_str).chain(own).collect();
    let group = |base: &str| Group { volumes: volumes(&files, base, &place), level, has_its_name: Some(base) == own };
    bases.into_iter().map(group).collect()
}

/// The PAR2 files with this base name in the directory of `place`.
fn volumes(files: &Par2Files, base: &str, place: &ArchivePath) -> Vec<ArchivePath> {
    let names = files.groups.get(base).into_iter().flatten().filter(|name| Some(name.as_str()) != place.file_name());
    names.filter_map(|name| place.with_file_name(name)).collect()
}

/// Reads which files the PAR2 files in the directory of `place` cover.
fn index_of(files: &Par2Files, place: &ArchivePath) -> HashMap<CoveredProperty, Vec<String>> {
    // The PAR2 files that veritar wrote for an archive cover nothing else, and there may be thousands of them.
    let is_for_one_archive = |base: &&String| files.has(base) && files.has(&format!("{base}{RECEIPT_SUFFIX}"));
    let mut index: HashMap<CoveredProperty, Vec<String>> = HashMap::new();
    for base in files.groups.keys().filter(|base| !is_for_one_archive(base)) {
        for file in descriptions(&volumes(files, base, place)).into_iter().flatten() {
            let file_name = last_name(&file.name).to_vec();
            let is_missing = !files.has(&String::from_utf8_lossy(&file_name));
            let properties = [
                CoveredProperty::FileName(file_name),
                CoveredProperty::Size(file.bytes),
                CoveredProperty::HeadMd5(file.head_md5),
            ];
            for property in properties.into_iter().chain(is_missing.then_some(CoveredProperty::Missing)) {
                let bases = index.entry(property).or_default();
                if bases.last() != Some(base) {
                    bases.push(base.clone());
                }
            }
        }
    }
    index
}

/// Web servers have no lists, and some credentials allow none. Then the receipt tells the names.
fn names_without_list(archive: &ArchivePath, name: &str) -> Vec<String> {
    let recorded = crate::records::sidecar_receipt(archive).and_then(|receipt| receipt.redundancy);
    let mut names: Vec<String> = recorded.into_iter().flat_map(|redundancy| redundancy.files).collect();
    let is_there = |file: &String| archive.with_file_name(file).is_some_and(|path| path.exists());
    names.retain(|file| par2_base(file) == Some(name));
    names.truncate(MAX_SETS);
    names.retain(is_there);
    names
}

/// How well a group of PAR2 files covers the archive.
fn best_match(group: &Group, identity: &Identity<'_>) -> Option<Match> {
    if group.has_its_name {
        return Some(Match::Path);
    }
    let sets = descriptions(&group.volumes);
    sets.iter().filter_map(|files| identity.find(files, group.level)).map(|(_, reason)| reason).min()
}

/// The files that each set in `volumes` covers. The first volume is the index, which has all of them.
fn descriptions(volumes: &[ArchivePath]) -> Vec<Vec<FileDescription>> {
    let mut packets = Packets::default();
    for path in volumes {
        // They may have nothing to do with the archive, so their errors are not reported.
        let _ = path.read_at().and_then(|file| scan(&*file, false, |set, packet| packets.add(set, packet, 0)));
        if packets.sets.values().any(SetPackets::has_all_descriptions) {
            break;
        }
    }
    packets.sets.values().map(|set| set.descriptions().collect()).collect()
}

/// The sets in a group of PAR2 files that cover the archive. There is at least one.
fn read_sets(archive: &ArchivePath, group: &Group, identity: &Identity<'_>) -> Result<Vec<FoundSet>, ParityError> {
    let (name, volumes) = (archive.file_name().unwrap_or_default().as_bytes(), &group.volumes);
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
            Ok(set) => match found_set(set, group, identity) {
                Some(found) => sets.push(found),
                None => reason = format!("it covers no file with the name {}", escaped_short(name)),
            },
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

fn found_set(set: RecoverySet, group: &Group, identity: &Identity<'_>) -> Option<FoundSet> {
    let files: Vec<FileDescription> = set.files.iter().map(CoveredFile::description).collect();
    // The archive and its PAR2 files may have been renamed together.
    let is_only_file = group.has_its_name && files.len() == 1;
    let (archive_index, reason) = if is_only_file { (0, Match::Path) } else { identity.find(&files, group.level)? };
    let base_level = match reason {
        Match::Path | Match::FileName => directory_count(&files[archive_index].name),
        _ => group.level.max(directory_count(&files[archive_index].name)),
    };
    Some(FoundSet { set, archive_index, reason, base_level, volumes: group.volumes.clone() })
}

/// A file and its content.
pub(super) type OpenedFile = (ArchivePath, Box<dyn ReadAt>);

/// Opens another file of a set. `None` if it is missing.
pub(super) fn other_file(
    archive: &ArchivePath,
    found: &FoundSet,
    name: &[u8],
) -> Result<Option<OpenedFile>, ParityError> {
    // Files in the directory of the archive are found even if that directory was renamed.
    let own_directory = parent_path(&found.archive().name);
    let beside = name.strip_prefix(own_directory).and_then(|rest| rest.strip_prefix(b"/"));
    let path = match beside.filter(|_| !own_directory.is_empty()) {
        Some(name) => file_in_set(archive, 0, name),
        None => file_in_set(archive, found.base_level, name),
    };
    let Some(path) = path else { return Ok(None) };
    match path.read_at() {
        Ok(content) => Ok(Some((path, content))),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(ParityError::read(&path)(error)),
    }
}
