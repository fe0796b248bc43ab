//! Computes the CRC-32 of a window that moves one byte at a time.
//!
//! A CRC is a polynomial over GF(2), stored here with x⁰ in the highest bit. Appending a byte multiplies the CRC by x⁸.
//! By the time a byte leaves a window of n bytes, its contribution has therefore been multiplied by x⁸ⁿ.

const POLYNOMIAL: u32 = 0xedb8_8320;
const ONE: u32 = 1 << 31;
const X_TO_THE_8: u32 = ONE >> 8;

/// Lookup tables for the contribution of a byte that enters the window, and of one that leaves it.
pub(super) struct RollingCrc {
    entering: [u32; 256],
    leaving: [u32; 256],
}

impl RollingCrc {
    pub(super) fn new(window_bytes: u64) -> Self {
        // Compute x⁸ⁿ by repeated squaring.
        let mut shift = ONE;
        for bit in (0..u64::BITS).rev() {
            shift = multiply(shift, shift);
            if (window_bytes >> bit) & 1 == 1 {
                shift = multiply(shift, X_TO_THE_8);
            }
        }

        // CRC-32 inverts all bits at the start and at the end. This adds the same constant to the CRC of every window,
        // namely the CRC of a window of zeros. Moving the window also multiplies that constant by x⁸. `correction`
        // removes the multiplied constant and puts the original one back.
        let zeros = !multiply(!0, shift);
        let correction = zeros ^ multiply(zeros, X_TO_THE_8);

        let (mut entering, mut leaving) = ([0; 256], [0; 256]);
        for ((entering, leaving), byte) in entering.iter_mut().zip(&mut leaving).zip(0..) {
            *entering = multiply(byte, X_TO_THE_8);
            *leaving = multiply(*entering, shift) ^ correction;
        }
        Self { entering, leaving }
    }

    /// Returns the CRC after the window has moved by one byte.
    #[inline]
    pub(super) fn next(&self, crc: u32, leaving: u8, entering: u8) -> u32 {
        let [low, ..] = crc.to_le_bytes();
        (crc >> 8) ^ self.entering[usize::from(low ^ entering)] ^ self.leaving[usize::from(leaving)]
    }
}

/// Multiplies two polynomials modulo the generator polynomial.
fn multiply(left: u32, right: u32) -> u32 {
    let mut product = 0;
    for bit in 0..u32::BITS {
        // Multiply the product by x, then add the next term.
        product = if product & 1 == 1 { (product >> 1) ^ POLYNOMIAL } else { product >> 1 };
        if (left >> bit) & 1 == 1 {
            product ^= right;
        }
    }
    product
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
