//! Backs up the metadata of MSR 3 (Mirantis Secure Registry) by running its own backup command in its API server.
//!
//! ```text
//! kubectl exec -i deployment/NAME-api --  ─┬─►  msr backup [--ignore-scan-data] -  ──►  archive
//! docker exec -i NAME_msr-api-server.…    ─┘
//! ```
//! `kubectl` can exit with 0 after losing its connection, so only the verifier detects a truncated archive. The image
//! content is not part of the metadata; the receipt says where it is stored.

pub(crate) mod swarm;

use std::io::Write;

use veritar_core::known::{Producer, recorded};
use veritar_core::{base_name_str, escaped_path, escaped_short};
use veritar_history::cluster::Orchestrator;
use veritar_io::process::Command;

use crate::client::{lines, unexpected_output, with_hint};
use crate::context::BackupContext;
use crate::docker::{Container, split_image};
use crate::error::BackupError;
use crate::kubernetes::{KubernetesCluster, validate_name};
use crate::naming::{archive_name, hostname};
use crate::product::{Inspection, PlannedStep, Product, ProductReport};
use swarm::{API_SERVICE, Task};

/// Options for a backup of MSR 3.
#[derive(Debug, Clone)]
pub struct MsrOptions {
    /// Where to look for MSR. With `None`, Swarm is tried if MSR is not found in Kubernetes.
    pub orchestrator: Option<Orchestrator>,
    /// The `docker` client for a node of the Swarm that MSR runs on.
    pub docker: Command,
    /// The Kubernetes cluster that MSR runs in.
    pub cluster: KubernetesCluster,
    /// The name of the installation. Its API server is the deployment `NAME-api`, or a service of the stack `NAME`.
    pub name: String,
    /// Whether to leave out the results of vulnerability scans.
    pub ignore_scan_data: bool,
    /// The PersistentVolumeClaim that holds the images. It is looked up only for the receipt. The default is the name
    /// of the installation.
    pub claim: Option<String>,
}

impl Default for MsrOptions {
    fn default() -> Self {
        Self {
            orchestrator: Some(Orchestrator::Kubernetes),
            docker: Command::new("docker"),
            cluster: KubernetesCluster::default(),
            name: "msr".to_owned(),
            ignore_scan_data: false,
            claim: None,
        }
    }
}

/// Backs up the metadata of MSR 3.
#[derive(Debug)]
pub struct Msr {
    options: MsrOptions,
    /// The container of the API server, if MSR was found on Swarm.
    container: Option<String>,
}

/// A JSONPath template that prints the namespace and then the image of each container, one per line.
const DEPLOYMENT_FIELDS: &str =
    r#"{.metadata.namespace}{"\n"}{range .spec.template.spec.containers[*]}{.image}{"\n"}{end}"#;

const BACKUP_ACTION: &str = "back up the metadata of MSR";

impl Msr {
    /// Creates the backup with these options.
    pub fn new(options: MsrOptions) -> Self {
        Self { options, container: None }
    }

    fn deployment(&self) -> String {
        format!("{}-api", self.options.name)
    }

    fn backup_command(&self) -> Command {
        let MsrOptions { orchestrator, docker, cluster, name, .. } = &self.options;
        let exec = match (&self.container, orchestrator) {
            (Some(container), _) => docker.clone().args(["exec", "-i", container]),
            (None, Some(Orchestrator::Swarm)) => docker.clone().args(["exec", "-i", &format!("{name}_{API_SERVICE}")]),
            (None, _) => cluster.command().args(["exec", "-i", &format!("deployment/{}", self.deployment()), "--"]),
        };
        let mut command = exec.with_watchdog().args(["msr", "backup"]);
        if self.options.ignore_scan_data {
            command = command.arg("--ignore-scan-data");
        }
        command.arg("-")
    }

    fn inspect_kubernetes(&self, context: &BackupContext) -> Result<Inspection, BackupError> {
        let MsrOptions { cluster, name: installation, .. } = &self.options;
        validate_name(installation, "MSR installation")?;
        let kube_context = cluster.current_context(context)?;

        let command = cluster.get("deployment", &self.deployment(), DEPLOYMENT_FIELDS);
        let output = context.capture("look up the version of MSR", &command).map_err(|error| {
            with_hint(
                error,
                "`kubectl get deployments --all-namespaces` lists the deployments; set --installation (its API is \
                 NAME-api), --namespace and --context, or --orchestrator swarm",
            )
        })?;

        let fields = lines(&output);
        let [namespace, images @ ..] = fields.as_slice() else { return Err(unexpected_output(&command)) };
        let image = api_image(images).ok_or_else(|| unexpected_output(&command))?;
        let version = image_version(image);
        let image = escaped_short(image.as_bytes());
        if image.contains("harbor") || version.starts_with("4.") {
            return Err(BackupError::Refused(format!(
                "{} runs {image}, but MSR 4 is Harbor and has no `msr backup`; back it up with Velero, as its manual \
                 describes",
                self.deployment()
            )));
        }

        let namespace = escaped_short(namespace.as_bytes());
        let mut inspection = Inspection {
            name: archive_name(&["msr", version, installation], &context.now),
            family: ["msr", kube_context.as_deref().unwrap_or_default(), &namespace, installation].join("/"),
            facts: vec![
                (recorded::IMAGE, image),
                (recorded::INSTALLATION, installation.clone()),
                (recorded::NAMESPACE, namespace),
            ],
            is_shared: true,
            ..Inspection::default()
        };
        inspection.facts.extend(kube_context.map(|name| (recorded::CONTEXT, name)));
        add_version(&mut inspection, version);
        inspection.facts.push(("images", self.describe_images(context)?));
        Ok(inspection)
    }

    fn api_task(&self, context: &BackupContext) -> Result<Task, BackupError> {
        let MsrOptions { docker, name, .. } = &self.options;
        let tasks = Task::list(docker, API_SERVICE, context)?;
        tasks.into_iter().find(|task| task.stack == *name).ok_or_else(|| {
            BackupError::Refused(format!(
                "no container of the service {}_{API_SERVICE} is running on this engine; run veritar on a node of MSR, \
                 or give the name of its stack with --installation",
                escaped_short(name.as_bytes())
            ))
        })
    }

    fn inspect_swarm(&mut self, task: Task, context: &BackupContext) -> Result<Inspection, BackupError> {
        let api = Container::inspect(&self.options.docker, &task.container, context)?;
        let image = api.image().unwrap_or_default();
        let version = image_version(image);
        let mut inspection = Inspection {
            name: archive_name(&["msr", version, &task.stack], &context.now),
            // A worker does not know the identifier of its Swarm, so the host tells installations apart.
            family: ["msr", &hostname(), &task.stack].join("/"),
            facts: vec![
                (recorded::IMAGE, escaped_short(image.as_bytes())),
                (recorded::STACK, task.stack),
                ("images", "not included; back them up with `veritar backup images` on this node".to_owned()),
            ],
            ..Inspection::default()
        };
        add_version(&mut inspection, version);
        self.container = Some(task.container);
        Ok(inspection)
    }

    /// Describes where the images are stored and how to back them up.
    fn describe_images(&self, context: &BackupContext) -> Result<String, BackupError> {
        let claim = self.options.claim.as_ref().unwrap_or(&self.options.name);
        let directory = match self.options.cluster.volume(claim, context) {
            Ok(volume) => volume.local_directory(),
            Err(error) if error.is_stopped() => return Err(error),
            Err(error) => Err(error.to_string()),
        };
        Ok(match directory {
            Ok(path) => {
                let command = Command::new("veritar").args(["backup", "images", "--claim", claim]);
                let command = self.options.cluster.add_options(command).describe();
                format!(
                    "not included; they are stored in {} on this machine, so back them up with `{command}`",
                    escaped_path(&path)
                )
            }
            Err(reason) => format!("not included, back them up separately: {reason}"),
        })
    }
}

impl Product for Msr {
    fn name(&self) -> &'static str {
        Producer::Msr.as_str()
    }

    fn inspect(&mut self, context: &BackupContext) -> Result<Inspection, BackupError> {
        match self.options.orchestrator {
            Some(Orchestrator::Kubernetes) => self.inspect_kubernetes(context),
            Some(Orchestrator::Swarm) => self.inspect_swarm(self.api_task(context)?, context),
            None => self.inspect_kubernetes(context).or_else(|kubernetes_error| match self.api_task(context) {
                Ok(task) => self.inspect_swarm(task, context),
                Err(_) => Err(kubernetes_error),
            }),
        }
    }

    fn plan(&self) -> Vec<PlannedStep> {
        vec![PlannedStep::command(BACKUP_ACTION, &self.backup_command())]
    }

    fn write_archive(&mut self, context: &BackupContext, out: &mut dyn Write) -> Result<ProductReport, BackupError> {
        context.stream_backup(BACKUP_ACTION, &self.backup_command(), out)?;
        Ok(ProductReport::default())
    }
}

fn add_version(inspection: &mut Inspection, version: &str) {
    if version.is_empty() {
        inspection.warnings.push(
            "the image has no version tag, so the version of MSR is unknown; write it down, because only the same \
             major.minor version can restore this backup"
                .to_owned(),
        );
    } else {
        inspection.facts.push((recorded::VERSION, version.to_owned()));
    }
}

/// Picks the image of the API container from the images of its pod, which can also have sidecar containers. The first
/// image with `api` in its name is chosen, or else the first image of all.
fn api_image(images: &[String]) -> Option<&String> {
    let mut images = images.iter().filter(|image| !image.is_empty());
    let is_api = |image: &&String| base_name_str(image).contains("api");
    images.clone().find(is_api).or_else(|| images.next())
}

/// Returns the tag of an image if it is a version, and otherwise an empty string.
fn image_version(image: &str) -> &str {
    let tag = split_image(image).1.unwrap_or_default();
    let version = tag.strip_prefix('v').unwrap_or(tag);
    let is_allowed = version.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-+_".contains(&byte));
    if version.starts_with(|first: char| first.is_ascii_digit()) && is_allowed { version } else { "" }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_version_is_the_tag_of_the_image() {
        for (image, expected) in [
            ("registry.mirantis.com/msr/msr-api:3.1.5", "3.1.5"),
            ("localhost:5000/msr-api:v3.0.1", "3.0.1"),
            ("localhost:5000/msr-api", ""),
            ("msr-api:3.1.5@sha256:00ff", "3.1.5"),
            ("msr-api@sha256:00ff", ""),
            ("msr-api:latest", ""),
            ("msr-api:3.1 x", ""),
        ] {
            assert_eq!(image_version(image), expected, "{image}");
        }
    }

    #[test]
    fn sidecar_containers_are_ignored() {
        let images = ["istio/proxyv2:1.20.0", "msr/msr-api:3.1.5", ""].map(str::to_owned);
        assert_eq!(api_image(&images), Some(&images[1]));
        assert_eq!(api_image(&images[..1]), Some(&images[0]));
        assert_eq!(api_image(&images[2..]), None);
    }
}
