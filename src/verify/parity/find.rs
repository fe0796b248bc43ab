//! Finds the PAR2 files that cover an archive, and the other files of their set.
//!
//! Files with the same base name, such as `BASE.par2` and `BASE.vol0+1.par2`, form a *group*. Each file of a group is
//! a *volume*. A group that is named after the archive is always read. Other groups, in the directory of the archive
//! or above it, are first read only far enough to learn which files they cover.
//!
//! A *recovery set* consists of the files that were protected together, and the recovery blocks that were computed from
//! them.

use std::collections::{BTreeSet, HashMap};
use std::io;
use std::sync::Arc;

use veritar_core::{base_name, escaped_short, parent_path};
use veritar_history::document::RECEIPT_SUFFIX;
use veritar_io::{ArchivePath, ReadAt};

use super::ParityError;
use super::identity::{Identity, Match, directory_count, file_in_set};
use super::packet::{Hash, RecoveryPackets, scan};
use super::set::{CoveredFile, FileDescription, Packets, RecoverySet, SetPackets};
use crate::records::{CoveredProperty, FolderChecksums, Par2Files, par2_base};

/// PAR2 files are searched for in this many directories above the archive, as in `backups/2026/12/31/ARCHIVE`.
const MAX_PARENT_LEVELS: usize = 3;

/// The maximum number of groups that are examined for each property of the archive, such as its size.
const MAX_CANDIDATES: usize = 16;

/// The maximum number of recovery sets that are tried. Each takes a pass over the archive.
const MAX_SETS: usize = 4;

/// The maximum number of PAR2 file names that are taken from a receipt. Checking each name can take a request.
const MAX_NAMES_FROM_RECEIPT: usize = 4;

/// A block size up to this one is always accepted. A larger block size is only accepted if the archive or one of its
/// PAR2 files is at least as large as a block.
const PLAUSIBLE_BLOCK_BYTES: u64 = 16 << 20;

/// A set that covers the archive.
pub(super) struct FoundSet {
    pub(super) set: RecoverySet,
    /// The index of the archive in `set.files`.
    pub(super) archive_index: usize,
    /// The reason why that file is believed to be the archive.
    pub(super) reason: Match,
    /// The file names in a set are relative to its *base directory*. This is the number of levels from the archive up
    /// to that directory, or 0 if the archive is directly in it.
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
    /// Whether the base name is the file name of the archive.
    has_archive_name: bool,
}

/// Finds the recovery sets that cover `archive`, in the nearest directory that has any.
pub(super) fn sets(archive: &ArchivePath, directories: &FolderChecksums) -> Result<Vec<FoundSet>, ParityError> {
    let identity = Identity::new(archive);
    let levels = if archive.file().is_some() { MAX_PARENT_LEVELS } else { 0 };
    let mut first_error = None;
    for level in 0..=levels {
        let groups = groups(archive, || identity.properties(), level, directories);
        let mut covering: Vec<(Match, &Group)> =
            groups.iter().filter_map(|group| Some((best_match(group, &identity)?, group))).collect();
        // The group that is named after the archive comes first. The other groups follow, sorted from the strongest
        // match to the weakest.
        covering.sort_by_key(|(reason, group)| (!group.has_archive_name, *reason));

        let mut sets: Vec<FoundSet> = Vec::new();
        for (reason, group) in covering.into_iter().take(MAX_SETS) {
            // The backups of one job can have the same size and start, so their sets never replace the archive's own.
            let is_of_other_backup = !reason.is_by_name() && sets.iter().any(|found| found.reason < reason);
            // Weak matches are only tried if no better match gave a set.
            if is_of_other_backup || (reason.is_weak() && !sets.is_empty()) {
                break;
            }
            match read_sets(archive, group, &identity) {
                Ok(more) => sets.extend(more),
                // Errors are only reported for PAR2 files that clearly belong to the archive.
                Err(error) if !reason.is_weak() => first_error = first_error.or(Some(error)),
                Err(_) => {}
            }
        }
        if !sets.is_empty() {
            sets.truncate(MAX_SETS);
            return Ok(sets);
        }
    }
    match first_error {
        Some(error) => Err(error),
        None => Ok(Vec::new()),
    }
}

/// The digests that PAR2 files record for a whole file.
pub(crate) struct RecordedMd5 {
    pub(crate) par2_file: ArchivePath,
    /// There is one for each set, and none if the PAR2 files are damaged.
    pub(crate) digests: Vec<Hash>,
}

/// Reads the MD5 of `archive` from the PAR2 files in its directory. They must name it, because the next backup can
/// have the same size and the same start.
pub(crate) fn recorded_md5(archive: &ArchivePath, directories: &FolderChecksums) -> Option<RecordedMd5> {
    let identity = Identity::new(archive);
    let mut par2_file = None;
    let mut digests = Vec::new();
    let own_name = CoveredProperty::FileName(archive.file_name()?.into());
    for group in groups(archive, || vec![own_name], 0, directories) {
        let sets = descriptions(&group.volumes);
        let own_md5 = |files: &Vec<FileDescription>| match (files.as_slice(), identity.find(files, 0)) {
            ([only], _) if group.has_archive_name => Some(only.md5),
            (_, Some((index, Match::Path | Match::FileName))) => Some(files[index].md5),
            _ => None,
        };
        digests.extend(sets.iter().filter_map(own_md5));

        let is_damaged = group.has_archive_name && sets.iter().all(Vec::is_empty);
        if par2_file.is_none() && (is_damaged || !digests.is_empty()) {
            par2_file = group.volumes.into_iter().next();
        }
    }
    Some(RecordedMd5 { par2_file: par2_file?, digests })
}

/// Returns the PAR2 file that can decide the verdict on `archive`. There is none if the archive has a receipt.
pub(crate) fn deciding_par2_file(archive: &ArchivePath, directories: &FolderChecksums) -> Option<ArchivePath> {
    let is_unlisted = matches!(archive, ArchivePath::Object(object) if !object.is_listed());
    if is_unlisted || archive.with_suffix(RECEIPT_SUFFIX)?.exists() {
        return None;
    }
    Some(recorded_md5(archive, directories)?.par2_file)
}

/// Returns the groups that are `level` directories above the archive, and have its name or cover a file with one of its
/// `properties`. Those are only computed if there are PAR2 files, because that can read the archive.
fn groups(
    archive: &ArchivePath,
    properties: impl FnOnce() -> Vec<CoveredProperty>,
    level: usize,
    directories: &FolderChecksums,
) -> Vec<Group> {
    let Some(name) = archive.file_name() else { return Vec::new() };
    // An `ArchivePath` always names a file. The directory to search is therefore represented by the path that the
    // archive would have in it. No file needs to exist at that path.
    let Some(path_in_directory) = file_in_set(archive, level, name.as_bytes()) else { return Vec::new() };
    let files = match directories.par2_files(&path_in_directory) {
        Ok(files) if !files.groups.is_empty() => files,
        // The directory of the archive cannot be listed, but its receipt may name the PAR2 files.
        Err(_) if level == 0 => Arc::new(Par2Files::new(names_from_receipt(archive, name))),
        _ => return Vec::new(),
    };

    let own_base = (level == 0 && files.groups.contains_key(name)).then_some(name);
    let index = files.index.get_or_init(|| index_of(&files, &path_in_directory));
    let mut bases: BTreeSet<&str> = own_base.into_iter().collect();
    for property in properties() {
        if let Some(candidates) = index.get(&property) {
            bases.extend(candidates.iter().take(MAX_CANDIDATES).map(String::as_str));
        }
    }

    let group = |base: &str| Group {
        volumes: volumes(&files, base, &path_in_directory),
        level,
        has_archive_name: Some(base) == own_base,
    };
    bases.into_iter().map(group).collect()
}

/// Returns the PAR2 files with this base name in the directory of `path_in_directory`.
fn volumes(files: &Par2Files, base: &str, path_in_directory: &ArchivePath) -> Vec<ArchivePath> {
    let names = files
        .groups
        .get(base)
        .into_iter()
        .flatten()
        .filter(|name| Some(name.as_str()) != path_in_directory.file_name());
    names.filter_map(|name| path_in_directory.with_file_name(name)).collect()
}

/// Reads which files the groups in the directory of `path_in_directory` cover. Returns a map from each property of a
/// covered file to the base names of the groups that cover such a file.
fn index_of(files: &Par2Files, path_in_directory: &ArchivePath) -> HashMap<CoveredProperty, Vec<String>> {
    // veritar names its own groups after their archive, and writes a receipt next to the archive. Such a group covers
    // no other file. These groups are skipped, because there may be thousands of them.
    let is_for_one_archive = |base: &&String| files.has(base) && files.has(&format!("{base}{RECEIPT_SUFFIX}"));
    let mut index: HashMap<CoveredProperty, Vec<String>> = HashMap::new();
    for base in files.groups.keys().filter(|base| !is_for_one_archive(base)) {
        for file in descriptions(&volumes(files, base, path_in_directory)).into_iter().flatten() {
            let file_name = base_name(&file.name).to_vec();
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

/// Takes the names of the PAR2 files from the receipt. This is for directories that cannot be listed, as on a web
/// server or with restricted credentials.
fn names_from_receipt(archive: &ArchivePath, name: &str) -> Vec<String> {
    let recorded = crate::records::sidecar_receipt(archive).and_then(|receipt| receipt.redundancy);
    let mut names: Vec<String> = recorded.into_iter().flat_map(|redundancy| redundancy.files).collect();
    let is_there = |file: &String| archive.with_file_name(file).is_some_and(|path| path.exists());
    names.retain(|file| par2_base(file) == Some(name));
    names.truncate(MAX_NAMES_FROM_RECEIPT);
    names.retain(is_there);
    names
}

/// Returns the strongest reason to believe that a group covers the archive, if there is any.
fn best_match(group: &Group, identity: &Identity<'_>) -> Option<Match> {
    if group.has_archive_name {
        return Some(Match::Path);
    }
    let sets = descriptions(&group.volumes);
    sets.iter().filter_map(|files| identity.find(files, group.level)).map(|(_, reason)| reason).min()
}

/// Returns the descriptions of the files that each set in `volumes` covers. Usually only the first volume is read,
/// because it is the index and has all descriptions.
fn descriptions(volumes: &[ArchivePath]) -> Vec<Vec<FileDescription>> {
    let mut packets = Packets::default();
    for path in volumes {
        // These files may be unrelated to the archive, so errors are not reported.
        let _ = path
            .read_at()
            .and_then(|file| scan(&*file, RecoveryPackets::Skip, |set, packet| packets.add(set, packet, 0)));
        if packets.sets.values().any(SetPackets::has_all_descriptions) {
            break;
        }
    }
    packets.sets.values().map(|set| set.descriptions().collect()).collect()
}

/// Reads the sets of a group that cover the archive. Fails if there are none.
fn read_sets(archive: &ArchivePath, group: &Group, identity: &Identity<'_>) -> Result<Vec<FoundSet>, ParityError> {
    let name = archive.file_name().unwrap_or_default().as_bytes();
    let volumes = &group.volumes;
    let mut packets = Packets::default();
    let mut unreadable = None;
    let mut max_block_bytes = PLAUSIBLE_BLOCK_BYTES.max(archive.bytes().unwrap_or(0));
    for (volume, path) in volumes.iter().enumerate() {
        let scanned = path.read_at().and_then(|file| {
            max_block_bytes = max_block_bytes.max(file.size());
            scan(&*file, RecoveryPackets::Read, |set, packet| packets.add(set, packet, volume))
        });
        // An unreadable volume is not an error yet, because the other volumes may be enough.
        unreadable = unreadable.or(scanned.map_err(ParityError::read(path)).err());
    }

    let mut sets = Vec::new();
    let mut reason = "no packet is intact".to_owned();
    for packets in packets.sets.into_values() {
        match packets.assemble(max_block_bytes) {
            Ok(set) => match found_set(set, group, identity) {
                Some(found) => sets.push(found),
                None => reason = format!("it does not cover a file named {}", escaped_short(name)),
            },
            Err(problem) => reason = problem,
        }
        if sets.len() == MAX_SETS {
            break;
        }
    }

    // If a volume was unreadable, report that error instead of claiming that there are no recovery blocks.
    let has_recovery = sets.iter().any(|found| !found.set.recovery.is_empty());
    match unreadable {
        Some(error) if !has_recovery => Err(error),
        _ if sets.is_empty() => {
            Err(ParityError::Unusable { file: volumes.first().map(ArchivePath::name).unwrap_or_default(), reason })
        }
        _ => Ok(sets),
    }
}

/// Identifies the archive among the files of `set`. Returns `None` if the set does not cover it.
fn found_set(set: RecoverySet, group: &Group, identity: &Identity<'_>) -> Option<FoundSet> {
    let files: Vec<FileDescription> = set.files.iter().map(CoveredFile::description).collect();
    // If the PAR2 files are named after the archive and cover just one file, that file is the archive. Its name in the
    // set is not compared, because the archive and its PAR2 files may have been renamed together.
    let is_only_file = group.has_archive_name && files.len() == 1;
    let (archive_index, reason) = if is_only_file { (0, Match::Path) } else { identity.find(&files, group.level)? };

    let depth_in_set = directory_count(&files[archive_index].name);
    let base_level = match reason {
        // The name in the set says where the archive is. For `a/b/ARCHIVE`, the base directory is two levels up.
        Match::Path | Match::FileName => depth_in_set,
        // The archive was renamed, and may also have been moved into a subdirectory, so `depth_in_set` can be too
        // small. The PAR2 files give a second lower bound, because the base directory is their directory or one above.
        _ => group.level.max(depth_in_set),
    };
    Some(FoundSet { set, archive_index, reason, base_level, volumes: group.volumes.clone() })
}

/// A file and its content.
pub(super) type OpenedFile = (ArchivePath, Box<dyn ReadAt>);

/// Opens another file of a set. Returns `None` if the file is missing.
pub(super) fn other_file(
    archive: &ArchivePath,
    found: &FoundSet,
    name: &[u8],
) -> Result<Option<OpenedFile>, ParityError> {
    // Files in the directory of the archive are found even if that directory was renamed.
    let own_directory = parent_path(&found.archive().name);
    let relative_name = name.strip_prefix(own_directory).and_then(|rest| rest.strip_prefix(b"/"));
    let path = match relative_name {
        Some(relative_name) if !own_directory.is_empty() => file_in_set(archive, 0, relative_name),
        _ => file_in_set(archive, found.base_level, name),
    };
    let Some(path) = path else { return Ok(None) };
    match path.read_at() {
        Ok(content) => Ok(Some((path, content))),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(ParityError::read(&path)(error)),
    }
}
