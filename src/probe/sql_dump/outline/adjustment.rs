//! Recognises the statements that depend on the server into which a dump is restored.

use super::TableName;
use crate::sql_dump::tokens::{Token, after, after_first, after_optional};

/// The reason why a restore cannot always run a statement as it is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Adjustment {
    /// It drops what a new database lacks, or creates what exists before the dump is loaded.
    Needless,
    /// It creates the schema `public`, which a new database already has.
    CreatesPublicSchema,
    /// It creates the extension TimescaleDB, which must be told that a restore follows.
    CreatesTimescale,
    /// It switches off `transaction_timeout`, which only exists since version 17.
    SetsTransactionTimeout,
    /// It sets the attributes and the password of a role, which may be the one that runs the restore.
    DefinesRole {
        /// The name of the role.
        name: Vec<u8>,
        /// Whether the role becomes a superuser that may log in.
        is_administrator: bool,
    },
    /// It grants the membership in a role, and names the grantor.
    NamesGrantor,
    /// It drops this database.
    DropsDatabase(Vec<u8>),
    /// It creates this database.
    CreatesDatabase(Vec<u8>),
    /// It names a database after the keyword `DATABASE`.
    ChangesDatabase,
    /// It is a `\connect` to this database.
    Connects(Vec<u8>),
    /// It fails unless this tablespace exists.
    NeedsTablespace(Vec<u8>),
    /// It is only a semicolon. After a `COPY`, `psql` 15.20 and 18.6 take that for another `COPY`, and skip the rest of
    /// their input as its rows.
    Empty,
    /// It creates this foreign table, whose rows are in another database or in a file.
    CreatesForeignTable(TableName),
    /// It loads rows into a foreign table. The position includes the rows, and further such statements after it.
    LoadsForeignRows,
    /// It runs a command of the operating system with this syntax. pg_dump never writes that.
    RunsProgram(&'static str),
}

impl Adjustment {
    /// `has_content` says whether the dump has already created something in the current database.
    pub(super) fn of(tokens: &[Token], has_content: bool) -> Option<Self> {
        let starts = |keywords: &str| after(tokens, keywords).is_some();
        let name_after = |keywords: &str| Some(named(tokens, keywords)?.0.to_vec());
        if let Some(name) = name_after("drop database if exists").or_else(|| name_after("drop database")) {
            return Some(Self::DropsDatabase(name));
        }
        if let Some(name) = name_after("create database") {
            return Some(Self::CreatesDatabase(name));
        }

        let is_global = ["drop role", "drop tablespace", "create tablespace"].into_iter().any(starts)
            || (starts("drop user") && !starts("drop user mapping"));
        let is_bare_role = named(tokens, "create role").is_some_and(|(_, options)| options.is_empty());
        if is_global
            || is_bare_role
            || starts("create procedural language plpgsql")
            || (!has_content && is_drop(tokens))
        {
            return Some(Self::Needless);
        }
        if matches!(named(tokens, "create extension if not exists"), Some((b"timescaledb", _))) {
            return Some(Self::CreatesTimescale);
        }
        if matches!(named(tokens, "create schema"), Some((b"public", []))) {
            return Some(Self::CreatesPublicSchema);
        }
        if let Some((name, options)) = named(tokens, "alter role")
            && after(options, "with").is_some()
        {
            let is_administrator = ["superuser", "login"].iter().all(|word| after_first(options, word).is_some());
            return Some(Self::DefinesRole { name: name.to_vec(), is_administrator });
        }
        if starts("grant") && after_first(tokens, "granted by").is_some() && after_first(tokens, "on").is_none() {
            return Some(Self::NamesGrantor);
        }
        if starts("set transaction_timeout") {
            return Some(Self::SetsTransactionTimeout);
        }
        if let Some([_, value]) = after(tokens, "set default_tablespace") {
            let name = value.name().or_else(|| value.text()).filter(|name| !name.is_empty());
            return name.map(|name| Self::NeedsTablespace(name.to_vec()));
        }

        let object = match after(tokens, "alter") {
            Some(rest) => named(rest, "role").and_then(|(_, rest)| after(rest, "in")).unwrap_or(rest),
            None if ["comment", "grant", "revoke", "security label"].into_iter().any(starts) => {
                after_first(tokens, "on")?
            }
            None => return None,
        };
        match named(object, "database") {
            Some(_) => Some(Self::ChangesDatabase),
            None => named(object, "tablespace").map(|(name, _)| Self::NeedsTablespace(name.to_vec())),
        }
    }
}

/// Reads `KIND [IF NOT EXISTS] NAME` at the start of `tokens`. Returns the name and the tokens after it.
pub(super) fn named<'t>(tokens: &'t [Token], kind: &str) -> Option<(&'t [u8], &'t [Token])> {
    let (name, rest) = after_optional(after(tokens, kind)?, "if not exists").split_first()?;
    Some((name.name()?, rest))
}

/// Whether a statement is of a kind that `--clean` writes.
fn is_drop(tokens: &[Token]) -> bool {
    let drops_a_part = after(tokens, "alter").is_some_and(|rest| rest.iter().any(|token| token.is("drop")));
    let drops_large_object = after(tokens, "select").is_some_and(|rest| after_first(rest, "lo_unlink").is_some());
    // A view in a cycle of dependencies is first replaced with a dummy.
    let replaces_view = after(tokens, "create or replace view").is_some();
    after(tokens, "drop").is_some() || drops_a_part || drops_large_object || replaces_view
}
