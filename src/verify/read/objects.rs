//! Packs a directory of an object store as a tar.
//!
//! A store has no real directories, so the directory members are derived from the names of the objects.

use std::io::{self, BufWriter, Read as _, Write};

use veritar_archive::tar::write::write_header;
use veritar_archive::{PackError, PackSummary, TarWriter};
use veritar_core::{Entry, EntryKind, Timestamp};
use veritar_io::{ArchivePath, SourceReader, StoredObject, map_in_parallel};

use crate::read::directory::ExcludedPaths;

/// Objects up to this size are fetched in parallel, because most of their time is spent waiting for the response.
const SMALL_BYTES: u64 = 1 << 20;
const SMALL_AT_A_TIME: usize = 32;

const WRITE_BUFFER_BYTES: usize = 256 << 10;

/// Writes the objects below `directory` to `out` as a tar, with `prefix` before each path. It leaves out the `excluded`
/// paths, and the `separate_backups` that happen to be stored in the directory.
pub(crate) fn pack_objects(
    directory: &StoredObject,
    prefix: &[u8],
    separate_backups: &[ArchivePath],
    excluded: &ExcludedPaths<'_>,
    out: &mut dyn Write,
) -> Result<PackSummary, PackError> {
    let mut objects = directory.below().map_err(|error| read_error("", error))?;
    objects.retain(|(_, object)| {
        !separate_backups.iter().any(|backup| matches!(backup, ArchivePath::Object(backup) if backup == object))
    });
    objects.retain(|(path, _)| !excluded.contains(path.as_bytes()));

    let mut tar =
        ObjectTar { out: TarWriter::new(BufWriter::with_capacity(WRITE_BUFFER_BYTES, out)), directory: Vec::new() };
    // Consecutive small objects form one run. Each large object is a run of its own.
    for run in objects.chunk_by(|(_, object), (_, next)| is_small(object) && is_small(next)) {
        match run {
            [(path, object)] if !is_small(object) => tar.add_large(prefix, path, object)?,
            small_objects => {
                for batch in small_objects.chunks(SMALL_AT_A_TIME) {
                    tar.add_small(prefix, batch)?;
                }
            }
        }
    }
    tar.out.end_archive().and_then(|()| tar.out.flush()).map_err(PackError::Write)?;
    Ok(PackSummary::default())
}

fn read_error(path: &str, error: io::Error) -> PackError {
    PackError::Read { path: path.into(), operation: "read", error }
}

fn object_bytes(object: &StoredObject) -> u64 {
    object.info.as_ref().map_or(0, |info| info.bytes)
}

fn is_small(object: &StoredObject) -> bool {
    object_bytes(object) <= SMALL_BYTES
}

fn download(object: &StoredObject) -> io::Result<Vec<u8>> {
    let mut content = Vec::new();
    open_object(object)?.read_to_end(&mut content)?;
    Ok(content)
}

fn open_object(object: &StoredObject) -> io::Result<impl io::Read> {
    let (opened, _) = object.open();
    Ok(SourceReader(opened?.open().source))
}

/// A tar that is being written.
struct ObjectTar<'o> {
    out: TarWriter<BufWriter<&'o mut dyn Write>>,
    /// The last directory whose header was written, with a trailing slash.
    directory: Vec<u8>,
}

impl ObjectTar<'_> {
    /// Streams one object into the tar.
    fn add_large(&mut self, prefix: &[u8], path: &str, object: &StoredObject) -> Result<(), PackError> {
        self.write_headers(prefix, path, object)?;
        let mut content = open_object(object).map_err(|error| read_error(path, error))?;
        self.write_content(&mut content, object_bytes(object)).map_err(|error| read_error(path, error))
    }

    /// Downloads the objects in parallel, and then writes them in order.
    fn add_small(&mut self, prefix: &[u8], batch: &[(String, StoredObject)]) -> Result<(), PackError> {
        let contents = map_in_parallel(batch, SMALL_AT_A_TIME, |(_, object)| download(object));
        for ((path, object), content) in batch.iter().zip(contents) {
            let content = content.map_err(|error| read_error(path, error))?;
            self.write_headers(prefix, path, object)?;
            self.write_content(&mut content.as_slice(), object_bytes(object))
                .map_err(|error| read_error(path, error))?;
        }
        Ok(())
    }

    /// Writes the header of an object, and those of new directories above it.
    fn write_headers(&mut self, prefix: &[u8], path: &str, object: &StoredObject) -> Result<(), PackError> {
        let slash: &[u8] = if prefix.is_empty() { b"" } else { b"/" };
        let path = [prefix, slash, path.as_bytes()].concat();
        for (index, _) in path.iter().enumerate().filter(|(_, byte)| **byte == b'/') {
            let directory = path.get(..=index).unwrap_or_default();
            // The objects are sorted by path. A directory therefore has a header already if it is the last directory
            // that was written, or one of its parents.
            if !self.directory.starts_with(directory) {
                self.write_header(Entry { mode: 0o700, ..Entry::new(directory, EntryKind::Directory) })?;
                self.directory = directory.to_vec();
            }
        }
        // Some programs write an empty object for a directory.
        if path.ends_with(b"/") {
            return Ok(());
        }
        let info = object.info.as_ref();
        let mtime = Timestamp { seconds: info.and_then(|info| info.modified).unwrap_or_default(), nanoseconds: 0 };
        let size = info.map_or(0, |info| info.bytes);
        self.write_header(Entry { size, mode: 0o600, mtime, ..Entry::new(&path, EntryKind::File) })
    }

    fn write_header(&mut self, fields: Entry<'_>) -> Result<(), PackError> {
        let mut header = Vec::new();
        write_header(&fields, &mut header).map_err(|error| PackError::Header { path: fields.path.to_vec(), error })?;
        self.out.write_all(&header).map_err(PackError::Write)
    }

    /// Copies exactly `size` bytes, which is the size that the header has already stated.
    fn write_content(&mut self, content: &mut dyn io::Read, size: u64) -> io::Result<()> {
        let copied = self.out.write_with(|out| io::copy(&mut content.take(size), out))?;
        if copied < size {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        self.out.end_member()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_object_must_have_its_listed_size() {
        let out: &mut dyn Write = &mut io::sink();
        let mut tar = ObjectTar { out: TarWriter::new(BufWriter::new(out)), directory: Vec::new() };
        assert!(tar.write_content(&mut &b"abc"[..], 3).is_ok());
        assert_eq!(tar.write_content(&mut &b"abc"[..], 4).unwrap_err().kind(), io::ErrorKind::UnexpectedEof);
    }
}
