//! The probe `postgres-toc`: `toc.dat` of `pg_dump --format tar` (`src/bin/pg_dump/pg_backup_archiver.c`). It names the files with the
//! rows of each table.

use std::borrow::Cow;

use veritar_core::{code, last_name};

use super::dump_head::{FORMAT_TAR, Fields, Header, TocEntry};
use crate::checksums::{ChecksumList, FileTable};
use crate::content_buffer::check_whole;
use crate::evidence::Evidence;
use crate::kind::ProbeKind;
use crate::restored::Restored;
use crate::result::ProbeResult;

pub(crate) static KIND: ProbeKind = ProbeKind {
    name: "postgres-toc",
    about: "the table of contents of `pg_dump --format tar`; [[checksums]] requires the data files that it names",
    facts: &[
        ("database", "name of the database"),
        ("server-version", "version of the server"),
        ("dump-version", "version of `pg_dump`"),
        ("entries", "number of entries, such as tables, indexes and functions"),
        ("data-files", "number of data files"),
    ],
    ..ProbeKind::new(|input| {
        let folder = folder(input.path);
        check_whole(input, move |bytes, result| check(&folder, bytes, result))
    })
};

/// The folder of the file, with a slash at its end.
fn folder(path: &[u8]) -> Vec<u8> {
    let name = last_name(path);
    path.strip_suffix(name).unwrap_or_default().to_vec()
}

fn check(folder: &[u8], bytes: &[u8], result: &mut ProbeResult) {
    match Toc::read(bytes).unwrap_or_else(|| Err("it is truncated".to_owned())) {
        Ok(toc) => {
            toc.header.add_facts(result);
            toc.restored.report(result);
            result.add_fact("data-files", toc.files.len().to_string());
            result.evidence.push(files(folder, toc.files, true));
        }
        Err(problem) => result.add_fault(&code::POSTGRES_TOC, None, format!("damaged table of contents: {problem}")),
    }
}

/// A list of large objects: the number and the file of each.
pub(crate) static LARGE_OBJECTS: ProbeKind = ProbeKind {
    name: "postgres-large-objects",
    about: "a list of large objects in a dump by `pg_dump --format tar`; [[checksums]] requires the files that it names",
    ..ProbeKind::new(|input| {
        let folder = folder(input.path);
        check_whole(input, move |bytes, result| check_large_objects(&folder, bytes, result))
    })
};

fn check_large_objects(folder: &[u8], bytes: &[u8], result: &mut ProbeResult) {
    let lines = bytes.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
    let names: Option<Vec<&[u8]>> = lines.map(|line| line.splitn(2, |byte| *byte == b' ').nth(1)).collect();
    match names {
        Some(names) => result.evidence.push(files(folder, names, false)),
        None => result.add_fault(&code::POSTGRES_TOC, None, "damaged list of large objects".to_owned()),
    }
}

/// A list that requires these files in `folder`, in this order or in any.
fn files(folder: &[u8], names: impl IntoIterator<Item = impl AsRef<[u8]>>, is_ordered: bool) -> Evidence {
    let mut files = FileTable::default();
    names.into_iter().for_each(|name| files.add(&[folder, name.as_ref()].concat(), None, 0, []));
    // `pg_dump --format directory` compresses the files that its lists name.
    let optional_suffixes = &[".gz", ".zst", ".lz4"];
    Evidence::Checksums(Box::new(ChecksumList { files, optional_suffixes, is_ordered, ..ChecksumList::default() }))
}

struct Toc<'t> {
    header: Header<'t>,
    files: Vec<Cow<'t, [u8]>>,
    restored: Restored,
}

impl<'t> Toc<'t> {
    /// `None` if the content ends too early.
    fn read(bytes: &'t [u8]) -> Option<Result<Self, String>> {
        let mut fields = Fields { rest: bytes };
        let header = match Header::read(&mut fields, FORMAT_TAR)? {
            Ok(header) => header,
            Err(problem) => return Some(Err(problem)),
        };
        let mut files = Vec::new();
        let mut restored = Restored::default();
        for _ in 0..header.entries {
            let entry = TocEntry::read(&mut fields, header.version)?;
            entry.add_to(&mut restored);
            // The comparison with the data files shows whether there are any.
            restored.has_rows |= entry.kind == b"TABLE DATA";
            let file = fields.text()?.filter(|name| !name.is_empty());
            // Large objects have files of their own, and a list of them. The file that is named here does not exist.
            files.extend(match (entry.kind == b"BLOBS", header.version) {
                (false, _) => file.map(Cow::Borrowed),
                (true, ..16) => Some(Cow::Borrowed(&b"blobs.toc"[..])),
                (true, _) => Some(Cow::Owned(format!("blobs_{}.toc", entry.number).into_bytes())),
            });
        }
        Some(Ok(Self { header, files, restored }))
    }
}
