//! Rehearses archives one after the other, each with the module for its product.

use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use veritar_core::code::{self, Severity};
use veritar_core::known::product;
use veritar_core::{Finding, SecretProvider};
use veritar_verify::{Outcome, Verdict};

use crate::sandbox::missing_for_sandbox;
use crate::{
    Failure, Rehearsal, RehearsalContext, RehearsalOptions, TimedStep, VerifiedArchive, VerifiedBackup, content, etcd,
    registry, swarm, ucp,
};

/// The order that the manuals prescribe for the parts of a cluster. Other archives come last.
const ORDER: [&str; 4] = [product::SWARM, product::UCP, product::DTR, product::REGISTRY];

/// Rehearses the restore of the archives. An error stands for an archive that could not be verified.
pub fn rehearse_all(
    mut backups: Vec<Result<VerifiedBackup<'_>, Box<Rehearsal>>>,
    options: &RehearsalOptions,
    secrets: &mut dyn SecretProvider,
) -> Vec<Rehearsal> {
    let position = |backup: &VerifiedBackup<'_>| ORDER.iter().position(|product| *product == part_of(&backup.newest));
    backups.sort_by_key(|backup| backup.as_ref().ok().and_then(position).unwrap_or(ORDER.len()));
    let archives = backups.iter().flatten().map(|backup| backup.newest);
    let passed: Vec<VerifiedArchive<'_>> =
        archives.filter(|archive| archive.outcome.verdict == Verdict::Pass).collect();

    let missing_for_root_sandbox = missing_for_sandbox(&[]);
    let mut rehearsals = Vec::new();
    // Rehearsing an archive of images also restores the DTR metadata that belongs to it. That combined result replaces
    // the result of rehearsing the metadata alone.
    let mut metadata_rehearsal = None;
    for backup in backups {
        if options.stop.load(Ordering::Relaxed) {
            break;
        }
        let rehearsal = match backup {
            Ok(VerifiedBackup { newest: archive, .. })
                if archive.needs_root() && !missing_for_root_sandbox.is_empty() =>
            {
                let mut rehearsal = Rehearsal::new(&archive.outcome.source, "not read");
                rehearsal.add(&code::REHEARSE_NOT_POSSIBLE, missing_for_root_sandbox.join("; "));
                rehearsal
            }
            Ok(backup) => {
                let metadata = metadata_for(&backup.newest, &passed);
                let rehearsal = rehearse(&backup, metadata, options, secrets);
                if let Some(metadata) = metadata {
                    metadata_rehearsal = Some(rehearsed_with_images(metadata, &rehearsal));
                }
                rehearsal
            }
            Err(rehearsal) => *rehearsal,
        };
        rehearsals.push(rehearsal);
    }

    if let Some(metadata_rehearsal) = metadata_rehearsal
        && let Some(rehearsal) = rehearsals.iter_mut().find(|rehearsal| rehearsal.source == metadata_rehearsal.source)
    {
        *rehearsal = metadata_rehearsal;
    }
    rehearsals
}

/// Finds the DTR metadata that belongs to an archive of images. The metadata is normally in the same directory. If that
/// directory has none, metadata from another directory is used. In both cases, there must be exactly one candidate.
fn metadata_for<'a>(images: &VerifiedArchive<'_>, archives: &[VerifiedArchive<'a>]) -> Option<VerifiedArchive<'a>> {
    let directory = |archive: &VerifiedArchive<'_>| Path::new(&archive.outcome.source).parent().map(Path::to_owned);
    let archives_of_part = |kind: &'static str| archives.iter().filter(move |archive| part_of(archive) == kind);
    if images.product() != product::REGISTRY {
        return None;
    }
    let in_same_directory: Vec<_> =
        archives_of_part(product::DTR).filter(|archive| directory(archive) == directory(images)).collect();
    let anywhere: Vec<_> = archives_of_part(product::DTR).collect();
    match (&in_same_directory[..], &anywhere[..]) {
        ([metadata], _) => Some(**metadata),
        // If there are several image archives, the metadata may belong to another registry.
        ([], [metadata]) if archives_of_part(product::REGISTRY).count() == 1 => Some(**metadata),
        _ => None,
    }
}

/// Rehearses the restore of an archive. For the images of DTR, `metadata` must be the backup of the DTR metadata.
fn rehearse(
    backup: &VerifiedBackup<'_>,
    metadata: Option<VerifiedArchive<'_>>,
    options: &RehearsalOptions,
    secrets: &mut dyn SecretProvider,
) -> Rehearsal {
    let archive = backup.newest;
    let (outcome, product) = (archive.outcome, archive.product());
    let mut rehearsal = Rehearsal::new(&outcome.source, product);
    rehearsal.digests = outcome.digests;
    let duration = backup.earlier.iter().chain([&archive]).map(|link| link.duration).sum();
    rehearsal.steps.push(TimedStep { name: "verify", duration, is_restore: false });
    rehearsal.findings = backup.findings.to_vec();
    let is_chain_broken = rehearsal.error_count() > 0;
    // An increment without changes does not pass alone, but the audit accepts it in its chain.
    if outcome.verdict != Verdict::Pass && (backup.earlier.is_empty() || is_chain_broken) {
        // Restoring a damaged backup would prove nothing, even if the engine started.
        rehearsal.findings = reasons_for_verdict(outcome);
        return rehearsal;
    }
    if is_chain_broken {
        return rehearsal;
    }

    let mut context = RehearsalContext { options, secrets };
    let started = Instant::now();
    let restored = match product {
        product::SWARM => swarm::rehearse(archive, &mut context, &mut rehearsal),
        product::UCP => ucp::rehearse(archive, &mut context, &mut rehearsal),
        product::ETCD => etcd::rehearse(archive, &mut context, &mut rehearsal),
        product::REGISTRY => registry::rehearse(archive, metadata, &mut context, &mut rehearsal),
        product::DTR => Err(Failure::Finding(&code::REHEARSE_UNSUPPORTED, WITHOUT_IMAGES.to_owned())),
        _ => content::rehearse(backup, &mut context, &mut rehearsal),
    };
    if let Err(failure) = restored {
        rehearsal.fail(failure);
    }

    // The time outside the timed steps is reported as a step of its own. It can be large, because removing thousands of
    // small files takes longer than restoring them. The sum skips the verification, which ran before `started`.
    let in_steps: Duration = rehearsal.steps.iter().skip(1).map(|step| step.duration).sum();
    let duration = started.elapsed().saturating_sub(in_steps);
    rehearsal.steps.push(TimedStep { name: "compare and clean up", duration, is_restore: false });
    rehearsal
}

/// Returns the findings that kept an archive from passing its verification, as errors. These include the warnings if
/// the errors alone do not explain the verdict, which happens with `--fail-on warning`.
fn reasons_for_verdict(outcome: &Outcome) -> Vec<Finding> {
    let is_due_to_errors = Verdict::of(&outcome.findings, false) == outcome.verdict;
    let threshold = if is_due_to_errors { Severity::Error } else { Severity::Warning };
    let reasons = outcome.findings.iter().filter(|finding| finding.severity >= threshold);
    reasons.map(|finding| finding.clone().with_severity(Severity::Error)).collect()
}

const WITHOUT_IMAGES: &str =
    "the DTR metadata can only be restored together with the images; also give the backup of the images";

/// Returns the rehearsal to report for a backup of the DTR metadata. The metadata is only restored together with the
/// images, so the result is derived from the rehearsal of the `images`.
fn rehearsed_with_images(metadata: VerifiedArchive<'_>, images: &Rehearsal) -> Rehearsal {
    let mut rehearsal = Rehearsal::new(&metadata.outcome.source, metadata.product());
    rehearsal.digests = metadata.outcome.digests;
    rehearsal.steps.push(TimedStep { name: "verify", duration: metadata.duration, is_restore: false });
    rehearsal.restored = images.restored.iter().filter(|restored| restored.what == registry::TAG).cloned().collect();
    if rehearsal.restored.is_empty() {
        rehearsal.add(&code::REHEARSE_UNSUPPORTED, WITHOUT_IMAGES);
    }
    rehearsal
}

/// Returns the product under the name that it had in Docker Enterprise.
fn part_of<'a>(archive: &'a VerifiedArchive<'_>) -> &'a str {
    match archive.product() {
        product::MKE => product::UCP,
        product::MSR => product::DTR,
        product => product,
    }
}
