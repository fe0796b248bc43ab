//! The table of the suffixes of archives, compression, encryption, databases and spare copies.
//!
//! To add a suffix, add a row without any [`SuffixReader`]. Drafted rules and the checks of names then know it, and no
//! stored name changes.

use crate::formats::LayerFormat;

/// The length of the longest suffix in the table.
const MAX_SUFFIX_BYTES: usize = 7;

/// The format or purpose of a file, as its suffix suggests it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SuffixRole {
    /// Compression or encryption that veritar can remove.
    Layer(LayerFormat),
    /// Compression that veritar cannot remove.
    OtherCompression,
    /// A tar. A short form such as `tgz` also names the layer around it.
    Tar(Option<LayerFormat>),
    /// A cpio archive.
    Cpio,
    /// A zip archive.
    Zip,
    /// An archive that veritar cannot read.
    OtherArchive,
    /// The dump of a database.
    Dump,
    /// SQL, which may be a dump or source code.
    Sql,
    /// An SQLite database.
    Sqlite,
    /// A snapshot of Redis, or a database of another program.
    Rdb,
    /// A database in any format.
    Database,
    /// A backup in any format.
    Backup,
    /// A backup or a spare copy. SQL Server writes `shop.bak`, whereas `shop.sql.bak` is the previous dump.
    BackupOrSpareCopy,
    /// An earlier or unfinished version of another file.
    SpareCopy,
}

impl SuffixRole {
    /// Whether the suffix names only a compression, as `gz` does and `tgz` does not.
    pub fn is_compression(self) -> bool {
        self.is_layer() && !self.is_encryption()
    }

    /// Whether the suffix names an encryption. A file with such a suffix can also be only signed.
    pub fn is_encryption(self) -> bool {
        matches!(self, Self::Layer(format) if format.can_encrypt())
    }

    /// Whether the suffix names a compression or an encryption, so that the suffix before it describes the content.
    #[inline]
    pub fn is_layer(self) -> bool {
        matches!(self, Self::Layer(_) | Self::OtherCompression)
    }

    /// Whether the suffix names a format that has members.
    pub fn is_archive(self) -> bool {
        matches!(self, Self::Tar(_) | Self::Cpio | Self::Zip | Self::OtherArchive)
    }

    /// Whether the suffix names a database or a dump.
    pub fn is_database(self) -> bool {
        matches!(self, Self::Dump | Self::Sql | Self::Sqlite | Self::Rdb | Self::Database)
    }
}

/// A part of veritar whose results are stored and compared with later ones. It knows only the suffixes whose rows name
/// it, so that a new row cannot change those results.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SuffixReader {
    /// Names the decoded content of files and members. Their expected content follows from all suffixes of layers.
    Classifier,
    /// Groups backups into series.
    Series,
    /// Names the databases and inner archives in a baseline. It knows suffixes only in lower case.
    Census,
}

impl SuffixReader {
    /// Like [`suffix_role`], but returns `None` for a suffix that this reader does not know.
    #[inline]
    pub fn role(self, suffix: &[u8]) -> Option<SuffixRole> {
        let row = match self {
            Self::Classifier | Self::Series => row_in_any_case(suffix)?,
            Self::Census => row(suffix)?,
        };
        row.readers.contains(&self).then_some(row.role)
    }
}

struct Row {
    role: SuffixRole,
    readers: &'static [SuffixReader],
}

impl Row {
    fn new(role: SuffixRole, readers: &'static [SuffixReader]) -> Self {
        Self { role, readers }
    }
}

/// Looks up a suffix in lower case. The table is a `match`, because that is faster than a search, and the name of every
/// member is looked up.
fn row(suffix: &[u8]) -> Option<Row> {
    use LayerFormat::{Age, Bzip2, Compress, Gzip, Lz4, Lzip, OpenPgp, OpenSsl, Xz, Zstd};
    use SuffixReader::{Census, Classifier, Series};
    use SuffixRole as Role;

    const ALL: &[SuffixReader] = &[Classifier, Series, Census];

    let row = match suffix {
        b"gz" => Row::new(Role::Layer(Gzip), ALL),
        b"gzip" => Row::new(Role::Layer(Gzip), &[]),
        b"zst" => Row::new(Role::Layer(Zstd), ALL),
        b"zstd" => Row::new(Role::Layer(Zstd), &[Series]),
        b"xz" => Row::new(Role::Layer(Xz), ALL),
        b"bz2" => Row::new(Role::Layer(Bzip2), ALL),
        b"lz" => Row::new(Role::Layer(Lzip), ALL),
        b"lz4" => Row::new(Role::Layer(Lz4), ALL),
        b"z" => Row::new(Role::Layer(Compress), &[Classifier, Series]),
        b"bz" | b"lzo" => Row::new(Role::OtherCompression, &[Series]),
        b"lzma" => Row::new(Role::OtherCompression, &[Classifier]),

        b"gpg" | b"pgp" => Row::new(Role::Layer(OpenPgp), ALL),
        b"asc" => Row::new(Role::Layer(OpenPgp), &[Series]),
        b"age" => Row::new(Role::Layer(Age), ALL),
        b"enc" => Row::new(Role::Layer(OpenSsl), &[Classifier, Series]),

        b"tar" => Row::new(Role::Tar(None), ALL),
        b"tgz" => Row::new(Role::Tar(Some(Gzip)), ALL),
        b"tzst" => Row::new(Role::Tar(Some(Zstd)), &[Classifier, Series]),
        b"txz" => Row::new(Role::Tar(Some(Xz)), &[Classifier, Series]),
        b"tbz" | b"tbz2" => Row::new(Role::Tar(Some(Bzip2)), &[Classifier, Series]),
        b"tlz" => Row::new(Role::Tar(Some(Lzip)), &[Classifier]),
        b"taz" => Row::new(Role::Tar(Some(Compress)), &[]),
        b"cpio" => Row::new(Role::Cpio, &[Classifier, Census]),
        b"zip" => Row::new(Role::Zip, &[Classifier, Census]),
        b"7z" | b"rar" => Row::new(Role::OtherArchive, &[Classifier]),

        b"dump" | b"dmp" | b"pgdump" => Row::new(Role::Dump, &[Classifier, Census]),
        b"bson" | b"archive" | b"ldif" => Row::new(Role::Dump, &[]),
        b"sql" => Row::new(Role::Sql, &[Classifier, Census]),
        b"sqlite" | b"sqlite3" => Row::new(Role::Sqlite, &[Classifier, Census]),
        b"rdb" => Row::new(Role::Rdb, &[Classifier, Census]),
        b"db" => Row::new(Role::Database, &[Classifier, Census]),

        b"backup" => Row::new(Role::Backup, &[Classifier, Census]),
        b"bak" => Row::new(Role::BackupOrSpareCopy, ALL),
        b"old" => Row::new(Role::SpareCopy, &[Series, Census]),
        b"prev" => Row::new(Role::SpareCopy, &[Series]),
        b"orig" | b"tmp" => Row::new(Role::SpareCopy, &[Census]),
        _ => return None,
    };
    Some(row)
}

fn row_in_any_case(suffix: &[u8]) -> Option<Row> {
    let mut buffer = [0_u8; MAX_SUFFIX_BYTES];
    let lower_case = buffer.get_mut(..suffix.len())?;
    for (lower, byte) in lower_case.iter_mut().zip(suffix) {
        *lower = byte.to_ascii_lowercase();
    }
    row(lower_case)
}

/// Returns the role of a suffix such as `gz` or `GZ`, which is given without its dot.
pub fn suffix_role(suffix: &[u8]) -> Option<SuffixRole> {
    row_in_any_case(suffix).map(|row| row.role)
}

/// Splits a name or path at its last dot, if the suffix there is known. Returns the rest and the role of the suffix.
pub fn split_known_suffix(name: &[u8]) -> Option<(&[u8], SuffixRole)> {
    let mut parts = name.rsplitn(2, |byte| *byte == b'.');
    let (suffix, stem) = (parts.next()?, parts.next()?);
    Some((stem, suffix_role(suffix)?))
}

/// Returns the role of the last suffix of a name or path.
pub fn last_suffix_role(name: &[u8]) -> Option<SuffixRole> {
    split_known_suffix(name).map(|(_, role)| role)
}

/// Removes suffixes from the end of `name`, as long as `is_removed` accepts their roles.
pub fn without_suffixes(name: &str, is_removed: impl Fn(SuffixRole) -> bool) -> &str {
    let mut stem = name;
    while let Some((rest, suffix)) = stem.rsplit_once('.')
        && suffix_role(suffix.as_bytes()).is_some_and(&is_removed)
    {
        stem = rest;
    }
    stem
}

/// Returns the path that an unfinished download will get, or `None` if `path` does not suggest one.
#[must_use]
pub fn without_download_suffix(path: &[u8]) -> Option<&[u8]> {
    const SUFFIXES: [&str; 8] =
        [".part", ".partial", ".crdownload", ".download", ".filepart", ".incomplete", ".tmp", ".!qB"];
    let is_of_apt = crate::path::parent_path(path).ends_with(b"/partial");
    SUFFIXES.iter().find_map(|suffix| path.strip_suffix(suffix.as_bytes())).or(is_of_apt.then_some(path))
}

#[cfg(test)]
mod tests {
    use super::*;

    const SUFFIXES: &str = "7z age archive asc backup bak bson bz bz2 cpio db dmp dump enc gpg gz gzip ldif lz lz4 lzma \
        lzo old orig pgdump pgp prev rar rdb sql sqlite sqlite3 tar taz tbz tbz2 tgz tlz tmp txz tzst xz z zip zst zstd";

    fn suffixes_where(is_included: impl Fn(&[u8]) -> bool) -> String {
        SUFFIXES.split(' ').filter(|suffix| is_included(suffix.as_bytes())).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn suffixes_have_their_roles() {
        let with_role = |test: fn(SuffixRole) -> bool| suffixes_where(|suffix| suffix_role(suffix).is_some_and(test));
        assert_eq!(with_role(SuffixRole::is_compression), "bz bz2 gz gzip lz lz4 lzma lzo xz z zst zstd");
        assert_eq!(with_role(SuffixRole::is_encryption), "age asc enc gpg pgp");
        assert_eq!(with_role(SuffixRole::is_archive), "7z cpio rar tar taz tbz tbz2 tgz tlz txz tzst zip");
        assert_eq!(with_role(SuffixRole::is_database), "archive bson db dmp dump ldif pgdump rdb sql sqlite sqlite3");
    }

    /// The expected lists are those of the releases that have written the stored records and receipts.
    #[test]
    fn stored_results_depend_on_the_same_suffixes_as_in_earlier_releases() {
        let known_to = |reader: SuffixReader| suffixes_where(|suffix| reader.role(suffix).is_some());
        assert_eq!(
            known_to(SuffixReader::Classifier),
            "7z age backup bak bz2 cpio db dmp dump enc gpg gz lz lz4 lzma pgdump pgp rar rdb sql sqlite sqlite3 tar \
             tbz tbz2 tgz tlz txz tzst xz z zip zst"
        );
        assert_eq!(
            known_to(SuffixReader::Series),
            "age asc bak bz bz2 enc gpg gz lz lz4 lzo old pgp prev tar tbz tbz2 tgz txz tzst xz z zst zstd"
        );
        assert_eq!(
            known_to(SuffixReader::Census),
            "age backup bak bz2 cpio db dmp dump gpg gz lz lz4 old orig pgdump pgp rdb sql sqlite sqlite3 tar tgz tmp \
             xz zip zst"
        );
    }

    #[test]
    fn case_matters_only_to_the_census() {
        for suffix in SUFFIXES.split(' ') {
            let upper_case = suffix.to_ascii_uppercase();
            let (lower, upper) = (suffix.as_bytes(), upper_case.as_bytes());
            assert!(suffix_role(lower).is_some(), "{suffix}");
            assert_eq!(suffix_role(upper), suffix_role(lower), "{suffix}");
            assert_eq!(SuffixReader::Classifier.role(upper), SuffixReader::Classifier.role(lower), "{suffix}");
            assert_eq!(SuffixReader::Series.role(upper), SuffixReader::Series.role(lower), "{suffix}");
            assert_eq!(SuffixReader::Census.role(upper), None, "{suffix}");
        }
    }

    #[test]
    fn only_the_text_after_the_last_dot_is_a_suffix() {
        assert_eq!(split_known_suffix(b"a/b.sql.lz"), Some((&b"a/b.sql"[..], SuffixRole::Layer(LayerFormat::Lzip))));
        for name in ["", "gz", "a.", "a.gz.txt", "a.gz/b", "a.gzz", "a.gz\0", "a.sqlite3x"] {
            assert_eq!(last_suffix_role(name.as_bytes()), None, "{name}");
        }
        assert_eq!(without_suffixes("a.gz.sql.Z.gpg", SuffixRole::is_layer), "a.gz.sql");
        assert_eq!(without_suffixes("gz", SuffixRole::is_layer), "gz");
    }
}
