//! Sorts backups into series by their receipts and file names.

use std::collections::{BTreeMap, BTreeSet};

use crate::names::series_of;

/// Sorts backups into series. Each has a path and, with a receipt, the series that this names. Backups without receipts belong to the series
/// whose paths differ only in dates, or form one of their own.
pub(crate) fn series(backups: &[(&str, Option<&str>)]) -> Vec<String> {
    let mut known = BTreeMap::<String, BTreeSet<&str>>::new();
    for (path, series) in backups {
        known.entry(series_of(path)).or_default().extend(*series);
    }
    let assign = |(path, series): &(&str, Option<&str>)| {
        let path = series_of(path);
        let alike = known.get(&path).filter(|known| known.len() == 1).and_then(|known| known.first().copied());
        series.or(alike).map_or(path, str::to_owned)
    };
    backups.iter().map(assign).collect()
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
