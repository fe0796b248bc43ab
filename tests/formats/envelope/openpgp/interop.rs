//! Compares veritar with sequoia-openpgp and with the `gpg` of this machine, on every OpenPGP file of the corpora. What
//! they read, veritar must read to the same bytes, or a list has the reason why not.

use std::collections::BTreeSet;
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use sequoia_openpgp::cert::CertParser;
use sequoia_openpgp::crypto::SessionKey;
use sequoia_openpgp::packet::{PKESK, SKESK};
use sequoia_openpgp::parse::Parse as _;
use sequoia_openpgp::parse::stream::{
    DecryptionHelper, DecryptorBuilder, MessageStructure, VerificationHelper, VerifierBuilder,
};
use sequoia_openpgp::policy::StandardPolicy;
use sequoia_openpgp::serialize::stream::{Encryptor, LiteralWriter, Message};
use sequoia_openpgp::types::SymmetricAlgorithm;
use sequoia_openpgp::{Cert, KeyHandle, Packet, Result};
use support::by_tier;
use support::launch::tool;
use support::openpgp::{Gpg, bytes, corpora, files, read_with_policy};
use veritar_core::code::OPENPGP_TRAILING;
use veritar_core::{KnownSecrets, Limits, Secret};
use veritar_envelope::{TrustPolicy, detect_message};
use veritar_io::MemorySource;

const TRAILING: &str = "trailing data is an error for veritar";
const ONE_LINE: &str = "armor without any line ends; gpg does not read it either";
const CLEARTEXT: &str = "a cleartext signed message is no container";
const TEXT: &str = "text mode: gpg drops carriage returns, veritar does not convert";
const BACKEND: &str = "not supported by the pure Rust backend, and reported as such";

/// Files that sequoia-openpgp reads and veritar does not, with the reason.
const ONLY_SEQUOIA: &[(&str, &str)] = &[
    ("go-writer/go-post2020-trailing.pgp", TRAILING),
    ("go-writer/go-post2020-twice.pgp", TRAILING),
    ("sequoia/armor/literal-0-no-newlines.asc", ONE_LINE),
    ("sequoia/armor/literal-1-no-newlines.asc", ONE_LINE),
    ("sequoia/armor/literal-2-no-newlines.asc", ONE_LINE),
    ("sequoia/armor/literal-3-no-newlines.asc", ONE_LINE),
    ("sequoia/armor/literal-47-no-newlines.asc", ONE_LINE),
    ("sequoia/armor/literal-48-no-newlines.asc", ONE_LINE),
    ("sequoia/armor/literal-49-no-newlines.asc", ONE_LINE),
    ("sequoia/armor/literal-50-no-newlines.asc", ONE_LINE),
    ("sequoia/armor/literal-51-no-newlines.asc", ONE_LINE),
    ("sequoia/crypto-refresh/cleartext-signed-message.txt", CLEARTEXT),
    ("sequoia/messages/InRelease.msft", CLEARTEXT),
    ("sequoia/messages/InRelease.v3", CLEARTEXT),
    ("sequoia/messages/a-cypherpunks-manifesto.txt.cleartext.sig", CLEARTEXT),
    ("sequoia/messages/a-problematic-poem.txt.cleartext.sig", CLEARTEXT),
];

/// Files that gpg reads with exit code 0 and veritar does not, or not to the same bytes, with the reason.
const ONLY_GPG: &[(&str, &str)] = &[
    ("go-writer/go-post2020.pgp", TEXT),
    ("go-writer/go-pre2020.pgp", TEXT),
    ("sequoia/messages/InRelease.msft", CLEARTEXT),
    ("sequoia/messages/InRelease.v3", CLEARTEXT),
    ("sequoia/messages/a-cypherpunks-manifesto.txt.cleartext.sig", CLEARTEXT),
    ("sequoia/messages/a-problematic-poem.txt.cleartext.sig", CLEARTEXT),
    ("sequoia/messages/crlf-straddles-chunks.txt.sig", TEXT),
    ("sequoia/messages/encrypted/brainpoolP256r1.msg.pgp", BACKEND),
    ("sequoia/messages/encrypted/brainpoolP384r1.msg.pgp", BACKEND),
    ("sequoia/messages/encrypted/brainpoolP512r1.msg.pgp", BACKEND),
    ("sequoia/messages/encrypted/elg.msg.pgp", BACKEND),
    ("sequoia/messages/encrypted/secp256k1.msg.pgp", BACKEND),
    ("sequoia/messages/text-signature-notation-has-lf.txt.sig", TEXT),
];

/// The secrets for sequoia-openpgp.
struct Helper {
    certs: Vec<Cert>,
    passwords: Vec<String>,
}

impl VerificationHelper for &Helper {
    fn get_certs(&mut self, _: &[KeyHandle]) -> Result<Vec<Cert>> {
        Ok(Vec::new())
    }

    fn check(&mut self, _: MessageStructure<'_>) -> Result<()> {
        Ok(())
    }
}

impl DecryptionHelper for &Helper {
    fn decrypt(
        &mut self,
        pkesks: &[PKESK],
        skesks: &[SKESK],
        algorithm: Option<SymmetricAlgorithm>,
        decrypt: &mut dyn FnMut(Option<SymmetricAlgorithm>, &SessionKey) -> bool,
    ) -> Result<Option<Cert>> {
        for key in self.certs.iter().flat_map(|cert| cert.keys().unencrypted_secret()) {
            for pkesk in pkesks {
                let Ok(mut pair) = key.key().clone().into_keypair() else { continue };
                if let Some((algorithm, session)) = pkesk.decrypt(&mut pair, algorithm)
                    && decrypt(algorithm, &session)
                {
                    return Ok(None);
                }
            }
        }
        for skesk in skesks {
            for password in &self.passwords {
                if let Ok((algorithm, session)) =
                    skesk.decrypt_with_policy(&password.as_str().into(), &StandardPolicy::new())
                    && decrypt(algorithm, &session)
                {
                    return Ok(None);
                }
            }
        }
        Err(sequoia_openpgp::Error::MissingSessionKey("none".into()).into())
    }
}

fn read_with_sequoia(message: &[u8], helper: &Helper) -> Option<Vec<u8>> {
    // In 1970, no algorithm was forbidden.
    let policy = &StandardPolicy::at(std::time::SystemTime::UNIX_EPOCH);
    let mut content = Vec::new();
    let read = || -> Result<Vec<u8>> {
        DecryptorBuilder::from_bytes(message)?.with_policy(policy, None, helper)?.read_to_end(&mut content)?;
        Ok(content)
    };
    if let Ok(content) = read() {
        return Some(content);
    }
    let mut content = Vec::new();
    VerifierBuilder::from_bytes(message)
        .ok()?
        .with_policy(policy, None, helper)
        .ok()?
        .read_to_end(&mut content)
        .ok()?;
    Some(content)
}

/// The password in the file name, or those of all other files.
fn passwords(path: &Path) -> Vec<String> {
    let name = path.file_stem().unwrap().to_string_lossy().into_owned();
    match name.split_once("password-") {
        Some((_, password)) => vec![password.to_owned(), password.replace('-', " ")],
        None => vec!["secret".to_owned(), "password".to_owned()],
    }
}

fn secret_keys(folder: &Path) -> Vec<Vec<u8>> {
    let all = files(folder).into_iter().map(|path| bytes(&path));
    all.filter(|file| CertParser::from_bytes(file).into_iter().flatten().flatten().any(|cert| cert.is_tsk())).collect()
}

fn read_with_veritar(message: &[u8], passwords: &[String], keys: &[Vec<u8>]) -> Option<Vec<u8>> {
    let mut secrets = KnownSecrets {
        passphrases: passwords.iter().map(|text| Secret::new(text.as_bytes().to_vec())).collect(),
        secret_keys: keys.iter().map(|key| Secret::new(key.clone())).collect(),
        ..KnownSecrets::default()
    };
    let (source, limits) = (MemorySource::new(message.to_vec()), Limits::default());
    let trust = TrustPolicy { allow_unauthenticated: true, ..TrustPolicy::default() };
    let read = read_with_policy(source, &mut secrets, &limits, &trust);
    if read.errors().is_empty() { read.content } else { None }
}

fn short(path: &Path, folder: &Path) -> String {
    path.strip_prefix(folder).unwrap().to_str().unwrap().to_owned()
}

/// All files with their names.
fn messages(folder: &Path) -> Vec<(String, PathBuf, Vec<u8>)> {
    let all = files(folder).into_iter().map(|path| (short(&path, folder), path));
    all.map(|(name, path)| (name, bytes(&path), path)).map(|(name, bytes, path)| (name, path, bytes)).collect()
}

fn assert_listed(only: &BTreeSet<String>, list: &[(&str, &str)], tried: &[(String, PathBuf, Vec<u8>)], both: usize) {
    let is_tried = |name: &String| tried.iter().any(|(tried, ..)| tried == name);
    let listed: BTreeSet<String> = list.iter().map(|(name, _)| (*name).to_owned()).filter(is_tried).collect();
    assert_eq!(only, &listed, "of {both} files");
    assert!(both > by_tier(5, 60), "{both}");
}

#[test]
#[ignore = "needs the test files of other projects"]
fn corpora_reads_what_sequoia_reads() {
    let folder = corpora();
    let keys = secret_keys(&folder);
    let certs = keys.iter().flat_map(|key| CertParser::from_bytes(key).into_iter().flatten().flatten()).collect();
    let mut helper = Helper { certs, passwords: Vec::new() };
    let (mut only, mut both) = (BTreeSet::new(), 0);
    let messages: Vec<_> = messages(&folder).into_iter().step_by(by_tier(5, 1)).collect();
    for (name, path, message) in &messages {
        helper.passwords = passwords(path);
        let Some(theirs) = read_with_sequoia(message, &helper) else { continue };
        if read_with_veritar(message, &helper.passwords, &keys).as_ref() == Some(&theirs) {
            both += 1;
        } else {
            only.insert(name.clone());
        }
    }
    assert_listed(&only, ONLY_SEQUOIA, &messages, both);
}

#[test]
#[ignore = "needs the test files of other projects"]
fn corpora_reads_what_gpg_reads() {
    let folder = corpora();
    let Some(gpg) = Gpg::start() else { return };
    let keys = secret_keys(&folder);
    let run = |passphrase: &str, arguments: &[&str], input: &Path| {
        let mut gpg = {
            let mut command = tool("gpg");
            command.arg("--homedir").arg(gpg.home.path());
            command
        };
        gpg.args([
            "--batch",
            "--yes",
            "--quiet",
            "--no-options",
            "--pinentry-mode",
            "loopback",
            "--passphrase",
            passphrase,
        ]);
        gpg.args(arguments).arg(input).stderr(Stdio::null()).output().unwrap()
    };
    let file = gpg.home.path().join("key");
    for key in &keys {
        std::fs::write(&file, key).unwrap();
        run("", &["--import"], &file);
    }
    let (mut only, mut both) = (BTreeSet::new(), 0);
    let messages = messages(&folder);
    for (name, path, message) in &messages {
        let passwords = passwords(path);
        // Bad signatures would change the exit code. Keys and detached signatures succeed, without any output.
        let arguments = ["--skip-verify", "--max-output", "10000000", "--decrypt"];
        let theirs =
            passwords.iter().map(|password| run(password, &arguments, path)).find(|output| output.status.success());
        let Some(theirs) = theirs.filter(|output| !output.stdout.is_empty()) else { continue };
        if read_with_veritar(message, &passwords, &keys).as_ref() == Some(&theirs.stdout) {
            both += 1;
        } else {
            only.insert(name.clone());
        }
    }
    assert_listed(&only, ONLY_GPG, &messages, both);
}

/// Some files have only a SKESK. The test decrypts the session key with sequoia-openpgp and appends a message for it.
#[test]
#[ignore = "needs the test files of other projects"]
fn corpora_finds_session_keys_of_sequoia() {
    let folder = corpora().join("sequoia/messages/s2k");
    let mut count = 0;
    for (name, path, file) in messages(&folder) {
        let Some((_, password)) = name.trim_end_matches(".pgp").split_once("password-") else { continue };
        // "-1" and "-2" are file numbers; "13-times-0123456789" is 13 repetitions.
        let password = password.trim_end_matches("-1").trim_end_matches("-2");
        let password = match password.strip_prefix("13-times-") {
            Some(part) => part.repeat(13),
            None => password.to_owned(),
        };
        let Packet::SKESK(skesk) = Packet::from_bytes(&file).unwrap() else { panic!("{name}") };
        let (algorithm, key) = skesk.decrypt_with_policy(&password.as_str().into(), &StandardPolicy::new()).unwrap();
        let algorithm = algorithm.unwrap();
        let mut encrypted = Vec::new();
        let encryptor = Encryptor::with_session_key(Message::new(&mut encrypted), algorithm, key).unwrap();
        let mut writer = LiteralWriter::new(encryptor.build().unwrap()).build().unwrap();
        std::io::Write::write_all(&mut writer, b"content").unwrap();
        writer.finalize().unwrap();
        let message = [&file[..], &encrypted].concat();
        let read = read_with_veritar(&message, &[password], &[]);
        assert_eq!(read.as_deref(), Some(&b"content"[..]), "{}", path.display());
        count += 1;
    }
    assert_eq!(count, 9);
}

#[test]
fn reads_unusual_armor_as_gpg_does() {
    let plain = b"What is inside of the armor, long enough for more than one line of it, as most things are.";
    let armored = STANDARD.encode(veritar_testkit::openpgp_encrypted::literal(plain));
    let lines: Vec<&str> = armored.as_bytes().chunks(64).map(|line| std::str::from_utf8(line).unwrap()).collect();
    let crc = crc24(&veritar_testkit::openpgp_encrypted::literal(plain)).to_be_bytes();
    let sum = STANDARD.encode(&crc[1..]);
    let (begin, end, data) = ("-----BEGIN PGP MESSAGE-----", "-----END PGP MESSAGE-----", lines.join("\n"));
    let (first, rest) = data.split_at(10);
    let usual = format!("{begin}\n\n{data}\n={sum}\n{end}\n");
    let with = |between: &str| format!("{begin}\n\n{first}{between}{rest}\n={sum}\n{end}\n");
    let cases: Vec<(&str, String, &[&str], GpgResult)> = vec![
        ("as usual", usual.clone(), &[], GpgResult::Reads),
        (
            "without a checksum",
            usual.replace(&format!("={sum}\n"), ""),
            &["openpgp/armor-no-checksum"],
            GpgResult::Fails,
        ),
        ("a wrong checksum", usual.replace(&sum, "AAAA"), &["openpgp/armor-checksum"], GpgResult::Fails),
        ("CR LF", usual.replace('\n', "\r\n"), &[], GpgResult::Reads),
        ("one long line", format!("{begin}\n\n{armored}\n={sum}\n{end}\n"), &[], GpgResult::Reads),
        (
            "headers",
            usual.replacen("-----\n\n", "-----\nVersion: GnuPG v1\nComment: a: b\nCharset: UTF-8\n\n", 1),
            &[],
            GpgResult::Reads,
        ),
        ("spaces at line ends", usual.replace('\n', " \t\n"), &[], GpgResult::Reads),
        ("empty lines in the data", with("\n\n\n"), &[], GpgResult::Reads),
        ("text before", format!("hello\n\n{usual}"), &["openpgp/leading-text"], GpgResult::Reads),
        ("no newline at the end", usual.trim_end().to_owned(), &[], GpgResult::Reads),
        ("whitespace after the end", format!("{usual}\n \r\n"), &[], GpgResult::Reads),
        ("text after", format!("{usual}bye\n"), &["openpgp/trailing-data"], GpgResult::Reads),
        ("a second message", format!("{usual}{usual}"), &["openpgp/trailing-data"], GpgResult::Fails),
        // gpg skips such bytes, but fails.
        ("a form feed in the data", with("\u{c}\n"), &["openpgp/malformed"], GpgResult::Fails),
        ("an escape sequence in the data", with("\u{1b}[2K"), &["openpgp/malformed"], GpgResult::Fails),
        ("no empty line", usual.replacen("-----\n\n", "-----\n", 1), &["openpgp/malformed"], GpgResult::Fails),
        (
            "wrong END line",
            usual.replace("END PGP MESSAGE", "END PGP SIGNATURE"),
            &["openpgp/malformed"],
            GpgResult::Reads,
        ),
        ("no END line", usual.replace(end, ""), &["openpgp/truncated"], GpgResult::Reads),
        ("dash-escaped", format!("- {usual}"), NOT_DETECTED, GpgResult::Fails),
        ("quoted", usual.lines().map(|line| format!("> {line}\n")).collect(), NOT_DETECTED, GpgResult::Fails),
        ("a space before the BEGIN line", format!(" {usual}"), &["openpgp/leading-text"], GpgResult::Fails),
        ("a form feed before the BEGIN line", format!("\u{c}{usual}"), &["openpgp/leading-text"], GpgResult::Fails),
        ("an escape sequence before", format!("\u{1b}[31m\n{usual}"), &["openpgp/leading-text"], GpgResult::Reads),
    ];
    let gpg = Gpg::start();
    let mut failures = Vec::new();
    for (name, text, codes, expected) in cases {
        let is_detected = detect_message(text.as_bytes()).is_some();
        assert_eq!(is_detected, codes != NOT_DETECTED, "{name}");
        if is_detected {
            let read = support::openpgp::read(text.as_bytes(), &KnownSecrets::default());
            assert_eq!(read.codes(), codes, "{name}: {:?}", read.report);
            if read.errors().is_empty() {
                assert_eq!(read.content.as_deref(), Some(&plain[..]), "{name}");
            }
            if name == "a second message" {
                let message = read.message(&OPENPGP_TRAILING).to_owned();
                let at = format!("at byte {} of the text: another OpenPGP message", usual.len());
                assert!(message.ends_with(&at), "{message}");
            }
        }
        if let Some(gpg) = &gpg {
            let file = gpg.home.path().join("armored");
            std::fs::write(&file, &text).unwrap();
            let arguments = ["--batch", "--quiet", "--no-options", "--decrypt"];
            let output = tool("gpg").arg("--homedir").arg(gpg.home.path()).args(arguments).arg(&file).output();
            let output = output.unwrap();
            let reads = output.status.success() && output.stdout.starts_with(plain);
            if reads != (expected == GpgResult::Reads) {
                failures.push(format!("{name}: {output:?}"));
            }
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

/// In place of codes: the text is not recognised as a message.
const NOT_DETECTED: &[&str] = &["not detected"];

/// The result of gpg 2.2.
#[derive(Clone, Copy, PartialEq, Eq)]
enum GpgResult {
    /// The content, and exit code 0.
    Reads,
    Fails,
}

/// One bit at a time, as RFC 9580, section 6.1.1, writes it.
fn crc24(bytes: &[u8]) -> u32 {
    bytes.iter().fold(0x00B7_04CE, |crc, byte| {
        (0..8).fold(crc ^ u32::from(*byte) << 16, |crc, _| {
            if crc & 0x80_0000 == 0 { crc << 1 } else { (crc << 1 ^ 0x0186_4CFB) & 0x00FF_FFFF }
        })
    })
}
