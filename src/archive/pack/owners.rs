//! User and group names from `/etc/passwd` and `/etc/group`.

use std::collections::HashMap;

/// Maps user and group IDs to names. Other name services, such as LDAP, are not queried, because the archive always has
/// the numeric IDs.
#[derive(Debug, Default)]
pub struct OwnerNames {
    users: HashMap<u32, Vec<u8>>,
    groups: HashMap<u32, Vec<u8>>,
}

impl OwnerNames {
    /// Reads the names of this system. The result is empty if the files cannot be read, as in some containers.
    pub fn read() -> Self {
        let read = |path: &str| parse(&std::fs::read(path).unwrap_or_default());
        Self { users: read("/etc/passwd"), groups: read("/etc/group") }
    }

    /// Returns the name of a user, or an empty name if the ID is unknown.
    pub fn user(&self, id: u32) -> &[u8] {
        self.users.get(&id).map(Vec::as_slice).unwrap_or_default()
    }

    /// Returns the name of a group, or an empty name if the ID is unknown.
    pub fn group(&self, id: u32) -> &[u8] {
        self.groups.get(&id).map(Vec::as_slice).unwrap_or_default()
    }
}

/// Maps user and group names to IDs. Like [`OwnerNames`], it queries no other name service.
#[derive(Debug, Default)]
pub(crate) struct OwnerIds {
    users: HashMap<Vec<u8>, u32>,
    groups: HashMap<Vec<u8>, u32>,
}

impl OwnerIds {
    /// Reads the names of this system. The result is empty if the files cannot be read.
    pub(crate) fn read() -> Self {
        let read = |path: &str| {
            let text = std::fs::read(path).unwrap_or_default();
            // If a name occurs twice, the first line counts, so it is inserted last.
            names_and_ids(&text).rev().map(|(name, id)| (name.to_vec(), id)).collect()
        };
        Self { users: read("/etc/passwd"), groups: read("/etc/group") }
    }

    pub(crate) fn user(&self, name: &[u8]) -> Option<u32> {
        self.users.get(name).copied()
    }

    pub(crate) fn group(&self, name: &[u8]) -> Option<u32> {
        self.groups.get(name).copied()
    }
}

/// Parses lines of the form `name:password:id:…`.
fn names_and_ids(text: &[u8]) -> impl DoubleEndedIterator<Item = (&[u8], u32)> {
    text.split(|byte| *byte == b'\n').filter_map(|line| {
        let mut fields = line.split(|byte| *byte == b':');
        let (name, _password, id) = (fields.next()?, fields.next()?, fields.next()?);
        Some((name, std::str::from_utf8(id).ok()?.parse().ok()?))
    })
}

/// Returns the name of each ID. If an ID has several names, the first is used. Names that do not fit
/// the ustar header are ignored.
fn parse(text: &[u8]) -> HashMap<u32, Vec<u8>> {
    let mut names = HashMap::new();
    for (name, id) in names_and_ids(text) {
        if fits_ustar_field(name) {
            names.entry(id).or_insert_with(|| name.to_vec());
        }
    }
    names
}

fn fits_ustar_field(name: &[u8]) -> bool {
    /// The size of the field, including the terminating NUL.
    const FIELD_BYTES: usize = 32;

    !name.is_empty() && name.len() < FIELD_BYTES && name.is_ascii() && !name.contains(&0)
}

#[cfg(test)]
mod tests {
    use super::parse;

    #[test]
    fn first_name_of_an_id_counts() {
        let names =
            parse(b"root:x:0:0:root:/root:/bin/sh\ntoor:x:0:0::/root:\n# no\n+::::\ndaemon:*:1:1\n:x:2:\nx:y:z:\n");
        assert_eq!(names.len(), 2, "{names:?}");
        assert_eq!((&*names[&0], &*names[&1]), (&b"root"[..], &b"daemon"[..]));
    }
}
