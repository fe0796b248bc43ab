//! Finds out whether a series is meant to be the backup of a cluster.
//!
//! A `ucp-2026-12-01.tar.gz` that holds the wrong directory is intact, recent and of the usual size. It must still not
//! count as ready, because UCP cannot be restored from it.

use jiff::Timestamp;
use veritar_core::known::recorded;
use veritar_core::{base_name_str, parent_path_str};
use veritar_history::cluster::{AuditedArchive as _, PartKind};
use veritar_history::directory_words;

use super::grouping::{File, Group, Member};

/// The number of components at the end of a path that can name a product, as in `dtr/2026/12/21/images.tar`.
const NEAREST_COMPONENTS: usize = 5;

/// The reason to believe that a series backs up a part of a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ClusterSign {
    /// A name has a word such as `ucp` or `images`, which may also mean something else.
    Name(PartKind),
    /// An archive matches the rules of the part, or a receipt names its product.
    Proof(PartKind),
}

/// Returns the strongest sign among the files of a series.
pub(super) fn find(group: &Group<'_>) -> Option<ClusterSign> {
    let sign = |file| proof(file).map(ClusterSign::Proof).or_else(|| named_part(file).map(ClusterSign::Name));
    group.members.iter().filter_map(|member| sign(member.file)).max()
}

fn proof(file: File<'_>) -> Option<PartKind> {
    let record = file.record()?;
    let by_rules = record.rules.iter().find_map(|rules| PartKind::of_product(&rules.product));
    by_rules.or_else(|| PartKind::of_file_name(&record.receipt.as_ref()?.product))
}

fn named_part(file: File<'_>) -> Option<PartKind> {
    let name = base_name_str(file.path());
    // `veritar backup` puts the host into the name. A host such as `swarm-1` says nothing about what was backed up.
    let name = match file.record().and_then(|record| record.recorded(recorded::HOST)) {
        Some(host) => name.replacen(&format!("-{host}-"), "-", 1),
        None => name.to_owned(),
    };
    if directory_words(&name).next().is_some() {
        return PartKind::of_file_name(&name);
    }

    // A name such as `2026-12-01.tar.gz` says nothing, so the nearest directory with a meaningful name decides.
    let mut directories = parent_path_str(file.path()).rsplit('/');
    PartKind::of_file_name(directories.find(|directory| directory_words(directory).next().is_some())?)
}

/// Whether a series shows by more than a common word that the audit is about a cluster.
pub(super) fn is_convincing(group: &Group<'_>, sign: ClusterSign) -> bool {
    let names_product = |path: &str| path.rsplit('/').take(NEAREST_COMPONENTS).any(PartKind::is_product_in);
    !matches!(sign, ClusterSign::Name(PartKind::Images | PartKind::Dtr))
        || group.members.iter().any(|member| names_product(member.file.path()))
}

/// Returns the part that the names of a series promise, unless its job has alternated between several parts.
pub(super) fn promised_part(group: &Group<'_>, now: Timestamp) -> Option<PartKind> {
    let members: Vec<&Member<'_>> = group.members.iter().filter(|member| is_finished(member.file, now)).collect();
    let last_as_named = members
        .iter()
        .rposition(|member| part(member.file).is_some_and(|part| named_part(member.file) == Some(part)))?;
    let mut parts = members.iter().take(last_as_named + 1).filter_map(|member| part(member.file));
    let named = parts.next_back()?;
    // The word `dtr` fits both parts of a registry, so its job may alternate from the first run on.
    let next = members.get(last_as_named + 1).and_then(|member| part(member.file));
    let is_first_run_of_both = last_as_named == 0 && named == PartKind::Dtr && next == Some(PartKind::Images);
    (!is_first_run_of_both && parts.all(|part| part == named)).then_some(named)
}

fn part(file: File<'_>) -> Option<PartKind> {
    file.record()?.part()
}

/// Whether a file exists, and neither its backup job nor its verification is still running.
fn is_finished(file: File<'_>, now: Timestamp) -> bool {
    !file.is_being_written(now) && file.record().is_none_or(|record| !record.is_deleted && record.unverified.is_none())
}
