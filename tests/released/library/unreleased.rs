//! Uses what the library has added since the last release. Rename this module after the next release.

use veritar::{
    AppliedRuleSet, BackupManifest, Comparison, Coverage, CoverageStatus, FolderChecksums, Format, HashingPanicked,
    InvalidPattern, KnownSecrets, Object, ObjectInfo, PathFilter, Record, RegistryBlobs, RuleProblem, Upload, Verdict,
    VerifyOptions, verify,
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

has_fields! { InvalidPattern { pattern: String, reason: String } }

has_fields! { ObjectInfo { bytes: u64, modified: Option<i64>, version: Option<String> } }

has_fields! { RuleProblem {
    line: usize, column: usize, message: String, help: Option<String>, span: std::ops::Range<usize>,
} }

has_variants! { CoverageStatus { Included, AbsentByDesign } }

has_variants! { Format { OpenPgp, Gzip, Zstd, Xz, Bzip2, Lzip, Lz4, Compress, Zip, Tar, Cpio, File, Folder } }

implements!(BackupManifest: Send);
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
