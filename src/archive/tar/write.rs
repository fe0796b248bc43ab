//! Writes member headers: the blocks before a payload, the padding after it, and the end of the archive.
//!
//! ```text
//! write_header                                             (payload)   padding_bytes      end_marker_bytes
//! [pax header] member header [sparse map]                      ──►      zeros   ──► … ──►  zeros up to a record
//! ```
//!
//! Values that fit are written as ustar, and all others in a pax header. Files with holes use the GNU sparse format
//! 1.0. All readers agree on these formats. Values are never shortened, and a value that would be ambiguous causes a
//! [`HeaderError`].

use tar::{EntryType, Header};
use thiserror::Error;
use veritar_core::{Attribute, Entry, EntryKind, Limits, Region, Timestamp, escaped_short, to_u64, to_usize};

use super::extension::is_attribute_keyword;
use super::header::BLOCK_BYTES;
use super::member::MAX_SIZE;

#[doc(inline)]
pub use veritar_core::{HeaderFields, ToHeaderFields};

/// The Rust library tar-core reads no more regions than these.
pub(crate) const MAX_WRITTEN_REGIONS: u64 = 10_000;

/// Size of a record: twenty blocks, the default blocking factor of tar. An archive ends at a whole record.
pub const RECORD_BYTES: u64 = 10_240;

/// The largest number in a field of seven octal digits: owner, group and device numbers.
const MAX_SHORT_NUMBER: u64 = 0o7_777_777;

/// The largest number in a field of eleven octal digits: size and time.
const MAX_LONG_NUMBER: u64 = 0o77_777_777_777;

/// The size of the fields for the name and the link target.
const NAME_BYTES: usize = 100;

/// The longest owner or group name. POSIX requires them to end in a NUL, unlike the name and the link target.
const OWNER_BYTES: usize = 31;

/// Why a member cannot be written so that every reader understands it.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum HeaderError {
    /// The path is empty.
    #[error("its name is empty")]
    EmptyName,
    /// The path of something other than a directory ends in a slash.
    #[error("its name ends in a slash, but it is not a directory")]
    TrailingSlash,
    /// A link has no target, or a member that is not a link has one.
    #[error("links need a link target, and only links have one")]
    LinkTarget,
    /// A text field with a NUL, where many readers cut it.
    #[error("its {0} contains a NUL")]
    NulByte(&'static str),
    /// A text is too long for its ustar field, and cannot go into a pax header because it is not UTF-8.
    #[error("its {0} is not UTF-8 and too long for a ustar header")]
    NotUtf8(&'static str),
    /// A number that readers reject.
    #[error("its {0} is out of range")]
    Number(&'static str),
    /// The member has content or a sparse map, although its kind cannot have any.
    #[error("it has content or a sparse map, which its kind cannot have")]
    UnexpectedContent,
    /// A kind that cannot be written.
    #[error("members of kind \"{}\" cannot be written", .0.as_str())]
    Kind(EntryKind),
    /// A device has no device numbers, or a member that is not a device has them.
    #[error("devices need device numbers, and only devices have them")]
    DeviceNumbers,
    /// Regions that overlap, are out of order, or exceed the file.
    #[error("its sparse regions overlap, are out of order, or exceed its size")]
    Regions,
    /// An attribute that pax cannot express: its name is empty, repeated or contains `=` or NUL, or its value is empty.
    #[error("attribute {} cannot be written to a pax header", escaped_short(.0))]
    Attribute(Vec<u8>),
    /// The member exceeds a default limit of the parser. The fields are the limit's name, its value, and the value that
    /// would be needed.
    #[error("{2} exceeds the {0} limit of {1}")]
    Limit(&'static str, u64, u64),
}

/// Returns the number of zeros that end an archive of `archive_bytes`. They form the end-of-archive marker, and fill
/// the last record.
#[must_use]
pub fn end_marker_bytes(archive_bytes: u64) -> u64 {
    let end = archive_bytes.saturating_add(to_u64(2_usize.saturating_mul(BLOCK_BYTES)));
    end.checked_next_multiple_of(RECORD_BYTES).unwrap_or(end).saturating_sub(archive_bytes)
}

/// The number of zeros between a payload of `payload_bytes` and the next block.
#[must_use]
pub fn padding_bytes(payload_bytes: u64) -> usize {
    let excess = payload_bytes.checked_rem(to_u64(BLOCK_BYTES)).unwrap_or(0);
    if excess == 0 { 0 } else { BLOCK_BYTES.saturating_sub(to_usize(excess)) }
}

/// Appends all headers of a member to `out`, and returns the number of payload bytes that the caller has to write next,
/// followed by [`padding_bytes`] zeros. Numbers that are too large for their field go to the pax header.
///
/// `member` is an [`Entry`] or [`HeaderFields`]. The payload of a sparse file is its regions, one after the other.
///
/// # Errors
/// The member cannot be written; `out` is unchanged.
pub fn write_header(member: &impl ToHeaderFields, out: &mut Vec<u8>) -> Result<u64, HeaderError> {
    let fields = member.to_header_fields();
    write_sparse_header(&fields.to_entry(), fields.regions, out)
}

/// Like [`write_header`], but takes the `regions` of an [`EntryKind::Sparse`] file as a separate argument. They must be
/// empty for other members.
///
/// # Errors
/// The member cannot be written; `out` is unchanged.
pub fn write_sparse_header(entry: &Entry<'_>, regions: &[Region], out: &mut Vec<u8>) -> Result<u64, HeaderError> {
    let typeflag = check(entry, regions)?;
    let map = if entry.kind == EntryKind::Sparse { Some(SparseMapText::new(entry.size, regions)?) } else { None };
    // The size field counts the sparse map, although the caller only writes the regions.
    let (payload_bytes, map_bytes) = match &map {
        Some(map) => (map.stored, to_u64(map.text.len())),
        None => (entry.size, 0),
    };
    let size = payload_bytes.saturating_add(map_bytes);
    if size > MAX_SIZE {
        return Err(HeaderError::Number("size"));
    }

    let mut records = Vec::new();
    if map.is_some() {
        push_record(&mut records, b"GNU.sparse.major", b"1");
        push_record(&mut records, b"GNU.sparse.minor", b"0");
        push_record(&mut records, b"GNU.sparse.realsize", entry.size.to_string().as_bytes());
    }
    let placeholder = map.is_some().then(|| in_subdirectory(entry.path, b"GNUSparseFile.0"));
    let (prefix, name) = path_fields(entry.path, placeholder.as_deref(), &mut records)?;
    let link = text_field(entry.link, NAME_BYTES, ("linkpath", "link target"), &mut records)?;

    let mut header = new_header(typeflag, name, entry.mode);
    header.set_size(number_field(size, MAX_LONG_NUMBER, "size", &mut records).unwrap_or(0));
    // If an ID does not fit, its field gets the largest value instead of 0. Readers without pax support would otherwise
    // give the file to root.
    header.set_uid(number_field(entry.uid, MAX_SHORT_NUMBER, "uid", &mut records).unwrap_or(MAX_SHORT_NUMBER));
    header.set_gid(number_field(entry.gid, MAX_SHORT_NUMBER, "gid", &mut records).unwrap_or(MAX_SHORT_NUMBER));
    push_time(entry.mtime, &mut records)?;
    header.set_mtime(time_field(entry.mtime).unwrap_or(0));

    let uname = text_field(entry.uname, OWNER_BYTES, ("uname", "owner name"), &mut records)?;
    let gname = text_field(entry.gname, OWNER_BYTES, ("gname", "group name"), &mut records)?;
    let (major, minor) = entry.device.unwrap_or_default();
    // The texts are copied directly, because the `tar` crate's setters for texts normalise or refuse unusual values.
    // When veritar repairs an archive, each member must keep its exact names.
    if let Some(ustar) = header.as_ustar_mut() {
        fill(&mut ustar.prefix, prefix);
        fill(&mut ustar.linkname, link);
        fill(&mut ustar.uname, uname);
        fill(&mut ustar.gname, gname);
        ustar.set_device_major(device_field(major)?);
        ustar.set_device_minor(device_field(minor)?);
    }

    push_attributes(entry.attributes, &mut records)?;
    write_pax_header(entry, &records, out)?;
    push_header(header, out);
    if let Some(map) = map {
        out.extend_from_slice(&map.text);
    }
    Ok(payload_bytes)
}

/// Appends a global header that marks the members as salvaged. Without it, the new archive would look intact.
#[doc(hidden)]
pub fn write_salvage_mark(text: &str, out: &mut Vec<u8>) {
    let mut records = Vec::new();
    push_record(&mut records, b"comment", [super::extension::SALVAGED_COMMENT, text].concat().as_bytes());
    push_extension(new_header(EntryType::XGlobalHeader, b"pax_global_header", 0o644), &records, out);
}

/// Checks the entry for contradictions and against the parser's limits, and returns the typeflag.
fn check(entry: &Entry<'_>, regions: &[Region]) -> Result<EntryType, HeaderError> {
    let typeflag = match entry.kind {
        EntryKind::File | EntryKind::Sparse => EntryType::Regular,
        EntryKind::Hardlink => EntryType::Link,
        EntryKind::Symlink => EntryType::Symlink,
        EntryKind::Character => EntryType::Char,
        EntryKind::Block => EntryType::Block,
        EntryKind::Directory => EntryType::Directory,
        EntryKind::Fifo => EntryType::Fifo,
        EntryKind::Contiguous => EntryType::Continuous,
        EntryKind::Other => return Err(HeaderError::Kind(entry.kind)),
    };

    if entry.path.is_empty() {
        return Err(HeaderError::EmptyName);
    }
    let texts =
        [("name", entry.path), ("link target", entry.link), ("owner name", entry.uname), ("group name", entry.gname)];
    if let Some((field, _)) = texts.iter().find(|(_, text)| text.contains(&0)) {
        return Err(HeaderError::NulByte(field));
    }

    if entry.path.ends_with(b"/") && entry.kind != EntryKind::Directory {
        return Err(HeaderError::TrailingSlash);
    }
    let is_link = matches!(entry.kind, EntryKind::Hardlink | EntryKind::Symlink);
    let has_target = !entry.link.is_empty();
    if is_link != has_target {
        return Err(HeaderError::LinkTarget);
    }
    let is_device = matches!(entry.kind, EntryKind::Character | EntryKind::Block);
    if is_device != entry.device.is_some() {
        return Err(HeaderError::DeviceNumbers);
    }
    let has_unexpected_size = entry.size > 0 && !entry.kind.is_file();
    let has_unexpected_regions = !regions.is_empty() && entry.kind != EntryKind::Sparse;
    if has_unexpected_size || has_unexpected_regions {
        return Err(HeaderError::UnexpectedContent);
    }
    if entry.mode > 0o7777 {
        return Err(HeaderError::Number("mode"));
    }

    let limits = Limits::default();
    let depth = to_u64(entry.path.split(|byte| *byte == b'/').filter(|part| !part.is_empty()).count());
    for (name, limit, wanted) in [
        ("path-bytes-warn", limits.path_bytes_warn, to_u64(entry.path.len())),
        ("path-depth", limits.path_depth, depth),
        // The map may need one more region at its end.
        ("sparse-regions", MAX_WRITTEN_REGIONS, to_u64(regions.len()).saturating_add(1)),
    ] {
        if wanted > limit {
            return Err(HeaderError::Limit(name, limit, wanted));
        }
    }
    Ok(typeflag)
}

/// A sparse map in format 1.0: the number of regions, then the offset and length of each, as decimal lines.
struct SparseMapText {
    text: Vec<u8>,
    /// Bytes of all regions.
    stored: u64,
}

impl SparseMapText {
    fn new(size: u64, regions: &[Region]) -> Result<Self, HeaderError> {
        let (mut end, mut stored) = (0_u64, 0_u64);
        for region in regions {
            if region.offset < end {
                return Err(HeaderError::Regions);
            }
            end = region.offset.checked_add(region.bytes).ok_or(HeaderError::Regions)?;
            stored = stored.saturating_add(region.bytes);
        }
        if end > size {
            return Err(HeaderError::Regions);
        }

        // If the file ends in a hole, an empty region marks its end. GNU tar would otherwise drop that hole.
        let last = (end < size || regions.is_empty()).then_some(Region { offset: size, bytes: 0 });
        let count = regions.len().saturating_add(usize::from(last.is_some()));
        let mut text = format!("{count}\n").into_bytes();
        for region in regions.iter().chain(&last) {
            text.extend_from_slice(format!("{}\n{}\n", region.offset, region.bytes).as_bytes());
        }
        pad_to_block(&mut text);
        Ok(Self { text, stored })
    }
}

fn pad_to_block(bytes: &mut Vec<u8>) {
    bytes.resize(bytes.len().checked_next_multiple_of(BLOCK_BYTES).unwrap_or(bytes.len()), 0);
}

/// Inserts `subdirectory` before the last component of `path`. Readers without pax support extract the member under the
/// resulting name.
fn in_subdirectory(path: &[u8], subdirectory: &[u8]) -> Vec<u8> {
    let path = path.strip_suffix(b"/").unwrap_or(path);
    let split = path.iter().rposition(|byte| *byte == b'/').map_or(0, |slash| slash.saturating_add(1));
    let (parents, name) = path.split_at_checked(split).unwrap_or((&[], path));
    [parents, subdirectory, b"/", name].concat()
}

fn push_attributes(attributes: &[Attribute], records: &mut Vec<u8>) -> Result<(), HeaderError> {
    let mut keywords: Vec<Vec<u8>> = Vec::new();
    for Attribute { name, value } in attributes {
        let prefix: &[u8] = if is_attribute_keyword(name) { b"" } else { b"SCHILY.xattr." };
        let keyword = [prefix, name].concat();
        let is_invalid = name.is_empty() || value.is_empty() || name.iter().any(|byte| matches!(byte, 0 | b'='));
        if is_invalid || keywords.contains(&keyword) {
            return Err(HeaderError::Attribute(name.clone()));
        }
        push_record(records, &keyword, value);
        keywords.push(keyword);
    }
    Ok(())
}

/// Appends a pax extended header, unless there are no records.
fn write_pax_header(entry: &Entry<'_>, records: &[u8], out: &mut Vec<u8>) -> Result<(), HeaderError> {
    if records.is_empty() {
        return Ok(());
    }
    let (limit, wanted) = (Limits::default().extension_bytes, to_u64(records.len()));
    if wanted > limit {
        return Err(HeaderError::Limit("extension-bytes", limit, wanted));
    }
    let mut header = new_header(EntryType::XHeader, &in_subdirectory(entry.path, b"PaxHeaders"), 0o644);
    // Readers without pax extract this header as a file, with the time of the member.
    header.set_mtime(time_field(entry.mtime).unwrap_or(0));
    push_extension(header, records, out);
    Ok(())
}

/// Appends `LENGTH KEYWORD=VALUE\n`, where the length counts its own digits.
fn push_record(records: &mut Vec<u8>, keyword: &[u8], value: &[u8]) {
    // The three extra bytes are the space, the equals sign and the newline.
    let rest = keyword.len().saturating_add(value.len()).saturating_add(3);
    let digits = |number: usize| usize::try_from(number.checked_ilog10().unwrap_or(0)).unwrap_or(0).saturating_add(1);
    let length = rest.saturating_add(digits(rest));
    // The digits themselves may make the length one digit longer.
    let length = rest.saturating_add(digits(length));
    records.extend_from_slice(length.to_string().as_bytes());
    for part in [b" ", keyword, b"=", value, b"\n"] {
        records.extend_from_slice(part);
    }
}

/// A ustar header that belongs to root, with as much of `name` as fits.
fn new_header(typeflag: EntryType, name: &[u8], mode: u32) -> Header {
    let mut header = Header::new_ustar();
    fill(&mut header.as_old_mut().name, name);
    header.set_entry_type(typeflag);
    header.set_mode(mode);
    header.set_uid(0);
    header.set_gid(0);
    header
}

/// Copies as much of `text` as fits into `field`.
fn fill(field: &mut [u8], text: &[u8]) {
    for (target, byte) in field.iter_mut().zip(text) {
        *target = *byte;
    }
}

fn push_header(mut header: Header, out: &mut Vec<u8>) {
    header.set_cksum();
    // GNU tar and Go write six digits, a NUL and a space. Salvaging relies on that form to rebuild damaged headers.
    let checksum = &mut header.as_old_mut().cksum;
    let [_leading_zero, digits @ .., _nul] = *checksum;
    *checksum = *b"000000\0 ";
    fill(checksum, &digits);
    out.extend_from_slice(header.as_bytes());
}

/// Appends a header whose payload is pax records.
fn push_extension(mut header: Header, records: &[u8], out: &mut Vec<u8>) {
    header.set_size(to_u64(records.len()));
    push_header(header, out);
    out.extend_from_slice(records);
    pad_to_block(out);
}

/// Returns the number if it fits its field, and otherwise appends a pax record. The `tar` crate would write a larger
/// number in base 256, which not all readers understand.
fn number_field(value: u64, max: u64, keyword: &str, records: &mut Vec<u8>) -> Option<u64> {
    if value <= max {
        return Some(value);
    }
    push_record(records, keyword.as_bytes(), value.to_string().as_bytes());
    None
}

/// Device numbers have no pax record, so they must fit their fields.
fn device_field(number: u64) -> Result<u32, HeaderError> {
    match u32::try_from(number) {
        Ok(field) if number <= MAX_SHORT_NUMBER => Ok(field),
        _ => Err(HeaderError::Number("device number")),
    }
}

/// The whole seconds of a time, if they fit their field.
fn time_field(time: Timestamp) -> Option<u64> {
    u64::try_from(time.seconds).ok().filter(|seconds| *seconds <= MAX_LONG_NUMBER)
}

/// Appends a pax record if the time has a fraction or does not fit its field.
fn push_time(time: Timestamp, records: &mut Vec<u8>) -> Result<(), HeaderError> {
    const SECOND: u32 = 1_000_000_000;
    // Nanoseconds count forwards, but the decimal fraction of a negative time counts backwards.
    let (seconds, fraction, sign) = match (time.seconds < 0, time.nanoseconds) {
        (true, 0) => (time.seconds.unsigned_abs(), 0, "-"),
        (true, part) => (time.seconds.unsigned_abs().saturating_sub(1), SECOND.saturating_sub(part), "-"),
        (false, part) => (time.seconds.unsigned_abs(), part, ""),
    };
    if time.nanoseconds >= SECOND || i64::try_from(seconds).is_err() {
        return Err(HeaderError::Number("time"));
    }
    if fraction > 0 {
        let text = format!("{sign}{seconds}.{fraction:09}");
        push_record(records, b"mtime", text.trim_end_matches('0').as_bytes());
    } else if time_field(time).is_none() {
        push_record(records, b"mtime", format!("{sign}{seconds}").as_bytes());
    }
    Ok(())
}

/// Returns the part of a text that fits its field, and appends a pax record if the text is too long or not ASCII.
/// `keyword` is the pax keyword of the field, and `name` is its name in error messages.
fn text_field<'t>(
    text: &'t [u8],
    field_bytes: usize,
    (keyword, name): (&str, &'static str),
    records: &mut Vec<u8>,
) -> Result<&'t [u8], HeaderError> {
    if needs_record(text, text.len() <= field_bytes, name)? {
        push_record(records, keyword.as_bytes(), text);
    }
    Ok(text.get(..field_bytes).unwrap_or(text))
}

/// Returns the texts for the prefix and name fields, and appends a pax record if they cannot hold the path.
///
/// `placeholder` is only given for a sparse file. Readers without pax support extract the file under that name, so that
/// its raw payload is not mistaken for the real content.
fn path_fields<'p>(
    path: &'p [u8],
    placeholder: Option<&'p [u8]>,
    records: &mut Vec<u8>,
) -> Result<(&'p [u8], &'p [u8]), HeaderError> {
    let split = split_prefix(path);
    let needs_record = needs_record(path, split.is_some(), "name")?;
    // The real path of a sparse file goes into a pax record, which must be UTF-8. If the path is not UTF-8, the
    // placeholder is not used, and the path is stored below like that of an ordinary file.
    if let Some(placeholder) = placeholder
        && std::str::from_utf8(path).is_ok()
    {
        push_record(records, b"GNU.sparse.name", path);
        return Ok((&[], placeholder));
    }
    if needs_record {
        push_record(records, b"path", path);
    }
    Ok(split.unwrap_or((&[], path)))
}

/// Whether a text needs a pax record. Anything but ASCII does, because ustar fields have no defined charset.
fn needs_record(text: &[u8], fits: bool, name: &'static str) -> Result<bool, HeaderError> {
    if text.is_ascii() {
        Ok(!fits)
    } else if std::str::from_utf8(text).is_ok() {
        Ok(true)
    } else if fits {
        // pax requires UTF-8, so the field is the only place for other bytes.
        Ok(false)
    } else {
        Err(HeaderError::NotUtf8(name))
    }
}

/// Splits a path at a slash so that both parts fit the prefix and name fields, if possible.
fn split_prefix(path: &[u8]) -> Option<(&[u8], &[u8])> {
    const PREFIX_BYTES: usize = 155;
    if path.len() <= NAME_BYTES {
        return Some((&[], path));
    }

    // The slash is stored in neither field, and neither field may be empty. A slash before `start` would leave too much
    // for the name field, and a slash from `end` on too much for the prefix field.
    let start = path.len().saturating_sub(NAME_BYTES).saturating_sub(1).max(1);
    let end = path.len().saturating_sub(1).min(PREFIX_BYTES.saturating_add(1));
    let slash = path.get(start..end)?.iter().position(|byte| *byte == b'/')?.saturating_add(start);
    Some((path.get(..slash)?, path.get(slash.saturating_add(1)..)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn record_length_counts_itself() {
        // "9 k=vvvv\n" has nine bytes; with one more, its length has two digits.
        for (value, length) in [(1, 6), (4, 9), (5, 11), (92, 98), (93, 99), (94, 101), (992, 999), (993, 1001)] {
            let mut records = Vec::new();
            push_record(&mut records, b"k", &vec![b'v'; value]);
            assert_eq!(records.len(), length, "{value}");
            assert!(records.starts_with(format!("{length} k=v").as_bytes()), "{value}");
        }
    }

    #[test]
    fn long_paths_are_split_at_a_slash() {
        let part = |letter: char, bytes: usize| letter.to_string().repeat(bytes);
        let cases = [
            (part('a', 100), Some((String::new(), part('a', 100)))),
            (part('a', 101), None),
            (format!("{}/{}", part('p', 155), part('n', 100)), Some((part('p', 155), part('n', 100)))),
            (format!("{}/{}", part('p', 156), part('n', 99)), None),
            (format!("{}/{}", part('p', 1), part('n', 101)), None),
            (format!("/{}", part('n', 100)), None),
            (format!("{}/", part('n', 100)), None),
            (format!("p/{}/", part('n', 99)), Some(("p".to_owned(), format!("{}/", part('n', 99))))),
        ];
        for (path, expected) in cases {
            let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).unwrap();
            let found = split_prefix(path.as_bytes()).map(|(prefix, name)| (text(prefix), text(name)));
            assert_eq!(found, expected, "{path}");
        }
    }

    #[test]
    fn ordinary_names_need_one_block() {
        for name in ["etc/hosts".to_owned(), format!("{}/{}", "p".repeat(155), "n".repeat(100))] {
            let mut out = Vec::new();
            write_header(&Entry::new(name.as_bytes(), EntryKind::File), &mut out).unwrap();
            assert_eq!(out.len(), 512, "{name}");
        }
    }

    #[test]
    fn archives_end_at_a_whole_record() {
        for (bytes, zeros) in [(0, 10_240), (512, 9728), (9216, 1024), (9728, 10_752), (10_240, 10_240)] {
            assert_eq!(end_marker_bytes(bytes), zeros, "{bytes}");
        }
        assert_eq!([0, 1, 511, 512, 513].map(padding_bytes), [0, 511, 1, 0, 511]);
    }
}
