//! Runs the fuzz targets once on their seeds, without the fuzzer.

use std::path::{Path, PathBuf};

use veritar_testkit::bbolt;

/// The files in a folder of the project.
fn files(folder: &str) -> Vec<PathBuf> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(folder);
    let mut files: Vec<PathBuf> = std::fs::read_dir(root).unwrap().map(|entry| entry.unwrap().path()).collect();
    files.retain(|path| path.extension().is_none_or(|extension| extension != "expect"));
    files.sort();
    assert!(!files.is_empty(), "{folder} is empty");
    files
}

/// Runs a target on the files with one of these suffixes; with no suffixes, on all files.
fn run_on_files(folders: &[&str], suffixes: &[&str], target: fn(&[u8])) {
    let mut runs = 0;
    for path in folders.iter().flat_map(|folder| files(folder)) {
        let bytes = std::fs::read(&path).unwrap();
        let is_selected = suffixes.is_empty() || suffixes.iter().any(|suffix| path.to_string_lossy().ends_with(suffix));
        // Larger inputs take too long.
        if is_selected && bytes.len() <= 1 << 16 {
            target(&bytes);
            runs += 1;
        }
    }
    assert!(runs > 0);
}

const CORPUS: &[&str] = &["corpus/good", "corpus/odd", "corpus/bad", "corpus/kept"];

#[test]
fn tar_frames() {
    run_on_files(CORPUS, &[".tar"], veritar_fuzz::tar_frames);
}

#[test]
fn tar_differential() {
    run_on_files(CORPUS, &[".tar"], veritar_fuzz::tar_differential);
}

/// One deflated member with a data descriptor: complete, truncated, and with a changed byte.
#[test]
fn zip_members() {
    let archive = b"PK\x03\x04\x14\0\x08\0\x08\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\x01\0\0\0a\x4B\x04\0\
        PK\x07\x08\x43\xBE\xB7\xE8\x03\0\0\0\x01\0\0\0\
        PK\x01\x02\x14\0\x14\0\x08\0\x08\0\0\0\0\0\x43\xBE\xB7\xE8\x03\0\0\0\x01\0\0\0\x01\0\0\0\
        \0\0\0\0\0\0\0\0\0\0\0\0\0\0a\
        PK\x05\x06\0\0\0\0\x01\0\x01\0\x2F\0\0\0\x32\0\0\0\0\0";
    for at in 0..archive.len() {
        let mut changed = archive.to_vec();
        veritar_fuzz::zip_members(&changed[..=at]);
        changed[at] ^= 4;
        veritar_fuzz::zip_members(&changed);
    }
}

/// Two names of a file in the variant newc: complete, truncated, and with a changed byte.
#[test]
fn cpio_frames() {
    let header = |size: usize, name: &str| {
        format!(
            "070701{:08x}{:08x}{:016x}{:08x}{:08x}{size:08x}{:032x}{:08x}{:08x}{name}\0",
            7,
            0o100_644,
            0,
            2,
            0,
            0,
            name.len() + 1,
            0
        )
    };
    let archive =
        [header(0, "a"), header(4, "b"), "text".to_owned(), header(0, "TRAILER!!!"), "\0\0\0".to_owned()].concat();
    for at in 0..archive.len() {
        let mut changed = archive.clone().into_bytes();
        veritar_fuzz::cpio_frames(&changed[..=at]);
        changed[at] ^= 4;
        veritar_fuzz::cpio_frames(&changed);
    }
}

#[test]
fn gzip() {
    run_on_files(CORPUS, &[".gz", ".tgz"], veritar_fuzz::gzip);
}

#[test]
fn wrappers() {
    run_on_files(CORPUS, &[".zst", ".xz", ".bz2", ".lz", ".Z"], veritar_fuzz::wrappers);
}

#[test]
fn openpgp() {
    run_on_files(CORPUS, &[".gpg", ".pgp", ".asc"], veritar_fuzz::openpgp);
}

#[test]
fn age() {
    run_on_files(&["tests/it/parts/age"], &[".age"], veritar_fuzz::age);
}

#[test]
fn armor() {
    run_on_files(CORPUS, &[".gpg", ".pgp", ".asc"], veritar_fuzz::armor);
}

#[test]
fn verify_archive() {
    run_on_files(CORPUS, &[], veritar_fuzz::verify_archive);
}

#[test]
fn salvage() {
    run_on_files(CORPUS, &[], veritar_fuzz::salvage);
}

/// A set with one recovery block: complete, and with a changed byte.
#[test]
fn par2() {
    let archive = b"content of the archive".repeat(20);
    let layout = veritar_verify::ParityLayout::new("a.tar", archive.len() as u64, "5%".parse().unwrap());
    let mut volume = std::io::Cursor::new(Vec::new());
    veritar_verify::write_parity(&&archive[..], &layout, &mut volume, 1, &mut |_| Ok(())).unwrap();
    let seed = [&archive[1..], volume.get_ref()].concat();
    for at in (0..seed.len()).step_by(7) {
        let mut changed = seed.clone();
        changed[at] ^= 4;
        veritar_fuzz::par2(&changed);
    }
}

/// Keys and certificates: complete, truncated, with a changed byte, and as DER.
#[test]
fn probe_pki() {
    let material = ["ucp-client-root-ca", "ucp-cluster-root-ca", "ucp-controller-server-certs"];
    let folders: Vec<String> = material.iter().map(|name| format!("tests/it/parts/pki/{name}")).collect();
    let folders: Vec<&str> = folders.iter().map(String::as_str).collect();
    run_on_files(&folders, &[".pem"], |content| {
        veritar_fuzz::probe_pki(content);
        for at in (0..content.len()).step_by(5) {
            veritar_fuzz::probe_pki(&content[..at]);
            let mut changed = content.to_vec();
            changed[at] ^= 4;
            veritar_fuzz::probe_pki(&changed);
        }
        let body: String = content
            .split(|byte| *byte == b'\n')
            .filter(|line| !line.starts_with(b"-"))
            .map(String::from_utf8_lossy)
            .collect();
        veritar_fuzz::probe_pki(&base64::Engine::decode(&base64::engine::general_purpose::STANDARD, body).unwrap());
    });
    run_on_files(&["corpus/bad"], &[".tar"], veritar_fuzz::probe_pki);
}

/// Valid databases, and copies with changed bytes.
#[test]
fn probe_bbolt() {
    let kept = std::fs::read(Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/it/parts/etcd.backup.db")).unwrap();
    for valid in [bbolt::sample(), kept] {
        let mut state = 1_u64;
        for mode in 0..60 {
            let mut bytes = valid.clone();
            for _ in 0..mode / 3 {
                state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
                let random = (state >> 33) as usize;
                // Changes the first 128 bytes of a page, which contain its structure.
                let at = (random / 128 % (valid.len() / bbolt::PAGE)) * bbolt::PAGE + random % 128;
                bytes[at] = (state >> 20) as u8;
            }
            bytes.push(mode);
            veritar_fuzz::probe_bbolt(&bytes);
        }
    }
}

/// A database and a dump, whole, truncated and with changed bytes.
#[test]
fn probe_database() {
    run_on_files(&["corpus/good"], &[".db.gz", ".sql.gz"], |file| {
        let mut content = Vec::new();
        std::io::Read::read_to_end(&mut flate2::read::GzDecoder::new(file), &mut content).unwrap();
        veritar_fuzz::probe_database(&content);
        for at in (0..content.len()).step_by(content.len() / 200 + 1) {
            veritar_fuzz::probe_database(&content[..at]);
            let mut changed = content.clone();
            changed[at] ^= 4;
            veritar_fuzz::probe_database(&changed);
        }
    });
}

/// The last byte selects how the input is used, so that each file is tested with both ways.
#[test]
fn probe_raft() {
    run_on_files(CORPUS, &[], |bytes| {
        veritar_fuzz::probe_raft(bytes);
        veritar_fuzz::probe_raft(&[bytes, &[1]].concat());
    });
}

#[test]
fn probe_nested() {
    run_on_files(CORPUS, &[], veritar_fuzz::probe_nested);
}

#[test]
fn rule_file() {
    run_on_files(&["rules"], &[".toml"], veritar_fuzz::rule_file);
}

/// Runs a target on the members of archives.
fn run_on_members(archives: &[&str], target: fn(&[u8])) {
    let mut runs = 0;
    for archive in archives {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../corpus").join(archive);
        let mut archive = tar::Archive::new(std::fs::File::open(path).unwrap());
        for member in archive.entries().unwrap() {
            let mut bytes = Vec::new();
            std::io::Read::read_to_end(&mut member.unwrap(), &mut bytes).unwrap();
            target(&bytes);
            runs += 1;
        }
    }
    assert!(runs > 0);
}

#[test]
fn probe_json() {
    run_on_members(&["good/dtr-2.9.4-metadata.tar", "good/ucp-mke-3.4.5.tar"], veritar_fuzz::probe_json);
}

#[test]
fn probe_registry() {
    run_on_members(&["kept/registry-2.8.2.tar"], veritar_fuzz::probe_registry);
}
