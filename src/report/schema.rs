//! Generates the JSON Schemas (draft 2020-12) of rule files, reports, receipts and differences.

use schemars::generate::SchemaSettings;
use schemars::transform::RecursiveTransform;
use schemars::{JsonSchema, Schema};
use serde_json::{Value, json};
use veritar_core::EntryKind;
use veritar_core::code::{self, Severity};
use veritar_history::document::{ArchiveRecord, Receipt, Report};
use veritar_probe::PROBES;

use crate::json::{DiffDocument, DirectoryDiffDocument};

/// The schema of rule files, whose TOML is validated as JSON. The names of kinds, probes and codes come from the
/// program.
///
/// # Errors
/// Fails if `rules/schema.json` is not valid JSON, which would be a bug.
pub fn rules_schema() -> serde_json::Result<Value> {
    let mut schema: Value = serde_json::from_str(veritar_rule::RULE_SCHEMA)?;
    let enums = [
        ("kind", EntryKind::ALL.iter().map(|kind| kind.as_str()).collect::<Vec<_>>()),
        ("probe-name", PROBES.iter().map(|kind| kind.name).collect()),
        ("code", code::ALL.iter().map(|code| code.id).collect()),
        ("severity", Severity::ALL.iter().map(|severity| severity.as_str()).collect()),
    ];
    for (name, values) in enums {
        if let Some(definition) = schema.pointer_mut(&format!("/$defs/{name}")) {
            *definition = json!({ "enum": values });
        }
    }
    Ok(schema)
}

/// The schema of the JSON report, version 1. It allows unknown fields, because fields are added within a version.
pub fn report_schema() -> Value {
    schema_of::<Report<Vec<ArchiveRecord>>>()
}

/// The schema of the receipts of backups.
pub fn receipt_schema() -> Value {
    schema_of::<Receipt>()
}

/// The schema of the JSON document on differences.
pub fn diff_schema() -> Value {
    schema_of::<DiffDocument<'static>>()
}

/// The schema of the JSON document on a directory and its backup.
pub fn directory_diff_schema() -> Value {
    schema_of::<DirectoryDiffDocument<'static>>()
}

/// The schema of a `T` as it is serialized.
pub fn schema_of<T: JsonSchema>() -> Value {
    // Default values are removed. They only exist for reading older documents, and do not explain a field.
    let without_default = RecursiveTransform(|schema: &mut Schema| drop(schema.remove("default")));
    let settings = SchemaSettings::draft2020_12().for_serialize().with_transform(without_default);
    settings.into_generator().into_root_schema_for::<T>().into()
}
