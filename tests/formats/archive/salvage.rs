//! What `--salvage` gets out of damaged archives.

use std::collections::BTreeMap;

use serde_json::Value;
use sha2::{Digest as _, Sha256};
use support::launch::{run, tool, veritar_path, wrapper};
use support::{by_tier, program};
use veritar_testkit::mangled::random;
use veritar_testkit::products::images::hex;
use veritar_testkit::tarball::Tarball;

pub const MEMBERS: usize = 60;

/// Half of the members are text, whose copies reach across damage. With their digests.
pub fn archive() -> (Vec<u8>, BTreeMap<String, String>) {
    let mut tarball = Tarball::default();
    let mut digests = BTreeMap::new();
    for number in 0..MEMBERS {
        let noise = random(12_000, number as u64);
        let text = || noise.iter().map(|byte| format!("{} volume-{}\n", byte / 40, byte / 8)).collect::<String>();
        let content = if number % 2 == 0 { noise.clone() } else { text().into_bytes() };
        let name = format!("srv/{number:03}");
        digests.insert(name.clone(), hex(&Sha256::digest(&content)));
        tarball = tarball.file(&name, &content);
    }
    (tarball.end(), digests)
}

struct Case {
    program: &'static str,
    /// Compresses or encrypts standard input.
    command: &'static str,
    /// Members that may be lost where 300 bytes are overwritten, are missing or were added.
    lost: usize,
}

const CASES: [Case; 8] = [
    Case { program: "lzip", command: "split -b 100000 --filter='lzip -0'", lost: 8 },
    Case { program: "zstd", command: "split -b 100000 --filter='zstd -q'", lost: 8 },
    Case { program: "gzip", command: "gzip -6", lost: 4 },
    Case { program: "bzip2", command: "bzip2 -1", lost: 14 },
    Case { program: "xz", command: "xz -0 --block-size=100000", lost: 14 },
    Case { program: "lz4", command: "lz4 -B4", lost: 12 },
    Case { program: "gpg", command: "$GPG --compress-algo none", lost: 4 },
    Case { program: "gpg", command: "$GPG --compress-algo zip", lost: 20 },
];

#[test]
fn most_members_survive_damage_and_nothing_wrong_is_called_proved() {
    let folder = tempfile::tempdir().unwrap();
    let at = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
    let (tar, digests) = archive();
    std::fs::write(at("tar"), &tar).unwrap();
    std::fs::write(at("passphrase"), "twelve or more").unwrap();
    let gpg =
        "gpg --batch --quiet --homedir . --pinentry-mode loopback --passphrase-file passphrase --s2k-count 65536 -c";
    let cases = CASES.into_iter().filter(|case| program(case.program));
    for (index, Case { command, lost, .. }) in cases.enumerate() {
        let script = format!("chmod 700 .; chmod 600 passphrase; {} < tar > whole", command.replace("$GPG", gpg));
        let status = tool("sh").args(["-c", &script]).current_dir(folder.path()).status();
        assert!(status.unwrap().success(), "{script}");
        let whole = std::fs::read(at("whole")).unwrap();
        let (before, after) = whole.split_at(whole.len() / 2);
        let noise = random(300, 7);
        let mut damages = [
            ("overwritten", [before, &noise, &after[300..]].concat()),
            ("missing", [before, &after[300..]].concat()),
            ("added", [before, &noise, after].concat()),
        ];
        // The quick tier gives each format one kind of damage, in turn.
        damages.rotate_left(index % 3);
        for (damage, bytes) in damages.into_iter().take(by_tier(1, 3)) {
            std::fs::write(at("damaged"), bytes).unwrap();
            let options = ["--format", "jsonl", "--hash", "sha256", "--passphrase-file", &at("passphrase")];
            let (_, rows, errors) =
                run(&[&["list", "--salvage", "--allow-unauthenticated", &at("damaged")], &options[..]].concat());
            let rows: Vec<Value> = rows.lines().map(|row| serde_json::from_str(row).unwrap()).collect();
            let is_right = |row: &&Value| {
                let digest = row["path"].as_str().and_then(|path| digests.get(path));
                digest.is_some_and(|digest| row["digests"]["sha256"] == digest.as_str())
            };
            let right = rows.iter().filter(is_right).count();
            assert!(right + lost >= MEMBERS, "{command}, {damage}: only {right} members are right\n{errors}");
            let is_proved = |row: &&Value| row["proved"] != false && row["salvage"] != "partial";
            let is_damaged = |row: &&Value| row["condition"] == "damaged";
            assert!(rows.iter().filter(is_damaged).count() <= lost, "{command}, {damage}: {rows:#?}");
            let wrong: Vec<&Value> = rows.iter().filter(is_proved).filter(|row| !is_right(row)).collect();
            assert!(wrong.is_empty(), "{command}, {damage}: {wrong:#?}");
        }
    }
}

#[test]
fn a_lost_beginning_costs_only_what_was_there() {
    let folder = tempfile::tempdir().unwrap();
    let at = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
    std::fs::write(at("tar"), archive().0).unwrap();
    for (name, command, lost) in [("cat", "cat", 2), ("gzip", "gzip", 10), ("xz", "xz -0 --block-size=100000", 14)] {
        if !program(name) {
            continue;
        }
        let script = format!("{command} < tar | tail -c +2000 > damaged");
        assert!(tool("sh").args(["-c", &script]).current_dir(folder.path()).status().unwrap().success());
        let (_, names, errors) = run(&["list", "--salvage", "--format", "names", &at("damaged")]);
        let found = names.lines().filter(|name| name.starts_with("srv/")).count();
        assert!(found + lost >= MEMBERS, "{command}: only {found} members were found\n{errors}");
    }
}

#[test]
fn any_program_extracts_what_came_back() {
    if !program("tar") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let at = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
    let (tar, digests) = archive();
    // Bytes are lost in the middle of a member, so that all headers after it are off a block boundary.
    let middle = tar.len() / 2;
    std::fs::write(at("damaged.tar"), [&tar[..middle], &tar[middle + 100..]].concat()).unwrap();
    let script = format!(
        "{program_path} cat --quiet --salvage damaged.tar > new.tar 2> log; mkdir out; tar -xf new.tar -C out",
        program_path = veritar_path()
    );
    let output = wrapper("sh").args(["-c", &script]).current_dir(folder.path()).output().unwrap();
    assert!(output.status.success() && output.stderr.is_empty(), "{output:?}");
    let is_whole = |(name, digest): &(&String, &String)| {
        let content = std::fs::read(folder.path().join("out").join(name)).unwrap_or_default();
        hex(&Sha256::digest(content)) == **digest
    };
    assert_eq!(digests.iter().filter(is_whole).count(), MEMBERS - 1);
}
