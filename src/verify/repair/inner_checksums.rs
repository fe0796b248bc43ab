//! Uses the checksums inside compressed members as evidence, where no checksum of the archive covers these members.

use std::collections::BTreeSet;

use veritar_core::code::{OnError, Severity};
use veritar_core::{Area, Condition, Finding, KnownSecrets, to_usize};
use veritar_envelope::{SalvagedArchive, sniff};
use veritar_io::MemorySource;
use veritar_rule::{ARCHIVE_ONLY, RuleSelection, find_built_in};

use super::assessment::AssessedMember;
use super::survey::content_options;
use crate::archive::Archive;
use crate::digest::HashAlgorithms;
use crate::error::Error;
use crate::options::{ReadOptions, VerifyOptions};
use crate::read::verification::verify_without_advice;

/// The number of bytes at the start of a member that are enough to detect its format.
const HEAD_BYTES: usize = 4096;

/// Marks each unproved member of a tar or cpio archive as damaged if its own compression reports damage.
pub(super) fn mark_damaged(
    members: &mut [AssessedMember],
    archive: &SalvagedArchive,
    options: &ReadOptions,
) -> Result<(), Error> {
    let input = &archive.content.bytes;
    let is_candidate = |member: &AssessedMember| {
        let range = &member.facts.content;
        let content = input.get(to_usize(range.start)..to_usize(range.end)).unwrap_or_default();
        member.condition == Condition::Unproved
            && !member.facts.is_in_compressed_part
            && sniff(content.get(..HEAD_BYTES).unwrap_or(content)).is_some()
    };
    if !members.iter().any(is_candidate) {
        return Ok(());
    }

    let options = VerifyOptions {
        read: ReadOptions { hashes: HashAlgorithms::NONE, ..content_options(options) },
        rules: find_built_in(ARCHIVE_ONLY).into_iter().cloned().collect(),
        selection: RuleSelection::Named,
        ..VerifyOptions::default()
    };
    let content = Archive::from_source("", Box::new(MemorySource::new(input.clone())));
    let outcome = verify_without_advice(content, &options, &mut KnownSecrets::default())?;
    let damage = outcome.findings.iter().filter(|finding| is_damaged_compression(finding));
    let starts: BTreeSet<u64> = damage.filter_map(|finding| finding.location.offset).collect();
    for member in members.iter_mut().filter(|member| starts.contains(&member.facts.start) && is_candidate(member)) {
        member.condition = Condition::Damaged;
    }
    Ok(())
}

/// Faults in a database do not count, because it must stay next to its logs.
fn is_damaged_compression(finding: &Finding) -> bool {
    finding.location.entry.is_some()
        && finding.severity == Severity::Error
        && finding.code.on_error == OnError::Fail
        && [Area::Compressed, Area::Gzip, Area::Mangled, Area::Zip].contains(&Area::of(finding.code))
}
