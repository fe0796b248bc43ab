//! Encrypts the archive if UCP was asked to encrypt it but did not.
//!
//! Old versions of UCP read the passphrase from an environment variable. Version 3.x may ignore that variable, because
//! its manuals only mention a command-line argument. veritar never uses the argument, because every user of the machine
//! could read it. The first byte of UCP's output shows whether UCP used the variable. If the output is not an OpenPGP
//! message, this module encrypts it with the same passphrase and format.
//!
//! UCP (Universal Control Plane, later MKE) is a cluster manager for Docker.

use std::io::{self, Write};
use std::sync::{Arc, Mutex, PoisonError};

use veritar_core::Secret;

use crate::encrypt::{ArchiveEncoder, ArchiveEncoding, Encryption};
use crate::product_file::begins_unencrypted;

/// A writer that passes encrypted input through to `out`, and encrypts any other input.
pub(super) struct EncryptedOutput<'a> {
    out: &'a mut dyn Write,
    passphrase: &'a Secret,
    state: State,
}

enum State {
    /// Nothing was written yet.
    Empty,
    /// UCP has encrypted the archive.
    ByProduct,
    /// veritar encrypts the archive. The encoder writes into the buffer, which is then moved to `out`.
    ByVeritar(ArchiveEncoder<SharedBuffer>, SharedBuffer),
}

/// A buffer for the encoder's output. The encoder must own its writer, so it cannot write to the borrowed `out`
/// directly.
#[derive(Clone, Default)]
struct SharedBuffer(Arc<Mutex<Vec<u8>>>);

impl<'a> EncryptedOutput<'a> {
    pub(super) fn new(out: &'a mut dyn Write, passphrase: &'a Secret) -> Self {
        Self { out, passphrase, state: State::Empty }
    }

    pub(super) fn is_empty(&self) -> bool {
        matches!(self.state, State::Empty)
    }

    /// Ends the archive. Returns whether veritar encrypted it.
    pub(super) fn finish(self) -> io::Result<bool> {
        let State::ByVeritar(encoder, buffer) = self.state else { return Ok(false) };
        encoder.finish()?;
        buffer.move_to(self.out)?;
        Ok(true)
    }

    /// Decides from the `first` byte of UCP's output who encrypts the archive.
    fn start(&self, first: u8) -> io::Result<State> {
        if !begins_unencrypted(first) {
            return Ok(State::ByProduct);
        }
        let encryption = Encryption { passphrases: vec![self.passphrase.clone()], ..Encryption::default() };
        let encoding = ArchiveEncoding { encryption: Some(encryption), ..ArchiveEncoding::default() };
        let buffer = SharedBuffer::default();
        let encoder = encoding.encoder(buffer.clone()).map_err(io::Error::other)?;
        Ok(State::ByVeritar(encoder, buffer))
    }
}

impl Write for EncryptedOutput<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if let (State::Empty, Some(first)) = (&self.state, bytes.first()) {
            self.state = self.start(*first)?;
        }
        let State::ByVeritar(encoder, buffer) = &mut self.state else { return self.out.write(bytes) };
        encoder.write_all(bytes)?;
        buffer.move_to(self.out)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

impl SharedBuffer {
    fn move_to(&self, out: &mut dyn Write) -> io::Result<()> {
        let bytes = std::mem::take(&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner));
        out.write_all(&bytes)
    }
}

impl Write for SharedBuffer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
