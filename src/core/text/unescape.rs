//! Reads the escapes that [`escaped`](super::escaped) writes.

/// Restores the name that was printed as `text`. Returns `None` if `text` contains an invalid escape.
pub fn unescaped(mut text: &[u8]) -> Option<Vec<u8>> {
    let mut name = Vec::with_capacity(text.len());
    while let Some((byte, rest)) = text.split_first() {
        if *byte == b'\\' {
            text = read_escape(text, &mut name)?;
        } else {
            name.push(*byte);
            text = rest;
        }
    }
    Some(name)
}

/// If `text` starts with an escape, appends its bytes to `name`, and returns the text after it.
pub fn read_escape<'a>(text: &'a [u8], name: &mut Vec<u8>) -> Option<&'a [u8]> {
    let (byte, rest) = match text.strip_prefix(b"\\")? {
        [b'\\', rest @ ..] => (b'\\', rest),
        [b'n', rest @ ..] => (b'\n', rest),
        [b'r', rest @ ..] => (b'\r', rest),
        [b't', rest @ ..] => (b'\t', rest),
        [b'x', high, low, rest @ ..] => (u8::try_from(parse_hex(&[*high, *low])?).ok()?, rest),
        [b'u', b'{', rest @ ..] => {
            let (digits, rest) = rest.split_at(rest.iter().position(|byte| *byte == b'}')?);
            let character = char::from_u32(parse_hex(digits)?)?;
            name.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes());
            return rest.get(1..);
        }
        _ => return None,
    };
    name.push(byte);
    Some(rest)
}

fn parse_hex(digits: &[u8]) -> Option<u32> {
    // `from_str_radix` would accept a plus sign.
    if digits.starts_with(b"+") {
        return None;
    }
    u32::from_str_radix(str::from_utf8(digits).ok()?, 16).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::text::escaped;

    #[test]
    fn printed_names_are_read_back() {
        let every_byte: Vec<u8> = (0..=255).collect();
        for name in [&every_byte[..], "a\u{202e}b\u{9b}é\\x41".as_bytes(), b""] {
            assert_eq!(unescaped(escaped(name).to_string().as_bytes()).as_deref(), Some(name));
        }
        for text in ["\\", "a\\b", "\\x4", "\\x+4", "\\xzz", "\\u{}", "\\u{d800}", "\\u{41"] {
            assert_eq!(unescaped(text.as_bytes()), None, "{text}");
        }
    }
}
