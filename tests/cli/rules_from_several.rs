//! Drafts from the backups of several days: those of the next days pass, and one that lacks a part fails.

use std::fs;

use support::launch::run;
use support::scratch;
use veritar_testkit::tarball::Tarball;

/// The members of a nightly backup of an application, on a day from 0.
fn members(day: u32) -> Vec<(String, Vec<u8>)> {
    let growing = |bytes: u32| vec![b'x'; bytes as usize];
    let mut members = vec![
        ("./app/config.yml".to_owned(), b"a: 1\n".to_vec()),
        ("./app/VERSION".to_owned(), b"1.2\n".to_vec()),
        // The date, the time and a commit in names.
        (format!("./db/dump-2026-12-{:02}T0{}1500Z.sql", day + 1, day % 5), growing(20_000 + 500 * day)),
        (format!("./releases/{:07x}/app.bin", 0x1a2_b3c4 + 0x111_1111 * day), growing(300)),
        (format!("./releases/{:07x}/NOTES", 0x1a2_b3c4 + 0x111_1111 * day), growing(3)),
    ];
    // Segments with consecutive numbers: new ones come, and old ones are deleted.
    members.extend((day + 17..day + 17 + 4 + day % 2).map(|number| (format!("./wal/segment-{number}"), growing(64))));
    // More uploads every day.
    members.extend((0..20 + 2 * day).map(|number| (format!("./uploads/{number:04}.jpg"), growing(10))));
    // A lock file that is there on some days only.
    if day % 2 == 1 {
        members.push(("./app/lock".to_owned(), Vec::new()));
    }
    members
}

fn tar(members: &[(String, Vec<u8>)]) -> Vec<u8> {
    members.iter().fold(Tarball::default(), |tar, (name, content)| tar.file(name, content)).end()
}

#[test]
fn backups_of_the_next_days_pass_and_incomplete_ones_fail() {
    let folder = scratch();
    let file = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
    let mut init = vec!["rules".to_owned(), "init".to_owned()];
    for day in 0..4 {
        let path = file(&format!("nightly-2026-12-{:02}.tar", day + 1));
        fs::write(&path, tar(&members(day))).unwrap();
        init.extend(["--from".to_owned(), path]);
    }
    let (code, draft, error) = run(&init.iter().map(String::as_str).collect::<Vec<_>>());
    assert_eq!((code, &*error), (0, ""));
    let rules = file("nightly.toml");
    fs::write(&rules, &draft).unwrap();
    assert!(draft.contains("\nid = \"nightly\"\n"), "{draft}");
    assert_eq!(run(&["rules", "check", &rules]).0, 0);
    let next = file("next.tar");
    let verify = |members: &[(String, Vec<u8>)]| {
        fs::write(&next, tar(members)).unwrap();
        run(&["verify", "--rules", &rules, &next])
    };
    for day in 0..12 {
        let (code, out, _) = verify(&members(day));
        assert_eq!(code, 0, "day {day}: {out}\n{draft}");
    }
    for part in ["./app/config.yml", "./app/VERSION", "./db/", "./releases/", "./wal/", "./uploads/", "/NOTES", ".bin"]
    {
        let mut rest = members(6);
        rest.retain(|(name, _)| !name.contains(part));
        let (code, out, _) = verify(&rest);
        assert!(code == 1 && out.contains("rule/missing"), "without {part}: {out}\n{draft}");
    }
    let mut emptied = members(6);
    emptied.iter_mut().filter(|(name, _)| name.starts_with("./db/")).for_each(|(_, content)| content.truncate(500));
    assert_eq!(verify(&emptied).0, 1, "{draft}");
}

#[test]
fn backups_of_other_hosts_pass_the_draft() {
    let folder = scratch();
    let file = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
    let host = |name: &str| {
        let paths = [format!("host-{name}/etc/{name}.conf"), format!("host-{name}/etc/hosts"), "version".to_owned()];
        paths.map(|path| (path, b"x".to_vec()))
    };
    let mut init = vec!["rules".to_owned(), "init".to_owned()];
    for name in ["alpha", "beta", "web-3"] {
        fs::write(file(name), tar(&host(name))).unwrap();
        init.extend(["--from".to_owned(), file(name)]);
    }
    let (code, draft, error) = run(&init.iter().map(String::as_str).collect::<Vec<_>>());
    assert_eq!((code, &*error), (0, ""));
    assert!(draft.contains("path = \"*/etc/*.conf\""), "{draft}");
    let (rules, next) = (file("hosts.toml"), file("next.tar"));
    fs::write(&rules, &draft).unwrap();
    fs::write(&next, tar(&host("gamma"))).unwrap();
    assert_eq!(run(&["verify", "--rules", &rules, &next]).0, 0, "{draft}");
    for missing in 0..3 {
        let mut rest = host("gamma").to_vec();
        rest.remove(missing);
        fs::write(&next, tar(&rest)).unwrap();
        assert_eq!(run(&["verify", "--rules", &rules, &next]).0, 1, "{draft}");
    }
}

#[test]
fn one_bad_archive_is_enough_to_refuse_a_draft() {
    let folder = scratch();
    let file = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
    let (good, bad) = (file("good.tar"), file("bad.tar"));
    let bytes = tar(&members(0));
    fs::write(&good, &bytes).unwrap();
    fs::write(&bad, &bytes[..bytes.len() / 2]).unwrap();
    let (code, out, error) = run(&["rules", "init", "--from", &good, "--from", &bad]);
    assert_eq!((code, &*out), (1, ""));
    assert!(error.contains("bad.tar: tar/truncated"), "{error}");
    let many: Vec<&str> = ["rules", "init"].into_iter().chain((0..65).flat_map(|_| ["--from", &*good])).collect();
    assert_eq!(run(&many).0, 2);
}
