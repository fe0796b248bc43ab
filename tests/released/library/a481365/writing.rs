//! Writes tars from `HeaderFields`, and reads them with the `tar` crate.

use std::io::Read;

use veritar::tar::Region;
use veritar::tar::write::{HeaderError, HeaderFields, RECORD_BYTES, end_marker_bytes, padding_bytes, write_header};
use veritar::{Attribute, EntryKind, Timestamp};

use crate::samples::{HELLO, MTIME};

#[test]
fn every_field_is_written() {
    let fields = HeaderFields {
        path: b"hello.txt",
        kind: EntryKind::File,
        size: 6,
        mode: 0o640,
        uid: 1000,
        gid: 100,
        uname: b"ada",
        gname: b"users",
        mtime: Timestamp { seconds: MTIME, nanoseconds: 0 },
        link: b"",
        device: None,
        attributes: &[Attribute { name: b"user.note".to_vec(), value: b"hi".to_vec() }],
        regions: &[],
    };
    let link = HeaderFields { link: b"hello.txt", ..HeaderFields::new(b"link", EntryKind::Symlink) };
    let device = HeaderFields { device: Some((1, 3)), ..HeaderFields::new(b"null", EntryKind::Character) };

    let mut out = Vec::new();
    assert_eq!(write_header(&fields, &mut out), Ok(6));
    out.extend_from_slice(HELLO);
    out.resize(out.len() + padding_bytes(6), 0);
    for fields in [&link, &device] {
        assert_eq!(write_header(fields, &mut out), Ok(0));
    }
    out.resize(out.len() + end_marker_bytes(out.len() as u64) as usize, 0);
    assert_eq!((out.len(), RECORD_BYTES), (10_240, 10_240));

    let mut archive = tar::Archive::new(&out[..]);
    let mut members = archive.entries().unwrap().map(Result::unwrap);
    let mut file = members.next().unwrap();
    let header = file.header();
    assert_eq!(*header.path_bytes(), *b"hello.txt");
    assert_eq!((header.mode().unwrap(), header.uid().unwrap(), header.gid().unwrap()), (0o640, 1000, 100));
    assert_eq!((header.username().unwrap(), header.groupname().unwrap()), (Some("ada"), Some("users")));
    assert_eq!(header.mtime().unwrap(), MTIME.cast_unsigned());
    let attribute = file.pax_extensions().unwrap().unwrap().next().unwrap().unwrap();
    assert_eq!((attribute.key(), attribute.value()), (Ok("SCHILY.xattr.user.note"), Ok("hi")));
    let mut content = Vec::new();
    file.read_to_end(&mut content).unwrap();
    assert_eq!(content, HELLO);

    assert_eq!(*members.next().unwrap().link_name_bytes().unwrap(), *b"hello.txt");
    let header = members.next().unwrap().header().clone();
    assert_eq!((header.device_major().unwrap(), header.device_minor().unwrap()), (Some(1), Some(3)));
}

#[test]
fn the_regions_of_a_sparse_file_are_written() {
    let regions = [Region { offset: 4096, bytes: 6 }];
    let fields = HeaderFields { size: 4102, regions: &regions, ..HeaderFields::new(b"disk", EntryKind::Sparse) };
    let mut out = Vec::new();

    assert_eq!(write_header(&fields, &mut out), Ok(6));

    // In GNU sparse format 1.0, the map has the number of regions, then the offset and the length of each.
    assert!(out[out.len() - 512..].starts_with(b"1\n4096\n6\n\0"));
}

#[test]
fn invalid_fields_leave_the_output_unchanged() {
    let file_with_regions =
        HeaderFields { regions: &[Region { offset: 0, bytes: 1 }], ..HeaderFields::new(b"a", EntryKind::File) };
    let mut out = Vec::new();

    assert_eq!(write_header(&HeaderFields::new(b"", EntryKind::File), &mut out), Err(HeaderError::EmptyName));
    assert_eq!(write_header(&file_with_regions, &mut out), Err(HeaderError::UnexpectedContent));
    assert!(out.is_empty());
}
