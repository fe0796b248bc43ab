//! Recognises the versions of dump programs that wrote no closing comment.

/// `-- Dump completed` appeared while mysqldump called itself 10.10, in MySQL 5.0. Since MySQL 4.1, a dump also ends by
/// restoring variables, which still shows whether it is complete.
const FIRST_MYSQLDUMP_WITH_MARKER: (u32, u32) = (10, 11);

/// `version` is the rest of the line `-- MySQL dump`. Later programs add their distribution to the number.
pub(super) fn is_old_mysqldump(version: &[u8]) -> bool {
    let numbers = str::from_utf8(version).ok().and_then(|version| version.split_once('.'));
    let numbers = numbers.and_then(|(major, minor)| major.parse().ok().zip(minor.parse().ok()));
    numbers.is_some_and(|numbers| numbers < FIRST_MYSQLDUMP_WITH_MARKER)
}

/// Whether pg_dump 7 wrote this comment, such as `TOC entry 3 (OID 17142)`. Since 8.0, a class precedes the OID.
pub(super) fn is_comment_of_old_pg_dump(text: &[u8]) -> bool {
    let entry = text.strip_prefix(b"Data for ").unwrap_or(text).strip_prefix(b"TOC entry ");
    entry.is_some_and(|entry| entry.split(|byte| *byte == b' ').nth(1) == Some(b"(OID"))
}
