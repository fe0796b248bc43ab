//! Defines the report of `veritar extract --format json`.
//!
//! The doc comments of these types become the descriptions in the published schema.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use veritar_history::document::{Compared, Finding, Inventory, Layer, TextOrBytes, Tool};

use super::{RepairGap, RepairMethod, RepairedMember};

/// The result of an extraction.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ExtractionReport {
    /// The version of this format.
    pub schema: u32,
    /// The program that wrote the report.
    pub tool: Tool,
    /// The result.
    pub status: ExtractionStatus,
    /// The archive.
    pub source: String,
    /// The target directory.
    pub target: String,
    /// The number of members in the target, or null if nothing was extracted.
    pub extracted: Option<Inventory>,
    /// The error that ended the extraction early, such as a full disk.
    pub error: Option<String>,
    /// The layers of the archive, outermost first. Empty if members were salvaged.
    pub layers: Vec<Layer>,
    /// The comparisons of the archive with recorded digests and signatures.
    pub compared: Vec<Compared>,
    /// The findings about the archive and its extraction.
    pub findings: Vec<Finding>,
    /// The details of the repair, if `--salvage` found damage.
    pub salvage: Option<SalvageReport>,
}

/// The result of an extraction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ExtractionStatus {
    /// Everything that was selected has been extracted.
    Extracted,
    /// The target exists, but members are missing, damaged or unproved.
    Salvaged,
    /// Nothing was extracted.
    NotExtracted,
}

/// The repair that preceded an extraction. The fields have the same meaning as in the report of a repair.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct SalvageReport {
    /// The errors in the damaged archive.
    pub damage: Vec<Finding>,
    /// How the archive was repaired.
    pub method: Option<RepairMethod>,
    /// Messages that explain the result, such as why a better method did not work.
    pub notes: Vec<String>,
    /// The file in the target that states the condition of each member.
    pub member_list: Option<String>,
    /// The directory in the target that holds the damaged files.
    pub damaged_directory: Option<String>,
    /// All salvaged members, including those that were not selected. Empty if the original archive was restored.
    pub members: Vec<RepairedMember>,
    /// The places where members may be missing.
    pub gaps: Vec<RepairGap>,
    /// The members that are in a listing but were not found in the archive.
    pub missing: Vec<TextOrBytes<'static>>,
}
