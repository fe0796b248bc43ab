//! Lists the blobs of a container registry, either from a backup of its images or from a backup of its metadata.
//!
//! A blob that is stored under an ID can only be verified with both backups, because its digest is in the metadata. An
//! audit compares the two lists.

mod members;
mod tables;

pub(crate) use members::BlobLister;
