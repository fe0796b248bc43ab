//! Extension headers: pax extended headers and GNU long names, whose values override those of the next member header.

use veritar_core::Attribute;

use super::anomaly::AnomalyKind;
use super::dumpdir::Dumpdir;
use super::pax::{PaxRecords, parse_decimal, parse_time};
use super::sparse::PaxSparseMap;

/// Which extension header it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ExtensionKind {
    /// `x`, or `X` of Solaris: pax extended header for the next member.
    Local,
    /// `g`: pax global extended header, for all members from here.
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
    /// From `x`, `L` and `K`.
    pub(super) local: Overrides,
    /// From `g`.
    pub(super) global: Overrides,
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
    /// The same from star, which also writes it for files that are not sparse.
    pub(super) star_real_size: Option<u64>,
    pub(super) is_sparse: bool,
    pub(super) has_solaris_holes: bool,
    /// Whether this is one volume of a multi-volume archive. Only in global headers.
    pub(super) is_volume: bool,
    pub(super) sparse_map: PaxSparseMap,
    /// How `tar --format=posix --listed-incremental` lists a directory.
    pub(super) dumpdir: Option<Dumpdir>,
    pub(super) attributes: Vec<Attribute>,
    pub(super) uid: Option<u64>,
    pub(super) gid: Option<u64>,
    /// Seconds and nanoseconds.
    pub(super) mtime: Option<(i64, u32)>,
    /// Headers of each kind before this member.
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

    /// Another value, from a second extension header, that some readers use instead.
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

    /// Keeps the current value, because the next header may replace it.
    fn keep_as_alternative(&mut self) {
        if self.alternative.is_none() {
            self.alternative = self.value().map(clipped);
        }
    }
}

/// Whether `tar --multi-volume --label` wrote this label: it appends the number of the volume.
pub(super) fn is_volume_label(label: &[u8]) -> bool {
    const WORD: &[u8] = b" Volume ";
    let digits = label.iter().rev().take_while(|byte| byte.is_ascii_digit()).count();
    let rest = label.get(..label.len().saturating_sub(digits)).unwrap_or_default();
    digits > 0 && rest.ends_with(WORD)
}

/// Begins the comment in the global header of a tar whose members were salvaged. All programs ignore comments.
pub(super) const SALVAGED_COMMENT: &str = "salvaged by veritar: ";

const PAX_AND_GNU: &str = "a pax header and a GNU long name or link";

impl Overrides {
    /// Prepares for the next member. Buffers are kept.
    pub(super) fn clear(&mut self) {
        if (self.pax_headers, self.long_names, self.long_links) == (0, 0, 0) {
            return;
        }
        for text in [&mut self.path, &mut self.link, &mut self.uname, &mut self.gname] {
            (text.is_set, text.is_from_pax, text.alternative) = (false, false, None);
        }
        (self.size, self.real_size, self.star_real_size, self.uid, self.gid, self.mtime) =
            (None, None, None, None, None, None);
        if self.is_sparse {
            self.sparse_map.clear();
            self.is_sparse = false;
        }
        (self.has_solaris_holes, self.dumpdir) = (false, None);
        self.attributes.clear();
        (self.pax_headers, self.long_names, self.long_links) = (0, 0, 0);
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
        for (offset, record) in PaxRecords::new(payload) {
            let record = match record {
                Ok(record) => record,
                Err(error) => return report(offset, AnomalyKind::PaxRecord(error)),
            };
            // Sparse format 0.0 repeats these two by design. Past 256 keywords, comparing each with each costs too
            // much.
            let may_repeat =
                matches!(record.keyword, b"GNU.sparse.offset" | b"GNU.sparse.numbytes") || keywords.len() > 256;
            if !may_repeat && keywords.contains(&record.keyword) {
                report(offset, AnomalyKind::PaxDuplicate(record.keyword.to_vec()));
            }
            keywords.push(record.keyword);
            self.set(record.keyword, record.value, is_global, &mut |kind| report(offset, kind));
        }
    }

    fn set(&mut self, keyword: &[u8], value: &[u8], is_global: bool, report: &mut dyn FnMut(AnomalyKind)) {
        if value.is_empty() {
            report(AnomalyKind::PaxEmptyValue(keyword.to_vec()));
        }
        // Readers disagree whether these may apply to all members.
        let local_only: Option<&'static str> = match keyword {
            b"path" => Some("path"),
            b"linkpath" => Some("linkpath"),
            b"size" => Some("size"),
            b"GNU.sparse.name" => Some("GNU.sparse.name"),
            _ if keyword.starts_with(b"GNU.sparse.") => Some("a GNU.sparse record"),
            _ => None,
        };
        if is_global && keyword == b"GNU.volume.offset" {
            self.is_volume = true;
            return report(AnomalyKind::ContinuedMember(parse_decimal(value)));
        }
        if is_global
            && keyword == b"comment"
            && let Some(text) = value.strip_prefix(SALVAGED_COMMENT.as_bytes())
        {
            return report(AnomalyKind::Salvaged(clipped(text)));
        }
        if is_global && keyword == b"GNU.volume.label" {
            self.is_volume |= is_volume_label(value);
        }
        if let (true, Some(name)) = (is_global, local_only) {
            return report(AnomalyKind::PaxGlobalValue(name, clipped(value)));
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
            b"GNU.dumpdir" if !is_global => self.dumpdir.get_or_insert_default().feed(value),
            b"SUN.holesdata" => self.has_solaris_holes = !is_global,
            b"mtime" => {
                self.mtime = parse_time(value);
                if self.mtime.is_none() && !value.is_empty() {
                    report(AnomalyKind::PaxValue("mtime"));
                }
            }
            b"path" | b"GNU.sparse.name" => {
                self.is_sparse |= keyword != b"path";
                let value = name_value("path", value, report);
                // For sparse files, `path` is a placeholder and `GNU.sparse.name` the real name.
                if keyword != b"path" || !self.is_sparse || self.path.value().is_none() {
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

/// The name of an extended attribute or access control list, from the keywords of star, libarchive and Red Hat.
fn attribute_name(keyword: &[u8]) -> Option<&[u8]> {
    let prefixes = [&b"SCHILY.xattr."[..], b"LIBARCHIVE.xattr."];
    let is_own_keyword = || is_attribute_keyword(keyword).then_some(keyword);
    prefixes.iter().find_map(|prefix| keyword.strip_prefix(*prefix)).or_else(is_own_keyword)
}

/// Whether a pax keyword stands for one attribute: access control lists, and the SELinux label of Red Hat.
pub(super) fn is_attribute_keyword(keyword: &[u8]) -> bool {
    matches!(keyword, b"SCHILY.acl.access" | b"SCHILY.acl.default" | b"SCHILY.acl.ace" | b"RHT.security.selinux")
}

/// A path or link target up to its first NUL. pax requires UTF-8.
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
