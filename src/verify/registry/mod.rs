//! Lists the blobs of a container registry, either from a backup of its images or from a backup of its metadata.
//!
//! A registry stores a blob either under its digest or under an ID. In the second case, only the metadata records the
//! digest, so both backups are needed to verify the blob. An audit compares the two lists.

mod members;
mod tables;

pub(crate) use members::BlobLister;
