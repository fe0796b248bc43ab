//! PAR2 files of any content never make veritar write more than the limit allows.

use std::io::Cursor;

use tempfile::TempDir;
use veritar_core::{ChecksumAlgorithm, Limits};
use veritar_io::{ArchivePath, ChecksumAlgorithms, ChecksumHasher};
use veritar_verify::Parity;

use crate::seeds::{self, Seeds};

const MAGIC: &[u8] = b"PAR2\0PKT";
const GROWTH_BYTES: u64 = 1 << 20;

thread_local! {
    /// All inputs share one directory, because creating it takes longer than most repairs.
    static PARENT: TempDir = tempfile::tempdir().expect("a temporary directory");
}

fn md5(bytes: &[u8]) -> Vec<u8> {
    let mut hasher = ChecksumHasher::new(ChecksumAlgorithms::default().with(ChecksumAlgorithm::Md5));
    hasher.update(bytes);
    hasher.finish_one()
}

fn packet_starts(data: &[u8]) -> Vec<usize> {
    (0..data.len()).filter(|start| data[*start..].starts_with(MAGIC)).collect()
}

/// Corrects the MD5 of each packet, so that changed packets are not simply skipped.
fn with_checksums(packets: &[u8]) -> Vec<u8> {
    let mut corrected = packets.to_vec();
    for start in packet_starts(packets) {
        let Some(length) = packets.get(start + 8..start + 16) else { continue };
        let end = start.saturating_add(u64::from_le_bytes(length.try_into().unwrap()) as usize);
        if let Some(hashed) = packets.get(start + 32..end) {
            corrected[start + 16..start + 32].copy_from_slice(&md5(hashed));
        }
    }
    corrected
}

/// Repairs an archive. The input is that archive, followed by its PAR2 packets. A copy of the archive is another file
/// that the set may cover.
pub(crate) fn par2(data: &[u8]) {
    let (archive, packets) = data.split_at(packet_starts(data).first().copied().unwrap_or(data.len()));
    // PAR2 files are also searched for in the directories above the archive.
    let directory = PARENT.with(|parent| parent.path().join("1/2/3"));
    std::fs::create_dir_all(&directory).expect("a temporary directory");
    for (name, content) in [("a.tar", archive), ("b.tar", archive), ("a.tar.par2", &with_checksums(packets))] {
        std::fs::write(directory.join(name), content).expect("a temporary file");
    }

    let Ok(Some(parity)) = Parity::for_archive(&ArchivePath::File(directory.join("a.tar"))) else { return };
    let mut limits = Limits::default();
    limits.par2_growth_bytes = GROWTH_BYTES;
    let mut out = Cursor::new(Vec::new());
    let result = parity.with_threads(1).with_limits(&limits).repair(archive, &mut out);

    let restored = out.into_inner();
    assert!(restored.len() as u64 <= data.len() as u64 + GROWTH_BYTES, "{} bytes were written", restored.len());
    if let Ok(assessment) = result {
        assert_eq!(restored.len() as u64, assessment.original_bytes);
        let digest = md5(&restored);
        assert!(with_checksums(packets).windows(16).any(|stated| stated == digest), "no packet has its MD5");
    }
}

pub(crate) fn seeds() -> Seeds {
    seeds::own("par2")
}
