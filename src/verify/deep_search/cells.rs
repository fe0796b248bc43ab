//! Converts the numbers in the cells of an Excel workbook to the amounts and dates that the cells show.
//!
//! A date is stored as a number of days, and only the style of its cell makes it a date. The styles can follow the
//! sheets, so each number with a style is also searched as a date, and the match waits for the end of the workbook.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Span;
use jiff::civil::{Date, date};
use regex::bytes::Regex;

use super::lines::MatchingLine;

/// Spreadsheet programs show 15 significant digits, but store up to 17.
const SHOWN_DIGITS: usize = 15;

/// The day that has the number 0, usually and in a workbook with the setting `date1904`.
const USUAL_EPOCH: Date = date(1899, 12, 30);
const EPOCH_1904: Date = date(1904, 1, 1);

/// Returns `19.99` for `19.989999999999998`, or `None` if the cell shows the stored text.
pub(super) fn shown_number(stored: &str) -> Option<String> {
    let has_hidden_digits = stored.len() > SHOWN_DIGITS && stored.contains('.');
    if !has_hidden_digits && !stored.contains(['e', 'E']) {
        return None;
    }
    let number: f64 = stored.parse().ok()?;
    let rounded: f64 = format!("{number:.*e}", SHOWN_DIGITS - 1).parse().ok()?;
    Some(rounded.to_string())
}

/// The dates in a workbook, or in one of its parts. Excel allows fewer than 65,536 styles and formats.
#[derive(Default)]
pub(super) struct CellDates {
    /// The style and the number of days of each cell that has not been searched yet.
    unsearched: Vec<(u16, i64)>,
    /// The first matching date for each style and epoch.
    matches: BTreeMap<(u16, Date), String>,
    /// The number format of each style.
    formats: Vec<u16>,
    custom_date_formats: BTreeSet<u16>,
    pub(super) counts_from_1904: bool,
}

impl CellDates {
    pub(super) fn add_cell(&mut self, style: u16, stored: &str) {
        let whole_days = stored.split('.').next().and_then(|days| days.parse().ok());
        if let Some(days @ 1..) = whole_days {
            self.unsearched.push((style, days));
        }
    }

    pub(super) fn add_style(&mut self, format: u16) {
        if self.formats.len() <= usize::from(u16::MAX) {
            self.formats.push(format);
        }
    }

    /// Adds a format such as `yyyy-mm-dd` or `0.00;[Red]-0.00`.
    pub(super) fn add_format(&mut self, format: u16, code: &str) {
        let code = code.to_ascii_lowercase();
        if ["yy", "dd", "mmm", "m/d", "d/m"].iter().any(|field| code.contains(field)) {
            self.custom_date_formats.insert(format);
        }
    }

    pub(super) fn search(&mut self, expression: &Regex) {
        for (style, days) in self.unsearched.drain(..) {
            for epoch in [USUAL_EPOCH, EPOCH_1904] {
                let Ok(day) = Span::new().try_days(days).and_then(|span| epoch.checked_add(span)) else { continue };
                let text = day.to_string();
                if expression.is_match(text.as_bytes()) {
                    self.matches.entry((style, epoch)).or_insert(text);
                }
            }
        }
    }

    pub(super) fn add_part(&mut self, part: Self) {
        self.matches.extend(part.matches);
        self.custom_date_formats.extend(part.custom_date_formats);
        self.counts_from_1904 |= part.counts_from_1904;
        if self.formats.is_empty() {
            self.formats = part.formats;
        }
    }

    /// Returns a match in a cell that shows a date. Call this after the last part.
    pub(super) fn finish(self) -> Option<MatchingLine> {
        let own_epoch = if self.counts_from_1904 { EPOCH_1904 } else { USUAL_EPOCH };
        let (_, text) =
            self.matches.iter().find(|((style, epoch), _)| *epoch == own_epoch && self.shows_date(*style))?;
        Some(MatchingLine { number: 1, excerpt: text.clone().into_bytes() })
    }

    /// The built-in formats are those of ECMA-376, part 1, section 18.8.30.
    fn shows_date(&self, style: u16) -> bool {
        let Some(format) = self.formats.get(usize::from(style)) else { return false };
        matches!(format, 14..=17 | 22 | 27..=31 | 36 | 50..=58) || self.custom_date_formats.contains(format)
    }
}
