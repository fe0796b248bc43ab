//! Finds the members that contain private keys or tokens, by scanning their first bytes.

use veritar_core::clipped_path;
use veritar_io::zeros;
use veritar_probe::SecretScanner;

use crate::verdict::outcome::{SecretMember, Secrets};

/// Scans the members of an archive for secrets.
#[derive(Debug, Default)]
pub(crate) struct SecretMembers {
    scanner: SecretScanner,
    path: Vec<u8>,
    secrets: Secrets,
    max_listed: u64,
    pub(crate) is_skipped: bool,
}

impl SecretMembers {
    /// Creates a scanner that lists up to `max_listed` members, but at least one. Further members are only counted.
    pub(crate) fn new(max_listed: u64) -> Self {
        Self { max_listed: max_listed.max(1), ..Self::default() }
    }

    pub(crate) fn begin(&mut self, path: &[u8], bytes: u64) {
        self.path.clear();
        self.path.extend_from_slice(clipped_path(path));
        self.scanner.begin(bytes);
    }

    /// Returns the path of the current member.
    pub(crate) fn path(&self) -> &[u8] {
        &self.path
    }

    pub(crate) fn data(&mut self, bytes: &[u8]) {
        if !self.is_skipped {
            self.scanner.update(bytes);
        }
    }

    pub(crate) fn hole(&mut self, bytes: u64) {
        for piece in zeros(bytes) {
            if !self.scanner.needs_data() {
                return;
            }
            self.scanner.update(&piece);
        }
    }

    /// Ends the current member, and returns its path if it has a secret. A truncated member is reported like any other,
    /// because a partial secret also matters.
    pub(crate) fn end(&mut self) -> Option<&[u8]> {
        if self.is_skipped {
            return None;
        }
        let what = self.scanner.finish();
        if what.is_empty() {
            return None;
        }
        if self.secrets.members < self.max_listed {
            self.secrets.list.push(SecretMember { path: self.path.clone(), what });
        }
        self.secrets.members = self.secrets.members.saturating_add(1);
        Some(&self.path)
    }

    pub(crate) fn finish(self) -> Secrets {
        self.secrets
    }
}
