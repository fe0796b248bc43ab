//! Computes the SHA-256 of bulk data with the fastest method that the processor has.
//!
//! | work | with SHA instructions | without them |
//! |---|---|---|
//! | one stream | the assembly of AWS-LC | the same, which then uses AVX or SSSE3 |
//! | many messages of similar lengths | 16 AVX-512 [`lanes`], or else [`pairs`] | 16 AVX-512, 8 AVX2 or 4 NEON lanes |
//! | other messages | pairs | one stream after another |

mod lanes;
mod pairs;

use std::cmp::Reverse;
use std::fmt;

use aws_lc_rs::digest::{Context, SHA256};
use bytes::Bytes;

use crate::source::for_each_warm_piece;

/// Fewer lanes than these are no faster than the SHA instructions.
const AVX512_LANES: usize = 16;

/// The state of one SHA-256.
#[derive(Clone)]
pub struct Sha256(Context);

/// How much this processor gains if many messages are hashed together.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LaneGain {
    /// Lanes are not used.
    None,
    /// Full lanes are about twice as fast as the SHA instructions.
    Small,
    /// The processor lacks SHA instructions, and full lanes are up to seven times as fast as one stream.
    Large,
}

impl LaneGain {
    /// Asks the processor.
    pub fn detect() -> Self {
        match (has_sha_instructions(), lanes::count()) {
            (true, AVX512_LANES..) => Self::Small,
            (false, 2..) => Self::Large,
            _ => Self::None,
        }
    }

    /// Whether lanes are the faster method for messages with `bytes` in total. They all take as long as the longest.
    fn pays_for(self, bytes: usize, longest: usize) -> bool {
        match self {
            Self::None => false,
            Self::Small => bytes.saturating_mul(5) >= longest.saturating_mul(lanes::count() * 3),
            Self::Large => bytes.saturating_mul(2) >= longest.saturating_mul(5),
        }
    }
}

impl Sha256 {
    /// Begins a digest.
    pub fn new() -> Self {
        Self(Context::new(&SHA256))
    }

    /// Hashes the next bytes.
    pub fn update(&mut self, bytes: &[u8]) {
        for_each_warm_piece(bytes, |piece| self.0.update(piece));
    }

    /// Returns the digest of all bytes.
    pub fn finish(self) -> [u8; 32] {
        let mut digest = [0; 32];
        digest.copy_from_slice(self.0.finish().as_ref());
        digest
    }

    /// Returns the digest of `bytes`.
    pub fn of(bytes: &[u8]) -> [u8; 32] {
        of_pieces(&[bytes])
    }

    /// Returns the digest of each message. A message may consist of several pieces.
    pub fn of_each(messages: &[&[Bytes]]) -> Vec<[u8; 32]> {
        // Unoptimised lanes hash only a few MB per second, and optimising them would add two minutes to a debug build.
        let gain = if cfg!(unoptimised) { LaneGain::None } else { LaneGain::detect() };
        Self::of_each_with(messages, gain)
    }

    fn of_each_with(messages: &[&[Bytes]], gain: LaneGain) -> Vec<[u8; 32]> {
        let mut digests = vec![[0; 32]; messages.len()];
        let (in_lanes, others) = choose_lanes(messages, gain);
        let other_method: Method = if has_sha_instructions() { pairs::of_each } else { one_by_one };
        for (indexes, method) in [(in_lanes, lanes::of_each as Method), (others, other_method)] {
            let selected: Vec<&[Bytes]> = indexes.iter().map(|index| messages[*index]).collect();
            for (index, digest) in indexes.into_iter().zip(method(&selected)) {
                digests[index] = digest;
            }
        }
        digests
    }
}

impl Default for Sha256 {
    fn default() -> Self {
        Self::new()
    }
}

impl fmt::Debug for Sha256 {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Sha256")
    }
}

/// A way to hash several messages.
type Method = fn(&[&[Bytes]]) -> Vec<[u8; 32]>;

/// Returns the indexes of the messages that fill the lanes well enough, longest first, and those of the others.
fn choose_lanes(messages: &[&[Bytes]], gain: LaneGain) -> (Vec<usize>, Vec<usize>) {
    let mut order: Vec<usize> = (0..messages.len()).collect();
    if gain == LaneGain::None {
        return (Vec::new(), order);
    }
    let lengths: Vec<usize> = messages.iter().map(|pieces| pieces.iter().map(Bytes::len).sum()).collect();
    order.sort_unstable_by_key(|index| Reverse(lengths[*index]));

    let (mut in_lanes, mut others) = (Vec::new(), Vec::new());
    let mut rest = &order[..];
    while let [longest, shorter @ ..] = rest {
        let (group, later) = rest.split_at(rest.len().min(lanes::count()));
        if gain.pays_for(group.iter().map(|index| lengths[*index]).sum(), lengths[*longest]) {
            in_lanes.extend(group);
            rest = later;
        } else {
            others.push(*longest);
            rest = shorter;
        }
    }
    (in_lanes, others)
}

fn one_by_one(messages: &[&[Bytes]]) -> Vec<[u8; 32]> {
    messages.iter().map(|pieces| of_pieces(pieces)).collect()
}

fn of_pieces(pieces: &[impl AsRef<[u8]>]) -> [u8; 32] {
    let mut hasher = Sha256::new();
    for piece in pieces.iter() {
        hasher.update(piece.as_ref());
    }
    hasher.finish()
}

fn has_sha_instructions() -> bool {
    cfg_select! {
        any(target_arch = "x86", target_arch = "x86_64") => { std::arch::is_x86_feature_detected!("sha") }
        target_arch = "aarch64" => { std::arch::is_aarch64_feature_detected!("sha2") }
        _ => { false }
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use proptest::collection::vec;
    use proptest::prelude::*;
    use sha2::Digest as _;
    use veritar_testkit::needs::{Need, skip};
    use veritar_testkit::tier::by_tier;

    use super::*;

    /// Generates a message whose length is close to the border of a block or of its padding, in arbitrary pieces.
    fn message() -> impl Strategy<Value = Vec<Bytes>> {
        let blocks = prop_oneof![8 => 0..4_usize, 1 => 62..66_usize];
        let rest = prop_oneof![0..2_usize, 54..58_usize, 62..64_usize, 0..64_usize];
        (blocks, rest, any::<u64>(), vec(any::<usize>(), 0..5)).prop_map(|(blocks, rest, seed, cuts)| {
            let mut content = vec![0; blocks * 64 + rest];
            blake3::Hasher::new().update(&seed.to_le_bytes()).finalize_xof().fill(&mut content);
            let mut content = Bytes::from(content);
            let mut pieces: Vec<Bytes> = cuts.iter().map(|cut| content.split_to(cut % (content.len() + 1))).collect();
            pieces.extend((!content.is_empty()).then_some(content));
            pieces
        })
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(by_tier(24, 256)))]

        #[test]
        fn all_methods_agree_with_sha2(messages in vec(message(), 0..40), copies in prop_oneof![Just(0), 0..33_usize]) {
            // The library has a separate path for messages of equal length.
            let equal = messages.first().into_iter().flat_map(|first| std::iter::repeat_n(first, copies));
            let messages: Vec<&[Bytes]> = equal.chain(&messages).map(Vec::as_slice).collect();
            let expected: Vec<[u8; 32]> = messages.iter().map(|all| sha2::Sha256::digest(all.concat()).into()).collect();
            let mixed: Method = |messages| Sha256::of_each_with(messages, LaneGain::detect());
            for method in [one_by_one as Method, pairs::of_each, lanes::of_each, mixed] {
                prop_assert_eq!(&method(&messages), &expected);
            }
        }
    }

    /// valgrind emulates a processor that has AVX2, and neither AVX-512 nor SHA instructions.
    #[test]
    fn the_methods_of_older_processors_agree_too() {
        let mut valgrind = Command::new("valgrind");
        valgrind.args(["--tool=none", "--quiet"]).arg(std::env::current_exe().unwrap());
        match valgrind.arg("all_methods_agree").env("PROPTEST_CASES", by_tier("2", "100")).output() {
            Ok(output) => assert!(String::from_utf8_lossy(&output.stdout).contains("ok. 1 passed"), "{output:?}"),
            Err(_) => skip(Need::Program("valgrind")),
        }
    }
}
