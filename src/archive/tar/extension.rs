//! Extension headers: pax extended headers and GNU long names, whose values override those of the next member header.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD_NO_PAD;
use veritar_core::{Attribute, OtherTimes, Timestamp};

use super::anomaly::AnomalyKind;
use super::pax::{PaxRecords, parse_decimal, parse_time};
use super::sparse::PaxSparseMap;

/// The kind of an extension header.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ExtensionKind {
    /// `x`, or `X` of Solaris: pax extended header for the next member.
    Local,
    /// `g`: pax global extended header, for all following members.
    Global,
    /// `L`: GNU long name.
    LongName,
    /// `K`: GNU long link target.
    LongLink,
}

impl ExtensionKind {
    /// The extension header with this typeflag.
    #[must_use]
    pub fn of(typeflag: u8) -> Option<Self> {
        match typeflag {
            b'x' | b'X' => Some(Self::Local),
            b'g' => Some(Self::Global),
            b'L' => Some(Self::LongName),
            b'K' => Some(Self::LongLink),
            _ => None,
        }
    }
}

/// The values that apply to the next member.
#[derive(Debug, Default)]
pub(super) struct Extensions {
    /// The values from `x`, `L` and `K` headers, which apply to one member.
    pub(super) local: Overrides,
    /// The values from `g` headers, which apply to all following members.
    pub(super) global: Overrides,
    /// Whether an earlier header has shown that the archive is in pax format.
    pub(super) is_pax_archive: bool,
}

/// Values from extension headers.
#[derive(Debug, Default)]
pub(super) struct Overrides {
    pub(super) path: TextOverride,
    pub(super) link: TextOverride,
    pub(super) uname: TextOverride,
    pub(super) gname: TextOverride,
    /// Bytes of payload.
    pub(super) size: Option<u64>,
    /// Size of a GNU sparse file with its holes.
    pub(super) real_size: Option<u64>,
    /// The value of `SCHILY.realsize`. star also writes it for files that are not sparse.
    pub(super) star_real_size: Option<u64>,
    pub(super) is_sparse: bool,
    pub(super) has_solaris_holes: bool,
    /// Whether this is one volume of a multi-volume archive. Only global headers set this.
    pub(super) is_volume: bool,
    /// The volume label of a global header, until the walk takes it.
    pub(super) label: Option<Vec<u8>>,
    pub(super) sparse_map: PaxSparseMap,
    /// The directory listing that `tar --format=posix --listed-incremental` writes.
    pub(super) dumpdir: Option<Vec<u8>>,
    pub(super) other_times: Option<OtherTimes>,
    pub(super) attributes: Vec<Attribute>,
    pub(super) uid: Option<u64>,
    pub(super) gid: Option<u64>,
    /// Seconds and nanoseconds.
    pub(super) mtime: Option<(i64, u32)>,
    /// This and the next two fields count the extension headers of each kind before this member.
    pax_headers: u32,
    long_names: u32,
    long_links: u32,
}

/// A text value. Its buffer is reused for the next member.
#[derive(Debug, Default)]
pub(super) struct TextOverride {
    bytes: Vec<u8>,
    is_set: bool,
    is_from_pax: bool,
    alternative: Option<Vec<u8>>,
}

/// Bytes of a name that are kept for a message.
const MAX_SHOWN_BYTES: usize = 255;

fn clipped(value: &[u8]) -> Vec<u8> {
    value.get(..MAX_SHOWN_BYTES).unwrap_or(value).to_vec()
}

impl TextOverride {
    pub(super) fn value(&self) -> Option<&[u8]> {
        self.is_set.then_some(&self.bytes)
    }

    /// Returns the conflicting value from a second extension header, which some readers use instead.
    pub(super) fn alternative(&self) -> Option<&[u8]> {
        self.alternative.as_deref().filter(|other| self.value() != Some(other))
    }

    fn set(&mut self, value: &[u8]) {
        self.bytes.clear();
        self.bytes.extend_from_slice(value);
        self.is_set = true;
    }

    fn set_from_pax(&mut self, value: &[u8]) {
        self.set(value);
        self.is_from_pax = true;
    }

    /// GNU tar, bsdtar and Python agree that a pax value overrides a GNU long name, even a later one.
    fn set_from_gnu(&mut self, value: &[u8]) {
        if self.is_from_pax {
            self.alternative.get_or_insert_with(|| clipped(value));
        } else {
            self.keep_as_alternative();
            self.set(value);
        }
    }

    /// Saves the current value as the alternative, because the next extension header may replace that value.
    fn keep_as_alternative(&mut self) {
        if self.alternative.is_none() {
            self.alternative = self.value().map(clipped);
        }
    }
}

/// Whether the label ends in a volume number, as `tar --multi-volume --label` writes it.
pub(super) fn is_volume_label(label: &[u8]) -> bool {
    const WORD: &[u8] = b" Volume ";
    let digits = label.iter().rev().take_while(|byte| byte.is_ascii_digit()).count();
    let rest = label.get(..label.len().saturating_sub(digits)).unwrap_or_default();
    digits > 0 && rest.ends_with(WORD)
}

/// The prefix of the global pax comment that marks an archive as salvaged. Other programs ignore comments.
pub(super) const SALVAGED_COMMENT: &str = "salvaged by veritar: ";

/// Duplicate keywords are not searched for beyond this many records, because the search takes quadratic time.
const MAX_COMPARED_KEYWORDS: usize = 256;

/// The prefixes of the keywords for extended attributes.
const PLAIN_ATTRIBUTE: &[u8] = b"SCHILY.xattr.";
const BASE64_ATTRIBUTE: &[u8] = b"LIBARCHIVE.xattr.";

const PAX_AND_GNU: &str = "a pax header and a GNU long name or link";

impl Overrides {
    /// Whether the path, the link target or the size is overridden.
    pub(super) fn has_name_or_size(&self) -> bool {
        self.path.value().is_some() || self.link.value().is_some() || self.size.is_some()
    }

    /// Prepares for the next member. Buffers are kept.
    pub(super) fn clear(&mut self) {
        if (self.pax_headers, self.long_names, self.long_links) == (0, 0, 0) {
            return;
        }

        for text in [&mut self.path, &mut self.link, &mut self.uname, &mut self.gname] {
            text.is_set = false;
            text.is_from_pax = false;
            text.alternative = None;
        }
        self.size = None;
        self.real_size = None;
        self.star_real_size = None;
        self.uid = None;
        self.gid = None;
        self.mtime = None;
        if self.is_sparse {
            self.sparse_map.clear();
            self.is_sparse = false;
        }
        self.has_solaris_holes = false;
        self.dumpdir = None;
        self.other_times = None;
        self.attributes.clear();

        self.pax_headers = 0;
        self.long_names = 0;
        self.long_links = 0;
    }

    /// Reads the payload of an extension header. Anomalies are reported with their offset in the payload.
    pub(super) fn read(&mut self, kind: ExtensionKind, payload: &[u8], report: &mut dyn FnMut(usize, AnomalyKind)) {
        match kind {
            ExtensionKind::Local => {
                self.pax_headers = self.pax_headers.saturating_add(1);
                if self.pax_headers > 1 {
                    report(0, AnomalyKind::RepeatedExtension("two pax headers"));
                } else if self.long_names > 0 || self.long_links > 0 {
                    report(0, AnomalyKind::RepeatedExtension(PAX_AND_GNU));
                }
                self.path.keep_as_alternative();
                self.link.keep_as_alternative();
                self.read_records(payload, false, report);
            }
            ExtensionKind::Global => self.read_records(payload, true, report),
            ExtensionKind::LongName | ExtensionKind::LongLink => {
                let (count, text, repeated) = match kind {
                    ExtensionKind::LongName => (&mut self.long_names, &mut self.path, "two GNU long names"),
                    _ => (&mut self.long_links, &mut self.link, "two GNU long links"),
                };
                *count = count.saturating_add(1);
                if *count > 1 {
                    report(0, AnomalyKind::RepeatedExtension(repeated));
                } else if self.pax_headers > 0 {
                    report(0, AnomalyKind::RepeatedExtension(PAX_AND_GNU));
                }
                // GNU tar ends the text with one NUL.
                text.set_from_gnu(cut_at_nul(payload.strip_suffix(&[0]).unwrap_or(payload), report));
            }
        }
    }

    fn read_records(&mut self, payload: &[u8], is_global: bool, report: &mut dyn FnMut(usize, AnomalyKind)) {
        let mut keywords: Vec<&[u8]> = Vec::new();
        let earlier_attributes = self.attributes.len();
        for (offset, record) in PaxRecords::new(payload) {
            let record = match record {
                Ok(record) => record,
                Err(error) => return report(offset, AnomalyKind::PaxRecord(error)),
            };
            // Sparse format 0.0 repeats these two keywords by design.
            let may_repeat = matches!(record.keyword, b"GNU.sparse.offset" | b"GNU.sparse.numbytes");
            if !may_repeat && keywords.len() <= MAX_COMPARED_KEYWORDS && keywords.contains(&record.keyword) {
                report(offset, AnomalyKind::PaxDuplicate(record.keyword.to_vec()));
            }
            keywords.push(record.keyword);
            self.set(record.keyword, record.value, is_global, &mut |kind| report(offset, kind));
        }
        if self.attributes.len() > earlier_attributes {
            self.decode_attributes(&keywords, earlier_attributes);
        }
    }

    /// Decodes the attributes from index `first` on, if the header with these `keywords` has them only in Base64.
    ///
    /// libarchive writes each value in Base64. Newer versions add the plain value under another keyword.
    fn decode_attributes(&mut self, keywords: &[&[u8]], first: usize) {
        if keywords.iter().any(|keyword| keyword.starts_with(PLAIN_ATTRIBUTE)) {
            return;
        }
        let attribute_keywords = keywords.iter().filter(|keyword| attribute_name(keyword).is_some());
        for (keyword, attribute) in attribute_keywords.zip(self.attributes.iter_mut().skip(first)) {
            let unpadded = attribute.value.split(|byte| *byte == b'=').next().unwrap_or_default();
            if keyword.starts_with(BASE64_ATTRIBUTE)
                && let Ok(decoded) = BASE64_STANDARD_NO_PAD.decode(unpadded)
            {
                attribute.value = decoded;
            }
        }
    }

    /// Applies one pax record.
    fn set(&mut self, keyword: &[u8], value: &[u8], is_global: bool, report: &mut dyn FnMut(AnomalyKind)) {
        // An attribute may be empty. GNU tar writes an empty default list for a directory that has only an access list.
        if value.is_empty() && attribute_name(keyword).is_none() {
            report(AnomalyKind::PaxEmptyValue(keyword.to_vec()));
        }
        if is_global {
            if keyword == b"GNU.volume.offset" {
                self.is_volume = true;
                return report(AnomalyKind::ContinuedMember(parse_decimal(value)));
            }
            if keyword == b"comment"
                && let Some(text) = value.strip_prefix(SALVAGED_COMMENT.as_bytes())
            {
                return report(AnomalyKind::Salvaged(clipped(text)));
            }
            if keyword == b"GNU.volume.label" {
                self.is_volume |= is_volume_label(value);
                self.label = Some(value.to_vec());
            }
            if let Some(name) = local_only_keyword(keyword) {
                return report(AnomalyKind::PaxGlobalValue(name, clipped(value)));
            }
        }

        let mut set_number = |name: &'static str, slot: &mut Option<u64>| {
            *slot = parse_decimal(value);
            if slot.is_none() && !value.is_empty() {
                report(AnomalyKind::PaxValue(name));
            }
        };
        match keyword {
            b"size" => set_number("size", &mut self.size),
            b"uid" => set_number("uid", &mut self.uid),
            b"gid" => set_number("gid", &mut self.gid),
            b"GNU.sparse.realsize" | b"GNU.sparse.size" => {
                self.is_sparse = true;
                set_number("the sparse size", &mut self.real_size);
            }
            b"SCHILY.realsize" => set_number("SCHILY.realsize", &mut self.star_real_size),
            b"GNU.dumpdir" if !is_global => self.dumpdir = Some(value.to_vec()),
            b"SUN.holesdata" => self.has_solaris_holes = !is_global,
            b"atime" | b"ctime" => {
                let times = self.other_times.get_or_insert_default();
                let time = if keyword == b"atime" { &mut times.atime } else { &mut times.ctime };
                *time = parse_time(value).map(|(seconds, nanoseconds)| Timestamp { seconds, nanoseconds });
            }
            b"mtime" => {
                self.mtime = parse_time(value);
                if self.mtime.is_none() && !value.is_empty() {
                    report(AnomalyKind::PaxValue("mtime"));
                }
            }
            b"GNU.sparse.name" => {
                self.is_sparse = true;
                self.path.set_from_pax(name_value("path", value, report));
            }
            b"path" => {
                let value = name_value("path", value, report);
                // For a sparse file, `path` is only a placeholder, and must not replace the real name.
                let has_sparse_name = self.is_sparse && self.path.value().is_some();
                if !has_sparse_name {
                    self.path.set_from_pax(value);
                }
            }
            b"linkpath" => self.link.set_from_pax(name_value("linkpath", value, report)),
            b"uname" => self.uname.set(value),
            b"gname" => self.gname.set(value),
            _ => {
                if let Some(keyword) = keyword.strip_prefix(b"GNU.sparse.") {
                    self.is_sparse = true;
                    self.sparse_map.read_record(keyword, value);
                } else if !is_global && let Some(name) = attribute_name(keyword) {
                    self.attributes.push(Attribute { name: name.to_vec(), value: value.to_vec() });
                }
            }
        }
    }
}

/// If `keyword` only makes sense for a single member, returns its name for a message. Readers disagree on whether such
/// keywords apply in a global header.
fn local_only_keyword(keyword: &[u8]) -> Option<&'static str> {
    match keyword {
        b"path" => Some("path"),
        b"linkpath" => Some("linkpath"),
        b"size" => Some("size"),
        b"GNU.sparse.name" => Some("GNU.sparse.name"),
        _ if keyword.starts_with(b"GNU.sparse.") => Some("a GNU.sparse record"),
        _ => None,
    }
}

/// Returns the name of the extended attribute or access control list that a pax keyword sets. The keywords of star,
/// libarchive and Red Hat are known. For example, `SCHILY.xattr.user.note` sets `user.note`.
fn attribute_name(keyword: &[u8]) -> Option<&[u8]> {
    for prefix in [PLAIN_ATTRIBUTE, BASE64_ATTRIBUTE] {
        if let Some(name) = keyword.strip_prefix(prefix) {
            return Some(name);
        }
    }
    is_attribute_keyword(keyword).then_some(keyword)
}

/// Whether a pax keyword is itself the name of an attribute. This applies to access control lists and to Red Hat's
/// SELinux label.
pub(super) fn is_attribute_keyword(keyword: &[u8]) -> bool {
    matches!(keyword, b"SCHILY.acl.access" | b"SCHILY.acl.default" | b"SCHILY.acl.ace" | b"RHT.security.selinux")
}

/// Returns a path or link target up to its first NUL, and reports it if it is not UTF-8 as pax requires.
fn name_value<'a>(keyword: &'static str, value: &'a [u8], report: &mut dyn FnMut(AnomalyKind)) -> &'a [u8] {
    let value = cut_at_nul(value, &mut |_, kind| report(kind));
    if std::str::from_utf8(value).is_err() {
        report(AnomalyKind::NotUtf8(keyword));
    }
    value
}

fn cut_at_nul<'a>(text: &'a [u8], report: &mut dyn FnMut(usize, AnomalyKind)) -> &'a [u8] {
    let cut = text.split(|byte| *byte == 0).next().unwrap_or_default();
    if cut.len() < text.len() {
        report(cut.len(), AnomalyKind::NulInName(clipped(text)));
    }
    cut
}
