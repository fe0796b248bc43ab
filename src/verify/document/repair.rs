//! Defines the report of `veritar repair --format json`.
//!
//! The doc comments of these types become the descriptions in the published schema.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use veritar_history::document::{Finding, TextOrBytes, Tool};

/// The result of a repair.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct RepairReport {
    /// The version of this format.
    pub schema: u32,
    /// The program that wrote the report.
    pub tool: Tool,
    /// The result.
    pub status: RepairStatus,
    /// One sentence that describes what was done.
    pub summary: String,
    /// The damaged archive.
    pub source: String,
    /// The new file, if one was written.
    pub output: Option<String>,
    /// How the new file was made.
    pub method: Option<RepairMethod>,
    /// The file that lists the members of the new archive, if one was written.
    pub member_list: Option<String>,
    /// The errors in the damaged archive.
    pub damage: Vec<Finding>,
    /// The errors that the verification of the new file found.
    pub errors: Vec<Finding>,
    /// Messages that explain the result, such as why a better method did not work.
    pub notes: Vec<String>,
    /// The members of a new archive, in their order. Empty if the original file was restored.
    pub members: Vec<RepairedMember>,
    /// The places where members may be missing.
    pub gaps: Vec<RepairGap>,
    /// The members that are in a listing but were not found in the archive.
    pub missing: Vec<TextOrBytes<'static>>,
}

/// The result of a repair.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RepairStatus {
    /// No damage was found, and nothing was written.
    Intact,
    /// The new file is proved to contain every member.
    Repaired,
    /// No data is known to be lost, but there is no proof that the new file is complete.
    ProbablyRepaired,
    /// Members are unproved, damaged or missing.
    Salvaged,
    /// Nothing was written.
    NotRepaired,
}

/// How a new file was made.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RepairMethod {
    /// Damaged blocks were rebuilt from PAR2 files.
    Par2,
    /// The start of an encrypted archive was restored from its receipt.
    Receipt,
    /// Text around the data was removed, or a conversion was undone.
    Undo,
    /// A single flipped bit was corrected.
    FlippedBit,
    /// The members that could be read were written to a new archive.
    NewArchive,
}

/// A member of a new archive.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct RepairedMember {
    /// The path of the member in the new archive.
    pub path: TextOrBytes<'static>,
    /// The path in the damaged archive, if the member was renamed because a better copy has the same path.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub original_path: Option<TextOrBytes<'static>>,
    /// The type of the member, as in listings.
    pub kind: String,
    /// How well the evidence supports the content of the member.
    pub condition: MemberCondition,
    /// Whether the damage is only suspected. The condition is then `damaged`, although there is no proof.
    pub suspect: bool,
    /// The number of bytes that are missing from the end of the member.
    pub lost_bytes: u64,
}

/// The evidence for the content of a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum MemberCondition {
    /// A checksum or a digest confirms the content, and nothing contradicts that.
    Proved,
    /// Nothing confirms the content, and nothing points to damage.
    Unproved,
    /// Some bytes of the member are lost or wrong, or probably wrong.
    Damaged,
}

/// A place in a new archive where members may be missing.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct RepairGap {
    /// The member before the gap, unless the gap is at the start.
    pub after: Option<TextOrBytes<'static>>,
    /// The member after the gap, unless the gap is at the end.
    pub before: Option<TextOrBytes<'static>>,
}
