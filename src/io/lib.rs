//! Reads and writes files, pipes and object stores.
//!
//! This crate is internal and may change in any release. The stable interface is the crate `veritar`.
//!
//! - An [`ArchivePath`] says where an archive or directory is: on a disk, in an object store, or on standard input. It
//!   can list a directory and name the *sidecar files* of an archive, such as its receipt or checksum file. Other
//!   crates can therefore treat all locations alike.
//! - A [`Source`] is a stream of bytes that is read once. It lends its next bytes without a copy, and hands out larger
//!   pieces as shared [`Chunk`]s. [`open_file`] and [`Object`] create sources, and so does [`MemorySource`].
//! - [`ReadAt`] reads in any order, which repairs need.
//! - [`store`] writes files atomically, on a disk or in an object store.
//! - [`process`] runs other programs, and keeps secrets out of their messages.
//!
//! A short read means that the input has ended. Only real failures of the disk or network are errors.
//!
//! # Example
//!
//! ```
//! use veritar_io::{MemorySource, Source};
//!
//! let mut source = MemorySource::new(&b"header and payload"[..]);
//!
//! // Peeking does not consume anything.
//! assert!(source.peek(6)?.starts_with(b"header"));
//! source.skip(11)?;
//!
//! let chunk = source.take(100)?.expect("seven bytes are left");
//! assert_eq!(&chunk.bytes[..], b"payload");
//! assert!(source.take(100)?.is_none());
//! # Ok::<(), std::io::Error>(())
//! ```
//!
//! # Design
//!
//! - Regular files are mapped into memory. If a mapped file is truncated, reading it raises SIGBUS. A signal handler
//!   then replaces the missing pages with zeros, and [`Source::check_unchanged`] fails.
//! - Objects are read in ranges ahead of the reader. Every request is pinned to the ETag of the object, so an object
//!   that is replaced meanwhile gives an error instead of mixed content. Only HTTP uses asynchronous code.
//! - Without the feature `object-store`, [`ObjectUrl`] is a type without values. Other crates therefore need no
//!   conditional code.
//! - A [`StoredObject`] keeps the listing in which it was found. The listing shows which sidecar files exist, so no
//!   request is sent for a missing one. If the object has been replaced since the listing, the object and its sidecar
//!   files are requested again.

mod checksums;
#[cfg(feature = "http")]
pub mod http;
mod mounts;
mod parallel;
mod path;
pub mod platform;
pub mod process;
mod sha1;
mod sha256;
mod source;
mod spool;
mod cleared;
pub mod store;
mod whole_file;

pub use checksums::{ChecksumAlgorithms, ChecksumHasher};
pub use cleared::cleared_on_drop;
#[cfg(feature = "http")]
pub use http::tls::tls_provider;
pub use mounts::{MOUNT_TABLE, Mount, decode_mount_path, is_on_spinning_disk};
pub use parallel::{map_in_parallel, run_in_parallel};
pub use path::{
    ArchivePath, Child, StoredObject, absolute_spellings, file_version, hash_absent_file, hash_file_times,
    hash_file_times_if_exists, read_up_to, remember_directories, resolved_directory,
};
pub use sha1::Sha1;
pub use sha256::{LaneGain, Sha256};
pub use source::{
    BackgroundFold, BufferPool, BufferedSource, CHUNK_BYTES, Chunk, ChunkSender, ChunkStream, ConsumerThread,
    JoinedThread, MappedFile, MemorySource, Object, ObjectInfo, ObjectLock, ObjectLockMode, ObjectUrl, PooledBuffer,
    ReadAhead, ReadAt, ReaderStream, STORE_WARNINGS, Scratch, SizedFile, Source, SourceReader, SplitSource, Upload,
    chunk_channel, for_each_warm_piece, is_in_cold_storage, leading_zeros, modified_time, open_file, prefetch,
    touch_pages, whole_content, zeros,
};
pub use spool::{Spool, SpooledPiece};
pub use whole_file::{
    LimitedReader, OnExisting, directory_of, partial_file, publish_file, read_whole, sync_name, too_large,
};
