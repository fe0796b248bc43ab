//! Spells the names of series and clusters. Users pass them to options, so they must stay the same.
//!
//! Nothing here decides which files form a series, so the patterns need not know further formats.

use std::sync::LazyLock;

use core::net::Ipv4Addr;
use regex::{Captures, Regex, Replacer};

/// Generic words that describe the type or the time of a file, but not where it comes from.
const COMMON: &[&str] = &[
    "backup",
    "backups",
    "archive",
    "archives",
    "snapshot",
    "full",
    "latest",
    "tar",
    "tgz",
    "gz",
    "gpg",
    "pgp",
    "asc",
    "enc",
    "age",
    "zst",
    "zstd",
    "xz",
    "bz",
    "bz2",
    "lz",
    "lz4",
    "hourly",
    "daily",
    "weekly",
    "monthly",
    "yearly",
    "day",
    "week",
    "month",
    "year",
    "mon",
    "tue",
    "wed",
    "thu",
    "fri",
    "sat",
    "sun",
    "monday",
    "tuesday",
    "wednesday",
    "thursday",
    "friday",
    "saturday",
    "sunday",
    "jan",
    "feb",
    "mar",
    "apr",
    "may",
    "jun",
    "jul",
    "aug",
    "sep",
    "oct",
    "nov",
    "dec",
    "utc",
    "cet",
    "cest",
    "am",
    "pm",
    "st",
];

/// Returns the key of a series that follows from the name of one file.
///
/// The key is the path without its archive extension, and with `#` in place of each date or time. If a path component
/// has a date, its version numbers also become `#`. For example, `ucp-3.4.5-2026-12-21.tar` becomes `ucp-#-#`. Other
/// numbers are kept, because they may identify machines or customers.
pub(super) fn name_key(path: &str) -> String {
    // Underscores become hyphens, because `\b` treats an underscore as a letter. `DATE` would miss `Mon` in `shop_Mon`.
    let path = path.replace('_', "-");
    let path = without_extension(&path);
    let path = without_calendar_words(&path);
    let path = replace(&path, &DATE, "${before}#${after}");

    let (directories, name) = path.rsplit_once('/').unwrap_or(("", &path));
    let kept_directories = directories.split('/').filter(|directory| identifies_source(directory));
    kept_directories.chain([name]).map(without_version).collect::<Vec<_>>().join("/")
}

/// Removes a tar extension and all that follows it, so `shop.tar.gz.1` becomes `shop`. Other files lose only the number
/// that file rotation appends, so `shop.sql.gz.1` becomes `shop.sql.gz`.
fn without_extension(path: &str) -> String {
    static EXTENSION: LazyLock<Option<Regex>> = LazyLock::new(|| {
        let pattern = r"(?ix)
              \. (?:tar|tgz|tzst|txz) \b [^/]* $                    # `kept` is empty for a tar extension
            | (?<kept> \. (?:sql|dump|gz|xz|zst|bz2) ) \. [0-9]+ $  # another extension, and a rotation number
        ";
        Regex::new(pattern).ok()
    });
    replace(path, &EXTENSION, "${kept}")
}

/// Removes what automysqlbackup and autopostgresqlbackup write around a date: the time, and the day, week or month. For
/// example, `shop-week.51.2026-12-20-06h25m.sql` becomes `shop-2026-12-20.sql`.
fn without_calendar_words(path: &str) -> String {
    static WORDS: LazyLock<Option<Regex>> = LazyLock::new(|| {
        let pattern = r"(?ix)
              # A number after the time is only known to be a week if the name starts with `weekly`.
              (?<weekly> \b weekly- [^/]* 20[0-9]{2}-[0-9]{2}-[0-9]{2} ) - [0-9]{2}h[0-9]{2}m - [0-9]{1,2} \b
            | (?: \b week \. [0-9]{1,2} \. )?
              (?<date> 20[0-9]{2}-[0-9]{2}-[0-9]{2} ) - [0-9]{2}h[0-9]{2}m
              (?: [.-]
                  (?: (?:mon|tues|wednes|thurs|fri|satur|sun) day
                    | january|february|march|april|may|june|july|august|september|october|november|december
                  ) \b
              )?
        ";
        Regex::new(pattern).ok()
    });
    replace(path, &WORDS, "${weekly}${date}")
}

/// Returns whether a directory name says what was backed up (`web-1`, `7`), as opposed to when (`daily`, `2026`).
fn identifies_source(directory: &str) -> bool {
    // `directory_words` ignores a short number, because it could be a day or a month. But `name_key` has already
    // replaced all dates, so a number that is still there identifies something, as in `customers/7`.
    let is_short_number = is_number(directory) && directory.len() <= MAX_DAY_DIGITS;
    is_short_number || directory_words(directory).next().is_some()
}

/// A number with at most this many digits can be a day or a month, as in the path `2026/12/21`.
const MAX_DAY_DIGITS: usize = 2;

/// Matches one or more consecutive dates, times, days of the week, or names of rotated backups.
///
/// A match must not be part of a longer number. The `regex` crate has no look-around, so the groups `before` and
/// `after` capture the neighbouring characters, and a replacement has to put them back.
static DATE: LazyLock<Option<Regex>> = LazyLock::new(|| {
    let pattern = r"(?ix)
        (?<before> ^ | [^0-9] )
        (?:
            (?:
                # Unix time with an optional zone: 1631549510+0200
                1[0-9]{9} (?: Z | [+-][01][0-9][0-5][0-9] )?
                # Year, month and day with an optional time: 2026-12-21T03:15:00Z
                # `daily` before the date belongs to it, or the year would be taken for the number of a rotation.
              | (?: \b (?:hour|dai|week|month|year) ly [.-]? )?
                20[0-9]{2} [/.-]? (?:0[1-9]|1[0-2]) [/.-]? (?:0[1-9]|[12][0-9]|3[01])
                (?: [T-]? [0-2][0-9] [:-]? [0-5][0-9] (?: [:-]? [0-5][0-9] )? Z? )?
                # Year and month: 2026-12
              | 20[0-9]{2} [/.-] (?:0[1-9]|1[0-2])
                # A date that ends with the year: 21.12.2026 or 21-Dec-2026
              | [0-3][0-9] [.-] (?:[0-3][0-9]|[a-z]{3}) [.-] 20[0-9]{2}
                # A day of the week: Mon or Monday
              | \b (?:mon|tues?|wed(?:nes)?|thu(?:rs)?|fri|sat(?:ur)?|sun) (?:day)? \b
                # A rotated backup: daily.0
              | \b (?:hour|dai|week|month|year) ly [.-]? [0-9]+
            )
            -?
        )+
        (?<after> [^0-9] | $ )";
    Regex::new(pattern).ok()
});

fn replace(text: &str, pattern: &LazyLock<Option<Regex>>, with: impl Replacer) -> String {
    match &**pattern {
        Some(pattern) => pattern.replace_all(text, with).into_owned(),
        None => text.to_owned(),
    }
}

/// Replaces version numbers with `#`, because versions change with upgrades. IP addresses look similar, but are kept.
///
/// This is done only if `name` had a date, which is a `#` by now. In other names, the number may be all that tells two
/// sources apart.
fn without_version(name: &str) -> String {
    static VERSION: LazyLock<Option<Regex>> = LazyLock::new(|| Regex::new(r"[0-9]+(?:\.[0-9]+)+").ok());
    if !name.contains('#') {
        return name.to_owned();
    }
    replace(name, &VERSION, |found: &Captures<'_>| address(&found[0]).unwrap_or("#").to_owned())
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Returns the identifying words of a directory name.
///
/// A name that is a number, such as the site number `0017`, counts as a word unless it could be part of a date. That
/// excludes `20261221`, `202612` and `2026`, and also `21`, which could be a day.
pub fn directory_words(name: &str) -> impl Iterator<Item = &str> {
    let starts_with_century = name.starts_with("19") || name.starts_with("20");
    let is_year_or_month = starts_with_century && (name.len() == "YYYY".len() || name.len() == "YYYYMM".len());
    let is_date = is_year_or_month || DATE.as_ref().is_some_and(|date| date.is_match(name));
    let is_site_number = name.len() > MAX_DAY_DIGITS && is_number(name) && !is_date;
    is_site_number.then_some(name).into_iter().chain(identifying_words(name))
}

/// Returns the words of a name that say where a backup comes from. A word starts with a letter, which excludes times,
/// versions and counters. An IPv4 address also counts as a word.
pub fn identifying_words(name: &str) -> impl Iterator<Item = &str> {
    let segments = name.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '.');
    segments.flat_map(|segment| {
        let address = address(segment);
        let rest = if address.is_some() { "" } else { segment };
        // In ISO 8601, `T0315` is a time and `W51` is a week.
        let is_time = |word: &str| {
            word.strip_prefix(['T', 'W']).is_some_and(|rest| rest.bytes().all(|byte| byte.is_ascii_digit()))
        };
        let words = rest.split('.').filter(move |word| {
            word.starts_with(|letter: char| letter.is_ascii_alphabetic())
                && !is_time(word)
                && !COMMON.iter().any(|common| common.eq_ignore_ascii_case(word))
        });
        address.into_iter().chain(words)
    })
}

/// Returns the IPv4 address at the start of `text`.
fn address(text: &str) -> Option<&str> {
    // An address has three dots, so it ends at the fourth one, as in `10.0.0.5.tar`.
    let end = text.match_indices('.').nth(3).map_or(text.len(), |(dot, _)| dot);
    text.get(..end).filter(|text| text.parse::<Ipv4Addr>().is_ok())
}
