//! Recognises files that look encrypted, as ransomware leaves them.
//!
//! The first 256 bytes of random data have about 162 different values, and fewer than 140 once in 25,000 times. Text,
//! programs and databases have far fewer. Compressed data has as many, but begins with a signature.

/// The number of bytes at the start of a file that decide. A shorter file never counts as scrambled.
pub const SCRAMBLED_TEST_BYTES: usize = 256;

const MIN_DIFFERENT_BYTES: u32 = 140;

/// These encrypted formats begin with text.
const ENCRYPTED_TEXTS: [&[u8]; 3] =
    [b"age-encryption.org/", b"-----BEGIN AGE ENCRYPTED FILE", b"-----BEGIN PGP MESSAGE"];

/// The signatures of formats whose first bytes can be as varied as random data.
const DENSE_FORMATS: [&[u8]; 33] = [
    // Compression and archives.
    b"\x1f\x8b\x08",
    b"\x1f\x9d",
    b"\x28\xb5\x2f\xfd",
    b"\xfd7zXZ",
    b"\x5d\0\0",
    b"BZh",
    b"LZIP",
    b"\x89LZO",
    b"\x04\x22\x4d\x18",
    b"\xff\x06\0\0sNaPpY",
    b"PK\x03\x04",
    b"7z\xbc\xaf",
    b"Rar!",
    b"MSCF",
    // Git's packs and bitmaps, and tables of data.
    b"PACK",
    b"BITM",
    b"PAR1",
    b"ORC",
    // Pictures, sound, video, fonts and documents.
    b"\xff\xd8\xff",
    b"\x89PNG",
    b"GIF8",
    b"II*\0",
    b"MM\0*",
    b"\xff\x0a",
    b"RIFF",
    b"ID3",
    b"\xff\xfb",
    b"OggS",
    b"fLaC",
    b"\x1a\x45\xdf\xa3",
    b"wOF",
    b"%PDF",
    // Keys and certificates in DER.
    b"\x30\x82",
];

/// Whether a file with this `start` looks encrypted.
pub fn is_scrambled(start: &[u8; SCRAMBLED_TEST_BYTES]) -> bool {
    if ENCRYPTED_TEXTS.iter().any(|signature| start.starts_with(signature)) {
        return true;
    }
    // ASCII has too few values, and settles most files quickly.
    !start.is_ascii() && different_bytes(start) >= MIN_DIFFERENT_BYTES && !has_dense_format(start)
}

fn different_bytes(bytes: &[u8]) -> u32 {
    let mut is_seen = [false; 256];
    for byte in bytes {
        is_seen[usize::from(*byte)] = true;
    }
    is_seen.into_iter().map(u32::from).sum()
}

fn has_dense_format(start: &[u8]) -> bool {
    // Git's loose objects are in zlib, whose two first bytes are a multiple of 31 (RFC 1950).
    let is_zlib = matches!(start, [0x78, 0x01 | 0x5e | 0x9c | 0xda, ..]);
    let is_mp4 = matches!(start, [_, _, _, _, b'f', b't', b'y', b'p', ..]);
    is_zlib || is_mp4 || DENSE_FORMATS.iter().any(|signature| start.starts_with(signature))
}
