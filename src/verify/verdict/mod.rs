//! Collects the findings and facts about an archive, grades them, and decides.

pub(crate) mod census;
mod certificates;
pub(crate) mod conclusion;
pub(crate) mod facts;
pub(crate) mod grading;
pub(crate) mod outcome;
pub(crate) mod policy;
pub(crate) mod relaxed;
pub(crate) mod secret_members;
pub(crate) mod without_rules;
