//! Defines the options of `veritar backup images`, which backs up the image storage of a registry.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use clap::Args as ClapArgs;
use veritar_backup::{Command, ImageSource, Images, ImagesOptions, Product};

use super::args::CommonArgs;
use super::kubernetes::ClusterArgs;

const EXAMPLES: &str = r"Examples:
  # Back up the images of the DTR replica on this node
  veritar backup images --to /backups --passphrase-file pass

  # Back up the storage directory of a registry
  veritar backup images --directory /srv/registry \
    --to /backups --passphrase-file pass";

/// Without options, the images are those of the DTR replica on this node.
#[derive(Debug, ClapArgs)]
#[command(after_help = EXAMPLES)]
pub(super) struct ImagesArgs {
    /// Docker volume that contains the images
    ///
    /// The default is the volume or directory that DTR, or MSR 3 on Swarm, has mounted as its storage.
    #[arg(long, value_name = "NAME")]
    volume: Option<String>,
    /// ID of the DTR replica (12 hexadecimal digits)
    ///
    /// The default is the replica on this node.
    #[arg(long, value_name = "ID")]
    #[arg(hide_short_help = true)]
    replica: Option<String>,
    /// Directory that contains docker/registry/v2
    ///
    /// veritar reads the images from this directory. To restore them into a Docker volume later, also give --volume
    /// NAME. The paths in the archive then begin with NAME/_data, as in a backup of that volume.
    #[arg(long, value_name = "DIRECTORY", conflicts_with = "replica")]
    directory: Option<PathBuf>,
    /// PersistentVolumeClaim with the images of MSR 3
    ///
    /// The volume that belongs to the claim must be accessible from this machine.
    #[arg(long, value_name = "NAME", conflicts_with_all = ["volume", "replica", "directory"])]
    claim: Option<String>,
    /// Address of the Docker engine, as for `docker -H`
    ///
    /// By default, the Docker client uses its own settings, such as DOCKER_HOST.
    #[arg(long, value_name = "URL")]
    #[arg(hide_short_help = true)]
    host: Option<OsString>,
    /// Docker client program
    #[arg(long, value_name = "PROGRAM", default_value = "docker")]
    #[arg(hide_short_help = true)]
    docker: OsString,
    #[command(flatten)]
    cluster: ClusterArgs,
    #[command(flatten)]
    pub(super) common: CommonArgs,
}

impl ImagesArgs {
    pub(super) fn product(&self) -> Box<dyn Product> {
        let volume = self.volume.clone();
        let source = match (&self.claim, &self.directory) {
            (Some(claim), _) => ImageSource::Claim { cluster: self.cluster.to_cluster(), claim: claim.clone() },
            (None, Some(path)) => ImageSource::Directory { path: path.clone(), volume },
            (None, None) => {
                let mut docker = Command::new(&self.docker);
                if let Some(host) = &self.host {
                    docker = docker.arg("-H").arg(host);
                }
                ImageSource::Volume { docker, volume, replica: self.replica.clone() }
            }
        };
        Box::new(Images::new(ImagesOptions { source, target: self.common.to.directory().map(Path::to_owned) }))
    }
}
