//! Decodes SQLite's variable-length integers (varints). They are big-endian and have one to nine bytes. The top bit of
//! each of the first eight bytes says whether another byte follows.

/// Returns the varint at the start of `bytes` and its length, or `None` if it is truncated.
pub(super) fn varint(bytes: &[u8]) -> Option<(u64, usize)> {
    let mut value = 0_u64;
    for (length, byte) in (1..).zip(bytes.iter().take(8)) {
        value = value << 7 | u64::from(byte & 0x7F);
        if *byte < 0x80 {
            return Some((value, length));
        }
    }
    // The ninth byte has eight bits.
    bytes.get(8).map(|last| (value << 8 | u64::from(*last), 9))
}

#[cfg(test)]
mod tests {
    use super::varint;

    /// Examples for the rules in the description of the format.
    #[test]
    fn varints_have_seven_bits_in_each_byte_but_the_ninth() {
        assert_eq!(varint(&[0x7F, 0x80]), Some((0x7F, 1)));
        assert_eq!(varint(&[0x81, 0x00]), Some((0x80, 2)));
        assert_eq!(varint(&[0xFF; 9]), Some((u64::MAX, 9)));
        assert_eq!(varint(&[0xFF; 8]), None);
        assert_eq!(varint(&[]), None);
    }
}
