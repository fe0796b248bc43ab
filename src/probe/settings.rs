//! Reads the settings of probes that have one value. An error is a lower-case fragment.

use std::str::FromStr;

use crate::kind::ProbeSettings;

/// Whether a setting is there. It can only be `word`.
pub(crate) fn has_word(settings: &ProbeSettings, name: &str, word: &str) -> Result<bool, String> {
    match settings.get(name).map(Vec::as_slice) {
        None => Ok(false),
        Some([value]) if value == word => Ok(true),
        Some(_) => Err(format!("`{name}` can only be \"{word}\"")),
    }
}

/// The value of a setting, which must be `what`, such as "a number".
pub(crate) fn value<T: FromStr>(settings: &ProbeSettings, name: &str, what: &str) -> Result<Option<T>, String> {
    let parse = |values: &[String]| if let [value] = values { value.parse().ok() } else { None };
    settings.get(name).map(|values| parse(values).ok_or_else(|| format!("`{name}` must be {what}"))).transpose()
}
