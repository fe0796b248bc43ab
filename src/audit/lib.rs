//! Says whether backups can be restored.
//!
//! This crate is internal and may change in any release. The stable interface is the crate `veritar`.
//!
//! A Docker Enterprise cluster is backed up in up to four *parts* (see [`PartKind`]):
//!
//! 1. Swarm, which runs the containers.
//! 2. UCP (Universal Control Plane), the management layer on top of Swarm.
//! 3. The metadata of DTR (Docker Trusted Registry), the cluster's image registry.
//! 4. The images in that registry.
//!
//! A *record* is the JSON report on a verified archive.
//!
//! [`audit()`] reads only records, so the archives can be verified in advance or on other machines. It sorts them into
//! [`Series`], such as the nightly dumps of one database, and checks each. The series of a cluster's parts make up its
//! [`BackupSet`]. The [`Audit`] has a [`Readiness`] for each cluster, and for each other series.
//!
//! | module | main items | job |
//! |---|---|---|
//! | `collection` | [`BackupCollection`] | Gathers the records, receipts and history of the backups in directories. |
//! | `reading` | [`Batch`], [`AuditRun`] | Verifies many archives, for the library and for the commands. |
//! | `cluster` | [`BackupSet`] | Checks that the series of a cluster's parts fit together. |
//! | `series` | [`SeriesAudit`], [`Series`] | Checks each series, including those of clusters. |
//! | `results` | [`Results`], [`Catalog`] | Stores verdicts, the history of each path, and the members of archives. |
//! | [`library`] | [`library::audit`] | Is the interface for programs. |
//! | `render` | [`write_audit`], [`audit_document`] | Writes an audit as text and as JSON. |
//!
//! # Example
//!
//! A backup of UCP alone is not enough to restore a cluster, because the backup of its Swarm is missing.
//!
//! ```
//! use veritar_audit::{AuditOptions, PartKind, Readiness, audit};
//! use veritar_core::KnownSecrets;
//! use veritar_report::{ArchiveReport, archive_record};
//! use veritar_verify::{VerifyOptions, verify};
//! # std::env::set_current_dir("../..")?;
//!
//! let path = "corpus/good/ucp-mke-3.4.5.tar";
//! let outcome = verify(path, &VerifyOptions::default(), &mut KnownSecrets::default())?;
//! let record = archive_record(&ArchiveReport::Outcome(Box::new(outcome)), None);
//!
//! let mut options = AuditOptions::at(jiff::Timestamp::now());
//! options.parts = vec![PartKind::Swarm, PartKind::Ucp];
//! assert_eq!(audit(&[record], &options).verdict, Readiness::NotReady);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! # Design
//!
//! - A series is only ready with evidence that its newest backup is intact, recent and of the usual size
//!   (`series/checks`). It never stands in for a cluster that an option, a receipt or a file name announces.
//! - Archives are verified in the same way for clusters and series, because nobody knows in advance what a directory
//!   holds. An archive that lacks only rules is therefore inconclusive in its record, and the audit accepts it later.
//! - Several runs can share an audit without talking to each other. A run writes a file to a shared directory before it
//!   verifies an archive, and adds the result to that file afterwards. A file without a result tells the other runs
//!   that the archive is being read, or that reading it crashed the run.
//! - An audit of thousands of archives works on [summaries](summarize). The full records stay compressed in
//!   [`PackedRecords`] until a report needs them.
//! - `audit`, `rehearse`, `restore` and the library all use a [`BackupCollection`], and so choose the same archives. A
//!   rehearsal reads only those that its chains lead to.
//! - The series of a cluster's parts get the same checks as others, with the exceptions in `series/checks/part.rs`.
//!   `cluster` chooses the leading series of each part.
//! - The profiles in the records outlive their archives, and need no secret. They show which archives are increments
//!   (`series/levels.rs`), which series belong together (`series/joins.rs`), and which files are lost
//!   (`series/lost_files.rs`). An audit deletes no archive, so unlike a backup it may guess.
//! - The kind of a finding decides whether a quiet run prints it (`alarms.rs`).
//!
//! # From one run to the next
//!
//! ```text
//!                 ┌─► entry of the path ───► the next audit, or the run that merges
//! verification ───┼─► .history ────────────► records of deleted and overwritten backups
//!                 └─► .catalog ◄───────────► find, show, list, diff
//! ```
//!
//! The directory of `--results` is the only store. An entry holds the verdict on one path, and keeps the digests of the
//! last intact file, to notice decay. The history has a sighting for each version of a path, and a census for each
//! content. An audit adds the backups that are gone to its records, and then removes those that no series needs
//! (`series/dispensable.rs`).
//!
//! The catalog is a cache of every member, with its metadata and digest. It is encrypted if the archive is. Without
//! `--results`, an audit keeps at most 512 MiB of such lists.

mod acceptance;
mod alarms;
mod assessment;
mod before;
mod cluster;
mod collection;
mod details;
mod error;
mod expectations;
mod expiry;
pub mod library;
mod losses;
mod members;
mod observations;
mod older;
mod options;
mod series;
mod packed;
mod part;
mod points;
mod reading;
mod receipts;
mod policy;
mod record;
mod run_warnings;
mod rehearsal_check;
mod rehearsals;
mod readiness;
mod render;
mod required;
mod results;
mod stated_checks;

pub use alarms::{CompanionDumps, is_alarming};
pub use assessment::{Audit, audit};
pub use cluster::BackupSet;
pub use collection::{AuditSources, AuditedBackups, BackupCollection, MemberLists};
pub use error::AuditError;
pub use expectations::{SeriesExpectations, check_named_archive};
pub use expiry::OlderArchives;
pub use members::HeldLists;
pub use options::{AuditOptions, SeriesOptions, options_to_repeat};
pub use packed::{PackedRecord, PackedRecords, summarize};
pub use part::is_named_like_cluster_backup;
pub use policy::add_finding;
pub use readiness::Readiness;
pub use reading::{
    AuditAttempt, AuditRun, Batch, BatchProgress, Supervisor, Verified, for_each_archive, may_change_on_retry,
};
pub use receipts::{SeriesMember, in_series, read_receipts};
pub use record::is_other_file;
pub use rehearsals::{Rehearsals, history_error, read_rehearsals};
pub use render::{
    AuditRows, AuditTextOptions, RestoreStep, audit_document, audit_schema, headline, write_audit, write_audit_with,
    write_audited_archives, write_restore_losses, write_restore_step,
};
pub use results::{Catalog, CatalogEntry, JOB_FILES, OverviewSettings, Partition, ReadSettings, Results, Role, Start};
pub use series::{Draft, NewestChain, Series, SeriesAudit, include_failed_backups};
pub use stated_checks::StatedChecks;
pub use veritar_history::cluster::{AuditedArchive, PartKind};
pub use veritar_steps::{ClusterRestore, DtrPorts, RestoreTarget, Step, UserOptions, flaws, severity_options};
