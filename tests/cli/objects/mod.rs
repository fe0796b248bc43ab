//! `--objects`: the objects in a backup are those that the real server had, and unknown ones are never absent.

mod etcd;
mod registry;
mod swarm;

use std::collections::BTreeMap;

use support::shell::Shell;
use support::{programs, root};

/// Returns the content of each file that `extract --objects` writes, by its path.
fn extracted(shell: &Shell, archive: &str) -> BTreeMap<String, Vec<u8>> {
    let paths = shell.ok(&format!("rm -rf got; veritar extract -q --objects {archive} --to got; find got -type f"));
    paths.lines().map(|path| (path["got/".len()..].to_owned(), shell.read(path))).collect()
}

/// A directory with the parts of the cluster in the corpus, and with a real swarm before and after an incident.
fn site() -> Shell {
    Shell::new(&format!(
        "cd {:?}; cp tests/data/incident/*.zst ~; for part in ucp dtr images; do cp corpus/cluster/$part-* ~/$part.tgz; done
        cp corpus/kept/swarm-20.10.24-autolock.tgz ~/locked.tgz; install -m 600 corpus/unlock-key ~",
        root()
    ))
}

#[test]
fn all_five_commands_read_what_gpg_has_encrypted() {
    if !programs(&["gpg"]) {
        return;
    }
    let shell = site();
    shell.ok("umask 077; echo swordfish > passphrase
        for archive in before.tar.zst after.tar.zst dtr.tgz images.tgz; do
            gpg -q --batch --pinentry-mode loopback --no-symkey-cache --s2k-count 1024 --passphrase-file passphrase -c $archive
        done; gpgconf --kill all");

    for command in [
        "list before.tar.zst%",
        "find stripe_key before.tar.zst% --format jsonl",
        "diff before.tar.zst% after.tar.zst%",
        "cat before.tar.zst% swarm/secrets/stripe_key",
        "extract -q images.tgz% registry/library/web:2.0 --metadata dtr.tgz% --to web; cd web; sha256sum blobs/*/*",
    ] {
        let (name, rest) = command.split_once(' ').unwrap();
        let plain = shell.run(&format!("rm -rf web; veritar {name} --objects {}", rest.replace('%', "")));
        let options = format!("--objects --passphrase-file passphrase {}", rest.replace('%', ".gpg"));
        let (code, out, error) = shell.run(&format!("rm -rf web; veritar {name} {options}"));
        assert!(code == i32::from(name == "diff") && !out.is_empty(), "{command}: {code}\n{error}");
        assert_eq!((code, out.replace(".gpg", ""), error), plain, "{command}");
    }
}

#[test]
fn no_output_has_a_secret_or_its_digest() {
    let shell = site();
    let digests = shell.ok("for hash in md5 sha1 sha256; do printf 'not a real key' | ${hash}sum | cut -c -8; done");
    let mut seen = String::new();
    for format in ["text", "json", "jsonl"] {
        for command in [
            "list before.tar.zst --hash md5,sha1,sha256",
            "find '*' before.tar.zst after.tar.zst",
            "find --content 'not a' before.tar.zst",
            "diff before.tar.zst after.tar.zst",
        ] {
            let (_, out, error) =
                shell.run(&format!("veritar {command} --objects --format {format} --results results"));
            assert!(out.contains("stripe_key"), "{command}: {error}");
            seen += &(out + &error);
        }
    }
    for sign in digests.lines().chain(["not a real key"]) {
        assert!(!seen.contains(sign), "{sign}");
    }
    assert_eq!(shell.ok("mkdir -p results; find results -type f -size +0"), "");
}

#[test]
fn an_object_that_cannot_be_read_is_never_removed() {
    if !programs(&["zstd"]) {
        return;
    }
    let shell = site();
    shell.ok("mkdir s u; tar -C s -xf before.tar.zst; tar -C u -xf ucp.tgz; tar -xf dtr.tgz");
    let (log, snapshot) = ("$(ls c/swarm/raft/wal*/*.wal)", "$(ls c/ucp-backup/*/etcd.backup.db)");
    for (part, mishap, code) in [
        ("s", format!("truncate -s 9000 {log}"), 1),
        ("s", format!("printf XXXX | dd of={log} bs=1 seek=9000 conv=notrunc status=none"), 1),
        ("s", format!("rm {log}; touch c/swarm/raft/snap-v3-encrypted/0-0.snap"), 1),
        ("s", "rm c/swarm/certificates/swarm-node.key".to_owned(), 1),
        ("u", format!("truncate -s 20000 {snapshot}"), 1),
        ("u", format!("truncate -s 0 {snapshot}"), 1),
        ("u", format!("printf XXXX | dd of={snapshot} bs=1 seek=17000 conv=notrunc status=none"), 1),
        ("u", format!("truncate -s -32 {snapshot}"), 3),
        ("u", format!("gzip {snapshot}"), 3),
        ("u", format!("cp {snapshot} c/other"), 3),
        ("u", "tar -C c -cf c/ucp.tar ucp-backup --remove-files".to_owned(), 3),
        ("dtr-backup-*", "mkdir c/d; mv c/rethink c/d; truncate -s 20 c/d/rethink/tags/1".to_owned(), 1),
    ] {
        shell.ok(&format!(
            "rm -rf b c; mkdir b; cp -r {part} c; tar -C c -Scf b/a-2027-01-01.tar .
            {mishap}; tar -C c -Scf b/a-2027-01-02.tar ."
        ));
        let compared = shell.fails("veritar diff --objects b/* --format json", code, &["objects/"]);
        let compared: serde_json::Value = serde_json::from_str(&compared).unwrap();
        assert_eq!(compared["differences"], serde_json::json!([]), "{mishap}");
        let found = shell.fails("veritar find --objects '*' b", code, &["objects/"]);
        assert!(found.contains("first") && !found.contains("removed"), "{mishap}: {found}");
    }
}

#[test]
fn a_truncated_archive_and_an_increment_have_no_objects() {
    let shell = site();
    shell.ok("mkdir u; tar -C u -xf ucp.tgz; gzip -dc ucp.tgz | head -c -1024 > cut.tar || true
        tar -C u -g state -cf full.tar .; sleep 0.1; tar -C u -g state -cf increment.tar .");
    assert_eq!(shell.ok("veritar list --objects full.tar"), shell.ok("veritar list --objects ucp.tgz"));
    assert_eq!(shell.fails("veritar list --objects cut.tar", 1, &["objects/damaged"]), "");
    assert_eq!(shell.fails("veritar list --objects increment.tar", 3, &["increment"]), "");
    shell.fails("veritar list --objects cut.tar --severity objects/damaged=info", 2, &[]);
    shell.fails("veritar extract --objects cut.tar --to got >&2", 1, &["objects/damaged"]);
    assert!(shell.ok("veritar list --objects cut.tar --severity rule/archive-form=info").contains("etcd/"));
    shell.fails("veritar list --objects ucp.tgz --limit compared-bytes=1000", 3, &["compared-bytes"]);
}

#[test]
fn an_archive_without_objects_is_no_empty_cluster() {
    let shell = site();
    shell.ok("echo text > note; tar -cf plain.tar note; veritar list before.tar.zst --format jsonl > saved.jsonl");
    shell.fails("veritar list --objects plain.tar", 3, &["objects/no-store"]);
    shell.fails("veritar diff --objects before.tar.zst plain.tar", 3, &["objects/no-store"]);
    shell.fails("veritar cat --objects images.tgz registry/library/web:2.0", 3, &["--metadata"]);
    shell.fails("veritar cat --objects dtr.tgz registry/library/web:2.0", 3, &["objects/unknown"]);
    shell.fails("veritar find --objects stripe_key plain.tar", 1, &[]);
    shell.fails("veritar diff --objects saved.jsonl after.tar.zst", 2, &["saved listing"]);
    shell.fails("veritar find --content stripe_key before.tar.zst", 1, &["add --objects"]);
    for old in ["dtr-2.1.4-metadata.tar.gz", "ucp-2.2.tar.gz", "swarm-legacy.tgz"] {
        shell.fails(&format!("veritar list --objects {:?}", root().join("corpus/good").join(old)), 3, &["objects/"]);
    }
}

#[test]
fn a_rule_demands_an_object() {
    let shell = site();
    let codes = |archive: &str, rule: &str| {
        shell.write("own.toml", format!("[[object]]\n{rule}").as_bytes());
        let (code, out, _) = shell.run(&format!("veritar verify {archive} --rules own.toml --format json"));
        let report: serde_json::Value = serde_json::from_str(&out).unwrap();
        let findings = report["archives"][0]["findings"].as_array().unwrap().iter();
        let own = findings.filter(|finding| finding["rule"].as_str().is_some_and(|rule| rule.starts_with("own#")));
        (code, own.map(|finding| finding["code"].as_str().unwrap()).collect::<String>())
    };
    for (archive, rule, exit_code, code) in [
        ("before.tar.zst", "path = 'swarm/services/billing'", 0, ""),
        ("after.tar.zst", "path = 'swarm/services/billing'", 1, "rule/missing"),
        ("before.tar.zst", "path = ['swarm/services/*', '**/api']\ncount = { min = 3, max = 3 }", 0, ""),
        ("before.tar.zst", "path = 'swarm/services/*'\ncount.max = 2", 1, "rule/too-many"),
        ("locked.tgz", "path = 'swarm/services/web'", 3, "rule/unchecked"),
        ("locked.tgz --unlock-key-file unlock-key", "path = 'swarm/services/web'", 0, ""),
        ("dtr.tgz", "path = 'registry/library/web:*'", 0, ""),
        ("ucp.tgz", "path = 'etcd/**'", 0, ""),
        ("ucp.tgz", "path = 'registry/library/web:*'", 1, "rule/missing"),
    ] {
        assert_eq!(codes(archive, rule), (exit_code, code.to_owned()), "{archive}: {rule}");
    }
    for path in ["services/billing", "swarm/service/billing", "/registry/secrets/**", "registry/shop/web"] {
        shell.write("own.toml", format!("[[object]]\npath = '{path}'").as_bytes());
        shell.fails("veritar rules check own.toml", 2, &["can match no object"]);
    }
}

#[test]
fn a_key_and_an_image_can_be_spelled_as_their_servers_do() {
    let shell = site();
    let key = "/ucp/v1/collections/shared/c2";
    for (archive, typed, path) in
        [("ucp.tgz", key, format!("etcd{key}")), ("dtr.tgz", "library/web:2.0", "registry/library/web:2.0".to_owned())]
    {
        assert_eq!(
            shell.ok(&format!("veritar list --objects {archive} --only {typed} --format names")),
            format!("{path}\n")
        );
        assert!(shell.ok(&format!("veritar find --objects {typed} {archive}")).starts_with(&path));
    }
    let value = shell.ok(&format!("veritar extract -q --objects ucp.tgz {key} --to got; cat got/etcd{key}"));
    assert_eq!(shell.ok(&format!("veritar cat --objects ucp.tgz {key}")), value);
    shell.fails("veritar find stripe_key before.tar.zst", 1, &["add --objects"]);

    // Many programs other than Docker have files with these suffixes.
    shell.ok("mkdir app; echo 1 > app/state.wal; echo 2 > app/editor.snap; tar -czf app.tgz app");
    let (code, _, errors) = shell.run("veritar find stripe_key app.tgz");
    assert!(code == 1 && !errors.contains("--objects"), "{errors}");
}

#[test]
fn the_stores_of_ucp_keep_their_history() {
    let shell = site();
    shell.ok("mkdir u b; tar -C u -xf ucp.tgz; tar -C u -cf b/ucp-2027-01-01.tar .
        mv u/ucp-backup/* u/ucp-backup/1798850000000; tar -C u -cf b/ucp-2027-01-02.tar .");
    let changes = shell.lines("veritar find etcd.backup.db b --format jsonl");
    assert_eq!(Vec::from_iter(changes.iter().map(|line| &line["change"])), ["first", "same"]);
    shell.ok("veritar diff --content-only b/*");
}
