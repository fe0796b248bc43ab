//! Uses the methods and constants of the small types.

use std::io::{self, Write};
use std::time::Duration;

use veritar::{
    Archive, Code, Depth, Entry, EntryKind, Finding, HashAlgorithms, Integrity, Limits, Location, ObjectLock,
    ObjectLockMode, ObjectUrl, OnError, Severity, SeverityLocked, SeverityOverrides, UnknownLimit, Verdict, normalized,
    tar,
};

static OWN_CODE: Code = Code {
    id: "site/stale",
    severity: Severity::Warning,
    on_error: OnError::Fail,
    title: "stale backup",
    why: "it is old",
    fix: "run a backup",
};

#[test]
fn a_finding_takes_its_defaults_from_its_code() {
    let location = Location::at(Depth(0).inner(), 512).of_entry(b"a");
    assert_eq!(location, Location { depth: Depth(1), offset: Some(512), entry: Some(b"a".to_vec()) });
    assert_eq!((location.depth.0, Location::whole().offset), (1, None));

    let finding = Finding::new(&OWN_CODE, location, "a is stale");
    assert_eq!((finding.severity, finding.why(), finding.fix()), (Severity::Warning, "it is old", "run a backup"));
    assert_eq!(finding.code.area(), "site");

    let finding = Finding { why: Some("it is very old".to_owned()), ..finding }.with_severity(Severity::Error);
    assert_eq!((finding.severity, finding.why()), (Severity::Error, "it is very old"));
}

#[test]
fn severities_can_be_overridden_except_for_damage() {
    let mut overrides = SeverityOverrides::default();
    overrides.set(&OWN_CODE, Severity::Info).unwrap();
    assert_eq!(overrides.get(&OWN_CODE), Some(Severity::Info));
    assert_eq!(overrides.apply(Finding::new(&OWN_CODE, Location::whole(), "stale")).severity, Severity::Info);

    let damage = tar::AnomalyKind::InvalidHeader { stored: None, computed: 0 }.code();
    assert!(damage.is_fixed() && !OWN_CODE.is_fixed());
    let locked = overrides.set(damage, Severity::Info).unwrap_err();
    assert_eq!(locked, SeverityLocked(damage));
    assert_eq!(locked.0.area(), "tar");
}

#[test]
fn limits_are_set_by_name() {
    let &(_, default, _) = Limits::ALL.iter().find(|(name, ..)| *name == "path-depth").unwrap();
    let mut limits = Limits::default();

    limits.set("path-depth", 3).unwrap();

    assert_eq!(limits.path_depth, 3);
    assert_eq!(limits.changed().collect::<Vec<_>>(), [("path-depth", 3, default)]);
    let unknown = limits.set("nothing", 1).unwrap_err();
    assert_eq!(unknown, UnknownLimit("nothing".to_owned()));
    assert_eq!(unknown.0, "nothing");
}

#[test]
fn enums_keep_their_words() {
    assert_eq!(Severity::ALL.map(Severity::as_str), ["error", "warning", "info"]);
    assert_eq!(Severity::from_word("warning"), Some(Severity::Warning));
    assert_eq!(
        EntryKind::ALL.map(EntryKind::as_str),
        ["file", "directory", "symlink", "hardlink", "character", "block", "fifo", "contiguous", "sparse", "other"]
    );
    assert_eq!(EntryKind::from_word("fifo"), Some(EntryKind::Fifo));
    assert_eq!(Integrity::Verified.as_str(), "verified");
    assert_eq!(ObjectLockMode::Compliance.as_str(), "compliance");
    assert_eq!(Verdict::Inconclusive.to_string(), "inconclusive");
}

#[test]
fn only_files_have_content() {
    assert!(EntryKind::Sparse.is_file() && !EntryKind::Symlink.is_file());
    assert_eq!(Entry::new(b"a", EntryKind::File).content_bytes(), Some(0));
    assert_eq!(Entry::new(b"a/", EntryKind::Directory).content_bytes(), None);
}

#[test]
fn paths_are_normalized() {
    assert_eq!(*normalized(b"./a//b/"), *b"a/b");
}

#[test]
fn hash_algorithms_are_combined() {
    assert!(!HashAlgorithms::NONE.any());
    assert_eq!(HashAlgorithms::NONE | HashAlgorithms::SHA256, HashAlgorithms { sha256: true, blake3: false });
}

#[test]
fn a_path_is_not_a_url() {
    assert!(ObjectUrl::parse("backups/a.tar").is_none());
    assert!(ObjectUrl::parse_folder("backups").is_none());
}

#[test]
#[cfg_attr(not(feature = "object-store"), ignore = "needs the feature `object-store`")]
fn a_url_is_taken_apart() {
    let url = ObjectUrl::parse("s3://bucket/daily/a.tar").unwrap().unwrap();
    let directory = ObjectUrl::parse_folder("s3://bucket/daily").unwrap().unwrap();

    assert_eq!((url.file_name(), url.path().as_str()), ("a.tar", "/bucket/daily/a.tar"));
    assert!(!url.is_folder() && !url.is_web() && directory.is_folder());
    assert_eq!(url.folder().to_string(), "s3://bucket/daily/a.tar/");
    assert_eq!(url.with_file_name("b.tar").unwrap().to_string(), "s3://bucket/daily/b.tar");
}

// These calls need a store, so they are only compiled here. The tests in `tests/formats/io/object` run them.
const _: fn(&ObjectUrl) -> io::Result<Archive> = |url| {
    let lock = ObjectLock { mode: ObjectLockMode::Governance, duration: Duration::from_secs(60) };
    url.check_object_lock()?;
    url.put(vec![0])?;
    let _: bool = url.put_new(vec![0])?;
    url.upload(1)?.write_all(&[0])?;
    let _: jiff::Timestamp = url.lock(lock)?;
    let _ = (url.object()?, url.object_of_size(1)?);
    let _: Vec<u8> = url.read_up_to(1)?;
    for listed in url.list()? {
        let (url, info) = listed?;
        let _: (ObjectUrl, u64, Option<i64>) = (url, info.bytes, info.modified);
    }
    let _: Vec<(String, _)> = url.files_in_folder()?;
    url.remove()?;
    Ok(Archive::at_url(url))
};
