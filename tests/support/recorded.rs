//! Answers of other programs that take too long to ask every day.
//!
//! A file in `tests/data/recorded/` names the program, its version and its answers. `just nightly` asks again and fails
//! where an answer has changed; `just record` writes the files.

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::root;

#[derive(Serialize, Deserialize)]
struct Record {
    program: String,
    /// The answer to each question.
    answers: BTreeMap<String, String>,
}

fn path(name: &str) -> PathBuf {
    root().join("tests/data/recorded").join(name).with_extension("json")
}

/// The recorded answers, by question.
pub fn answers(name: &str) -> BTreeMap<String, String> {
    let record: Record = serde_json::from_slice(&std::fs::read(path(name)).unwrap()).unwrap();
    record.answers
}

/// Compares the answers that `program` gives now with the recorded ones. With `VERITAR_WRITE_DOCS` set, records them
/// first.
pub fn compare(name: &str, program: &str, current: &BTreeMap<String, String>) {
    if std::env::var_os("VERITAR_WRITE_DOCS").is_some() {
        let record = Record { program: program.to_owned(), answers: current.clone() };
        std::fs::write(path(name), serde_json::to_string_pretty(&record).unwrap() + "\n").unwrap();
    }
    assert_eq!(*current, answers(name), "{program} answers differently now; if it is right, run `just record`");
}
