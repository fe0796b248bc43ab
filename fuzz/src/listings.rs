//! The directory listings in incremental archives of GNU tar, and the listings of `veritar list --format jsonl`.

use std::ops::ControlFlow;

use veritar_archive::tar::Dumpdir;
use veritar_core::Entry;
use veritar_history::{Listing, ListingReader};
use veritar_report::{ListedMemberResult, ListingColumns, ListingFormat};
use veritar_verify::{Digests, read_jsonl};

use crate::pieces::slices;
use crate::seeds::{self, Seeds};

/// The listings of released versions are shortened to this many lines, because their lines are much alike.
const SEED_LINES: usize = 3;

/// Reads the input as both kinds of listing.
pub(crate) fn listings(data: &[u8]) {
    check_directory_listing(data);

    // Most inputs are invalid from some line on. The members before that line are still checked.
    let _ = read_jsonl(data, |entry, digests| {
        check_listed_again(entry, digests);
        ControlFlow::Continue(())
    });
}

pub(crate) fn seeds() -> Seeds {
    let mut all = seeds::own("listings");
    for listing in seeds::released(&[".jsonl"]) {
        let lines: Vec<&[u8]> = listing.split_inclusive(|byte| *byte == b'\n').take(SEED_LINES).collect();
        all.push(lines.concat());
    }
    all.push(b"{\"archive_file\":{\"source\":\"a.tar\"}}\n\n{\"finding\":{\"code\":\"tar/padding\"}}\n".to_vec());
    all.push(b"Ya.txt\0Nb.txt\0Ddocs\0\0".to_vec());
    all.push(b"Xsite\0Rold\0T\0R\0Tnew\0Rnew\0Tdata\0Nb.txt\0\0".to_vec());
    all
}

/// Writes a listing with one member.
pub(crate) fn listing_of(format: ListingFormat, entry: &Entry<'_>, digests: Digests) -> Vec<u8> {
    let mut writer = format.writer(ListingColumns::default());
    let line = writer.line(entry);
    let result = ListedMemberResult { digests: Some(digests), ..ListedMemberResult::default() };

    let mut listing: Vec<u8> = Vec::new();
    writer.begin(&mut listing).expect("memory can be written");
    writer.write(&mut listing, &line, &result).expect("memory can be written");
    listing
}

/// A member must be the same after it was written to a listing and read again.
fn check_listed_again(entry: &Entry<'_>, digests: Digests) {
    let listing = listing_of(ListingFormat::Jsonl, entry, digests);
    let mut members = Vec::new();
    let result = read_jsonl(listing.as_slice(), |again, digests_again| {
        members.push((format!("{again:?}"), digests_again));
        ControlFlow::Continue(())
    });
    result.expect("veritar reads its own listing");
    assert_eq!(members, [(format!("{entry:?}"), digests)]);
}

/// The results of both readers of a directory listing.
#[derive(Debug, PartialEq)]
struct Directory {
    counts: Dumpdir,
    summary: Listing,
    /// The paths that the unchanged files had in the previous archive.
    earlier_paths: Vec<Vec<u8>>,
}

fn check_directory_listing(listing: &[u8]) {
    let directory = read_directory(&[listing]);
    for pieces in slices(listing) {
        assert_eq!(directory, read_directory(&pieces));
    }

    let Directory { counts, summary, .. } = directory;
    if counts.malformed == 0 && counts.is_complete() {
        assert_eq!((counts.archived, counts.unchanged), (summary.archived, summary.unchanged));
    }
    // No file is missing after an archive that lists the same files, and all are missing after one that lists none.
    assert_eq!(summary.unknown_to(&summary), 0);
    assert_eq!(summary.unknown_to(&ListingReader::default().finish()), summary.unchanged);
}

fn read_directory(pieces: &[&[u8]]) -> Directory {
    let mut counts = Dumpdir::default();
    let mut reader = ListingReader::default();
    let mut earlier_paths = Vec::new();
    for piece in pieces {
        counts.feed(piece);
        reader.feed(b"data", piece, |reader, name| {
            earlier_paths.push(reader.earlier_path(&[b"data/".as_slice(), name].concat()));
        });
    }
    Directory { counts, summary: reader.finish(), earlier_paths }
}
