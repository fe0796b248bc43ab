//! Collects the findings about a cluster, and remembers which of them a quiet audit prints.

use std::collections::BTreeSet;

use veritar_core::{Area, Finding};

use crate::alarms::is_alarming_in_audit;
use crate::options::AuditOptions;
use crate::readiness::{Readiness, readiness_of};
use crate::series::stale::is_only_stale;

#[derive(Default)]
pub(super) struct SetFindings {
    pub(super) all: Vec<Finding>,
    /// The positions of the warnings that a quiet audit prints.
    pub(super) alarms: BTreeSet<usize>,
}

impl SetFindings {
    /// Removes the findings about a stale directory if the set is not ready anyway, so that its fault stands alone.
    pub(super) fn without_staleness_beside_faults(self) -> Self {
        if readiness_of(&self.all, false) != Readiness::NotReady {
            return self;
        }
        let mut kept = Self { all: Vec::new(), alarms: BTreeSet::new() };
        for (position, finding) in self.all.into_iter().enumerate().filter(|(_, finding)| !is_only_stale(finding)) {
            kept.alarms.extend(self.alarms.contains(&position).then_some(kept.all.len()));
            kept.all.push(finding);
        }
        kept
    }
    /// Adds findings with the severities in `options`. Those that were copied from an archive keep the severity that
    /// its verification gave them.
    pub(super) fn add(&mut self, findings: impl IntoIterator<Item = Finding>, options: &AuditOptions) {
        for mut finding in findings {
            if Area::of(finding.code).is_about_several_backups() {
                finding = options.severities.apply(finding);
            }
            let is_alarm = is_alarming_in_audit(&finding, &options.lowered);
            self.push(finding, is_alarm);
        }
    }

    /// Adds a finding that has its final severity.
    pub(super) fn push(&mut self, finding: Finding, is_alarm: bool) {
        if is_alarm {
            self.alarms.insert(self.all.len());
        }
        self.all.push(finding);
    }
}
