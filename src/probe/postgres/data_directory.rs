//! Checks that a PostgreSQL data directory has everything that a server needs to start from it and to open its tables.
//!
//! A `backup_manifest` would reveal the same missing files, but many backups have none. These checks rely on the
//! control file, the `backup_label` that marks a copy of a running server, and the WAL (write-ahead log).
//!
//! A starting server replays a range of the WAL, whose start is given by the label or else by the control file. A *WAL
//! archive* is storage outside the backup from which the server can fetch missing WAL. A *standby* is a server that
//! follows another one. A *tablespace* is a directory for tables outside the data directory. A *sibling* is another
//! archive of the same backup, such as `pg_wal.tar` next to `base.tar`.

use std::collections::BTreeMap;

use veritar_core::code::{self, Severity};
use veritar_core::{escaped_short, parent_path};

use super::databases::{CatalogCheck, Catalogs, PAGE_BYTES, Tablespaces};
use super::{DataFile, StartWal, check_wal};
use crate::checksums::{ArchiveFiles, Disk, Faults, FileContent, WalRange, inside, joined, path_suffixes};
use crate::evidence::{Evidence, MemberEvidence};

/// At most this many tablespaces are checked. No real server has as many.
const MAX_TABLESPACES: usize = 1_000;
/// An archive may hold a tablespace under only the end of its path. At most this many such endings are tried.
const MAX_PATH_PARTS: usize = 32;

/// The file that lists tablespaces in other archives.
const TABLESPACE_MAP: &str = "tablespace_map";

/// The paths that a server needs to start or to write a checkpoint, apart from those that other checks cover. Most are
/// directories that can be empty, and some programs omit empty directories. A path that ends with a slash must contain
/// something. The list was tested with PostgreSQL 15 and 18.
const REQUIRED_PATHS: [&str; 12] = [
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

/// The server refuses a data directory that its group can write to, or that others can access at all.
const REFUSED_MODE: u32 = 0o027;

/// The data directories of an archive, by path.
pub(crate) struct DataDirectories<'a> {
    directories: BTreeMap<&'a [u8], DataDirectory<'a>>,
    catalogs: Catalogs<'a>,
    /// The WAL ranges that backup manifests require, or `None` if the archive has no current manifest. These ranges are
    /// checked together with their manifest, and not here.
    manifest_wal: Option<Vec<WalRange>>,
}

/// The information from the control and configuration files of one data directory.
#[derive(Default)]
struct DataDirectory<'a> {
    control: Option<Control<'a>>,
    label: Option<Label<'a>>,
    /// The member `tablespace_map`, and the number and path of each tablespace in it.
    tablespaces: Option<(&'a MemberEvidence, &'a [(u32, String)])>,
    has_wal_archive: bool,
    /// Whether the settings name a file with client authentication rules, which replaces `pg_hba.conf`.
    has_hba_file: bool,
}

/// The content of `global/pg_control`.
#[derive(Clone, Copy)]
struct Control<'a> {
    source: &'a MemberEvidence,
    /// The WAL that the server starts from. It is only known if the server was stopped.
    wal: Option<&'a StartWal>,
    is_standby: bool,
}

/// The content of `backup_label`.
#[derive(Clone, Copy)]
struct Label<'a> {
    source: &'a MemberEvidence,
    /// The WAL that the server starts from.
    wal: &'a StartWal,
    /// For an incremental backup, the WAL position at which the previous backup starts.
    previous: Option<u64>,
    is_of_standby: bool,
}

impl<'a> DataDirectories<'a> {
    pub(crate) fn new(sources: &'a [MemberEvidence]) -> Self {
        let mut found = Self { directories: BTreeMap::new(), catalogs: BTreeMap::new(), manifest_wal: None };
        let mut manifests = Vec::new();
        for source in sources {
            for evidence in &source.result.evidence {
                let (directory, file) = match evidence {
                    Evidence::DataFile { directory, file } => (directory.as_slice(), &**file),
                    Evidence::Checksums(list) => {
                        manifests.push((list.complete_directory.as_deref().unwrap_or_default(), &list.wal_ranges));
                        continue;
                    }
                    _ => continue,
                };
                match file {
                    DataFile::FileMap(files) => found.catalogs.entry(directory).or_default().files = files,
                    DataFile::Catalog { number, rows } => {
                        found.catalogs.entry(directory).or_default().rows.push((*number, rows));
                    }
                    file => found.directories.entry(directory).or_default().add(source, file),
                }
            }
        }

        // A manifest is outdated if a server has run in its directory since the backup was made.
        manifests.retain(|(directory, _)| !found.is_stopped(directory));
        if !manifests.is_empty() {
            found.manifest_wal = Some(manifests.iter().flat_map(|(_, ranges)| ranges.iter().copied()).collect());
        }
        found
    }

    /// Whether the archive has a data directory, or a manifest that describes one.
    pub(crate) fn are_known(&self) -> bool {
        !self.directories.is_empty() || self.manifest_wal.is_some()
    }

    /// Whether the server in `directory` is configured to use a WAL archive.
    pub(crate) fn has_wal_archive(&self, directory: &[u8]) -> bool {
        self.directories.get(directory).is_some_and(|data| data.has_wal_archive)
    }

    /// Whether `directory` belongs to a server that ran and was then stopped. A manifest in it describes an earlier
    /// state of the files.
    pub(crate) fn is_stopped(&self, directory: &[u8]) -> bool {
        self.directories.get(directory).is_some_and(DataDirectory::is_stopped)
    }

    /// Reports everything that would prevent a server from starting in one of the data directories.
    pub(crate) fn check(&self, disk: &Disk<'a>, archive: &ArchiveFiles, faults: &mut Faults) {
        self.check_control_files(disk, faults);

        let has_separate_wal = archive.has_sibling("pg_wal") == Some(true);
        for (path, data) in &self.directories {
            if !has_separate_wal {
                self.check_start_wal(disk, path, data, faults);
            }
            if let Some(Label { source, previous: Some(previous), .. }) = data.label {
                self.check_previous(source, previous, faults);
            }

            let Some(control) = data.control else { continue };
            if control.wal.is_none() && data.label.is_none() {
                let message = "the server was running and there is no backup_label, so PostgreSQL can only start \
                    from these files if they are an atomic snapshot of all its file systems";
                faults.add_for(control.source, &code::POSTGRES_UNDECIDED, message.to_owned());
            }
            check_required_paths(disk, path, control.source, faults);
            check_mode(disk, path, control.source, faults);
            check_transactions(disk, path, control.source, faults);
            if !data.has_hba_file {
                check_hba_file(disk, path, control.source, faults);
            }
            let spaces = self.check_tablespaces(disk, archive, path, data, faults);

            // The system tables of a standby only match its files after it has replayed the WAL.
            if control.is_standby {
                continue;
            }
            let catalogs =
                CatalogCheck { catalogs: &self.catalogs, disk, directory: path, source: control.source, spaces };
            let is_backup_without_manifest = data.label.is_some() && self.manifest_wal.is_none();
            if data.is_stopped() {
                catalogs.check(faults);
            } else if is_backup_without_manifest && !data.has_sibling_tablespaces(archive) {
                catalogs.check_backup(faults);
            }
        }
    }

    /// Checks the WAL that the server replays when it starts, unless a manifest already covers it.
    fn check_start_wal(&self, disk: &Disk<'a>, path: &[u8], data: &DataDirectory<'a>, faults: &mut Faults) {
        // If there is a label, the server takes the start position from it instead of from the control file.
        let (source, wal, has_wal_archive) = match (data.label, data.control) {
            (Some(label), _) => (label.source, label.wal, data.has_wal_archive),
            (None, Some(Control { source, wal: Some(wal), .. })) => (source, wal, false),
            _ => return,
        };
        let is_in_manifest = self.manifest_wal.iter().flatten().any(|range| range.start == wal.range.start);
        if is_in_manifest {
            return;
        }
        let is_start_valid = check_start(disk, path, source, wal, has_wal_archive, faults);

        // The backup of a primary server also needs the WAL up to the record that marks the end of the backup.
        let needs_end = data.label.is_some_and(|label| !label.is_of_standby);
        if !is_start_valid || !needs_end {
            return;
        }
        let has_end = disk.wal(path).iter().any(|segment| segment.ends_backup(wal.range.start));
        if !has_end {
            let message = "the WAL ends before the end of the backup, and the server refuses to start without the \
                rest; copy pg_wal again after `pg_backup_stop`";
            add_missing_wal(faults, source, message.to_owned(), has_wal_archive);
        }
    }

    /// Locates the tablespaces of a data directory, and reports those that are not in the backup.
    ///
    /// A tablespace is a directory for tables outside the data directory, and `pg_tblspc/NUMBER` is a link to it.
    /// `pg_basebackup --format tar` writes each tablespace to its own archive, and replaces the links with a map.
    fn check_tablespaces(
        &self,
        disk: &Disk<'a>,
        archive: &ArchiveFiles,
        path: &[u8],
        data: &DataDirectory<'a>,
        faults: &mut Faults,
    ) -> Tablespaces {
        let mut spaces = Tablespaces::new();
        let (source, map) = match (data.tablespaces, data.control) {
            (Some((source, map)), _) => (source, map),
            (None, Some(control)) => (control.source, &[][..]),
            (None, None) => return spaces,
        };

        let pg_tblspc = inside(path, "pg_tblspc");
        for (number, target) in tablespace_targets(disk, &pg_tblspc, map).into_iter().take(MAX_TABLESPACES) {
            let target = target.as_slice();
            if let Some(tables) = find_tablespace(disk, path, number, target) {
                // The link is *dereferenced* if it was packed as the directory that it points to. With a map, a
                // directory at `pg_tblspc/NUMBER` is normal: an inner archive with the tablespace is extracted there.
                let is_dereferenced = map.is_empty() && tables.starts_with(&pg_tblspc);
                if data.label.is_some() && is_dereferenced {
                    report_dereferenced_tablespace(number, source, faults);
                }
                spaces.insert(number, tables);
            } else if map.is_empty() {
                check_tablespace_link(archive, number, target, source, faults);
            } else {
                self.check_tablespace_archive(archive, number, source, faults);
            }
        }
        spaces
    }

    /// Reports a tablespace that was not found, in a backup with a `tablespace_map`. Such a backup should have the
    /// tablespace in `NUMBER.tar`. `map_source` is the member that holds the map.
    fn check_tablespace_archive(
        &self,
        archive: &ArchiveFiles,
        number: u32,
        map_source: &MemberEvidence,
        faults: &mut Faults,
    ) {
        let is_map_in_inner_archive = !map_source.path.ends_with(TABLESPACE_MAP.as_bytes());
        // The answer is `None` if the other archives of the backup are unknown.
        match archive.has_sibling(&number.to_string()) {
            Some(true) => {}
            // The tablespace should be another inner archive.
            _ if is_map_in_inner_archive => {
                report_missing_tablespace(&format!("{number}.tar is not in the archive"), map_source, faults);
            }
            // A manifest states which archives the backup needs, so they are not checked here.
            Some(false) if self.manifest_wal.is_some() => {}
            Some(false) => {
                report_missing_tablespace(
                    &format!("there is no {number}.tar next to this archive"),
                    map_source,
                    faults,
                );
            }
            None => {
                let message = format!(
                    "tablespace {number} is not in this archive; a restore also needs {number}.tar from the same \
                     backup"
                );
                faults.add_for(map_source, &code::POSTGRES_UNDECIDED, message);
            }
        }
    }

    /// Reports each data directory that lacks its control file. If the archive has no control file at all, the rules
    /// already report that.
    fn check_control_files(&self, disk: &Disk<'a>, faults: &mut Faults) {
        if self.directories.values().all(|data| data.control.is_none()) {
            return;
        }
        let file_maps = disk.below(b"").filter(|found| found.file.path.ends_with(b"global/pg_filenode.map"));
        for file_map in file_maps {
            let directory = parent_path(parent_path(&file_map.file.path));
            let control = inside(directory, "global/pg_control");
            let is_probed = self.directories.get(directory).is_some_and(|data| data.control.is_some());
            if !is_probed && disk.at(&control).is_none() {
                let message = format!("the server does not start without {}", escaped_short(&control));
                faults.add(&code::POSTGRES_FOLDER, Some(file_map.member()), message);
            }
        }
    }

    /// Reports an incremental backup whose previous backup, which starts at the WAL position `previous`, is not in the
    /// archive.
    fn check_previous(&self, source: &MemberEvidence, previous: u64, faults: &mut Faults) {
        let mut labels = self.directories.values().filter_map(|data| data.label);
        if !labels.any(|label| label.wal.range.start == previous) {
            let message = "this backup is incremental, and the previous backup is not in this archive; restore both \
                with `pg_combinebackup`";
            faults.add_for(source, &code::POSTGRES_INCREMENTAL, message.to_owned());
        }
    }
}

impl<'a> DataDirectory<'a> {
    fn add(&mut self, source: &'a MemberEvidence, file: &'a DataFile) {
        match file {
            DataFile::Control { wal, is_standby } => {
                self.control = Some(Control { source, wal: wal.as_ref(), is_standby: *is_standby })
            }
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

    /// Whether any tablespace is in a separate archive of the same backup. Whole databases may then be in that archive.
    fn has_sibling_tablespaces(&self, archive: &ArchiveFiles) -> bool {
        let Some((_, map)) = self.tablespaces else { return false };
        map.iter().any(|(number, _)| archive.has_sibling(&number.to_string()) == Some(true))
    }

    /// Whether this is a copy of a stopped server. The control file only yields a WAL range for such a server, and a
    /// label would mark a backup of a running one.
    fn is_stopped(&self) -> bool {
        self.label.is_none() && self.control.is_some_and(|control| control.wal.is_some())
    }
}

/// Reports a tablespace that was not found, in a backup without a `tablespace_map`. `target` is the path that its link
/// in `pg_tblspc` leads to. An empty `target` is unknown, and is not reported.
fn check_tablespace_link(
    archive: &ArchiveFiles,
    number: u32,
    target: &[u8],
    source: &MemberEvidence,
    faults: &mut Faults,
) {
    let has_own_archive = archive.has_sibling(&number.to_string()) == Some(true);
    if has_own_archive || target.is_empty() {
        return;
    }
    let problem = format!("pg_tblspc/{number} points to /{}, which is not in the archive", escaped_short(target));
    report_missing_tablespace(&problem, source, faults);
}

fn report_missing_tablespace(problem: &str, source: &MemberEvidence, faults: &mut Faults) {
    faults.add_for(source, &code::POSTGRES_FOLDER, format!("tablespace is missing: {problem}"));
}

fn report_dereferenced_tablespace(number: u32, source: &MemberEvidence, faults: &mut Faults) {
    let message = format!(
        "pg_tblspc/{number} is a directory instead of a link, as `tar --dereference` stores it, so the server \
         refuses to start from this backup; after the restore, move the directory elsewhere and create a link to it"
    );
    faults.add_for(source, &code::POSTGRES_FOLDER, message);
}

/// Checks the WAL that a server reads first, and returns whether it is there and valid.
fn check_start(
    disk: &Disk<'_>,
    directory: &[u8],
    source: &MemberEvidence,
    wal: &StartWal,
    has_wal_archive: bool,
    faults: &mut Faults,
) -> bool {
    let problems = check_wal(&[wal.range], disk.wal(directory));
    let is_valid = problems.is_empty();
    for (code, message) in problems {
        if code == &code::POSTGRES_WAL_MISSING {
            let file = escaped_short(wal.file.as_bytes());
            let message = format!("WAL segment {file} is missing, and the server needs it to start");
            add_missing_wal(faults, source, message, has_wal_archive);
        } else {
            faults.add_for(source, code, message);
        }
    }
    is_valid
}

/// Reports missing WAL. This is only a warning if the server has a WAL archive, from which it can fetch the WAL.
fn add_missing_wal(faults: &mut Faults, source: &MemberEvidence, message: String, has_wal_archive: bool) {
    let advice = if has_wal_archive {
        "; restore it from the WAL archive that is configured in the server's settings"
    } else {
        ""
    };
    let severity = has_wal_archive.then_some(Severity::Warning);
    faults.add_with_severity(source, &code::POSTGRES_WAL_MISSING, severity, message + advice);
}

/// Checks the sizes of the files that record the states of transactions. They grow by whole pages, so any other size
/// indicates truncation, typically by a full disk.
fn check_transactions(disk: &Disk<'_>, directory: &[u8], source: &MemberEvidence, faults: &mut Faults) {
    let directories = ["pg_xact", "pg_multixact/offsets", "pg_multixact/members"].map(|name| inside(directory, name));
    let files = directories.iter().flat_map(|directory| disk.below(directory));
    let is_truncated = |bytes: u64| bytes == 0 || !bytes.is_multiple_of(PAGE_BYTES);
    for file in files.filter(|found| found.file.size.is_some_and(is_truncated)) {
        let message =
            format!("the server cannot start because {} is empty or truncated", escaped_short(&file.file.path));
        faults.add_for(source, &code::POSTGRES_FOLDER, message);
    }
}

fn check_required_paths(disk: &Disk<'_>, directory: &[u8], source: &MemberEvidence, faults: &mut Faults) {
    let missing: Vec<&str> =
        REQUIRED_PATHS.into_iter().filter(|name| !disk.has_prefix(&inside(directory, name))).collect();
    if !missing.is_empty() {
        let missing = missing.join(", ");
        let message = format!(
            "the server cannot run without {missing}, which is not in the archive; include empty directories in the \
             backup"
        );
        faults.add_for(source, &code::POSTGRES_FOLDER, message);
    }
}

fn check_mode(disk: &Disk<'_>, directory: &[u8], source: &MemberEvidence, faults: &mut Faults) {
    if let Some(FileContent::Nothing { mode }) = disk.at(directory).map(|found| found.file.content)
        && mode & REFUSED_MODE != 0
    {
        let message = format!("the mode of the data directory is {mode:04o}, but must be 0700 or 0750");
        faults.add_for(source, &code::POSTGRES_MODE, message);
    }
}

/// Warns if the data directory holds the server's configuration, but not its client authentication rules.
fn check_hba_file(disk: &Disk<'_>, directory: &[u8], source: &MemberEvidence, faults: &mut Faults) {
    let hba_bytes = disk.at(&inside(directory, "pg_hba.conf")).and_then(|found| found.file.size).unwrap_or(0);
    let has_settings = disk.at(&inside(directory, "postgresql.conf")).is_some();
    if has_settings && hba_bytes == 0 {
        let message = "pg_hba.conf is missing or empty, so the server cannot start; write a new one after the restore";
        faults.add_with_severity(source, &code::POSTGRES_FOLDER, Some(Severity::Warning), message.to_owned());
    }
}

/// Returns the number and target path of each tablespace, first from the map and then from `pg_tblspc`.
fn tablespace_targets(disk: &Disk<'_>, pg_tblspc: &[u8], map: &[(u32, String)]) -> Vec<(u32, Vec<u8>)> {
    let mut targets = Vec::new();
    for (number, target) in map {
        targets.push((*number, target.trim_start_matches('/').as_bytes().to_vec()));
    }

    for found in disk.below(pg_tblspc) {
        let Some(name) = first_component_below(&found.file.path, pg_tblspc) else { continue };
        let Some(number) = std::str::from_utf8(name).ok().and_then(|name| name.parse().ok()) else { continue };
        let target = match found.file.content {
            FileContent::Symlink(target) if parent_path(&found.file.path) == pg_tblspc => target.to_vec(),
            // There is no target if the tablespace itself is stored here, or if the link leads out of the archive.
            _ => Vec::new(),
        };
        targets.push((number, target));
    }

    // The sort is stable, so the target in the map is the one that is kept.
    targets.sort_by_key(|(number, _)| *number);
    targets.dedup_by_key(|(number, _)| *number);
    targets
}

/// Searches the archive for a tablespace, and returns the path of its version directory, such as `ts/PG_16_202307071`.
fn find_tablespace(disk: &Disk<'_>, data_directory: &[u8], number: u32, target: &[u8]) -> Option<Vec<u8>> {
    // The archive may hold only the end of `target`, such as `space` for `/srv/space`. So each suffix of `target` is
    // tried in three places: at the root of the archive, inside the data directory, and next to the data directory.
    let mut candidates = vec![inside(data_directory, &format!("pg_tblspc/{number}"))];
    for suffix in path_suffixes(target).take(MAX_PATH_PARTS).filter(|suffix| !suffix.is_empty()) {
        candidates.push(suffix.to_vec());
        candidates.push(joined(data_directory, suffix));
        candidates.push(joined(parent_path(data_directory), suffix));
    }

    candidates.iter().find_map(|candidate| {
        let first_file = disk.first_with_prefix(&inside(candidate, "PG_"))?;
        let version = first_component_below(&first_file, candidate)?;
        Some(joined(candidate, version))
    })
}

/// Returns `b` for the path `a/b/c` and the parent `a`. The path must be inside `parent`.
fn first_component_below<'p>(path: &'p [u8], parent: &[u8]) -> Option<&'p [u8]> {
    let relative = path.get(parent.len().saturating_add(1)..)?;
    relative.split(|byte| *byte == b'/').next()
}
