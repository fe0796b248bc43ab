//! Parses the values of options, such as digests and durations.

use std::ops::RangeInclusive;
use std::time::Duration;

use clap::builder::{BoolishValueParser, TypedValueParser as _};
use veritar_audit::Partition;
use veritar_core::{Charset, DurationKind, counted, human_duration, parse_duration};
use veritar_verify::{HashAlgorithms, LegacyAlgorithms, Percent};

use crate::cli::terminal::exit::CliError;
use crate::cli::terminal::output;

pub(crate) fn hashes(names: &str) -> Result<HashAlgorithms, CliError> {
    let mut hashes = HashAlgorithms::NONE;
    for name in algorithm_names(names) {
        match name.as_str() {
            "sha256" => hashes.sha256 = true,
            "blake3" => hashes.blake3 = true,
            "none" if names.eq_ignore_ascii_case("none") => {}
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
    let has = |name| algorithm_names(names).any(|typed| typed == name);
    let is_known = |name: String| ["sha256", "blake3", "md5", "sha1"].contains(&&*name);
    if !names.eq_ignore_ascii_case("none") && !algorithm_names(names).all(is_known) {
        return Err(CliError::Usage(format!(
            "--hash and --archive-hash take `none` or a comma-separated list of sha256, blake3, md5 and sha1, not {names:?}"
        )));
    }
    let legacy = LegacyAlgorithms { md5: has("md5"), sha1: has("sha1") };
    Ok((HashAlgorithms { sha256: has("sha256"), blake3: has("blake3") }, legacy))
}

/// Parses the value of a variable that stands for a flag, as clap does.
pub(crate) fn switch(word: &str) -> Option<bool> {
    BoolishValueParser::new().parse_ref(&clap::Command::default(), None, word.as_ref()).ok()
}

/// Splits a list such as `SHA-256, blake3` into the names `sha256` and `blake3`.
fn algorithm_names(typed: &str) -> impl Iterator<Item = String> {
    typed.split(',').map(|name| name.trim().to_ascii_lowercase().replace("sha-", "sha"))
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
    if name.eq_ignore_ascii_case("auto") {
        Ok(CharsetChoice::Guess)
    } else {
        Charset::named(name).map(CharsetChoice::Named).ok_or(known)
    }
}

/// Parses a duration. A number without a unit means days. It causes a warning, because the user may have meant seconds,
/// which other options take.
pub(crate) fn duration(text: &str) -> Result<Duration, String> {
    let duration = parse_duration(text, DurationKind::Age).map_err(|error| error.to_string())?;
    if text.parse::<f64>().is_ok() {
        output::print_warning(&format!("{text} without a unit means {text} days; write {text}d, or {text}h for hours"));
    }
    Ok(duration)
}

/// Returns a parser for a duration of whole seconds within `range`. A number without a unit means seconds.
pub(crate) fn seconds(range: RangeInclusive<u32>) -> impl Fn(&str) -> Result<u32, String> + Clone {
    move |text| {
        let (min, max) = (*range.start(), *range.end());
        let duration = parse_duration(text, DurationKind::Timeout).map_err(|error| error.to_string())?;
        whole_seconds(duration).filter(|seconds| range.contains(seconds)).ok_or_else(|| {
            format!("the duration must be between {} and {}", counted(min, "second"), human_duration(max.into()))
        })
    }
}

/// Rounds a duration up to whole seconds.
pub(crate) fn whole_seconds(duration: Duration) -> Option<u32> {
    duration.as_nanos().div_ceil(1_000_000_000).try_into().ok()
}

/// Parses the amount of PAR2 recovery data. `none` allows the command line to override a configuration file.
pub(crate) fn redundancy(text: &str) -> Result<Option<Percent>, String> {
    match text.to_ascii_lowercase().as_str() {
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
        for text in ["", "2d", "86401", "-1", "h", "10M"] {
            assert!(parse(text).is_err(), "{text}");
        }
    }
}
