//! Builds the commands that download archives from object stores and web servers to the machine being restored.

use std::path::PathBuf;

use veritar_core::{OpensslOptions, data_key_name, human_bytes, shell_quoted};
use veritar_history::cluster::AuditedArchive as _;
use veritar_history::cluster::registry_origin::is_storage;
use veritar_history::document::ArchiveRecord;

use super::{ClusterRestore, Step};
use crate::command::shell;
use crate::{is_remote, is_web};

/// The storage of a registry stays in its bucket.
fn is_downloaded(archive: &ArchiveRecord) -> bool {
    is_remote(archive) && !is_storage(archive)
}

/// Returns the path at which the restore commands read the archive. For a remote archive, this is its downloaded copy.
pub(super) fn local_path(archive: &ArchiveRecord) -> PathBuf {
    if is_downloaded(archive) { download_path(archive).into() } else { archive.source_path() }
}

fn download_path(archive: &ArchiveRecord) -> String {
    // Each part of the cluster gets its own directory, because the Swarm and UCP backups may both be `backup.tar`.
    let part = archive.part().map_or("other", |part| part.as_str());
    let name = match archive.file_name() {
        "" | "." | ".." => "archive",
        name => name,
    };
    format!("archives/{part}/{name}")
}

/// Like [`local_path`], but returns the paths of all parts if the archive was written by `split`.
pub(super) fn local_parts(archive: &ArchiveRecord) -> Vec<PathBuf> {
    let first = local_path(archive);
    let later = archive.parts.iter().skip(1).map(|name| first.with_file_name(name));
    std::iter::once(first.clone()).chain(later).collect()
}

/// Returns `first`, which is a path or URL of `archive`, followed by those of any later parts.
fn with_later_parts(first: &str, archive: &ArchiveRecord) -> Vec<String> {
    let directory = first.rfind('/').and_then(|slash| first.get(..=slash)).unwrap_or_default();
    let later = archive.parts.iter().skip(1).map(|name| format!("{directory}{name}"));
    std::iter::once(first.to_owned()).chain(later).collect()
}

/// Returns the step that downloads the remote archives of a set, or `None` if all are local.
pub(super) fn step(set: ClusterRestore<'_>) -> Option<Step> {
    let remote: Vec<&ArchiveRecord> = set.archives().filter(|archive| is_downloaded(archive)).collect();
    if remote.is_empty() {
        return None;
    }

    let bytes = remote.iter().map(|archive| archive.bytes).sum();
    let mut needs = vec![format!("{} of free space in the current directory", human_bytes(bytes))];
    if remote.iter().any(|archive| !is_web(&archive.source)) {
        needs.push("the command-line tool of the store, with credentials to read the archives".to_owned());
    }
    if remote.iter().any(|archive| is_web(&archive.source)) {
        needs.push("the complete URLs, because passwords and signatures are not shown here".to_owned());
    }
    Some(Step {
        action: "Download the archives".to_owned(),
        needs,
        commands: shell(remote.into_iter().flat_map(download)),
        ..Step::default()
    })
}

fn download(archive: &ArchiveRecord) -> Vec<String> {
    let file = download_path(archive);
    let directory = file.rsplit_once('/').map_or(".", |(directory, _)| directory);
    let mut commands = vec![format!("mkdir -p {}", shell_quoted(directory))];
    for (url, file) in with_later_parts(&archive.source, archive).iter().zip(with_later_parts(&file, archive)) {
        commands.push(copy_command(url, &file));
    }
    if has_data_key(archive)
        && let Some((url, file)) = data_key_name(&archive.source).zip(data_key_name(&file))
    {
        commands.push(copy_command(&url, &file));
    }
    commands
}

/// Whether the passphrase opens the archive only through its `.dek` file.
pub(super) fn has_data_key(archive: &ArchiveRecord) -> bool {
    archive.layers.iter().any(|layer| layer.details.contains_key(OpensslOptions::DATA_KEY_DETAIL))
}

/// Returns the command that downloads the object at `source` to `file`.
fn copy_command(source: &str, file: &str) -> String {
    let (url, target) = (shell_quoted(source), shell_quoted(file));
    let (scheme, path) = source.split_once("://").unwrap_or_default();
    match scheme {
        "s3" => format!("aws s3 cp {url} {target}"),
        "gs" => format!("gcloud storage cp {url} {target}"),
        "az" => {
            let (container, name) = path.split_once('/').unwrap_or((path, ""));
            format!(
                "az storage blob download --account-name STORAGE_ACCOUNT --container-name {} --name {} --file {target}",
                shell_quoted(container),
                shell_quoted(name)
            )
        }
        _ => format!("curl --fail --location --globoff --output {target} {url}"),
    }
}
