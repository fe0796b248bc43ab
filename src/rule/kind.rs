//! Rules: what each table such as `[[entry]]` checks.

use std::sync::Arc;

use regex::bytes::CaptureLocations;
use veritar_core::EntryKind;
use veritar_core::code::Severity;
use veritar_probe::ProbeSpec;

use crate::condition::Conditions;
use crate::pattern::Pattern;
use crate::set::{Bounds, FindingOverrides};

/// A table such as `[[entry]]`.
#[derive(Debug, Clone)]
pub(crate) struct Rule {
    /// The key of the table.
    pub(crate) table: &'static str,
    pub(crate) id: String,
    pub(crate) kind: RuleKind,
    pub(crate) when: Conditions,
    pub(crate) advice: FindingOverrides,
    /// How many `extends` are between the file with the rule and this one.
    pub(crate) distance: usize,
}

/// What a rule checks.
#[derive(Debug, Clone)]
pub(crate) enum RuleKind {
    Entry(EntryRule),
    /// `[[forbidden]]`.
    Forbidden(Vec<Pattern>),
    Capture(Capture),
    /// `[[group]]`.
    Sequence(SequenceRule),
    Relation(Relation),
}

impl RuleKind {
    pub(crate) fn entry(&self) -> Option<&EntryRule> {
        if let Self::Entry(entry) = self { Some(entry) } else { None }
    }

    pub(crate) fn relation(&self) -> Option<&Relation> {
        if let Self::Relation(relation) = self { Some(relation) } else { None }
    }

    /// The probes that it asks for.
    pub(crate) fn probes(&self) -> &[Arc<ProbeSpec>] {
        self.entry().map_or(&[], |entry| &entry.probes)
    }

    /// The patterns of `path`.
    pub(crate) fn paths(&self) -> &[Pattern] {
        match self {
            Self::Entry(EntryRule { paths, .. }) | Self::Forbidden(paths) => paths,
            _ => &[],
        }
    }

    /// The same, to change them.
    pub(crate) fn paths_mut(&mut self) -> &mut [Pattern] {
        match self {
            Self::Entry(EntryRule { paths, .. }) | Self::Forbidden(paths) => paths,
            _ => &mut [],
        }
    }

    /// The expression for the path of every entry.
    pub(crate) fn expression(&self) -> Option<&Expression> {
        match self {
            Self::Capture(Capture { source: CaptureSource::Path(expression), .. })
            | Self::Sequence(SequenceRule { expression, .. }) => Some(expression),
            _ => None,
        }
    }

    /// Whether it leaves the content of its members to others.
    pub(crate) fn is_alone(&self) -> bool {
        matches!(self, Self::Forbidden(_) | Self::Entry(EntryRule { is_alone: true, .. }))
    }

    /// All `[[entry]]` rules that it names.
    pub(crate) fn named_entries(&self) -> impl Iterator<Item = &str> {
        let facts = match self {
            Self::Capture(Capture { source: CaptureSource::Fact { entries, .. }, .. }) => entries.as_slice(),
            _ => &[],
        };
        facts.iter().map(String::as_str).chain(self.relation().into_iter().flat_map(Relation::entries))
    }
}

/// `[[entry]]`.
#[derive(Debug, Clone)]
pub(crate) struct EntryRule {
    pub(crate) paths: Vec<Pattern>,
    pub(crate) count: Bounds,
    /// Empty: any kind.
    pub(crate) kinds: Vec<EntryKind>,
    pub(crate) size: Bounds,
    pub(crate) mode_max: Option<u32>,
    pub(crate) probes: Vec<Arc<ProbeSpec>>,
    /// Whether the members may also lie beside the archive.
    pub(crate) is_beside: bool,
    /// Whether the members are backups of their own, which other rule sets judge.
    pub(crate) is_alone: bool,
}

impl EntryRule {
    /// The number of components after the directory that `**/` matches at the start of all patterns. `None` if it varies.
    pub(crate) fn directory_levels(&self) -> Option<usize> {
        let mut levels = self.paths.iter().map(|path| {
            let rest = path.text.strip_prefix("**/").filter(|rest| !rest.contains("**") && !rest.contains('{'))?;
            Some(rest.split('/').count())
        });
        let first = levels.next()??;
        levels.all(|other| other == Some(first)).then_some(first)
    }
}

/// `[[capture]]`.
#[derive(Debug, Clone)]
pub(crate) struct Capture {
    pub(crate) source: CaptureSource,
    /// Names of the captured values; a fact has one.
    pub(crate) groups: Vec<String>,
}

/// Where a capture takes its values from.
#[derive(Debug, Clone)]
pub(crate) enum CaptureSource {
    /// The path of every entry.
    Path(Expression),
    /// The name of the archive file.
    FileName(Expression),
    /// A fact that probes report of members of these rules.
    Fact { name: String, entries: Vec<String> },
}

/// A regular expression with named groups.
#[derive(Debug, Clone)]
pub(crate) struct Expression {
    pub(crate) regex: regex::bytes::Regex,
    /// Indexes of the named groups, in their order.
    pub(crate) groups: Vec<usize>,
}

impl Expression {
    /// Whether `text` matches; the positions of the groups are written to `locations`.
    pub(crate) fn matches(&self, text: &[u8], locations: &mut CaptureLocations) -> bool {
        self.regex.captures_read(locations, text).is_some()
    }
}

/// `[[group]]`: members that are numbered without gaps.
#[derive(Debug, Clone)]
pub(crate) struct SequenceRule {
    pub(crate) expression: Expression,
    /// Index of the group that holds the number.
    pub(crate) number: usize,
    /// Index of the group that separates sequences.
    pub(crate) by: Option<usize>,
    pub(crate) first: u64,
    /// Values of `by` that must exist.
    pub(crate) required: Vec<String>,
}

/// `[[pair]]`, `[[issued]]`, `[[reference]]`, `[[raft]]`, `[[together]]` or `[[checksums]]`: members that must match each other, by the
/// identifiers of the `[[entry]]` rules that they match.
#[derive(Debug, Clone)]
pub(crate) enum Relation {
    /// A private key, its certificate, and the certificate of the issuer, in one folder.
    Pair { key: Option<String>, certificate: String, issuer: Option<String> },
    /// Each certificate whose issuer has a name that contains one of `named` must be issued by one of the issuers, in any folder.
    /// Without names, each certificate must.
    Issued { certificates: Vec<String>, issuers: Vec<String>, named: Vec<String> },
    /// Everything that `from` refers to must be defined in `to`. `unconfirmed` is the severity if no reference with the same role
    /// can be resolved.
    Reference { from: Vec<String>, to: Vec<String>, unconfirmed: Option<Severity> },
    /// The Raft log of a Swarm manager or etcd, with what belongs to it.
    Raft { files: Vec<String>, knows_leftovers: bool },
    /// The directory of each member of `of` must also have members of all rules in `needs`.
    Together { of: String, needs: Vec<String> },
    /// All files must have the checksums in `lists`. `with` are inner archives and WAL; `algorithms` are computed of each file.
    Checksums { lists: Vec<String>, with: Vec<String>, algorithms: Vec<String> },
}

impl Relation {
    /// All `[[entry]]` rules that it names.
    pub(crate) fn entries(&self) -> impl Iterator<Item = &str> {
        use std::slice::from_ref as one;
        let lists: [&[String]; 4] = match self {
            Self::Pair { key, certificate, issuer } => [one(certificate), key.as_slice(), issuer.as_slice(), &[]],
            Self::Issued { certificates, issuers, .. } => [certificates, issuers, &[], &[]],
            Self::Reference { from, to, .. } => [from, to, &[], &[]],
            Self::Raft { files, .. } => [files, &[], &[], &[]],
            Self::Together { of, needs } => [one(of), needs, &[], &[]],
            Self::Checksums { lists, with, .. } => [lists, with, &[], &[]],
        };
        lists.into_iter().flatten().map(String::as_str)
    }

    pub(crate) fn names(&self, entry: &str) -> bool {
        self.entries().any(|name| name == entry)
    }
}
