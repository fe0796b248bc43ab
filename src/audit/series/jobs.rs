//! Divides a series into the [jobs](veritar_history::document::Jobs) that recur in it, so that each is checked against
//! its own schedule, sizes and contents.
//!
//! A series with increments is not divided. `--max-age` applies to the job with the newest backup, and the others
//! follow their own schedules. A scope that was used up to three times, and then no more, is no longer expected.

use std::collections::BTreeMap;

use veritar_history::ChainLink;
use veritar_history::document::SeriesJob;

use super::grouping::{Group, Member};

/// The label of a further job ends with this many digits of its identifier.
const LABEL_DIGITS: usize = 4;

/// Returns one group for each job. The widest job keeps the name of the series.
pub(super) fn divide(mut group: Group<'_>) -> Vec<Group<'_>> {
    // An increment can build on the backup of another job.
    let has_increments = group.records().any(|(_, record)| {
        let chain = record.receipt.as_ref().and_then(|receipt| receipt.chain.as_ref());
        chain.is_some_and(|chain| chain.is_incremental) || record.facts().link != ChainLink::Full
    });
    let jobs = || group.members.iter().filter_map(job_of);
    let (Some(oldest), Some(newest)) = (jobs().next().cloned(), jobs().next_back().cloned()) else {
        return vec![group];
    };
    if has_increments {
        return vec![group];
    }

    let mut members_by_job = BTreeMap::<SeriesJob, Vec<Member<'_>>>::new();
    let mut has_passed_oldest = false;
    for mut member in std::mem::take(&mut group.members) {
        // The numbers of the series also count the runs of the other jobs, which would look like deleted archives.
        member.dated.sequence = member.file.record().and_then(|record| record.receipt.as_ref()?.job_run.clone());
        let job = job_of(&member).cloned();
        has_passed_oldest |= job.is_some();
        // A deleted archive has no receipt that would tell its job.
        if job.is_some() || !member.file.record().is_some_and(|record| record.is_deleted) {
            let assumed = if has_passed_oldest { &newest } else { &oldest };
            members_by_job.entry(job.unwrap_or_else(|| assumed.clone())).or_default().push(member);
        }
    }

    let mut groups = Vec::new();
    for (job, members) in members_by_job {
        let digits: String = job.id.chars().filter(char::is_ascii_alphanumeric).take(LABEL_DIGITS).collect();
        let (name, label) = match job.omissions.as_str() {
            "" if groups.is_empty() => (group.name.clone(), group.label.clone()),
            "" => (format!("{} (job {digits})", group.name), format!("{}-{digits}", group.label)),
            omissions => (format!("{} (without {omissions})", group.name), format!("{}-{digits}", group.label)),
        };
        groups.push(Group {
            name,
            label,
            whole_name: Some(group.name.clone()),
            follows_own_schedule: job != newest,
            ..group.with_members(members)
        });
    }
    groups
}

fn job_of<'a>(member: &Member<'a>) -> Option<&'a SeriesJob> {
    member.file.record()?.receipt.as_ref()?.job.as_ref()
}
