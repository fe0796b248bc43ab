//! Splits shell text into commands and words, and remembers where each byte came from. Nothing is expanded.

use std::ops::Range;

/// The bytes that end a simple command.
const OPERATORS: &[u8] = b";|&\n()`";

/// A word without its quotes.
#[derive(Default)]
pub(super) struct Word {
    pub(super) bytes: Vec<u8>,
    /// The place of the word in the text, including its quotes.
    pub(super) span: Range<usize>,
    /// The place in the text of each of the `bytes`.
    origins: Vec<Range<usize>>,
    /// The positions in `bytes` at which a shell would insert a variable or the output of a command.
    expansions: Vec<usize>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Quotes {
    None,
    Single,
    Double,
    /// `$'…'`, in which a backslash begins an escape sequence.
    Dollar,
}

impl Word {
    /// Returns the place in the text of a `part` of the word, unless the part is empty.
    pub(super) fn origin(&self, part: Range<usize>) -> Option<Range<usize>> {
        let origins = self.origins.get(part)?;
        Some(origins.first()?.start..origins.last()?.end)
    }

    pub(super) fn is_expanded_at(&self, position: usize) -> bool {
        self.expansions.contains(&position)
    }

    /// Splits `text` at white space only, and gives no other byte a meaning.
    pub(super) fn split_at_spaces(text: &[u8]) -> Vec<Self> {
        let mut words = Vec::new();
        let mut start = 0;
        for bytes in text.split(u8::is_ascii_whitespace) {
            let mut word = Self { span: start..start, ..Self::default() };
            for byte in bytes {
                word.push(*byte, 1);
            }
            start += bytes.len() + 1;
            words.extend((!bytes.is_empty()).then_some(word));
        }
        words
    }

    /// Reads the word at `start`. A quote that is not closed extends to the end of the text.
    fn read(text: &[u8], start: usize) -> Self {
        let mut word = Self { span: start..start, ..Self::default() };
        let mut quotes = Quotes::None;
        loop {
            match (quotes, &text[word.span.end..]) {
                (_, []) => return word,
                (Quotes::None, [byte, ..]) if ends_word(*byte) => return word,
                (Quotes::None, [b'$', b'\'', ..]) => {
                    quotes = Quotes::Dollar;
                    word.span.end += 2;
                }
                (Quotes::None, [quote @ (b'\'' | b'"'), ..]) => {
                    quotes = if *quote == b'"' { Quotes::Double } else { Quotes::Single };
                    word.span.end += 1;
                }
                (Quotes::Single | Quotes::Dollar, [b'\'', ..]) | (Quotes::Double, [b'"', ..]) => {
                    quotes = Quotes::None;
                    word.span.end += 1;
                }
                (Quotes::None | Quotes::Double, [b'\\', b'\n', ..]) => word.span.end += 2,
                (Quotes::Dollar, [b'\\', b'n', ..]) => word.push(b'\n', 2),
                (Quotes::Dollar, [b'\\', high @ b'0'..=b'3', middle @ b'0'..=b'7', low @ b'0'..=b'7', ..]) => {
                    word.push((high - b'0') * 64 + (middle - b'0') * 8 + (low - b'0'), 4);
                }
                (Quotes::None | Quotes::Dollar, [b'\\', byte, ..])
                | (Quotes::Double, [b'\\', byte @ (b'"' | b'\\' | b'$' | b'`'), ..]) => word.push(*byte, 2),
                (Quotes::None | Quotes::Double, [byte @ (b'$' | b'`'), ..]) => {
                    word.expansions.push(word.bytes.len());
                    word.push(*byte, 1);
                }
                (_, [byte, ..]) => word.push(*byte, 1),
            }
        }
    }

    /// Adds a byte that takes `width` bytes of the text.
    fn push(&mut self, byte: u8, width: usize) {
        self.bytes.push(byte);
        self.origins.push(self.span.end..self.span.end + width);
        self.span.end += width;
    }
}

pub(super) fn ends_word(byte: u8) -> bool {
    byte.is_ascii_whitespace() || OPERATORS.contains(&byte) || matches!(byte, b'<' | b'>')
}

/// Returns the words of each simple command in `text`.
pub(super) fn simple_commands(text: &[u8]) -> Vec<Vec<Word>> {
    let mut commands = Vec::new();
    let mut words = Vec::new();
    // The commands that continue after a substitution.
    let mut interrupted = Vec::new();
    let mut position = 0;
    while let Some(&byte) = text.get(position) {
        if text[position..].starts_with(b"\\\n") {
            position += 2;
        } else if ends_word(byte) {
            if byte == b'(' {
                interrupted.push(std::mem::take(&mut words));
            } else if byte == b')' {
                commands.push(std::mem::replace(&mut words, interrupted.pop().unwrap_or_default()));
            } else if OPERATORS.contains(&byte) {
                commands.push(std::mem::take(&mut words));
            }
            position += 1;
        } else {
            let word = Word::read(text, position);
            position = word.span.end;
            words.push(word);
        }
    }
    commands.push(words);
    commands.append(&mut interrupted);
    commands
}
