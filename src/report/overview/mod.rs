//! Describes what archives are and what they hold, for `veritar show`.

mod text;

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::io::{self, Write};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use veritar_core::known::capture;
use veritar_core::{Finding, code, escaped, escaped_message, escaped_path_text};
use veritar_history::document::{Certificate, ExpiryDates, Overall, Tool, expiry_findings};
use veritar_history::{BackupTime, ChainLink, Item, ItemKind, TimeSource};
use veritar_rule::ARCHIVE_ONLY;
use veritar_verify::{Outcome, SizedPath};

use crate::cause::deciding_finding;
use crate::json::JsonLayout;
use crate::text::doubting_warning;

pub use text::{write_overview, write_shelf};

/// The description of one archive. All names in it are escaped.
#[derive(Debug, Serialize, Deserialize)]
pub struct ShownArchive {
    source: String,
    series: String,
    verdict: Overall,
    /// When the archive was verified. Only present if the description comes from an earlier run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    verified: Option<Timestamp>,
    problem: Option<Problem>,
    bytes: u64,
    layers: Vec<Cow<'static, str>>,
    incremental: bool,
    products: Vec<Product>,
    made: Option<Made>,
    /// Whether reading ended early, so that the figures describe only the start of the archive.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    partial: bool,
    files: u64,
    /// The number of encrypted members and inner archives that could not be opened, if there are any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    unopened: Option<u64>,
    content_bytes: u64,
    oldest_file: Option<Timestamp>,
    newest_file: Option<Timestamp>,
    largest_directories: Vec<Share>,
    largest_files: Vec<Share>,
    databases: Vec<Database>,
    cluster: BTreeMap<String, Vec<String>>,
    cluster_not_read: Option<String>,
    /// It is `None` if no member could be read.
    private_keys: Option<PrivateKeys>,
    /// The certificates that rules have probed. Their names are not escaped, as in the report of `verify`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    certificates: Vec<Certificate>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Problem {
    code: Cow<'static, str>,
    message: String,
    fix: String,
}

impl From<&Finding> for Problem {
    fn from(finding: &Finding) -> Self {
        Self {
            code: finding.code.id.into(),
            message: escaped_message(&finding.summary()),
            fix: escaped_message(finding.fix()),
        }
    }
}

#[derive(Debug, Serialize, Deserialize)]
struct Product {
    title: String,
    version: Option<String>,
    facts: BTreeMap<String, String>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Made {
    time: Timestamp,
    only_day: bool,
    according_to: Cow<'static, str>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Share {
    path: String,
    bytes: u64,
    files: u64,
}

#[derive(Debug, Serialize, Deserialize)]
struct Database {
    name: String,
    bytes: u64,
    tables_with_rows: u64,
    tables: Vec<Table>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Table {
    name: String,
    rows: Option<u64>,
    bytes: u64,
}

#[derive(Debug, Serialize, Deserialize)]
struct PrivateKeys {
    members: u64,
    encrypted: bool,
    paths: Vec<String>,
}

impl ShownArchive {
    /// Describes a verification that was asked for an overview.
    pub fn of(verified: &Outcome) -> Self {
        let mut overview = verified.overview.clone().unwrap_or_default();
        // A single dump is read as one member, whose name and time are made up.
        if verified.packaging().is_single_file() {
            (overview.dates, overview.files) = (None, Vec::new());
        }
        let time = |seconds| Timestamp::from_second(seconds).ok();
        let share =
            |sized: SizedPath| Share { path: escaped(&sized.path).to_string(), bytes: sized.bytes, files: sized.files };
        let problem = deciding_finding(verified).or(doubting_warning(verified)).map(Problem::from);
        let secrets = &verified.secrets;
        let paths =
            secrets.list.iter().map(|member| escaped(&veritar_core::normalized(&member.path)).to_string()).collect();
        let has_seen_keys = verified.inventory.entries > 0 && !verified.packaging().is_directory();
        Self {
            source: escaped_path_text(&verified.source),
            series: String::new(),
            verdict: verified.verdict.into(),
            verified: None,
            problem,
            bytes: verified.bytes,
            layers: verified.layers.iter().map(|layer| layer.format.into()).collect(),
            incremental: verified.facts.link == ChainLink::Incremental,
            products: products(verified),
            made: verified.backup_time().and_then(time).map(|time| Made {
                time,
                only_day: false,
                according_to: Cow::Borrowed(if verified.made().is_some() { "its content" } else { "its receipt" }),
            }),
            partial: verified.inventory.entries > 0 && verified.facts.volatile_bytes.is_none(),
            files: verified.inventory.files,
            unopened: verified.content_counts().map(|counts| counts.not_checked).filter(|count| *count > 0),
            content_bytes: if overview.bytes > 0 { overview.bytes } else { verified.inventory.content_bytes },
            oldest_file: overview.dates.and_then(|(oldest, _)| time(oldest)),
            newest_file: overview.dates.and_then(|(_, newest)| time(newest)),
            largest_directories: overview.directories.into_iter().map(share).collect(),
            largest_files: overview.files.into_iter().map(share).collect(),
            databases: databases(verified),
            certificates: verified.certificates.clone(),
            cluster: overview.cluster,
            cluster_not_read: overview.unread_cluster,
            private_keys: has_seen_keys.then_some(PrivateKeys {
                members: secrets.members,
                encrypted: secrets.encrypted,
                paths,
            }),
        }
    }

    /// Returns the description to store for an intact archive, or `None` if anything about it is doubtful. The archive
    /// may lack rules.
    pub fn to_stored(verified: &Outcome) -> Option<Vec<u8>> {
        let has_unread_sidecar = verified.findings.iter().any(|finding| *finding.code == code::SOURCE_NOT_COMPARED);
        if has_unread_sidecar || doubting_warning(verified).is_some() {
            return None;
        }
        serde_json::to_vec(&Self { verdict: Overall::Pass, problem: None, ..Self::of(verified) }).ok()
    }

    /// Reads the description that was stored for the archive `source` at the time `verified`.
    pub fn from_stored(stored: &[u8], source: &str, verified: Timestamp) -> Option<Self> {
        Some(Self {
            source: escaped_path_text(source),
            verified: Some(verified),
            ..serde_json::from_slice(stored).ok()?
        })
    }

    /// Returns the verdict on the archive.
    pub fn verdict(&self) -> Overall {
        self.verdict
    }

    /// Returns the time of its newest file.
    pub fn newest_file(&self) -> Option<Timestamp> {
        self.newest_file
    }

    /// Fails the archive if a certificate has expired by `restore`, in seconds since 1970. `time` is that of the backup
    /// in its series.
    #[must_use]
    pub fn judged_at(self, restore: i64, time: Option<BackupTime>, is_superseded: bool) -> Self {
        let made = self.made.as_ref().map(|made| made.time).or(time.map(|time| time.start));
        let dates = ExpiryDates { restore, made: made.map(Timestamp::as_second), is_superseded };
        let findings = expiry_findings(&self.certificates, dates);
        match findings.iter().find(|finding| finding.severity == code::Severity::Error) {
            Some(error) if self.verdict != Overall::Fail => {
                Self { verdict: Overall::Fail, problem: Some(error.into()), ..self }
            }
            _ => self,
        }
    }

    /// Adds what only the other archives of its series can tell.
    #[must_use]
    pub fn in_series(self, series: &str, time: Option<BackupTime>) -> Self {
        let made = |time: BackupTime| {
            let according_to = match time.source {
                TimeSource::Stated | TimeSource::Clock | TimeSource::Day => "its name",
                TimeSource::KeptFile | TimeSource::File => "the time of the file",
                TimeSource::Member => "its newest member",
            };
            Made { time: time.start, only_day: time.source == TimeSource::Day, according_to: according_to.into() }
        };
        let time = time.map(|time| time.cautious(self.newest_file));
        Self { series: escaped(series.as_bytes()).to_string(), made: self.made.or(time.map(made)), ..self }
    }
}

fn products(verified: &Outcome) -> Vec<Product> {
    let sets = verified.rules.iter().filter(|set| set.id != ARCHIVE_ONLY);
    sets.map(|set| {
        let captures = set.captures.iter().filter(|(_, value)| !value.is_empty());
        let mut facts: BTreeMap<_, _> =
            captures.map(|(name, value)| (escaped_message(name), escaped_message(value))).collect();
        let version = facts.remove(capture::VERSION.name()).or_else(|| facts.remove(capture::SERVER_VERSION.name()));
        Product { title: escaped_message(&set.title), version, facts }
    })
    .collect()
}

/// Returns the databases and their tables, beginning with the largest.
fn databases(verified: &Outcome) -> Vec<Database> {
    let items = || verified.facts.census.iter().flat_map(|census| &census.items);
    // `pg_dump --format tar` adds a script that has no rows of its own.
    let is_restore_script = |path: &str, item: &Item| {
        veritar_core::base_name_str(path) == "restore.sql" && item.count.unwrap_or_default() == 0
    };
    let mut databases = Vec::new();
    for (path, item) in items().filter(|(_, item)| item.kind == ItemKind::Database) {
        let prefix = if path.is_empty() { String::new() } else { format!("{path}/") };
        let below = || {
            items()
                .filter_map(|(other, item)| Some((other.strip_prefix(&prefix).filter(|name| !name.is_empty())?, item)))
        };
        // The dump of a server is represented by its databases.
        if is_restore_script(path, item)
            || below().any(|(name, item)| item.kind == ItemKind::Database && !is_restore_script(name, item))
        {
            continue;
        }
        let tables = below().filter(|(_, item)| item.kind == ItemKind::Table);
        let mut tables: Vec<Table> = tables
            .map(|(name, item)| Table { name: escaped_message(name), rows: item.count, bytes: item.bytes })
            .collect();
        tables.sort_by_key(|table| std::cmp::Reverse((table.rows, table.bytes)));
        let name = escaped_message(if path.is_empty() { veritar_core::base_name_str(&verified.source) } else { path });
        let tables_with_rows = item.count.unwrap_or_default().max(veritar_core::to_u64(tables.len()));
        databases.push(Database { name, bytes: item.bytes, tables_with_rows, tables });
    }
    databases.sort_by_key(|database| std::cmp::Reverse(database.bytes));
    databases
}

/// Writes the descriptions as one JSON document.
///
/// # Errors
/// The output could not be written.
pub fn write_overview_document(out: &mut dyn Write, archives: &[ShownArchive], layout: JsonLayout) -> io::Result<()> {
    #[derive(Serialize)]
    struct Document<'a> {
        schema: u32,
        tool: Tool,
        archives: &'a [ShownArchive],
    }

    layout.write(out, &Document { schema: 1, tool: Tool::default(), archives })
}
