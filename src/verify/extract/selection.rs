//! Decides which members the paths of an extraction select, and notices paths that select nothing.

use std::collections::{BTreeSet, HashMap};

use veritar_core::{
    ClusterStore, EntryKind, Finding, Location, code, composed, escaped_message, escaped_short, normalized, unescaped,
};

use super::ExtractOptions;
use crate::compare::members::PathFilter;
use crate::query::similar_paths::SimilarPaths;
use crate::query::typed_name::{NameCandidates, NameGuess, WrongGuess};

/// Suggestions are only collected for this many paths, because each costs time for every member.
const MAX_SUGGESTED_PATHS: usize = 8;

/// The number of similar paths in a message.
const MAX_SUGGESTIONS: usize = 3;

pub(super) struct Selection {
    filter: PathFilter,
    requests: Vec<RequestedPath>,
    /// The indexes of the requests for each literal path. A script may pass thousands of paths.
    literals: HashMap<Vec<u8>, Vec<usize>>,
    /// Most prefixes of a path have none of these lengths, and need not be hashed.
    literal_lengths: BTreeSet<usize>,
    /// The indexes of the requests that are also patterns.
    patterns: Vec<(usize, PathFilter)>,
    /// The indexes of the requests that may be file names.
    guesses: Vec<(usize, NameGuess)>,
}

struct RequestedPath {
    typed: Vec<u8>,
    has_matched: bool,
    similar: Option<SimilarPaths>,
}

impl Selection {
    pub(super) fn new(options: &ExtractOptions) -> Self {
        let (paths, filter) = (&options.paths, options.members.clone());
        let guesses_names = options.guesses_names && paths.len() <= NameCandidates::MAX_NAMES;
        let mut selection = Self {
            filter,
            requests: Vec::new(),
            literals: HashMap::new(),
            literal_lengths: BTreeSet::new(),
            patterns: Vec::new(),
            guesses: Vec::new(),
        };
        for (index, typed) in paths.iter().enumerate() {
            // A path may have been copied from a listing, which escapes unusual characters.
            for spelling in std::iter::once(typed.clone()).chain(unescaped(typed)) {
                selection.add_literal(&normalized(&spelling), index);
            }
            if let Some(pattern) = as_pattern(typed) {
                selection.patterns.push((index, pattern));
            } else if guesses_names {
                selection.guesses.extend(NameGuess::new(typed).map(|guess| (index, guess)));
            }
            let similar = (index < MAX_SUGGESTED_PATHS).then(|| SimilarPaths::new(typed));
            selection.requests.push(RequestedPath { typed: typed.clone(), has_matched: false, similar });
        }
        selection
    }

    /// Selects the member with the normalised `path` if it is the first file with a typed name.
    pub(super) fn guess(&mut self, path: &[u8], kind: EntryKind) -> Result<(), WrongGuess> {
        let mut guessed = Vec::new();
        for (index, guess) in &mut self.guesses {
            if guess.add(path, kind)? && !self.requests[*index].has_matched {
                guessed.push(*index);
            }
        }
        for index in guessed {
            self.add_literal(path, index);
        }
        Ok(())
    }

    fn add_literal(&mut self, path: &[u8], request: usize) {
        let path = composed(path).into_owned();
        self.literal_lengths.insert(path.len());
        self.literals.entry(path).or_default().push(request);
    }

    pub(super) fn guessed_paths(&self) -> impl Iterator<Item = &[u8]> {
        let used = self.guesses.iter().filter_map(|(index, guess)| Some((index, guess.path()?)));
        used.filter(|(index, path)| self.matching_requests(path).contains(index)).map(|(_, path)| path)
    }

    /// Whether the member with the normalised `path` is selected.
    pub(super) fn contains(&self, path: &[u8]) -> bool {
        self.filter.matches(path) && (self.requests.is_empty() || !self.matching_requests(path).is_empty())
    }

    /// Like [`Self::contains`], but also records that the archive has this member.
    pub(super) fn add_member(&mut self, path: &[u8]) -> bool {
        if self.requests.is_empty() {
            return self.filter.matches(path);
        }
        let matching = self.matching_requests(path);
        for index in &matching {
            self.requests[*index].has_matched = true;
        }
        for request in self.requests.iter_mut().take(MAX_SUGGESTED_PATHS).filter(|request| !request.has_matched) {
            if let Some(similar) = &mut request.similar {
                similar.consider(path);
            }
        }
        !matching.is_empty() && self.filter.matches(path)
    }

    fn matching_requests(&self, path: &[u8]) -> Vec<usize> {
        let path = composed(path);
        // The empty prefix stands for `.`, which selects everything.
        let prefix_ends = [0].into_iter().chain(memchr::memchr_iter(b'/', &path)).chain([path.len()]);
        let prefix_ends = prefix_ends.filter(|end| self.literal_lengths.contains(end));
        let by_literal = prefix_ends.filter_map(|end| self.literals.get(&path[..end])).flatten().copied();
        let by_pattern = self.patterns.iter().filter(|(_, pattern)| pattern.matches(&path)).map(|(index, _)| *index);
        by_literal.chain(by_pattern).collect()
    }

    /// Returns an error for each path that has selected nothing.
    pub(super) fn errors(&self, are_objects: bool) -> impl Iterator<Item = Finding> {
        self.requests.iter().filter(|request| !request.has_matched).map(move |request| {
            // The path is shown as it was typed, so its backslashes are not escaped again.
            let mut message =
                format!("no member matches {}", escaped_message(&String::from_utf8_lossy(&request.typed)));
            let similar = request.similar.iter().flat_map(SimilarPaths::best).take(MAX_SUGGESTIONS);
            let suggestions: Vec<String> = similar.map(escaped_short).collect();
            if !suggestions.is_empty() {
                message = format!("{message}; did you mean {}?", suggestions.join(" or "));
            }
            let fix = match ClusterStore::of_path(&request.typed) {
                _ if are_objects => Some("`veritar list` shows the paths with --objects."),
                Some(_) => Some("If this is an object of a cluster, add --objects. `veritar list` shows the paths."),
                None => None,
            };
            Finding::new(&code::EXTRACT_NO_MATCH, Location::whole(), message).with_optional_fix(fix.map(str::to_owned))
        })
    }
}

/// Compiles `typed` if it has wildcards. A path that is no valid pattern can still be the name of a member.
fn as_pattern(typed: &[u8]) -> Option<PathFilter> {
    let text = str::from_utf8(typed).ok().filter(|text| text.contains(['*', '?', '[', '{']))?;
    PathFilter::new(&[text.to_owned()], &[]).ok()
}
