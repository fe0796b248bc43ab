//! Reads compressed and encrypted archives with gpg, gzip and zstd.

use std::io::Write as _;
use std::path::Path;
use std::process::{Output, Stdio};

use support::launch::tool;
use support::openpgp::{Gpg, known, noise};
use support::{by_tier, is_nightly, program, sampled};
use veritar_backup::{ArchiveEncoding, Compression, Encryption, SeipdVersion};
use veritar_core::Secret;

use super::{COMPRESSIONS, Shared, assert_decodes, by_certificates, encoded, is_complete};

/// Encrypts with the passphrase that [`Gpg`] uses.
fn with_passphrase(compression: Compression) -> ArchiveEncoding {
    let passphrases = vec![Secret::new(b"secret".to_vec())];
    ArchiveEncoding { compression, encryption: Some(Encryption { passphrases, ..Encryption::default() }) }
}

fn run(program: &str, arguments: &[&str], input: &Path) -> Output {
    let input = std::fs::File::open(input).unwrap();
    tool(program).args(arguments).stdin(Stdio::from(input)).stderr(Stdio::piped()).output().unwrap()
}

#[test]
fn gzip_and_zstd_decompress_the_archive() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("archive");
    let content: Vec<u8> = noise(by_tier(600_000, 3_000_000)).into_iter().map(|byte| byte & 0x1f).collect();
    let high_zstd = Compression::Zstd(by_tier(9, 19));
    let cases = [("gzip", Compression::Gzip(1)), ("gzip", Compression::Gzip(9)), ("zstd", high_zstd)];
    for (name, compression) in cases.into_iter().chain([("zstd", Compression::Zstd(1))]) {
        if !program(name) {
            continue;
        }
        let encoding = ArchiveEncoding { compression, encryption: None };
        let bytes = encoded(&encoding, &content, 10_240);
        std::fs::write(&path, &bytes).unwrap();
        let test = run(name, &["-t"], &path);
        assert!(test.status.success(), "{}", String::from_utf8_lossy(&test.stderr));
        assert!(run(name, &["-d", "-c"], &path).stdout == content, "{name}");
        // Without `finish` the archive is truncated.
        let output = Shared::default();
        let mut encoder = encoding.encoder(output.clone()).unwrap();
        // zstd collects several windows of data before it writes any.
        while output.bytes().is_empty() {
            encoder.write_all(&content).unwrap();
        }
        drop(encoder);
        std::fs::write(&path, output.bytes()).unwrap();
        assert!(!run(name, &["-t"], &path).status.success(), "{name}");
    }
}

/// RFC 1952, section 2.3: no flags, no time; RFC 8878, section 3.1.1.1.1: bit 2 announces the checksum.
#[test]
fn compression_headers_have_no_metadata() {
    let gzip = encoded(&ArchiveEncoding { compression: Compression::Gzip(6), encryption: None }, b"content", 7);
    assert_eq!(gzip[..8], [0x1f, 0x8b, 8, 0, 0, 0, 0, 0]);
    let zstd = encoded(&ArchiveEncoding { compression: Compression::Zstd(3), encryption: None }, b"content", 7);
    assert_eq!((&zstd[..4], zstd[4] & 4), (&[0x28, 0xb5, 0x2f, 0xfd][..], 4));
}

#[test]
#[ignore = "nightly: compares many cases with other programs"]
fn gpg_decrypts_with_a_passphrase() {
    let Some(gpg) = Gpg::start() else { return };
    for size in [0, 600, 9_500_000] {
        let content = noise(size);
        for compression in COMPRESSIONS {
            let inner = encoded(&ArchiveEncoding { compression, encryption: None }, &content, 10_240);
            let bytes = encoded(&with_passphrase(compression), &content, 10_240);
            assert!(gpg.on(&bytes, &["--decrypt"]) == inner, "{size} bytes, {compression:?}");
        }
    }
    let bytes = encoded(&with_passphrase(Compression::None), &noise(600), 600);
    let listing = String::from_utf8(gpg.on(&bytes, &["--list-packets"])).unwrap();
    let skesk = [":symkey enc packet: version 4, cipher 9,", "s2k 3, hash 8, seskey 256 bits", "count 65011712 (255)"];
    for expected in skesk.into_iter().chain(["mdc_method: 2", "mode b (62), created 0, name=\"\""]) {
        assert!(listing.contains(expected), "{expected} is not in {listing}");
    }
    assert!(!listing.contains("compressed"), "{listing}");
}

/// Sizes at which a length gets another octet (RFC 4880, section 4.2.2), or at which a part of 2^18 bytes is full. The
/// literal packet has 6 bytes before the content; the encrypted one has a prefix of 18 bytes and two headers.
#[test]
fn gpg_decrypts_messages_of_all_edge_sizes() {
    let Some(gpg) = Gpg::start() else { return };
    gpg.run(&["--quick-generate-key", "edges@example.org", "ed25519", "sign", "never"]);
    gpg.run(&["--quick-add-key", &gpg.fingerprint("edges@example.org"), "cv25519", "encr", "never"]);
    let encoding = by_certificates(Compression::None, SeipdVersion::V1, vec![gpg.run(&["--export"])]);
    let secrets = known(&["secret"], &[gpg.run(&["--export-secret-keys"])]);
    let part = 1 << 18;
    let literal_sizes = [192 - 6, 8_384 - 6, part - 6, 2 * part - 6];
    let seipd_sizes = [192 - 49, 8_384 - 50, part - 30, part - 31, part - 52, part - 53, 2 * part - 31, 2 * part - 53];
    for edge in literal_sizes.into_iter().chain(seipd_sizes) {
        for size in (edge - 1..=edge + 1).filter(|size| *size == edge || is_nightly()) {
            let content = noise(size);
            // The pieces are not aligned with the parts.
            let bytes = encoded(&encoding, &content, 100_003);
            assert_decodes(&bytes, &secrets, &content, &format!("{size} bytes"));
            // gpg is slow, so it reads only one size of three.
            assert!(size != edge || gpg.on(&bytes, &["--decrypt"]) == content, "{size} bytes");
        }
    }
}

#[test]
fn gpg_decrypts_with_its_secret_keys() {
    let Some(gpg) = Gpg::start() else { return };
    let Some(other) = Gpg::start() else { return };
    let content = noise(50_000);
    gpg.run(&["--quick-generate-key", "first@example.org", "rsa2048", "sign,encr", "never"]);
    gpg.run(&["--quick-generate-key", "second@example.org", "ed25519", "sign", "never"]);
    gpg.run(&["--quick-add-key", &gpg.fingerprint("second@example.org"), "cv25519", "encr", "never"]);
    gpg.run(&["--quick-generate-key", "third@example.org", "nistp256", "sign", "never"]);
    gpg.run(&["--quick-add-key", &gpg.fingerprint("third@example.org"), "nistp384", "encr", "never"]);
    let users = ["first@example.org", "second@example.org", "third@example.org"];
    for (user, armor) in sampled(3, users.into_iter().flat_map(|user| [(user, false), (user, true)])) {
        let arguments = [&["--export"][..], if armor { &["--armor"] } else { &[] }, &[user]].concat();
        let bytes =
            encoded(&by_certificates(Compression::None, SeipdVersion::V1, vec![gpg.run(&arguments)]), &content, 700);
        assert!(gpg.on(&bytes, &["--decrypt"]) == content, "{user}");
        // The passphrase alone, without the secret key, does not decrypt it.
        assert!(!is_complete(&bytes, &known(&["secret"], &[])));
        let secret = gpg.run(&["--export-secret-keys", user]);
        assert_decodes(&bytes, &known(&["secret"], &[secret]), &content, user);
    }
    // All certificates, and a passphrase.
    let mut encoding = by_certificates(Compression::Gzip(6), SeipdVersion::V1, vec![gpg.run(&["--export"])]);
    encoding.encryption.as_mut().unwrap().passphrases = vec![Secret::new(b"secret".to_vec())];
    let bytes = encoded(&encoding, &content, 700);
    let inner = encoded(&ArchiveEncoding { compression: Compression::Gzip(6), encryption: None }, &content, 700);
    assert!(gpg.on(&bytes, &["--decrypt"]) == inner);
    assert!(other.on(&bytes, &["--decrypt"]) == inner);
    let listing = String::from_utf8(gpg.on(&bytes, &["--list-packets"])).unwrap();
    assert_eq!((listing.matches(":pubkey enc").count(), listing.matches(":symkey enc").count()), (3, 1), "{listing}");
}
