//! A top directory with a date or a random name is the same in every backup.

use support::shell::Shell;

const DATED: [&str; 5] = ["s-2026-01-01", "s-2026-01-02", "s-2026-01-03", "s-2026-01-04", "s-2026-01-05"];
const RANDOM: [&str; 5] = ["tmp.tgQuRNkz41", "tmp.PJjAd7Kakx", "tmp.MEsPwwknzz", "tmp.yBa0JxqLeT", "tmp.HnVcoZtr9q"];

/// Makes five backups. `change` runs before the last one.
fn nights(tops: [&str; 5], change: &str) -> Shell {
    let shell = Shell::new(
        "mkdir -p b site/uploads etc; seq 9000 > site/code; seq 9 | tee site/app.conf site/uploads/{a..f} etc/{u..z}",
    );
    for (day, top) in (1..).zip(tops) {
        shell.ok(&format!(
            "{}
            mkdir tmp; cp -a site tmp/{top}; tar -cf tmp/{top}/etc-2026-01-0{day}.tar etc
            tar -czf b/site-2026-01-0{day}.tgz tmp/{top}; rm -r tmp",
            if day == 5 { change } else { "" }
        ));
    }
    shell
}

#[test]
fn find_follows_a_file() {
    for tops in [DATED, RANDOM] {
        let shell = nights(tops, "echo more | tee -a site/app.conf etc/z; rm site/code");
        for pattern in ["app.conf", "z --nested", "app.conf --results r", "app.conf --results r"] {
            let found = shell.lines(&format!("veritar find {pattern} b --format jsonl"));
            assert_eq!(
                Vec::from_iter(found.iter().map(|hit| &hit["change"])),
                ["first", "same", "same", "same", "changed"]
            );
            assert!(found.iter().all(|hit| hit["removed_in"].is_null()));
        }
        assert_eq!(shell.ok("veritar find code b | grep removed | tr -s ' '"), " removed b/site-2026-01-05.tgz\n");
    }
}

#[test]
fn diff_offers_to_compare_below_it() {
    for tops in [DATED, RANDOM] {
        let shell = nights(tops, "echo more >> site/app.conf");
        shell.fails("veritar diff b/*0[12].tgz", 1, &["--strip-components 2"]);
        shell.ok("veritar diff b/*0[12].tgz --strip-components 2 --exclude '*.tar'");
        assert!(shell.fails("veritar diff b/*0[45].tgz --strip-components 2", 1, &[]).contains(" app.conf"));
        shell.fails("veritar diff b/*0[45].tgz --strip-components 3", 2, &["use fewer"]);
    }
}

#[test]
fn an_audit_reports_only_true_losses() {
    let audit = "veritar audit b --at 2026-01-05T12:00:00Z -q 2>&1";
    for tops in [DATED, RANDOM] {
        assert_eq!(nights(tops, "").ok(audit), "");
        for lost in ["uploads", "app.conf"] {
            let report = nights(tops, &format!("rm -r site/{lost}")).ok(audit);
            assert!(report.contains(&format!("*/{lost} is missing")), "{tops:?}: {report}");
        }
    }
}
