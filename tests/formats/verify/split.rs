//! Archives that the program `split` has divided into parts. The oracle is the archive before it was split.

use serde_json::Value;
use support::random::Random;
use support::shell::Shell;
use support::{by_tier, passphrase};
use veritar_testkit::products::databases;
use veritar_testkit::tarball::Tarball;
use veritar_testkit::{encrypt, gzip};

/// Returns a tar of four members. Each takes 4096 bytes with its header, and an end marker follows them.
fn tar(seed: u64) -> Vec<u8> {
    let mut random = Random::new(seed);
    ["a", "b", "c", "d"].iter().fold(Tarball::default(), |tar, name| tar.file(name, &random.bytes(3584))).end()
}

fn dump(rows: usize) -> Vec<u8> {
    let dump = databases::mysql_dump("shop", "8.0.36");
    let (start, end) = dump.split_at(dump.find("INSERT INTO").unwrap());
    [start, &"INSERT INTO `orders` VALUES (1,'bread');\n".repeat(rows), end].concat().into_bytes()
}

/// Returns a directory with the files `whole.tar`, `whole.tar.gz` and `whole.sql`, and an empty directory `b`.
fn site() -> Shell {
    let shell = Shell::new("mkdir b");
    shell.write("whole.tar", &tar(1));
    shell.write("whole.tar.gz", &gzip(&tar(1)));
    shell.write("whole.sql", &dump(300));
    shell
}

fn report(shell: &Shell, arguments: &str) -> Value {
    let (_, out, error) = shell.run(&format!("veritar verify --allow-unknown --format json {arguments}"));
    serde_json::from_str(&out).unwrap_or_else(|_| panic!("{arguments}: {error}"))
}

fn archives(shell: &Shell, arguments: &str) -> Vec<Value> {
    report(shell, arguments)["archives"].as_array().unwrap().clone()
}

#[track_caller]
fn only(shell: &Shell, arguments: &str) -> Value {
    let [archive] = <[Value; 1]>::try_from(archives(shell, arguments)).unwrap();
    archive
}

/// Asserts that `archive` has this verdict, and a finding with this code whose message has `name`.
#[track_caller]
fn assert_finding(archive: &Value, verdict: &str, code: &str, name: &str) {
    let is_wanted = |finding: &Value| finding["code"] == code && finding["message"].as_str().unwrap().contains(name);
    let has_finding = archive["findings"].as_array().unwrap().iter().any(is_wanted);
    assert!(archive["verdict"] == verdict && has_finding, "{verdict} {code} {name}: {archive:#}");
}

#[test]
fn parts_have_the_verdict_of_the_whole_and_each_is_needed() {
    let namings = [
        "whole b/NAME.",
        "-d whole b/NAME.",
        "-d -a 3 whole b/NAME.",
        "--numeric-suffixes=1 -a 3 whole b/NAME.",
        "whole b/NAME.part-",
        "--numeric-suffixes=1 whole b/NAME.part",
        "whole b/x",
        "whole b/NAME",
        "--additional-suffix=.part whole b/s-",
        "-d --additional-suffix=.bin whole b/NAME.",
        "-d --additional-suffix=.NAME whole b/site-",
        "-d whole b/site.",
    ];
    let files = [("s.tar", tar(1)), ("s.tar.gz", gzip(&tar(1))), ("s.tar.gpg", encrypt(&tar(1))), ("s.sql", dump(300))];
    let (shell, mut random) = (Shell::new("true"), Random::new(62));
    let secret = format!("--passphrase-file {}", passphrase());

    for (row, (name, content)) in files.iter().enumerate() {
        shell.write("whole", content);
        shell.write(name, content);
        let whole = only(&shell, &format!("{secret} {name}"));
        assert_eq!(whole["verdict"], "pass", "{whole:#}");

        for naming in namings.iter().skip(by_tier(row * 3, 0)).step_by(by_tier(8, 1)) {
            // The last part must be longer than the end marker of a tar, because nothing needs that marker.
            let bytes = (content.len() * (22 + random.below(10)) / 100) | 1;
            let bytes = if content.len() % bytes < 1100 { content.len() * 3 / 10 } else { bytes };
            let command = format!("split -b {bytes} {}", naming.replace(".NAME", &name[1..]).replace("NAME", name));
            let listing = shell.ok(&format!("rm -rf b; mkdir b; {command}; ls b"));
            let parts: Vec<&str> = listing.lines().collect();

            let joined = only(&shell, &format!("{secret} b"));
            for field in ["verdict", "bytes", "digests", "entries", "content"] {
                assert_eq!(joined[field], whole[field], "{field} after {command}: {joined:#}");
            }
            assert_eq!(joined["parts"], serde_json::json!(parts), "{command}");

            for (index, part) in parts.iter().enumerate() {
                // The healthy archive keeps the directory from failing only because it has no backup.
                shell.ok(&format!("mv b/{part} removed; cp {name} b/z-{name}"));
                let result = report(&shell, &format!("{secret} b"));
                assert_ne!(result["verdict"], "pass", "without {part} after {command}: {result:#}");
                if index > 0 && index + 1 < parts.len() {
                    assert_finding(&result["archives"][0], "fail", "volume/part-missing", part);
                }
                shell.ok(&format!("mv removed b/{part}; rm b/z-{name}"));
            }
        }
    }
}

#[test]
fn counters_can_widen_and_the_first_part_needs_no_suffix() {
    let shell = site();
    let whole = only(&shell, "whole.tar.gz");
    for command in [
        "split -b 20 whole.tar.gz b/s.tar.gz.; test -e b/s.tar.gz.zaaa",
        "split -d -b 150 whole.tar.gz b/s.tar.gz.; test -e b/s.tar.gz.9000",
        "split -x -b 700 whole.tar.gz b/s.tar.gz.",
        "split -d -a 1 -n 3 whole.tar.gz b/s.tar.gz.; mv b/s.tar.gz.0 b/s.tar.gz",
    ] {
        shell.ok(&format!("rm -f b/*; {command}"));
        let joined = only(&shell, "b/*");
        assert_eq!((&joined["verdict"], &joined["digests"]), (&whole["verdict"], &whole["digests"]), "{command}");
    }
}

#[test]
#[ignore = "nightly: starts the program many times"]
fn numbered_complete_archives_keep_their_own_verdicts() {
    let shell = site();
    let verdicts = |script: &str| {
        shell.ok(&format!("rm -f b/*; for n in 1 2 3; do {script}; done"));
        let archives = archives(&shell, "b");
        assert!(archives.iter().all(|archive| archive["parts"].is_null()), "{script}");
        archives.iter().map(|archive| archive["verdict"].as_str().unwrap().to_owned()).collect::<Vec<_>>()
    };
    let names = ["s.KIND.$n", "s.KIND.0$n", "s-2026-12-0$n.KIND"];
    for (kind, name) in ["tar", "tar.gz", "sql"].into_iter().flat_map(|kind| names.map(|name| (kind, name))) {
        let copy = format!("cp whole.{kind} b/{}", name.replace("KIND", kind));
        assert_eq!(verdicts(&copy), ["pass"; 3], "{copy}");
        let truncated = format!("{copy}; test $n != 1 || truncate -s 5120 b/*");
        assert_eq!(verdicts(&truncated), ["fail", "pass", "pass"], "{truncated}");
    }
    let overwritten = "cp whole.tar.gz b/s.tar.gz.$n; test $n != 2 || head -c 9000 /dev/zero > b/s.tar.gz.2";
    assert_eq!(verdicts(overwritten), ["pass", "fail", "pass"]);
}

#[test]
fn a_tar_may_be_cut_between_members() {
    let shell = site();
    for (naming, names) in [("", ["aa", "ab", "ac"]), ("-d", ["00", "01", "02"])] {
        shell.ok(&format!("rm -f b/*; split {naming} -b 4096 whole.tar b/s.tar."));
        let joined = only(&shell, "b");
        assert!(joined["verdict"] == "pass" && joined["entries"] == 4, "{joined:#}");

        shell.ok("rm $(ls b/* | tail -n +4)");
        assert_finding(&only(&shell, "b"), "fail", "tar/end-marker-missing", names[2]);
        shell.ok("rm $(ls b/* | tail -n +2)");
        assert_finding(&only(&shell, "b"), "fail", "tar/end-marker-missing", names[0]);
    }
    shell.ok("rm b/*; split -b 4096 whole.tar b/s.tar.; rm b/s.tar.aa");
    assert_finding(&only(&shell, "b"), "fail", "volume/part-missing", "s.tar.aa");
}

#[test]
fn a_missing_first_part_is_reported_next_to_a_healthy_archive() {
    let shell = site();
    for (naming, first) in [("", "s.tar.gz.aa"), ("-d", "s.tar.gz.00")] {
        shell.ok(&format!(
            "rm -f b/*; cp whole.tar b/a.tar; split {naming} -n 3 whole.tar.gz b/s.tar.gz.; rm b/{first}"
        ));
        let archives = archives(&shell, "b");
        assert_eq!(archives.len(), 2);
        assert_finding(&archives[1], "fail", "volume/part-missing", first);
    }

    // Nothing in the later parts of a dump shows that they belong to a backup.
    for (naming, first) in [("-d -a 1 whole.sql b/s.sql.", "s.sql.0"), ("-d whole.sql b/x", "x00")] {
        shell.ok(&format!("rm b/*; cp whole.tar b/a.tar; split -b 3001 {naming}; rm b/{first}"));
        assert_finding(&archives(&shell, "b")[1], "fail", "volume/part-missing", first);
    }
}

#[test]
fn parts_of_an_earlier_longer_archive_are_noticed() {
    let shell = site();
    shell.write("old.tar", &[&tar(2)[..16384], &tar(3)].concat());
    shell.write("old.sql", &dump(900));
    for kind in ["tar", "sql"] {
        shell.ok(&format!("rm -f b/*; for file in old whole; do split -b 9001 $file.{kind} b/s.{kind}.; done"));
        assert_finding(&only(&shell, "b"), "fail", "volume/doubtful", &format!("s.{kind}.ab"));
    }

    shell.ok("rm b/*; split -b 20000 old.tar b/s.tar.; split -b 20000 whole.tar b/s.tar.");
    assert_finding(&archives(&shell, "b")[0], "pass", "volume/doubtful", "s.tar.ab");
    // Parts of whole lines differ in size without any fault.
    shell.ok("rm b/*; split -l 100 whole.sql b/s.sql.");
    assert_eq!(only(&shell, "b")["verdict"], "pass");
}

#[test]
fn encrypted_parts_without_a_passphrase_are_inconclusive() {
    let shell = site();
    shell.write("whole", &encrypt(&tar(1)));
    shell.ok("split -b 10000 whole b/s.tar.gpg.");
    let joined = only(&shell, "b");
    assert_finding(&joined, "inconclusive", "openpgp/passphrase-missing", "");
    assert_eq!(joined["parts"].as_array().unwrap().len(), 2);
}

#[test]
fn checksums_of_parts_and_of_the_joined_file_are_compared() {
    let shell = site();
    for (checksums, count) in [
        ("sha256sum s.tar > s.tar.sha256", 1),
        ("sha256sum s.tar.a? > SHA256SUMS", 3),
        ("sha256sum s.tar.ab > s.tar.ab.sha256", 1),
    ] {
        shell.ok(&format!("cd b; rm -f *; cp ../whole.tar s.tar; split -n 3 s.tar s.tar.; {checksums}; rm s.tar"));
        let joined = only(&shell, "b");
        let agreeing = joined["compared"].as_array().unwrap().iter().filter(|compared| compared["agrees"] == true);
        assert!(joined["verdict"] == "pass" && agreeing.count() == count, "{checksums}: {joined:#}");

        shell.ok("printf changed | dd of=b/s.tar.ab conv=notrunc status=none");
        assert_finding(&only(&shell, "b"), "fail", "source/digest-mismatch", "");
        shell.fails("veritar extract b/s.tar.aa --to target >&2", 1, &["source/digest-mismatch"]);
    }
}

#[test]
fn every_command_reads_all_parts() {
    let shell = site();
    shell.ok("split -n 4 whole.tar.gz b/s.tar.gz.; mkdir files; tar -xf whole.tar -C files");
    shell.ok("veritar list b/s.tar.gz.aa | cmp - <(veritar list whole.tar)
         veritar cat b/s.tar.gz.aa d | cmp - files/d
         veritar find d b | grep s.tar.gz.aa
         veritar diff whole.tar b/s.tar.gz.aa
         veritar extract b/s.tar.gz.aa --to target; diff -r files target");

    // Only the member in the missing part is lost.
    shell.ok("rm b/*; split -b 4096 whole.tar b/s.tar.; rm b/s.tar.ab");
    shell.fails("veritar cat b/s.tar.aa d", 1, &["volume/part-missing"]);
    let (code, out, _) = shell.run("veritar repair b/s.tar.aa --to new.tar");
    assert!(code != 0 && out.contains("s.tar.ab"), "{out}");
    shell.ok("for member in a c d; do tar -xOf new.tar $member | cmp - files/$member; done");
}

#[test]
fn an_audit_sees_one_archive_and_notices_a_changed_part() {
    let shell = site();
    shell.ok("split -n 3 whole.tar.gz b/s.tar.gz.");
    let audit = "veritar audit --allow-unknown --results results --format json b";
    let archives = || serde_json::from_str::<Value>(&shell.run(audit).1).unwrap()["archives"].clone();
    shell.ok(audit);

    let stored = archives();
    assert_eq!(stored.as_array().unwrap().len(), 1);
    assert_eq!(stored[0]["bytes"], shell.read("whole.tar.gz").len());
    assert!(stored[0]["verified"].is_string(), "{stored:#}");

    shell.ok("printf changed | dd of=b/s.tar.gz.ac conv=notrunc status=none");
    assert_eq!(archives()[0]["verdict"], "fail");
}

#[test]
fn the_padding_of_a_plain_tar_shows_whether_part_0_is_lost() {
    let shell = site();
    shell.ok("mkdir files; tar -xf whole.tar -C files; tar -cf padded.tar -C files a b c d");

    shell.ok("split -d -b 4096 padded.tar b/s.tar.; rm b/s.tar.00");
    assert_finding(&only(&shell, "b"), "fail", "volume/part-missing", "s.tar.00");

    shell.ok("rm b/*; split --numeric-suffixes=1 -b 4096 padded.tar b/s.tar.");
    assert_eq!(only(&shell, "--fail-on warning b")["verdict"], "pass");

    // Without padding, both sets look the same.
    shell.ok("rm b/*; split -d -b 4096 whole.tar b/s.tar.; rm b/s.tar.00");
    assert_finding(&only(&shell, "--fail-on warning b"), "fail", "volume/doubtful", "s.tar.00");
}

#[test]
fn the_last_part_of_a_dump_is_recognised_alone() {
    let shell = site();
    for (naming, first) in [("-d -a 1 whole.sql b/s.sql.", "s.sql.0"), ("-d whole.sql b/x", "x00")] {
        shell.ok(&format!("rm -f b/*; cp whole.tar b/a.tar; split -n l/2 {naming}; rm b/{first}"));
        assert_finding(&archives(&shell, "b")[1], "fail", "volume/part-missing", first);
    }
}

#[test]
fn parts_can_be_compressed_separately() {
    let shell = site();
    for kind in ["tar", "sql"] {
        let whole = only(&shell, &format!("whole.{kind}"));
        shell.ok(&format!("rm -f b/*; split -b 5001 --filter='gzip > $FILE.gz' whole.{kind} b/s.{kind}."));
        let joined = only(&shell, "b");
        assert!(joined["verdict"] == "pass" && joined["entries"] == whole["entries"], "{joined:#}");

        for part in shell.ok("ls b").lines() {
            shell.ok(&format!("mv b/{part} removed; cp whole.tar b/z.tar"));
            let result = report(&shell, "b");
            let blames_sizes = result.to_string().contains("volume/doubtful");
            assert!(result["verdict"] == "fail" && !blames_sizes, "without {part}: {result:#}");
            shell.ok(&format!("mv removed b/{part}; rm b/z.tar"));
        }
    }
}

#[test]
fn other_numbered_files_are_not_parts() {
    let shell = site();
    shell.write("random", &Random::new(1).bytes(5000));
    shell.ok("cp whole.tar.gz b/site-ad.tgz; cd b
         for name in IMG_01.jpg IMG_02.jpg kebab.png table-ab.dat film-part01.mp4 part.scad; do cp ../random $name; done
         truncate -s 4321 IMG_01.jpg
         for number in 1 2; do echo 'SELECT 1;' > setup.sql.$number; done");
    assert_eq!(only(&shell, "b")["verdict"], "pass");
}

#[test]
fn parts_inside_an_archive_are_reported_as_not_checked() {
    let shell = site();
    for counters in ["", "-d", "--numeric-suffixes=1 -a 3"] {
        shell.ok(&format!("rm -f b/*; split -n 3 {counters} whole.tar.gz b/s.tar.gz.; tar -cf outer.tar b"));
        assert_finding(&only(&shell, "outer.tar"), "pass", "content/not-checked", "split archive");
    }
}
