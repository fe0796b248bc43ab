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
    let number = |digits: &[u8]| {
        // `from_str_radix` would accept a plus sign.
        let digits = str::from_utf8(digits).ok().filter(|digits| !digits.starts_with('+'))?;
        u32::from_str_radix(digits, 16).ok()
    };
    let (byte, rest) = match text.strip_prefix(b"\\")? {
        [b'\\', rest @ ..] => (b'\\', rest),
        [b'n', rest @ ..] => (b'\n', rest),
        [b'r', rest @ ..] => (b'\r', rest),
        [b't', rest @ ..] => (b'\t', rest),
        [b'x', high, low, rest @ ..] => (u8::try_from(number(&[*high, *low])?).ok()?, rest),
        [b'u', b'{', rest @ ..] => {
            let (digits, rest) = rest.split_at(rest.iter().position(|byte| *byte == b'}')?);
            let character = char::from_u32(number(digits)?)?;
            name.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes());
            return rest.get(1..);
        }
        _ => return None,
    };
    name.push(byte);
    Some(rest)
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
