//! Drafts of `rules init` accept later backups of the same application.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use support::launch::run;
use support::scratch;
use veritar_testkit::tarball::Tarball;

/// The path and size of each file in a backup.
type Files = Vec<(String, usize)>;

struct Application {
    /// Returns the backup of a day, counted from 1.
    backup: fn(usize) -> Files,
    /// Parts of the paths of files that must be present and not empty.
    important: &'static [&'static str],
    /// Parts of the paths of directories that must be present.
    directories: &'static [&'static str],
}

/// Returns a word that is different for each number, and that does not look like a date or a counter.
fn word(number: usize) -> String {
    format!("{number:03}").bytes().map(|digit| char::from(digit - b'0' + b'k')).collect()
}

/// Returns files that are all replaced within two days. `*` in `pattern` stands for the name.
fn changing(pattern: &str, day: usize, count: usize) -> Files {
    (0..count + day % 3).map(|index| (pattern.replace('*', &word(day * count / 2 + index)), index * 7 % 50)).collect()
}

fn fixed(files: &[(&str, usize)]) -> Files {
    files.iter().map(|(path, size)| ((*path).to_owned(), *size)).collect()
}

fn below(top: &str, groups: &[Files]) -> Files {
    groups.concat().into_iter().map(|(path, size)| (format!("{top}{path}"), size)).collect()
}

fn blog(day: usize) -> Files {
    let dump = format!("db/blog-2026-03-{day:02}.sql");
    let files = [
        fixed(&[(&dump, 30_000 + day * 900), ("files/wp-config.php", 300), ("files/index.php", 40)]),
        changing(&format!("files/wp-content/uploads/2026/{:02}/*.jpg", day / 4 + 1), day, 12),
        changing("files/wp-content/plugins/*/config.yml", day, 2),
        changing("files/wp-content/cache/*.html", day, 30 * (day % 2)),
    ];
    below(&format!("blog-2026-03-{day:02}_0{}15/", day % 4), &files)
}

fn shop(day: usize) -> Files {
    let weekday = ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"][day % 7];
    let dump = format!("shop-{weekday}.dump");
    let files = [
        fixed(&[(&dump, 90_000 - day * 4000), (".env", 80 + day), ("config/database.yml", 200)]),
        changing("uploads/*.yml", day, 8),
        changing("src/config/*.rs", day, 2),
        changing("logs/*.log", day, 3),
        changing("cache/*.db", day, 40 * (day % 2) + 1),
        changing("*.pid", day, 1),
    ];
    below(&format!("shop-{day:02}-{}-2026/", if day < 5 { "Mar" } else { "Apr" }), &files)
}

fn server(day: usize) -> Files {
    let files = [
        fixed(&[("etc/wiki/wiki.conf", 500), ("tmp/wiki.sql", 20_000 + day), ("var/lib/wiki/shard-1.db", 4096)]),
        fixed(&[("var/lib/wiki/shard-2.db", 4096)]),
        changing("var/lib/wiki/pages/*.txt", day, 30),
        changing("var/www/data/*.json", day, 4),
        changing("var/log/wiki/*.log.1", day, 4),
    ];
    below("", &files)
}

const APPLICATIONS: [Application; 3] = [
    Application { backup: blog, important: &[".sql", "wp-config"], directories: &["/db/", "/files/", "/uploads/"] },
    Application {
        backup: shop,
        important: &[".dump", ".env", "database.yml"],
        directories: &["/config/", "/uploads/", "/logs/"],
    },
    Application {
        backup: server,
        important: &["wiki.conf", "wiki.sql", "shard-2"],
        directories: &["etc/", "var/", "var/www/", "var/log/"],
    },
];

fn write_tar(path: &Path, files: &Files, lists_directories: bool) -> String {
    let mut tar = Tarball::default();
    let mut listed = BTreeSet::new();
    for (name, size) in files {
        for (slash, _) in name.match_indices('/') {
            if lists_directories && listed.insert(&name[..=slash]) {
                tar = tar.directory(&name[..=slash]);
            }
        }
        tar = tar.file(name, &vec![b'x'; *size]);
    }
    fs::write(path, tar.end()).unwrap();
    path.to_str().unwrap().to_owned()
}

fn write_draft(directory: &Path, arguments: &[&str]) -> (String, String) {
    let (code, draft, error) = run(&[&["rules", "init", "--from"], arguments].concat());
    assert_eq!(code, 0, "{error}");
    let path = directory.join("draft.toml");
    fs::write(&path, &draft).unwrap();
    (path.to_str().unwrap().to_owned(), draft)
}

#[test]
#[ignore = "nightly: tries many variants"]
fn a_draft_from_one_backup_accepts_later_ones_and_rejects_incomplete_ones() {
    let directory = scratch();
    let archive = directory.path().join("backup.tar");
    for (application, lists_directories) in APPLICATIONS.iter().flat_map(|one| [(one, true), (one, false)]) {
        let first = write_tar(&archive, &(application.backup)(1), lists_directories);
        let (rules, draft) = write_draft(directory.path(), &[&first]);
        let expect = |expected: i32, files: &Files, case: &str| {
            let (code, out, _) = run(&["verify", "--rules", &rules, &write_tar(&archive, files, lists_directories)]);
            assert_eq!(code, expected, "{case}: {out}\n{draft}");
        };

        for day in 1..=9 {
            expect(0, &(application.backup)(day), &format!("day {day}"));
        }
        for part in application.important.iter().chain(application.directories) {
            let mut files = (application.backup)(6);
            files.retain(|(path, _)| !path.contains(part));
            expect(1, &files, &format!("without {part}"));
        }
        for part in application.important {
            let mut files = (application.backup)(6);
            files.iter_mut().filter(|(path, _)| path.contains(part)).for_each(|(_, size)| *size = 0);
            expect(1, &files, &format!("empty {part}"));
        }
    }
}

#[test]
fn a_strict_draft_requires_every_member() {
    let directory = scratch();
    let archive = directory.path().join("backup.tar");
    let mut files = shop(1);
    let (rules, _) = write_draft(directory.path(), &[&write_tar(&archive, &files, true), "--strict"]);
    files.retain(|(path, _)| !path.contains(".pid"));
    assert_eq!(run(&["verify", "--rules", &rules, &write_tar(&archive, &files, true)]).0, 1);
}

#[test]
fn from_accepts_several_files_and_directories() {
    let (directory, backups) = (scratch(), scratch());
    let backups_path = backups.path().to_str().unwrap();
    assert_eq!(run(&["rules", "init", "--from", backups_path]).0, 2);

    let write = |day: usize| write_tar(&backups.path().join(format!("shop-{day:02}.tar")), &shop(day), true);
    let (first, second) = (write(1), write(2));
    let (rules, from_files) = write_draft(directory.path(), &[&first, &second]);
    assert_eq!(write_draft(directory.path(), &[backups_path]).1, from_files);
    assert!(from_files.contains("2 archives") && from_files.contains("id = \"shop\""), "{from_files}");
    assert_eq!(run(&["verify", "--rules", &rules, &write(9)]).0, 0);

    for day in 10..80 {
        write_tar(&backups.path().join(format!("shop-{day}.tar")), &fixed(&[("a.conf", 1)]), true);
    }
    assert!(write_draft(directory.path(), &[backups_path]).1.contains("64 archives"));
}

/// Runs `rules check` on a valid file that ends with `lines`.
fn check(lines: &str) -> (i32, String) {
    let directory = scratch();
    let path = directory.path().join("own.toml");
    let start = "schema = 1\nid = 'own'\ntitle = 'own'\nproduct = 'own'\n\
                 [[capture]]\nid = 'v'\npath = '(?<version>.)'\nwhy = 'x'\n\
                 [[entry]]\nid = 'a'\npath = 'a'\nwhy = 'x'\n";
    fs::write(&path, format!("{start}{lines}\n")).unwrap();
    let (code, _, error) = run(&["rules", "check", path.to_str().unwrap()]);
    (code, error)
}

#[test]
fn characters_that_only_look_like_toml_are_named() {
    for (line, character) in [
        ("fix\u{A0}= 'x'", "U+00A0"),
        ("fix =\u{A0}'x'", "U+00A0"),
        ("fix = \u{201C}do this\u{201D}", "U+201C"),
        ("fix = \"do this\u{201D}", "U+201D"),
    ] {
        let (code, error) = check(line);
        assert_eq!((code, error.matches(character).count()), (2, 1), "{error}");
    }
    assert_eq!(check("fix = '\u{201C}a\u{A0}b\u{201D}' # \u{A0}").0, 0);
    assert!(!check("fix = '\u{201C}a\u{201D}' x").1.contains("U+"));
}

#[test]
fn version_ranges_of_other_programs_load_with_a_warning() {
    for range in ["~3.2", "^3.2", "~=3.2"] {
        let (code, error) = check(&format!("when.version = '{range}'"));
        assert!(code == 0 && error.contains(range), "{error}");
    }
    assert_eq!(check("when.version = '>=3.2, !~x'"), (0, String::new()));
}

#[test]
fn the_drafted_id_has_no_date() {
    let directory = scratch();
    for name in ["web1-2026-12-26.tar", "web1_20261226T0300Z.tar", "2026-12-26-web1.tar", "web1-01-Mar-2026.tar"] {
        let (_, draft) = write_draft(directory.path(), &[&write_tar(&directory.path().join(name), &shop(1), true)]);
        assert!(draft.contains("\nid = \"web1\"\n"), "{draft}");
    }
}

#[test]
fn a_draft_accepts_hard_links_in_either_order() {
    let shell = support::shell::Shell::new(
        "mkdir site; echo 'port = 80' > site/a.conf; : > site/c.conf; echo text > site/page
         ln site/a.conf site/b.conf; ln site/c.conf site/d.conf
         tar -cf first.tar site/{a,b,c,d}.conf site/page; tar -cf second.tar site/{d,c,b,a}.conf site/page
         : > site/a.conf; tar -cf emptied.tar site",
    );
    for mode in ["", "--strict"] {
        shell.ok(&format!("veritar rules init {mode} --from first.tar > site.toml"));
        for (archive, expected) in [("first", 0), ("second", 0), ("emptied", 1)] {
            let (code, out, error) = shell.run(&format!("veritar verify --rules site.toml {archive}.tar"));
            assert_eq!(code, expected, "{mode} {archive}: {out}{error}");
        }
    }
}
