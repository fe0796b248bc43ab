//! Defines the options that programs can give to an audit.

use std::time::Duration;

use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};
use veritar_history::cluster::PartKind;
use veritar_verify::VerifyOptions;

/// The requirements that [`audit()`](super::audit) checks. The defaults are those of the command.
#[derive(Debug, Clone, Default)]
#[must_use]
pub struct AuditOptions {
    verifying: VerifyOptions,
    max_age: Option<Duration>,
    parts: Vec<ClusterPart>,
}

/// One of the things in a Docker cluster that are backed up separately.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum ClusterPart {
    /// The state of the Swarm.
    Swarm,
    /// UCP or MKE.
    Ucp,
    /// The metadata of DTR or MSR.
    Dtr,
    /// The images in the registry.
    Images,
}

impl AuditOptions {
    /// Verifies each archive with `verifying`. Its severities, `fail_on_warning` and `restore_time` also apply to the
    /// audit. Each audit reads the clock, so `now` is ignored.
    pub fn new(verifying: VerifyOptions) -> Self {
        Self { verifying, max_age: None, parts: Vec::new() }
    }

    /// Limits the age of the newest backups, as `--max-age` does. By default, the limit follows from their schedule.
    pub fn max_age(self, max_age: Duration) -> Self {
        Self { max_age: Some(max_age), ..self }
    }

    /// Requires a cluster with these parts, as `--parts` does. By default, the parts are inferred from the backups.
    pub fn parts(self, parts: impl IntoIterator<Item = ClusterPart>) -> Self {
        Self { parts: parts.into_iter().collect(), ..self }
    }

    pub(super) fn resolve(&self) -> (VerifyOptions, crate::options::AuditOptions) {
        let mut verifying = self.verifying.clone();
        verifying.read.blobs = true;
        // A service may keep its options for weeks. With the time of their creation, no backup would ever be too old.
        verifying.read.now = Some(Timestamp::now().as_second());

        let mut auditing = crate::options::AuditOptions::for_verification(&verifying);
        auditing.max_age = self.max_age.map(|age| SignedDuration::try_from(age).unwrap_or(SignedDuration::MAX));
        auditing.parts = self.parts.iter().map(|part| part.kind()).collect();
        auditing.grouping.zone = TimeZone::system();
        (verifying, auditing)
    }
}

impl ClusterPart {
    fn kind(self) -> PartKind {
        match self {
            Self::Swarm => PartKind::Swarm,
            Self::Ucp => PartKind::Ucp,
            Self::Dtr => PartKind::Dtr,
            Self::Images => PartKind::Images,
        }
    }
}
