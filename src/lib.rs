//! Verifies that a backup archive is intact, authentic and complete enough to restore from.
//!
//! The library has four entry points:
//!
//! - [`verify()`] reads an archive through all its layers and returns the [`Outcome`] with the verdict, findings and
//!   digests.
//! - [`extract()`] writes the members to a directory, which appears only if the archive is intact.
//! - [`read_members()`] passes each member of an archive to a closure, with a reader for its content.
//!   [`member_digests()`] hashes the members, and [`walk()`] passes all details to your own [`Sink`].
//! - [`tar`] splits the bytes of a tar into headers and payload, without any input or output.
//!
//! Encryption and compression are detected and removed automatically. The types ensure that results are available only
//! after every layer has verified its checksum or authentication tag.
//!
//! Opening a regular file installs a process-wide handler for SIGBUS, see [`Archive::at`].
//!
//! | feature | adds |
//! |---|---|
//! | `cli` | the command line of the `veritar` program |
//! | `backup` | backups of Swarm, UCP / MKE and DTR / MSR, with their TLS client |
//! | `parity` | PAR2 files: a verification that finds damage reports whether they can repair it |
//! | `object-store` | [`Archive::at_url`]: archives in S3, Google Cloud Storage and Azure, and on web servers |
//!
//! `cli` is on by default and includes `backup` and `parity`. To use only the library, write `veritar = { version =
//! "0.1", default-features = false }`.

#[cfg(feature = "cli")]
#[doc(hidden)]
pub mod cli;

#[doc(inline)]
pub use veritar_archive::{MemberAction, Segment, Sink, WalkSummary, tar};
#[doc(inline)]
pub use veritar_core::code::{Code, OnError, Severity};
#[doc(inline)]
pub use veritar_core::{
    Attribute, Depth, Entry, EntryKind, ExpectedEncryption, Finding, KnownSecrets, Limits, Location, Secret,
    SecretProvider, Timestamp, UnknownLimit, normalized,
};
#[doc(inline)]
pub use veritar_envelope::{Format, Integrity, LayerReport, TrustPolicy};
#[doc(inline)]
pub use veritar_history::document::RegistryBlobs;
#[doc(inline)]
pub use veritar_io::{Chunk, Object, ObjectInfo, ObjectLock, ObjectLockMode, ObjectUrl, Source, Upload};
#[doc(inline)]
pub use veritar_rule::{
    AppliedRuleSet, Coverage, CoverageStatus, RuleErrors, RuleProblem, RuleSelection, RuleSet, parse_rules,
};
#[doc(inline)]
pub use veritar_verify::{
    Archive, BackupManifest, Comparison, ContentCounts, Damaged, Digests, Error, ExtractError, ExtractOptions,
    Extraction, FolderChecksums, HashAlgorithms, HashingPanicked, InvalidPattern, Layer, Member, MemberCounts,
    MemberDigest, Outcome, PathFilter, Progress, ReadOptions, ReadOutcome, Record, SecretMember, Secrets, Settled,
    SeverityLocked, SeverityOverrides, Unsettled, Verdict, VerifyOptions, extract, member_digests, read_members,
    verify, verify_with_digests, walk,
};

#[doc(inline)]
pub use self::tar::ByteCounts as ByteTotals;

/// Exists only because a released example used this path.
#[doc(hidden)]
pub mod limits {
    pub use veritar_core::Limits;
}

/// Exists only because a released example used this path.
#[doc(hidden)]
pub mod text {
    pub use veritar_core::escaped;
}

/// Compiles the example in the book.
#[cfg(doctest)]
#[doc = include_str!("../docs/library.md")]
struct LibraryPage;
