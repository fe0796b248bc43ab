//! The options of a backup that are the same for all products, and the archive names that follow from them.

use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::time::Duration;

use veritar_io::ObjectLock;
use veritar_verify::{Percent, VerifyOptions};

use crate::context::BackupContext;
use crate::encrypt::ArchiveEncoding;
use crate::naming::later_name;
use crate::product::{Inspection, ProductFormat};
use crate::publish::{PublishError, Retention, Target, check_mounted};

/// Limit for backups of a host that start in the same second.
const MAX_SAME_SECOND: i64 = 60;

/// Options that are the same for all products.
pub struct BackupOptions {
    /// The target folder.
    pub target: Target,
    /// A mount point that must hold the folder.
    pub required_mount: Option<PathBuf>,
    /// How long to wait while another run has locked the folder.
    pub lock_timeout: Duration,
    /// File name of the archive, without extension; `None` uses [`Inspection::name`].
    pub name: Option<String>,
    /// The series that the archive belongs to; `None` uses [`Inspection::family`].
    pub series: Option<String>,
    /// Tells this backup from the other entries of its plan that share its series.
    pub plan_entry: Option<String>,
    /// Compression and encryption. Ignored if the product encrypts.
    pub encoding: ArchiveEncoding,
    /// Options of the verifier.
    pub verify: VerifyOptions,
    /// Whether there is a passphrase or secret key that decrypts the archive.
    pub can_decrypt: bool,
    /// Whether the archive is read back from the disk before it is published.
    pub read_back: bool,
    /// Protection of the archive and its receipt in a store. Ignored for a folder on a disk.
    pub object_lock: Option<ObjectLock>,
    /// The size of the PAR2 recovery data that is written beside the archive.
    pub redundancy: Option<Percent>,
    /// Which older archives are kept.
    pub retention: Retention,
    /// Whether a failed archive is kept or deleted.
    pub on_failure: OnFailure,
}

/// Chooses whether a failed archive is kept or deleted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnFailure {
    /// Delete it.
    Discard,
    /// Keep it with a report.
    Keep,
    /// Keep it with a report, and delete older failed archives beyond this number.
    KeepNewest(NonZeroUsize),
}

impl BackupOptions {
    pub(super) fn check_mounted(&self) -> Result<(), PublishError> {
        let Some(folder) = self.target.folder() else { return Ok(()) };
        check_mounted(folder, Path::new("/etc/fstab"), self.required_mount.as_deref())
    }

    pub(super) fn encoding_for(&self, format: ProductFormat) -> ArchiveEncoding {
        match format {
            ProductFormat::Tar => self.encoding.clone(),
            ProductFormat::OpenPgp => ArchiveEncoding::default(),
        }
    }

    /// `name` is used if none was given.
    pub(super) fn file_name(&self, name: &str, inspection: &Inspection, encoding: &ArchiveEncoding) -> String {
        let name = self.name.as_deref().unwrap_or(name);
        match (inspection.format, &inspection.suffix) {
            (ProductFormat::OpenPgp, _) => format!("{name}.tar.gpg"),
            (ProductFormat::Tar, None) => format!("{name}.{}", encoding.extension()),
            (ProductFormat::Tar, Some(suffix)) => {
                let layers = encoding.extension().strip_prefix("tar").unwrap_or_default();
                let dot = if suffix.is_empty() { "" } else { "." };
                format!("{name}{dot}{suffix}{layers}")
            }
        }
    }

    /// Names with a later second, unless a name was given.
    pub(super) fn later_names(&self, inspection: &Inspection, context: &BackupContext) -> impl Iterator<Item = String> {
        let seconds = (1..MAX_SAME_SECOND).take_while(move |_| self.name.is_none());
        seconds.map_while(move |seconds| later_name(&inspection.name, context, seconds))
    }
}
