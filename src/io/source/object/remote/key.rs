//! Works around keys that the `object_store` crate cannot represent, such as `a//b.tar`.
//!
//! If a listing contains one such key, `object_store` rejects the whole response. The HTTP client therefore encodes
//! these keys before `object_store` parses the listing, and they are decoded afterwards.
//!
//! ```text
//! answer of the store ──► with_valid_keys ──► library ──► decoded
//!    <Key>a//b.tar</Key>     <Key>Base64</Key>              a//b.tar
//! ```

use std::borrow::Cow;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use object_store::path::Path;
use quick_xml::escape::unescape;

/// The prefix of an encoded key. Unicode reserves this character for private use.
const MARK: char = '\u{f7e7}';

/// The XML elements of a listing that `object_store` parses as paths.
const ELEMENTS: [&str; 3] = ["Key", "Name", "Prefix"];

/// Converts a key to a path of `object_store`. Returns `None` if that crate rejects the key, or would normalise it to a
/// different key.
pub(super) fn path(key: &str) -> Option<Path> {
    Path::parse(key).ok().filter(|path| path.as_ref() == key)
}

/// Rewrites an XML listing so that every key has a [`path`]. Returns `None` if no key had to be encoded.
pub(super) fn with_valid_keys(xml: &[u8]) -> Option<String> {
    let xml = std::str::from_utf8(xml).ok()?;
    let mut is_changed = false;
    let mut pieces = Vec::new();
    // In XML, `<` occurs only at the start of a tag, so each piece has the form `tag>text`.
    for piece in xml.split('<') {
        match encode_invalid_key(piece) {
            Some(encoded) => {
                is_changed = true;
                pieces.push(Cow::Owned(encoded));
            }
            None => pieces.push(Cow::Borrowed(piece)),
        }
    }
    if is_changed { Some(pieces.join("<")) } else { None }
}

/// Encodes the text in `tag>text` if it is a key that needs encoding.
fn encode_invalid_key(piece: &str) -> Option<String> {
    let (element, text) = piece.split_once('>')?;
    if !ELEMENTS.contains(&element) {
        return None;
    }
    let key = unescape(text).ok()?;

    // The prefix of a directory ends with a slash, which `path` would reject.
    let is_valid = if element == "Prefix" { Path::parse(&key).is_ok() } else { path(&key).is_some() };
    // A key that starts with the mark is always encoded. Otherwise, it could be decoded to the key of another object.
    if is_valid && !key.starts_with(MARK) {
        return None;
    }
    Some(format!("{element}>{MARK}{}", URL_SAFE_NO_PAD.encode(key.as_bytes())))
}

/// Returns the original key of a listed object, which undoes [`with_valid_keys`].
pub(super) fn decoded(path: &Path) -> String {
    let encoded = path.as_ref().strip_prefix(MARK);
    let key = encoded.and_then(|encoded| String::from_utf8(URL_SAFE_NO_PAD.decode(encoded).ok()?).ok());
    key.unwrap_or_else(|| path.as_ref().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_keys_without_a_path_are_encoded() {
        let list = |keys: &[&str]| -> String {
            let keys: String =
                keys.iter().map(|key| format!("<Contents><Key>{key}</Key><Size>1</Size></Contents>")).collect();
            format!(
                "<?xml version=\"1.0\"?><ListBucketResult><Name>backups</Name><Prefix>a/</Prefix>{keys}</ListBucketResult>"
            )
        };
        assert_eq!(with_valid_keys(list(&["a/b.tar", "a/c &amp; d.tar"]).as_bytes()), None);
        let odd = [
            ("a//b &lt;1&gt;.tar", "a//b <1>.tar"),
            ("/a.tar", "/a.tar"),
            ("a/../b", "a/../b"),
            ("a/", "a/"),
            ("a&#xA;b", "a\nb"),
        ];
        for (escaped, key) in odd {
            let changed = with_valid_keys(list(&["a/b.tar", escaped, "a/c.tar"]).as_bytes()).unwrap();
            let found = changed.split("<Key>").skip(1).map(|rest| rest.split_once('<').unwrap().0);
            let found: Vec<String> = found.map(|key| decoded(&path(key).unwrap())).collect();
            assert_eq!(found, ["a/b.tar", key, "a/c.tar"]);
            assert!(path(key).is_none());
        }
        let forged = format!("{MARK}{}", URL_SAFE_NO_PAD.encode("a/b.tar"));
        let changed = with_valid_keys(list(&[&forged]).as_bytes()).unwrap();
        let found = changed.split("<Key>").nth(1).and_then(|rest| rest.split('<').next()).unwrap();
        assert_eq!(decoded(&path(found).unwrap()), forged);
    }
}
