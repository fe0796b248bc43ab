//! Recognises a member across the backups of a series, although its path contains the date of each backup.

use veritar_core::{is_english_month, is_english_weekday, year_start};

/// A path with at least this many digits is assumed to contain a date, as in `shop-300104.sql`.
const MIN_DATE_DIGITS: usize = 6;

/// The path of a member without its date and time. `db1-2030-01-04.Friday.sql` and `db1-2030-01-05.Saturday.sql` have
/// the same undated path, but `db2-2030-01-04.Friday.sql` has another.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct UndatedPath(Vec<u8>);

impl UndatedPath {
    pub(crate) fn of(path: &[u8]) -> Self {
        let words = || path.chunk_by(|left, right| left.is_ascii_alphanumeric() == right.is_ascii_alphanumeric());
        let digits = path.iter().filter(|byte| byte.is_ascii_digit()).count();
        let has_date = digits >= MIN_DATE_DIGITS || words().any(is_english_weekday);
        if !has_date {
            return Self(path.to_vec());
        }
        Self(words().flat_map(without_date).copied().collect())
    }
}

/// Returns the start of `word` that is not part of a date, such as `shop` for `shop20300104`.
fn without_date(word: &[u8]) -> &[u8] {
    let letters = word.split(u8::is_ascii_digit).next().unwrap_or_default();
    if letters.is_empty() || is_english_weekday(letters) || is_english_month(letters) {
        return b"";
    }
    year_start(word).and_then(|start| word.get(..start)).unwrap_or(word)
}
