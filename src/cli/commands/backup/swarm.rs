//! Defines the options of `veritar backup swarm`, which backs up the Swarm directory of a manager.

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args as ClapArgs;
use veritar_backup::{BackupError, Command, Product, Swarm, SwarmOptions, run_restart_helper};
use veritar_core::Secret;

use super::args::CommonArgs;
use super::{docker_client, parse_command};
use crate::cli::args::values;
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;

#[derive(Debug, ClapArgs)]
pub(super) struct SwarmArgs {
    /// Address of the engine, as for `docker -H` [default: that of the Docker client]
    #[arg(long, value_name = "URL")]
    host: Option<OsString>,
    /// Docker client
    #[arg(long, value_name = "PROGRAM", default_value = "docker")]
    docker: OsString,
    /// Command that stops the engine; quotes work as in a shell, but no shell runs it
    #[arg(long, value_name = "COMMAND", default_value = "systemctl stop docker")]
    stop_command: String,
    /// Command that starts the engine; also runs after errors
    #[arg(long, value_name = "COMMAND", default_value = "systemctl start docker")]
    start_command: String,
    /// Timeout for each of these commands without output, and for the engine to answer after its start
    #[arg(long, alias = "patience", value_name = "DURATION", default_value = "120", value_parser = values::seconds(1..=86400))]
    stall_timeout: u32,
    /// Longest time for which the engine can be stopped. After that it is started, and the backup fails
    #[arg(long, value_name = "DURATION", default_value = "300", value_parser = values::seconds(1..=86400))]
    max_downtime: u32,
    /// Stop the engine even if the swarm loses its quorum
    #[arg(long)]
    allow_quorum_loss: bool,
    /// Swarm directory [default: `swarm` in the engine's root directory]
    #[arg(long, value_name = "DIRECTORY")]
    directory: Option<PathBuf>,
    /// Path of the directory in the archive [default: its own path, without the leading slash]
    #[arg(long, value_name = "PATH")]
    prefix: Option<OsString>,
    /// Keep the engine running; files in the archive can then be inconsistent
    #[arg(long)]
    live: bool,
    /// Leave an autolocked manager locked after the restart, and unlock it by hand
    #[arg(long)]
    leave_locked: bool,
    #[command(flatten)]
    pub(super) common: CommonArgs,
}

impl SwarmArgs {
    pub(super) fn product(&self, unlock_keys: Vec<Secret>) -> Result<Box<dyn Product>, CliError> {
        let timeout = Duration::from_secs(self.stall_timeout.into());
        let helper = std::env::current_exe()
            .map_err(|error| CliError::InputOutput(format!("failed to find the path of veritar itself: {error}")))?;
        Ok(Box::new(Swarm::new(SwarmOptions {
            docker: docker_client(&self.docker, self.host.as_deref(), self.stall_timeout),
            stop: parse_command("--stop-command", &self.stop_command)?.stall_timeout(timeout),
            start: parse_command("--start-command", &self.start_command)?.stall_timeout(timeout),
            directory: self.directory.clone(),
            prefix: self.prefix.as_ref().map(|prefix| prefix.as_encoded_bytes().to_vec()),
            live: self.live,
            unlock_keys,
            leave_locked: self.leave_locked,
            restart_helper: Command::new(helper).args(["backup", "restart-engine"]),
            start_timeout: timeout,
            max_downtime: Duration::from_secs(self.max_downtime.into()),
            allow_quorum_loss: self.allow_quorum_loss,
        })))
    }
}

/// Implements `veritar backup restart-engine`. `veritar backup swarm` runs it in a separate process, which starts the
/// engine again even if the backup is killed.
pub(super) fn restart_engine() -> Result<Exit, CliError> {
    match run_restart_helper(output::print_message) {
        Ok(()) => Ok(Exit::Pass),
        Err(BackupError::Usage(message)) => Err(CliError::Usage(message)),
        Err(error) => Err(CliError::InputOutput(error.to_string())),
    }
}
