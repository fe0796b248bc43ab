//! Finds the tables that apply to a file or to a directory.

use std::collections::HashMap;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use veritar_io::absolute_spellings;

use super::input::intended_path;
use super::pattern::FilePattern;
use super::table::SeriesTable;

/// All series that the user has stated.
#[derive(Debug, Default)]
pub struct SeriesTables {
    /// Each table, with the spellings of its directory.
    tables: Vec<(SeriesTable, Vec<String>)>,
    /// The directories in which files were looked up, by their names as typed.
    directories: Mutex<HashMap<String, Arc<KnownDirectory>>>,
}

#[derive(Debug)]
struct KnownDirectory {
    spellings: Vec<String>,
    /// The positions of the tables that include this directory, or a backup that is one of its subdirectories.
    tables: Vec<usize>,
}

/// Whether any of the `paths` is one of the `directories`, or lies below one. All are absolute spellings.
fn is_within(paths: &[String], directories: &[String]) -> bool {
    let is_below = |path: &str, directory: &str| {
        path.strip_prefix(directory.trim_end_matches('/')).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    };
    paths.iter().any(|path| directories.iter().any(|directory| is_below(path, directory)))
}

impl SeriesTables {
    /// Collects tables with different names.
    pub fn new(tables: impl IntoIterator<Item = SeriesTable>) -> Self {
        let with_spellings = |table: SeriesTable| {
            let spellings = table.directory.as_deref().map(absolute_spellings).unwrap_or_default();
            (table, spellings)
        };
        Self { tables: tables.into_iter().map(with_spellings).collect(), directories: Mutex::default() }
    }

    /// Returns all tables.
    pub fn iter(&self) -> impl Iterator<Item = &SeriesTable> {
        self.tables.iter().map(|(table, _)| table)
    }

    /// Returns the table of the file at `path`. If several match, one that is not ignored comes first.
    pub fn of(&self, path: &str) -> Option<&SeriesTable> {
        self.all_of(path).into_iter().min_by_key(|table| table.is_ignored)
    }

    /// Returns every table that matches the file at `path`.
    pub fn all_of(&self, path: &str) -> Vec<&SeriesTable> {
        if self.tables.is_empty() {
            return Vec::new();
        }
        let (directory, name) = self.locate(path);
        let paths = directory.paths_of(&name);
        let mut matching = Vec::new();
        for (table, spellings) in directory.tables.iter().map(|position| &self.tables[*position]) {
            if table.files.iter().any(|pattern| pattern.may_match_name(&name))
                && (table.directory.is_none() || is_within(&paths, spellings))
                && matches_any(&table.files, &paths)
            {
                matching.push(table);
            }
        }
        matching
    }

    /// Whether one of the `patterns` of a table matches the file at `path`.
    pub fn matches(&self, patterns: &[FilePattern], path: &str) -> bool {
        let (directory, name) = self.locate(path);
        matches_any(patterns, &directory.paths_of(&name))
    }

    fn locate(&self, path: &str) -> (Arc<KnownDirectory>, String) {
        let path = intended_path(path).trim_end_matches('/');
        let (parent, name) = path.split_at(path.rfind('/').map_or(0, |slash| slash + 1));
        if [".", ".."].contains(&name)
            && let Some(absolute) =
                absolute_spellings(path).first().filter(|absolute| Path::new(absolute).is_absolute())
        {
            return self.locate(absolute);
        }

        let mut directories = self.directories.lock().unwrap_or_else(PoisonError::into_inner);
        let directory = directories.entry(parent.to_owned()).or_insert_with(|| {
            let spellings = absolute_spellings(parent);
            let may_apply = |position: &usize| {
                let (table, own) = &self.tables[*position];
                table.directory.is_none() || is_within(&spellings, own) || is_within(own, &spellings)
            };
            Arc::new(KnownDirectory { tables: (0..self.tables.len()).filter(may_apply).collect(), spellings })
        });
        (Arc::clone(directory), name.to_owned())
    }

    /// Returns the tables whose series a search of `directories` must find, unless the user has `excluded` their files.
    pub fn expected_in(&self, directories: &[String], excluded: &[String]) -> Vec<&SeriesTable> {
        if self.tables.is_empty() || directories.is_empty() {
            return Vec::new();
        }
        let [searched, left_out]: [Vec<String>; 2] =
            [directories, excluded].map(|paths| paths.iter().flat_map(|path| absolute_spellings(path)).collect());
        let mut expected = Vec::new();
        for (table, own) in &self.tables {
            if table.directory.is_none() || (is_within(own, &searched) && !is_within(own, &left_out)) {
                expected.push(table);
            }
        }
        for table in excluded.iter().flat_map(|path| self.all_of(path)) {
            expected.retain(|other| other.name != table.name);
        }
        expected
    }
}

impl KnownDirectory {
    fn paths_of(&self, name: &str) -> Vec<String> {
        self.spellings.iter().map(|directory| [directory.trim_end_matches('/'), name].join("/")).collect()
    }
}

fn matches_any(patterns: &[FilePattern], paths: &[String]) -> bool {
    patterns.iter().any(|pattern| paths.iter().any(|path| pattern.matches(path)))
}
