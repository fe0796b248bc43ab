//! Describes an item that a series has lost.
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schemas.

use jiff::{SignedDuration, Timestamp};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use veritar_core::code::{self, Code};
use veritar_core::{Finding, Location, counted, escaped, human_bytes, shell_quoted};

use super::acceptance::{AcceptedLoss, ItemChoices};
use super::severity::LossCause;
use crate::census::{Census, HashedPath, ItemKind, ObjectKind, repository_name};

/// One backup of a series.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Sighting {
    /// The name of the archive.
    pub archive: String,
    /// Its number in the series.
    pub sequence: u64,
    /// When it was made (RFC 3339).
    #[schemars(with = "String")]
    pub time: Timestamp,
}

/// An item that earlier backups had, and that is now missing or almost empty.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Loss {
    /// The path of the item, as `--accept-loss` takes it.
    pub name: String,
    /// Whether the path consists of hashes, because the archive is encrypted.
    #[serde(rename = "sealed")]
    pub is_sealed: bool,
    /// What the item is.
    pub kind: ItemKind,
    /// Present if it is a table of a swarm, or a repository.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub object: Option<ObjectKind>,
    /// Whether the loss makes the backup not ready, unless it is `accepted`.
    #[serde(rename = "severe")]
    pub is_severe: bool,
    /// Present if the loss of a directory or table is severe.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cause: Option<LossCause>,
    /// Whether the settings of the job have accepted the loss, or it belongs to an upgrade of the product. Retention
    /// still keeps the last copy.
    #[serde(rename = "accepted", skip_serializing_if = "std::ops::Not::not")]
    pub is_accepted: bool,
    /// The files, tables or rows that it had, if they were counted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub count: Option<u64>,
    /// The size that it had.
    pub bytes: u64,
    /// Whether a small or empty rest of the item is left.
    #[serde(rename = "rest")]
    pub has_rest: bool,
    /// Whether a member that veritar cannot read has taken its place.
    #[serde(rename = "unreadable", skip_serializing_if = "std::ops::Not::not")]
    pub is_unreadable: bool,
    /// The number of backups in a row that had it.
    pub backups: u64,
    /// The last backup that had it.
    pub last: Sighting,
    /// The newest intact archive with the item, if an audit has found that the last one is damaged or gone.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub earlier_copy: Option<String>,
    /// The time of the first backup without it (RFC 3339). Receipts of earlier releases have none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub since: Option<Timestamp>,
    /// Whether a path that the user still names has lost its content.
    #[serde(rename = "named", skip_serializing_if = "std::ops::Not::not")]
    pub is_named: bool,
    /// Whether it began with a narrower scope that does not explain it.
    #[serde(rename = "in_scope", skip_serializing_if = "std::ops::Not::not")]
    pub is_in_scope: bool,
    /// Whether it is still reported. A warning ends after 30 days and five backups.
    #[serde(rename = "reported")]
    pub is_reported: bool,
    /// Whether retention keeps the last backup that had it.
    #[serde(rename = "protected")]
    pub is_protected: bool,
}

impl Loss {
    /// Returns a time after the last backup with the item, and no later than the first one without it.
    pub fn began(&self) -> Timestamp {
        let just_after = || self.last.time.checked_add(SignedDuration::from_secs(1)).unwrap_or(self.last.time);
        self.since.unwrap_or_else(just_after)
    }

    /// Whether the backup with this `census` has the item, with data.
    pub fn is_in(&self, census: &Census) -> bool {
        census.item(&self.name).is_some_and(|item| item.kind == self.kind && item.amount() > 0)
    }

    /// Whether retention keeps the last copy, however many other items are lost.
    pub fn is_always_protected(&self) -> bool {
        self.is_severe || self.is_named
    }

    /// Whether the loss makes the backup not ready.
    pub fn is_fault(&self) -> bool {
        self.is_severe && self.is_reported && !self.is_accepted
    }

    /// Whether ransomware seems to have encrypted the whole backup.
    pub fn is_total(&self) -> bool {
        self.cause == Some(LossCause::Scrambled) && self.name.is_empty()
    }

    /// Says what has happened to which item.
    pub fn describe(&self) -> String {
        format!("{} {}", self.subject(), self.state().0)
    }

    /// Returns the finding code for the loss.
    pub fn code(&self) -> &'static Code {
        match self.kind {
            ItemKind::Database => &code::LOSS_DATABASE,
            ItemKind::Table => &code::LOSS_TABLE,
            ItemKind::File => &code::LOSS_FILE,
            ItemKind::Directory | ItemKind::Archive | ItemKind::Unread => &code::LOSS_DIRECTORY,
        }
    }

    /// Names the item, as in `the table orders of shop.sql`.
    pub fn subject(&self) -> String {
        match self.object {
            Some(rows) if rows.is_of_swarm() => format!("the swarm's table of {}s", rows.unit()),
            Some(ObjectKind::Tags) if self.is_sealed => format!("one repository with {}", self.amount()),
            Some(ObjectKind::Tags) => format!("the repository {}", escaped(repository_name(&self.name).as_bytes())),
            _ => self.subject_by_path(),
        }
    }

    fn subject_by_path(&self) -> String {
        let kind = self.kind.as_str();
        match self.name.rsplit_once('/') {
            _ if self.name.is_empty() && self.kind == ItemKind::Directory => "the top directory".to_owned(),
            _ if self.name.is_empty() => format!("the {kind}"),
            _ if self.is_sealed => format!("one {kind} with {}", self.amount()),
            Some((database, table)) if self.kind == ItemKind::Table => {
                format!("the table {} of {}", escaped(table.as_bytes()), escaped(database.as_bytes()))
            }
            _ => format!("the {kind} {}", escaped(self.name.as_bytes())),
        }
    }

    fn amount(&self) -> String {
        let unit = self.object.map_or(self.kind.unit(), ObjectKind::unit);
        self.count.map_or_else(|| human_bytes(self.bytes), |count| counted(count, unit))
    }

    /// Returns what has happened to the item, and the preposition that goes with it.
    fn state(&self) -> (&'static str, &'static str) {
        match (self.kind, self.has_rest) {
            _ if self.cause == Some(LossCause::Scrambled) => ("seems to be encrypted by ransomware", "in"),
            _ if self.cause == Some(LossCause::Emptied) => ("is empty", "in"),
            _ if self.is_unreadable => ("has an unknown format or key", "in"),
            (_, false) if self.object.is_some_and(ObjectKind::is_of_swarm) => ("is empty", "in"),
            (ItemKind::Database, true) => ("is empty", "in"),
            (_, true) => ("is almost empty", "in"),
            (ItemKind::Directory | ItemKind::Table | ItemKind::File, false) => ("is missing or empty", "in"),
            (_, false) => ("is missing", "from"),
        }
    }

    /// Returns the option that accepts only this loss in `series`.
    pub fn option(&self, series: &str) -> String {
        let name = if self.name.is_empty() { "." } else { &self.name };
        AcceptedLoss::exact(name, self.began(), series).option()
    }

    /// Returns a warning that `archive` lacks the item.
    pub fn finding(&self, archive: &str, series: &str) -> Finding {
        let ((state, preposition), last) = (self.state(), escaped(self.last.archive.as_bytes()));
        let mut finding =
            Finding::new(self.code(), Location::whole(), format!("{} {state} {preposition} {archive}", self.subject()));
        finding.why = Some(match self.backups {
            ..=1 => format!("It had {} in {last}.", self.amount()),
            count => {
                format!("It was in {count} backups in a row. The last one is {last}, where it had {}.", self.amount())
            }
        });
        finding.fix = Some(format!(
            "Keep {last}, and check the source and the backup job. If the change is intended, add `{}`.",
            self.option(series)
        ));
        finding
    }

    /// Identifies the loss in later backups, so that it is new only once.
    pub(crate) fn identity(&self) -> String {
        format!("{} {} {}", self.code().id, self.name, self.last.archive)
    }

    /// Describes the loss in one line.
    pub fn warning(&self, series: &str) -> String {
        let is_name_hidden = self.is_sealed && !self.object.is_some_and(ObjectKind::is_of_swarm);
        let hint = if is_name_hidden { "; `veritar audit` shows the name" } else { "" };
        format!(
            "{}: {}, and was last in {}; if that is intended, run the backup once with `{}`{hint}",
            self.code().id,
            self.describe(),
            escaped(self.last.archive.as_bytes()),
            self.option(series)
        )
    }

    /// Returns a warning that `accepted` names only an item, and has hidden this loss.
    pub fn broad_acceptance(&self, accepted: &AcceptedLoss, series: &str) -> Finding {
        let message = format!("{}, which `--accept-loss {}` hides", self.describe(), shell_quoted(&accepted.item));
        let fix = format!("Check that this loss is intended, and replace the option with `{}`.", self.option(series));
        Finding::new(&code::LOSS_BROAD_ACCEPTANCE, Location::whole(), message).with_fix(fix)
    }
}

impl ItemChoices {
    /// Whether the user has accepted a loss that no baseline has found.
    pub fn accepts(&self, loss: &Loss) -> bool {
        self.accepts_at(&HashedPath::of(loss.name.as_bytes()), loss)
    }

    /// Like [`Self::accepts`], for an item whose name may be unknown.
    pub fn accepts_at(&self, path: &HashedPath, loss: &Loss) -> bool {
        self.accepted.iter().filter(|accepted| !accepted.item.is_empty() || accepted.is_exact()).any(|accepted| {
            let is_named = accepted.is_for_all_items()
                || accepted.item == path.as_str()
                || path.is_within(&HashedPath::of(accepted.item.as_bytes()));
            is_named && accepted.covers_period(loss.last.time, loss.began())
        })
    }
}
