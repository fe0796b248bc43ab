//! Parses the values of options, such as sizes, digests, dates and durations.

use std::ops::RangeInclusive;
use std::time::Duration;

use veritar_audit::Partition;
use veritar_core::{Charset, DURATION_HELP, counted, human_duration, parse_duration};
use veritar_verify::{HashAlgorithms, LegacyAlgorithms, Percent};

use crate::cli::terminal::exit::CliError;
use crate::cli::terminal::output;

/// Parses a number with an optional binary suffix: K, M, G or T.
pub(crate) fn number(text: &str) -> Option<u64> {
    let digits = text.trim_end_matches(['K', 'M', 'G', 'T']);
    let unit = match text.strip_prefix(digits)? {
        "" => 1,
        "K" => 1 << 10,
        "M" => 1 << 20,
        "G" => 1 << 30,
        "T" => 1_u64 << 40,
        _ => return None,
    };
    digits.parse::<u64>().ok()?.checked_mul(unit)
}

pub(crate) fn hashes(names: &str) -> Result<HashAlgorithms, CliError> {
    let mut hashes = HashAlgorithms::NONE;
    for name in names.split(',') {
        match name {
            "sha256" => hashes.sha256 = true,
            "blake3" => hashes.blake3 = true,
            "none" if names == "none" => {}
            _ => {
                return Err(CliError::Usage(format!(
                    "--hash and --archive-hash take `sha256`, `blake3`, `sha256,blake3` or `none`, not {names:?}"
                )));
            }
        }
    }
    Ok(hashes)
}

/// Parses the digests for `list`, which also supports MD5 and SHA-1.
pub(crate) fn listed_hashes(names: &str) -> Result<(HashAlgorithms, LegacyAlgorithms), CliError> {
    let has = |name| names.split(',').any(|typed| typed == name);
    if names != "none" && !names.split(',').all(|name| ["sha256", "blake3", "md5", "sha1"].contains(&name)) {
        return Err(CliError::Usage(format!(
            "--hash and --archive-hash take `none` or a comma-separated list of sha256, blake3, md5 and sha1, not {names:?}"
        )));
    }
    let legacy = LegacyAlgorithms { md5: has("md5"), sha1: has("sha1") };
    Ok((HashAlgorithms { sha256: has("sha256"), blake3: has("blake3") }, legacy))
}

/// The value of `--charset`.
#[derive(Debug, Clone, Copy)]
pub(crate) enum CharsetChoice {
    Named(Charset),
    Guess,
}

pub(crate) fn charset(name: &str) -> Result<CharsetChoice, &'static str> {
    let known = "use auto, or a name such as latin1, iso-8859-2, windows-1251, koi8-r, cp437, cp850, cp866, macintosh, shift_jis, \
                 euc-jp, euc-kr, gbk or big5";
    if name == "auto" { Ok(CharsetChoice::Guess) } else { Charset::named(name).map(CharsetChoice::Named).ok_or(known) }
}

/// Parses a date or a time as seconds since 1970.
pub(crate) fn day(typed: &str) -> Result<i64, CliError> {
    let time = match typed.parse::<jiff::civil::Date>() {
        Ok(day) if typed.len() == DATE_CHARACTERS => {
            jiff::tz::Offset::UTC.to_timestamp(day.to_datetime(jiff::civil::Time::midnight()))
        }
        _ => typed.parse::<jiff::Timestamp>(),
    };
    time.map(jiff::Timestamp::as_second).map_err(|_| {
        CliError::Usage(format!("--at takes a date like 2026-03-01 or a time like 2026-03-01T08:00:00Z, not {typed:?}"))
    })
}

/// Parses a duration. A number without a unit means days. It causes a warning, because the user may have meant seconds,
/// which other options take.
pub(crate) fn duration(text: &str) -> Result<Duration, String> {
    let duration = parse_duration(text).ok_or_else(|| DURATION_HELP.to_owned())?;
    if text.ends_with(|last: char| last.is_ascii_digit()) {
        output::print_warning(&format!("{text} without a unit means {text} days; write {text}d, or {text}h for hours"));
    }
    Ok(duration)
}

/// Returns a parser for a duration of whole seconds within `range`. A number without a unit means seconds.
pub(crate) fn seconds(range: RangeInclusive<u32>) -> impl Fn(&str) -> Result<u32, String> + Clone {
    move |text| {
        let (min, max) = (*range.start(), *range.end());
        let longest = human_duration(max.into());
        match parse_seconds(text) {
            Some(seconds) if range.contains(&seconds) => Ok(seconds),
            Some(_) => Err(format!("the duration must be between {} and {longest}", counted(min, "second"))),
            None => Err("give a duration such as 90s, 15m, 2h or 7d; a number without a unit means seconds".to_owned()),
        }
    }
}

/// Parses a duration, which may be zero, and rounds it up to whole seconds.
fn parse_seconds(text: &str) -> Option<u32> {
    if let Ok(seconds) = text.parse() {
        return Some(seconds);
    }
    let number = text.strip_suffix(['s', 'm', 'h', 'd', 'w'])?;
    if number == "0" {
        return Some(0);
    }
    let milliseconds = parse_duration(text)?.as_millis();
    milliseconds.div_ceil(1000).try_into().ok()
}

/// The length of a date such as 2026-03-01. Anything longer is a time, and needs a time zone.
const DATE_CHARACTERS: usize = 10;

/// Parses the amount of PAR2 recovery data. `none` allows the command line to override a configuration file.
pub(crate) fn redundancy(text: &str) -> Result<Option<Percent>, String> {
    match text {
        "none" | "0" | "0%" => Ok(None),
        _ => text.parse().map(Some).map_err(|()| "use a whole percentage from 1% to 100%, or none".to_owned()),
    }
}

/// This value of `--partition` means that the partition is read from [`PARTITION_VARIABLE`].
pub(crate) const PARTITION_FROM_ENVIRONMENT: &str = "env";

/// The variable that holds the partition in a Swarm job. Swarm can insert the task number into variables, but not into
/// arguments.
pub(crate) const PARTITION_VARIABLE: &str = "VERITAR_PARTITION";

/// Parses the value of `--partition`.
pub(crate) fn parse_partition(typed: &str) -> Result<Partition, String> {
    if typed == PARTITION_FROM_ENVIRONMENT {
        let value = std::env::var(PARTITION_VARIABLE).map_err(|_| format!("{PARTITION_VARIABLE} is not set"))?;
        return value.parse().map_err(|error| format!("{PARTITION_VARIABLE} is {value:?}; {error}"));
    }
    typed.parse()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seconds_have_optional_units() {
        let parse = seconds(0..=86_400);
        for (text, expected) in
            [("0", 0), ("0s", 0), ("90", 90), ("90s", 90), ("1.5m", 90), ("2h", 7200), ("1d", 86_400)]
        {
            assert_eq!(parse(text), Ok(expected), "{text}");
        }
        for text in ["", "1.5", "2d", "86401", "-1", "h", "10 minutes"] {
            assert!(parse(text).is_err(), "{text}");
        }
    }
}
