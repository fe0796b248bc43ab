//! Runs `veritar extract` as a step of a rehearsal.

use std::path::Path;
use std::sync::atomic::Ordering;

use veritar_core::code::{self, Severity};
use veritar_core::{Finding, SecretProvider};
use veritar_verify::{Archive, ExtractError, ExtractOptions, Extraction, extract};

use crate::confinement::Watch;
use crate::{Failure, Rehearsal, RehearsalOptions, not_possible};

/// Extracts `archive`, and stops after a signal, when the time is up, or before the disk is full.
pub(super) fn extract_watched(
    archive: Archive,
    target: &Path,
    extracting: ExtractOptions,
    secrets: &mut dyn SecretProvider,
    options: &RehearsalOptions,
    rehearsal: &mut Rehearsal,
) -> Result<Extraction, Failure> {
    let (watch, stop) = (Watch::restoring(options, rehearsal), &extracting.stop);
    watch.check()?;
    let mut interruption = Ok(());
    let extraction = std::thread::scope(|scope| {
        scope.spawn(|| {
            while interruption.is_ok() && !stop.load(Ordering::Relaxed) {
                interruption = watch.pause();
            }
            stop.store(true, Ordering::Relaxed);
        });
        let extraction = rehearsal.step("extract", || extract(archive, target, &extracting, secrets));
        stop.store(true, Ordering::Relaxed);
        extraction
    });
    interruption?;

    let extraction = extraction.map_err(|error| match error {
        ExtractError::Limit(message) => not_possible(message),
        ExtractError::Write { .. } => Failure::InputOutput(format!("{error}; choose another --work-dir")),
        _ => Failure::InputOutput(error.to_string()),
    })?;
    let findings = &extraction.outcome.findings;
    if extraction.extracted.is_none() {
        return Err(explain(findings.iter().find(|finding| finding.severity == Severity::Error), &extraction));
    }
    if !extracting.increments.is_empty() {
        let codes = [&code::EXTRACT_CHAIN_GAP, &code::EXTRACT_CHAIN_DOUBTFUL, &code::EXTRACT_LEFT_OUT];
        rehearsal.findings.extend(findings.iter().filter(|finding| codes.contains(&finding.code)).cloned());
    }
    Ok(extraction)
}

fn explain(error: Option<&Finding>, extraction: &Extraction) -> Failure {
    let Some(Finding { code, message, .. }) = error else { return crate::ExtractError::Incomplete.into() };
    if extraction.is_target_unfit {
        not_possible(format!("{message}; choose another --work-dir"))
    } else if **code == code::EXTRACT_REFUSED {
        Failure::Finding(&code::REHEARSE_UNSAFE_MEMBER, message.clone())
    } else if **code == code::EXTRACT_NO_MATCH {
        Failure::Finding(&code::REHEARSE_UNCONFIRMED, "the archive has no files to restore".to_owned())
    } else {
        Failure::Finding(code, message.clone())
    }
}
