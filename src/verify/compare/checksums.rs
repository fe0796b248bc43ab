//! Finds the checksums of an archive in a checksum file such as `SHA256SUMS`.
//!
//! The names in such a file rarely equal the current path of the archive. They may be relative, come from Windows, or
//! predate a rename. [`ChecksumScope`] decides how closely a name must match.

use std::collections::BTreeSet;
use std::ffi::{OsStr, OsString};
use std::io::{self, Read};
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::path::{Component, Path, PathBuf};

use veritar_core::{ChecksumAlgorithm, ChecksumLine, ListLine, ListReader, ListedFile, composed, unix_name};

use super::checksum_table::{ChecksumTable, Line};
use super::other_checksum::OtherChecksums;
use super::{RecordContent, RecordedDigest};

/// The origin of a checksum file, which decides how its file names are compared with the path of the archive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChecksumScope {
    /// A list such as `SHA256SUMS`, which covers a directory. Only lines with the path of the archive apply.
    Directory,
    /// A directory-wide list whose names begin with an earlier name of its directory. For example, `new/SHA256SUMS`
    /// lists `old/a.tar`. This [common directory](ChecksumList::common_directory) is ignored.
    RenamedDirectory,
    /// A list in a directory above that of the archive. Only a line with its whole path applies.
    DirectoryAbove,
    /// A file such as `NAME.sha256`. If it has a single digest, the file name next to that digest is ignored, because
    /// the archive may have been renamed.
    Archive,
    /// The checksum file of another archive with a shorter name, such as `a.tar.md5` for `a.tar.1`. It is ignored
    /// unless a line has the path of this archive.
    OtherArchive,
    /// Any small file whose name begins with that of the archive. Only a line with the archive's file name applies.
    PossibleList,
    /// A file given with `--checksums`. A matching file name is enough, because the list may come from anywhere.
    Given,
}

/// The lines of a checksum file. A file that lists thousands of archives is parsed once for all of them.
#[derive(Default)]
pub struct ChecksumList {
    lines: ChecksumTable,
    /// The indices of the lines whose names were truncated or have lost characters.
    garbled: Vec<usize>,
    /// The number of lines that contain a digest, but have an unknown format.
    unknown_lines: usize,
    has_zero_bytes: bool,
    common_directory: Option<OsString>,
}

impl ChecksumList {
    /// Parses a checksum file.
    pub fn parse(file: &[u8]) -> Self {
        let mut list = Self::default();
        ListReader::read_bytes(file, &mut |line| list.add_line(line));
        list.finished()
    }

    /// Reads a checksum file that the user has named.
    ///
    /// # Errors
    /// The input cannot be read, has more than `limit` bytes, or has no checksums.
    pub fn read(input: impl Read, limit: u64) -> io::Result<Self> {
        let mut list = Self::default();
        ListReader::read(veritar_io::LimitedReader::new(input, limit), &mut |line| list.add_line(line))?;
        if list.is_empty() {
            return Err(io::Error::other(list.reason_for_emptiness()));
        }
        Ok(list.finished())
    }

    fn add_line(&mut self, line: ListLine<'_>) {
        match line.parsed {
            ChecksumLine::Blank => {}
            ChecksumLine::File(file) => self.add(&file),
            ChecksumLine::Invalid => {
                self.unknown_lines += usize::from(has_digest(line.text));
                self.has_zero_bytes |= line.text.contains(&0);
            }
        }
    }

    fn finished(mut self) -> Self {
        self.lines.sort();
        self.common_directory = self.find_common_directory().map(OsStr::to_owned);
        self
    }

    fn find_common_directory(&self) -> Option<&OsStr> {
        let mut directories = self.lines.iter().filter(|line| !line.is_second_spelling).map(Line::first_directory);
        let directory = directories.next()??;
        directories.all(|other| other == Some(directory)).then_some(directory)
    }

    fn add(&mut self, file: &ListedFile) {
        // The name gets two spellings, both in the composed form of Unicode (NFC). `written` keeps any backslashes, and
        // `unix` has slashes in their place.
        let written = composed(&file.name);
        let unix = unix_name(&file.name);
        if is_garbled(&unix) {
            self.garbled.push(self.lines.len());
        }

        let mut push = |name: &[u8], is_second_spelling| {
            self.lines.push(Line {
                checksum: file.digest.as_ref().map(|(algorithm, digest)| (*algorithm, digest.as_slice())),
                name: (!name.is_empty()).then(|| Path::new(OsStr::from_bytes(name))),
                is_second_spelling,
                is_algorithm_assumed: file.is_algorithm_assumed,
            });
        };
        push(&unix, false);
        if written != unix {
            push(&written, true);
        }
        if let Some(name) = file.name_without_mode() {
            push(&unix_name(name), true);
        }
    }

    /// Whether the first line leaves its algorithm to be inferred from the length of the digest.
    pub(super) fn is_algorithm_assumed(&self) -> bool {
        self.lines.get(0).is_some_and(|line| line.is_algorithm_assumed)
    }

    /// Returns the listed names without their directories.
    pub(crate) fn file_names(&self) -> impl Iterator<Item = &[u8]> {
        self.lines.iter().filter_map(|line| Some(line.name?.file_name()?.as_bytes()))
    }

    /// Returns the spellings of the name of each listed file.
    pub(crate) fn listed_names(&self) -> impl Iterator<Item = Vec<&Path>> {
        let mut lines = self.lines.iter().peekable();
        std::iter::from_fn(move || {
            let first = lines.next()?;
            let others = std::iter::from_fn(|| lines.next_if(|line| line.is_second_spelling));
            Some(std::iter::once(first).chain(others).filter_map(|line| line.name).collect())
        })
    }

    /// Returns the listed names that have the file name of `path`.
    pub(crate) fn names_like(&self, path: &Path) -> Vec<&Path> {
        let paths = [path.to_owned()];
        let lines = self.lines_with_name(&paths).into_iter().filter(|line| line.has_file_name(&paths));
        lines.filter_map(|line| line.name).collect()
    }

    /// Whether some lines may be about files that are not among [`Self::file_names`].
    pub(crate) fn has_unclear_lines(&self) -> bool {
        self.unknown_lines > 0 || !self.garbled.is_empty()
    }

    /// Whether no line has a digest.
    pub fn is_empty(&self) -> bool {
        self.lines.len() == 0
    }

    fn reason_for_emptiness(&self) -> &'static str {
        if self.has_zero_bytes {
            "it has zero bytes and no checksums; if it is in UTF-16, save it as UTF-8"
        } else {
            "it has no checksums"
        }
    }

    /// Returns the directory that all names begin with, if there is one. Such a list may have been written from the
    /// parent directory.
    pub fn common_directory(&self) -> Option<&OsStr> {
        self.common_directory.as_deref()
    }

    /// Looks up the checksums of an archive. `paths` are the absolute spellings of its path, with and without symbolic
    /// links resolved.
    pub(super) fn find(&self, paths: &[PathBuf], scope: ChecksumScope) -> RecordContent {
        let paths: Vec<PathBuf> = paths
            .iter()
            .map(|path| PathBuf::from(OsString::from_vec(composed(path.as_os_str().as_bytes()).into_owned())))
            .collect();
        let lines = self.lines_about(&paths, scope);
        let digests: Vec<RecordedDigest> = lines.iter().filter_map(|line| line.digest()).collect();
        if !digests.is_empty() {
            return RecordContent::Digests(digests);
        }
        if let Some(checksums) = other_checksums(&lines, &paths) {
            return RecordContent::OtherChecksums(checksums);
        }
        if !lines.is_empty() {
            return RecordContent::UnknownAlgorithm;
        }
        match self.reason_for_doubt(&paths) {
            Some(reason) => RecordContent::Unreadable(reason),
            None => RecordContent::None("it lists only other files"),
        }
    }

    /// Handles a list in which no line matches the archive. Returns a reason to think that the list was meant to cover
    /// the archive anyway, such as a garbled name. Returns `None` if the list is clearly about other files.
    fn reason_for_doubt(&self, paths: &[PathBuf]) -> Option<String> {
        if self.is_empty() {
            return Some(self.reason_for_emptiness().to_owned());
        }
        if self.lines.iter().all(|line| line.name.is_none()) {
            return Some("its checksums have no file names; write it again with `sha256sum`".to_owned());
        }
        if self.unknown_lines > 0 {
            return Some(format!("{} of its lines have an unknown format", self.unknown_lines));
        }
        // `lines_with_name` ignores case and `has_file_name` does not, so this finds `A.TAR` listed for `a.tar`. Those
        // are the same file on Windows, but not on Unix.
        if self.lines_with_name(paths).iter().any(|line| !line.has_file_name(paths)) {
            return Some(
                "the file name in it differs in upper and lower case; write it again with `sha256sum`".to_owned(),
            );
        }
        let mut garbled = self.garbled.iter().filter_map(|index| Some(self.lines.get(*index)?.name?.as_os_str()));
        let is_possible = |listed: &[u8]| is_truncated(listed) || paths.iter().any(|path| could_name(listed, path));
        let name = garbled.find(|listed| is_possible(listed.as_bytes()))?.to_string_lossy();
        Some(format!(
            "the file name `{name}` in it is truncated or garbled; write it again with `sha256sum`, or with \
             `Export-Csv -Encoding UTF8`"
        ))
    }

    /// Returns the lines that have the file name of one of these paths, ignoring case.
    fn lines_with_name(&self, paths: &[PathBuf]) -> Vec<Line<'_>> {
        let names = paths.iter().filter_map(|path| path.file_name());
        let indexes: BTreeSet<usize> = names.flat_map(|name| self.lines.with_file_name(name)).collect();
        indexes.into_iter().filter_map(|index| self.lines.get(index)).collect()
    }

    /// Returns the lines that apply to the archive. Looser matches are only tried if the stricter ones find nothing.
    fn lines_about(&self, paths: &[PathBuf], scope: ChecksumScope) -> Vec<Line<'_>> {
        let with_name = self.lines_with_name(paths);
        let select = |is_selected: &dyn Fn(&Line<'_>) -> bool| -> Vec<Line<'_>> {
            with_name.iter().filter(|line| is_selected(line)).copied().collect()
        };

        if scope == ChecksumScope::DirectoryAbove {
            let lines = select(&|line| matches!(line.path(), (path, false) if paths.contains(&path)));
            // A copy of the directory has the absolute names of the original. The first path is relative to the list.
            let is_of_original = |line: &Line<'_>| {
                line.is_absolute() && paths.first().is_some_and(|below| line.path().0.ends_with(below))
            };
            return if lines.is_empty() { select(&is_of_original) } else { lines };
        }

        let mut lines = select(&|line| line.is_about(paths));
        if lines.is_empty() {
            // An absolute name may refer to the directory in which the archive was originally created.
            lines = select(&|line| line.is_absolute() && line.has_file_name(paths));
        }
        if lines.is_empty() && scope == ChecksumScope::RenamedDirectory {
            lines = select(&|line| line.matches_without_first_directory(paths));
        }
        let is_for_this_archive = matches!(scope, ChecksumScope::Archive | ChecksumScope::Given);
        if lines.is_empty() && (is_for_this_archive || scope == ChecksumScope::PossibleList) {
            lines = select(&|line| line.has_file_name(paths));
        }
        if !lines.is_empty() {
            return lines;
        }

        if paths.is_empty() {
            // Standard input has no path, so every line applies to it.
            lines = self.lines.iter().collect();
        } else if is_for_this_archive && self.has_single_digest() {
            // A file such as `NAME.sha256` applies whatever name it states. In a list from `--checksums`, only the
            // lines without a name apply.
            lines = self.lines.iter().filter(|line| scope == ChecksumScope::Archive || line.name.is_none()).collect();
        }
        lines
    }

    /// Whether all lines have the same digest.
    fn has_single_digest(&self) -> bool {
        let first = self.lines.get(0).and_then(|line| line.checksum);
        self.lines.iter().all(|line| line.checksum == first)
    }
}

/// Selects the checksums with the strongest algorithm among the `lines` about an archive.
fn other_checksums(lines: &[Line<'_>], paths: &[PathBuf]) -> Option<OtherChecksums> {
    let checksums = || lines.iter().filter_map(|line| line.checksum);
    let algorithm = checksums().map(|(algorithm, _)| algorithm).max()?;
    let digests = checksums().filter(|(own, _)| *own == algorithm).map(|(_, digest)| digest.to_vec()).collect();

    // `md5sum` calls standard input `-`, and OpenSSL calls it `stdin`.
    let has_name = |line: &Line<'_>| line.name.is_some_and(|name| !["-", "stdin"].map(Path::new).contains(&name));
    let has_other_name = lines.iter().all(|line| has_name(line) && !line.has_file_name(paths));
    let has_algorithm = |line: &&Line<'_>| line.checksum.is_some_and(|(own, _)| own == algorithm);
    let is_algorithm_assumed = lines.iter().filter(has_algorithm).all(|line| line.is_algorithm_assumed);
    Some(OtherChecksums { algorithm, digests, has_other_name, is_algorithm_assumed })
}

/// Whether one of `paths` ends with `name`. An empty name matches none of them.
fn any_ends_with(paths: &[PathBuf], name: &Path) -> bool {
    !name.as_os_str().is_empty() && paths.iter().any(|path| path.ends_with(name))
}

/// Whether a line contains a run of at least 64 hexadecimal digits, which is the length of a SHA-256.
fn has_digest(line: &[u8]) -> bool {
    line.split(|byte| !byte.is_ascii_hexdigit()).any(|digits| digits.len() >= 64)
}

/// Whether PowerShell has left out the end of a name, because its window was too narrow.
fn is_truncated(name: &[u8]) -> bool {
    name.ends_with(b"...") || name.ends_with("…".as_bytes())
}

/// Whether a name may have lost characters. Characters that an encoding lacks are replaced with question marks.
fn is_garbled(name: &[u8]) -> bool {
    let is_intact = |name: &str| !name.contains(['?', char::REPLACEMENT_CHARACTER]);
    is_truncated(name) || !std::str::from_utf8(name).is_ok_and(is_intact)
}

/// Whether a garbled name could be that of the archive at `path`. Only the ASCII characters are compared, because
/// those survive in every encoding.
fn could_name(listed: &[u8], path: &Path) -> bool {
    let plain = |name: &OsStr| -> Vec<u8> {
        name.as_bytes().iter().copied().filter(|byte| byte.is_ascii() && *byte != b'?').collect()
    };
    Path::new(OsStr::from_bytes(listed)).file_name().map(plain) == path.file_name().map(plain)
}

impl<'a> Line<'a> {
    fn digest(&self) -> Option<RecordedDigest> {
        let Some((ChecksumAlgorithm::Sha256, digest)) = self.checksum else { return None };
        let sha256 = digest.try_into().ok()?;
        Some(RecordedDigest { sha256: Some(sha256), ..RecordedDigest::default() })
    }

    /// Returns the directory that the name begins with, if it is a relative path with a directory.
    fn first_directory(self) -> Option<&'a OsStr> {
        let mut parts = self.name?.components().filter(|part| *part != Component::CurDir);
        match (parts.next(), parts.next()) {
            (Some(Component::Normal(directory)), Some(_)) => Some(directory),
            _ => None,
        }
    }

    /// Returns the name with `.` and `..` resolved, and whether it leads out of the directory of the list.
    fn path(&self) -> (PathBuf, bool) {
        let mut resolved = PathBuf::new();
        let mut leaves_directory = false;
        for part in self.name.iter().flat_map(|name| name.components()) {
            match part {
                Component::CurDir => {}
                Component::ParentDir => leaves_directory |= !resolved.pop(),
                part => resolved.push(part),
            }
        }
        (resolved, leaves_directory)
    }

    /// Whether one of the archive's paths ends with the name, including its directories.
    fn is_about(&self, paths: &[PathBuf]) -> bool {
        let (resolved, leaves_directory) = self.path();
        // `../NAME` is in the parent directory, so it cannot be this archive. `../DIRECTORY/NAME` can be, because
        // DIRECTORY may be the one that contains the list.
        let is_above = leaves_directory && resolved.components().count() == 1;
        !is_above && any_ends_with(paths, &resolved)
    }

    /// Like `is_about`, but ignores the first directory of the name.
    fn matches_without_first_directory(&self, paths: &[PathBuf]) -> bool {
        let (resolved, leaves_directory) = self.path();
        let below: PathBuf = resolved.components().skip(1).collect();
        !leaves_directory && any_ends_with(paths, &below)
    }

    /// Whether the name is an absolute path of Unix or of Windows, such as `C:/backups/NAME`.
    fn is_absolute(&self) -> bool {
        let bytes = self.name.map(|name| name.as_os_str().as_bytes());
        matches!(bytes, Some([b'/', ..] | [b'A'..=b'Z' | b'a'..=b'z', b':', b'/', ..]))
    }

    fn has_file_name(&self, paths: &[PathBuf]) -> bool {
        let name = self.name.and_then(Path::file_name);
        name.is_some() && paths.iter().any(|path| path.file_name() == name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: &str = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa";
    const B: &str = "BBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBB";

    fn parse(text: &[u8], paths: &[PathBuf], scope: ChecksumScope) -> RecordContent {
        ChecksumList::parse(text).find(paths, scope)
    }

    /// Returns the first byte of each digest that `text` has for `/srv/backups/a b.tar`, or `None` if it has none.
    fn found(text: &str, scope: ChecksumScope) -> Option<Vec<u8>> {
        match parse(text.as_bytes(), &[PathBuf::from("/srv/backups/a b.tar")], scope) {
            RecordContent::Digests(digests) => Some(digests.iter().map(|digest| digest.sha256.unwrap()[0]).collect()),
            _ => None,
        }
    }

    #[test]
    fn every_notation_is_read() {
        for line in [
            format!("{A}  a b.tar"),
            format!("{A} *a b.tar\r"),
            format!("{A} a b.tar"),
            format!("{A}  ./a b.tar"),
            format!("{A}  .//./a b.tar"),
            format!("{A}  backups/a b.tar"),
            format!("{A}  ../backups/a b.tar"),
            format!("{A}  /srv/backups/a b.tar"),
            format!("{A}  /old/place/a b.tar"),
            format!("{A} *backups\\a b.tar\r"),
            format!("{A} *.\\a b.tar"),
            format!("{A}  a b.tar "),
            format!("{B}  other.tar\r{A}  a b.tar\r"),
            format!("SHA256   {A}   D:\\old\\a b.tar   \r\n"),
            format!("SHA256 (a b.tar) = {A}"),
            format!("SHA256(./a b.tar)= {A}"),
            format!("SHA2-256(a b.tar)= {A}\r"),
            format!("\u{feff}{A}  a b.tar"),
            format!("# comment\n\n{B}  other.tar\n{A}  a b.tar\n{B}  b.tar\n"),
        ] {
            assert_eq!(found(&line, ChecksumScope::Directory), Some(vec![0xaa]), "{line}");
            assert_eq!(found(&line, ChecksumScope::Given), Some(vec![0xaa]), "{line}");
        }
        let escaped = format!("\\{A}  x\\\\y\\nz\\r");
        let paths = [PathBuf::from("/d/x\\y\nz\r")];
        assert!(matches!(parse(escaped.as_bytes(), &paths, ChecksumScope::Directory), RecordContent::Digests(_)));
        let tagged = format!("\\SHA256 (x\\\\y\\nz\\r) = {A}");
        assert!(matches!(parse(tagged.as_bytes(), &paths, ChecksumScope::Directory), RecordContent::Digests(_)));
    }

    #[test]
    fn lines_about_other_files_do_not_count() {
        let others = format!("{A}  other.tar\n{B}  monday/a b.tar\n{B}  b.tar\n{B}  xa b.tar\n{A}\n");
        assert_eq!(found(&others, ChecksumScope::Directory), None);
        // A list that the user gives may come from another directory.
        assert_eq!(found(&others, ChecksumScope::Given), Some(vec![0xbb]));
        assert_eq!(found(&format!("{A}  other.tar"), ChecksumScope::Given), None);
        // This line names a different file in the parent directory.
        assert_eq!(found(&format!("{A}  ../a b.tar"), ChecksumScope::Directory), None);
        assert_eq!(
            found(&format!("{A}  ../a b.tar\n{B}  monday/../a b.tar"), ChecksumScope::Directory),
            Some(vec![0xbb])
        );
        // An absolute name in another directory only applies if no line has the archive's own path.
        let absolute = format!("{A}  /srv/monday/a b.tar\n{B}  /srv/backups/a b.tar");
        assert_eq!(found(&absolute, ChecksumScope::Directory), Some(vec![0xbb]));
        assert_eq!(found(A, ChecksumScope::Given), Some(vec![0xaa]));
        for renamed in [format!("{A}  other.tar\n"), A.to_owned(), format!("{A}  -")] {
            assert_eq!(found(&renamed, ChecksumScope::Archive), Some(vec![0xaa]));
        }
        assert_eq!(found(&format!("{A}  other.tar\n{B}  b.tar"), ChecksumScope::Archive), None);
        // If a file has an old line and a new one, both digests are candidates.
        assert_eq!(found(&format!("{A}  a b.tar\n{B}  a b.tar"), ChecksumScope::Archive), Some(vec![0xaa, 0xbb]));
    }

    #[test]
    fn damaged_files_are_unreadable() {
        for text in ["", "\n", &A[1..], &format!("{A}0  a b.tar"), "\u{0}"] {
            for scope in [ChecksumScope::Directory, ChecksumScope::Archive, ChecksumScope::Given] {
                assert!(matches!(parse(text.as_bytes(), &[], scope), RecordContent::Unreadable(_)), "{text}");
            }
        }
    }

    #[test]
    fn names_from_other_systems_match() {
        let decomposed = format!("{A}  Mu\u{308}ller.tar");
        let utf16: Vec<u8> = decomposed.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for text in [decomposed.as_bytes(), &[b"\xff\xfe", &utf16[..]].concat()] {
            for path in ["/b/Müller.tar", "/b/Mu\u{308}ller.tar"] {
                let content = parse(text, &[PathBuf::from(path)], ChecksumScope::Directory);
                assert!(matches!(content, RecordContent::Digests(_)), "{path}");
            }
        }
        // The list was written from the parent directory, and the directory was renamed afterwards.
        let renamed = format!("{A}  old/a b.tar\n{B}  old/monday/a b.tar\n");
        assert_eq!(ChecksumList::parse(renamed.as_bytes()).common_directory(), Some(OsStr::new("old")));
        assert_eq!(found(&renamed, ChecksumScope::Directory), None);
        assert_eq!(found(&renamed, ChecksumScope::RenamedDirectory), Some(vec![0xaa]));
        let windows = renamed.replace('/', "\\");
        assert_eq!(ChecksumList::parse(windows.as_bytes()).common_directory(), Some(OsStr::new("old")));
        assert_eq!(found(&windows, ChecksumScope::RenamedDirectory), Some(vec![0xaa]));
        assert_eq!(ChecksumList::parse(format!("{A}  a\n{A}  old/a").as_bytes()).common_directory(), None);
    }

    #[test]
    fn a_list_that_may_have_the_archive_is_not_ignored() {
        let path = [PathBuf::from("/srv/Müller.tar")];
        for (text, is_doubtful) in [
            (format!("{A}  M?ller.tar").into_bytes(), true),
            ([A.as_bytes(), b"  M\xfcller.tar"].concat(), true),
            (format!("SHA256  {A}  C:\\Users\\me\\back...").into_bytes(), true),
            (A.as_bytes().to_vec(), true),
            (format!("{A}  MüLLER.TAR").into_bytes(), true),
            (b"d41d8cd98f00b204e9800998ecf8427e  M?ller.tar".to_vec(), true),
            (format!("{A}  a\n<td>{A}</td>").into_bytes(), true),
            (format!("{A}  M?ll.tar\n{A}  Möller.tar").into_bytes(), false),
            (b"d41d8cd98f00b204e9800998ecf8427e  a.tar".to_vec(), false),
        ] {
            let content = parse(&text, &path, ChecksumScope::Directory);
            let text = String::from_utf8_lossy(&text);
            assert_eq!(matches!(content, RecordContent::Unreadable(_)), is_doubtful, "{text}");
            assert_eq!(matches!(content, RecordContent::None(_)), !is_doubtful, "{text}");
        }
    }
}
