//! What listings have for forensic work: MD5 and SHA-1, the digests of the archive file, and offsets in it.

use support::program;
use support::shell::Shell;

const ARCHIVE: &str =
    "mkdir -p t/folder; cd t; seq 100000 > a; : > empty; truncate -s 70000 holes; echo end >> holes; ln -s a link
    seq 5 > z; tar -cSf ../t.tar a empty folder holes link z; gzip -1 -k ../t.tar";

#[test]
fn md5_and_sha1_are_those_of_coreutils() {
    let shell = Shell::new(ARCHIVE);
    let sums = |name: &str| shell.ok(&format!("cd t; {name}sum a empty holes z | cut -d ' ' -f 1"));
    for hash in ["md5,sha1", "sha1,sha256,md5"] {
        let members = shell.lines(&format!("veritar list --format jsonl --hash {hash} t.tar"));
        for name in hash.split(',') {
            let listed = members.iter().filter_map(|member| Some(format!("{}\n", member["digests"][name].as_str()?)));
            assert_eq!(listed.collect::<String>(), sums(name), "{name} of {hash}");
        }
    }
    for (name, script) in [
        ("md5", "--format bodyfile --hash md5 t.tar | grep -v '^0|' | cut -d '|' -f 1"),
        ("sha1", "--format csv --hash sha1,md5 t.tar | tail -n +2 | cut -d , -f 17 | grep ."),
        ("sha1", "--format mtree --hash sha1 t.tar | sed -n 's/.* sha1digest=//p'"),
        ("md5", "--hash md5 t.tar | grep -Eo '[0-9a-f]{32}'"),
    ] {
        assert_eq!(shell.ok(&format!("veritar list {script}")), sums(name), "{script}");
    }
    let cut = shell.fails("head -c 9000 t.tar | veritar list --format bodyfile --hash md5 -", 1, &["truncated"]);
    assert!(cut.starts_with("0|a|"), "{cut}");
}

#[test]
fn the_digests_of_the_file_follow_the_members() {
    let shell = Shell::new(ARCHIVE);
    let tagged = shell.ok("sha256sum --tag t.tar.gz; sha1sum --tag t.tar.gz");
    assert!(shell.ok("veritar list --archive-hash sha1,sha256 t.tar.gz").ends_with(&tagged));
    let md5 = shell.ok("md5sum t.tar.gz | head -c 32");
    let lines =
        shell.lines("cat t.tar.gz | veritar list --format jsonl --hash sha256 --archive-hash md5 - | tee listing");
    let file = &lines.last().unwrap()["archive_file"];
    assert!(file["digests"]["md5"] == *md5 && file["bytes"] == shell.read("t.tar.gz").len(), "{file}");
    assert!(shell.ok("veritar list --layers --hash md5 t.tar.gz").contains(&md5));
    // Those who read listings are not disturbed.
    shell.ok("veritar diff listing t.tar; veritar list --format sha256sum --archive-hash md5 t.tar | (cd t; sha256sum -c --strict)");
    let table = shell.ok("veritar list --format csv --archive-hash md5 --file-offsets --charset latin1 t.tar.gz");
    assert!(table.lines().all(|row| row.split(',').count() == 25), "{table}");
    assert_eq!(table.lines().last().unwrap().split(',').nth(15), Some(&*md5));
    // It is evidence also if it is no archive.
    assert_eq!(shell.run("veritar list --archive-hash md5 t/a").1, shell.ok("md5sum --tag t/a"));
}

#[test]
fn offsets_in_the_file_are_as_exact_as_they_claim() {
    let shell = Shell::new(ARCHIVE);
    let last = |archive: &str| {
        let member = shell.lines(&format!("{archive} | tail -n 1")).remove(0);
        (member["file"]["offset"].as_u64().unwrap(), member["file"]["precision"].as_str().unwrap().to_owned())
    };
    let list = "veritar list --format jsonl --file-offsets";
    let block = shell.ok("tar -tRf t.tar | sed -n 's/^block \\(.*\\): z$/\\1/p'");
    let in_tar = 512 * block.trim().parse::<u64>().unwrap();
    assert_eq!(last(&format!("{list} t.tar")), (in_tar, "exact".to_owned()));
    let decoded = |file: &str, bytes: u64| -> u64 {
        shell.run(&format!("head -c {bytes} {file} | gzip -dc | wc -c")).1.trim().parse().unwrap()
    };
    // Random content after the member, so that each byte of the file counts.
    shell.ok("head -c 400000 /dev/urandom > t/noise; tar -rf t.tar -C t noise; gzip -1 -kf t.tar");
    let (near, precision) = last(&format!("{list} t.tar.gz | sed '$d'"));
    assert!(precision == "near" && decoded("t.tar.gz", near - 8) < in_tar && in_tar < decoded("t.tar.gz", near + 8));
    let (bound, precision) = last(&format!("{list} - < t.tar.gz | sed '$d'"));
    assert!(precision == "at-most" && decoded("t.tar.gz", bound) >= in_tar + 512, "{bound}");
    assert!(bound < shell.read("t.tar.gz").len() as u64);
    if program("zstd") {
        let (bound, _) = last(&format!("zstd -c t.tar | tee t.zst | {list} - | sed '$d'"));
        assert!(shell.run(&format!("head -c {bound} t.zst | zstd -dc | tar -t")).1.contains("\nz\n"), "{bound}");
    }
    assert!(shell.ok("veritar list --file-offsets t.tar.gz").contains(&format!(" ~{near} ")));
}
