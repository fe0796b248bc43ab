//! Presents the objects of all stores as files.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::{Bound, ControlFlow, Range};

use veritar_archive::{MemberAction, Sink};
use veritar_core::{
    ClusterStore, Entry, EntryKind, Finding, Limits, Location, StoreProblem, Timestamp, UNKNOWN_SIZE, base_name, code,
    counted, escaped_short, parent_path, to_u64,
};
use veritar_io::{Chunk, Sha256, cleared_on_drop};

use super::etcd::EtcdKeys;
use super::path::VALUE_FILE;
use super::registry::Registry;
use super::swarm::SwarmPaths;
use super::{ObjectQuery, ObjectUse};
use crate::digest::Digests;
use crate::error::Error;
use crate::member_list::StoredMember;
use crate::read::settle::Settled;

pub(super) fn too_many_objects(limits: &Limits) -> String {
    format!("they need more than {} bytes of memory; raise `--limit compared-bytes=N`", limits.compared_bytes)
}

/// The objects in one archive.
#[derive(Debug, Default)]
pub struct ClusterObjects {
    pub(super) etcd: Option<EtcdKeys>,
    pub(super) registry: Option<Registry>,
    pub(super) swarm: Option<SwarmPaths>,
    pub(super) problems: Vec<StoreProblem>,
    /// Says which swarm was passed over.
    pub(super) other_swarms: Option<String>,
    /// Whether the archive has the storage of DTR, which has no tags.
    pub(super) lacks_metadata: bool,
    /// The path of the first inner archive, which was not opened.
    pub(super) inner_archive: Option<String>,
    pub(super) newest_member: Option<i64>,
}

/// One object.
#[derive(Clone)]
pub struct ClusterObject<'a> {
    /// Its path, such as `swarm/services/web`.
    pub path: &'a [u8],
    modified: Timestamp,
    content: Content<'a>,
}

#[derive(Clone)]
enum Content<'a> {
    InMemory(&'a [u8]),
    Value(&'a EtcdKeys, Range<u64>),
    /// The digest is `None` if the link of the tag is broken.
    Manifest(&'a Registry, Option<&'a [u8; 32]>),
}

impl ClusterObjects {
    /// Returns all objects, sorted by path.
    pub fn iter(&self) -> impl Iterator<Item = ClusterObject<'_>> {
        let keys = self.etcd.iter().flat_map(|etcd| {
            etcd.values.iter().map(move |(path, value)| (path, etcd.modified, Content::Value(etcd, value.clone())))
        });
        let tags = self.registry.iter().flat_map(|registry| {
            let tags = registry.tags.iter();
            tags.map(move |(path, tag)| (path, tag.modified, Content::Manifest(registry, tag.sha256.as_ref())))
        });
        let swarm = self.swarm.iter().flatten();
        let swarm = swarm.map(|(path, object)| (path, object.updated, Content::InMemory(object.bytes.reveal())));
        keys.chain(tags).chain(swarm).map(|(path, modified, content)| ClusterObject { path, modified, content })
    }

    /// Returns the modification time of the newest file in the archive, in seconds since 1970.
    pub fn newest_member(&self) -> Option<i64> {
        self.newest_member
    }

    /// Returns the path of an inner archive, if the archive itself has none of the wanted stores.
    pub fn unopened_archive(&self) -> Option<&str> {
        self.inner_archive.as_deref().filter(|_| ClusterStore::ALL.into_iter().all(|store| !self.has_store(store)))
    }

    /// Whether the archive has `store`, even if its objects are unknown.
    pub(super) fn has_store(&self, store: ClusterStore) -> bool {
        let is_read = match store {
            ClusterStore::Etcd => self.etcd.is_some(),
            ClusterStore::Registry => self.registry.is_some(),
            ClusterStore::Swarm => self.swarm.is_some(),
        };
        is_read || self.problems.iter().any(|problem| problem.store == store)
    }

    /// Returns the reasons why objects are unknown to a command with this `purpose`.
    pub(crate) fn problems(&self, purpose: ObjectUse) -> Vec<StoreProblem> {
        let mut problems = self.problems.clone();
        let Some(registry) = &self.registry else { return problems };
        let mut add = |reason| problems.push(StoreProblem::damaged(ClusterStore::Registry, reason));
        if let Some(row) = &registry.broken_row {
            add(format!("the row {row} cannot be decoded"));
        }
        let mut broken = registry.tags.iter().filter(|(_, tag)| tag.sha256.is_none() && purpose != ObjectUse::Fetch);
        if let Some((first, _)) = broken.next() {
            let others = broken.count();
            let others = if others > 0 { format!(", like {}", counted(others, "other tag")) } else { String::new() };
            add(format!("{} has no valid digest{others}", escaped_short(first)));
        }
        problems
    }

    pub(super) fn findings(&self, query: &ObjectQuery) -> Vec<Finding> {
        let mut findings: Vec<Finding> = self.problems(query.purpose).iter().map(StoreProblem::finding).collect();
        if let Some(message) = &self.other_swarms {
            findings.push(Finding::new(&code::OBJECTS_OTHER_SWARM, Location::whole(), message.clone()));
        }
        if query.needs_store && query.stores.iter().all(|store| !self.has_store(*store)) {
            findings.push(self.no_store(&query.stores));
        }
        findings
    }

    fn no_store(&self, wanted: &[ClusterStore]) -> Finding {
        let names = wanted.iter().map(|store| match store {
            ClusterStore::Etcd => "snapshot of etcd",
            ClusterStore::Registry => "tags of a registry",
            ClusterStore::Swarm => "Raft log of a swarm",
        });
        let message = format!("the archive has no {}", Vec::from_iter(names).join(", nor any "));
        let finding = Finding::new(&code::OBJECTS_NO_STORE, Location::whole(), message);
        if self.lacks_metadata {
            return finding.with_fix(
                "The tags of these images are in the backup of DTR's metadata. List that archive, or give it to `cat` \
                 or `extract` with --metadata.",
            );
        }
        match &self.inner_archive {
            Some(path) => finding.with_fix(format!("To read {path} instead, add --inside.")),
            None if wanted == [ClusterStore::Registry] => {
                finding.with_fix("If you mean a key of Kubernetes, its path begins with `etcd/registry/`.")
            }
            None => finding,
        }
    }

    /// Returns the names of the swarm's objects and of the repositories, by their kind in the plural.
    pub(crate) fn names_by_kind(&self) -> BTreeMap<String, Vec<String>> {
        let mut kinds = BTreeMap::<&[u8], BTreeSet<&[u8]>>::new();
        for path in self.swarm.iter().flat_map(BTreeMap::keys) {
            let (kind, name) = (base_name(parent_path(path)), base_name(path));
            // A node goes by its ID.
            let id = name.rsplit(|byte| *byte == b'.').next().filter(|_| kind == b"nodes");
            kinds.entry(kind).or_default().insert(id.unwrap_or(name));
        }
        for path in self.registry.iter().flat_map(|registry| registry.tags.keys()) {
            let name = path.strip_prefix(b"registry/").unwrap_or(path);
            let repository = name.rsplitn(2, |byte| *byte == b':').last().unwrap_or(name);
            kinds.entry(b"repositories").or_default().insert(repository);
        }
        kinds
            .into_iter()
            .map(|(kind, names)| (escaped_short(kind), names.into_iter().map(escaped_short).collect()))
            .collect()
    }

    /// Passes the objects to `sink`, until that stops. Returns a finding if it has asked for content that is not there.
    fn walk(&self, sink: &mut dyn Sink) -> io::Result<Option<Finding>> {
        let (mut first_unread, mut unread) = (None, 0_u64);
        for object in self.iter() {
            let mut flow = ControlFlow::Continue(());
            let mut is_complete = true;
            match sink.entry(&object.entry()) {
                MemberAction::Stop => break,
                MemberAction::Skip => {}
                MemberAction::Read => {
                    let read = object.read(|chunk| {
                        flow = sink.data(chunk);
                        flow
                    });
                    if let Err(finding) = read? {
                        first_unread.get_or_insert(finding);
                        (is_complete, unread) = (false, unread + 1);
                    }
                }
            }
            if flow.is_break() || sink.end(is_complete).is_break() {
                break;
            }
        }
        if let (Some(finding), 2..) = (&mut first_unread, unread) {
            finding.message += &format!(", like those of {}", counted(unread - 1, "other tag"));
        }
        Ok(first_unread)
    }
}

impl Settled<ClusterObjects> {
    /// Passes the objects to the sink that `new_sink` makes, as if they were the members of the archive.
    ///
    /// # Errors
    /// Fails if the temporary file cannot be read.
    #[doc(hidden)]
    pub fn walk<S: Sink>(self, new_sink: impl FnOnce(&ClusterObjects) -> S) -> Result<Settled<S>, Error> {
        self.try_map_with_outcome(|objects, outcome| {
            let mut sink = new_sink(&objects);
            let walked = objects.walk(&mut sink);
            outcome.findings.extend(walked.map_err(|error| Error::Input { archive: outcome.archive.clone(), error })?);
            Ok(sink)
        })
    }
}

impl<'a> ClusterObject<'a> {
    /// Returns the header of the file that stands for the object.
    pub fn entry(&self) -> Entry<'a> {
        let size = match &self.content {
            Content::InMemory(bytes) => to_u64(bytes.len()),
            Content::Value(_, value) => value.end - value.start,
            Content::Manifest(registry, sha256) => {
                sha256.and_then(|sha256| registry.size_of(sha256)).unwrap_or(UNKNOWN_SIZE)
            }
        };
        Entry { size, stored_size: size, mode: 0o600, mtime: self.modified, ..Entry::new(self.path, EntryKind::File) }
    }

    /// Returns the object as a listing shows it. Only a tag has a digest there.
    pub fn listed(&self) -> StoredMember<'a> {
        let sha256 = if let Content::Manifest(_, sha256) = self.content { sha256.copied() } else { None };
        StoredMember::new(self.entry(), sha256.map(|sha256| Digests { sha256: Some(sha256), ..Digests::default() }))
    }

    /// Returns the digest of the content, which is only for comparisons unless the object is a tag.
    ///
    /// # Errors
    /// Fails if the temporary file cannot be read.
    pub fn digests(&self) -> io::Result<Option<Digests>> {
        if self.is_tag() {
            return Ok(self.listed().digests);
        }
        let mut sha256 = Sha256::new();
        let read = self.read(|chunk| {
            sha256.update(&chunk.bytes);
            ControlFlow::Continue(())
        })?;
        Ok(read.ok().map(|()| Digests { sha256: Some(sha256.finish()), ..Digests::default() }))
    }

    pub(crate) fn is_tag(&self) -> bool {
        matches!(self.content, Content::Manifest(..))
    }

    /// Returns the registry and the digest, if the object is a tag.
    pub(super) fn tag(&self) -> Option<(&'a Registry, Option<&'a [u8; 32]>)> {
        if let Content::Manifest(registry, sha256) = self.content { Some((registry, sha256)) } else { None }
    }

    /// Returns the path of the file that `extract` writes. A key with other keys below it cannot be a file itself.
    pub(crate) fn extracted_path(&self) -> Vec<u8> {
        let directory = [self.path, b"/"].concat();
        let Content::Value(etcd, _) = self.content else { return self.path.to_vec() };
        let next = etcd.values.range::<[u8], _>((Bound::Included(&directory[..]), Bound::Unbounded)).next();
        match next {
            Some((path, _)) if path.starts_with(&directory) => [&directory, VALUE_FILE].concat(),
            _ => self.path.to_vec(),
        }
    }

    /// Passes the content to `receive`, until that returns `Break`. The inner error says why there is none.
    pub(crate) fn read(&self, mut receive: impl FnMut(&Chunk) -> ControlFlow<()>) -> io::Result<Result<(), Finding>> {
        let mut send = |bytes: Vec<u8>| receive(&Chunk { offset: 0, bytes: cleared_on_drop(bytes) });
        match &self.content {
            Content::InMemory(bytes) => _ = send(bytes.to_vec()),
            Content::Value(etcd, value) => {
                for piece in etcd.snapshot.pieces(value.clone()) {
                    if send(piece?).is_break() {
                        break;
                    }
                }
            }
            Content::Manifest(registry, sha256) => match sha256.map(|sha256| registry.manifest(sha256)).transpose()? {
                Some(Some(manifest)) => _ = send(manifest),
                _ => return Ok(Err(self.lacks("its manifest"))),
            },
        }
        Ok(Ok(()))
    }

    /// Reports that the archive does not have an intact `part` of this tag's image.
    pub(super) fn lacks(&self, part: &str) -> Finding {
        let name = escaped_short(self.path);
        if matches!(self.tag(), Some((registry, Some(_))) if !registry.has_storage) {
            let message = format!("the archive has the tag {name}, but not {part}");
            return Finding::new(&code::OBJECTS_UNKNOWN, Location::whole(), message).with_fix(
                "Run `cat` or `extract` on the backup of the images, and give this archive with --metadata.",
            );
        }
        let message = format!("{name} cannot be read, because {part} is missing or damaged");
        Finding::new(&code::OBJECTS_DAMAGED, Location::whole(), message)
    }
}
