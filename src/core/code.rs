//! The catalogue of finding codes, with the meaning, the reason and the remedy for each.
//!
//! `veritar explain` prints these texts. The meaning of an identifier never changes.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::area::Area;
use crate::kind::FindingKind;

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
        Self::ALL.into_iter().find(|severity| severity.as_str().eq_ignore_ascii_case(word))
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

/// Describes one problem that veritar can report.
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

impl Code {
    /// Whether the code says that a layer or an archive ends too early.
    #[must_use]
    #[doc(hidden)]
    pub fn is_truncation(&self) -> bool {
        let truncations = [
            &AGE_TRUNCATED,
            &OPENSSL_TRUNCATED,
            &OPENPGP_TRUNCATED,
            &GZIP_TRUNCATED,
            &COMPRESSED_TRUNCATED,
            &TAR_TRUNCATED,
            &CPIO_TRUNCATED,
        ];
        truncations.contains(&self)
    }

    /// The part of the identifier before the slash.
    #[must_use]
    pub fn area(&self) -> &'static str {
        self.id.split_once('/').map_or(self.id, |(area, _)| area)
    }

    /// Returns the usual kind of the findings with this code. [`Finding::kind`](crate::Finding::kind) is more exact.
    #[must_use]
    pub fn kind(&self) -> FindingKind {
        kind_of(self.id)
    }

    /// Whether the user is forbidden to lower the severity of this code's errors. This ensures that an archive
    /// whose own layers are damaged or unchecked never passes. The findings of rules and probes can be lowered.
    #[must_use]
    pub fn is_fixed(&self) -> bool {
        Area::of(self).is_fixed() && !self.is_nonblocking_fault()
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
    ($(
        $name:ident = $id:literal, $kind:ident, $severity:ident, $on_error:ident,
        $title:literal, $why:literal, $fix:literal;
    )+) => {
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
            const _: () = assert!(!matches!(Area::of_id($id), Area::Unknown), concat!("add an `Area` for ", $id));
        )+

        /// An unknown code gets the most serious kind.
        fn kind_of(id: &str) -> FindingKind {
            match id {
                $($id => FindingKind::$kind,)+
                _ => FindingKind::Damaged,
            }
        }

        /// All codes, in the order of the catalogue.
        pub static ALL: &[&Code] = &[$(&$name,)+];
    };
}

codes! {
    // --- the file itself ---
    SOURCE_EMPTY = "source/empty", Damaged, Error, Fail,
        "file is empty",
        "With a command such as `backup > FILE`, the shell creates the file before the command runs. If the command then fails, an empty file remains.",
        "Check the exit status and error output of the backup command, then run it again.";
    SOURCE_UNRECOGNISED = "source/unrecognised", Unchecked, Error, Inconclusive,
        "unknown format",
        "The first bytes of the file match no format that veritar supports, so nothing was checked.",
        "Check which command wrote the file, and whether that command finished. If the file is encrypted, decrypt it and pipe the result to `veritar verify -`.";
    SOURCE_OTHER_ARCHIVE = "source/other-archive", Unchecked, Error, Inconclusive,
        "unsupported archive or image format",
        "veritar does not read this format, so the content was not checked.",
        "Test the file with a program for its format. Alternatively, unpack the file and verify the backup inside it. To skip this file when you verify a directory, give its path to `--exclude-path`.";
    SOURCE_NO_ARCHIVE = "source/no-archive", Damaged, Error, Fail,
        "file is not an archive",
        "The file contains no backup. Either you gave veritar the wrong file, or another file was stored under the backup's name.",
        "Find the file that the backup command wrote. If there is none, run the backup again.";
    SOURCE_DIGEST = "source/digest-mismatch", Damaged, Error, Fail,
        "file differs from its recorded digest or size",
        "The file was damaged or changed after its digest was recorded, or the digest belongs to another file.",
        "Get another copy. If the backup was replaced on purpose, record its new digest.";
    SOURCE_DIFFERS = "source/differs", Damaged, Error, Inconclusive,
        "file differs from a checksum that may describe something else",
        "The archive does not match a checksum file or the PAR2 files next to it. If those were written for this archive, it is damaged. However, they may describe an earlier backup, or another file such as the uncompressed content.",
        "Compare the archive with another copy. If it is intact, write the checksum file or the PAR2 files again, or delete them.";
    SOURCE_NOT_COMPARED = "source/not-compared", Unchecked, Warning, Inconclusive,
        "recorded digest cannot be read",
        "The receipt or checksum file next to the archive is damaged or unreadable. veritar therefore cannot tell whether the archive has changed.",
        "Check the permissions and the content of the receipt or checksum file. If it is damaged, create it again.";
    SOURCE_UNPROVED = "source/unproved", Unchecked, Error, Inconclusive,
        "no checksum rules out damage to the archive",
        "A plain tar has no checksum for the content of its members, so it can change unnoticed. There is a reason to \
         doubt this one: its receipt or checksum file cannot be read, or a member that was written out is damaged.",
        "Compare the archive with another copy. If it is unchanged, add `--severity source/unproved=warning`.";
    SOURCE_REPAIRABLE = "source/repairable", Damaged, Warning, Inconclusive,
        "PAR2 files can repair the archive",
        "The archive is damaged, but the PAR2 files next to it have enough recovery data to rebuild the original archive. Each damaged block of the archive needs one recovery block.",
        "Keep the damaged archive and the PAR2 files until the new file has passed `veritar verify`.";
    SOURCE_NOT_REPAIRABLE = "source/not-repairable", Damaged, Warning, Inconclusive,
        "PAR2 files cannot repair the archive",
        "The PAR2 files may have too little recovery data for this much damage, or they may be damaged themselves. They may also belong to an earlier backup, or have been created when the archive was already damaged.",
        "Get another copy of the archive or the PAR2 files.";
    SOURCE_CHANGED = "source/changed", Unchecked, Error, Inconclusive,
        "directory is in use",
        "A program is writing to the directory, so the files in it may be inconsistent with each other. Other findings in this report may also be caused by that program's changes.",
        "Stop the program, and verify the directory again. Alternatively, verify a backup of the directory.";
    SOURCE_REJECTED = "source/rejected", Damaged, Warning, Fail,
        "archive was rejected when it was written",
        "The report of `veritar backup` next to this file, a mark in the file, or the suffix `.failed` says that the backup failed. This is an error if the report is missing or the run did not finish, for example because the backup program failed. It is a warning if the run found damaged or missing data. `veritar verify` never passes such a file by default. The archive can look valid all the same. It is not used to restore a cluster.",
        "Use another backup. If the report shows that the failure does not matter, add `--severity source/rejected=info`.";
    SOURCE_MISSING = "source/missing", Incomplete, Warning, Fail,
        "a listed archive is gone",
        "A checksum file lists an archive that the verified directory does not have. This is an error for a list from `--checksums`. For a list that veritar found itself it is a warning, unless the archive is older than all that remain.",
        "Find the archive. If it was deleted on purpose, remove its line from the list.";
    SOURCE_NOT_RECORDED = "source/not-recorded", Unchecked, Info, Inconclusive,
        "no digest of this archive is recorded",
        "veritar found a receipt, checksum file or signature file, but that sidecar file does not list this archive. The archive was therefore not compared with a recorded digest.",
        "If the sidecar file should list this archive, create the sidecar file again.";
    MANGLED_PAGE = "mangled/error-page", Damaged, Error, Fail,
        "an HTML or XML error page was saved instead of the backup",
        "A proxy, server or object store answered the download request with an error page. That page was saved under the backup's name.",
        "Read the page to find the cause. Then download the backup again with a client that fails on HTTP errors, such as `curl --fail`.";
    MANGLED_JSON = "mangled/json-message", Damaged, Error, Fail,
        "a JSON message was saved instead of the backup",
        "An API answered the request with a JSON document, such as an error report. That document was saved under the backup's name.",
        "Read the file to find the cause. Then run the backup again, and check the HTTP status of the answer.";
    MANGLED_LOG = "mangled/log-text", Damaged, Error, Fail,
        "log text is mixed into the archive",
        "Standard error was redirected into the archive (`2>&1`), or the backup was read from Docker's log driver. Because of the added text, programs cannot find the archive's headers.",
        "Run the backup again without `2>&1`. If the backup runs in Docker, also use `--log-driver none`.";
    MANGLED_DOCKER_STREAM = "mangled/docker-stream", Damaged, Error, Fail,
        "file is a raw stream of Docker's attach or logs API",
        "The data is all there, but Docker has split it into frames, which tar programs cannot read. Each frame starts with an 8-byte header: a stream number, three zeros, and the length of the frame's data as a big-endian number.",
        "Run the backup again with the docker client. To recover this file, keep only the frames of stream 1 (standard output), and remove their headers.";
    MANGLED_NEWLINES = "mangled/newlines", Damaged, Error, Fail,
        "line feeds were converted to CR LF",
        "The backup passed through a terminal (`docker run -t`) or a text-mode transfer. A carriage return (CR) was inserted before each line feed (LF). The extra bytes shift the headers and corrupt binary members. A plain SQL dump can still be restored, so it only gets a warning if line feeds inside its values were converted.",
        "Run the backup again without `-t`, or transfer it in binary mode.";
    MANGLED_RETURNS = "mangled/carriage-returns", Damaged, Error, Fail,
        "carriage returns were removed",
        "A text-mode transfer, such as FTP in ASCII mode, or a program such as `dos2unix` or `tr` removed the carriage returns. They cannot be put back, because nothing shows where they were.",
        "Transfer the file again in binary mode.";
    MANGLED_CURL = "mangled/curl-data", Damaged, Error, Fail,
        "NUL, LF and CR bytes were removed, as `curl --data` does",
        "`curl --data @FILE` (or `-d @FILE`) sends a file as text, and removes every NUL byte, line feed (LF) and carriage return (CR). Some versions of curl also remove the rest of the line after one of these bytes. The removed bytes cannot be recovered.",
        "Upload the original again with `curl --data-binary @FILE` or `curl --upload-file FILE`.";
    MANGLED_ENCODING = "mangled/text-encoding", Damaged, Error, Fail,
        "bytes were converted to another text encoding",
        "A program treated the backup as text, and converted or replaced bytes. The file cannot be restored in this form. A common cause is redirecting the output with `>` in Windows PowerShell, which converts the output to UTF-16. In cmd.exe and in PowerShell 7.4 or later, `>` is safe.",
        "Run the backup again, and let the backup program write the file itself (`--output FILE`). If the finding's message gives a command that undoes the conversion, run that command on a copy of the file.";
    MANGLED_SWAPPED = "mangled/swapped-bytes", Damaged, Error, Inconclusive,
        "each pair of bytes is swapped",
        "The bytes may have been swapped by an old tape drive, or by a machine with a different byte order. The archive cannot be restored in this form.",
        "Get another copy.";
    MANGLED_BASE64 = "mangled/base64", Unchecked, Error, Inconclusive,
        "archive is base64-encoded",
        "An API or secret store returned the archive as text. The archive cannot be restored in this form.",
        "Decode the file and pipe the result to `veritar verify -`.";
    MANGLED_HTTP = "mangled/http-response", Damaged, Error, Fail,
        "HTTP response was saved with its headers",
        "The HTTP headers were saved in front of the archive, as `curl --include` does. Programs therefore cannot find the start of the archive.",
        "Download the backup again without the headers.";
    MANGLED_POINTER = "mangled/git-lfs-pointer", Damaged, Error, Fail,
        "file is a Git LFS pointer, not the backup",
        "The Git repository was cloned without its large files. This file is only a placeholder for one of them. If the backup still exists, it is on the LFS server.",
        "Run `git lfs pull`, then verify the file again.";
    MANGLED_ZEROS = "mangled/zeros", Damaged, Error, Fail,
        "zeros where data is expected",
        "The file has its full size, but part of its data was never written or was lost. Typical causes are a full or failing disk, a crash, and a copy made as a sparse file. The system log may show the cause.",
        "Get another copy, and check the disk.";
    MANGLED_OPENSSL = "mangled/openssl-enc", Unchecked, Error, Inconclusive,
        "the output of `openssl enc` could not be decrypted",
        "Nothing inside the file was checked. The format names neither its cipher nor its key derivation, so a wrong passphrase looks like unusual options or a damaged start.",
        "Check the passphrase. If it is right, state the options of your backup script, as in `--openssl-enc '-aes-256-ctr -md sha512 -iter 600000'`. A `NAME.encrypted` of MOSK needs `NAME.dek` next to it. For a cipher other than AES-CBC or AES-CTR, pipe `openssl enc -d` into `veritar verify -`.";
    WRAPPER_UNSUPPORTED = "wrapper/unsupported", Unchecked, Error, Inconclusive,
        "compression or encryption format is not supported",
        "veritar recognises the format but cannot read it, so the content was not checked.",
        "Unpack the file with a program for its format, and pipe the result to `veritar verify -`.";
    WRAPPER_SUFFIX = "wrapper/suffix", Advice, Info, Fail,
        "file name suffix does not match the content",
        "A restore script that chooses a program by the suffix, such as `gunzip` for `.gz`, will call the wrong program.",
        "Rename the file, or restore it with a program that detects the format from the content.";

    // --- limits ---
    LIMIT_REACHED = "limit/reached", Unchecked, Error, Inconclusive,
        "a safety limit was reached",
        "veritar stopped reading at the limit, and checked nothing after that point. The limits protect against malicious archives, but a few legitimate archives exceed them too.",
        "If you trust the archive, use `--limit NAME=VALUE` to raise the limit that the finding's message names.";
    LIMIT_SKIPPED = "limit/skipped", Unchecked, Warning, Inconclusive,
        "a check was skipped because of a limit",
        "veritar has read the rest of the archive. Damage that only the skipped check would show has gone unnoticed.",
        "If the message names a limit, raise it with `--limit NAME=VALUE`. To do without the check, use `--severity limit/skipped=info`.";
    LIMIT_ITEMS = "limit/items", Unchecked, Warning, Inconclusive,
        "the backup has too many items to watch each for loss",
        "If a later backup lacks one of the unwatched items, veritar does not report that, and retention does not keep its last copy. The check for damage is not affected.",
        "Divide the data among several backups. To accept the limit, use `--severity limit/items=info`.";
    LIMIT_FINDINGS = "limit/findings", Advice, Info, Fail,
        "further findings with this code are not listed",
        "A damaged archive can cause the same finding a million times, so veritar lists only a limited number of findings for each code.",
        "To list more, use `--limit findings-per-code=N`.";

    // --- archives inside archives ---
    NESTED_CONTAINER = "nested/container", Unchecked, Info, Fail,
        "outer archive was only checked for damage",
        "The outer archive was read to its end and checked for damage. Rules were applied only to the inner archive that you selected with `--inside`.",
        "If the outer archive is itself a backup, verify it again without `--inside`.";
    OBJECTS_UNKNOWN = "objects/unknown", Unchecked, Error, Inconclusive,
        "objects of a cluster cannot be read",
        "veritar cannot tell which objects the backup has, so one that it does not show may still be there.",
        "Without --objects, the command shows the files of the archive.";
    OBJECTS_DAMAGED = "objects/damaged", Damaged, Error, Fail,
        "the store that has the objects is damaged",
        "The damage could have changed or hidden any object, so veritar shows none that it cannot prove.",
        "Use another backup. `veritar verify` describes the damage.";
    OBJECTS_NO_STORE = "objects/no-store", Unchecked, Error, Inconclusive,
        "archive has no objects of a cluster",
        "Objects are in the Raft log of a Swarm, in a snapshot of etcd, and in the storage or the metadata of a registry. The archive has none of those that the command needs.",
        "`veritar show` says what the archive is a backup of.";
    OBJECTS_OTHER_SWARM = "objects/other-swarm", Advice, Warning, Fail,
        "archive has more than one Swarm",
        "veritar reads the Swarm with the shortest path, because a copy such as `swarm.old` has a longer one.",
        "To read the other one, extract its directory, and pack that into an archive of its own.";
    NESTED_MISSING = "nested/member-missing", Incomplete, Error, Fail,
        "archive given with `--inside` was not found",
        "The outer archive has no file with this name, so no inner archive was verified. If the outer archive is damaged, the file may be in the part that could not be read.",
        "Look up the member's name with `veritar list`.";
    NESTED_TWICE = "nested/member-twice", Flawed, Error, Fail,
        "member given with `--inside` is replaced by a later member",
        "Several members of the outer archive would be extracted to the same path. veritar read the first of these members, but a restore keeps the last. The members need not have the same name. For example, if `b` is a link to the directory `a`, then `a/x.tar` and `b/x.tar` are the same path.",
        "Extract the outer archive into an empty directory, and verify the extracted inner archive. Then find out why the inner archive was stored more than once.";
    NESTED_INCOMPLETE = "nested/incomplete", Incomplete, Error, Fail,
        "inner archive is incomplete",
        "The inner archive is intact, but lacks members that it should contain. Data would be missing after a restore.",
        "Run the backup again. To see what is missing, run `veritar list` with `--inside` on this backup and on a good one, and compare the results.";

    // --- gzip ---
    GZIP_TRUNCATED = "gzip/truncated", Damaged, Error, Fail,
        "gzip stream is truncated",
        "The end of the data is missing. The disk was full, a transfer was interrupted, or the program that wrote the file was killed.",
        "Copy the file again from its source, or run the backup again.";
    GZIP_CORRUPT = "gzip/corrupt", Damaged, Error, Fail,
        "gzip data is corrupt",
        "Bytes changed after the archive was written. The data after the damage cannot be decompressed in the normal way. If all copies have the same damage, the storage may be faulty.",
        "Get another copy.";
    GZIP_CHECKSUM = "gzip/checksum", Damaged, Error, Fail,
        "gzip CRC-32 mismatch",
        "Bytes changed after the archive was written. The archive can still be decompressed, but some members may have wrong content although they look intact. If all copies have the same damage, the storage may be faulty.",
        "Get another copy.";
    GZIP_LENGTH = "gzip/length", Damaged, Error, Fail,
        "gzip length mismatch",
        "The decompressed size differs from the size that gzip stored at the end of the stream, so data was lost or added.",
        "Get another copy, or run the backup again.";
    GZIP_HEADER = "gzip/header", Damaged, Error, Fail,
        "invalid gzip header",
        "The header was changed. Either it has flags that gzip does not allow, or its checksum does not match.",
        "Get another copy, or run the backup again.";
    GZIP_MEMBERS = "gzip/members", Advice, Info, Fail,
        "several gzip members",
        "The file consists of several compressed streams, which gzip calls members. They are unrelated to the members of a tar archive. Appending to a .gz file creates several streams, and so do some parallel compressors. A few programs stop after the first stream.",
        "If the file should contain only one backup, check that no second backup was appended. No other action is needed.";
    GZIP_TRAILING = "gzip/trailing-data", Damaged, Error, Fail,
        "trailing data after the last gzip member",
        "Something was appended to the file, or a transfer wrote extra bytes at its end. Programs disagree on whether a gzip file with extra data is valid.",
        "Keep the file unchanged, because the extra data may be another backup. Find out what wrote that data.";
    GZIP_PADDING = "gzip/padding", Advice, Info, Fail,
        "zero padding after the last gzip member",
        "Tapes and block devices store data in blocks of a fixed size, so the last block is filled up with zeros. gzip ignores these zeros.",
        "No action is needed.";

    // --- zstd, xz, bzip2, lzip, lz4, compress ---
    COMPRESSED_TRUNCATED = "compressed/truncated", Damaged, Error, Fail,
        "compressed data is truncated",
        "The end of the data is missing. The disk was full, a transfer was interrupted, or the program that wrote the file was killed.",
        "Copy the file again from its source, or run the backup again.";
    COMPRESSED_CORRUPT = "compressed/corrupt", Damaged, Error, Fail,
        "compressed data is corrupt",
        "Bytes changed after the archive was written. The data after the damage cannot be decompressed in the normal way. If all copies have the same damage, the storage may be faulty.",
        "Get another copy.";
    COMPRESSED_CHECKSUM = "compressed/checksum", Damaged, Error, Fail,
        "checksum mismatch in compressed data",
        "Bytes changed after the archive was written. The archive can still be decompressed, but some members may have wrong content although they look intact. If all copies have the same damage, the storage may be faulty.",
        "Get another copy.";
    COMPRESSED_LENGTH = "compressed/length", Damaged, Error, Fail,
        "length mismatch in compressed data",
        "A stored length differs from the actual length. Data was lost or added, or the stored length was changed.",
        "Get another copy, or run the backup again.";
    COMPRESSED_TRAILING = "compressed/trailing-data", Damaged, Error, Fail,
        "trailing data after the compressed data",
        "Something was appended to the file, or a transfer wrote extra bytes at its end. Some programs ignore the extra data, and others reject the file.",
        "Keep the file unchanged, because the extra data may be another backup. Find out what wrote that data.";
    COMPRESSED_ZEROS = "compressed/zeros", Damaged, Error, Inconclusive,
        "long run of zeros between or after compressed streams",
        "A crash or a full disk may have left these zeros in place of compressed data. Decompressors take the zeros for padding, and skip them. Real padding only fills up the last block on a tape or disk, and so ends at a block boundary. These zeros do not fit that pattern.",
        "Compare the file with another copy, or check that the content is complete.";
    COMPRESSED_PADDING = "compressed/padding", Advice, Info, Fail,
        "zero padding after the compressed data",
        "Tapes and block devices store data in blocks of a fixed size, so the last block is filled up with zeros. The xz format also allows padding with zeros. The programs zstd and lz4 decompress all data, but then exit with an error because of the zeros. For these two formats, the finding is therefore a warning.",
        "If a script relies on the decompressor's exit code, cut the file off at this offset. No other action is needed.";
    COMPRESSED_MEMBERS = "compressed/members", Advice, Info, Fail,
        "several compressed streams",
        "Appending to a compressed file creates several streams, and so do most parallel compressors. A few programs stop after the first stream.",
        "If the file should contain only one backup, check that no second backup was appended. No other action is needed.";
    COMPRESSED_SKIPPED = "compressed/skippable-frame", Advice, Info, Fail,
        "skippable frame in the compressed data",
        "A skippable frame is a block of extra data that decompressors ignore. Some programs store an index there, so that they can decompress in parallel, or start in the middle of the file.",
        "No action is needed.";
    COMPRESSED_NO_CHECK = "compressed/no-check", Advice, Warning, Fail,
        "compressed data has no checksum",
        "If a byte of the file changes, the decompressor can produce wrong data without reporting an error. In some formats, the decompressor does not notice truncation either.",
        "Compress with a checksum (`zstd --check`, `xz --check=crc64`, or `lz4` without `-l`), or keep a digest of the file elsewhere. The old program `compress` cannot write a checksum.";
    COMPRESSED_CHECK_UNKNOWN = "compressed/unknown-check", Unchecked, Error, Inconclusive,
        "unknown checksum type",
        "veritar decompressed all of the data, but could not verify the checksum, because it does not know this type of checksum.",
        "Test the file with the program that wrote it.";

    // --- OpenPGP ---
    OPENPGP_PASSPHRASE_MISSING = "openpgp/passphrase-missing", Unchecked, Error, Inconclusive,
        "archive is encrypted, and no passphrase was given",
        "The content cannot be checked without the passphrase.",
        "Give the passphrase with `--passphrase-file`, `--passphrase-fd` or `--passphrase-command`. Alternatively, run veritar in a terminal, where it asks for the passphrase.";
    OPENPGP_SEVERAL_PASSPHRASES = "openpgp/several-passphrases", Flawed, Error, Fail,
        "the files of one chain have different passphrases",
        "A restore with duplicity takes only one passphrase, so it cannot restore this chain as it is.",
        "Run `duplicity full` with the current passphrase. To restore this chain, first encrypt its files again with one passphrase.";
    OPENPGP_PASSPHRASE_WRONG = "openpgp/passphrase-wrong", Unchecked, Error, Inconclusive,
        "wrong passphrase",
        "The content was not checked, and the backup cannot be restored with this passphrase. If you used a passphrase file, it may contain extra spaces, quotes or newlines, or have the wrong text encoding. For a passphrase that was originally typed in a terminal, save the file as UTF-8.",
        "Use the passphrase that was current when the backup ran. To try several passphrases, repeat `--passphrase-file`.";
    OPENPGP_KEY_MISSING = "openpgp/key-missing", Unchecked, Error, Inconclusive,
        "archive is encrypted to a key that was not given",
        "The content cannot be checked without the secret key.",
        "The finding's message lists the keys that the archive is encrypted to. Give the secret key for one of them with `--secret-key FILE`. If it is in gpg's keyring, write that file with `gpg --export-secret-keys`.";
    OPENPGP_TRUNCATED = "openpgp/truncated", Damaged, Error, Fail,
        "OpenPGP message is truncated",
        "The end of the file is missing. OpenPGP stores its integrity check at the end, so veritar cannot confirm that the decrypted data is correct.",
        "Copy the file again from its source, or run the backup again.";
    OPENPGP_INTEGRITY = "openpgp/integrity", Damaged, Error, Fail,
        "OpenPGP integrity check failed",
        "The file was damaged, or someone with write access to the storage tampered with it. The decrypted data may still look like a tar archive, but none of it can be trusted.",
        "Get another copy, or run the backup again.";
    OPENPGP_NO_INTEGRITY = "openpgp/no-integrity", Unchecked, Error, Inconclusive,
        "encrypted message has no integrity protection",
        "Anyone who can write to the storage can change the content without knowing the passphrase. gpg 2.0 (RHEL and CentOS 7) encrypts without integrity protection by default.",
        "Verify the file with `--allow-unauthenticated`. veritar then detects damage, but not deliberate changes. To add the protection, decrypt the file with `gpg --ignore-mdc-error`, and encrypt it again with a current gpg.";
    OPENPGP_MALFORMED = "openpgp/malformed", Damaged, Error, Fail,
        "malformed OpenPGP message",
        "An OpenPGP message consists of blocks of data, called packets. The packets in this file have a form or an order that no program writes. The file is therefore damaged, or was assembled by hand.",
        "Get another copy, or run the backup again.";
    OPENPGP_TRAILING = "openpgp/trailing-data", Damaged, Error, Fail,
        "trailing data after the OpenPGP message",
        "A second backup or other data was appended to the file. Other programs read only the first OpenPGP message in a file.",
        "If this finding is the only error, split the file at the reported offset, and verify each part separately.";
    OPENPGP_UNSUPPORTED = "openpgp/unsupported", Unchecked, Error, Inconclusive,
        "unsupported OpenPGP feature",
        "veritar cannot read this OpenPGP message, so its content was not checked.",
        "Decrypt the file with the program that wrote it, and pipe the result to `veritar verify -`.";
    OPENPGP_NO_MESSAGE = "openpgp/no-message", Damaged, Error, Fail,
        "OpenPGP file contains no encrypted or signed data",
        "The file contains something other than the backup: a key, a detached signature, or a signed plain text (a cleartext signature).",
        "Find the backup that this file belongs to. If this file is a signature, remove `.sig` or `.asc` from its name to get the name of the backup.";
    OPENPGP_SHORT_PARTIAL = "openpgp/short-partial", Advice, Info, Fail,
        "first partial chunk is shorter than 512 bytes",
        "OpenPGP can store long data as a series of chunks, and the standard requires at least 512 bytes in the first chunk. Before March 2020, programs written in Go produced shorter first chunks. gpg accepts these files, but some libraries reject them.",
        "No action is needed if you restore with gpg or with the product itself.";
    OPENPGP_WEAK_S2K = "openpgp/weak-s2k", Advice, Warning, Fail,
        "weak key derivation",
        "The encryption key was computed from the passphrase with a method that takes very little time. An attacker who has the file can therefore try many passphrases per second, and will soon guess a short one.",
        "Use a long random passphrase, or encrypt the backup again with gpg's defaults.";
    OPENPGP_TEXT_MODE = "openpgp/text-mode", Advice, Info, Fail,
        "message is marked as text",
        "The OpenPGP message says that its content is text. gpg therefore removes carriage returns when it decrypts the file. This corrupts the archive, but gpg still exits with 0. The product's own restore command keeps the carriage returns.",
        "Restore with the product itself, or decrypt with a program that keeps all bytes.";
    OPENPGP_SIGNATURE = "openpgp/signature", Unchecked, Info, Fail,
        "message is signed, but the signature was not checked",
        "Decrypting an archive does not show who wrote it. Only a verified signature does.",
        "Give the signer's certificate with `--certificate`.";
    OPENPGP_SIGNATURE_GOOD = "openpgp/signature-good", Advice, Info, Fail,
        "valid signature from a trusted certificate",
        "Exactly this content was signed by the owner of a certificate that you gave with `--certificate`.",
        "No action is needed.";
    OPENPGP_SIGNATURE_BAD = "openpgp/signature-bad", Damaged, Error, Fail,
        "invalid signature",
        "The content was changed after it was signed, or the signature belongs to other content.",
        "Get another copy. If all copies are the same, find out who has write access to the storage.";
    OPENPGP_SIGNATURE_DOUBTFUL = "openpgp/signature-doubtful", Unchecked, Error, Fail,
        "signature matches, but cannot be trusted",
        "The finding's message gives the reason. For example, the key had already expired or been revoked when the content was signed. Or the signature uses an algorithm that allows forgery. Or the signature was made in text mode, so someone could change line endings without invalidating it.",
        "Contact the signer. If your copy of the signer's certificate is old, get the current certificate.";
    OPENPGP_SIGNATURE_UNKNOWN = "openpgp/signature-unknown", Unchecked, Warning, Fail,
        "signed by an unknown certificate",
        "The content is signed, but the signing key is in none of the certificates that you gave with `--certificate`.",
        "Find out who the signer is. If you trust them, add their certificate with `--certificate`.";
    OPENPGP_SIGNATURE_UNSUPPORTED = "openpgp/signature-unsupported", Unchecked, Error, Inconclusive,
        "signature uses an unsupported algorithm",
        "veritar does not support the elliptic curve of the key, so it could not check the signature.",
        "Check the signature with `gpg --verify`, then verify the archive without `--certificate`.";
    OPENPGP_UNSIGNED = "openpgp/unsigned", Unchecked, Error, Fail,
        "no valid signature from a trusted certificate",
        "If you give `--certificate`, the archive must be signed by the owner of a certificate that you gave. An attacker may have removed or replaced the signature.",
        "If this backup should be signed, do not trust this copy. If your backups are not signed, verify the archive without `--certificate`.";
    OPENPGP_NOT_ENCRYPTED = "openpgp/not-encrypted", Unchecked, Error, Fail,
        "archive should be encrypted, but is not",
        "veritar expected an encrypted archive, because the file name indicates encryption and you gave a passphrase or secret key. An attacker who does not know the passphrase may have replaced the backup with an unencrypted one.",
        "Do not trust this copy until you know who wrote it. If you sign your backups but do not encrypt them, check the signature with `--certificate`. If you neither sign nor encrypt them, verify this archive without a passphrase or secret key.";
    OPENPGP_ARMOR_CHECKSUM = "openpgp/armor-checksum", Damaged, Error, Fail,
        "ASCII armor checksum mismatch",
        "ASCII armor is the text form of an OpenPGP message. This text was changed after it was written, for example during a transfer. gpg exits with an error and may write nothing, so a restore can fail even if the content is intact.",
        "Get another copy.";
    OPENPGP_ARMOR_NO_CHECKSUM = "openpgp/armor-no-checksum", Advice, Info, Fail,
        "ASCII armor has no checksum",
        "ASCII armor is the text form of an OpenPGP message. The standard allows armor without a checksum. gpg 2.2 decodes all of the content, but may still exit with an error.",
        "If gpg exits with an error, insert a line with a single `=` before the END line. No other action is needed.";

    OPENPGP_LEADING = "openpgp/leading-text", Advice, Warning, Fail,
        "text before the armored message",
        "The file has other text before the BEGIN line of the OpenPGP message. That text may be the error output of the backup command. gpg skips the text without a warning.",
        "Read the text that the finding quotes. Then run the backup again, and keep standard error out of the archive.";
    OPENPGP_SKIPPED = "openpgp/skipped-packet", Advice, Info, Fail,
        "unknown packet was skipped",
        "An OpenPGP message consists of blocks of data, called packets. This type of packet is for private use, or for a feature that is not needed to read the content. The OpenPGP standard tells programs to ignore it.",
        "No action is needed.";
    OPENPGP_PADDING = "openpgp/padding", Advice, Info, Fail,
        "padding after the compressed data",
        "Sequoia's `sq` adds padding to hide the length of the content. Programs ignore the padding.",
        "No action is needed.";

    // --- age ---
    OPENSSL_TRUNCATED = "openssl/truncated", Damaged, Error, Fail,
        "the output of `openssl enc` is truncated",
        "The backup was interrupted, the disk was full, a copy ended early, or other data was appended.",
        "Copy the file again from its source, or run the backup again.";
    OPENSSL_DAMAGED = "openssl/damaged", Damaged, Error, Fail,
        "the output of `openssl enc` is damaged",
        "The passphrase opens the start of the file, but a later part was changed or is missing.",
        "Copy the file again from its source, or use another backup.";
    OPENSSL_PADDING = "openssl/padding", Advice, Info, Fail,
        "zero padding after the output of `openssl enc`",
        "Tapes store data in records of a fixed size, so the last record is filled up with zeros. A checksum inside shows that nothing is missing.",
        "Use `veritar extract`, because `openssl enc -d` fails at the zeros.";
    AGE_SECRET_MISSING = "age/secret-missing", Unchecked, Error, Inconclusive,
        "a passphrase or identity is needed",
        "The file is encrypted with age, so nothing inside it was checked.",
        "Give the passphrase with `--passphrase-file`, or the identity file with `--secret-key`.";
    AGE_SECRET_WRONG = "age/secret-wrong", Unchecked, Error, Inconclusive,
        "no passphrase or identity opens the file",
        "Either the file was encrypted for another passphrase or identity, or its header is damaged. These two causes cannot be told apart.",
        "Give the passphrase or identity that was in use when the backup was made.";
    AGE_UNSUPPORTED = "age/unsupported", Unchecked, Error, Inconclusive,
        "the file uses a feature of age that is not supported",
        "veritar opens files that are encrypted with a passphrase or for an X25519 or post-quantum recipient. It does not support SSH keys, plugins or other types of recipient.",
        "Decrypt the file with age, as in `age --decrypt --identity KEY FILE | veritar verify -`. Also check the exit status of age.";
    AGE_MALFORMED = "age/malformed", Damaged, Error, Fail,
        "the header or armor of an age file is damaged",
        "The file cannot be decrypted in this form.",
        "Copy the file again from its source, or use another backup.";
    AGE_TRUNCATED = "age/truncated", Damaged, Error, Fail,
        "age file is truncated",
        "The end of the encrypted data is missing. The backup was interrupted, the disk was full, or a copy ended early.",
        "Copy the file again from its source, or run the backup again.";
    AGE_INTEGRITY = "age/integrity", Damaged, Error, Fail,
        "age file fails its authentication",
        "The encrypted data was changed, truncated or extended. age will stop at this position.",
        "Copy the file again from its source, or use another backup.";

    // --- tar ---
    TAR_TRUNCATED = "tar/truncated", Damaged, Error, Fail,
        "archive is truncated inside a member",
        "This member is incomplete, and all members after it are missing.",
        "Copy the file again from its source, or run the backup again.";
    TAR_NEXT_VOLUME = "tar/next-volume", Unchecked, Error, Inconclusive,
        "archive continues in another volume",
        "`tar --multi-volume` wrote several files, and a restore needs all of them. The other volumes were not checked.",
        "Keep all volumes. To check them together, give the first one to `veritar list`, and the others to its option `--volumes`.";
    TAR_HEADER = "tar/header", Damaged, Error, Fail,
        "invalid member header",
        "The checksum in this header is wrong. Either the header was changed, or bytes were added or removed earlier in the archive. Without a valid header, programs cannot tell where the next member starts.",
        "Get another copy, or run the backup again.";
    TAR_END_MISSING = "tar/end-marker-missing", Damaged, Warning, Fail,
        "no end-of-archive marker",
        "A complete tar archive ends with two blocks of zeros, the end-of-archive marker. This archive has no marker, so it may be truncated exactly between two members. tar programs do not report this kind of truncation. One possible cause is a file of 8 GiB or more. The ustar format cannot store a file of that size, so a backup in this format may stop there. `tar --format=posix` has no limit on the file size.",
        "Check that the archive has all the files you expect. If in doubt, run the backup again and read its error output.";
    TAR_END_SHORT = "tar/end-marker-short", Advice, Warning, Fail,
        "end-of-archive marker has one zero block instead of two",
        "The archive may be truncated inside its end-of-archive marker. The marker comes after the last member, so all members may still be there.",
        "Compare the size of this file with the size of the archive that it was copied from.";
    TAR_LONE_ZERO_BLOCK = "tar/lone-zero-block", Damaged, Error, Fail,
        "single zero block between members",
        "GNU tar, bsdtar and Python take this block for the end of the archive, but other programs read on. The members after the block are therefore restored by some programs only.",
        "List the archive with the program that will restore it, and check that all members appear. Alternatively, create the archive again.";
    TAR_SECOND_ARCHIVE = "tar/second-archive", Damaged, Error, Fail,
        "second archive after the end-of-archive marker",
        "A second backup was appended to the file, or damage has left zeros that look like an end-of-archive marker. tar programs stop at the first marker, so they restore only the members before it.",
        "Keep the file, and list it with `--salvage`. If the same paths occur again, split a copy at the reported offset, because the last part is the newest backup.";
    TAR_LEFTOVERS = "tar/leftovers", Advice, Info, Fail,
        "the last record repeats earlier bytes",
        "Old tar programs did not clear their buffer, so a copy of earlier bytes follows the end-of-archive marker. No member is lost.",
        "No action is needed.";
    TAR_UNMARKED_END = "tar/unmarked-end", Damaged, Warning, Fail,
        "the program that wrote the archive did not mark its end",
        "The headers have the form of the tar of Coherent, which wrote no end-of-archive marker. Nothing can show whether further members followed.",
        "Check that the archive has all the files you expect.";
    TAR_INDEX = "tar/index", Advice, Info, Fail,
        "index after the end-of-archive marker",
        "The compressor pixz appends an index so that it can extract one member without reading the others. tar programs ignore the index.",
        "No action is needed.";
    TAR_TRAILING = "tar/trailing-data", Damaged, Warning, Fail,
        "trailing data after the end-of-archive marker",
        "tar programs ignore data after the marker. However, this data may be the rest of a member whose header was lost.",
        "Keep the file unchanged, and list it with `--salvage` to find more members. Find out what wrote the extra data.";
    TAR_LONG_PADDING = "tar/long-padding", Damaged, Warning, Fail,
        "unusually long padding after the end-of-archive marker",
        "The zeros may be harmless padding that fills up a very large tape block. However, a crash or a full disk can also leave zeros in place of the last members.",
        "Check the members with `veritar list`. If any are missing, get another copy.";
    TAR_ZEROS_AT_END = "tar/zeros-at-end", Damaged, Error, Inconclusive,
        "many zeros after the end-of-archive marker",
        "The last members may be lost. After a crash or on a full disk, a file can have its full size, but contain zeros in place of these members. tar programs take the zeros for the end of the archive. However, the zeros may also be harmless, because a raw copy of a tape or disk can end in zeros.",
        "Check the members with `veritar list`. If any are missing, get another copy. If all members are there, verify the archive without the zeros: `head -c OFFSET FILE | veritar verify -`.";
    TAR_PARTIAL_BLOCK = "tar/partial-block", Damaged, Error, Inconclusive,
        "data after the end-of-archive marker does not end at a 512-byte boundary",
        "tar programs write only full blocks of 512 bytes, so bytes were lost or added later. The affected bytes may belong to the content of a member. tar programs do not notice changes to content.",
        "Copy the file again in binary mode, and compare its size and checksum with those of the original.";
    TAR_PADDING = "tar/padding", Advice, Warning, Fail,
        "padding after a member is not zero",
        "tar fills up the last 512-byte block of each member with padding, which normally consists of zeros. Some old programs use leftover bytes from memory instead. Because tar programs ignore the padding, someone could also have hidden data there.",
        "If you know that the program that wrote the archive pads with leftover bytes, no action is needed.";
    TAR_PAX_MALFORMED = "tar/pax-malformed", Damaged, Error, Fail,
        "malformed pax extended header",
        "A pax extended header gives details of the next member as keys and values, such as a long path. Programs interpret this malformed header in different ways, and may even disagree on where the next member begins.",
        "Create the archive again with a different program.";
    TAR_PAX_DUPLICATE = "tar/pax-duplicate", Advice, Warning, Fail,
        "duplicate key in a pax extended header",
        "A pax extended header gives details of the next member as keys and values, such as a long path. This header has several values for one key. The standard says that the last value applies, but some programs use the first.",
        "Create the archive again with a different program.";
    TAR_PAX_DELETES = "tar/pax-empty-value", Advice, Warning, Fail,
        "empty value in a pax extended header",
        "A pax extended header gives details of the next member as keys and values, such as a long path. The standard says that an empty value cancels an earlier value of the same key. Some programs do not follow this rule.",
        "Create the archive again with a different program.";
    TAR_PAX_GLOBAL_NAMES = "tar/pax-global-names", Damaged, Error, Fail,
        "global pax header sets a path, link target, size or sparse map",
        "A global pax header holds values for all following members, but this value makes sense for only one member. Some programs apply the value to every member, and others ignore it.",
        "Create the archive again with a different program.";
    TAR_PAX_SIZE = "tar/pax-size", Advice, Warning, Fail,
        "pax header and member header give different sizes",
        "Programs use the size of a member to find the next header. A program that uses the wrong size mistakes file content for headers. An attacker can use this to hide one archive inside another.",
        "Create the archive again with a different program.";
    TAR_EXTENSION_REPEATED = "tar/extension-repeated", Damaged, Error, Fail,
        "conflicting extension headers before one member",
        "An extension header gives details of the next member, such as a long name. This member has several extension headers, and programs disagree on which one applies.",
        "Create the archive again with a different program.";
    TAR_EXTENSION_ORPHAN = "tar/extension-orphan", Damaged, Error, Fail,
        "extension header without a member after it",
        "An extension header gives details of the next member, such as a long name. Here, no member follows. Either the archive was truncated and then given a new end-of-archive marker, or the archive was made by hand.",
        "Get another copy, or run the backup again.";
    TAR_NUMBER = "tar/number", Damaged, Error, Fail,
        "invalid number in a header",
        "A field such as the size or the modification time does not contain a valid number. Some programs read the field as zero, some read a different number, and some stop with an error.",
        "Get another copy, or run the backup again.";
    TAR_SIZE_OVERFLOW = "tar/size-overflow", Damaged, Error, Fail,
        "member is too large for the size field of its header",
        "The size field can only hold sizes below 8 GiB, so the header gives too small a size for this member. Programs mistake the rest of the member's content for headers, and lose all later members. The next backup in this format will have the same defect.",
        "Run the backup again in the pax format (`tar --format=posix`) or the GNU format.";
    TAR_NUMBER_FORM = "tar/number-form", Advice, Info, Fail,
        "unusual number format in a header",
        "Old programs pad numbers with spaces or NULs, and tar programs accept this.",
        "No action is needed.";
    TAR_SIGNED_CHECKSUM = "tar/signed-checksum", Advice, Info, Fail,
        "header checksum was computed with signed bytes",
        "Old HP-UX and Sun programs added up the header's bytes as signed numbers. tar programs accept both signed and unsigned checksums.",
        "No action is needed.";
    TAR_UNKNOWN_TYPE = "tar/unknown-type", Damaged, Error, Fail,
        "unknown member type (typeflag)",
        "GNU tar, bsdtar and Python extract the member as a regular file. Other programs skip it or stop.",
        "Find out which program wrote the archive.";
    TAR_UNSUPPORTED_TYPE = "tar/unsupported-type", Unchecked, Error, Inconclusive,
        "member continues a file from another volume",
        "This archive is one volume of a multi-volume archive. It starts in the middle of a member, and cannot be restored without the other volumes.",
        "Give the first volume to `veritar list`, and the others to its option `--volumes`.";
    TAR_LINK_WITH_SIZE = "tar/link-with-size", Damaged, Error, Fail,
        "link, device or pipe with a size",
        "A link, device or pipe normally has no content, and a size of zero. Some programs expect content of the stated size after the header, and others do not. They therefore disagree on where the next member begins.",
        "Create the archive again with a different program.";
    TAR_DIRECTORY_WITH_SIZE = "tar/directory-with-size", Advice, Warning, Fail,
        "directory with a size",
        "A directory has no content in a tar archive, so its size is normally zero. Old programs store the size that the directory has on disk instead. When they read such a header, some programs expect content after it, and others do not.",
        "Check the members with `veritar list`. If the list looks wrong, create the archive again.";
    TAR_SLASH_FILE = "tar/slash-file", Advice, Warning, Fail,
        "regular file with a trailing slash in its name",
        "In old tar formats, a trailing slash marks a directory. Programs therefore disagree on whether this member is a file or a directory.",
        "Create the archive again with a different program.";
    TAR_NUL_IN_NAME = "tar/nul-in-name", Damaged, Error, Fail,
        "NUL byte in a name",
        "Some programs end the name at the NUL byte and others do not, so the restored name depends on the program.",
        "Create the archive again with a different program.";
    TAR_NO_NAME = "tar/no-name", Damaged, Error, Fail,
        "member without a name",
        "Programs skip the member, stop, or invent a name for it.",
        "Create the archive again with a different program.";
    TAR_PREFIX = "tar/prefix", Advice, Warning, Fail,
        "header has a path prefix, but is not marked as ustar",
        "The ustar format can store the start of a long path in a separate field, the prefix. This header fills that field, although it is not marked as a standard ustar header. Some programs use the prefix anyway and others ignore it, so the restored name depends on the program.",
        "Create the archive again with a different program.";
    TAR_LONG_PATH = "tar/long-path", Flawed, Error, Fail,
        "path is too long for most systems",
        "The member cannot be restored under its path.",
        "Extract this member separately under a shorter name.";
    TAR_SPARSE = "tar/sparse", Advice, Info, Fail,
        "sparse member",
        "A sparse file has holes, which are runs of zeros that the archive does not store. The size and digests that veritar reports include these zeros.",
        "No action is needed if you extract the member with a program that supports sparse files, such as GNU tar or bsdtar.";
    TAR_SPARSE_MAP = "tar/sparse-map", Damaged, Error, Fail,
        "invalid map of a sparse member",
        "The archive stores a sparse file without its holes (runs of zeros). A map says where in the file the stored bytes belong. Because this map is invalid, programs either stop, or restore the bytes at the wrong offsets.",
        "Get another copy, or run the backup again without `--sparse`.";
    TAR_TWO_READINGS = "tar/two-readings", Damaged, Error, Fail,
        "tar programs disagree about the members or their content",
        "The files that a restore produces may differ from the files that veritar verified. An attacker can build an archive in this way, to hide members from one program and show them to another.",
        "Do not restore this archive. Find out which program wrote it, and create the archive again with a different program.";
    TAR_CHARSET = "tar/charset", Advice, Warning, Fail,
        "name in a pax header is not UTF-8",
        "The standard requires UTF-8. Some programs reject the member, and others restore it under a different name.",
        "Check the member's name after the restore.";
    TAR_LABEL = "tar/volume-label", Advice, Info, Fail,
        "archive has a volume label",
        "The label was written by `tar --label`. It is not a file.",
        "No action is needed if the label has no content. Otherwise, extract the archive with GNU tar, because other programs misread it.";
    TAR_VENDOR_TYPE = "tar/vendor-type", Advice, Info, Fail,
        "vendor-specific member type (typeflag)",
        "This type of member is a vendor's own extension of the tar format. Programs that do not know the type skip the member, or extract its content as a regular file.",
        "If you need this member, restore the archive on that vendor's system.";
    TAR_INCREMENTAL = "tar/incremental", Advice, Warning, Fail,
        "archive is part of an incremental backup",
        "An incremental archive contains only the files that changed since an earlier backup. This archive alone therefore restores only part of the data.",
        "Verify and keep the last full backup and all incremental archives since then.";
    TAR_ACCESS_TIMES = "tar/access-times", Advice, Info, Fail,
        "members have an access time instead of a path prefix",
        "In an incremental backup, GNU tar stores each member's access time in a header field that other programs use for the start of the path. Python therefore mistakes the time for a directory name. BusyBox stops extracting when it reaches the first directory.",
        "Extract the archive with GNU tar or bsdtar.";
    TAR_RECOVERED = "tar/recovered", Damaged, Warning, Fail,
        "members were recovered after damage",
        "veritar skipped a damaged part of the archive, and found these members after it. Their headers are valid, but members in the damaged part may be lost.",
        "Extract what you need, but do not rely on this archive as a backup.";
    TAR_PARTIAL = "tar/partial", Damaged, Error, Fail,
        "member before the damage may be incomplete",
        "The next header should directly follow this member, but it is not there. Bytes were lost or added, possibly inside this member.",
        "Get another copy of this member, for example from the original system. Compare the digests of the two copies to see whether the member is intact.";
    SALVAGE_UNPROVED = "salvage/unproved", Unchecked, Error, Inconclusive,
        "archive was salvaged from a damaged one",
        "`veritar repair` wrote this archive from the data that it could recover from a damaged archive. The checksums of this archive are valid only because they were computed anew. Members may still be wrong or missing.",
        "Read the `.members.txt` file next to the archive. It marks a member as proved if a checksum or digest of the original data confirms the member's content. Check all other members yourself, for example against an older backup. Then accept the archive with `--severity salvage/unproved=warning`.";
    TAR_NO_MEMBERS = "tar/no-members", Incomplete, Error, Fail,
        "archive is empty",
        "The file is a valid archive, but contains only its end marker. It restores nothing.",
        "Run the backup again and check its error output.";
    TAR_NO_FILES = "tar/no-files", Incomplete, Warning, Fail,
        "archive holds nothing to restore",
        "The archive has members, but none of them contains usable data. Typically, a disk was not mounted, a path was wrong, or the name of a Docker volume was misspelled. A tar that contains only empty directories fails, even with `--allow-unknown`. The same tar passes with a warning if you use `--rules none` to check only for damage.",
        "Check what was backed up, and run the backup again.";

    // --- cpio ---
    CPIO_TRUNCATED = "cpio/truncated", Damaged, Error, Fail,
        "cpio archive is truncated",
        "The archive ends before its end marker (TRAILER!!!), so all members after this point are missing.",
        "Copy the file again from its source. If the file is one of several volumes, give the first one to `veritar list`, and the others to its option `--volumes`.";
    CPIO_HEADER = "cpio/header", Damaged, Error, Fail,
        "invalid cpio header",
        "Either the header was changed, or bytes were added or removed earlier in the archive. Without a valid header, programs cannot tell where the next member starts.",
        "Get another copy.";
    CPIO_CHECKSUM = "cpio/checksum", Damaged, Error, Fail,
        "checksum mismatch in a cpio member",
        "The member's content changed after its header was written. The other members are not affected.",
        "Get another copy.";
    CPIO_PARTIAL = "cpio/partial", Damaged, Error, Fail,
        "cpio member may be incomplete",
        "The damage next to this member may have changed or removed some of its content.",
        "Get another copy of this member, for example from the original system. Compare the digests of the two copies to see whether the member is intact.";
    CPIO_RECOVERED = "cpio/recovered", Damaged, Warning, Fail,
        "cpio members were recovered after damage",
        "veritar skipped a damaged part of the archive, and found these members after it. Their headers are valid, but members in the damaged part may be lost.",
        "Extract what you need, but do not rely on this archive as a backup.";
    CPIO_VARIANT = "cpio/variant", Advice, Info, Fail,
        "variant of cpio",
        "The cpio format has several variants, and the finding's message says which one the archive uses. In every variant, most changed bytes go unnoticed. No variant has a checksum for the headers. Only the variant `crc` has a checksum for the content, and that checksum is weak.",
        "Keep a digest of the archive, or compress it in a format that has a checksum, such as gzip.";
    CPIO_FURTHER_ARCHIVE = "cpio/further-archive", Advice, Info, Fail,
        "another cpio archive follows",
        "The file contains several cpio archives in a row. veritar reads all of them, but cpio programs extract only the first. Several archives are normal in an initramfs (a Linux boot image), because Linux reads all of them too. A file in the cpio variant `binary` or `odc` cannot be an initramfs. It will probably be restored with a cpio program, which misses the later archives. For these two variants, the finding is therefore a warning.",
        "If the file is an initramfs, no action is needed. If it is not, split it at the reported offset, and extract each part separately.";
    CPIO_ZEROS = "cpio/zeros", Damaged, Error, Inconclusive,
        "long run of zeros between or after cpio archives",
        "A crash or a full disk may have left these zeros in place of an archive. Programs take the zeros for padding, and skip them. Real padding only fills up the last block on a tape or disk, and so ends at a block boundary. These zeros do not fit that pattern.",
        "Compare the file with another copy, or check that no members are missing.";
    CPIO_TRAILING = "cpio/trailing-data", Damaged, Warning, Inconclusive,
        "trailing data after a cpio archive",
        "The data may be another archive whose first header is damaged, so the end of the file counts as irregular. Old programs also fill up their last block with leftover bytes. Those are less than 32 KiB, so more data makes this finding an error.",
        "Find out what wrote the data at this offset. `veritar cat` writes the decoded archive, including that data.";

    // --- zip ---
    ZIP_TRUNCATED = "zip/truncated", Damaged, Error, Fail,
        "zip file is truncated",
        "The end of a zip file holds its central directory, which lists the members. Most programs cannot open the file without it.",
        "Copy the file again from its source, or run the backup again. Check for a full disk.";
    ZIP_DAMAGED = "zip/damaged", Damaged, Error, Fail,
        "zip file is damaged",
        "A header or the compressed data of a member is not valid.",
        "Copy the file again from its source, or use another backup.";
    ZIP_CHECKSUM = "zip/checksum", Damaged, Error, Fail,
        "a zip member does not match its checksum or size",
        "The content of the member has changed since the zip file was written.",
        "Copy the file again from its source, or use another backup.";
    ZIP_DIRECTORY = "zip/directory-mismatch", Damaged, Error, Fail,
        "the central directory differs from the local headers",
        "A zip file describes each member twice: before its content, and in the central directory at the end. Programs that trust only one of the two will see different files.",
        "Copy the file again from its source, or use another backup.";
    ZIP_OVERLAP = "zip/overlap", Damaged, Error, Fail,
        "zip members overlap",
        "Several members share the same bytes. No backup program writes this, and such a file can expand to an enormous size.",
        "Do not extract this file. Find out where it came from.";
    ZIP_WRAPPED = "zip/wrapped-size", Advice, Warning, Fail,
        "sizes or offsets are stored modulo 4 GiB",
        "The program that wrote the file did not use zip64. The checksums confirm the content, but many programs cannot extract it.",
        "Extract the file with `veritar extract`.";
    ZIP_NOT_DECODED = "zip/not-decoded", Advice, Info, Fail,
        "only the selected members of a zip archive were checked",
        "Each member has its own checksum, so `cat` and `extract` do not decode the others. They still compare all headers with the central directory.",
        "To check all members, run `veritar verify`.";
ZIP_UNSUPPORTED = "zip/unsupported", Unchecked, Error, Inconclusive,
        "a zip member is encrypted, or uses an unsupported method",
        "The content of this member was not checked. veritar reads the methods stored, shrink, implode, deflate, Deflate64, bzip2, zstd and xz.",
        "For an encrypted member, give its password with `--passphrase-file`. Otherwise, extract the file with `7zz x`, and verify the resulting directory.";
    ZIP_EXTRA_DATA = "zip/extra-data", Advice, Warning, Fail,
        "zip file has data that belongs to no member",
        "A self-extracting archive begins with a program. Otherwise, the data may be a message that was mixed into the file, or the remains of an earlier file.",
        "Check the command that wrote the file.";
    ZIP_NO_METADATA = "zip/metadata-unavailable", Unchecked, Info, Fail,
        "the modes and types of zip members were not available",
        "A zip file stores them at its end. The input could only be read from start to end, so each member was treated as a regular file or a directory.",
        "If you need modes and symbolic links, save the zip file to a disk and give its path.";

    // --- volumes ---
    VOLUME_PART_MISSING = "volume/part-missing", Incomplete, Error, Fail,
        "a part of a split archive is missing",
        "The parts that `split` writes are numbered without gaps. Without one of them, the archive cannot be restored completely.",
        "Copy the missing part from its source. If it is lost, `veritar repair` can salvage the remaining members of a tar.";
    VOLUME_SEQUENCE = "volume/sequence", Incomplete, Error, Fail,
        "volume is missing or in the wrong order",
        "A volume does not continue where the previous one ended, so the remaining members were not read.",
        "Give all volumes in the correct order. If a volume is lost, run `veritar list` separately on the volumes that follow it.";
    VOLUME_STALE_HEADER = "volume/stale-header", Advice, Warning, Fail,
        "volume header refers to an earlier position in the archive",
        "The header of a volume says at which position the archive continues. This volume has the right number, but its header repeats an earlier position. GNU tar sometimes writes this wrong position, mostly in the pax format. During a restore, GNU tar then rejects the volume that it wrote itself.",
        "Give the first volume to `veritar extract`, and the others to its option `--volumes`.";
    VOLUME_DOUBTFUL = "volume/doubtful", Damaged, Warning, Fail,
        "files may not be consecutive parts of one archive",
        "Parts written by `split` have no headers that show their order. If the archive has no checksums either, veritar may not notice that the parts are in the wrong order.",
        "Give all parts of one archive in the correct order. Delete parts that are left over from an earlier backup.";

    // --- members ---
    ENTRY_UNSAFE_PATH = "entry/unsafe-path", Flawed, Error, Fail,
        "path leads out of the extraction directory",
        "An archive with absolute paths or `..` can overwrite files anywhere on the system.",
        "Do not extract the archive as root. Create it again with relative paths.";
    ENTRY_DUPLICATE = "entry/duplicate", Advice, Warning, Fail,
        "duplicate member",
        "Several members have the same name. A restore keeps the last one, but a program that searches for the name may read the first one.",
        "Find out which of the members you need, or run the backup again.";
    ENTRY_WRITTEN_OUTSIDE = "entry/written-outside", Flawed, Error, Fail,
        "member is written through a link to a path outside the extraction directory",
        "The member's path looks harmless, but passes through a link that leads out of the extraction directory. A program that follows the link will overwrite a file outside that directory, or change the mode and owner of that file.",
        "Do not extract the archive with a program that follows links, especially as root. Find out who created the link, and run the backup again.";
    ENTRY_THROUGH_LINK = "entry/through-link", Flawed, Warning, Fail,
        "member is written through a symbolic link",
        "The member's path, or a directory in that path, is a symbolic link. Some programs follow the link, some replace the link with a real file or directory, and some refuse to extract the member.",
        "Check that the link points to the place where the file should be restored. After a restore, check that the link still exists.";
    ENTRY_LINK_OUTSIDE = "entry/link-outside", Advice, Warning, Fail,
        "symbolic link points out of the extraction directory",
        "The link's target is not in the archive. The link becomes dangerous if you later extract a second archive into the same directory. That archive could write files through the link, to a place outside the directory.",
        "No action is needed if you restore to the original location. To restore elsewhere, extract into an empty directory, and extract no other archive there.";
    ENTRY_LINK_LOOP = "entry/link-loop", Flawed, Warning, Fail,
        "symbolic links form a loop or a chain that is too long",
        "No file can be opened through these links. They can also mislead a program that checks for dangerous paths. The finding is an error if the path of another member passes through one of these links, because veritar then cannot tell where that member would be written.",
        "Find out how the links were created.";
    ENTRY_HARDLINK = "entry/hardlink-target", Incomplete, Error, Fail,
        "hard link to a missing file",
        "A hard link has no content of its own, so it cannot be restored without its target.",
        "Run the backup again with the entire directory tree in one archive. Find out why the target was left out.";
    ENTRY_KIND_CHANGED = "entry/kind-changed", Flawed, Error, Fail,
        "two members of different types have the same path",
        "For example, one member is a file and the other is a directory. Only one of them can exist at that path. Programs either stop, or leave out one of the two members together with its content.",
        "Find out which of the members you need, or run the backup again.";
    ENTRY_COLLISION = "entry/collision", Advice, Warning, Fail,
        "paths differ only in case, Unicode form, or trailing dots and spaces",
        "Names such as `README` and `readme` are one and the same name on macOS and Windows. On those systems, the later member overwrites the earlier one. If the earlier member is a link, the later member is written to the link's target.",
        "Restore on a system that distinguishes these paths, such as Linux, and count the files afterwards.";
    ENTRY_RESERVED_NAME = "entry/reserved-name", Advice, Info, Fail,
        "name is reserved on Windows",
        "Windows cannot create files named `con`, `aux`, `nul` or similar, and it drops a trailing dot or space from a name.",
        "No action is needed unless you restore on Windows.";
    ENTRY_SPECIAL = "entry/special-file", Advice, Warning, Fail,
        "archive contains device files",
        "If root restores the archive, the device files are created. A user who may open the device file of a disk can then read and write the entire disk. Two harmless kinds of special file cause only a note: named pipes, and devices with the number 0/0. Overlay file systems use the device 0/0 to mark a deleted file.",
        "No action is needed for a full system backup. For any other backup, find out where the device files come from.";
    ENTRY_SET_ID = "entry/set-id", Advice, Warning, Fail,
        "setuid or setgid files",
        "If root restores the archive, any user can run these programs with the privileges of the file's owner or group.",
        "No action is needed for a full system backup. For any other backup, remove the setuid and setgid bits, or extract the files without their stored permissions.";
    ENTRY_OPEN = "entry/world-writable", Advice, Warning, Fail,
        "world-writable files or directories",
        "After a restore, any user can change these files. veritar does not report directories with the sticky bit, such as `/tmp`.",
        "Restrict the permissions after the restore, and find out who changed the original permissions.";
    ENTRY_ODD_NAME = "entry/odd-name", Advice, Warning, Fail,
        "misleading name",
        "The name contains a control character, a line feed, an escape sequence or a character that changes the direction of text. A terminal may show a different name, and a script may read one name as two. A name that starts with `-` or `~` causes only a note. A command may mistake it for an option or a home directory.",
        "Inspect the names with `veritar list`, which shows such characters in escaped form. In commands, put `./` before a name that starts with `-` or `~`.";
    ENTRY_TIME = "entry/time", Advice, Warning, Fail,
        "modification time in the future",
        "Either the clock was wrong when the file was written, or the clock of this machine is wrong now. Programs that copy only newer files will not replace this file, because it seems to be the newest version. veritar also uses this code for a time before 1970, which some file systems cannot store. In that case, the finding is only a note.",
        "Check the clocks of this machine and of the one that was backed up.";

    // --- rules ---
    RULES_NONE = "rules/none-fit", Unchecked, Error, Inconclusive,
        "no rules match this archive",
        "Without rules that say what the archive must contain, veritar cannot tell whether files are missing.",
        "To accept intact archives that no rules match, use `--allow-unknown`. An archive of `veritar backup command` only needs its receipt next to it. To check for missing files, add `--require PATTERN`, or write rules with `veritar rules init`. You can also look up a built-in rule set with `veritar rules list`, and select it with `--rules ID`.";
    CONTENT_EMPTY_DUMP = "content/empty-dump", Incomplete, Error, Fail,
        "a dump in the archive is empty",
        "The member has `dump` or `backup` in its name and the suffix of a dump, but no content. A dump command that \
         fails leaves such a file, because the shell creates it before the command starts.",
        "Read the error output of the dump command, and run the backup again. If the file is a leftover, delete it.";
    CONTENT_NO_BACKUP = "content/no-backup", Damaged, Error, Fail,
        "member is named like a backup but does not contain one",
        "A failed command often leaves an empty file, zeros or an error message under the name of the backup.",
        "Check the exit status and error output of the command that wrote the member, then run the backup again.";
    CONTENT_EMPTY_ARCHIVE = "content/empty-archive", Incomplete, Info, Fail,
        "member is an archive that contains no data",
        "That is normal for an unused directory. It also happens if the directory was not mounted, or if its path was wrong.",
        "If the member should contain files, check the command that wrote it. Otherwise, no action is needed.";
    CONTENT_NOT_CHECKED = "content/not-checked", Unchecked, Info, Inconclusive,
        "content of a member could not be checked",
        "The member may be a backup, but veritar cannot read it. Either it is encrypted with a different passphrase or key, or its format is not supported.",
        "If the member is encrypted, give its passphrase or key. If its format is not supported, extract the member and test it with a program for that format.";
    RULES_CONTENT = "rules/content", Advice, Info, Fail,
        "the databases and dumps that were found are complete, but no rules describe the archive",
        "Even without rules, veritar recognises databases and dumps by their first bytes, and checks them. However, it cannot tell whether the archive should contain other files too.",
        "No action is needed. To require specific members, use `--rules ID` or write your own rules.";
    RULES_SEVERAL = "rules/several-fit", Advice, Info, Fail,
        "several rule sets match, and the most specific was used",
        "A different rule set might give a different verdict.",
        "To choose the rule set yourself, use `--rules ID`.";
    RULES_OTHER_PRODUCT = "rules/other-product", Unchecked, Info, Inconclusive,
        "archive also looks like the backup of a second product, and fails that product's rules",
        "The archive must pass the rules of every product that veritar recognises in it. This protects against a disguise. Suppose that someone adds a file to a bad backup, and that this file is typical of another product with less strict rules. If veritar applied only that other product's rules, the bad backup might pass.",
        "Review the errors that the second product's rules found. If the second product is not a part of the first, you can check the first alone with `--rules ID`.";
    RULES_OTHER_ROOT = "rules/other-folder", Flawed, Warning, Fail,
        "another directory in the archive is not a usable backup",
        "The archive contains the product's directory and a copy of it, such as `swarm` and `swarm.old`. The copy does not pass the rules. The verdict applies only to the directory that the product uses, which is `swarm` in this example.",
        "Restore only the directory that the product uses. If you need the copy, put it into an archive of its own, and verify that archive.";
    RULES_NO_VERSION = "rules/no-version-fits", Unchecked, Error, Inconclusive,
        "no rule set of the named product recognises the layout",
        "A name such as `ucp` selects the rules for the version that wrote the archive. This archive looks like no known version, and the rules that all versions share cannot show that it is complete.",
        "Run `veritar list` to see whether this is the right file. For a new version of the product, write a rule file that extends the named rule set.";
    RULES_ONLY_VENDOR_CHECK = "rules/only-vendor-check", Unchecked, Error, Inconclusive,
        "archive had only the vendor's check",
        "The vendor's check looks at names and counts. It cannot show that a cluster can be restored.",
        "Verify the archive with the built-in rules, which are the default. If one of them is wrong for your site, lower its finding with `--severity`.";
    RULES_IDLE = "rules/nothing-applied", Unchecked, Error, Inconclusive,
        "no rule of the rule set matched anything",
        "Every rule in the set is optional, and no rule matched a member of this archive. The rule set therefore checked nothing.",
        "Read the rule set with `veritar rules show`, and check that it is meant for this kind of archive.";
    RULES_NOT_JUDGED = "rules/not-judged", Unchecked, Warning, Fail,
        "completeness was not checked",
        "veritar could not read the archive to its end. It therefore cannot tell whether required members are missing, because they may be in the unread part.",
        "Get an intact copy, and verify that copy.";
    RULE_MISSING = "rule/missing", Incomplete, Error, Fail,
        "required member is missing",
        "A restore needs this member.",
        "Run the backup again, and make sure that it includes the member.";
    RULES_MISPLACED = "rules/misplaced", Incomplete, Error, Fail,
        "backup is in a subdirectory of the archive",
        "The product expects the files of the backup at the top level of the archive. It will not find them in a subdirectory.",
        "Pack the content of the directory instead of the directory itself: `tar -C DIRECTORY -cf FILE .`.";
    RULE_PARENT_DIRECTORY = "rule/parent-directory", Flawed, Warning, Fail,
        "backup was packed with its parent directory",
        "UCP and DTR expect the files of a backup at the top of the archive, so it must be repacked for a restore.",
        "The steps of `veritar audit` repack it. In future, pack the content of the directory instead of the directory itself, or accept this layout with `--severity rule/parent-directory=info`.";
    RULE_EMPTY = "rule/empty", Incomplete, Warning, Fail,
        "required member has no content",
        "The rule is met only by empty files, empty directories, or links whose targets are not in the archive. A restore gets no data from those.",
        "Check what the backup job packs. If the member is meant to be empty, add `with-content = false` to the rule.";
    RULE_TOO_MANY = "rule/too-many", Flawed, Error, Fail,
        "more members than the rule allows",
        "The archive may contain unexpected files, or two backups instead of one.",
        "List the archive with `veritar list`, and compare it with a good backup.";
    RULE_FORBIDDEN = "rule/forbidden", Flawed, Error, Fail,
        "forbidden member is present",
        "The backup was taken from the wrong place, or while the product was in the wrong state.",
        "Read the rule with `veritar rules show` to find out why this member is forbidden.";
    RULE_FORBIDDEN_BELOW = "rule/forbidden-below", Advice, Warning, Fail,
        "a forbidden name is present in a subdirectory",
        "The path of a rule begins at the top of the archive, so `*.lock` does not match `shop/app.lock`. The rule probably misses what it was written for.",
        "Begin the pattern with `**/` to forbid the name in every directory. If only the top is meant, set this code to `info` in the `[severity]` table of the rule file.";
    RULE_KIND = "rule/kind", Incomplete, Error, Fail,
        "member has the wrong type",
        "The rule expects another type of member at this path. For example, the archive may have a link or a directory in place of a file. The content of that file then cannot be restored.",
        "Inspect the member with `veritar list`, then run the backup again.";
    RULE_SIZE = "rule/size", Incomplete, Error, Fail,
        "member size is outside the allowed range",
        "The member is smaller or larger than the rule allows. For example, a required file may be empty or truncated, so that its content cannot be restored.",
        "Inspect the member with `veritar list`, then run the backup again.";
    RULE_MODE = "rule/mode", Advice, Warning, Fail,
        "member permissions are too open",
        "After a restore, more users than intended can read the file. It may contain a secret, such as a private key.",
        "Restrict the permissions after the restore, and find out who changed the original permissions.";
    RULE_OWNER = "rule/owner", Flawed, Error, Fail,
        "member has another owner or group",
        "After a restore, the wrong users can read or change the file, and the program that needs it may be unable to.",
        "Correct the owner of the original file, then run the backup again.";
    RULE_DIGEST = "rule/digest", Flawed, Error, Fail,
        "member does not have the SHA-256 that the rule states",
        "The file has changed since the rule was written, or it is damaged.",
        "Compare the member with the original. If the change is intended, put the new digest into the rule.";
    RULE_UNCHECKED = "rule/unchecked", Unchecked, Error, Inconclusive,
        "condition of a rule cannot be checked",
        "The rule asks for an owner, a group or permissions that the backup does not store, or for objects that cannot be read. This finding is as severe as a violation of the rule would be.",
        "If the archive has only the numbers of its owners, write a number in the rule. For objects, the message says what is needed. Otherwise, remove the condition.";
    RULE_ENTRIES = "rule/entries", Incomplete, Error, Fail,
        "too few members",
        "The backup probably ended early. If the backup program crashes between two members, the archive can look valid although the remaining members are missing.",
        "Run the backup again and check its log.";
    RULE_NOT_ENCRYPTED = "rule/not-encrypted", Advice, Warning, Fail,
        "archive is not encrypted",
        "Anyone who can read the file can read the data in it. Backups often contain private keys, password hashes or personal data.",
        "Encrypt the archive. If other people had access to the file, treat the secrets in it as disclosed.";
    RULE_UNMATCHED = "rule/unmatched", Advice, Info, Fail,
        "optional rule matched nothing",
        "The rule checked nothing, for example because no member matches it. This is not a failure, because the rule is optional.",
        "If you expected a member that matches the rule, find out why it is missing. If you did not, no action is needed.";
    RULE_CAPTURE_CONFLICT = "rule/capture-conflict", Damaged, Error, Fail,
        "members disagree about a value that must be the same in all of them",
        "The members give different values for something that a backup has only once, such as the version or the cluster ID. Either two backups were mixed, or the backup was edited by hand.",
        "Find out where each of the reported members comes from, then run the backup again.";
    // --- content of members ---
    PROBE_HARD_LINK = "probe/hard-link", Unchecked, Error, Inconclusive,
        "content of a hard link was not checked under this name",
        "If a file has two names, tar stores its content under the first name only. The second name becomes a hard link without content. A rule asks for a check of the second name. veritar could not run that check, because no content is stored under the second name. Only the rules for the first name were applied to the content, and they may check something else.",
        "Create the backup with `tar --hard-dereference`, which stores the content under each name. If you expect hard links in this backup, use `--severity probe/hard-link=warning`.";
    PROBE_NOT_RUN = "probe/not-run", Unchecked, Error, Inconclusive,
        "probe of a rule could not run",
        "A rule asks for a check of the member's content, but veritar could not get at that content. For a symbolic link or a directory, this is only a warning.",
        "For an encrypted member, give its passphrase or key. For a link or a directory, let a rule probe the files that it leads to. To do without the check, use `--severity probe/not-run=info`.";
    PROBE_TOO_LARGE = "probe/too-large", Unchecked, Error, Inconclusive,
        "member is too large to check its content",
        "The member exceeds a size limit, so its content was not checked.",
        "If you trust the archive, raise the limit with `--limit probe-bytes=N`.";
    RAFT_LOG_DAMAGED = "raft/log-damaged", Damaged, Error, Fail,
        "Raft log file is damaged",
        "The Raft log is the list of changes from which the server rebuilds the state of the cluster. The server will either refuse to start, or discard all changes that come after the damaged place in the log.",
        "Run the backup again with Docker or etcd stopped, or use a backup of another node. All voting nodes have the same log.";
    RAFT_LOG_CUT = "raft/log-cut", Damaged, Error, Fail,
        "Raft log file is truncated",
        "The changes to the cluster that were logged after this point are missing. veritar cannot tell how many there were.",
        "Run the backup again with Docker or etcd stopped, and check whether the disk was full.";
    RAFT_LOG_TORN = "raft/log-torn", Flawed, Warning, Fail,
        "last record of the Raft log is incomplete",
        "The server was writing to the log when the machine stopped, or when the file was copied. The server discards the incomplete record when it starts. The backup can be restored, but the last change is lost.",
        "Stop Docker or etcd before the next backup.";
    RAFT_LOG_SHORT = "raft/log-short", Damaged, Error, Inconclusive,
        "last Raft log file has no preallocated space",
        "The server normally reserves free space at the end of the newest log file. This file has no free space, so it may be truncated and lack the last changes. There is also a harmless cause: the server removes the free space when it repairs a log file. A repair leaves a file whose name ends in `.wal.broken`. If the backup contains that file, the finding is only a note.",
        "Compare the size of the file with the size of the original on the node. You can also search the server's output for the word `repaired`. If the server repaired the file, no action is needed.";
    RAFT_LOG_MISSING = "raft/log-missing", Incomplete, Error, Fail,
        "Raft log file is missing",
        "The server reads the snapshot, and then the log files in numerical order. If a file is missing from the start or the middle of that sequence, the server refuses to start. If only the last file is missing, the server starts, but the latest changes are lost.",
        "Look for the file on the node, and run the backup again.";
    RAFT_LOG_MIXED = "raft/log-mixed", Damaged, Error, Fail,
        "Raft log files do not belong together",
        "The server links its log files: each file starts with the last checksum of the previous file. In this file, that checksum is wrong, so the server will refuse to start. This file or the previous one was truncated or replaced. The two files may also have been copied from different nodes, or at different times.",
        "Run the backup again with Docker or etcd stopped. Never mix files from different nodes or days.";
    RAFT_STRAY_BYTES = "raft/stray-bytes", Damaged, Warning, Fail,
        "unexpected data in the unused part of a Raft log file",
        "The server writes only zeros in the unused part of a log file, so something else changed the file. The data does not look like a lost log entry, and the server ignores it. Possible causes are a failing disk, an editor, or a copy made while the server was running.",
        "Find out what changed the file, then run the backup again.";
    RAFT_ENTRIES_MISSING = "raft/entries-missing", Incomplete, Error, Fail,
        "committed Raft log entries are missing",
        "The log records the number of the last committed entry, which is the last change that the nodes agreed on. The log ends before that entry, so its end is missing. The server will refuse to start.",
        "Run the backup again with Docker or etcd stopped.";
    RAFT_WRONG_NAME = "raft/wrong-name", Damaged, Error, Fail,
        "Raft file has the wrong name",
        "The server uses the file names to find the newest snapshot and to put the log files in order. With this name, it will read the wrong file, or find no file.",
        "Rename the file as the finding's message says, and find out who changed its name.";
    RAFT_SNAPSHOT_DAMAGED = "raft/snapshot-damaged", Damaged, Warning, Fail,
        "Raft snapshot is damaged",
        "A snapshot holds the state of the cluster at one point in the log. The server skips a damaged snapshot, and uses the previous snapshot instead. If there is none, the server reads the log from its start. In both cases, the log must still contain all later changes. If some of these changes are missing, veritar reports a separate error.",
        "Check the disk that the backup was taken from, and run the backup again.";
    RAFT_SNAPSHOT_BROKEN = "raft/snapshot-broken", Flawed, Warning, Fail,
        "the server has set a damaged snapshot aside",
        "During an earlier start, before this backup, the server could not read this snapshot and used an older one. The disk or the memory of the node may be failing.",
        "Check the machine's hardware, and make sure that the newest snapshot and log are intact.";
    RAFT_SNAPSHOT_MISSING = "raft/snapshot-missing", Incomplete, Error, Fail,
        "Raft snapshot is missing",
        "The server saved the state of the cluster in a snapshot, and then deleted the older entries of the log. That snapshot is not in the backup, and the remaining entries are not enough to rebuild the state.",
        "Look for the snapshot on the node, and run the backup again.";
    RAFT_SNAPSHOT_UNKNOWN = "raft/snapshot-unknown", Incomplete, Error, Fail,
        "Raft log does not continue from the newest snapshot",
        "The server will refuse to start. Whenever the server takes a snapshot, it adds a record to the log. This log has no such record for the newest snapshot, so the log and the snapshot come from different nodes or different times. For example, they may have been copied while the server was running.",
        "Run the backup again with Docker or etcd stopped.";
    RAFT_NOT_AUTHENTIC = "raft/not-authentic", Damaged, Error, Fail,
        "Raft data cannot be decrypted with the node's key",
        "Either the encrypted data was changed, or the key file does not belong to this log. For example, the key file may have been copied from another node, or at another time. Docker will refuse to start.",
        "Use another backup, or run the backup again with Docker stopped.";
    SWARM_KEY_DAMAGED = "swarm/key-damaged", Damaged, Error, Fail,
        "Swarm node key file is damaged",
        "This file contains the node's identity and the only copy of the key that decrypts the Raft log. Nothing in the backup can be decrypted without this file.",
        "Run the backup again.";
    SWARM_RAFT_KEY_MISSING = "swarm/raft-key-missing", Incomplete, Error, Fail,
        "Swarm node key file has no Raft key",
        "The Raft key is the key that decrypts the state of the Swarm. A manager stores this key in a header of the file `swarm-node.key`. Here, that header is missing. Either the file comes from a worker, or a program removed the header.",
        "Run the backup again on a manager, and copy the file unchanged.";
    SWARM_KEY_IN_CLEAR = "swarm/key-in-clear", Advice, Info, Fail,
        "Raft key is not encrypted",
        "The Raft key decrypts the state of the Swarm. Docker encrypts this key only if its autolock feature is on, and autolock is off in this Swarm. Anyone who has the backup can therefore read every secret of the Swarm, including passwords, certificates and the keys of the root CA.",
        "Encrypt the backup. Alternatively, turn autolock on with `docker swarm update --autolock=true`. A restore then needs the unlock key and `veritar unlock-swarm`.";
    SWARM_AUTOLOCKED = "swarm/autolocked", Advice, Warning, Fail,
        "Swarm is autolocked, so Docker's own restore procedure fails",
        "With autolock, the node's key file is encrypted with the unlock key. Docker restores a Swarm with `docker swarm init --force-new-cluster`, but that command rejects an encrypted key file. `docker swarm unlock` does not help, because it waits for the other managers, which no longer exist (moby issue 36852).",
        "Keep the unlock key. To restore, unpack the backup and run `veritar unlock-swarm` before you start Docker.";
    SWARM_UNLOCK_KEY_NEEDED = "swarm/unlock-key-needed", Unchecked, Error, Inconclusive,
        "Swarm is locked, and no unlock key was given",
        "The Swarm uses autolock, so its data can only be checked or restored with the unlock key. Backups never contain the unlock key.",
        "Give the key with `--unlock-key-file`. To print the key, run `docker swarm unlock-key` on a running manager.";
    SWARM_UNLOCK_KEY_WRONG = "swarm/unlock-key-wrong", Unchecked, Error, Inconclusive,
        "wrong unlock key",
        "The key that you gave does not unlock this backup. The unlock key may have been replaced with `docker swarm unlock-key --rotate`, so that your key is older or newer than the backup.",
        "Use the unlock key that was valid when the backup ran.";
    SWARM_CIPHER_UNKNOWN = "swarm/cipher-unknown", Unchecked, Error, Inconclusive,
        "unknown cipher for the Swarm's keys or log",
        "veritar does not know the cipher, so it could check neither the key nor the encrypted data. The backup may come from a version of Docker that is newer than this version of veritar.",
        "Check for a newer version of veritar.";
    SWARM_STATE_DAMAGED = "swarm/state-damaged", Damaged, Error, Fail,
        "Swarm state file is damaged",
        "Docker needs this file when it starts. The file contains the addresses of this node and of the other managers.",
        "Run the backup again with Docker stopped. You can also recreate this short file by hand, with the file of another node as a template.";
    SWARM_JOIN_IN_PROGRESS = "swarm/join-in-progress", Flawed, Warning, Fail,
        "node was joining a Swarm during the backup",
        "The node had not finished joining, so its copy of the cluster state may be incomplete.",
        "Run the backup on a manager that joined earlier.";
    TEXT_NOT_TEXT = "text/not-text", Damaged, Error, Fail,
        "text file contains binary data",
        "Programs cannot read the file as text. Part of the file may have been overwritten with unrelated data, such as a stray disk block or a piece of another file. Or the file may have the wrong text encoding.",
        "Inspect the bytes at the reported offset. If the file is damaged, take it from another backup. If its encoding is wrong, save the original file as UTF-8.";
    TEXT_EMPTY = "text/empty", Incomplete, Error, Fail,
        "text file is empty",
        "The file was created but never written, or its content was lost. A restore would replace the settings with an empty file.",
        "Check the original file, then run the backup again.";
    TEXT_LINE_MISSING = "text/line-missing", Flawed, Error, Fail,
        "text file lacks a required line",
        "No line of the file matches a regular expression that the rule requires.",
        "Print the member with `veritar cat`. Correct the original file, then run the backup again.";
    TEXT_LINE_FORBIDDEN = "text/line-forbidden", Flawed, Error, Fail,
        "text file has a forbidden line",
        "A line of the file matches a regular expression that the rule forbids.",
        "Print the member with `veritar cat`. Correct the original file, then run the backup again.";
    JSON_MALFORMED = "json/malformed", Damaged, Error, Fail,
        "invalid JSON or YAML",
        "The file was truncated, overwritten or replaced, so a restore cannot read it.",
        "Inspect the member with `veritar cat`, then run the backup again.";
    JSON_BEYOND = "json/beyond-reader", Unchecked, Error, Inconclusive,
        "JSON exceeds what veritar can read",
        "The document is valid JSON, but veritar could not check it. Other programs may also disagree on how to read it. The document contains one of three things: more than 127 levels of nesting, a number that is too large for floating point, or only one half of a Unicode surrogate pair.",
        "Look at the reported position in the file. Check that the product can read the file.";
    JSON_DUPLICATE_KEY = "json/duplicate-key", Flawed, Warning, Fail,
        "duplicate key in a JSON object",
        "Some programs use the first value and some the last, so the restored value depends on the program.",
        "Compare the file with the original. If the key occurs only once in the original, the backup was changed.";
    JSON_MEMBER_MISSING = "json/member-missing", Incomplete, Error, Fail,
        "JSON document lacks a required value",
        "The file is valid JSON, but lacks a value that the rule requires. Either it is the wrong document, or the value was lost.",
        "Print the member with `veritar cat`, and compare it with the original. Then run the backup again.";
    JSON_EMPTY = "json/empty", Incomplete, Error, Fail,
        "JSON document has no content",
        "The rule expects a JSON object with at least one key. The document is `{}`, `null`, or another value that is not an object. The original file or database row was emptied, or its content was never written.",
        "Print the member with `veritar cat`, and compare it with the original. Then run the backup again.";
    JSON_OTHER_VALUE = "json/other-value", Flawed, Error, Fail,
        "JSON value differs from the required one",
        "The document is valid, but does not have the value that the rule requires.",
        "Print the member with `veritar cat`. Correct the original file, then run the backup again.";
    JSON_UNFIT = "json/unfit-value", Flawed, Warning, Fail,
        "JSON value has an unexpected type",
        "A rule needs this value, for example as a version or as the name of another member. veritar cannot use a value of this type, so it skipped the checks that need the value.",
        "Inspect the member with `veritar cat`. If the member is correct, change the rule to select the right value.";
    INSPECT_MALFORMED = "inspect/malformed", Damaged, Error, Fail,
        "invalid `docker inspect` output",
        "A restore reads the container's configuration from this file. The file was truncated or overwritten, or `docker inspect` failed during the backup.",
        "Inspect the member with `veritar cat`, then run the backup again.";
    INSPECT_WRONG_CONTAINER = "inspect/wrong-container", Incomplete, Error, Fail,
        "`docker inspect` output describes another container",
        "Files were mixed up or renamed. A restore would give one container the configuration of another.",
        "Compare the `docker inspect` files in the archive with each other, and run the backup again.";
    DIGEST_MISMATCH = "digest/mismatch", Damaged, Error, Fail,
        "file does not match the SHA-256 in its name",
        "The file is named after the SHA-256 digest of its content, but the content now has a different digest. The file was therefore changed or truncated. Programs that check the digest will reject the file, and other programs will use damaged data.",
        "Compare the file with the original, then run the backup again.";
    REGISTRY_BLOB_DIGEST = "registry/blob-digest", Damaged, Error, Fail,
        "blob does not match its SHA-256",
        "A blob is a file that holds part of an image, such as an image layer. This blob was changed or truncated, either in the registry's storage or during the backup. Images that use it cannot be pulled.",
        "Check the blob in the registry's storage. If it is damaged there too, push the image again from a machine that still has it.";
    REGISTRY_BLOB_MISPLACED = "registry/blob-misplaced", Flawed, Error, Fail,
        "blob is in the wrong place",
        "The registry looks up blobs by path, so it will not find this blob. The file was moved or renamed during the backup.",
        "Compare the blob's path in the archive with its path in the registry's storage.";
    REGISTRY_BLOB_EMPTY = "registry/blob-empty", Flawed, Warning, Fail,
        "blob is empty",
        "Image layers and manifests are never empty. The disk was full, or the copy failed.",
        "Compare the blob with the one in the registry's storage, then run the backup again.";
    REGISTRY_LINK_MALFORMED = "registry/link-malformed", Damaged, Error, Fail,
        "invalid registry link file",
        "A registry uses small link files to point to its blobs. A link file must contain only the digest of a blob: `sha256:` and 64 lower-case hexadecimal digits. This link file contains something else, so clients cannot pull the tag, manifest or image layer that it belongs to. A crash or a full disk can leave link files empty.",
        "Check the link in the registry's storage. If it is wrong there too, push the image again.";
    REGISTRY_LINK_ELSEWHERE = "registry/link-elsewhere", Damaged, Error, Fail,
        "registry link does not match the digest in its path",
        "The path of this link file contains one digest, but the file itself contains another. Link files were mixed up or edited. A client that requests the digest in the path will receive a different blob, and reject it.",
        "Check the link in the registry's storage. If it is wrong there too, push the image again.";
    REGISTRY_MANIFEST_MALFORMED = "registry/manifest-malformed", Flawed, Warning, Fail,
        "incomplete manifest",
        "An image manifest lists the blobs that make up an image. This blob looks like an image manifest, but lacks required fields. The image cannot be pulled, and veritar cannot tell which other blobs the image needs.",
        "Inspect the blob with `veritar cat`. If the blob matches its digest, the manifest was already incomplete when it was pushed.";
    BBOLT_META = "bbolt/meta", Damaged, Error, Fail,
        "bbolt database has no valid meta page",
        "bbolt is the database format that etcd uses. A bbolt database starts with two meta pages, which say where its data is. Both meta pages are invalid here, so the database cannot be opened. The file is damaged, or it is not a bbolt database.",
        "Use another backup. Check the first bytes of the file to see what it is.";
    BBOLT_META_COPY = "bbolt/meta-copy", Damaged, Error, Inconclusive,
        "one of two bbolt meta pages is damaged",
        "A bbolt database starts with two meta pages, which say where its data is. bbolt will use the intact meta page. If the damaged page was the newer of the two, the last transaction is lost.",
        "Run the backup again if the original database still exists. Check whether the file was copied while a program was writing to it.";
    BBOLT_TREE = "bbolt/tree", Damaged, Error, Fail,
        "bbolt database has damaged pages",
        "Keys in these pages cannot be found, and a program that opens the file may crash. Typically, a bit has flipped, or the file was copied while a program was writing to it.",
        "Use another backup. If there is none, try `bbolt check` and `bbolt surgery` on a copy.";
    BBOLT_FREELIST = "bbolt/freelist", Damaged, Error, Fail,
        "bbolt freelist is damaged",
        "The freelist is the list of the unused pages in the database. Because this list is damaged, a program that writes to the database will crash, or overwrite pages that are in use.",
        "Use another backup. If there is none, run `bbolt surgery freelist abandon` on a copy, so that bbolt rebuilds the list.";
    BBOLT_LOST = "bbolt/lost-pages", Flawed, Warning, Fail,
        "bbolt database has unreachable pages",
        "Some pages are neither in use nor marked as free. This never happens in a healthy database, so these pages may hold data that is now lost. All other data is intact.",
        "Compare the number of keys with that of the original database. `bbolt compact` writes a copy without these pages.";
    BBOLT_TRUNCATED = "bbolt/truncated", Damaged, Error, Fail,
        "bbolt database is truncated",
        "The missing pages contain keys, or references to other pages. A program that tries to read them will stop with an error, or be killed by SIGBUS.",
        "Use another backup. Check for a full disk or an interrupted transfer.";
    ETCD_DIGEST = "etcd/digest", Damaged, Error, Fail,
        "etcd snapshot digest mismatch",
        "The file differs from what etcd wrote, so `etcdutl snapshot restore` will reject it.",
        "Take another snapshot. As a last resort, you can restore this snapshot with `etcdutl snapshot restore --skip-hash-check`. That command restores damaged data without a warning.";
    ETCD_NO_DIGEST = "etcd/no-digest", Incomplete, Error, Fail,
        "etcd snapshot has no digest",
        "`etcdutl snapshot restore` rejects a snapshot that has no digest. `etcdctl snapshot save` always writes the digest into the last 32 bytes of the file. Either these bytes were lost, or someone copied the file `member/snap/db` from etcd's data directory instead of taking a snapshot. If etcd was running at that time, the copy may be inconsistent.",
        "Take a snapshot with `etcdctl snapshot save`. If this is the only backup, restore it with `etcdutl snapshot restore --skip-hash-check`, or with `etcdctl` before etcd 3.5.";
    ETCD_NO_KEYS = "etcd/no-keys", Incomplete, Error, Fail,
        "bbolt database is not an etcd snapshot",
        "Every etcd database has a bucket (a table) named `key`. This database lacks that bucket, so it belongs to another program.",
        "Find out what was stored under the snapshot's name.";
    ETCD_REVISIONS = "etcd/missing-revisions", Incomplete, Error, Fail,
        "etcd snapshot lacks revisions",
        "A restore will succeed, but keys will be missing or outdated. etcd numbers its changes consecutively, and calls these numbers revisions. This snapshot has a gap in its revisions. For example, it contains revisions 100 and 102, but not 101. A gap can be harmless if you migrated from etcd 2 and etcd has not been compacted since.",
        "Use another backup, or take another snapshot if the running etcd still has the keys.";
    ETCD_ENCRYPTED = "etcd/encrypted-values", Advice, Info, Fail,
        "Kubernetes has encrypted values in etcd",
        "The API server encrypts secrets before it stores them. The snapshot does not have the keys for that, so a restored cluster cannot read these values without them.",
        "Back up the file that the API server's option `--encryption-provider-config` names, and any key in a KMS. The backups of MKE and of a whole k3s server include that file.";
    ETCD_FEW_KEYS = "etcd/few-keys", Incomplete, Error, Fail,
        "etcd snapshot has too few keys",
        "The snapshot is intact, but nearly empty. It was taken from an etcd that was new or had been emptied. If you restore this snapshot, you will lose your data.",
        "Use an older backup. Check that the backup job connects to the right etcd, and that this etcd has not lost its data directory.";
    ETCD_ALARM = "etcd/alarm", Flawed, Error, Fail,
        "etcd alarm is active",
        "etcd refuses writes while an alarm is active. The snapshot includes the alarm, so a restored etcd also refuses writes until you clear the alarm. There are two alarms. CORRUPT means that the etcd servers had different data, so the data in this snapshot may be wrong. NOSPACE means that the database was full. The data of a full database is still complete, so NOSPACE causes only a warning.",
        "For CORRUPT, use an earlier backup. For NOSPACE, compact and defragment etcd, run `etcdctl alarm disarm`, and take another snapshot.";
    ETCD_INCONSISTENT = "etcd/inconsistent", Damaged, Error, Fail,
        "etcd snapshot is inconsistent",
        "The database in this snapshot is in a state that etcd never writes. It must therefore have been damaged or changed. After a restore, etcd will fail to start or will lack data. The snapshot can have a correct digest despite this finding, if the database was already damaged when the digest was computed.",
        "Use another backup, or take another snapshot. Check the disk of the etcd server for errors.";
    CHECKSUM_MISMATCH = "checksum/mismatch", Damaged, Error, Fail,
        "file does not match its checksum",
        "The archive contains a list with the checksums of its own files. This file has changed since the list was made. A restore will produce wrong data, or refuse to start.",
        "Get an intact copy of the archive. If there is none, run the backup again and check the disks.";
    CHECKSUM_DIFFERS = "checksum/differs", Damaged, Warning, Fail,
        "file differs from a checksum list that no rule requires",
        "The archive contains a checksum list, such as `SHA256SUMS`, and this file does not match it. If the list was written for this backup, the file is damaged. However, the list may also be outdated or belong to something else. This is an error if the list names most files of the archive, and has the same modification time as the file.",
        "Compare the file with its original. If your backup job writes the list, add `--severity checksum/differs=error`, so that such a backup fails. If the list is outdated, delete it or write it again.";
    CHECKSUM_MISSING = "checksum/missing", Incomplete, Error, Fail,
        "listed file is missing from the archive",
        "The archive contains a list of its own files. This file is on the list, but not in the archive.",
        "Check that all parts of the backup were archived, then run the backup again.";
    CHECKSUM_UNLISTED = "checksum/unlisted", Flawed, Error, Fail,
        "file is missing from the list of checksums",
        "The archive contains a list with the checksums of its own files, and that list should cover every file. This file was added after the list was made, or belongs to another backup. veritar has no checksum to confirm that the file is intact.",
        "Compare the archive with another backup. Keep other files out of the backup's directory.";
    CHECKSUM_LIST = "checksum/damaged-list", Damaged, Error, Fail,
        "list of checksums is damaged",
        "Some checksums in the list cannot be read, so the files that they belong to were not checked.",
        "Get an intact copy of the archive. If you know that the files are good, you can create the list again.";
    CHECKSUM_NOT_COMPARED = "checksum/not-compared", Unchecked, Error, Inconclusive,
        "listed files were not compared with their checksums",
        "Damage to these files may go unnoticed. For example, veritar cannot check a listed file whose path points outside the archive.",
        "The finding's message says why the files were not compared. Follow any advice that it gives.";
    POSTGRES_WAL_MISSING = "postgres/wal-missing", Incomplete, Error, Fail,
        "WAL that the backup needs is missing",
        "To start from this backup, PostgreSQL must replay a certain part of its write-ahead log (WAL). The file `pg_control` or `backup_label` says which part that is. The backup does not contain all of that part. If you archive the WAL separately, PostgreSQL can fetch it from there during a restore. For that, set `restore_command` and create the file `recovery.signal`.",
        "Include `pg_wal` in the backup, even if that directory is a link to another disk. With `pg_basebackup`, use `-X stream` or `-X fetch`, and keep all files that `pg_basebackup` writes. If you archive the WAL separately, use `--severity postgres/wal-missing=warning`.";
    POSTGRES_WAL = "postgres/wal-damaged", Damaged, Error, Fail,
        "WAL is damaged",
        "To start from this backup, PostgreSQL must replay its write-ahead log (WAL). The replay will stop at the damaged place, so PostgreSQL will not start.",
        "Replace the damaged WAL file with an intact one. You can take it from your WAL archive, or from another copy of the backup. If you have neither, run the backup again.";
    POSTGRES_CONTROL = "postgres/control-file", Damaged, Error, Fail,
        "control file or backup label is damaged",
        "PostgreSQL does not start without this file.",
        "Get an intact copy, or run the backup again.";
    POSTGRES_INCREMENTAL = "postgres/incremental-backup", Incomplete, Error, Fail,
        "incremental backup lacks the backup that it is based on",
        "This backup contains only the pages that changed since the previous backup. PostgreSQL will refuse to start from this backup alone.",
        "Use `pg_combinebackup` to combine this backup with the full backup and all incremental backups in between, then verify the result.";
    POSTGRES_FOLDER = "postgres/missing-folder", Incomplete, Error, Fail,
        "PostgreSQL data directory is incomplete",
        "PostgreSQL will not start, or will be unable to open some databases and tables.",
        "Use `pg_basebackup`. Alternatively, back up the entire data directory, and also the directories that the links in `pg_tblspc` point to.";
    POSTGRES_MODE = "postgres/folder-mode", Advice, Warning, Fail,
        "PostgreSQL data directory is accessible to other users",
        "PostgreSQL refuses to start with these permissions. The program that copied the directory did not preserve them.",
        "After a restore, run `chmod 0700` on the directory. PostgreSQL container images do this automatically.";
    POSTGRES_UNDECIDED = "postgres/undecided", Unchecked, Error, Inconclusive,
        "PostgreSQL backup may be incomplete",
        "The files alone do not show whether PostgreSQL can start from this backup. The finding's message gives the reason. For example, a tablespace may be in a separate archive. Or the directory of a database may be absent. Without a manifest, veritar cannot tell whether that directory was lost, or whether the database was created or dropped during the backup.",
        "If the backup consists of several archives, verify them together. If the backup has no manifest, the only other test is to start PostgreSQL from a copy of the backup. Use `pg_basebackup` for future backups.";
    POSTGRES_PAGE = "postgres/damaged-page", Damaged, Error, Fail,
        "pages of a table do not match their checksums",
        "PostgreSQL refuses to read these pages, so queries and dumps of the table will fail.",
        "Use another backup. If there is none, check the server with `pg_checksums`, and dump what is still readable.";
    POSTGRES_TOC = "postgres/damaged-toc", Damaged, Error, Fail,
        "table of contents of a dump is damaged",
        "pg_restore cannot read a dump without its table of contents.",
        "Get an intact copy, or run `pg_dump` again.";
    POSTGRES_LATER_FORMAT = "postgres/later-format", Unchecked, Error, Inconclusive,
        "dump has a format that is newer than veritar",
        "A later version of `pg_dump` has written the dump, or its header is damaged. Its content was not checked.",
        "Update veritar. Until then, test the dump with the `pg_restore` of the version that wrote it.";
    POSTGRES_ROWS = "postgres/truncated-rows", Damaged, Error, Fail,
        "rows of a table are truncated",
        "pg_restore will restore only part of the table's rows, or none at all. It will not report an error.",
        "Get an intact copy, or run `pg_dump` again.";
    POSTGRES_BLOCK = "postgres/damaged-dump", Damaged, Error, Fail,
        "dump is truncated or damaged",
        "pg_restore will restore the data before the damage, and then stop with an error.",
        "Get an intact copy, or run `pg_dump` again and check its exit status.";
    POSTGRES_ORDER = "postgres/repacked-dump", Advice, Warning, Fail,
        "dump was repacked, and pg_restore cannot read it",
        "Someone unpacked the dump and packed it again, which changed the names or the order of its members. pg_restore reads a dump from start to end, and needs the names and the order that pg_dump wrote.",
        "Extract the dump into an empty directory, and give that directory to `pg_restore`. In future, keep the file exactly as pg_dump wrote it.";
    DUMP_NO_TABLE = "dump/no-table", Incomplete, Warning, Fail,
        "database dump has no tables",
        "The database was probably empty. The backup job may have run before the tables were created, or connected to the wrong server or database. Options such as `--section` also leave out tables.",
        "Check the server and database name in the backup command. If the database is meant to be empty, use `--severity dump/no-table=info`.";
    DUMP_NO_DEFINITIONS = "dump/no-definitions", Incomplete, Warning, Fail,
        "database dump has rows but no table definitions",
        "The rows can only be loaded into tables that already exist, so the dump restores nothing on a new server.",
        "Dump without `--data-only` or `--no-create-info`. If you keep the definitions elsewhere, add `--severity dump/no-definitions=info`.";
    DUMP_NO_ROWS = "dump/no-rows", Incomplete, Warning, Fail,
        "database dump has tables but no rows",
        "Either the application has not stored any data in this database, or an option such as `--schema-only` or `--no-data` left out the rows.",
        "Check the server and options in the backup command. If you only want the schema, use `--severity dump/no-rows=info`.";
    DUMP_NO_SCHEMA = "dump/missing-schema", Advice, Warning, Fail,
        "database dump has tables in a schema that it does not create",
        "`pg_dump --table` dumps a table, but leaves out the `CREATE SCHEMA` statement for the schema that contains the table. A new database does not have that schema, so psql and pg_restore cannot restore the table there.",
        "To restore this dump, run `CREATE SCHEMA` first. In future, use `pg_dump --schema`, or dump the entire database.";
    DUMP_CHARACTERS = "dump/lost-characters", Flawed, Warning, Fail,
        "characters were replaced when the database was dumped",
        "The tables use the character set utf8mb4, but the dump was written in a character set that has fewer characters. Emoji and rare characters were therefore replaced with question marks. If the database stores file names, these names are affected too.",
        "Dump the database again with `--default-character-set=utf8mb4`.";
    DUMP_GENERATED = "dump/generated-values", Flawed, Error, Fail,
        "dump has values for generated columns",
        "The dump comes from a MySQL server, but MariaDB's program wrote it. MySQL stops at these values with error 3105, and does not restore the later tables.",
        "Dump the database again with MySQL's own mysqldump. To rescue this dump, load it into MariaDB.";
    EXPORT_TRUNCATED = "export/truncated", Damaged, Error, Fail,
        "export is truncated",
        "The JSON, XML or CSV file seems to end inside a record. If it was cut there, the later records are missing.",
        "Export the data again, and check the exit status of the command.";
    SQL_TRUNCATED = "sql/truncated-dump", Damaged, Error, Fail,
        "SQL dump is truncated",
        "The last tables and rows are missing, and a restore may not report the loss. The dump was interrupted, the disk was full, or a copy ended early. A pipeline such as `pg_dump | gzip` reports success even if `pg_dump` fails. `set -o pipefail` makes the shell report that failure.",
        "Copy the file again from its source, or run the dump again and check its exit status.";
    SQL_COLUMNS = "sql/wrong-columns", Damaged, Error, Fail,
        "row has the wrong number of columns",
        "Part of the dump was lost or overwritten. A restore will stop at this row. The other rows in the same SQL statement will not be restored either.",
        "Get an intact copy, or run the dump again.";
    SQL_MESSAGE = "sql/program-message", Damaged, Error, Fail,
        "SQL dump contains a message from a program",
        "The dump contains the text of an error or a warning. Either the dump program reported a problem, or error output was mixed into the dump by `2>&1`, `ssh` or `docker exec --tty`. A restore will stop at that text, or skip the SQL statement that the text is in.",
        "Fix the problem that the text reports, and run the dump again. Keep standard error out of the dump. If the text consists only of warnings at the top of the file, you do not need a new dump. Copy the dump, and delete the warnings from the copy.";
    SQL_SYNTAX = "sql/syntax-error", Damaged, Error, Fail,
        "SQL dump has a syntax error",
        "Another program wrote a message into the dump, or part of the dump was lost. A restore will stop at the syntax error, or leave out the statements after it.",
        "Get an intact copy, or run the dump again and keep standard error out of it. If another program's message is the only problem, you can copy the dump and delete the message from the copy.";
    SQL_NOT_TEXT = "sql/not-text", Damaged, Error, Fail,
        "SQL dump contains binary data",
        "Dump programs never write these bytes. A disk block was lost, for example in a crash, or bytes were changed. A restore will stop at these bytes.",
        "Get an intact copy, or run the dump again.";
    SQL_NO_DATABASE = "sql/database-missing", Incomplete, Error, Fail,
        "dump lacks a required database",
        "The dump is not truncated, but the required database is not in it. The dump contains only roles (user accounts) or other databases.",
        "Run `pg_dumpall` without `--globals-only` or `--exclude-database`, and check that it connects to the right server.";
    SQL_OVERWRITTEN = "sql/overwritten-table", Incomplete, Error, Fail,
        "a later dump in the file replaces a table of an earlier one",
        "The file contains several dumps that go into the same database, and two of them have the same table. A restore either stops there, or drops the rows of the earlier dump.",
        "Write each dump to a file of its own, or use `mysqldump --databases` or `pg_dump --create`. To restore this file, split it where the later dump begins. If only the last dump matters, add `--severity sql/overwritten-table=warning`.";
    SQL_NO_END = "sql/no-end-marker", Unchecked, Error, Inconclusive,
        "SQL dump has no end marker",
        "Dump programs normally end a dump with a special line. This dump lacks that line, so veritar cannot tell whether the dump is truncated. The line is also missing if the dump was made with an option such as `--compact`, by pg_dump 7 or MySQL 4.0, or by a program that veritar does not know.",
        "Use pg_dump, mysqldump, mariadb-dump or sqlite3 without options such as `--compact`. To accept the dump as it is, use `--allow-unknown`.";
    SQL_RUNS_COMMANDS = "sql/runs-commands", Flawed, Warning, Fail,
        "SQL dump runs commands of the operating system",
        "A restore would run these commands on the client or on the database server. pg_dump never writes them, so the dump was edited, or it comes from a server that someone has tampered with.",
        "Read the commands before you restore the dump. `veritar rehearse` can restore it in a sandbox.";
    SQL_UNKNOWN = "sql/unknown-dump", Unchecked, Error, Inconclusive,
        "not a SQL dump",
        "The file does not start like a SQL dump. It may be a dump in another format, or a different file with the same name.",
        "Inspect its first lines with `veritar cat`, and check the command that wrote it.";
    SQLITE_HEADER = "sqlite/header", Damaged, Error, Fail,
        "SQLite database has no valid header",
        "SQLite will refuse to open the file. Either the start of the file is damaged, or the file is not an SQLite database.",
        "Use another backup. If the database is encrypted, for example by SQLCipher, check it with the program that wrote it.";
    SQLITE_TRUNCATED = "sqlite/truncated", Damaged, Error, Fail,
        "SQLite database is truncated",
        "The missing pages contain rows of tables or indexes. SQLite will report a malformed database.",
        "Copy the file again from its source, or use another backup. Check for a full disk or an interrupted transfer.";
    SQLITE_TREE = "sqlite/damaged-pages", Damaged, Error, Fail,
        "SQLite database has damaged pages",
        "The rows in these pages cannot be read. Typical causes are a lost disk block, and a copy made with `cp` or `tar` while a program was writing to the database.",
        "Use another backup. If there is none, copy the database and run `sqlite3 COPY .recover`. In future, make backups with `sqlite3 DATABASE \".backup FILE\"`.";
    SQLITE_FREELIST = "sqlite/freelist", Damaged, Error, Fail,
        "SQLite freelist or pointer map is damaged",
        "The freelist and the pointer map tell SQLite which pages are free and which are in use. Because one of them is damaged, a program that writes to the database will fail, or overwrite pages that are in use.",
        "Use another backup. If there is none, copy the tables into a new database with `VACUUM INTO` in sqlite3.";
    SQLITE_LOST = "sqlite/lost-pages", Damaged, Error, Fail,
        "SQLite database has unreachable pages",
        "Some pages are neither in use nor marked as free. This never happens in a healthy database, so these pages may hold rows that are now missing.",
        "Use another backup. If there is none, compare the number of rows with that of the original database.";
    SQLITE_LOG = "sqlite/write-ahead-log", Advice, Warning, Fail,
        "SQLite database has a write-ahead log next to it",
        "The database is in use, or was copied while it was in use. The latest changes are not yet in the database file, but in its write-ahead log, the file DATABASE-wal. The finding's message tells you if veritar has not checked these changes.",
        "Back up the database with `sqlite3 DATABASE \".backup FILE\"`, which includes the latest changes.";
    SQLITE_STALE_LOG = "sqlite/stale-log", Damaged, Error, Fail,
        "SQLite write-ahead log is older than its database",
        "The write-ahead log, DATABASE-wal, normally holds the latest changes, so SQLite applies it when it opens the database. This log is outdated. SQLite would overwrite newer tables and rows with the old data from the log, without a warning.",
        "Restore the database without the file DATABASE-wal. In future, make backups with `sqlite3 DATABASE \".backup FILE\"`.";
    SQLITE_JOURNAL = "sqlite/rollback-journal", Advice, Warning, Fail,
        "SQLite database was copied during a transaction",
        "The database file may contain part of an unfinished transaction. When SQLite opens the database, it undoes that transaction with the help of the file DATABASE-journal. If you restore the database without that file, the database may be damaged.",
        "Restore the database together with DATABASE-journal. In future, make backups with `sqlite3 DATABASE \".backup FILE\"`, which writes a single file.";
    SQLITE_NO_TABLE = "sqlite/missing-table", Incomplete, Error, Fail,
        "SQLite database lacks a table",
        "The file is a valid database, but not the expected one. One possible cause is a wrong path in the backup command, because sqlite3 creates an empty database if the path does not exist.",
        "Use an older backup, and check the database path in the backup command.";
    REDIS_TRUNCATED = "redis/truncated", Damaged, Error, Fail,
        "Redis snapshot is truncated",
        "The file lacks its end marker, so Redis will refuse to start with it. The disk was full, or the file was copied while it was being written.",
        "Use another backup. To make a complete copy, run `redis-cli --rdb FILE`.";
    REDIS_CHECKSUM = "redis/checksum", Damaged, Error, Fail,
        "Redis snapshot does not match its checksum",
        "The file has changed since Redis wrote it, so Redis will refuse to start with it.",
        "Copy the file again from its source, or use another backup.";
    REDIS_APPENDED = "redis/second-snapshot", Damaged, Error, Fail,
        "a second Redis snapshot follows the first",
        "Redis loads only the first snapshot in a file, which is the oldest one. The cause is usually `>>` in place of `>`.",
        "Write each snapshot to a new file. To get the next snapshot, run `tail --bytes=+N FILE`, where N is the position of the finding plus 1.";
    REDIS_HEADER = "redis/header", Damaged, Error, Fail,
        "Redis snapshot has no valid header",
        "Either the start of the file is damaged, or the file is not an RDB file.",
        "Use another backup, and check the command that wrote the file.";
    REDIS_NO_CHECKSUM = "redis/no-checksum", Advice, Warning, Fail,
        "Redis snapshot has no checksum",
        "The file has its end marker, but changed bytes cannot be detected.",
        "Set `rdbchecksum yes` in the configuration of Redis.";
    GIT_BUNDLE = "git/damaged-bundle", Damaged, Error, Fail,
        "Git bundle is damaged",
        "Git will refuse to clone or fetch from the bundle, so the repository cannot be restored. `git bundle verify` may still pass, because it does not read the objects.",
        "Get an intact copy, or back up the repository again.";
    GIT_OBJECT = "git/missing-object", Incomplete, Error, Fail,
        "Git bundle lacks objects",
        "Git will refuse to clone from the bundle, although `git bundle verify` may pass. The bundle may have been made from an incomplete clone. `git clone --depth` and `git clone --filter` create incomplete clones. Another possible cause is damage to the bundle's header, which has no checksum.",
        "Get an intact copy, or back up the repository again. Make the bundle from the repository on the server, or from a clone made with `git clone --mirror`.";
    GIT_INCREMENTAL = "git/incremental-bundle", Advice, Warning, Fail,
        "Git bundle is incremental",
        "The bundle contains only what was added since an earlier bundle. Git cannot clone from this bundle alone.",
        "Keep the last full bundle and all bundles since then, or write a new full bundle with `git bundle create FILE --all`.";
    GIT_UNKNOWN = "git/unknown-bundle", Unchecked, Error, Inconclusive,
        "Git bundle has an unknown format",
        "The content was not checked. A newer version of Git may have written the bundle, or its header is damaged.",
        "Test the bundle with `git clone FILE`, and check for a newer version of veritar.";
    REFERENCE_MISSING = "reference/missing", Incomplete, Error, Fail,
        "referenced item is missing from the archive",
        "A member refers to an item that is not in the archive, so that member cannot be restored or used. For example, a text file names a missing file, a tag has no manifest, or an image lacks a layer.",
        "If the item still exists on the original system, run the backup again. If it is gone there too, recreate the item or remove the reference.";
    REFERENCE_INCOMPLETE = "reference/incomplete", Incomplete, Error, Fail,
        "referenced item is incomplete",
        "A member refers to an item that is in the archive, but cannot be used because part of it is missing. For example, a tag refers to an image that lacks a layer. Another example is an image that lists several platforms, but has no data for any of them. Other findings list the missing parts.",
        "Push the image again, then run the backup again.";
    REFERENCE_MOSTLY_BROKEN = "reference/mostly-broken", Incomplete, Warning, Fail,
        "most images of the registry are broken",
        "A registry can lose single images while it runs. If most are affected, the backup probably lacks a table or a part of the storage, so veritar does not offer it for a restore.",
        "Check that the backup includes all data of the registry, and run it again.";
    REFERENCE_DUPLICATE = "reference/duplicate", Flawed, Warning, Fail,
        "two members have the same key",
        "The two members share a value that must be unique, such as the primary key of a database row. A restore will keep only one of the two members, or stop.",
        "Compare the two members. Rows from two backups may have been mixed.";
    IMAGE_LAYERS = "image/layers", Flawed, Error, Fail,
        "image layers do not match the image's configuration",
        "The configuration of an image lists the digests of its layers in order. The layers in the archive do not match that list, so container engines will reject the image.",
        "Build and push the image again, then run the backup again.";
    IMAGE_LAYER_REFUSED = "image/layer-refused", Flawed, Error, Fail,
        "image layer is rejected by a container engine",
        "The container engines dockerd and containerd have different requirements for an image layer. Only one of the two accepts this layer, so the image cannot be used with the other engine. The finding's message gives the reason.",
        "Build and push the image again, then run the backup again.";
    IMAGE_NAME = "image/name", Flawed, Error, Fail,
        "image name contains upper-case letters",
        "Container engines accept only lower-case names, so `docker load` will stop at this image.",
        "Give the image a lower-case name with `docker tag`, and save it under that name.";
    IMAGE_NOT_UNPACKED = "image/not-unpacked", Unchecked, Info, Fail,
        "some image layers were not unpacked",
        "veritar unpacks the image layers of a registry to check their content. Unpacking takes several times as long as comparing digests, so veritar stops unpacking after a certain number of bytes. For the remaining layers, veritar only compared the digests.",
        "To unpack more, for example in a weekly run, use `--limit layer-bytes=N`.";
    REFERENCE_UNLINKED = "reference/unlinked", Incomplete, Error, Fail,
        "referenced blob is not linked in its repository",
        "A registry stores each blob (a file of an image) only once. Each repository that uses the blob needs a link file that points to it. This blob exists, but the repository has no link file for it. Clients therefore cannot pull the blob from this repository.",
        "Check the repository's directory in the registry's storage. If the link is missing there too, push the image again.";
    REFERENCE_SIZE = "reference/size", Flawed, Warning, Fail,
        "referenced item has an unexpected size",
        "A member refers to this item and states its size, but the item has a different size. Either the item was truncated or changed, or the stated size is wrong. Some clients will refuse to load the item.",
        "Compare the item with the original. If their digests match, the item is intact and only the stated size is wrong.";
    RULE_GAP = "rule/gap", Incomplete, Error, Fail,
        "gap in numbered members",
        "The members are numbered consecutively, for example one member for each row of a table. One of the numbers is missing. A restore would not notice that this member is lost.",
        "Run the backup again. If the new backup has the same gap, ask the product's vendor about it before you rely on the backup.";
    RULE_CONDITION_UNKNOWN = "rule/condition-unknown", Unchecked, Info, Fail,
        "cannot tell whether a rule applies",
        "The rule applies only to some versions of the product, and veritar cannot tell which version wrote this archive. The rule therefore checked nothing.",
        "No action is needed if the other rules pass.";
    RULE_DECLINED = "rules/declined", Unchecked, Error, Inconclusive,
        "product or version is recognised but not supported",
        "This product has its own way of making and restoring backups, so a pass from veritar would be meaningless.",
        "Check the backup with the tool that the finding's message names, or give your own rules with `--rules`.";
    RULE_TOO_OLD = "rule/too-old", Late, Error, Fail,
        "backup is too old",
        "A restore would lose all changes since this backup. The backup job may have stopped without anyone noticing.",
        "Run a backup now, and find out why no newer backup was made.";
    RULE_AGE_UNKNOWN = "rule/age-unknown", Unchecked, Error, Inconclusive,
        "age of the backup is unknown",
        "A rule sets a maximum age for the backup, but veritar cannot tell when the backup was made. No member has a modification time. The rule therefore checked nothing.",
        "If the name of a member contains the time, add a `[[capture]]` rule to the rule file to extract that time. Give the extracted value a name, such as `taken`, and set `max-age.time` to that name. Alternatively, remove `max-age` from the rule file.";
    RULE_SHRUNK = "rule/shrunk", Incomplete, Error, Fail,
        "archive is much smaller than the previous one",
        "Data rarely shrinks between two backups, so some data is probably missing. The severity depends on whether the rule file sets a threshold with `min-size-ratio`. Without that setting, the threshold is half of the previous size, and the finding is a warning. With that setting, the finding is an error. For example, with `min-size-ratio = 0.8`, an archive fails if it has less than 80% of the previous size.",
        "Compare the two archives with `veritar diff`. If the smaller size is correct, use `--severity rule/shrunk=warning` for this run. Alternatively, use `--previous` to choose a different archive for the comparison.";
    // --- private keys ---
    KEY_EMPTY = "key/empty", Incomplete, Error, Fail,
        "private key file is empty",
        "The product does not start with an empty key, and the key cannot be recovered from the rest of the archive.",
        "Take the key from another backup or from the node. Then find out why the file is empty. A full disk is one possible cause.";
    KEY_NONE = "key/none", Incomplete, Error, Fail,
        "no private key in the file",
        "The file contains something else, such as a certificate, a signing request, a public key or an error message.",
        "Look for the key in another file, because two file names may have been mixed up.";
    KEY_DAMAGED = "key/damaged", Damaged, Error, Fail,
        "private key is damaged",
        "Programs will reject the file, so services that need the key will not start after a restore.",
        "Take the key from an older backup or from the node. If only a BEGIN or END line is damaged, correct it in a text editor and verify again.";
    KEY_INCONSISTENT = "key/inconsistent", Damaged, Error, Fail,
        "private key is inconsistent",
        "A private key consists of several numbers that must match each other. In this key they do not, although the file can be parsed. Bits were changed, or parts of two keys were mixed. Signatures made with this key will be rejected.",
        "Take the key from an older backup or from the node, and check that it matches the certificate.";
    KEY_WEAK = "key/weak", Advice, Warning, Fail,
        "private key is too short",
        "Current programs reject RSA keys below 2048 bits and elliptic-curve keys below 224 bits. An attacker may also be able to break the key, and then decrypt network traffic that was recorded earlier.",
        "After the restore, replace the key and the certificates issued for it.";
    KEY_ENCRYPTED = "key/encrypted", Unchecked, Info, Fail,
        "private key is passphrase-encrypted",
        "The key cannot be used without its passphrase. veritar did not check the encrypted part of the key.",
        "Make sure that the passphrase will be available for a restore.";
    KEY_UNKNOWN_ALGORITHM = "key/unknown-algorithm", Unchecked, Info, Fail,
        "unsupported private key algorithm",
        "veritar can parse the file, but could not check whether the key is consistent or matches a certificate.",
        "Check the key with `openssl pkey -in FILE -check -noout`. For an OpenSSH key, use `ssh-keygen -y -f FILE`.";
    KEY_SEVERAL = "key/several", Advice, Warning, Fail,
        "several private keys in one file",
        "Programs silently use one of the keys, which may be the wrong one.",
        "Keep only the key that belongs to the certificate.";
    KEY_IRREGULAR = "key/irregular", Advice, Warning, Fail,
        "unexpected data in a private key file",
        "The key itself is intact, and programs ignore the extra data. However, the file was changed after it was written.",
        "Compare the file with another copy.";
    // --- certificates ---
    CERTIFICATE_EMPTY = "certificate/empty", Incomplete, Error, Fail,
        "certificate file is empty",
        "Services that need the certificate will not start after a restore.",
        "Take the file from another backup or from the node. If the product normally leaves this file empty, set `empty = \"allowed\"` in the rule.";
    CERTIFICATE_NONE = "certificate/none", Incomplete, Error, Fail,
        "no certificate in the file",
        "The file contains something else, such as a key, a signing request or an error message.",
        "Replace the file with the certificate. If the file contains a signing request, send the request to the CA to get the certificate.";
    CERTIFICATE_DAMAGED = "certificate/damaged", Damaged, Error, Fail,
        "certificate is damaged",
        "Some programs will reject the file. Others will silently skip the damaged certificate, and fail later when they need it.",
        "Take the certificate from another copy, or get it from a running server with `openssl s_client -showcerts`.";
    CERTIFICATE_SIGNATURE = "certificate/signature", Damaged, Error, Fail,
        "invalid certificate signature",
        "Normally, this means that the certificate was changed after it was signed, so clients will reject it. However, a CA can replace its key, and a signature made with the old key does not match the new key. If veritar cannot rule out this cause, the finding is a warning. A CA may also sign its own new certificate with its old key. In that case, the finding is only a note. `docker swarm ca --rotate` creates a certificate of this kind.",
        "Get another copy of the certificate, and compare the two copies.";
    CERTIFICATE_EXPIRED = "certificate/expired", Flawed, Error, Fail,
        "certificate is expired",
        "After a restore, connections that depend on the certificate will be refused. If the file contains several certificates and one of them is still valid, the finding is usually only a warning. It remains an error if the expired certificate is the server's own, which comes first in the file.",
        "Renew the certificate before the restore, or right after it. To check whether certificates are valid on a different date, use `--at`.";
    CERTIFICATE_NOT_YET_VALID = "certificate/not-yet-valid", Flawed, Error, Fail,
        "certificate is not valid yet",
        "Connections that depend on the certificate will be refused until it becomes valid. Usually, a clock was wrong when the certificate was issued, or the date given with `--at` is wrong.",
        "Check the clocks and the date. If the certificate is wrong, issue it again.";
    CERTIFICATE_EXPIRES_SOON = "certificate/expires-soon", Advice, Warning, Fail,
        "certificate expires soon",
        "A restored system will work at first, but will fail when the certificate expires. veritar warns when less than 30 days and less than a tenth of the certificate's validity remain, unless the rule sets `min-days`.",
        "Renew the certificate now, then run the backup again.";
    CERTIFICATE_WEAK = "certificate/weak", Advice, Warning, Fail,
        "certificate uses a weak key or signature",
        "Current programs reject RSA keys below 2048 bits, and signatures that use SHA-1 or MD5. The restored system may reject its own certificate.",
        "Issue the certificate again with a strong key and SHA-256.";
    CERTIFICATE_UNKNOWN_ALGORITHM = "certificate/unknown-algorithm", Unchecked, Info, Fail,
        "unsupported certificate signature algorithm",
        "The certificate can be parsed, but its signature was not checked.",
        "Check the certificate with `openssl verify -CAfile CA FILE`.";
    CERTIFICATE_TOO_MANY = "certificate/too-many", Unchecked, Error, Inconclusive,
        "too many certificates in one file",
        "The certificates beyond the limit were not checked.",
        "If you trust the archive, raise the limit with `--limit certificates=N`.";
    CERTIFICATE_IRREGULAR = "certificate/irregular", Advice, Warning, Fail,
        "unexpected data in a certificate file",
        "Programs ignore the unexpected data, and still read the certificate. However, this data may show that the file was changed after it was written. The data may also be a private key, which is then exposed to anyone who can read the certificate file.",
        "Compare the file with another copy. If the file contains a private key, treat the key as disclosed.";
    CERTIFICATE_NO_AUTHORITY = "certificate/no-authority", Flawed, Error, Fail,
        "certificate is not a CA certificate",
        "Only a CA certificate may be used to issue other certificates. This file should contain one, but contains the certificate of a server or user. For example, someone may have copied a server's certificate over the CA's certificate. The restored product will then act as a CA without a valid CA certificate. Clients will reject every certificate that the product issues.",
        "Compare the files with those on the node, then run the backup again.";
    CERTIFICATE_KEY_MISMATCH = "certificate/key-mismatch", Flawed, Error, Fail,
        "private key does not match the certificate",
        "The service that uses this key and certificate will refuse to start, or every connection to the service will fail. Renewing a certificate usually replaces its key too. The backup may therefore contain the new certificate with the old key, or the old certificate with the new key.",
        "Find the matching key and certificate on the node, then run the backup again.";
    CERTIFICATE_NOT_ISSUED = "certificate/not-issued", Flawed, Error, Fail,
        "certificate was not issued by the CA next to it",
        "The backup contains a certificate and the CA that should have issued it, but that CA did not sign the certificate, or was not allowed to issue it. Clients that trust the CA will reject the certificate, so parts of the restored system cannot connect to each other. Sometimes the CA has the right name, but the wrong key. The CA then belongs to another cluster, or its key was replaced.",
        "Compare the files with those on the node, then run the backup again.";
    CERTIFICATE_UNPAIRED = "certificate/unpaired", Incomplete, Warning, Fail,
        "private key or certificate without its counterpart",
        "A service needs both the certificate and its private key, but this directory of the backup contains only one of them. If the key is missing, the certificate must be issued again after a restore. For a CA, a missing key may be intentional, because that key is sometimes stored elsewhere.",
        "Compare the files with those on the node, then run the backup again.";
    CERTIFICATE_NOT_COMPARED = "certificate/not-compared", Unchecked, Info, Fail,
        "key, certificate and CA could not be compared",
        "The key is encrypted or uses an unsupported algorithm, so veritar cannot tell whether the files belong together.",
        "To compare the key with the certificate, check that `openssl pkey -pubout -in KEY` and `openssl x509 -pubkey -noout -in FILE` print the same public key. To check that the CA issued the certificate, run `openssl verify -CAfile CA FILE`.";
    RULE_TAR_POLICY = "rule/archive-form", Damaged, Error, Fail,
        "archive format violates the rule set",
        "The archive has an irregularity that the product's own backups never have. For example, the end-of-archive marker is missing, or extra data follows the marker.",
        "Read the finding's message to see what is irregular. Then run the backup again.";
    // --- several backups of one cluster ---
    AUDIT_NO_POINT = "audit/no-point", Incomplete, Error, Fail,
        "no restore point before that time",
        "A restore point is a backup that is ready, or a complete set of such backups. All its archives must have been made before the time in `--before`.",
        "Run the audit without `--before` to see the restore points. Then choose a later time, or add the directory that has older backups. To restore only some of the backups, use `--series`, `--cluster` or `--parts`.";
    AUDIT_PART_MISSING = "audit/part-missing", Incomplete, Error, Fail,
        "a part of the cluster has no backup",
        "Without a Swarm backup, services, networks, secrets and configs are lost. Without a UCP backup, users and access control are lost. DTR needs two backups: one for the images, and one for the metadata, which holds the names of the images.",
        "Back up this part now. If the cluster is lost, look for a backup of this part elsewhere, or restore the other parts. If the cluster never had this part, tell the audit which parts to expect with `--parts`.";
    AUDIT_PART_STALE = "audit/part-stale", Late, Error, Fail,
        "the backup of one part is much older than the others",
        "After a restore, the other parts could refer to data that this older backup lacks.",
        "Back up this part now, and find out why its backups stopped. If you back up this part less often on purpose, raise `--max-distance`.";
    AUDIT_PART_DAMAGED = "audit/part-failed", Incomplete, Error, Fail,
        "the backup of one part does not pass",
        "The part cannot be restored from this archive.",
        "Run the backup again, or restore from an earlier set of backups. To see all findings, run `veritar verify` on the archive.";
    AUDIT_PART_UNREADABLE = "audit/part-unreadable", Unchecked, Error, Inconclusive,
        "a backup could not be read",
        "veritar cannot tell whether this backup can be restored.",
        "Check the disk and the permissions, then run the audit again.";
    AUDIT_NEWER_DAMAGED = "audit/newer-failed", Incomplete, Error, Fail,
        "a newer backup of this part did not pass",
        "The audit uses an older archive of this part instead. A restore would lose all changes that were made after the older archive was written.",
        "Review the findings of the newer archive, then run the backup again.";
    AUDIT_NEWER_UNDECIDED = "audit/newer-undecided", Unchecked, Error, Inconclusive,
        "a newer backup of this part could not be checked",
        "The newer backup may be good, but veritar could not check it with the given passphrases and keys. The audit uses an older backup instead. A restore would lose all changes that were made after the older backup.",
        "Run `veritar verify` on the newer backup to see what is missing, such as its passphrase or key. Then run the audit again.";
    AUDIT_COPIES_DIFFER = "audit/copies-differ", Unchecked, Error, Inconclusive,
        "two copies of a backup differ",
        "One of the copies has changed since the backup was made. A plain tar has no checksums that could show which one.",
        "`veritar diff` names the members that differ. Replace the damaged copy. Compress later backups or keep a checksum file with them, so that damage can be recognised.";
    AUDIT_SHRUNK = "audit/shrunk", Incomplete, Warning, Fail,
        "a backup is much smaller than those before it",
        "Data that was in earlier backups may be missing.",
        "Use `veritar diff` to compare this backup with an earlier one. If the data was deleted on purpose, no action is needed.";
    AUDIT_TOO_OLD = "audit/too-old", Late, Error, Fail,
        "backup is older than allowed",
        "A restore would lose all changes since this backup.",
        "Run a backup now, and find out why no newer backup was made.";
    AUDIT_NOT_REHEARSED = "audit/not-rehearsed", Advice, Warning, Fail,
        "the restore of a series or part has never been rehearsed",
        "Without a rehearsal, you do not know whether these backups can be restored, or how long a restore takes.",
        "Run `veritar rehearse` with `--history FILE` regularly, and give that file to the audit with `--rehearsals`.";
    AUDIT_REHEARSAL_OLD = "audit/rehearsal-old", Late, Warning, Fail,
        "the last rehearsal is older than allowed",
        "Changes since the last rehearsal, such as a new version of Docker, may have broken the restore.",
        "Find out why `veritar rehearse` no longer runs. If you rehearse less often on purpose, raise `--max-rehearsal-age`.";
    AUDIT_REHEARSAL_FAILED = "audit/rehearsal-failed", Incomplete, Error, Fail,
        "the last rehearsal of a series or part failed",
        "A real restore from this archive would also fail, lose data, or take too long.",
        "Run `veritar rehearse` on the archive to see the cause. Then rehearse an earlier backup, and keep that backup as well as this one.";
    AUDIT_TIME_UNKNOWN = "audit/time-unknown", Unchecked, Warning, Inconclusive,
        "the time of a backup, or the limit for its age, is unknown",
        "veritar cannot check whether this backup is recent. In a cluster, it also cannot check whether the backups of all parts were taken at about the same time.",
        "Put the date in the file name, as in `dtr-2026-12-21.tar`. If the directory shows no schedule, use `--max-age`.";
    AUDIT_WRONG_ORDER = "audit/wrong-order", Advice, Warning, Fail,
        "the backups were taken in the wrong order",
        "The parts refer to each other. For example, the DTR metadata refers to the users of UCP. Changes between the backups can leave such references without a target.",
        "Back up Swarm first, then UCP, and then DTR.";
    AUDIT_OTHER_CLUSTER = "audit/other-cluster", Incomplete, Error, Fail,
        "a backup comes from another cluster",
        "The certificates, nodes and users of different clusters do not work together.",
        "Find the backup of the right cluster. Swarm and UCP backups contain the ID of their cluster.";
    AUDIT_OTHER_REPLICA = "audit/other-replica", Advice, Warning, Fail,
        "metadata and images come from different DTR replicas",
        "A replica is one of the servers of a DTR installation. Two replicas have the same images only if they share their storage. The metadata from one replica may therefore list images that the other replica lacks.",
        "Back up the metadata and the images from the same replica.";
    AUDIT_IMAGES_INCOMPLETE = "audit/images-incomplete", Incomplete, Error, Fail,
        "blobs of images are missing",
        "The registry's metadata lists these images, but the backup of the images lacks some of their files (blobs). The images cannot be pulled after a restore.",
        "Check that the backup includes all of the registry's storage. If a blob is missing there too, push the image again. Then back up the metadata and the images again.";
    AUDIT_BLOBS_CHANGED = "audit/blobs-changed", Damaged, Error, Fail,
        "blobs do not match their digests in the metadata",
        "The SHA-256 of these blobs (files of images) differs from the digest that the registry's metadata lists. The registry's storage was damaged or changed. Images that use these blobs cannot be pulled.",
        "Push the affected images again, or take the blobs from an earlier backup. Check the disks that hold the registry's storage.";
    AUDIT_IMAGES_OLDER = "audit/images-older", Advice, Warning, Fail,
        "the metadata is newer than the images",
        "An image that was pushed between the two backups is listed in the metadata, but its files are not in the backup of the images. After a restore, the registry will show the image's tag, but the image cannot be pulled.",
        "Back up the metadata first, and then the images.";
    AUDIT_IMAGES_DELETED = "audit/images-deleted", Flawed, Error, Fail,
        "images were deleted between the backups",
        "The registry's garbage collection deleted images after the metadata was backed up, and before the images were backed up. After a restore, the registry will still show the tags of these images, but the images cannot be pulled.",
        "Schedule the backups so that they do not overlap with garbage collection.";
    AUDIT_BLOBS_UNLISTED = "audit/blobs-unlisted", Advice, Info, Fail,
        "the metadata does not list some of the blobs",
        "The backup of the images contains blobs (files of images) that the registry's metadata does not mention. These blobs are unused, or were pushed after the metadata was backed up. veritar still checks every image that the metadata lists.",
        "No action is needed now. If images are missing after a restore, they may have been pushed after the metadata was backed up.";
    AUDIT_IMAGES_UNCHECKED = "audit/images-unchecked", Advice, Warning, Inconclusive,
        "the images were not compared with the metadata",
        "Missing or changed images would go unnoticed.",
        "Run the audit on the archives themselves, instead of on JSON reports about them. If you must use reports, use those from `veritar audit`. The reports from `veritar verify` lack the list of blobs that this check needs. If the registry has more than 16 million blobs, also raise the limit with `--limit references=N`.";
    AUDIT_METADATA_EMPTY = "audit/metadata-empty", Incomplete, Error, Fail,
        "the metadata knows none of the images",
        "The registry finds its images through the metadata, so none could be pulled after a restore.",
        "Check that the registry still lists its repositories, and back up the metadata again. Keep the earlier backups.";
    AUDIT_INTERLOCK = "audit/interlock", Advice, Info, Fail,
        "the Swarm backup has settings of Interlock",
        "A backup of UCP lacks the settings of Interlock, its layer 7 routing. They are a config of the Swarm.",
        "Restore UCP together with the Swarm. The last restore step then applies the settings.";
    AUDIT_WRONG_VERSION = "audit/wrong-version", Flawed, Error, Fail,
        "backup does not match the target version",
        "The product can only restore a backup from the same major and minor version, and not from a later patch release. For example, version 3.4.5 can restore a backup from 3.4.2, but not one from 3.3.9 or 3.4.6. This backup does not match the version that you gave with `--target-version`.",
        "Install the version that wrote the backup, restore the backup, and then upgrade.";
    AUDIT_VERSION_UNKNOWN = "audit/version-unknown", Advice, Warning, Inconclusive,
        "the version of a backup is unknown",
        "A restore needs the product version that wrote the backup.",
        "Find out now which version was running when the backup was taken.";
    AUDIT_NEWEST_FAILED = "audit/newest-failed", Incomplete, Error, Fail,
        "the newest backup of a series does not pass, or is gone",
        "A restore must use an older backup, and loses all changes that were made after that backup.",
        "Run the backup again. To see all findings, run `veritar verify` on the archive.";
    AUDIT_NEWEST_UNCHECKED = "audit/newest-unchecked", Unchecked, Error, Inconclusive,
        "the newest backup of a series could not be checked",
        "The backup may be good, but veritar could not read or decrypt all of it.",
        "Provide what the finding's message names, such as the passphrase, and run the audit again.";
    AUDIT_WRONG_CONTENT = "audit/wrong-content", Incomplete, Error, Inconclusive,
        "a series seems to be meant for a cluster, but contains something else",
        "A backup of the wrong directory is intact, but the cluster cannot be restored from it.",
        "Check which directory the backup job archives.";
    AUDIT_NEWEST_SHRUNK = "audit/newest-shrunk", Incomplete, Error, Fail,
        "the newest backup of a series is much smaller than usual",
        "The archive is intact, but most of the data is missing from it. A typical cause is a volume that was not mounted.",
        "Use `veritar diff` to compare it with an earlier backup.";
    AUDIT_MISSED = "audit/missed-backups", Late, Warning, Fail,
        "backups are missing from a series",
        "The backup job did not run, or it failed, at times when it usually runs.",
        "Check the log of the backup job for these dates.";
    AUDIT_RUN_INCOMPLETE = "audit/run-incomplete", Incomplete, Error, Fail,
        "the newest run of a job lacks one of its backups",
        "The job has written its other backups as usual. The source of this one may have been deleted or renamed, or the job may no longer be allowed to read it. This is an error for a database, and a warning for files.",
        "Keep the last archive, and check the log of the job.";
    AUDIT_FROZEN = "audit/frozen", Late, Warning, Fail,
        "data that used to change has been the same for a week",
        "The job may be saving an old state, such as that of a stopped replica, of a stale copy, or of an SQLite file without its log.",
        "Check that the job reads the live data.";
    AUDIT_NO_TABLE = "audit/no-table", Incomplete, Error, Inconclusive,
        "no dump in the audit has a table",
        "A job that names the wrong database writes a complete dump without tables, and exits with 0. Only a database \
         that is not in use yet looks the same.",
        "Check which database the job dumps. If it is meant to be empty, add `--severity audit/no-table=info`.";
    AUDIT_ONLY_LINKS = "audit/only-links", Incomplete, Warning, Fail,
        "the backup has a symbolic link in place of data",
        "An archive stores the link itself, and not the files that it points to.",
        "Back up the target of the link, or run tar with `--dereference`.";
    AUDIT_CHAIN_GAP = "audit/chain-gap", Incomplete, Error, Fail,
        "a chain of incremental backups lacks an archive",
        "Each archive has only the changes since the one before. A restore succeeds without the missing one, but lacks the files that were added or changed in that run.",
        "Put the missing archive back, or make a full backup.";
    AUDIT_CHANGED_FILE = "audit/changed-file", Flawed, Warning, Fail,
        "a file changed while the backup read it",
        "The archive is intact, but may have a mixture of the old and the new content of that file. It is an error if the file was proved to be rewritten.",
        "Back up a snapshot or a dump instead, or stop the program that writes the file. If the file does not matter, exclude it.";
    AUDIT_UNCHECKED_WRITER = "audit/unchecked-writer", Incomplete, Warning, Fail,
        "the backup command left a background process",
        "veritar could not see the exit code of that process. If it was writing the backup and failed, data is missing although the archive is intact.",
        "Check the data before you rely on this archive. Let the script wait for the process with `wait $!`. If it is a service, start it with `>/dev/null 2>&1`.";
    AUDIT_MAY_BE_INCOMPLETE = "audit/may-be-incomplete", Incomplete, Warning, Fail,
        "the backup run warned that data may be missing",
        "The archive is intact, but the product logged an error, was not healthy, or changed while it was backed up.",
        "Read the warning in the receipt, correct its cause, and run the backup again.";
    AUDIT_RUN_NOT_PASSED = "audit/run-not-passed", Unchecked, Error, Inconclusive,
        "the check has not passed, although no archive has an error",
        "Reports for pipelines and monitoring have this finding, so that they agree with the exit code.",
        "Read the text report. If backups are missing, check that their disk is mounted.";
    AUDIT_NOT_APPLIED = "audit/not-applied", Unchecked, Error, Inconclusive,
        "a condition cannot be checked with a saved report",
        "A report has neither the members nor the signature of its archive, so it is unknown whether the archive meets the condition.",
        "Audit the archives themselves, or move the option to the command that writes the report.";
    LOSS_NOT_COMPARED = "loss/not-compared", Unchecked, Error, Inconclusive,
        "the previous backup could not be read",
        "veritar cannot tell whether a database, table or directory of the previous backup is gone.",
        "Give the passphrase or key of that backup too, or its JSON report. To compare only the sizes, add `--severity loss/not-compared=info`.";
    AUDIT_TWO_MACHINES = "audit/two-machines", Late, Warning, Fail,
        "two machines write to a series after one has replaced the other",
        "If the job still runs on the replaced machine, the restore steps may bring back outdated data.",
        "Restore the archive of the machine that is in use. Stop the job on the other one, make a backup, and then give the series to the option `--accept` of `veritar series`.";
    AUDIT_OLDER_DAMAGED = "audit/older-damaged", Damaged, Info, Fail,
        "an older backup does not pass",
        "You cannot go back to the state of that day. If the archive was once intact, its disk may be failing.",
        "Run `veritar verify` on the archive for details, and `veritar repair` if you need it.";
    AUDIT_OLDER_UNCHECKED = "audit/older-unchecked", Unchecked, Info, Inconclusive,
        "an older backup could not be checked",
        "veritar cannot tell whether you can go back to the state of that day.",
        "Check the file with the program that wrote it.";
    AUDIT_SERIES_MISSING = "audit/series-missing", Incomplete, Error, Fail,
        "a stated series has no backup",
        "The configuration expects this series, but there is nothing to restore it from.",
        "Check that its job runs, and check `files` and `directory` in its table. If a backup is a whole directory, `files` must match the name of that directory. If the job was retired, remove the table.";
    AUDIT_SERIES_OVERLAP = "audit/series-overlap", Unchecked, Error, Inconclusive,
        "two stated series match the same file",
        "The backups of one job could hide that the other has stopped.",
        "Narrow `files` or `directory` in one of the tables. For example, `shop-[0-9]*` does not match `shop-db-1.tar`.";
    AUDIT_SERIES_MIXED = "audit/series-mixed", Unchecked, Warning, Inconclusive,
        "a stated series seems to have the files of two jobs",
        "Only the newest file counts, so one job or mirror can hide that the other has stopped or failed.",
        "Give each its own table, with a narrower `files` or `directory`. If they are one job, set this finding to `info` in `severity`.";
    AUDIT_REQUIRED_UNKNOWN =  "audit/required-unchecked", Unchecked, Error, Inconclusive,
        "required files could not be checked",
        "veritar has not seen the names of all files that this backup restores, so a required file may be present or absent.",
        "Check the archives themselves instead of a report, and give the passphrases and keys for them and their inner archives. If veritar cannot list the files, do not require them.";
    AUDIT_LEVEL_CONTRADICTED = "audit/level-contradicted", Unchecked, Warning, Fail,
        "an archive contradicts the stated full backups",
        "The table and the archive disagree on whether a restore needs earlier archives.",
        "Check `full` in the table of the series, and check that the job starts a new snapshot file for each full backup.";
    AUDIT_UNGROUPED = "audit/ungrouped", Unchecked, Warning, Fail,
        "similar files were not recognised as one series",
        "If one job writes these files, veritar would not notice that it has stopped or that its backups have shrunk.",
        "If they are backups of the same thing, group them with `--group NAME=GLOB`. Otherwise, give each a table; `--print-config` drafts them.";
    AUDIT_INCOMPRESSIBLE = "audit/compression-collapsed", Flawed, Warning, Fail,
        "the data compresses much less than in earlier backups",
        "Encrypted files cannot be compressed, so ransomware may have encrypted the files before this backup. Newly added videos, photos or archives have the same effect.",
        "Extract some files from this backup and open them. Until you know the cause, keep the earlier backups.";
    AUDIT_COMPLETENESS_UNKNOWN = "audit/completeness-unknown", Unchecked, Info, Inconclusive,
        "the completeness of a backup was not checked",
        "No rules match the archive, so veritar cannot tell whether files are missing.",
        "To check for missing files, write rules with `veritar rules init`, or compare the archive with its directory by using `veritar diff`.";

    // --- extraction ---
    EXTRACT_NO_MATCH = "extract/no-match", Incomplete, Error, Fail,
        "no member matches a path that you asked for",
        "An extraction without that file could be mistaken for a complete one.",
        "`veritar list` shows the paths of all members. A path starts at the top of the archive, and a pattern such as `'*.pem'` matches in every directory.";
    EXTRACT_REFUSED = "extract/refused", Incomplete, Error, Fail,
        "a member cannot be extracted",
        "The file system of the target cannot hold this member, or writing it could change files outside the target or destroy another member.",
        "Add `--salvage` to leave this member out and extract all others.";
    EXTRACT_LINK_NOT_SELECTED = "extract/link-not-selected", Incomplete, Error, Fail,
        "the content of a hard link was not selected",
        "An archive stores the content of a file only with its first name. veritar had already skipped that member, and it cannot read a pipe again.",
        "Add the first name to the paths, or save the archive to a file and extract from there.";
    EXTRACT_CHAIN_GAP = "extract/chain-gap", Incomplete, Error, Fail,
        "a chain of incremental archives lacks files",
        "The newest archive lists these files as unchanged, but no earlier one has them. Either an archive is missing, or the backup has excluded them, which GNU tar records in the same way.",
        "Give the full backup first, and every later archive after `--increments`. If the files were excluded, add `--severity extract/chain-gap=warning`.";
    EXTRACT_CHAIN_DOUBTFUL = "extract/chain-doubtful", Unchecked, Warning, Fail,
        "a chain of incremental archives may give the wrong files",
        "Either the archives seem to be in the wrong order, or their renames of directories are unreliable. A shell pattern puts `inc-10.tar` before `inc-2.tar`.",
        "Check the order of the archives. If it is right, check the content of the directories that were renamed.";
    EXTRACT_PRIVILEGES = "extract/privileges-skipped", Advice, Warning, Fail,
        "devices, setuid bits or capabilities were left out",
        "They would give other users of this machine more rights, so veritar restores them only on request. Programs such as sudo and ping do not work without them.",
        "If you trust the archive and need them, extract it again as root with `--keep-privileges`.";
    EXTRACT_METADATA = "extract/metadata", Advice, Warning, Fail,
        "some metadata could not be restored",
        "The content of the files is complete, but their owners, permissions, times or attributes differ from those in the archive.",
        "If you need this metadata, extract the archive again as root, to a Linux file system such as ext4 or XFS.";
    EXTRACT_LEFT_OUT = "extract/left-out", Advice, Warning, Fail,
        "some members have no file of their own in the target directory",
        "As with tar, a later member replaces an earlier one with the same path, and `--strip-components` drops members whose paths are too short. Sockets cannot be restored at all.",
        "Check with `veritar list` whether you need these members.";

    LOSS_DATABASE = "loss/database", Incomplete, Warning, Fail,
        "a database of the earlier backups is missing or empty",
        "The archive is intact, but the database cannot be restored from it. In an audit, this is an error.",
        "Keep the last archive that has it, and check the backup job. If the change is intended, use `--accept-loss NAME`.";
    LOSS_TABLE = "loss/table", Incomplete, Warning, Fail,
        "a table of the earlier backups is missing or almost empty",
        "The rows may have been deleted by accident, or the dump may now leave them out. A migration has the same effect. It is an error if a large table that had never halved is now empty.",
        "Keep the last archive that has it, and check the database. If the change is intended, use `--accept-loss NAME`.";
    LOSS_DIRECTORY = "loss/directory", Incomplete, Warning, Fail,
        "a directory or inner archive of the earlier backups is missing, almost empty or scrambled",
        "Typical causes are a volume that was not mounted, a new exclusion, or a directory that became a symbolic link. It is an error if the files look encrypted, or if a directory that had never halved is now empty.",
        "Keep the last archive that has it, and check the backup job. If the change is intended, use `--accept-loss NAME`.";
    LOSS_FILE = "loss/file", Incomplete, Warning, Fail,
        "a key, a file of settings, or a file that was named for the backup is missing or almost empty",
        "The earlier backups had this file with its content, and a restore probably needs it.",
        "Keep the last archive that has it, and check the file. If the change is intended, use `--accept-loss NAME`.";
    LOSS_OTHER_FILES = "loss/other-files", Incomplete, Info, Fail,
        "single files of the earlier backups are gone",
        "They were in three backups in a row, and have not moved. Usually, someone has deleted them on purpose.",
        "`veritar diff` lists all changes between two archives. To get a warning about a file, add `--watch-item PATH`.";
    LOSS_BROAD_ACCEPTANCE = "loss/broad-acceptance", Incomplete, Warning, Fail,
        "`--accept-loss` hides a new loss, or losses in several series",
        "An option that names only an item accepts every loss of that item, in every series and at any time.",
        "Check that the loss is intended, and replace the option with the exact form that the finding shows.";

    // --- rehearsed restores ---
    REHEARSE_NOT_POSSIBLE = "rehearse/not-possible", Unchecked, Error, Inconclusive,
        "this machine cannot rehearse the restore",
        "The backup was verified, but it is still unknown whether it can be restored.",
        "The finding's message says what this machine lacks. Provide that, or run the rehearsal on another Linux machine. The rehearsal does not have to run on the machine that was backed up.";
    REHEARSE_UNSUPPORTED = "rehearse/unsupported", Unchecked, Error, Inconclusive,
        "this kind of backup cannot be rehearsed",
        "veritar has no way to restore this backup into a temporary server. For example, the restore may need the vendor's own programs.",
        "Restore the backup manually in a test environment. `veritar audit` prints the steps.";
    REHEARSE_UNSAFE_MEMBER = "rehearse/unsafe-member", Flawed, Error, Fail,
        "a dangerous member was not extracted",
        "Extracting the member could change files outside the directory of the rehearsal. For example, the member may be a link or a special file, in a directory where the product never creates either. The finding's message gives the reason.",
        "Find out who added the member to the original directory or to the archive. If the member is a link to a directory, back up the link's target instead.";
    REHEARSE_NOT_RESTORED = "rehearse/not-restored", Incomplete, Error, Fail,
        "the backup could not be restored",
        "A real restore would fail in the same way.",
        "Read the error that the temporary server reported. Then rehearse the previous backup, and keep that backup as well as this one.";
    REHEARSE_NEW_CLUSTER = "rehearse/new-cluster", Incomplete, Error, Fail,
        "a new cluster started instead of the restored one",
        "Docker reports success, but it has started an empty cluster that has none of the data from the backup.",
        "Use another backup. Check that the certificate, key and Raft log in this backup all come from the same manager.";
    REHEARSE_CERTIFICATE = "rehearse/certificate-rejected", Flawed, Error, Fail,
        "clients reject a restored certificate",
        "After a restore, browsers, nodes and users of UCP client bundles cannot connect to the cluster.",
        "Renew the certificates in the running cluster, then run the backup again. `veritar verify` shows what is wrong with the certificates.";
    REHEARSE_MISSING = "rehearse/missing-data", Incomplete, Error, Fail,
        "data from the backup is missing after the restore",
        "The programs that need this data would not work after a restore.",
        "If the server reported an error, correct its cause. Otherwise, rehearse an earlier backup. If the data is missing there too, report the problem to the product's vendor.";
    REHEARSE_DIFFERENT = "rehearse/different-data", Damaged, Error, Fail,
        "data differs after the restore",
        "The restored cluster or database would differ from the one that was backed up.",
        "Rehearse an earlier backup. If its data also differs after the restore, rehearse with the product version that wrote the backup.";
    REHEARSE_OTHER_VERSION = "rehearse/other-version", Advice, Warning, Fail,
        "the restore was rehearsed with a different version",
        "A restore with the version that wrote the backup may have a different result. Docker only supports a restore with that version.",
        "Install the version that wrote the backup. For Docker, you can also give the path of that version's `dockerd` with `--dockerd`. For a database, you can add that version's programs to `PATH`.";
    REHEARSE_PREREQUISITE = "rehearse/prerequisite", Advice, Info, Fail,
        "a restore needs something that the dump does not create",
        "A dump of one database does not contain roles, tablespaces or the files of extensions. A restore to a new server reports errors if they are missing.",
        "Create or install them before you restore. To back up roles and tablespaces, also run `pg_dumpall --globals-only`.";
    REHEARSE_SQL_ERROR = "rehearse/sql-error", Incomplete, Error, Fail,
        "the database server reported an error during the restore",
        "A real restore would stop at the same error. If it continues, it leaves out rows, constraints or other objects.",
        "Correct the cause in the original database, and run the backup again. To see the full error, restore the dump on a test server.";
    REHEARSE_ORPHANS = "rehearse/orphaned-rows", Flawed, Warning, Fail,
        "restored rows refer to missing rows",
        "MySQL does not check foreign keys during a restore. Either the original database has such rows too, or its tables were dumped at different moments.",
        "Check the foreign keys in the original database. Dump with `--single-transaction`, and do not leave out rows with `--where`.";
    REHEARSE_UNCONFIRMED = "rehearse/unconfirmed", Unchecked, Error, Inconclusive,
        "the result of the restore could not be confirmed",
        "A rehearsal passes only if the whole backup was loaded and every error would have been noticed. A crash, or a dump that was edited, can prevent this.",
        "If a program was killed, check that this machine has enough memory, and rehearse again. Otherwise, restore the backup on a test server and read the messages.";
    REHEARSE_DATABASE_DAMAGED = "rehearse/integrity-check", Flawed, Error, Fail,
        "an SQLite database fails its integrity check",
        "Queries on this database can fail or return wrong results.",
        "Run `PRAGMA integrity_check` on the original database, and rehearse an earlier backup.";
    REHEARSE_TOO_SLOW = "rehearse/too-slow", Late, Error, Fail,
        "the restore took longer than allowed",
        "The cluster or database would be down for longer than planned.",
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
