//! Counts the objects that the users of a swarm have created, for the census.
//!
//! The platform's own objects are left out. Those that always exist would hide the loss of all others, and those that
//! come and go would look like a loss.

use std::collections::BTreeSet;

use veritar_history::SwarmCounts;
use veritar_probe::{SwarmObjectKind, SwarmObjects};

/// The starts of the names that UCP, Interlock and DTR give to their objects, and veritar to its lock and its jobs.
const PLATFORM_PREFIXES: [&str; 4] = ["ucp-", "com.docker.", "dtr-ol", "veritar-"];

/// MSR 3 runs as a stack whose objects have names such as `msr_msr-api-server`.
const MSR_PREFIX: &str = "msr_msr-";

/// Counts `objects`. `ingress` has the IDs of the networks for the routing mesh, which can have any name.
pub(super) fn count(objects: &SwarmObjects, ingress: &BTreeSet<String>) -> SwarmCounts {
    let mut counts = SwarmCounts::default();
    for ((kind, id), object) in objects {
        if PLATFORM_PREFIXES.iter().any(|prefix| object.name.starts_with(prefix)) {
            continue;
        }
        if object.name.starts_with(MSR_PREFIX) {
            counts.has_msr = true;
            continue;
        }
        match kind {
            SwarmObjectKind::Service => counts.services += 1,
            SwarmObjectKind::Secret => counts.secrets += 1,
            SwarmObjectKind::Config => counts.configs += 1,
            SwarmObjectKind::Network if !ingress.contains(id) => counts.networks += 1,
            SwarmObjectKind::Network | SwarmObjectKind::Node => {}
        }
    }
    counts
}
