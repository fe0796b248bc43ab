//! Builds and writes the report of `veritar repair --format json`.

use std::path::Path;

use veritar_core::path_text;
use veritar_envelope::Undone;
use veritar_history::document::Tool;
use veritar_verify::document::RepairReport;

use super::result::{Ending, Finished};
use crate::cli::reports::salvaged::{finding_records, gap_records, member_records, method, missing_paths};

pub(super) fn report(finished: &Finished<'_>) -> RepairReport {
    let mut report = RepairReport {
        schema: 1,
        tool: Tool::default(),
        status: finished.status(),
        summary: finished.summary(),
        source: finished.args.archive.name(),
        output: None,
        method: None,
        member_list: None,
        damage: finding_records(&finished.damage),
        errors: Vec::new(),
        notes: finished.notes.clone(),
        members: Vec::new(),
        gaps: Vec::new(),
        missing: Vec::new(),
    };
    if let Ending::Limited(limit) = &finished.ending
        && !finished.damage.contains(limit)
    {
        report.damage.push(limit.as_ref().into());
    }
    let Ending::Written(written) = &finished.ending else { return report };

    let name = |path: &Path| path_text(path);
    report.output = Some(name(&finished.args.to));
    report.errors = finding_records(&written.outcome.findings);
    report.method = Some(method(&written.change));
    if let Some(new) = written.new_archive() {
        report.member_list = Some(name(&finished.args.member_list()));
        report.notes.extend(new.undone.iter().map(Undone::description));
        report.members = member_records(new);
        report.gaps = gap_records(new);
        report.missing = missing_paths(new);
    }
    report
}
