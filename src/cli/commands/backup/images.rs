//! Defines the options of `veritar backup images`, which backs up the image storage of a registry.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use clap::Args as ClapArgs;
use veritar_backup::{Command, ImageSource, Images, ImagesOptions, Product};

use super::args::CommonArgs;
use super::kubernetes::ClusterArgs;

/// Without options, the images are those of the DTR replica on this node.
#[derive(Debug, ClapArgs)]
pub(super) struct ImagesArgs {
    /// Docker volume with the images [default: that of the replica]
    #[arg(long, value_name = "NAME")]
    volume: Option<String>,
    /// ID of the DTR replica, 12 hexadecimal digits [default: the one on this node]
    #[arg(long, value_name = "ID")]
    replica: Option<String>,
    /// Directory that contains docker/registry/v2; with --volume, the archive is restored to that volume
    #[arg(long, value_name = "DIRECTORY", conflicts_with = "replica")]
    directory: Option<PathBuf>,
    /// PersistentVolumeClaim of the images of MSR 3; this machine must have access to its volume
    #[arg(long, value_name = "NAME", conflicts_with_all = ["volume", "replica", "directory"])]
    claim: Option<String>,
    /// Address of the engine, as for `docker -H` [default: that of the Docker client]
    #[arg(long, value_name = "URL")]
    host: Option<OsString>,
    /// Docker client
    #[arg(long, value_name = "PROGRAM", default_value = "docker")]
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
