//! Defines what is known about the files before they are sorted into series.

use std::str::FromStr;
use std::sync::Arc;

use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::pattern::FilePattern;
use super::tables::SeriesTables;
use crate::document::{ArchiveRecord, Overall, ReceiptSummary};

/// The suffixes that programs give a file until they have finished writing it.
const TEMPORARY_SUFFIXES: [&str; 5] = [".tmp", ".temp", ".part", ".partial", ".inprogress"];

/// A file that may belong to a series. Only the path is required.
#[derive(Debug, Clone, Copy, Default)]
pub struct BackupFile<'a> {
    /// The path or URL.
    pub path: &'a str,
    /// When the file was last modified.
    pub modified: Option<Timestamp>,
    /// The receipt next to the file.
    pub receipt: Option<&'a ReceiptSummary>,
    /// The time that the content states.
    pub made: Option<Timestamp>,
    /// The time of the newest member, if the archive was read to its end.
    pub newest_member: Option<Timestamp>,
    /// Whether another file has taken its path. Its name then does not show its place in a rotation.
    pub is_replaced: bool,
}

impl BackupFile<'_> {
    pub(super) fn stated(&self) -> Option<Timestamp> {
        self.made.or(self.receipt.map(|receipt| receipt.created))
    }
}

impl<'a> From<&'a ArchiveRecord> for BackupFile<'a> {
    fn from(record: &'a ArchiveRecord) -> Self {
        Self {
            path: record.path(),
            is_replaced: record.reused_path.is_some(),
            modified: record.modified,
            receipt: record.receipt.as_ref(),
            made: record.made,
            // A damaged archive may have lost its newest member. A directory has no other time.
            newest_member: match (record.condition(), record.modified) {
                (Overall::Fail, Some(_)) => None,
                _ => record.newest_member,
            },
        }
    }
}

/// The settings with which files are grouped and dated.
#[derive(Debug, Clone)]
pub struct Grouping {
    /// The series of the configuration. They take precedence over `rules`.
    pub tables: Arc<SeriesTables>,
    /// The values of `--group`. The first rule that matches a file applies.
    pub rules: Vec<GroupRule>,
    /// The zone of the times in names, unless the files show another one.
    pub zone: TimeZone,
}

impl Grouping {
    /// Returns the name that the user has given to the series of the file at `path`.
    pub fn stated_name(&self, path: &str) -> Option<&str> {
        match self.tables.of(path) {
            Some(table) => Some(&table.name),
            None => self.rules.iter().find(|rule| rule.matches(path)).map(GroupRule::name),
        }
    }
}

impl Default for Grouping {
    fn default() -> Self {
        Self { tables: Arc::default(), rules: Vec::new(), zone: TimeZone::UTC }
    }
}

/// A value of `--group`: the name of a series, and a pattern for the ends of its paths.
#[derive(Debug, Clone)]
pub struct GroupRule {
    pub(super) name: String,
    pattern: FilePattern,
}

impl GroupRule {
    /// Returns the name of the series.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the pattern of its files.
    pub fn pattern(&self) -> &FilePattern {
        &self.pattern
    }

    /// Whether the file at `path` belongs to the series.
    pub fn matches(&self, path: &str) -> bool {
        self.pattern.matches(intended_path(path))
    }
}

impl FromStr for GroupRule {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let parts = text.split_once('=').filter(|(name, glob)| !name.is_empty() && !glob.is_empty());
        let (name, glob) = parts.ok_or("expected NAME=GLOB, such as shop=shop-*.tar.gz")?;
        Ok(Self { name: name.to_owned(), pattern: glob.parse()? })
    }
}

/// Returns the path that a file has, or would have if its job had succeeded.
pub fn intended_path(path: &str) -> &str {
    name_before_rejection(path).or(final_path(path)).unwrap_or(path)
}

/// Returns the path that a temporary file gets once it is complete, or `None` if the file is not temporary.
pub fn final_path(path: &str) -> Option<&str> {
    TEMPORARY_SUFFIXES.iter().find_map(|suffix| path.strip_suffix(suffix))
}

/// Returns `NAME` for the name or path of a rejected archive, and `None` for any other file.
pub fn name_before_rejection(name: &str) -> Option<&str> {
    match name.rsplit_once('.') {
        Some((stem, number)) if number.parse::<u32>().is_ok() => stem.strip_suffix(".failed"),
        _ => name.strip_suffix(".failed"),
    }
}
