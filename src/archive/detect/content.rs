//! Classifies content by its name and its first bytes.

use std::ops::RangeInclusive;

use veritar_core::code::{self, OnError};
use veritar_core::{MAX_MESSAGE_LINES, decode_text};
use veritar_envelope::{diagnose, has_long_magic, sniff};

use super::export::detect_export;
use super::name::{ExpectedContent, FileName};
use super::sql_dump::has_export_header;
use super::treatment::ContentOrigin;
use super::{SQL_HEAD_BYTES, SingleFile, SqlProgram, detect_sql_dump, may_start_sql_dump};
use crate::cpio::CpioVariant;
use crate::tar::{BLOCK_BYTES, RawHeader, has_ustar_magic};
use crate::zip::{first_snapshot, is_zip_start};

/// The number of bytes that [`classify`] needs. It may get fewer only if the content is shorter.
pub const HEAD_BYTES: usize = SQL_HEAD_BYTES;

/// The number of bytes in which layers are detected.
const LAYER_HEAD_BYTES: usize = 4096;

/// The range of lengths in which text may be a message from a program. Shorter data may be text by chance.
const MESSAGE_BYTES: RangeInclusive<usize> = 6..=4096;

/// Words that mark the first line of a text as an error message.
const ERROR_WORDS: &[&str] = &[
    "error",
    "fatal",
    "failed",
    "denied",
    "refused",
    "not found",
    "no such",
    "cannot",
    "can't",
    "usage:",
    "is required",
    "not a tty",
];

/// The kind of the content of a file or member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ContentKind {
    /// Compressed or encrypted data.
    Layer,
    /// Data that begins like a layer, but other data could do so by chance. Only the decoded content can confirm it.
    PossibleLayer,
    /// A tar archive, which may be damaged.
    Tar,
    /// A cpio archive, which may be damaged.
    Cpio,
    /// A zip archive, which may be damaged. Documents and packages in this format are not included.
    Zip,
    /// A database, a dump that a known program wrote, or an export.
    File(SingleFile),
    /// SQL that a person or an unknown program wrote. Its end may not be marked.
    Script,
    /// An archive, image or encrypted file in a format that veritar does not read.
    Unsupported,
    /// No bytes at all.
    Empty,
    /// Content whose first block has only zeros. The rest has not been examined.
    Zeros,
    /// The error message of a program.
    ErrorMessage,
    /// Other short text.
    ShortText,
    /// Content that was changed or replaced in transit, such as a web page or an archive converted to UTF-16.
    Mangled,
    /// An SQL dump that was converted to UTF-16, as Windows PowerShell 5 does with redirected output.
    RecodedDump,
    /// A database that has text before its signature.
    DisplacedDatabase,
    /// A server's error or a web page in a member that is named like an export.
    FailedExport,
    /// Content that is known not to be a backup, such as a long text, a picture or a public key.
    Ordinary,
    /// Binary data of an unknown format.
    Unknown,
}

/// Classifies content, given its first [`HEAD_BYTES`] in `head`.
///
/// An archive may have millions of members. The expensive tests are therefore skipped for a member with a *plain name*,
/// which is a name that does not suggest a backup, such as `photo.jpg`. If the cheap tests do not recognise such a
/// member, it is reported as [`ContentKind::Ordinary`].
pub fn classify(name: FileName<'_>, head: &[u8], origin: ContentOrigin) -> ContentKind {
    let head = head.get(..HEAD_BYTES).unwrap_or(head);
    let has_plain_name =
        matches!(name.promise(), ExpectedContent::Nothing | ExpectedContent::Data | ExpectedContent::Document);

    if head.is_empty() {
        return ContentKind::Empty;
    }
    if head.iter().take(BLOCK_BYTES).all(|byte| *byte == 0) {
        return ContentKind::Zeros;
    }

    let required_header = match (origin, has_plain_name) {
        (ContentOrigin::Member, true) => RequiredHeader::IntactWithMagic,
        (ContentOrigin::Found, true) => RequiredHeader::Intact,
        (ContentOrigin::Named, _) | (_, false) => RequiredHeader::IntactOrDamaged,
    };
    detect_layer(name, head)
        .or_else(|| SingleFile::of_magic(head).map(ContentKind::File))
        .or_else(|| detect_archive(head, required_header))
        .or_else(|| detect_zip(name, head, origin, has_plain_name))
        .or_else(|| detect_sql(name, head, origin))
        .or_else(|| detect_export(name, head, origin))
        .unwrap_or_else(|| classify_unrecognised(name, head, origin, has_plain_name))
}

/// Classifies content that is not a layer, an archive, a database or SQL. It only examines `head` as far as needed.
fn classify_unrecognised(name: FileName<'_>, head: &[u8], origin: ContentOrigin, has_plain_name: bool) -> ContentKind {
    match origin {
        ContentOrigin::Member if has_plain_name && is_unsupported_backup(head) => ContentKind::Unsupported,
        ContentOrigin::Found if is_failed_dump(name, head) => ContentKind::ErrorMessage,
        ContentOrigin::Found if is_unknown_inside_layers(name) && begins_with_setting(head) => ContentKind::Ordinary,
        // A message is only recognised as a whole.
        ContentOrigin::Found if name.promise() == ExpectedContent::Data && !head.starts_with(b"PK") => {
            match other_content(name, head.get(..BLOCK_BYTES).unwrap_or(head)) {
                ContentKind::ErrorMessage if !MESSAGE_BYTES.contains(&head.len()) => ContentKind::Ordinary,
                kind => kind,
            }
        }
        ContentOrigin::Member if has_plain_name => ContentKind::Ordinary,
        // Countless formats of documents and packages are zip files.
        ContentOrigin::Found if head.starts_with(b"PK") && name.is_unrelated() => ContentKind::Ordinary,
        // Scanning a directory for backups finds many files with plain names. To keep the scan fast, only their first
        // block is examined, which is enough to see the magic of an unsupported format.
        ContentOrigin::Found if has_plain_name => other_content(name, head.get(..BLOCK_BYTES).unwrap_or(head)),
        _ => other_content(name, head),
    }
}

fn is_unknown_inside_layers(name: FileName<'_>) -> bool {
    matches!(name.promise(), ExpectedContent::Data | ExpectedContent::Hint) && name.has_layer_suffix()
}

/// Whether layers that are named like a backup hold a server's refusal, or one sentence in any language.
fn is_failed_dump(name: FileName<'_>, head: &[u8]) -> bool {
    const MAX_SENTENCE_BYTES: usize = 200;

    if !is_unknown_inside_layers(name)
        || !name.suggests_export()
        || name.has_inner_suffix(&["htm", "html"])
        || !is_text(head)
    {
        return false;
    }
    let text = head.trim_ascii().to_ascii_lowercase();
    let is_prose = text.contains(&b' ') && !text.iter().any(|byte| byte.is_ascii_digit() || b"\n=,;{[".contains(byte));
    let is_sentence =
        head.len() <= MAX_SENTENCE_BYTES && (text.is_empty() || is_prose || text.starts_with(b"{\"message\""));
    is_sentence || super::export::is_error_answer(&text)
}

/// Whether text begins like `ERROR_EMAIL=…` or `error_log …;`, which is no message despite its words.
fn begins_with_setting(head: &[u8]) -> bool {
    let line = head.split(|byte| *byte == b'\n').next().unwrap_or_default().trim_ascii();
    let (key, rest) =
        line.split_at(line.iter().take_while(|byte| byte.is_ascii_alphanumeric() || **byte == b'_').count());
    let has_value = rest.trim_ascii().starts_with(b"=") || (rest.starts_with(b" ") && rest.ends_with(b";"));
    key.contains(&b'_') && has_value && is_text(head)
}

/// Recognises the unsupported formats that hold backups under any name: dumps of MongoDB, 7z, rar and lzop.
fn is_unsupported_backup(head: &[u8]) -> bool {
    matches!(
        head,
        [0x6D, 0xE2, 0x99, 0x81, _, _, _, 0, ..]
            | [b'7', b'z', 0xBC, 0xAF, 0x27, 0x1C, ..]
            | [b'R', b'a', b'r', b'!', 0x1A, 0x07, ..]
            | [0x89, b'L', b'Z', b'O', 0, b'\r', b'\n', ..]
    )
}

/// Recognises compression and encryption. A short magic can occur by chance, so the name has to confirm it.
fn detect_layer(name: FileName<'_>, head: &[u8]) -> Option<ContentKind> {
    let head = head.get(..LAYER_HEAD_BYTES).unwrap_or(head);
    let is_certain = has_long_magic(sniff(head)?, head) || (name.has_layer_suffix() && !name.may_be_raw_ciphertext());
    Some(if is_certain { ContentKind::Layer } else { ContentKind::PossibleLayer })
}

/// Says which first headers [`detect_archive`] accepts.
#[derive(Clone, Copy, PartialEq, Eq)]
enum RequiredHeader {
    /// The header may be damaged.
    IntactOrDamaged,
    /// The header must be intact.
    Intact,
    /// The header must be intact, and a tar header must have a magic. The oldest tar format can only be recognised by
    /// its checksum, which costs as much as hashing a small member.
    IntactWithMagic,
}

/// Recognises tar and cpio.
fn detect_archive(head: &[u8], required: RequiredHeader) -> Option<ContentKind> {
    let is_intact_tar = match required {
        RequiredHeader::IntactWithMagic => has_ustar_magic(head) && RawHeader::is_header(head),
        RequiredHeader::Intact | RequiredHeader::IntactOrDamaged => RawHeader::is_header(head),
    };
    if is_intact_tar {
        return Some(ContentKind::Tar);
    }

    let allows_damage = required == RequiredHeader::IntactOrDamaged;
    let may_be_cpio = allows_damage || starts_with_cpio_digits(head);
    // The test above may have skipped a valid tar header without a magic. Such a tar must not be taken for cpio just
    // because the name of its first member looks like a cpio header.
    if may_be_cpio && CpioVariant::detect(head).is_some() && !RawHeader::is_header(head) {
        return Some(ContentKind::Cpio);
    }

    // Text can contain the magic by chance, but only a header also contains zeros.
    let is_damaged_tar = allows_damage && has_ustar_magic(head) && head.iter().take(BLOCK_BYTES).any(|byte| *byte == 0);
    is_damaged_tar.then_some(ContentKind::Tar)
}

/// Recognises a zip archive that may be a backup. Countless formats of documents and packages are zip files too, so
/// the name decides, unless the user has named the file.
fn detect_zip(name: FileName<'_>, head: &[u8], origin: ContentOrigin, has_plain_name: bool) -> Option<ContentKind> {
    // The first of several parts would look truncated.
    if !is_zip_start(head) || name.has_inner_suffix(&["z01"]) {
        return None;
    }
    let may_be_backup = match origin {
        ContentOrigin::Named => true,
        ContentOrigin::Found => {
            name.has_zip_suffix() || (name.promise() != ExpectedContent::Document && !name.is_unrelated())
        }
        ContentOrigin::Member => !has_plain_name,
    };
    (may_be_backup || name.is_zip() || first_snapshot(head).is_some()).then_some(ContentKind::Zip)
}

/// Whether `head` starts with enough digits for an intact header of a text variant of cpio.
fn starts_with_cpio_digits(head: &[u8]) -> bool {
    /// The length of an odc header, which is the shortest cpio header that consists of digits.
    const CPIO_HEADER_DIGITS: usize = 76;

    let is_header = |header: &[u8]| header.starts_with(b"0707") && header.iter().all(u8::is_ascii_hexdigit);
    head.get(..CPIO_HEADER_DIGITS).is_some_and(is_header)
}

fn detect_sql(name: FileName<'_>, head: &[u8], origin: ContentOrigin) -> Option<ContentKind> {
    use ExpectedContent::{Dump, Sql, WrappedDump, WrappedPossibleDump};

    // A file may have other text before the dump. If the dump program failed, the file may even contain nothing but its
    // error messages. But a manual that quotes a dump looks like the first case, and a log looks like the second. Both
    // cases are therefore only accepted if the user or the file name says that this is a dump.
    let is_called_dump =
        origin == ContentOrigin::Named || matches!(name.promise(), Dump | Sql | WrappedDump | WrappedPossibleDump);
    if !is_called_dump && !may_start_sql_dump(head) {
        return None;
    }
    if origin == ContentOrigin::Member && head.starts_with(b"\xFF\xFE") {
        let is_script = detect_sql_dump(&decode_text(head)).is_some_and(|start| start.program == SqlProgram::Unknown);
        return is_script.then_some(ContentKind::Script);
    }
    match detect_sql_dump(head) {
        Some(_) if origin == ContentOrigin::Found && is_called_dump && has_export_header(head) => {
            Some(ContentKind::File(SingleFile::SqlDump))
        }
        Some(start) if start.program == SqlProgram::Unknown => Some(ContentKind::Script),
        Some(start) if start.offset.is_some() || is_called_dump => Some(ContentKind::File(SingleFile::SqlDump)),
        _ => None,
    }
}

/// Whether text, such as a program's message, comes before the signature of a database.
fn is_displaced_database(head: &[u8]) -> bool {
    let is_text = |byte: &&u8| !byte.is_ascii_control() || byte.is_ascii_whitespace() || **byte == 0x1B;
    let text_bytes = head.iter().take_while(is_text).count();
    // Signatures begin with text themselves, and are followed by binary data.
    let starts = text_bytes.saturating_sub(32).max(1)..=text_bytes;
    text_bytes < head.len()
        && starts.filter_map(|start| head.get(start..)).any(|rest| SingleFile::of_magic(rest).is_some())
}

/// Classifies content that veritar cannot check.
fn other_content(name: FileName<'_>, head: &[u8]) -> ContentKind {
    if is_displaced_database(head) {
        return ContentKind::DisplacedDatabase;
    }
    let is_text = is_text(head);
    let short_text = match std::str::from_utf8(head) {
        Ok(text) if is_text && MESSAGE_BYTES.contains(&head.len()) => classify_short_text(name, text),
        _ => None,
    };
    if short_text == Some(ContentKind::ErrorMessage) {
        return ContentKind::ErrorMessage;
    }

    // `diagnose` explains why content is not an archive. The code of its finding is translated into a kind here.
    match diagnose(head, &RawHeader::is_header).map(|cause| cause.code) {
        Some(code) if code == &code::SOURCE_NO_ARCHIVE => short_text.unwrap_or(ContentKind::Ordinary),
        Some(code) if code == &code::OPENPGP_NO_MESSAGE => ContentKind::Ordinary,
        Some(code) if code.on_error == OnError::Inconclusive => ContentKind::Unsupported,
        Some(code) if code == &code::MANGLED_ENCODING && is_dump_once_decoded(head) => ContentKind::RecodedDump,
        Some(_) => ContentKind::Mangled,
        None if is_text => short_text.unwrap_or(ContentKind::Ordinary),
        None => ContentKind::Unknown,
    }
}

/// Whether `head` is the start of a dump by a known program, once it is converted to UTF-8.
fn is_dump_once_decoded(head: &[u8]) -> bool {
    detect_sql_dump(&decode_text(head)).is_some_and(|start| start.program != SqlProgram::Unknown)
}

/// Whether `head` is text, in UTF-8 or an older encoding.
fn is_text(head: &[u8]) -> bool {
    /// Text that is not UTF-8 must be this long. Shorter random data could lack control characters by chance.
    const MIN_BYTES_WITHOUT_UTF_8: usize = 256;
    const BACKSPACE: u8 = 0x08;
    const ESCAPE: u8 = 0x1B;

    let is_binary =
        |byte: &u8| byte.is_ascii_control() && !byte.is_ascii_whitespace() && !matches!(*byte, BACKSPACE | ESCAPE);
    !head.iter().any(is_binary) && (head.len() >= MIN_BYTES_WITHOUT_UTF_8 || std::str::from_utf8(head).is_ok())
}

/// Whether a word in `line` ends with `ending`, ignoring case. For the ending `error`, `ValueError:` matches and
/// `errors: 0` does not.
fn has_word_ending(line: &str, ending: &str) -> bool {
    let line = line.to_ascii_lowercase();
    line.split(ending).skip(1).any(|rest| !rest.starts_with(char::is_alphabetic))
}

/// Recognises text that a program may have written instead of a backup. Returns `None` for source code and
/// configuration, which begin with a comment, a bracket or a statement.
fn classify_short_text(name: FileName<'_>, text: &str) -> Option<ContentKind> {
    // A script such as `cron.daily/backup` may end by calling the program of the same name.
    if name.is_named_by(text.as_bytes()) && !text.starts_with("#!") {
        return Some(ContentKind::ErrorMessage);
    }
    let line = text.trim_start().lines().next()?;
    let starts_with_program_path = line.starts_with('/') && line.contains(": ");
    let starts_like_message = line.starts_with(char::is_alphanumeric) || starts_with_program_path;
    let dialects = [SqlProgram::PgDump, SqlProgram::MysqlDump, SqlProgram::Sqlite];
    let is_statement = dialects.into_iter().any(|dialect| dialect.begins_statement(line.as_bytes()));
    if !starts_like_message || line.starts_with("/*") || is_statement {
        return None;
    }
    let is_error = ERROR_WORDS.iter().any(|word| has_word_ending(line, word));
    if is_error {
        return Some(ContentKind::ErrorMessage);
    }
    (text.lines().count() <= MAX_MESSAGE_LINES).then_some(ContentKind::ShortText)
}
