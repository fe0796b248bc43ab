//! Removing the compression and encryption around an archive.

pub mod age;
mod compression;
pub mod gzip_threads;
pub mod openpgp;
mod threads;
