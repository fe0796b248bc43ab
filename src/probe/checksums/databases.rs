//! Compares the databases and tables that a PostgreSQL server has with the files that are there for them.

use std::collections::{BTreeMap, BTreeSet};

use veritar_core::{code, escaped_short};

use super::comparison::Faults;
use super::disk::{Disk, inside};
use crate::evidence::MemberEvidence;
use crate::postgres::CatalogRow;

pub(super) const PAGE_BYTES: u64 = 8_192;

/// The numbers of system tables and tablespaces.
const DATABASES: u32 = 1262;
const TABLES: u32 = 1259;
const DEFAULT_SPACE: u32 = 1663;
/// System tables that have rows in every server: databases, roles and tablespaces; types, columns, functions and tables.
const NEVER_EMPTY: [u32; 7] = [DATABASES, 1260, 1213, 1247, 1249, 1255, TABLES];

/// The system tables in each folder.
pub(super) type Catalogs<'a> = BTreeMap<&'a [u8], Catalog<'a>>;

/// The folders of tablespaces, by their numbers. They have one more folder in their path, for the version of PostgreSQL.
pub(super) type Tablespaces = BTreeMap<u32, Vec<u8>>;

/// The system tables of a database, or those of all in `global`.
#[derive(Default)]
pub(super) struct Catalog<'a> {
    /// The numbers of tables, and of their files.
    pub(super) files: &'a [(u32, u32)],
    /// Rows in each file that may be one of them.
    pub(super) rows: Vec<(u32, &'a [CatalogRow])>,
}

impl<'a> Catalog<'a> {
    fn rows(&self, table: u32) -> impl Iterator<Item = &'a CatalogRow> {
        let file = self.files.iter().find(|(known, _)| *known == table).map_or(table, |(_, file)| *file);
        self.rows.iter().filter(move |(number, _)| *number == file).flat_map(|(_, rows)| *rows)
    }
}

/// Compares the files with what the system tables say.
pub(super) struct CatalogCheck<'c, 'a> {
    pub(super) catalogs: &'c Catalogs<'a>,
    pub(super) disk: &'c Disk<'a>,
    pub(super) folder: &'c [u8],
    pub(super) source: &'c MemberEvidence,
    pub(super) spaces: Tablespaces,
}

impl<'a> CatalogCheck<'_, 'a> {
    fn databases(&self) -> impl Iterator<Item = &'a CatalogRow> {
        let global = self.catalogs.get(inside(self.folder, "global").as_slice());
        global.into_iter().flat_map(|global| global.rows(DATABASES))
    }

    /// The folder of a database, which may be in a tablespace.
    fn folder_of(&self, database: u32) -> Option<Vec<u8>> {
        let folders = std::iter::once(inside(self.folder, "base")).chain(self.spaces.values().cloned());
        let mut folders = folders.map(|folder| inside(&folder, &database.to_string()));
        folders.find(|folder| self.disk.has_start(&inside(folder, "")))
    }

    /// A backup without a manifest: while it was made, databases may have come and gone.
    pub(super) fn check_backup(&self, faults: &mut Faults) {
        for CatalogRow { number, name, .. } in self.databases().filter(|row| self.folder_of(row.number).is_none()) {
            let name = escaped_short(name.as_bytes());
            let message = format!(
                "database {name} has no folder, such as base/{number}: it is missing, or was created or deleted while the backup was made"
            );
            faults.add_for(self.source, &code::POSTGRES_UNDECIDED, message);
        }
    }

    /// The files of a stopped server.
    pub(super) fn check(&self, faults: &mut Faults) {
        self.check_map(&inside(self.folder, "global"), faults);
        let mut lost_spaces = BTreeSet::new();
        for CatalogRow { number, name, .. } in self.databases() {
            let name = escaped_short(name.as_bytes());
            let Some(folder) = self.folder_of(*number) else {
                let message =
                    format!("database {name} is missing: there is no folder base/{number}, nor one in a tablespace");
                faults.add_for(self.source, &code::POSTGRES_FOLDER, message);
                continue;
            };
            for file in ["PG_VERSION", "pg_filenode.map"].map(|file| inside(&folder, file)) {
                if self.disk.file(&file).is_none() {
                    let message = format!("database {name} cannot be opened: {} is missing", escaped_short(&file));
                    faults.add_for(self.source, &code::POSTGRES_FOLDER, message);
                }
            }
            self.check_map(&folder, faults);
            let catalog = self.catalogs.get(folder.as_slice());
            for table in catalog.into_iter().flat_map(|catalog| catalog.rows(TABLES)) {
                let place = match table.space {
                    0 => Some(folder.clone()),
                    DEFAULT_SPACE => Some(inside(self.folder, &format!("base/{number}"))),
                    space => self.spaces.get(&space).map(|space| inside(space, &number.to_string())),
                };
                let mapped = || catalog?.files.iter().find(|(known, _)| *known == table.table).map(|(_, file)| *file);
                let Some(file) = Some(table.number).filter(|file| *file != 0).or_else(mapped) else { continue };
                match place {
                    Some(place) => self.check_table(table, &inside(&place, &file.to_string()), faults),
                    None => drop(lost_spaces.insert(table.space)),
                }
            }
        }
        // Others are reported by their links.
        let is_linked = |space: &u32| self.disk.at(&inside(self.folder, &format!("pg_tblspc/{space}"))).is_some();
        for space in lost_spaces.iter().filter(|space| !is_linked(space)) {
            let message = format!("tablespace is missing: there is neither a folder nor a link pg_tblspc/{space}");
            faults.add_for(self.source, &code::POSTGRES_FOLDER, message);
        }
    }

    /// The files of system tables, which no other table lists.
    fn check_map(&self, folder: &[u8], faults: &mut Faults) {
        let files = self.catalogs.get(folder).map_or(&[][..], |catalog| catalog.files);
        for (table, file) in files {
            let path = inside(folder, &file.to_string());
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
        // Each gigabyte has a file of its own.
        let parts = (1_u32..).map(|part| [file, format!(".{part}").as_bytes()].concat());
        let files = std::iter::once(file.to_vec()).chain(parts).map_while(|part| self.disk.file(&part));
        let sizes: Vec<u64> = files.filter_map(|found| found.file.size).collect();
        let bytes = sizes.iter().copied().fold(0, u64::saturating_add);
        // The number of pages is an estimate. VACUUM makes it exact, and writes this map; a table that is emptied later gets new files.
        let map = self.disk.file(&[file, b"_vm"].concat()).and_then(|map| map.file.size);
        let is_counted = map.is_some_and(|bytes| bytes > 0);
        let problem = if sizes.is_empty() {
            format!("is missing: there is no file {shown}")
        } else if bytes % PAGE_BYTES != 0 || is_counted && bytes / PAGE_BYTES < table.pages.into() {
            format!(
                "was cut: {shown} has {bytes} bytes, expected at least {}",
                u64::from(table.pages).saturating_mul(PAGE_BYTES)
            )
        } else if bytes == 0 && table.is_never_empty {
            format!("is empty: {shown} has no page")
        } else {
            return;
        };
        faults.add_for(self.source, &code::POSTGRES_FOLDER, format!("table or index {name} {problem}"));
    }
}
