//! Changes single statements of a dump while it is streamed.

use std::io::{self, Write};
use std::ops::Range;

use veritar_core::{to_u64, to_usize};

use super::sql::block_tag;

/// The name of a database, or the status of an event, is within this many bytes of the start of a statement.
const MAX_HELD_BYTES: usize = 4096;

pub(super) enum Edit {
    Replace(Vec<u8>),
    Wrap {
        before: Vec<u8>,
        after: Vec<u8>,
    },
    /// Wraps a short statement, and repeats it after the epilogue with another beginning.
    RepeatAtEnd {
        before: Vec<u8>,
        before_repeat: Vec<u8>,
        after: Vec<u8>,
    },
    /// Runs a `GRANT` again without its `GRANTED BY`, if the server refuses that grantor. Since PostgreSQL 16, no
    /// superuser but the first one can be a grantor as such, and that role can have any name.
    RetryWithoutGrantor,
    /// Puts this quoted name in the place of the one after the keyword `DATABASE`.
    RenameDatabase(Vec<u8>),
    /// Gives a `CREATE EVENT` the status `DISABLE`.
    DisableEvent,
}

impl Edit {
    pub(super) const OMIT: Self = Self::Replace(Vec::new());
}

/// A writer that applies edits. It never fails, so that the program or archive behind it is read to its end.
pub(crate) struct Editor<'a> {
    edits: &'a [(Range<u64>, Edit)],
    out: &'a mut (dyn Write + Send),
    result: io::Result<()>,
    offset: u64,
    /// The start of the statement that is being rewritten.
    held: Option<Vec<u8>>,
    /// The statements that follow the epilogue.
    repeated: Vec<u8>,
}

impl<'a> Editor<'a> {
    pub(super) fn new(edits: &'a [(Range<u64>, Edit)], out: &'a mut (dyn Write + Send)) -> Self {
        Self { edits, out, result: Ok(()), offset: 0, held: None, repeated: Vec::new() }
    }

    pub(super) fn emit(&mut self, bytes: &[u8]) {
        if self.result.is_ok() {
            self.result = self.out.write_all(bytes);
        }
    }

    /// `ending` is edited as if it were a part of the dump.
    pub(super) fn finish(mut self, ending: &[u8], epilogue: &[u8]) -> io::Result<()> {
        self.write_all(ending)?;
        self.emit(&[epilogue, &self.repeated].concat());
        self.result.and_then(|()| self.out.flush())
    }

    /// Handles a `piece` of the statement at `position`.
    fn apply(&mut self, position: &Range<u64>, edit: &Edit, piece: &[u8]) {
        let is_first = self.offset == position.start;
        let is_last = self.offset + to_u64(piece.len()) >= position.end;
        let is_short = position.end - position.start <= to_u64(MAX_HELD_BYTES);
        if let Edit::RepeatAtEnd { before_repeat, after, .. } = edit
            && is_short
        {
            if is_first {
                self.repeated.extend_from_slice(before_repeat);
            }
            self.repeated.extend_from_slice(piece);
            if is_last {
                self.repeated.extend_from_slice(after);
                self.repeated.push(b'\n');
            }
        }
        match edit {
            Edit::Replace(text) => {
                if is_first {
                    self.emit(text);
                }
                self.emit(&b"\n".repeat(memchr::memchr_iter(b'\n', piece).count()));
            }
            Edit::Wrap { before, after } | Edit::RepeatAtEnd { before, after, .. } => {
                if is_first {
                    self.emit(before);
                }
                self.emit(piece);
                if is_last {
                    self.emit(after);
                }
            }
            Edit::RenameDatabase(name) => self.rewrite_start(piece, is_first, is_last, |start| renamed(start, name)),
            Edit::RetryWithoutGrantor if is_short => self.rewrite_start(piece, is_first, is_last, retried),
            Edit::RetryWithoutGrantor => self.emit(piece),
            Edit::DisableEvent => self.rewrite_start(piece, is_first, is_last, disabled),
        }
        if is_last {
            self.edits = &self.edits[1..];
        }
    }

    /// Collects the start of a statement for `rewrite`, and passes on the rest.
    fn rewrite_start(&mut self, piece: &[u8], is_first: bool, is_last: bool, rewrite: impl Fn(&[u8]) -> Vec<u8>) {
        if is_first {
            self.held = Some(Vec::new());
        }
        match &mut self.held {
            Some(held) => held.extend_from_slice(piece),
            None => self.emit(piece),
        }
        if let Some(held) = self.held.take_if(|held| is_last || held.len() > MAX_HELD_BYTES) {
            self.emit(&rewrite(&held));
        }
    }
}

impl Write for Editor<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let offset = self.offset;
        let up_to = |end: u64| &bytes[..bytes.len().min(to_usize(end.saturating_sub(offset)))];
        let piece = match self.edits.first() {
            Some((position, edit)) if position.start <= offset => {
                let piece = up_to(position.end);
                self.apply(position, edit, piece);
                piece
            }
            next => {
                let piece = next.map_or(bytes, |(position, _)| up_to(position.start));
                self.emit(piece);
                piece
            }
        };
        self.offset += to_u64(piece.len());
        Ok(piece.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// If the old name cannot be found, the result is a syntax error, because the statement could change a live database.
fn renamed(statement: &[u8], name: &[u8]) -> Vec<u8> {
    let mut is_quoted = false;
    let words = statement.split(|byte| {
        is_quoted ^= *byte == b'"';
        !is_quoted && (byte.is_ascii_whitespace() || *byte == b';')
    });
    let (mut start, mut earlier) = (0, [&b""[..]; 2]);
    for word in words {
        let [before, last] = earlier;
        if !word.is_empty() {
            if last.eq_ignore_ascii_case(b"database") && !before.eq_ignore_ascii_case(b"role") {
                return [&statement[..start], name, &statement[start + word.len()..]].concat();
            }
            earlier = [last, word];
        }
        start += word.len() + 1;
    }
    [b"NOT_RENAMED ", statement].concat()
}

fn retried(statement: &[u8]) -> Vec<u8> {
    const RETRY: &str = concat!(
        "DO ",
        block_tag!(),
        " BEGIN {} EXCEPTION WHEN insufficient_privilege THEN {}; END ",
        block_tag!(),
        ";"
    );
    match memchr::memmem::rfind(statement, b" GRANTED BY ") {
        Some(clause) => super::filled(RETRY, &[statement, &statement[..clause]]),
        None => statement.to_vec(),
    }
}

/// The optional status stands between the schedule and `COMMENT` or `DO`. If that place cannot be found, the result is
/// a syntax error.
fn disabled(statement: &[u8]) -> Vec<u8> {
    let (mut start, mut is_after_name) = (0, false);
    for word in statement.split(u8::is_ascii_whitespace) {
        let (before, from_word) = statement.split_at(start);
        match &word.to_ascii_uppercase()[..] {
            b"SCHEDULE" => is_after_name = true,
            b"DISABLE" if is_after_name => return statement.to_vec(),
            b"ENABLE" if is_after_name => return [before, b"DISABLE", &from_word[word.len()..]].concat(),
            b"COMMENT" | b"DO" if is_after_name => return [before, b"DISABLE ", from_word].concat(),
            _ => {}
        }
        start += word.len() + 1;
    }
    [b"NOT_DISABLED ", statement].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn edits_do_not_depend_on_the_pieces() {
        let parts = [
            "a\n",
            "DROP\r\nx;",
            " b ",
            "SET y;",
            "ALTER ROLE \"a database b\" IN DATABASE \"my \"\"shop\" SET z;",
            "\n",
        ];
        let position = |index: usize| to_u64(parts[..index].concat().len())..to_u64(parts[..=index].concat().len());
        let edits = [
            (position(1), Edit::OMIT),
            (position(3), Edit::Wrap { before: b"<".to_vec(), after: b">".to_vec() }),
            (position(4), Edit::RenameDatabase(b"new".to_vec())),
        ];
        for size in 1..100 {
            let mut out = Vec::new();
            let mut editor = Editor::new(&edits, &mut out);
            for piece in parts.concat().as_bytes().chunks(size) {
                editor.write_all(piece).unwrap();
            }
            editor.finish(b"", b"end").unwrap();
            assert_eq!(out, b"a\n\n b <SET y;>ALTER ROLE \"a database b\" IN DATABASE new SET z;\nend");
        }
    }
}
