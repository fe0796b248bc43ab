//! Audits the backups of Docker clusters.
//!
//! ```text
//! records ──► clusters, registries ──► selection ──► checks, history, images ──► set
//! ```

mod checks;
mod clusters;
mod history;
mod images;
mod names;
mod registries;
mod selection;
mod set;

pub(crate) use checks::check_cluster;
pub(crate) use clusters::{Cluster, clusters};
pub use set::BackupSet;
