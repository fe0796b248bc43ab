//! Turns a message of the server into one that cannot contain data from rows.
//!
//! A message can quote a value in many ways, and the dump's own functions can raise any text. So no part of a message
//! is copied on trust. The message is matched against known templates, and the text in a template's gap is shown only
//! if it is a name from the definitions of the dump. Any other message is replaced with the meaning of its SQLSTATE.

use memchr::memmem;
use veritar_probe::DumpOutline;

use super::prerequisites::shown;

const MASK: &str = "…";

/// Common messages that quote only names, with `*` for each gap. The first one that matches is used.
const TEMPLATES: &[&str] = &[
    r#"new row for relation "*" violates check constraint "*""#,
    r#"new row for relation "*" violates partition constraint"#,
    r#"check constraint "*" of relation "*" is violated by some row"#,
    r#"value for domain * violates check constraint "*""#,
    r#"insert or update on table "*" violates foreign key constraint "*""#,
    r#"duplicate key value violates unique constraint "*""#,
    r#"could not create unique index "*""#,
    r#"could not create exclusion constraint "*""#,
    r#"null value in column "*" of relation "*" violates not-null constraint"#,
    r#"null value in column "*" violates not-null constraint"#,
    r#"missing data for column "*""#,
    r#"materialized view "*" has not been populated"#,
    r#"function *(*) does not exist"#,
    r#"relation "*" does not exist"#,
    r#"relation "*" already exists"#,
    r#"column "*" of relation "*" does not exist"#,
    r#"column "*" does not exist"#,
    r#"schema "*" does not exist"#,
    r#"type "*" does not exist"#,
    r#"role "*" does not exist"#,
    r#"database "*" does not exist"#,
    r#"collation "*" for encoding "*" does not exist"#,
    r#"extension "*" is not available"#,
    "could not open extension control file *",
    r#"invalid locale name: "*""#,
    r#"invalid LC_COLLATE locale name: "*""#,
    r#"invalid LC_CTYPE locale name: "*""#,
    r#"unrecognized configuration parameter "*""#,
    "permission denied for * *",
];

/// The meanings of common SQLSTATEs, and then of their classes.
const CONDITIONS: &[(&str, &str)] = &[
    ("22001", "a value is too long for its type"),
    ("22003", "a number is out of range"),
    ("22012", "division by zero"),
    ("22021", "a value is invalid in the encoding of the database"),
    ("22P02", "a value has invalid syntax for its type"),
    ("22P04", "a row has the wrong format"),
    ("25006", "the database is read-only"),
    ("25P02", "an earlier error has aborted the transaction"),
    ("42501", "permission denied"),
    ("42601", "syntax error"),
    ("42710", "the object already exists"),
    ("42723", "the function already exists"),
    ("42883", "a function or operator does not exist"),
    ("42P04", "the database already exists"),
    ("42P06", "the schema already exists"),
    ("53200", "out of memory"),
    ("08", "a connection failed"),
    ("0A", "a feature is not supported"),
    ("22", "a value is invalid"),
    ("23", "a row violates a constraint"),
    ("38", "an external program or routine failed"),
    ("42", "a definition is invalid, or an object is missing or already exists"),
    ("53", "resources are insufficient"),
    ("54", "a limit of PostgreSQL is exceeded"),
    ("57", "the statement was interrupted"),
    ("58", "a file could not be used"),
    ("P0", "a function has raised an error"),
    ("XX", "internal error"),
];

pub(super) fn masked_message(sqlstate: &str, message: &[u8], outline: &DumpOutline) -> String {
    let message = without_position(message);
    let by_template = TEMPLATES.iter().find_map(|template| fill(template, message, outline));
    by_template.unwrap_or_else(|| {
        let condition = CONDITIONS.iter().find(|(prefix, _)| sqlstate.starts_with(prefix));
        condition.map_or("the server reported an error", |(_, meaning)| meaning).to_owned()
    })
}

/// Removes the ending `at character 12`, which the server adds in its log.
fn without_position(message: &[u8]) -> &[u8] {
    memmem::rfind(message, b" at character ").map_or(message, |position| &message[..position])
}

/// If `message` matches `template`, returns the template with the names or masks in its gaps.
fn fill(template: &str, message: &[u8], outline: &DumpOutline) -> Option<String> {
    let mut pieces = template.split('*').peekable();
    let mut filled = pieces.next()?.to_owned();
    let mut rest = message.strip_prefix(filled.as_bytes())?;
    while let Some(piece) = pieces.next() {
        let is_last = pieces.peek().is_none();
        let gap =
            if is_last { rest.strip_suffix(piece.as_bytes())? } else { &rest[..memmem::find(rest, piece.as_bytes())?] };
        rest = &rest[gap.len() + piece.len()..];
        if is_defined(gap, outline) {
            filled.push_str(&shown(gap, outline.encoding.as_deref()));
        } else {
            filled.push_str(MASK);
        }
        filled.push_str(piece);
    }
    rest.is_empty().then_some(filled)
}

/// Whether `text` is a name from the definitions of the dump, with or without its schema, or a locale.
fn is_defined(text: &[u8], outline: &DumpOutline) -> bool {
    let is_locale = outline.created_databases.values().any(|database| database.locales.contains(text));
    is_locale || outline.has_word(text) || text.splitn(2, |byte| *byte == b'.').all(|part| outline.has_word(part))
}

#[cfg(test)]
mod tests {
    use veritar_probe::OutlineReader;

    use super::*;

    #[test]
    fn only_names_from_definitions_are_shown() {
        let mut reader = OutlineReader::default();
        reader.update(b"CREATE TABLE public.t (n integer CONSTRAINT c CHECK (n > 0));\n");
        reader.update(b"INSERT INTO public.t VALUES (secret, 'secret');\nCOPY public.t FROM stdin;\nsecret\n\\.\n");
        let outline = reader.finish();

        for (sqlstate, message, expected) in [
            ("42P01", r#"relation "public.t" does not exist at character 3"#, r#"relation "public.t" does not exist"#),
            ("42P01", r#"relation "secret" does not exist"#, r#"relation "…" does not exist"#),
            ("42P01", r#"relation "t" secret "t" does not exist"#, r#"relation "…" does not exist"#),
            ("22P02", r#"invalid input syntax for type integer: "t""#, "a value has invalid syntax for its type"),
            ("22003", "value secret is out of range", "a number is out of range"),
            ("P0001", "customer secret is unknown", "a function has raised an error"),
        ] {
            assert_eq!(masked_message(sqlstate, message.as_bytes(), &outline), expected);
        }
    }
}
