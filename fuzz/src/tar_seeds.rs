//! The seeds of the targets for tar.

use veritar_testkit::tarball::{Header, Tarball, octal, pax_records};

use crate::seeds::{self, Seeds};

pub(crate) fn seeds() -> Seeds {
    [seeds::corpus(&[".tar"]), seeds::own("tar_frames"), with_extensions(), by_star(), damaged()].concat()
}

/// A pax record begins with its length, so the fuzzer rarely finds a keyword that no seed has.
fn with_extensions() -> Seeds {
    let valid = [
        ("path", "docs/café"),
        ("size", "5"),
        ("uid", "3000000"),
        ("gid", "3000000"),
        ("uname", "app"),
        ("gname", "app"),
        ("mtime", "-1.25"),
        ("ctime", "-2"),
        ("SCHILY.acl.access", "user::rw-"),
        ("LIBARCHIVE.xattr.user.note", "bm90ZQ=="),
    ];
    let ambiguous = [("SUN.holesdata", " 0 5"), ("SCHILY.realsize", "9"), ("uname", ""), ("size", "5")];
    let two_maps = [("GNU.sparse.map", "0,5"), ("GNU.sparse.map", "0"), ("GNU.sparse.numbytes", "5")];
    let global = [("comment", "salvaged by veritar: a member is lost"), ("GNU.sparse.name", "b"), ("linkpath", "c")];

    let extensions = [
        Tarball::default().pax(&valid),
        Tarball::default().pax(&ambiguous),
        Tarball::default().pax(&two_maps),
        Tarball::default().pax(&[("path", "n".repeat(300).as_str())]),
        Tarball::default().extension(b'g', &pax_records(&global)),
        Tarball::default().extension(b'L', b"one\0").extension(b'L', b"two\0").pax(&[("linkpath", "three")]),
    ];
    extensions.into_iter().map(|start| start.file("a", b"bread").end()).collect()
}

/// Returns a file with a prefix, and a sparse file, both in the format of star.
fn by_star() -> Seeds {
    let mut sparse_fields = [0_u8; 119];
    sparse_fields[11..35].copy_from_slice(b"00000001000 00000000005 ");
    sparse_fields[107..].copy_from_slice(b"00000001005 ");
    vec![star_member(b'0', b"docs"), star_member(b'S', &sparse_fields)]
}

/// `fields` begin at the offset of the prefix. The header ends with two times and the magic of star.
fn star_member(typeflag: u8, fields: &[u8]) -> Vec<u8> {
    let mut prefix = fields.to_vec();
    prefix.resize(131, 0);
    prefix.extend_from_slice(b"14570233440 14570233440 \0\0\0\0\0\0\0\0tar\0");
    let header = Header { name: b"a", size: octal(5), typeflag, prefix: &prefix, ..Header::default() };
    Tarball::default().header(&header).content(b"bread").end()
}

/// Returns the kinds of damage that only the parser for salvaging recognises.
fn damaged() -> Seeds {
    let short_member = |size: u64| {
        let header = Header { name: b"a", size: octal(size), ..Header::default() };
        Tarball::default().header(&header).content(b"the rest is lost")
    };
    let lost_bytes = short_member(1_000).file("b", b"salt").file("c", b"pepper").end();
    let second_run = short_member(1_500).file("a", b"bread").file("b", b"salt").end();
    let zeroed_header = Tarball::default().file("a", b"bread").zeros(1).content(b"salt").file("c", b"pepper").end();
    vec![lost_bytes, second_run, zeroed_header]
}
