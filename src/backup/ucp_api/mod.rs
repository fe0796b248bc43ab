//! Backs up UCP through its HTTPS API. UCP writes a file on one of its managers, and veritar reads that file from a
//! mounted directory.
//!
//! ```text
//! inspect        GET /api/ucp/backups (token valid? another backup running?), GET /version
//! write_archive  POST /api/ucp/backup ─► GET /api/ucp/backup/{id} until SUCCESS ─► read the file
//! clean_up       remove the file, if the archive was published
//! ```
//! The API can neither cancel nor download nor delete a backup.
//!
//! UCP (Universal Control Plane, later MKE) is a cluster manager for Docker.

mod api;
mod history;
mod job;
mod next_step;
mod own_copy;
mod url;

pub(crate) use crate::http::TrustedCas;
pub use history::{UcpHistory, UcpHistoryEntry};

use std::io::Write;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use rustls::pki_types::ServerName;
use veritar_core::known::{Producer, recorded};
use veritar_core::{Secret, escaped_path, escaped_short};
use veritar_io::http::{Client, Route, STOP_CHECK_INTERVAL, Timeouts};
use veritar_io::process::{REDACTED, Redactor};

use crate::context::BackupContext;
use crate::error::BackupError;
use crate::product::{Inspection, PlannedStep, Product, ProductFormat, ProductReport};
use crate::product_file;
use api::{Api, BackupInfo, ErrorKind, LIST_PATH, START_PATH, backup_path};
use job::{BackupJob, describe};
use own_copy::OwnCopy;

/// Options for a backup through UCP's API.
#[derive(Debug, Clone)]
pub struct UcpApiOptions {
    /// The URL of UCP, in the form `https://HOST[:PORT]`.
    pub url: String,
    /// The token of an administrator (`auth_token` from `POST /auth/login`).
    pub token: Secret,
    /// The CAs that can issue UCP's certificate.
    pub trusted_cas: TrustedCas,
    /// UCP's version, for the name of the archive. By default, veritar asks UCP for it.
    pub version: Option<String>,
    /// The passphrase with which UCP encrypts the archive. Without one, UCP writes an unencrypted archive.
    pub passphrase: Option<Secret>,
    /// Whether UCP also writes a log file next to the archive.
    pub include_logs: bool,
    /// The directory on the manager that UCP writes to. The default is UCP's own volume.
    pub host_path: Option<String>,
    /// The local mount of that directory. Without it, the archive stays on the manager and is not verified.
    pub collect: Option<PathBuf>,
    /// Whether to keep the file that UCP wrote (its *own copy*) after the archive is published.
    pub keep_copy: bool,
    /// How long to wait for another backup that is running. If this is `None`, such a backup is an error.
    pub wait: Option<Duration>,
    /// The timeouts and polling intervals for the API.
    pub timing: UcpApiTiming,
}

impl UcpApiOptions {
    /// Returns the path at which UCP's file appears on this machine.
    fn local_path(&self, file_name: &str) -> Option<PathBuf> {
        self.collect.as_ref().map(|directory| directory.join(file_name))
    }
}

/// The timeouts and polling intervals for the API.
#[derive(Debug, Clone, Copy)]
pub struct UcpApiTiming {
    /// The timeout for connecting.
    pub connect: Duration,
    /// The timeout for a pause in which no data is sent or received.
    pub idle: Duration,
    /// The timeout for a whole request.
    pub request: Duration,
    /// The interval between requests for the state of a backup.
    pub poll_interval: Duration,
    /// How long temporary errors are tolerated, for example while managers restart.
    pub outage: Duration,
    /// The timeout for a whole backup.
    pub backup: Duration,
    /// How long a complete file can take to appear on this machine. Network file systems cache the fact that a file did
    /// not exist.
    pub file_delay: Duration,
}

impl Default for UcpApiTiming {
    fn default() -> Self {
        Self {
            connect: Duration::from_secs(15),
            idle: Duration::from_mins(1),
            request: Duration::from_mins(3),
            poll_interval: Duration::from_secs(5),
            outage: Duration::from_mins(5),
            backup: Duration::from_hours(4),
            file_delay: Duration::from_mins(1),
        }
    }
}

/// Backs up UCP through its API.
pub struct UcpApi {
    options: UcpApiOptions,
    /// This is `None` until [`inspect`](Product::inspect) has succeeded.
    session: Option<Session>,
    /// The file that UCP wrote, once [`write_archive`](Product::write_archive) has found it.
    own_copy: Option<OwnCopy>,
}

/// The API client, and what the inspection found out with it.
struct Session {
    api: Api,
    file_name: String,
    /// Another backup that is running.
    other_backup: Option<BackupInfo>,
}

impl UcpApi {
    /// Creates the backup with these options.
    pub fn new(options: UcpApiOptions) -> Self {
        Self { options, session: None, own_copy: None }
    }

    /// Checks the options and prepares the API client, without connecting.
    fn api(&self, context: &BackupContext) -> Result<Api, BackupError> {
        let invalid = |message: &str| Err(BackupError::Usage(message.to_owned()));
        let options = &self.options;
        let origin = url::parse(&options.url)?;

        let token = options.token.reveal().trim_ascii();
        if token.is_empty() || !token.iter().all(u8::is_ascii_graphic) {
            return invalid(
                "invalid token for UCP; its file must contain the `auth_token` of POST /auth/login and \
                            nothing else",
            );
        }
        let token = Secret::new(token.to_vec());
        if let Some(passphrase) = &options.passphrase {
            let is_line = std::str::from_utf8(passphrase.reveal()).is_ok_and(|text| !text.contains(char::is_control));
            if passphrase.reveal().is_empty() || !is_line {
                return invalid("the passphrase for UCP is empty or not a line of UTF-8 text; use another one");
            }
        }
        if options.host_path.as_deref().is_some_and(|path| !path.starts_with('/') || path.contains(char::is_control)) {
            return invalid(
                "the host path is not an absolute path; give a directory on the manager, such as /var/backups/ucp",
            );
        }
        if options.version.as_deref().is_some_and(|version| !api::is_version(version)) {
            return invalid("invalid version of UCP; give one such as 3.2.6");
        }
        if let Some(directory) = &options.collect {
            product_file::check_directory(directory)?;
        }

        if ServerName::try_from(origin.host.as_str()).is_err() {
            let host = escaped_short(origin.host.as_bytes());
            return Err(BackupError::Usage(format!("invalid host `{host}`; give the name or address of UCP")));
        }
        let redactor = Redactor::new([&token].into_iter().chain(&options.passphrase));
        let UcpApiTiming { connect, idle, request, .. } = options.timing;
        let client = Client {
            route: Route::Direct,
            trust: options.trusted_cas.load()?,
            timeouts: Timeouts { connect, idle, request },
            stop: Arc::clone(&context.stop),
        };
        Ok(Api { client, origin, token, redactor })
    }

    fn version(&self, api: &Api, warnings: &mut Vec<String>) -> Result<String, BackupError> {
        if let Some(version) = &self.options.version {
            return Ok(version.clone());
        }
        match api.version() {
            Ok(Some(version)) => return Ok(version),
            Ok(None) => warnings.push(format!(
                "{} does not report UCP's version; set --ucp-version for the name of the archive",
                api.describe("GET", "/version")
            )),
            Err(error) if error.kind == ErrorKind::Stopped => return Err(error.into()),
            Err(error) => warnings.push(format!("unknown version of UCP: {}", error.message)),
        }
        Ok("unknown".to_owned())
    }
}

impl Product for UcpApi {
    fn name(&self) -> &'static str {
        Producer::Ucp.as_str()
    }

    fn inspect(&mut self, context: &BackupContext) -> Result<Inspection, BackupError> {
        let api = self.api(context)?;
        let backups = api.list_backups()?;
        let other_backup = backups.iter().find(|backup| backup.is_in_progress()).cloned();
        if let Some(other) = &other_backup
            && self.options.wait.is_none()
        {
            return Err(BackupError::Refused(format!(
                "{} shows that {} is running, and UCP runs one backup at a time; wait for it with --wait-for-backup, or check the \
                 log of ucp-controller on that node if it hangs",
                api.describe("GET", LIST_PATH),
                describe(&api, other)
            )));
        }

        let mut warnings = Vec::new();
        let version = self.version(&api, &mut warnings)?;
        let host = url::file_name_part(&api.origin);
        let file_name = format!("ucp-{version}-{host}-{}.tar", context.now.strftime("%s"));
        let is_listed = backups.iter().any(|backup| backup.file_name == file_name);
        if is_listed || self.options.local_path(&file_name).is_some_and(|path| product_file::exists(&path)) {
            return Err(BackupError::Refused(format!(
                "UCP already has a file {file_name} and would overwrite it; check the clock of this machine, then retry"
            )));
        }

        if self.options.collect.is_none() {
            warnings.push(
                "without --collect, the archive stays on the manager, unverified and not \
                           published"
                    .to_owned(),
            );
        }
        if self.options.host_path.is_none() {
            warnings.push(
                "without --host-path, UCP writes into a volume on one of its managers, and the file is lost with that \
                 manager"
                    .to_owned(),
            );
        }

        let inspection = Inspection {
            name: format!("ucp-{version}-{host}-{}", context.now.strftime("%s%z")),
            family: format!("ucp-{host}"),
            facts: vec![
                (recorded::URL, api.origin.to_string()),
                (recorded::VERSION, version),
                ("file", file_name.clone()),
            ],
            warnings,
            format: if self.options.passphrase.is_some() { ProductFormat::OpenPgp } else { ProductFormat::Tar },
            ..Inspection::default()
        };
        self.session = Some(Session { api, file_name, other_backup });
        Ok(inspection)
    }

    fn plan(&self) -> Vec<PlannedStep> {
        let Some(Session { api, file_name, other_backup }) = &self.session else { return Vec::new() };
        let options = &self.options;
        let mut steps = Vec::new();
        if let Some(other) = other_backup {
            let request = api.describe("GET", &backup_path(&api.sanitize(&other.id)));
            steps.push(format!("wait for {}: {request}", describe(api, other)));
        }

        let mut start = format!(
            "start a backup: {} with fileName {file_name}, includeLogs {}",
            api.describe("POST", START_PATH),
            options.include_logs
        );
        if let Some(path) = &options.host_path {
            start = format!("{start}, hostPath {}", escaped_short(path.as_bytes()));
        }
        if options.passphrase.is_some() {
            start = format!("{start}, passphrase {REDACTED}");
        }
        steps.push(start);
        steps.push(format!(
            "wait for the state SUCCESS: {} every {} seconds",
            api.describe("GET", &backup_path("ID")),
            options.timing.poll_interval.as_secs_f64()
        ));
        steps.push(match options.local_path(file_name) {
            Some(path) => format!("read {}", escaped_path(&path)),
            None => "report where the unverified archive is stored".to_owned(),
        });
        if let Some(path) = options.local_path(file_name)
            && !options.keep_copy
        {
            steps.push(format!("remove {} after the archive was published", escaped_path(&path)));
        }
        steps.into_iter().map(PlannedStep::internal).collect()
    }

    fn write_archive(&mut self, context: &BackupContext, out: &mut dyn Write) -> Result<ProductReport, BackupError> {
        let session = self.session.as_ref().ok_or_else(BackupError::not_inspected)?;
        let job = BackupJob { options: &self.options, session, context };
        job.wait_for_other_backup()?;
        context.check_stop()?;
        let id = job.start()?;
        context.notify(&format!("UCP started backup {id}"));
        let info = job.wait(&id)?;
        job.collect(&id, &info, out, &mut self.own_copy)
    }

    fn clean_up(&mut self, context: &BackupContext, is_published: bool) -> ProductReport {
        let Some(own_copy) = self.own_copy.take() else { return ProductReport::default() };
        if self.options.keep_copy {
            // `write_archive` has already warned that the file remains.
            return ProductReport::default();
        }

        if is_published {
            own_copy.remove(context)
        } else {
            ProductReport { warnings: vec![own_copy.remaining_warning().into()], ..ProductReport::default() }
        }
    }
}
