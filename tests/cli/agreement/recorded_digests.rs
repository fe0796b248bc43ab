//! The commands that use content compare it with the digests that other programs have recorded.

use support::program;

use super::site;

const PACK: &str = "tar --sort=name -cf a.tar site";

#[test]
fn sidecar_files_reveal_a_changed_byte() {
    let mut writers = vec!["sha256sum a.tar > a.tar.sha256", "sha512sum --tag a.tar > CHECKSUMS"];
    writers.extend(program("par2").then_some("par2 create -q a.tar"));
    let commands =
        ["cat a.tar site/file1", "cat a.tar", "list --hash md5 a.tar", "find --content 77 a.tar", "diff a.tar a.tar"];
    for writer in writers {
        let shell = site();
        shell.ok(&format!("{PACK}; {writer}"));
        for command in commands {
            assert_eq!(shell.ok(&format!("veritar {command} 2>&1 > /dev/null")), "", "{writer}");
        }
        shell.ok("./spoil a.tar");
        for command in commands {
            shell.fails(&format!("veritar {command} -q"), 1, &["source/digest-mismatch"]);
        }
        shell.ok("veritar list a.tar; veritar find file1 a.tar");
    }
}

#[test]
fn checksums_may_span_several_lines() {
    let digest = "$(sha256sum < $f | cut -c -64)";
    let certutil = |subject: &str, digest: &str| {
        format!(
            r#"for f in b.tar a.tar; do printf 'SHA256 hash of %s:\r\n%s\r\nCertUtil: -hashfile command completed successfully.\r\n' "{subject}" "{digest}"; done"#
        )
    };
    let mut writers = vec![certutil("$f", digest), certutil("file $f", &format!("$(echo {digest} | sed 's/../& /g')"))];
    if program("gpg") {
        writers.extend(["--print-md sha256", "--print-mds"].map(|option| format!("gpg {option} b.tar a.tar")));
    }
    for writer in writers {
        let shell = site();
        shell.ok(&format!("{PACK}; tar -cf b.tar site/file2; {writer} > checksums.txt"));
        shell.ok("veritar verify --allow-unknown --fail-on warning a.tar b.tar; ./spoil a.tar");
        assert!(shell.fails("veritar verify --allow-unknown a.tar", 1, &[]).contains("source/digest-mismatch"));
    }
}

#[test]
fn a_list_in_the_archive_reveals_a_changed_member() {
    for list in ["SHA256SUMS", "z.sha256"] {
        let shell = site();
        shell.ok(&format!("(cd site; sha256sum file* > {list}); {PACK}"));
        let commands = [
            "extract a.tar --to new",
            "extract - --to new < a.tar",
            "extract a.tar site/file1 --to new",
            "cat a.tar site/file1 > /dev/null",
        ];
        for command in commands {
            assert_eq!(shell.ok(&format!("veritar 2>&1 {command} -q; rm -rf new")), "");
        }
        shell.ok("./spoil a.tar");
        for command in commands {
            let output = shell.fails(&format!("veritar 2>&1 {command} -q"), 1, &[]);
            assert!(output.contains("checksum/mismatch") && output.contains("site/file1"), "{command}: {output}");
        }
        assert!(shell.fails("test ! -e new; veritar extract a.tar --salvage --to new", 1, &[]).contains("site/file1"));
        shell.ok("cmp new/site/file2 site/file2; veritar cat a.tar site/file2 | cmp - site/file2");
    }
}

#[test]
fn a_truncation_between_members_is_no_removal() {
    let shell = site();
    shell.ok(r"mkdir b; tar --sort=name -cf b/site-2026-01-01.tar site
          block=$(tar -Rtf b/*.tar | sed -n 's/^block \([0-9]*\): site.file3$/\1/p')
          head -c $((block * 512)) b/site-2026-01-01.tar > b/site-2026-01-02.tar
          veritar list b --format jsonl > all.jsonl || test $? = 1");
    let lines = shell.lines("cat all.jsonl");
    assert_eq!(lines.len(), 5 + 3, "each line is a member");
    assert_eq!(lines.iter().position(|line| line["archive_condition"].is_string()), Some(7));
    assert!(!shell.fails("veritar find file4 b", 1, &["tar/end-marker-missing"]).contains("removed"));
    assert!(!shell.fails("veritar find file4 all.jsonl", 0, &["01-02.tar", "incomplete"]).contains("removed"));
    assert!(shell.ok("tar -cf b/site-2026-01-02.tar site/file1; veritar find file4 b").contains("removed"));
}

#[test]
fn an_encrypted_zip_member_is_no_damage() {
    if !program("zip") {
        return;
    }
    let shell = site();
    shell.ok("zip -qr a.zip site; zip -q -P example a.zip site/file3");
    for command in ["repair a.zip --to new", "diff a.zip a.zip"] {
        let output = shell.fails(&format!("veritar {command} 2>&1"), 3, &[]);
        assert!(!output.contains("damaged"), "{output}");
    }
    shell.ok("test ! -e new");
}

#[test]
fn an_inner_archive_is_compared_with_the_list_of_the_outer_one() {
    let shell = site();
    shell.ok(&format!("{PACK}; touch -d yesterday a.tar; sha256sum a.tar > a.tar.sha256; tar -cf outer.tar a.tar*"));
    let commands = [
        "verify --allow-unknown outer.tar",
        "audit outer.tar",
        "cat outer.tar site/file1",
        "extract outer.tar --to new",
    ];
    for command in commands {
        shell.ok(&format!("veritar {command} --inside a.tar; rm -rf new"));
    }
    shell.ok("./spoil outer.tar");
    for command in commands {
        assert!(shell.fails(&format!("veritar {command} --inside a.tar 2>&1"), 1, &[]).contains("checksum/mismatch"));
    }
}
