//! Writes the layers of an archive as text, with one block for each layer, starting with the outermost.

use std::io::{self, Write};

use veritar_core::{escaped, escaped_message, escaped_path_text};
use veritar_verify::{Digests, LayerReport, ReadOutcome, WalkSummary};

use crate::listing::ArchiveFile;

/// Writes the layers of an archive that was read. `files` holds additional digests of the archive and its volumes.
///
/// # Errors
/// The output could not be written.
pub fn write_layers(out: &mut dyn Write, outcome: &ReadOutcome, files: &[ArchiveFile]) -> io::Result<()> {
    writeln!(out, "{}: {} bytes", escaped(outcome.archive.as_bytes()), outcome.bytes)?;
    for (name, digest) in Digests::named(&outcome.digests) {
        write_row(out, name, &digest)?;
    }
    for file in files {
        if file.source != outcome.archive {
            write_row(out, "file", &format!("{}, {} bytes", escaped_path_text(&file.source), file.bytes))?;
        }
        file.digests.iter().try_for_each(|(name, digest)| write_row(out, name, digest))?;
    }
    for (depth, layer) in outcome.layers.iter().enumerate() {
        write_layer(out, depth, layer)?;
    }
    match &outcome.summary {
        Some(summary) => write_archive(out, outcome.layers.len(), summary),
        None => writeln!(out, "{} unknown: no archive was reached", outcome.layers.len()),
    }
}

fn write_layer(out: &mut dyn Write, depth: usize, layer: &LayerReport) -> io::Result<()> {
    let encrypted = if layer.encrypted { ", encrypted" } else { "" };
    writeln!(out, "{depth} {}: {}{encrypted}", layer.format.as_str(), layer.integrity.as_str())?;
    match layer.sizes() {
        Some((input, output)) => {
            write_row(out, "bytes in", &input.to_string())?;
            write_row(out, "bytes out", &output.to_string())?;
            if let Some(percent) = layer.ratio_percent() {
                write_row(out, "ratio", &format!("{}.{:02}", percent / 100, percent % 100))?;
            }
        }
        None => write_row(out, "bytes out", "unknown")?,
    }
    for (name, value) in &layer.details {
        write_row(out, name, &escaped_message(value))?;
    }
    Ok(())
}

fn write_archive(out: &mut dyn Write, depth: usize, summary: &WalkSummary) -> io::Result<()> {
    writeln!(out, "{depth} {}: {} members", summary.format.as_str(), summary.counts.members)?;
    let totals = &summary.counts;
    write_row(out, "bytes in", &totals.total_bytes().to_string())?;
    write_row(out, "headers", &totals.header_bytes.to_string())?;
    write_row(out, "payload", &totals.payload_bytes.to_string())?;
    write_row(out, "padding", &totals.padding_bytes.to_string())?;
    let end_marker = match summary.end_marker.as_str() {
        // JSON keeps this older term.
        "whole" => "intact",
        state => state,
    };
    write_row(out, "end marker", &format!("{}, {end_marker}", totals.end_marker_bytes))?;
    write_row(out, "trailer", &totals.trailer_bytes.to_string())?;
    write_row(out, "lost", &totals.lost_bytes.to_string())
}

fn write_row(out: &mut dyn Write, name: &str, value: &str) -> io::Result<()> {
    writeln!(out, "    {name:<12} {value}")
}
