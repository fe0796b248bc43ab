//! Encodes the options of a run, and facts about an archive, as text. An audit stores a hash of this text with each
//! result, and reuses the result only while the hash stays the same.
//!
//! Any change to the text therefore invalidates all stored results. It looks like `Debug` output, because that is what
//! earlier releases hashed. The names in it are string literals, so renaming a field or variant does not change it.
//!
//! Structs are destructured without `..`, so that a new field does not compile until it is handled here.

use std::fmt::Display;

use veritar_core::Limits;
use veritar_core::code::{Code, OnError, Severity};
use veritar_io::ObjectInfo;
use veritar_verify::{
    HashAlgorithms, PathFilter, ReadOptions, RecordedDigest, RuleSelection, TrustPolicy, VerifyOptions,
};

/// The text for [`ReadOptions::progress`]. It is constant, because the progress display has no effect on a verdict.
const NO_PROGRESS: &str = "Progress { archive: OnceLock(<uninit>), total_bytes: OnceLock(<uninit>), members: 0, \
    is_walking: false, is_watched: false, member: Mutex { data: [], poisoned: false, .. } }";

/// Encodes the options that a verdict depends on. The caller hashes the rules and the certificates separately.
pub(super) fn verify_options(options: &VerifyOptions) -> String {
    let VerifyOptions { read, rules: _, selection, fail_on_warning, severities, previous_bytes, judged_content } =
        options;
    let selection = match selection {
        RuleSelection::Auto => "Auto",
        RuleSelection::Named => "Named",
        RuleSelection::AutoOrLast => "AutoOrLast",
    };
    let overrides = severities.settings().iter();
    let severities =
        list(overrides.map(|(finding_code, level)| format!("({}, {})", code(finding_code), severity(*level))));
    format!(
        "VerifyOptions {{ read: {read}, rules: [], selection: {selection}, fail_on_warning: {fail_on_warning}, \
         severities: SeverityOverrides({severities}), previous_bytes: {previous_bytes}, judged_content: {filter} }}",
        read = read_options(read),
        previous_bytes = optional(*previous_bytes),
        filter = path_filter(judged_content),
    )
}

/// Encodes the version of an object in a store. `info` is `None` if the object does not exist.
pub(super) fn object_info(info: Option<&ObjectInfo>) -> String {
    optional(info.map(ObjectInfo::version_text))
}

/// Encodes the digests that a checksum file lists for an archive, and the reason if the file is unreadable.
pub(super) fn checksum_record(digests: &[RecordedDigest], unreadable_reason: Option<&str>) -> String {
    format!("{} {}", list(digests.iter().map(recorded_digest)), optional(unreadable_reason.map(quoted)))
}

fn read_options(options: &ReadOptions) -> String {
    // `threads` and `progress` have no effect on the verdict, and `now` differs from run to run. The text has fixed
    // values for these three.
    let ReadOptions {
        limits,
        trust,
        threads: _,
        hashes,
        archive_hashes,
        blobs,
        salvage,
        now: _,
        restore_time,
        progress: _,
    } = options;
    format!(
        "ReadOptions {{ limits: {limits}, trust: {trust}, threads: 1, hashes: {hashes}, \
         archive_hashes: {archive_hashes}, blobs: {blobs}, salvage: {salvage}, now: None, \
         restore_time: {restore_time}, progress: {NO_PROGRESS} }}",
        limits = all_limits(limits),
        trust = trust_policy(trust),
        hashes = hash_algorithms(*hashes),
        archive_hashes = hash_algorithms(*archive_hashes),
        restore_time = optional(*restore_time),
    )
}

/// Encodes the limits under their `--limit` names, which are released and therefore stable.
fn all_limits(limits: &Limits) -> String {
    // This limit has no effect on a verification. Leaving it out keeps the results of earlier releases valid.
    let relevant = limits.values().filter(|(name, _)| *name != "deferred-bytes");
    let mut fields: Vec<String> =
        relevant.map(|(name, value)| format!("{}: {value}", name.replace('-', "_"))).collect();
    fields.extend(limits.openssl_options().map(|options| format!("openssl: {options}")));
    format!("Limits {{ {} }}", fields.join(", "))
}

fn trust_policy(trust: &TrustPolicy) -> String {
    let TrustPolicy { allow_unauthenticated, certificates } = trust;
    let files = certificates.len();
    format!("TrustPolicy {{ allow_unauthenticated: {allow_unauthenticated}, {files} certificate files }}")
}

fn hash_algorithms(algorithms: HashAlgorithms) -> String {
    let HashAlgorithms { sha256, blake3 } = algorithms;
    format!("HashAlgorithms {{ sha256: {sha256}, blake3: {blake3} }}")
}

fn code(code: &Code) -> String {
    let Code { id, severity: default_severity, on_error, title, why, fix } = *code;
    let severity = severity(default_severity);
    let on_error = match on_error {
        OnError::Fail => "Fail",
        OnError::Inconclusive => "Inconclusive",
    };
    let [id, title, why, fix] = [id, title, why, fix].map(quoted);
    format!("Code {{ id: {id}, severity: {severity}, on_error: {on_error}, title: {title}, why: {why}, fix: {fix} }}")
}

fn severity(severity: Severity) -> &'static str {
    match severity {
        Severity::Info => "Info",
        Severity::Warning => "Warning",
        Severity::Error => "Error",
    }
}

fn path_filter(filter: &PathFilter) -> String {
    let globs = |texts: &[String]| list(texts.iter().map(|text| format!("Glob({})", quoted(text))));
    let (only, excluded) = filter.globs();
    let (only, excluded) = (globs(only), globs(excluded));
    let patterns = list(filter.excluded().iter().map(|pattern| quoted(pattern)));
    format!("PathFilter {{ only: GlobSet({only}), excluded: GlobSet({excluded}), excluded_patterns: {patterns} }}")
}

fn recorded_digest(digest: &RecordedDigest) -> String {
    let RecordedDigest { sha256, blake3, bytes } = *digest;
    let [sha256, blake3] = [sha256, blake3].map(|digest| optional(digest.map(list)));
    format!("RecordedDigest {{ sha256: {sha256}, blake3: {blake3}, bytes: {} }}", optional(bytes))
}

fn optional(value: Option<impl Display>) -> String {
    value.map_or("None".to_owned(), |value| format!("Some({value})"))
}

fn list(items: impl IntoIterator<Item: Display>) -> String {
    let items: Vec<String> = items.into_iter().map(|item| item.to_string()).collect();
    format!("[{}]", items.join(", "))
}

/// Quotes and escapes a text like a Rust string literal.
fn quoted(text: &str) -> String {
    format!("{text:?}")
}

#[cfg(test)]
mod tests {
    //! The expected texts are the `Debug` output that stored results were written with.

    use super::*;

    /// A new limit or a new default changes this text, and so makes audits verify all archives again.
    const DEFAULT_LIMITS: &str = "Limits { \
        extension_bytes: 1048576, extension_headers: 16, sparse_regions: 2097152, hole_bytes: \
        34359738368, path_bytes_warn: 4095, path_bytes: 65536, path_depth: 1024, layers: 4, nested_archives: 4, \
        openpgp_nesting: 4, openpgp_session_keys: 64, openpgp_packet_bytes: 1048576, openpgp_chunk_bytes: \
        67108864, ratio: 1000, ratio_after_bytes: 1073741824, budget_bytes: 2147483648, inner_archives: 25000, \
        temporary_bytes: 1073741824, salvage_work_bytes: 268435456, par2_growth_bytes: 1073741824, \
        output_bytes: 0, decoder_memory: 134217728, findings_per_code: 100, unique_paths: 16777216, \
        symlink_bytes: 536870912, hard_link_bytes: 268435456, symlink_steps: 40, probe_bytes: 16777216, \
        raft_held_bytes: 33554432, bbolt_pages: 4194304, bbolt_overlaps: 64, sqlite_pages: 16777216, \
        sqlite_log_bytes: 268435456, references: 16777216, layer_bytes: 10000000000, group_numbers: 67108864, \
        roots: 4096, evidence: 16384, checksum_bytes: 268435456, certificates: 256, compared_bytes: 1073741824, \
        draft_bytes: 268435456, rule_file_bytes: 1048576, extracted_members: 16777216, extracted_bytes: 0, \
        argon2_bytes: 2147483648 }";

    #[test]
    fn default_options_keep_their_text() {
        let rest = "\
            trust: TrustPolicy { allow_unauthenticated: false, 0 certificate files }, threads: 1, hashes: \
            HashAlgorithms { sha256: true, blake3: false }, archive_hashes: HashAlgorithms { sha256: true, blake3: \
            false }, blobs: false, salvage: false, now: None, restore_time: None, progress: Progress { archive: \
            OnceLock(<uninit>), total_bytes: OnceLock(<uninit>), members: 0, is_walking: false, is_watched: false, \
            member: Mutex { data: [], poisoned: false, .. } } }, rules: [], selection: Auto, fail_on_warning: \
            false, severities: SeverityOverrides([]), previous_bytes: None, judged_content: PathFilter { only: \
            GlobSet([]), excluded: GlobSet([]), excluded_patterns: [] } }";
        let expected = format!("VerifyOptions {{ read: ReadOptions {{ limits: {DEFAULT_LIMITS}, {rest}");
        assert_eq!(verify_options(&VerifyOptions::default()), expected);
    }

    #[test]
    fn changed_options_keep_their_text() {
        let mut options = VerifyOptions {
            read: ReadOptions {
                limits: Limits::default().adjusted(|limits| limits.ratio = 7),
                trust: TrustPolicy { allow_unauthenticated: true, certificates: vec![vec![1], vec![2]].into() },
                threads: 9,
                hashes: HashAlgorithms { sha256: false, blake3: true },
                archive_hashes: HashAlgorithms::NONE,
                blobs: true,
                salvage: true,
                restore_time: Some(-5),
                ..ReadOptions::default()
            },
            selection: RuleSelection::AutoOrLast,
            fail_on_warning: true,
            previous_bytes: Some(9),
            judged_content: PathFilter::new(&["etc/a".to_owned()], &["*.log".to_owned(), "/\"é".to_owned()]).unwrap(),
            ..VerifyOptions::default()
        };
        static CODE: Code = Code {
            id: "a/b",
            severity: Severity::Warning,
            on_error: OnError::Inconclusive,
            title: "it's \"t\"",
            why: "w",
            fix: "f",
        };
        options.severities.set(&CODE, Severity::Info).unwrap();
        options.severities.set(&CODE, Severity::Error).unwrap();

        let limits = DEFAULT_LIMITS.replace("ratio: 1000", "ratio: 7");
        let rest = "\
            trust: TrustPolicy { allow_unauthenticated: true, 2 certificate files }, threads: 1, hashes: \
            HashAlgorithms { sha256: false, blake3: true }, archive_hashes: HashAlgorithms { sha256: false, blake3: \
            false }, blobs: true, salvage: true, now: None, restore_time: Some(-5), progress: Progress { archive: \
            OnceLock(<uninit>), total_bytes: OnceLock(<uninit>), members: 0, is_walking: false, is_watched: false, \
            member: Mutex { data: [], poisoned: false, .. } } }, rules: [], selection: AutoOrLast, fail_on_warning: \
            true, severities: SeverityOverrides([(Code { id: \"a/b\", severity: Warning, on_error: Inconclusive, \
            title: \"it's \\\"t\\\"\", why: \"w\", fix: \"f\" }, Info), (Code { id: \"a/b\", severity: Warning, \
            on_error: Inconclusive, title: \"it's \\\"t\\\"\", why: \"w\", fix: \"f\" }, Error)]), previous_bytes: \
            Some(9), judged_content: PathFilter { only: GlobSet([Glob(\"etc/a\"), Glob(\"etc/a/**\")]), excluded: \
            GlobSet([Glob(\"**/*.log\"), Glob(\"**/*.log/**\"), Glob(\"\\\"é\"), Glob(\"\\\"é/**\")]), \
            excluded_patterns: [\"*.log\", \"/\\\"é\"] } }";
        let expected = format!("VerifyOptions {{ read: ReadOptions {{ limits: {limits}, {rest}");
        assert_eq!(verify_options(&options), expected);
    }

    #[test]
    fn checksum_records_keep_their_text() {
        let digest = RecordedDigest { sha256: None, blake3: Some([10; 32]), bytes: None };
        let expected = "\
            [RecordedDigest { sha256: None, blake3: Some([10, 10, 10, 10, 10, 10, 10, 10, 10, 10, 10, 10, 10, 10, \
            10, 10, 10, 10, 10, 10, 10, 10, 10, 10, 10, 10, 10, 10, 10, 10, 10, 10]), bytes: None }] None";
        assert_eq!(checksum_record(&[digest], None), expected);
        assert_eq!(checksum_record(&[], Some("it's \"cut\"\n")), r#"[] Some("it's \"cut\"\n")"#);
    }
}
