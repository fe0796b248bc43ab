//! Presents the result of an audit to programs.

use std::fmt;
use std::io::{self, Write};

use veritar_core::{Finding, Subject};
use veritar_history::document::ArchiveRecord;
use veritar_report::write_json_pretty;
use veritar_steps::{DatabaseNames, Step};

use crate::cluster::BackupSet;
use crate::collection::AuditedBackups;
use crate::readiness::Readiness;
use crate::reading::may_change_on_retry;
use crate::render::{self, audit_document};

/// The result of [`audit()`](super::audit).
pub struct Audit {
    clusters: Vec<AuditSubject>,
    series: Vec<AuditSubject>,
    unread: Vec<String>,
    audited: AuditedBackups,
}

/// The result for one cluster, or for one series of other backups.
#[derive(Debug, Clone)]
pub struct AuditSubject {
    name: String,
    verdict: Readiness,
    findings: Vec<Finding>,
    archives: Vec<String>,
    steps: Vec<RestoreStep>,
}

/// A step of a restore.
#[derive(Debug, Clone)]
pub struct RestoreStep(render::RestoreStep);

impl Audit {
    pub(super) fn new(mut audited: AuditedBackups) -> Self {
        let AuditedBackups { audit, records, .. } = &mut audited;
        let clusters = audit.sets.iter().map(|set| AuditSubject::of_cluster(set, records)).collect();

        let mut names = DatabaseNames::default();
        let mut series = Vec::new();
        for listed in &audit.series.listed {
            series.push(AuditSubject {
                name: listed.name.clone(),
                verdict: listed.verdict,
                findings: listed.findings().map(|finding| about_series(finding, &listed.name)).collect(),
                archives: listed.restored().map(|backup| backup.path.clone()).collect(),
                steps: RestoreStep::all(listed.steps(records, &audit.options.series, &mut names)),
            });
        }

        let mut unread = audit.unread.clone();
        for (index, record) in records.iter().enumerate() {
            if may_change_on_retry(record) {
                unread.push(record.error.clone().unwrap_or_else(|| record.source.clone()));
                // The command says this with its exit code, which a program does not get.
                audit.verdict = audit.verdict.max(Readiness::Undecided);
            } else if audit.unidentified.contains(&index) {
                unread.push(format!("{}: it is damaged or encrypted, and may belong to a cluster", record.source));
            }
        }
        Self { clusters, series, unread, audited }
    }

    /// Returns the worst verdict of the clusters, or of the series if there is no cluster. It is never
    /// [`Readiness::Ready`] if no backup was found, or if anything is [unread](Self::unread).
    #[must_use]
    pub fn verdict(&self) -> Readiness {
        self.audited.audit.verdict
    }

    /// Returns the Docker clusters.
    #[must_use]
    pub fn clusters(&self) -> &[AuditSubject] {
        &self.clusters
    }

    /// Returns the series that belong to no cluster, such as the nightly dumps of one database.
    #[must_use]
    pub fn series(&self) -> &[AuditSubject] {
        &self.series
    }

    /// Returns a message for each file or directory that could not be read or identified.
    #[must_use]
    pub fn unread(&self) -> &[String] {
        &self.unread
    }

    /// Writes the report of `veritar audit --format json`, which has all details.
    ///
    /// # Errors
    /// Fails if `out` does.
    pub fn write_json(&self, mut out: impl Write) -> io::Result<()> {
        let AuditedBackups { audit, records, packed, .. } = &self.audited;
        write_json_pretty(&mut out, &audit_document(audit, records, true).with_full_records(packed))?;
        out.write_all(b"\n")?;
        out.flush()
    }
}

/// A finding that is about no single archive is about its whole series.
fn about_series(finding: &Finding, series: &str) -> Finding {
    let subject = finding.subject.clone().unwrap_or_else(|| Subject::Series(series.to_owned()));
    finding.clone().about(subject)
}

impl fmt::Debug for Audit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Audit")
            .field("verdict", &self.verdict())
            .field("clusters", &self.clusters)
            .field("series", &self.series)
            .field("unread", &self.unread)
            .finish_non_exhaustive()
    }
}

impl AuditSubject {
    fn of_cluster(set: &BackupSet, records: &[ArchiveRecord]) -> Self {
        let archives = set.to_restore.iter().filter_map(|part| records.get(part.archive?));
        Self {
            name: set.cluster.clone().unwrap_or_else(|| "unknown".to_owned()),
            verdict: set.verdict,
            findings: set.findings.clone(),
            archives: archives.map(|record| record.source.clone()).collect(),
            steps: RestoreStep::all(set.lossy_steps(records)),
        }
    }

    /// Returns the name of the series, or the identifier of the cluster. That is `unknown` if no archive states it.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns whether the newest backup can be restored.
    #[must_use]
    pub fn verdict(&self) -> Readiness {
        self.verdict
    }

    /// Returns the errors, warnings and notes. Their [`subject`](Finding::subject) says what each is about.
    #[must_use]
    pub fn findings(&self) -> &[Finding] {
        &self.findings
    }

    /// Returns the paths of the best archives to restore, in their order. Unless the verdict is [`Readiness::Ready`],
    /// they may be older or incomplete, or there may be none.
    #[must_use]
    pub fn archives(&self) -> &[String] {
        &self.archives
    }

    /// Returns the steps that restore the [archives](Self::archives).
    #[must_use]
    pub fn steps(&self) -> &[RestoreStep] {
        &self.steps
    }
}

impl RestoreStep {
    fn all(steps: Vec<Step>) -> Vec<Self> {
        steps.into_iter().map(|step| Self(step.into())).collect()
    }

    /// Returns a short instruction for a person.
    #[must_use]
    pub fn action(&self) -> &str {
        &self.0.action
    }

    /// Returns a warning if the command deletes, stops or starts something. Show it before the command runs.
    #[must_use]
    pub fn warning(&self) -> Option<&str> {
        self.0.warning.as_deref()
    }

    /// Returns the prerequisites, such as free space or a file with the passphrase.
    #[must_use]
    pub fn needs(&self) -> &[String] {
        &self.0.needs
    }

    /// Returns the commands for bash, or `None` if a person has to do the step.
    #[must_use]
    pub fn command(&self) -> Option<&str> {
        self.0.command.as_deref()
    }

    /// Returns a way to confirm that the step has worked.
    #[must_use]
    pub fn check(&self) -> Option<&str> {
        self.0.check.as_deref()
    }
}
