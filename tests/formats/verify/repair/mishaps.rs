//! Repairs after mishaps that people report: appended runs, conversions, stale or moved PAR2 files, and lost volumes.

use std::collections::BTreeMap;
use std::process::Stdio;
use std::time::Duration;

use serde_json::Value;
use support::launch::veritar;
use support::random::Random;
use support::{at, program, programs, root, sampled};
use veritar_testkit::mangled::crlf;
use veritar_testkit::tarball::Tarball;

use super::{GPG, REPAIR, folder, small_tar};
use crate::verify::parity::{Folder, noise};

/// The exit code and the JSON report of a repair of `old` into `new`.
fn repair(folder: &Folder, options: &str) -> (i32, Value) {
    let (code, text) = folder.run(&format!("rm -rf new new.members.txt; {REPAIR} --format json {options}"));
    (code, serde_json::from_str(&text).unwrap_or_else(|_| panic!("{text}")))
}

fn status(result: &(i32, Value)) -> (i32, &str) {
    (result.0, result.1["status"].as_str().unwrap())
}

#[test]
#[ignore = "nightly: starts the program many times"]
fn conversions_and_text_around_the_data_are_undone() {
    let folder = folder(&Tarball::default().file("text", &small_tar()).file("noise", &noise("noise", 9000)).end());
    let swapped = |file: &[u8]| file.chunks(2).flat_map(|pair| pair.iter().rev().copied()).collect::<Vec<u8>>();
    let writers = ["gzip", "cat", "gpg", "zstd -q", "xz -0", "bzip2", "lzip -0", "lz4 -q"];
    for writer in writers {
        if !program(writer.split(' ').next().unwrap()) {
            continue;
        }
        folder.shell(&format!("{} < tar > whole", writer.replace("gpg", &format!("{GPG} -c"))));
        let whole = folder.read("whole");
        let prompted = [&b"backup@host's password: "[..], &whole].concat();
        let through_ssh = crlf(&[&b"Last login: Monday\n"[..], &whole, b"Connection to host closed.\n"].concat());
        for (change, old) in [("prompt", prompted), ("ssh -t", through_ssh), ("swapped", swapped(&whole))] {
            folder.write("old", &old);
            let expected = if writer == "cat" { (3, "probably-repaired") } else { (0, "repaired") };
            assert_eq!(status(&repair(&folder, "")), expected, "{writer}, {change}");
            assert!(folder.read("new") == whole, "{writer}, {change}");
        }
        let digest = folder.shell("sha256sum < whole | cut -c -64");
        assert_eq!(status(&repair(&folder, &format!("--digest sha256:{digest}"))), (0, "repaired"), "{writer}");
    }
    let (code, text) = folder.run("dd if=tar of=old conv=swab status=none; veritar verify old");
    assert!(code == 3 && text.contains("mangled/swapped-bytes") && text.contains("dd conv=swab"), "{text}");
}

#[test]
fn a_dump_that_went_through_a_terminal_is_restored_with_the_printed_command() {
    if !programs(&["gzip", "sqlite3"]) {
        return;
    }
    let folder = folder(&[]);
    let rows = "select randomblob(300) from generate_series(1, 100)";
    folder.shell(&format!("sqlite3 database 'create table files as {rows}'"));
    folder.write("converted", &crlf(&folder.read("database")));
    let (code, text) = folder.run(&format!("gzip < converted > old; {REPAIR}"));
    assert!(code == 3 && text.starts_with("PROBABLY REPAIRED"), "{text}");
    folder.shell("gzip -d < new | cmp - database");
    let advice = "veritar extract new --to restored";
    assert!(text.contains(advice), "{text}");
    folder.shell(&format!("{advice}; cmp restored/new database"));

    let (code, text) = folder.run(&format!("rm new*; head -c -30 {} > old; {REPAIR}", at("good/shop.sql.gz")));
    assert!(code == 1 && text.contains(advice), "{text}");
    folder.shell(&format!("rm -r restored; {advice}; gzip -d < new | cmp - restored/new"));
}

#[test]
#[ignore = "nightly: repairs and extracts many archives"]
fn extracting_leaves_the_best_copy_of_each_name() {
    if !programs(&["gzip", "tar"]) {
        return;
    }
    let folder = folder(&[]);
    let backup = |day: &str| {
        for name in ["linked", "same", "last"] {
            folder.write(
                &format!("data/{name}"),
                &noise(&[name, if name == "same" { "" } else { day }].concat(), 20_000),
            );
        }
        let date = if day == "monday" { "2020-01-06" } else { "2020-01-07" };
        folder.shell(&format!("ln -f data/linked data/link; touch -d {date} data/*; cp -a data {day}"));
        folder.shell(&format!("tar -C data -cz linked link same last > {day}.tgz"));
    };
    folder.shell("mkdir data");
    backup("monday");
    backup("tuesday");

    let extract = "rm -rf out; mkdir out; tar -C out -xzf new; ls out | xargs";
    folder.shell("(cat monday.tgz; head -c -5000 tuesday.tgz) > old");
    assert_eq!(status(&repair(&folder, "")), (1, "salvaged"));
    assert_eq!(
        folder.shell(extract),
        "last last.truncated-copy link link.unproved-copy linked linked.unproved-copy same\n"
    );
    folder.shell("for name in linked link same last; do cmp out/$name monday/$name; done; cmp out/link.unproved-copy tuesday/link");

    // The older backup comes later in the file.
    folder.shell("cat tuesday.tgz monday.tgz > old");
    assert_eq!(status(&repair(&folder, "")), (1, "salvaged"));
    assert_eq!(folder.shell(extract), "last last.older-copy link link.older-copy linked linked.older-copy same\n");
    folder.shell(
        "for name in linked link same last; do cmp out/$name tuesday/$name; done; cmp out/last.older-copy monday/last",
    );
}

#[test]
fn stale_par2_files_roll_nothing_back() {
    if !programs(&["gzip", "gpg", "par2"]) {
        return;
    }
    let yesterday = Tarball::default().file("old", &noise("old", 9000));
    let folder = folder(&yesterday.clone().end());
    folder.write("today", &yesterday.file("appended", &noise("appended", 3000)).end());
    let gpg = format!("{GPG} -c");
    for (writer, today, expected) in sampled(
        2,
        [
            ("gzip", "gzip < today", (0, "intact")),
            ("cat", "cat today", (0, "intact")),
            ("gzip", "gzip < today | head -c -1000", (1, "salvaged")),
            (&gpg, &format!("cat yesterday; {gpg} < today"), (1, "salvaged")),
        ],
    ) {
        folder.shell(&format!("rm -f *.par2; {writer} < tar > old; cp old yesterday; par2 create -q -s512 -c40 old"));
        folder.shell(&format!("({today}) > old"));
        let result = repair(&folder, "");
        assert_eq!(status(&result), expected, "{today}");
        assert!(result.1["notes"].to_string().contains("stale"), "{today}: {}", result.1);
        let (_, text) = folder.run("veritar verify old --rules none --passphrase-file passphrase");
        assert!(!text.contains("source/repairable"), "{today}: {text}");

        folder.shell("(head -c 3000 yesterday; tail -c +3600 yesterday) > old");
        assert_eq!(status(&repair(&folder, "")), (0, "repaired"), "{writer}");
        folder.shell("cmp new yesterday");
    }
}

#[test]
fn par2_files_are_found_after_moves_and_renames() {
    if !programs(&["par2"]) {
        return;
    }
    let folder = folder(&small_tar());
    for (set, then, archive) in [
        ("-B$PWD backups/day/set.par2", "", "backups/day/b.tar"),
        ("-B$PWD/backups backups/set.par2", "", "backups/day/b.tar"),
        ("-B$PWD backups/day/set.par2", "mv backups/day backups/moved", "backups/moved/b.tar"),
        ("backups/day/set.par2", "mv backups/day/b.tar backups/day/conflict.tar", "backups/day/conflict.tar"),
    ] {
        folder.shell(
            "rm -rf backups new; mkdir -p backups/day; cp tar backups/day/b.tar; head -c 5000 tar > backups/day/notes",
        );
        folder.shell(&format!("par2 create -q -s512 -c4 {set} backups/day/*; {then}"));
        folder.write(archive, &small_tar()[600..]);
        let (code, text) = folder.run(&format!("veritar repair {archive} --to new"));
        assert!(code == 0 && folder.read("new") == small_tar(), "{set}, {then}: {text}");
    }
}

#[test]
fn the_par2_files_of_another_night_prove_no_repair() {
    if !programs(&["par2", "tar"]) {
        return;
    }
    for (then, expected) in [
        ("", (3, "probably-repaired")),
        ("rm other; touch -d tomorrow other*.par2", (3, "probably-repaired")),
        ("mv other old; par2 create -q -s512 -c4 old; mv old old.1; cp whole old", (3, "probably-repaired")),
        ("mv old tuesday; par2 create -q -s512 -c4 tuesday; mv tuesday old", (0, "repaired")),
        ("par2 create -q -s512 -c1 old", (1, "salvaged")),
        ("par2 create -q -s512 -c4 old", (0, "repaired")),
    ] {
        let folder = folder(&[]);
        folder.write("same", &noise("same", 40 * 512));
        folder.shell(&format!(
            "echo monday > day; tar -cf other same day; par2 create -q -s512 -c4 other
             echo tuesday > day; tar -cf old same day; cp old whole; {then}"
        ));
        // The only member in which the two nights differ is lost.
        folder.shell("dd if=same of=old bs=512 seek=41 count=2 conv=notrunc status=none");
        assert_eq!(status(&repair(&folder, "")), expected, "{then}");
        assert_eq!(folder.read("new") == folder.read("whole"), expected.0 == 0, "{then}");
    }
}

#[test]
fn salvaging_continues_after_a_lost_volume() {
    if !programs(&["tar"]) {
        return;
    }
    let folder = folder(&[]);
    folder.shell("mkdir data");
    let sizes = [3000, 70_000, 3000, 9000, 9000, 9000, 9000, 9000, 9000];
    for (name, size) in ('a'..).zip(sizes) {
        folder.write(&format!("data/{name}"), &noise(&name.to_string(), size));
    }
    let files: String = (1..=12).map(|number| format!(" -f v{number:02}")).collect();
    for format in ["gnu", "pax"] {
        for lost in ["v02", "v05"] {
            folder.shell(&format!(
                "rm -rf v?? new* out; tar --format={format} --sort=name -c -M -L 20{files} data; rm {lost}"
            ));
            let (code, text) = folder.run("veritar repair v?? --to new");
            assert!(code == 1 && text.contains("volume/sequence"), "{format}, {lost}: {text}");
            folder.shell("mkdir out; tar -C out -xf new");

            let list = String::from_utf8(folder.read("new.members.txt")).unwrap();
            let unproved: Vec<&str> = list.lines().filter_map(|line| line.strip_prefix("unproved\t")).collect();
            assert!(unproved.contains(&"data/i") && list.contains("damaged\t"), "{format}, {lost}: {list}");
            for name in unproved {
                assert!(folder.read(&format!("out/{name}")) == folder.read(name), "{format}, {lost}: {name}");
            }
        }
    }
}

#[test]
fn nothing_is_left_after_a_limit_a_bad_destination_or_a_signal() {
    let folder = folder(&Tarball::default().file("zeros", &vec![0; 3 << 20]).file("last", b"x").end());
    if !program("gzip") {
        return;
    }
    folder.shell("gzip < tar > whole; head -c 2000 whole > old");
    let files = folder.shell("ls -A");
    for (arguments, expected) in [
        ("whole --to new --limit output-bytes=1000000", 3),
        ("old --to new --limit output-bytes=1000000", 3),
        ("old --to new/", 2),
        (&format!("old --to {}", "n".repeat(250)), 4),
    ] {
        let (code, text) = folder.run(&format!("veritar repair {arguments}"));
        assert_eq!((code, folder.shell("ls -A")), (expected, files.clone()), "{arguments}: {text}");
    }

    // Random data takes long to compress, so the signal arrives while the new file is written.
    folder.write("large", &Tarball::default().file("noise", &noise("noise", 8 << 20)).end());
    folder.shell("(gzip -1 < large; echo rubbish | gzip | head -c 12) > old; rm large");
    let mut command = veritar();
    let mut child = command
        .args(["repair", "old", "--to", "new"])
        .current_dir(folder.path("."))
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    let is_writing = || {
        let mut entries = std::fs::read_dir(folder.path(".")).unwrap().flatten();
        entries.any(|entry| {
            entry.path().extension().is_some_and(|end| end == "partial")
                && entry.metadata().is_ok_and(|file| file.len() > 0)
        })
    };
    while !is_writing() {
        assert!(child.try_wait().unwrap().is_none());
        std::thread::sleep(Duration::from_millis(2));
    }
    rustix::process::kill_process(rustix::process::Pid::from_child(&child), rustix::process::Signal::TERM).unwrap();
    assert_eq!((child.wait().unwrap().code(), folder.shell("ls -A")), (Some(143), files));
}

#[test]
fn the_advice_for_a_zeroed_start_is_a_repair() {
    let folder = folder(&[vec![0; 4096], noise("rest", 5000)].concat());
    let (code, text) = folder.run("veritar verify --rules none tar");
    assert!(code == 1 && text.contains("mangled/zeros") && text.contains("veritar repair"), "{text}");
}

/// The source text is that of this project. The manual gives the figure for other text.
#[test]
#[ignore = "nightly: salvages several megabytes of deflate for each of twelve damages"]
fn few_unproved_members_of_encrypted_source_text_are_wrong() {
    if !programs(&["gpg", "tar"]) {
        return;
    }
    let folder = folder(&[]);
    folder.shell(&format!("tar --sort=name -C {} -c src | {GPG} -c > whole", root().display()));
    let (whole, random) = (folder.read("whole"), &mut Random::new(1));
    let mut counts = BTreeMap::<bool, usize>::new();
    for round in 0..12 {
        let place = 1000 + random.below(whole.len() - 10_000);
        let (removed, added) = [(4096, vec![0; 4096]), (1, vec![!whole[place]]), (700, Vec::new())][round % 3].clone();
        folder.write("old", &[&whole[..place], &added, &whole[place + removed..]].concat());
        let (_, report) = repair(&folder, "");
        folder.shell(
            "rm -rf out; mkdir out; veritar cat new --passphrase-file passphrase | tar -x -C out 2> log || true",
        );
        for member in report["members"].as_array().unwrap() {
            if let (Some(path), Some("file"), Some("unproved")) =
                (member["path"].as_str(), member["kind"].as_str(), member["condition"].as_str())
            {
                let is_right =
                    std::fs::read(root().join(path)).ok() == std::fs::read(folder.path("out").join(path)).ok();
                *counts.entry(is_right).or_default() += 1;
            }
        }
    }
    let (right, wrong) = (counts[&true], counts.get(&false).copied().unwrap_or(0));
    assert!(right > 2000 && wrong * 20 <= right + wrong, "{right} right, {wrong} wrong");
}

#[test]
#[ignore = "nightly: repairs and extracts many archives"]
fn a_second_run_after_a_crash_is_recovered_completely() {
    if !programs(&["gzip", "tar"]) {
        return;
    }
    // Every member takes four blocks, so the declared end of the truncated one meets a header of the second run.
    let run = |day: &str| {
        let file = |tar: Tarball, number: u8| tar.file(&format!("f{number}"), &noise(&format!("{day}{number}"), 1536));
        let large = if day == "monday" { 1536 + 512 + 4 * 2048 } else { 100 };
        (0..8).fold(Tarball::default(), file).file("large", &noise(day, large)).end()
    };
    let folder = folder(&run("tuesday"));
    folder.write("monday", &run("monday"));
    folder.shell("mkdir tuesday; tar -C tuesday -xf tar");
    for old in ["head -c 18944 monday; cat tar", "gzip < monday | head -c 18000; gzip < tar"] {
        folder.shell(&format!("({old}) > old"));
        assert_eq!(status(&repair(&folder, "")), (1, "salvaged"), "{old}");
        folder.shell("rm -rf out; mkdir out; tar -C out -xf new; rm out/*-copy; diff -r out tuesday");
    }
}
