//! Uses what 9724685b has added to the library.

use veritar::{ExtractOptions, KnownSecrets, PathFilter, Verdict, extract};

use crate::samples;

has_fields! { ExtractOptions { members: PathFilter, strict: bool } }

#[test]
fn patterns_narrow_an_extraction() {
    let directory = tempfile::tempdir().unwrap();
    let target = directory.path().join("restored");
    let mut options = ExtractOptions::default();
    assert!(!options.strict);
    options.members = PathFilter::new(&["data".to_owned()], &["data/link".to_owned()]).unwrap();

    let archive = samples::archive(samples::tar());
    let extraction = extract(archive, &target, &options, &mut KnownSecrets::default()).unwrap();

    assert_eq!(extraction.outcome.verdict, Verdict::Pass);
    assert_eq!(std::fs::read(target.join("data/hello.txt")).unwrap(), samples::HELLO);
    assert!(target.join("data/link").symlink_metadata().is_err());
}
