//! Runs backups, verifies each archive while it is written, publishes it, and deletes old ones.
//!
//! This crate is internal and may change in any release. The stable interface is the crate `veritar`.
//!
//! ```text
//! swarm, images ──► a directory, packed as tar ──┐
//! ucp, dtr, msr ──► the output of a command ─────┼─► compress, encrypt ──┬─► publish
//! ucp_api ────────► a file that UCP wrote ───────┤                       └─► verify the same bytes
//! command ────────► any of these three ──────────┘
//! ```
//!
//! A [`Product`], such as [`Swarm`], only knows what to run and which bytes are the archive. [`back_up`] does the rest
//! for all products. It compresses, encrypts and verifies the bytes. If the archive passes, it is *published*: it gets
//! its final name in the [`Target`], and a [receipt](veritar_history#terms) is written next to it.
//!
//! A [`Pruner`] applies a [`Retention`] policy to a [series](veritar_history#terms), and [`Status`] summarises the
//! receipts.
//!
//! The supported products are Docker Swarm, the cluster manager UCP (Universal Control Plane, later renamed MKE), and
//! the image registry DTR (Docker Trusted Registry, later renamed MSR).
//!
//! # Example
//!
//! This backs up the output of a command into a new directory.
//!
//! ```
//! use std::sync::Arc;
//! use std::time::Duration;
//!
//! use jiff::{Timestamp, tz::TimeZone};
//! use veritar_backup::{BackupContext, BackupOptions, Command, CommandBackup, CommandOptions, OnFailure, back_up};
//! use veritar_core::KnownSecrets;
//! use veritar_verify::VerifyOptions;
//! # std::env::set_current_dir("../..")?;
//!
//! let target = tempfile::tempdir()?;
//! let mut product = CommandBackup::new(CommandOptions {
//!     name: "ucp".to_owned(),
//!     command: Some(Command::new("cat").arg("corpus/good/ucp-mke-3.4.5.tar")),
//!     path: None,
//!     suffix: None,
//!     target: None,
//! });
//! let options = BackupOptions {
//!     target: target.path().into(),
//!     required_mount: None,
//!     level: None,
//!     lock_timeout: Duration::ZERO,
//!     name: None,
//!     series: None,
//!     plan_entry: None,
//!     encoding: Default::default(),
//!     verify: VerifyOptions::default(),
//!     items: Default::default(),
//!     can_decrypt: true,
//!     read_back: false,
//!     object_lock: None,
//!     redundancy: None,
//!     retention: Default::default(),
//!     on_failure: OnFailure::Keep,
//! };
//! let now = Timestamp::now().to_zoned_datetime(TimeZone::UTC);
//! let context = BackupContext::new(Arc::default(), now, Arc::new(|_progress| {}));
//!
//! let result = back_up(&mut product, &options, &context, &mut KnownSecrets::default());
//! assert!(result.receipt.has_passed());
//! assert!(target.path().join(&result.receipt.archive).is_file());
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! # Design
//!
//! **Publishing.** Until an archive has passed, it is a hidden file on a disk, or an unfinished upload in an object
//! store. The trait [`Files`](veritar_io::store::Files) hides this difference from the code that publishes archives,
//! prunes them and stores audit results.
//!
//! **Deletion.** A single function, [`plan_deletions`], decides which archives are deleted, and it performs no I/O.
//! Each deletion needs a *witness*: a newer archive that is kept, is intact now, backs up the same thing, opens with
//! the same secret, is not much smaller, and has no new warning about lost data. `publish/witness.rs` has every
//! condition. A receipt's *level* says whether the archive is full, and only a stated or proved level permits a
//! deletion (`level/basis.rs`).
//!
//! **Renamed hosts and clones.** A new host name with a known machine identifier is either a renamed host or a clone.
//! veritar assumes a rename, until a host with the earlier name writes another backup. Each receipt stores a *lineage*,
//! which is a number that identifies the host across renames. The conclusion thus survives when older receipts are
//! deleted.
//!
//! **The output path of a command.** veritar deletes `--path` only if it can prove that everything in it was created
//! during the run, and that no mount at, above or below it has changed (`command/created.rs`). After a crash there is
//! no such proof, so later runs only warn.
//!
//! **Downtime.** A Swarm backup stops the Docker engine. A second process restarts the engine, and runs in its own
//! systemd unit so that it survives veritar. The engine is running again before veritar writes to the target or waits
//! for the verdict (`swarm/downtime.rs`).
//!
//! **Encryption.** This crate has its own writer for version 1 of OpenPGP's encrypted data packet (SEIPD), because the
//! writer of the sequoia library took twice as long, and an engine may be stopped during that time.
//!
//! **PAR2.** PAR2 files hold recovery data for an archive. The receipt lists them before they are written, so the
//! receipt never has to change. If a crash interrupts the writing, `status` reports the missing files, and the existing
//! ones are later deleted with the archive. The recovery data is computed piece by piece, so memory use does not grow
//! with the archive.

mod client;
mod command;
mod context;
mod docker;
mod dtr;
mod encrypt;
mod error;
mod files;
mod http;
mod images;
mod known_errors;
mod jobs;
mod kubernetes;
mod level;
mod msr;
mod naming;
mod ping;
mod pipeline;
mod product;
mod product_file;
mod product_image;
mod publish;
mod receipt;
mod secret_change;
mod series;
mod status;
mod swarm;
mod ucp;
mod ucp_api;
mod volume;

pub use command::{CommandBackup, CommandOptions};
pub use context::BackupContext;
pub use dtr::{Dtr, DtrOptions, UcpTrust};
pub use encrypt::{ArchiveEncoding, CertificateFile, Compression, Encryption, SeipdVersion};
pub use error::BackupError;
pub use files::{Exclusion, FileSelection, FilesBackup};
pub use http::TrustedCas;
pub use images::{ImageSource, Images, ImagesOptions};
pub use kubernetes::KubernetesCluster;
pub use msr::{Msr, MsrOptions};
pub use naming::command_series;
pub use ping::{PingEvent, PingUrl};
pub use pipeline::{BackupOptions, BackupResult, OnFailure, Preview, back_up, preview};
pub use product::{PlannedStep, Product, rules_for};
pub use publish::{
    Expired, Pruner, PublishError, Retention, StoredReceipts, Target, TargetDirectory, held_archives,
    write_refusal_report,
};
pub use receipt::receipt_of_refusal;
pub use status::{Expectations, Status, write_status, write_status_metrics};
pub use swarm::{Swarm, SwarmOptions, run_restart_helper};
pub use ucp::{Ucp, UcpOptions};
pub use ucp_api::{UcpApi, UcpApiOptions, UcpApiTiming, UcpHistory, UcpHistoryEntry};
pub use veritar_history::cluster::Orchestrator;
pub use veritar_io::process::{
    Command, CommandProgress, ProgressHandler, find_executables, isolated, isolated_with_user_locale, run_command,
};

// Only the tests, benchmarks and fuzz targets use these.
pub use encrypt::{CertificateError, EncryptError};
pub use jobs::join_job;
pub use kubernetes::VolumeSource;
pub use level::{
    EarlierBackups, IncrementalMode, LevelEvidence, MissingFiles, SnapshotChange, Source, SourceTree, record_level,
};
pub use product::{Inspection, ProductFormat, ProductReport};
pub use publish::{
    ArchiveWriter, Inventory, JobSelection, KeepReason, PendingArchive, PublishedArchive, RESERVE_BYTES, ReadBack,
    StoredArchive, StoredFileState, WrittenArchive, check_mounted, expired_failed, plan_deletions,
};
pub use secret_change::{EarlierArchives, Opening, compare_secrets};
pub use series::join_series;
pub use veritar_io::process::{CommandError, CommandFailure, CommandRun, ExitStatus, MAX_STDERR_BYTES, REDACTED};
