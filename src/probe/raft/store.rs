//! Reconstructs the objects of a Swarm, such as services and secrets, from the newest snapshot and the later entries.
//!
//! The probes only check that Docker could read the log. This module interprets it, so that the objects can be compared
//! with those that a restored Docker engine lists. Numbers such as the 2 in `bytes_field(file, 2)` are protobuf field
//! numbers from the definitions of etcd and SwarmKit.
//!
//! The state of a Swarm is a Raft log, a sequence of entries that are numbered by their *index* and stored in
//! write-ahead log (WAL) files. Only *committed* entries, which a majority of the managers has confirmed, take effect.

use std::collections::{BTreeMap, BTreeSet};

use sha2::{Digest as _, Sha256};
use veritar_core::Limits;
use zeroize::Zeroizing;

use super::encryption::MaybeEncrypted;
use super::frames::{ENTRY, FileEnd, FrameReader, RecordHandler, SNAPSHOT, STATE, WalRecord};
use super::key_file::SwarmKeyFile;
use super::object_content::SwarmContent;
use super::protobuf::{FieldValue, Malformed, ProtobufFields, bytes_field, number_field, repeated_field};
use crate::kind::{ProbeInput, ProbeSettings};

/// The label of networks that the engine makes on every node and does not list.
const PREDEFINED_LABEL: &[u8] = b"com.docker.swarm.predefined";

/// The label by which engines before 17.05 mark the ingress network.
const OLD_INGRESS_LABEL: &[u8] = b"com.docker.swarm.internal";

/// A kind of object that an engine lists.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SwarmObjectKind {
    /// A secret.
    Secret,
    /// A config.
    Config,
    /// A service.
    Service,
    /// An overlay network.
    Network,
    /// A node.
    Node,
}

impl SwarmObjectKind {
    /// All kinds.
    pub const ALL: [Self; 5] = [Self::Secret, Self::Config, Self::Service, Self::Network, Self::Node];

    /// Its name in messages and reports.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Secret => "secret",
            Self::Config => "config",
            Self::Service => "service",
            Self::Network => "network",
            Self::Node => "node",
        }
    }

    /// Returns the kind of object that this field of SwarmKit's `StoreAction` holds.
    fn from_action_field(field: u64) -> Option<Self> {
        match field {
            2 => Some(Self::Node),
            3 => Some(Self::Service),
            5 => Some(Self::Network),
            7 => Some(Self::Secret),
            10 => Some(Self::Config),
            _ => None,
        }
    }

    /// The kind of the objects in this field of SwarmKit's `StoreSnapshot`.
    fn from_snapshot_field(field: u64) -> Option<Self> {
        match field {
            1 => Some(Self::Node),
            2 => Some(Self::Service),
            3 => Some(Self::Network),
            6 => Some(Self::Secret),
            9 => Some(Self::Config),
            _ => None,
        }
    }
}

/// The properties of an object other than its kind and ID.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SwarmObject {
    /// The name of the object. It is empty for a node.
    pub name: String,
    /// The index of the log entry that precedes the last change to the object.
    pub version: u64,
    /// The SHA-256 of a config's data. Docker does not reveal the content of other kinds of objects.
    pub data: Option<[u8; 32]>,
}

/// The objects of a Swarm by kind and ID.
pub type SwarmObjects = BTreeMap<(SwarmObjectKind, String), SwarmObject>;

/// The settings of overlay networks, which are fixed when a Swarm is created. A number is 0 if it is not set.
#[derive(Debug, Clone, Default)]
pub struct SwarmNetwork {
    /// The ranges of addresses.
    pub pools: Vec<String>,
    /// The length of the prefix of each network.
    pub subnet_size: u64,
    /// The UDP port of their traffic.
    pub port: u64,
}

impl SwarmNetwork {
    /// Reads SwarmKit's `Cluster`.
    fn parse(cluster: &[u8]) -> Result<Self, Malformed> {
        let (mut fields, mut pools) = (ProtobufFields(cluster), Vec::new());
        while let Some(field) = fields.next()? {
            if let (11, FieldValue::Bytes(pool)) = field {
                pools.push(String::from_utf8_lossy(pool).into_owned());
            }
        }
        Ok(Self { pools, subnet_size: number_field(cluster, 12)?, port: number_field(cluster, 13)? })
    }
}

/// A change to one object. `object` is its new state, or `None` if it was removed.
struct ObjectChange {
    key: (SwarmObjectKind, String),
    object: Option<SwarmObject>,
    content: Option<Box<SwarmContent>>,
}

/// The content of the objects of a Swarm by kind and ID.
type SwarmContents = BTreeMap<(SwarmObjectKind, String), SwarmContent>;

/// Reads the log of one node. Add the snapshot first, if there is one, and then the WAL files in order of their names.
pub struct SwarmStore {
    keys: Vec<Zeroizing<Vec<u8>>>,
    objects: SwarmObjects,
    /// It is only present on request.
    contents: Option<SwarmContents>,
    snapshot_index: u64,
    /// The changes by the index of their log entry.
    changes: BTreeMap<u64, Vec<ObjectChange>>,
    /// The index of the last committed entry.
    commit: u64,
    /// Index of the last entry, or of a later snapshot.
    last_index: u64,
    network: SwarmNetwork,
    ingress_networks: BTreeSet<String>,
}

impl SwarmStore {
    /// Creates an empty store from the content of `swarm-node.key`. Returns `None` if that file is locked or has no
    /// keys for the log.
    pub fn new(key_file: &[u8]) -> Option<Self> {
        let keys = SwarmKeyFile::parse(key_file)?.decrypt(None).filter(|keys| !keys.is_empty())?;
        Some(Self {
            keys,
            objects: BTreeMap::new(),
            contents: None,
            snapshot_index: 0,
            changes: BTreeMap::new(),
            commit: 0,
            last_index: 0,
            network: SwarmNetwork::default(),
            ingress_networks: BTreeSet::new(),
        })
    }

    /// Makes [`Self::finish_with_contents`] return the content of the objects.
    pub fn keep_contents(&mut self) {
        self.contents = Some(SwarmContents::new());
    }

    /// Adds the newest snapshot.
    ///
    /// # Errors
    /// Fails if the snapshot is damaged or encrypted with another key.
    pub fn add_snapshot(&mut self, file: Vec<u8>) -> Result<(), String> {
        let damaged = |Malformed| "the snapshot is damaged".to_owned();
        // The file is etcd's `snappb.Snapshot`. Its `content` is a `raftpb.Snapshot`. The `record` in that message is
        // SwarmKit's encrypted snapshot.
        let content = bytes_field(&file, 2).map_err(damaged)?;
        let record = bytes_field(content, 1).map_err(damaged)?;
        let metadata = bytes_field(content, 2).map_err(damaged)?;
        self.snapshot_index = number_field(metadata, 2).map_err(damaged)?;
        self.last_index = self.snapshot_index;
        // A snapshot can have 128 MB, so at most two copies of it exist at a time.
        let record = MaybeEncrypted::parse(record);
        drop(file);
        let snapshot = self.decrypt(record).ok_or("the snapshot cannot be decrypted")?;
        let store = bytes_field(&snapshot, 3).map_err(damaged)?;
        self.network = bytes_field(store, 5).and_then(SwarmNetwork::parse).unwrap_or_default();
        let mut fields = ProtobufFields(store);
        while let Some((field, value)) = fields.next().map_err(damaged)? {
            if let (Some(kind), FieldValue::Bytes(object)) = (SwarmObjectKind::from_snapshot_field(field), value) {
                if kind == SwarmObjectKind::Network {
                    self.note_ingress(object).map_err(damaged)?;
                }
                let change = self.parse_change(kind, object, false).map_err(damaged)?;
                self.apply(change);
            }
        }
        Ok(())
    }

    /// Adds the next WAL file, which has `size` bytes and arrives in `pieces`.
    ///
    /// # Errors
    /// Fails if the file is damaged or encrypted with another key.
    pub fn add_log(
        &mut self,
        size: u64,
        pieces: impl IntoIterator<Item = Vec<u8>>,
        limits: &Limits,
    ) -> Result<(), String> {
        let settings = ProbeSettings::new();
        let input = ProbeInput { path: b"", size, settings: &settings, limits, restore_time: None };
        let mut frames = FrameReader::new(&input);
        for piece in pieces {
            frames.feed(&piece, self);
        }
        match (frames.finish(), frames.faults.first()) {
            (FileEnd::Damaged, Some(fault)) => Err(fault.message.clone()),
            (FileEnd::Damaged, None) => Err("the log is damaged".to_owned()),
            _ => Ok(()),
        }
    }

    /// Returns the settings of overlay networks.
    pub fn network(&self) -> &SwarmNetwork {
        &self.network
    }

    /// Returns the IDs of the networks that carry the routing mesh, or once did.
    pub fn ingress_networks(&self) -> &BTreeSet<String> {
        &self.ingress_networks
    }

    /// Applies all committed changes and returns the objects, except the internal ones that Docker does not list.
    ///
    /// # Errors
    /// Fails if the log ends before the last committed entry.
    pub fn finish(self) -> Result<SwarmObjects, String> {
        self.finish_with_contents().map(|(objects, _)| objects)
    }

    /// Like [`Self::finish`], and also returns the contents that were kept.
    ///
    /// # Errors
    /// Fails if the log ends before the last committed entry.
    pub fn finish_with_contents(mut self) -> Result<(SwarmObjects, SwarmContents), String> {
        let commit = self.commit;
        if commit > self.last_index {
            return Err(missing_entries(self.last_index, commit));
        }
        self.apply_committed();
        Ok((self.objects, self.contents.unwrap_or_default()))
    }

    /// Applies the changes that no later leader can replace, so that their old contents take no memory.
    fn apply_committed(&mut self) {
        while let Some(entry) = self.changes.first_entry().filter(|entry| *entry.key() <= self.commit) {
            for change in entry.remove() {
                self.apply(change);
            }
        }
    }

    fn apply(&mut self, ObjectChange { key, object, content }: ObjectChange) {
        if let Some(contents) = &mut self.contents {
            match content {
                Some(content) => contents.insert(key.clone(), *content),
                None => contents.remove(&key),
            };
        }
        match object {
            Some(object) => self.objects.insert(key, object),
            None => self.objects.remove(&key),
        };
    }

    /// Parses a `StoreAction`. Returns `None` if it concerns a kind that no engine lists.
    fn parse_action(&self, action: &[u8]) -> Result<Option<ObjectChange>, Malformed> {
        const REMOVE: u64 = 3;
        let is_removed = number_field(action, 1)? == REMOVE;
        let mut fields = ProtobufFields(action);
        while let Some((field, value)) = fields.next()? {
            if let (Some(kind), FieldValue::Bytes(object)) = (SwarmObjectKind::from_action_field(field), value) {
                return self.parse_change(kind, object, is_removed).map(Some);
            }
        }
        Ok(None)
    }

    fn parse_change(&self, kind: SwarmObjectKind, stored: &[u8], is_removed: bool) -> Result<ObjectChange, Malformed> {
        let (id, object) = parse_object(kind, stored)?;
        let object = object.filter(|_| !is_removed);
        let mut content = None;
        if object.is_some() && self.contents.is_some() {
            content = Some(Box::new(SwarmContent::parse(kind, stored, self.ingress_networks.contains(&id))?));
        }
        Ok(ObjectChange { key: (kind, id), object, content })
    }

    fn decrypt(&self, record: Option<MaybeEncrypted>) -> Option<Zeroizing<Vec<u8>>> {
        let record = record?;
        self.keys.iter().find_map(|key| record.decrypt(key))
    }

    fn note_ingress(&mut self, network: &[u8]) -> Result<(), Malformed> {
        // Field 7 of the specification is its flag `ingress`.
        let specification = bytes_field(network, 3)?;
        if number_field(specification, 7)? != 0 || has_label(bytes_field(specification, 1)?, OLD_INGRESS_LABEL)? {
            self.ingress_networks.insert(String::from_utf8_lossy(bytes_field(network, 1)?).into_owned());
        }
        Ok(())
    }

    fn add_entry(&mut self, data: &[u8]) -> Result<(), String> {
        let damaged = |Malformed| "malformed entry".to_owned();
        let index = number_field(data, 3).map_err(damaged)?;
        // A copy can leave old files behind, and a gap after those does not matter.
        if index.saturating_sub(1) > self.last_index.max(self.snapshot_index) {
            return Err(missing_entries(self.last_index, index.saturating_sub(1)));
        }
        self.last_index = index;
        // An index can occur again, because a new leader replaces uncommitted entries. Drop the changes from it on.
        self.changes.split_off(&index);
        // Type 0 is a normal entry, which changes objects. The other types add or remove managers.
        let is_change = number_field(data, 1).map_err(damaged)? == 0;
        let record = bytes_field(data, 4).map_err(damaged)?;
        let has_changes = is_change && !record.is_empty();
        if index <= self.snapshot_index || !has_changes {
            return Ok(());
        }
        let request =
            self.decrypt(MaybeEncrypted::parse(record)).ok_or_else(|| format!("entry {index} cannot be decrypted"))?;
        let mut changes = Vec::new();
        let mut fields = ProtobufFields(&request);
        while let Some((field, value)) = fields.next().map_err(damaged)? {
            if let (2, FieldValue::Bytes(action)) = (field, value) {
                self.note_ingress(bytes_field(action, 5).map_err(damaged)?).map_err(damaged)?;
                changes.extend(self.parse_action(action).map_err(damaged)?);
                if let Ok(cluster @ [_, ..]) = bytes_field(action, 6) {
                    self.network = SwarmNetwork::parse(cluster).unwrap_or_default();
                }
            }
        }
        if !changes.is_empty() {
            changes.shrink_to_fit();
            self.changes.insert(index, changes);
        }
        Ok(())
    }
}

impl RecordHandler for SwarmStore {
    fn handle(&mut self, record: &WalRecord<'_>) -> Result<(), String> {
        match record.record_type {
            ENTRY => self.add_entry(record.data),
            STATE => {
                let commit = number_field(record.data, 3).map_err(|Malformed| "malformed state")?;
                self.commit = self.commit.max(commit);
                self.apply_committed();
                Ok(())
            }
            SNAPSHOT => {
                // A manager that has fallen far behind receives a snapshot instead of the entries that it missed.
                let index = number_field(record.data, 1).map_err(|Malformed| "malformed snapshot")?;
                self.last_index = self.last_index.max(index);
                Ok(())
            }
            _ => Ok(()),
        }
    }
}

/// Says that the entries after `last`, up to `end`, are not in the log.
fn missing_entries(last: u64, end: u64) -> String {
    let first = last.saturating_add(1);
    if first == end { format!("entry {first} is missing") } else { format!("entries {first} to {end} are missing") }
}

/// Returns the ID and the properties of an object. The properties are `None` if Docker only uses the object internally.
/// All kinds begin with the same fields: the ID (1), the metadata (2) and the specification (3).
fn parse_object(kind: SwarmObjectKind, object: &[u8]) -> Result<(String, Option<SwarmObject>), Malformed> {
    let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
    let specification = bytes_field(object, 3)?;
    let annotations = bytes_field(specification, 1)?;
    let metadata = bytes_field(object, 2)?;
    let version = number_field(bytes_field(metadata, 1)?, 1)?;
    let data = match kind {
        SwarmObjectKind::Config => Some(Sha256::digest(bytes_field(specification, 2)?).into()),
        _ => None,
    };
    let is_hidden = match kind {
        // Field 4 of a secret is its flag `internal`.
        SwarmObjectKind::Secret => number_field(object, 4)? != 0,
        SwarmObjectKind::Network => has_label(annotations, PREDEFINED_LABEL)?,
        _ => false,
    };
    let (id, name) = (text(bytes_field(object, 1)?), text(bytes_field(annotations, 1)?));
    Ok((id, (!is_hidden).then_some(SwarmObject { name, version, data })))
}

fn has_label(annotations: &[u8], name: &[u8]) -> Result<bool, Malformed> {
    for label in repeated_field(annotations, 2)? {
        if bytes_field(label, 1)? == name {
            return Ok(true);
        }
    }
    Ok(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_must_reach_its_last_committed_entry() {
        for (last_index, is_complete) in [(5, true), (4, false)] {
            let (keys, objects, contents, changes, network, ingress_networks, snapshot_index) = Default::default();
            let store = SwarmStore {
                keys,
                objects,
                contents,
                changes,
                network,
                ingress_networks,
                snapshot_index,
                commit: 5,
                last_index,
            };
            assert_eq!(store.finish().is_ok(), is_complete);
        }
    }
}
