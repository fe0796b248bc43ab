//! Finds the bits of a compressed piece that would give its output the right length if they were flipped.
//!
//! After a flipped bit, a decoder reads wrong tokens until it happens to reach the start of a real token again. This
//! file calls that point the *join*. Only the tokens before the join affect the length.

use veritar_envelope::{BlockCodes, DEFLATE_WINDOW, DeflateBits, DeflateToken};

use super::stream::LocatedToken;

/// Selects candidates by the number of tokens that their bit changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reach {
    /// The bit changes one token, as most bits that keep the length do. This search is several times faster.
    OneToken,
    /// The bit changes more than one token.
    SeveralTokens,
    Any,
}

/// A bit that gives the output the right length if it is flipped.
pub(super) struct Candidate {
    pub(super) bit: usize,
    /// The index of the first token that the bit changes.
    pub(super) first: u32,
    /// The index of the first token after the change.
    pub(super) after: u32,
}

/// The index of the real token at a join, and the number of bytes that the decoder writes before it gets there. It is
/// `None` if the decoder never reaches a real token.
type Join = Option<(u32, u32)>;

/// Returns the bits that make the output of `tokens` longer by `shift` bytes, sorted by [`Candidate::after`].
pub(super) fn candidates(
    input: &[u8],
    codes: &BlockCodes,
    tokens: &[LocatedToken],
    shift: isize,
    reach: Reach,
) -> Vec<Candidate> {
    let (start, end) = (tokens[0].bit, tokens[tokens.len() - 1].bit);

    // Decodes one token at `bits`, and looks up the join for the position after that token.
    let join = |mut bits: DeflateBits<'_>, joins: &[Join]| {
        let token = codes.token(&mut bits).filter(|token| *token != DeflateToken::End)?;
        let join_after_token: Join = *joins.get(bits.position - start)?;
        let (after, later_bytes) = join_after_token?;
        let bytes = later_bytes + token.bytes() as u32;
        (bytes as usize <= DEFLATE_WINDOW).then_some((after, bytes))
    };

    // `joins` has an element for each bit of the piece: the join for a decoder that begins at that bit. The start of a
    // real token is its own join. The other elements are filled in from the end, because each depends on a later one.
    let mut joins: Vec<Join> = vec![None; end - start + 1];
    for (index, located) in (0..).zip(tokens) {
        joins[located.bit - start] = Some((index, 0));
    }
    if reach != Reach::OneToken {
        for bit in (start..end).rev() {
            if joins[bit - start].is_none() {
                joins[bit - start] = join(DeflateBits::new(input, bit), &joins);
            }
        }
    }

    // Flip each bit of each token, and compare the output size up to the join with the size without the flip.
    let mut candidates = Vec::new();
    for (first, pair) in (0..).zip(tokens.windows(2)) {
        let (token, next_token) = (&pair[0], &pair[1]);
        for bit in token.bit..next_token.bit {
            let mut bits = DeflateBits { input, position: token.bit, flipped: bit };
            let Some((after, new_bytes)) = join(bits, &joins) else { continue };
            let joined_token = &tokens[after as usize];
            let old_bytes = joined_token.at - token.at;
            if new_bytes as isize - old_bytes as isize != shift {
                continue;
            }

            // For `OneToken`, `joins` has only the real tokens, so bits that change several tokens never get here.
            let has_wanted_reach = match reach {
                Reach::SeveralTokens => codes.token(&mut bits).is_some() && bits.position != joined_token.bit,
                Reach::OneToken | Reach::Any => true,
            };
            if has_wanted_reach {
                candidates.push(Candidate { bit, first, after });
            }
        }
    }
    candidates.sort_by_key(|candidate| candidate.after);
    candidates
}
