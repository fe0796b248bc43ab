//! Defines [`SeriesFinding`], which adds to a finding what quiet audits need to know about it.

use jiff::Timestamp;
use veritar_core::Finding;

#[derive(Debug)]
pub(crate) struct SeriesFinding {
    pub(crate) finding: Finding,
    /// Whether a quiet audit leaves out this warning this time.
    pub(crate) is_muted: bool,
    /// The start of the pause of the job, if the finding reports one.
    pub(crate) pause_start: Option<Timestamp>,
}

impl From<Finding> for SeriesFinding {
    fn from(finding: Finding) -> Self {
        Self { finding, is_muted: false, pause_start: None }
    }
}
