//! Derives the runs of a job from its receipts.

use std::collections::{BTreeMap, BTreeSet};

use veritar_core::{escaped_message, escaped_short};

use super::{ArchiveState, Base, Fault, Quantity, Run};
use crate::baseline::{Baseline, ItemChoices};
use crate::document::{LevelBasis, Receipt};
use crate::part::PartKind;

/// Returns a run for each receipt of a published backup. They are sorted oldest first, and each comes with the state of
/// its archive. `choices` has the acceptances that the receipts do not know yet.
pub fn runs_of_receipts(receipts: &[(&Receipt, ArchiveState)], choices: &ItemChoices) -> Vec<Run> {
    let positions: BTreeMap<&str, usize> =
        receipts.iter().enumerate().map(|(position, (receipt, _))| (receipt.archive.as_str(), position)).collect();

    let hidden_bases = hidden_bases(receipts);
    let accepted_drops: BTreeSet<_> = receipts.iter().filter_map(|(receipt, _)| receipt.accepted_shrinkage).collect();

    let mut runs = Vec::with_capacity(receipts.len());
    let mut last_baselines = BTreeMap::new();
    for (receipt, state) in receipts {
        // A backup that was not compared is assumed to lack what its predecessor did.
        let job = receipt.job.as_ref().map(|job| &job.id);
        last_baselines.extend(receipt.baseline.as_ref().map(|baseline| (job, baseline)));
        let baseline = last_baselines.get(&job).copied();
        let hidden_base = hidden_bases
            .get(receipt.archive.as_str())
            .filter(|_| receipt.chain.is_none() && receipt.level != Some(LevelBasis::Stated));
        let mut faults = faults_of(receipt, baseline, choices);
        faults.retain(|fault| match fault {
            Fault::Shrunk(_, drop) => {
                hidden_base.is_none() && drop.since.is_none_or(|since| !accepted_drops.contains(&since))
            }
            Fault::Lost(_) | Fault::Torn(_) | Fault::Found(..) => true,
        });
        runs.push(Run {
            name: escaped_short(receipt.archive.as_bytes()),
            made: Some(receipt.created..receipt.created),
            state: *state,
            base: hidden_base.map_or_else(|| base_of(receipt, &positions), |base| link(receipt, base, &positions)),
            faults,
        });
    }
    runs
}

/// Returns the base of each archive that a later increment lists as a link of its chain. An old receipt may not show
/// by itself that it is one.
fn hidden_bases<'r>(receipts: &[(&'r Receipt, ArchiveState)]) -> BTreeMap<&'r str, &'r str> {
    let chains = receipts.iter().filter_map(|(receipt, _)| receipt.chain.as_ref());
    let links = chains.flat_map(|chain| chain.builds_on.iter().zip(chain.builds_on.iter().skip(1)));
    links.map(|(base, link)| (link.as_str(), base.as_str())).collect()
}

fn base_of(receipt: &Receipt, positions: &BTreeMap<&str, usize>) -> Base {
    if !receipt.is_incremental() {
        return Base::None;
    }
    let Some(chain) = &receipt.chain else { return Base::Elsewhere };
    if let Some(gap) = chain.describe_gap() {
        return Base::Gap(gap);
    }
    chain.builds_on.last().map_or(Base::Elsewhere, |base| link(receipt, base, positions))
}

fn link(receipt: &Receipt, base: &str, positions: &BTreeMap<&str, usize>) -> Base {
    match positions.get(base) {
        Some(position) => Base::At(*position),
        None => {
            let [own, base] = [receipt.archive.as_str(), base].map(|name| escaped_short(name.as_bytes()));
            Base::Gap(format!("{own} needs {base}, which is missing"))
        }
    }
}

fn faults_of(receipt: &Receipt, baseline: Option<&Baseline>, choices: &ItemChoices) -> Vec<Fault> {
    let mut faults = Vec::new();
    if let Some(baseline) = baseline {
        let severe = baseline.losses.iter().filter(|loss| loss.is_fault() && !baseline.is_covered(loss, choices));
        faults.extend(severe.map(|loss| Fault::Lost(Box::new(loss.clone()))));
    }

    // Only an audit can tell collected garbage from lost images.
    let bytes = receipt.shrinkage().filter(|_| receipt.part() != Some(PartKind::Images));
    for (quantity, shrinkage) in [(Quantity::Bytes, bytes), (Quantity::EtcdKeys, receipt.key_shrinkage())] {
        let unaccepted =
            shrinkage.filter(|shrinkage| !shrinkage.since.is_some_and(|since| choices.accepts_backup(since)));
        faults.extend(unaccepted.map(|shrinkage| Fault::Shrunk(quantity, shrinkage)));
    }

    let torn = receipt.run_findings.iter().filter(|finding| finding.is_unaccepted_tear(choices));
    faults.extend(torn.map(|finding| Fault::Torn(escaped_message(finding.subject()))));

    let findings = receipt.archive_report().into_iter().flat_map(|report| &report.findings);
    for finding in findings.filter(|finding| finding.is_nonblocking_fault()) {
        faults.push(Fault::Found(finding.known_code(), escaped_message(&finding.summary())));
    }
    faults
}
