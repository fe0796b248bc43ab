//! Builds the outline of a dump for MySQL or SQLite from its statements.

use std::collections::BTreeSet;
use std::ops::Range;

use veritar_archive::SqlEngine;

use super::references::References;
use super::splitter::Splitter;
use super::statement::{MAX_TOKEN_BYTES, Statement, Token};
use super::{Account, ClientOutline, ClientTable};

/// An outline holds at most this many names and positions, which take up to 500 bytes each.
const MAX_ITEMS: usize = 1 << 19;

const ROUTINES: &str = "procedure function package";
const OBJECTS: &str = "database schema table view trigger event procedure function package sequence index user role";
/// The statements that can only write to the current database, or to one that qualifies a name in them.
const ORDINARY_STATEMENTS: &str =
    "set lock unlock start begin commit rollback flush select do call update analyze optimize grant show pragma";
/// These words can stand between the verb of a statement and the table whose rows it changes.
const MODIFIERS: &str = "or replace low_priority high_priority delayed ignore into from table";

/// The storage engines whose rows are in other tables.
const EXTERNAL_ENGINES: &str = "federated spider vp oqgraph sphinx merge mrg_myisam";
/// The types of the engine `CONNECT` that keep a file in the database's directory, unless the table names another.
const CONNECT_FILE_TYPES: &str = "dos fix bin csv fmt dbf xml json bson ini vec";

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
        let Builder { mut outline, created_accounts, runs_definitions, created_tablespaces, program_targets, .. } =
            self.builder;
        outline.definers.retain(|account| !created_accounts.contains(account));
        outline.tablespaces.retain(|name| !name.starts_with(b"innodb_") && !created_tablespaces.contains(name));
        // A view passes changes on to its tables, which may be further views.
        let is_changed = |name: &[u8]| program_targets.contains(&name.to_ascii_lowercase());
        if outline.tables.iter().any(|((_, name), table)| table.is_view && is_changed(name)) {
            outline.routine_qualifiers.extend(outline.view_qualifiers.clone());
        }
        let changes_external = outline.tables.iter().any(|((_, name), table)| table.is_external && is_changed(name));
        outline.may_change_anything |= outline.may_fire_triggers && changes_external;
        if runs_definitions {
            outline.may_change_anything |= outline.has_dynamic_sql;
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
    created_tablespaces: BTreeSet<Vec<u8>>,
    /// The objects that routines, triggers and events may change, in lower case.
    program_targets: BTreeSet<Vec<u8>>,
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
        if verb.is("system") || statement.tokens == [Token::Symbol(b'\\'), Token::Symbol(b'!')] {
            self.outline.shell_commands.push(statement.position.clone());
        }
        if self.add_external_change(verb, rest, &statement.position) {
            return;
        }
        if is_about_replication(verb, rest) {
            return self.outline.replication.push(statement.position.clone());
        }

        let bytes = statement.position.end.saturating_sub(statement.position.start);
        self.outline.max_statement_bytes = self.outline.max_statement_bytes.max(bytes);
        if let [kind, name, ..] = rest
            && verb.is("create")
            && kind.is("tablespace")
        {
            self.created_tablespaces.extend(name.name().map(<[u8]>::to_vec));
        }

        let is_definition = verb.is_any("create alter drop");
        let object = if is_definition { rest.iter().position(|token| token.is_any(OBJECTS)) } else { None };
        let object = object.and_then(|position| rest.get(position..)?.split_first());
        if statement.tokens.contains(&Token::Symbol(b'.')) || object.is_some() {
            self.add_references(&statement.tokens, object.map(|(kind, _)| kind));
        }

        // With another delimiter, the server also runs what follows a semicolon.
        let has_body =
            verb.is("create") && object.is_some_and(|(kind, _)| kind.is_any(ROUTINES) || kind.is_any("trigger event"));
        let has_hidden_statement = !has_body && rest.iter().rev().skip(1).any(|token| *token == Token::Symbol(b';'));
        self.outline.may_change_anything |= has_hidden_statement || statement.is_too_long();

        self.outline.has_dynamic_sql |= has_body && runs_unknown_statement(rest);

        if let Some((kind, after_kind)) = object {
            self.outline.has_routines |= kind.is_any(ROUTINES);
            if verb.is("create") && kind.is("event") {
                self.outline.events.push(statement.position.clone());
            }
            self.outline.has_undeclared_function |=
                verb.is("create") && kind.is("function") && !is_declared(after_kind);
            self.add_definer(kind, rest.strip_suffix(after_kind).unwrap_or_default());
            let is_temporary = rest.first().is_some_and(|token| token.is_any("temporary temp"));
            if !is_temporary {
                self.add_definition(verb, kind, after_kind);
            }
        } else {
            self.add_other(verb, rest, statement.rows);
        }

        let inserts_rows = verb.is_any("insert replace");
        if self.outline.inserts_rows.last_key_value().is_some_and(|(_, last)| *last) != inserts_rows {
            self.outline.inserts_rows.insert(statement.line.unwrap_or_default(), inserts_rows);
        }
        let subject = self.subject.take();
        if self.outline.subjects.last_key_value().is_none_or(|(_, last)| *last != subject) {
            self.outline.subjects.insert(statement.line.unwrap_or_default(), subject);
        }
    }

    /// `clauses` are the tokens before the name of an object of this `kind`.
    fn add_definer(&mut self, kind: &Token, clauses: &[Token]) {
        let Some([Token::Symbol(b'='), tokens @ ..]) = after_first(clauses, "definer") else { return };
        let Some(definer) = account(tokens) else { return };
        if kind.is("view") && after_first(tokens, "invoker").is_none() {
            self.outline.view_definers.insert(definer.clone());
        }
        self.outline.definers.insert(definer);
    }

    fn items(&self) -> usize {
        let outline = &self.outline;
        let names =
            [&outline.databases, &outline.qualifiers, &outline.enum_columns, &self.program_targets].map(BTreeSet::len);
        let others = [
            outline.tables.len(),
            outline.shell_commands.len(),
            // Each table with rows adds two changes.
            outline.subjects.len().max(outline.inserts_rows.len() / 2),
            outline.replication.len(),
            outline.events.len(),
            outline.external_changes.len(),
            outline.definers.len(),
            self.created_accounts.len(),
            self.triggering.len(),
            outline.parent_databases.len(),
            outline.tablespaces.len(),
            self.created_tablespaces.len(),
        ];
        names.into_iter().chain(others).sum()
    }

    /// `kind` is the kind of object that the statement defines, if any.
    fn add_references(&mut self, tokens: &[Token], kind: Option<&Token>) {
        let is_kind = |kinds: &str| kind.is_some_and(|kind| kind.is_any(kinds));
        // The database of such a statement is recorded as one that the dump itself has.
        if is_kind("database schema") {
            return;
        }
        let References { read, written, parents, local_targets } = References::of(tokens);
        self.outline.parent_databases.extend(parents.into_iter().map(<[u8]>::to_vec));
        let all = || read.union(&written).map(|name| name.to_vec());
        self.outline.qualifiers.extend(all());
        if is_kind("view") {
            self.outline.view_qualifiers.extend(all());
        } else if is_kind(ROUTINES) {
            self.outline.routine_qualifiers.extend(written.iter().map(|name| name.to_vec()));
        } else {
            self.outline.written_qualifiers.extend(all());
        }
        if is_kind(ROUTINES) || is_kind("trigger event") {
            self.program_targets.extend(local_targets.into_iter().map(<[u8]>::to_ascii_lowercase));
        }
    }

    /// Adds a statement if it changes the rows or switches the keys of an external table, and returns whether it does.
    fn add_external_change(&mut self, verb: &Token, tokens: &[Token], position: &Range<u64>) -> bool {
        let switches_keys = verb.is("alter") && tokens.last().is_some_and(|token| token.is("keys"));
        if self.ignores_case || !(switches_keys || verb.is_any("insert replace update delete truncate")) {
            return false;
        }
        let key = self.table_key(skip(tokens, MODIFIERS));
        let table = key.and_then(|(key, _)| self.outline.tables.get_mut(&key)).filter(|table| table.is_external);
        let Some(table) = table else { return false };
        table.has_external_rows |= verb.is_any("insert replace");

        // A dump can have one statement for each row, with only a line end between them.
        let adjoins = |last: &&mut Range<u64>| position.start.saturating_sub(last.end) <= 1;
        match self.outline.external_changes.last_mut().filter(adjoins) {
            Some(last) => last.end = position.end,
            None => self.outline.external_changes.push(position.clone()),
        }
        true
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
            if verb.is("create") {
                self.created_accounts.extend(account(tokens));
            }
            return;
        }

        self.runs_definitions |= kind.is("event");
        let Some((key, rest)) = self.target(tokens) else { return };
        if kind.is("trigger")
            && let Some(tokens) = after_first(rest, "on")
        {
            // The server looks for the table in the database of the trigger, whichever database is in use.
            let (trigger_database, _) = key.clone();
            let used_database = std::mem::replace(&mut self.database, trigger_database);
            let table = self.target(tokens).map(|(table, _)| table);
            self.database = used_database;
            self.triggering.extend(table);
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
                if let Some((key, _)) = self.target(name)
                    && self.outline.tables.remove(&key).is_some_and(|table| table.rows > 0)
                {
                    let (_, name) = key;
                    self.outline.overwritten_table.get_or_insert(name);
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
        let is_external = !is_view && has_external_engine(definition);
        let is_versioned =
            definition.array_windows().any(|[system, next]| system.is("system") && next.is("versioning"));
        if let Some([Token::Symbol(b'='), Token::Quoted(name), ..] | [Token::Quoted(name), ..]) =
            after_first(definition, "tablespace")
            && !is_view
        {
            self.outline.tablespaces.insert(name.clone());
        }
        let table = ClientTable {
            is_view: is_view || is_union,
            is_external,
            is_versioned,
            has_uncounted_rows,
            ..ClientTable::default()
        };
        self.outline.tables.insert(key, table);
    }

    fn rename(&mut self, old: &TableKey, new_name: &[Token]) {
        if let Some((new, _)) = self.target(new_name)
            && let Some(table) = self.outline.tables.remove(old)
        {
            self.outline.tables.insert(new, table);
        }
    }

    fn add_other(&mut self, verb: &Token, tokens: &[Token], rows: u64) {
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

    /// Reads the name at the start of `tokens`, as it is spelled. Also returns the tokens after it.
    fn table_key<'t>(&self, tokens: &'t [Token]) -> Option<(TableKey, &'t [Token])> {
        let (database, name, rest) = match tokens {
            [database, Token::Symbol(b'.'), name, rest @ ..] => (Some(database.name()?.to_vec()), name, rest),
            [name, rest @ ..] => (self.database.clone(), name, rest),
            [] => return None,
        };
        Some(((database, name.name()?.to_vec()), rest))
    }

    /// Reads the name of the object that a statement changes. Also returns the tokens after it.
    fn target<'t>(&mut self, tokens: &'t [Token]) -> Option<(TableKey, &'t [Token])> {
        let ((database, name), rest) = self.table_key(tokens)?;
        match &database {
            Some(database) => self.add_database(database, true),
            None => self.outline.uses_initial_database = true,
        }
        self.subject.get_or_insert_with(|| name.clone());
        let key = if self.ignores_case { (None, name.to_ascii_lowercase()) } else { (database, name) };
        Some((key, rest))
    }
}

/// Whether the `definition` of a table has a storage engine that keeps the rows outside of the table's database.
fn has_external_engine(definition: &[Token]) -> bool {
    // The options follow the columns, whose defaults and constraints can compare any names.
    let mut depth = 0_usize;
    let is_outside_brackets = |token: &&Token| {
        match token {
            Token::Symbol(b'(') => depth = depth.saturating_add(1),
            Token::Symbol(b')') => depth = depth.saturating_sub(1),
            _ => {}
        }
        depth == 0
    };
    let words: Vec<&[u8]> = definition.iter().filter(is_outside_brackets).filter_map(Token::name).collect();
    let is_among = |word: &[u8], list: &str| list.split(' ').any(|known| word.eq_ignore_ascii_case(known.as_bytes()));
    let option = |names: &str| {
        words
            .windows(2)
            .find_map(|pair| if let [name, value] = pair { is_among(name, names).then_some(*value) } else { None })
    };

    let Some(engine) = option("engine") else { return false };
    if is_among(engine, "connect") {
        let has_file_type = option("table_type").is_none_or(|kind| is_among(kind, CONNECT_FILE_TYPES));
        return !has_file_type || option("file_name connection tabname srcdef http").is_some();
    }
    is_among(engine, EXTERNAL_ENGINES)
}

/// Whether the body of a routine prepares a statement that could name any database.
fn runs_unknown_statement(body: &[Token]) -> bool {
    let is_local = |source: &[Token]| match source {
        [Token::Quoted(text)] | [Token::Quoted(text), Token::Symbol(b';'), ..] => {
            let verb = Token::Word(text.iter().copied().take_while(u8::is_ascii_alphabetic).collect());
            let is_complete = text.len() < MAX_TOKEN_BYTES;
            is_complete && !text.contains(&b'.') && verb.is_any("select do insert replace update delete truncate")
        }
        _ => false,
    };
    (0..body.len()).filter_map(|start| body.get(start..)).any(|tokens| match tokens {
        [execute, immediate, source @ ..] if execute.is("execute") && immediate.is("immediate") => !is_local(source),
        [prepare, _, from, source @ ..] if prepare.is("prepare") && from.is("from") => !is_local(source),
        _ => false,
    })
}

/// Whether a statement would make the server a replica, or keep the restored rows from its replicas.
fn is_about_replication(verb: &Token, tokens: &[Token]) -> bool {
    match tokens.first() {
        Some(subject) if verb.is_any("change start stop reset") => subject.is_any("master slave replica replication"),
        _ => verb.is("set") && tokens.iter().any(|token| token.is_any("gtid_purged gtid_slave_pos sql_log_bin")),
    }
}

/// Whether a function declares that it is safe for the binary log. The declarations precede the body.
fn is_declared(definition: &[Token]) -> bool {
    let header = definition.split(|token| token.is("return")).next().unwrap_or_default();
    header.array_windows().any(|[first, second]| {
        (second.is("deterministic") && !first.is("not")) || (first.is_any("no reads") && second.is("sql"))
    })
}

/// Reads `USER@HOST` or a role at the start of `tokens`.
fn account(tokens: &[Token]) -> Option<Account> {
    match tokens {
        [user, Token::Symbol(b'@'), host, ..] => {
            Some(Account { user: user.name()?.to_vec(), host: Some(host.name()?.to_vec()) })
        }
        [role, ..] if !role.is_any("current_user current_role") => {
            Some(Account { user: role.name()?.to_vec(), host: None })
        }
        _ => None,
    }
}

/// Skips all of the `keywords` at the start of `tokens`, in any order.
fn skip<'t>(tokens: &'t [Token], keywords: &str) -> &'t [Token] {
    tokens.split_at(tokens.iter().take_while(|token| token.is_any(keywords)).count()).1
}

fn after_first<'t>(tokens: &'t [Token], keyword: &str) -> Option<&'t [Token]> {
    tokens.get(tokens.iter().position(|token| token.is(keyword))?..)?.get(1..)
}
