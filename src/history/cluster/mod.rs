//! Tells from the record of an archive which part of which product it backs up.

mod product;
mod record;
pub mod registry_origin;

pub use crate::part::PartKind;
pub use product::{Orchestrator, ProductImage, SWARM_LOCK};
pub use record::{AuditedArchive, doubts_only_completeness, irregular_end};
