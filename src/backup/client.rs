//! Interprets the output and errors of client programs: `docker` and `kubectl`.

use veritar_history::document::RunFinding;
use veritar_io::process::{Command, CommandError, CommandFailure, CommandRun};

use crate::error::BackupError;

/// Splits output into trimmed lines, including empty ones.
pub(crate) fn lines(output: &[u8]) -> Vec<String> {
    String::from_utf8_lossy(output).split('\n').map(|line| line.trim().to_owned()).collect()
}

pub(crate) fn unexpected_output(command: &Command) -> BackupError {
    BackupError::Refused(format!("unexpected output from `{}`; run it manually to see why", command.describe()))
}

/// Returns whether the program ran and exited with an error code, as opposed to being missing or stopped.
pub(crate) fn exited_with_error(error: &BackupError) -> bool {
    matches!(error, BackupError::Command(CommandError { cause: CommandFailure::Exit(_), .. }))
}

/// If the program exited with an error code, replaces the generic advice at the end of the error message with `hint`.
/// Other errors are returned unchanged.
pub(crate) fn with_hint(error: BackupError, hint: &str) -> BackupError {
    match error {
        BackupError::Command(CommandError { cause: CommandFailure::Exit(code), command, run }) => {
            let stderr = run.map(|run| run.stderr_lines().join(" | ")).filter(|stderr| !stderr.is_empty());
            let reason = stderr.unwrap_or_else(|| format!("exit code {code}"));
            BackupError::Refused(format!("`{command}` failed: {reason}; {hint}"))
        }
        error => error,
    }
}

/// Returns a warning for each kind of error that a program logged although it succeeded. An error that occurs every
/// night thus hides no new one.
pub(crate) fn logged_errors(run: &CommandRun) -> Vec<RunFinding> {
    let error_markers = ["level=error", "level=fatal", r#""level":"error""#, r#""level":"fatal""#, "erro[", "fata["];
    let mut errors = run.stderr_lines();
    errors.retain(|line| {
        let line = line.to_ascii_lowercase();
        error_markers.iter().any(|marker| line.contains(marker))
    });

    errors.sort_by_cached_key(|line| RunFinding::stable_words(line));
    let kinds = errors.chunk_by(|one, other| RunFinding::stable_words(one) == RunFinding::stable_words(other));
    kinds.filter_map(|lines| Some(RunFinding::logged_error(lines.last()?, lines.len()))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn logged_errors_are_counted() {
        for (stderr, expected) in [
            ("level=error a\n", "logged 1 error: level=error a;"),
            ("level=error a 1\nlevel=error a 2\n", "logged 2 errors, of which the last is: level=error a 2;"),
        ] {
            let run = CommandRun {
                exit: veritar_io::process::ExitStatus::Code(0),
                pid: 0,
                stdout_bytes: 0,
                started: std::time::UNIX_EPOCH,
                duration: std::time::Duration::ZERO,
                stderr_tail: stderr.into(),
                left_background: false,
                has_unchecked_writer: false,
            };
            let warning = &logged_errors(&run)[0].message;
            assert!(warning.contains(expected), "{warning}");
        }
    }
}
