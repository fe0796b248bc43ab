//! Holds back the results of reading an archive until it is known which of them can be trusted.
//!
//! The checksum or authentication tag of a layer is only checked after its last byte, when the layer is closed. Until
//! then, everything that was read from it may be damaged or forged. Reading therefore returns an [`Unsettled`] value.
//! Only [`settle`](Unsettled::settle) releases the findings and facts.
//!
//! A *record* is a stored digest or signature of the archive file. One source of records is the *receipt*, which
//! `veritar backup` writes next to each archive.

use veritar_archive::{WalkSummary, ZipEncryption, tar};
use veritar_core::code::{self, Severity};
use veritar_core::{
    ArchiveCondition, Depth, ExpectedEncryption, Finding, Location, Secret, SuffixRole, last_suffix_role,
};
use veritar_envelope::{Format, Integrity, LayerReport, discard_untrusted, is_complete};
use veritar_history::OtherFile;
use veritar_rule::{ArchiveFacts, EndMarker};

use veritar_io::ChecksumAlgorithms;

use crate::compare::{Comparison, Record};
use crate::digest::{ArchiveDigests, Digests};
use crate::error::Damaged;
use crate::sidecar::ambiguous_checksums::ChecksumPass;

/// The time in a receipt may be this far in the future. A day covers a clock that was set to the wrong time zone.
const CLOCK_TOLERANCE_SECONDS: i64 = 24 * 60 * 60;

/// The result of reading an archive, before the integrity checks of its layers have been taken into account.
#[must_use = "nothing is known about the archive until this is settled"]
pub struct Unsettled<T> {
    outcome: ReadOutcome,
    value: T,
}

impl<T> Unsettled<T> {
    pub(crate) fn new(outcome: ReadOutcome, value: T) -> Self {
        Self { outcome, value }
    }

    /// Removes everything that cannot be trusted, now that all layers are closed.
    pub fn settle(self) -> Settled<T> {
        let Self { mut outcome, value } = self;
        if outcome.is_stopped() {
            outcome.findings.clear();
            return Settled { outcome, value: None };
        }
        let is_zip = outcome.summary.is_some_and(|summary| summary.format == Format::Zip);
        check_openssl_padding(&mut outcome.layers, is_zip);
        let passed_authentication = discard_untrusted(&mut outcome.layers, &mut outcome.findings);
        raise_failure_marks(&mut outcome.layers);
        outcome.is_forged = !passed_authentication;
        if outcome.is_forged {
            outcome.summary = None;
            outcome.other_content = None;
        }
        // If salvaging gave up at a limit, a second read has looked for damage. Its findings are added only now,
        // because `discard_untrusted` would have dropped a truncation as a mere consequence of that limit.
        outcome.add_damage_without_salvaging();
        // The comparisons with records are about the archive file itself, so they remain valid if a layer fails.
        outcome.findings.append(&mut outcome.records.findings);
        outcome.require_signature();
        outcome.require_encryption();
        let value = outcome.summary.is_some().then_some(value);
        Settled { outcome, value }
    }

    /// Converts the value while it is still unsettled. Use this to finish a sink, such as one that waits for threads.
    ///
    /// # Errors
    /// Returns the error of `convert`.
    pub fn try_map<U, E>(self, convert: impl FnOnce(T) -> Result<U, E>) -> Result<Unsettled<U>, E> {
        Ok(Unsettled { value: convert(self.value)?, outcome: self.outcome })
    }

    /// Returns the value without any check. It may come from a damaged or forged archive, so prefer [`Self::settle`].
    pub fn into_unverified(self) -> T {
        self.value
    }

    pub(crate) fn map<U>(self, convert: impl FnOnce(T) -> U) -> Unsettled<U> {
        Unsettled { value: convert(self.value), outcome: self.outcome }
    }

    /// Like [`Self::try_map`], but `convert` can add findings. They are discarded if the value turns out to be forged.
    pub(crate) fn try_map_with_outcome<U, E>(
        mut self,
        convert: impl FnOnce(T, &mut ReadOutcome) -> Result<U, E>,
    ) -> Result<Unsettled<U>, E> {
        Ok(Unsettled { value: convert(self.value, &mut self.outcome)?, outcome: self.outcome })
    }

    /// Returns the findings about the layers and the container, which may still turn out to be forged.
    pub(crate) fn findings(&self) -> impl Iterator<Item = &Finding> {
        self.outcome.all_findings()
    }

    pub(crate) fn value_mut(&mut self) -> &mut T {
        &mut self.value
    }

    /// Adds a finding that is derived from the value. If the value turns out to be forged, the finding is discarded.
    pub(crate) fn add_finding(&mut self, finding: impl FnOnce(&T, &ReadOutcome) -> Option<Finding>) {
        let finding = finding(&self.value, &self.outcome);
        self.outcome.findings.extend(finding);
    }
}

/// The mark of an unfinished backup is only a warning for its layer, which is valid. For the archive, it is an error.
fn raise_failure_marks(layers: &mut [LayerReport]) {
    for finding in layers.iter_mut().flat_map(|layer| &mut layer.findings) {
        if finding.code == &code::SOURCE_REJECTED {
            finding.severity = Severity::Error;
        }
    }
}

/// `openssl enc` has no checksum, so zeros at its end only count as padding if one inside shows that nothing is lost.
fn check_openssl_padding(layers: &mut [LayerReport], mut has_inner_checksum: bool) {
    for layer in layers.iter_mut().rev() {
        if !has_inner_checksum
            && let Some(padding) = layer.findings.iter_mut().find(|finding| finding.code == &code::OPENSSL_PADDING)
        {
            let message =
                "the encrypted data ends with a run of zeros, and no checksum shows that they are only padding";
            *padding = Finding::new(&code::OPENSSL_DAMAGED, padding.location.clone(), message);
            layer.integrity = Integrity::Failed;
        }
        has_inner_checksum |= layer.integrity == Integrity::Verified;
    }
}

pub(crate) fn is_about_trailing_data(finding: &Finding) -> bool {
    [&code::GZIP_TRAILING, &code::COMPRESSED_TRAILING, &code::OPENPGP_TRAILING].contains(&finding.code)
}

/// Layers around content that a search for backups skips.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OtherContent {
    /// The name has the suffix of a layer.
    WholeFile,
    /// The file may have a format that continues after the layers.
    StartOfFile,
}

/// The result of reading an archive, without anything that cannot be trusted.
#[derive(Debug)]
pub struct Settled<T> {
    /// The findings, layers and digests of the archive.
    pub outcome: ReadOutcome,
    value: Option<T>,
}

impl<T> Settled<T> {
    /// Returns the value if the archive is intact. That requires that every layer passed its check, that the
    /// end-of-archive marker is present, and that no finding is an error.
    ///
    /// # Errors
    /// Returns [`Damaged`] if the archive is not intact, or if the sink stopped before the end.
    pub fn intact(self) -> Result<T, Damaged> {
        let Self { outcome, value } = self;
        let has_end = outcome.summary.is_some_and(|summary| summary.end_marker != tar::EndMarker::Missing);
        let has_errors = outcome.all_findings().any(|finding| finding.severity == Severity::Error);
        let is_intact = outcome.is_complete() && has_end && !has_errors;
        match value {
            Some(value) if is_intact => Ok(value),
            _ => Err(Damaged { findings: outcome.all_findings().cloned().collect(), archive: outcome.archive }),
        }
    }

    /// Converts the value, if there is one.
    ///
    /// # Errors
    /// Returns the error of `convert`.
    #[doc(hidden)]
    pub fn try_map<U, E>(self, convert: impl FnOnce(T) -> Result<U, E>) -> Result<Settled<U>, E> {
        Ok(Settled { value: self.value.map(convert).transpose()?, outcome: self.outcome })
    }

    /// Like [`Self::try_map`], but `convert` can add findings.
    pub(crate) fn try_map_with_outcome<U, E>(
        mut self,
        convert: impl FnOnce(T, &mut ReadOutcome) -> Result<U, E>,
    ) -> Result<Settled<U>, E> {
        let value = self.value.map(|value| convert(value, &mut self.outcome)).transpose()?;
        Ok(Settled { value, outcome: self.outcome })
    }

    /// Returns the outcome and the value, even for a damaged archive.
    ///
    /// The value is `None` if there was no tar to read, if a layer failed its authentication, or if the sink stopped
    /// before the end.
    pub fn into_parts(self) -> (ReadOutcome, Option<T>) {
        (self.outcome, self.value)
    }
}

/// The facts about an archive that are known once all its layers are closed.
#[derive(Debug, Default)]
pub struct ReadOutcome {
    /// The archive's name.
    pub archive: String,
    /// The reports of the layers, outermost first.
    pub layers: Vec<LayerReport>,
    /// The depth of the tar inside the layers.
    pub depth: Depth,
    /// The findings about the tar. Those about the layers are in `layers`.
    pub findings: Vec<Finding>,
    /// The findings about the tar that were only counted.
    pub(crate) unlisted: veritar_core::FindingCounts,
    /// The result of the walk, or `None` if there was no tar to walk.
    pub summary: Option<WalkSummary>,
    /// The size of the archive file.
    pub bytes: u64,
    /// The digests of the archive file.
    pub digests: Digests,
    pub(crate) is_forged: bool,
    pub(crate) other_content: Option<OtherContent>,
    /// Whether the input was a directory that was packed for reading.
    pub(crate) is_directory: bool,
    /// Whether a signature by a given certificate is required.
    pub(crate) needs_signature: bool,
    pub(crate) encryption: RequiredEncryption,
    pub(crate) zip_encryption: ZipEncryption,
    /// The passwords that have opened members of a zip archive.
    pub(crate) zip_passwords: Vec<Secret>,
    pub(crate) records: ComparedRecords,
    /// The damage that an ordinary read found after salvaging had given up at a limit. [`Unsettled::settle`] moves it
    /// to `findings`.
    pub(crate) damage_without_salvaging: Vec<Finding>,
    /// The facts about the container, if it was copied instead of walked.
    pub(crate) copied: Option<ArchiveFacts>,
}

/// Says whether an archive is expected to be encrypted, and how serious it is if it is not.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum RequiredEncryption {
    /// Missing encryption is not reported.
    #[default]
    Optional,
    /// Encryption does not apply, because the input is a directory or is encrypted after it has been read.
    NotApplicable,
    /// Missing encryption is a warning, because a passphrase or secret key was given for this archive.
    Recommended,
    /// Missing encryption is an error, because a secret was given and the file name says that it is encrypted.
    Mandatory,
}

impl RequiredEncryption {
    pub(crate) fn new(expected: ExpectedEncryption, file_name: Option<&str>) -> Self {
        match expected {
            // No secret was given.
            ExpectedEncryption::Unknown => Self::Optional,
            _ if is_named_like_encrypted(file_name) => Self::Mandatory,
            // Secrets were given for several archives, and may be meant for the other ones.
            ExpectedEncryption::Named => Self::Optional,
            // Secrets were given for this archive alone.
            ExpectedEncryption::Always => Self::Recommended,
        }
    }
}

pub(crate) fn is_named_like_encrypted(file_name: Option<&str>) -> bool {
    file_name.and_then(|name| last_suffix_role(name.as_bytes())).is_some_and(SuffixRole::is_encryption)
}

/// The results of comparing the archive file with recorded digests and signatures.
#[derive(Debug, Default)]
pub(crate) struct ComparedRecords {
    pub(crate) comparisons: Vec<Comparison>,
    pub(crate) findings: Vec<Finding>,
    pub(crate) has_matching_digest: bool,
    /// See [`Record::proves_publication`].
    pub(crate) is_published: bool,
    /// The name of the first receipt or checksum file that could not be read.
    pub(crate) unreadable: Option<String>,
}

impl ComparedRecords {
    /// Compares the archive file with its records. Nothing is compared if the file was not read to its end.
    pub(crate) fn new(records: &[Record], file: &ArchiveDigests, second_pass: Option<ChecksumPass>) -> Self {
        let Some(digests) = file.digests() else { return Self::default() };
        let mut checksums = file.checksums().to_vec();
        let untried = records.iter().map(|record| record.algorithms_to_try(&checksums));
        let untried = untried.fold(ChecksumAlgorithms::default(), ChecksumAlgorithms::union);
        if let Some(pass) = second_pass.filter(|_| !untried.is_empty()) {
            checksums.extend(pass.run(untried));
        }

        // `file` has one list of results for each record that contains signatures, in the order of the records.
        let mut signatures = file.signatures().iter();
        let compared = Self::of(records, |record| {
            let results = if record.signatures().is_some() { signatures.next() } else { None };
            record.compare_all(&digests, &checksums, file.bytes(), results.map_or(&[], Vec::as_slice))
        });
        Self { is_published: records.iter().any(|record| record.proves_publication(&digests)), ..compared }
    }

    /// Discards backup times that lie in the future. They come from a wrong clock, and would make an old backup look
    /// recent.
    pub(crate) fn discard_future_times(&mut self, now: i64) {
        let latest = now.saturating_add(CLOCK_TOLERANCE_SECONDS);
        for comparison in &mut self.comparisons {
            comparison.backup_time.take_if(|time| *time > latest);
        }
    }

    /// Returns the time in a receipt that matches the archive, in seconds since 1970.
    pub(crate) fn backup_time(&self) -> Option<i64> {
        self.comparisons.iter().find_map(|comparison| comparison.backup_time)
    }

    /// Calls `compare` for each record. If the archive matches the digest in any record, a mismatch with a
    /// directory-wide list such as `SHA256SUMS` is not reported as a finding, because that list is probably outdated.
    pub(crate) fn of(records: &[Record], compare: impl FnMut(&Record) -> (Comparison, Vec<Finding>)) -> Self {
        let mut compared = Self::default();
        let results: Vec<(Comparison, Vec<Finding>)> = records.iter().map(compare).collect();
        let matching: Vec<&Record> = records
            .iter()
            .zip(&results)
            .filter(|(record, (comparison, _))| record.has_digest() && comparison.agrees == Some(true))
            .map(|(record, _)| record)
            .collect();
        compared.has_matching_digest = !matching.is_empty();
        // A receipt or the archive's own checksum file outranks all lists.
        let matching_list = matching.first().filter(|_| matching.iter().all(|record| record.may_be_outdated()));

        for (record, (mut comparison, findings)) in records.iter().zip(results) {
            let is_unread = findings.iter().any(|finding| *finding.code == code::SOURCE_NOT_COMPARED);
            if is_unread && !record.has_unsupported_algorithm() {
                compared.unreadable.get_or_insert_with(|| record.origin.clone());
            }
            let differs = findings.iter().any(|finding| *finding.code == code::SOURCE_DIFFERS);
            let is_mismatch = comparison.agrees == Some(false) || differs;
            let is_outdated = is_mismatch && compared.has_matching_digest && record.may_be_outdated();
            if is_outdated {
                comparison.meaning = "outdated, because another recorded digest matches this file";
                compared.findings.extend(matching_list.and_then(|list| record.disagreement_with(list)));
            } else {
                compared.findings.extend(findings);
            }
            compared.comparisons.push(comparison);
        }
        compared
    }
}

impl ReadOutcome {
    /// Whether everything was read: no layer and no member was truncated.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.summary.is_some_and(|summary| summary.is_complete && !summary.is_stopped) && is_complete(&self.layers)
    }

    /// Summarises the findings.
    #[doc(hidden)]
    #[must_use]
    pub fn condition(&self) -> ArchiveCondition {
        ArchiveCondition::of(self.all_findings())
    }

    /// Returns the state of the layers, if they hold something that a search for backups skips.
    #[doc(hidden)]
    #[must_use]
    pub fn other_file(&self) -> Option<OtherFile> {
        let may_continue = self.other_content? == OtherContent::StartOfFile;
        let is_fault = |finding: &Finding| {
            finding.severity == Severity::Error && !(may_continue && is_about_trailing_data(finding))
        };
        let is_faulty = self.layers.iter().flat_map(|layer| &layer.findings).any(is_fault)
            || self.findings.iter().any(|finding| finding.code == &code::SOURCE_DIGEST);
        Some(if is_faulty { OtherFile::Faulty } else { OtherFile::Intact })
    }

    /// Whether a layer or the container has a checksum that reveals any changed byte.
    pub(crate) fn has_own_checksum(&self) -> bool {
        self.layers.iter().any(|layer| layer.integrity == Integrity::Verified)
            || self.summary.is_some_and(|summary| summary.format == Format::Zip)
    }

    /// Whether a layer failed its authentication, so that everything inside it may be forged and was discarded.
    #[must_use]
    pub fn is_forged(&self) -> bool {
        self.is_forged
    }

    /// Whether the archive has a valid signature by one of the user's certificates. It may be a detached signature of
    /// the file, or a signature inside any layer, because each layer contains all members.
    #[must_use]
    pub fn is_signed(&self) -> bool {
        self.all_findings().any(|finding| finding.code == &code::OPENPGP_SIGNATURE_GOOD)
    }

    /// Adds the comparisons of single volumes or parts with their records, after the outcome has been settled.
    pub(crate) fn add_comparisons(&mut self, compared: ComparedRecords) {
        self.records.comparisons.extend(compared.comparisons);
        self.records.unreadable = self.records.unreadable.take().or(compared.unreadable);
        self.findings.extend(compared.findings);
    }

    /// Moves `damage_without_salvaging` to `findings`, except the damage that salvaging has also reported.
    fn add_damage_without_salvaging(&mut self) {
        let mut damage = std::mem::take(&mut self.damage_without_salvaging);
        damage.retain(|new| self.all_findings().all(|known| known != new));
        self.findings.append(&mut damage);
    }

    /// Adds an error if a required signature is missing.
    fn require_signature(&mut self) {
        if !self.needs_signature || self.is_signed() {
            return;
        }
        // A signature of an unsupported kind already has a finding of its own.
        if self.all_findings().any(|finding| finding.code == &code::OPENPGP_SIGNATURE_UNSUPPORTED) {
            return;
        }
        // If an error stopped the reading, the signature may be in the unread part.
        let has_error = self.all_findings().any(|finding| finding.severity == Severity::Error);
        if has_error && !self.is_complete() {
            return;
        }

        let is_message = self.layers.iter().any(|layer| layer.format == Format::OpenPgp);
        let rejections =
            [&code::OPENPGP_SIGNATURE_BAD, &code::OPENPGP_SIGNATURE_DOUBTFUL, &code::OPENPGP_SIGNATURE_UNKNOWN];
        let has_signature = self.all_findings().any(|finding| rejections.contains(&finding.code));
        let problem = if is_message || has_signature {
            "not signed with any of them"
        } else {
            "not signed: it is not an OpenPGP message, and there is no signature file next to it"
        };
        let message = format!("certificates were given, but the archive is {problem}");
        self.findings.push(Finding::new(&code::OPENPGP_UNSIGNED, Location::whole(), message));
    }

    /// Whether any layer, or every file of a zip archive, is encrypted. This is also true for an input that needs no
    /// encryption, such as a directory.
    #[must_use]
    pub fn is_encrypted(&self) -> bool {
        self.encryption == RequiredEncryption::NotApplicable
            || self.zip_encryption == ZipEncryption::Complete
            || self.layers.iter().any(|layer| layer.encrypted)
    }

    /// Whether any member of a zip archive is encrypted.
    pub(crate) fn has_zip_password(&self) -> bool {
        self.zip_encryption != ZipEncryption::None
    }

    /// Adds an error if the archive should be encrypted but is not. A valid signature is accepted instead, because it
    /// also proves where the archive comes from.
    fn require_encryption(&mut self) {
        let is_protected = self.is_encrypted() || self.is_signed();
        // Without a summary, the content was not read, and another finding already says why.
        let needs_protection = self.encryption == RequiredEncryption::Mandatory && self.summary.is_some();
        if needs_protection && !is_protected {
            let message =
                "the archive is not encrypted, although its name says it is; the passphrase or key was not used";
            self.findings.push(Finding::new(&code::OPENPGP_NOT_ENCRYPTED, Location::whole(), message));
        }
    }

    /// Removes the error for missing encryption, because another archive around or inside this one is encrypted.
    pub(crate) fn waive_encryption(&mut self) {
        self.encryption = RequiredEncryption::Optional;
        self.findings.retain(|finding| finding.code != &code::OPENPGP_NOT_ENCRYPTED);
    }

    /// Returns a warning if secrets were given for an archive that is not encrypted.
    pub(crate) fn unused_secret(&self) -> Option<Finding> {
        let message = "the archive is not encrypted, although a passphrase or secret key was given";
        let is_unused =
            self.encryption == RequiredEncryption::Recommended && !self.is_encrypted() && !self.has_zip_password();
        is_unused.then(|| Finding::new(&code::RULE_NOT_ENCRYPTED, Location::whole(), message))
    }

    /// Removes the error for a missing signature, because another archive around or inside this one is signed.
    pub(crate) fn waive_signature(&mut self) {
        self.findings.retain(|finding| finding.code != &code::OPENPGP_UNSIGNED);
    }

    /// Whether the sink stopped before the end.
    #[must_use]
    pub fn is_stopped(&self) -> bool {
        self.summary.is_some_and(|summary| summary.is_stopped)
    }

    /// Returns the findings of the layers, followed by those about the tar.
    pub fn all_findings(&self) -> impl Iterator<Item = &Finding> {
        self.layers.iter().flat_map(|layer| &layer.findings).chain(&self.findings)
    }

    /// Returns the finding about data after the end-of-archive marker.
    pub(crate) fn trailing_data(&self) -> Option<&Finding> {
        let codes = [&code::TAR_TRAILING, &code::TAR_SECOND_ARCHIVE, &code::TAR_LONE_ZERO_BLOCK, &code::CPIO_TRAILING];
        self.findings.iter().find(|finding| codes.contains(&finding.code))
    }

    /// Returns the size of the data after the end-of-archive marker, or 0 if only zeros follow it.
    #[must_use]
    pub fn trailing_bytes(&self) -> u64 {
        match (self.trailing_data(), self.summary) {
            (Some(finding), Some(summary)) => {
                summary.counts.total_bytes().saturating_sub(finding.location.offset.unwrap_or_default())
            }
            _ => 0,
        }
    }

    /// Returns the facts about the entire archive that rules can check. `previous_bytes` is the size of the previous
    /// backup.
    #[must_use]
    pub fn facts(&self, entries: u64, file_name: Option<String>, previous_bytes: Option<u64>) -> ArchiveFacts {
        ArchiveFacts {
            encrypted: self.is_encrypted(),
            entries,
            is_complete: self.is_complete(),
            end_marker: match self.summary.map(|summary| summary.end_marker) {
                Some(tar::EndMarker::Complete) => EndMarker::Complete,
                Some(tar::EndMarker::Short) => EndMarker::Short,
                _ if self.findings.iter().any(|finding| finding.code == &code::TAR_UNMARKED_END) => EndMarker::Complete,
                Some(tar::EndMarker::Missing) | None => EndMarker::Missing,
            },
            trailing_bytes: self.trailing_bytes(),
            file_name,
            bytes: self.bytes,
            previous_bytes,
        }
    }
}
