//! Joins the checksums that certutil and gpg spread over several lines.
//!
//! ```text
//! SHA256 hash of site.tar:                            certutil -hashfile; old versions add spaces to the digest
//! DIGEST
//!
//! site.tar: 1A2B3C4D 1A2B3C4D 1A2B3C4D 1A2B3C4D       gpg --print-md; --print-mds adds `SHA256 =`
//!           1A2B3C4D 1A2B3C4D 1A2B3C4D 1A2B3C4D
//! ```

use std::iter::Peekable;

/// gpg writes at most this many digits without a space.
const MAX_GROUP_DIGITS: usize = 8;

/// If `line` begins such an entry, takes its rest from `unread`, and returns it as `sha256sum` would write it.
pub(super) fn joined_entry<'a>(line: &[u8], unread: &mut Peekable<impl Iterator<Item = &'a [u8]>>) -> Option<Vec<u8>> {
    let (subject, rest) = str::from_utf8(line).ok()?.rsplit_once(':')?;

    if let Some((algorithm, name)) = subject.split_once(" hash of ")
        && rest.trim().is_empty()
    {
        let digest = unread.next_if(|next| has_only_groups(next, usize::MAX))?;
        let is_old_version = digest.trim_ascii().contains(&b' ');
        let name = if is_old_version { name.strip_prefix("file ").unwrap_or(name) } else { name };
        return Some(format!("{algorithm} ({name}) = {}", digits(digest)).into_bytes());
    }

    let (algorithm, first_groups) = rest.split_once('=').unwrap_or(("", rest));
    if !first_groups.trim().is_empty() && !has_only_groups(first_groups.as_bytes(), MAX_GROUP_DIGITS) {
        return None;
    }
    let mut digest = digits(first_groups.as_bytes());
    while let Some(next) = unread.next_if(|next| has_only_groups(next, MAX_GROUP_DIGITS)) {
        digest += &digits(next);
    }
    match algorithm.trim() {
        _ if digest.len() <= MAX_GROUP_DIGITS => None,
        "" => Some(format!("{digest}  {subject}").into_bytes()),
        algorithm => Some(format!("{algorithm} ({subject}) = {digest}").into_bytes()),
    }
}

/// Whether `text` consists of one or more groups of up to `max_digits` hexadecimal digits.
fn has_only_groups(text: &[u8], max_digits: usize) -> bool {
    let is_group = |word: &[u8]| word.len() <= max_digits && word.iter().all(u8::is_ascii_hexdigit);
    !text.trim_ascii().is_empty() && text.split(u8::is_ascii_whitespace).all(is_group)
}

fn digits(text: &[u8]) -> String {
    text.iter().copied().filter(u8::is_ascii_hexdigit).map(char::from).collect()
}
