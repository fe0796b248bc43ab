//! Compares the copies of a cluster's archives, so that a bad copy neither replaces its original nor fails its series.
//!
//! A damaged copy of a plain tar can pass its own verification.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use veritar_core::{Finding, Location, base_name_str, code, escaped_short};
use veritar_history::cluster::AuditedArchive as _;
use veritar_history::date_in;
use veritar_history::document::{ArchiveRecord, Overall};

use crate::older::{copy_warning, failure_note, unchecked_note};
use crate::part::Part;
use crate::record::has_verified_layer;
use crate::series::{Member, PartJob};

/// What the copies of an archive have in common, but not the backups of different runs or machines.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Identity<'a> {
    file_name: &'a str,
    taken: Timestamp,
    newest_member: Option<Timestamp>,
    members: u64,
    content_bytes: u64,
    captures: Vec<&'a BTreeMap<String, String>>,
}

impl<'a> Identity<'a> {
    /// Returns `None` if the archive does not pass, or would show its own damage.
    fn of(record: &'a ArchiveRecord) -> Option<Self> {
        if record.is_deleted || record.verdict != Overall::Pass || has_verified_layer(record) {
            return None;
        }
        record.content.as_ref()?;
        Some(Self {
            file_name: record.file_name(),
            taken: record.taken()?,
            newest_member: record.newest_member,
            members: record.entries,
            content_bytes: record.inventory?.content_bytes,
            captures: record.rules.iter().map(|rules| &rules.captures).collect(),
        })
    }
}

/// The copies of one archive, as record indexes.
struct Copies {
    /// The copies whose content a recorded digest proves, or all if none has a digest.
    trusted: Vec<usize>,
    /// The copies whose content is that of no trusted copy.
    damaged: Vec<usize>,
}

impl Copies {
    fn new(all: Vec<usize>, records: &[ArchiveRecord]) -> Self {
        let is_proved = |index: &&usize| records[**index].compared.iter().any(|digest| digest.agrees == Some(true));
        let proved: BTreeSet<_> = all.iter().filter(is_proved).map(|index| &records[*index].content).collect();
        let (trusted, damaged) =
            all.into_iter().partition(|index| proved.is_empty() || proved.contains(&records[*index].content));
        Self { trusted, damaged }
    }

    fn findings(&self, parts: &[Part], records: &[ArchiveRecord]) -> Vec<Finding> {
        let selected = parts.iter().filter_map(|part| part.archive).find(|index| self.trusted.contains(index));
        let Some(reference) = selected.or(self.trusted.first().copied()) else { return Vec::new() };
        let reference = &records[reference];
        let reference_path = escaped_short(reference.source.as_bytes());

        let describe = if selected.is_some() { copy_warning } else { failure_note };
        let reason = format!("it differs from {reference_path}, whose content matches a recorded digest");
        let mut findings: Vec<Finding> =
            self.damaged.iter().map(|index| describe(&records[*index].source, &reason)).collect();

        let mut trusted = self.trusted.iter().map(|index| &records[*index]);
        if let Some(other) = trusted.find(|other| other.content != reference.content) {
            findings.push(if selected.is_some() {
                let message = format!("{reference_path} differs from {}", escaped_short(other.source.as_bytes()));
                Finding::new(&code::AUDIT_COPIES_DIFFER, Location::whole(), message)
            } else {
                unchecked_note(&other.source, &format!("it differs from {reference_path}"))
            });
        }
        findings
    }
}

/// The archives of a cluster that have several copies.
pub(super) struct AllCopies(Vec<Copies>);

impl AllCopies {
    pub(super) fn new(archives: &[usize], records: &[ArchiveRecord]) -> Self {
        let mut by_identity = BTreeMap::<Identity<'_>, Vec<usize>>::new();
        for index in archives {
            if let Some(identity) = records.get(*index).and_then(Identity::of) {
                by_identity.entry(identity).or_default().push(*index);
            }
        }
        let copied = by_identity.into_values().filter(|copies| copies.len() > 1);
        Self(copied.map(|copies| Copies::new(copies, records)).collect())
    }

    /// Removes the copies that are known to be damaged from the series of `job`.
    pub(super) fn remove_damaged(&self, job: &mut PartJob<'_>) {
        let damaged: BTreeSet<usize> = self.0.iter().flat_map(|copies| &copies.damaged).copied().collect();
        job.group.members.retain(|member| member.file.index().is_none_or(|index| !damaged.contains(&index)));
    }

    /// Reports the copies that differ. Those of archives outside `parts` cause only notes.
    pub(super) fn findings(&self, parts: &[Part], records: &[ArchiveRecord]) -> Vec<Finding> {
        self.0.iter().flat_map(|copies| copies.findings(parts, records)).collect()
    }
}

/// The suffixes that `gpg --symmetric` adds. The manual of DTR encrypts its backups in this way.
const ENCRYPTED_SUFFIXES: [&str; 2] = [".gpg", ".asc"];

/// Whether `copy` is what gpg writes next to `original`, and is not known to be damaged.
pub(super) fn is_encrypted_copy(copy: &ArchiveRecord, original: &ArchiveRecord) -> bool {
    let is_named_so = copy.source.strip_prefix(&original.source).is_some_and(|end| ENCRYPTED_SUFFIXES.contains(&end));
    is_named_so && !copy.is_deleted && matches!(copy.verdict, Overall::Pass | Overall::Inconclusive)
}

fn without_encryption(name: &str) -> &str {
    ENCRYPTED_SUFFIXES.iter().find_map(|suffix| name.strip_suffix(suffix)).unwrap_or(name)
}

/// Lets an intact archive stand for its run in the series of `job`, by moving the copies that do not pass before it.
pub(super) fn prefer_intact_copies(job: &mut PartJob<'_>) {
    let part = job.group.part;
    let is_good = |member: &Member<'_>| member.file.record().is_some_and(|own| own.is_intact() && own.part() == part);
    let members = &mut job.group.members;
    let good = members.iter().filter(|member| member.exists() && is_good(member));
    let originals: BTreeMap<_, _> = good.map(|member| (run_of(member), member.dated.clone())).collect();

    let mut has_moved = false;
    for copy in members.iter_mut().filter(|member| !is_good(member)) {
        if let Some(dated) = originals.get(&run_of(copy)) {
            copy.dated = dated.clone();
            has_moved = true;
        }
    }
    if has_moved {
        members.sort_by_key(|member| (member.start(), is_good(member)));
    }
}

/// Returns a value that the files of one run have in common. A damaged file may lack the time that its content states,
/// so a name with a date is enough.
fn run_of<'a>(member: &Member<'a>) -> (&'a str, Option<Timestamp>) {
    let name = without_encryption(base_name_str(member.file.describe().path));
    (name, if date_in(name).is_some() { None } else { member.start() })
}
