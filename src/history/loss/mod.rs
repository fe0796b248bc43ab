//! Finds the data that a backup has lost since earlier backups.

mod database_states;
mod evidence;
mod undated_path;

pub use evidence::LossEvidence;
