//! Defines what a user can state about a series, in a table `[series.NAME]` of the configuration.

use std::fmt;

use jiff::SignedDuration;
use veritar_core::code::{Code, Severity};
use veritar_core::toml_quoted;

use super::pattern::FilePattern;
use super::rhythm::{DAY, HOUR, MINUTE};
use super::weekdays::Weekdays;

/// The statements about one series. It is displayed as TOML.
#[derive(Debug, Clone, Default)]
pub struct SeriesTable {
    /// The name of the series.
    pub name: String,
    /// The absolute path or URL below which its files are.
    pub directory: Option<String>,
    /// The patterns of its files.
    pub files: Vec<FilePattern>,
    /// The age that the newest backup may have.
    pub max_age: Option<MaxAge>,
    /// The days that add to that age.
    pub days: Option<Weekdays>,
    /// The patterns of the files that the newest backup must restore.
    pub required: Vec<String>,
    /// The patterns of the full backups. If there are any, all other archives are increments.
    pub full: Vec<FilePattern>,
    /// The severities of findings about this series and its archives.
    pub severities: Vec<(&'static Code, Severity)>,
    /// Whether the series is left out.
    pub is_ignored: bool,
}

/// The value of `max-age`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MaxAge {
    /// The job has no schedule.
    Unlimited,
    /// The newest backup may be this old.
    Limited(SignedDuration),
}

impl SeriesTable {
    /// Whether the table says when backups are due, so that missed runs are not guessed.
    pub fn states_schedule(&self) -> bool {
        self.max_age.is_some() || self.days.is_some()
    }

    /// Returns the codes that the table sets to less than an error.
    pub fn lowered_codes(&self) -> impl Iterator<Item = &'static Code> {
        self.severities.iter().filter(|(_, severity)| *severity < Severity::Error).map(|(code, _)| *code)
    }

    /// Returns the table as TOML on one line.
    pub fn to_line(&self) -> String {
        format!("series.{} = {{ {} }}", key(&self.name), self.settings().join(", "))
    }

    /// Returns a text for the settings on which the verification of an archive depends. It is empty if there are none.
    pub fn verification_settings(&self) -> String {
        let Self { required, severities, .. } = self;
        Self { required: required.clone(), severities: severities.clone(), ..Self::default() }.settings().join(", ")
    }

    fn settings(&self) -> Vec<String> {
        let severities: Vec<String> = self
            .severities
            .iter()
            .map(|(code, severity)| format!("{} = {}", key(code.id), toml_quoted(severity.as_str())))
            .collect();
        let values = [
            ("directory", self.directory.as_deref().map(toml_quoted)),
            ("files", one_or_list(self.files.iter().map(FilePattern::as_str))),
            ("max-age", self.max_age.map(|max_age| toml_quoted(&max_age.to_string()))),
            ("days", self.days.map(|days| toml_quoted(&days.to_string()))),
            ("require", one_or_list(self.required.iter().map(String::as_str))),
            ("full", one_or_list(self.full.iter().map(FilePattern::as_str))),
            ("severity", (!severities.is_empty()).then(|| format!("{{ {} }}", severities.join(", ")))),
            ("ignore", self.is_ignored.then(|| "true".to_owned())),
        ];
        values.into_iter().filter_map(|(key, value)| Some(format!("{key} = {}", value?))).collect()
    }
}

impl fmt::Display for SeriesTable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "[series.{}]\n{}", key(&self.name), self.settings().join("\n"))
    }
}

impl fmt::Display for MaxAge {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self::Limited(age) = self else { return f.write_str("none") };
        let seconds = age.as_secs().max(1);
        let mut units = [(DAY, 'd'), (HOUR, 'h'), (MINUTE, 'm')].into_iter();
        let (length, unit) = units.find(|(length, _)| seconds % length == 0).unwrap_or((1, 's'));
        write!(f, "{}{unit}", seconds / length)
    }
}

fn one_or_list<'a>(texts: impl Iterator<Item = &'a str>) -> Option<String> {
    let mut texts: Vec<String> = texts.map(toml_quoted).collect();
    if texts.len() > 1 { Some(format!("[{}]", texts.join(", "))) } else { texts.pop() }
}

fn key(name: &str) -> String {
    let is_bare = name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '-' || letter == '_');
    if is_bare { name.to_owned() } else { toml_quoted(name) }
}
