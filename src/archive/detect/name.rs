//! Infers the expected content of a file from its name. This expectation is called the name's *promise*.
//!
//! Intact content identifies itself. The name matters when a command has failed and left something else behind, such as
//! an empty file or an error message.

use veritar_core::{SuffixReader, SuffixRole, base_name, has_month_date, split_known_suffix};

/// The content that a name leads a user to expect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ExpectedContent {
    /// An archive, with or without layers: `site.tar`, `site.tgz`, `site.tar.gz.gpg`.
    Archive,
    /// A compressed or encrypted dump or database: `shop.dump.gz`, `shop-2026-12-01.sql.gz`.
    WrappedDump,
    /// A compressed or encrypted file that may be a dump, or an example in a manual: `shop.sql.gz`, `app.db.gz`.
    WrappedPossibleDump,
    /// Anything else that is compressed or encrypted: `orders.csv.gz`, `photos.zip`.
    Wrapped,
    /// A dump or a copy of a database: `shop.dump`, `backup.sql`, `app.sqlite`.
    Dump,
    /// SQL, which may be a dump or source code: `uninstall.sql`.
    Sql,
    /// A file with the suffix `.db` or `.rdb`, which many programs use for their own formats.
    Database,
    /// Possibly a backup: `settings.bak`, `nightly-backup`, or the content of `nightly.gz`.
    Hint,
    /// The content of layers whose name says what they hold, such as that of `people.ldif.gz`.
    Data,
    /// A document or package. It is not a backup, even if it has the format of an archive.
    Document,
    /// The name says nothing.
    Nothing,
}

impl ExpectedContent {
    /// Whether a file with such a name is almost certainly meant as a backup.
    pub fn is_backup(self) -> bool {
        matches!(self, Self::Archive | Self::WrappedDump | Self::WrappedPossibleDump | Self::Dump)
    }
}

const DOCUMENT_SUFFIXES: &[&str] = &[
    "docx", "xlsx", "pptx", "odt", "ods", "odp", "epub", "jar", "war", "ear", "apk", "whl", "nupkg", "deb", "rpm",
    "yml", "yaml", "sh", "md", "txt",
];

/// The suffixes of the lists and reports that backup programs write. These may be empty, or begin with an error.
const REPORT_SUFFIXES: &[&str] =
    &["err", "error", "errors", "files", "list", "lst", "new", "obsolete", "out", "skipped", "stderr", "stdout"];

/// The words that name a log of the system.
const LOG_WORDS: &[&str] = &["btmp", "dmesg", "log", "logs", "maillog", "mainlog", "messages", "syslog", "wtmp"];

/// These words only name a log that has been rotated, as in `mail.err.2.gz` or `secure-20270131.gz`.
const ROTATED_LOG_WORDS: &[&str] = &["cron", "debug", "err", "info", "out", "secure", "spooler", "warn"];

/// The last component of a path, together with the content that it promises.
#[derive(Debug, Clone, Copy)]
pub struct FileName<'a> {
    name: &'a [u8],
    promise: ExpectedContent,
}

impl<'a> FileName<'a> {
    /// Examines the last part of `path`, which is empty for a stream without a name.
    pub fn new(path: &'a [u8]) -> Self {
        let name = base_name(path);
        let unrotated = without_rotation(name);
        let stem = without_wrapping_suffixes(unrotated);
        // A name is "wrapped" if it has a suffix of compression or encryption, such as `.gz`.
        let is_wrapped = stem.len() < unrotated.len();
        let promise = match promise_of_plain_name(stem) {
            ExpectedContent::Nothing if let Some(promise) = promise_in_rare_layer(stem) => promise,
            promise if !is_wrapped => promise,
            ExpectedContent::Archive => ExpectedContent::Archive,
            ExpectedContent::Dump => ExpectedContent::WrappedDump,
            ExpectedContent::Sql | ExpectedContent::Database => ExpectedContent::WrappedPossibleDump,
            // The suffix `.enc` does not prove encryption, because tables of character encodings also use it.
            _ if name.ends_with(b".enc") => ExpectedContent::Hint,
            _ => ExpectedContent::Wrapped,
        };
        Self { name, promise }
    }

    /// Returns the same name, but with a promise that describes the content after decompression and decryption.
    #[must_use]
    pub fn inside_layers(self) -> Self {
        let is_encoded = self.promise == ExpectedContent::Hint && self.name.ends_with(b".enc");
        if self.promise != ExpectedContent::Wrapped && !is_encoded {
            return self;
        }
        let stem = without_layer_suffixes(self.name);
        let promise = match promise_of_plain_name(stem) {
            // The file has content, so `site.tar.asc` is no signature.
            _ if promise_in_rare_layer(stem).is_some() => ExpectedContent::Archive,
            ExpectedContent::Nothing if self.is_log() || self.has_inner_suffix(REPORT_SUFFIXES) => {
                ExpectedContent::Nothing
            }
            // `nightly.gz` may hold anything, but `orders.csv.gz` and `changelog.gz` say what they hold.
            ExpectedContent::Nothing if split_suffix(stem).is_none() && !contains(stem, "log") => ExpectedContent::Hint,
            ExpectedContent::Nothing => ExpectedContent::Data,
            promise => promise,
        };
        Self { promise, ..self }
    }

    /// Returns the name of the decoded content: `shop.sql` for `shop.sql.gz.gpg`.
    pub fn without_layers(self) -> &'a [u8] {
        if self.has_layer_suffix() { without_layer_suffixes(self.name) } else { self.name }
    }

    /// The content that the name leads a user to expect.
    pub fn promise(self) -> ExpectedContent {
        self.promise
    }

    /// Whether the name ends like that of a compressed or encrypted file.
    pub fn has_layer_suffix(self) -> bool {
        let role = split_suffix(without_rotation(self.name)).and_then(|(_, suffix)| role_of(suffix));
        role.is_some_and(|role| role.is_layer() || role.is_archive())
    }

    /// Whether the name ends in `.enc` and is not that of a backup. Applications give it to ciphertext of any format.
    pub(super) fn may_be_raw_ciphertext(self) -> bool {
        let suffix = split_suffix(without_rotation(self.name)).map(|(_, suffix)| suffix);
        suffix.is_some_and(|suffix| is_one_of(suffix, &["enc"])) && !self.promise.is_backup()
    }

    /// Whether the last word before any numbers and layers names a log, as in `syslog.2.gz` or `access_log-1221.xz`.
    pub fn is_log(self) -> bool {
        let mut words = without_layer_suffixes(self.name).rsplit(|byte| !byte.is_ascii_alphabetic());
        let Some(word) = words.find(|word| !word.is_empty()) else { return false };
        let is_rotated =
            without_layer_suffixes(self.name).last().is_some_and(u8::is_ascii_digit) && !mentions_backup(self.name);
        is_one_of(word, LOG_WORDS)
            || (is_rotated && (is_one_of(word, ROTATED_LOG_WORDS) || self.name.starts_with(b"log.")))
    }

    /// Whether the name is that of a zip archive, with or without layers: `site.zip`, `site.zip.gpg`.
    pub fn is_zip(self) -> bool {
        let suffixes = self.name.get(without_layer_suffixes(self.name).len()..).unwrap_or_default();
        suffixes.split(|byte| *byte == b'.').any(|suffix| is_one_of(suffix, &["zip"]))
    }

    pub(super) fn is(self, name: &[u8]) -> bool {
        self.name == name
    }

    /// Whether the last suffix before those of layers is one of `known`.
    pub fn has_inner_suffix(self, known: &[&str]) -> bool {
        split_suffix(without_layer_suffixes(self.name)).is_some_and(|(_, suffix)| is_one_of(suffix, known))
    }

    /// Whether the name has the suffix of a dump and says that it is one, like `backup.sql` or `shop.dump`.
    pub fn is_clearly_dump(self) -> bool {
        let Some((stem, suffix)) = split_suffix(self.name) else { return false };
        let has_suffix = matches!(role_of(suffix), Some(SuffixRole::Dump | SuffixRole::Sql | SuffixRole::Rdb));
        has_suffix && self.promise == ExpectedContent::Dump && mentions_backup(self.name) && !is_migration(stem)
    }

    /// Whether the name is like `export.json` or `db-2026-12-01.xml`.
    pub(super) fn suggests_export(self) -> bool {
        let is_database = self.name.starts_with(b"db.") || self.name.starts_with(b"database.");
        is_database || mentions_backup(self.name) || contains(self.name, "export") || is_dated(self.name)
    }

    /// Whether any suffix is `zip`, as in `site.zip.old` or `site.zip.aa`.
    pub(super) fn has_zip_suffix(self) -> bool {
        self.name.split(|byte| *byte == b'.').skip(1).any(|suffix| is_one_of(suffix, &["zip"]))
    }

    /// Whether this is the name of a volume or signature file of duplicity. These are tar archives with conventions of
    /// their own.
    pub fn is_duplicity_archive(self) -> bool {
        let suffix = split_suffix(without_layer_suffixes(self.name)).map(|(_, suffix)| suffix);
        suffix.is_some_and(|suffix| is_one_of(suffix, &["difftar", "sigtar"])) && contains(self.name, "duplicity-")
    }

    /// Whether the name has a suffix and says nothing about backups, like `icons.dat`.
    pub(super) fn is_unrelated(self) -> bool {
        matches!(self.promise, ExpectedContent::Nothing | ExpectedContent::Data)
            && split_suffix(self.name).is_some()
            && !mentions_backup(self.name)
    }

    /// Whether `text` is a path that ends with this name. `curl` uploads the path instead of the file if the user
    /// forgets the `@` before it.
    pub(super) fn is_named_by(self, text: &[u8]) -> bool {
        !self.name.is_empty() && base_name(text.trim_ascii()) == self.name
    }
}

fn promise_of_plain_name(name: &[u8]) -> ExpectedContent {
    // zip stores its standard input under this name.
    if name == b"-" {
        return ExpectedContent::Hint;
    }
    if name.eq_ignore_ascii_case(b"snapshot.db") || is_named_like_etcd_snapshot(name) {
        return ExpectedContent::Dump;
    }
    let Some((stem, suffix)) = split_suffix(without_rotation(name)) else {
        return if mentions_backup(name) { ExpectedContent::Hint } else { ExpectedContent::Nothing };
    };
    match role_of(suffix) {
        Some(SuffixRole::Tar(_) | SuffixRole::Cpio) => ExpectedContent::Archive,
        Some(SuffixRole::Dump | SuffixRole::Sqlite) => ExpectedContent::Dump,
        Some(SuffixRole::Sql | SuffixRole::Rdb) if mentions_backup(stem) || is_dated(stem) => ExpectedContent::Dump,
        Some(SuffixRole::Sql) => ExpectedContent::Sql,
        Some(SuffixRole::Database | SuffixRole::Rdb) => ExpectedContent::Database,
        Some(SuffixRole::Backup | SuffixRole::BackupOrSpareCopy) => ExpectedContent::Hint,
        None if is_one_of(suffix, DOCUMENT_SUFFIXES) => ExpectedContent::Document,
        _ => ExpectedContent::Nothing,
    }
}

/// The script, the unit and the log of the job that takes a snapshot begin like the snapshot, but have another suffix.
fn is_named_like_etcd_snapshot(name: &[u8]) -> bool {
    let is_other_kind = |suffix: &[u8]| {
        suffix.iter().all(u8::is_ascii_alphabetic) && role_of(suffix).is_none() && !suffix.starts_with(b"snap")
    };
    name.starts_with(b"etcd-snapshot") && !split_suffix(name).is_some_and(|(_, suffix)| is_other_kind(suffix))
}

/// Returns the promise of a backup whose name ends in a suffix such as `.zstd`. Stored names keep such a suffix, so
/// [`role_of`] does not know it.
fn promise_in_rare_layer(name: &[u8]) -> Option<ExpectedContent> {
    let (mut stem, outermost) = split_known_suffix(name).filter(|(_, role)| role.is_layer())?;
    while let Some((rest, role)) = split_known_suffix(stem)
        && role.is_layer()
    {
        stem = rest;
    }

    // `NAME.asc` is often the signature of `NAME`. It gets a weaker promise, which ordinary text does not break.
    let may_be_signature = outermost.is_encryption();
    match promise_of_plain_name(stem) {
        ExpectedContent::Archive if may_be_signature => Some(ExpectedContent::Wrapped),
        ExpectedContent::Archive => Some(ExpectedContent::Archive),
        ExpectedContent::Dump if !may_be_signature => Some(ExpectedContent::WrappedDump),
        ExpectedContent::Dump | ExpectedContent::Sql | ExpectedContent::Database => {
            Some(ExpectedContent::WrappedPossibleDump)
        }
        _ => None,
    }
}

fn role_of(suffix: &[u8]) -> Option<SuffixRole> {
    SuffixReader::Classifier.role(suffix)
}

fn without_layer_suffixes(name: &[u8]) -> &[u8] {
    without_wrapping_suffixes(without_rotation(name))
}

/// Removes the suffixes of layers. Those of zip and similar formats are removed too, because names such as
/// `shop.sql.zip` use them like a compression.
fn without_wrapping_suffixes(name: &[u8]) -> &[u8] {
    let is_wrapping = |role: SuffixRole| role.is_layer() || matches!(role, SuffixRole::Zip | SuffixRole::OtherArchive);
    let mut stem = name;
    while let Some((rest, suffix)) = split_suffix(stem)
        && role_of(suffix).is_some_and(is_wrapping)
    {
        stem = rest;
    }
    stem
}

/// Removes the number from the name of a rotated file such as `site.tar.1`. The name `ls.1` has no other suffix, and
/// stays as it is.
fn without_rotation(name: &[u8]) -> &[u8] {
    match split_suffix(name) {
        Some((rest, suffix)) if suffix.iter().all(u8::is_ascii_digit) && rest.contains(&b'.') => rest,
        _ => name,
    }
}

fn split_suffix(name: &[u8]) -> Option<(&[u8], &[u8])> {
    let dot = name.iter().rposition(|byte| *byte == b'.')?;
    let (stem, rest) = name.split_at_checked(dot)?;
    Some((stem, rest.get(1..)?))
}

fn is_one_of(suffix: &[u8], known: &[&str]) -> bool {
    // Most members are tested against a list. Comparing the lengths first avoids nearly all calls.
    known.iter().any(|known| known.len() == suffix.len() && suffix.eq_ignore_ascii_case(known.as_bytes()))
}

fn mentions_backup(name: &[u8]) -> bool {
    contains(name, "backup") || contains(name, "dump")
}

/// Whether a stem contains a date such as `2026-12-01` or `20261201`, and is not that of a migration.
fn is_dated(stem: &[u8]) -> bool {
    !is_migration(stem) && has_month_date(stem)
}

/// The names of database migrations begin with a digit and contain lower-case letters.
fn is_migration(stem: &[u8]) -> bool {
    stem.first().is_some_and(u8::is_ascii_digit) && stem.iter().any(u8::is_ascii_lowercase)
}

/// Whether `text` contains `word`, in any case.
fn contains(text: &[u8], word: &str) -> bool {
    text.windows(word.len()).any(|window| window.eq_ignore_ascii_case(word.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::ExpectedContent::*;
    use super::*;

    #[test]
    fn names_promise_their_content() {
        for (path, outside, inside) in [
            ("a/site.tar", Archive, Archive),
            ("SITE.TAR.GZ.GPG", Archive, Archive),
            ("site.tgz.3", Archive, Archive),
            ("site.tar.1.gz", Archive, Archive),
            ("shop-2026-12-01.sql.gz", WrappedDump, WrappedDump),
            ("schema.sql.gz", WrappedPossibleDump, WrappedPossibleDump),
            ("orders.csv.gz", Wrapped, Data),
            ("syslog.2.gz", Wrapped, Nothing),
            ("syslog-20261201.gz", Wrapped, Nothing),
            ("pg_dump.1.gz", Wrapped, Data),
            ("nightly.gz", Wrapped, Hint),
            ("20261201.sql", Dump, Dump),
            ("20261201120000_init.down.sql", Sql, Sql),
            ("uninstall.sql", Sql, Sql),
            ("site.tar/readme", Nothing, Nothing),
            ("", Nothing, Nothing),
        ] {
            let name = FileName::new(path.as_bytes());
            assert_eq!((name.promise(), name.inside_layers().promise()), (outside, inside), "{path}");
        }
    }
}
