//! Finds characters that look like TOML syntax but are not, such as the no-break spaces and typographic quotes in text
//! that was copied from a web page or a word processor.

use crate::problem::line_around;
use crate::table::Spanned;

/// Searches the line that contains `offset`, which has a syntax error. Returns a message about the first lookalike
/// character outside strings and comments, or about a typographic quote that was meant to close a string.
pub(crate) fn find_on_line(text: &str, offset: usize) -> Option<Spanned<String>> {
    let line = line_around(text, offset);
    let mut open_quote = None;
    let mut is_escaped = false;
    let mut quote_in_string = None;
    for (index, character) in text.get(line.clone())?.char_indices() {
        let start = line.start.saturating_add(index);
        let here =
            || Some(Spanned { value: message(character)?, span: start..start.saturating_add(character.len_utf8()) });
        match open_quote {
            None if character == '#' => break,
            None if character == '"' || character == '\'' => open_quote = Some(character),
            None if message(character).is_some() => return here(),
            Some(_) if is_escaped => is_escaped = false,
            Some('"') if character == '\\' => is_escaped = true,
            Some(quote) if character == quote => (open_quote, quote_in_string) = (None, None),
            Some(_) if is_typographic_quote(character) => quote_in_string = here(),
            _ => {}
        }
    }
    quote_in_string
}

fn is_typographic_quote(character: char) -> bool {
    matches!(character, '\u{2018}'..='\u{201F}' | '\u{AB}' | '\u{BB}')
}

fn message(character: char) -> Option<String> {
    let (name, advice) = match character {
        '\u{A0}' | '\u{2007}' | '\u{202F}' => ("no-break space", "replace it with an ordinary space"),
        '\u{2000}'..='\u{200A}' | '\u{3000}' => ("typographic space", "replace it with an ordinary space"),
        '\u{200B}' | '\u{2060}' => ("zero-width space", "delete it"),
        _ if is_typographic_quote(character) => ("typographic quote", "use straight quotes (\" or ')"),
        _ => return None,
    };
    Some(format!("a {name} (U+{:04X}) is not valid here; {advice}", u32::from(character)))
}
