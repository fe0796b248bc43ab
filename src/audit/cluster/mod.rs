//! Audits the backups of Docker clusters.
//!
//! ```text
//! records ──► clusters, registries ──► selection ──► checks, history, images, older ──► set
//! ```

mod checks;
mod clusters;
mod history;
mod images;
mod names;
mod older;
mod registries;
mod selection;
mod set;

pub(crate) use checks::{UnrecognisedSuccessors, check_cluster};
pub(crate) use clusters::{Cluster, clusters};
pub use set::BackupSet;
