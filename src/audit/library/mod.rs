//! Runs audits for programs that use the library. Everything that is public here stays for good.

mod options;
mod result;

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

use veritar_core::SecretProvider;
use veritar_io::ArchivePath;
use veritar_verify::{Archive, Error, Exclusions, FolderChecksums, FoundArchives, SurveyRequest, verify_with_facts};

use crate::collection::{AuditSources, BackupCollection};
use crate::verification::{record_attempt, survey_for_steps};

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
    audit_locations(&named, options, secrets)
}

fn location_of(path: &Path) -> ArchivePath {
    path.to_str().map_or_else(|| path.into(), ArchivePath::from_report_source)
}

fn audit_locations(
    named: &[ArchivePath],
    options: &AuditOptions,
    secrets: &mut dyn SecretProvider,
) -> Result<Audit, Error> {
    let (verifying, auditing) = options.resolve();
    let found = FoundArchives::new(Exclusions::default(), &verifying.rules).checking_all_layers().at(named);
    let mut collection = BackupCollection::new(named, found, auditing);
    let held_lists = collection.held_lists();
    let checksums = Arc::<FolderChecksums>::default();
    checksums.search_up_to(named);

    for (position, path) in collection.found().paths.clone().iter().enumerate() {
        let survey = SurveyRequest { profile: Some(Vec::new()), ..survey_for_steps() };
        let archive = Archive::of(path).sharing(&checksums).listed_in(held_lists.target(path));
        let started = Instant::now();
        let result = verify_with_facts(archive, survey.into(), &verifying, secrets);
        if let Err(error @ Error::Secret(_)) = result {
            return Err(error);
        }
        let (record, _) = record_attempt(path, result.map(Some), started.elapsed());
        collection.add(position, record);
    }

    let members = &|archive: &ArchivePath| held_lists.members(archive);
    match collection.audit(&AuditSources { members: Some(members), ..AuditSources::default() }) {
        Ok(audited) => Ok(Audit::new(audited)),
        Err(error) => Err(Error::Input { archive: "the results".to_owned(), error: io::Error::other(error) }),
    }
}
