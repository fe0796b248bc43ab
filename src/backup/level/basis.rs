//! Decides whether a backup that shows no sign of being an increment is known to be full.
//!
//! A script can write an increment in any format, and nothing in such an archive says so. An archive therefore replaces
//! others only if the user has stated its level, or if its command or its content proves it.

use veritar_core::known::{Producer, capture, recorded, rule_set};
use veritar_history::cluster::PartKind;
use veritar_history::document::{ArchiveRecord, DatabaseKind, LevelBasis, Receipt};

use super::CommandLine;

/// Whether the content of a backup cannot be an increment: it is one dump of a known program, one database file, a
/// complete Git bundle, or a part of a cluster that has passed its rules. A tar of dumps may have only the new ones.
pub(crate) fn content_proves_full(receipt: &Receipt) -> bool {
    let Some(report) = receipt.archive_report() else { return false };
    let is_complete_bundle = report.rules.iter().any(|rules| rules.id == rule_set::GIT_BUNDLE)
        && report.captured(capture::PREREQUISITES) == Some(0);
    // The storage of a registry is a tree of files like any other.
    let is_part = receipt.part().is_some_and(|part| part != PartKind::Images);
    is_one_database(report) || is_complete_bundle || is_part
}

fn is_one_database(report: &ArchiveRecord) -> bool {
    let Some(itself) = report.all_databases().into_iter().find(|database| database.member.is_empty()) else {
        return false;
    };
    let is_sql = matches!(
        itself.kind,
        DatabaseKind::PostgresServer | DatabaseKind::PostgresSql | DatabaseKind::Mysql | DatabaseKind::SqliteSql
    );
    !is_sql || report.captured(capture::PROGRAM).is_some()
}

/// Returns the evidence in a complete receipt from before version 0.2.0, which does not record it.
pub(crate) fn basis_of_old_receipt(receipt: &Receipt) -> LevelBasis {
    // Such a version has recorded `series --full` under this name.
    if receipt.facts.contains_key(recorded::CONFIRMED) {
        return LevelBasis::Stated;
    }
    let is_decided_by_tar = receipt.chain.is_some() || receipt.archive_facts().listing.is_some();
    let is_proved_by_command = match &receipt.ran[..] {
        _ if !receipt.is_by(Producer::Command) => true,
        [] => true,
        [ran] => !receipt.facts.contains_key(recorded::PATH) && CommandLine::of_script(&ran.command).is_plain_tar(),
        _ => false,
    };
    let is_proved = is_decided_by_tar || is_proved_by_command || content_proves_full(receipt);
    if is_proved && receipt.possible_chain.is_none() { LevelBasis::Proved } else { LevelBasis::Unknown }
}
