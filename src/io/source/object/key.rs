//! Keys that the library cannot request, such as `a//b.tar`. One of them in a list, and it refuses the whole answer.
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

/// Begins an encoded key. Unicode reserves this character for private use.
const MARK: char = '\u{f7e7}';

/// The elements of an answer that the library parses as a path.
const ELEMENTS: [&str; 3] = ["Key", "Name", "Prefix"];

/// The path by which the library requests the object with this key. `None` if it would request another one, or refuses the key.
pub(super) fn path(key: &str) -> Option<Path> {
    Path::parse(key).ok().filter(|path| path.as_ref() == key)
}

/// Encodes the keys in a list of objects for which there is no [`path`]. `None` if there are none.
pub(super) fn with_valid_keys(xml: &[u8]) -> Option<String> {
    let encoded = |piece: &str| {
        let (element, text) = piece.split_once('>').filter(|(element, _)| ELEMENTS.contains(element))?;
        let key = unescape(text).ok()?;
        // The prefix of a folder ends with a slash.
        let is_valid = if element == "Prefix" { Path::parse(&key).is_ok() } else { path(&key).is_some() };
        // Nobody can give an object a key that would be decoded to that of another one.
        (!is_valid || key.starts_with(MARK))
            .then(|| format!("{element}>{MARK}{}", URL_SAFE_NO_PAD.encode(key.as_bytes())))
    };
    let mut is_changed = false;
    // In XML, this sign only begins a tag.
    let pieces = std::str::from_utf8(xml).ok()?.split('<').map(|piece| match encoded(piece) {
        Some(encoded) => {
            is_changed = true;
            Cow::Owned(encoded)
        }
        None => Cow::Borrowed(piece),
    });
    let pieces: Vec<Cow<'_, str>> = pieces.collect();
    is_changed.then(|| pieces.join("<"))
}

/// The key of an object in a list.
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
