//! Sorts backups into series by their receipts and file names.
//!
//! A *series* is the recurring backups of one thing, such as the nightly backups of a Swarm.

use std::collections::{BTreeMap, BTreeSet};

use crate::names::series_of;

/// Returns the series of each backup. A backup is given as its path and, if it has a receipt, the series named there.
///
/// A backup without a receipt joins the series whose paths differ from its own only in dates. If there is no such
/// series, or more than one, its path without dates becomes the name of a new series.
pub(crate) fn series(backups: &[(&str, Option<&str>)]) -> Vec<String> {
    let mut series_by_undated_path = BTreeMap::<String, BTreeSet<&str>>::new();
    for (path, series) in backups {
        series_by_undated_path.entry(series_of(path)).or_default().extend(*series);
    }

    let mut assigned = Vec::with_capacity(backups.len());
    for (path, named_series) in backups {
        let undated_path = series_of(path);
        let similar_series = match series_by_undated_path.get(&undated_path) {
            Some(series) if series.len() == 1 => series.first().copied(),
            _ => None,
        };
        assigned.push(named_series.or(similar_series).map_or(undated_path, str::to_owned));
    }
    assigned
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn receipts_name_the_series() {
        let backups = [
            ("b/images-2026-12-01.tar", Some("one")),
            ("b/images-2026-12-02.tar", Some("other")),
            ("b/swarm-2026-12-03.tar.gz", Some("swarm")),
            ("b/swarm-2026-12-04.tar", None),
            ("b/images-2026-12-05.tar", None),
            ("c/images-2026-12-05.tar", None),
            ("b/vm-1.tar", Some("vm")),
            ("b/vm-2.tar", Some("vm")),
            ("b/vm-3.tar", None),
        ];
        let expected = ["one", "other", "swarm", "swarm", "b/images-#", "c/images-#", "vm", "vm", "b/vm-3"];
        assert_eq!(series(&backups), expected);
    }
}
