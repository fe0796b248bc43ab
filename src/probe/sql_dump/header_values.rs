//! Reads the values that the comments at the top of a dump state.

pub(super) fn first_word(text: &[u8]) -> &[u8] {
    text.split(|byte| byte.is_ascii_whitespace()).find(|word| !word.is_empty()).unwrap_or_default()
}

/// Keeps the first value that is not empty.
/// MySQL allows 64 characters in the name of a database.
pub(super) const MAX_NAME_BYTES: usize = 256;

/// mysqldump continues a name with a line feed in a further comment. A row of dashes follows the name.
pub(super) fn is_rest_of_name(comment: &[u8]) -> bool {
    !comment.starts_with(b"-----") && !comment.starts_with(b"Server version")
}

pub(super) fn set_once(value: &mut Option<String>, text: &[u8]) {
    if value.is_none() && !text.is_empty() {
        *value = Some(String::from_utf8_lossy(text).into_owned());
    }
}
