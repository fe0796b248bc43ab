//! Backs up the images of a registry by packing its storage directory into a tar.
//!
//! ```text
//! Docker volume ─────────┐
//! PersistentVolumeClaim ─┼──► local directory ──► layout check ──► pack ──► archive
//! directory ─────────────┘
//! ```
//! The vendor's manual extracts the archive of a Docker volume into `/var/lib/docker/volumes`, so its members begin
//! with the name of the volume. Members of any other directory begin with `./`. The receipt says where to extract the
//! archive.
//!
//! A registry stores all data in *blobs*. An image consists of layer blobs, and of a *manifest* blob that lists them.
//! Small *link* files assign the blobs to repositories and tags.
//!
//! The registry can accept pushes during the backup, and the archive must not get a link without its blob. A push
//! writes the blobs first, then the links to the layers and the manifest, and the tag last. veritar reads them in the
//! opposite order. When it reads a link, the blob therefore exists already, and is packed later. Packing in reverse
//! name order achieves this: `repositories` comes before `blobs`, `tags` before `revisions`, and `_manifests` before
//! `_layers`.
//!
//! If a link or manifest is being written, veritar waits until it is complete. Deletions and garbage collection must
//! not run during the backup.

mod engine;
mod layout;

use std::io::Write;
use std::path::{Path, PathBuf};

use veritar_archive::{ChangedFile, FileChange, PackOptions, estimate_size, pack};
use veritar_core::known::{Producer, recorded};
use veritar_core::{escaped, escaped_path, escaped_short};
use veritar_history::document::{RunCode, RunFinding};
use veritar_io::process::Command;

use crate::context::BackupContext;
use crate::error::BackupError;
use crate::kubernetes::KubernetesCluster;
use crate::naming::{archive_name, hostname};
use crate::product::{Inspection, PlannedStep, Product, ProductReport};
use crate::product_file;
use crate::volume::validate_volume;

/// The maximum number of paths in one warning.
const MAX_LISTED_PATHS: usize = 3;

/// Options for a backup of images.
#[derive(Debug, Clone)]
pub struct ImagesOptions {
    /// Where the images are stored.
    pub source: ImageSource,
    /// The directory for the archive, which must not be inside the storage. If it is `None`, this is not checked.
    pub target: Option<PathBuf>,
}

/// Where images are stored.
#[derive(Debug, Clone)]
pub enum ImageSource {
    /// The images are in a volume of the Docker engine on this node.
    Volume {
        /// The `docker` client with options that every call needs.
        docker: Command,
        /// The name of the volume. The default is the storage that the registry has mounted.
        volume: Option<String>,
        /// The ID of the DTR replica, which has 12 hexadecimal digits. The default is the replica on this node.
        replica: Option<String>,
    },
    /// The images are in a local directory.
    Directory {
        /// The directory that contains `docker/registry/v2`.
        path: PathBuf,
        /// The Docker volume that the archive is to be restored to.
        volume: Option<String>,
    },
    /// The images are in the Kubernetes PersistentVolume that is bound to a claim.
    Claim {
        /// The cluster that has the claim.
        cluster: KubernetesCluster,
        /// The name of the PersistentVolumeClaim. In MSR 3, it equals the name of the installation.
        claim: String,
    },
}

/// The storage of a registry.
#[derive(Debug, Clone, Default)]
struct Storage {
    /// The directory that contains `docker/registry/v2`.
    directory: PathBuf,
    /// The Docker volume that the directory belongs to.
    volume: Option<String>,
    /// The directory that contains all Docker volumes.
    volumes_dir: Option<PathBuf>,
    /// The replica, volume, claim or host that the archive is named after.
    owner: String,
    /// The name of the series, without the prefix `images/`.
    series: String,
    version: Option<String>,
    facts: Vec<(&'static str, String)>,
    warnings: Vec<String>,
}

/// Backs up the images of a registry.
#[derive(Debug)]
pub struct Images {
    options: ImagesOptions,
    /// This is `None` until [`inspect`](Product::inspect) has succeeded.
    storage: Option<Storage>,
}

impl Images {
    /// Creates the backup with these options.
    pub fn new(options: ImagesOptions) -> Self {
        Self { options, storage: None }
    }

    fn find_storage(&self, context: &BackupContext) -> Result<Storage, BackupError> {
        match &self.options.source {
            ImageSource::Volume { docker, volume, replica } => {
                engine::find(docker, volume.as_deref(), replica.as_deref(), context)
            }
            ImageSource::Directory { path, volume } => {
                if let Some(volume) = volume {
                    validate_volume(volume)?;
                }

                let series = match volume {
                    Some(volume) => engine::series_name(volume),
                    None => directory_series(path),
                };
                let owner = volume.clone().unwrap_or_else(hostname);
                // The receipt needs an absolute path, because a restore puts the images back there.
                let directory = std::path::absolute(path).unwrap_or_else(|_| path.clone());
                Ok(Storage { owner, series, volume: volume.clone(), ..Storage::new(directory) })
            }
            ImageSource::Claim { cluster, claim } => {
                let kube_context = cluster.current_context(context)?.unwrap_or_default();
                let volume = cluster.volume(claim, context)?;
                let directory = volume.local_directory().map_err(BackupError::Refused)?;
                let mut storage = Storage::new(directory);
                let is_available_here = volume.nodes.is_empty() || volume.nodes.contains(&hostname());
                if !is_available_here {
                    storage.warnings.push(format!(
                        "volume {} belongs to {}, but this machine is {}; check that the directory on this machine is \
                         the same one",
                        volume.name,
                        escaped_short(volume.nodes.join(", ").as_bytes()),
                        hostname()
                    ));
                }
                storage.owner.clone_from(claim);
                storage.series = format!("{kube_context}/{claim}/{}", volume.name);
                storage.facts = vec![(recorded::CLAIM, claim.clone()), ("persistent-volume", volume.name)];
                Ok(storage)
            }
        }
    }
}

impl Storage {
    fn new(directory: PathBuf) -> Self {
        Self { directory, ..Self::default() }
    }

    /// Returns the path that the directory has inside the archive. It is empty unless the directory is a Docker volume.
    fn prefix(&self) -> String {
        self.volume.as_ref().map(|volume| format!("{volume}/_data")).unwrap_or_default()
    }

    /// Describes where a restore must extract the archive.
    fn extract_into(&self) -> String {
        match (&self.volume, &self.volumes_dir) {
            (Some(_), Some(volumes_dir)) => escaped_path(volumes_dir).to_string(),
            (Some(_), None) => "/var/lib/docker/volumes".to_owned(),
            (None, _) => format!("{}, or the directory that replaces it", escaped_path(&self.directory)),
        }
    }

    fn pack_options<'a>(&self, target: Option<&Path>, context: &'a BackupContext) -> PackOptions<'a> {
        PackOptions {
            prefix: self.prefix().into_bytes(),
            exclude: target.and_then(product_file::id_at).into_iter().collect(),
            reverse_order: true,
            wait_for_writers: true,
            stop: Some(&context.stop),
            ..PackOptions::default()
        }
    }

    fn pack_action(&self) -> String {
        let prefix = self.prefix();
        let root = if prefix.is_empty() { "." } else { &prefix };
        format!("pack {} as {}", escaped_path(&self.directory), escaped(root.as_bytes()))
    }
}

impl Product for Images {
    fn name(&self) -> &'static str {
        Producer::Images.as_str()
    }

    fn inspect(&mut self, context: &BackupContext) -> Result<Inspection, BackupError> {
        let storage = self.find_storage(context)?;
        product_file::check_target(self.options.target.as_deref(), &storage.directory)?;
        let layout = layout::detect(&storage.directory)?;
        let estimate =
            estimate_size(&storage.directory, &storage.pack_options(self.options.target.as_deref(), context));
        context.check_stop()?;
        let expected_bytes = estimate.map_err(|error| layout::read_error(&storage.directory, &error))?;

        let mut facts = vec![
            (recorded::DIRECTORY, escaped_path(&storage.directory).to_string()),
            ("layout", layout.to_owned()),
            ("unpack-into", storage.extract_into()),
        ];
        facts.extend(storage.facts.iter().cloned());
        facts.extend(storage.volume.clone().map(|volume| (recorded::VOLUME, volume)));
        facts.extend(storage.version.clone().map(|version| (recorded::VERSION, version)));

        let version = storage.version.as_deref().unwrap_or_default();
        let inspection = Inspection {
            name: archive_name(&["images", version, &storage.owner], &context.now),
            family: format!("images/{}", storage.series),
            facts,
            warnings: storage.warnings.clone(),
            expected_bytes: Some(expected_bytes),
            is_shared: matches!(self.options.source, ImageSource::Claim { .. }),
            ..Inspection::default()
        };
        self.storage = Some(storage);
        Ok(inspection)
    }

    fn plan(&self) -> Vec<PlannedStep> {
        let action = match &self.storage {
            Some(storage) => storage.pack_action(),
            None => "pack the volume of the registry".to_owned(),
        };
        vec![PlannedStep::internal(action)]
    }

    fn write_archive(&mut self, context: &BackupContext, out: &mut dyn Write) -> Result<ProductReport, BackupError> {
        let storage = self.storage.as_ref().ok_or_else(BackupError::not_inspected)?;
        context.notify(&storage.pack_action());
        let packed = pack(&storage.directory, &storage.pack_options(self.options.target.as_deref(), context), out)?;

        let mut warnings = Vec::new();
        // A push adds directory entries and uploads. These changes are harmless, and the next backup includes them.
        let is_push = |file: &ChangedFile| file.change == FileChange::Entries || is_upload(&file.path);
        let changed: Vec<&ChangedFile> = packed.changed.iter().filter(|file| !is_push(file)).collect();
        if !changed.is_empty() {
            let changed = changed.iter().map(|file| format!("{} {}", escaped_short(&file.path), file.change));
            let message = format!(
                "files of the registry changed during the backup ({}); images that were deleted at that time \
                 can be incomplete, so never delete images or run garbage collection during a backup",
                join_first(changed)
            );
            warnings.push(RunFinding::new(RunCode::MayBeIncomplete, "changed registry", message));
        }
        if !packed.skipped.is_empty() {
            let skipped = packed.skipped.iter().map(|file| format!("{}: {}", escaped_short(&file.path), file.reason));
            let files = join_first(skipped);
            let message = format!(
                "some files are not in the archive ({files}); images do not normally need them, but check yours"
            );
            warnings.push(RunFinding::new(RunCode::FileSkipped, files, message));
        }
        Ok(ProductReport {
            facts: vec![(recorded::MEMBERS, packed.members.to_string())],
            warnings,
            ..ProductReport::default()
        })
    }
}

/// Returns the name of the series for backups of a directory. It does not depend on how the path is spelled.
fn directory_series(path: &Path) -> String {
    let real_path = path.canonicalize().unwrap_or_else(|_| path.to_owned());
    format!("{}{}", hostname(), escaped_path(&real_path))
}

/// Returns whether a file belongs to an unfinished upload.
fn is_upload(path: &[u8]) -> bool {
    path.split(|byte| *byte == b'/').any(|part| part == b"_uploads")
}

/// Joins the first few items, and counts the others.
fn join_first(mut items: impl ExactSizeIterator<Item = String>) -> String {
    let mut joined = items.by_ref().take(MAX_LISTED_PATHS).collect::<Vec<_>>().join("; ");
    if items.len() > 0 {
        joined = format!("{joined}; and {} more", items.len());
    }
    joined
}
