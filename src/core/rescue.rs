//! Chooses the command that saves the most of a damaged archive.

use crate::area::Area;
use crate::code::{self, Code, OnError};
use crate::command::{Opening, PrintedCommand};
use crate::kind::FindingKind;

/// With these errors, `repair` may restore the original file.
const REPAIRABLE: &[&Code] = &[
    &code::MANGLED_LOG,
    &code::MANGLED_HTTP,
    &code::MANGLED_NEWLINES,
    &code::MANGLED_SWAPPED,
    &code::MANGLED_ZEROS,
    &code::GZIP_CORRUPT,
    &code::GZIP_CHECKSUM,
    &code::GZIP_LENGTH,
    &code::GZIP_HEADER,
    &code::GZIP_TRAILING,
    &code::COMPRESSED_CORRUPT,
    &code::COMPRESSED_CHECKSUM,
    &code::COMPRESSED_LENGTH,
    &code::COMPRESSED_TRAILING,
    &code::OPENPGP_INTEGRITY,
    &code::OPENPGP_MALFORMED,
    &code::OPENPGP_ARMOR_CHECKSUM,
    &code::TAR_HEADER,
    &code::CPIO_HEADER,
];

/// With only these errors, a file has nothing to save.
const NO_DATA: &[&Code] = &[
    &code::SOURCE_EMPTY,
    &code::SOURCE_NO_ARCHIVE,
    &code::TAR_NO_FILES,
    &code::TAR_NO_MEMBERS,
    &code::MANGLED_PAGE,
    &code::MANGLED_JSON,
    &code::MANGLED_POINTER,
];

/// With these errors, the data is in a form that salvaging does not read.
const UNREADABLE: &[&Code] =
    &[&code::OPENPGP_NO_MESSAGE, &code::MANGLED_ENCODING, &code::MANGLED_RETURNS, &code::MANGLED_CURL];

/// Whether `extract --salvage` gets further than `extract` after an error with this code.
#[must_use]
pub fn is_salvageable(code: &Code) -> bool {
    let is_damage = code.on_error == OnError::Fail && Area::of(code).is_salvageable();
    let other_codes = [
        &code::MANGLED_SWAPPED,
        &code::RULE_TAR_POLICY,
        &code::SOURCE_DIGEST,
        &code::CHECKSUM_MISMATCH,
        &code::TAR_ZEROS_AT_END,
        &code::SALVAGE_UNPROVED,
        &code::TAR_UNSUPPORTED_TYPE,
        &code::ZIP_UNSUPPORTED,
    ];
    (is_damage && !NO_DATA.contains(&code) && !UNREADABLE.contains(&code)) || other_codes.contains(&code)
}

/// A digest of an archive that another command would not find by itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum GivenDigest {
    /// The value of `--digest`.
    Typed(String),
    /// The path of a checksum list that the user has named, or that is in a directory above the archive.
    List(String),
}

/// A way to get at the data of a damaged archive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rescue {
    /// `veritar repair` writes a new archive.
    Repair,
    /// `veritar extract --salvage` writes the files that can be read.
    Salvage,
}

impl Rescue {
    /// Chooses by the codes of the errors, and of the findings about PAR2 files. `members` is the number that were
    /// read. Returns `None` if the archive file is not damaged, or if neither command helps.
    ///
    /// `repair` cannot encrypt to a public key, so an archive that `needs_secret_key` is salvaged. Nor does it take a
    /// checksum list, if one is among the digests that the archive has `failed`.
    #[must_use]
    pub fn choose(codes: &[&Code], members: u64, needs_secret_key: bool, failed: &[GivenDigest]) -> Option<Self> {
        let has_any = |wanted: &[&Code]| codes.iter().any(|code| wanted.contains(code));
        let is_repairable = has_any(REPAIRABLE);
        // The members of a truncated OpenPGP message are not counted, because they may be forged.
        let is_truncated_before_members =
            members == 0 && codes.iter().any(|code| code.is_truncation()) && !has_any(&[&code::OPENPGP_TRUNCATED]);
        let needs_list = failed.iter().any(|digest| matches!(digest, GivenDigest::List(_)));
        if has_any(&[&code::SOURCE_REPAIRABLE]) || (is_repairable && !needs_secret_key && !needs_list) {
            Some(Self::Repair)
        } else if is_truncated_before_members {
            None
        } else {
            let is_rejected = members > 0 && has_any(&[&code::SOURCE_REJECTED]);
            let is_damage = |code: &&Code| is_salvageable(code) && code.kind() == FindingKind::Damaged;
            (is_repairable || is_rejected || codes.iter().any(is_damage)).then_some(Self::Salvage)
        }
    }

    /// Whether errors with these codes show that a file has no data at all.
    #[must_use]
    pub fn is_hopeless(codes: &[&Code]) -> bool {
        !codes.is_empty() && codes.iter().all(|code| NO_DATA.contains(code))
    }

    /// Returns the name of the subcommand.
    #[must_use]
    pub fn subcommand(self) -> &'static str {
        match self {
            Self::Repair => "repair",
            Self::Salvage => "extract",
        }
    }

    /// Completes a `command` that has the [subcommand](Self::subcommand) and the archive. The target is named after the
    /// `source`, so that the commands for several archives do not collide. The command gets the digests that the
    /// archive has `failed`, because it might otherwise take the damaged data for intact.
    pub fn complete(
        self,
        command: PrintedCommand,
        source: &str,
        opening: &Opening,
        failed: &[GivenDigest],
    ) -> PrintedCommand {
        let mut command = match self {
            Self::Repair => command.option("--to", format!("repaired-{}", plain_name(source))),
            Self::Salvage => command.option("--to", restored_directory(source)).flag("--salvage"),
        };
        for digest in failed {
            command = match (digest, self) {
                (GivenDigest::Typed(digest), _) => command.option("--digest", digest),
                (GivenDigest::List(path), Self::Salvage) => command.file_option("--checksums", path),
                // The PAR2 files prove this repair.
                (GivenDigest::List(_), Self::Repair) => command,
            };
        }
        command.opening(opening)
    }
}

/// Returns the name of a new directory for the files of the archive `source`.
#[must_use]
pub fn restored_directory(source: &str) -> String {
    let name = plain_name(source);
    let is_suffix = |suffix: &str| suffix.chars().any(char::is_alphabetic) && suffix.len() <= "sqlite3".len();
    let mut stem = name.as_str();
    while let Some((shorter, _)) = stem.rsplit_once('.').filter(|(_, suffix)| is_suffix(suffix)) {
        stem = shorter;
    }
    format!("restored-{stem}")
}

/// Returns the file name of `source` without punctuation, and short enough to take a prefix.
fn plain_name(source: &str) -> String {
    const MAX_BYTES: usize = 200;
    let name = source.rsplit(['/', '!']).next().unwrap_or(source);
    let plain = |character: char| if character.is_alphanumeric() || ".-".contains(character) { character } else { '_' };
    let mut name: String = name.chars().map(plain).collect();
    name.truncate(name.floor_char_boundary(MAX_BYTES));
    name
}
