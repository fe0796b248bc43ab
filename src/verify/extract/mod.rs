//! Extracts an archive in the same pass that verifies it, and publishes the files only if it is intact.
//!
//! ```text
//! ArchiveReader ──► Extractor ──┬─► Placement ──► Unpacker ──► staging directory ──► target
//!                               └─► Verifier ───► findings ───────────────────────────┘ (only without errors)
//! ```
//! The layers, the container and the recorded digests decide whether the files are published. A damaged dump inside an
//! intact archive is only a warning, because people need their files in any case.
//!
//! An archive stores the content of a file with several names only once. If that member is not selected but a later
//! hard link is, the archive is read a second time.

mod chain;
mod collisions;
mod findings;
mod objects;
mod parents;
mod placement;
mod salvage;
mod selection;
mod sink;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use veritar_archive::{OwnerSource, Staging, TargetError, UnpackError};
use veritar_core::code::{self, Severity};
use veritar_core::{Area, Charset, Finding, SecretProvider, escaped_path};
use veritar_io::ArchivePath;

use crate::archive::Archive;
use crate::cluster_objects::ObjectQuery;
use crate::compare::members::PathFilter;
use crate::digest::HashAlgorithms;
use crate::entry_points::{read_inside, verify};
use crate::error::Error;
use crate::options::{ReadOptions, VerifyOptions};
use crate::read::checked::compare_inner_lists;
use crate::read::settle::ComparedRecords;
use crate::severity_overrides::SeverityOverrides;
use crate::verdict::outcome::{MemberCounts, Outcome, Verdict};
use crate::verifier::ListComparison;
use placement::{DamagedFiles, Originals, Placement};
use sink::{Destination, Tree};

pub use salvage::{Salvage, SalvageRequest, Salvaged, SalvagedNames, extract_salvaged};

/// The most times that an archive is read to find the originals of hard links. A second time is enough, unless a link
/// refers to another link.
const MAX_PASSES: usize = 4;

/// The options for extracting an archive. By default, all members are extracted.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct ExtractOptions {
    /// The options for reading the archive. No digests of members are computed.
    pub read: ReadOptions,
    /// The members to extract, or all if this is empty. The path of a directory selects everything below it. A path may
    /// also be a glob pattern, as for [`PathFilter`].
    pub paths: Vec<Vec<u8>>,
    /// Narrows the selection by patterns.
    pub members: PathFilter,
    /// Whether any difference between the archive and the extracted files is an error, such as another owner.
    pub strict: bool,
    #[doc(hidden)]
    pub owners: Option<OwnerSource>,
    /// The incremental archives that follow the extracted one, oldest first.
    #[doc(hidden)]
    pub increments: Vec<ArchivePath>,
    /// Whether the other members of intact archives are published if some are refused or missing.
    #[doc(hidden)]
    pub keeps_going: bool,
    /// The number of components to remove from the start of each path. As with tar, a leading `./` counts as one.
    pub strip_components: usize,
    /// Whether to restore devices, setuid and setgid bits, and file capabilities.
    pub keep_privileges: bool,
    /// Selects the members whose content is checked, so that a damaged dump or database causes a warning.
    pub checked_content: PathFilter,
    /// Lowers the severity of findings, so that they do not prevent the extraction. Settings that would turn a finding
    /// into an error are ignored.
    pub severities: SeverityOverrides,
    /// Another thread can set this flag to cancel the extraction.
    pub stop: Arc<AtomicBool>,
    /// The character set from which names that are not UTF-8 are converted.
    #[doc(hidden)]
    pub charset: Option<Charset>,
    /// The member to open at each level of nesting, if an inner archive is extracted.
    #[doc(hidden)]
    pub inside: Vec<Vec<u8>>,
    /// Present if the objects of a cluster are extracted in place of the members.
    #[doc(hidden)]
    pub objects: Option<ObjectQuery>,
    /// Whether a bare name in `paths` also selects the only file with that name. See [`ExtractError::WrongGuess`].
    #[doc(hidden)]
    pub guesses_names: bool,
}

impl Default for ExtractOptions {
    fn default() -> Self {
        Self {
            read: ReadOptions { archive_hashes: HashAlgorithms::default(), ..ReadOptions::default() },
            paths: Vec::new(),
            members: PathFilter::default(),
            strict: false,
            owners: None,
            increments: Vec::new(),
            keeps_going: false,
            strip_components: 0,
            keep_privileges: false,
            checked_content: PathFilter::default(),
            severities: SeverityOverrides::default(),
            stop: Arc::default(),
            charset: None,
            inside: Vec::new(),
            objects: None,
            guesses_names: false,
        }
    }
}

impl ExtractOptions {
    fn selects_all(&self) -> bool {
        self.paths.is_empty() && self.members.globs() == (&[], &[])
    }
}

/// The result of an extraction.
#[derive(Debug, Clone)]
#[non_exhaustive]
#[must_use = "nothing has been extracted if the archive is damaged"]
pub struct Extraction {
    /// The number of members in the target directory, or `None` if nothing was extracted.
    pub extracted: Option<MemberCounts>,
    /// The findings about the archive and about its extraction. The verdict is [`Verdict::Pass`] only if everything
    /// that was selected has been extracted. It does not say that the backup is complete, because no product's rules
    /// are applied.
    pub outcome: Outcome,
    /// The outcomes of the increments of a chain, newest first.
    increments: Vec<Outcome>,
    /// Whether the file system of the target cannot hold a member.
    #[doc(hidden)]
    pub is_target_unfit: bool,
    /// The members that were selected by their file names.
    #[doc(hidden)]
    pub guessed_paths: Vec<Vec<u8>>,
}

impl Extraction {
    /// Returns the outcomes of all archives. The last one is [`Self::outcome`].
    #[doc(hidden)]
    pub fn outcomes(&self) -> impl Iterator<Item = &Outcome> {
        self.increments.iter().chain(&self.outcome.outer).chain([&self.outcome])
    }
}

/// The reason why an extraction could not be attempted or finished. Nothing has been extracted.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ExtractError {
    /// The archive or a secret could not be read.
    #[error(transparent)]
    Read(#[from] Error),
    /// The target is not an empty directory, or another extraction is using it.
    #[error("{} {problem}", escaped_path(target))]
    Target {
        /// The target directory.
        target: PathBuf,
        /// The problem, as the rest of a sentence that begins with the path.
        problem: String,
    },
    /// Writing failed, for example because the disk is full.
    #[error("failed to write {name}: {error}")]
    Write {
        /// The escaped path of the member or of the target.
        name: String,
        /// The error of the system.
        #[source]
        error: io::Error,
    },
    /// The archive exceeds one of the [`Limits`](veritar_core::Limits) for extraction. The message names it.
    #[error("{0}")]
    Limit(String),
    /// The selected objects cannot be extracted together, or not from a stream.
    #[doc(hidden)]
    #[error("{0}")]
    Selection(String),
    /// The extraction must be repeated without [`ExtractOptions::guesses_names`].
    #[doc(hidden)]
    #[error("several members have one of the names")]
    WrongGuess,
    /// [`ExtractOptions::stop`] was set.
    #[error("cancelled")]
    Cancelled,
}

impl From<UnpackError> for ExtractError {
    fn from(error: UnpackError) -> Self {
        match error {
            UnpackError::Limit(message) => Self::Limit(message),
            UnpackError::Write { member, error } => Self::Write { name: member, error },
        }
    }
}

impl ExtractError {
    fn writing(target: &Path, error: io::Error) -> Self {
        Self::Write { name: escaped_path(target).to_string(), error }
    }
}

/// Extracts `archive` into the directory `target`, which must be empty or not exist.
///
/// The files appear only after every layer, the container, and any checksum file, receipt or signature next to the
/// archive have been verified. Nothing is ever written outside `target`, or through a link from the archive.
///
/// ```
/// use veritar::{ExtractOptions, KnownSecrets, Verdict};
/// # std::env::set_current_dir("../..")?;
/// # let scratch = tempfile::tempdir()?;
/// # let target = scratch.path().join("restored");
///
/// let mut options = ExtractOptions::default();
/// options.paths.push(b"*.pem".to_vec());
/// let archive = "corpus/good/ucp-mke-3.4.5.tar";
/// let extraction = veritar::extract(archive, &target, &options, &mut KnownSecrets::default())?;
/// for finding in &extraction.outcome.findings {
///     println!("{}: {}", finding.code.id, finding.message);
/// }
/// assert_eq!(extraction.outcome.verdict, Verdict::Pass);
/// assert!(extraction.extracted.is_some_and(|members| members.files > 0));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Errors
/// Fails if the archive cannot be read or the target cannot be written. Damage is reported in the [`Extraction`]
/// instead, as is a member that cannot be extracted safely.
pub fn extract(
    archive: impl Into<Archive>,
    target: impl AsRef<Path>,
    options: &ExtractOptions,
    secrets: &mut dyn SecretProvider,
) -> Result<Extraction, ExtractError> {
    let staging = staging_for(target.as_ref())?;
    let archive = archive.into();
    let reopener = archive.reopener();
    let again = reopener.as_ref().map(|reopen| reopen as &dyn Fn() -> Archive);
    extract_into(&staging, ArchiveInput { archive, again }, options, secrets)
}

/// Prepares an extraction to `target`.
///
/// # Errors
/// Fails if `target` cannot be used.
pub fn staging_for(target: &Path) -> Result<Staging, ExtractError> {
    Staging::create(target).map_err(|error| match error {
        TargetError::Unusable(problem) => ExtractError::Target { target: target.to_owned(), problem },
        TargetError::System(error) => ExtractError::writing(target, error),
    })
}

/// An archive to extract.
pub struct ArchiveInput<'a> {
    /// The archive for the first pass.
    pub archive: Archive,
    /// Opens the archive again. It is `None` for a stream.
    pub again: Option<&'a dyn Fn() -> Archive>,
}

/// Like [`extract()`], for a caller that has prepared the staging directory.
///
/// # Errors
/// See [`ExtractError`].
pub fn extract_into(
    staging: &Staging,
    input: ArchiveInput<'_>,
    options: &ExtractOptions,
    secrets: &mut dyn SecretProvider,
) -> Result<Extraction, ExtractError> {
    let policy = if options.keeps_going { Policy::KeepGoing } else { Policy::AllOrNothing };
    ExtractionJob { staging, options, policy, damaged: None }.run(input, secrets)
}

/// Says what an error means for the other members.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Policy {
    AllOrNothing,
    /// Whatever could be written is published, if the archive is intact.
    KeepGoing,
    /// Whatever could be read and written is published.
    Salvage,
}

struct ExtractionJob<'a> {
    staging: &'a Staging,
    options: &'a ExtractOptions,
    policy: Policy,
    /// The files to keep apart, if the archive consists of salvaged members.
    damaged: Option<&'a DamagedFiles>,
}

/// The result of reading the archive once.
struct Pass<'a> {
    extraction: Extraction,
    /// The files that were written. It is `None` if they must not be published.
    tree: Option<Tree<'a>>,
}

impl<'a> ExtractionJob<'a> {
    fn run(&self, input: ArchiveInput<'_>, secrets: &mut dyn SecretProvider) -> Result<Extraction, ExtractError> {
        match self.read_with_originals(input, secrets)? {
            Pass { extraction, tree: Some(tree) } => self.publish(tree, extraction),
            Pass { extraction, tree: None } => Ok(extraction),
        }
    }

    /// Reads the archive, and reads it again if an image or selected hard links need members that were skipped.
    fn read_with_originals(
        &self,
        ArchiveInput { archive, again }: ArchiveInput<'_>,
        secrets: &mut dyn SecretProvider,
    ) -> Result<Pass<'a>, ExtractError> {
        let mut pass = self.read_chain(archive, again, Originals::default(), secrets)?;
        let Some(open) = again else { return Ok(pass) };
        if let Some(tree) = pass.tree.take_if(|tree| tree.image.is_some()) {
            return self.read(open(), again, Destination::Begun(Box::new(tree)), secrets);
        }
        for _ in 1..MAX_PASSES {
            let Some(Tree { unpacker, placement, .. }) = pass.tree.take_if(|tree| tree.placement.lacks_originals())
            else {
                break;
            };
            // The writers must have stopped before their files are removed.
            drop(unpacker);
            pass = self.read_chain(open(), again, placement.into_originals(), secrets)?;
        }
        Ok(pass)
    }

    /// Reads the increments from the newest to the oldest, if there are any, and then `archive`.
    fn read_chain(
        &self,
        archive: Archive,
        again: Option<&dyn Fn() -> Archive>,
        originals: Originals,
        secrets: &mut dyn SecretProvider,
    ) -> Result<Pass<'a>, ExtractError> {
        let mut destination =
            Destination::New(Box::new(Placement::new(self.staging, self.options, originals, self.damaged)));
        let mut increments = Vec::new();
        for path in self.options.increments.iter().rev() {
            let pass = self.read(Archive::of(path), None, destination, secrets)?;
            let Some(tree) = pass.tree else { return Ok(pass) };
            destination = Destination::Begun(Box::new(tree));
            increments.push(pass.extraction.outcome);
        }

        let mut pass = self.read(archive, again, destination, secrets)?;
        if !increments.is_empty() {
            let outcome = &mut pass.extraction.outcome;
            outcome.findings.retain(|finding| finding.code != &code::TAR_INCREMENTAL);
            let of_increments = increments.iter().flat_map(|increment| increment.findings.clone());
            outcome.findings.extend(of_increments.filter(|finding| finding.code != &code::TAR_INCREMENTAL));
            if outcome.verdict == Verdict::Pass {
                outcome.verdict = Verdict::of(&outcome.findings, false);
            }
            pass.extraction.increments = increments;
        }
        Ok(pass)
    }

    /// Reads the archive, and writes the selected members into the staging directory.
    fn read(
        &self,
        archive: Archive,
        again: Option<&dyn Fn() -> Archive>,
        destination: Destination<'a>,
        secrets: &mut dyn SecretProvider,
    ) -> Result<Pass<'a>, ExtractError> {
        let inside = &[&archive.inside[..], &self.options.inside].concat();
        let options = self.verify_options();
        // `read_inside` compares the parts of an outer archive itself.
        let is_compared_later = !inside.is_empty() && archive.split.is_some();
        let volumes =
            if is_compared_later { ComparedRecords::default() } else { archive.compare_volumes(&options.read)? };
        let lists = if again.is_some() && self.is_whole_local_file(&archive) {
            ListComparison::Later
        } else {
            ListComparison::Now
        };
        let mut written = Ok(None);
        let mut outer = read_inside(archive, inside, &options, secrets, |archive, secrets| {
            let (read, tree) = match &self.options.objects {
                Some(query) => objects::read(archive, query, destination, again.is_some(), &options.read, secrets)?,
                None => sink::read(archive, self, destination, lists, &options, secrets)?,
            };
            written = tree;
            Ok(read)
        })?;
        let mut tree = written?;

        if outer.iter().any(|archive| archive.packaging().is_encrypted()) {
            self.staging.keep_private();
        }
        let is_innermost_trusted = outer.len() > inside.len();
        if let Some(outermost) = outer.first_mut() {
            outermost.compared.extend(volumes.comparisons);
            outermost.findings.extend(volumes.findings);
        }
        for outcome in &mut outer {
            findings::remove_irrelevant(outcome);
        }
        if let (Some(open), Some(outermost)) = (again, outer.first_mut()) {
            self.accept_usual_padding(outermost, open, secrets)?;
            let has_list = outermost.findings.iter().any(|finding| *finding.code == code::CHECKSUM_NOT_COMPARED);
            if lists == ListComparison::Later && has_list && tree.is_some() {
                outermost.findings.retain(|finding| Area::of(finding.code) != Area::Checksum);
                for finding in compare_inner_lists(open(), &options.read, secrets)? {
                    outermost.add_finding(finding, &options);
                }
            }
        }
        let Some(mut outcome) = outer.pop() else { unreachable!("the outermost archive always has an outcome") };
        let is_target_unfit = tree.as_ref().is_some_and(|tree| tree.is_abandoned && is_innermost_trusted);
        if is_target_unfit && let Some(abandoned) = tree.take() {
            // The archive was not read to its end, so nothing can be said about it.
            outcome.findings = findings::refusals(&abandoned.unpacker.finish()?, self.policy);
        }
        if let Some(chain) = tree.as_mut().and_then(|tree| tree.placement.chain.as_mut()) {
            chain.end_archive(&outcome.source);
        }
        // An inner archive is no better than the archives around it.
        outcome.findings.splice(..0, outer.iter().flat_map(errors).cloned());
        outcome.judge(&options);

        let is_acceptable = !outcome.findings.iter().any(Finding::is_blocking) || self.policy == Policy::Salvage;
        if !is_innermost_trusted || !is_acceptable {
            tree = None;
        }
        if tree.is_none() && outcome.verdict == Verdict::Pass {
            outcome.verdict = Verdict::Inconclusive;
        }
        outcome.outer = outer;
        let extraction =
            Extraction { extracted: None, outcome, increments: Vec::new(), is_target_unfit, guessed_paths: Vec::new() };
        Ok(Pass { extraction, tree })
    }

    /// Whether all of one local file is extracted. Hashing its members would take longer than writing them, while a
    /// second read is cheap.
    fn is_whole_local_file(&self, archive: &Archive) -> bool {
        let ExtractOptions { inside, increments, .. } = self.options;
        let is_whole = self.options.selects_all() && inside.is_empty() && increments.is_empty();
        is_whole && archive.location.as_ref().is_some_and(|path| path.file().is_some())
    }

    /// Returns the options of `veritar verify --rules none`, without digests of the members.
    fn verify_options(&self) -> VerifyOptions {
        VerifyOptions {
            judged_content: self.options.checked_content.clone(),
            severities: self.options.severities.without_errors(),
            ..VerifyOptions::for_content(&self.options.read)
        }
    }

    /// A long run of zeros after a tar may have replaced members, but some products always write one. Only their rule
    /// sets know that, so in this rare case the archive is verified with all rules.
    fn accept_usual_padding(
        &self,
        outcome: &mut Outcome,
        open: &dyn Fn() -> Archive,
        secrets: &mut dyn SecretProvider,
    ) -> Result<(), Error> {
        let is_padding = |finding: &Finding| finding.code == &code::TAR_ZEROS_AT_END;
        let mut blocking = outcome.findings.iter().filter(|finding| finding.is_blocking()).peekable();
        if blocking.peek().is_none() || !blocking.all(is_padding) {
            return Ok(());
        }
        let options = VerifyOptions { read: self.verify_options().read, ..VerifyOptions::default() };
        let verified = verify(open(), &options, secrets)?;
        if verified.findings.iter().any(|finding| is_padding(finding) && finding.severity == Severity::Info) {
            outcome.findings.retain(|finding| !is_padding(finding));
            outcome.verdict = Verdict::of(&outcome.findings, false);
        }
        Ok(())
    }

    /// Completes the tree, and makes it the target unless a selected member is missing from it.
    fn publish(&self, tree: Tree<'_>, mut extraction: Extraction) -> Result<Extraction, ExtractError> {
        let Tree { mut unpacker, mut placement, mut counts, originals, .. } = tree;
        placement.add_parents(&mut unpacker)?;
        let mut unpacked = unpacker.finish()?;
        counts.files = counts.files.saturating_sub(unpacked.unwritten_files);
        // An original that was not selected has been counted as a file, and its first hard link takes its place.
        let originals = originals.min(counts.links);
        counts.links -= originals;
        counts.entries = counts.entries.saturating_sub(unpacked.unwritten_files + originals);

        extraction.guessed_paths = placement.selection.guessed_paths().map(<[u8]>::to_vec).collect();
        extraction.is_target_unfit = unpacked.refused.first().is_some_and(|member| member.reason.is_due_to_target());
        let outcome = &mut extraction.outcome;
        let mut errors = findings::refusals(&unpacked, self.policy);
        errors.extend(placement.errors());
        let (collisions, accepted): (Vec<_>, _) =
            placement.collisions.findings(self.options).partition(|finding| finding.severity == Severity::Error);
        errors.extend(collisions);
        findings::add_all(outcome, accepted);
        if counts.entries == 0 && errors.is_empty() {
            errors.push(findings::nothing_selected(self.options));
        }
        let differences = |unpacked: &_| {
            let warnings = findings::warnings(unpacked).chain(placement.warnings());
            let graded = warnings.map(|warning| findings::as_error_if(self.options.strict, warning));
            graded.chain(placement.chain_findings()).collect::<Vec<_>>()
        };
        let mut fatal_differences = differences(&unpacked);
        fatal_differences.retain(|finding| finding.severity == Severity::Error);
        let is_complete = errors.is_empty() && fatal_differences.is_empty();
        let is_worth_salvaging = counts.entries > 0 && !placement.collisions.exposes_files(self.options);
        let is_acceptable = is_complete || (self.policy != Policy::AllOrNothing && is_worth_salvaging);
        findings::add_all(outcome, errors);
        if !is_acceptable {
            findings::add_all(outcome, fatal_differences);
            return Ok(extraction);
        }

        self.check_stop()?;
        self.staging.publish(&mut unpacked).map_err(|error| ExtractError::writing(self.staging.target(), error))?;
        findings::add_all(outcome, differences(&unpacked));
        extraction.extracted = Some(counts);
        Ok(extraction)
    }

    fn check_stop(&self) -> Result<(), ExtractError> {
        if self.options.stop.load(Ordering::Relaxed) { Err(ExtractError::Cancelled) } else { Ok(()) }
    }
}

fn errors(outcome: &Outcome) -> impl Iterator<Item = &Finding> {
    outcome.findings.iter().filter(|finding| finding.severity == Severity::Error)
}
