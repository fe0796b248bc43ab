//! Fields that some readers obey and others ignore. Where one of them restores other content, the verdict must be a
//! failure.

use support::rows::read;
use support::whole;
use veritar_core::code::Severity;
use veritar_testkit::cases::with_checksum;
use veritar_testkit::depth::{gnu_sparse, with_typeflag};
use veritar_testkit::tarball::{GNU, Header, Tarball, USTAR, V7, octal};

use super::{Node, Readers};

/// An archive, a path in it, and the content that GNU tar, bsdtar and Python restore there.
struct Case {
    name: &'static str,
    archive: Tarball,
    path: &'static str,
    restored: [Option<Vec<u8>>; 3],
}

fn case(name: &'static str, archive: Tarball, restored: [&[u8]; 3]) -> Case {
    Case { name, archive, path: "f", restored: restored.map(|content| Some(content.to_vec())) }
}

fn with_block(mut tar: Tarball, block: &[u8; 512]) -> Tarball {
    tar.0.extend_from_slice(block);
    tar
}

fn cases() -> Vec<Case> {
    let tar = Tarball::default;
    let (stored, zeros) = ([b'A'; 1024], [0; 1024]);
    let with_hole = [&stored[..512], &zeros[..512], &stored[..512]].concat();
    let sparse = gnu_sparse("f", &[(0, 512), (1024, 512)], 1536);
    let with_magic = |magic: &[u8; 8]| {
        let mut block = sparse;
        block[257..265].copy_from_slice(magic);
        with_block(tar(), &with_checksum(block)).content(&stored)
    };
    let link = Header { name: b"link", link: b"f", typeflag: b'1', magic: GNU, ..Header::default() };
    let mut link_with_size = link.block();
    link_with_size[483..494].copy_from_slice(&octal(10));
    let label = Header { name: b"label", size: octal(512), typeflag: b'V', magic: GNU, ..Header::default() };
    let pax = [("GNU.sparse.size", "1536"), ("GNU.sparse.numblocks", "2"), ("GNU.sparse.map", "0,512,1024,512")];
    let in_gnu_format = Header { name: b"sparse", size: octal(1024), magic: GNU, ..Header::default() };
    let access_list = Header { name: b"f", size: octal(3), typeflag: b'A', ..Header::default() };
    let folder = Header { name: b"folder/", size: octal(512), typeflag: 0, magic: V7, ..Header::default() };
    let mut odd_checksum = Header { name: b"f", ..Header::default() }.block();
    odd_checksum[155] = b'!';
    vec![
        case(
            "a sparse map in the header of an ordinary file",
            with_block(tar(), &with_typeflag(sparse, b'0')).content(&stored),
            [&stored, &with_hole, &stored],
        ),
        case(
            "the same for a contiguous file",
            with_block(tar(), &with_typeflag(sparse, b'7')).content(&stored),
            [&stored, &with_hole, &stored],
        ),
        case(
            "the size of a sparse file in the header of an ordinary one",
            with_block(tar(), &with_typeflag(gnu_sparse("f", &[], 10), b'0')),
            [&[], &zeros[..10], &[]],
        ),
        case(
            "the size of a sparse file in a hard link",
            with_block(tar().file("f", &stored), &with_checksum(link_with_size)),
            [&stored, &zeros[..10], &stored],
        ),
        case(
            "the same in a pax header",
            tar().file("f", &stored).pax(&[("SCHILY.realsize", "10")]).header(&Header { magic: USTAR, ..link }),
            [&stored, &zeros[..10], &stored],
        ),
        case("a sparse file with the magic of ustar", with_magic(USTAR), [&stored, &stored, &with_hole]),
        case("a sparse file without magic", with_magic(V7), [&stored, &stored, &with_hole]),
        case(
            "holes of Solaris",
            tar().pax(&[("SUN.holesdata", " 0 512 1024")]).file("f", &stored),
            [&stored, &[&stored[..512], &zeros[..512]].concat(), &stored],
        ),
        Case {
            name: "a member in the payload of a volume label",
            archive: tar().header(&label).file("f", b""),
            path: "f",
            restored: [None, Some(Vec::new()), None],
        },
        Case {
            name: "a sparse map in a pax header before a GNU header",
            archive: tar().pax(&pax).header(&in_gnu_format).content(&stored).file("f", b"lost"),
            path: "f",
            restored: [None, Some(b"lost".to_vec()), Some(b"lost".to_vec())],
        },
        // The reader of a sparse file without `GNU.sparse.numblocks` has no room for its regions.
        Case {
            name: "a sparse map without the number of its regions",
            archive: tar().pax(&[pax[0], pax[2]]).file("sparse", &stored).file("f", b"lost"),
            path: "f",
            restored: [None, Some(b"lost".to_vec()), Some(b"lost".to_vec())],
        },
        Case {
            name: "payload after a name that ends in a slash",
            archive: tar().header(&folder).content(&stored[..512]).file("f", b"next"),
            path: "f",
            // GNU tar and bsdtar search for the next header.
            restored: [Some(b"next".to_vec()), Some(b"next".to_vec()), None],
        },
        Case {
            name: "a long name before a volume label",
            archive: tar()
                .extension(b'L', b"other\0")
                .header(&Header { size: octal(0), ..label.clone() })
                .file("f", b"next"),
            path: "f",
            restored: [Some(b"next".to_vec()), None, Some(b"next".to_vec())],
        },
        Case {
            name: "a checksum field with another byte after the number",
            archive: with_block(tar().file("first", b""), &odd_checksum),
            path: "f",
            restored: [Some(Vec::new()), None, Some(Vec::new())],
        },
        case(
            "an access control list without a file",
            tar().file("f", b"whole").header(&access_list).content(b"ACL"),
            [b"ACL", b"whole", b"ACL"],
        ),
    ]
}

#[test]
fn readers_that_obey_misplaced_fields() {
    let mut readers = Readers::start();
    for Case { name, archive, path, restored } in cases() {
        let archive = archive.end();
        let findings = read(whole(&archive), false).1.findings;
        assert!(findings.iter().any(|finding| finding.severity == Severity::Error), "{name}: {findings:?}");
        let Some(readers) = &mut readers else { continue };
        let actual = readers.extract(&archive).map(|restored| restored.tree.get(path).cloned());
        assert_eq!(actual, restored.map(|content| content.map(|content| Node::file(&content))), "{name}");
    }
}

#[test]
fn busybox_links_empty_files_that_name_a_target() {
    let readers = Readers::start();
    for (typeflag, size, is_linked) in [(b'0', 0, true), (0, 0, true), (b'7', 0, true), (b'0', 4, false)] {
        let content = &b"self"[..size];
        let header =
            Header { name: b"f", link: b"other", typeflag, size: octal(size as u64), magic: GNU, ..Header::default() };
        let archive = Tarball::default().file("other", b"text").header(&header).content(content).end();
        let findings = read(whole(&archive), false).1.findings;
        assert_eq!(findings.iter().any(|finding| finding.severity == Severity::Error), is_linked, "{findings:?}");
        let restored = readers.as_ref().and_then(|readers| readers.extract_with_busybox(&archive));
        if let Some(restored) = restored {
            let expected = if is_linked { b"text" } else { content };
            assert_eq!(restored.tree.get("f"), Some(&Node::file(expected)), "{}", restored.error);
        }
    }
}
