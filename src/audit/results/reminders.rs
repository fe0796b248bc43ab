//! Remembers how often quiet audits have printed each lasting warning, so that the nightly mail stays worth reading.
//!
//! If anything is wrong with the file, the warnings count as new.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};
use veritar_core::code;
use veritar_io::ArchivePath;

use super::Results;
use crate::assessment::Audit;

/// A warning is printed on this many runs, and then once in each [`INTERVAL`].
const FIRST_RUNS: u32 = 3;

/// A little less than a week, because a nightly audit does not start on the second.
const INTERVAL: SignedDuration = SignedDuration::from_hours(7 * 24 - 4);

#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Reminder {
    printed: u32,
    last: Timestamp,
}

impl Results {
    /// Counts a quiet audit of `paths`, and marks the warnings that it need not print this time.
    pub fn postpone_known_warnings(&self, audit: &mut Audit, paths: &[ArchivePath]) {
        let Some(history) = &self.history else { return };
        let selected = audit.options.series.selected.iter().cloned();
        let paths: Vec<String> = paths.iter().map(ArchivePath::absolute_name).chain(selected).collect();
        let name = format!("{}.reminders", blake3::hash(paths.join("\0").as_bytes()));
        let stored = history.storage.read(&name).ok().flatten().unwrap_or_default();
        let known: BTreeMap<String, Reminder> = serde_json::from_slice(&stored).unwrap_or_default();

        let now = audit.options.restore_time;
        // Pauses have no count. They are remembered for a while, because they are not listed while a series is too old.
        let mut current = known.clone();
        current.retain(|_, pause| pause.printed == 0 && now.duration_since(pause.last).abs() < INTERVAL * 2);
        for series in &mut audit.series.listed {
            // A pause is printed once, and not at all if the backup before it was already reported as too old.
            for entry in &mut series.entries {
                let Some(start) = entry.pause_start else { continue };
                let key = blake3::hash(format!("{} {}", series.name, start.as_second()).as_bytes()).to_string();
                if known.contains_key(&key) && *entry.finding.code == code::AUDIT_MISSED {
                    entry.is_muted = true;
                }
                current.insert(key, Reminder { printed: 0, last: now });
            }
            for (entry, description) in series.lasting_warnings() {
                let key = blake3::hash(description.as_bytes()).to_string();
                let mut reminder = known.get(&key).copied().unwrap_or_default();
                if reminder.printed < FIRST_RUNS || now.duration_since(reminder.last).abs() >= INTERVAL {
                    reminder = Reminder { printed: reminder.printed.saturating_add(1), last: now };
                } else {
                    entry.is_muted = true;
                }
                current.insert(key, reminder);
            }
        }
        if current != known {
            let _ = history.storage.replace(&name, &serde_json::to_vec(&current).unwrap_or_default());
        }
    }
}
