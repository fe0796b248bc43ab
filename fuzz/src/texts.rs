//! Short texts: file names with dates, names in any encoding, the first bytes of a file, and access control lists.

use std::collections::BTreeSet;

use jiff::Timestamp;
use veritar_archive::{ContentOrigin, FileName, acl_to_binary, classify, treatment};
use veritar_core::{CharsetGuesser, TextDecoder, decode_text, decode_utf8, escaped, is_plain, unescaped};
use veritar_history::{BackupFile, Grouping, date_in};
use veritar_io::ObjectUrl;
use veritar_verify::par2_base;

use crate::pieces::slices;
use crate::seeds::{self, Seeds};

// The last byte of the input selects one of these kinds of text.
const PATHS: u8 = 0;
const PATHS_OF_DAILY_FILES: u8 = 1;
const ENCODED_TEXT: u8 = 2;
const NAME_AND_CONTENT: u8 = 3;
const ACCESS_LIST: u8 = 4;
const KINDS: u8 = 5;

/// Further lines are ignored, because comparing many paths takes long.
const MAX_PATHS: usize = 24;

/// 2024-04-01.
const NOW: i64 = 1_711_929_600;
const DAY: i64 = 86_400;

pub(crate) fn texts(data: &[u8]) {
    let Some((kind, text)) = data.split_last() else { return };
    match *kind % KINDS {
        PATHS => check_series(text, None),
        PATHS_OF_DAILY_FILES => check_series(text, Some(DAY)),
        ENCODED_TEXT => check_encodings(text),
        NAME_AND_CONTENT => classify_file(text),
        _ => check_access_list(text),
    }
}

pub(crate) fn seeds() -> Seeds {
    let paths = [
        "site-2024-03-01.tar.gz\nsite-2024-03-02.tar.gz\nsite-2024-03-03.tar.gz.part\nsite-2024-03-01.tar.vol0+2.par2",
        "db/20240301T020000Z-full.sql\ndb/20240302T020000+0100-incr.sql\ndb/1709431200_v1.2.3.sql.failed.2",
        "01.03.24_0200.tgz\n13.03.24_0200.tgz\n2024/Mar/01/web1.tar\n2024/W09/web2.tar\nmonday.zip\ntuesday.zip",
        "shop.tar\nshop.tar.1\nshop.tar.2\nshop-3f9a1c7e.tar",
        "s3://bucket/a/b.tar\nhttps://user:x@example.org/b.tar?v=1",
    ];
    let encoded: [&[u8]; 4] = [
        "\u{feff}café\t\u{202e}\\\r".as_bytes(),
        b"\xFF\xFEa\0\x3D\xD8\x00\xDE\n\0",
        b"\0a\0b\xD8\x3D",
        b"caf\xE9/\x95\x5C\x1B",
    ];
    let files = [
        "exports/orders.json\n[{\"id\": 1}, {\"id\": 2}]",
        "backup.xml\n<?xml version=\"1.0\"?><error>denied</error>",
        "orders.csv.gz\nid,name\n1,bread\n",
        "dump.rdb\nREDIS0011",
        "site.tar.gz.gpg\n<!DOCTYPE html>",
    ];
    let access_lists = ["user::rw-\nuser:1000:r-- # comment\ngroup::r--\nother::---\n", "u:app:rwx:7,g:8:r,mask:rw-"];

    let as_seeds = |texts: &[&str]| -> Seeds { texts.iter().map(|text| text.as_bytes().to_vec()).collect() };
    [
        seeds::with_endings(&as_seeds(&paths), &[[PATHS], [PATHS_OF_DAILY_FILES]]),
        seeds::with_endings(&encoded.map(<[u8]>::to_vec), &[[ENCODED_TEXT]]),
        seeds::with_endings(&as_seeds(&files), &[[NAME_AND_CONTENT]]),
        seeds::with_endings(&as_seeds(&access_lists), &[[ACCESS_LIST]]),
    ]
    .concat()
}

/// Sorts the paths in the lines of `text` into series. Each file must be in exactly one. `interval` is the number of
/// seconds between their modification times, if they have any.
fn check_series(text: &[u8], interval: Option<i64>) {
    let text = String::from_utf8_lossy(text);
    let paths: BTreeSet<&str> = text.lines().filter(|line| !line.is_empty()).take(MAX_PATHS).collect();
    let time = |seconds: i64| Timestamp::from_second(seconds).expect("the time is in this century");

    let mut files = Vec::new();
    for (age, path) in (1_i64..).zip(paths.into_iter().rev()) {
        let _ = (date_in(path), par2_base(path), ObjectUrl::parse(path));
        let modified = interval.map(|interval| time(NOW - age * interval));
        files.push(BackupFile { path, modified, ..BackupFile::default() });
    }

    let all_series = Grouping::default().series(&files, time(NOW));
    let backups = all_series.iter().flat_map(|series| &series.backups);
    let mut indexes: Vec<usize> = backups.map(|backup| backup.index).collect();
    indexes.sort_unstable();
    assert_eq!(indexes, (0..files.len()).collect::<Vec<usize>>());
}

/// Escaping must be safe and reversible, and decoding must not depend on the sizes of the pieces.
fn check_encodings(text: &[u8]) {
    let shown = escaped(text).to_string();
    assert!(shown.chars().all(|character| is_plain(character) || character == '\\'), "{shown:?}");
    assert_eq!(unescaped(shown.as_bytes()).as_deref(), Some(text));

    let expected = decode_text(text).into_owned();
    for pieces in slices(text) {
        let mut decoder = TextDecoder::default();
        let mut decoded = Vec::new();
        for piece in pieces {
            decoder.update(piece, &mut |text| decoded.extend_from_slice(text));
        }
        decoder.finish(&mut |text| decoded.extend_from_slice(text));
        assert_eq!(expected, decoded);
    }
    assert_eq!(decode_utf8(text).is_ok(), std::str::from_utf8(&expected).is_ok() && !expected.contains(&0));

    let mut guesser = CharsetGuesser::default();
    guesser.add(text);
    let _ = (guesser.guess().and_then(|charset| charset.decode(text)), unescaped(text));
}

/// Classifies a file whose name is the first line of `text`, which must not panic.
fn classify_file(text: &[u8]) {
    let Some(line_end) = text.iter().position(|byte| *byte == b'\n') else { return };
    let name = FileName::new(&text[..line_end]);
    for origin in [ContentOrigin::Named, ContentOrigin::Found, ContentOrigin::Member] {
        let _ = treatment(classify(name, &text[line_end + 1..], origin), name.promise(), origin);
    }
}

/// Linux only accepts a list that is sorted by tags, and that has entries for the owner, the group and others.
fn check_access_list(text: &[u8]) {
    const VERSION_BYTES: usize = 4;
    const REQUIRED_TAGS: [u8; 3] = [0x01, 0x04, 0x20];

    let Some(binary) = acl_to_binary(text, 0o640) else { return };
    let (entries, rest) = binary[VERSION_BYTES..].as_chunks::<8>();
    let tags: Vec<u8> = entries.iter().map(|entry| entry[0]).collect();
    assert!(rest.is_empty() && tags.is_sorted(), "{binary:?}");
    assert!(REQUIRED_TAGS.iter().all(|tag| tags.contains(tag)), "{binary:?}");
}
