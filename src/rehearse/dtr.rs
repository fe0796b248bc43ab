//! Joins the images of DTR with its metadata, so that any registry can serve them.
//!
//! ```text
//! images:    blobs/id/…  ──(table blobs)──►  blobs/sha256/…
//! metadata:  tables manifests and tags  ──►  repositories/…
//! ```
//! A standard registry stores each blob, such as a layer, under its digest, and keeps manifests and tags as files. DTR
//! (Docker Trusted Registry) stores a blob under an ID instead, and keeps the digests, manifests and tags in its
//! database. A *manifest* lists the blobs of an image, and a *tag* gives a manifest a name.

use std::io;
use std::path::{Path, PathBuf};

use serde_json::Value;
use veritar_core::{base_name, hex};
use veritar_verify::{BlobRow, ImageRow, ImageTable, ManifestRow, TagRow, split_manifest_key};
/// The longest name of a repository that registries accept.
const MAX_REPOSITORY_BYTES: usize = 255;
/// The longest name of a tag that registries accept.
const MAX_TAG_BYTES: usize = 128;

/// Selects the members that are rows about images, and returns `TABLE/ROW` as the path to extract them to.
pub(super) fn select(path: &[u8]) -> Option<Vec<u8>> {
    Some([ImageTable::of_row(path)?.as_str().as_bytes(), base_name(path)].join(&b'/'))
}

/// Converts the registry `storage` to the standard layout, which names blobs by digest. `metadata` holds the tables.
pub(super) fn join(storage: &Path, metadata: &Path) -> io::Result<()> {
    for table in ImageTable::ALL {
        let files = match std::fs::read_dir(metadata.join(table.as_str())) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            files => files?,
        };
        for file in files {
            let row: Value = serde_json::from_slice(&std::fs::read(file?.path())?).unwrap_or_default();
            Storage(storage).add(table, &row).transpose()?;
        }
    }
    Ok(())
}

/// The result of writing the files for one row. It is `None` if the row is skipped, for example because it lacks a
/// field. The verification has already reported such defects.
type RowResult = Option<io::Result<()>>;

/// The directory `docker/registry/v2` of the extracted registry.
struct Storage<'a>(&'a Path);

impl Storage<'_> {
    fn add(&self, table: ImageTable, row: &Value) -> RowResult {
        match ImageRow::of(table, row)? {
            ImageRow::Blob(row) if !row.is_deleted => self.rename_blob(&row),
            ImageRow::Manifest(row) if !row.is_deleted => self.add_manifest(&row),
            ImageRow::Tag(row) => self.add_tag(&row),
            _ => None,
        }
    }

    /// Moves a blob from its ID to its digest.
    fn rename_blob(&self, &BlobRow { id, blob, .. }: &BlobRow<'_>) -> RowResult {
        // The ID becomes part of a path, so it must not contain slashes or dots.
        if !id.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-') {
            return None;
        }

        let stored = self.0.join("blobs/id").join(id.get(..2)?).join(id).join("data");
        let target = self.blob_path(&hex(&blob.sha256));
        // Several IDs can have the same content.
        if !stored.is_file() || target.exists() {
            return None;
        }
        Some(create_parent(&target).and_then(|()| std::fs::rename(stored, target)))
    }

    /// Adds a manifest to its repository, with links to the blobs that it needs.
    fn add_manifest(&self, row: &ManifestRow<'_>) -> RowResult {
        let (repository, sha256) = self.locate_manifest(&row.key_in_repository()?)?;

        // Above, `?` skips an invalid row. Inside this closure, it returns an input or output error instead.
        let add = || {
            let stored = self.blob_path(&sha256);
            if let Some(document) = row.payload()
                && !stored.exists()
            {
                create_parent(&stored)?;
                std::fs::write(stored, document)?;
            }
            for blob in row.blobs().map(|blob| hex(&blob.sha256)) {
                link(&repository.join("_layers/sha256").join(&blob), &blob)?;
            }
            link(&repository.join("_manifests/revisions/sha256").join(&sha256), &sha256)
        };
        Some(add())
    }

    /// Adds a tag, unless its manifest was deleted.
    fn add_tag(&self, row: &TagRow<'_>) -> RowResult {
        let (repository, sha256) = self.locate_manifest(row.manifest)?;
        let (_, tag) = row.name.rsplit_once(':')?;
        let manifest = repository.join("_manifests/revisions/sha256").join(&sha256);
        if !is_name(tag, MAX_TAG_BYTES) || !manifest.exists() {
            return None;
        }
        Some(link(&repository.join("_manifests/tags").join(tag).join("current"), &sha256))
    }

    fn blob_path(&self, sha256: &str) -> PathBuf {
        self.0.join("blobs/sha256").join(sha256.get(..2).unwrap_or_default()).join(sha256).join("data")
    }

    /// Splits a primary key such as `library/web@sha256:…` into the repository's directory and the hexadecimal digest.
    fn locate_manifest(&self, key: &str) -> Option<(PathBuf, String)> {
        let (repository, sha256) = split_manifest_key(key)?;
        // A leading underscore marks the registry's internal directories, such as `_layers`.
        let is_valid_part = |part: &str| is_name(part, MAX_REPOSITORY_BYTES) && !part.starts_with('_');
        let is_valid = repository.len() <= MAX_REPOSITORY_BYTES && repository.split('/').all(is_valid_part);
        if !is_valid {
            return None;
        }
        Some((self.0.join("repositories").join(repository), hex(&sha256)))
    }
}

/// Returns whether `name` has the syntax of a tag. Such a name is safe to use in a path, because it cannot be `..`.
fn is_name(name: &str, max_bytes: usize) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'-');
    (1..=max_bytes).contains(&name.len()) && !name.starts_with(['.', '-']) && name.bytes().all(is_allowed)
}

/// Writes a registry link, which is a file named `link` that contains a digest.
fn link(directory: &Path, sha256: &str) -> io::Result<()> {
    let path = directory.join("link");
    create_parent(&path)?;
    std::fs::write(path, format!("sha256:{sha256}"))
}

fn create_parent(path: &Path) -> io::Result<()> {
    path.parent().map_or(Ok(()), std::fs::create_dir_all)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tags_may_begin_with_an_underscore_but_repositories_may_not() {
        let directory = tempfile::tempdir().unwrap();
        let storage = Storage(directory.path());
        let digest = format!("sha256:{}", "a".repeat(64));
        let key = format!("team/web@{digest}");
        storage.add(ImageTable::Manifests, &serde_json::json!({ "pk": key })).unwrap().unwrap();

        // The OCI distribution specification allows the tags `[a-zA-Z0-9_][a-zA-Z0-9._-]{0,127}`.
        let add_tag = |tag: &str| {
            storage.add(ImageTable::Tags, &serde_json::json!({ "pk": format!("team/web:{tag}"), "digestPK": key }))
        };
        add_tag("_old").unwrap().unwrap();
        let link = directory.path().join("repositories/team/web/_manifests/tags/_old/current/link");
        assert_eq!(std::fs::read_to_string(link).unwrap(), digest);
        assert!(add_tag("..").is_none());
        assert!(storage.locate_manifest(&format!("team/_layers@{digest}")).is_none());
    }
}
