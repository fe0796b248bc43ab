//! Defines [`BackupError`], which covers every failure of a backup run.

use thiserror::Error;
use veritar_archive::PackError;
use veritar_io::process::{CommandError, CommandFailure};

use crate::encrypt::EncryptError;
use crate::publish::PublishError;

/// A failure during a backup. Some failures, such as a failed cleanup, do not affect the archive.
///
/// Each message names the file or command, and ends with advice on what to do next.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum BackupError {
    /// A command failed.
    #[error(transparent)]
    Command(#[from] CommandError),
    /// A directory could not be packed.
    #[error(transparent)]
    Pack(#[from] PackError),
    /// The archive could not be compressed or encrypted.
    #[error(transparent)]
    Encrypt(#[from] EncryptError),
    /// The archive could not be written or published.
    #[error(transparent)]
    Publish(#[from] PublishError),
    /// The archive is published, but its PAR2 files could not be written.
    #[error("its PAR2 files are incomplete: {0}")]
    Parity(#[source] PublishError),
    /// The archive could not be verified.
    #[error(transparent)]
    Verify(veritar_verify::Error),
    /// An option is invalid or does not fit the product.
    #[error("{0}")]
    Usage(String),
    /// A precondition is not met, or the product refused.
    #[error("{0}")]
    Refused(String),
    /// The stop flag was set.
    #[error("backup was interrupted; run it again when ready")]
    Stopped,
}

impl BackupError {
    /// Returns the error for calling the methods of [`Product`](super::Product) in the wrong order.
    pub(crate) fn not_inspected() -> Self {
        Self::Refused("the product was not inspected before its backup; please report this".to_owned())
    }

    /// Returns whether the target directory is full or its quota is exceeded. Products report this as a failed write,
    /// so the cause can be nested in an I/O error.
    pub(crate) fn is_target_full(&self) -> bool {
        let write_error = match self {
            Self::Publish(error) => return error.is_out_of_space(),
            Self::Command(CommandError { cause: CommandFailure::Output(error), .. })
            | Self::Pack(PackError::Write(error))
            | Self::Encrypt(EncryptError::Write(error)) => error,
            _ => return false,
        };
        let publish_error = write_error.get_ref().and_then(|cause| cause.downcast_ref::<PublishError>());
        publish_error.is_some_and(PublishError::is_out_of_space)
    }

    /// Returns whether the stop flag caused the error.
    pub fn is_stopped(&self) -> bool {
        match self {
            Self::Stopped | Self::Pack(PackError::Stopped) => true,
            Self::Command(error) => matches!(error.cause, CommandFailure::Stopped),
            _ => false,
        }
    }
}
