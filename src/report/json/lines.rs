//! Handles reports in JSON Lines, where each line is the record that the JSON report has for one archive.

use std::cell::Cell;
use std::io;

use serde::de::IgnoredAny;
use serde::ser::{Error as _, SerializeSeq as _};
use serde::{Deserialize, Serialize, Serializer};
use serde_json::Value;

/// Serializes lines of JSON as an array, with only one of them in memory at a time. Serializing consumes the lines, so
/// it only works once.
pub struct JsonLines<I>(Cell<Option<I>>);

impl<I: Iterator<Item = io::Result<String>>> JsonLines<I> {
    /// Wraps an iterator that yields the record of one archive for each line.
    pub fn new(lines: I) -> Self {
        Self(Cell::new(Some(lines)))
    }
}

impl<I: Iterator<Item = io::Result<String>>> Serialize for JsonLines<I> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut archives = serializer.serialize_seq(None)?;
        let Some(lines) = self.0.take() else { return archives.end() };
        for line in lines {
            let line = line.map_err(S::Error::custom)?;
            let archive: Value = serde_json::from_str(&line).map_err(S::Error::custom)?;
            archives.serialize_element(&archive)?;
        }
        archives.end()
    }
}

/// Whether `input` is not empty and each of its lines is the record of an archive.
pub(crate) fn is_lines(input: impl io::BufRead) -> io::Result<bool> {
    #[derive(Deserialize)]
    struct AnyArchive {
        #[serde(rename = "source")]
        _source: String,
        #[serde(rename = "verdict")]
        _verdict: String,
        #[serde(rename = "layers")]
        _layers: Vec<IgnoredAny>,
        #[serde(rename = "findings")]
        _findings: Vec<IgnoredAny>,
    }
    let mut is_empty = true;
    for line in input.split(b'\n') {
        is_empty = false;
        if serde_json::from_slice::<AnyArchive>(&line?).is_err() {
            return Ok(false);
        }
    }
    Ok(!is_empty)
}
