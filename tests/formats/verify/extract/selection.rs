//! The paths, patterns and options that decide which members are extracted, and under which names.

use std::os::unix::fs::MetadataExt as _;

use serde_json::json;
use support::by_tier;
use veritar_testkit::extraction::pack;
use veritar_testkit::tarball::{Header, Tarball};

use super::site::{NONE, Site};

#[test]
fn paths_and_patterns_select_members() {
    let site = Site::new();
    let names = ["./app/config/app.yml", "./app/config/key.pem", "./app/config.old", "./cert.pem", "./odd[1].txt"];
    site.write("archive", pack(&names.map(|name| ('f', name, ""))));
    let cases: [(&str, &[&str]); 6] = [
        ("app/config", &["app/config/app.yml", "app/config/key.pem"]),
        ("./cert.pem /app/config.old", &["app/config.old", "cert.pem"]),
        ("'*.pem'", &["app/config/key.pem", "cert.pem"]),
        ("'app/*/*.yml' 'odd[1].txt'", &["app/config/app.yml", "odd[1].txt"]),
        // As with tar, the leading `./` is a component.
        ("app/config/ --strip-components 3", &["app.yml", "key.pem"]),
        ("'*.pem' --strip-components 1", &["app/config/key.pem", "cert.pem"]),
    ];
    for (arguments, files) in cases.into_iter().step_by(by_tier(2, 1)) {
        site.extract(&format!("archive {arguments} --to target")).assert(0, &NONE);
        assert_eq!(site.files("target"), files, "{arguments}");
        site.remove("target");
    }

    site.extract("archive --to target --strip-components 9").assert(1, &["extract/no-match"]);
    site.extract("archive --to target --strip-components 3").assert(0, &["extract/left-out"]);
    assert_eq!(site.files("target"), ["app.yml", "key.pem"]);
}

#[test]
fn the_parents_of_a_selected_file_keep_their_modes() {
    let site = Site::new();
    let private = |name| Header { name, typeflag: b'5', mode: b"0000710", ..Header::default() };
    let tar = Tarball::default().header(&private(b"data/")).file("data/key.pem", b"key").header(&private(b"other/"));
    site.write("archive", tar.end());

    for path in ["'*.pem'", "data/key.pem", "./data//key.pem", "key.pem"] {
        site.extract(&format!("archive {path} --to target")).assert(0, &NONE);
        assert_eq!(site.names("target"), ["data"], "{path}");
        assert_eq!(site.path("target/data").metadata().unwrap().mode() & 0o777, 0o710, "{path}");
        site.remove("target");
    }
}

#[test]
fn a_stripped_parent_does_not_get_the_mode_of_another_directory_with_its_name() {
    let site = Site::new();
    site.shell(
        "mkdir -p live/keys test/keys; echo key > live/keys/key.pem; chmod 700 live/keys; chmod 777 test/keys
         tar -cf usual.tar live test
         tar -cf directories-first.tar --no-recursion live/keys test/keys live/keys/key.pem
         tar -cf directories-last.tar --no-recursion live/keys/key.pem live/keys test/keys",
    );

    for selection in ["usual.tar live/keys/key.pem", "directories-first.tar '*.pem'", "directories-last.tar key.pem"] {
        site.extract(&format!("{selection} --strip-components 1 --to target")).assert(0, &NONE);
        assert_eq!(site.path("target/keys").metadata().unwrap().mode() & 0o777, 0o700, "{selection}");
        site.remove("target");
    }
}

#[test]
fn stripping_merges_only_directories_that_admit_the_same_users() {
    let site = Site::new();
    site.shell("mkdir -p live/keys test/keys; echo key > live/keys/key.pem; echo other > test/keys/test.pem");
    // The options of tar for each of the two directories, and whether they can be merged.
    let cases = [
        ("--mode 700", "--mode 755", false),
        ("--mode 755", "--mode 775 --owner :1001", true),
        ("--mode 700 --owner :1001", "--mode 700 --owner :1002", false),
        ("--mode 700 --group :1001", "--mode 700 --group :1002", true),
        ("--mode 750 --group :1001", "--mode 750 --group :1002", false),
        ("--mode 705 --group :1001", "--mode 705 --group :1002", false),
        ("--mode 755", "--mode 700", false),
        ("--mode 755", "--mode 777", false),
    ];

    for (live, test, is_merged) in cases {
        site.shell(&format!("tar -cf archive {live} live/keys; tar -rf archive {test} test/keys"));
        // Both directories are selected, neither is, or only one is.
        for selection in ["", "'*.pem'", "live test/keys/test.pem"] {
            let arguments = format!("archive {selection} --strip-components 1 --to target");
            if is_merged {
                site.shell(&format!("$veritar extract {arguments}"));
                assert_eq!(site.files("target"), ["keys/key.pem", "keys/test.pem"], "{live}, {test}, {selection}");
                site.remove("target");
            } else {
                let run = site.extract(&arguments);
                assert!(run.assert(1, &["extract/left-out"]).text.contains("merges test/keys"), "{}", run.text);
                assert!(!site.has("target"), "{live}, {test}, {selection}");
            }
        }
    }
}

#[test]
fn stripping_keeps_an_access_control_list_that_denies_a_user_even_when_salvaging() {
    let site = Site::new();
    site.shell(
        "mkdir -p live/keys test/keys; echo key > live/keys/key.pem
         denial=$'user::rwx\nuser:7:---\ngroup::r-x\nmask::r-x\nother::r-x'
         tar -cf archive --format pax --mode 755 --pax-option \"SCHILY.acl.access:=$denial\" --no-recursion live/keys
         tar -rf archive --format pax --mode 755 live/keys/key.pem test/keys",
    );

    for option in ["", "--salvage"] {
        site.extract(&format!("archive --strip-components 1 --to target {option}")).assert(1, &["extract/left-out"]);
        assert!(!site.has("target"), "{option}");
    }
    site.shell("$veritar extract archive --strip-components 1 --to target --severity extract/left-out=warning");
    assert_eq!(site.files("target"), ["keys/key.pem"]);
}

#[test]
fn stripping_does_not_change_the_group_that_an_access_control_list_denies() {
    let site = Site::new();
    site.shell(
        "mkdir -p live/keys test/keys
         denial=$'user::rwx\nuser:7:r-x\ngroup::---\nmask::r-x\nother::r-x'
         options=(--format pax --mode 755 --pax-option \"SCHILY.acl.access:=$denial\")
         tar -cf archive \"${options[@]}\" --group :1001 live/keys
         tar -rf archive \"${options[@]}\" --group :1002 test/keys",
    );

    site.extract("archive --strip-components 1 --to target").assert(1, &["extract/left-out"]);
    assert!(!site.has("target"));
}

#[test]
fn a_path_that_matches_nothing_is_an_error_with_suggestions() {
    let site = Site::new();
    site.write("archive", pack(&[('f', "app/settings.yml", ""), ('f', "other", "")]));

    for typed in ["Settings.yml", "app/setings.yml"] {
        let run = site.extract(&format!("archive other {typed} --to target"));
        assert!(run.assert(1, &["extract/no-match"]).text.contains("app/settings.yml"), "{}", run.text);
    }
    site.extract("archive '*.pem' --to target").assert(1, &["extract/no-match"]);

    assert_eq!(site.names("."), ["archive"]);
}

#[test]
fn a_hard_link_gets_the_content_of_a_member_that_is_not_selected() {
    let site = Site::new();
    site.write(
        "archive",
        pack(&[
            ('f', "first/file", ""),
            ('l', "first/link", "file"),
            ('h', "first/again", "first/file"),
            ('h', "second/a", "first/file"),
            ('h', "second/b", "first/again"),
            ('h', "second/link", "first/link"),
        ]),
    );

    let run = site.extract("archive second --to target");

    assert_eq!(run.assert(0, &NONE).report["extracted"], {
        json!({"files": 1, "directories": 0, "links": 2, "others": 0, "content_bytes": 7})
    });
    assert_eq!(site.files("target"), ["second/a", "second/b", "second/link"]);
    let [a, b] = ["target/second/a", "target/second/b"].map(|path| site.path(path).metadata().unwrap());
    assert_eq!((a.ino(), a.nlink(), site.read("target/second/a")), (b.ino(), 2, b"written".to_vec()));
    assert_eq!(site.path("target/second/link").read_link().unwrap().to_str(), Some("file"));

    // A pipe cannot be read again, so the first name must be selected, too.
    site.extract_piped("archive", "second/a --to piped").assert(1, &["extract/link-not-selected"]);
    assert_eq!(site.names("."), ["archive", "target"]);
    site.extract_piped("archive", "second/a first/file --to piped").assert(0, &NONE);
    assert_eq!(site.files("piped"), ["first/file", "second/a"]);
}

#[test]
fn names_and_links_are_converted_from_a_character_set() {
    let site = Site::new();
    let member = |name, typeflag, link| Header { name, typeflag, link, ..Header::default() };
    let archive = Tarball::default()
        .header(&member(b"gr\xfcn", b'0', b""))
        .header(&member(b"sch\xf6n", b'1', b"gr\xfcn"))
        .header(&member(b"link", b'2', b"gr\xfcn"));
    site.write("archive", archive.end());

    assert_eq!(site.extract("archive --to all --charset latin1").code, Some(0));
    assert_eq!(site.extract("archive schön --to one --charset latin1").code, Some(0));
    assert_eq!(site.extract(r"archive 'gr\xfcn' --to raw").code, Some(0));

    assert_eq!(site.files("all"), ["grün", "link", "schön"]);
    assert_eq!(site.path("all/link").metadata().unwrap().nlink(), 2);
    assert_eq!(site.files("one"), ["schön"]);
    site.shell(r"test -f raw/$'gr\xfcn'");
}
