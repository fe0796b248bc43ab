//! Helpers that the test programs share: paths, options, sources with any chunk sizes, declarations of programs, and
//! real servers. Unlike the testkit, this crate uses veritar's own crates.

#![expect(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "tests fail by panicking")]
#![expect(clippy::print_stdout, reason = "a subprocess reports to its test on standard output")]
#![expect(clippy::new_without_default, reason = "these helpers create files, which no default value should do")]
#![expect(missing_docs, reason = "the crate is not published, and most helpers are named after their result")]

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
pub mod status;
pub mod etcd;
pub mod postgres;
pub mod raft;
pub mod rules;
pub mod audits;
pub mod machine;
pub mod products;
pub mod samples;
pub mod signing;
pub mod registry;
pub mod subprocess;

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};

use rustix::fs::{Gid, Uid};
use rustix::thread::{set_thread_groups, set_thread_res_gid, set_thread_res_uid};
use tempfile::TempDir;
use veritar_core::{KnownSecrets, Secret};
use veritar_io::{MemorySource, Source, SplitSource};
use veritar_verify::{Archive, HashAlgorithms, Outcome, ReadOptions, VerifyOptions, verify};

use self::launch::tool;

pub use veritar_testkit::needs::{Need, has, skip};
pub use veritar_testkit::tier::{by_tier, is_nightly, sampled};
pub use veritar_testkit::{corpus, used_bytes};

pub use self::programs::{
    declare_installation, program, programs, python_modules, search_path, search_path_with, with_programs,
};

/// The number of the user nobody, and of its group.
pub const NOBODY: u32 = 65_534;

/// `good/ucp-mke-3.4.5.tar` after `gpg --symmetric --s2k-count 1048576`, relative to the corpus. It opens 60 times as
/// fast as the copy in `kept`, which has gpg's defaults.
pub const ENCRYPTED_UCP: &str = "../tests/data/ucp-mke-3.4.5.tar.gpg";

/// The top directory of the repository.
pub fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).unwrap().to_owned()
}

/// The directory `target/tmp`, which holds what `.ci/install` downloads and what the tests share.
pub fn shared_files() -> PathBuf {
    Path::new(launch::veritar_path()).ancestors().nth(2).unwrap().join("tmp")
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

/// The directory with the test files of other projects, which are not in the repository.
///
/// A test that calls this function is marked as ignored, and its name begins with `corpora_`. The stage `corpora` of
/// `.ci/run` selects it by that name. The directory has these parts:
///
/// | path | source |
/// |---|---|
/// | `tar/go` | The test archives of Go's `archive/tar` and of tar-split |
/// | `tar/tar-rs`, `tar/cpython`, `tar/node-tar` | The test archives of tar-rs, CPython's `Lib/test` and node-tar |
/// | `tar/differentials` | Archives on which readers disagree |
/// | `tar/readings.json` | What GNU tar 1.34, bsdtar 3.6.2 and Python 3.11 read from each tar |
/// | `openpgp/sequoia` | The test data of sequoia-openpgp |
/// | `openpgp/go-crypto` | The integration vectors of ProtonMail's go-crypto |
/// | `openpgp/gpg-2.2.40`, `openpgp/go-writer` | Messages as gpg 2.2.40 and Go's `x/crypto/openpgp` write them |
/// | `xz`, `zstd`, `zip` | `tests/files` of XZ Utils, zstd's golden files, and the zip files of libarchive's tests |
/// | `age` | The test vectors of C2SP's CCTV |
pub fn corpora() -> PathBuf {
    let thread = std::thread::current();
    assert!(thread.name().is_some_and(|test| test.contains("::corpora_")), "the name must begin with `corpora_`");
    std::env::var_os("VERITAR_CORPORA").expect("VERITAR_CORPORA names the test files of other projects").into()
}

pub fn is_root() -> bool {
    rustix::process::geteuid().is_root()
}

/// Returns whether the tests run as root. If not, the running test is skipped.
#[must_use]
pub fn has_root() -> bool {
    has(Need::Root, is_root())
}

/// Runs `work` as the user nobody, on a thread of its own. The test must run as root, and must have declared the
/// programs that `work` starts.
pub fn as_nobody<T: Send>(work: impl FnOnce() -> T + Send) -> T {
    let work = with_programs(work);
    let (gid, uid) = (Gid::from_raw(NOBODY), Uid::from_raw(NOBODY));
    std::thread::scope(|scope| {
        let thread = scope.spawn(|| {
            set_thread_groups(&[]).unwrap();
            set_thread_res_gid(gid, gid, gid).unwrap();
            set_thread_res_uid(uid, uid, uid).unwrap();
            work()
        });
        thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

/// The codes of all findings, in their order.
pub fn finding_codes(outcome: &Outcome) -> Vec<&'static str> {
    outcome.findings.iter().map(|finding| finding.code.id).collect()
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

/// The options of `--allow-unknown`.
pub fn allowing_unknown() -> VerifyOptions {
    options(1).allow_unknown()
}
