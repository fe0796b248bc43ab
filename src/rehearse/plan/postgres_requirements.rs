//! Finds what a PostgreSQL dump needs from its server, beyond what the script can provide itself.

use veritar_core::escaped_short;

use super::postgres::{INITIAL_DATABASES, PostgresPlan};
use super::sql::block_tag;
use super::{Script, filled, postgres_text};

/// These extensions can only be created if their libraries are in `shared_preload_libraries`. Citus must be the first.
const PRELOADED: [&str; 11] = [
    "citus",
    "timescaledb",
    "pg_cron",
    "pgaudit",
    "pglogical",
    "pg_squeeze",
    "pg_stat_kcache",
    "pg_wait_sampling",
    "pg_search",
    "pg_duckdb",
    "vchord",
];

const REQUIRE: &str = concat!(
    "DO ",
    block_tag!(),
    " BEGIN IF ({}) IS NOT TRUE THEN RAISE USING MESSAGE = {}; END IF; END ",
    block_tag!(),
    ";\n"
);
const HAS_EXTENSION: &str = "EXISTS (SELECT FROM pg_available_extensions WHERE name = {})";
const IS_PRELOADED: &str = "strpos(current_setting('shared_preload_libraries'), {}) > 0";
const IS_CRON_DATABASE: &str = "current_setting('cron.database_name', true) = {}";
const HAS_ENCODING: &str = "pg_char_to_encoding(getdatabaseencoding()) = pg_char_to_encoding({})";

impl PostgresPlan<'_> {
    pub(crate) fn preloaded_libraries(&self) -> Vec<&'static str> {
        PRELOADED.into_iter().filter(|name| self.outline.extensions.contains(name.as_bytes())).collect()
    }

    /// pg_cron can only be created in the one database that its setting names.
    pub(crate) fn cron_database(&self) -> Option<&[u8]> {
        let mut databases = self.outline.databases.iter();
        let with_jobs = databases.find(|(_, database)| database.tables.keys().any(|name| name.schema == b"cron"));
        let database = self.database.as_deref().or_else(|| with_jobs?.0.as_deref());
        database.filter(|_| self.outline.extensions.contains(&b"pg_cron"[..]))
    }

    /// Returns the encoding that `initdb` needs, if the usual UTF-8 does not work. All databases share the bytes of the
    /// names of roles and databases, and the initial databases cannot hold text of an unknown encoding.
    pub(crate) fn server_encoding(&self) -> Option<&str> {
        let (outline, encoding) = (self.outline, self.encoding());
        let created = &outline.created_databases;
        let is_stored_so =
            created.is_empty() || created.values().any(|own| own.encoding.as_deref() == Some(encoding.as_bytes()));
        let databases = created.keys().filter(|_| self.database.is_none());
        let has_other_names = outline.used_roles.iter().chain(databases).any(|name| str::from_utf8(name).is_err());
        let fills_initial = outline.databases.iter().any(|(name, database)| {
            database.has_content && INITIAL_DATABASES.contains(&self.target_of(name.as_deref()))
        });
        let has_other_comments = outline.is_of_server && outline.starts_with_other_text;
        let is_needed =
            (is_stored_so && has_other_names) || (encoding == "SQL_ASCII" && (fills_initial || has_other_comments));
        (is_needed && encoding != "UTF8").then_some(encoding)
    }

    pub(super) fn add_requirements(&self, script: &mut Script) {
        if self.outline.is_restricted {
            let message = "the dump needs a psql of August 2025 or later, which knows `\\restrict`";
            script.add_requirement(b"\\restrict veritar\n\\unrestrict veritar\n", message.to_owned());
        }
        let mut require = |condition: &str, value: &[u8], message: String| {
            let condition = filled(condition, &[&postgres_text(value)]);
            script.add_requirement(&filled(REQUIRE, &[&condition, &postgres_text(message.as_bytes())]), message);
        };
        for name in &self.outline.extensions {
            let message = format!("the dump needs the extension {}; install it for this server", escaped_short(name));
            require(HAS_EXTENSION, name, message);
        }
        for name in self.preloaded_libraries() {
            let message = format!("the dump needs {name} in shared_preload_libraries; add it, and restart the server");
            require(IS_PRELOADED, name.as_bytes(), message);
        }
        if let Some(name) = self.cron_database() {
            let message =
                format!("the dump needs pg_cron; set cron.database_name to {}, and restart", escaped_short(name));
            require(IS_CRON_DATABASE, name, message);
        }
        if let Some(encoding) = self.server_encoding() {
            let message =
                format!("the dump needs a server from `initdb --encoding {}`", escaped_short(encoding.as_bytes()));
            require(HAS_ENCODING, encoding.as_bytes(), message);
        }
    }
}
