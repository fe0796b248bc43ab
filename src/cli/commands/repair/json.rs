//! Builds and writes the report of `veritar repair --format json`.

use std::io::{self, Write};
use std::path::Path;

use veritar_core::{Condition, Finding};
use veritar_envelope::Undone;
use veritar_report::write_json_pretty;
use veritar_verify::document::{
    self, MemberCondition, RepairGap, RepairMethod, RepairReport, RepairedMember, TextOrBytes, Tool,
};
use veritar_verify::{RecoveredMember, RepairChange};

use super::result::{Ending, Finished, gaps, members};

pub(super) fn write(out: &mut dyn Write, finished: &Finished<'_>) -> io::Result<()> {
    write_json_pretty(out, &report(finished))?;
    out.write_all(b"\n")?;
    out.flush()
}

fn report(finished: &Finished<'_>) -> RepairReport {
    let mut report = RepairReport {
        schema: 1,
        tool: Tool::default(),
        status: finished.status(),
        summary: finished.summary(),
        source: finished.args.archive.name(),
        output: None,
        method: None,
        member_list: None,
        damage: findings(&finished.damage),
        errors: Vec::new(),
        notes: finished.notes.clone(),
        members: Vec::new(),
        gaps: Vec::new(),
        missing: Vec::new(),
    };
    if let Ending::Limited(limit) = &finished.ending
        && !finished.damage.contains(limit)
    {
        report.damage.push(limit.into());
    }
    let Ending::Written(written) = &finished.ending else { return report };

    let name = |path: &Path| path.to_string_lossy().into_owned();
    report.output = Some(name(&finished.args.to));
    report.errors = findings(&written.outcome.findings);
    report.method = Some(match written.change {
        RepairChange::Blocks(_) => RepairMethod::Par2,
        RepairChange::Start(_) => RepairMethod::Receipt,
        RepairChange::Undone(..) => RepairMethod::Undo,
        RepairChange::Bit(..) => RepairMethod::FlippedBit,
        RepairChange::Members(_) => RepairMethod::NewArchive,
    });
    if let Some(new) = written.new_archive() {
        let path_of = |member: Option<&RecoveredMember>| member.map(|member| text(&member.path));
        report.member_list = Some(name(&finished.args.member_list()));
        report.notes.extend(new.undone.iter().map(Undone::description));
        report.members = members(new).map(member).collect();
        report.gaps = gaps(new).map(|[last, next]| RepairGap { after: path_of(last), before: path_of(next) }).collect();
        report.missing = new.missing.iter().map(|path| text(path)).collect();
    }
    report
}

fn member(member: &RecoveredMember) -> RepairedMember {
    RepairedMember {
        path: text(&member.path),
        original_path: member.original_path.as_deref().map(text),
        kind: member.kind.as_str().to_owned(),
        condition: match member.condition {
            Condition::Proved => MemberCondition::Proved,
            Condition::Unproved => MemberCondition::Unproved,
            Condition::Suspect | Condition::Damaged => MemberCondition::Damaged,
        },
        suspect: member.condition == Condition::Suspect,
        lost_bytes: member.lost_bytes,
    }
}

fn findings(findings: &[Finding]) -> Vec<document::Finding> {
    findings.iter().map(Into::into).collect()
}

fn text(bytes: &[u8]) -> TextOrBytes<'static> {
    TextOrBytes::of(bytes).into_owned()
}
