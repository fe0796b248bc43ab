//! Builds the outline of a dump from its statements.

use std::ops::Range;

use super::adjustment::{Adjustment, named};
use super::roles::used_roles;
use super::{CreatedDatabase, CreatedTablespace, DumpOutline, DumpedDatabase, DumpedTable, TableName, hash_of};
use crate::sql_dump::shell_commands;
use crate::sql_dump::statements::{DumpPart, StatementReader};
use crate::sql_dump::tokens::{Token, after, after_first, after_optional};

/// The memory that an outline may use. It is enough for half a million tables.
const MAX_BYTES: usize = 256 << 20;
/// The memory that is charged for each table, role or other object, in addition to any path.
const OBJECT_BYTES: usize = 512;
const ADJUSTMENT_BYTES: usize = 128;
/// The number of different words that are remembered. Further words are merely left out of messages.
const MAX_WORDS: usize = 1 << 20;

/// The settings that decide whether and how the server logs an error.
const LOG_SETTINGS: [&str; 4] = ["log_min_messages", "log_min_error_statement", "log_error_verbosity", "lc_messages"];

/// Reads a PostgreSQL dump in SQL, in pieces of any size, and returns its [`DumpOutline`].
pub struct OutlineReader {
    statements: StatementReader,
    builder: OutlineBuilder,
}

impl Default for OutlineReader {
    fn default() -> Self {
        Self { statements: StatementReader::with_all_tokens(), builder: OutlineBuilder::default() }
    }
}

impl OutlineReader {
    /// `psql` also runs a last statement that has no semicolon, so the dump is read as if this text followed it.
    pub const ENDING: &[u8] = b"\n;";

    /// Reads the next piece of the dump.
    pub fn update(&mut self, bytes: &[u8]) {
        self.statements.update(bytes, &mut |part, offset| self.builder.add_part(&part, offset));
    }

    /// Ends the dump.
    pub fn finish(mut self) -> DumpOutline {
        self.update(Self::ENDING);
        let mut outline = self.builder.outline;
        // Even an empty server has one role.
        outline.has_content |= outline.declared_roles.len() > 1 || !outline.created_roles.is_empty();
        outline
    }
}

#[derive(Default)]
struct OutlineBuilder {
    outline: DumpOutline,
    held_bytes: usize,
    /// The database of the last `\connect`.
    database: Option<Vec<u8>>,
    /// The first schema in the search path. Dumps before 2018 rely on it instead of naming the schema of each table.
    schema: Option<Vec<u8>>,
    /// The table of the `COPY` whose rows are being read.
    copied_table: Option<TableName>,
    /// The table whose rows the last comment has announced.
    announced_table: Option<TableName>,
    /// Whether the last adjustment is for the rows of a foreign table, and nothing but comments has followed it.
    is_after_foreign_rows: bool,
    /// The offset after the last semicolon.
    statement_end: u64,
    /// The role of the last `SET SESSION AUTHORIZATION`.
    session_role: Option<Vec<u8>>,
    /// Whether the statements belong to a function whose body is `BEGIN ATOMIC … END`, and so are not executed.
    is_in_function: bool,
    /// Whether the last created object is a materialized view, which is filled with the privileges of its owner.
    is_after_materialized_view: bool,
}

impl OutlineBuilder {
    fn add_part(&mut self, part: &DumpPart<'_>, offset: u64) {
        self.outline.is_too_large |= self.held_bytes > MAX_BYTES;
        if self.outline.is_too_large || self.outline.entangled_command.is_some() {
            return;
        }
        match part {
            DumpPart::Comment(text) => self.add_comment(text.trim_ascii()),
            DumpPart::Command(command) => {
                self.is_after_foreign_rows = false;
                match (command.entanglement(), shell_commands::syntax_of(part)) {
                    (Some(problem), _) => self.outline.entangled_command = Some((offset, problem)),
                    (None, Some(syntax)) => self.adjust(offset..command.end, Adjustment::RunsProgram(syntax)),
                    (None, None) => self.add_command(command.text.trim_ascii(), offset..command.end),
                }
            }
            DumpPart::Semicolon => self.statement_end = offset.saturating_add(1),
            DumpPart::EmptyStatement => self.adjust(offset..offset.saturating_add(1), Adjustment::Empty),
            DumpPart::EndOfRows if self.is_after_foreign_rows => self.extend_last_adjustment(offset),
            DumpPart::Tokens(tokens, rows) => match shell_commands::syntax_of(part) {
                Some(syntax) => self.adjust(offset..self.statement_end, Adjustment::RunsProgram(syntax)),
                None => self.add_statement(tokens, *rows, offset..self.statement_end),
            },
            DumpPart::CopiedRows(rows) => {
                if let Some(name) = self.copied_table.take() {
                    self.add_rows(name, Some(*rows));
                }
            }
            _ => {}
        }
    }

    fn add_comment(&mut self, text: &[u8]) {
        let versions = &mut self.outline.versions;
        if let Some(version) = text.strip_prefix(b"Dumped from database version ") {
            versions.server = String::from_utf8_lossy(version).into_owned();
        } else if let Some(version) = text.strip_prefix(b"Dumped by pg_dump version ") {
            versions.program = String::from_utf8_lossy(version).into_owned();
        } else if text == b"PostgreSQL database cluster dump" {
            self.outline.is_of_server = true;
        } else if text.starts_with(b"Name: ") || text.starts_with(b"Data for Name: ") {
            self.announced_table = announced_table(text);
        }
    }

    fn add_command(&mut self, text: &[u8], position: Range<u64>) {
        let (command, arguments) = text.split_at(text.iter().position(u8::is_ascii_whitespace).unwrap_or(text.len()));
        self.outline.is_restricted |= command == b"restrict";
        if matches!(command, b"connect" | b"c") {
            let name = connected_database(arguments.trim_ascii_start());
            self.adjust(position, Adjustment::Connects(name.clone()));
            self.database = Some(name);
            self.schema = None;
            self.session_role = None;
        }
    }

    fn adjust(&mut self, position: Range<u64>, adjustment: Adjustment) {
        self.held_bytes = self.held_bytes.saturating_add(ADJUSTMENT_BYTES);
        self.is_after_foreign_rows = adjustment == Adjustment::LoadsForeignRows;
        self.outline.adjustments.push((position, adjustment));
    }

    fn extend_last_adjustment(&mut self, end: u64) {
        if let Some((position, _)) = self.outline.adjustments.last_mut() {
            position.end = end;
        }
    }

    /// Adds a statement if it loads rows into a foreign table, and returns whether it does.
    fn add_foreign_rows(&mut self, tokens: &[Token], position: &Range<u64>) -> bool {
        let Some(database) = self.outline.databases.get(&self.database) else { return false };
        if database.foreign_tables.is_empty() {
            return false;
        }
        let target = after(tokens, "insert into").or_else(|| after(tokens, "copy"));
        let Some((mut name, _)) = target.and_then(|rest| self.table_name(rest)) else { return false };
        // With `--load-via-partition-root`, only the comment says to which partition the rows belong.
        if database.tables.get(&name).is_some_and(|table| table.is_partitioned) {
            name = self.announced_table.clone().unwrap_or(name);
        }
        let Some(has_rows) = self.current_database().foreign_tables.get_mut(&name) else { return false };
        *has_rows = true;

        if self.is_after_foreign_rows {
            self.extend_last_adjustment(position.end);
        } else {
            self.adjust(position.clone(), Adjustment::LoadsForeignRows);
        }
        true
    }

    /// Adds the tokens after `CREATE FOREIGN TABLE`.
    fn add_foreign_table(&mut self, tokens: &[Token], position: Range<u64>) {
        let Some((name, _)) = self.table_name(after_optional(tokens, "if not exists")) else { return };
        self.charge(true, name.schema.len());
        self.current_database().foreign_tables.insert(name.clone(), false);
        self.adjust(position, Adjustment::CreatesForeignTable(name));
    }

    fn add_content(&mut self) {
        self.outline.has_content = true;
        self.current_database().has_content = true;
    }

    /// Records the roles that need more than to exist.
    fn add_special_roles(&mut self, tokens: &[Token], roles: &[&[u8]]) {
        const FOR_SUPERUSERS: [&str; 3] = ["event trigger", "foreign data wrapper", "subscription"];

        let first = roles.first().map(|role| role.to_vec());
        if after(tokens, "set session authorization").or_else(|| after(tokens, "reset session")).is_some() {
            self.session_role = first;
            return;
        }
        let (object, owner) = match (after(tokens, "create"), after(tokens, "alter")) {
            (Some(object), _) => {
                self.outline.acting_roles.extend(self.session_role.clone());
                self.is_after_materialized_view = after(object, "materialized view").is_some();
                (object, self.session_role.clone())
            }
            (None, Some(object)) => (object, first),
            (None, None) => return,
        };
        if after(object, "table").is_some()
            && let Some(owner) = &owner
        {
            let tables = self.outline.table_owners.entry(owner.clone()).or_default();
            *tables = tables.saturating_add(1);
        }
        if FOR_SUPERUSERS.iter().any(|kind| after(object, kind).is_some()) {
            self.outline.privileged_owners.extend(owner);
        } else if self.is_after_materialized_view || after(object, "publication").is_some() {
            self.outline.acting_roles.extend(owner);
        }
    }

    fn add_statement(&mut self, tokens: &[Token], rows: u64, position: Range<u64>) {
        if self.is_in_function {
            self.is_in_function = after(tokens, "end").is_none();
            return;
        }
        if self.add_foreign_rows(tokens, &position) {
            return;
        }
        self.is_after_foreign_rows = false;
        if let Some(rest) = after(tokens, "insert into") {
            return self.add_insert(tokens, rest, rows);
        }

        self.add_words(tokens);
        // A long string is clipped, perhaps within a character.
        let is_invalid = |text: &[u8]| str::from_utf8(text).is_err_and(|error| error.error_len().is_some());
        self.outline.starts_with_other_text |=
            self.database.is_none() && tokens.iter().filter_map(Token::text).any(is_invalid);
        let has_content = self.current_database().has_content;
        if let Some(rest) = after(tokens, "create foreign table") {
            self.add_foreign_table(rest, position);
        } else if let Some(adjustment) = Adjustment::of(tokens, has_content) {
            let is_cleaning = adjustment == Adjustment::Needless
                && ["create role", "create tablespace"].iter().all(|keywords| after(tokens, keywords).is_none());
            let changes_nothing = is_cleaning || adjustment == Adjustment::CreatesPublicSchema;
            self.current_database().has_timescale |= adjustment == Adjustment::CreatesTimescale;
            self.adjust(position, adjustment);
            if changes_nothing {
                return;
            }
        }
        let roles = used_roles(tokens);
        self.add_special_roles(tokens, &roles);
        for role in roles {
            let is_new = self.outline.used_roles.insert(role.to_vec());
            self.charge(is_new, role.len());
        }

        if let Some(rest) = after(tokens, "set") {
            self.add_setting(after_optional(after_optional(rest, "session"), "local"));
        } else if let Some(rest) = after(tokens, "select") {
            self.add_select(rest);
        } else if let Some(rest) = after(tokens, "create") {
            self.add_creation(after_optional(rest, "or replace"));
        } else if let Some(rest) = after(tokens, "alter") {
            self.add_alteration(rest);
        } else if let Some(rest) = after(tokens, "copy") {
            self.add_copy(rest);
        }
    }

    fn add_words(&mut self, tokens: &[Token]) {
        if self.outline.words.len() < MAX_WORDS {
            self.outline.words.extend(tokens.iter().filter_map(Token::name).map(hash_of));
        }
    }

    /// Adds an `INSERT`. `rest` begins with the name of the table, and `rows` is the number of rows after `VALUES`.
    fn add_insert(&mut self, tokens: &[Token], rest: &[Token], rows: u64) {
        let Some((name, after_name)) = self.table_name(rest) else { return };
        // Only the words up to the name of the table are certainly not data.
        self.add_words(tokens.get(..tokens.len().saturating_sub(after_name.len())).unwrap_or_default());
        let rows = if after(after_name, "default values").is_some() { 1 } else { rows };
        self.add_rows(name, (rows > 0).then_some(rows));
    }

    fn add_copy(&mut self, tokens: &[Token]) {
        let Some((name, rest)) = self.table_name(tokens) else { return };
        let Some(source) = after_first(rest, "from") else { return };
        // With options, a row may have several lines.
        if after(source, "stdin").is_some_and(<[Token]>::is_empty) {
            self.copied_table = Some(name);
        } else {
            self.add_rows(name, None);
        }
    }

    /// Adds rows to a table. `rows` is `None` if they cannot be counted.
    fn add_rows(&mut self, name: TableName, rows: Option<u64>) {
        self.add_content();
        let table = self.table(name);
        table.rows = table.rows.saturating_add(rows.unwrap_or_default());
        table.has_uncounted_rows |= rows.is_none();
    }

    /// Adds the tokens after `SET`.
    fn add_setting(&mut self, tokens: &[Token]) {
        let [name, _, value, ..] = tokens else { return };
        let Some((name, value)) = name.name().zip(value.text().or_else(|| value.name())) else { return };
        match name {
            b"client_encoding" => {
                let encoding = String::from_utf8_lossy(value).to_ascii_uppercase();
                self.outline.encoding.get_or_insert_with(|| encoding.clone());
                // A later setting belongs to the next database, whose dump begins before its `\connect`.
                self.current_database().encoding.get_or_insert(encoding);
            }
            b"default_tablespace" => self.use_tablespace(value),
            b"search_path" => self.schema = Some(value.to_vec()),
            _ => self.outline.changes_logging |= is_log_setting(name),
        }
    }

    /// Adds the tokens after `SELECT`.
    fn add_select(&mut self, tokens: &[Token]) {
        if let Some([_, Token::Text(name), ..]) = after_first(tokens, "set_config") {
            self.outline.changes_logging |= is_log_setting(name);
        } else if after_first(tokens, "lo_create").is_some() {
            self.add_content();
            let database = self.current_database();
            database.large_objects = database.large_objects.saturating_add(1);
        }
    }

    /// Adds the tokens after `CREATE`.
    fn add_creation(&mut self, tokens: &[Token]) {
        if let Some((name, options)) = named(tokens, "database") {
            return self.add_database(name, options);
        }
        if let Some((name, options)) = named(tokens, "tablespace") {
            let location = options.iter().find_map(Token::text).unwrap_or_default().to_vec();
            self.charge(true, location.len());
            let owner = named(options, "owner").map(|(owner, _)| owner.to_vec());
            self.outline.created_tablespaces.insert(name.to_vec(), CreatedTablespace { location, owner });
            return;
        }
        if after(tokens, "user mapping").is_none()
            && let Some((name, options)) = named(tokens, "role").or_else(|| named(tokens, "user"))
        {
            let is_bare = options.is_empty() && after(tokens, "role").is_some();
            let roles = if is_bare { &mut self.outline.declared_roles } else { &mut self.outline.created_roles };
            let is_new = roles.insert(name.to_vec());
            return self.charge(is_new, 0);
        }
        // Old versions write this extension even for an empty database.
        if matches!(named(tokens, "extension"), Some((b"plpgsql", _))) {
            return;
        }
        self.add_content();

        if let Some(rest) = after(after_optional(tokens, "unlogged"), "table") {
            self.add_table(after_optional(rest, "if not exists"));
        } else if let Some((name, _)) = named(tokens, "extension") {
            let is_new = self.outline.extensions.insert(name.to_vec());
            self.charge(is_new, 0);
        } else if after(tokens, "event trigger").is_some() {
            self.current_database().has_event_trigger = true;
        } else if after(tokens, "function").or_else(|| after(tokens, "procedure")).is_some() {
            // An empty body ends in the same statement.
            self.is_in_function = after_first(tokens, "begin atomic").is_some_and(|body| after(body, "end").is_none());
        }
    }

    fn add_database(&mut self, name: &[u8], options: &[Token]) {
        let mut database = CreatedDatabase { owner: self.session_role.clone(), ..CreatedDatabase::default() };
        let words = after_optional(options, "with").iter().filter(|token| !token.is("connection"));
        let mut words = words.filter_map(|token| token.name().or_else(|| token.text()));
        self.charge(true, 0);
        while let Some((key, value)) = words.next().zip(words.next()) {
            self.charge(true, value.len());
            match key {
                b"encoding" => database.encoding = Some(value.to_vec()),
                b"owner" => database.owner = Some(value.to_vec()),
                b"tablespace" => {
                    self.use_tablespace(value);
                    database.tablespace = Some(value.to_vec());
                }
                b"locale" | b"lc_collate" | b"lc_ctype" => {
                    database.locales.insert(value.to_vec());
                    database.locale_options.push((key.to_vec(), value.to_vec()));
                }
                b"locale_provider" | b"icu_locale" | b"icu_rules" | b"builtin_locale" => {
                    database.locale_options.push((key.to_vec(), value.to_vec()))
                }
                _ => {}
            }
        }
        self.outline.created_databases.insert(name.to_vec(), database);
    }

    /// Adds the tokens after `CREATE TABLE`.
    fn add_table(&mut self, tokens: &[Token]) {
        let Some((name, rest)) = self.table_name(tokens) else { return };
        let parent = after(rest, "partition of").and_then(|rest| self.table_name(rest)).map(|(parent, _)| parent);
        let is_partitioned = after_first(rest, "partition by").is_some();
        let has_uncounted_rows = after(rest, "as").is_some();
        self.current_database().foreign_tables.remove(&name);
        if self.current_database().tables.get(&name).is_some_and(|earlier| earlier.rows > 0) {
            self.outline.overwritten_table.get_or_insert_with(|| name.table.clone());
        }
        *self.table(name) = DumpedTable { is_created: true, is_partitioned, parent, rows: 0, has_uncounted_rows };
    }

    /// Adds the tokens after `ALTER`.
    fn add_alteration(&mut self, tokens: &[Token]) {
        if let Some(rest) = after(tokens, "system") {
            self.outline.changes_server = true;
            self.outline.changes_logging |= rest.iter().filter_map(Token::name).any(|name| name.starts_with(b"log"));
        } else if let Some((_, options)) = named(tokens, "role").or_else(|| named(tokens, "user")) {
            self.outline.changes_server |= after(options, "in database").or_else(|| after(options, "for")).is_none();
        } else if let Some(rest) = after(tokens, "table")
            && let Some((parent, rest)) = self.table_name(after_optional(rest, "only"))
            && let Some((partition, _)) = after(rest, "attach partition").and_then(|rest| self.table_name(rest))
        {
            // A partition that is not known is a foreign table.
            if let Some(partition) = self.current_database().tables.get_mut(&partition) {
                partition.parent = Some(parent.clone());
            }
            self.table(parent).is_partitioned = true;
        }
    }

    fn use_tablespace(&mut self, name: &[u8]) {
        // An empty name stands for the tablespace of the database.
        let is_new = !name.is_empty() && self.outline.used_tablespaces.insert(name.to_vec());
        self.charge(is_new, name.len());
    }

    /// Reads the name of a table at the start of `tokens`. Also returns the tokens after it.
    fn table_name<'t>(&self, tokens: &'t [Token]) -> Option<(TableName, &'t [Token])> {
        let (schema, table, rest) = match tokens {
            [schema, Token::Symbol(b'.'), table, rest @ ..] => (schema.name()?, table, rest),
            [table, rest @ ..] => (self.schema.as_deref().unwrap_or(b"public"), table, rest),
            [] => return None,
        };
        Some((TableName { schema: schema.to_vec(), table: table.name()?.to_vec() }, rest))
    }

    fn current_database(&mut self) -> &mut DumpedDatabase {
        self.charge(!self.outline.databases.contains_key(&self.database), 0);
        self.outline.databases.entry(self.database.clone()).or_default()
    }

    fn table(&mut self, name: TableName) -> &mut DumpedTable {
        let is_new = !self.current_database().tables.contains_key(&name);
        self.charge(is_new, name.schema.len());
        self.current_database().tables.entry(name).or_default()
    }

    /// Counts the memory for an object, if it `is_new`.
    fn charge(&mut self, is_new: bool, further_bytes: usize) {
        if is_new {
            self.held_bytes = self.held_bytes.saturating_add(OBJECT_BYTES).saturating_add(further_bytes);
        }
    }
}

fn is_log_setting(name: &[u8]) -> bool {
    LOG_SETTINGS.iter().any(|setting| name.eq_ignore_ascii_case(setting.as_bytes()))
}

/// Reads a comment such as `Data for Name: orders; Type: TABLE DATA; Schema: public; Owner: app`.
fn announced_table(comment: &[u8]) -> Option<TableName> {
    let (table, rest) = split_around(comment.strip_prefix(b"Data for Name: ")?, b"; Type: TABLE DATA; Schema: ")?;
    let (schema, _) = split_around(rest, b"; Owner:")?;
    Some(TableName { schema: schema.to_vec(), table: table.to_vec() })
}

fn split_around<'t>(text: &'t [u8], separator: &[u8]) -> Option<(&'t [u8], &'t [u8])> {
    let (before, rest) = text.split_at_checked(memchr::memmem::find(text, separator)?)?;
    Some((before, rest.strip_prefix(separator)?))
}

/// Returns the database that the arguments of `\connect` name. They have one of three forms: `shop`, `"Shop"`, or
/// `-reuse-previous=on "dbname='my shop'"`.
fn connected_database(arguments: &[u8]) -> Vec<u8> {
    let arguments = arguments.strip_prefix(b"-reuse-previous=on ").unwrap_or(arguments);
    let mut argument = Vec::new();
    let mut bytes = arguments.iter().copied().peekable();
    let mut is_quoted = false;
    while let Some(byte) = bytes.next() {
        match byte {
            b'"' if is_quoted && bytes.next_if_eq(&b'"').is_some() => argument.push(byte),
            b'"' => is_quoted = !is_quoted,
            b' ' | b';' if !is_quoted => break,
            _ => argument.push(byte),
        }
    }

    let Some(value) = argument.strip_prefix(b"dbname='").and_then(|value| value.strip_suffix(b"'")) else {
        return argument;
    };
    let mut name = Vec::new();
    let mut bytes = value.iter().copied();
    while let Some(byte) = bytes.next() {
        name.extend(if byte == b'\\' { bytes.next() } else { Some(byte) });
    }
    name
}
