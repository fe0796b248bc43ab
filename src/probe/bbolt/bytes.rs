//! Reduces keys to prefixes and hashes, so that they can be compared without being kept in memory.

/// The first eight bytes of a key, padded with zeros, as a number that sorts like the key.
pub(super) fn key_prefix(key: &[u8]) -> u64 {
    let mut padded = [0; 8];
    for (to, from) in padded.iter_mut().zip(key) {
        *to = *from;
    }
    u64::from_be_bytes(padded)
}

/// 32-bit FNV-1a, to compare keys without keeping them.
pub(super) fn key_hash(key: &[u8]) -> u32 {
    key.iter().fold(0x811C_9DC5, |hash, byte| (hash ^ u32::from(*byte)).wrapping_mul(0x0100_0193))
}

/// Computes 64-bit FNV-1a, which is also the checksum of bbolt's meta pages.
pub(crate) fn fnv1a<'a>(bytes: impl IntoIterator<Item = &'a u8>) -> u64 {
    let hash = |hash: u64, byte: &u8| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01B3);
    bytes.into_iter().fold(0xCBF2_9CE4_8422_2325, hash)
}

#[cfg(test)]
mod tests {
    use super::{fnv1a, key_prefix};

    #[test]
    fn fnv1a_matches_published_vectors() {
        assert_eq!(fnv1a(b""), 0xCBF2_9CE4_8422_2325);
        assert_eq!(fnv1a(b"a"), 0xAF63_DC4C_8601_EC8C);
        assert_eq!(fnv1a(b"foobar"), 0x8594_4171_F739_67E8);
    }

    #[test]
    fn prefixes_sort_like_keys() {
        let keys: [&[u8]; 7] = [b"", b"\0", b"a", b"a\0b", b"ab", b"abcdefgh", b"abcdefgi"];
        assert!(keys.windows(2).all(|pair| key_prefix(pair[0]) <= key_prefix(pair[1])));
        let prefixes = (key_prefix(b"ab"), key_prefix(b"\0\0\0\0\0\0\x01\x02_"));
        assert_eq!(prefixes, (0x6162_0000_0000_0000, 0x102));
    }
}
