//! Keys, certificates and issuers in one folder, compared by a `[[pair]]` rule.

use support::rules::set;
use support::{by_tier, corpus, options, secrets};
use veritar_core::code::Severity;
use veritar_io::MemorySource;
use veritar_rule::RuleSelection;
use veritar_testkit::tarball::Tarball;
use veritar_verify::{Archive, Outcome, verify};

use super::openssl::fixture;

const RULES: &str = "schema = 1\nid = \"own\"\ntitle = \"own\"\nproduct = \"own\"\n\
    [[entry]]\nid = \"key\"\npath = \"**/key.pem\"\nprobe = \"private-key\"\nwhy = \"x\"\n\
    [[entry]]\nid = \"certificate\"\npath = \"**/cert.pem\"\nprobe = \"certificate\"\nwhy = \"x\"\n\
    [[entry]]\nid = \"issuer\"\npath = \"**/ca.pem\"\nprobe = \"certificate\"\nwhy = \"x\"\n\
    [[pair]]\nid = \"pair\"\nkey = \"key\"\ncertificate = \"certificate\"\nissuer = \"issuer\"\nwhy = \"x\"\n";

/// 2026-12-15: within the 90 days of the Swarm's certificates.
const DAY: i64 = 1_797_292_800;

fn verify_with(rules: &str, archive: Archive) -> Outcome {
    verify_on(rules, archive, DAY)
}

fn verify_on(rules: &str, archive: Archive, day: i64) -> Outcome {
    let mut options = options(2);
    options.read.now = Some(day);
    options.rules = vec![set(rules).among(&[]).into()];
    options.selection = RuleSelection::Named;
    verify(archive, &options, &mut secrets()).unwrap()
}

fn archive_of(members: &[(&str, Vec<u8>)]) -> Archive {
    let tar = members.iter().fold(Tarball::default(), |tar, (name, content)| tar.file(name, content));
    Archive::from_source("made", Box::new(MemorySource::new(tar.end())))
}

/// The findings about keys and certificates: code, severity and member.
fn found(outcome: &Outcome) -> Vec<(&'static str, Severity, String)> {
    let of = outcome
        .findings
        .iter()
        .filter(|finding| ["key/", "certificate/"].iter().any(|area| finding.code.id.starts_with(area)));
    of.map(|finding| {
        (finding.code.id, finding.severity, finding.location.entry.as_ref().unwrap().escape_ascii().to_string())
    })
    .collect()
}

#[test]
fn files_in_one_folder_must_match() {
    let server = |name: &str| fixture(&format!("ucp-controller-server-certs/{name}.pem"));
    let root = |name: &str, file: &str| fixture(&format!("ucp-{name}-root-ca/{file}.pem"));
    let good = || vec![("a/key.pem", server("key")), ("a/cert.pem", server("cert")), ("a/ca.pem", server("ca"))];
    let outcome = verify_with(RULES, archive_of(&good()));
    assert_eq!(found(&outcome), [], "{:?}", outcome.findings);

    // ca.pem is one of the two root certificates.
    let other = if root("client", "cert") == server("ca") { "cluster" } else { "client" };
    let replaced = |index: usize, content: Vec<u8>| {
        let mut members = good();
        members[index].1 = content;
        found(&verify_with(RULES, archive_of(&members)))
    };
    let error = |code, member: &str| vec![(code, Severity::Error, member.to_owned())];
    assert_eq!(replaced(0, root(other, "key")), error("certificate/key-mismatch", "a/cert.pem"));
    assert_eq!(replaced(2, root(other, "cert")), error("certificate/not-issued", "a/cert.pem"));
    // An unreadable file is reported once, and not compared.
    assert_eq!(replaced(0, server("key")[..100].to_vec()), error("key/damaged", "a/key.pem"));
    assert_eq!(replaced(1, server("cert")[..300].to_vec()), error("certificate/damaged", "a/cert.pem"));
    assert_eq!(replaced(2, Vec::new()), error("certificate/empty", "a/ca.pem"));
    assert_eq!(replaced(0, server("cert")), error("key/none", "a/key.pem"));

    // Folders are compared separately.
    let mut two = good();
    two.extend([("b/cert.pem", root(other, "cert")), ("b/key.pem", root(other, "key"))]);
    assert_eq!(found(&verify_with(RULES, archive_of(&two))), []);
    two.extend([("c/cert.pem", root(other, "cert")), ("c/key.pem", server("key"))]);
    assert_eq!(found(&verify_with(RULES, archive_of(&two))), error("certificate/key-mismatch", "c/cert.pem"));
}

#[test]
fn certificates_of_a_swarm_match() {
    let rules = RULES
        .replace("key.pem", "certificates/swarm-node.key")
        .replace("cert.pem", "certificates/swarm-node.crt")
        .replace("ca.pem", "certificates/swarm-root-ca.crt");
    assert_eq!(found(&verify_with(&rules, Archive::at(&corpus().join("kept/swarm-20.10.24.tgz")))), []);
    // An encrypted key hides its public half.
    let locked = found(&verify_with(&rules, Archive::at(&corpus().join("kept/swarm-20.10.24-autolock.tgz"))));
    let codes: Vec<_> = locked.iter().map(|(code, severity, _)| (*code, *severity)).collect();
    assert_eq!(codes, [("key/encrypted", Severity::Info), ("certificate/not-compared", Severity::Info)]);
    // A year later, the node's certificate has expired, but not its CA.
    let old = verify_on(&rules, Archive::at(&corpus().join("kept/swarm-20.10.24.tgz")), DAY + 365 * 86_400);
    let node = "var/lib/docker/swarm/certificates/swarm-node.crt".to_owned();
    assert_eq!(found(&old), [("certificate/expired", Severity::Error, node)]);
}

#[test]
#[ignore = "nightly: reads a large input"]
fn comparisons_are_limited() {
    let part_of = |name: &str| fixture(&format!("ucp-controller-server-certs/{name}.pem"));
    let other = fixture("ucp-client-root-ca/cert.pem");
    // 16 million comparisons, each with a mismatch.
    let copies = |name: &'static str, content: Vec<u8>| vec![(name, content); 4_000];
    for second in [("a/key.pem", part_of("key")), ("a/ca.pem", part_of("cert"))].into_iter().take(by_tier(1, 2)) {
        let members = [copies(second.0, second.1), copies("a/cert.pem", other.clone())].concat();
        let outcome = verify_with(RULES, archive_of(&members));
        let mut limits = outcome.findings.iter().filter(|finding| finding.code.id == "limit/reached");
        assert!(limits.any(|finding| finding.message.contains("evidence=N")), "{}: {:?}", second.0, outcome.verdict);
    }
}

#[test]
fn every_changed_character_of_a_root_is_found() {
    let root = |name: &str| fixture(&format!("ucp-client-root-ca/{name}.pem"));
    let good = root("cert");
    let has_warning = |certificate: Vec<u8>| {
        let outcome = verify_with(RULES, archive_of(&[("a/key.pem", root("key")), ("a/cert.pem", certificate)]));
        outcome
            .findings
            .iter()
            .any(|finding| finding.severity > Severity::Info && finding.code.id.starts_with("certificate/"))
    };
    assert!(!has_warning(good.clone()));
    let body = good.windows(2).position(|pair| pair == b"-\n").unwrap() + 2;
    let end = good.len() - b"==\n-----END CERTIFICATE-----\n".len();
    for at in (body..end).filter(|at| good[*at] != b'\n').step_by(by_tier(7, 1)) {
        let mut changed = good.clone();
        changed[at] = if changed[at] == b'A' { b'Q' } else { b'A' };
        assert!(has_warning(changed), "character {at}: {}", good[at].escape_ascii());
    }
}
