//! Folders of backups as the years leave them, made by chance. `status`, `audit` and `rehearse` must name the same
//! newest archive.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};

use serde_json::{Value, json};
use support::by_tier;
use support::launch::veritar;
use veritar_testkit::products::{self, swarm};
use veritar_testkit::{encrypt, gzip};

const HISTORIES: u64 = 20;
/// After all backups whose clock was right, and in the time of the certificates.
const TODAY: &str = "2026-12-01";
const FIRST_NIGHT: u64 = 1_793_500_000;
const DAY: u64 = 86_400;

/// A small generator, so that each history is the same in each run.
struct Chance(u64);

impl Chance {
    fn below(&mut self, limit: u64) -> u64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % limit
    }

    fn one_in(&mut self, count: u64) -> bool {
        self.below(count) == 0
    }
}

/// One manager's backups.
struct Manager {
    cluster: &'static str,
    host: &'static str,
    archive: Vec<u8>,
}

/// Writes the backups of `manager`. Returns the name of the newest that has its size.
fn write(folder: &Path, manager: &Manager, chance: &mut Chance) -> Option<String> {
    let mut newest = None;
    for night in 0..2 + chance.below(6) {
        // A clock can be years ahead or behind. The backups of a night that did not run are missing.
        let time = match chance.below(8) {
            0 => FIRST_NIGHT + (night + 7000) * DAY,
            1 => FIRST_NIGHT + night * DAY - 3000 * DAY,
            _ => FIRST_NIGHT + night * DAY,
        };
        let created = jiff::Timestamp::from_second(time.try_into().unwrap()).unwrap();
        let name = match chance.below(3) {
            // Two nights with the same wrong time would have the same name.
            0 => format!("swarm-{}-{night}.tgz", manager.host),
            _ => format!("swarm-20.10.24-{}-{time}+0000-{night}.tgz", manager.host),
        };
        let receipt = json!({
            "schema": 1, "product": "swarm", "archive": name, "family": format!("swarm-{}-{}", manager.cluster, manager.host),
            "sequence": night + 1, "created": created.to_string(), "verdict": "pass", "bytes": manager.archive.len(),
            "digests": {}, "facts": { "cluster": manager.cluster, "host": manager.host },
        });
        let is_cut = night > 0 && chance.one_in(5);
        let length = manager.archive.len() / if is_cut { 2 } else { 1 };
        fs::write(folder.join(&name), &manager.archive[..length]).unwrap();
        fs::write(folder.join(format!("{name}.manifest.json")), receipt.to_string()).unwrap();
        // Copies have the time of the copy, in any order.
        let copied = UNIX_EPOCH + Duration::from_secs(FIRST_NIGHT + chance.below(40) * DAY);
        fs::File::options().append(true).open(folder.join(&name)).unwrap().set_modified(copied).unwrap();
        if !is_cut {
            newest = Some(name);
        }
    }
    newest
}

fn report(folder: &Path, arguments: &[&str]) -> Value {
    let mut command = veritar();
    // Without any program, nothing is restored, and the report names what would be.
    command.args(arguments).arg(folder).args(["--format", "json"]).env("PATH", "/nonexistent");
    let output = command.output().unwrap();
    serde_json::from_slice(&output.stdout).unwrap_or_else(|error| {
        panic!("{arguments:?}: {error}: {}", String::from_utf8_lossy(&output.stderr));
    })
}

fn file_name(path: &Value) -> String {
    path.as_str().unwrap().rsplit('/').next().unwrap().to_owned()
}

#[test]
#[ignore = "nightly: runs many audits"]
fn all_commands_name_the_same_newest_archive() {
    let open = gzip(&products::pack(&swarm::manager()));
    let locked = encrypt(&products::pack(&swarm::manager()));
    for seed in (0..HISTORIES).step_by(by_tier(4, 1)) {
        let mut chance = Chance(seed);
        let folder = tempfile::tempdir().unwrap();
        let folder = folder.path();
        let mut managers =
            vec![Manager { cluster: "udjp20y6hrwcbdxv76z7fk98c", host: "node-a", archive: open.clone() }];
        // Another cluster whose passphrase is missing, in the same folder.
        if chance.one_in(2) {
            managers.push(Manager { cluster: "aaaaaaaaaaaaaaaaaaaaaaaaa", host: "m1", archive: locked.clone() });
        }
        let written: BTreeMap<&str, String> = managers
            .iter()
            .filter_map(|manager| Some((manager.cluster, write(folder, manager, &mut chance)?)))
            .collect();

        let status = report(folder, &["status"]);
        let series = status["series"].as_array().unwrap().iter();
        let by_status: BTreeMap<&str, String> = series
            .map(|series| (series["cluster"].as_str().unwrap(), file_name(&series["last_good"]["archive"])))
            .collect();
        assert_eq!(by_status, written, "history {seed}: {status:#}");

        let audit = report(folder, &["audit", "--at", TODAY]);
        let sets = audit["sets"].as_array().unwrap().iter();
        let by_audit: BTreeMap<&str, String> = sets
            .map(|set| {
                // Without the passphrase, nothing can be restored.
                let part = set.pointer("/to_restore/0").unwrap_or(&set["parts"][0]);
                (set["cluster"].as_str().unwrap(), file_name(&part["archive"]))
            })
            .collect();
        assert_eq!(by_audit, written, "history {seed}: {:#}", audit["sets"]);
        assert!(managers.len() == 1 || audit["verdict"] != "ready", "history {seed}");

        let rehearsal = report(folder, &["rehearse"]);
        let named = rehearsal["archives"].as_array().unwrap().iter().map(|archive| file_name(&archive["source"]));
        let named: BTreeSet<String> = named.collect();
        assert!(written.values().all(|archive| named.contains(archive)), "history {seed}: {written:?} {named:?}");
        // Only damaged archives are newer.
        let others = named.iter().filter(|name| !written.values().any(|archive| archive == *name));
        let is_cut = |name: &String| {
            let length = fs::metadata(folder.join(name)).unwrap().len();
            length != open.len() as u64 && length != locked.len() as u64
        };
        assert!(others.into_iter().all(is_cut), "history {seed}: {written:?} {named:?}");
    }
}
