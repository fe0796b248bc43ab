//! Recognises the database server for which a dump in SQL was written.

use super::sql_dump::{SQL_HEAD_BYTES, SqlProgram, detect_sql_dump, has_export_header};

/// A database server, which decides the dialect of SQL.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SqlEngine {
    /// PostgreSQL.
    Postgres,
    /// MySQL or MariaDB.
    Mysql,
    /// SQLite.
    Sqlite,
}

/// Words in headers and definitions that show the server. The one that occurs first decides.
const SIGNS: [(&str, SqlEngine); 10] = [
    ("postgresql", SqlEngine::Postgres),
    ("pg_catalog", SqlEngine::Postgres),
    ("set client_encoding", SqlEngine::Postgres),
    ("mysql", SqlEngine::Mysql),
    ("mariadb", SqlEngine::Mysql),
    ("/*!40", SqlEngine::Mysql),
    (" engine=", SqlEngine::Mysql),
    (" auto_increment", SqlEngine::Mysql),
    ("sqlite", SqlEngine::Sqlite),
    ("pragma ", SqlEngine::Sqlite),
];

impl SqlEngine {
    /// Returns the server of the SQL that begins with `head`.
    pub fn of_sql(head: &[u8]) -> Option<Self> {
        match detect_sql_dump(head)?.program {
            SqlProgram::PgDump | SqlProgram::PgDumpAll => Some(Self::Postgres),
            SqlProgram::MysqlDump | SqlProgram::MariadbDump | SqlProgram::MysqlPump | SqlProgram::PhpMyAdmin => {
                Some(Self::Mysql)
            }
            SqlProgram::Sqlite => Some(Self::Sqlite),
            SqlProgram::Unknown => {
                let text = String::from_utf8_lossy(head.get(..SQL_HEAD_BYTES).unwrap_or(head)).to_ascii_lowercase();
                let found = SIGNS.iter().filter_map(|(sign, engine)| Some((text.find(sign)?, *engine)));
                found.min_by_key(|(position, _)| *position).map(|(_, engine)| engine)
            }
        }
    }

    /// Like [`Self::of_sql`], but only if comments say that a program such as Adminer has exported the SQL.
    pub fn of_export(head: &[u8]) -> Option<Self> {
        if has_export_header(head) { Self::of_sql(head) } else { None }
    }
}
