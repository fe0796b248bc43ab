//! Today's types must hold everything that released versions have stored. Most fields have a default, so a renamed
//! field would otherwise be dropped without an error. `tests/stored/check.py` describes the data.

use std::collections::BTreeMap;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use support::shell::Shell;
use support::{program, root};
use veritar_history::document::{
    Acceptance, ArchiveDecisions, ArchiveRecord, RECEIPT_SUFFIX, Receipt, Report, SeriesDecisions,
};
use veritar_history::{Census, Stored, load};

/// The fields of receipts that only served to guess whether a backup was an increment. No guess permits a deletion.
const GUESSES: [&str; 4] = [".paths.newest_archive", ".paths.previous_backup", ".paths.undated", ".last_complete"];

/// Reads `stored` as a `T`, and checks that writing it again keeps every value. It may gain fields.
fn assert_is_kept<T: DeserializeOwned + Serialize>(stored: &Value, path: &str) {
    let read: T = serde_json::from_value(stored.clone()).unwrap_or_else(|error| panic!("{path}: {error}"));
    assert_is_part(stored, &json!(read), path);
}

/// Like [`assert_is_kept`], for a document that is migrated. The values that move are moved in `stored` too.
fn assert_is_migrated<T: Stored + Serialize>(stored: &Value, path: &str) {
    let read: T = load(stored.to_string().as_bytes()).unwrap_or_else(|error| panic!("{path}: {error}"));
    let mut expected = stored.clone();
    if let Some(baseline) = expected.get_mut("baseline").and_then(Value::as_object_mut) {
        for moved in ["periods", "objects"].map(|name| baseline.remove(name)).into_iter().flatten() {
            baseline["items"].as_object_mut().unwrap().extend(moved.as_object().unwrap().clone());
        }
    }
    assert_is_part(&expected, &json!(read), path);
    assert_eq!(json!(load::<T>(json!(read).to_string().as_bytes()).unwrap()), json!(read), "{path} is migrated twice");
}

fn assert_is_part(old: &Value, new: &Value, place: &str) {
    match (old, new) {
        (Value::Object(fields), Value::Object(_)) => {
            for (name, value) in fields {
                assert_is_part(value, &new[name], &format!("{place}.{name}"));
            }
        }
        (Value::Array(old), Value::Array(new)) if old.len() == new.len() => {
            for (index, (old, new)) in old.iter().zip(new).enumerate() {
                assert_is_part(old, new, &format!("{place}[{index}]"));
            }
        }
        (_, Value::Null) if GUESSES.iter().any(|field| place.ends_with(field)) => {}
        _ => assert_eq!(old, new, "{place}"),
    }
}

#[test]
fn every_stored_field_is_read() {
    if !program("xz") {
        return;
    }
    let shell = Shell::new(&format!(
        r#"for data in '{}'/tests/stored/recorded/*.tar.xz; do
               version=${{data##*/}}
               mkdir "$version"
               tar -xf "$data" -C "$version"
           done"#,
        root().display()
    ));

    let mut counts = BTreeMap::<&str, usize>::new();
    // The type of a restore's plan is private, so `tests/stored/interrupted_restore.py` tests it through the program.
    let paths = shell.ok("find . -name '*.census' -o -name '*.json' -not -name schema.json -not -name plan.json");
    for path in paths.lines() {
        let stored: Value = serde_json::from_slice(&shell.read(path)).unwrap();
        let kind = if path.ends_with(RECEIPT_SUFFIX) {
            assert_is_migrated::<Receipt>(&stored, path);
            "receipts"
        } else if path.ends_with(SeriesDecisions::FILE) {
            assert_is_kept::<SeriesDecisions>(&stored, path);
            "decisions"
        } else if path.ends_with(SeriesDecisions::ACCEPTANCES_FILE) {
            assert_is_kept::<BTreeMap<String, Acceptance>>(&stored, path);
            "acceptances"
        } else if path.ends_with(ArchiveDecisions::FILE) {
            assert_is_kept::<ArchiveDecisions>(&stored, path);
            "decisions on archives"
        } else if path.ends_with(".census") {
            assert_is_migrated::<Census>(&stored, path);
            "censuses"
        } else if path.ends_with("/report.json") {
            assert_is_kept::<Report<Vec<ArchiveRecord>>>(&stored, path);
            "reports"
        } else if path.ends_with("/audit.json") {
            assert_is_kept::<Vec<ArchiveRecord>>(&stored["archives"], path);
            "audits"
        } else {
            assert_is_migrated::<ArchiveRecord>(&stored["archive"], path);
            "results"
        };
        *counts.entry(kind).or_default() += 1;
    }
    assert_eq!(counts.len(), 8, "{counts:?}");
}
