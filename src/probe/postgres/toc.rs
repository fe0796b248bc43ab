//! The probe `postgres-toc` reads `toc.dat`, the table of contents of `pg_dump --format tar`
//! (`src/bin/pg_dump/pg_backup_archiver.c`). It names the data file of each table, and the probe turns these names into
//! a list of required files.
//!
//! *Large objects* are binary values that PostgreSQL stores outside of tables. Each has a number (OID) and its own file
//! in the dump. A second probe reads the list of those files.

use std::borrow::Cow;

use veritar_core::{TableSize, TableSizes, base_name, code};

use super::dump_head::{DumpHeader, FORMAT_TAR, Fields, TocEntry, TocError};
use crate::checksums::{ChecksumList, FileTable};
use crate::content_buffer::check_whole;
use crate::evidence::Evidence;
use crate::kind::ProbeKind;
use crate::restored::{DumpObjects, NO_DEFINITIONS};
use crate::result::ProbeResult;
use crate::sql_dump::ShellCommands;

pub(crate) static KIND: ProbeKind = ProbeKind {
    name: "postgres-toc",
    about: "checks the table of contents of a dump written by `pg_dump --format tar`. A `[[checksums]]` rule then \
            checks that the listed data files exist",
    facts: &[
        ("database", "name of the database"),
        ("server-version", "version of the server"),
        ("dump-version", "version of `pg_dump`"),
        ("entries", "number of entries in the table of contents, such as tables, indexes and functions"),
        ("data-files", "number of data files"),
    ],
    ..ProbeKind::new(|input| {
        let directory = directory_prefix(input.path);
        check_whole(input, move |bytes, result| check(&directory, bytes, result))
    })
};

/// Returns the directory part of `path`, including its final slash.
fn directory_prefix(path: &[u8]) -> Vec<u8> {
    let name = base_name(path);
    path.strip_suffix(name).unwrap_or_default().to_vec()
}

fn check(directory: &[u8], bytes: &[u8], result: &mut ProbeResult) {
    match Toc::read(bytes).unwrap_or_else(|| Err(TocError::Damaged("it is truncated".to_owned()))) {
        Ok(toc) => {
            toc.header.add_facts(result);
            toc.restored.report(result);
            if result.lacks_definitions {
                result.add_fault(&code::DUMP_NO_DEFINITIONS, None, NO_DEFINITIONS);
            }
            result.tables = Some(Box::new(toc.tables));
            toc.shell_commands.report(result);
            result.add_fact("data-files", toc.files.len().to_string());
            let list = ChecksumList { is_ordered: true, ..required_files(directory, toc.files) };
            result.evidence.push(Evidence::Checksums(Box::new(list)));
        }
        Err(error) => {
            let (code, message) = error.into_fault();
            result.add_fault(code, None, message);
        }
    }
}

/// The probe for a list of large objects, in which each line has an OID and a file name.
pub(crate) static LARGE_OBJECTS: ProbeKind = ProbeKind {
    name: "postgres-large-objects",
    about: "checks the file that lists the large objects in a dump written by `pg_dump --format tar`. Each large \
            object is stored in a file of its own. A `[[checksums]]` rule then checks that these files exist",
    ..ProbeKind::new(|input| {
        let directory = directory_prefix(input.path);
        check_whole(input, move |bytes, result| check_large_objects(&directory, bytes, result))
    })
};

fn check_large_objects(directory: &[u8], bytes: &[u8], result: &mut ProbeResult) {
    let lines = bytes.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
    let names: Option<Vec<&[u8]>> = lines.map(|line| line.splitn(2, |byte| *byte == b' ').nth(1)).collect();
    match names {
        Some(names) => result.evidence.push(Evidence::Checksums(Box::new(required_files(directory, names)))),
        None => result.add_fault(&code::POSTGRES_TOC, None, "damaged list of large objects".to_owned()),
    }
}

/// Returns a list that requires these files to exist in `directory`.
fn required_files(directory: &[u8], names: impl IntoIterator<Item = impl AsRef<[u8]>>) -> ChecksumList {
    let mut files = FileTable::default();
    for name in names {
        files.add(&[directory, name.as_ref()].concat(), None, 0, []);
    }

    // `pg_dump --format directory` compresses its files, but lists them without the suffix of the compression.
    let optional_suffixes = &[".gz", ".zst", ".lz4"];
    ChecksumList { files, optional_suffixes, ..ChecksumList::default() }
}

struct Toc<'t> {
    header: DumpHeader<'t>,
    files: Vec<Cow<'t, [u8]>>,
    restored: DumpObjects,
    tables: TableSizes,
    shell_commands: ShellCommands,
}

impl<'t> Toc<'t> {
    /// Returns `None` if the content ends too early, and an error if the header is invalid.
    fn read(bytes: &'t [u8]) -> Option<Result<Self, TocError>> {
        let mut fields = Fields { rest: bytes };
        let header = match DumpHeader::read(&mut fields, FORMAT_TAR)? {
            Ok(header) => header,
            Err(problem) => return Some(Err(problem)),
        };
        let mut files = Vec::new();
        let mut tables = TableSizes::default();
        let mut restored = DumpObjects::default();
        let mut shell_commands = ShellCommands::default();
        for _ in 0..header.entries {
            let entry = TocEntry::read(&mut fields, header.version)?;
            entry.add_to(&mut restored);
            entry.find_shell_commands(&mut shell_commands);
            // Assume that there are rows. The sizes of the data files later show whether that is true.
            restored.has_rows |= entry.kind == b"TABLE DATA";
            let file = fields.text()?.filter(|name| !name.is_empty());
            if let Some(table) = entry.table() {
                tables.add(TableSize { file: file.map(|name| String::from_utf8_lossy(name).into_owned()), ..table });
            }
            // The entry for large objects names a file that does not exist. The dump has a `blobs….toc` instead, which
            // lists the files of the large objects.
            if entry.kind != b"BLOBS" {
                files.extend(file.map(Cow::Borrowed));
            } else if header.version < 16 {
                files.push(Cow::Borrowed(&b"blobs.toc"[..]));
            } else {
                files.push(Cow::Owned(format!("blobs_{}.toc", entry.number).into_bytes()));
            }
        }
        Some(Ok(Self { header, files, restored, tables, shell_commands }))
    }
}
