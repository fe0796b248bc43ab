//! Describes the layers of an archive, such as encryption, compression and tar, as a JSON document.
//!
//! ```json
//! { "schema": 1, "tool": {"name": "veritar", "version": "…"}, "source": "…", "bytes": 0, "digests": {},
//!   "layers": [ {"format": "gzip", "integrity": "verified", "encrypted": false, "input_bytes": 0, "output_bytes": 0,
//!                "ratio": 1.0, "details": {}},
//!               {"format": "tar", "input_bytes": 0, "members": 0, "accounts": { … },
//!                "end_marker": "whole|short|missing"} ],
//!   "findings": [ … ] }
//! ```
//! If the last layer is not an archive format, reading stopped before it reached the archive.

use std::collections::BTreeMap;

use serde::Serialize;
use veritar_history::document::{Accounts, Finding, Tool};
use veritar_verify::{LayerReport, ReadOutcome, WalkSummary};

use super::archive::accounts;
use crate::listing::ArchiveFile;

/// The JSON document that [`layers_document`] builds.
#[derive(Debug, Serialize)]
pub struct LayersDocument<'a> {
    schema: u32,
    tool: Tool,
    source: &'a str,
    bytes: u64,
    digests: BTreeMap<&'static str, String>,
    /// The files other than `source` that were hashed: its volumes, or the outer archive that contains it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    files: Vec<FileObject<'a>>,
    layers: Vec<LayerObject<'a>>,
    findings: Vec<Finding>,
}

#[derive(Debug, Serialize)]
struct FileObject<'a> {
    source: &'a str,
    bytes: u64,
    digests: BTreeMap<&'static str, String>,
}

/// Builds the document for an archive that was read. `files` holds additional digests of the archive and its volumes.
pub fn layers_document<'a>(outcome: &'a ReadOutcome, files: &'a [ArchiveFile]) -> LayersDocument<'a> {
    let mut digests: BTreeMap<_, _> = outcome.digests.named().collect();
    let mut other_files = Vec::new();
    for file in files {
        let file_digests = file.digests.iter().cloned();
        if file.source == outcome.archive {
            digests.extend(file_digests);
        } else {
            other_files.push(FileObject { source: &file.source, bytes: file.bytes, digests: file_digests.collect() });
        }
    }

    let mut layers: Vec<_> = outcome.layers.iter().map(LayerObject::of).collect();
    if let Some(summary) = &outcome.summary {
        layers.push(LayerObject::from_archive(summary));
    }

    LayersDocument {
        schema: 1,
        tool: Tool::default(),
        source: &outcome.archive,
        bytes: outcome.bytes,
        digests,
        files: other_files,
        layers,
        findings: outcome.all_findings().map(Finding::from).collect(),
    }
}

#[derive(Debug, Default, Serialize)]
struct LayerObject<'a> {
    format: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    integrity: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    encrypted: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    input_bytes: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    output_bytes: Option<u64>,
    /// Output bytes per input byte, rounded down to two decimals.
    #[serde(skip_serializing_if = "Option::is_none")]
    ratio: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    details: Option<BTreeMap<&'static str, &'a str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    members: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    accounts: Option<Accounts>,
    #[serde(skip_serializing_if = "Option::is_none")]
    end_marker: Option<&'static str>,
}

impl<'a> LayerObject<'a> {
    fn of(layer: &'a LayerReport) -> Self {
        let percent = layer.ratio_percent().and_then(|percent| u32::try_from(percent).ok());
        Self {
            format: layer.format.as_str(),
            integrity: Some(layer.integrity.as_str()),
            encrypted: Some(layer.encrypted),
            input_bytes: layer.sizes().map(|(input, _)| input),
            output_bytes: layer.sizes().map(|(_, output)| output),
            ratio: percent.map(|percent| f64::from(percent) / 100.0),
            details: Some(layer.details.iter().map(|(name, value)| (*name, value.as_str())).collect()),
            ..Self::default()
        }
    }

    fn from_archive(summary: &WalkSummary) -> Self {
        Self {
            format: summary.format.as_str(),
            input_bytes: Some(summary.counts.total_bytes()),
            members: Some(summary.counts.members),
            accounts: Some(accounts(summary.counts)),
            end_marker: Some(summary.end_marker.as_str()),
            ..Self::default()
        }
    }
}
