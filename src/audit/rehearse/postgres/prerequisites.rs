//! Finds out what a dump needs in a new server, and creates it.

use std::collections::BTreeSet;

use veritar_core::{Charset, code, counted, escaped_short};
use veritar_history::document::Prerequisite;
use veritar_probe::DumpOutline;

use super::server::{REHEARSAL_NAME, Server, Session, quoted_name, quoted_text};
use crate::rehearse::confinement::{Tail, Watch};
use crate::rehearse::{Failure, Rehearsal, listed, not_possible};

const DEFAULT_SUPERUSER: &[u8] = b"postgres";
/// A dump can be converted to these encodings, but no database can have them.
const CLIENT_ENCODINGS: [&str; 7] = ["BIG5", "GB18030", "GBK", "JOHAB", "SHIFT_JIS_2004", "SJIS", "UHC"];

pub(super) struct Prerequisites<'o> {
    outline: &'o DumpOutline,
    /// The name of the role that `initdb` creates.
    pub(super) superuser: Vec<u8>,
    roles: Vec<&'o [u8]>,
    tablespaces: Vec<&'o [u8]>,
}

impl<'o> Prerequisites<'o> {
    pub(super) fn of(outline: &'o DumpOutline) -> Self {
        // Since version 16, memberships can only be restored if the first superuser has its original name. That role
        // is the one that has granted them.
        let superuser = outline.granting_superuser.as_deref().unwrap_or(DEFAULT_SUPERUSER).to_vec();
        let is_missing_role = |role: &&[u8]| !outline.created_roles.contains(*role) && *role != superuser;
        let roles = without_built_in(&outline.used_roles).filter(is_missing_role).collect();
        let is_missing_tablespace = |name: &&[u8]| !outline.created_tablespaces.contains_key(*name);
        let tablespaces = without_built_in(&outline.used_tablespaces).filter(is_missing_tablespace).collect();
        Self { outline, superuser, roles, tablespaces }
    }

    /// Returns the encoding for the databases that the dump does not create.
    pub(super) fn server_encoding(&self) -> &str {
        self.outline.encoding.as_deref().filter(|encoding| !CLIENT_ENCODINGS.contains(encoding)).unwrap_or("UTF8")
    }

    /// Returns the paths at which the server must find an empty directory.
    pub(super) fn tablespace_locations(&self) -> Vec<Vec<u8>> {
        let of_dump = self.outline.created_tablespaces.values().filter(|location| location.starts_with(b"/"));
        (0..self.tablespaces.len()).map(own_location).chain(of_dump.cloned()).collect()
    }

    /// Creates the role and the database with which the dump is loaded, and the missing roles and tablespaces.
    pub(super) fn create(&self, server: &Server<'_>, watch: &Watch<'_>) -> Result<(), Failure> {
        let mut script =
            format!("CREATE ROLE {REHEARSAL_NAME} SUPERUSER LOGIN;\nCREATE DATABASE {REHEARSAL_NAME};\n").into_bytes();
        for role in self.roles.iter().filter(|role| **role != REHEARSAL_NAME.as_bytes()) {
            // The attributes of the original role are unknown. A superuser can own everything, such as event triggers.
            script.extend([b"CREATE ROLE ", &*quoted_name(role), b" SUPERUSER;\n"].concat());
        }
        for (index, name) in self.tablespaces.iter().enumerate() {
            let location = quoted_text(&own_location(index));
            script.extend([b"CREATE TABLESPACE ", &*quoted_name(name), b" LOCATION ", &location, b";\n"].concat());
        }

        let session =
            Session { user: &self.superuser, database: b"postgres", encoding: self.outline.encoding.as_deref() };
        let mut errors = Tail::default();
        let script = [b"\\set ON_ERROR_STOP on\n", script.as_slice()].concat();
        if server.query(&session, &script, watch, &mut std::io::sink(), &mut errors)? == 0 {
            return Ok(());
        }
        let reason = errors.last_lines().unwrap_or_default();
        Err(not_possible(format!("failed to prepare the temporary server for the dump: {reason}")))
    }

    /// Adds the prerequisites to the report.
    pub(super) fn report(&self, rehearsal: &mut Rehearsal) {
        let extensions = self.outline.extensions.iter().map(Vec::as_slice).filter(|name| *name != b"plpgsql").collect();
        let directories = self.outline.created_tablespaces.values().map(Vec::as_slice).collect();
        let superuser = Vec::from_iter(Some(self.superuser.as_slice()).filter(|name| *name != DEFAULT_SUPERUSER));
        for (kind, names) in [
            ("role", &self.roles),
            ("tablespace", &self.tablespaces),
            ("extension", &extensions),
            ("tablespace location", &directories),
            ("initial superuser", &superuser),
        ] {
            let names: Vec<String> = names.iter().map(|name| shown(name, self.outline.encoding.as_deref())).collect();
            if !names.is_empty() {
                let message = format!("a restore needs {}: {}", counted(names.len(), kind), listed(&names));
                rehearsal.add(&code::REHEARSE_PREREQUISITE, message);
            }
            rehearsal.prerequisites.extend(names.into_iter().map(|name| Prerequisite { kind: kind.into(), name }));
        }
    }
}

/// Leaves out the names that PostgreSQL reserves for its own roles and tablespaces.
fn without_built_in(names: &BTreeSet<Vec<u8>>) -> impl Iterator<Item = &[u8]> {
    names.iter().map(Vec::as_slice).filter(|name| !name.starts_with(b"pg_"))
}

fn own_location(index: usize) -> Vec<u8> {
    format!("/tablespaces/{index}").into_bytes()
}

/// Converts a name in the `encoding` of a dump to text for a report.
pub(super) fn shown(name: &[u8], encoding: Option<&str>) -> String {
    let charset = encoding.and_then(|encoding| Charset::named(&encoding.replacen("WIN", "windows-", 1)));
    match charset.and_then(|charset| charset.decode(name)) {
        Some(decoded) => escaped_short(decoded.as_bytes()),
        None => escaped_short(name),
    }
}
