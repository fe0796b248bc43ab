//! Backs up the metadata of DTR (Docker Trusted Registry, later MSR 2) by running its own backup command in a
//! container.
//!
//! DTR runs as one or more *replicas*, each with its own ID, and authenticates its users through UCP.
//!
//! ```text
//! docker container ls, inspect                             ──► replica, image, version
//! docker run … backup --existing-replica-id REPLICA …      ──► archive
//! ```
//! The password for UCP is passed in the environment of the Docker client, never as an argument. The image content is
//! backed up by [`images`](super::images).

mod errors;
pub(crate) mod replica;
mod ucp_ca;

use std::ffi::OsString;
use std::io::Write;

use veritar_core::known::{Producer, recorded};
use veritar_core::{Secret, escaped_path, escaped_short};
use veritar_history::cluster::ProductImage;
use veritar_history::document::Receipt;
use veritar_io::process::{Command, CommandFailure};

use crate::client::logged_errors;
use crate::context::BackupContext;
use crate::docker::{self, Container, ContainerScope, Version, container_names};
use crate::error::BackupError;
use crate::naming::archive_name;
use crate::product::{Inspection, PlannedStep, Product, ProductReport};
use crate::product_image::choose_image;
use crate::publish::{StoredReceipts, Target};
use crate::volume::mount_facts;
use replica::{container_of, mounted_storage, port_facts, registry_version, replicas, validate_replica_id};
use ucp_ca::UcpCa;

pub use ucp_ca::UcpTrust;

const BACKUP_ACTION: &str = "run DTR's backup command";

/// The environment variable that the backup command reads the password from.
const PASSWORD_VARIABLE: &str = "UCP_PASSWORD";

/// Options for a backup of DTR's metadata.
#[derive(Debug, Clone)]
pub struct DtrOptions {
    /// The `docker` client with the options that every call needs. Its stall timeout also applies to DTR's backup
    /// command.
    pub docker: Command,
    /// The image without its tag, such as `docker/dtr` or `mirantis/dtr`. The default is that of the running replica.
    pub image: Option<String>,
    /// The version of DTR. The default is that of the running replica.
    pub version: Option<String>,
    /// The replica ID, which has 12 hexadecimal digits. The default is that of the running replica.
    pub replica: Option<String>,
    /// UCP's host with an optional port, or its https URL.
    pub ucp_url: String,
    /// The user name of a UCP administrator.
    pub ucp_username: String,
    /// The password of that administrator.
    pub ucp_password: Secret,
    /// How to verify UCP's certificate.
    pub trust: UcpTrust,
    /// The `curl` program, which downloads UCP's CA certificate for [`UcpTrust::PinnedCa`].
    pub curl: OsString,
    /// Whether to stop DTR's database during the backup, which gives a more consistent archive.
    pub offline: bool,
    /// Whether to leave out the results of vulnerability scans.
    pub ignore_scan_data: bool,
    /// The target that holds the receipts of earlier backups. They are used to choose the same replica again.
    pub earlier_backups: Option<Target>,
}

/// Backs up the metadata of DTR.
#[derive(Debug)]
pub struct Dtr {
    options: DtrOptions,
    /// This is `None` until [`inspect`](Product::inspect) has succeeded.
    inspected: Option<InspectedReplica>,
}

/// The replica to back up.
#[derive(Debug, Clone)]
struct InspectedReplica {
    image: String,
    version: Version,
    replica: String,
    /// UCP's CA certificates, or `None` if UCP's certificate is not verified.
    ca: Option<UcpCa>,
}

impl Dtr {
    /// Creates the backup with these options.
    pub fn new(options: DtrOptions) -> Self {
        Self { options, inspected: None }
    }

    /// Checks the options that become arguments or environment variables.
    fn check_options(&self) -> Result<(), BackupError> {
        let DtrOptions { image, replica, ucp_url, ucp_username, ucp_password, .. } = &self.options;
        if let Some(image) = image {
            docker::validate_image(image)?;
        }
        if let Some(replica) = replica {
            validate_replica_id(replica)?;
        }

        if !is_valid_ucp_url(ucp_url) {
            return Err(BackupError::Usage(
                "invalid UCP URL; give a host or an https URL without a user name or password, such as \
                 https://ucp.example:443"
                    .to_owned(),
            ));
        }
        if !is_valid_username(ucp_username) {
            return Err(BackupError::Usage("invalid user name for UCP; give the name of an administrator".to_owned()));
        }
        docker::validate_env_secret("the password for UCP", ucp_password)
    }

    /// Chooses the replica to back up. The user's choice takes precedence. Otherwise the replica that runs on this
    /// engine is used. If several run there, the one from the `earlier` backup is used.
    fn choose_replica(&self, containers: &[String], earlier: Option<&Receipt>) -> Result<String, BackupError> {
        if let Some(replica) = &self.options.replica {
            return Ok(replica.clone());
        }

        match (replicas(containers).as_slice(), earlier.map(|earlier| earlier.fact(recorded::REPLICA))) {
            ([only], _) => Ok((*only).to_owned()),
            ([], _) => Err(BackupError::Usage(
                "no container dtr-rethinkdb-… is running on this engine; run veritar on a node with a DTR \
                 replica, or set --replica, --image and --dtr-version"
                    .to_owned(),
            )),
            (replicas, Some(last)) if replicas.contains(&last) => Ok(last.to_owned()),
            (replicas, _) => Err(BackupError::Usage(format!(
                "found several replicas ({}); choose one with --replica, and use the same one for every \
                 backup",
                replicas.join(", ")
            ))),
        }
    }

    /// Determines the image and the version from the options and the running replica.
    fn identify(
        &self,
        registry: Option<&Container>,
        replica: &str,
        warnings: &mut Vec<String>,
    ) -> Result<(String, Version), BackupError> {
        let given_version = Version::from_option(self.options.version.as_deref())?;
        let running_version = registry.and_then(registry_version);
        let version = Version::choose("DTR", given_version, running_version, warnings).ok_or_else(|| {
            BackupError::Usage(format!(
                "the version of DTR is unknown, because no container dtr-registry-{replica} with a version is \
                 running on this engine; run veritar on the node of the replica, or set --image and \
                 --dtr-version"
            ))
        })?;

        let image = self.options.image.as_deref();
        let image = choose_image(ProductImage::Dtr, image, registry, &version, warnings)?;
        Ok((image, version))
    }

    /// Checks the options that depend on the version, and adds warnings.
    fn check_version(&self, version: &Version, warnings: &mut Vec<String>) -> Result<(), BackupError> {
        if version.is_at_least((3, 0, 0)) {
            return Err(BackupError::Usage(format!(
                "MSR {version} has a different backup command; use `veritar backup msr`"
            )));
        }
        if self.options.ignore_scan_data && !version.is_at_least((2, 9, 18)) {
            return Err(BackupError::Usage(format!(
                "DTR {version} does not support --ignore-scan-data, which requires 2.9.18; leave the option out"
            )));
        }
        if version.is_at_least((2, 6, 0)) && !version.is_at_least((2, 6, 4)) {
            warnings.push(format!(
                "DTR {version} erases tags when it restores a backup with --nfs-storage-url; update to 2.6.4 or later"
            ));
        }
        if self.options.offline {
            warnings.push(
                "DTR's database is stopped during an offline backup, so take this replica out of the load balancer \
                 first; if the backup is interrupted, check that DTR answers"
                    .to_owned(),
            );
        }
        if self.options.trust == UcpTrust::Insecure {
            warnings.push(
                "UCP's certificate is not verified, so another server could get the administrator's password; use \
                 --ucp-ca with the CA certificate from https://UCP/ca, and compare its fingerprint on a manager"
                    .to_owned(),
            );
        }
        Ok(())
    }

    /// Returns the receipt of the last backup of the DTR that belongs to this UCP.
    fn last_backup(&self) -> Result<Option<Receipt>, BackupError> {
        let Some(target) = &self.options.earlier_backups else { return Ok(None) };
        let address = self.ucp_address();
        let is_same = |backup: &Receipt| backup.is_by(Producer::Dtr) && backup.fact(recorded::UCP_URL) == address;
        Ok(StoredReceipts::read(target)?.receipts.into_iter().rfind(is_same))
    }

    /// Returns UCP's host, with the port if one was given.
    fn ucp_host(&self) -> &str {
        let url = self.options.ucp_url.trim_end_matches('/');
        url.strip_prefix("https://").unwrap_or(url)
    }

    /// Returns UCP's host as receipts store it: in lower case and without the default port.
    fn ucp_address(&self) -> String {
        let host = self.ucp_host();
        escaped_short(host.strip_suffix(":443").unwrap_or(host).to_ascii_lowercase().as_bytes())
    }

    fn backup_command(&self, inspected: &InspectedReplica) -> Command {
        let options = &self.options;
        let mut command = options
            .docker
            .clone()
            .with_watchdog()
            .args(["run", "--log-driver", "none", "-i", "--rm", "--env", PASSWORD_VARIABLE])
            .secret_env(PASSWORD_VARIABLE, options.ucp_password.clone())
            .arg(format!("{}:{}", inspected.image, inspected.version))
            .args(["backup", "--ucp-url", &options.ucp_url, "--ucp-username", &options.ucp_username]);
        command = match &inspected.ca {
            Some(ca) => command.args(["--ucp-ca", ca.pem()]),
            None => command.arg("--ucp-insecure-tls"),
        };
        command = command.args(["--existing-replica-id", &inspected.replica]);
        if options.offline {
            command = command.arg("--offline-backup");
        }
        if options.ignore_scan_data {
            command = command.arg("--ignore-scan-data");
        }
        command
    }
}

impl Product for Dtr {
    fn name(&self) -> &'static str {
        Producer::Dtr.as_str()
    }

    fn inspect(&mut self, context: &BackupContext) -> Result<Inspection, BackupError> {
        self.check_options()?;
        let DtrOptions { docker, trust, curl, .. } = &self.options;
        let ca = UcpCa::load(trust, self.ucp_host(), curl, context)?;
        let last_backup = self.last_backup()?;
        let containers = container_names(docker, "dtr-", ContainerScope::Running, context)?;
        let replica = self.choose_replica(&containers, last_backup.as_ref())?;
        let registry = container_of(&containers, "registry", &replica);
        let registry = registry.map(|name| Container::inspect(docker, name, context)).transpose()?;

        let mut warnings = Vec::new();
        let (image, version) = self.identify(registry.as_ref(), &replica, &mut warnings)?;
        self.check_version(&version, &mut warnings)?;
        warnings.extend(ca.as_ref().and_then(UcpCa::warning));
        if let Some(last) = last_backup.filter(|last| last.fact(recorded::REPLICA) != replica) {
            let last_replica = escaped_short(last.fact(recorded::REPLICA).as_bytes());
            warnings.push(format!(
                "this backup uses replica {replica}, but the previous one ({}) used {last_replica}; DTR \
                 requires the same replica for all backups, so use {last_replica} if it still exists",
                escaped_short(last.archive.as_bytes())
            ));
        }

        let mut facts = vec![
            (recorded::REPLICA, replica.clone()),
            (recorded::VERSION, version.to_string()),
            (recorded::IMAGE, image.clone()),
            (recorded::UCP_URL, self.ucp_address()),
        ];
        facts.extend(ca.as_ref().map(|ca| ("ucp-ca-sha256", ca.fingerprints())));
        // DTR's restore is a new installation, which must be given the ports and the storage again.
        facts.extend(port_facts(docker, &containers, &replica, context)?);
        if let Some(storage) = registry.and_then(|registry| mounted_storage(&registry, &replica)) {
            facts.extend(mount_facts(docker, &storage, context)?);
        }

        let inspection = Inspection {
            name: archive_name(&[self.name(), version.as_str(), &replica], &context.now),
            family: format!("dtr-{replica}"),
            facts,
            warnings,
            ..Inspection::default()
        };
        self.inspected = Some(InspectedReplica { image, version, replica, ca });
        Ok(inspection)
    }

    fn plan(&self) -> Vec<PlannedStep> {
        let Some(inspected) = &self.inspected else {
            return vec![PlannedStep::internal("run `backup` of the installed version of DTR in a container")];
        };

        let mut steps = Vec::new();
        if let Some(path) = inspected.ca.as_ref().and_then(UcpCa::save_path) {
            steps.push(PlannedStep::internal(format!("save UCP's CA certificate to {}", escaped_path(path))));
        }
        steps.push(PlannedStep::command(BACKUP_ACTION, &self.backup_command(inspected)));
        steps
    }

    fn write_archive(&mut self, context: &BackupContext, out: &mut dyn Write) -> Result<ProductReport, BackupError> {
        let inspected = self.inspected.as_ref().ok_or_else(BackupError::not_inspected)?;
        if let Some(ca) = &inspected.ca {
            ca.save()?;
        }

        match context.stream_backup(BACKUP_ACTION, &self.backup_command(inspected), out) {
            Ok(run) => Ok(ProductReport { warnings: logged_errors(&run), ..ProductReport::default() }),
            Err(BackupError::Command(error)) => {
                // If the Docker client was killed, the container that it started may still be running.
                let was_killed = error.run.is_some() && !matches!(error.cause, CommandFailure::Exit(_));
                if was_killed {
                    context.notify(&format!(
                        "a container of {}:{} may still be running; check with `docker container ls`",
                        inspected.image, inspected.version
                    ));
                }
                Err(errors::explain(error))
            }
            Err(error) => Err(error),
        }
    }
}

/// Returns whether `url` is safe as a command-line argument, and does not expose a password.
fn is_valid_ucp_url(url: &str) -> bool {
    let is_word = !url.is_empty() && url.chars().all(|letter| letter.is_ascii_graphic());
    let looks_like_option = url.starts_with('-');
    let exposes_password = url.contains('@') || url.starts_with("http://");
    is_word && !looks_like_option && !exposes_password
}

fn is_valid_username(name: &str) -> bool {
    let looks_like_option = name.starts_with('-');
    !name.is_empty() && !looks_like_option && !name.chars().any(char::is_control)
}
