//! Uses the documented items that 8ffe22e7 added.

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

#[test]
fn a_verification_has_a_report() {
    let options: VerifyOptions = VerifyOptions::default().allow_unknown();
    let report: veritar::Report =
        veritar::verify_with_report("corpus/good/shop.sql.gz", &options, &mut KnownSecrets::default()).unwrap();
    assert_eq!(report.outcome().verdict, veritar::Verdict::Pass);
    report.write_json(std::io::sink()).unwrap();
}

#[cfg(feature = "audit")]
#[test]
fn an_audit_has_subjects_and_steps() {
    use veritar::{Audit, AuditOptions, AuditSubject, ClusterPart, Finding, Readiness, RestoreStep};

    let parts = [ClusterPart::Swarm, ClusterPart::Ucp, ClusterPart::Dtr, ClusterPart::Images];
    let options = AuditOptions::new(VerifyOptions::default()).parts(parts).max_age(std::time::Duration::ZERO);
    let audit: Audit = veritar::audit(["corpus/cluster"], &options, &mut KnownSecrets::default()).unwrap();
    assert_eq!(audit.verdict(), Readiness::NotReady, "the backups are too old");
    assert!(audit.series().is_empty() && audit.unread().is_empty());
    audit.write_json(std::io::sink()).unwrap();

    let cluster: &AuditSubject = &audit.clusters()[0];
    assert_eq!(cluster.archives().len(), parts.len());
    let _: (&str, Readiness, &[Finding]) = (cluster.name(), cluster.verdict(), cluster.findings());
    let step: &RestoreStep = &cluster.steps()[0];
    let _: (&str, &[String]) = (step.action(), step.needs());
    let _: [Option<&str>; 3] = [step.warning(), step.command(), step.check()];

    assert_eq!(Readiness::Ready.to_string(), Readiness::Ready.as_str());
    assert!(Readiness::Ready < Readiness::Undecided);
    let _: Box<dyn Send + Sync> = Box::new(AuditOptions::default());
    let _: Box<dyn Send> = Box::new(audit);
}
