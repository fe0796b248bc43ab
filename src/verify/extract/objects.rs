//! Writes the objects of a cluster in place of the members.
//!
//! A tag becomes an image layout. The blobs of a registry can precede its tags, so a second pass copies them.

use std::ops::ControlFlow;

use bytes::Bytes;
use veritar_archive::{MemberAction, MetadataPolicy, Sink};
use veritar_core::{Entry, EntryKind, Finding, SecretProvider, escaped_short, normalized, to_u64};
use veritar_io::{Chunk, Sha256};

use super::ExtractError;
use super::sink::{Destination, Tree, Written};
use crate::archive::Archive;
use crate::cluster_objects::{ClusterObject, ClusterObjects, Image, NeededBlob, ObjectQuery, read_objects};
use crate::error::Error;
use crate::options::ReadOptions;
use crate::reader::{ArchiveReader, GzipDecoding};
use crate::verdict::conclusion::ReadArchive;
use crate::verifier::Verified;

/// Reads `archive`, and writes the selected objects. If `destination` is the tree of an image, this is the second pass.
pub(super) fn read<'a>(
    archive: Archive,
    query: &ObjectQuery,
    destination: Destination<'a>,
    can_read_again: bool,
    options: &ReadOptions,
    secrets: &mut dyn SecretProvider,
) -> Result<(ReadArchive, Written<'a>), Error> {
    let archive = archive.with_sidecars(options)?;
    let mut read = ReadArchive::for_extraction(&archive);
    let mut tree = match destination.into_tree(MetadataPolicy::Private) {
        Ok(tree) => tree,
        Err(error) => return Ok((read, Err(error.into()))),
    };
    tree.placement.staging.keep_private();

    let (outcome, written) = if let Some(image) = tree.image.take() {
        let copier = BlobCopier { tree: &mut tree, image: *image, current: None, damaged: Vec::new(), error: None };
        let reader = ArchiveReader::open_for(archive, options, secrets, GzipDecoding::Parallel)?;
        let mut stopped_by = None;
        let copied = reader.walk(copier)?.map(|copier| {
            stopped_by = copier.error;
            copier.damaged.into_iter().chain(copier.image.into_missing()).collect()
        });
        let (outcome, faults) = copied.settle().into_parts();
        (outcome, stopped_by.map(Err).or(faults.map(Ok)))
    } else {
        let (outcome, objects) = read_objects(archive, query, options, secrets)?.into_parts();
        let written = objects.map(|objects| write_selected(&objects, &mut tree, can_read_again, &outcome.archive));
        (outcome, written)
    };

    read.read_outcome = outcome;
    let Some(written) = written else { return Ok((read, Ok(None))) };
    read.verified = Some(Box::new(Verified { inventory: tree.counts, has_data: true, ..Verified::default() }));
    let written = written.map(|faults| {
        read.read_outcome.findings.extend(faults);
        Some(tree)
    });
    Ok((read, written))
}

/// Returns the errors about objects that the archive does not have completely.
fn write_selected(
    objects: &ClusterObjects,
    tree: &mut Tree<'_>,
    can_read_again: bool,
    archive: &str,
) -> Result<Vec<Finding>, ExtractError> {
    let input_error = |error| Error::Input { archive: archive.to_owned(), error };
    if let Some(tag) = selected_tag(objects, tree, can_read_again)? {
        tree.placement.place(&tag.entry());
        let mut image = match Image::of(&tag).map_err(input_error)? {
            Ok(image) => image,
            Err(finding) => return Ok(vec![finding]),
        };
        for (path, content) in std::mem::take(&mut image.documents) {
            begin_in_layout(tree, &path, to_u64(content.len()))?;
            write(tree, &Chunk { offset: 0, bytes: Bytes::from(content) })?;
            tree.unpacker.end();
        }
        tree.image = Some(Box::new(image));
        return Ok(Vec::new());
    }

    for object in objects.iter() {
        if !tree.add(&Entry { path: &object.extracted_path(), ..object.entry() })? {
            continue;
        }
        let mut written = Ok(());
        let read = object.read(|chunk| {
            written = write(tree, chunk);
            if written.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        });
        written?;
        tree.unpacker.end();
        if let Err(finding) = read.map_err(input_error)? {
            return Ok(vec![finding]);
        }
    }
    Ok(Vec::new())
}

/// Returns the tag among the selected objects. It must be the only one, because skopeo finds a manifest of Docker only
/// as the sole entry of a layout.
fn selected_tag<'o>(
    objects: &'o ClusterObjects,
    tree: &Tree<'_>,
    can_read_again: bool,
) -> Result<Option<ClusterObject<'o>>, ExtractError> {
    let selected = || objects.iter().filter(|object| tree.placement.is_selected(object.path));
    let Some(tag) = selected().find(ClusterObject::is_tag) else { return Ok(None) };
    let name = escaped_short(tag.path);
    if let Some(other) = selected().find(|other| other.path != tag.path) {
        return Err(ExtractError::Selection(format!(
            "an image needs a directory of its own, but {name} and {} are both selected; name only one tag",
            escaped_short(other.path)
        )));
    }
    if !can_read_again {
        let message = format!("the image {name} cannot be extracted from a pipe; save the archive to a file");
        return Err(ExtractError::Selection(message));
    }
    Ok(Some(tag))
}

fn begin_in_layout(tree: &mut Tree<'_>, path: &str, size: u64) -> Result<(), ExtractError> {
    let entry = Entry { size, stored_size: size, mode: 0o600, ..Entry::new(path.as_bytes(), EntryKind::File) };
    tree.unpacker.add(&entry, &tree.placement.staging.path_in_tree(entry.path), b"")?;
    tree.counts.count(&Entry::new(entry.path, entry.kind));
    Ok(())
}

fn write(tree: &mut Tree<'_>, chunk: &Chunk) -> Result<(), ExtractError> {
    tree.counts.content_bytes = tree.counts.content_bytes.saturating_add(to_u64(chunk.bytes.len()));
    tree.write(chunk)
}

/// Copies the configurations and layers of an image, and compares each with its digest.
struct BlobCopier<'t, 'a> {
    tree: &'t mut Tree<'a>,
    image: Image,
    current: Option<(NeededBlob, Sha256)>,
    damaged: Vec<Finding>,
    error: Option<ExtractError>,
}

impl Sink for BlobCopier<'_, '_> {
    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        let is_restored = entry.archive == 0 && entry.kind.is_file();
        let needed = is_restored.then(|| self.image.take_needed(&normalized(entry.path))).flatten();
        let Some(blob) = needed else { return MemberAction::Skip };
        self.error = begin_in_layout(self.tree, &blob.path(), entry.size).err();
        self.current = Some((blob, Sha256::new()));
        if self.error.is_some() { MemberAction::Stop } else { MemberAction::Read }
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        if let Some((_, sha256)) = &mut self.current {
            sha256.update(&chunk.bytes);
            self.error = write(self.tree, chunk).err();
        }
        if self.error.is_some() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    }

    fn end(&mut self, _is_complete: bool) -> ControlFlow<()> {
        if let Some((blob, sha256)) = self.current.take() {
            self.tree.unpacker.end();
            if sha256.finish() != blob.sha256 {
                self.damaged.push(blob.if_missing);
            }
        }
        ControlFlow::Continue(())
    }
}
