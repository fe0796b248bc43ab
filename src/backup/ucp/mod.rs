//! Backs up UCP (Universal Control Plane, later MKE) by running its own backup command in a container on a manager.
//!
//! ```text
//! docker info, container ls, container inspect ──► image, version, SELinux, instance ID
//! docker container run … backup                ──► archive, on standard output or in a file (--file)
//! ```
//! A passphrase is passed in the environment of the Docker client, never as an argument. If UCP does not read it from
//! there, the command is run again with `--no-passphrase`, and veritar encrypts the archive itself. If the Docker
//! client is terminated, veritar also stops the container of the backup command.

mod encryption;
mod errors;
mod health;
mod output_dir;

use std::io::{self, Write};
use std::path::PathBuf;
use std::time::Duration;

use veritar_core::known::{Producer, recorded};
use veritar_core::{Secret, escaped_path, escaped_short};
use veritar_history::cluster::ProductImage;
use veritar_history::document::{RunCode, RunFinding};
use veritar_io::process::{Command, CommandFailure};

use crate::client::logged_errors;
use crate::context::BackupContext;
use crate::docker::{self, Container, ContainerScope, EngineInfo, Version, container_names};
use crate::error::BackupError;
use crate::naming::archive_name;
use crate::product::{Inspection, PlannedStep, Product, ProductFormat, ProductReport};
use crate::product_file;
use crate::product_image::choose_image;
use encryption::EncryptedOutput;
use output_dir::{OutputDir, OutputFile};

/// The name that UCP requires for the container of its backup command.
const CONTAINER: &str = "ucp";

/// These containers run on every manager, and reveal the version of UCP.
const VERSIONED_CONTAINERS: [&str; 2] = ["ucp-proxy", "ucp-controller"];

const BACKUP_ACTION: &str = "run UCP's backup command";

/// The environment variable that the backup command reads the passphrase from.
const PASSPHRASE_VARIABLE: &str = "UCP_PASSPHRASE";

/// The first version that accepts `--no-passphrase`.
const FIRST_WITH_NO_PASSPHRASE: (u32, u32, u32) = (3, 1, 0);

/// The first version that supports `--file`, needs no instance ID, and keeps running during a backup.
const FIRST_WITH_LIVE_BACKUP: (u32, u32, u32) = (3, 2, 0);

/// The maximum length of an instance ID, which identifies one installation of UCP.
const MAX_ID_BYTES: usize = 128;

/// How often veritar tries to remove the container of an interrupted backup command.
const REMOVAL_ATTEMPTS: usize = 3;
const REMOVAL_PAUSE: Duration = Duration::from_secs(1);

/// Options for a backup of UCP.
#[derive(Debug, Clone)]
pub struct UcpOptions {
    /// The `docker` client with the options that every call needs. Its stall timeout also applies to UCP's backup
    /// command.
    pub docker: Command,
    /// The image without its tag, such as `docker/ucp` or `mirantis/ucp`. The default is that of the running UCP.
    pub image: Option<String>,
    /// The version of UCP. The default is that of the running UCP.
    pub version: Option<String>,
    /// The instance ID, which versions before 3.2 require. The default is that of the running UCP.
    pub id: Option<String>,
    /// Whether to turn off SELinux labels for the container. By default, this is done if the engine uses SELinux.
    pub selinux: Option<bool>,
    /// The passphrase with which UCP encrypts the archive. Without one, UCP writes an unencrypted archive.
    pub passphrase: Option<Secret>,
    /// A directory into which UCP writes the archive, for veritar to read and remove it. By default, UCP writes to
    /// standard output.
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
    /// This is `None` until [`inspect`](Product::inspect) has succeeded.
    inspected: Option<InspectedUcp>,
}

/// The UCP to back up.
#[derive(Debug, Clone)]
struct InspectedUcp {
    image: String,
    version: Version,
    id: Option<String>,
    has_selinux: bool,
    has_health_checks: bool,
    /// The output directory and the name of the file in it, or `None` for standard output.
    output: Option<(OutputDir, String)>,
}

impl Ucp {
    /// Creates the backup with these options.
    pub fn new(options: UcpOptions) -> Self {
        Self { options, inspected: None }
    }

    /// Determines the image, the version and the instance ID from the options and the running UCP.
    fn identify(
        &self,
        container: Option<Container>,
        warnings: &mut Vec<String>,
    ) -> Result<(String, Version, Option<String>), BackupError> {
        let UcpOptions { docker, image, id, .. } = &self.options;
        let given_version = Version::from_option(self.options.version.as_deref())?;
        if let Some(image) = image {
            docker::validate_image(image)?;
        }
        if let Some(id) = id {
            validate_id(id)?;
        }

        let running_version = container.as_ref().and_then(|container| {
            let label = container.label("com.docker.ucp.version").and_then(Version::parse);
            label.or_else(|| container.image_tag().and_then(Version::parse))
        });
        let version = Version::choose("UCP", given_version, running_version, warnings).ok_or_else(|| {
            BackupError::Usage(format!(
                "the version of UCP is unknown, because `{}` finds no container ucp-proxy or ucp-controller \
                 with a version; run veritar on a manager, or set --image and --ucp-version",
                docker.describe()
            ))
        })?;
        let image = choose_image(ProductImage::Ucp, image.as_deref(), container.as_ref(), &version, warnings)?;

        let label = container.as_ref().and_then(|container| container.label("com.docker.ucp.InstanceID"));
        let id = id.as_deref().or(label);
        if let Some(id) = id {
            validate_id(id)?;
        }
        if id.is_none() && !version.is_at_least(FIRST_WITH_LIVE_BACKUP) {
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
        if !version.is_at_least(FIRST_WITH_LIVE_BACKUP) {
            if output_dir.is_some() {
                return Err(BackupError::Usage(format!(
                    "UCP {version} cannot write to a file, because its --file option requires 3.2; leave out \
                     --via-directory"
                )));
            }
            warnings.push(format!(
                "UCP {version} stops its own containers on this node during the backup; if the backup is interrupted, \
                 check that they run again with `docker container ls --all --filter name=ucp-`"
            ));
        }
        if passphrase.is_none() && !version.is_at_least(FIRST_WITH_NO_PASSPHRASE) {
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

    fn backup_command(&self, inspected: &InspectedUcp, passphrase: Option<&Secret>) -> Command {
        let InspectedUcp { image, version, id, has_selinux, output, .. } = inspected;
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
        if let Some(id) = id
            && !version.is_at_least(FIRST_WITH_LIVE_BACKUP)
        {
            command = command.args(["--id", id]);
        }
        if passphrase.is_none() && version.is_at_least(FIRST_WITH_NO_PASSPHRASE) {
            command = command.arg("--no-passphrase");
        }
        if let Some((_, file)) = output {
            // UCP only accepts the value of --include-logs after `=`. With the value as a separate argument, UCP would
            // write logs.
            command = command.args(["--file", file, "--include-logs=false"]);
        }
        command
    }

    /// Runs the backup command, and writes the archive to `out`.
    fn run_backup(
        &self,
        inspected: &InspectedUcp,
        passphrase: Option<&Secret>,
        context: &BackupContext,
        out: &mut dyn Write,
        report: &mut ProductReport,
    ) -> Result<(), BackupError> {
        let command = self.backup_command(inspected, passphrase);
        let Some((directory, file)) = &inspected.output else {
            return self.run_command(&command, context, out, report);
        };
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

    /// Asks UCP to encrypt the archive. If UCP does not, veritar encrypts it instead.
    fn run_encrypted_backup(
        &self,
        inspected: &InspectedUcp,
        passphrase: &Secret,
        context: &BackupContext,
        out: &mut dyn Write,
        report: &mut ProductReport,
    ) -> Result<(), BackupError> {
        let mut out = EncryptedOutput::new(out, passphrase);
        let first_attempt = self.run_backup(inspected, Some(passphrase), context, &mut out, report);
        let can_retry_without_passphrase = out.is_empty() && inspected.version.is_at_least(FIRST_WITH_NO_PASSPHRASE);
        match first_attempt {
            Err(error) if can_retry_without_passphrase && errors::is_about_passphrase(&error) => {
                context.notify("UCP does not accept the passphrase; running its backup command without one");
                self.run_backup(inspected, None, context, &mut out, report)?;
            }
            result => result?,
        }
        let is_encrypted_by_veritar = out.finish().map_err(|error| product_file::write_error(error, context))?;
        if is_encrypted_by_veritar {
            report.facts.push(("encrypted-by", "veritar".to_owned()));
            let advice = "UCP did not encrypt the archive, so veritar did, with the same passphrase; leave out \
                          --encrypt-by-product";
            report.warnings.push(advice.to_owned().into());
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
        match context.stream_backup(BACKUP_ACTION, command, out) {
            Ok(run) => {
                report.warnings.extend(logged_errors(&run));
                Ok(())
            }
            Err(BackupError::Command(error)) => {
                let was_killed = error.run.is_some() && !matches!(error.cause, CommandFailure::Exit(_));
                if was_killed {
                    self.remove_container(&context.ignoring_stop());
                }
                Err(errors::explain(error, self.options.output_dir.as_deref()))
            }
            Err(error) => Err(error),
        }
    }

    /// Stops and removes the container of the backup command. [`inspect`](Product::inspect) has made sure that no other
    /// container has this name.
    fn remove_container(&self, context: &BackupContext) {
        const ACTION: &str = "remove the leftover container";
        let docker = &self.options.docker;
        let may_exist = || match container_names(docker, CONTAINER, ContainerScope::All, context) {
            Ok(names) => names.iter().any(|name| name == CONTAINER),
            Err(_) => true,
        };
        let stop = docker.clone().args(["container", "stop", CONTAINER]);
        let remove = docker.clone().args(["container", "rm", "--force", "--volumes", CONTAINER]);

        for _ in 0..REMOVAL_ATTEMPTS {
            if may_exist() {
                // The container was created with `--rm`, so stopping it also removes it. If it never started, it needs
                // an explicit `rm`.
                // Errors are ignored, because both commands fail if the engine is already removing the container.
                let _ = context.capture(ACTION, &stop);
                let _ = context.capture(ACTION, &remove);
            }
            // The engine may still be creating the container although its client was killed. The pause lets such a
            // container appear before the check.
            std::thread::sleep(REMOVAL_PAUSE);
            if !may_exist() {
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
        Producer::Ucp.as_str()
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

        let containers = container_names(docker, CONTAINER, ContainerScope::All, context)?;
        if let Some(remote) = containers.iter().find(|name| name.contains('/')) {
            return Err(BackupError::Refused(format!(
                "the Docker client lists the container {}, so it is connected to UCP instead of an engine; \
                 unset DOCKER_HOST (client bundle), and run veritar on a manager",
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
        let name = VERSIONED_CONTAINERS.iter().find(|known| containers.iter().any(|name| name == **known));
        let container = name.map(|name| Container::inspect(docker, name, context)).transpose()?;
        let mut incompleteness = None;
        if let (Some(name), Some(container)) = (name, &container)
            && !container.is_running()
        {
            let message = format!(
                "the container {name} is not running, and a backup of a stopped UCP can be incomplete; check that UCP \
                 is healthy"
            );
            incompleteness = Some(RunFinding::new(RunCode::MayBeIncomplete, "stopped UCP", message));
        }

        let has_health_checks = container.as_ref().is_some_and(Container::has_health_check);
        let (image, version, id) = self.identify(container, &mut warnings)?;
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
            (recorded::HOST, host.clone()),
            ("engine", escaped_short(engine.server_version.as_bytes())),
            (recorded::VERSION, version.to_string()),
            (recorded::IMAGE, image.clone()),
        ];
        let cluster = engine.cluster_id().map(crate::naming::sanitize);
        if let Some(cluster) = &cluster {
            facts.push((recorded::CLUSTER, cluster.clone()));
        }
        if let Some(id) = &id {
            facts.push(("ucp-instance", id.clone()));
        }

        // Hosts of different clusters can have the same name.
        let series = match cluster {
            Some(cluster) => format!("ucp-{cluster}-{host}"),
            None => format!("ucp-{host}"),
        };
        let name = archive_name(&[self.name(), version.as_str(), &engine.name], &context.now);
        let has_selinux = self.options.selinux.unwrap_or_else(|| engine.has_selinux());
        self.inspected = Some(InspectedUcp { image, version, id, has_selinux, has_health_checks, output });
        Ok(Inspection {
            name,
            family: series,
            facts,
            warnings,
            incompleteness,
            format: if self.options.passphrase.is_some() { ProductFormat::OpenPgp } else { ProductFormat::Tar },
            ..Inspection::default()
        })
    }

    fn plan(&self) -> Vec<PlannedStep> {
        let Some(inspected) = &self.inspected else {
            return vec![PlannedStep::internal("run `backup` of the installed version of UCP in a container")];
        };
        let mut steps = vec![PlannedStep::command(
            BACKUP_ACTION,
            &self.backup_command(inspected, self.options.passphrase.as_ref()),
        )];
        if let Some((directory, file)) = &inspected.output {
            let path = directory.path().join(file);
            steps.push(PlannedStep::internal(format!("read {} and remove it", escaped_path(&path))));
        }
        steps
    }

    fn write_archive(&mut self, context: &BackupContext, out: &mut dyn Write) -> Result<ProductReport, BackupError> {
        let inspected = self.inspected.as_ref().ok_or_else(BackupError::not_inspected)?;
        if inspected.has_health_checks {
            health::wait(&self.options.docker, context)?;
        }
        let mut report = ProductReport::default();
        match &self.options.passphrase {
            Some(passphrase) => self.run_encrypted_backup(inspected, passphrase, context, out, &mut report)?,
            None => self.run_backup(inspected, None, context, out, &mut report)?,
        }
        Ok(report)
    }
}

/// Checks the format of an instance ID, because it becomes a command-line argument.
fn validate_id(id: &str) -> Result<(), BackupError> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b":_-".contains(&byte);
    let has_valid_length = (1..=MAX_ID_BYTES).contains(&id.len());
    let looks_like_option = id.starts_with('-');
    if has_valid_length && !looks_like_option && id.bytes().all(is_allowed) {
        return Ok(());
    }
    Err(BackupError::Usage(format!(
        "invalid UCP instance ID {}; give the output of UCP's `id` command",
        escaped_short(id.as_bytes())
    )))
}
