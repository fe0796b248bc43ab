//! Checks the syntax of the header, and lists the types of its recipients. This needs no secret.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use veritar_core::code::{self, Code};
use veritar_core::{escaped_short, to_u64};

/// The first line consists of this text and the number of the version.
pub(super) const VERSION_PREFIX: &[u8] = b"age-encryption.org/v";

/// The maximum size of a header. It has room for 80 post-quantum recipients. The time that the crate `age` needs to
/// parse a header grows with the square of its size.
pub(super) const MAX_BYTES: usize = 128 << 10;

/// The maximum number of stanzas. Each identity is tried on each of them.
const MAX_STANZAS: usize = 1024;

/// Every line in the body of a stanza has this many characters, except the last one, which is shorter.
const BODY_LINE_CHARACTERS: usize = 64;

const MAC_BYTES: usize = 32;
const NONCE_BYTES: usize = 16;

/// The type of the stanza for a passphrase.
const SCRYPT: &[u8] = b"scrypt";

/// The types of the stanzas that an identity can open.
const SUPPORTED_TYPES: [&str; 2] = ["X25519", "mlkem768x25519"];

/// rage adds a random stanza whose type has this suffix. It stands for no recipient.
const GREASE_SUFFIX: &[u8] = b"-grease";

/// Reports name at most this many types of recipient.
const MAX_LISTED_TYPES: usize = 8;

/// The reason why a file cannot be read.
pub(super) struct Problem {
    pub(super) code: &'static Code,
    pub(super) offset: u64,
    pub(super) message: String,
}

impl Problem {
    pub(super) fn new(code: &'static Code, offset: u64, message: impl Into<String>) -> Self {
        Self { code, offset, message: message.into() }
    }
}

/// A header with a valid syntax. It has not been authenticated.
#[derive(Default)]
pub(super) struct Header {
    /// Everything before the first chunk, including the nonce.
    pub(super) bytes: Vec<u8>,
    /// The base-2 logarithm of scrypt's cost, if the file is encrypted with a passphrase.
    pub(super) work_factor: Option<u8>,
    /// The distinct types of recipient that an identity can open.
    pub(super) supported_types: Vec<String>,
    /// The other distinct types of recipient, escaped.
    pub(super) other_types: Vec<String>,
}

impl Header {
    /// Parses the header at the start of `head`, which holds at least [`MAX_BYTES`] unless the file is shorter.
    pub(super) fn parse(head: &[u8]) -> Result<Self, Problem> {
        let head = head.get(..MAX_BYTES).unwrap_or(head);
        let mut lines = Lines { head, start: 0, end: 0, number: 0 };
        check_version(&mut lines)?;

        let mut header = Self::default();
        let mut stanzas = 0_usize;
        let mut line = lines.read()?;
        while let Some(arguments) = line.strip_prefix(b"-> ") {
            stanzas = stanzas.saturating_add(1);
            if stanzas > MAX_STANZAS {
                return Err(too_large(&format!("{MAX_STANZAS} recipients")));
            }
            header.add_stanza(arguments).map_err(|problem| lines.malformed(problem))?;
            if header.work_factor.is_some() && stanzas > 1 {
                return Err(lines.malformed("adds a second recipient, which a file with a passphrase must not have"));
            }
            skip_body(&mut lines)?;
            line = lines.read()?;
        }

        let mac = line.strip_prefix(b"--- ").and_then(|mac| STANDARD_NO_PAD.decode(mac).ok());
        if stanzas == 0 || mac.is_none_or(|mac| mac.len() != MAC_BYTES) {
            return Err(lines.malformed("is neither a recipient nor a valid end of the header"));
        }
        let with_nonce = head.get(..lines.end.saturating_add(NONCE_BYTES));
        header.bytes = with_nonce.ok_or_else(|| lines.incomplete())?.to_vec();
        Ok(header)
    }

    /// Records a stanza from the arguments in its first line.
    fn add_stanza(&mut self, arguments: &[u8]) -> Result<(), &'static str> {
        let arguments: Vec<&[u8]> = arguments.split(|byte| *byte == b' ').collect();
        if arguments.iter().any(|argument| argument.is_empty()) {
            return Err("has an empty argument");
        }
        match arguments.as_slice() {
            [SCRYPT, _salt, factor] => {
                self.work_factor = Some(parse_work_factor(factor).ok_or("has an invalid work factor")?);
            }
            [SCRYPT, ..] => return Err("has the wrong number of arguments for a passphrase"),
            [kind, ..] if !kind.ends_with(GREASE_SUFFIX) => {
                let is_supported = SUPPORTED_TYPES.iter().any(|supported| supported.as_bytes() == *kind);
                let types = if is_supported { &mut self.supported_types } else { &mut self.other_types };
                let kind = escaped_short(kind);
                if types.len() < MAX_LISTED_TYPES && !types.contains(&kind) {
                    types.push(kind);
                }
            }
            _ => {}
        }
        Ok(())
    }
}

fn check_version(lines: &mut Lines<'_>) -> Result<(), Problem> {
    match lines.read()?.strip_prefix(VERSION_PREFIX) {
        Some(b"1") => Ok(()),
        Some(version) if !version.is_empty() && version.iter().all(u8::is_ascii_digit) => {
            let message = format!("version {} of the age format is not supported", escaped_short(version));
            Err(Problem::new(&code::AGE_UNSUPPORTED, 0, message))
        }
        _ => Err(lines.malformed("does not name a version of the age format")),
    }
}

fn skip_body(lines: &mut Lines<'_>) -> Result<(), Problem> {
    loop {
        let line = lines.read()?;
        if line.len() > BODY_LINE_CHARACTERS || STANDARD_NO_PAD.decode(line).is_err() {
            return Err(lines.malformed("is not a valid line of base64"));
        }
        if line.len() < BODY_LINE_CHARACTERS {
            return Ok(());
        }
    }
}

/// Parses a decimal number without a sign or leading zeros. scrypt's cost must fit into 64 bits.
fn parse_work_factor(digits: &[u8]) -> Option<u8> {
    let [b'1'..=b'9', ..] = digits else { return None };
    let factor: u8 = str::from_utf8(digits).ok()?.parse().ok()?;
    (factor < 64).then_some(factor)
}

fn too_large(limit: &str) -> Problem {
    Problem::new(&code::AGE_UNSUPPORTED, 0, format!("the header has more than {limit}, which is not supported"))
}

/// Reads the lines of a header.
struct Lines<'a> {
    head: &'a [u8],
    /// The offset of the current line.
    start: usize,
    /// The offset after the line feed of the current line.
    end: usize,
    number: usize,
}

impl<'a> Lines<'a> {
    /// Returns the next line without its line feed.
    fn read(&mut self) -> Result<&'a [u8], Problem> {
        self.start = self.end;
        self.number = self.number.saturating_add(1);
        let rest = self.head.get(self.start..).unwrap_or_default();
        let length = rest.iter().position(|byte| !(b' '..=b'~').contains(byte)).ok_or_else(|| self.incomplete())?;
        match rest.split_at_checked(length) {
            Some((line, [b'\n', ..])) => {
                self.end = self.start.saturating_add(length).saturating_add(1);
                Ok(line)
            }
            Some((_, [b'\r', b'\n', ..])) => Err(self.malformed("ends with CR LF, as after a transfer in text mode")),
            _ => Err(self.malformed("contains a byte that is not printable")),
        }
    }

    fn malformed(&self, problem: &str) -> Problem {
        Problem::new(&code::AGE_MALFORMED, to_u64(self.start), format!("line {} of the header {problem}", self.number))
    }

    /// The problem of a header that continues beyond the available bytes.
    fn incomplete(&self) -> Problem {
        if self.head.len() >= MAX_BYTES {
            return too_large(&format!("{MAX_BYTES} bytes"));
        }
        Problem::new(&code::AGE_TRUNCATED, to_u64(self.head.len()), "the file is truncated in its header")
    }
}
