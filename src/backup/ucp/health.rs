//! Waits until UCP's containers are healthy, because they start slowly after the engine has been restarted.

use std::time::{Duration, Instant};

use veritar_core::escaped_short;
use veritar_history::document::{RunCode, RunFinding};
use veritar_io::process::Command;

use crate::context::BackupContext;
use crate::error::BackupError;

/// The vendor's playbook for backups waits as long (Mirantis/bootc-mke3).
const MAX_WAIT: Duration = Duration::from_mins(2);

/// If UCP stays unhealthy, this only adds a warning, because a backup is then needed most.
pub(super) fn wait(docker: &Command, context: &BackupContext) -> Result<(), BackupError> {
    let list = docker.clone().args(["container", "ls", "--filter", "name=ucp-", "--format", "{{.Names}} {{.Status}}"]);
    let started = Instant::now();
    let unhealthy = context.poll("waiting until UCP is healthy", &list, 2 * MAX_WAIT, |output| {
        let names = unhealthy_containers(&String::from_utf8_lossy(output));
        (names.is_empty() || started.elapsed() >= MAX_WAIT).then_some(names)
    })?;
    if !unhealthy.is_empty() {
        let message = format!(
            "UCP is not healthy after {} seconds, so its backup may be incomplete; check {}",
            MAX_WAIT.as_secs(),
            unhealthy.join(", ")
        );
        context.add_warning(RunFinding::new(RunCode::MayBeIncomplete, "unhealthy UCP", message));
    }
    Ok(())
}

/// Reads lines such as `ucp-kv Up 3 seconds (health: starting)`.
fn unhealthy_containers(list: &str) -> Vec<String> {
    let is_unhealthy = |(name, status): &(&str, &str)| {
        name.starts_with("ucp-")
            && ["health: starting", "unhealthy", "Restarting"].iter().any(|word| status.contains(word))
    };
    let containers = list.lines().filter_map(|line| line.split_once(' '));
    containers.filter(is_unhealthy).map(|(name, _)| escaped_short(name.as_bytes())).collect()
}
