//! Sends notifications about a backup. They have two recipients: the program that `--notify` names, and the monitoring
//! service that `--ping` names. Neither can change the result of a backup.
//!
//! The monitoring service is pinged before the first and after the last step of a backup, and the program runs at the
//! end. Neither therefore prolongs the downtime of a product. The exception is an alarm, such as an engine that does
//! not restart. An alarm is reported at once.

use std::io::{self, Write as _};
use std::os::fd::AsFd as _;
use std::path::PathBuf;
use std::process::{self, Child, ExitStatus, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anstream::StripStream;
use clap::{Args as ClapArgs, ValueEnum};
use rustix::process::{Pid, Signal, kill_process_group};
use veritar_backup::{
    BackupError, BackupResult, Command, PingEvent, PingUrl, isolated_with_user_locale, receipt_of_refusal,
};
use veritar_core::escaped_message;
use veritar_history::document::Overall;
use veritar_io::process::SpawnLogged as _;
use veritar_report::styled_verdict;

use super::{parse_command, show};
use crate::cli::args::secrets;
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;
use crate::cli::terminal::signals::Signals;

/// A notification command that runs longer than this is killed.
const TIMEOUT: Duration = Duration::from_mins(1);

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The maximum length of `VERITAR_SUMMARY`. The kernel allows 128 KiB for an environment variable.
const MAX_SUMMARY_BYTES: usize = 10_000;

#[derive(Debug, ClapArgs)]
pub(super) struct NotifyArgs {
    /// Command to run after a failure or a new warning
    ///
    /// A warning is new if the last good backup did not have it. If the Docker engine fails to restart, veritar also
    /// runs the command immediately, without waiting for the end of the backup.
    ///
    /// The command receives the receipt as JSON on standard input. It also receives the environment variables
    /// VERITAR_VERDICT, VERITAR_EXIT_CODE and VERITAR_SUMMARY. You can quote arguments as in a shell. However, veritar
    /// runs the command without a shell, so pipes and variables do not work.
    #[arg(long, value_name = "COMMAND", help_heading = "Notifications")]
    pub(super) notify: Option<String>,
    /// When to run the --notify command
    #[arg(long, value_name = "WHEN", default_value = "failure", help_heading = "Notifications")]
    #[arg(hide_short_help = true, ignore_case = true)]
    pub(super) notify_on: NotifyOn,
    /// Report start, success and failure to this URL
    ///
    /// Give the URL of a monitoring service: the ping URL of Healthchecks, or the push URL of Uptime Kuma.
    #[arg(long, value_name = "URL", help_heading = "Notifications")]
    pub(super) ping: Option<String>,
    /// Read the --ping URL from the first line of this file
    ///
    /// Anyone who knows the URL can report a success. With this option, other users of this machine cannot see the URL
    /// in the process list.
    #[arg(long, value_name = "FILE", help_heading = "Notifications", conflicts_with = "ping")]
    #[arg(hide_short_help = true)]
    pub(super) ping_file: Option<PathBuf>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum NotifyOn {
    /// After a failed run, or a warning that the last good backup did not have
    Failure,
    /// After every run
    Always,
}

/// Sends the notifications of one run, according to validated [`NotifyArgs`].
pub(super) struct Notifier {
    /// The program of `--notify` and its arguments.
    command: Option<Command>,
    on: NotifyOn,
    ping: Option<PingUrl>,
    /// Whether an earlier backup of this run has reported a failure to the same monitor.
    is_monitor_down: AtomicBool,
    /// A warning for the receipt if the program of `--notify` does not exist.
    pub(super) problem: Option<String>,
    /// The thread that reports the first alarm of the run.
    alarm: Mutex<Option<JoinHandle<()>>>,
}

/// The content of a notification about the end of a run, or about an alarm during the run.
pub(super) struct RunEnd {
    pub(super) exit: Exit,
    /// Whether a successful run has warnings that the previous run did not have.
    pub(super) has_new_warnings: bool,
    /// The result as text. The first line is the verdict.
    pub(super) text: Vec<u8>,
    /// The text for the monitoring service, if that must differ. It leaves the site, and so has no output of programs.
    pub(super) public_text: Option<String>,
    pub(super) json: Vec<u8>,
}

/// Returns the part of a verdict that names the skipped backups. It is empty if there are none.
pub(super) fn not_run_phrase(titles: &[String]) -> String {
    if titles.is_empty() { String::new() } else { format!("; not run: {}", titles.join(", ")) }
}

impl RunEnd {
    pub(super) fn of(result: &BackupResult, exit: Exit) -> Self {
        let mut text = Vec::new();
        // Writing to memory cannot fail.
        let _ = show::result_text(&mut text, result, false, None);
        let has_new_warnings = !result.receipt.new_warnings.is_empty();
        let public_text = Some(show::public_summary(result));
        Self { exit, has_new_warnings, text, public_text, json: result.receipt.to_json() }
    }

    /// Adds to the first line that these backups of a plan are skipped because of this result.
    pub(super) fn add_skipped(&mut self, titles: &[String]) {
        let line_end = self.text.iter().position(|byte| *byte == b'\n').unwrap_or(self.text.len());
        self.text.splice(line_end..line_end, not_run_phrase(titles).into_bytes());
        self.public_text =
            self.public_text.take().map(|text| format!("{}{}\n", text.trim_end(), not_run_phrase(titles)));
    }

    /// Describes a run whose options were rejected.
    pub(super) fn not_started(error: &CliError, json: Vec<u8>) -> Self {
        let text = format!("{} no backup: {}\n", styled_verdict(Overall::Error), error.message());
        Self { exit: error.exit(), has_new_warnings: false, text: text.into_bytes(), public_text: None, json }
    }

    /// Describes a problem that must be reported before the run ends.
    fn alarm(product: &'static str, message: &str) -> Self {
        let text = format!("{} {}\n", styled_verdict(Overall::Error), escaped_message(message));
        let receipt = receipt_of_refusal(product, &BackupError::Refused(message.to_owned()));
        Self {
            exit: Exit::InputOutput,
            has_new_warnings: false,
            text: text.into_bytes(),
            public_text: None,
            json: receipt.to_json(),
        }
    }
}

impl NotifyArgs {
    /// Returns the program of `--notify` and its arguments.
    fn notify_command(&self) -> Result<Option<Command>, CliError> {
        self.notify.as_deref().map(|text| parse_command("--notify", text)).transpose()
    }

    /// Returns the URL of the monitoring service, from `--ping` or `--ping-file`.
    fn ping_url(&self) -> Result<Option<PingUrl>, CliError> {
        let text = match (&self.ping, &self.ping_file) {
            (Some(url), _) => url.clone(),
            (None, Some(path)) => {
                let secret = secrets::secret_file("ping file", path)?;
                String::from_utf8_lossy(secret.reveal()).trim().to_owned()
            }
            (None, None) => return Ok(None),
        };
        let url = PingUrl::parse(&text).map_err(|error| CliError::Usage(error.to_string()))?;
        Ok(Some(url))
    }
}

impl Notifier {
    pub(super) fn new(args: &NotifyArgs) -> Result<Self, CliError> {
        let command = args.notify_command()?;
        let ping = args.ping_url()?;
        let problem = command.as_ref().and_then(missing_program_warning);
        Ok(Self {
            command,
            on: args.notify_on,
            ping,
            is_monitor_down: AtomicBool::default(),
            problem,
            alarm: Mutex::default(),
        })
    }

    /// Pings only failures from now on, if `failed` has reported one to the same monitor. A success would end it.
    pub(super) fn keep_failure_of(&self, failed: &Self) {
        self.is_monitor_down.fetch_or(self.ping == failed.ping, Ordering::Relaxed);
    }

    /// Reports the start of a run.
    pub(super) fn start(&self, signals: &Signals) {
        if let Some(url) = &self.ping
            && !self.is_monitor_down.load(Ordering::Relaxed)
            && let Err(error) = url.send(PingEvent::Start, &signals.stop)
        {
            output::print_warning(&error);
        }
    }

    /// Reports the first alarm of a run at once. This uses a thread, so that the backup can go on trying to resolve the
    /// problem.
    pub(super) fn alarm(self: &Arc<Self>, product: &'static str, message: &str) {
        let mut alarm = self.alarm.lock().unwrap_or_else(PoisonError::into_inner);
        if alarm.is_none() {
            let (notifier, end) = (Arc::clone(self), RunEnd::alarm(product, message));
            let thread = std::thread::Builder::new().name("alarm".to_owned());
            // If no thread can be started, the end of the run is still reported.
            *alarm = thread.spawn(move || _ = notifier.send(&end)).ok();
        }
    }

    /// Reports the end of a run.
    pub(super) fn finish(&self, end: &RunEnd) {
        let alarm = self.alarm.lock().unwrap_or_else(PoisonError::into_inner).take();
        if let Some(alarm) = alarm {
            // A panic in that thread must not prevent this report.
            let _ = alarm.join();
        }
        self.send(end);
    }

    /// Sends a failure notification that is marked as a test. Returns whether it was delivered everywhere.
    pub(super) fn test(&self) -> bool {
        let text =
            format!("{} this is a test of the notifications; no backup has run\n", styled_verdict(Overall::Error));
        let receipt = receipt_of_refusal("test", &BackupError::Refused("this is a test".to_owned()));
        let end = RunEnd {
            exit: Exit::InputOutput,
            has_new_warnings: false,
            text: text.into_bytes(),
            public_text: None,
            json: receipt.to_json(),
        };
        self.send(&end)
    }

    /// Whether a command or a monitoring service is configured.
    pub(super) fn is_set(&self) -> bool {
        self.command.is_some() || self.ping.is_some()
    }

    /// Sends the notifications, and returns whether all of them succeeded. A failure is only printed as a warning.
    fn send(&self, end: &RunEnd) -> bool {
        let mut is_sent = true;
        let text = without_styles(&end.text);

        if let Some(url) = &self.ping
            && (end.exit != Exit::Pass || !self.is_monitor_down.load(Ordering::Relaxed))
        {
            let reason = without_styles(end.public_text.as_ref().map_or(&end.text, |text| text.as_bytes()));
            let event = if end.exit == Exit::Pass { PingEvent::Success } else { PingEvent::Failure(&reason) };
            // The stop flag of the run is not used here, because a cancelled run must also be reported.
            if let Err(error) = url.send(event, &Arc::default()) {
                is_sent = false;
                output::print_warning(&error);
            }
        }

        if let Some(notify) = &self.command
            && (self.on == NotifyOn::Always || end.exit != Exit::Pass || end.has_new_warnings)
        {
            let summary = text.lines().next().unwrap_or_default();
            let summary = summary.get(..summary.floor_char_boundary(MAX_SUMMARY_BYTES)).unwrap_or_default();
            let mut command = prepare(notify);
            command.env("VERITAR_VERDICT", end.exit.verdict().as_str());
            command.env("VERITAR_EXIT_CODE", end.exit.number().to_string()).env("VERITAR_SUMMARY", summary);
            if let Err(reason) = run(&mut command, &end.json) {
                let program = escaped_message(&notify.program.to_string_lossy());
                output::print_warning(&format!("notification by `{program}` failed: {reason}; check --notify"));
                is_sent = false;
            }
        }
        is_sent
    }
}

fn without_styles(text: &[u8]) -> String {
    let mut plain = StripStream::new(Vec::new());
    // Writing to memory cannot fail.
    let _ = plain.write_all(text);
    String::from_utf8_lossy(&plain.into_inner()).into_owned()
}

/// Returns a warning if the program of `--notify` cannot be run.
fn missing_program_warning(notify: &Command) -> Option<String> {
    if notify.is_installed() {
        return None;
    }
    let program = escaped_message(&notify.program.to_string_lossy());
    Some(format!(
        "failures cannot be reported, because the program `{program}` was not found or is not \
        executable; check --notify"
    ))
}

/// Builds the notification command. It inherits neither veritar's environment variables nor its file descriptors,
/// because they can contain secrets. Its output goes to standard error.
fn prepare(notify: &Command) -> process::Command {
    let mut command = isolated_with_user_locale(&notify.program);
    let stderr = || io::stderr().as_fd().try_clone_to_owned().map_or_else(|_| Stdio::null(), Stdio::from);
    command.args(&notify.args).stdin(Stdio::piped()).stdout(stderr()).stderr(stderr());
    command
}

/// Runs the notification command with `input` on its standard input. The error describes why it failed.
fn run(command: &mut process::Command, input: &[u8]) -> Result<(), String> {
    let mut child = command.spawn_logged().map_err(|error| error.to_string())?;
    if let Some(mut stdin) = child.stdin.take() {
        let input = input.to_vec();
        // The input is written by a detached thread, because the program may never read it, which is not an error.
        let write = move || drop(stdin.write_all(&input));
        std::thread::Builder::new().name("notify".to_owned()).spawn(write).map_err(|error| error.to_string())?;
    }
    match wait(&mut child, TIMEOUT).map_err(|error| error.to_string())? {
        Some(status) if status.success() => Ok(()),
        Some(status) => Err(status.to_string()),
        None => Err(format!("killed after {} seconds", TIMEOUT.as_secs())),
    }
}

/// Waits until the program exits. After `timeout`, kills the program's process group and returns `None`.
fn wait(child: &mut Child, timeout: Duration) -> io::Result<Option<ExitStatus>> {
    let start = Instant::now();
    while start.elapsed() < timeout {
        if let Some(status) = child.try_wait()? {
            return Ok(Some(status));
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    // The program leads its own process group, which also contains the processes that it started, such as `curl` in a
    // script. The program is killed separately as well, because it may have moved to another group.
    let _ = kill_process_group(Pid::from_child(child), Signal::KILL);
    child.kill()?;
    child.wait()?;
    Ok(None)
}

#[cfg(test)]
mod tests {
    use std::io::Read as _;
    use std::os::unix::process::CommandExt as _;

    use super::*;

    #[test]
    fn the_timeout_also_kills_the_children_of_the_program() {
        let mut command = process::Command::new("sh");
        command.args(["-c", "(echo started; sleep 60; echo survived) & wait"]).process_group(0).stdout(Stdio::piped());
        let mut child = command.spawn().unwrap();
        let mut stdout = child.stdout.take().unwrap();
        stdout.read_exact(&mut [0; b"started\n".len()]).unwrap();

        assert_eq!(wait(&mut child, Duration::ZERO).unwrap(), None);
        // The pipe ends when the last process of the group has exited.
        assert_eq!(io::read_to_string(stdout).unwrap(), "");
    }
}
