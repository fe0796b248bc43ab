//! Dumps by `pg_dump --format custom`. `pg_restore` decides which are good.

use support::postgres::Server;
use support::{corpus, verify_file, verify_source, whole};
use veritar_probe::ProbeSettings;
use veritar_verify::Verdict;

use super::{codes, fact, run_probe};

/// Veritar's codes for `dump`, whole and in pieces.
fn faults(dump: &[u8]) -> Vec<&'static str> {
    codes(&run_probe("postgres-custom-dump", "x.dump", dump, &ProbeSettings::new(), None))
}

fn kept() -> Vec<u8> {
    std::fs::read(corpus().join("kept/shop.pgdump")).unwrap()
}

#[test]
fn truncated_dumps_fail_at_every_length() {
    let dump = kept();
    let result = run_probe("postgres-custom-dump", "x", &dump, &ProbeSettings::new(), None);
    assert_eq!(result.faults(), []);
    assert_eq!((fact(&result, "database"), fact(&result, "data-blocks")), (vec!["shop"], vec!["2"]));
    for length in (0..dump.len()).step_by(7).chain(dump.len() - 20..dump.len()) {
        let found = faults(&dump[..length]);
        assert!(found == ["postgres/damaged-toc"] || found == ["postgres/damaged-dump"], "{length} bytes: {found:?}");
    }
    // Inside gzip and without a known size.
    assert_eq!(verify_source("shop.dump.gz", whole(&veritar_testkit::gzip(&dump)), 2).verdict, Verdict::Pass);
}

/// The rows are compressed with zlib, which has a checksum, so every changed byte of them is noticed.
#[test]
fn changed_rows_fail() {
    let dump = kept();
    let rows =
        dump.windows(2).position(|bytes| bytes == [0x78, 0x9C] || bytes == [0x78, 0x01] || bytes == [0x78, 0xDA]);
    let rows = rows.expect("a zlib stream");
    for at in rows..dump.len() {
        let mut changed = dump.clone();
        changed[at] ^= 0x10;
        let found = faults(&changed);
        // The number of a large object has no checksum.
        let is_number = changed[at - 4..].len() > 4 && found.is_empty();
        assert!(found == ["postgres/damaged-dump"] || is_number, "byte {at}: {found:?}");
    }
}

#[test]
#[ignore = "nightly: starts PostgreSQL"]
fn dumps_agree_with_pg_restore() {
    let Some(server) = Server::start() else { return };
    server.shell(
        "createdb shop; createdb restored
         psql -q -d shop -c 'create table one as select n, md5(n::text) from generate_series(1, 30000) n' \
           -c 'create table empty (x int)' -c \"select lo_from_bytea(0, convert_to(repeat('x', 90000), 'UTF8'))\" > log
         pg_dump -Fc -f default.dump shop; pg_dump -Fc -Z0 -f plain.dump shop; pg_dump -Fc shop | cat > pipe.dump
         pg_dump -Fc --inserts -f inserts.dump shop; pg_dump -Fc -s -f schema.dump shop",
    );
    for name in ["default", "plain", "pipe", "inserts", "schema"] {
        let path = server.path(&format!("{name}.dump"));
        assert_eq!(verify_file(&path, 2).verdict, Verdict::Pass, "{name}");
        let dump = std::fs::read(&path).unwrap();
        for part in 1..8 {
            let length = dump.len() * part / 8;
            std::fs::write(server.path("cut.dump"), &dump[..length]).unwrap();
            server.shell("pg_restore -f sql cut.dump > log 2>&1 && touch ok || rm -f ok");
            let is_restored = server.path("ok").exists();
            let verdict = verify_source(name, whole(&dump[..length]), 1).verdict;
            assert_eq!(verdict == Verdict::Pass, is_restored, "{name}, {length} of {} bytes", dump.len());
        }
    }
}

#[test]
fn a_table_of_contents_alone_is_named() {
    // The format is that of `pg_dump --format directory`.
    let mut toc = kept();
    toc[10] = 5;
    let outcome = verify_source("toc.dat", whole(&toc), 1);
    assert_eq!(outcome.verdict, Verdict::Inconclusive);
    assert!(outcome.findings[0].message.contains("table of contents"), "{:?}", outcome.findings);
}

#[test]
fn changed_line_ends_are_the_cause() {
    let changed = kept()
        .iter()
        .flat_map(|byte| if *byte == b'\n' { vec![b'\r', b'\n'] } else { vec![*byte] })
        .collect::<Vec<_>>();
    assert_eq!(faults(&changed), ["mangled/newlines"]);
}
