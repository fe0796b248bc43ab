//! Collects seeds from the files of the repository. Each function selects files by the suffixes of their names.

use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};

use veritar_testkit::products::Member;

pub(crate) type Seeds = Vec<Vec<u8>>;

/// The suffix that every name has.
const ANY_SUFFIX: &[&str] = &[""];

/// Reads a file, whose path is relative to the root of the repository.
pub(crate) fn file(path: &str) -> Vec<u8> {
    read(&in_repository(path))
}

/// Reads the files below a directory of the repository.
pub(crate) fn files(directory: &str, suffixes: &[&str]) -> Seeds {
    let mut paths = Vec::new();
    add_paths(&in_repository(directory), &mut paths);
    paths.retain(|path| is_selected(&path.to_string_lossy(), suffixes));
    paths.sort();
    assert!(!paths.is_empty(), "{directory} has no files with the suffixes {suffixes:?}");
    paths.iter().map(|path| read(path)).collect()
}

/// Reads all files in a directory of `fuzz/seeds`.
pub(crate) fn own(directory: &str) -> Seeds {
    files(&format!("fuzz/seeds/{directory}"), ANY_SUFFIX)
}

pub(crate) fn corpus(suffixes: &[&str]) -> Seeds {
    files("corpus", suffixes)
}

pub(crate) fn whole_corpus() -> Seeds {
    corpus(ANY_SUFFIX)
}

/// Reads the files that the released versions have written.
pub(crate) fn released(suffixes: &[&str]) -> Seeds {
    let mut seeds = Vec::new();
    for archive in files("tests/stored/recorded", &[".tar.xz"]) {
        seeds.extend(members(lzma_rust2::XzReader::new(archive.as_slice(), true), suffixes));
    }
    seeds
}

/// Reads the regular files in a tar.
pub(crate) fn members(input: impl Read, suffixes: &[&str]) -> Seeds {
    let mut archive = tar::Archive::new(input);
    let mut seeds = Vec::new();
    for member in archive.entries().expect("the archive can be read") {
        let mut member = member.expect("the archive is intact");
        let path = String::from_utf8_lossy(&member.path_bytes()).into_owned();
        if member.header().entry_type().is_file() && is_selected(&path, suffixes) {
            let mut content = Vec::new();
            member.read_to_end(&mut content).expect("the archive is intact");
            seeds.push(content);
        }
    }
    seeds
}

/// Reads all regular files in a tar of the repository.
pub(crate) fn all_members(path: &str) -> Seeds {
    members(file(path).as_slice(), ANY_SUFFIX)
}

/// Returns the paths and contents of files in a backup that the testkit has generated.
pub(crate) fn generated(backup: Vec<Member>, suffixes: &[&str]) -> Vec<(String, Vec<u8>)> {
    let selected = backup.into_iter().filter(|member| is_selected(&member.name, suffixes));
    selected.filter_map(|member| Some((member.name, member.content?))).collect()
}

/// Combines each seed with each of the `endings`, for the targets whose last bytes select how the input is used.
pub(crate) fn with_endings<const BYTES: usize>(seeds: &[Vec<u8>], endings: &[[u8; BYTES]]) -> Seeds {
    let mut combined = Vec::new();
    for seed in seeds {
        for ending in endings {
            combined.push([seed.as_slice(), ending.as_slice()].concat());
        }
    }
    combined
}

fn in_repository(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(path)
}

fn read(path: &Path) -> Vec<u8> {
    fs::read(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

fn add_paths(directory: &Path, paths: &mut Vec<PathBuf>) {
    for child in fs::read_dir(directory).unwrap_or_else(|error| panic!("{}: {error}", directory.display())) {
        let path = child.expect("the directory can be read").path();
        if path.is_dir() {
            add_paths(&path, paths);
        } else {
            paths.push(path);
        }
    }
}

fn is_selected(path: &str, suffixes: &[&str]) -> bool {
    let describes_corpus = path.ends_with(".expect") || path.ends_with("README.md");
    !describes_corpus && suffixes.iter().any(|suffix| path.ends_with(*suffix))
}
