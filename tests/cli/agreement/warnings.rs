//! The kind of a finding decides where it is shown.

use support::shell::Shell;
use support::{corpus, program};

use super::site;

const TABLE: &str = "CREATE TABLE public.orders (\n    id integer\n);\n\n";
const ROWS: &str = "COPY public.orders (id) FROM stdin;\n1\n2\n\\.\n\n";

fn dump(statements: &str) -> Vec<u8> {
    let start = "--\n-- PostgreSQL database dump\n--\n\nSET statement_timeout = 0;\n\n";
    format!("{start}{statements}--\n-- PostgreSQL database dump complete\n--\n\n").into_bytes()
}

/// Returns what a quiet verification prints for archives that pass.
#[track_caller]
fn quiet(shell: &Shell, arguments: &str) -> String {
    let (exit, out, error) = shell.run(&format!("veritar verify -q --allow-unknown {arguments}"));
    assert_eq!((exit, &*out), (0, ""), "{error}");
    error
}

#[test]
fn rows_need_their_definitions() {
    let shell = site();
    shell.write("whole.sql", &dump(&[TABLE, ROWS].concat()));
    shell.write("site/rows.sql", &dump(ROWS));
    shell.write("extension.sql", &dump(&format!("CREATE EXTENSION postgis;\n\n{ROWS}")));
    shell.write("schema.sql", &dump(TABLE));
    shell.ok("cp site/rows.sql .; tar -cf plain.tar site; gzip site/rows.sql; tar -cf packed.tar site");
    for archive in ["rows.sql", "site/rows.sql.gz", "plain.tar", "packed.tar"] {
        assert!(quiet(&shell, archive).contains("dump/no-definitions"), "{archive}");
    }
    shell.write("other.sql", &dump(&[TABLE, ROWS].concat().replace("orders", "users")));
    shell.ok("tar -cf both.tar site schema.sql; tar -cf unrelated.tar site other.sql");
    assert!(quiet(&shell, "unrelated.tar").contains("dump/no-definitions"));
    assert_eq!(quiet(&shell, "both.tar whole.sql extension.sql"), "");
    assert!(!quiet(&shell, "rows.sql schema.sql").contains("dump/no-definitions"));
}

#[test]
fn the_maintenance_database_is_only_alarming_alone() {
    let shell = site();
    shell.write("postgres_2026-01-01.sql", &dump(""));
    shell.write("shop_2026-01-01.sql", &dump(&[TABLE, ROWS].concat()));
    assert!(quiet(&shell, "postgres*").contains("dump/no-table"));
    assert_eq!(quiet(&shell, "*.sql"), "");
}

#[test]
fn a_lone_sqlite_database_needs_rows() {
    if !program("sqlite3") {
        return;
    }
    let shell = site();
    shell.ok("sqlite3 a.db 'create table t (x)'; gzip -k a.db; tar -cf lone.tar a.db; tar -cf site.tar a.db site");
    for archive in ["a.db", "a.db.gz", "lone.tar"] {
        assert!(quiet(&shell, archive).contains("dump/no-rows"), "{archive}");
    }
    shell.ok("sqlite3 a.db 'insert into t values (1)'");
    assert_eq!(quiet(&shell, "a.db site.tar"), "");
}

#[test]
fn quiet_runs_omit_what_the_user_has_lowered() {
    let shell = site();
    shell.write("site/shop.sql", &dump(&[TABLE, ROWS].concat())[..150]);
    shell.ok("tar -czf a.tgz site");
    shell.fails("veritar verify -q --allow-unknown a.tgz", 1, &[]);
    shell.fails("veritar cat a.tgz site/shop.sql", 0, &["sql/truncated-dump"]);
    let lowered = "a.tgz --severity sql/truncated-dump=warning";
    assert_eq!(quiet(&shell, lowered), "");
    assert_eq!(shell.ok(&format!("veritar audit -q {lowered}")), "");
}

#[test]
fn quiet_runs_name_a_member_with_a_wrong_checksum() {
    let shell = site();
    shell.ok("(cd site; sha256sum file1 > file1.sha256); echo more >> site/file1; tar -czf a.tgz site");
    assert!(quiet(&shell, "a.tgz").contains("checksum/differs: site/file1"));
    let report = shell.lines("veritar verify --allow-unknown --format jsonl a.tgz");
    assert_eq!(report[0]["findings"][0]["kind"], "damaged");
}

#[test]
fn summaries_name_the_place_of_a_missing_key() {
    let sample = corpus().join("good/ucp-mke-3.4.5.tar");
    let shell = Shell::new(&format!(
        "mkdir u; tar -C u -xf '{}'; rm u/ucp-controller-server-certs/key.pem; tar -C u -cf a.tar .",
        sample.display()
    ));
    for filter in ["| tail -n 1", "--format junit | grep -o '<failure [^>]*>'"] {
        let line = shell.fails(&format!("veritar verify a.tar {filter}"), 1, &[]);
        assert!(line.contains("ucp-controller-server-certs"), "{line}");
    }
}

#[test]
fn a_long_text_export_is_unchecked() {
    let shell = Shell::new("for n in 3 300; do seq -f 'dn: uid=%g' $n | gzip > $n.ldif.gz; done");
    shell.fails("veritar verify --allow-unknown 3.ldif.gz", 1, &[]);
    shell.fails("veritar verify --allow-unknown 300.ldif.gz", 3, &[]);
}

#[test]
fn an_empty_dump_fails_under_every_suffix() {
    let shell = site();
    for suffix in "gz gzip zst zstd xz bz2 bz lz lz4 Z lzo lzma gpg pgp asc age enc zstd.gpg gz.asc".split(' ') {
        shell.ok(&format!("rm -f site/shop*; : > site/shop.sql.{suffix}; tar -cf a.tar site"));
        let reports = shell.lines("veritar verify --allow-unknown --format jsonl a.tar site || true");
        assert_eq!(reports.iter().map(|report| &report["verdict"]).collect::<Vec<_>>(), ["fail", "fail"], "{suffix}");
    }
}
