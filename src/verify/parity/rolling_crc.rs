//! The CRC-32 of a window that moves one byte at a time.
//!
//! A CRC is a polynomial over GF(2), here with x⁰ in the highest bit. Appending a byte multiplies it by x⁸, so a byte that leaves a window
//! of n bytes has been multiplied by x⁸ⁿ.

const POLYNOMIAL: u32 = 0xedb8_8320;
const ONE: u32 = 1 << 31;
const X_TO_THE_8: u32 = ONE >> 8;

pub(super) struct RollingCrc {
    entering: [u32; 256],
    leaving: [u32; 256],
}

impl RollingCrc {
    pub(super) fn new(window_bytes: u64) -> Self {
        let shift = (0..u64::BITS).rev().fold(ONE, |power, bit| {
            multiply(multiply(power, power), if window_bytes >> bit & 1 == 1 { X_TO_THE_8 } else { ONE })
        });
        // CRC-32 inverts all bits before and after. That adds the same to each window: the CRC of zeros.
        let zeros = !multiply(!0, shift);
        let correction = zeros ^ multiply(zeros, X_TO_THE_8);
        let (mut entering, mut leaving) = ([0; 256], [0; 256]);
        for ((entering, leaving), byte) in entering.iter_mut().zip(&mut leaving).zip(0..) {
            *entering = multiply(byte, X_TO_THE_8);
            *leaving = multiply(*entering, shift) ^ correction;
        }
        Self { entering, leaving }
    }

    /// The CRC of the next window.
    #[inline]
    pub(super) fn next(&self, crc: u32, leaving: u8, entering: u8) -> u32 {
        let [low, ..] = crc.to_le_bytes();
        crc >> 8 ^ self.entering[usize::from(low ^ entering)] ^ self.leaving[usize::from(leaving)]
    }
}

fn multiply(one: u32, other: u32) -> u32 {
    (0..u32::BITS).fold(0, |product, bit| {
        let times_x = product >> 1 ^ if product & 1 == 1 { POLYNOMIAL } else { 0 };
        times_x ^ if one >> bit & 1 == 1 { other } else { 0 }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn agrees_with_the_crc_of_each_window() {
        let data: Vec<u8> = (0..3000_u32).map(|number| (number * number % 251) as u8).collect();
        let crc = |bytes: &[u8]| {
            let mut crc = flate2::Crc::new();
            crc.update(bytes);
            crc.sum()
        };
        for bytes in [1, 4, 100, 2048] {
            let rolling = RollingCrc::new(bytes as u64);
            for both in data.windows(bytes + 1) {
                assert_eq!(rolling.next(crc(&both[..bytes]), both[0], both[bytes]), crc(&both[1..]), "{bytes}");
            }
        }
    }
}
