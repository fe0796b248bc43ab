//! Adds its series, its time and the ranks of its findings to each record in the HTML report of `verify`.

use std::collections::BTreeMap;
use std::io;

use jiff::Timestamp;
use serde_json::{Map, Value};
use veritar_history::document::ArchiveRecord;
use veritar_history::{BackupFile, BackupTime, Grouping};

/// The number of the series and the time of each record, by its index.
pub(super) struct SeriesOfArchives(BTreeMap<usize, (usize, Option<BackupTime>)>);

impl SeriesOfArchives {
    pub(super) fn new(records: impl Iterator<Item = io::Result<String>>, grouping: &Grouping) -> io::Result<Self> {
        let mut summaries = Vec::new();
        for json in records {
            let ArchiveRecord { source, verdict, made, modified, newest_member, .. } =
                ArchiveRecord::from_json(&json?)?;
            summaries.push(ArchiveRecord {
                source,
                verdict,
                made,
                modified,
                newest_member,
                ..ArchiveRecord::default()
            });
        }
        let files: Vec<BackupFile<'_>> = summaries.iter().map(BackupFile::from).collect();
        let mut by_index = BTreeMap::new();
        for (number, series) in grouping.series(&files, Timestamp::now()).into_iter().enumerate() {
            by_index.extend(series.backups.into_iter().map(|backup| (backup.index, (number, backup.time))));
        }
        Ok(Self(by_index))
    }

    pub(super) fn add_to(&self, index: usize, record: &str) -> io::Result<String> {
        let mut fields: Map<String, Value> = serde_json::from_str(record)?;
        let mut record = ArchiveRecord::from_json(record)?;
        record.rank_findings();
        fields.insert("findings".to_owned(), serde_json::to_value(record.findings)?);
        // The page does not show the census, which can have megabytes.
        if let Some(Value::Object(facts)) = fields.get_mut("facts") {
            facts.remove("census");
        }
        if let Some((series, time)) = self.0.get(&index) {
            fields.insert("series".to_owned(), (*series).into());
            fields.extend(time.map(|time| ("time_in_series".to_owned(), time.start.to_string().into())));
        }
        Ok(serde_json::to_string(&fields)?)
    }
}
