//! The arithmetic of CRC-32: values are polynomials, with x⁰ in the highest bit.

/// x³² modulo the generator: how the CRC changes if the highest bit of the last byte does.
pub(super) const LAST_BYTE: u32 = 0xEDB8_8320;

const TABLE: [u32; 256] = {
    let (mut table, mut byte) = ([0; 256], 0);
    while byte < 256 {
        let (mut value, mut bit) = (byte as u32, 0);
        while bit < 8 {
            value = value >> 1 ^ if value & 1 == 1 { LAST_BYTE } else { 0 };
            bit += 1;
        }
        table[byte] = value;
        byte += 1;
    }
    table
};

/// The weight of the byte before one with this weight.
#[inline]
pub(super) fn one_byte_earlier(weight: u32) -> u32 {
    weight >> 8 ^ TABLE[(weight & 0xFF) as usize]
}

/// The CRC of what `crc` covers, and then `bytes`.
pub(super) fn extended(crc: u32, bytes: impl Iterator<Item = u8>) -> u32 {
    !bytes.fold(!crc, |crc, byte| one_byte_earlier(crc ^ u32::from(byte)))
}

/// How the CRC changes if the bits in `change` flip in a byte with this weight.
#[inline]
pub(super) fn effect(change: u8, weight: u32) -> u32 {
    let term = |bit: u32| u64::from(weight) << (bit + 1) & u64::from(change >> bit & 1).wrapping_neg();
    let product = (0..8).fold(0, |sum, bit| sum ^ term(bit));
    (product >> 8) as u32 ^ TABLE[(product & 0xFF) as usize]
}

/// For each bit of a byte, the weight at which flipping it has this effect.
pub(super) fn weights_for(effect: u32) -> [u32; 8] {
    let mut weights = [effect; 8];
    for bit in (0..7).rev() {
        let higher = weights[bit + 1];
        weights[bit] = if higher >> 31 == 1 { (higher ^ LAST_BYTE) << 1 | 1 } else { higher << 1 };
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
        // The check value in the catalogue of CRCs.
        assert_eq!(extended(crc(b"1234"), b"56789".iter().copied()), 0xCBF4_3926);
        let weight = one_byte_earlier(one_byte_earlier(LAST_BYTE));
        assert_eq!(effect(b'7' ^ b'x', weight), crc(b"123456789") ^ crc(b"123456x89"));
        assert!((0..8).all(|bit| weights_for(effect(1 << bit, weight))[bit] == weight));
    }
}
