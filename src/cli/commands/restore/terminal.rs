//! Asks the user questions during a restore. Standard input is read byte by byte, because buffering would take input
//! away from the commands of the steps.

use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::os::fd::AsFd as _;

use crate::cli::terminal::exit::CliError;

/// The maximum length of an answer.
const MAX_BYTES: usize = 4096;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Answer {
    Yes,
    Skip,
    Stop,
}

/// Asks for a decision. Any answer other than yes or skip stops the restore.
pub(super) fn ask(question: &str) -> Result<Answer, CliError> {
    let answer = read(question).map_err(|error| CliError::InputOutput(format!("failed to read an answer: {error}")))?;
    Ok(match answer.unwrap_or_default().to_ascii_lowercase().as_str() {
        "y" | "yes" => Answer::Yes,
        "s" | "skip" => Answer::Skip,
        _ => Answer::Stop,
    })
}

/// Asks for a value that the archives do not contain.
pub(super) fn ask_value(question: &str) -> Result<String, CliError> {
    let answer = read(question).map_err(|error| CliError::InputOutput(format!("failed to read an answer: {error}")))?;
    let message = "a value is missing; run `veritar restore` in a terminal to enter it";
    answer.filter(|value| !value.is_empty()).ok_or_else(|| CliError::Usage(message.to_owned()))
}

/// Prints the question, and reads a line without the spaces around it. Returns `None` at the end of the input.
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

/// Fails if a step would ask for one of the `variables`, and nobody could answer. Earlier steps would by then have
/// removed the old installation. A script may pipe all answers in.
pub(super) fn check_answerable(variables: &[&str]) -> Result<(), CliError> {
    use rustix::fs::{FileType, fstat};

    let input = io::stdin();
    let is_unset = |name: &&str| std::env::var_os(name).is_none_or(|value| value.is_empty());
    let unset: Vec<&str> = variables.iter().copied().filter(is_unset).collect();
    let is_piped = fstat(&input).is_ok_and(|stat| FileType::from_raw_mode(stat.st_mode) != FileType::CharacterDevice);
    if unset.is_empty() || io::IsTerminal::is_terminal(&input) || (is_piped && unset == variables) {
        return Ok(());
    }
    Err(CliError::Usage(format!("there is no terminal for the questions about DTR; set {}", unset.join(", "))))
}
