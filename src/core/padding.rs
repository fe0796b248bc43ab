//! Distinguishes padding from zeros that have replaced data.
//!
//! Tape programs write in *records* of a fixed size, and fill the last record with zeros.

/// Programs write records in multiples of this size.
const BLOCK_BYTES: u64 = 512;

/// The largest record size that is considered normal. `tar -b 2048` and `dd bs=1M conv=sync` use it.
pub const MAX_RECORD_BYTES: u64 = 1 << 20;

/// Whether a run of `zeros` that ends at the offset `end` can be the padding of a record of any size.
///
/// Other long runs of zeros are probably what a crash or a full disk left in place of data.
#[must_use]
pub fn is_record_padding(end: u64, zeros: u64) -> bool {
    if !end.is_multiple_of(BLOCK_BYTES) {
        return false;
    }
    let mut record_sizes = (1..=MAX_RECORD_BYTES / BLOCK_BYTES).map(|blocks| blocks * BLOCK_BYTES);
    record_sizes.any(|size| zeros < size && end.is_multiple_of(size))
}

/// Like [`is_record_padding`], but only for the usual record sizes: powers of two, and the default of tar.
///
/// Use this between two parts of one file, where padding is rare. If all 2,048 record sizes were accepted there, one of
/// them would too often fit by chance.
#[must_use]
pub fn is_usual_record_padding(end: u64, zeros: u64) -> bool {
    const TAR_RECORD_BYTES: u64 = 10_240;

    let powers_of_two = (BLOCK_BYTES.ilog2()..=MAX_RECORD_BYTES.ilog2()).map(|exponent| 2_u64.pow(exponent));
    powers_of_two.chain([TAR_RECORD_BYTES]).any(|size| zeros < size && end.is_multiple_of(size))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn zeros_that_complete_a_record_are_padding() {
        for record in [512, 10_240, 64_512, 1 << 20] {
            for data in [1_u64, 511, 700, 123_457, 5_000_001] {
                let end = data.next_multiple_of(record);
                assert!(is_record_padding(end, end - data), "{data} bytes in records of {record}");
                assert!(!is_record_padding(end + 4, end + 4 - data));
            }
        }
        assert!(!is_record_padding(4 << 20, 2 << 20));
    }

    #[test]
    fn an_unusual_record_size_does_not_explain_zeros_between_parts() {
        assert!(is_record_padding(17 * 512, 4_952) && !is_usual_record_padding(17 * 512, 4_952));
        assert!(is_usual_record_padding(8_192, 4_952) && is_usual_record_padding(10_240, 4_952));
    }
}
