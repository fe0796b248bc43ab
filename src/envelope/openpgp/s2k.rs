//! Derives a key from a passphrase, which OpenPGP calls S2K, or string-to-key (RFC 9580, section 3.7).
//!
//! Most writers use the iterated kind with SHA-1 or SHA-2. It is computed here, because sequoia-openpgp is slower, and
//! a test compares the two. All other kinds are left to sequoia-openpgp.

use std::{fmt, iter};

use sequoia_openpgp::crypto::{Password, S2K};
use sequoia_openpgp::parse::Parse as _;
use sequoia_openpgp::policy::{S2KContext, StandardPolicy};
use sha2::{Digest, Sha224, Sha384, Sha512};
use veritar_core::{Secret, to_usize};
use veritar_io::{Sha1, Sha256};
use zeroize::Zeroizing;

/// An iterated S2K that hashes fewer octets is weak; the default of gpg and sequoia is 65,011,712.
const MIN_STRONG_OCTETS: u32 = 1_000_000;

/// The size of the buffer of repeated salt and passphrase that is hashed.
const BUFFER_BYTES: usize = 64 << 10;

/// Above this many octets, a second hash is worth a thread.
const MIN_THREAD_OCTETS: u32 = 4 << 20;

/// An S2K specifier.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct S2k {
    parameters: Parameters,
    /// The specifier as in the packet, for sequoia-openpgp.
    encoded: Vec<u8>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Parameters {
    Simple { hash: u8 },
    Salted { hash: u8 },
    Iterated { hash: u8, salt: [u8; 8], octets: u32 },
    Argon2 { passes: u8, lanes: u8, memory_exponent: u8 },
}

impl S2k {
    /// Parses the specifier at the start of `input`, and returns it and the rest.
    pub(super) fn parse(input: &[u8]) -> Result<(Self, &[u8]), S2kError> {
        let (parameters, used) = match *input {
            [0, hash, ..] => (Parameters::Simple { hash }, 2),
            [1, hash, _, _, _, _, _, _, _, _, ..] => (Parameters::Salted { hash }, 10),
            [3, hash, a, b, c, d, e, f, g, h, count, ..] => {
                (Parameters::Iterated { hash, salt: [a, b, c, d, e, f, g, h], octets: decode_count(count) }, 11)
            }
            [4, _, _, _, _, _, _, _, _, _, _, _, _, _, _, _, _, passes, lanes, memory_exponent, ..] => {
                (Parameters::Argon2 { passes, lanes, memory_exponent }, 20)
            }
            [0 | 1 | 3 | 4, ..] | [] => return Err(S2kError::Truncated),
            [id, ..] => return Err(S2kError::Unsupported(format!("S2K type {id}"))),
        };
        if let Parameters::Simple { hash } | Parameters::Salted { hash } | Parameters::Iterated { hash, .. } =
            parameters
            && hash_name(hash).is_none()
        {
            return Err(S2kError::Unsupported(format!("S2K hash algorithm {hash}")));
        }
        if let Parameters::Argon2 { passes, lanes, memory_exponent } = parameters {
            // RFC 9580, section 3.7.1.4: at least 8 KiB per lane, and at most 2^31 KiB.
            let min_exponent = 3_u32.saturating_add(u32::from(lanes).next_power_of_two().trailing_zeros());
            if passes == 0 || lanes == 0 || !(min_exponent..=31).contains(&memory_exponent.into()) {
                return Err(S2kError::InvalidParameters);
            }
        }
        let (encoded, rest) = input.split_at_checked(used).ok_or(S2kError::Truncated)?;
        Ok((Self { parameters, encoded: encoded.to_vec() }, rest))
    }

    /// Whether passphrases can be guessed quickly.
    pub(super) fn is_weak(&self) -> bool {
        match self.parameters {
            Parameters::Simple { .. } | Parameters::Salted { .. } => true,
            Parameters::Iterated { octets, .. } => octets < MIN_STRONG_OCTETS,
            Parameters::Argon2 { .. } => false,
        }
    }

    /// Memory that Argon2 processes: its size times the number of passes; 0 for other kinds.
    pub(super) fn argon2_bytes(&self) -> u64 {
        match self.parameters {
            Parameters::Argon2 { passes, memory_exponent, .. } => {
                1024_u64.saturating_mul(2_u64.saturating_pow(memory_exponent.into())).saturating_mul(passes.into())
            }
            _ => 0,
        }
    }

    /// Derives a key of `key_bytes` bytes. Returns `None` if sequoia-openpgp refuses the parameters.
    pub(super) fn derive(&self, passphrase: &Secret, key_bytes: usize) -> Option<Zeroizing<Vec<u8>>> {
        if let Parameters::Iterated { hash, salt, octets } = self.parameters {
            let s2k = IteratedS2k { salt, octets, passphrase: passphrase.reveal() };
            match hash {
                2 => return Some(s2k.derive(key_bytes, Hash::SHA1)),
                8 => return Some(s2k.derive(key_bytes, Hash::SHA256)),
                9 => return Some(s2k.derive(key_bytes, Hash::of::<Sha384>())),
                10 => return Some(s2k.derive(key_bytes, Hash::of::<Sha512>())),
                11 => return Some(s2k.derive(key_bytes, Hash::of::<Sha224>())),
                _ => {}
            }
        }
        self.derive_with_sequoia(passphrase, key_bytes)
    }

    fn derive_with_sequoia(&self, passphrase: &Secret, key_bytes: usize) -> Option<Zeroizing<Vec<u8>>> {
        let s2k = S2K::from_bytes(&self.encoded).ok()?;
        let password = Password::from(passphrase.reveal());
        let key = s2k.derive_key_with_policy(&password, key_bytes, &policy(), S2KContext::SKESK).ok()?;
        Some(Zeroizing::new(key.as_ref().to_vec()))
    }
}

impl fmt::Display for S2k {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = |hash| hash_name(hash).unwrap_or("unknown hash");
        match self.parameters {
            Parameters::Simple { hash } => write!(f, "simple {}", name(hash)),
            Parameters::Salted { hash } => write!(f, "salted {}", name(hash)),
            Parameters::Iterated { hash, octets, .. } => write!(f, "iterated {}, {octets} octets", name(hash)),
            Parameters::Argon2 { passes, lanes, memory_exponent } => {
                write!(f, "Argon2id, {passes} passes, {lanes} lanes, 2^{memory_exponent} KiB")
            }
        }
    }
}

/// Returns sequoia-openpgp's policy without its limits for Argon2. `KeySearch` has already applied
/// `Limits::argon2_bytes`, which the user can set.
pub(super) fn policy() -> StandardPolicy<'static> {
    let mut policy = StandardPolicy::new();
    policy.clear_argon2_limits();
    policy
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum S2kError {
    Truncated,
    InvalidParameters,
    /// Names the unsupported type or algorithm.
    Unsupported(String),
}

/// Decodes the octet count of the iterated kind (RFC 9580, section 3.7.1.3).
fn decode_count(count: u8) -> u32 {
    let mantissa = u32::from(count & 15).saturating_add(16);
    mantissa << u32::from(count >> 4).saturating_add(6)
}

/// The name of a hash algorithm (RFC 9580, section 9.5). Returns `None` if sequoia-openpgp derives no keys with it.
fn hash_name(hash: u8) -> Option<&'static str> {
    Some(match hash {
        1 => "MD5",
        2 => "SHA-1",
        3 => "RIPEMD-160",
        8 => "SHA-256",
        9 => "SHA-384",
        10 => "SHA-512",
        11 => "SHA-224",
        12 => "SHA3-256",
        14 => "SHA3-512",
        _ => return None,
    })
}

/// A hash algorithm.
#[derive(Clone, Copy)]
struct Hash {
    output_bytes: usize,
    /// Hashes the pieces of an input into the output.
    compute: fn(&mut dyn Iterator<Item = &[u8]>, &mut [u8]),
}

impl Hash {
    const SHA1: Self = Self {
        output_bytes: 20,
        compute: |pieces, output| {
            let mut state = Sha1::new();
            for piece in pieces {
                state.update(piece);
            }
            output.copy_from_slice(&state.finish());
        },
    };

    const SHA256: Self = Self {
        output_bytes: 32,
        compute: |pieces, output| {
            let mut state = Sha256::new();
            for piece in pieces {
                state.update(piece);
            }
            output.copy_from_slice(&state.finish());
        },
    };

    fn of<D: Digest>() -> Self {
        Self {
            output_bytes: <D as Digest>::output_size(),
            compute: |pieces, output| {
                let mut state = D::new();
                for piece in pieces {
                    state.update(piece);
                }
                output.copy_from_slice(&state.finalize());
            },
        }
    }
}

#[derive(Clone, Copy)]
struct IteratedS2k<'a> {
    salt: [u8; 8],
    octets: u32,
    passphrase: &'a [u8],
}

impl IteratedS2k<'_> {
    /// Concatenates as many hashes as the key needs. The input of each hash begins with one more zero byte than that of
    /// the previous one (RFC 9580, section 3.7.1.1).
    fn derive(self, key_bytes: usize, hash: Hash) -> Zeroizing<Vec<u8>> {
        let hash_bytes = hash.output_bytes.max(1);
        let hashes = key_bytes.div_ceil(hash_bytes);
        let mut key = Zeroizing::new(vec![0; hashes.saturating_mul(hash_bytes)]);
        let buffer = self.repeated_input();
        let parts = key.chunks_mut(hash_bytes).enumerate();
        let compute = |(zeros, part)| (hash.compute)(&mut self.input(zeros, &buffer), part);
        if self.octets > MIN_THREAD_OCTETS {
            veritar_io::run_in_parallel(parts, compute);
        } else {
            parts.for_each(compute);
        }
        key.truncate(key_bytes);
        key
    }

    /// Repeats salt and passphrase. The buffer has its full size at once, because growing would leave copies in memory.
    fn repeated_input(self) -> Zeroizing<Vec<u8>> {
        let unit_bytes = self.salt.len().saturating_add(self.passphrase.len());
        let times = BUFFER_BYTES.div_ceil(unit_bytes.max(1));
        let mut buffer = Zeroizing::new(Vec::with_capacity(times.saturating_mul(unit_bytes)));
        for _ in 0..times {
            buffer.extend_from_slice(&self.salt);
            buffer.extend_from_slice(self.passphrase);
        }
        buffer
    }

    /// Returns the pieces of the input of one hash: `zeros` zero bytes, and then `buffer` as often as needed.
    fn input(self, zeros: usize, buffer: &[u8]) -> impl Iterator<Item = &[u8]> {
        let unit_bytes = self.salt.len().saturating_add(self.passphrase.len());
        // Salt and passphrase are hashed completely at least once, even if the count is lower.
        let mut left = to_usize(self.octets).max(unit_bytes);
        let repetitions = iter::from_fn(move || {
            let piece = buffer.get(..left).unwrap_or(buffer);
            left = left.saturating_sub(piece.len());
            (!piece.is_empty()).then_some(piece)
        });
        iter::repeat_n(b"\0".as_slice(), zeros).chain(repetitions)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn specifier(hash: u8, count: u8) -> S2k {
        let octets = [&[3, hash][..], b"saltsalt", &[count]].concat();
        let (s2k, rest) = S2k::parse(&octets).expect("a specifier");
        assert!(rest.is_empty());
        s2k
    }

    #[test]
    fn derived_keys_match_sequoia() {
        let long = "x".repeat(3_000);
        for hash in [2, 8, 9, 10, 11] {
            for passphrase in ["", "secret", "a longer passphrase with spaces", &long] {
                let passphrase = Secret::new(passphrase.into());
                for count in [0, 1, 60, 96, 97] {
                    for key_bytes in [16, 24, 32] {
                        let s2k = specifier(hash, count);
                        let key = s2k.derive(&passphrase, key_bytes);
                        assert_eq!(key, s2k.derive_with_sequoia(&passphrase, key_bytes), "{s2k}, {key_bytes}");
                        assert_eq!(key.map(|key| key.len()), Some(key_bytes));
                    }
                }
            }
        }
    }

    #[test]
    fn keys_derived_on_threads_match_sequoia() {
        let (s2k, passphrase) = (specifier(2, 0xb0), Secret::new(b"secret".to_vec()));
        assert!(decode_count(0xb0) > 0 && decode_count(0xd0) > MIN_THREAD_OCTETS);
        let s2k_threads = specifier(2, 0xd0);
        for s2k in [s2k, s2k_threads] {
            assert_eq!(s2k.derive(&passphrase, 32), s2k.derive_with_sequoia(&passphrase, 32), "{s2k}");
        }
    }

    #[test]
    fn decodes_the_octet_count() {
        assert_eq!(decode_count(0), 1_024);
        assert_eq!(decode_count(96), 65_536);
        assert_eq!(decode_count(255), 65_011_712);
    }

    #[test]
    fn parses_every_kind() {
        let (simple, rest) = S2k::parse(&[0, 2, 9, 9]).expect("simple");
        assert_eq!((simple.to_string().as_str(), simple.is_weak(), rest), ("simple SHA-1", true, &[9, 9][..]));
        let (salted, _) = S2k::parse(&[1, 8, 1, 2, 3, 4, 5, 6, 7, 8]).expect("salted");
        assert_eq!((salted.to_string().as_str(), salted.is_weak()), ("salted SHA-256", true));
        assert_eq!(specifier(2, 255).to_string(), "iterated SHA-1, 65011712 octets");
        assert!(!specifier(2, 255).is_weak() && specifier(8, 96).is_weak());
        let mut argon = vec![4; 1];
        argon.extend_from_slice(&[7; 16]);
        argon.extend_from_slice(&[1, 4, 21]);
        let (argon, _) = S2k::parse(&argon).expect("argon2");
        assert_eq!((argon.argon2_bytes(), argon.is_weak()), (2 << 30, false));
        for invalid in [[0, 4, 21], [1, 0, 21], [1, 4, 4], [1, 5, 5], [1, 4, 32]] {
            let octets = [&[4][..], &[7; 16], &invalid].concat();
            assert_eq!(S2k::parse(&octets), Err(S2kError::InvalidParameters), "{invalid:?}");
        }
        assert_eq!(S2k::parse(&[3, 2, 1]), Err(S2kError::Truncated));
        assert_eq!(S2k::parse(&[]), Err(S2kError::Truncated));
        assert_eq!(S2k::parse(&[101, 2]), Err(S2kError::Unsupported("S2K type 101".into())));
        assert_eq!(S2k::parse(&[0, 77]), Err(S2kError::Unsupported("S2K hash algorithm 77".into())));
    }

    #[test]
    fn debug_output_hides_the_passphrase() {
        assert_eq!(format!("{:?}", Secret::new(b"secret".to_vec())), "Secret(..)");
    }
}
