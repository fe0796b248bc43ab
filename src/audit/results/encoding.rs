//! Encodes the options of a run, and facts about an archive, as the text that `inputs.rs` hashes.
//!
//! The text of the options may change with each release. That of an archive must not, because the catalog would no
//! longer find the lists of earlier releases.

use std::fmt::Display;

use veritar_io::ObjectInfo;
use veritar_verify::{ReadOptions, RecordedDigest, VerifyOptions};

/// Lists the names and values of the options that a verdict depends on, except for rules and certificates. The
/// exclusions are part of the version of a directory instead.
pub(super) fn verify_options(options: &VerifyOptions) -> Vec<String> {
    // Without `..`, a new field does not compile until it is handled here.
    let VerifyOptions {
        read,
        rules: _,
        selection,
        fail_on_warning,
        severities,
        previous_bytes,
        judged_content,
        required,
        exclusions: _,
    } = options;
    let ReadOptions {
        limits,
        trust,
        openssl_enc,
        hashes,
        archive_hashes,
        blobs,
        salvage,
        restore_time,
        threads: _,
        now: _,
        progress: _,
    } = read;

    let mut settings = vec![
        format!("selection={selection:?}"),
        format!("fail-on-warning={fail_on_warning}"),
        format!("previous-bytes={previous_bytes:?}"),
        format!("content={:?}", judged_content.globs()),
        format!("allow-unauthenticated={}", trust.allow_unauthenticated),
        format!("hashes={hashes:?}"),
        format!("archive-hashes={archive_hashes:?}"),
        format!("blobs={blobs}"),
        format!("salvage={salvage}"),
        format!("restore-time={restore_time:?}"),
    ];
    settings.extend(severities.settings().iter().map(|(code, severity)| format!("{}={}", code.id, severity.as_str())));
    settings.extend(limits.values().map(|(name, value)| format!("{name}={value}")));
    settings.extend(openssl_enc.map(|options| format!("openssl-enc={options}")));
    settings.extend(required.iter().map(|pattern| format!("require={}", pattern.as_str())));

    settings
}

/// Encodes the version of an object in a store. `info` is `None` if the object does not exist.
pub(super) fn object_info(info: Option<&ObjectInfo>) -> String {
    optional(info.map(ObjectInfo::version_text))
}

/// Encodes the digests that a checksum file lists for an archive, and the reason if the file is unreadable.
pub(super) fn checksum_record(digests: &[RecordedDigest], unreadable_reason: Option<&str>) -> String {
    format!("{} {unreadable_reason:?}", list(digests.iter().map(recorded_digest)))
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

#[cfg(test)]
mod tests {
    use veritar_core::code::{self, Severity};
    use veritar_verify::{PathFilter, RuleSelection};

    use super::*;

    #[test]
    fn only_options_that_affect_a_verdict_change_the_list() {
        let changes: [fn(&mut VerifyOptions); 13] = [
            |options| options.selection = RuleSelection::Named,
            |options| options.fail_on_warning = true,
            |options| options.previous_bytes = Some(1),
            |options| options.judged_content = PathFilter::new(&[], &["a".to_owned()]).unwrap(),
            |options| options.severities.set(&code::RULE_MISSING, Severity::Info).unwrap(),
            |options| options.read.limits.ratio = 7,
            |options| options.read.openssl_enc = "-aes-128-ctr".parse().ok(),
            |options| options.read.trust.allow_unauthenticated = true,
            |options| options.read.hashes.blake3 = true,
            |options| options.read.archive_hashes.blake3 = true,
            |options| options.read.blobs = true,
            |options| options.read.salvage = true,
            |options| options.read.restore_time = Some(1),
        ];
        let mut options = VerifyOptions::default();
        for change in changes {
            let before = verify_options(&options);
            options.read.threads += 1;
            assert_eq!(verify_options(&options), before);
            change(&mut options);
            assert_ne!(verify_options(&options), before);
        }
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
