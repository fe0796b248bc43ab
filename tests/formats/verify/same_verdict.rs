//! Content that is damaged as a file is also damaged as a member of a tar, of a tar in a tar, and of a directory.

use std::path::Path;

use support::products::{GOOD, custom_dump};
use support::random::Random;
use support::samples::site;
use support::{allowing_unknown, by_tier, root, scratch, whole};
use veritar::{Archive, Verdict, VerifyOptions, verify};
use veritar_io::ArchivePath;
use veritar_testkit::products::{Member, containers, databases, pack};
use veritar_testkit::{bbolt, compressed, encrypt, gzip};
use veritar_verify::FoundArchives;

use crate::archive::zip::zip_of;
use crate::verify::matrix::all_secrets as secrets;

/// Every kind of content that is not the archive of a product, under a name that people give it.
fn files() -> Vec<(String, Vec<u8>)> {
    let only_content = |mut members: Vec<Member>| members.remove(0).content.unwrap();
    let plain = [
        ("backup.sql", only_content(databases::sql_dump())),
        ("shop.sqlite", only_content(databases::sqlite_database())),
        ("shop.dump", only_content(custom_dump("shop", "15.18"))),
        ("dump.rdb", databases::redis_snapshot()),
        ("snapshot.db", containers::snapshot()),
        ("portainer.db", bbolt::sample()),
        ("site.tar", site("notes.txt", &b"bread ".repeat(500))),
    ];
    let mut files = Vec::new();
    for (name, content) in plain {
        files.push((format!("{name}.gz"), gzip(&content)));
        files.push((format!("{name}.gz.gpg"), encrypt(&gzip(&content))));
        files.push((name.to_owned(), content));
    }
    files.extend(
        ["zst", "xz", "bz2"].map(|suffix| (format!("kept.tar.{suffix}"), compressed::kept(&format!(".tar.{suffix}")))),
    );
    files.push(("kept.tar.age".to_owned(), std::fs::read(root().join("tests/data/parts/age/site.tar.age")).unwrap()));
    files.push(("site.zip".to_owned(), zip_of("numbers", &Random::new(1).bytes(3000))));
    files
}

/// The ways in which a backup goes wrong.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Mishap {
    None,
    Truncated,
    Emptied,
    Zeroed,
    FirstBlockZeroed,
    ErrorMessage,
    FlippedBit,
}

impl Mishap {
    const ALL: [Self; 7] = [
        Self::None,
        Self::Truncated,
        Self::Emptied,
        Self::Zeroed,
        Self::FirstBlockZeroed,
        Self::ErrorMessage,
        Self::FlippedBit,
    ];

    fn apply(self, intact: &[u8], random: &mut Random) -> Vec<u8> {
        let mut bytes = intact.to_vec();
        // The first bytes identify the format, and the end of a tar is padding.
        let used = bytes.iter().rposition(|byte| *byte != 0).unwrap();
        let place = used / 2 + random.below(used / 4);
        match self {
            Self::None => {}
            Self::Truncated => bytes.truncate(place),
            Self::Emptied => bytes.clear(),
            // More zeros than an empty tar has.
            Self::Zeroed => bytes = vec![0; bytes.len().max(20_000)],
            Self::FirstBlockZeroed => bytes.iter_mut().take(512).for_each(|byte| *byte = 0),
            Self::ErrorMessage => bytes = b"bash: line 1: backup-tool: command not found\n".to_vec(),
            Self::FlippedBit => bytes[place] ^= 1 << random.below(8),
        }
        bytes
    }
}

fn verdict_of_tar(bytes: &[u8], options: &VerifyOptions) -> Verdict {
    verify(Archive::from_source("outer.tar", whole(bytes)), options, &mut secrets()).unwrap().verdict
}

/// Whether a search of the directory finds anything that fails.
fn directory_fails(directory: &Path) -> bool {
    let found = FoundArchives::default().at(&[ArchivePath::from(directory)]);
    let verdict = |path| verify(Archive::of(path), &allowing_unknown(), &mut secrets()).unwrap().verdict;
    found.paths.iter().any(|path| verdict(path) == Verdict::Fail)
}

fn check(name: &str, intact: &[u8], mishaps: &[Mishap], random: &mut Random) {
    for mishap in mishaps {
        let content = mishap.apply(intact, random);
        let case = format!("{name}, {mishap:?}, {} bytes", content.len());
        let directory = scratch();
        let path = directory.path().join(name);
        std::fs::write(&path, &content).unwrap();
        std::fs::write(directory.path().join("good.tar"), site("notes.txt", b"bread")).unwrap();

        // Content without checksums may not show a flipped bit. Every other mishap is known to be damage.
        let alone = verify(&path, &allowing_unknown(), &mut secrets()).unwrap();
        match mishap {
            Mishap::None => assert_eq!(alone.verdict, Verdict::Pass, "{case}: {:?}", alone.findings),
            Mishap::FlippedBit => {}
            _ => assert_ne!(alone.verdict, Verdict::Pass, "{case}"),
        }
        if alone.verdict == Verdict::Inconclusive {
            continue;
        }

        // Next to other data, an empty dump or a zeroed `.db` file is only a warning, and an empty `.db` file is
        // normal.
        let is_doubtful = matches!(mishap, Mishap::Emptied | Mishap::Zeroed | Mishap::FirstBlockZeroed);
        let strict = VerifyOptions { fail_on_warning: is_doubtful, ..allowing_unknown() };
        let in_tar = site(name, &content);
        if name != "portainer.db" || *mishap != Mishap::Emptied {
            assert_eq!(verdict_of_tar(&in_tar, &strict), alone.verdict, "{case}, in a tar");
            let nested = site("old.tar.gz", &gzip(&in_tar));
            assert_eq!(verdict_of_tar(&nested, &strict), alone.verdict, "{case}, in a tar in a tar");
        }
        let only_top_level_name = pack(&[Member::file(name, &content, 0o600, 1)]);
        let verdict = verdict_of_tar(&only_top_level_name, &VerifyOptions { rules: Vec::new(), ..strict });
        assert!(alone.verdict == Verdict::Fail || verdict != Verdict::Fail, "{case}, without rules");
        assert_eq!(
            verdict_of_tar(&only_top_level_name, &allowing_unknown()),
            alone.verdict,
            "{case}, as the only member"
        );
        assert_eq!(directory_fails(directory.path()), alone.verdict == Verdict::Fail, "{case}, in a directory");
    }
}

#[test]
fn every_kind_of_file_has_the_same_verdict_in_every_position() {
    let mut random = Random::new(54);
    for _ in 0..by_tier(1, 20) {
        for (index, (name, intact)) in files().into_iter().enumerate() {
            // Every day, the three forms of a kind of content share the mishaps. The offset moves on with each kind,
            // so that each form also meets every mishap.
            let offset = (index + index / 3) % by_tier(3, 1);
            let mishaps: Vec<Mishap> = Mishap::ALL.into_iter().skip(offset).step_by(by_tier(3, 1)).collect();
            check(&name, &intact, &mishaps, &mut random);
        }
    }
}

/// `pg_dump shop > shop.sql` writes such a file in Windows PowerShell 5.
#[test]
fn a_dump_in_utf_16_fails_as_a_member_but_a_script_does_not() {
    let in_utf_16 =
        |text: &str| -> Vec<u8> { format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect() };
    let verdict = |text: &str| verdict_of_tar(&site("shop.sql", &in_utf_16(text)), &allowing_unknown());

    let postgres = String::from_utf8(databases::sql_dump().remove(0).content.unwrap()).unwrap();
    assert_eq!(verdict(&postgres), Verdict::Fail);
    assert_eq!(verdict(&databases::mysql_dump("shop", "8.0.36")), Verdict::Fail);
    assert_eq!(verdict(&"CREATE TABLE [dbo].[orders] ([id] int)\r\nGO\r\n".repeat(20)), Verdict::Pass);
}

#[test]
fn a_script_in_utf_16_gets_no_offset_from_its_decoded_text() {
    let script = "INSERT [dbo].[orders] ([id]) VALUES (1)\r\nGO\r\n".repeat(20);
    let text = format!("\u{feff}USE [shop]\r\nGO\r\n{script}\0\0\0\0{script}");
    let shell = support::shell::Shell::new("");
    shell.write("shop.sql", &text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>());

    let (_, out, _) = shell.run("tar -cf site.tar shop.sql; veritar verify -v --rules none site.tar");
    let finding = out.lines().find(|line| line.contains("NUL bytes")).unwrap_or_else(|| panic!("{out}"));
    assert!(!finding.contains("at offset") && !finding.contains("of its content"), "{finding}");
}

#[test]
fn every_product_has_the_same_verdict_in_every_position() {
    let mut random = Random::new(55);
    // The directory of a worker is never a backup.
    for (set, good) in GOOD.iter().filter(|(set, _)| *set != "swarm-worker").step_by(by_tier(9, 1)) {
        let mishaps = by_tier(&[Mishap::None, Mishap::Truncated][..], &Mishap::ALL);
        check(&format!("of-{set}.tar"), &pack(&good()), mishaps, &mut random);
    }
}
