//! Builds archive names from the product, version, host and time, such as `swarm-20.10.24-manager1-1631549510+0200`.

use veritar_core::escaped_short;

/// The maximum length of one part of a name. Three such parts still leave room for the time and the extensions.
const MAX_PART_BYTES: usize = 50;

/// The maximum length in bytes of a name that the user chose. It is higher than [`MAX_PART_BYTES`], because letters
/// outside ASCII take several bytes, and still leaves room for the host, the time and the extensions.
const MAX_READABLE_BYTES: usize = 70;

/// Joins the non-empty `parts` and the start time of the run with dashes. The result is one shell word.
pub(crate) fn archive_name(parts: &[&str], start: &jiff::ZonedDateTime) -> String {
    let mut name = String::new();
    for part in parts.iter().filter(|part| !part.is_empty()) {
        name.push_str(&sanitize(part));
        name.push('-');
    }
    name.push_str(&time_suffix(start));
    name
}

/// Builds the archive name for a backup that the user has named, such as `shop-HOST-1631549510+0200`.
pub(crate) fn named_archive_name(name: &str, start: &jiff::ZonedDateTime) -> String {
    let host_and_time = archive_name(&[&hostname()], start);
    if name.is_empty() { host_and_time } else { format!("{}-{host_and_time}", readable(name)) }
}

/// Returns the name that the backup would have if it had started `seconds` later. Returns `None` if `name` does not end
/// with the start time of the run.
pub(crate) fn later_name(name: &str, start: &jiff::ZonedDateTime, seconds: i64) -> Option<String> {
    let later = start.checked_add(jiff::SignedDuration::from_secs(seconds)).ok()?;
    [time_suffix, date_suffix]
        .iter()
        .find_map(|suffix| Some(format!("{}{}", name.strip_suffix(&suffix(start))?, suffix(&later))))
}

/// Like [`named_archive_name`], but with a time that people can read: `shop-HOST-2021-09-13T161150Z`.
pub(crate) fn dated_archive_name(name: &str, start: &jiff::ZonedDateTime) -> String {
    format!("{}-{}-{}", readable(name), sanitize(&hostname()), date_suffix(start))
}

fn date_suffix(time: &jiff::ZonedDateTime) -> String {
    time.timestamp().strftime("%FT%H%M%SZ").to_string()
}

fn time_suffix(time: &jiff::ZonedDateTime) -> String {
    time.strftime("%s%z").to_string()
}

/// Returns whether a file name contains a time as [`archive_name`] writes it, such as `-1631549510+0200`.
pub(crate) fn has_time_suffix(name: &str) -> bool {
    has_shape(name, b"-9999999999+9999") || has_shape(name, b"-9999-99-99T999999Z")
}

/// In a shape, `9` matches any digit, and `+` matches either sign.
fn has_shape(name: &str, shape: &[u8]) -> bool {
    name.as_bytes().windows(shape.len()).any(|window| {
        window.iter().zip(shape).all(|(byte, shape)| match shape {
            b'9' => byte.is_ascii_digit(),
            b'+' => matches!(byte, b'+' | b'-'),
            _ => byte == shape,
        })
    })
}

/// Replaces every character that needs quoting by `_`, and truncates the result.
pub(crate) fn sanitize(part: &str) -> String {
    part.chars().map(|letter| if is_safe_ascii(letter) { letter } else { '_' }).take(MAX_PART_BYTES).collect()
}

/// Like [`sanitize`], but keeps the letters and digits of all scripts. Both give the same result for an ASCII name.
pub(crate) fn readable(name: &str) -> String {
    let is_allowed = |letter: char| is_safe_ascii(letter) || letter.is_alphanumeric() || is_combining_mark(letter);
    let mut name: String =
        name.chars().map(|letter| if is_allowed(letter) { letter } else { '_' }).take(MAX_PART_BYTES).collect();
    name.truncate(name.floor_char_boundary(MAX_READABLE_BYTES));
    name
}

fn is_safe_ascii(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || matches!(letter, '.' | '_' | '-' | '+' | '~')
}

/// Returns whether this is a common mark that is part of a word, although Unicode does not count it as a letter.
fn is_combining_mark(letter: char) -> bool {
    let is_accent = matches!(letter, '\u{300}'..='\u{36f}');
    let is_devanagari_sign = matches!(letter, '\u{93c}' | '\u{94d}');
    let is_thai_tone = matches!(letter, '\u{e47}'..='\u{e4e}');
    let is_kana_voicing = matches!(letter, '\u{3099}' | '\u{309a}');
    is_accent || is_devanagari_sign || is_thai_tone || is_kana_voicing
}

/// Returns the series name for the backup of a command on this host. For the name `shop`, it is `command/HOST/shop`.
pub fn command_series(name: &str) -> String {
    format!("command/{}/{name}", hostname())
}

pub(crate) fn hostname() -> String {
    escaped_short(rustix::system::uname().nodename().to_bytes())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::context::BackupContext;

    #[test]
    fn readable_names_keep_letters_and_fit_the_limit() {
        assert_eq!(readable("база 1/é\u{202e}\n"), "база_1_é__");
        assert_eq!(readable(&"库".repeat(60)), "库".repeat(23));
        assert_eq!(readable(&"a b".repeat(60)), sanitize(&"a b".repeat(60)));
    }

    #[test]
    fn archive_names_are_one_shell_word() {
        let now = jiff::Timestamp::new(1_631_549_510, 0).unwrap().in_tz("Europe/Berlin").unwrap();
        let context = BackupContext::new(Arc::default(), now, Arc::new(|_| {}));
        assert_eq!(archive_name(&["images", "", "1a2b3c4d5e6f"], &context.now), "images-1a2b3c4d5e6f-1631549510+0200");
        assert_eq!(archive_name(&["msr", "3.1+x/y z", "Öl\n"], &context.now), "msr-3.1+x_y_z-_l_-1631549510+0200");
        assert_eq!(later_name("images-a-1631549510+0200", &context.now, 2).unwrap(), "images-a-1631549512+0200");
        assert_eq!(later_name("given", &context.now, 2), None);
    }
}
