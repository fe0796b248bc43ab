//! Archives are compared with the checksums of other algorithms, and with PAR2 files.

use support::program;
use support::shell::Shell;

const TAR: &str = "mkdir site b; seq 9000 > site/data; tar -cf b/a.tar site; cp -p b/a.tar original";

/// Changes a byte in the content of the member, and keeps the modification time as bit rot does.
const ROT: &str = "printf x | dd of=b/a.tar bs=1 seek=9000 conv=notrunc status=none; touch -r original b/a.tar";

const VERIFY: &str = "veritar verify --allow-unknown --fail-on warning b/a.tar >&2";

#[test]
fn every_checksum_of_coreutils_reveals_a_changed_byte() {
    for record in [
        "md5sum a.tar > a.tar.md5",
        "md5sum < a.tar > a.tar.md5",
        r#"echo "MD5(stdin)= $(md5sum < a.tar | head -c 32)" > a.tar.md5"#,
        "md5sum a.tar > a.tar.md5; echo outdated | sha256sum | sed s/-/a.tar/ > SHA256SUMS",
        "md5sum a.tar ../original > MD5SUMS",
        "sha1sum a.tar > a.sha1",
        "sha224sum a.tar > a.tar.sha224",
        "sha384sum --tag a.tar > checksums.txt",
        "sha512sum a.tar > SHA512SUMS",
        "(md5sum --tag a.tar; sha1sum --tag a.tar) > CHECKSUMS",
    ] {
        let shell = Shell::new(&format!("{TAR}; cd b; {record}"));
        shell.ok(VERIFY);
        shell.fails(&format!("{ROT}; {VERIFY}"), 1, &["error[source/digest-mismatch]"]);
        shell.fails("veritar extract b/a.tar --to out >&2", 1, &["source/digest-mismatch"]);
        shell.ok("test ! -e out");
        shell.fails("cp b/a.tar copy.tar; veritar diff b/a.tar copy.tar >&2", 1, &["source/digest-mismatch"]);
    }
}

#[test]
fn a_checksum_file_that_was_rotated_with_its_archive_still_applies() {
    for (algorithm, generation) in [("sha256", ".1"), ("md5", ".1"), ("sha256", "-20261231")] {
        let record = format!("{algorithm}sum b/a.tar > b/a.tar.{algorithm}");
        let shell = Shell::new(&format!(
            "{TAR}; {record}{generation}; mv b/a.tar b/a.tar{generation}
             echo 1 >> site/data; tar -cf b/a.tar site; {record}"
        ));
        let verify = "veritar verify --allow-unknown --fail-on warning b/* >&2";
        shell.ok(verify);
        shell.fails(&format!("sed -i s/8999/xxxx/ b/a.tar{generation}; {verify}"), 1, &["source/digest-mismatch"]);
    }
}

#[test]
fn a_given_list_and_the_lists_of_parts_can_have_any_algorithm() {
    let shell = Shell::new(&format!(
        "{TAR}; md5sum b/a.tar > list; mkdir p; split -b 20k b/a.tar p/a.tar.; cd p; sha1sum * > SHA1SUMS"
    ));
    let commands = [
        "veritar verify --allow-unknown --checksums list - < b/a.tar >&2",
        "veritar verify --allow-unknown p/a.tar.aa >&2",
    ];
    for command in commands {
        shell.ok(command);
    }
    shell.ok(&format!("{ROT}; split -b 20k b/a.tar p/a.tar."));
    for command in commands {
        shell.fails(command, 1, &["error[source/digest-mismatch]"]);
    }
}

#[test]
fn a_checksum_that_may_be_of_something_else_is_inconclusive() {
    for (record, code) in [
        ("md5sum site/data > b/a.tar.md5", "error[source/differs]"),
        ("sha256sum b/a.tar | head -c 32 > b/a.tar.sha256", "warning[source/not-compared]"),
    ] {
        let report = Shell::new(&format!("{TAR}; {record}")).fails("veritar verify --allow-unknown b/a.tar", 3, &[]);
        assert!(report.contains(code), "{record}: {report}");
    }
}

#[test]
fn copies_with_longer_names_are_not_compared_with_the_checksum_of_the_archive() {
    for record in ["md5sum a.tar > a.tar.md5", "md5sum < a.tar > a.tar.md5", "sha256sum a.tar > a.tar.sha256sum"] {
        let shell =
            Shell::new(&format!("{TAR}; echo 1 >> site/data; tar -cf b/a.tar.1 site; cd b; gzip -k a.tar; {record}"));
        shell.ok("veritar verify --allow-unknown --fail-on warning b/a.tar b/a.tar.1 b/a.tar.gz");
    }
}

#[test]
fn a_stored_result_ends_with_a_change_of_its_checksum() {
    let shell = Shell::new(&format!("{TAR}; cd b; md5sum a.tar > MD5SUMS"));
    let audit = "veritar audit b --results r >&2";
    shell.ok(audit);
    shell.fails(&format!("{ROT}; {audit}"), 1, &["a.tar"]);
    shell.ok(&format!("cp original b/a.tar; {audit}"));
    shell.fails(&format!("echo other | md5sum | sed s/-/a.tar/ > b/MD5SUMS; {audit}"), 1, &["a.tar"]);
}

#[test]
fn par2_files_reveal_a_changed_byte_in_a_plain_tar() {
    if !program("par2") {
        return;
    }
    for set in ["b/a.tar.par2", "b/monday.par2"] {
        let shell = Shell::new(&format!("{TAR}; par2 create -s1000 -c4 {set} b/a.tar"));
        shell.ok(&format!("par2 verify {set}; {VERIFY}"));

        shell.fails(&format!("{ROT}; par2 verify {set}"), 1, &[]);
        shell.fails(VERIFY, 1, &["error[source/digest-mismatch]", "source/repairable"]);
        shell.fails(
            "ln -s b/a.tar latest.tar; veritar verify --allow-unknown latest.tar >&2",
            1,
            &["source/digest-mismatch"],
        );
        shell.fails("veritar extract b/a.tar --to out >&2", 1, &["source/digest-mismatch"]);
        shell.ok("test ! -e out; veritar repair latest.tar --to repaired; cmp repaired original");

        // A later backup has the same size and the same start.
        shell.ok("touch -d yesterday b/*.par2; cp original b/next.tar; sed -i s/8999/xxxx/ b/next.tar");
        shell.ok("veritar verify --allow-unknown --fail-on warning b/next.tar");
        let report = shell.ok("mv b/next.tar b/a.tar; veritar verify --allow-unknown b/a.tar");
        assert!(report.contains("warning[source/differs]"), "{report}");
    }
}

#[test]
fn par2_files_cover_the_parts_of_an_archive() {
    if !program("par2") {
        return;
    }
    let split = "split -b 20k b/a.tar p/a.tar.; touch -r original p/a.tar.a?";
    let shell = Shell::new(&format!("{TAR}; mkdir p; {split}; par2 create -s1000 -c4 p/a.tar.par2 p/a.tar.a?"));
    let verify = "veritar verify --allow-unknown --fail-on warning p >&2";
    shell.ok(verify);
    shell.fails(&format!("{ROT}; {split}; {verify}"), 1, &["error[source/digest-mismatch]"]);
}

#[test]
fn late_and_damaged_par2_files_are_noticed() {
    if !program("par2") {
        return;
    }
    let audit = "veritar audit b --results r >&2";
    for set in ["monday.par2", "a.tar.par2"] {
        let shell =
            Shell::new(&format!("{TAR}; par2 create -s1000 -c4 b/{set} b/a.tar; mv b/*.par2 .; {ROT}; {audit}"));
        shell.fails(&format!("mv *.par2 b; {audit}"), 1, &[set, "veritar repair"]);
    }
    let shell = Shell::new(&format!("{TAR}; par2 create -s1000 -c4 b/a.tar"));
    shell.fails(&format!("truncate -s 50 b/*.par2; {VERIFY}"), 1, &["warning[source/not-compared]"]);
}

#[test]
fn lists_with_zero_bytes_or_a_mode_are_compared() {
    for (needed, list) in [("sha256sum", "sha256sum -z"), ("shasum", "shasum -a 256 -U")] {
        if !program(needed) {
            continue;
        }
        let shell =
            Shell::new(&format!("seq 999 > f; tar -cf a.tar f; cp a.tar b.tar; {list} a.tar b.tar > SHA256SUMS"));
        shell.ok("veritar verify --allow-unknown b.tar");
        shell.fails("sed -i s/^998$/000/ b.tar; veritar verify --allow-unknown b.tar >&2", 1, &["SHA256SUMS"]);
    }
}
