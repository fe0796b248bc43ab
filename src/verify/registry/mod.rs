//! The blobs of a registry: those that a backup of its images contains, and those that a backup of its metadata lists.
//!
//! A blob that is stored by ID can be verified only with both backups: its digest is in the metadata. An audit compares them.

mod members;
mod tables;

pub(crate) use members::BlobLister;
