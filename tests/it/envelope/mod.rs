//! Removing the compression and encryption around an archive.

mod compression;
pub mod gzip_threads;
pub mod openpgp;
mod threads;
