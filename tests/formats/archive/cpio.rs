//! cpio in its variants, as GNU cpio, bsdtar and pax write it.

use std::ops::ControlFlow;

use support::shell::Shell;
use support::{by_tier, pieces, program, whole};
use veritar::{Archive, Chunk, Entry, KnownSecrets, MemberAction, ReadOptions, Sink, Source};
use veritar_archive::{WalkOptions, walk_cpio};
use veritar_envelope::Layer;

/// `a`, `b` and `sub/c` are one file, and so are the empty `e` and `f`. `g` has a name outside the folder.
const TREE: &str = "mkdir -p t/sub; cd t; echo hello > a; ln a b; ln a sub/c; : > e; ln e f; echo lone > g; ln g ../outside
    seq 200 > first; seq 300 > second; printf odd > third; ln -s sub/c link; mkfifo pipe; chmod 4751 third; touch -d @1000000000 first
    printf '%s\\n' first second third sub a e link g b pipe sub/c f > ../names";

const WRITERS: &[&str] = &[
    "cpio -o -H bin",
    "cpio -o -H odc",
    "cpio -o -H newc",
    "cpio -o -H crc",
    "bsdtar -cnf - -T - --format newc",
    "bsdtar -cnf - -T - --format odc",
    // In the other byte order.
    "pax -wd -x bcpio",
    // With the content after each name.
    "pax -wd -x sv4crc",
];

/// The tree, and archives of it in the variants of GNU cpio.
fn archives() -> Option<Shell> {
    let write = "for v in bin odc newc crc; do cpio --quiet -o -H $v < ../names > ../$v; done";
    program("cpio").then(|| Shell::new(&format!("{TREE}; {write}")))
}

fn offset_of(archive: &[u8], text: &str) -> usize {
    archive.windows(text.len()).position(|window| window == text.as_bytes()).unwrap()
}

#[test]
fn all_variants_have_the_files_of_the_tree() {
    let shell = Shell::new(&format!("{TREE}; tar -cf ../t.tar --no-recursion -T ../names"));
    for writer in WRITERS {
        if !program(writer.split(' ').next().unwrap()) {
            continue;
        }
        shell.ok(&format!("(cd t; {writer} < ../names) > x; gzip < x > x.gz"));
        // Types, modes, owners, times, link targets and content, with hard links resolved.
        assert!(shell.ok("veritar diff t.tar x.gz").contains("12"), "{writer}");
        let report = &shell.lines("veritar verify --rules none --format jsonl x")[0];
        assert_eq!(report["layers"][0]["format"], "cpio", "{writer}");
        let codes = report["findings"].as_array().unwrap().iter().map(|it| it["code"].as_str().unwrap());
        assert_eq!(codes.filter(|code| code.starts_with("cpio/")).collect::<Vec<_>>(), ["cpio/variant"], "{report}");
        shell.ok("veritar cat x.gz second | cmp - t/second; veritar cat x g | cmp - t/g; veritar find sub/c x");
    }
}

#[test]
fn names_without_content_follow_their_file_as_hard_links() {
    let Some(shell) = archives() else { return };
    let kinds = |archive: &str| {
        let members = shell.lines(&format!("veritar list --format jsonl {archive}"));
        let linked = members.iter().filter(|it| ["a", "b", "sub/c"].contains(&it["path"].as_str().unwrap()));
        linked.map(|it| format!("{} {} {}", it["kind"], it["size"], it["link"]).replace('"', "")).collect::<Vec<_>>()
    };
    assert_eq!(kinds("newc"), ["file 6 null", "hardlink 0 sub/c", "hardlink 0 sub/c"]);
    assert_eq!(kinds("odc"), ["file 6 null"; 3]);
    shell.fails("veritar cat newc a", 1, &["hard link to sub/c"]);
    shell.fails("veritar list --limit hard-link-bytes=300 newc", 3, &["--limit hard-link-bytes"]);
    // If the name with the content is lost, the others are no empty files.
    shell.write("cut", &shell.read("newc")[..offset_of(&shell.read("newc"), "hello") - 20]);
    let out = shell.fails("veritar list cut", 1, &["cpio/truncated", "cpio/partial"]);
    assert_eq!(out.matches("  (partial)").count(), 2, "{out}");
}

#[test]
fn devices_have_their_numbers() {
    if !program("cpio") {
        return;
    }
    let shell = Shell::new("");
    for variant in ["bin", "odc", "newc", "hpodc", "hpbin"] {
        let members = shell.lines(&format!("echo /dev/null | cpio -o -H {variant} | veritar list --format jsonl -"));
        assert_eq!((&members[0]["device"], &members[0]["size"]), (&[1, 3].into(), &0.into()), "{variant}");
    }
}

#[test]
fn an_initramfs_is_read_through_all_its_archives() {
    let Some(shell) = archives() else { return };
    shell.ok("echo code > microcode; echo microcode | cpio -o -H newc > early; seq 9 > late; echo late | cpio -o -H crc > last");
    for compress in ["cat", "gzip", "xz --check=crc32", "zstd", "bzip2", "lz4"] {
        if !program(compress.split(' ').next().unwrap()) {
            continue;
        }
        shell.ok(&format!("(cat early; cat newc last | {compress}) > initrd; veritar cat initrd late | cmp - late"));
        let out = shell.ok("veritar list --anomalies initrd");
        assert_eq!(out.matches("info cpio/further-archive").count(), 2, "{compress}: {out}");
        assert_eq!(shell.ok("veritar list initrd").lines().count(), 14, "{compress}");
    }
    shell.fails("(cat early; gzip < newc | head -c -20) | veritar list -", 1, &["gzip/truncated"]);
    shell.fails("cat odc odc | veritar list -", 0, &["warning: cpio/further-archive"]);
    shell.fails("(cat early; seq 9000) | veritar list -", 3, &["error: cpio/trailing-data"]);
}

#[test]
fn all_commands_agree_on_a_second_archive_with_a_damaged_header() {
    let Some(shell) = archives() else { return };
    shell.ok("seq 9 > first; seq 5 > third; echo first | cpio -o -H newc > one; echo third | cpio -o -H newc > two");
    shell.ok("(cat one; printf X; tail -c +2 two) > both");
    for command in ["verify --allow-unknown both", "list both", "cat both first", "extract both --to out"] {
        assert_eq!(shell.run(&format!("veritar {command}")).0, 1, "{command}");
        shell.ok(&format!("veritar {command} --severity cpio/trailing-data=info"));
    }
}

#[test]
fn a_changed_byte_fails_the_checksum() {
    let Some(shell) = archives() else { return };
    let mut archive = shell.read("crc");
    let at = offset_of(&archive, "\n299\n");
    archive[at] = b' ';
    shell.write("changed", &archive);
    shell.fails("cpio -i --only-verify-crc < changed || true", 0, &["second: checksum error"]);
    assert_eq!(shell.fails("veritar list changed", 1, &["cpio/checksum", "in second"]).lines().count(), 12);
    shell.fails("veritar verify --rules none changed", 1, &[]);
    shell.fails("cpio -o -H newc < /dev/null | veritar list -", 1, &["no-members"]);
}

#[test]
fn salvage_goes_on_at_the_next_header() {
    let Some(shell) = archives() else { return };
    for (variant, header_bytes) in [("bin", 26), ("odc", 76), ("newc", 110)] {
        let mut archive = shell.read(variant);
        let header = offset_of(&archive, "second\0") - header_bytes;
        archive[header] ^= 0x40;
        shell.write("damaged", &archive);
        let place = format!("cpio/header at byte {header}");
        assert_eq!(shell.fails("veritar list --format names damaged", 1, &[&place, "is first"]), "first\n");
        let out = shell.fails("veritar list --salvage --format names damaged", 1, &["cpio/recovered"]);
        assert_eq!(out.lines().count(), 11, "{variant}: {out}");
        assert_eq!(shell.fails("veritar cat --salvage damaged third", 1, &[]), "odd");
    }
    // A size that reaches past the end, and a lost beginning.
    let mut archive = shell.read("newc");
    archive[54] = b'7';
    shell.write("damaged", &archive);
    for (script, members) in [("cat damaged", 12), ("tail -c +50 newc", 11)] {
        let out = shell.fails(&format!("{script} | veritar list --salvage -"), 1, &["cpio/recovered"]);
        assert_eq!(out.lines().count(), members, "{out}");
    }
}

/// All that a sink receives.
#[derive(Debug, Default, PartialEq)]
struct Events(Vec<String>, Vec<u8>);

impl Sink for Events {
    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        self.0.push(format!("{entry:?}"));
        MemberAction::Read
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        self.1.extend_from_slice(&chunk.bytes);
        ControlFlow::Continue(())
    }

    fn end(&mut self, is_complete: bool) -> ControlFlow<()> {
        self.0.push(format!("end {is_complete}"));
        ControlFlow::Continue(())
    }

    fn finding(&mut self, finding: &veritar::Finding) {
        self.0.push(format!("{finding:?}"));
    }
}

/// Reading the start of a stream joins its pieces, so this begins with the walk.
fn walk(source: Box<dyn Source>, salvage: bool) -> (Events, veritar::WalkSummary) {
    let options = WalkOptions { limits: &veritar::Limits::default(), depth: veritar::Depth(0), salvage };
    let (mut layer, mut events): (Box<dyn Layer>, _) = (Box::new(source), Events::default());
    let summary = walk_cpio(&mut layer, options, &mut events).unwrap();
    (events, summary)
}

#[test]
fn damage_anywhere_is_read_the_same_in_any_pieces() {
    let Some(shell) = archives() else { return };
    for variant in ["bin", "odc", "crc"] {
        let archive = shell.read(variant);
        let end = offset_of(&archive, "TRAILER!!!") + 10;
        for at in (0..end).step_by(by_tier(61, 1)) {
            let mut changed = archive.clone();
            changed[at] ^= 1 << (at % 8);
            for (bytes, salvage) in [(&archive[..at], false), (&changed[..], false), (&changed[..], true)] {
                // In memory, salvage can look further ahead.
                let expected = walk(if salvage { pieces(bytes, &[1 << 20]) } else { whole(bytes) }, salvage);
                assert_eq!(expected.1.counts.total_bytes(), bytes.len() as u64, "{variant} at {at}");
                for sizes in [&[1][..], &[3, 111, 7, 500]] {
                    assert_eq!(walk(pieces(bytes, sizes), salvage), expected, "{variant} at {at} in {sizes:?}");
                }
            }
            let cut = Archive::from_source("cut", whole(&archive[..at]));
            let read =
                veritar_verify::walk(cut, Events::default(), &ReadOptions::default(), &mut KnownSecrets::default());
            assert!(read.unwrap().settle().intact().is_err(), "{variant} cut at {at}");
        }
    }
}

#[test]
fn salvage_does_not_take_a_compressed_member_for_a_layer() {
    if program("cpio") {
        let shell = Shell::new("seq 9000 | gzip > log.gz; echo log.gz | cpio -o -H newc > x; gzip -k x");
        assert_eq!(
            shell.ok("veritar list --salvage --format names x; veritar list --salvage --format names x.gz"),
            "log.gz\n".repeat(2)
        );
    }
}

#[test]
fn a_later_volume_is_recognised() {
    if !program("cpio") {
        return;
    }
    let shell = Shell::new("seq 900 | tee a b > c; printf '%s\\n' a b c | cpio -o -H newc | tail -c +1025 > later");
    let (exit, report, _) = shell.run("veritar verify --allow-unknown later");
    assert!(exit != 0 && report.contains("middle of a cpio archive"), "{report}");
}
