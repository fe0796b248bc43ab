//! Parses the value of `--since`.

use veritar_verify::TimeRange;

use crate::cli::args::time_range;

/// The value of `--since`.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Since {
    pub(super) range: TimeRange,
    /// Whether the value is `now`, which says that the directory is a copy of the archive.
    pub(super) is_now: bool,
}

pub(super) fn parse(typed: &str) -> Result<Since, &'static str> {
    time_range::parse(typed, &time_range::local_zone())
        .map(|range| Since { range, is_now: typed == "now" })
        .ok_or("give a time such as 2026-03-01T02:00:00Z or '2026-03-01 03:00', a date, @SECONDS, or `now`")
}
