//! Uses what release d334833e added to the documented library.

mod types;

use std::sync::Arc;

use bytes::Bytes;
use veritar::tar::write::{write_header, write_sparse_header};
use veritar::tar::{Continuation, Frame, Member, Parser, Region, Step, VolumeHeader};
use veritar::{Chunk, Entry, EntryKind, KnownSecrets, ObjectUrl, Severity, VerifyOptions, verify};

use crate::samples;

#[test]
fn a_header_is_written_from_an_entry() {
    let entry = Entry { path: b"hello.txt", size: 6, mode: 0o640, ..Entry::default() };
    let mut out = Vec::new();

    assert_eq!(write_header(&entry, &mut out), Ok(6));

    let header = tar::Header::from_byte_slice(&out);
    assert_eq!(*header.path_bytes(), *b"hello.txt");
    assert_eq!((header.size().unwrap(), header.mode().unwrap()), (6, 0o640));
    assert!(header.entry_type().is_file());
}

#[test]
fn a_header_is_written_from_anything_that_dereferences_to_an_entry() {
    let input = samples::tar();
    let mut parser = Parser::default();
    let Step::Frame { frame: Frame::Member(member), .. } = parser.step(&input, true) else { panic!("no member") };
    let Member { header, entry } = member.clone();
    assert_eq!((header.name(), entry.path), (&b"data/"[..], &b"data/"[..]));

    let mut out = Vec::new();
    write_header(&member, &mut out).unwrap();
    write_header(&Box::new(entry), &mut out).unwrap();

    assert_eq!(out.len(), 2 * 512);
    for block in out.chunks(512) {
        let header = tar::Header::from_byte_slice(block);
        assert_eq!(*header.path_bytes(), *b"data/");
        assert_eq!((header.uid().unwrap(), header.username().unwrap()), (1000, Some("ada")));
    }
}

#[test]
fn a_sparse_header_is_written_from_an_entry_and_its_regions() {
    let entry = Entry { size: 4102, ..Entry::new(b"disk", EntryKind::Sparse) };
    let mut out = Vec::new();

    assert_eq!(write_sparse_header(&entry, &[Region { offset: 4096, bytes: 6 }], &mut out), Ok(6));

    assert!(out[out.len() - 512..].starts_with(b"1\n4096\n6\n\0"));
}

#[test]
fn a_volume_starts_with_the_rest_of_a_member() {
    let mut header = tar::Header::new_gnu();
    header.set_path("large").unwrap();
    header.set_entry_type(tar::EntryType::new(b'M'));
    header.set_size(100);
    header.as_gnu_mut().unwrap().offset = *b"00000001000\0";
    header.set_cksum();

    let continuation = Some(Continuation { path: b"large".to_vec(), remaining: 100, offset: 512 });
    let expected = VolumeHeader { bytes: 512, label: None, number: None, continuation, is_before_header: false };
    assert_eq!(VolumeHeader::parse(header.as_bytes()), Some(expected));
}

#[test]
fn archives_share_lists_of_checksums() {
    let lists = Arc::default();
    let options = VerifyOptions { judged_content: Default::default(), ..VerifyOptions::default() };

    let outcome = verify(samples::archive(samples::tar()).sharing(&lists), &options, &mut KnownSecrets::default());

    assert_eq!(outcome.unwrap().inventory.entries, 3);
}

#[test]
fn a_chunk_has_a_constant_constructor() {
    let chunk = const { Chunk::new(7, Bytes::from_static(b"abc")) };

    assert_eq!((chunk.offset, &chunk.bytes[..]), (7, &b"abc"[..]));
}

#[test]
fn a_severity_is_a_word_in_json() {
    assert_eq!(serde_json::to_string(&Severity::Warning).unwrap(), r#""warning""#);
    assert_eq!(serde_json::from_str::<Severity>(r#""error""#).unwrap(), Severity::Error);
}

#[test]
#[cfg_attr(not(feature = "object-store"), ignore = "needs the feature `object-store`")]
fn a_url_is_relative_to_its_directory() {
    let url = ObjectUrl::parse("s3://bucket/daily/a.tar").unwrap().unwrap();
    let directory = ObjectUrl::parse_folder("s3://bucket/daily").unwrap().unwrap();

    assert_eq!(url.below(&directory), Some("a.tar"));
}
