//! Defines the options that select members by their modification time and size.

use clap::Args as ClapArgs;
use veritar_core::{Timestamp, parse_size};
use veritar_verify::MemberBounds;

use crate::cli::args::times;
use crate::cli::terminal::exit::CliError;

const HEADING: &str = "Time and size";

#[derive(Debug, ClapArgs)]
pub(super) struct BoundsArgs {
    /// Find members that were modified at this time or later
    ///
    /// Give a time such as 2026-03-01T02:00:00Z or '2026-03-01 03:00', a date, or an age such as 7d. A time without a
    /// zone is local time, and a date stands for the start of its day.
    #[arg(long, value_name = "TIME", value_parser = time, help_heading = HEADING, hide_short_help = true)]
    modified_since: Option<Timestamp>,
    /// Find members that were modified before this time
    ///
    /// TIME is written as for --modified-since.
    #[arg(long, value_name = "TIME", value_parser = time, help_heading = HEADING, hide_short_help = true)]
    modified_before: Option<Timestamp>,
    /// Find files of at least this size, such as 100M
    ///
    /// Give a number of bytes, optionally with K, M, G or T for a power of 1024, as in 1.5G or '82.9 KiB'.
    #[arg(long, value_name = "SIZE", value_parser = parse_size, help_heading = HEADING, hide_short_help = true)]
    min_size: Option<u64>,
    /// Find files of at most this size
    ///
    /// SIZE is written as for --min-size.
    #[arg(long, value_name = "SIZE", value_parser = parse_size, help_heading = HEADING, hide_short_help = true)]
    max_size: Option<u64>,
}

impl BoundsArgs {
    /// Fails if no member can be within the bounds.
    pub(super) fn bounds(&self) -> Result<MemberBounds, CliError> {
        let Self { modified_since: since, modified_before: before, min_size: min_bytes, max_size: max_bytes } = *self;
        if since.zip(before).is_some_and(|(since, before)| since >= before) {
            return Err(CliError::Usage("--modified-since must be earlier than --modified-before".to_owned()));
        }
        if min_bytes.zip(max_bytes).is_some_and(|(min, max)| min > max) {
            return Err(CliError::Usage("--min-size must not be larger than --max-size".to_owned()));
        }
        Ok(MemberBounds { since, before, min_bytes, max_bytes })
    }
}

fn time(typed: &str) -> Result<Timestamp, String> {
    let time = times::start(typed)?;
    // Before 1970, jiff counts the fraction backwards, and an archive counts it forwards.
    Ok(match u32::try_from(time.subsec_nanosecond()) {
        Ok(nanoseconds) => Timestamp { seconds: time.as_second(), nanoseconds },
        Err(_) => Timestamp {
            seconds: time.as_second() - 1,
            nanoseconds: 1_000_000_000 - time.subsec_nanosecond().unsigned_abs(),
        },
    })
}
