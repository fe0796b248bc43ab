//! Splits SQL into statements as the clients `mysql` and `sqlite3` do.

use memchr::{memchr, memchr_iter, memchr2, memmem};
use veritar_archive::SqlEngine;
use veritar_core::to_u64;

use super::statement::{Statement, Token};

/// A decision needs at most this many following bytes. They hold a command such as `USE` with its argument.
const LOOKAHEAD_BYTES: usize = 512;
/// The client runs a line that begins with one of these words even if it has no delimiter.
const LINE_COMMANDS: [&str; 4] = ["use", "source", "connect", "system"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Code,
    LineComment,
    Comment,
    Quoted { end: u8 },
}

pub(super) struct Splitter {
    is_mysql: bool,
    /// The bytes that wait for their lookahead.
    pending: Vec<u8>,
    state: State,
    delimiter: Vec<u8>,
    offset: u64,
    line: u64,
    statement: Statement,
    /// Whether the statement is inside `/*!` and `*/`, which MySQL executes.
    is_in_executed_comment: bool,
    ends_with_line: bool,
    /// The offset of the `\!` that the current line comment stands for.
    shell_command_start: Option<u64>,
}

impl Splitter {
    pub(super) fn new(engine: SqlEngine) -> Self {
        Self {
            is_mysql: engine == SqlEngine::Mysql,
            pending: Vec::new(),
            state: State::Code,
            delimiter: b";".to_vec(),
            offset: 0,
            line: 1,
            statement: Statement::default(),
            is_in_executed_comment: false,
            ends_with_line: false,
            shell_command_start: None,
        }
    }

    pub(super) fn update(&mut self, bytes: &[u8], report: &mut dyn FnMut(&Statement)) {
        self.pending.extend_from_slice(bytes);
        self.read_pending(LOOKAHEAD_BYTES, report);
    }

    /// Returns the last delimiter.
    pub(super) fn finish(mut self, report: &mut dyn FnMut(&Statement)) -> Vec<u8> {
        self.read_pending(0, report);
        self.end_shell_command(report);
        self.end_statement(0, report);
        self.delimiter
    }

    fn read_pending(&mut self, lookahead: usize, report: &mut dyn FnMut(&Statement)) {
        let mut pending = std::mem::take(&mut self.pending);
        let mut rest = pending.as_slice();
        while rest.len() > lookahead {
            let length = match self.state {
                State::Code => self.read_code(rest, report),
                State::LineComment => self.read_line_comment(rest),
                State::Comment => self.read_comment(rest),
                State::Quoted { end } => self.read_quoted(rest, end),
            };
            let (used, after) = rest.split_at(length.min(rest.len()));
            let line_ends = match used {
                [byte] => usize::from(*byte == b'\n'),
                _ => memchr_iter(b'\n', used).count(),
            };
            self.line = self.line.saturating_add(to_u64(line_ends));
            self.offset = self.offset.saturating_add(to_u64(used.len()));
            rest = after;
            if self.state == State::Code {
                self.end_shell_command(report);
            }
        }
        let used = pending.len().saturating_sub(rest.len());
        pending.drain(..used);
        self.pending = pending;
    }

    /// Like the other readers, this returns the number of bytes that it has used.
    fn read_code(&mut self, bytes: &[u8], report: &mut dyn FnMut(&Statement)) -> usize {
        if bytes.first() == self.delimiter.first()
            && bytes.starts_with(&self.delimiter)
            && (self.is_mysql || !self.statement.is_open_trigger())
        {
            return self.end_statement(self.delimiter.len(), report);
        }
        let is_at_start = self.statement.line.is_none();
        match bytes {
            [b'\n', ..] if self.ends_with_line => self.end_statement(1, report),
            [b'#', ..] if self.is_mysql => self.begin_comment(State::LineComment, 1),
            [b'.', ..] if !self.is_mysql && is_at_start => self.begin_comment(State::LineComment, 1),
            [b'-', b'-', after @ ..]
                if !self.is_mysql || is_at_start || after.first().is_none_or(u8::is_ascii_whitespace) =>
            {
                self.begin_comment(State::LineComment, 2)
            }
            [b'/', b'*', b'!', after @ ..] | [b'/', b'*', b'M', b'!', after @ ..]
                if self.is_mysql && !after.starts_with(b"999999") =>
            {
                self.begin_statement();
                self.statement.add_code(b' ');
                self.is_in_executed_comment = true;
                let version = after.iter().take(6).take_while(|byte| byte.is_ascii_digit()).count();
                bytes.len().saturating_sub(after.len()).saturating_add(version)
            }
            [b'/', b'*', ..] => self.begin_comment(State::Comment, 2),
            [b'*', b'/', ..] if self.is_in_executed_comment => {
                self.is_in_executed_comment = false;
                self.begin_comment(State::Code, 2)
            }
            // This stands for NULL. After any other backslash follows a command of the client, even among rows.
            [b'\\', b'N', ..] => 2,
            [b'\\', b'!', ..] if self.is_mysql => {
                self.shell_command_start = Some(self.offset);
                self.begin_comment(State::LineComment, 1)
            }
            [b'\\', ..] if self.is_mysql => {
                let mut command = Statement::default();
                command.tokens.push(Token::Symbol(b'\\'));
                report(&command);
                self.begin_comment(State::LineComment, 1)
            }
            [quote @ (b'\'' | b'"' | b'`'), ..] => self.begin_quote(*quote),
            [b'[', ..] if !self.is_mysql => self.begin_quote(b']'),
            [byte, ..] if is_at_start && !byte.is_ascii_whitespace() => self.read_first_word(bytes),
            [byte, ..] => {
                self.statement.add_code(*byte);
                1
            }
            [] => 0,
        }
    }

    /// Begins a statement, unless the line is the command `DELIMITER`.
    fn read_first_word(&mut self, bytes: &[u8]) -> usize {
        let start = bytes.get(..LOOKAHEAD_BYTES).unwrap_or(bytes);
        let line = start.split(|byte| *byte == b'\n').next().unwrap_or_default();
        let mut words = line.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty());
        if self.is_mysql
            && let Some((command, argument)) = words.next().zip(words.next())
        {
            if command.eq_ignore_ascii_case(b"delimiter") {
                self.delimiter = argument.iter().copied().filter(|byte| !matches!(byte, b'\'' | b'"' | b'`')).collect();
                return line.len();
            }
            self.ends_with_line = LINE_COMMANDS.iter().any(|known| command.eq_ignore_ascii_case(known.as_bytes()));
        }
        self.begin_statement();
        0
    }

    fn end_shell_command(&mut self, report: &mut dyn FnMut(&Statement)) {
        if let Some(start) = self.shell_command_start.take() {
            let mut command = Statement::default();
            command.tokens.extend([Token::Symbol(b'\\'), Token::Symbol(b'!')]);
            command.position = start..self.offset;
            report(&command);
        }
    }

    fn begin_statement(&mut self) {
        if self.statement.line.is_none() {
            self.statement.line = Some(self.line);
            self.statement.position.start = self.offset;
        }
    }

    fn end_statement(&mut self, delimiter_bytes: usize, report: &mut dyn FnMut(&Statement)) -> usize {
        self.statement.position.end = self.offset.saturating_add(to_u64(delimiter_bytes));
        report(&std::mem::take(&mut self.statement));
        self.ends_with_line = false;
        delimiter_bytes
    }

    fn begin_comment(&mut self, state: State, length: usize) -> usize {
        self.statement.add_code(b' ');
        self.state = state;
        length
    }

    fn begin_quote(&mut self, end: u8) -> usize {
        self.begin_statement();
        self.statement.begin_quote();
        self.state = State::Quoted { end };
        1
    }

    fn read_line_comment(&mut self, bytes: &[u8]) -> usize {
        let Some(end) = memchr(b'\n', bytes) else { return bytes.len() };
        self.state = State::Code;
        end
    }

    fn read_comment(&mut self, bytes: &[u8]) -> usize {
        // The last byte may be the first half of the end.
        let Some(end) = memmem::find(bytes, b"*/") else { return bytes.len().saturating_sub(1).max(1) };
        self.state = State::Code;
        end.saturating_add(2)
    }

    fn read_quoted(&mut self, bytes: &[u8], end: u8) -> usize {
        let escape = if self.is_mysql && end != b'`' { b'\\' } else { end };
        let (text, length) = match (memchr2(end, escape, bytes).unwrap_or(bytes.len()), bytes) {
            (0, [first, second, ..]) if *first != end || *second == end => (std::slice::from_ref(second), 2),
            (0, _) => {
                self.state = State::Code;
                return 1;
            }
            (length, _) => (bytes.split_at(length).0, length),
        };
        self.statement.append(text);
        length
    }
}
