//! Verifies that a backup archive is intact, authentic and complete enough to restore from.
//!
//! The library has five entry points:
//!
//! - [`verify()`] reads an archive through all its layers and returns the [`Outcome`] with the verdict, findings and
//!   digests. [`verify_with_report()`] can also write the JSON report of the command.
//! - [`audit()`] says whether the series and clusters in a directory can be restored, and how.
//! - [`extract()`] writes the members to a directory, which appears only if the archive is intact.
//! - [`read_members()`] passes each member of an archive to a closure, with a reader for its content.
//!   [`member_digests()`] hashes the members, and [`walk()`] passes all details to your own [`Sink`].
//! - [`tar`] splits the bytes of a tar into headers and payload, without any input or output.
//!
//! Encryption and compression are detected and removed automatically. The types ensure that results are available only
//! after every layer has verified its checksum or authentication tag.
//!
//! Opening a regular file installs a process-wide handler for SIGBUS, see [`Archive::at`]. To cancel an extraction,
//! set [`ExtractOptions::stop`] from another thread.
//!
//! # Check a backup while it is written
//!
//! [`Archive`] says what to read, the options say how to judge it, and [`Outcome`] has all that was found. Here a rule
//! file is applied to the stream of a producer, as that writes it:
//!
//! ```
//! use std::sync::Arc;
//! use std::{fs, io, thread};
//!
//! use veritar::{Archive, KnownSecrets, Limits, RuleSelection, Verdict, VerifyOptions};
//!
//! let text = "product = 'ucp'\n[[entry]]\npath = './ucp-controller-server-certs/ca.pem'";
//! let rules = veritar::parse_rules("site.toml", text, &Limits::default())?;
//! let options = VerifyOptions { rules: vec![Arc::new(rules)], selection: RuleSelection::Named, ..Default::default() };
//!
//! // The reader can also be the standard output of a backup program.
//! let (reader, mut writer) = io::pipe()?;
//! thread::spawn(move || io::copy(&mut fs::File::open("corpus/good/ucp-mke-3.4.5.tar")?, &mut writer));
//!
//! let outcome = veritar::verify(Archive::from_reader("ucp.tar", reader), &options, &mut KnownSecrets::default())?;
//! assert_eq!(outcome.verdict, Verdict::Pass);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! `examples/check_stream.rs` does this for a program, stores its output, and only keeps a backup that passes. Check
//! the program's exit status too, because it can fail after it has written a valid archive.
//!
//! Given a path, [`verify()`] reads the sidecar files of the archive too, and accepts a backup that is a directory. Put
//! passphrases into [`KnownSecrets`]. An ordinary tar, which no rules match, only passes with
//! [`VerifyOptions::allow_unknown`].
//!
//! The library emits debug events through the crate `tracing`. Their targets begin with `veritar`, and they contain no
//! secrets. That does not hold for the events of its dependencies.
//!
//! # Damaged archives
//!
//! [`verify()`] and [`extract()`] report damage in their result, and return an error only if they could not do their
//! work. [`read_members()`] and [`member_digests()`] need an intact archive, so they return [`Error::Damaged`]. They
//! also do so if the archive could not be checked, which [`Damaged::is_undecided`] tells apart.
//!
//! # Compatibility
//!
//! Programs that follow the documentation of 0.1.2 or a later release keep working. A release breaks them only where
//! users gain, and its changelog then gives the upgrade step. Hidden items may change in any release.
//!
//! # Features
//!
//! | feature | adds |
//! |---|---|
//! | `cli` | the command line of the `veritar` program |
//! | `audit` | [`audit()`] and its types |
//! | `backup` | the feature `audit`, and internal parts of the program |
//! | `object-store` | [`Archive::at_url`]: archives in S3, Google Cloud Storage and Azure, and on web servers |
//!
//! All features are on by default, and none changes a verdict. The crate is not in a registry yet. To use only the
//! library, write `veritar = { path = "../veritar", default-features = false, features = ["audit"] }`.

#[cfg(feature = "cli")]
#[doc(hidden)]
pub mod cli;

#[doc(inline)]
pub use veritar_archive::{MemberAction, Segment, Sink, WalkSummary, tar};
#[cfg(feature = "audit")]
#[doc(inline)]
pub use veritar_audit::library::{Audit, AuditOptions, AuditSubject, ClusterPart, Readiness, RestoreStep, audit};
#[doc(inline)]
pub use veritar_core::code::{Code, OnError, Severity};
#[doc(inline)]
pub use veritar_core::{
    Attribute, Depth, Entry, EntryKind, ExpectedEncryption, Finding, FindingCounts, FindingKind, KnownSecrets, Limits,
    Location, OpensslOptions, Policy, Remedy, Secret, SecretProvider, Subject, Timestamp, UnknownLimit, normalized,
};
#[doc(inline)]
pub use veritar_envelope::{Format, Integrity, LayerReport, TrustPolicy};
#[doc(inline)]
pub use veritar_history::document::{Database, RegistryBlobs};
#[doc(inline)]
pub use veritar_io::{Chunk, Object, ObjectInfo, ObjectLock, ObjectLockMode, ObjectUrl, Source, Upload};
#[doc(inline)]
pub use veritar_report::{Report, verify_with_report};
#[doc(inline)]
pub use veritar_rule::{
    AppliedRuleSet, Coverage, CoverageStatus, RequiredPattern, RuleErrors, RuleProblem, RuleSelection, RuleSet,
    parse_rules,
};
#[doc(inline)]
pub use veritar_verify::{
    Archive, BackupManifest, Comparison, ContentCounts, Damaged, Digests, Error, Exclusions, ExtractError,
    ExtractOptions, Extraction, FolderChecksums, HashAlgorithms, HashingPanicked, InvalidPattern, Layer, Member,
    MemberCounts, MemberDigest, Outcome, PathFilter, Progress, ReadOptions, ReadOutcome, Record, SecretMember, Secrets,
    Settled, SeverityLocked, SeverityOverrides, Unsettled, Verdict, VerifyOptions, extract, member_digests,
    read_members, verify, verify_with_digests, walk,
};

#[doc(inline)]
pub use self::tar::ByteCounts as ByteTotals;

// The example of `tar` shows these two paths, so programs use them.
#[doc(hidden)]
pub mod limits {
    pub use veritar_core::Limits;
}

#[doc(hidden)]
pub mod text {
    pub use veritar_core::escaped;
}
