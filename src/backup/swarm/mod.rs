//! Backs up the state directory of a Swarm manager.
//!
//! ```text
//! node: whose directory? ─► quorum: can the swarm spare this node? ─► downtime: stop, pack, start ─► copy to the target
//!                           containers: which stay stopped?                            └─► restart: engine, node, containers
//! ```
//! The steps follow "Back up the swarm" in the Docker manual: stop the engine, archive the directory, start the engine again,
//! and unlock an autolocked swarm. While the engine is stopped, only its own disk is used: the directory is packed into a file
//! without a name beside it. So a target that hangs cannot keep the engine down.

mod containers;
mod downtime;
mod node;
mod quorum;
mod restart;

use std::fs::File;
use std::io::{self, BufWriter, Seek as _, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::fs::FallocateFlags;
use rustix::io::Errno;
use veritar_archive::{PackError, PackOptions, PackSummary, estimate_size, pack};
use veritar_core::{Secret, escaped_path, escaped_short};

use crate::context::BackupContext;
use crate::docker::{EngineInfo, NodeState};
use crate::error::BackupError;
use crate::naming::{archive_name, sanitize};
use crate::product::{Inspection, PlannedStep, Product, ProductReport};
use crate::product_file;
use crate::publish::PublishError;
use crate::run::Command;
use containers::Containers;
use downtime::with_engine_stopped;
use node::NodeDirectory;
use quorum::{Managers, SwarmLock, lock_command};
use restart::{RestartPlan, check_command, check_configuration, unlock_command};

pub use downtime::run_restart_helper;

/// Members are small, so writes are buffered.
const BUFFER_BYTES: usize = 1 << 20;

/// Space on the engine's disk that must stay free beside the temporary archive, or the engine may not start.
const ENGINE_RESERVE_BYTES: u64 = 64 << 20;

/// Options for a backup of a Swarm.
#[derive(Debug, Clone)]
pub struct SwarmOptions {
    /// The `docker` client with options that every call needs, such as `-H unix:///…`.
    pub docker: Command,
    /// Stops the engine.
    pub stop: Command,
    /// Starts the engine.
    pub start: Command,
    /// Starts [`run_restart_helper`] in another process: `veritar backup restart-engine`.
    pub restart_helper: Command,
    /// The Swarm directory; `None` asks the engine.
    pub directory: Option<PathBuf>,
    /// Path of the directory in the archive; `None` is its own path, as with `tar` in the manual.
    pub prefix: Option<Vec<u8>>,
    /// Keep the engine running during the backup.
    pub live: bool,
    /// Candidates for the unlock key of an autolocked swarm.
    pub unlock_keys: Vec<Secret>,
    /// Leave an autolocked swarm locked after the restart.
    pub leave_locked: bool,
    /// How long the engine can take to answer after its start.
    pub start_timeout: Duration,
    /// How long the engine can be stopped. After that it is started, and the backup fails.
    pub max_downtime: Duration,
    /// Stop the engine even if the swarm loses its quorum.
    pub allow_quorum_loss: bool,
}

impl Default for SwarmOptions {
    /// The engine of this machine, stopped and started by systemd.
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
    /// Set by [`inspect`](Product::inspect).
    source: Option<Source>,
}

/// What [`inspect`](Product::inspect) found: what to pack, and how to unlock the node.
#[derive(Debug, Clone)]
struct Source {
    node: NodeDirectory,
    prefix: Vec<u8>,
    expected_bytes: u64,
    unlock_key: Option<Secret>,
    /// Whether there are other managers, whose backups must not run at the same time.
    has_other_managers: bool,
    /// Whether the swarm has a leader.
    has_quorum: bool,
    /// Those that Docker does not start again with the engine.
    containers: Containers,
}

/// What [`Swarm::check_downtime`] found.
struct Downtime {
    /// Number of managers; 0 if unknown.
    managers: usize,
    has_quorum: bool,
    containers: Containers,
    warnings: Vec<String>,
}

impl Swarm {
    /// Creates the backup with these options.
    pub fn new(options: SwarmOptions) -> Self {
        Self { options, source: None }
    }

    /// Packs the directory while the engine is stopped, and copies the archive to `out` when it is running again.
    fn pack_stopped(
        &self,
        source: &Source,
        context: &BackupContext,
        out: &mut dyn Write,
    ) -> Result<PackSummary, BackupError> {
        let SwarmOptions { stop, restart_helper, .. } = &self.options;
        let _node_lock = NodeDirectory::lock(&source.node.path)?;
        let spool = source.create_spool()?;
        let swarm_lock = source.has_other_managers.then(|| self.take_swarm_lock(source, context)).transpose()?;
        let release_lock = swarm_lock.as_ref().map(SwarmLock::release_command);
        // Again, because waiting for the backups of other managers can take long.
        let containers = Containers::query(&self.options.docker, context).unwrap_or_else(|_| source.containers.clone());
        containers.warnings().iter().for_each(|warning| context.notify(warning));
        let plan = RestartPlan { release_lock, containers, ..self.restart_plan(source) };
        // Releases the lock before the copy, which can take long.
        let packed = with_engine_stopped(stop, restart_helper, &plan, swarm_lock, context, || {
            source.node.wait_until_unused()?;
            let packed = source.pack_into(&spool, context)?;
            source.node.check_unused()?;
            Ok(packed)
        })?;
        (&spool).rewind().map_err(|error| spool_error("read a temporary archive in", source.spool_folder(), error))?;
        product_file::copy(&source.node.path, &spool, context, out)?;
        Ok(packed)
    }

    fn take_swarm_lock(&self, source: &Source, context: &BackupContext) -> Result<SwarmLock, BackupError> {
        let SwarmOptions { docker, start_timeout, max_downtime, .. } = &self.options;
        let max_hold = *max_downtime + RestartPlan::max_duration(*start_timeout);
        let lock = SwarmLock::take(docker, &source.node.node_id, max_hold, *start_timeout, context)?;
        if !self.options.allow_quorum_loss {
            lock.wait_for_others(&source.node.node_id, context)?;
        }
        Ok(lock)
    }

    fn restart_plan(&self, source: &Source) -> RestartPlan {
        let SwarmOptions { start, docker, start_timeout, max_downtime, leave_locked, .. } = &self.options;
        RestartPlan {
            start: start.clone().keeping_descendants(),
            docker: docker.clone(),
            start_timeout: *start_timeout,
            max_downtime: *max_downtime,
            directory: source.node.path.clone(),
            has_quorum: source.has_quorum,
            containers: source.containers.clone(),
            release_lock: None,
            unlock_key: source.unlock_key.clone().filter(|_| !leave_locked),
            leave_locked: *leave_locked,
        }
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
    ) -> Result<Downtime, BackupError> {
        let SwarmOptions { docker, stop, start, leave_locked, allow_quorum_loss, .. } = &self.options;
        check_command("--stop-command", stop, context)?;
        check_command("--start-command", start, context)?;
        check_configuration(node, &info.server_version, context)?;
        let containers = match Containers::query(docker, context) {
            Err(error) if error.is_stopped() => return Err(error),
            containers => containers,
        };
        let mut warnings = match &containers {
            Ok(containers) => containers.warnings(),
            Err(error) => vec![format!(
                "containers without restart policy stay stopped after the backup, and are unknown: {error}"
            )],
        };
        let containers = containers.unwrap_or_default();
        if node.is_autolocked && *leave_locked {
            warnings.push("the node stays locked after the restart; unlock it with `docker swarm unlock`".to_owned());
        }
        if info.swarm.local_node_state == NodeState::Locked {
            warnings.push("the node was already locked before the backup and is not connected to its swarm".to_owned());
            return Ok(Downtime { managers: 0, has_quorum: true, containers, warnings });
        }
        let Some(managers) = Managers::query_if_quorum(docker, *allow_quorum_loss, context)? else {
            warnings.push(
                "the swarm has no leader, and cannot be changed; if its other managers are lost, `docker swarm init \
                 --force-new-cluster` on this node makes a new one from its state"
                    .to_owned(),
            );
            return Ok(Downtime { managers: 0, has_quorum: false, containers, warnings });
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
        Ok(Downtime { managers: managers.count(), has_quorum: true, containers, warnings })
    }
}

impl Source {
    fn pack_options<'a>(&self, context: &'a BackupContext) -> PackOptions<'a> {
        PackOptions { prefix: self.prefix.clone(), stop: Some(&context.stop), ..PackOptions::default() }
    }

    fn spool_folder(&self) -> &Path {
        self.node.path.parent().unwrap_or(Path::new("/"))
    }

    /// An unnamed temporary file on the engine's disk, which the kernel deletes when veritar exits. It contains nothing that
    /// is not on this disk already. Its space is reserved before anything is stopped.
    fn create_spool(&self) -> Result<File, BackupError> {
        let folder = self.spool_folder();
        let reserve = || {
            let file = tempfile::tempfile_in(folder)?;
            match rustix::fs::fallocate(&file, FallocateFlags::KEEP_SIZE, 0, self.expected_bytes + ENGINE_RESERVE_BYTES)
            {
                // Not every file system can.
                Ok(()) | Err(Errno::OPNOTSUPP | Errno::NOSYS) => Ok(file),
                Err(error) => Err(io::Error::from(error)),
            }
        };
        reserve().map_err(|error| spool_error("reserve space in", folder, error))
    }

    fn pack_into(&self, spool: &File, context: &BackupContext) -> Result<PackSummary, BackupError> {
        let write_error = |error| spool_error("write a temporary archive to", self.spool_folder(), error);
        let mut writer = BufWriter::with_capacity(BUFFER_BYTES, spool);
        let packed = match pack(&self.node.path, &self.pack_options(context), &mut writer) {
            Err(PackError::Write(error)) => return Err(write_error(error)),
            packed => packed?,
        };
        writer.flush().map_err(write_error)?;
        // Releases the rest of the reserved space.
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
        "swarm"
    }

    fn inspect(&mut self, context: &BackupContext) -> Result<Inspection, BackupError> {
        let info = EngineInfo::query(&self.options.docker, context)?;
        let (swarm, state) = (&info.swarm, info.swarm.local_node_state);
        // A manager that was started without a quorum waits for the others forever.
        let is_waiting = state.is_transient() && swarm.control_available == Some(true);
        let is_usable = matches!(state, NodeState::Active | NodeState::Locked);
        if !is_usable && (!is_waiting || !self.options.allow_quorum_loss) {
            let next_step = match is_waiting {
                true => {
                    "bring the other managers back first, or back up this one with --allow-quorum-loss if they are lost"
                }
                false => "run veritar on an active manager (`docker node ls` lists them)",
            };
            return Err(BackupError::Refused(format!(
                "this engine is not active in a swarm (state {state}); {next_step}"
            )));
        }
        if state == NodeState::Active && swarm.control_available != Some(true) {
            return Err(BackupError::Refused(
                "this node is a worker, which has no data to restore a swarm from; run veritar on a manager".to_owned(),
            ));
        }
        let directory = self.options.directory.clone().unwrap_or_else(|| info.docker_root_dir.join("swarm"));
        let node = NodeDirectory::read(directory)?;
        self.check_engine(&info, &node)?;
        let unlock_key = node.find_unlock_key(&self.options.unlock_keys)?;
        let downtime = if self.options.live {
            let warning = "the engine keeps running during the backup (--live), so files can be inconsistent; the manual \
                           supports only backups of a stopped engine";
            let (containers, warnings) = (Containers::default(), vec![warning.to_owned()]);
            Downtime { managers: 0, has_quorum: true, containers, warnings }
        } else {
            self.check_downtime(&node, &info, context)?
        };
        let Downtime { managers, has_quorum, containers, warnings } = downtime;
        let (host, version) = (sanitize(&info.name), sanitize(&info.server_version));
        let mut facts = vec![
            ("engine", version.clone()),
            ("host", host.clone()),
            ("node", escaped_short(node.node_id.as_bytes())),
            ("cluster", escaped_short(node.cluster_id.as_bytes())),
            ("advertise-address", escaped_short(swarm.node_addr.as_bytes())),
            ("directory", escaped_path(&node.path).to_string()),
            ("autolock", if node.is_autolocked { "yes" } else { "no" }.to_owned()),
        ];
        facts.extend((managers > 0).then(|| ("managers", managers.to_string())));
        let family = format!("swarm-{}-{}", sanitize(&node.cluster_id), sanitize(&node.node_id));
        let expected_bytes = estimate_size(&node.path, &PackOptions::default()).unwrap_or_default();
        let prefix = self.options.prefix.clone().unwrap_or_else(|| without_root(&node.path));
        let has_other_managers = managers > 1;
        let unlock_key_of_content = unlock_key.clone();
        self.source =
            Some(Source { node, prefix, expected_bytes, unlock_key, has_other_managers, has_quorum, containers });
        Ok(Inspection {
            name: archive_name(&["swarm", &version, &host], context),
            family,
            facts,
            warnings,
            expected_bytes: Some(expected_bytes),
            unlock_key: unlock_key_of_content,
            ..Inspection::default()
        })
    }

    fn plan(&self) -> Vec<PlannedStep> {
        let SwarmOptions { docker, stop, start, live, .. } = &self.options;
        let Some(source) = &self.source else {
            let pack = PlannedStep::internal("pack the Swarm directory of the engine");
            let stop = PlannedStep::command("stop the engine", stop);
            let start = PlannedStep::command("start the engine again, even after an error", start);
            return if *live { vec![pack] } else { vec![stop, pack, start] };
        };
        let pack = PlannedStep::internal(format!(
            "pack {} as {}",
            escaped_path(&source.node.path),
            escaped_short(&source.prefix)
        ));
        if *live {
            return vec![pack];
        }
        let mut steps = Vec::new();
        if source.has_other_managers {
            let command = lock_command(docker, &source.node.node_id);
            steps.push(PlannedStep::command("take the swarm's backup lock, and release it at the end", &command));
        }
        steps.extend([
            PlannedStep::command("stop the engine", stop),
            pack,
            PlannedStep::command("start the engine again, even after an error", start),
            PlannedStep::command("wait for the engine", &EngineInfo::command(docker)),
        ]);
        if let Some(key) = self.restart_plan(source).unlock_key {
            steps.push(PlannedStep::command("unlock the swarm", &unlock_command(docker, &key)));
        }
        let start = source.containers.start_command(docker);
        steps.extend(start.map(|start| PlannedStep::command("start the containers again that were running", &start)));
        steps
    }

    fn write_archive(&mut self, context: &BackupContext, out: &mut dyn Write) -> Result<ProductReport, BackupError> {
        let source = self.source.as_ref().ok_or_else(BackupError::not_inspected)?;
        let packed = if self.options.live {
            pack(&source.node.path, &source.pack_options(context), out)?
        } else {
            self.pack_stopped(source, context, out)?
        };
        let mut report = ProductReport::default();
        report.add_packed(&packed);
        Ok(report)
    }
}

fn spool_error(operation: &'static str, folder: &Path, error: io::Error) -> BackupError {
    PublishError::Io { operation, path: folder.to_owned(), error }.into()
}

/// An absolute path without its leading slashes, as GNU tar stores it.
fn without_root(path: &Path) -> Vec<u8> {
    let bytes = path.as_os_str().as_encoded_bytes();
    let start = bytes.iter().position(|byte| *byte != b'/').unwrap_or(bytes.len());
    bytes.get(start..).unwrap_or_default().to_vec()
}
