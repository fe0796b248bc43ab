//! Rule files with arbitrary text.

use std::sync::Arc;

use veritar_core::{Depth, Entry, EntryKind, Limits};
use veritar_rule::{ArchiveFacts, EndMarker, RuleEvaluator, RuleSelection, parse_rules};

use crate::seeds::{self, Seeds};

/// Parses the input as a rule file. Errors must have a message, and evaluating accepted rules must not panic.
pub(crate) fn rule_file(data: &[u8]) {
    let Ok(text) = std::str::from_utf8(data) else { return };
    let limits = Limits::default();
    let set = match parse_rules("fuzz.toml", text, &limits) {
        Ok(set) => Arc::new(set),
        Err(errors) => {
            assert!(!errors.to_string().is_empty());
            return;
        }
    };
    for selection in [RuleSelection::Auto, RuleSelection::Named] {
        let mut evaluator = RuleEvaluator::new(vec![Arc::clone(&set)], selection, Depth::default(), &limits);
        for (index, path) in PATHS.iter().enumerate() {
            let kind = EntryKind::ALL[index % EntryKind::ALL.len()];
            evaluator.entry(&entry(path, kind, index as u64));
        }
        for part in text.split(['"', '\'', '\n']).take(200) {
            evaluator.entry(&entry(part.as_bytes(), EntryKind::File, part.len() as u64));
        }
        let evaluation = evaluator.finish(&ArchiveFacts {
            encrypted: text.len() % 2 == 0,
            entries: PATHS.len() as u64,
            is_complete: true,
            end_marker: EndMarker::Complete,
            trailing_bytes: 0,
            file_name: Some("backup-1.2.3.tar".to_owned()),
            bytes: 0,
            previous_bytes: None,
        });
        assert!(selection == RuleSelection::Auto || !evaluation.rule_sets.is_empty());
    }
}

pub(crate) fn seeds() -> Seeds {
    seeds::files("rules", &[".toml"])
}

const PATHS: &[&[u8]] = &[
    b"./",
    b"a",
    b"a/b/c",
    b"./a//b/../c/",
    b"/abs",
    b"backup-v2.9.4/rethink/x/1",
    b"state.json",
    b"snapshots/0000000000000001",
    b"\xFF\xFE/\x00",
    b"a",
];

fn entry(path: &[u8], kind: EntryKind, size: u64) -> Entry<'_> {
    Entry { size, stored_size: size, mode: 0o644, offset: size, ..Entry::new(path, kind) }
}
