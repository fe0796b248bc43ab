//! Finds the passwords in a command line, also inside the scripts among its arguments.
//!
//! Only the password itself is masked. The rest of the line tells two jobs apart, and shows whether tar makes
//! increments. A reference such as `$PASSWORD` is no secret, and is kept too.

mod long_values;
mod mixed_traces;
mod options;
mod output;
mod traces;
mod values;

use std::ffi::OsStr;
use std::ops::Range;
use std::os::unix::ffi::OsStrExt as _;

use veritar_core::{Secret, base_name, base_name_str};

use super::command::{REDACTED, quoted};
use super::words::{Word, ends_word, simple_commands};
use options::Program;

pub(super) use long_values::LongValues;
pub(super) use mixed_traces::MixedTraces;
pub(super) use output::in_variable;
pub use output::mask_output;
pub(super) use traces::{trace_after_message, traced_value, without_arguments};

/// Scripts are searched to this depth. `ssh` with `docker exec` and `sh -c` in a script needs three levels.
const MAX_NESTING: usize = 8;

/// Shorter values occur in any message by chance, so they are only masked in the command.
const MIN_SEARCHED_BYTES: usize = 3;

/// After these words, `NAME=two words` sets a variable. Elsewhere, it is a script or a connection string.
const BEFORE_ASSIGNMENT: [&str; 7] = ["env", "export", "local", "sudo", "-e", "-i", "--env"];

/// A command line, separated from its passwords.
pub struct MaskedCommand {
    /// The line with [`REDACTED`] in place of each password.
    pub line: String,
    /// The values to remove from the messages of the command.
    pub passwords: Vec<Secret>,
}

impl MaskedCommand {
    /// Masks a `line` in the format of [`Command::describe`](super::Command::describe). A masked line stays the same.
    pub fn of(line: &str) -> Self {
        let mut passwords = Vec::new();
        let mut masked_words = Vec::new();
        for words in simple_commands(line.as_bytes()) {
            for (word, parts) in search_command(&words, 0, &mut passwords) {
                let masked = replaced(&word.bytes, parts.into_iter().map(|part| (part, REDACTED.to_owned())).collect());
                // The word is quoted anew, so that its quotes do not depend on the password.
                masked_words.push((word.span.clone(), quoted(OsStr::from_bytes(&masked))));
            }
        }
        passwords.retain(|password| password.reveal().len() >= MIN_SEARCHED_BYTES);
        Self { line: String::from_utf8_lossy(&replaced(line.as_bytes(), masked_words)).into_owned(), passwords }
    }
}

/// Returns the words that contain passwords, each with the places of those, and adds the values to `passwords`.
fn search_command<'w>(
    words: &'w [Word],
    depth: usize,
    passwords: &mut Vec<Secret>,
) -> Vec<(&'w Word, Vec<Range<usize>>)> {
    let texts: Vec<String> = words.iter().map(|word| as_ascii(&word.bytes)).collect();
    let mut program = Program::UNKNOWN;
    let mut found = Vec::new();
    for (index, (word, text)) in words.iter().zip(&texts).enumerate() {
        let before = &texts[..index];
        let mut parts = match program.password_in(text, before).or_else(|| values::in_header(text)) {
            Some(part) => vec![part],
            None if depth < MAX_NESTING && is_script(text, before) => search_script(&word.bytes, depth + 1, passwords),
            None => values::in_word(text),
        };
        if parts.is_empty() {
            program = program.after(text, before);
        }

        parts.retain(|part| !part.is_empty() && !word.is_expanded_at(part.start) && text[part.clone()] != *REDACTED);
        if !parts.is_empty() {
            passwords.extend(parts.iter().map(|part| Secret::new(word.bytes[part.clone()].to_vec())));
            found.push((word, parts));
        }
    }
    found
}

/// Returns the places of the passwords in `script`, and adds their values to `passwords`.
fn search_script(script: &[u8], depth: usize, passwords: &mut Vec<Secret>) -> Vec<Range<usize>> {
    let mut places = Vec::new();
    let commands = simple_commands(script);
    for (writer, reader) in commands.iter().zip(commands.iter().skip(1)) {
        if let Some(word) = piped_password(script, writer, reader) {
            passwords.push(Secret::new(word.bytes.clone()));
            places.extend(word.origin(0..word.bytes.len()));
        }
    }
    for words in &commands {
        for (word, parts) in search_command(words, depth, passwords) {
            places.extend(parts.into_iter().filter_map(|part| word.origin(part)));
        }
    }
    places
}

/// Finds the password in a pipeline such as `echo PASSWORD | sudo -S tar`.
fn piped_password<'w>(script: &[u8], writer: &'w [Word], reader: &[Word]) -> Option<&'w Word> {
    let [program, .., printed] = writer else { return None };
    let is_printed = matches!(base_name(&program.bytes), b"echo" | b"printf");
    let is_piped = script[printed.span.end..].trim_ascii_start().starts_with(b"|");
    let reader: Vec<String> = reader.iter().map(|word| as_ascii(&word.bytes)).collect();
    (is_printed && is_piped && options::reads_password(&reader) && !printed.is_expanded_at(0)).then_some(printed)
}

/// Whether `word` consists of further words, as a script or a connection string does.
fn is_script(word: &str, before: &[String]) -> bool {
    let Some(end) = word.bytes().position(ends_word) else { return false };
    let (first, rest) = word.split_at(end);
    let may_assign = before.last().is_none_or(|last| {
        let is_assignment = last.contains('=') && !last.starts_with('-');
        is_assignment || BEFORE_ASSIGNMENT.contains(&base_name_str(last))
    });
    if values::assigns_password(first) && (may_assign || first.starts_with('-')) {
        return false;
    }
    let is_list = rest.starts_with(';') && rest.contains('=') && !first.contains("://");
    is_list || word.contains(char::is_whitespace)
}

/// Returns a text in which each byte has its old position. Only ASCII has a meaning in options and URLs.
fn as_ascii(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| if byte.is_ascii() { char::from(*byte) } else { '*' }).collect()
}

/// Applies `replacements` to `text`. Those that overlap count as one.
fn replaced(text: &[u8], mut replacements: Vec<(Range<usize>, String)>) -> Vec<u8> {
    replacements.sort_by_key(|(place, _)| place.start);
    let mut result = Vec::new();
    let mut position = 0;
    for (place, replacement) in replacements {
        if let Some(kept) = text.get(position..place.start) {
            result.extend_from_slice(kept);
            result.extend_from_slice(replacement.as_bytes());
        }
        position = position.max(place.end);
    }
    result.extend_from_slice(&text[position..]);
    result
}
