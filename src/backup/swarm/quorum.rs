//! Protects the quorum, which is the majority of managers that a swarm needs to work. Backups stop only one manager at
//! a time, and only if the others still form a quorum.
//!
//! Managers often start their backups in the same minute, so they take turns with a lock. The lock is a Docker config
//! object, because a swarm allows only one config with a given name. The config ends up in the archive, so the restore
//! steps remove it.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use serde::Deserialize;
use serde::de::DeserializeOwned;
use veritar_history::cluster::SWARM_LOCK;
use veritar_io::process::Command;

use crate::client::{exited_with_error, with_hint};
use crate::context::BackupContext;
use crate::docker::parse_json;
use crate::error::BackupError;

/// The label that stores the ID of the node that holds the lock.
const NODE_LABEL: &str = "veritar.node";

/// A run waits for at most this many backups of other managers.
const MAX_TURNS: usize = 32;

/// The managers of a swarm.
#[derive(Debug)]
pub(super) struct Managers(Vec<Manager>);

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Manager {
    #[serde(rename = "ID")]
    id: String,
    manager_status: Option<ManagerStatus>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ManagerStatus {
    reachability: String,
}

impl Managers {
    pub(super) fn query(docker: &Command, context: &BackupContext) -> Result<Self, BackupError> {
        let mut managers: Vec<Manager> = inspect_all("list the managers", docker, "node", "role=manager", context)?;
        // After `swarm init --force-new-cluster`, the old managers keep their role. They have no status, because they
        // are no longer members of the Raft group, and so they do not count for the quorum.
        managers.retain(|manager| manager.manager_status.is_some());
        Ok(Self(managers))
    }

    /// Queries the managers. Returns `None` if the swarm has lost its quorum and `allow_quorum_loss` is set.
    pub(super) fn query_if_quorum(
        docker: &Command,
        allow_quorum_loss: bool,
        context: &BackupContext,
    ) -> Result<Option<Self>, BackupError> {
        match Self::query(docker, context) {
            // Without a quorum, every query of the swarm fails.
            Err(error) if exited_with_error(&error) && allow_quorum_loss => Ok(None),
            Err(error) => Err(with_hint(
                error,
                "bring the other managers back first; if they are lost, back up this one with --allow-quorum-loss",
            )),
            Ok(managers) => Ok(Some(managers)),
        }
    }

    pub(super) fn count(&self) -> usize {
        self.0.len()
    }

    /// Returns whether the other managers form a quorum without `node_id`.
    fn can_spare(&self, node_id: &str) -> bool {
        self.reachable_without(node_id) > self.0.len() / 2
    }

    fn reachable_without(&self, node_id: &str) -> usize {
        let is_reachable = |manager: &Manager| {
            manager.manager_status.as_ref().is_some_and(|status| status.reachability == "reachable")
        };
        self.0.iter().filter(|manager| manager.id != node_id && is_reachable(manager)).count()
    }

    /// Checks that the swarm keeps its quorum without `node_id`. A swarm of one or two managers always passes, because
    /// it could otherwise never be backed up.
    pub(super) fn check_without(&self, node_id: &str) -> Result<(), BackupError> {
        if self.0.len() < 3 || self.can_spare(node_id) {
            return Ok(());
        }
        Err(BackupError::Refused(format!(
            "only {} of the other {} managers are reachable, so the swarm would lose its quorum without this one; bring \
             them back first (`docker node ls`), or set --allow-quorum-loss",
            self.reachable_without(node_id),
            self.0.len().saturating_sub(1)
        )))
    }
}

/// The lock that allows only one manager of a swarm to be backed up at a time. It is released on drop.
#[derive(Debug)]
pub(super) struct SwarmLock {
    docker: Command,
    id: String,
    /// How long a restarted manager can take to rejoin the swarm.
    start_timeout: Duration,
    context: BackupContext,
    /// Whether another process is responsible for releasing the lock.
    is_handed_over: bool,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct LockConfig {
    #[serde(rename = "ID")]
    id: String,
    spec: ConfigSpec,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ConfigSpec {
    name: String,
    #[serde(default)]
    labels: BTreeMap<String, String>,
}

impl LockConfig {
    /// Waits until this lock is released. Returns `false` if `timeout` expires first.
    fn wait_for_release(
        &self,
        docker: &Command,
        timeout: Duration,
        context: &BackupContext,
    ) -> Result<bool, BackupError> {
        let list_locks = list(docker, "config", &lock_filter());
        let released = context.poll("wait for the backup of another manager", &list_locks, timeout, |output| {
            let is_still_held = String::from_utf8_lossy(output).split_whitespace().any(|id| id == self.id);
            if is_still_held { None } else { Some(()) }
        });
        match released {
            Ok(()) => Ok(true),
            Err(error) if error.is_stopped() => Err(error),
            Err(_) => Ok(false),
        }
    }
}

impl SwarmLock {
    /// Takes the lock for `node_id`, after waiting for the backups of other managers. If one holder keeps the lock for
    /// longer than `max_hold`, the lock counts as abandoned and is removed.
    pub(super) fn take(
        docker: &Command,
        node_id: &str,
        max_hold: Duration,
        start_timeout: Duration,
        context: &BackupContext,
    ) -> Result<Self, BackupError> {
        for _ in 0..MAX_TURNS {
            let Some(lock) = find_lock(docker, context)? else {
                match context.capture("take the swarm's backup lock", &lock_command(docker, node_id)) {
                    Ok(id) => {
                        let id = String::from_utf8_lossy(&id).trim().to_owned();
                        let docker = docker.clone();
                        // The lock must still be released after a stop request.
                        let context = context.ignoring_stop();
                        return Ok(Self { docker, id, start_timeout, context, is_handed_over: false });
                    }
                    // Another manager was faster.
                    Err(_) if find_lock(docker, context)?.is_some() => continue,
                    Err(error) => return Err(error),
                }
            };
            // This node runs only one backup at a time, so a lock with its ID was left by a run that was killed.
            let is_own = lock.spec.labels.get(NODE_LABEL).is_some_and(|id| id == node_id);
            let is_abandoned = is_own || !lock.wait_for_release(docker, max_hold, context)?;
            if is_abandoned {
                let remove = docker.clone().args(["config", "rm", &lock.id]);
                // The command also fails if another manager has removed the lock first, which is fine.
                if let Err(error) = context.capture("remove an abandoned backup lock", &remove)
                    && find_lock(docker, context)?.is_some_and(|current| current.id == lock.id)
                {
                    return Err(error);
                }
            }
        }
        Err(BackupError::Refused(format!(
            "other managers keep taking the backup lock of the swarm; check `docker config inspect {SWARM_LOCK}`"
        )))
    }

    /// Waits until the swarm can spare `node_id`. A manager that was just restarted needs a few seconds to become
    /// reachable.
    pub(super) fn wait_for_others(&self, node_id: &str, context: &BackupContext) -> Result<(), BackupError> {
        let start = Instant::now();
        loop {
            let checked = Managers::query(&self.docker, context)?.check_without(node_id);
            if checked.is_ok() || start.elapsed() >= self.start_timeout {
                return checked;
            }
            context.check_stop()?;
            std::thread::sleep(Duration::from_secs(1));
        }
    }

    pub(super) fn release_command(&self) -> Command {
        self.docker.clone().args(["config", "rm", &self.id])
    }

    /// Leaves the release to another process.
    pub(super) fn hand_over(mut self) {
        self.is_handed_over = true;
    }
}

impl Drop for SwarmLock {
    fn drop(&mut self) {
        if self.is_handed_over {
            return;
        }
        // If this fails, the next backup finds the lock abandoned.
        let remove = self.release_command();
        let _ = self.context.poll("release the swarm's backup lock", &remove, self.start_timeout, |_| Some(()));
    }
}

/// Returns the command that creates the lock. A config must not be empty, so the host name is used as its content.
pub(super) fn lock_command(docker: &Command, node_id: &str) -> Command {
    let label = format!("{NODE_LABEL}={node_id}");
    docker.clone().args(["config", "create", "--label", &label, SWARM_LOCK, "/proc/sys/kernel/hostname"])
}

fn lock_filter() -> String {
    format!("name={SWARM_LOCK}")
}

fn list(docker: &Command, kind: &str, filter: &str) -> Command {
    docker.clone().args([kind, "ls", "--quiet", "--filter", filter])
}

fn find_lock(docker: &Command, context: &BackupContext) -> Result<Option<LockConfig>, BackupError> {
    let find =
        || inspect_all::<LockConfig>("look for the swarm's backup lock", docker, "config", &lock_filter(), context);
    // The query is retried once, because the lock may have been released between its two commands.
    let configs = find().or_else(|_| find())?;
    // The filter also selects longer names.
    Ok(configs.into_iter().find(|config| config.spec.name == SWARM_LOCK))
}

/// Returns the descriptions of all objects of a kind that match `filter`. This takes two commands, because old clients
/// cannot format lists.
fn inspect_all<T: DeserializeOwned>(
    action: &str,
    docker: &Command,
    kind: &str,
    filter: &str,
    context: &BackupContext,
) -> Result<Vec<T>, BackupError> {
    let ids = context.capture(action, &list(docker, kind, filter))?;
    let ids = String::from_utf8_lossy(&ids);
    let mut ids = ids.split_whitespace().peekable();
    if ids.peek().is_none() {
        return Ok(Vec::new());
    }
    let inspect = docker.clone().args([kind, "inspect"]).args(ids);
    parse_json(&context.capture(action, &inspect)?, &inspect)
}
