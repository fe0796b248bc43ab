//! Passes the members of an archive to the readers of the stores that are wanted.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use bytes::Bytes;
use veritar_archive::{ExpectedContent, FileName, MemberAction, Sink};
use veritar_core::{ClusterStore, Entry, Limits, StoreProblem, base_name, escaped_short, normalized};
use veritar_io::{Chunk, zeros};

use super::etcd::EtcdFiles;
use super::object::ClusterObjects;
use super::registry::RegistryFiles;
use super::swarm::SwarmFiles;
use super::{ObjectQuery, ObjectUse};
use crate::options::ReadOptions;

/// The words by which the name of an inner archive suggests a store.
const NAMES_OF_STORES: [(ClusterStore, &[&str]); 3] = [
    (ClusterStore::Etcd, &["etcd", "ucp", "mke"]),
    (ClusterStore::Registry, &["registry", "dtr", "msr"]),
    (ClusterStore::Swarm, &["swarm"]),
];

/// Collects the stores of an archive. By default, it keeps only what a census needs of a swarm.
#[derive(Default)]
pub(crate) struct ObjectCollector {
    stores: Vec<ClusterStore>,
    /// Whether the log of a swarm is passed over.
    skips_swarm: bool,
    pub(crate) swarm: SwarmFiles,
    etcd: Option<EtcdFiles>,
    registry: Option<RegistryFiles>,
    /// The first inner archive, and the first one whose name suggests each store.
    first_inner_archive: Option<String>,
    suspected: Vec<(ClusterStore, String)>,
    /// Whether any file belongs to a store, even to one that is not wanted. The inner archives are then no backups.
    has_file_of_store: bool,
    newest_member: Option<i64>,
    /// The stores of which an incremental archive only lists a file.
    pub(crate) incomplete_stores: BTreeSet<ClusterStore>,
}

/// Returns the store that the file at the normalised `path` belongs to, as far as the path shows that.
pub fn store_of_file(path: &[u8]) -> Option<ClusterStore> {
    ClusterStore::ALL.into_iter().find(|store| match store {
        ClusterStore::Etcd => EtcdFiles::may_be_of_etcd(path),
        ClusterStore::Registry => RegistryFiles::may_be_of_registry(path),
        ClusterStore::Swarm => SwarmFiles::may_be_of_swarm(path),
    })
}

impl ObjectCollector {
    pub(super) fn new(query: &ObjectQuery, options: &ReadOptions) -> Self {
        let mut collector = Self::for_verification(query.stores.clone(), &options.limits, options.threads);
        collector.skips_swarm = !query.stores.contains(&ClusterStore::Swarm);
        if let Some(registry) = &mut collector.registry {
            let metadata = query.metadata.as_ref().and_then(|objects| objects.registry.as_ref());
            *registry = RegistryFiles::new(query.purpose != ObjectUse::List, metadata, &options.limits);
        }
        collector
    }

    /// Collects the names of the objects in `stores`, and in any case what a census needs.
    pub(crate) fn for_verification(stores: Vec<ClusterStore>, limits: &Limits, threads: usize) -> Self {
        let has = |store| stores.contains(&store);
        Self {
            swarm: if has(ClusterStore::Swarm) { SwarmFiles::for_objects(limits) } else { SwarmFiles::default() },
            etcd: has(ClusterStore::Etcd).then(|| EtcdFiles::new(limits, threads)),
            registry: has(ClusterStore::Registry).then(|| RegistryFiles::new(false, None, limits)),
            stores,
            ..Self::default()
        }
    }

    /// Whether any objects are wanted.
    pub(crate) fn has_stores(&self) -> bool {
        !self.stores.is_empty()
    }

    /// Begins the member at the normalised `path`, and returns whether its content is needed.
    pub(crate) fn begin(&mut self, path: &[u8], entry: &Entry<'_>) -> bool {
        let mut is_needed = !self.skips_swarm && self.swarm.begin(path, entry);
        is_needed |= self.etcd.as_mut().is_some_and(|etcd| etcd.begin(path, entry));
        is_needed |= self.registry.as_mut().is_some_and(|registry| registry.begin(path, entry));
        if self.has_stores() && entry.kind.is_file() {
            self.newest_member = self.newest_member.max(Some(entry.mtime.seconds));
            self.has_file_of_store = self.has_file_of_store || store_of_file(path).is_some();
            self.note_inner_archive(path);
        }
        is_needed
    }

    fn note_inner_archive(&mut self, path: &[u8]) {
        if FileName::new(path).promise() != ExpectedContent::Archive {
            return;
        }
        let (name, path) = (String::from_utf8_lossy(base_name(path)).to_lowercase(), escaped_short(path));
        for (store, words) in NAMES_OF_STORES {
            let is_first = self.suspected.iter().all(|(known, _)| *known != store);
            if is_first && words.iter().any(|word| name.contains(word)) {
                self.suspected.push((store, path.clone()));
            }
        }
        self.first_inner_archive.get_or_insert(path);
    }

    pub(crate) fn add_data(&mut self, bytes: &Bytes) {
        self.swarm.data(bytes);
        self.add_to_others(bytes);
    }

    fn add_to_others(&mut self, bytes: &Bytes) {
        if let Some(etcd) = &mut self.etcd {
            etcd.data(bytes);
        }
        if let Some(registry) = &mut self.registry {
            registry.data(bytes);
        }
    }

    fn are_others_reading(&self) -> bool {
        self.etcd.as_ref().is_some_and(EtcdFiles::is_reading)
            || self.registry.as_ref().is_some_and(RegistryFiles::is_reading)
    }

    pub(crate) fn add_hole(&mut self, bytes: u64) {
        self.swarm.hole(bytes);
        for piece in zeros(bytes) {
            if !self.are_others_reading() {
                break;
            }
            self.add_to_others(&piece);
        }
    }

    pub(crate) fn end_member(&mut self) {
        self.swarm.end();
        if let Some(etcd) = &mut self.etcd {
            etcd.end();
        }
        if let Some(registry) = &mut self.registry {
            registry.end();
        }
    }

    /// Returns the objects. Afterwards, only [`Self::swarm`] is of use.
    pub(crate) fn take_objects(&mut self) -> ClusterObjects {
        let mut problems = Vec::new();
        for store in self.stores.extract_if(.., |store| self.incomplete_stores.contains(store)) {
            let reason =
                "the archive is an increment, which lacks the unchanged files; extract its chain, and pack that";
            problems.push(StoreProblem::unread(store, reason));
        }

        let is_wanted = |store| self.stores.contains(&store);
        let etcd = self.etcd.take().filter(|_| is_wanted(ClusterStore::Etcd));
        let registry = self.registry.take().filter(|_| is_wanted(ClusterStore::Registry));
        let lacks_metadata = registry.as_ref().is_some_and(RegistryFiles::lacks_metadata);
        let etcd = known(etcd.map(EtcdFiles::finish), &mut problems);
        let registry = known(registry.map(RegistryFiles::finish), &mut problems);
        let swarm = known(is_wanted(ClusterStore::Swarm).then(|| self.swarm.objects()), &mut problems);

        let mut objects = ClusterObjects {
            other_swarms: swarm.as_ref().and_then(|_| self.swarm.other_swarms()),
            etcd,
            registry,
            swarm,
            problems,
            lacks_metadata,
            inner_archive: self.first_inner_archive.take().filter(|_| !self.has_file_of_store),
            newest_member: self.newest_member,
        };
        for (store, path) in self.suspected.drain(..).filter(|(store, _)| self.stores.contains(store)) {
            if !objects.has_store(store) {
                let reason = format!("they may be in the inner archive {path}; open it with --inside");
                objects.problems.push(StoreProblem::unread(store, reason));
            }
        }
        objects
    }
}

/// Returns the objects of a store that was read, or adds the reason why they are unknown to `problems`.
fn known<T>(read: Option<Result<Option<T>, StoreProblem>>, problems: &mut Vec<StoreProblem>) -> Option<T> {
    read?.map_err(|problem| problems.push(problem)).ok()?
}

impl Sink for ObjectCollector {
    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        // tar does not extract the members after the first end-of-archive marker.
        let is_needed = entry.archive == 0 && self.begin(&normalized(entry.path), entry);
        if is_needed { MemberAction::Read } else { MemberAction::Skip }
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        self.add_data(&chunk.bytes);
        ControlFlow::Continue(())
    }

    fn hole(&mut self, bytes: u64) -> ControlFlow<()> {
        self.add_hole(bytes);
        ControlFlow::Continue(())
    }

    fn skip_hole(&mut self) -> bool {
        // The content of a file that turns out to be no store does not matter.
        !self.are_others_reading() && !self.swarm.is_reading()
    }

    fn end(&mut self, _is_complete: bool) -> ControlFlow<()> {
        self.end_member();
        ControlFlow::Continue(())
    }
}
