//! Healthy applications, dumps of unknown writers and exports must pass, and their truncated forms must not.

use support::random::Random;
use support::shell::Shell;
use support::{by_tier, program, programs};

const VERIFY: &str = "veritar verify --allow-unknown";
const SITE: &str = "mkdir -p site; seq 3000 > site/index.php";
const HEADER: &str = r"printf -- '-- MySQL dump 10.13\n\nCREATE TABLE t (x int);\n'";

fn exit_as_member(shell: &Shell) -> i32 {
    shell.run(&format!("tar -cf a.tar site; {VERIFY} a.tar")).0
}

/// `sqlite3` says whether the text is complete. The same rows are then written with MySQL's escapes.
#[test]
fn sql_of_an_unknown_writer_fails_exactly_if_it_ends_inside_a_row() {
    if !program("sqlite3") {
        return;
    }
    let shell = Shell::new(SITE);
    for seed in 0..by_tier(2, 100) {
        let mut random = Random::new(seed);
        let pieces = ["it's", "\\", ";", "--", "#", "/*", "\"", ");", "\n", "$$", "a b"];
        let mut value = || (0..4).map(|_| pieces[random.below(pieces.len())]).collect::<String>();
        let values: Vec<String> = (0..20).map(|_| value()).collect();
        for is_mysql in [false, true] {
            let row = |value: &String| match is_mysql {
                true => format!("insert into t values ('{}');\n", value.replace('\\', "\\\\").replace('\'', "\\'")),
                false => format!("insert into t values ('{}');\n", value.replace('\'', "''")),
            };
            let sql =
                format!("/*\n Shop's data\n*/\ncreate table t (x);\n{}", values.iter().map(row).collect::<String>());
            for (cut, expected) in [(0, 0), (3 + random.below(6), 1)] {
                shell.ok(&format!("head -c -{cut} > site/db.sql <<'END'\n{sql}END"));
                assert!(is_mysql || shell.run("sqlite3 -bail :memory: < site/db.sql").0 == expected);
                assert_eq!(shell.run(&format!("{VERIFY} site/db.sql")).0, expected, "{cut}: {sql}");
                shell.ok(if seed % 2 == 0 { "gzip site/db.sql" } else { ":" });
                assert_eq!(exit_as_member(&shell), expected, "{cut}: {sql}");
                shell.ok("rm site/db.*");
            }
        }
    }
}

#[test]
fn only_evidence_excuses_a_member() {
    if !program("sqlite3") {
        return;
    }
    let row = "echo 'INSERT INTO t VALUES (1);'";
    let scripts = "echo 'ALTER TABLE t ADD y int;' | tee {1..9}.sql";
    let dump = "sqlite3 :memory: 'CREATE TABLE t AS SELECT 1' .dump";
    for (script, expected) in [
        (format!("mkdir install; {HEADER} > install/gallery.sql"), 0),
        (format!("{HEADER} | gzip > old.sql.gz; touch -d 2015-01-01 old.sql.gz"), 0),
        (format!("({HEADER}; {row}) > create.sql; {scripts}"), 0),
        (format!("{HEADER} > db.sql"), 1),
        (format!("({HEADER}; {row}) > db.sql; {scripts}; touch -d 2015-01-01 db.sql"), 1),
        (format!("mkdir install; ({HEADER}; {row}) | head -c -4 > install/schema.sql"), 1),
        (format!("mkdir backups; {HEADER} > backups/before-upgrade.sql"), 1),
        (format!("mkdir pre-upgrade; {HEADER} > pre-upgrade/shop.sql"), 1),
        (format!("mkdir example.com; {HEADER} > example.com/db.sql"), 1),
        (format!("{HEADER} | head -n 1 > test.sql; touch -d 2015-01-01 test.sql"), 1),
        (format!("(echo '<b>Warning</b>: x'; {dump} | tail -n +3 | head -c -12) > db.sql"), 1),
        (format!("{dump} | tail -n +3 | iconv -t UTF-16 > db.sql"), 0),
        (format!("{dump} | tail -n +3 | head -c -12 | iconv -t UTF-16 > db.sql"), 1),
        (r#"mkdir log; seq -f '{"n":%g}' 999 | head -c -3 > log/app-2030-01-01.json"#.to_owned(), 0),
        ("tar -cz index.php > x; head -c 900 x > theme.tar.gz.part".to_owned(), 0),
        ("echo 'version https://git-lfs.github.com/spec/v1' > model.tar.gz".to_owned(), 0),
        (format!("{dump} | head -n -1 > db.sql.part"), 1),
        (format!("{dump} | tee db.sql | head -n -1 > db.sql.part"), 0),
        ("sqlite3 ../x 'CREATE TABLE t (x)'; echo 'Defaulted container db' | cat - ../x > app.db".to_owned(), 1),
    ] {
        assert_eq!(exit_as_member(&Shell::new(&format!("{SITE}; cd site; {script}"))), expected, "{script}");
    }
}

#[test]
fn dumps_of_an_unknown_writer_form_a_series_with_a_census() {
    if !program("sqlite3") {
        return;
    }
    let shell = Shell::new(
        r#"mkdir b; rows() { echo "CREATE TABLE $1 (x);"; sqlite3 :memory: ".mode insert $1" "SELECT value FROM generate_series(1, $2)"; }
        (rows orders 900; rows users 50) | tee b/shop-2030-01-0{1,2}.sql > b/shop-2030-01-03.sql
        rows orders 900 > b/shop-2030-01-04.sql"#,
    );
    let report = shell.ok("veritar audit b --at 2030-01-04T12:00:00Z");
    assert!(report.contains("warning[loss/table] the table users"), "{report}");
}

#[test]
fn exports_pass_unless_they_are_truncated() {
    if !programs(&["sqlite3", "xmllint"]) {
        return;
    }
    let query = r#""SELECT value, 'a \"}],<b>' AS text FROM generate_series(1, 400)""#;
    let shell = Shell::new(&format!(
        "sqlite3 -json :memory: {query} > a.json; sqlite3 -csv -header :memory: {query} > a.csv
        (echo '<rows><!-- > <x> --><!--> <x> --><![CDATA[<y>]]><z a=\"/>\"/>'; sqlite3 -html :memory: {query}; echo '</rows>') | xmllint - > a.xml"
    ));
    for suffix in ["json", "csv", "xml"] {
        shell.ok(&format!("{VERIFY} a.{suffix}; head -c -4 a.{suffix} | gzip > cut.{suffix}.gz"));
        let (exit, report, _) = shell.run(&format!("{VERIFY} cut.{suffix}.gz"));
        assert!(exit == 1 && report.contains("export/truncated"), "{report}");
    }
    assert_eq!(shell.run(&format!(r#"echo '{{"error":"denied"}}' > b.json; {VERIFY} b.json"#)).0, 1);
}

#[test]
fn a_search_finds_published_exports_and_truncated_rows() {
    let shell = Shell::new(r#"mkdir b c; seq -f '{"n":%g}' 999 > export; tar -cf c/a.tar export"#);
    shell.ok("veritar backup command --name shop --to b --unencrypted -- cat export; veritar verify b");
    shell.ok(&format!("seq -f 'INSERT INTO t VALUES (%g);' 99 > c/shop.sql; {VERIFY} c; truncate -s -4 c/shop.sql"));
    assert_eq!(shell.run(&format!("{VERIFY} c")).0, 1);
    let error = r#"echo "{\"status\":500,\"error\":\"x\",\"trace\":\"$(seq -s, 2000)\"}" > export.json"#;
    assert_eq!(shell.run(&format!("{error}; {VERIFY} export.json")).0, 1);
    assert!(shell.ok(&format!("tar -c export* | {VERIFY} -")).contains("warning[content/"));
}

#[test]
fn values_of_generated_columns_are_only_a_problem_for_mysql() {
    let shell = Shell::new(SITE);
    for (server, fails) in [("8.0.36", true), ("11.4.2-MariaDB", false)] {
        let (code, report, _) = shell.run(&format!(
            "printf -- '-- MariaDB dump 10.19\\n-- Server version {server}\\nCREATE TABLE `t` (\\n  `x` int GENERATED \
             ALWAYS AS (1) STORED\\n);\\nINSERT INTO `t` VALUES (1);\\n-- Dump completed\\n' | veritar verify -"
        ));
        assert_eq!((code, report.contains("dump/generated-values")), (fails.into(), fails), "{report}");
    }
}

#[test]
fn limits_admit_disk_images_and_large_records() {
    if !program("zstd") {
        return;
    }
    let shell = Shell::new(&format!("{SITE}; tar -b 300 -cf a.tar site; seq 99999 > disk; truncate -s 20M disk"));
    shell.ok(&format!("{VERIFY} a.tar; tar -c disk | zstd | {VERIFY} --limit ratio-after-bytes=100K -"));
}

#[test]
#[ignore = "nightly: downloads packages"]
fn web_applications_of_debian_pass() {
    if !programs(&["apt-get", "dpkg-deb"]) {
        return;
    }
    let shell = Shell::new("apt-get download -qq mediawiki zoneminder roundcube-core phpmyadmin cacti wordpress");
    shell.ok(&format!("for package in *.deb; do dpkg-deb --fsys-tarfile $package | {VERIFY} -; done"));
}
