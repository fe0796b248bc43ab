//! Requests one backup from UCP, waits until it is complete, and reads its file.
//!
//! The backup is requested only once. If the response is lost, the list of backups shows whether it was started.
//! Temporary errors are tolerated for a while. UCP cannot cancel a backup, so every error after the start tells the
//! user where the backup continues or is stored.
//!
//! UCP (Universal Control Plane, later MKE) is a cluster manager for Docker. It writes the backup to a file on one of
//! its manager nodes, and veritar reads that file through a mounted directory.

use std::io::Write;
use std::time::{Duration, Instant};

use veritar_core::known::recorded;
use veritar_core::{PrintedCommand, escaped_path};

use super::api::{self, Api, ApiError, BackupInfo, BackupRequest, ErrorKind, LIST_PATH, backup_path};
use super::own_copy::OwnCopy;
use super::{STOP_CHECK_INTERVAL, Session, UcpApiOptions};
use crate::context::BackupContext;
use crate::error::BackupError;
use crate::product::ProductReport;
use crate::product_file;

const STOPPED: &str = "veritar was asked to stop before it read the file; verify it there";

/// A backup that is being made.
pub(super) struct BackupJob<'a> {
    pub(super) options: &'a UcpApiOptions,
    pub(super) session: &'a Session,
    pub(super) context: &'a BackupContext,
}

impl BackupJob<'_> {
    /// Waits until no other backup is running.
    pub(super) fn wait_for_other_backup(&self) -> Result<(), BackupError> {
        let (Some(other), Some(max_wait)) = (&self.session.other_backup, self.options.wait) else { return Ok(()) };
        let api = &self.session.api;
        let timing = &self.options.timing;
        self.context.notify(&format!("waiting for {}, because UCP runs one backup at a time", describe(api, other)));
        let start = Instant::now();
        let mut last_response = Instant::now();
        let mut last_message = String::new();
        loop {
            match api.list_backups() {
                Ok(backups) => {
                    last_response = Instant::now();
                    let Some(other) = backups.iter().find(|backup| backup.is_in_progress()) else { return Ok(()) };
                    if start.elapsed() >= max_wait {
                        return Err(BackupError::Refused(format!(
                            "{} is still running after {} seconds, and UCP runs one backup at a time; increase --wait-for-backup, \
                             or check the log of ucp-controller on that node",
                            describe(api, other),
                            max_wait.as_secs_f64()
                        )));
                    }
                }
                Err(error) if error.kind == ErrorKind::Temporary && last_response.elapsed() < timing.outage => {
                    self.notify_once(error, &mut last_message);
                }
                Err(error) => return Err(error.into()),
            }
            sleep(self.context, timing.poll_interval)?;
        }
    }

    /// Starts the backup and returns its ID.
    pub(super) fn start(&self) -> Result<String, BackupError> {
        let Session { api, file_name, .. } = self.session;
        let passphrase = self.options.passphrase.as_ref();
        let request = BackupRequest {
            file_name,
            passphrase: passphrase.and_then(|secret| std::str::from_utf8(secret.reveal()).ok()),
            include_logs: self.options.include_logs,
            host_path: self.options.host_path.as_deref(),
        };
        let error = match api.start_backup(&request) {
            Ok(id) => return Ok(id),
            Err(error) if !error.may_have_succeeded => return Err(error.into()),
            Err(error) => error,
        };

        // The request failed, but UCP may have received it. The list of backups shows whether it did.
        let list = api.describe("GET", LIST_PATH);
        let backups = if error.kind == ErrorKind::Stopped { None } else { api.list_backups().ok() };
        let Some(backups) = backups else {
            return Err(BackupError::Refused(format!(
                "{}; it is unknown whether UCP started the backup, so check {list} before you retry",
                error.message
            )));
        };
        // The file name is unique to this run.
        if let Some(started) = backups.iter().find(|backup| backup.file_name == *file_name && api::is_id(&backup.id)) {
            self.context.notify(&error.message);
            return Ok(started.id.clone());
        }
        let reason = match backups.iter().find(|backup| backup.is_in_progress()) {
            Some(other) => {
                format!(
                    "{} is running, and UCP runs one backup at a time; wait for it with \
                         --wait-for-backup",
                    describe(api, other)
                )
            }
            None => format!("{list} shows that the backup was not started"),
        };
        Err(BackupError::Refused(format!("{}; {reason}", error.message)))
    }

    /// Waits until the backup is complete.
    pub(super) fn wait(&self, id: &str) -> Result<BackupInfo, BackupError> {
        let api = &self.session.api;
        let timing = &self.options.timing;
        let request = api.describe("GET", &backup_path(id));
        let refused = |reason: &str| {
            BackupError::Refused(format!(
                "{reason}; backup {id} continues in UCP, and you can follow it with {request}"
            ))
        };
        let stopped = || refused("veritar was asked to stop");
        let start = Instant::now();
        let mut last_response = Instant::now();
        let mut last_message = String::new();
        loop {
            match api.backup(id) {
                Ok(info) => {
                    last_response = Instant::now();
                    match info.backup_state.as_str() {
                        "SUCCESS" => return Ok(info),
                        "FAILED" => return Err(self.failure(id, &info)),
                        "IN_PROGRESS" => {}
                        other => {
                            return Err(BackupError::Refused(format!(
                                "{request} returned the unknown state `{}`; check the backup in UCP's web interface, \
                                 and report this",
                                api.sanitize(other)
                            )));
                        }
                    }
                }
                Err(error) if error.kind == ErrorKind::Stopped => return Err(stopped()),
                Err(error) if error.kind == ErrorKind::Temporary && last_response.elapsed() < timing.outage => {
                    self.notify_once(error, &mut last_message);
                }
                Err(error) => return Err(refused(&error.message)),
            }
            if start.elapsed() >= timing.backup {
                return Err(refused(&format!("not complete after {} seconds", timing.backup.as_secs_f64())));
            }
            sleep(self.context, timing.poll_interval).map_err(|_| stopped())?;
        }
    }

    /// Reports a temporary error, unless it is the same as the last one.
    fn notify_once(&self, error: ApiError, last_message: &mut String) {
        if *last_message != error.message {
            self.context.notify(&error.message);
            *last_message = error.message;
        }
    }

    /// Explains a backup that failed in UCP.
    fn failure(&self, id: &str, info: &BackupInfo) -> BackupError {
        let api = &self.session.api;
        let error = info.short_error.to_lowercase();
        let mentions_any = |words: &[&str]| words.iter().any(|word| error.contains(word));
        let next_step = if mentions_any(&["permission", "denied"]) {
            "run `chown nobody:nogroup` on the host path of that node, and check that SELinux lets \
             containers write to it"
        } else if mentions_any(&["space", "quota"]) {
            "free disk space there, then retry"
        } else if mentions_any(&["no such file", "not exist"]) {
            "create the host path on that node, owned by nobody:nogroup, then retry"
        } else if mentions_any(&["progress", "another", "already"]) {
            "UCP runs one backup at a time, so wait for the other one with --wait-for-backup"
        } else {
            "check the log of ucp-controller on that node, then retry"
        };
        let reason =
            if error.trim().is_empty() { "no reason given".to_owned() } else { api.sanitize(&info.short_error) };
        BackupError::Refused(format!(
            "{} reports that the backup failed on {}: {reason}; {next_step}",
            api.describe("GET", &backup_path(id)),
            node(api, info)
        ))
    }

    /// Copies the file of a complete backup to `out`. `own_copy` is set as soon as UCP's file is identified, so that
    /// the caller can report the file even after an error.
    pub(super) fn collect(
        &self,
        id: &str,
        info: &BackupInfo,
        out: &mut dyn Write,
        own_copy: &mut Option<OwnCopy>,
    ) -> Result<ProductReport, BackupError> {
        let Session { api, file_name, .. } = self.session;
        let node = node(api, info);
        let remote_path = self.remote_path(info);
        let is_encrypted = self.options.passphrase.is_some();
        let refused = |reason: &str| {
            BackupError::Refused(format!(
                "UCP completed backup {id}, which remains unverified on {node} at {remote_path}; {reason}"
            ))
        };
        if !info.file_name.is_empty() && info.file_name != *file_name {
            return Err(refused("its file does not have the requested name, so check it there"));
        }
        if info.encrypted.is_some_and(|encrypted| encrypted != is_encrypted) {
            return Err(refused("UCP reports that its encryption is not as requested, so check it there"));
        }

        let verify = PrintedCommand::new("verify").path(&remote_path);
        let Some(path) = self.options.local_path(file_name) else {
            return Err(refused(&format!(
                "run `{verify}` on that node, or mount the directory here and set --collect"
            )));
        };
        // On a network file system, the file can appear here some time after UCP has written it.
        let start = Instant::now();
        let file = loop {
            match product_file::open(&path) {
                Ok(Some(file)) => break file,
                Ok(None) => {}
                Err(error) => return Err(refused(&error.to_string())),
            }
            if start.elapsed() >= self.options.timing.file_delay {
                return Err(refused(&format!(
                    "{} does not exist, so check that --collect is the same directory, or run `{verify}` on that node",
                    escaped_path(&path)
                )));
            }
            sleep(self.context, STOP_CHECK_INTERVAL).map_err(|_| refused(STOPPED))?;
        };

        self.context.notify(&format!("reading {}", escaped_path(&path)));
        // The archive's name will say that it is encrypted, so veritar checks this itself instead of trusting UCP's
        // report.
        if is_encrypted && product_file::is_unencrypted(&file) {
            return Err(refused("it is not encrypted although UCP got a passphrase, so remove it there and check UCP"));
        }

        let file_id = product_file::id(&file).map_err(|error| refused(&error.to_string()))?;
        let unencrypted = if is_encrypted { "" } else { ", unencrypted" };
        let own_copy = own_copy.insert(OwnCopy {
            path: path.clone(),
            id: file_id,
            location: format!("{node} at {remote_path}{unencrypted}"),
        });

        let bytes = match product_file::copy(&path, &file, self.context, out) {
            Ok(0) => {
                return Err(BackupError::Refused(format!(
                    "{} is empty; check disk space and permissions (nobody:nogroup) on the node, then retry",
                    escaped_path(&path)
                )));
            }
            Ok(bytes) => bytes,
            Err(error) if error.is_stopped() => return Err(refused(STOPPED)),
            Err(error) => return Err(error),
        };
        Ok(ProductReport {
            facts: vec![
                ("backup", id.to_owned()),
                (recorded::NODE, api.sanitize(&info.node_location)),
                (recorded::PATH, remote_path.clone()),
                ("begun", api.sanitize(&info.created)),
                ("completed", api.sanitize(&info.completed)),
                ("ucp-bytes", bytes.to_string()),
            ],
            warnings: if self.options.keep_copy { vec![own_copy.remaining_warning().into()] } else { Vec::new() },
            ..ProductReport::default()
        })
    }

    /// Returns the path of the file on its node.
    fn remote_path(&self, info: &BackupInfo) -> String {
        let directory = if info.backup_path.is_empty() {
            self.options.host_path.as_deref().unwrap_or("UCP's backup volume")
        } else {
            &info.backup_path
        };
        let file = if info.file_name.is_empty() { &self.session.file_name } else { &info.file_name };
        let api = &self.session.api;
        if directory.ends_with(file.as_str()) {
            return api.sanitize(directory);
        }
        api.sanitize(&format!("{}/{file}", directory.trim_end_matches('/')))
    }
}

/// Sleeps until `duration` is over, or veritar is asked to stop.
fn sleep(context: &BackupContext, duration: Duration) -> Result<(), BackupError> {
    let end = Instant::now() + duration;
    while let Some(rest) = end.checked_duration_since(Instant::now()).filter(|rest| !rest.is_zero()) {
        context.check_stop()?;
        std::thread::sleep(rest.min(STOP_CHECK_INTERVAL));
    }
    context.check_stop()
}

/// Describes a backup for messages.
pub(super) fn describe(api: &Api, backup: &BackupInfo) -> String {
    let mut text = format!("backup {} on {}", api.sanitize(&backup.id), node(api, backup));
    if !backup.created.is_empty() {
        text = format!("{text} (started {})", api.sanitize(&backup.created));
    }
    text
}

fn node(api: &Api, backup: &BackupInfo) -> String {
    if backup.node_location.is_empty() { "a manager".to_owned() } else { api.sanitize(&backup.node_location) }
}
