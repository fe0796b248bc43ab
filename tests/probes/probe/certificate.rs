//! The probe `certificate`, and the comparison of keys and certificates, tested against openssl.

use std::io::Read as _;

use support::digest::sha256;
use support::findings::has_warning;
use support::{Need, by_tier, corpus, skip};
use veritar_core::Limits;
use veritar_core::code::Severity;
use veritar_probe::{
    ContentFault, PairCheck, ProbeInput, ProbeResult, ProbeSettings, check_issuer, check_key, find_probe,
};

use super::openssl::{Openssl, bit_flips, certificate, chain, decode_pem, fact, facts, fixture, key, public_half};
use super::{codes, run_probe};

const P256: &str = "-algorithm EC -pkeyopt ec_paramgen_curve:P-256";
const CA: &str = "basicConstraints=critical,CA:TRUE\nkeyUsage=critical,keyCertSign,cRLSign\n";

fn at(content: &[u8], seconds: i64, settings: &[(&str, &str)]) -> ProbeResult {
    let settings: ProbeSettings =
        settings.iter().map(|(name, value)| ((*name).to_owned(), vec![(*value).to_owned()])).collect();
    run_probe("certificate", "cert.pem", content, &settings, Some(seconds))
}

fn now() -> i64 {
    let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap();
    i64::try_from(now.as_secs()).unwrap()
}

/// Description, content, expected codes, and offset of the first.
type Case = (&'static str, Vec<u8>, &'static [&'static str], Option<u64>);

#[test]
#[ignore = "nightly: compares many cases with other programs"]
fn facts_agree_with_openssl() {
    let Some(openssl) = Openssl::new() else { return };
    let names = "subjectAltName=DNS:example.org,DNS:*.example.org,IP:10.1.2.3,IP:2001:db8::1,email:a@example.org,\
                 URI:https://example.org/x\n";
    for (kind, how, sign, algorithm, signature, expected) in [
        ("rsa", "-algorithm RSA -pkeyopt rsa_keygen_bits:2048", "-sha256", "RSA", "RSA with SHA-256", &[][..]),
        ("rsa384", "-algorithm RSA -pkeyopt rsa_keygen_bits:2048", "-sha384", "RSA", "RSA with SHA-384", &[]),
        ("rsa224", "-algorithm RSA -pkeyopt rsa_keygen_bits:2048", "-sha224", "RSA", "RSA with SHA-224", &[]),
        ("rsa512", "-algorithm RSA -pkeyopt rsa_keygen_bits:4096", "-sha512", "RSA", "RSA with SHA-512", &[]),
        (
            "small",
            "-algorithm RSA -pkeyopt rsa_keygen_bits:1024",
            "-sha256",
            "RSA",
            "RSA with SHA-256",
            &["certificate/weak"],
        ),
        (
            "sha1",
            "-algorithm RSA -pkeyopt rsa_keygen_bits:2048",
            "-sha1",
            "RSA",
            "RSA with SHA-1",
            &["certificate/weak"],
        ),
        (
            "md5",
            "-algorithm RSA -pkeyopt rsa_keygen_bits:2048",
            "-md5",
            "RSA",
            "RSA with MD5",
            &["certificate/unknown-algorithm", "certificate/weak"],
        ),
        (
            "pss",
            "-algorithm RSA -pkeyopt rsa_keygen_bits:2048",
            "-sha256 -sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:17",
            "RSA",
            "RSASSA-PSS with SHA-256",
            &[],
        ),
        (
            "pss512",
            "-algorithm RSA -pkeyopt rsa_keygen_bits:2048",
            "-sha512 -sigopt rsa_padding_mode:pss",
            "RSA",
            "RSASSA-PSS with SHA-512",
            &[],
        ),
        (
            "psskey",
            "-algorithm RSA-PSS -pkeyopt rsa_keygen_bits:2048",
            "-sha256",
            "RSA",
            "RSASSA-PSS with SHA-256",
            &[],
        ),
        ("p256", P256, "-sha256", "P-256", "ECDSA with SHA-256", &[]),
        ("p256-512", P256, "-sha512", "P-256", "ECDSA with SHA-512", &[]),
        ("p384", "-algorithm EC -pkeyopt ec_paramgen_curve:P-384", "-sha384", "P-384", "ECDSA with SHA-384", &[]),
        (
            "p384-1",
            "-algorithm EC -pkeyopt ec_paramgen_curve:P-384",
            "-sha1",
            "P-384",
            "ECDSA with SHA-1",
            &["certificate/weak"],
        ),
        ("p521", "-algorithm EC -pkeyopt ec_paramgen_curve:P-521", "-sha512", "P-521", "ECDSA with SHA-512", &[]),
        ("p521-256", "-algorithm EC -pkeyopt ec_paramgen_curve:P-521", "-sha256", "P-521", "ECDSA with SHA-256", &[]),
        (
            "k256",
            "-algorithm EC -pkeyopt ec_paramgen_curve:secp256k1",
            "-sha256",
            "EC secp256k1",
            "ECDSA with SHA-256",
            &["certificate/unknown-algorithm"],
        ),
        ("ed25519", "-algorithm ED25519", "", "Ed25519", "Ed25519", &[]),
        ("ed448", "-algorithm ED448", "", "Ed448", "Ed448", &["certificate/unknown-algorithm"]),
    ] {
        let extensions = format!("{names}basicConstraints=CA:FALSE\n");
        let subject = "/C=DE/O=Example~\u{e4}\u{f6}/CN=host.example.org";
        openssl.certificate_signed(kind, how, subject, &extensions, None, sign);
        let pem = openssl.read(&format!("{kind}.crt"));
        let result = certificate(&pem);
        let openssl_prints = |what: &str| {
            let arguments = format!("x509 -in {kind}.crt -noout {what} -nameopt sname,utf8,sep_comma_plus_space");
            String::from_utf8(openssl.run(&arguments)).unwrap().trim_end().to_owned()
        };
        assert_eq!(codes(&result), expected, "{kind}: {:?}", result.faults());
        assert_eq!(format!("subject={}", fact(&result, "subject")), openssl_prints("-subject"), "{kind}");
        assert_eq!(format!("issuer={}", fact(&result, "issuer")), openssl_prints("-issuer"), "{kind}");
        assert_eq!(format!("serial={}", fact(&result, "serial").to_uppercase()), openssl_prints("-serial"), "{kind}");
        let days = openssl_prints("-startdate -enddate -dateopt iso_8601");
        let day = |name: &str| fact(&result, name).replace('T', " ");
        assert_eq!(days, format!("notBefore={}\nnotAfter={}", day("not-before"), day("not-after")), "{kind}");
        let print = openssl_prints("-fingerprint -sha256").replace(':', "").to_lowercase();
        assert_eq!(print, format!("sha256 fingerprint={}", fact(&result, "sha256")), "{kind}");
        let names = openssl_prints("-ext subjectAltName")
            .replace("IP Address:", "IP:")
            .replace("2001:DB8:0:0:0:0:0:1", "2001:db8::1");
        assert_eq!(facts(&result, "name").join(", "), names.lines().last().unwrap().trim(), "{kind}");
        assert_eq!(fact(&result, "authority"), "no", "{kind}");
        assert_eq!(fact(&result, "key-algorithm"), algorithm, "{kind}");
        assert_eq!(fact(&result, "signature-algorithm"), signature, "{kind}");
        if kind != "psskey" {
            let public = sha256(&openssl.run(&format!("pkey -in {kind}.key -pubout -outform DER")));
            assert_eq!(fact(&result, "public-key"), public, "{kind}");
        }
        let in_der = certificate(&openssl.run(&format!("x509 -in {kind}.crt -outform DER")));
        assert_eq!(in_der.facts()[1..], result.facts()[1..], "{kind}");
        assert_eq!(fact(&in_der, "encoding"), "DER");

        // The key and its certificate.
        let private_key = key(&openssl.read(&format!("{kind}.key")));
        let check = check_key(public_half(&private_key), chain(&result));
        match kind {
            "k256" | "ed448" => assert!(matches!(check, PairCheck::Undetermined(_)), "{kind}: {check:?}"),
            _ => assert_eq!(check, PairCheck::Match, "{kind}"),
        }
        if expected.contains(&"certificate/unknown-algorithm") {
            assert!(matches!(check_issuer(chain(&result), chain(&result)), PairCheck::Undetermined(_)), "{kind}");
            continue;
        }
        assert_eq!(check_issuer(chain(&result), chain(&result)), PairCheck::Match, "{kind}");

        // Flip a bit in the last byte of the signature, and one in the subject.
        let der = decode_pem(&pem);
        let name = der.windows(4).position(|window| window == b"host").unwrap();
        for offset in [der.len() - 1, name] {
            let mut flipped = der.clone();
            flipped[offset] ^= 1;
            openssl.write("flipped.der", &flipped);
            let verified = openssl.try_run("verify -check_ss_sig -CAfile flipped.der flipped.der");
            assert!(!verified.success, "{kind}");
            let result = certificate(&flipped);
            let has_error = result.faults().iter().any(|fault| fault.code.severity == Severity::Error);
            // With another subject it is no longer self-issued: only the comparison with the issuer fails.
            let issued = check_issuer(chain(&result), chain(&certificate(&pem)));
            assert!(
                has_error || matches!(issued, PairCheck::Mismatch(_)),
                "{kind}, offset {offset}: {:?}",
                result.faults()
            );
        }
    }
}

#[test]
fn validity_agrees_with_openssl() {
    let Some(openssl) = Openssl::new() else { return };
    openssl.certificate("a", P256, "/CN=a", CA, None);
    let pem = openssl.read("a.crt");
    let (day, now) = (86_400, now());
    for seconds in [now - 3 * 365 * day, now - day, now + day, now + 399 * day, now + 401 * day, now + 9000 * day] {
        let verified = openssl.try_run(&format!("verify -attime {seconds} -CAfile a.crt a.crt"));
        let result = at(&pem, seconds, &[]);
        let expires_within_a_month =
            !openssl.try_run(&format!("verify -attime {} -CAfile a.crt a.crt", seconds + 30 * day)).success;
        let expected: &[&str] = if verified.success && expires_within_a_month {
            &["certificate/expires-soon"]
        } else if verified.success {
            &[]
        } else if verified.text.contains("not yet valid") {
            &["certificate/not-yet-valid"]
        } else {
            assert!(verified.text.contains("expired"), "{}", verified.text);
            &["certificate/expired"]
        };
        assert_eq!(codes(&result), expected, "{seconds}");
        assert!(result.faults().iter().all(|fault| fault.severity.is_none()));
    }
    // The limits are exact to the second.
    let until: i64 = chain(&certificate(&pem))[0].not_after();
    assert_eq!(codes(&at(&pem, until, &[])), ["certificate/expires-soon"]);
    assert_eq!(codes(&at(&pem, until + 1, &[])), ["certificate/expired"]);
    assert_eq!(codes(&at(&pem, until - 30 * day, &[("min-days", "30")])), [""; 0]);
    assert_eq!(codes(&at(&pem, until - 30 * day + 1, &[("min-days", "30")])), ["certificate/expires-soon"]);
    assert_eq!(codes(&at(&pem, until + 1, &[("min-days", "30")])), ["certificate/expired"]);

    // Of several CAs, one valid is enough to only warn. A server's own certificate, the first, must be valid.
    // The second CA expires a day after the first.
    openssl.certificate_signed("b", P256, "/CN=b", CA, None, "-sha256 -days 401");
    openssl.certificate("leaf", P256, "/CN=leaf", "", Some("b"));
    let bundle = [&pem[..], &openssl.read("b.crt")].concat();
    let result = at(&bundle, until + 1, &[]);
    assert_eq!(codes(&result), ["certificate/expired", "certificate/expires-soon"]);
    assert_eq!(result.faults()[0].severity, Some(Severity::Warning));
    let result = at(&bundle, until + 2 * day, &[]);
    let severities: Vec<_> = result.faults().iter().map(|fault| fault.severity).collect();
    assert_eq!(severities, [Some(Severity::Warning), None], "the expiry of the last one is an error");
    let server = [&openssl.read("leaf.crt")[..], &pem].concat();
    let result = at(&server, until - 390 * day, &[]);
    assert_eq!(codes(&result), [""; 0]);
}

#[test]
fn settings_are_checked() {
    let kind = find_probe("certificate").unwrap();
    let check = |name: &str, values: &[&str]| {
        (kind.check_settings)(&ProbeSettings::from([(
            name.to_owned(),
            values.iter().map(|value| (*value).to_owned()).collect(),
        )]))
    };
    assert!(
        check("empty", &["allowed"]).is_ok()
            && check("authority", &["required"]).is_ok()
            && check("min-days", &["30"]).is_ok()
    );
    for (name, values) in [
        ("empty", &["yes"][..]),
        ("empty", &[]),
        ("authority", &["wanted"]),
        ("min-days", &["soon"]),
        ("min-days", &["-1"]),
        ("min-days", &["1", "2"]),
    ] {
        assert!(check(name, values).is_err(), "{name} = {values:?}");
    }
    assert_eq!(codes(&at(b"", 0, &[("empty", "allowed")])), [""; 0]);
    assert_eq!(codes(&at(b"\n", 0, &[("empty", "allowed")])), ["certificate/none"]);
}

#[test]
fn chains_agree_with_openssl() {
    let Some(openssl) = Openssl::new() else { return };
    let id = "subjectKeyIdentifier=hash\nauthorityKeyIdentifier=keyid\n";
    openssl.certificate("root", P256, "/CN=root", &format!("{CA}{id}"), None);
    openssl.certificate("rsa", "-algorithm RSA -pkeyopt rsa_keygen_bits:2048", "/CN=rsa", CA, None);
    openssl.certificate("edroot", "-algorithm ED25519", "/CN=ed", CA, None);
    openssl.certificate("middle", P256, "/CN=middle", CA, Some("root"));
    openssl.certificate("lower", P256, "/CN=lower", CA, Some("middle"));
    openssl.certificate("short", P256, "/CN=short", "basicConstraints=critical,CA:TRUE,pathlen:0\n", Some("root"));
    openssl.certificate("below", P256, "/CN=below", CA, Some("short"));
    openssl.certificate("noca", P256, "/CN=noca", "basicConstraints=CA:FALSE\n", Some("root"));
    openssl.certificate(
        "nosign",
        P256,
        "/CN=nosign",
        "basicConstraints=CA:TRUE\nkeyUsage=digitalSignature\n",
        Some("root"),
    );
    for (leaf, issuer) in [
        ("direct", "root"),
        ("byrsa", "rsa"),
        ("byed", "edroot"),
        ("through", "middle"),
        ("deep", "lower"),
        ("byshort", "short"),
        ("bybelow", "below"),
        ("bynoca", "noca"),
        ("bynosign", "nosign"),
    ] {
        openssl.certificate(leaf, P256, &format!("/CN={leaf}"), "subjectAltName=DNS:x\n", Some(issuer));
    }
    // The same name with another key.
    openssl.certificate("false", P256, "/CN=root", CA, None);
    let read = |name: &str| openssl.read(&format!("{name}.crt"));
    for (leaf, through, issuer, expected) in [
        ("direct", &[][..], "root", true),
        ("direct", &[], "false", false),
        ("direct", &[], "rsa", false),
        ("byrsa", &[], "rsa", true),
        ("byed", &[], "edroot", true),
        ("through", &["middle"], "root", true),
        ("through", &[], "root", false),
        ("through", &[], "middle", true),
        ("through", &["middle"], "false", false),
        ("deep", &["lower", "middle"], "root", true),
        ("deep", &["middle", "lower"], "root", true),
        ("deep", &["lower"], "root", false),
        ("byshort", &["short"], "root", true),
        ("bybelow", &["below", "short"], "root", false),
        ("bynoca", &["noca"], "root", false),
        ("bynosign", &["nosign"], "root", false),
        ("root", &[], "root", true),
        ("root", &[], "false", false),
        ("direct", &["root"], "root", true),
    ] {
        let mut own = read(leaf);
        openssl.write("through.pem", through.iter().flat_map(|name| read(name)).collect::<Vec<u8>>());
        through.iter().for_each(|name| own.extend_from_slice(&read(name)));
        let untrusted = if through.is_empty() { String::new() } else { "-untrusted through.pem ".into() };
        let verified = openssl.try_run(&format!("verify -partial_chain {untrusted}-CAfile {issuer}.crt {leaf}.crt"));
        assert_eq!(verified.success, expected, "{leaf} through {through:?} by {issuer}: {}", verified.text);
        let (own, issuers) = (certificate(&own), certificate(&read(issuer)));
        let check = check_issuer(chain(&own), chain(&issuers));
        assert_eq!(check == PairCheck::Match, expected, "{leaf} through {through:?} by {issuer}: {check:?}");
        assert!(!matches!(check, PairCheck::Undetermined(_)), "{check:?}");
    }
    assert!(matches!(check_issuer(&[], &[]), PairCheck::Undetermined(_)));
    let root = certificate(&read("root"));
    assert!(matches!(check_issuer(chain(&root), &[]), PairCheck::Undetermined(_)));

    // The issuer is found among several in one file, some with the same name.
    let issuers = certificate(&[read("false"), read("rsa"), read("root")].concat());
    assert_eq!(check_issuer(chain(&certificate(&read("direct"))), chain(&issuers)), PairCheck::Match);

    // Private keys.
    let own = key(&openssl.read("through.key"));
    let file = |names: &[&str]| certificate(&names.iter().flat_map(|name| read(name)).collect::<Vec<u8>>());
    assert_eq!(check_key(public_half(&own), chain(&file(&["through", "middle"]))), PairCheck::Match);
    let swapped = check_key(public_half(&own), chain(&file(&["middle", "through"])));
    assert!(matches!(&swapped, PairCheck::Mismatch(reason) if reason.contains("certificate 2")), "{swapped:?}");
    assert!(matches!(check_key(public_half(&own), chain(&file(&["direct"]))), PairCheck::Mismatch(_)));
    assert!(matches!(check_key(public_half(&own), &[]), PairCheck::Undetermined(_)));
}

#[test]
fn a_renewed_ca_key_is_not_an_error() {
    let Some(openssl) = Openssl::new() else { return };
    openssl.certificate("old", P256, "/CN=swarm-ca", CA, None);
    openssl.certificate("new", P256, "/CN=swarm-ca", CA, None);
    openssl.certificate("node", P256, "/CN=node", "", Some("new"));
    // The new key, signed by the old one under the same name, without and with key identifiers.
    openssl.write("cross.key", openssl.read("new.key"));
    let mut nodes = Vec::new();
    for (fields, expected) in [
        ("subjectKeyIdentifier=none\nauthorityKeyIdentifier=none\n", &["certificate/signature"][..]),
        ("subjectKeyIdentifier=hash\nauthorityKeyIdentifier=keyid\n", &[]),
    ] {
        openssl.certify("cross", "/CN=swarm-ca", &format!("{CA}{fields}"), Some("old"), "-sha256");
        let node = certificate(&[openssl.read("node.crt"), openssl.read("cross.crt")].concat());
        assert_eq!(codes(&node), expected, "{:?}", node.faults());
        assert!(node.faults().iter().all(|fault| fault.severity == Some(Severity::Info)));
        nodes.push(node);
    }
    for issuer in ["old", "new"] {
        let issuers = certificate(&openssl.read(&format!("{issuer}.crt")));
        for node in &nodes {
            assert_eq!(check_issuer(chain(node), chain(&issuers)), PairCheck::Match, "{issuer}");
        }
    }
}

#[test]
fn damage_is_reported_with_its_offset() {
    let text = String::from_utf8(fixture("ucp-cluster-root-ca/cert.pem")).unwrap();
    let other = String::from_utf8(fixture("ucp-controller-server-certs/cert.pem")).unwrap();
    let der = decode_pem(text.as_bytes());
    let truncated_der = &der[..der.len() - 5];
    let first = text.lines().nth(1).unwrap();
    let cases: Vec<Case> = vec![
        ("intact", text.clone().into(), &[], None),
        ("CRLF", text.replace('\n', "\r\n").into(), &[], None),
        ("comments", format!("# root\n=====\n{text}\n# end\n").into(), &[], None),
        ("empty", Vec::new(), &["certificate/empty"], None),
        ("zeros", vec![0; 4096], &["certificate/none"], None),
        ("a message", b"Error response from daemon\n".to_vec(), &["certificate/none"], None),
        ("truncated", text[..300].into(), &["certificate/damaged"], Some(0)),
        ("no END", text.replace("-----END CERTIFICATE-----\n", "").into(), &["certificate/damaged"], Some(0)),
        (
            "second truncated",
            format!("{text}{}", &other[..300]).into(),
            &["certificate/damaged"],
            Some(text.len() as u64),
        ),
        ("first truncated", format!("{}\n{other}", &text[..300]).into(), &["certificate/damaged"], Some(0)),
        (
            "on one line",
            format!("{}{other}", text.trim_end()).into(),
            &["certificate/damaged", "certificate/damaged"],
            None,
        ),
        ("a byte in the base64", text.replacen(&first[10..11], "*", 1).into(), &["certificate/damaged"], None),
        ("trailing zeros", [text.as_bytes(), &[0; 512]].concat(), &["certificate/irregular"], Some(text.len() as u64)),
        (
            "openssl's label",
            text.replace("CERTIFICATE", "X509 CERTIFICATE").into(),
            &["certificate/irregular"],
            Some(0),
        ),
        (
            "a key's label",
            text.replace("CERTIFICATE", "PRIVATE KEY").into(),
            &["certificate/irregular", "certificate/none"],
            None,
        ),
        ("DER", der.clone(), &[], None),
        ("DER truncated", truncated_der.into(), &["certificate/damaged"], Some(0)),
        ("DER with trailing data", [&der[..], b"\n"].concat(), &["certificate/damaged"], Some(der.len() as u64)),
        ("twice", format!("{text}{text}").into(), &[], None),
    ];
    for (what, content, expected, offset) in cases {
        let result = certificate(&content);
        assert_eq!(codes(&result), expected, "{what}: {:?}", result.faults());
        if let Some(offset) = offset {
            assert_eq!(result.faults()[0].offset, Some(offset), "{what}: {:?}", result.faults());
        }
    }
    // If the first is damaged, the second does not take its place.
    let second_only = certificate(format!("{}\n{other}", &text[..300]).as_bytes());
    assert!(facts(&second_only, "subject").len() == 1 && second_only.evidence.is_empty());
    // Offsets in the DER are mapped to the PEM file: here, that of the serial number's tag.
    let mut damaged = der;
    let serial = damaged.windows(5).position(|window| window == [0xA0, 3, 2, 1, 2]).unwrap() + 5;
    damaged[serial] = 4;
    assert_eq!(certificate(&damaged).faults()[0].offset, Some(serial as u64));
    use base64::Engine as _;
    let encoded = base64::engine::general_purpose::STANDARD.encode(&damaged);
    let pem = format!("-----BEGIN CERTIFICATE-----\n{encoded}\n-----END CERTIFICATE-----\n");
    assert_eq!(certificate(pem.as_bytes()).faults()[0].offset, Some(28 + serial as u64 * 4 / 3));
}

#[test]
fn committed_files_match() {
    let server = certificate(&fixture("ucp-controller-server-certs/cert.pem"));
    let ca = certificate(&fixture("ucp-controller-server-certs/ca.pem"));
    let roots: Vec<ProbeResult> = ["client", "cluster"]
        .iter()
        .map(|name| certificate(&fixture(&format!("ucp-{name}-root-ca/cert.pem"))))
        .collect();
    for result in roots.iter().chain([&server, &ca]) {
        assert_eq!(codes(result), [""; 0]);
    }
    assert_eq!(check_issuer(chain(&server), chain(&ca)), PairCheck::Match);
    let issued_by: Vec<bool> =
        roots.iter().map(|root| check_issuer(chain(&server), chain(root)) == PairCheck::Match).collect();
    assert_eq!(issued_by.iter().filter(|is_issuer| **is_issuer).count(), 1, "one root issued it");
    let own = key(&fixture("ucp-controller-server-certs/key.pem"));
    assert_eq!(check_key(public_half(&own), chain(&server)), PairCheck::Match);
    for (index, name) in ["client", "cluster"].iter().enumerate() {
        let root = key(&fixture(&format!("ucp-{name}-root-ca/key.pem")));
        assert_eq!(codes(&root), [""; 0]);
        assert_eq!(check_key(public_half(&root), chain(&roots[index])), PairCheck::Match);
        assert!(matches!(check_key(public_half(&root), chain(&roots[1 - index])), PairCheck::Mismatch(_)));
        assert!(matches!(check_key(public_half(&root), chain(&server)), PairCheck::Mismatch(_)));
    }
    assert_eq!(codes(&certificate(&fixture("ucp-controller-server-certs/client_ca.pem"))), ["certificate/empty"]);
    let allowed = at(&fixture("ucp-controller-server-certs/client_ca.pem"), 0, &[("empty", "allowed")]);
    assert_eq!(codes(&allowed), [""; 0]);
}

/// Reads a member of an archive in the corpus.
fn member(archive: &str, suffix: &str) -> Vec<u8> {
    let file = std::fs::File::open(corpus().join(archive)).unwrap();
    let mut archive = tar::Archive::new(flate2::read::GzDecoder::new(file));
    let mut entries = archive.entries().unwrap().map(Result::unwrap);
    let mut found = entries.find(|entry| entry.path().unwrap().ends_with(suffix)).expect(suffix);
    let mut content = Vec::new();
    found.read_to_end(&mut content).unwrap();
    content
}

#[test]
fn certificates_of_a_swarm_match() {
    for (archive, encrypted) in [("kept/swarm-20.10.24.tgz", false), ("kept/swarm-20.10.24-autolock.tgz", true)] {
        let root = certificate(&member(archive, "swarm-root-ca.crt"));
        let node = certificate(&member(archive, "swarm-node.crt"));
        let own = key(&member(archive, "swarm-node.key"));
        assert_eq!(codes(&root), [""; 0], "{archive}");
        assert_eq!(fact(&root, "authority"), "yes");
        let errors =
            node.faults().iter().filter(|fault| fault.severity.unwrap_or(fault.code.severity) == Severity::Error);
        assert_eq!(errors.count(), 0, "{archive}: {:?}", node.faults());
        assert!(matches!(check_issuer(chain(&node), chain(&root)), PairCheck::Match), "{archive}");
        assert!(facts(&own, "header").contains(&"kek-version"), "{archive}");
        if encrypted {
            assert_eq!(codes(&own), ["key/encrypted"], "{archive}");
            assert!(matches!(check_key(public_half(&own), chain(&node)), PairCheck::Undetermined(_)), "{archive}");
        } else {
            assert_eq!(codes(&own), [""; 0], "{archive}");
            assert_eq!(check_key(public_half(&own), chain(&node)), PairCheck::Match, "{archive}");
        }
    }
}

#[test]
fn public_cas_are_valid() {
    let path = std::path::Path::new("/etc/ssl/certs/ca-certificates.crt");
    let Ok(content) = std::fs::read(path) else {
        skip(Need::File(path.to_str().unwrap()));
        return;
    };
    let result = check_once(&content);
    let is_warning = |fault: &&ContentFault| fault.severity.unwrap_or(fault.code.severity) >= Severity::Warning;
    let faults: Vec<_> = result.faults().iter().filter(is_warning).collect();
    assert!(faults.is_empty(), "{faults:?}");
    let count = String::from_utf8_lossy(&content).matches("BEGIN CERTIFICATE").count();
    assert!(count > 100 && chain(&result).len() == count, "{count}");
    for certificate in chain(&result) {
        assert_eq!(
            check_issuer(std::slice::from_ref(certificate), chain(&result)),
            PairCheck::Match,
            "{}",
            certificate.subject()
        );
    }
}

fn check_once(content: &[u8]) -> ProbeResult {
    let (limits, settings) = (Limits::default(), ProbeSettings::new());
    let kind = find_probe("certificate").unwrap();
    let size = content.len() as u64;
    let input = ProbeInput { path: b"cert", size, settings: &settings, limits: &limits, restore_time: None };
    let mut probe = (kind.start)(&input);
    probe.update(content);
    probe.finish()
}

/// A flipped bit breaks the signature of a root, unless it changes the name of the issuer or subject. Those, and flips
/// in other certificates, are found by comparing with the issuer.
#[test]
fn every_bit_flip_is_found() {
    let root = fixture("ucp-cluster-root-ca/cert.pem");
    let issuers = check_once(&fixture("ucp-controller-server-certs/ca.pem"));
    for (name, issuers) in
        [("ucp-cluster-root-ca/cert.pem", &check_once(&root)), ("ucp-controller-server-certs/cert.pem", &issuers)]
    {
        let pem = fixture(name);
        let der = decode_pem(&pem);
        assert_eq!(check_issuer(chain(&check_once(&pem)), chain(issuers)), PairCheck::Match, "{name}");
        let mut found_alone = 0;
        for content in [pem.trim_ascii_end(), &der] {
            for (at, bit, flipped) in bit_flips(content).step_by(by_tier(23, 1)) {
                let result = check_once(&flipped);
                found_alone += usize::from(has_warning(&result));
                let is_found = has_warning(&result)
                    || matches!(check_issuer(chain(&result), chain(issuers)), PairCheck::Mismatch(_));
                assert!(is_found, "bit {bit} of byte {at} of {name}: {:?}", result.facts());
            }
        }
        println!(
            "{name}: {found_alone} of {} flips are found without the issuer",
            (pem.trim_ascii_end().len() + der.len()) * 8 / by_tier(23, 1)
        );
    }
}

#[test]
fn certificates_are_limited() {
    let pem = fixture("ucp-cluster-root-ca/cert.pem");
    let mut limits = Limits::default();
    limits.set("certificates", 2).unwrap();
    let settings = ProbeSettings::new();
    for (count, expected) in [(2, &[][..]), (3, &["certificate/too-many"]), (9, &["certificate/too-many"])] {
        let content = pem.repeat(count);
        let size = content.len() as u64;
        let input = ProbeInput { path: b"c", size, settings: &settings, limits: &limits, restore_time: None };
        let mut probe = (find_probe("certificate").unwrap().start)(&input);
        probe.update(&content);
        let result = probe.finish();
        assert_eq!(codes(&result), expected);
        assert_eq!(chain(&result).len(), 2);
    }
}

/// A naive parser takes hours for each of these, or crashes.
#[test]
#[ignore = "nightly: reads a large input"]
fn hostile_files_take_linear_time() {
    let start = std::time::Instant::now();
    let lines = 200_000;
    let cases = [
        [" -----BEGIN X-----\n".repeat(lines), "-----BEGIN A\n".into()].concat(),
        [" -----BEGIN X-----\n".repeat(lines), "-----END A-----\n".into()].concat(),
        "-----BEGIN X-----\n".repeat(lines),
        "-----BEGIN X-----\na:b\nc\n".repeat(lines),
        format!("-----BEGIN X-----\n{}", "a:b\n".repeat(lines)),
        "-----END X-----\n".repeat(lines),
        "-----BEGIN CERTIFICATE-----\nMAA=\n-----END CERTIFICATE-----\n".repeat(lines / 10),
    ];
    for case in cases {
        for result in [check_once(case.as_bytes()), super::private_key::check_once(case.as_bytes())] {
            assert!(has_warning(&result) && result.faults().len() <= 16, "{:?}", result.faults());
        }
    }
    assert!(start.elapsed().as_secs() < 60, "{:?}", start.elapsed());

    // A root with an empty signature, and an RSA key with modulus 0.
    let sha256_with_rsa = [0x30, 0x0D, 0x06, 0x09, 0x2A, 0x86, 0x48, 0x86, 0xF7, 0x0D, 1, 1, 11, 5, 0];
    let der = |tag: u8, parts: &[&[u8]]| {
        let content = parts.concat();
        let length = u8::try_from(content.len()).unwrap();
        let head = if length < 0x80 { vec![tag, length] } else { vec![tag, 0x81, length] };
        [head, content].concat()
    };
    let rsa = [0x30, 0x0D, 0x06, 0x09, 0x2A, 0x86, 0x48, 0x86, 0xF7, 0x0D, 1, 1, 1, 5, 0];
    let days = der(0x30, &[b"\x17\x0D300101000000Z", b"\x17\x0D310101000000Z"]);
    let zero_key = der(0x30, &[&[2, 1, 0], &[2, 1, 3]]);
    let key = der(0x30, &[&rsa, &der(3, &[&[0], &zero_key])]);
    let signed = der(0x30, &[&[2, 1, 1], &sha256_with_rsa, &[0x30, 0], &days, &[0x30, 0], &key]);
    let root = der(0x30, &[&signed, &sha256_with_rsa, &[3, 1, 0]]);
    let result = certificate(&root);
    assert_eq!(codes(&result), ["certificate/unknown-algorithm", "certificate/weak"], "{:?}", result.faults());
}
