//! Lists the blobs of a container registry, either from a backup of its images or from a backup of its metadata.
//!
//! A registry stores a blob either under its digest or under an ID. In the second case, only the metadata records the
//! digest, so both backups are needed to verify the blob. An audit compares the two lists.
//!
//! The metadata also shows how many tags each repository has.

mod members;
mod rows;
mod tables;
mod tags;

pub(crate) use members::BlobLister;
pub use rows::{BlobReference, BlobRow, ImageRow, ImageTable, ManifestRow, TagRow, split_manifest_key};
pub(crate) use tags::TagCounter;
