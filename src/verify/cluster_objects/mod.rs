//! Reads the objects of a cluster, such as its services, the keys of its etcd and the tags of its registry.
//!
//! ```text
//!                               ┌─► swarm ────┐
//! members ──► ObjectCollector ──┼─► etcd ─────┼──► ClusterObjects ──► the code that handles files
//!                               └─► registry ─┘
//! ```
//! The collector keeps the *stores* during the ordinary read. Their files can come in any order, and a later one can
//! change any object, so the objects are only known once the archive has settled. They then look like files with the
//! mode 0600, sorted by path and without directories.

mod collector;
mod etcd;
mod image;
mod object;
mod path;
mod registry;
mod spooled_file;
mod swarm;

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::sync::Arc;

use veritar_core::code;
use veritar_core::{ArchiveCondition, ClusterStore, Finding, Location, SecretProvider};

use crate::archive::Archive;
use crate::error::Error;
use crate::options::ReadOptions;
use crate::query::unchanged::WithUnchanged;
use crate::read::settle::{ReadOutcome, Settled};
use crate::reader::{ArchiveReader, GzipDecoding};
use crate::severity_overrides::SeverityOverrides;

pub(crate) use collector::ObjectCollector;
pub use collector::store_of_file;
pub(crate) use image::{Image, NeededBlob};
pub use object::{ClusterObject, ClusterObjects};
pub(crate) use swarm::{ReplayedSwarm, SwarmFiles};

/// What a command does with the objects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ObjectUse {
    /// It lists or compares all objects, and needs no manifest of an image for that.
    List,
    /// It searches the content of all objects.
    Search,
    /// It hands out some objects, so a broken tag only matters if it is one of them.
    Fetch,
}

/// Says which objects to read.
#[derive(Debug, Clone)]
pub struct ObjectQuery {
    /// The stores to read. The others are skipped.
    pub stores: Vec<ClusterStore>,
    /// What is done with their objects.
    pub purpose: ObjectUse,
    /// Whether it is an error if the archive has none of the stores.
    pub needs_store: bool,
    /// The objects of DTR's metadata, if the archive is the backup of its images.
    pub metadata: Option<Arc<ClusterObjects>>,
    /// The findings that the user has accepted, such as the irregular end that a product always writes.
    pub severities: SeverityOverrides,
}

impl ObjectQuery {
    /// Asks for the stores in which any of the typed `patterns` can match.
    pub fn new<P: AsRef<[u8]>>(patterns: &[P], purpose: ObjectUse, severities: &SeverityOverrides) -> Self {
        let (stores, severities) = (ClusterStore::matching(patterns), severities.without_errors());
        Self { stores, purpose, needs_store: true, metadata: None, severities }
    }
}

/// Reads the objects in `archive`. The findings of the result say which objects are unknown.
///
/// # Errors
/// Fails if the archive cannot be read, or if a secret cannot be fetched.
pub fn read_objects(
    archive: Archive,
    query: &ObjectQuery,
    options: &ReadOptions,
    secrets: &mut dyn SecretProvider,
) -> Result<Settled<ClusterObjects>, Error> {
    let modified = archive.modified();
    let reader = ArchiveReader::open_for(archive, options, secrets, GzipDecoding::Parallel)?;
    let is_single_file = reader.is_single_file();
    let incomplete_stores = RefCell::new(BTreeSet::new());
    let add_unchanged = |path: &[u8]| incomplete_stores.borrow_mut().extend(store_of_file(path));
    let sink = WithUnchanged::new(ObjectCollector::new(query, options), &add_unchanged);
    let collected = reader.walk(sink)?.map(|all| all.sink).settle();
    collected.try_map_with_outcome(|mut collector, outcome| {
        let irregular_end = outcome.irregular_end(&query.severities).map(|finding| query.severities.apply(finding));
        let irregular_end = irregular_end.filter(Finding::is_blocking);
        if irregular_end.is_some() || !outcome.proves_objects() {
            let message = "no objects were read, because the damaged part of the archive could change any of them; use \
                another backup, or try `veritar repair`";
            outcome.findings.extend(irregular_end);
            outcome.findings.push(Finding::new(&code::OBJECTS_DAMAGED, Location::whole(), message));
            return Ok(ClusterObjects::default());
        }
        if collector.swarm.is_locked() {
            collector.swarm.unlock_keys = secrets.unlock_keys().map_err(Error::Secret)?;
        }
        collector.incomplete_stores = incomplete_stores.take();
        let mut objects = collector.take_objects();
        if let Some(etcd) = objects.etcd.as_mut().filter(|_| is_single_file) {
            etcd.modified.seconds = modified.unwrap_or_default();
        }
        outcome.findings.extend(objects.findings(query));
        Ok(objects)
    })
}

impl ReadOutcome {
    /// Whether the archive was read to its end without damage. A missing signature or encryption does not count,
    /// because an archive around this one may have it.
    pub(crate) fn proves_objects(&self) -> bool {
        let waivable = [&code::OPENPGP_UNSIGNED, &code::OPENPGP_NOT_ENCRYPTED];
        let condition = ArchiveCondition::of(self.all_findings().filter(|finding| !waivable.contains(&finding.code)));
        self.is_complete() && condition < ArchiveCondition::Failed
    }
}
