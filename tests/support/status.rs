//! A directory of receipts for `veritar status`.

use std::path::Path;

use serde_json::{Value, json};

use crate::launch::run;

/// A folder with archives, and receipts of the documented form.
pub struct StatusFolder(pub tempfile::TempDir);

impl StatusFolder {
    pub fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    pub fn path(&self) -> &Path {
        self.0.path()
    }

    fn document(archive: &str, product: &str, family: &str, sequence: u64, age: i64, verdict: &str) -> Value {
        let created = jiff::Timestamp::now() - jiff::SignedDuration::from_secs(age);
        json!({
            "schema": 1, "tool": {"name": "veritar", "version": "0.1.0"}, "product": product, "archive": archive,
            "family": family, "sequence": sequence, "created": created.to_string(), "verdict": verdict, "bytes": 2048,
            "facts": {"host": "node one", "cluster": "c1uster"}, "troubles": [],
        })
    }

    /// An archive of 2 KiB with its receipt.
    pub fn receipt(&self, archive: &str, product: &str, family: &str, sequence: u64, age: i64, verdict: &str) {
        let document = Self::document(archive, product, family, sequence, age, verdict);
        std::fs::write(self.path().join(archive), [0; 2048]).unwrap();
        std::fs::write(self.path().join(format!("{archive}.manifest.json")), document.to_string()).unwrap();
    }

    /// The report of a failed run.
    pub fn failure(&self, archive: &str, product: &str, family: &str, sequence: u64, age: i64, error: &str) {
        let mut document = Self::document(archive, product, family, sequence, age, "error");
        document["troubles"] = json!([error, "another error"]);
        std::fs::write(self.path().join(format!("{archive}.failed.json")), document.to_string()).unwrap();
    }

    /// Exit code and standard output.
    pub fn status(&self, arguments: &[&str]) -> (i32, String) {
        let (code, out, _) = run(&[&["status", self.path().to_str().unwrap()], arguments].concat());
        (code, out)
    }

    pub fn json(&self, arguments: &[&str]) -> (i32, Value) {
        let (code, out) = self.status(&[arguments, &["--format", "json"]].concat());
        (code, serde_json::from_str(&out).unwrap())
    }
}
