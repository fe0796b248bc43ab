//! Backs up UCP (later MKE) with its own backup command, run in a container on a manager.
//!
//! ```text
//! docker info, container ls, container inspect ──► image, version, SELinux, instance ID
//! docker container run … backup                ──► archive, on standard output or in a file (--file)
//! ```
//! A passphrase is passed in the environment of the Docker client, never as an argument. A UCP that does not take it from there gets
//! `--no-passphrase`, and its archive is encrypted here. If the client is stopped, its container is stopped as well.

mod encryption;
mod errors;
mod output_dir;

use std::io::{self, Write};
use std::path::PathBuf;
use std::time::Duration;

use veritar_core::{Secret, escaped_path, escaped_short};

use crate::client::logged_errors;
use crate::context::BackupContext;
use crate::docker::{self, Container, EngineInfo, Version, container_names};
use crate::error::BackupError;
use crate::naming::archive_name;
use crate::product::{Inspection, PlannedStep, Product, ProductFormat, ProductReport};
use crate::product_file;
use crate::run::{Command, CommandFailure};
use encryption::EncryptedOutput;
use output_dir::{OutputDir, OutputFile};

/// Name that UCP requires for the container of its backup command.
const CONTAINER: &str = "ucp";

/// Containers on every manager that carry the version of UCP.
const VERSIONED_CONTAINERS: [&str; 2] = ["ucp-proxy", "ucp-controller"];

const BACKUP_ACTION: &str = "run UCP's backup command";

/// Environment variable that the backup command reads the passphrase from.
const PASSPHRASE_VARIABLE: &str = "UCP_PASSPHRASE";

const REMOVAL_ATTEMPTS: usize = 3;
const REMOVAL_PAUSE: Duration = Duration::from_secs(1);

/// Options for a backup of UCP.
#[derive(Debug, Clone)]
pub struct UcpOptions {
    /// The `docker` client with options that every call needs, and the limit for how long UCP can be silent.
    pub docker: Command,
    /// Image without tag, `docker/ucp` or `mirantis/ucp`; `None` is that of the running UCP.
    pub image: Option<String>,
    /// Version; `None` is that of the running UCP.
    pub version: Option<String>,
    /// Instance ID, which versions before 3.2 require; `None` is that of the running UCP.
    pub id: Option<String>,
    /// Whether to turn off SELinux labels for the container; `None` asks the engine.
    pub selinux: Option<bool>,
    /// Passphrase for UCP to encrypt the archive with; `None` has it write an unencrypted archive.
    pub passphrase: Option<Secret>,
    /// Directory for UCP to write a file into, which is read and removed; `None` uses standard output.
    pub output_dir: Option<PathBuf>,
}

impl Default for UcpOptions {
    fn default() -> Self {
        Self {
            docker: Command::new("docker"),
            image: None,
            version: None,
            id: None,
            selinux: None,
            passphrase: None,
            output_dir: None,
        }
    }
}

/// Backs up UCP.
#[derive(Debug)]
pub struct Ucp {
    options: UcpOptions,
    /// Set by [`inspect`](Product::inspect).
    source: Option<Source>,
}

/// The UCP to back up.
#[derive(Debug, Clone)]
struct Source {
    image: String,
    version: Version,
    id: Option<String>,
    has_selinux: bool,
    /// The directory, and the name of the file in it.
    output: Option<(OutputDir, String)>,
}

impl Ucp {
    /// Creates the backup with these options.
    pub fn new(options: UcpOptions) -> Self {
        Self { options, source: None }
    }

    /// Determines image, version and instance ID from the options and the running UCP.
    fn identify(
        &self,
        containers: &[String],
        context: &BackupContext,
        warnings: &mut Vec<String>,
    ) -> Result<(String, Version, Option<String>), BackupError> {
        let UcpOptions { docker, image, id, .. } = &self.options;
        let given_version = Version::from_option(self.options.version.as_deref())?;
        image.as_deref().map_or(Ok(()), docker::validate_image)?;
        id.as_deref().map_or(Ok(()), validate_id)?;
        let name = VERSIONED_CONTAINERS.iter().find(|known| containers.iter().any(|name| name == **known));
        let container = name.map(|name| Container::inspect(docker, name, context)).transpose()?;
        if let (Some(name), Some(container)) = (name, &container)
            && !container.is_running()
        {
            warnings.push(format!(
                "the container {name} is not running, and a backup of a stopped UCP can be incomplete; check that UCP \
                 is healthy"
            ));
        }
        let running_version = container.as_ref().and_then(|container| {
            let label = container.label("com.docker.ucp.version").and_then(Version::parse);
            label.or_else(|| container.image_tag().and_then(Version::parse))
        });
        let version = Version::choose("UCP", given_version, running_version, warnings).ok_or_else(|| {
            BackupError::Usage(format!(
                "unknown version of UCP: `{}` finds no container ucp-proxy or ucp-controller with a version; run \
                 veritar on a manager, or give image and version",
                docker.describe()
            ))
        })?;
        let image = docker::choose_image("ucp", image.as_deref(), container.as_ref(), &version, (3, 3, 0), warnings)?;
        let label = container.as_ref().and_then(|container| container.label("com.docker.ucp.InstanceID"));
        let id = id.as_deref().or(label);
        id.map_or(Ok(()), validate_id)?;
        if id.is_none() && !version.is_at_least((3, 2, 0)) {
            return Err(BackupError::Usage(format!(
                "UCP {version} requires its instance ID, which was not found; set --id to the output of `docker \
                 container run --rm --name ucp -v /var/run/docker.sock:/var/run/docker.sock {image}:{version} id`"
            )));
        }
        Ok((image, version, id.map(str::to_owned)))
    }

    /// Checks the options that depend on the version.
    fn check_version(&self, version: &Version, warnings: &mut Vec<String>) -> Result<(), BackupError> {
        let UcpOptions { passphrase, output_dir, .. } = &self.options;
        if !version.is_at_least((3, 2, 0)) {
            if output_dir.is_some() {
                return Err(BackupError::Usage(format!(
                    "UCP {version} cannot write to a file, --file requires 3.2; leave out --via-folder"
                )));
            }
            warnings.push(format!(
                "UCP {version} stops its own containers on this node during the backup; if the backup is interrupted, \
                 check that they run again with `docker container ls --all --filter name=ucp-`"
            ));
        }
        if passphrase.is_none() && !version.is_at_least((3, 1, 0)) {
            warnings.push(format!(
                "UCP {version} does not support --no-passphrase; it does not encrypt the archive because it gets no \
                 passphrase"
            ));
        }
        match (passphrase, output_dir) {
            (Some(passphrase), _) => {
                docker::validate_env_secret("the passphrase for UCP", passphrase)?;
                warnings.push(
                    "UCP encrypts the archive; while its container exists, everyone with access to the engine can read \
                     the passphrase with `docker container inspect`"
                        .to_owned(),
                );
            }
            (None, Some(directory)) => warnings
                .push(format!("the archive is stored unencrypted in {} until it is read", escaped_path(directory))),
            (None, None) => {}
        }
        Ok(())
    }

    fn backup_command(&self, source: &Source, passphrase: Option<&Secret>) -> Command {
        let Source { image, version, id, has_selinux, output } = source;
        let mut command = self.options.docker.clone().with_watchdog();
        command = command.args(["container", "run", "--rm", "--log-driver", "none", "--name", CONTAINER]);
        command = command.args(["-v", "/var/run/docker.sock:/var/run/docker.sock"]);
        if let Some((directory, _)) = output {
            command = command.arg("-v").arg(directory.volume_argument());
        }
        if *has_selinux {
            command = command.args(["--security-opt", "label=disable"]);
        }
        if let Some(passphrase) = passphrase {
            // Without a value, the client passes on the environment variable of its own process.
            command = command.args(["--env", PASSPHRASE_VARIABLE]).secret_env(PASSPHRASE_VARIABLE, passphrase.clone());
        }
        command = command.arg(format!("{image}:{version}")).arg("backup");
        if let Some(id) = id.as_ref().filter(|_| !version.is_at_least((3, 2, 0))) {
            command = command.args(["--id", id]);
        }
        if passphrase.is_none() && version.is_at_least((3, 1, 0)) {
            command = command.arg("--no-passphrase");
        }
        if let Some((_, file)) = output {
            // UCP accepts the value of --include-logs only after `=`; otherwise it writes logs.
            command = command.args(["--file", file, "--include-logs=false"]);
        }
        command
    }

    /// Runs the backup command, and writes the archive to `out`.
    fn run_backup(
        &self,
        source: &Source,
        passphrase: Option<&Secret>,
        context: &BackupContext,
        out: &mut dyn Write,
        report: &mut ProductReport,
    ) -> Result<(), BackupError> {
        let command = self.backup_command(source, passphrase);
        let Some((directory, file)) = &source.output else { return self.run_command(&command, context, out, report) };
        let file = OutputFile::new(directory.unused_path(file)?);
        let result = self
            .run_command(&command, context, &mut io::sink(), report)
            .and_then(|()| file.copy_to(context, out).map(drop));
        let removed = file.remove();
        if let Err(error) = result {
            if let Err(remove_error) = removed {
                context.notify(&remove_error.to_string());
            }
            return Err(error);
        }
        if let Err(error) = removed {
            context.add_error(error);
        }
        Ok(())
    }

    /// Has UCP encrypt the archive, and encrypts it here if UCP does not.
    fn run_encrypted_backup(
        &self,
        source: &Source,
        passphrase: &Secret,
        context: &BackupContext,
        out: &mut dyn Write,
        report: &mut ProductReport,
    ) -> Result<(), BackupError> {
        let mut out = EncryptedOutput::new(out, passphrase);
        match self.run_backup(source, Some(passphrase), context, &mut out, report) {
            Err(error)
                if errors::is_about_passphrase(&error) && out.is_empty() && source.version.is_at_least((3, 1, 0)) =>
            {
                context.notify("UCP does not take the passphrase; running its backup command without one");
                self.run_backup(source, None, context, &mut out, report)?;
            }
            result => result?,
        }
        if out.finish().map_err(|error| product_file::write_error(error, context))? {
            report.facts.push(("encrypted-by", "veritar".to_owned()));
            report.warnings.push(
                "UCP did not encrypt the archive, so veritar did, with the same passphrase; leave out --encrypt-by-product".to_owned(),
            );
        }
        Ok(())
    }

    /// Runs the backup command, and removes its container if the client was killed.
    fn run_command(
        &self,
        command: &Command,
        context: &BackupContext,
        out: &mut dyn Write,
        report: &mut ProductReport,
    ) -> Result<(), BackupError> {
        match context.stream(BACKUP_ACTION, command, out) {
            Ok(run) => {
                report.warnings.extend(logged_errors(&run));
                Ok(())
            }
            Err(BackupError::Command(error)) => {
                if error.run.is_some() && !matches!(error.cause, CommandFailure::Exit(_)) {
                    self.remove_container(&context.ignoring_stop());
                }
                Err(errors::explain(error, self.options.output_dir.as_deref()))
            }
            Err(error) => Err(error),
        }
    }

    /// Stops and removes the container of the backup command. [`inspect`](Product::inspect) made sure that no other one
    /// has its name.
    fn remove_container(&self, context: &BackupContext) {
        const ACTION: &str = "remove the container that was left";
        let docker = &self.options.docker;
        let is_left = || {
            container_names(docker, CONTAINER, true, context)
                .map_or(true, |names| names.iter().any(|name| name == CONTAINER))
        };
        let stop = docker.clone().args(["container", "stop", CONTAINER]);
        let remove = docker.clone().args(["container", "rm", "--force", "--volumes", CONTAINER]);
        for _ in 0..REMOVAL_ATTEMPTS {
            if is_left() {
                // The engine removes a container when it stops, but not one that was created and never started.
                // Either command fails if the engine is already removing it, so only the list of containers counts.
                let _ = context.capture(ACTION, &stop);
                let _ = context.capture(ACTION, &remove);
            }
            // The engine may still be creating the container when its client is killed.
            std::thread::sleep(REMOVAL_PAUSE);
            if !is_left() {
                return;
            }
        }
        context.notify(&format!(
            "the container {CONTAINER} may still exist and block the next backup; remove it with: {}",
            remove.describe()
        ));
    }
}

impl Product for Ucp {
    fn name(&self) -> &'static str {
        "ucp"
    }

    fn inspect(&mut self, context: &BackupContext) -> Result<Inspection, BackupError> {
        let docker = &self.options.docker;
        let engine = EngineInfo::query(docker, context)?;
        let host = escaped_short(engine.name.as_bytes());
        if engine.swarm.control_available == Some(false) {
            return Err(BackupError::Refused(format!(
                "{host} is not a Swarm manager, and only managers can back up UCP; run veritar on a manager"
            )));
        }
        let containers = container_names(docker, CONTAINER, true, context)?;
        if let Some(remote) = containers.iter().find(|name| name.contains('/')) {
            return Err(BackupError::Refused(format!(
                "the Docker client is connected to UCP instead of an engine, it lists the container {}; unset \
                 DOCKER_HOST (client bundle), and run veritar on a manager",
                escaped_short(remote.as_bytes())
            )));
        }
        if containers.iter().any(|name| name == CONTAINER) {
            return Err(BackupError::Refused(format!(
                "a container named {CONTAINER} already exists, so another backup may be in progress; find it with \
                 `docker container ls --all --filter name={CONTAINER}`, and retry when it is gone"
            )));
        }
        let mut warnings = Vec::new();
        let (image, version, id) = self.identify(&containers, context, &mut warnings)?;
        self.check_version(&version, &mut warnings)?;
        let output = match &self.options.output_dir {
            None => None,
            Some(directory) => {
                let (directory, directory_warnings) = OutputDir::open(directory)?;
                warnings.extend(directory_warnings);
                let file = OutputDir::file_name(context);
                directory.unused_path(&file)?;
                Some((directory, file))
            }
        };
        let mut facts = vec![
            ("host", host.clone()),
            ("engine", escaped_short(engine.server_version.as_bytes())),
            ("version", version.to_string()),
            ("image", image.clone()),
        ];
        let cluster = engine.cluster_id().map(crate::naming::sanitize);
        facts.extend(cluster.clone().map(|id| ("cluster", id)));
        facts.extend(id.clone().map(|id| ("ucp-instance", id)));
        let name = archive_name(&[self.name(), version.as_str(), &engine.name], context);
        let has_selinux = self.options.selinux.unwrap_or_else(|| engine.has_selinux());
        self.source = Some(Source { image, version, id, has_selinux, output });
        Ok(Inspection {
            name,
            // Hosts of different clusters can have the same name.
            family: cluster.map_or_else(|| format!("ucp-{host}"), |cluster| format!("ucp-{cluster}-{host}")),
            facts,
            warnings,
            format: if self.options.passphrase.is_some() { ProductFormat::OpenPgp } else { ProductFormat::Tar },
            ..Inspection::default()
        })
    }

    fn plan(&self) -> Vec<PlannedStep> {
        let Some(source) = &self.source else {
            return vec![PlannedStep::internal("run `backup` of the installed version of UCP in a container")];
        };
        let mut steps =
            vec![PlannedStep::command(BACKUP_ACTION, &self.backup_command(source, self.options.passphrase.as_ref()))];
        if let Some((directory, file)) = &source.output {
            let path = directory.path().join(file);
            steps.push(PlannedStep::internal(format!("read {} and remove it", escaped_path(&path))));
        }
        steps
    }

    fn write_archive(&mut self, context: &BackupContext, out: &mut dyn Write) -> Result<ProductReport, BackupError> {
        let source = self.source.as_ref().ok_or_else(BackupError::not_inspected)?;
        let mut report = ProductReport::default();
        match &self.options.passphrase {
            Some(passphrase) => self.run_encrypted_backup(source, passphrase, context, out, &mut report)?,
            None => self.run_backup(source, None, context, out, &mut report)?,
        }
        Ok(report)
    }
}

/// Checks the format of an instance ID, because it becomes an argument.
fn validate_id(id: &str) -> Result<(), BackupError> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b":_-".contains(&byte);
    if !id.is_empty() && !id.starts_with('-') && id.len() <= 128 && id.bytes().all(is_allowed) {
        return Ok(());
    }
    Err(BackupError::Usage(format!(
        "invalid UCP instance ID {}; give the output of UCP's `id` command",
        escaped_short(id.as_bytes())
    )))
}
