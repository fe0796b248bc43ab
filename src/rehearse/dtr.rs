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

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde_json::Value;

/// The database tables that describe images. In the backup, each is a directory with one JSON file per row.
const TABLES: [&[u8]; 3] = [b"blobs", b"manifests", b"tags"];
/// The longest name of a repository that registries accept.
const MAX_REPOSITORY_BYTES: usize = 255;
/// The longest name of a tag that registries accept.
const MAX_TAG_BYTES: usize = 128;

/// Selects the members that are rows of [`TABLES`], and returns `TABLE/ROW` as the path to extract them to.
pub(super) fn select(path: &[u8]) -> Option<Vec<u8>> {
    let parts: Vec<&[u8]> = path.split(|byte| *byte == b'/').collect();
    match parts[..] {
        [.., b"rethink", table, row] if TABLES.contains(&table) => Some([table, row].join(&b'/')),
        _ => None,
    }
}

/// Converts the registry `storage` to the standard layout, which names blobs by digest. `metadata` holds the tables.
pub(super) fn join(storage: &Path, metadata: &Path) -> io::Result<()> {
    let storage = Storage(storage);
    for_each_row(&metadata.join("blobs"), |row| storage.rename_blob(row))?;
    for_each_row(&metadata.join("manifests"), |row| storage.add_manifest(row))?;
    for_each_row(&metadata.join("tags"), |row| storage.add_tag(row))
}

/// The result of writing the files for one row. It is `None` if the row is skipped, for example because it lacks a
/// field. The verification has already reported such defects.
type RowResult = Option<io::Result<()>>;

/// Calls `handle` with each row that is not marked as deleted, and stops at the first error.
fn for_each_row(table: &Path, handle: impl Fn(&Value) -> RowResult) -> io::Result<()> {
    let rows = match std::fs::read_dir(table) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        rows => rows?,
    };
    for row in rows {
        let row: Value = serde_json::from_slice(&std::fs::read(row?.path())?).unwrap_or_default();
        if row["deleted"] != true {
            handle(&row).transpose()?;
        }
    }
    Ok(())
}

/// The directory `docker/registry/v2` of the extracted registry.
struct Storage<'a>(&'a Path);

impl Storage<'_> {
    /// Moves a blob from its ID to its digest.
    fn rename_blob(&self, row: &Value) -> RowResult {
        let id = row["id"].as_str()?;
        let sha256 = hex_digits(row["sha256sum"].as_str()?)?;
        // The ID becomes part of a path, so it must not contain slashes or dots.
        if !id.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-') {
            return None;
        }

        let stored = self.0.join("blobs/id").join(id.get(..2)?).join(id).join("data");
        let target = self.blob_path(sha256);
        // Several IDs can have the same content.
        if !stored.is_file() || target.exists() {
            return None;
        }
        Some(create_parent(&target).and_then(|()| std::fs::rename(stored, target)))
    }

    /// Adds a manifest to its repository, with links to the blobs that it needs.
    fn add_manifest(&self, row: &Value) -> RowResult {
        // The primary key need not begin with the name of the repository.
        let (prefix, digest) = row["pk"].as_str()?.rsplit_once('@')?;
        let key = format!("{}@{digest}", row["repository"].as_str().unwrap_or(prefix));
        let (repository, sha256) = self.split_manifest_key(&key)?;
        // `payload` is the manifest itself, in base64. It is either a string, or an object with the string in `data`.
        let payload = row["payload"].as_str().or_else(|| row["payload"]["data"].as_str());
        let document = payload.and_then(|payload| BASE64_STANDARD.decode(payload).ok());
        let layers = row["layers"].as_array().into_iter().flatten();
        // Old versions list only the digest of each layer.
        let layers = layers.map(|layer| if layer.is_string() { layer } else { &layer["digest"] });
        let blobs = layers.chain([&row["configDigest"]]).filter_map(|digest| hex_digits(digest.as_str()?));

        // Above, `?` skips an invalid row. Inside this closure, it returns an input or output error instead.
        let add = || {
            let stored = self.blob_path(sha256);
            if let Some(document) = document
                && !stored.exists()
            {
                create_parent(&stored)?;
                std::fs::write(stored, document)?;
            }
            for blob in blobs {
                link(&repository.join("_layers/sha256").join(blob), blob)?;
            }
            link(&repository.join("_manifests/revisions/sha256").join(sha256), sha256)
        };
        Some(add())
    }

    /// Adds a tag, unless its manifest was deleted.
    fn add_tag(&self, row: &Value) -> RowResult {
        let (repository, sha256) = self.split_manifest_key(row["digestPK"].as_str()?)?;
        let (_, tag) = row["pk"].as_str()?.rsplit_once(':')?;
        let manifest = repository.join("_manifests/revisions/sha256").join(sha256);
        if !is_name(tag, MAX_TAG_BYTES) || !manifest.exists() {
            return None;
        }
        Some(link(&repository.join("_manifests/tags").join(tag).join("current"), sha256))
    }

    fn blob_path(&self, sha256: &str) -> PathBuf {
        self.0.join("blobs/sha256").join(sha256.get(..2).unwrap_or_default()).join(sha256).join("data")
    }

    /// Splits a primary key such as `library/web@sha256:…` into the repository's directory and the hexadecimal digest.
    fn split_manifest_key<'k>(&self, key: &'k str) -> Option<(PathBuf, &'k str)> {
        let (repository, digest) = key.rsplit_once('@')?;
        // A leading underscore marks the registry's internal directories, such as `_layers`.
        let is_valid_part = |part: &str| is_name(part, MAX_REPOSITORY_BYTES) && !part.starts_with('_');
        let is_valid = repository.len() <= MAX_REPOSITORY_BYTES && repository.split('/').all(is_valid_part);
        if !is_valid {
            return None;
        }
        Some((self.0.join("repositories").join(repository), hex_digits(digest)?))
    }
}

/// Returns the hexadecimal digits of a valid `sha256:` digest. They are safe to use as a file name.
fn hex_digits(digest: &str) -> Option<&str> {
    let digits = digest.strip_prefix("sha256:")?;
    let is_valid = digits.len() == 64 && digits.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
    is_valid.then_some(digits)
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
        storage.add_manifest(&serde_json::json!({ "pk": key })).unwrap().unwrap();

        // The OCI distribution specification allows the tags `[a-zA-Z0-9_][a-zA-Z0-9._-]{0,127}`.
        let add_tag =
            |tag: &str| storage.add_tag(&serde_json::json!({ "pk": format!("team/web:{tag}"), "digestPK": key }));
        add_tag("_old").unwrap().unwrap();
        let link = directory.path().join("repositories/team/web/_manifests/tags/_old/current/link");
        assert_eq!(std::fs::read_to_string(link).unwrap(), digest);
        assert!(add_tag("..").is_none());
        assert!(storage.split_manifest_key(&format!("team/_layers@{digest}")).is_none());
    }
}
