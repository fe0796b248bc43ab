//! Builds the outline of a dump for MySQL or SQLite from its statements.

use std::collections::BTreeSet;

use veritar_archive::SqlEngine;

use super::splitter::Splitter;
use super::statement::{Statement, Token};
use super::{Account, ClientOutline, ClientTable};

/// An outline holds at most this many names and positions, which take up to 500 bytes each.
const MAX_ITEMS: usize = 1 << 19;

const ROUTINES: &str = "procedure function package";
const OBJECTS: &str = "database schema table view trigger event procedure function package sequence index user role";
/// The statements that can only write to the current database, or to one that qualifies a name in them.
const ORDINARY_STATEMENTS: &str =
    "set lock unlock start begin commit rollback flush select do call update analyze optimize grant show pragma";

type TableKey = (Option<Vec<u8>>, Vec<u8>);

/// Reads a dump in pieces of any size, and returns its [`ClientOutline`].
pub struct ClientOutlineReader {
    splitter: Splitter,
    builder: Builder,
}

impl ClientOutlineReader {
    /// Creates a reader for the SQL of MySQL or SQLite.
    pub fn new(engine: SqlEngine) -> Self {
        Self {
            splitter: Splitter::new(engine),
            builder: Builder { ignores_case: engine == SqlEngine::Sqlite, ..Builder::default() },
        }
    }

    /// Reads the next piece of the dump.
    pub fn update(&mut self, bytes: &[u8]) {
        self.splitter.update(bytes, &mut |statement| self.builder.add(statement));
    }

    /// Ends the dump.
    pub fn finish(mut self) -> ClientOutline {
        self.builder.outline.delimiter = self.splitter.finish(&mut |statement| self.builder.add(statement));
        let Builder { mut outline, created_accounts, runs_definitions, has_dynamic_sql, .. } = self.builder;
        outline.definers.retain(|account| !created_accounts.contains(account));
        if runs_definitions {
            outline.may_change_anything |= has_dynamic_sql;
            outline.written_qualifiers.clone_from(&outline.qualifiers);
        }
        outline
    }
}

#[derive(Default)]
struct Builder {
    outline: ClientOutline,
    ignores_case: bool,
    /// The database of the last `USE`.
    database: Option<Vec<u8>>,
    created_accounts: BTreeSet<Account>,
    /// The tables that have a trigger so far.
    triggering: BTreeSet<TableKey>,
    /// Whether views and routines may be run, and not only defined.
    runs_definitions: bool,
    /// Whether a routine or event runs a statement from a string, whose target cannot be read.
    has_dynamic_sql: bool,
    /// The table or view that the current statement is about.
    subject: Option<Vec<u8>>,
}

impl Builder {
    fn add(&mut self, statement: &Statement) {
        let Some((verb, rest)) = statement.tokens.split_first() else { return };
        self.outline.is_too_large |= self.items() > MAX_ITEMS;
        if self.outline.is_too_large {
            return;
        }
        if is_about_replication(verb, rest) {
            return self.outline.replication.push(statement.position.clone());
        }

        let is_definition = verb.is_any("create alter drop");
        let object = rest.iter().position(|token| token.is_any(OBJECTS)).filter(|_| is_definition);
        let object = object.and_then(|position| rest.get(position..)?.split_first());
        let is_only_defined = object.is_some_and(|(kind, _)| kind.is("view") || kind.is_any(ROUTINES));
        self.add_qualifiers(rest, is_only_defined);

        // With another delimiter, the server also runs what follows a semicolon.
        let has_body =
            verb.is("create") && object.is_some_and(|(kind, _)| kind.is_any(ROUTINES) || kind.is_any("trigger event"));
        let has_hidden_statement = !has_body && rest.iter().rev().skip(1).any(|token| *token == Token::Symbol(b';'));
        self.outline.may_change_anything |= has_hidden_statement || statement.is_too_long();

        self.has_dynamic_sql |= has_body && rest.iter().any(|token| token.is("execute"));

        if let Some((kind, after_kind)) = object {
            self.outline.has_routines |= kind.is_any(ROUTINES);
            if verb.is("create") && kind.is("event") {
                self.outline.events.push(statement.position.clone());
            }
            self.outline.definers.extend(after_first(rest, "definer").and_then(|tokens| account(tokens.get(1..)?)));
            let is_temporary = rest.first().is_some_and(|token| token.is_any("temporary temp"));
            if !is_temporary {
                self.add_definition(verb, kind, after_kind);
            }
        } else {
            self.add_other(verb, rest, statement.rows);
        }

        let subject = self.subject.take();
        if self.outline.subjects.last_key_value().is_none_or(|(_, last)| *last != subject) {
            self.outline.subjects.insert(statement.line.unwrap_or_default(), subject);
        }
    }

    fn items(&self) -> usize {
        let outline = &self.outline;
        let names = [&outline.databases, &outline.qualifiers, &outline.enum_columns].map(BTreeSet::len);
        let others = [
            outline.tables.len(),
            outline.subjects.len(),
            outline.replication.len(),
            outline.events.len(),
            outline.definers.len(),
            self.created_accounts.len(),
            self.triggering.len(),
        ];
        names.into_iter().chain(others).sum()
    }

    fn add_qualifiers(&mut self, tokens: &[Token], is_only_defined: bool) {
        for window in tokens.windows(3) {
            let [qualifier, Token::Symbol(b'.'), _] = window else { continue };
            let is_number = matches!(qualifier, Token::Word(word) if word.iter().all(u8::is_ascii_digit));
            let Some(name) = qualifier.name().filter(|_| !is_number) else { continue };
            self.outline.qualifiers.insert(name.to_vec());
            if !is_only_defined {
                self.outline.written_qualifiers.insert(name.to_vec());
            }
        }
    }

    /// Adds a `CREATE`, `ALTER` or `DROP` of an object of this `kind`.
    fn add_definition(&mut self, verb: &Token, kind: &Token, tokens: &[Token]) {
        let is_conditional = tokens.first().is_some_and(|token| token.is("if"));
        let tokens = skip(tokens, "if not exists");
        if kind.is_any("database schema") {
            // `ALTER DATABASE` may leave out the name of the current database.
            let name =
                tokens.first().filter(|name| !verb.is("alter") || !name.is_any("character charset collate default"));
            if let Some(name) = name.and_then(Token::name) {
                self.add_database(name, !verb.is("create") && !is_conditional);
            }
            return;
        }
        if kind.is_any("user role") {
            self.outline.may_change_anything = true;
            return self.created_accounts.extend(account(tokens).filter(|_| verb.is("create")));
        }

        self.runs_definitions |= kind.is("event");
        let Some((key, rest)) = self.target(tokens) else { return };
        if kind.is("trigger")
            && let Some((table, _)) = after_first(rest, "on").and_then(|tokens| self.target(tokens))
        {
            self.triggering.insert(table);
        }
        if !kind.is_any("table view") {
            return;
        }
        if verb.is("create") {
            if !is_conditional || !self.outline.tables.contains_key(&key) {
                self.add_table(key, kind.is("view"), rest);
            }
        } else if verb.is("drop") {
            for name in tokens.split(|token| *token == Token::Symbol(b',')) {
                if let Some((key, _)) = self.target(name) {
                    self.outline.tables.remove(&key);
                }
            }
        } else if let Some(new_name) =
            after_first(rest, "rename").filter(|new| skip(new, "column index key").len() == new.len())
        {
            self.rename(&key, skip(new_name, "to as"));
        }
    }

    fn add_table(&mut self, key: TableKey, is_view: bool, definition: &[Token]) {
        for pair in definition.windows(2) {
            if let [column, kind] = pair
                && kind.is("enum")
            {
                self.outline.enum_columns.extend(column.name().map(<[u8]>::to_vec));
            }
        }
        if self.outline.charset.is_none()
            && let Some([Token::Symbol(b'='), Token::Word(name), ..]) = after_first(definition, "charset")
        {
            self.outline.charset = String::from_utf8(name.clone()).ok();
        }
        let is_union = after_first(definition, "mrg_myisam").is_some();
        let has_uncounted_rows = !is_view && after_first(definition, "select").is_some();
        self.outline.tables.insert(key, ClientTable { is_view: is_view || is_union, rows: 0, has_uncounted_rows });
    }

    fn rename(&mut self, old: &TableKey, new_name: &[Token]) {
        if let Some((new, _)) = self.target(new_name)
            && let Some(table) = self.outline.tables.remove(old)
        {
            self.outline.tables.insert(new, table);
        }
    }

    fn add_other(&mut self, verb: &Token, tokens: &[Token], rows: u64) {
        const MODIFIERS: &str = "or replace low_priority high_priority delayed ignore into from table";

        if verb.is("use")
            && let [name] | [name, Token::Symbol(b';')] = tokens
            && let Some(name) = name.name()
        {
            self.add_database(name, true);
            self.database = Some(name.to_vec());
        } else if verb.is_any("insert replace delete truncate rename")
            && !matches!(tokens, [user, ..] if user.is("user"))
        {
            let Some((key, rest)) = self.target(skip(tokens, MODIFIERS)) else { return };
            if verb.is("rename") {
                self.rename(&key, skip(rest, "to"))
            } else {
                self.change_rows(verb, &key, rest, rows)
            }
        } else {
            self.runs_definitions |=
                verb.is_any("call update") || (verb.is_any("select do set") && tokens.contains(&Token::Symbol(b'(')));
            let is_global = verb.is_any("set grant")
                && tokens.iter().any(|token| token.is_any("global persist password identified"));
            self.outline.may_change_anything |= is_global || !verb.is_any(ORDINARY_STATEMENTS);
        }
    }

    fn change_rows(&mut self, verb: &Token, key: &TableKey, clauses: &[Token], rows: u64) {
        let fires_trigger = self.triggering.contains(key);
        self.outline.may_fire_triggers |= fires_trigger;
        let Some(table) = self.outline.tables.get_mut(key) else { return };
        self.runs_definitions |= table.is_view || fires_trigger;
        if verb.is_any("insert replace") {
            let rows = if clauses.first().is_some_and(|token| token.is_any("set default")) { 1 } else { rows };
            table.rows = table.rows.saturating_add(rows);
            table.has_uncounted_rows |= rows == 0;
        } else {
            table.rows = 0;
            table.has_uncounted_rows = !clauses.is_empty();
        }
    }

    fn add_database(&mut self, name: &[u8], must_exist: bool) {
        if self.outline.databases.insert(name.to_vec()) && must_exist {
            self.outline.expected_databases.insert(name.to_vec());
        }
    }

    /// Reads the name of the object that a statement changes. Also returns the tokens after it.
    fn target<'t>(&mut self, tokens: &'t [Token]) -> Option<(TableKey, &'t [Token])> {
        let (database, name, rest) = match tokens {
            [database, Token::Symbol(b'.'), name, rest @ ..] => (Some(database.name()?.to_vec()), name.name()?, rest),
            [name, rest @ ..] => (self.database.clone(), name.name()?, rest),
            [] => return None,
        };
        match &database {
            Some(database) => self.add_database(database, true),
            None => self.outline.uses_initial_database = true,
        }
        self.subject.get_or_insert_with(|| name.to_vec());
        let key = if self.ignores_case { (None, name.to_ascii_lowercase()) } else { (database, name.to_vec()) };
        Some((key, rest))
    }
}

/// Whether a statement would make the server a replica, or keep the restored rows from its replicas.
fn is_about_replication(verb: &Token, tokens: &[Token]) -> bool {
    match tokens.first() {
        Some(subject) if verb.is_any("change start stop reset") => subject.is_any("master slave replica replication"),
        _ => verb.is("set") && tokens.iter().any(|token| token.is_any("gtid_purged gtid_slave_pos sql_log_bin")),
    }
}

/// Reads `USER@HOST` at the start of `tokens`.
fn account(tokens: &[Token]) -> Option<Account> {
    let [user, Token::Symbol(b'@'), host, ..] = tokens else { return None };
    Some(Account { user: user.name()?.to_vec(), host: host.name()?.to_vec() })
}

/// Skips all of the `keywords` at the start of `tokens`, in any order.
fn skip<'t>(tokens: &'t [Token], keywords: &str) -> &'t [Token] {
    tokens.split_at(tokens.iter().take_while(|token| token.is_any(keywords)).count()).1
}

fn after_first<'t>(tokens: &'t [Token], keyword: &str) -> Option<&'t [Token]> {
    tokens.get(tokens.iter().position(|token| token.is(keyword))?..)?.get(1..)
}
