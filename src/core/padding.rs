//! Tells padding from zeros that have replaced data.

/// Programs write records in multiples of this size.
const BLOCK_BYTES: u64 = 512;

/// The largest record that is taken for granted. `tar -b 2048` and `dd bs=1M conv=sync` write it.
pub const MAX_RECORD_BYTES: u64 = 1 << 20;

/// Whether a run of `zeros` that ends at the offset `end` fills up a record, as on a tape.
///
/// Other long runs of zeros are probably what a crash or a full disk left in place of data.
#[must_use]
pub fn is_record_padding(end: u64, zeros: u64) -> bool {
    let record_sizes = (1..=MAX_RECORD_BYTES / BLOCK_BYTES).map(|blocks| blocks * BLOCK_BYTES);
    end.is_multiple_of(BLOCK_BYTES) && record_sizes.filter(|size| zeros < *size).any(|size| end.is_multiple_of(size))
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
}
