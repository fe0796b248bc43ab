//! Stops the Docker engine for a piece of work, and makes sure that it is started again whatever happens.
//!
//! ```text
//! veritar                       helper
//!    │ ────── RestartPlan ──────► │
//!    │ ◄───── Reply::Ready ────── │
//! stop the engine, do the work    │
//!    │ ─────── "restart" ───────► │
//!    │                         start the engine, wait for it, unlock the swarm
//!    │ ◄──── Reply::Restarted ─── │
//! ```
//! The helper is a second process. It starts the engine when veritar asks it to, when veritar has ended, or when the
//! engine has been stopped for too long. systemd kills all processes of a unit together, so under systemd the helper
//! runs in a unit of its own.

use std::io::{self, BufRead as _, BufReader, Write as _};
use std::os::fd::AsFd;
use std::path::Path;
use std::process::{Child, ChildStdin, ChildStdout, Stdio};
use std::sync::Arc;
use std::sync::mpsc::channel;
use std::time::{Duration, Instant};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use serde::{Deserialize, Serialize};
use veritar_core::Secret;
use veritar_io::platform;
use veritar_io::process::{Command, CommandProgress, SpawnLogged as _, isolated};
use zeroize::Zeroizing;

use super::node::NodeDirectory;
use super::quorum::SwarmLock;
use super::restart::{RestartFailure, RestartPlan};
use crate::context::{BackupContext, CommandRecord};
use crate::error::BackupError;

/// The maximum size of a serialized plan. This is enough for thousands of containers and an unlock key.
const MAX_PLAN_BYTES: usize = 1 << 20;

/// Extra time for which the helper may be silent, so that it can terminate a start command that hangs.
const REPLY_MARGIN: Duration = Duration::from_secs(30);

/// The interval at which the stop flag is checked while the engine starts.
const STOP_CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// The pause before the helper checks that the engine is still running. It only applies if the helper has started the
/// engine without a request from veritar.
const SETTLE_TIME: Duration = Duration::from_secs(10);

/// Runs `work` between stopping and starting the engine. An engine that does not come back is reported to `context`.
pub(super) fn with_engine_stopped<T>(
    stop: &Command,
    helper: &Command,
    plan: &RestartPlan,
    lock: Option<SwarmLock>,
    context: &BackupContext,
    work: impl FnOnce() -> Result<T, BackupError>,
) -> Result<T, BackupError> {
    let helper = Helper::start(helper, plan)?;
    let work_result = context.stream("stop the engine", stop, &mut io::sink()).and_then(|_| work());
    let helper_report = match helper.restart(context) {
        Ok(helper_report) => helper_report,
        Err(stopped) => {
            context.notify("another process starts the engine again");
            if let Some(lock) = lock {
                lock.hand_over();
            }
            return Err(stopped);
        }
    };

    let is_overdue = helper_report.as_ref().is_some_and(|restart| restart.is_overdue);
    let failure = match helper_report {
        Some(restart) if !is_overdue => restart.failure,
        // Either the helper was killed, or it may have started the engine before the stop command took effect. veritar
        // restarts the engine itself, and ignores any stop request, because the engine must come back.
        _ => plan.restart(&context.ignoring_stop()).err(),
    };
    if let Some(failure) = failure {
        report_failure(failure, plan, context);
    }

    if is_overdue {
        return Err(BackupError::Refused(format!(
            "the engine was stopped for {} seconds and was started again before the backup was complete; check what is \
             slow, or increase --max-downtime",
            plan.max_downtime.as_secs()
        )));
    }
    work_result
}

/// Raises an alarm about a failed restart, and records it as an error of the run.
fn report_failure(failure: RestartFailure, plan: &RestartPlan, context: &BackupContext) {
    let RestartFailure { is_engine_down, error, .. } = failure;
    if is_engine_down {
        let command = plan.start.describe();
        context.alarm(&format!("THE ENGINE MAY BE DOWN; run this by hand now:\n\n    {command}\n\n{error}"));
        context.add_error(BackupError::Refused(format!("THE ENGINE IS DOWN: {error}; run `{command}` by hand")));
    } else {
        context.alarm(&error);
        context.add_error(BackupError::Refused(error));
    }
}

/// The helper's report on restarting the engine.
#[derive(Debug, Serialize, Deserialize)]
struct RestartReport {
    /// Whether the helper started the engine because it had been stopped for too long.
    is_overdue: bool,
    commands: Vec<CommandRecord>,
    warnings: Vec<String>,
    failure: Option<RestartFailure>,
}

/// A message from the helper to veritar. Each is sent as one line of JSON.
#[derive(Debug, Serialize, Deserialize)]
enum Reply {
    /// The engine can be stopped.
    Ready,
    Progress(String),
    Alarm(String),
    Restarted(RestartReport),
}

/// veritar's handle to the helper process. Dropping it closes the helper's input, which makes the helper start the
/// engine.
struct Helper {
    process: Child,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
    /// The longest time for which the helper may be silent.
    reply_timeout: Duration,
}

impl Helper {
    fn start(program: &Command, plan: &RestartPlan) -> Result<Self, BackupError> {
        let start = || -> io::Result<Self> {
            let mut command = if has_systemd() {
                let mut command = isolated("systemd-run".as_ref());
                command.args(["--scope", "--quiet", "--description=Starts the Docker engine after its backup"]);
                command.arg(&program.program);
                command
            } else {
                isolated(&program.program)
            };
            let mut process =
                command.args(&program.args).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn_logged()?;
            let (input, output) = (process.stdin.take(), process.stdout.take());
            let (Some(mut input), Some(output)) = (input, output) else { return Err(io::ErrorKind::BrokenPipe.into()) };
            plan.write_to(&mut input)?;
            Ok(Self {
                process,
                input,
                output: BufReader::new(output),
                reply_timeout: plan.start_timeout * 2 + REPLY_MARGIN,
            })
        };
        let refused = |reason: &str| {
            BackupError::Refused(format!(
                "the process that starts the engine again {reason} (`{}`); nothing was stopped",
                program.describe()
            ))
        };

        let mut helper = start().map_err(|error| refused(&format!("could not be started: {error}")))?;
        if helper.has_reply(helper.reply_timeout) && matches!(helper.read_reply(), Some(Reply::Ready)) {
            return Ok(helper);
        }
        let _ = helper.process.kill();
        let _ = helper.process.wait();
        Err(refused("did not become ready"))
    }

    /// Asks the helper to start the engine, and waits for its report. Returns `None` if the helper died or stopped
    /// answering.
    ///
    /// An error means that veritar was asked to stop, and that the helper continues alone. veritar must not wait for
    /// the helper in that case. If veritar's unit has `After=docker.service`, systemd finishes stopping veritar before
    /// it starts the engine, so each would wait for the other.
    fn restart(mut self, context: &BackupContext) -> Result<Option<RestartReport>, BackupError> {
        let is_requested = self.input.write_all(b"restart\n").is_ok();
        // Under systemd, the helper has a unit of its own, so it can finish the restart after veritar has ended.
        let can_go_on_alone = is_requested && has_systemd();
        let mut last_reply = Instant::now();
        while last_reply.elapsed() < self.reply_timeout {
            if can_go_on_alone {
                context.check_stop()?;
            }
            if !self.has_reply(STOP_CHECK_INTERVAL) {
                continue;
            }
            match self.read_reply() {
                Some(Reply::Restarted(restart)) => {
                    let _ = self.process.wait();
                    context.add_commands(restart.commands.clone());
                    for warning in &restart.warnings {
                        context.add_warning(warning.clone());
                    }
                    return Ok(Some(restart));
                }
                Some(Reply::Progress(message)) => context.notify(&message),
                Some(Reply::Alarm(message)) => context.alarm(&message),
                Some(Reply::Ready) => {}
                None => break,
            }
            last_reply = Instant::now();
        }
        let _ = self.process.kill();
        let _ = self.process.wait();
        Ok(None)
    }

    fn has_reply(&self, timeout: Duration) -> bool {
        !self.output.buffer().is_empty() || wait_readable(self.output.get_ref(), timeout)
    }

    /// Reads the next reply. Returns `None` if the helper has ended.
    fn read_reply(&mut self) -> Option<Reply> {
        let mut line = String::new();
        self.output.read_line(&mut line).ok()?;
        serde_json::from_str(&line).ok()
    }
}

/// Runs the helper process. It waits until veritar requests the restart, veritar ends or the time limit expires, and
/// then starts the engine. `print` receives the messages that cannot be delivered to veritar.
///
/// # Errors
/// Fails if standard input contains no plan. Also fails if the restart fails and veritar is no longer there to report
/// it.
pub fn run_restart_helper(print: impl Fn(&str) + Send + Sync + 'static) -> Result<(), BackupError> {
    // The process is renamed, so that `killall veritar` does not also kill the helper.
    platform::name_thread(c"restart-engine");
    let input = io::stdin();
    let plan = RestartPlan::read_from(&input)
        .map_err(|error| BackupError::Usage(format!("only veritar itself runs this command: {error}")))?;
    send(&Reply::Ready);

    // The input becomes readable if veritar sends its request, or if veritar ends and so closes the pipe.
    let is_overdue = !wait_readable(&input, plan.max_downtime);
    let is_requested = !is_overdue && rustix::io::read(&input, &mut [0; 1]).is_ok_and(|read| read > 0);

    // Messages are printed on another thread, because a blocked standard error must not keep the engine down.
    let (undelivered, lines) = channel::<String>();
    std::thread::spawn(move || {
        for line in lines {
            print(&line);
        }
    });
    let context = BackupContext::new(
        Arc::default(),
        jiff::ZonedDateTime::now(),
        Arc::new(move |event| {
            let reply = match event {
                CommandProgress::Alarm(message) => Reply::Alarm((*message).to_owned()),
                event => Reply::Progress(event.to_string()),
            };
            if !send(&reply) {
                let _ = undelivered.send(event.to_string());
            }
        }),
    );

    if !is_requested {
        let reason = if is_overdue { "the engine has been stopped for too long" } else { "veritar has ended" };
        context.notify(&format!("{reason}: starting the engine"));
    }
    let mut restarted = plan.restart(&context);

    if !is_requested && restarted.is_ok() {
        restarted = keep_engine_running(&plan, is_overdue, &context);
    }

    let failure = restarted.err();
    let commands = context.commands();
    let warnings: Vec<String> = context.take_warnings().into_iter().map(|advice| advice.message).collect();
    let is_received =
        send(&Reply::Restarted(RestartReport { is_overdue, commands, warnings, failure: failure.clone() }));
    // If veritar has received the report, it releases the swarm's backup lock and reports any failure itself.
    if is_received {
        return Ok(());
    }

    if let Some(release) = &plan.release_lock {
        // If this fails, the next backup finds the lock abandoned.
        let _ = context.stream("release the swarm's backup lock", release, &mut io::sink());
    }
    match failure {
        Some(RestartFailure { is_engine_down: true, error, .. }) => Err(BackupError::Refused(format!(
            "veritar has ended, and the engine failed to restart: {error}; run `{}` now",
            plan.start.describe()
        ))),
        Some(RestartFailure { error, .. }) => Err(BackupError::Refused(error)),
        None => Ok(()),
    }
}

/// Watches an engine that the helper has started without a request. The stop command may still be running at that
/// point, and may stop the engine again.
fn keep_engine_running(plan: &RestartPlan, is_overdue: bool, context: &BackupContext) -> Result<(), RestartFailure> {
    if is_overdue {
        // One check is enough, because veritar is still alive, and repeats the restart itself.
        std::thread::sleep(SETTLE_TIME);
        return plan.ensure_running(context);
    }

    let started = Instant::now();
    loop {
        std::thread::sleep(SETTLE_TIME);
        // If the directory is locked, the next backup of this node has begun. That backup has its own helper, and needs
        // the engine to stay stopped.
        if NodeDirectory::lock(&plan.directory).is_err() {
            return Ok(());
        }
        plan.ensure_running(context)?;
        if started.elapsed() >= plan.start_timeout {
            return Ok(());
        }
    }
}

/// Sends a reply to veritar, and returns whether that succeeded.
fn send(reply: &Reply) -> bool {
    let mut line = serde_json::to_vec(reply).unwrap_or_default();
    line.push(b'\n');
    let mut output = io::stdout().lock();
    output.write_all(&line).and_then(|()| output.flush()).is_ok()
}

impl RestartPlan {
    /// Writes the plan as a line of JSON, and the unlock key as a line of its own.
    fn write_to(&self, out: &mut dyn io::Write) -> io::Result<()> {
        serde_json::to_writer(&mut *out, self)?;
        out.write_all(b"\n")?;
        out.write_all(self.unlock_key.as_ref().map_or(b"", Secret::reveal))?;
        out.write_all(b"\n")
    }

    fn read_from(input: &impl AsFd) -> io::Result<Self> {
        // The input is read directly, because a buffered reader would keep a copy of the unlock key.
        let mut bytes = Zeroizing::new(vec![0; MAX_PLAN_BYTES]);
        let mut length = 0;
        // The loop reads until it has both lines: the plan and the unlock key.
        while memchr::memchr_iter(b'\n', bytes.get(..length).unwrap_or_default()).count() < 2 {
            match rustix::io::read(input, bytes.get_mut(length..).unwrap_or_default())? {
                0 => return Err(io::ErrorKind::UnexpectedEof.into()),
                read => length += read,
            }
        }

        let mut lines = bytes.split(|byte| *byte == b'\n');
        let mut plan: Self = serde_json::from_slice(lines.next().unwrap_or_default())?;
        plan.unlock_key = lines.next().filter(|key| !key.is_empty()).map(|key| Secret::new(key.to_vec()));
        Ok(plan)
    }
}

/// Waits until `input` is readable or closed. Returns `false` if `timeout` expires first.
fn wait_readable(input: &impl AsFd, timeout: Duration) -> bool {
    let end = Instant::now() + timeout;
    loop {
        let left = end.saturating_duration_since(Instant::now());
        let timeout = Timespec::try_from(left).ok();
        match poll(&mut [PollFd::new(input, PollFlags::IN)], timeout.as_ref()) {
            Err(rustix::io::Errno::INTR) => {}
            result => return result != Ok(0),
        }
    }
}

/// Returns whether systemd runs this machine and accepts requests from this process.
fn has_systemd() -> bool {
    Path::new("/run/systemd/system").exists() && rustix::process::geteuid().is_root()
}
