//! Compares the size of a backup with the sizes of the earlier backups of its series.

use veritar_core::human_bytes;

use super::{Receipt, VerifiedBytes};

/// The number of earlier backups that show what size is usual.
const MAX_COMPARED: usize = 9;

/// Returns the median of the last sizes in `earlier`, which lists the oldest backup first.
pub fn usual_size(earlier: &[u64]) -> Option<u64> {
    let mut sizes: Vec<u64> = earlier.iter().rev().take(MAX_COMPARED).copied().collect();
    sizes.sort_unstable();
    let middle = sizes.len().checked_sub(1)? / 2;
    sizes.get(middle).copied()
}

/// Whether data of this `size` counts as having shrunk from the `usual` size.
pub fn is_much_smaller(size: u64, usual: u64) -> bool {
    size.saturating_mul(2) < usual
}

/// Whether the size without volatile content can stand for a backup. It cannot in a backup of logs.
pub fn is_representative(stable_bytes: u64, content_bytes: u64) -> bool {
    const MIN_SHARE_DIVISOR: u64 = 100;
    stable_bytes.saturating_mul(MIN_SHARE_DIVISOR) >= content_bytes
}

impl Receipt {
    /// Copies the sizes of the last good backups into this receipt. `series` lists the oldest receipt first.
    pub fn inherit_sizes(&mut self, series: &[&Receipt]) {
        let mut sizes = Vec::new();
        for earlier in series.iter().filter(|earlier| earlier.has_passed()) {
            // If `earlier` has its own list of sizes, that list replaces the sizes collected so far. It is more
            // complete, because it includes backups whose receipts have since been deleted.
            if !earlier.earlier_content_bytes.is_empty() {
                sizes.clone_from(&earlier.earlier_content_bytes);
            }
            sizes.extend(earlier.content_size().filter(|_| !earlier.is_incremental()));
        }
        sizes.drain(..sizes.len().saturating_sub(MAX_COMPARED));
        self.earlier_content_bytes = sizes;
        self.stable_bytes = series
            .iter()
            .rfind(|earlier| earlier.has_passed())
            .map(|last| last.stable_bytes.clone())
            .unwrap_or_default();
        self.stable_bytes.drain(..self.stable_bytes.len().saturating_sub(MAX_COMPARED));
    }

    /// Whether the size of this backup reflects how much data its source holds. That is not true for an incremental
    /// backup, or for Docker Swarm, whose log shrinks whenever the engine replaces it with a snapshot.
    pub fn has_steady_size(&self) -> bool {
        self.product != "swarm" && !self.is_incremental()
    }

    /// Returns the median size of the earlier backups, if this backup is less than half that size.
    pub fn usual_size_if_shrunk(&self) -> Option<u64> {
        let usual = usual_size(&self.earlier_content_bytes)?;
        let has_shrunk = self.has_steady_size() && is_much_smaller(self.content_size()?, usual);
        (has_shrunk && !self.has_lost_only_volatile_data(usual)).then_some(usual)
    }

    fn has_lost_only_volatile_data(&self, usual_content: u64) -> bool {
        // A shorter list may begin after the data was lost.
        let sizes =
            self.stable_bytes.split_last().filter(|(_, earlier)| earlier.len() >= self.earlier_content_bytes.len());
        let sizes = sizes.and_then(|(own, earlier)| Some((*own, usual_size(earlier)?)));
        sizes.is_some_and(|(own, usual)| is_representative(usual, usual_content) && !is_much_smaller(own, usual))
    }

    /// Records the size of a good archive's content, and warns if it is much less than usual.
    pub fn set_content_bytes(&mut self, bytes: u64) {
        self.content_bytes = Some(bytes);
        if !self.is_incremental() {
            self.stable_bytes.push(bytes.saturating_sub(self.archive_facts().volatile_bytes.unwrap_or_default()));
        }
        if let Some(usual) = self.usual_size_if_shrunk() {
            self.add_warning(format!(
                "the data shrank to {} from the usual {}; check whether something is missing while older archives \
                 still contain it",
                human_bytes(bytes),
                human_bytes(usual)
            ));
        }
    }

    /// Returns the verified size of the `previous` archive, for the rule `min-size-ratio`. Returns `None` if that
    /// archive did not pass, or if it was compressed, encrypted or verified differently.
    pub fn comparable_bytes(&self, previous: &Self) -> Option<u64> {
        let (before, now) = (previous.sealed.as_ref()?, self.sealed.as_ref()?);
        let is_comparable = previous.has_passed()
            && before.compression == now.compression
            && before.encryption == now.encryption
            && previous.verified == self.verified;
        if !is_comparable {
            return None;
        }

        match previous.verified? {
            VerifiedBytes::AsWritten => Some(previous.bytes),
            // The verified bytes were not yet compressed or encrypted, so their size differs from `previous.bytes`.
            // Only the report states it.
            VerifiedBytes::BeforeEncryption => Some(previous.archive_report()?.bytes),
        }
    }
}
