//! Says what the parts of a file name usually mean: its suffixes, its dates, and the names of its directories.
//!
//! These are guesses, and each caller decides what follows from them. For example, `cache` is a
//! [`DirectoryRole::Scratch`]. A census therefore lets it shrink, and a drafted rule file requires no file in it.
//!
//! Series and baselines are stored under names that are derived from these answers. If an answer changes, the next
//! backup seems to have lost data or to start a new series, which affects retention. Each module says what can be added
//! safely.

mod calendar;
mod dates;
mod directories;
mod suffixes;

pub use calendar::{is_english_month, is_english_weekday, month_names, weekday_names};
pub use dates::{has_day_date, has_month_date, is_date_number, is_year, year_start};
pub use directories::{DirectoryRole, directory_role, name_words};
pub use suffixes::{
    SuffixReader, SuffixRole, last_suffix_role, split_known_suffix, suffix_role, without_download_suffix,
    without_suffixes,
};
