//! The parsed form of rules. Each rule comes from one table of a rule file, such as `[[entry]]` or `[[pair]]`.
//!
//! A *probe* checks the content of a member, and may report *facts* about it, such as a version.

use std::sync::Arc;

use regex::bytes::CaptureLocations;
use veritar_core::EntryKind;
use veritar_core::code::Severity;
use veritar_probe::ProbeSpec;

use crate::condition::Conditions;
use crate::each_directory::EachDirectory;
use crate::objects::ObjectRule;
use crate::ownership::Account;
use crate::pattern::Pattern;
use crate::references::ReferencePart;
use crate::set::{Bounds, FindingOverrides};

/// One rule, with the keys that all kinds of rules share.
#[derive(Debug, Clone)]
pub(crate) struct Rule {
    /// The name of the rule's table without brackets, such as `entry`.
    pub(crate) table: &'static str,
    pub(crate) id: String,
    pub(crate) kind: RuleKind,
    pub(crate) when: Conditions,
    pub(crate) overrides: FindingOverrides,
    /// The number of `extends` steps to the file that defines the rule. It is 0 unless the rule is inherited.
    pub(crate) distance: usize,
    /// Whether a user has written the rule, and it replaces no built-in one.
    pub(crate) is_own: bool,
}

impl Rule {
    /// Returns the highest severity that the selected probes allow for their findings, if all of them have a limit.
    pub(crate) fn max_severity_of(&self, is_selected: impl Fn(&ProbeSpec) -> bool) -> Option<Severity> {
        let selected = self.kind.probes().iter().filter(|probe| is_selected(probe));
        let limits: Option<Vec<Severity>> = selected.map(|probe| probe.max_severity).collect();
        limits?.into_iter().max()
    }
}

/// The part of a rule that depends on its kind.
#[derive(Debug, Clone)]
pub(crate) enum RuleKind {
    Entry(EntryRule),
    /// A `[[forbidden]]` rule, with the patterns that no member may match.
    Forbidden(Vec<Pattern>),
    EachDirectory(EachDirectory),
    Object(ObjectRule),
    Capture(Capture),
    /// A `[[group]]` rule.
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

    /// Returns the probes to run on the members that match the rule.
    pub(crate) fn probes(&self) -> &[Arc<ProbeSpec>] {
        self.entry().map_or(&[], |entry| &entry.probes)
    }

    /// Returns the patterns in the rule's `path` key.
    pub(crate) fn paths(&self) -> &[Pattern] {
        match self {
            Self::Entry(EntryRule { paths, .. }) | Self::Forbidden(paths) => paths,
            Self::EachDirectory(rule) => &rule.paths,
            _ => &[],
        }
    }

    pub(crate) fn paths_mut(&mut self) -> &mut [Pattern] {
        match self {
            Self::Entry(EntryRule { paths, .. }) | Self::Forbidden(paths) => paths,
            Self::EachDirectory(rule) => &mut rule.paths,
            _ => &mut [],
        }
    }

    /// Returns the regular expression that the rule applies to the path of every member, if it has one.
    pub(crate) fn expression(&self) -> Option<&Expression> {
        match self {
            Self::Capture(Capture { source: CaptureSource::Path(expression), .. })
            | Self::Sequence(SequenceRule { expression, .. }) => Some(expression),
            _ => None,
        }
    }

    /// Returns whether the members that match this rule are foreign to the backup: they are forbidden, backups of
    /// their own, or merely in a directory of `in-each`. Such a rule does not suppress or lower the faults that are
    /// found in their content.
    pub(crate) fn matches_foreign_members(&self) -> bool {
        matches!(
            self,
            Self::Forbidden(_) | Self::EachDirectory(_) | Self::Entry(EntryRule { is_separate_backup: true, .. })
        )
    }

    /// Returns the identifiers of all `[[entry]]` rules that this rule refers to.
    pub(crate) fn named_entries(&self) -> impl Iterator<Item = &str> {
        let facts = match self {
            Self::Capture(Capture { source: CaptureSource::Fact { entries, .. }, .. }) => entries.as_slice(),
            _ => &[],
        };
        facts.iter().map(String::as_str).chain(self.relation().into_iter().flat_map(Relation::entries))
    }
}

/// An `[[entry]]` rule, which states requirements on the members that match its patterns.
#[derive(Debug, Clone)]
pub(crate) struct EntryRule {
    pub(crate) paths: Vec<Pattern>,
    /// The name that findings give to the matching members, as in "the table of tags is missing".
    pub(crate) title: Option<String>,
    pub(crate) count: Bounds,
    /// The allowed kinds. An empty list allows every kind.
    pub(crate) kinds: Vec<EntryKind>,
    pub(crate) size: Bounds,
    pub(crate) mode_max: Option<u32>,
    pub(crate) owner: Option<Account>,
    pub(crate) group: Option<Account>,
    pub(crate) probes: Vec<Arc<ProbeSpec>>,
    /// The key `beside`: whether the members may also be sidecar files next to the archive.
    pub(crate) may_be_sidecar: bool,
    /// The key `alone`: whether the members are separate backups, which other rule sets check.
    pub(crate) is_separate_backup: bool,
    /// The key `with-content`: whether the rule ignores directories, symbolic links and empty files.
    pub(crate) needs_content: bool,
    /// Whether the rule has none of the keys that say whether its members may be empty.
    pub(crate) expects_content: bool,
    /// The index of each relation that names this rule, and its part there if that is a `[[reference]]`.
    pub(crate) relations: Vec<(usize, Option<ReferencePart>)>,
}

impl EntryRule {
    /// Whether both rules run the same probes on the same members.
    pub(crate) fn has_results_of(&self, other: &Self) -> bool {
        self.paths == other.paths
            && self.probes == other.probes
            && self.kinds == other.kinds
            && self.mode_max == other.mode_max
            && self.needs_content == other.needs_content
    }

    /// Returns the probes that check nothing unless the member is a file.
    pub(crate) fn content_probes(&self) -> impl Iterator<Item = &ProbeSpec> {
        self.probes.iter().filter(|probe| veritar_probe::needs_file(probe.kind)).map(Arc::as_ref)
    }

    /// Returns the number of components that follow the leading `**/` in every pattern: 2 for `**/raft/wal`. Returns
    /// `None` if the patterns have different numbers, or if any pattern lacks the `**/` or can vary in depth.
    pub(crate) fn directory_levels(&self) -> Option<usize> {
        let mut levels = self.paths.iter().map(|path| {
            let rest = path.text.strip_prefix("**/")?;
            let may_vary_in_depth = rest.contains("**") || rest.contains('{');
            if may_vary_in_depth { None } else { Some(rest.split('/').count()) }
        });
        let first = levels.next()??;
        levels.all(|other| other == Some(first)).then_some(first)
    }
}

/// A `[[capture]]` rule, which extracts named values for use in conditions and messages.
#[derive(Debug, Clone)]
pub(crate) struct Capture {
    pub(crate) source: CaptureSource,
    /// The names of the captured values. A captured fact has exactly one.
    pub(crate) groups: Vec<String>,
}

/// Where a capture takes its values from.
#[derive(Debug, Clone)]
pub(crate) enum CaptureSource {
    /// The expression is applied to the path of every member.
    Path(Expression),
    /// The expression is applied to the name of the archive file.
    FileName(Expression),
    /// The value is the fact `name`, which probes report about the members that match the rules in `entries`.
    Fact { name: String, entries: Vec<String> },
}

/// A regular expression with named groups.
#[derive(Debug, Clone)]
pub(crate) struct Expression {
    pub(crate) regex: regex::bytes::Regex,
    /// The indexes of the named groups, in ascending order.
    pub(crate) groups: Vec<usize>,
}

impl Expression {
    /// Whether `text` matches; the positions of the groups are written to `locations`.
    pub(crate) fn matches(&self, text: &[u8], locations: &mut CaptureLocations) -> bool {
        self.regex.captures_read(locations, text).is_some()
    }
}

/// A `[[group]]` rule, which requires members to be numbered without gaps.
#[derive(Debug, Clone)]
pub(crate) struct SequenceRule {
    pub(crate) expression: Expression,
    /// The index of the regex group that holds the number.
    pub(crate) number: usize,
    /// The index of the regex group that names the sequence, if the rule covers several sequences.
    pub(crate) by: Option<usize>,
    /// The number at which each sequence starts.
    pub(crate) first: u64,
    /// The names of the sequences that must exist.
    pub(crate) required: Vec<String>,
}

/// A rule that compares members with each other. The strings are the identifiers of the `[[entry]]` rules that select
/// the members, except in `named` and `algorithms`.
#[derive(Debug, Clone)]
pub(crate) enum Relation {
    /// A private key, its certificate and the issuer's certificate must match within each directory.
    Pair { key: Option<String>, certificate: String, issuer: Option<String> },
    /// Each certificate must be issued by one of `issuers`, which may be in any directory. If `named` is not empty,
    /// this applies only to certificates whose issuer name contains one of its strings.
    Issued { certificates: Vec<String>, issuers: Vec<String>, named: Vec<String> },
    /// Everything that `from` refers to must be defined in `to`.
    ///
    /// Each reference has a role that says what it names, such as a `layer`. If all references with one role are
    /// broken, the rule may misunderstand the format. Those references get the severity `unconfirmed`. They get
    /// `other_format` only if the members of `to` show that misunderstanding, because they define nothing.
    ///
    /// With `used_by`, a member of `from` causes only warnings unless a member of that rule refers to it.
    Reference {
        from: Vec<String>,
        to: Vec<String>,
        used_by: Option<String>,
        unconfirmed: Option<Severity>,
        other_format: Option<Severity>,
    },
    /// The Raft log of a Swarm manager or of etcd must be consistent with its snapshots, key and database.
    /// `knows_leftovers` says whether the table has the key `leftover`, which selects `*.tmp` and `*.broken` logs.
    Raft { files: Vec<String>, knows_leftovers: bool },
    /// If a directory has a member that matches the rule `of`, it must also have a member for each rule in `needs`.
    Together { of: String, needs: Vec<String> },
    /// All files must match the checksums in `lists`. `with` selects inner archives and write-ahead logs, and
    /// `algorithms` names the digests to compute for each file.
    Checksums { lists: Vec<String>, with: Vec<String>, algorithms: Vec<String> },
}

impl Relation {
    /// Returns the identifiers of all `[[entry]]` rules that the relation refers to.
    pub(crate) fn entries(&self) -> impl Iterator<Item = &str> {
        use std::slice::from_ref;
        let lists: [&[String]; 4] = match self {
            Self::Pair { key, certificate, issuer } => [from_ref(certificate), key.as_slice(), issuer.as_slice(), &[]],
            Self::Issued { certificates, issuers, .. } => [certificates, issuers, &[], &[]],
            Self::Reference { from, to, used_by, .. } => [from, to, used_by.as_slice(), &[]],
            Self::Raft { files, .. } => [files, &[], &[], &[]],
            Self::Together { of, needs } => [from_ref(of), needs, &[], &[]],
            Self::Checksums { lists, with, .. } => [lists, with, &[], &[]],
        };
        lists.into_iter().flatten().map(String::as_str)
    }

    /// Returns whether the relation refers to the `[[entry]]` rule with the identifier `entry`.
    pub(crate) fn names(&self, entry: &str) -> bool {
        self.entries().any(|name| name == entry)
    }
}
