//! Finds the bits of a compressed piece that give its output the right length if they are flipped.

use veritar_envelope::{BlockCodes, DEFLATE_WINDOW, DeflateBits, DeflateToken};

use super::stream::Located;

/// How many wrong tokens a decoder reads after a flipped bit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reach {
    /// As after most bits that keep the length. Testing these is several times as fast.
    OneToken,
    SeveralTokens,
    Any,
}

/// A bit that gives the right length.
pub(super) struct Candidate {
    pub(super) bit: usize,
    /// The first token that it changes, and the first that it leaves.
    pub(super) first: u32,
    pub(super) after: u32,
}

/// At which token a decoder is right again, and how many bytes it has written by then.
type Join = Option<(u32, u32)>;

/// The bits that make the output of `tokens` longer by `shift`, sorted by the token after their changes.
pub(super) fn candidates(
    input: &[u8],
    codes: &BlockCodes,
    tokens: &[Located],
    shift: isize,
    reach: Reach,
) -> Vec<Candidate> {
    let (start, end) = (tokens[0].bit, tokens[tokens.len() - 1].bit);
    let join = |mut bits: DeflateBits<'_>, joins: &[Join]| {
        let token = codes.token(&mut bits).filter(|token| *token != DeflateToken::End)?;
        let (after, bytes) = (*joins.get(bits.position - start)?)?;
        Some((after, bytes + token.bytes() as u32)).filter(|(_, bytes)| *bytes as usize <= DEFLATE_WINDOW)
    };
    // For a decoder that begins at each bit.
    let mut joins: Vec<Join> = vec![None; end - start + 1];
    for (index, located) in (0..).zip(tokens) {
        joins[located.bit - start] = Some((index, 0));
    }
    for bit in (start..if reach == Reach::OneToken { start } else { end }).rev() {
        joins[bit - start] = joins[bit - start].or_else(|| join(DeflateBits::new(input, bit), &joins));
    }
    let mut candidates = Vec::new();
    for (first, pair) in (0..).zip(tokens.windows(2)) {
        for bit in pair[0].bit..pair[1].bit {
            let mut bits = DeflateBits { input, position: pair[0].bit, flipped: bit };
            if let Some((after, bytes)) = join(bits, &joins)
                && bytes as isize - (tokens[after as usize].at - pair[0].at) as isize == shift
                && (reach != Reach::SeveralTokens
                    || codes.token(&mut bits).is_some() && bits.position != tokens[after as usize].bit)
            {
                candidates.push(Candidate { bit, first, after });
            }
        }
    }
    candidates.sort_by_key(|candidate| candidate.after);
    candidates
}
