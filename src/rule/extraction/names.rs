//! Checks a path in isolation: whether it is safe to extract, and whether other systems, terminals or shells would
//! misinterpret it.
//!
//! Every path of an archive passes through here. Several functions therefore begin with a quick scan of the bytes.
//! These scans use `Iterator::fold` with bit operations instead of `any`, so that the compiler can vectorise them.

use unicase::UniCase;
use unicode_normalization::UnicodeNormalization as _;

/// Returns the reason why a path is unsafe to extract, or `None` if it is safe. An absolute path counts as safe,
/// because nearly all programs extract it as a relative one.
pub(super) fn unsafe_reason(path: &[u8]) -> Option<&'static str> {
    // These two fast scans rule out nearly all paths.
    let has_special_byte = path
        .iter()
        .fold(0_u8, |found, byte| found | u8::from(*byte == 0) | u8::from(*byte == b'\\') | u8::from(*byte == b':'));
    let has_double_dot = path
        .iter()
        .zip(path.iter().skip(1))
        .fold(0_u8, |found, (first, second)| found | u8::from(*first == b'.') & u8::from(*second == b'.'));
    if (has_special_byte | has_double_dot) == 0 {
        return None;
    }

    if path.split(|byte| *byte == b'/').any(|part| part == b"..") {
        return Some("`..` leads outside the extraction directory");
    }
    if path.contains(&0) {
        return Some("path contains a NUL byte, at which some programs truncate it");
    }
    if path.contains(&b'\\') {
        return Some("path contains a backslash, which is a separator on some systems");
    }
    has_drive_letter(path).then_some("path starts with a drive letter, and is absolute on some systems")
}

/// Whether a path starts with a drive letter: `C:/x`, and also `C:../x`, which is relative to that drive's directory.
pub(super) fn has_drive_letter(path: &[u8]) -> bool {
    let relative = path.strip_prefix(b"./").unwrap_or(path);
    matches!(relative, [letter, b':', ..] if letter.is_ascii_alphabetic())
}

/// A problem with one component of a path.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NameIssue {
    /// A control character, such as a newline or an escape sequence, or a mark that changes the direction of text.
    ControlCharacter,
    /// A leading `-` or `~`, which shells and programs interpret.
    LeadingDash,
    /// A device name on Windows, or a trailing dot or space, which Windows drops.
    ReservedOnWindows,
}

/// Returns the problem with one path component, if it has any.
pub(super) fn name_issue(name: &[u8]) -> Option<NameIssue> {
    // If the union of all bytes has its high bit set, the name contains non-ASCII bytes.
    let (control, all_bits) = name.iter().fold((0_u8, 0_u8), |(control, all_bits), byte| {
        (control | u8::from(*byte < 0x20) | u8::from(*byte == 0x7F), all_bits | *byte)
    });
    if control != 0 || (all_bits >= 0x80 && has_unicode_control(name)) {
        return Some(NameIssue::ControlCharacter);
    }
    match name.first() {
        Some(b'-' | b'~') => return Some(NameIssue::LeadingDash),
        // All device names start with one of these letters.
        Some(b'a' | b'A' | b'c' | b'C' | b'l' | b'L' | b'n' | b'N' | b'p' | b'P') if is_windows_device(name) => {
            return Some(NameIssue::ReservedOnWindows);
        }
        _ => {}
    }
    let has_dropped_ending = matches!(name.last(), Some(b'.' | b' ')) && name != b"." && name != b"..";
    has_dropped_ending.then_some(NameIssue::ReservedOnWindows)
}

/// Whether a name has control characters above ASCII, or marks that change the direction of text.
fn has_unicode_control(name: &[u8]) -> bool {
    name.utf8_chunks()
        .flat_map(|chunk| chunk.valid().chars())
        .any(|character| matches!(character, '\u{80}'..='\u{9F}' | '\u{2028}'..='\u{202E}' | '\u{2066}'..='\u{2069}'))
}

/// Returns whether Windows treats a name as a device. Windows ignores the file extension for this purpose.
fn is_windows_device(name: &[u8]) -> bool {
    let stem = name.split(|byte| *byte == b'.').next().unwrap_or(name);
    let stem = stem.trim_ascii_end();
    let stem_is = |word: &[u8]| stem.eq_ignore_ascii_case(word);
    match stem.len() {
        3 => [&b"con"[..], b"prn", b"aux", b"nul"].into_iter().any(stem_is),
        4 => match stem.split_last() {
            Some((b'0'..=b'9', port)) => port.eq_ignore_ascii_case(b"com") || port.eq_ignore_ascii_case(b"lpt"),
            _ => false,
        },
        6 => stem_is(b"conin$"),
        7 => stem_is(b"conout$"),
        _ => false,
    }
}

/// Returns true if [`folded`] would certainly leave the path unchanged: it is lower-case ASCII, and no component ends
/// with a dot or space.
pub(super) fn is_folded(path: &[u8]) -> bool {
    let upper_or_non_ascii =
        path.iter().fold(0_u8, |found, byte| found | u8::from(byte.is_ascii_uppercase()) | (*byte & 0x80));
    let trailing_dot_or_space = path.iter().zip(path.iter().skip(1)).fold(0_u8, |found, (first, second)| {
        found | u8::from(*second == b'/') & (u8::from(*first == b'.') | u8::from(*first == b' '))
    });
    (upper_or_non_ascii | trailing_dot_or_space) == 0 && !matches!(path.last(), Some(b'.' | b' '))
}

/// Folds a path into a form in which paths that collide on macOS or Windows are equal.
///
/// Folding ignores case, the Unicode normal form, and trailing dots and spaces. It follows Unicode's canonical caseless
/// matching, so `ß` equals `ss`.
pub(super) fn folded(path: &[u8]) -> Vec<u8> {
    // For most paths, converting ASCII letters to lower case is enough.
    let lower = path.to_ascii_lowercase();
    if is_folded(&lower) {
        return lower;
    }

    let mut out = Vec::with_capacity(path.len());
    for (index, part) in path.split(|byte| *byte == b'/').enumerate() {
        if index > 0 {
            out.push(b'/');
        }
        let end = part.iter().rposition(|byte| !matches!(byte, b'.' | b' ')).map_or(0, |last| last.saturating_add(1));
        // A name that consists only of dots and spaces, such as `..`, is not trimmed.
        let part = if end == 0 { part } else { part.get(..end).unwrap_or(part) };
        match std::str::from_utf8(part) {
            Ok(text) if !text.is_ascii() => {
                let plain: String = text.chars().filter(|character| !is_ignored(*character)).nfd().collect();
                let cased = UniCase::unicode(plain).to_folded_case();
                out.extend(cased.nfd().collect::<String>().into_bytes());
            }
            _ => out.extend(part.to_ascii_lowercase()),
        }
    }
    out
}

/// Whether HFS+, the older file system of macOS, ignores a character when it compares names.
fn is_ignored(character: char) -> bool {
    matches!(character, '\u{200B}'..='\u{200F}' | '\u{202A}'..='\u{202E}' | '\u{206A}'..='\u{206F}' | '\u{FEFF}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_unsafe_paths() {
        for path in
            ["../x", "/../x", "a/../b", "a/..", "..", "a\0b", "a\\b", "C:/x", "c:x", "./C:/x", "./../x", "C:../x"]
        {
            assert!(unsafe_reason(path.as_bytes()).is_some(), "{path:?}");
        }
        for path in [
            "",
            ".",
            "./",
            "/",
            "/a",
            "./a",
            "a..b",
            "...",
            "a/...",
            "..a/b",
            "ab:c",
            "12:30",
            "a/C:",
            "caf\u{e9}",
            "a//b",
        ] {
            assert_eq!(unsafe_reason(path.as_bytes()), None, "{path:?}");
        }
    }

    #[test]
    fn finds_names_with_issues() {
        for (name, expected) in [
            ("con", Some(NameIssue::ReservedOnWindows)),
            ("CON.txt", Some(NameIssue::ReservedOnWindows)),
            ("aux .c", Some(NameIssue::ReservedOnWindows)),
            ("Lpt9", Some(NameIssue::ReservedOnWindows)),
            ("CONOUT$", Some(NameIssue::ReservedOnWindows)),
            ("trailing.", Some(NameIssue::ReservedOnWindows)),
            ("trailing ", Some(NameIssue::ReservedOnWindows)),
            ("-rf", Some(NameIssue::LeadingDash)),
            ("~root", Some(NameIssue::LeadingDash)),
            ("a\nb", Some(NameIssue::ControlCharacter)),
            ("\u{1b}[2J", Some(NameIssue::ControlCharacter)),
            ("\u{7f}", Some(NameIssue::ControlCharacter)),
            ("txt.\u{202e}exe", Some(NameIssue::ControlCharacter)),
            ("\u{85}", Some(NameIssue::ControlCharacter)),
            ("console", None),
            ("com", None),
            ("comx", None),
            ("a-b~", None),
            ("..", None),
            ("", None),
            ("caf\u{e9}", None),
        ] {
            assert_eq!(name_issue(name.as_bytes()), expected, "{name:?}");
        }
        assert_eq!(name_issue(b"\xff\x9b"), None, "invalid UTF-8 contains no control characters");
    }

    #[test]
    fn folds_paths_that_collide_elsewhere() {
        for (first, other) in [
            ("A/b", "a/B"),
            ("stra\u{df}e", "STRASSE"),
            ("\u{1e9e}", "ss"),
            ("caf\u{e9}", "CAFE\u{301}"),
            ("\u{212b}", "a\u{30a}"),
            ("a./b", "a/b"),
            ("a/b. .", "a/b"),
            ("\u{fb03}", "ffi"),
            ("\u{3a3}\u{3c2}", "\u{3c3}\u{3c3}"),
            (".g\u{200c}it", ".git"),
        ] {
            assert_eq!(folded(first.as_bytes()), folded(other.as_bytes()), "{first:?} {other:?}");
        }
        for (first, other) in
            [("a/b", "ab"), ("i", "\u{131}"), ("a", "\u{e4}"), ("..", "."), ("a/../b", "a/b"), (".a", "a")]
        {
            assert_ne!(folded(first.as_bytes()), folded(other.as_bytes()), "{first:?} {other:?}");
        }
        assert_eq!(folded(b"\xffA"), b"\xffa");
        for path in ["a/b.c", "..a/b", "x-1/y_2", ""] {
            assert!(is_folded(path.as_bytes()), "{path:?}");
            assert_eq!(folded(path.as_bytes()), path.as_bytes());
        }
        for path in ["A", "a./b", "a ", "\u{e9}", "a/."] {
            assert!(!is_folded(path.as_bytes()), "{path:?}");
        }
    }
}
