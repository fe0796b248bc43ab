//! Checks that every database and table in PostgreSQL's system tables has its files in the data directory.
//!
//! PostgreSQL identifies databases, tables and tablespaces by numbers (OIDs). A table is stored in
//! `base/DATABASE/FILE`. The file number is in the table's row in `pg_class` or, for the core system tables, in
//! `pg_filenode.map`.
//!
//! A *tablespace* is another directory that can take the place of `base`. The data directory links to it from
//! `pg_tblspc/OID`. The system tables are also called *catalogs*.

use std::collections::{BTreeMap, BTreeSet};

use veritar_core::{code, escaped_short};

use super::CatalogRow;
use crate::checksums::{Disk, Faults, inside};
use crate::evidence::MemberEvidence;

pub(super) const PAGE_BYTES: u64 = 8_192;

/// The OID of the system table that lists all databases.
const PG_DATABASE: u32 = 1262;
/// The OID of the system table that lists the tables and indexes of a database.
const PG_CLASS: u32 = 1259;
/// The OID of the tablespace `pg_default`, which is the directory `base`.
const DEFAULT_SPACE: u32 = 1663;
/// The system tables that always have rows: `pg_database`, `pg_authid`, `pg_tablespace`, `pg_type`, `pg_attribute`,
/// `pg_proc` and `pg_class`.
const NEVER_EMPTY: [u32; 7] = [PG_DATABASE, 1260, 1213, 1247, 1249, 1255, PG_CLASS];

/// The system tables that were found, by the path of their directory.
pub(super) type Catalogs<'a> = BTreeMap<&'a [u8], Catalog<'a>>;

/// The directory of each tablespace by its OID. The path includes the subdirectory for the PostgreSQL version.
pub(super) type Tablespaces = BTreeMap<u32, Vec<u8>>;

/// The system tables of one database, or the shared system tables in `global`.
#[derive(Default)]
pub(super) struct Catalog<'a> {
    /// Pairs of a table's OID and its file number, from `pg_filenode.map`.
    pub(super) files: &'a [(u32, u32)],
    /// The number and the rows of each file that looks like `pg_class` or `pg_database`.
    pub(super) rows: Vec<(u32, &'a [CatalogRow])>,
}

impl<'a> Catalog<'a> {
    /// Looks up the file number of a table in `pg_filenode.map`.
    fn mapped_file(&self, table: u32) -> Option<u32> {
        self.files.iter().find(|(oid, _)| *oid == table).map(|(_, file)| *file)
    }

    /// Returns the rows of the system table with the OID `table`.
    fn rows(&self, table: u32) -> impl Iterator<Item = &'a CatalogRow> {
        let file = self.mapped_file(table).unwrap_or(table);
        self.rows.iter().filter(move |(number, _)| *number == file).flat_map(|(_, rows)| *rows)
    }
}

/// Compares the files with what the system tables say.
pub(super) struct CatalogCheck<'c, 'a> {
    pub(super) catalogs: &'c Catalogs<'a>,
    pub(super) disk: &'c Disk<'a>,
    pub(super) directory: &'c [u8],
    /// The control file, at which all faults are reported.
    pub(super) source: &'c MemberEvidence,
    pub(super) spaces: Tablespaces,
}

impl<'a> CatalogCheck<'_, 'a> {
    fn databases(&self) -> impl Iterator<Item = &'a CatalogRow> {
        let global = self.catalogs.get(inside(self.directory, "global").as_slice());
        global.into_iter().flat_map(|global| global.rows(PG_DATABASE))
    }

    /// The directory of a database, which may be in a tablespace.
    fn directory_of(&self, database: u32) -> Option<Vec<u8>> {
        let directories = std::iter::once(inside(self.directory, "base")).chain(self.spaces.values().cloned());
        let mut directories = directories.map(|directory| inside(&directory, &database.to_string()));
        directories.find(|directory| self.disk.has_files_in(directory))
    }

    /// Checks a backup that was taken from a running server and has no manifest. A missing database is only reported as
    /// undecided, because it may have been created or dropped during the backup.
    pub(super) fn check_backup(&self, faults: &mut Faults) {
        for CatalogRow { number, name, .. } in self.databases().filter(|row| self.directory_of(row.number).is_none()) {
            let name = escaped_short(name.as_bytes());
            let message = format!(
                "database {name} has no directory, such as base/{number}; either it is missing, or the database was \
                 created or dropped during the backup"
            );
            faults.add_for(self.source, &code::POSTGRES_UNDECIDED, message);
        }
    }

    /// Checks the files of a stopped server, which must match its system tables exactly.
    pub(super) fn check(&self, faults: &mut Faults) {
        self.check_map(&inside(self.directory, "global"), faults);
        let mut missing_spaces = BTreeSet::new();
        for CatalogRow { number, name, .. } in self.databases() {
            let name = escaped_short(name.as_bytes());
            let Some(directory) = self.directory_of(*number) else {
                let message = format!(
                    "database {name} is missing: there is no directory base/{number}, and no directory for it in a \
                     tablespace"
                );
                faults.add_for(self.source, &code::POSTGRES_FOLDER, message);
                continue;
            };
            for file in ["PG_VERSION", "pg_filenode.map"].map(|file| inside(&directory, file)) {
                if self.disk.file(&file).is_none() {
                    let message = format!("database {name} cannot be opened: {} is missing", escaped_short(&file));
                    faults.add_for(self.source, &code::POSTGRES_FOLDER, message);
                }
            }
            self.check_map(&directory, faults);
            self.check_tables(*number, &directory, &mut missing_spaces, faults);
        }

        // A missing tablespace that still has its link was already reported by the check of the data directory.
        let is_linked = |space: &u32| self.disk.at(&inside(self.directory, &format!("pg_tblspc/{space}"))).is_some();
        for space in missing_spaces.iter().filter(|space| !is_linked(space)) {
            let message = format!("tablespace is missing: there is no directory or link pg_tblspc/{space}");
            faults.add_for(self.source, &code::POSTGRES_FOLDER, message);
        }
    }

    /// Checks the files of all tables in a database. Tablespaces that were not found are added to `missing_spaces`.
    fn check_tables(
        &self,
        database: u32,
        database_directory: &[u8],
        missing_spaces: &mut BTreeSet<u32>,
        faults: &mut Faults,
    ) {
        let Some(catalog) = self.catalogs.get(database_directory) else { return };
        for table in catalog.rows(PG_CLASS) {
            // The file number 0 means that the real number is in `pg_filenode.map`.
            let file = if table.number == 0 { catalog.mapped_file(table.table) } else { Some(table.number) };
            let Some(file) = file else { continue };

            let table_directory = match table.space {
                // The table is in the same tablespace as its database.
                0 => database_directory.to_vec(),
                DEFAULT_SPACE => inside(self.directory, &format!("base/{database}")),
                space => {
                    let Some(space_directory) = self.spaces.get(&space) else {
                        missing_spaces.insert(space);
                        continue;
                    };
                    inside(space_directory, &database.to_string())
                }
            };
            self.check_table(table, &inside(&table_directory, &file.to_string()), faults);
        }
    }

    /// Checks the files of the system tables that `pg_filenode.map` lists.
    fn check_map(&self, directory: &[u8], faults: &mut Faults) {
        let files = self.catalogs.get(directory).map_or(&[][..], |catalog| catalog.files);
        for (table, file) in files {
            let path = inside(directory, &file.to_string());
            let problem = match self.disk.file(&path) {
                None => "missing: there is no file",
                Some(found) if found.file.size == Some(0) && NEVER_EMPTY.contains(table) => "empty:",
                Some(_) => continue,
            };
            let message = format!("system table is {problem} {}", escaped_short(&path));
            faults.add_for(self.source, &code::POSTGRES_FOLDER, message);
        }
    }

    fn check_table(&self, table: &CatalogRow, file: &[u8], faults: &mut Faults) {
        let (name, shown) = (escaped_short(table.name.as_bytes()), escaped_short(file));

        // A table is split into files of one gigabyte, named `FILE`, `FILE.1`, `FILE.2` and so on.
        let parts = (1_u32..).map(|part| [file, format!(".{part}").as_bytes()].concat());
        let files = std::iter::once(file.to_vec()).chain(parts).map_while(|part| self.disk.file(&part));
        let sizes: Vec<u64> = files.filter_map(|found| found.file.size).collect();
        let bytes = sizes.iter().copied().fold(0, u64::saturating_add);

        // The page count in `pg_class` is normally an estimate, so a smaller file proves nothing. After VACUUM has run,
        // the files have at least that many pages. A table that is emptied later gets new files instead of shorter
        // ones. VACUUM leaves a visibility map (`FILE_vm`) behind, so that file shows whether the count is reliable.
        let visibility_map_bytes = self.disk.file(&[file, b"_vm"].concat()).and_then(|map| map.file.size);
        let is_vacuumed = visibility_map_bytes.is_some_and(|bytes| bytes > 0);
        let has_too_few_pages = is_vacuumed && bytes / PAGE_BYTES < u64::from(table.pages);

        let problem = if sizes.is_empty() {
            format!("is missing: there is no file {shown}")
        } else if bytes % PAGE_BYTES != 0 || has_too_few_pages {
            format!(
                "is truncated: {shown} has {bytes} bytes, expected at least {}",
                u64::from(table.pages).saturating_mul(PAGE_BYTES)
            )
        } else if bytes == 0 && table.is_never_empty {
            format!("is empty: {shown} has no pages")
        } else {
            return;
        };
        faults.add_for(self.source, &code::POSTGRES_FOLDER, format!("table or index {name} {problem}"));
    }
}
