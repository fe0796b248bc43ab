//! Describes a command of `psql`. Any backslash outside of quotes and comments begins one, even within a statement.

/// Bytes of a command that are kept. The longest one that `pg_dump` writes is shorter.
pub(super) const MAX_COMMAND_BYTES: usize = 256;

/// The commands that send the statement before them to the server, as a semicolon does.
const SENDING_COMMANDS: [&str; 4] = ["g", "gexec", "gset", "gx"];
/// The commands that scripts use in the middle of a statement, apart from `\!`.
const INTERRUPTING_COMMANDS: [&str; 11] =
    ["c", "connect", "echo", "elif", "else", "endif", "if", "qecho", "set", "unset", "warn"];

/// A backslash and the rest of its line.
pub(super) struct PsqlCommand<'a> {
    /// The first [`MAX_COMMAND_BYTES`] after the backslash.
    pub(super) text: &'a [u8],
    /// The offset of the end of the line.
    pub(super) end: u64,
    /// Whether a statement has begun before it, and has not ended.
    pub(super) is_in_statement: bool,
}

impl PsqlCommand<'_> {
    /// Whether this is `\!`, which passes the whole line to a shell.
    pub(super) fn is_shell(&self) -> bool {
        self.text.starts_with(b"!")
    }

    pub(super) fn ends_statement(&self) -> bool {
        self.is_in_statement && self.is_any(&SENDING_COMMANDS)
    }

    /// Whether the backslash is within a statement and begins no command that belongs there, as after damage.
    pub(super) fn is_stray(&self) -> bool {
        let is_known = self.is_shell() || self.is_any(&SENDING_COMMANDS) || self.is_any(&INTERRUPTING_COMMANDS);
        self.is_in_statement && !is_known
    }

    /// Whether this is `\restrict` or `\unrestrict`, or the start of the latter in a truncated dump.
    pub(super) fn changes_restriction(&self) -> bool {
        self.is_any(&["restrict", "unrestrict"]) || b"unrestrict".starts_with(self.text)
    }

    /// Returns what keeps a restore from treating the line as one command between statements, if anything does.
    pub(super) fn entanglement(&self) -> Option<&'static str> {
        // After a semicolon, a sending command repeats the last statement.
        if self.is_in_statement || self.is_any(&SENDING_COMMANDS) {
            Some("is part of a statement")
        } else if self.is_any(&["if"]) {
            Some("can skip statements")
        } else if self.is_shell() {
            None
        } else if self.text.len() >= MAX_COMMAND_BYTES {
            Some("is too long")
        } else {
            self.without_quoted_text().contains(&b'\\').then_some("shares its line with another command or with SQL")
        }
    }

    /// Returns the text outside of quotes. What is in quotes, such as the name of a database, is never run.
    pub(super) fn without_quoted_text(&self) -> Vec<u8> {
        let mut unquoted = Vec::new();
        let mut open_quote = None;
        let mut bytes = self.text.iter().copied();
        while let Some(byte) = bytes.next() {
            match open_quote {
                None if matches!(byte, b'\'' | b'"') => open_quote = Some(byte),
                None => unquoted.push(byte),
                Some(b'\'') if byte == b'\\' => _ = bytes.next(),
                Some(quote) if quote == byte => open_quote = None,
                Some(_) => {}
            }
        }
        unquoted
    }

    fn is_any(&self, names: &[&str]) -> bool {
        let name = self.text.split(|byte| byte.is_ascii_whitespace() || *byte == b'\\').next().unwrap_or_default();
        names.iter().any(|known| known.as_bytes() == name)
    }
}
