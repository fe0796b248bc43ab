//! Turns a path into text without loss, so that two files never have the same name in a report or in stored data.
//!
//! Each byte that is not UTF-8 gets a *stand-in* from the end of Unicode's last private use area. If a path has such a
//! character itself, its bytes get stand-ins too.

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStringExt as _;
use std::path::PathBuf;

/// The stand-in of a byte is this code point plus the byte.
const STAND_IN_BASE: u32 = 0x10_FE00;

/// Returns the text for a path or a file name. [`path_from_text`] reverses it.
pub fn path_text(path: impl AsRef<OsStr>) -> String {
    let bytes = path.as_ref().as_encoded_bytes();
    let stand_in = |byte: &u8| char::from_u32(STAND_IN_BASE + u32::from(*byte));
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        if chunk.valid().is_ascii() {
            text.push_str(chunk.valid());
        } else {
            for character in chunk.valid().chars() {
                match byte_of_stand_in(character) {
                    Some(_) => text.extend(character.to_string().as_bytes().iter().filter_map(stand_in)),
                    None => text.push(character),
                }
            }
        }
        text.extend(chunk.invalid().iter().filter_map(stand_in));
    }
    text
}

/// Returns the path for which [`path_text`] gave `text`.
pub fn path_from_text(text: &str) -> PathBuf {
    if text.is_ascii() {
        return text.into();
    }
    let mut bytes = Vec::with_capacity(text.len());
    for character in text.chars() {
        match byte_of_stand_in(character) {
            Some(byte) => bytes.push(byte),
            None => bytes.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes()),
        }
    }
    OsString::from_vec(bytes).into()
}

/// Escapes the result of [`path_text`] as [`escaped_path`](super::escaped_path) escapes the path.
pub fn escaped_path_text(text: &str) -> String {
    super::escaped_path(&path_from_text(text)).to_string()
}

pub(super) fn byte_of_stand_in(character: char) -> Option<u8> {
    let offset = u32::from(character).checked_sub(STAND_IN_BASE)?;
    u8::try_from(offset).ok().filter(|byte| !byte.is_ascii())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_path_comes_back_from_its_text() {
        let every_byte: Vec<u8> = (0..=255).collect();
        for bytes in [&every_byte[..], b"M\xfcller", "Müller".as_bytes(), "M\u{10fefc}ller".as_bytes(), b"\xf4\x8f"] {
            let path = PathBuf::from(OsString::from_vec(bytes.to_vec()));
            assert_eq!(path_from_text(&path_text(&path)), path);
        }
        assert_eq!(path_text("Müller"), "Müller");
    }
}
