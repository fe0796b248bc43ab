//! The warning about dumps that run commands of the operating system. `psql` decides which lines do.

use support::postgres::Server;
use support::{verify_source, whole};
use veritar_core::code::Severity;
use veritar_probe::ProbeSettings;
use veritar_testkit::gzip;
use veritar_testkit::tarball::Tarball;
use veritar_verify::{Outcome, Verdict};

use super::{codes, run_probe};

const CODE: &str = "sql/runs-commands";

/// Statements, and whether they run `touch ran`.
const CASES: [(&str, bool); 16] = [
    ("\\! touch ran", true),
    ("\\!touch ran", false),
    ("SELECT 1 \\! touch ran\n;", true),
    ("\\echo a \\! touch ran", true),
    ("\\set a `touch ran`", true),
    ("\\o | touch ran", true),
    ("\\copy t to program 'touch ran'", true),
    ("COPY t FROM PROGRAM 'touch ../ran';", true),
    ("copy\n(select 1) to /* a */ Program E'touch ../ran';", true),
    ("COPY t TO PROGRAM $$touch ../ran$$;", true),
    ("-- \\! touch ran\nSELECT '\n\\! touch ran';", false),
    ("COPY t (program) FROM stdin;\n\\\\! touch ran\nCOPY t FROM PROGRAM 'touch ../ran';\n\\.", false),
    ("CREATE TEMP TABLE program (a text); COPY (SELECT * FROM program WHERE a = 'x') TO stdout;", false),
    ("CREATE FUNCTION pg_temp.f() RETURNS void LANGUAGE sql AS $$COPY t TO PROGRAM 'touch ../ran'$$;", false),
    ("COMMENT ON TABLE t IS 'COPY t TO PROGRAM ''touch ../ran''';", false),
    ("\\echo '`touch ran` \\\\!'", false),
];

fn dump(statements: &str) -> String {
    format!(
        "--\n-- PostgreSQL database dump\n--\nCREATE TABLE t (program text);\nINSERT INTO t VALUES ('a');\n\
         {statements}\n--\n-- PostgreSQL database dump complete\n--\n"
    )
}

fn warns(outcome: &Outcome) -> bool {
    assert_ne!(outcome.verdict, Verdict::Fail, "{:?}", outcome.findings);
    outcome.findings.iter().any(|finding| finding.code.id == CODE && finding.severity == Severity::Warning)
}

#[test]
fn commands_are_found_outside_of_strings_and_rows() {
    for (statements, runs) in CASES {
        let result = run_probe("sql-dump", "x.sql", dump(statements).as_bytes(), &ProbeSettings::new(), None);
        // A command without the space is refused by psql, but was clearly meant to run.
        let expected: &[&str] = if runs || statements.starts_with("\\!") { &[CODE] } else { &[] };
        assert_eq!(codes(&result), expected, "{statements}");
        assert!(result.faults().iter().all(|fault| !fault.message.contains("touch")));
    }
}

#[test]
fn a_member_gets_the_same_warning() {
    let dump = dump("\\! touch ran");
    assert!(warns(&verify_source("x.sql", whole(dump.as_bytes()), 1)));
    for (name, content) in [("x.sql", dump.clone().into_bytes()), ("x.sql.gz", gzip(dump.as_bytes()))] {
        let tar = Tarball::default().file(name, &content).end();
        assert!(warns(&verify_source("site.tar", whole(&tar), 1)), "{name}");
    }
}

#[test]
#[ignore = "nightly: checks the expectations with a server"]
fn psql_runs_the_same_commands() {
    let Some(server) = Server::start() else { return };
    for (statements, runs) in CASES {
        std::fs::write(server.path("x.sql"), dump(statements)).unwrap();
        std::fs::set_permissions(server.path("x.sql"), std::os::unix::fs::PermissionsExt::from_mode(0o644)).unwrap();
        server.shell("rm -f ran; psql -X -f x.sql > log 2>&1");
        assert_eq!(server.path("ran").exists(), runs, "{statements}");
    }

    // The statements in a table of contents are replaced with others of the same length.
    server.shell("pg_dump -t t -F custom -f x.dump; pg_dump -t t -F tar -f x.tar");
    for name in ["x.dump", "x.tar"] {
        let mut dump = std::fs::read(server.path(name)).unwrap();
        assert!(!warns(&verify_source(name, whole(&dump), 1)), "{name}");
        let (old, new) = (b"COPY public.t (program) FROM stdin;", b"COPY public.t FROM PROGRAM 'false';");
        let at = memchr::memmem::find(&dump, old).unwrap();
        dump[at..at + old.len()].copy_from_slice(new);
        assert!(warns(&verify_source(name, whole(&dump), 1)), "{name}");
    }
}
