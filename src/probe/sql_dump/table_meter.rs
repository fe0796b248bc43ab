//! Measures the data of each table in an SQL dump. The rows of `COPY` are counted. `INSERT` statements are mostly
//! skipped unread, so only their bytes are.

use memchr::memmem;
use veritar_core::{TableSize, TableSizes};

use super::overwritten::OverwrittenTables;
use super::statements::DumpPart;
use super::tokens::{Token, after};

#[derive(Default)]
pub(super) struct TableMeter {
    sizes: TableSizes,
    database: String,
    /// The table that the last comment of `pg_dump` has announced.
    announced: Option<TableSize>,
    /// The table whose rows are being read, and the offset at which they begin.
    current: Option<(TableSize, u64)>,
    /// The start of the `INSERT` statements of the current table, up to the character after its name.
    prefix: Vec<u8>,
    pub(super) overwritten: OverwrittenTables,
}

impl TableMeter {
    /// Adds a part of a dump by PostgreSQL or SQLite.
    pub(super) fn add_part(&mut self, part: &DumpPart<'_>, offset: u64) {
        match part {
            DumpPart::Statement(start) if !start.starts_with(b"COPY ") => self.add_statement(start, offset),
            DumpPart::Tokens(tokens @ [first, ..], _) if first.is("copy") => {
                self.end_table(offset);
                self.announced = None;
                self.current = copied_table(tokens).map(|table| (table, offset));
            }
            DumpPart::CopiedRows(rows) => self.current.iter_mut().for_each(|(table, _)| table.rows = Some(*rows)),
            DumpPart::Comment(text) => {
                self.end_table(offset);
                self.announced = titled_table(text, "Data for Name: ", "TABLE DATA").or(self.announced.take());
                if let Some(table) = titled_table(text, "Name: ", "TABLE") {
                    self.overwritten.create_table(table, offset);
                }
            }
            DumpPart::Command(command) => {
                self.end_table(offset);
                if command.text.starts_with(b"c ") || command.text.starts_with(b"connect ") {
                    self.overwritten.change_database(&self.sizes.listed);
                }
            }
            _ => {}
        }
    }

    /// Adds the start of a statement, or a line of a MySQL dump that does not continue the rows.
    pub(super) fn add_statement(&mut self, start: &[u8], offset: u64) {
        if !self.prefix.is_empty() && (start.starts_with(&self.prefix) || start.trim_ascii_start().starts_with(b"(")) {
            return;
        }
        self.end_table(offset);
        if self.overwritten.is_after_dump() {
            self.add_statement_of_later_dump(start, offset);
        }
        if let Some(rest) = start.strip_prefix(b"USE ") {
            self.overwritten.change_database(&self.sizes.listed);
            return self.select_database(&split_name(rest).0);
        }
        let is_insert = start.starts_with(b"INSERT ") || start.starts_with(b"REPLACE ");
        let Some(into) = is_insert.then(|| memmem::find(start, b"INTO ")).flatten() else { return };
        let (name, rest) = split_name(start.get(into.saturating_add("INTO ".len())..).unwrap_or_default());
        self.prefix = start.strip_suffix(rest.get(1..).unwrap_or_default()).unwrap_or(start).to_vec();
        self.current = Some((self.announced.take().unwrap_or_else(|| TableSize::named(b"", &name)), offset));
    }

    fn add_statement_of_later_dump(&mut self, start: &[u8], offset: u64) {
        // The script that joins the dumps may select their databases in any spelling.
        let is_use = |part: &[u8]| part.trim_ascii().get(..4).is_some_and(|verb| verb.eq_ignore_ascii_case(b"use "));
        if let Some(rest) = start.strip_prefix(b"CREATE TABLE ") {
            self.overwritten.create_table(TableSize::named(b"", &split_name(rest).0), offset);
        } else if !start.starts_with(b"INSERT ") && start.split(|byte| *byte == b';').any(is_use) {
            self.overwritten.change_database(&self.sizes.listed);
        }
    }

    pub(super) fn end_dump(&mut self) {
        self.overwritten.end_dump(&self.sizes.listed);
    }

    pub(super) fn select_database(&mut self, name: &[u8]) {
        self.database = String::from_utf8_lossy(name).into_owned();
    }

    pub(super) fn end_table(&mut self, offset: u64) {
        self.prefix.clear();
        if let Some((table, start)) = self.current.take().filter(|(table, _)| !table.name.starts_with("sqlite_")) {
            self.sizes.add(TableSize { database: self.database.clone(), bytes: offset.saturating_sub(start), ..table });
        }
    }

    pub(super) fn finish(mut self, end: u64) -> TableSizes {
        self.end_table(end);
        self.sizes
    }
}

/// Returns the name at the start of `text` without its quotes, and the rest.
fn split_name(text: &[u8]) -> (Vec<u8>, &[u8]) {
    let mut name = Vec::new();
    let mut is_quoted = false;
    let mut rest = text;
    while let Some((byte, later)) = rest.split_first() {
        match byte {
            // A quote that never closes would make the values a part of the name.
            b'`' | b'"' if is_quoted || later.contains(byte) => is_quoted = !is_quoted,
            b' ' | b'(' | b';' if !is_quoted => break,
            _ => name.push(*byte),
        }
        rest = later;
    }
    (name, rest)
}

fn copied_table(tokens: &[Token]) -> Option<TableSize> {
    let table = match after(tokens, "copy")? {
        [schema, Token::Symbol(b'.'), name, ..] => TableSize::named(schema.name()?, name.name()?),
        other => TableSize::named(b"", other.first()?.name()?),
    };
    // The script in a dump by `--format tar` copies from files, so no rows follow.
    Some(TableSize { rows: Some(0), ..table })
}

/// Reads a comment such as `Data for Name: users; Type: TABLE DATA; Schema: public; Owner: app`.
fn titled_table(comment: &[u8], label: &str, kind: &str) -> Option<TableSize> {
    let text = str::from_utf8(comment.trim_ascii().strip_prefix(label.as_bytes())?).ok()?;
    let (name, rest) = text.split_once("; Type: ")?;
    let rest = rest.strip_prefix(kind)?.strip_prefix("; Schema: ")?;
    Some(TableSize::named(rest.split(';').next()?.as_bytes(), name.as_bytes()))
}
