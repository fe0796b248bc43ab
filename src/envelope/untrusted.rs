//! Decides which findings and layer reports remain once all layers are closed.
//!
//! If an encrypted layer fails its authentication, its content may come from an attacker. Nothing that was found inside
//! it is reported. Even the kind of decryption error stays hidden, because an attacker could use it as an oracle.

use veritar_core::{Depth, Finding, code};

use crate::layer_report::{Integrity, LayerReport};

/// Removes the reports and findings from inside a layer that failed its authentication. Also removes findings that are
/// only a consequence of a failure in an outer layer.
///
/// Returns false if a layer failed its authentication, so that all of its content was discarded.
pub fn discard_untrusted(layers: &mut Vec<LayerReport>, findings: &mut Vec<Finding>) -> bool {
    let failed = || layers.iter().filter(|layer| layer.integrity == Integrity::Failed);
    let forged_depth = failed().filter(|layer| layer.authenticated).map(|layer| layer.depth).min();
    let damaged_depth = failed().filter(|layer| !layer.authenticated).map(|layer| layer.depth).min();
    let stopped_depth = layers.iter().filter(|layer| is_stopped(layer)).map(|layer| layer.depth).min();

    if let Some(depth) = damaged_depth {
        discard_consequences_of_damage(depth, findings);
    }
    if let Some(depth) = stopped_depth {
        discard_consequences_of_stop(depth, layers, findings);
    }
    if let Some(depth) = forged_depth {
        // Even the formats of inner layers are dropped, because they would show an attacker how far decryption got.
        findings.retain(|finding| finding.location.depth <= depth);
        layers.retain(|layer| layer.depth <= depth);
    }
    forged_depth.is_none()
}

/// Removes the findings which say that nothing was recognised inside the damaged layer at `depth`.
fn discard_consequences_of_damage(depth: Depth, findings: &mut Vec<Finding>) {
    let consequences = [&code::SOURCE_EMPTY, &code::SOURCE_UNRECOGNISED, &code::TAR_NO_MEMBERS];
    findings.retain(|finding| finding.location.depth <= depth || !consequences.contains(&finding.code));
}

/// Whether a layer stopped at a limit or at an unsupported feature.
fn is_stopped(layer: &LayerReport) -> bool {
    let stop_codes = [&code::LIMIT_REACHED, &code::WRAPPER_UNSUPPORTED];
    layer.findings.iter().any(|finding| stop_codes.contains(&finding.code))
}

/// Removes the findings which say that the content of the stopped layer at `depth` is truncated or empty. An inner
/// layer that had such a finding becomes unchecked.
fn discard_consequences_of_stop(depth: Depth, layers: &mut [LayerReport], findings: &mut Vec<Finding>) {
    let consequences = [
        &code::TAR_TRUNCATED,
        &code::TAR_NEXT_VOLUME,
        &code::TAR_END_MISSING,
        &code::TAR_END_SHORT,
        &code::TAR_PARTIAL_BLOCK,
        &code::TAR_EXTENSION_ORPHAN,
        &code::CPIO_TRUNCATED,
        &code::CPIO_PARTIAL,
        &code::GZIP_TRUNCATED,
        &code::COMPRESSED_TRUNCATED,
        &code::OPENPGP_TRUNCATED,
        &code::OPENSSL_TRUNCATED,
        &code::OPENSSL_DAMAGED,
        &code::AGE_TRUNCATED,
        // age cannot tell an incomplete chunk from a changed one.
        &code::AGE_INTEGRITY,
        &code::SOURCE_EMPTY,
        &code::SOURCE_UNRECOGNISED,
        &code::TAR_NO_MEMBERS,
        &code::MANGLED_ZEROS,
    ];
    let is_consequence = |finding: &Finding| finding.location.depth > depth && consequences.contains(&finding.code);
    findings.retain(|finding| !is_consequence(finding));
    for layer in layers.iter_mut().filter(|layer| layer.findings.iter().any(is_consequence)) {
        layer.findings.retain(|finding| !is_consequence(finding));
        layer.integrity = Integrity::Unchecked;
    }
}

/// Whether every layer gave all of its content.
pub fn is_complete(layers: &[LayerReport]) -> bool {
    !layers.iter().any(|layer| layer.integrity == Integrity::Unchecked || is_cut_short(layer))
}

/// Whether a layer has a finding after which content is missing.
pub(crate) fn is_cut_short(layer: &LayerReport) -> bool {
    let codes = [
        &code::GZIP_TRUNCATED,
        &code::GZIP_CORRUPT,
        &code::GZIP_HEADER,
        &code::COMPRESSED_TRUNCATED,
        &code::COMPRESSED_CORRUPT,
        &code::WRAPPER_UNSUPPORTED,
        &code::OPENPGP_TRUNCATED,
        &code::OPENPGP_MALFORMED,
        &code::OPENSSL_TRUNCATED,
        &code::OPENSSL_DAMAGED,
        &code::AGE_TRUNCATED,
        &code::AGE_MALFORMED,
        &code::AGE_INTEGRITY,
        &code::LIMIT_REACHED,
    ];
    layer.findings.iter().any(|finding| codes.contains(&finding.code))
}
