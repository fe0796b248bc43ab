//! Series of backups while hosts, machines and passphrases change.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use support::launch::run;
use support::{by_tier, is_nightly};
use veritar_backup::{
    ArchiveEncoding, BackupOptions, BackupResult, Compression, Retention, SeipdVersion, StoredReceipts, back_up,
};
use veritar_core::{KnownSecrets, Secret};
use veritar_history::document::{Boot, Machine, Receipt};

use super::encrypt::{by_certificates, by_passphrase, new_certificate};
use super::pipeline::{RULES, TestProduct, archive, context, options};
use super::publish::names;

const DAY: i64 = 86_400;

/// A machine that backs up a registry: its series contains the name of the host.
#[derive(Clone)]
struct Host {
    machine: &'static str,
    name: &'static str,
    passphrase: &'static str,
    is_encrypted: bool,
    /// Identifies its kernel, which has been running since before the first night.
    boot: Option<&'static str>,
}

const WEB: Host = Host { machine: "one", name: "web", passphrase: "example-right", is_encrypted: true, boot: None };

/// [`WEB`] for tests that are not about secrets. It only encrypts at night, because deriving keys takes most of the
/// time of a backup.
fn web() -> Host {
    Host { is_encrypted: is_nightly(), ..WEB }
}

impl Host {
    /// The backup of a night, of which the last two stay.
    fn back_up(&self, folder: &Path, night: i64) -> BackupResult {
        self.back_up_as(folder, night, self.encoding())
    }

    fn back_up_as(&self, folder: &Path, night: i64, encoding: ArchiveEncoding) -> BackupResult {
        let result = self.try_to_back_up(folder, night, encoding, 0);
        assert!(result.is_success(), "{:?}", result.errors);
        result
    }

    fn encoding(&self) -> ArchiveEncoding {
        if !self.is_encrypted {
            return ArchiveEncoding::default();
        }
        let mut encoding = by_passphrase(Compression::None, SeipdVersion::V2);
        encoding.encryption.as_mut().unwrap().passphrases = vec![Secret::new(self.passphrase.into())];
        encoding
    }

    fn try_to_back_up(&self, folder: &Path, night: i64, encoding: ArchiveEncoding, needed_bytes: u64) -> BackupResult {
        let mut context = context(night * DAY);
        let (id, host) = (self.machine.to_owned(), self.name.to_owned());
        let boot = self.boot.map(|id| Boot { id: id.to_owned(), started: jiff::Timestamp::UNIX_EPOCH });
        context.machine = Some(Machine { id, host, boot, ..Machine::default() });
        let name = format!("{}-{}-{night}", self.machine, self.name);
        let retention = Retention { last: 2, ..Retention::default() };
        let can_decrypt = encoding.encryption.as_ref().is_none_or(|encryption| !encryption.passphrases.is_empty());
        let options = BackupOptions { retention, encoding, can_decrypt, ..options(folder, &name, RULES) };
        let family = format!("product/{}/srv/web", self.name);
        let mut product = TestProduct::succeeding(archive(100));
        (product.family, product.expected_bytes) = (family, Some(needed_bytes));
        // Those that read older archives may be known, too.
        let passphrases =
            [self.passphrase, "example-right", "example-second"].map(|passphrase| Secret::new(passphrase.into()));
        let mut secrets = KnownSecrets { passphrases: passphrases.into(), ..KnownSecrets::default() };
        back_up(&mut product, &options, &context, &mut secrets)
    }
}

/// The names of the archives, without extensions.
fn archives(folder: &Path) -> BTreeSet<String> {
    let without_extension =
        |name: &String| Some(name.strip_suffix(".gpg").unwrap_or(name).strip_suffix(".tar")?.to_owned());
    names(folder).iter().filter_map(without_extension).collect()
}

/// Returns the exit code and the output of `status`. The nights of these tests are years ago, so their schedule would
/// make them too old.
fn status_at_any_age(folder: &Path) -> (i32, String) {
    let (code, out, _) = run(&["status", folder.to_str().unwrap(), "--max-age", "36500"]);
    (code, out)
}

fn set(names: &[&str]) -> BTreeSet<String> {
    names.iter().map(|name| (*name).to_owned()).collect()
}

#[test]
fn machines_with_the_same_name_keep_their_own_archives() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let other = Host { machine: "two", ..web() };
    for night in 1..=3 {
        assert_eq!(web().back_up(folder, night).receipt.new_warnings.len(), usize::from(night == 2), "told once");
        let told = other.back_up(folder, night).receipt.new_warnings;
        assert_eq!(told.len(), usize::from(night == 1), "{told:?}");
        assert!(told.iter().all(|warning| warning.contains("another machine (web)")), "{told:?}");
    }
    assert_eq!(archives(folder), set(&["one-web-2", "one-web-3", "two-web-2", "two-web-3"]));
    let (code, out) = status_at_any_age(folder);
    assert!(code == 0 && out.contains("2 series of backups"), "{out}");
    // The metrics of both can be told apart.
    let (_, metrics, _) = run(&["status", folder.to_str().unwrap(), "--format", "prometheus"]);
    let samples: Vec<&str> = metrics.lines().filter(|line| !line.starts_with('#')).collect();
    let labels: BTreeSet<&str> = samples.iter().map(|line| line.rsplit_once(' ').unwrap().0).collect();
    assert_eq!(labels.len(), samples.len(), "{metrics}");
    // The second machine replaces the first.
    let (code, out, error) = run(&["series", folder.to_str().unwrap(), "--accept", "product/web/srv/web"]);
    assert_eq!(code, 0, "{out}{error}");
    assert!(out.contains("1 series of backups"), "{out}");
    assert_eq!(other.back_up(folder, 4).receipt.new_warnings, [""; 0]);
    assert_eq!(archives(folder), set(&["two-web-3", "two-web-4"]));
}

#[test]
fn the_first_machine_continues_receipts_without_one() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    for night in 1..=2 {
        web().back_up(folder, night);
    }
    // As the first releases wrote them.
    for name in names(folder).iter().filter(|name| name.ends_with(".manifest.json")) {
        let mut receipt: serde_json::Value =
            serde_json::from_slice(&std::fs::read(folder.join(name)).unwrap()).unwrap();
        let fields = receipt.as_object_mut().unwrap();
        assert!(["machine", "secret"].iter().all(|field| fields.remove(*field).is_some()));
        std::fs::write(folder.join(name), receipt.to_string()).unwrap();
    }
    assert_eq!(web().back_up(folder, 3).receipt.warnings, [""; 0]);
    assert_eq!(archives(folder), set(&["one-web-2", "one-web-3"]));
    // They are no longer anyone else's.
    Host { machine: "two", ..web() }.back_up(folder, 4);
    assert_eq!(archives(folder), set(&["one-web-2", "one-web-3", "two-web-4"]));
}

#[test]
fn another_passphrase_is_told_and_costs_no_archive() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    WEB.back_up(folder, 1);
    let mistyped = Host { passphrase: "example-rihgt", ..WEB };
    for night in 2..=5 {
        let told = mistyped.back_up(folder, night).receipt.new_warnings;
        assert_eq!(told.len(), usize::from(night == 2), "{told:?}");
        assert!(told.iter().all(|warning| warning.contains("does not open one-web-1.tar.gpg")), "{told:?}");
    }
    // The newest archive of each passphrase stays.
    assert_eq!(archives(folder), set(&["one-web-1", "one-web-4", "one-web-5"]));
    let (code, out) = status_at_any_age(folder);
    assert!(code == 0 && out.contains("1 archive needs an earlier one"), "{out}");
    // Mended: the archives of both count again, each with its own passphrase.
    for night in 6..=8 {
        assert_eq!(WEB.back_up(folder, night).receipt.new_warnings.len(), usize::from(night == 6));
    }
    assert_eq!(archives(folder), set(&["one-web-5", "one-web-7", "one-web-8"]));
    let (code, ..) = run(&["series", folder.to_str().unwrap(), "--accept", "product/web/srv/web"]);
    assert_eq!(code, 0);
    WEB.back_up(folder, 9);
    assert_eq!(archives(folder), set(&["one-web-8", "one-web-9"]));
}

#[test]
fn a_passphrase_that_was_accepted_and_comes_back_is_another_one() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let second = Host { passphrase: "example-second", ..WEB };
    WEB.back_up(folder, 1);
    second.back_up(folder, 2);
    assert_eq!(run(&["series", folder.to_str().unwrap(), "--accept", "product/web/srv/web"]).0, 0);
    second.back_up(folder, 3);
    assert_eq!(archives(folder), set(&["one-web-2", "one-web-3"]));
    for night in 4..=6 {
        assert_eq!(WEB.back_up(folder, night).receipt.new_warnings.len(), usize::from(night == 4));
    }
    assert_eq!(archives(folder), set(&["one-web-3", "one-web-5", "one-web-6"]));
}

#[test]
fn leaving_out_the_encryption_or_all_recipients_is_told_but_adding_one_is_not() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let keys = [(); 3].map(|()| new_certificate(|builder| builder).0);
    let to = |keys: &[Vec<u8>]| by_certificates(Compression::None, SeipdVersion::V2, keys.to_vec());
    let steps = [
        (to(&keys[..1]), ""),
        (to(&keys[..2]), ""),
        (to(&keys[1..2]), ""),
        (to(&keys[2..]), "does not open one-web-3"),
        (ArchiveEncoding::default(), "this backup is not encrypted, but one-web-4"),
        (ArchiveEncoding::default(), ""),
        (ArchiveEncoding::default(), ""),
    ];
    for (night, (encoding, expected)) in (1..).zip(steps) {
        let mut told = WEB.back_up_as(folder, night, encoding).receipt.new_warnings;
        told.retain(|warning| !warning.contains("only the recipients can decrypt it"));
        assert_eq!(told.len(), usize::from(!expected.is_empty()), "{night}: {told:?}");
        assert!(told.iter().all(|warning| warning.contains(expected)), "{night}: {told:?}");
    }
    assert_eq!(archives(folder), set(&["one-web-3", "one-web-4", "one-web-6", "one-web-7"]));
}

/// Each archive shares a key with the one before it, but the first and the last do not.
#[test]
fn an_archive_is_not_replaced_by_one_that_shares_no_key_with_it() {
    let folder = tempfile::tempdir().unwrap();
    let (path, folder) = (folder.path().to_str().unwrap(), folder.path());
    let keys = [(); 2].map(|()| new_certificate(|builder| builder).0);
    let back_up = |night: i64, keys: &[Vec<u8>]| {
        WEB.back_up_as(folder, night, by_certificates(Compression::None, SeipdVersion::V2, keys.to_vec()));
    };
    back_up(1, &keys[..1]);
    assert_eq!(run(&["series", path, "--hold", "one-web-1.tar.gpg"]).0, 0);
    back_up(2, &keys);
    back_up(3, &keys[1..]);
    back_up(4, &keys[1..]);
    assert_eq!(run(&["series", path, "--release", "one-web-1.tar.gpg"]).0, 0);
    back_up(5, &keys[1..]);
    assert_eq!(archives(folder), set(&["one-web-1", "one-web-4", "one-web-5"]));

    assert_eq!(run(&["series", path, "--accept", "product/web/srv/web"]).0, 0);
    back_up(6, &keys[1..]);
    assert_eq!(archives(folder), set(&["one-web-5", "one-web-6"]));
}

#[test]
fn damaged_decisions_stop_no_backup_and_delete_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let (path, folder) = (folder.path().to_str().unwrap(), folder.path());
    WEB.back_up(folder, 1);
    assert_eq!(run(&["series", path, "--hold", "one-web-1.tar.gpg"]).0, 0);
    let file = folder.join(".veritar-series.json");
    let decisions = std::fs::read_to_string(&file).unwrap();
    // A typing error, and a file that was cut.
    for damaged in [decisions.replace("held", "hled"), decisions[..20].to_owned()] {
        std::fs::write(&file, damaged).unwrap();
        let before = archives(folder).len();
        for night in 1..=3 {
            let night = i64::try_from(before).unwrap() + night;
            let warnings = WEB.back_up(folder, night).receipt.warnings;
            assert!(warnings.iter().any(|warning| warning.contains("no archive was deleted")), "{warnings:?}");
        }
        assert_eq!(archives(folder).len(), before + 3);
        for command in [&["series", path, "--accept", "product/web/srv/web"][..], &["prune", path, "--keep-last", "1"]]
        {
            let (code, _, error) = run(command);
            assert!(
                code == 4 && error.contains(".veritar-series.json") && error.contains("correct the file"),
                "{error}"
            );
        }
        let (code, out, _) = run(&["status", path]);
        assert!(code != 0 && out.contains(".veritar-series.json"), "{out}");
    }
    std::fs::write(&file, decisions).unwrap();
    assert_eq!(WEB.back_up(folder, 20).receipt.warnings, [""; 0]);
    assert_eq!(archives(folder), set(&["one-web-1", "one-web-20", "one-web-7"]));
}

#[test]
fn a_renamed_host_continues_its_series() {
    let folder = tempfile::tempdir().unwrap();
    let (path, folder) = (folder.path().to_str().unwrap(), folder.path());
    for night in 1..=2 {
        web().back_up(folder, night);
    }
    let renamed = Host { name: "shop", ..web() };
    for night in 3..=5 {
        let receipt = renamed.back_up(folder, night).receipt;
        assert_eq!((receipt.family.as_str(), receipt.warnings.len()), ("product/web/srv/web", usize::from(night == 3)));
    }
    assert_eq!(archives(folder), set(&["one-web-2", "one-shop-4", "one-shop-5"]));

    // The link between the names outlives the last receipt of the old one.
    assert_eq!(run(&["series", path, "--accept", "product/web/srv/web"]).0, 0);
    for night in 6..=8 {
        let receipt = renamed.back_up(folder, night).receipt;
        assert_eq!((receipt.family.as_str(), receipt.warnings.len()), ("product/web/srv/web", 0));
    }
    assert_eq!(archives(folder), set(&["one-shop-7", "one-shop-8"]));
}

#[test]
fn a_host_whose_name_always_changes_keeps_only_the_usual_archives() {
    let folder = tempfile::tempdir().unwrap();
    for (night, name) in (1..).zip(["a", "b", "c", "d", "e", "f"]) {
        Host { name, ..WEB }.back_up_as(folder.path(), night, ArchiveEncoding::default());
    }
    assert_eq!(archives(folder.path()), set(&["one-e-5", "one-f-6"]));
}

#[test]
fn clones_with_one_machine_identifier_keep_their_own_archives() {
    let folder = tempfile::tempdir().unwrap();
    let (path, folder) = (folder.path().to_str().unwrap(), folder.path());
    let mut warnings = Vec::new();
    for night in 1..=4 {
        for name in ["web", "copy"] {
            let receipt = Host { name, ..WEB }.back_up_as(folder, night, ArchiveEncoding::default()).receipt;
            warnings.extend(receipt.new_warnings.iter().map(|_| (night, name)));
        }
    }
    assert_eq!(warnings, [(1, "copy"), (2, "web"), (2, "copy")]);
    assert_eq!(archives(folder), set(&["one-web-3", "one-web-4", "one-copy-3", "one-copy-4"]));
    assert_eq!(run(&["prune", path, "--keep-last", "1"]).0, 0);
    assert_eq!(archives(folder), set(&["one-web-4", "one-copy-4"]));

    let (_, metrics, _) = run(&["status", path, "--format", "prometheus"]);
    assert!(["web", "copy"].iter().all(|host| metrics.contains(&format!("host=\"{host}\"}} 1\n"))), "{metrics}");
}

/// Three names in a row would look like two renames, after which the first name has no archive left.
#[test]
fn clones_that_run_at_the_same_time_are_never_taken_for_a_renamed_host() {
    let folder = tempfile::tempdir().unwrap();
    for name in ["a", "b", "c", "d"] {
        Host { name, boot: Some(name), ..WEB }.back_up_as(folder.path(), 1, ArchiveEncoding::default());
    }
    assert_eq!(archives(folder.path()), set(&["one-a-1", "one-b-1", "one-c-1", "one-d-1"]));
}

#[test]
fn people_decide_about_archives_and_series() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().to_str().unwrap();
    let folder = folder.path();
    let old = Host { machine: "old", name: "old", ..WEB };
    for night in 1..=2 {
        old.back_up(folder, night);
    }
    assert_eq!(run(&["series", path, "--hold", "old-old-1.tar.gpg=before the upgrade"]).0, 0);
    old.back_up(folder, 3);
    old.back_up(folder, 4);
    assert_eq!(archives(folder), set(&["old-old-1", "old-old-3", "old-old-4"]));
    // A new machine with a new name goes on.
    let continued = "product/old/srv/web=product/web/srv/web";
    assert_eq!(run(&["series", path, "--continue", continued]).0, 2, "no backup has the new name yet");
    assert_eq!(WEB.back_up(folder, 5).receipt.new_warnings, [""; 0]);
    assert_eq!(archives(folder), set(&["old-old-1", "old-old-3", "old-old-4", "one-web-5"]));
    let (code, _, error) = run(&[
        "series",
        path,
        "--continue",
        continued,
        "--accept",
        "product/old/srv/web",
        "--release",
        "/srv/old-old-1.tar.gpg",
    ]);
    assert_eq!(code, 0, "{error}");
    for night in 6..=7 {
        WEB.back_up(folder, night);
    }
    assert_eq!(archives(folder), set(&["one-web-6", "one-web-7"]));
    // What is ended is still pruned.
    assert_eq!(run(&["series", path, "--end", "product/web/srv/web"]).0, 0);
    let (code, out, _) = run(&["status", path, "--max-age", "1h"]);
    assert!(code == 0 && out.contains("ended"), "{out}");
    let (code, out, _) = run(&["prune", path, "--keep-last", "1", "--dry-run"]);
    assert!(code == 0 && out.contains("one-web-6") && archives(folder).len() == 2, "{out}");
    assert_eq!(run(&["prune", path, "--keep-last", "1"]).0, 0);
    assert_eq!(archives(folder), set(&["one-web-7"]));
    let empty = tempfile::tempdir().unwrap();
    let (code, _, error) = run(&["prune", empty.path().to_str().unwrap(), "--keep-last", "1"]);
    assert!(code == 3 && error.contains("no receipts in"), "{error}");
    for wrong in [
        &["series", path, "--accept", "product/x/srv/web"][..],
        &["series", path, "--hold", "nothing.tar"],
        &["series", path, "--continue", "product/web/srv/web"],
        &["prune", path],
        &["prune", path, "--keep-last", "1", "--series", "x"],
    ] {
        assert_eq!(run(wrong).0, 2, "{wrong:?}");
    }
}

/// What happens before the backup of a night.
#[derive(Debug, Clone, Copy)]
enum Event {
    Nothing,
    Renamed,
    PassphraseChanged,
    SecondMachine,
    ClockJumps,
    MachineLeaves,
    DiskFull,
}

/// A month in fast motion: whatever changes, each series has an archive that a passphrase of its time opens, no older
/// than the last good night, and people are told of each change that matters, and of no other.
#[test]
fn a_month_of_changes_loses_no_series() {
    const PASSPHRASES: [&str; 4] = ["example-right", "example-second", "example-third", "example-fourth"];
    // `retention_model` tries many more histories.
    for seed in 0..by_tier(2_u64, 4) {
        let mut random = seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1;
        let mut next = |count: u64| {
            random ^= random << 13;
            random ^= random >> 7;
            random ^= random << 17;
            usize::try_from(random % count).unwrap()
        };
        let folder = tempfile::tempdir().unwrap();
        let folder = folder.path();
        let mut hosts = vec![WEB];
        let (mut last_good, mut clock) = (BTreeMap::<&str, (String, &str)>::new(), 0);
        for night in 1..=by_tier(8, 30) {
            let event = match next(12) {
                0 => Event::Renamed,
                1 => Event::PassphraseChanged,
                2 if (1..3).contains(&last_good.len()) => Event::SecondMachine,
                3 => Event::ClockJumps,
                4 if hosts.len() > 1 => Event::MachineLeaves,
                5 => Event::DiskFull,
                _ => Event::Nothing,
            };
            let (mut must_tell, mut is_renamed) = (BTreeSet::new(), false);
            match event {
                Event::Nothing | Event::DiskFull => {}
                Event::Renamed => {
                    hosts[0].name = format!("web{night}").leak();
                    is_renamed = true;
                }
                Event::PassphraseChanged => {
                    let passphrase = PASSPHRASES[next(4)];
                    must_tell.extend((passphrase != hosts[0].passphrase).then_some(hosts[0].machine));
                    hosts[0].passphrase = passphrase;
                }
                Event::SecondMachine => {
                    hosts.push(Host { machine: ["two", "three"][last_good.len() - 1], ..hosts[0].clone() })
                }
                Event::ClockJumps => clock = i64::try_from(next(60)).unwrap() - 30,
                Event::MachineLeaves => drop(hosts.pop()),
            }
            for host in &hosts {
                if matches!(event, Event::DiskFull) {
                    let result = host.try_to_back_up(folder, 100 * night + clock, host.encoding(), 1 << 60);
                    assert!(!result.errors.is_empty(), "people are told that there is no backup");
                    continue;
                }
                let result = host.back_up(folder, 100 * night + clock);
                let name = result.receipt.archive.clone();
                let told = &result.receipt.new_warnings;
                let is_about_secret = told.iter().any(|warning| warning.contains("does not open"));
                assert_eq!(
                    is_about_secret,
                    must_tell.contains(host.machine) && last_good.contains_key(host.machine),
                    "seed {seed}, {night}: {event:?}, {told:?}"
                );
                let others = told.iter().filter(|warning| !warning.contains("does not open"));
                let is_alone = last_good.keys().all(|machine| *machine == host.machine);
                let expected = usize::from(is_renamed && !last_good.is_empty());
                assert!(others.count() == expected || !is_alone, "seed {seed}, {night}: {event:?}, {told:?}");
                last_good.insert(host.machine, (name, host.passphrase));
            }
            // Also the series of machines that have left.
            for (machine, (newest, _)) in &last_good {
                assert!(folder.join(newest).exists(), "seed {seed}, {night}: {event:?}: {newest} of {machine} is gone");
            }
            let receipts: Vec<Receipt> = StoredReceipts::read(&folder.into()).unwrap().receipts;
            assert!(receipts.iter().all(|receipt| folder.join(&receipt.archive).exists()));
        }
        for (newest, passphrase) in last_good.values() {
            let file = folder.join("passphrase");
            std::fs::write(&file, passphrase).unwrap();
            let archive = folder.join(newest);
            let arguments = ["list", "--passphrase-file", file.to_str().unwrap(), archive.to_str().unwrap()];
            assert_eq!(run(&arguments).0, 0, "seed {seed}: {newest} is opened by the passphrase of its time");
        }
    }
}
