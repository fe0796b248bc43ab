//! Checksum lists mean the same in all five places that read them.

use support::program;
use support::shell::Shell;

/// Each command writes a list of the files that it is given.
const WRITERS: [&str; 14] = [
    "sha256sum \"$@\"",
    "sha256sum -b \"$@\"",
    "sha256sum --tag \"$@\"",
    "sha256sum -z \"$@\"",
    "sha256sum \"${@/#/$PWD/}\"",
    "sha256sum \"${@/#/./}\"",
    "openssl dgst -sha256 \"$@\"",
    "openssl dgst -sha256 -r \"$@\"",
    "gpg --print-md sha256 \"$@\"",
    // The following are the same lists as they look after a stay on Windows or in an editor.
    r#"sha256sum "$@" | sed 's#/#\\#g; s/$/\r/'"#,
    "sha256sum \"$@\" | sed 's/$/  /'",
    "sha256sum \"$@\" | tr '\\n' '\\r'",
    "printf '\\xff\\xfe'; sha256sum \"$@\" | iconv -t UTF-16LE",
    "for f; do printf 'SHA256 hash of %s:\\r\\n%s\\r\\nCertUtil: -hashfile command completed successfully.\\r\\n' \
        \"$f\" $(sha256sum < \"$f\" | cut -c1-64); done",
];

/// `good.tar` and `bad.tar` differ in one byte of the member `data/my orders`.
const ARCHIVES: &str = r#"
    mkdir -p data b; seq 3000 > 'data/my orders'; seq 9 > top; touch -d '1 hour ago' top data/*
    write top 'data/my orders' > members
    cp members SHA256SUMS; tar -cf good.tar top data; tar -cf good-with-list.tar top data SHA256SUMS; rm SHA256SUMS
    for name in '' -with-list; do sed 's/^2500$/2509/' good$name.tar > bad$name.tar; done
    cp good.tar b/a.tar; cp good.tar b/other.tar; write b/other.tar b/a.tar > archives"#;

#[test]
fn a_list_reveals_the_same_change_everywhere() {
    if !(program("gpg") && program("openssl")) {
        return;
    }
    for writer in WRITERS {
        let shell = Shell::new(&format!("write() {{ {writer}; }}{ARCHIVES}"));
        for (state, expected) in [("good", 0), ("bad", 1)] {
            let places = [
                format!(
                    "cp {state}.tar b/a.tar; rm -f b/SHA*; veritar verify --allow-unknown b/a.tar --checksums archives"
                ),
                format!("cp {state}.tar b/a.tar; cp archives b/SHA256SUMS; veritar verify --allow-unknown b/a.tar"),
                format!("veritar verify --allow-unknown --fail-on warning {state}-with-list.tar"),
                format!("veritar list --salvage {state}.tar --listing members"),
                format!("veritar find --digest members 'my orders' {state}.tar"),
            ];
            for place in places {
                let (exit, out, errors) = shell.run(&place);
                assert_eq!(exit, expected, "{writer}: {place}\n{out}{errors}");
                assert!(state == "bad" || errors.is_empty(), "{writer}: {place}\n{errors}");
            }
        }
    }
}

#[test]
fn a_listed_archive_that_is_gone_is_reported_as_by_sha256sum() {
    let shell = Shell::new(
        "seq 999 > f; mkdir -p b/mon b/tue; for name in b/{mon,tue}/{db,files}.tgz; do tar -czf $name f; done
         (cd b; sha256sum */*) > list; sha256sum $PWD/b/*/* > absolute",
    );
    for list in ["list", "absolute"] {
        shell.ok(&format!("veritar verify --allow-unknown b --checksums {list}"));
    }
    shell.ok("rm b/tue/db.tgz; cd b; ! sha256sum --check ../list");
    for (directory, list) in [("b", "list"), ("b/", "absolute"), ("b/tue", "list")] {
        let line = format!("veritar verify --allow-unknown {directory} --checksums {list} --format jsonl");
        let report = shell.fails(&line, 1, &[]);
        let failed: Vec<&str> = report.lines().filter(|line| line.contains("\"source/missing\"")).collect();
        assert!(failed.len() == 1 && failed[0].contains("b/tue/db.tgz"), "{report}");
    }
    shell.ok("veritar verify --allow-unknown b/mon --checksums list");

    shell.fails("cp list b/SHA256SUMS; veritar verify --allow-unknown b", 0, &["warning", "b/tue/db.tgz"]);
    shell.fails("veritar verify --allow-unknown b --fail-on warning", 1, &[]);
}

#[test]
fn pruned_archives_are_not_missed() {
    for names in ["site-2026-03-0{1,2,3,4}.tgz", "site-{8,9,10,11}.tgz"] {
        let shell = Shell::new(&format!(
            "seq 999 > f; mkdir b; cd b; echo {names} > ../names
             for name in {names}; do tar -C .. -czf $name f; sha256sum $name >> SHA256SUMS; done"
        ));
        let verify = "veritar verify --allow-unknown --fail-on warning b";
        shell.ok(&format!("rm b/$(cut -d' ' -f1 names); {verify}"));
        shell.fails(&format!("rm b/$(cut -d' ' -f3 names); {verify}"), 1, &[]);
    }
}

#[test]
fn an_old_log_does_not_overrule_a_checksum_file() {
    let shell = Shell::new(
        "seq 9 > f; tar -cf a.tar f; sha256sum a.tar > a.tar.log.1; touch -d yesterday a.tar.log.1; seq 99 > f; tar -cf a.tar f",
    );
    for current in ["a.tar.log", "a.tar.sha256", "SHA256SUMS"] {
        shell.ok(&format!(
            "sha256sum a.tar > {current}; veritar verify --allow-unknown --fail-on warning a.tar; rm {current}"
        ));
    }
}

#[test]
fn a_copy_is_compared_with_the_list_of_its_original() {
    let shell = Shell::new(
        "seq 9999 > f; mkdir -p b/mon; tar -cf b/mon/a.tar f; sha256sum $PWD/b/*/* > b/SHA256SUMS; mv b copy",
    );
    shell.ok("veritar verify --allow-unknown --fail-on warning copy");
    shell.fails("sed -i 's/^2500$/2509/' copy/mon/a.tar; veritar verify --allow-unknown copy", 1, &[]);
}

#[test]
fn a_checksum_file_without_its_archive_causes_a_warning() {
    let shell =
        Shell::new("seq 9 > f; for n in 1 2 3; do tar -cf a-$n.tar f; sha256sum a-$n.tar > a-$n.tar.sha256; done");
    shell.ok("rm a-1.tar; veritar verify --allow-unknown --fail-on warning .");
    shell.fails("rm a-3.tar; veritar verify --allow-unknown .", 0, &["a-3.tar"]);
}

#[test]
fn a_listing_from_b2sum_proves_members() {
    let shell = Shell::new("seq 999 > f; tar -cf a.tar f; b2sum f > list");
    shell.ok("veritar list --salvage a.tar --listing list");
    shell.fails("sed -i 's/^250$/259/' a.tar; veritar list --salvage a.tar --listing list", 1, &["differ"]);
}

#[test]
fn any_small_file_that_is_named_after_the_archive_may_have_its_checksum() {
    let shell = Shell::new("seq 9999 > f; tar -cf a.tar f; sha256sum a.tar > line; sed -i 's/^2500$/2509/' a.tar");
    for name in ["a.tar-CHECKSUM", "a.tar.checksum", "a.tar.DIGESTS", "a.tar_sum.txt"] {
        shell.fails(&format!("cp line {name}; veritar verify --allow-unknown a.tar"), 1, &[]);
        // Digits alone may be a key.
        shell.ok(&format!("cut -c1-64 line > {name}; veritar verify --allow-unknown a.tar; rm {name}"));
    }
}
