//! Detects header fields that some tar programs (*readers*) use and others ignore. With such a field, the restored
//! content depends on the reader.
//!
//! For example, GNU tar, bsdtar and Python use different fields to decide whether a file is sparse, and how long it is.

use std::fmt;

use veritar_core::EntryKind;

use super::anomaly::AnomalyKind;
use super::extension::Overrides;
use super::header::{Dialect, RawHeader};
use super::number::Number;

/// A field that some readers use and others ignore.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MisplacedField {
    /// A GNU header has a sparse map, but not the typeflag of a sparse file.
    GnuSparseMap,
    /// A GNU header has the size of a sparse file, but not the typeflag of one.
    GnuRealSize,
    /// The header of a hard link has the size of a sparse file.
    SizeOfLink,
    /// An empty file has a link target, in its header or in an extension header.
    TargetOfFile,
    /// A slash at the end of the name field, although a long name replaces that field.
    SlashInNameField,
    /// A pax header gives a directory a size.
    SizeOfDirectory,
    /// The typeflag of a sparse file in a header without the magic of GNU tar.
    SparseTypeflag,
    /// The pax records of a sparse file precede a header that is not in ustar format.
    PaxSparseFormat,
    /// The pax records of a sparse file before a typeflag other than `0`.
    PaxSparseTypeflag,
    /// The pax record `SUN.holesdata`.
    SolarisHoles,
    /// An access control list of Solaris that does not belong to the next member.
    LoneAccessList,
    /// A GNU long name or link that continues in the padding.
    NameInPadding,
    /// An extension header gives a volume label a name, a link target or a size.
    LabelWithExtension,
    /// A volume label that is not at the start.
    LateVolumeLabel,
}

impl fmt::Display for MisplacedField {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::GnuSparseMap => {
                "the header has a sparse map, but not the typeflag of a sparse file; only bsdtar uses the map"
            }
            Self::GnuRealSize => {
                "the header has the size of a sparse file, but not its typeflag; bsdtar restores that many bytes"
            }
            Self::SizeOfLink => {
                "the hard link has the size of a sparse file; bsdtar overwrites its target with that many zeros"
            }
            Self::TargetOfFile => "an empty file has the target of a link; BusyBox restores a hard link to it",
            Self::SlashInNameField => "the name field ends in a slash, but the long name does not; Python restores a directory",
            Self::SizeOfDirectory => "the pax header gives a directory a size; bsdtar expects payload after it",
            Self::SparseTypeflag => {
                "the header has the typeflag of a sparse file, but not the magic of GNU tar; readers disagree on its holes"
            }
            Self::PaxSparseFormat => {
                "the member header is not in pax format; GNU tar ignores the sparse map in the pax header"
            }
            Self::PaxSparseTypeflag => "the pax header has a sparse map, but bsdtar allows one only for typeflag '0'",
            Self::LoneAccessList => {
                "the access control list is for another member than the next one; GNU tar and Python extract it as a file"
            }
            Self::NameInPadding => {
                "the long name or link continues after its stated size; GNU tar and Python read it up to the next NUL"
            }
            Self::LabelWithExtension => {
                "an extension header precedes the volume label; bsdtar applies its name or size to the next member"
            }
            Self::LateVolumeLabel => "members precede the volume label; Python extracts it as an empty file",
            Self::SolarisHoles => "bsdtar restores zeros where SUN.holesdata has a hole; other readers restore the stored bytes",
        })
    }
}

/// Reports misplaced fields. `size` is the number of stored bytes.
pub(super) fn check(
    header: RawHeader<'_>,
    kind: EntryKind,
    size: u64,
    overrides: &Overrides,
    report: &mut dyn FnMut(AnomalyKind),
) {
    let mut report = |field| report(AnomalyKind::MisplacedField(field));
    if let Some(field) = misplaced_sparse_field(header, kind, size) {
        report(field);
    }

    let is_empty_file = matches!(header.typeflag(), b'0' | 0 | b'7') && size == 0;
    if is_empty_file && has_link_target(header, overrides) {
        report(MisplacedField::TargetOfFile);
    }
    let is_directory = header.typeflag() == b'5';
    if is_directory && overrides.size.is_some_and(|bytes| bytes > 0) {
        report(MisplacedField::SizeOfDirectory);
    }
    if kind == EntryKind::Hardlink && overrides.star_real_size.is_some_and(|bytes| bytes > 0) {
        report(MisplacedField::SizeOfLink);
    }

    if overrides.is_sparse && kind == EntryKind::Sparse {
        if !header.is_pax_for_gnu_tar() {
            report(MisplacedField::PaxSparseFormat);
        } else if header.typeflag() != b'0' {
            report(MisplacedField::PaxSparseTypeflag);
        }
    }

    let is_volume_label = header.typeflag() == b'V';
    if is_volume_label && overrides.has_name_or_size() {
        report(MisplacedField::LabelWithExtension);
    }
    if overrides.has_solaris_holes {
        report(MisplacedField::SolarisHoles);
    }
}

/// Checks the fields with which the old GNU format describes a sparse file. They are only valid in a header that has
/// both the GNU magic and the typeflag `S`.
fn misplaced_sparse_field(header: RawHeader<'_>, kind: EntryKind, stored_size: u64) -> Option<MisplacedField> {
    let is_gnu = header.dialect() == Dialect::Gnu;
    if header.typeflag() == b'S' {
        return if is_gnu { None } else { Some(MisplacedField::SparseTypeflag) };
    }
    if !is_gnu {
        return None;
    }

    let (has_sparse_map, has_real_size) = header.has_gnu_sparse_fields();
    if has_real_size && kind == EntryKind::Hardlink {
        Some(MisplacedField::SizeOfLink)
    } else if has_sparse_map {
        Some(MisplacedField::GnuSparseMap)
    } else if has_real_size && header.real_size().ok().and_then(Number::unsigned) != Some(stored_size) {
        Some(MisplacedField::GnuRealSize)
    } else {
        None
    }
}

fn has_link_target(header: RawHeader<'_>, overrides: &Overrides) -> bool {
    !header.link().is_empty() || overrides.link.value().is_some_and(|link| !link.is_empty())
}
