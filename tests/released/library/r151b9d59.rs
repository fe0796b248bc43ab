//! Uses what 151b9d59 has added to the library. The name of a module cannot begin with a digit.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use veritar::{
    AppliedRuleSet, BackupManifest, Comparison, Coverage, CoverageStatus, ExtractError, ExtractOptions, Extraction,
    FolderChecksums, Format, HashingPanicked, InvalidPattern, KnownSecrets, Object, ObjectInfo, PathFilter, Record,
    RegistryBlobs, RuleProblem, Upload, Verdict, VerifyOptions, extract, verify,
};

use crate::samples;

has_fields! { Comparison { with: String, agrees: Option<bool>, meaning: &'static str, backup_time: Option<i64> } }

has_fields! { AppliedRuleSet {
    id: String, title: String, product: String, sha256: [u8; 32], root: Option<Vec<u8>>,
    captures: Vec<(String, String)>, why: String, is_only_match: bool,
} }

has_fields! { Coverage {
    set: String, data: String, status: CoverageStatus, covered_by: Option<String>, note: Option<String>,
} }

has_fields! { ExtractOptions {
    read: veritar::ReadOptions, paths: Vec<Vec<u8>>, strip_components: usize, keep_privileges: bool,
    checked_content: PathFilter, severities: veritar::SeverityOverrides, stop: Arc<AtomicBool>,
} }

has_fields! { Extraction { extracted: Option<veritar::MemberCounts>, outcome: veritar::Outcome } }

has_fields! { InvalidPattern { pattern: String, reason: String } }

has_fields! { ObjectInfo { bytes: u64, modified: Option<i64>, version: Option<String> } }

has_fields! { RuleProblem {
    line: usize, column: usize, message: String, help: Option<String>, span: std::ops::Range<usize>,
} }

has_variants! { CoverageStatus { Included, AbsentByDesign } }

has_variants! { ExtractError {
    Read(veritar::Error), Target { target: PathBuf, problem: String }, Write { name: String, error: std::io::Error },
    Limit(String), Cancelled,
} }

has_variants! { Format { OpenPgp, Gzip, Zstd, Xz, Bzip2, Lzip, Lz4, Compress, Zip, Tar, Cpio, File, Folder, Age } }

implements!(BackupManifest: Send);
implements!(ExtractError: std::error::Error, From<veritar::Error>, Send, Sync);
implements!(ExtractOptions: Clone, std::fmt::Debug, Default, Send);
implements!(Extraction: Clone, std::fmt::Debug, Send);
implements!(FolderChecksums: Default, Send, Sync);
implements!(HashingPanicked: std::error::Error);
implements!(Object: Send);
implements!(RegistryBlobs: Clone, Default);
has_fields! { veritar::ContentCounts { checked: u64, not_checked: u64 } }
const _: fn(&veritar::Outcome) -> Option<veritar::ContentCounts> = veritar::Outcome::content_counts;
implements!(Upload: std::io::Write);

#[test]
fn an_archive_fails_if_it_differs_from_a_given_digest() {
    let record = Record::from_digest("the catalog", &format!("sha256:{}", samples::HELLO_SHA256)).unwrap();
    let archive = samples::archive(samples::tar()).compared_with([record]);

    let outcome = verify(archive, &VerifyOptions::default(), &mut KnownSecrets::default()).unwrap();

    assert_eq!((outcome.verdict, outcome.compared[0].agrees), (Verdict::Fail, Some(false)));
}

#[test]
fn a_path_filter_selects_a_directory_with_its_members() {
    let filter = PathFilter::new(&["data".to_owned()], &["data/cache".to_owned()]).unwrap();

    assert!(filter.matches(b"data/hello.txt"));
    assert!(!filter.matches(b"data/cache/a") && !filter.matches(b"other"));
}

#[test]
fn selected_members_are_extracted_into_a_new_directory() {
    let directory = tempfile::tempdir().unwrap();
    let target = directory.path().join("restored");
    let mut options = ExtractOptions::default();
    options.paths.push(b"*.txt".to_vec());
    options.strip_components = 1;
    let run = || extract(samples::archive(samples::tar()), &target, &options, &mut KnownSecrets::default());

    let extraction = run().unwrap();

    assert_eq!((extraction.outcome.verdict, extraction.extracted.unwrap().files), (Verdict::Pass, 1));
    assert_eq!(std::fs::read(target.join("hello.txt")).unwrap(), samples::HELLO);
    assert!(matches!(run(), Err(ExtractError::Target { .. })));
}

#[test]
fn a_damaged_or_cancelled_extraction_leaves_nothing() {
    let directory = tempfile::tempdir().unwrap();
    let target = directory.path().join("restored");
    let options = ExtractOptions::default();
    let run = |archive| extract(samples::archive(archive), &target, &options, &mut KnownSecrets::default());

    let damaged = run(samples::truncated_tar()).unwrap();
    options.stop.store(true, Ordering::Relaxed);
    let cancelled = run(samples::tar());

    assert!(damaged.outcome.verdict == Verdict::Fail && damaged.extracted.is_none());
    assert!(matches!(cancelled, Err(ExtractError::Cancelled)));
    assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 0);
}
