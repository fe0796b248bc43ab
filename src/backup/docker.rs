//! Queries a Docker engine through the `docker` client. It also validates the image names, versions and secrets that
//! are passed to the client.
//!
//! Queries change nothing. Descriptions of containers can contain secrets, so errors never quote them.
//!
//! UCP (Universal Control Plane, later MKE) is a cluster manager for Docker. DTR (Docker Trusted Registry) is an image
//! registry. Both run in containers, and are backed up by a command in one of their images.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};

use serde::Deserialize;
use veritar_core::{Secret, escaped_short};
use veritar_history::cluster::ProductImage;
use veritar_io::process::Command;

use crate::client::exited_with_error;
use crate::context::BackupContext;
use crate::error::BackupError;

/// The fields that veritar needs from the output of `docker info`.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct EngineInfo {
    /// The name of the engine's host.
    pub(crate) name: String,
    pub(crate) server_version: String,
    pub(crate) docker_root_dir: PathBuf,
    pub(crate) swarm: SwarmInfo,
    security_options: Option<Vec<String>>,
    server_errors: Option<Vec<String>>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct SwarmInfo {
    #[serde(rename = "NodeID")]
    pub(crate) node_id: String,
    pub(crate) node_addr: String,
    pub(crate) local_node_state: NodeState,
    /// Whether the node is a manager.
    pub(crate) control_available: Option<bool>,
    pub(crate) managers: u64,
    cluster: Option<ClusterInfo>,
}

#[derive(Debug, Clone, Deserialize)]
struct ClusterInfo {
    #[serde(rename = "ID", default)]
    id: String,
}

/// The state of an engine in its swarm.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum NodeState {
    Inactive,
    Pending,
    Active,
    Error,
    Locked,
    #[default]
    #[serde(other)]
    Unknown,
}

impl NodeState {
    /// Returns whether the state can still change by itself. This includes `Error`, which a restarted node reports
    /// until it reaches its peers.
    pub(crate) fn is_transient(self) -> bool {
        matches!(self, Self::Pending | Self::Error | Self::Unknown)
    }
}

impl fmt::Display for NodeState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Inactive => "inactive",
            Self::Pending => "pending",
            Self::Active => "active",
            Self::Error => "error",
            Self::Locked => "locked",
            Self::Unknown => "unknown",
        })
    }
}

impl EngineInfo {
    /// Returns the `docker info` command whose output this type parses.
    pub(crate) fn command(docker: &Command) -> Command {
        docker.clone().args(["info", "--format", "{{json .}}"])
    }

    pub(crate) fn query(docker: &Command, context: &BackupContext) -> Result<Self, BackupError> {
        let command = Self::command(docker);
        let info: Self = parse_json(&context.capture("query the engine", &command)?, &command)?;
        if info.is_from_engine() {
            return Ok(info);
        }

        let errors = info.server_errors.unwrap_or_default();
        let reason = if errors.is_empty() { "no reason given".to_owned() } else { errors.join(" | ") };
        Err(BackupError::Refused(format!(
            "`{}` cannot reach the engine: {}; start the engine, or run veritar on its host as a user with access to \
             it",
            command.describe(),
            escaped_short(reason.as_bytes())
        )))
    }

    /// Parses the output of [`Self::command`]. Returns `None` if the engine did not answer.
    pub(crate) fn parse(output: &[u8]) -> Option<Self> {
        serde_json::from_slice(output).ok().filter(Self::is_from_engine)
    }

    /// Returns whether an engine answered. If none is reachable, the client describes only itself, and still exits with
    /// 0.
    fn is_from_engine(&self) -> bool {
        let has_errors = self.server_errors.as_ref().is_some_and(|errors| !errors.is_empty());
        !has_errors && !self.name.is_empty() && !self.server_version.is_empty()
    }

    pub(crate) fn has_selinux(&self) -> bool {
        let mut options = self.security_options.iter().flatten();
        options.any(|option| option.split(',').any(|part| part == "name=selinux" || part == "selinux"))
    }

    pub(crate) fn cluster_id(&self) -> Option<&str> {
        self.swarm.cluster.as_ref().map(|cluster| cluster.id.as_str()).filter(|id| !id.is_empty())
    }
}

/// Selects the containers that [`container_names`] lists.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ContainerScope {
    Running,
    /// Both running and stopped containers.
    All,
}

/// Lists the container names that contain the text `part`.
///
/// A client that is connected to UCP instead of an engine prefixes names with `NODE/`.
pub(crate) fn container_names(
    docker: &Command,
    part: &str,
    scope: ContainerScope,
    context: &BackupContext,
) -> Result<Vec<String>, BackupError> {
    let filter = format!("name={part}");
    let mut command = docker.clone().args(["container", "ls"]);
    if scope == ContainerScope::All {
        command = command.arg("--all");
    }
    let command = command.args(["--filter", &filter, "--format", "{{.Names}}"]);
    let output = context.capture("list containers", &command)?;

    // A container that others link to has several names, separated by commas.
    let output = String::from_utf8_lossy(&output);
    let names = output.lines().flat_map(|line| line.split(',').map(str::trim));
    Ok(names.filter(|name| !name.is_empty()).map(str::to_owned).collect())
}

/// The fields that veritar needs from the output of `docker container inspect`.
#[derive(Clone, Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct Container {
    config: ContainerConfig,
    state: Option<ContainerState>,
    mounts: Option<Vec<ContainerMount>>,
    host_config: Option<HostConfig>,
}

#[derive(Clone, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct HostConfig {
    port_bindings: Option<BTreeMap<String, Option<Vec<PortBinding>>>>,
}

#[derive(Clone, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct PortBinding {
    host_port: String,
}

#[derive(Clone, Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ContainerConfig {
    image: Option<String>,
    labels: Option<BTreeMap<String, String>>,
    env: Option<Vec<String>>,
}

#[derive(Clone, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ContainerState {
    running: Option<bool>,
    health: Option<serde::de::IgnoredAny>,
}

#[derive(Clone, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct ContainerMount {
    /// The name of the volume. It is empty for a bind mount.
    name: String,
    source: PathBuf,
    destination: PathBuf,
}

/// The data that a container has mounted at one path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Mount {
    Volume(String),
    HostPath(PathBuf),
}

impl Container {
    /// Like [`Self::inspect`], but returns `None` if the engine does not describe the container.
    pub(crate) fn find(docker: &Command, name: &str, context: &BackupContext) -> Result<Option<Self>, BackupError> {
        match Self::inspect(docker, name, context) {
            Ok(container) => Ok(Some(container)),
            Err(error) if exited_with_error(&error) => Ok(None),
            Err(error) => Err(error),
        }
    }

    pub(crate) fn inspect(docker: &Command, name: &str, context: &BackupContext) -> Result<Self, BackupError> {
        let command = docker.clone().args(["container", "inspect", name]);
        let output = context.capture(&format!("inspect the container {name}"), &command)?;
        let mut containers: Vec<Self> = parse_json(&output, &command)?;
        match containers.pop() {
            Some(container) if containers.is_empty() => Ok(container),
            _ => Err(BackupError::Refused(format!(
                "`{}` does not describe exactly one container; specify the image and the version as options",
                command.describe()
            ))),
        }
    }

    pub(crate) fn label(&self, name: &str) -> Option<&str> {
        self.config.labels.as_ref()?.get(name).map(String::as_str)
    }

    pub(crate) fn env(&self, name: &str) -> Option<&str> {
        self.config.env.iter().flatten().find_map(|line| line.strip_prefix(name)?.strip_prefix('='))
    }

    /// Returns whether the container is running. If the engine does not report a state, it is assumed to be running.
    pub(crate) fn is_running(&self) -> bool {
        self.state.as_ref().and_then(|state| state.running).unwrap_or(true)
    }

    pub(crate) fn has_health_check(&self) -> bool {
        self.state.as_ref().is_some_and(|state| state.health.is_some())
    }

    pub(crate) fn volumes(&self) -> impl Iterator<Item = &str> {
        self.mounts.iter().flatten().map(|mount| mount.name.as_str()).filter(|name| !name.is_empty())
    }

    pub(crate) fn mount_at(&self, destination: &Path) -> Option<Mount> {
        let mount = self.mounts.iter().flatten().find(|mount| mount.destination == destination)?;
        Some(if mount.name.is_empty() {
            Mount::HostPath(mount.source.clone())
        } else {
            Mount::Volume(mount.name.clone())
        })
    }

    /// Returns the port of the host that leads to this TCP port of the container.
    pub(crate) fn published_port(&self, port: u16) -> Option<u16> {
        let bindings = self.host_config.as_ref()?.port_bindings.as_ref()?.get(&format!("{port}/tcp"))?;
        bindings.iter().flatten().find_map(|binding| binding.host_port.parse().ok())
    }

    pub(crate) fn image(&self) -> Option<&str> {
        self.config.image.as_deref()
    }

    pub(crate) fn image_tag(&self) -> Option<&str> {
        split_image(self.config.image.as_deref()?).1
    }

    /// Returns the image called `name` in the same registry and organisation as this container's image. Returns `None`
    /// if the container's image is known only by its digest. For example, the sibling `ucp` of
    /// `mirantis/ucp-proxy:3.4.5` is `mirantis/ucp`.
    pub(crate) fn sibling_image(&self, name: &str) -> Option<String> {
        let (repository, _tag) = split_image(self.config.image.as_deref()?);
        let (organisation, _name) = repository.rsplit_once('/')?;
        Some(format!("{organisation}/{name}"))
    }
}

/// Splits an image reference into its repository and its tag. A digest is dropped.
pub(crate) fn split_image(image: &str) -> (&str, Option<&str>) {
    let image = image.split_once('@').map_or(image, |(image, _)| image);
    match image.rsplit_once(':') {
        // If a slash follows the colon, the colon introduces the port of a registry and not a tag.
        Some((repository, tag)) if !tag.contains('/') => (repository, Some(tag)),
        _ => (image, None),
    }
}

/// Checks that `image` is an image name without tag and digest.
pub(crate) fn validate_image(image: &str) -> Result<(), BackupError> {
    if ProductImage::is_repository(image) {
        return Ok(());
    }
    Err(BackupError::Usage(format!(
        "invalid image name {}; give it without a tag or digest, such as registry.example/docker/ucp, \
         and give the version separately",
        escaped_short(image.as_bytes())
    )))
}

/// Checks that a secret can be passed to a container in an environment variable.
pub(crate) fn validate_env_secret(what: &str, secret: &Secret) -> Result<(), BackupError> {
    let bytes = secret.reveal();
    if !bytes.is_empty() && !bytes.iter().any(|byte| matches!(byte, 0 | b'\n' | b'\r')) {
        return Ok(());
    }
    Err(BackupError::Usage(format!(
        "{what} is empty, or contains a line break or a NUL byte; check the file it comes \
                                    from"
    )))
}

/// A version of UCP or DTR, which consists of three numbers and an optional suffix.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Version {
    text: String,
    /// The major, minor and patch number.
    numbers: (u32, u32, u32),
}

impl Version {
    /// Parses a version such as `3.4.5` or `v3.10.2-beta4`. It accepts only text that is safe in an image tag and in a
    /// file name.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        const MAX_BYTES: usize = 40;

        let text = text.trim();
        let text = text.strip_prefix('v').unwrap_or(text);
        let suffix_start = text.find(|letter: char| !letter.is_ascii_digit() && letter != '.').unwrap_or(text.len());
        let (numbers, suffix) = text.split_at(suffix_start);

        let mut numbers = numbers.split('.');
        let major = numbers.next()?.parse().ok()?;
        let minor = numbers.next()?.parse().ok()?;
        let patch = numbers.next()?.parse().ok()?;

        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
        let is_valid_suffix = suffix.bytes().all(is_allowed) && (suffix.is_empty() || suffix.starts_with('-'));
        if text.len() > MAX_BYTES || !is_valid_suffix {
            return None;
        }
        Some(Self { text: text.to_owned(), numbers: (major, minor, patch) })
    }

    /// Parses a version given as an option.
    pub(crate) fn from_option(text: Option<&str>) -> Result<Option<Self>, BackupError> {
        let Some(text) = text else { return Ok(None) };
        let Some(version) = Self::parse(text) else {
            let text = escaped_short(text.as_bytes());
            return Err(BackupError::Usage(format!("invalid version {text}; give three numbers, such as 3.4.5")));
        };
        Ok(Some(version))
    }

    /// Chooses the version of the backup command. The version that the user gave takes precedence over that of the
    /// running product.
    pub(crate) fn choose(
        product: &str,
        given: Option<Self>,
        running: Option<Self>,
        warnings: &mut Vec<String>,
    ) -> Option<Self> {
        if let (Some(given), Some(running)) = (&given, &running)
            && given != running
        {
            warnings.push(format!(
                "{product} {running} is running, but the backup uses the requested version {given}; only a \
                 backup made with the running version can be restored"
            ));
        }
        given.or(running)
    }

    pub(crate) fn as_str(&self) -> &str {
        &self.text
    }

    pub(crate) fn is_at_least(&self, minimum: (u32, u32, u32)) -> bool {
        self.numbers >= minimum
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// Parses the client's JSON output. Errors give only the position, because the text can contain secrets.
pub(crate) fn parse_json<T: for<'de> Deserialize<'de>>(output: &[u8], command: &Command) -> Result<T, BackupError> {
    serde_json::from_slice(output).map_err(|error| {
        BackupError::Refused(format!(
            "unexpected output from `{}` at line {}, column {}; check that this program is the Docker client",
            command.describe(),
            error.line(),
            error.column()
        ))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn container(json: &str) -> Container {
        serde_json::from_str(json).unwrap()
    }

    #[test]
    fn image_references_are_split_and_validated() {
        for (image, parts) in [
            ("docker/ucp-agent:3.2.4", ("docker/ucp-agent", Some("3.2.4"))),
            ("r.example:5000/docker/ucp", ("r.example:5000/docker/ucp", None)),
            ("r.example:5000/a/b:1@sha256:00", ("r.example:5000/a/b", Some("1"))),
        ] {
            assert_eq!(split_image(image), parts);
        }
        let sibling = |image: &str| container(&format!(r#"{{"Config":{{"Image":"{image}"}}}}"#)).sibling_image("ucp");
        assert_eq!(sibling("r.example:5000/mirantis/ucp-proxy:3.4.5").unwrap(), "r.example:5000/mirantis/ucp");
        assert_eq!(sibling("sha256:0123"), None);
        for bad in ["", "-v", "a b", "a:1", "a@sha256:00", "$(id)", "--privileged"] {
            validate_image(bad).unwrap_err();
        }
        validate_image("r.example:5000/mirantis/ucp").unwrap();
    }

    #[test]
    fn versions_are_three_numbers_and_safe_in_file_names() {
        let version = Version::parse("3.10.2-beta4\n").unwrap();
        assert!(version.is_at_least((3, 2, 0)) && version.is_at_least((3, 10, 2)) && !version.is_at_least((3, 10, 3)));
        assert_eq!(version.as_str(), "3.10.2-beta4");
        for bad in ["", "latest", "3", "3.2", "3.2.1/../x", "3.2.1 --privileged", "3..1", "3.2.1x", "-3.2.1"] {
            assert_eq!(Version::parse(bad), None, "{bad}");
        }
    }

    #[test]
    fn containers_without_environment_or_mounts_are_accepted() {
        let full = container(r#"{"Config":{"Env":["PATH=/bin","DTR_VERSION=2.9.4"]},"Mounts":[{},{"Name":"v"}]}"#);
        assert_eq!((full.env("DTR_VERSION"), full.env("DTR")), (Some("2.9.4"), None));
        assert!(full.volumes().eq(["v"]));
        let empty = container(r#"{"Config":{"Env":null},"Mounts":null}"#);
        assert_eq!((empty.env("DTR_VERSION"), empty.volumes().count()), (None, 0));
    }
}
