//! Chooses the password for each encrypted member, and tells a wrong password from damage.
//!
//! A wrong password can pass the short check in the header of a member. A member that then fails is only damaged if its
//! own content confirms the password, or if another member does and none needs a different one.

use std::io;

use veritar_core::{Budget, Finding, Limits, Secret};
use veritar_envelope::{ZipCipher, ZipKey, ZipMethod};
use veritar_io::Source;

use crate::zip::{Directory, LocalHeader, Record};

/// Without a central directory, this many bytes are searched for an encrypted member.
const SEARCHED_BYTES: usize = 256 << 10;

/// At most this many failures wait for their password to be confirmed.
const MAX_DOUBTS: usize = 100;

/// Whether the zip archive in `source` is known to have an encrypted member. A stream may have one further on.
///
/// # Errors
/// The source could not be read.
pub fn has_encrypted_member(source: &mut dyn Source, limits: &Limits) -> io::Result<bool> {
    let is_in_memory = source.is_in_memory();
    let bytes = source.peek(SEARCHED_BYTES)?;
    if is_in_memory && let Some(directory) = Directory::read(bytes, limits.compared_bytes) {
        return Ok(directory
            .entries
            .iter()
            .filter_map(|entry| entry.read(bytes))
            .any(|entry| entry.common.is_encrypted));
    }
    let head = bytes.get(..SEARCHED_BYTES).unwrap_or(bytes);
    let mut headers = memchr::memmem::find_iter(head, b"PK\x03\x04")
        .filter_map(|start| Record::LocalHeader.at_start_of(head.get(start..)?));
    Ok(headers.any(|header| LocalHeader::parse(header).common.is_encrypted))
}

/// How much of a zip archive is encrypted. Its names never are.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum ZipEncryption {
    /// No member is encrypted.
    #[default]
    None,
    /// Some files with content are not encrypted.
    Partial,
    /// All files with content are encrypted.
    Complete,
}

/// The passwords for one archive, and what its members have shown about them.
#[derive(Default)]
pub struct ZipPasswords {
    given: Vec<Secret>,
    /// The positions of the passwords that have opened a member.
    confirmed: Vec<usize>,
    /// The failures of members, each with the position of a password that was not confirmed then.
    doubts: Vec<(usize, Finding)>,
    has_locked_member: bool,
    pub(super) has_encrypted_member: bool,
    pub(super) has_plain_file: bool,
}

/// The start of an encrypted member.
pub(super) struct LockedMember<'a> {
    pub(super) cipher: ZipCipher,
    pub(super) method: ZipMethod,
    pub(super) crc: Option<u32>,
    pub(super) data: &'a [u8],
}

impl ZipPasswords {
    /// Takes the passwords to try.
    pub fn new(given: Vec<Secret>) -> Self {
        Self { given, ..Self::default() }
    }

    /// Describes the members that have been read.
    pub fn encryption(&self) -> ZipEncryption {
        match (self.has_encrypted_member, self.has_plain_file) {
            (false, _) => ZipEncryption::None,
            (true, true) => ZipEncryption::Partial,
            (true, false) => ZipEncryption::Complete,
        }
    }

    /// Returns the passwords that have opened a member.
    pub fn used(&self) -> impl Iterator<Item = &Secret> {
        self.confirmed.iter().filter_map(|position| self.given.get(*position))
    }

    /// Returns the position of the likeliest password with its key, or the reason why the member stays unchecked.
    pub(super) fn unlock(
        &mut self,
        member: &LockedMember<'_>,
        budget: &Budget,
    ) -> Result<(usize, ZipKey), &'static str> {
        if self.given.is_empty() {
            return Err("the member is encrypted, so its content was not checked");
        }
        let iterations = member.cipher.iterations();
        if self.has_locked_member && !budget.allows_key_derivation(iterations) {
            return Err("the member is encrypted, and was not tried because many earlier ones did not open");
        }

        let key_of = |position: usize| member.cipher.unlock(self.given.get(position)?, member.data);
        let mut keys: Vec<_> =
            (0..self.given.len()).filter_map(|position| Some((position, key_of(position)?))).collect();
        if keys.len() > 1 {
            let fits =
                |position| key_of(position).is_some_and(|key| key.seems_to_fit(member.data, member.method, member.crc));
            keys.sort_by_cached_key(|(position, _)| (!fits(*position), !self.confirmed.contains(position)));
        }
        if keys.is_empty() {
            self.has_locked_member = true;
            budget.add_failed_derivations(iterations);
        }
        keys.into_iter().next().ok_or("the member is encrypted, and no given passphrase opens it")
    }

    pub(super) fn confirm(&mut self, position: usize) {
        if !self.confirmed.contains(&position) {
            self.confirmed.push(position);
        }
    }

    /// Whether the members so far show that this is the password of the whole archive.
    pub(super) fn is_certain(&self, position: usize) -> bool {
        self.confirmed == [position] && !self.has_locked_member
    }

    pub(super) fn add_doubt(&mut self, position: usize, damage: Finding) {
        if self.doubts.len() < MAX_DOUBTS {
            self.doubts.push((position, damage));
        }
    }

    /// Returns the doubtful failures that later members have shown to be damage.
    pub(super) fn confirmed_damage(&self) -> impl Iterator<Item = &Finding> {
        self.doubts.iter().filter(|(position, _)| self.is_certain(*position)).map(|(_, damage)| damage)
    }
}
