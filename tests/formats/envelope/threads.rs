//! Layers decoded on several threads must give the same result as on one thread.

use std::fmt::Write as _;
use std::io::{self, Write as _};
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use flate2::Crc;
use support::launch::tool;
use support::{by_tier, corpora, corpus, is_nightly, pieces, program, sampled, secrets, whole};
use veritar_archive::{MemberAction, Sink, WalkOptions, walk_tar};
use veritar_core::{Depth, Entry, Limits, code};
use veritar_envelope::{Integrity, LayerOptions, LayerReport, Unwrapped, open_layers};
use veritar_io::{Chunk, MemorySource, Source};
use veritar_testkit::openpgp_encrypted::{AeadFormat, AeadMessage, literal};
use veritar_testkit::raft::varint;
use veritar_testkit::tarball::Tarball;
use veritar_verify::{ArchiveHasher, HashAlgorithms, hash_source};

/// The decoded bytes and the reports of all layers.
fn unwrap(source: Box<dyn Source>, threads: usize, limits: &Limits) -> (Vec<u8>, Vec<LayerReport>) {
    match open_layers(source, &LayerOptions { threads, ..LayerOptions::within(limits) }, &mut secrets()).unwrap() {
        Unwrapped::Unreadable(reports) => (Vec::new(), reports),
        Unwrapped::Readable(mut stack) => {
            let mut output = Vec::new();
            while let Some(chunk) = stack.layer.take(usize::MAX).unwrap() {
                output.extend_from_slice(&chunk.bytes);
            }
            (output, stack.layer.close().unwrap())
        }
    }
}

/// Decodes on one thread, and checks that several threads give the same, from memory and from a stream.
fn compare_threads(case: &str, bytes: &[u8], limits: &Limits) -> (Vec<u8>, Vec<LayerReport>) {
    let expected = unwrap(whole(bytes), 1, limits);
    for (threads, source) in sampled(
        3,
        [(2, whole(bytes)), (3, pieces(bytes, &[100_000])), (3, whole(bytes)), (9, pieces(bytes, &[70_001, 4096]))],
    ) {
        let again = unwrap(source, threads, limits);
        assert_eq!(again.1, expected.1, "{case} on {threads} threads");
        assert!(again.0 == expected.0, "{case}: different content on {threads} threads");
    }
    expected
}

fn crc(bytes: &[u8]) -> [u8; 4] {
    let mut crc = Crc::new();
    crc.update(bytes);
    crc.sum().to_le_bytes()
}

/// Wrong sizes for the header of an xz block; `None` for the actual size.
#[derive(Debug, Clone, Copy, Default)]
struct HeaderSizes {
    compressed: Option<u64>,
    uncompressed: Option<u64>,
    dictionary: u8,
}

/// An xz stream of these blocks, with uncompressed LZMA2 chunks and CRC-32.
fn xz_stream(blocks: &[(&[u8], HeaderSizes)]) -> Vec<u8> {
    let flags = [0, 1];
    let mut bytes = [b"\xFD7zXZ\0", &flags[..], &crc(&flags)].concat();
    let mut index = [vec![0], varint(blocks.len() as u64)].concat();
    for (content, sizes) in blocks {
        let mut data = Vec::new();
        for (at, chunk) in content.chunks(1 << 16).enumerate() {
            data.push(if at == 0 { 1 } else { 2 });
            data.extend_from_slice(&u16::try_from(chunk.len() - 1).unwrap().to_be_bytes());
            data.extend_from_slice(chunk);
        }
        data.push(0);
        let compressed = varint(sizes.compressed.unwrap_or(data.len() as u64));
        let uncompressed = varint(sizes.uncompressed.unwrap_or(content.len() as u64));
        let mut header = [&[0, 0xC0][..], &compressed, &uncompressed, &[0x21, 1, sizes.dictionary]].concat();
        header.resize(header.len().next_multiple_of(4), 0);
        header[0] = u8::try_from(header.len() / 4).unwrap();
        header.extend_from_slice(&crc(&header));
        let unpadded = header.len() + data.len() + 4;
        data.resize(data.len().next_multiple_of(4), 0);
        bytes.extend([header, data, crc(content).to_vec()].concat());
        index.extend([varint(unpadded as u64), varint(content.len() as u64)].concat());
    }
    index.resize(index.len().next_multiple_of(4), 0);
    index.extend_from_slice(&crc(&index));
    let backward = u32::try_from(index.len() / 4 - 1).unwrap().to_le_bytes();
    let footer = [&backward[..], &flags].concat();
    [bytes, index, crc(&footer).to_vec(), footer, b"YZ".to_vec()].concat()
}

fn random_bytes(bytes: usize) -> Vec<u8> {
    let mut state = 0x2545_F491_4F6C_DD1D_u64;
    let mut next = || {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        state.to_le_bytes()[3]
    };
    (0..bytes).map(|_| next()).collect()
}

/// Blocks of 100,000 bytes, not aligned to any buffer, with a small one in between.
fn blocks(content: &[u8]) -> Vec<&[u8]> {
    let (first, rest) = content.split_at(250_000);
    let (small, rest) = rest.split_at(1_000);
    first.chunks(100_000).chain([small]).chain(rest.chunks(100_000)).collect()
}

/// A source that records the longest `peek`.
struct PeekRecorder {
    inner: MemorySource,
    max_peek: Arc<AtomicU64>,
}

impl Source for PeekRecorder {
    fn position(&self) -> u64 {
        self.inner.position()
    }
    fn peek(&mut self, min_bytes: usize) -> io::Result<&[u8]> {
        self.max_peek.fetch_max(min_bytes as u64, Ordering::Relaxed);
        let bytes = self.inner.peek(min_bytes)?;
        Ok(bytes.get(..min_bytes).unwrap_or(bytes))
    }
    fn take(&mut self, at_most: usize) -> io::Result<Option<Chunk>> {
        self.inner.take(at_most)
    }
    fn skip(&mut self, count: u64) -> io::Result<u64> {
        self.inner.skip(count)
    }
    fn shared_bytes(&self) -> Option<bytes::Bytes> {
        self.inner.shared_bytes()
    }
}

/// The longest `peek` while the stream was decoded, and the integrity of the stream.
fn max_peek(bytes: &[u8], threads: usize) -> (u64, Integrity) {
    let max_peek = Arc::<AtomicU64>::default();
    let source = PeekRecorder { inner: MemorySource::new(bytes.to_vec()), max_peek: Arc::clone(&max_peek) };
    let (_, reports) = unwrap(Box::new(source), threads, &Limits::default());
    (max_peek.load(Ordering::Relaxed), reports[0].integrity)
}

#[test]
fn xz_blocks_are_decoded_ahead_on_several_threads() {
    let content = random_bytes(1_000_000);
    let valid_blocks: Vec<_> = content.chunks(100_000).map(|block| (block, HeaderSizes::default())).collect();
    let bytes = xz_stream(&valid_blocks);
    for (threads, from, to) in [(1, 0, 64 << 10), (2, 200_000, 210_000), (4, 400_000, 420_000)] {
        let (max_peek, integrity) = max_peek(&bytes, threads);
        assert!((from..=to).contains(&max_peek), "{max_peek} on {threads} threads");
        assert_eq!(integrity, Integrity::Verified);
    }
    // Blocks that would exceed the memory of all threads together are not decoded ahead.
    let mut large = valid_blocks.clone();
    large[1..].iter_mut().for_each(|(_, sizes)| sizes.uncompressed = Some(65 << 20));
    let (max_peek, integrity) = max_peek(&xz_stream(&large), 4);
    assert!(max_peek < 110_000 && integrity == Integrity::Failed, "{max_peek}, {integrity:?}");
}

#[test]
fn damage_in_xz_blocks_is_reported_alike_on_all_threads() {
    let limits = Limits::default();
    let content = random_bytes(450_000);
    let valid_blocks: Vec<_> = blocks(&content).into_iter().map(|block| (block, HeaderSizes::default())).collect();
    let good = xz_stream(&valid_blocks);
    let (output, reports) = compare_threads("good", &good, &limits);
    assert!(output == content && reports[0].integrity == Integrity::Verified, "{reports:?}");
    // Flips bytes of headers, checks, padding, index and footer, and a few of the data.
    let mut block_starts = vec![12];
    block_starts
        .extend(good.windows(6).enumerate().filter(|(_, bytes)| bytes[0] <= 5 && bytes[1] == 0xC0).map(|(at, _)| at));
    assert!(block_starts.len() > valid_blocks.len());
    let near =
        |at: usize| at + 200 > good.len() || block_starts.iter().any(|start| (start - 12..start + 28).contains(&at));
    let (mut failed, mut findings) = (0, String::new());
    for at in (6..good.len()).filter(|at| near(*at) && at % 3 == 0 || at % 20_011 == 0).step_by(by_tier(23, 1)) {
        let mut bytes = good.clone();
        bytes[at] ^= 1 << (at % 8);
        let (_, reports) = compare_threads(&format!("flipped at {at}"), &bytes, &limits);
        failed += usize::from(reports[0].integrity == Integrity::Failed);
        write!(findings, "{:?}", reports[0].findings).unwrap();
    }
    assert!(failed > by_tier(3, 100), "{failed}");
    for expected in
        ["invalid data in xz block", "CRC-32 mismatch in xz block", "is not zero", "block header", "index", "footer"]
    {
        assert!(findings.contains(expected) || !is_nightly(), "{expected}");
    }
    for end in (12..good.len()).filter(|at| near(*at) && at % 5 == 0 || at % 30_011 == 0).step_by(by_tier(23, 1)) {
        let (_, reports) = compare_threads(&format!("cut at {end}"), &good[..end], &limits);
        assert_eq!(reports[0].findings[0].code, &code::COMPRESSED_TRUNCATED, "cut at {end}");
    }
}

#[test]
fn wrong_sizes_of_xz_blocks_are_reported_alike_on_all_threads() {
    let limits = Limits::default();
    let content = random_bytes(450_000);
    let valid_blocks: Vec<_> = blocks(&content).into_iter().map(|block| (block, HeaderSizes::default())).collect();
    let mut findings = String::new();
    for index in (0..valid_blocks.len()).step_by(by_tier(3, 1)) {
        let (length, data_length) = (valid_blocks[index].0.len() as u64, valid_blocks[index].0.len() as u64 + 7);
        for sizes in [
            HeaderSizes { uncompressed: Some(length - 1), ..HeaderSizes::default() },
            HeaderSizes { uncompressed: Some(64 << 10), ..HeaderSizes::default() },
            HeaderSizes { uncompressed: Some(length + 1), ..HeaderSizes::default() },
            HeaderSizes { uncompressed: Some(length + (256 << 10)), ..HeaderSizes::default() },
            HeaderSizes { uncompressed: Some(63 << 20), ..HeaderSizes::default() },
            HeaderSizes { uncompressed: Some(1 << 60), ..HeaderSizes::default() },
            HeaderSizes { compressed: Some(data_length - 1), ..HeaderSizes::default() },
            HeaderSizes { compressed: Some(data_length - 50_000.min(data_length - 1)), ..HeaderSizes::default() },
            HeaderSizes { compressed: Some(data_length + 4), ..HeaderSizes::default() },
            HeaderSizes { compressed: Some(data_length + 150_000), ..HeaderSizes::default() },
            HeaderSizes { compressed: Some(1 << 60), ..HeaderSizes::default() },
            HeaderSizes { dictionary: 30, ..HeaderSizes::default() },
            HeaderSizes { dictionary: 40, ..HeaderSizes::default() },
        ] {
            let mut blocks = valid_blocks.clone();
            blocks[index].1 = sizes;
            let case = format!("block {index} with {sizes:?}");
            let (_, reports) = compare_threads(&case, &xz_stream(&blocks), &limits);
            write!(findings, "{:?}", reports[0].findings).unwrap();
        }
    }
    for expected in ["length mismatch in xz block", "invalid data in xz block", "decoder needs"] {
        assert!(findings.contains(expected), "{expected}: {findings}");
    }
}

#[test]
fn limits_apply_inside_xz_blocks_on_all_threads() {
    let zeros = vec![0; 900_000];
    let valid_blocks: Vec<_> = zeros.chunks(100_000).map(|block| (block, HeaderSizes::default())).collect();
    let stored = xz_stream(&valid_blocks);
    for bytes in [1, 99_999, 300_001, 512 << 10, 899_999, 900_000] {
        let mut limits = Limits::default();
        limits.output_bytes = bytes;
        let (_, reports) = compare_threads(&format!("at most {bytes}"), &stored, &limits);
        assert_eq!(reports[0].findings.is_empty(), bytes == 900_000, "at most {bytes}: {:?}", reports[0].findings);
    }
    if program("xz") {
        let mut limits = Limits::default();
        limits.ratio_after_bytes = 1 << 18;
        let packed = xz(&["-1", "-T2", "--block-size=3000000"], &vec![0; 40 << 20]);
        let (output, reports) = compare_threads("compression bomb", &packed, &limits);
        assert_eq!(reports[0].findings[0].code, &code::LIMIT_REACHED, "{reports:?}");
        assert!(output.len() < 32 << 20);
    }
}

fn xz(arguments: &[&str], content: &[u8]) -> Vec<u8> {
    let mut child = tool("xz").arg("-c").args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let (mut stdin, content) = (child.stdin.take().unwrap(), content.to_vec());
    let writer = std::thread::spawn(move || stdin.write_all(&content).unwrap());
    let output = child.wait_with_output().unwrap();
    writer.join().unwrap();
    assert!(output.status.success());
    output.stdout
}

#[test]
#[ignore = "nightly: needs a large input"]
fn streams_with_several_blocks_written_by_xz() {
    if !program("xz") {
        return;
    }
    let limits = Limits::default();
    let text: String = (0..12_000).map(|line| format!("line {} of {line}\n", line % 977)).collect();
    let mut content = text.into_bytes();
    content.extend(random_bytes(150_000));
    content.extend(vec![0; 400_000]);
    for arguments in [
        &["-T2", "--block-size=65536"][..],
        &["-T2", "--block-size=262144", "-9", "-Csha256"],
        &["-T2", "--block-size=300001", "-0", "-Ccrc32"],
        &["-T2", "--block-size=500000", "-Cnone"],
        &["-T2", "--block-size=100000", "--x86", "--delta=dist=4", "--lzma2=preset=1"],
        &["-T2", "--block-list=1000,200000,70000,0"],
    ] {
        let packed = xz(arguments, &content);
        let (output, reports) = compare_threads(&format!("{arguments:?}"), &packed, &limits);
        let [report] = &reports[..] else { panic!("{arguments:?}: {reports:?}") };
        assert!(output == content && report.input_bytes == packed.len() as u64, "{arguments:?}");
        let has_no_check = arguments.contains(&"-Cnone");
        assert_eq!(
            report.integrity,
            if has_no_check { Integrity::Absent } else { Integrity::Verified },
            "{arguments:?}"
        );
        for at in (40..packed.len()).step_by(packed.len() / 12) {
            let mut bytes = packed.clone();
            bytes[at] ^= 0x10;
            compare_threads(&format!("{arguments:?} flipped at {at}"), &bytes, &limits);
            compare_threads(&format!("{arguments:?} cut at {at}"), &packed[..at], &limits);
        }
        // Two streams with padding between them, and trailing data.
        compare_threads("two streams", &[&packed[..], &[0; 8], &packed, b"level=info\n"].concat(), &limits);
    }
}

#[test]
fn xz_files_give_the_same_on_all_threads() {
    compare_threads_on_xz_files(&[corpus().join("odd"), corpus().join("bad"), corpus().join("kept")]);
}

#[test]
#[ignore = "needs the test files of other projects"]
fn corpora_xz_test_files_give_the_same_on_all_threads() {
    compare_threads_on_xz_files(&[corpora().join("xz")]);
}

fn compare_threads_on_xz_files(folders: &[std::path::PathBuf]) {
    let mut count = 0;
    for path in folders.iter().flat_map(|folder| std::fs::read_dir(folder).unwrap()).map(|entry| entry.unwrap().path())
    {
        if path.extension().is_some_and(|extension| extension == "xz") {
            compare_threads(&path.display().to_string(), &std::fs::read(&path).unwrap(), &Limits::default());
            count += 1;
        }
    }
    assert!(count >= 5, "{count}");
}

/// An AEAD-encrypted message with chunks of `64 << exponent` bytes, and the offset of the first chunk.
fn aead_message(format: AeadFormat, mode: u8, exponent: u8, content: &[u8]) -> (Vec<u8>, usize) {
    let passphrase = veritar_testkit::passphrase();
    let message = AeadMessage { passphrase: &passphrase, format, mode, cipher: 9, chunk_size: exponent }
        .encrypt(&literal(content));
    // The message ends with the chunks, the tag of each, and a final tag.
    let (plaintext, chunk) = (literal(content).len(), 64 << exponent);
    let first_chunk = message.len() - plaintext - 16 * (plaintext.div_ceil(chunk) + 1);
    (message, first_chunk)
}

#[test]
fn aead_chunks_are_decrypted_alike_on_all_threads() {
    let limits = Limits::default();
    for (format, mode) in sampled(2, [(AeadFormat::Seipd2, 1), (AeadFormat::Seipd2, 3), (AeadFormat::Gnupg, 2)]) {
        // Below 4 KiB chunks are decrypted one by one, above in batches of 64 or 96, or singly if two exceed a thread's
        // share.
        let sizes = [(6, 999_000), (5, 100_000), (8, 1_000_000), (12, 1_500_000), (13, 512 << 10)];
        for (exponent, size) in sizes.into_iter().step_by(by_tier(5, 1)) {
            let content = random_bytes(size);
            let case = format!("{format:?}, mode {mode}, {size} bytes in chunks of {}", 64 << exponent);
            let (message, _) = aead_message(format, mode, exponent, &content);
            let (output, reports) = compare_threads(&case, &message, &limits);
            assert!(output == content && reports[0].integrity == Integrity::Verified, "{case}: {reports:?}");
        }
    }
}

#[test]
fn damage_in_aead_chunks_is_reported_alike_on_all_threads() {
    let limits = Limits::default();
    let content = random_bytes(600_000);
    for (format, mode, exponent) in sampled(2, [(AeadFormat::Seipd2, 2, 6), (AeadFormat::Gnupg, 2, 8)]) {
        let (message, first_chunk) = aead_message(format, mode, exponent, &content);
        let sealed_chunk = (64 << exponent) + 16;
        let chunks = (message.len() - first_chunk) / sealed_chunk;
        assert!(chunks > 30, "{chunks}");
        // The first and last chunks, and at night every seventh, so that each place in a batch is hit.
        for chunk in
            (0..chunks).filter(|chunk| *chunk < by_tier(1, 3) || *chunk + 3 > chunks || chunk % by_tier(350, 7) == 0)
        {
            let case = format!("{format:?}, chunk {chunk} of {chunks}");
            let at = first_chunk + chunk * sealed_chunk;
            let mut flipped = message.clone();
            flipped[at + chunk * 7 % sealed_chunk] ^= 1;
            let (output, reports) = compare_threads(&case, &flipped, &limits);
            assert_eq!(reports[0].integrity, Integrity::Failed, "{case}");
            // The first chunk also holds the header of the literal packet.
            let expected = (chunk * (64 << exponent)).min(content.len());
            assert!(
                output.len() <= expected && output.len() + 20 >= expected,
                "{case}: {} bytes decrypted",
                output.len()
            );
            assert!(output == content[..output.len()], "{case}: different content");
            let mut swapped = message.clone();
            let (this, next) = swapped[at..].split_at_mut(sealed_chunk);
            if let Some(next) = next.get_mut(..sealed_chunk) {
                this.swap_with_slice(next);
            }
            compare_threads(&format!("{case} swapped"), &swapped, &limits);
            let ends = [at + 16, at, at + 15, at + 33, at + sealed_chunk - 1];
            for end in ends.into_iter().take(by_tier(1, 5)) {
                let (_, reports) =
                    compare_threads(&format!("{case} cut at {end}"), &message[..end.min(message.len() - 1)], &limits);
                assert_eq!(reports[0].integrity, Integrity::Failed, "{case} cut at {end}");
            }
            compare_threads(
                &format!("{case} flipped, and the message cut"),
                &flipped[..message.len() - 3_000],
                &limits,
            );
        }
    }
}

/// A source that counts the calls of `prefetch_pages`.
struct PrefetchCounter {
    inner: MemorySource,
    calls: Arc<AtomicU64>,
}

impl Source for PrefetchCounter {
    fn position(&self) -> u64 {
        self.inner.position()
    }
    fn peek(&mut self, min_bytes: usize) -> io::Result<&[u8]> {
        self.inner.peek(min_bytes)
    }
    fn take(&mut self, at_most: usize) -> io::Result<Option<Chunk>> {
        self.inner.take(at_most)
    }
    fn skip(&mut self, count: u64) -> io::Result<u64> {
        self.inner.skip(count)
    }
    fn prefetch_pages(&mut self) {
        self.calls.fetch_add(1, Ordering::Relaxed);
    }
}

/// Asks for the same action for each member.
struct FixedAction(MemberAction);

impl Sink for FixedAction {
    fn entry(&mut self, _entry: &Entry<'_>) -> MemberAction {
        self.0
    }
}

#[test]
fn pages_are_prefetched_if_members_are_small() {
    let bytes = |member: usize| {
        let content = vec![b'x'; member];
        (0..(8 << 20) / member).fold(Tarball::default(), |tar, _| tar.file("name", &content)).end()
    };
    let (small, large) = (bytes(1000), bytes(100_000));
    for (bytes, hashes, action, threads, prefetches) in [
        (&small, HashAlgorithms::NONE, MemberAction::Skip, 2, true),
        (&small, HashAlgorithms::NONE, MemberAction::Skip, 1, false),
        (&small, HashAlgorithms::NONE, MemberAction::Read, 2, true),
        (&small, HashAlgorithms::SHA256, MemberAction::Skip, 2, false),
        (&large, HashAlgorithms::NONE, MemberAction::Skip, 2, false),
    ] {
        let calls = Arc::<AtomicU64>::default();
        let counter = PrefetchCounter { inner: MemorySource::new(bytes.clone()), calls: Arc::clone(&calls) };
        let (mut source, _) = hash_source(Box::new(counter), ArchiveHasher::new(hashes, Vec::new()), threads);
        let options = WalkOptions { limits: &Limits::default(), depth: Depth::default(), salvage: false };
        let summary = walk_tar(&mut *source, options, &mut FixedAction(action)).unwrap();
        assert_eq!(summary.counts.total_bytes(), bytes.len() as u64);
        let calls = calls.load(Ordering::Relaxed);
        assert_eq!(calls > 4, prefetches, "{hashes:?} {action:?} {threads}: {calls}");
        assert!(prefetches || calls == 0);
    }
}
