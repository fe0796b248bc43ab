//! Combines a member header with the extension headers before it.
//!
//! This happens in two steps. [`payload_layout`] determines the type of the member and the size of its payload, which
//! the parser needs to find the next header. [`build_entry`] then fills in all other values of the [`Entry`].

use std::ops::Deref;

use veritar_core::{Entry, EntryKind, Limits, Timestamp, to_u64};

use super::anomaly::AnomalyKind;
use super::differential::{AlternateSize, LINK_READERS, V7_LINK_READERS};
use super::extension::{Extensions, Overrides, TextOverride};
use super::header::{Dialect, RawHeader};
use super::misplaced::{self, MisplacedField};
use super::number::{Number, NumberError};
use super::sparse::SparseMapError;

/// A member of the archive, such as a file, directory or link. Values from extension headers take precedence over those
/// in the member header. The member borrows from the parser, and is valid until the parser's next step.
#[derive(Debug, Clone)]
pub struct Member<'a> {
    /// The header block, with the values as written there.
    pub header: RawHeader<'a>,
    /// The values that take effect. They can also be read directly from the member, through `Deref`.
    pub entry: Entry<'a>,
}

impl<'a> Deref for Member<'a> {
    type Target = Entry<'a>;

    fn deref(&self) -> &Entry<'a> {
        &self.entry
    }
}

/// The largest size that fits into the eleven octal digits of the size field.
pub(super) const MAX_OCTAL_SIZE: u64 = 0o77_777_777_777;

/// The largest size that still fits into 63 bits after padding.
pub(super) const MAX_SIZE: u64 = i64::MAX.cast_unsigned().saturating_sub(512);

/// The type and sizes of a member.
pub(super) struct PayloadLayout {
    pub(super) kind: EntryKind,
    pub(super) size: u64,
    pub(super) stored_size: u64,
    /// Size of a sparse file with its holes, if given.
    pub(super) real_size: Option<u64>,
    /// The payload size that other readers assume instead, if they disagree.
    pub(super) alternate: Option<AlternateSize>,
}

/// Determines the type and sizes of a member. An error means that the end of the payload is unknown.
pub(super) fn payload_layout(
    header: RawHeader<'_>,
    path: &[u8],
    extensions: &Extensions,
    report: &mut dyn FnMut(AnomalyKind),
) -> Result<PayloadLayout, AnomalyKind> {
    let overrides = &extensions.local;
    let header_size = size_in_header(header, overrides, report)?;
    let size = overrides.size.unwrap_or(header_size);

    // Several checks below can find readers that assume another payload size. The last such size is kept.
    let mut alternate = None;
    // Above 8 GiB the octal field is too small, so its value does not matter.
    if size != header_size && size <= MAX_OCTAL_SIZE {
        report(AnomalyKind::PaxSize { pax: size, header: header_size });
        let readers = "take the size in the member header";
        alternate = Some(AlternateSize { bytes: header_size, readers, is_known: false });
    }
    if size > MAX_SIZE {
        return Err(AnomalyKind::InvalidNumber("size", NumberError::Overflow));
    }

    let kind = member_kind(header, path, size, overrides, report);
    let real_size = if kind == EntryKind::Sparse { sparse_file_size(header, overrides, report) } else { None };

    let stored_size = match kind {
        // Go, GNU tar, bsdtar and Python agree that directories and links have no payload. GNU tar disagrees about
        // devices and FIFOs.
        EntryKind::Directory if header.typeflag() == b'5' => {
            if size > 0 {
                report(AnomalyKind::DirectoryWithSize(size));
                let readers = "expect payload after a directory";
                alternate = Some(AlternateSize { bytes: size, readers, is_known: false });
            }
            0
        }
        EntryKind::Hardlink if size > 0 && !may_link_have_payload(header, extensions) => {
            report(AnomalyKind::OldLinkWithSize(size));
            let readers = if header.dialect() == Dialect::V7 { V7_LINK_READERS } else { LINK_READERS };
            alternate = Some(AlternateSize { bytes: size, readers, is_known: false });
            0
        }
        EntryKind::Hardlink | EntryKind::Symlink | EntryKind::Character | EntryKind::Block | EntryKind::Fifo => {
            if size > 0 {
                report(AnomalyKind::LinkWithSize(size));
                let readers = "expect payload after a link, device or FIFO";
                alternate = Some(AlternateSize { bytes: size, readers, is_known: true });
            }
            0
        }
        _ => size,
    };

    if let Some(size_as_directory) = check_trailing_slash(header, path, kind, size, report) {
        alternate = Some(size_as_directory);
    }

    if let (EntryKind::File | EntryKind::Contiguous, Some(pax)) = (kind, overrides.star_real_size)
        && pax != stored_size
    {
        report(AnomalyKind::StarRealSize { pax, stored: stored_size });
    }
    misplaced::check(header, kind, stored_size, overrides, report);
    if kind == EntryKind::Sparse {
        report(AnomalyKind::Sparse { stored: stored_size, size: real_size });
    } else if overrides.is_sparse {
        report(AnomalyKind::SparseMap(SparseMapError::NotAFile));
    }
    Ok(PayloadLayout { kind, size: real_size.unwrap_or(stored_size), stored_size, real_size, alternate })
}

/// Whether a hard link can have a payload, with which bsdtar overwrites the target. Only the pax format allows one, but
/// bsdtar also expects it after an irregular ustar header.
fn may_link_have_payload(header: RawHeader<'_>, extensions: &Extensions) -> bool {
    let is_in_pax_format = extensions.is_pax_archive && header.dialect() != Dialect::V7;
    is_in_pax_format || extensions.local.size.is_some() || header.is_irregular_ustar()
}

/// Parses the size field. An invalid field is read as 0 if a pax header overrides it, and is an error otherwise.
fn size_in_header(
    header: RawHeader<'_>,
    overrides: &Overrides,
    report: &mut dyn FnMut(AnomalyKind),
) -> Result<u64, AnomalyKind> {
    match header.size() {
        Ok(number) => {
            if number.is_blank {
                report(AnomalyKind::BlankNumber("size"));
            }
            number.unsigned().ok_or(AnomalyKind::NegativeNumber("size"))
        }
        Err(error) if overrides.size.is_none() => Err(AnomalyKind::InvalidNumber("size", error)),
        Err(error) => {
            report(AnomalyKind::InvalidNumber("size", error));
            Ok(0)
        }
    }
}

/// Reports a file that some readers treat as a directory, because its name ends in a slash. Returns the payload size
/// that those readers assume.
fn check_trailing_slash(
    header: RawHeader<'_>,
    path: &[u8],
    kind: EntryKind,
    size: u64,
    report: &mut dyn FnMut(AnomalyKind),
) -> Option<AlternateSize> {
    let path_has_slash = path.ends_with(b"/");
    // Python uses the name field, where a longer path may have been truncated after a slash (CVE-2025-13462).
    let is_directory_for_python = header.typeflag() == 0 && header.name().ends_with(b"/");
    // The V7 format has no typeflag for directories, and marks them with a trailing slash. All readers support that.
    let is_v7_directory = is_directory_for_python && header.dialect() == Dialect::V7 && size == 0;

    let readers = if path_has_slash && has_file_typeflag(header) && !is_v7_directory {
        // Some readers use the typeflag, others the name; bsdtar uses the name for every kind of file.
        let is_file_for_python = !is_directory_for_python;
        report(AnomalyKind::TrailingSlash { kind, is_file_for_python, has_payload: size > 0 });
        "take it for a directory without payload"
    } else if is_directory_for_python && !path_has_slash {
        report(AnomalyKind::MisplacedField(MisplacedField::SlashInNameField));
        "take it for a directory by the name in the member header"
    } else {
        return None;
    };
    Some(AlternateSize { bytes: 0, readers, is_known: true })
}

/// Returns the size of a sparse file including its holes.
fn sparse_file_size(header: RawHeader<'_>, overrides: &Overrides, report: &mut dyn FnMut(AnomalyKind)) -> Option<u64> {
    if header.typeflag() != b'S' {
        return overrides.real_size;
    }
    if overrides.star_real_size.is_some() {
        return overrides.star_real_size;
    }
    match header.real_size() {
        Ok(number) => number.unsigned(),
        Err(error) => {
            report(AnomalyKind::InvalidNumber("sparse size", error));
            None
        }
    }
}

fn member_kind(
    header: RawHeader<'_>,
    path: &[u8],
    size: u64,
    overrides: &Overrides,
    report: &mut dyn FnMut(AnomalyKind),
) -> EntryKind {
    match header.typeflag() {
        // GNU tar and Python also restore the holes of a contiguous file.
        b'0' | 0 | b'7' if overrides.is_sparse => EntryKind::Sparse,
        b'0' | 0 if path.ends_with(b"/") => EntryKind::Directory,
        b'0' | 0 => EntryKind::File,
        b'1' => EntryKind::Hardlink,
        b'2' => EntryKind::Symlink,
        b'3' => EntryKind::Character,
        b'4' => EntryKind::Block,
        // The payload of a GNU `D` member lists the directory.
        b'5' | b'D' => EntryKind::Directory,
        b'6' => EntryKind::Fifo,
        b'7' => EntryKind::Contiguous,
        b'S' => EntryKind::Sparse,
        b'M' => {
            let offset = header.volume_offset().ok().and_then(|number| number.unsigned());
            report(AnomalyKind::ContinuedMember(offset));
            EntryKind::Other
        }
        b'V' => {
            report(AnomalyKind::VolumeLabel(header.name().to_vec(), size));
            EntryKind::Other
        }
        flag => {
            report(match vendor_type(flag) {
                Some(meaning) => AnomalyKind::VendorTypeflag(flag, meaning, size),
                None => AnomalyKind::UnknownTypeflag(flag),
            });
            EntryKind::Other
        }
    }
}

/// Whether some readers treat the typeflag as a regular file. They do so for every typeflag that they do not know.
fn has_file_typeflag(header: RawHeader<'_>) -> bool {
    !matches!(header.typeflag(), b'1'..=b'6' | b'D' | b'M' | b'V')
}

/// The meaning of a typeflag that a single vendor defined.
fn vendor_type(typeflag: u8) -> Option<&'static str> {
    match typeflag {
        b'A' => Some("an access control list of Solaris or AIX"),
        b'E' => Some("an extended attribute of Solaris or AIX"),
        b'I' => Some("an inode without content, written by star"),
        b'N' => Some("a list of long names, written by GNU tar before 1991"),
        _ => None,
    }
}

/// Writes `PREFIX/NAME` to `joined`. Returns false if the name field alone is the path.
pub(super) fn join_prefix(
    header: RawHeader<'_>,
    name: &[u8],
    joined: &mut Vec<u8>,
    report: &mut dyn FnMut(AnomalyKind),
) -> bool {
    // This is the path for readers that always join both fields.
    let ustar_path = || [header.ustar_prefix(), header.name()].join(&b'/');
    let prefix = match header.dialect() {
        Dialect::Star if header.exceeds_star_prefix() => {
            report(AnomalyKind::LongStarPrefix(ustar_path()));
            header.prefix()
        }
        Dialect::Ustar | Dialect::Star => header.prefix(),
        // GNU tar keeps a sparse map or times here. Anything else looks like a prefix.
        Dialect::Gnu if header.typeflag() == b'S' || header.has_access_time() => return false,
        Dialect::Gnu | Dialect::V7 => {
            if !header.ustar_prefix().is_empty() {
                report(AnomalyKind::UnexpectedPrefix(ustar_path()));
            }
            return false;
        }
    };
    if prefix.is_empty() {
        return false;
    }
    if header.has_odd_version() {
        report(AnomalyKind::PrefixWithOddVersion(name.to_vec()));
    }
    joined.clear();
    joined.extend_from_slice(prefix);
    joined.push(b'/');
    joined.extend_from_slice(name);
    true
}

/// Builds the description of a member. The parser sets the fields `archive` and `salvaged` afterwards.
pub(super) fn build_entry<'a>(
    header: RawHeader<'a>,
    path: &'a [u8],
    layout: &PayloadLayout,
    extensions: &'a Extensions,
    offset: u64,
    limits: &Limits,
    report: &mut dyn FnMut(AnomalyKind),
) -> Entry<'a> {
    let Extensions { local, global, .. } = extensions;
    let mode = number_or_zero("mode", header.mode(), report);
    // Negative IDs exist: some systems write `nobody` as -2.
    let uid = number_or_zero("uid", header.uid(), report).cast_unsigned();
    let gid = number_or_zero("gid", header.gid(), report).cast_unsigned();
    let mtime = number_or_zero("mtime", header.mtime(), report);

    // A V7 header has no fields for the names of the owner and the group.
    let has_names = header.dialect() != Dialect::V7;
    let uname = match local.uname.value().or(global.uname.value()) {
        Some(name) => name,
        None if has_names => header.uname(),
        None => &[],
    };
    let gname = match local.gname.value().or(global.gname.value()) {
        Some(name) => name,
        None if has_names => header.gname(),
        None => &[],
    };

    check_ambiguous_name("path", &local.path, report);
    check_ambiguous_name("link target", &local.link, report);
    let (seconds, nanoseconds) = local.mtime.or(global.mtime).unwrap_or((mtime, 0));
    check_path(path, limits, report);

    // Python parses the device fields of every member, and ignores the rest of the archive after an invalid one.
    let is_device = matches!(layout.kind, EntryKind::Character | EntryKind::Block);
    let device = if header.is_device_blank() { (0, 0) } else { device_numbers(header, is_device, report) };

    let is_link = matches!(layout.kind, EntryKind::Hardlink | EntryKind::Symlink);
    let link = if is_link { local.link.value().unwrap_or_else(|| header.link()) } else { &[] };
    if layout.kind == EntryKind::Symlink && link.is_empty() {
        report(AnomalyKind::EmptyLink);
    }
    Entry {
        path,
        link,
        kind: layout.kind,
        size: layout.size,
        stored_size: layout.stored_size,
        mode: u32::try_from(mode & 0o7777).unwrap_or(0),
        uid: local.uid.or(global.uid).unwrap_or(uid),
        gid: local.gid.or(global.gid).unwrap_or(gid),
        uname,
        gname,
        mtime: Timestamp { seconds, nanoseconds },
        device: is_device.then_some(device),
        attributes: &local.attributes,
        offset,
        archive: 0,
        salvaged: false,
    }
}

/// Returns the value of a numeric field. An invalid number is reported, and read as 0.
#[inline]
fn number_or_zero(
    field: &'static str,
    parsed: Result<Number, NumberError>,
    report: &mut dyn FnMut(AnomalyKind),
) -> i64 {
    match parsed {
        Ok(number) => number.value,
        Err(error) => {
            report(AnomalyKind::InvalidNumber(field, error));
            0
        }
    }
}

/// Reports a path or link target for which two extension headers give different values.
#[inline]
fn check_ambiguous_name(field: &'static str, text: &TextOverride, report: &mut dyn FnMut(AnomalyKind)) {
    if let (Some(chosen), Some(other)) = (text.value(), text.alternative()) {
        report(AnomalyKind::AmbiguousName { field, chosen: chosen.to_vec(), other: other.to_vec() });
    }
}

/// Parses the major and minor device number. Invalid numbers are reported, and read as 0.
fn device_numbers(header: RawHeader<'_>, is_device: bool, report: &mut dyn FnMut(AnomalyKind)) -> (u64, u64) {
    match header.device() {
        Ok((major, minor)) => {
            if is_device && [major, minor].iter().any(|number| i32::try_from(number.value).is_err()) {
                report(AnomalyKind::InvalidNumber("device", NumberError::DeviceOverflow));
            }
            (major.value.cast_unsigned(), minor.value.cast_unsigned())
        }
        Err(error) => {
            report(AnomalyKind::InvalidNumber("device", error));
            (0, 0)
        }
    }
}

/// The value of `NAME_MAX` on Linux and nearly all its file systems.
const MAX_NAME_BYTES: u64 = 255;

fn check_path(path: &[u8], limits: &Limits, report: &mut dyn FnMut(AnomalyKind)) {
    if path.is_empty() {
        report(AnomalyKind::EmptyName);
    }
    check_path_length(path, limits, report);
}

/// Reports a path that exceeds a limit, or that Linux cannot restore.
pub(crate) fn check_path_length(path: &[u8], limits: &Limits, report: &mut dyn FnMut(AnomalyKind)) {
    let bytes = to_u64(path.len());
    if bytes > limits.path_bytes {
        report(AnomalyKind::Limit { name: "path-bytes", limit: limits.path_bytes, wanted: bytes });
    } else if bytes > limits.path_bytes_warn {
        report(AnomalyKind::LongPath(bytes));
    } else if bytes > MAX_NAME_BYTES {
        let longest = path.split(|byte| *byte == b'/').map(|name| to_u64(name.len())).max().unwrap_or_default();
        if longest > MAX_NAME_BYTES {
            report(AnomalyKind::LongName(longest));
        }
    }
    // A path cannot have more components than bytes, so the components of a short path need not be counted.
    if bytes > limits.path_depth {
        let depth = to_u64(path.split(|byte| *byte == b'/').filter(|part| !part.is_empty()).count());
        if depth > limits.path_depth {
            report(AnomalyKind::Limit { name: "path-depth", limit: limits.path_depth, wanted: depth });
        }
    }
}
