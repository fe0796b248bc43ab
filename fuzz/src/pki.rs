//! Probes of private keys and certificates, in PEM and DER.

use std::borrow::Cow;
use std::fmt::Write as _;

use base64::Engine as _;
use veritar_core::Limits;
use veritar_core::code::Severity;
use veritar_probe::{
    Certificate, ContentFault, Evidence, ProbeInput, ProbeResult, ProbeSettings, PublicHalf, check_issuer, check_key,
    find_probe,
};

use crate::pieces::Random;
use crate::seeds::{self, Seeds};

/// 2030-01-01.
const RESTORE_TIME: i64 = 1_893_456_000;

/// Rules compare these facts with those of other members, so they are not escaped.
const COMPARED_FACTS: [&str; 3] = ["common-name", "organization", "organizational-unit"];

/// Runs both probes. Their results must not depend on the sizes of the pieces, and valid DER must give the same result
/// in PEM. Comparing any keys and certificates must not panic.
pub(crate) fn probe_pki(data: &[u8]) {
    let mut random = Random::from(data);
    for (name, label) in [("private-key", "PRIVATE KEY"), ("certificate", "CERTIFICATE")] {
        let result = run_probe(name, data, data.len().max(1));
        for size in [1, 1 + random.below(100)] {
            let again = run_probe(name, data, size);
            assert_eq!(result.faults(), again.faults(), "{name} in pieces of {size}");
            assert_eq!(result.facts(), again.facts(), "{name} in pieces of {size}");
        }
        let shown_facts = result.facts().iter().filter(|(fact, _)| !COMPARED_FACTS.contains(&fact.as_ref()));
        for text in shown_facts.map(|(_, value)| value).chain(result.faults().iter().map(|fault| &fault.message)) {
            assert!(!text.chars().any(char::is_control), "{text:?}");
        }
        compare(&result);
        if data.first() != Some(&0x30) {
            continue;
        }
        let body = base64::engine::general_purpose::STANDARD.encode(data);
        let mut pem = format!("-----BEGIN {label}-----\n");
        for line in body.as_bytes().chunks(64) {
            writeln!(pem, "{}", std::str::from_utf8(line).expect("base64")).expect("memory can be written");
        }
        writeln!(pem, "-----END {label}-----").expect("memory can be written");
        let armored = run_probe(name, pem.as_bytes(), pem.len());
        if is_good(&result) {
            // A label that does not match the format is reported; there may be no other difference.
            let others = armored.faults().iter().filter(|fault| fault.code.id != "key/irregular");
            assert_eq!(codes(others), codes(result.faults().iter()), "{name}");
            assert_eq!(without_encoding(&armored), without_encoding(&result), "{name}");
        }
    }
}

pub(crate) fn seeds() -> Seeds {
    let pem = seeds::files("tests/data/parts/pki", &[".pem"]);
    let der: Seeds = pem.iter().filter_map(|file| to_der(file)).collect();
    [pem, der].concat()
}

fn to_der(pem: &[u8]) -> Option<Vec<u8>> {
    let digits: String = std::str::from_utf8(pem).ok()?.lines().filter(|line| !line.starts_with('-')).collect();
    base64::engine::general_purpose::STANDARD.decode(digits).ok()
}

fn codes<'a>(faults: impl Iterator<Item = &'a ContentFault>) -> Vec<&'static str> {
    faults.map(|fault| fault.code.id).collect()
}

fn without_encoding(result: &ProbeResult) -> Vec<&(Cow<'static, str>, String)> {
    result.facts().iter().filter(|(name, _)| *name != "encoding").collect()
}

fn is_good(result: &ProbeResult) -> bool {
    result.faults().iter().all(|fault| fault.severity.unwrap_or(fault.code.severity) < Severity::Warning)
}

fn compare(result: &ProbeResult) {
    let hidden = PublicHalf::Unavailable("no key found".into());
    let (mut half, mut chain): (&PublicHalf, &[Certificate]) = (&hidden, &[]);
    for evidence in &result.evidence {
        match evidence {
            Evidence::PrivateKey(found) => half = found,
            Evidence::Certificates(found) => chain = found,
            _ => {}
        }
    }
    let _ = (check_key(half, chain), check_issuer(chain, chain));
}

fn run_probe(name: &str, data: &[u8], size: usize) -> ProbeResult {
    let settings = ProbeSettings::from([("min-days".to_owned(), vec!["30".to_owned()])]);
    let limits = Limits::default();
    let length = data.len() as u64;
    let settings = if name == "certificate" { settings } else { ProbeSettings::new() };
    let input = ProbeInput {
        path: b"member",
        size: length,
        settings: &settings,
        limits: &limits,
        restore_time: Some(RESTORE_TIME),
    };
    let mut probe = (find_probe(name).expect("the probe exists").start)(&input);
    data.chunks(size).for_each(|piece| probe.update(piece));
    probe.finish()
}
