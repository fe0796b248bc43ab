//! Databases, dumps and archives get the same verdict in any archive as alone, whether or not a rule set describes it.

use support::launch::run;
use support::members::add;
use support::{scratch, verify_file, verify_source, whole};
use veritar_testkit::gzip;
use veritar_testkit::products::{Member, containers, databases, pack};
use veritar_verify::Verdict;

/// Each kind of content, whole and damaged.
fn contents() -> [(&'static str, Vec<u8>, Vec<u8>); 3] {
    let content = |mut members: Vec<Member>| members.remove(0).content.unwrap();
    let (sql, sqlite) = (content(databases::sql_dump()), content(databases::sqlite_database()));
    let etcd = containers::snapshot();
    let mut flipped = etcd.clone();
    flipped[etcd.len() / 2] ^= 1;
    let cut = |bytes: &[u8], length: usize| bytes[..length].to_vec();
    [
        ("shop.sql", sql.clone(), cut(&sql, sql.len() * 2 / 3)),
        ("shop.db", sqlite.clone(), cut(&sqlite, sqlite.len() / 2)),
        ("etcd.snap", etcd, flipped),
    ]
}

/// A site with `content` among its files.
fn site(name: &str, content: &[u8]) -> Vec<u8> {
    let mut members = Vec::new();
    add(&mut members, "site/index.html", b"<p>Bread and rolls</p>\n");
    add(&mut members, &format!("site/data/{name}"), content);
    add(&mut members, "site/robots.txt", b"User-agent: *\n");
    pack(&members)
}

#[test]
fn content_has_the_same_verdict_in_each_place() {
    let folder = scratch();
    for (name, intact, damaged) in contents() {
        for (content, is_damaged) in [(intact, false), (damaged, true)] {
            let packed = (format!("{name}.gz"), gzip(&content));
            let places = [
                ("alone", content.clone()),
                ("in a tar", site(name, &content)),
                ("packed in a tar", site(&packed.0, &packed.1)),
                ("in a tar in a tar", site("old.tar", &site(name, &content))),
                ("in a packed tar in a tar", site("old.tar.gz", &gzip(&site(name, &content)))),
            ];
            for (place, bytes) in places {
                let path = folder.path().join("backup");
                std::fs::write(&path, &bytes).unwrap();
                let case = format!("{name} {place}, damaged: {is_damaged}");
                let outcome = verify_file(&path, 1);
                assert_eq!(outcome.verdict == Verdict::Fail, is_damaged, "{case}: {:?}", outcome.findings);
                assert_eq!(verify_source("backup", whole(&bytes), 3).verdict, outcome.verdict, "{case}");
                let (code, out, _) = run(&["verify", "--rules", "none", path.to_str().unwrap()]);
                assert_eq!(code, i32::from(is_damaged), "{case}: {out}");
            }
        }
    }
}

/// Candidates that are not used in the end must not keep a member from being read.
#[test]
fn names_like_those_of_products_hide_nothing() {
    let [(_, sql, _), ..] = contents();
    let packed = gzip(&site("shop.sql", &sql));
    for name in ["b.tar.gz", "data.tar.gz", "uploads.tar.gz", "site.tgz", "Full-1-2-3.gz"] {
        let mut members = Vec::new();
        add(&mut members, name, &packed[..packed.len() / 2]);
        add(&mut members, "notes.txt", b"bread");
        assert_eq!(verify_source("week.tar", whole(&pack(&members)), 1).verdict, Verdict::Fail, "{name}");
    }
}

#[test]
fn reports_say_what_was_judged() {
    let [(_, sql, _), (_, sqlite, damaged), _] = contents();
    let mut members = Vec::new();
    for (name, content) in
        [("a.sql", &sql), ("b.db", &sqlite), ("c.db", &sqlite), ("notes.txt", &b"-- bread\n".to_vec())]
    {
        add(&mut members, name, content);
    }
    let folder = scratch();
    let path = folder.path().join("site.tar");
    std::fs::write(&path, pack(&members)).unwrap();
    let (code, out, _) = run(&["verify", "--verbose", path.to_str().unwrap()]);
    assert!(out.contains("rules/content"), "{out}");
    assert!(code == 3 && out.contains("1 SQL dump and 2 SQLite databases complete"), "{out}");
    // Test data can be left out, and the report says so.
    add(&mut members, "tests/broken.db", &damaged);
    std::fs::write(&path, pack(&members)).unwrap();
    let verify = |options: &[&str]| run(&[&["verify", "--rules", "none", path.to_str().unwrap()], options].concat());
    let (code, out, _) = verify(&[]);
    assert!(code == 1 && out.contains("tests/broken.db"), "{out}");
    let (code, out, _) = verify(&["--skip-content", "tests"]);
    assert!(code == 0 && out.contains("content of tests not checked"), "{out}");
}
