//! Starts the engine, brings its node back into the swarm, and starts the containers that the engine leaves stopped.
//!
//! A single start can fail, because systemd limits the starts per minute and an engine can take longer than expected.
//! The start is therefore repeated until the node is back, or the total time limit expires.
//!
//! The *engine* is the Docker daemon. A swarm has a *quorum* if a majority of its managers is reachable. In an
//! *autolocked* swarm, a manager needs the *unlock key* after every start.

use std::cell::Cell;
use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use veritar_core::Secret;
use veritar_io::process::Command;

use super::containers::Containers;
use super::node::NodeDirectory;
use crate::client::with_hint;
use crate::context::BackupContext;
use crate::docker::{EngineInfo, NodeState};
use crate::error::BackupError;
use crate::known_errors::find_line;

/// The time limit for all attempts together, as a multiple of the limit for one attempt (`--stall-timeout`).
const TOTAL_TIMEOUT_FACTOR: u32 = 5;

/// The number of steps in one attempt, each of which can take as long as the start timeout.
const STEPS_PER_ATTEMPT: u32 = 5;

/// The first major version of the engine that supports `dockerd --validate`.
const FIRST_VALIDATING_VERSION: u32 = 23;

/// How long to wait for an answer when veritar only checks whether the engine is already running.
const BRIEF_TIMEOUT: Duration = Duration::from_secs(2);

/// The pause between two attempts to start the engine.
const RETRY_PAUSE: Duration = Duration::from_secs(2);

/// The wait after each start is split into this many parts, so that an engine that does not answer is reported before
/// the whole timeout has passed.
const WAITS_PER_ATTEMPT: u32 = 2;

/// Failures raise no alarm until the restart has taken this long. A quick failure is often harmless: systemd limits the
/// starts per minute, and veritar resets that limit before it tries again.
const ALARM_DELAY: Duration = Duration::from_secs(5);

/// How long to wait for `docker swarm unlock` if the swarm has no quorum. The key takes effect at once, but the command
/// never ends.
const UNLOCK_TIMEOUT: Duration = Duration::from_secs(10);

/// Describes how to start the engine, and which state it must reach.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct RestartPlan {
    /// The command that starts the engine.
    pub(super) start: Command,
    /// The `docker` client.
    pub(super) docker: Command,
    /// How long one start can take.
    pub(super) start_timeout: Duration,
    /// How long the engine can be stopped.
    pub(super) max_downtime: Duration,
    /// The Swarm directory, which every backup of the node locks.
    pub(super) directory: PathBuf,
    /// Whether the swarm had a quorum before the backup. This is also `true` if that could not be determined. Without a
    /// quorum, the node cannot become active, so veritar does not wait for that state.
    pub(super) has_quorum: bool,
    /// The containers to start after the engine.
    pub(super) containers: Containers,
    /// The command that releases the backup lock of the swarm. If veritar has ended by the time the engine is back, the
    /// helper process (see `downtime.rs`) runs this command.
    pub(super) release_lock: Option<Command>,
    /// Whether an autolocked node stays locked.
    pub(super) leave_locked: bool,
    /// The key that unlocks an autolocked node.
    #[serde(skip)]
    pub(super) unlock_key: Option<Secret>,
}

/// Describes what a restart failed to bring back.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct RestartFailure {
    /// Whether the engine does not answer. If this is `false`, either its node is not back in the swarm or a container
    /// is not running.
    pub(super) is_engine_down: bool,
    /// Whether another start may help.
    can_retry: bool,
    pub(super) error: String,
}

impl RestartPlan {
    /// Returns the longest time that a restart can take. The last attempt can begin just before the total limit
    /// expires, and each of its steps can take `start_timeout`.
    pub(super) fn max_duration(start_timeout: Duration) -> Duration {
        start_timeout * (TOTAL_TIMEOUT_FACTOR + STEPS_PER_ATTEMPT)
    }

    /// Starts the engine, repeatedly if necessary, until its node is back in the swarm. Then starts the containers.
    pub(super) fn restart(&self, context: &BackupContext) -> Result<(), RestartFailure> {
        // The containers are started whenever the engine runs, even if its node is not back in the swarm.
        let node_failure = match self.start_engine(context) {
            Ok(()) => None,
            Err(failure) if failure.is_engine_down => return Err(failure),
            Err(failure) => Some(failure),
        };
        let container_error = self.containers.start(&self.docker, context).err();

        let error = match (node_failure, container_error) {
            (None, None) => return Ok(()),
            (Some(failure), None) => return Err(failure),
            (None, Some(error)) => error,
            (Some(failure), Some(error)) => {
                format!("{}; {error}", failure.error)
            }
        };
        Err(RestartFailure { is_engine_down: false, can_retry: false, error })
    }

    /// Starts the engine if it is not running.
    pub(super) fn ensure_running(&self, context: &BackupContext) -> Result<(), RestartFailure> {
        self.rejoin(BRIEF_TIMEOUT, context).or_else(|_| self.restart(context))
    }

    /// Repeats the start command until the node is back, a retry cannot help, or the total time limit expires. Each
    /// attempt runs the command once, and then waits for the node.
    fn start_engine(&self, context: &BackupContext) -> Result<(), RestartFailure> {
        let begin = Instant::now();
        let total_timeout = self.start_timeout * TOTAL_TIMEOUT_FACTOR;
        let mut is_alarmed = false;
        loop {
            let started = context.stream("start the engine again", &self.start, &mut io::sink());
            // The engine may be running even if the start command failed, so it is still checked briefly.
            let timeout = if started.is_ok() { self.start_timeout } else { BRIEF_TIMEOUT };
            let start_error = started.err().map(|error| error.to_string());

            for _ in 0..WAITS_PER_ATTEMPT {
                let mut failure = match self.rejoin(timeout / WAITS_PER_ATTEMPT, context) {
                    Ok(()) => {
                        if is_alarmed {
                            let seconds = begin.elapsed().as_secs();
                            let warning = format!("the engine took {seconds} seconds to come back; check its log");
                            context.add_warning(warning);
                        }
                        return Ok(());
                    }
                    Err(failure) => failure,
                };
                if !failure.can_retry {
                    return Err(failure);
                }
                // If the engine is down, the error of its start command explains more than the timeout does.
                if failure.is_engine_down
                    && let Some(error) = &start_error
                {
                    failure.error.clone_from(error);
                }
                if begin.elapsed() >= ALARM_DELAY && !is_alarmed {
                    is_alarmed = true;
                    context.alarm(&self.alarm_message(&failure));
                }
                if begin.elapsed() >= total_timeout {
                    return Err(failure);
                }
                context.notify(&format!("{}; trying again", failure.error));
            }

            self.reset_start_limit(context);
            std::thread::sleep(RETRY_PAUSE);
        }
    }

    /// Makes systemd forget the failed starts, because it refuses to start a unit that has failed too often.
    fn reset_start_limit(&self, context: &BackupContext) {
        let units = systemd_units(&self.start);
        if !units.is_empty() {
            let reset = Command::new("systemctl").arg("reset-failed").args(units);
            let _ = context.capture("reset the start limit", &reset);
        }
    }

    fn alarm_message(&self, failure: &RestartFailure) -> String {
        let state = if failure.is_engine_down {
            "THE ENGINE IS DOWN and does not start again"
        } else {
            "the engine is running again, but its node is not back in the swarm"
        };
        let seconds = (self.start_timeout * TOTAL_TIMEOUT_FACTOR).as_secs();
        format!(
            "{state}: {}; veritar keeps trying for {seconds} seconds; check the log of the engine and its daemon.json, then run `{}`",
            failure.error,
            self.start.describe()
        )
    }

    /// Waits until the engine answers and its node is back, and unlocks the node.
    fn rejoin(&self, timeout: Duration, context: &BackupContext) -> Result<(), RestartFailure> {
        let has_answered = Cell::new(false);
        let (can_retry, error) = match self.wait_and_unlock(timeout, &has_answered, context) {
            Ok(NodeState::Active) => return Ok(()),
            Ok(NodeState::Locked) if self.leave_locked => return Ok(()),
            // A transient state is only returned if the swarm had no quorum, and then no better state can be expected.
            Ok(state) if state.is_transient() => return Ok(()),
            Ok(NodeState::Locked) => {
                let next_step = "run `docker swarm unlock`, and set --unlock-key-file";
                (false, format!("the engine is running again, but its node is locked; {next_step}"))
            }
            Ok(state) => {
                let next_step = "check its log, and do not restore anything into its directory yet";
                (false, format!("the engine started, but is not back in its swarm (state {state}); {next_step}"))
            }
            Err(error) => (true, error.to_string()),
        };
        Err(RestartFailure { is_engine_down: !has_answered.get(), can_retry, error })
    }

    /// Waits for the engine, unlocks the node if necessary, and returns its state. If the swarm has no quorum, the
    /// state can be a transient one, such as `pending`. `has_answered` is set as soon as the engine answers, so that
    /// the caller knows this even after an error.
    fn wait_and_unlock(
        &self,
        timeout: Duration,
        has_answered: &Cell<bool>,
        context: &BackupContext,
    ) -> Result<NodeState, BackupError> {
        let info = EngineInfo::command(&self.docker);
        let wait = |action| {
            context.poll(action, &info, timeout, |output| {
                let state = EngineInfo::parse(output)?.swarm.local_node_state;
                has_answered.set(true);
                let must_keep_waiting = state.is_transient() && self.has_quorum;
                if must_keep_waiting { None } else { Some(state) }
            })
        };

        let state = wait("wait for the engine")?;
        let (NodeState::Locked, Some(key)) = (state, &self.unlock_key) else { return Ok(state) };
        let unlock = unlock_command(&self.docker, key);
        if self.has_quorum {
            context.stream("unlock the swarm", &unlock, &mut io::sink())?;
        } else {
            // Without a quorum, the command never ends, so veritar stops it after `UNLOCK_TIMEOUT`. The resulting error
            // is ignored, because the wait below shows whether the key has unlocked the node.
            let _ = context.stream("unlock the node", &unlock.stall_timeout(UNLOCK_TIMEOUT), &mut io::sink());
        }
        wait("wait for the swarm")
    }
}

pub(super) fn unlock_command(docker: &Command, key: &Secret) -> Command {
    let mut line = key.reveal().to_vec();
    line.push(b'\n');
    docker.clone().args(["swarm", "unlock"]).stdin(Secret::new(line))
}

/// Checks that the program of `command` exists, and that systemd knows its units.
pub(super) fn check_command(option: &str, command: &Command, context: &BackupContext) -> Result<(), BackupError> {
    let invalid = |reason: &str| {
        Err(BackupError::Usage(format!("{reason}, so nothing was stopped; check {option} (`{}`)", command.describe())))
    };
    if !command.is_installed() {
        return invalid("program not found");
    }
    let units = systemd_units(command);
    if !units.is_empty() {
        let show = Command::new(&command.program).args(["show", "--property=LoadState"]).args(units);
        let states = context.capture("look up the service of the engine", &show);
        let states = states.map_err(|error| {
            with_hint(
                error,
                "if systemd does not run the engine, set --stop-command and --start-command; nothing was stopped",
            )
        })?;
        let states = String::from_utf8_lossy(&states);
        if states.lines().any(|line| !line.is_empty() && line != "LoadState=loaded") {
            return invalid("systemd cannot load this unit");
        }
    }
    Ok(())
}

/// Asks the engine to validate its configuration file, because it would not start again with an invalid one. Engines
/// before version 23.0 cannot do this, and are not checked.
pub(super) fn check_configuration(
    node: &NodeDirectory,
    version: &str,
    context: &BackupContext,
) -> Result<(), BackupError> {
    let major_version: Option<u32> = version.split('.').next().and_then(|major| major.parse().ok());
    if major_version.is_some_and(|major| major < FIRST_VALIDATING_VERSION) {
        return Ok(());
    }

    let validate = match node.engine_process() {
        // The check uses the options of the running engine, because some options conflict with keys in the file. The
        // options can contain passwords, and the receipt records every command line. A shell therefore reads the
        // options from /proc, so that they never appear in the recorded command.
        Some(process) => {
            let script = format!("tail -z -n +2 /proc/{process}/cmdline | xargs -0 dockerd --validate");
            Command::new("sh").args(["-c", &script])
        }
        None => Command::new("dockerd").arg("--validate"),
    };
    match context.capture("check the configuration of the engine", &validate) {
        Err(error) if error.is_stopped() => Err(error),
        Err(BackupError::Command(error)) => match find_line(&error, &["unable to configure the docker daemon"]) {
            Some(reason) => Err(BackupError::Refused(format!(
                "nothing was stopped, because the engine would not start again: {reason}; correct the file"
            ))),
            None => Ok(()),
        },
        _ => Ok(()),
    }
}

/// Returns the units of a command such as `systemctl start UNIT…`, or an empty list for other commands.
fn systemd_units(command: &Command) -> &[OsString] {
    let is_systemctl = Path::new(&command.program).file_name().is_some_and(|name| name == "systemctl");
    match command.args.as_slice() {
        [verb, units @ ..] if is_systemctl && ["start", "stop", "restart"].iter().any(|known| verb == known) => units,
        _ => &[],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_start_is_not_repeated_for_a_locked_node_or_after_the_timeout() {
        let locked = r#"echo '{"Name":"a","ServerVersion":"20.10","Swarm":{"LocalNodeState":"locked"}}'"#;
        for (docker, seconds, is_engine_down) in [(locked, 30, false), ("exit 1", 0, true)] {
            let plan = RestartPlan {
                start: Command::new("true"),
                docker: Command::new("sh").args(["-c", docker]),
                start_timeout: Duration::from_secs(seconds),
                max_downtime: Duration::ZERO,
                directory: PathBuf::new(),
                has_quorum: true,
                containers: Containers::default(),
                release_lock: None,
                leave_locked: false,
                unlock_key: None,
            };
            let context = BackupContext::silent();
            assert_eq!(plan.start_engine(&context).unwrap_err().is_engine_down, is_engine_down);
            assert_eq!(context.commands().iter().filter(|run| run.action.starts_with("start")).count(), 1);
        }
    }
}
