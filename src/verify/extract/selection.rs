//! Decides which members the paths of an extraction select, and notices paths that select nothing.

use std::collections::{HashMap, HashSet};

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
    /// The different lengths of those paths. Only prefixes of these lengths need to be looked up.
    literal_lengths: Vec<usize>,
    /// The directories above those paths.
    literal_parents: HashSet<Vec<u8>>,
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
            literal_lengths: Vec::new(),
            literal_parents: HashSet::new(),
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

    pub(super) fn has_guesses(&self) -> bool {
        !self.guesses.is_empty()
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
        if !self.literal_lengths.contains(&path.len()) {
            self.literal_lengths.push(path.len());
        }
        let parent_ends = [0].into_iter().chain(memchr::memchr_iter(b'/', &path));
        self.literal_parents.extend(parent_ends.map(|end| path[..end].to_vec()));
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

    /// Whether a selected member can lie below the normalised `directory`.
    pub(super) fn may_select_below(&self, directory: &[u8]) -> bool {
        let has_only_literals = !self.requests.is_empty() && self.patterns.is_empty() && !self.has_guesses();
        // The filter can leave out a requested directory, and still select files in it.
        !has_only_literals
            || self.literal_parents.contains(&*composed(directory))
            || !self.matching_requests(directory).is_empty()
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
        let mut matching = Vec::new();
        for &length in &self.literal_lengths {
            // The empty prefix stands for `.`, which selects everything.
            let ends_component = length == 0 || length == path.len() || path.get(length) == Some(&b'/');
            if ends_component && let Some(requests) = self.literals.get(&path[..length]) {
                matching.extend(requests);
            }
        }
        for (index, pattern) in &self.patterns {
            if pattern.matches(&path) {
                matching.push(*index);
            }
        }
        matching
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
