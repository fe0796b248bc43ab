//! Uses the documented items that no release has yet.

use veritar::{FindingKind, KnownSecrets, VerifyOptions};

#[test]
fn findings_have_kinds() {
    let empty = veritar::Archive::from_reader("empty", std::io::empty());
    let outcome = veritar::verify(empty, &VerifyOptions::default(), &mut KnownSecrets::default()).unwrap();
    assert_eq!(outcome.findings[0].kind(), FindingKind::Damaged);
    assert_eq!(outcome.findings[0].code.kind().as_str(), "damaged");

    let others = [FindingKind::Incomplete, FindingKind::Flawed, FindingKind::Unchecked, FindingKind::Late];
    assert!(others.iter().all(|kind| FindingKind::Damaged < *kind && *kind < FindingKind::Advice));
}
