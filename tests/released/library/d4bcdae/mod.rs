//! Uses what release d4bcdae added to the documented library.

mod types;

use std::io::{self, Read};

use veritar::tar::{EndMarker, Parser};
use veritar::{
    Archive, Entry, EntryKind, Error, Finding, KnownSecrets, Limits, Location, Member, MemberAction, ObjectLock,
    ObjectUrl, ReadOptions, Secret, SecretProvider, Severity, Sink, Verdict, VerifyOptions, member_digests,
    parse_rules, read_members, tar, verify, verify_with_digests, walk,
};

use crate::samples::{self, HELLO, MTIME, RULES};

fn read(bytes: Vec<u8>, receive: impl FnMut(&mut Member<'_>) -> io::Result<()>) -> Result<(), Error> {
    read_members(samples::archive(bytes), &ReadOptions::default(), &mut KnownSecrets::default(), receive)
}

#[test]
fn members_are_read() {
    let mut content = Vec::new();

    let result = read(samples::tar(), |member| {
        assert_eq!((member.mode, member.modified.seconds), (0o750, MTIME));
        member.read_to_end(&mut content).map(drop)
    });

    assert!(result.is_ok());
    assert_eq!(content, HELLO);
}

#[test]
fn an_error_of_the_receiver_is_returned() {
    let result = read(samples::tar(), |_| Err(io::ErrorKind::StorageFull.into()));

    assert!(matches!(result, Err(Error::Receiver(error)) if error.kind() == io::ErrorKind::StorageFull));
}

#[test]
fn a_path_stands_for_an_archive() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("sample.tar");
    std::fs::write(&path, samples::tar()).unwrap();

    let (outcome, members) =
        verify_with_digests(&path, &VerifyOptions::default(), &mut KnownSecrets::default()).unwrap();

    assert_eq!(outcome.inventory.entries, 3);
    let hello = members.iter().find(|member| member.path == b"data/hello.txt").unwrap();
    assert_eq!(hello.digests.unwrap().sha256, Some(samples::sha256(HELLO)));
    assert_eq!(Archive::from("a.tar").encrypted_later(true).name(), "a.tar");
}

#[test]
fn a_missing_passphrase_is_not_damage() {
    let damage_of =
        |archive: Archive| match member_digests(archive, &ReadOptions::default(), &mut KnownSecrets::default()) {
            Err(Error::Damaged(damaged)) => damaged,
            other => panic!("{other:?}"),
        };

    assert!(damage_of(samples::encrypted_path().into()).is_undecided());
    assert!(!damage_of(samples::archive(samples::truncated_tar())).is_undecided());
}

/// Gives a wrong passphrase first, and the right one when it is asked again.
struct Prompt(Option<Secret>);

impl SecretProvider for Prompt {
    fn passphrases(&mut self) -> io::Result<Vec<Secret>> {
        Ok(Vec::new())
    }

    fn secret_keys(&mut self) -> io::Result<Vec<Secret>> {
        Ok(Vec::new())
    }

    fn passphrases_for(&mut self, archive: &str) -> io::Result<Vec<Secret>> {
        assert!(archive.ends_with("ucp-mke-3.4.5.tar.gpg"));
        Ok(vec![Secret::new(b"wrong".to_vec())])
    }

    fn another_passphrase(&mut self, _archive: &str) -> io::Result<Option<Secret>> {
        Ok(self.0.take())
    }
}

#[test]
fn another_passphrase_is_requested_after_a_wrong_one() {
    let mut prompt = Prompt(Some(Secret::new(samples::passphrase())));

    let outcome = verify(samples::encrypted_path(), &VerifyOptions::default(), &mut prompt).unwrap();

    assert_eq!((outcome.verdict, outcome.inventory.entries), (Verdict::Pass, 27));
}

#[test]
fn known_secrets_are_the_same_for_every_archive() {
    let mut secrets = KnownSecrets { passphrases: vec![Secret::new(b"a".to_vec())], ..KnownSecrets::default() };

    assert_eq!(secrets.passphrases_for("sample").unwrap()[0].reveal(), b"a");
    assert!(secrets.another_passphrase("sample").unwrap().is_none());
}

#[test]
fn the_verdict_follows_the_findings() {
    let set = parse_rules("greeting.toml", RULES, &Limits::default()).unwrap();
    let options = VerifyOptions { rules: vec![set.into()], ..VerifyOptions::default() };
    let mut outcome = verify(samples::archive(samples::tar()), &options, &mut KnownSecrets::default()).unwrap();
    let damage = tar::AnomalyKind::InvalidHeader { stored: None, computed: 0 }.code();

    outcome.add_finding(Finding::new(damage, Location::whole(), "found later"), &options);
    assert_eq!(outcome.verdict, Verdict::Fail);

    outcome.findings.pop();
    outcome.judge(&options);
    assert_eq!(outcome.verdict, Verdict::Pass);
}

#[test]
fn a_rule_set_takes_the_age_limit_of_another() {
    let rules = |text: &str| parse_rules("greeting.toml", text, &Limits::default()).unwrap();
    let without_limit = rules(RULES);
    let with_limit = rules(&format!("{RULES}\n[archive]\nmax-age = {{ limit = \"26h\" }}\n"));

    assert!(with_limit.limits_age() && !without_limit.limits_age());
    assert!(without_limit.with_archive_rules_of(&with_limit).limits_age());
}

#[test]
fn a_layer_reports_its_sizes() {
    struct Skipper;
    impl Sink for Skipper {
        fn entry(&mut self, _: &Entry<'_>) -> MemberAction {
            MemberAction::Skip
        }
    }
    let compressed = samples::gzip(&samples::tar());
    let compressed_bytes = compressed.len() as u64;

    let walked = walk(samples::archive(compressed), Skipper, &ReadOptions::default(), &mut KnownSecrets::default());

    let gzip = &walked.unwrap().settle().outcome.layers[0];
    assert_eq!(gzip.sizes(), Some((compressed_bytes, 6 * 512)));
    assert_eq!(gzip.ratio_percent(), Some(6 * 512 * 100 / compressed_bytes));
}

#[test]
fn a_hard_link_can_point_to_itself() {
    let link = Entry { link: b"./a", ..Entry::new(b"a", EntryKind::Hardlink) };

    assert!(link.is_link_to_itself(b"a") && !link.is_link_to_itself(b"b"));
}

#[test]
fn enums_keep_their_words() {
    let markers = [EndMarker::Complete, EndMarker::Short, EndMarker::Missing];

    assert_eq!(markers.map(EndMarker::as_str), ["whole", "short", "missing"]);
    assert_eq!(Severity::Warning.to_string(), "warning");
}

#[test]
fn nothing_is_damaged_before_the_first_member() {
    assert!(Parser::default().is_previous_intact());
}

// This call needs a store, so it is only compiled here.
const _: fn(&ObjectUrl, ObjectLock) -> io::Result<()> = ObjectUrl::check_accepts_lock;
