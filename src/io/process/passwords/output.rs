//! Finds the passwords in a line that a program has written, such as the trace of a shell with `set -x`.

use std::ops::Range;

use veritar_core::Secret;

use super::super::command::REDACTED;
use super::super::words::Word;
use super::{as_ascii, replaced, search_command, search_script, values};

/// Returns `line` with its passwords masked, and adds their values to `passwords`.
pub fn mask_output(line: &[u8], passwords: &mut Vec<Secret>) -> Vec<u8> {
    let is_trace = line.starts_with(b"+");
    // Most lines are names of files, and there can be millions of them.
    if !is_trace && memchr::memchr3(b'=', b':', b' ', line).is_none() {
        return line.to_vec();
    }
    // The trace does not show where the output of `echo` goes.
    let printed = printed_value(line);
    let has_option = || memchr::memmem::find(line, b" -").is_some();
    if !is_trace && printed.is_none() && memchr::memchr2(b'=', b':', line).is_none() && !has_option() {
        return line.to_vec();
    }

    let prompt_bytes = line.iter().take_while(|byte| **byte == b'+').count();
    let (prompt, command) = line.split_at(prompt_bytes);
    let mut places = search_script(command, 0, passwords);
    // dash prints its words without quotes, so the special characters in a password look like syntax.
    let plain_words = Word::split_at_spaces(command);
    for (word, parts) in search_command(&plain_words, super::MAX_NESTING, &mut Vec::new()) {
        for place in parts.into_iter().filter_map(|part| word.origin(part)) {
            // In a word with quotes, the shell's reading is right.
            if !word.bytes.iter().any(|byte| matches!(byte, b'\'' | b'"')) && !has_mask(command, &place) {
                passwords.push(Secret::new(command[place.clone()].to_vec()));
                places.push(place);
            }
        }
    }
    for place in field_values(&as_ascii(command)).filter(|place| !has_mask(command, place)) {
        passwords.push(Secret::new(command[place.clone()].to_vec()));
        places.push(place);
    }

    if is_trace {
        places.extend(unquoted_values(command, &plain_words, &places, passwords));
    }
    places.extend(printed.map(|start| start - prompt_bytes..command.len()));

    let masks = places.into_iter().map(|place| (place, REDACTED.to_owned())).collect();
    [prompt, &replaced(command, masks)].concat()
}

/// Returns the part of a traced `command` that may be a password, although no name or option says so. `places` are the
/// passwords that have been recognised.
fn unquoted_values(
    command: &[u8],
    words: &[Word],
    places: &[Range<usize>],
    passwords: &mut Vec<Secret>,
) -> Option<Range<usize>> {
    let first = words.first()?;
    let start = if let Some(start) = places.iter().map(|place| place.start).min() {
        // dash does not show where a password with spaces ends.
        passwords.push(Secret::new(command[start..].to_vec()));
        start
    } else if let Some(start) = memchr::memmem::find(command, REDACTED.as_bytes()) {
        start
    } else {
        // The trace does not show what a variable is used for.
        let value = first.span.start + assigned_value(&first.bytes)?;
        (words.len() == 1 || command.ends_with(b"'")).then_some(value)?
    };
    (start < command.len()).then_some(start..command.len())
}

/// Returns where the value begins, if `command` begins with an assignment.
pub(super) fn assigned_value(command: &[u8]) -> Option<usize> {
    let name = command.iter().take_while(|byte| byte.is_ascii_alphanumeric() || **byte == b'_').count();
    (name > 0 && command.get(name) == Some(&b'=')).then_some(name + 1)
}

/// Returns where the arguments begin, if `line` may be a trace of `echo` or `printf`. `PS4` can put any text before it.
pub(super) fn printed_value(line: &[u8]) -> Option<usize> {
    let has_usual_prompt = line.starts_with(b"+");
    let arguments_of = |program: &[u8]| {
        let is_command = |start: &usize| match line[..*start].last() {
            Some(before) if has_usual_prompt => !before.is_ascii_alphanumeric() && !b"-_.'\"".contains(before),
            // A message of tar has a colon after the name of a file.
            Some(b' ') => memchr::memmem::find(&line[*start..], b": ").is_none(),
            _ => false,
        };
        memchr::memmem::find_iter(line, program).find(is_command).map(|start| start + program.len())
    };
    [&b"echo "[..], b"printf "].into_iter().filter_map(arguments_of).min().filter(|start| *start < line.len())
}

fn has_mask(text: &[u8], place: &Range<usize>) -> bool {
    text[place.clone()].starts_with(REDACTED.as_bytes())
}

/// Finds the values of secret fields in JSON, and of a header or a setting in YAML that fills the line.
fn field_values(line: &str) -> impl Iterator<Item = Range<usize>> {
    // curl puts `>` or `<` before the headers that it shows.
    let field = line.trim_start_matches([' ', '\t', '>', '<']);
    let indentation = line.len() - field.len();
    let whole_line = values::in_header(field).map(|value| indentation + value.start..indentation + value.end);

    let in_json = line.match_indices("\":").filter_map(|(name_end, separator)| {
        let (_, name) = line[..name_end].rsplit_once('"')?;
        let value = line[name_end + separator.len()..].trim_start().strip_prefix('"')?;
        let is_closing = |(end, _): &(usize, &str)| !value[..*end].ends_with('\\');
        let length = value.match_indices('"').find(is_closing).map_or(value.len(), |(end, _)| end);
        let start = line.len() - value.len();
        values::is_secret_name(name).then_some(start..start + length)
    });
    whole_line.into_iter().chain(in_json).filter(|place| !place.is_empty())
}

/// Returns the passwords in the variable `name`, which are its whole `value` or a part of a URL in it.
pub(crate) fn in_variable(name: &[u8], value: &[u8]) -> Vec<Secret> {
    let places = match values::is_secret_name(&as_ascii(name)) {
        true => Vec::from_iter(std::iter::once(0..value.len())),
        false => values::in_word(&as_ascii(value)),
    };
    places.into_iter().map(|place| Secret::new(value[place].to_vec())).collect()
}
