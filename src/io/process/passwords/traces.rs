//! Hides the arguments in the traces of `set -x`.
//!
//! A trace has the values of all variables, and nothing marks the password in `[ -n "$PASSWORD" ]` or
//! `dump.sh shop "$PASSWORD"`. A trace therefore shows only its program.

use veritar_core::Secret;

use super::super::command::REDACTED;
use super::output::assigned_value;

/// Returns `line` without its arguments, if it is a trace.
pub(crate) fn without_arguments(line: &[u8]) -> Option<Vec<u8>> {
    let depth = line.iter().take_while(|byte| **byte == b'+').count();
    if depth == 0 {
        return None;
    }
    // Another prompt than the usual one may end without a space, so its first word counts as the program.
    let program = depth + usize::from(line.get(depth) == Some(&b' '));
    Some(match memchr::memchr2(b' ', b'=', &line[program..]) {
        Some(length) => [&line[..=program + length], REDACTED.as_bytes()].concat(),
        None => line.to_vec(),
    })
}

/// Returns where a trace may begin in `line`, after a message that has no line feed.
pub(crate) fn trace_after_message(line: &[u8]) -> Option<usize> {
    let last_plus = memchr::memmem::find(line, b"+ ").filter(|_| !line.starts_with(b"+"))?;
    line[..last_plus].iter().rposition(|byte| *byte != b'+').map(|end| end + 1)
}

/// Returns the value that the `trace` assigns to a variable.
pub(crate) fn traced_value(trace: &[u8]) -> Option<Secret> {
    let command = &trace[trace.iter().take_while(|byte| matches!(byte, b'+' | b' ')).count()..];
    let command = command.strip_prefix(b"export ").unwrap_or(command);
    let value = &command[assigned_value(command)?..];
    let unquoted = value.strip_prefix(b"'").and_then(|value| value.strip_suffix(b"'"));
    Some(Secret::new(unquoted.unwrap_or(value).to_vec()))
}
