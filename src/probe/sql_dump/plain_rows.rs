//! Recognises the rows of an `INSERT` that need no state machine, so that the statement reader can skip them.
//!
//! A *plain* row has only strings and simple literals, such as `(7, 'bread', -1.5, NULL)`. Nearly all bytes of a dump
//! are in such rows. Everything else, and any row that continues in the next piece of input, is left to the statement
//! reader. A test compares the results with those for input that arrives byte by byte, where no row is ever skipped.

use memchr::{memchr, memchr3, memmem};

use super::dialect::Dialect;

const INSERT: &[u8] = b"INSERT INTO ";
const VALUES: &[u8] = b" VALUES";

/// The keyword `VALUES` is only searched within this many bytes of the start of a statement.
const MAX_PREFIX_BYTES: usize = 4096;

/// A statement that inserts one plain row, as `pg_dump --inserts` and `sqlite3` write them.
pub(super) struct SingleRowInsert<'a> {
    /// The text up to and including `VALUES`.
    pub(super) prefix: &'a [u8],
    /// The row, and the semicolon after it.
    pub(super) row: &'a [u8],
    values: u64,
    dialect: Dialect,
}

impl<'a> SingleRowInsert<'a> {
    /// Recognises such a statement at the start of `bytes`.
    pub(super) fn at_start_of(bytes: &'a [u8], dialect: Dialect) -> Option<Self> {
        if !bytes.starts_with(INSERT) {
            return None;
        }
        let start = bytes.get(..MAX_PREFIX_BYTES).unwrap_or(bytes);
        let (prefix, after_prefix) = bytes.split_at_checked(memmem::find(start, VALUES)?.checked_add(VALUES.len())?)?;
        // Without these bytes, the prefix contains no other statement, no command and no complete comment line.
        if memchr3(b';', b'\\', b'\n', prefix).is_some() {
            return None;
        }
        let (values, after_row) = plain_row(after_prefix.trim_ascii_start(), dialect)?;
        let rest = after_row.strip_prefix(b";")?;
        let row = after_prefix.get(..after_prefix.len().checked_sub(rest.len())?)?;
        Some(Self { prefix, row, values, dialect })
    }

    /// Skips the statements at the start of `bytes` that differ from this one only in their values. Returns the rest.
    pub(super) fn skip_repetitions<'b>(&self, bytes: &'b [u8]) -> &'b [u8] {
        let mut rest = bytes;
        while let Some(after_prefix) = rest.trim_ascii_start().strip_prefix(self.prefix)
            && let Some((values, [b';', later @ ..])) = plain_row(after_prefix.trim_ascii_start(), self.dialect)
            && values == self.values
        {
            rest = later;
        }
        rest
    }
}

/// Skips plain rows that each follow a comma and have the `expected` number of values. Returns the number of these
/// rows, and the rest of `bytes`.
pub(super) fn skip_further_rows(bytes: &[u8], expected: u64, dialect: Dialect) -> (u64, &[u8]) {
    let (mut count, mut rest) = (0_u64, bytes);
    while let Some(after_comma) = rest.strip_prefix(b",")
        && let Some((values, later)) = plain_row(after_comma.trim_ascii_start(), dialect)
        && values == expected
    {
        count = count.saturating_add(1);
        rest = later;
    }
    (count, rest)
}

/// Recognises a plain row at the start of `bytes`. Returns the number of its values, and the bytes after it.
fn plain_row(bytes: &[u8], dialect: Dialect) -> Option<(u64, &[u8])> {
    let mut rest = bytes.strip_prefix(b"(")?;
    let mut values = 1_u64;
    let mut previous = b'(';
    loop {
        let (byte, later) = rest.split_first()?;
        rest = later;
        if is_ordinary(*byte) {
            values = values.wrapping_add(u64::from(*byte == b','));
        } else {
            match byte {
                b')' => return Some((values, rest)),
                b'\'' if dialect == Dialect::Mysql => rest = after_mysql_string(rest)?,
                // PostgreSQL's form `E'…'` has escapes.
                b'\'' if !previous.eq_ignore_ascii_case(&b'e') => {
                    rest = rest.get(memchr(b'\'', rest)?.checked_add(1)?..)?
                }
                b'-' if previous != b'-' => {}
                // A cast is plain, but `program: text` is a message.
                b':' if !rest.starts_with(b" ") => {}
                _ => return None,
            }
        }
        previous = *byte;
    }
}

/// Whether `byte` can be part of a number, a keyword or the space between values.
fn is_ordinary(byte: u8) -> bool {
    matches!(byte, b'0'..=b'9' | b'A'..=b'Z' | b'a'..=b'z' | b',' | b' ' | b'.' | b'+' | b'_')
}

/// Returns the bytes after the closing quote of a string. Returns `None` if the string has a line end, which is a flaw.
fn after_mysql_string(string: &[u8]) -> Option<&[u8]> {
    let mut rest = string;
    loop {
        match rest.get(memchr3(b'\'', b'\\', b'\n', rest)?..)? {
            [b'\'', later @ ..] => return Some(later),
            [b'\\', _, later @ ..] => rest = later,
            _ => return None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::SqlDumpProbe;
    use crate::kind::Probe;

    const STARTS: [&str; 3] = ["-- PostgreSQL database dump\n", "-- MySQL dump 10.13\n", "PRAGMA foreign_keys=OFF;\n"];
    const PREFIXES: [&str; 5] = [
        "INSERT INTO t VALUES",
        "INSERT INTO \"a b\" (c, d) VALUES ",
        "INSERT INTO `t` VALUES\n",
        "INSERT INTO \"t VALUES",
        "INSERT INTO `t VALUES",
    ];
    const USUAL_VALUES: [&str; 8] = ["1", "-2.5", "NULL", "'a'", "'it''s'", "'(,);'", "'\\\\'", "''"];
    const ODD_VALUES: [&str; 16] = [
        "a: b", "1::c", "E'\\''", "'\\''", "'\n'", "f(1, 2)", "1, 2", "--1", "'", "$$'$$", "/*,*/1", "\"", ")", ";",
        "\\!", "1e'",
    ];

    /// A linear congruential generator.
    struct Random(u64);

    impl Random {
        fn below(&mut self, end: usize) -> usize {
            self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            usize::try_from(self.0 >> 33).unwrap().checked_rem(end).unwrap()
        }

        fn choose(&mut self, texts: &[&'static str]) -> &'static str {
            texts.get(self.below(texts.len())).unwrap()
        }

        fn row(&mut self) -> String {
            let second = if self.below(60) == 0 { self.choose(&ODD_VALUES) } else { self.choose(&USUAL_VALUES) };
            format!("({}, {second})", self.choose(&USUAL_VALUES))
        }

        fn statements(&mut self) -> String {
            let prefix = self.choose(&PREFIXES);
            let separator = self.choose(&[",", ",\n\t", ""]);
            let separator = if separator.is_empty() { format!(";\n{prefix}") } else { separator.to_owned() };
            let rows: Vec<String> = (0..30).map(|_| self.row()).collect();
            format!("{prefix}{};\n", rows.join(&separator))
        }
    }

    #[test]
    fn skipping_rows_does_not_change_the_result() {
        let mut random = Random(63);
        for _ in 0..600 {
            let start = random.choose(&STARTS);
            let statements = [random.statements(), random.statements()].concat();
            let results = [1, 200, usize::MAX].map(|size| {
                let mut probe = Box::new(SqlDumpProbe::default());
                probe.update(start.as_bytes());
                assert!(probe.start());
                for piece in statements.as_bytes().chunks(size) {
                    probe.update(piece);
                }
                format!("{:?}", probe.finish())
            });
            let [by_bytes, in_pieces, at_once] = &results;
            assert_eq!([in_pieces, at_once], [by_bytes; 2], "{start}{statements}");
        }
    }
}
