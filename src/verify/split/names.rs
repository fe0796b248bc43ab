//! Counts in the names that `split` gives to its parts, such as `xaa`, `site.tar.gz.001` and `site-ab.part`.

use veritar_archive::{ExpectedContent, FileName};

/// The endings that the second part can have if the first part has no suffix.
const SECOND_SUFFIXES: [&str; 14] = [
    ".aa",
    ".ab",
    ".1",
    ".2",
    ".00",
    ".01",
    ".02",
    ".000",
    ".001",
    ".002",
    ".part-aa",
    ".part-ab",
    ".part-aab",
    ".part-aaab",
];

/// The characters that can separate a counter from the name of the joined file.
const SEPARATORS: [char; 3] = ['.', '-', '_'];

/// This many suffixes may follow a counter, as in `site-00.tar.gz.gpg`.
const MAX_SUFFIXES: usize = 3;

/// The words that people put into the names of parts.
const PART_WORDS: [&str; 3] = ["part", "split", "chunk"];

/// The symbols of a counter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Alphabet {
    Letters,
    Decimal,
    Hexadecimal,
}

impl Alphabet {
    fn symbols(self) -> &'static [u8] {
        match self {
            Self::Letters => b"abcdefghijklmnopqrstuvwxyz",
            Self::Decimal => b"0123456789",
            Self::Hexadecimal => b"0123456789abcdef",
        }
    }
}

/// How strongly the form of a counter suggests `split`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Style {
    /// Letters, as in `site.tar.aa`. Only `split` counts like this.
    Letters,
    /// A number with leading zeros, as in `site.tar.01`. Some scripts also number complete archives like this.
    Padded,
    /// A single digit, as in `site.tar.1`. Such files are usually complete archives that were rotated.
    Digit,
}

/// The text after the counter, including its dot.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Ending {
    /// The name ends with the counter.
    None,
    /// A suffix that says nothing about the content, as `split --additional-suffix=.part` adds.
    Neutral(String),
    /// The suffix of a layer, as in `site.tar.aa.gz`. `split --filter` can compress each part separately.
    Layer(String),
    /// The suffix of the joined archive, as in `site-00.tar.gz`. Most files with such names are complete archives.
    Content(String),
}

impl Ending {
    fn as_str(&self) -> &str {
        match self {
            Self::None => "",
            Self::Neutral(suffix) | Self::Layer(suffix) | Self::Content(suffix) => suffix,
        }
    }
}

/// A file name with a counter.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct PartName {
    prefix: String,
    ending: Ending,
    /// The value of each place of the counter, most significant first.
    places: Vec<usize>,
    alphabet: Alphabet,
}

impl PartName {
    /// Splits `name` into a prefix and a counter. The counter is a number that is a single digit or has a leading zero,
    /// or else the last two letters and any `a` before them.
    pub(super) fn parse(name: &str) -> Option<Self> {
        let before_digits = name.trim_end_matches(|symbol: char| symbol.is_ascii_digit());
        let (prefix, alphabet) = if before_digits.len() < name.len() {
            let digits = name.strip_prefix(before_digits)?;
            // `zip -s` writes `site.z01`. Its files have headers of their own, so they cannot simply be joined.
            let is_from_zip = before_digits.ends_with(".z");
            (!is_from_zip && (digits.len() == 1 || digits.starts_with('0')))
                .then_some((before_digits, Alphabet::Decimal))?
        } else {
            let (before_letters, _) = name.split_at_checked(name.len().checked_sub(2)?)?;
            (before_letters.trim_end_matches('a'), Alphabet::Letters)
        };
        let value = |symbol: u8| alphabet.symbols().iter().position(|known| *known == symbol);
        let places = name.strip_prefix(prefix)?.bytes().map(value).collect::<Option<_>>()?;
        Some(Self { prefix: prefix.to_owned(), ending: Ending::None, places, alphabet })
    }

    /// Returns all ways to find a counter in `name`: at its end, or before one of its last suffixes.
    pub(super) fn readings(name: &str) -> impl Iterator<Item = Self> {
        let dots = name.rmatch_indices('.').take(MAX_SUFFIXES);
        let before_suffixes = dots.filter_map(|(dot, _)| Self::parse_before(name.split_at_checked(dot)?));
        Self::parse(name).into_iter().chain(before_suffixes)
    }

    fn parse_before((stem, suffix): (&str, &str)) -> Option<Self> {
        // A single digit before a suffix is usually the end of a version, as in `site-2.0.tar`.
        let counter = Self::parse(stem).filter(|counter| counter.style() != Style::Digit)?;
        let is_single_suffix = suffix.matches('.').count() == 1;
        let ending = match FileName::new(suffix.as_bytes()).promise() {
            ExpectedContent::Nothing if is_single_suffix => Ending::Neutral(suffix.to_owned()),
            ExpectedContent::Wrapped if counter.style() == Style::Letters && counter.suggests_backup() => {
                Ending::Layer(suffix.to_owned())
            }
            promise if is_promise_of_backup(promise) => Ending::Content(suffix.to_owned()),
            _ => return None,
        };
        Some(Self { ending, ..counter })
    }

    /// Returns the names that the second part can have if the first part is called `first` and has no suffix.
    pub(super) fn possible_seconds(first: &str) -> impl Iterator<Item = Self> {
        SECOND_SUFFIXES.iter().filter_map(move |suffix| Self::parse(&format!("{first}{suffix}")))
    }

    pub(super) fn name(&self) -> String {
        let symbols = self.places.iter().filter_map(|place| self.alphabet.symbols().get(*place));
        let counter = symbols.map(|symbol| char::from(*symbol));
        self.prefix.chars().chain(counter).chain(self.ending.as_str().chars()).collect()
    }

    /// Returns the name of the joined file: `site.tar` for `site.tar.part-aa`.
    pub(super) fn joined_name(&self) -> String {
        let stem = self.prefix.trim_end_matches(SEPARATORS);
        let stem = match stem.strip_suffix("part").or_else(|| stem.strip_suffix("split")) {
            Some(rest) if rest.ends_with(SEPARATORS) => rest.trim_end_matches(SEPARATORS),
            _ => stem,
        };
        match &self.ending {
            Ending::Layer(suffix) | Ending::Content(suffix) => format!("{stem}{suffix}"),
            Ending::None | Ending::Neutral(_) => stem.to_owned(),
        }
    }

    /// Whether the joined name is that of an archive, a dump or a compressed file.
    pub(super) fn suggests_backup(&self) -> bool {
        is_promise_of_backup(FileName::new(self.joined_name().as_bytes()).promise())
    }

    /// Whether the name calls the file a part, as `site-ab.part` and `chunk_01` do. `film-part01.mp4` does not count,
    /// because its suffix says that it is a complete file.
    pub(super) fn mentions_part(&self) -> bool {
        let text = if self.ending == Ending::None { &self.prefix } else { self.ending.as_str() };
        let last_word = text.trim_end_matches(SEPARATORS).rsplit(SEPARATORS).next().unwrap_or_default();
        PART_WORDS.iter().any(|known| last_word.eq_ignore_ascii_case(known))
    }

    /// Whether the name could just as well be that of a complete archive.
    pub(super) fn has_suffix_of_archive(&self) -> bool {
        matches!(self.ending, Ending::Content(_))
    }

    /// Whether each part has a layer of its own, so that each begins like a complete archive.
    pub(super) fn has_layer_per_part(&self) -> bool {
        matches!(self.ending, Ending::Layer(_))
    }

    /// Whether the prefix is the one that `split` uses by default.
    pub(super) fn has_default_prefix(&self) -> bool {
        self.prefix == "x"
    }

    pub(super) fn style(&self) -> Style {
        match (self.alphabet, self.places.len()) {
            (Alphabet::Letters, _) => Style::Letters,
            (_, 1) => Style::Digit,
            _ => Style::Padded,
        }
    }

    /// Returns the value of the counter, which is 0 for `aa`.
    pub(super) fn value(&self) -> usize {
        let radix = self.alphabet.symbols().len();
        self.places.iter().fold(0, |value, place| value.saturating_mul(radix).saturating_add(*place))
    }

    /// Whether a first part can have this counter. Numbers start at 0 or 1.
    pub(super) fn can_be_first(&self) -> bool {
        self.value() <= usize::from(self.alphabet != Alphabet::Letters)
    }

    /// Returns the name before this one, unless the counter is zero.
    pub(super) fn previous(&self) -> Option<Self> {
        let mut previous = self.clone();
        for place in previous.places.iter_mut().rev() {
            if *place > 0 {
                *place -= 1;
                return Some(previous);
            }
            *place = self.highest_place();
        }
        None
    }

    /// Returns the name after this one. Where `split` has several ways to count, `exists` decides between them.
    pub(super) fn next(&self, exists: impl Fn(&Self) -> bool) -> Option<Self> {
        // With `split --hex-suffixes`, `0a` follows `09`.
        if self.alphabet == Alphabet::Decimal && self.value() == 9 && self.style() == Style::Padded {
            let hexadecimal = Self { alphabet: Alphabet::Hexadecimal, ..self.clone() }.incremented();
            if hexadecimal.as_ref().is_some_and(|next| next.or_one_after(&exists)) {
                return hexadecimal;
            }
        }

        // When `split` is about to run out of suffixes, it adds two places: `zaaa` follows `yz`, and `9000` follows
        // `89`.
        let next = self.incremented()?;
        if next.can_widen() && !exists(&next) {
            let mut widened = next.clone();
            widened.places.extend([0, 0]);
            if widened.or_one_after(&exists) {
                return Some(widened);
            }
        }
        Some(next)
    }

    /// Whether this name or the next one exists, so that one missing part does not hide how `split` has counted.
    fn or_one_after(&self, exists: impl Fn(&Self) -> bool) -> bool {
        exists(self) || self.incremented().is_some_and(|next| exists(&next))
    }

    fn incremented(&self) -> Option<Self> {
        let mut next = self.clone();
        for place in next.places.iter_mut().rev() {
            if *place < self.highest_place() {
                *place += 1;
                return Some(next);
            }
            *place = 0;
        }
        next.places.insert(0, 1);
        (self.alphabet == Alphabet::Decimal).then_some(next)
    }

    /// Whether the counter consists of some highest symbols and then some lowest ones, like `za`. An `a` before that
    /// is ignored, because it may be the end of the prefix.
    fn can_widen(&self) -> bool {
        let mut runs = self.places.clone();
        runs.dedup();
        runs.strip_prefix(&[0]).unwrap_or(&runs) == [self.highest_place(), 0]
    }

    fn highest_place(&self) -> usize {
        self.alphabet.symbols().len() - 1
    }
}

fn is_promise_of_backup(promise: ExpectedContent) -> bool {
    promise.is_backup() || matches!(promise, ExpectedContent::Wrapped | ExpectedContent::Sql)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Counts `steps` names on from `first`, in a directory that has the `existing` names.
    fn count(first: &str, steps: usize, existing: &[&str]) -> String {
        let exists = |name: &PartName| existing.contains(&name.name().as_str());
        (0..steps).fold(PartName::parse(first).unwrap(), |name, _| name.next(exists).unwrap()).name()
    }

    #[test]
    fn counters_advance_like_those_of_split() {
        assert_eq!(count("xaa", 26, &[]), "xba");
        assert_eq!(count("a.tar.gzaa", 1, &[]), "a.tar.gzab");
        assert_eq!(count("xaa", 650, &["xza"]), "xza");
        assert_eq!(count("xaa", 651, &["xzaaa"]), "xzaab");
        assert_eq!(count("dataaa", 650, &["datazaaa"]), "datazaaa");
        assert_eq!(count("xaaa", 676, &[]), "xbaa");
        assert_eq!(count("x00", 90, &["x9001"]), "x9000");
        assert_eq!(count("x00", 990, &["x9000", "x990000"]), "x990000");
        assert_eq!(count("x00", 16, &["x0a"]), "x10");
        assert_eq!(count("a.1", 9, &[]), "a.10");
    }

    #[test]
    fn the_joined_file_has_no_counter() {
        for name in ["a.tgz.aa", "a.tgzaa", "a.tgz.000", "a.tgz.part-aa", "a.tgz.part01", "a.tgz_part_00", "a.tgz.1"] {
            let name = PartName::parse(name).unwrap();
            assert_eq!((name.joined_name().as_str(), name.can_be_first()), ("a.tgz", true));
        }
        assert_eq!(["a", "a.tar.2026", "a.Z", "é"].map(PartName::parse), [None, None, None, None]);
    }
}
