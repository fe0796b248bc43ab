//! Audits the backups of Docker clusters. `ordinary` checks the series of each part, and this module adds what only a
//! comparison of the parts can show.
//!
//! ```text
//! records ──► clusters, registries ──► copies, succession ──► parts ──► selection ──► checks ──► set
//!             one list for each        one series for         checked   one archive    │
//!             cluster                  each job               series    for each part  archives, images,
//!                                                                                      spares, restore, points
//! ```

mod archives;
mod checks;
mod clusters;
mod copies;
mod findings;
mod images;
mod names;
mod parts;
mod points;
mod registries;
mod restore;
mod selection;
mod set;
mod spares;
mod succession;

pub(crate) use checks::check_clusters;
pub(crate) use clusters::{Cluster, clusters};
pub use set::BackupSet;
