//! Distinguishes the SQL dialects of dumps, and finds the characters at which the statement reader changes its state.

use veritar_archive::SqlProgram;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Dialect {
    Postgres,
    Sqlite,
    Mysql,
}

impl Dialect {
    pub(super) fn of(program: SqlProgram) -> Self {
        match program {
            SqlProgram::PgDump | SqlProgram::PgDumpAll => Self::Postgres,
            SqlProgram::Sqlite => Self::Sqlite,
            _ => Self::Mysql,
        }
    }
}

/// Finds the next byte that may begin or end a string, a comment or a statement. The minus sign of a negative number
/// is skipped, because it cannot begin a comment.
pub(super) fn find_special(bytes: &[u8]) -> Option<usize> {
    let mut from = 0_usize;
    loop {
        let at = from.saturating_add(bytes.get(from..)?.iter().position(|byte| is_special(*byte))?);
        let around = bytes.get(at.saturating_sub(1)..at.saturating_add(2));
        let is_minus_sign = matches!(around, Some([b' ' | b',' | b'(', b'-', b'0'..=b'9']));
        if !is_minus_sign {
            return Some(at);
        }
        from = at.saturating_add(1);
    }
}

/// Whether the byte may begin or end a text, a comment or a statement, or may end a row.
fn is_special(byte: u8) -> bool {
    matches!(byte, b')' | b'\'' | b'"' | b'$' | b'*' | b'-' | b'/' | b';' | b'[' | b'\\' | b'`' | b'#')
}
