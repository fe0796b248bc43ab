//! `veritar extract --salvage`.

use std::os::unix::fs::MetadataExt as _;

use support::digest::sha256;
use support::program;
use support::random::Random;
use veritar_testkit::gzip;
use veritar_testkit::products::databases;
use veritar_testkit::tarball::{Header, Tarball};

use super::site::{NONE, Site};

const LIST: &str = "VERITAR-MEMBERS.txt";

fn content(seed: u64) -> Vec<u8> {
    Random::new(seed).bytes(3000)
}

/// The header of `data/third` is at byte 7680, and its content follows at byte 8192.
fn archive() -> Vec<u8> {
    let files = Tarball::default().directory("data/").file("data/first", &content(1)).file("data/second", &content(2));
    files.file("data/third", &content(3)).end()
}

#[test]
fn damaged_files_are_kept_apart_and_listed_as_by_repair() {
    let site = Site::new();
    site.write("archive", &archive()[..8192 + 1000]);
    assert_eq!(site.run("\"$veritar\" repair archive --to repaired").code, Some(1));

    let runs = [site.extract("archive --to file --salvage"), site.extract_piped("archive", "--to pipe --salvage")];

    for (target, run) in ["file", "pipe"].into_iter().zip(runs) {
        assert_eq!(run.assert(1, &NONE).report["status"], "salvaged");
        assert_eq!(site.files(target), ["VERITAR-DAMAGED/data/third", LIST, "data/first", "data/second"]);
        let read = |path: &str| site.read(&format!("{target}/{path}"));
        assert_eq!([read("data/first"), read("data/second")], [content(1), content(2)]);
        assert_eq!(read("VERITAR-DAMAGED/data/third"), content(3)[..1000]);
        assert_eq!(read(LIST), site.read("repaired.members.txt"));
        assert_eq!(
            read(LIST),
            b"directory\tdata/\nunproved\tdata/first\nunproved\tdata/second\ndamaged\tdata/third\ngap\n"
        );
        assert_eq!(site.path(target).join("VERITAR-DAMAGED").metadata().unwrap().mode() & 0o777, 0o700);
    }
}

#[test]
fn members_after_a_damaged_header_can_be_selected() {
    let site = Site::new();
    let mut archive = archive();
    archive[512..1024].fill(0xff);
    site.write("archive", archive);

    site.extract("archive data/third --strip-components 1 --to target --salvage").assert(1, &NONE);

    assert_eq!(site.files("target"), [LIST, "third"]);
    assert_eq!(site.read("target/third"), content(3));
}

#[test]
fn a_hard_link_to_a_damaged_file_is_kept_apart_too() {
    let site = Site::new();
    let link = Header { name: b"second", typeflag: b'1', link: b"first", ..Header::default() };
    site.write("archive", Tarball::default().file("first", b"wrong").header(&link).file(LIST, b"mine").0);
    site.write("listing", format!("{}  first\n", sha256(b"right")));

    let run = site.extract("archive --to target --salvage --listing listing");

    // The list gives way to a member with its name.
    assert_eq!(run.assert(1, &NONE).report["salvage"]["member_list"], "VERITAR-MEMBERS-2.txt");
    assert_eq!(
        site.files("target"),
        ["VERITAR-DAMAGED/first", "VERITAR-DAMAGED/second", "VERITAR-MEMBERS-2.txt", LIST]
    );
    assert_eq!(site.read(&format!("target/{LIST}")), b"mine");
}

#[test]
fn the_exit_code_is_0_only_if_nothing_is_lost_or_unproved() {
    let site = Site::new();
    let intact = gzip(&Tarball::default().file("file", &content(1)[..60]).end());
    let mut flipped = intact.clone();
    flipped[intact.len() / 2] ^= 4;
    site.write("intact", &intact);
    site.write("flipped", &flipped);
    site.write("hopeless", &intact[..10]);

    let proved = format!("flipped --digest sha256:{}", sha256(&intact));
    for (arguments, code, status) in [("intact", 0, "extracted"), ("flipped", 3, "salvaged"), (&proved, 0, "extracted")]
    {
        let run = site.extract(&format!("{arguments} --to target --salvage"));
        assert_eq!(run.assert(code, &NONE).report["status"], status);
        assert_eq!(
            (site.files("target"), site.read("target/file")),
            (vec!["file".to_owned()], content(1)[..60].into())
        );
        site.remove("target");
    }

    let other_digest = site.extract(&format!("intact --digest sha256:{} --to target --salvage", sha256(b"other")));
    assert_eq!(other_digest.code, Some(1), "{}", other_digest.text);
    site.remove("target");

    assert_eq!(site.extract("hopeless --to target --salvage").assert(1, &NONE).report["status"], "not-extracted");
    assert_eq!(site.names("."), ["flipped", "hopeless", "intact"]);
    assert_eq!(site.read("flipped"), flipped);
}

#[test]
#[ignore = "nightly: searches for a flipped bit"]
fn the_start_of_a_truncated_dump_is_kept_apart() {
    let site = Site::new();
    let rows: String = (0..40).map(|number| format!("-- row {}\n", number * 7919)).collect();
    let dump = databases::mysql_dump("shop", "8.0.36") + &rows;
    let compressed = gzip(dump.as_bytes());
    site.write("shop.sql.gz", &compressed[..compressed.len() * 3 / 4]);

    site.extract("shop.sql.gz --to target --salvage").assert(1, &NONE);

    assert_eq!(site.files("target"), ["VERITAR-DAMAGED/shop.sql", LIST]);
    let salvaged = site.read("target/VERITAR-DAMAGED/shop.sql");
    assert!(salvaged.starts_with(&dump.as_bytes()[..dump.len() / 3]) && salvaged.len() < dump.len());
}

#[test]
#[ignore = "nightly: runs par2"]
fn par2_files_give_back_everything() {
    if !program("par2") {
        return;
    }
    let site = Site::new();
    let mut compressed = gzip(&archive());
    site.write("a.tgz", &compressed);
    site.shell("par2 create -q -s1024 -c3 -t1 a.tgz.par2 a.tgz");
    compressed[4000..4500].fill(0);
    site.write("a.tgz", &compressed);

    assert_eq!(site.extract("a.tgz --to target").code, Some(1));
    let run = site.extract("a.tgz --to target --salvage");

    assert_eq!(run.assert(0, &NONE).report["status"], "extracted");
    assert_eq!(site.files("target"), ["data/first", "data/second", "data/third"]);
    assert_eq!(site.read("target/data/second"), content(2));
    assert_eq!(site.read("a.tgz"), compressed);
}

#[test]
fn a_long_path_is_no_damage() {
    let site = Site::new();
    let path = format!("{}file", format!("{}/", "n".repeat(250)).repeat(20));
    site.write("archive", veritar_testkit::extraction::pack(&[('f', &path, ""), ('f', "other", "")]));

    let run = site.extract("archive --to target --salvage");

    assert_eq!(run.assert(0, &NONE).report["extracted"]["files"], 2);
}
