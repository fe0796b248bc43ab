//! Fills in the receipt of a run, with the commands that ran, the result and the verifier's report.
//!
//! The same document serves as the receipt of a published archive and as the report next to a failed one.

mod earlier;
mod encryption_header;

use std::time::SystemTime;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use jiff::Timestamp;
use veritar_core::code::{self, Severity};
use veritar_core::{Finding, escaped_message, escaped_short, hex};
use veritar_history::document::{CommandInfo, EncodingInfo, Overall, Receipt, Redundancy, RunCode, RunFinding};
use veritar_io::process::{CommandRun, ExitStatus};
use veritar_report::{ArchiveReport, report_document};
use veritar_verify::{Outcome, ParityLayout, Percent, Verdict};

use crate::context::CommandRecord;
use crate::encrypt::{ArchiveEncoding, Compression, SeipdVersion};
use crate::error::BackupError;
use crate::product::{Inspection, ProductFormat, ProductReport};
use crate::publish::WrittenArchive;
use crate::series::this_machine;
use encryption_header::encryption_header;

pub(crate) use earlier::EarlierWarnings;

/// The maximum number of files that a receipt lists for `status` and `audit`, because they changed.
const MAX_CHANGED_FILES: usize = 5;

/// The number of lines of stderr that the receipt keeps for a successful command. For a failed command, it keeps all
/// lines.
const MAX_STDERR_LINES: usize = 20;

/// Creates the receipt of a run that failed before anything was inspected.
pub fn receipt_of_refusal(product: &str, error: &BackupError) -> Receipt {
    let now = Timestamp::now();
    let mut receipt = Receipt::new(product, now);
    receipt.finished = Some(now);
    receipt.machine = this_machine();
    receipt.troubles.push(escaped_message(&error.to_string()));
    receipt
}

/// Records the steps of a backup in its receipt.
pub(crate) trait RecordRun {
    /// Records what the product found out before the backup.
    fn add_inspection(&mut self, inspection: &Inspection);

    /// Records the PAR2 files that will be written. `veritar status` fails as long as they are missing.
    fn set_redundancy(&mut self, percent: Percent);

    /// Returns the JSON that is stored next to the archive. Only this copy of the receipt includes the encryption
    /// header, which is the start of the archive with its encrypted key. Other copies go to logs and monitoring
    /// services, whose readers could use the header to guess passphrases offline.
    fn to_stored_json(&self, written: &WrittenArchive) -> Vec<u8>;

    /// Records what the product reported after the backup.
    fn add_report(&mut self, report: &ProductReport);

    /// Records the size and the digests of the archive.
    fn set_written(&mut self, written: &WrittenArchive);

    /// Records the result of the run so far. It is called before each use of the receipt, and each call replaces the
    /// previous result. `verdict` must be `None` for an incomplete archive, because such an archive can look valid.
    fn finish(
        &mut self,
        commands: &[CommandRecord],
        errors: &[BackupError],
        verdict: Option<Verdict>,
        outcome: Option<&Outcome>,
        earlier: &EarlierWarnings,
    );
}

impl RecordRun for Receipt {
    fn add_inspection(&mut self, inspection: &Inspection) {
        self.family.clone_from(&inspection.family);
        self.scope.clone_from(&inspection.scope);
        for (name, value) in &inspection.facts {
            self.add_fact(name, value.clone());
        }
        let advice = inspection.warnings.iter().cloned().map(RunFinding::from);
        for finding in inspection.incompleteness.iter().cloned().chain(advice) {
            self.add_warning(finding);
        }
    }

    fn set_redundancy(&mut self, percent: Percent) {
        let layout = ParityLayout::new(&self.archive, self.bytes, percent);
        let ParityLayout { block_bytes, blocks, recovery_blocks, .. } = layout;
        let files = vec![layout.index_name(), layout.volume_name()];
        self.redundancy = Some(Redundancy { percent: percent.get(), block_bytes, blocks, recovery_blocks, files });
    }

    fn to_stored_json(&self, written: &WrittenArchive) -> Vec<u8> {
        let encryption_header = encryption_header(written.start()).map(|header| BASE64_STANDARD.encode(header));
        let mut stored = self.clone();
        stored.encryption_header = encryption_header;
        stored.to_json()
    }

    fn add_report(&mut self, report: &ProductReport) {
        for (name, value) in &report.facts {
            self.add_fact(name, value.clone());
        }
        for finding in &report.warnings {
            self.add_warning(finding.clone());
        }
        let changed = report.warnings.iter().filter(|finding| finding.code == RunCode::FileChanged && !finding.is_note);
        self.changed_files.extend(changed.take(MAX_CHANGED_FILES).map(|finding| finding.subject().to_owned()));
    }

    fn set_written(&mut self, written: &WrittenArchive) {
        self.bytes = written.bytes();
        let digests = written.digests();
        let named = [("sha256", digests.sha256), ("blake3", digests.blake3)];
        self.digests = named.into_iter().filter_map(|(name, digest)| Some((name.to_owned(), hex(&digest?)))).collect();
    }

    fn finish(
        &mut self,
        commands: &[CommandRecord],
        errors: &[BackupError],
        verdict: Option<Verdict>,
        outcome: Option<&Outcome>,
        earlier: &EarlierWarnings,
    ) {
        self.finished = Some(Timestamp::now());
        self.ran = commands.iter().map(command_info).collect();
        self.troubles = errors.iter().map(|error| escaped_message(&error.to_string())).collect();
        self.verdict = verdict.map_or(Overall::Error, Overall::from);
        self.report = outcome.cloned().map(|mut outcome| {
            // A receipt is not encrypted.
            outcome.facts.census = None;
            outcome.facts.paths = None;
            outcome.certificates.clear();
            if let Some(listing) = &mut outcome.facts.listing {
                listing.forget_names();
            }
            if outcome.packaging().is_encrypted() || !self.is_unencrypted() {
                for finding in outcome.findings.iter_mut().filter(|finding| is_routine(finding)) {
                    finding.location.entry = None;
                }
            }
            report_document(&[ArchiveReport::Outcome(Box::new(outcome))])
        });
        self.new_warnings = earlier.new_in(self);
    }
}

/// Whether a healthy backup can have this finding for any of its members, so that nobody needs their names.
fn is_routine(finding: &Finding) -> bool {
    let is_about_increments = [&code::TAR_INCREMENTAL, &code::TAR_ACCESS_TIMES].contains(&finding.code);
    is_about_increments || (finding.code == &code::CONTENT_NOT_CHECKED && finding.severity == Severity::Info)
}

/// Describes the compression and encryption of an archive for its receipt.
pub(crate) fn encoding_info(encoding: &ArchiveEncoding, format: ProductFormat) -> EncodingInfo {
    let encryption = encoding.encryption.as_ref();
    let compression_name = match encoding.compression {
        Compression::None => "none",
        Compression::Gzip(_) => "gzip",
        Compression::Zstd(_) => "zstd",
    };
    let encryption_name = match (format, encryption.map(|encryption| encryption.seipd)) {
        (ProductFormat::OpenPgp, _) => "OpenPGP, by the product",
        (ProductFormat::Tar, None) => "none",
        (ProductFormat::Tar, Some(SeipdVersion::V1)) => "OpenPGP, SEIPD version 1, AES-256",
        (ProductFormat::Tar, Some(SeipdVersion::V2)) => "OpenPGP, SEIPD version 2, AES-256 in OCB mode",
    };
    let certificates = encryption.iter().flat_map(|encryption| &encryption.certificates);

    EncodingInfo {
        compression: compression_name.into(),
        encryption: encryption_name.into(),
        passphrases: encryption.map_or(0, |encryption| encryption.passphrases.len()),
        certificates: certificates.map(|file| escaped_short(file.name.as_bytes())).collect(),
    }
}

fn command_info(record: &CommandRecord) -> CommandInfo {
    let run = record.run.as_ref();
    let mut stderr = run.map(CommandRun::stderr_lines).unwrap_or_default();
    if record.is_success() {
        stderr.drain(..stderr.len().saturating_sub(MAX_STDERR_LINES));
    }
    CommandInfo {
        says: record.action.clone(),
        command: record.command.clone(),
        started: timestamp(record.started),
        seconds: run.map(|run| run.duration.as_secs_f64()),
        end: match run.map(|run| run.exit) {
            Some(ExitStatus::Code(code)) => format!("exit code {code}"),
            Some(ExitStatus::Signal(signal)) => format!("signal {signal}"),
            Some(ExitStatus::Unknown) => "unknown".to_owned(),
            None => "not run".to_owned(),
        },
        bytes: run.map_or(0, |run| run.stdout_bytes),
        said: stderr,
        has_unchecked_writer: run.is_some_and(|run| run.has_unchecked_writer),
    }
}

fn timestamp(time: SystemTime) -> String {
    Timestamp::try_from(time).map(|time| time.to_string()).unwrap_or_default()
}
