//! Recognises a member across the backups of a series, although its path contains the date of each backup.

/// A path with at least this many digits is assumed to contain a date, as in `shop-300104.sql`.
const MIN_DATE_DIGITS: usize = 6;

const YEAR_DIGITS: usize = 4;

const WEEKDAYS: [&str; 7] = ["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"];

const MONTHS: [&str; 12] = [
    "january",
    "february",
    "march",
    "april",
    "may",
    "june",
    "july",
    "august",
    "september",
    "october",
    "november",
    "december",
];

/// The length of an abbreviation such as `Mon` or `Jan`.
const ABBREVIATION_LETTERS: usize = 3;

/// The path of a member without its date and time. `db1-2030-01-04.Friday.sql` and `db1-2030-01-05.Saturday.sql` have
/// the same undated path, but `db2-2030-01-04.Friday.sql` has another.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct UndatedPath(Vec<u8>);

impl UndatedPath {
    pub(super) fn of(path: &[u8]) -> Self {
        let words = || path.chunk_by(|left, right| left.is_ascii_alphanumeric() == right.is_ascii_alphanumeric());
        let digits = path.iter().filter(|byte| byte.is_ascii_digit()).count();
        let has_date = digits >= MIN_DATE_DIGITS || words().any(|word| is_name_in(&WEEKDAYS, word));
        if !has_date {
            return Self(path.to_vec());
        }
        Self(words().flat_map(without_date).copied().collect())
    }
}

/// Returns the start of `word` that is not part of a date, such as `shop` for `shop20300104`.
fn without_date(word: &[u8]) -> &[u8] {
    let letters = word.split(u8::is_ascii_digit).next().unwrap_or_default();
    if letters.is_empty() || is_name_in(&WEEKDAYS, letters) || is_name_in(&MONTHS, letters) {
        return b"";
    }
    let year_start = word.windows(YEAR_DIGITS).position(|window| window.iter().all(u8::is_ascii_digit));
    year_start.and_then(|start| word.get(..start)).unwrap_or(word)
}

/// Whether `word` is one of `names`, in full or abbreviated.
fn is_name_in(names: &[&str], word: &[u8]) -> bool {
    let abbreviations = names.iter().filter_map(|name| name.get(..ABBREVIATION_LETTERS));
    names.iter().copied().chain(abbreviations).any(|name| word.eq_ignore_ascii_case(name.as_bytes()))
}
