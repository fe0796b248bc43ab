//! Runs work while the engine is stopped, and has the engine started again whatever happens.
//!
//! ```text
//! veritar ── plan ──► helper        veritar: stop the engine ─► work ── "restart" ──► helper: start, wait, unlock
//!         ◄─ ready ──                                                 ◄── result ──
//! ```
//! The helper is a second process. It starts the engine when it is asked to, when veritar has ended, and when the engine has
//! been stopped for too long. systemd kills all processes of a unit together, so there the helper gets a unit of its own.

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
use zeroize::Zeroizing;

use super::node::NodeDirectory;
use super::quorum::SwarmLock;
use super::restart::{RestartFailure, RestartPlan};
use crate::context::{BackupContext, CommandRecord};
use crate::error::BackupError;
use crate::run::{Command, CommandProgress, isolated};

/// More than a plan with thousands of containers and an unlock key need.
const MAX_PLAN_BYTES: usize = 1 << 20;

/// Time to terminate a start command that hangs, added to how long the helper can be silent.
const REPLY_MARGIN: Duration = Duration::from_secs(30);

/// How often a stop request is noticed while the engine starts.
const STOP_CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// Delay before checking again that the engine runs, after a start that veritar did not request.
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
    let done = context.stream("stop the engine", stop, &mut io::sink()).and_then(|_| work());
    let by_helper = match helper.restart(context) {
        Ok(by_helper) => by_helper,
        Err(stopped) => {
            context.notify("another process starts the engine again");
            lock.into_iter().for_each(SwarmLock::hand_over);
            return Err(stopped);
        }
    };
    let is_overdue = by_helper.as_ref().is_some_and(|restart| restart.is_overdue);
    let failure = match by_helper {
        Some(restart) if !is_overdue => restart.failure,
        // The helper was killed, or started the engine before the stop command had its effect. A stop request does not count
        // here: the engine must come back.
        _ => plan.restart(&context.ignoring_stop()).err(),
    };
    match failure {
        None => {}
        Some(RestartFailure { is_engine_down: true, error, .. }) => {
            let command = plan.start.describe();
            context.alarm(&format!("THE ENGINE MAY BE DOWN; run this by hand now:\n\n    {command}\n\n{error}"));
            context.add_error(BackupError::Refused(format!("THE ENGINE IS DOWN: {error}; run `{command}` by hand")));
        }
        Some(RestartFailure { is_engine_down: false, error, .. }) => {
            context.alarm(&error);
            context.add_error(BackupError::Refused(error));
        }
    }
    if is_overdue {
        return Err(BackupError::Refused(format!(
            "the engine was stopped for {} seconds and was started again before the backup was complete; check what is \
             slow, or increase --max-downtime",
            plan.max_downtime.as_secs()
        )));
    }
    done
}

/// How the helper started the engine.
#[derive(Debug, Serialize, Deserialize)]
struct Restart {
    /// Whether it did so because the engine had been stopped for too long.
    is_overdue: bool,
    commands: Vec<CommandRecord>,
    warnings: Vec<String>,
    failure: Option<RestartFailure>,
}

/// What the helper sends: one line of JSON each.
#[derive(Debug, Serialize, Deserialize)]
enum Reply {
    /// The engine can be stopped.
    Ready,
    Progress(String),
    Alarm(String),
    Restarted(Restart),
}

/// The helper, as veritar sees it. Dropping it closes its input, and it starts the engine.
struct Helper {
    process: Child,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
    /// How long it can be silent.
    start_timeout: Duration,
}

impl Helper {
    fn start(program: &Command, plan: &RestartPlan) -> Result<Self, BackupError> {
        let start = || -> io::Result<Self> {
            let mut command = match has_systemd() {
                true => {
                    let mut command = isolated("systemd-run".as_ref());
                    command.args(["--scope", "--quiet", "--description=Starts the Docker engine after its backup"]);
                    command.arg(&program.program);
                    command
                }
                false => isolated(&program.program),
            };
            let mut process = command.args(&program.args).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
            let (input, output) = (process.stdin.take(), process.stdout.take());
            let (Some(mut input), Some(output)) = (input, output) else { return Err(io::ErrorKind::BrokenPipe.into()) };
            plan.write_to(&mut input)?;
            Ok(Self {
                process,
                input,
                output: BufReader::new(output),
                start_timeout: plan.start_timeout * 2 + REPLY_MARGIN,
            })
        };
        let refused = |reason: &str| {
            BackupError::Refused(format!(
                "the process that starts the engine again {reason} (`{}`); nothing was stopped",
                program.describe()
            ))
        };
        let mut helper = start().map_err(|error| refused(&format!("could not be started: {error}")))?;
        if helper.has_reply(helper.start_timeout) && matches!(helper.read_reply(), Some(Reply::Ready)) {
            return Ok(helper);
        }
        let _ = helper.process.kill();
        let _ = helper.process.wait();
        Err(refused("did not get ready"))
    }

    /// Has the engine started. `None` if the helper was killed.
    ///
    /// An error means that veritar was asked to stop, and the helper goes on alone. If veritar's unit is ordered after
    /// docker.service, systemd starts the engine only when veritar has ended.
    fn restart(mut self, context: &BackupContext) -> Result<Option<Restart>, BackupError> {
        let can_go_on_alone = self.input.write_all(b"restart\n").is_ok() && has_systemd();
        let mut last_reply = Instant::now();
        while last_reply.elapsed() < self.start_timeout {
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
                    restart.warnings.iter().for_each(|warning| context.add_warning(warning.clone()));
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

    /// `None` if the helper has ended.
    fn read_reply(&mut self) -> Option<Reply> {
        let mut line = String::new();
        self.output.read_line(&mut line).ok()?;
        serde_json::from_str(&line).ok()
    }
}

/// The helper process: waits for the request, the end of veritar or the time limit, then starts the engine.
/// `print` gets the messages that veritar cannot receive.
///
/// # Errors
/// Standard input has no plan. Or the engine does not start, and veritar has ended.
pub fn run_restart_helper(print: impl Fn(&str) + Send + Sync + 'static) -> Result<(), BackupError> {
    // So that `killall veritar` does not end the helper, too.
    let _ = rustix::thread::set_name(c"restart-engine");
    let input = io::stdin();
    let plan = RestartPlan::read_from(&input)
        .map_err(|error| BackupError::Usage(format!("only veritar itself runs this command: {error}")))?;
    send(&Reply::Ready);
    let is_overdue = !wait_readable(&input, plan.max_downtime);
    let is_requested = !is_overdue && rustix::io::read(&input, &mut [0; 1]).is_ok_and(|read| read > 0);
    // Standard error can block, and must not keep the engine down.
    let (unreceived, lines) = channel::<String>();
    std::thread::spawn(move || lines.iter().for_each(|line| print(&line)));
    let context = BackupContext::new(
        Arc::default(),
        jiff::ZonedDateTime::now(),
        Arc::new(move |event| {
            let reply = match event {
                CommandProgress::Alarm(message) => Reply::Alarm((*message).to_owned()),
                event => Reply::Progress(event.to_string()),
            };
            if !send(&reply) {
                let _ = unreceived.send(event.to_string());
            }
        }),
    );
    if !is_requested {
        let reason = if is_overdue { "the engine has been stopped for too long" } else { "veritar has ended" };
        context.notify(&format!("{reason}: starting the engine"));
    }
    let mut restarted = plan.restart(&context);
    // The stop command may still have been running, and its effect may follow. If veritar lives, it checks again itself.
    let started = Instant::now();
    while !is_requested && restarted.is_ok() {
        std::thread::sleep(SETTLE_TIME);
        // The next backup of this node has a helper of its own, and needs its engine stopped.
        if !is_overdue && NodeDirectory::lock(&plan.directory).is_err() {
            break;
        }
        restarted = plan.ensure_running(&context);
        if is_overdue || started.elapsed() >= plan.start_timeout {
            break;
        }
    }
    let failure = restarted.err();
    let (commands, warnings) = (context.commands(), context.take_warnings());
    let is_received = send(&Reply::Restarted(Restart { is_overdue, commands, warnings, failure: failure.clone() }));
    if !is_received && let Some(release) = &plan.release_lock {
        // If this fails, the next backup finds the lock abandoned.
        let _ = context.stream("release the swarm's backup lock", release, &mut io::sink());
    }
    match failure {
        Some(RestartFailure { is_engine_down: true, error, .. }) if !is_received => Err(BackupError::Refused(format!(
            "veritar has ended, and the engine does not start again; run `{}` now: {error}",
            plan.start.describe()
        ))),
        Some(RestartFailure { error, .. }) if !is_received => Err(BackupError::Refused(error)),
        _ => Ok(()),
    }
}

/// Whether veritar still receives replies.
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
        // Read without a buffer of its own, because that would keep the unlock key.
        let mut bytes = Zeroizing::new(vec![0; MAX_PLAN_BYTES]);
        let mut length = 0;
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

/// Waits until `input` is readable or closed. `false` after `timeout`.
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

/// Whether systemd runs this machine and accepts requests from this process.
fn has_systemd() -> bool {
    Path::new("/run/systemd/system").exists() && rustix::process::geteuid().is_root()
}
