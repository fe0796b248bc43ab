//! Checks the content of members while it streams past: keys, certificates, databases, logs, images and JSON.
//!
//! This crate is internal and may change in any release. The stable interface is the crate `veritar`.
//!
//! A [`Probe`] sees the content of one member, in pieces of any size. Its [`ProbeResult`] has three parts:
//!
//! - A **fault** ([`ContentFault`]) is a problem within one member, such as a database page with a wrong checksum.
//! - A **fact** is a value that rules can capture or test, such as a version number.
//! - [`Evidence`] only has a meaning together with other members. A private key needs its certificate, and a link needs
//!   its blob. Evidence is checked at the end of the archive.
//!
//! [`PROBES`] lists every [`ProbeKind`]. Rules choose the probes for each member, and a [`ProbeRunner`] feeds them.
//! [`damage_probe`] checks a database or dump without any rule, and [`ContentResults`] collects what it finds.
//! An [`OutlineReader`] finds out what a PostgreSQL dump restores, and what its restore needs.
//!
//! # Example
//!
//! ```
//! use veritar_core::Limits;
//! use veritar_probe::{ProbeInput, ProbeSettings, find_probe};
//!
//! let truncated = br#"{"nodes": [1, 2"#;
//! let input = ProbeInput {
//!     path: b"state.json",
//!     size: 15,
//!     settings: &ProbeSettings::new(),
//!     limits: &Limits::default(),
//!     restore_time: None,
//! };
//!
//! let kind = find_probe("json").expect("this probe is built in");
//! let mut probe = (kind.start)(&input);
//! for piece in truncated.chunks(4) {
//!     probe.update(piece);
//! }
//! assert_eq!(probe.finish().faults().len(), 1);
//! ```
//!
//! # Design
//!
//! Nothing is hashed twice. The caller computes the SHA-256 of every member anyway, so a probe that needs it asks for
//! it through a [`DigestScope`].
//!
//! Checksum files may use other algorithms. These are computed only while the archive matches a rule set that has
//! `[[checksums]]`. CRC-32C is the exception: it is cheap, so it is also computed before any rule set has matched.
#![deny(clippy::as_conversions, clippy::indexing_slicing, clippy::arithmetic_side_effects, clippy::panic)]

mod archive;
mod bbolt;
mod by_content;
mod catalog;
mod checksums;
mod content_buffer;
mod content_results;
mod crc32c;
mod digest;
mod docker_inspect;
mod duplicity;
mod etcd_snapshot;
mod evidence;
mod export;
mod git_bundle;
mod image;
mod json;
mod kind;
mod mydumper;
mod own_digest;
mod pki;
mod postgres;
mod protobuf;
mod raft;
mod redis;
mod reference_graph;
mod registry;
mod restored;
mod result;
mod row;
mod runner;
mod secrets;
mod settings;
mod sql_dump;
mod sqlite;
mod stated_digest;
mod swarm_state;
mod text;
mod text_lines;

pub use bbolt::{CursorError, ReadAt};
pub use by_content::{
    DATABASE_FORMATS, damage_probe, database_log_probe, fully_checked_file, is_early_end, is_finding_of, is_image_part,
    means_no_data,
};
pub use catalog::{PROBES, find_probe, needs_file, reads_decoded_content};
pub use checksums::{
    ArchiveFiles, BackupPart, ChecksumComparison, ChecksumReport, EarlyFile, IncidentalLists, is_named_like_list,
    member_probe,
};
pub use content_buffer::ContentBuffer;
pub use content_results::{CheckedContent, ContentResults, FaultyMember};
pub use duplicity::{BackupTime as DuplicityTime, FileRole as DuplicityRole, SetFile as DuplicityFile};
pub use etcd_snapshot::{EtcdChange, etcd_check, for_each_change, has_etcd_keys, has_snapshot_size};
pub use evidence::{ComparedFault, Evidence, MemberEvidence};
pub use kind::{ClosedLayers, DecodedContent, DigestScope, Probe, ProbeInput, ProbeKind, ProbeSettings};
pub use own_digest::with_own_digest;
pub use pki::{Certificate, check_directories, check_issued};
pub use postgres::DumpVersions;
pub use postgres::has_rows;
pub use raft::{
    SwarmCheck, SwarmContent, SwarmKeyFile, SwarmNetwork, SwarmObject, SwarmObjectKind, SwarmObjects, SwarmStore,
    UnlockError, UnlockKey, check_nodes, unlock_key_file,
};
pub use reference_graph::{BrokenReference, ReferenceGraph};
pub use registry::{RegistryFile, parse_sha256};
pub use restored::NO_DEFINITIONS;
pub use result::{CertificateDates, ContentFault, ExpectedDigest, ProbeResult, SqlTraits};
pub use row::RowProbe;
pub use runner::{ProbeRunner, ProbeSpec};
pub use secrets::SecretScanner;
pub use sql_dump::{
    Account, Adjustment, ClientOutline, ClientOutlineReader, ClientTable, CreatedDatabase, CreatedTablespace,
    DumpOutline, DumpedDatabase, DumpedTable, OutlineReader, SqlStatement, TableName, has_dump_end_marker,
};
pub use sqlite::{
    DatabaseLog, LogKind, LogReader, ROWS_IN_MISSING_LOG, SqliteDatabases, TaggedMember, may_have_rows_in_log,
};
pub use stated_digest::sha256_probe;
pub use text_lines::ExpressionBudget;

// Only the tests, benchmarks and fuzz targets use these.
pub use pki::{PairCheck, PublicHalf, check_issuer, check_key};
pub use raft::{Leftover, NodeFiles, NodeReport, RaftSnapshot, WalFile, check_node};
pub use secrets::SCANNED_BYTES;
