//! Gives programs that use the library the JSON report of a verification.

use std::io::{self, Write};
use std::time::Instant;

use jiff::Timestamp;
use veritar_core::SecretProvider;
use veritar_history::document::{self, ArchiveRecord};
use veritar_verify::{Archive, Error, Outcome, VerifyOptions, verify};

use crate::archive_report::ArchiveReport;
use crate::json::{archive_record, write_json_pretty};

/// The result of [`verify_with_report`].
#[derive(Debug)]
pub struct Report {
    outcome: Outcome,
    document: document::Report<[ArchiveRecord; 1]>,
}

impl Report {
    /// Returns the verdict and the findings.
    #[must_use]
    pub fn outcome(&self) -> &Outcome {
        &self.outcome
    }

    /// Writes the report of `veritar verify --format json`. `veritar schema report` prints its JSON Schema.
    ///
    /// The advice for a damaged archive lacks the command that saves its data, which repeats options of the program.
    ///
    /// # Errors
    /// Fails if `out` does.
    pub fn write_json(&self, mut out: impl Write) -> io::Result<()> {
        write_json_pretty(&mut out, &self.document)?;
        out.write_all(b"\n")?;
        out.flush()
    }
}

/// Like [`verify()`](veritar_verify::verify), but the result can also be written as a JSON report.
///
/// ```
/// # mod veritar { pub use {veritar_core::KnownSecrets, veritar_report::*, veritar_verify::{Verdict, VerifyOptions}}; }
/// use veritar::{KnownSecrets, Verdict, VerifyOptions};
/// # std::env::set_current_dir("../..")?;
///
/// let options = VerifyOptions::default().allow_unknown();
/// let report = veritar::verify_with_report("corpus/good/shop.sql.gz", &options, &mut KnownSecrets::default())?;
/// report.write_json(std::io::stdout())?;
/// assert_eq!(report.outcome().verdict, Verdict::Pass);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Errors
/// Fails if the archive cannot be read at all. Damage is part of the report.
pub fn verify_with_report(
    archive: impl Into<Archive>,
    options: &VerifyOptions,
    secrets: &mut dyn SecretProvider,
) -> Result<Report, Error> {
    let (started, clock) = (Timestamp::now(), Instant::now());
    let outcome = verify(archive, options, secrets)?;
    let record = archive_record(&ArchiveReport::Outcome(Box::new(outcome.clone())), Some(clock.elapsed()));
    let document = document::Report::new(record.verdict, [record]).with_times(started, Timestamp::now());
    Ok(Report { outcome, document })
}
