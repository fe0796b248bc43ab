//! `verify` compares an archive with its receipt, checksum files and given digests.

use std::fs;
use std::io::Write as _;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use serde_json::Value;
use sha2::{Digest as _, Sha256};
use support::launch::{run, tool, veritar};
use support::machine::Machine;
use support::{ENCRYPTED_UCP, at, by_tier, program, scratch};
use veritar_core::hex;

/// A folder with a good archive.
struct Folder {
    folder: tempfile::TempDir,
    archive: PathBuf,
    bytes: Vec<u8>,
}

impl Folder {
    fn new() -> Self {
        let folder = scratch();
        let archive = folder.path().join("backup.tar");
        fs::copy(at("good/dtr-2.9.4-metadata.tar"), &archive).unwrap();
        let bytes = fs::read(&archive).unwrap();
        Self { folder, archive, bytes }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        fs::write(self.path(name), content).unwrap();
    }

    fn remove(&self, name: &str) {
        fs::remove_file(self.path(name)).unwrap();
    }

    /// Flips a bit in the middle.
    fn rot(&self) {
        let mut bytes = self.bytes.clone();
        let middle = bytes.len() / 2;
        bytes[middle] ^= 1;
        fs::write(&self.archive, bytes).unwrap();
    }

    fn restore(&self) {
        fs::write(&self.archive, &self.bytes).unwrap();
    }

    fn verify(&self, options: &[&str]) -> (i32, Value) {
        verify(&self.archive, options)
    }
}

/// The exit code, and the report on the first archive.
fn verify(archive: &Path, options: &[&str]) -> (i32, Value) {
    let arguments = ["verify", "--format", "json", archive.to_str().unwrap()];
    let (code, out, error) = run(&[&arguments, options].concat());
    let report: Value = serde_json::from_str(&out).unwrap_or_else(|_| panic!("{code} {error}"));
    (code, report["archives"][0].clone())
}

fn digest(bytes: &[u8]) -> String {
    hex(&Sha256::digest(bytes))
}

fn has(report: &Value, code: &str) -> bool {
    report["findings"].as_array().unwrap().iter().any(|finding| finding["code"] == code)
}

fn receipt(archive: &str, bytes: usize, digests: &str) -> String {
    format!(
        r#"{{"schema":1,"tool":{{"name":"veritar","version":"0.1.0"}},"archive":"{archive}","bytes":{bytes},"digests":{{{digests}}}}}"#
    )
}

#[test]
fn a_changed_archive_fails() {
    let folder = Folder::new();
    let (sha256, size) = (digest(&folder.bytes), folder.bytes.len());
    let blake3 = blake3::hash(&folder.bytes).to_hex();
    let upper = sha256.to_uppercase();
    let sidecars = [
        ("backup.tar.manifest.json", receipt("backup.tar", size, &format!(r#""sha256":"{sha256}""#))),
        ("backup.tar.manifest.json", receipt("old-name.tar", size, &format!(r#""blake3":"{blake3}""#))),
        ("backup.tar.sha256", format!("{sha256}  backup.tar\n")),
        ("backup.tar.sha256", format!("{sha256}  /mnt/elsewhere/renamed.tar\n")),
        ("backup.tar.sha256", sha256.clone()),
        ("SHA256SUMS", format!("{}  other.tar\r\n{upper} *./backup.tar\r\n", digest(b"x"))),
        ("SHA256SUMS", format!("SHA256 (other.tar) = {}\nSHA256 (backup.tar) = {sha256}\n", digest(b"x"))),
    ];
    for (index, (name, content)) in sidecars.into_iter().enumerate() {
        folder.write(name, &content);
        let hashes = [
            &[][..],
            &["--archive-hash", "none"],
            &["--archive-hash", "blake3", "--threads", "1"],
            &["--hash", "none"],
        ];
        // Every day, the sidecar files take turns with the options.
        for options in hashes.into_iter().cycle().skip(index).take(by_tier(1, 4)) {
            let (code, report) = folder.verify(options);
            assert_eq!(code, 0, "{content}: {report}");
            let compared = &report["compared"][0];
            assert_eq!(compared["agrees"], true, "{content}");
            assert!(compared["with"].as_str().unwrap().ends_with(name));
            folder.rot();
            let (code, report) = folder.verify(options);
            assert!(code == 1 && has(&report, "source/digest-mismatch"), "{content}: {report}");
            assert_eq!(report["compared"][0]["agrees"], false);
            folder.restore();
        }
        folder.remove(name);
    }
    // The size is enough to detect truncation.
    folder.write("backup.tar.manifest.json", receipt("backup.tar", size + 512, ""));
    assert!(has(&folder.verify(&[]).1, "source/digest-mismatch"));
}

#[test]
#[ignore = "nightly: tries many variants"]
fn checksum_files_of_other_systems_are_read() {
    let folder = Folder::new();
    let (sha256, other) = (digest(&folder.bytes).to_uppercase(), digest(b"x"));
    let utf16 = |text: &str| format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>();
    let table = format!(
        "\r\nAlgorithm       Hash             Path\r\n---------       ----             ----\r\n\
         SHA256          {other}          D:\\old\\other.tar\r\nSHA256          {sha256}         D:\\old\\backup.tar\r\n\r\n"
    );
    let list = format!("\r\nAlgorithm : SHA256\r\nHash      : {sha256}\r\nPath      : D:\\old\\backup.tar\r\n\r\n");
    let csv = format!("\"Algorithm\",\"Hash\",\"Path\"\r\n\"SHA256\",\"{sha256}\",\"D:\\old\\backup.tar\"\r\n");
    let plain = format!("{sha256} *backup.tar\n");
    for (name, content) in [
        ("SHA256SUMS", utf16(&plain)),
        ("SHA256SUMS", utf16(&table)),
        ("hashes.txt", utf16(&list)),
        ("hashes.csv", csv.into()),
        ("SHA256SUMS.txt", plain.clone().into()),
        ("sha256sum.txt", plain.clone().into()),
        ("checksums.txt", plain.clone().into()),
        ("backup.tar.sha256.txt", plain.clone().into()),
        ("backup.tar.SHA256", plain.clone().into()),
        ("backup.sha256", plain.clone().into()),
        ("monday.sha256", plain.into()),
        // The list was written in the folder above, and the folder had another name.
        ("SHA256SUMS", format!("{sha256}  nightly/backup.tar\n{other}  nightly/other.tar\n").into()),
    ] {
        folder.write(name, &content);
        let (code, report) = folder.verify(&[]);
        assert_eq!((code, &report["compared"][0]["agrees"]), (0, &true.into()), "{name}: {report}");
        folder.rot();
        assert_eq!(folder.verify(&[]).0, 1, "{name}");
        // `FOLDER/*` stands for the list, too.
        let (archive, list) = (folder.path("backup.tar"), folder.path(name));
        let (code, out, _) = run(&["verify", archive.to_str().unwrap(), list.to_str().unwrap()]);
        assert!(code == 1 && out.contains("FAIL 1 archive: "), "{name}: {out}");
        folder.restore();
        folder.remove(name);
    }
}

#[test]
fn lists_that_may_have_the_archive_are_reported() {
    let folder = Folder::new();
    let (md5, sha256) = ("d41d8cd98f00b204e9800998ecf8427e", digest(&folder.bytes));
    for (name, content, is_reported) in [
        ("MD5SUMS", format!("{md5}  other.tar\n"), false),
        ("SHA256SUMS", format!("SHA256  {sha256}  D:\\backups\\ba...\r\n"), true),
        ("SHA256SUMS", sha256.clone(), true),
        ("checksums.txt", "ask Jane\n".to_owned(), false),
        ("gone.tar.sha256", format!("{sha256}  gone.tar\n"), false),
    ] {
        folder.write(name, &content);
        let (code, report) = folder.verify(&[]);
        let expected = (if is_reported { 3 } else { 0 }, is_reported);
        assert_eq!((code, has(&report, "source/not-compared")), expected, "{name} {content}: {report}");
        // One digest is enough.
        folder.write("backup.tar.sha256", &sha256);
        let is_list = name == "SHA256SUMS";
        assert_eq!(has(&folder.verify(&[]).1, "source/not-compared"), is_list, "{name} {content}");
        folder.remove("backup.tar.sha256");
        folder.remove(name);
    }
}

#[test]
fn an_outdated_list_gives_way_to_one_that_matches() {
    let folder = Folder::new();
    let list = |bytes: &[u8]| format!("{}  backup.tar\n", digest(bytes));
    let (good, old) = (list(&folder.bytes), list(b"the backup of yesterday"));
    for outdated in ["20.sha256", "SHA256SUMS"] {
        folder.write(outdated, &old);
        assert_eq!(folder.verify(&[]).0, 1, "{outdated}: no other list has the archive");
        folder.write("21.sha256", &good);
        let (code, report) = folder.verify(&[]);
        assert!(code == 0 && !has(&report, "source/digest-mismatch"), "{outdated}: {report}");
        let mut agreement: Vec<_> = report["compared"].as_array().unwrap().iter().map(|each| &each["agrees"]).collect();
        agreement.sort_by_key(|agrees| agrees.as_bool());
        assert_eq!(agreement, [false, true]);
        folder.rot();
        assert_eq!(folder.verify(&[]).0, 1, "{outdated}: no list matches");
        folder.restore();
        folder.remove(outdated);
        folder.remove("21.sha256");
    }
    // What is about this archive alone, or given, never does.
    folder.write("21.sha256", &good);
    let wrong = format!("sha256:{}", digest(b"x"));
    assert_eq!(folder.verify(&["--digest", &wrong]).0, 1);
    for (name, content) in [
        ("backup.tar.sha256", old.clone()),
        (
            "backup.tar.manifest.json",
            receipt("backup.tar", folder.bytes.len(), &format!(r#""sha256":"{}""#, digest(b"x"))),
        ),
    ] {
        folder.write(name, content);
        assert_eq!(folder.verify(&[]).0, 1, "{name}");
        folder.remove(name);
    }
}

#[test]
fn records_of_other_files_cause_no_alarm() {
    let folder = Folder::new();
    let other = digest(b"other");
    for (name, content, told) in [
        ("SHA256SUMS", format!("{other}  other.tar\n{other}  monday/backup.tar\n"), true),
        ("backup.tar.sha256", format!("{other}  a\n{}  b\n", digest(b"b")), true),
        ("backup.tar.manifest.json", r#"{"name": "of another program"}"#.to_owned(), true),
        ("other.tar.sha256", format!("{other}  other.tar\n"), false),
    ] {
        folder.write(name, content);
        let (code, report) = folder.verify(&["--severity", "rule/not-encrypted=info", "--fail-on", "warning"]);
        assert_eq!(code, 0, "{name}: {report}");
        assert_eq!(has(&report, "source/not-recorded"), told, "{name}: {report}");
        folder.remove(name);
    }
    assert!(folder.verify(&[]).1["compared"].is_null());
}

#[test]
fn records_that_cannot_be_read_are_reported() {
    let folder = Folder::new();
    let cut = receipt("backup.tar", 1, "");
    for (name, content) in [
        ("backup.tar.manifest.json", &cut[..cut.len() / 2]),
        ("backup.tar.manifest.json", ""),
        ("backup.tar.manifest.json", &receipt("backup.tar", folder.bytes.len(), r#""sha256":"abc""#)),
        ("backup.tar.sha256", "d41d8cd98f00b204e9800998ecf8427e  backup.tar\n"),
        ("SHA256SUMS", "\u{0}\u{0}\u{0}"),
    ] {
        folder.write(name, content);
        let (code, report) = folder.verify(&[]);
        assert!(code == 3 && has(&report, "source/not-compared"), "{name}: {report}");
        assert_eq!(folder.verify(&["--severity", "source/unproved=warning"]).0, 0);
        folder.remove(name);
    }
    fs::create_dir(folder.path("SHA256SUMS")).unwrap();
    assert!(has(&folder.verify(&[]).1, "source/not-compared"));
    fs::remove_dir(folder.path("SHA256SUMS")).unwrap();
    // A name that is too long for a file beside it.
    let long = folder.path(&format!("{}.tar", "x".repeat(248)));
    fs::copy(&folder.archive, &long).unwrap();
    assert_eq!(verify(&long, &[]).0, 0);
}

#[test]
fn records_stand_beside_a_link_or_its_target() {
    let folder = Folder::new();
    let other = scratch();
    let link = other.path().join("latest.tar");
    symlink(&folder.archive, &link).unwrap();
    folder.write("SHA256SUMS", format!("{}  backup.tar\n", digest(&folder.bytes)));
    assert_eq!(verify(&link, &[]).1["compared"][0]["agrees"], true);
    folder.rot();
    assert_eq!(verify(&link, &[]).0, 1);
    folder.restore();
    fs::write(other.path().join("latest.tar.sha256"), digest(b"x")).unwrap();
    let (code, report) = verify(&link, &[]);
    assert_eq!((code, report["compared"].as_array().unwrap().len()), (1, 2));
}

/// `mkectl backup` prints an MD5.
#[test]
fn a_given_md5_is_compared_even_beside_a_sha256() {
    let shell = support::shell::Shell::new("echo data > file; tar -cf a.tar file; sha256sum a.tar > a.tar.sha256");
    let verify = |file: &str| {
        shell.run(&format!("veritar verify a.tar --allow-unknown --digest md5:$(md5sum < {file} | cut -c1-32)")).0
    };
    assert_eq!(verify("a.tar"), 0);
    assert_eq!(verify("file"), 1);
}

#[test]
fn given_digests_and_checksums_are_required() {
    let folder = Folder::new();
    let good = format!("sha256:{}", digest(&folder.bytes));
    let wrong = format!("sha256:{}", digest(b"x"));
    assert_eq!(folder.verify(&["--digest", &good]).0, 0);
    assert_eq!(folder.verify(&["--digest", &good, "--archive-hash", "none"]).0, 0);
    assert_eq!(folder.verify(&["--digest", &wrong]).0, 1);
    assert_eq!(folder.verify(&["--digest", &format!("blake3:{}", blake3::hash(&folder.bytes))]).0, 0);
    let list = folder.path("list");
    let list = list.to_str().unwrap();
    for (content, expected) in [
        (format!("{}  somewhere/backup.tar\n{}  b.tar", digest(&folder.bytes), digest(b"x")), 0),
        (format!("{}  backup.tar\n", digest(b"x")), 1),
        // Not listed: inconclusive, because the user requested the comparison.
        (format!("{}  other.tar\n", digest(&folder.bytes)), 3),
    ] {
        fs::write(list, &content).unwrap();
        assert_eq!(folder.verify(&["--checksums", list]).0, expected, "{content}");
    }
    // Of several files, one must list the archive.
    let other = folder.path("other");
    fs::write(&other, format!("{}  backup.tar\n", digest(&folder.bytes))).unwrap();
    assert_eq!(folder.verify(&["--checksums", list, "--checksums", other.to_str().unwrap()]).0, 0);
    // A pipe is read once for all archives.
    let mut command = veritar();
    let archive = folder.archive.to_str().unwrap();
    command.args(["verify", "--checksums", "/dev/stdin", archive, archive]).stdin(Stdio::piped());
    let mut child = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    child.stdin.take().unwrap().write_all(&fs::read(&other).unwrap()).unwrap();
    assert_eq!(child.wait().unwrap().code(), Some(0));
    // Standard input has no name, so any line may be its own.
    let stdin = |options: &[&str]| {
        let mut command = veritar();
        command.args(["verify", "-"]).args(options).stdin(fs::File::open(&folder.archive).unwrap());
        command.stdout(Stdio::null()).status().unwrap().code()
    };
    assert_eq!(stdin(&["--checksums", list]), Some(0));
    assert_eq!(stdin(&["--digest", &good]), Some(0));
    assert_eq!(stdin(&["--digest", &wrong]), Some(1));
    fs::write(list, format!("{}  -\n{}  b\n", digest(b"x"), digest(b"y"))).unwrap();
    assert_eq!(stdin(&["--checksums", list]), Some(1));
    // Errors in the options.
    fs::write(list, "no checksum").unwrap();
    let name = folder.archive.to_str().unwrap();
    for options in [
        &["--digest", "abc"][..],
        &["--digest", "md5:d41d8cd98f00b204e9800998ecf842"],
        &["--digest", &good[..70]],
        &["--checksums", list],
        &["--checksums", "/nonexistent"],
        &["--digest", &good, name],
    ] {
        let (code, out, error) = run(&[&["verify", name], options].concat());
        assert!(
            code == 2 && out.is_empty() && error.contains(options[0]) | error.contains("checksums"),
            "{options:?}: {error}"
        );
    }
}

#[test]
fn checksum_files_by_other_programs_are_read() {
    let folder = Folder::new();
    let odd = folder.path("odd\\ name\nö.tar");
    fs::copy(&folder.archive, &odd).unwrap();
    for (name, arguments) in [
        ("sha256sum", &[][..]),
        ("sha256sum", &["--tag"]),
        ("sha256sum", &["--binary"]),
        ("shasum", &["-a", "256"]),
        ("openssl", &["dgst", "-sha256"]),
        ("b2sum", &[]),
    ] {
        if !program(name) {
            continue;
        }
        for path in [&folder.archive, &odd] {
            let file = path.file_name().unwrap();
            // openssl does not escape line ends in names.
            if name == "openssl" && path == &odd {
                continue;
            }
            let output = tool(name).args(arguments).arg(file).current_dir(folder.folder.path()).output();
            folder.write("SHA256SUMS", output.unwrap().stdout);
            let (code, report) = verify(path, &[]);
            assert_eq!(code, 0, "{report}");
            assert_eq!(report["compared"][0]["agrees"], true, "{name} {arguments:?}: {report}");
        }
    }
}

#[test]
fn damaged_and_locked_archives_are_compared_too() {
    let folder = scratch();
    let archive = folder.path().join("backup.tar.gpg");
    let bytes = fs::read(at(ENCRYPTED_UCP)).unwrap();
    fs::write(&archive, &bytes).unwrap();
    fs::write(folder.path().join("SHA256SUMS"), format!("{}  backup.tar.gpg\n", digest(&bytes))).unwrap();
    let (code, report) = verify(&archive, &[]);
    assert_eq!((code, &report["compared"][0]["agrees"]), (3, &true.into()), "without a passphrase");
    fs::write(&archive, [&bytes[..bytes.len() - 1], b"x"].concat()).unwrap();
    assert_eq!(verify(&archive, &[]).0, 1, "without a passphrase");
}

#[test]
fn rotten_bits_in_an_unencrypted_backup_are_found_by_its_receipt() {
    let machine = Machine::new();
    let mut backup = machine.program();
    backup.args(["backup", "swarm", "--prefix", "swarm", "--stop-command", "stop", "--start-command", "start"]);
    let output =
        backup.args(["--unencrypted", "--archive-name", "plain", "--to"]).arg(machine.target()).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let archive = machine.target().join("plain.tar");
    let (code, report) = verify(&archive, &[]);
    assert_eq!((code, &report["compared"][0]["agrees"]), (0, &true.into()), "{report}");
    let good = fs::read(&archive).unwrap();
    for at in [good.len() - 1, good.len() / 2, good.len() / 3] {
        let mut bytes = good.clone();
        bytes[at] ^= 1;
        fs::write(&archive, bytes).unwrap();
        let (code, report) = verify(&archive, &[]);
        assert!(code == 1 && has(&report, "source/digest-mismatch"), "byte {at}: {report}");
    }
}
