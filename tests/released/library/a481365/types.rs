//! The fields, variants and traits of the types that release a481365 documented.
//!
//! These declarations are checked at compile time. A type that the release did not export is written as `_`.

use std::error;
use std::fmt::{Debug, Display};
use std::hash::Hash;
use std::io;
use std::ops::BitOr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use veritar::{
    Archive, Attribute, ByteTotals, Chunk, Code, Damaged, Depth, Digests, Entry, EntryKind, Error, ExpectedEncryption,
    Finding, HashAlgorithms, Integrity, KnownSecrets, Layer, LayerReport, Limits, Location, MemberAction, MemberCounts,
    MemberDigest, ObjectLock, ObjectLockMode, ObjectUrl, OnError, Outcome, Progress, ReadOptions, ReadOutcome,
    RuleErrors, RuleSelection, RuleSet, Secret, SecretMember, SecretProvider, Secrets, Segment, Severity,
    SeverityLocked, SeverityOverrides, Timestamp, TrustPolicy, UnknownLimit, Verdict, VerifyOptions, WalkSummary, tar,
};

exact_fields! { Attribute { name: Vec<u8>, value: Vec<u8> } }

// Release d4bcdae changed the fields of this type. CHANGELOG.md has the upgrade step.
has_fields! { ByteTotals {
    header_bytes: u64, payload_bytes: u64, padding_bytes: u64, end_marker_bytes: u64, trailer_bytes: u64,
    lost_bytes: u64,
} }

exact_fields! { Chunk { offset: u64, bytes: Bytes } }

exact_fields! { Code {
    id: &'static str, severity: Severity, on_error: OnError, title: &'static str, why: &'static str, fix: &'static str,
} }

exact_fields! { Damaged { archive: String, findings: Vec<Finding> } }

exact_fields! { Digests {
    sha256: Option<[u8; 32]>, blake3: Option<[u8; 32]>, sha256_before_trailer: Option<[u8; 32]>,
} }

exact_fields! { Entry {
    path: &[u8], kind: EntryKind, size: u64, stored_size: u64, mode: u32, uid: u64, gid: u64, uname: &[u8],
    gname: &[u8], mtime: Timestamp, link: &[u8], device: Option<(u64, u64)>, attributes: &[Attribute], offset: u64,
    archive: u64, salvaged: bool,
} }

// Release d4bcdae changed the fields of this type. CHANGELOG.md has the upgrade step.
has_fields! { Finding {
    code: &'static Code, severity: Severity, message: String, location: Location, rule: Option<String>,
    why: Option<String>, fix: Option<String>,
} }

exact_fields! { HashAlgorithms { sha256: bool, blake3: bool } }

exact_fields! { KnownSecrets { passphrases: Vec<Secret>, secret_keys: Vec<Secret>, unlock_keys: Vec<Secret> } }

exact_fields! { Layer { format: &'static str, integrity: Option<Integrity>, details: Vec<(&'static str, String)> } }

exact_fields! { LayerReport {
    format: _, depth: Depth, integrity: Integrity, encrypted: bool, authenticated: bool, input_bytes: u64,
    output_bytes: u64, details: Vec<(&'static str, String)>, findings: Vec<Finding>,
} }

has_fields! { Limits {
    extension_bytes: u64, extension_headers: u64, sparse_regions: u64, hole_bytes: u64, path_bytes_warn: u64,
    path_bytes: u64, path_depth: u64, layers: u64, nested_archives: u64, openpgp_nesting: u64,
    openpgp_session_keys: u64, openpgp_packet_bytes: u64, openpgp_chunk_bytes: u64, ratio: u64, ratio_after_bytes: u64,
    output_bytes: u64, decoder_memory: u64, findings_per_code: u64, unique_paths: u64, symlink_bytes: u64,
    symlink_steps: u64, probe_bytes: u64, raft_held_bytes: u64, bbolt_pages: u64, bbolt_overlaps: u64,
    sqlite_pages: u64, references: u64, group_numbers: u64, evidence: u64, checksum_bytes: u64, certificates: u64,
    compared_bytes: u64, draft_bytes: u64, rule_file_bytes: u64, extracted_members: u64, extracted_bytes: u64,
    argon2_bytes: u64,
} }

exact_fields! { Location { depth: Depth, offset: Option<u64>, entry: Option<Vec<u8>> } }

exact_fields! { MemberCounts {
    entries: u64, files: u64, directories: u64, links: u64, others: u64, content_bytes: u64,
} }

exact_fields! { MemberDigest { path: Vec<u8>, size: u64, digests: Option<Digests> } }

exact_fields! { ObjectLock { mode: ObjectLockMode, duration: Duration } }

exact_fields! { Outcome {
    source: String, verdict: Verdict, bytes: u64, modified: Option<i64>, newest_member: Option<i64>, digests: Digests,
    compared: Vec<_>, content: Option<[u8; 32]>, layers: Vec<Layer>, inventory: MemberCounts, secrets: Secrets,
    blobs: Option<_>, totals: Option<ByteTotals>, relaxed: Vec<String>, rules: Vec<_>, coverage: Vec<_>,
    findings: Vec<Finding>,
} }

exact_fields! { ReadOptions {
    limits: Limits, trust: TrustPolicy, threads: usize, hashes: HashAlgorithms, archive_hashes: HashAlgorithms,
    blobs: bool, salvage: bool, now: Option<i64>, restore_time: Option<i64>, progress: Arc<Progress>,
} }

has_fields! { ReadOutcome {
    archive: String, layers: Vec<LayerReport>, depth: Depth, findings: Vec<Finding>, summary: Option<WalkSummary>,
    bytes: u64, digests: Digests,
} }

exact_fields! { SecretMember { path: Vec<u8>, what: Vec<&'static str> } }

exact_fields! { Secrets { members: u64, encrypted: bool, list: Vec<SecretMember> } }

exact_fields! { Segment { offset: u64, bytes: u64, kind: &'static str } }

exact_fields! { Timestamp { seconds: i64, nanoseconds: u32 } }

exact_fields! { TrustPolicy { allow_unauthenticated: bool, certificates: Arc<[Vec<u8>]> } }

// Release d334833e changed the fields of this type. CHANGELOG.md has the upgrade step.
has_fields! { VerifyOptions {
    read: ReadOptions, rules: Vec<Arc<RuleSet>>, selection: RuleSelection, fail_on_warning: bool,
    severities: SeverityOverrides, previous_bytes: Option<u64>,
} }

exact_fields! { WalkSummary {
    counts: tar::ByteCounts, end_marker: tar::EndMarker, is_complete: bool, is_stopped: bool, format: _,
} }

exact_fields! { tar::Anomaly { offset: u64, kind: tar::AnomalyKind } }

exact_fields! { tar::ByteCounts {
    members: u64, further_archives: u64, header_bytes: u64, payload_bytes: u64, padding_bytes: u64,
    end_marker_bytes: u64, trailer_bytes: u64, lost_bytes: u64,
} }

exact_fields! { tar::Differential {
    readers: &'static str, extra: tar::MemberNames, missing: tar::MemberNames, end: tar::DifferentialEnd,
} }

has_fields! { tar::Dumpdir { archived: u64, unchanged: u64, directories: u64, renames: u64, malformed: u64 } }

// Release d334833e changed the fields of this type. CHANGELOG.md has the upgrade step.
has_fields! { tar::Member {
    header: tar::RawHeader<'_>, path: &[u8], link: &[u8], kind: EntryKind, size: u64, stored_size: u64, mode: u32,
    uid: u64, gid: u64, uname: &[u8], gname: &[u8], mtime: Timestamp, device: Option<(u64, u64)>,
    attributes: &[Attribute], offset: u64, archive: u64, salvaged: bool,
} }

exact_fields! { tar::Number { value: i64, is_blank: bool } }

exact_fields! { tar::Region { offset: u64, bytes: u64 } }

exact_fields! { tar::write::HeaderFields {
    path: &[u8], kind: EntryKind, size: u64, mode: u32, uid: u64, gid: u64, uname: &[u8], gname: &[u8],
    mtime: Timestamp, link: &[u8], device: Option<(u64, u64)>, attributes: &[Attribute], regions: &[tar::Region],
} }

exact_variants! { EntryKind { File, Directory, Symlink, Hardlink, Character, Block, Fifo, Contiguous, Sparse, Other } }

has_variants! { Error {
    Input { archive: String, error: io::Error }, Secret(io::Error),
    Unaccounted { archive: String, read: u64, counted: u64 }, Panicked(_), Damaged(Damaged),
} }

exact_variants! { ExpectedEncryption { Unknown, Named, Always } }

exact_variants! { Integrity { Verified, Failed, Absent, Unchecked } }

exact_variants! { MemberAction { Stop, Skip, Read } }

exact_variants! { ObjectLockMode { Governance, Compliance } }

exact_variants! { OnError { Fail, Inconclusive } }

// Release d4bcdae changed the variants of this type. CHANGELOG.md has the upgrade step.
has_variants! { RuleSelection { Auto, Named } }

exact_variants! { Severity { Info, Warning, Error } }

exact_variants! { Verdict { Pass, Fail, Inconclusive } }

has_variants! { tar::AnomalyKind {
    Truncated { inside: &'static str, expected: u64, actual: u64, may_continue: bool }, NextVolume(u64),
    InvalidHeader { stored: Option<i64>, computed: i64 }, SignedChecksum, Lost { bytes: u64 }, Resynced { bytes: u64 },
    SuspectMember, EndMarkerMissing, EndMarkerShort, LoneZeroBlock, SecondArchive, TrailingData { bytes: u64 },
    ZerosAtEnd { bytes: u64 }, PartialBlock { bytes: u64 }, NonZeroPadding, PaxRecord(tar::PaxError),
    PaxValue(&'static str), PaxDuplicate(Vec<u8>), PaxEmptyValue(Vec<u8>), PaxGlobalValue(&'static str, Vec<u8>),
    PaxSize { pax: u64, header: u64 }, StarRealSize { pax: u64, stored: u64 },
    ParserDifferential(Box<tar::Differential>), AmbiguousName { field: &'static str, chosen: Vec<u8>, other: Vec<u8> },
    MisplacedField(tar::MisplacedField), NotUtf8(&'static str), RepeatedExtension(&'static str), OrphanExtension,
    InvalidNumber(&'static str, tar::NumberError), NegativeNumber(&'static str), BlankNumber(&'static str),
    UnknownTypeflag(u8), VendorTypeflag(u8, &'static str, u64), ContinuedMember(Option<u64>), VolumeLabel(Vec<u8>, u64),
    Incremental(tar::Dumpdir), LinkWithSize(u64), DirectoryWithSize(u64),
    TrailingSlash { kind: EntryKind, is_file_for_python: bool, has_payload: bool }, NulInName(Vec<u8>), EmptyName,
    UnexpectedPrefix(Vec<u8>), PrefixWithOddVersion(Vec<u8>), LongStarPrefix(Vec<u8>), LongPath(u64), LongName(u64),
    EmptyLink, AccessTimes, Sparse { stored: u64, size: Option<u64> }, SkippedHole { limit: u64, wanted: u64 },
    SparseMap(tar::SparseMapError), Limit { name: &'static str, limit: u64, wanted: u64 },
} }

exact_variants! { tar::Checksum { Unsigned, Signed, Mismatch { stored: Option<i64>, computed: i64 } } }

exact_variants! { tar::Dialect { V7, Ustar, Gnu, Star } }

exact_variants! { tar::DifferentialEnd { Rejoined(u64), Stopped(u64), InvalidHeader(u64) } }

exact_variants! { tar::EndMarker { Complete, Short, Missing } }

exact_variants! { tar::ExtensionKind { Local, Global, LongName, LongLink } }

exact_variants! { tar::Frame {
    Member(tar::Member<'_>), Extension(tar::ExtensionKind), SparseMap, Hole(u64), Payload(u64), Padding, EndMarker,
    Trailer, Lost,
} }

exact_variants! { tar::MisplacedField {
    GnuSparseMap, GnuRealSize, SizeOfLink, TargetOfFile, SlashInNameField, SizeOfDirectory, SparseTypeflag,
    PaxSparseFormat, PaxSparseTypeflag, SolarisHoles, LoneAccessList, NameInPadding, LabelWithExtension,
    LateVolumeLabel,
} }

exact_variants! { tar::NumberError {
    NotOctal(u8), TrailingByte(u8), LeadingNul, Overflow, DeviceOverflow, ReservedMarker(u8),
} }

exact_variants! { tar::PaxError { Length, TooLong, NoNewline, NoEquals, NoKeyword, NulInKeyword } }

exact_variants! { tar::SparseMapError {
    Number, HalfRegion, AfterEnd, Order, BeyondFile, StoredSize { mapped: u64, stored: u64 }, NoFileSize, Truncated,
    Short { end: u64, size: u64 }, Count, NotAFile, Version,
} }

exact_variants! { tar::Step { Need(usize), Frame { consumed: usize, frame: tar::Frame<'_> }, End } }

exact_variants! { tar::write::HeaderError {
    EmptyName, TrailingSlash, LinkTarget, NulByte(&'static str), NotUtf8(&'static str), Number(&'static str),
    UnexpectedContent, Kind(EntryKind), DeviceNumbers, Regions, Attribute(Vec<u8>), Limit(&'static str, u64, u64),
} }

implements!(Archive: Send);
implements!(Attribute: Clone, Debug, Eq, Send, Sync);
implements!(ByteTotals: Copy, Debug, Default, Eq, Send, Sync);
implements!(Chunk: Clone, Debug, Eq, Send, Sync);
implements!(Code: Debug, Eq, Hash, Send, Sync);
implements!(Damaged: Clone, Eq, error::Error, Send, Sync);
implements!(Depth: Copy, Debug, Default, Display, Hash, Ord, Send, Sync);
implements!(Digests: Copy, Debug, Default, Eq, Send, Sync);
implements!(Entry: Clone, Debug, Eq, Send, Sync);
implements!(Finding: Clone, Debug, Eq, Send, Sync);
implements!(HashAlgorithms: BitOr, Copy, Debug, Default, Eq, Send, Sync);
implements!(KnownSecrets: Clone, Debug, Default, SecretProvider, Send, Sync);
implements!(Layer: Clone, Debug, Eq, Send, Sync);
implements!(LayerReport: Clone, Debug, Eq, Send, Sync);
implements!(Limits: Clone, Debug, Default, Eq, Send, Sync);
implements!(Location: Clone, Debug, Default, Eq, Hash, Send, Sync);
implements!(MemberCounts: Copy, Debug, Default, Eq, Send, Sync);
implements!(MemberDigest: Clone, Debug, Display, Eq, Send, Sync);
implements!(ObjectLock: Copy, Debug, Eq, Send, Sync);
implements!(ObjectUrl: Clone, Debug, Display, Ord, Send, Sync);
implements!(Outcome: Clone, Debug, Eq, Send, Sync);
implements!(Progress: Debug, Default, Send, Sync);
implements!(ReadOptions: Clone, Debug, Default, Send, Sync);
implements!(ReadOutcome: Debug, Send, Sync);
implements!(RuleErrors: Clone, Eq, error::Error, Send, Sync);
implements!(RuleSet: Debug, Send, Sync);
implements!(Secret: Clone, Debug, Send, Sync);
implements!(SecretMember: Clone, Debug, Eq, Send, Sync);
implements!(Secrets: Clone, Debug, Default, Eq, Send, Sync);
implements!(Segment: Copy, Debug, Eq, Send, Sync);
implements!(SeverityLocked: Clone, Eq, error::Error, Send, Sync);
implements!(SeverityOverrides: Clone, Debug, Default, Eq, Send, Sync);
implements!(Timestamp: Copy, Debug, Default, Hash, Ord, Send, Sync);
implements!(TrustPolicy: Clone, Debug, Default, Send, Sync);
implements!(UnknownLimit: Clone, Eq, error::Error, Send, Sync);
implements!(VerifyOptions: Clone, Debug, Default, Send, Sync);
implements!(WalkSummary: Copy, Debug, Eq, Send, Sync);
implements!(tar::Anomaly: Clone, Debug, Eq, Send, Sync);
implements!(tar::ByteCounts: Copy, Debug, Default, Eq, Send, Sync);
implements!(tar::Differential: Clone, Debug, Display, Eq, Send, Sync);
implements!(tar::Dumpdir: Copy, Debug, Default, Eq, Send, Sync);
implements!(tar::Member: Clone, Debug, Send, Sync);
implements!(tar::MemberNames: Clone, Debug, Default, Display, Eq, Send, Sync);
implements!(tar::Number: Copy, Debug, Eq, Send, Sync);
implements!(tar::Parser: Debug, Default, Send, Sync);
implements!(tar::RawHeader: Copy, Debug, Send, Sync);
implements!(tar::Region: Copy, Debug, Eq, Send, Sync);
implements!(tar::write::HeaderFields: Copy, Debug, Send, Sync);
implements!(EntryKind: Copy, Debug, Hash, Ord, Send, Sync);
implements!(Error: error::Error, Send, Sync);
implements!(ExpectedEncryption: Copy, Debug, Default, Eq, Send, Sync);
implements!(Integrity: Copy, Debug, Eq, Hash, Send, Sync);
implements!(MemberAction: Copy, Debug, Ord, Send, Sync);
implements!(ObjectLockMode: Copy, Debug, Ord, Send, Sync);
implements!(OnError: Copy, Debug, Eq, Hash, Send, Sync);
implements!(RuleSelection: Copy, Debug, Eq, Hash, Send, Sync);
implements!(Severity: Copy, Debug, Hash, Ord, Send, Sync);
implements!(Verdict: Copy, Debug, Display, Eq, Hash, Send, Sync);
implements!(tar::AnomalyKind: Clone, Debug, Display, Eq, Send, Sync);
implements!(tar::Checksum: Copy, Debug, Eq, Send, Sync);
implements!(tar::Dialect: Copy, Debug, Eq, Hash, Send, Sync);
implements!(tar::DifferentialEnd: Copy, Debug, Eq, Send, Sync);
implements!(tar::EndMarker: Copy, Debug, Default, Eq, Hash, Send, Sync);
implements!(tar::ExtensionKind: Copy, Debug, Eq, Send, Sync);
implements!(tar::Frame: Debug, Send, Sync);
implements!(tar::MisplacedField: Copy, Debug, Display, Eq, Send, Sync);
implements!(tar::NumberError: Copy, Eq, error::Error, Send, Sync);
implements!(tar::PaxError: Copy, Eq, error::Error, Send, Sync);
implements!(tar::SparseMapError: Copy, Eq, error::Error, Send, Sync);
implements!(tar::Step: Debug, Send, Sync);
implements!(tar::write::HeaderError: Clone, Eq, error::Error, Send, Sync);
