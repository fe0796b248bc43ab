//! The lines of checksum files, as programs on all systems write them.
//!
//! ```text
//! DIGEST  name       DIGEST *name       \DIGEST  name with \\ and \n       DIGEST       sha256sum, md5sum, shasum, dpkg, BagIt
//! SHA256 (name) = DIGEST                SHA256(name)= DIGEST                            sha256sum --tag, BSD, openssl dgst
//! SHA256    DIGEST    C:\name           "SHA256","DIGEST","C:\name"                     Get-FileHash, and with Export-Csv
//! Algorithm : SHA256  ⏎  Hash : DIGEST  ⏎  Path : C:\name                               Get-FileHash | Format-List
//! ```

use std::borrow::Cow;

use crate::checksum::ChecksumAlgorithm;
use crate::text::{bytes_from_hex, composed};

/// What a line says.
#[derive(Debug, PartialEq, Eq)]
pub enum ChecksumLine {
    /// Nothing, a comment, a heading, or a part of an entry that continues on the next line.
    Blank,
    /// A file with its digest.
    File(ListedFile),
    /// The line has another format.
    Invalid,
}

/// A file in a list.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct ListedFile {
    /// Its name as written; empty if the line has only a digest.
    pub name: Vec<u8>,
    /// Its digest; `None` if the algorithm is not supported.
    pub digest: Option<(ChecksumAlgorithm, Vec<u8>)>,
}

/// Reads a checksum file line by line.
#[derive(Debug, Default)]
pub struct ChecksumLines {
    /// What `Format-List` has written about a file so far.
    properties: Properties,
    /// Whether the lines are the signature of a signed text.
    is_signature: bool,
}

#[derive(Debug, Default)]
struct Properties {
    digits: Vec<u8>,
    algorithm: Vec<u8>,
    path: Option<Vec<u8>>,
}

/// The headings of tables by PowerShell and spreadsheets.
const HEADINGS: [&[u8]; 11] = [
    b"algorithm",
    b"hash",
    b"path",
    b"name",
    b"file",
    b"filename",
    b"length",
    b"size",
    b"checksum",
    b"digest",
    b"sha256",
];

impl ChecksumLines {
    /// Reads a line without its line feed. It may complete what earlier lines said.
    pub fn line(&mut self, line: &[u8]) -> ChecksumLine {
        let line = line.strip_suffix(b"\r").unwrap_or(line);
        if line.starts_with(b"-----") {
            self.is_signature = line.starts_with(b"-----BEGIN PGP SIGNATURE");
            return ChecksumLine::Blank;
        }
        if self.is_signature {
            return ChecksumLine::Blank;
        }
        if let Some(result) = self.property(line) {
            return result;
        }
        if line.starts_with(b"#") || is_heading(line) {
            return ChecksumLine::Blank;
        }
        let file = simple(line).or_else(|| table_row(line)).or_else(|| separated_values(line));
        file.map_or(ChecksumLine::Invalid, ChecksumLine::File)
    }

    /// The last entry, if no line after it has completed it.
    pub fn finish(&mut self) -> ChecksumLine {
        let Properties { digits, algorithm, path } = std::mem::take(&mut self.properties);
        if digits.is_empty() {
            return ChecksumLine::Blank;
        }
        let algorithm = if algorithm.is_empty() { None } else { Some(&*algorithm) };
        let digest = digest(algorithm, &digits);
        digest.map_or(ChecksumLine::Invalid, |digest| {
            ChecksumLine::File(ListedFile { name: path.unwrap_or_default().trim_ascii_end().to_vec(), digest })
        })
    }

    /// `Algorithm : SHA256`, `Hash : DIGEST` or `Path : C:\name`, whose end may be on further lines. An empty line comes after the last.
    fn property(&mut self, line: &[u8]) -> Option<ChecksumLine> {
        if line.trim_ascii().is_empty() {
            return Some(self.finish());
        }
        if let Some(path) = self.properties.path.as_mut().filter(|_| line.starts_with(b"  ")) {
            path.extend_from_slice(line.trim_ascii_start());
            return Some(ChecksumLine::Blank);
        }
        let colon = line.iter().position(|byte| *byte == b':')?;
        let (key, value) = line.split_at_checked(colon)?;
        let value = value.get(1..).unwrap_or_default().trim_ascii_start();
        match key.trim_ascii_end() {
            b"Algorithm" => self.properties.algorithm = value.trim_ascii_end().to_vec(),
            // In the header of a signed text, the value is an algorithm.
            b"Hash" if !is_digits(value.trim_ascii_end()) => {}
            b"Hash" => self.properties.digits = value.trim_ascii_end().to_vec(),
            b"Path" => self.properties.path = Some(value.to_vec()),
            _ => return None,
        }
        Some(ChecksumLine::Blank)
    }
}

/// The name as Unix writes it, if a person or a program on Windows or macOS wrote it: with slashes, composed accents, and no blank or empty
/// columns at its end. File names on Unix can contain backslashes, so the name as written comes first.
pub fn unix_name(name: &[u8]) -> Cow<'_, [u8]> {
    let end = name.iter().rposition(|byte| !b" \t,;".contains(byte)).map_or(0, |last| last.saturating_add(1));
    let name = composed(name.get(..end).unwrap_or_default());
    if !name.contains(&b'\\') {
        return name;
    }
    Cow::Owned(name.iter().map(|byte| if *byte == b'\\' { b'/' } else { *byte }).collect())
}

/// Whether a line has only headings, or the rule below them.
fn is_heading(line: &[u8]) -> bool {
    let mut words = line.split(|byte| !byte.is_ascii_alphanumeric()).filter(|word| !word.is_empty()).peekable();
    match words.peek() {
        None => line.iter().all(|byte| b"-=+| \t".contains(byte)),
        Some(_) => words.all(|word| HEADINGS.iter().any(|heading| heading.eq_ignore_ascii_case(word))),
    }
}

/// A line by `sha256sum` and its relatives.
fn simple(line: &[u8]) -> Option<ListedFile> {
    let line = line.trim_ascii_start();
    // A backslash at the start says that the name is escaped.
    let (line, is_escaped) = line.strip_prefix(b"\\").map_or((line, false), |rest| (rest, true));
    let (name, digest) = plain(line).or_else(|| tagged(line))?;
    Some(ListedFile { name: if is_escaped { unescape(name) } else { name.to_vec() }, digest })
}

/// `None` if the algorithm is not supported.
type Digest = Option<(ChecksumAlgorithm, Vec<u8>)>;

/// The digest in hexadecimal `digits`. Without the name of an algorithm, their number tells it.
fn digest(algorithm: Option<&[u8]>, digits: &[u8]) -> Option<Digest> {
    let digest = bytes_from_hex(digits).filter(|digest| !digest.is_empty())?;
    let Some(name) = algorithm else { return Some(Some((ChecksumAlgorithm::from_length(&digest)?, digest))) };
    match ChecksumAlgorithm::from_name(std::str::from_utf8(name).ok()?) {
        Some(algorithm) if algorithm.digest_bytes() == digest.len() => Some(Some((algorithm, digest))),
        Some(_) => None,
        None => Some(None),
    }
}

fn is_digits(word: &[u8]) -> bool {
    digest(None, word).is_some()
}

/// `0123…  name`, with a blank, a tab or an asterisk before the name, or only a digest. `sha256:` may stand before it, and quotes around the
/// name.
fn plain(line: &[u8]) -> Option<(&[u8], Digest)> {
    let colon = line.iter().position(|byte| *byte == b':').filter(|end| line.get(..*end).is_some_and(is_algorithm));
    let algorithm = colon.and_then(|end| line.get(..end));
    let line = colon.and_then(|end| line.get(end.checked_add(1)?..)).unwrap_or(line);
    let end = line.iter().position(|byte| !byte.is_ascii_hexdigit()).unwrap_or(line.len());
    let (digits, rest) = line.split_at_checked(end)?;
    let digest = digest(algorithm, digits)?;
    let unquoted = |name| <[u8]>::strip_prefix(name, b"\"")?.strip_suffix(b"\"");
    match rest {
        [] => Some((&[], digest)),
        [b' ' | b'\t', b' ' | b'*', name @ ..] | [b' ' | b'\t', name @ ..] => {
            Some((unquoted(name).unwrap_or(name), digest))
        }
        _ => None,
    }
}

/// `SHA256 (name) = 0123…` or `SHA256(name)= 0123…`.
fn tagged(line: &[u8]) -> Option<(&[u8], Digest)> {
    let open = line.iter().position(|byte| *byte == b'(')?;
    let close = line.iter().rposition(|byte| *byte == b')')?;
    let name = line.get(open.checked_add(1)?..close)?;
    let digits = line.get(close.checked_add(1)?..)?.trim_ascii_start().strip_prefix(b"=")?.trim_ascii();
    Some((name, digest(Some(line.get(..open)?.trim_ascii_end()), digits)?))
}

/// `SHA256   0123…   C:\name`, where a narrow window leaves the name out, or `name  0123…`.
fn table_row(line: &[u8]) -> Option<ListedFile> {
    let word = |text: &[u8]| text.iter().position(u8::is_ascii_whitespace).unwrap_or(text.len());
    let (first, rest) = line.split_at_checked(word(line))?;
    let rest = rest.trim_ascii();
    let (digits, name) = rest.split_at_checked(word(rest)).filter(|(digits, _)| is_digits(digits))?;
    if name.is_empty() && !is_algorithm(first) {
        let name = first.strip_suffix(b":").unwrap_or(first);
        return Some(ListedFile { name: name.to_vec(), digest: digest(None, digits)? });
    }
    Some(ListedFile { name: name.trim_ascii().to_vec(), digest: digest(Some(first), digits)? })
}

fn is_algorithm(word: &[u8]) -> bool {
    let name = std::str::from_utf8(word).ok().filter(|name| name.contains(|letter: char| letter.is_ascii_alphabetic()));
    name.and_then(ChecksumAlgorithm::from_name).is_some()
}

/// `"SHA256","0123…","C:\name"`, also with semicolons or tabs, with other columns and in another order.
fn separated_values(line: &[u8]) -> Option<ListedFile> {
    let fields = fields(line);
    if let [field] = &fields[..] {
        // A spreadsheet may quote the whole line of another program.
        return simple(field).filter(|_| line.starts_with(b"\""));
    }
    let at = fields.iter().position(|field| is_digits(field))?;
    let others = fields.iter().enumerate().filter(|(index, field)| *index != at && !field.is_empty());
    let others: Vec<&[u8]> = others.map(|(_, field)| &**field).collect();
    let algorithm = others.iter().copied().find(|field| is_algorithm(field));
    // A size or a date may stand beside the name.
    let names = || others.iter().copied().filter(|field| !is_algorithm(field));
    let is_path = |field: &&[u8]| field.iter().any(|byte| b"/\\".contains(byte));
    let is_name = |field: &&[u8]| field.iter().any(u8::is_ascii_alphabetic);
    let name = names().find(is_path).or_else(|| names().find(is_name)).or_else(|| names().next());
    let name = name.map(|name| name.strip_prefix(b"*").unwrap_or(name)).unwrap_or_default();
    Some(ListedFile { name: name.to_vec(), digest: digest(algorithm, fields.get(at)?)? })
}

/// The fields of a line. The first separator outside quotes counts.
fn fields(line: &[u8]) -> Vec<Vec<u8>> {
    let (mut fields, mut field) = (Vec::new(), Vec::new());
    let (mut separator, mut is_quoted) = (None, false);
    for byte in line {
        match byte {
            b'"' => is_quoted = !is_quoted,
            b',' | b';' | b'\t' if !is_quoted && *separator.get_or_insert(*byte) == *byte => {
                fields.push(field.trim_ascii().to_vec());
                field.clear();
            }
            _ => field.push(*byte),
        }
    }
    fields.push(field.trim_ascii().to_vec());
    fields
}

fn unescape(name: &[u8]) -> Vec<u8> {
    let mut plain = Vec::with_capacity(name.len());
    let mut bytes = name.iter();
    while let Some(byte) = bytes.next() {
        let escaped = bytes.as_slice().first().filter(|_| *byte == b'\\').and_then(|next| match next {
            b'n' => Some(b'\n'),
            b'r' => Some(b'\r'),
            b'\\' => Some(b'\\'),
            _ => None,
        });
        if escaped.is_some() {
            bytes.next();
        }
        plain.push(escaped.unwrap_or(*byte));
    }
    plain
}

#[cfg(test)]
mod tests {
    use super::*;

    const DIGEST: &str = "0123456789ABCDEF0123456789abcdef0123456789ABCDEF0123456789abcdef";

    /// The names and algorithms in a list, and the number of its invalid lines.
    fn read(text: &str) -> (Vec<String>, usize) {
        let (mut lines, mut files, mut invalid) = (ChecksumLines::default(), Vec::new(), 0);
        let read: Vec<ChecksumLine> = text.split('\n').map(|line| lines.line(line.as_bytes())).collect();
        for line in read.into_iter().chain([lines.finish()]) {
            match line {
                ChecksumLine::Blank => {}
                ChecksumLine::Invalid => invalid += 1,
                ChecksumLine::File(file) => {
                    let algorithm = file.digest.map_or("none", |(algorithm, _)| algorithm.as_str());
                    files.push(format!("{algorithm} {}", String::from_utf8(file.name).unwrap()));
                }
            }
        }
        (files, invalid)
    }

    #[test]
    fn every_notation_is_read() {
        for text in [
            format!("{DIGEST}  C:\\a b.tar"),
            format!("{DIGEST} *C:\\a b.tar\r"),
            format!("{DIGEST}\tC:\\a b.tar"),
            format!("\\{DIGEST}  C:\\\\a b.tar"),
            format!("  {DIGEST}  C:\\a b.tar"),
            format!("{DIGEST}  \"C:\\a b.tar\""),
            format!("sha256:{DIGEST}  C:\\a b.tar"),
            format!("SHA256 (C:\\a b.tar) = {DIGEST}"),
            format!("SHA2-256(C:\\a b.tar)= {DIGEST}"),
            format!(
                "\r\nAlgorithm       Hash          Path\r\n---------       ----          ----\r\n\
                 SHA256          {DIGEST}       C:\\a b.tar   \r\n\r\n"
            ),
            format!("\r\nAlgorithm : SHA256\r\nHash      : {DIGEST}\r\nPath      : C:\\a b.tar\r\n\r\n\r\n"),
            format!("Algorithm : SHA256\nHash      : {DIGEST}\nPath      : C:\\a \n            b.tar"),
            format!("#TYPE x\r\n\"Algorithm\",\"Hash\",\"Path\"\r\n\"SHA256\",\"{DIGEST}\",\"C:\\a b.tar\"\r\n"),
            format!("Path;Algorithm;Hash\nC:\\a b.tar;SHA256;{DIGEST}\n"),
            format!("Name\tLength\tHash\nC:\\a b.tar\t17\t{DIGEST}\n"),
            format!("\"{DIGEST}  C:\\a b.tar\"\n"),
            format!(
                "-----BEGIN PGP SIGNED MESSAGE-----\nHash: SHA512\n\n{DIGEST}  C:\\a b.tar\n-----BEGIN PGP SIGNATURE-----\n\n\
                 iHUEARYK\n=abcd\n-----END PGP SIGNATURE-----\n"
            ),
        ] {
            assert_eq!(read(&text), (vec!["SHA-256 C:\\a b.tar".to_owned()], 0), "{text}");
        }
    }

    #[test]
    fn digests_without_a_name_and_of_other_algorithms_are_read() {
        assert_eq!(read(DIGEST), (vec!["SHA-256 ".to_owned()], 0));
        assert_eq!(read(&format!("a.tar: {DIGEST}")), (vec!["SHA-256 a.tar".to_owned()], 0));
        assert_eq!(read(&format!("SHA256     {DIGEST}  ")), (vec!["SHA-256 ".to_owned()], 0));
        assert_eq!(read("d41d8cd98f00b204e9800998ecf8427e  a"), (vec!["MD5 a".to_owned()], 0));
        assert_eq!(read("RMD160 (a) = 9c1185a5c5e9fc54612808977ee8f548b2258d31"), (vec!["none a".to_owned()], 0));
        assert_eq!(read("\"MD5\",\"d41d8cd98f00b204e9800998ecf8427e\",\"a\""), (vec!["MD5 a".to_owned()], 0));
    }

    #[test]
    fn other_lines_are_invalid() {
        for line in ["x", "a,b", &DIGEST[1..], &format!("{DIGEST}0  a"), &format!("MD5 (a) = {DIGEST}"), "\0\0"] {
            assert_eq!(read(line), (vec![], 1), "{line}");
        }
    }
}
