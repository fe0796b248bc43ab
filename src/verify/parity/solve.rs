//! Solves the equations for the lost blocks. The recovery block with exponent e is the sum of all blocks, each times its base to the power of e.

use parmesan::gf16::Gf16;
use parmesan::gf16_mac::mac;
use rayon::prelude::*;

/// Limit for lost blocks. The matrix of so many takes 256 MiB and some minutes.
const MAX_LOST_BLOCKS: usize = 8192;

/// The equations of PAR2 can depend on each other if exponents are missing. By chance, that happens about once in 65536 times.
const MAX_DEPENDENT: usize = 64;

pub(super) struct Solution {
    /// The recovery blocks to use.
    pub(super) exponents: Vec<u32>,
    /// For each lost block, a factor for each of them, after the intact blocks were subtracted from it.
    pub(super) factors: Vec<Vec<u16>>,
}

/// Gauss-Jordan elimination that takes one recovery block after the other, until it has enough independent ones.
pub(super) fn solve(field: &Gf16, bases: &[u16], available: impl Iterator<Item = u32>) -> Result<Solution, String> {
    let count = bases.len();
    if count > MAX_LOST_BLOCKS {
        return Err(format!("veritar replaces at most {MAX_LOST_BLOCKS} blocks, and `par2 repair` more"));
    }
    let word = |row: &[u8], column: usize| u16::from_le_bytes([row[2 * column], row[2 * column + 1]]);
    // Each row has its pivot column, a word for each lost block, and one for each chosen recovery block.
    let (mut rows, mut exponents): (Vec<(usize, Vec<u8>)>, _) = (Vec::new(), Vec::new());
    for exponent in available.take(count + MAX_DEPENDENT) {
        if rows.len() == count {
            break;
        }
        let unit = (0..count).map(|column| u16::from(column == rows.len()));
        let words = bases.iter().map(|base| field.pow(*base, exponent)).chain(unit);
        let mut row: Vec<u8> = words.flat_map(u16::to_le_bytes).collect();
        for (pivot, known) in &rows {
            let factor = word(&row, *pivot);
            mac(field, &mut row, known, factor);
        }
        let Some(pivot) = (0..count).find(|column| word(&row, *column) != 0) else { continue };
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
        return Err(format!("only {} of the recovery blocks are independent, and {count} are needed", rows.len()));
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
}
