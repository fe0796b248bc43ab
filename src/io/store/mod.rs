//! Writes files atomically to a directory on a disk or in an object store. Backups and stored audit results use it.
//!
//! A [`Target`] names the directory, and [`Files`] has the operations that both kinds support.

mod error;
mod files;
mod dir;
mod lock;
mod partial;
mod disk;
mod objects;
mod target;

pub use dir::Dir;
pub use error::PublishError;
pub use files::{FileState, Files, SeekableWrite, WriteContent};
pub use objects::ObjectDirectory;
pub use partial::{Leftover, PartialFile, create_partial, is_partial_name, partial_name, remove_leftovers};
pub use target::{Readers, Target};
