//! Parses the tables `[series.NAME]`.
//!
//! Commands receive each table as the value of a hidden option, so `veritar job` passes it on like any other setting.

use std::path::Path;
use std::str::FromStr;

use jiff::SignedDuration;
use veritar_core::code::{Code, Severity};
use veritar_core::{DurationKind, parse_duration, path_text};
use veritar_history::{FilePattern, MaxAge, SeriesTable, Weekdays};
use veritar_io::{ObjectUrl, absolute_spellings};
use veritar_rule::{Problems, Spanned, TableReader};

use super::ValueKind;
use super::file::{self, severities};
use crate::cli::args::home;

/// Parses the value of the hidden option.
pub(crate) fn parse_series_table(line: &str) -> Result<SeriesTable, String> {
    let mut file = file::parse(Path::new(""), line).map_err(|errors| errors.to_string())?;
    file.series.pop().ok_or_else(|| "expected the table of a series".to_owned())
}

/// Reads one table of the configuration file in `base`.
pub(super) fn read(name: Spanned<String>, mut table: TableReader<'_>, base: &Path, problems: &Problems) -> SeriesTable {
    if name.value.is_empty() || name.value.contains(char::is_control) {
        problems.invalid(&name.span, "a series needs a name without control characters");
    }
    table.require("files");
    let mut patterns = |key| {
        let texts = table.strings(key)?;
        if texts.is_empty() && key != "require" {
            problems.invalid(&name.span, format!("`{key}` needs at least one pattern"));
        }
        Some(texts.iter().filter_map(|text| pattern(text, problems)).collect::<Vec<_>>())
    };
    let [files, full, required] = ["files", "full", "require"].map(|key| patterns(key).unwrap_or_default());

    let series = SeriesTable {
        files,
        full,
        required: required.iter().map(|pattern| pattern.as_str().to_owned()).collect(),
        directory: table.string("directory").and_then(|text| directory(&text, base, problems)),
        max_age: table.string("max-age").and_then(|text| max_age(&text, problems)),
        days: table.strings("days").and_then(|texts| days(&texts, &name, problems)),
        severities: read_severities(&mut table, problems),
        is_ignored: table.located_boolean("ignore").is_some_and(|flag| flag.value),
        name: name.value,
    };
    table.finish();
    series
}

fn pattern(text: &Spanned<String>, problems: &Problems) -> Option<FilePattern> {
    let parsed = FilePattern::from_str(&text.value);
    parsed.map_err(|reason| problems.invalid(&text.span, format!("invalid pattern: {reason}"))).ok()
}

fn directory(text: &Spanned<String>, base: &Path, problems: &Problems) -> Option<String> {
    let reason = match ObjectUrl::parse(&text.value) {
        Some(Ok(url)) => return Some(url.to_string()),
        Some(Err(reason)) => reason,
        None if text.value.is_empty() => "`directory` takes a path or a URL".to_owned(),
        None if text.value.starts_with('$') => "`directory` is not expanded; write the whole path".to_owned(),
        None => match home::resolved(Path::new(&text.value), base) {
            Ok(path) if text.value.contains('*') && !path.exists() => {
                "`directory` takes no pattern; put the pattern into `files`".to_owned()
            }
            Ok(path) => return absolute_spellings(&path_text(path)).into_iter().next(),
            Err(reason) => reason,
        },
    };
    problems.invalid(&text.span, reason);
    None
}

fn max_age(text: &Spanned<String>, problems: &Problems) -> Option<MaxAge> {
    if text.value.eq_ignore_ascii_case("none") {
        return Some(MaxAge::Unlimited);
    }
    if let Some(expected) = ValueKind::Duration.expected_if_invalid(&text.value) {
        problems.invalid(&text.span, format!("`max-age` takes {expected}, or \"none\""));
    }
    Some(MaxAge::Limited(
        SignedDuration::try_from(parse_duration(&text.value, DurationKind::AgeInSettings).ok()?).ok()?,
    ))
}

fn days(texts: &[Spanned<String>], name: &Spanned<String>, problems: &Problems) -> Option<Weekdays> {
    let joined = texts.iter().map(|text| text.value.as_str()).collect::<Vec<_>>().join(",");
    let span = &texts.first().unwrap_or(name).span;
    let help = "write the days as in \"mon-fri\" or \"mon,thu\"";
    Weekdays::from_str(&joined).map_err(|reason| problems.invalid_with_help(span, reason, help)).ok()
}

/// Reads a table of codes, or values as `--severity` takes them.
fn read_severities(table: &mut TableReader<'_>, problems: &Problems) -> Vec<(&'static Code, Severity)> {
    if table.is_table("severity") {
        return severities(table.table("severity").map(TableReader::into_strings).unwrap_or_default(), problems);
    }
    let mut pairs = Vec::new();
    for Spanned { value, span } in table.strings("severity").unwrap_or_default() {
        let located = |text: &str| Spanned { value: text.to_owned(), span: span.clone() };
        match value.split_once('=') {
            Some((code, severity)) => pairs.push((located(code), located(severity))),
            None => problems.invalid(&span, "`severity` takes CODE=SEVERITY, such as \"audit/too-old=warning\""),
        }
    }
    severities(pairs, problems)
}
