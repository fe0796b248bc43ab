//! Decides from two receipts alone whether the newer archive may lack data, so that retention keeps the older one.
//!
//! Lost items are found and reported by the [`Baseline`](crate::Baseline). Retention also needs this check, for what no
//! baseline has: the receipts of releases that took no census, signs of damage such as a wrong checksum, and the
//! dumps that a census leaves out.

mod database_states;
mod evidence;

pub use evidence::LossEvidence;
