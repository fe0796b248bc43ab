//! Parses probe settings that take a single value. Errors are lower-case phrases that the caller puts into its message.

use std::str::FromStr;

use crate::kind::ProbeSettings;

/// Returns whether the setting `name` is present. If it is, its value must be `word`.
pub(crate) fn has_word(settings: &ProbeSettings, name: &str, word: &str) -> Result<bool, String> {
    match settings.get(name).map(Vec::as_slice) {
        None => Ok(false),
        Some([value]) if value == word => Ok(true),
        Some(_) => Err(format!("`{name}` can only be \"{word}\"")),
    }
}

/// Parses the setting `name`, if it is present. `what` describes a valid value for the error message, such as "a
/// number".
pub(crate) fn parse_setting<T: FromStr>(settings: &ProbeSettings, name: &str, what: &str) -> Result<Option<T>, String> {
    let Some(values) = settings.get(name) else { return Ok(None) };
    if let [text] = values.as_slice()
        && let Ok(value) = text.parse()
    {
        return Ok(Some(value));
    }
    Err(format!("`{name}` must be {what}"))
}
