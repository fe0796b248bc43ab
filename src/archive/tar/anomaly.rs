//! Describes everything in a tar that is damaged, ambiguous or unusual.
//!
//! Each kind of anomaly maps to one finding code. Whether it fails the archive depends on the severity, which rule sets
//! can change. "Readers" are other programs that read tar, such as GNU tar, bsdtar and Python's `tarfile`.

use std::fmt;

use veritar_core::code::{self, Code, Severity};
use veritar_core::{EntryKind, escaped, escaped_short};

use super::differential::{Differential, V7_LINK_READERS};
use super::dumpdir::Dumpdir;
use super::misplaced::MisplacedField;
use super::number::NumberError;
use super::pax::PaxError;
use super::sparse::SparseMapError;

/// An anomaly at an offset of the tar.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Anomaly {
    /// Bytes from the start of the tar.
    pub offset: u64,
    /// The kind of the anomaly, with its details.
    pub kind: AnomalyKind,
}

/// The kinds of anomalies. [`fmt::Display`] gives the message.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum AnomalyKind {
    /// The input ends inside a frame.
    Truncated {
        /// A description of the frame, such as "a member header".
        inside: &'static str,
        /// The length that the frame should have.
        expected: u64,
        /// The number of its bytes that are present.
        actual: u64,
        /// Whether a volume of a multi-volume archive could end there.
        may_continue: bool,
    },
    /// A volume of a multi-volume archive ends, and another one follows. The value is the number of bytes of the
    /// current member that are in later volumes.
    NextVolume(u64),
    /// A block that should be a header has a wrong checksum, so the position of the next header is unknown.
    InvalidHeader {
        /// Value of the checksum field, if it is a number.
        stored: Option<i64>,
        /// Sum of the block's bytes.
        computed: i64,
    },
    /// The checksum is the sum of signed bytes.
    SignedChecksum,
    /// Bytes after damage were not parsed.
    Lost {
        /// The number of bytes.
        bytes: u64,
    },
    /// A header was found after damage.
    Resynced {
        /// The distance from the damage to the header.
        bytes: u64,
    },
    /// No header follows this member, so bytes of it may be missing.
    SuspectMember,
    /// The next header lies inside the payload of the member. Only a salvaging parser detects this.
    ShortMember {
        /// The size in its header.
        size: u64,
        /// The number of payload bytes before the next header.
        present: u64,
    },
    /// A global pax header says that the members were salvaged from a damaged archive. The value is its comment.
    Salvaged(Vec<u8>),
    /// The end-of-archive marker is missing.
    EndMarkerMissing,
    /// There is no end-of-archive marker, and the headers are those of a program that wrote none.
    UnmarkedEnd,
    /// This many bytes after the end-of-archive marker repeat an earlier record.
    Leftovers(u64),
    /// The end-of-archive marker is one zero block instead of two.
    EndMarkerShort,
    /// A single zero block, followed by a header.
    LoneZeroBlock,
    /// A header after the end-of-archive marker.
    SecondArchive,
    /// Other data after the end-of-archive marker.
    TrailingData {
        /// The length of the data, counted from its first byte that is not zero.
        bytes: u64,
    },
    /// More zeros follow the end-of-archive marker than are needed to fill a record.
    ZerosAtEnd {
        /// The number of zeros.
        bytes: u64,
    },
    /// The zeros after the end-of-archive marker fill a record, but the record is larger than 1 MiB.
    LongPadding {
        /// The number of zeros.
        bytes: u64,
    },
    /// The input does not end at a block boundary.
    PartialBlock {
        /// Bytes in the last block.
        bytes: u64,
    },
    /// Padding that is not zero.
    NonZeroPadding,
    /// A malformed pax record.
    PaxRecord(PaxError),
    /// A pax value that is invalid for its keyword.
    PaxValue(&'static str),
    /// A keyword that appears twice in a pax header.
    PaxDuplicate(Vec<u8>),
    /// A pax record without a value, which deletes an earlier one.
    PaxEmptyValue(Vec<u8>),
    /// A global pax header sets a keyword that makes no sense for all members. The fields are the keyword and its
    /// value.
    PaxGlobalValue(&'static str, Vec<u8>),
    /// The pax header and the member header give different sizes.
    PaxSize {
        /// The size in the pax header.
        pax: u64,
        /// The size in the member header.
        header: u64,
    },
    /// `SCHILY.realsize` of a file that is not sparse differs from its size. bsdtar uses it.
    StarRealSize {
        /// The value of `SCHILY.realsize`.
        pax: u64,
        /// Stored bytes.
        stored: u64,
    },
    /// Other readers list different members.
    ParserDifferential(Box<Differential>),
    /// Other readers give a member a different path or link target.
    AmbiguousName {
        /// `path` or `link target`.
        field: &'static str,
        /// The name used here.
        chosen: Vec<u8>,
        /// The name used by others.
        other: Vec<u8>,
    },
    /// Some readers use a field that others ignore, and restore different content.
    MisplacedField(MisplacedField),
    /// A path or link target in a pax header that is not UTF-8.
    NotUtf8(&'static str),
    /// Several extension headers before one member that may contradict each other.
    RepeatedExtension(&'static str),
    /// An extension header that no member follows.
    OrphanExtension,
    /// A numeric field that cannot be read.
    InvalidNumber(&'static str, NumberError),
    /// A numeric field that must not be negative.
    NegativeNumber(&'static str),
    /// A numeric field without digits.
    BlankNumber(&'static str),
    /// A member is too large for the size field of its header.
    SizeOverflow {
        /// The actual size of the payload, if it is known.
        size: Option<u64>,
    },
    /// An unknown typeflag.
    UnknownTypeflag(u8),
    /// A vendor-specific typeflag. The fields are the typeflag, its meaning, and the size of the payload.
    VendorTypeflag(u8, &'static str, u64),
    /// The rest of a file that began in an earlier volume. The value is the number of bytes in earlier volumes.
    ContinuedMember(Option<u64>),
    /// A volume label. The fields are the label and the size of its payload, which should be 0.
    VolumeLabel(Vec<u8>, u64),
    /// The directory listing of an incremental backup.
    Incremental(Dumpdir),
    /// A link, device or FIFO with a size.
    LinkWithSize(u64),
    /// A hard link that states the size of its file, as old programs wrote it.
    OldLinkWithSize(u64),
    /// A directory with a size.
    DirectoryWithSize(u64),
    /// A file whose name ends in a slash.
    TrailingSlash {
        /// The kind that veritar reads it as.
        kind: EntryKind,
        /// Whether Python reads it as a file.
        is_file_for_python: bool,
        /// Whether the member has a payload. Readers that treat it as a directory do not skip the payload.
        has_payload: bool,
    },
    /// A name that contains a NUL.
    NulInName(Vec<u8>),
    /// An empty name.
    EmptyName,
    /// The prefix field is set in a format that has no such field. The value is the path including the prefix.
    UnexpectedPrefix(Vec<u8>),
    /// The prefix field is set, but the ustar version is not `00`. The value is the path without the prefix.
    PrefixWithOddVersion(Vec<u8>),
    /// The prefix is longer than star's field. The value is the path with the complete prefix.
    LongStarPrefix(Vec<u8>),
    /// A path is too long for Linux to restore. The value is its length.
    LongPath(u64),
    /// A component of a path is too long for Linux to restore. The value is its length.
    LongName(u64),
    /// A symbolic link without a target.
    EmptyLink,
    /// Members have an access time in the field for ustar's prefix.
    AccessTimes,
    /// A sparse file.
    Sparse {
        /// Bytes of payload.
        stored: u64,
        /// Size of the file with its holes.
        size: Option<u64>,
    },
    /// A hole whose zeros are not hashed.
    SkippedHole {
        /// The limit `hole-bytes`.
        limit: u64,
        /// The value that would be needed.
        wanted: u64,
    },
    /// An invalid or ambiguous sparse map.
    SparseMap(SparseMapError),
    /// A limit was exceeded.
    Limit {
        /// The name of the limit.
        name: &'static str,
        /// The value of the limit.
        limit: u64,
        /// The value that would be needed.
        wanted: u64,
    },
}

impl AnomalyKind {
    /// The finding code.
    #[must_use]
    pub fn code(&self) -> &'static Code {
        match self {
            Self::Truncated { .. } => &code::TAR_TRUNCATED,
            Self::NextVolume(_) => &code::TAR_NEXT_VOLUME,
            Self::InvalidHeader { .. } | Self::Lost { .. } => &code::TAR_HEADER,
            Self::SignedChecksum => &code::TAR_SIGNED_CHECKSUM,
            Self::Resynced { .. } => &code::TAR_RECOVERED,
            Self::SuspectMember | Self::ShortMember { .. } => &code::TAR_PARTIAL,
            Self::Salvaged(_) => &code::SALVAGE_UNPROVED,
            Self::EndMarkerMissing => &code::TAR_END_MISSING,
            Self::UnmarkedEnd => &code::TAR_UNMARKED_END,
            Self::Leftovers(_) => &code::TAR_LEFTOVERS,
            Self::EndMarkerShort => &code::TAR_END_SHORT,
            Self::LoneZeroBlock => &code::TAR_LONE_ZERO_BLOCK,
            Self::SecondArchive => &code::TAR_SECOND_ARCHIVE,
            Self::TrailingData { .. } => &code::TAR_TRAILING,
            Self::ZerosAtEnd { .. } => &code::TAR_ZEROS_AT_END,
            Self::LongPadding { .. } => &code::TAR_LONG_PADDING,
            Self::PartialBlock { .. } => &code::TAR_PARTIAL_BLOCK,
            Self::NonZeroPadding => &code::TAR_PADDING,
            Self::PaxRecord(_) | Self::PaxValue(_) => &code::TAR_PAX_MALFORMED,
            Self::PaxDuplicate(_) => &code::TAR_PAX_DUPLICATE,
            Self::PaxEmptyValue(_) => &code::TAR_PAX_DELETES,
            Self::PaxGlobalValue(..) => &code::TAR_PAX_GLOBAL_NAMES,
            Self::PaxSize { .. } | Self::StarRealSize { .. } => &code::TAR_PAX_SIZE,
            Self::ParserDifferential(_) | Self::AmbiguousName { .. } | Self::MisplacedField(_) => {
                &code::TAR_TWO_READINGS
            }
            Self::NotUtf8(_) => &code::TAR_CHARSET,
            Self::RepeatedExtension(_) => &code::TAR_EXTENSION_REPEATED,
            Self::OrphanExtension => &code::TAR_EXTENSION_ORPHAN,
            Self::InvalidNumber(..) | Self::NegativeNumber(_) => &code::TAR_NUMBER,
            Self::BlankNumber(_) => &code::TAR_NUMBER_FORM,
            Self::SizeOverflow { .. } => &code::TAR_SIZE_OVERFLOW,
            Self::UnknownTypeflag(_) => &code::TAR_UNKNOWN_TYPE,
            Self::VendorTypeflag(..) => &code::TAR_VENDOR_TYPE,
            Self::ContinuedMember(_) => &code::TAR_UNSUPPORTED_TYPE,
            Self::VolumeLabel(..) => &code::TAR_LABEL,
            Self::Incremental(_) => &code::TAR_INCREMENTAL,
            Self::AccessTimes => &code::TAR_ACCESS_TIMES,
            Self::LinkWithSize(_) | Self::OldLinkWithSize(_) => &code::TAR_LINK_WITH_SIZE,
            Self::DirectoryWithSize(_) => &code::TAR_DIRECTORY_WITH_SIZE,
            Self::TrailingSlash { .. } => &code::TAR_SLASH_FILE,
            Self::NulInName(_) => &code::TAR_NUL_IN_NAME,
            Self::EmptyName | Self::EmptyLink => &code::TAR_NO_NAME,
            Self::UnexpectedPrefix(_) | Self::PrefixWithOddVersion(_) | Self::LongStarPrefix(_) => &code::TAR_PREFIX,
            Self::LongPath(_) | Self::LongName(_) => &code::TAR_LONG_PATH,
            Self::Sparse { .. } | Self::SkippedHole { .. } => &code::TAR_SPARSE,
            Self::SparseMap(_) => &code::TAR_SPARSE_MAP,
            Self::Limit { .. } => &code::LIMIT_REACHED,
        }
    }

    /// The severity. It is the default of the code, except where the details make the anomaly more or less serious.
    #[must_use]
    pub fn severity(&self) -> Severity {
        match self {
            // The other readers fail instead of listing different members, and the cause has a finding of its own.
            Self::ParserDifferential(differential) if !differential.is_consistent() => Severity::Info,
            // The size of an old link can end at a header by chance.
            Self::ParserDifferential(differential) if differential.readers == V7_LINK_READERS => Severity::Warning,
            Self::OldLinkWithSize(_) => Severity::Info,
            Self::Incremental(list) if list.malformed > 0 || !list.is_complete() => Severity::Error,
            Self::Incremental(list) if list.unchanged == 0 => Severity::Info,
            Self::TrailingSlash { is_file_for_python: true, .. } | Self::TrailingSlash { has_payload: true, .. } => {
                Severity::Error
            }
            // Most readers extract members with vendor typeflags as files. `A` is only an access control list.
            Self::VendorTypeflag(b'A', .., bytes) if *bytes > 0 => Severity::Warning,
            Self::VendorTypeflag(flag, ..) if *flag != b'A' => Severity::Error,
            // bsdtar looks for the next header in the payload.
            Self::VolumeLabel(_, bytes) if *bytes > 0 => Severity::Error,
            // All readers list the same members, but they restore this one differently.
            Self::StarRealSize { .. } | Self::UnexpectedPrefix(_) => Severity::Error,
            // These keywords make readers disagree on the member itself. Other keywords only lose a detail.
            Self::PaxEmptyValue(keyword)
                if matches!(keyword.as_slice(), b"path" | b"linkpath" | b"size" | b"SCHILY.realsize")
                    || keyword.starts_with(b"GNU.sparse.") =>
            {
                Severity::Error
            }
            // node-tar writes these for a user without a name. Readers then use the numeric ID.
            Self::PaxEmptyValue(keyword) if matches!(keyword.as_slice(), b"uname" | b"gname") => Severity::Info,
            _ => self.code().severity,
        }
    }
}

/// The advice for an archive that continues in another volume.
const NEXT_VOLUME: &str = "give the first volume to `veritar list`, and the others to its option `--volumes`";

/// The advice for a member that is too large for its header.
const LARGER_FORMAT: &str = "write the archive in the pax format, as `tar --format=posix` does";

impl fmt::Display for AnomalyKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Truncated { inside, expected, actual, may_continue } => {
                write!(f, "archive is truncated inside {inside}: it has {actual} of {expected} bytes")?;
                if *may_continue {
                    write!(
                        f,
                        "; tar was interrupted, or continued in another volume (if it ran with --multi-volume, \
                         {NEXT_VOLUME})"
                    )?;
                }
                Ok(())
            }
            Self::NextVolume(missing) => {
                f.write_str("this is one volume of a multi-volume archive")?;
                if *missing > 0 {
                    write!(f, ", and {missing} bytes of this member are missing")?;
                }
                write!(f, "; {NEXT_VOLUME}")
            }
            Self::InvalidHeader { stored: Some(stored), computed } => {
                write!(f, "invalid member header: checksum mismatch, {stored} stored and {computed} computed")
            }
            Self::InvalidHeader { stored: None, computed } => {
                write!(f, "invalid member header: the checksum field is not a number, {computed} computed")
            }
            Self::SignedChecksum => f.write_str("header checksum is the sum of signed bytes"),
            Self::Lost { bytes } => write!(f, "{bytes} bytes after the damage were not read"),
            Self::Resynced { bytes } => write!(f, "found a member header {bytes} bytes after the damage"),
            Self::ShortMember { size, present } => {
                write!(f, "the next header comes after only {present} of the member's {size} bytes")
            }
            Self::Salvaged(text) => write!(f, "salvaged from a damaged archive: {}", escaped(text)),
            Self::SuspectMember => {
                f.write_str("no header follows this member, so bytes in it may have been lost or added")
            }
            Self::EndMarkerMissing => f.write_str("archive ends after a member, without an end-of-archive marker"),
            Self::UnmarkedEnd => f.write_str("this old tar program wrote no end-of-archive marker"),
            Self::Leftovers(bytes) => {
                write!(f, "{bytes} bytes after the end-of-archive marker repeat an earlier record")
            }
            Self::EndMarkerShort => f.write_str("end-of-archive marker has one zero block instead of two"),
            Self::LoneZeroBlock => f.write_str(
                "members follow a single zero block; GNU tar, bsdtar and Python stop there, other readers continue",
            ),
            Self::SecondArchive => {
                f.write_str("another archive begins after the end-of-archive marker; most readers ignore its members")
            }
            Self::TrailingData { bytes } => {
                write!(f, "{bytes} bytes of trailing data after the end-of-archive marker")
            }
            Self::ZerosAtEnd { bytes } => write!(
                f,
                "{bytes} bytes of zeros follow the end-of-archive marker, which is more than tar programs write; \
                     they may have replaced members"
            ),
            Self::LongPadding { bytes } => write!(f, "{bytes} bytes of zeros follow the end-of-archive marker"),
            Self::PartialBlock { bytes } => write!(f, "archive ends in a partial block of {bytes} bytes"),
            Self::NonZeroPadding => f.write_str("padding is not zero"),
            Self::PaxRecord(error) => write!(f, "malformed pax record: {error}"),
            Self::PaxValue(keyword) => write!(f, "invalid value of {keyword} in the pax header"),
            Self::PaxDuplicate(keyword) => write!(f, "pax header sets {} twice", escaped_short(keyword)),
            Self::PaxEmptyValue(keyword) => write!(f, "pax header sets {} without a value", escaped_short(keyword)),
            Self::PaxGlobalValue(keyword, value) => write!(
                f,
                "global pax header sets {keyword} to \"{}\", which veritar ignores but GNU tar and Python use",
                escaped(value)
            ),
            Self::PaxSize { pax, header } => {
                write!(f, "size is {pax} in the pax header, which veritar uses, but {header} in the member header")
            }
            Self::StarRealSize { pax, stored } => {
                write!(f, "{stored} bytes are stored, but bsdtar restores {pax}, the SCHILY.realsize of the pax header")
            }
            Self::ParserDifferential(differential) => differential.fmt(f),
            Self::AmbiguousName { field, chosen, other } => {
                write!(
                    f,
                    "{field} is \"{}\" for veritar, but \"{}\" for other readers",
                    escaped_short(chosen),
                    escaped_short(other)
                )
            }
            Self::MisplacedField(field) => write!(f, "readers restore different content: {field}"),
            Self::NotUtf8(keyword) => write!(f, "{keyword} in the pax header is not UTF-8; its bytes are kept"),
            Self::RepeatedExtension(headers) => write!(
                f,
                "{headers} before one member; veritar prefers pax headers to GNU headers, and later headers to \
                     earlier ones"
            ),
            Self::OrphanExtension => f.write_str("no member follows the extension header"),
            Self::InvalidNumber(field, error) => write!(f, "invalid {field} field: {error}"),
            Self::NegativeNumber(field) => write!(f, "{field} field is negative"),
            Self::BlankNumber(field) => write!(f, "{field} field is blank; read as 0"),
            Self::SizeOverflow { size: Some(size) } => {
                write!(f, "member has {size} bytes, too many for the size field of its header; {LARGER_FORMAT}")
            }
            Self::SizeOverflow { size: None } => {
                write!(f, "member has 8 GiB or more, too many for the size field of its header; {LARGER_FORMAT}")
            }
            Self::UnknownTypeflag(flag) => write!(f, "unknown typeflag '{}'", escaped(&[*flag])),
            Self::VendorTypeflag(flag, meaning, bytes) => {
                write!(f, "typeflag '{}' is {meaning}", escaped(&[*flag]))?;
                match bytes {
                    0 => Ok(()),
                    _ => write!(f, "; its {bytes} bytes are skipped, but GNU tar and Python extract them as a file"),
                }
            }
            Self::ContinuedMember(offset) => {
                f.write_str("member continues from another volume of a multi-volume archive")?;
                match offset {
                    Some(offset) => write!(f, "; size of the part in earlier volumes: {offset} bytes"),
                    None => Ok(()),
                }
            }
            Self::VolumeLabel(label, bytes) => {
                write!(f, "volume label \"{}\"", escaped(label))?;
                if *bytes > 0 {
                    write!(f, "; Python extracts its {bytes} bytes as a file, and bsdtar reads them as members")
                } else {
                    Ok(())
                }
            }
            Self::Incremental(list) => {
                let Dumpdir { archived, unchanged, directories, malformed, .. } = list;
                write!(
                    f,
                    "incremental backup: this directory has {} in this archive, {unchanged} in earlier ones, and {}",
                    veritar_core::counted(*archived, "file"),
                    veritar_core::counted_as(*directories, "subdirectory", "subdirectories")
                )?;
                match (malformed, list.is_complete()) {
                    (0, true) => Ok(()),
                    (0, false) => f.write_str("; the list is truncated"),
                    (count, _) => write!(f, "; {count} entries of the list are malformed"),
                }
            }
            Self::LinkWithSize(size) => write!(f, "link, device or FIFO has a size of {size}; read without payload"),
            Self::OldLinkWithSize(size) => {
                write!(f, "hard link has a size of {size} and no payload, as in old archives")
            }
            Self::DirectoryWithSize(size) => write!(f, "directory has a size of {size}; read without payload"),
            Self::TrailingSlash { kind: EntryKind::Directory, is_file_for_python: false, has_payload } => {
                f.write_str("typeflag of a regular file, but the name ends in a slash; read as a directory")?;
                f.write_str(if *has_payload { " with payload, which other readers parse as members" } else { "" })
            }
            Self::TrailingSlash { kind: EntryKind::Directory, .. } => f.write_str(
                "typeflag of a regular file, but the name ends in a slash; veritar reads a directory, but Python \
                     reads a file",
            ),
            Self::TrailingSlash { kind, .. } => {
                write!(
                    f,
                    "name ends in a slash; veritar reads it as {}, but other readers as a directory",
                    kind.as_str()
                )
            }
            Self::NulInName(name) => {
                write!(
                    f,
                    "name contains a NUL: \"{}\"; veritar ends the name there, but Python keeps all of it",
                    escaped(name)
                )
            }
            Self::EmptyName => f.write_str("member has no name"),
            Self::UnexpectedPrefix(other) => write!(
                f,
                "prefix field is set, but this header format has none; veritar ignores it, but other readers see \
                     \"{}\"",
                escaped(other)
            ),
            Self::PrefixWithOddVersion(other) => write!(
                f,
                "prefix field is set, but the ustar version is not \"00\"; veritar uses it, but other readers \
                     see \"{}\"",
                escaped(other)
            ),
            Self::LongStarPrefix(other) => write!(
                f,
                "prefix exceeds the 131 bytes of star's field; veritar truncates it, but other readers see \"{}\"",
                escaped(other)
            ),
            Self::LongPath(bytes) => write!(f, "path is {bytes} bytes long; Linux restores at most 4095"),
            Self::LongName(bytes) => write!(f, "name in the path is {bytes} bytes long; file systems allow 255"),
            Self::EmptyLink => f.write_str("symbolic link has no target"),
            Self::AccessTimes => f.write_str(
                "members have an access time, as in incremental backups (`tar -G`); extract the archive with GNU tar \
                 or bsdtar, because Python puts the members in directories with numeric names",
            ),
            Self::Sparse { stored, size: Some(size) } => {
                write!(f, "sparse file of {size} bytes; {stored} bytes are stored")
            }
            Self::Sparse { stored, size: None } => write!(f, "sparse file; {stored} bytes are stored"),
            Self::SkippedHole { limit, wanted } => write!(
                f,
                "no digest of this sparse file was computed, because {wanted} bytes of holes exceed the hole-bytes \
                 limit of {limit}; raise it with --limit hole-bytes={wanted}"
            ),
            Self::SparseMap(error @ SparseMapError::Short { .. }) => write!(f, "ambiguous sparse map: {error}"),
            Self::SparseMap(error) => write!(f, "invalid sparse map: {error}; stored bytes are read without holes"),
            Self::Limit { name, limit, wanted } => {
                write!(f, "{wanted} exceeds the {name} limit of {limit}; raise it with --limit {name}={wanted}")
            }
        }
    }
}
