//! Recognises the lines in which the traces of several commands are mixed.
//!
//! With `set -x`, dash writes each word of a command by itself, and the commands of a pipeline run at the same time. A
//! password can then lose the word that marks it, or land on a line without a prompt. But each trace still has one
//! prompt and one line feed, so counting both shows where the mixture ends.

const PROMPT: &[u8] = b"+ ";

/// Text that only resembles many prompts hides at most this many further lines.
const MAX_UNFINISHED: usize = 8;

/// Follows the traces in the output of one program.
#[derive(Debug, Default)]
pub(crate) struct MixedTraces {
    /// The traces that have begun, and have not had their line feed.
    unfinished: usize,
}

impl MixedTraces {
    /// Takes the next `line` of the output, and returns whether it may have words of several traces.
    pub(crate) fn is_mixed(&mut self, line: &[u8], has_line_feed: bool) -> bool {
        if self.unfinished == 0 && !line.starts_with(PROMPT) {
            return false;
        }
        let prompts = count_prompts(line);
        let is_mixed = self.unfinished > 0 || prompts > 1;
        self.unfinished = (self.unfinished + prompts).saturating_sub(has_line_feed.into()).min(MAX_UNFINISHED);
        is_mixed && !line.is_empty()
    }
}

/// A prompt directly follows a word or another prompt. The plus in `expr 1 + 2` follows a space, and that in
/// `PS4=+ ` is a value.
fn count_prompts(line: &[u8]) -> usize {
    let is_prompt = |start: &usize| {
        let before = &line[..*start];
        let is_new_prompt = before.ends_with(b"PS4=") || before.ends_with(b"PS4='");
        !is_new_prompt && (!before.ends_with(b" ") || before.ends_with(PROMPT))
    };
    memchr::memmem::find_iter(line, PROMPT).filter(is_prompt).count()
}
