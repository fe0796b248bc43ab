//! Counts the objects that the users of a swarm have created, for the census, and finds the settings of its restore.
//!
//! The platform's own objects are left out. Those that always exist would hide the loss of all others, and those that
//! come and go would look like a loss.

use std::collections::BTreeSet;

use veritar_core::escaped_short;
use veritar_history::{Census, Facts, INTERLOCK_CONFIG, SwarmCounts};
use veritar_probe::{SwarmObjectKind, SwarmObjects};

use crate::cluster_objects::ReplayedSwarm;

/// The starts of the names that UCP, Interlock and DTR give to their objects, and veritar to its lock and its jobs.
const PLATFORM_PREFIXES: [&str; 4] = ["ucp-", "com.docker.", "dtr-ol", "veritar-"];

/// MSR 3 runs as a stack whose objects have names such as `msr_msr-api-server`.
const MSR_PREFIX: &str = "msr_msr-";

/// Counts `objects`. `ingress` has the IDs of the networks for the routing mesh, which can have any name.
fn count(objects: &SwarmObjects, ingress: &BTreeSet<String>) -> SwarmCounts {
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

/// Adds the numbers of objects. An increment may lack the newest files of the log.
pub(super) fn add_to_census(swarm: &ReplayedSwarm, census: &mut Census) {
    if !census.is_incremental() {
        census.add_swarm(count(&swarm.objects, &swarm.ingress));
    }
}

/// Adds the settings that a restore must apply again.
pub(super) fn add_settings(ReplayedSwarm { objects, network, .. }: &ReplayedSwarm, facts: &mut Facts) {
    /// Each change of the settings leaves a config behind.
    const MAX_CONFIGS: usize = 8;
    const DEFAULT_PORT: u64 = 4789;
    const DEFAULT_POOL: (&str, u64) = ("10.0.0.0/8", 24);

    let configs = objects.iter().filter(|((kind, _), _)| *kind == SwarmObjectKind::Config).map(|(_, config)| config);
    let mut configs: Vec<_> = configs.filter(|config| config.name.starts_with(INTERLOCK_CONFIG)).collect();
    configs.sort_by_key(|config| config.version);
    let newest = configs.iter().skip(configs.len().saturating_sub(MAX_CONFIGS));
    facts.interlock_configs = Some(newest.map(|config| escaped_short(config.name.as_bytes())).collect());

    let mut set = |option: &str, value: String| facts.swarm_network.insert(option.to_owned(), value);
    let pools = network.pools.join(",");
    if !pools.is_empty() && (pools.as_str(), network.subnet_size) != DEFAULT_POOL {
        set("--default-addr-pool", pools);
        set("--default-addr-pool-mask-length", network.subnet_size.to_string());
    }
    if ![0, DEFAULT_PORT].contains(&network.port) {
        set("--data-path-port", network.port.to_string());
    }
}
