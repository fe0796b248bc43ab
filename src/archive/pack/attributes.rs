//! Reads the extended attributes and access control lists of an open file.
//!
//! The kernel stores access control lists as binary attributes. They are converted to the text form that GNU tar, star
//! and bsdtar read, with numeric users and groups.

use std::ffi::{CStr, CString};
use std::fs::File;

use rustix::fs::{fgetxattr, flistxattr, getxattr, listxattr};
use rustix::io::Errno;
use veritar_core::Attribute;
use veritar_io::platform;

use super::error::SkipReason;

/// Linux's limit for a list of names, and for a value.
const MAX_XATTR_BYTES: usize = 64 << 10;

const NOT_REPRESENTABLE: &str = "a pax header cannot store an empty value, or a name with `=`";
const INVALID_ACL: &str = "not a valid access control list";

/// Reads attributes into buffers that are reused.
#[derive(Debug, Default)]
pub(super) struct AttributeReader {
    names: Vec<u8>,
    value: Vec<u8>,
}

impl AttributeReader {
    /// Returns the attributes of `file`, sorted by name, and calls `skip` for those that cannot be stored.
    ///
    /// `is_readable` is false for a file that was opened with `O_PATH`. Such a descriptor allows no attribute calls, so
    /// the file is accessed by a path.
    pub(super) fn read(&mut self, file: &File, is_readable: bool, skip: &mut dyn FnMut(SkipReason)) -> Vec<Attribute> {
        self.names.resize(MAX_XATTR_BYTES, 0);
        let fd_path = CString::new(platform::path_of(file).unwrap_or_default()).unwrap_or_default();
        let listed = match is_readable {
            true => flistxattr(file, &mut *self.names),
            false => listxattr(&fd_path, &mut *self.names),
        };
        let names = match listed {
            Ok(0) | Err(Errno::OPNOTSUPP) => return Vec::new(),
            Ok(bytes) => self.names.get(..bytes).unwrap_or_default(),
            Err(error) => {
                skip(SkipReason::Attributes(error.to_string()));
                return Vec::new();
            }
        };

        self.value.resize(MAX_XATTR_BYTES, 0);
        let mut attributes = Vec::new();
        for name in names.split_inclusive(|byte| *byte == 0).filter_map(|name| CStr::from_bytes_with_nul(name).ok()) {
            let read = match is_readable {
                true => fgetxattr(file, name, &mut *self.value),
                false => getxattr(&fd_path, name, &mut *self.value),
            };
            let value = match read {
                Ok(bytes) => self.value.get(..bytes).unwrap_or_default(),
                // The attribute has been removed since it was listed.
                Err(platform::NO_ATTRIBUTE) => continue,
                Err(error) => {
                    skip(SkipReason::Attribute(name.to_bytes().to_vec(), error.to_string()));
                    continue;
                }
            };
            match tar_attribute(name.to_bytes(), value) {
                Ok(attribute) => attributes.push(attribute),
                Err(error) => skip(SkipReason::Attribute(name.to_bytes().to_vec(), error.to_owned())),
            }
        }

        attributes.sort_unstable_by(|left, right| left.name.cmp(&right.name));
        attributes
    }
}

/// Converts an attribute from the kernel's form to the form in a pax header.
fn tar_attribute(name: &[u8], value: &[u8]) -> Result<Attribute, &'static str> {
    let acl = |key: &str| {
        let text = acl_text(value).ok_or(INVALID_ACL)?;
        Ok(Attribute { name: key.as_bytes().to_vec(), value: text.into_bytes() })
    };
    match name {
        b"system.posix_acl_access" => acl("SCHILY.acl.access"),
        b"system.posix_acl_default" => acl("SCHILY.acl.default"),
        _ if value.is_empty() || name.contains(&b'=') => Err(NOT_REPRESENTABLE),
        _ => Ok(Attribute { name: name.to_vec(), value: value.to_vec() }),
    }
}

/// Converts an access control list to text.
///
/// The binary format (`linux/posix_acl_xattr.h`) consists of the version number 2, followed by entries of eight bytes.
/// Each entry has a tag, the permissions and an ID. All numbers are little-endian.
fn acl_text(value: &[u8]) -> Option<String> {
    let (version, entries) = value.split_first_chunk()?;
    let (entries, rest) = entries.as_chunks::<8>();
    if u32::from_le_bytes(*version) != 2 || entries.is_empty() || !rest.is_empty() {
        return None;
    }
    let mut lines = Vec::new();
    for [tag, tag_high, permissions, permissions_high, id @ ..] in entries {
        let id = u32::from_le_bytes(*id);
        let subject = match u16::from_le_bytes([*tag, *tag_high]) {
            0x01 => "user:".to_owned(),
            0x02 => format!("user:{id}"),
            0x04 => "group:".to_owned(),
            0x08 => format!("group:{id}"),
            0x10 => "mask:".to_owned(),
            0x20 => "other:".to_owned(),
            _ => return None,
        };
        let permissions = u16::from_le_bytes([*permissions, *permissions_high]);
        let letter = |bit: u16, letter: char| if permissions & bit == 0 { '-' } else { letter };
        lines.push(format!("{subject}:{}{}{}", letter(4, 'r'), letter(2, 'w'), letter(1, 'x')));
    }
    Some(lines.join(","))
}

#[cfg(test)]
mod tests {
    use super::acl_text;

    #[test]
    fn access_control_lists_become_text() {
        let mut value = 2_u32.to_le_bytes().to_vec();
        for (tag, permissions, id) in
            [(1_u16, 7_u16, u32::MAX), (2, 6, 1000), (4, 5, u32::MAX), (8, 4, 50), (16, 7, u32::MAX), (32, 0, u32::MAX)]
        {
            value.extend(tag.to_le_bytes());
            value.extend(permissions.to_le_bytes());
            value.extend(id.to_le_bytes());
        }
        let text = "user::rwx,user:1000:rw-,group::r-x,group:50:r--,mask::rwx,other::---";
        assert_eq!(acl_text(&value).as_deref(), Some(text));
        for bad in [&value[..value.len() - 1], &value[..4], &value[..3], &[1, 0, 0, 0, 1, 0, 7, 0, 255, 255, 255, 255]]
        {
            assert_eq!(acl_text(bad), None, "{bad:?}");
        }
    }
}
