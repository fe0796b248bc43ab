//! OpenPGP: arbitrary packets, encrypted messages, signatures and armor.

use bytes::Bytes;
use veritar_core::code::{self, OPENPGP_ARMOR_NO_CHECKSUM, OPENPGP_LEADING};
use veritar_core::{Depth, KnownSecrets, Limits, Secret};
use veritar_envelope::{
    DetachedSignatures, Format, Integrity, LayerReport, MessageEncoding, OpenedLayer, SignatureResult, TrustPolicy,
    detect_message, has_secret_key, has_unknown_key, open_openpgp, public_certificates,
};
use veritar_io::Source;

use crate::gzip::drain;
use crate::openpgp_messages::{
    ARMOR_CHECKSUM, Encryption, PASSPHRASE, Style, add_armor, encrypt, forge, literal, own_secrets,
};
use crate::pieces::{THREADS, pieces, slices, whole};
use crate::seeds::{self, Seeds};
use crate::{CORPUS_PASSPHRASE, limits};

// These files have one key, which has made the signatures in the seeds and is their recipient. The passphrase of the
// corpus unlocks the last file.
const PUBLIC_KEY_FILE: &[u8] = include_bytes!("../seeds/openpgp/key-public.pgp");
const SECRET_KEY_FILE: &[u8] = include_bytes!("../seeds/openpgp/key-secret.pgp");
const LOCKED_KEY_FILE: &[u8] = include_bytes!("../seeds/openpgp/key-locked.pgp");

/// The content that `seeds/openpgp/detached.sig` signs.
const SIGNED_TEXT: &[u8] = b"line one\r\nline two\n";

// The input ends with three bytes: one of these forms, the bits of a `Style`, and the options of a `Reader`.
const MESSAGE: u8 = 0;
const PACKETS_TO_ENCRYPT: u8 = 1;
const PACKETS_TO_FORGE: u8 = 2;
const KEY_OR_SIGNATURE: u8 = 3;
const FORMS: u8 = 4;

// These are the bits of the options. Two of them together select the secrets.
const THREADED: u8 = 1;
const UNAUTHENTICATED: u8 = 2;
const CERTIFICATE: u8 = 4;
const SECRET_KEY: u8 = 8;
const LOCKED_KEY: u8 = 16;
const LOCKED_KEY_WITH_WRONG_PASSPHRASE: u8 = 24;
const SECRET_BITS: u8 = 24;

/// Reads a message in pieces of any size. Output and report must always be the same. A message that was encrypted here
/// must be verified. If it was forged, nothing may be reported about its content.
pub(crate) fn openpgp(data: &[u8]) {
    let Some((body, &[form, style, options])) = data.split_last_chunk::<3>() else { return };
    let style = Style::of(style);
    match form % FORMS {
        MESSAGE => {
            let reader = Reader::new(options, selected_secrets(options, body));
            let (_, report) = reader.read_in_any_split(body);
            assert_eq!(report.input_bytes, body.len() as u64);
        }
        PACKETS_TO_ENCRYPT => check_own_message(&encrypt(body, style), style, options, Integrity::Verified),
        PACKETS_TO_FORGE => check_own_message(&forge(body, style), style, options, Integrity::Failed),
        _ => check_key_or_signature(body),
    }
}

pub(crate) fn seeds() -> Seeds {
    let own = seeds::files("fuzz/seeds/openpgp", &[".pgp"]);
    let own_endings = [[MESSAGE, 0, 0], [MESSAGE, 0, CERTIFICATE | SECRET_KEY], [MESSAGE, 0, LOCKED_KEY]];
    let corpus = seeds::corpus(&[".pgp", ".gpg", ".signed", ".sig"]);
    let corpus_endings = [[MESSAGE, 0, SECRET_KEY | THREADED], [MESSAGE, 0, SECRET_KEY | UNAUTHENTICATED]];
    let keys = seeds::files("fuzz/seeds/openpgp", &["key-public.pgp", "key-secret.pgp", ".sig"]);
    let mut all = [
        seeds::with_endings(&own, &own_endings),
        seeds::with_endings(&corpus, &corpus_endings),
        seeds::with_endings(&keys, &[[KEY_OR_SIGNATURE, 0, 0]]),
    ]
    .concat();

    let plain = seeds::files("fuzz/seeds/openpgp", &["signed.pgp", "zlib.pgp"]);
    let two_parts = literal(&[7; 600], Some(9));
    for style in 0..8 {
        all.extend(seeds::with_endings(
            &plain,
            &[[PACKETS_TO_ENCRYPT, style, CERTIFICATE], [PACKETS_TO_FORGE, style, 0]],
        ));
        let message = encrypt(&two_parts, Style::of(style));
        all.extend(seeds::with_endings(
            &[message],
            &[[MESSAGE, 0, LOCKED_KEY_WITH_WRONG_PASSPHRASE | UNAUTHENTICATED]],
        ));
    }

    let three_chunks = literal(&[7; 13_000], None);
    let seipd2 = 1 | Style::LARGE_CHUNKS;
    let threaded = [[PACKETS_TO_ENCRYPT, seipd2, THREADED], [PACKETS_TO_FORGE, seipd2, THREADED]];
    all.extend(seeds::with_endings(&[three_chunks], &threaded));
    all
}

/// Reads armor with any text around it, in pieces of any size. A valid message must give the same result with armor as
/// without. The last byte selects the form of the input, and the variant of the armor.
pub(crate) fn armor(data: &[u8]) {
    let Some((mode, rest)) = data.split_last() else { return };
    let reader = Reader::default();
    if *mode & 1 == 0 {
        let begin_line = if *mode & 2 == 0 { "-----BEGIN PGP MESSAGE-----\n" } else { "" };
        reader.read_in_any_split(&[begin_line.as_bytes(), rest].concat());
        return;
    }
    if detect_message(rest) != Some(MessageEncoding::Binary) {
        return;
    }

    let (output, mut report) = reader.read_in_any_split(rest);
    let (again, mut other) = reader.read_in_any_split(&add_armor(rest, *mode));
    assert!(output == again, "{} bytes, but {} with armor", output.len(), again.len());
    assert_eq!(other.details.pop().map(|(name, _)| name), Some("armor"));
    // Text before the armor and a missing checksum are reported; there may be no other difference.
    let is_about_armor = [&OPENPGP_LEADING, &OPENPGP_ARMOR_NO_CHECKSUM];
    other.findings.retain(|finding| !is_about_armor.contains(&finding.code));
    (report.input_bytes, other.input_bytes) = (0, 0);
    assert_eq!(report, other);
}

pub(crate) fn armor_seeds() -> Seeds {
    let messages = seeds::files("fuzz/seeds/openpgp", &["signed.pgp", "zlib.pgp", "to-key.pgp"]);
    let mut texts = seeds::corpus(&[".asc"]);
    for message in &messages {
        texts.push([add_armor(message, ARMOR_CHECKSUM | 8), b"\nmore text\n".to_vec()].concat());
    }
    [seeds::with_endings(&texts, &[[2]]), seeds::with_endings(&messages, &[[1], [63]])].concat()
}

/// Whether trying a passphrase on `file` may take a tenth of a second, as it does for a message by gpg.
pub(crate) fn may_derive_slowly(file: &[u8]) -> bool {
    const SEARCHED_BYTES: usize = 256;
    /// This encoded count stands for hashing 256 KiB.
    const MAX_QUICK_COUNT: u8 = 0x80;

    // An iterated S2K specifier consists of its type, a hash algorithm, eight bytes of salt and the count.
    let is_slow = |specifier: &[u8]| matches!(specifier, [3, 1..=3 | 8..=14, .., count] if *count > MAX_QUICK_COUNT);
    let head = &file[..file.len().min(SEARCHED_BYTES)];
    head.windows(11).any(is_slow) || detect_message(file) == Some(MessageEncoding::Armored)
}

/// Allows a few attempts to find a key, because each of them is quick.
pub(crate) fn openpgp_limits() -> Limits {
    limits().adjusted(|limits| {
        limits.openpgp_session_keys = 4;
        limits.openpgp_chunk_bytes = 1 << 20;
        limits.argon2_bytes = 64 << 10;
    })
}

#[derive(Default)]
pub(crate) struct Reader {
    pub(crate) secrets: KnownSecrets,
    pub(crate) trust: TrustPolicy,
    /// Whether a message in pieces is read on several threads.
    pub(crate) is_threaded: bool,
}

impl Reader {
    fn new(options: u8, secrets: KnownSecrets) -> Self {
        let certificates = if options & CERTIFICATE == 0 { Vec::new() } else { vec![PUBLIC_KEY_FILE.to_vec()] };
        let allow_unauthenticated = options & UNAUTHENTICATED != 0;
        let trust = TrustPolicy { allow_unauthenticated, certificates: certificates.into() };
        Self { secrets, trust, is_threaded: options & THREADED != 0 }
    }

    pub(crate) fn read(&self, source: Box<dyn Source>, threads: usize) -> (Vec<u8>, LayerReport) {
        let mut secrets = self.secrets.clone();
        let opened =
            open_openpgp(Box::new(source), Depth::default(), &openpgp_limits(), &self.trust, &mut secrets, threads);
        let (output, mut reports) = match opened.expect("memory can be read") {
            OpenedLayer::Readable(layer) => drain(layer),
            OpenedLayer::Unreadable(reports) => (Vec::new(), reports),
        };

        let report = reports.pop().expect("one report");
        assert!(reports.is_empty());
        assert_eq!(report.format, Format::OpenPgp);
        assert_eq!(report.output_bytes, output.len() as u64);
        (output, report)
    }

    /// Returns the output and the report, which must not depend on the sizes of the pieces or on the threads.
    fn read_in_any_split(&self, message: &[u8]) -> (Vec<u8>, LayerReport) {
        let bytes = Bytes::copy_from_slice(message);
        let (output, report) = self.read(whole(&bytes), 1);
        for (name, source) in pieces(&bytes) {
            let (again, other) = self.read(source, if self.is_threaded { THREADS } else { 1 });
            assert_eq!(report, other, "{name}");
            assert!(output == again, "{name}: {} and {} bytes differ", output.len(), again.len());
        }
        (output, report)
    }
}

fn selected_secrets(options: u8, message: &[u8]) -> KnownSecrets {
    let (mut passphrases, key_files) = match options & SECRET_BITS {
        SECRET_KEY => (vec![CORPUS_PASSPHRASE], vec![SECRET_KEY_FILE]),
        LOCKED_KEY => (vec![PASSPHRASE, CORPUS_PASSPHRASE], vec![LOCKED_KEY_FILE, PUBLIC_KEY_FILE]),
        LOCKED_KEY_WITH_WRONG_PASSPHRASE => (vec![PASSPHRASE], vec![LOCKED_KEY_FILE]),
        _ => (Vec::new(), Vec::new()),
    };
    if may_derive_slowly(message) {
        passphrases.clear();
    }
    KnownSecrets {
        passphrases: to_secrets(&passphrases),
        secret_keys: to_secrets(&key_files),
        ..KnownSecrets::default()
    }
}

fn to_secrets(values: &[&[u8]]) -> Vec<Secret> {
    values.iter().map(|value| Secret::new(value.to_vec())).collect()
}

/// `expected` is the result of the integrity check, if this style of message has one.
fn check_own_message(message: &[u8], style: Style, options: u8, expected: Integrity) {
    let is_unprotected = style.encryption == Encryption::Unprotected;
    let mut reader = Reader::new(options, own_secrets());
    // Otherwise, a forged SEIPD v1 packet could pass for one without an integrity check.
    reader.trust.allow_unauthenticated = is_unprotected;
    let (_, report) = reader.read_in_any_split(message);

    if is_unprotected {
        assert_eq!(report.integrity, Integrity::Absent, "{:?}", report.findings);
        assert!(!report.authenticated);
        assert!(report.findings.iter().any(|finding| finding.code == &code::OPENPGP_NO_INTEGRITY));
        return;
    }
    assert_eq!(report.integrity, expected, "{:?}", report.findings);
    if expected == Integrity::Failed {
        let allowed = [&code::OPENPGP_WEAK_S2K, &code::OPENPGP_INTEGRITY, &code::OPENPGP_SHORT_PARTIAL];
        assert!(report.findings.iter().all(|finding| allowed.contains(&finding.code)), "{:?}", report.findings);
        let allowed = ["cipher", "aead", "s2k", "session-keys", "packet", "framing"];
        assert!(report.details.iter().all(|(name, _)| allowed.contains(name)), "{:?}", report.details);
    }
}

/// The public part of a key file must have no secret key, and detached signatures must not depend on the sizes of the
/// pieces.
fn check_key_or_signature(file: &[u8]) {
    let _ = has_unknown_key(file);
    assert!(!has_secret_key(&Secret::new(public_certificates(file))));

    let expected = verify_detached(file, &[SIGNED_TEXT]);
    for pieces in slices(SIGNED_TEXT) {
        assert_eq!(expected, verify_detached(file, &pieces));
    }
}

fn verify_detached(file: &[u8], pieces: &[&[u8]]) -> Option<Vec<SignatureResult>> {
    let mut signatures = DetachedSignatures::parse(file, &[PUBLIC_KEY_FILE.to_vec()])?;
    for piece in pieces {
        signatures.update(piece);
    }
    Some(signatures.verify())
}
