//! Lists the backups that UCP knows, including those that were made in its web interface.

use jiff::Timestamp;
use serde::Serialize;
use veritar_history::document::Overall;

use super::UcpApi;
use super::api::BackupInfo;
use crate::context::BackupContext;
use crate::error::BackupError;

/// The answer of UCP about its backups.
#[derive(Debug, Serialize)]
pub struct UcpHistory {
    schema: u32,
    /// The result of the newest backup that has ended. It is inconclusive if there is none, or if that is unknown.
    pub verdict: Overall,
    /// The backups, oldest first.
    pub backups: Vec<UcpHistoryEntry>,
}

/// One backup. Its texts are escaped, and have no secrets.
#[derive(Debug, Serialize)]
pub struct UcpHistoryEntry {
    /// The ID that UCP has given it.
    pub id: String,
    /// `SUCCESS`, `FAILED` or `IN_PROGRESS`.
    pub state: String,
    /// When it began.
    pub started: Option<Timestamp>,
    /// When it ended.
    pub finished: Option<Timestamp>,
    /// The manager that has the file.
    pub node: String,
    /// The path of the file there.
    pub path: String,
    /// Whether UCP has encrypted the file.
    pub encrypted: Option<bool>,
    /// The reason why it has failed.
    pub error: Option<String>,
}

impl UcpApi {
    /// Asks UCP for its backups, without starting one.
    ///
    /// # Errors
    /// The options are invalid, or UCP does not answer with a list.
    pub fn history(&self, context: &BackupContext) -> Result<UcpHistory, BackupError> {
        let api = self.api(context)?;
        let mut known = api.list_backups()?;
        known.sort_by_key(|backup| time_of(&backup.created));

        let ended = || known.iter().filter(|backup| !backup.is_in_progress());
        let may_be_newest =
            |backup: &BackupInfo| time_of(&backup.created).is_none() && backup.backup_state != "SUCCESS";
        let verdict = match ended().next_back().map(|newest| newest.backup_state.as_str()) {
            Some("FAILED") => Overall::Fail,
            Some("SUCCESS") if !ended().any(may_be_newest) => Overall::Pass,
            _ => Overall::Inconclusive,
        };

        let describe = |backup: &BackupInfo| UcpHistoryEntry {
            id: api.sanitize(&backup.id),
            state: api.sanitize(&backup.backup_state),
            started: time_of(&backup.created),
            finished: time_of(&backup.completed),
            node: api.sanitize(&backup.node_location),
            path: match backup.backup_path.trim_end_matches('/') {
                "" => api.sanitize(&backup.file_name),
                directory => api.sanitize(&format!("{directory}/{}", backup.file_name)),
            },
            encrypted: backup.encrypted,
            error: Some(api.sanitize(&backup.short_error)).filter(|error| !error.is_empty()),
        };
        Ok(UcpHistory { schema: 1, verdict, backups: known.iter().map(describe).collect() })
    }
}

/// UCP writes the year 1 for a time that has not come yet.
fn time_of(text: &str) -> Option<Timestamp> {
    text.parse().ok().filter(|time| *time > Timestamp::UNIX_EPOCH)
}
