//! Plans the restore of a MySQL or MariaDB dump.
//!
//! Outside of stored programs, MySQL has no `IF`. A conditional statement is therefore built as a string, and executed.
//!
//! A restore is a *copy* unless the dump shows that each database gets its original name. A name in a routine or view
//! of a copy still leads to the live database, so the script refuses a server that has that database.

use std::collections::BTreeSet;

use veritar_core::hex;
use veritar_probe::{Account, ClientOutline};

use super::{Edit, Script, backquoted, filled};

/// Finds a database with any content that fulfils a condition. The invalid `sql_mode` prints the message. If the client
/// was told to continue after errors, it then loses its connection.
const GUARD: &str = "SET @used = (SELECT MIN(name) FROM (
    SELECT CONVERT(table_schema USING utf8mb4) AS name FROM information_schema.tables
    UNION SELECT CONVERT(routine_schema USING utf8mb4) FROM information_schema.routines
    UNION SELECT CONVERT(event_schema USING utf8mb4) FROM information_schema.events) AS used
    WHERE name NOT IN ('information_schema', 'mysql', 'performance_schema', 'sys') AND ({}));
SET sql_mode = IF(@used IS NULL, @@sql_mode,
    CONCAT('the dump could overwrite the database ', @used, '; use a server without it'));
SET @step = IF(@used IS NULL, 'DO 0', CONCAT('KILL ', CONNECTION_ID()));
";
const SYSTEM_DATABASES: [&[u8]; 4] = [b"information_schema", b"mysql", b"performance_schema", b"sys"];
const RUN_STEP: &str = "PREPARE step FROM @step; EXECUTE step;\n";

/// The server matches a login with the most specific account. A locked `app@localhost` would so lock out `app@'%'`.
const CREATE_DEFINER: &str = "SET @user = {}, @host = {};
SET @account = CONCAT(QUOTE(@user), '@', QUOTE(@host));
SET @is_new = NOT EXISTS (SELECT 1 FROM mysql.user WHERE HEX(user) = HEX(@user) AND (HEX(host) = HEX(LOWER(@host))
    OR (@host <> '%' AND (host NOT IN ('localhost', '127.0.0.1', '::1') OR @host IN ('localhost', '127.0.0.1', '::1')))));
SET @step = IF(@is_new, CONCAT('CREATE USER ', @account, ' IDENTIFIED BY ',
    QUOTE(CONCAT('Aa-', SHA2(CONCAT(UUID(), RAND()), 224))), ' ACCOUNT LOCK'), 'DO 0');
";
const GRANT_TO_DEFINER: &str = "SET @step = IF(@is_new, CONCAT('GRANT ALL ON ', {}, '.* TO ', @account), 'DO 0');\n";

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
    naming: Naming,
}

impl<'o> MysqlPlan<'o> {
    /// `original` is the name of the database in the header of the dump. It overrules `wanted` if definitions refer to
    /// it, because they would otherwise use the live database.
    pub(crate) fn new(outline: &'o ClientOutline, original: Option<&[u8]>, wanted: &[u8]) -> Self {
        let is_referred_to =
            |name: &&[u8]| outline.expected_databases.contains(*name) || outline.qualifiers.contains(*name);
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
        Self { outline, initial_database: outline.uses_initial_database.then(|| name.to_vec()), naming }
    }

    pub(crate) fn databases(&self) -> BTreeSet<&[u8]> {
        self.outline.databases.iter().chain(&self.initial_database).map(Vec::as_slice).collect()
    }

    /// Whether the dump may change accounts or any database, so that only a server without data is safe.
    pub(crate) fn needs_unused_server(&self) -> bool {
        // The encoding of a name that is not UTF-8 is unknown, so it cannot be compared.
        self.outline.may_change_anything
            || self.written_names().any(|name| name.eq_ignore_ascii_case(b"mysql") || str::from_utf8(name).is_err())
    }

    fn written_names(&self) -> impl Iterator<Item = &[u8]> {
        self.databases().into_iter().chain(self.outline.written_qualifiers.iter().map(Vec::as_slice))
    }

    /// Returns the databases that the definitions in a copy name, apart from the restored ones and the server's own.
    pub(crate) fn outside_databases(&self) -> Vec<&[u8]> {
        let restored = self.databases();
        let is_outside = |name: &&[u8]| {
            !restored.contains(name) && !SYSTEM_DATABASES.iter().any(|known| name.eq_ignore_ascii_case(known))
        };
        let names = self.outline.qualifiers.iter().filter(|_| self.naming != Naming::Original);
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

    pub(crate) fn script(&self) -> Script {
        // An option file can select a database. `information_schema` is read-only.
        let mut sql = b"USE information_schema;\nSET NAMES utf8mb4;\n".to_vec();
        sql.extend(filled(GUARD, &[&self.guarded_databases()]));
        sql.extend(RUN_STEP.as_bytes());

        // Only `mysqldump --databases` states the character set of a database. Its tables are the best evidence, but a
        // guess that is too narrow would make routines reject their arguments.
        let charset =
            self.outline.charset.as_deref().filter(|_| !self.outline.has_routines).unwrap_or("utf8mb4").as_bytes();
        for name in self.outline.expected_databases.iter().chain(&self.initial_database) {
            sql.extend(filled("CREATE DATABASE IF NOT EXISTS {} CHARACTER SET {};\n", &[&backquoted(name), charset]));
        }
        self.outline.definers.iter().for_each(|account| self.add_definer(&mut sql, account));
        sql.extend(self.initial_database.iter().flat_map(|name| filled("USE {};\n", &[&backquoted(name)])));

        // An event would run at once, and could purge the old rows for which the backup is being restored.
        let events = self.outline.events.iter().map(|position| (position.clone(), Edit::DisableEvent));
        let omitted = self.outline.replication.iter().chain(&self.outline.external_changes);
        let mut edits: Vec<_> = events.chain(omitted.map(|position| (position.clone(), Edit::OMIT))).collect();
        edits.sort_by_key(|(position, _)| position.start);

        let mut epilogue = b"\n".to_vec();
        if self.outline.databases.contains(&b"mysql"[..]) {
            epilogue.extend(filled("{}\nFLUSH PRIVILEGES{}\n", &[&self.outline.delimiter, &self.outline.delimiter]));
        }
        Script { preamble: sql, edits, ending: b"", epilogue }
    }

    fn add_definer(&self, sql: &mut Vec<u8>, account: &Account) {
        sql.extend(filled(CREATE_DEFINER, &[&literal(&account.user), &literal(&account.host)]));
        sql.extend(RUN_STEP.as_bytes());
        for database in self.databases().into_iter().filter(|name| *name != b"mysql") {
            sql.extend(filled(GRANT_TO_DEFINER, &[&literal(&backquoted(database))]));
            sql.extend(RUN_STEP.as_bytes());
        }
    }
}

/// Returns a string that means the same in every `sql_mode`.
fn literal(text: &[u8]) -> Vec<u8> {
    match text.iter().all(|byte| byte.is_ascii_graphic() && !matches!(byte, b'\'' | b'\\')) {
        true => filled("'{}'", &[text]),
        false => format!("CONVERT(X'{}' USING utf8mb4)", hex(text)).into_bytes(),
    }
}
