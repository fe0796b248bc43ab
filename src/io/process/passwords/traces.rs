//! Hides the arguments in the traces of `set -x`.
//!
//! A trace has the values of all variables, and nothing marks the password in `[ -n "$PASSWORD" ]` or
//! `dump.sh shop "$PASSWORD"`. A trace therefore shows only its program.

use super::super::command::REDACTED;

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
