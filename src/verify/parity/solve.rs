//! Solves the linear equations that give the lost blocks.
//!
//! PAR2 assigns each block a constant in GF(2¹⁶), its *base*. The recovery block with the exponent `e` is the sum of
//! `base^e * block` over all blocks. Each recovery block thus gives one equation for the lost blocks.

use parmesan::gf16::Gf16;
use parmesan::gf16_mac::mac;
use rayon::prelude::*;

/// The maximum number of lost blocks. A matrix of this size takes 256 MiB, and some minutes to solve.
const MAX_LOST_BLOCKS: usize = 8192;

/// The maximum number of recovery blocks that are skipped because their equation depends on the others. That only
/// happens if the available exponents have gaps, and then with a probability of about 1 in 65536.
const MAX_DEPENDENT: usize = 64;

pub(super) struct Solution {
    /// The exponents of the recovery blocks to use.
    pub(super) exponents: Vec<u32>,
    /// The coefficients that give the lost blocks. Let `sums[j]` be the recovery block `exponents[j]` minus the
    /// contributions of the intact blocks. The lost block `i` is then the sum of `factors[i][j] * sums[j]` over all
    /// `j`.
    pub(super) factors: Vec<Vec<u16>>,
}

/// Solves the equations for the lost blocks with these `bases`, by Gauss-Jordan elimination. The `available`
/// exponents are added one at a time until there are enough independent equations.
pub(super) fn solve(field: &Gf16, bases: &[u16], available: impl Iterator<Item = u32>) -> Result<Solution, String> {
    let count = bases.len();
    if count > MAX_LOST_BLOCKS {
        return Err(format!("veritar can rebuild at most {MAX_LOST_BLOCKS} blocks; `par2 repair` can rebuild more"));
    }

    let word = |row: &[u8], column: usize| u16::from_le_bytes([row[2 * column], row[2 * column + 1]]);
    // Each row is stored with its pivot column. It has one 16-bit word for each lost block, followed by one for each
    // chosen recovery block.
    let mut rows: Vec<(usize, Vec<u8>)> = Vec::new();
    let mut exponents = Vec::new();
    for exponent in available.take(count + MAX_DEPENDENT) {
        if rows.len() == count {
            break;
        }
        // The left half of the row has the coefficients of the equation. The right half starts as a row of the identity
        // matrix, and ends up as a row of the inverse.
        let unit = (0..count).map(|column| u16::from(column == rows.len()));
        let words = bases.iter().map(|base| field.pow(*base, exponent)).chain(unit);
        let mut row: Vec<u8> = words.flat_map(u16::to_le_bytes).collect();

        // Eliminate the known pivots from the new row. `mac` adds a multiple of one row to another. If only zeros
        // remain, the equation depends on the earlier ones.
        for (pivot, known) in &rows {
            let factor = word(&row, *pivot);
            mac(field, &mut row, known, factor);
        }
        let Some(pivot) = (0..count).find(|column| word(&row, *column) != 0) else { continue };

        // Scale the new row so that its pivot is 1, and eliminate that pivot from the known rows.
        let mut scaled = vec![0; row.len()];
        mac(field, &mut scaled, &row, field.inverse(word(&row, pivot)));
        rows.par_iter_mut().for_each(|(_, known)| {
            let factor = word(known, pivot);
            mac(field, known, &scaled, factor);
        });
        rows.push((pivot, scaled));
        exponents.push(exponent);
    }

    if rows.len() < count {
        return Err(format!("only {} of the recovery blocks are independent, but {count} are needed", rows.len()));
    }
    rows.sort_unstable_by_key(|(pivot, _)| *pivot);
    let factors = rows.into_iter().map(|(_, row)| (count..2 * count).map(|column| word(&row, column)).collect());
    Ok(Solution { exponents, factors: factors.collect() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dependent_recovery_block_is_replaced_by_the_next() {
        let field = Gf16::new();
        // 2 has the order 65535 = 3 × 21845, so these bases have the same power for the exponents 0 and 21845.
        let bases = [field.exp(1), field.exp(4)];
        assert!(solve(&field, &bases, [0, 21_845].into_iter()).is_err());
        assert_eq!(solve(&field, &bases, [0, 21_845, 21_846].into_iter()).unwrap().exponents, [0, 21_846]);
    }

    #[test]
    fn the_size_of_the_matrix_is_bounded() {
        let solved = solve(&Gf16::new(), &[1; MAX_LOST_BLOCKS + 1], std::iter::empty());
        assert!(solved.err().unwrap().contains("par2 repair"));
    }
}
