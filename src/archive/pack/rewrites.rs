//! Finds the files that were rewritten while they were read, so that the archive has a mixture of two states.
//!
//! A new modification time does not show that, because appending to a file leaves the part that was read intact.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;

use crc_fast::{CrcAlgorithm, Digest};
use rustix::fs::{AtFlags, Dir, Mode};

use super::output::BUFFER_BYTES;
use crate::tar::Region;

/// The first file of InnoDB's system tablespace, which marks the data directory of MySQL or MariaDB.
pub(super) const INNODB_FILE: &str = "ibdata1";

/// The redo log of MariaDB, and of MySQL before 8.0.30.
const INNODB_LOGS: [&str; 2] = ["ib_logfile0", "ib_logfile1"];

/// Later versions of MySQL keep the files of the redo log here.
const INNODB_LOG_DIRECTORY: &str = "#innodb_redo";

/// The content of a file as the archive has it.
pub(super) struct PackedContent {
    pub(super) regions: Vec<Region>,
    pub(super) checksum: u64,
}

pub(super) fn new_checksum() -> Digest {
    Digest::new(CrcAlgorithm::Crc32Iscsi)
}

impl PackedContent {
    /// Reads the packed regions of `file` again, and returns whether they still have this content.
    pub(super) fn is_still_in(&self, file: &File) -> io::Result<bool> {
        let mut checksum = new_checksum();
        let mut buffer = vec![0; BUFFER_BYTES];
        for region in &self.regions {
            let end = region.offset + region.bytes;
            for offset in (region.offset..end).step_by(BUFFER_BYTES) {
                let length = usize::try_from(end - offset).map_or(BUFFER_BYTES, |rest| rest.min(BUFFER_BYTES));
                match file.read_exact_at(&mut buffer[..length], offset) {
                    Ok(()) => checksum.update(&buffer[..length]),
                    Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(false),
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(checksum.finalize() == self.checksum)
    }
}

/// The modification times of the files that an InnoDB server changes with every write. Its files only fit together if
/// the server has written nothing between the first and the last of them.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct InnodbTimes(Vec<Option<(i128, i128)>>);

impl InnodbTimes {
    pub(super) fn of(directory: &File) -> Self {
        let time_of = |parent: &File, name: &[u8]| {
            let status = rustix::fs::statat(parent, name, AtFlags::empty()).ok()?;
            Some((status.st_mtime.into(), status.st_mtime_nsec.into()))
        };
        let names = INNODB_LOGS.iter().chain([&INNODB_FILE]);
        let mut times: Vec<_> = names.map(|name| time_of(directory, name.as_bytes())).collect();

        if let Ok(logs) = rustix::fs::openat(directory, INNODB_LOG_DIRECTORY, super::OPEN_DIRECTORY, Mode::empty()) {
            let logs = File::from(logs);
            let entries = Dir::read_from(&logs).into_iter().flatten().map_while(Result::ok);
            let files = entries.filter(|entry| !entry.file_name().to_bytes().starts_with(b"."));
            times.push(files.filter_map(|entry| time_of(&logs, entry.file_name().to_bytes())).max());
        }
        Self(times)
    }
}
