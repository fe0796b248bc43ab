//! Finds the identifying words in file names. These words tell clusters, hosts and registries apart.
//!
//! In `swarm-node1-2026-12-21.tar.gz`, the identifying word is `node1`. Dates, versions and generic words are ignored.

use veritar_history::cluster::PartKind;
use veritar_history::{identifying_words, intended_path};

/// Returns the identifying words of a file name. Words such as `swarm` and `ucp` are left out, because they only say
/// which part of a cluster was backed up. So is the suffix of a temporary or rejected file.
pub(crate) fn words(name: &str) -> impl Iterator<Item = &str> {
    identifying_words(intended_path(name)).filter(|word| PartKind::of_file_name(word).is_none())
}

#[cfg(test)]
mod tests {
    use veritar_history::directory_words;

    use super::*;

    #[test]
    fn words_name_places_and_not_times() {
        for (name, expected) in [
            ("swarm-20.10.24+dfsg1-node-a-1797904339+0000.tar.gpg", &["dfsg1", "node", "a"][..]),
            ("ucp-2026-12-21T0315.tgz", &[]),
            ("swarm_10.0.0.5_monday.tar.gz", &["10.0.0.5"]),
            ("dc1-Daily-Backup.tar.zst", &["dc1"]),
        ] {
            assert_eq!(words(name).collect::<Vec<_>>(), expected, "{name}");
        }
        for (directory, expected) in
            [("0017", &["0017"][..]), ("2026", &[]), ("20261221", &[]), ("202612", &[]), ("21", &[]), ("tuesday", &[])]
        {
            assert_eq!(directory_words(directory).collect::<Vec<_>>(), expected, "{directory}");
        }
    }
}
