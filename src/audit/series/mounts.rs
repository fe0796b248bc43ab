//! Notices that a disk was not mounted while increments without listings were made.
//!
//! Such an increment does not say which files it leaves out. But if it has the mount point, that directory has lost its
//! subdirectories, or has the time of another file system.

use veritar_history::document::ArchiveRecord;
use veritar_history::{Item, ItemChoices, ItemKind, Loss, Sighting};

use super::backup::Backup;
use crate::losses::Censuses;

/// Returns the directory with most files of the full backup, if it has since been empty. `chain` begins with that
/// backup.
pub(super) fn emptied_directory(
    chain: &[&Backup],
    records: &[ArchiveRecord],
    censuses: Censuses<'_>,
    choices: &ItemChoices,
) -> Option<Loss> {
    let profile = |backup: &Backup| records.get(backup.record?).filter(|own| own.facts().listing.is_none())?.profile();
    let (full, increments) = chain.split_first().filter(|(_, increments)| !increments.is_empty())?;
    let (full_profile, census) = (profile(full)?, censuses(full.record?)?);
    let directories = || census.items.iter().filter(|(_, item)| item.kind == ItemKind::Directory && !item.is_volatile);
    let all_files = census.items.get("")?.amount();

    let loss_of = |(name, item): (&String, &Item)| {
        let original = full_profile.directory(name)?;
        let has_subdirectories = directories().any(|(other, _)| {
            other
                .strip_prefix(name.as_str())
                .is_some_and(|rest| rest.starts_with('/') || name.is_empty() && other != name)
        });
        let mut first_without = None;
        for increment in increments.iter().rev() {
            if censuses(increment.record?)?.items.get(name).is_some_and(|files| files.amount() > 0) {
                break;
            }
            match profile(increment)?.directory(name) {
                Some(now) if now.is_empty && (has_subdirectories || now.modified < original.modified) => {
                    first_without = Some(increment);
                }
                Some(_) => break,
                None => {}
            }
        }
        Some(Loss {
            name: name.clone(),
            is_severe: true,
            count: item.count,
            bytes: item.bytes,
            last: Sighting { archive: full.path.clone(), time: full.start()?, ..Sighting::default() },
            since: first_without?.start(),
            is_reported: true,
            ..Loss::default()
        })
    };
    let mut losses = directories().filter(|(_, item)| item.amount() * 2 >= all_files).filter_map(loss_of);
    losses.find(|loss| !choices.accepts(loss))
}
