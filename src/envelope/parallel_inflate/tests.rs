//! Each file must give the same content and report as on one thread, and guesses must be adopted where they can be.
#![expect(clippy::arithmetic_side_effects, reason = "tests fail by panicking")]

use std::cell::Cell;
use std::io::Write as _;

use flate2::Compression;
use flate2::write::GzEncoder;
use veritar_core::{Depth, Limits};
use veritar_io::{BufferPool, CHUNK_BYTES, MemorySource, Source, SplitSource};

use super::sections::SECTION_BYTES;
use crate::gzip;
use crate::layer::Layer;
use crate::layer_report::{Integrity, LayerReport};

thread_local! {
    /// Guesses that this thread has written.
    pub(super) static ADOPTED: Cell<usize> = const { Cell::new(0) };
}

fn random(seed: u8, bytes: usize) -> Vec<u8> {
    let mut content = vec![0; bytes];
    blake3::Hasher::new().update(&[seed]).finalize_xof().fill(&mut content);
    content
}

/// Generates lines with the same words but different numbers, so that chains of copies lead from any window to the end.
/// They compress to half their size.
fn text(seed: u8, bytes: usize) -> Vec<u8> {
    let mut content = Vec::new();
    for number in random(seed, bytes / 2).chunks(40) {
        content.extend_from_slice(b"level=info msg=\"the backup has a new id: ");
        content.extend_from_slice(number);
    }
    content
}

/// A member in which a block ends after each part.
fn member<'a>(parts: impl IntoIterator<Item = &'a [u8]>, level: u32) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::new(level));
    for part in parts {
        encoder.write_all(part).unwrap();
        encoder.flush().unwrap();
    }
    encoder.finish().unwrap()
}

/// A gzip file of three and a half sections, two of which are guessed.
fn usual() -> Vec<u8> {
    member([&text(0, 6_500_000)[..]], 2)
}

fn read(mut layer: Box<dyn Layer>) -> (Vec<u8>, LayerReport) {
    let mut content = Vec::new();
    while let Some(chunk) = layer.take(usize::MAX).unwrap() {
        content.extend_from_slice(&chunk.bytes);
    }
    (content, layer.close().unwrap().pop().unwrap())
}

/// Compares with one thread. Returns the report, and the number of adopted guesses.
fn compare_from(source: Box<dyn Source>, file: &[u8], limits: &Limits) -> (LayerReport, usize) {
    let whole: Box<dyn Source> = Box::new(MemorySource::new(file.to_vec()));
    let (expected_content, expected) = read(gzip::open_gzip(Box::new(whole), Depth::default(), limits));
    ADOPTED.set(0);
    let (content, report) = read(gzip::open_in_parallel(Box::new(source), |layer| layer, Depth::default(), limits, 4));
    assert_eq!(report, expected);
    assert!(content == expected_content);
    (report, ADOPTED.get())
}

fn compare(file: &[u8], limits: &Limits) -> (LayerReport, usize) {
    compare_from(Box::new(MemorySource::new(file.to_vec())), file, limits)
}

/// The number of adopted guesses in an intact file.
fn adopted(file: &[u8]) -> usize {
    let (report, adopted) = compare(file, &Limits::default());
    assert_eq!(report.integrity, Integrity::Verified);
    adopted
}

fn guessed(file: &[u8]) -> usize {
    assert!(file.len() > 2 * SECTION_BYTES, "{}", file.len());
    file.len() / SECTION_BYTES - 1
}

#[test]
fn all_sections_but_the_first_and_the_last_are_adopted() {
    let (text, random) = (text(1, 4_200_000), random(1, 2_200_000));
    let mixed = text.chunks(150_000).zip(random.chunks(100_000)).flat_map(<[&[u8]; 2]>::from).collect::<Vec<_>>();
    for (case, file) in [
        ("text", usual()),
        ("stored blocks", member([&random[..]], 6)),
        ("both", member([&mixed.concat()[..]], 2)),
        ("empty blocks between others, as pigz writes them", member(text.chunks(128 << 10), 2)),
        ("gzip inside stored blocks", member([&usual()[..]], 0)),
    ] {
        assert_eq!(adopted(&file), guessed(&file), "{case}");
    }
}

#[test]
fn a_guess_can_begin_at_each_bit_of_a_byte() {
    let (file, mut bits) = (usual(), [false; 8]);
    let pool = BufferPool::new(CHUNK_BYTES);
    for section in file.chunks_exact(100_000) {
        let guess = super::Guess::of(section, 0, &pool).unwrap();
        let (_, bit) = super::block_start::candidates(section, 0).find(|(start, _)| *start == guess.start).unwrap();
        bits[bit % 8] = true;
    }
    assert_eq!(bits, [true; 8]);
}

#[test]
fn a_stream_is_joined_into_sections() {
    let file = usual();
    let source = Box::new(SplitSource::split(file.clone(), &[70_001, 1, 300_000]));
    assert_eq!(compare_from(source, &file, &Limits::default()).1, guessed(&file));
}

#[test]
fn sections_without_a_guess_do_not_end_the_others() {
    let text = text(2, 3_000_000);
    // The second section has the end of a member.
    let members = [member([&text[..]], 2), usual()].concat();
    assert_eq!(adopted(&members), guessed(&members) - 1);
    // Here, the second section has more content than a guess may hold.
    let zeros = member([&text[..], &vec![0; 20 << 20], &text, &text[..1_000_000]], 2);
    assert_eq!(adopted(&zeros), guessed(&zeros) - 1);
}

#[test]
fn damage_is_reported_as_on_one_thread() {
    let file = usual();
    let end = file.len();
    for at in [2 * SECTION_BYTES - 1, 2 * SECTION_BYTES + 500_000, 3 * SECTION_BYTES + 1, end - 9, end - 1] {
        let mut flipped = file.clone();
        flipped[at] ^= 1;
        let mut zeroed = file.clone();
        zeroed[at..end.min(at + 4096)].fill(0xFF);
        for damaged in [&flipped[..], &zeroed, &file[..=at.min(end - 2)]] {
            let (report, adopted) = compare(damaged, &Limits::default());
            assert_eq!(report.integrity, Integrity::Failed, "at {at}");
            assert!(adopted > 0 || at < 2 * SECTION_BYTES, "at {at}");
        }
    }
    let (report, _) = compare(&[file, random(3, 3 * SECTION_BYTES)].concat(), &Limits::default());
    assert_eq!(report.findings[0].code.id, "gzip/trailing-data");
}

/// A guess does not know where the member starts, so it would accept such a copy.
#[test]
fn a_copy_from_before_the_member_is_corrupt() {
    let empty_blocks = [0, 0, 0, 0xFF, 0xFF].repeat(SECTION_BYTES / 5 + 1);
    let mut encoder = flate2::Compress::new(Compression::new(2), false);
    let text = text(4, 3_000_000);
    encoder.set_dictionary(&text[..20_000]).unwrap();
    let mut copies = Vec::with_capacity(text.len());
    encoder.compress_vec(&text, &mut copies, flate2::FlushCompress::Finish).unwrap();
    let header = [0x1F, 0x8B, 8, 0, 0, 0, 0, 0, 0, 3];
    let file = [&header[..], &empty_blocks, &copies, &[0; 8]].concat();
    assert_eq!(compare(&file, &Limits::default()).0.findings[0].code.id, "gzip/corrupt");
}

#[test]
fn limits_stop_at_the_same_offset() {
    let file = usual();
    for (output_bytes, expected) in [(3_000_000, 0), (5_000_000, 1)] {
        let (report, adopted) =
            compare(&file, &Limits::default().adjusted(|limits| limits.output_bytes = output_bytes));
        assert_eq!((report.findings[0].code.id, adopted), ("limit/reached", expected));
    }
    // Blocks end where buffers do.
    let aligned = member(text(6, 600_000).chunks(128 << 10), 2);
    let (report, _) = compare(&aligned, &Limits::default().adjusted(|limits| limits.output_bytes = 1));
    assert_eq!(report.findings[0].code.id, "limit/reached");
    let (report, _) = compare(
        &file,
        &Limits::default().adjusted(|limits| {
            limits.ratio = 1;
            limits.ratio_after_bytes = 2 << 20;
        }),
    );
    assert_eq!(report.findings[0].code.id, "limit/reached");
}

#[test]
fn a_bomb_after_a_guess_stops_at_the_same_offset() {
    // It uses up the allowance with the 3 % by which it exceeds the ratio.
    let limits = Limits::default().adjusted(|limits| limits.ratio_after_bytes = 1 << 20);
    let bomb = member([&b"ab".repeat(30 << 20)[..]], 9);
    let (header, bomb) = bomb.split_at(10);
    // Its first 150 bytes fill an output buffer before the guess ends, the first 40 do not.
    for (start, expected) in [(2 * SECTION_BYTES - 150, 0), (2 * SECTION_BYTES - 40, 1), (2 * SECTION_BYTES + 10, 1)] {
        // The empty blocks reduce the content by half an output buffer.
        let mut file = [header, &[0, 0, 0, 0xFF, 0xFF].repeat((128 << 10) / 5)].concat();
        while file.len() < start {
            let length = u16::try_from(start - file.len() - 5).unwrap_or(50_000);
            file.extend(
                [&[0][..], &length.to_le_bytes(), &(!length).to_le_bytes(), &vec![0x55; length.into()]].concat(),
            );
        }
        file.extend_from_slice(bomb);
        let (report, adopted) = compare(&file, &limits);
        assert_eq!((report.findings[0].code.id, adopted), ("limit/reached", expected), "at {start}");
    }
}
