//! Runs audits for programs that use the library.

mod options;
mod result;

use std::io;
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use veritar_core::SecretProvider;
use veritar_io::ArchivePath;
use veritar_verify::{Error, FoundArchives};

use crate::collection::{AuditSources, BackupCollection};
use crate::reading::{AuditAttempt, AuditRun, Batch};

pub use crate::readiness::Readiness;
pub use options::{AuditOptions, ClusterPart};
pub use result::{Audit, AuditSubject, RestoreStep};

/// Verifies the backups at `paths`, and says whether each series and each cluster can be restored from them.
///
/// A path is a directory, an archive, or a URL if the feature `object-store` is on. The verdicts are those of
/// `veritar audit` without a configuration file and without `--results`. Each call reads all archives.
///
/// ```
/// # mod veritar { pub use {veritar_audit::library::*, veritar_core::KnownSecrets}; }
/// use veritar::{AuditOptions, ClusterPart, KnownSecrets, Readiness};
/// # std::env::set_current_dir("../..")?;
///
/// // The cluster also needs a backup of UCP.
/// let options = AuditOptions::default().parts([ClusterPart::Swarm, ClusterPart::Ucp]);
/// let audit = veritar::audit(["corpus/good/swarm.tgz"], &options, &mut KnownSecrets::default())?;
///
/// assert_eq!(audit.verdict(), Readiness::NotReady);
/// assert!(audit.clusters()[0].findings().iter().any(|finding| finding.code.id == "audit/part-missing"));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Errors
/// Fails if a secret cannot be fetched. A file or directory that cannot be read is [part of the result](Audit::unread).
pub fn audit(
    paths: impl IntoIterator<Item = impl AsRef<Path>>,
    options: &AuditOptions,
    secrets: &mut dyn SecretProvider,
) -> Result<Audit, Error> {
    let named: Vec<ArchivePath> = paths.into_iter().map(|path| location_of(path.as_ref())).collect();
    let (mut verifying, auditing) = options.resolve();
    let exclusions = (*verifying.exclusions).clone().below(&named);
    let found = FoundArchives::new(exclusions, &verifying.rules).checking_all_layers().at(&named);
    verifying.exclusions = Arc::clone(found.exclusions());
    let mut collection = BackupCollection::new(&named, found, auditing);
    let (archives, held_lists) = (collection.found().paths.clone(), collection.held_lists());

    let mut secret_error = None;
    std::thread::scope(|scope| {
        let run = AuditRun::new(Batch::new(verifying, secrets)).below(&named);
        Arc::new(run.comparing_files(Vec::new(), held_lists.clone())).verify(&archives, &scope, |position, attempt| {
            if let AuditAttempt::NoSecret(_, error) = attempt {
                secret_error = Some(error);
                return ControlFlow::Break(());
            }
            if let Some(record) = attempt.into_record() {
                collection.add(position, record);
            }
            ControlFlow::Continue(())
        });
    });
    if let Some(error) = secret_error {
        return Err(error);
    }

    let members = &|archive: &ArchivePath| held_lists.members(archive);
    match collection.audit(&AuditSources { members: Some(members), ..AuditSources::default() }) {
        Ok(audited) => Ok(Audit::new(audited)),
        Err(error) => Err(Error::Input { archive: "the results".to_owned(), error: io::Error::other(error) }),
    }
}

fn location_of(path: &Path) -> ArchivePath {
    path.to_str().map_or_else(|| path.into(), ArchivePath::from_report_source)
}
