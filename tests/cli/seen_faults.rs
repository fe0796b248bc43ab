//! A sign of damage decides the exit code of every command, and the option that accepts it works in all of them.

use std::collections::BTreeSet;

use support::programs;
use support::shell::Shell;

const SITE: &str =
    "mkdir site; for n in 1 2 3 4 5 6; do seq $n 9000 > site/file$n; done; tar --sort=name -cf a.tar site";
const VERIFY: &str = "veritar verify --allow-unknown";
const ROT: &str = "printf ROTTEN | dd of=a.tar bs=1 seek=30000 conv=notrunc status=none";

fn exit(shell: &Shell, script: &str) -> i32 {
    shell.run(script).0
}

/// Returns the exit codes of `verify`, `list`, `find`, `cat` of a member, `cat` of the tar, and `extract`.
fn exits_of_readers(shell: &Shell, archive: &str, options: &str) -> [i32; 6] {
    let commands = [
        format!("{VERIFY} {archive}"),
        format!("veritar list {archive}"),
        format!("veritar find file1 {archive}"),
        format!("veritar cat {archive} site/file1"),
        format!("veritar cat {archive}"),
        format!("rm -rf out; veritar extract {archive} --to out"),
    ];
    commands.map(|command| exit(shell, &format!("{command} {options} > /dev/null")))
}

#[test]
fn all_readers_agree_on_an_irregular_end() {
    let shell = Shell::new(SITE);
    for (damage, code, expected) in [
        ("tar -b 1 -cf - site/file1 | head -c -1024", "rule/archive-form", 1),
        ("tar -b 1 -cf - site/file1 | head -c -1024 | gzip", "rule/archive-form", 1),
        ("cat a.tar site/file2", "rule/archive-form", 1),
        ("head -c -100 a.tar", "tar/partial-block", 3),
        ("gzip < a.tar; head -c 20001 /dev/zero", "compressed/zeros", 3),
    ] {
        shell.ok(&format!("{{ {damage}; }} > damaged.tar"));
        assert_eq!(exits_of_readers(&shell, "damaged.tar", ""), [expected; 6], "{damage}");
        if expected == 3 {
            shell.ok("diff -r site out/site");
        }
        assert_eq!(exits_of_readers(&shell, "damaged.tar", &format!("--severity {code}=info")), [0; 6], "{damage}");
        shell.ok(&format!("rm -rf b; mkdir b; cp damaged.tar b; veritar audit b --severity {code}=info"));
    }
}

#[test]
fn each_meaning_of_an_ambiguous_checksum_is_tried() {
    if !programs(&["b2sum", "openssl"]) {
        return;
    }
    for (list, after_damage) in [
        ("sha512sum a.tar", 3),
        ("b2sum a.tar", 3),
        ("openssl dgst -sha3-512 -r a.tar", 3),
        ("b2sum --tag a.tar", 1),
        ("openssl dgst -sha3-512 a.tar", 1),
    ] {
        let shell = Shell::new(&format!("{SITE}; {list} > checksums.txt"));
        let report = shell.lines(&format!("{VERIFY} a.tar --format jsonl --fail-on warning"));
        assert!(report[0].to_string().contains("same digest"), "{list}: {report:?}");
        assert_eq!(exit(&shell, &format!("{ROT}; {VERIFY} a.tar")), after_damage, "{list}");
    }

    for name in ["a.tar.b2", "a.tar.b2sum", "a.tar.blake2b", "B2SUMS", "BLAKE2SUMS"] {
        let shell = Shell::new(&format!("{SITE}; b2sum --tag a.tar > {name}"));
        assert_eq!(
            [exit(&shell, &format!("{VERIFY} .")), exit(&shell, &format!("{ROT}; {VERIFY} a.tar"))],
            [0, 1],
            "{name}"
        );
    }

    let shell = Shell::new(&format!("{SITE}; md5sum a.tar > a.tar.gz.md5; gzip -k a.tar"));
    shell.ok(&format!("{VERIFY} a.tar.gz --fail-on warning"));
    assert_eq!(exit(&shell, &format!("{ROT}; gzip -f a.tar; {VERIFY} a.tar.gz")), 3);
}

#[test]
fn an_unreadable_checksum_file_matters_if_it_is_the_only_one() {
    let shell = Shell::new(&format!("{SITE}; gzip -k a.tar; : > a.tar.sha256; : > a.tar.gz.sha256"));
    assert_eq!(exits_of_readers(&shell, "a.tar", ""), [3, 0, 0, 3, 3, 3]);
    assert_eq!(exits_of_readers(&shell, "a.tar", "--severity source/unproved=warning"), [0; 6]);
    assert_eq!(exits_of_readers(&shell, "a.tar.gz", ""), [0; 6]);
    shell.ok(&format!("echo \"SM3 (a.tar) = $(sha256sum < a.tar | cut -c-64)\" > a.tar.sha256; {VERIFY} a.tar"));
}

#[test]
fn a_damaged_member_is_only_faithful_inside_a_checksum() {
    let shell =
        Shell::new(&format!("mkdir site; seq 200000 | gzip > site/rows.gz; tar -cf a.tar site; {ROT}; gzip -k a.tar"));
    for (archive, expected) in [("a.tar", 3), ("a.tar.gz", 0)] {
        assert_eq!(exit(&shell, &format!("rm -rf out; veritar extract {archive} --to out")), expected);
        assert_eq!(exit(&shell, &format!("veritar cat {archive} site/rows.gz > member")), expected);
        shell.ok("tar -xOf a.tar site/rows.gz | cmp - member; cmp member out/site/rows.gz");
    }
}

#[test]
fn a_backup_with_a_sign_of_loss_is_published_and_replaces_no_ready_one() {
    let changed_in_same_second = "(cd site; sha256sum file* > SHA256SUMS; echo >> file1; touch -r SHA256SUMS file1)";
    for (mishap, code) in [(": > site/dump.sql", "content/empty-dump"), (changed_in_same_second, "checksum/differs")] {
        let shell = Shell::new(&format!("{SITE}; mkdir b"));
        let back_up = "veritar backup files site --to b --unencrypted --keep-last 1";
        let runs_with_archive = || {
            let receipts = shell.lines("for archive in b/*.zst; do tr -d '\\n' < $archive.manifest.json; echo; done");
            BTreeSet::from_iter(receipts.iter().map(|receipt| receipt["sequence"].as_u64().unwrap()))
        };
        shell.ok(&format!("{back_up}; {mishap}"));

        let option = format!("--severity {code}=info");
        for _ in 0..2 {
            let (exit, out, _) = shell.run(back_up);
            assert_eq!((exit, out.contains(&option)), (1, true), "{out}");
        }
        assert_eq!(runs_with_archive(), [1, 3].into());
        assert_eq!([exit(&shell, "veritar status b"), exit(&shell, "veritar audit b")], [1, 1]);

        shell.ok(&format!("{back_up} {option}; veritar status b"));
        assert_eq!(runs_with_archive(), [4].into());
    }
}

#[test]
fn only_a_file_that_says_it_is_a_dump_must_not_be_empty() {
    for (name, expected) in [
        ("backup.sql", 1),
        ("db/shop.dump", 1),
        ("db/20260114_backup_orders.sql", 0),
        ("tests/dump.sql", 0),
        ("seeds.sql", 0),
        ("backup.done", 0),
    ] {
        let shell = Shell::new(&format!("{SITE}; mkdir site/db site/tests; : > site/{name}; tar -czf a.tgz site"));
        assert_eq!(exit(&shell, &format!("{VERIFY} a.tgz")), expected, "{name}");
    }
}

#[test]
fn a_limit_that_stops_an_own_rule_is_inconclusive() {
    let rules = "[[capture]]\nid = \"taken\"\nseverity = \"info\"\npath = \"at-(?<taken>[0-9]+)\"\n";
    let shell = Shell::new(&format!("{SITE}; mkdir b; tar --mtime=@0 -czf undated.tgz site"));
    shell.write("age.toml", format!("archive.max-age = {{ limit = \"1d\", time = \"taken\" }}\n{rules}").as_bytes());
    assert_eq!(exit(&shell, "veritar verify undated.tgz --rules age.toml"), 3);
    shell.ok("veritar verify undated.tgz --rules age.toml --severity rule/age-unknown=warning");
}

#[test]
fn stripping_must_not_lose_a_file() {
    let shell = Shell::new(
        "mkdir -p a/d b/d; echo 1 > a/d/x; echo 2 > b/d/y; tar -cf apart.tar a b; echo 3 > b/d/x; tar -cf a.tar a b",
    );
    shell.ok("veritar extract apart.tar --strip-components 1 --to merged; test $(cat merged/d/* | wc -l) = 2");
    assert_eq!(exit(&shell, "veritar extract a.tar --strip-components 1 --to out"), 1);
    shell.ok("test ! -e out; veritar extract a.tar --strip-components 1 --to out --severity extract/left-out=warning");
    // A later version of the same path is no other file.
    shell.ok("tar -rf apart.tar a/d/x; veritar extract apart.tar --strip-components 1 --to updated");
}

#[test]
fn a_listing_that_lacks_lines_proves_no_absence() {
    let shell =
        Shell::new(&format!("{SITE}; veritar list a.tar --format jsonl --hash sha256 --archive-hash sha256 > whole"));
    let without_marks = r#"sed -E 's/,"(filtered|archive_members|ends_listing)":[a-z0-9]+//g' whole"#;
    for same in ["cat whole", "tac whole", without_marks] {
        shell.ok(&format!("{same} > saved; veritar diff saved a.tar"));
        assert_eq!(exit(&shell, "veritar find absent saved"), 1, "{same}");
    }
    for partial in ["head -n 5 whole", "grep -v file5 whole", "veritar list a.tar --format jsonl --only file1"] {
        shell.ok(&format!("{partial} > saved; veritar find file1 saved"));
        assert_eq!(exit(&shell, "veritar find file5 saved"), 3, "{partial}");
        assert_eq!(exit(&shell, "veritar diff saved saved"), 3, "{partial}");
    }

    assert_eq!(exit(&shell, "cat whole whole > saved; veritar diff saved a.tar"), 3);

    shell.ok("mkdir b; cp a.tar b/a-2026-01-01.tar; seq 9 > site/new; tar -cf b/a-2026-01-02.tar site");
    shell.ok("veritar list b --format jsonl > all; grep 2026-01-01.tar all > first");
    assert_eq!([exit(&shell, "veritar find absent all"), exit(&shell, "veritar find new first")], [1, 3]);
}

#[test]
fn a_nested_listing_has_the_history_of_its_archives() {
    let shell = Shell::new(
        "mkdir www b; echo a > www/index; echo b > www/old
        for day in 1 2 3; do [ $day != 3 ] || rm www/old; tar -czf www.tgz www; tar -cf b/a-2026-03-0$day.tar www.tgz; done
        veritar list b --nested --format jsonl --hash sha256 > all.jsonl",
    );
    for source in ["all.jsonl", "b --nested"] {
        let versions = shell.lines(&format!("veritar find old {source} --format jsonl"));
        assert_eq!(versions.last().unwrap()["removed_in"], "b/a-2026-03-03.tar", "{source}");
    }
}

#[test]
fn show_says_that_its_figures_are_partial() {
    let shell = Shell::new(&format!("{SITE}; head -c 100000 a.tar > half.tar"));
    let rows = |archive: &str| {
        let (_, out, _) = shell.run(&format!("veritar show {archive}"));
        out.lines().filter(|line| line.contains("in the readable part")).count()
    };
    assert_eq!((rows("a.tar"), rows("half.tar") >= 3), (0, true));
}

#[test]
fn the_only_file_under_a_wrong_checksum_is_damaged() {
    let shell = Shell::new(
        "{ printf 'QFI\\373\\0\\0\\0\\3'; head -c 300000 /dev/urandom; } | gzip > vm.qcow2.gz
        printf 'sixteen new byte' | dd of=vm.qcow2.gz bs=1 seek=250000 conv=notrunc status=none",
    );
    assert_eq!(exit(&shell, "veritar extract --salvage vm.qcow2.gz --to out"), 1);
    shell.ok("grep ^damaged out/VERITAR-MEMBERS.txt; test ! -e out/vm.qcow2");
}

const DUMP_HEAD: &str = "--\n-- PostgreSQL database dump\n--\n\nSET statement_timeout = 0;\n";
const DUMP_TABLE: &str = "CREATE TABLE public.orders (id integer);\nCOPY public.orders (id) FROM stdin;\n1\n\\.\n";
const DUMP_END: &str = "--\n-- PostgreSQL database dump complete\n--\n\n";

#[test]
fn an_audit_needs_a_table_in_one_of_its_dumps() {
    let shell = Shell::new("mkdir b");
    shell.write("b/postgres.sql", [DUMP_HEAD, DUMP_END].concat().as_bytes());
    let (code, out, _) = shell.run("veritar audit b");
    assert_eq!((code, out.contains("audit/no-table")), (3, true), "{out}");
    shell.ok("veritar audit b --severity audit/no-table=info");
    shell.write("b/shop.sql", [DUMP_HEAD, DUMP_TABLE, DUMP_END].concat().as_bytes());
    shell.ok("veritar audit b");
}

#[test]
fn a_restore_script_has_no_shell_command() {
    let mysql = [
        "-- MySQL dump 10.13  Distrib 8.0.36, for Linux (x86_64)\n--\n-- Host: db    Database: shop\n",
        "CREATE TABLE `orders` (`id` int);\nINSERT INTO `orders` VALUES (1);\n",
        "-- Dump completed on 2026-03-01  2:00:00\n",
    ];
    let postgres = [DUMP_HEAD, DUMP_TABLE, DUMP_END];
    let shell = Shell::new("");
    for ([head, table, end], command) in [
        (postgres, "\\! touch marker"),
        (postgres, "\\o | touch marker"),
        (postgres, "COPY public.orders TO PROGRAM 'touch marker';"),
        (mysql, "SELECT 1 \\! touch marker\n;"),
        (mysql, "system touch marker"),
    ] {
        shell.write("shop.sql", format!("{head}{table}{command}\nSELECT 'after';\n{end}").as_bytes());
        let (code, script, warning) = shell.run("veritar restore-script shop.sql");
        assert_eq!((code, script.contains("marker"), script.contains("SELECT 'after';")), (0, false, true), "{script}");
        let offset = head.len() + table.len() + command.find('\\').unwrap_or(0);
        assert!(warning.contains(&format!("at byte {offset}")), "{command}: {warning}");
    }
}

#[test]
fn the_steps_restore_a_setuid_program() {
    let shell =
        Shell::new(&format!("{SITE}; mkdir b plain; cp a.tar plain; chmod 4755 site/file1; tar -cf b/a.tar site"));
    let step = |directory: &str| {
        let report = shell.ok(&format!("veritar audit {directory} --format json"));
        let report: serde_json::Value = serde_json::from_str(&report).unwrap();
        report["series"][0]["steps"][0]["command"].as_str().unwrap().to_owned()
    };
    assert!(!step("plain").contains("--keep-privileges"));
    shell.ok(&format!("{}; test -u restored-a/site/file1", step("b")));
}

#[test]
fn a_lone_increment_is_not_rehearsed() {
    let shell = Shell::new(&format!(
        "{SITE}; tar -g state -cf full.tar site; sleep 0.1; echo >> site/file1; tar -g state -cf more.tar site"
    ));
    let rehearse = |archive: &str| exit(&shell, &format!("veritar rehearse {archive} --work-dir ."));
    assert_eq!([rehearse("full.tar"), rehearse("more.tar")], [0, 3]);
}

#[test]
fn a_limit_does_not_turn_a_repair_into_salvaging() {
    if !programs(&["par2"]) {
        return;
    }
    let shell = Shell::new(
        "head -c 3000000 /dev/zero > image; seq 900 > a; tar -cf a.tar a image; par2 c -q -q -r2 -b100 a.tar; truncate -s 100000 a.tar",
    );
    assert_eq!(exit(&shell, "veritar repair a.tar --to new.tar --limit par2-growth-bytes=1000"), 3);
    shell.ok("test ! -e new.tar; veritar repair a.tar --to new.tar; tar -df new.tar");
}
