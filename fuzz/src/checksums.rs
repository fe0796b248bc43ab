//! Checksum lists, both as members of an archive and as sidecar files.

use std::path::PathBuf;

use veritar_core::{ChecksumAlgorithm, ChecksumLine, Entry, EntryKind, ListReader, normalized};
use veritar_report::ListingFormat;
use veritar_testkit::products::databases;
use veritar_verify::{ChecksumList, ChecksumScope, Digests, Record};

use crate::listings::listing_of;
use crate::prober::Prober;
use crate::seeds::{self, Seeds};

/// The last byte of the input selects one of these paths, which decide how the probe reads a list.
const PATHS: [&str; 5] =
    ["backup_manifest", "SHA256SUMS", "site.tar.sha256", "bag/manifest-sha256.txt", "var/lib/dpkg/info/a.md5sums"];

/// This many bytes at the end of the input also serve as the name of a member.
const NAME_BYTES: usize = 60;

const DIGEST: [u8; 32] = [7; 32];

/// Reads a list in pieces of any size, which must give the same result. The lists that `veritar list` writes must be
/// readable, whatever the name of the member.
pub(crate) fn checksum_lists(data: &[u8]) {
    let Some((selector, list)) = data.split_last() else { return };
    let path = PATHS[usize::from(*selector) % PATHS.len()];
    Prober::named("checksums", path.as_bytes()).run_in_any_split(list);
    check_sidecar(list);
    check_written_lists(&list[list.len().saturating_sub(NAME_BYTES)..]);
}

pub(crate) fn seeds() -> Seeds {
    let manifests = seeds::generated(databases::postgres_data(), &["backup_manifest"]);
    let manifests: Seeds = manifests.into_iter().map(|(_, content)| content).collect();
    let lists = seeds::own("checksum_lists");
    [seeds::with_endings(&manifests, &[[0]]), seeds::with_endings(&lists, &[[1], [2], [3], [4]])].concat()
}

/// A list for a whole directory needs the closest match of names, so its digests must apply in every other scope too.
fn check_sidecar(file: &[u8]) {
    let list = ChecksumList::parse(file);
    let paths = [PathBuf::from("/srv/backups/site.tar")];
    let closest = Record::from_checksums("SHA256SUMS", &list, &paths, ChecksumScope::Directory);
    for scope in [ChecksumScope::RenamedDirectory, ChecksumScope::Archive, ChecksumScope::Given] {
        let record = Record::from_checksums("SHA256SUMS", &list, &paths, scope);
        assert!(closest.digests().is_empty() || closest.digests() == record.digests());
    }
}

fn check_written_lists(name: &[u8]) {
    let entry = Entry::new(name, EntryKind::File);
    let digests = Digests { sha256: Some(DIGEST), ..Digests::default() };
    let sums = listing_of(ListingFormat::Sha256sum, &entry, digests);
    // A member that would not be extracted only gets a comment.
    if sums.starts_with(b"#") {
        return;
    }

    let mtree = listing_of(ListingFormat::Mtree, &entry, digests);
    let result = Prober::named("checksums", b"mtree").run(&[mtree.as_slice()]);
    let has_one_file = result.facts().iter().any(|(fact, value)| fact == "files" && value == "1");
    assert!(has_one_file && result.faults().is_empty(), "{}", mtree.escape_ascii());

    let mut lines = Vec::new();
    ListReader::read_bytes(&sums, &mut |line| lines.push(line.parsed));
    let Some(ChecksumLine::File(file)) = lines.first() else { panic!("{}", sums.escape_ascii()) };
    assert_eq!(file.digest, Some((ChecksumAlgorithm::Sha256, DIGEST.to_vec())));
    // The reader removes quotes around a name, because some programs add them.
    if !normalized(name).starts_with(b"\"") {
        assert_eq!(normalized(&file.name), normalized(name));
    }
}
