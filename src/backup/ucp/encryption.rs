//! Encrypts an archive that UCP was to encrypt and did not.
//!
//! Old versions take the passphrase from a variable; the manuals of 3.x name only an argument, which everyone on the machine could
//! read. So the first byte decides: what is no OpenPGP message is encrypted here, with the same passphrase and format.

use std::io::{self, Write};
use std::sync::{Arc, Mutex, PoisonError};

use veritar_core::Secret;

use crate::encrypt::{ArchiveEncoder, ArchiveEncoding, Encryption};
use crate::product_file::begins_unencrypted;

/// Writes an encrypted archive to `out`, whether it gets one or not.
pub(super) struct EncryptedOutput<'a> {
    out: &'a mut dyn Write,
    passphrase: &'a Secret,
    state: State,
}

enum State {
    /// Nothing was written yet.
    Empty,
    /// UCP encrypts.
    ByProduct,
    /// The encoder, and what it has written.
    Here(ArchiveEncoder<Encrypted>, Encrypted),
}

/// Shared with the encoder, which needs a writer of its own.
#[derive(Clone, Default)]
struct Encrypted(Arc<Mutex<Vec<u8>>>);

impl<'a> EncryptedOutput<'a> {
    pub(super) fn new(out: &'a mut dyn Write, passphrase: &'a Secret) -> Self {
        Self { out, passphrase, state: State::Empty }
    }

    pub(super) fn is_empty(&self) -> bool {
        matches!(self.state, State::Empty)
    }

    /// Ends the archive. Returns whether it was encrypted here.
    pub(super) fn finish(self) -> io::Result<bool> {
        let State::Here(encoder, encrypted) = self.state else { return Ok(false) };
        encoder.finish()?;
        encrypted.move_to(self.out)?;
        Ok(true)
    }

    fn start(&self, first: u8) -> io::Result<State> {
        if !begins_unencrypted(first) {
            return Ok(State::ByProduct);
        }
        let encryption = Encryption { passphrases: vec![self.passphrase.clone()], ..Encryption::default() };
        let encoding = ArchiveEncoding { encryption: Some(encryption), ..ArchiveEncoding::default() };
        let encrypted = Encrypted::default();
        let encoder = encoding.encoder(encrypted.clone()).map_err(io::Error::other)?;
        Ok(State::Here(encoder, encrypted))
    }
}

impl Write for EncryptedOutput<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if let (State::Empty, Some(first)) = (&self.state, bytes.first()) {
            self.state = self.start(*first)?;
        }
        let State::Here(encoder, encrypted) = &mut self.state else { return self.out.write(bytes) };
        encoder.write_all(bytes)?;
        encrypted.move_to(self.out)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

impl Encrypted {
    fn move_to(&self, out: &mut dyn Write) -> io::Result<()> {
        let bytes = std::mem::take(&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner));
        out.write_all(&bytes)
    }
}

impl Write for Encrypted {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
