//! Parses the lines of checksum files, in the notations of Unix and Windows programs.
//!
//! ```text
//! DIGEST  name                          sha256sum, md5sum, shasum, dpkg, BagIt
//! DIGEST *name                          the same programs in binary mode
//! DIGEST Uname                          shasum --UNIVERSAL, which does not change a binary file
//! \DIGEST  name with \\ and \n          the same programs, for a name that needs escapes
//! DIGEST                                a file that contains only a digest
//! SHA256 (name) = DIGEST                sha256sum --tag, BSD
//! SHA256(name)= DIGEST                  openssl dgst
//! SHA256    DIGEST    C:\name           Get-FileHash
//! "SHA256","DIGEST","C:\name"           Get-FileHash | Export-Csv
//!
//! Algorithm : SHA256                    Get-FileHash | Format-List
//! Hash      : DIGEST
//! Path      : C:\name
//! ```

use crate::checksum::ChecksumAlgorithm;
use crate::text::bytes_from_hex;

/// The result of parsing one line.
#[derive(Debug, PartialEq, Eq)]
pub enum ChecksumLine {
    /// The line lists no file. It is empty, a comment, a heading, or part of an entry that continues on the next line.
    Blank,
    /// A file with its digest.
    File(ListedFile),
    /// The line is not in any known notation.
    Invalid,
}

/// A file that a checksum file lists.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct ListedFile {
    /// The name as written. It is empty if the line has only a digest.
    pub name: Vec<u8>,
    /// The algorithm and the digest, or `None` if the algorithm is not supported.
    pub digest: Option<(ChecksumAlgorithm, Vec<u8>)>,
    /// Whether only the length of the digest suggests its algorithm.
    pub is_algorithm_assumed: bool,
    /// Whether a single space separates the name from the digest.
    may_have_mode: bool,
}

impl ListedFile {
    /// Returns the other reading of a name that begins with `U`, which is also how `shasum --UNIVERSAL` marks a line.
    pub fn name_without_mode(&self) -> Option<&[u8]> {
        self.name.strip_prefix(b"U").filter(|_| self.may_have_mode)
    }
}

/// Reads a checksum file line by line.
#[derive(Debug, Default)]
pub(super) struct LineParser {
    /// The values that have been read so far for a file that is described on several lines.
    properties: Properties,
    /// Whether the current line is inside the signature block of an OpenPGP clear-signed file.
    is_signature: bool,
}

/// The values of a `Format-List` entry. This PowerShell command describes one file on three lines, which begin with
/// `Algorithm :`, `Hash :` and `Path :`.
#[derive(Debug, Default)]
struct Properties {
    digits: Vec<u8>,
    algorithm: Vec<u8>,
    path: Option<Vec<u8>>,
}

/// The column headings that PowerShell and spreadsheets write.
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

impl LineParser {
    /// Parses a line, given without its line feed. An empty line completes a `Format-List` entry and returns its file.
    pub(super) fn line(&mut self, line: &[u8]) -> ChecksumLine {
        let line = line.strip_suffix(b"\r").unwrap_or(line);
        if line.starts_with(b"-----") {
            self.is_signature = line.starts_with(b"-----BEGIN PGP SIGNATURE");
            return ChecksumLine::Blank;
        }
        if self.is_signature {
            return ChecksumLine::Blank;
        }

        if let Some(result) = self.parse_property(line) {
            return result;
        }

        // certutil ends its output with a line that reports its success.
        if line.starts_with(b"#") || line.starts_with(b"CertUtil: -hashfile") || is_heading(line) {
            return ChecksumLine::Blank;
        }
        let file = parse_unix_line(line).or_else(|| parse_table_row(line)).or_else(|| parse_csv_row(line));
        file.map_or(ChecksumLine::Invalid, ChecksumLine::File)
    }

    /// Completes the current `Format-List` entry, if there is one. Call this after the last line.
    pub(super) fn finish(&mut self) -> ChecksumLine {
        let Properties { digits, algorithm, path } = std::mem::take(&mut self.properties);
        if digits.is_empty() {
            return ChecksumLine::Blank;
        }
        let algorithm = if algorithm.is_empty() { None } else { Some(&*algorithm) };
        let Some(digest) = parse_digest(algorithm, &digits) else { return ChecksumLine::Invalid };
        let name = path.unwrap_or_default().trim_ascii_end().to_vec();
        ChecksumLine::File(digest.of_file(name))
    }

    /// Parses a line of a `Format-List` entry: `Algorithm : SHA256`, `Hash : DIGEST` or `Path : C:\name`. A long path
    /// continues on indented lines, and an empty line ends the entry. Returns `None` for any other line.
    fn parse_property(&mut self, line: &[u8]) -> Option<ChecksumLine> {
        if line.trim_ascii().is_empty() {
            return Some(self.finish());
        }
        if let Some(path) = &mut self.properties.path
            && line.starts_with(b"  ")
        {
            path.extend_from_slice(line.trim_ascii_start());
            return Some(ChecksumLine::Blank);
        }

        let (key, value) = split_at_colon(line)?;
        let value = value.trim_ascii_start();
        match key.trim_ascii_end() {
            b"Algorithm" => self.properties.algorithm = value.trim_ascii_end().to_vec(),
            // The header of an OpenPGP clear-signed file also has a `Hash` line, but its value is an algorithm.
            b"Hash" if !is_digest(value.trim_ascii_end()) => {}
            b"Hash" => self.properties.digits = value.trim_ascii_end().to_vec(),
            b"Path" => self.properties.path = Some(value.to_vec()),
            _ => return None,
        }
        Some(ChecksumLine::Blank)
    }
}

/// Whether a line consists of column headings, or of the dashes that underline them.
fn is_heading(line: &[u8]) -> bool {
    let mut words = line.split(|byte| !byte.is_ascii_alphanumeric()).filter(|word| !word.is_empty()).peekable();
    match words.peek() {
        None => line.iter().all(|byte| b"-=+| \t".contains(byte)),
        Some(_) => words.all(|word| HEADINGS.iter().any(|heading| heading.eq_ignore_ascii_case(word))),
    }
}

/// Parses a line in one of the notations of `sha256sum` and similar programs.
fn parse_unix_line(line: &[u8]) -> Option<ListedFile> {
    let line = line.trim_ascii_start();
    // A backslash at the start says that the name is escaped.
    let (line, is_escaped) = match line.strip_prefix(b"\\") {
        Some(rest) => (rest, true),
        None => (line, false),
    };
    let (name, digest) = parse_untagged(line).or_else(|| parse_tagged(line))?;
    let name = if is_escaped { unescape(name) } else { name.to_vec() };
    let may_have_mode = line.splitn(2, |byte| *byte == b' ').nth(1).is_some_and(|rest| rest.starts_with(b"U"));
    Some(ListedFile { may_have_mode, ..digest.of_file(name) })
}

/// A well-formed digest in a checksum file.
enum ListedDigest {
    Supported(ChecksumAlgorithm, Vec<u8>),
    /// The line names no algorithm, and this one has digests of that length.
    Assumed(ChecksumAlgorithm, Vec<u8>),
    /// The line names an algorithm that veritar does not implement.
    Unsupported,
}

impl ListedDigest {
    fn of_file(self, name: Vec<u8>) -> ListedFile {
        let is_algorithm_assumed = matches!(self, Self::Assumed(..));
        let digest = match self {
            Self::Supported(algorithm, digest) | Self::Assumed(algorithm, digest) => Some((algorithm, digest)),
            Self::Unsupported => None,
        };
        ListedFile { name, digest, is_algorithm_assumed, may_have_mode: false }
    }
}

/// Parses the hexadecimal `digits` of a digest. If no algorithm is named, it is inferred from their number. Returns
/// `None` if the digits are malformed or do not have the length that the algorithm requires.
fn parse_digest(algorithm_name: Option<&[u8]>, digits: &[u8]) -> Option<ListedDigest> {
    let digest = bytes_from_hex(digits).filter(|digest| !digest.is_empty())?;
    let Some(name) = algorithm_name else {
        let algorithm = ChecksumAlgorithm::from_length(&digest)?;
        return Some(ListedDigest::Assumed(algorithm, digest));
    };
    match ChecksumAlgorithm::from_name(std::str::from_utf8(name).ok()?) {
        Some(algorithm) if algorithm.digest_bytes() == digest.len() => Some(ListedDigest::Supported(algorithm, digest)),
        Some(_) => None,
        None => Some(ListedDigest::Unsupported),
    }
}

fn is_digest(word: &[u8]) -> bool {
    parse_digest(None, word).is_some()
}

/// Parses `DIGEST  name`, or a digest alone. A space, a tab or an asterisk may precede the name, and the name may be
/// quoted. The digest may have a prefix such as `sha256:`.
fn parse_untagged(line: &[u8]) -> Option<(&[u8], ListedDigest)> {
    let (algorithm, line) = match split_at_colon(line) {
        Some((prefix, rest)) if is_algorithm(prefix) => (Some(prefix), rest),
        _ => (None, line),
    };

    let end = line.iter().position(|byte| !byte.is_ascii_hexdigit()).unwrap_or(line.len());
    let (digits, rest) = line.split_at_checked(end)?;
    let digest = parse_digest(algorithm, digits)?;

    match rest {
        [] => Some((&[], digest)),
        [b' ' | b'\t', b' ' | b'*', name @ ..] | [b' ' | b'\t', name @ ..] => Some((without_quotes(name), digest)),
        _ => None,
    }
}

/// Returns the text before and after the first colon.
fn split_at_colon(line: &[u8]) -> Option<(&[u8], &[u8])> {
    let colon = line.iter().position(|byte| *byte == b':')?;
    Some((&line[..colon], &line[colon + 1..]))
}

fn without_quotes(name: &[u8]) -> &[u8] {
    match name {
        [b'"', inner @ .., b'"'] => inner,
        _ => name,
    }
}

/// Parses `SHA256 (name) = DIGEST` or `SHA256(name)= DIGEST`.
fn parse_tagged(line: &[u8]) -> Option<(&[u8], ListedDigest)> {
    let open = line.iter().position(|byte| *byte == b'(')?;
    let close = line.iter().rposition(|byte| *byte == b')')?;
    let name = line.get(open.checked_add(1)?..close)?;
    let digits = line.get(close.checked_add(1)?..)?.trim_ascii_start().strip_prefix(b"=")?.trim_ascii();
    let algorithm = line.get(..open)?.trim_ascii_end();
    Some((name, parse_digest(Some(algorithm), digits)?))
}

/// Parses a row whose second word is a digest: `name  DIGEST` or `SHA256   DIGEST   C:\name`.
fn parse_table_row(line: &[u8]) -> Option<ListedFile> {
    let word_length = |text: &[u8]| text.iter().position(u8::is_ascii_whitespace).unwrap_or(text.len());
    let (first_word, rest) = line.split_at_checked(word_length(line))?;
    let rest = rest.trim_ascii();
    let (digits, after_digest) = rest.split_at_checked(word_length(rest))?;
    if !is_digest(digits) {
        return None;
    }

    // A row of two words may also be `SHA256   DIGEST`, because PowerShell omits the name if its window is narrow.
    let starts_with_algorithm = !after_digest.is_empty() || is_algorithm(first_word);
    let (algorithm, name) = if starts_with_algorithm {
        (Some(first_word), after_digest.trim_ascii())
    } else {
        (None, first_word.strip_suffix(b":").unwrap_or(first_word))
    };
    Some(parse_digest(algorithm, digits)?.of_file(name.to_vec()))
}

fn is_algorithm(word: &[u8]) -> bool {
    let Ok(name) = std::str::from_utf8(word) else { return false };
    // `from_name` also accepts a bare `256`, which could be a size here.
    let has_letter = word.iter().any(u8::is_ascii_alphabetic);
    has_letter && ChecksumAlgorithm::from_name(name).is_some()
}

/// Parses `"SHA256","DIGEST","C:\name"`. The separator may also be a semicolon or a tab, the columns may be in any
/// order, and there may be more of them.
fn parse_csv_row(line: &[u8]) -> Option<ListedFile> {
    let fields = split_fields(line);
    if let [field] = &fields[..] {
        // A spreadsheet may quote the whole line of another program.
        return if line.starts_with(b"\"") { parse_unix_line(field) } else { None };
    }

    let digest_column = fields.iter().position(|field| is_digest(field))?;
    let mut algorithm = None;
    let mut name_candidates = Vec::new();
    for (column, field) in fields.iter().enumerate() {
        if column == digest_column || field.is_empty() {
            continue;
        }
        if is_algorithm(field) {
            algorithm.get_or_insert(field.as_slice());
        } else {
            name_candidates.push(field.as_slice());
        }
    }

    let name = likeliest_name(&name_candidates).unwrap_or_default();
    let name = name.strip_prefix(b"*").unwrap_or(name);
    let digest = parse_digest(algorithm, fields.get(digest_column)?)?;
    Some(digest.of_file(name.to_vec()))
}

/// Picks the file name among fields that may also hold a size or a date.
///
/// A field with a slash is most likely a path, and a field with a letter is the next best choice. Dates are left out,
/// because they can have both.
fn likeliest_name<'a>(fields: &[&'a [u8]]) -> Option<&'a [u8]> {
    let candidates = || fields.iter().copied().filter(|field| !is_date(field));
    let with_slash = candidates().find(|field| field.contains(&b'/') || field.contains(&b'\\'));
    let with_letter = candidates().find(|field| field.iter().any(u8::is_ascii_alphabetic));
    with_slash.or(with_letter).or(candidates().next()).or(fields.first().copied())
}

/// Whether a field is a date with slashes and an optional time, such as `12/01/2026` or `12/1/2026 9:30:00 PM`.
fn is_date(field: &[u8]) -> bool {
    let Ok(text) = std::str::from_utf8(field) else { return false };
    let (date, time) = text.split_once(' ').unwrap_or((text, ""));

    let is_number = |part: &str| (1..=4).contains(&part.len()) && part.bytes().all(|byte| byte.is_ascii_digit());
    let has_three_numbers = date.split('/').count() == 3 && date.split('/').all(is_number);
    let is_time = time.bytes().all(|byte| byte.is_ascii_digit() || b":.+- AMPamp".contains(&byte));
    has_three_numbers && is_time
}

/// Splits a line into fields. The first comma, semicolon or tab outside quotes determines the separator.
fn split_fields(line: &[u8]) -> Vec<Vec<u8>> {
    let mut fields = Vec::new();
    let mut field = Vec::new();
    let mut separator = None;
    let mut is_quoted = false;
    for byte in line {
        if separator.is_none() && !is_quoted && matches!(byte, b',' | b';' | b'\t') {
            separator = Some(*byte);
        }
        match byte {
            b'"' => is_quoted = !is_quoted,
            _ if !is_quoted && separator == Some(*byte) => {
                fields.push(field.trim_ascii().to_vec());
                field.clear();
            }
            _ => field.push(*byte),
        }
    }
    fields.push(field.trim_ascii().to_vec());
    fields
}

/// Decodes the escapes that `sha256sum` writes. Any other backslash is kept.
fn unescape(name: &[u8]) -> Vec<u8> {
    let mut plain = Vec::with_capacity(name.len());
    let mut bytes = name.iter();
    while let Some(byte) = bytes.next() {
        let escaped = match (*byte, bytes.as_slice().first()) {
            (b'\\', Some(b'n')) => Some(b'\n'),
            (b'\\', Some(b'r')) => Some(b'\r'),
            (b'\\', Some(b'\\')) => Some(b'\\'),
            _ => None,
        };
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

    /// Returns the algorithm and name of each file in a checksum file, and the number of invalid lines.
    fn read(text: &str) -> (Vec<String>, usize) {
        let (mut lines, mut files, mut invalid) = (LineParser::default(), Vec::new(), 0);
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
    fn a_date_in_a_csv_row_is_not_the_name() {
        for (columns, name) in [
            ("backup.tar,12/01/2026", "backup.tar"),
            ("12/1/2026 9:30:00 PM,backup.tar", "backup.tar"),
            ("2026/12/01,0001", "0001"),
            ("alice,12/01/2026,2026/12/01/backup.tar", "2026/12/01/backup.tar"),
        ] {
            assert_eq!(read(&format!("{columns},{DIGEST}")), (vec![format!("SHA-256 {name}")], 0), "{columns}");
        }
    }

    #[test]
    fn other_lines_are_invalid() {
        for line in ["x", "a,b", &DIGEST[1..], &format!("{DIGEST}0  a"), &format!("MD5 (a) = {DIGEST}"), "\0\0"] {
            assert_eq!(read(line), (vec![], 1), "{line}");
        }
    }
}
