//! Finds the bits of a compressed piece that would give its output the right length if they were flipped.
//!
//! After a flipped bit, a decoder reads wrong tokens until it happens to reach the start of a real token again. This
//! file calls that point the *join*. Only the tokens before the join affect the length.
//!
//! A *token* is a literal byte or a copy of earlier output. A *piece* is a deflate block, or a part of a long one.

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

/// The point at which a decoder reaches the start of a real token.
#[derive(Clone, Copy)]
struct Join {
    /// The index of that token.
    token: u32,
    /// The number of bytes that the decoder writes before it gets there.
    bytes: u32,
}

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
    let join = |mut bits: DeflateBits<'_>, joins: &[Option<Join>]| {
        let token = codes.token(&mut bits).filter(|token| *token != DeflateToken::End)?;
        let later = joins.get(bits.position - start).copied().flatten()?;
        let bytes = later.bytes + token.bytes() as u32;
        (bytes as usize <= DEFLATE_WINDOW).then_some(Join { token: later.token, bytes })
    };

    // `joins` has an element for each bit of the piece: the join for a decoder that begins at that bit, or `None` if
    // it never reaches a real token. The start of a real token is its own join. The other elements are filled in from
    // the end, because each depends on a later one.
    let mut joins: Vec<Option<Join>> = vec![None; end - start + 1];
    for (index, located) in (0..).zip(tokens) {
        joins[located.bit - start] = Some(Join { token: index, bytes: 0 });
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
            let Some(Join { token: after, bytes: new_bytes }) = join(bits, &joins) else { continue };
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
