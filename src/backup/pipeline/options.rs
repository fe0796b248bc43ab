//! Defines the options that all products share, and derives the file name of the archive from them.
//!
//! A *product* is the thing that is backed up, such as Docker Swarm.

use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::time::Duration;

use veritar_history::ItemChoices;
use veritar_io::ObjectLock;
use veritar_verify::{Percent, VerifyOptions};

use crate::context::BackupContext;
use crate::encrypt::ArchiveEncoding;
use crate::naming::later_name;
use crate::product::{Inspection, ProductFormat};
use crate::publish::{PublishError, Retention, Target, check_mounted};

/// The maximum number of backups of one host that can start in the same second.
const MAX_SAME_SECOND: i64 = 60;

/// Options that are the same for all products.
pub struct BackupOptions {
    /// The level of the backup, if the user has stated it.
    pub level: Option<veritar_history::Level>,
    /// The directory or object store that receives the archive.
    pub target: Target,
    /// A mount point that must be mounted and must contain the target directory.
    pub required_mount: Option<PathBuf>,
    /// How long to wait while another run has locked the directory.
    pub lock_timeout: Duration,
    /// The file name of the archive without its extension. The default is [`Inspection::name`].
    pub name: Option<String>,
    /// The name of the series that the archive belongs to. The default is [`Inspection::family`].
    pub series: Option<String>,
    /// A backup plan is a file that lists several backups. If some of its entries share one series, this identifies the
    /// entry that this run executes.
    pub plan_entry: Option<String>,
    /// The compression and encryption of the archive. They are ignored if the product encrypts the archive itself.
    pub encoding: ArchiveEncoding,
    /// The options for verifying the archive.
    pub verify: VerifyOptions,
    /// Whether there is a passphrase or secret key that decrypts the archive.
    pub can_decrypt: bool,
    /// Whether the archive is read back from the disk before it is published.
    pub read_back: bool,
    /// The object lock that protects the archive and its receipt in an object store. It is ignored for a directory on a
    /// disk.
    pub object_lock: Option<ObjectLock>,
    /// The amount of PAR2 recovery data to write, as a percentage of the size of the archive.
    pub redundancy: Option<Percent>,
    /// The retention policy, which decides which older archives are kept.
    pub retention: Retention,
    /// The user's decisions about items that earlier backups had.
    pub items: ItemChoices,
    /// Whether a failed archive is kept or deleted.
    pub on_failure: OnFailure,
}

/// Chooses whether a failed archive is kept or deleted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnFailure {
    /// Delete the failed archive.
    Discard,
    /// Keep the failed archive together with a report.
    Keep,
    /// Keep the failed archive together with a report, but keep at most this many failed archives.
    KeepNewest(NonZeroUsize),
}

impl BackupOptions {
    pub(super) fn check_mounted(&self) -> Result<(), PublishError> {
        let Some(directory) = self.target.directory() else { return Ok(()) };
        check_mounted(directory, Path::new("/etc/fstab"), self.required_mount.as_deref())
    }

    /// Returns the encoding that veritar applies. It applies none to an archive that the product has already encrypted.
    pub(super) fn encoding_for(&self, format: ProductFormat) -> ArchiveEncoding {
        match format {
            ProductFormat::Tar => self.encoding.clone(),
            ProductFormat::OpenPgp => ArchiveEncoding::default(),
        }
    }

    /// Returns the file name of the archive with its extensions. `default_name` is used unless the user gave a name.
    pub(super) fn file_name(&self, default_name: &str, inspection: &Inspection, encoding: &ArchiveEncoding) -> String {
        let name = self.name.as_deref().unwrap_or(default_name);
        match (inspection.format, &inspection.suffix) {
            (ProductFormat::OpenPgp, _) => format!("{name}.tar.gpg"),
            (ProductFormat::Tar, None) => format!("{name}.{}", encoding.extension()),
            (ProductFormat::Tar, Some(suffix)) => {
                // The product's suffix takes the place of `tar`, as in `NAME.sql.gz`.
                let layers = encoding.extension().strip_prefix("tar").unwrap_or_default();
                let dot = if suffix.is_empty() { "" } else { "." };
                format!("{name}{dot}{suffix}{layers}")
            }
        }
    }

    /// Returns the names to try if the default name is taken. Each has a time that is one second later than the last.
    /// There are none if the user gave a name.
    pub(super) fn later_names(&self, inspection: &Inspection, context: &BackupContext) -> impl Iterator<Item = String> {
        let limit = if self.name.is_none() { MAX_SAME_SECOND } else { 0 };
        (1..limit).map_while(move |seconds| later_name(&inspection.name, &context.now, seconds))
    }
}
