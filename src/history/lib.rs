//! Says what a backup is, and how it compares with the earlier backups of the same thing. It performs no input or
//! output.
//!
//! This crate is internal and may change in any release. The stable interface is the crate `veritar`.
//!
//! # Terms
//!
//! - A *record* ([`document::ArchiveRecord`]) is the stored result of verifying one archive.
//! - A *receipt* ([`document::Receipt`]) is the JSON file that `veritar backup` writes next to each archive. It
//!   describes the run, and contains the record.
//! - The [`Facts`] of a record say what was found, whatever the wording and the severities of its findings.
//! - A [`Census`] has the totals of the main directories, databases and tables of one backup. A [`Baseline`] is what
//!   the earlier censuses lead veritar to expect.
//! - A [`Profile`] describes its single files: a sample of all, and a list of its keys and settings.
//! - A *series* consists of the successive backups of one source, such as the nightly dumps of one database. Its
//!   [`judgement`] says whether it is ready to restore from.
//!
//! # Example
//!
//! ```
//! use veritar_history::{BackupFile, Grouping};
//!
//! let paths = ["web1-01.12.2026.tar", "web2-01.12.2026.tar", "web1-30.11.2026.tar", "web2-30.11.2026.tar"];
//! let files = paths.map(|path| BackupFile { path, ..BackupFile::default() });
//! let series = Grouping::default().series(&files, jiff::Timestamp::now());
//!
//! assert_eq!(series[0].key, "web1-#");
//! assert_eq!(paths[series[0].backups[1].index], "web1-01.12.2026.tar");
//! ```
//!
//! # What is remembered about a backup
//!
//! | data | content | limit | stored in | read by |
//! |---|---|---|---|---|
//! | facts | Packaging, link in a chain, signs of loss | Short lists | Every record | Audits, steps, retention |
//! | census | Items with their sizes | The largest of each class | Reports, stored results | The baseline |
//! | profile | A sample of files, and keys and settings | 64 and 16,384 files | The records of an audit | Audits |
//! | baseline | Items of a series, and losses | One census, and absent items | Receipts | Backups, status, retention |
//!
//! The items of a census are directories, inner archives, databases and tables. A swarm's objects and DTR's
//! repositories count as tables, and the *gaps* of a census describe what exceeded its limit. A baseline is compressed
//! if it is large, and its names are hashed if the archive is encrypted.
//!
//! # Design
//!
//! - `baseline` finds what is lost, and `trend.rs` what has shrunk. A backup carries both from receipt to receipt, and
//!   merges the baselines of joined series. An audit rebuilds them from the records, one census at a time.
//!   `baseline/protection.rs` chooses the losses whose last copies are kept.
//! - Each caller of the [`judgement`] builds its runs, with their bases and faults, from receipts or from the archives.
//! - A receipt's scope divides a series into jobs (`document/jobs.rs`), each with its own baseline and retention. The
//!   warnings of a run are findings with a code and a subject (`document/run_finding.rs`).
//! - A finding has a policy if it comes from the user's demands. The others make up the condition of the archive, which
//!   alone decides whether it is compared with other backups.
//! - In all reports, `document/rank.rs` chooses the cause of a failure and its symptoms.
//! - `migrate` derives what a document of an earlier release lacks.

mod backup_time;
mod baseline;
mod census;
pub mod cluster;
mod fields;
pub mod document;
mod database;
mod facts;
pub mod judgement;
mod level;
mod loss;
mod migrate;
mod order;
mod part;
mod readiness;
mod schema;
mod series;
mod size;
mod text_or_bytes;
mod trend;
mod undated_path;

pub use backup_time::{BackupTime, TimeSource};
pub use baseline::{AcceptedLoss, Baseline, ItemChoices, Loss, LossCause, Sighting};
pub use census::{
    Census, CensusTaker, DatabaseSize, EssentialFile, Essentials, FileVersion, HashedPath, Item, ItemKind, ObjectKind,
    Overlap, Profile, ProfileDirectory, ProfileLink, ProfileTaker, SCRAMBLED_TEST_BYTES, Sample, SampledFile,
    SharedDirectory, SwarmCounts, TagCounts, TopDirectory, UcpDirectory, Unreadable, is_scrambled,
    is_volatile_database_path, is_volatile_path, stable_path,
};
pub use facts::{
    AgeRule, ChainLink, DuplicityChain, Facts, FileHashes, INTERLOCK_CONFIG, InnerSnapshotArchive,
    InnerSnapshotArchives, Listing, ListingReader, LossSigns, OlderChainFault, OtherFile, Packaging, PackagingLayer,
    RequestedFiles, RequiredFiles, RequiredMatches, SizeRule, SnapshotArchive, VerifiedSet, VerifiedSets,
    advice_for_required, suggests_data_loss,
};
pub use fields::Level;
pub use level::{Absence, ArchivedFiles, DirectoryTime, MemberHashes, PathSample, looks_full};
pub use loss::LossEvidence;
pub use migrate::{LoadError, Stored, load, reported_archives};
pub use order::{CLOCK_TOLERANCE, SeriesPosition, in_order, longest_ascent, plausible_times};
pub use readiness::Readiness;
pub use schema::Schema;
pub use series::{
    AgeLimit, AgeOrigin, BackupFile, BackupSeries, DatedBackup, FilePattern, GroupRule, Grouping, MaxAge, Schedule,
    SeriesTable, SeriesTables, Strays, Weekdays, date_in, directory_words, final_path, identifying_words,
    intended_path, literal_pattern, name_before_rejection, propose_patterns, rotation, short_name, split_suffix,
    strays, words_of,
};
pub use size::{BackupSize, SizeChange, is_much_smaller, usual_size};
pub use trend::{FindDrop, Shrinkage, Trend, TrendStep};
