//! Builds archive names from the product, version, host and time, such as `swarm-20.10.24-manager1-1631549510+0200`.

use veritar_core::escaped_short;

use crate::context::BackupContext;

/// The maximum length of one part of a name. Three such parts still leave room for the time and the extensions.
const MAX_PART_BYTES: usize = 50;

/// Joins the non-empty `parts` and the start time of the run with dashes. The result is one shell word.
pub(crate) fn archive_name(parts: &[&str], context: &BackupContext) -> String {
    let mut name = String::new();
    for part in parts.iter().filter(|part| !part.is_empty()) {
        name.push_str(&sanitize(part));
        name.push('-');
    }
    name.push_str(&time_suffix(&context.now));
    name
}

/// Returns the name that the backup would have if it had started `seconds` later. Returns `None` if `name` does not end
/// with the start time of the run.
pub(crate) fn later_name(name: &str, context: &BackupContext, seconds: i64) -> Option<String> {
    let later = context.now.checked_add(jiff::SignedDuration::from_secs(seconds)).ok()?;
    Some(format!("{}{}", name.strip_suffix(&time_suffix(&context.now))?, time_suffix(&later)))
}

fn time_suffix(time: &jiff::ZonedDateTime) -> String {
    time.strftime("%s%z").to_string()
}

/// Returns whether a file name contains a time as [`archive_name`] writes it, such as `-1631549510+0200`.
pub(crate) fn has_time_suffix(name: &str) -> bool {
    // In this pattern, `9` matches any digit, and `+` matches either sign.
    const SHAPE: &[u8] = b"-9999999999+9999";
    name.as_bytes().windows(SHAPE.len()).any(|window| {
        window.iter().zip(SHAPE).all(|(byte, shape)| match shape {
            b'9' => byte.is_ascii_digit(),
            b'+' => matches!(byte, b'+' | b'-'),
            _ => byte == shape,
        })
    })
}

/// Replaces every character that needs quoting by `_`, and truncates the result.
pub(crate) fn sanitize(part: &str) -> String {
    let is_allowed = |letter: &char| letter.is_ascii_alphanumeric() || matches!(letter, '.' | '_' | '-' | '+' | '~');
    part.chars().map(|letter| if is_allowed(&letter) { letter } else { '_' }).take(MAX_PART_BYTES).collect()
}

pub(crate) fn hostname() -> String {
    escaped_short(rustix::system::uname().nodename().to_bytes())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[test]
    fn archive_names_are_one_shell_word() {
        let now = jiff::Timestamp::new(1_631_549_510, 0).unwrap().in_tz("Europe/Berlin").unwrap();
        let context = BackupContext::new(Arc::default(), now, Arc::new(|_| {}));
        assert_eq!(archive_name(&["images", "", "1a2b3c4d5e6f"], &context), "images-1a2b3c4d5e6f-1631549510+0200");
        assert_eq!(archive_name(&["msr", "3.1+x/y z", "Öl\n"], &context), "msr-3.1+x_y_z-_l_-1631549510+0200");
        assert_eq!(later_name("images-a-1631549510+0200", &context, 2).unwrap(), "images-a-1631549512+0200");
        assert_eq!(later_name("given", &context, 2), None);
    }
}
