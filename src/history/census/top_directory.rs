//! Recognises the directory that holds all files of a backup, although its name has a date or is random.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use veritar_core::{Entry, EntryKind, clipped_path, normalized, parent_path};

use super::items::Census;
use super::place::stable_path;

/// Two random words differ in at least this many places.
const MIN_RANDOM_CHARS: usize = 4;

/// The innermost directory that has all files of an archive so far.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SharedDirectory(Option<Vec<u8>>);

impl SharedDirectory {
    /// Adds a member.
    pub fn add(&mut self, entry: &Entry<'_>) {
        let is_settled = self.0.as_ref().is_some_and(Vec::is_empty);
        if is_settled || !(entry.kind.is_file() || matches!(entry.kind, EntryKind::Hardlink | EntryKind::Symlink)) {
            return;
        }
        let path = normalized(clipped_path(entry.path));
        let shared = self.0.get_or_insert_with(|| parent_path(&path).to_vec());
        while !shared.is_empty() && !matches!(path.strip_prefix(&**shared), Some([b'/', ..])) {
            shared.truncate(parent_path(shared).len());
        }
    }

    /// Returns the path, or `None` if there was no file.
    pub fn path(&self) -> Option<String> {
        self.0.as_ref().map(|path| String::from_utf8_lossy(path).into_owned())
    }
}

/// The changing names in the directory that all files of each backup in a series share.
#[derive(Debug, Clone, Default)]
pub struct TopDirectory {
    /// The number of components up to the last one that changes.
    depth: usize,
    /// The text before and after each random word, by the position of its component.
    random: BTreeMap<usize, (String, String)>,
}

impl TopDirectory {
    /// Compares the shared directories of the backups.
    pub fn of_series(shared: &[String]) -> Self {
        let mut top = Self::default();
        let names: Vec<Vec<&str>> = shared.iter().map(|path| path.split_terminator('/').collect()).collect();
        let shared_depth = names.iter().map(Vec::len).min().unwrap_or(0);
        for (own, path) in names.iter().zip(shared) {
            let undated = stable_path(path.as_bytes());
            for (position, (name, undated)) in own.iter().zip(undated.split('/')).enumerate().take(shared_depth) {
                // Words in a census can have lost a part that looked like a date, so two others are compared.
                let random = names.iter().rev().take(2).find_map(|other| around_random_word(name, other[position]));
                if random.is_some() || undated.contains('*') {
                    top.depth = top.depth.max(position + 1);
                }
                top.random.extend(random.map(|around| (position, around)));
            }
        }
        top
    }

    /// Returns the number of leading directories, up to the last one whose name changes.
    pub fn depth(&self) -> usize {
        self.depth
    }

    /// Whether a name changes in more than its date.
    pub fn is_random(&self) -> bool {
        !self.random.is_empty()
    }

    /// Returns a normalised path with `*` for what changes in its top directory.
    pub fn stable_path<'p>(&self, path: &'p [u8]) -> Cow<'p, [u8]> {
        let Some(last) = self.depth.checked_sub(1) else { return path.into() };
        let end = (0..path.len()).filter(|offset| path[*offset] == b'/').nth(last).unwrap_or(path.len());
        let (top, rest) = path.split_at(end);
        let stable = stable_path(self.stable_name(&String::from_utf8_lossy(top)).as_bytes());
        [stable.as_bytes(), rest].concat().into()
    }

    /// Replaces only the random words in a path.
    pub fn stable_name(&self, path: &str) -> String {
        let stable = |(position, name): (usize, &str)| match self.random.get(&position) {
            Some((before, after)) if stable_path(name.as_bytes()).starts_with(before) => format!("{before}*{after}"),
            _ => name.to_owned(),
        };
        path.split_terminator('/').enumerate().map(stable).collect::<Vec<_>>().join("/")
    }

    /// Replaces the random words in the names of all items.
    pub fn stable_census(&self, mut census: Census) -> Census {
        let Some(last) = self.random.keys().next_back() else { return census };
        if census.common_directory().split_terminator('/').count() > *last {
            self.rename(&mut census.items);
            self.rename(&mut census.periods);
            self.rename(&mut census.objects);
            census.empty = census.empty.iter().map(|name| self.stable_name(name)).collect();
            for gaps in census.gaps.values_mut() {
                self.rename(gaps);
            }
        }
        census
    }

    fn rename<T>(&self, by_name: &mut BTreeMap<String, T>) {
        *by_name = std::mem::take(by_name).into_iter().map(|(name, value)| (self.stable_name(&name), value)).collect();
    }
}

/// The directory `ucp-backup/MILLISECONDS`, in which UCP keeps its stores. It has another name in each backup.
#[derive(Debug, Default)]
pub struct UcpDirectory {
    /// The first such name in the archive. Any other keeps its name, so that no two members get the same path.
    time: Option<Vec<u8>>,
}

impl UcpDirectory {
    /// Returns the normalised `path` with `*` for the time, if it is in that directory.
    pub fn stable_path(&mut self, path: &[u8]) -> Option<Vec<u8>> {
        const PARENT: &[u8] = b"ucp-backup/";
        const DIGITS: usize = 13;

        let start = path.windows(PARENT.len()).position(|window| window == PARENT)? + PARENT.len();
        let (parent, (time, rest)) = (&path[..start], path[start..].split_at_checked(DIGITS)?);
        let is_time = time.iter().all(u8::is_ascii_digit) && matches!(rest, [] | [b'/', ..]);
        (is_time && self.time.get_or_insert_with(|| time.to_vec()) == time).then(|| [parent, b"*", rest].concat())
    }
}

/// If two names differ only in a word from `mktemp` or in a process number, returns the text around that word.
fn around_random_word(one: &str, other: &str) -> Option<(String, String)> {
    let [one, other] = [one, other].map(|name| stable_path(name.as_bytes()));
    let is_separator = |letter: char| !letter.is_ascii_alphanumeric() && letter != '_';
    let [words, other_words] = [&one, &other].map(|name| Vec::from_iter(name.split_inclusive(is_separator)));
    let position = words.iter().zip(&other_words).position(|(own, other)| own != other)?;
    if words[position + 1..] != other_words[position + 1..] {
        return None;
    }

    let pair = [words[position], other_words[position]].map(|word| word.trim_end_matches(is_separator));
    let [word, other_word] = pair;
    let stems = pair.map(|word| word.trim_end_matches(|letter: char| letter.is_ascii_digit()));
    let are_numbers = stems[0] == stems[1] && word.len().max(other_word.len()) >= stems[0].len() + MIN_RANDOM_CHARS;
    let differences = word.bytes().zip(other_word.bytes()).filter(|(own, other)| own != other).count();
    let is_mixed = |stem: &&str| stem.bytes().skip(1).any(|byte| byte.is_ascii_uppercase() || byte.is_ascii_digit());
    let are_scrambled = word.len() == other_word.len() && differences >= MIN_RANDOM_CHARS && stems.iter().any(is_mixed);

    let before = words[..position].concat();
    let after = one.get(before.len() + word.len()..)?.to_owned();
    (are_numbers || are_scrambled).then_some((before, after))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn are_same(one: &str, other: &str) -> bool {
        let top = TopDirectory::of_series(&[one.to_owned(), other.to_owned()]);
        top.stable_path(format!("{one}/a").as_bytes()) == top.stable_path(format!("{other}/a").as_bytes())
    }

    #[test]
    fn only_dates_and_random_words_make_no_difference() {
        assert!(are_same("srv/site-2026-12-01/www", "srv/site-2026-12-02/www"));
        assert!(are_same("tmp/tmp.Xk3fQ9aZpL", "tmp/tmp.bbqwertyui"));
        assert!(are_same("tmp/tmp8s_k2mzq", "tmp/tmpw1xh0rna"));
        assert!(are_same("job.987.d", "job.31544.d"));
        assert!(are_same("run-2026-12-01-aB3xYz", "run-2026-12-02-Qq7rTw"));
        assert!(!are_same("srv/shop", "srv/wiki"));
        assert!(!are_same("tenant1", "tenant2"));
        assert!(!are_same("shop-aB3xYz", "wiki-Qq7rTw"));
    }
}
