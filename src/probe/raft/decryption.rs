//! Checks that the keys in a node's key file decrypt its snapshot and the log entries after that snapshot.
//!
//! The node is a manager of a Docker Swarm. Its state consists of a snapshot and a log of numbered entries, which are
//! both encrypted. With *autolock*, the keys in the key file are themselves encrypted with an *unlock key* that the
//! user supplies.

use std::sync::MutexGuard;

use veritar_core::{Secret, code};
use zeroize::Zeroizing;

use super::encryption::MaybeEncrypted;
use super::key_file::SwarmKeyFile;
use super::lock;
use super::node::NodeFaults;
use super::snapshot::{RaftSnapshot, SnapshotContent};
use super::unlock::{UnlockError, unlock_key_file};
use super::unlock_key::UnlockKey;
use super::wal_file::{EncryptedEntries, EncryptedEntry, PlainEntries, WalFile};

/// Checks that the node's keys decrypt everything that Docker reads. `M` identifies a member.
pub(super) struct DecryptionCheck<'a, M> {
    /// The newest snapshot.
    pub(super) snapshot: Option<(M, &'a RaftSnapshot)>,
    /// Index of the last entry in the snapshot. Only later entries are needed.
    pub(super) snapshot_index: u64,
    pub(super) faults: &'a mut NodeFaults<M>,
}

impl<M: Copy> DecryptionCheck<'_, M> {
    /// Decrypts the snapshot and all entries after it. Returns the number of decrypted records, or `None` if nothing is
    /// encrypted or there is no key.
    pub(super) fn run(
        mut self,
        files: &[(M, &WalFile)],
        key_files: &[(M, &SwarmKeyFile)],
        unlock_keys: &[Secret],
    ) -> Option<u64> {
        self.report_plain(files);
        let encrypted_snapshot = match self.snapshot {
            Some((member, RaftSnapshot { content: SnapshotContent::Encrypted(record), .. })) => Some((member, record)),
            _ => None,
        };
        let entries: Vec<(M, MutexGuard<'_, EncryptedEntries>)> =
            files.iter().map(|(member, file)| (*member, file.encrypted_entries())).collect();
        if encrypted_snapshot.is_none() && !entries.iter().any(|(_, entries)| entries.need_key()) {
            return None;
        }
        let keys = self.decrypt_keys(key_files, unlock_keys)?;

        let mut decrypted = 0;
        if let Some((member, record)) = encrypted_snapshot
            && self.decrypt_snapshot(member, &lock(record), &keys)
        {
            decrypted = 1;
        }
        self.decrypt_entries(&entries, &keys, &mut decrypted);
        self.report_dropped(&entries);
        Some(decrypted)
    }

    /// Returns true if one of the keys decrypts the snapshot. Otherwise, it reports the reason.
    fn decrypt_snapshot(&mut self, member: M, record: &MaybeEncrypted, keys: &[Zeroizing<Vec<u8>>]) -> bool {
        match try_keys(record, keys) {
            Decryption::Success => return true,
            Decryption::WrongKey => {
                let message = "snapshot cannot be decrypted with the node's key".to_owned();
                self.faults.add(member, &code::RAFT_NOT_AUTHENTIC, message);
            }
            Decryption::UnknownCipher(cipher) => self.report_unknown_cipher(member, cipher),
        }
        false
    }

    /// Decrypts the entries after the snapshot, and reports those that fail. Each success is added to `decrypted`,
    /// which already counts the snapshot.
    fn decrypt_entries(
        &mut self,
        files: &[(M, MutexGuard<'_, EncryptedEntries>)],
        keys: &[Zeroizing<Vec<u8>>],
        decrypted: &mut u64,
    ) {
        let mut first_failure = None;
        let mut failures: u64 = 0;
        for (member, entry) in self.effective_entries(files) {
            match try_keys(&entry.content, keys) {
                Decryption::Success => *decrypted = decrypted.saturating_add(1),
                Decryption::WrongKey => {
                    first_failure.get_or_insert((member, entry.index));
                    failures = failures.saturating_add(1);
                }
                Decryption::UnknownCipher(cipher) => {
                    self.report_unknown_cipher(member, cipher);
                    break;
                }
            }
        }

        let Some((member, index)) = first_failure else { return };
        let message = if *decrypted == 0 {
            format!("entry {index} and all later entries cannot be decrypted, so the key does not belong to this log")
        } else {
            format!("cannot be decrypted with the node's key: {}", describe_entries(index, failures))
        };
        self.faults.add(member, &code::RAFT_NOT_AUTHENTIC, message);
    }

    /// Reports records that are not encrypted, but must be.
    fn report_plain(&mut self, files: &[(M, &WalFile)]) {
        if let Some((member, RaftSnapshot { content: SnapshotContent::UnexpectedPlain, .. })) = self.snapshot {
            let message = "snapshot is not encrypted, so Docker refuses it".to_owned();
            self.faults.add(member, &code::RAFT_NOT_AUTHENTIC, message);
        }
        for (member, file) in files {
            if let Some(PlainEntries { first_index, count }) = file.plain_entries {
                let message =
                    format!("not encrypted, so Docker refuses the log: {}", describe_entries(first_index, count));
                self.faults.add(*member, &code::RAFT_NOT_AUTHENTIC, message);
            }
        }
    }

    /// Returns the keys of the log, or reports why they cannot be used. A missing key file is left to other rules.
    fn decrypt_keys(
        &mut self,
        key_files: &[(M, &SwarmKeyFile)],
        unlock_keys: &[Secret],
    ) -> Option<Vec<Zeroizing<Vec<u8>>>> {
        let file_with_key = key_files.iter().find(|(_, key_file)| key_file.current.is_some());
        let (member, key_file) = file_with_key.or(key_files.first()).copied()?;
        if key_file.current.is_none() {
            let message = "header raft-dek is missing, as on a worker node".to_owned();
            self.faults.add(member, &code::SWARM_RAFT_KEY_MISSING, message);
            return None;
        }
        for key in key_file.keys() {
            if let MaybeEncrypted::Unknown(cipher) = key {
                self.report_unknown_cipher(member, *cipher);
                return None;
            }
        }
        if !key_file.is_locked() {
            return key_file.decrypt(None);
        }

        let unlock_keys: Vec<UnlockKey> = unlock_keys.iter().filter_map(UnlockKey::parse).collect();
        if unlock_keys.is_empty() {
            let message = "autolock is on, but no unlock key was given".to_owned();
            self.faults.add(member, &code::SWARM_UNLOCK_KEY_NEEDED, message);
            return None;
        }
        let keys = unlock_keys.iter().find_map(|unlock_key| key_file.decrypt(Some(unlock_key)));
        if keys.is_none() {
            let message = match unlock_keys.len() {
                1 => "wrong unlock key".to_owned(),
                count => format!("none of the {count} given unlock keys is correct"),
            };
            self.faults.add(member, &code::SWARM_UNLOCK_KEY_WRONG, message);
        } else if let Some(file) = &key_file.locked_file
            && let Err(UnlockError::Damaged(message)) = unlock_key_file(file.reveal(), &unlock_keys)
        {
            // The unlock key is right, but it does not decrypt the node's private key in the same file.
            self.faults.add(member, &code::SWARM_KEY_DAMAGED, message.to_owned());
        }
        keys
    }

    /// Returns the entries that apply after the snapshot. As in Raft, an entry replaces all earlier entries that have
    /// the same or a higher index.
    fn effective_entries<'b>(
        &self,
        files: &'b [(M, MutexGuard<'_, EncryptedEntries>)],
    ) -> Vec<(M, &'b EncryptedEntry)> {
        let mut effective: Vec<(M, &EncryptedEntry)> = Vec::new();
        let entries = files.iter().flat_map(|(member, file)| file.entries.iter().map(|entry| (*member, entry)));
        for (member, entry) in entries.filter(|(_, entry)| entry.index > self.snapshot_index) {
            while effective.last().is_some_and(|(_, earlier)| earlier.index >= entry.index) {
                effective.pop();
            }
            effective.push((member, entry));
        }
        effective
    }

    /// Reports entries after the snapshot that could not be checked, because they were dropped to save memory before
    /// the key was known.
    fn report_dropped(&mut self, files: &[(M, MutexGuard<'_, EncryptedEntries>)]) {
        for (member, entries) in files {
            if let Some(index) = entries.last_dropped.filter(|index| *index > self.snapshot_index) {
                let message = format!(
                    "entries up to {index} were not decrypted because there are too many to keep in memory; raise \
                     --limit raft-held-bytes=N"
                );
                self.faults.add(*member, &code::LIMIT_REACHED, message);
            }
        }
    }

    fn report_unknown_cipher(&mut self, member: M, cipher: u64) {
        self.faults.add(member, &code::SWARM_CIPHER_UNKNOWN, format!("encrypted with unknown cipher number {cipher}"));
    }
}

fn describe_entries(first: u64, count: u64) -> String {
    if count == 1 { format!("entry {first}") } else { format!("{count} entries, the first is entry {first}") }
}

enum Decryption {
    Success,
    WrongKey,
    UnknownCipher(u64),
}

fn try_keys(record: &MaybeEncrypted, keys: &[Zeroizing<Vec<u8>>]) -> Decryption {
    match record {
        MaybeEncrypted::Unknown(cipher) => Decryption::UnknownCipher(*cipher),
        record if keys.iter().any(|key| record.is_decrypted_by(key)) => Decryption::Success,
        _ => Decryption::WrongKey,
    }
}
