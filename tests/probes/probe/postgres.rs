//! Backups by a real PostgreSQL server. `pg_verifybackup` and `pg_waldump` decide which are good.

use std::io::{Read as _, Seek as _, SeekFrom, Write as _};
use std::path::Path;

use support::archives::tar_of;
use support::findings::warnings_and_errors;
use support::launch::veritar;
use support::members::{add, put, rename, without};
use support::postgres::{Server, all_versions};
use support::{by_tier, sampled, verify_source, whole};
use veritar_core::code::Severity;
use veritar_testkit::gzip;
use veritar_testkit::products::{Member, databases, pack};
use veritar_verify::{Outcome, Verdict};

/// The codes of all errors and warnings. The archives are not encrypted.
fn problems(outcome: &Outcome) -> Vec<&'static str> {
    warnings_and_errors(outcome).map(|finding| finding.code.id).filter(|code| *code != "rule/not-encrypted").collect()
}

/// Flips a bit in a file.
fn flip(path: &Path, at: u64) {
    let mut file = std::fs::OpenOptions::new().read(true).write(true).open(path).unwrap();
    let mut byte = [0];
    file.seek(SeekFrom::Start(at)).unwrap();
    file.read_exact(&mut byte).unwrap();
    file.seek(SeekFrom::Start(at)).unwrap();
    file.write_all(&[byte[0] ^ 4]).unwrap();
}

/// Where the content of a member begins in a tar archive.
fn offset(archive: &Path, end: &str) -> u64 {
    let mut archive = tar::Archive::new(std::fs::File::open(archive).unwrap());
    let mut entries = archive.entries().unwrap().map(Result::unwrap);
    entries.find(|entry| entry.path().unwrap().to_str().unwrap().ends_with(end)).unwrap().raw_file_position()
}

#[test]
#[ignore = "nightly: starts PostgreSQL"]
fn base_backups_agree_with_pg_verifybackup() {
    let Some(server) = Server::start() else { return };
    // Records that are longer than a segment are written during the backup. On a busy machine, it can end before there
    // are enough.
    server.shell(
        "(until [ -e done ]; do psql -qAtc \"select pg_logical_emit_message(false, 'x', repeat(md5('x'), 50000))\"; done) > log & \
         for try in $(seq 20); do
             rm -rf tar; pg_basebackup -c fast -F tar -X stream -D tar; [ $(tar tf tar/pg_wal.tar | grep -c ^0) -lt 6 ] || break
         done; touch done; wait
         pg_basebackup -c fast -F tar -X stream -z --manifest-checksums SHA512 -D gzip
         pg_basebackup -c fast -F plain -X stream -T $PWD/space=$PWD/moved -D plain
         psql -q -c 'drop table two' -c 'drop tablespace space'
         pg_basebackup -c fast -F tar -X fetch --manifest-force-encode -D - > pipe.tar
         tar cf packed.tar tar; tar czf packed.tgz gzip/backup_manifest gzip/*.gz; tar cf plain.tar --exclude pg_tblspc plain; tar cf linked.tar plain moved
         mkdir extracted; tar xf tar/base.tar -C extracted; tar xf tar/pg_wal.tar -C extracted/pg_wal
         rm -f extracted/pg_tblspc/*; mkdir extracted/pg_tblspc/$(basename tar/[1-9]*.tar .tar)
         tar xf tar/[1-9]*.tar -C extracted/pg_tblspc/*; cp tar/backup_manifest extracted; pg_verifybackup extracted",
    );
    let tablespace = std::fs::read_dir(server.path("tar")).unwrap().map(|entry| entry.unwrap().file_name());
    let tablespace =
        tablespace.map(|name| name.into_string().unwrap()).find(|name| name.as_bytes()[0].is_ascii_digit());
    let tablespace = format!("tar/{}", tablespace.unwrap());
    for (archive, set) in [
        ("packed.tar", "postgres"),
        ("packed.tgz", "postgres"),
        ("tar/base.tar", "postgres-data"),
        ("gzip/base.tar.gz", "postgres-data"),
        ("pipe.tar", "postgres-data"),
        ("tar/pg_wal.tar", "postgres-part"),
        ("gzip/pg_wal.tar.gz", "postgres-part"),
        (tablespace.as_str(), "postgres-part"),
    ] {
        let outcome = server.verify(archive);
        assert_eq!(outcome.rules.iter().map(|set| set.id.as_str()).collect::<Vec<_>>(), [set], "{archive}");
        assert_eq!(problems(&outcome), [""; 0], "{archive}: {:#?}", outcome.findings);
    }
    // The tablespace is not in the folder.
    assert!(problems(&server.verify("plain.tar")).contains(&"checksum/missing"));
    // Its files are beside the folder, and found through the link.
    assert_eq!(problems(&server.verify("linked.tar")), ["entry/link-outside"]);

    // One page of a table.
    for (archive, inner) in [("packed.tar", "tar/base.tar"), ("tar/base.tar", ""), ("pipe.tar", "")] {
        let outer = if inner.is_empty() { 0 } else { offset(&server.path(archive), inner) };
        let page = outer + offset(&server.path(if inner.is_empty() { archive } else { inner }), "base/5/1259") + 9_000;
        flip(&server.path(archive), page);
        assert_eq!(problems(&server.verify(archive)), ["checksum/mismatch"], "{archive}");
        flip(&server.path(archive), page);
        assert_eq!(problems(&server.verify(archive)), [""; 0], "{archive}");
    }
    damage_wal(&server);
}

/// Flips bits in the WAL of a backup, and compares the verdict with `pg_waldump`.
fn damage_wal(server: &Server) {
    let manifest = std::fs::read_to_string(server.path("tar/backup_manifest")).unwrap();
    let position = |name: &str| manifest.split(&format!("\"{name}\": \"")).nth(1).unwrap().split('"').next().unwrap();
    let (start, end) = (position("Start-LSN"), position("End-LSN"));
    let number = |lsn: &str| u64::from_str_radix(lsn.split_once('/').unwrap().1, 16).unwrap();
    assert!(number(end) - number(start) > 3 << 20, "the WAL has several segments: {start} to {end}");
    // A header of a page, a header that two segments share, and content.
    let archive = server.path("tar/pg_wal.tar");
    let mut failed = 0;
    for step in (0..24).step_by(by_tier(4, 1)) {
        let any = number(start) + (number(end) - number(start)) / 24 * step;
        let at = if step % 3 == 0 { any / 8_192 * 8_192 + step % 24 } else { any };
        let name = format!("00000001{:08X}{:08X}", 0, at >> 20);
        let at_segment = at & ((1 << 20) - 1);
        flip(&archive, offset(&archive, &name) + at_segment);
        flip(&server.path("extracted/pg_wal").join(&name), at_segment);
        let waldump = server.try_shell(&format!("pg_waldump -q -p extracted/pg_wal -s {start} -e {end}"));
        let found = problems(&server.verify("tar/pg_wal.tar"));
        let expected: &[&str] = if waldump.status.success() { &[] } else { &["postgres/wal-damaged"] };
        let message = String::from_utf8_lossy(&waldump.stderr);
        // A damaged first header makes the segment unreadable for both.
        assert_eq!(found.is_empty(), expected.is_empty(), "{name} at {at_segment}: {found:?}, {message}");
        failed += usize::from(!expected.is_empty());
        flip(&archive, offset(&archive, &name) + at_segment);
        flip(&server.path("extracted/pg_wal").join(&name), at_segment);
    }
    assert!(failed > by_tier(2, 12), "only {failed} changes are damage");
}

#[test]
#[ignore = "nightly: starts a PostgreSQL server and makes many backups"]
fn parts_and_checksums_must_be_there() {
    let Some(server) = Server::start() else { return };
    server.shell(
        "pg_basebackup -c fast -F tar -X stream -D parts
         pg_basebackup -c fast -F tar -X stream --manifest-checksums NONE -D none",
    );
    assert_eq!(problems(&server.verify("parts/base.tar")), [""; 0]);
    let tablespace = std::fs::read_dir(server.path("parts")).unwrap().map(|file| file.unwrap().file_name());
    let mut tablespace =
        tablespace.filter(|name| name.to_str().unwrap().starts_with(|first: char| first.is_ascii_digit()));
    let tablespace = format!("parts/{}", tablespace.next().unwrap().to_str().unwrap());
    for (missing, other) in [(tablespace.as_str(), "parts/base.tar"), ("parts/base.tar", tablespace.as_str())] {
        std::fs::rename(server.path(missing), server.path("away")).unwrap();
        assert_eq!(problems(&server.verify(other)), ["checksum/missing"], "{missing}");
        std::fs::rename(server.path("away"), server.path(missing)).unwrap();
    }
    // Without a manifest, the map in the archive names the tablespaces.
    server.shell("pg_basebackup -c fast -F tar -X stream --no-manifest -D unlisted; mkdir copy; cp unlisted/base.tar copy/renamed.tar");
    assert_eq!(problems(&server.verify("unlisted/base.tar")), ["rule/missing"]);
    assert_eq!(
        problems(&server.verify("copy/renamed.tar")),
        ["postgres/wal-missing", "postgres/undecided", "rule/missing"]
    );
    server.shell("rm unlisted/[1-9]*.tar");
    assert_eq!(problems(&server.verify("unlisted/base.tar")), ["postgres/missing-folder", "rule/missing"]);
    let outcome = server.verify("none/base.tar");
    assert_eq!(problems(&outcome), ["checksum/not-compared"]);
    assert_eq!(outcome.compared.iter().map(|one| one.agrees).collect::<Vec<_>>(), [None]);
}

#[test]
#[ignore = "nightly: starts PostgreSQL"]
fn the_folder_of_a_stopped_server_is_a_backup() {
    let Some(server) = Server::start() else { return };
    let relations = ["one", "pg_catalog.pg_depend_reference_index", "pg_catalog.pg_sequence"].map(|relation| {
        let path = server.try_shell(&format!("psql -qAt -c \"select pg_relation_filepath('{relation}')\"")).stdout;
        (relation, String::from_utf8(path).unwrap())
    });
    server.shell("psql -q -c 'drop table two' -c 'drop tablespace space' -c vacuum; tar cf running.tar data; pg_ctl -D data -w stop > log; tar cf stopped.tar data");
    assert_eq!(problems(&server.verify("stopped.tar")), [""; 0]);
    assert!(problems(&server.verify("running.tar")).contains(&"rule/missing"));
    // Each table and each index has a file.
    for (relation, path) in relations.into_iter().take(by_tier(2, 3)) {
        server.shell(&format!("tar cf less.tar --exclude=data/{} data", path.trim_end()));
        let outcome = server.verify("less.tar");
        assert_eq!(problems(&outcome), ["postgres/missing-folder"], "{relation}");
        let name = relation.rsplit('.').next().unwrap();
        assert!(outcome.findings.iter().any(|finding| finding.message.contains(&format!(" {name} is missing"))));
    }
    // The server decides which modes are too open.
    for mode in ["0750", "0755", "0700", "0770", "0701"].into_iter().take(by_tier(2, 5)) {
        server.shell(&format!("chmod {mode} data; tar cf named.tar data; tar cf unnamed.tar -C data ."));
        let starts = server.try_shell("postgres --single -D data postgres < /dev/null").status.success();
        let expected: &[&str] = if starts { &[] } else { &["postgres/folder-mode"] };
        for name in ["named.tar", "unnamed.tar"] {
            assert_eq!(problems(&server.verify(name)), expected, "{mode} {name}");
        }
    }
    server.shell("chmod 0700 data");
    // A full disk, and a server that has given its system tables other files.
    server.shell(
        "cp -a data cut; : > $(ls -S cut/base/5/[1-9]* | head -1); tar cf less.tar cut; rm -r cut
         pg_ctl -D data -l log -w -o \"-k $PWD -c listen_addresses=\" start > log
         psql -q -c 'vacuum full' -c 'create database shop'; psql -l > log; pg_ctl -D data -w stop > log; tar cf full.tar data
         tar cf without.tar --exclude=$(ls -d data/base/1* | tail -1) data",
    );
    assert_eq!(problems(&server.verify("less.tar")), ["postgres/missing-folder"]);
    assert_eq!(problems(&server.verify("full.tar")), [""; 0]);
    assert_eq!(problems(&server.verify("without.tar")), ["postgres/missing-folder"]);
    for file in ["pg_xact/0000", "pg_multixact/offsets/0000", "pg_hba.conf"] {
        server.shell(&format!("cp -a data cut; : > cut/{file}; tar cf less.tar cut; rm -r cut"));
        assert_eq!(problems(&server.verify("less.tar")), ["postgres/missing-folder"], "{file}");
    }
    // One bit of a value that the server needs to start.
    server.shell(
        "printf '\\377' | dd of=data/global/pg_control bs=1 seek=100 conv=notrunc 2> log; tar cf damaged.tar data",
    );
    assert!(problems(&server.verify("damaged.tar")).contains(&"postgres/control-file"));
}

#[test]
#[ignore = "nightly: starts PostgreSQL"]
fn folders_are_judged_like_their_archives() {
    let Some(server) = Server::start() else { return };
    server.shell(
        "psql -q -c 'create database elsewhere tablespace space'; pg_dump -F directory -f dump
         pg_basebackup -c fast -T $PWD/space=$PWD/copy -D backup; pg_basebackup -c fast -R -T $PWD/space=$PWD/moved -D standby
         pg_ctl -D standby -l log -w -o \"-k $PWD -p 5433 -c listen_addresses=\" start > log
         psql -q -c 'create table three as select * from one'; pg_ctl -D data -w stop > log; pg_ctl -D standby -w stop > log",
    );
    let verify = |name: &str| {
        let mut command = veritar();
        let output = command.arg("verify").arg(server.path(name)).output().unwrap();
        (output.status.code(), String::from_utf8_lossy(&output.stdout).into_owned())
    };
    // Behind a link is a tablespace.
    for (folder, part) in [
        ("backup", "pg_tblspc/*/PG*/*/PG_VERSION"),
        ("data", "pg_tblspc/*/PG*/*/PG_VERSION"),
        ("standby", "pg_wal/0*"),
        ("dump", "*.dat.gz"),
    ] {
        let (code, text) = verify(folder);
        assert_eq!(code, Some(0), "{folder}: {text}");
        server.shell(&format!("rm {folder}/{part}"));
        let (code, text) = verify(folder);
        assert_eq!(code, Some(1), "{folder}: {text}");
    }
}

#[test]
fn dumps_must_have_all_rows() {
    let Some(server) = Server::start() else { return };
    server.shell("psql -q -c 'create table empty (number int)'");
    for option in sampled(2, ["--data-only", "--inserts", "--rows-per-insert=7", ""]) {
        server.shell(&format!("pg_dump -F tar {option} > dump.tar"));
        let expected: &[&str] = if option == "--data-only" { &["dump/no-definitions"] } else { &[] };
        assert_eq!(problems(&server.verify("dump.tar")), expected, "{option}");
    }
    server.shell("pg_dump -F tar --table empty > dump.tar");
    assert_eq!(problems(&server.verify("dump.tar")), ["dump/no-rows"]);
    for option in ["", "--inserts"] {
        server.shell(&format!("pg_dump -F tar {option} > dump.tar; rm -rf dump; mkdir dump; tar xf dump.tar -C dump"));
        let names = server.try_shell("tar tf dump.tar").stdout;
        let names = String::from_utf8(names).unwrap().replace('\n', " ");
        for data in sampled(3, names.split(' ').filter(|name| *name != "toc.dat" && name.ends_with(".dat"))) {
            for size in ["0", "-1", "-9"] {
                server.shell(&format!(
                    "cp -r dump less; truncate -s {size} less/{data}; tar cf less.tar -C less {names}; rm -r less"
                ));
                assert_eq!(problems(&server.verify("less.tar")), ["postgres/truncated-rows"], "{data} {option} {size}");
            }
        }
    }
    server.shell("pg_restore -f restored dump");
    assert!(problems(&server.verify("dump")).is_empty(), "pg_restore reads the unpacked dump");

    // pg_restore decides which of them can be read.
    for files in [
        "toc.dat $(ls | grep -v toc.dat)",
        "$(ls | grep -v toc.dat) toc.dat",
        "toc.dat $(ls -r | grep -v toc.dat)",
        ".",
    ] {
        server.shell(&format!("cd dump; tar cf ../again.tar {files}"));
        let is_readable = server.try_shell("pg_restore -f restored again.tar").status.success();
        let expected: &[&str] = if is_readable { &[] } else { &["postgres/repacked-dump"] };
        assert_eq!(problems(&server.verify("again.tar")), expected, "{files}");
    }
}

/// How each kind of backup is made, and how the folder or file `backup` is damaged afterwards.
const BACKUPS: [(&str, &str, &str); 8] = [
    (
        "stopped server",
        "pg_ctl -D data -w stop > log; cp -a data backup",
        ": > $(ls -S backup/base/*/[1-9]* | head -1)",
    ),
    ("base backup", "pg_basebackup -D backup -X stream -c fast", "rm backup/global/pg_filenode.map"),
    ("plain", "pg_dump > backup", "truncate -s -99 backup"),
    ("custom", "pg_dump -F custom > backup", "truncate -s -20000 backup"),
    (
        "custom with lz4",
        "pg_dump -F custom -Z lz4 > backup",
        "head -c 99 /dev/zero | tr '\\0' '\\377' | dd of=backup bs=1 seek=$(($(stat -c %s backup) - 20000)) conv=notrunc 2> log",
    ),
    ("tar", "pg_dump -F tar > backup", "truncate -s -20000 backup"),
    ("directory with lz4", "pg_dump -F directory -Z lz4 -f backup", "truncate -s -9 $(ls -S backup/*.lz4 | head -1)"),
    ("directory", "pg_dump -F directory -f backup", "truncate -s -9 $(ls -S backup/*.gz | head -1)"),
];

/// With each version that is installed, also those in the folder that `VERITAR_POSTGRES` names.
#[test]
#[ignore = "nightly: starts PostgreSQL"]
fn backups_of_every_version() {
    for programs in all_versions() {
        let Some(server) = Server::of(programs.clone()) else { return };
        server.shell(
            "psql -q -c 'drop table two' -c 'drop tablespace space' -c 'vacuum'
             psql -qAt -c \"select pg_relation_filepath('one')\" > table",
        );
        // The server is stopped for the first of them.
        for (kind, write, damage) in BACKUPS.iter().rev() {
            if kind.ends_with("lz4")
                && !server.try_shell("pg_dump --help | grep -q METHOD; pg_dump -F custom -Z lz4 > log").status.success()
            {
                continue;
            }
            server.shell(&format!(
                "rm -rf backup; {write}; if [ -d backup ]; then tar cf whole backup; else cp backup whole; fi
                 {damage}; if [ -d backup ]; then tar cf damaged backup; else cp backup damaged; fi"
            ));
            let (whole, damaged) = (server.verify("whole"), server.verify("damaged"));
            let name = format!("{kind} by {}", programs.display());
            assert_eq!((whole.verdict, &*problems(&whole)), (Verdict::Pass, [""; 0].as_slice()), "{name}");
            assert_eq!(damaged.verdict, Verdict::Fail, "{name}: {:?}", problems(&damaged));
        }
    }
}

/// Dumps that are complete, and restore nothing or only in part.
#[test]
#[ignore = "nightly: starts a PostgreSQL server and makes many backups"]
fn useless_dumps_are_pointed_out() {
    let Some(server) = Server::start() else { return };
    server.shell(
        "createdb early; createdb later; psql -q -c 'create schema crm' -c 'create table crm.customers as select 1 as number' \
             -c 'create schema \"Old one\"' -c 'create table \"Old one\".customers as select 1 as number'
         createdb unfilled; psql -q unfilled -c 'create table one (number int)' -c 'create table two (text text)'",
    );
    let cases = [
        ("early", "dump/no-table"),
        ("--schema-only", "dump/no-rows"),
        ("unfilled", "dump/no-rows"),
        ("--inserts unfilled", "dump/no-rows"),
        ("--table crm.customers", "dump/missing-schema"),
        ("--table '\"Old one\".customers'", "dump/missing-schema"),
        ("--table crm.customers --data-only", "dump/no-definitions"),
        ("--schema crm", ""),
        ("", ""),
    ];
    for (options, expected) in cases {
        for format in ["plain", "custom", "tar", "directory"] {
            server.shell(&match format {
                "directory" => {
                    format!("rm -rf folder; pg_dump --format directory --file folder {options}; tar cf dump folder")
                }
                _ => format!("pg_dump --format {format} {options} > dump"),
            });
            let outcome = server.verify("dump");
            let is_empty = ["dump/no-table", "dump/no-rows"].contains(&expected);
            let expected: Vec<&str> = Some(expected).filter(|code| !code.is_empty()).into_iter().collect();
            assert_eq!(problems(&outcome), expected, "{format} {options}");
            assert_eq!(outcome.verdict, Verdict::Pass, "{format} {options}");

            // For a dump among other files, the report only records that it is empty, for retention to compare.
            if format != "directory" {
                server.shell("tar cf outer.tar dump");
                let databases = server.verify("outer.tar").databases;
                let recorded: Vec<bool> = databases.iter().map(|database| database.is_empty).collect();
                assert_eq!(recorded, [is_empty], "{format} {options}");
            }
        }
    }
    // psql decides: the table has no place in a new database.
    server.shell("pg_dump --table crm.customers > dump; psql -q later < dump 2> log; grep -q 'schema \"crm\" does not exist' log");
    server.shell("pg_dumpall --globals-only > dump");
    assert_eq!(problems(&server.verify("dump")), [""; 0]);
    // A database may consist of other things.
    server.shell("psql -q early -c 'create view one as select 1'");
    for format in ["plain", "custom"] {
        server.shell(&format!("pg_dump --format {format} early > dump"));
        assert_eq!(problems(&server.verify("dump")), [""; 0], "{format}");
    }
    // The messages of the program are no dump.
    server.shell("pg_dump --verbose > dump.sql 2> dump.log; tar cf logged.tar dump.sql dump.log");
    assert!(!problems(&server.verify("logged.tar")).contains(&"sql/program-message"));
}

#[test]
#[ignore = "nightly: starts a PostgreSQL server and makes many backups"]
fn dumps_must_have_all_data_files() {
    let Some(server) = Server::start() else { return };
    server.shell(
        "psql -qAt -c \"select lo_from_bytea(0, 'large object')\" > log; pg_dump -F tar > dump.tar
         mkdir dump; tar xf dump.tar -C dump",
    );
    let outcome = server.verify("dump.tar");
    assert_eq!(problems(&outcome), [""; 0], "{:#?}", outcome.findings);
    let mut names: Vec<_> = std::fs::read_dir(server.path("dump"))
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect();
    names.sort();
    // The rows of two tables, a large object and the list of large objects.
    let data = names.iter().filter(|name| !["restore.sql", "toc.dat"].contains(&name.as_str()));
    assert_eq!(data.clone().count(), 4, "{names:?}");
    for missing in data {
        // pg_dump writes toc.dat first, too.
        let others = names.iter().filter(|name| *name != missing && *name != "toc.dat").map(String::as_str);
        let others: Vec<&str> = others.collect();
        server.shell(&format!("tar cf less.tar -C dump toc.dat {}", others.join(" ")));
        assert_eq!(problems(&server.verify("less.tar")), ["checksum/missing"], "{missing}");
    }
}

/// The problems of an archive with these members, and a symbolic link.
fn problems_with_link(members: &[Member], link: Option<(&str, &str)>) -> Vec<&'static str> {
    let mut bytes = tar_of(&[], link.as_slice());
    // Without the end marker.
    bytes.truncate(bytes.len() - 1_024);
    bytes.extend(pack(members));
    let outcome = verify_source("data", whole(&bytes), 1);
    let found = problems(&outcome);
    found.into_iter().filter(|code| *code != "entry/link-outside").collect()
}

/// PostgreSQL decides in `folders_that_fail_do_not_start`.
#[test]
fn stopped_servers_need_all_their_folders() {
    let check = |change: &dyn Fn(&mut Vec<Member>), link| {
        let mut members = databases::stopped_postgres();
        change(&mut members);
        let found = problems_with_link(&members, link);
        // The folder may have any place in the archive.
        members.iter_mut().for_each(|member| member.name.insert_str(0, "var/lib/postgresql/15/main/"));
        let link = link.map(|(path, target)| (format!("var/lib/postgresql/15/main/{path}"), target));
        let link = link.as_ref().map(|(path, target)| (path.as_str(), *target));
        assert_eq!(problems_with_link(&members, link), found);
        found
    };
    let missing = ["postgres/missing-folder"];
    assert_eq!(check(&|_| {}, None), [""; 0]);
    assert_eq!(check(&|members| put(members, "pg_hba.conf", b""), None), missing);
    assert_eq!(check(&|members| without(members, "base/5/pg_filenode.map"), None), missing);
    assert_eq!(check(&|members| without(members, "pg_wal/"), None), ["postgres/wal-missing"]);
    assert_eq!(check(&|members| without(members, "pg_wal/"), Some(("pg_wal", "/srv/wal"))), ["postgres/wal-missing"]);
    assert_eq!(check(&|members| rename(members, "pg_wal/", "srv/wal/"), Some(("pg_wal", "/srv/wal"))), [""; 0]);
    // State 6 means "in production".
    let running = databases::control_file(6, databases::CONTROL_LAYOUTS[0]);
    assert!(check(&|members| put(members, "global/pg_control", &running), None).contains(&"postgres/undecided"));
    // No package has version 19 yet, so that this is after its headers.
    for layout in databases::CONTROL_LAYOUTS {
        let with_control = |members: &mut Vec<Member>| {
            put(members, "global/pg_control", &databases::control_file(1, layout));
        };
        assert_eq!(check(&with_control, None), [""; 0], "{layout}");
        let without_wal = |members: &mut Vec<Member>| {
            with_control(members);
            without(members, "pg_wal/");
        };
        assert_eq!(check(&without_wal, None), ["postgres/wal-missing"], "{layout}");
    }
    let databases = databases::database_table(&[(5, "postgres"), (16_384, "shop")]);
    assert_eq!(check(&|members| put(members, "global/1262", &databases), None), missing);
    let link = Some(("pg_tblspc/16390", "/srv/space"));
    assert_eq!(check(&|_| {}, link), missing);
    for folder in ["srv/space", "space", "pg_tblspc/16390"] {
        let name = format!("{folder}/PG_15_202209061/5/PG_VERSION");
        // A link is not followed while files are extracted.
        let link = link.filter(|_| folder != "pg_tblspc/16390");
        assert_eq!(check(&|members| add(members, &name, b"15\n"), link), [""; 0], "{folder}");
    }
}

#[test]
fn backups_need_their_wal_and_the_backup_before() {
    let verify = |change: fn(&mut Vec<Member>)| {
        let mut members = databases::postgres_data();
        without(&mut members, "backup_manifest");
        change(&mut members);
        problems(&verify_source("data", whole(&pack(&members)), 1))
    };
    assert_eq!(verify(|_| {}), ["rule/missing"]);
    assert_eq!(verify(|members| without(members, "pg_wal/")), ["postgres/wal-missing", "rule/missing"]);
    let ended_early =
        verify(|members| put(members, "000000010000000000000030", &databases::wal_segment(&[b"first"]).0));
    assert_eq!(ended_early, ["postgres/wal-missing", "rule/missing"]);
    let incremental = verify(|members| {
        let label = format!("{}INCREMENTAL FROM LSN: 0/2000028\n", databases::BACKUP_LABEL);
        put(members, "backup_label", label.as_bytes());
    });
    assert_eq!(incremental, ["postgres/incremental-backup", "rule/missing"]);
    // With a WAL archive, the backup can be restored.
    let mut members = databases::postgres_data();
    without(&mut members, "pg_wal/");
    for (settings, severity) in [("archive_mode = off # on", Severity::Error), ("archive_mode = on", Severity::Warning)]
    {
        put(&mut members, "postgresql.conf", settings.as_bytes());
        for has_manifest in [true, false] {
            members.retain(|member| has_manifest || member.name != "backup_manifest");
            let outcome = verify_source("data", whole(&pack(&members)), 1);
            let missing = outcome.findings.iter().find(|finding| finding.code.id == "postgres/wal-missing");
            assert_eq!(missing.unwrap().severity, severity, "{settings}, {has_manifest}");
        }
        members = databases::postgres_data();
        without(&mut members, "pg_wal/");
    }
    // In a folder of archives, it may be in another one.
    without(&mut members, "backup_manifest");
    let folder = tempfile::tempdir().unwrap();
    for (name, wal, expected) in [
        ("base.tar", "pg_wal.tar", Some(0)),
        ("shop-base.tar", "shop-pg_wal.tar.gz", Some(0)),
        ("other-base.tar", "x", Some(1)),
    ] {
        std::fs::write(folder.path().join(name), pack(&members)).unwrap();
        std::fs::write(folder.path().join(wal), b"").unwrap();
        let mut command = veritar();
        let output = command.arg("verify").arg(folder.path().join(name)).output().unwrap();
        assert_eq!(output.status.code(), expected, "{name}: {}", String::from_utf8_lossy(&output.stdout));
    }
}

#[test]
fn dumps_in_a_directory_may_be_packed() {
    let mut members = databases::postgres_dump();
    without(&mut members, "restore.sql");
    // In any order, because they are extracted before pg_restore reads them.
    members.rotate_left(1);
    for is_compressed in [false, true] {
        if is_compressed {
            for member in
                members.iter_mut().filter(|member| member.name.ends_with("4.dat") || member.name.contains("blob_"))
            {
                member.name += ".gz";
                member.content = Some(gzip(member.content.as_ref().unwrap()));
            }
        }
        let mut packed = members.clone();
        packed.iter_mut().for_each(|member| member.name.insert_str(0, "./backup/"));
        for members in [&members, &packed] {
            assert_eq!(problems(&verify_source("dump", whole(&pack(members)), 1)), [""; 0]);
        }
    }
    // Beside another dump, this one is a dump, too.
    let mut both = members.clone();
    both.iter_mut().for_each(|member| member.name.insert_str(0, "monday/"));
    let mut second = members.clone();
    second.iter_mut().for_each(|member| member.name.insert_str(0, "tuesday/"));
    both.extend(second);
    assert_eq!(problems(&verify_source("dumps", whole(&pack(&both)), 1)), [""; 0]);
    without(&mut both, "tuesday/toc.dat");
    assert_eq!(problems(&verify_source("dumps", whole(&pack(&both)), 1)), ["checksum/missing", "rule/missing"]);
    without(&mut members, "3344.dat.gz");
    assert_eq!(problems(&verify_source("dump", whole(&pack(&members)), 1)), ["checksum/missing"]);
}

/// Packs a data directory in many ways, and compares the verdict with a server that starts from what was packed and
/// reads all tables.
#[test]
#[ignore = "nightly: starts PostgreSQL"]
fn folders_that_fail_do_not_start() {
    let Some(server) = Server::start() else { return };
    server.shell(
        "psql -q -c 'create database shop'; psql -q shop -c 'create table three as select 3 number'
         pg_basebackup -c fast -F plain -X none --no-manifest -T $PWD/space=$PWD/moved -D none
         pg_basebackup -c fast -F plain -X stream --no-manifest -T $PWD/space=$PWD/streamed -D stream
         psql -qAt <<'SQL' > log
select pg_backup_start('early', true);
\\! cp -r data early; rm early/postmaster.pid
\\o early/backup_label
select labelfile from pg_backup_stop();
SQL
         pg_ctl -D data -w stop > log; mv data cold; mkdir extracted",
    );
    for (name, packed) in [
        ("whole", "cold space"),
        ("tablespace left out", "cold"),
        ("links followed", "--dereference cold"),
        ("WAL left out", "--exclude=pg_wal/0* cold space"),
        ("database left out", "--exclude=cold/base/5 cold space"),
        ("table left out", "--exclude=cold/base/5/16385 cold space"),
        ("system table left out", "--exclude=cold/base/5/1259 cold space"),
        ("map of system tables left out", "--exclude=cold/global/pg_filenode.map cold space"),
        ("states of transactions left out", "--exclude=cold/pg_xact/0000 cold space"),
        ("all databases left out", "--exclude=cold/base cold space"),
        ("backup without WAL", "none moved"),
        ("backup with WAL", "stream streamed"),
        ("backup without its tablespace", "stream"),
        ("links of a backup followed", "--dereference stream"),
        ("backup without the end of its WAL", "early space"),
    ] {
        // The links lead to the first folder with this name.
        let folder = packed.split(' ').find(|word| ["cold", "none", "stream", "early"].contains(word)).unwrap();
        server.shell(&format!(
            "tar cf packed.tar {packed}; rm -rf extracted; mkdir extracted; tar xf packed.tar -C extracted; cd extracted
             for link in {folder}/pg_tblspc/*; do
                 if [ -L $link ]; then target=$PWD/$(basename $(readlink $link)); rm $link; ln -s $target $link; fi
             done"
        ));
        let start = server.try_shell(&format!(
            "cd extracted; chmod 700 {folder}
             echo 'select count(*) from one; select count(*) from two' | postgres --single -D {folder} postgres > ../out 2>&1
             grep -q 'count = \"20000\"' ../out; if grep -Eq 'ERROR|FATAL|PANIC' ../out; then exit 1; fi
             echo 'select count(*) from three' | postgres --single -D {folder} shop | grep -q 'count = \"1\"'"
        ));
        let found = problems(&server.verify("packed.tar"));
        let has_error = server.verify("packed.tar").verdict == Verdict::Fail;
        assert_eq!(has_error, !start.status.success(), "{name}: {found:?}");
    }
}

/// Before PostgreSQL 13, there is no manifest that would show the damage.
#[test]
fn control_files_in_a_packed_base_archive_are_checked() {
    for name in ["pg_control", "pg_filenode.map", "backup_label"] {
        let mut files = databases::data_files();
        support::members::each(&mut files, name, |file| file.content.as_mut().unwrap()[9] ^= 1);
        let mut members = databases::postgres();
        members.retain(|member| !member.name.ends_with("backup_manifest"));
        put(&mut members, "base.tar.gz", &gzip(&pack(&files)));
        let outcome = support::members::verify(&members);
        let is_reported = |finding: &veritar::Finding| finding.code == &veritar_core::code::POSTGRES_CONTROL;
        assert!(outcome.findings.iter().any(is_reported), "{name}: {:#?}", outcome.findings);
    }
}

/// PostgreSQL refuses a data directory that other users can read.
#[test]
fn the_mode_of_the_data_directory_is_checked() {
    let shell = support::shell::Shell::new("mkdir data");
    shell.write("files.tar", &pack(&databases::stopped_postgres()));
    for (mode, is_refused) in [(700, false), (755, true)] {
        let report = shell.ok(&format!("tar -C data -xf files.tar; chmod {mode} data; tar -c data | veritar verify -"));
        assert_eq!(report.contains("postgres/folder-mode"), is_refused, "{report}");
    }
}
