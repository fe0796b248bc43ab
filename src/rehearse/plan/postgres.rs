//! Plans the restore of a PostgreSQL dump with `psql`.
//!
//! A dump of one database goes into a new database, whichever database it names. Any other dump keeps its names, and is
//! refused by a server that has data. A foreign table leads out of the new database, so its rows are left out.
//!
//! | situation | what the script does |
//! |---|---|
//! | The dump states the encoding, locale and settings of its database. | It restores them. |
//! | The dump does not state the owner of its database. | It chooses the role that owns the most tables. |
//! | The dump was made with `pg_dump --clean`. | It leaves out the `DROP` statements. |
//! | The first superuser has another name than on the original server. | It grants memberships as the new one. |
//! | A missing role acts during the restore, as for a materialized view. | It makes it a superuser until the end. |
//!
//! Without `--create`, SQL by `pg_dump` states only the encoding. The server needs the original encoding if names or
//! the database `postgres` depend on it. A rehearsal always uses the default tablespace.

use std::collections::BTreeSet;

use veritar_probe::{Adjustment, CreatedDatabase, DumpOutline, OutlineReader, TableName};

use super::sql::block_tag;
use super::{Edit, Purpose, Script, filled, postgres_text, quoted_name};

/// A dump can be converted to these encodings, but no database can have them.
const CLIENT_ENCODINGS: [&str; 7] = ["BIG5", "GB18030", "GBK", "JOHAB", "SHIFT_JIS_2004", "SJIS", "UHC"];
/// Every server has these databases. The script starts in the last one.
pub(super) const INITIAL_DATABASES: [&[u8]; 2] = [b"template1", b"postgres"];

const REFUSE_USED_SERVER: &str = r"\connect {}
DO $$ BEGIN
    IF EXISTS (SELECT FROM pg_database WHERE datname NOT IN ('postgres', 'template0', 'template1'))
        OR EXISTS (SELECT FROM pg_stat_user_tables) OR EXISTS (SELECT FROM pg_largeobject_metadata)
    THEN RAISE 'this server already has data; restore this dump into a new server'
        USING HINT = 'Even an empty database counts, such as the one that a container image creates.'; END IF;
END $$;
";
const REFUSE_USED_NAME: &str = concat!(
    "DO ",
    block_tag!(),
    " BEGIN
    IF EXISTS (SELECT FROM pg_database WHERE datname = {})
    THEN RAISE 'the database already exists; give `veritar restore-script` another --database'
        USING HINT = 'If a failed restore has left it behind, drop it.'; END IF;
END ",
    block_tag!(),
    ";
"
);
const CREATE_TABLESPACE: &str = "SELECT {} WHERE (pg_stat_file({}, true)).isdir
    AND NOT EXISTS (SELECT FROM pg_tablespace WHERE spcname = {}) \\gexec\n";
const IF_TABLESPACE: &str =
    concat!("DO ", block_tag!(), " BEGIN IF EXISTS (SELECT FROM pg_catalog.pg_tablespace WHERE spcname = {}) THEN ");
const ELSE_DEFAULT_TABLESPACE: &str = concat!(" ELSE SET default_tablespace = ''; END IF; END ", block_tag!(), ";");
const IF_USER: &str = concat!("DO ", block_tag!(), " BEGIN IF session_user {} {} THEN ");
const ELSE_KEEP_USER: &str =
    " ELSE RAISE WARNING 'the role % runs the restore, so it keeps its password and privileges', session_user;";
const END_IF: &str = concat!(" END IF; END ", block_tag!(), ";");
const NO_TRANSACTION_TIMEOUT: &str =
    "SELECT pg_catalog.set_config(name, '0', false) FROM pg_catalog.pg_settings WHERE name = 'transaction_timeout';";
/// A dump makes a database read-only before it loads the content, if the original one was.
const ALLOW_WRITING: &str = r" \\ SET default_transaction_read_only = off;";

/// Makes the server refuse the rows that reach a foreign table in another way, as through a partitioned table or a
/// function. The function is temporary, so the server drops the trigger when the session ends, even after an error.
const PROTECT_FOREIGN_TABLE: &str = " CREATE OR REPLACE FUNCTION pg_temp.{}() RETURNS trigger LANGUAGE plpgsql AS \
    $$ BEGIN RAISE 'the dump would change the data behind the foreign table %', TG_TABLE_NAME \
    USING ERRCODE = 'fdw_error'; END $$; \
    CREATE TRIGGER veritar_restore BEFORE INSERT OR UPDATE OR DELETE ON {}.{} \
    FOR EACH ROW EXECUTE PROCEDURE pg_temp.{}();";

/// A dump of one database lacks the memberships of roles, on which a materialized view may rely.
const TEMPORARILY: &str = "until the restore succeeds";
const END_TEMPORARY_PRIVILEGES: &str = "RESET SESSION AUTHORIZATION;
DO $$ DECLARE found name; BEGIN
    FOR found IN SELECT rolname FROM pg_catalog.pg_roles
        WHERE pg_catalog.shobj_description(oid, 'pg_authid') = 'a superuser {}'
    LOOP EXECUTE pg_catalog.format('ALTER ROLE %1$I NOSUPERUSER; COMMENT ON ROLE %1$I IS NULL', found); END LOOP;
END $$;
";

/// Calls `timescaledb_pre_restore` or `timescaledb_post_restore`, between which TimescaleDB's manual loads a dump.
const CALL_TIMESCALE: &str = " DO $$ BEGIN EXECUTE (SELECT pg_catalog.format('SELECT %s.timescaledb_{}_restore()', \
    extnamespace::pg_catalog.regnamespace) FROM pg_catalog.pg_extension WHERE extname = 'timescaledb'); END $$;";

pub(crate) struct PostgresPlan<'o> {
    pub(crate) outline: &'o DumpOutline,
    /// The new database that receives everything. It is `None` for a dump of several databases.
    pub(crate) database: Option<Vec<u8>>,
}

impl<'o> PostgresPlan<'o> {
    /// A dump of one database gets the name `wanted`, or else its original name, or else `fallback`.
    pub(crate) fn new(outline: &'o DumpOutline, wanted: Option<&str>, fallback: &str) -> Self {
        let with_content = outline.databases.values().filter(|database| database.has_content).count();
        let is_single = !outline.is_of_server && outline.created_databases.len() <= 1 && with_content <= 1;
        let original = outline.created_databases.keys().next().map(Vec::as_slice);
        let name = wanted.map(str::as_bytes).or(original).unwrap_or(fallback.as_bytes());
        Self { outline, database: is_single.then(|| name.to_vec()) }
    }

    /// Returns the database that receives the content of the dump's `database`.
    pub(crate) fn target_of<'a>(&'a self, database: Option<&'a [u8]>) -> &'a [u8] {
        self.database.as_deref().or(database).unwrap_or(b"postgres")
    }

    /// Returns the encoding for the databases that the dump does not create.
    pub(crate) fn encoding(&self) -> &str {
        self.outline.encoding.as_deref().filter(|encoding| !CLIENT_ENCODINGS.contains(encoding)).unwrap_or("UTF8")
    }

    /// Returns the roles that the dump uses without creating them.
    pub(crate) fn missing_roles(&self) -> impl Iterator<Item = &'o [u8]> {
        let outline = self.outline;
        without_built_in(&outline.used_roles)
            .filter(|role| !outline.created_roles.contains(*role) && !outline.declared_roles.contains(*role))
    }

    pub(crate) fn missing_tablespaces(&self) -> impl Iterator<Item = &'o [u8]> {
        let outline = self.outline;
        without_built_in(&outline.used_tablespaces).filter(|name| !outline.created_tablespaces.contains_key(*name))
    }

    /// Returns the foreign tables whose rows the script leaves out.
    pub(crate) fn skipped_tables(&self) -> impl Iterator<Item = &'o TableName> {
        let tables = self.outline.databases.values().flat_map(|database| &database.foreign_tables);
        tables.filter(|(_, has_rows)| **has_rows).map(|(name, _)| name)
    }

    /// Describes each command of the operating system that the script leaves out. Its text may have a password.
    pub(crate) fn skipped_commands(&self) -> impl Iterator<Item = String> {
        self.outline.adjustments.iter().filter_map(|(position, adjustment)| match adjustment {
            Adjustment::RunsProgram(syntax) => Some(format!("{syntax} at byte {}", position.start)),
            _ => None,
        })
    }

    pub(crate) fn script(&self, purpose: Purpose) -> Script {
        let start = b"\\set ON_ERROR_STOP on\n\\set AUTOCOMMIT on\n\\out /dev/null\n";
        let mut script = Script { preamble: start.to_vec(), ending: OutlineReader::ENDING, ..Script::default() };
        self.add_guards(&mut script.preamble);
        self.add_requirements(&mut script);
        let preamble = &mut script.preamble;
        preamble.extend(include_bytes!("postgres.sql"));
        self.add_roles(preamble);
        self.add_tablespaces(preamble, purpose);
        self.add_databases(preamble);
        if purpose == Purpose::Rehearsal {
            preamble.extend(b"\\set ON_ERROR_STOP off\n\\out\n");
        }

        let mut epilogue = b"\n".to_vec();
        if self.outline.databases.values().any(|database| !database.foreign_tables.is_empty()) {
            // `psql` does not wait until the server has cleaned up after the session.
            epilogue.extend(b"DISCARD TEMP;\n");
        }
        if self.missing_roles().any(|role| self.outline.acting_roles.contains(role)) {
            epilogue.extend(filled(END_TEMPORARY_PRIVILEGES, &[TEMPORARILY.as_bytes()]));
        }
        for (name, _) in self.outline.databases.iter().filter(|(_, database)| database.has_timescale) {
            let connection = connect(self.target_of(name.as_deref()));
            epilogue.extend(filled("{}{}\n", &[&connection, &filled(CALL_TIMESCALE, &[b"post"])]));
        }
        let adjustments = self.outline.adjustments.iter();
        let is_kept =
            |adjustment: &Adjustment| matches!((adjustment, purpose), (Adjustment::RunsProgram(_), Purpose::Rehearsal));
        let adjustments = adjustments.filter(|(_, adjustment)| !is_kept(adjustment));
        let edits = adjustments.filter_map(|(position, adjustment)| Some((position.clone(), self.edit(adjustment)?)));
        Script { edits: edits.collect(), epilogue, ..script }
    }

    fn add_guards(&self, sql: &mut Vec<u8>) {
        if self.database.is_none() || self.outline.changes_server {
            sql.extend(INITIAL_DATABASES.iter().flat_map(|name| filled(REFUSE_USED_SERVER, &[name])));
        }
        let encoding = self.outline.encoding.as_deref().unwrap_or("UTF8");
        sql.extend(filled("SET client_encoding = {};\n", &[&postgres_text(encoding.as_bytes())]));
        if let Some(name) = &self.database {
            sql.extend(filled(REFUSE_USED_NAME, &[&postgres_text(name)]));
        }
    }

    fn add_roles(&self, sql: &mut Vec<u8>) {
        let outline = self.outline;
        for role in self.missing_roles().chain(without_built_in(&outline.declared_roles)) {
            let superuser = if outline.declared_roles.contains(role) {
                "never"
            } else if outline.privileged_owners.contains(role) {
                "because only a superuser may own its objects"
            } else if outline.acting_roles.contains(role) {
                TEMPORARILY
            } else {
                "never"
            };
            // A database with another encoding than its server still has the server's bytes for a role.
            let name = match !role.is_ascii() && self.encoding() != "UTF8" && str::from_utf8(role).is_ok() {
                true => format!("convert_from('\\x{}', 'SQL_ASCII')::name", veritar_core::hex(role)).into_bytes(),
                false => postgres_text(role),
            };
            sql.extend(filled("SELECT pg_temp.provide_role({}, '{}');\n", &[&name, superuser.as_bytes()]));
        }
    }

    fn add_tablespaces(&self, sql: &mut Vec<u8>, purpose: Purpose) {
        if purpose == Purpose::Restore {
            for (name, tablespace) in &self.outline.created_tablespaces {
                let (owner, location) =
                    (self.owner_clause(tablespace.owner.as_deref()), postgres_text(&tablespace.location));
                let create = filled("CREATE TABLESPACE {}{} LOCATION {}", &[&quoted_name(name), &owner, &location]);
                sql.extend(filled(CREATE_TABLESPACE, &[&postgres_text(&create), &location, &postgres_text(name)]));
            }
        }
        for name in without_built_in(&self.outline.used_tablespaces) {
            sql.extend(filled("SELECT pg_temp.check_tablespace({});\n", &[&postgres_text(name)]));
        }
    }

    /// The options of each database are kept in a variable of `psql`, because a dump forbids commands such as `\gset`.
    fn add_databases(&self, sql: &mut Vec<u8>) {
        let Some(name) = &self.database else {
            return sql.extend(
                self.outline.created_databases.iter().flat_map(|(name, database)| self.choose_options(name, database)),
            );
        };
        // Since version 15, only the owner of a database may create tables in its schema `public`.
        let owner = self.outline.table_owners.iter().max_by_key(|(_, tables)| **tables).map(|(role, _)| role.clone());
        // The name of a role may be in another encoding than the dump.
        let owner = owner.filter(|role| !role.starts_with(b"pg_") && (role.is_ascii() || self.encoding() == "UTF8"));
        let unknown = CreatedDatabase { owner, ..CreatedDatabase::default() };
        let database = self.outline.created_databases.values().next().unwrap_or(&unknown);
        sql.extend(filled(
            "{}{}\n{}\n",
            &[&self.choose_options(name, database), &self.create(name, database), &connect(name)],
        ));
    }

    fn choose_options(&self, name: &[u8], database: &CreatedDatabase) -> Vec<u8> {
        let encoding = postgres_text(database.encoding.as_deref().unwrap_or(self.encoding().as_bytes()));
        let options = database.locale_options.iter().filter(|(_, value)| value != b"libc");
        let options: Vec<u8> =
            options.flat_map(|(key, value)| filled("{} {} ", &[key, &postgres_text(value)])).collect();
        let locales: Vec<Vec<u8>> = database.locales.iter().map(|locale| postgres_text(locale)).collect();
        let tablespace = postgres_text(database.tablespace.as_deref().unwrap_or_default());
        filled(
            "SELECT pg_temp.database_options({}, {}, ARRAY[{}]::text[], {}) AS {} \\gset\n",
            &[&encoding, &postgres_text(&options), &locales.join(&b','), &tablespace, &options_variable(name)],
        )
    }

    fn create(&self, name: &[u8], database: &CreatedDatabase) -> Vec<u8> {
        let owner = self.owner_clause(database.owner.as_deref());
        filled("CREATE DATABASE {}{} :{};", &[&quoted_name(name), &owner, &options_variable(name)])
    }

    /// A role that the dump itself creates does not exist yet in the preamble.
    fn owner_clause(&self, owner: Option<&[u8]>) -> Vec<u8> {
        let existing = owner.filter(|owner| !self.outline.created_roles.contains(*owner));
        existing.map(|owner| filled(" OWNER {}", &[&quoted_name(owner)])).unwrap_or_default()
    }

    /// With a new password, the role that runs the restore could not connect again. It therefore gets that at the end,
    /// unless the dump has only roles, and so other dumps follow. It never loses its privileges.
    fn define_role(&self, name: &[u8], is_administrator: bool) -> Edit {
        let if_user = |operator: &[u8]| filled(IF_USER, &[operator, &postgres_text(name)]);
        let has_databases = self.outline.databases.keys().any(Option::is_some);
        if !is_administrator || !has_databases {
            return Edit::Wrap { before: if_user(b"<>"), after: [ELSE_KEEP_USER, END_IF].concat().into() };
        }
        let encoding = postgres_text(self.outline.encoding.as_deref().unwrap_or("UTF8").as_bytes());
        let before_repeat =
            filled("RESET SESSION AUTHORIZATION; SET client_encoding = {};\n{}", &[&encoding, &if_user(b"=")]);
        Edit::RepeatAtEnd { before: if_user(b"<>"), before_repeat, after: END_IF.into() }
    }

    fn edit(&self, adjustment: &Adjustment) -> Option<Edit> {
        let is_initial = |name: &[u8]| INITIAL_DATABASES.contains(&name);
        Some(match (adjustment, &self.database) {
            (Adjustment::CreatesPublicSchema, _) => Edit::Replace(b"CREATE SCHEMA IF NOT EXISTS public;".to_vec()),
            (Adjustment::SetsTransactionTimeout, _) => Edit::Replace(NO_TRANSACTION_TIMEOUT.into()),
            (Adjustment::NeedsTablespace(name), _) => Edit::Wrap {
                before: filled(IF_TABLESPACE, &[&postgres_text(name)]),
                after: ELSE_DEFAULT_TABLESPACE.into(),
            },
            (Adjustment::CreatesTimescale, _) => {
                Edit::Wrap { before: Vec::new(), after: filled(CALL_TIMESCALE, &[b"pre"]) }
            }
            (Adjustment::NamesGrantor, _) => Edit::RetryWithoutGrantor,
            (Adjustment::DefinesRole { name, is_administrator }, _) => self.define_role(name, *is_administrator),
            (Adjustment::CreatesForeignTable(name), _) => Edit::Wrap { before: Vec::new(), after: protection(name) },
            (Adjustment::Empty | Adjustment::LoadsForeignRows | Adjustment::RunsProgram(_), _) => Edit::OMIT,
            (Adjustment::Connects(name), None) | (Adjustment::Connects(_), Some(name)) => Edit::Replace(connect(name)),
            (Adjustment::ChangesDatabase, name) => Edit::RenameDatabase(quoted_name(name.as_ref()?)),
            // `pg_dumpall --clean` replaces the initial databases, in order to restore their encodings.
            (Adjustment::DropsDatabase(name), None) if is_initial(name) && self.outline.is_of_server => return None,
            (Adjustment::CreatesDatabase(name), None) if !is_initial(name) || self.outline.is_of_server => {
                Edit::Replace(self.create(name, self.outline.created_databases.get(name)?))
            }
            (Adjustment::Needless | Adjustment::DropsDatabase(_) | Adjustment::CreatesDatabase(_), _) => Edit::OMIT,
        })
    }
}

/// Each table gets a function of its own, because the dump may create each as another role.
fn protection(name: &TableName) -> Vec<u8> {
    let (schema, table) = (quoted_name(&name.schema), quoted_name(&name.table));
    let function = format!("refuse_{}", &blake3::hash(&filled("{}.{}", &[&schema, &table])).to_hex()[..16]);
    filled(PROTECT_FOREIGN_TABLE, &[function.as_bytes(), &schema, &table, function.as_bytes()])
}

fn options_variable(database: &[u8]) -> Vec<u8> {
    format!("options_{}", &blake3::hash(database).to_hex()[..16]).into_bytes()
}

fn connect(database: &[u8]) -> Vec<u8> {
    let mut escaped = Vec::new();
    for byte in database {
        if matches!(byte, b'\'' | b'\\') {
            escaped.push(b'\\');
        }
        escaped.push(*byte);
    }
    filled(
        "\\connect -reuse-previous=on {}{}",
        &[&quoted_name(&filled("dbname='{}'", &[&escaped])), ALLOW_WRITING.as_bytes()],
    )
}

/// Leaves out the names that PostgreSQL reserves for its own roles and tablespaces.
fn without_built_in(names: &BTreeSet<Vec<u8>>) -> impl Iterator<Item = &[u8]> {
    names.iter().map(Vec::as_slice).filter(|name| !name.starts_with(b"pg_"))
}
