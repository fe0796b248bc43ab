//! Writes the receipt of a run: the commands that ran, the result and the verifier's report.
//!
//! It is the receipt of a published archive, and the report next to a failed one.

mod earlier;
mod encryption_header;

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::time::SystemTime;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use jiff::Timestamp;

use super::encrypt::{ArchiveEncoding, Compression, SeipdVersion};
use super::publish::{MAX_RECEIPT_BYTES, WrittenArchive};
use super::run::{CommandRun, ExitStatus};
use super::series::this_machine;
use super::{BackupError, CommandRecord, Inspection, ProductFormat, ProductReport};
use crate::document::{CommandInfo, EncodingInfo, LockInfo, Overall, Receipt, Redundancy, VerifiedBytes};
use crate::finding::Severity;
use crate::parity::{Layout, Percent};
use crate::report;
use crate::source::ObjectLock;
use crate::text::{escaped_message, escaped_short, hex};
use crate::verify::{Outcome, Verdict};

pub(super) use earlier::EarlierWarnings;
use encryption_header::encryption_header;

/// Lines of stderr kept for a successful command. Of a failed one, all are kept.
const MAX_STDERR_LINES: usize = 20;

impl Receipt {
    /// The receipt of a run that ended before anything was inspected.
    pub fn not_started(product: &str, error: &BackupError) -> Self {
        let now = Timestamp::now();
        let mut receipt = Self::new(product, now);
        receipt.finished = Some(now);
        receipt.machine = this_machine();
        receipt.troubles.push(escaped_message(&error.to_string()));
        receipt
    }

    /// Puts the backup into the series that the user has named. Such a series belongs to all machines.
    pub fn set_named_series(&mut self, name: &str) {
        self.family = named_family(&self.product, name);
        self.machine = None;
    }

    /// The JSON document.
    pub fn to_json(&self) -> Vec<u8> {
        // Cannot fail: all map keys are strings.
        let serialize = |receipt: &Self| {
            let mut json = serde_json::to_vec_pretty(receipt).unwrap_or_default();
            json.push(b'\n');
            json
        };
        let json = serialize(self);
        if json.len() as u64 <= MAX_RECEIPT_BYTES {
            return json;
        }
        // A report with very many findings must not prevent the archive from being published.
        let mut short = self.clone();
        short.report = None;
        short.warnings.push("the verification report was omitted because it is too large".to_owned());
        serialize(&short)
    }

    pub(super) fn add_fact(&mut self, name: &str, value: String) {
        self.facts.insert(name.to_owned(), value);
    }

    pub(super) fn add_inspection(&mut self, inspection: &Inspection) {
        self.family.clone_from(&inspection.family);
        inspection.facts.iter().for_each(|(name, value)| self.add_fact(name, value.clone()));
        self.warnings.extend(inspection.warnings.iter().cloned());
    }

    pub(super) fn set_verified(&mut self, verified: VerifiedBytes) {
        self.verified = Some(verified);
        if verified == VerifiedBytes::BeforeEncryption {
            self.add_warning(
                "the archive was verified before its encryption, because only the recipients can decrypt it".to_owned(),
            );
        }
    }

    /// Notes that the archive is to be locked. Until it is, [`status`](super::status) does not count it.
    pub(super) fn set_object_lock(&mut self, lock: Option<ObjectLock>) {
        self.object_lock = lock.map(|lock| LockInfo { mode: Cow::Borrowed(lock.mode.as_str()), until: None });
    }

    pub(super) fn set_locked_until(&mut self, end: Timestamp) {
        if let Some(lock) = &mut self.object_lock {
            lock.until = Some(end);
            let locked = format!("until {end} ({})", lock.mode);
            self.add_fact("locked", locked);
        }
    }

    /// Notes the PAR2 files that are to be written. As long as they are missing, [`status`](super::status) fails.
    pub(super) fn set_redundancy(&mut self, percent: Percent) {
        let layout = Layout::new(&self.archive, self.bytes, percent);
        let Layout { block_bytes, blocks, recovery_blocks, .. } = layout;
        let files = vec![layout.index_name(), layout.volume_name()];
        self.redundancy = Some(Redundancy { percent: percent.get(), block_bytes, blocks, recovery_blocks, files });
    }

    /// The receipt for the file beside the archive. Others go to logs and monitors, which must not get anything to try passphrases on.
    pub(super) fn to_stored_json(&self, written: &WrittenArchive) -> Vec<u8> {
        let encryption_header = encryption_header(written.start()).map(|header| BASE64_STANDARD.encode(header));
        let mut stored = self.clone();
        stored.encryption_header = encryption_header;
        stored.to_json()
    }

    /// Adds a warning, unless it is there already.
    pub(super) fn add_warning(&mut self, warning: String) {
        if !self.warnings.contains(&warning) {
            self.warnings.push(warning);
        }
    }

    pub(super) fn add_report(&mut self, report: &ProductReport) {
        report.facts.iter().for_each(|(name, value)| self.add_fact(name, value.clone()));
        self.warnings.extend(report.warnings.iter().cloned());
    }

    pub(super) fn set_written(&mut self, written: &WrittenArchive) {
        self.bytes = written.bytes();
        let digests = written.digests();
        let named = [("sha256", digests.sha256), ("blake3", digests.blake3)];
        self.digests = named.into_iter().filter_map(|(name, digest)| Some((name.to_owned(), hex(&digest?)))).collect();
    }

    /// Sets the result. Called before each use of the receipt; the last call counts. An incomplete archive has no `verdict`, as it can look
    /// valid.
    pub(super) fn finish(
        &mut self,
        commands: &[CommandRecord],
        errors: &[BackupError],
        verdict: Option<Verdict>,
        outcome: Option<&Outcome>,
        earlier: &EarlierWarnings,
    ) {
        self.finished = Some(Timestamp::now());
        self.ran = commands.iter().map(CommandInfo::new).collect();
        self.troubles = errors.iter().map(|error| escaped_message(&error.to_string())).collect();
        self.verdict = verdict.map_or(Overall::Error, Overall::from);
        let mut codes = BTreeSet::new();
        let findings = outcome.iter().flat_map(|outcome| &outcome.findings);
        let findings = findings.filter(|finding| finding.severity == Severity::Warning);
        let findings = findings.filter(|finding| !earlier.had(finding.code.id) && codes.insert(finding.code.id));
        let warnings = self.warnings.iter().filter(|warning| !earlier.had(warning)).cloned();
        let findings = findings.map(|finding| format!("{}: {}", finding.code.id, escaped_message(&finding.message)));
        self.new_warnings = warnings.chain(findings).collect();
        self.report =
            outcome.map(|outcome| report::json::document(&[report::ArchiveReport::Outcome(Box::new(outcome.clone()))]));
    }
}

/// The family of the backups of `product` in a series that the user has named.
pub(super) fn named_family(product: &str, series: &str) -> String {
    format!("{product}/{series}")
}

impl EncodingInfo {
    pub(super) fn new(encoding: &ArchiveEncoding, format: ProductFormat) -> Self {
        let encryption = encoding.encryption.as_ref();
        Self {
            compression: match encoding.compression {
                Compression::None => "none",
                Compression::Gzip(_) => "gzip",
                Compression::Zstd(_) => "zstd",
            }
            .into(),
            encryption: match (format, encryption.map(|encryption| encryption.seipd)) {
                (ProductFormat::OpenPgp, _) => "OpenPGP, by the product",
                (ProductFormat::Tar, None) => "none",
                (ProductFormat::Tar, Some(SeipdVersion::V1)) => "OpenPGP, SEIPD version 1, AES-256",
                (ProductFormat::Tar, Some(SeipdVersion::V2)) => "OpenPGP, SEIPD version 2, AES-256 in OCB mode",
            }
            .into(),
            passphrases: encryption.map_or(0, |encryption| encryption.passphrases.len()),
            certificates: encryption
                .iter()
                .flat_map(|encryption| &encryption.certificates)
                .map(|file| escaped_short(file.name.as_bytes()))
                .collect(),
        }
    }
}

impl CommandInfo {
    fn new(record: &CommandRecord) -> Self {
        let run = record.run.as_ref();
        let mut stderr = run.map(CommandRun::stderr_lines).unwrap_or_default();
        if record.is_success() {
            stderr.drain(..stderr.len().saturating_sub(MAX_STDERR_LINES));
        }
        Self {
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
        }
    }
}

fn timestamp(time: SystemTime) -> String {
    Timestamp::try_from(time).map_or_else(|_| String::new(), |time| time.to_string())
}
