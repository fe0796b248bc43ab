//! Probe `bbolt`: databases of Docker and etcd, and invalid ones that are built page by page.

use std::io::Read as _;

use support::{corpus, root};
use veritar_core::Limits;
use veritar_probe::{ProbeInput, ProbeResult, ProbeSettings, find_probe};
use veritar_testkit::bbolt::{
    Meta, NO_FREELIST, PAGE, branch, bucket, database, freelist, header, inline_bucket, leaf, meta, pair, sample,
    sample_pages,
};

use super::{codes, run_probe};

/// The result for content that comes in one piece.
fn probe_once(content: &[u8], limits: &Limits) -> ProbeResult {
    let settings = ProbeSettings::default();
    let input = ProbeInput { path: b"db", size: content.len() as u64, settings: &settings, limits, restore_time: None };
    let mut probe = (find_probe("bbolt").unwrap().start)(&input);
    probe.update(content);
    probe.finish()
}

fn probe_all_cuts(content: &[u8]) -> ProbeResult {
    run_probe("bbolt", "db", content, &ProbeSettings::default(), None)
}

fn facts(result: &ProbeResult) -> Vec<(&str, &str)> {
    result.facts().iter().map(|(name, value)| (name.as_ref(), value.as_str())).collect()
}

/// The task database of a Swarm in the corpus.
fn tasks(name: &str) -> Vec<u8> {
    let packed = std::fs::File::open(corpus().join(name)).unwrap();
    let mut archive = tar::Archive::new(flate2::read::GzDecoder::new(packed));
    let mut members = archive.entries().unwrap().map(Result::unwrap);
    let mut member = members.find(|member| member.path_bytes().ends_with(b"worker/tasks.db")).unwrap();
    let mut bytes = Vec::new();
    member.read_to_end(&mut bytes).unwrap();
    bytes
}

#[test]
fn databases_of_docker_and_etcd_are_valid() {
    for name in ["kept/swarm-20.10.24.tgz", "kept/swarm-20.10.24-autolock.tgz"] {
        let result = probe_all_cuts(&tasks(name));
        assert_eq!(codes(&result), [""; 0], "{name}: {:?}", result.faults());
        assert!(facts(&result).contains(&("page-size", "4096")), "{name}: {:?}", result.facts());
        assert!(facts(&result).iter().any(|(fact, _)| *fact == "free-pages"), "{name}: {:?}", result.facts());
    }
    let snapshot = std::fs::read(root().join("tests/data/parts/etcd.backup.db")).unwrap();
    let result = probe_all_cuts(&snapshot);
    assert_eq!(codes(&result), [""; 0], "{:?}", result.faults());
    // etcd stores no freelist.
    assert!(facts(&result).contains(&("pages", "6")) && facts(&result).contains(&("txid", "12")));
    assert!(facts(&result).iter().all(|(fact, _)| *fact != "free-pages"));
}

#[test]
fn facts_count_pages_buckets_and_keys() {
    let result = probe_all_cuts(&sample());
    assert_eq!(result.faults(), []);
    let counted =
        [("page-size", "4096"), ("pages", "9"), ("txid", "8"), ("free-pages", "2"), ("buckets", "2"), ("keys", "6")];
    assert_eq!(facts(&result), counted);
    // Data after the high-water mark is ignored.
    let longer = [sample(), vec![0xA5; 3 * PAGE + 5]].concat();
    assert_eq!(probe_all_cuts(&longer).faults(), []);
    // Nested buckets, and a bucket in a leaf below a branch.
    let mut pages = sample_pages();
    pages[3] = leaf(5, &[inline_bucket(b"k0", &[pair(b"x", b"")]), bucket(b"k1", 7)]);
    pages[5] = leaf(7, &[bucket(b"deep", 8)]);
    pages[6] = leaf(8, &[pair(b"y", &[1; 9])]);
    pages[0] = freelist(2, &[]);
    let result = probe_all_cuts(&database(3, 2, &pages));
    assert_eq!(result.faults(), []);
    assert!(facts(&result).contains(&("buckets", "5")) && facts(&result).contains(&("keys", "6")));
}

#[test]
fn values_in_overflow_pages_are_skipped() {
    // Values that look like pages. bbolt does not split a leaf of four elements.
    let fake = [leaf(5, &[pair(b"b", b""), pair(b"a", b"")]), branch(6, &[(b"", 2)]), vec![0xFF; PAGE * 3]].concat();
    let elements = [pair(b"a", &fake), pair(b"b", &[1; 5000]), pair(b"c", b""), pair(b"d", &[2; 9000])];
    let pages = [freelist(2, &[]), leaf(3, &[bucket(b"big", 4)]), leaf(4, &elements)];
    let result = probe_all_cuts(&database(3, 2, &pages));
    assert_eq!(result.faults(), []);
    assert!(facts(&result).contains(&("keys", "4")));
    // Truncated inside the leaf: its incomplete keys are not reported.
    for cut in (4..10).map(|page| page * PAGE) {
        assert_eq!(codes(&probe_all_cuts(&database(3, 2, &pages)[..cut])), ["bbolt/truncated"], "{cut} bytes");
    }
    // The second key is several pages after the element table.
    let mut bytes = database(3, 2, &pages);
    let at = bytes.windows(2).position(|pair| pair == b"b\x01").unwrap();
    assert!(at > 9 * PAGE);
    bytes[at] = b'a';
    let result = probe_all_cuts(&bytes);
    assert_eq!(codes(&result), ["bbolt/tree"]);
    assert!(result.faults()[0].message.contains("leaf page 4: key of element 1"), "{:?}", result.faults());
}

#[test]
fn newest_valid_meta_page_is_used() {
    let good = sample();
    let broken = |places: &[usize]| {
        let mut bytes = good.clone();
        places.iter().for_each(|at| bytes[*at] ^= 0x10);
        probe_all_cuts(&bytes)
    };
    // In the transaction ID, so that only the checksum shows it.
    let first = broken(&[64]);
    assert_eq!(codes(&first), ["bbolt/meta-copy"]);
    assert!(first.faults()[0].message.contains("transaction 7"), "{:?}", first.faults());
    assert!(facts(&first).contains(&("txid", "7")) && facts(&first).contains(&("keys", "6")));
    let second = broken(&[PAGE + 64]);
    assert_eq!(codes(&second), ["bbolt/meta-copy"]);
    assert!(facts(&second).contains(&("txid", "8")));
    assert_eq!(codes(&broken(&[64, PAGE + 64])), ["bbolt/meta"]);
    // In the page number, which bbolt does not check.
    assert_eq!(codes(&broken(&[0])), ["bbolt/meta-copy"]);
    assert_eq!(codes(&broken(&[PAGE + 8])), ["bbolt/meta-copy"]);

    // The second is newer and has another root.
    let fields = |root, txid| Meta { page_size: PAGE as u32, root, freelist: 2, pages: 9, txid };
    let both = [meta(0, fields(77, 7)), meta(1, fields(3, 8)), sample_pages().concat()].concat();
    assert_eq!(probe_all_cuts(&both).faults(), []);
    let turned = [meta(0, fields(3, 8)), meta(1, fields(77, 9)), sample_pages().concat()].concat();
    let result = probe_all_cuts(&turned);
    assert_eq!(codes(&result), ["bbolt/tree"]);
    assert!(result.faults()[0].message.contains("meta page refers to page 77"), "{:?}", result.faults());

    // Without the first, the second is found by its own page size.
    for page_size in [512_u32, 1024, 16 << 10, 64 << 10] {
        let size = page_size as usize;
        let fields = |txid| Meta { page_size, root: 2, freelist: NO_FREELIST, pages: 3, txid };
        let mut root = leaf(2, &[inline_bucket(b"a", &[pair(b"b", b"c")])]);
        root.resize(size, 0);
        let mut bytes = [meta(0, fields(2)), meta(1, fields(1)), root].concat();
        assert_eq!(bytes.len(), 3 * size);
        assert_eq!(probe_all_cuts(&bytes).faults(), []);
        bytes[16] ^= 1;
        let result = probe_all_cuts(&bytes);
        assert_eq!(codes(&result), ["bbolt/meta-copy"], "pages of {page_size}");
        assert!(facts(&result).contains(&("keys", "1")));
    }
}

#[test]
fn other_files_have_no_valid_meta_page() {
    let swapped: Vec<u8> = sample().chunks(4).flat_map(|word| word.iter().rev().copied().collect::<Vec<_>>()).collect();
    let fields = |page_size| Meta { page_size, root: 3, freelist: 2, pages: 9, txid: 1 };
    for (content, message) in [
        (Vec::new(), "truncated after 0 bytes"),
        (sample()[..79].to_vec(), "truncated after 79 bytes"),
        (vec![0; 40_000], "zeros"),
        (b"PK\x03\x04".repeat(3000), "magic number is 0x04034b50"),
        (swapped, "big-endian"),
        ([meta(0, fields(1)), meta(1, fields(1)), vec![0; 9999]].concat(), "page size of 1 bytes"),
        ([meta(0, fields(1 << 31)), vec![0; 9999]].concat(), "page size of 2147483648 bytes"),
        ([meta(0, fields(3000)), meta(1, fields(3000)), vec![0; 9999]].concat(), "page size of 3000 bytes"),
    ] {
        let result = probe_all_cuts(&content);
        assert_eq!(codes(&result), ["bbolt/meta"], "{message}");
        assert!(result.faults()[0].message.contains(message), "{:?}", result.faults());
        assert_eq!(result.facts(), []);
    }
}

#[test]
fn truncation_is_the_only_fault_of_a_truncated_file() {
    for bytes in [sample(), std::fs::read(root().join("tests/data/parts/etcd.backup.db")).unwrap()] {
        let pages = bytes.len() / PAGE;
        for page in 0..pages {
            for more in [0, 1, 100, PAGE - 1] {
                let result = probe_once(&bytes[..page * PAGE + more], &Limits::default());
                let expected = if (page, more) < (0, 80) { "bbolt/meta" } else { "bbolt/truncated" };
                assert_eq!(codes(&result), [expected], "{page} pages and {more} bytes: {:?}", result.faults());
            }
        }
        assert_eq!(probe_once(&bytes, &Limits::default()).faults(), []);
    }
}

/// One bit of a header, an element table or the freelist.
#[test]
fn flipped_bits_in_the_page_structure_are_found() {
    let good = sample();
    let structure = [(0, 80), (1, 80), (2, 16 + 16), (3, 16 + 32), (4, 16 + 32), (5, 16 + 32), (6, 16 + 32)];
    let mut missed = Vec::new();
    for (page, length) in structure {
        for bit in 0..length * 8 {
            let mut bytes = good.clone();
            bytes[page * PAGE + bit / 8] ^= 1 << (bit % 8);
            let result = probe_once(&bytes, &Limits::default());
            if result.faults().is_empty() {
                missed.push((page, bit / 8, bit % 8));
            }
        }
    }
    // Not found: the sizes of a page's last key and value, as long as they still fit into the page.
    let last_sizes = |(page, byte, _): &(usize, usize, usize)| match page {
        3 | 5 | 6 => (40..48).contains(byte),
        4 => (36..40).contains(byte),
        _ => false,
    };
    let others: Vec<_> = missed.iter().filter(|place| !last_sizes(place)).collect();
    assert!(others.is_empty(), "(page, byte, bit): {others:?}");
}

/// A change to the pages of [`sample`], and the code and message that it must cause.
type Case = (&'static str, fn(&mut Vec<Vec<u8>>), &'static str, &'static str);

const CASES: &[Case] = &[
    (
        "a branch below itself",
        |p| p[2] = branch(4, &[(b"k0", 4), (b"k2", 6)]),
        "bbolt/tree",
        "page 4 is already in use",
    ),
    (
        "a branch above itself",
        |p| p[2] = branch(4, &[(b"k0", 3), (b"k2", 6)]),
        "bbolt/tree",
        "page 3 is already in use",
    ),
    ("one leaf twice", |p| p[2] = branch(4, &[(b"k0", 5), (b"k2", 5)]), "bbolt/tree", "page 5 is already in use"),
    ("a meta page as child", |p| p[2] = branch(4, &[(b"k0", 1)]), "bbolt/tree", "page 4 refers to page 1"),
    ("the freelist as child", |p| p[2] = branch(4, &[(b"k0", 2)]), "bbolt/tree", "which is a freelist page"),
    (
        "zeros as child",
        |p| p[2] = branch(4, &[(b"k0", 5), (b"k2", 8)]),
        "bbolt/tree",
        "page 8, whose header has a different page number",
    ),
    (
        "a child past the end",
        |p| p[2] = branch(4, &[(b"k0", 9)]),
        "bbolt/tree",
        "refers to page 9, outside the data pages 2 to 8",
    ),
    ("a child far past the end", |p| p[2] = branch(4, &[(b"k0", u64::MAX)]), "bbolt/tree", "page 4 refers to page"),
    (
        "a free page as child",
        |p| p[2] = branch(4, &[(b"k0", 5), (b"k2", 7)]),
        "bbolt/tree",
        "leaf page 7: key of element 1",
    ),
    (
        "leaves in the wrong order",
        |p| p[2] = branch(4, &[(b"k0", 6), (b"k2", 5)]),
        "bbolt/tree",
        "page 6: its first key is not the one in branch page 4",
    ),
    (
        "overlapping leaves",
        |p| p[3] = leaf(5, &[pair(b"k0", b""), pair(b"k3", b"")]),
        "bbolt/tree",
        "page 6: keys do not follow",
    ),
    ("a branch without children", |p| p[2] = branch(4, &[]), "bbolt/tree", "branch page 4: no elements"),
    ("a bucket on a free page", |p| p[1] = leaf(3, &[bucket(b"tree", 7)]), "bbolt/tree", "page 7"),
    (
        "two buckets on one page",
        |p| p[1] = leaf(3, &[bucket(b"a", 4), bucket(b"b", 4)]),
        "bbolt/tree",
        "page 4 is already in use",
    ),
    (
        "a bucket of 8 bytes",
        |p| p[1] = leaf(3, &[raw_bucket(&[0; 8])]),
        "bbolt/tree",
        "bucket in element 0 is too short",
    ),
    ("an inline bucket without a page", |p| p[1] = leaf(3, &[raw_bucket(&[0; 16])]), "bbolt/tree", "too short"),
    (
        "an inline bucket that is a branch",
        |p| p[1] = leaf(3, &[inline_page(1, 0, 0)]),
        "bbolt/tree",
        "inline bucket in element 0 is damaged",
    ),
    (
        "an inline bucket with an overflow page",
        |p| p[1] = leaf(3, &[inline_page(2, 0, 1)]),
        "bbolt/tree",
        "inline bucket in element 0 is damaged",
    ),
    (
        "an inline bucket of 65,535 keys",
        |p| p[1] = leaf(3, &[inline_page(2, 65_535, 0)]),
        "bbolt/tree",
        "inline bucket in element 0 is damaged",
    ),
    (
        "a key in the root that is not a bucket",
        |p| p[1] = leaf(3, &[pair(b"a", b""), bucket(b"tree", 4)]),
        "bbolt/tree",
        "page 3: the root holds a key that is not a bucket",
    ),
    (
        "an inline bucket longer than its page",
        |p| p[1] = leaf(3, &[inline_page(2, 0, 0)]),
        "bbolt/tree",
        "inline bucket in element 0 is damaged",
    ),
    ("a leaf with a count of 0", |p| p[3][10] = 0, "bbolt/tree", "no elements, but"),
    (
        "a bucket in an inline bucket",
        |p| p[1] = leaf(3, &[inline_bucket(b"a", &[bucket(b"b", 4)])]),
        "bbolt/tree",
        "inline bucket in element 0 is damaged",
    ),
    (
        "unsorted keys in an inline bucket",
        |p| p[1] = leaf(3, &[inline_bucket(b"a", &[pair(b"b", b""), pair(b"a", b"")])]),
        "bbolt/tree",
        "inline bucket in element 0 is damaged",
    ),
    (
        "unsorted keys",
        |p| p[3] = leaf(5, &[pair(b"k1", b""), pair(b"k0", b"")]),
        "bbolt/tree",
        "leaf page 5: key of element 1",
    ),
    ("a duplicate key", |p| p[3] = leaf(5, &[pair(b"k0", b"1"), pair(b"k0", b"2")]), "bbolt/tree", "key of element 1"),
    ("65,535 elements", |p| p[3][10..12].fill(0xFF), "bbolt/tree", "more elements than fit"),
    (
        "a page that claims all later pages",
        |p| p[3][12..16].fill(0xFF),
        "bbolt/tree",
        "overflow pages extend past the last page",
    ),
    ("a value past the page", |p| p[3][46] = 1, "bbolt/tree", "element 1 extends past the end"),
    ("a key of four gigabytes", |p| p[3][40..44].fill(0xFF), "bbolt/tree", "element 1 extends past the end"),
    ("overlapping elements", |p| p[3][36] ^= 1, "bbolt/tree", "element 1 does not start"),
    ("an element with invalid flags", |p| p[3][16] = 2, "bbolt/tree", "element 0 has invalid flags"),
    ("a page with invalid flags", |p| p[3][8] = 3, "bbolt/tree", "page 5, whose header has invalid flags"),
    (
        "another page's number",
        |p| p[3][0] = 6,
        "bbolt/tree",
        "page 4 refers to page 5, whose header has a different page number",
    ),
    ("zeros instead of the freelist", |p| p[0] = vec![0; PAGE], "bbolt/freelist", "not a freelist page"),
    (
        "a used page on the freelist",
        |p| p[0] = freelist(2, &[6, 7, 8]),
        "bbolt/freelist",
        "page 6 is on the freelist, but in use",
    ),
    (
        "the freelist on itself",
        |p| p[0] = freelist(2, &[2, 7, 8]),
        "bbolt/freelist",
        "page 2 is on the freelist, but in use",
    ),
    ("a duplicate page on the freelist", |p| p[0] = freelist(2, &[7, 7, 8]), "bbolt/freelist", "lists page 7 twice"),
    ("an unsorted freelist", |p| p[0] = freelist(2, &[8, 7]), "bbolt/freelist", "page 7 is out of order"),
    ("a free page past the end", |p| p[0] = freelist(2, &[7, 8, 9]), "bbolt/freelist", "lists page 9"),
    ("a free meta page", |p| p[0] = freelist(2, &[1, 7, 8]), "bbolt/freelist", "lists page 1"),
    ("254 free pages, but two numbers", |p| p[0][10] = 0xFE, "bbolt/freelist", "lists page 0"),
    ("65,534 free pages", |p| p[0][10..12].copy_from_slice(&[0xFE, 0xFF]), "bbolt/freelist", "65534 pages"),
    ("2^40 free pages", |p| huge_freelist(&mut p[0], 1 << 40), "bbolt/freelist", "1099511627776 pages"),
    ("2^64 - 1 free pages", |p| huge_freelist(&mut p[0], u64::MAX), "bbolt/freelist", "18446744073709551615 pages"),
    ("a freelist over used pages", |p| p[0][12] = 1, "bbolt/freelist", "overlaps page 3, which is in use"),
    (
        "a freelist over everything",
        |p| p[0][12..16].fill(0xFF),
        "bbolt/freelist",
        "overflow pages extend past the last page",
    ),
    ("a lost page", |p| p[0] = freelist(2, &[7]), "bbolt/lost-pages", "page 8 is neither in use nor free"),
    ("two lost pages", |p| p[0] = freelist(2, &[]), "bbolt/lost-pages", "page 7 and 1 more are"),
];

/// A bucket with this value.
fn raw_bucket(value: &[u8]) -> veritar_testkit::bbolt::Element {
    veritar_testkit::bbolt::Element { key: b"bucket".to_vec(), value: value.to_vec(), is_bucket: true }
}

fn inline_page(flags: u16, count: u16, overflow: u32) -> veritar_testkit::bbolt::Element {
    raw_bucket(&[vec![0; 16], header(0, flags, count, overflow), vec![0; 64]].concat())
}

fn huge_freelist(page: &mut [u8], count: u64) {
    page[10..12].fill(0xFF);
    page[16..24].copy_from_slice(&count.to_le_bytes());
}

#[test]
fn invalid_structures_are_reported() {
    for (name, change, code, message) in CASES {
        let mut pages = sample_pages();
        change(&mut pages);
        assert!(pages.iter().all(|page| page.len() == PAGE), "{name}");
        let result = probe_all_cuts(&database(3, 2, &pages));
        let found = result.faults().iter().find(|fault| fault.code.id == *code);
        let found = found.unwrap_or_else(|| panic!("{name}: {:?}", result.faults()));
        assert!(found.message.contains(message), "{name}: {:?}", result.faults());
        // Pages below a damaged one are not reported as lost.
        let lost = result.faults().iter().any(|fault| fault.code.id == "bbolt/lost-pages");
        assert_eq!(lost, *code == "bbolt/lost-pages", "{name}: {:?}", result.faults());
    }
}

#[test]
fn meta_pages_with_invalid_references() {
    let fields = |root, freelist, pages| Meta { page_size: PAGE as u32, root, freelist, pages, txid: 1 };
    for (name, fields, code, message) in [
        ("no root", fields(0, 2, 9), "bbolt/tree", "meta page refers to page 0"),
        ("a root past the end", fields(9, 2, 9), "bbolt/tree", "meta page refers to page 9"),
        ("the freelist as root", fields(2, 2, 9), "bbolt/tree", "which is a freelist page"),
        ("a freelist past the end", fields(3, 9, 9), "bbolt/freelist", "puts the freelist on page 9"),
        ("the root as freelist", fields(3, 3, 9), "bbolt/freelist", "not a freelist page"),
        ("no pages", fields(3, 2, 0), "bbolt/tree", "meta page refers to page 3"),
        ("all pages", fields(3, 2, u64::MAX), "bbolt/truncated", "9 of 18446744073709551615 pages"),
    ] {
        let result = probe_all_cuts(&[meta(0, fields), meta(1, fields), sample_pages().concat()].concat());
        let found = result.faults().iter().find(|fault| fault.code.id == code);
        assert!(found.is_some_and(|fault| fault.message.contains(message)), "{name}: {:?}", result.faults());
    }
}

/// A freelist of more pages than its header can count.
#[test]
fn freelist_with_its_count_in_the_list() {
    let size = 512;
    let pages = 70_000_u64;
    let count = pages - 3;
    let span = (24 + 8 * count).div_ceil(size);
    let fields = |txid| Meta { page_size: 512, root: 2, freelist: 3, pages: 3 + span + count, txid };
    let mut root = leaf(2, &[inline_bucket(b"a", &[])]);
    root.truncate(512);
    let mut list = freelist(3, &(3 + span..3 + span + count).collect::<Vec<_>>());
    list.resize(usize::try_from(span * size).unwrap(), 0);
    list[12..16].copy_from_slice(&u32::try_from(span - 1).unwrap().to_le_bytes());
    let mut bytes = [meta(0, fields(2)), meta(1, fields(1)), root, list].concat();
    bytes.resize(usize::try_from((3 + span + count) * size).unwrap(), 0);
    let result = probe_once(&bytes, &Limits::default());
    assert_eq!(result.faults(), []);
    assert!(facts(&result).contains(&("free-pages", "69997")), "{:?}", result.facts());
    // The limit applies to pages and to the freelist.
    let limits = |pages| {
        let mut limits = Limits::default();
        limits.set("bbolt-pages", pages).unwrap();
        limits
    };
    assert_eq!(codes(&probe_once(&bytes, &limits(80_000))), [""; 0]);
    assert_eq!(codes(&probe_once(&bytes, &limits(60_000))), ["limit/reached", "limit/reached"]);
    assert_eq!(codes(&probe_once(&bytes, &limits(0))), ["limit/reached"]);
}

/// A leaf whose value holds further leaves, each of which claims all later pages as overflow pages.
#[test]
fn overlapping_pages_are_parsed_up_to_a_limit() {
    let inner = |id: u64| {
        let mut page = leaf(id, &[pair(b"a", &[0; 2000]), pair(b"b", b"")]);
        // The second key is in the last page.
        page[28..32].copy_from_slice(&u32::try_from((9 - id) * PAGE as u64).unwrap().to_le_bytes());
        let position = 16 + (9 - id) * PAGE as u64 + 1;
        page[36..40].copy_from_slice(&u32::try_from(position).unwrap().to_le_bytes());
        page[12] = u8::try_from(10 - id).unwrap();
        page
    };
    let value: Vec<u8> = (5..10).flat_map(inner).collect();
    // Everything before the value fills the first page.
    let first = [pair(b"a", &[7; PAGE - 16 - 48 - 2]), pair(b"b", &value), pair(b"c", &[1; 5000])];
    let pages = [freelist(2, &[]), leaf(3, &[bucket(b"t", 4)]), leaf(4, &first)];
    let bytes = database(3, 2, &pages);
    assert_eq!(&bytes[5 * PAGE..5 * PAGE + 8], &5_u64.to_le_bytes());
    assert_eq!(probe_all_cuts(&bytes).faults(), []);
    let check = |overlaps| {
        let mut limits = Limits::default();
        limits.set("bbolt-overlaps", overlaps).unwrap();
        probe_once(&bytes, &limits)
    };
    assert_eq!(codes(&check(5)), [""; 0]);
    for overlaps in [0, 1, 4] {
        let result = check(overlaps);
        assert_eq!(codes(&result), ["limit/reached"], "{overlaps}");
        assert!(result.faults()[0].message.contains("--limit bbolt-overlaps"), "{:?}", result.faults());
    }
}

/// Every page claims all later pages as overflow pages, and the maximum number of elements.
#[test]
fn false_overflow_claims_cost_linear_time() {
    let pages = 4096_u64;
    let fields = Meta { page_size: PAGE as u32, root: 2, freelist: NO_FREELIST, pages, txid: 1 };
    let mut bytes = [meta(0, fields), meta(1, fields)].concat();
    for id in 2..pages {
        let mut page = header(id, 1 + (id % 2) as u16, 65_535, u32::try_from(pages - id - 1).unwrap());
        page.resize(PAGE, 0x11);
        bytes.extend(page);
    }
    let started = std::time::Instant::now();
    let result = probe_once(&bytes, &Limits::default());
    assert_eq!(codes(&result), ["limit/reached"], "{:?}", result.faults());
    assert!(started.elapsed().as_secs() < 20, "{:?}", started.elapsed());
}
