//! What is no archive yet: the folder of a Swarm manager, a registry's storage, and snapshots of etcd as files.

use std::io::{Cursor, Write as _};
use std::path::Path;
use std::process::Output;

use sha2::{Digest as _, Sha256};
use support::engine::{self, Engine};
use support::launch::{self, text, tool};
use support::ports::port;
use support::{Need, is_nightly, pieces, program, skip, verify_source, whole};
use veritar_testkit::gzip;
use veritar_testkit::products::{self, containers, images, swarm};
use veritar_verify::{Outcome, Verdict};

fn veritar(arguments: &[&str]) -> Output {
    launch::veritar().arg("verify").args(arguments).output().unwrap()
}

/// Extracts members into `folder`.
fn extract(members: &[products::Member], folder: &Path) {
    tar::Archive::new(Cursor::new(products::pack(members))).unpack(folder).unwrap();
}

#[test]
fn folder_is_judged_like_its_archive() {
    let folder = tempfile::tempdir().unwrap();
    extract(&swarm::manager(), folder.path());
    let path = folder.path().join("swarm");
    let output = veritar(&[path.to_str().unwrap()]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    assert!(text(&output).contains("passes swarm") && text(&output).contains("folder"), "{}", text(&output));
    for word in ["not encrypted", "offset", " tar", "member"] {
        assert!(!text(&output).contains(word), "{word}: {}", text(&output));
    }
    std::fs::remove_file(path.join("certificates/swarm-node.key")).unwrap();
    let output = veritar(&[path.to_str().unwrap()]);
    assert_eq!(output.status.code(), Some(1), "{}", text(&output));
    assert!(text(&output).contains("swarm-node.key is missing"), "{}", text(&output));
}

#[test]
fn folders_of_etcd_and_k3s_need_their_log() {
    for (members, folder, set) in
        [(containers::etcd_data(), "default.etcd", "etcd-data"), (containers::k3s(), "k3s/server", "k3s")]
    {
        let parent = tempfile::tempdir().unwrap();
        extract(&members, parent.path());
        let path = parent.path().join(folder);
        let output = veritar(&[path.to_str().unwrap()]);
        assert_eq!(output.status.code(), Some(0), "{folder}: {}", text(&output));
        assert!(text(&output).contains(&format!("passes {set}")), "{folder}: {}", text(&output));
        let logs = [path.join("member/wal"), path.join("db/etcd/member/wal")];
        std::fs::remove_dir_all(logs.iter().find(|log| log.exists()).unwrap()).unwrap();
        assert_eq!(veritar(&[path.to_str().unwrap()]).status.code(), Some(1), "{folder}");
    }
}

#[test]
fn storage_of_a_registry_is_found_by_any_part_of_its_path() {
    let folder = tempfile::tempdir().unwrap();
    extract(&images::classic(""), folder.path());
    let hex = &images::all()[0].config.hex;
    let blob = folder.path().join(format!("docker/registry/v2/blobs/sha256/{}/{hex}/data", &hex[..2]));
    for part in ["", "docker", "docker/registry", "docker/registry/v2"] {
        let path = folder.path().join(part);
        let output = veritar(&[path.to_str().unwrap()]);
        assert_eq!(output.status.code(), Some(0), "{part}: {}", text(&output));
        assert!(text(&output).contains("passes dtr-images"), "{part}: {}", text(&output));
    }
    let mut content = std::fs::read(&blob).unwrap();
    content[9] ^= 1;
    std::fs::write(&blob, content).unwrap();
    let output = veritar(&[folder.path().to_str().unwrap()]);
    assert_eq!(output.status.code(), Some(1), "{}", text(&output));
    assert!(text(&output).contains("registry/blob-digest") && text(&output).contains(hex), "{}", text(&output));
}

#[test]
fn files_of_a_folder_are_compared_with_the_checksums_beside_them() {
    let folder = tempfile::tempdir().unwrap();
    extract(&containers::gitlab(), folder.path());
    let path = folder.path().to_str().unwrap();
    for (name, list) in [("backup_information.yml", "SHA256SUMS"), ("db/database.sql.gz", "db/database.sql.gz.sha256")]
    {
        let content = std::fs::read(folder.path().join(name)).unwrap();
        for (digest, expected) in [(images::hex(&Sha256::digest(&content)), 0), ("0".repeat(64), 1)] {
            let file_name = name.rsplit('/').next().unwrap();
            std::fs::write(folder.path().join(list), format!("{digest}  {file_name}\n")).unwrap();
            let output = veritar(&[path]);
            assert_eq!(output.status.code(), Some(expected), "{name}: {}", text(&output));
            assert_eq!(text(&output).contains("source/digest"), expected == 1, "{name}: {}", text(&output));
        }
        std::fs::remove_file(folder.path().join(list)).unwrap();
    }
}

#[test]
fn folders_in_a_backup_are_backups_of_their_own() {
    let folder = tempfile::tempdir().unwrap();
    extract(&containers::gitlab(), folder.path());
    extract(&containers::gitlab(), &folder.path().join("old"));
    // Nobody writes to it, so opening it would block.
    assert!(tool("mkfifo").arg(folder.path().join("pipe")).status().unwrap().success());
    let path = folder.path().to_str().unwrap();
    let output = veritar(&[path]);
    assert!(output.status.code() == Some(0) && text(&output).contains("2 pass"), "{}", text(&output));
    let list = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(list.path(), format!("{}  pipe\n", "0".repeat(64))).unwrap();
    assert_eq!(veritar(&[path, "--checksums", list.path().to_str().unwrap()]).status.code(), Some(3));
    std::fs::remove_file(folder.path().join("old/db/database.sql.gz")).unwrap();
    let output = veritar(&[path]);
    assert!(output.status.code() == Some(1) && text(&output).contains("1 pass, 1 fail"), "{}", text(&output));
}

#[test]
fn backups_beside_data_are_verified_too() {
    let broken = support::at("bad/tar-cut-in-content.tar");
    for (members, kept_in) in [(images::classic(""), ""), (swarm::manager(), "swarm"), (containers::oci_layout(), "")] {
        let folder = tempfile::tempdir().unwrap();
        extract(&members, folder.path());
        let path = folder.path().join(kept_in);
        assert_eq!(veritar(&[path.to_str().unwrap()]).status.code(), Some(0));
        std::fs::copy(&broken, path.join("ucp.tar")).unwrap();
        let output = veritar(&[path.to_str().unwrap()]);
        assert_eq!(output.status.code(), Some(1), "{}", text(&output));
        assert!(text(&output).contains("FAIL 2 archives: 1 pass, 1 fail"), "{}", text(&output));
    }
}

#[test]
fn folder_of_a_running_engine_is_inconclusive() {
    if !["dockerd", "docker", "setsid"].iter().all(|name| program(name)) {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let own = is_nightly().then(|| Engine::start(folder.path())).flatten();
    let Some(engine) = (if is_nightly() { own.as_ref() } else { engine::shared() }) else {
        skip(Need::DockerEngine);
        return;
    };
    let address = format!("127.0.0.1:{}", port());
    engine.docker_retry(&["swarm", "init", "--advertise-addr", &address, "--listen-addr", &address], "");
    engine.docker_retry(&["secret", "create", "password", "-"], "swordfish");
    let path = engine.root().join("data/swarm");
    let path = path.to_str().unwrap();
    let output = veritar(&[path]);
    assert_eq!(output.status.code(), Some(3), "{}", text(&output));
    assert!(text(&output).contains("source/changed") && text(&output).contains("stop Docker"), "{}", text(&output));
    assert!(text(&output).contains("1 error\n"), "{}", text(&output));
    if !is_nightly() {
        // Other tests need the engine.
        return;
    }
    engine.halt();
    let output = veritar(&[path]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    assert!(text(&output).contains("passes swarm"), "{}", text(&output));
}

// --- snapshots of etcd ---

fn codes(outcome: &Outcome) -> Vec<&str> {
    let codes = outcome.findings.iter().map(|finding| finding.code.id);
    codes.filter(|code| !["rule/not-encrypted", "rules/not-judged"].contains(code)).collect()
}

/// A zip archive of one file. With `is_stream`, sizes and checksum follow the content, as Go writes it.
fn zip(name: &str, content: &[u8], is_stream: bool) -> Vec<u8> {
    let mut deflate = flate2::write::DeflateEncoder::new(Vec::new(), flate2::Compression::default());
    deflate.write_all(content).unwrap();
    let deflated = deflate.finish().unwrap();
    let mut crc = flate2::Crc::new();
    crc.update(content);
    let size = |bytes: &[u8]| u32::try_from(bytes.len()).unwrap().to_le_bytes();
    let sums = [crc.sum().to_le_bytes(), size(&deflated), size(content)].concat();
    let name_bytes = u16::try_from(name.len()).unwrap().to_le_bytes();
    let flags = [if is_stream { 8 } else { 0 }, 0];
    let common = |sums: &[u8]| [&[20, 0][..], &flags, &[8, 0], &[0; 4], sums, &name_bytes, &[0; 2]].concat();
    let before = if is_stream { vec![0; 12] } else { sums.clone() };
    let after = if is_stream { [b"PK\x07\x08", &sums[..]].concat() } else { Vec::new() };
    let member = [b"PK\x03\x04", &common(&before)[..], name.as_bytes(), &deflated, &after].concat();
    let directory = [b"PK\x01\x02\x14\0", &common(&sums)[..], &[0; 14], name.as_bytes()].concat();
    let end = [b"PK\x05\x06", &[0; 4][..], &[1, 0, 1, 0], &size(&directory), &size(&member), &[0; 2]].concat();
    [member, directory, end].concat()
}

#[test]
fn snapshots_are_checked_as_files_in_any_layer() {
    let snapshot = containers::snapshot();
    for (layers, bytes) in [
        (&["file"][..], snapshot.clone()),
        (&["gzip", "file"], gzip(&snapshot)),
        (&["zip", "file"], zip("etcd-snapshot-node1-1631549510", &snapshot, false)),
        (&["zip", "file"], zip("etcd-snapshot-node1-1631549510", &snapshot, true)),
    ] {
        for threads in [1, 3] {
            for source in [whole(&bytes), pieces(&bytes, &[4096, 7]), pieces(&bytes, &[65_537])] {
                let outcome = verify_source("snapshot", source, threads);
                let found: Vec<_> = outcome.layers.iter().map(|layer| layer.format).collect();
                assert_eq!((found.as_slice(), codes(&outcome)), (layers, vec![]), "{:#?}", outcome.findings);
                assert_eq!((outcome.verdict, outcome.rules[0].id.as_str()), (Verdict::Pass, "etcd-snapshot"));
            }
        }
    }
}

#[test]
fn damaged_snapshots_fail() {
    let snapshot = containers::snapshot();
    let verify = |bytes: &[u8]| verify_source("snapshot", whole(bytes), 1);
    let mut flipped = snapshot.clone();
    *flipped.iter_mut().nth_back(32).unwrap() ^= 1;
    assert_eq!(codes(&verify(&flipped)), ["etcd/digest"]);
    assert_eq!(codes(&verify(&gzip(&flipped))), ["etcd/digest"]);
    // The database of a data directory has no digest.
    assert_eq!(codes(&verify(&snapshot[..snapshot.len() - 32])), ["etcd/no-digest"]);
    for bytes in [&snapshot[..snapshot.len() - 32], &snapshot[..snapshot.len() - 5000], &[&snapshot[..], b"x"].concat()]
    {
        let outcome = verify(bytes);
        assert_eq!(outcome.verdict, Verdict::Fail, "{} bytes: {:#?}", bytes.len(), outcome.findings);
    }
}

#[test]
fn damaged_zip_archives_fail() {
    let (snapshot, name) = (containers::snapshot(), "snapshot");
    let good = zip(name, &snapshot, true);
    let verify = |bytes: &[u8]| verify_source("zip", whole(bytes), 1);
    let directory = good.len() - 22 - 46 - name.len();
    // The checksum after the content.
    let mut flipped = good.clone();
    flipped[directory - 12] ^= 1;
    assert_eq!(codes(&verify(&flipped)), ["compressed/checksum"]);
    assert_eq!(codes(&verify(&good[..directory])), ["compressed/truncated"]);
    assert_eq!(codes(&verify(&good[..good.len() - 1])), ["compressed/truncated"]);
    assert_eq!(codes(&verify(&[&good[..], b"more"].concat())), ["compressed/trailing-data"]);
    let two = [&good[..directory], &good[..]].concat();
    let outcome = verify(&two);
    assert_eq!((codes(&outcome), outcome.verdict), (vec!["wrapper/unsupported"], Verdict::Inconclusive));
    // Any other zip archive is not a layer, but an archive with members.
    assert_eq!(verify(&zip(name, b"text", true)).inventory.files, 1);
}

#[test]
fn snapshots_encrypted_by_gpg_or_packed_by_zip_pass() {
    if !["gpg", "zip"].iter().all(|name| program(name)) {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
    std::fs::write(path("snapshot.db"), containers::snapshot()).unwrap();
    std::fs::write(path("passphrase"), "otter").unwrap();
    let (home, to, from) = (path(""), path("snapshot.db.gpg"), path("snapshot.db"));
    let encrypt =
        ["--homedir", &home, "--batch", "--pinentry-mode", "loopback", "--passphrase-file", &path("passphrase")];
    let gpg = tool("gpg")
        .args(encrypt)
        .args(["--s2k-count=1048576", "--symmetric", "--output", &to, &from])
        .output()
        .unwrap();
    assert!(gpg.status.success(), "{}", text(&gpg));
    let zip = tool("zip").args(["-j", &path("snapshot.zip"), &from]).output().unwrap();
    assert!(zip.status.success(), "{}", text(&zip));
    let output = veritar(&["--passphrase-file", &path("passphrase"), &to]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    assert!(text(&output).contains("passes etcd-snapshot"), "{}", text(&output));
    let output = veritar(&[&path("snapshot.zip")]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
}
