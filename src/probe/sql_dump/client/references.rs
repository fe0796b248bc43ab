//! Finds the databases that a statement names, also in the body of a routine.
//!
//! `a.b` is either a database and its table, or a table and its column. It counts as a column only if it stands where
//! no table can, and if the statement also has `a` as a name of its own, as it has for each table, alias and variable.

use std::collections::BTreeSet;

use super::statement::Token;

/// A table or another object of a database follows these keywords.
const BEFORE_OBJECT: &str = "join into call references to exists view trigger event procedure function sequence";
/// These words can stand between a keyword and its table.
const MODIFIERS: &str = "low_priority high_priority delayed quick ignore";
/// These keywords end a list of tables.
const AFTER_TABLES: &str = "select where set group having order limit values into duplicate";
/// The arguments of these functions can have the keyword `FROM`.
const FUNCTIONS_WITH_FROM: &str = "extract trim substring substr mid";
const SEQUENCE_FUNCTIONS: &str = "nextval setval lastval";

/// The names that a statement uses.
#[derive(Default)]
pub(super) struct References<'t> {
    /// The databases that it names only within a query.
    pub(super) read: BTreeSet<&'t [u8]>,
    /// The databases whose objects it may change or call.
    pub(super) written: BTreeSet<&'t [u8]>,
    /// The databases that its foreign keys name.
    pub(super) parents: BTreeSet<&'t [u8]>,
    /// The objects that it may change, and names without a database.
    pub(super) local_targets: BTreeSet<&'t [u8]>,
}

/// The state within one pair of brackets.
#[derive(Default, Clone, Copy)]
struct Level {
    is_query: bool,
    /// Whether a table follows each comma.
    lists_tables: bool,
    /// Whether `FROM` separates the arguments of a function.
    has_from_argument: bool,
}

#[derive(Default)]
struct Scanner<'t> {
    found: References<'t>,
    /// The names that no dot follows, in lower case.
    own_names: BTreeSet<Vec<u8>>,
    level: Level,
    outer_levels: Vec<Level>,
    expects_object: bool,
}

impl<'t> References<'t> {
    pub(super) fn of(tokens: &'t [Token]) -> Self {
        let mut scanner = Scanner::default();
        for (index, token) in tokens.iter().enumerate() {
            if tokens.get(index.saturating_add(1)) != Some(&Token::Symbol(b'.')) {
                scanner.own_names.extend(token.name().map(<[u8]>::to_ascii_lowercase));
            }
            if token.is("trigger") {
                scanner.own_names.extend([b"new".to_vec(), b"old".to_vec()]);
            }
        }

        let (mut previous, mut rest) = (&Token::Symbol(b';'), tokens);
        while let Some((token, after_token)) = rest.split_first() {
            rest = after_token;
            let mut parts = 1_usize;
            while let (Some(_), [Token::Symbol(b'.'), _, after_part @ ..]) = (token.name(), rest) {
                parts = parts.saturating_add(1);
                rest = after_part;
            }
            if parts == 1 {
                scanner.add_token(previous, token, rest);
                previous = token;
                continue;
            }

            let is_number = matches!(token, Token::Word(word) if word.iter().all(u8::is_ascii_digit));
            let is_variable_or_host = *previous == Token::Symbol(b'@');
            if let Some(name) = token.name()
                && !is_number
                && !is_variable_or_host
            {
                if previous.is("references") {
                    scanner.found.parents.insert(name);
                } else {
                    scanner.add_qualifier(name, parts, rest);
                }
            }
            scanner.expects_object = false;
            previous = &Token::Symbol(b'.');
        }
        scanner.found
    }
}

impl<'t> Scanner<'t> {
    /// Adds the first of the `parts` of a qualified name. `rest` follows the last part.
    fn add_qualifier(&mut self, name: &'t [u8], parts: usize, rest: &[Token]) {
        let is_call = !self.expects_object && rest.first() == Some(&Token::Symbol(b'('));
        let is_sequence = self.expects_object && !self.level.lists_tables;
        let may_be_column = !self.expects_object && !is_call;
        if may_be_column && parts == 2 && self.own_names.contains(&name.to_ascii_lowercase()) {
            return;
        }
        // The table of a column `a.b.c` is also named elsewhere in the statement.
        let is_read = (may_be_column && parts > 2) || (self.level.is_query && !is_call && !is_sequence);
        if is_read { &mut self.found.read } else { &mut self.found.written }.insert(name);
    }

    /// Adds a token that is no part of a qualified name.
    fn add_token(&mut self, previous: &Token, token: &'t Token, rest: &'t [Token]) {
        let was_expected = self.expects_object;
        self.expects_object = match token {
            Token::Symbol(b'(') => self.open_bracket(previous),
            Token::Symbol(b')') => {
                self.level = self.outer_levels.pop().unwrap_or_default();
                false
            }
            Token::Symbol(b';') => {
                self.level = Level::default();
                false
            }
            Token::Symbol(b',') => self.level.lists_tables,
            Token::Word(_) if token.is_any(MODIFIERS) => was_expected,
            Token::Word(_) => self.add_word(previous, token, rest),
            Token::Quoted(_) | Token::Symbol(_) => false,
        };
        if was_expected && !self.level.is_query {
            self.found.local_targets.extend(token.name());
        }
    }

    /// Like [`Self::add_word`], this returns whether an object follows.
    fn open_bracket(&mut self, previous: &Token) -> bool {
        self.outer_levels.push(self.level);
        self.level.lists_tables &= self.expects_object;
        self.level.has_from_argument = previous.is_any(FUNCTIONS_WITH_FROM);
        self.level.lists_tables || previous.is_any(SEQUENCE_FUNCTIONS)
    }

    /// Returns whether an object follows the word.
    fn add_word(&mut self, previous: &Token, word: &Token, rest: &'t [Token]) -> bool {
        if word.is_any("database schema") && previous.is_any("create alter drop replace") {
            self.found.written.extend(rest.iter().find(|token| !token.is_any("if not exists")).and_then(Token::name));
        }
        self.level.is_query |= word.is("select");
        self.level.lists_tables &= !word.is_any(AFTER_TABLES);

        let is_function = rest.first() == Some(&Token::Symbol(b'('));
        let begins_list = word.is_any("table tables")
            || (word.is("using") && self.level.lists_tables && !is_function)
            || (word.is("from") && !self.level.has_from_argument)
            || (word.is("update") && !previous.is_any("key for on before after"));
        self.level.lists_tables |= begins_list;

        begins_list
            || word.is_any(BEFORE_OBJECT)
            || (word.is_any("insert replace truncate") && !is_function)
            || (word.is("straight_join") && self.level.lists_tables)
            || (word.is("on") && !self.level.lists_tables)
            || (word.is("for") && previous.is("value"))
    }
}
