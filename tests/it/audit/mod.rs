//! Audits of clusters and of other series of backups, their restore steps, and rehearsals.

mod histories;
mod images;
mod ordinary;
mod packed;
mod quiet;
mod readiness;
mod rehearsals;
pub mod restore;
mod restore_extraction;
mod restore_registry;
mod restore_ucp;
mod sets;
pub mod shared;
mod vendor;
