//! Lists of checksums beside archives.

use std::collections::{BTreeSet, HashMap};
use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::path::{Component, Path, PathBuf};

use veritar_core::{ChecksumAlgorithm, ChecksumLine, ChecksumLines, ListedFile, composed, decode_text, unix_name};

use super::{Content, RecordedDigest};

/// Where a checksum file comes from, which decides how its file names are compared with the archive's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChecksumScope {
    /// `SHA256SUMS`, which lists all files of a folder. Only lines with the archive's path count.
    Folder,
    /// The same, written in the folder above before this folder was renamed. The [folder](ChecksumList::common_folder) that all names begin
    /// with is left out.
    RenamedFolder,
    /// `NAME.sha256`. A single digest counts even with another file name, because the archive may have been renamed.
    Archive,
    /// `--checksums`. The file name without its folder is enough, because the file may come from another folder.
    Given,
}

/// Why a list is not compared that has the archive, but not its SHA-256.
pub(super) const OTHER_ALGORITHM: &str =
    "it has no SHA-256 checksum of the archive, and others are not compared; write one with `sha256sum`";

/// A line with a digest.
struct Line {
    /// `None` if it is not a SHA-256.
    sha256: Option<[u8; 32]>,
    /// `None` if the line has only a digest.
    name: Option<PathBuf>,
    /// Whether it is the same line with the name as written: file names on Unix can contain backslashes.
    is_repeated: bool,
}

/// The lines of a checksum file. A file that lists thousands of archives is parsed once for all of them.
#[derive(Default)]
pub struct ChecksumList {
    lines: Vec<Line>,
    /// The indexes of the lines about files with a name in lower case, whatever their folders are.
    by_file_name: HashMap<OsString, Vec<usize>>,
    /// File names that were cut off or lost characters.
    garbled: Vec<Vec<u8>>,
    /// Number of lines with a digest that have another format.
    unknown_lines: usize,
}

impl ChecksumList {
    /// Parses a checksum file.
    pub fn parse(file: &[u8]) -> Self {
        let text = decode_text(file);
        let line_end = if text.contains(&b'\n') { b'\n' } else { b'\r' };
        let (mut list, mut lines) = (Self::default(), ChecksumLines::default());
        for line in text.split(|byte| *byte == line_end) {
            match lines.line(line) {
                ChecksumLine::Blank => {}
                ChecksumLine::File(file) => list.add(file),
                ChecksumLine::Invalid => list.unknown_lines += usize::from(has_digest(line)),
            }
        }
        if let ChecksumLine::File(file) = lines.finish() {
            list.add(file);
        }
        list
    }

    fn add(&mut self, file: ListedFile) {
        let sha256 = file.digest.filter(|(algorithm, _)| *algorithm == ChecksumAlgorithm::Sha256);
        let sha256 = sha256.and_then(|(_, digest)| digest.try_into().ok());
        let (written, unix) = (composed(&file.name), unix_name(&file.name));
        if is_garbled(&unix) {
            self.garbled.push(unix.to_vec());
        }
        let names = [Some((&unix, false)), Some((&written, true)).filter(|(written, _)| **written != unix)];
        for (name, is_repeated) in names.into_iter().flatten() {
            let name = (!name.is_empty()).then(|| PathBuf::from(OsStr::from_bytes(name)));
            let line = Line { sha256, name, is_repeated };
            if let Some(name) = line.path().0.file_name() {
                self.by_file_name.entry(name.to_ascii_lowercase()).or_default().push(self.lines.len());
            }
            self.lines.push(line);
        }
    }

    /// Whether no line has a digest.
    pub fn is_empty(&self) -> bool {
        self.lines.is_empty()
    }

    /// The first folder of all names, if it is the same. The list may have been written in the folder above.
    pub fn common_folder(&self) -> Option<&OsStr> {
        let mut folders = self.lines.iter().filter(|line| !line.is_repeated).map(Line::first_folder);
        let folder = folders.next()??;
        folders.all(|other| other == Some(folder)).then_some(folder)
    }

    /// The checksums of the archive with these absolute paths.
    pub(super) fn find(&self, paths: &[PathBuf], scope: ChecksumScope) -> Content {
        let paths: Vec<PathBuf> = paths
            .iter()
            .map(|path| PathBuf::from(OsString::from_vec(composed(path.as_os_str().as_bytes()).into_owned())))
            .collect();
        let lines = self.lines_about(&paths, scope);
        let digests: Vec<RecordedDigest> = lines.iter().filter_map(|line| line.digest()).collect();
        if !digests.is_empty() {
            return Content::Digests(digests);
        }
        if !lines.is_empty() {
            return Content::Unreadable(OTHER_ALGORITHM.to_owned());
        }
        self.doubt(&paths).map_or(Content::None("it lists only other files"), Content::Unreadable)
    }

    /// Why the list may have the archive, although no line has its name.
    fn doubt(&self, paths: &[PathBuf]) -> Option<String> {
        if self.lines.is_empty() {
            return Some("it has no SHA-256 checksums".to_owned());
        }
        if self.lines.iter().all(|line| line.name.is_none()) {
            return Some("its checksums have no file names; write it again with `sha256sum`".to_owned());
        }
        if self.unknown_lines > 0 {
            return Some(format!("{} of its lines have an unknown format", self.unknown_lines));
        }
        // On Unix, these are two files.
        if self.lines_with_name(paths).iter().any(|line| !line.has_file_name(paths)) {
            return Some("its file name differs in upper and lower case; write it again with `sha256sum`".to_owned());
        }
        let is_possible = |listed: &&Vec<u8>| is_cut(listed) || paths.iter().any(|path| may_be(listed, path));
        let name = String::from_utf8_lossy(self.garbled.iter().find(is_possible)?);
        Some(format!(
            "its file name `{name}` is cut off or garbled; write it again with `sha256sum`, or with `Export-Csv -Encoding UTF8`"
        ))
    }

    /// The lines with the file name of one of these paths. Upper and lower case make no difference.
    fn lines_with_name(&self, paths: &[PathBuf]) -> Vec<&Line> {
        let names: BTreeSet<OsString> =
            paths.iter().filter_map(|path| path.file_name()).map(OsStr::to_ascii_lowercase).collect();
        let mut indexes: Vec<usize> =
            names.iter().filter_map(|name| self.by_file_name.get(name)).flatten().copied().collect();
        indexes.sort_unstable();
        indexes.into_iter().filter_map(|index| self.lines.get(index)).collect()
    }

    fn lines_about(&self, paths: &[PathBuf], scope: ChecksumScope) -> Vec<&Line> {
        let with_name = self.lines_with_name(paths);
        let select = |is_selected: &dyn Fn(&Line) -> bool| -> Vec<&Line> {
            with_name.iter().filter(|line| is_selected(line)).copied().collect()
        };
        let mut lines = select(&|line| line.is_about(paths));
        if lines.is_empty() {
            // An absolute name may be that of the folder where the archive was made.
            lines = select(&|line| line.is_absolute() && line.has_file_name(paths));
        }
        if lines.is_empty() && scope == ChecksumScope::RenamedFolder {
            lines = select(&|line| line.is_below_folder_of(paths));
        }
        let is_own = matches!(scope, ChecksumScope::Archive | ChecksumScope::Given);
        if lines.is_empty() && is_own {
            lines = select(&|line| line.has_file_name(paths));
        }
        if lines.is_empty() && (is_own || paths.is_empty()) {
            let is_only = self.lines.iter().all(|line| Some(line.sha256) == self.lines.first().map(|line| line.sha256));
            let is_selected =
                |line: &&Line| paths.is_empty() || is_only && (scope == ChecksumScope::Archive || line.name.is_none());
            lines = self.lines.iter().filter(is_selected).collect();
        }
        lines
    }
}

/// Whether a line has as many hexadecimal digits in a row as a SHA-256.
fn has_digest(line: &[u8]) -> bool {
    line.split(|byte| !byte.is_ascii_hexdigit()).any(|digits| digits.len() >= 64)
}

/// Whether PowerShell has left out the end of a name, because its window was too narrow.
fn is_cut(name: &[u8]) -> bool {
    name.ends_with(b"...") || name.ends_with("…".as_bytes())
}

/// Whether a name may have lost characters: question marks replace those that an encoding lacks.
fn is_garbled(name: &[u8]) -> bool {
    let is_whole = |name: &str| !name.contains(['?', char::REPLACEMENT_CHARACTER]);
    is_cut(name) || !std::str::from_utf8(name).is_ok_and(is_whole)
}

/// Whether a garbled name can be that of the archive at `path`: the characters that all encodings have are the same.
fn may_be(listed: &[u8], path: &Path) -> bool {
    let plain = |name: &OsStr| -> Vec<u8> {
        name.as_bytes().iter().copied().filter(|byte| byte.is_ascii() && *byte != b'?').collect()
    };
    Path::new(OsStr::from_bytes(listed)).file_name().map(plain) == path.file_name().map(plain)
}

impl Line {
    fn digest(&self) -> Option<RecordedDigest> {
        self.sha256.map(|sha256| RecordedDigest { sha256: Some(sha256), ..RecordedDigest::default() })
    }

    /// The folder that the name begins with.
    fn first_folder(&self) -> Option<&OsStr> {
        let mut parts = self.name.as_deref()?.components().filter(|part| *part != Component::CurDir);
        match (parts.next(), parts.next()) {
            (Some(Component::Normal(folder)), Some(_)) => Some(folder),
            _ => None,
        }
    }

    /// The name without `.` and `..`, and whether it led to a folder above that of the list.
    fn path(&self) -> (PathBuf, bool) {
        let mut end = PathBuf::new();
        let mut is_elsewhere = false;
        for part in self.name.iter().flat_map(|name| name.components()) {
            match part {
                Component::CurDir => {}
                Component::ParentDir => is_elsewhere |= !end.pop(),
                part => end.push(part),
            }
        }
        (end, is_elsewhere)
    }

    /// Whether the name, with the folders that it has, matches one of the archive's paths.
    fn is_about(&self, paths: &[PathBuf]) -> bool {
        let (end, is_elsewhere) = self.path();
        // `../NAME` is in the folder above the checksum file. `../FOLDER/NAME` may be beside it.
        let is_above = is_elsewhere && end.components().count() == 1;
        !end.as_os_str().is_empty() && !is_above && paths.iter().any(|path| path.ends_with(&end))
    }

    /// The same without the first folder of the name.
    fn is_below_folder_of(&self, paths: &[PathBuf]) -> bool {
        let (end, is_elsewhere) = self.path();
        let below: PathBuf = end.components().skip(1).collect();
        !below.as_os_str().is_empty() && !is_elsewhere && paths.iter().any(|path| path.ends_with(&below))
    }

    /// Whether the name is a whole path, also one of Windows, such as `C:/backups/NAME`.
    fn is_absolute(&self) -> bool {
        let bytes = self.name.as_deref().map(|name| name.as_os_str().as_bytes());
        matches!(bytes, Some([b'/', ..] | [b'A'..=b'Z' | b'a'..=b'z', b':', b'/', ..]))
    }

    fn has_file_name(&self, paths: &[PathBuf]) -> bool {
        let name = self.name.as_deref().and_then(Path::file_name);
        name.is_some() && paths.iter().any(|path| path.file_name() == name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: &str = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa";
    const B: &str = "BBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBB";

    /// The first bytes of the digests for `/srv/backups/a b.tar`; `None` if the file is not about it.
    fn parse(text: &[u8], paths: &[PathBuf], scope: ChecksumScope) -> Content {
        ChecksumList::parse(text).find(paths, scope)
    }

    fn found(text: &str, scope: ChecksumScope) -> Option<Vec<u8>> {
        match parse(text.as_bytes(), &[PathBuf::from("/srv/backups/a b.tar")], scope) {
            Content::Digests(digests) => Some(digests.iter().map(|digest| digest.sha256.unwrap()[0]).collect()),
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
            assert_eq!(found(&line, ChecksumScope::Folder), Some(vec![0xaa]), "{line}");
            assert_eq!(found(&line, ChecksumScope::Given), Some(vec![0xaa]), "{line}");
        }
        let escaped = format!("\\{A}  x\\\\y\\nz\\r");
        let paths = [PathBuf::from("/d/x\\y\nz\r")];
        assert!(matches!(parse(escaped.as_bytes(), &paths, ChecksumScope::Folder), Content::Digests(_)));
        let tagged = format!("\\SHA256 (x\\\\y\\nz\\r) = {A}");
        assert!(matches!(parse(tagged.as_bytes(), &paths, ChecksumScope::Folder), Content::Digests(_)));
    }

    #[test]
    fn lines_about_other_files_do_not_count() {
        let others = format!("{A}  other.tar\n{B}  monday/a b.tar\n{B}  b.tar\n{B}  xa b.tar\n{A}\n");
        assert_eq!(found(&others, ChecksumScope::Folder), None);
        // Given by the user, the file may come from another folder.
        assert_eq!(found(&others, ChecksumScope::Given), Some(vec![0xbb]));
        assert_eq!(found(&format!("{A}  other.tar"), ChecksumScope::Given), None);
        // The folder above has a file of the same name.
        assert_eq!(found(&format!("{A}  ../a b.tar"), ChecksumScope::Folder), None);
        assert_eq!(found(&format!("{A}  ../a b.tar\n{B}  monday/../a b.tar"), ChecksumScope::Folder), Some(vec![0xbb]));
        // An absolute name of another folder counts only if no line has the archive's own path.
        let absolute = format!("{A}  /srv/monday/a b.tar\n{B}  /srv/backups/a b.tar");
        assert_eq!(found(&absolute, ChecksumScope::Folder), Some(vec![0xbb]));
        assert_eq!(found(A, ChecksumScope::Given), Some(vec![0xaa]));
        for renamed in [format!("{A}  other.tar\n"), A.to_owned(), format!("{A}  -")] {
            assert_eq!(found(&renamed, ChecksumScope::Archive), Some(vec![0xaa]));
        }
        assert_eq!(found(&format!("{A}  other.tar\n{B}  b.tar"), ChecksumScope::Archive), None);
        // An old line and a new one.
        assert_eq!(found(&format!("{A}  a b.tar\n{B}  a b.tar"), ChecksumScope::Archive), Some(vec![0xaa, 0xbb]));
    }

    #[test]
    fn damaged_files_are_unreadable() {
        for text in ["", "\n", &A[1..], "d41d8cd98f00b204e9800998ecf8427e  a b.tar", &format!("{A}0  a b.tar"), "\u{0}"]
        {
            for scope in [ChecksumScope::Folder, ChecksumScope::Archive, ChecksumScope::Given] {
                assert!(matches!(parse(text.as_bytes(), &[], scope), Content::Unreadable(_)), "{text}");
            }
        }
    }

    #[test]
    fn names_from_other_systems_match() {
        let decomposed = format!("{A}  Mu\u{308}ller.tar");
        let utf16: Vec<u8> = decomposed.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for text in [decomposed.as_bytes(), &[b"\xff\xfe", &utf16[..]].concat()] {
            for path in ["/b/Müller.tar", "/b/Mu\u{308}ller.tar"] {
                let content = parse(text, &[PathBuf::from(path)], ChecksumScope::Folder);
                assert!(matches!(content, Content::Digests(_)), "{path}");
            }
        }
        // The folder was renamed after the list was made in the folder above it.
        let renamed = format!("{A}  old/a b.tar\n{B}  old/monday/a b.tar\n");
        assert_eq!(ChecksumList::parse(renamed.as_bytes()).common_folder(), Some(OsStr::new("old")));
        assert_eq!(found(&renamed, ChecksumScope::Folder), None);
        assert_eq!(found(&renamed, ChecksumScope::RenamedFolder), Some(vec![0xaa]));
        let windows = renamed.replace('/', "\\");
        assert_eq!(ChecksumList::parse(windows.as_bytes()).common_folder(), Some(OsStr::new("old")));
        assert_eq!(found(&windows, ChecksumScope::RenamedFolder), Some(vec![0xaa]));
        assert_eq!(ChecksumList::parse(format!("{A}  a\n{A}  old/a").as_bytes()).common_folder(), None);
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
            (b"d41d8cd98f00b204e9800998ecf8427e  M\xc3\xbcller.tar".to_vec(), true),
            (format!("{A}  a\n<td>{A}</td>").into_bytes(), true),
            (format!("{A}  M?ll.tar\n{A}  Möller.tar").into_bytes(), false),
            (b"d41d8cd98f00b204e9800998ecf8427e  a.tar".to_vec(), false),
        ] {
            let content = parse(&text, &path, ChecksumScope::Folder);
            let text = String::from_utf8_lossy(&text);
            assert_eq!(matches!(content, Content::Unreadable(_)), is_doubtful, "{text}");
            assert_eq!(matches!(content, Content::None(_)), !is_doubtful, "{text}");
        }
    }
}
