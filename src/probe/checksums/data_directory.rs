//! What PostgreSQL needs to start from a data directory, and to open all its databases and tables. A `backup_manifest` lists the same files; many
//! backups have none.

use std::collections::BTreeMap;

use veritar_core::code::{self, Severity};
use veritar_core::{escaped_short, parent_path};

use super::comparison::Faults;
use super::databases::{CatalogCheck, Catalogs, PAGE_BYTES, Tablespaces};
use super::disk::{Disk, inside};
use super::{ArchiveFiles, Content, WalRange};
use crate::evidence::{Evidence, MemberEvidence};
use crate::postgres::{DataFile, StartWal, check_wal};

/// Tablespaces that are checked, and folders above one that the archive may begin with. No server has as many.
const MAX_TABLESPACES: usize = 1_000;
const MAX_PATH_PARTS: usize = 32;

/// The file that lists tablespaces in other archives.
const MAP: &str = "tablespace_map";

/// What a server does not start without, or what every checkpoint needs, besides the files that other checks need. Some programs do not pack empty
/// folders. Tried with PostgreSQL 15 and 18.
const REQUIRED: [&str; 12] = [
    "PG_VERSION",
    "global/pg_filenode.map",
    "pg_commit_ts",
    "pg_logical/mappings",
    "pg_logical/snapshots",
    "pg_multixact/members/",
    "pg_multixact/offsets/",
    "pg_notify",
    "pg_replslot",
    "pg_subtrans",
    "pg_twophase",
    "pg_xact/",
];

/// Permissions that a data directory must not give: for its group to write, and for others anything.
const REFUSED_MODE: u32 = 0o027;

/// The data directories of an archive, by path.
pub(super) struct DataDirectories<'a> {
    directories: BTreeMap<&'a [u8], DataDirectory<'a>>,
    catalogs: Catalogs<'a>,
    /// The WAL that manifests require, which is checked with them. `None` without a manifest.
    listed: Option<Vec<WalRange>>,
}

/// What the files in a data directory say.
#[derive(Default)]
struct DataDirectory<'a> {
    /// The WAL that a stopped server starts from, and whether it was a standby.
    control: Option<(&'a MemberEvidence, Option<&'a StartWal>, bool)>,
    label: Option<Label<'a>>,
    tablespaces: Option<(&'a MemberEvidence, &'a [(u32, String)])>,
    has_wal_archive: bool,
    has_hba_file: bool,
}

/// The label of a backup.
#[derive(Clone, Copy)]
struct Label<'a> {
    source: &'a MemberEvidence,
    /// The WAL that the server starts from.
    wal: &'a StartWal,
    /// Where that of the backup before starts.
    previous: Option<u64>,
    is_of_standby: bool,
}

impl<'a> DataDirectories<'a> {
    pub(super) fn new(sources: &'a [MemberEvidence]) -> Self {
        let mut found = Self { directories: BTreeMap::new(), catalogs: BTreeMap::new(), listed: None };
        let mut listed = Vec::new();
        for source in sources {
            for evidence in &source.result.evidence {
                let (folder, file) = match evidence {
                    Evidence::DataFile { folder, file } => (folder.as_slice(), &**file),
                    Evidence::Checksums(list) => {
                        listed.push((list.complete_folder.as_deref().unwrap_or_default(), &list.wal_ranges));
                        continue;
                    }
                    _ => continue,
                };
                match file {
                    DataFile::FileMap(files) => found.catalogs.entry(folder).or_default().files = files,
                    DataFile::Catalog { number, rows } => {
                        found.catalogs.entry(folder).or_default().rows.push((*number, rows));
                    }
                    file => found.directories.entry(folder).or_default().add(source, file),
                }
            }
        }
        // That of a server that has run since does not count.
        listed.retain(|(folder, _)| !found.is_stopped(folder));
        let ranges = || listed.iter().flat_map(|(_, ranges)| ranges.iter().copied()).collect();
        found.listed = (!listed.is_empty()).then(ranges);
        found
    }

    /// Whether there is one, or a manifest of its files.
    pub(super) fn are_known(&self) -> bool {
        !self.directories.is_empty() || self.listed.is_some()
    }

    /// Whether the settings in `folder` name an archive of WAL.
    pub(super) fn has_wal_archive(&self, folder: &[u8]) -> bool {
        self.directories.get(folder).is_some_and(|directory| directory.has_wal_archive)
    }

    /// Whether a server has run in `folder` and was stopped. A manifest that is left there describes the files before that.
    pub(super) fn is_stopped(&self, folder: &[u8]) -> bool {
        self.directories.get(folder).is_some_and(DataDirectory::is_stopped)
    }

    /// Reports what is missing.
    pub(super) fn check(&self, disk: &Disk<'a>, archive: &ArchiveFiles, faults: &mut Faults) {
        self.check_control_files(disk, faults);
        let has_wal_beside = archive.is_beside("pg_wal") == Some(true);
        for (folder, directory) in &self.directories {
            // With a label, the control file is not read for this.
            let start = match (&directory.label, &directory.control) {
                (Some(label), _) => Some((label.source, label.wal, directory.has_wal_archive)),
                (None, Some((source, Some(wal), _))) => Some((*source, *wal, false)),
                _ => None,
            };
            let is_listed = |wal: &StartWal| self.listed.iter().flatten().any(|range| range.start == wal.range.start);
            if let Some((source, wal, has_archive)) = start.filter(|(_, wal, _)| !has_wal_beside && !is_listed(wal)) {
                let has_start = check_start(disk, folder, source, wal, has_archive, faults);
                let label = directory.label.filter(|label| has_start && !label.is_of_standby);
                if let Some(Label { source, wal, .. }) = label
                    && !disk.wal(folder).iter().any(|segment| segment.ends_backup(wal.range.start))
                {
                    let message = "the WAL ends before the end of the backup, and the server refuses to start without the rest; copy pg_wal \
                                   again after pg_backup_stop";
                    add_wal(faults, source, message.to_owned(), has_archive);
                }
            }
            if let Some(Label { source, previous: Some(previous), .. }) = directory.label {
                self.check_previous(source, previous, faults);
            }
            if let Some((source, wal, is_standby)) = directory.control {
                if wal.is_none() && directory.label.is_none() {
                    let message = "the server was running, and there is no backup_label: PostgreSQL can only start from these files if they are \
                                   a snapshot of all its file systems at one moment";
                    faults.add_for(source, &code::POSTGRES_UNDECIDED, message.to_owned());
                }
                let missing: Vec<&str> =
                    REQUIRED.into_iter().filter(|name| !disk.has_start(&inside(folder, name))).collect();
                if !missing.is_empty() {
                    let message = format!(
                        "the server does not run without {}, which was not packed; pack empty folders, too",
                        missing.join(", ")
                    );
                    faults.add_for(source, &code::POSTGRES_FOLDER, message);
                }
                if let Some(Content::Nothing { mode }) = disk.at(folder).map(|found| found.file.content)
                    && mode & REFUSED_MODE != 0
                {
                    let message = format!("the mode of the data directory is {mode:04o}, and must be 0700 or 0750");
                    faults.add_for(source, &code::POSTGRES_MODE, message);
                }
                check_transactions(disk, folder, source, faults);
                let access = disk.at(&inside(folder, "pg_hba.conf")).and_then(|found| found.file.size);
                let has_settings = disk.at(&inside(folder, "postgresql.conf")).is_some();
                if has_settings && !directory.has_hba_file && access.unwrap_or_default() == 0 {
                    let message = "the server does not start until you write a new pg_hba.conf: it is missing or empty";
                    faults.add_for(source, &code::POSTGRES_FOLDER, message.to_owned());
                    faults.set_last_severity(Severity::Warning);
                }
                let spaces = check_tablespaces(disk, folder, directory, (archive, self.listed.is_some()), faults);
                if archive.skipped() == 0 && !is_standby {
                    let catalogs = CatalogCheck { catalogs: &self.catalogs, disk, folder, source, spaces };
                    match &directory.label {
                        None if wal.is_some() => catalogs.check(faults),
                        Some(_) if self.listed.is_none() && !directory.has_spaces_beside(archive) => {
                            catalogs.check_backup(faults);
                        }
                        _ => {}
                    }
                }
            }
        }
    }

    /// Reports data directories without a control file. The rules require only one in the whole archive, and report it if
    /// there is none at all.
    fn check_control_files(&self, disk: &Disk<'a>, faults: &mut Faults) {
        if self.directories.values().all(|directory| directory.control.is_none()) {
            return;
        }
        let file_maps = disk.below(b"").iter().filter(|found| found.file.path.ends_with(b"global/pg_filenode.map"));
        for file_map in file_maps {
            let folder = parent_path(parent_path(file_map.file.path));
            let control = inside(folder, "global/pg_control");
            let is_probed = self.directories.get(folder).is_some_and(|directory| directory.control.is_some());
            if !is_probed && disk.at(&control).is_none() {
                let message = format!("the server does not start without {}", escaped_short(&control));
                faults.add(&code::POSTGRES_FOLDER, Some(file_map.member()), message);
            }
        }
    }

    /// An incremental backup needs the one before it.
    fn check_previous(&self, source: &MemberEvidence, previous: u64, faults: &mut Faults) {
        let mut labels = self.directories.values().filter_map(|directory| directory.label);
        if !labels.any(|label| label.wal.range.start == previous) {
            let message =
                "incremental backup: the one before it is not in this archive; restore both with pg_combinebackup";
            faults.add_for(source, &code::POSTGRES_INCREMENTAL, message.to_owned());
        }
    }
}

impl<'a> DataDirectory<'a> {
    fn add(&mut self, source: &'a MemberEvidence, file: &'a DataFile) {
        match file {
            DataFile::Control { wal, is_standby } => self.control = Some((source, wal.as_ref(), *is_standby)),
            DataFile::Label { wal, previous, is_of_standby } => {
                let (previous, is_of_standby) = (*previous, *is_of_standby);
                self.label = Some(Label { source, wal, previous, is_of_standby });
            }
            DataFile::Tablespaces(map) => self.tablespaces = Some((source, map)),
            DataFile::Settings { has_wal_archive, has_hba_file } => {
                self.has_wal_archive |= has_wal_archive;
                self.has_hba_file |= has_hba_file;
            }
            DataFile::FileMap(_) | DataFile::Catalog { .. } => {}
        }
    }

    /// Whether tablespaces, and so perhaps databases, are in archives beside this one.
    fn has_spaces_beside(&self, archive: &ArchiveFiles) -> bool {
        let map = self.tablespaces.map_or(&[][..], |(_, map)| map);
        map.iter().any(|(number, _)| archive.is_beside(&number.to_string()) == Some(true))
    }

    fn is_stopped(&self) -> bool {
        self.label.is_none() && matches!(self.control, Some((_, Some(_), _)))
    }
}

/// Checks the WAL that a server reads first, and returns whether it is there and valid.
fn check_start(
    disk: &Disk<'_>,
    folder: &[u8],
    source: &MemberEvidence,
    wal: &StartWal,
    has_archive: bool,
    faults: &mut Faults,
) -> bool {
    let problems = check_wal(&[wal.range], disk.wal(folder));
    let is_valid = problems.is_empty();
    for (code, message) in problems {
        if code == &code::POSTGRES_WAL_MISSING {
            let file = escaped_short(wal.file.as_bytes());
            let message = format!("WAL segment {file} is missing, and the server starts from it");
            add_wal(faults, source, message, has_archive);
        } else {
            faults.add_for(source, code, message);
        }
    }
    is_valid
}

/// Reports WAL that is missing here. With an archive of WAL, the server can still be restored.
fn add_wal(faults: &mut Faults, source: &MemberEvidence, message: String, has_archive: bool) {
    let advice = if has_archive { "; restore it from the WAL archive that the settings name" } else { "" };
    faults.add_for(source, &code::POSTGRES_WAL_MISSING, message + advice);
    if has_archive {
        faults.set_last_severity(Severity::Warning);
    }
}

/// Files with the states of transactions grow by pages. Others come from a full disk.
fn check_transactions(disk: &Disk<'_>, folder: &[u8], source: &MemberEvidence, faults: &mut Faults) {
    let folders = ["pg_xact", "pg_multixact/offsets", "pg_multixact/members"].map(|name| inside(folder, name));
    let files = folders.iter().flat_map(|folder| disk.below(folder));
    let is_cut = |bytes: u64| bytes == 0 || !bytes.is_multiple_of(PAGE_BYTES);
    for file in files.filter(|found| found.file.size.is_some_and(is_cut)) {
        let message = format!("the server does not start: {} is empty or was cut", escaped_short(file.file.path));
        faults.add_for(source, &code::POSTGRES_FOLDER, message);
    }
}

/// Finds tablespaces, and reports those that were not packed, by the links in `pg_tblspc`. `pg_basebackup --format tar` writes each into an
/// archive of its own, and a map instead of the links.
fn check_tablespaces(
    disk: &Disk<'_>,
    folder: &[u8],
    directory: &DataDirectory<'_>,
    (archive, is_listed): (&ArchiveFiles, bool),
    faults: &mut Faults,
) -> Tablespaces {
    let mut spaces = Tablespaces::new();
    let control = directory.control.map(|(source, ..)| (source, &[][..]));
    let Some((source, map)) = directory.tablespaces.or(control) else { return spaces };
    let links = inside(folder, "pg_tblspc");
    let found = disk.below(&links).iter().filter_map(|found| {
        let name = found.file.path.get(links.len().saturating_add(1)..)?.split(|byte| *byte == b'/').next()?;
        let number = std::str::from_utf8(name).ok()?.parse::<u32>().ok()?;
        match found.file.content {
            Content::Symlink(target) if parent_path(found.file.path) == links => Some((number, target)),
            // The tablespace itself, or a link out of the archive.
            _ => Some((number, &[][..])),
        }
    });
    let mapped = map.iter().map(|(number, target)| (*number, target.trim_start_matches('/').as_bytes()));
    let mut targets: Vec<(u32, &[u8])> = mapped.chain(found).collect();
    targets.dedup_by_key(|(number, _)| *number);
    for (number, target) in targets.into_iter().take(MAX_TABLESPACES) {
        // The archive may begin at any folder above, or have been packed from a copy. Some tablespaces are in the data directory itself.
        let ends = std::iter::successors(Some(target), |path| {
            path.iter().position(|byte| *byte == b'/').and_then(|slash| path.get(slash.saturating_add(1)..))
        });
        let ends = ends.take(MAX_PATH_PARTS).filter(|end| !end.is_empty());
        let beside =
            |above: &[u8], end: &[u8]| if above.is_empty() { end.to_vec() } else { [above, b"/", end].concat() };
        let places = ends.flat_map(|end| [end.to_vec(), beside(folder, end), beside(parent_path(folder), end)]);
        let mut places = std::iter::once(inside(&links, &number.to_string())).chain(places);
        let tables = places.find_map(|place| {
            let first = disk.first_with(&[place.as_slice(), b"/PG_"].concat())?;
            let version = first.get(place.len().saturating_add(1)..)?.split(|byte| *byte == b'/').next()?;
            Some([place.as_slice(), b"/", version].concat())
        });
        if let Some(tables) = tables {
            // With a map, it may be the content of another archive.
            if directory.label.is_some() && map.is_empty() && tables.starts_with(&links) {
                let message = format!(
                    "pg_tblspc/{number} is a folder, as `tar --dereference` packs it, and the server refuses to start from a backup with one: move \
                     it elsewhere after the restore, and make a link to it"
                );
                faults.add_for(source, &code::POSTGRES_FOLDER, message);
            }
            spaces.insert(number, tables);
            continue;
        }
        let shown = escaped_short(target);
        let problem = match archive.is_beside(&number.to_string()) {
            Some(true) => continue,
            _ if map.is_empty() && target.is_empty() => continue,
            _ if map.is_empty() => format!("pg_tblspc/{number} leads to /{shown}, which was not packed"),
            // The map is in an inner archive, and those beside it would be there, too.
            _ if !source.path.ends_with(MAP.as_bytes()) => format!("{number}.tar was not packed"),
            Some(false) if !is_listed => format!("{number}.tar is not beside this archive"),
            Some(false) => continue,
            None => {
                let message =
                    format!("tablespace {number} is not here: a restore needs {number}.tar of the same backup");
                faults.add_for(source, &code::POSTGRES_UNDECIDED, message);
                continue;
            }
        };
        faults.add_for(source, &code::POSTGRES_FOLDER, format!("tablespace is missing: {problem}"));
    }
    spaces
}
