//! Backups that carry their own checksums: snapshots of Consul, Nomad and Vault, and backups of PostgreSQL. Built after
//! the documentation and source code of these products, without veritar's code.

use std::fmt::Write as _;

use sha2::{Digest as _, Sha256};

use super::{Member, TIME, pack};
use crate::gzip;

fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |mut text, byte| {
        write!(text, "{byte:02x}").unwrap();
        text
    })
}

fn file(name: &str, content: impl AsRef<[u8]>) -> Member {
    Member::file(name, content, 0o600, TIME)
}

/// The lines that `sha256sum` writes for files.
pub fn sha256_sums(files: &[Member]) -> Vec<u8> {
    let line = |file: &Member| {
        format!("{}  {}\n", hex(&Sha256::digest(file.content.as_ref().unwrap())), file.name).into_bytes()
    };
    files.iter().flat_map(line).collect()
}

/// A snapshot of Vault. Those of Consul and Nomad lack the last file.
pub fn hashicorp() -> Vec<Member> {
    let meta = r#"{"Version":1,"ID":"2-1207-1631549510000","Index":1207,"Term":2,"Size":4096}"#;
    let mut members = vec![file("meta.json", format!("{meta}\n")), file("state.bin", [7; 4_096])];
    members.push(file("SHA256SUMS", sha256_sums(&members)));
    members.push(file("SHA256SUMS.sealed", [9; 200]));
    members
}

/// Where the only segment begins: number 0x30, because segments have 1 MiB here.
const WAL_START: u64 = 0x300_0000;
const WAL_NAME: &str = "000000010000000000000030";
const RECORD: usize = 24;

/// The record that ends a backup: data of 8 bytes, with the position where the backup starts.
pub const BACKUP_END: &[u8] = b"\xff\x08\x28\0\0\x03\0\0\0\0";

/// A WAL segment with these records, and the position after the last.
pub fn wal_segment(records: &[&[u8]]) -> (Vec<u8>, u64) {
    let mut segment = vec![0; 1 << 20];
    let page_header = |page: &mut [u8], address: u64, is_first: bool| {
        // The magic number of PostgreSQL 15.
        page[..2].copy_from_slice(&0xd110_u16.to_le_bytes());
        page[2..4].copy_from_slice(&(if is_first { 2_u16 } else { 0 }).to_le_bytes());
        page[4..8].copy_from_slice(&1_u32.to_le_bytes());
        page[8..16].copy_from_slice(&address.to_le_bytes());
        if is_first {
            page[24..32].copy_from_slice(&7_u64.to_le_bytes());
            page[32..36].copy_from_slice(&(1_u32 << 20).to_le_bytes());
            page[36..40].copy_from_slice(&8_192_u32.to_le_bytes());
        }
    };
    page_header(&mut segment, WAL_START, true);
    let (mut at, mut previous) = (40, 0_u64);
    for content in records {
        let mut header = [0; RECORD];
        header[..4].copy_from_slice(&((RECORD + content.len()) as u32).to_le_bytes());
        header[8..16].copy_from_slice(&previous.to_le_bytes());
        (header[16], header[17]) = if *content == BACKUP_END { (0x50, 0) } else { (0, 10) };
        let crc = crc32c::crc32c_append(crc32c::crc32c(content), &header[..20]);
        header[20..].copy_from_slice(&crc.to_le_bytes());
        previous = WAL_START + at as u64;
        segment[at..][..RECORD].copy_from_slice(&header);
        segment[at + RECORD..][..content.len()].copy_from_slice(content);
        at = (at + RECORD + content.len()).next_multiple_of(8);
    }
    assert!(at <= 8_192, "the records fit on a page");
    (segment, WAL_START + at as u64)
}

/// A `backup_manifest` for these files, which needs WAL up to `end`.
pub fn manifest(files: &[Member], end: u64) -> Vec<u8> {
    let mut text = "{ \"PostgreSQL-Backup-Manifest-Version\": 1,\n\"Files\": [\n".to_owned();
    for (index, file) in files.iter().filter(|file| file.content.is_some()).enumerate() {
        let content = file.content.as_ref().unwrap();
        let comma = if index == 0 { "" } else { ",\n" };
        let checksum = hex(&crc32c::crc32c(content).to_le_bytes());
        write!(
            text,
            "{comma}{{ \"Path\": \"{}\", \"Size\": {}, \"Last-Modified\": \"2021-09-13 16:11:50 GMT\", \
             \"Checksum-Algorithm\": \"CRC32C\", \"Checksum\": \"{checksum}\" }}",
            file.name,
            content.len()
        )
        .unwrap();
    }
    let (start, end) = (WAL_START + 40, end & 0xffff_ffff);
    write!(
        text,
        "\n],\n\"WAL-Ranges\": [\n{{ \"Timeline\": 1, \"Start-LSN\": \"0/{start:X}\", \"End-LSN\": \"0/{end:X}\" }}\n],\n"
    )
    .unwrap();
    let digest = hex(&Sha256::digest(&text));
    writeln!(text, "\"Manifest-Checksum\": \"{digest}\"}}").unwrap();
    text.into_bytes()
}

/// Where the control file has the number by which its layout is known: in PostgreSQL 11, in 12 to 18, and in 19.
pub const CONTROL_LAYOUTS: [usize; 3] = [200, 208, 216];

/// The control file of a server in this state, with its CRC-32C. Pages have checksums.
pub fn control_file(state: u32, layout: usize) -> Vec<u8> {
    let mut bytes = vec![2; 8_192];
    // The state, and the timeline.
    for (at, number) in [(16, state), (48, 1), (layout + 20, 1 << 20), (layout + 44, 1)] {
        bytes[at..at + 4].copy_from_slice(&number.to_le_bytes());
    }
    // The last checkpoint, where replay starts from it, and a number by which the layout is known.
    for (at, number) in [(32, WAL_START + 40), (40, WAL_START + 40), (layout, 1_234_567_f64.to_bits())] {
        bytes[at..at + 8].copy_from_slice(&number.to_le_bytes());
    }
    let checksum = crc32c::crc32c(&bytes[..layout + 80]);
    bytes[layout + 80..layout + 84].copy_from_slice(&checksum.to_le_bytes());
    bytes
}

/// The files of a small data directory, without WAL.
pub fn data_files() -> Vec<Member> {
    let folders = [
        "pg_commit_ts/",
        "pg_logical/mappings/",
        "pg_logical/snapshots/",
        "pg_multixact/members/",
        "pg_multixact/offsets/",
        "pg_notify/",
        "pg_replslot/",
        "pg_subtrans/",
        "pg_twophase/",
        "pg_xact/",
    ];
    let folders = folders.map(|name| Member::directory(name, 0o700, TIME));
    let files = [
        file("backup_label", BACKUP_LABEL),
        file("PG_VERSION", "15\n"),
        file("base/5/PG_VERSION", "15\n"),
        file("base/5/pg_filenode.map", file_map(&[])),
        file("base/5/16385", [1; 8_192]),
        file("postgresql.conf", ""),
        file("pg_hba.conf", "local all all peer\n"),
        file("global/pg_filenode.map", file_map(&[])),
        file("global/pg_control", control_file(6, CONTROL_LAYOUTS[1])),
        file("pg_xact/0000", [0x55; 8_192]),
        file("pg_multixact/offsets/0000", [0; 8_192]),
        file("pg_multixact/members/0000", [0; 8_192]),
    ];
    folders.into_iter().chain(files).collect()
}

/// The label of a backup that starts with the only segment.
pub const BACKUP_LABEL: &str =
    "START WAL LOCATION: 0/3000028 (file 000000010000000000000030)\nCHECKPOINT LOCATION: 0/3000028\n";

/// The data directory of a server that was stopped, with one table.
pub fn stopped_postgres() -> Vec<Member> {
    let (wal, _) = wal_segment(&[b"checkpoint"]);
    let mut members = data_files();
    members.retain(|member| member.name != "backup_label" && member.name != "base/5/16385");
    let control = members.iter_mut().find(|member| member.name == "global/pg_control").unwrap();
    control.content = Some(control_file(1, CONTROL_LAYOUTS[1]));
    members.iter_mut().find(|member| member.name == "global/pg_filenode.map").unwrap().content =
        Some(file_map(&[[1_262, 1_262]]));
    members.push(file("global/1262", database_table(&[(5, "postgres")])));
    members.push(file(&format!("pg_wal/{WAL_NAME}"), wal));
    members
}

/// A `pg_filenode.map` of PostgreSQL 15, with pairs of a table's OID and the number of its file.
fn file_map(pairs: &[[u32; 2]]) -> Vec<u8> {
    let numbers = [&[0x0059_2717, u32::try_from(pairs.len()).unwrap()], pairs.as_flattened()].concat();
    let mut map: Vec<u8> = numbers.iter().flat_map(|number| number.to_le_bytes()).collect();
    // 62 pairs have room.
    map.resize(504, 0);
    map.extend(crc32c::crc32c(&map).to_le_bytes());
    map.resize(512, 0);
    map
}

/// The table `pg_database` of PostgreSQL 12 and later with these rows, on a page without a valid checksum.
pub fn database_table(databases: &[(u32, &str)]) -> Vec<u8> {
    let mut page = vec![0; 8_192];
    let mut start = 8_192;
    for (index, (number, name)) in databases.iter().enumerate() {
        start -= 96;
        let pointer = start as u32 | 1 << 15 | 92 << 17;
        page[24 + 4 * index..][..4].copy_from_slice(&pointer.to_le_bytes());
        // 18 columns. Its transaction is known to be committed, and no other deleted the row.
        page[start + 18] = 18;
        page[start + 20..][..2].copy_from_slice(&0x0900_u16.to_le_bytes());
        page[start + 22] = 24;
        page[start + 24..][..4].copy_from_slice(&number.to_le_bytes());
        page[start + 28..][..name.len()].copy_from_slice(name.as_bytes());
    }
    page[12..14].copy_from_slice(&((24 + 4 * databases.len()) as u16).to_le_bytes());
    page
}

/// A data directory with its WAL and manifest, as `pg_basebackup -X fetch -D -` writes it.
pub fn postgres_data() -> Vec<Member> {
    let (wal, end) = wal_segment(&[b"first", b"", BACKUP_END]);
    let mut members = data_files();
    let manifest = manifest(&members, end);
    members.push(file(&format!("pg_wal/{WAL_NAME}"), wal));
    members.push(file("backup_manifest", manifest));
    members
}

/// The folder that `pg_basebackup --format tar --gzip` writes.
pub fn postgres() -> Vec<Member> {
    let (wal, end) = wal_segment(&[b"first", b"", BACKUP_END]);
    let tablespace = [file("PG_15_202209061/5/16390", [3; 8_192])];
    let listed = file("pg_tblspc/16384/PG_15_202209061/5/16390", [3; 8_192]);
    let mut files = data_files();
    files.push(file("tablespace_map", "16384 /srv/space\n"));
    let manifest = manifest(&[&files[..], &[listed]].concat(), end);
    vec![
        file("backup/16384.tar.gz", gzip(&pack(&tablespace))),
        file("backup/base.tar.gz", gzip(&pack(&files))),
        file("backup/pg_wal.tar.gz", gzip(&pack(&[file(WAL_NAME, wal)]))),
        file("backup/backup_manifest", manifest),
    ]
}

/// `pg_wal.tar` with the manifest, which is beside it otherwise.
pub fn postgres_part() -> Vec<Member> {
    let (wal, end) = wal_segment(&[b"first"]);
    vec![file(WAL_NAME, wal), file("backup_manifest", manifest(&[], end))]
}

/// A dump by `pg_dump` of PostgreSQL 15 as SQL, with one table, shortened.
pub const SQL_DUMP: &str = "--
-- PostgreSQL database dump
--

-- Dumped from database version 15.1
-- Dumped by pg_dump version 15.1

SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;

--
-- Name: goods; Type: TABLE; Schema: public; Owner: shop
--

CREATE TABLE public.goods (
    number integer NOT NULL,
    name text
);

--
-- Data for Name: goods; Type: TABLE DATA; Schema: public; Owner: shop
--

COPY public.goods (number, name) FROM stdin;
1\tbread
2\tsalt
\\.


--
-- PostgreSQL database dump complete
--

";

/// The only member of a dump as SQL, with its database and server named as in dumps by `mysqldump`.
pub fn sql_dump() -> Vec<Member> {
    vec![file("database-dump.sql", mysql_dump("shop", "8.0.36"))]
}

/// A dump by `mysqldump`, shortened.
pub fn mysql_dump(database: &str, version: &str) -> String {
    format!(
        "-- MySQL dump 10.13  Distrib 8.0.36, for Linux (x86_64)\n--\n-- Host: localhost    Database: {database}\n\
         -- ------------------------------------------------------\n-- Server version\t{version}\n\n\
         /*!40111 SET @OLD_SQL_NOTES=@@SQL_NOTES, SQL_NOTES=0 */;\n\n\
         CREATE TABLE `goods` (\n  `number` int NOT NULL\n);\nINSERT INTO `goods` VALUES (1),(2);\n\n\
         /*!40111 SET SQL_NOTES=@OLD_SQL_NOTES */;\n\n-- Dump completed on 2021-09-13 16:11:50\n"
    )
}

/// A folder by mydumper 0.10, with a table that has rows and, as with `--build-empty-files`, one that has none.
pub fn mydumper() -> Vec<Member> {
    const SETTINGS: &str = "/*!40101 SET NAMES binary*/;\n/*!40014 SET FOREIGN_KEY_CHECKS=0*/;\n\n";
    vec![
        file("export/metadata", "Started dump at: 2026-12-01 02:00:00\nFinished dump at: 2026-12-01 02:00:01\n"),
        file("export/shop-schema-create.sql", "CREATE DATABASE `shop`;\n"),
        file("export/shop.goods-schema.sql", format!("{SETTINGS}CREATE TABLE `goods` (\n  `name` text\n);\n")),
        file(
            "export/shop.goods.00000.sql",
            format!("{SETTINGS}INSERT INTO `goods` VALUES\n(\"salt; (\"),\n(\"tea\");\n"),
        ),
        file("export/shop.empty-schema.sql", format!("{SETTINGS}CREATE TABLE `empty` (\n  `name` text\n);\n")),
        file("export/shop.empty.sql", ""),
        file(
            "export/shop.goods-schema-triggers.sql",
            format!(
                "{SETTINGS}SET @PREV_CHARACTER_SET_CLIENT=@@CHARACTER_SET_CLIENT;\nCREATE DEFINER=`root`@`localhost` trigger t \
                 before insert on goods for each row begin\n-- don't\ncounted: loop\n insert into log values (1);\n leave counted;\n\
                 end loop;\nend;\nSET character_set_client = @PREV_CHARACTER_SET_CLIENT;\n"
            ),
        ),
    ]
}

/// A snapshot of Redis 5 with one key.
pub fn redis_snapshot() -> Vec<u8> {
    redis_snapshot_of_version(9)
}

/// A snapshot with one key, in this version of the format.
pub fn redis_snapshot_of_version(version: u16) -> Vec<u8> {
    /// The polynomial of CRC-64/REDIS, with its bits reversed.
    const POLYNOMIAL: u64 = 0x95AC_9329_AC4B_C9B5;

    let content = [format!("REDIS{version:04}").as_bytes(), b"\xFE\x00\x00\x05bread\x03rye\xFF"].concat();
    let mut checksum = 0;
    for byte in &content {
        checksum ^= u64::from(*byte);
        for _ in 0..8 {
            checksum = (checksum >> 1) ^ if checksum & 1 == 1 { POLYNOMIAL } else { 0 };
        }
    }
    [&content[..], &checksum.to_le_bytes()].concat()
}

/// The only member of a snapshot of Redis.
pub fn redis() -> Vec<Member> {
    vec![file("database.rdb", redis_snapshot())]
}

/// The only member of an SQLite database, with one table.
pub fn sqlite_database() -> Vec<Member> {
    vec![file("database.sqlite", sqlite("goods", &["bread", "salt"]))]
}

/// An SQLite database with two pages of 512 bytes, and one table with the column `name`.
pub fn sqlite(table: &str, names: &[&str]) -> Vec<u8> {
    let sql = format!("CREATE TABLE {table}(name)");
    let text = |text: &str| u8::try_from(13 + 2 * text.len()).unwrap();
    let types = [6, text("table"), text(table), text(table), 1, text(&sql)];
    let schema = [&types[..], b"table", table.as_bytes(), table.as_bytes(), &[2], sql.as_bytes()].concat();
    let rows: Vec<Vec<u8>> = names.iter().map(|name| [&[2, text(name)][..], name.as_bytes()].concat()).collect();
    let mut header = b"SQLite format 3\0\x02\0\x01\x01\0\x40\x20\x20".to_vec();
    // Changes, pages, free pages, version of the schema, its format, size of the cache, largest root, encoding.
    for number in [1_u32, 2, 0, 0, 1, 4, 0, 0, 1] {
        header.extend(number.to_be_bytes());
    }
    header.resize(92, 0);
    header.extend([1_u32, 3_040_001].map(u32::to_be_bytes).concat());
    [sqlite_leaf(&header, &[schema]), sqlite_leaf(&[], &rows)].concat()
}

fn sqlite_leaf(header: &[u8], records: &[Vec<u8>]) -> Vec<u8> {
    let mut page = header.to_vec();
    page.push(13);
    page.resize(512, 0);
    let mut end = 512;
    for (row, record) in (1_u8..).zip(records) {
        let cell = [&[u8::try_from(record.len()).unwrap(), row][..], record.as_slice()].concat();
        end -= cell.len();
        page[end..][..cell.len()].copy_from_slice(&cell);
        page[header.len() + 6 + 2 * usize::from(row)..][..2]
            .copy_from_slice(&u16::try_from(end).unwrap().to_be_bytes());
    }
    page[header.len() + 3..][..2].copy_from_slice(&u16::try_from(records.len()).unwrap().to_be_bytes());
    page[header.len() + 5..][..2].copy_from_slice(&u16::try_from(end).unwrap().to_be_bytes());
    page
}

/// A dump by `pg_dump --format tar`, with one table and one large object.
pub fn postgres_dump() -> Vec<Member> {
    vec![
        file("toc.dat", toc("shop")),
        file("3344.dat", "1\tbread\n\\.\n\n\n"),
        file("blob_16402.dat", "large"),
        file("blobs.toc", "16402 blob_16402.dat\n"),
        file("restore.sql", "--\n"),
    ]
}

/// A table of contents in version 1.14, as PostgreSQL 12 to 15 write it.
pub fn toc(database: &str) -> Vec<u8> {
    let number = |number: i32| [&[u8::from(number < 0)][..], &number.unsigned_abs().to_le_bytes()].concat();
    let text = |text: &str| [&number(text.len() as i32)[..], text.as_bytes()].concat();
    let none = number(-1);
    let mut toc = b"PGDMP\x01\x0e\x00\x04\x08\x03".to_vec();
    // Compression, and the time.
    for value in [0, 50, 11, 16, 13, 8, 121, 0] {
        toc.extend(number(value));
    }
    for value in [database, "15.1", "15.1"] {
        toc.extend(text(value));
    }
    toc.extend(number(3));
    for (description, data) in [("TABLE", ""), ("TABLE DATA", "3344.dat"), ("BLOBS", "3345.dat")] {
        toc.extend([number(7), number(i32::from(!data.is_empty()))].concat());
        toc.extend([text("0"), text("0"), text("goods"), text(description), number(2)].concat());
        // Statements, schema, tablespace, access method, owner, OIDs.
        toc.extend([text("CREATE"), text(""), none.clone(), text("public"), text(""), text("heap")].concat());
        toc.extend([text("postgres"), text("false"), text("6"), none.clone(), text(data)].concat());
    }
    toc
}
