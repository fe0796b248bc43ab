//! A verification without digests only hashes members if a checksum list turns up. Its findings must be the same.

use std::io;
use std::path::Path;

use support::shell::Shell;
use support::{corpus, options, programs, sampled, scratch, secrets};
use veritar_core::{KnownSecrets, Secret, SecretProvider};
use veritar_testkit::{encrypt, passphrase};
use veritar_verify::{HashAlgorithms, Outcome, VerifyOptions, verify};

/// Writes three files, a hard link and their list. It then changes `b` without changing its size or time.
const LISTED_FILES: &str = "seq 9000 > a; seq 100 > b; seq 50 > c; : > empty; ln b link
    sha256sum a b c empty link > SHA256SUMS
    printf X | dd of=b conv=notrunc status=none; touch -d yesterday a b c empty";

fn without_digests(threads: usize) -> VerifyOptions {
    let mut options = options(threads);
    options.read.hashes = HashAlgorithms::NONE;
    options
}

/// Verifies a file with and without digests of its members, on different numbers of threads. Returns the first outcome.
pub(super) fn verify_both_ways(path: &Path, secrets: &mut KnownSecrets) -> Outcome {
    let hashed = verify(path, &options(1), secrets).unwrap();
    let unhashed = verify(path, &without_digests(2), secrets).unwrap();
    let mut expected = hashed.clone();
    expected.content = None;
    assert_eq!(unhashed, expected, "{}", path.display());
    if support::by_tier(false, true) {
        assert_eq!(verify(path, &options(8), secrets).unwrap(), hashed, "{}", path.display());
    }
    hashed
}

#[test]
fn the_corpus_has_the_same_outcomes() {
    for directory in ["good", "bad"] {
        let entries = std::fs::read_dir(corpus().join(directory)).unwrap();
        let mut paths: Vec<_> = entries.map(|entry| entry.unwrap().path()).filter(|path| path.is_file()).collect();
        paths.sort();
        assert!(!paths.is_empty());
        for path in sampled(13, paths) {
            verify_both_ways(&path, &mut secrets());
        }
    }
}

#[test]
fn members_fail_where_sha256sum_does_wherever_the_list_is() {
    if !programs(&["zstd"]) {
        return;
    }
    let shell = Shell::new(LISTED_FILES);
    assert_eq!(shell.run("sha256sum -c --quiet SHA256SUMS").1, "b: FAILED\nlink: FAILED\n");

    for order in ["SHA256SUMS a b c empty link", "empty a b SHA256SUMS link c", "a c empty b link SHA256SUMS"] {
        for name in ["x.tar", "x.tar.gz", "x.tar.zst"] {
            shell.ok(&format!("tar -caf {name} {order}"));
            let quiet = shell.run(&format!("veritar verify -q --allow-unknown {name}"));
            assert_eq!(quiet, shell.run(&format!("veritar verify -q --allow-unknown --hash sha256 {name}")));
            assert_eq!(quiet.0, 1, "{order} in {name}: {quiet:?}");
        }
        shell.ok(&format!("mkdir -p good; cp -a {order} good; cd good; seq 100 > b; tar -cf ../x.tar {order}"));
        assert_eq!(shell.ok("veritar verify -q --allow-unknown --fail-on warning x.tar 2>&1"), "");
    }
}

/// Stands for a user who types the passphrase once, after a mistake.
struct Prompt(Option<Secret>);

impl SecretProvider for Prompt {
    fn passphrases(&mut self) -> io::Result<Vec<Secret>> {
        Ok(vec![Secret::new(b"wrong".to_vec())])
    }

    fn another_passphrase(&mut self, _: &str) -> io::Result<Option<Secret>> {
        Ok(self.0.take())
    }

    fn secret_keys(&mut self) -> io::Result<Vec<Secret>> {
        Ok(Vec::new())
    }
}

#[test]
fn the_second_pass_does_not_ask_for_the_passphrase_again() {
    let shell = Shell::new(&format!("{LISTED_FILES}; tar -cf x.tar a b c empty link SHA256SUMS"));
    let directory = scratch();
    let path = directory.path().join("x.tar.gpg");
    std::fs::write(&path, encrypt(&shell.read("x.tar"))).unwrap();

    let outcome = verify(&path, &without_digests(2), &mut Prompt(Some(Secret::new(passphrase())))).unwrap();
    assert!(support::finding_codes(&outcome).contains(&"checksum/mismatch"), "{:?}", outcome.findings);
}
