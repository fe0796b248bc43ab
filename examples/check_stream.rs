//! Checks the output of a backup program against a rule file while that output is written to a file. The file only
//! gets its name if the program succeeds and the backup passes.
//!
//! ```text
//! cargo run --example check_stream -- site.toml site.tar.gz tar -czf - /srv/site
//! ```

use std::error::Error;
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::path::Path;
use std::process::{Command, ExitCode, Stdio};
use std::sync::Arc;

use veritar::{Archive, KnownSecrets, Limits, RuleSelection, Verdict, VerifyOptions};

#[expect(clippy::print_stderr, reason = "this is a program")]
fn main() -> ExitCode {
    let arguments: Vec<_> = std::env::args_os().skip(1).collect();
    let [rules, target, program, rest @ ..] = &arguments[..] else {
        eprintln!("usage: check_stream RULE_FILE ARCHIVE PROGRAM [ARGUMENT...]");
        return ExitCode::FAILURE;
    };
    match back_up(Command::new(program).args(rest), rules.as_ref(), target.as_ref(), &mut io::stdout()) {
        Ok(Verdict::Pass) => ExitCode::SUCCESS,
        Ok(_) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}

/// Writes all that is read from `input` to `copy`.
struct Tee<R> {
    input: R,
    copy: Arc<File>,
}

impl<R: Read> Read for Tee<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.input.read(buffer)?;
        let written = self.copy.write_all(&buffer[..count]);
        written.map_err(|error| io::Error::other(format!("its copy could not be written: {error}")))?;
        Ok(count)
    }
}

pub(crate) fn back_up(
    producer: &mut Command,
    rule_file: &Path,
    target: &Path,
    out: &mut impl Write,
) -> Result<Verdict, Box<dyn Error>> {
    let text = fs::read_to_string(rule_file)?;
    let rules = veritar::parse_rules(&rule_file.to_string_lossy(), &text, &Limits::default())?;
    let options = VerifyOptions { rules: vec![Arc::new(rules)], selection: RuleSelection::Named, ..Default::default() };

    let partial = target.with_added_extension("partial");
    let file = Arc::new(File::create(&partial)?);
    let mut child = producer.stdout(Stdio::piped()).spawn()?;
    let stream = Tee { input: child.stdout.take().ok_or("the program has no output")?, copy: Arc::clone(&file) };

    // An archive only passes after its last byte was read, so the file is then complete.
    let archive = Archive::from_reader(&target.to_string_lossy(), stream);
    let outcome = veritar::verify(archive, &options, &mut KnownSecrets::default());
    let (status, outcome) = (child.wait()?, outcome?);

    for finding in &outcome.findings {
        let cause = if finding.policy.is_some() { "your rules" } else { "the archive" };
        writeln!(out, "{} {} (from {cause}): {}", finding.severity, finding.code.id, finding.message)?;
        writeln!(out, "  {}", finding.fix())?;
    }
    // A program can fail after it has written a valid archive with only a part of the data.
    if !status.success() {
        return Err(format!("the program failed ({status}); its output is in {}", partial.display()).into());
    }
    if outcome.verdict == Verdict::Pass {
        file.sync_all()?;
        fs::rename(&partial, target)?;
    }
    writeln!(out, "{}", outcome.verdict)?;
    Ok(outcome.verdict)
}
