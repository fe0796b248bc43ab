//! Verifies backup archives: is this archive whole, authentic and complete enough to restore from?
//!
//! The library has three entry points:
//!
//! - [`verify()`] reads an archive through all its layers and returns the [`Outcome`]: verdict, findings, digests.
//! - [`read_members()`] passes the members of an archive to a closure, with a reader of their content; [`member_digests()`] hashes them, and
//!   [`walk()`] gives all details to a [`Sink`] of yours.
//! - [`tar`] splits the bytes of a tar into headers and payload, without any input or output.
//!
//! Encryption and compression are detected and removed on the way. What was read counts only after every layer has checked it,
//! and the types enforce that.
//!
//! Opening a regular file installs a process-wide handler for SIGBUS, see [`Archive::at`].
//!
//! | feature | adds |
//! |---|---|
//! | `cli` | the command line of the `veritar` program |
//! | `backup` | backups of Swarm, UCP / MKE and DTR / MSR, with their TLS client |
//! | `parity` | PAR2 files: a verification that finds damage reports whether they can mend it |
//! | `object-store` | [`Archive::at_url`]: archives in S3, Google Cloud Storage and Azure, and on web servers |
//!
//! `cli` is on by default and includes `backup` and `parity`; a library needs none: `veritar = { version = "0.1", default-features = false }`.

// Shared terms, without logic of their own.
#[doc(hidden)]
pub mod code;
#[doc(hidden)]
pub mod condition;
#[doc(hidden)]
pub mod finding;
#[doc(hidden)]
pub mod integer;
#[doc(hidden)]
pub mod limits;
#[doc(hidden)]
pub mod location;
#[doc(hidden)]
pub mod secret;
#[doc(hidden)]
pub mod text;
#[cfg(any(feature = "backup", feature = "object-store"))]
#[doc(hidden)]
pub mod tls;

// From the bytes to the verdict, in the order of the data flow. Each module imports only those before it. Hidden modules are
// public for the tests, benchmarks and fuzz targets alone, and may change in any release.
#[doc(hidden)]
pub mod document;
#[doc(hidden)]
pub mod hash_index;
#[doc(hidden)]
pub mod source;
#[doc(hidden)]
pub mod envelope;
pub mod tar;
#[doc(hidden)]
pub mod entry;
#[doc(hidden)]
pub mod cpio;
#[doc(hidden)]
pub mod pack;
#[doc(hidden)]
pub mod walk;
#[doc(hidden)]
pub mod digest;
#[doc(hidden)]
pub mod compare;
#[doc(hidden)]
pub mod extraction;
#[doc(hidden)]
pub mod probe;
#[doc(hidden)]
pub mod checksum;
#[doc(hidden)]
pub mod detect;
#[doc(hidden)]
pub mod path;
#[doc(hidden)]
pub mod records;
#[doc(hidden)]
pub mod search;
#[cfg(feature = "parity")]
#[doc(hidden)]
pub mod parity;
#[doc(hidden)]
pub mod rule;
#[doc(hidden)]
pub mod error;
#[doc(hidden)]
pub mod verify;
#[doc(hidden)]
pub mod audit;
#[doc(hidden)]
pub mod results;
#[doc(hidden)]
pub mod report;
#[cfg(feature = "backup")]
#[doc(hidden)]
pub mod backup;
#[cfg(feature = "backup")]
#[doc(hidden)]
pub mod rehearse;
#[cfg(feature = "backup")]
#[doc(hidden)]
pub mod repair;
#[cfg(feature = "cli")]
#[doc(hidden)]
pub mod cli;

pub use code::{Code, OnError};
pub use compare::members::{InvalidPattern, PathFilter};
pub use compare::{Comparison, Record};
pub use digest::{Digests, HashAlgorithms, HashingPanicked};
pub use document::RegistryBlobs;
pub use entry::{Attribute, Entry, EntryKind, Timestamp, normalized};
pub use envelope::{Format, Integrity, LayerReport, TrustPolicy};
pub use error::{Damaged, Error};
pub use finding::{Finding, Severity};
pub use limits::{Limits, UnknownLimit};
pub use location::{Depth, Location};
pub use records::FolderChecksums;
pub use rule::{
    AppliedRuleSet, Coverage, CoverageStatus, RuleErrors, RuleProblem, RuleSelection, RuleSet, parse as parse_rules,
};
pub use secret::{ExpectedEncryption, KnownSecrets, Secret, SecretProvider};
pub use source::{Chunk, Object, ObjectInfo, ObjectLock, ObjectLockMode, ObjectUrl, Source, Upload};
pub use verify::{
    Archive, BackupManifest, ByteCounts as ByteTotals, Layer, Member, MemberCounts, MemberDigest, Outcome, Progress,
    ReadOptions, ReadOutcome, SecretMember, Secrets, Settled, SeverityLocked, SeverityOverrides, Unsettled, Verdict,
    VerifyOptions, member_digests, read_members, verify, verify_with_digests, walk,
};
pub use walk::{MemberAction, Segment, Sink, WalkSummary};

/// Compiles the example in the book.
#[cfg(doctest)]
#[doc = include_str!("../docs/library.md")]
struct LibraryPage;
