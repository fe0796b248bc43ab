//! Changes headers of valid archives at random. If veritar passes an archive, all readers must restore the content that
//! it hashed.
//!
//! A test run takes a second. To search longer, for example for an hour:
//!
//! ```text
//! VERITAR_MUTATION_SECONDS=3600 cargo test --test formats archive::readers::mutation -- --nocapture
//! ```
//! `VERITAR_MUTATION_SEED` sets where to start. Archives that readers restore differently are kept in
//! `target/tmp/mutation`.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use proptest::prelude::*;
use proptest::test_runner::{RngAlgorithm, TestRng};
use support::launch::tool;
use support::rows::read;
use support::{options, secrets, whole};
use veritar_core::code::Severity;
use veritar_testkit::tarball::pax_records;
use veritar_verify::{Archive, HashAlgorithms, verify};

use super::{Node, Readers, Restored, Tree, expected_tree};

/// Findings about members that overwrite each other. The result then depends on how a program extracts, not on how it
/// reads the archive.
const CONFLICTS: [&str; 4] = ["entry/duplicate", "entry/through-link", "entry/kind-changed", "entry/link-outside"];

/// Seeds that found a defect.
const FOUND: [u64; 2] = [3316, 10429];

#[derive(Debug, Default)]
struct Counts {
    mutations: u64,
    passes: u64,
    compared: u64,
    /// Differences by reader and findings.
    differences: BTreeMap<String, u64>,
}

#[test]
fn readers_restore_what_was_hashed() {
    let Some(mut readers) = Readers::start() else { return };
    let setting = |name: &str| std::env::var(name).ok().map(|value| value.parse::<u64>().expect("a number"));
    let seconds = setting("VERITAR_MUTATION_SECONDS");
    let first = setting("VERITAR_MUTATION_SEED").unwrap_or_default();
    let kept = Path::new(env!("CARGO_TARGET_TMPDIR")).join("mutation");
    std::fs::create_dir_all(&kept).unwrap();
    let samples = samples();
    let (start, mut shown, mut counts) = (Instant::now(), Instant::now(), Counts::default());
    for seed in FOUND.into_iter().chain(first..) {
        let is_over =
            seconds.map_or(counts.mutations >= 150, |seconds| start.elapsed() >= Duration::from_secs(seconds));
        if is_over || shown.elapsed() > Duration::from_secs(60) {
            println!("{} s, next seed {seed}: {counts:?}", start.elapsed().as_secs());
            shown = Instant::now();
        }
        if is_over {
            break;
        }
        let mut random = TestRng::from_seed(RngAlgorithm::ChaCha, &[seed.to_le_bytes(); 4].concat());
        let bytes = mutated(&samples, &mut random);
        counts.mutations += 1;
        for (difference, details) in differences(&bytes, &mut readers, &mut counts) {
            let count = counts.differences.entry(difference.clone()).or_default();
            *count += 1;
            if *count <= 3 {
                std::fs::write(kept.join(format!("{seed}.tar")), &bytes).unwrap();
                println!("seed {seed}: {difference}: {details}");
            }
        }
    }
    assert!(counts.compared > 0, "no archive was compared");
    assert!(counts.differences.is_empty(), "{:#?}; archives are in {}", counts.differences, kept.display());
}

/// Compares what the readers restore with the hashed content, unless the verdict is a failure.
fn differences(bytes: &[u8], readers: &mut Readers, counts: &mut Counts) -> Vec<(String, String)> {
    let mut options = options(1);
    options.rules.clear();
    options.read.hashes = HashAlgorithms::NONE;
    options.read.archive_hashes = HashAlgorithms::NONE;
    let outcome = verify(Archive::from_source("mutated", whole(bytes)), &options, &mut secrets()).unwrap();
    let findings = || outcome.findings.iter().filter(|finding| !finding.code.id.starts_with("rule"));
    if findings().any(|finding| finding.severity == Severity::Error || finding.code.id == "limit/reached") {
        return Vec::new();
    }
    counts.passes += 1;

    if findings().any(|finding| CONFLICTS.contains(&finding.code.id)) {
        return Vec::new();
    }
    counts.compared += 1;
    let mut expected = expected_tree(&read(whole(bytes), false).0);
    let codes: Vec<&str> = findings().map(|finding| finding.code.id).collect();
    let mut differences = Vec::new();
    // BusyBox reads fewer formats, and says so. What it extracts must be right.
    let busybox = readers.extract_with_busybox(bytes).filter(|restored| restored.error.is_empty());
    for Restored { reader, mut tree, error } in readers.extract(bytes).into_iter().chain(busybox) {
        // bsdtar refuses archives whose first header has bytes after a number.
        if error.contains("Unrecognized archive format") && tree.is_empty() {
            continue;
        }
        // Python extracts a volume label as an empty file, and lists incremental archives under other names, as BusyBox
        // does.
        if ["python", "busybox"].contains(&reader) {
            if codes.contains(&"tar/incremental") || codes.contains(&"tar/access-times") {
                continue;
            }
            if codes.contains(&"tar/volume-label") {
                tree.retain(|path, _| expected.contains_key(path));
            }
        }
        // No system can create most devices that a mutation makes.
        if codes.contains(&"entry/special-file") {
            tree.retain(|_, node| *node != Node::Special);
            expected.retain(|_, node| *node != Node::Special);
        }
        if tree == expected || reader == "bsdtar" && readers.extract_with_bsdtar(bytes) == expected {
            continue;
        }
        differences.push((format!("{reader} {codes:?}"), format!("{}; {error}", first_difference(&expected, &tree))));
    }
    differences
}

fn first_difference(expected: &Tree, actual: &Tree) -> String {
    let paths = expected.keys().chain(actual.keys());
    let different = paths.into_iter().find(|path| expected.get(*path) != actual.get(*path));
    different.map_or_else(String::new, |path| {
        format!("{path:?} is {:?} here and {:?} there", expected.get(path), actual.get(path))
    })
}

/// A header with what belongs to it: payload, padding, further blocks of a sparse map.
type Piece = Vec<u8>;

/// The same files in the formats of GNU tar, bsdtar and Python.
fn samples() -> Vec<Vec<Piece>> {
    let folder = tempfile::tempdir().unwrap();
    let long = "long-".repeat(24);
    let script = format!(
        "umask 022; mkdir d; printf 'some text' > d/a; : > d/empty; head -c 700 /dev/zero | tr '\\0' x > d/b; ln d/a d/hard; \
         ln -s a d/soft; printf name > d/{long}; truncate -s 20000 s; printf data | dd of=s bs=1 seek=8192 conv=notrunc; \
         common='--sort=name --mtime=@1000000000 --owner=0 --group=0 --numeric-owner d'; \
         for format in v7 oldgnu gnu ustar pax; do tar --format=$format -cf gnu-$format.tar $common; done; \
         tar --format=gnu -S -cf sparse-gnu.tar $common s; tar --format=oldgnu -S -g snapshot -cf incremental.tar d; \
         for version in 0.0 0.1 1.0; do tar --format=pax -S --sparse-version=$version -cf sparse-$version.tar s $common; done; \
         for format in v7tar gnutar ustar pax; do bsdtar --format=$format -cf bsd-$format.tar s d; done; \
         python3 -c 'import tarfile
for format in 0, 1, 2: tarfile.open(\"python-%d.tar\" % format, \"w\", format=format).add(\"d\")'"
    );
    let made = tool("sh").args(["-c", &script]).current_dir(folder.path()).output().unwrap();
    let mut archives: Vec<_> = std::fs::read_dir(folder.path()).unwrap().map(|entry| entry.unwrap().path()).collect();
    archives.retain(|path| path.extension().is_some_and(|extension| extension == "tar"));
    archives.sort();
    assert!(archives.len() > 14, "{}", String::from_utf8_lossy(&made.stderr));
    archives.iter().map(|path| pieces(&std::fs::read(path).unwrap())).collect()
}

fn pieces(mut archive: &[u8]) -> Vec<Piece> {
    let mut pieces = Vec::new();
    while archive.len() > 512 && archive[0] != 0 {
        let digits = String::from_utf8_lossy(&archive[124..135]).into_owned();
        let size = u64::from_str_radix(digits.trim_matches(['\0', ' ']), 8).unwrap_or_default() as usize;
        let has_payload = !matches!(archive[156], b'1'..=b'6');
        let more = usize::from(archive[156] == b'S' && archive[482] == 1) * 512;
        let end = 512 + more + if has_payload { size.next_multiple_of(512) } else { 0 };
        let (piece, rest) = archive.split_at(end.min(archive.len()));
        pieces.push(piece.to_vec());
        archive = rest;
    }
    pieces
}

fn choose<'a, T: ?Sized>(random: &mut TestRng, choices: &[&'a T]) -> &'a T {
    choices[random.random_range(0..choices.len())]
}

fn mutated(samples: &[Vec<Piece>], random: &mut TestRng) -> Vec<u8> {
    let sample = |random: &mut TestRng| &samples[random.random_range(0..samples.len())];
    let mut archive = sample(random).clone();
    for _ in 0..random.random_range(1..4) {
        let at = random.random_range(0..archive.len());
        match random.random_range(0..20) {
            0 => {
                let other = sample(random);
                archive.insert(at, other[random.random_range(0..other.len())].clone());
            }
            1 if archive.len() > 2 => drop(archive.remove(at)),
            2 => {
                let other = random.random_range(0..archive.len());
                archive.swap(at, other);
            }
            3..=5 => archive.insert(at, extension(random)),
            // A complete member inside a payload.
            6 => {
                let hidden = archive[at][..512].to_vec();
                let host = &mut archive[random.random_range(0..at + 1)];
                host.splice(512..512, hidden);
                let size = format!("{:011o}\0", host.len() - 512);
                host[124..136].copy_from_slice(size.as_bytes());
                set_checksum(host);
            }
            7 if matches!(archive[at][156], b'x' | b'g' | b'L' | b'K') && archive[at].len() > 512 => {
                let byte = random.random_range(512..archive[at].len().min(640));
                archive[at][byte] = *choose(random, &[&b'0', &b'1', &b'9', &b'=', &b'\n', &b' ', &b'/', &0]);
            }
            _ => {
                let donor = sample(random);
                let donor = &donor[random.random_range(0..donor.len())];
                change_header(&mut archive[at], donor, random);
            }
        }
    }
    archive.concat().into_iter().chain([0; 1024]).collect()
}

/// Offset and length of each field of all formats.
const FIELDS: [(usize, usize); 27] = [
    (0, 100),
    (100, 8),
    (108, 8),
    (116, 8),
    (124, 12),
    (136, 12),
    (156, 1),
    (157, 100),
    (257, 6),
    (257, 8),
    (263, 2),
    (265, 32),
    (297, 32),
    (329, 8),
    (337, 8),
    (345, 155),
    (345, 12),
    (357, 12),
    (369, 12),
    (386, 12),
    (398, 12),
    (410, 24),
    (482, 1),
    (483, 12),
    (476, 12),
    (488, 12),
    (508, 4),
];

const TYPEFLAGS: &[u8] = b"0\x001234567SDMVLKxgXANEIQ9";

fn change_header(piece: &mut [u8], donor: &[u8], random: &mut TestRng) {
    let (at, bytes) = FIELDS[random.random_range(0..FIELDS.len())];
    match random.random_range(0..8) {
        0 => piece[156] = TYPEFLAGS[random.random_range(0..TYPEFLAGS.len())],
        1 => piece[at..at + bytes].copy_from_slice(&donor[at..at + bytes]),
        2 => piece[random.random_range(0..512)] = random.random(),
        3 => piece[257..265].copy_from_slice(choose(
            random,
            &[b"ustar\x0000", b"ustar  \0", b"\0\0\0\0\0\0\0\0", b"ustar\0\0\0", b"ustar 00", b"ustarX00"],
        )),
        4 => {
            let text: &[u8] = choose(
                random,
                &[
                    &b"d"[..],
                    b"d/a",
                    b"d/",
                    b"new",
                    b"new/",
                    b"./n",
                    b"/n",
                    b"n//m",
                    b"tar\0",
                    b"",
                    b"\0x",
                    b" ",
                    b"\xC3\xA9",
                ],
            );
            let text = &text[..text.len().min(bytes)];
            piece[at..at + bytes].fill(0);
            piece[at..at + text.len()].copy_from_slice(text);
        }
        5..=6 => {
            let number = choose(random, &[&0_u64, &1, &9, &10, &511, &512, &700, &1024, &4096, &20_000, &(1 << 34)]);
            let text = match random.random_range(0..6) {
                0 => format!("{number:o}"),
                1 => format!("{number:o} "),
                2 => format!(" {number:o}\0"),
                3 => format!("\0{number:o}"),
                _ => format!("{number:0width$o}\0", width = bytes.saturating_sub(1)),
            };
            let text = &text.as_bytes()[..text.len().min(bytes)];
            piece[at..at + text.len()].copy_from_slice(text);
        }
        _ => piece[at] = *choose(random, &[&0, &b' ', &0x80, &0xFF, &b'-', &b'+', &b'0', &b'7', &b'8']),
    }
    if random.random_range(0..50) > 0 {
        set_checksum(piece);
    }
}

fn set_checksum(piece: &mut [u8]) {
    piece[148..156].fill(b' ');
    let sum: u32 = piece[..512].iter().map(|byte| u32::from(*byte)).sum();
    piece[148..156].copy_from_slice(format!("{sum:06o}\0 ").as_bytes());
}

const KEYWORDS: &[&str] = &[
    "path",
    "linkpath",
    "size",
    "mtime",
    "uid",
    "uname",
    "hdrcharset",
    "charset",
    "comment",
    "GNU.sparse.major",
    "GNU.sparse.minor",
    "GNU.sparse.name",
    "GNU.sparse.realsize",
    "GNU.sparse.size",
    "GNU.sparse.numblocks",
    "GNU.sparse.map",
    "GNU.sparse.offset",
    "GNU.sparse.numbytes",
    "GNU.dumpdir",
    "GNU.volume.label",
    "GNU.volume.size",
    "GNU.volume.offset",
    "GNU.volume.filename",
    "SCHILY.realsize",
    "SCHILY.filetype",
    "SCHILY.devmajor",
    "SCHILY.ino",
    "SCHILY.nlink",
    "SCHILY.offset",
    "SCHILY.dir",
    "SCHILY.volhdr.label",
    "SCHILY.archtype",
    "SCHILY.release",
    "SUN.holesdata",
    "SUN.devmajor",
    "LIBARCHIVE.symlinktype",
    "LIBARCHIVE.creationtime",
    "RHT.security.selinux",
    "realtime.any",
    "Path",
    "path ",
];

const VALUES: &[&str] = &[
    "",
    "0",
    "1",
    "2",
    "9",
    "10",
    "512",
    "700",
    "1024",
    "20000",
    "-1",
    "+9",
    " 9",
    "9 ",
    "0x10",
    "1e3",
    "99999999999999999999",
    "0,9",
    "0,4,8192,4",
    "8192,4,20000,0",
    " 0 9",
    " 0 4 9",
    "BINARY",
    "ISO-IR 10646 2000 UTF-8",
    "d/a",
    "d",
    "d/",
    "new",
    "new/",
    "./n",
    "a\0b",
    "Yname\0\0",
    "sparse",
    "\u{e9}",
];

/// An extension header with random records or text.
fn extension(random: &mut TestRng) -> Piece {
    let typeflag = *choose(
        random,
        &[&b'x', &b'x', &b'x', &b'x', &b'x', &b'g', &b'X', &b'L', &b'K', &b'V', &b'A', &b'N', &b'M', &b'D'],
    );
    let payload = if matches!(typeflag, b'x' | b'g' | b'X') {
        let count = random.random_range(1..5);
        let records: Vec<_> = (0..count)
            .map(|_| {
                (
                    *choose(random, &KEYWORDS.iter().collect::<Vec<_>>()),
                    *choose(random, &VALUES.iter().collect::<Vec<_>>()),
                )
            })
            .collect();
        pax_records(&records)
    } else {
        choose(random, &VALUES.iter().collect::<Vec<_>>()).as_bytes().to_vec()
    };
    let magic = choose(random, &[b"ustar\x0000", b"ustar  \0"]);
    let header = veritar_testkit::tarball::Header {
        name: b"extension",
        size: veritar_testkit::tarball::octal(payload.len() as u64),
        typeflag,
        magic,
        ..Default::default()
    };
    veritar_testkit::tarball::Tarball::default().header(&header).content(&payload).0
}
