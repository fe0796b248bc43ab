//! Recognises the passwords that one word reveals by itself: in an assignment, a URL or an HTTP header.

use std::ops::Range;

/// The endings of the names of secret options, variables and headers, without `-` and `_`.
const SECRET_ENDINGS: &str = "password passwd passphrase pass pwd pw secret token cliauth authorization cookie signature \
     apikey accesskey accountkey masterkey secretkey encryptkey encryptionkey";

/// A name with one of these parts is that of a switch, such as `--no-password`.
const SWITCH_PARTS: [&str; 7] = ["no", "ask", "askpass", "bypass", "prompt", "skip", "use"];

pub(super) fn is_secret_name(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let parts: Vec<&str> = name.split(['-', '_']).collect();
    let letters = parts.concat();
    let is_secret = name == "sig" || SECRET_ENDINGS.split(' ').any(|ending| letters.ends_with(ending));
    is_secret && name.chars().all(is_in_name) && !parts.iter().any(|part| SWITCH_PARTS.contains(part))
}

fn is_in_name(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || matches!(letter, '-' | '_' | '.')
}

pub(super) fn assigns_password(word: &str) -> bool {
    word.split_once('=').is_some_and(|(name, _)| is_secret_name(name))
}

/// Finds the value in a header such as `Authorization: Bearer TOKEN`.
pub(super) fn in_header(word: &str) -> Option<Range<usize>> {
    let (name, value) = word.strip_prefix("--header=").unwrap_or(word).split_once(':')?;
    // `vault-secret:/data` is a volume or a remote path.
    if !is_secret_name(name) || value.starts_with('/') {
        return None;
    }
    let value = value.trim_start();
    let token = match value.split_once(' ') {
        Some((_scheme, token)) if name.eq_ignore_ascii_case("authorization") => token,
        _ => value,
    };
    Some(word.len() - token.len()..word.len())
}

/// Finds the passwords in the assignments and the URL of a word.
pub(super) fn in_word(word: &str) -> Vec<Range<usize>> {
    let assigned = word.match_indices('=').filter_map(|(position, _)| assigned_at(word, position));
    assigned.chain(in_url(word)).collect()
}

/// Returns the value after the `=` at `position`, if its name is secret. In a list, it ends before the next item.
fn assigned_at(word: &str, position: usize) -> Option<Range<usize>> {
    let before_name = word[..position].trim_end_matches(is_in_name);
    if !is_secret_name(&word[before_name.len()..position]) {
        return None;
    }
    let start = position + 1;
    let length = match before_name.chars().next_back() {
        Some('?') => word[start..].find('&'),
        Some(separator @ ('&' | ',' | ';')) => word[start..].find(separator),
        _ => None,
    };
    Some(start..length.map_or(word.len(), |length| start + length))
}

/// People do not always encode the `/` and `@` in a password, so it extends to the last `@` before the query.
fn in_url(word: &str) -> Option<Range<usize>> {
    let (_, address) = word.split_once("://")?;
    let (user, rest) = address.split_once(':')?;
    let first_at = rest.find('@')?;
    let end = rest[first_at..].find('?').map_or(rest.len(), |query| first_at + query);
    let (password, _) = rest[..end].rsplit_once('@')?;

    let is_port_and_path = password.split_once('/').is_some_and(|(port, _)| port.parse::<u16>().is_ok());
    if user.contains(['/', '[']) || is_port_and_path {
        return None;
    }
    let start = word.len() - rest.len();
    Some(start..start + password.len())
}
