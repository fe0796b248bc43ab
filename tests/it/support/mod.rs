//! Helpers that the tests share: paths, options, sources with any chunk sizes, and declarations of programs.

pub mod archives;
pub mod digest;
pub mod databases;
pub mod engine;
pub mod findings;
pub mod http;
pub mod wait;
pub mod launch;
pub mod members;
pub mod openpgp;
pub mod ports;
mod programs;
pub mod random;
pub mod recorded;
pub mod rows;
pub mod shell;

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};

use tempfile::TempDir;
use veritar_core::{KnownSecrets, Secret};
use veritar_io::{MemorySource, Source, SplitSource};
pub use veritar_testkit::{corpus, used_bytes};
use veritar_verify::{Archive, HashAlgorithms, Outcome, ReadOptions, VerifyOptions, verify};

use self::launch::tool;
pub use self::programs::{
    declare_installation, program, programs, python_modules, report_missing_program, search_path, search_path_with,
    with_programs,
};

pub fn root() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR"))
}

/// The path of an archive of the corpus.
pub fn at(name: &str) -> String {
    corpus().join(name).to_str().unwrap().to_owned()
}

pub fn passphrase() -> String {
    at("passphrase")
}

pub fn scratch() -> TempDir {
    tempfile::tempdir().unwrap()
}

/// The folder with test files of other projects. Prints that `test` is skipped if the folder is not set.
pub fn corpora(test: &str) -> Option<PathBuf> {
    let folder = std::env::var_os("VERITAR_CORPORA").map(PathBuf::from);
    if folder.is_none() {
        println!("skipped {test}: VERITAR_CORPORA is unset");
    }
    folder
}

pub fn is_root() -> bool {
    rustix::process::geteuid().is_root()
}

/// The codes of all findings, in their order.
pub fn finding_codes(outcome: &Outcome) -> Vec<&'static str> {
    outcome.findings.iter().map(|finding| finding.code.id).collect()
}

/// Whether `just nightly` runs the tests: it tries every case, asks other programs again, and also runs ignored tests.
pub fn is_nightly() -> bool {
    std::env::var_os("VERITAR_NIGHTLY").is_some()
}

/// The first value every day, the second at night.
pub fn by_tier<T>(every_day: T, at_night: T) -> T {
    if is_nightly() { at_night } else { every_day }
}

pub fn options(threads: usize) -> VerifyOptions {
    VerifyOptions {
        read: ReadOptions {
            threads,
            hashes: HashAlgorithms { sha256: true, blake3: true },
            archive_hashes: HashAlgorithms { sha256: true, blake3: true },
            // 2030-01-01: later than all times in the corpus, except those that test future times.
            now: Some(1_893_456_000),
            ..ReadOptions::default()
        },
        ..VerifyOptions::default()
    }
}

pub fn secrets() -> KnownSecrets {
    let (passphrase, unlock_key) = (veritar_testkit::passphrase(), veritar_testkit::unlock_key());
    KnownSecrets {
        passphrases: vec![Secret::new(passphrase)],
        unlock_keys: vec![Secret::new(unlock_key)],
        ..KnownSecrets::default()
    }
}

pub fn verify_file(path: &Path, threads: usize) -> Outcome {
    verify(Archive::at(path), &options(threads), &mut secrets()).unwrap()
}

pub fn verify_source(name: &str, source: Box<dyn Source>, threads: usize) -> Outcome {
    verify(Archive::from_source(name, source), &options(threads), &mut secrets()).unwrap()
}

/// A source that returns the bytes in one piece.
pub fn whole(bytes: &[u8]) -> Box<dyn Source> {
    Box::new(MemorySource::new(bytes.to_vec()))
}

/// A source that returns the bytes in pieces of these sizes, repeated.
pub fn pieces(bytes: &[u8], sizes: &[usize]) -> Box<dyn Source> {
    Box::new(SplitSource::split(bytes.to_vec(), sizes))
}

/// Writes an executable script. A child process writes it: a process started by another test thread could inherit the
/// open file, and running the script would then fail with "text file busy".
pub fn executable(path: &Path, text: &str) {
    let write =
        tool("sh").args(["-c", "cat > \"$0\" && chmod 755 \"$0\""]).arg(path).stdin(Stdio::piped()).spawn().and_then(
            |mut child| {
                child.stdin.take().unwrap().write_all(text.as_bytes())?;
                child.wait()
            },
        );
    assert!(write.unwrap().success());
}

/// Runs a program. Words of `arguments` that are in `paths` stand for these paths.
pub fn run_with_paths(name: &str, arguments: &str, paths: &[(&str, &Path)]) -> Output {
    let replace = |word| paths.iter().find(|(known, _)| *known == word).map_or(Path::new(word), |(_, path)| *path);
    tool(name).args(arguments.split(' ').map(replace)).output().unwrap()
}
