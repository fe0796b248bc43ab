//! Explains known errors of UCP's backup command.
//!
//! UCP (Universal Control Plane, later MKE) is a cluster manager for Docker.

use std::path::Path;

use veritar_core::escaped_path;
use veritar_io::process::CommandError;

use crate::error::BackupError;
use crate::known_errors::{self, KnownError};

const KNOWN_ERRORS: &[KnownError] = &[
    (&["conflict", "container name", "in use"], IN_PROGRESS),
    (&["backup", "in progress"], IN_PROGRESS),
    (&["another backup"], IN_PROGRESS),
    (&["backup", "already running"], IN_PROGRESS),
];

const IN_PROGRESS: &str = "another backup is in progress, and UCP runs one at a time; find it with `docker container \
                           ls --all --filter name=ucp`, and retry when it has finished";

/// Converts the error, and adds an explanation and advice if stderr shows a known cause. `output_dir` is the directory
/// that UCP was told to write to.
pub(super) fn explain(error: CommandError, output_dir: Option<&Path>) -> BackupError {
    let refused =
        |line: &str, reason: &str| BackupError::Refused(format!("`{}` failed: {line}; {reason}", error.command));
    if let Some((line, reason)) = known_errors::find(&error, KNOWN_ERRORS) {
        return refused(&line, reason);
    }

    let line = known_errors::find_line(&error, &["permission denied"])
        .or_else(|| known_errors::find_line(&error, &["read-only file system"]));
    match (output_dir, line) {
        (Some(directory), Some(line)) => {
            let directory = escaped_path(directory);
            let reason = format!(
                "UCP cannot write to {directory}; run `chown nobody:nogroup {directory}`, and check that its \
                 file system is not read-only"
            );
            refused(&line, &reason)
        }
        _ => error.into(),
    }
}

/// Returns whether UCP's backup command refused to run because of the passphrase.
pub(super) fn is_about_passphrase(error: &BackupError) -> bool {
    matches!(error, BackupError::Command(error) if known_errors::find_line(error, &["passphrase"]).is_some())
}

#[cfg(test)]
mod tests {
    use super::*;
    use veritar_io::process::{CommandFailure, CommandRun, ExitStatus};

    fn explained(stderr: &str, output_dir: Option<&str>) -> BackupError {
        let run = CommandRun {
            exit: ExitStatus::Code(1),
            pid: 1,
            stdout_bytes: 0,
            started: std::time::SystemTime::UNIX_EPOCH,
            duration: std::time::Duration::ZERO,
            stderr_tail: format!(
                "time=\"…\" level=info msg=\"backup in progress\"\n{stderr}\nsee \
                                  --help\n"
            )
            .into_bytes(),
            left_background: false,
            has_unchecked_writer: false,
        };
        let error = CommandError { command: "docker".to_owned(), cause: CommandFailure::Exit(1), run: Some(run) };
        explain(error, output_dir.map(Path::new))
    }

    #[test]
    fn known_errors_get_a_next_step() {
        for (stderr, output_dir, next_step) in [
            ("time=\"…\" level=fatal msg=\"Backup already in progress\"", None, "retry when it has finished"),
            (
                "docker: Error response from daemon: Conflict. The container name \"/ucp\" is already in use by \
                 container \"0a\".",
                None,
                "retry when it has finished",
            ),
            ("open /backup/a.tar: permission denied", Some("/srv"), "chown nobody:nogroup /srv"),
            ("Cannot connect to the Docker daemon at unix:///var/run/docker.sock.", None, "start it"),
        ] {
            let BackupError::Refused(message) = explained(stderr, output_dir) else { panic!("{stderr}") };
            assert!(message.contains(next_step), "{message}");
        }
        let after_pull = "Unable to find image 'docker/ucp:3.2.4' locally\nlevel=fatal msg=\"etcd is unhealthy\"";
        assert!(matches!(explained(after_pull, None), BackupError::Command(_)));
        assert!(explained("another backup ended\nthe disk is full", None).to_string().contains("the disk is full"));
        assert!(matches!(explained("open /data: permission denied", None), BackupError::Command(_)));
        assert!(matches!(explained("panic: nil", Some("/srv")), BackupError::Command(_)));
    }
}
