//! Explains known errors of DTR's backup command.
//!
//! DTR (Docker Trusted Registry) is an image registry. Its backup command logs in to the cluster manager UCP, and reads
//! from one *replica* (instance) of DTR.

use veritar_io::process::CommandError;

use crate::error::BackupError;
use crate::known_errors::{self, KnownError};

const KNOWN_ERRORS: &[KnownError] = &[
    (
        &["x509"],
        "UCP's certificate does not match the given CA or host name; check the URL, download the CA certificate again, \
         and compare its fingerprint on a manager",
    ),
    (&["unauthorized"], LOGIN_FAILED),
    (&["invalid", "password"], LOGIN_FAILED),
    (&["authentication", "fail"], LOGIN_FAILED),
    (&["no such host"], UNREACHABLE),
    (&["connection refused"], UNREACHABLE),
    (&["i/o timeout"], UNREACHABLE),
    (&["replica", "not found"], NO_REPLICA),
    (&["replica", "no such"], NO_REPLICA),
];

const LOGIN_FAILED: &str = "UCP rejected the login; check the user name and password, and that the user is an \
                            administrator";
const UNREACHABLE: &str = "UCP is unreachable; check the URL, and that UCP is running";
const NO_REPLICA: &str = "this UCP has no such replica; give the ID at the end of the container name dtr-rethinkdb-…";

/// Converts the error, and adds an explanation and advice if stderr shows a known cause.
pub(super) fn explain(error: CommandError) -> BackupError {
    match known_errors::find(&error, KNOWN_ERRORS) {
        Some((line, reason)) => BackupError::Refused(format!("DTR's backup command failed: {line}; {reason}")),
        None => error.into(),
    }
}
