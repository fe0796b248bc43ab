//! Defines the `--keep` options of the retention policy, which the commands `backup` and `prune` share.

use clap::Args as ClapArgs;
use veritar_backup::Retention;
use veritar_core::{DurationKind, parse_duration};

use super::values::whole_seconds;

const DAY_SECONDS: u32 = 86_400;

/// The limit of `--keep-within`, which is about 100 years.
const MAX_WITHIN_DAYS: u32 = 36_500;

/// The heading of these options in the help.
pub(crate) const KEEP_HEADING: &str = "Retention policy";

/// The retention policy. An archive is deleted unless at least one option keeps it.
#[derive(Debug, ClapArgs)]
pub(crate) struct KeepArgs {
    /// Keep the newest N archives
    ///
    /// By default, veritar keeps all archives. If you give any --keep options, veritar keeps the archives that at least
    /// one of the options selects, and deletes the rest. The options apply separately to each series, which is the
    /// sequence of archives that one backup job writes.
    #[arg(long, help_heading = KEEP_HEADING, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    keep_last: Option<u32>,
    /// Keep one archive per day for N days
    ///
    /// veritar looks at the last N days that have an archive, and keeps the newest archive of each. Days are in UTC.
    #[arg(long, help_heading = KEEP_HEADING, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    keep_daily: Option<u32>,
    /// Keep one archive per week for N weeks
    ///
    /// veritar looks at the last N weeks that have an archive, and keeps the newest archive of each.
    #[arg(long, help_heading = KEEP_HEADING, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    #[arg(hide_short_help = true)]
    keep_weekly: Option<u32>,
    /// Keep one archive per month for N months
    ///
    /// veritar looks at the last N months that have an archive, and keeps the newest archive of each.
    #[arg(long, help_heading = KEEP_HEADING, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    #[arg(hide_short_help = true)]
    keep_monthly: Option<u32>,
    /// Keep one archive per year for N years
    ///
    /// veritar looks at the last N years that have an archive, and keeps the newest archive of each.
    #[arg(long, help_heading = KEEP_HEADING, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    #[arg(hide_short_help = true)]
    keep_yearly: Option<u32>,
    /// Keep archives younger than this, such as 7d
    ///
    /// veritar measures the age back from the newest archive of the series, not from the current time. Archives
    /// therefore do not expire while no backups are made. The units are s, min, h, d and w, as in 36h or 4w. A
    /// number without a unit means days.
    #[arg(long, help_heading = KEEP_HEADING, value_name = "DURATION", value_parser = within_seconds)]
    keep_within: Option<u32>,
}

impl KeepArgs {
    pub(crate) fn retention(&self) -> Retention {
        let within = self.keep_within.unwrap_or_default();
        Retention {
            last: self.keep_last.unwrap_or_default(),
            daily: self.keep_daily.unwrap_or_default(),
            weekly: self.keep_weekly.unwrap_or_default(),
            monthly: self.keep_monthly.unwrap_or_default(),
            yearly: self.keep_yearly.unwrap_or_default(),
            within_days: within / DAY_SECONDS,
            within_seconds: within % DAY_SECONDS,
        }
    }
}

/// Parses the value of `--keep-within`, and rounds it up to whole seconds. A number without a unit means days.
fn within_seconds(text: &str) -> Result<u32, String> {
    let duration = parse_duration(text, DurationKind::Retention).map_err(|error| error.to_string())?;
    match whole_seconds(duration) {
        Some(seconds) if seconds <= MAX_WITHIN_DAYS * DAY_SECONDS => Ok(seconds),
        _ => Err(format!("the duration must not exceed {MAX_WITHIN_DAYS} days")),
    }
}
