//! Verifies a backup, prints its verdict and findings, and exits with 1 unless it passes.
//!
//! ```text
//! cargo run --example check_backup -- corpus/kept/swarm-20.10.24.tgz
//! PASSPHRASE_FILE=corpus/passphrase cargo run --example check_backup -- corpus/kept/ucp-mke-3.4.5.tar.gpg
//! ```

use std::error::Error;
use std::io::{self, Write};
use std::path::Path;
use std::process::ExitCode;

use veritar::{KnownSecrets, Secret, Verdict, VerifyOptions};

fn main() -> Result<ExitCode, Box<dyn Error>> {
    let archive = std::env::args_os().nth(1).ok_or("usage: check_backup ARCHIVE")?;
    let verdict = check(Path::new(&archive), &mut io::stdout())?;
    Ok(if verdict == Verdict::Pass { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

pub(crate) fn check(archive: &Path, out: &mut impl Write) -> Result<Verdict, Box<dyn Error>> {
    let mut secrets = KnownSecrets::default();
    if let Some(file) = std::env::var_os("PASSPHRASE_FILE") {
        let text = std::fs::read_to_string(file)?;
        let passphrase = text.lines().next().ok_or("the passphrase file is empty")?;
        secrets.passphrases.push(Secret::new(passphrase.as_bytes().to_vec()));
    }

    let options = VerifyOptions::default().allow_unknown();

    // Damage is part of the outcome. An error means that the file could not be read.
    let outcome = veritar::verify(archive, &options, &mut secrets)?;

    writeln!(out, "{}", outcome.verdict)?;
    for finding in &outcome.findings {
        writeln!(out, "{} {}: {}", finding.severity, finding.code.id, finding.message)?;
    }
    Ok(outcome.verdict)
}
