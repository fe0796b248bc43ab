//! Plans the restore of a MySQL or MariaDB dump.
//!
//! Outside of stored programs, MySQL has no `IF`. A conditional statement is therefore built as a string, and executed.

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

pub(crate) struct MysqlPlan<'o> {
    pub(crate) outline: &'o ClientOutline,
    /// The database for the statements before the first `USE`, if there are any.
    pub(crate) initial_database: Option<Vec<u8>>,
}

impl<'o> MysqlPlan<'o> {
    /// `original` is the name of the database in the header of the dump. It overrules `wanted` if definitions refer to
    /// it, because they would otherwise use the live database.
    pub(crate) fn new(outline: &'o ClientOutline, original: Option<&[u8]>, wanted: &[u8]) -> Self {
        let is_table = |name: &[u8]| outline.tables.contains_key(&(None, name.to_vec()));
        let is_referred_to = |name: &&[u8]| {
            outline.expected_databases.contains(*name) || (outline.qualifiers.contains(*name) && !is_table(name))
        };
        let name = original.filter(is_referred_to).unwrap_or(wanted);
        Self { outline, initial_database: outline.uses_initial_database.then(|| name.to_vec()) }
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

    pub(crate) fn script(&self) -> Script {
        // An option file can select a database. `information_schema` is read-only.
        let mut sql = b"USE information_schema;\nSET NAMES utf8mb4;\n".to_vec();
        let names: Vec<Vec<u8>> = self.written_names().map(|name| filled("LOWER({})", &[&literal(name)])).collect();
        let condition = match self.needs_unused_server() || names.is_empty() {
            true => b"TRUE".to_vec(),
            false => filled("LOWER(name) COLLATE utf8mb4_bin IN ({})", &[&names.join(&b',')]),
        };
        sql.extend(filled(GUARD, &[&condition]));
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
        let replication = self.outline.replication.iter().map(|position| (position.clone(), Edit::OMIT));
        let mut edits: Vec<_> = events.chain(replication).collect();
        edits.sort_by_key(|(position, _)| position.start);

        let mut epilogue = b"\n".to_vec();
        if self.outline.databases.contains(&b"mysql"[..]) {
            epilogue.extend(filled("{}\nFLUSH PRIVILEGES{}\n", &[&self.outline.delimiter, &self.outline.delimiter]));
        }
        Script { preamble: sql, edits, epilogue }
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
