//! Compares the files that GNU tar, bsdtar, Python and BusyBox restore from an archive with the content that veritar
//! hashes.

mod misplaced;
mod mutation;

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Child, ChildStdout, Stdio};

use sha2::{Digest as _, Sha256};
use support::launch::tool;
use support::rows::Row;
use support::{program, root};
use veritar_core::{EntryKind, hex, normalized};

/// A restored file, directory or link.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Node {
    Directory,
    /// Size and SHA-256.
    File(u64, String),
    Symlink(String),
    Special,
}

impl Node {
    fn file(content: &[u8]) -> Self {
        Self::File(content.len() as u64, hex(&<[u8; 32]>::from(Sha256::digest(content))))
    }
}

type Tree = BTreeMap<String, Node>;

/// The tree that extracting these members gives.
fn expected_tree(rows: &[Row]) -> Tree {
    let mut tree = Tree::new();
    let key = |path: &str| String::from_utf8_lossy(&normalized(path.as_bytes())).into_owned();
    for row in rows {
        let path = key(&row.path);
        let node = match row.kind {
            EntryKind::Directory => Node::Directory,
            EntryKind::Symlink => Node::Symlink(row.link.clone()),
            EntryKind::Hardlink => match tree.get(&key(&row.link)) {
                Some(target) => target.clone(),
                None => continue,
            },
            EntryKind::Character | EntryKind::Block | EntryKind::Fifo => Node::Special,
            kind if kind.is_file() => Node::File(row.size, row.sha256.clone().unwrap_or_default()),
            _ => continue,
        };
        for (slash, _) in path.match_indices('/') {
            tree.entry(path[..slash].to_owned()).or_insert(Node::Directory);
        }
        if !path.is_empty() {
            tree.insert(path, node);
        }
    }
    tree
}

/// The tree below a folder.
fn tree_at(folder: &Path) -> Tree {
    fn add(tree: &mut Tree, folder: &Path, prefix: &str) {
        // A member's mode may forbid reading it.
        let _ = std::fs::set_permissions(folder, PermissionsExt::from_mode(0o700));
        for entry in std::fs::read_dir(folder).unwrap() {
            let entry = entry.unwrap();
            let path = format!("{prefix}{}", String::from_utf8_lossy(entry.file_name().as_bytes()));
            let kind = entry.file_type().unwrap();
            let node = if kind.is_dir() {
                add(tree, &entry.path(), &format!("{path}/"));
                Node::Directory
            } else if kind.is_symlink() {
                Node::Symlink(String::from_utf8_lossy(entry.path().read_link().unwrap().as_os_str().as_bytes()).into())
            } else if kind.is_file() {
                let _ = std::fs::set_permissions(entry.path(), PermissionsExt::from_mode(0o600));
                Node::file(&std::fs::read(entry.path()).unwrap())
            } else {
                Node::Special
            };
            tree.insert(path, node);
        }
    }
    let mut tree = Tree::new();
    add(&mut tree, folder, "");
    tree
}

/// What one reader restored, and its first error.
struct Restored {
    reader: &'static str,
    tree: Tree,
    error: String,
}

/// Extracts archives with all readers.
struct Readers {
    folder: tempfile::TempDir,
    helper: Child,
    answers: BufReader<ChildStdout>,
    has_busybox: bool,
}

impl Readers {
    /// Starts the readers, unless one is not installed.
    fn start() -> Option<Self> {
        if !["tar", "bsdtar", "python3"].iter().all(|name| program(name)) {
            return None;
        }
        // Memory is much faster than a disk for thousands of small files.
        let memory = Path::new("/dev/shm");
        let folder = if memory.is_dir() { tempfile::tempdir_in(memory) } else { tempfile::tempdir() }.unwrap();
        let mut helper = tool("python3")
            .arg(root().join("tests/formats/archive/readers/extract.py"))
            .env("LC_ALL", "C.UTF-8")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let answers = BufReader::new(helper.stdout.take().unwrap());
        Some(Self { folder, helper, answers, has_busybox: program("busybox") })
    }

    fn extract(&mut self, archive: &[u8]) -> [Restored; 3] {
        let (path, target) = (self.folder.path().join("archive.tar"), self.folder.path().join("restored"));
        std::fs::write(&path, archive).unwrap();
        let _ = std::fs::remove_dir_all(&target);
        std::fs::create_dir(&target).unwrap();
        writeln!(self.helper.stdin.as_ref().unwrap(), "{}\t{}", path.display(), target.display()).unwrap();
        let gnu = run(&["tar", "--no-same-owner", "--no-same-permissions"], &path, &target.join("tar"));
        let mut answer = String::new();
        self.answers.read_line(&mut answer).unwrap();
        let (bsdtar, python) = answer.trim_end_matches('\n').split_once('\t').expect("two errors");
        let restored =
            |reader, error: &str| Restored { reader, tree: tree_at(&target.join(reader)), error: error.into() };
        [restored("tar", &gnu), restored("bsdtar", bsdtar), restored("python", python)]
    }

    /// Extracts with BusyBox if it is installed. It ignores pax headers, so archives with them are left out.
    fn extract_with_busybox(&self, archive: &[u8]) -> Option<Restored> {
        let has_pax = archive
            .chunks(512)
            .any(|block| block.get(257..262) == Some(b"ustar") && matches!(block.get(156), Some(b'x' | b'X' | b'g')));
        if has_pax || !self.has_busybox {
            return None;
        }
        let (path, target) = (self.folder.path().join("archive.tar"), self.folder.path().join("busybox"));
        std::fs::write(&path, archive).unwrap();
        let _ = std::fs::remove_dir_all(&target);
        let error = run(&["busybox", "tar", "-o"], &path, &target);
        Some(Restored { reader: "busybox", tree: tree_at(&target), error })
    }

    /// Extracts with the program bsdtar, which adds a few steps to its library.
    fn extract_with_bsdtar(&self, archive: &[u8]) -> Tree {
        let (path, target) = (self.folder.path().join("archive.tar"), self.folder.path().join("again"));
        std::fs::write(&path, archive).unwrap();
        let _ = std::fs::remove_dir_all(&target);
        run(&["bsdtar", "--no-same-owner", "--no-same-permissions"], &path, &target);
        tree_at(&target)
    }
}

impl Drop for Readers {
    fn drop(&mut self) {
        drop(self.helper.stdin.take());
        let _ = self.helper.wait();
    }
}

/// Runs a program that extracts `archive`, and returns the first line of its errors if it failed.
fn run(command: &[&str], archive: &Path, target: &Path) -> String {
    std::fs::create_dir(target).unwrap();
    let (program, options) = command.split_first().unwrap();
    let result = tool(program)
        .args(options)
        .args(["-x", "-f"])
        .arg(archive)
        .current_dir(target)
        .env("LC_ALL", "C.UTF-8")
        .stdin(Stdio::null())
        .output()
        .unwrap();
    let errors = String::from_utf8_lossy(&result.stderr);
    if result.status.success() { String::new() } else { errors.lines().next().unwrap_or("failed").to_owned() }
}
