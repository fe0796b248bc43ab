//! Builds rule sets, and the members that they are applied to.

use std::sync::Arc;

use veritar_core::{Entry, EntryKind, Limits};
use veritar_rule::{RuleErrors, RuleSet, parse_rules};

#[derive(Debug, Clone)]
pub struct Member {
    pub path: Vec<u8>,
    pub kind: EntryKind,
    pub size: u64,
    pub mode: u32,
}

pub fn file(path: impl AsRef<[u8]>, size: u64) -> Member {
    Member { path: path.as_ref().to_vec(), kind: EntryKind::File, size, mode: 0o600 }
}

pub fn directory(path: impl AsRef<[u8]>) -> Member {
    Member { path: path.as_ref().to_vec(), kind: EntryKind::Directory, size: 0, mode: 0o700 }
}

pub fn entry(index: usize, member: &Member) -> Entry<'_> {
    Entry {
        size: member.size,
        stored_size: member.size,
        mode: member.mode,
        offset: index as u64 * 512,
        ..Entry::new(&member.path, member.kind)
    }
}

pub fn set(text: &str) -> Arc<RuleSet> {
    Arc::new(parse_rules("own.toml", text, &Limits::default()).unwrap_or_else(|errors| panic!("{errors}")))
}

pub fn errors(text: &str) -> RuleErrors {
    parse_rules("own.toml", text, &Limits::default()).expect_err("the file is invalid")
}
