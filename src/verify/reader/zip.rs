//! Prepares and copies a zip archive, whose passwords and checksums belong to its members instead of a layer.

use std::io;

use veritar_archive::{
    ContentKind, ContentOrigin, FileName, HEAD_BYTES, WalkOptions, ZipEncryption, ZipPasswords, classify,
    has_encrypted_member, open_zipped_snapshot,
};
use veritar_core::{ExpectedEncryption, SecretProvider};
use veritar_io::Scratch;

use super::ArchiveReader;
use crate::error::Error;
use crate::read::settle::Unsettled;
use crate::read::zip_copy::copy_checked_zip;

impl ArchiveReader {
    /// Fetches the passphrases if the content is a zip archive that needs them.
    pub(crate) fn fetch_zip_passwords(
        &mut self,
        expected: ExpectedEncryption,
        secrets: &mut dyn SecretProvider,
    ) -> Result<(), Error> {
        let (ContentKind::Zip, Some(stack)) = (self.kind, &mut self.stack) else { return Ok(()) };
        let is_stream = !stack.layer.is_in_memory();
        let is_encrypted =
            has_encrypted_member(&mut *stack.layer, &self.limits).map_err(|error| self.input_error(error))?;
        if is_encrypted {
            self.outcome.zip_encryption = ZipEncryption::Partial;
            self.zip_passwords = secrets.passphrases_for(&self.outcome.archive).map_err(Error::Secret)?;
        } else if is_stream && expected != ExpectedEncryption::Unknown {
            // A later member may be encrypted, but that is no reason for a prompt.
            self.zip_passwords = secrets.passphrases().map_err(Error::Secret)?;
        }
        if let Some(salvaged) = &mut self.salvaged {
            salvaged.zip_passwords.clone_from(&self.zip_passwords);
        }
        Ok(())
    }

    pub(crate) fn is_zip(&self) -> bool {
        self.kind == ContentKind::Zip
    }

    /// Whether the content is a zip archive that is known to have an encrypted member.
    #[doc(hidden)]
    pub fn has_encrypted_zip(&self) -> bool {
        self.outcome.has_zip_password()
    }

    pub(super) fn prepare_zip(&mut self, copy: Option<Scratch>) -> io::Result<()> {
        let Some(mut stack) = self.stack.take_if(|_| !self.salvage) else { return Ok(()) };
        if let Some(copy) = copy
            && !stack.layer.is_in_memory()
            && classify(FileName::new(b""), stack.layer.peek(HEAD_BYTES)?, ContentOrigin::Named) == ContentKind::Zip
        {
            stack = stack.stored_in(copy)?;
        }
        self.outcome.depth = self.stack.insert(open_zipped_snapshot(stack, &self.limits)?).depth;
        Ok(())
    }

    pub(super) fn copy_zip_to(mut self, out: &mut dyn io::Write) -> Result<Unsettled<io::Result<()>>, Error> {
        let Some(mut stack) = self.stack.take() else { return Ok(Unsettled::new(self.finish(), Ok(()))) };
        let options = WalkOptions { limits: &self.limits, depth: stack.depth, salvage: false };
        let passwords = ZipPasswords::new(self.zip_passwords.clone());
        let copied =
            copy_checked_zip(&mut *stack.layer, options, passwords, out).map_err(|error| self.input_error(error))?;
        let written = match copied {
            Ok(findings) => {
                self.outcome.findings = findings;
                self.outcome.layers = stack.layer.close().map_err(|error| self.input_error(error))?;
                Ok(())
            }
            Err(error) => Err(error),
        };
        Ok(Unsettled::new(self.finish(), written))
    }
}
