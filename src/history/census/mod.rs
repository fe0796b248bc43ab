//! Takes the census of a backup: bounded totals for its main directories, inner archives, databases and tables.

mod items;
mod place;
mod database;
mod names;
mod profile;
mod roles;
mod selection;
mod sketch;
mod taker;

pub use database::DatabaseSize;
pub use items::{Census, Item, ItemKind, Unreadable};
pub(crate) use items::{Naming, Rank, ancestors};
pub(crate) use place::joined;
pub use place::{is_volatile_database_path, is_volatile_path, stable_path};
pub use profile::{
    EssentialFile, Essentials, FileVersion, HashedPath, Overlap, Profile, ProfileDirectory, ProfileLink, ProfileTaker,
    Sample, SampledFile,
};
pub use taker::CensusTaker;
