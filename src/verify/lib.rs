//! Finds archives, gives each its verdict, and repairs damaged ones.
//!
//! This crate is internal and may change in any release. The stable interface is the crate `veritar`.
//!
//! [`verify()`] reads an [`Archive`] through all its layers, feeds the members to the hashers, probes and rules,
//! and returns an [`Outcome`] with a [`Verdict`]. A damaged archive is a result, not an [`Error`]. [`walk()`],
//! [`read_members`] and [`member_digests`] read an archive without applying rules. Their result is [`Unsettled`] until
//! every layer has been checked.
//!
//! | part | main items | job |
//! |---|---|---|
//! | `read` | [`Unsettled`] | Reads an archive, a directory or an inner archive, and holds the results back. |
//! | `sidecar` | [`BackupManifest`] | Adds the files next to an archive to its verification. |
//! | `verdict` | [`Outcome`] | Collects and grades the findings, and decides. |
//! | `query` | [`read_members`] | Gives commands and programs the members. |
//! | `search` | [`FoundArchives`] | Finds the backups in directories and object stores. |
//! | `records` | [`sidecar_records`] | Reads the receipts, checksum files and signatures next to an archive. |
//! | `split` | [`Archive::at`] | Finds the parts that `split` has made of an archive. |
//! | `digest` | [`Digests`], [`MemberQueue`] | Hashes the archive and its members. |
//! | `compare` | [`Record`], [`MemberComparison`] | Compares archives with recorded digests and with each other. |
//! | `member_list` | [`ListTarget`], [`StoredList`] | Records the members of an archive, and replays them. |
//! | `directory_diff` | [`compare_directory`] | Finds the files of a directory that its backup lacks. |
//! | [`document`] | [`document::MemberLine`] | Defines the JSON documents of listings, extractions and repairs. |
//! | `extract` | [`extract()`] | Extracts an archive, and publishes the files only if it is intact. |
//! | `parity`, `repair` | `write_parity`, `repair` | Write PAR2 files and repair archives. |
//!
//! # Example
//!
//! ```
//! use veritar_core::KnownSecrets;
//! use veritar_io::MemorySource;
//! use veritar_verify::{Archive, Verdict, VerifyOptions, verify};
//! # std::env::set_current_dir("../..")?;
//!
//! let mut bytes = std::fs::read("corpus/good/ucp-mke-3.4.5.tar")?;
//! bytes.truncate(bytes.len() / 2);
//! let archive = Archive::from_source("half.tar", Box::new(MemorySource::new(bytes)));
//!
//! let outcome = verify(archive, &VerifyOptions::default(), &mut KnownSecrets::default())?;
//! assert_eq!(outcome.verdict, Verdict::Fail);
//! assert!(outcome.findings.iter().any(|finding| finding.code.id == "tar/truncated"));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! # Design
//!
//! - The same data gets the same verdict wherever it is stored. A directory that a rule set recognises is converted
//!   into a tar stream, which is verified like any archive (`read/directory.rs`). Sidecar files that belong to the
//!   backup are read like further members (`sidecar`). Every member is classified and checked like a separate file
//!   (`content`), whether or not a rule describes it.
//! - `verdict/grading.rs` alone decides whether a finding counts, and with which severity.
//! - The content digest covers the type, path, size, link target and content of every member. It does not depend on the
//!   layers around them. MD5 and SHA-1 are only computed for listings, and are kept out of [`Digests`].
//! - Hashing takes nine tenths of the time for a plain tar. Each byte is hashed twice: for the archive file, and for
//!   its member. `--archive-hash none` omits the digest of the file, and so halves the hashing time.
//! - Salvaging copies the readable members of a damaged archive into a new one. Members may be missing or wrong, yet
//!   the new archive has valid checksums and would pass. A global header therefore marks it as salvaged.
//! - A repaired archive is encrypted with the session key of the damaged one, because the certificates of its
//!   recipients are rarely at hand during a restore.
//!
//! # The sinks
//!
//! Each kind of command puts its own sink on the walk of an archive. All of them release their results only after the
//! layers have been closed (`read/settle.rs`).
//!
//! | sink | commands | what it does with the members |
//! |---|---|---|
//! | `verifier` | `verify`, `audit`, `backup` | Hashes and checks them, and shows them to the rules. |
//! | `survey` | `show`, `--require` | Observes the members of a verification. |
//! | `member_list` | all with `--results` | Records them. A replay feeds the same code as a walk. |
//! | `cluster_objects` | `--objects`, each census | Keeps the Raft log, the etcd snapshot and the image tags. |
//! | `deep_search` | `find --content` | Searches their content. |
//! | `extract/sink.rs` | `extract` | Verifies them, and passes the selected ones to the unpacker. |
//!
//! `list`, `find`, `diff` and `cat` open archives through `inspection.rs`, which compares the sidecar files if the
//! command uses the content. The kinds of the findings give the condition of the archive. These commands derive their
//! wording and exit code from it, and whether a path that they have not seen is absent.
//!
//! `extract` decides whether the unpacker's staging directory is published. With `--salvage`, it first repairs the
//! archive into a temporary file, and extracts that file.
//!
//! # Threads
//!
//! ```text
//! reading thread            merging thread           workers                  merging thread
//! parse, classify,   ────►  select the checks,  ───► digests, and jobs:  ───► charge the budget, and
//! check extraction   batch  run those that     queue rows, links, blobs,      give the rules the results
//! (pipeline.rs)             need order (member.rs)   small gzip (jobs.rs)     in order (queued.rs)
//! ```
//!
//! These files are in `verifier`. A batch has the headers of small members, and shares their content with the reader's
//! buffers. A large member streams through the same stages in the reading thread. A *job* runs on rayon, needs nothing
//! but one member, and has no secrets. If it finds anything unusual, the merging thread checks that member again, so
//! the result is that of checking each member while it is read.
//!
//! A member is decoded once for all probes (`content`). Whatever is needed again at the end, and grows with the
//! archive, goes to an encrypted [`Spool`](veritar_io::Spool).

mod archive;
mod cluster_objects;
mod compare;
mod content;
mod deep_search;
mod digest;
mod directory_diff;
pub mod document;
mod duplicity;
mod entry_points;
mod error;
mod exclusions;
mod extract;
mod inspection;
mod member_list;
mod options;
mod parity;
mod query;
mod queue;
mod read;
mod reader;
mod records;
mod recovery;
mod registry;
mod repair;
mod search;
mod severity_overrides;
mod sidecar;
mod split;
mod survey;
mod verdict;
mod verifier;

pub use archive::Archive;
pub use cluster_objects::{ClusterObject, ClusterObjects, ObjectQuery, ObjectUse, read_objects, store_of_file};
pub use compare::members::{
    ComparedMember, Difference, DifferenceCounts, Differences, InvalidPattern, MemberComparison, NamePattern, Owner,
    PathFilter, Property, TooManyMembers,
};
pub use compare::{
    ChecksumList, ChecksumScope, Comparison, ContentSummary, ListedArchive, ListedOrigin, ListingError, Record,
    RecordedDigest, is_jsonl, is_other_listing, is_reformatted_listing, read_jsonl, read_jsonl_of_several,
};
pub use content::{ContentCounts, MemberProbes};
pub use deep_search::{
    DeepResults, DeepSearch, Hit, InnerListing, MatchingLine, MemberBounds, Query, WantedDigest, WantedDigests,
};
pub use digest::{
    ArchiveDigests, ArchiveHasher, ContentHasher, DigestHasher, Digests, HashAlgorithms, LegacyAlgorithms,
    LegacyDigests, LegacyMemberHasher,
};
pub use directory_diff::{
    AbsentFiles, Alignment, ArchivedMembers, BackupStart, DirectoryCounts, DirectoryDiff, DirectoryError,
    DirectoryOptions, FileDifference, FileState, NamedTime, StartClues, StartSource, TimeRange, compare_directory,
};
pub use entry_points::{verify, verify_with_digests};
pub use error::{Damaged, Error};
pub use exclusions::Exclusions;
pub use extract::{ArchiveInput, ExtractError, ExtractOptions, Extraction, extract, extract_into, staging_for};
pub use extract::{Salvage, SalvageRequest, Salvaged, SalvagedNames, extract_salvaged};
pub use inspection::{Inspection, Reliance, inspect};
pub use member_list::{
    LIST_FORMAT, ListTarget, ListedFile, MemberTally, NameFilter, PendingList, SpooledMember, SpooledMembers,
    StoredList, StoredMember,
};
pub use options::{Progress, ReadOptions, VerifyOptions};
pub use parity::{ParityLayout, Percent, write_parity};
pub use query::member_content::{Member, read_members};
pub use query::members::{MemberDigest, MemberDigester, member_digests};
pub use query::similar_paths::SimilarPaths;
pub use query::typed_name::{NameCandidates, NameGuess, WrongGuess};
pub use query::unchanged::WithUnchanged;
pub use queue::{HashedContent, HashingPanicked, Job, MemberQueue, NoJob};
pub use read::nested::OuterArchive;
pub use read::settle::{ReadOutcome, Settled, Unsettled};
pub use reader::{ArchiveReader, walk};
pub use records::{
    FolderChecksums, HOLD_SUFFIX, RECORD_BYTES, absolute_paths, described_archive, load_sidecar_receipt, par2_base,
    resolved_path, sidecar_receipt,
};
pub use registry::{BlobReference, BlobRow, ImageRow, ImageTable, ManifestRow, TagRow, split_manifest_key};
pub use repair::{
    AssessedMember, BitEvidence, Certainty, ExpectedMembers, NewArchive, NewFile, Recovered, RecoveredMember, Repair,
    RepairChange, RepairError, RepairRequest, Repaired, SalvageAssessment, UndoEvidence, assess_members,
    errors_in_file, repair, write_salvaged_tar,
};
pub use search::{FileKinds, FoundArchives, has_archive_suffix};
pub use severity_overrides::{SeverityLocked, SeverityOverrides};
pub use sidecar::backup_manifest::BackupManifest;
pub use sidecar::requested_files::requested_files_version;
pub use split::are_separate_archives;
pub use split::{paths_in_checksum_lists, records_in_shared_lists, sidecar_paths, sidecar_records};
pub use survey::{BackupSurvey, Overview, RequiredPattern, SizedPath, SurveyRequest};
pub use verdict::outcome::{Layer, MemberCounts, Outcome, SecretMember, Secrets, Verdict};
pub use veritar_rule::{UnusedRuleFiles, is_built_in_product};

// These types occur in the results of reading. They are re-exported so that `veritar_report` need not depend on the
// crates that define them.
pub use veritar_archive::WalkSummary;
pub use veritar_archive::tar::ByteCounts;
pub use veritar_envelope::{Integrity, LayerReport};

// These types occur in the options and the stored results. They are re-exported so that `veritar_audit` need not
// depend on the crates that define them.
pub use veritar_envelope::{EncryptingWriter, StoreKey, TrustPolicy};
pub use veritar_rule::RuleSelection;

// Only the tests, benchmarks and fuzz targets use these.
pub use digest::hash_source;
pub use parity::{Parity, ParityAssessment, ParityError};
pub use records::recorded_start;
