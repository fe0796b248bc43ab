//! Reads the members of a tar, cpio or zip archive and passes them to a [`Sink`]. There is one loop for each format,
//! and all commands share it.
//!
//! A sink sees the same events in the same order, regardless of how the input is split into chunks and of the number of
//! threads.

mod compressed_rest;
mod cpio_walk;
mod damage;
mod detect;
mod file_walk;
mod leftovers;
mod pixz_index;
mod sink;
mod tar_walk;
mod volumes;
mod workers;
mod zip_walk;

pub use cpio_walk::{COMPRESSED_SEGMENT, walk_cpio};
pub use detect::{detect_non_tar, is_cpio, is_tar, no_members_finding};
pub use file_walk::walk_file;
pub use sink::{MemberAction, Segment, Sink, SkipAllSink};
pub use tar_walk::{WalkOptions, WalkSummary, walk_open_ended_tar, walk_salvaged_tar, walk_tar};
pub use volumes::{Volume, VolumeLog, join_volumes};
pub use workers::WorkerPool;
pub use zip_walk::{
    ZipEncryption, ZipPasswords, has_encrypted_member, has_zip_directory, open_zipped_snapshot, walk_zip,
};
