//! The fields, variants and traits of the types that release d334833e added or changed.
//!
//! These declarations are checked at compile time. A type that the release did not export is written as `_`.

use std::fmt::Debug;
use std::ops::Deref;
use std::sync::Arc;

use veritar::{
    Entry, EntryKind, Limits, ReadOptions, RuleSelection, RuleSet, Severity, SeverityOverrides, VerifyOptions, tar,
};

has_fields! { Limits { hard_link_bytes: u64, layer_bytes: u64 } }

exact_fields! { VerifyOptions {
    read: ReadOptions, rules: Vec<Arc<RuleSet>>, selection: RuleSelection, fail_on_warning: bool,
    severities: SeverityOverrides, previous_bytes: Option<u64>, judged_content: _,
} }

exact_fields! { tar::Continuation { path: Vec<u8>, remaining: u64, offset: u64 } }

exact_fields! { tar::Member { header: tar::RawHeader<'_>, entry: Entry<'_> } }

exact_fields! { tar::VolumeHeader {
    bytes: usize, label: Option<Vec<u8>>, number: Option<u64>, continuation: Option<tar::Continuation>,
    is_before_header: bool,
} }

has_variants! { tar::AnomalyKind { ShortMember { size: u64, present: u64 }, Salvaged(Vec<u8>) } }

implements!(Entry: Default);
implements!(RuleSet: Deref);
implements!(tar::Continuation: Clone, Debug, Default, Eq, Send, Sync);
implements!(tar::Member: Deref);
implements!(tar::VolumeHeader: Clone, Debug, Default, Eq, Send, Sync);
implements!(EntryKind: Default);
implements!(Severity: schemars::JsonSchema, serde::Serialize);
