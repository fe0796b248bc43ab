//! What a failed archive contains, and which ones are deleted.

use std::fs;
use std::io::Write as _;
use std::num::NonZeroUsize;
use std::path::PathBuf;

use support::programs;
use support::shell::Shell;
use veritar_backup::{Expired, TargetDirectory, expired_failed};
use veritar_verify::HashAlgorithms;

use super::publish::{LOCK, names};

const BYTES: &[u8] = b"an incomplete archive";

/// The report of a failed run. `bytes` is 0 if the archive is incomplete.
fn report(name: &str, family: &str, sequence: u64, created: &str, bytes: usize) -> Vec<u8> {
    format!(
        "{{\"archive\":\"{name}\",\"family\":\"{family}\",\"sequence\":{sequence},\"created\":\"{created}\",\
         \"bytes\":{bytes},\"digests\":{{}},\"verdict\":\"error\"}}\n"
    )
    .into_bytes()
}

/// A failed run of family `f` at this minute. Without `bytes`, only its report is kept.
fn fail(folder: &TargetDirectory, name: &str, sequence: u64, minute: u32, bytes: &[u8]) -> PathBuf {
    let (archive, mut writer) = folder.create_archive(name, None, HashAlgorithms::NONE).unwrap();
    writer.write_all(bytes).unwrap();
    drop(writer);
    let report = report(name, "f", sequence, &format!("2026-01-10T03:{minute:02}:00Z"), 0);
    if bytes.is_empty() {
        archive.keep_report(&report).unwrap()
    } else {
        archive.keep_failed(&report).unwrap().unwrap()
    }
}

/// A folder with these failed archives, one per minute, with the same sequence number.
fn filled(archives: &[&str]) -> (tempfile::TempDir, TargetDirectory) {
    let target = tempfile::tempdir().unwrap();
    let folder = TargetDirectory::lock(target.path()).unwrap();
    for (minute, name) in (0..).zip(archives) {
        fail(&folder, name, 1, minute, BYTES);
    }
    (target, folder)
}

fn max(count: usize) -> NonZeroUsize {
    NonZeroUsize::new(count).unwrap()
}

/// Deletes expired archives, checks the preview and that a repetition deletes nothing, and returns the deleted names.
fn delete_expired(folder: &TargetDirectory, count: usize) -> Vec<String> {
    let before = names(folder.path());
    let preview = expired_failed(&folder.path().into(), max(count), &"f".into()).unwrap();
    assert_eq!(names(folder.path()), before, "the preview deletes nothing");
    let result = folder.delete_expired_failed(max(count), &"f".into(), None);
    assert_eq!(result, preview);
    assert_eq!(folder.delete_expired_failed(max(count), &"f".into(), None).archives, [""; 0].map(PathBuf::from));
    result.archives.iter().map(|path| path.file_name().unwrap().to_str().unwrap().to_owned()).collect()
}

#[test]
fn older_failed_archives_are_deleted_with_their_reports() {
    for (count, deleted) in [(1, &["a", "b", "c"][..]), (2, &["a", "b"]), (3, &["a"]), (4, &[]), (9, &[])] {
        let (target, folder) = filled(&["a", "b", "c", "d"]);
        let expected: Vec<String> = deleted.iter().map(|name| format!("{name}.failed")).collect();
        assert_eq!(delete_expired(&folder, count), expected, "{count}");
        let left = ["a", "b", "c", "d"].into_iter().filter(|name| !deleted.contains(name));
        let left = left.flat_map(|name| [format!("{name}.failed"), format!("{name}.failed.json")]);
        let left: Vec<String> = std::iter::once(LOCK.to_owned()).chain(left).collect();
        assert_eq!(names(target.path()), left, "{count}");
    }
}

#[test]
fn a_failed_archive_with_a_hold_is_kept() {
    let (_target, folder) = filled(&["a", "b", "c"]);
    folder.write_hold("a.failed", "the only copy").unwrap();
    assert_eq!(delete_expired(&folder, 1), ["b.failed"]);
}

#[test]
fn runs_that_failed_before_their_series_was_known_do_not_replace_each_other() {
    let (_target, folder) = filled(&[]);
    for name in ["a", "b"] {
        let (archive, _) = folder.create_archive(name, None, HashAlgorithms::NONE).unwrap();
        archive.keep_report(&report(name, "", 1, "2026-01-10T03:00:00Z", 0)).unwrap();
    }
    assert_eq!(folder.delete_expired_failed(max(1), &"".into(), None), Expired::default());
}

#[test]
fn the_sequence_number_decides_before_the_time() {
    // Between b and c, a backup succeeded and the clock was set back.
    let (_target, folder) = filled(&[]);
    for (name, sequence, minute) in [("a", 1, 40), ("b", 1, 50), ("c", 2, 10), ("d", 2, 20)] {
        fail(&folder, name, sequence, minute, BYTES);
    }
    assert_eq!(delete_expired(&folder, 3), ["a.failed"]);
    assert_eq!(delete_expired(&folder, 2), ["b.failed"]);
    assert_eq!(delete_expired(&folder, 1), ["c.failed"]);
}

#[test]
fn archives_with_the_same_name_and_time_are_ordered_by_number() {
    let (target, folder) = filled(&[]);
    for _ in 0..11 {
        fail(&folder, "a", 1, 0, BYTES);
    }
    assert_eq!(delete_expired(&folder, 9), ["a.failed", "a.failed.2"]);
    assert_eq!(delete_expired(&folder, 2), (3..=9).map(|nth| format!("a.failed.{nth}")).collect::<Vec<_>>());
    assert_eq!(names(target.path()), [LOCK, "a.failed.10", "a.failed.10.json", "a.failed.11", "a.failed.11.json"]);
}

#[test]
fn the_current_failure_is_kept_when_the_clock_was_set_back() {
    for bytes in [BYTES, b""] {
        let (target, folder) = filled(&[]);
        fail(&folder, "a", 1, 30, BYTES);
        fail(&folder, "b", 1, 40, BYTES);
        // The clock was set back before this one.
        let current = fail(&folder, "c", 1, 10, bytes);
        let result = folder.delete_expired_failed(max(2), &"f".into(), Some(&current));
        assert_eq!(result.archives, [target.path().join("a.failed")]);
        let result = folder.delete_expired_failed(max(1), &"f".into(), Some(&current));
        assert_eq!(result.archives, [target.path().join("b.failed")]);
        assert!(current.exists() && target.path().join("c.failed.json").exists());
    }
}

#[test]
fn reports_without_an_archive_count_too() {
    let (target, folder) = filled(&["a"]);
    fail(&folder, "b", 1, 1, b"");
    fail(&folder, "c", 1, 2, BYTES);
    // The archive was deleted by hand, or the run crashed before its report was deleted.
    fs::remove_file(target.path().join("c.failed")).unwrap();
    fail(&folder, "d", 1, 3, BYTES);
    assert_eq!(delete_expired(&folder, 3), ["a.failed"]);
    assert_eq!(delete_expired(&folder, 1), ["b.failed.json", "c.failed.json"]);
    assert_eq!(names(target.path()), [LOCK, "d.failed", "d.failed.json"]);
}

#[test]
fn unknown_files_are_not_deleted() {
    let (target, folder) = filled(&["a", "b", "c", "z"]);
    let at = |name: &str| target.path().join(name);
    let put = |name: &str, bytes: &[u8]| fs::write(at(name), bytes).unwrap();
    // Without a report, or with an invalid one, or that of another archive or family, or under another name.
    put("bare.failed", b"x");
    put("odd.failed", b"x");
    put("odd.failed.json", b"{\"verdict\":\"error\"}");
    put("copied.failed", BYTES);
    fs::copy(at("a.failed.json"), at("copied.failed.json")).unwrap();
    put("other.failed", BYTES);
    put("other.failed.json", &report("other", "g", 1, "2026-01-01T00:00:00Z", 0));
    put("nobody.failed.json", &report("nobody", "", 1, "2026-01-01T00:00:00Z", 0));
    put("n.failed.1.json", &report("n", "f", 1, "2026-01-01T00:00:00Z", 0));
    put("plain.json", &report("plain", "f", 1, "2026-01-01T00:00:00Z", 0));
    fs::create_dir(at("folder.failed.json")).unwrap();
    std::os::unix::fs::symlink("a.failed.json", at("link.failed.json")).unwrap();
    // Good archives do not count.
    put("good", BYTES);
    put("good.manifest.json", &report("good", "f", 1, "2026-01-01T00:00:00Z", BYTES.len()));
    let before = names(target.path());
    let deleted = ["a.failed", "a.failed.json", "b.failed", "b.failed.json", "c.failed", "c.failed.json"];
    assert_eq!(delete_expired(&folder, 1), ["a.failed", "b.failed", "c.failed"]);
    let left: Vec<String> = before.into_iter().filter(|name| !deleted.contains(&name.as_str())).collect();
    assert_eq!(names(target.path()), left);
    // An empty or unknown family has no archives.
    assert_eq!(folder.delete_expired_failed(max(1), &"".into(), None), Expired::default());
    assert_eq!(folder.delete_expired_failed(max(1), &"h".into(), None), Expired::default());
}

#[test]
fn archives_that_differ_from_their_report_are_kept() {
    let (target, folder) = filled(&["z"]);
    let at = |name: &str| target.path().join(name);
    let report_size = |name: &str, bytes: usize| {
        fs::write(at(&format!("{name}.failed.json")), report(name, "f", 1, "2026-01-01T00:00:00Z", bytes)).unwrap();
    };
    // The size of an incomplete archive is unknown, so it matches any size.
    fs::write(at("longer.failed"), [BYTES, b"!"].concat()).unwrap();
    report_size("longer", BYTES.len());
    fs::write(at("same.failed"), BYTES).unwrap();
    report_size("same", BYTES.len());
    fs::write(at("unknown.failed"), [BYTES, b"!"].concat()).unwrap();
    report_size("unknown", 0);
    fs::create_dir(at("folder.failed")).unwrap();
    report_size("folder", 0);
    std::os::unix::fs::symlink("same.failed", at("link.failed")).unwrap();
    report_size("link", 0);
    let paths = |several: &[&str]| several.iter().map(|name| at(name)).collect::<Vec<_>>();
    let (archives, mismatched) = (["same.failed", "unknown.failed"], ["folder.failed", "link.failed", "longer.failed"]);
    let expected = Expired { archives: paths(&archives), mismatched: paths(&mismatched), ..Expired::default() };
    assert_eq!(expired_failed(&target.path().into(), max(1), &"f".into()).unwrap(), expected);
    assert_eq!(folder.delete_expired_failed(max(1), &"f".into(), None), expected);
    for name in mismatched {
        assert!(fs::symlink_metadata(at(name)).is_ok() && at(&format!("{name}.json")).exists(), "{name}");
    }
    for name in archives {
        assert!(fs::symlink_metadata(at(name)).is_err() && !at(&format!("{name}.json")).exists(), "{name}");
    }
}

#[test]
fn a_missing_folder_is_an_error() {
    let target = tempfile::tempdir().unwrap();
    assert!(expired_failed(&target.path().join("none").as_path().into(), max(1), &"f".into()).is_err());
    assert_eq!(expired_failed(&target.path().into(), max(1), &"f".into()).unwrap(), Expired::default());
}

/// Runs a backup whose program writes `output` and fails. `copy` is the kept file without its report.
fn failed_backup(output: &str, options: &str) -> Shell {
    let shell = Shell::new(&format!(
        "umask 077; mkdir b site; seq 3000 > site/a; seq 5000 > site/b; echo example-passphrase > pw
         tar --sort=name -cf site.tar site; {output} > output"
    ));
    let (code, ..) =
        shell.run(&format!("veritar backup command --to b --name s {options} -- sh -c 'cat output; exit 1'"));
    assert_ne!(code, 0);
    shell.ok("cp b/*.failed copy");
    shell
}

#[track_caller]
fn assert_rejected_but_readable(shell: &Shell, file: &str) {
    let verify = format!("veritar verify {file} --rules none --passphrase-file pw");
    let report = shell.fails(&format!("{verify} --format json"), 1, &[]);
    let report: serde_json::Value = serde_json::from_str(&report).unwrap();
    for finding in report["archives"][0]["findings"].as_array().unwrap() {
        assert_eq!(finding["severity"] == "error", finding["code"] == "source/rejected", "{finding}");
    }
    shell.ok(&format!("{verify} --severity source/rejected=info"));

    let extract = format!("veritar extract {file} --passphrase-file pw --to out");
    shell.fails(&extract, 1, &[]);
    shell.ok("test ! -e out");
    shell.fails(&format!("{extract} --salvage"), 1, &[]);
    shell.ok("diff -r site out/site");

    shell.fails(&format!("veritar repair {file} --passphrase-file pw --to repaired"), 1, &[]);
    shell.ok("test ! -e repaired");
}

#[test]
fn the_plain_output_of_a_failed_program_is_unchanged_and_fails_by_its_report() {
    let shell = failed_backup("cat site.tar", "--unencrypted");
    shell.ok("cmp copy output");
    assert_rejected_but_readable(&shell, "b/*.failed");
}

#[test]
fn the_encoded_output_of_a_failed_program_is_complete_and_fails_without_its_report() {
    if !programs(&["gpg", "zstd"]) {
        return;
    }
    let gpg = "gpg --batch --no-autostart --pinentry-mode loopback --passphrase-file pw -d copy";
    for (options, decoder) in [
        ("--unencrypted --compress gzip", Some("gzip -d < copy")),
        ("--unencrypted --compress zstd", Some("zstd -d < copy")),
        ("--passphrase-file pw", Some(gpg)),
        ("--passphrase-file pw --compress zstd", Some(&format!("{gpg} | zstd -d"))),
        // gpg cannot read this version.
        ("--passphrase-file pw --seipd 2", None),
    ] {
        println!("{options}");
        let shell = failed_backup("cat site.tar", options);
        if let Some(decoder) = decoder {
            shell.ok(&format!("{decoder} | cmp - output"));
        }
        assert_rejected_but_readable(&shell, "copy");
    }
}

#[test]
fn the_complete_members_of_half_an_output_are_salvaged() {
    let shell = failed_backup("head -c 20000 site.tar", "--passphrase-file pw --compress gzip");
    shell.fails("veritar extract copy --passphrase-file pw --to out --salvage", 1, &[]);
    shell.ok("cmp site/a out/site/a; test ! -e out/site/b");
}
