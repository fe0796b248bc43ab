//! The fields, variants and traits of the types that release d4bcdae added or changed.
//!
//! These declarations are checked at compile time. A type that the release did not export is written as `_`.

use std::fmt::Display;
use std::io;
use std::io::Read;

use veritar::{
    ByteTotals, Code, Digests, EntryKind, Error, Finding, Layer, Limits, Location, Member, MemberCounts, Outcome,
    ReadOutcome, RuleSelection, RuleSet, Secrets, Severity, Timestamp, Verdict, tar,
};

exact_fields! { ByteTotals {
    members: u64, further_archives: u64, header_bytes: u64, payload_bytes: u64, padding_bytes: u64,
    end_marker_bytes: u64, trailer_bytes: u64, lost_bytes: u64,
} }

exact_fields! { Finding {
    code: &'static Code, severity: Severity, message: String, location: Location, rule: Option<String>,
    root: Option<Vec<u8>>, why: Option<String>, fix: Option<String>,
} }

has_fields! { Limits { roots: u64 } }

has_fields! { Member { path: Vec<u8>, kind: EntryKind, size: u64, mode: u32, modified: Timestamp, link: Vec<u8> } }

exact_fields! { Outcome {
    source: String, verdict: Verdict, bytes: u64, modified: Option<i64>, newest_member: Option<i64>, digests: Digests,
    compared: Vec<_>, content: Option<[u8; 32]>, layers: Vec<Layer>, inventory: MemberCounts, secrets: Secrets,
    blobs: Option<_>, totals: Option<tar::ByteCounts>, relaxed: Vec<String>, rules: Vec<_>, coverage: Vec<_>,
    findings: Vec<Finding>,
} }

has_variants! { Error { Receiver(io::Error) } }

exact_variants! { RuleSelection { Auto, Named, AutoOrLast } }

has_variants! { tar::AnomalyKind { SizeOverflow { size: Option<u64> } } }

implements!(Member: Read, Send);
implements!(ReadOutcome: Default);
implements!(RuleSet: Clone, Default);
implements!(Severity: Display);
