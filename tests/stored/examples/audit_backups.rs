//! Audits a directory, prints the verdicts, findings and restore steps, and exits with 1 unless it is ready.
//!
//! ```text
//! cargo run --example audit_backups -- corpus/cluster
//! ```

use std::error::Error;
use std::io::{self, Write};
use std::path::Path;
use std::process::ExitCode;

use veritar::{AuditOptions, KnownSecrets, Readiness};

fn main() -> Result<ExitCode, Box<dyn Error>> {
    let directory = std::env::args_os().nth(1).ok_or("usage: audit_backups DIRECTORY")?;
    let verdict = audit(Path::new(&directory), &mut io::stdout())?;
    Ok(if verdict == Readiness::Ready { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

pub(crate) fn audit(directory: &Path, out: &mut impl Write) -> Result<Readiness, Box<dyn Error>> {
    // check_backup.rs shows how to give a passphrase.
    let audit = veritar::audit([directory], &AuditOptions::default(), &mut KnownSecrets::default())?;

    writeln!(out, "{}", audit.verdict())?;
    for message in audit.unread() {
        writeln!(out, "not read: {message}")?;
    }
    for subject in audit.clusters().iter().chain(audit.series()) {
        writeln!(out, "{}: {}", subject.name().escape_debug(), subject.verdict())?;
        for finding in subject.findings() {
            writeln!(out, "  {} {}: {}", finding.severity, finding.code.id, finding.message)?;
        }
        for step in subject.steps() {
            writeln!(out, "  step: {}", step.action())?;
        }
    }
    Ok(audit.verdict())
}
