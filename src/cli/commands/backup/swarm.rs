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

const EXAMPLES: &str = "Examples:
  # Show the steps without stopping the engine
  veritar backup swarm --to /backups --passphrase-file pass --dry-run

  # Back up this manager, and keep the last 7 archives
  veritar backup swarm --to /backups --passphrase-file pass --keep-last 7";

#[derive(Debug, ClapArgs)]
#[command(after_help = EXAMPLES)]
pub(super) struct SwarmArgs {
    /// Address of the Docker engine, as for `docker -H`
    ///
    /// By default, the Docker client uses its own settings, such as DOCKER_HOST.
    #[arg(long, value_name = "URL")]
    #[arg(hide_short_help = true)]
    host: Option<OsString>,
    /// Docker client program
    #[arg(long, value_name = "PROGRAM", default_value = "docker")]
    #[arg(hide_short_help = true)]
    docker: OsString,
    /// Command that stops the engine
    ///
    /// You can quote arguments as in a shell. However, veritar runs the command without a shell, so pipes and variables
    /// do not work.
    #[arg(long, value_name = "COMMAND", default_value = "systemctl stop docker")]
    #[arg(hide_short_help = true)]
    stop_command: String,
    /// Command that starts the engine
    ///
    /// veritar runs this command even if the backup fails.
    #[arg(long, value_name = "COMMAND", default_value = "systemctl start docker")]
    #[arg(hide_short_help = true)]
    start_command: String,
    /// Fail if a command prints nothing for this long
    ///
    /// The limit applies to the Docker client, to --stop-command and to --start-command. veritar also waits at most
    /// this long for the engine to answer after its restart. Give a duration such as 90s, 10m or 2h. A number without a
    /// unit means seconds.
    #[arg(long, value_name = "DURATION", default_value = "120", value_parser = values::seconds(1..=86400))]
    #[arg(hide_short_help = true)]
    stall_timeout: u32,
    /// Longest engine downtime
    ///
    /// If the engine has been stopped for this long, veritar starts it again, and the backup fails. Give a duration
    /// such as 90s, 10m or 2h. A number without a unit means seconds.
    #[arg(long, value_name = "DURATION", default_value = "300", value_parser = values::seconds(1..=86400))]
    max_downtime: u32,
    /// Stop the engine even if the swarm loses its quorum
    ///
    /// By default, veritar stops the engine only if the other managers keep the quorum. It skips this check in a swarm
    /// with one or two managers.
    #[arg(long)]
    #[arg(hide_short_help = true)]
    allow_quorum_loss: bool,
    /// Swarm directory to back up
    ///
    /// The default is the directory `swarm` in the engine's data directory, usually /var/lib/docker/swarm.
    #[arg(long, value_name = "DIRECTORY")]
    #[arg(hide_short_help = true)]
    directory: Option<PathBuf>,
    /// Path of the Swarm directory inside the archive
    ///
    /// The default is the path of the directory on this machine, without the leading slash, such as
    /// var/lib/docker/swarm.
    #[arg(long, value_name = "PATH")]
    #[arg(hide_short_help = true)]
    prefix: Option<OsString>,
    /// Keep the engine running during the backup
    ///
    /// The engine can then change files while veritar packs them, so the archive may be inconsistent.
    #[arg(long)]
    live: bool,
    /// Do not unlock an autolocked manager after the restart
    ///
    /// You must then unlock the manager yourself with `docker swarm unlock`.
    #[arg(long)]
    #[arg(hide_short_help = true)]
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
