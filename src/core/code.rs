//! The catalogue of finding codes, with the meaning, the reason and the remedy for each.
//!
//! `veritar explain` prints these texts. The meaning of an identifier never changes.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The severity of a finding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// Informational.
    Info,
    /// Does not fail the archive, but needs attention.
    Warning,
    /// The archive does not pass.
    Error,
}

impl Severity {
    /// All severities, the highest first.
    pub const ALL: [Self; 3] = [Self::Error, Self::Warning, Self::Info];

    /// Parses a name that [`Self::as_str`] returns.
    #[must_use]
    pub fn from_word(word: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|severity| severity.as_str() == word)
    }

    /// Returns the name that all outputs use.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Info => "info",
            Self::Warning => "warning",
            Self::Error => "error",
        }
    }
}

impl std::fmt::Display for Severity {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.pad(self.as_str())
    }
}

/// The verdict that an error causes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum OnError {
    /// The archive fails.
    Fail,
    /// The verdict is inconclusive: a key, a format or a rule set is missing.
    Inconclusive,
}

/// A kind of finding.
#[derive(Debug, PartialEq, Eq, Hash)]
pub struct Code {
    /// The identifier, in the form `area/name`.
    pub id: &'static str,
    /// The default severity. A rule or the user can override it.
    pub severity: Severity,
    /// The verdict that the finding causes if its severity is [`Severity::Error`].
    pub on_error: OnError,
    /// A short statement of the problem.
    pub title: &'static str,
    /// The reason why the problem matters for a restore.
    pub why: &'static str,
    /// The next step that the user should take.
    pub fix: &'static str,
}

/// Areas whose errors mean that data is damaged or was not checked.
const FIXED_AREAS: &[&str] =
    &["compressed", "cpio", "gzip", "limit", "mangled", "openpgp", "rules", "source", "tar", "volume", "wrapper"];

impl Code {
    /// The part of the identifier before the slash.
    #[must_use]
    pub fn area(&self) -> &'static str {
        self.id.split_once('/').map_or(self.id, |(area, _)| area)
    }

    /// Whether the user is forbidden to lower the severity of this code's errors. This ensures that damaged or
    /// unchecked data never passes. The findings of rules and probes can be lowered.
    #[must_use]
    pub fn is_fixed(&self) -> bool {
        FIXED_AREAS.contains(&self.area())
    }
}

/// Looks up a code by its identifier.
#[must_use]
pub fn find(id: &str) -> Option<&'static Code> {
    ALL.iter().copied().find(|code| code.id == id)
}

/// Defines a static for each code, and the list [`ALL`]. The three texts of a code are its title, its reason and its
/// remedy, and all of them are shown to users.
macro_rules! codes {
    ($($name:ident = $id:literal, $severity:ident, $on_error:ident, $title:literal, $why:literal, $fix:literal;)+) => {
        $(
            #[doc = $title]
            pub static $name: Code = Code {
                id: $id,
                severity: Severity::$severity,
                on_error: OnError::$on_error,
                title: $title,
                why: $why,
                fix: $fix,
            };
        )+

        /// All codes, in the order of the catalogue.
        pub static ALL: &[&Code] = &[$(&$name,)+];
    };
}

codes! {
    // --- the file itself ---
    SOURCE_EMPTY = "source/empty", Error, Fail,
        "file is empty",
        "the shell creates the file before the backup command runs; if the command fails, an empty file remains",
        "check the exit status and error output of the backup command, then run it again";
    SOURCE_UNRECOGNISED = "source/unrecognised", Error, Inconclusive,
        "unknown format",
        "the first bytes match no supported format, so nothing was checked",
        "check which command wrote the file and whether it is complete; if that command encrypted it, decrypt it and pipe the result to `veritar verify -`";
    SOURCE_OTHER_ARCHIVE = "source/other-archive", Error, Inconclusive,
        "archive or image of an unsupported format",
        "veritar does not read this format, so the content was not checked",
        "test it with the program of its format; if a backup of another format is inside, unpack it and verify that; to leave such files out of a folder, use `--exclude`";
    SOURCE_NO_ARCHIVE = "source/no-archive", Error, Fail,
        "file is not an archive",
        "another file was stored under the backup's name, or the wrong file was given; it contains no backup",
        "find the file that the backup command wrote; if there is none, run the backup again";
    SOURCE_DIGEST = "source/digest-mismatch", Error, Fail,
        "file differs from its recorded digest or size",
        "the file was damaged or changed after its digest was recorded, or the record belongs to another file",
        "get another copy; if the backup was replaced on purpose, write the record again";
    SOURCE_NOT_COMPARED = "source/not-compared", Warning, Inconclusive,
        "recorded digest cannot be read",
        "the receipt or checksum file beside the archive is damaged or unreadable, so bit rot was not excluded",
        "check the file's permissions and content, and write it again if it is damaged";
    SOURCE_REPAIRABLE = "source/repairable", Warning, Inconclusive,
        "the PAR2 files beside the archive suffice",
        "they have a recovery block for each damaged block, so the original archive can be computed from them and the damaged file",
        "run `veritar repair ARCHIVE --to FILE`; keep the damaged file and the PAR2 files until the new one has passed";
    SOURCE_NOT_REPAIRABLE = "source/not-repairable", Warning, Inconclusive,
        "the PAR2 files beside the archive do not suffice",
        "more blocks are damaged than they can replace, they are damaged themselves, or they were written after the damage",
        "look for another copy of the archive or of the PAR2 files; without one, `veritar repair ARCHIVE --to FILE` saves what can still be read";
    SOURCE_CHANGED = "source/changed", Error, Inconclusive,
        "folder is in use",
        "a program writes to the folder, so its files may not fit each other, and problems may come from that alone",
        "stop the program and verify the folder again, or verify a backup of it";
    SOURCE_NOT_RECORDED = "source/not-recorded", Info, Inconclusive,
        "no digest of this archive is recorded",
        "the receipt, checksum file or signature file does not cover this archive, so nothing was compared",
        "if the file should cover this archive, create it again";
    MANGLED_PAGE = "mangled/error-page", Error, Fail,
        "an HTML or XML error page was saved instead of the backup",
        "a proxy, server or object store answered the download with an error, which was saved under the backup's name",
        "read the page for the reason, then download again with a client that fails on HTTP errors (`curl --fail`)";
    MANGLED_JSON = "mangled/json-message", Error, Fail,
        "a JSON message was saved instead of the backup",
        "the API answered with a message, which was saved under the backup's name",
        "read the message for the reason, then run the backup again and check the HTTP status";
    MANGLED_LOG = "mangled/log-text", Error, Fail,
        "log text is mixed into the archive",
        "standard error was redirected into the archive (`2>&1`), or the log driver was read instead of the output; this shifts the headers, so readers do not find them",
        "run the backup again with standard error kept separate and `--log-driver none`; if the message says that an archive follows the text, removing the text recovers it";
    MANGLED_DOCKER_STREAM = "mangled/docker-stream", Error, Fail,
        "raw stream of Docker's attach or logs API",
        "each chunk has an 8-byte frame header, so no tar reader finds its headers; the archive's bytes are all there",
        "run the backup with the docker client, or remove the frame headers: a stream number (keep 1, drop 2), three zeros and a big-endian length";
    MANGLED_NEWLINES = "mangled/newlines", Error, Fail,
        "line feeds were converted to CR LF",
        "the backup went through a terminal (`docker run -t`) or a text-mode transfer: each byte 0x0A became two, which shifts headers and corrupts binary members",
        "run the backup again without `-t`, or transfer it in binary mode. If this is the only copy: `veritar repair ARCHIVE --to FILE`";
    MANGLED_RETURNS = "mangled/carriage-returns", Error, Fail,
        "carriage returns were removed",
        "a text-mode transfer (FTP ASCII, `dos2unix`, `tr`) removed them, and their positions cannot be recovered",
        "transfer the file again in binary mode";
    MANGLED_CURL = "mangled/curl-data", Error, Fail,
        "NUL, LF and CR bytes were removed, as `curl --data` does",
        "`curl --data @FILE` (`-d @FILE`) sends a file as text, without these bytes and in some versions without what follows them in a line; they cannot be recovered",
        "upload the original again with `curl --data-binary @FILE` or `curl --upload-file FILE`";
    MANGLED_ENCODING = "mangled/text-encoding", Error, Fail,
        "bytes were converted to another text encoding",
        "`>` in Windows PowerShell writes UTF-16, and programs that expect text convert or replace bytes: no restore reads the result",
        "if the message names a command that restores the archive, run it on a copy. Otherwise run the backup again and let the program write the file itself (`--output FILE`), or redirect in cmd.exe or in PowerShell 7.4 or later";
    MANGLED_SWAPPED = "mangled/swapped-bytes", Error, Inconclusive,
        "each pair of bytes is swapped",
        "some old tape drives and machines with another byte order do this, and no restore reads the archive in this form",
        "write a corrected copy with `veritar repair ARCHIVE --to FILE` or `dd conv=swab if=ARCHIVE of=FILE`, and verify that";
    MANGLED_BASE64 = "mangled/base64", Error, Inconclusive,
        "archive is base64-encoded",
        "no restore reads it in this form; an API or secret store returned it as text",
        "decode it and pipe the result to `veritar verify -`";
    MANGLED_HTTP = "mangled/http-response", Error, Fail,
        "HTTP response was saved with its headers",
        "the headers precede the archive (`curl --include`), so no reader finds its start",
        "download again without the headers, or cut off everything before the archive's first byte if the message names it";
    MANGLED_POINTER = "mangled/git-lfs-pointer", Error, Fail,
        "file is a Git LFS pointer, not the backup",
        "the repository was cloned without its large files; the backup is on the LFS server if it still exists",
        "fetch it with `git lfs pull`, then verify again";
    MANGLED_ZEROS = "mangled/zeros", Error, Fail,
        "zeros where data is expected",
        "the file was created at its full size but not filled, or the system lost pages of it: disk full, crash before the data was written, sparse copy, failing disk",
        "get another copy; check the system log for the time the file was written, and the disk. If this is the only copy: `veritar repair ARCHIVE --to FILE`";
    MANGLED_OPENSSL = "mangled/openssl-enc", Error, Inconclusive,
        "file was written by `openssl enc`",
        "this format names neither cipher nor key derivation and has no integrity check, so veritar does not read it",
        "decrypt it with your site's command (`openssl enc -d …`) and pipe the result to `veritar verify -`. MOSK writes two files: `openssl enc -d -aes-256-cbc -pbkdf2 -in NAME.dek -out key` asks for the passphrase of the key that `openssl enc -d -aes-256-cbc -pbkdf2 -in NAME.encrypted -pass file:key` needs";
    WRAPPER_UNSUPPORTED = "wrapper/unsupported", Error, Inconclusive,
        "compression or encryption format is not supported",
        "the format was recognised, but its content was not checked",
        "unpack it with its own tool and pipe the result to `veritar verify -`";
    WRAPPER_SUFFIX = "wrapper/suffix", Info, Fail,
        "file name suffix does not match the content",
        "scripts that trust the suffix call the wrong tool during a restore",
        "rename the file, or use tools that detect the format";

    // --- limits ---
    LIMIT_REACHED = "limit/reached", Error, Inconclusive,
        "a safety limit was reached",
        "reading stopped there, and nothing after it was checked; hostile archives exceed limits, and so do a few honest ones",
        "if you trust the archive, raise the limit named in the message with `--limit NAME=VALUE`";
    LIMIT_FINDINGS = "limit/findings", Info, Fail,
        "further findings with this code are not listed",
        "a damaged archive can repeat the same finding a million times",
        "list more with `--limit findings-per-code=N`";

    // --- archives inside archives ---
    NESTED_CONTAINER = "nested/container", Info, Fail,
        "archive was read for the archive inside it",
        "its own format and integrity were checked to the end, but no rule set was applied to its other members",
        "verify it without `--inside` too if it is a backup itself";
    NESTED_MISSING = "nested/member-missing", Error, Fail,
        "no archive under the name given with `--inside`",
        "nothing was verified in its place",
        "list the members with `veritar list`; in a damaged archive the member may come after the damage";
    NESTED_TWICE = "nested/member-twice", Error, Fail,
        "member given with `--inside` is replaced by a later member",
        "the first one was read, but a restore keeps the last one, which may have another name and come through a link",
        "extract the archive into an empty directory and verify the file there; find out why there are several";
    NESTED_INCOMPLETE = "nested/incomplete", Error, Fail,
        "archive inside the archive is incomplete",
        "it is intact but lacks members that its program should have packed, so a restore would miss data",
        "list it with `veritar list --inside MEMBER`, compare it with a good one, and run the backup again";

    // --- gzip ---
    GZIP_TRUNCATED = "gzip/truncated", Error, Fail,
        "gzip stream is truncated",
        "the disk was full, the transfer was interrupted, or the writer was killed; the rest of the data is missing",
        "copy the file again from its source, or run the backup again. If this is the only copy: `veritar repair ARCHIVE --to FILE`";
    GZIP_CORRUPT = "gzip/corrupt", Error, Fail,
        "gzip data is corrupt",
        "bytes changed after the archive was written; everything from this point on is lost",
        "get another copy; if all copies are the same, check the storage they were written to. If this is the only copy: `veritar repair ARCHIVE --to FILE`";
    GZIP_CHECKSUM = "gzip/checksum", Error, Fail,
        "gzip CRC-32 mismatch",
        "bytes changed after the archive was written, but it still decompresses: members look intact and are not",
        "get another copy; if all copies are the same, check the storage they were written to. If this is the only copy: `veritar repair ARCHIVE --to FILE`";
    GZIP_LENGTH = "gzip/length", Error, Fail,
        "gzip length mismatch",
        "the decompressed size differs from the one in the trailer: data is missing or was added",
        "get another copy, or run the backup again. If this is the only copy: `veritar repair ARCHIVE --to FILE`";
    GZIP_HEADER = "gzip/header", Error, Fail,
        "invalid gzip header",
        "reserved flags are set, or the header's CRC does not match: the header was changed",
        "get another copy, or run the backup again. If this is the only copy: `veritar repair ARCHIVE --to FILE`";
    GZIP_MEMBERS = "gzip/members", Info, Fail,
        "several gzip members",
        "appending to a .gz file and some parallel compressors produce this; a few readers stop after the first member",
        "no action needed, unless the file should contain only one backup";
    GZIP_TRAILING = "gzip/trailing-data", Error, Fail,
        "trailing data after the last gzip member",
        "something was appended, or a transfer wrote too much; readers disagree on whether such a file is valid",
        "find out what wrote the data, because it may be another backup. Keep the file as it is: `veritar repair ARCHIVE --to FILE` writes a copy with all that can be read";
    GZIP_PADDING = "gzip/padding", Info, Fail,
        "zero padding after the last gzip member",
        "tapes and block devices pad to their block size, and gzip ignores it",
        "no action needed";

    // --- zstd, xz, bzip2, lzip, lz4, compress ---
    COMPRESSED_TRUNCATED = "compressed/truncated", Error, Fail,
        "compressed data is truncated",
        "the disk was full, the transfer was interrupted, or the writer was killed; the rest of the data is missing",
        "copy the file again from its source, or run the backup again. If this is the only copy: `veritar repair ARCHIVE --to FILE`";
    COMPRESSED_CORRUPT = "compressed/corrupt", Error, Fail,
        "compressed data is corrupt",
        "bytes changed after the archive was written; everything from this point on is lost",
        "get another copy; if all copies are the same, check the storage they were written to. If this is the only copy: `veritar repair ARCHIVE --to FILE`";
    COMPRESSED_CHECKSUM = "compressed/checksum", Error, Fail,
        "checksum mismatch in compressed data",
        "bytes changed after the archive was written, but it still decompresses: members look intact and are not",
        "get another copy; if all copies are the same, check the storage they were written to. If this is the only copy: `veritar repair ARCHIVE --to FILE`";
    COMPRESSED_LENGTH = "compressed/length", Error, Fail,
        "length mismatch in compressed data",
        "a stored length differs from the actual one: data is missing or was added, or the length itself was changed",
        "get another copy, or run the backup again. If this is the only copy: `veritar repair ARCHIVE --to FILE`";
    COMPRESSED_TRAILING = "compressed/trailing-data", Error, Fail,
        "trailing data after the compressed data",
        "something was appended, or a transfer wrote too much; some readers ignore it, others reject the whole file",
        "find out what wrote the data, because it may be another backup. Keep the file as it is: `veritar repair ARCHIVE --to FILE` writes a copy with all that can be read";
    COMPRESSED_ZEROS = "compressed/zeros", Warning, Fail,
        "long run of zeros between or after compressed streams",
        "decompressors skip zeros as padding, but these do not fill a record, so a crash or a full disk may have left them in place of a stream",
        "compare the file with another copy, or check that the content is complete";
    COMPRESSED_PADDING = "compressed/padding", Info, Fail,
        "zero padding after the compressed data",
        "tapes and block devices pad to their block size, and xz allows it; it is a warning where the format's own program exits with an error after decompressing everything",
        "no action needed; if it is a warning and a script relies on the exit code, give that script a copy without the zeros: `head -c OFFSET ARCHIVE > FILE`";
    COMPRESSED_MEMBERS = "compressed/members", Info, Fail,
        "several compressed streams",
        "appending to a compressed file and most parallel compressors produce this; a few readers stop after the first stream",
        "no action needed, unless the file should contain only one backup";
    COMPRESSED_SKIPPED = "compressed/skippable-frame", Info, Fail,
        "skippable frame between the compressed data",
        "parallel compressors and seekable files keep their index there; readers ignore its content",
        "no action needed";
    COMPRESSED_NO_CHECK = "compressed/no-check", Warning, Fail,
        "compressed data has no checksum",
        "a changed byte can decompress to other data without an error, and in some formats truncation goes unnoticed",
        "compress with a checksum (`zstd --check`, `xz --check=crc64`, `lz4` without `-l`; compress has none), or keep a digest of the file elsewhere";
    COMPRESSED_CHECK_UNKNOWN = "compressed/unknown-check", Error, Inconclusive,
        "unknown checksum type",
        "everything was decompressed, but the checksum could not be verified",
        "test the file with the program that wrote it";

    // --- OpenPGP ---
    OPENPGP_PASSPHRASE_MISSING = "openpgp/passphrase-missing", Error, Inconclusive,
        "archive is passphrase-encrypted; no passphrase given",
        "its content was not checked",
        "pass it with --passphrase-file, --passphrase-fd or --passphrase-command, or run veritar in a terminal, where it asks for it";
    OPENPGP_PASSPHRASE_WRONG = "openpgp/passphrase-wrong", Error, Inconclusive,
        "wrong passphrase",
        "its content was not checked; if this is the passphrase kept for restores, the backup cannot be restored with it",
        "check which passphrase was in use when the backup ran (`--passphrase-file` can be repeated, and each is tried), and that its file is in the same encoding (UTF-8, if it was typed in a terminal), without blanks or quotes around it, and with at most one newline";
    OPENPGP_KEY_MISSING = "openpgp/key-missing", Error, Inconclusive,
        "archive is encrypted to a key that was not given",
        "its content was not checked",
        "pass the secret key with --secret-key; the message names the recipients";
    OPENPGP_TRUNCATED = "openpgp/truncated", Error, Fail,
        "OpenPGP message is truncated",
        "data decrypted so far cannot be trusted, because the integrity check is at the very end",
        "copy the file again from its source, or run the backup again. If this is the only copy: `veritar repair ARCHIVE --to FILE`";
    OPENPGP_INTEGRITY = "openpgp/integrity", Error, Fail,
        "OpenPGP integrity check failed",
        "the message was damaged or tampered with; it still decrypts to something that looks like a tar, but none of it can be trusted",
        "get another copy; if all copies are the same, run the backup again and find out who could write to the storage. If this is the only copy: `veritar repair ARCHIVE --to FILE`";
    OPENPGP_NO_INTEGRITY = "openpgp/no-integrity", Error, Inconclusive,
        "encrypted message has no integrity protection",
        "anyone who can write to the storage can change the content without the passphrase; gpg 2.0 (RHEL and CentOS 7) writes such messages by default",
        "verify it with --allow-unauthenticated, which finds damage but no forgery; then decrypt it with `gpg --ignore-mdc-error`, and encrypt it again with a current gpg";
    OPENPGP_MALFORMED = "openpgp/malformed", Error, Fail,
        "malformed OpenPGP message",
        "no program writes such a sequence of packets: the file is damaged or was assembled by hand",
        "get another copy, or run the backup again. If this is the only copy: `veritar repair ARCHIVE --to FILE`";
    OPENPGP_TRAILING = "openpgp/trailing-data", Error, Fail,
        "trailing data after the OpenPGP message",
        "a second run appended to the file, or something else was added; other programs read only the first message",
        "if the message has no other error, split the file at the given offset and verify each part separately";
    OPENPGP_UNSUPPORTED = "openpgp/unsupported", Error, Inconclusive,
        "unsupported OpenPGP feature",
        "its content was not checked",
        "decrypt it with the program that wrote it and pipe the result to `veritar verify -`";
    OPENPGP_NO_MESSAGE = "openpgp/no-message", Error, Fail,
        "OpenPGP file contains no encrypted or signed data",
        "a key, a detached signature or a clear-signed text was stored instead of the backup",
        "find the file it belongs to; for a signature, that is the one without `.sig` or `.asc`";
    OPENPGP_SHORT_PARTIAL = "openpgp/short-partial", Info, Fail,
        "first partial chunk is shorter than 512 bytes",
        "Go programs wrote such messages before March 2020; gpg reads them, some libraries refuse them",
        "no action needed; restore with gpg or the product itself";
    OPENPGP_WEAK_S2K = "openpgp/weak-s2k", Warning, Fail,
        "weak key derivation",
        "an attacker who has the file can try many passphrases per second, so a short passphrase does not protect it",
        "use a long random passphrase, or encrypt the backup again with gpg's defaults";
    OPENPGP_TEXT_MODE = "openpgp/text-mode", Info, Fail,
        "message is marked as text",
        "gpg removes carriage returns when it decrypts such a message, and still exits with 0; the product's own restore does not",
        "restore with the product itself, or decrypt with a program that keeps all bytes";
    OPENPGP_SIGNATURE = "openpgp/signature", Info, Fail,
        "message is signed, but the signature was not checked",
        "being able to decrypt a message does not show who wrote it; only a verified signature does",
        "pass the signer's certificate with --certificate";
    OPENPGP_SIGNATURE_GOOD = "openpgp/signature-good", Info, Fail,
        "valid signature by a given certificate",
        "the holder of that key signed exactly this content",
        "no action needed";
    OPENPGP_SIGNATURE_BAD = "openpgp/signature-bad", Error, Fail,
        "invalid signature",
        "the content was changed after it was signed, or the signature belongs to another message",
        "get another copy; if all copies are the same, find out who could write to the storage";
    OPENPGP_SIGNATURE_DOUBTFUL = "openpgp/signature-doubtful", Error, Fail,
        "signature matches, but cannot be trusted",
        "the key was expired or revoked when it signed, uses an algorithm that can be forged, or signed text whose line ends can be changed",
        "ask the signer; if the given certificate is old, get the current one";
    OPENPGP_SIGNATURE_UNKNOWN = "openpgp/signature-unknown", Warning, Fail,
        "signed by an unknown certificate",
        "someone signed the content, but not with one of the given certificates",
        "pass that signer's certificate with --certificate too, or find out who it is";
    OPENPGP_SIGNATURE_UNSUPPORTED = "openpgp/signature-unsupported", Error, Inconclusive,
        "signature by a given certificate cannot be computed",
        "the key has an elliptic curve that veritar does not know, so nothing is known about the signature",
        "verify the signature with `gpg --verify`, and the archive without --certificate";
    OPENPGP_UNSIGNED = "openpgp/unsigned", Error, Fail,
        "no valid signature by a given certificate",
        "certificates were given, so a signature by one of them is required; an attacker may have removed or replaced it",
        "if this backup should be signed, do not trust this copy; otherwise verify it without --certificate";
    OPENPGP_NOT_ENCRYPTED = "openpgp/not-encrypted", Error, Fail,
        "archive should be encrypted, but is not",
        "its name says so, and a passphrase or secret key was given; who replaces a backup by another one needs no passphrase if it is not encrypted",
        "do not trust this copy, and find out who wrote it; if it is only signed, use --certificate; if it was never encrypted, verify it without a passphrase and secret key";
    OPENPGP_ARMOR_CHECKSUM = "openpgp/armor-checksum", Error, Fail,
        "ASCII armor checksum mismatch",
        "the text was changed in transit; gpg exits with an error and may write nothing, so a restore can fail even if the content is undamaged",
        "get another copy; if there is none, `veritar repair ARCHIVE --to FILE` writes one with a new checksum";
    OPENPGP_ARMOR_NO_CHECKSUM = "openpgp/armor-no-checksum", Info, Fail,
        "ASCII armor has no checksum",
        "the standard allows this; gpg 2.2 writes the whole content, but may still exit with an error",
        "no action needed; if gpg exits with an error, insert a line with a single `=` before the END line";

    OPENPGP_LEADING = "openpgp/leading-text", Warning, Fail,
        "text before the armored message",
        "gpg skips it silently; it may be the error output of the backup command",
        "read the text quoted in the message; run the backup again with standard error kept separate";
    OPENPGP_SKIPPED = "openpgp/skipped-packet", Info, Fail,
        "unknown packet was skipped",
        "readers must ignore such packets: they are for private use, or for features that are not needed to read the message",
        "no action needed";
    OPENPGP_PADDING = "openpgp/padding", Info, Fail,
        "padding after the compressed data",
        "Sequoia's `sq` hides the length of the content this way; readers ignore the padding",
        "no action needed";

    // --- tar ---
    TAR_TRUNCATED = "tar/truncated", Error, Fail,
        "archive is truncated inside a member",
        "this member is incomplete, and all members after it are missing",
        "copy the file again from its source, or run the backup again. If this is the only copy: `veritar repair ARCHIVE --to FILE`";
    TAR_NEXT_VOLUME = "tar/next-volume", Error, Inconclusive,
        "archive continues in another volume",
        "`tar --multi-volume` wrote several files, and only all of them together can be restored: the others were not checked",
        "keep all volumes, and check them together with `veritar list FIRST NEXT…` or `tar --list --multi-volume --file=FIRST --file=NEXT`";
    TAR_HEADER = "tar/header", Error, Fail,
        "invalid member header",
        "the header's checksum does not match: it was changed, or bytes before it were added or removed; the start of the next member is unknown",
        "get another copy, or run the backup again. If this is the only copy: `veritar repair ARCHIVE --to FILE`";
    TAR_END_MISSING = "tar/end-marker-missing", Warning, Fail,
        "no end-of-archive marker",
        "an archive truncated exactly between two members looks like this, and every reader lists it without an error",
        "compare the members with what the backup should contain; if in doubt, run the backup again and check its error output: a file of 8 GiB or more stops programs that write ustar, but not with `--format=posix`";
    TAR_END_SHORT = "tar/end-marker-short", Warning, Fail,
        "end-of-archive marker has one zero block instead of two",
        "an archive truncated inside its end-of-archive marker looks like this; no member is missing for that reason alone",
        "compare the file size with the original's";
    TAR_LONE_ZERO_BLOCK = "tar/lone-zero-block", Error, Fail,
        "single zero block between members",
        "GNU tar, bsdtar and Python stop there, others continue: which members are restored depends on the program",
        "list the archive with the program that will restore it, or create it again";
    TAR_SECOND_ARCHIVE = "tar/second-archive", Error, Fail,
        "second archive after the end-of-archive marker",
        "a second run appended to the file; readers stop at the first marker and restore the older backup",
        "split the file at the given offset and verify each part separately; the last one is the newest";
    TAR_INDEX = "tar/index", Info, Fail,
        "index after the end-of-archive marker",
        "pixz appends a list of all members, to extract one without reading the others; tar programs ignore it",
        "no action needed";
    TAR_TRAILING = "tar/trailing-data", Warning, Fail,
        "trailing data after the end-of-archive marker",
        "no reader checks it, so its meaning is unknown",
        "find out what wrote it, because it may be the rest of a member whose header is lost. Keep the file as it is: `veritar list --salvage` looks for further members";
    TAR_LONG_PADDING = "tar/long-padding", Warning, Fail,
        "more than 1 MiB of zeros after the end-of-archive marker",
        "they may fill a very large tape record, but a crash or a full disk can also leave zeros in place of the last members",
        "count the members with `veritar list`, and get another copy if some are missing";
    TAR_ZEROS_AT_END = "tar/zeros-at-end", Error, Inconclusive,
        "many zeros after the end-of-archive marker",
        "after a crash or on a full disk, a file can have its full size but zeros where its last members were; that looks like an early end",
        "count the members (`veritar list`), and get another copy if some are missing; if it comes from a tape or disk and is whole, verify it without the zeros: `head -c OFFSET FILE | veritar verify -`";
    TAR_PARTIAL_BLOCK = "tar/partial-block", Warning, Fail,
        "size after the end-of-archive marker is not a multiple of 512",
        "every program writes whole blocks, so bytes were lost or added later, perhaps inside a member too; other readers do not notice",
        "compare size and checksum with the original's; copy the file again in binary mode";
    TAR_PADDING = "tar/padding", Warning, Fail,
        "padding after a member is not zero",
        "readers ignore it; some old writers leave uninitialised memory there, and hidden data would look the same",
        "no action needed if the writer is known to do this";
    TAR_PAX_MALFORMED = "tar/pax-malformed", Error, Fail,
        "malformed pax extended header",
        "readers interpret it differently, down to where the next member begins",
        "create the archive again with another program";
    TAR_PAX_DUPLICATE = "tar/pax-duplicate", Warning, Fail,
        "duplicate key in a pax extended header",
        "the last value counts by the standard, but some readers use the first",
        "create the archive again with another program";
    TAR_PAX_DELETES = "tar/pax-empty-value", Warning, Fail,
        "empty value in a pax extended header",
        "by the standard it deletes an earlier value, but readers disagree",
        "create the archive again with another program";
    TAR_PAX_GLOBAL_NAMES = "tar/pax-global-names", Error, Fail,
        "global pax header sets a path, link target, size or sparse map",
        "some readers apply it to every member, others ignore it",
        "create the archive again with another program";
    TAR_PAX_SIZE = "tar/pax-size", Warning, Fail,
        "pax header and member header give different sizes",
        "a reader that uses the wrong one takes payload for headers, which is a way to hide one archive in another",
        "create the archive again with another program, unless the writer is known to do this for members over 8 GiB";
    TAR_EXTENSION_REPEATED = "tar/extension-repeated", Error, Fail,
        "contradicting extension headers before one member",
        "readers disagree about which one counts",
        "create the archive again with another program";
    TAR_EXTENSION_ORPHAN = "tar/extension-orphan", Error, Fail,
        "extension header without a member after it",
        "the member is missing: the archive was truncated and closed again, or made by hand",
        "get another copy, or run the backup again";
    TAR_NUMBER = "tar/number", Error, Fail,
        "invalid number in a header",
        "readers take it for zero or another number, or stop",
        "get another copy, or run the backup again";
    TAR_SIZE_OVERFLOW = "tar/size-overflow", Error, Fail,
        "member is too large for the size field of its header",
        "the field holds sizes below 8 GiB; readers take the rest of the content for headers, and lose all members after it",
        "write the archive in the pax format, as `tar --format=posix` does, or in GNU's; the same backup without such an option repeats the fault";
    TAR_NUMBER_FORM = "tar/number-form", Info, Fail,
        "unusual number format in a header",
        "old writers pad with spaces or NULs, and readers accept it",
        "no action needed";
    TAR_SIGNED_CHECKSUM = "tar/signed-checksum", Info, Fail,
        "header checksum was computed with signed bytes",
        "old HP-UX and Sun programs did this, and readers accept both",
        "no action needed";
    TAR_UNKNOWN_TYPE = "tar/unknown-type", Error, Fail,
        "unknown typeflag",
        "GNU tar, bsdtar and Python extract it as a regular file, other readers drop the member or stop",
        "find out which program wrote the archive";
    TAR_UNSUPPORTED_TYPE = "tar/unsupported-type", Error, Inconclusive,
        "member continues a file from another volume",
        "this is one part of a multi-volume archive and cannot be restored alone",
        "read all volumes together: `veritar list FIRST NEXT…`";
    TAR_LINK_WITH_SIZE = "tar/link-with-size", Error, Fail,
        "link, device or pipe with a size",
        "readers disagree on whether payload follows, and so on where the next member begins",
        "create the archive again with another program";
    TAR_DIRECTORY_WITH_SIZE = "tar/directory-with-size", Warning, Fail,
        "directory with a size",
        "old writers store the size of the directory file there; readers disagree on whether payload follows",
        "no action needed if the listing looks right; otherwise create the archive again";
    TAR_SLASH_FILE = "tar/slash-file", Warning, Fail,
        "regular file with a trailing slash in its name",
        "before POSIX this meant a directory, so readers disagree",
        "create the archive again with another program";
    TAR_NUL_IN_NAME = "tar/nul-in-name", Error, Fail,
        "NUL byte in a name",
        "some readers cut the name there, others keep it: the same member gets two names",
        "create the archive again with another program";
    TAR_NO_NAME = "tar/no-name", Error, Fail,
        "member without a name",
        "readers skip it, stop, or invent a name",
        "create the archive again with another program";
    TAR_PREFIX = "tar/prefix", Warning, Fail,
        "ustar prefix field is set without the ustar magic",
        "some readers use the prefix field and others ignore it: the same member gets two names",
        "create the archive again with another program";
    TAR_LONG_PATH = "tar/long-path", Error, Fail,
        "path is too long for most systems",
        "the member cannot be restored under its path",
        "extract this member alone under another name";
    TAR_SPARSE = "tar/sparse", Info, Fail,
        "sparse member",
        "its holes are not stored; size and digests are those of the whole file with zeros in the holes",
        "no action needed; extract it with a program that supports sparse files (GNU tar, bsdtar)";
    TAR_SPARSE_MAP = "tar/sparse-map", Error, Fail,
        "invalid map of a sparse member",
        "the map says where the stored bytes belong; with a wrong one, readers stop or restore the bytes to wrong offsets",
        "get another copy, or run the backup again without --sparse";
    TAR_TWO_READINGS = "tar/two-readings", Error, Fail,
        "readers restore different members or content",
        "what was verified may not be what is restored; this is also a way to hide members from one program and show them to another",
        "find out which program wrote the archive; create it again with another one, and do not restore this one";
    TAR_CHARSET = "tar/charset", Warning, Fail,
        "name in a pax header is not UTF-8",
        "the standard requires UTF-8; some readers refuse the member, others restore it under another name",
        "check the member's name after the restore";
    TAR_LABEL = "tar/volume-label", Info, Fail,
        "archive has a volume label",
        "`tar --label` writes it; it is not a file",
        "no action needed";
    TAR_VENDOR_TYPE = "tar/vendor-type", Info, Fail,
        "vendor-specific typeflag",
        "other readers skip the member or extract its payload as a file, and lose its meaning",
        "restore on the vendor's system if the details matter";
    TAR_INCREMENTAL = "tar/incremental", Warning, Fail,
        "archive is part of an incremental backup",
        "files that did not change are in an earlier archive: alone, this one restores only a part",
        "verify and keep all archives back to the last full backup";
    TAR_ACCESS_TIMES = "tar/access-times", Info, Fail,
        "members have an access time instead of a path prefix",
        "GNU tar writes incremental backups like this; Python takes the time for a folder, and BusyBox stops at the first directory",
        "extract the archive with GNU tar or bsdtar";
    TAR_RECOVERED = "tar/recovered", Warning, Fail,
        "members were recovered after damage",
        "their headers are intact, but it is unknown whether all members were found",
        "extract what you need, and do not count this archive as a backup";
    TAR_PARTIAL = "tar/partial", Error, Fail,
        "member before the damage may be incomplete",
        "no header follows its content, so bytes were lost or added before that point",
        "compare its digest with another copy of the file";
    SALVAGE_UNPROVED = "salvage/unproved", Error, Inconclusive,
        "archive was salvaged from a damaged one",
        "`veritar repair` wrote it from what came back; its new checksums are right, but members may be wrong or missing",
        "open the files that the list beside it (.members.txt) does not call proved, or compare them with an older backup; then accept it with `--severity salvage/unproved=warning`";
    TAR_NO_MEMBERS = "tar/no-members", Error, Fail,
        "archive is empty",
        "an end-of-archive marker alone is a valid tar, but restores nothing",
        "run the backup again and check its error output";
    TAR_NO_FILES = "tar/no-files", Warning, Fail,
        "archive holds nothing to restore",
        "so does the backup of a disk that is not mounted, of a wrong path, or of a volume whose name has a typing error",
        "check what was backed up, and run the backup again";

    // --- cpio ---
    CPIO_TRUNCATED = "cpio/truncated", Error, Fail,
        "cpio archive is truncated",
        "it ends before the member TRAILER!!!, so all members after this point are missing",
        "copy the file again from its source; if it is one of several volumes, name all of them: `veritar list FIRST NEXT…`";
    CPIO_HEADER = "cpio/header", Error, Fail,
        "invalid cpio header",
        "the header was changed, or bytes before it were added or removed; the start of the next member is unknown",
        "get another copy. If this is the only copy: `veritar repair ARCHIVE --to FILE`";
    CPIO_CHECKSUM = "cpio/checksum", Error, Fail,
        "checksum mismatch in a cpio member",
        "the content was changed after its header was written",
        "get another copy; the other members are not affected";
    CPIO_PARTIAL = "cpio/partial", Error, Fail,
        "cpio member may be incomplete",
        "the damage next to it may have changed or removed its content",
        "compare its digest with another copy of the file";
    CPIO_RECOVERED = "cpio/recovered", Warning, Fail,
        "cpio members were recovered after damage",
        "their headers are valid, but it is unknown whether all members were found",
        "extract what you need, and do not count this archive as a backup";
    CPIO_VARIANT = "cpio/variant", Info, Fail,
        "variant of cpio",
        "no variant has checksums of its headers, and only crc has a weak one of the content: most changed bytes go unnoticed",
        "keep a digest of the archive, or compress it with a checksum";
    CPIO_FURTHER_ARCHIVE = "cpio/further-archive", Info, Fail,
        "another cpio archive follows",
        "Linux extracts all archives of an initramfs, and veritar reads all; cpio programs stop after the first",
        "no action needed for an initramfs; otherwise split the file at the given offset to extract each part";
    CPIO_ZEROS = "cpio/zeros", Warning, Fail,
        "long run of zeros between or after cpio archives",
        "readers skip zeros as padding, but these do not fill a record, so a crash or a full disk may have left them in place of an archive",
        "compare the file with another copy, or check that the members are complete";
    CPIO_TRAILING = "cpio/trailing-data", Warning, Inconclusive,
        "trailing data after a cpio archive",
        "old programs fill the last record with leftovers; from 32 KiB on it is an error, because it may be an archive that was not checked",
        "find out what it is: `veritar cat ARCHIVE | tail -c +$((OFFSET + 1)) | file -`";

    // --- volumes ---
    VOLUME_SEQUENCE = "volume/sequence", Error, Fail,
        "volume is missing or in the wrong order",
        "the header of a volume does not continue what came before it, so the members from there on were not read",
        "name all volumes in their order; if one is lost, list those after it on their own";
    VOLUME_STALE_HEADER = "volume/stale-header", Warning, Fail,
        "header of a volume names an earlier place in the archive",
        "GNU tar sometimes writes this, mostly in the pax format, and then refuses the volume itself; by its number, it is the next one",
        "extract with `veritar cat FIRST --volumes NEXT… | tar --extract`";
    VOLUME_DOUBTFUL = "volume/doubtful", Warning, Fail,
        "files may not be consecutive parts of one archive",
        "parts by `split` have no headers, and in an archive without checksums a wrong order can go unnoticed",
        "name all parts of one archive in their order";

    // --- members ---
    ENTRY_UNSAFE_PATH = "entry/unsafe-path", Error, Fail,
        "path leads out of the extraction directory",
        "absolute paths and `..` let an archive overwrite files anywhere",
        "do not extract it as root; create the archive again with relative paths";
    ENTRY_DUPLICATE = "entry/duplicate", Warning, Fail,
        "duplicate member",
        "extraction keeps the last one, but programs that stop at the first match read the first",
        "find out which one is wanted, or run the backup again";
    ENTRY_WRITTEN_OUTSIDE = "entry/written-outside", Error, Fail,
        "member is written through a link to a path outside the extraction directory",
        "its own path looks harmless, but a program that follows links overwrites a file elsewhere, or changes its mode and owner",
        "do not extract it with a program that follows links, least of all as root; find out who created the link, and run the backup again";
    ENTRY_THROUGH_LINK = "entry/through-link", Warning, Fail,
        "member is written through a symbolic link",
        "some programs follow the link, others replace it with a directory or refuse: the result depends on the program",
        "compare the resulting path with where the file belongs; after a restore, check whether the link still exists";
    ENTRY_LINK_OUTSIDE = "entry/link-outside", Warning, Fail,
        "symbolic link points out of the extraction directory",
        "its target is not in the archive, and a second archive extracted into the same directory could be written through it",
        "no action needed if you restore to the original location; otherwise extract into an empty directory, and no other archive after it";
    ENTRY_LINK_LOOP = "entry/link-loop", Warning, Fail,
        "symbolic links form a loop or a chain that is too long",
        "nothing can be opened or written through them, and programs that check paths may give up and take them for safe",
        "find out how the links were created; it is an error if a member is written through them, because its destination is unknown";
    ENTRY_HARDLINK = "entry/hardlink-target", Error, Fail,
        "hard link to a missing file",
        "a hard link has no content of its own: without its target, this member cannot be restored",
        "run the backup again with the whole tree in one archive; find out why the target was left out";
    ENTRY_KIND_CHANGED = "entry/kind-changed", Error, Fail,
        "two members of different types have the same path",
        "a file and a directory cannot both exist there: programs stop, or drop one of them with its content",
        "find out which one is wanted, or run the backup again";
    ENTRY_COLLISION = "entry/collision", Warning, Fail,
        "paths differ only in case, Unicode form, or trailing dots and spaces",
        "macOS and Windows treat them as the same: the later member overwrites the earlier one, or is written through it if that is a link",
        "restore on a system that distinguishes them, such as Linux, and count the files afterwards";
    ENTRY_RESERVED_NAME = "entry/reserved-name", Info, Fail,
        "name is reserved on Windows",
        "`con`, `aux`, `nul` and similar names cannot be created there, and a trailing dot or space is dropped",
        "no action needed, unless it is restored on Windows";
    ENTRY_SPECIAL = "entry/special-file", Warning, Fail,
        "archive contains device files",
        "a restore as root creates them: a user who can open a block device can read and write its disk",
        "no action needed for the backup of a whole system; otherwise find out where they come from. Pipes and whiteouts (devices 0/0 of overlay file systems) are informational";
    ENTRY_SET_ID = "entry/set-id", Warning, Fail,
        "setuid or setgid files",
        "a restore as root creates programs that run with their owner's rights for every user",
        "no action needed for the backup of a whole system; otherwise remove these bits, or extract without permissions";
    ENTRY_OPEN = "entry/world-writable", Warning, Fail,
        "world-writable files or directories",
        "after the restore, every user can change them; directories with the sticky bit are not reported",
        "restrict the modes after the restore, and find out who changed them";
    ENTRY_ODD_NAME = "entry/odd-name", Warning, Fail,
        "misleading name",
        "with control characters, line feeds, escape sequences or bidirectional marks, a terminal can show a different name, and a script can read one name as two",
        "look at the names with a program that escapes them, such as veritar. Names that start with `-` or `~` are informational: prefix them with ./ in commands";
    ENTRY_TIME = "entry/time", Warning, Fail,
        "modification time in the future",
        "the clock of the machine was wrong, or is now; programs that copy only newer files never replace these",
        "compare the clocks. Times before 1970 are informational: some file systems cannot store them";

    // --- rules ---
    RULES_NONE = "rules/none-fit", Error, Inconclusive,
        "no rule set recognises this archive",
        "nothing says what the archive must contain, so its completeness was not checked",
        "choose a rule set with --rules ID (see `veritar rules list`), write one with `veritar rules init`, or pass intact archives of unknown products with `--allow-unknown`";
    CONTENT_NO_BACKUP = "content/no-backup", Error, Fail,
        "member is named like a backup but does not contain one",
        "a command that fails often leaves an empty file, zeros or its error message under the name of the backup",
        "check the exit status and the error output of the command that wrote the member, and run the backup again";
    CONTENT_NOT_CHECKED = "content/not-checked", Info, Inconclusive,
        "content of a member could not be checked",
        "the member may be a backup, but it is encrypted with another secret, or veritar does not read its format",
        "give the passphrase or key, or extract the member and test it with the program for its format";
    RULES_CONTENT = "rules/content", Info, Fail,
        "content is complete, although no rule set describes it",
        "databases and dumps are judged by their first bytes in any archive; whether others are missing, nothing says",
        "no action needed; `--rules ID` or rules of your own say what must be there";
    RULES_SEVERAL = "rules/several-fit", Info, Fail,
        "several rule sets match; the most specific was used",
        "the verdict depends on this choice",
        "choose the rule set with --rules ID to be sure";
    RULES_OTHER_PRODUCT = "rules/other-product", Info, Inconclusive,
        "the rules of a second product find errors in the same members",
        "every product that is recognised must pass its own rules, so that an added member cannot select less strict ones",
        "see the errors of that rule set; if the archive is a backup of one product only, name its rule set with --rules ID";
    RULES_OTHER_ROOT = "rules/other-folder", Warning, Fail,
        "another folder in the archive is no good backup",
        "the verdict is about the folder that the product uses; this one beside or below it could not replace it",
        "restore only the folder in use; if you need the other one, pack and verify it alone";
    RULES_IDLE = "rules/nothing-applied", Error, Inconclusive,
        "no rule of the rule set matched anything",
        "a rule set whose rules are all optional checked nothing",
        "check that the rule set is meant for this kind of archive; `veritar rules show ID` prints it";
    RULES_NOT_JUDGED = "rules/not-judged", Warning, Fail,
        "completeness was not checked",
        "the archive could not be read to its end, so a list of missing members would only repeat that it is truncated",
        "get an undamaged copy, then verify again";
    RULE_MISSING = "rule/missing", Error, Fail,
        "required member is missing",
        "the restore needs it",
        "run the backup again; the rule says what the member is for";
    RULES_MISPLACED = "rules/misplaced", Error, Fail,
        "the backup is in a folder of the archive",
        "the product looks for it at the top of the archive, and does not recognise it",
        "pack the content of the folder, without the folder itself: `tar -C FOLDER -cf FILE .`";
    RULE_TOO_MANY = "rule/too-many", Error, Fail,
        "more members than the rule allows",
        "the archive contains something unexpected, or two backups",
        "list the archive and compare it with a good one";
    RULE_FORBIDDEN = "rule/forbidden", Error, Fail,
        "forbidden member is present",
        "the backup was taken from the wrong place or in the wrong state",
        "see the rule for what this member means";
    RULE_KIND = "rule/kind", Error, Fail,
        "member has the wrong type",
        "a link or directory instead of a file restores nothing",
        "list the member, and run the backup again";
    RULE_SIZE = "rule/size", Error, Fail,
        "member size is outside the allowed range",
        "an empty or truncated file instead of a needed one restores nothing",
        "list the member, and run the backup again";
    RULE_MODE = "rule/mode", Warning, Fail,
        "member permissions are too open",
        "after the restore, more users than intended can read the file, for example a private key",
        "restrict the mode after the restore, and find out who changed it";
    RULE_ENTRIES = "rule/entries", Error, Fail,
        "too few members",
        "the backup ended early: a crash between two members leaves a valid but short archive",
        "run the backup again and check its log";
    RULE_NOT_ENCRYPTED = "rule/not-encrypted", Warning, Fail,
        "archive is not encrypted",
        "backups often contain private keys, password hashes or personal data: anyone who can read the file has them",
        "encrypt it, and treat its secrets as disclosed if others could read it";
    RULE_UNMATCHED = "rule/unmatched", Info, Fail,
        "optional rule matched nothing",
        "nothing failed, but this rule checked nothing either",
        "no action needed if the archive is not expected to contain it";
    RULE_CAPTURE_CONFLICT = "rule/capture-conflict", Error, Fail,
        "members disagree about a value that must be unique",
        "two versions or two cluster IDs in one archive: two backups were mixed, or one was changed by hand",
        "list the members named in the message, find out where each comes from, and run the backup again";
    // --- content of members ---
    PROBE_HARD_LINK = "probe/hard-link", Error, Inconclusive,
        "content of a hard link was not checked under this name",
        "its content is that of the member it links to, which was checked only under that member's rules",
        "create the backup with `tar --hard-dereference`, which stores the content under each name; if the links are expected, use --severity probe/hard-link=warning";
    PROBE_TOO_LARGE = "probe/too-large", Error, Inconclusive,
        "member is too large to check its content",
        "its content was not checked",
        "raise --limit probe-bytes if you trust the archive";
    RAFT_LOG_DAMAGED = "raft/log-damaged", Error, Fail,
        "Raft log file is damaged",
        "the engine reads the log when it starts, and refuses to start or drops everything after the damage",
        "run the backup again with the engine stopped; if this is the only one, another manager's backup has the same log";
    RAFT_LOG_CUT = "raft/log-cut", Error, Fail,
        "Raft log file is truncated",
        "the changes after that point are missing, and their number is unknown",
        "run the backup again with the engine stopped, and check whether the disk was full";
    RAFT_LOG_TORN = "raft/log-torn", Warning, Fail,
        "last record of the Raft log is incomplete",
        "the machine stopped or the copy was made during a write; the engine drops this record when it starts",
        "stop the engine before the backup; this one can be restored without the last change";
    RAFT_LOG_SHORT = "raft/log-short", Warning, Fail,
        "last Raft log file has no preallocated space",
        "the engine preallocates the file, and cuts it only to repair an incomplete record after a crash; then it leaves a copy named `.wal.broken`. Without that copy, the file may also have been truncated right after a record, and the last changes are missing",
        "compare its size with the file on the manager; if the manager is gone, search its log for `repaired`. If the engine repaired it, no action is needed";
    RAFT_LOG_MISSING = "raft/log-missing", Error, Fail,
        "Raft log file is missing",
        "the engine reads the files in the order of their numbers and refuses a gap, also between the snapshot and the first file; without the last file it starts, but the latest changes are lost",
        "look for the file where the backup was taken from, and run the backup again";
    RAFT_LOG_MIXED = "raft/log-mixed", Error, Fail,
        "Raft log files do not belong together",
        "each file continues the checksum of the previous one; here it does not, so a file was truncated, replaced, or comes from another node or time, and the engine refuses to start",
        "run the backup again with the engine stopped; never mix the files of two managers or two days";
    RAFT_STRAY_BYTES = "raft/stray-bytes", Warning, Fail,
        "unexpected data in the unused part of a Raft log file",
        "the engine writes only zeros there and ignores other data; no missing entry was found in it, but another program wrote to the file",
        "find out what changed the file: a copy of a running engine, the disk, or an editor; run the backup again";
    RAFT_ENTRIES_MISSING = "raft/entries-missing", Error, Fail,
        "committed Raft log entries are missing",
        "the log records a higher commit index than it contains: its end is missing, and the engine refuses to start",
        "run the backup again with the engine stopped";
    RAFT_WRONG_NAME = "raft/wrong-name", Error, Fail,
        "Raft file has the wrong name",
        "the engine finds the newest snapshot and the order of the log by file names alone, so it reads the wrong file or none",
        "restore the name given in the message, and find out who renamed the file";
    RAFT_SNAPSHOT_DAMAGED = "raft/snapshot-damaged", Warning, Fail,
        "Raft snapshot is damaged",
        "the engine sets it aside and starts from the snapshot before it, or from the start of the log. If the log does not reach back that far, another finding says so, and nothing can be restored",
        "check the disk that the backup was taken from, and run the backup again";
    RAFT_SNAPSHOT_BROKEN = "raft/snapshot-broken", Warning, Fail,
        "engine has set a damaged snapshot aside",
        "the engine could not read this snapshot at an earlier start and used an older one, so the disk or memory of that machine may be failing",
        "check the machine's hardware, and that the newest snapshot and log are intact";
    RAFT_SNAPSHOT_MISSING = "raft/snapshot-missing", Error, Fail,
        "Raft snapshot is missing",
        "the log continues from a snapshot; earlier entries were deleted, so the cluster's state cannot be rebuilt without it",
        "look for the directory `snap-v3-encrypted` where the backup was taken from, and run the backup again";
    RAFT_SNAPSHOT_UNKNOWN = "raft/snapshot-unknown", Error, Fail,
        "Raft log does not continue from the newest snapshot",
        "the engine records every snapshot in the log first; here it did not, so snapshot and log come from different times or nodes, and the engine refuses to start",
        "run the backup again with the engine stopped: files copied from a running engine do not match";
    RAFT_NOT_AUTHENTIC = "raft/not-authentic", Error, Fail,
        "Raft data cannot be decrypted with the node's key",
        "the key file and the log come from different nodes or times, or the encrypted data was changed: the engine refuses to start",
        "run the backup again with the engine stopped; do not restore this one";
    SWARM_KEY_DAMAGED = "swarm/key-damaged", Error, Fail,
        "Swarm node key file is damaged",
        "it contains the node's identity and the key to the Raft log; without it, nothing in the backup can be decrypted",
        "run the backup again; the key exists nowhere else";
    SWARM_RAFT_KEY_MISSING = "swarm/raft-key-missing", Error, Fail,
        "Swarm node key file has no Raft key",
        "managers keep this key in a header of `swarm-node.key`; the file comes from a worker, or a program rewrote it without the header",
        "run the backup again on a manager, and copy the file unchanged";
    SWARM_KEY_IN_CLEAR = "swarm/key-in-clear", Info, Fail,
        "Raft key is not encrypted",
        "autolock is off, so anyone with the backup has every secret of the Swarm: passwords, certificates, the root CA's keys",
        "encrypt the backup; autolock (`docker swarm update --autolock=true`) protects the secrets, too, but a restore then needs the unlock key and `veritar unlock-swarm`";
    SWARM_AUTOLOCKED = "swarm/autolocked", Warning, Fail,
        "Swarm is autolocked, so Docker's own restore fails unless it has one manager",
        "`docker swarm init --force-new-cluster` refuses a locked key file, and `docker swarm unlock` waits for the other managers, if there are any (moby issue 36852)",
        "keep the unlock key; after unpacking, run `veritar unlock-swarm` before docker starts, as in `docs/restore.md`";
    SWARM_UNLOCK_KEY_NEEDED = "swarm/unlock-key-needed", Error, Inconclusive,
        "Swarm is locked; no unlock key given",
        "the backup cannot be restored without the unlock key, which no backup contains, and its encrypted data was not checked",
        "pass it with `--unlock-key-file`; `docker swarm unlock-key` prints it on a running manager";
    SWARM_UNLOCK_KEY_WRONG = "swarm/unlock-key-wrong", Error, Inconclusive,
        "wrong unlock key",
        "the key was rotated before or after this backup; a restore needs the one that was valid then",
        "find the key that was valid on the day of the backup: `docker swarm unlock-key --rotate` replaces the old one";
    SWARM_CIPHER_UNKNOWN = "swarm/cipher-unknown", Error, Inconclusive,
        "unknown cipher for the Swarm's keys or log",
        "neither the key nor the encrypted data could be checked; a newer engine may have written them",
        "check for a newer version of veritar";
    SWARM_STATE_DAMAGED = "swarm/state-damaged", Error, Fail,
        "Swarm state file is damaged",
        "the engine reads its address and the other managers from it when it starts",
        "run the backup again with the engine stopped; the file is short and can be recreated by hand from another node's file";
    SWARM_JOIN_IN_PROGRESS = "swarm/join-in-progress", Warning, Fail,
        "node was joining a Swarm during the backup",
        "it was not a full member yet, so its copy of the cluster state may be incomplete",
        "run the backup on a manager that joined earlier";
    TEXT_NOT_TEXT = "text/not-text", Error, Fail,
        "text file contains binary data",
        "a disk block, a piece of another file or a wrong encoding replaced the settings: programs cannot read them",
        "check the bytes around the offset; take the file from another backup, or save it as UTF-8 at its source";
    TEXT_EMPTY = "text/empty", Error, Fail,
        "text file is empty",
        "the file was created but never written, or its content was lost; the restore replaces the settings with an empty file",
        "check the file on its machine, and run the backup again";
    JSON_MALFORMED = "json/malformed", Error, Fail,
        "invalid JSON or YAML",
        "the file was truncated, overwritten or replaced: the restore cannot read it",
        "look at the member with `veritar cat`, and run the backup again";
    JSON_BEYOND = "json/beyond-reader", Error, Inconclusive,
        "JSON exceeds what veritar reads",
        "more than 127 levels, a number too large for a float, or half a surrogate pair: valid by the grammar, but programs handle it differently, and its content was not checked",
        "check the place named in the message with the program that wrote it";
    JSON_DUPLICATE_KEY = "json/duplicate-key", Warning, Fail,
        "duplicate key in a JSON object",
        "some programs use the first value and some the last, so the restored value depends on the program",
        "compare with the original; if it has no duplicate, the backup was changed";
    JSON_MEMBER_MISSING = "json/member-missing", Error, Fail,
        "JSON document lacks a required value",
        "it is valid JSON, but not the expected document, or something that a restore brings back has lost its name",
        "look at the member with `veritar cat`, compare it with the original, and run the backup again";
    JSON_EMPTY = "json/empty", Error, Fail,
        "JSON document has no content",
        "it is null, an empty object or not an object: the row or file was emptied, or never written",
        "look at the member with `veritar cat`, compare it with the original, and run the backup again";
    JSON_UNFIT = "json/unfit-value", Warning, Fail,
        "JSON value has an unexpected type",
        "references and facts that depend on it were not checked",
        "look at the member; if it is correct, the rule points to the wrong value";
    INSPECT_MALFORMED = "inspect/malformed", Error, Fail,
        "invalid `docker inspect` output",
        "the file was truncated or overwritten, or the inspection failed during the backup; the restore reads the container's configuration from it",
        "look at the member with `veritar cat`, and run the backup again";
    INSPECT_WRONG_CONTAINER = "inspect/wrong-container", Error, Fail,
        "`docker inspect` output describes another container",
        "files were mixed up or renamed: a restore would configure a container like another one",
        "compare these files with each other, and run the backup again";
    DIGEST_MISMATCH = "digest/mismatch", Error, Fail,
        "file does not match the SHA-256 in its name",
        "its content was changed or truncated after it was named; programs that compare the two refuse it, and others use damaged data",
        "compare with the original, and run the backup again";
    REGISTRY_BLOB_DIGEST = "registry/blob-digest", Error, Fail,
        "blob does not match its SHA-256",
        "its content was changed or truncated in the registry's storage or on the way into the archive: images that use it cannot be pulled",
        "check the blob in the registry's storage; if it is damaged there too, push an image that contains it again from a machine that still has it";
    REGISTRY_BLOB_MISPLACED = "registry/blob-misplaced", Error, Fail,
        "blob is in the wrong place",
        "the registry finds blobs by path alone, so it does not find this one",
        "compare the path with the registry's storage; the files were moved or renamed on the way into the archive";
    REGISTRY_BLOB_EMPTY = "registry/blob-empty", Warning, Fail,
        "blob is empty",
        "no layer or manifest is empty: the disk was full, or the copy failed",
        "compare with the registry's storage, and run the backup again";
    REGISTRY_LINK_MALFORMED = "registry/link-malformed", Error, Fail,
        "invalid registry link file",
        "a link file contains `sha256:` and 64 lower-case digits and nothing else; the tag, manifest or layer behind this one cannot be pulled. A crash or a full disk leaves empty links",
        "compare with the registry's storage; if it is the same there, push the image again";
    REGISTRY_LINK_ELSEWHERE = "registry/link-elsewhere", Error, Fail,
        "registry link points to another digest than its path",
        "clients that ask for one digest get another and refuse it: links were mixed up or edited",
        "compare with the registry's storage; if it is the same there, push the image again";
    REGISTRY_MANIFEST_MALFORMED = "registry/manifest-malformed", Warning, Fail,
        "incomplete manifest",
        "a blob looks like a manifest but lacks required fields: its image cannot be pulled, and the missing references were not checked",
        "look at the blob with `veritar cat`; if its digest matches, it was pushed like this";
    BBOLT_META = "bbolt/meta", Error, Fail,
        "bbolt database has no valid meta page",
        "without one of its two meta pages the file cannot be opened; or it is not a bbolt database",
        "check the first bytes of the file; use another backup, because the other pages cannot be interpreted without a meta page";
    BBOLT_META_COPY = "bbolt/meta-copy", Warning, Fail,
        "one of two bbolt meta pages is damaged",
        "bbolt uses the other one; if the damaged one was newer, the last transaction is lost",
        "run the backup again if the source still exists; find out whether the file was copied while a program wrote to it";
    BBOLT_TREE = "bbolt/tree", Error, Fail,
        "bbolt database has damaged pages",
        "keys in such a page are not found, or a program that opens the file stops; a flipped bit or a copy made during writes causes this",
        "use another backup; on a copy of this one, `bbolt check` and `bbolt surgery` may save the rest";
    BBOLT_FREELIST = "bbolt/freelist", Error, Fail,
        "bbolt freelist is damaged",
        "a program that writes to the file stops there, or overwrites pages in use",
        "use another backup; on a copy, `bbolt surgery freelist abandon` drops the list, and bbolt rebuilds it from the tree";
    BBOLT_LOST = "bbolt/lost-pages", Warning, Fail,
        "bbolt database has unreachable pages",
        "everything reachable is intact, but bbolt never leaves such pages: a reference to them may be lost",
        "compare the number of keys with the source; `bbolt compact` writes a copy without these pages";
    BBOLT_TRUNCATED = "bbolt/truncated", Error, Fail,
        "bbolt database is truncated",
        "the missing pages contain keys or references: a program that reads them stops with an error or is killed by SIGBUS",
        "use another backup; check for a full disk or an interrupted transfer";
    ETCD_DIGEST = "etcd/digest", Error, Fail,
        "etcd snapshot digest mismatch",
        "some byte differs from what etcd wrote, and `etcdctl snapshot restore` refuses the file",
        "take another snapshot. `--skip-hash-check` restores damaged data without a warning: use it only if nothing else is left";
    ETCD_NO_DIGEST = "etcd/no-digest", Error, Fail,
        "etcd snapshot has no digest",
        "a restore refuses it. `etcdctl snapshot save` always writes a digest: this file was truncated by 32 bytes, or copied from a data directory (member/snap/db), perhaps while etcd wrote to it",
        "take a snapshot with `etcdctl snapshot save`; if there is no other backup, `etcdctl snapshot restore --skip-hash-check` restores this file";
    ETCD_NO_KEYS = "etcd/no-keys", Error, Fail,
        "bbolt database is not an etcd snapshot",
        "etcd creates the bucket `key` at its first start: this is the database of another program",
        "find out what was stored under the snapshot's name";
    ETCD_REVISIONS = "etcd/missing-revisions", Error, Fail,
        "etcd snapshot lacks revisions",
        "etcd numbers all changes, and a compaction removes only those that were replaced or deleted. Here, others are missing: a restore succeeds, but returns fewer or older keys. The latest changes, and keys that were not changed since the last compaction, may be missing without this finding, because nothing else in the snapshot refers to them",
        "use another backup, or take another snapshot if the source still has the keys. A store that was migrated from etcd 2 also has gaps until its first compaction";
    ETCD_FEW_KEYS = "etcd/few-keys", Error, Fail,
        "etcd snapshot has too few keys",
        "the snapshot is intact but nearly empty: it was taken from a new or emptied etcd, and restoring it loses the data",
        "use an older backup; check which etcd the backup reads, and whether that etcd lost its data directory";
    ETCD_ALARM = "etcd/alarm", Error, Fail,
        "etcd alarm is active",
        "etcd stores its alarms in the snapshot, and refuses writes after a restore, too. NOSPACE is a warning: the database was full, but its data is complete. CORRUPT means that the members had different data, and this may be the wrong one",
        "for NOSPACE, compact and defragment the source, run `etcdctl alarm disarm`, and take another snapshot; a restored etcd needs the same. For CORRUPT, use an earlier backup";
    ETCD_INCONSISTENT = "etcd/inconsistent", Error, Fail,
        "etcd snapshot is inconsistent",
        "etcd never writes such a database: it was damaged or changed, perhaps before its digest was computed. After a restore, etcd does not start or has lost data",
        "use another backup, or take another snapshot; check the disk of the source for errors";
    CHECKSUM_MISMATCH = "checksum/mismatch", Error, Fail,
        "file does not match its checksum",
        "the archive carries checksums of its own files, and this file has changed since they were written: a restore brings back wrong data, or refuses to start",
        "get an undamaged copy of the archive; if there is none, run the backup again and check the disks";
    CHECKSUM_MISSING = "checksum/missing", Error, Fail,
        "listed file is missing from the archive",
        "the archive says itself that it should contain this file",
        "check that all parts of the backup were packed, then run the backup again";
    CHECKSUM_UNLISTED = "checksum/unlisted", Error, Fail,
        "file is missing from the list of checksums",
        "the list should name every file: this one was added later, or belongs to another backup, and nothing proves that it is intact",
        "compare with another backup; pack nothing else into the folder of the backup";
    CHECKSUM_LIST = "checksum/damaged-list", Error, Fail,
        "list of checksums is damaged",
        "files whose checksum cannot be read are not verified",
        "get an undamaged copy of the archive, or write the list again if its files are known to be good";
    CHECKSUM_NOT_COMPARED = "checksum/not-compared", Error, Inconclusive,
        "listed files were not compared with their checksums",
        "damage to them may go unnoticed",
        "do what the message says; names that lead out of the archive cannot be compared";
    POSTGRES_WAL_MISSING = "postgres/wal-missing", Error, Fail,
        "WAL that the backup needs is missing",
        "PostgreSQL does not start from a data directory without the WAL that its control file or backup label names",
        "pack the folder pg_wal, too, also if it is a link to another disk; run pg_basebackup with `-X stream` or `-X fetch`, and pack all files that it writes. If the WAL is archived, a restore needs `restore_command` and the file recovery.signal; accept such backups with `--severity postgres/wal-missing=warning`";
    POSTGRES_WAL = "postgres/wal-damaged", Error, Fail,
        "WAL is damaged",
        "PostgreSQL stops replaying it there, and does not start from the backup",
        "take the segment from the WAL archive or an undamaged copy; otherwise run the backup again";
    POSTGRES_CONTROL = "postgres/control-file", Error, Fail,
        "control file or backup label is damaged",
        "PostgreSQL does not start without it",
        "get an undamaged copy, or run the backup again";
    POSTGRES_INCREMENTAL = "postgres/incremental-backup", Error, Fail,
        "incremental backup without the one before it",
        "it has only the pages that changed since then, and PostgreSQL refuses to start from it",
        "restore it with pg_combinebackup, together with the full backup and all incremental ones between them; verify a full backup, or what pg_combinebackup writes";
    POSTGRES_FOLDER = "postgres/missing-folder", Error, Fail,
        "PostgreSQL data directory is incomplete",
        "PostgreSQL does not start, or cannot open all databases and tables",
        "pack the whole data directory, and the folders that the links in `pg_tblspc` lead to; or use pg_basebackup, which saves them all";
    POSTGRES_MODE = "postgres/folder-mode", Warning, Fail,
        "other users may open the PostgreSQL data directory",
        "the server refuses to start from it; a program that copied the folder did not keep its mode",
        "after a restore, run `chmod 0700` on the folder; images of PostgreSQL do that themselves";
    POSTGRES_UNDECIDED = "postgres/undecided", Error, Inconclusive,
        "PostgreSQL backup may be incomplete",
        "only a manifest, or a server that is started from it, tells whether everything is there",
        "verify it together with the other archives of the same backup, or start PostgreSQL from a copy; next time, use pg_basebackup";
    POSTGRES_PAGE = "postgres/damaged-page", Error, Fail,
        "pages of a table do not match their checksums",
        "PostgreSQL refuses to read them: queries of the table fail, and so does a dump of it",
        "use another backup. If there is none, check the disk of the server with pg_checksums, and dump what can be read";
    POSTGRES_TOC = "postgres/damaged-toc", Error, Fail,
        "table of contents of a dump is damaged",
        "pg_restore cannot read the dump without it",
        "get an undamaged copy, or run pg_dump again";
    POSTGRES_ROWS = "postgres/truncated-rows", Error, Fail,
        "rows of a table are truncated",
        "pg_restore reports no error: it restores the rows that are there, or none",
        "get an undamaged copy, or run pg_dump again";
    POSTGRES_BLOCK = "postgres/damaged-dump", Error, Fail,
        "dump is truncated or damaged",
        "pg_restore restores what comes before the damage, and then stops with an error",
        "get an undamaged copy, or run pg_dump again and check its exit status";
    POSTGRES_ORDER = "postgres/repacked-dump", Warning, Fail,
        "dump was packed again, and pg_restore cannot read it",
        "pg_restore reads a dump from its start to its end, and needs the names and the order that pg_dump wrote",
        "to restore it, extract it into an empty folder, and give pg_restore the folder; next time, keep the file that pg_dump wrote";
    DUMP_NO_TABLE = "dump/no-table", Warning, Fail,
        "database dump has no table",
        "the database was empty: the job ran too early, or against another server or database. Options such as `--section` leave tables out, too",
        "check the server and the name of the database in the backup command. If the database is meant to be empty, use `--severity dump/no-table=info`";
    DUMP_NO_ROWS = "dump/no-rows", Warning, Fail,
        "database dump has tables, and no rows",
        "an application made its tables in an empty database, or an option such as `--schema-only` or `--no-data` left the rows out",
        "check the server and the options in the backup command. If only the tables are to be saved, use `--severity dump/no-rows=info`";
    DUMP_NO_SCHEMA = "dump/missing-schema", Warning, Fail,
        "database dump has tables in a schema that it does not create",
        "`pg_dump --table` leaves schemas out: in a new database, psql and pg_restore restore nothing of such a table",
        "use `pg_dump --schema`, or dump the whole database; to restore this dump, run `CREATE SCHEMA` first";
    DUMP_CHARACTERS = "dump/lost-characters", Warning, Fail,
        "characters were replaced when the database was dumped",
        "the tables are in utf8mb4, and the dump in a smaller character set: each emoji and each rare character became a question mark, also in file names",
        "dump the database again with `--default-character-set=utf8mb4`";
    SQL_TRUNCATED = "sql/truncated-dump", Error, Fail,
        "SQL dump is truncated",
        "the program that wrote it was interrupted, the disk was full, or a copy ended early: the rest of the tables and rows is missing, and a restore may not say so",
        "copy the file again from its source, or run the dump again and check its exit status; in a pipeline such as `pg_dump | gzip`, only `set -o pipefail` shows its failure";
    SQL_COLUMNS = "sql/wrong-columns", Error, Fail,
        "row has a wrong number of columns",
        "a part of the dump was lost or overwritten: a restore stops there, and leaves out all rows of the statement",
        "get an undamaged copy, or run the dump again";
    SQL_MESSAGE = "sql/program-message", Error, Fail,
        "SQL dump contains a message of a program",
        "the program that wrote it reported a problem, or error output was redirected into the dump (`2>&1`), also by `ssh` or `docker exec --tty`: a restore stops there, or skips the statement around it",
        "solve the problem that the message names, and run the dump again with the error output in another file. If there are only warnings before the first line of the dump, delete them from a copy of it";
    SQL_SYNTAX = "sql/syntax-error", Error, Fail,
        "SQL dump has a syntax error",
        "a message of another program was written into the dump, or a part of it was lost: a restore stops there, or leaves out what follows",
        "run the dump again with the error output in another file, or get an undamaged copy. If a message is all that is wrong, delete it from a copy of the dump";
    SQL_NOT_TEXT = "sql/not-text", Error, Fail,
        "SQL dump contains bytes that are no text",
        "no program writes them into SQL: a disk block was lost, for example when the machine stopped, or bytes were changed. A restore stops there",
        "get an undamaged copy, or run the dump again";
    SQL_NO_DATABASE = "sql/database-missing", Error, Fail,
        "dump lacks a required database",
        "the dump is complete, but it has only roles or other databases",
        "run `pg_dumpall` without `--globals-only` or `--exclude-database`, and check that it reaches the right server";
    SQL_NO_END = "sql/no-end-marker", Error, Inconclusive,
        "SQL dump has no end marker",
        "it was written with an option such as `--compact`, or by a program whose last line is unknown: a dump that was cut after a statement looks the same",
        "use pg_dump, mysqldump, mariadb-dump or sqlite3 without such options; if the dump must be as it is, accept it with `--severity sql/no-end-marker=warning`";
    SQL_UNKNOWN = "sql/unknown-dump", Error, Inconclusive,
        "not a SQL dump",
        "its first lines are not those of a dump as SQL: it may be a dump in another format, or another file under its name",
        "look at its first lines with `veritar cat`, and check the command that writes it";
    SQLITE_HEADER = "sqlite/header", Error, Fail,
        "SQLite database has no valid header",
        "SQLite refuses to open the file: its start is damaged, or it is not an SQLite database",
        "use another backup; if the database is encrypted, for example by SQLCipher, check it with the program that wrote it";
    SQLITE_TRUNCATED = "sqlite/truncated", Error, Fail,
        "SQLite database is truncated",
        "the missing pages contain rows of tables or indexes, and SQLite reports a malformed database",
        "copy the file again from its source, or use another backup; check for a full disk or an interrupted transfer";
    SQLITE_TREE = "sqlite/damaged-pages", Error, Fail,
        "SQLite database has damaged pages",
        "rows in such a page cannot be read; a lost disk block causes this, or a copy made with `cp` or `tar` while a program wrote to the database",
        "use another backup, and make backups with `sqlite3 DATABASE \".backup FILE\"`; on a copy of this one, `.recover` of sqlite3 saves what can be read";
    SQLITE_FREELIST = "sqlite/freelist", Error, Fail,
        "SQLite freelist or pointer map is damaged",
        "a program that writes to the database stops there, or overwrites pages in use",
        "use another backup; if there is none, `VACUUM INTO` of sqlite3 copies the tables into a new database";
    SQLITE_LOST = "sqlite/lost-pages", Error, Fail,
        "SQLite database has unreachable pages",
        "SQLite never leaves such pages: a reference to them was lost, perhaps with rows",
        "use another backup; if there is none, compare the number of rows with the source";
    SQLITE_LOG = "sqlite/write-ahead-log", Warning, Fail,
        "SQLite database has a write-ahead log beside it",
        "a program uses the database, or it was copied while one did: the last changes are in the file DATABASE-wal, which is not checked",
        "save the database with `sqlite3 DATABASE \".backup FILE\"`, which includes these changes";
    SQLITE_STALE_LOG = "sqlite/stale-log", Error, Fail,
        "SQLite write-ahead log is older than its database",
        "SQLite applies the log when it opens the database, and newer tables and rows are lost without a message",
        "restore the database without the file DATABASE-wal; make backups with `sqlite3 DATABASE \".backup FILE\"`";
    SQLITE_JOURNAL = "sqlite/rollback-journal", Warning, Fail,
        "SQLite database was copied during a transaction",
        "SQLite undoes the transaction with the file DATABASE-journal when it opens the database; without that file, the database may be damaged",
        "restore both files together; next time, save the database with `sqlite3 DATABASE \".backup FILE\"`, which needs no other file";
    SQLITE_NO_TABLE = "sqlite/missing-table", Error, Fail,
        "SQLite database lacks a table",
        "the file is a valid database, but not the one that was to be saved: sqlite3 creates an empty one if the path is wrong",
        "check the path of the database in the backup command, and use an older backup";
    GIT_BUNDLE = "git/damaged-bundle", Error, Fail,
        "Git bundle is damaged",
        "git refuses to clone or fetch from it, so its repository cannot be restored; `git bundle verify` does not read the objects and may pass",
        "get an undamaged copy, or back up the repository again";
    GIT_OBJECT = "git/missing-object", Error, Fail,
        "Git bundle lacks objects",
        "git refuses to clone from it, although `git bundle verify` may pass: the repository was cloned with `--depth` or `--filter`, or a name in the header of the bundle, which has no checksum, was changed",
        "get an undamaged copy, or back up the repository again, from the server or a clone by `git clone --mirror`";
    GIT_INCREMENTAL = "git/incremental-bundle", Warning, Fail,
        "Git bundle is incremental",
        "it only has what was added after an earlier bundle, and git refuses to clone from it alone",
        "keep all bundles back to the complete one, or write a complete one with `git bundle create FILE --all`";
    GIT_UNKNOWN = "git/unknown-bundle", Error, Inconclusive,
        "Git bundle has an unknown format",
        "its content was not checked; a newer version of git may have written it, or its header is damaged",
        "test it with `git clone FILE`, and check for a newer version of veritar";
    REFERENCE_MISSING = "reference/missing", Error, Fail,
        "referenced item is missing from the archive",
        "what refers to it cannot be restored or used: a text file names a file that is not there, a tag its manifest, an image its layer",
        "check whether the item still exists at the source, then run the backup again; if it is gone there too, create it again or remove the reference";
    REFERENCE_INCOMPLETE = "reference/incomplete", Error, Fail,
        "referenced item is incomplete",
        "the item exists, but cannot be used because a part of it is missing, such as a layer or all platforms of an image",
        "other findings name the missing items; push the image again, and run the backup again";
    REFERENCE_DUPLICATE = "reference/duplicate", Warning, Fail,
        "two members have the same key",
        "keys, such as the primary key of a database row, must be unique: a restore keeps one of the two members, or stops",
        "compare the two members; rows of two backups may have been mixed";
    IMAGE_LAYERS = "image/layers", Error, Fail,
        "layers of an image do not fit its configuration",
        "engines unpack the layers and compare number, order and content with the configuration, so they refuse this image",
        "build and push the image again, and run the backup again";
    IMAGE_LAYER_REFUSED = "image/layer-refused", Error, Fail,
        "layer is one that engines refuse",
        "either dockerd or containerd stops at such a layer, and the other accepts it",
        "build and push the image again, and run the backup again";
    IMAGE_NAME = "image/name", Error, Fail,
        "image name with capitals",
        "engines accept only lower-case names, so `docker load` stops there",
        "give the image another name with `docker tag`, and save it by that";
    IMAGE_NOT_UNPACKED = "image/not-unpacked", Info, Fail,
        "layers that were not unpacked",
        "unpacking takes several times as long, so there is a limit for registries; of further layers, only the digests were compared",
        "raise `--limit layer-bytes=N` to unpack more, for example once a week";
    REFERENCE_UNLINKED = "reference/unlinked", Error, Fail,
        "referenced blob is not linked in its repository",
        "a registry serves only blobs that the repository links to, so this one cannot be pulled although it is there",
        "compare the repository's directory with the registry's storage; if the link is missing there too, push the image again";
    REFERENCE_SIZE = "reference/size", Warning, Fail,
        "referenced item has another size than expected",
        "it was truncated or changed, or its description was wrong from the start: some clients refuse to load it",
        "compare with the original; if its digest matches, the item is intact and only the description is wrong";
    RULE_GAP = "rule/gap", Error, Fail,
        "gap in numbered members",
        "a row of a table is missing, and nothing else would reveal it after the restore",
        "run the backup again; if the gap remains, ask the vendor before you rely on the backup";
    RULE_CONDITION_UNKNOWN = "rule/condition-unknown", Info, Fail,
        "unknown whether a rule applies",
        "the rule applies only to some versions, and the archive does not reveal its version: this rule checked nothing",
        "no action needed if other rules pass; the message names what is missing";
    RULE_DECLINED = "rules/declined", Error, Inconclusive,
        "product or version is recognised but not supported",
        "its backups are made and restored by other means, so a pass would mean nothing",
        "use the product's own tool named in the message, or write your own rules and pass them with --rules";
    RULE_TOO_OLD = "rule/too-old", Error, Fail,
        "backup is too old",
        "a restore loses all changes since then, and a backup job that stopped is easily overlooked",
        "find out why there is no newer backup, and run it";
    RULE_AGE_UNKNOWN = "rule/age-unknown", Warning, Fail,
        "age of the backup is unknown",
        "a rule limits the age, but no member has a modification time: the rule checked nothing",
        "set `max-age.time` to a group that is captured from a file name, or remove the key from the rule file";
    RULE_SHRUNK = "rule/shrunk", Error, Fail,
        "archive is much smaller than the previous one",
        "data rarely shrinks between two backups, so part of it is probably missing",
        "compare the two with `veritar list`; if the size is right, pass another archive with --previous, or use --severity rule/shrunk=warning once";
    // --- private keys ---
    KEY_EMPTY = "key/empty", Error, Fail,
        "private key file is empty",
        "the product does not start with it, and nothing else in the archive can recover the key",
        "take the key from another backup or from the node, and find out what emptied the file: a full disk does";
    KEY_NONE = "key/none", Error, Fail,
        "no private key in the file",
        "the file contains something else: a certificate, a signing request, a public key, an error message",
        "see the message for what it contains; the key may be in another file whose name was mixed up with this one";
    KEY_DAMAGED = "key/damaged", Error, Fail,
        "private key is damaged",
        "programs refuse the file, so what needs the key does not start after the restore",
        "take the key from an older backup or from the node; if only a BEGIN or END line is damaged, repair it in a text editor and verify again";
    KEY_INCONSISTENT = "key/inconsistent", Error, Fail,
        "private key is inconsistent",
        "the file parses, but its numbers do not match: bits were changed or two keys mixed, and its signatures are not accepted",
        "take the key from an older backup or from the node; compare its public key with the certificate's";
    KEY_WEAK = "key/weak", Warning, Fail,
        "private key is too short",
        "current programs refuse RSA below 2048 bits and curves below 224 bits, and recorded traffic can be decrypted",
        "after the restore, replace the key and the certificates issued for it";
    KEY_ENCRYPTED = "key/encrypted", Info, Fail,
        "private key is passphrase-encrypted",
        "the key is useless without its passphrase, and its encrypted part was not checked",
        "make sure that the passphrase will be available for a restore";
    KEY_UNKNOWN_ALGORITHM = "key/unknown-algorithm", Info, Fail,
        "unsupported private key algorithm",
        "the file parses, but its consistency and its match with a certificate were not checked",
        "check it with `openssl pkey -in FILE -check -noout`, or with `ssh-keygen -y -f FILE` for OpenSSH keys";
    KEY_SEVERAL = "key/several", Warning, Fail,
        "several private keys in one file",
        "programs use one of them, perhaps the wrong one, without a warning",
        "find out which one belongs to the certificate, and keep only that one in the file";
    KEY_IRREGULAR = "key/irregular", Warning, Fail,
        "unexpected data in a private key file",
        "programs ignore it and read the key, but the file was changed after it was written",
        "compare the file with another copy; the key itself was checked and is consistent";
    // --- certificates ---
    CERTIFICATE_EMPTY = "certificate/empty", Error, Fail,
        "certificate file is empty",
        "what needs the certificate does not start after the restore",
        "take the file from another backup or from the node; if the product writes it empty, allow it in the rule with `empty = \"allowed\"`";
    CERTIFICATE_NONE = "certificate/none", Error, Fail,
        "no certificate in the file",
        "the file contains something else: a key, an unanswered signing request, an error message",
        "see the message for what it contains; a signing request must be sent to the CA, and its answer stored here";
    CERTIFICATE_DAMAGED = "certificate/damaged", Error, Fail,
        "certificate is damaged",
        "programs refuse the file, or skip the certificate silently and miss it later",
        "take the certificate from another copy: it is public, and `openssl s_client -showcerts` gets it from a running server";
    CERTIFICATE_SIGNATURE = "certificate/signature", Error, Fail,
        "invalid certificate signature",
        "the certificate was changed after it was signed, so clients reject it. As a warning: it may have been signed with an earlier key of a CA with the same name. As information: a CA signed its new key with its old one, as `docker swarm ca --rotate` does",
        "take the certificate from another copy and compare the two";
    CERTIFICATE_EXPIRED = "certificate/expired", Error, Fail,
        "certificate is expired",
        "connections that depend on it are refused after the restore. As a warning: other certificates in the same file are still valid",
        "renew it before or right after the restore. For a Swarm, `swarm init --force-new-cluster` renews the certificate of the node if docker started without `docker-state.json`, but refuses an expired root CA: run `docker swarm ca --rotate` on the source, and the backup again. Check another date with --at";
    CERTIFICATE_NOT_YET_VALID = "certificate/not-yet-valid", Error, Fail,
        "certificate is not valid yet",
        "connections that depend on it are refused until then; usually a clock was wrong when it was issued, or the date given with --at is",
        "compare the clocks and the date; issue the certificate again if it is wrong";
    CERTIFICATE_EXPIRES_SOON = "certificate/expires-soon", Warning, Fail,
        "certificate expires soon",
        "the restored system works at first and stops within the number of days that the rule sets",
        "renew it now, and run the backup again";
    CERTIFICATE_WEAK = "certificate/weak", Warning, Fail,
        "certificate uses a weak key or signature",
        "current programs refuse RSA below 2048 bits and signatures with SHA-1 or MD5: the restored system may reject its own certificate",
        "issue it again with a current key and SHA-256";
    CERTIFICATE_UNKNOWN_ALGORITHM = "certificate/unknown-algorithm", Info, Fail,
        "unsupported certificate signature algorithm",
        "the certificate parses, but its signature was not checked",
        "check it with `openssl verify -CAfile CA FILE`";
    CERTIFICATE_TOO_MANY = "certificate/too-many", Error, Inconclusive,
        "too many certificates in one file",
        "those past the limit were not checked",
        "raise --limit certificates if you trust the archive";
    CERTIFICATE_IRREGULAR = "certificate/irregular", Warning, Fail,
        "unexpected data in a certificate file",
        "programs ignore it and read the certificate, but the file was changed after it was written, or contains a private key that everyone can read",
        "compare the file with another copy; if it contains a private key, treat the key as disclosed";
    CERTIFICATE_NO_AUTHORITY = "certificate/no-authority", Error, Fail,
        "CA certificate expected, but another one found",
        "the file contains the certificate of a server or user: after the restore, clients reject all certificates issued with it",
        "compare with the files on the node, and run the backup again";
    CERTIFICATE_KEY_MISMATCH = "certificate/key-mismatch", Error, Fail,
        "private key does not match the certificate",
        "the service that uses both refuses to start, or every connection to it fails",
        "find the matching pair: renewed certificates come with a new key, and only one of the two files was backed up. Compare with the files on the node, and run the backup again";
    CERTIFICATE_NOT_ISSUED = "certificate/not-issued", Error, Fail,
        "certificate was not issued by the CA next to it",
        "clients that trust this CA refuse the certificate, so parts of the restored system cannot connect to each other",
        "see the message for the reason: a CA with the same name and another key comes from another cluster or from before a rotation. Compare with the files on the node, and run the backup again";
    CERTIFICATE_UNPAIRED = "certificate/unpaired", Warning, Fail,
        "private key or certificate without its counterpart",
        "a service needs both: without the private key, its certificate cannot be used, and a new one must be issued after the restore",
        "compare with the files on the node, and run the backup again; the key of a certificate authority may be stored elsewhere on purpose";
    CERTIFICATE_NOT_COMPARED = "certificate/not-compared", Info, Fail,
        "key, certificate and CA could not be compared",
        "the key is encrypted or uses an unsupported algorithm: nothing is known to be wrong, and nothing is proved",
        "compare them with openssl: `openssl pkey -pubout` and `openssl x509 -pubkey` print the same key, and `openssl verify -CAfile CA FILE` checks the chain";
    RULE_TAR_POLICY = "rule/archive-form", Error, Fail,
        "archive format violates the rule set",
        "the product never writes an archive like this",
        "see the finding it names, and run the backup again";
    // --- several backups of one cluster ---
    AUDIT_PART_MISSING = "audit/part-missing", Error, Fail,
        "a part of the cluster has no backup",
        "without the backup of Swarm, its services, networks, secrets and configs are lost; without that of UCP, users and access control; without that of DTR, all images or their names",
        "if the cluster still runs, back up this part now; if it is lost, look for another copy, or restore the other parts; if the cluster never had it, name the parts that it has with --parts";
    AUDIT_PART_STALE = "audit/part-stale", Error, Fail,
        "the backup of one part is much older than the others",
        "after the restore, this part lacks everything that changed in between, and the other parts refer to it",
        "check why the backup no longer runs, and run it again; if it runs less often on purpose, allow it with --max-distance";
    AUDIT_PART_DAMAGED = "audit/part-failed", Error, Fail,
        "the backup of one part does not pass",
        "the part cannot be restored from this archive",
        "run `veritar verify` on the archive for all findings; restore from an earlier set, or run the backup again";
    AUDIT_PART_UNREADABLE = "audit/part-unreadable", Error, Inconclusive,
        "the backup of one part could not be read",
        "nobody knows whether this part can be restored",
        "check the disk and the permissions, then run the audit again";
    AUDIT_NEWER_DAMAGED = "audit/newer-failed", Warning, Fail,
        "a newer backup of this part did not pass",
        "the cluster can only be restored to the time of the older archive",
        "see the findings of the newer archive, and run the backup again";
    AUDIT_NEWER_UNDECIDED = "audit/newer-undecided", Error, Inconclusive,
        "a newer backup of this part could not be judged",
        "it may be good; with the secrets that were given, the cluster can only be restored to the time of the older archive",
        "find its passphrase or key, and pass it, too; the findings of the newer archive say what is missing";
    AUDIT_SHRUNK = "audit/shrunk", Warning, Fail,
        "a backup is much smaller than those before it",
        "something that was backed up before may be missing, although all rules are kept",
        "compare the members with those of an earlier archive; if much was deleted on purpose, nothing is wrong";
    AUDIT_TOO_OLD = "audit/too-old", Error, Fail,
        "backup is older than allowed",
        "everything that changed since then is lost in a restore",
        "check why newer backups are missing, and run the backup again";
    AUDIT_NOT_REHEARSED = "audit/not-rehearsed", Warning, Fail,
        "no backup of one part was ever restored in a rehearsal",
        "whether these backups can be restored, and how long that takes, is only assumed",
        "run `veritar rehearse` on them regularly with --history, and name that file with --rehearsals";
    AUDIT_REHEARSAL_OLD = "audit/rehearsal-old", Warning, Fail,
        "the last rehearsal is older than allowed",
        "what changed since then, such as the version of the engine, was never restored",
        "check why `veritar rehearse` no longer runs; if it runs less often on purpose, allow it with --max-rehearsal-age";
    AUDIT_REHEARSAL_FAILED = "audit/rehearsal-failed", Error, Fail,
        "the last rehearsal of one part failed",
        "a restore from this archive would fail, too, lose data, or take too long",
        "run `veritar rehearse` on the archive for the reason; rehearse an earlier backup, and keep both";
    AUDIT_TIME_UNKNOWN = "audit/time-unknown", Warning, Inconclusive,
        "the time of a backup is unknown",
        "whether it fits the other parts cannot be checked",
        "put the date into the file name, such as dtr-2026-12-21.tar";
    AUDIT_WRONG_ORDER = "audit/wrong-order", Warning, Fail,
        "the backups were taken in the wrong order",
        "each part refers to those before it: Swarm, UCP, DTR metadata, DTR images; what was added in between is missing in one of them",
        "run the backups in this order";
    AUDIT_OTHER_CLUSTER = "audit/other-cluster", Error, Fail,
        "a backup comes from another cluster",
        "certificates, nodes and users of two clusters do not fit together",
        "look for the backup of the right cluster; its archives state its identifier";
    AUDIT_OTHER_REPLICA = "audit/other-replica", Warning, Fail,
        "metadata and images come from different DTR replicas",
        "replicas on local storage have different images; only with shared storage they are the same",
        "back up metadata and images from the same replica";
    AUDIT_IMAGES_INCOMPLETE = "audit/images-incomplete", Error, Fail,
        "blobs of images are missing",
        "the metadata of the registry lists these images, but they cannot be pulled after the restore",
        "check that the whole storage of the registry was archived; if a blob is missing there, too, push the image again and run both backups again";
    AUDIT_BLOBS_CHANGED = "audit/blobs-changed", Error, Fail,
        "blobs have another content than the metadata states",
        "their SHA-256 is wrong, because the storage was damaged or changed; a pull of these images fails",
        "check the disks of the storage; push these images again, or take the blobs from an earlier backup";
    AUDIT_IMAGES_OLDER = "audit/images-older", Warning, Fail,
        "the metadata is newer than the images",
        "images that were pushed in between have a tag after the restore, but cannot be pulled",
        "back up the metadata first, and the images after it";
    AUDIT_IMAGES_DELETED = "audit/images-deleted", Error, Fail,
        "images were deleted between the backups",
        "the garbage collection of the registry ran after the backup of the metadata, so these images have a tag after the restore, but cannot be pulled",
        "check that they were deleted on purpose, then allow it with --severity audit/images-deleted=warning; run the backups at another time than the garbage collection";
    AUDIT_BLOBS_UNLISTED = "audit/blobs-unlisted", Info, Fail,
        "the metadata does not list some of the blobs",
        "they are garbage, or were pushed after the backup of the metadata; all listed images are checked separately",
        "nothing, unless images are missing after a restore";
    AUDIT_IMAGES_UNCHECKED = "audit/images-unchecked", Warning, Inconclusive,
        "the images were not compared with the metadata",
        "missing and changed images go unnoticed",
        "audit the archives themselves, or their reports by `veritar audit`, which list the blobs; more than 16 million need `--limit references=N`";
    AUDIT_WRONG_VERSION = "audit/wrong-version", Error, Fail,
        "backup does not fit the version to restore to",
        "the products restore only backups of the same major and minor version",
        "install the version of the backup, restore, and upgrade afterwards";
    AUDIT_VERSION_UNKNOWN = "audit/version-unknown", Warning, Inconclusive,
        "the version of a backup is unknown",
        "a restore needs the version that wrote the backup",
        "find out which version ran at that time, before you need it";

    // --- rehearsed restores ---
    REHEARSE_NOT_POSSIBLE = "rehearse/not-possible", Error, Inconclusive,
        "this machine cannot rehearse the restore",
        "the backup was verified, but whether an engine accepts it is still unknown",
        "provide what the message names, or run the rehearsal on another Linux machine; the backup need not come from there";
    REHEARSE_UNSUPPORTED = "rehearse/unsupported", Error, Inconclusive,
        "there is no rehearsal for this backup",
        "only backups whose product runs without its vendor's images can be restored here",
        "restore it by hand into a test environment; `veritar audit` prints the steps";
    REHEARSE_UNSAFE_MEMBER = "rehearse/unsafe-member", Error, Fail,
        "a member is not extracted",
        "no engine writes links or special files into these directories, and they could change files elsewhere",
        "find out who changed the directory or the archive; back up the directory that a link leads to instead of the link";
    REHEARSE_NOT_RESTORED = "rehearse/not-restored", Error, Fail,
        "the backup could not be restored",
        "a real restore would fail in the same way",
        "read the error of the engine; try the backup before this one, and keep both";
    REHEARSE_NEW_CLUSTER = "rehearse/new-cluster", Error, Fail,
        "a new cluster came up instead of the restored one",
        "the engine reports success, but everything in the backup is missing",
        "use another backup; check that this one has the certificate, the key and the log of one manager";
    REHEARSE_CERTIFICATE = "rehearse/certificate-rejected", Error, Fail,
        "clients reject a restored certificate",
        "after the restore, browsers, nodes and client bundles cannot connect",
        "check what `veritar verify` says about the certificates of this archive; renew them in the running cluster, and run the backup again";
    REHEARSE_MISSING = "rehearse/missing-data", Error, Fail,
        "data of the backup is missing after the restore",
        "services that need it would not start",
        "rehearse an earlier backup; if the data is missing there, too, report it to the vendor of the engine";
    REHEARSE_DIFFERENT = "rehearse/different-data", Error, Fail,
        "data differs after the restore",
        "the restored cluster would not be the one that was backed up",
        "rehearse an earlier backup; if it differs, too, use the engine version that wrote the backup";
    REHEARSE_OTHER_VERSION = "rehearse/other-version", Warning, Fail,
        "the restore was rehearsed with another version",
        "the products support a restore only with the version that wrote the backup",
        "install that version, or name its program with --dockerd";
    REHEARSE_TOO_SLOW = "rehearse/too-slow", Error, Fail,
        "the restore took longer than allowed",
        "the cluster would be down for longer than planned",
        "compare the times of the steps with earlier runs; use faster storage, or raise --max-duration";
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::HashSet;

    #[test]
    fn identifiers_are_unique_and_well_formed() {
        let mut seen = HashSet::new();
        for code in ALL {
            assert!(seen.insert(code.id), "{} is listed twice", code.id);
            let (area, name) = code.id.split_once('/').expect("area/name");
            for part in [area, name] {
                assert!(
                    !part.is_empty() && part.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-'),
                    "{}",
                    code.id
                );
            }
            for text in [code.title, code.why, code.fix] {
                assert!(!text.is_empty() && !text.ends_with('.'), "{}: {text:?}", code.id);
            }
        }
    }

    #[test]
    fn find_returns_every_code_and_no_other() {
        for code in ALL {
            assert_eq!(find(code.id), Some(*code));
        }
        assert_eq!(find("tar/nonsense"), None);
    }
}
