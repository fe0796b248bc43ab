//! Queries a Kubernetes cluster through `kubectl`, to look up deployments and to find where a volume stores its data.
//!
//! Queries change nothing. Names are validated, so that `kubectl` cannot mistake them for options.

use std::path::{Path, PathBuf};

use veritar_core::{escaped, escaped_path, escaped_short};
use veritar_io::Mount;
use veritar_io::process::Command;

use crate::client::{exited_with_error, lines, unexpected_output, with_hint};
use crate::context::BackupContext;
use crate::error::BackupError;
use crate::naming::hostname;

/// How to connect to a cluster.
#[derive(Debug, Clone)]
pub struct KubernetesCluster {
    /// The `kubectl` program with options that every call needs.
    pub kubectl: Command,
    /// The kubeconfig context. The default is the current context.
    pub context: Option<String>,
    /// The namespace. The default is the namespace of the context.
    pub namespace: Option<String>,
}

impl Default for KubernetesCluster {
    fn default() -> Self {
        Self { kubectl: Command::new("kubectl"), context: None, namespace: None }
    }
}

/// A Kubernetes PersistentVolume.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Volume {
    /// The name of the PersistentVolume object.
    pub name: String,
    /// The nodes that can mount the volume. The list is empty if all nodes can.
    pub nodes: Vec<String>,
    /// The place where the volume stores its data.
    pub source: VolumeSource,
}

/// Where a PersistentVolume stores its data.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum VolumeSource {
    /// A directory on a node, from a volume of type `hostPath` or `local`.
    Directory(PathBuf),
    /// An NFS export.
    Nfs {
        /// The host name or address of the server.
        server: String,
        /// The path on the server.
        path: String,
    },
    /// Storage that is managed by a plug-in (a CSI driver) with this name. It has no path.
    Csi(String),
    /// Any other kind.
    Other,
}

/// A JSONPath template that prints one field per line. `kubectl` prints an empty line for a field that the volume does
/// not have.
const VOLUME_FIELDS: &str = r#"{.spec.hostPath.path}{"\n"}{.spec.local.path}{"\n"}{.spec.nfs.server}{"\n"}{.spec.nfs.path}{"\n"}{.spec.csi.driver}{"\n"}{.spec.nodeAffinity.required.nodeSelectorTerms[*].matchExpressions[*].values[*]}{"\n"}"#;

impl KubernetesCluster {
    /// Returns `kubectl` with the options for this cluster.
    pub(crate) fn command(&self) -> Command {
        self.add_options(self.kubectl.clone())
    }

    /// Adds the options that select this cluster. `command` can be `kubectl` or `veritar`, because both use the same
    /// option names.
    pub(crate) fn add_options(&self, mut command: Command) -> Command {
        for (option, value) in [("--context", &self.context), ("--namespace", &self.namespace)] {
            if let Some(value) = value {
                command = command.arg(option).arg(value);
            }
        }
        command
    }

    /// Returns a `kubectl get` command that formats its output with a JSONPath template.
    pub(crate) fn get(&self, kind: &str, name: &str, template: &str) -> Command {
        self.command().args(["get", kind, name, "-o"]).arg(format!("jsonpath={template}"))
    }

    /// Returns the kubeconfig context in use, or `None` if there is none, as is the case inside a cluster.
    ///
    /// # Errors
    /// Fails if `kubectl` is missing, or veritar was asked to stop.
    pub(crate) fn current_context(&self, context: &BackupContext) -> Result<Option<String>, BackupError> {
        if let Some(name) = &self.context {
            return Ok(Some(escaped_short(name.as_bytes())));
        }
        let command = self.kubectl.clone().args(["config", "current-context"]);
        match context.capture("look up the current context", &command) {
            Ok(output) => Ok(Some(escaped_short(output.trim_ascii())).filter(|name| !name.is_empty())),
            Err(error) if exited_with_error(&error) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Finds the volume of a PersistentVolumeClaim.
    ///
    /// # Errors
    /// Fails if a query fails, or the claim has no volume.
    pub fn volume(&self, claim: &str, context: &BackupContext) -> Result<Volume, BackupError> {
        validate_name(claim, "PersistentVolumeClaim")?;
        let command = self.get("persistentvolumeclaim", claim, r#"{.spec.volumeName}{"\n"}{.status.phase}{"\n"}"#);
        let output = context.capture("look up the volume of the claim", &command).map_err(|error| {
            with_hint(
                error,
                "`kubectl get persistentvolumeclaim --all-namespaces` lists the claims; set --claim and \
                              --namespace",
            )
        })?;
        let fields = lines(&output);
        let [volume, phase, ..] = fields.as_slice() else { return Err(unexpected_output(&command)) };
        if volume.is_empty() {
            return Err(BackupError::Refused(format!(
                "PersistentVolumeClaim {claim} has no volume, its status is {}; see `kubectl describe \
                 persistentvolumeclaim {claim}`",
                escaped(phase.as_bytes())
            )));
        }

        validate_name(volume, "PersistentVolume")?;
        let command = self.get("persistentvolume", volume, VOLUME_FIELDS);
        let output = context.capture("look up where the volume is stored", &command).map_err(|error| {
            with_hint(
                error,
                "reading volumes requires cluster-wide permissions; ask an administrator for the path and set \
                 --directory",
            )
        })?;
        Volume::parse(volume, &output).ok_or_else(|| unexpected_output(&command))
    }
}

impl Volume {
    /// Parses the output for [`VOLUME_FIELDS`].
    fn parse(name: &str, output: &[u8]) -> Option<Self> {
        let fields = lines(output);
        let [host_path, local_path, nfs_server, nfs_path, csi_driver, nodes, ..] = fields.as_slice() else {
            return None;
        };
        let source = if !host_path.is_empty() {
            VolumeSource::Directory(host_path.into())
        } else if !local_path.is_empty() {
            VolumeSource::Directory(local_path.into())
        } else if !nfs_server.is_empty() {
            VolumeSource::Nfs { server: nfs_server.clone(), path: nfs_path.clone() }
        } else if !csi_driver.is_empty() {
            VolumeSource::Csi(csi_driver.clone())
        } else {
            VolumeSource::Other
        };
        let nodes = nodes.split_ascii_whitespace().map(str::to_owned).collect();
        Some(Self { name: name.to_owned(), nodes, source })
    }

    /// Returns the path of the volume's data on this machine.
    ///
    /// # Errors
    /// Fails if this machine cannot read the volume. The message says why and what to do.
    pub fn local_directory(&self) -> Result<PathBuf, String> {
        self.find_directory(&Mount::all().unwrap_or_default())
    }

    fn find_directory(&self, mounts: &[Mount]) -> Result<PathBuf, String> {
        let volume = escaped(self.name.as_bytes());
        match &self.source {
            VolumeSource::Directory(path) if path.is_dir() => Ok(path.clone()),
            VolumeSource::Directory(path) => {
                if let Err(error) = path.metadata()
                    && !matches!(error.kind(), std::io::ErrorKind::NotFound | std::io::ErrorKind::NotADirectory)
                {
                    return Err(format!(
                        "failed to open volume {volume} at {}: {error}; check its permissions and its disk",
                        escaped_path(path)
                    ));
                }
                let nodes = match self.nodes.as_slice() {
                    [] => "a node".to_owned(),
                    nodes => escaped_short(nodes.join(", ").as_bytes()),
                };
                Err(format!(
                    "volume {volume} is the directory {} on {nodes}, which does not exist on this machine ({}); run \
                     veritar on that node, or mount the directory here and set --directory",
                    escaped_path(path),
                    hostname()
                ))
            }
            VolumeSource::Nfs { server, path } => find_nfs_mount(mounts, server, path).ok_or_else(|| {
                let export = escaped_short(format!("{server}:{path}").as_bytes());
                format!(
                    "volume {volume} is the NFS export {export}, which is not mounted here; mount it (`mount -t nfs -o \
                     ro {export} /mnt`) and set --directory"
                )
            }),
            VolumeSource::Csi(driver) => Err(format!(
                "volume {volume} belongs to the CSI driver {}, which has no path; create a snapshot with the driver's \
                 own tools, or set --directory on a node that has the volume mounted",
                escaped_short(driver.as_bytes())
            )),
            VolumeSource::Other => Err(format!(
                "volume {volume} is neither a directory nor an NFS export; see `kubectl describe persistentvolume \
                 {volume}` and back it up with its own tools"
            )),
        }
    }
}

/// Returns the local path of the directory `path` on the NFS server `server`. If several mounts contain that directory,
/// the most specific one is used.
fn find_nfs_mount(mounts: &[Mount], server: &str, path: &str) -> Option<PathBuf> {
    let locate = |mount: &Mount| {
        let export = mount.source.to_str()?.strip_prefix(server)?.strip_prefix(':')?;
        let remote_directory = Path::new("/").join(export).join(mount.root.strip_prefix("/").ok()?);
        let rest = Path::new(path).strip_prefix(remote_directory).ok()?;
        Some((rest.components().count(), mount.mount_point.components().chain(rest.components()).collect()))
    };
    let located = mounts.iter().filter(|mount| mount.file_system.starts_with("nfs")).filter_map(locate);
    located.min_by_key(|(depth, _)| *depth).map(|(_, local_path)| local_path)
}

/// Checks the name of a Kubernetes object. It must consist of lower-case letters, digits, dashes and dots, and begin
/// with a letter or digit.
pub(crate) fn validate_name(name: &str, kind: &str) -> Result<(), BackupError> {
    /// Kubernetes uses the limit for DNS names.
    const MAX_NAME_BYTES: usize = 253;

    let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || matches!(byte, b'-' | b'.');
    let is_well_formed = name.bytes().all(is_allowed) && name.starts_with(|first: char| first.is_ascii_alphanumeric());
    if is_well_formed && name.len() <= MAX_NAME_BYTES {
        return Ok(());
    }
    Err(BackupError::Usage(format!(
        "invalid name \"{}\" for a {kind}; use lower-case letters, digits, dashes and dots",
        escaped_short(name.as_bytes())
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn volume(fields: &[&str]) -> Volume {
        Volume::parse("pv", format!("{}\n", fields.join("\n")).as_bytes()).unwrap()
    }

    #[test]
    fn the_fields_of_a_volume_give_its_source() {
        for (fields, nodes, source) in [
            (["/data", "", "", "", "", ""], 0, VolumeSource::Directory("/data".into())),
            (["", "/disk", "", "", "", "node-1 node-2"], 2, VolumeSource::Directory("/disk".into())),
            (
                ["", "", "10.0.0.1", "/export", "", ""],
                0,
                VolumeSource::Nfs { server: "10.0.0.1".into(), path: "/export".into() },
            ),
            (["", "", "", "", "ebs.csi.aws.com", ""], 0, VolumeSource::Csi("ebs.csi.aws.com".into())),
            (["", "", "", "", "", ""], 0, VolumeSource::Other),
        ] {
            let volume = volume(&fields);
            assert_eq!((volume.nodes.len(), volume.source), (nodes, source));
        }
        assert_eq!(Volume::parse("pv", b""), None);
    }

    #[test]
    fn an_nfs_export_is_found_in_mountinfo() {
        let mountinfo = b"23 28 0:21 / /proc rw,nosuid - proc proc rw\n\
            60 28 0:50 / /mnt/all rw,relatime shared:7 - nfs4 nas:/export rw,vers=4.2\n\
            61 28 0:51 / /mnt/with\\040blank rw - nfs nas:/export/msr rw\n\
            62 28 0:50 /other /srv/other rw - nfs4 nas:/export rw\n\
            63 28 8:1 / /mnt/fake rw - ext4 nas:/export/msr/deep rw\n";
        for (server, path, expected) in [
            ("nas", "/export/msr", Some("/mnt/with blank")),
            ("nas", "/export/msr/registry", Some("/mnt/with blank/registry")),
            ("nas", "/export/msr2", Some("/mnt/all/msr2")),
            ("nas", "/export", Some("/mnt/all")),
            ("nas", "/export/other/x", Some("/srv/other/x")),
            ("nas", "/elsewhere", None),
            ("na", "/export", None),
            ("nas2", "/export", None),
        ] {
            let actual = find_nfs_mount(&Mount::in_table(mountinfo), server, path);
            assert_eq!(actual.as_deref(), expected.map(Path::new), "{server}:{path}");
        }
    }

    #[test]
    fn an_unreachable_volume_is_explained() {
        for (fields, expected) in [
            (["/veritar/nowhere", "", "", "", "", "node-7"], "node-7"),
            (["", "", "nas", "/export", "", ""], "mount -t nfs -o ro nas:/export"),
            (["", "", "", "", "rbd.csi.ceph.com", ""], "rbd.csi.ceph.com"),
            (["", "", "", "", "", ""], "kubectl describe persistentvolume pv"),
        ] {
            let message = volume(&fields).find_directory(&[]).unwrap_err();
            assert!(message.contains(expected), "{message}");
        }
        assert_eq!(volume(&["/", "", "", "", "", ""]).find_directory(&[]), Ok("/".into()));
    }

    #[test]
    fn names_that_look_like_options_are_rejected() {
        for name in ["", "-n", "--all", "a b", "a/b", "A", "ä", "a\n"] {
            assert!(validate_name(name, "claim").is_err(), "{name:?}");
        }
        for name in ["msr", "my-msr.2", "0"] {
            assert!(validate_name(name, "claim").is_ok(), "{name:?}");
        }
    }

    #[test]
    fn an_unreadable_directory_is_not_called_missing() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("loop");
        std::os::unix::fs::symlink("loop", &path).unwrap();
        let message = volume(&[path.to_str().unwrap(), "", "", "", "", ""]).find_directory(&[]).unwrap_err();
        assert!(message.contains("failed to open volume"), "{message}");
    }
}
