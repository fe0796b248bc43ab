//! Takes the census of a backup: bounded totals for its main directories, inner archives, databases and tables.

mod items;
mod place;
mod database;
mod fingerprint;
mod gaps;
mod names;
mod objects;
mod paths;
mod period;
mod profile;
mod roles;
mod scrambled;
mod selection;
mod sketch;
mod summary;
mod taker;
mod top_directory;

pub use database::DatabaseSize;
pub(crate) use gaps::ItemKey;
pub use items::{Census, Item, ItemKind, Unreadable};
pub(crate) use items::{LOST_FACTOR, Naming, Rank, is_zero};
pub(crate) use names::{is_archive_name, stable_file_name, stable_name};
pub(crate) use objects::repository_name;
pub use objects::{ObjectKind, SwarmCounts, TagCounts};
pub(crate) use paths::{ancestors, inside, is_inside};
pub(crate) use place::joined;
pub use place::{is_volatile_database_path, is_volatile_path, stable_path};
pub use profile::{
    EssentialFile, Essentials, FileVersion, HashedPath, Overlap, Profile, ProfileDirectory, ProfileLink, ProfileTaker,
    Sample, SampledFile,
};
pub use scrambled::{SCRAMBLED_TEST_BYTES, is_scrambled};
pub(crate) use sketch::{Sketch, long_hash, short_hash};
pub use taker::CensusTaker;
pub use top_directory::{SharedDirectory, TopDirectory, UcpDirectory};
