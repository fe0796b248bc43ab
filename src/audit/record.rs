//! Derives from the record of an archive which part of a cluster it backs up, and when it was taken.
//!
//! A *record* is the JSON report on a verified archive. A *rule set* recognises the backups of one product, such as
//! Swarm.

use std::sync::LazyLock;

use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};
use regex::Regex;
use veritar_core::code::{self, Severity};
use veritar_history::document::{ArchiveRecord, Finding, Overall};

use crate::assessment::PartKind;

/// A time that is known to the second, the minute or the day.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StatedTime {
    /// The first second that the stated time can mean.
    pub earliest: Timestamp,
    /// The last second that the stated time can mean.
    pub latest: Timestamp,
    /// Whether the time zone is known. A date in a file name has none.
    pub has_zone: bool,
}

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

    /// Returns the time of the backup from the first source that has one: the archive's content, its receipt, its file
    /// name or, for a Swarm, its newest member.
    fn stated_time(&self) -> Option<StatedTime>;

    /// Returns the stated time or, failing that, the modification time of the file, which copying may have changed.
    fn taken(&self) -> Option<Timestamp>;
}

impl AuditedArchive for ArchiveRecord {
    fn part(&self) -> Option<PartKind> {
        if let Some(part) = self.rules.iter().find_map(|rules| PartKind::of_product(&rules.product)) {
            return Some(part);
        }

        // An intact archive that no rule set recognises is not a backup of a part, whatever its name says.
        let is_damage = |finding: &Finding| finding.severity == Severity::Error && finding.code != code::RULES_NONE.id;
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

    fn lacks_only_rules(&self) -> bool {
        let mut errors = self.findings.iter().filter(|finding| finding.severity == Severity::Error).peekable();
        let has_no_other_error = errors.peek().is_some() && errors.all(|finding| finding.code == code::RULES_NONE.id);
        self.verdict == Overall::Inconclusive && has_no_other_error && irregular_end(self).is_none()
    }

    fn stated_time(&self) -> Option<StatedTime> {
        let exact = |time| StatedTime { earliest: time, latest: time, has_zone: true };
        if let Some(time) = self.made {
            return Some(exact(time));
        }
        if let Some(receipt) = &self.receipt {
            return Some(exact(receipt.created));
        }
        if let Some(time) = date_in(self.file_name()) {
            return Some(time);
        }
        if self.part() == Some(PartKind::Swarm) { self.newest_member.map(exact) } else { None }
    }

    fn taken(&self) -> Option<Timestamp> {
        self.stated_time().map(|time| time.earliest).or(self.modified)
    }
}

/// Returns the finding that an archive lacks its end marker or has data after it. That is only a warning until a rule
/// set applies, but the archive may be truncated after a member.
pub(crate) fn irregular_end(record: &ArchiveRecord) -> Option<&Finding> {
    let codes = [code::TAR_END_MISSING.id, code::TAR_TRAILING.id, code::CPIO_TRAILING.id];
    record.findings.iter().find(|finding| finding.severity > Severity::Info && codes.contains(&&*finding.code))
}

/// Returns the earliest time that the date in a file name can mean.
pub fn time_in_name(name: &str) -> Option<Timestamp> {
    date_in(name).map(|time| time.earliest)
}

/// Parses the time in a file name. It is either seconds since 1970, or a date such as `2026-12-21` or `20261221` with
/// an optional time such as `T0315` or `_03-15-00`. A date is interpreted as UTC.
///
/// Ten digits inside a hexadecimal word may be part of an ID, as in `1234567890ab`, or a time, as in `db1631549510`.
/// The two cases cannot be told apart, so such digits are used only if the name states no other time.
pub fn date_in(name: &str) -> Option<StatedTime> {
    let words = name.split(|letter: char| !letter.is_ascii_alphanumeric());
    let epoch_outside_ids = words.filter(|word| !is_hexadecimal_id(word)).find_map(epoch_in);
    epoch_outside_ids.or_else(|| calendar_date_in(name)).or_else(|| epoch_in(name))
}

/// Returns whether `word` consists of hexadecimal digits, and at least one of them is a letter.
fn is_hexadecimal_id(word: &str) -> bool {
    word.bytes().all(|byte| byte.is_ascii_hexdigit()) && word.bytes().any(|byte| byte.is_ascii_alphabetic())
}

/// Parses the first run of exactly ten digits that starts with 1 as seconds since 1970.
fn epoch_in(text: &str) -> Option<StatedTime> {
    static EPOCH: LazyLock<Option<Regex>> = LazyLock::new(|| Regex::new(r"(?:^|[^0-9])(1[0-9]{9})(?:[^0-9]|$)").ok());
    let found = EPOCH.as_ref()?.captures(text)?;
    let time = Timestamp::from_second(found.get(1)?.as_str().parse().ok()?).ok()?;
    Some(StatedTime { earliest: time, latest: time, has_zone: true })
}

/// Parses the first date in `name`, with the time of day if one follows.
fn calendar_date_in(name: &str) -> Option<StatedTime> {
    static DATE: LazyLock<Option<Regex>> = LazyLock::new(|| {
        let pattern = r"(?x) (?:^|[^0-9]) (20[0-9]{2}) (?: [_-](0[1-9]|1[0-2])[_-]([0-3][0-9]) | (0[1-9]|1[0-2])([0-3][0-9]) )
            (?: [T_.-]? ([01][0-9]|2[0-3]) [:_.-]? ([0-5][0-9]) (?: [:_.-]? ([0-5][0-9]) )? )? (?:[^0-9]|$)";
        Regex::new(pattern).ok()
    });

    let found = DATE.as_ref()?.captures(name)?;
    let number = |group| found.get(group).and_then(|digits| digits.as_str().parse::<i8>().ok()).unwrap_or_default();
    let year = found.get(1)?.as_str().parse().ok()?;
    // Month and day are in groups 2 and 3 for `2026-12-21`, and in groups 4 and 5 for `20261221`. `number` returns 0
    // for a group that did not match, so each sum picks the one that did. Groups 6 to 8 are hour, minute and second.
    let month = number(2) + number(4);
    let day = number(3) + number(5);
    let time = jiff::civil::DateTime::new(year, month, day, number(6), number(7), number(8), 0).ok()?;
    let earliest = time.to_zoned_datetime(TimeZone::UTC).ok()?.timestamp();

    // A date alone covers a whole day, and a time without seconds covers a whole minute.
    let unknown_seconds = match (found.get(6), found.get(8)) {
        (None, _) => 86_399,
        (Some(_), None) => 59,
        (Some(_), Some(_)) => 0,
    };
    Some(StatedTime { earliest, latest: earliest + SignedDuration::from_secs(unknown_seconds), has_zone: false })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_are_found_in_file_names() {
        for (name, earliest, latest) in [
            ("ucp-2026-12-21.tar", "2026-12-21T00:00:00Z", "2026-12-21T23:59:59Z"),
            ("swarm_20261221T031500.tar.gz", "2026-12-21T03:15:00Z", "2026-12-21T03:15:00Z"),
            ("prod-dtr-2.9.4-2026-12-21_03-15.tgz", "2026-12-21T03:15:00Z", "2026-12-21T03:15:59Z"),
            ("swarm-20.10.24-manager1-1631549510+0200.tar", "2021-09-13T16:11:50Z", "2021-09-13T16:11:50Z"),
            ("dtr-1234567890ab-2026-12-21.tar", "2026-12-21T00:00:00Z", "2026-12-21T23:59:59Z"),
            ("dtr-2026-12-21-a1234567890b.tar", "2026-12-21T00:00:00Z", "2026-12-21T23:59:59Z"),
            ("dtr-ab1234567890-1631549510+0200.tar", "2021-09-13T16:11:50Z", "2021-09-13T16:11:50Z"),
            ("db1631549510+0200.tar", "2021-09-13T16:11:50Z", "2021-09-13T16:11:50Z"),
            ("backup20261221.tar", "2026-12-21T00:00:00Z", "2026-12-21T23:59:59Z"),
            ("shop_2026_12_21.tar", "2026-12-21T00:00:00Z", "2026-12-21T23:59:59Z"),
            ("2026-12-21-ucp.tar", "2026-12-21T00:00:00Z", "2026-12-21T23:59:59Z"),
        ] {
            let has_zone = name.contains('+');
            let expected =
                StatedTime { earliest: earliest.parse().unwrap(), latest: latest.parse().unwrap(), has_zone };
            assert_eq!(date_in(name), Some(expected), "{name}");
        }
        for name in [
            "swarm.tar",
            "ucp-3.4.5.tar",
            "a-2026-13-40.tar",
            "images-1a2b3c4d5e6f.tar",
            "x-202612210.tar",
            "dtr-20-11-2026-1130.tar",
        ] {
            assert_eq!(date_in(name), None, "{name}");
        }
    }
}
