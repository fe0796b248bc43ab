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
    /// A short statement of the problem, without a final period.
    pub title: &'static str,
    /// The reason why the problem matters for a restore, in full sentences.
    pub why: &'static str,
    /// The steps that the user should take, in full sentences. The most useful step comes first.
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

    /// Whether the user is forbidden to lower the severity of this code's errors. This ensures that an archive
    /// whose own layers are damaged or unchecked never passes. The findings of rules and probes can be lowered.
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
        "The shell creates the output file before the backup command runs. If the command fails, an empty file remains.",
        "Check the exit status and error output of the backup command, then run it again.";
    SOURCE_UNRECOGNISED = "source/unrecognised", Error, Inconclusive,
        "unknown format",
        "The first bytes match no supported format, so nothing was checked.",
        "Check which command wrote the file, and whether it finished. If the file is encrypted, decrypt it and pipe the result to `veritar verify -`.";
    SOURCE_OTHER_ARCHIVE = "source/other-archive", Error, Inconclusive,
        "unsupported archive or image format",
        "veritar does not read this format, so the content was not checked.",
        "Test the file with a program for its format, or unpack it and verify the backup inside. To skip such files in a directory, use `--exclude-path`.";
    SOURCE_NO_ARCHIVE = "source/no-archive", Error, Fail,
        "file is not an archive",
        "The file contains no backup. Either the wrong file was given, or another file was stored under the backup's name.",
        "Find the file that the backup command wrote. If there is none, run the backup again.";
    SOURCE_DIGEST = "source/digest-mismatch", Error, Fail,
        "file differs from its recorded digest or size",
        "The file was damaged or changed after its digest was recorded, or the digest belongs to another file.",
        "Get another copy. If the backup was replaced on purpose, record its new digest.";
    SOURCE_NOT_COMPARED = "source/not-compared", Warning, Inconclusive,
        "recorded digest cannot be read",
        "The receipt or checksum file next to the archive is damaged or unreadable. veritar therefore cannot tell whether the archive has changed.",
        "Check the permissions and content of the receipt or checksum file. If that file is damaged, create it again.";
    SOURCE_REPAIRABLE = "source/repairable", Warning, Inconclusive,
        "PAR2 files can repair the archive",
        "The PAR2 files next to the archive have a recovery block for each damaged block, so the original archive can be rebuilt.",
        "Run `veritar repair ARCHIVE --to FILE`. Keep the damaged archive and the PAR2 files until the new file has passed `veritar verify`.";
    SOURCE_NOT_REPAIRABLE = "source/not-repairable", Warning, Inconclusive,
        "PAR2 files cannot repair the archive",
        "The PAR2 files next to the archive have too few recovery blocks, are damaged themselves, or were written after the damage.",
        "Get another copy of the archive or the PAR2 files. If there is none, salvage what is readable with `veritar repair ARCHIVE --to FILE`.";
    SOURCE_CHANGED = "source/changed", Error, Inconclusive,
        "directory is in use",
        "A program is writing to the directory, so its files may be inconsistent with each other. These writes may also be the cause of other findings in the report.",
        "Stop the program and verify the directory again, or verify a backup of it.";
    SOURCE_NOT_RECORDED = "source/not-recorded", Info, Inconclusive,
        "no digest of this archive is recorded",
        "veritar found a receipt, checksum file or signature file, but that file does not list this archive. The archive was therefore not compared with a recorded digest.",
        "If that file should list this archive, create the file again.";
    MANGLED_PAGE = "mangled/error-page", Error, Fail,
        "an HTML or XML error page was saved instead of the backup",
        "A proxy, server or object store answered the download request with an error page. That page was saved under the backup's name.",
        "Read the page to find the cause. Then download the backup again with a client that fails on HTTP errors, such as `curl --fail`.";
    MANGLED_JSON = "mangled/json-message", Error, Fail,
        "a JSON message was saved instead of the backup",
        "An API answered with a message, which was saved under the backup's name.",
        "Read the message to find the cause. Then run the backup again and check the HTTP status.";
    MANGLED_LOG = "mangled/log-text", Error, Fail,
        "log text is mixed into the archive",
        "Standard error was redirected into the archive (`2>&1`), or the backup was read from Docker's log driver. Because of the added text, programs cannot find the archive's headers.",
        "Run the backup again without `2>&1`. If the backup runs in Docker, also use `--log-driver none`. If the text is only at the start of the file, you can remove it to recover the archive.";
    MANGLED_DOCKER_STREAM = "mangled/docker-stream", Error, Fail,
        "file is a raw stream of Docker's attach or logs API",
        "The data is all there, but Docker has split it into frames, which tar programs cannot read. Each frame starts with an 8-byte header: a stream number, three zeros and a big-endian length.",
        "Run the backup again with the docker client. To recover this file, keep only the frames of stream 1 (standard output), and remove their headers.";
    MANGLED_NEWLINES = "mangled/newlines", Error, Fail,
        "line feeds were converted to CR LF",
        "The backup passed through a terminal (`docker run -t`) or a text-mode transfer. A carriage return (CR) was inserted before each line feed (LF). The extra bytes shift the headers and corrupt binary members.",
        "Run the backup again without `-t`, or transfer it in binary mode. If this is the only copy, run `veritar repair ARCHIVE --to FILE`.";
    MANGLED_RETURNS = "mangled/carriage-returns", Error, Fail,
        "carriage returns were removed",
        "A text-mode transfer (FTP ASCII, `dos2unix`, `tr`) removed the carriage returns, and their positions cannot be recovered.",
        "Transfer the file again in binary mode.";
    MANGLED_CURL = "mangled/curl-data", Error, Fail,
        "NUL, LF and CR bytes were removed, as `curl --data` does",
        "`curl --data @FILE` (`-d @FILE`) sends a file as text and removes these bytes. Some versions of curl also remove the rest of the line after such a byte. The bytes cannot be recovered.",
        "Upload the original again with `curl --data-binary @FILE` or `curl --upload-file FILE`.";
    MANGLED_ENCODING = "mangled/text-encoding", Error, Fail,
        "bytes were converted to another text encoding",
        "A program treated the backup as text, and converted or replaced bytes. The file cannot be restored in this form. A common cause is `>` in Windows PowerShell, which writes UTF-16. In cmd.exe and in PowerShell 7.4 or later, `>` is safe.",
        "Run the backup again, and let the backup program write the file itself (`--output FILE`). If the message gives a command that undoes the conversion, run that command on a copy of the file.";
    MANGLED_SWAPPED = "mangled/swapped-bytes", Error, Inconclusive,
        "each pair of bytes is swapped",
        "The bytes may have been swapped by an old tape drive, or by a machine with a different byte order. The archive cannot be restored in this form.",
        "Write a corrected copy with `veritar repair ARCHIVE --to FILE` or `dd conv=swab if=ARCHIVE of=FILE`, then verify the copy.";
    MANGLED_BASE64 = "mangled/base64", Error, Inconclusive,
        "archive is base64-encoded",
        "An API or secret store returned the archive as text. The archive cannot be restored in this form.",
        "Decode the file and pipe the result to `veritar verify -`.";
    MANGLED_HTTP = "mangled/http-response", Error, Fail,
        "HTTP response was saved with its headers",
        "The HTTP headers were saved in front of the archive, as `curl --include` does. Programs therefore cannot find the start of the archive.",
        "Download the backup again without the headers, or remove them with the command in the message.";
    MANGLED_POINTER = "mangled/git-lfs-pointer", Error, Fail,
        "file is a Git LFS pointer, not the backup",
        "The repository was cloned without its large files. If the backup still exists, it is on the LFS server.",
        "Run `git lfs pull`, then verify the file again.";
    MANGLED_ZEROS = "mangled/zeros", Error, Fail,
        "zeros where data is expected",
        "The file has its full size, but part of its data was never written or was lost. Typical causes are a full or failing disk, a crash, and a copy made as a sparse file. The system log may show the cause.",
        "Get another copy, and check the disk. If this is the only copy, run `veritar repair ARCHIVE --to FILE`.";
    MANGLED_OPENSSL = "mangled/openssl-enc", Error, Inconclusive,
        "file was written by `openssl enc`",
        "veritar cannot decrypt such a file, because the file does not say which cipher and key derivation were used. The format also has no integrity check.",
        "Decrypt the file with your usual `openssl enc -d` command, and pipe the result to `veritar verify -`. A backup of MOSK (Mirantis OpenStack for Kubernetes) has two such files. First decrypt the key file with `openssl enc -d -aes-256-cbc -pbkdf2 -in NAME.dek -out key`, which asks for the passphrase. Then decrypt the backup with `openssl enc -d -aes-256-cbc -pbkdf2 -in NAME.encrypted -pass file:key`.";
    WRAPPER_UNSUPPORTED = "wrapper/unsupported", Error, Inconclusive,
        "compression or encryption format is not supported",
        "veritar recognises the format but cannot read it, so the content was not checked.",
        "Unpack the file with a program for its format, and pipe the result to `veritar verify -`.";
    WRAPPER_SUFFIX = "wrapper/suffix", Info, Fail,
        "file name suffix does not match the content",
        "A restore script that relies on the suffix will call the wrong tool.",
        "Rename the file, or use tools that detect the format.";

    // --- limits ---
    LIMIT_REACHED = "limit/reached", Error, Inconclusive,
        "a safety limit was reached",
        "veritar stopped reading at the limit, and checked nothing after that point. The limits protect against malicious archives, but a few legitimate ones exceed them too.",
        "If you trust the archive, raise the limit named in the message with `--limit NAME=VALUE`.";
    LIMIT_FINDINGS = "limit/findings", Info, Fail,
        "further findings with this code are not listed",
        "A damaged archive can cause the same finding a million times, so veritar lists only a limited number for each code.",
        "To list more, use `--limit findings-per-code=N`.";

    // --- archives inside archives ---
    NESTED_CONTAINER = "nested/container", Info, Fail,
        "outer archive was only checked for damage",
        "The outer archive was read to its end and checked for damage. Rules were applied only to the inner archive that you selected with `--inside`.",
        "If the outer archive is itself a backup, verify it again without `--inside`.";
    NESTED_MISSING = "nested/member-missing", Error, Fail,
        "archive given with `--inside` was not found",
        "The outer archive has no file with this name, so no inner archive was verified. If the outer archive is damaged, the file may be in the part that could not be read.",
        "Look up the member's name with `veritar list`.";
    NESTED_TWICE = "nested/member-twice", Error, Fail,
        "member given with `--inside` is replaced by a later member",
        "Several members are extracted to the same path. veritar read the first one, but a restore keeps the last one. The members may have different names, because two names can reach the same path through a link.",
        "Extract the archive into an empty directory, and verify the extracted file. Then find out why the file was stored more than once.";
    NESTED_INCOMPLETE = "nested/incomplete", Error, Fail,
        "inner archive is incomplete",
        "The inner archive is intact, but lacks members that it should contain. Data would be missing after a restore.",
        "Run the backup again. To see what is missing, run `veritar list --inside MEMBER` on this backup and on a good one, and compare the results.";

    // --- gzip ---
    GZIP_TRUNCATED = "gzip/truncated", Error, Fail,
        "gzip stream is truncated",
        "The end of the data is missing. The disk was full, a transfer was interrupted, or the program that wrote the file was killed.",
        "Copy the file again from its source, or run the backup again. If neither is possible, run `veritar repair ARCHIVE --to FILE`.";
    GZIP_CORRUPT = "gzip/corrupt", Error, Fail,
        "gzip data is corrupt",
        "Bytes changed after the archive was written, and nothing after this point can be read normally. If all copies have the same damage, the storage may be faulty.",
        "Get another copy. If there is none, run `veritar repair ARCHIVE --to FILE`.";
    GZIP_CHECKSUM = "gzip/checksum", Error, Fail,
        "gzip CRC-32 mismatch",
        "Bytes changed after the archive was written. The archive still decompresses, so damaged members look intact. If all copies have the same damage, the storage may be faulty.",
        "Get another copy. If there is none, run `veritar repair ARCHIVE --to FILE`.";
    GZIP_LENGTH = "gzip/length", Error, Fail,
        "gzip length mismatch",
        "The decompressed size differs from the size that gzip stored at the end of the stream, so data was lost or added.",
        "Get another copy, or run the backup again. If neither is possible, run `veritar repair ARCHIVE --to FILE`.";
    GZIP_HEADER = "gzip/header", Error, Fail,
        "invalid gzip header",
        "The header was changed. Either it has flags that gzip does not allow, or its checksum does not match.",
        "Get another copy, or run the backup again. If neither is possible, run `veritar repair ARCHIVE --to FILE`.";
    GZIP_MEMBERS = "gzip/members", Info, Fail,
        "several gzip members",
        "The file consists of several compressed streams, which gzip calls members. This happens when you append to a .gz file, and with some parallel compressors. A few programs stop after the first stream.",
        "If the file should contain only one backup, check that no second backup was appended. No other action is needed.";
    GZIP_TRAILING = "gzip/trailing-data", Error, Fail,
        "trailing data after the last gzip member",
        "Something was appended to the file, or a transfer wrote too much. Programs disagree on whether such a file is valid.",
        "Keep the file unchanged, and find out what wrote the extra data. That data may be another backup. `veritar repair ARCHIVE --to FILE` copies everything that is readable.";
    GZIP_PADDING = "gzip/padding", Info, Fail,
        "zero padding after the last gzip member",
        "Tapes and block devices pad data to their block size. gzip ignores the padding.",
        "No action is needed.";

    // --- zstd, xz, bzip2, lzip, lz4, compress ---
    COMPRESSED_TRUNCATED = "compressed/truncated", Error, Fail,
        "compressed data is truncated",
        "The end of the data is missing. The disk was full, a transfer was interrupted, or the program that wrote the file was killed.",
        "Copy the file again from its source, or run the backup again. If neither is possible, run `veritar repair ARCHIVE --to FILE`.";
    COMPRESSED_CORRUPT = "compressed/corrupt", Error, Fail,
        "compressed data is corrupt",
        "Bytes changed after the archive was written, and nothing after this point can be read normally. If all copies have the same damage, the storage may be faulty.",
        "Get another copy. If there is none, run `veritar repair ARCHIVE --to FILE`.";
    COMPRESSED_CHECKSUM = "compressed/checksum", Error, Fail,
        "checksum mismatch in compressed data",
        "Bytes changed after the archive was written. The archive still decompresses, so damaged members look intact. If all copies have the same damage, the storage may be faulty.",
        "Get another copy. If there is none, run `veritar repair ARCHIVE --to FILE`.";
    COMPRESSED_LENGTH = "compressed/length", Error, Fail,
        "length mismatch in compressed data",
        "A stored length differs from the actual length. Data was lost or added, or the stored length was changed.",
        "Get another copy, or run the backup again. If neither is possible, run `veritar repair ARCHIVE --to FILE`.";
    COMPRESSED_TRAILING = "compressed/trailing-data", Error, Fail,
        "trailing data after the compressed data",
        "Something was appended to the file, or a transfer wrote too much. Some programs ignore the extra data, and others reject the file.",
        "Keep the file unchanged, and find out what wrote the extra data. That data may be another backup. `veritar repair ARCHIVE --to FILE` copies everything that is readable.";
    COMPRESSED_ZEROS = "compressed/zeros", Warning, Fail,
        "long run of zeros between or after compressed streams",
        "A crash or a full disk may have left these zeros in place of compressed data. Decompressors skip them as padding. However, real padding ends at a multiple of a tape's record size, and these zeros do not.",
        "Compare the file with another copy, or check that the content is complete.";
    COMPRESSED_PADDING = "compressed/padding", Info, Fail,
        "zero padding after the compressed data",
        "Tapes and block devices pad data to their block size, and xz allows padding. Some decompressors, such as lz4, write all data but then exit with an error because of the zeros. If the archive needs such a decompressor, the finding is a warning.",
        "If a script relies on the decompressor's exit code, cut off the zeros: `head -c OFFSET ARCHIVE > FILE`. No other action is needed.";
    COMPRESSED_MEMBERS = "compressed/members", Info, Fail,
        "several compressed streams",
        "Appending to a compressed file creates several streams, and so do most parallel compressors. A few programs stop after the first stream.",
        "If the file should contain only one backup, check that no second backup was appended. No other action is needed.";
    COMPRESSED_SKIPPED = "compressed/skippable-frame", Info, Fail,
        "skippable frame in the compressed data",
        "A skippable frame is a block of extra data that decompressors ignore. Some programs store an index there, for parallel or random access.",
        "No action is needed.";
    COMPRESSED_NO_CHECK = "compressed/no-check", Warning, Fail,
        "compressed data has no checksum",
        "A changed byte can decompress to wrong data without an error. In some formats, truncation also goes unnoticed.",
        "Compress with a checksum (`zstd --check`, `xz --check=crc64`, or `lz4` without `-l`), or keep a digest of the file elsewhere. The old program `compress` cannot write a checksum.";
    COMPRESSED_CHECK_UNKNOWN = "compressed/unknown-check", Error, Inconclusive,
        "unknown checksum type",
        "Everything was decompressed, but the checksum could not be verified.",
        "Test the file with the program that wrote it.";

    // --- OpenPGP ---
    OPENPGP_PASSPHRASE_MISSING = "openpgp/passphrase-missing", Error, Inconclusive,
        "archive is encrypted, and no passphrase was given",
        "The content cannot be checked without the passphrase.",
        "Give the passphrase with `--passphrase-file`, `--passphrase-fd` or `--passphrase-command`, or run veritar in a terminal to be asked for it.";
    OPENPGP_PASSPHRASE_WRONG = "openpgp/passphrase-wrong", Error, Inconclusive,
        "wrong passphrase",
        "The content was not checked, and this passphrase cannot restore the backup. A passphrase file may contain extra spaces, quotes or newlines. That file may also have the wrong encoding. If the passphrase was originally typed in a terminal, save the file as UTF-8.",
        "Use the passphrase that was current when the backup ran. To try several passphrases, repeat `--passphrase-file`.";
    OPENPGP_KEY_MISSING = "openpgp/key-missing", Error, Inconclusive,
        "archive is encrypted to a key that was not given",
        "The content cannot be checked without the secret key.",
        "Use `--secret-key` to give the secret key of one of the listed recipients.";
    OPENPGP_TRUNCATED = "openpgp/truncated", Error, Fail,
        "OpenPGP message is truncated",
        "The end of the file is missing. The integrity check is stored there, so the decrypted data cannot be trusted.",
        "Copy the file again from its source, or run the backup again. If neither is possible, run `veritar repair ARCHIVE --to FILE`.";
    OPENPGP_INTEGRITY = "openpgp/integrity", Error, Fail,
        "OpenPGP integrity check failed",
        "The file was damaged, or someone with write access to the storage tampered with it. The decrypted data may still look like a tar archive, but none of it can be trusted.",
        "Get another copy, or run the backup again. If neither is possible, run `veritar repair ARCHIVE --to FILE`.";
    OPENPGP_NO_INTEGRITY = "openpgp/no-integrity", Error, Inconclusive,
        "encrypted message has no integrity protection",
        "Anyone who can write to the storage can change the content without knowing the passphrase. gpg 2.0 (RHEL and CentOS 7) writes such messages by default.",
        "Verify the file with `--allow-unauthenticated`. veritar then detects damage, but not deliberate changes. To add the protection, decrypt the file with `gpg --ignore-mdc-error`, and encrypt it again with a current gpg.";
    OPENPGP_MALFORMED = "openpgp/malformed", Error, Fail,
        "malformed OpenPGP message",
        "An OpenPGP message consists of packets. No program writes packets like those in this file, so it is damaged or was assembled by hand.",
        "Get another copy, or run the backup again. If neither is possible, run `veritar repair ARCHIVE --to FILE`.";
    OPENPGP_TRAILING = "openpgp/trailing-data", Error, Fail,
        "trailing data after the OpenPGP message",
        "A second backup or other data was appended to the file. Other programs read only the first message.",
        "If there is no other error, split the file at the reported offset and verify each part separately.";
    OPENPGP_UNSUPPORTED = "openpgp/unsupported", Error, Inconclusive,
        "unsupported OpenPGP feature",
        "veritar cannot read this message, so its content was not checked.",
        "Decrypt the file with the program that wrote it, and pipe the result to `veritar verify -`.";
    OPENPGP_NO_MESSAGE = "openpgp/no-message", Error, Fail,
        "OpenPGP file contains no encrypted or signed data",
        "A key, a detached signature or a clear-signed text was stored instead of the backup.",
        "Find the backup that this file belongs to. If this file is a signature, remove `.sig` or `.asc` from its name to get the name of the backup.";
    OPENPGP_SHORT_PARTIAL = "openpgp/short-partial", Info, Fail,
        "first partial chunk is shorter than 512 bytes",
        "Programs written in Go produced such messages before March 2020. gpg reads them, but some libraries reject them.",
        "No action is needed if you restore with gpg or with the product itself.";
    OPENPGP_WEAK_S2K = "openpgp/weak-s2k", Warning, Fail,
        "weak key derivation",
        "An attacker who has the file can try many passphrases per second, so a short passphrase is easy to guess.",
        "Use a long random passphrase, or encrypt the backup again with gpg's defaults.";
    OPENPGP_TEXT_MODE = "openpgp/text-mode", Info, Fail,
        "message is marked as text",
        "When gpg decrypts such a message, it removes carriage returns and still exits with 0. The decrypted archive is then corrupt. The product's own restore command keeps the carriage returns.",
        "Restore with the product itself, or decrypt with a program that keeps all bytes.";
    OPENPGP_SIGNATURE = "openpgp/signature", Info, Fail,
        "message is signed, but the signature was not checked",
        "Decrypting a message does not show who wrote it. Only a verified signature does.",
        "Give the signer's certificate with `--certificate`.";
    OPENPGP_SIGNATURE_GOOD = "openpgp/signature-good", Info, Fail,
        "valid signature from a trusted certificate",
        "The owner of one of the given certificates signed exactly this content.",
        "No action is needed.";
    OPENPGP_SIGNATURE_BAD = "openpgp/signature-bad", Error, Fail,
        "invalid signature",
        "The content was changed after it was signed, or the signature belongs to another message.",
        "Get another copy. If all copies are the same, find out who has write access to the storage.";
    OPENPGP_SIGNATURE_DOUBTFUL = "openpgp/signature-doubtful", Error, Fail,
        "signature matches, but cannot be trusted",
        "The key may have expired or been revoked before the content was signed. The algorithm may allow forgery. Or the signature was made in text mode, which does not protect line endings.",
        "Contact the signer. If your copy of the certificate is old, get the current one.";
    OPENPGP_SIGNATURE_UNKNOWN = "openpgp/signature-unknown", Warning, Fail,
        "signed by an unknown certificate",
        "Someone signed the content, but not with one of the given certificates.",
        "Find out who the signer is. If you trust them, add their certificate with `--certificate`.";
    OPENPGP_SIGNATURE_UNSUPPORTED = "openpgp/signature-unsupported", Error, Inconclusive,
        "signature uses an unsupported algorithm",
        "veritar does not support the elliptic curve of the key, so it could not check the signature.",
        "Check the signature with `gpg --verify`, then verify the archive without `--certificate`.";
    OPENPGP_UNSIGNED = "openpgp/unsigned", Error, Fail,
        "no valid signature from a trusted certificate",
        "If you give `--certificate`, the archive must be signed with one of those certificates. An attacker may have removed or replaced the signature.",
        "If this backup should be signed, do not trust this copy. If your backups are not signed, verify it without `--certificate`.";
    OPENPGP_NOT_ENCRYPTED = "openpgp/not-encrypted", Error, Fail,
        "archive should be encrypted, but is not",
        "The file name indicates encryption, and a passphrase or secret key was given. An attacker who does not know the passphrase may have replaced the backup with an unencrypted one.",
        "Do not trust this copy until you know who wrote it. If your backups are only signed, check the signature with `--certificate`. If they are neither signed nor encrypted, verify this one without a passphrase or secret key.";
    OPENPGP_ARMOR_CHECKSUM = "openpgp/armor-checksum", Error, Fail,
        "ASCII armor checksum mismatch",
        "The armor (the text form of the message) was changed in transit. gpg exits with an error and may write nothing, so a restore can fail even if the content is intact.",
        "Get another copy. If there is none, `veritar repair ARCHIVE --to FILE` writes a copy that has a correct checksum.";
    OPENPGP_ARMOR_NO_CHECKSUM = "openpgp/armor-no-checksum", Info, Fail,
        "ASCII armor has no checksum",
        "The OpenPGP standard allows armor without a checksum. gpg 2.2 decodes all of the content, but may still exit with an error.",
        "If gpg exits with an error, insert a line with a single `=` before the END line. No other action is needed.";

    OPENPGP_LEADING = "openpgp/leading-text", Warning, Fail,
        "text before the armored message",
        "The text may be the error output of the backup command. gpg skips it without a warning.",
        "Read the text that the finding quotes. Then run the backup again, and keep standard error out of the archive.";
    OPENPGP_SKIPPED = "openpgp/skipped-packet", Info, Fail,
        "unknown packet was skipped",
        "The OpenPGP standard tells programs to ignore such packets. The packets are for private use, or for features that are not needed to read the message.",
        "No action is needed.";
    OPENPGP_PADDING = "openpgp/padding", Info, Fail,
        "padding after the compressed data",
        "Sequoia's `sq` adds padding to hide the length of the content. Programs ignore the padding.",
        "No action is needed.";

    // --- tar ---
    TAR_TRUNCATED = "tar/truncated", Error, Fail,
        "archive is truncated inside a member",
        "This member is incomplete, and all members after it are missing.",
        "Copy the file again from its source, or run the backup again. If neither is possible, run `veritar repair ARCHIVE --to FILE`.";
    TAR_NEXT_VOLUME = "tar/next-volume", Error, Inconclusive,
        "archive continues in another volume",
        "`tar --multi-volume` wrote several files, and a restore needs all of them. The other volumes were not checked.",
        "Keep all volumes. Check them together with `veritar list FIRST --volumes NEXT…` or `tar --list --multi-volume --file=FIRST --file=NEXT`.";
    TAR_HEADER = "tar/header", Error, Fail,
        "invalid member header",
        "The header was changed, or bytes before it were added or removed. The header's checksum does not match, so the start of the next member is unknown.",
        "Get another copy, or run the backup again. If neither is possible, run `veritar repair ARCHIVE --to FILE`.";
    TAR_END_MISSING = "tar/end-marker-missing", Warning, Fail,
        "no end-of-archive marker",
        "The archive may be truncated exactly between two members. tar programs do not report such a loss. For example, a backup in the ustar format can end early at a file of 8 GiB or more. `tar --format=posix` has no such size limit.",
        "Check that the archive has all the files you expect. If in doubt, run the backup again and read its error output.";
    TAR_END_SHORT = "tar/end-marker-short", Warning, Fail,
        "end-of-archive marker has one zero block instead of two",
        "The archive may be truncated inside its end-of-archive marker. The marker comes after the last member, so all members may still be there.",
        "Compare the file size with that of the original.";
    TAR_LONE_ZERO_BLOCK = "tar/lone-zero-block", Error, Fail,
        "single zero block between members",
        "GNU tar, bsdtar and Python stop at this block, but other programs continue. Which members are restored depends on the program.",
        "List the archive with the program that will restore it, and check that all members appear. Alternatively, create the archive again.";
    TAR_SECOND_ARCHIVE = "tar/second-archive", Error, Fail,
        "second archive after the end-of-archive marker",
        "A second backup was appended to the file. tar programs stop at the first marker, so they restore only the older backup.",
        "Split the file at the reported offset, and verify each part separately. The last part is the newest.";
    TAR_INDEX = "tar/index", Info, Fail,
        "index after the end-of-archive marker",
        "The compressor pixz appends an index so that it can extract one member without reading the others. tar programs ignore the index.",
        "No action is needed.";
    TAR_TRAILING = "tar/trailing-data", Warning, Fail,
        "trailing data after the end-of-archive marker",
        "tar programs ignore this data. It may be the rest of a member whose header was lost.",
        "Keep the file unchanged, and search it for more members with `veritar list --salvage`. Find out what wrote the extra data.";
    TAR_LONG_PADDING = "tar/long-padding", Warning, Fail,
        "more than 1 MiB of zeros after the end-of-archive marker",
        "The zeros may be padding for a tape with a very large record size. However, a crash or a full disk can also leave zeros in place of the last members.",
        "Check the members with `veritar list`. If any are missing, get another copy.";
    TAR_ZEROS_AT_END = "tar/zeros-at-end", Error, Inconclusive,
        "many zeros after the end-of-archive marker",
        "After a crash or on a full disk, a file can have its full size but contain zeros in place of its last members. The zeros look like the end of the archive. A copy of a tape or disk can also end in zeros.",
        "Check the members with `veritar list`, and get another copy if any are missing. If none are missing, cut off the zeros and verify the rest: `head -c OFFSET FILE | veritar verify -`.";
    TAR_PARTIAL_BLOCK = "tar/partial-block", Warning, Fail,
        "data after the end-of-archive marker does not end at a 512-byte boundary",
        "tar programs write only full blocks of 512 bytes, so bytes were lost or added later. The change may be inside a member, where tar programs would not notice it.",
        "Copy the file again in binary mode, and compare its size and checksum with those of the original.";
    TAR_PADDING = "tar/padding", Warning, Fail,
        "padding after a member is not zero",
        "tar programs ignore the padding. Some old programs fill it with leftover bytes from memory, but someone could also have hidden data there.",
        "No action is needed if the program that wrote the archive is known to leave such bytes.";
    TAR_PAX_MALFORMED = "tar/pax-malformed", Error, Fail,
        "malformed pax extended header",
        "Programs interpret this header differently, and may even disagree on where the next member begins.",
        "Create the archive again with a different program.";
    TAR_PAX_DUPLICATE = "tar/pax-duplicate", Warning, Fail,
        "duplicate key in a pax extended header",
        "The standard says that the last value applies, but some programs use the first.",
        "Create the archive again with a different program.";
    TAR_PAX_DELETES = "tar/pax-empty-value", Warning, Fail,
        "empty value in a pax extended header",
        "The standard says that an empty value cancels an earlier value of the same key. Some programs do not follow this rule.",
        "Create the archive again with a different program.";
    TAR_PAX_GLOBAL_NAMES = "tar/pax-global-names", Error, Fail,
        "global pax header sets a path, link target, size or sparse map",
        "Some programs apply the value to every member, and others ignore it.",
        "Create the archive again with a different program.";
    TAR_PAX_SIZE = "tar/pax-size", Warning, Fail,
        "pax header and member header give different sizes",
        "A program that uses the wrong size reads file content as headers. This can be used to hide one archive in another.",
        "Create the archive again with a different program.";
    TAR_EXTENSION_REPEATED = "tar/extension-repeated", Error, Fail,
        "conflicting extension headers before one member",
        "An extension header gives details of the next member, such as a long name. Programs disagree on which of these headers applies.",
        "Create the archive again with a different program.";
    TAR_EXTENSION_ORPHAN = "tar/extension-orphan", Error, Fail,
        "extension header without a member after it",
        "An extension header describes the next member, but that member is missing. The archive was truncated and then given a new end marker, or it was made by hand.",
        "Get another copy, or run the backup again.";
    TAR_NUMBER = "tar/number", Error, Fail,
        "invalid number in a header",
        "Programs read the field as zero or as a different number, or stop with an error.",
        "Get another copy, or run the backup again.";
    TAR_SIZE_OVERFLOW = "tar/size-overflow", Error, Fail,
        "member is too large for the size field of its header",
        "The field only holds sizes below 8 GiB, so the stored size is too small. Programs read the rest of the content as headers, and lose all later members. The next backup in this format will have the same defect.",
        "Run the backup again in the pax format (`tar --format=posix`) or the GNU format.";
    TAR_NUMBER_FORM = "tar/number-form", Info, Fail,
        "unusual number format in a header",
        "Old programs pad numbers with spaces or NULs, and tar programs accept this.",
        "No action is needed.";
    TAR_SIGNED_CHECKSUM = "tar/signed-checksum", Info, Fail,
        "header checksum was computed with signed bytes",
        "Old HP-UX and Sun programs added up the header's bytes as signed numbers. tar programs accept both signed and unsigned checksums.",
        "No action is needed.";
    TAR_UNKNOWN_TYPE = "tar/unknown-type", Error, Fail,
        "unknown member type (typeflag)",
        "GNU tar, bsdtar and Python extract the member as a regular file. Other programs skip it or stop.",
        "Find out which program wrote the archive.";
    TAR_UNSUPPORTED_TYPE = "tar/unsupported-type", Error, Inconclusive,
        "member continues a file from another volume",
        "This file is one part of a multi-volume archive, and cannot be restored on its own.",
        "Check all volumes together with `veritar list FIRST --volumes NEXT…`.";
    TAR_LINK_WITH_SIZE = "tar/link-with-size", Error, Fail,
        "link, device or pipe with a size",
        "Programs disagree on whether content follows the header, and therefore on where the next member begins.",
        "Create the archive again with a different program.";
    TAR_DIRECTORY_WITH_SIZE = "tar/directory-with-size", Warning, Fail,
        "directory with a size",
        "Old programs store the size of the directory itself in the header. Programs disagree on whether content follows that header.",
        "Check the members with `veritar list`. If the list looks wrong, create the archive again.";
    TAR_SLASH_FILE = "tar/slash-file", Warning, Fail,
        "regular file with a trailing slash in its name",
        "In old tar formats, a trailing slash marks a directory. Programs therefore disagree on whether this member is a file or a directory.",
        "Create the archive again with a different program.";
    TAR_NUL_IN_NAME = "tar/nul-in-name", Error, Fail,
        "NUL byte in a name",
        "Some programs end the name at the NUL byte and others do not, so the restored name depends on the program.",
        "Create the archive again with a different program.";
    TAR_NO_NAME = "tar/no-name", Error, Fail,
        "member without a name",
        "Programs skip the member, stop, or invent a name for it.",
        "Create the archive again with a different program.";
    TAR_PREFIX = "tar/prefix", Warning, Fail,
        "header has a path prefix, but is not marked as ustar",
        "Only the ustar format has a field for a path prefix. Some programs use the prefix anyway and others ignore it, so the restored name depends on the program.",
        "Create the archive again with a different program.";
    TAR_LONG_PATH = "tar/long-path", Error, Fail,
        "path is too long for most systems",
        "The member cannot be restored under its path.",
        "Extract this member separately under a shorter name.";
    TAR_SPARSE = "tar/sparse", Info, Fail,
        "sparse member",
        "A sparse file has holes, which are runs of zeros that the archive does not store. The size and digests that veritar reports include these zeros.",
        "No action is needed if you extract the member with a program that supports sparse files, such as GNU tar or bsdtar.";
    TAR_SPARSE_MAP = "tar/sparse-map", Error, Fail,
        "invalid map of a sparse member",
        "The map says where in the file the stored bytes belong. If it is wrong, programs stop or restore the bytes at the wrong offsets.",
        "Get another copy, or run the backup again without `--sparse`.";
    TAR_TWO_READINGS = "tar/two-readings", Error, Fail,
        "tar programs disagree about the members or their content",
        "A restore may produce other files than those that veritar verified. An attacker can use this to hide members from one program and show them to another.",
        "Do not restore this archive. Find out which program wrote it, and create the archive again with a different program.";
    TAR_CHARSET = "tar/charset", Warning, Fail,
        "name in a pax header is not UTF-8",
        "The standard requires UTF-8. Some programs reject the member, and others restore it under a different name.",
        "Check the member's name after the restore.";
    TAR_LABEL = "tar/volume-label", Info, Fail,
        "archive has a volume label",
        "The label was written by `tar --label`. It is not a file.",
        "No action is needed.";
    TAR_VENDOR_TYPE = "tar/vendor-type", Info, Fail,
        "vendor-specific member type (typeflag)",
        "Programs of other vendors do not understand this member. They skip it, or extract its content as a regular file.",
        "If you need this member, restore the archive on the vendor's system.";
    TAR_INCREMENTAL = "tar/incremental", Warning, Fail,
        "archive is part of an incremental backup",
        "Unchanged files are in an earlier archive, so this archive alone restores only part of the data.",
        "Verify and keep the last full backup and all incremental archives since then.";
    TAR_ACCESS_TIMES = "tar/access-times", Info, Fail,
        "members have an access time instead of a path prefix",
        "In incremental backups, GNU tar stores an access time in each header. Other programs expect the start of the path in that place. Python mistakes the time for a directory name, and BusyBox stops at the first directory.",
        "Extract the archive with GNU tar or bsdtar.";
    TAR_RECOVERED = "tar/recovered", Warning, Fail,
        "members were recovered after damage",
        "The headers of these members are intact, but other members may have been lost.",
        "Extract what you need, but do not rely on this archive as a backup.";
    TAR_PARTIAL = "tar/partial", Error, Fail,
        "member before the damage may be incomplete",
        "The next header should directly follow this member, but it is not there. Bytes were lost or added, possibly inside this member.",
        "Get another copy of the file that this member contains, and compare the digests of the two files.";
    SALVAGE_UNPROVED = "salvage/unproved", Error, Inconclusive,
        "archive was salvaged from a damaged one",
        "`veritar repair` wrote this archive from the data that it could recover. The archive has new, valid checksums, but members may be wrong or missing.",
        "The `.members.txt` file next to the archive says which members are proved, that is, confirmed by an original checksum. Check all other members, for example against an older backup. Then accept the archive with `--severity salvage/unproved=warning`.";
    TAR_NO_MEMBERS = "tar/no-members", Error, Fail,
        "archive is empty",
        "The file is a valid tar archive, but contains only an end-of-archive marker. It restores nothing.",
        "Run the backup again and check its error output.";
    TAR_NO_FILES = "tar/no-files", Warning, Fail,
        "archive holds nothing to restore",
        "This typically happens when a disk is not mounted, a path is wrong, or the name of a volume is misspelled. The warning becomes an error if veritar looks for matching rules and finds none, even with `--allow-unknown`. It stays a warning if you turn the rules off with `--rules none`.",
        "Check what was backed up, and run the backup again.";

    // --- cpio ---
    CPIO_TRUNCATED = "cpio/truncated", Error, Fail,
        "cpio archive is truncated",
        "The archive ends before its end marker (TRAILER!!!), so all members after this point are missing.",
        "Copy the file again from its source. If the file is one of several volumes, check all volumes together with `veritar list FIRST --volumes NEXT…`.";
    CPIO_HEADER = "cpio/header", Error, Fail,
        "invalid cpio header",
        "The header was changed, or bytes before it were added or removed. The start of the next member is unknown.",
        "Get another copy. If there is none, run `veritar repair ARCHIVE --to FILE`.";
    CPIO_CHECKSUM = "cpio/checksum", Error, Fail,
        "checksum mismatch in a cpio member",
        "The member's content changed after its header was written. The other members are not affected.",
        "Get another copy.";
    CPIO_PARTIAL = "cpio/partial", Error, Fail,
        "cpio member may be incomplete",
        "The damage next to this member may have changed or removed some of its content.",
        "Get another copy of the file that this member contains, and compare the digests of the two files.";
    CPIO_RECOVERED = "cpio/recovered", Warning, Fail,
        "cpio members were recovered after damage",
        "The headers of these members are valid, but other members may have been lost.",
        "Extract what you need, but do not rely on this archive as a backup.";
    CPIO_VARIANT = "cpio/variant", Info, Fail,
        "variant of cpio",
        "The message says which variant of the cpio format the archive uses. In every variant, most changed bytes go unnoticed, because the headers have no checksum. Only the variant `crc` has a checksum for content, and that checksum is weak.",
        "Keep a digest of the archive, or compress it in a format that has a checksum, such as gzip.";
    CPIO_FURTHER_ARCHIVE = "cpio/further-archive", Info, Fail,
        "another cpio archive follows",
        "cpio programs stop after the first archive. veritar reads all of them, as Linux does in an initramfs. A file in the cpio variant `binary` or `odc` cannot be an initramfs, so a restore would probably extract only its first archive. For these variants, the finding is a warning.",
        "No action is needed for an initramfs. Split any other file at the reported offset, and extract each part separately.";
    CPIO_ZEROS = "cpio/zeros", Warning, Fail,
        "long run of zeros between or after cpio archives",
        "A crash or a full disk may have left these zeros in place of an archive. Programs skip them as padding. However, real padding ends at a multiple of a tape's record size, and these zeros do not.",
        "Compare the file with another copy, or check that no members are missing.";
    CPIO_TRAILING = "cpio/trailing-data", Warning, Inconclusive,
        "trailing data after a cpio archive",
        "Old programs fill the last block of the archive with leftover data. If there are 32 KiB or more, the data may be another archive that was not checked. The finding is then an error.",
        "Identify the data with `veritar cat ARCHIVE | tail -c +$((OFFSET + 1)) | file -`.";

    // --- volumes ---
    VOLUME_SEQUENCE = "volume/sequence", Error, Fail,
        "volume is missing or in the wrong order",
        "A volume does not continue where the previous one ended, so the remaining members were not read.",
        "Give all volumes in the correct order. If a volume is lost, run `veritar list` separately on the volumes that follow it.";
    VOLUME_STALE_HEADER = "volume/stale-header", Warning, Fail,
        "volume header refers to an earlier position in the archive",
        "The volume has the right number, but an outdated header. GNU tar sometimes writes such headers, mostly in the pax format. It then rejects its own volume during a restore.",
        "Extract the archive with `veritar cat FIRST --volumes NEXT… | tar --extract`.";
    VOLUME_DOUBTFUL = "volume/doubtful", Warning, Fail,
        "files may not be consecutive parts of one archive",
        "Parts written by `split` have no headers. If the archive has no checksums, a wrong order can go unnoticed.",
        "Give all parts of one archive in the correct order.";

    // --- members ---
    ENTRY_UNSAFE_PATH = "entry/unsafe-path", Error, Fail,
        "path leads out of the extraction directory",
        "An archive with absolute paths or `..` can overwrite files anywhere on the system.",
        "Do not extract the archive as root. Create it again with relative paths.";
    ENTRY_DUPLICATE = "entry/duplicate", Warning, Fail,
        "duplicate member",
        "Several members have the same name. A restore keeps the last one, but a program that searches for the name may read the first one.",
        "Find out which of the members you need, or run the backup again.";
    ENTRY_WRITTEN_OUTSIDE = "entry/written-outside", Error, Fail,
        "member is written through a link to a path outside the extraction directory",
        "The member's path looks harmless. However, a program that follows links will overwrite a file elsewhere, or change its mode and owner.",
        "Do not extract the archive with a program that follows links, especially as root. Find out who created the link, and run the backup again.";
    ENTRY_THROUGH_LINK = "entry/through-link", Warning, Fail,
        "member is written through a symbolic link",
        "The result depends on the program. Some follow the link, some replace it with a directory, and some refuse to extract the member.",
        "Check that the link points to the place where the file should be restored. After a restore, check that the link still exists.";
    ENTRY_LINK_OUTSIDE = "entry/link-outside", Warning, Fail,
        "symbolic link points out of the extraction directory",
        "The link's target is not in the archive. A second archive that is extracted into the same directory could use the link to write files outside that directory.",
        "No action is needed if you restore to the original location. To restore elsewhere, extract into an empty directory, and extract no other archive there.";
    ENTRY_LINK_LOOP = "entry/link-loop", Warning, Fail,
        "symbolic links form a loop or a chain that is too long",
        "Nothing can be opened through these links. They can also mislead a program that checks for dangerous paths. If a member's path contains one of these links, veritar cannot tell where the member would be written. The finding is then an error.",
        "Find out how the links were created.";
    ENTRY_HARDLINK = "entry/hardlink-target", Error, Fail,
        "hard link to a missing file",
        "A hard link has no content of its own, so it cannot be restored without its target.",
        "Run the backup again with the entire directory tree in one archive. Find out why the target was left out.";
    ENTRY_KIND_CHANGED = "entry/kind-changed", Error, Fail,
        "two members of different types have the same path",
        "A file and a directory cannot have the same path. Programs either stop, or leave out one of the two members and its content.",
        "Find out which of the members you need, or run the backup again.";
    ENTRY_COLLISION = "entry/collision", Warning, Fail,
        "paths differ only in case, Unicode form, or trailing dots and spaces",
        "On macOS and Windows, these paths are the same. The later member overwrites the earlier one. If the earlier one is a link, the later member is written to the link's target.",
        "Restore on a system that distinguishes these paths, such as Linux, and count the files afterwards.";
    ENTRY_RESERVED_NAME = "entry/reserved-name", Info, Fail,
        "name is reserved on Windows",
        "Windows cannot create files named `con`, `aux`, `nul` or similar, and it drops a trailing dot or space from a name.",
        "No action is needed unless you restore on Windows.";
    ENTRY_SPECIAL = "entry/special-file", Warning, Fail,
        "archive contains device files",
        "If root restores the archive, the device files are created. Any user who can open a block device can then read and write that disk. The finding is only a note for pipes, and for the device 0/0, which marks a deleted file in an overlay file system.",
        "No action is needed for a full system backup. For any other backup, find out where the device files come from.";
    ENTRY_SET_ID = "entry/set-id", Warning, Fail,
        "setuid or setgid files",
        "If root restores the archive, any user can run these programs with the privileges of the file's owner or group.",
        "No action is needed for a full system backup. For any other backup, remove the setuid and setgid bits, or extract the files without their stored permissions.";
    ENTRY_OPEN = "entry/world-writable", Warning, Fail,
        "world-writable files or directories",
        "After a restore, any user can change these files. Directories with the sticky bit are not reported.",
        "Restrict the permissions after the restore, and find out who changed the original permissions.";
    ENTRY_ODD_NAME = "entry/odd-name", Warning, Fail,
        "misleading name",
        "The name contains a control character, a line feed, an escape sequence or a character that changes the direction of text. A terminal may show a different name, and a script may read one name as two. Names that start with `-` or `~` are also reported, but only as a note.",
        "Inspect the names with `veritar list`, which shows such characters in escaped form. In commands, put `./` before a name that starts with `-` or `~`.";
    ENTRY_TIME = "entry/time", Warning, Fail,
        "modification time in the future",
        "A clock was wrong when the file was written, or is wrong now. Programs that copy only newer files will not replace this file. Times before 1970 are also reported, but only as a note, because some file systems cannot store them.",
        "Check the clocks of this machine and of the one that was backed up.";

    // --- rules ---
    RULES_NONE = "rules/none-fit", Error, Inconclusive,
        "no rules match this archive",
        "Without rules that say what the archive must contain, veritar cannot tell whether files are missing.",
        "To accept intact archives that no rules match, use `--allow-unknown`. To check for missing files, write rules with `veritar rules init`. You can also look up a built-in rule set with `veritar rules list`, and select it with `--rules ID`.";
    CONTENT_NO_BACKUP = "content/no-backup", Error, Fail,
        "member is named like a backup but does not contain one",
        "A failed command often leaves an empty file, zeros or an error message under the name of the backup.",
        "Check the exit status and error output of the command that wrote the member, then run the backup again.";
    CONTENT_NOT_CHECKED = "content/not-checked", Info, Inconclusive,
        "content of a member could not be checked",
        "The member may be a backup, but veritar cannot read it. Either it is encrypted with a different passphrase or key, or its format is not supported.",
        "Give the passphrase or key, or extract the member and test it with a program for its format.";
    RULES_CONTENT = "rules/content", Info, Fail,
        "the databases and dumps that were found are complete, but no rules describe the archive",
        "veritar recognises databases and dumps in any archive by their first bytes, and checks them. Without rules, veritar cannot tell whether other files are missing.",
        "No action is needed. To require specific members, use `--rules ID` or write your own rules.";
    RULES_SEVERAL = "rules/several-fit", Info, Fail,
        "several rule sets match, and the most specific was used",
        "A different rule set might give a different verdict.",
        "To choose the rule set yourself, use `--rules ID`.";
    RULES_OTHER_PRODUCT = "rules/other-product", Info, Inconclusive,
        "the rules of a second product find errors in the same members",
        "The archive must pass the rules of every product that veritar recognises in it. Without this requirement, someone could make a bad archive pass by adding a member that makes it look like the backup of a product with less strict rules.",
        "Review the errors that the second product's rules found. If the archive is a backup of only one product, choose that product's rule set with `--rules ID`.";
    RULES_OTHER_ROOT = "rules/other-folder", Warning, Fail,
        "another directory in the archive is not a usable backup",
        "The archive has a second copy of the product's directory, such as `swarm.old`. That copy does not pass the rules. The verdict applies only to the directory that the product uses.",
        "Restore only the directory that the product uses. If you need the second copy, archive and verify it separately.";
    RULES_IDLE = "rules/nothing-applied", Error, Inconclusive,
        "no rule of the rule set matched anything",
        "All rules in the set are optional and none matched, so the rule set checked nothing.",
        "Run `veritar rules show ID`, and check that the rule set is meant for this kind of archive.";
    RULES_NOT_JUDGED = "rules/not-judged", Warning, Fail,
        "completeness was not checked",
        "The archive could not be read to its end, so a member that seems to be missing may be in the unread part.",
        "Get an intact copy, and verify that copy.";
    RULE_MISSING = "rule/missing", Error, Fail,
        "required member is missing",
        "A restore needs this member.",
        "Run the backup again, and make sure that it includes the member.";
    RULES_MISPLACED = "rules/misplaced", Error, Fail,
        "backup is in a subdirectory of the archive",
        "The product expects the backup at the top level of the archive, and will not find it.",
        "Pack the content of the directory instead of the directory itself: `tar -C DIRECTORY -cf FILE .`.";
    RULE_TOO_MANY = "rule/too-many", Error, Fail,
        "more members than the rule allows",
        "The archive contains something unexpected, or two backups.",
        "List the archive with `veritar list`, and compare it with a good backup.";
    RULE_FORBIDDEN = "rule/forbidden", Error, Fail,
        "forbidden member is present",
        "The backup was taken from the wrong place, or while the product was in the wrong state.",
        "Read the rule with `veritar rules show ID` to find out why this member is forbidden.";
    RULE_KIND = "rule/kind", Error, Fail,
        "member has the wrong type",
        "For example, if the archive has a link or directory in place of a file, the file's content cannot be restored.",
        "Inspect the member with `veritar list`, then run the backup again.";
    RULE_SIZE = "rule/size", Error, Fail,
        "member size is outside the allowed range",
        "A required file that is empty or truncated cannot be restored.",
        "Inspect the member with `veritar list`, then run the backup again.";
    RULE_MODE = "rule/mode", Warning, Fail,
        "member permissions are too open",
        "After a restore, more users than intended can read the file. It may contain a secret, such as a private key.",
        "Restrict the permissions after the restore, and find out who changed the original permissions.";
    RULE_ENTRIES = "rule/entries", Error, Fail,
        "too few members",
        "The backup probably ended early. A crash between two members leaves an archive that is valid but incomplete.",
        "Run the backup again and check its log.";
    RULE_NOT_ENCRYPTED = "rule/not-encrypted", Warning, Fail,
        "archive is not encrypted",
        "Backups often contain private keys, password hashes or personal data, which are exposed to anyone who can read the file.",
        "Encrypt the archive. If other people had access to the file, treat the secrets in it as disclosed.";
    RULE_UNMATCHED = "rule/unmatched", Info, Fail,
        "optional rule matched nothing",
        "This is not a failure, but the rule checked nothing.",
        "No action is needed unless you expect the archive to contain such a member.";
    RULE_CAPTURE_CONFLICT = "rule/capture-conflict", Error, Fail,
        "members disagree about a value that must be the same in all of them",
        "The archive contains two different values, such as two versions or cluster IDs. Two backups were mixed, or one was edited by hand.",
        "Find out where each of the reported members comes from, then run the backup again.";
    // --- content of members ---
    PROBE_HARD_LINK = "probe/hard-link", Error, Inconclusive,
        "content of a hard link was not checked under this name",
        "A hard link has no content of its own. veritar checked the content only with the rules for the link's target. The rules for the link's own name may be different.",
        "Create the backup with `tar --hard-dereference`, which stores the content under each name. If the links are expected, use `--severity probe/hard-link=warning`.";
    PROBE_TOO_LARGE = "probe/too-large", Error, Inconclusive,
        "member is too large to check its content",
        "The member exceeds a size limit, so its content was not checked.",
        "If you trust the archive, raise the limit with `--limit probe-bytes=N`.";
    RAFT_LOG_DAMAGED = "raft/log-damaged", Error, Fail,
        "Raft log file is damaged",
        "The Raft log holds the state of the Swarm. Docker will refuse to start, or drop everything in the log after the damage.",
        "Run the backup again with Docker stopped, or use a backup of another manager. All managers have the same log.";
    RAFT_LOG_CUT = "raft/log-cut", Error, Fail,
        "Raft log file is truncated",
        "An unknown number of changes after this point are missing.",
        "Run the backup again with Docker stopped, and check whether the disk was full.";
    RAFT_LOG_TORN = "raft/log-torn", Warning, Fail,
        "last record of the Raft log is incomplete",
        "The machine stopped during a write, or the file was copied during a write. Docker drops the incomplete record when it starts. The backup can be restored, but the last change is lost.",
        "Stop Docker before the next backup.";
    RAFT_LOG_SHORT = "raft/log-short", Warning, Fail,
        "last Raft log file has no preallocated space",
        "Docker reserves free space at the end of this file. That space is missing, so the file may be truncated and lack the last changes. The space is also missing after Docker has repaired the log. A repair leaves a `.wal.broken` file. If the backup has such a file, the finding is only a note.",
        "Compare the file's size with the original on the manager, or search the messages of dockerd there for `repaired`. If Docker repaired the file, no action is needed.";
    RAFT_LOG_MISSING = "raft/log-missing", Error, Fail,
        "Raft log file is missing",
        "Docker reads the snapshot, and then the log files in numerical order. It refuses to start if there is a gap in that sequence. If only the last file is missing, Docker starts, but the latest changes are lost.",
        "Look for the file on the manager, and run the backup again.";
    RAFT_LOG_MIXED = "raft/log-mixed", Error, Fail,
        "Raft log files do not belong together",
        "Each log file must start with the last checksum of the previous file, but this one does not. One of the two files was truncated or replaced, or comes from another node or time. Docker will refuse to start.",
        "Run the backup again with Docker stopped. Never mix files from different managers or days.";
    RAFT_STRAY_BYTES = "raft/stray-bytes", Warning, Fail,
        "unexpected data in the unused part of a Raft log file",
        "Docker writes only zeros in this part, so something else changed the file. The data does not look like a lost log entry, and Docker ignores it. Possible causes are a failing disk, an editor, or a copy made while Docker was running.",
        "Find out what changed the file, then run the backup again.";
    RAFT_ENTRIES_MISSING = "raft/entries-missing", Error, Fail,
        "committed Raft log entries are missing",
        "The log records how many entries were committed. It contains fewer entries than that, so its end is missing. Docker will refuse to start.",
        "Run the backup again with Docker stopped.";
    RAFT_WRONG_NAME = "raft/wrong-name", Error, Fail,
        "Raft file has the wrong name",
        "Docker uses the file names to find the newest snapshot and to put the log files in order. With this name, it will read the wrong file, or find no file.",
        "Rename the file as the message says, and find out who changed its name.";
    RAFT_SNAPSHOT_DAMAGED = "raft/snapshot-damaged", Warning, Fail,
        "Raft snapshot is damaged",
        "Docker sets this snapshot aside, and starts from the previous one or from the start of the log. The log must then contain all changes since that point. If changes are missing, veritar reports a separate error.",
        "Check the disk that the backup was taken from, and run the backup again.";
    RAFT_SNAPSHOT_BROKEN = "raft/snapshot-broken", Warning, Fail,
        "Docker has set a damaged snapshot aside",
        "At an earlier start, Docker could not read this snapshot and used an older one. The disk or memory of that machine may be failing.",
        "Check the machine's hardware, and make sure that the newest snapshot and log are intact.";
    RAFT_SNAPSHOT_MISSING = "raft/snapshot-missing", Error, Fail,
        "Raft snapshot is missing",
        "The log contains only the changes since a snapshot, because the earlier entries were deleted. The cluster state cannot be rebuilt without that snapshot.",
        "Look for the directory `snap-v3-encrypted` on the manager, and run the backup again.";
    RAFT_SNAPSHOT_UNKNOWN = "raft/snapshot-unknown", Error, Fail,
        "Raft log does not continue from the newest snapshot",
        "Docker mentions every snapshot in the log, but this log does not mention the newest snapshot. The snapshot and the log therefore come from different times or nodes. This can happen if they are copied while Docker runs. Docker will refuse to start.",
        "Run the backup again with Docker stopped.";
    RAFT_NOT_AUTHENTIC = "raft/not-authentic", Error, Fail,
        "Raft data cannot be decrypted with the node's key",
        "The key file and the log come from different nodes or times, or the encrypted data was changed. Docker will refuse to start.",
        "Do not restore this backup. Run the backup again with Docker stopped.";
    SWARM_KEY_DAMAGED = "swarm/key-damaged", Error, Fail,
        "Swarm node key file is damaged",
        "This file contains the node's identity and the only copy of the key that decrypts the Raft log. Nothing in the backup can be decrypted without this file.",
        "Run the backup again.";
    SWARM_RAFT_KEY_MISSING = "swarm/raft-key-missing", Error, Fail,
        "Swarm node key file has no Raft key",
        "The Raft key decrypts the state of the Swarm. Managers store it in a header of `swarm-node.key`. Either this file comes from a worker, or a program removed the header.",
        "Run the backup again on a manager, and copy the file unchanged.";
    SWARM_KEY_IN_CLEAR = "swarm/key-in-clear", Info, Fail,
        "Raft key is not encrypted",
        "Autolock is off, so anyone who has the backup can read every secret of the Swarm, including passwords, certificates and the keys of the root CA.",
        "Encrypt the backup. Alternatively, turn autolock on with `docker swarm update --autolock=true`. A restore then needs the unlock key and `veritar unlock-swarm`.";
    SWARM_AUTOLOCKED = "swarm/autolocked", Warning, Fail,
        "Swarm is autolocked, so Docker's own restore procedure fails",
        "`docker swarm init --force-new-cluster` rejects the locked key file. `docker swarm unlock` waits for the other managers, which no longer exist (moby issue 36852).",
        "Keep the unlock key. To restore, unpack the backup and run `veritar unlock-swarm` before you start Docker.";
    SWARM_UNLOCK_KEY_NEEDED = "swarm/unlock-key-needed", Error, Inconclusive,
        "Swarm is locked, and no unlock key was given",
        "The encrypted data cannot be checked or restored without the unlock key, which is not part of any backup.",
        "Give the key with `--unlock-key-file`. To print the key, run `docker swarm unlock-key` on a running manager.";
    SWARM_UNLOCK_KEY_WRONG = "swarm/unlock-key-wrong", Error, Inconclusive,
        "wrong unlock key",
        "The key was rotated (`docker swarm unlock-key --rotate`) before or after this backup. A restore needs the key that was valid when the backup ran.",
        "Use the unlock key that was valid when the backup ran.";
    SWARM_CIPHER_UNKNOWN = "swarm/cipher-unknown", Error, Inconclusive,
        "unknown cipher for the Swarm's keys or log",
        "Neither the key nor the encrypted data could be checked. A newer version of Docker may have written them.",
        "Check for a newer version of veritar.";
    SWARM_STATE_DAMAGED = "swarm/state-damaged", Error, Fail,
        "Swarm state file is damaged",
        "Docker needs this file when it starts. The file contains the addresses of this node and of the other managers.",
        "Run the backup again with Docker stopped. You can also recreate this short file by hand, with the file of another node as a template.";
    SWARM_JOIN_IN_PROGRESS = "swarm/join-in-progress", Warning, Fail,
        "node was joining a Swarm during the backup",
        "The node had not finished joining, so its copy of the cluster state may be incomplete.",
        "Run the backup on a manager that joined earlier.";
    TEXT_NOT_TEXT = "text/not-text", Error, Fail,
        "text file contains binary data",
        "Programs cannot read the file. Part of it was overwritten by a disk block or a piece of another file, or it has the wrong encoding.",
        "Inspect the bytes at the reported offset. Take the file from another backup, or save the original as UTF-8.";
    TEXT_EMPTY = "text/empty", Error, Fail,
        "text file is empty",
        "The file was created but never written, or its content was lost. A restore would replace the settings with an empty file.",
        "Check the original file, then run the backup again.";
    JSON_MALFORMED = "json/malformed", Error, Fail,
        "invalid JSON or YAML",
        "The file was truncated, overwritten or replaced, so a restore cannot read it.",
        "Inspect the member with `veritar cat`, then run the backup again.";
    JSON_BEYOND = "json/beyond-reader", Error, Inconclusive,
        "JSON exceeds what veritar can read",
        "The document is valid JSON, but veritar could not check it, and other programs may disagree on how to read it. It has more than 127 levels of nesting, a number too large for a float, or half of a Unicode surrogate pair.",
        "Look at the reported position, and check that the program that wrote the file can read it.";
    JSON_DUPLICATE_KEY = "json/duplicate-key", Warning, Fail,
        "duplicate key in a JSON object",
        "Some programs use the first value and some the last, so the restored value depends on the program.",
        "Compare the file with the original. If the original has no duplicate, the backup was changed.";
    JSON_MEMBER_MISSING = "json/member-missing", Error, Fail,
        "JSON document lacks a required value",
        "The file is valid JSON, but lacks a value that the rule requires. Either it is the wrong document, or the value was lost.",
        "Print the member with `veritar cat`, and compare it with the original. Then run the backup again.";
    JSON_EMPTY = "json/empty", Error, Fail,
        "JSON document has no content",
        "The document is null, an empty object, or not an object. The file or database row that it comes from was emptied, or was never written.",
        "Print the member with `veritar cat`, and compare it with the original. Then run the backup again.";
    JSON_UNFIT = "json/unfit-value", Warning, Fail,
        "JSON value has an unexpected type",
        "A rule reads this value, for example as a version or as the name of another member. The checks that need the value were skipped.",
        "Inspect the member with `veritar cat`. If it is correct, change the rule to select the right value.";
    INSPECT_MALFORMED = "inspect/malformed", Error, Fail,
        "invalid `docker inspect` output",
        "A restore reads the container's configuration from this file. The file was truncated or overwritten, or `docker inspect` failed during the backup.",
        "Inspect the member with `veritar cat`, then run the backup again.";
    INSPECT_WRONG_CONTAINER = "inspect/wrong-container", Error, Fail,
        "`docker inspect` output describes another container",
        "Files were mixed up or renamed. A restore would give one container the configuration of another.",
        "Compare the `docker inspect` files in the archive with each other, and run the backup again.";
    DIGEST_MISMATCH = "digest/mismatch", Error, Fail,
        "file does not match the SHA-256 in its name",
        "The file was changed or truncated after it was named. Programs that check the digest will reject it, and other programs will use damaged data.",
        "Compare the file with the original, then run the backup again.";
    REGISTRY_BLOB_DIGEST = "registry/blob-digest", Error, Fail,
        "blob does not match its SHA-256",
        "A blob is a file that holds part of an image, such as an image layer. This blob was changed or truncated, either in the registry's storage or during the backup. Images that use it cannot be pulled.",
        "Check the blob in the registry's storage. If it is damaged there too, push the image again from a machine that still has it.";
    REGISTRY_BLOB_MISPLACED = "registry/blob-misplaced", Error, Fail,
        "blob is in the wrong place",
        "The registry looks up blobs by path, so it will not find this one. The file was moved or renamed during the backup.",
        "Compare the path with the one in the registry's storage.";
    REGISTRY_BLOB_EMPTY = "registry/blob-empty", Warning, Fail,
        "blob is empty",
        "Image layers and manifests are never empty. The disk was full, or the copy failed.",
        "Compare the blob with the one in the registry's storage, then run the backup again.";
    REGISTRY_LINK_MALFORMED = "registry/link-malformed", Error, Fail,
        "invalid registry link file",
        "A link file must contain only `sha256:` and 64 lower-case hexadecimal digits. This file contains something else, so the tag, manifest or image layer that it stands for cannot be pulled. After a crash or on a full disk, link files can be empty.",
        "Check the link in the registry's storage. If it is wrong there too, push the image again.";
    REGISTRY_LINK_ELSEWHERE = "registry/link-elsewhere", Error, Fail,
        "registry link does not match the digest in its path",
        "Links were mixed up or edited. A client that requests this digest will receive a different blob, and reject it.",
        "Check the link in the registry's storage. If it is wrong there too, push the image again.";
    REGISTRY_MANIFEST_MALFORMED = "registry/manifest-malformed", Warning, Fail,
        "incomplete manifest",
        "A blob looks like a manifest, but lacks required fields. Its image cannot be pulled, and veritar cannot tell which other blobs the image needs.",
        "Inspect the blob with `veritar cat`. If the blob matches its digest, the manifest was already incomplete when it was pushed.";
    BBOLT_META = "bbolt/meta", Error, Fail,
        "bbolt database has no valid meta page",
        "A bbolt database starts with two meta pages, and cannot be opened if both are invalid. The file is damaged, or it is not a bbolt database.",
        "Use another backup. Check the first bytes of the file to see what it is.";
    BBOLT_META_COPY = "bbolt/meta-copy", Warning, Fail,
        "one of two bbolt meta pages is damaged",
        "bbolt will use the other meta page. If the damaged page was the newer one, the last transaction is lost.",
        "Run the backup again if the original database still exists. Check whether the file was copied while a program was writing to it.";
    BBOLT_TREE = "bbolt/tree", Error, Fail,
        "bbolt database has damaged pages",
        "Keys in these pages cannot be found, and a program that opens the file may crash. Typical causes are a flipped bit and a copy made during writes.",
        "Use another backup. If there is none, try `bbolt check` and `bbolt surgery` on a copy.";
    BBOLT_FREELIST = "bbolt/freelist", Error, Fail,
        "bbolt freelist is damaged",
        "The freelist says which pages are unused. A program that writes to the database will crash, or overwrite pages that are in use.",
        "Use another backup. If there is none, run `bbolt surgery freelist abandon` on a copy, so that bbolt rebuilds the list.";
    BBOLT_LOST = "bbolt/lost-pages", Warning, Fail,
        "bbolt database has unreachable pages",
        "Some pages are neither in use nor marked as free. bbolt never leaves such pages, so they may hold lost data. All other data is intact.",
        "Compare the number of keys with that of the original database. `bbolt compact` writes a copy without these pages.";
    BBOLT_TRUNCATED = "bbolt/truncated", Error, Fail,
        "bbolt database is truncated",
        "The missing pages contain keys, or references to other pages. A program that tries to read them will stop with an error, or be killed by SIGBUS.",
        "Use another backup. Check for a full disk or an interrupted transfer.";
    ETCD_DIGEST = "etcd/digest", Error, Fail,
        "etcd snapshot digest mismatch",
        "The file differs from what etcd wrote, so `etcdctl snapshot restore` will reject it.",
        "Take another snapshot. Use `--skip-hash-check` only as a last resort, because it restores damaged data without a warning.";
    ETCD_NO_DIGEST = "etcd/no-digest", Error, Fail,
        "etcd snapshot has no digest",
        "A restore will reject the file. `etcdctl snapshot save` always writes a digest into the last 32 bytes. Either these bytes were lost, or the file is a copy of `member/snap/db` from etcd's data directory. Such a copy may be inconsistent if etcd was running.",
        "Take a snapshot with `etcdctl snapshot save`. If this is the only backup, restore it with `etcdctl snapshot restore --skip-hash-check`.";
    ETCD_NO_KEYS = "etcd/no-keys", Error, Fail,
        "bbolt database is not an etcd snapshot",
        "Every etcd database has a bucket named `key`. This database has no such bucket, so it belongs to another program.",
        "Find out what was stored under the snapshot's name.";
    ETCD_REVISIONS = "etcd/missing-revisions", Error, Fail,
        "etcd snapshot lacks revisions",
        "A restore will succeed, but keys will be missing or outdated. etcd gives each change a revision number, and some numbers are missing from the snapshot. Compaction did not cause these gaps. Gaps can be harmless after a migration from etcd 2, until the first compaction. This check cannot find every loss. It does not notice if the newest changes are missing, or if a key is missing that has not changed since the last compaction.",
        "Use another backup, or take another snapshot if the running etcd still has the keys.";
    ETCD_FEW_KEYS = "etcd/few-keys", Error, Fail,
        "etcd snapshot has too few keys",
        "The snapshot is intact but nearly empty. It was taken from a new or emptied etcd, and restoring it would lose your data.",
        "Use an older backup. Check that the backup job connects to the right etcd, and that this etcd has not lost its data directory.";
    ETCD_ALARM = "etcd/alarm", Error, Fail,
        "etcd alarm is active",
        "Alarms are stored in the snapshot, so a restored etcd also refuses writes until you clear the alarm. The alarm CORRUPT means that the etcd servers had different data, so the data in this snapshot may be wrong. The alarm NOSPACE means that the database was full. The data is then still complete, so NOSPACE causes only a warning.",
        "For CORRUPT, use an earlier backup. For NOSPACE, compact and defragment etcd, run `etcdctl alarm disarm`, and take another snapshot.";
    ETCD_INCONSISTENT = "etcd/inconsistent", Error, Fail,
        "etcd snapshot is inconsistent",
        "etcd never writes such a database. The database was damaged or changed. Its digest can still match, if the damage happened before the digest was computed. After a restore, etcd will fail to start or will lack data.",
        "Use another backup, or take another snapshot. Check the disk of the etcd server for errors.";
    CHECKSUM_MISMATCH = "checksum/mismatch", Error, Fail,
        "file does not match its checksum",
        "The archive contains checksums of its own files, and this file has changed since they were computed. A restore will produce wrong data, or refuse to start.",
        "Get an intact copy of the archive. If there is none, run the backup again and check the disks.";
    CHECKSUM_MISSING = "checksum/missing", Error, Fail,
        "listed file is missing from the archive",
        "The archive contains a list of its own files. This file is on the list, but not in the archive.",
        "Check that all parts of the backup were archived, then run the backup again.";
    CHECKSUM_UNLISTED = "checksum/unlisted", Error, Fail,
        "file is missing from the list of checksums",
        "The list should cover every file. This file was added later or belongs to another backup, and nothing confirms that it is intact.",
        "Compare the archive with another backup. Keep other files out of the backup's directory.";
    CHECKSUM_LIST = "checksum/damaged-list", Error, Fail,
        "list of checksums is damaged",
        "Some checksums in the list cannot be read, so the files that they belong to were not checked.",
        "Get an intact copy of the archive. If you know that the files are good, you can create the list again.";
    CHECKSUM_NOT_COMPARED = "checksum/not-compared", Error, Inconclusive,
        "listed files were not compared with their checksums",
        "Damage to these files may go unnoticed. For example, veritar cannot check a listed file whose path points outside the archive.",
        "Follow the advice in the message.";
    POSTGRES_WAL_MISSING = "postgres/wal-missing", Error, Fail,
        "WAL that the backup needs is missing",
        "PostgreSQL must replay part of its write-ahead log (WAL) to start from this backup. The control file or backup label says which part. If the WAL is archived separately, a restore needs `restore_command` and the file recovery.signal.",
        "Include `pg_wal` in the backup, even if it is a link to another disk. With `pg_basebackup`, use `-X stream` or `-X fetch`, and keep all files that it writes. If you archive the WAL separately, use `--severity postgres/wal-missing=warning`.";
    POSTGRES_WAL = "postgres/wal-damaged", Error, Fail,
        "WAL is damaged",
        "PostgreSQL stops replaying the WAL at the damage, and will not start from this backup.",
        "Take the damaged WAL file from your WAL archive or from an intact copy of the backup. If you have neither, run the backup again.";
    POSTGRES_CONTROL = "postgres/control-file", Error, Fail,
        "control file or backup label is damaged",
        "PostgreSQL does not start without this file.",
        "Get an intact copy, or run the backup again.";
    POSTGRES_INCREMENTAL = "postgres/incremental-backup", Error, Fail,
        "incremental backup lacks the backup that it is based on",
        "This backup contains only the pages that changed since the previous backup. PostgreSQL will refuse to start from this backup alone.",
        "Use `pg_combinebackup` to combine this backup with the full backup and all incremental backups in between, then verify the result.";
    POSTGRES_FOLDER = "postgres/missing-folder", Error, Fail,
        "PostgreSQL data directory is incomplete",
        "PostgreSQL will not start, or will be unable to open some databases and tables.",
        "Use `pg_basebackup`. Alternatively, back up the entire data directory, and also the directories that the links in `pg_tblspc` point to.";
    POSTGRES_MODE = "postgres/folder-mode", Warning, Fail,
        "PostgreSQL data directory is accessible to other users",
        "PostgreSQL refuses to start with these permissions. The program that copied the directory did not preserve them.",
        "After a restore, run `chmod 0700` on the directory. PostgreSQL container images do this automatically.";
    POSTGRES_UNDECIDED = "postgres/undecided", Error, Inconclusive,
        "PostgreSQL backup may be incomplete",
        "Without a manifest, the only way to tell whether the backup is complete is to start a server from it.",
        "If the backup consists of several archives, verify them together. You can also try to start PostgreSQL from a copy of the backup. Use `pg_basebackup` for future backups.";
    POSTGRES_PAGE = "postgres/damaged-page", Error, Fail,
        "pages of a table do not match their checksums",
        "PostgreSQL refuses to read these pages, so queries and dumps of the table will fail.",
        "Use another backup. If there is none, check the server with `pg_checksums`, and dump what is still readable.";
    POSTGRES_TOC = "postgres/damaged-toc", Error, Fail,
        "table of contents of a dump is damaged",
        "pg_restore cannot read a dump without its table of contents.",
        "Get an intact copy, or run `pg_dump` again.";
    POSTGRES_ROWS = "postgres/truncated-rows", Error, Fail,
        "rows of a table are truncated",
        "pg_restore will restore only part of the table's rows, or none at all. It will not report an error.",
        "Get an intact copy, or run `pg_dump` again.";
    POSTGRES_BLOCK = "postgres/damaged-dump", Error, Fail,
        "dump is truncated or damaged",
        "pg_restore will restore the data before the damage, and then stop with an error.",
        "Get an intact copy, or run `pg_dump` again and check its exit status.";
    POSTGRES_ORDER = "postgres/repacked-dump", Warning, Fail,
        "dump was repacked, and pg_restore cannot read it",
        "pg_restore reads a dump sequentially, so the members must keep the names and the order that pg_dump gave them.",
        "Extract the dump into an empty directory, and give that directory to `pg_restore`. In future, keep the file exactly as pg_dump wrote it.";
    DUMP_NO_TABLE = "dump/no-table", Warning, Fail,
        "database dump has no tables",
        "The database was probably empty. The job may have run before the tables were created, or connected to the wrong server or database. Options such as `--section` also leave out tables.",
        "Check the server and database name in the backup command. If the database is meant to be empty, use `--severity dump/no-table=info`.";
    DUMP_NO_ROWS = "dump/no-rows", Warning, Fail,
        "database dump has tables but no rows",
        "Either the application has not stored any data in this database, or an option such as `--schema-only` or `--no-data` left out the rows.",
        "Check the server and options in the backup command. If you only want the schema, use `--severity dump/no-rows=info`.";
    DUMP_NO_SCHEMA = "dump/missing-schema", Warning, Fail,
        "database dump has tables in a schema that it does not create",
        "`pg_dump --table` dumps a table, but not the `CREATE SCHEMA` statement for its schema. In a new database, that schema does not exist, so psql and pg_restore cannot restore the table.",
        "To restore this dump, run `CREATE SCHEMA` first. In future, use `pg_dump --schema`, or dump the entire database.";
    DUMP_CHARACTERS = "dump/lost-characters", Warning, Fail,
        "characters were replaced when the database was dumped",
        "The tables use utf8mb4, but the dump uses a smaller character set. Emoji and rare characters became question marks. This also affects file names that are stored in the database.",
        "Dump the database again with `--default-character-set=utf8mb4`.";
    SQL_TRUNCATED = "sql/truncated-dump", Error, Fail,
        "SQL dump is truncated",
        "The last tables and rows are missing, and a restore may not report the loss. The dump was interrupted, the disk was full, or a copy ended early. A pipeline such as `pg_dump | gzip` hides the failure unless you use `set -o pipefail`.",
        "Copy the file again from its source, or run the dump again and check its exit status.";
    SQL_COLUMNS = "sql/wrong-columns", Error, Fail,
        "row has the wrong number of columns",
        "Part of the dump was lost or overwritten. A restore will stop at this row, and leave out all rows of the same SQL statement.",
        "Get an intact copy, or run the dump again.";
    SQL_MESSAGE = "sql/program-message", Error, Fail,
        "SQL dump contains a message from a program",
        "The dump program reported a problem, or error output was mixed into the dump by `2>&1`, `ssh` or `docker exec --tty`. A restore will stop there, or skip the affected statement.",
        "Fix the reported problem and run the dump again. Keep standard error out of the dump. If the only messages are warnings at the top of the file, you can instead delete them from a copy of the dump.";
    SQL_SYNTAX = "sql/syntax-error", Error, Fail,
        "SQL dump has a syntax error",
        "Another program wrote a message into the dump, or part of the dump was lost. A restore will stop there, or leave out what follows.",
        "Get an intact copy, or run the dump again and keep standard error out of it. If a stray message is the only problem, you can delete the message from a copy of the dump.";
    SQL_NOT_TEXT = "sql/not-text", Error, Fail,
        "SQL dump contains binary data",
        "Dump programs never write these bytes. A disk block was lost, for example in a crash, or bytes were changed. A restore will stop there.",
        "Get an intact copy, or run the dump again.";
    SQL_NO_DATABASE = "sql/database-missing", Error, Fail,
        "dump lacks a required database",
        "The dump is not truncated, but it contains only roles or other databases.",
        "Run `pg_dumpall` without `--globals-only` or `--exclude-database`, and check that it connects to the right server.";
    SQL_NO_END = "sql/no-end-marker", Error, Inconclusive,
        "SQL dump has no end marker",
        "Dump programs normally write a last line that marks the end. Without that line, veritar cannot tell whether the dump is truncated. Options such as `--compact` leave out the line. The dump may also come from a program that veritar does not know.",
        "Use pg_dump, mysqldump, mariadb-dump or sqlite3 without options such as `--compact`. To accept the dump as it is, use `--severity sql/no-end-marker=warning`.";
    SQL_UNKNOWN = "sql/unknown-dump", Error, Inconclusive,
        "not a SQL dump",
        "The file does not start like a SQL dump. It may be a dump in another format, or a different file with the same name.",
        "Inspect its first lines with `veritar cat`, and check the command that wrote it.";
    SQLITE_HEADER = "sqlite/header", Error, Fail,
        "SQLite database has no valid header",
        "SQLite will refuse to open the file. Its start is damaged, or it is not an SQLite database.",
        "Use another backup. If the database is encrypted, for example by SQLCipher, check it with the program that wrote it.";
    SQLITE_TRUNCATED = "sqlite/truncated", Error, Fail,
        "SQLite database is truncated",
        "The missing pages contain rows of tables or indexes. SQLite will report a malformed database.",
        "Copy the file again from its source, or use another backup. Check for a full disk or an interrupted transfer.";
    SQLITE_TREE = "sqlite/damaged-pages", Error, Fail,
        "SQLite database has damaged pages",
        "The rows in these pages cannot be read. Typical causes are a lost disk block, and a copy made with `cp` or `tar` while a program was writing to the database.",
        "Use another backup. If there is none, copy the database and run `sqlite3 COPY .recover`. In future, make backups with `sqlite3 DATABASE \".backup FILE\"`.";
    SQLITE_FREELIST = "sqlite/freelist", Error, Fail,
        "SQLite freelist or pointer map is damaged",
        "SQLite uses these lists to keep track of free and used pages. A program that writes to the database will fail, or overwrite pages that are in use.",
        "Use another backup. If there is none, copy the tables into a new database with `VACUUM INTO` in sqlite3.";
    SQLITE_LOST = "sqlite/lost-pages", Error, Fail,
        "SQLite database has unreachable pages",
        "Some pages are neither in use nor marked as free. SQLite never leaves such pages, so they may hold rows that are now missing.",
        "Use another backup. If there is none, compare the number of rows with that of the original database.";
    SQLITE_LOG = "sqlite/write-ahead-log", Warning, Fail,
        "SQLite database has a write-ahead log next to it",
        "The database is in use, or was copied while it was in use. The latest changes are in the file DATABASE-wal. If veritar did not check these changes, the message says so.",
        "Back up the database with `sqlite3 DATABASE \".backup FILE\"`, which includes the latest changes.";
    SQLITE_STALE_LOG = "sqlite/stale-log", Error, Fail,
        "SQLite write-ahead log is older than its database",
        "SQLite applies the log when it opens the database. The outdated log then overwrites newer tables and rows, without a warning.",
        "Restore the database without the file DATABASE-wal. In future, make backups with `sqlite3 DATABASE \".backup FILE\"`.";
    SQLITE_JOURNAL = "sqlite/rollback-journal", Warning, Fail,
        "SQLite database was copied during a transaction",
        "When SQLite opens the database, it uses the file DATABASE-journal to undo the transaction. Without that file, the database may be damaged.",
        "Restore the database together with DATABASE-journal. In future, make backups with `sqlite3 DATABASE \".backup FILE\"`, which writes a single file.";
    SQLITE_NO_TABLE = "sqlite/missing-table", Error, Fail,
        "SQLite database lacks a table",
        "The file is a valid database, but not the expected one. sqlite3 creates an empty database if it is given a wrong path.",
        "Use an older backup, and check the database path in the backup command.";
    GIT_BUNDLE = "git/damaged-bundle", Error, Fail,
        "Git bundle is damaged",
        "Git will refuse to clone or fetch from the bundle, so the repository cannot be restored. `git bundle verify` may still pass, because it does not read the objects.",
        "Get an intact copy, or back up the repository again.";
    GIT_OBJECT = "git/missing-object", Error, Fail,
        "Git bundle lacks objects",
        "Git will refuse to clone from the bundle, although `git bundle verify` may pass. The repository may have been cloned with `--depth` or `--filter`. The bundle's header may also be damaged, because no checksum protects it.",
        "Get an intact copy, or back up the repository again. Make the bundle from the repository on the server, or from a clone made with `git clone --mirror`.";
    GIT_INCREMENTAL = "git/incremental-bundle", Warning, Fail,
        "Git bundle is incremental",
        "The bundle contains only what was added since an earlier bundle. Git cannot clone from this bundle alone.",
        "Keep the last full bundle and all bundles since then, or write a new full bundle with `git bundle create FILE --all`.";
    GIT_UNKNOWN = "git/unknown-bundle", Error, Inconclusive,
        "Git bundle has an unknown format",
        "The content was not checked. A newer version of Git may have written the bundle, or its header is damaged.",
        "Test the bundle with `git clone FILE`, and check for a newer version of veritar.";
    REFERENCE_MISSING = "reference/missing", Error, Fail,
        "referenced item is missing from the archive",
        "A member refers to an item that is not in the archive, so that member cannot be restored or used. For example, a text file names a missing file, a tag has no manifest, or an image lacks a layer.",
        "If the item still exists on the original system, run the backup again. If it is gone there too, recreate the item or remove the reference.";
    REFERENCE_INCOMPLETE = "reference/incomplete", Error, Fail,
        "referenced item is incomplete",
        "The item cannot be used because part of it is missing. For example, an image lacks a layer, or a multi-platform image has no image for any of its platforms. Other findings list the missing parts.",
        "Push the image again, then run the backup again.";
    REFERENCE_DUPLICATE = "reference/duplicate", Warning, Fail,
        "two members have the same key",
        "The two members share a value that must be unique, such as the primary key of a database row. A restore will keep only one of the two members, or stop.",
        "Compare the two members. Rows from two backups may have been mixed.";
    IMAGE_LAYERS = "image/layers", Error, Fail,
        "image layers do not match the image's configuration",
        "The configuration of an image lists the digests of its layers in order. These layers differ from that list, so container engines will reject the image.",
        "Build and push the image again, then run the backup again.";
    IMAGE_LAYER_REFUSED = "image/layer-refused", Error, Fail,
        "image layer is rejected by a container engine",
        "Such a layer is accepted by only one of dockerd and containerd. The other rejects it.",
        "Build and push the image again, then run the backup again.";
    IMAGE_NAME = "image/name", Error, Fail,
        "image name contains upper-case letters",
        "Container engines accept only lower-case names, so `docker load` will stop at this image.",
        "Give the image a lower-case name with `docker tag`, and save it under that name.";
    IMAGE_NOT_UNPACKED = "image/not-unpacked", Info, Fail,
        "some image layers were not unpacked",
        "Unpacking takes several times as long as comparing digests, so veritar limits how many bytes of a registry's image layers it unpacks. For the remaining layers, only the digests were compared.",
        "To unpack more, for example in a weekly run, use `--limit layer-bytes=N`.";
    REFERENCE_UNLINKED = "reference/unlinked", Error, Fail,
        "referenced blob is not linked in its repository",
        "A registry serves a blob only if the repository has a link file for it. This blob exists, but its link file is missing, so it cannot be pulled.",
        "Check the repository's directory in the registry's storage. If the link is missing there too, push the image again.";
    REFERENCE_SIZE = "reference/size", Warning, Fail,
        "referenced item has an unexpected size",
        "The item was truncated or changed, or its size was recorded incorrectly. Some clients will refuse to load it.",
        "Compare the item with the original. If their digests match, the item is intact and only the recorded size is wrong.";
    RULE_GAP = "rule/gap", Error, Fail,
        "gap in numbered members",
        "The members are numbered, like the rows of a table, and one number is missing. A restore would not notice the loss.",
        "Run the backup again. If the gap remains, ask the vendor before you rely on the backup.";
    RULE_CONDITION_UNKNOWN = "rule/condition-unknown", Info, Fail,
        "cannot tell whether a rule applies",
        "The rule applies only to some versions of the product, and veritar cannot tell which version wrote this archive. The rule therefore checked nothing.",
        "No action is needed if the other rules pass.";
    RULE_DECLINED = "rules/declined", Error, Inconclusive,
        "product or version is recognised but not supported",
        "This product has its own way of making and restoring backups, so a pass from veritar would be meaningless.",
        "Use the tool that the message names, or give your own rules with `--rules`.";
    RULE_TOO_OLD = "rule/too-old", Error, Fail,
        "backup is too old",
        "A restore would lose all changes since this backup. The backup job may have stopped without anyone noticing.",
        "Run a backup now, and find out why no newer backup was made.";
    RULE_AGE_UNKNOWN = "rule/age-unknown", Warning, Fail,
        "age of the backup is unknown",
        "A rule limits the age, but no member has a modification time. The rule therefore checked nothing.",
        "In the rule file, add a `[[capture]]` rule that extracts the time from a member's name. Give the captured value a name, and set `max-age.time` to that name. Alternatively, remove `max-age`.";
    RULE_SHRUNK = "rule/shrunk", Error, Fail,
        "archive is much smaller than the previous one",
        "Data rarely shrinks between two backups, so some data is probably missing. By default, an archive of less than half the previous size causes a warning, not an error. If a rule sets `min-size-ratio`, an archive below that ratio fails.",
        "Compare the two archives with `veritar diff`. If the new size is correct, use `--severity rule/shrunk=warning` for this run, or compare with a different archive by using `--previous`.";
    // --- private keys ---
    KEY_EMPTY = "key/empty", Error, Fail,
        "private key file is empty",
        "The product does not start with an empty key, and the key cannot be recovered from the rest of the archive.",
        "Take the key from another backup or from the node. Then find out what emptied the file, such as a full disk.";
    KEY_NONE = "key/none", Error, Fail,
        "no private key in the file",
        "The file contains something else, such as a certificate, a signing request, a public key or an error message.",
        "Look for the key in another file, because two file names may have been mixed up.";
    KEY_DAMAGED = "key/damaged", Error, Fail,
        "private key is damaged",
        "Programs will reject the file, so services that need the key will not start after a restore.",
        "Take the key from an older backup or from the node. If only a BEGIN or END line is damaged, correct it in a text editor and verify again.";
    KEY_INCONSISTENT = "key/inconsistent", Error, Fail,
        "private key is inconsistent",
        "The file can be parsed, but the numbers in the key do not match each other. Signatures made with this key will be rejected. Bits were changed, or two keys were mixed.",
        "Take the key from an older backup or from the node, and check that it matches the certificate.";
    KEY_WEAK = "key/weak", Warning, Fail,
        "private key is too short",
        "Current programs reject RSA keys below 2048 bits and elliptic-curve keys below 224 bits. An attacker may also be able to decrypt recorded traffic.",
        "After the restore, replace the key and the certificates issued for it.";
    KEY_ENCRYPTED = "key/encrypted", Info, Fail,
        "private key is passphrase-encrypted",
        "The key cannot be used without its passphrase. Its encrypted part was not checked.",
        "Make sure that the passphrase will be available for a restore.";
    KEY_UNKNOWN_ALGORITHM = "key/unknown-algorithm", Info, Fail,
        "unsupported private key algorithm",
        "veritar can parse the file, but could not check whether the key is consistent or matches a certificate.",
        "Check the key with `openssl pkey -in FILE -check -noout`. For an OpenSSH key, use `ssh-keygen -y -f FILE`.";
    KEY_SEVERAL = "key/several", Warning, Fail,
        "several private keys in one file",
        "Programs silently use one of the keys, which may be the wrong one.",
        "Keep only the key that belongs to the certificate.";
    KEY_IRREGULAR = "key/irregular", Warning, Fail,
        "unexpected data in a private key file",
        "The key itself is intact, and programs ignore the extra data. However, the file was changed after it was written.",
        "Compare the file with another copy.";
    // --- certificates ---
    CERTIFICATE_EMPTY = "certificate/empty", Error, Fail,
        "certificate file is empty",
        "Services that need the certificate will not start after a restore.",
        "Take the file from another backup or from the node. If the product normally leaves this file empty, set `empty = \"allowed\"` in the rule.";
    CERTIFICATE_NONE = "certificate/none", Error, Fail,
        "no certificate in the file",
        "The file contains something else, such as a key, a signing request or an error message.",
        "Replace the file with the certificate. If the file contains a signing request, send the request to the CA to get the certificate.";
    CERTIFICATE_DAMAGED = "certificate/damaged", Error, Fail,
        "certificate is damaged",
        "Programs will reject the file, or silently skip the certificate and fail when they need it.",
        "Take the certificate from another copy, or get it from a running server with `openssl s_client -showcerts`.";
    CERTIFICATE_SIGNATURE = "certificate/signature", Error, Fail,
        "invalid certificate signature",
        "The certificate was changed after it was signed, so clients will reject it. The signature can also differ because the CA has changed its key. If an earlier key of the CA may have signed the certificate, the finding is a warning. `docker swarm ca --rotate` signs the CA's new certificate with the CA's old key. For a certificate of this kind, the finding is only a note.",
        "Get another copy of the certificate, and compare the two.";
    CERTIFICATE_EXPIRED = "certificate/expired", Error, Fail,
        "certificate is expired",
        "Connections that depend on the certificate will be refused after a restore. If other certificates in the same file are still valid, the finding is only a warning. A Swarm can be restored with an expired node certificate, but not with an expired root CA.",
        "Renew the certificate before or right after the restore. To restore a Swarm node, remove `docker-state.json` before you start Docker. `docker swarm init --force-new-cluster` then renews the node's certificate. For the root CA of a Swarm, run `docker swarm ca --rotate` in the running cluster, then run the backup again. To check whether certificates are valid on a different date, use `--at`.";
    CERTIFICATE_NOT_YET_VALID = "certificate/not-yet-valid", Error, Fail,
        "certificate is not valid yet",
        "Connections that depend on the certificate will be refused until it becomes valid. Usually, a clock was wrong when the certificate was issued, or the date given with `--at` is wrong.",
        "Check the clocks and the date. If the certificate is wrong, issue it again.";
    CERTIFICATE_EXPIRES_SOON = "certificate/expires-soon", Warning, Fail,
        "certificate expires soon",
        "A restored system will work at first, but will fail when the certificate expires. The rule file decides how many days before that date veritar warns.",
        "Renew the certificate now, then run the backup again.";
    CERTIFICATE_WEAK = "certificate/weak", Warning, Fail,
        "certificate uses a weak key or signature",
        "Current programs reject RSA keys below 2048 bits, and signatures that use SHA-1 or MD5. The restored system may reject its own certificate.",
        "Issue the certificate again with a strong key and SHA-256.";
    CERTIFICATE_UNKNOWN_ALGORITHM = "certificate/unknown-algorithm", Info, Fail,
        "unsupported certificate signature algorithm",
        "The certificate can be parsed, but its signature was not checked.",
        "Check the certificate with `openssl verify -CAfile CA FILE`.";
    CERTIFICATE_TOO_MANY = "certificate/too-many", Error, Inconclusive,
        "too many certificates in one file",
        "The certificates beyond the limit were not checked.",
        "If you trust the archive, raise the limit with `--limit certificates=N`.";
    CERTIFICATE_IRREGULAR = "certificate/irregular", Warning, Fail,
        "unexpected data in a certificate file",
        "Programs ignore the extra data and read the certificate. However, the file was changed after it was written, or it contains a private key. Anyone who can read this file can also read such a key.",
        "Compare the file with another copy. If the file contains a private key, treat the key as disclosed.";
    CERTIFICATE_NO_AUTHORITY = "certificate/no-authority", Error, Fail,
        "certificate is not a CA certificate",
        "The file should contain a CA certificate, but contains the certificate of a server or user. After a restore, clients will reject all certificates that the product issues with this certificate as its CA.",
        "Compare the files with those on the node, then run the backup again.";
    CERTIFICATE_KEY_MISMATCH = "certificate/key-mismatch", Error, Fail,
        "private key does not match the certificate",
        "The service that uses this pair will refuse to start, or every connection to it will fail. A renewed certificate usually comes with a new key, and the backup may have only one of the two new files.",
        "Find the matching key and certificate on the node, then run the backup again.";
    CERTIFICATE_NOT_ISSUED = "certificate/not-issued", Error, Fail,
        "certificate was not issued by the CA next to it",
        "Clients that trust this CA will reject the certificate, so parts of the restored system cannot connect to each other. If the CA has the right name but a different key, either the CA belongs to another cluster, or its key was rotated.",
        "Compare the files with those on the node, then run the backup again.";
    CERTIFICATE_UNPAIRED = "certificate/unpaired", Warning, Fail,
        "private key or certificate without its counterpart",
        "A service needs both the certificate and its private key. Without the key, the certificate must be issued again after a restore. The key of a CA may be stored elsewhere on purpose.",
        "Compare the files with those on the node, then run the backup again.";
    CERTIFICATE_NOT_COMPARED = "certificate/not-compared", Info, Fail,
        "key, certificate and CA could not be compared",
        "The key is encrypted or uses an unsupported algorithm, so veritar cannot tell whether the files belong together.",
        "Check that `openssl pkey -pubout` and `openssl x509 -pubkey` print the same key. Check the chain with `openssl verify -CAfile CA FILE`.";
    RULE_TAR_POLICY = "rule/archive-form", Error, Fail,
        "archive format violates the rule set",
        "The product never writes an archive like this one. For example, the end-of-archive marker is missing, or extra data follows it.",
        "Review the finding that the message refers to, then run the backup again.";
    // --- several backups of one cluster ---
    AUDIT_PART_MISSING = "audit/part-missing", Error, Fail,
        "a part of the cluster has no backup",
        "Without a Swarm backup, services, networks, secrets and configs are lost. Without a UCP backup, users and access control are lost. DTR needs two backups: one for the images, and one for the metadata, which holds the names of the images.",
        "Back up this part now. If the cluster is lost, look for another copy, or restore the other parts. If the cluster never had this part, use `--parts` to list the parts that the cluster does have.";
    AUDIT_PART_STALE = "audit/part-stale", Error, Fail,
        "the backup of one part is much older than the others",
        "After a restore, the other parts could refer to data that this older backup lacks.",
        "Back up this part now, and find out why its backups stopped. If you back up this part less often on purpose, raise `--max-distance`.";
    AUDIT_PART_DAMAGED = "audit/part-failed", Error, Fail,
        "the backup of one part does not pass",
        "The part cannot be restored from this archive.",
        "Run the backup again, or restore from an earlier set of backups. To see all findings, run `veritar verify` on the archive.";
    AUDIT_PART_UNREADABLE = "audit/part-unreadable", Error, Inconclusive,
        "the backup of one part could not be read",
        "veritar cannot tell whether this part can be restored.",
        "Check the disk and the permissions, then run the audit again.";
    AUDIT_NEWER_DAMAGED = "audit/newer-failed", Warning, Fail,
        "a newer backup of this part did not pass",
        "The audit uses an older archive of this part instead. A restore would lose the changes since that older archive.",
        "Review the findings of the newer archive, then run the backup again.";
    AUDIT_NEWER_UNDECIDED = "audit/newer-undecided", Error, Inconclusive,
        "a newer backup of this part could not be checked",
        "The newer backup may be good, but veritar could not check it with the given passphrases and keys. A restore from the older archive would lose the later changes.",
        "Also give the passphrase or key of the newer archive. The findings for that archive say what is missing.";
    AUDIT_SHRUNK = "audit/shrunk", Warning, Fail,
        "a backup is much smaller than those before it",
        "The backup passes all rules, but data that was in earlier backups may be missing.",
        "Use `veritar diff` to compare this backup with an earlier one. If the data was deleted on purpose, no action is needed.";
    AUDIT_TOO_OLD = "audit/too-old", Error, Fail,
        "backup is older than allowed",
        "A restore would lose all changes since this backup.",
        "Run a backup now, and find out why no newer backup was made.";
    AUDIT_NOT_REHEARSED = "audit/not-rehearsed", Warning, Fail,
        "the restore of one part has never been rehearsed",
        "Without a rehearsal, you do not know whether these backups can be restored, or how long that takes.",
        "Run `veritar rehearse --history FILE` regularly, and give that file to the audit with `--rehearsals`.";
    AUDIT_REHEARSAL_OLD = "audit/rehearsal-old", Warning, Fail,
        "the last rehearsal is older than allowed",
        "Changes since the last rehearsal, such as a new version of Docker, may have broken the restore.",
        "Find out why `veritar rehearse` no longer runs. If you rehearse less often on purpose, raise `--max-rehearsal-age`.";
    AUDIT_REHEARSAL_FAILED = "audit/rehearsal-failed", Error, Fail,
        "the last rehearsal of one part failed",
        "A real restore from this archive would also fail, lose data, or take too long.",
        "Run `veritar rehearse` on the archive to see the cause. Then rehearse an earlier backup, and keep both archives.";
    AUDIT_TIME_UNKNOWN = "audit/time-unknown", Warning, Inconclusive,
        "the time of a backup is unknown",
        "veritar cannot check whether this backup was taken at about the same time as the other parts.",
        "Put the date in the file name, as in `dtr-2026-12-21.tar`.";
    AUDIT_WRONG_ORDER = "audit/wrong-order", Warning, Fail,
        "the backups were taken in the wrong order",
        "The parts refer to each other. If something was added between two backups, one part may refer to data that the other part lacks.",
        "Back up Swarm first, then UCP, then the DTR metadata, and then the DTR images.";
    AUDIT_OTHER_CLUSTER = "audit/other-cluster", Error, Fail,
        "a backup comes from another cluster",
        "The certificates, nodes and users of different clusters do not work together.",
        "Find the backup of the right cluster. Swarm and UCP backups contain the ID of their cluster.";
    AUDIT_OTHER_REPLICA = "audit/other-replica", Warning, Fail,
        "metadata and images come from different DTR replicas",
        "Each replica is one server of DTR. Replicas have the same images only if they share their storage.",
        "Back up the metadata and the images from the same replica.";
    AUDIT_IMAGES_INCOMPLETE = "audit/images-incomplete", Error, Fail,
        "blobs of images are missing",
        "The registry's metadata lists these images, but the backup of the images lacks some of their files (blobs). The images cannot be pulled after a restore.",
        "Check that the backup includes all of the registry's storage. If a blob is missing there too, push the image again. Then back up the metadata and the images again.";
    AUDIT_BLOBS_CHANGED = "audit/blobs-changed", Error, Fail,
        "blobs do not match their digests in the metadata",
        "The storage was damaged or changed, so the blobs have the wrong SHA-256. These images cannot be pulled.",
        "Push these images again, or take the blobs from an earlier backup. Check the disks of the storage.";
    AUDIT_IMAGES_OLDER = "audit/images-older", Warning, Fail,
        "the metadata is newer than the images",
        "Images that were pushed between the two backups will have a tag after a restore, but cannot be pulled.",
        "Back up the metadata first, and then the images.";
    AUDIT_IMAGES_DELETED = "audit/images-deleted", Error, Fail,
        "images were deleted between the backups",
        "The registry's garbage collection ran after the metadata was backed up. These images will have a tag after a restore, but cannot be pulled.",
        "If the images were deleted on purpose, use `--severity audit/images-deleted=warning`. Schedule the backups so that they do not overlap with garbage collection.";
    AUDIT_BLOBS_UNLISTED = "audit/blobs-unlisted", Info, Fail,
        "the metadata does not list some of the blobs",
        "These blobs are unused, or were pushed after the metadata was backed up. veritar still checks every image that the metadata lists.",
        "No action is needed unless images are missing after a restore.";
    AUDIT_IMAGES_UNCHECKED = "audit/images-unchecked", Warning, Inconclusive,
        "the images were not compared with the metadata",
        "Missing or changed images would go unnoticed.",
        "Run the audit on the archives themselves. If you must audit JSON reports, use reports that `veritar audit` wrote, because those of `veritar verify` do not list the blobs. If the registry has more than 16 million blobs, use `--limit references=N`.";
    AUDIT_WRONG_VERSION = "audit/wrong-version", Error, Fail,
        "backup does not match the target version",
        "The product can only restore a backup that was written by the same major and minor version.",
        "Install the version that wrote the backup, restore the backup, and then upgrade.";
    AUDIT_VERSION_UNKNOWN = "audit/version-unknown", Warning, Inconclusive,
        "the version of a backup is unknown",
        "A restore needs the product version that wrote the backup.",
        "Find out now which version was running when the backup was taken.";

    // --- rehearsed restores ---
    REHEARSE_NOT_POSSIBLE = "rehearse/not-possible", Error, Inconclusive,
        "this machine cannot rehearse the restore",
        "The backup was verified, but it is still unknown whether it can be restored.",
        "Provide what the message asks for, or run the rehearsal on any other Linux machine.";
    REHEARSE_UNSUPPORTED = "rehearse/unsupported", Error, Inconclusive,
        "this kind of backup cannot be rehearsed",
        "veritar has no way to restore this backup into a temporary server. For example, the restore may need the vendor's own programs.",
        "Restore the backup manually in a test environment. `veritar audit` prints the steps.";
    REHEARSE_UNSAFE_MEMBER = "rehearse/unsafe-member", Error, Fail,
        "a dangerous member was not extracted",
        "The product never writes links or special files into these directories. Extracting such a member could change files elsewhere.",
        "Find out who changed the directory or the archive. If the member is a link to a directory, back up the link's target instead.";
    REHEARSE_NOT_RESTORED = "rehearse/not-restored", Error, Fail,
        "the backup could not be restored",
        "A real restore would fail in the same way.",
        "Read the server's error message. Then rehearse the previous backup, and keep both archives.";
    REHEARSE_NEW_CLUSTER = "rehearse/new-cluster", Error, Fail,
        "a new cluster started instead of the restored one",
        "The restore reports success, but all data from the backup is missing.",
        "Use another backup. Check that the certificate, key and Raft log in this backup all come from the same manager.";
    REHEARSE_CERTIFICATE = "rehearse/certificate-rejected", Error, Fail,
        "clients reject a restored certificate",
        "After a restore, browsers, nodes and client bundles cannot connect.",
        "Renew the certificates in the running cluster, then run the backup again. `veritar verify` shows what is wrong with the certificates.";
    REHEARSE_MISSING = "rehearse/missing-data", Error, Fail,
        "data from the backup is missing after the restore",
        "Services that need this data would not start.",
        "Rehearse an earlier backup. If the data is missing there too, report the problem to the product's vendor.";
    REHEARSE_DIFFERENT = "rehearse/different-data", Error, Fail,
        "data differs after the restore",
        "The restored cluster would differ from the one that was backed up.",
        "Rehearse an earlier backup. If its data also differs after the restore, rehearse with the product version that wrote the backup.";
    REHEARSE_OTHER_VERSION = "rehearse/other-version", Warning, Fail,
        "the restore was rehearsed with a different version",
        "The product only supports a restore with the version that wrote the backup.",
        "Install the version that wrote the backup, or give the path of that version's `dockerd` with `--dockerd`.";
    REHEARSE_TOO_SLOW = "rehearse/too-slow", Error, Fail,
        "the restore took longer than allowed",
        "The cluster would be down for longer than planned.",
        "Compare the duration of each step with earlier runs. Use faster storage, or raise `--max-duration`.";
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
        }
    }

    #[test]
    fn titles_are_phrases_and_explanations_are_sentences() {
        const LOWER_CASE_NAMES: [&str; 8] = ["veritar", "tar", "cpio", "pixz", "bbolt", "etcd", "pg_restore", "`"];

        for code in ALL {
            assert!(!code.title.is_empty() && !code.title.ends_with('.'), "{}", code.id);
            for text in [code.why, code.fix] {
                let starts_with_name = LOWER_CASE_NAMES.iter().any(|name| text.starts_with(name));
                assert!(starts_with_name || text.starts_with(char::is_uppercase), "{}: {text:?}", code.id);
                assert!(text.ends_with('.'), "{}: {text:?}", code.id);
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
