//! Backups that are intact, but lack a database, table or directory. `sqlite3` and GNU tar write them.

use serde_json::Value;
use support::databases::{MARIADB, POSTGRES, SHOP, has_postgres};
use support::random::Random;
use support::shell::Shell;
use support::{by_tier, program, programs, sampled};
use veritar_core::{TableSize, TableSizes};
use veritar_history::{Baseline, CensusTaker, DatabaseSize, ItemChoices, Sighting};

use super::{AUDIT, audit, json_of};

/// Creates the directory `site`.
const SITE: &str = r#"mkdir -p b site/{app,uploads,cache}; seq 30000 > site/app/code
    seq 50 | tee site/uploads/{1..20}.jpg > site/app/index; seq 30000 | tee site/cache/{1..4} > site/cache/5
    table() { sqlite3 "$1" "PRAGMA synchronous=OFF; CREATE TABLE $2 AS SELECT value FROM generate_series(1, $3)"; }
    table site/shop.db orders 300; table site/shop.db customers 40; table site/shop.db sessions 90
    table wiki.db pages 200; table wiki.db authors 9; sqlite3 wiki.db .dump | gzip > site/wiki-2030-01-01.sql.gz"#;

fn lost_names(losses: &Value) -> Vec<&str> {
    losses.as_array().into_iter().flatten().map(|loss| loss["name"].as_str().unwrap()).collect()
}

#[test]
fn an_audit_names_what_was_lost_and_nothing_else() {
    if !program("sqlite3") {
        return;
    }
    let dump_again = "sqlite3 wiki.db 'DELETE FROM authors' .dump > site/wiki-2030-01-03.sql; rm site/*.gz";
    let cases = [
        ("rm site/shop.db", Some("site/shop.db"), 1),
        (
            "sqlite3 wiki.db 'DELETE FROM pages; DELETE FROM authors' .dump | gzip > site/*.gz",
            Some("site/wiki-*.sql"),
            1,
        ),
        ("sqlite3 site/shop.db 'DROP TABLE customers'", Some("site/shop.db/customers"), 0),
        (dump_again, Some("site/wiki-*.sql/authors"), 0),
        ("rm site/uploads/*", Some("site/uploads"), 1),
        ("rm -r site/uploads", Some("site/uploads"), 0),
        ("rm site/uploads/*; mkdir site/app/new; seq 50 | tee site/app/new/{1..20}.php", Some("site/uploads"), 1),
        (": > site/wiki-2030-01-03.sql", Some("site/wiki-*.sql"), 1),
        ("rm site/cache/*; sqlite3 site/shop.db 'DELETE FROM sessions'", None, 0),
        ("sqlite3 site/shop.db 'ALTER TABLE customers RENAME TO clients'", None, 0),
        ("mv site/uploads site/app/media; mv site/shop.db site/app", None, 0),
    ];
    for ((change, lost, expected_exit), tar) in
        sampled(5, cases.into_iter().flat_map(|case| [(case, "tar"), (case, "tar -g state")]))
    {
        let nights = |days| {
            format!("for day in {days}; do sleep 0.01; {tar} -cf b/site-2030-01-0$day.tar site; sleep 0.01; done")
        };
        let shell = Shell::new(&format!("{SITE}; {}; {change}; {}", nights("1 2"), nights("3 4")));
        let (exit, report) = audit(&shell, "");
        let series = &report["series"][0];
        assert_eq!((exit, lost_names(&series["lost_items"])), (expected_exit, Vec::from_iter(lost)), "{tar}: {change}");

        if lost.is_some() && tar == "tar" {
            let step = series["steps"].as_array().unwrap().iter().nth_back(1).unwrap()["command"].as_str().unwrap();
            shell.ok(&format!("{step}\ntar -C recovered-* -df b/site-2030-01-02.tar"));
            let text = shell.run(&format!("{AUDIT} --quiet")).1;
            let option = text.split('`').find(|quoted| quoted.starts_with("--accept-loss")).unwrap();
            // An empty dump shows that its command still fails, so it has a warning of its own.
            let skip = if change.starts_with(": >") { "--skip-content '*.sql'" } else { "" };
            assert_eq!(shell.ok(&format!("{AUDIT} --quiet {option} {skip}")), "");
            let verified = shell.ok("veritar verify --allow-unknown b/*4.tar --previous b/*2.tar");
            assert!(verified.contains("warning[loss/"), "{verified}");
        }
    }
}

#[test]
fn stored_results_remember_a_loss_and_unread_members_are_none() {
    if !program("sqlite3") {
        return;
    }
    let shell = Shell::new(&format!(
        "{SITE}; tar -cf b/site-2030-01-03.tar site; {AUDIT} --results r; mv b/* b/site-2030-01-04.tar"
    ));
    assert_eq!(shell.ok(&format!("{AUDIT} --results r --quiet --skip-content '*.db'")), "");
    shell.ok("tar --exclude=*.db --exclude=cache -cf b/site-2030-01-04.tar site");
    let (exit, report) = audit(&shell, "--results r --watch-item site/cache");
    let findings = report["series"][0]["findings"].to_string();
    assert!(findings.contains("loss/database") && findings.contains("loss/directory"), "{findings}");
    assert_eq!((exit, lost_names(&report["series"][0]["lost_items"])), (1, vec!["site/shop.db", "site/cache"]));
}

#[test]
fn a_mistyped_watched_item_is_reported() {
    let shell = Shell::new(
        "mkdir -p b site/cache; seq 9 | tee site/ledger site/cache/{a,b,c}; tar -cf b/site-2030-01-04.tar ./site",
    );
    let is_reported = |options: &str| shell.ok(&format!("{AUDIT} {options} 2>&1")).contains("matches nothing");
    for name in ["site/ledger", "./site/ledger", "/site/ledger", "site/cache/", "site", "."] {
        assert!(!is_reported(&format!("--watch-item {name}")), "{name} is in the backup");
    }
    for name in ["ledger", "site/legder"] {
        assert!(is_reported(&format!("--watch-item site/cache --watch-item {name}")), "{name} is not in the backup");
    }
    assert!(!is_reported("--watch-item ledger --quiet"));
}

#[test]
fn an_encrypted_series_keeps_the_last_copy_without_naming_it() {
    if !program("sqlite3") {
        return;
    }
    let backup = "veritar backup command --name app --path site --to b --passphrase-file key --keep-last 1";
    let shell = Shell::new(&format!("{SITE}; (umask 077; echo example-secret > key); {backup}"));
    shell.ok("sqlite3 site/shop.db 'DROP TABLE customers'");
    for expected in [1, 0] {
        shell.ok(backup);
        let receipt: Value = serde_json::from_str(&shell.ok("cat $(ls -t b/*.manifest.json | sed -n 1p)")).unwrap();
        assert_eq!(receipt["new_warnings"].to_string().matches("loss/table").count(), expected);
    }
    let archives = || shell.ok("ls b/*.gpg").lines().count();
    assert_eq!((archives(), shell.run("grep -E 'customers|orders|uploads' b/*.json").0), (2, 1));
    assert_eq!(shell.ok("veritar status b").matches("one table with 40 rows is missing").count(), 1);
    let audited = || json_of(&shell, "veritar audit b --passphrase-file key").1["series"][0]["lost_items"].take();
    assert_eq!(lost_names(&audited()), ["shop.db/customers"]);

    shell.ok(&format!("{backup} --accept-loss shop.db/customers"));
    assert_eq!((archives(), audited()), (1, Value::Null));
}

#[test]
fn retention_keeps_eight_archives_for_directories_and_announces_the_next_to_go() {
    let backup = "veritar backup command --name app --path site --to b --unencrypted --keep-last 1 2>&1";
    let shell = Shell::new(
        "mkdir -p b site/d{1..9}; seq 9999 > site/data; for n in {1..9}; do seq $n | tee site/d$n/${n}{a,b,c}; done",
    );
    shell.ok(backup);
    let first = shell.ok("cd b; ls *.tar");
    for lost in 1..=9 {
        let output = shell.ok(&format!("rm -r site/d{lost}; {backup}"));
        assert_eq!(output.contains(&format!("{} is no longer kept", first.trim())), lost >= 8, "{output}");
        assert_eq!(shell.ok("ls b/*.tar").lines().count(), 1 + lost.min(8));
    }
}

#[test]
fn receipts_without_a_census_do_not_cost_the_last_copy() {
    if !programs(&["sqlite3", "python3"]) {
        return;
    }
    let backup = "veritar backup command --name app --path site --to b --unencrypted";
    let forget = r#"python3 -c 'import json, sys
receipt = json.load(open(sys.argv[1])); del receipt["baseline"]; json.dump(receipt, open(sys.argv[1], "w"))
' $(ls -t b/*.manifest.json | sed -n 1p)"#;
    let shell = Shell::new(&format!("{SITE}; {backup}; {forget}; rm -r site/uploads"));
    let first = shell.ok("ls b/*.tar");
    let prune = "veritar prune b --keep-last 1";
    for step in [format!("{backup} --keep-last 1"), format!("{backup}; {forget}; {prune}; {prune}")] {
        shell.ok(&step);
        assert!(shell.ok("ls b/*.tar").contains(&first), "{step}");
    }
}

#[test]
fn packed_repositories_and_purged_junk_are_no_losses() {
    if !program("git") {
        return;
    }
    let shell = Shell::new(
        "mkdir -p b site/mail/.Junk/cur; seq 300000 | split -l 9000 - site/mail/read; seq 999 | tee site/mail/.Junk/cur/{1..15} > log
         git init -q work; git init -q --bare site/app.git
         for n in {1..12}; do
             seq $n 5000 > work/code; git -C work add code
             git -C work -c user.name=test -c user.email=test@example.org commit -qm $n
             git -C work push -q ../site/app.git HEAD:refs/tags/build$n
         done",
    );
    let backup = "veritar backup files site --to b --unencrypted --keep-last 1 -q 2>&1";
    for change in ["true", "true", "true", "git -C site/app.git gc -q --prune=now", "rm site/mail/.Junk/cur/*"] {
        assert_eq!(shell.ok(&format!("{change}; {backup}; veritar audit b -q 2>&1")), "", "{change}");
        assert_eq!(shell.ok("ls b/*.zst").lines().count(), 1, "{change}");
    }
    assert!(shell.ok(&format!("rm -r site/app.git/objects; {backup}")).contains("app.git/objects"));
}

#[test]
fn prune_says_that_an_unknown_level_stops_it() {
    let backup = "veritar backup command --name app --to b --unencrypted";
    let shell = Shell::new(&format!("mkdir b app; seq 99 > app/data; echo tar -c app > job; {backup} -- sh job"));
    shell.ok(&format!("{backup} -- sh job"));
    shell.fails("veritar prune b --keep-last 1 -q >&2", 4, &["1 expired archive was not deleted", "--level full"]);

    assert_eq!(shell.ok(&format!("{backup} -q --level full -- sh job; veritar prune b --keep-last 1 -q 2>&1")), "");
    assert_eq!(shell.ok("ls b/*.json").lines().count(), 1);
}

#[test]
fn a_few_new_files_do_not_end_a_loss() {
    if !program("sqlite3") {
        return;
    }
    let backup = "veritar backup command --name app --path site --to b --unencrypted --keep-last 1";
    let shell = Shell::new(&format!("{SITE}; {backup}; mv site/uploads away; {backup}; mkdir site/uploads"));
    for (change, archives) in [("seq 9 | tee site/uploads/new{1..5}", 2), ("mv away/* site/uploads", 1)] {
        shell.ok(&format!("{change}; {backup}"));
        assert_eq!(shell.ok("ls b/*.tar").lines().count(), archives, "{change}");
    }
}

/// New items push others out of the census, which must not count as a loss.
#[test]
fn a_full_census_is_bounded_and_reports_only_true_losses() {
    let mut random = Random::new(1);
    let mut baseline = Baseline::default();
    let mut lost = Vec::new();
    let step = by_tier(400, 20_000);
    for night in 1..=4 {
        lost.extend((0..step / 10).map(|_| format!("t{}", random.below(step))));
        let names = (0..night * step).map(|number| format!("t{number}")).filter(|name| !lost.contains(name));
        let (mut taker, mut tables) = (CensusTaker::default(), TableSizes::default());
        for (name, size) in names.zip(1..) {
            (0..3).for_each(|file| taker.add_file(format!("{name}/{name}-{file}").as_bytes(), size));
            tables.add(TableSize { rows: Some(size), ..TableSize::named(b"", name.as_bytes()) });
        }
        taker.add_content(
            b"db.sql",
            0,
            &DatabaseSize { tables: &tables, bytes: 9, is_live_file: false }.census().0,
            [0, 9],
        );
        let (census, _) = taker.finish();
        assert!(census.items.len() <= 16_384 + 65_536 + 2);
        baseline.add(&census, Sighting::default(), &ItemChoices::default());
    }
    assert!(!baseline.losses.is_empty());
    for loss in &baseline.losses {
        assert!(lost.iter().any(|name| name == loss.name.trim_start_matches("db.sql/")), "{loss:?}");
    }
}

/// Runs `dump` before and after `change`, and returns the names that each series has lost.
fn lost_on_server(server: &str, dump: &str, change: &str) -> Vec<String> {
    let night = |day| format!("mkdir -p b/2030-01-0{day}; (cd b/2030-01-0{day}; {dump})");
    let shell = Shell::new(&format!("{server}\n{}; {change}; {}", night(3), night(4)));
    let report = audit(&shell, "").1;
    let describe = |series: &Value| {
        format!("{}: {}", series["name"].as_str().unwrap(), lost_names(&series["lost_items"]).join(" "))
    };
    report["series"].as_array().unwrap().iter().map(describe).collect()
}

#[test]
#[ignore = "nightly: starts a PostgreSQL server"]
fn lost_tables_are_found_in_all_formats_of_postgres() {
    if !has_postgres() {
        return;
    }
    let tables = r#"psql -q shop -c 'create table "Users" as select generate_series(1, 99)'; createdb -T shop wiki"#;
    let dump = "pg_dumpall > all.sql; pg_dump -Fc shop > custom.dump; pg_dump -Fd shop -f directory; tar -cf site.tar custom.dump
        pg_dump --inserts shop > inserts.sql; pg_dump shop | gzip > plain.sql.gz; pg_dump -Ft shop > tarred.tar";
    let lost =
        lost_on_server(&format!("{POSTGRES}{tables}"), dump, r#"psql -q shop -c 'truncate "Users"'; dropdb wiki"#);
    let expected = [
        "all.sql: wiki shop/Users",
        "custom.dump: Users",
        "directory: Users",
        "inserts.sql: Users",
        "plain.sql.gz: Users",
        "site: custom.dump/Users",
        "tarred: Users",
    ];
    assert_eq!(lost, expected);
}

#[test]
#[ignore = "nightly: starts a MariaDB server"]
fn lost_tables_are_found_in_dumps_of_mariadb() {
    if !program("mariadb-install-db") {
        return;
    }
    let tables = "mariadb shop -e 'create table `my users` select * from seq_1_to_999; create database wiki; create table wiki.pages select 1 x'";
    let dump = "mariadb-dump -A > all.sql; mariadb-dump shop > one.sql; mariadb-dump -c --skip-extended-insert shop > rows.sql";
    let lost = lost_on_server(
        &format!("{MARIADB}{SHOP}{tables}"),
        dump,
        "mariadb shop -e 'delete from `my users` where seq > 9; drop database wiki'",
    );
    assert_eq!(lost, ["all.sql: wiki shop/my users", "one.sql: my users", "rows.sql: my users"]);
}

/// The files in `.git` are not counted, because Git packs them. An increment does not show their size.
#[test]
fn an_unchanged_git_repository_is_not_lost_in_an_increment() {
    let shell = Shell::new(
        "mkdir -p b site/.git/objects; seq 9000 | tee site/.git/objects/{1..20} > site/code
         for day in 1 2 3 4; do
             [ $day != 2 ] || rm state
             echo $day >> site/code; sleep 0.02; tar -g state -cf b/site-2030-01-0$day.tar site; sleep 0.02
         done",
    );
    let (exit, report) = audit(&shell, "");
    assert_eq!((exit, lost_names(&report["series"][0]["lost_items"])), (0, vec![]));
}
