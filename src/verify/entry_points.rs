//! Defines the public functions that verify an archive.
//!
//! They add one step to `verification.rs`: if the archive is damaged, they say whether its PAR2 files can repair it.
//! That advice tries a repair, and a repair reads archives. The modules that read archives therefore never import this
//! one.

use std::sync::Arc;

use tracing::debug;
use veritar_core::{ArchiveCondition, SecretProvider};

use crate::archive::Archive;
use crate::error::Error;
use crate::options::VerifyOptions;
use crate::query::members::MemberDigest;
use crate::read::nested::{OuterArchive, OuterArchives, OuterCheck, share_protection};
use crate::read::verification::read_with_sidecars;
use crate::recovery::{FirstPass, find_change};
use crate::survey::SurveyRequest;
use crate::verdict::conclusion::ReadArchive;
use crate::verdict::outcome::Outcome;
use crate::verifier::Verified;

/// Verifies `archive`. This reads every byte, checks every layer, and checks the members against the rules.
///
/// ```
/// use veritar::{KnownSecrets, Secret, Verdict, VerifyOptions};
/// # std::env::set_current_dir("../..")?;
///
/// let passphrase = std::fs::read("corpus/passphrase")?.trim_ascii_end().to_vec();
/// let mut secrets = KnownSecrets { passphrases: vec![Secret::new(passphrase)], ..KnownSecrets::default() };
/// let outcome = veritar::verify("corpus/kept/ucp-mke-3.4.5.tar.gpg", &VerifyOptions::default(), &mut secrets)?;
/// for finding in &outcome.findings {
///     println!("{}: {}", finding.code.id, finding.message);
/// }
/// assert_eq!(outcome.verdict, Verdict::Pass);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Errors
/// Fails if the archive cannot be read at all. Damage is reported in the [`Outcome`] instead.
pub fn verify(
    archive: impl Into<Archive>,
    options: &VerifyOptions,
    secrets: &mut dyn SecretProvider,
) -> Result<Outcome, Error> {
    let mut archive = archive.into();
    let (inside, survey) = (std::mem::take(&mut archive.inside), std::mem::take(&mut *archive.survey));
    let levels = read_inside(archive, &inside, options, secrets, |innermost, secrets| {
        read_with_sidecars(innermost.collecting(survey), options, secrets)
    })?;
    Ok(Outcome::deciding(levels))
}

/// Like [`verify()`], but also returns the [`hashes`](crate::ReadOptions::hashes) of all members, without reading the
/// archive twice. The list is empty if the content may be forged.
///
/// # Errors
/// Fails if the archive cannot be read at all.
pub fn verify_with_digests(
    archive: impl Into<Archive>,
    options: &VerifyOptions,
    secrets: &mut dyn SecretProvider,
) -> Result<(Outcome, Vec<MemberDigest>), Error> {
    let survey = SurveyRequest { wants_member_digests: true, ..SurveyRequest::default() };
    let mut outcome = verify(archive.into().collecting(survey), options, secrets)?;
    let members = std::mem::take(&mut outcome.member_digests);
    Ok((outcome, members))
}

/// Opens the member that `inside` names at each level of nesting, and lets `read` read the innermost archive. Returns
/// the outcomes, outermost first, up to the first archive that could not be read or trusted.
pub(crate) fn read_inside(
    archive: Archive,
    inside: &[Vec<u8>],
    options: &VerifyOptions,
    secrets: &mut dyn SecretProvider,
    read: impl FnOnce(Archive, &mut dyn SecretProvider) -> Result<ReadArchive, Error>,
) -> Result<Vec<Outcome>, Error> {
    debug!("{}: verifying", archive.name());
    let archive = if inside.is_empty() { archive } else { archive.with_sidecars(&options.read)? };
    // Only the outermost archive is a file with a location. The loop below takes the location in its first iteration,
    // which leaves `None` for the inner archives.
    let mut location = archive.location.clone();
    let mut split = archive.split.clone();
    let is_outermost_split = !inside.is_empty() && split.is_some();
    let mut compared_parts = is_outermost_split.then(|| archive.compare_volumes(&options.read)).transpose()?;
    let (innermost, outer) = OuterArchives::open(archive, inside, &options.read, OuterCheck::Everything, secrets)?;
    let mut innermost = innermost.map(|archive| read(archive, secrets));
    // An error in an outer archive is returned first, because it also explains why the inner one ended early.
    let mut outer = outer.finish()?;
    if let Some(Ok(innermost)) = &mut innermost {
        share_protection(&mut outer, &mut innermost.read_outcome);
    }

    let mut outcomes = Vec::with_capacity(outer.len() + 1);
    for OuterArchive { file_name, result } in outer {
        let (mut outcome, content) = result.into_parts();
        outcome.add_comparisons(compared_parts.take().unwrap_or_default());
        let is_member_read = content.as_ref().is_some_and(|content| content.is_member_read);
        // An SQLite log matters only in the archive that directly contains the innermost one. That archive comes last
        // in the loop, so its value overwrites those of the earlier iterations.
        if let (Some(Ok(innermost)), Some(content)) = (&mut innermost, &content) {
            innermost.has_write_ahead_log = content.has_write_ahead_log;
        }
        let verified = content
            .map(|content| Box::new(Verified { inventory: content.inventory, has_data: true, ..Verified::default() }));
        let archive = ReadArchive {
            read_outcome: outcome,
            verified,
            file_name,
            location: location.take(),
            split: split.take(),
            ..ReadArchive::default()
        };
        outcomes.push(conclude_with_advice(archive, options));
        if !is_member_read {
            return Ok(outcomes);
        }
    }
    outcomes.extend(innermost.transpose()?.map(|innermost| conclude_with_advice(innermost, options)));
    Ok(outcomes)
}

/// Gives `read` its verdict. If the file has PAR2 files, further findings say whether it differs from them, and whether
/// they can repair it.
fn conclude_with_advice(mut read: ReadArchive, options: &VerifyOptions) -> Outcome {
    let (files, location) = match (&read.split, read.location.take()) {
        (Some(split), _) => (split.paths_with_own_checksums(), None),
        (None, location) => (Vec::from_iter(location.clone()), location),
    };
    let records = std::mem::take(&mut read.records);
    let directories = Arc::clone(&read.directories);

    let has_own_checksum = read.read_outcome.has_own_checksum();
    let mut verification = read.conclude(options);

    let condition = ArchiveCondition::of(&verification.findings);
    let first = FirstPass { has_own_checksum, compared: &verification.compared, condition };
    let change = find_change(&first, &files, &directories, &options.read);
    verification.compared.extend(change.comparisons);
    for finding in change.findings {
        verification.add_finding(finding, options);
    }
    if let Some(location) = location {
        crate::recovery::add_finding(&mut verification, &location, &records, &directories, options);
    }
    log_result(&verification);
    verification
}

/// The reasons quote only rule files. Roots and captured values come from the archive, so they are left out.
fn log_result(Outcome { source, rules, verdict, bytes, .. }: &Outcome) {
    for set in rules {
        debug!("{source}: the rule set `{}` applies: {}", set.id, set.why);
    }
    if rules.is_empty() {
        debug!("{source}: no rule set applies, so the archive alone cannot show that it is complete");
    }
    debug!("{source}: read {bytes} bytes, and its own verdict is {verdict}");
}
