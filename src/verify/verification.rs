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
use veritar_core::{Finding, Location, SecretProvider};
use veritar_rule::{ARCHIVE_ONLY, RuleEvaluator, RuleSelection, RuleSet, built_in_rules, single_file_rules};

use crate::archive::Archive;
use crate::backup_manifest::BackupManifest;
use crate::compare::members::PathFilter;
use crate::conclusion::ReadArchive;
use crate::content::ContentCheck;
use crate::directory::PackedDirectory;
use crate::error::Error;
use crate::members::MemberDigest;
use crate::nested::{OuterArchive, OuterArchives, share_protection};
use crate::options::ReadOptions;
use crate::outcome::{Outcome, Verdict};
use crate::reader::{ArchiveReader, GzipDecoding};
use crate::relaxed::RelaxedChecks;
use crate::result::Verification;
use crate::severity_overrides::SeverityOverrides;
use crate::sidecars::add_members;
use crate::survey::Survey;
use crate::verifier::{Verified, Verifier};

/// The options for verifying an archive. By default, the built-in rule sets are used to recognise the product.
#[derive(Debug, Clone)]
pub struct VerifyOptions {
    /// The options for reading the archive.
    pub read: ReadOptions,
    /// The rule sets that the archive can be checked against.
    pub rules: Vec<Arc<RuleSet>>,
    /// Whether all rule sets apply, or the one that recognises the archive.
    pub selection: RuleSelection,
    /// Whether warnings fail the archive.
    pub fail_on_warning: bool,
    /// Severities that replace those of codes and rules.
    pub severities: SeverityOverrides,
    /// The size of the previous backup, for rules that compare with it.
    pub previous_bytes: Option<u64>,
    /// Selects the members whose content is checked. Databases, dumps and archives among them are checked even if no
    /// rule set describes them.
    pub judged_content: PathFilter,
}

impl Default for VerifyOptions {
    fn default() -> Self {
        Self {
            read: ReadOptions::default(),
            rules: built_in_rules().to_vec(),
            selection: RuleSelection::Auto,
            fail_on_warning: false,
            severities: SeverityOverrides::default(),
            previous_bytes: None,
            judged_content: PathFilter::default(),
        }
    }
}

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
    verify_with_facts(archive, options, secrets).map(Verification::into_outcome)
}

/// Like [`verify()`], but also returns what reports and comparisons with other backups need.
///
/// # Errors
/// Fails if the archive cannot be read at all.
pub fn verify_with_facts(
    archive: impl Into<Archive>,
    options: &VerifyOptions,
    secrets: &mut dyn SecretProvider,
) -> Result<Verification, Error> {
    Ok(read_with_sidecars(archive.into(), options, secrets, MemberDigests::Discard)?.conclude(options))
}

/// Like [`verify()`], but also returns the [`hashes`](ReadOptions::hashes) of all members, without reading the archive
/// twice. The list is empty if the content may be forged.
///
/// # Errors
/// Fails if the archive cannot be read at all.
pub fn verify_with_digests(
    archive: impl Into<Archive>,
    options: &VerifyOptions,
    secrets: &mut dyn SecretProvider,
) -> Result<(Outcome, Vec<MemberDigest>), Error> {
    let mut read = read_with_sidecars(archive.into(), options, secrets, MemberDigests::Keep)?;
    let members = read.verified.as_mut().map(|verified| std::mem::take(&mut verified.members));
    Ok((read.conclude(options).into_outcome(), members.unwrap_or_default()))
}

/// Says whether a verification keeps a list of all members and their digests.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum MemberDigests {
    Keep,
    Discard,
}

/// Reads an archive and its sidecar files, or a directory that is one backup.
fn read_with_sidecars(
    archive: Archive,
    options: &VerifyOptions,
    secrets: &mut dyn SecretProvider,
    member_digests: MemberDigests,
) -> Result<ReadArchive, Error> {
    let Some(path) = archive.location.clone() else {
        return read_without_sidecars(archive, options, secrets, member_digests);
    };
    let input_error = |error| Error::Input { archive: path.name(), error };
    if let Some(directory) = PackedDirectory::at(&path, &options.rules).map_err(input_error)? {
        return read_directory(directory, &archive, options, secrets, member_digests);
    }
    if path.is_directory() {
        let message = "it is a directory that no rule set recognises as a backup; specify a backup file inside it";
        return Err(input_error(io::Error::other(message)));
    }

    let archive = archive.with_sidecars(&options.read)?;
    let (records, directories) = (archive.records.clone(), Arc::clone(&archive.lists));
    let (split, compared_parts) = (archive.split.clone(), archive.compare_volumes(&options.read)?);
    let mut archive = read_without_sidecars(archive, options, secrets, member_digests)?;
    archive.read_outcome.add_comparisons(compared_parts);
    if let Some(evaluator) = archive.verified.as_mut().and_then(|verified| verified.evaluator.as_mut()) {
        let mut content = ContentCheck::new(options, options.read.limits.clone(), secrets);
        let sidecars = add_members(evaluator, &mut content, &path, options).map_err(input_error)?;
        archive.sidecar_findings = sidecars.findings;
        archive.has_write_ahead_log |= sidecars.has_unread_log;
    }
    Ok(ReadArchive { location: Some(path), split, records, directories, ..archive })
}

/// Reads the directory that `archive` refers to, by packing it.
fn read_directory(
    directory: PackedDirectory,
    archive: &Archive,
    options: &VerifyOptions,
    secrets: &mut dyn SecretProvider,
    member_digests: MemberDigests,
) -> Result<ReadArchive, Error> {
    let mut read = directory.read(&archive.lists, &archive.exclusions, |packed, needs_digests| {
        let member_digests = if needs_digests { MemberDigests::Keep } else { member_digests };
        read_without_sidecars(packed.surveyed(archive.survey.clone()), options, secrets, member_digests)
    })?;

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
    member_digests: MemberDigests,
) -> Result<ReadArchive, Error> {
    let file_name = archive.file_name().map(str::to_owned);
    let modified = archive.modified();
    let manifest = archive.manifest.take();
    let has_write_ahead_log = archive.has_write_ahead_log;
    let backup_time = archive.backup_time;
    let named_paths = std::mem::take(&mut archive.named_paths);
    let survey = Survey::of(std::mem::take(&mut archive.survey));

    let reader = ArchiveReader::open_for(archive, &options.read, secrets, GzipDecoding::Parallel)?;
    let mut read = read_opened(reader, options, secrets, manifest.as_ref(), survey, &named_paths, member_digests)?;

    if let Some(now) = options.read.now {
        read.read_outcome.records.discard_future_times(now);
    }
    if let Some(Verified { evaluator: Some(evaluator), survey, .. }) = &mut read.verified {
        if let Some(time) = backup_time.or(read.read_outcome.records.backup_time()) {
            evaluator.set_backup_time(time);
        }
        if evaluator.needs_unlock_key() {
            let keys = secrets.unlock_keys().map_err(Error::Secret)?;
            survey.iter_mut().for_each(|survey| survey.set_unlock_keys(&keys));
            evaluator.set_unlock_keys(keys);
        }
    }
    let manifest = manifest.and_then(BackupManifest::into_name);
    Ok(ReadArchive { file_name, modified, manifest, has_write_ahead_log, ..read })
}

/// The backup program duplicity stores complete files in this directory. Its other directories hold pieces, deltas and
/// signatures under the names of the files, so their content would look damaged.
const DUPLICITY_COMPLETE_FILES: &[u8] = b"snapshot/";

/// Reads the members of an archive whose layers are open. `secrets` are for encrypted members.
pub(crate) fn read_opened(
    reader: ArchiveReader,
    options: &VerifyOptions,
    secrets: &mut dyn SecretProvider,
    manifest: Option<&BackupManifest>,
    survey: Option<Box<Survey>>,
    named_paths: &[Vec<u8>],
    member_digests: MemberDigests,
) -> Result<ReadArchive, Error> {
    let mut verifier = new_verifier(&reader, options, secrets);
    verifier.survey = survey;
    verifier.set_named_paths(named_paths);
    if member_digests == MemberDigests::Keep {
        verifier.list_members();
    }
    if let Some(manifest) = manifest {
        verifier.add_manifest(manifest);
    }

    let (outcome, verified) = reader.walk(verifier)?.try_map(Verifier::finish)?.settle().into_parts();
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

    let (rules, selection) = rules_for(reader, options);
    let mut evaluator = RuleEvaluator::new(rules, selection, reader.depth(), &limits);
    if let Some(now) = read.now {
        evaluator.set_clock(now);
    }
    if let Some(time) = read.effective_restore_time() {
        evaluator.set_restore_time(time);
    }

    let mut verifier = Verifier::new(evaluator, options, limits, secrets, reader);
    if reader.is_by_duplicity() {
        verifier.check_content_only_below(DUPLICITY_COMPLETE_FILES);
    }
    verifier
}

/// Chooses the rule sets for an archive.
///
/// Normally these are the ones in `options`. The exception is `--rules none` with a single file, such as a database or
/// a dump. The user still wants to know about damage, and only the rule set for that kind of file detects it.
fn rules_for(reader: &ArchiveReader, options: &VerifyOptions) -> (Vec<Arc<RuleSet>>, RuleSelection) {
    match options.rules.as_slice() {
        [only] if only.id() == ARCHIVE_ONLY && reader.is_single_file() => {
            let sets = single_file_rules().map(|set| Arc::new(set.with_archive_rules_of(only)));
            (sets.chain([Arc::clone(only)]).collect(), RuleSelection::AutoOrLast)
        }
        rules => (rules.to_vec(), options.selection),
    }
}

/// Verifies an archive that is nested in `archive`. `inside` lists the member to open at each level of nesting.
///
/// Only the innermost archive is checked against the rules. Returns the outcomes, outermost first, up to the first
/// archive that could not be read or trusted.
///
/// # Errors
/// Fails if one of the archives cannot be read at all.
pub fn verify_inside(
    archive: Archive,
    inside: &[Vec<u8>],
    options: &VerifyOptions,
    secrets: &mut dyn SecretProvider,
) -> Result<Vec<Verification>, Error> {
    let survey = archive.survey.clone();
    read_inside(archive, inside, options, secrets, |innermost, secrets| {
        read_with_sidecars(innermost.surveyed(survey), options, secrets, MemberDigests::Discard)
    })
}

/// Like [`verify_inside`], but `read` reads the innermost archive.
pub(crate) fn read_inside(
    archive: Archive,
    inside: &[Vec<u8>],
    options: &VerifyOptions,
    secrets: &mut dyn SecretProvider,
    read: impl FnOnce(Archive, &mut dyn SecretProvider) -> Result<ReadArchive, Error>,
) -> Result<Vec<Verification>, Error> {
    let archive = if inside.is_empty() { archive } else { archive.with_sidecars(&options.read)? };
    // Only the outermost archive is a file with a location. The loop below takes the location in its first iteration,
    // which leaves `None` for the inner archives.
    let mut location = archive.location.clone();
    let mut split = archive.split.clone();
    let is_outermost_split = !inside.is_empty() && split.is_some();
    let mut compared_parts = is_outermost_split.then(|| archive.compare_volumes(&options.read)).transpose()?;
    let (innermost, outer) = OuterArchives::open(archive, inside, &options.read, true, secrets)?;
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
        let verified =
            content.map(|content| Verified { inventory: content.inventory, has_data: true, ..Verified::default() });
        let archive = ReadArchive {
            read_outcome: outcome,
            verified,
            file_name,
            location: location.take(),
            split: split.take(),
            ..ReadArchive::default()
        };
        outcomes.push(archive.conclude(options));
        if !is_member_read {
            return Ok(outcomes);
        }
    }
    outcomes.extend(innermost.transpose()?.map(|innermost| innermost.conclude(options)));
    Ok(outcomes)
}

impl Outcome {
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
