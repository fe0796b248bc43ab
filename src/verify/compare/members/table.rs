//! Stores the members of an archive compactly. Each takes about 110 bytes plus its path.

use std::borrow::Cow;

use veritar_core::{EntryKind, HashIndex, KeyHash, Timestamp};

use super::member::{ComparedMember, Owner};

/// Members indexed by their path. If several have the same path, the last one wins, as it does in an extraction.
#[derive(Debug, Default)]
pub(crate) struct MemberTable {
    records: Vec<PackedMember>,
    /// The paths and link targets of all members, concatenated.
    text: Vec<u8>,
    owners: Vec<Owner<'static>>,
    /// Maps an owner to its index in `owners`. Indices are stored as the bytes of a `u32`.
    owner_indexes: HashIndex<[u8; 4]>,
    /// The total size of the names in `owners`.
    owner_bytes: usize,
    /// Maps a path to its index in `records`.
    by_path: HashIndex<[u8; 4]>,
}

#[derive(Debug)]
struct PackedMember {
    /// The offset of the path in `MemberTable::text`. The link target follows directly after the path.
    start: usize,
    path_bytes: u32,
    target_bytes: u32,
    size: u64,
    seconds: i64,
    nanoseconds: u32,
    owner: u32,
    attributes: u64,
    mode: u32,
    kind: EntryKind,
    has_digest: bool,
    /// Whether the member was removed or replaced.
    is_removed: bool,
    sha256: [u8; 32],
}

impl MemberTable {
    /// Adds a member. Returns false if there are too many.
    pub(crate) fn insert(&mut self, member: &ComparedMember<'_>) -> bool {
        let Ok(index) = u32::try_from(self.records.len()) else { return false };
        let Ok(path_bytes) = u32::try_from(member.path.len()) else { return false };
        let Ok(target_bytes) = u32::try_from(member.target.len()) else { return false };

        let start = self.text.len();
        self.text.extend_from_slice(&member.path);
        self.text.extend_from_slice(&member.target);
        let owner = self.owner_index(&member.owner);
        self.records.push(PackedMember {
            start,
            path_bytes,
            target_bytes,
            size: member.size,
            seconds: member.mtime.seconds,
            nanoseconds: member.mtime.nanoseconds,
            owner,
            attributes: member.attributes,
            mode: member.mode,
            kind: member.kind,
            has_digest: member.sha256.is_some(),
            is_removed: false,
            sha256: member.sha256.unwrap_or_default(),
        });
        let replaced = self.by_path.insert(KeyHash::of(&*member.path), index.to_ne_bytes());
        self.mark_removed(replaced);
        true
    }

    /// Returns the index of `owner` in `self.owners`, and adds it if it is new.
    fn owner_index(&mut self, owner: &Owner<'_>) -> u32 {
        let hash = KeyHash::of((owner.uid, owner.gid, &*owner.uname, &*owner.gname));
        if let Some(index) = self.owner_indexes.get(hash) {
            return u32::from_ne_bytes(index);
        }
        // The conversion cannot fail, because there are no more owners than members.
        let index = u32::try_from(self.owners.len()).unwrap_or(u32::MAX);
        let owned = |name: &[u8]| -> Cow<'static, [u8]> { Cow::Owned(name.to_vec()) };
        let (uname, gname) = (owned(&owner.uname), owned(&owner.gname));
        self.owner_bytes = self.owner_bytes.saturating_add(uname.len()).saturating_add(gname.len());
        self.owners.push(Owner { uid: owner.uid, gid: owner.gid, uname, gname });
        self.owner_indexes.insert(hash, index.to_ne_bytes());
        index
    }

    /// Removes the member at `path`, if there is one.
    pub(crate) fn remove(&mut self, path: &[u8]) {
        self.mark_removed(self.find(path).map(u32::to_ne_bytes));
    }

    fn mark_removed(&mut self, index: Option<[u8; 4]>) {
        if let Some(record) = index.and_then(|index| self.records.get_mut(u32::from_ne_bytes(index) as usize)) {
            record.is_removed = true;
        }
    }

    /// Returns the index of the member at `path`.
    pub(crate) fn find(&self, path: &[u8]) -> Option<u32> {
        let index = u32::from_ne_bytes(self.by_path.get(KeyHash::of(path))?);
        let record = self.records.get(index as usize)?;
        if record.is_removed { None } else { Some(index) }
    }

    /// Returns the member with this index.
    pub(crate) fn get(&self, index: u32) -> Option<ComparedMember<'_>> {
        let record = self.records.get(index as usize)?;
        let text = self.text.get(record.start..)?;
        let (path, text) = text.split_at_checked(record.path_bytes as usize)?;
        let owner = self.owners.get(record.owner as usize)?;
        Some(ComparedMember {
            path: Cow::Borrowed(path),
            kind: record.kind,
            size: record.size,
            sha256: record.has_digest.then_some(record.sha256),
            mode: record.mode,
            owner: Owner {
                uid: owner.uid,
                gid: owner.gid,
                uname: Cow::Borrowed(&owner.uname),
                gname: Cow::Borrowed(&owner.gname),
            },
            mtime: Timestamp { seconds: record.seconds, nanoseconds: record.nanoseconds },
            target: Cow::Borrowed(text.get(..record.target_bytes as usize)?),
            attributes: record.attributes,
        })
    }

    /// Returns the path of the member with this index.
    pub(crate) fn path(&self, index: u32) -> &[u8] {
        let path = self.records.get(index as usize).and_then(|record| {
            let text = self.text.get(record.start..)?;
            text.get(..record.path_bytes as usize)
        });
        path.unwrap_or_default()
    }

    /// Returns the indices of all members that have not been removed.
    pub(crate) fn indexes(&self) -> impl Iterator<Item = u32> {
        (0..).zip(&self.records).filter(|(_, record)| !record.is_removed).map(|(index, _)| index)
    }

    /// Returns the memory that the table uses.
    pub(crate) fn held_bytes(&self) -> usize {
        let records = self.records.len().saturating_mul(size_of::<PackedMember>());
        let owners = self.owners.len().saturating_mul(size_of::<Owner<'_>>());
        [records, self.text.len(), owners, self.owner_bytes, self.owner_indexes.held_bytes(), self.by_path.held_bytes()]
            .into_iter()
            .fold(0, usize::saturating_add)
    }
}
