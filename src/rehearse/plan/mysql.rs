//! Plans the restore of a MySQL or MariaDB dump.
//!
//! Outside of stored programs, MySQL has no `IF`. A conditional statement is therefore built as a string, and executed.
//!
//! A restore is a *copy* unless the dump shows that each database gets its original name. A name in a routine or view
//! of a copy still leads to the live database, so the script refuses a server that has that database.
//!
//! | the dump | database that must have no content |
//! |---|---|
//! | Its header names its database, and a definition does too. | That database, whose name the dump keeps |
//! | It does not state its database. | Each one that a definition names |
//! | It gets a new name. | Each one that a routine can change or call. Reading one is only a warning. |
//! | It is a copy, and a routine builds statements with `PREPARE` or `EXECUTE IMMEDIATE`. | Any |
//! | A table, trigger or event names another database, except in a foreign key. | That database |
//!
//! If the dump does not state the character set of its database, the script takes that of the first table, or `utf8mb4`
//! if there are routines.

use std::collections::BTreeSet;

use veritar_core::{escaped_short, hex};
use veritar_probe::ClientOutline;

use super::{Edit, Purpose, Script, backquoted, filled};

/// Finds a database with any content that fulfils a condition. MariaDB keeps routines and events in `mysql`, so a
/// restore of the accounts brings back those of databases that do not exist yet.
const GUARD: &str = "SET @used = (SELECT MIN(name) FROM (
    SELECT CONVERT(table_schema USING utf8mb4) AS name FROM information_schema.tables
    UNION SELECT CONVERT(routine_schema USING utf8mb4) FROM information_schema.routines
    UNION SELECT CONVERT(event_schema USING utf8mb4) FROM information_schema.events) AS used
    WHERE name NOT IN ('information_schema', 'mysql', 'performance_schema', 'sys')
    AND HEX(LOWER(name)) IN (SELECT HEX(LOWER(CONVERT(schema_name USING utf8mb4))) FROM information_schema.schemata)
    AND ({}));
SET @problem = CONCAT('the dump could overwrite the database ', REPLACE(@used, ',', ' '), '; use a server without it');
";
/// The invalid `sql_mode` prints the problem, up to its first comma. If the client was told to continue after errors,
/// it then loses its connection.
const STOP_AT_PROBLEM: &str = "SET sql_mode = IF(@problem IS NULL, @@sql_mode, @problem);
SET @step = IF(@problem IS NULL, 'DO 0', CONCAT('KILL ', CONNECTION_ID()));
PREPARE step FROM @step; EXECUTE step;
";
pub(super) const SYSTEM_DATABASES: [&[u8]; 4] = [b"information_schema", b"mysql", b"performance_schema", b"sys"];
pub(super) const RUN_STEP: &str = "PREPARE step FROM @step; EXECUTE step;\n";

const HAS_TABLES: &str = "EXISTS (SELECT 1 FROM information_schema.tables WHERE table_schema = {})
    OR EXISTS (SELECT 1 FROM information_schema.routines WHERE routine_schema = {})";
/// mysqldump leaves out the general tablespaces. MariaDB skips this comment, and ignores the tablespace of a table.
const HAS_TABLESPACE: &str =
    "TRUE /*!80003 AND EXISTS (SELECT 1 FROM information_schema.innodb_tablespaces WHERE HEX(name) = HEX({})) */";

/// The smallest default of `max_allowed_packet` among current servers, which is that of MariaDB.
const DEFAULT_PACKET_BYTES: u64 = 16 << 20;

/// A setting of the server that a dump needs.
pub(crate) struct Setting {
    /// The name and the value, as in an option file.
    pub(crate) assignment: String,
    /// SQL that is true if the server needs no change.
    condition: String,
}

/// How the names of the restored databases relate to the original ones.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Naming {
    Original,
    /// The database gets a new name, and the dump does not use the original one.
    Renamed,
    /// The dump does not state its database, so any database that it names may be the original.
    Unknown,
}

pub(crate) struct MysqlPlan<'o> {
    pub(crate) outline: &'o ClientOutline,
    /// The database for the statements before the first `USE`, if there are any.
    pub(crate) initial_database: Option<Vec<u8>>,
    /// The name of the database in the header of the dump.
    pub(super) original: Option<Vec<u8>>,
    naming: Naming,
}

impl<'o> MysqlPlan<'o> {
    /// `original` is the name of the database in the header of the dump. It overrules `wanted` if definitions refer to
    /// it, because they would otherwise use the live database.
    pub(crate) fn new(outline: &'o ClientOutline, original: Option<&[u8]>, wanted: &[u8]) -> Self {
        let is_referred_to = |name: &&[u8]| {
            [&outline.expected_databases, &outline.qualifiers, &outline.parent_databases]
                .iter()
                .any(|names| names.contains(*name))
        };
        let name = original.filter(is_referred_to).unwrap_or(wanted);
        let naming = match original {
            _ if !outline.uses_initial_database => Naming::Original,
            Some(original) if original == name => Naming::Original,
            // The server may ignore the case of names.
            Some(original) if !outline.qualifiers.iter().any(|used| used.eq_ignore_ascii_case(original)) => {
                Naming::Renamed
            }
            _ => Naming::Unknown,
        };
        Self {
            outline,
            initial_database: outline.uses_initial_database.then(|| name.to_vec()),
            original: original.map(<[u8]>::to_vec),
            naming,
        }
    }

    /// Returns the new database, if the restore is a copy.
    pub(super) fn copy(&self) -> Option<&[u8]> {
        if self.naming == Naming::Original { None } else { self.initial_database.as_deref() }
    }

    /// Returns the settings that the dump needs, and that a server may lack by default.
    pub(crate) fn settings(&self) -> Vec<Setting> {
        let mut settings = Vec::new();
        if self.outline.has_undeclared_function {
            let condition = "NOT @@log_bin OR @@log_bin_trust_function_creators".to_owned();
            settings.push(Setting { assignment: "log_bin_trust_function_creators=1".to_owned(), condition });
        }
        let bytes = self.outline.max_statement_bytes;
        if bytes >= DEFAULT_PACKET_BYTES {
            let assignment = format!("max_allowed_packet={}", (bytes + 1).next_power_of_two());
            settings.push(Setting { assignment, condition: format!("@@max_allowed_packet > {bytes}") });
        }
        settings
    }

    pub(crate) fn databases(&self) -> BTreeSet<&[u8]> {
        self.outline.databases.iter().chain(&self.initial_database).map(Vec::as_slice).collect()
    }

    /// Whether the dump may change accounts or any database, so that only a server without data is safe.
    fn needs_unused_server(&self) -> bool {
        // The encoding of a name that is not UTF-8 is unknown, so it cannot be compared.
        self.outline.may_change_anything
            || self.written_names().any(|name| name.eq_ignore_ascii_case(b"mysql") || str::from_utf8(name).is_err())
    }

    fn written_names(&self) -> impl Iterator<Item = &[u8]> {
        self.databases().into_iter().chain(self.outline.written_qualifiers.iter().map(Vec::as_slice))
    }

    /// Returns the databases that the definitions in a copy name, apart from the restored ones and the server's own.
    pub(crate) fn outside_databases(&self) -> Vec<&[u8]> {
        if self.naming == Naming::Original {
            return Vec::new();
        }
        self.only_outside(self.outline.qualifiers.union(&self.outline.parent_databases))
    }

    /// Returns the other databases that views read.
    pub(super) fn viewed_databases(&self) -> Vec<&[u8]> {
        self.only_outside(self.outline.view_qualifiers.iter())
    }

    fn only_outside<'n>(&self, names: impl Iterator<Item = &'n Vec<u8>>) -> Vec<&'n [u8]> {
        let restored = self.databases();
        let is_outside = |name: &&[u8]| {
            !restored.contains(name) && !SYSTEM_DATABASES.iter().any(|known| name.eq_ignore_ascii_case(known))
        };
        names.map(Vec::as_slice).filter(is_outside).collect()
    }

    /// Whether the routines of a copy could change any database.
    pub(crate) fn has_unknown_targets(&self) -> bool {
        self.naming != Naming::Original && self.outline.has_dynamic_sql
    }

    /// Returns the tables whose rows the script leaves out, because they are stored outside of the database.
    pub(crate) fn skipped_tables(&self) -> impl Iterator<Item = &'o [u8]> {
        self.outline.tables.iter().filter(|(_, table)| table.has_external_rows).map(|((_, name), _)| name.as_slice())
    }

    /// Returns the condition for the databases that must have no content.
    fn guarded_databases(&self) -> Vec<u8> {
        let reachable = match self.naming {
            Naming::Original => None,
            // Reading another database does no harm, but the original would show live rows in place of restored ones.
            Naming::Renamed => Some(&self.outline.routine_qualifiers),
            Naming::Unknown => Some(&self.outline.qualifiers),
        };
        let names: BTreeSet<&[u8]> =
            self.written_names().chain(reachable.into_iter().flatten().map(Vec::as_slice)).collect();
        let are_comparable = !names.is_empty() && names.iter().all(|name| str::from_utf8(name).is_ok());
        if self.needs_unused_server() || self.has_unknown_targets() || !are_comparable {
            return b"TRUE".to_vec();
        }
        let names: Vec<Vec<u8>> = names.iter().map(|name| filled("LOWER({})", &[&literal(name)])).collect();
        filled("LOWER(name) COLLATE utf8mb4_bin IN ({})", &[&names.join(&b',')])
    }

    fn add_requirements(&self, script: &mut Script) {
        for Setting { assignment, condition } in self.settings() {
            require(script, condition.as_bytes(), format!("the dump needs a setting; run SET GLOBAL {assignment}"));
        }
        for name in &self.outline.tablespaces {
            let message =
                format!("the dump needs a tablespace; run CREATE TABLESPACE {}", escaped_short(&backquoted(name)));
            require(script, &filled(HAS_TABLESPACE, &[&literal(name)]), message);
        }
        for name in self.viewed_databases() {
            let (quoted, name) = (literal(name), escaped_short(name));
            let message =
                format!("views in the dump use the database {name}; restore that one first or dump both together");
            require(script, &filled(HAS_TABLES, &[&quoted, &quoted]), message);
        }
        self.require_view_definers(script);
    }

    pub(crate) fn script(&self, purpose: Purpose) -> Script {
        // An option file can select a database. `information_schema` is read-only.
        let mut script =
            Script { preamble: b"USE information_schema;\nSET NAMES utf8mb4;\n".to_vec(), ..Script::default() };
        script.preamble.extend(filled(GUARD, &[&self.guarded_databases()]));
        script.preamble.extend(STOP_AT_PROBLEM.as_bytes());
        self.add_requirements(&mut script);

        let sql = &mut script.preamble;
        // Only `mysqldump --databases` states the character set of a database. Its tables are the best evidence, but a
        // guess that is too narrow would make routines reject their arguments.
        let charset = match &self.outline.charset {
            Some(charset) if !self.outline.has_routines => charset.as_bytes(),
            _ => b"utf8mb4",
        };
        for name in self.outline.expected_databases.iter().chain(&self.initial_database) {
            sql.extend(filled("CREATE DATABASE IF NOT EXISTS {} CHARACTER SET {};\n", &[&backquoted(name), charset]));
        }
        self.provide_definers(sql);
        sql.extend(self.initial_database.iter().flat_map(|name| filled("USE {};\n", &[&backquoted(name)])));

        // An event would run at once, and could purge the old rows for which the backup is being restored.
        let events = self.outline.events.iter().map(|position| (position.clone(), Edit::DisableEvent));
        let shell_commands = if purpose == Purpose::Restore { &self.outline.shell_commands[..] } else { &[] };
        let omitted = self.outline.replication.iter().chain(&self.outline.external_changes).chain(shell_commands);
        let mut edits: Vec<_> = events.chain(omitted.map(|position| (position.clone(), Edit::OMIT))).collect();
        edits.sort_by_key(|(position, _)| position.start);
        // `\!` can stand inside a statement that is left out too.
        edits.dedup_by(|(inner, _), (outer, _)| {
            let is_inside = inner.start < outer.end;
            if is_inside {
                outer.end = outer.end.max(inner.end);
            }
            is_inside
        });

        let mut epilogue = b"\n".to_vec();
        if self.databases().contains(&b"mysql"[..]) {
            epilogue.extend(filled("{}\nFLUSH PRIVILEGES{}\n", &[&self.outline.delimiter, &self.outline.delimiter]));
        }
        Script { edits, epilogue, ..script }
    }
}

/// Stops the script with `message` unless `condition` holds.
pub(super) fn require(script: &mut Script, condition: &[u8], message: String) {
    let values = [condition, &literal(message.as_bytes()), STOP_AT_PROBLEM.as_bytes()];
    let statements = filled("SET @problem = IF({}, NULL, {});\n{}", &values);
    script.add_requirement(&statements, message);
}

/// Returns a string that means the same in every `sql_mode`.
pub(super) fn literal(text: &[u8]) -> Vec<u8> {
    match text.iter().all(|byte| matches!(byte, b' '..=b'~') && !matches!(byte, b'\'' | b'\\')) {
        true => filled("'{}'", &[text]),
        false => format!("CONVERT(X'{}' USING utf8mb4)", hex(text)).into_bytes(),
    }
}
