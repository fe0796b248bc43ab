//! No command exits with 0 for an archive of the damage matrix in which veritar sees damage.

use support::shell::Shell;
use support::{by_tier, options, passphrase, whole};
use veritar_core::code::{OnError, Severity};
use veritar_core::{Area, Finding, FindingKind};
use veritar_verify::{Archive, Outcome, Verdict, verify};

use super::matrix;

fn verified(bytes: &[u8]) -> Outcome {
    verify(Archive::from_source("archive", whole(bytes)), &options(1), &mut matrix::all_secrets()).unwrap()
}

fn shows_damage(finding: &Finding) -> bool {
    finding.severity > Severity::Info && finding.kind() == FindingKind::Damaged
}

#[test]
fn no_archive_passes_with_a_finding_of_damage() {
    for (damaged, _) in matrix::damaged_archives() {
        let outcome = verified(&damaged.bytes);
        let damage = outcome.findings.iter().find(|finding| shows_damage(finding));
        assert!(
            outcome.verdict != Verdict::Pass || damage.is_none(),
            "{} / {}: {damage:?}",
            damaged.row,
            damaged.column
        );
    }
}

#[test]
fn no_reader_passes_what_may_differ() {
    let shell = Shell::new("");
    let input = format!("archive --passphrase-file {} --secret-key {}", passphrase(), matrix::IDENTITY_FILE);
    let mut compared = 0;
    for (damaged, _) in matrix::damaged_archives().into_iter().step_by(by_tier(7, 1)) {
        // The rules of a product also find changes to the content, but these commands apply none.
        let is_about_container = |finding: &Finding| {
            let area = Area::of(finding.code);
            let is_error = finding.severity == Severity::Error && finding.code.on_error == OnError::Fail;
            (area.is_about_layer_or_container() && (is_error || shows_damage(finding))) || area == Area::Mangled
        };
        if !verified(&damaged.bytes).findings.iter().any(is_about_container) {
            continue;
        }
        shell.write("archive", &damaged.bytes);
        // Only an extraction looks into the members. To the other commands, the container of this row is intact.
        let is_inner_damage = damaged.row.contains("in a member that is an archive");
        let commands = if is_inner_damage { &["extract --to out"][..] } else { &["list", "cat", "extract --to out"] };
        for command in commands {
            let (code, _, error) = shell.run(&format!("rm -rf out; veritar {command} {input} > /dev/null"));
            assert!(matches!(code, 1 | 3), "{command}: {} / {}: {code} {error}", damaged.row, damaged.column);
        }
        compared += 1;
    }
    // Without the programs that compress and encrypt, the matrix has hardly more than plain tars.
    let least_compared = if matrix::has_all_columns() { 10 } else { 5 };
    assert!(compared >= least_compared, "only {compared} archives");
}
