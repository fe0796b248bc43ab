//! Archives with rare tar features: sparse maps, incremental backups, vendor typeflags, concatenated archives, and
//! headers that readers disagree on.

use super::cases::{CONTENT, NO_ROW, ROW, dtr_with, with_checksum};
use super::gzip;
use super::products::{self, pack, swarm};
use super::tarball::{GNU, Header, Tarball, USTAR, octal, pax_records};

const EVENTS: &str = "dtr-backup-v2.9.4-online/rethink/events/";
const EVENT: &str = "dtr-backup-v2.9.4-online/rethink/events/0";

/// An old GNU sparse header. Regions are offset and length; `real_size` is the size of the file with its holes.
pub fn gnu_sparse(name: &str, regions: &[(u64, u64)], real_size: u64) -> [u8; 512] {
    let stored = regions.iter().map(|(_, bytes)| bytes).sum();
    let header = Header { name: name.as_bytes(), size: octal(stored), typeflag: b'S', magic: GNU, ..Header::default() };
    let mut block = header.block();
    for (index, (offset, bytes)) in regions.iter().enumerate() {
        let at = 386 + 24 * index;
        block[at..at + 12].copy_from_slice(&number(*offset));
        block[at + 12..at + 24].copy_from_slice(&number(*bytes));
    }
    block[483..495].copy_from_slice(&number(real_size));
    with_checksum(block)
}

pub fn with_typeflag(mut block: [u8; 512], typeflag: u8) -> [u8; 512] {
    block[156] = typeflag;
    with_checksum(block)
}

/// A numeric field: octal, or base-256 from 8 GiB on.
fn number(value: u64) -> [u8; 12] {
    let mut field = [0; 12];
    if value < 1 << 33 {
        field[..11].copy_from_slice(&octal(value));
    } else {
        field[0] = 0x80;
        field[4..].copy_from_slice(&value.to_be_bytes());
    }
    field
}

fn with_block(mut tar: Tarball, block: &[u8; 512]) -> Tarball {
    tar.0.extend_from_slice(block);
    tar
}

/// A sparse file with its map in pax records.
fn pax_sparse(records: &[(&str, &str)], payload: &[u8]) -> Vec<u8> {
    dtr_with(|tar| {
        let header = Header { name: b"GNUSparseFile.0/4", size: octal(payload.len() as u64), ..Header::default() };
        tar.pax(records).header(&header).content(payload)
    })
    .end()
}

fn incremental(listing: &[u8]) -> Vec<u8> {
    dtr_with(|tar| {
        let size = octal(listing.len() as u64);
        let header = Header { name: EVENTS.as_bytes(), mode: b"0000700", size, typeflag: b'D', ..Header::default() };
        tar.header(&Header { magic: GNU, ..header }).content(listing)
    })
    .end()
}

/// A Swarm backup in which bsdtar restores another node key than other readers: it fills a hole that the header
/// describes.
fn swarm_with_other_key() -> Vec<u8> {
    let mut archive = pack(&swarm::manager());
    let name = b"swarm/certificates/swarm-node.key\0";
    let at = archive.chunks(512).position(|block| block.starts_with(name)).unwrap() * 512;
    let mut header: [u8; 512] = archive[at..at + 512].try_into().unwrap();
    let size = u64::from_str_radix(std::str::from_utf8(&header[124..135]).unwrap(), 8).unwrap();
    let sparse = gnu_sparse("", &[(0, 100), (600, size - 100)], size + 500);
    header[257..265].copy_from_slice(GNU);
    header[345..].copy_from_slice(&sparse[345..]);
    archive[at..at + 512].copy_from_slice(&with_checksum(header));
    gzip(&archive)
}

pub fn all() -> Vec<(&'static str, Vec<u8>)> {
    let dtr = pack(&products::dtr());
    let mut payload = b"2\n0\n2\n4096\n0\n".to_vec();
    payload.resize(512, 0);
    payload.extend_from_slice(b"{}");
    let acl = b"user::rw-,group::r--,mask:r--,other:---\0";
    let mut latin1 = pax_records(&[("path", "dtr-backup-v2.9.4-online/rethink/events/?")]);
    let at = latin1.iter().position(|byte| *byte == b'?').unwrap();
    latin1[at] = 0xE9;
    let mut three = dtr.clone();
    three.extend_from_slice(&Tarball::default().file("second", b"2").end());
    three.extend_from_slice(b"not zeros and no header");
    three.resize(three.len().next_multiple_of(512), 0);
    three.extend_from_slice(&Tarball::default().file("third", b"3").end());
    vec![
        (
            "odd/sparse-1.0.tar",
            pax_sparse(
                &[
                    ("GNU.sparse.major", "1"),
                    ("GNU.sparse.minor", "0"),
                    ("GNU.sparse.name", NO_ROW),
                    ("GNU.sparse.realsize", "4096"),
                ],
                &payload,
            ),
        ),
        (
            "bad/sparse-map-short.tar",
            dtr_with(|tar| with_block(tar, &gnu_sparse(NO_ROW, &[(0, 2)], 4096)).content(b"{}")).end(),
        ),
        (
            "bad/sparse-map-overlap.tar",
            pax_sparse(
                &[
                    ("GNU.sparse.size", "2048"),
                    ("GNU.sparse.numblocks", "2"),
                    ("GNU.sparse.name", ROW),
                    ("GNU.sparse.map", "0,512,256,512"),
                ],
                &[b'x'; 1024],
            ),
        ),
        (
            "bad/sparse-map-of-ordinary-file.tar",
            dtr_with(|tar| {
                let block = with_typeflag(gnu_sparse(NO_ROW, &[(0, 1), (4095, 1)], 4096), b'0');
                with_block(tar, &block).content(b"{}")
            })
            .end(),
        ),
        ("bad/swarm-key-with-sparse-map.tgz", swarm_with_other_key()),
        (
            "bad/hard-link-with-sparse-size.tar",
            dtr_with(|tar| {
                let mut link = with_typeflag(gnu_sparse(NO_ROW, &[], 100), b'1');
                link[157..157 + EVENT.len()].copy_from_slice(EVENT.as_bytes());
                with_block(tar.file(EVENT, CONTENT), &with_checksum(link))
            })
            .end(),
        ),
        (
            "bad/sparse-without-gnu-magic.tar",
            dtr_with(|tar| {
                let mut block = gnu_sparse(NO_ROW, &[(0, 1), (4095, 1)], 4096);
                block[257..265].copy_from_slice(USTAR);
                with_block(tar, &with_checksum(block)).content(b"{}")
            })
            .end(),
        ),
        (
            "bad/pax-sparse-gnu-header.tar",
            dtr_with(|tar| {
                let records =
                    [("GNU.sparse.size", "4096"), ("GNU.sparse.numblocks", "2"), ("GNU.sparse.map", "0,1,4095,1")];
                let header = Header { name: NO_ROW.as_bytes(), size: octal(2), magic: GNU, ..Header::default() };
                tar.pax(&records).header(&header).content(b"{}").file(EVENT, CONTENT)
            })
            .end(),
        ),
        ("bad/volume-label-with-member.tar", {
            let hidden = Tarball::default().file(EVENT, b"");
            let label = Header { name: b"nightly", typeflag: b'V', magic: GNU, size: octal(512), ..Header::default() };
            [Tarball::default().header(&label).0, hidden.0, dtr.clone()].concat()
        }),
        ("odd/volume-label.tar", {
            let label = Header { name: b"nightly", typeflag: b'V', magic: GNU, ..Header::default() };
            let mut bytes = Tarball::default().header(&label).0;
            bytes.extend_from_slice(&dtr);
            bytes
        }),
        (
            "odd/solaris-acl.tar",
            dtr_with(|tar| {
                let size = octal(acl.len() as u64);
                tar.header(&Header { name: NO_ROW.as_bytes(), size, typeflag: b'A', ..Header::default() })
                    .content(acl)
                    .file(NO_ROW, CONTENT)
            })
            .end(),
        ),
        (
            "odd/attributes.tar",
            dtr_with(|tar| {
                let records = [("SCHILY.xattr.user.comment", "kept"), ("SCHILY.acl.access", "user::rw-\ngroup::r--\n")];
                tar.pax(&records).file(ROW, CONTENT)
            })
            .end(),
        ),
        ("bad/first-volume.tar", {
            let label = Header { name: b"nightly Volume 1", typeflag: b'V', magic: GNU, ..Header::default() };
            let mut volume = Tarball::default().header(&label).file("disk.img", &[b'x'; 20_000]).0;
            volume.truncate(20 * 512);
            volume
        }),
        (
            "odd/access-times.tar",
            dtr_with(|tar| {
                let header = Header { name: ROW.as_bytes(), size: octal(CONTENT.len() as u64), ..Header::default() };
                tar.header(&Header { magic: GNU, prefix: b"14117654506", ..header }).content(CONTENT)
            })
            .end(),
        ),
        ("bad/incremental.tar", incremental(b"N0\0Y1\0\0")),
        ("bad/incremental-not-closed.tar", incremental(b"N0\0Y1\0")),
        ("bad/pax-latin1-path.tar", dtr_with(|tar| tar.extension(b'x', &latin1).file(EVENT, CONTENT)).end()),
        (
            "bad/symlink-hides-member.tar",
            dtr_with(|tar| {
                let link = Header { name: EVENT.as_bytes(), typeflag: b'2', link: b"1", ..Header::default() };
                tar.header(&Header { size: octal(1024), ..link }).file(ROW, CONTENT).directory(EVENTS)
            })
            .end(),
        ),
        (
            "bad/directory-hides-member.tar",
            dtr_with(|tar| {
                let folder = Header { name: EVENTS.as_bytes(), mode: b"0000700", typeflag: b'5', ..Header::default() };
                tar.header(&Header { size: octal(1000), ..folder }).file(EVENT, CONTENT).file(ROW, CONTENT)
            })
            .end(),
        ),
        ("bad/three-archives.tar", three),
    ]
}
