//! Verifies archives, with rules and with secrets.

use std::io::{self, Cursor};
use std::sync::Arc;

use veritar::{
    Archive, ByteTotals, Error, ExpectedEncryption, HashAlgorithms, Integrity, KnownSecrets, Limits, MemberCounts,
    Outcome, Progress, ReadOptions, RuleErrors, RuleSelection, RuleSet, Secret, SecretProvider, SeverityOverrides,
    TrustPolicy, Verdict, VerifyOptions, member_digests, parse_rules, verify,
};

use crate::samples::{self, HELLO_SHA256, MTIME, RULES};

fn rules(text: &str) -> RuleSet {
    parse_rules("greeting.toml", text, &Limits::default()).unwrap()
}

fn options(rule_file: &str) -> VerifyOptions {
    let read = ReadOptions {
        limits: Limits::default(),
        trust: TrustPolicy { allow_unauthenticated: false, certificates: Arc::new([]) },
        threads: 1,
        hashes: HashAlgorithms::SHA256,
        archive_hashes: HashAlgorithms { sha256: true, blake3: true },
        blobs: false,
        salvage: false,
        now: Some(MTIME + 60),
        restore_time: None,
        progress: Arc::new(Progress::default()),
    };
    VerifyOptions {
        read,
        rules: vec![Arc::new(rules(rule_file))],
        selection: RuleSelection::Named,
        fail_on_warning: false,
        severities: SeverityOverrides::default(),
        previous_bytes: None,
        ..VerifyOptions::default()
    }
}

fn verified(archive: Archive, options: &VerifyOptions) -> Outcome {
    verify(archive, options, &mut KnownSecrets::default()).unwrap()
}

#[test]
fn an_intact_archive_passes() {
    let compressed = samples::gzip(&samples::tar());
    let options = options(RULES);
    let archive =
        samples::archive(compressed.clone()).compared_with([]).with_manifest(None).with_write_ahead_log(false);
    assert_eq!(archive.name(), "sample");

    let outcome = verified(archive, &options);

    assert_eq!(outcome.verdict, Verdict::Pass, "{:?}", outcome.findings);
    assert_eq!(outcome.bytes, compressed.len() as u64);
    assert_eq!(outcome.digests.sha256, Some(samples::sha256(&compressed)));
    assert_eq!(outcome.digests.blake3, Some(blake3::hash(&compressed).into()));
    assert_eq!((outcome.newest_member, outcome.made()), (Some(MTIME), None));
    assert_eq!(outcome.content_hex().unwrap().len(), 64);
    assert_eq!(outcome.layers.iter().map(|layer| layer.format).collect::<Vec<_>>(), ["gzip", "tar"]);
    assert_eq!(outcome.layers[0].integrity, Some(Integrity::Verified));
    assert_eq!(
        outcome.inventory,
        MemberCounts { entries: 3, files: 1, directories: 1, links: 1, others: 0, content_bytes: 6 }
    );
    assert_eq!(outcome.rules[0].id, "greeting");
    assert_eq!((outcome.coverage[0].data.as_str(), outcome.coverage[0].status.as_str()), ("greetings", "included"));

    let totals: ByteTotals = outcome.totals.unwrap();
    assert_eq!((totals.header_bytes, totals.payload_bytes, totals.padding_bytes), (3 * 512, 6, 506));
    assert_eq!(totals.total_bytes(), 6 * 512);

    assert_eq!(options.read.effective_restore_time(), Some(MTIME + 60));
    assert_eq!(options.read.progress.members(), 3);
    assert_eq!(options.read.progress.read_bytes(), compressed.len() as u64);
}

#[test]
fn a_missing_member_fails() {
    let options = options(&RULES.replace("data/hello.txt", "data/absent.txt"));
    let outcome = verified(samples::archive(samples::tar()), &options);

    assert_eq!(outcome.verdict, Verdict::Fail);
    assert!(outcome.findings.iter().any(|finding| finding.rule.as_deref() == Some("greeting#hello")));
}

#[test]
fn a_directory_is_verified_from_a_tar_of_its_files() {
    let outcome = verified(Archive::of_folder("backup", Cursor::new(samples::tar())), &options(RULES));

    assert_eq!((outcome.source.as_str(), outcome.verdict, outcome.inventory.files), ("backup", Verdict::Pass, 1));
}

#[test]
fn progress_starts_at_zero() {
    let progress = Progress::of_bytes(Some(100));

    assert_eq!((progress.total_bytes(), progress.read_bytes()), (Some(100), 0));
    assert!(!progress.is_walking());
    assert_eq!(progress.member(), b"");
}

#[test]
fn members_are_hashed() {
    let read = options(RULES).read;
    let members = member_digests(samples::archive(samples::tar()), &read, &mut KnownSecrets::default()).unwrap();

    let hello = members.iter().find(|member| member.path == b"data/hello.txt").unwrap();
    assert_eq!(hello.digests.unwrap().named().collect::<Vec<_>>(), [("sha256", HELLO_SHA256.to_owned())]);
    assert_eq!(hello.to_string(), format!("{HELLO_SHA256}  data/hello.txt"));
}

#[test]
fn a_missing_file_is_an_error() {
    let directory = tempfile::tempdir().unwrap();
    let archive = Archive::at(&directory.path().join("absent.tar"));

    let result = verify(archive, &options(RULES), &mut KnownSecrets::default());

    let Err(Error::Input { archive, error }) = result else { panic!("{result:?}") };
    assert!(archive.ends_with("absent.tar"));
    assert_eq!(error.kind(), io::ErrorKind::NotFound);
}

struct Vault;

impl SecretProvider for Vault {
    fn passphrases(&mut self) -> io::Result<Vec<Secret>> {
        Ok(vec![Secret::new(samples::passphrase())])
    }

    fn secret_keys(&mut self) -> io::Result<Vec<Secret>> {
        Ok(Vec::new())
    }

    fn unlock_keys(&mut self) -> io::Result<Vec<Secret>> {
        Ok(Vec::new())
    }

    fn expected_encryption(&self) -> ExpectedEncryption {
        ExpectedEncryption::Always
    }
}

#[test]
fn a_secret_provider_opens_an_encrypted_archive() {
    let outcome = verify(Archive::at(&samples::encrypted_path()), &VerifyOptions::default(), &mut Vault).unwrap();

    assert_eq!((outcome.verdict, outcome.inventory.entries), (Verdict::Pass, 27));
    assert!(outcome.secrets.encrypted);
}

#[test]
fn known_secrets_are_provided() {
    let mut secrets = KnownSecrets {
        passphrases: vec![Secret::new(b"passphrase".to_vec())],
        secret_keys: vec![Secret::new(b"key".to_vec())],
        unlock_keys: vec![Secret::new(b"unlock key".to_vec())],
    };

    assert_eq!(secrets.passphrases().unwrap()[0].reveal(), b"passphrase");
    assert_eq!(secrets.secret_keys().unwrap()[0].reveal(), b"key");
    assert_eq!(secrets.unlock_keys().unwrap()[0].reveal(), b"unlock key");
    assert_eq!(KnownSecrets::default().expected_encryption(), ExpectedEncryption::Unknown);
}

#[test]
fn a_rule_set_describes_itself() {
    let set = rules(RULES);

    assert_eq!((set.id(), set.title(), set.product()), ("greeting", "a greeting", "example"));
    assert_eq!((set.versions(), set.declines()), (Some("1.0"), None));
    assert_eq!(set.sources(), ["the manual"]);
    assert_eq!((set.file_name(), set.text()), ("greeting.toml", RULES));
    assert_eq!(set.texts().collect::<Vec<_>>(), [RULES]);
    assert_eq!(set.rule_ids().collect::<Vec<_>>(), ["hello"]);
    assert!(set.is_detectable());
    assert!(set.warnings().is_empty());
}

#[test]
fn an_invalid_rule_file_has_problems() {
    let errors: RuleErrors = parse_rules("bad.toml", "schema = 1\nid = = 2\n", &Limits::default()).unwrap_err();

    assert_eq!(errors.name(), "bad.toml");
    assert!(errors.problems().iter().any(|problem| (problem.line, problem.column) == (2, 6)));
    assert!(errors.styled().contains("bad.toml"));
}
