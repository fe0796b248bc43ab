//! Warns about the way in which the newest backup was made: on which machine, with which problems, and from what.

use veritar_core::{code, escaped_short};
use veritar_history::document::ArchiveRecord;
use veritar_history::stable_path;

use super::{Backup, Checks, finding};
use crate::run_warnings::run_warnings;

impl Checks<'_> {
    pub(super) fn report_other_machine(&mut self, newest: &Backup) {
        if let Some(other) = self.receipt(newest).and_then(|receipt| receipt.competing_archive.as_ref()) {
            let (newest, other) = (newest.name(), escaped_short(other.as_bytes()));
            let message =
                format!("{newest} is the newest backup, but {other} from another machine may have the current data");
            self.add(finding(&code::AUDIT_TWO_MACHINES, message));
        }
    }

    /// Each kind of warning is repeated for one link. A file that changed during one link is also in the next.
    pub(super) fn repeat_run_warnings(&mut self, chain: &[&Backup], records: &[ArchiveRecord]) {
        let mut repeated = Vec::new();
        for link in chain.iter().rev() {
            let mut warnings =
                self.record(link).map(|record| run_warnings(record, records, &self.accepted)).unwrap_or_default();
            warnings.retain(|warning| !repeated.contains(&warning.code));
            repeated.push(&code::AUDIT_CHANGED_FILE);
            for warning in warnings {
                repeated.push(warning.code);
                self.add(warning);
            }
        }
    }

    pub(super) fn report_links(&mut self, newest: &Backup, record: &ArchiveRecord) {
        if newest.is_incremental {
            return;
        }
        for link in record.profile().iter().flat_map(|own| &own.bare_links) {
            let path = stable_path(link.path.as_bytes());
            let event = format!("{}/{path}", code::AUDIT_ONLY_LINKS.id);
            let has_link = |other: &ArchiveRecord| {
                other
                    .profile()
                    .iter()
                    .flat_map(|own| &own.bare_links)
                    .any(|own| stable_path(own.path.as_bytes()) == path)
            };
            if self.is_still_accepted(&event, has_link) {
                continue;
            }
            let (link, target) = (escaped_short(link.path.as_bytes()), escaped_short(link.target.as_bytes()));
            let message = format!("{} has hardly any files, and {link} is only a link to {target}", newest.name());
            let warning = finding(&code::AUDIT_ONLY_LINKS, message);
            self.add(self.accepted.offer(warning, "another job does that", &event, newest.start()));
        }
    }
}
