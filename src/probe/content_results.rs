//! Collects the results of the content checks that run on all members, whether or not a rule matches them.
//!
//! Most members are settled as soon as they are added. An SQLite database must be checked together with its log, which
//! is another member, so its result may only be known later.

use std::collections::BTreeMap;
use std::sync::Arc;

use veritar_archive::SingleFile;
use veritar_core::code::Severity;
use veritar_core::known::probed;
use veritar_core::{FindingCounts, Limits, clipped_path, counted};

use crate::by_content::damage_in;
use crate::result::{ContentFault, ProbeResult};
use crate::sqlite::{SqliteDatabases, TaggedMember};

/// The first faulty members are all kept, up to this much memory. A later member is kept only if it has a new kind of
/// fault. It then becomes the *representative* of all further members with that kind of fault, which are only counted.
const MAX_KEPT_BYTES: usize = 16 << 20;

/// The memory for a fault and its later finding, apart from the path and the message.
const FAULT_BYTES: usize = 512;

/// The result of checking one member by its content.
#[derive(Default, Clone)]
pub struct CheckedContent {
    /// The kind of database or dump, if the member is one.
    pub file: Option<SingleFile>,
    /// The result of the check. Its faults are damage, or the warning that a dump runs commands.
    pub result: Arc<ProbeResult>,
    /// The reasons why an inner archive is not a complete backup on its own. They do not apply if the inner archive is
    /// only one part of a larger backup.
    pub incomplete: Vec<ContentFault>,
}

/// A member whose content has faults.
pub struct FaultyMember<T> {
    /// The value that the caller passed to [`ContentResults::add`], or `None` if this member also represents others
    /// that were not kept.
    pub tag: Option<T>,
    /// Its path in the archive.
    pub path: Vec<u8>,
    /// Its offset in the archive.
    pub offset: u64,
    /// The damage in it.
    pub faults: Vec<ContentFault>,
    /// See [`CheckedContent::incomplete`].
    pub incomplete: Vec<ContentFault>,
}

/// The results for all members of an archive. `T` is a tag that the caller attaches to each member.
pub struct ContentResults<T> {
    faulty: Vec<FaultyMember<T>>,
    /// The number of faulty members that were dropped because a kept member represents them.
    omitted: u64,
    /// The faults of those members.
    omitted_faults: FindingCounts,
    kept_bytes: usize,
    databases: SqliteDatabases<T>,
    /// The number of intact databases and dumps of each kind.
    complete: BTreeMap<&'static str, u64>,
}

impl<T> ContentResults<T> {
    /// Creates an empty collection.
    pub fn new(limits: &Limits) -> Self {
        Self {
            faulty: Vec::new(),
            omitted: 0,
            omitted_faults: FindingCounts::default(),
            kept_bytes: 0,
            databases: SqliteDatabases::new(limits),
            complete: BTreeMap::new(),
        }
    }

    /// Adds a member. `tag` is returned with its faults.
    pub fn add(&mut self, tag: T, path: &[u8], offset: u64, content: CheckedContent) {
        let CheckedContent { file, result, incomplete } = content;
        if SqliteDatabases::<T>::accepts(&result) {
            let checked = self.databases.add(tag, path, offset, &result);
            return self.add_databases(checked);
        }
        // Portainer and other programs use the same file format as etcd.
        let is_by_etcd = result.fact(probed::WRITER) == Some("etcd");
        let name = match file {
            Some(SingleFile::EtcdSnapshot) if !is_by_etcd => Some("bbolt database"),
            file => file.map(SingleFile::name),
        };
        let (path, faults) = (clipped_path(path).to_vec(), result.faults().to_vec());
        self.add_member(FaultyMember { tag: Some(tag), path, offset, faults, incomplete }, name);
    }

    fn add_databases(&mut self, checked: Vec<TaggedMember<T>>) {
        for (tag, member) in checked {
            let is_damage = damage_in(&member.result);
            let faults = member.result.faults().iter().filter(|fault| is_damage(fault)).cloned().collect();
            let (path, offset) = (member.path, member.offset);
            let member = FaultyMember { tag: Some(tag), path, offset, faults, incomplete: Vec::new() };
            self.add_member(member, Some(SingleFile::Sqlite.name()));
        }
    }

    /// Keeps a member if it has faults. Otherwise, counts it as an intact database or dump of this `kind`.
    fn add_member(&mut self, member: FaultyMember<T>, kind: Option<&'static str>) {
        if member.all_faults().next().is_none() {
            if let Some(kind) = kind {
                let count = self.complete.entry(kind).or_default();
                *count = count.saturating_add(1);
            }
        } else if self.kept_bytes < MAX_KEPT_BYTES {
            let sizes = member.all_faults().flat_map(|fault| [FAULT_BYTES, member.path.len(), fault.message.len()]);
            self.kept_bytes = sizes.fold(self.kept_bytes, usize::saturating_add);
            self.faulty.push(member);
        } else if member.all_faults().all(|fault| self.is_represented(fault)) {
            self.omitted = self.omitted.saturating_add(1);
            for fault in member.all_faults() {
                self.omitted_faults.add(fault.code, fault.severity.unwrap_or(fault.code.severity), 1);
            }
        } else {
            // This member will represent later ones. The caller may use a tag to lower the severity of one member's
            // faults. Here, that would also play down the faults of the represented members, so the tag is removed.
            self.faulty.push(FaultyMember { tag: None, ..member });
        }
    }

    /// Whether one of the representative members already has a fault with the same code and severity.
    fn is_represented(&self, fault: &ContentFault) -> bool {
        let severity = |fault: &ContentFault| -> Severity { fault.severity.unwrap_or(fault.code.severity) };
        let representatives = self.faulty.iter().rev().take_while(|member| member.tag.is_none());
        let mut known = representatives.flat_map(FaultyMember::all_faults);
        known.any(|known| std::ptr::eq(known.code, fault.code) && severity(known) == severity(fault))
    }

    /// The databases and logs that have not been checked together yet.
    pub fn databases(&self) -> &SqliteDatabases<T> {
        &self.databases
    }

    /// Checks the databases with their logs, and returns the members with faults in the order of the archive. Call it
    /// after the last member, and before [`Self::complete`] and [`Self::omitted`].
    pub fn finish(&mut self) -> Vec<FaultyMember<T>> {
        let checked = self.databases.finish();
        self.add_databases(checked);
        self.faulty.sort_by_key(|member| member.offset);
        std::mem::take(&mut self.faulty)
    }

    /// The number of further members that have the same kinds of faults as the returned ones.
    pub fn omitted(&self) -> u64 {
        self.omitted
    }

    /// Counts the faults of those members.
    pub fn omitted_faults(&self) -> &FindingCounts {
        &self.omitted_faults
    }

    /// Summarises the intact databases and dumps, as in `1 PostgreSQL dump and 2 SQLite databases`. Returns `None` if
    /// there are none.
    pub fn complete(&self) -> Option<String> {
        let counts = self.complete.iter().map(|(name, count)| counted(*count, name));
        let counts: Vec<String> = counts.collect();
        let (last, others) = counts.split_last()?;
        Some(if others.is_empty() { last.clone() } else { format!("{} and {last}", others.join(", ")) })
    }
}

impl<T> FaultyMember<T> {
    fn all_faults(&self) -> impl Iterator<Item = &ContentFault> {
        self.faults.iter().chain(&self.incomplete)
    }
}
