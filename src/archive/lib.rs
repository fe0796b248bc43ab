//! Parses, walks and writes tar and cpio archives, and reads zip archives.
//!
//! This crate is internal and may change in any release. The stable interface is the crate `veritar`.
//!
//! - The module [`tar`] parses tar without any input or output, and writes headers. The library exports it.
//! - [`walk_tar`], [`walk_cpio`] and [`walk_zip`] read an archive from a source, pass each member to a [`Sink`], and
//!   return a [`WalkSummary`]. Every command reads archives through these loops, and [`walk_tar`] is the hot path of
//!   the program.
//! - [`classify`] determines what a file or member contains, and [`treatment()`] decides whether to check, reject or
//!   skip it.
//! - A backup that is not an archive, such as an SQL dump, is a [`SingleFile`]. [`walk_file`] presents it as an archive
//!   with one member.
//! - [`pack()`] writes a directory as a tar, and [`join_volumes`] joins the files of a multi-volume archive into one
//!   stream.
//! - An [`Unpacker`] writes members into a [`Staging`] directory, which becomes the target once it is complete.
//!
//! # Example
//!
//! This writes an archive with one empty file, and reads its names back.
//!
//! ```
//! use veritar_archive::tar::write::{end_marker_bytes, write_header};
//! use veritar_archive::{MemberAction, Sink, WalkOptions, walk_tar};
//! use veritar_core::{Depth, Entry, EntryKind, Limits};
//! use veritar_io::MemorySource;
//!
//! struct Names(Vec<Vec<u8>>);
//!
//! impl Sink for Names {
//!     fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
//!         self.0.push(entry.path.to_vec());
//!         MemberAction::Skip
//!     }
//! }
//!
//! let mut archive = Vec::new();
//! write_header(&Entry::new(b"notes.txt", EntryKind::File), &mut archive)?;
//! let zeros = end_marker_bytes(archive.len() as u64);
//! archive.resize(archive.len() + zeros as usize, 0);
//!
//! let mut names = Names(Vec::new());
//! let options = WalkOptions { limits: &Limits::default(), depth: Depth::default(), salvage: false };
//! walk_tar(&mut MemorySource::new(archive), options, &mut names)?;
//! assert_eq!(names.0, [b"notes.txt"]);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! # Design
//!
//! - Some archives make different programs look for the next header at different offsets. `tar/differential.rs` follows
//!   both chains of headers, and names the members that only one of them reaches. `tar/misplaced.rs` reports fields
//!   that some programs use and others ignore. A mutation test extracts randomly changed archives with GNU tar, bsdtar
//!   and Python to find more such differences.
//! - An SQLite database that is in use is packed without locks, so that its writer is never blocked. The database is
//!   read before its log, and both are read again unless the log covers every change made in between
//!   ([`DatabaseSnapshot`]). It would not be enough to check the copy afterwards, because a mixture of old and new
//!   pages can still have a valid structure.
//! - The unpacker checks each path, and hands the files to writer threads. It creates symbolic links and sets the
//!   metadata of directories at the end. It knows nothing of verdicts, so its caller decides whether to publish.

mod cpio;
mod detect;
mod pack;
pub mod tar;
mod unpack;
mod walk;
mod zip;

pub use cpio::CpioVariant;
pub use detect::{
    ContentKind, ContentOrigin, ExpectedContent, FileName, HEAD_BYTES, RDB_HEADER_BYTES, SQL_HEAD_BYTES, SingleFile,
    SqlEngine, SqlProgram, Treatment, classify, detect_sql_dump, is_postgres_dump, is_sqlite, may_start_sql_dump,
    rdb_version, treatment,
};
pub use pack::{
    ChangedFile, DatabaseFile, DatabaseLimits, DatabaseSnapshot, DiskDirectory, DiskFile, FileChange, FileStatus,
    OwnerNames, PackError, PackOptions, PackSummary, PathSelector, SQLITE_SIDECARS, TarWriter, estimate_size,
    is_sqlite_file, pack, pack_all,
};
pub use unpack::{
    INCOMPLETE_MARKER, MetadataPolicy, OwnerSource, RefusalReason, RefusedMember, Staging, TargetError, UnpackError,
    UnpackOptions, UnpackWarning, Unpacked, Unpacker, WarningCount, check_extracted_bytes, needs_privileges,
};
pub use walk::{
    COMPRESSED_SEGMENT, MemberAction, Segment, Sink, SkipAllSink, Volume, VolumeLog, WalkOptions, WalkSummary,
    WorkerPool, ZipEncryption, ZipPasswords, detect_non_tar, has_encrypted_member, has_zip_directory, is_cpio, is_tar,
    join_volumes, no_members_finding, open_zipped_snapshot, walk_cpio, walk_file, walk_open_ended_tar,
    walk_salvaged_tar, walk_tar, walk_zip,
};

// Only the tests, benchmarks and fuzz targets use these.
pub use pack::{SkipReason, SkippedFile};
pub use unpack::acl_to_binary;
pub use zip::is_damaged_or_intact_zip;
