//! Recognises the further lines of a traced value, such as the private key in `echo "$KEY"`.
//!
//! Only the first line has a prompt, and dash prints no quotes, so nothing shows where the value ends. The lines after
//! such a trace are therefore hidden until one is recognised as something else.

use zeroize::Zeroizing;

use super::output::{assigned_value, printed_value};

/// Follows the traces in the output of one program.
#[derive(Default)]
pub(crate) struct LongValues {
    /// The latest trace, while its value may go on.
    trace: Option<Zeroizing<Vec<u8>>>,
}

impl LongValues {
    /// Takes the next `line` of the output, and returns whether it may be a further line of a value.
    pub(crate) fn is_continued_in(&mut self, line: &[u8]) -> bool {
        // Base64 can begin with a plus too, but has no space.
        if line.starts_with(b"+") && line.contains(&b' ') {
            self.trace = may_go_on(line).then(|| Zeroizing::new(line.to_vec()));
            return false;
        }
        let Some(trace) = &self.trace else { return false };
        let Some(first_word) = line.split(u8::is_ascii_whitespace).find(|word| !word.is_empty()) else { return false };
        let is_message = memchr::memmem::find(line, b": ").is_some();
        let is_own_output = memchr::memmem::find(trace, first_word).is_some();
        if is_message || is_own_output {
            self.trace = None;
        }
        self.trace.is_some()
    }
}

fn may_go_on(trace: &[u8]) -> bool {
    let command = &trace[trace.iter().take_while(|byte| matches!(byte, b'+' | b' ')).count()..];
    let has_open_quote = command.iter().filter(|byte| **byte == b'\'').count() % 2 == 1;
    let has_open_bracket = command.starts_with(b"[") && !command.ends_with(b"]");
    let is_assignment = assigned_value(command).is_some() && !command.contains(&b' ');
    let has_key = memchr::memmem::find(trace, b"-----BEGIN ").is_some();
    has_open_quote || has_open_bracket || is_assignment || has_key || printed_value(trace).is_some()
}
