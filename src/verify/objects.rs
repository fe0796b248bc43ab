//! Packs a folder of an object store as a tar, with the directories that the names of its objects imply.

use std::io::{self, BufWriter, Read as _, Write};

use crate::folder::ExcludedPaths;
use veritar_archive::tar::write::write_header;
use veritar_archive::{PackError, PackSummary, TarWriter};
use veritar_core::{Entry, EntryKind, Timestamp};
use veritar_io::{ArchivePath, SourceReader, StoredObject, map_in_parallel};

/// Objects up to this size are read several at a time: most of the time, they wait for an answer.
const SMALL_BYTES: u64 = 1 << 20;
const SMALL_AT_A_TIME: usize = 32;

/// Writes everything in `folder` but `others` to `out`, below the path `prefix`.
pub(crate) fn pack_objects(
    folder: &StoredObject,
    prefix: &[u8],
    others: &[ArchivePath],
    excluded: &ExcludedPaths<'_>,
    out: &mut dyn Write,
) -> Result<PackSummary, PackError> {
    let read_error = |path: &str, error| PackError::Read { path: path.into(), operation: "read", error };
    let mut objects = folder.below().map_err(|error| read_error("", error))?;
    objects
        .retain(|(_, object)| !others.iter().any(|other| matches!(other, ArchivePath::Object(one) if one == object)));
    objects.retain(|(path, _)| !excluded.contains(path.as_bytes()));
    let mut tar = Tar { out: TarWriter::new(BufWriter::with_capacity(256 << 10, out)), folder: Vec::new() };
    let size = |object: &StoredObject| object.info.as_ref().map_or(0, |info| info.bytes);
    let mut left = objects.as_slice();
    while let Some((first, after)) = left.split_first() {
        let small = left.iter().take(SMALL_AT_A_TIME).take_while(|(_, object)| size(object) <= SMALL_BYTES).count();
        if small == 0 {
            let (path, object) = first;
            tar.begin(prefix, path, object)?;
            let source = object.open().0.map_err(|error| read_error(path, error))?.open().source;
            tar.content(&mut SourceReader(source), size(object)).map_err(|error| read_error(path, error))?;
            left = after;
            continue;
        }
        let (now, later) = left.split_at_checked(small).unwrap_or((left, &[]));
        let read = |object: &StoredObject| {
            let mut content = Vec::new();
            SourceReader(object.open().0?.open().source).read_to_end(&mut content).map(|_| content)
        };
        let contents = map_in_parallel(now, SMALL_AT_A_TIME, |(_, object)| read(object));
        for ((path, object), content) in now.iter().zip(contents) {
            let content = content.map_err(|error| read_error(path, error))?;
            tar.begin(prefix, path, object)?;
            tar.content(&mut content.as_slice(), size(object)).map_err(|error| read_error(path, error))?;
        }
        left = later;
    }
    tar.out.end_archive().and_then(|()| tar.out.flush()).map_err(PackError::Write)?;
    Ok(PackSummary::default())
}

/// A tar that is being written.
struct Tar<'o> {
    out: TarWriter<BufWriter<&'o mut dyn Write>>,
    /// The last directory, with a slash at its end.
    folder: Vec<u8>,
}

impl Tar<'_> {
    /// Writes the header of an object, and those of new directories above it.
    fn begin(&mut self, prefix: &[u8], path: &str, object: &StoredObject) -> Result<(), PackError> {
        let slash: &[u8] = if prefix.is_empty() { b"" } else { b"/" };
        let path = [prefix, slash, path.as_bytes()].concat();
        for (index, _) in path.iter().enumerate().filter(|(_, byte)| **byte == b'/') {
            let folder = path.get(..=index).unwrap_or_default();
            if !self.folder.starts_with(folder) {
                self.header(Entry { mode: 0o700, ..Entry::new(folder, EntryKind::Directory) })?;
                self.folder = folder.to_vec();
            }
        }
        // Some programs write an empty object for a directory.
        if path.ends_with(b"/") {
            return Ok(());
        }
        let info = object.info.as_ref();
        let mtime = Timestamp { seconds: info.and_then(|info| info.modified).unwrap_or_default(), nanoseconds: 0 };
        let size = info.map_or(0, |info| info.bytes);
        self.header(Entry { size, mode: 0o600, mtime, ..Entry::new(&path, EntryKind::File) })
    }

    fn header(&mut self, fields: Entry<'_>) -> Result<(), PackError> {
        let mut header = Vec::new();
        write_header(&fields, &mut header).map_err(|error| PackError::Header { path: fields.path.to_vec(), error })?;
        self.out.write_all(&header).map_err(PackError::Write)
    }

    /// Copies exactly `size` bytes, because the header says so.
    fn content(&mut self, content: &mut dyn io::Read, size: u64) -> io::Result<()> {
        let copied = self.out.write_with(|out| io::copy(&mut content.take(size), out))?;
        if copied < size {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        self.out.end_member()
    }
}
