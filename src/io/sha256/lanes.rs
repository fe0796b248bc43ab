//! Hashes several messages at once, each in one *lane* of the vector registers.

use std::borrow::Cow;

use bytes::Bytes;
use tape_sha256::Message;

/// Returns the number of messages that this processor hashes at once.
pub(super) fn count() -> usize {
    tape_sha256::lane_width()
}

/// Returns the digest of each message. Neighbours share the lanes, so they should have similar lengths.
pub(super) fn of_each(messages: &[&[Bytes]]) -> Vec<[u8; 32]> {
    let mut digests = vec![[0; 32]; messages.len()];
    for (group, digests) in messages.chunks(count()).zip(digests.chunks_mut(count())) {
        let parts: Vec<_> = group.iter().map(|pieces| in_three_parts(pieces)).collect();
        let group: Vec<_> = parts.iter().map(|(first, middle, last)| Message::pair(first, middle, last)).collect();
        tape_sha256::hash_messages(&group, digests);
    }
    digests
}

/// The library takes three pieces, and reads the middle one fastest. Further pieces are copied into that one.
fn in_three_parts(pieces: &[Bytes]) -> (&[u8], Cow<'_, [u8]>, &[u8]) {
    match pieces {
        [] => (&[], Cow::Borrowed(&[]), &[]),
        // The AVX-512 version of memcpy is slow on the address of `&[]`, so the empty parts point into the piece.
        [only] => (&only[..0], Cow::Borrowed(only), &only[..0]),
        [first, last] => (first, Cow::Borrowed(last), &last[..0]),
        [first, middle, last] => (first, Cow::Borrowed(middle), last),
        [first, middle @ .., last] => (first, Cow::Owned(middle.concat()), last),
    }
}
