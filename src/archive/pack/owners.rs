//! User and group names from `/etc/passwd` and `/etc/group`.

use std::collections::HashMap;

/// Names by ID. Other name services, such as LDAP, are not asked; the archive always has the numeric IDs.
#[derive(Debug, Default)]
pub(super) struct OwnerNames {
    users: HashMap<u32, Vec<u8>>,
    groups: HashMap<u32, Vec<u8>>,
}

impl OwnerNames {
    /// The names of this system; none if its files cannot be read, as in some containers.
    pub(super) fn read() -> Self {
        let read = |path: &str| parse(&std::fs::read(path).unwrap_or_default());
        Self { users: read("/etc/passwd"), groups: read("/etc/group") }
    }

    /// Empty if unknown.
    pub(super) fn user(&self, id: u32) -> &[u8] {
        self.users.get(&id).map(Vec::as_slice).unwrap_or_default()
    }

    /// Empty if unknown.
    pub(super) fn group(&self, id: u32) -> &[u8] {
        self.groups.get(&id).map(Vec::as_slice).unwrap_or_default()
    }
}

/// Parses lines of the form `name:password:id:…`. The first name of an ID counts. Names that do not fit the ustar header
/// are ignored.
fn parse(text: &[u8]) -> HashMap<u32, Vec<u8>> {
    let mut names = HashMap::new();
    for line in text.split(|byte| *byte == b'\n') {
        let mut fields = line.split(|byte| *byte == b':');
        let (name, id) = (fields.next(), fields.nth(1));
        let id = id.and_then(|id| std::str::from_utf8(id).ok()?.parse().ok());
        if let (Some(name @ [_, ..]), Some(id)) = (name, id)
            && name.len() < 32
            && name.is_ascii()
            && !name.contains(&0)
        {
            names.entry(id).or_insert_with(|| name.to_vec());
        }
    }
    names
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
