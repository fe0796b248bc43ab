//! Questions to the user. Standard input is read byte by byte, because the commands of the steps read from it, too.

use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::os::fd::AsFd as _;

use crate::cli::terminal::exit::CliError;

/// Longer answers are no answers.
const MAX_BYTES: usize = 4096;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Answer {
    Yes,
    Skip,
    Stop,
}

/// Asks for a decision. Everything but yes and skip stops.
pub(super) fn ask(question: &str) -> Result<Answer, CliError> {
    let answer = read(question).map_err(|error| CliError::InputOutput(format!("failed to read an answer: {error}")))?;
    Ok(match answer.unwrap_or_default().to_ascii_lowercase().as_str() {
        "y" | "yes" => Answer::Yes,
        "s" | "skip" => Answer::Skip,
        _ => Answer::Stop,
    })
}

/// Asks for a value that no archive states.
pub(super) fn ask_value(question: &str) -> Result<String, CliError> {
    let answer = read(question).map_err(|error| CliError::InputOutput(format!("failed to read an answer: {error}")))?;
    let message = "a value is missing; run `veritar restore` in a terminal, which asks for it";
    answer.filter(|value| !value.is_empty()).ok_or_else(|| CliError::Usage(message.to_owned()))
}

/// The next line without blanks around it; `None` at the end of the input.
fn read(question: &str) -> io::Result<Option<String>> {
    let mut stderr = io::stderr().lock();
    write!(stderr, "{question} ").and_then(|()| stderr.flush())?;
    let mut input = File::from(io::stdin().as_fd().try_clone_to_owned()?);
    let (mut line, mut byte) = (Vec::new(), [0]);
    while line.len() < MAX_BYTES && input.read(&mut byte)? > 0 {
        if byte == *b"\n" {
            return Ok(Some(String::from_utf8_lossy(&line).trim().to_owned()));
        }
        line.extend(byte);
    }
    writeln!(stderr)?;
    Ok((!line.is_empty()).then(|| String::from_utf8_lossy(&line).trim().to_owned()))
}
