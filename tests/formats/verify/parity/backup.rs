//! `veritar backup --redundancy`, and what the other commands make of its files.

use serde_json::{Value, json};
use support::program;
use veritar_io::ArchivePath;
use veritar_verify::recorded_start;

use super::{Folder, noise};

const BACKUP: &str = "veritar backup command --to backups --path data --name shop";

/// The block size for small archives.
const BLOCK: usize = 4096;

impl Folder {
    /// With data for an archive of 48 blocks.
    fn with_data() -> Self {
        let folder = Self::new();
        folder.shell("mkdir -m 755 backups data; (umask 077; echo 'example-passphrase' > passphrase)");
        folder.write("data/file", &noise("data", 46 * BLOCK + 1000));
        folder
    }

    /// Returns the path of the archive, and the receipt that is printed.
    fn back_up(&self, options: &str) -> (String, Value) {
        let receipt: Value =
            serde_json::from_str(&self.shell(&format!("{BACKUP} {options} --quiet --format json"))).unwrap();
        (format!("backups/{}", receipt["archive"].as_str().unwrap()), receipt)
    }

    fn backups(&self) -> Vec<String> {
        self.shell("LC_ALL=C ls -d backups/*").lines().map(str::to_owned).collect()
    }
}

#[test]
fn par2_repairs_with_the_files_of_a_backup_and_verify_says_so_before() {
    if !program("par2") {
        return;
    }
    let folder = Folder::with_data();
    let (archive, receipt) = folder.back_up("--passphrase-file passphrase --redundancy 10%");
    let (original, name) = (folder.read(&archive), &archive["backups/".len()..]);
    assert_eq!(original.len().div_ceil(BLOCK), 48);
    let files = [format!("{name}.par2"), format!("{name}.vol000+005.par2")];
    let recorded = json!({ "percent": 10, "block_bytes": BLOCK, "blocks": 48, "recovery_blocks": 5, "files": files });
    assert_eq!(receipt["redundancy"], recorded);
    let verify = |paths: &str| folder.run(&format!("veritar verify --rules none --passphrase-file passphrase {paths}"));
    for paths in ["backups", "backups/*"] {
        let (code, text) = verify(paths);
        assert!(code == 0 && !text.to_lowercase().contains("par2") && !text.contains("skipped"), "{text}");
    }

    // With the session key, which alone would look like a wrong passphrase.
    folder.damage(&archive, [5, 9 * BLOCK, 10 * BLOCK, 30 * BLOCK, original.len() - 1]);
    let (code, text) = verify(&archive);
    assert!(
        code == 1 && text.contains("source/repairable") && text.contains("5 of 48") && text.contains("5 recovery"),
        "{text}"
    );
    assert!(
        text.contains(&format!("veritar repair {archive} --to repaired-")) && !text.contains("source/not-repairable"),
        "{text}"
    );
    let (code, text) = verify("backups");
    assert!(code == 1 && text.contains("source/repairable") && text.contains(&format!("repair {archive} ")), "{text}");
    assert!(folder.mend(&archive, &folder.read(&archive)).unwrap().1 == original);
    // The volume has copies of the index.
    folder.shell(&format!("rm {archive}.par2; par2 repair {archive}.vol000+005.par2"));
    assert!(folder.read(&archive) == original);

    folder.damage(&archive, (1..7).map(|block| block * BLOCK));
    let (code, text) = verify(&archive);
    assert!(code == 1 && text.contains("source/not-repairable") && text.contains("6 of 48"), "{text}");
    // They were written after the damage.
    folder.shell(&format!("rm backups/*.par2; par2 create -s4096 -c1 {archive}"));
    let (code, text) = verify(&archive);
    assert!(code == 1 && text.contains("already in this state"), "{text}");
}

#[test]
fn par2_files_are_read_only_for_damaged_archives() {
    let folder = Folder::with_data();
    folder.shell("tar cf a.tar data; head -c 9000 a.tar > cut.tar; echo > a.tar.par2; echo > cut.tar.par2");
    for (arguments, expected) in [("a.tar --rules none", 0), ("a.tar", 3), ("a.tar --rules swarm", 1)] {
        let (code, text) = folder.run(&format!("veritar verify --verbose {arguments}"));
        assert!(code == expected && !text.contains("repairable"), "{arguments}: {code} {text}");
    }
    let (code, text) = folder.run("veritar verify cut.tar");
    assert!(
        code == 1 && text.contains("source/not-repairable") && text.contains("cut.tar.par2 cannot be used"),
        "{text}"
    );
    folder.shell("rm cut.tar.par2");
    assert!(!folder.run("veritar verify cut.tar").1.contains("repairable"));
}

#[test]
fn archive_without_its_start_has_no_format_but_can_be_repaired() {
    if program("par2") {
        let folder = Folder::with_data();
        folder.shell("tar czf whole data; cp whole a.tgz; par2 create -s4096 -c1 a.tgz; tail -c +1000 whole > a.tgz");
        let (code, text) = folder.run("veritar verify a.tgz");
        assert!(code != 0 && text.contains("source/repairable"), "{code} {text}");
    }
}

#[test]
fn par2_files_stay_and_go_with_their_archive() {
    let folder = Folder::with_data();
    let files =
        |archive: &str| ["", ".manifest.json", ".par2", ".vol000+003.par2"].map(|suffix| format!("{archive}{suffix}"));
    folder.back_up("--unencrypted --redundancy 5%");
    let (second, _) = folder.back_up("--unencrypted --redundancy 5% --keep-last 1");
    assert_eq!(folder.backups(), files(&second));
    assert!(folder.shell("veritar status backups").contains("par2      5%"));

    folder.shell("rm backups/*.vol*");
    let (code, text) = folder.run("veritar status backups");
    assert!(code == 1 && text.contains("par2      missing") && text.contains(".vol000+003.par2"), "{text}");

    // A receipt cannot claim the files of another archive, and what it does not name stays.
    let (third, _) = folder.back_up("--unencrypted --redundancy 5%");
    let receipt = format!("{second}.manifest.json");
    let mut changed: Value = serde_json::from_slice(&folder.read(&receipt)).unwrap();
    let claimed = files(&third["backups/".len()..]).map(Value::from);
    changed["redundancy"]["files"].as_array_mut().unwrap().extend(claimed);
    folder.write(&receipt, changed.to_string().as_bytes());
    let own = format!("{second}.vol9+1.par2");
    folder.write(&own, b"mine");
    folder.shell("veritar prune backups --keep-last 1");
    let mut expected = [&[own], &files(&third)[..]].concat();
    expected.sort();
    assert_eq!(folder.backups(), expected);
}

#[test]
fn archive_stays_if_its_par2_files_cannot_be_written() {
    let folder = Folder::with_data();
    // In blocks of 512 bytes: enough for the archive, but not for a volume of its size.
    let (code, text) = folder.run(&format!("trap '' XFSZ; ulimit -f 390; {BACKUP} --unencrypted --redundancy 100%"));
    assert!(code == 4 && text.contains("verified and published, but its PAR2 files are incomplete"), "{code} {text}");
    assert!(text.contains("raise the file size limit") && !text.contains("can replace"), "{text}");
    assert!(!folder.shell("ls -A backups").contains("par2"));
    folder.shell("veritar verify --rules none backups");
    assert_eq!(folder.run("veritar status backups").0, 1);
}

#[test]
fn redundancy_is_set_by_option_variable_file_or_plan() {
    let folder = Folder::with_data();
    folder.write("settings.toml", b"redundancy = '7%'");
    folder.write(
        "plan.toml",
        b"[common]\nto = 'backups'\nunencrypted = true\nredundancy = 9\n[command]\nname = 'shop'\npath = 'data'",
    );
    let backup = format!("{BACKUP} --unencrypted --config settings.toml");
    for (command, expected) in [
        (backup.clone(), Some("7%")),
        (format!("VERITAR_REDUNDANCY=8 {backup}"), Some("8%")),
        (format!("{backup} --redundancy none"), None),
        ("veritar backup all --plan plan.toml --config settings.toml".to_owned(), Some("9%")),
    ] {
        let text = folder.shell(&format!("{command} --dry-run"));
        let percent = text.split_once("write PAR2 files with ").and_then(|(_, rest)| rest.split(' ').next());
        assert_eq!(percent, expected, "{command}: {text}");
    }
    folder.write("settings.toml", b"redundancy = 'much'");
    for options in ["--redundancy 101%", "--redundancy 0.5%", "--config settings.toml"] {
        let (code, text) = folder.run(&format!("{BACKUP} --unencrypted {options}"));
        assert!(code == 2 && text.contains("1% to 100%"), "{options}: {text}");
    }
}

#[test]
fn stored_receipt_has_the_bytes_before_the_ciphertext() {
    let folder = Folder::with_data();
    // After the length, which is not short: the version, and for AEAD three parameters and the salt.
    for (options, body_bytes) in [("--seipd 1", 1), ("--seipd 2", 36)] {
        let (archive, printed) = folder.back_up(&format!("--passphrase-file passphrase {options}"));
        let content = folder.read(&archive);
        let session_key_bytes = 2 + usize::from(content[1]);
        assert_eq!([content[0], content[session_key_bytes]], [0xc3, 0xd2]);
        let length_bytes = if content[session_key_bytes + 1] == 0xff { 5 } else { 1 };
        let start = recorded_start(&ArchivePath::File(folder.path(&archive)));
        assert_eq!(start.as_deref(), Some(&content[..session_key_bytes + 1 + length_bytes + body_bytes]));
        assert_eq!(printed.get("encryption_header"), None);
    }
    let (archive, _) = folder.back_up("--unencrypted");
    assert_eq!(recorded_start(&ArchivePath::File(folder.path(&archive))), None);
}
