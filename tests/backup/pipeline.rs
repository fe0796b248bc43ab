//! The steps that are the same for all products, tested with one that writes given bytes.

use std::fs;
use std::io::Write;
use std::num::NonZeroUsize;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use support::secrets;
use veritar_archive::PackError;
use veritar_backup::{
    ArchiveEncoding, BackupContext, BackupError, BackupOptions, BackupResult, Compression, Inspection, OnFailure,
    PlannedStep, Product, ProductReport, Retention, SeipdVersion, TargetDirectory, back_up, preview,
};
use veritar_rule::{RuleSelection, parse_rules};
use veritar_testkit::tarball::Tarball;
use veritar_verify::Verdict;

use super::encrypt::{by_certificates, new_certificate};
use super::fake_client::file_names;
use super::fixture::{NOW, error_text};

pub const RULES: &str = "schema = 1\nid = \"mine\"\ntitle = \"mine\"\nproduct = \"product\"\n\
                     [[entry]]\nid = \"data\"\npath = \"data\"\nkind = \"file\"\nwhy = \"required\"\n";

/// A product that writes `bytes`, and then succeeds or fails.
pub struct TestProduct {
    pub family: String,
    bytes: Vec<u8>,
    pub expected_bytes: Option<u64>,
    succeeds: bool,
    /// Whether the stop flag is set while it writes.
    is_interrupted: bool,
}

impl TestProduct {
    pub fn succeeding(bytes: Vec<u8>) -> Self {
        Self { family: "product".to_owned(), bytes, expected_bytes: None, succeeds: true, is_interrupted: false }
    }

    fn failing() -> Self {
        Self { succeeds: false, ..Self::succeeding(b"half".to_vec()) }
    }
}

impl Product for TestProduct {
    fn name(&self) -> &'static str {
        "product"
    }

    fn inspect(&mut self, _: &BackupContext) -> Result<Inspection, BackupError> {
        let (family, expected_bytes) = (self.family.clone(), self.expected_bytes);
        let facts = vec![("host", "manager1".to_owned())];
        Ok(Inspection { name: "product".to_owned(), family, facts, expected_bytes, ..Inspection::default() })
    }

    fn plan(&self) -> Vec<PlannedStep> {
        Vec::new()
    }

    fn write_archive(&mut self, context: &BackupContext, out: &mut dyn Write) -> Result<ProductReport, BackupError> {
        if self.is_interrupted {
            context.stop.store(true, std::sync::atomic::Ordering::Relaxed);
            out.write_all(&self.bytes).map_err(PackError::Write)?;
        }
        out.write_all(&self.bytes).map_err(|error| BackupError::Refused(error.to_string()))?;
        if self.succeeds {
            Ok(ProductReport::default())
        } else {
            Err(BackupError::Refused("the product failed".to_owned()))
        }
    }
}

/// An archive with one file of this size.
pub fn archive(bytes: usize) -> Vec<u8> {
    Tarball::default().file("data", &vec![b'd'; bytes]).end()
}

/// Options for an unencrypted archive that is verified with `rules`.
pub fn options(folder: &Path, name: &str, rules: &str) -> BackupOptions {
    let mut verify = support::options(1);
    verify.rules = vec![Arc::new(parse_rules("rules.toml", rules, &verify.read.limits).unwrap())];
    verify.selection = RuleSelection::Named;
    // The smallest archives of these tests have one empty file.
    verify.severities.set(&veritar_core::code::TAR_NO_FILES, veritar::Severity::Warning).unwrap();
    BackupOptions {
        target: folder.into(),
        required_mount: None,
        level: None,
        lock_timeout: Duration::ZERO,
        series: None,
        plan_entry: None,
        name: Some(name.to_owned()),
        encoding: ArchiveEncoding::default(),
        verify,
        items: Default::default(),
        can_decrypt: true,
        read_back: false,
        object_lock: None,
        redundancy: None,
        retention: Retention::default(),
        on_failure: OnFailure::Keep,
    }
}

pub fn context(second: i64) -> BackupContext {
    let now = jiff::Timestamp::from_second(NOW + second).unwrap().to_zoned_datetime(jiff::tz::TimeZone::UTC);
    BackupContext::new(Arc::default(), now, Arc::new(|_| {}))
}

fn back_up_with(mut product: TestProduct, options: &BackupOptions, second: i64) -> BackupResult {
    back_up(&mut product, options, &context(second), &mut secrets())
}

fn keep_newest(count: usize) -> OnFailure {
    OnFailure::KeepNewest(NonZeroUsize::new(count).unwrap())
}

fn deleted_failed(backup: &BackupResult) -> Vec<&str> {
    backup.expired_failed.archives.iter().map(|path| path.file_name().unwrap().to_str().unwrap()).collect()
}

#[test]
fn the_current_failure_is_kept_when_the_clock_was_set_back() {
    let target = tempfile::tempdir().unwrap();
    let folder = target.path();
    for (name, second) in [("a", 100), ("b", 200)] {
        back_up_with(TestProduct::failing(), &options(folder, name, RULES), second);
    }
    let options = BackupOptions { on_failure: keep_newest(1), ..options(folder, "c", RULES) };
    let preview_result = preview(&mut TestProduct::failing(), &options, &context(0)).unwrap();
    assert_eq!(preview_result.expired_failed.archives, [folder.join("a.tar.failed")]);
    let backup = back_up_with(TestProduct::failing(), &options, 0);
    assert_eq!(error_text(&backup), "the product failed\n");
    assert_eq!(deleted_failed(&backup), ["a.tar.failed", "b.tar.failed"]);
    assert_eq!(file_names(folder), ["c.tar.failed", "c.tar.failed.json"]);
}

#[test]
fn missing_space_deletes_older_failed_archives() {
    let target = tempfile::tempdir().unwrap();
    let folder = target.path();
    for (name, second) in [("a", 1), ("b", 2), ("c", 3)] {
        back_up_with(TestProduct::failing(), &options(folder, name, RULES), second);
    }
    let large = || TestProduct { expected_bytes: Some(1 << 60), ..TestProduct::failing() };
    let without = back_up_with(large(), &options(folder, "d", RULES), 4);
    assert!(error_text(&without).contains("bytes free, "), "{}", error_text(&without));
    assert_eq!(file_names(folder).len(), 6);
    let backup = back_up_with(large(), &BackupOptions { on_failure: keep_newest(2), ..options(folder, "d", RULES) }, 4);
    assert!(error_text(&backup).contains("bytes free, "), "{}", error_text(&backup));
    assert_eq!(deleted_failed(&backup), ["a.tar.failed"]);
    assert_eq!(file_names(folder), ["b.tar.failed", "b.tar.failed.json", "c.tar.failed", "c.tar.failed.json"]);
}

#[test]
fn a_run_with_an_invalid_name_deletes_nothing() {
    let target = tempfile::tempdir().unwrap();
    let folder = target.path();
    for (name, second) in [("a", 1), ("b", 2), ("c", 3)] {
        back_up_with(TestProduct::failing(), &options(folder, name, RULES), second);
    }
    fs::write(folder.join("taken.tar"), "x").unwrap();
    let before = file_names(folder);
    for name in ["taken", "no/name"] {
        let backup = back_up_with(
            TestProduct::failing(),
            &BackupOptions { on_failure: keep_newest(1), ..options(folder, name, RULES) },
            4,
        );
        assert_eq!(backup.errors.len(), 1);
        assert_eq!((deleted_failed(&backup), file_names(folder)), (vec![], before.clone()), "{name}");
    }
    // Without a family, nothing is deleted either.
    let nameless = TestProduct { family: String::new(), ..TestProduct::failing() };
    let backup =
        back_up_with(nameless, &BackupOptions { on_failure: keep_newest(1), ..options(folder, "d", RULES) }, 5);
    assert_eq!(deleted_failed(&backup), [""; 0]);
    assert_eq!(file_names(folder).len(), before.len() + 2);
}

#[test]
fn failed_archives_that_differ_from_their_report_are_kept() {
    let target = tempfile::tempdir().unwrap();
    let folder = target.path();
    for (name, second) in [("a", 1), ("b", 2)] {
        back_up_with(TestProduct::failing(), &options(folder, name, RULES), second);
    }
    fs::remove_file(folder.join("a.tar.failed")).unwrap();
    fs::create_dir(folder.join("a.tar.failed")).unwrap();
    let options = BackupOptions { on_failure: keep_newest(1), ..options(folder, "c", RULES) };
    let backup = back_up_with(TestProduct::succeeding(archive(100)), &options, 3);
    assert!(backup.is_success(), "{}", error_text(&backup));
    assert_eq!(backup.expired_failed.mismatched, [folder.join("a.tar.failed")]);
    assert_eq!(deleted_failed(&backup), [""; 0]);
    let left =
        ["a.tar.failed", "a.tar.failed.json", "b.tar.failed", "b.tar.failed.json", "c.tar", "c.tar.manifest.json"];
    assert_eq!(file_names(folder), left);
}

#[test]
fn archives_of_a_replaced_cluster_are_kept_and_reported() {
    let target = tempfile::tempdir().unwrap();
    let folder = target.path();
    let back_up = |name: &str, family: &str, bytes: usize| {
        let product = TestProduct { family: family.to_owned(), ..TestProduct::succeeding(archive(bytes)) };
        let retention = Retention { last: 2, ..Retention::default() };
        let result = back_up_with(product, &BackupOptions { retention, ..options(folder, name, RULES) }, 0);
        assert!(result.is_success(), "{}", error_text(&result));
        result
    };
    for name in ["a", "b", "c"] {
        assert_eq!(back_up(name, "lost", 10_000).receipt.warnings, [""; 0]);
    }
    for name in ["d", "e", "f"] {
        let result = back_up(name, "new", 0);
        let [warning] = &result.receipt.warnings[..] else { panic!("{:?}", result.receipt.warnings) };
        assert!(warning.contains("series lost (2 in total)"), "{warning}");
    }
    let archives: Vec<_> = file_names(folder).into_iter().filter(|name| name.ends_with(".tar")).collect();
    assert_eq!(archives, ["b.tar", "c.tar", "e.tar", "f.tar"]);
}

#[test]
fn a_named_series_outlives_a_host_name() {
    let target = tempfile::tempdir().unwrap();
    for (name, family) in [("a", "images/pod-1"), ("b", "images/pod-2")] {
        let product = TestProduct { family: family.to_owned(), ..TestProduct::succeeding(archive(0)) };
        let options = options(target.path(), name, RULES);
        let retention = Retention { last: 1, ..Retention::default() };
        let result = back_up_with(product, &BackupOptions { retention, series: Some("own".to_owned()), ..options }, 0);
        assert!(result.is_success(), "{}", error_text(&result));
    }
    assert_eq!(file_names(target.path()), ["b.tar", "b.tar.manifest.json"]);
}

#[test]
fn data_that_shrank_in_the_same_series_stop_the_retention() {
    let target = tempfile::tempdir().unwrap();
    let folder = target.path();
    let mut warnings = Vec::new();
    for (name, bytes) in [("a", 10_000), ("b", 10_000), ("c", 0), ("d", 0), ("e", 0)] {
        let retention = Retention { last: 2, ..Retention::default() };
        // Another compression does not hide the difference.
        let compression = if bytes == 0 { Compression::None } else { Compression::Gzip(6) };
        let encoding = ArchiveEncoding { compression, encryption: None };
        let options = BackupOptions { retention, encoding, ..options(folder, name, RULES) };
        let result = back_up_with(TestProduct::succeeding(archive(bytes)), &options, 0);
        assert!(result.is_success(), "{}", error_text(&result));
        warnings = result.receipt.warnings.to_vec();
    }
    let archives: Vec<_> = file_names(folder).into_iter().filter(|name| !name.ends_with(".json")).collect();
    assert_eq!(archives, ["b.tar.gz", "d.tar", "e.tar"]);
    // The small backups do not count towards the usual size.
    let [shrank, kept] = &warnings[..] else { panic!("{warnings:?}") };
    assert!(shrank.contains("the data shrank") && kept.contains("b.tar.gz is kept"), "{warnings:?}");
}

#[test]
fn an_interrupted_run_reports_no_other_error() {
    let target = tempfile::tempdir().unwrap();
    let mut product = TestProduct { is_interrupted: true, ..TestProduct::succeeding(archive(1 << 20)) };
    let result = back_up(&mut product, &options(target.path(), "a", RULES), &context(0), &mut secrets());
    assert!(matches!(result.errors[..], [BackupError::Stopped]), "{:?}", result.errors);
}

#[test]
fn a_run_waits_for_the_lock_until_its_time_is_over_or_it_is_stopped() {
    let target = tempfile::tempdir().unwrap();
    let run = |seconds: u64, context: &BackupContext| {
        let options =
            BackupOptions { lock_timeout: Duration::from_secs(seconds), ..options(target.path(), "a", RULES) };
        back_up(&mut TestProduct::succeeding(archive(0)), &options, context, &mut secrets())
    };
    let lock = TargetDirectory::lock(target.path()).unwrap();
    for seconds in [0, 1] {
        let start = Instant::now();
        let message = error_text(&run(seconds, &context(0)));
        assert!(message.contains(".veritar.lock is locked"), "{message}");
        assert!(start.elapsed() >= Duration::from_secs(seconds));
    }
    let stopped = context(0);
    std::thread::scope(|scope| {
        let waiting = scope.spawn(|| run(3600, &stopped));
        std::thread::sleep(Duration::from_millis(100));
        stopped.stop.store(true, std::sync::atomic::Ordering::Relaxed);
        assert!(waiting.join().unwrap().errors.iter().all(BackupError::is_stopped));
    });
    std::thread::scope(|scope| {
        let waiting = scope.spawn(|| run(3600, &context(0)));
        std::thread::sleep(Duration::from_millis(100));
        drop(lock);
        let result = waiting.join().unwrap();
        assert!(result.is_success(), "{}", error_text(&result));
    });
}

/// Rules that require half of the previous size, with this severity.
fn min_half(severity: &str) -> String {
    format!("{RULES}[archive]\nmin-size-ratio = {{ limit = 0.5, severity = \"{severity}\", why = \"data stay\" }}\n")
}

/// Backs up an archive of this size, verified with [`min_half`].
fn back_up_bytes(folder: &Path, name: &str, bytes: usize, severity: &str) -> BackupResult {
    back_up_with(TestProduct::succeeding(archive(bytes)), &options(folder, name, &min_half(severity)), 0)
}

fn previous(backup: &BackupResult) -> Option<&str> {
    backup.receipt.facts.get("previous").map(String::as_str)
}

/// The findings of the size rule, each with its code and the figures in its message.
fn size_findings(backup: &BackupResult) -> Vec<(&str, Vec<f64>)> {
    let figures = |message: &str| message.split(' ').filter_map(|word| word.parse().ok()).collect();
    let findings = &backup.outcome.as_ref().unwrap().findings;
    let size_findings =
        findings.iter().filter(|finding| finding.rule.as_deref() == Some("mine#archive.min-size-ratio"));
    size_findings.map(|finding| (finding.code.id, figures(&finding.message))).collect()
}

const NOTHING_BEFORE: [(&str, Vec<f64>); 1] = [("rule/unmatched", Vec::new())];

#[test]
fn a_much_smaller_archive_fails() {
    let target = tempfile::tempdir().unwrap();
    let folder = target.path();
    let first = back_up_bytes(folder, "a", 10_000, "error");
    assert!(first.is_success(), "{}", error_text(&first));
    assert_eq!((previous(&first), size_findings(&first)), (None, NOTHING_BEFORE.to_vec()));
    // A header, 20 blocks and the end marker: 11776 bytes. Half of that is 5888; 8 blocks make 5632 bytes, 9 make 6144.
    assert_eq!(fs::metadata(folder.join("a.tar")).unwrap().len(), 11_776);
    let small = back_up_bytes(folder, "b", 8 * 512, "error");
    assert!(small.published.is_none() && small.errors.is_empty(), "{}", error_text(&small));
    assert_eq!(small.outcome.as_ref().unwrap().verdict, Verdict::Fail);
    assert_eq!(size_findings(&small), [("rule/shrunk", vec![5_632.0, 0.5, 11_776.0])]);
    assert_eq!(previous(&small), Some("a.tar"));
    // Failed archives are not compared with.
    let again = back_up_bytes(folder, "c", 8 * 512, "error");
    assert!(again.published.is_none() && previous(&again) == Some("a.tar"));
    let enough = back_up_bytes(folder, "d", 9 * 512, "error");
    assert!(enough.is_success() && size_findings(&enough).is_empty(), "{:?}", size_findings(&enough));
    let receipt = fs::read(folder.join("d.tar.manifest.json")).unwrap();
    let receipt: serde_json::Value = serde_json::from_slice(&receipt).unwrap();
    assert_eq!(receipt["facts"]["previous"], "a.tar");
    // The next one is compared with the smaller one.
    let last = back_up_bytes(folder, "e", 8 * 512, "error");
    assert!(last.is_success() && previous(&last) == Some("d.tar"));
}

#[test]
fn a_much_smaller_archive_passes_with_a_warning() {
    let target = tempfile::tempdir().unwrap();
    back_up_bytes(target.path(), "a", 10_000, "warning");
    let small = back_up_bytes(target.path(), "b", 0, "warning");
    assert!(small.is_success(), "{}", error_text(&small));
    assert_eq!(size_findings(&small), [("rule/shrunk", vec![1_536.0, 0.5, 11_776.0])]);
    assert_eq!(previous(&back_up_bytes(target.path(), "c", 0, "warning")), Some("b.tar"));
}

#[test]
fn a_given_previous_size_has_priority() {
    let target = tempfile::tempdir().unwrap();
    back_up_bytes(target.path(), "a", 10_000, "error");
    let mut options = options(target.path(), "b", &min_half("error"));
    options.verify.previous_bytes = Some(3072);
    let backup = back_up_with(TestProduct::succeeding(archive(0)), &options, 0);
    // 1536 is half of 3072.
    assert!(backup.is_success() && size_findings(&backup).is_empty(), "{:?}", size_findings(&backup));
    assert_eq!(previous(&backup), None);
}

#[test]
fn archives_with_other_properties_are_not_compared() {
    let target = tempfile::tempdir().unwrap();
    let folder = target.path();
    back_up_bytes(folder, "a", 10_000, "error");
    let receipt = folder.join("a.tar.manifest.json");
    let good = fs::read_to_string(&receipt).unwrap();
    let small = |name: &str| back_up_bytes(folder, name, 0, "warning");
    for (name, from, to) in [
        ("b", "\"verdict\": \"pass\"", "\"verdict\": \"fail\""),
        ("c", "\"compression\": \"none\"", "\"compression\": \"zstd\""),
        ("d", "\"encryption\": \"none\"", "\"encryption\": \"OpenPGP, by the product\""),
        ("e", "\"verified\": \"as-written\"", "\"verified\": \"before-sealing\""),
        ("f", "\"family\": \"product\"", "\"family\": \"another\""),
        ("g", "\"archive\": \"a.tar\"", "\"archive\": \"b.tar\""),
        ("h", "\"bytes\": 11776", "\"bytes\": 11775"),
        ("i", "{", "["),
    ] {
        assert!(good.contains(from), "{from}: {good}");
        fs::write(&receipt, good.replacen(from, to, 1)).unwrap();
        let backup = small(name);
        assert_eq!((previous(&backup), size_findings(&backup)), (None, NOTHING_BEFORE.to_vec()), "{to}");
        for left in [format!("{name}.tar"), format!("{name}.tar.manifest.json")] {
            fs::remove_file(folder.join(left)).unwrap();
        }
    }
    // The original receipt can be compared with, but not without its archive.
    fs::write(&receipt, good).unwrap();
    assert_eq!(previous(&small("j")), Some("a.tar"));
    fs::remove_file(folder.join("j.tar")).unwrap();
    assert_eq!(previous(&small("k")), Some("a.tar"));
}

#[test]
fn archives_for_other_recipients_are_compared_before_encryption() {
    let target = tempfile::tempdir().unwrap();
    let folder = target.path();
    let (certificate, _) = new_certificate(|builder| builder);
    let encrypted = |name: &str, bytes: usize| {
        let encoding = by_certificates(Compression::Gzip(6), SeipdVersion::V1, vec![certificate.clone()]);
        let options = BackupOptions { encoding, can_decrypt: false, ..options(folder, name, &min_half("error")) };
        back_up_with(TestProduct::succeeding(archive(bytes)), &options, 0)
    };
    let first = encrypted("a", 512 * 2000);
    assert!(first.is_success(), "{}", error_text(&first));
    assert!(first.receipt.warnings.concat().contains("verified before its encryption"));
    let written = fs::metadata(folder.join("a.tar.gz.gpg")).unwrap().len();
    // The compressed archive is much smaller than the size that is compared.
    assert!(written < 512 * 50, "{written}");
    let small = encrypted("b", 512 * 200);
    assert_eq!(size_findings(&small), [("rule/shrunk", vec![103_936.0, 0.5, 1_025_536.0])]);
    assert_eq!(previous(&small), Some("a.tar.gz.gpg"));
}
