//! Follows the statements of a script, and counts the rows of each table.

use veritar_core::{TableSize, TableSizes};

use super::{Script, SqlTraits};
use crate::sql_dump::cutoff::Cutoff;

/// These commands of clients end with their line.
const LINE_COMMANDS: [&str; 8] = ["GO", "REM", "PROMPT", "SOURCE", "SPOOL", "EXIT", "QUIT", "DELIMITER"];

const INSERT_MODIFIERS: [&str; 6] = ["INTO", "IGNORE", "DELAYED", "LOW_PRIORITY", "OR", "REPLACE"];

/// What the lexer reads next.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Next {
    Code,
    RestOfLine,
    CopiedRows,
}

/// The current statement, and how far it has been read.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Kind {
    #[default]
    None,
    Create,
    /// A trigger, a rule or a routine, whose `INSERT` adds no rows.
    Routine,
    Insert,
    Values,
    Copy,
    CopyFromInput,
    CopiedRows,
    Use,
    Delimiter,
    /// The end of a transaction, which is complete without a semicolon.
    Commit,
    Other,
}

#[derive(Default)]
pub(super) struct Statements {
    pub(super) offset: u64,
    pub(super) oddities: u64,
    kind: Kind,
    brackets: u64,
    /// The last symbol, or 0 after a word or a string.
    last_symbol: u8,
    is_in_line: bool,
    /// Whether MySQL's client has been told to end statements with something else, as it is for routines.
    has_own_delimiter: bool,
    /// Whether an `INSERT` has ended without a semicolon, as for SQL Server.
    omits_semicolons: bool,
    /// The name after `INSERT INTO`, `COPY` or `USE`.
    name: Vec<u8>,
    start: u64,
    rows: u64,
    database: String,
    tables: TableSizes,
    traits: SqlTraits,
}

impl Statements {
    pub(super) fn add_oddity_if(&mut self, is_odd: bool) {
        self.oddities = self.oddities.saturating_add(is_odd.into());
    }

    pub(super) fn add_word(&mut self, word: &[u8]) -> Next {
        let begins_line = !std::mem::replace(&mut self.is_in_line, true);
        let is = |keywords: &[&str]| keywords.iter().any(|keyword| word.eq_ignore_ascii_case(keyword.as_bytes()));
        if self.brackets > 0 {
            return Next::Code;
        }
        let follows_statement = match self.kind {
            Kind::Values => is(&["INSERT", "SET", "CREATE", "ALTER"]),
            kind => kind != Kind::Routine && is(&["INSERT"]),
        };
        if begins_line && (follows_statement || is(&["GO", "DELIMITER"])) {
            self.omits_semicolons |= self.kind == Kind::Values || is(&["GO"]);
            self.end_statement();
        }

        self.kind = match self.kind {
            Kind::None if is(&LINE_COMMANDS) => {
                self.kind = if is(&["DELIMITER"]) { Kind::Delimiter } else { Kind::None };
                return Next::RestOfLine;
            }
            Kind::None if self.has_own_delimiter => Kind::Routine,
            Kind::None if is(&["INSERT", "REPLACE"]) => Kind::Insert,
            Kind::None if is(&["CREATE"]) => Kind::Create,
            Kind::None if is(&["COPY"]) => Kind::Copy,
            Kind::None if is(&["USE"]) => Kind::Use,
            Kind::None if is(&["COMMIT", "END"]) => Kind::Commit,
            Kind::None => {
                self.traits.changes_data |= is(&["UPDATE"]);
                Kind::Other
            }
            Kind::Create if is(&["TRIGGER", "RULE", "FUNCTION", "PROCEDURE", "PROC"]) => Kind::Routine,
            Kind::Create if is(&["TABLE"]) => {
                self.traits.creates_tables = true;
                Kind::Other
            }
            Kind::Routine if is(&["END"]) => Kind::Commit,
            Kind::Insert if is(&["VALUES", "VALUE"]) => Kind::Values,
            Kind::Insert if is(&["SELECT"]) => {
                self.traits.changes_data = true;
                Kind::Other
            }
            Kind::Insert if is(&INSERT_MODIFIERS) => Kind::Insert,
            Kind::Copy if is(&["STDIN"]) => Kind::CopyFromInput,
            kind => {
                self.add_quoted(word);
                kind
            }
        };
        self.last_symbol = 0;
        Next::Code
    }

    /// Adds a string or a name. Of a qualified name, the last part is kept.
    pub(super) fn add_quoted(&mut self, text: &[u8]) {
        let wants_name = matches!(self.kind, Kind::Insert | Kind::Copy | Kind::Use) && self.brackets == 0;
        if wants_name && (self.name.is_empty() || self.last_symbol == b'.') {
            text.clone_into(&mut self.name);
        }
        self.last_symbol = 0;
    }

    pub(super) fn add_symbol(&mut self, symbol: u8) -> Next {
        match symbol {
            b'\n' => self.is_in_line = false,
            b'\\' | b'#' | b'.' if self.kind == Kind::None => return Next::RestOfLine,
            b'\\' => self.add_oddity_if(true),
            b'(' => {
                let begins_row = self.brackets == 0 && (self.rows == 0 || self.last_symbol == b',');
                self.rows = self.rows.saturating_add((self.kind == Kind::Values && begins_row).into());
                self.brackets = self.brackets.saturating_add(1);
            }
            b')' => {
                self.add_oddity_if(self.brackets == 0);
                self.brackets = self.brackets.saturating_sub(1);
            }
            b';' if self.kind == Kind::CopyFromInput => {
                self.kind = Kind::CopiedRows;
                return Next::CopiedRows;
            }
            b';' => {
                self.add_oddity_if(self.brackets > 0);
                self.end_statement();
            }
            _ => {}
        }
        if !symbol.is_ascii_whitespace() && symbol != b'[' {
            self.last_symbol = symbol;
        }
        Next::Code
    }

    /// Adds a comment, the argument of a command, or a row of `COPY`.
    pub(super) fn add_line(&mut self, line: &[u8]) -> Next {
        self.is_in_line = false;
        match self.kind {
            Kind::CopiedRows if line != b"\\." => {
                self.rows = self.rows.saturating_add((!line.is_empty()).into());
                return Next::CopiedRows;
            }
            Kind::CopiedRows => self.end_statement(),
            Kind::Delimiter => {
                self.has_own_delimiter = line != b";";
                self.end_statement();
            }
            _ => {}
        }
        Next::Code
    }

    fn end_statement(&mut self) {
        if self.kind == Kind::Use {
            self.database = String::from_utf8_lossy(&self.name).into_owned();
        } else if self.rows > 0 {
            self.add_rows();
        }
        self.name.clear();
        (self.kind, self.brackets, self.rows, self.start) = (Kind::None, 0, 0, self.offset);
    }

    fn add_rows(&mut self) {
        self.traits.rows = self.traits.rows.saturating_add(self.rows);
        let bytes = self.offset.saturating_sub(self.start);
        match self.tables.listed.last_mut() {
            Some(last) if last.name.as_bytes() == self.name && last.database == self.database => {
                last.rows = last.rows.map(|rows| rows.saturating_add(self.rows));
                last.bytes = last.bytes.saturating_add(bytes);
            }
            _ => {
                let (database, rows) = (self.database.clone(), Some(self.rows));
                self.tables.add(TableSize { database, rows, bytes, ..TableSize::named(b"", &self.name) });
            }
        }
    }

    /// `open_text` says whether the script ends inside a string, a comment or rows.
    pub(super) fn finish(mut self, open_text: Option<Cutoff>) -> Script {
        let is_incomplete = self.brackets > 0
            || (self.kind != Kind::None && self.last_symbol == b',')
            || (matches!(self.kind, Kind::Insert | Kind::Values) && self.rows == 0);
        // People leave out the last semicolon, so its absence is only a weak sign of a truncation.
        let lacks_semicolon = !matches!(self.kind, Kind::None | Kind::Commit) && !self.omits_semicolons;
        self.end_statement();

        self.traits.breaks_off = is_incomplete || open_text.is_some_and(|cutoff| cutoff != Cutoff::InComment);
        let is_unfinished = is_incomplete || (lacks_semicolon && !self.has_own_delimiter);
        let cutoff = open_text.or(is_unfinished.then_some(Cutoff::InStatement));
        Script { traits: self.traits, cutoff, tables: self.tables }
    }
}
