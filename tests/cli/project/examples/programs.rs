//! Runs the Rust programs in `examples/` on a backup that Docker wrote, and on a truncated copy of it.

#[expect(dead_code, reason = "the tests do not call `main`")]
#[path = "../../../../examples/check_backup.rs"]
mod check_backup;
#[expect(dead_code, reason = "the tests do not call `main`")]
#[path = "../../../../examples/audit_backups.rs"]
mod audit_backups;
#[expect(dead_code, reason = "the tests do not call `main`")]
#[path = "../../../../examples/restore_files.rs"]
mod restore_files;
#[expect(dead_code, reason = "the tests do not call `main`")]
#[path = "../../../../examples/check_stream.rs"]
mod check_stream;

use std::path::{Path, PathBuf};
use std::{fs, io};

use support::{corpus, scratch};
use veritar::{Readiness, Verdict};

fn intact() -> PathBuf {
    corpus().join("kept/swarm-20.10.24.tgz")
}

fn truncated(directory: &Path) -> PathBuf {
    let bytes = fs::read(intact()).unwrap();
    let path = directory.join("short.tgz");
    fs::write(&path, &bytes[..bytes.len() - 4]).unwrap();
    path
}

#[test]
fn check_backup_tells_an_intact_archive_from_a_truncated_one() {
    let dump = corpus().join("good/shop.sql.gz");
    assert_eq!(check_backup::check(&dump, &mut io::sink()).unwrap(), Verdict::Pass);

    let directory = scratch();
    let mut output = Vec::new();
    assert_eq!(check_backup::check(&truncated(directory.path()), &mut output).unwrap(), Verdict::Fail);
    assert!(String::from_utf8(output).unwrap().contains("gzip/truncated"));
}

#[test]
fn restore_files_extracts_the_selection_only_from_an_intact_archive() {
    let directory = scratch();
    let target = directory.path().join("restored");
    let paths = ["var/lib/docker/swarm/certificates".into()];

    assert!(restore_files::restore(&truncated(directory.path()), &target, &paths, &mut io::sink()).is_err());
    assert!(!target.exists());

    restore_files::restore(&intact(), &target, &paths, &mut io::sink()).unwrap();
    assert!(target.join("var/lib/docker/swarm/certificates/swarm-node.key").is_file());
    assert!(!target.join("var/lib/docker/swarm/raft").exists());
}

#[test]
fn audit_backups_is_only_ready_with_an_intact_archive() {
    let directory = scratch();
    assert_eq!(audit_backups::audit(directory.path(), &mut io::sink()).unwrap(), Readiness::Undecided);

    let dump = fs::read(corpus().join("good/shop.sql.gz")).unwrap();
    for (bytes, expected) in [(dump.len(), Readiness::Ready), (dump.len() - 4, Readiness::NotReady)] {
        fs::write(directory.path().join("shop.sql.gz"), &dump[..bytes]).unwrap();
        assert_eq!(audit_backups::audit(directory.path(), &mut io::sink()).unwrap(), expected);
    }
}

#[test]
fn check_stream_only_names_a_complete_backup() {
    let directory = scratch();
    let (rules, target) = (directory.path().join("site.toml"), directory.path().join("site.tar.gz"));
    fs::write(&rules, "[[entry]]\npath = \"**/pages\"\n").unwrap();
    let back_up = |script: &str| {
        let mut producer = support::launch::tool("sh");
        producer.args(["-c", &format!("seq 400000 > pages; echo 1 > other; {script}")]).current_dir(directory.path());
        let mut output = Vec::new();
        let verdict = check_stream::back_up(&mut producer, &rules, &target, &mut output).ok();
        (verdict, String::from_utf8(output).unwrap())
    };

    for (script, expected, reason) in [
        ("tar -czf - other", Some(Verdict::Fail), "rule/missing (from your rules)"),
        ("tar -czf - pages | head -c 90000", Some(Verdict::Fail), "gzip/truncated (from the archive)"),
        ("tar -czf - pages; exit 2", None, ""),
    ] {
        let (verdict, output) = back_up(script);
        assert!(verdict == expected && output.contains(reason) && !target.exists(), "{script}: {output}");
    }
    assert_eq!(back_up("tar -czf - pages | tee copy").0, Some(Verdict::Pass));
    assert_eq!(fs::read(&target).unwrap(), fs::read(directory.path().join("copy")).unwrap());
}
