//! Decides which metadata of a member is restored, and sets it on a file.

use std::cell::OnceCell;
use std::os::fd::BorrowedFd;

use rustix::fs::{AtFlags, Gid, Mode, Stat, Timespec, Timestamps, UTIME_OMIT, Uid, XattrFlags};
use rustix::io::{Errno, Result};
use veritar_core::{Attribute, Entry, EntryKind, Timestamp};
use veritar_io::platform;

use super::acl;
use super::problems::{MemberName, Problems, UnpackWarning};
use crate::pack::OwnerIds;

const SETUID: u32 = 0o4000;
const SETGID: u32 = 0o2000;
const OWNER_BITS: u32 = 0o700;
const GROUP_BITS: u32 = 0o070;
const MODE_BITS: u32 = 0o7777;

/// overlayfs marks a deleted file with a character device of this number, which grants nothing.
const WHITEOUT: (u64, u64) = (0, 0);

/// FAT rounds times to this many seconds.
const TIME_STEP_SECONDS: u64 = 2;

const CAPABILITIES: &[u8] = b"security.capability";
const ACCESS_ACL: &[u8] = b"system.posix_acl_access";
const DEFAULT_ACL: &[u8] = b"system.posix_acl_default";
/// The keywords under which a tar stores the same lists as text.
const ACCESS_ACL_TEXT: &[u8] = b"SCHILY.acl.access";
const DEFAULT_ACL_TEXT: &[u8] = b"SCHILY.acl.default";

/// The memory that is charged for an attribute, in addition to its name and value.
const ATTRIBUTE_BYTES: usize = 80;

/// Says which metadata is restored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MetadataPolicy {
    /// Nothing is restored. Only the user can access the files.
    Private,
    /// Everything is restored, except devices, setuid and setgid bits of files, and capabilities.
    Unprivileged,
    /// Everything is restored.
    Privileged,
}

/// Says whether the name or the number in an archive determines an owner or group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OwnerSource {
    /// The number is restored.
    Number,
    /// The name is looked up on this machine. The number is restored if the name is unknown.
    Name,
}

/// Removes the access control lists that `directory` has inherited, so that it does not pass them on.
pub(super) fn remove_acls(directory: BorrowedFd<'_>) {
    for name in [DEFAULT_ACL, ACCESS_ACL] {
        // Usually there is no list.
        let _ = rustix::fs::fremovexattr(directory, name);
    }
}

/// The metadata to set on one file.
#[derive(Debug, Clone)]
pub(super) struct Metadata {
    pub(super) member: MemberName,
    /// It is `None` with [`MetadataPolicy::Private`].
    values: Option<Values>,
}

#[derive(Debug, Clone)]
struct Values {
    kind: EntryKind,
    mode: u32,
    uid: u64,
    gid: u64,
    /// Whether this process is root, which may change owners.
    sets_owner: bool,
    mtime: Timestamp,
    /// The extended attributes under the names that Linux uses.
    attributes: Vec<Attribute>,
    access_acl: Option<Vec<u8>>,
    default_acl: Option<Vec<u8>>,
}

/// Whether only [`MetadataPolicy::Privileged`] restores `entry` completely.
pub fn needs_privileges(entry: &Entry<'_>) -> bool {
    match entry.kind {
        EntryKind::Character => entry.device != Some(WHITEOUT),
        EntryKind::Block => true,
        EntryKind::Directory => false,
        _ => entry.mode & (SETUID | SETGID) != 0 || attribute_value(entry, CAPABILITIES).is_some(),
    }
}

/// Derives the [`Metadata`] of members.
pub(super) struct MetadataReader {
    policy: MetadataPolicy,
    owners: Option<OwnerSource>,
    user: Uid,
    /// The users and groups of this system. They are only read when they are needed.
    ids: OnceCell<OwnerIds>,
}

impl MetadataReader {
    pub(super) fn new(policy: MetadataPolicy, owners: Option<OwnerSource>) -> Self {
        Self { policy, owners, user: rustix::process::geteuid(), ids: OnceCell::new() }
    }

    /// Returns the mode for a directory that has no member of its own. The umask applies to it.
    pub(super) fn implied_directory_mode(&self) -> Mode {
        if self.policy == MetadataPolicy::Private { Mode::RWXU } else { Mode::RWXU | Mode::RWXG | Mode::RWXO }
    }

    /// Says why no file is created for `entry`, if that is so.
    pub(super) fn reason_to_skip(&self, entry: &Entry<'_>) -> Option<UnpackWarning> {
        match entry.kind {
            EntryKind::Other => Some(UnpackWarning::UnknownType),
            EntryKind::Character if entry.device == Some(WHITEOUT) && self.policy != MetadataPolicy::Private => None,
            EntryKind::Character | EntryKind::Block if self.policy != MetadataPolicy::Privileged => {
                Some(UnpackWarning::DeviceSkipped)
            }
            _ => None,
        }
    }

    pub(super) fn read(&self, entry: &Entry<'_>, member: &MemberName, problems: &Problems) -> Metadata {
        let warn = |warning| problems.warn(warning, member);
        let values = (self.policy != MetadataPolicy::Private).then(|| self.values(entry, &warn));
        Metadata { member: member.clone(), values }
    }

    fn values(&self, entry: &Entry<'_>, warn: &dyn Fn(UnpackWarning)) -> Values {
        let (uid, gid) = self.owner(entry, warn);
        let mut values = Values {
            kind: entry.kind,
            mode: entry.mode & MODE_BITS,
            uid,
            gid,
            sets_owner: self.user.is_root(),
            mtime: entry.mtime,
            attributes: Vec::new(),
            access_acl: self.acl(entry, ACCESS_ACL, ACCESS_ACL_TEXT, warn),
            default_acl: self.acl(entry, DEFAULT_ACL, DEFAULT_ACL_TEXT, warn),
        };
        // With a list, the group bits of the mode are its mask, which may allow more than the owning group has. Setting
        // the list restores these bits. If that fails, the group must not gain access.
        if let Some(permissions) = owning_group_permissions(entry) {
            values.mode &= !GROUP_BITS | (permissions << 3);
        }
        if values.set_id_bits() != 0 && self.policy != MetadataPolicy::Privileged {
            values.mode &= !values.set_id_bits();
            warn(UnpackWarning::SetIdSkipped);
        }

        for attribute in entry.attributes {
            values.add_attribute(attribute, warn);
        }
        let has_capabilities = values.attributes.iter().any(|attribute| attribute.name == CAPABILITIES);
        if has_capabilities && self.policy != MetadataPolicy::Privileged {
            values.attributes.retain(|attribute| attribute.name != CAPABILITIES);
            warn(UnpackWarning::CapabilitiesSkipped);
        }
        values
    }

    fn owner(&self, entry: &Entry<'_>, warn: &dyn Fn(UnpackWarning)) -> (u64, u64) {
        let ids = self.ids.get_or_init(OwnerIds::read);
        let (user, group) = (ids.user(entry.uname), ids.group(entry.gname));
        let by_name = (user.map_or(entry.uid, u64::from), group.map_or(entry.gid, u64::from));
        let by_number = (entry.uid, entry.gid);
        let is_unknown = (user.is_none() && !entry.uname.is_empty()) || (group.is_none() && !entry.gname.is_empty());
        match self.owners {
            Some(OwnerSource::Name) if is_unknown => warn(UnpackWarning::OwnerUnknown),
            None if by_name != by_number && self.user.is_root() => warn(UnpackWarning::OwnerRenumbered),
            _ => {}
        }
        if self.owners == Some(OwnerSource::Name) { by_name } else { by_number }
    }

    /// Returns an access control list in its binary form.
    ///
    /// `tar --xattrs` stores a list both as text and in binary. The binary form is preferred, because the text may name
    /// users that do not exist on this machine. The text counts only if owners are restored by name.
    fn acl(&self, entry: &Entry<'_>, name: &[u8], text_name: &[u8], warn: &dyn Fn(UnpackWarning)) -> Option<Vec<u8>> {
        let prefers_text = self.owners == Some(OwnerSource::Name) && attribute_value(entry, text_name).is_some();
        if let Some(binary) = attribute_value(entry, name)
            && !prefers_text
        {
            return Some(binary.to_vec());
        }
        let text = attribute_value(entry, text_name)?;
        let binary = acl::to_binary(text, entry.mode, self.ids.get_or_init(OwnerIds::read));
        if binary.is_none() {
            warn(UnpackWarning::AclUnusable);
        }
        binary
    }
}

/// Returns the last value of the attribute `name`, unless that is empty.
fn attribute_value<'e>(entry: &'e Entry<'_>, name: &[u8]) -> Option<&'e [u8]> {
    let attribute = entry.attributes.iter().rfind(|attribute| attribute.name == name)?;
    Some(attribute.value.as_slice()).filter(|value| !value.is_empty())
}

/// Returns the permissions of the owning group, if `entry` has an access control list.
fn owning_group_permissions(entry: &Entry<'_>) -> Option<u32> {
    let in_binary = attribute_value(entry, ACCESS_ACL).map(acl::owning_group_permissions_in_binary);
    in_binary.or_else(|| attribute_value(entry, ACCESS_ACL_TEXT).map(acl::owning_group_permissions))
}

impl Values {
    /// Returns the bits of the mode that grant privileges. On a directory, they only affect the group of new files.
    fn set_id_bits(&self) -> u32 {
        if self.kind == EntryKind::Directory { 0 } else { self.mode & (SETUID | SETGID) }
    }

    /// Adds an attribute of a member, unless it is an access control list.
    fn add_attribute(&mut self, Attribute { name, value }: &Attribute, warn: &dyn Fn(UnpackWarning)) {
        match &**name {
            ACCESS_ACL | ACCESS_ACL_TEXT | DEFAULT_ACL | DEFAULT_ACL_TEXT => {}
            b"SCHILY.acl.ace" => warn(UnpackWarning::AclUnusable),
            b"RHT.security.selinux" => self.set_attribute(b"security.selinux".to_vec(), [value, &b"\0"[..]].concat()),
            // A pax keyword cannot contain `=`, so programs write it as `%3D`.
            _ => self.set_attribute(percent_encoding::percent_decode(name).collect(), value.clone()),
        }
    }

    /// Stores an attribute. bsdtar writes each twice, first in Base64 and then unencoded, so the last value is kept.
    fn set_attribute(&mut self, name: Vec<u8>, value: Vec<u8>) {
        self.attributes.pop_if(|last| last.name == name);
        self.attributes.push(Attribute { name, value });
    }
}

/// A file whose metadata can be set.
#[derive(Clone, Copy)]
pub(super) enum FileHandle<'a> {
    Open(BorrowedFd<'a>),
    /// A file that cannot or must not be opened, such as a symbolic link or a device, with its directory.
    Named(BorrowedFd<'a>, &'a [u8]),
}

impl Metadata {
    pub(super) fn private(member: MemberName) -> Self {
        Self { member, values: None }
    }

    pub(super) fn held_bytes(&self) -> usize {
        let Some(values) = &self.values else { return self.member.path.len() };
        let attributes = values.attributes.iter().map(|item| ATTRIBUTE_BYTES + item.name.len() + item.value.len());
        let lists = [&values.access_acl, &values.default_acl].into_iter().flatten().map(Vec::len);
        attributes.chain(lists).sum::<usize>() + self.member.path.len()
    }

    /// Returns the mode with which a file is created. Usually this is its final mode, which saves a system call.
    pub(super) fn initial_mode(&self) -> Mode {
        match &self.values {
            // Setting an attribute needs write permission.
            Some(values) if values.attributes.is_empty() => platform::permissions(values.mode & 0o777),
            _ => Mode::RUSR | Mode::WUSR,
        }
    }

    /// Returns a copy that lets the owner of a directory change its content.
    pub(super) fn writable(&self) -> Self {
        let mut writable = self.clone();
        if let Some(values) = writable.values.as_mut().filter(|values| values.mode & OWNER_BITS != OWNER_BITS) {
            values.mode |= OWNER_BITS;
            values.access_acl = None;
        }
        writable
    }

    /// Sets the metadata on `file`. What the file system or the user's rights do not allow becomes a warning.
    ///
    /// The order matters. Changing the owner clears setuid bits and capabilities, and changing the mode changes the
    /// access control list.
    pub(super) fn apply(&self, file: FileHandle<'_>, problems: &Problems) -> Result<()> {
        let Some(values) = &self.values else { return Ok(()) };
        let tolerate = |result: Result<()>, warning: fn(i32) -> UnpackWarning| match result {
            Ok(()) => Ok(true),
            Err(error @ (Errno::IO | Errno::DQUOT | Errno::ROFS)) => Err(error),
            Err(Errno::NOSPC) if file.is_disk_full() => Err(Errno::NOSPC),
            Err(error) => {
                problems.warn(warning(error.raw_os_error()), &self.member);
                Ok(false)
            }
        };

        let mut status = file.status()?;
        let has_owner =
            |status: &Stat| (u64::from(status.st_uid), u64::from(status.st_gid)) == (values.uid, values.gid);
        if !has_owner(&status) {
            // Other users than root can still choose among their own groups.
            let changed = file.set_owner(values.uid, values.gid);
            let failure: fn(i32) -> UnpackWarning = match values.sets_owner {
                true => UnpackWarning::OwnerFailed,
                false => |_| UnpackWarning::OwnerNeedsRoot,
            };
            status = file.status()?;
            if tolerate(changed, failure)? && !has_owner(&status) {
                problems.warn(UnpackWarning::OwnerIgnored, &self.member);
            }
        }

        // After one attribute has failed, the others are still tried.
        let results = values.attributes.iter().map(|attribute| file.set_attribute(&attribute.name, &attribute.value));
        let errors: Vec<Errno> = results.filter_map(Result::err).collect();
        tolerate(errors.first().map_or(Ok(()), |error| Err(*error)), UnpackWarning::AttributeFailed)?;

        if values.kind != EntryKind::Symlink {
            let mode = self.allowed_mode(values, &status, problems);
            let is_changed = Mode::from_raw_mode(status.st_mode) != platform::permissions(mode)
                && tolerate(file.set_mode(mode), UnpackWarning::ModeFailed)?;
            if is_changed && Mode::from_raw_mode(file.status()?.st_mode) != platform::permissions(mode) {
                problems.warn(UnpackWarning::ModeIgnored, &self.member);
            }
            for (name, list) in [(ACCESS_ACL, &values.access_acl), (DEFAULT_ACL, &values.default_acl)] {
                if let Some(list) = list {
                    tolerate(file.set_attribute(name, list), UnpackWarning::AclFailed)?;
                }
            }
        }
        let is_changed = tolerate(file.set_time(values.mtime), UnpackWarning::TimeFailed)?;
        if is_changed && values.mtime.seconds.abs_diff(file.status()?.st_mtime) > TIME_STEP_SECONDS {
            problems.warn(UnpackWarning::TimeIgnored, &self.member);
        }
        Ok(())
    }

    /// Returns the mode without setuid or setgid bits that would grant the rights of the wrong user or group.
    fn allowed_mode(&self, values: &Values, status: &Stat, problems: &Problems) -> u32 {
        let mut wrong_bits = 0;
        if u64::from(status.st_uid) != values.uid {
            wrong_bits |= SETUID;
        }
        if u64::from(status.st_gid) != values.gid {
            wrong_bits |= SETGID;
        }
        let removed_bits = values.set_id_bits() & wrong_bits;
        if removed_bits != 0 {
            problems.warn(UnpackWarning::SetIdWithoutOwner, &self.member);
        }
        values.mode & !removed_bits
    }
}

impl FileHandle<'_> {
    fn status(self) -> Result<Stat> {
        match self {
            Self::Open(file) => rustix::fs::fstat(file),
            Self::Named(parent, name) => rustix::fs::statat(parent, name, AtFlags::SYMLINK_NOFOLLOW),
        }
    }

    /// Tells a full disk from an attribute that is too large, for which ext4 reports the same error.
    fn is_disk_full(self) -> bool {
        const MIN_FREE_BYTES: u64 = 1 << 20;
        let (Self::Open(file) | Self::Named(file, _)) = self;
        !rustix::fs::fstatvfs(file).is_ok_and(|space| space.f_bavail.saturating_mul(space.f_frsize) >= MIN_FREE_BYTES)
    }

    fn set_owner(self, uid: u64, gid: u64) -> Result<()> {
        // The largest value means "unchanged" to the system.
        let valid = |id: u64| u32::try_from(id).ok().filter(|id| *id != u32::MAX).ok_or(Errno::OVERFLOW);
        let (uid, gid) = (Some(Uid::from_raw(valid(uid)?)), Some(Gid::from_raw(valid(gid)?)));
        match self {
            Self::Open(file) => rustix::fs::fchown(file, uid, gid),
            Self::Named(parent, name) => rustix::fs::chownat(parent, name, uid, gid, AtFlags::SYMLINK_NOFOLLOW),
        }
    }

    /// Sets the mode. This must not be called for a symbolic link, which it would follow.
    fn set_mode(self, mode: u32) -> Result<()> {
        let mode = platform::permissions(mode);
        match self {
            Self::Open(file) => rustix::fs::fchmod(file, mode),
            Self::Named(parent, name) => rustix::fs::chmodat(parent, name, mode, AtFlags::empty()),
        }
    }

    fn set_attribute(self, attribute: &[u8], value: &[u8]) -> Result<()> {
        match self {
            Self::Open(file) => rustix::fs::fsetxattr(file, attribute, value, XattrFlags::empty()),
            Self::Named(parent, name) => {
                let path = [&platform::path_of(parent)?, name].join(&b'/');
                rustix::fs::lsetxattr(&*path, attribute, value, XattrFlags::empty())
            }
        }
    }

    fn set_time(self, mtime: Timestamp) -> Result<()> {
        let times = Timestamps {
            last_access: Timespec { tv_sec: 0, tv_nsec: UTIME_OMIT },
            last_modification: Timespec { tv_sec: mtime.seconds, tv_nsec: mtime.nanoseconds.into() },
        };
        match self {
            Self::Open(file) => rustix::fs::futimens(file, &times),
            Self::Named(parent, name) => rustix::fs::utimensat(parent, name, &times, AtFlags::SYMLINK_NOFOLLOW),
        }
    }
}
