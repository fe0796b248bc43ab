//! Decides whether a series is ready to restore from. `backup`, `status`, retention and `audit` all ask here.
//!
//! A backup is *ready* if its whole chain is present and it has no [`Fault`]. A series is ready if its newest backup is
//! ready and recent. The commands differ only in the evidence from which they build the [`Run`]s: an audit reads the
//! archives, and the others have the receipts.

mod fault;
mod objection;
mod receipts;

use std::ops::Range;

use jiff::Timestamp;
use jiff::tz::TimeZone;

pub use fault::{Fault, Quantity};
pub use objection::Objection;
pub use receipts::runs_of_receipts;

use crate::order::CLOCK_TOLERANCE;
use crate::series::AgeLimit;

/// One backup of a job.
#[derive(Debug, Clone)]
pub struct Run {
    /// The name of the archive, escaped.
    pub name: String,
    /// The earliest and the latest time at which it can have been made.
    pub made: Option<Range<Timestamp>>,
    /// The state of its archive.
    pub state: ArchiveState,
    /// The backup that it builds on.
    pub base: Base,
    /// The faults in its data that the user has not accepted.
    pub faults: Vec<Fault>,
}

/// The known state of the archive of a backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ArchiveState {
    /// It exists, and no damage is known.
    Present,
    /// Only its receipt exists. It still counts as a base, because it may have been moved to other storage.
    Moved,
    /// It is damaged, was rejected, or is known to be deleted.
    Unusable,
    /// It could not be read.
    Unchecked,
}

/// The relation of a backup to the earlier ones. Positions are those among the runs of the job.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Base {
    /// It is a full backup.
    None,
    /// It is an increment on the backup at this position.
    At(usize),
    /// It is an increment on a backup that is beyond the evidence, such as one in another directory.
    Elsewhere,
    /// It is an increment, and the link before it is missing. The text says which one.
    Gap(String),
    /// It is an increment, and no full backup precedes it.
    NoFullBackup,
}

/// The reason why a chain cannot be restored, with the position of the link that shows it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BrokenChain {
    /// This archive is unusable or unchecked.
    Link(usize),
    /// The link before this one is missing.
    Gap(usize),
    /// The chain begins with this increment.
    NoFullBackup(usize),
}

/// The conditions for the age of the newest backup.
#[derive(Debug, Clone, Copy)]
pub struct Deadline<'a> {
    /// The limit, or `None` if any age is accepted.
    pub limit: Option<AgeLimit>,
    /// The time of the restore.
    pub now: Timestamp,
    /// The local time zone.
    pub zone: &'a TimeZone,
}

/// The reason why a backup does not count as recent.
#[derive(Debug, Clone, Copy)]
pub enum AgeFault {
    /// Its time is unknown.
    Unknown,
    /// It is dated in the future.
    Future,
    /// It was made before this time, and exceeds this limit.
    TooOld(Timestamp, AgeLimit),
}

/// All that speaks against restoring the newest backup of a job.
#[derive(Debug, Clone, Default)]
pub struct Judgement {
    /// The position of the newest backup whose archive has not been moved away. The other fields are about it.
    pub newest: Option<usize>,
    /// The position of a newer backup of which only the receipt is left.
    pub vanished: Option<usize>,
    /// Present if its chain cannot be restored.
    pub broken_chain: Option<BrokenChain>,
    /// Its faults, each with the position of the link that has it.
    pub faults: Vec<(usize, Fault)>,
    /// Present if it is not recent.
    pub age: Option<AgeFault>,
}

/// Checks the newest of `runs`, which are sorted oldest first. Without a `deadline`, its age does not matter.
pub fn judge(runs: &[Run], deadline: Option<Deadline<'_>>) -> Judgement {
    let Some(newest) = runs.iter().rposition(|run| run.state != ArchiveState::Moved) else {
        return Judgement::default();
    };
    let last = runs.len() - 1;

    Judgement {
        newest: Some(newest),
        vanished: (last > newest).then_some(last),
        broken_chain: start_of_chain(runs, newest).err(),
        faults: faults_of(runs, newest),
        age: deadline.and_then(|deadline| deadline.check(&runs[newest])),
    }
}

/// Whether the backup at `position` is ready, however old it is.
pub fn is_ready(runs: &[Run], position: usize) -> bool {
    let judgement = judge(runs.get(..=position).unwrap_or_default(), None);
    judgement.newest == Some(position) && judgement.broken_chain.is_none() && judgement.faults.is_empty()
}

/// Returns the position of the first link in the chain that ends at `position`.
///
/// # Errors
/// Returns the newest defect of the chain.
pub fn start_of_chain(runs: &[Run], mut position: usize) -> Result<usize, BrokenChain> {
    loop {
        let Some(run) = runs.get(position) else { return Err(BrokenChain::NoFullBackup(position)) };
        if matches!(run.state, ArchiveState::Unusable | ArchiveState::Unchecked) {
            return Err(BrokenChain::Link(position));
        }
        match run.base {
            Base::At(base) if base < position => position = base,
            Base::None | Base::Elsewhere | Base::At(_) => return Ok(position),
            Base::Gap(_) => return Err(BrokenChain::Gap(position)),
            Base::NoFullBackup => return Err(BrokenChain::NoFullBackup(position)),
        }
    }
}

/// An increment inherits the size of its full backup, and the errors in all links. It has the losses of its chain
/// itself, and a file that was torn in one link is stored again in the next.
fn faults_of(runs: &[Run], position: usize) -> Vec<(usize, Fault)> {
    let mut faults = Vec::new();
    if let Ok(full) = start_of_chain(runs, position) {
        let mut link = position;
        while let (true, Base::At(base)) = (link != full, &runs[link].base) {
            link = *base;
            let is_inherited = |fault: &&Fault| match fault {
                Fault::Shrunk(..) => link == full,
                Fault::Found(..) => true,
                Fault::Lost(_) | Fault::Torn(_) => false,
            };
            faults.extend(runs[link].faults.iter().filter(is_inherited).map(|fault| (link, fault.clone())));
        }
    }
    faults.extend(runs[position].faults.iter().map(|fault| (position, fault.clone())));
    faults
}

impl Run {
    /// Says which archive is missing before this increment, if one is.
    pub fn describe_missing_base(&self) -> Option<String> {
        match &self.base {
            Base::Gap(cause) => Some(cause.clone()),
            Base::NoFullBackup => Some(format!("{} is incremental, and its full backup is missing", self.name)),
            Base::None | Base::At(_) | Base::Elsewhere => None,
        }
    }
}

impl Deadline<'_> {
    /// Whether a backup that began at `start` is dated in the future.
    pub fn is_in_future(start: Timestamp, now: Timestamp) -> bool {
        start.duration_since(now) > CLOCK_TOLERANCE
    }

    fn check(&self, run: &Run) -> Option<AgeFault> {
        let Some(made) = &run.made else { return Some(AgeFault::Unknown) };
        if Self::is_in_future(made.start, self.now) {
            return Some(AgeFault::Future);
        }
        let limit = self.limit.filter(|limit| limit.is_exceeded(made.end, self.now, self.zone))?;
        Some(AgeFault::TooOld(made.end, limit))
    }
}
