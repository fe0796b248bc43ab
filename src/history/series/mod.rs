//! Sorts files into series, and dates them.
//!
//! ```text
//! path ──► fields ──► same words ──► dating ──► sources ──► ordering, naming
//! ```
//! Files are grouped by how their fields behave over time, so a name needs no known format. Receipts and the user's
//! tables and rules take precedence.
//!
//! | files | series |
//! |---|---|
//! | `shop-2026-12-01.tar.gz`, `shop-2026-12-02.tar.zst` | one |
//! | `2026-12-01/db.sql.gz`, `2026-12-02/db.sql.gz` | one |
//! | `shop.tar`, `shop.tar.1`, `shop.tar.2` | one, and `shop.tar` is the newest |
//! | `web1-2026-12-01.tar`, `web2-2026-12-01.tar` | two, because both numbers return every night |
//! | `backup-17.tar`, `backup-18.tar` | one, because the name has only generic words |
//! | `vm-101.tar`, `vm-102.tar`, `vm-103.tar` | three, unless their times look like successive runs of one job |
//! | An hour or a counter follows the date. | one, unless two values are in regular use at the same time |

mod age_limit;
mod dating;
mod draft_patterns;
mod draft_schedule;
mod grouping;
mod input;
mod naming;
mod ordering;
mod pattern;
mod pauses;
mod random_words;
mod reading;
mod spelling;
mod rhythm;
mod schedule;
mod sources;
mod strays;
mod table;
mod tables;
mod time;
mod weekdays;

pub use age_limit::{AgeLimit, AgeOrigin};
pub use draft_patterns::{literal_pattern, propose_patterns};
pub use grouping::{BackupSeries, words_of};
pub use input::{BackupFile, GroupRule, Grouping, final_path, intended_path, name_before_rejection};
pub use naming::{short_name, split_suffix};
pub use ordering::{DatedBackup, rotation};
pub use pattern::FilePattern;
pub use schedule::Schedule;
pub use spelling::{directory_words, identifying_words};
pub use strays::{Strays, strays};
pub use table::{MaxAge, SeriesTable};
pub use tables::SeriesTables;
pub use time::date_in;
pub use weekdays::Weekdays;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::TimeSource;
    use crate::document::{Receipt, ReceiptSummary};

    fn series(files: &[BackupFile<'_>]) -> Vec<BackupSeries> {
        Grouping::default().series(files, "2027-01-02T00:00:00Z".parse().unwrap())
    }

    #[test]
    fn archives_of_different_nights_are_one_series() {
        for (one, other, is_same) in [
            ("swarm-2026-12-20.tar.gz", "swarm-2026-12-21_0315.tar.gz", true),
            ("ucp-3.4.5-node1-1631549510+0200.tar", "ucp-3.4.6-node1-1631549999+0200.tar", true),
            ("shop_20261220.dump", "shop_20261221.dump", true),
            ("shop_Mon.dump", "shop_Tue.dump", true),
            ("shop-Sun-20.12.2026.tar", "shop-Mon-21.12.2026.tar", true),
            ("shop-30-Nov-2026.tar", "shop-01-Dec-2026.tar", true),
            ("shop-2026-12-20_03.15.00.tar", "shop-2026-12-21_04.15.10.tar", true),
            ("shop-2026-11.tar", "shop-2026-12.tar", true),
            ("backup.tar.1", "backup.tar.22", true),
            ("shop.sql.gz.1", "shop.sql.gz.2", true),
            ("shop-daily-1.tar", "shop-daily-2.tar", true),
            ("shop-daily-2026-11-30.tar", "shop-daily-2026-12-01.tar", true),
            ("shop-weekly-20261129.tar", "shop-daily-20261201.tar", true),
            ("node1.tar", "node2.tar", false),
            ("node-1-2026-12-20.tar", "node-2-2026-12-21.tar", false),
            ("swarm-2026-12-20.tar", "ucp-2026-12-20.tar", false),
            ("10.0.0.1-2026-12-20.tar", "10.0.0.2-2026-12-20.tar", false),
            ("10.0.0.5-2026-12-20.tar", "10.0.1.5-2026-12-20.tar", false),
            ("2026-12-20-10.10.10.5.tar", "2026-12-20-10.20.30.5.tar", false),
            ("shop-2026-12-20.tar.gz", "shop-2026-12-21.tar.zst", true),
            ("2026-12-20/shop.tar", "2026-12-21/shop.tar", true),
            ("2026/12/31/shop.tar", "2027/01/01/shop.tar", true),
            ("2026/shop-2026-12-31.tar", "2027/shop-2027-01-01.tar", true),
            ("daily.0/shop.tar", "daily.6/shop.tar", true),
            ("web-1/shop-2026-12-20.tar", "web-2/shop-2026-12-21.tar", false),
            ("10.0.0.5/shop.tar", "10.0.1.5/shop.tar", false),
            ("customers/1/shop.tar", "customers/2/shop.tar", false),
            ("10001234/shop.tar", "10001235/shop.tar", false),
            ("vm-101-2026-12-20/disk.tar", "vm-101-2026-12-21/disk.tar", true),
            ("1795143600_2026_11_20_17.1.0_gitlab_backup.tar", "1797908400_2026_12_22_17.10.1_gitlab_backup.tar", true),
            ("shop-2026-12-20.tar", "shop.tar", false),
            ("shop-2026-12-20.tgz", "shop-2026-12-21.bak", false),
            ("shop-2026-12-20.tgz", "shop-2026-12-21.gpg", false),
            ("april/home-2026-12-20.tar", "jan/home-2026-12-21.tar", false),
            ("3f9a01c2b71e-2026-12-10.tar", "0c44e8a955d0-2026-12-21.tar", false),
            ("blog-2026-12-20-3f9a01c2b71e.tar", "blog-2026-12-21-0c44e8a955d0.tar", true),
            ("berlin/shop.tar", "paris/shop.tar", false),
            // Numbers that are no dates are those of machines, customers and ports.
            ("vm-101.tar", "vm-102.tar", false),
            ("10.0.0.5.tar", "10.0.0.6.tar", false),
            ("customer-20001.tar", "customer-20002.tar", false),
            ("db.5432", "db.5433", false),
            ("web_2.tar", "web_3.tar", false),
        ] {
            let files = [one, other].map(|path| BackupFile { path, ..BackupFile::default() });
            assert_eq!(series(&files).len() == 1, is_same, "{one} {other}");
        }
    }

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
            let time = date_in(name).unwrap();
            assert_eq!([time.start, time.end].map(|time| time.to_string()), [earliest, latest], "{name}");
            assert_eq!(time.source == TimeSource::Stated, name.contains('+'), "{name}");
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

    #[test]
    fn receipts_name_the_series() {
        let backups = [
            ("b/images-2026-12-01.tar", Some("one")),
            ("b/images-2026-12-02.tar", Some("other")),
            ("b/swarm-2026-12-03.tar.gz", Some("swarm")),
            ("b/swarm-2026-12-04.tar", None),
            ("b/images-2026-12-05.tar", None),
            ("c/images-2026-12-05.tar", None),
            ("b/vm-1.tar", Some("vm")),
            ("b/vm-2.tar", Some("vm")),
            ("b/vm-3.tar", None),
        ];
        let expected = ["one", "other", "swarm", "swarm", "b/images-#", "c/images-#", "vm", "vm", "b/vm-3"];
        let receipt = |family: &str| {
            let mut receipt = Receipt::default();
            receipt.family = family.to_owned();
            ReceiptSummary::from(receipt)
        };
        let receipts = backups.map(|(_, series)| series.map(receipt));
        let files: Vec<_> = backups
            .iter()
            .zip(&receipts)
            .map(|((path, _), receipt)| BackupFile { path, receipt: receipt.as_ref(), ..BackupFile::default() })
            .collect();
        for series in series(&files) {
            assert!(series.backups.iter().all(|backup| expected[backup.index] == series.key), "{series:?}");
        }
    }
}
