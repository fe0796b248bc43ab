//! Computes how a change of one byte affects a CRC-32.
//!
//! All values are polynomials over GF(2), with x⁰ in the highest bit. CRC-32 is linear, so flipping a bit changes the
//! CRC by a value that depends only on the distance of the bit from the end of the data. The *weight* of a byte is that
//! value for its highest bit.

/// The weight of the last byte of the data. It is x³² modulo the generator polynomial.
pub(super) const LAST_BYTE: u32 = 0xEDB8_8320;

/// The usual lookup table, which advances a CRC by one byte.
const TABLE: [u32; 256] = {
    let mut table = [0; 256];
    let mut byte = 0;
    while byte < 256 {
        let mut value = byte as u32;
        let mut bit = 0;
        while bit < 8 {
            value = if value & 1 == 1 { (value >> 1) ^ LAST_BYTE } else { value >> 1 };
            bit += 1;
        }
        table[byte] = value;
        byte += 1;
    }
    table
};

/// Given the weight of a byte, returns the weight of the byte before it.
#[inline]
pub(super) fn one_byte_earlier(weight: u32) -> u32 {
    (weight >> 8) ^ TABLE[(weight & 0xFF) as usize]
}

/// Returns the CRC after appending `bytes` to data whose CRC is `crc`.
pub(super) fn extended(crc: u32, bytes: impl Iterator<Item = u8>) -> u32 {
    !bytes.fold(!crc, |crc, byte| one_byte_earlier(crc ^ u32::from(byte)))
}

/// Returns the change of the CRC when the bits that are set in `change` are flipped in a byte with this weight.
#[inline]
pub(super) fn effect(change: u8, weight: u32) -> u32 {
    // This is a carry-less multiplication without branches. The table then reduces the product to 32 bits.
    let mut product = 0;
    for bit in 0..8_u32 {
        let mask = u64::from((change >> bit) & 1).wrapping_neg();
        product ^= (u64::from(weight) << (bit + 1)) & mask;
    }
    (product >> 8) as u32 ^ TABLE[(product & 0xFF) as usize]
}

/// Inverts [`effect`]. Returns for each of the eight bits the weight that a byte must have so that flipping this bit
/// changes the CRC by `effect`.
pub(super) fn weights_for(effect: u32) -> [u32; 8] {
    let mut weights = [effect; 8];
    for bit in (0..7).rev() {
        let higher = weights[bit + 1];
        // Each lower bit needs the weight of the higher one divided by x.
        weights[bit] = if higher >> 31 == 1 { ((higher ^ LAST_BYTE) << 1) | 1 } else { higher << 1 };
    }
    weights
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn effects_are_those_on_the_crc_of_zlib() {
        let crc = |bytes: &[u8]| {
            let mut crc = flate2::Crc::new();
            crc.update(bytes);
            crc.sum()
        };
        // This is the standard check value of CRC-32, for the input "123456789".
        assert_eq!(extended(crc(b"1234"), b"56789".iter().copied()), 0xCBF4_3926);
        let weight = one_byte_earlier(one_byte_earlier(LAST_BYTE));
        assert_eq!(effect(b'7' ^ b'x', weight), crc(b"123456789") ^ crc(b"123456x89"));
        assert!((0..8).all(|bit| weights_for(effect(1 << bit, weight))[bit] == weight));
    }
}
