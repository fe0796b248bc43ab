//! The shortcuts that save a pass over an archive, or use more threads, give the results of the long way.

use support::random::Random;
use support::shell::Shell;
use support::{by_tier, programs};

/// Counts the calls of `veritar ARGUMENTS` that strace prints with `options`, and that contain `text`.
fn calls(shell: &Shell, options: &str, arguments: &str, text: &str) -> usize {
    shell.ok(&format!("strace -f -qq -o trace {options} veritar {arguments} > /dev/null"));
    shell.ok("cat trace").lines().filter(|line| line.contains(text)).count()
}

#[test]
fn a_file_name_needs_one_pass() {
    if !programs(&["strace"]) {
        return;
    }
    let shell = Shell::new("mkdir -p d/e; seq 9 > d/e/wanted; seq 5 > d/other; tar -czf a.tgz d");
    for (by_path, by_name) in [
        ("cat a.tgz d/e/wanted", "cat a.tgz wanted"),
        ("extract a.tgz d/e/wanted --to by-path", "extract a.tgz wanted --to by-name"),
    ] {
        let opens = |arguments| calls(&shell, "-e trace=openat", arguments, "\"a.tgz\"");
        assert_eq!(opens(by_name), opens(by_path), "{by_name}");
    }
    shell.ok("veritar cat a.tgz wanted | cmp - d/e/wanted; diff -r by-path by-name; cmp by-name/d/e/wanted d/e/wanted");
}

#[test]
fn a_later_member_corrects_the_guess() {
    let shell = Shell::new(
        "mkdir a b; printf -- '-- MySQL dump 10.13\\nINSERT INTO t VALUES (1' > a/x.sql; echo 'SELECT 1;' | tee b/x.sql > x.sql
         tar -czf path.tgz a/x.sql x.sql; tar -czf twice.tgz b/x.sql a/x.sql
         tar -cf appended.tar b/x.sql; echo 'SELECT 2;' > b/x.sql; tar -rf appended.tar b/x.sql",
    );
    // The damaged dump with the same file name is neither written nor reported.
    shell.ok("veritar cat path.tgz x.sql > out; cmp out x.sql");
    assert_eq!(shell.ok("veritar extract -q path.tgz x.sql --to one; find one -mindepth 1"), "one/x.sql\n");

    shell.fails("veritar cat twice.tgz x.sql > out", 1, &["a/x.sql", "b/x.sql"]);
    assert!(shell.fails("veritar extract twice.tgz x.sql --to none", 1, &[]).contains("extract/no-match"));
    shell.ok("test ! -s out; test ! -e none");

    shell.ok("veritar cat appended.tar x.sql | cmp - b/x.sql");
    shell.ok("veritar extract -q appended.tar x.sql --to last; cmp last/b/x.sql b/x.sql");
}

#[test]
fn the_last_copy_of_a_large_member_is_written_with_or_without_temporary_space() {
    let shell =
        Shell::new("truncate -s 40M f; tar -cf a.tar f; seq 99999 >> f; tar -rf a.tar f; gzip -1 a.tar; mkdir spool");
    for setting in ["TMPDIR=spool", "TMPDIR=/nonexistent", "ulimit -f 20000; TMPDIR=spool"] {
        shell.ok(&format!("({setting} veritar cat a.tar.gz f) | cmp - f; test -z \"$(ls -A spool)\""));
    }
}

#[test]
fn only_the_selected_members_of_a_zip_are_decoded() {
    if !programs(&["zip", "unzip"]) {
        return;
    }
    let shell = Shell::new(
        "seq 50000 > bad; seq 7 > good; zip -q a.zip bad good; cp a.zip renamed.zip
         printf XXXX | dd of=a.zip bs=1 seek=9000 conv=notrunc status=none
         printf m | dd of=renamed.zip bs=1 seek=30 conv=notrunc status=none
         unzip -qt a.zip good; if unzip -qt a.zip bad; then exit 1; fi",
    );
    shell.ok("veritar cat a.zip good | cmp - good");
    shell.ok("gzip -c a.zip > a.zip.gz; veritar cat a.zip.gz good | cmp - good");
    assert!(shell.ok("veritar extract a.zip good --to text").contains("only the selected"));
    let report = shell.ok("veritar extract a.zip good --to one --format json; cmp one/good good");
    assert!(report.contains("zip/not-decoded"), "{report}");
    for command in [
        "cat a.zip bad > out",
        "extract a.zip bad --to two",
        "extract a.zip --to all",
        "list a.zip",
        "verify --allow-unknown a.zip",
        // The headers of the other members are still compared with the directory.
        "extract renamed.zip good --to three",
    ] {
        shell.fails(&format!("veritar {command}"), 1, &[]);
    }
}

#[test]
fn gzip_on_several_threads_writes_one_member() {
    if !programs(&["pigz", "python3"]) {
        return;
    }
    let shell = Shell::new(
        "mkdir data {files,even}{1,2,8}; (seq 400000; head -c 1500000 /dev/urandom; seq 9) > data/f; head -c 2095616 data/f > part; tar -b1 -cf even.tar part",
    );
    for (name, source) in [("files", "files data"), ("even", "command --name even --suffix tar -- cat even.tar")] {
        let (producer, rest) = source.split_once(' ').unwrap();
        for threads in [1, 2, 8] {
            let options = format!("-q --unencrypted --compress gzip --threads {threads} --to {name}{threads}");
            shell.ok(&format!("veritar backup {producer} {options} {rest}; gzip -t {name}{threads}/*.gz"));
            shell.ok(&format!("pigz -t {name}{threads}/*.gz; cmp {name}1/*.gz {name}{threads}/*.gz"));
        }
    }
    shell.ok("gzip -dc even8/*.gz | cmp - even.tar; tar -xOf files8/*.gz --wildcards '*/f' | cmp - data/f");
    shell
        .ok("python3 -c 'import sys, zlib; member = zlib.decompressobj(31); member.decompress(sys.stdin.buffer.read())
assert member.eof and not member.unused_data' < files8/*.gz");
}

/// A block of bzip2 lists the bytes that it uses, with 16 bits for each range of 16 values. With only these bytes, the
/// list spells the magic number of a block.
fn bytes_that_spell_the_magic() -> Vec<u8> {
    let ranges = [(0x40_u8, 0x3141_u16), (0x50, 0x5926), (0x60, 0x5359)];
    let used =
        |(first, bits): (u8, u16)| (0..16).filter(move |bit| bits << bit & 0x8000 != 0).map(move |bit| first + bit);
    ranges.into_iter().flat_map(used).collect()
}

#[test]
fn bzip2_gives_the_same_on_any_number_of_threads() {
    if !programs(&["bzip2", "pbzip2"]) {
        return;
    }
    let shell = Shell::new(
        "seq 70000 > text; head -c 6M /dev/zero > zeros; tar -cf plain text zeros text --hard-dereference
         bzip2 -1 < plain > blocks; pbzip2 -1 -b1 < text > streams",
    );
    shell.write("spelled", &bytes_that_spell_the_magic().repeat(9000));
    shell.ok("(head -c 512 plain | bzip2; bzip2 -1 < spelled; cat streams) > false; bzip2 -t blocks streams false");
    let read = |threads: usize| {
        let verify = format!("veritar verify --allow-unknown --format json --threads {threads} a.tar.bz2");
        let (exit, report, _) = shell.run(&format!("{verify} | grep -vE 'seconds|\"(started|finished)\"'"));
        (exit, report, shell.run(&format!("veritar cat --threads {threads} a.tar.bz2 | cksum")).1)
    };

    let mut random = Random::new(169);
    for name in ["blocks", "streams", "false"] {
        let intact = shell.read(name);
        shell.write("a.tar.bz2", &intact);
        assert_eq!(read(8), read(1), "{name}");
        if name == "blocks" {
            assert_eq!(read(2).2, shell.ok("cksum < plain"));
        }
        for round in 0..by_tier(6, 200) {
            let (mut damaged, offset) = (intact.clone(), random.below(intact.len()));
            match round % 3 {
                0 => damaged[offset] ^= 4,
                1 => damaged.truncate(offset),
                // The checksum of the whole stream is at its end.
                _ => damaged[intact.len() - 2 - round % 9] ^= 1,
            }
            shell.write("a.tar.bz2", &damaged);
            assert_eq!(read(2), read(1), "{name}, round {round}");
        }
    }
}

#[test]
fn pruning_and_a_repeated_audit_make_few_system_calls() {
    const ARCHIVES: usize = 40;
    if !programs(&["strace"]) {
        return;
    }
    let shell = Shell::new(&format!(
        "mkdir b data nights; seq 999 > data/f
         for night in $(seq {ARCHIVES}); do tar -czf nights/a-$(date -ud \"$night days ago\" +%F).tgz data; done
         for night in $(seq 9); do veritar backup files -q data --to b --unencrypted; done"
    ));
    let audit = "audit nights --results results --max-age 9d";
    shell.ok(&format!("veritar {audit}"));
    assert!(calls(&shell, "--failed-only -e trace=%file", audit, "nights") <= 10 * ARCHIVES);

    assert!(calls(&shell, "-e trace=fsync", "prune b --keep-last 1", "fsync(") <= 4);
    assert_eq!(shell.ok("ls b | grep -c tar"), "2\n");
}
