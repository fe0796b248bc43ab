//! Verifies one archive, from its bytes to the verdict.
//!
//! The verdict waits until every layer is closed, and ignores what was read inside a layer that failed its
//! authentication.
//!
//! A *layer* is one level of compression or encryption. A *rule set* describes the backups of one product. A *sidecar
//! file* is a separate file that belongs to the archive, such as its checksum file.

use std::io;
use std::sync::Arc;

use veritar_core::code::{self, OnError, Severity};
use veritar_core::{Finding, Location, SecretProvider, UsedSecret};
use veritar_rule::{ARCHIVE_ONLY, RuleEvaluator, RuleSelection, find_built_in, with_single_file_rules};

use crate::archive::Archive;
use crate::digest::HashAlgorithms;
use crate::duplicity::{Chains, OmittedFiles};
use crate::error::Error;
use crate::options::{ReadOptions, VerifyOptions};
use crate::read::directory::PackedDirectory;
use crate::read::second_pass::{SecondPass, StoredBytes};
use crate::reader::{ArchiveReader, GzipDecoding};
use crate::sidecar::backup_manifest::BackupManifest;
use crate::survey::SurveyRequest;
use crate::verdict::conclusion::ReadArchive;
use crate::verdict::outcome::{Outcome, Verdict};
use crate::verdict::relaxed::RelaxedChecks;
use crate::verifier::{Pipeline, Verified, Verifier};

/// Verifies `archive`, but does not say whether PAR2 files can repair it. That advice tries a repair, so the code that
/// reads or repairs archives must not depend on it.
pub(crate) fn verify_without_advice(
    archive: Archive,
    options: &VerifyOptions,
    secrets: &mut dyn SecretProvider,
) -> Result<Outcome, Error> {
    Ok(read_with_sidecars(archive, options, secrets)?.conclude(options))
}

/// Reads an archive and its sidecar files, or a directory that is one backup.
pub(crate) fn read_with_sidecars(
    archive: Archive,
    options: &VerifyOptions,
    secrets: &mut dyn SecretProvider,
) -> Result<ReadArchive, Error> {
    let Some(path) = archive.location.clone() else {
        let destination = archive.survey.destination.clone();
        let mut read = read_without_sidecars(archive, options, secrets)?;
        if let Some(path) = destination.filter(|_| options.rules.iter().any(|set| set.has_own_sidecar_rule())) {
            read.add_requested_files(&path, &crate::FolderChecksums::default(), options, secrets)?;
        }
        return Ok(read);
    };
    let input_error = |error| Error::Input { archive: path.name(), error };
    if let Some(directory) = PackedDirectory::at(&path, &options.rules).map_err(input_error)? {
        return read_directory(&directory, &archive, options, secrets);
    }
    if path.is_directory() {
        let message = "it is a directory that no rule set recognises as a backup; specify a backup file inside it";
        return Err(input_error(io::Error::other(message)));
    }

    let archive = archive.with_sidecars(&options.read)?;
    let (records, directories) = (archive.records.clone(), Arc::clone(&archive.lists));
    let (split, compared_parts) = (archive.split.clone(), archive.compare_volumes(&options.read)?);
    let mut archive = read_without_sidecars(archive, options, secrets)?;
    archive.read_outcome.add_comparisons(compared_parts);
    archive.add_requested_files(&path, &directories, options, secrets)?;
    if let Some(evaluator) = archive.verified.as_mut().and_then(|verified| verified.evaluator.as_mut()) {
        // A sidecar file can be a checksum list, too.
        if let Some(second_pass) = archive.second_pass.take() {
            second_pass.run_if_needed(evaluator.files(), &options.read)?;
        }
    }
    Ok(ReadArchive { location: Some(path), split, records, directories, ..archive })
}

/// Reads the directory that `archive` refers to, by packing it.
fn read_directory(
    directory: &PackedDirectory,
    archive: &Archive,
    options: &VerifyOptions,
    secrets: &mut dyn SecretProvider,
) -> Result<ReadArchive, Error> {
    let mut read_without = |omitted: OmittedFiles, mut survey: SurveyRequest, mut options: VerifyOptions| {
        survey.known_volumes =
            omitted.known_volumes.iter().map(|(name, bytes)| (directory.member_path(name), *bytes)).collect();
        directory.read(&archive.lists, &Arc::clone(&options.exclusions), &omitted.names, |packed, needs_digests| {
            survey.wants_member_digests |= needs_digests;
            options.read.hashes.sha256 |= needs_digests && !options.read.hashes.any();
            read_without_sidecars(packed.collecting(survey), &options, secrets)
        })
    };
    let chains = archive.survey.verified_sets.as_ref().and_then(|known| directory.chains(known, &options.exclusions));
    let omitted = chains.as_ref().map(Chains::omitted_for_newest).unwrap_or_default();
    let mut read = read_without(omitted, (*archive.survey).clone(), options.clone())?;
    if let Some(chains) = chains {
        let options = VerifyOptions { required: Vec::new(), ..options.clone() };
        read.other_chains = chains.check_older(|omitted| {
            Ok(read_without(omitted, SurveyRequest::default(), options.clone())?.conclude(&options))
        });
    }

    if !archive.records.is_empty() {
        let message = "the given digests were not compared, because a directory has no digest; put a list of \
            checksums named SHA256SUMS into the directory";
        let finding = Finding::new(&code::SOURCE_NOT_COMPARED, Location::whole(), message);
        read.sidecar_findings.push(finding.with_severity(Severity::Error));
    }
    Ok(read)
}

/// Reads an archive without looking for sidecar files.
fn read_without_sidecars(
    mut archive: Archive,
    options: &VerifyOptions,
    secrets: &mut dyn SecretProvider,
) -> Result<ReadArchive, Error> {
    let file_name = archive.file_name();
    let modified = archive.modified();
    let manifest = archive.manifest.take();
    let has_write_ahead_log = archive.has_write_ahead_log;
    let survey = std::mem::take(&mut *archive.survey);
    let SurveyRequest { backup_time, skips_layers_by_default, .. } = survey;

    let file = if options.read.hashes.any() { None } else { archive.share_file() };
    let name = archive.name().to_owned();
    let mut reader = ArchiveReader::open_for(archive, &options.read, secrets, GzipDecoding::Parallel)?;
    let second_pass = file.and_then(|file| {
        Some(SecondPass {
            bytes: StoredBytes::File(file),
            name,
            file_name: file_name.clone(),
            secrets: reader.offer_second_pass()?,
        })
    });
    let mut read = read_opened(reader, options, secrets, manifest.as_ref(), survey)?;

    if let Some(now) = options.read.now {
        read.read_outcome.records.discard_future_times(now);
    }
    if let Some(Verified { evaluator: Some(evaluator), survey, .. }) = read.verified.as_deref_mut() {
        if let Some(time) = backup_time.or(read.read_outcome.records.backup_time()) {
            evaluator.set_backup_time(time);
        }
        if evaluator.needs_unlock_key() || survey.as_ref().is_some_and(|survey| survey.needs_unlock_key()) {
            let keys = secrets.unlock_keys().map_err(Error::Secret)?;
            if let Some(survey) = survey {
                survey.set_unlock_keys(&keys);
            }
            evaluator.set_unlock_keys(keys);
        }
    }
    let manifest = manifest.and_then(BackupManifest::into_name);
    Ok(ReadArchive { file_name, modified, manifest, has_write_ahead_log, second_pass, skips_layers_by_default, ..read })
}

/// Reads the members of an archive whose layers are open. `secrets` are for encrypted members.
pub(crate) fn read_opened(
    mut reader: ArchiveReader,
    options: &VerifyOptions,
    secrets: &mut dyn SecretProvider,
    manifest: Option<&BackupManifest>,
    survey: SurveyRequest,
) -> Result<ReadArchive, Error> {
    let mut verifier = new_verifier(&reader, options, secrets);
    verifier.compare_any_list();
    let streams_all_members = survey.streams_all_members;
    verifier.set_survey(survey, &options.required);
    if options.read.hashes.sha256 {
        verifier.verified.recorder = reader.start_list();
    }

    if let Some(manifest) = manifest {
        verifier.add_manifest(manifest);
    }

    let with_recorder = |mut verified: Box<Verified>| {
        let recorder = verified.recorder.take();
        (verified, recorder)
    };
    let walked = std::thread::scope(|scope| {
        let mut pipeline = Pipeline::new(verifier, (options.read.threads > 1).then_some(scope));
        if streams_all_members {
            pipeline.stream_all_members();
        }
        reader.walk(pipeline)?.try_map(Pipeline::finish)
    })?;
    let (mut outcome, verified) = walked.map(with_recorder).settle_and_publish().into_parts();
    for password in std::mem::take(&mut outcome.zip_passwords) {
        secrets.note_used(UsedSecret::passphrase(&password, 0));
    }
    Ok(ReadArchive { read_outcome: outcome, verified, ..ReadArchive::default() })
}

/// Creates the sink that checks the members of `reader`.
pub(crate) fn new_verifier<'s>(
    reader: &ArchiveReader,
    options: &VerifyOptions,
    secrets: &'s mut dyn SecretProvider,
) -> Verifier<'s> {
    let read = &options.read;
    // Two limits are shared with any outer archive: the total work (the budget) and the memory for SQLite logs. The
    // reader knows how much of each is left for this archive.
    let mut limits = read.limits.with_budget(reader.limits().budget().clone());
    limits.sqlite_log_bytes = reader.limits().sqlite_log_bytes;

    let (rules, selection) = match reader.single_file() {
        Some(file) => with_single_file_rules(&options.rules, options.selection, file.path()),
        None => (options.rules.clone(), options.selection),
    };
    let mut evaluator = RuleEvaluator::new(rules, selection, reader.depth(), &limits);
    if let Some(now) = read.now {
        evaluator.set_clock(now);
    }
    if let Some(time) = read.effective_restore_time() {
        evaluator.set_restore_time(time);
    }

    let mut verifier = Verifier::new(evaluator, options, limits, secrets, reader);
    if reader.is_by_duplicity() {
        verifier.expect_duplicity();
    }
    verifier
}

impl VerifyOptions {
    /// Returns the options for checking content that is handed out. No product's rules apply to it.
    pub(crate) fn for_content(read: &ReadOptions) -> Self {
        Self {
            read: ReadOptions { hashes: HashAlgorithms::NONE, salvage: false, ..read.clone() },
            rules: find_built_in(ARCHIVE_ONLY).into_iter().cloned().collect(),
            selection: RuleSelection::Named,
            ..Self::default()
        }
    }
}

impl Outcome {
    /// Returns the outcome for an archive that does not exist, although `finding` says that it should.
    #[doc(hidden)]
    pub fn of_absent(source: String, finding: Finding, options: &VerifyOptions) -> Self {
        let unread = ReadArchive::default().conclude(&VerifyOptions::default());
        let mut outcome = Self { source, findings: Vec::new(), rules: Vec::new(), coverage: Vec::new(), ..unread };
        outcome.add_finding(finding, options);
        outcome
    }

    /// Adds a finding after the archive has been read. Applies the user's severity to it, and updates the verdict.
    pub fn add_finding(&mut self, finding: Finding, options: &VerifyOptions) {
        let mut relaxed = RelaxedChecks::new(options);
        self.findings.push(relaxed.apply_severity(finding));
        self.relaxed.extend(relaxed.lowered());
        self.judge(options);
    }

    /// Derives the verdict again. Call this after changing the findings.
    pub fn judge(&mut self, options: &VerifyOptions) {
        self.verdict = Verdict::of(&self.findings, options.fail_on_warning);
    }
}

impl Verdict {
    /// Derives the verdict from `findings`. An inconclusive error takes precedence over `fail_on_warning`.
    #[doc(hidden)]
    pub fn of(findings: &[Finding], fail_on_warning: bool) -> Self {
        let errors = || findings.iter().filter(|finding| finding.severity == Severity::Error);
        if errors().any(|finding| finding.code.on_error == OnError::Fail) {
            Self::Fail
        } else if errors().next().is_some() {
            Self::Inconclusive
        } else if fail_on_warning && findings.iter().any(|finding| finding.severity == Severity::Warning) {
            Self::Fail
        } else {
            Self::Pass
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;

    use veritar_core::KnownSecrets;
    use veritar_io::MappedFile;
    use veritar_testkit::tarball::Tarball;

    use super::*;

    fn tar_with_list(name: &str, content: &[u8]) -> Vec<u8> {
        let list = format!("{}  a\n", "1".repeat(64));
        Tarball::default().file(name, content).file("SHA256SUMS", list.as_bytes()).end()
    }

    fn second_pass_after(change: impl FnOnce(&Path, &mut SecondPass)) -> Result<(), Error> {
        let directory = tempfile::tempdir().unwrap();
        fs::create_dir(directory.path().join("daily.0")).unwrap();
        let path = directory.path().join("daily.0/backup.tar");
        fs::write(&path, tar_with_list("a", b"old")).unwrap();
        let mut options = VerifyOptions::default();
        options.read.hashes = HashAlgorithms::NONE;

        let secrets = &mut KnownSecrets::default();
        let read = read_without_sidecars(Archive::at(&path), &options, secrets)?;
        let mut second_pass = read.second_pass.unwrap();
        change(&path, &mut second_pass);
        second_pass.run_if_needed(read.verified.unwrap().evaluator.unwrap().files(), &options.read)
    }

    #[test]
    fn the_directory_may_be_rotated_between_the_passes() {
        let rotated = second_pass_after(|path, _| {
            let directory = path.parent().unwrap();
            fs::rename(directory, directory.with_extension("1")).unwrap();
        });
        assert!(rotated.is_ok(), "{rotated:?}");
    }

    #[test]
    fn a_file_that_changes_between_the_passes_gets_no_verdict() {
        let replaced = second_pass_after(|path, _| {
            let new = path.with_extension("new");
            fs::write(&new, tar_with_list("a", b"new")).unwrap();
            fs::rename(new, path).unwrap();
        });
        assert!(matches!(replaced, Err(Error::Input { .. })), "replaced");

        let unnoticed = second_pass_after(|path, second_pass| {
            fs::write(path, tar_with_list("b", b"old")).unwrap();
            second_pass.bytes = StoredBytes::File(MappedFile::open(path).unwrap());
        });
        assert!(matches!(unnoticed, Err(Error::Input { .. })), "changed, although the times are the same");
    }
}
