//! The errors that keep an audit from starting.

use veritar_core::escaped_message;
use veritar_io::store::PublishError;

/// The stored results or the history of rehearsals cannot be used. The message is safe to print.
#[derive(Debug, thiserror::Error)]
pub enum AuditError {
    /// The user named an unsuitable file or directory.
    #[error("{0}")]
    Usage(String),
    /// Reading or writing failed.
    #[error("{0}")]
    InputOutput(String),
}

impl From<PublishError> for AuditError {
    fn from(error: PublishError) -> Self {
        Self::InputOutput(escaped_message(&error.to_string()))
    }
}
