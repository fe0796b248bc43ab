//! Defines how a report describes a member that is a dump or a database.
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schemas.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use veritar_archive::{FileName, SingleFile, SqlEngine, SqlProgram};
use veritar_core::known::rule_set;

/// A member that is a dump or a database.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct Database {
    /// The path of the member, without a leading `/` or `./`.
    pub member: String,
    /// The bytes of that path in base64, if they are not UTF-8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) member_base64: Option<String>,
    /// The format, which decides how the member is restored.
    #[doc(hidden)]
    pub kind: DatabaseKind,
    /// The name of the database, if the dump states it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The version of the server, if the dump states it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// Whether the member is itself compressed, encrypted or a tar.
    #[serde(default, rename = "packed", skip_serializing_if = "std::ops::Not::not")]
    pub is_packed: bool,
    /// Whether the dump or database is known to have no tables, or no rows in any table.
    #[serde(default, rename = "empty", skip_serializing_if = "std::ops::Not::not")]
    pub is_empty: bool,
    /// Whether the dump has rows, but creates no table.
    #[serde(skip)]
    #[doc(hidden)]
    pub lacks_definitions: bool,
    /// The part of its server that the dump has, if only its content shows that.
    #[serde(default, rename = "scope", skip_serializing_if = "Option::is_none")]
    #[doc(hidden)]
    pub content_scope: Option<DumpScope>,
    /// Present for the snapshot of one member of an etcd cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[doc(hidden)]
    pub replica: Option<Box<Replica>>,
    /// The providers and keys with which Kubernetes has encrypted values in an etcd snapshot.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[doc(hidden)]
    pub encryption_keys: Vec<String>,
}

/// The place of a snapshot among those of a cluster whose servers all have the same data.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Replica {
    /// A checksum of the IDs of all servers of the cluster.
    pub membership: String,
    /// The number of the last change in the snapshot.
    pub revision: u64,
}

impl Database {
    /// Returns the name of the format as the JSON report has it, such as `postgres-custom`.
    #[must_use]
    pub fn format(&self) -> String {
        serde_json::json!(self.kind).as_str().unwrap_or_default().to_owned()
    }

    /// Describes a member of which only the format is known.
    #[doc(hidden)]
    pub fn new(member: String, kind: DatabaseKind) -> Self {
        Self {
            member,
            kind,
            name: None,
            version: None,
            is_packed: false,
            is_empty: false,
            lacks_definitions: false,
            content_scope: None,
            replica: None,
            member_base64: None,
            encryption_keys: Vec::new(),
        }
    }

    /// Sets the path of the member.
    #[doc(hidden)]
    pub fn set_member(&mut self, path: &[u8]) {
        self.member = String::from_utf8_lossy(path).into_owned();
        self.member_base64 = crate::text_or_bytes::base64_unless_text(path);
    }

    /// Returns the path of the member, even if it is not UTF-8.
    #[must_use]
    pub fn member_path(&self) -> PathBuf {
        crate::text_or_bytes::exact_path(&self.member, self.member_base64.as_deref())
    }

    /// Returns the name that `veritar extract` gives a single file: `shop.sql` for `shop.sql.gz.gpg`.
    pub fn extracted_name(path: &Path) -> &OsStr {
        OsStr::from_bytes(FileName::new(path.as_os_str().as_bytes()).without_layers())
    }

    /// Returns how much of its server the dump has.
    pub fn scope(&self) -> DumpScope {
        if let Some(scope) = self.content_scope {
            return scope;
        }
        match (self.kind, self.name.as_deref()) {
            (DatabaseKind::PostgresServer, _) => DumpScope::Server,
            (DatabaseKind::Mysql, Some("mysql")) => DumpScope::Accounts,
            (DatabaseKind::Mysql, Some("information_schema" | "performance_schema" | "sys")) => DumpScope::BuiltIn,
            _ => DumpScope::Database,
        }
    }

    /// Whether the dump has the accounts of its server, and so needs a server without data.
    pub fn has_accounts(&self) -> bool {
        matches!(self.scope(), DumpScope::Server | DumpScope::Accounts)
    }

    /// Whether this is a dump of tables, and not the file of a database.
    #[must_use]
    pub fn is_dump(&self) -> bool {
        !matches!(self.kind, DatabaseKind::Sqlite | DatabaseKind::EtcdSnapshot | DatabaseKind::RedisSnapshot)
    }

    /// Whether two dumps with these names can be of the same database.
    #[must_use]
    pub fn may_be_same(one: Option<&str>, other: Option<&str>) -> bool {
        one.zip(other).is_none_or(|(one, other)| one == other)
    }

    /// A report lists at most this many members of each kind that have data, and as many empty ones.
    pub const MAX_PER_KIND: usize = 50;

    /// Whether `listed` has no room for another member like this one, so that such members may have been left out.
    #[must_use]
    pub fn is_at_limit<'a>(&self, listed: impl IntoIterator<Item = &'a Self>) -> bool {
        let is_alike = |other: &&Self| other.kind == self.kind && other.is_empty == self.is_empty;
        listed.into_iter().filter(is_alike).count() >= Self::MAX_PER_KIND
    }
}

/// The part of a server that a dump has, in the order of a restore.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum DumpScope {
    /// The accounts and all databases.
    Server,
    /// The accounts, without data.
    Accounts,
    /// The data of an application.
    Database,
    /// A database that each server creates for itself.
    BuiltIn,
}

/// The format of a dump or database.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum DatabaseKind {
    /// The output of `pg_dumpall`.
    PostgresServer,
    /// SQL that `pg_dump` wrote.
    PostgresSql,
    /// The output of `pg_dump --format custom`.
    PostgresCustom,
    /// The output of `pg_dump --format directory` or `--format tar`.
    PostgresDirectory,
    /// A dump of MySQL or MariaDB.
    Mysql,
    /// SQL that `sqlite3` wrote.
    SqliteSql,
    /// An SQLite database file.
    Sqlite,
    /// A snapshot of etcd.
    EtcdSnapshot,
    /// A snapshot of Redis or Valkey.
    RedisSnapshot,
}

/// The rule set that checks each kind, and the content by which a single file of that kind is recognised.
const FORMATS: [(DatabaseKind, &str, Option<SingleFile>); 9] = [
    (DatabaseKind::PostgresServer, rule_set::SQL_DUMP, Some(SingleFile::SqlDump)),
    (DatabaseKind::PostgresSql, rule_set::SQL_DUMP, Some(SingleFile::SqlDump)),
    (DatabaseKind::PostgresCustom, rule_set::POSTGRES_CUSTOM, Some(SingleFile::PostgresDump)),
    (DatabaseKind::PostgresDirectory, rule_set::POSTGRES_DUMP, None),
    (DatabaseKind::Mysql, rule_set::SQL_DUMP, Some(SingleFile::SqlDump)),
    (DatabaseKind::SqliteSql, rule_set::SQL_DUMP, Some(SingleFile::SqlDump)),
    (DatabaseKind::Sqlite, rule_set::SQLITE, Some(SingleFile::Sqlite)),
    (DatabaseKind::EtcdSnapshot, rule_set::ETCD_SNAPSHOT, Some(SingleFile::EtcdSnapshot)),
    (DatabaseKind::RedisSnapshot, rule_set::REDIS, Some(SingleFile::RedisSnapshot)),
];

/// Whether a rule set describes only files or one database, and no product that has a restore procedure of its own.
pub fn is_generic_rule_set(id: &str) -> bool {
    matches!(id, rule_set::NONE | rule_set::BBOLT | rule_set::GIT_BUNDLE)
        || FORMATS.iter().any(|(_, rule_set, _)| *rule_set == id)
}

impl DatabaseKind {
    /// Returns the kind of a file. It is `None` for SQL, whose kind depends on its writer.
    pub fn of_file(file: SingleFile) -> Option<Self> {
        Self::without_sql().find(|(_, _, known)| *known == Some(file)).map(|(kind, ..)| kind)
    }

    /// Like [`Self::of_file`], for the backups that a rule set recognises.
    pub fn of_rule_set(id: &str) -> Option<Self> {
        Self::without_sql().find(|(_, known, _)| *known == id).map(|(kind, ..)| kind)
    }

    fn without_sql() -> impl Iterator<Item = (Self, &'static str, Option<SingleFile>)> {
        FORMATS.into_iter().filter(|(_, _, file)| *file != Some(SingleFile::SqlDump))
    }

    /// Returns the kind of a dump of one database in SQL.
    pub fn of_engine(engine: SqlEngine) -> Self {
        match engine {
            SqlEngine::Postgres => Self::PostgresSql,
            SqlEngine::Mysql => Self::Mysql,
            SqlEngine::Sqlite => Self::SqliteSql,
        }
    }

    /// Returns the kind of the SQL dumps that the named program writes, or `None` if the program is unknown.
    pub fn of_sql_program(name: &str) -> Option<Self> {
        const PROGRAMS: [(SqlProgram, DatabaseKind); 7] = [
            (SqlProgram::PgDump, DatabaseKind::PostgresSql),
            (SqlProgram::PgDumpAll, DatabaseKind::PostgresServer),
            (SqlProgram::MysqlDump, DatabaseKind::Mysql),
            (SqlProgram::MariadbDump, DatabaseKind::Mysql),
            (SqlProgram::MysqlPump, DatabaseKind::Mysql),
            (SqlProgram::PhpMyAdmin, DatabaseKind::Mysql),
            (SqlProgram::Sqlite, DatabaseKind::SqliteSql),
        ];
        PROGRAMS.into_iter().find(|(program, _)| program.as_str() == name).map(|(_, kind)| kind)
    }
}
