//! Parses the value of `--since`.

use veritar_verify::TimeRange;

use crate::cli::args::times;

/// The value of `--since`.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Since {
    pub(super) range: TimeRange,
    /// Whether the value is `now`, which says that the directory is a copy of the archive.
    pub(super) is_now: bool,
}

pub(super) fn parse(typed: &str) -> Result<Since, String> {
    Ok(Since { range: times::range(typed)?, is_now: typed == "now" })
}
