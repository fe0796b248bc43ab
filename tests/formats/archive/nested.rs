//! `--inside`: archives that are members of other archives.

use std::process::Stdio;

use support::launch::{tool, veritar};
use support::members::add;
use support::{by_tier, finding_codes, options, pieces, program, secrets, whole};
use veritar_core::code;
use veritar_io::Source;
use veritar_testkit::extraction::{self, Spec};
use veritar_testkit::mangled::random;
use veritar_testkit::products::{self, databases, pack};
use veritar_testkit::tarball::Tarball;
use veritar_testkit::{encrypt, gzip};
use veritar_verify::{Archive, Digests, Outcome, Verdict, verify};

fn verify_members(source: Box<dyn Source>, members: &[&str], threads: usize) -> Vec<Outcome> {
    let members: Vec<Vec<u8>> = members.iter().map(|member| member.as_bytes().to_vec()).collect();
    let archive = Archive::from_source("outer", source);
    verify(members.into_iter().fold(archive, Archive::at_member), &options(threads), &mut secrets())
        .unwrap()
        .into_levels()
}

/// A tar with `bytes` as its member `backup`, a small member before it, and one larger than any queue after it.
fn archive_with(bytes: &[u8]) -> Vec<u8> {
    let tar = Tarball::default().file("readme", b"see backup\n");
    let header = veritar_testkit::tarball::Header {
        name: b"./backup",
        size: veritar_testkit::tarball::octal(bytes.len() as u64),
        ..Default::default()
    };
    tar.header(&header).content(bytes).file("more", &random(300_000, 5)).end()
}

#[test]
fn inner_archives_are_judged_like_files() {
    let dtr = pack(&products::dtr());
    for member in [dtr.clone(), gzip(&dtr), encrypt(&gzip(&dtr)), dtr[..5_000].to_vec(), Vec::new(), b"no tar".to_vec()]
    {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("backup");
        std::fs::write(&file, &member).unwrap();
        let mut expected = verify(Archive::at(&file), &options(1), &mut secrets()).unwrap();
        expected.source = "outer!backup".to_owned();
        expected.modified = None;
        for outer in [archive_with(&member), gzip(&archive_with(&member)), encrypt(&gzip(&archive_with(&member)))] {
            for threads in [1, 3] {
                let sources = [whole(&outer), pieces(&outer, &[7_001, 3]), pieces(&outer, &[511])];
                for source in sources.into_iter().take(by_tier(1, 3)) {
                    let outcomes = verify_members(source, &["backup"], threads);
                    let [container, inner] = &outcomes[..] else { panic!("{outcomes:?}") };
                    assert_eq!(*inner, expected);
                    assert_eq!((container.verdict, &*container.source), (Verdict::Pass, "outer"));
                    assert!(
                        finding_codes(container).contains(&code::NESTED_CONTAINER.id) && container.rules.is_empty()
                    );
                    assert_eq!(container.inventory.entries, 3);
                }
            }
        }
    }
}

/// The log has changes that the database lacks, wherever it was packed.
#[test]
fn logs_beside_databases_are_reported() {
    let database = databases::sqlite("goods", &["bread"]);
    let found = |log: &str, content: &[u8]| {
        let mut members = Vec::new();
        add(&mut members, "./data/shop.db", &database);
        add(&mut members, log, content);
        for _ in 0..2 {
            members.rotate_left(1);
            let outcomes = verify_members(whole(&pack(&members)), &["data/shop.db"], 1);
            assert_eq!(outcomes[1].verdict, Verdict::Pass);
        }
        let outcomes = verify_members(whole(&pack(&members)), &["data/shop.db"], 1);
        finding_codes(&outcomes[1]).contains(&code::SQLITE_LOG.id)
    };
    assert!(found("./data/shop.db-wal", b"changes"));
    assert!(!found("./data/shop.db-wal", b""));
    assert!(!found("./data/other.db-wal", b"changes"));
}

#[test]
fn archives_are_nested_up_to_the_limit() {
    let dtr = pack(&products::dtr());
    let bytes = (0..4)
        .fold(dtr, |bytes, depth| if depth % 2 == 0 { gzip(&archive_with(&bytes)) } else { archive_with(&bytes) });
    let outcomes = verify_members(whole(&bytes), &["backup"; 4], 2);
    assert_eq!(outcomes.len(), 5);
    assert_eq!(outcomes[4].source, "outer!backup!backup!backup!backup");
    assert!(outcomes.iter().all(|outcome| outcome.verdict == Verdict::Pass), "{outcomes:#?}");
    assert_eq!(outcomes[4].rules[0].id, "dtr-2.9");

    let outcomes = verify_members(whole(&archive_with(&bytes)), &["backup"; 5], 2);
    let last = outcomes.last().unwrap();
    assert_eq!((outcomes.len(), last.verdict), (5, Verdict::Inconclusive));
    assert!(last.findings.iter().any(|finding| finding.message.contains("--limit nested-archives=5")), "{last:#?}");
}

#[test]
fn missing_and_duplicate_members_are_reported() {
    let dtr = pack(&products::dtr());
    let outcomes = verify_members(whole(&archive_with(&dtr)), &["elsewhere"], 2);
    assert_eq!((outcomes.len(), outcomes[0].verdict), (1, Verdict::Fail));
    assert!(outcomes[0].findings.iter().any(|finding| finding.message.contains("no member elsewhere")));

    let folder = Tarball::default().directory("backup/").end();
    let outcomes = verify_members(whole(&folder), &["backup"], 2);
    assert!(finding_codes(&outcomes[0]).contains(&code::NESTED_MISSING.id), "{outcomes:?}");
    assert_eq!(outcomes.len(), 1);

    let twice = [&archive_with(&dtr)[..archive_with(&dtr).len() - 1024], &archive_with(b"other")].concat();
    let outcomes = verify_members(whole(&twice), &["backup"], 2);
    assert!(finding_codes(&outcomes[0]).contains(&code::NESTED_TWICE.id));
    assert_eq!(
        (outcomes[0].verdict, outcomes[1].verdict),
        (Verdict::Fail, Verdict::Pass),
        "the first member is verified, but the second one is restored"
    );

    // In a damaged archive, a member that was not found may still exist.
    let outcomes = verify_members(whole(&archive_with(&dtr)[..700]), &["backup"], 2);
    assert!(outcomes[0].findings.iter().any(|finding| finding.message.contains("in the part that could be read")));
}

/// The archive of these members, in which `b` contains a backup.
fn container(members: &[Spec<'_>]) -> Vec<u8> {
    let mut bytes = Vec::new();
    for member in members {
        let one = match member {
            ('f', "b", _) => Tarball::default().file("b", &pack(&products::dtr())).end(),
            member => extraction::pack(&[*member]),
        };
        bytes.extend_from_slice(&one[..one.len() - 1024]);
    }
    bytes.resize(bytes.len() + 1024, 0);
    bytes
}

#[test]
fn replaced_members_fail() {
    let cases: &[(&[Spec<'_>], bool)] = &[
        (&[('f', "b", ""), ('f', "c", ""), ('d', "d", ""), ('l', "l", "d"), ('f', "l/b", "")], false),
        (&[('f', "b", ""), ('h', "c", "b"), ('l', "l", "b")], false),
        // A restore keeps the last one, which is verified.
        (&[('l', "x", "."), ('f', "x/b", ""), ('f', "b", "")], false),
        (&[('f', "b", ""), ('f', "./b", "")], true),
        (&[('f', "b", ""), ('d', "b", "")], true),
        (&[('f', "b", ""), ('l', "b", "c")], true),
        (&[('f', "b", ""), ('f', "c", ""), ('h', "b", "c")], true),
        (&[('f', "b", ""), ('l', "x", "."), ('f', "x/b", "")], true),
        (&[('l', "x", "y"), ('f', "b", ""), ('l', "y", "."), ('f', "x/b", "")], true),
        (&[('f', "b", ""), ('l', "l", "b"), ('f', "l", "")], true),
        (&[('f', "b", ""), ('l', "l", "b"), ('h', "m", "l"), ('f', "m", "")], true),
        // Python writes to the file that both names share.
        (&[('f', "b", ""), ('h', "c", "b"), ('f', "c", "")], true),
        (&[('f', "b", ""), ('f', "../b", "")], true),
        (&[('f', "b", ""), ('f', "d/../b", "")], true),
        // The link may lead to the extraction directory.
        (&[('f', "b", ""), ('l', "x", "/srv/restore"), ('f', "x/b", "")], true),
        (&[('f', "b", ""), ('l', "x", "/srv/restore"), ('f', "c", "")], false),
    ];
    for (members, is_replaced) in cases {
        let outcomes = verify_members(whole(&container(members)), &["b"], 1);
        let found = finding_codes(&outcomes[0]).contains(&code::NESTED_TWICE.id);
        assert_eq!((outcomes.len(), found), (2, *is_replaced), "{members:?}: {:#?}", outcomes[0].findings);
        assert_eq!(outcomes[0].verdict == Verdict::Fail, *is_replaced, "{members:?}");
    }
    // Links that change what the path of the member means.
    let inner = pack(&products::dtr());
    let with = |before: &[Spec<'_>], after: &[Spec<'_>]| {
        let parts = [extraction::pack(before), Tarball::default().file("d/b", &inner).end(), extraction::pack(after)];
        let mut bytes: Vec<u8> = parts.iter().flat_map(|part| &part[..part.len() - 1024]).copied().collect();
        bytes.resize(bytes.len() + 1024, 0);
        finding_codes(&verify_members(whole(&bytes), &["d/b"], 1)[0]).contains(&code::NESTED_TWICE.id)
    };
    assert!(!with(&[('l', "d", "e")], &[('f', "e/c", "")]));
    assert!(with(&[('l', "d", "e")], &[('f', "e/b", "")]));
    assert!(with(&[('l', "d", "e"), ('f', "f/b", "")], &[('l', "d", "f")]));
    assert!(with(&[('d', "d", "")], &[('l', "d", "f")]));
}

#[test]
fn damage_of_the_outer_archive_is_reported() {
    let dtr = pack(&products::dtr());
    let good = gzip(&archive_with(&dtr));
    let mut flipped = good.clone();
    let at = flipped.len() - 6;
    flipped[at] ^= 1;
    for (outer, expected) in [(flipped, "gzip/checksum"), (good[..good.len() - 2_000].to_vec(), "gzip/truncated")] {
        let outcomes = verify_members(whole(&outer), &["backup"], 2);
        assert!(finding_codes(&outcomes[0]).contains(&expected), "{outcomes:?}");
        assert_eq!((outcomes[0].verdict, outcomes[1].verdict), (Verdict::Fail, Verdict::Pass));
    }
    // Nothing is reported about the content of a forged message, wherever it was changed.
    let message = encrypt(&archive_with(&dtr));
    let reports: Vec<Vec<Outcome>> = [1_000, 5_000, message.len() - 40]
        .into_iter()
        .map(|at| {
            let mut forged = message.clone();
            forged[at] ^= 0x20;
            let mut outcomes = verify_members(whole(&forged), &["backup"], 2);
            outcomes.iter_mut().for_each(|outcome| outcome.digests = Digests::default());
            outcomes
        })
        .collect();
    assert_eq!((reports[0].len(), reports[0][0].verdict), (1, Verdict::Fail));
    assert!(reports.iter().all(|report| *report == reports[0]), "{reports:#?}");
    let shown = format!("{:?}", reports[0]);
    assert!(!shown.contains("dtr") && !shown.contains("no member"), "{shown}");
    // With a forged layer in the middle of three, the outcome of the outermost archive is kept.
    let mut forged = message.clone();
    forged[5_000] ^= 0x20;
    let outcomes = verify_members(whole(&archive_with(&forged)), &["backup", "backup"], 2);
    assert_eq!(outcomes.iter().map(|outcome| outcome.verdict).collect::<Vec<_>>(), [Verdict::Pass, Verdict::Fail]);
}

#[test]
fn reading_ends_if_the_inner_archive_ends_early() {
    // More data follows than the queue holds; neither the inner nor the outer walk may block on it.
    let big = random(6 << 20, 11);
    let limited = Tarball::default().pax(&[("comment", &"x".repeat(2 << 20))]).file("big", &big).end();
    for member in [limited, [&b"<html>"[..], &big].concat(), big] {
        for threads in [1, 2] {
            let outcomes = verify_members(whole(&archive_with(&member)), &["backup"], threads);
            assert_eq!((outcomes.len(), outcomes[0].verdict), (2, Verdict::Pass));
            assert_ne!(outcomes[1].verdict, Verdict::Pass);
        }
    }
}

fn run(arguments: &[&str]) -> (Option<i32>, Vec<u8>, String) {
    let output = veritar().args(arguments).output().unwrap();
    (output.status.code(), output.stdout, String::from_utf8(output.stderr).unwrap())
}

#[test]
fn commands_read_members_packed_by_gnu_tar() {
    if !program("tar") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let at = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
    std::fs::write(at("backup.tar.gz"), gzip(&pack(&products::mke()))).unwrap();
    std::fs::write(at("zz-after"), random(2 << 20, 2)).unwrap();
    let status = tool("tar")
        .args([
            "--create",
            "--gzip",
            "--file",
            &at("outer.tgz"),
            "--directory",
            &at("."),
            "./backup.tar.gz",
            "./zz-after",
        ])
        .status();
    assert!(status.unwrap().success());
    let (outer, inner) = (at("outer.tgz"), at("backup.tar.gz"));
    for more in [&["--format", "jsonl", "--hash", "sha256"][..], &["--format", "names"]] {
        let inside = run(&[&["list", &outer, "--inside", "backup.tar.gz"][..], more].concat());
        let direct = run(&[&["list", &inner][..], more].concat());
        assert_eq!((inside.0, &inside.1), (Some(0), &direct.1), "{}", inside.2);
    }
    let key = "ucp-controller-server-certs/key.pem";
    let inside = run(&["cat", &outer, key, "--inside", "./backup.tar.gz"]);
    assert_eq!((inside.0, &inside.1), (Some(0), &run(&["cat", &inner, key]).1));
    let (code, out, _) = run(&["verify", &outer, "--inside", "backup.tar.gz"]);
    let out = String::from_utf8(out).unwrap();
    assert!(
        code == Some(0)
            && out.contains("outer.tgz!backup.tar.gz")
            && out.contains("ucp-3.2")
            && out.contains("no rule set applied"),
        "{out}"
    );
    // Missing in the outer or in the inner archive.
    let (code, out, error) = run(&["cat", &outer, key, "--inside", "nothing"]);
    assert!(code == Some(1) && out.is_empty() && error.contains("nothing"), "{error}");
    let (code, _, error) = run(&["cat", &outer, "nothing", "--inside", "backup.tar.gz"]);
    assert!(code == Some(1) && error.contains("outer.tgz!backup.tar.gz") && error.contains("nothing"), "{error}");
    // Damage after the member.
    let mut bytes = std::fs::read(&outer).unwrap();
    let last = bytes.len() - 6;
    bytes[last] ^= 1;
    std::fs::write(at("damaged.tgz"), bytes).unwrap();
    for command in [&["verify"][..], &["list"], &["cat"]] {
        let member = if command == ["cat"] { &[key][..] } else { &[] };
        let (code, out, error) =
            run(&[command, &[&at("damaged.tgz")], member, &["--inside", "backup.tar.gz"]].concat());
        let output = format!("{}{error}", String::from_utf8(out).unwrap());
        assert!(code == Some(1) && output.contains("gzip/checksum"), "{output}");
    }
    // A closed pipe ends the command.
    let deeper = Tarball::default().file("outer.tgz", &std::fs::read(&outer).unwrap()).end();
    std::fs::write(at("deeper.tar"), deeper).unwrap();
    let mut command = veritar();
    command.args(["cat", &at("deeper.tar"), "zz-after", "--inside", "outer.tgz"]);
    let mut child = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    drop(child.stdout.take());
    assert_eq!(child.wait().unwrap().code(), Some(4));
}
