//! Recognises a snapshot of Redis or Valkey, which is called an RDB file.

/// The length of the magic and the version.
pub const RDB_HEADER_BYTES: usize = 9;

/// The first record is a setting, the choice of a database or the end marker. Their codes are all at least this high,
/// which tells a snapshot from a text that begins with `REDIS0001`.
const LOWEST_FIRST_CODE: u8 = 0xF0;

/// With this setting, Redis 4 to 6 mark a snapshot that is only the start of an append-only file.
const APPEND_ONLY_SETTING: &[u8] = b"\xFA\x0Caof-preamble\xC0\x01";

/// The settings are written first, and take fewer bytes than this.
const MAX_SETTINGS_BYTES: usize = 512;

/// Returns the version of the format, or `None` if `head` does not begin with the header of an RDB file.
pub fn rdb_version(head: &[u8]) -> Option<u16> {
    let header = head.get(..RDB_HEADER_BYTES)?;
    let digits = header.strip_prefix(b"REDIS").or_else(|| header.strip_prefix(b"VALKEY"))?;
    std::str::from_utf8(digits).ok()?.parse().ok().filter(|version| *version > 0)
}

/// Whether `head` starts a file that consists of one snapshot.
pub(super) fn is_redis_snapshot(head: &[u8]) -> bool {
    if rdb_version(head).is_none() {
        return false;
    }
    let has_first_record = head.get(RDB_HEADER_BYTES).is_none_or(|code| *code >= LOWEST_FIRST_CODE);
    let settings = head.get(..MAX_SETTINGS_BYTES).unwrap_or(head);
    has_first_record && memchr::memmem::find(settings, APPEND_ONLY_SETTING).is_none()
}
