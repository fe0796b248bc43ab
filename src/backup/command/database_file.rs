//! Backs up an SQLite database that `--path` names directly.
//!
//! The archive is a single file, so it cannot include the log of the database (its `-wal` or `-journal` file). Instead,
//! each page in the log replaces the corresponding page of the database. The result is the file that SQLite would have
//! after recovery and a checkpoint.

use std::ffi::CString;
use std::fs::File;
use std::io::{self, Read as _, Write};
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use veritar_archive::{DatabaseFile, DatabaseLimits, DatabaseSnapshot, PackError};
use veritar_core::{Limits, escaped_path};
use veritar_io::platform;
use veritar_probe::{DatabaseLog, LogKind, LogReader};

use crate::context::BackupContext;
use crate::error::BackupError;
use crate::product::ProductReport;
use crate::product_file::write_error;

const BUFFER_BYTES: usize = 256 << 10;

/// The size of the header at the start of every SQLite database.
const SQLITE_HEADER_BYTES: u64 = 100;

/// Writes the database at `path` with its log applied.
pub(super) fn copy(path: &Path, context: &BackupContext, out: &mut dyn Write) -> Result<ProductReport, BackupError> {
    let path_bytes = path.as_os_str().as_bytes();
    let (parent, name) = open_parent(path).map_err(|error| read_error(path, &error))?;
    let snapshot = DatabaseSnapshot::take(&parent, &name, path_bytes, DatabaseLimits::default(), Some(&context.stop))?;
    let snapshot = snapshot.ok_or_else(|| BackupError::Refused(format!("{} does not exist", escaped_path(path))))?;

    let mut logs = Vec::new();
    for kind in LogKind::ALL {
        if let Some(file) = snapshot.sidecar(kind.suffix()) {
            logs.extend(read_log(path, kind, file)?);
        }
    }

    let mut report = ProductReport::default();
    match logs.as_slice() {
        [] => copy_unchanged(path, &snapshot.database, context, out)?,
        [log] => {
            copy_with_log(path, &snapshot.database, log, context, out)?;
            report.facts.push(("applied", format!("{}{}", escaped_path(path), log.kind().suffix())));
        }
        _ => return Err(refusal(path, "it has both a -wal file and a -journal file")),
    }

    // A large database is not copied into memory, so it was read later than its log. If the database changed in
    // between, the two may not match.
    let is_consistent = snapshot.is_in_memory() || snapshot.is_unchanged().map_err(|error| read_error(path, &error))?;
    if !is_consistent {
        return Err(PackError::DatabaseInUse { path: path_bytes.to_vec() }.into());
    }
    Ok(report)
}

fn open_parent(path: &Path) -> io::Result<(File, CString)> {
    let parent = veritar_io::directory_of(path);
    let parent = File::from(rustix::fs::open(parent.join("."), platform::OPEN_HANDLE, rustix::fs::Mode::empty())?);
    Ok((parent, CString::new(path.file_name().unwrap_or_default().as_bytes())?))
}

/// Reads a log file of the database. Returns `None` if SQLite would ignore the file.
fn read_log(path: &Path, kind: LogKind, file: &DatabaseFile) -> Result<Option<DatabaseLog>, BackupError> {
    let mut log = LogReader::new(kind, &Limits::default());
    let mut content = file.reader();
    let mut buffer = vec![0; BUFFER_BYTES];
    loop {
        let count = content.read(&mut buffer).map_err(|error| read_error(path, &error))?;
        if count == 0 {
            return log.finish().map_err(|_| refusal(path, &format!("its {} file is too large", kind.suffix())));
        }
        log.feed(buffer.get(..count).unwrap_or_default());
    }
}

fn copy_unchanged(
    path: &Path,
    database: &DatabaseFile,
    context: &BackupContext,
    out: &mut dyn Write,
) -> Result<(), BackupError> {
    let mut content = database.reader();
    let mut buffer = vec![0; BUFFER_BYTES];
    loop {
        context.check_stop()?;
        let count = content.read(&mut buffer).map_err(|error| read_error(path, &error))?;
        if count == 0 {
            return Ok(());
        }
        out.write_all(buffer.get(..count).unwrap_or_default()).map_err(|error| write_error(error, context))?;
    }
}

fn copy_with_log(
    path: &Path,
    database: &DatabaseFile,
    log: &DatabaseLog,
    context: &BackupContext,
    out: &mut dyn Write,
) -> Result<(), BackupError> {
    let mut header = Vec::new();
    database.reader().take(SQLITE_HEADER_BYTES).read_to_end(&mut header).map_err(|error| read_error(path, &error))?;
    if !log.has_page_size_of(&header) {
        return Err(refusal(path, &format!("its {} file has a different page size", log.kind().suffix())));
    }

    let mut content = io::BufReader::with_capacity(BUFFER_BYTES, database.reader());
    let mut out = io::BufWriter::with_capacity(BUFFER_BYTES, out);
    let mut stored = vec![0; log.page_bytes()];
    for number in 1..=log.page_count() {
        context.check_stop()?;
        // The log can make the database longer, so the last pages may be missing from the database file.
        let is_stored = match content.read_exact(&mut stored) {
            Ok(()) => true,
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => false,
            Err(error) => return Err(read_error(path, &error)),
        };

        let page = match log.page(number) {
            Some(page) => page,
            None if is_stored => &stored,
            // SQLite reserves this page for file locks and never stores data in it.
            None if number == log.lock_page() => {
                stored.fill(0);
                &stored
            }
            None => {
                let reason =
                    format!("page {number} is neither in the database nor in its {} file", log.kind().suffix());
                return Err(refusal(path, &reason));
            }
        };
        out.write_all(page).map_err(|error| write_error(error, context))?;
    }
    out.flush().map_err(|error| write_error(error, context))
}

fn read_error(path: &Path, error: &io::Error) -> BackupError {
    BackupError::Refused(format!("failed to read {}: {error}; check the disk or network share", escaped_path(path)))
}

fn refusal(path: &Path, reason: &str) -> BackupError {
    BackupError::Refused(format!(
        "cannot copy the SQLite database {}, because {reason}; back it up with `sqlite3 DATABASE \".backup FILE\"`",
        escaped_path(path)
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Extends a file as soon as the first piece of its copy is written.
    struct Extender(Option<File>);

    impl Write for Extender {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            if let Some(file) = self.0.take() {
                file.set_len(file.metadata()?.len() + 1)?;
            }
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn a_large_database_that_changes_during_its_copy_is_refused() {
        let (file, path) = tempfile::NamedTempFile::new().unwrap().into_parts();
        file.set_len(DatabaseLimits::default().memory_bytes + 1).unwrap();
        let error = copy(&path, &BackupContext::silent(), &mut Extender(Some(file))).err().unwrap();
        let expected = BackupError::from(PackError::DatabaseInUse { path: path.as_os_str().as_bytes().to_vec() });
        assert_eq!(error.to_string(), expected.to_string());
    }
}
