//! Archives that readers restore differently: each must raise a warning or an error.
//!
//! The differences were observed with GNU tar 1.34, bsdtar 3.6, Python 3.11 and Go's `archive/tar`.

use support::rows::read;
use support::{pieces, whole};
use veritar_core::Finding;
use veritar_core::code::{self, Code, Severity};
use veritar_testkit::cases::with_checksum;
use veritar_testkit::depth::gnu_sparse;
use veritar_testkit::tarball::{GNU, Header, Tarball, USTAR, V7, octal, pax_records};

/// The warnings and errors, which must not depend on chunks.
fn findings(bytes: &[u8]) -> Vec<Finding> {
    let [one, other] = [whole(bytes), pieces(bytes, &[1])].map(|source| {
        let mut findings = read(source, false).1.findings;
        findings.retain(|finding| finding.severity != Severity::Info);
        findings
    });
    assert_eq!(format!("{one:?}"), format!("{other:?}"));
    one
}

fn assert_reported(name: &str, bytes: &[u8], code: &'static Code) {
    let findings = findings(bytes);
    assert!(findings.iter().any(|finding| std::ptr::eq(finding.code, code)), "{name}: {findings:?}");
}

/// A member whose payload is the header of another member.
fn with_hidden_member(tar: Tarball, header: &Header<'_>) -> Vec<u8> {
    let hidden = Tarball::default().file("hidden", b"").0;
    tar.header(&Header { size: octal(512), ..header.clone() }).content(&hidden).end()
}

#[test]
fn name_with_a_trailing_slash() {
    let slash = Header { name: b"a/", ..Header::default() };
    for typeflag in [b'0', 0, b'7', b'Q', b'E', b'N'] {
        let bytes = with_hidden_member(Tarball::default(), &Header { typeflag, ..slash.clone() });
        assert_reported("by its typeflag", &bytes, &code::TAR_TWO_READINGS);
    }
    let sparse = with_checksum(gnu_sparse("a/", &[(512, 512)], 1024));
    let bytes = Tarball(sparse.to_vec()).content(&Tarball::default().file("hidden", b"").0).end();
    assert_reported("sparse", &bytes, &code::TAR_TWO_READINGS);
    // Python checks the name field even if a pax path overrides it, but not with typeflag '0'.
    let with_typeflag = |typeflag| {
        let tar = Tarball::default().pax(&[("path", "dir/file")]);
        with_hidden_member(tar, &Header { name: b"dir/", typeflag, ..Header::default() })
    };
    assert_reported("by its field", &with_typeflag(0), &code::TAR_TWO_READINGS);
    assert_eq!(findings(&with_typeflag(b'0')).len(), 0);
}

/// GNU tar reads a map block after the end of the map as payload.
#[test]
fn sparse_map_continued_after_its_end() {
    let mut block = gnu_sparse("a", &[(0, 1024)], 1024);
    block[482] = 1;
    let tar = Tarball(with_checksum(block).to_vec()).zeros(1).content(&[b'B'; 512]);
    assert_reported("a continued map", &tar.file("hidden", b"").end(), &code::TAR_SPARSE_MAP);
}

/// GNU tar skips one NUL before a number, Go skips all; for bsdtar and Python the number ends there.
#[test]
fn number_after_a_nul() {
    let hidden = Tarball::default().file("hidden", b"").0;
    let bytes =
        Tarball::default().header(&Header { name: b"a", size: b"\x0000000001000".to_vec(), ..Header::default() });
    assert_reported("size", &bytes.content(&hidden).end(), &code::TAR_NUMBER);
    let mut block = gnu_sparse("a", &[(512, 512)], 1024);
    block[386..398].copy_from_slice(b"\x0000000001000");
    assert_reported("map", &Tarball(with_checksum(block).to_vec()).content(&[b'B'; 512]).end(), &code::TAR_SPARSE_MAP);
}

#[test]
fn prefix_that_only_some_readers_use() {
    let with = |header: Header<'_>| Tarball::default().header(&Header { name: b"a", ..header }).end();
    for (name, magic, prefix) in [
        ("Python uses it without magic", V7, &b"pre"[..]),
        ("bsdtar and Python compare five letters of the magic", b"ustarX00", b"pre"),
        ("not a time", GNU, b"../up"),
        ("digits that are not a time", GNU, b"1234"),
    ] {
        assert_reported(name, &with(Header { magic, prefix, ..Header::default() }), &code::TAR_PREFIX);
    }
    // Access and change times of incremental backups.
    assert_eq!(findings(&with(Header { magic: GNU, prefix: b"14712345670\x0014712345671", ..Header::default() })), []);
    // Go ends the prefix where star does, others read further.
    let prefix = [b'p'; 140];
    let mut block = Header { name: b"a", prefix: &prefix, magic: USTAR, ..Header::default() }.block();
    block[508..].copy_from_slice(b"tar\0");
    assert_reported("star", &Tarball(with_checksum(block).to_vec()).end(), &code::TAR_PREFIX);
}

#[test]
fn ambiguous_sparse_records() {
    let block = [b'A'; 512];
    let global = [("GNU.sparse.major", "1"), ("GNU.sparse.minor", "0"), ("GNU.sparse.realsize", "600")];
    let bytes = Tarball::default().extension(b'g', &pax_records(&global)).file("a", b"1\n88\n512\n").end();
    assert_reported("GNU tar and Python read the map", &bytes, &code::TAR_PAX_GLOBAL_NAMES);
    let file = |records: &[(&str, &str)], payload: &[u8]| Tarball::default().pax(records).file("a", payload).end();
    let two = [("GNU.sparse.size", "1536"), ("GNU.sparse.map", "0,512"), ("GNU.sparse.map", "1024,512")];
    assert_reported("the last map, or both", &file(&two, &[block, block].concat()), &code::TAR_SPARSE_MAP);
    assert_reported("the same key", &file(&two, &[block, block].concat()), &code::TAR_PAX_DUPLICATE);
    let pair = [("GNU.sparse.offset", "0"), ("GNU.sparse.numbytes", "512")];
    let mixed = [("GNU.sparse.size", "1536"), pair[0], pair[1], ("GNU.sparse.map", "1024,512")];
    assert_reported("pairs and a map", &file(&mixed, &[block, block].concat()), &code::TAR_SPARSE_MAP);
    let mixed = [("GNU.sparse.size", "1536"), ("GNU.sparse.map", "1024,512"), pair[0], pair[1]];
    assert_reported("a map and pairs", &file(&mixed, &[block, block].concat()), &code::TAR_SPARSE_MAP);
    // GNU tar and Python restore 1024 bytes.
    let records = [("GNU.sparse.size", "1024"), ("GNU.sparse.numblocks", "1"), ("GNU.sparse.map", "512,512")];
    let header = Header { name: b"a", size: octal(512), typeflag: b'7', ..Header::default() };
    let (rows, _) = read(whole(&Tarball::default().pax(&records).header(&header).content(&block).end()), false);
    assert!(format!("{rows:?}").contains("size: 1024"), "{rows:?}");
}

#[test]
fn star_size_that_changes_the_file() {
    let with = |size: &str| Tarball::default().pax(&[("SCHILY.realsize", size)]).file("a", &[b'A'; 512]).end();
    assert_reported("bsdtar extends it", &with("4096"), &code::TAR_PAX_SIZE);
    assert_reported("bsdtar truncates it", &with("10"), &code::TAR_PAX_SIZE);
    assert_eq!(findings(&with("512")), []);
}

#[test]
fn deleted_link_target_is_an_error() {
    let header = Header { name: b"a", link: b"target", typeflag: b'2', ..Header::default() };
    let findings = findings(&Tarball::default().pax(&[("linkpath", "")]).header(&header).end());
    assert!(findings.iter().any(|finding| finding.severity == Severity::Error), "{findings:?}");
}
