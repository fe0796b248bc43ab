//! Defines the JSON documents of extractions, repairs and listings. The rules of [`veritar_history::document`] apply.

mod extraction;
mod listing;
mod repair;

pub use extraction::{ExtractionReport, ExtractionStatus, SalvageReport};
pub use listing::MemberLine;
pub use repair::{MemberCondition, RepairGap, RepairMethod, RepairReport, RepairStatus, RepairedMember};
