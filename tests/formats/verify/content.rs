//! Members and files that are not what their names say, encrypted members, and the way out for the user.

use support::findings::warnings_and_errors;
use support::members::add;
use support::random::Random;
use support::samples::site;
use support::shell::Shell;
use support::{allowing_unknown, pieces, program, secrets, whole};
use veritar::{Archive, KnownSecrets, Outcome, Secret, Severity, Verdict, verify};
use veritar_testkit::products::{Member, containers, databases, pack, swarm};
use veritar_testkit::{encrypt, gzip};

fn verified(tar: &[u8], secrets: &mut KnownSecrets) -> Outcome {
    verify(Archive::from_source("backup.tar", whole(tar)), &allowing_unknown(), secrets).unwrap()
}

fn problems(outcome: &Outcome) -> Vec<(&'static str, Severity)> {
    warnings_and_errors(outcome).map(|finding| (finding.code.id, finding.severity)).collect()
}

fn counts(outcome: &Outcome) -> (u64, u64) {
    let counts = outcome.content_counts().unwrap();
    (counts.checked, counts.not_checked)
}

#[test]
fn an_empty_sql_file_is_a_warning_next_to_other_data() {
    let outcome = verified(&site("uninstall.sql", b""), &mut secrets());
    assert_eq!(problems(&outcome), [("content/no-backup", Severity::Warning)]);
}

#[test]
fn ordinary_members_raise_no_alarm() {
    let noise = Random::new(1).bytes(3000);
    for (name, content) in [
        ("0000.zst", &zstd(&[0; 8192])[..]),
        ("syslog.2.gz", &gzip(b"")),
        ("README.gz", &gzip(b"Notes\n\nFailed builds are described here\n")),
        ("statistics.db", b"errors: 0\n"),
        ("empty.tar", &[0; 1024]),
        ("lock.db", b""),
        ("query.sql", b"select 1\n"),
        ("model.sql", b"{{ config(materialized='view') }}\n"),
        ("passwd.bak", b"root:x:0:0::/root:/bin/sh\n"),
        ("numbers", b"0707011234 Alice\n"),
        ("chunk", &[&[0x1F, 0x9D], &noise[..]].concat()),
        ("Image-dtb", &[&gzip(&noise)[..], &noise].concat()),
    ] {
        assert_eq!(problems(&verified(&site(name, content), &mut secrets())), [], "{name}");
    }
}

fn zstd(bytes: &[u8]) -> Vec<u8> {
    let mut out = vec![0; 1000];
    let length = zstd_safe::compress(&mut out[..], bytes, 3).unwrap();
    out[..length].to_vec()
}

#[test]
fn archives_with_nothing_to_restore_fail_although_unknown_products_are_allowed() {
    let shell = Shell::new(
        "mkdir -p empty/sub zeros blank; head -c 9000 /dev/zero > zeros/a; truncate -s 1M zeros/b; : > blank/a; ln -s empty link
        for name in empty zeros blank link; do tar -S -cf $name.tar $name; done
        echo data > file; tar -cf dot.tar --transform 's/file/./' file; tar -czf inner.tgz empty; tar -cf nested.tar inner.tgz",
    );
    for name in ["empty", "zeros", "blank", "link", "dot", "nested"] {
        let out = shell.fails(&format!("veritar verify --allow-unknown {name}.tar"), 1, &[]);
        assert!(out.contains("error[tar/no-files]"), "{name}: {out}");
    }
}

#[test]
fn encrypted_members_are_opened_or_counted() {
    // The large one is read on another thread, which has to ask for the passphrase.
    for noise_bytes in [100, 3 << 20] {
        let inner = site("noise", &Random::new(3).bytes(noise_bytes));
        let intact = site("inner.tar", &site("site.tar.gpg", &encrypt(&inner)));
        assert_eq!(counts(&verified(&intact, &mut secrets())), (1, 0));

        let mut other = KnownSecrets { passphrases: vec![Secret::new(b"other".to_vec())], ..KnownSecrets::default() };
        for secrets in [&mut KnownSecrets::default(), &mut other] {
            let outcome = verified(&intact, secrets);
            assert_eq!((outcome.verdict, counts(&outcome)), (Verdict::Pass, (1, 1)));
            assert!(outcome.findings.iter().any(|finding| finding.code.id == "content/not-checked"));
        }

        let damaged = site("site.tar.gpg", &encrypt(&inner[..inner.len() / 3]));
        let archive = Archive::from_source("backup.tar", pieces(&damaged, &[1, 70_000, 513]));
        assert_eq!(verify(archive, &allowing_unknown(), &mut secrets()).unwrap().verdict, Verdict::Fail);
    }
}

#[test]
fn a_rule_does_not_switch_off_the_check_of_a_member() {
    let snapshot = containers::snapshot();
    let routines = gzip(&Random::new(4).bytes(500));
    for (mut members, name, content) in [
        (
            containers::etcd_backup_restore(),
            "Full-00000000-00000009-1790000000.gz",
            gzip(&snapshot[..snapshot.len() / 2]),
        ),
        (databases::mydumper(), "shop-schema-post.sql.gz", routines[..300].to_vec()),
        // The rules for snapshots probe this member, but do not apply to an archive with this other file.
        (vec![Member::file("k0s.yaml", "a: b\n", 0o600, 1)], "snapshot.db", snapshot[..snapshot.len() / 2].to_vec()),
    ] {
        let directory = members.last().unwrap().name.rsplit_once('/').map_or(String::new(), |it| format!("{}/", it.0));
        add(&mut members, &format!("{directory}{name}"), &content);
        let outcome = verified(&pack(&members), &mut secrets());
        let is_about_member = |entry: &Vec<u8>| entry.ends_with(name.as_bytes());
        let mut errors = outcome.findings.iter().filter(|finding| finding.severity == Severity::Error);
        assert!(errors.any(|finding| finding.location.entry.as_ref().is_some_and(is_about_member)), "{name}");
    }
}

#[test]
fn many_warnings_do_not_hide_damage() {
    let mut members = Vec::new();
    (0..1500).for_each(|number| add(&mut members, &format!("{number}_x.sql"), b""));
    add(&mut members, "z.db", &databases::sqlite("loaves", &["rye"])[..600]);
    assert!(problems(&verified(&pack(&members), &mut secrets())).contains(&("sqlite/truncated", Severity::Error)));
}

#[test]
fn a_search_skips_files_that_are_not_backups() {
    let shell = Shell::new(
        "mkdir d; echo data > file; tar -cf d/good.tar file; cd d
        printf 'a,b\\n1,2\\n' | gzip > orders.csv.gz; echo 'Dec 1 host: error' | gzip > syslog.2.gz; : | gzip > syslog.3.gz
        echo 'create table t (a int);' | gzip > example.sql.gz; : > uninstall.sql; ln -s nowhere theme.css; ln -s nowhere ls.1.gz
        for n in $(seq 50); do printf 'caf\\351 au lait\\n'; done | gzip > NEWS.gz; echo '<div/>' | gzip > index.db.gz
        printf 'S\\n006F 0 1\\n' > ebcdic.enc; printf 'PK\\3\\4\\24\\0\\0\\0' > icons.dat",
    );
    if program("gpg") {
        shell.ok("gpg --batch --passphrase '' --quick-generate-key a@example.org ed25519; gpg --export > d/key.gpg; gpgconf --kill all");
    }
    shell.fails("veritar verify --allow-unknown d", 0, &["uninstall.sql", "other files"]);
    shell.fails("veritar verify --allow-unknown --fail-on warning d", 1, &[]);
    // Without a real backup, the empty file was meant as one.
    shell.fails("rm d/good.tar; veritar verify --allow-unknown d", 1, &[]);
}

#[test]
fn a_file_that_holds_its_own_name_fails() {
    let shell = Shell::new("printf nightly > nightly; printf ./site.tgz > site.tgz");
    for name in ["nightly", "site.tgz"] {
        assert!(shell.fails(&format!("veritar verify {name}"), 1, &[]).contains("source/no"));
    }
}

#[test]
fn the_advice_for_a_damaged_member_works() {
    let shell = Shell::new(
        "mkdir t; echo data > t/file; seq 9999 | gzip | head -c 900 > 't/test [1].gz' || true; tar -cf t.tar t",
    );
    let report = &shell.lines("veritar verify --allow-unknown --format jsonl t.tar || true")[0];
    assert_eq!(report["content_checks"], serde_json::json!({ "checked": 1, "not_checked": 0 }));
    let advice = report["findings"][0]["help"].as_str().unwrap();
    let option = advice.split('`').nth(1).unwrap();
    shell.ok(&format!("veritar verify --allow-unknown {option} t.tar"));
}

const TAR_OF_TWO_LOGS: &str =
    "mkdir t; seq 99999 | gzip > t/a.gz; cp t/a.gz t/b.gz; tar -cf t.tar t/a.gz t/b.gz; md5sum t.tar > original.md5";
const BAD_SECTOR: &str = "dd if=/dev/zero of=t.tar bs=4096 seek=9 count=1 conv=notrunc status=none";

#[test]
fn the_source_of_a_member_is_only_blamed_if_a_checksum_covers_the_archive() {
    let shell = Shell::new(&format!("{TAR_OF_TWO_LOGS}; rm original.md5; {BAD_SECTOR}; gzip -k t.tar"));
    for (archive, has_checksum) in [("t.tar", false), ("t.tar.gz", true)] {
        for command in ["verify --allow-unknown", "extract --to out"] {
            let report = shell.ok(&format!("rm -rf out; veritar {command} {archive} 2>&1 || true"));
            assert!(report.contains("t/a.gz"), "{report}");
            assert_eq!(report.contains("already had the problem"), has_checksum, "{report}");
        }
    }
}

#[test]
fn a_salvaged_file_that_fails_its_own_checksum_is_kept_apart() {
    let shell = Shell::new(&format!("{TAR_OF_TWO_LOGS}; {BAD_SECTOR}"));
    shell.fails("veritar extract t.tar --salvage --to out", 1, &[]);
    shell.ok("gzip -t out/t/b.gz; test -f out/VERITAR-DAMAGED/t/a.gz; test ! -e out/t/a.gz");
}

#[test]
fn the_advice_skips_only_the_damaged_member() {
    let shell = Shell::new(
        "mkdir t u; seq 9999 | gzip | head -c 900 > 't/-a\\b.gz' || true; seq 9 > u/data; tar -cf t.tar t u",
    );
    let report = &shell.lines("veritar verify --allow-unknown --format jsonl t.tar || true")[0];
    let finding = report["findings"].as_array().unwrap().iter().find(|it| it["code"] == "gzip/truncated").unwrap();
    let option = finding["help"].as_str().unwrap().split('`').nth(1).unwrap();
    shell.ok(&format!("veritar verify --allow-unknown {option} t.tar"));
    shell.fails(&format!("cp t/* u; tar -cf t.tar t u; veritar verify --allow-unknown {option} t.tar"), 1, &[]);
}

#[test]
fn a_member_keeps_its_error_about_zeros() {
    let holed = [&gzip(&b"bread ".repeat(900))[..], &vec![0; 3 << 20]].concat();
    let outcome = verified(&site("orders.csv.gz", &holed), &mut secrets());
    assert_eq!(problems(&outcome), [("compressed/zeros", Severity::Error)]);
}

#[test]
fn a_compressed_error_message_is_nothing_to_restore() {
    let message = gzip(b"mariadb-dump: Got error: 2002: Can't connect to local server\n");
    assert_eq!(verified(&pack(&[Member::file("shop.gz", &message, 0o600, 1)]), &mut secrets()).verdict, Verdict::Fail);
}

/// SQLite itself shows that the old log takes the newer table away.
#[test]
fn a_log_that_rolls_its_database_back_fails() {
    if !program("python3") {
        return;
    }
    let shell = Shell::new("mkdir copy");
    let script = "import os, shutil, sqlite3
def tables(path): return sqlite3.connect(path).execute('select count(*) from sqlite_master').fetchone()[0]
db = sqlite3.connect('a.db')
db.executescript('pragma journal_mode = wal; create table t(a); insert into t values (1)')
shutil.copy('a.db-wal', 'copy')
db.executescript('create table u(a)')
db.close()
shutil.copy('a.db', 'copy')
assert os.system('tar -cf stale.tar copy') == 0
assert (tables('a.db'), tables('copy/a.db')) == (2, 1)";
    shell.ok(&format!("python3 - <<'END'\n{script}\nEND\n"));
    assert!(shell.fails("veritar verify --allow-unknown stale.tar", 1, &[]).contains("sqlite/stale-log"));
}

#[test]
fn exclusions_apply_inside_a_directory_that_is_one_backup() {
    let shell = Shell::new("mkdir data");
    shell.write("swarm.tar", &pack(&swarm::manager()));
    shell.ok("tar -xf swarm.tar -C data; mkdir data/swarm/raft/.old; seq 9999 | gzip | head -c 900 > data/swarm/raft/.old/a.gz || true");
    for path in ["data", "data/", "data/swarm"] {
        shell.fails(&format!("veritar verify {path}"), 1, &[]);
        assert!(
            shell.ok(&format!("veritar verify --format json {path} --exclude-path .old")).contains(".old excluded")
        );
    }
    shell.ok("veritar verify data --exclude-path swarm/raft/.old; veritar verify data/swarm --exclude-path raft/.old");
    shell.fails("veritar verify data --exclude-path raft/.old", 1, &[]);
}

#[test]
fn bbolt_of_another_program_passes() {
    let shell = Shell::new("");
    shell.write("portainer.db", &veritar_testkit::bbolt::sample());
    assert!(shell.ok("veritar verify portainer.db").contains("passes bbolt"));
    assert!(shell.fails("cp portainer.db etcd.db; veritar verify etcd.db", 1, &[]).contains("bbolt#named-like-etcd"));
    let report = shell.ok("tar -cf data.tar portainer.db; veritar verify data.tar --allow-unknown");
    assert!(report.contains("bbolt database") && !report.contains("etcd"), "{report}");
}

#[test]
fn a_backup_with_its_products_own_encryption_is_not_called_unencrypted() {
    let shell = Shell::new("echo secret > passphrase");
    for is_protected in [false, true] {
        shell.write("backup.tar", &pack(&containers::home_assistant(is_protected)));
        let (_, report, _) = shell.run("veritar verify backup.tar --passphrase-file passphrase");
        assert_eq!(report.contains("is not encrypted"), !is_protected, "{report}");
    }
}

#[test]
fn a_script_that_ends_with_its_own_name_is_no_failed_backup() {
    let shell = Shell::new("printf '#!/bin/sh\\n/usr/sbin/dbbackup\\n' > dbbackup; tar -cf a.tar dbbackup");
    shell.ok("veritar verify --rules none --fail-on warning a.tar");
}

#[test]
fn binary_data_that_begins_like_a_layer_by_chance_is_no_damage() {
    // These are the starts of compressed, encrypted and literal OpenPGP packets (RFC 4880), and that of `compress`.
    let starts: [&[u8]; 4] = [b"\xa1\x3f\xf3\x00\xc4", b"\xc9\xf1", b"\xac\x58b\x03", b"\x1f\x9d\x90\xff\xff"];
    let mut random = Random::new(0);
    for start in starts {
        let data = [start, &random.bytes(1000)].concat();
        let verdict = |name: &str, content: &[u8]| {
            let mut members = Vec::new();
            add(&mut members, "index.html", b"<p>Welcome</p>");
            add(&mut members, name, content);
            verified(&pack(&members), &mut secrets()).verdict
        };
        for name in ["photo.enc", "orders.csv.ENC"] {
            assert_eq!(verdict(name, &data), Verdict::Pass, "{name} {start:02x?}");
        }
        for name in ["samples.bin.gz", "chunk.gz"] {
            let compressed = gzip(&data);
            assert_eq!(verdict(name, &compressed), Verdict::Pass, "{name} {start:02x?}");
            assert_eq!(verdict(name, &compressed[..compressed.len() - 4]), Verdict::Fail, "{name} {start:02x?}");
        }
        for name in ["notes.gpg", "site.tar.enc"] {
            assert_ne!(verdict(name, &data), Verdict::Pass, "{name} {start:02x?}");
        }
    }
}
