//! Finds the restore points of a cluster, in one walk from its newest archives to its oldest.
//!
//! The newest point is the newest complete set of ready archives that fit together. The next one has only archives that
//! are older than all dated archives of that point, and so on.

use jiff::{SignedDuration, Timestamp};

use super::parts::CheckedPart;
use super::restore::Fit;
use super::selection::{Candidates, DatedSet, Pool};
use crate::options::AuditOptions;
use crate::part::Part;
use crate::points::{Cutoff, RestorePoint};

/// Returns the points, oldest first.
pub(super) fn restore_points(
    candidates: &Candidates<'_>,
    fit: &mut Fit<'_>,
    options: &AuditOptions,
) -> Vec<RestorePoint> {
    let pool = candidates.ready();
    let mut points = Vec::new();
    let mut end = None;
    while let Some(set) = next_point(&pool, end, fit, options.max_distance) {
        end = Some(set.oldest);
        points.push(RestorePoint {
            time: set.oldest,
            archives: set.parts.iter().filter_map(|part| part.archive).collect(),
        });
    }
    points.reverse();
    points
}

/// Returns the newest point whose archives are all older than `end`.
fn next_point(
    pool: &Pool<'_>,
    end: Option<Timestamp>,
    fit: &mut Fit<'_>,
    max_distance: SignedDuration,
) -> Option<DatedSet> {
    let mut times = pool.times_before(end);
    let mut best = times.by_ref().filter_map(|time| pool.set_at(time)).find(|set| fit.accepts(&set.parts))?;

    // A night that lacks a part can borrow it from the night before. That night would then have to borrow too, and so
    // would all earlier ones. A set therefore gives way to one that is much closer in time, and overlaps it.
    let oldest = best.oldest;
    if best.span() <= max_distance {
        for set in times.take_while(|time| *time >= oldest).filter_map(|time| pool.set_at(time)) {
            if set.span() < best.span() / 2 && set.newest >= best.oldest && fit.accepts(&set.parts) {
                best = set;
            }
        }
    }
    Some(best)
}

/// Says which backups of the `checked` parts come after a `point`. Without a point, all stay.
pub(super) fn cutoff(point: Option<&[Part]>, checked: &[CheckedPart], before: Timestamp) -> Cutoff {
    let mut cutoff = Cutoff::default();
    for part in checked {
        let all_series = || part.spares.iter().map(|spare| &spare.series).chain([&part.leading]);
        let backups = || all_series().flat_map(|series| &series.backups);
        let index = point.into_iter().flatten().find(|own| own.kind == part.kind).and_then(|own| own.archive);
        let Some(chosen) = backups().find(|backup| index.is_some() && backup.record == index) else {
            cutoff.kept.extend(backups().map(|backup| backup.path.clone()));
            continue;
        };

        cutoff.kept.push(chosen.path.clone());
        for series in all_series() {
            let own_position = series.backups.iter().position(|backup| backup.record == index);
            for (position, backup) in series.backups.iter().enumerate() {
                if own_position.map_or(backup.start() > chosen.start(), |own| position > own) {
                    backup.add_to_later(&mut cutoff, before);
                }
            }
        }
    }
    cutoff
}
