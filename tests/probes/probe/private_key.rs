//! The probe `private-key`: formats, weak keys and damage, tested against openssl.

use support::digest::sha256;
use support::findings::has_warning;
use support::launch::tool;
use support::{is_nightly, sampled};
use veritar_core::Limits;
use veritar_probe::{PairCheck, ProbeInput, ProbeResult, ProbeSettings, PublicHalf, check_key, find_probe};

use super::openssl::{Openssl, bit_flips, certificate, chain, decode_pem, fact, facts, fixture, key, public_half};
use super::{codes, run_probe};

/// Name, options of `openssl genpkey`, expected algorithm, and whether it is supported.
const ALGORITHMS: &[(&str, &str, &str, bool)] = &[
    ("rsa1024", "-algorithm RSA -pkeyopt rsa_keygen_bits:1024", "RSA", true),
    ("rsa2048", "-algorithm RSA -pkeyopt rsa_keygen_bits:2048", "RSA", true),
    ("rsa4096", "-algorithm RSA -pkeyopt rsa_keygen_bits:4096", "RSA", true),
    ("p256", "-algorithm EC -pkeyopt ec_paramgen_curve:P-256", "P-256", true),
    ("p384", "-algorithm EC -pkeyopt ec_paramgen_curve:P-384", "P-384", true),
    ("p521", "-algorithm EC -pkeyopt ec_paramgen_curve:P-521", "P-521", true),
    ("p224", "-algorithm EC -pkeyopt ec_paramgen_curve:P-224", "EC P-224", false),
    ("p192", "-algorithm EC -pkeyopt ec_paramgen_curve:P-192", "EC P-192", false),
    ("k256", "-algorithm EC -pkeyopt ec_paramgen_curve:secp256k1", "EC secp256k1", false),
    ("bp256", "-algorithm EC -pkeyopt ec_paramgen_curve:brainpoolP256r1", "EC brainpoolP256r1", false),
    ("bp512", "-algorithm EC -pkeyopt ec_paramgen_curve:brainpoolP512r1", "EC brainpoolP512r1", false),
    ("sm2", "-algorithm EC -pkeyopt ec_paramgen_curve:SM2", "EC SM2", false),
    ("ed25519", "-algorithm ED25519", "Ed25519", true),
    ("ed448", "-algorithm ED448", "Ed448", false),
    ("x25519", "-algorithm X25519", "X25519", false),
];

/// Description, content, expected codes, and offset of the first.
type Case = (&'static str, Vec<u8>, &'static [&'static str], Option<u64>);

#[test]
fn facts_agree_with_openssl() {
    let Some(openssl) = Openssl::new() else { return };
    // These differ from another algorithm of the list only in their size.
    let is_nightly_only = |name: &str| ["rsa4096", "p224", "bp512"].contains(&name);
    let algorithms = ALGORITHMS.iter().filter(|(name, ..)| is_nightly() || !is_nightly_only(name));
    for (name, options, algorithm, is_supported) in algorithms {
        openssl.run(&format!("genpkey {options} -out {name}.pem"));
        let public = sha256(&openssl.run(&format!("pkey -in {name}.pem -pubout -outform DER")));
        let text = String::from_utf8(openssl.run(&format!("pkey -in {name}.pem -noout -text"))).unwrap();
        let has_public = text.contains("pub:") || text.contains("modulus:");
        let mut formats = vec![
            ("PKCS#8", "PEM", format!("pkey -in {name}.pem")),
            ("PKCS#8", "DER", format!("pkcs8 -topk8 -nocrypt -in {name}.pem -outform DER")),
        ];
        if let Some(old) = name
            .starts_with("rsa")
            .then_some("PKCS#1")
            .or((text.contains("ASN1 OID") && *name != "sm2").then_some("SEC 1"))
        {
            formats.push((old, "PEM", format!("pkey -in {name}.pem -traditional")));
            formats.push((old, "DER", format!("pkey -in {name}.pem -traditional -outform DER")));
        }
        for (format, encoding, arguments) in formats {
            let result = key(&openssl.run(&arguments));
            let what = format!("{name} as {format} in {encoding}: {:?}", result.faults());
            assert_eq!(fact(&result, "format"), format, "{what}");
            assert_eq!(fact(&result, "encoding"), encoding, "{what}");
            assert_eq!(fact(&result, "algorithm"), *algorithm, "{what}");
            assert_eq!(fact(&result, "encrypted"), "no", "{what}");
            let mut expected = Vec::new();
            if *is_supported {
                assert!(matches!(public_half(&result), PublicHalf::Derived(_)), "{what}");
            } else {
                expected.push("key/unknown-algorithm");
            }
            if has_public && *algorithm != "Ed448" && *algorithm != "X25519" {
                assert_eq!(fact(&result, "public-key"), public, "{what}");
                let bits = fact(&result, "bits");
                assert!(
                    text.contains(&format!("({bits} bit")) || algorithm.starts_with("Ed"),
                    "{what}, {bits}: {text}"
                );
            }
            if ["rsa1024", "p192"].contains(name) {
                expected.push("key/weak");
            }
            assert_eq!(codes(&result), expected, "{what}");
        }
    }
}

#[test]
fn encrypted_keys_have_no_public_half() {
    let Some(openssl) = Openssl::new() else { return };
    openssl.run("genpkey -algorithm RSA -pkeyopt rsa_keygen_bits:2048 -out rsa.pem");
    openssl.run("genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out ec.pem");
    openssl.run("genpkey -algorithm ED25519 -out ed.pem");
    for (arguments, format, encryption) in [
        ("pkey -in rsa.pem -aes256 -passout pass:x", "PKCS#8", "PBES2, PBKDF2, AES-256-CBC"),
        ("pkey -in ed.pem -aes128 -passout pass:x", "PKCS#8", "PBES2, PBKDF2, AES-128-CBC"),
        ("pkey -in ec.pem -des3 -passout pass:x", "PKCS#8", "PBES2, PBKDF2, 3DES-CBC"),
        ("pkcs8 -topk8 -in ec.pem -v2 des3 -passout pass:x -outform DER", "PKCS#8", "PBES2, PBKDF2, 3DES-CBC"),
        ("pkcs8 -topk8 -in ec.pem -scrypt -passout pass:x", "PKCS#8", "PBES2, scrypt, AES-256-CBC"),
        ("pkcs8 -topk8 -in ec.pem -v1 PBE-SHA1-3DES -passout pass:x", "PKCS#8", "PKCS#12 with SHA-1 and 3DES"),
        ("pkey -in rsa.pem -traditional -aes256 -passout pass:x", "PKCS#1", "AES-256-CBC"),
        ("pkey -in ec.pem -traditional -des3 -passout pass:x", "SEC 1", "DES-EDE3-CBC"),
    ] {
        let content = openssl.run(arguments);
        let result = key(&content);
        assert_eq!(codes(&result), ["key/encrypted"], "{arguments}: {:?}", result.faults());
        assert_eq!(fact(&result, "format"), format, "{arguments}");
        assert_eq!(fact(&result, "encrypted"), "yes", "{arguments}");
        assert_eq!(fact(&result, "encryption"), encryption, "{arguments}");
        assert!(matches!(public_half(&result), PublicHalf::Unavailable(_)), "{arguments}");
        let other = certificate(&fixture("ucp-cluster-root-ca/cert.pem"));
        assert!(matches!(check_key(public_half(&result), chain(&other)), PairCheck::Undetermined(_)));

        // Without a few base64 characters, the data is not a multiple of the cipher's block.
        if content.starts_with(b"-----") && !arguments.contains("-v1") {
            let text = String::from_utf8(content).unwrap();
            let end = text.find("\n-----END").unwrap();
            let truncated = [&text[..(end - 8) & !3], &text[end..]].concat();
            assert_eq!(codes(&key(truncated.as_bytes())), ["key/damaged"], "{arguments}: {truncated}");
        }
    }
}

#[test]
fn openssh_keys_are_recognised() {
    if !support::program("ssh-keygen") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    for (kind, algorithm, passphrase) in
        [("ed25519", "ssh-ed25519", ""), ("ecdsa", "ecdsa-sha2-nistp256", "secret"), ("rsa", "ssh-rsa", "")]
    {
        let path = folder.path().join(kind);
        let mut command = tool("ssh-keygen");
        command.args(["-q", "-a", "1", "-t", kind, "-N", passphrase, "-f"]).arg(&path);
        assert!(command.status().unwrap().success());
        let result = key(&std::fs::read(&path).unwrap());
        let expected = if passphrase.is_empty() { "key/unknown-algorithm" } else { "key/encrypted" };
        assert_eq!(codes(&result), [expected], "{:?}", result.faults());
        assert_eq!(fact(&result, "format"), "OpenSSH");
        assert_eq!(fact(&result, "algorithm"), algorithm);
    }
}

/// Replaces `from`, which must occur, once.
fn replace(text: &str, from: &str, to: &str) -> Vec<u8> {
    assert!(text.contains(from), "{from:?}");
    text.replacen(from, to, 1).into_bytes()
}

#[test]
fn damage_is_reported_with_its_offset() {
    let pem = String::from_utf8(fixture("ucp-cluster-root-ca/key.pem")).unwrap();
    let certificate = String::from_utf8(fixture("ucp-cluster-root-ca/cert.pem")).unwrap();
    let der = decode_pem(pem.as_bytes());
    let label = pem.lines().next().unwrap().trim_matches('-').strip_prefix("BEGIN ").unwrap();
    let (begin, end) = (format!("-----BEGIN {label}-----"), format!("-----END {label}-----"));
    let first = &pem[begin.len() + 1..begin.len() + 65];
    let cases: Vec<Case> = vec![
        ("intact", pem.clone().into(), &[], None),
        ("CRLF", pem.replace('\n', "\r\n").into(), &[], None),
        ("no last line feed", pem.trim_end().into(), &[], None),
        ("text before", format!("Bag Attributes: ü\n{pem}").into(), &[], None),
        ("intact DER", der.clone(), &[], None),
        ("empty", Vec::new(), &["key/empty"], None),
        ("spaces", b" \n\n".to_vec(), &["key/none"], None),
        ("zeros", vec![0; 227], &["key/none"], None),
        ("a page", b"<html>not found</html>\n".to_vec(), &["key/none"], None),
        (
            "UTF-16",
            pem.encode_utf16().fold(vec![0xFF, 0xFE], |mut all, unit| {
                all.extend_from_slice(&unit.to_le_bytes());
                all
            }),
            &["key/none"],
            None,
        ),
        ("a certificate", certificate.clone().into(), &["key/none"], None),
        ("a certificate in DER", decode_pem(certificate.as_bytes()), &["key/none"], None),
        ("base64 only", base64_lines(&pem).into(), &["key/none"], None),
        ("byte order mark", format!("\u{FEFF}{pem}").into(), &["key/damaged"], Some(0)),
        ("indented", format!("  {}", pem.replace('\n', "\n  ")).into(), &["key/damaged"], Some(0)),
        ("no END", replace(&pem, &end, ""), &["key/damaged"], Some(0)),
        ("no BEGIN", replace(&pem, &begin, ""), &["key/damaged"], None),
        ("half of END", pem[..pem.len() - 6].into(), &["key/damaged"], Some(pem.find("-----END").unwrap() as u64)),
        ("truncated", pem[..100].into(), &["key/damaged"], Some(0)),
        ("another END", replace(&pem, &end, "-----END CERTIFICATE-----"), &["key/damaged"], None),
        ("invalid character", replace(&pem, first, "not~base64"), &["key/damaged"], Some(begin.len() as u64 + 4)),
        ("a character missing", replace(&pem, first, &first[1..]), &["key/damaged"], None),
        ("a line missing", replace(&pem, &format!("{first}\n"), ""), &["key/damaged"], None),
        ("empty block", format!("{begin}\n{end}\n").into(), &["key/damaged"], None),
        ("label of another format", pem.replace(label, "RSA PRIVATE KEY").into(), &["key/irregular"], Some(0)),
        ("unknown label", pem.replace(label, "PRIVATE KEX").into(), &["key/none"], None),
        ("a certificate labelled as a key", certificate.replace("CERTIFICATE", label).into(), &["key/damaged"], None),
        ("trailing zeros", [pem.as_bytes(), &[0; 100]].concat(), &["key/irregular"], Some(pem.len() as u64)),
        ("twice", format!("{pem}{pem}").into(), &["key/several"], None),
        ("twice on one line", format!("{}{pem}", pem.trim_end()).into(), &["key/damaged", "key/damaged"], None),
        ("DER truncated", der[..der.len() - 1].into(), &["key/damaged"], Some(0)),
        ("DER with trailing data", [&der[..], &[0]].concat(), &["key/damaged"], Some(der.len() as u64)),
    ];
    for (what, content, expected, offset) in cases {
        let result = key(&content);
        assert_eq!(codes(&result), expected, "{what}: {:?}", result.faults());
        if let Some(offset) = offset {
            assert_eq!(result.faults()[0].offset, Some(offset), "{what}: {:?}", result.faults());
        }
    }
}

fn base64_lines(pem: &str) -> String {
    pem.lines().filter(|line| !line.starts_with('-')).map(|line| format!("{line}\n")).collect()
}

#[test]
fn other_files_are_recognised() {
    let Some(openssl) = Openssl::new() else { return };
    openssl.certificate("a", "-algorithm EC -pkeyopt ec_paramgen_curve:P-256", "/CN=a", "", None);
    openssl.run("crl2pkcs7 -nocrl -certfile a.crt -out a.p7");
    openssl.run("pkcs12 -export -in a.crt -inkey a.key -passout pass:x -out a.p12");
    let der = |kind: &str| openssl.run(&format!("{kind} -outform DER"));
    for (content, description) in [
        (openssl.read("a.csr"), "a certificate signing request"),
        (openssl.read("a.p7"), "a PKCS#7 bundle"),
        (openssl.read("a.p12"), "a PKCS#12 store"),
        (openssl.run("pkey -in a.key -pubout"), "a public key"),
        (openssl.run("ecparam -name prime256v1"), "parameters without a key"),
        (der("req -in a.csr"), "a certificate signing request"),
        (der("pkey -in a.key -pubout"), "a public key"),
        (der("x509 -in a.crt"), "a certificate"),
    ] {
        for name in ["private-key", "certificate"] {
            let result = run_probe(name, "x", &content, &ProbeSettings::new(), None);
            if name == "certificate" && description == "a certificate" {
                assert_eq!(codes(&result), [""; 0]);
                continue;
            }
            let expected = if name == "certificate" { "certificate/none" } else { "key/none" };
            assert_eq!(codes(&result), [expected], "{description}: {:?}", result.faults());
            assert!(result.faults()[0].message.contains(description), "{description}: {:?}", result.faults());
        }
    }
    let swapped = run_probe("certificate", "x", &openssl.read("a.key"), &ProbeSettings::new(), None);
    assert!(codes(&swapped).contains(&"certificate/none"), "{:?}", swapped.faults());
}

#[test]
fn parameters_and_certificates_next_to_a_key_are_allowed() {
    let Some(openssl) = Openssl::new() else { return };
    let both = openssl.run("ecparam -name prime256v1 -genkey");
    assert!(both.starts_with(b"-----BEGIN EC PARAMETERS-----"));
    assert_eq!(codes(&key(&both)), [""; 0]);
    let together = [&fixture("ucp-cluster-root-ca/cert.pem")[..], &both].concat();
    assert_eq!(codes(&key(&together)), [""; 0]);
    assert_eq!(codes(&certificate(&together)), ["certificate/irregular"]);
}

#[test]
fn only_names_of_header_fields_are_reported() {
    let Some(openssl) = Openssl::new() else {
        return;
    };
    openssl.run("genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out a.key");
    let pem = String::from_utf8(openssl.read("a.key")).unwrap();
    let fields = "kek-version: 0\nraft-dek: EgSECRETSECRETSECRETSECRET==\n\n";
    let swarm = replace(&pem, "KEY-----\n", &format!("KEY-----\n{fields}"));
    openssl.write("swarm.key", &swarm);
    let result = key(&swarm);
    assert_eq!(codes(&result), [""; 0], "{:?}", result.faults());
    assert_eq!(facts(&result, "header"), ["kek-version", "raft-dek"]);
    assert_eq!(fact(&result, "public-key"), sha256(&openssl.run("pkey -in a.key -pubout -outform DER")));
    assert!(!format!("{result:?}").contains("SECRET"), "{result:?}");
    let bare = replace(&pem, "KEY-----\n", &format!("KEY-----\n{}", fields.trim_end_matches('\n').to_owned() + "\n"));
    assert_eq!(codes(&key(&bare)), ["key/damaged"]);
}

#[test]
fn results_contain_no_private_key() {
    let Some(openssl) = Openssl::new() else { return };
    for (name, options, ..) in ALGORITHMS.iter().filter(|(name, ..)| *name != "rsa4096") {
        openssl.run(&format!("genpkey {options} -out {name}.pem"));
        let text = String::from_utf8(openssl.run(&format!("pkey -in {name}.pem -noout -text"))).unwrap();
        let secret = text.split_once("priv:").or_else(|| text.split_once("privateExponent:")).unwrap().1;
        let secret: String =
            secret.lines().skip(1).take(2).flat_map(str::chars).filter(char::is_ascii_hexdigit).collect();
        let bytes: Vec<u8> =
            (2..secret.len() / 2).map(|at| u8::from_str_radix(&secret[at * 2..at * 2 + 2], 16).unwrap()).collect();
        let list = format!("{:?}", &bytes[..12]);
        let mut contents = vec![openssl.read(&format!("{name}.pem"))];
        contents.push(decode_pem(&contents[0]));
        // An error must not quote the key either.
        contents.push(contents[1][..contents[1].len() - 1].to_vec());
        for content in contents {
            let result = key(&content);
            let debug = format!("{result:?}");
            assert!(!debug.contains(list.trim_matches(['[', ']'])), "{name}: {debug}");
            assert!(!debug.to_lowercase().contains(&secret[4..28]), "{name}: {debug}");
        }
    }
}

pub fn check_once(content: &[u8]) -> ProbeResult {
    let limits = Limits::default();
    let kind = find_probe("private-key").unwrap();
    let settings = ProbeSettings::new();
    let size = content.len() as u64;
    let mut probe =
        (kind.start)(&ProbeInput { path: b"key", size, settings: &settings, limits: &limits, restore_time: None });
    probe.update(content);
    probe.finish()
}

#[test]
fn every_bit_flip_is_found() {
    let pem = fixture("ucp-cluster-root-ca/key.pem");
    let der = decode_pem(&pem);
    // The last line feed is not part of the block.
    for content in [pem.trim_ascii_end(), &der] {
        for (at, bit, flipped) in sampled(7, bit_flips(content)) {
            let result = check_once(&flipped);
            assert!(has_warning(&result), "bit {bit} of byte {at}: {:?}", String::from_utf8_lossy(&flipped));
        }
    }
    let Some(openssl) = Openssl::new() else { return };
    openssl.run("genpkey -algorithm RSA -pkeyopt rsa_keygen_bits:512 -out rsa.pem");
    for arguments in ["pkcs8 -topk8 -nocrypt -in rsa.pem -outform DER", "pkey -in rsa.pem -outform DER -traditional"] {
        for (at, bit, flipped) in sampled(7, bit_flips(&openssl.run(arguments))) {
            let result = check_once(&flipped);
            let codes = codes(&result);
            assert!(codes.iter().any(|code| *code != "key/weak"), "bit {bit} of byte {at} of {arguments}: {codes:?}");
        }
    }
}

/// An Ed25519 key is any 32 bytes, so a flipped bit is only found by comparing with the certificate. In an encrypted
/// key, it is not found without the passphrase.
#[test]
fn bit_flips_that_only_the_certificate_reveals() {
    let Some(openssl) = Openssl::new() else { return };
    openssl.certificate("ed", "-algorithm ED25519", "/CN=ed", "", None);
    let other = certificate(&openssl.read("ed.crt"));
    let der = openssl.run("pkcs8 -topk8 -nocrypt -in ed.key -outform DER");
    assert_eq!(check_key(public_half(&check_once(&der)), chain(&other)), PairCheck::Match);
    let mut unnoticed = 0;
    for (at, bit, flipped) in bit_flips(&der) {
        let result = check_once(&flipped);
        if !has_warning(&result) {
            unnoticed += 1;
            assert!(
                !matches!(check_key(public_half(&result), chain(&other)), PairCheck::Match),
                "bit {bit} of byte {at}"
            );
        }
    }
    // Its 32 bytes, and bits that turn the algorithm's identifier into another known one.
    assert!((256..300).contains(&unnoticed), "{unnoticed}");

    let encrypted = openssl.run("pkcs8 -topk8 -in ed.key -v2 aes256 -passout pass:x -outform DER");
    let data = encrypted.len() - 64..encrypted.len();
    for (at, bit, flipped) in bit_flips(&encrypted).filter(|(at, ..)| data.contains(at)) {
        assert_eq!(codes(&check_once(&flipped)), ["key/encrypted"], "bit {bit} of byte {at}");
    }
}

#[test]
fn mixed_halves_are_inconsistent() {
    let Some(openssl) = Openssl::new() else { return };
    openssl.run("genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out a.pem");
    openssl.run("genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out b.pem");
    let (a, b) = (
        openssl.run("pkcs8 -topk8 -nocrypt -in a.pem -outform DER"),
        openssl.run("pkcs8 -topk8 -nocrypt -in b.pem -outform DER"),
    );
    assert_eq!(a.len(), b.len());
    // The public half is the last 65 bytes of the file.
    let mixed = [&a[..a.len() - 65], &b[b.len() - 65..]].concat();
    openssl.write("mixed.der", &mixed);
    assert!(!openssl.try_run("pkey -in mixed.der -inform DER -check -noout").success);
    assert_eq!(codes(&key(&mixed)), ["key/inconsistent"]);
}

#[test]
fn number_of_keys_is_limited() {
    let key = fixture("ucp-controller-server-certs/key.pem");
    let start = std::time::Instant::now();
    let result = run_probe("private-key", "k", &key.repeat(20_000), &ProbeSettings::default(), None);
    assert!(start.elapsed().as_secs() < 60, "{:?}", start.elapsed());
    assert_eq!(codes(&result), ["limit/reached", "key/several"]);
    assert_eq!(fact(&result, "keys"), "64");
}
