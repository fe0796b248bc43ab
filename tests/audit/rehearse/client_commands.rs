//! Dumps to which someone has added commands of the client. Plain `psql` shows what each of them does.

use support::databases::{POSTGRES, has_postgres};
use support::shell::Shell;

use super::can_restore_dumps;

/// Defines `dump`, which writes a dump with the lines of the file `added` before its only table.
const DUMP: &str = r#"
    dump() {
        printf -- '--\n-- PostgreSQL database dump\n--\n'; cat added
        printf '\nCREATE TABLE public.t (a int);\nCOPY public.t (a) FROM stdin;\n1\n\\.\n'
        printf -- '--\n-- PostgreSQL database dump complete\n--\n'
    }
"#;

#[test]
fn a_command_that_could_hide_a_statement_is_refused() {
    if !has_postgres() || !can_restore_dumps() {
        return;
    }
    let shell = Shell::new("");
    let cases = [
        "SELECT 'CREATE DATABASE shop' WHERE false \\gexec\n\\connect shop".to_owned(),
        "SELECT 'COMMENT ON DATABASE shop IS NULL';\n\\gexec".to_owned(),
        "\\if false\n\\connect other\n\\else\n\\connect shop\n\\endif".to_owned(),
        "\\echo a \\connect shop".to_owned(),
        "\\echo a \\\\ COMMENT ON DATABASE shop IS NULL;".to_owned(),
        "COMMENT ON DATABASE\n\\echo a\nshop IS NULL;".to_owned(),
        "COMMENT ON DATABASE shop\n\\! echo \"it's\"; echo \\'\nIS NULL;".to_owned(),
        format!("\\echo {} \\connect shop", "a".repeat(300)),
    ];
    for (number, case) in cases.iter().enumerate() {
        shell.write(&format!("case{number}"), case.as_bytes());
    }
    shell.ok(&format!(
        r#"{POSTGRES}{DUMP}
        live() {{ psql -XAt shop -c "SELECT description, to_regclass('t') FROM pg_shdescription
            JOIN pg_database ON oid = objoid WHERE datname = 'shop'"; }}
        for case in case*; do
            echo "$case" >&2; cp "$case" added; dump > x.sql
            veritar verify x.sql
            for command in restore-script rehearse; do
                code=0; veritar $command x.sql > out 2> error || code=$?
                test $code = 3; cat out error | tr -s ' \n' ' ' | grep -q 'remove the command'
                test $command = rehearse || test ! -s out
            done

            psql -q shop -c "COMMENT ON DATABASE shop IS 'live'" -c 'DROP TABLE IF EXISTS t'
            test "$(live)" = 'live|'; createdb copy
            psql -Xq -v ON_ERROR_STOP=1 copy -f x.sql
            test "$(live)" != 'live|'; dropdb copy
        done"#
    ));
}

#[test]
fn a_shell_command_of_any_length_is_left_out() {
    if !has_postgres() {
        return;
    }
    let shell = Shell::new("");
    shell.write("added", format!("\\! true {:300}\\! ; touch marker", "").as_bytes());
    shell.ok(&format!(
        r#"{POSTGRES}{DUMP}
        dump > x.sql; veritar restore-script x.sql --database copy > script
        psql -Xq -f script
        test ! -e marker; test "$(psql -XAt copy -c 'SELECT a FROM t')" = 1
        psql -Xq -f x.sql; test -e marker"#
    ));
}

#[test]
fn verify_fails_where_psql_stops_at_a_backslash() {
    if !has_postgres() {
        return;
    }
    let shell = Shell::new("");
    shell.write("case-stray", b"CREATE TABLE public.u (a in\\teger\n);");
    shell.write("case-restricted", b"\\restrict key\n\\echo a\n\\unrestrict key");
    shell.write("case-unrestricted", b"\\restrict key\n\\unrestrict key\n\\echo a");
    shell.write("case-within", b"CREATE TABLE public.u (\n\\connect copy\na int);");
    let out = shell.ok(&format!(
        r#"{POSTGRES}{DUMP}
        for case in case-*; do
            cp "$case" added; dump > x.sql; createdb copy
            psql -Xq -v ON_ERROR_STOP=1 copy -f x.sql > log && loads=yes || loads=no
            veritar verify x.sql > log && passes=yes || passes=no
            test $passes = yes || grep -q sql/syntax-error log
            echo $case $loads $passes; dropdb copy
        done"#
    ));
    assert_eq!(out, "case-restricted no no\ncase-stray no no\ncase-unrestricted yes yes\ncase-within yes yes\n");
}

#[test]
fn a_backslash_in_the_name_of_a_role_stays_text() {
    if !has_postgres() {
        return;
    }
    Shell::new("").ok(&format!(
        r#"{POSTGRES}
        roles() {{ psql -XAt -c 'SELECT rolname, rolconnlimit FROM pg_roles ORDER BY 1'; }}
        for name in 'end\' "it\\'s" '$text$\$text'; do createuser --connection-limit 7 "$name"; done
        roles > original
        PGOPTIONS='-c standard_conforming_strings=off' pg_dumpall > x.sql
        server new; veritar restore-script x.sql | psql -Xq
        roles | diff original -"#
    ));
}

#[test]
fn an_event_is_not_dropped_with_its_shell_command() {
    let shell = Shell::new("");
    for (statements, expected_code) in [
        ("CREATE EVENT e ON SCHEDULE EVERY 1 DAY\n\\! date\nDO SELECT 1;", 3),
        ("system date\nCREATE EVENT e ON SCHEDULE EVERY 1 DAY DO SELECT 1;\nsystem date", 0),
    ] {
        let dump = format!("-- MySQL dump 10.13\nCREATE TABLE `t` (`a` int);\n{statements}\n-- Dump completed\n");
        shell.write("x.sql", dump.as_bytes());
        let (code, script, error) = shell.run("veritar restore-script x.sql");
        assert_eq!((code, script.contains("CREATE EVENT e")), (expected_code, expected_code == 0), "{error}");
    }
}
