//! Quotes users' text for the languages that veritar prints. The results have only characters that print as
//! themselves, and no marker of a CI system, so no later escaping changes them.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;

use super::{is_plain, path_from_text, path_text, with_marker_brackets_as};

fn has_marker(text: &str) -> bool {
    with_marker_brackets_as(text, "") != text
}

/// Quotes a string for TOML. Unlike the crate `toml`, it also escapes the characters that could mislead a terminal.
pub fn toml_quoted(text: &str) -> String {
    let mut quoted = String::from('"');
    for character in text.chars() {
        match character {
            '"' | '\\' => quoted.extend(['\\', character]),
            _ if is_plain(character) => quoted.push(character),
            ..='\u{FFFF}' => quoted.push_str(&format!("\\u{:04X}", u32::from(character))),
            _ => quoted.push_str(&format!("\\U{:08X}", u32::from(character))),
        }
    }
    quoted.push('"');
    with_marker_brackets_as(&quoted, "\\u005B")
}

/// Quotes a word for bash. The result has only characters that print as themselves, so it can be copied from any
/// output.
pub fn shell_quoted(word: &str) -> String {
    let needs_no_quotes = |character: char| character.is_ascii_alphanumeric() || "%+,-./:=@_".contains(character);
    let fits_single_quotes = |character: char| !"'`".contains(character) && (is_plain(character) || character == '\\');

    // Use the simplest form that works: no quotes, single quotes, or `$'…'` with escapes.
    if !word.is_empty() && word.chars().all(needs_no_quotes) {
        return word.to_owned();
    }
    if word.chars().all(fits_single_quotes) && !has_marker(word) {
        return format!("'{word}'");
    }

    escaped_for_shell(path_from_text(word).as_os_str().as_encoded_bytes())
}

/// Like [`shell_quoted`], for a path that need not be UTF-8.
pub fn shell_quoted_bytes(word: &[u8]) -> String {
    shell_quoted(&path_text(OsStr::from_bytes(word)))
}

/// Quotes a path for bash, so that no program mistakes it for an option either.
pub fn shell_quoted_path(path: impl AsRef<OsStr>) -> String {
    let bytes = path.as_ref().as_encoded_bytes();
    let prefix: &[u8] = if bytes.starts_with(b"-") { b"./" } else { b"" };
    shell_quoted_bytes(&[prefix, bytes].concat())
}

fn escaped_for_shell(word: &[u8]) -> String {
    let mut quoted = "$'".to_owned();
    let hex = |bytes: &[u8]| bytes.iter().map(|byte| format!("\\x{byte:02x}")).collect::<Vec<_>>().concat();
    for chunk in word.utf8_chunks() {
        for character in chunk.valid().chars() {
            // Inside `$'…'`, a backslash starts an escape, and an exclamation mark can trigger history expansion. A
            // backtick would end the command in a message.
            if is_plain(character) && !matches!(character, '\\' | '!' | '\'' | '`') {
                quoted.push(character);
            } else {
                quoted.push_str(&hex(character.encode_utf8(&mut [0; 4]).as_bytes()));
            }
        }
        quoted.push_str(&hex(chunk.invalid()));
    }
    quoted.push('\'');
    with_marker_brackets_as(&quoted, "\\x5b")
}

/// Quotes the name of a database, table or role for PostgreSQL.
pub fn postgres_name(name: &str) -> String {
    // A backtick would end the statement in a message, and a line that is wrapped at a space could lose it.
    let needs_escape = |character: char| !is_plain(character) || character == '`';
    let doubled = name.replace('"', "\"\"");
    if !doubled.contains(needs_escape) && !has_marker(name) && !name.contains("  ") {
        return format!("\"{doubled}\"");
    }
    let mut quoted = String::from("U&\"");
    for character in doubled.chars() {
        if needs_escape(character) || matches!(character, '[' | ' ') {
            quoted.push_str(&format!("\\+{:06X}", u32::from(character)));
        } else {
            quoted.push(character);
        }
    }
    quoted + "\""
}
