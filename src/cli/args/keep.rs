//! Defines the `--keep` options of the retention policy, which the commands `backup` and `prune` share.

use clap::Args as ClapArgs;
use veritar_backup::Retention;

/// The heading of these options in the help.
pub(crate) const KEEP_HEADING: &str = "Archives of this series that stay (without these options, all do)";

/// Rules for the archives that stay after a successful backup. Each protects archives; those that no rule names are
/// deleted.
#[derive(Debug, ClapArgs)]
pub(crate) struct KeepArgs {
    /// Keep the newest N archives
    #[arg(long, help_heading = KEEP_HEADING, value_name = "N", visible_alias = "keep", value_parser = clap::value_parser!(u32).range(1..))]
    keep_last: Option<u32>,
    /// Keep the newest archive of each day, for the last N days that have one
    #[arg(long, help_heading = KEEP_HEADING, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    keep_daily: Option<u32>,
    /// Keep the newest archive of each week, for the last N weeks that have one
    #[arg(long, help_heading = KEEP_HEADING, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    keep_weekly: Option<u32>,
    /// Keep the newest archive of each month, for the last N months that have one
    #[arg(long, help_heading = KEEP_HEADING, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    keep_monthly: Option<u32>,
    /// Keep the newest archive of each year, for the last N years that have one
    #[arg(long, help_heading = KEEP_HEADING, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    keep_yearly: Option<u32>,
    /// Keep archives that are less than DAYS older than the newest one
    #[arg(long, help_heading = KEEP_HEADING, value_name = "DAYS", visible_alias = "keep-days", value_parser = clap::value_parser!(u32).range(1..=36500))]
    keep_within: Option<u32>,
}

impl KeepArgs {
    pub(crate) fn retention(&self) -> Retention {
        Retention {
            last: self.keep_last.unwrap_or_default(),
            daily: self.keep_daily.unwrap_or_default(),
            weekly: self.keep_weekly.unwrap_or_default(),
            monthly: self.keep_monthly.unwrap_or_default(),
            yearly: self.keep_yearly.unwrap_or_default(),
            within_days: self.keep_within.unwrap_or_default(),
        }
    }
}
