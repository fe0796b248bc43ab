//! Derives from the record of an archive which part of a cluster it backs up, and when it was taken.
//!
//! A *record* is the JSON report on a verified archive. A *rule set* recognises the backups of one product, such as
//! Swarm.

use jiff::Timestamp;
use veritar_core::code::{self, Severity};

use super::PartKind;
use crate::document::{ArchiveRecord, Finding, Overall};
use crate::{BackupTime, TimeSource, date_in};

/// Conclusions that an audit draws from the report on an archive.
pub trait AuditedArchive {
    /// Returns the part of a cluster that the archive backs up. For a damaged archive, the receipt or file name
    /// decides.
    fn part(&self) -> Option<PartKind>;

    /// Returns whether an error, such as a failure to read or decrypt the archive, leaves its part unknown. Such an
    /// archive might be a backup of any of the parts. A readable file that merely matches no rule set does not count.
    fn is_unidentified(&self) -> bool;

    /// Returns whether the archive is inconclusive only because no rules match it, and would pass with
    /// `--allow-unknown`.
    fn lacks_only_rules(&self) -> bool;

    /// Whether its [condition](ArchiveRecord::condition) is good, apart from a lack of rules.
    fn is_intact(&self) -> bool;

    /// Whether it is intact, apart from a missing signature. It then shows what later backups have lost.
    fn is_comparable(&self) -> bool;

    /// Returns the time of the backup from the first source that has one: the archive's content, its receipt, its file
    /// name or, for a Swarm, its newest member.
    fn stated_time(&self) -> Option<BackupTime>;

    /// Returns the stated time or, failing that, the modification time of the file, which copying may have changed.
    fn taken(&self) -> Option<Timestamp>;
}

/// Whether a finding only says that nothing shows the backup to be complete. A series makes up for that.
pub fn doubts_only_completeness(finding: &Finding) -> bool {
    [code::RULES_NONE.id, code::SQL_NO_END.id].contains(&&*finding.code)
}

fn is_intact_by(record: &ArchiveRecord, is_defect: fn(&Finding) -> bool) -> bool {
    let mut defects = record.findings.iter().filter(|finding| is_defect(finding)).peekable();
    let lacks_only_rules = defects.peek().is_some() && defects.all(doubts_only_completeness);
    match record.verdict_by(is_defect) {
        Overall::Pass => true,
        Overall::Inconclusive => lacks_only_rules && irregular_end(record).is_none(),
        Overall::Fail | Overall::Error => false,
    }
}

impl AuditedArchive for ArchiveRecord {
    fn part(&self) -> Option<PartKind> {
        if let Some(part) = self.rules.iter().find_map(|rules| PartKind::of_product(&rules.product)) {
            return Some(part);
        }

        // An intact archive that no rule set recognises is not a backup of a part, whatever its name says.
        let is_damage = |finding: &Finding| finding.is_defect() && finding.code != code::RULES_NONE.id;
        let is_intact = self.error.is_none() && !self.findings.iter().any(is_damage);
        if is_intact {
            return None;
        }

        // A receipt names its product with a word that file names also use, such as `swarm` or `images`. That word is
        // therefore looked up like a file name. `of_product` would not recognise `images`.
        let from_receipt = self.receipt.as_ref().and_then(|receipt| PartKind::of_file_name(&receipt.product));
        from_receipt.or_else(|| PartKind::of_file_name(self.file_name()))
    }

    fn is_unidentified(&self) -> bool {
        // These errors only say that the file is something else, not that it is unreadable.
        let is_other_kind_of_file =
            |finding: &Finding| [code::RULES_NONE.id, code::SOURCE_OTHER_ARCHIVE.id].contains(&&*finding.code);
        let mut errors = self.findings.iter().filter(|finding| finding.severity == Severity::Error);
        let is_unreadable = self.error.is_some() || errors.any(|finding| !is_other_kind_of_file(finding));
        let is_unrecognised = self.part().is_none() && self.rules.is_empty();
        is_unrecognised && is_unreadable && self.verdict != Overall::Pass
    }

    fn is_intact(&self) -> bool {
        is_intact_by(self, Finding::is_defect)
    }

    fn is_comparable(&self) -> bool {
        is_intact_by(self, |finding| finding.is_defect() && !finding.doubts_only_origin())
    }

    fn lacks_only_rules(&self) -> bool {
        let mut errors = self.findings.iter().filter(|finding| finding.severity == Severity::Error).peekable();
        let has_no_other_error = errors.peek().is_some() && errors.all(doubts_only_completeness);
        self.verdict == Overall::Inconclusive && has_no_other_error && irregular_end(self).is_none()
    }

    fn stated_time(&self) -> Option<BackupTime> {
        let exact = |time| BackupTime::at(time, TimeSource::Stated);
        if let Some(time) = self.made {
            return Some(exact(time));
        }
        if let Some(receipt) = &self.receipt {
            return Some(exact(receipt.created));
        }
        let newest_member = if self.part() == Some(PartKind::Swarm) { self.newest_member } else { None };
        self.time_in_path.or_else(|| date_in(self.file_name())).or(newest_member.map(exact))
    }

    fn taken(&self) -> Option<Timestamp> {
        self.stated_time().map(|time| time.start).or(self.modified)
    }
}

/// Returns the finding that an archive lacks its end marker or has data after it, unless the user has accepted that.
/// The archive may be truncated after a member.
pub fn irregular_end(record: &ArchiveRecord) -> Option<&Finding> {
    if record
        .findings
        .iter()
        .any(|finding| finding.code == code::RULE_TAR_POLICY.id && finding.severity < Severity::Error)
    {
        return None;
    }
    let codes = [code::TAR_END_MISSING.id, code::TAR_TRAILING.id, code::CPIO_TRAILING.id];
    record.findings.iter().find(|finding| finding.severity > Severity::Info && codes.contains(&&*finding.code))
}
