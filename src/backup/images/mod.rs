//! Backs up the image content of a registry: packs its storage directory.
//!
//! ```text
//! Docker volume ─────────┐
//! PersistentVolumeClaim ─┼──► local directory ──► layout check ──► pack ──► archive
//! directory ─────────────┘
//! ```
//! The archive of a Docker volume is restored with `tar -xf FILE -C /var/lib/docker/volumes`, so its members begin with
//! the name of the volume. Members of any other directory begin with `./`. The receipt says where to extract the
//! archive.
//!
//! The registry can accept pushes during the backup. A push writes blobs first, then the links of layers, manifest and
//! tag. In reverse name order the archive reads them the other way round (`repositories` before `blobs`, `tags` before
//! `revisions`, `_manifests` before `_layers`), so everything a link refers to exists and is archived after it. A link or manifest
//! that is just being written is read when it is complete. Deletions and garbage collection must not run.

mod layout;
mod volume;

use std::io::Write;
use std::path::PathBuf;

use veritar_archive::{ChangedFile, FileChange, PackOptions, estimate_size, pack};
use veritar_core::{escaped, escaped_path, escaped_short};

use crate::context::BackupContext;
use crate::error::BackupError;
use crate::kubernetes::KubernetesCluster;
use crate::naming::{archive_name, hostname};
use crate::product::{Inspection, PlannedStep, Product, ProductReport};
use crate::product_file;
use crate::run::Command;

/// Upper limit for the paths in one warning.
const MAX_LISTED_PATHS: usize = 3;

/// Options for a backup of images.
#[derive(Debug, Clone)]
pub struct ImagesOptions {
    /// Where the images are stored.
    pub source: ImageSource,
    /// Directory for the archive, which must not be inside the storage; `None` skips the check.
    pub target: Option<PathBuf>,
}

/// Where images are stored.
#[derive(Debug, Clone)]
pub enum ImageSource {
    /// In a volume of the Docker engine on this node.
    Volume {
        /// The `docker` client with options that every call needs.
        docker: Command,
        /// Name of the volume; `None` is that of the replica.
        volume: Option<String>,
        /// ID of the DTR replica, 12 hexadecimal digits; `None` is the one on this node.
        replica: Option<String>,
    },
    /// In a local directory.
    Directory {
        /// The directory that contains `docker/registry/v2`.
        path: PathBuf,
        /// The Docker volume that the archive is to be restored to.
        volume: Option<String>,
    },
    /// In the PersistentVolume of a claim.
    Claim {
        /// The cluster.
        cluster: KubernetesCluster,
        /// The PersistentVolumeClaim; MSR 3 names it like the installation.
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
    /// Replica, volume, claim or host, for the name of the archive.
    owner: String,
    family: String,
    version: Option<String>,
    facts: Vec<(&'static str, String)>,
    warnings: Vec<String>,
}

/// Backs up the images of a registry.
#[derive(Debug)]
pub struct Images {
    options: ImagesOptions,
    /// Set by [`inspect`](Product::inspect).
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
                volume::find(docker, volume.as_deref(), replica.as_deref(), context)
            }
            ImageSource::Directory { path, volume } => {
                volume.as_deref().map_or(Ok(()), volume::validate_volume)?;
                // The family must not depend on how the path was written.
                let real_path = path.canonicalize().unwrap_or_else(|_| path.clone());
                let family = match volume {
                    Some(volume) => volume::family(volume),
                    None => format!("{}{}", hostname(), escaped_path(&real_path)),
                };
                let owner = volume.clone().unwrap_or_else(hostname);
                // The restore puts the images back there.
                let directory = std::path::absolute(path).unwrap_or_else(|_| path.clone());
                Ok(Storage { owner, family, volume: volume.clone(), ..Storage::new(directory) })
            }
            ImageSource::Claim { cluster, claim } => {
                let kube_context = cluster.current_context(context)?.unwrap_or_default();
                let volume = cluster.volume(claim, context)?;
                let directory = volume.local_directory().map_err(BackupError::Refused)?;
                let mut storage = Storage::new(directory);
                if !volume.nodes.is_empty() && !volume.nodes.contains(&hostname()) {
                    storage.warnings.push(format!(
                        "volume {} belongs to {}, but this machine is {}; check that its directory here is the same \
                         one",
                        volume.name,
                        escaped_short(volume.nodes.join(", ").as_bytes()),
                        hostname()
                    ));
                }
                storage.owner.clone_from(claim);
                storage.family = format!("{kube_context}/{claim}/{}", volume.name);
                storage.facts = vec![("claim", claim.clone()), ("persistent-volume", volume.name)];
                Ok(storage)
            }
        }
    }
}

impl Storage {
    fn new(directory: PathBuf) -> Self {
        Self { directory, ..Self::default() }
    }

    /// Path of the directory in the archive.
    fn prefix(&self) -> String {
        self.volume.as_ref().map(|volume| format!("{volume}/_data")).unwrap_or_default()
    }

    /// Where to extract the archive.
    fn extract_into(&self) -> String {
        match (&self.volume, &self.volumes_dir) {
            (Some(_), Some(volumes_dir)) => escaped_path(volumes_dir).to_string(),
            (Some(_), None) => "/var/lib/docker/volumes".to_owned(),
            (None, _) => format!("{}, or the directory that replaces it", escaped_path(&self.directory)),
        }
    }

    fn pack_options<'a>(&self, context: &'a BackupContext) -> PackOptions<'a> {
        PackOptions {
            prefix: self.prefix().into_bytes(),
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
        "images"
    }

    fn inspect(&mut self, context: &BackupContext) -> Result<Inspection, BackupError> {
        let storage = self.find_storage(context)?;
        product_file::check_target(self.options.target.as_deref(), &storage.directory)?;
        let layout = layout::detect(&storage.directory)?;
        let estimate = estimate_size(&storage.directory, &storage.pack_options(context));
        context.check_stop()?;
        let expected_bytes = estimate.map_err(|error| layout::read_error(&storage.directory, &error))?;
        let mut facts = vec![
            ("directory", escaped_path(&storage.directory).to_string()),
            ("layout", layout.to_owned()),
            ("unpack-into", storage.extract_into()),
        ];
        facts.extend(storage.facts.iter().cloned());
        facts.extend(storage.volume.clone().map(|volume| ("volume", volume)));
        facts.extend(storage.version.clone().map(|version| ("version", version)));
        let version = storage.version.as_deref().unwrap_or_default();
        let inspection = Inspection {
            name: archive_name(&["images", version, &storage.owner], context),
            family: format!("images/{}", storage.family),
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
        let action =
            self.storage.as_ref().map_or_else(|| "pack the volume of the registry".to_owned(), Storage::pack_action);
        vec![PlannedStep::internal(action)]
    }

    fn write_archive(&mut self, context: &BackupContext, out: &mut dyn Write) -> Result<ProductReport, BackupError> {
        let storage = self.storage.as_ref().ok_or_else(BackupError::not_inspected)?;
        context.notify(&storage.pack_action());
        let packed = pack(&storage.directory, &storage.pack_options(context), out)?;
        let mut warnings = Vec::new();
        // A push adds entries and uploads, which the next backup has.
        let is_push = |file: &ChangedFile| file.change == FileChange::Entries || is_upload(&file.path);
        let changed: Vec<&ChangedFile> = packed.changed.iter().filter(|file| !is_push(file)).collect();
        if !changed.is_empty() {
            let changed = changed.iter().map(|file| format!("{} {}", escaped_short(&file.path), file.change));
            warnings.push(format!(
                "files of the registry changed during the backup ({}); images deleted meanwhile can be incomplete, so never delete \
                 images or run garbage collection during a backup",
                join_first(changed)
            ));
        }
        if !packed.skipped.is_empty() {
            let skipped = packed.skipped.iter().map(|file| format!("{}: {}", escaped_short(&file.path), file.reason));
            warnings.push(format!(
                "some files are not in the archive ({}); images do not normally need them, but check yours",
                join_first(skipped)
            ));
        }
        Ok(ProductReport { facts: vec![("members", packed.members.to_string())], warnings })
    }
}

/// Whether a file belongs to an upload that is not finished.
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
