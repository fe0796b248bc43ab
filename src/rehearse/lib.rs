//! Restores backups into temporary engines on this machine, and compares what comes back with what the archives
//! contain.
//!
//! This crate is internal and may change in any release. The stable interface is the crate `veritar`.
//!
//! ```text
//! verified archive ──► extract ──► work_dir ──► engine in a sandbox ──► what it lists ─┐
//!                                     └──────► what the files say ─────────────────────┴─► findings, times ──► report
//! ```
//! Each product has a module that restores it: `swarm`, `ucp` (the management layer of Docker Enterprise), `etcd` and
//! `registry` (including Docker Trusted Registry, DTR). The *engine* is the server program that reads the restored
//! data. It has no network access and runs none of the restored workload.
//!
//! `content` handles all other backups. It runs the commands that the crate `steps` has planned, and passes dumps and
//! databases to `postgres`, `mysql` and `sqlite`. These run their programs in a `confinement`, which unlike the
//! `sandbox` of the others needs no root.
//!
//! [`rehearse_all`] and [`write_restore_script`] derive their statements from the same `plan`. A rehearsal streams that
//! script to a temporary server, and `veritar restore-script` prints it for the restore steps.

mod confinement;
mod content;
mod counts;
mod dtr;
mod mysql;
mod plan;
mod script;
mod sequence;
mod etcd;
mod extract;
mod postgres;
mod registry;
mod report;
mod sandbox;
mod source;
mod sqlite;
mod swarm;
mod tls;
mod ucp;
mod ucp_restore;
mod unix_http;
mod work_dir;

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};

use veritar_core::code::{self, Code, Severity};
use veritar_core::known::product;
use veritar_core::{Finding, Location, SecretProvider, counted, escaped_path, escaped_short};
use veritar_history::document::{ArchiveRecord, Overall, Prerequisite, Restored, RestoredDatabase, RestoredTable};
use veritar_io::ArchivePath;
use veritar_steps::UserOptions;
use veritar_verify::{Archive, Digests, Outcome, PathFilter, ReadOptions, Verdict, VerifyOptions};

use extract::{Select, decode_archive};

pub use report::RehearsalRun;
pub use script::write_restore_script;
pub use sequence::rehearse_all;
pub use work_dir::WorkDir;

// Only the tests use these.
pub use extract::{ExtractError, Extracted, extract_archive};
pub use swarm::compare_swarm;

/// The product in the report on an archive that no rules match.
const UNKNOWN_PRODUCT: &str = "unknown";

/// The settings that all rehearsals of a run share.
#[derive(Debug, Clone, Default)]
pub struct RehearsalOptions {
    /// The directory in which work directories are created. It is empty if nothing is written.
    pub work_parent: PathBuf,
    /// The `dockerd` programs to choose from for Swarm backups. If the list is empty, the installed ones are used.
    pub dockerd: Vec<PathBuf>,
    /// Whether to run UCP's own restore, with its images on this machine.
    pub with_ucp: bool,
    /// Whether dumps may be loaded with a weaker confinement if the sandbox is refused.
    pub is_disposable: bool,
    /// The options for reading the archives.
    pub read: ReadOptions,
    /// The members that are restored if they are dumps or databases.
    pub checked_content: PathFilter,
    /// The user's options that the restore steps repeat.
    pub repeated: UserOptions,
    /// The options with which `veritar restore-script` verifies a dump by default.
    pub dump_verification: VerifyOptions,
    /// The recovery time after which the restore of files and dumps is stopped.
    pub max_duration: Option<Duration>,
    /// Cancels the rehearsal when it is set.
    pub stop: Arc<AtomicBool>,
}

/// A step of the restore, and how long it took.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TimedStep {
    /// The name of the step in reports.
    pub name: &'static str,
    /// The time that the step took.
    pub duration: Duration,
    /// Whether a real restore also needs this step, so that it counts towards the recovery time.
    pub is_restore: bool,
}

/// The rehearsal of one archive.
#[derive(Debug, Clone, Default)]
pub struct Rehearsal {
    /// The archive's name.
    pub source: String,
    /// The product that the archive backs up, such as `swarm`.
    pub product: String,
    /// The digests of the archive file.
    pub digests: Digests,
    /// The program and version that restored the archive.
    pub engine: Option<String>,
    /// The steps so far, in order.
    pub steps: Vec<TimedStep>,
    /// The expected and the restored number of objects of each kind.
    pub restored: Vec<Restored>,
    /// The tables of the restored dumps.
    pub tables: Vec<RestoredTable>,
    /// The things that a restore of the dumps needs.
    pub prerequisites: BTreeSet<Prerequisite>,
    /// The parts of a real restore that were not tried, if they depend on the content of the archive.
    pub left_out: Vec<String>,
    /// The databases that the dumps were restored into.
    pub databases: Vec<RestoredDatabase>,
    /// The things from which the servers were not isolated.
    pub not_isolated: Vec<&'static str>,
    /// Findings about the archive and its restore.
    pub findings: Vec<Finding>,
    /// Whether the restore was stopped at the time limit.
    pub was_stopped: bool,
    /// The input or output error that ended the rehearsal, if any.
    pub error: Option<String>,
}

/// The reason why a rehearsal ended early.
#[derive(Debug, Clone)]
pub enum Failure {
    /// The rehearsal reports a finding with this code and message.
    Finding(&'static Code, String),
    /// Reading or writing failed, so nothing is known about the backup.
    InputOutput(String),
}

impl From<ExtractError> for Failure {
    fn from(error: ExtractError) -> Self {
        let message = error.to_string();
        match error {
            ExtractError::Unsafe { .. } => Self::Finding(&code::REHEARSE_UNSAFE_MEMBER, message),
            ExtractError::Limit(_) | ExtractError::NoSpace(_) => not_possible(message),
            ExtractError::Write { .. } | ExtractError::Cancelled | ExtractError::Incomplete | ExtractError::Read(_) => {
                Self::InputOutput(message)
            }
        }
    }
}

impl Rehearsal {
    /// Creates a rehearsal without any results.
    pub fn new(source: &str, product: &str) -> Self {
        Self { source: source.to_owned(), product: product.to_owned(), ..Self::default() }
    }

    /// Returns the verdict. A rehearsal passes only if it restored something and nothing is missing.
    pub fn verdict(&self) -> Overall {
        if self.error.is_some() {
            return Overall::Error;
        }
        let has_restored = self.restored.iter().any(|kind| kind.restored > 0);
        let is_complete = self.restored.iter().all(|kind| kind.restored == kind.expected);
        match Verdict::of(&self.findings, false) {
            Verdict::Fail => Overall::Fail,
            Verdict::Pass if has_restored && is_complete => Overall::Pass,
            Verdict::Pass | Verdict::Inconclusive => Overall::Inconclusive,
        }
    }

    /// Returns the time that the restore took, not counting the verification and the comparison.
    pub fn recovery_time(&self) -> Duration {
        self.steps.iter().filter(|step| step.is_restore).map(|step| step.duration).sum()
    }

    /// Describes what a rehearsal of this product does not test. Returns `None` if nothing was restored.
    pub fn not_tried(&self) -> Option<Cow<'static, str>> {
        if self.restored.is_empty() {
            return None;
        }
        let not_tried = match self.product.as_str() {
            _ if !self.left_out.is_empty() => return Some(self.left_out.join("; ").into()),
            product::SWARM => "running the containers of the services, and rejoining other nodes",
            product::UCP if self.restored.iter().any(|kind| kind.what == ucp_restore::CONTAINER) => "a login to UCP",
            product::UCP => "UCP itself, with its users",
            product::DTR => "DTR itself, with its users and settings",
            product::ETCD => "the programs that use this database",
            _ => "the settings of the registry, and its users",
        };
        Some(not_tried.into())
    }

    /// Adds a finding about the whole archive.
    pub fn add(&mut self, code: &'static Code, message: impl Into<String>) {
        self.findings.push(Finding::new(code, Location::whole(), message));
    }

    /// Like [`Self::add`], but a `fix` replaces the general advice of the code.
    fn add_with_fix(&mut self, code: &'static Code, message: impl Into<String>, fix: Option<&str>) {
        let mut finding = Finding::new(code, Location::whole(), message);
        finding.fix = fix.map(str::to_owned);
        self.findings.push(finding);
    }

    /// Names the `member` in the findings from the index `first` on, except in those that already name one.
    fn attribute_findings(&mut self, first: usize, member: Option<&str>) {
        let Some(member) = member else { return };
        for finding in self.findings.iter_mut().skip(first).filter(|finding| finding.location.entry.is_none()) {
            finding.message = format!("{member}: {}", finding.message);
            finding.location = Location::whole().of_entry(member.as_bytes());
        }
    }

    /// Adds to the numbers of expected and restored items of one kind.
    fn count(&mut self, what: &'static str, expected: u64, restored: u64) {
        match self.restored.iter_mut().find(|kind| kind.what == what) {
            Some(kind) => {
                kind.expected = kind.expected.saturating_add(expected);
                kind.restored = kind.restored.saturating_add(restored);
            }
            None => self.restored.push(Restored { what: what.into(), expected, restored }),
        }
    }

    /// Lists things of one `kind` that a restore needs.
    fn add_prerequisites(&mut self, kind: &'static str, mut names: Vec<String>) {
        names.retain(|name| self.prerequisites.insert(Prerequisite { kind: kind.into(), name: name.clone() }));
        if !names.is_empty() {
            self.add(
                &code::REHEARSE_PREREQUISITE,
                format!("a restore needs {}: {}", counted(names.len(), kind), listed(&names)),
            );
        }
    }

    /// Reports a `table` whose rows a later part of the dump drops, unless the user accepts that.
    fn check_overwritten(&mut self, table: Option<&[u8]>, options: &RehearsalOptions) {
        if let Some(table) = table
            && !options.repeated.lowered.contains(&&code::SQL_OVERWRITTEN)
        {
            let message = format!("the dump loads rows into {}, and then replaces that table", escaped_short(table));
            self.add(&code::SQL_OVERWRITTEN, message);
        }
    }

    fn leave_out(&mut self, what: &str) {
        if self.left_out.iter().all(|known| known != what) {
            self.left_out.push(what.to_owned());
        }
    }

    fn error_count(&self) -> usize {
        self.findings.iter().filter(|finding| finding.severity == Severity::Error).count()
    }

    /// Adds a program to those that restored the archive.
    fn add_engine(&mut self, name: &str) {
        match &mut self.engine {
            Some(names) if names.split(", ").any(|known| known == name) => {}
            Some(names) => *names = format!("{names}, {name}"),
            None => self.engine = Some(name.to_owned()),
        }
    }

    /// Adds up the steps with the same name, which an archive with several dumps has.
    fn merge_steps(&mut self) {
        for step in std::mem::take(&mut self.steps) {
            match self.steps.iter_mut().find(|known| known.name == step.name) {
                Some(known) => known.duration += step.duration,
                None => self.steps.push(step),
            }
        }
    }

    fn fail(&mut self, failure: Failure) {
        match failure {
            Failure::Finding(code, message) => {
                self.was_stopped = *code == code::REHEARSE_TOO_SLOW;
                self.add(code, message);
            }
            Failure::InputOutput(message) => self.error = Some(message),
        }
    }

    /// Runs and times a step that a real restore also needs.
    fn step<T, E>(&mut self, name: &'static str, run: impl FnOnce() -> Result<T, E>) -> Result<T, E> {
        let start = Instant::now();
        let result = run();
        self.steps.push(TimedStep { name, duration: start.elapsed(), is_restore: true });
        result
    }

    /// Runs and times a step that only a rehearsal needs.
    fn rehearsal_only_step<T>(&mut self, name: &'static str, run: impl FnOnce() -> T) -> T {
        let start = Instant::now();
        let result = run();
        self.steps.push(TimedStep { name, duration: start.elapsed(), is_restore: false });
        result
    }
}

/// An archive that was verified.
#[derive(Clone, Copy)]
pub struct VerifiedArchive<'a> {
    /// The result of the verification.
    pub outcome: &'a Outcome,
    /// How long the verification took.
    pub duration: Duration,
    /// Where the archive can be read again.
    pub path: &'a ArchivePath,
}

/// An archive to restore, with those that it builds on.
pub struct VerifiedBackup<'a> {
    /// The archive that the report is about.
    pub newest: VerifiedArchive<'a>,
    /// The full backup and the increments before `newest`, oldest first.
    pub earlier: Vec<VerifiedArchive<'a>>,
    /// The records of all these archives, oldest first.
    pub records: Vec<&'a ArchiveRecord>,
    /// The findings of an audit about the chain. An error means that it is broken.
    pub findings: &'a [Finding],
}

impl VerifiedArchive<'_> {
    /// Opens the archive again, or the directory that is a dump.
    fn open(&self) -> Archive {
        match self.path.file() {
            Some(directory) if self.path.is_directory() => source::open_directory(directory),
            _ => Archive::of(self.path),
        }
    }

    /// Returns the product of the first rule set that applied, or `unknown`.
    pub fn product(&self) -> &str {
        let rules = if content::is_of_unknown_product(self.outcome) { None } else { self.outcome.rules.first() };
        rules.map_or(UNKNOWN_PRODUCT, |rules| &rules.product)
    }

    /// Whether the restore needs the sandbox that only root can create.
    pub fn needs_root(&self) -> bool {
        self.outcome.verdict == Verdict::Pass
            && matches!(
                self.product(),
                product::SWARM | product::UCP | product::ETCD | product::REGISTRY | product::DTR
            )
    }
}

/// The options and secrets that the product modules need.
struct RehearsalContext<'a> {
    options: &'a RehearsalOptions,
    secrets: &'a mut dyn SecretProvider,
}

impl RehearsalContext<'_> {
    /// Extracts the members that `select` chooses into the subdirectory `name` of the work directory. Fails if the
    /// archive has changed since it was verified.
    fn extract(
        &mut self,
        archive: VerifiedArchive<'_>,
        work: &WorkDir,
        name: &str,
        select: impl Select,
    ) -> Result<Extracted, Failure> {
        let (read, target) = (self.read_options(), work.path().join(name));
        let extracted = extract_archive(archive.open(), &read, self.secrets, &target, &self.options.stop, select)?;
        check_unchanged(archive, extracted.archive)?;
        Ok(extracted)
    }

    /// Writes the archive to the new file `target`, without its compression and encryption. Fails if the archive has
    /// changed since it was verified.
    fn copy_tar(&mut self, archive: VerifiedArchive<'_>, target: &Path) -> Result<(), Failure> {
        let read = self.read_options();
        let digests = decode_archive(archive.open(), &read, self.secrets, target, &self.options.stop)?;
        check_unchanged(archive, digests)
    }

    /// Returns the options for reading an archive again. They request the SHA-256 that [`check_unchanged`] compares.
    fn read_options(&self) -> ReadOptions {
        let mut read = self.options.read.clone();
        read.archive_hashes.sha256 = true;
        read
    }

    /// Returns the options for reading an extracted member. Only the outer archive needs a signature and a digest.
    fn member_options(&self) -> ReadOptions {
        let mut read = self.options.read.clone();
        read.trust.certificates = Default::default();
        read.archive_hashes = Default::default();
        read
    }
}

/// Fails if reading `archive` again gave another SHA-256 than its verification did.
fn check_unchanged(archive: VerifiedArchive<'_>, read_again: Digests) -> Result<(), Failure> {
    if let Some(verified) = archive.outcome.digests.sha256
        && read_again.sha256 != Some(verified)
    {
        return Err(Failure::InputOutput(
            "the archive changed after its verification; run the rehearsal again".to_owned(),
        ));
    }
    Ok(())
}

/// Returns the failure for a restore that this machine cannot perform. It says nothing about the backup itself.
fn not_possible(message: impl Into<String>) -> Failure {
    Failure::Finding(&code::REHEARSE_NOT_POSSIBLE, message.into())
}

fn too_many_objects() -> Failure {
    let message = "the dump has too many objects; dump each schema or database separately";
    Failure::Finding(&code::REHEARSE_UNSUPPORTED, message.to_owned())
}

/// Returns the failure for a command of the client that the script cannot separate from the text around it.
fn entangled_command(offset: u64, problem: &str) -> Failure {
    let message = format!(
        "the command of the client at byte {offset} of the SQL {problem}, so the dump cannot be restored safely; \
         remove the command from a copy of the dump, or load the dump into a new server yourself"
    );
    Failure::Finding(&code::REHEARSE_UNSUPPORTED, message)
}

/// Joins the first `items` for a message, and says how many more there are.
fn listed(items: &[String]) -> String {
    const MAX_ITEMS: usize = 10;
    match items.split_at_checked(MAX_ITEMS) {
        Some((first, rest)) if !rest.is_empty() => format!("{}, and {} more", first.join(", "), rest.len()),
        _ => items.join(", "),
    }
}

fn input_output(error: std::io::Error) -> Failure {
    Failure::InputOutput(format!("failed to use the work directory: {error}"))
}

/// The path of a Unix socket is limited to about 100 bytes. Engines create their sockets in the work directory, so the
/// path of its parent must be short.
const MAX_WORK_PARENT_BYTES: usize = 60;
/// The sandbox replaces these directories, so a work directory inside them would be invisible.
const HIDDEN_DIRECTORIES: [&str; 4] = ["/dev", "/etc", "/proc", "/run"];

impl RehearsalOptions {
    /// Creates a work directory, after checking that an engine can use its path.
    fn work_dir(&self) -> Result<WorkDir, Failure> {
        let path = self.work_parent.canonicalize().unwrap_or_else(|_| self.work_parent.clone());
        let bytes = path.as_os_str().as_encoded_bytes();
        let has_special_characters = bytes.iter().any(|byte| !byte.is_ascii_graphic() || *byte == b'\\');
        let is_too_long = bytes.len() > MAX_WORK_PARENT_BYTES;
        let is_hidden = HIDDEN_DIRECTORIES.iter().any(|directory| path.starts_with(directory));
        if has_special_characters || is_too_long || is_hidden {
            let message = format!(
                "{} cannot be used as the work directory; set --work-dir to a short path without spaces, outside of {}",
                escaped_path(&path),
                HIDDEN_DIRECTORIES.join(", ")
            );
            return Err(not_possible(message));
        }
        WorkDir::create(&self.work_parent).map_err(|error| self.no_work_dir(&error))
    }

    fn no_work_dir(&self, error: &std::io::Error) -> Failure {
        let parent = escaped_path(&self.work_parent);
        Failure::InputOutput(format!("failed to create a directory in {parent}: {error}; set --work-dir"))
    }
}

#[cfg(test)]
mod tests {
    use veritar_core::KnownSecrets;
    use veritar_verify::verify;

    use super::*;

    const TAR_BYTES: usize = 10_240;

    /// Returns a tar whose only member is an empty file.
    fn tar(member: &str) -> Vec<u8> {
        let mut tar = vec![0; TAR_BYTES];
        // These are the name, the mode, the size, the checksum while it is computed, the type and the magic.
        for (offset, field) in
            [(0, member), (100, "0000644"), (124, "00000000000"), (148, "        "), (156, "0"), (257, "ustar  ")]
        {
            tar[offset..offset + field.len()].copy_from_slice(field.as_bytes());
        }
        let checksum: u32 = tar.iter().copied().map(u32::from).sum();
        tar[148..155].copy_from_slice(format!("{checksum:06o}\0").as_bytes());
        tar
    }

    /// Verifies the tar `verified`, but then finds the tar `found` when copying it. Returns the content of the copy.
    fn copy(verified: &[u8], found: &[u8], max_bytes: usize) -> Result<Vec<u8>, Failure> {
        let directory = tempfile::tempdir().unwrap();
        let (file, mut secrets) = (directory.path().join("backup.tar"), KnownSecrets::default());
        std::fs::write(&file, verified).unwrap();
        let outcome = verify(&*file, &VerifyOptions::default(), &mut secrets).unwrap();
        std::fs::write(&file, found).unwrap();
        let archive = VerifiedArchive { outcome: &outcome, duration: Duration::ZERO, path: &ArchivePath::from(&*file) };

        let mut read = ReadOptions::default();
        read.limits = read.limits.adjusted(|limits| limits.extracted_bytes = max_bytes as u64);
        let work_parent = directory.path().to_owned();
        let options = RehearsalOptions { work_parent, read, ..RehearsalOptions::default() };

        let target = directory.path().join("copy.tar");
        RehearsalContext { options: &options, secrets: &mut secrets }.copy_tar(archive, &target)?;
        Ok(std::fs::read(target).unwrap())
    }

    #[test]
    fn a_tar_is_only_copied_if_it_is_the_verified_one() {
        assert_eq!(copy(&tar("a"), &tar("a"), 0).unwrap(), tar("a"));
        let replaced = copy(&tar("a"), &tar("b"), 0);
        assert!(matches!(replaced, Err(Failure::InputOutput(message)) if message.contains("changed")));
    }

    #[test]
    fn the_copy_of_a_tar_obeys_the_limit_on_extracted_bytes() {
        let tar = tar("a");
        assert_eq!(copy(&tar, &tar, TAR_BYTES).unwrap(), tar);
        let too_large = copy(&tar, &tar, TAR_BYTES - 1);
        assert!(matches!(too_large, Err(Failure::Finding(code, _)) if *code == code::REHEARSE_NOT_POSSIBLE));
    }
}
