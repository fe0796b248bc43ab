//! Describes salvaged members in text and in JSON, for `veritar repair` and `veritar extract --salvage`.

use veritar_core::{Condition, Finding, code, counted, escaped, escaped_message};
use veritar_history::document::{self, TextOrBytes};
use veritar_verify::document::{MemberCondition, RepairGap, RepairMethod, RepairedMember};
use veritar_verify::{NewArchive, RecoveredMember, RepairChange};

use super::rows::TextReport;

/// Formats a finding as one sentence, with its code and its place.
pub(crate) fn described(finding: &Finding) -> String {
    let member = finding.location.entry.as_ref().map_or_else(String::new, |path| format!(" in {}", escaped(path)));
    let offset = finding.location.offset.map_or_else(String::new, |offset| format!(" at byte {offset}"));
    format!("{}{member}{offset}: {}", finding.code.id, escaped_message(&finding.message))
}

/// Whether a checksum of the compressed data failed, and nothing shows which member is affected.
fn has_unlocated_damage(damage: &[Finding], new: &NewArchive) -> bool {
    let is_mismatch = |finding: &Finding| [&code::GZIP_CHECKSUM, &code::COMPRESSED_CHECKSUM].contains(&finding.code);
    let is_located =
        new.recovered_members().any(|member| matches!(member.condition, Condition::Damaged | Condition::Suspect));
    damage.iter().any(is_mismatch) && new.undone.is_empty() && !is_located
}

/// Adds the number of files in each condition, the damaged files, and the places where members may be missing.
pub(crate) fn add_members(text: &mut TextReport, new: &NewArchive, damage: &[Finding]) {
    let unproved = if has_unlocated_damage(damage, new) {
        "the checksum failed, so at least one is almost certainly wrong; veritar cannot tell which"
    } else {
        "full length and no sign of damage, but no checksum confirms the content"
    };
    let files =
        |wanted: Condition| new.recovered_members().filter(move |file| file.kind.is_file() && file.condition == wanted);
    let rows = [
        (Condition::Proved, "confirmed by a checksum, or empty"),
        (Condition::Unproved, unproved),
        (Condition::Damaged, "bytes are lost or wrong"),
        (Condition::Suspect, "probably wrong, because the content depends on damaged bytes or is next to them"),
    ];
    for (condition, meaning) in rows {
        let number = files(condition).count();
        if number > 0 {
            text.row(condition.as_str(), format_args!("{}: {meaning}", counted(number, "file")));
        }
        if matches!(condition, Condition::Damaged | Condition::Suspect) {
            text.paths("", files(condition).map(name_and_loss));
        }
    }

    let others = new.recovered_members().filter(|member| !member.kind.is_file()).count();
    if others > 0 {
        text.row("other", format_args!("{} without content, such as directories and links", counted(others, "member")));
    }

    let renamed: Vec<_> = new.recovered_members().filter(|member| member.original_path.is_some()).collect();
    if !renamed.is_empty() {
        text.row("renamed", format_args!("{}: a better copy has the original name", counted(renamed.len(), "member")));
        text.paths("", renamed.iter().map(|member| escaped(&member.path).to_string()));
    }
    text.paths("missing", new.missing.iter().map(|path| escaped(path).to_string()));
    text.rows("gaps", new.gaps().map(describe_gap));
}

fn name_and_loss(member: &RecoveredMember) -> String {
    match member.lost_bytes {
        0 => escaped(&member.path).to_string(),
        bytes => format!("{} ({bytes} bytes shorter)", escaped(&member.path)),
    }
}

fn describe_gap(neighbours: [Option<&RecoveredMember>; 2]) -> String {
    match neighbours.map(|member| member.map(|member| escaped(&member.path))) {
        [Some(last), Some(next)] => format!("members may be missing between {last} and {next}"),
        [Some(last), None] => format!("members may be missing at the end, after {last}"),
        [None, _] => "members may be missing at the start".to_owned(),
    }
}

pub(crate) fn method(change: &RepairChange) -> RepairMethod {
    match change {
        RepairChange::Blocks(_) => RepairMethod::Par2,
        RepairChange::Start(_) => RepairMethod::Receipt,
        RepairChange::Undone(..) => RepairMethod::Undo,
        RepairChange::Bit(..) => RepairMethod::FlippedBit,
        RepairChange::Members(_) => RepairMethod::NewArchive,
    }
}

pub(crate) fn member_records(new: &NewArchive) -> Vec<RepairedMember> {
    new.recovered_members().map(member).collect()
}

pub(crate) fn gap_records(new: &NewArchive) -> Vec<RepairGap> {
    let path_of = |member: Option<&RecoveredMember>| member.map(|member| text(&member.path));
    new.gaps().map(|[last, next]| RepairGap { after: path_of(last), before: path_of(next) }).collect()
}

pub(crate) fn missing_paths(new: &NewArchive) -> Vec<TextOrBytes<'static>> {
    new.missing.iter().map(|path| text(path)).collect()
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

pub(crate) fn finding_records(findings: &[Finding]) -> Vec<document::Finding> {
    findings.iter().map(Into::into).collect()
}

fn text(bytes: &[u8]) -> TextOrBytes<'static> {
    TextOrBytes::of(bytes).into_owned()
}
