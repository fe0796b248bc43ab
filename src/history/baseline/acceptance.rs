//! Defines the user's decisions about items: the values of `--accept-loss` and `--watch-item`.

use std::fmt;

use jiff::Timestamp;
use jiff::tz::Offset;

use crate::census::is_inside;

/// The form of the time in an acceptance. It needs no quotes in a shell.
const TIME_FORMAT: &str = "%Y-%m-%dT%H%M%SZ";

/// The user's decisions about items. A name also stands for all items below it.
#[derive(Debug, Clone, Default)]
pub struct ItemChoices {
    /// The losses that are intended.
    pub accepted: Vec<AcceptedLoss>,
    /// The acceptances that a backup shares with other jobs. They only silence its warnings.
    pub silenced: Vec<AcceptedLoss>,
    /// The items that are not volatile, whatever their names and their history suggest.
    pub watched: Vec<String>,
}

impl ItemChoices {
    /// Returns the decisions about one series. `is_its_name` recognises the names of that series.
    #[must_use]
    pub fn for_series(&self, is_its_name: impl Fn(&str) -> bool) -> Self {
        let applies =
            |accepted: &&AcceptedLoss| accepted.occasion.as_ref().is_none_or(|only| is_its_name(&only.series));
        Self {
            accepted: self.accepted.iter().filter(applies).cloned().collect(),
            silenced: self.silenced.iter().filter(applies).cloned().collect(),
            watched: self.watched.clone(),
        }
    }

    /// Returns the decisions about the series that receipts call `series`.
    #[must_use]
    pub fn for_receipts_of(&self, series: &str) -> Self {
        // An audit adds details to the name in parentheses, such as the host.
        self.for_series(|name| name.strip_prefix(series).is_some_and(|rest| rest.is_empty() || rest.starts_with(" (")))
    }

    /// Returns the times at which the user has accepted exactly `item`, in seconds since 1970.
    pub fn times_of<'c>(&'c self, item: &'c str) -> impl Iterator<Item = i64> + 'c {
        let named = self.accepted.iter().filter(move |accepted| accepted.item == item);
        named.filter_map(|accepted| Some(accepted.occasion.as_ref()?.since.as_second()))
    }

    /// Whether the user has accepted all that the backup at `time` was the first to lack.
    pub fn accepts_backup(&self, time: Timestamp) -> bool {
        let mut for_all_items = self.accepted.iter().chain(&self.silenced).filter(|loss| loss.is_for_all_items());
        for_all_items.any(|loss| loss.occasion.as_ref().is_some_and(|only| only.since.as_second() == time.as_second()))
    }

    /// Whether the user has accepted the file at `path` for good, by naming it or a directory around it.
    pub fn accepts_path(&self, path: &str) -> bool {
        let trimmed = |path: &'_ str| path.trim_start_matches("./").trim_matches('/').to_owned();
        let path = trimmed(path);
        let mut lasting = self.accepted.iter().chain(&self.silenced).filter(|accepted| !accepted.is_exact());
        lasting.any(|accepted| {
            let item = trimmed(&accepted.item);
            item == "." || item == path || (!item.is_empty() && is_inside(&path, &item))
        })
    }

    /// Returns the decisions without the acceptances that name only an item. Returns `None` if there are none of those.
    pub fn only_exact(&self) -> Option<Self> {
        let mut exact = self.clone();
        exact.accepted.retain(AcceptedLoss::is_exact);
        (exact.accepted.len() < self.accepted.len()).then_some(exact)
    }
}

/// A value of `--accept-loss`: `ITEM@TIME@SERIES`, only `ITEM` for every loss of that item, or `@TIME@SERIES` for all
/// that one backup was the first to lack.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AcceptedLoss {
    /// The path of the item.
    pub item: String,
    occasion: Option<Occasion>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Occasion {
    /// The time of the first backup without the item.
    since: Timestamp,
    series: String,
}

impl AcceptedLoss {
    /// Returns the acceptance of one event.
    pub fn exact(item: &str, since: Timestamp, series: &str) -> Self {
        Self { item: item.to_owned(), occasion: Some(Occasion { since, series: series.to_owned() }) }
    }

    /// Parses the value of the option. The name of an item has `*` in place of each date, so it cannot look exact.
    pub fn parse(text: &str) -> Self {
        let split_at = |(position, _): (usize, &str)| {
            let (time, series) = text.get(position + 1..)?.split_once('@')?;
            let time = jiff::civil::DateTime::strptime(TIME_FORMAT, time).ok()?;
            Some(Self::exact(text.get(..position)?, Offset::UTC.to_timestamp(time).ok()?, series))
        };
        text.match_indices('@').find_map(split_at).unwrap_or_else(|| Self { item: text.to_owned(), occasion: None })
    }

    /// Returns the option as the user types it.
    pub fn option(&self) -> String {
        self.remedy().option()
    }

    /// Returns the acceptance as the remedy of a finding.
    pub fn remedy(&self) -> veritar_core::Remedy {
        veritar_core::Remedy::AcceptLoss(self.to_string())
    }

    pub(super) fn is_for_all_items(&self) -> bool {
        self.item.is_empty() && self.is_exact()
    }

    /// Whether it names one loss in one series.
    pub fn is_exact(&self) -> bool {
        self.occasion.is_some()
    }

    /// Whether it names a loss that began after `time`.
    pub(super) fn is_after(&self, time: Timestamp) -> bool {
        self.occasion.as_ref().is_some_and(|occasion| occasion.since.as_second() > time.as_second())
    }

    /// Whether it covers a loss between the backups at `last_seen` and `since`.
    ///
    /// If archives around a loss are deleted, the loss seems to have begun at another time. But the item was still last
    /// seen before the accepted time, which is not so after it has returned and was lost again.
    pub(super) fn covers_period(&self, last_seen: Timestamp, since: Timestamp) -> bool {
        self.occasion.as_ref().is_none_or(|occasion| {
            let accepted = occasion.since.as_second();
            let is_earlier_event = self.is_for_all_items() && since.as_second() < accepted;
            (last_seen.as_second() < accepted && !is_earlier_event) || since.as_second() == accepted
        })
    }
}

impl fmt::Display for AcceptedLoss {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.occasion {
            Some(Occasion { since, series }) => write!(out, "{}@{}@{series}", self.item, since.strftime(TIME_FORMAT)),
            None => out.write_str(&self.item),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_may_contain_the_separator() {
        let since = Timestamp::from_second(1_800_000_000).unwrap();
        let exact = AcceptedLoss::parse("mail/ann@example.org@2027-01-15T080000Z@mail@home-*");
        assert_eq!(exact, AcceptedLoss::exact("mail/ann@example.org", since, "mail@home-*"));
        assert_eq!(AcceptedLoss::parse(&exact.to_string()), exact);
        assert!(!AcceptedLoss::parse("node_modules/@types/a@b").is_exact());
    }
}
