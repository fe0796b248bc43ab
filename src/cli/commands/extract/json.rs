//! Builds and writes the report of `veritar extract --format json`.

use veritar_core::path_text;
use veritar_envelope::Undone;
use veritar_history::document::{Inventory, Tool};
use veritar_report::{ArchiveReport, archive_record};
use veritar_verify::MemberCounts;
use veritar_verify::document::{ExtractionReport, SalvageReport};

use super::ExtractArgs;
use super::result::Finished;
use crate::cli::reports::salvaged::{finding_records, gap_records, member_records, method, missing_paths};

pub(super) fn report(args: &ExtractArgs, finished: &Finished) -> ExtractionReport {
    // The layers of a temporary archive with salvaged members would say nothing about the damaged one.
    let original = if finished.new_archive().is_none() { finished.extraction.as_ref() } else { None };
    let outcomes = original.into_iter().flat_map(|extraction| extraction.outcomes());
    let records: Vec<_> =
        outcomes.map(|outcome| archive_record(&ArchiveReport::Outcome(Box::new(outcome.clone())), None)).collect();
    let has_salvaged = finished.repair.is_some() || !finished.damage.is_empty();

    ExtractionReport {
        schema: 1,
        tool: Tool::default(),
        status: finished.status(),
        source: args.archive.name(),
        target: path_text(&args.to),
        extracted: finished.extracted().map(inventory),
        error: finished.error.as_ref().map(|(_, message)| message.clone()),
        layers: records.iter().flat_map(|record| record.layers.clone()).collect(),
        compared: records.iter().flat_map(|record| record.compared.clone()).collect(),
        findings: finding_records(finished.findings()),
        salvage: has_salvaged.then(|| salvage(finished)),
    }
}

fn inventory(counts: MemberCounts) -> Inventory {
    let MemberCounts { files, directories, links, others, content_bytes, .. } = counts;
    Inventory { files, directories, links, others, content_bytes }
}

fn salvage(finished: &Finished) -> SalvageReport {
    let mut report = SalvageReport {
        damage: finding_records(&finished.damage),
        method: finished.repair.as_ref().map(|repair| method(&repair.change)),
        notes: finished.notes.clone(),
        ..SalvageReport::default()
    };
    let names = finished.repair.as_ref().and_then(|repair| repair.names.as_ref());
    if let Some(names) = names
        && finished.extracted().is_some()
    {
        report.member_list = Some(names.member_list.clone());
        report.damaged_directory.clone_from(&names.damaged_directory);
    }
    if let Some(new) = finished.new_archive() {
        report.notes.extend(new.undone.iter().map(Undone::description));
        report.members = member_records(new);
        report.gaps = gap_records(new);
        report.missing = missing_paths(new);
    }
    report
}
