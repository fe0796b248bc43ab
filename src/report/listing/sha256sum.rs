//! Writes a listing that `sha256sum --check` can verify in the directory of the extracted files.
//!
//! Only members whose payload is the content of a file are listed. A truncated member has no digest and gets no line.
//! A member becomes a comment if extracting programs would refuse or change its path.
//!
//! As in GNU coreutils, only backslashes, LF and CR are escaped in names. A line that contains such an escape starts
//! with a backslash.

use std::io::{self, Write};

use veritar_core::{Entry, escaped, hex};

use super::{ListedMemberResult, ListingLine, ListingWriter, extracted_path, has_file_content};

pub(super) struct Sha256sumWriter {
    /// Whether to escape names for a terminal.
    pub(super) escape_names: bool,
}

impl ListingWriter for Sha256sumWriter {
    fn line(&mut self, entry: &Entry<'_>) -> ListingLine {
        if !has_file_content(entry) {
            return ListingLine::default();
        }
        let (prefix, name) = match extracted_path(entry).filter(|path| !path.is_empty()) {
            // The line becomes a comment, because no extracted file has this path.
            None => ("#", escaped(entry.path).to_string().into_bytes()),
            Some(path) if self.escape_names => ("", escaped(&path).to_string().into_bytes()),
            Some(path) => {
                let has_escapes = path.iter().any(|byte| matches!(byte, b'\\' | b'\n' | b'\r'));
                let prefix = if has_escapes { "\\" } else { "" };
                (prefix, coreutils_name(&path))
            }
        };
        ListingLine { head: prefix.into(), tail: name, has_file_content: true, ..ListingLine::default() }
    }

    fn write(&self, out: &mut dyn Write, line: &ListingLine, result: &ListedMemberResult) -> io::Result<()> {
        if !line.has_file_content {
            return Ok(());
        }
        let Some(digest) = result.digests.and_then(|digests| digests.sha256) else { return Ok(()) };
        out.write_all(&line.head)?;
        out.write_all(hex(&digest).as_bytes())?;
        out.write_all(b"  ")?;
        out.write_all(&line.tail)?;
        out.write_all(b"\n")
    }
}

/// Spells a path in the way that `sha256sum --check` expects.
fn coreutils_name(path: &[u8]) -> Vec<u8> {
    // `sha256sum` would interpret a plain `-` as standard input.
    if path == b"-" {
        return b"./-".to_vec();
    }

    let mut name = Vec::new();
    for byte in path {
        match byte {
            b'\\' => name.extend_from_slice(b"\\\\"),
            b'\n' => name.extend_from_slice(b"\\n"),
            b'\r' => name.extend_from_slice(b"\\r"),
            _ => name.push(*byte),
        }
    }
    name
}

#[cfg(test)]
mod tests {
    use super::*;
    use veritar_core::EntryKind;
    use veritar_verify::Digests;

    fn list(path: &[u8], escape_names: bool) -> Vec<u8> {
        let entry = Entry::new(path, EntryKind::File);
        let mut writer = Sha256sumWriter { escape_names };
        let line = writer.line(&entry);
        let digests = Some(Digests { sha256: Some([0; 32]), blake3: None, sha256_before_trailer: None });
        let mut out = Vec::new();
        writer
            .write(&mut out, &line, &ListedMemberResult { digests, ..ListedMemberResult::default() })
            .expect("memory");
        let zeros = "0".repeat(64);
        String::from_utf8_lossy(&out).replace(&zeros, "0").into_bytes()
    }

    #[test]
    fn names_are_escaped_like_gnu_or_for_a_terminal() {
        for (path, piped, on_terminal) in [
            (&b"plain"[..], &b"0  plain\n"[..], &b"0  plain\n"[..]),
            (b"./a//b", b"0  a/b\n", b"0  a/b\n"),
            (b"-", b"0  ./-\n", b"0  -\n"),
            (b"a\nb", b"\\0  a\\nb\n", b"0  a\\nb\n"),
            (b"a\\b\r", b"\\0  a\\\\b\\r\n", b"0  a\\\\b\\r\n"),
            (b"\x1b[2J", b"0  \x1b[2J\n", b"0  \\x1b[2J\n"),
            (b"../\x1b", b"#0  ../\\x1b\n", b"#0  ../\\x1b\n"),
        ] {
            assert_eq!(list(path, false).escape_ascii().to_string(), piped.escape_ascii().to_string());
            assert_eq!(list(path, true).escape_ascii().to_string(), on_terminal.escape_ascii().to_string());
        }
    }
}
