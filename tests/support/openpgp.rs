//! Reads OpenPGP messages with veritar, and writes them with gpg.

use std::path::{Path, PathBuf};

use veritar_core::code::{self, Severity};
use veritar_core::{Depth, KnownSecrets, Limits, Secret, SecretProvider};
use veritar_envelope::{Format, LayerReport, OpenedLayer, TrustPolicy, open_openpgp};
use veritar_io::{MemorySource, Source, SplitSource};

use crate::launch::tool;
use crate::{by_tier, program};

#[derive(Debug, PartialEq)]
pub struct ReadResult {
    /// `None` if the message could not be opened.
    pub content: Option<Vec<u8>>,
    pub report: LayerReport,
}

impl ReadResult {
    pub fn codes(&self) -> Vec<&'static str> {
        self.report.findings.iter().map(|finding| finding.code.id).collect()
    }

    pub fn errors(&self) -> Vec<&'static str> {
        let errors = self.report.findings.iter().filter(|finding| finding.severity == Severity::Error);
        errors.map(|finding| finding.code.id).collect()
    }

    pub fn detail(&self, name: &str) -> Option<&str> {
        self.report.details.iter().find(|(known, _)| *known == name).map(|(_, value)| value.as_str())
    }

    /// The message of the first error.
    pub fn first_error(&self) -> String {
        let error = self.report.findings.iter().find(|finding| finding.severity == Severity::Error);
        error.map(|finding| finding.message.clone()).unwrap_or_default()
    }

    pub fn message(&self, code: &'static code::Code) -> &str {
        self.report.findings.iter().find(|finding| finding.code == code).map_or("", |finding| &finding.message)
    }
}

pub fn read_from(source: impl Source + 'static, secrets: &mut dyn SecretProvider, limits: &Limits) -> ReadResult {
    read_with_policy(source, secrets, limits, &TrustPolicy::default())
}

pub fn read_with_policy(
    source: impl Source + 'static,
    secrets: &mut dyn SecretProvider,
    limits: &Limits,
    trust: &TrustPolicy,
) -> ReadResult {
    // Unsplit input on one thread, split input on several: the results must be equal.
    let threads = if source.shared_bytes().is_some() { 1 } else { 3 };
    let raw: Box<dyn Source> = Box::new(source);
    let opening = open_openpgp(Box::new(raw), Depth(1), limits, trust, secrets, threads).expect("memory can be read");
    let (content, reports) = match opening {
        OpenedLayer::Unreadable(reports) => (None, reports),
        OpenedLayer::Readable(mut layer) => {
            let mut content = Vec::new();
            while let Some(chunk) = layer.take(usize::MAX).expect("memory can be read") {
                assert_eq!(chunk.offset, content.len() as u64);
                assert!(!chunk.bytes.is_empty());
                content.extend_from_slice(&chunk.bytes);
            }
            (Some(content), layer.close().expect("memory can be read"))
        }
    };
    let [report] = <[LayerReport; 1]>::try_from(reports).expect("one report");
    assert_eq!((report.format, report.depth), (Format::OpenPgp, Depth(1)));
    if let Some(content) = &content {
        assert_eq!(report.output_bytes, content.len() as u64);
    }
    ReadResult { content, report }
}

pub fn known(passphrases: &[&str], secret_keys: &[Vec<u8>]) -> KnownSecrets {
    KnownSecrets {
        passphrases: passphrases.iter().map(|text| Secret::new(text.as_bytes().to_vec())).collect(),
        secret_keys: secret_keys.iter().map(|bytes| Secret::new(bytes.clone())).collect(),
        ..KnownSecrets::default()
    }
}

/// Reads `bytes` unsplit and split in several ways; the results must be equal.
pub fn read(bytes: &[u8], secrets: &KnownSecrets) -> ReadResult {
    let limits = Limits::default();
    let expected = read_from(MemorySource::new(bytes.to_vec()), &mut secrets.clone(), &limits);
    assert_eq!(expected.report.input_bytes, bytes.len() as u64, "every byte is read");
    let splits: &[&[usize]] = if bytes.len() < 200_000 { &[&[1], &[7, 1, 511, 3], &[4_093]] } else { &[&[65_537]] };
    let skips_single_bytes = splits.len() > 1 && bytes.len() > by_tier(5000, usize::MAX);
    for sizes in splits.iter().skip(skips_single_bytes.into()) {
        let split = read_from(SplitSource::split(bytes.to_vec(), sizes), &mut secrets.clone(), &limits);
        assert_eq!(split.report, expected.report, "split into {sizes:?}");
        assert!(split.content == expected.content, "split into {sizes:?}");
    }
    expected
}

pub fn secret() -> KnownSecrets {
    known(&["secret"], &[])
}

/// The OpenPGP files of other projects; see [`crate::corpora`].
pub fn corpora() -> PathBuf {
    crate::corpora().join("openpgp")
}

pub fn files(folder: &Path) -> Vec<PathBuf> {
    let mut paths = Vec::new();
    for entry in std::fs::read_dir(folder).expect("a folder") {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            paths.extend(files(&path));
        } else {
            paths.push(path);
        }
    }
    paths.sort();
    assert!(!paths.is_empty());
    paths
}

pub fn bytes(path: &Path) -> Vec<u8> {
    std::fs::read(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

pub fn assert_complete(read: &ReadResult, plain: &[u8], name: &str) {
    assert!(read.content.as_deref() == Some(plain), "{name}: {:?}", read.report);
    assert_eq!(read.errors(), [""; 0], "{name}: {:?}", read.report);
}

/// Pseudorandom bytes, the same in every run.
pub fn noise(length: usize) -> Vec<u8> {
    let mut state: u64 = 0x9e37_79b9_7f4a_7c15;
    (0..length)
        .map(|_| {
            state ^= state << 13;
            state ^= state >> 7;
            state ^= state << 17;
            (state >> 32) as u8
        })
        .collect()
}

/// Runs `gpg` in a temporary home.
pub struct Gpg {
    pub home: tempfile::TempDir,
}

impl Gpg {
    /// `None` where gpg is not installed.
    pub fn start() -> Option<Self> {
        if !program("gpg") {
            return None;
        }
        let home = tempfile::tempdir().expect("a folder");
        // By default, the agent protects each exported key with 65 million hashed octets.
        std::fs::write(home.path().join("gpg-agent.conf"), "s2k-count 65536\n").expect("a file");
        Some(Self { home })
    }

    pub fn run(&self, arguments: &[&str]) -> Vec<u8> {
        let output = tool("gpg")
            .arg("--homedir")
            .arg(self.home.path())
            .args([
                "--batch",
                "--yes",
                "--quiet",
                "--no-options",
                "--pinentry-mode",
                "loopback",
                "--passphrase",
                "secret",
            ])
            .args(arguments)
            .output()
            .expect("gpg runs");
        assert!(output.status.success(), "gpg {arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
        output.stdout
    }

    pub fn fingerprint(&self, user: &str) -> String {
        let listing = String::from_utf8(self.run(&["--with-colons", "--list-keys", user])).expect("text");
        let line = listing.lines().find(|line| line.starts_with("fpr:")).expect("a fingerprint");
        line.split(':').nth(9).expect("a field").to_owned()
    }

    /// Runs gpg on `input`, passed as a file so that gpg can write definite lengths.
    pub fn on(&self, input: &[u8], arguments: &[&str]) -> Vec<u8> {
        let file = self.home.path().join("input");
        std::fs::write(&file, input).expect("a file");
        let file = file.to_str().expect("a path");
        self.run(&[&["--output", "-"], arguments, &[file]].concat())
    }
}

impl Drop for Gpg {
    fn drop(&mut self) {
        let _ = tool("gpgconf").arg("--homedir").arg(self.home.path()).args(["--kill", "gpg-agent"]).status();
    }
}
