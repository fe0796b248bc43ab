//! Computes CRC-32C, which PostgreSQL and etcd use. A checksum is a plain `u32`, and the checksum of empty input is 0.

use crc_fast::{CrcAlgorithm, Digest, checksum_combine, crc32_iscsi};

pub(crate) fn checksum(bytes: &[u8]) -> u32 {
    crc32_iscsi(bytes)
}

/// Extends the checksum `before`, which covers the preceding data, with `bytes`.
pub(crate) fn append(before: u32, bytes: &[u8]) -> u32 {
    if before == 0 {
        return checksum(bytes);
    }
    // A finished CRC is the inverted internal state, so inverting it again resumes the computation.
    let mut digest = Digest::new_with_init_state(CrcAlgorithm::Crc32Iscsi, u64::from(!before));
    digest.update(bytes);
    narrow(digest.finalize())
}

/// The checksum of two pieces together, from their checksums and the length of the second piece.
pub(crate) fn combine(first: u32, second: u32, second_bytes: u64) -> u32 {
    if second_bytes == 0 {
        return first;
    }
    narrow(checksum_combine(CrcAlgorithm::Crc32Iscsi, first.into(), second.into(), second_bytes))
}

/// crc-fast returns checksums of all widths as `u64`.
fn narrow(checksum: u64) -> u32 {
    u32::try_from(checksum).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pieces_have_the_checksum_of_the_whole() {
        // This is the check value in the catalogue of CRC algorithms.
        assert_eq!(checksum(b"123456789"), 0xE306_9283);

        let bytes: Vec<u8> = (0..=250).cycle().take(5000).collect();
        for length in [0, 1, 9, 256, 4999, 5000] {
            let (first, second) = bytes.split_at(length);
            assert_eq!(append(append(0, first), second), checksum(&bytes), "{length}");
            let second_bytes = veritar_core::to_u64(second.len());
            assert_eq!(combine(checksum(first), checksum(second), second_bytes), checksum(&bytes), "{length}");
        }
    }
}
