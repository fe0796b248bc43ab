//! Audits the backups of Docker clusters.
//!
//! ```text
//! records ──► clusters, registries ──► copies, selection
//!         ──► checks, expectations, history, images, misfits, older ──► set
//! ```

mod checks;
mod clusters;
mod copies;
mod expectations;
mod history;
mod images;
mod misfits;
mod names;
mod older;
mod registries;
mod selection;
mod set;

pub(crate) use checks::check_cluster;
pub(crate) use clusters::{Cluster, clusters};
pub(crate) use misfits::Misfit;
pub use set::BackupSet;
