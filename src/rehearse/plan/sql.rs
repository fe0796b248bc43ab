//! Builds SQL from names in any encoding.

/// The dollar quote around a block of PL/pgSQL. A name with the quote in it would end the block, so the quote is longer
/// than the 63 bytes that PostgreSQL allows for a name.
macro_rules! block_tag {
    () => {
        "$veritar_quote_that_is_too_long_to_occur_in_any_name_in_postgres$"
    };
}
pub(super) use block_tag;

/// Replaces each `{}` in `template` with the next of the `values`, which must be quoted already.
pub(crate) fn filled(template: &str, values: &[&[u8]]) -> Vec<u8> {
    let values = values.iter().copied().chain([&[][..]]);
    template.split("{}").zip(values).flat_map(|(text, value)| [text.as_bytes(), value]).flatten().copied().collect()
}

/// Quotes a name for MySQL.
pub(crate) fn backquoted(name: &[u8]) -> Vec<u8> {
    quoted(name, b'`')
}

/// Quotes a name for SQL.
pub(crate) fn quoted_name(name: &[u8]) -> Vec<u8> {
    quoted(name, b'"')
}

/// Quotes a string for SQL.
pub(crate) fn quoted_text(text: &[u8]) -> Vec<u8> {
    quoted(text, b'\'')
}

/// Quotes a string for PostgreSQL. In single quotes, the meaning of a backslash depends on a setting that a dump can
/// change, and doubling it would break characters of encodings such as SJIS.
pub(crate) fn postgres_text(text: &[u8]) -> Vec<u8> {
    if !text.contains(&b'\\') {
        return quoted_text(text);
    }
    let mut tag = b"$text".to_vec();
    while memchr::memmem::find(text, &tag).is_some() {
        tag.push(b'_');
    }
    filled("{}${}{}$", &[&tag, text, &tag])
}

fn quoted(text: &[u8], quote: u8) -> Vec<u8> {
    let mut quoted = vec![quote];
    for byte in text {
        if *byte == quote {
            quoted.push(quote);
        }
        quoted.push(*byte);
    }
    quoted.push(quote);
    quoted
}
