//! Finds identifiers that are not hexadecimal, such as those of `mktemp`, by comparing the names in a directory.

use std::collections::{BTreeMap, BTreeSet};

use crate::fields::{SplitPath, has_date, is_digits, pieces, runs};

const MIN_CHARS: usize = 5;
const MAX_DIRECTORIES: usize = 3;

/// This many different words must occur in the same place.
const MIN_WORDS: usize = 3;

/// Returns the offset of the random word in each path that has one, by the index of the path.
pub(super) fn find(paths: &[&str]) -> BTreeMap<usize, usize> {
    let scrambled: BTreeSet<&str> =
        paths.iter().flat_map(|path| candidates(path)).map(|(_, run)| run).filter(|run| is_scrambled(run)).collect();
    let lengths: BTreeSet<usize> = scrambled.iter().map(|run| run.len()).collect();

    let mut by_place = BTreeMap::<(String, usize), Vec<(usize, usize, &str)>>::new();
    for (index, path) in paths.iter().enumerate() {
        for (start, run) in candidates(path).filter(|(_, run)| lengths.contains(&run.len())) {
            let other_words = SplitPath::with_id(path, Some(start)).words;
            by_place.entry((other_words, run.len())).or_default().push((index, start, run));
        }
    }

    let mut found = BTreeMap::new();
    for words in by_place.into_values() {
        let letters = |run: &str| pieces(run).filter(|piece| !is_digits(piece)).collect::<String>();
        let different: BTreeSet<String> = words.iter().map(|(.., run)| letters(run)).collect();
        let scrambled_count = words.iter().filter(|(.., run)| scrambled.contains(run)).count();
        if different.len() >= MIN_WORDS && scrambled_count * MIN_WORDS >= words.len() {
            found.extend(words.into_iter().map(|(index, start, _)| (index, start)));
        }
    }
    found
}

/// Returns the runs that may be random, in the file name and its nearest directories.
fn candidates(path: &str) -> impl Iterator<Item = (usize, &str)> {
    let first = path.rmatch_indices('/').nth(MAX_DIRECTORIES).map_or(0, |(slash, _)| slash);
    runs(path).filter(move |(start, run)| *start >= first && run.len() >= MIN_CHARS && !has_date(run))
}

/// Whether digits, small letters and capitals alternate more often than in `Web12` or `21Dec2026`.
fn is_scrambled(run: &str) -> bool {
    let class = |byte: &u8| (byte.is_ascii_digit(), byte.is_ascii_uppercase());
    let after_initial = run.strip_prefix(|letter: char| letter.is_ascii_uppercase()).unwrap_or(run);
    let has_long_word =
        after_initial.split(|letter: char| !letter.is_ascii_lowercase()).any(|word| word.len() * 3 > run.len() * 2);
    after_initial.as_bytes().chunk_by(|left, right| class(left) == class(right)).count() > 2 && !has_long_word
}
