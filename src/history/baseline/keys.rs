//! Tells a private key that was replaced from one that was lost.

use veritar_core::{base_name_str, parent_path_str};

use super::comparison::Baseline;
use super::loss::Loss;
use super::returns::SupersededLoss;
use crate::census::Census;

impl Baseline {
    /// Ends the reports about the keys that the latest `census` is the first to lack, if it has a new key in the same
    /// directory or under the same file name. Only the latest such replacement keeps an archive, because a service may
    /// rotate its key every night.
    pub(super) fn find_replaced_keys(&mut self, census: &Census) {
        let keys = census.items.iter().filter(|(name, item)| item.is_key && !self.items.contains_key(*name));
        let new_keys: Vec<&String> = keys.map(|(name, _)| name).collect();
        if new_keys.is_empty() {
            return;
        }
        let has_successor = |name: &str| {
            new_keys
                .iter()
                .any(|new| parent_path_str(new) == parent_path_str(name) || base_name_str(new) == base_name_str(name))
        };

        let mut replaced = Vec::new();
        for (name, tracked) in self.items.iter().filter(|(_, tracked)| tracked.item.is_key && tracked.is_lost()) {
            if tracked.absence.as_ref().is_some_and(|absence| absence.backups == 1) && has_successor(name) {
                let loss = Loss { is_reported: false, ..self.loss(name, tracked) };
                replaced.push(SupersededLoss { loss, item: tracked.item });
            }
        }
        if replaced.is_empty() {
            return;
        }

        for SupersededLoss { loss, .. } in &replaced {
            self.items.remove(&loss.name);
        }
        self.superseded.retain(|earlier| !earlier.item.is_key);
        self.superseded.append(&mut replaced);
    }
}
