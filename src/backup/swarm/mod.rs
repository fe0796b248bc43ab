//! Backs up the state directory of a Swarm manager.
//!
//! ```text
//! node        identifies the node that the directory belongs to
//! quorum      checks that the swarm can spare this node, and lets only one manager stop at a time
//! containers  finds the containers that would stay stopped
//! downtime    stops the engine while the directory is packed
//! restart     starts the engine, brings the node back into the swarm, and starts the containers
//! ```
//! The steps follow "Back up the swarm" in the Docker manual: stop the engine, archive the directory, start the engine
//! again, and unlock the swarm if it is autolocked. An autolocked swarm encrypts its keys, and a manager needs the
//! unlock key after every start.
//!
//! While the engine is stopped, veritar uses only the engine's own disk. It packs the directory into an unnamed
//! temporary file there (the spool), and copies that file to the target after the restart. A target that hangs
//! therefore cannot keep the engine down.

mod containers;
mod downtime;
mod node;
mod quorum;
mod restart;

use std::fs::File;
use std::io::{self, BufWriter, Seek as _, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::io::Errno;
use veritar_archive::{PackError, PackOptions, PackSummary, estimate_size, pack};
use veritar_core::known::{Producer, recorded};
use veritar_core::{Secret, escaped_path, escaped_short};
use veritar_io::platform;
use veritar_io::process::Command;

use crate::context::BackupContext;
use crate::docker::{EngineInfo, NodeState};
use crate::error::BackupError;
use crate::naming::{archive_name, sanitize};
use crate::product::{Consistency, Inspection, PlannedStep, Product, ProductReport};
use crate::product_file;
use crate::publish::PublishError;
use containers::Containers;
use downtime::with_engine_stopped;
use node::NodeDirectory;
use quorum::{Managers, SwarmLock, lock_command};
use restart::{RestartPlan, check_command, check_configuration, unlock_command};

pub use downtime::run_restart_helper;

/// The size of the write buffer, which is needed because most members are small.
const BUFFER_BYTES: usize = 1 << 20;

/// The space on the engine's disk that must remain free in addition to the temporary archive. Without it, the engine
/// may not start.
const ENGINE_RESERVE_BYTES: u64 = 64 << 20;

/// Options for a backup of a Swarm.
#[derive(Debug, Clone)]
pub struct SwarmOptions {
    /// The `docker` client with options that every call needs, such as `-H unix:///…`.
    pub docker: Command,
    /// The command that stops the engine.
    pub stop: Command,
    /// The command that starts the engine.
    pub start: Command,
    /// The command that runs [`run_restart_helper`] in another process, normally `veritar backup restart-engine`.
    pub restart_helper: Command,
    /// The Swarm directory. By default, veritar asks the engine for it.
    pub directory: Option<PathBuf>,
    /// The path of the directory inside the archive. The default is its real path, as with the `tar` command in the
    /// manual.
    pub prefix: Option<Vec<u8>>,
    /// Whether to keep the engine running during the backup.
    pub live: bool,
    /// Candidates for the unlock key of an autolocked swarm.
    pub unlock_keys: Vec<Secret>,
    /// Whether to leave an autolocked swarm locked after the restart.
    pub leave_locked: bool,
    /// How long the engine can take to answer after its start.
    pub start_timeout: Duration,
    /// The longest time for which the engine may be stopped. After that it is started again, and the backup fails.
    pub max_downtime: Duration,
    /// Whether to stop the engine even if the swarm then loses its quorum.
    pub allow_quorum_loss: bool,
}

impl Default for SwarmOptions {
    /// Returns options for the engine of this machine, which systemd stops and starts.
    fn default() -> Self {
        Self {
            docker: Command::new("docker"),
            stop: Command::new("systemctl").args(["stop", "docker"]),
            start: Command::new("systemctl").args(["start", "docker"]),
            restart_helper: Command::new("veritar").args(["backup", "restart-engine"]),
            directory: None,
            prefix: None,
            live: false,
            unlock_keys: Vec::new(),
            leave_locked: false,
            start_timeout: Duration::from_mins(2),
            max_downtime: Duration::from_mins(5),
            allow_quorum_loss: false,
        }
    }
}

/// Backs up a Swarm.
#[derive(Debug)]
pub struct Swarm {
    options: SwarmOptions,
    /// This is `None` until [`inspect`](Product::inspect) has succeeded.
    inspected: Option<InspectedNode>,
}

/// The result of [`inspect`](Product::inspect), which says what to pack and how to restart the node.
#[derive(Debug, Clone)]
struct InspectedNode {
    node: NodeDirectory,
    prefix: Vec<u8>,
    expected_bytes: u64,
    unlock_key: Option<Secret>,
    /// Whether there are other managers, whose backups must not run at the same time.
    has_other_managers: bool,
    /// Whether the swarm should have a quorum (a reachable majority of its managers) after the restart. This is `false`
    /// only if a query has shown that the swarm has already lost its quorum.
    expects_quorum: bool,
    /// The containers that Docker does not start again with the engine.
    containers: Containers,
}

/// The result of [`Swarm::check_downtime`].
struct DowntimeCheck {
    /// The number of managers, if it is known.
    managers: Option<usize>,
    /// See [`InspectedNode::expects_quorum`].
    expects_quorum: bool,
    containers: Containers,
    warnings: Vec<String>,
}

impl Swarm {
    /// Creates the backup with these options.
    pub fn new(options: SwarmOptions) -> Self {
        Self { options, inspected: None }
    }

    /// Packs the directory while the engine is stopped, and copies the archive to `out` once the engine is running
    /// again.
    fn pack_stopped(
        &self,
        inspected: &InspectedNode,
        context: &BackupContext,
        out: &mut dyn Write,
    ) -> Result<PackSummary, BackupError> {
        let SwarmOptions { stop, restart_helper, .. } = &self.options;
        let _node_lock = NodeDirectory::lock(&inspected.node.path)?;
        let spool = inspected.create_spool()?;
        let swarm_lock =
            if inspected.has_other_managers { Some(self.take_swarm_lock(inspected, context)?) } else { None };
        let release_lock = swarm_lock.as_ref().map(SwarmLock::release_command);

        // The containers are queried again, because waiting for the backups of other managers can take a long time.
        let containers =
            Containers::query(&self.options.docker, context).unwrap_or_else(|_| inspected.containers.clone());
        for warning in containers.warnings() {
            context.notify(&warning);
        }
        let plan = RestartPlan { release_lock, containers, ..self.restart_plan(inspected) };
        // This call consumes the swarm's lock, so the lock is released before the slow copy to the target.
        let packed = with_engine_stopped(stop, restart_helper, &plan, swarm_lock, context, || {
            inspected.node.wait_until_unused()?;
            let packed = inspected.pack_into(&spool, context)?;
            inspected.node.check_unused()?;
            Ok(packed)
        })?;

        (&spool)
            .rewind()
            .map_err(|error| spool_error("read a temporary archive in", inspected.spool_directory(), error))?;
        product_file::copy(&inspected.node.path, &spool, context, out)?;
        Ok(packed)
    }

    fn take_swarm_lock(&self, inspected: &InspectedNode, context: &BackupContext) -> Result<SwarmLock, BackupError> {
        let SwarmOptions { docker, start_timeout, max_downtime, .. } = &self.options;
        let max_hold = *max_downtime + RestartPlan::max_duration(*start_timeout);
        let lock = SwarmLock::take(docker, &inspected.node.node_id, max_hold, *start_timeout, context)?;
        if !self.options.allow_quorum_loss {
            lock.wait_for_others(&inspected.node.node_id, context)?;
        }
        Ok(lock)
    }

    fn restart_plan(&self, inspected: &InspectedNode) -> RestartPlan {
        let SwarmOptions { start, docker, start_timeout, max_downtime, leave_locked, .. } = &self.options;
        RestartPlan {
            start: start.clone().keeping_descendants(),
            docker: docker.clone(),
            start_timeout: *start_timeout,
            max_downtime: *max_downtime,
            directory: inspected.node.path.clone(),
            has_quorum: inspected.expects_quorum,
            containers: inspected.containers.clone(),
            release_lock: None,
            unlock_key: if *leave_locked { None } else { inspected.unlock_key.clone() },
            leave_locked: *leave_locked,
        }
    }

    /// Checks that the engine is a manager whose state allows a backup.
    fn check_manager(&self, info: &EngineInfo) -> Result<(), BackupError> {
        let state = info.swarm.local_node_state;
        let is_manager = info.swarm.control_available == Some(true);
        // A transient state, such as `pending`, normally ends within seconds. But a manager that was started without a
        // quorum stays in that state until the other managers return.
        let is_waiting = state.is_transient() && is_manager;
        let is_in_swarm = matches!(state, NodeState::Active | NodeState::Locked);
        let is_usable = is_in_swarm || (is_waiting && self.options.allow_quorum_loss);
        if !is_usable {
            let next_step = if is_waiting {
                "bring the other managers back first, or back up this one with --allow-quorum-loss if they are lost"
            } else {
                "run veritar on an active manager (`docker node ls` lists them)"
            };
            return Err(BackupError::Refused(format!(
                "this engine is not active in a swarm (state {state}); {next_step}"
            )));
        }

        if state == NodeState::Active && !is_manager {
            return Err(BackupError::Refused(
                "this node is a worker, which has no data to restore a swarm from; run veritar on a manager".to_owned(),
            ));
        }
        Ok(())
    }

    /// Checks that the engine that answers is the one that uses the directory of `node`.
    fn check_engine(&self, info: &EngineInfo, node: &NodeDirectory) -> Result<(), BackupError> {
        if !info.swarm.node_id.is_empty() && info.swarm.node_id != node.node_id {
            return Err(BackupError::Refused(format!(
                "`{}` answers for node {}, but {} belongs to node {}; run veritar on the host of that engine, and check \
                 DOCKER_HOST and --host",
                self.options.docker.describe(),
                escaped_short(info.swarm.node_id.as_bytes()),
                escaped_path(&node.path),
                escaped_short(node.node_id.as_bytes())
            )));
        }
        Ok(())
    }

    /// Checks that the engine can be stopped and started.
    fn check_downtime(
        &self,
        node: &NodeDirectory,
        info: &EngineInfo,
        context: &BackupContext,
    ) -> Result<DowntimeCheck, BackupError> {
        let SwarmOptions { docker, stop, start, leave_locked, allow_quorum_loss, .. } = &self.options;
        check_command("--stop-command", stop, context)?;
        check_command("--start-command", start, context)?;
        check_configuration(node, &info.server_version, context)?;

        let (containers, mut warnings) = match Containers::query(docker, context) {
            Ok(containers) => {
                let warnings = containers.warnings();
                (containers, warnings)
            }
            Err(error) if error.is_stopped() => return Err(error),
            Err(error) => {
                let warning = format!(
                    "containers without a restart policy could not be listed, and will remain stopped after the \
                     backup: {error}"
                );
                (Containers::default(), vec![warning])
            }
        };
        if node.is_autolocked && *leave_locked {
            warnings.push("the node stays locked after the restart; unlock it with `docker swarm unlock`".to_owned());
        }
        if info.swarm.local_node_state == NodeState::Locked {
            warnings.push("the node was already locked before the backup and is not connected to its swarm".to_owned());
            // A locked node cannot be asked about its swarm, so the normal case is assumed.
            return Ok(DowntimeCheck { managers: None, expects_quorum: true, containers, warnings });
        }

        let Some(managers) = Managers::query_if_quorum(docker, *allow_quorum_loss, context)? else {
            warnings.push(
                "the swarm has no leader and cannot be changed; if its other managers are lost, run `docker \
                 swarm init --force-new-cluster` on this node to create a new swarm from its state"
                    .to_owned(),
            );
            return Ok(DowntimeCheck { managers: None, expects_quorum: false, containers, warnings });
        };
        if !allow_quorum_loss {
            managers.check_without(&node.node_id)?;
        }
        if managers.count() == 2 {
            warnings.push(
                "the swarm has 2 managers and loses its quorum while one is stopped; services cannot be changed during that time"
                    .to_owned(),
            );
        }
        Ok(DowntimeCheck { managers: Some(managers.count()), expects_quorum: true, containers, warnings })
    }
}

impl InspectedNode {
    fn pack_options<'a>(&self, context: &'a BackupContext) -> PackOptions<'a> {
        PackOptions { prefix: self.prefix.clone(), stop: Some(&context.stop), ..PackOptions::default() }
    }

    fn spool_directory(&self) -> &Path {
        self.node.path.parent().unwrap_or(Path::new("/"))
    }

    /// Creates an unnamed temporary file on the engine's disk, which the kernel deletes when veritar exits. The file
    /// needs no encryption, because all its content is already on this disk. Its space is reserved before the engine is
    /// stopped.
    fn create_spool(&self) -> Result<File, BackupError> {
        let directory = self.spool_directory();
        let reserve = || {
            let file = tempfile::tempfile_in(directory)?;
            match platform::reserve_space(&file, self.expected_bytes + ENGINE_RESERVE_BYTES) {
                // Not every file system can reserve space.
                Ok(()) | Err(Errno::OPNOTSUPP | Errno::NOSYS) => Ok(file),
                Err(error) => Err(io::Error::from(error)),
            }
        };
        reserve().map_err(|error| spool_error("reserve space in", directory, error))
    }

    fn pack_into(&self, spool: &File, context: &BackupContext) -> Result<PackSummary, BackupError> {
        let write_error = |error| spool_error("write a temporary archive to", self.spool_directory(), error);
        let mut writer = BufWriter::with_capacity(BUFFER_BYTES, spool);
        let packed = match pack(&self.node.path, &self.pack_options(context), &mut writer) {
            Err(PackError::Write(error)) => return Err(write_error(error)),
            packed => packed?,
        };
        writer.flush().map_err(write_error)?;
        // Truncating the file releases the rest of the reserved space.
        spool.set_len(packed.bytes).map_err(write_error)?;

        match packed.changed.first() {
            None => Ok(packed),
            Some(first) => Err(BackupError::Refused(format!(
                "{} {}, although the engine should be stopped ({} changes in total); check whether docker.socket starts \
                 it, and stop that too with --stop-command",
                escaped_short(&first.path),
                first.change,
                packed.changed.len()
            ))),
        }
    }
}

impl Product for Swarm {
    fn name(&self) -> &'static str {
        Producer::Swarm.as_str()
    }

    fn inspect(&mut self, context: &BackupContext) -> Result<Inspection, BackupError> {
        let info = EngineInfo::query(&self.options.docker, context)?;
        self.check_manager(&info)?;

        let directory = self.options.directory.clone().unwrap_or_else(|| info.docker_root_dir.join("swarm"));
        let node = NodeDirectory::read(directory)?;
        self.check_engine(&info, &node)?;
        let unlock_key = node.find_unlock_key(&self.options.unlock_keys)?;

        let downtime = if self.options.live {
            let warning = "the engine keeps running during the backup (--live), so files can be inconsistent; Docker's \
                manual supports only backups of a stopped engine";
            DowntimeCheck {
                managers: None,
                expects_quorum: true,
                containers: Containers::default(),
                warnings: vec![warning.to_owned()],
            }
        } else {
            self.check_downtime(&node, &info, context)?
        };
        let DowntimeCheck { managers, expects_quorum, containers, warnings } = downtime;

        let host = sanitize(&info.name);
        let version = sanitize(&info.server_version);
        let mut facts = vec![
            ("engine", version.clone()),
            (recorded::HOST, host.clone()),
            (recorded::NODE, escaped_short(node.node_id.as_bytes())),
            (recorded::CLUSTER, escaped_short(node.cluster_id.as_bytes())),
            (recorded::ADVERTISE_ADDRESS, escaped_short(info.swarm.node_addr.as_bytes())),
            (recorded::DIRECTORY, escaped_path(&node.path).to_string()),
            ("autolock", if node.is_autolocked { "yes" } else { "no" }.to_owned()),
        ];
        if let Some(count) = managers
            && count > 0
        {
            facts.push(("managers", count.to_string()));
        }

        let series = format!("swarm-{}-{}", sanitize(&node.cluster_id), sanitize(&node.node_id));
        let expected_bytes = estimate_size(&node.path, &PackOptions::default()).unwrap_or_default();
        let prefix = self.options.prefix.clone().unwrap_or_else(|| without_root(&node.path));
        let has_other_managers = managers.is_some_and(|count| count > 1);
        let unlock_key_of_content = unlock_key.clone();
        self.inspected = Some(InspectedNode {
            node,
            prefix,
            expected_bytes,
            unlock_key,
            has_other_managers,
            expects_quorum,
            containers,
        });
        Ok(Inspection {
            name: archive_name(&["swarm", &version, &host], &context.now),
            family: series,
            facts,
            warnings,
            expected_bytes: Some(expected_bytes),
            unlock_key: unlock_key_of_content,
            ..Inspection::default()
        })
    }

    fn plan(&self) -> Vec<PlannedStep> {
        let SwarmOptions { docker, stop, start, live, .. } = &self.options;
        let Some(inspected) = &self.inspected else {
            let pack = PlannedStep::internal("pack the Swarm directory of the engine");
            let stop = PlannedStep::command("stop the engine", stop);
            let start = PlannedStep::command("start the engine again, even after an error", start);
            return if *live { vec![pack] } else { vec![stop, pack, start] };
        };
        let pack = PlannedStep::internal(format!(
            "pack {} as {}",
            escaped_path(&inspected.node.path),
            escaped_short(&inspected.prefix)
        ));
        if *live {
            return vec![pack];
        }

        let mut steps = Vec::new();
        if inspected.has_other_managers {
            let command = lock_command(docker, &inspected.node.node_id);
            steps.push(PlannedStep::command("take the swarm's backup lock, and release it at the end", &command));
        }
        steps.extend([
            PlannedStep::command("stop the engine", stop),
            pack,
            PlannedStep::command("start the engine again, even after an error", start),
            PlannedStep::command("wait for the engine", &EngineInfo::command(docker)),
        ]);
        if let Some(key) = self.restart_plan(inspected).unlock_key {
            steps.push(PlannedStep::command("unlock the swarm", &unlock_command(docker, &key)));
        }
        if let Some(start) = inspected.containers.start_command(docker) {
            steps.push(PlannedStep::command("restart the containers that were running", &start));
        }
        steps
    }

    fn write_archive(&mut self, context: &BackupContext, out: &mut dyn Write) -> Result<ProductReport, BackupError> {
        let inspected = self.inspected.as_ref().ok_or_else(BackupError::not_inspected)?;
        let packed = if self.options.live {
            pack(&inspected.node.path, &inspected.pack_options(context), out)?
        } else {
            self.pack_stopped(inspected, context, out)?
        };
        let mut report = ProductReport::default();
        report.add_packed(&packed, Consistency::Verified);
        Ok(report)
    }
}

fn spool_error(operation: &'static str, directory: &Path, error: io::Error) -> BackupError {
    PublishError::Io { operation, path: directory.to_owned(), error }.into()
}

/// Returns an absolute path without its leading slashes, as GNU tar stores it.
fn without_root(path: &Path) -> Vec<u8> {
    let bytes = path.as_os_str().as_encoded_bytes();
    let start = bytes.iter().position(|byte| *byte != b'/').unwrap_or(bytes.len());
    bytes.get(start..).unwrap_or_default().to_vec()
}
