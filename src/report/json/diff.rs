//! Writes the differences between two archives as a JSON document.

use std::io::{self, Write};

use schemars::JsonSchema;
use serde::ser::SerializeSeq as _;
use serde::{Serialize, Serializer};
use veritar_history::document::Tool;
use veritar_verify::{Difference, DifferenceCounts, Differences, Property};

use super::JsonLayout;
use super::member::MemberObject;
use crate::diff::{Compared, ComparedSides};

/// The differences between two archives, listings or receipts.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct DiffDocument<'a> {
    schema: u32,
    tool: Tool,
    /// `same`, `different`, or `undecided` if no difference was found, but not everything could be compared.
    result: &'static str,
    /// Whether an archive is damaged or incomplete, so that there may be more differences.
    damaged: bool,
    /// The name of the old side.
    old: &'a str,
    /// The name of the new side.
    new: &'a str,
    /// The number of members with each kind of change. Absent if a side is a receipt, which does not list members.
    #[serde(skip_serializing_if = "Option::is_none")]
    counts: Option<CountsObject>,
    /// The differences, sorted by path.
    #[schemars(with = "Vec<DifferenceObject<'static>>")]
    #[serde(serialize_with = "differences")]
    differences: Option<&'a Differences>,
    /// The members that one side has, in a place that the other side has not read completely. Sorted by path.
    /// Absent if a side is a receipt.
    #[schemars(with = "Vec<UnknownObject<'static>>")]
    #[serde(serialize_with = "unknown", skip_serializing_if = "Option::is_none")]
    unknown: Option<&'a Differences>,
}

#[derive(Debug, Serialize, JsonSchema)]
struct UnknownObject<'a> {
    /// The side that has the member: `old` or `new`.
    side: &'static str,
    member: MemberObject<'a>,
}

#[derive(Debug, Serialize, JsonSchema)]
struct CountsObject {
    added: u64,
    removed: u64,
    moved: u64,
    changed: u64,
    same: u64,
    /// The number of files that have the same size on both sides, but lack a digest on one of them.
    undecided: u64,
}

#[derive(Debug, Serialize, JsonSchema)]
struct DifferenceObject<'a> {
    /// `added`, `removed`, `moved` or `changed`.
    change: &'static str,
    /// The properties that differ between `old` and `new`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    properties: Vec<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    old: Option<MemberObject<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    new: Option<MemberObject<'a>>,
}

/// Writes the document.
///
/// # Errors
/// The output could not be written.
pub fn write_diff_document(out: &mut dyn Write, sides: &ComparedSides<'_>, layout: JsonLayout) -> io::Result<()> {
    let differences = if let Compared::Members(differences) = sides.compared { Some(differences) } else { None };
    let document = DiffDocument {
        schema: 1,
        tool: Tool::default(),
        result: sides.result().as_str(),
        damaged: sides.has_errors,
        old: sides.old,
        new: sides.new,
        counts: differences.map(|differences| CountsObject::of(differences.counts())),
        differences,
        unknown: differences,
    };
    layout.write(out, &document)
}

impl CountsObject {
    fn of(counts: &DifferenceCounts) -> Self {
        let DifferenceCounts { added, removed, moved, changed, same, undecided, .. } = *counts;
        Self { added, removed, moved, changed, same, undecided }
    }
}

/// Serializes the differences one at a time instead of collecting them first, because there can be millions.
fn differences<S: Serializer>(differences: &Option<&Differences>, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(differences.iter().flat_map(|differences| differences.iter()).map(SerializedDifference))
}

fn unknown<S: Serializer>(differences: &Option<&Differences>, serializer: S) -> Result<S::Ok, S::Error> {
    let mut list = serializer.serialize_seq(None)?;
    for unknown in differences.iter().flat_map(|differences| differences.unknown()) {
        let (side, member) = match &unknown {
            Difference::Removed(old) => ("old", old),
            Difference::Added(new) | Difference::Moved(_, new, _) | Difference::Changed(_, new, _) => ("new", new),
        };
        list.serialize_element(&UnknownObject { side, member: MemberObject::of(member) })?;
    }
    list.end()
}

struct SerializedDifference<'a>(Difference<'a>);

impl Serialize for SerializedDifference<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let (change, old, new, properties): (_, _, _, &[Property]) = match &self.0 {
            Difference::Added(new) => ("added", None, Some(new), &[]),
            Difference::Removed(old) => ("removed", Some(old), None, &[]),
            Difference::Moved(old, new, properties) => ("moved", Some(old), Some(new), properties),
            Difference::Changed(old, new, properties) => ("changed", Some(old), Some(new), properties),
        };
        let object = DifferenceObject {
            change,
            properties: properties.iter().map(|property| property.as_str()).collect(),
            old: old.map(MemberObject::of),
            new: new.map(MemberObject::of),
        };
        object.serialize(serializer)
    }
}
