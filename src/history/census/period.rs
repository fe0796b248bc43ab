//! Recognises the directory of a year or month, such as `2023`, `2023/05` or `2023-05`.
//!
//! Rotation removes such directories from the oldest one on. One that vanishes while an older one remains is lost.
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schemas.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use veritar_core::is_year;

use super::paths::ancestors;

const MONTHS: u8 = 12;
const YEAR_DIGITS: usize = 4;

/// The year or month that a directory is named after.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub(crate) struct Period {
    year: u16,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    month: Option<u8>,
    /// Whether it is a month inside the directory of its year.
    #[serde(default, rename = "in_year", skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_in_year: bool,
}

impl Period {
    /// Parses the `name` of a directory. `parent` is the period of the directory around it.
    pub(super) fn parse(name: &str, parent: Option<Self>) -> Option<Self> {
        let month_of = |digits: &str| digits.parse().ok().filter(|month| (1..=MONTHS).contains(month));
        if let Some(Self { year, month: None, .. }) = parent
            && let Some(month) = month_of(name)
        {
            return Some(Self { year, month: Some(month), is_in_year: true });
        }

        let (year, rest) = name.split_at_checked(YEAR_DIGITS).filter(|(year, _)| is_year(year))?;
        let month = match rest.trim_start_matches(['-', '_']) {
            "" => None,
            digits if digits.len() == 2 => Some(month_of(digits)?),
            _ => return None,
        };
        let is_in_year = month.is_some() && parent.is_some_and(|parent| parent.month.is_none());
        Some(Self { year: year.parse().ok()?, month, is_in_year })
    }

    /// Returns the directory that holds all periods beside this one, whose item has this `name`.
    pub(crate) fn collection(self, name: &str) -> Option<&str> {
        ancestors(name).nth(self.is_in_year.into())
    }

    pub(crate) fn ends_before(self, other: Self) -> bool {
        (self.year, self.month.unwrap_or(MONTHS)) < (other.year, other.month.unwrap_or(1))
    }
}
