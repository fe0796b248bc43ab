//! Reads SQL without knowing its writer or its dialect, to learn what it contains and how it ends.
//!
//! Dialects disagree on whether a backslash escapes a quote. The text is therefore read in both ways, and the reading
//! with fewer oddities counts. An *oddity* is something that valid SQL lacks, such as a letter right after a string.

mod lexer;
mod statement;

use veritar_core::TableSizes;

use super::cutoff::Cutoff;
use crate::result::SqlTraits;
use lexer::{Lexer, Syntax};

/// A reading is dropped once it has this many more oddities than the other.
const DECIDING_ODDITIES: u64 = 64;

/// The readings are compared at multiples of this offset, so that the result does not depend on the input's pieces.
const COMPARED_BYTES: usize = 64 << 10;

pub(super) struct Script {
    pub(super) traits: SqlTraits,
    pub(super) cutoff: Option<Cutoff>,
    pub(super) tables: TableSizes,
}

pub(super) struct ScriptReader {
    readings: Vec<Lexer>,
    until_comparison: usize,
}

impl ScriptReader {
    pub(super) fn new() -> Self {
        Self { readings: [Syntax::Mysql, Syntax::Standard].map(Lexer::new).into(), until_comparison: COMPARED_BYTES }
    }

    pub(super) fn update(&mut self, mut bytes: &[u8]) {
        while !bytes.is_empty() {
            let (piece, rest) = bytes.split_at(bytes.len().min(self.until_comparison));
            for reading in &mut self.readings {
                reading.update(piece);
            }
            self.until_comparison = self.until_comparison.saturating_sub(piece.len());
            if self.until_comparison == 0 {
                let fewest = self.readings.iter().map(Lexer::oddities).min().unwrap_or_default();
                self.readings.retain(|reading| reading.oddities().saturating_sub(fewest) < DECIDING_ODDITIES);
                self.until_comparison = COMPARED_BYTES;
            }
            bytes = rest;
        }
    }

    /// `tail` holds the last bytes of the file.
    pub(super) fn finish(self, tail: &[u8]) -> Option<Script> {
        let readings = self.readings.into_iter().map(|reading| (reading.oddities(), reading.finish()));
        let (oddities, mut script) = readings.min_by_key(|(oddities, script)| (*oddities, script.cutoff.is_some()))?;
        // A template or a rare dialect can mislead both readings. Such a file still ends with a complete line.
        let looks_complete = tail.ends_with(b"\n") && (oddities > 0 || tail.trim_ascii_end().ends_with(b";"));
        script.traits.breaks_off &= !looks_complete;
        Some(script)
    }
}
