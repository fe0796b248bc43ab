//! Files that are encrypted with age: the public test vectors, and files that the program `age` writes and checks.

use std::fs;
use std::io::{self, Read as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Output;

use bytes::Bytes;
use sha2::{Digest as _, Sha256};
use support::launch::{exit_and_output, veritar};
use support::members::add;
use support::random::Random;
use support::samples::{IDENTITY, site};
use support::{
    ENCRYPTED_UCP, allowing_unknown, by_tier, corpora, corpus, finding_codes, pieces, program, run_with_paths, scratch,
    whole,
};
use tempfile::TempDir;
use veritar::{Archive, Outcome, Verdict, verify};
use veritar_core::{Depth, KnownSecrets, Limits, Secret, code};
use veritar_envelope::{Integrity, LayerReport, OpenedLayer, open_age};
use veritar_io::{BufferedSource, ChunkStream, Source};
use veritar_testkit::gzip;
use veritar_testkit::products::pack;

const CONTENT_BYTES: usize = 64 << 10;
const CHUNK_BYTES: usize = CONTENT_BYTES + 16;

/// The size of a header with one X25519 recipient, and of the nonce after it.
const HEADER_BYTES: usize = 168 + 16;

/// Runs the program `age` in a directory that has [`IDENTITY`] in the file `identity`.
pub struct Age(TempDir);

impl Age {
    pub fn new() -> Option<Self> {
        let age = program("age").then(|| Self(scratch()))?;
        age.write("identity", format!("{IDENTITY}\n").as_bytes());
        Some(age)
    }

    fn write(&self, name: &str, content: &[u8]) {
        let path = self.0.path().join(name);
        fs::write(&path, content).unwrap();
        fs::set_permissions(path, fs::Permissions::from_mode(0o600)).unwrap();
    }

    fn run(&self, options: &str, input: &[u8]) -> Output {
        self.write("input", input);
        let (identity, input) = (self.0.path().join("identity"), self.0.path().join("input"));
        run_with_paths("age", &format!("{options} --identity KEY IN"), &[("KEY", &identity), ("IN", &input)])
    }

    pub fn encrypt(&self, content: &[u8]) -> Vec<u8> {
        self.run("--encrypt", content).stdout
    }

    fn encrypt_with_armor(&self, content: &[u8]) -> Vec<u8> {
        self.run("--encrypt --armor", content).stdout
    }

    fn veritar(&self, arguments: &str) -> (i32, String, String) {
        exit_and_output(veritar().current_dir(self.0.path()).args(arguments.split(' ')).output().unwrap())
    }
}

fn identity() -> KnownSecrets {
    KnownSecrets { secret_keys: vec![Secret::new(IDENTITY.into())], ..KnownSecrets::default() }
}

fn try_decrypt(source: Box<dyn Source>, secrets: &KnownSecrets) -> io::Result<(Vec<u8>, LayerReport)> {
    let mut content = Vec::new();
    let mut reports = match open_age(Box::new(source), Depth::default(), &Limits::default(), &mut secrets.clone())? {
        OpenedLayer::Unreadable(reports) => reports,
        OpenedLayer::Readable(mut layer) => {
            while let Some(chunk) = layer.take(usize::MAX)? {
                content.extend_from_slice(&chunk.bytes);
            }
            layer.close()?
        }
    };
    assert_eq!(reports.len(), 1);
    Ok((content, reports.remove(0)))
}

/// Decrypts a file in one piece and in many, which must give the same result.
fn decrypt(file: &[u8], secrets: &KnownSecrets) -> (Vec<u8>, LayerReport) {
    let result = try_decrypt(whole(file), secrets).unwrap();
    let sizes: &[usize] = if file.len() < 2000 { &[1] } else { &[1, 65, 4099, 70_001] };
    assert!(try_decrypt(pieces(file, sizes), secrets).unwrap() == result);
    assert_eq!(result.1.input_bytes, file.len() as u64);
    result
}

fn codes(report: &LayerReport) -> Vec<&'static str> {
    report.findings.iter().map(|finding| finding.code.id).collect()
}

fn noise(length: usize) -> Vec<u8> {
    Random::new(1).bytes(length)
}

fn verified(name: &str, file: &[u8], threads: usize) -> Outcome {
    let mut options = allowing_unknown();
    options.read.threads = threads;
    verify(Archive::from_source(name, whole(file)), &options, &mut identity()).unwrap()
}

/// A tar of three chunks. Its first member lies in the first chunk.
fn backup() -> Vec<u8> {
    let mut members = Vec::new();
    add(&mut members, "first.txt", b"bread\n");
    add(&mut members, "noise.bin", &noise(150_000));
    pack(&members)
}

/// Checks one vector, which consists of fields, an empty line and the file.
fn check_vector(path: &Path) {
    let name = path.file_name().unwrap().to_str().unwrap();
    let bytes = fs::read(path).unwrap();
    let end = memchr::memmem::find(&bytes, b"\n\n").unwrap();
    let fields = str::from_utf8(&bytes[..end]).unwrap();
    let values = |key: &'static str| fields.lines().filter_map(move |line| line.strip_prefix(key));
    let secrets = |key| values(key).map(|value| Secret::new(value.into())).collect();
    let secrets =
        KnownSecrets { passphrases: secrets("passphrase: "), secret_keys: secrets("identity: "), unlock_keys: vec![] };
    let mut file = bytes[end + 2..].to_vec();
    if values("compressed: ").next().is_some() {
        file.clear();
        flate2::read::ZlibDecoder::new(&bytes[end + 2..]).read_to_end(&mut file).unwrap();
    }

    let (content, report) = decrypt(&file, &secrets);
    let accepted: &[&str] = match (values("expect: ").next().unwrap(), name) {
        ("success", _) => &[],
        (_, "scrypt_work_factor_23") => &[code::LIMIT_REACHED.id],
        (_, "version_unsupported") => &["age/unsupported"],
        ("no match", _) => &["age/secret-wrong", "age/secret-missing", "age/unsupported"],
        ("HMAC failure", _) => &["age/integrity"],
        ("payload failure", _) => &["age/integrity", "age/truncated"],
        ("header failure" | "armor failure", _) => &["age/malformed", "age/truncated"],
        (other, _) => panic!("{name}: {other}"),
    };
    let found = codes(&report);
    assert!(found.iter().all(|id| accepted.contains(id)), "{name}: {:?}", report.findings);
    assert_eq!(found.is_empty(), accepted.is_empty(), "{name}");
    assert_eq!(report.integrity == Integrity::Verified, accepted.is_empty(), "{name}");
    // For a damaged payload, this is the digest of the chunks that may be released.
    if let Some(expected) = values("payload: ").next() {
        let digest: String = Sha256::digest(&content).iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(digest, expected, "{name}");
    }
}

#[test]
#[ignore = "needs the test files of other projects"]
fn corpora_every_public_vector_has_its_expected_result() {
    let corpora = corpora();
    let paths: Vec<_> = fs::read_dir(corpora.join("age")).unwrap().map(|entry| entry.unwrap().path()).collect();
    assert!(paths.len() >= 143);
    // Three vectors have more than 16 MiB each.
    let is_large = |path: &Path| path.file_name().unwrap().to_str().unwrap().starts_with("stream_25");
    for path in paths.iter().filter(|path| by_tier(!is_large(path), true)) {
        check_vector(path);
    }
}

#[test]
fn files_by_age_are_decrypted() {
    let Some(age) = Age::new() else { return };
    // The lengths from 39 to 41 end the armor just before, at and after the end of a line.
    for length in [0, 39, 40, 41, CONTENT_BYTES - 1, CONTENT_BYTES, CONTENT_BYTES + 1, 4 * CONTENT_BYTES] {
        let content = noise(length);
        for file in [age.encrypt(&content), age.encrypt_with_armor(&content)] {
            let (decrypted, report) = decrypt(&file, &identity());
            assert!(decrypted == content, "{length}");
            assert_eq!((report.integrity, codes(&report)), (Integrity::Verified, vec![]), "{length}");

            let (_, locked) = decrypt(&file, &KnownSecrets::default());
            assert_eq!((locked.integrity, codes(&locked)), (Integrity::Unchecked, vec!["age/secret-missing"]));
        }
    }
}

#[test]
fn damage_is_found_whenever_age_finds_it() {
    let Some(age) = Age::new() else { return };
    let content = noise(CONTENT_BYTES + 500);
    let files = [age.encrypt(&content), age.encrypt_with_armor(&content)];
    let mut random = Random::new(62);
    for round in 0..by_tier(48, 2000) {
        let mut file = files[round % 2].clone();
        let (anywhere, near) = (random.below(file.len()), random.below(300));
        let place = [anywhere, near, file.len() - 1 - near][random.below(3)];
        match random.below(4) {
            0 => file.truncate(place),
            1 => file[place] ^= 1 << random.below(8),
            2 => file.insert(place, b'A'),
            _ => _ = file.remove(place),
        }

        let oracle = age.run("--decrypt", &file);
        let (decrypted, report) = decrypt(&file, &identity());
        assert_eq!(report.integrity == Integrity::Verified, oracle.status.success(), "round {round}");
        assert_eq!(report.findings.is_empty(), oracle.status.success(), "round {round}");
        assert!(content.starts_with(&decrypted), "round {round}");
    }
}

#[test]
fn some_truncation_is_found_without_a_secret() {
    let Some(age) = Age::new() else { return };
    let file = age.encrypt(&backup());
    let second_chunk = HEADER_BYTES + CHUNK_BYTES;
    for length in [30, HEADER_BYTES - 1, HEADER_BYTES, HEADER_BYTES + 15, second_chunk + 1, second_chunk + 16] {
        let (_, report) = decrypt(&file[..length], &KnownSecrets::default());
        assert_eq!(report.integrity, Integrity::Failed, "{length}");
        assert_eq!(codes(&report).last(), Some(&"age/truncated"), "{length}");
    }
    for length in [HEADER_BYTES + 16, second_chunk, second_chunk + 17] {
        let (_, report) = decrypt(&file[..length], &KnownSecrets::default());
        assert_eq!(codes(&report), ["age/secret-missing"], "{length}");
    }
}

#[test]
fn headers_that_cannot_be_opened_are_explained() {
    let file = |stanzas: &str| format!("age-encryption.org/v1\n{stanzas}--- {}\n{}", "A".repeat(43), "x".repeat(40));
    let (key, salt) = ("B".repeat(42) + "A", "A".repeat(22));
    let cases = [
        (format!("-> ssh-ed25519 abc def\n{key}\n"), &code::AGE_UNSUPPORTED),
        (format!("-> X25519 {key}\n{key}\n"), &code::AGE_SECRET_WRONG),
        (format!("-> X25519 {key}\n{key}\n").repeat(1025), &code::AGE_UNSUPPORTED),
        (format!("-> X25519 {}\n\n", "A".repeat(200_000)), &code::AGE_UNSUPPORTED),
        (format!("-> X25519 {key}\r\n{key}\r\n"), &code::AGE_MALFORMED),
        (format!("-> scrypt {salt} 21\n{key}\n"), &code::AGE_SECRET_MISSING),
        (format!("-> scrypt {salt} 22\n{key}\n"), &code::LIMIT_REACHED),
        (format!("-> scrypt {salt} 63\n{key}\n"), &code::LIMIT_REACHED),
    ];
    for (index, (stanzas, expected)) in cases.iter().enumerate() {
        assert_eq!(codes(&decrypt(file(stanzas).as_bytes(), &identity()).1), [expected.id], "case {index}");
    }
}

/// Yields its bytes, and then fails.
struct FailingDisk(Option<Bytes>);

impl ChunkStream for FailingDisk {
    fn next(&mut self) -> io::Result<Option<Bytes>> {
        self.0.take().map(Some).ok_or_else(|| io::Error::new(io::ErrorKind::UnexpectedEof, "bad sector"))
    }
}

#[test]
fn an_error_of_the_source_is_not_damage() {
    let Some(age) = Age::new() else { return };
    let content = noise(600_000);
    for file in [age.encrypt(&content), age.encrypt_with_armor(&content)] {
        for length in [100, 500_000] {
            let source = BufferedSource::new(FailingDisk(Some(Bytes::copy_from_slice(&file[..length]))));
            assert_eq!(try_decrypt(Box::new(source), &identity()).err().unwrap().to_string(), "bad sector");
        }
    }
}

#[test]
fn nothing_is_reported_from_inside_a_damaged_file() {
    let Some(age) = Age::new() else { return };
    let mut members = Vec::new();
    add(&mut members, "../outside.txt", b"bread\n");
    add(&mut members, "noise.bin", &noise(400_000));
    let file = age.encrypt(&gzip(&pack(&members)));
    assert!(finding_codes(&verified("a.age", &file, 1)).iter().any(|id| id.starts_with("entry/")));

    let mut changed = file.clone();
    *changed.last_mut().unwrap() ^= 1;
    let truncated = &file[..HEADER_BYTES + 5 * CHUNK_BYTES];
    for (damaged, expected) in [(&changed[..], &code::AGE_INTEGRITY), (truncated, &code::AGE_TRUNCATED)] {
        for threads in [1, 3] {
            let outcome = verified("a.age", damaged, threads);
            assert_eq!((outcome.verdict, finding_codes(&outcome)), (Verdict::Fail, vec![expected.id]));
            assert_eq!(outcome.layers.iter().map(|layer| layer.format).collect::<Vec<_>>(), ["age"]);
            assert_eq!(outcome.inventory.entries, 0);
        }
    }
}

#[test]
fn an_encrypted_member_is_checked_and_a_misleading_name_fails() {
    let Some(age) = Age::new() else { return };
    let file = age.encrypt(&gzip(&backup()));
    assert_eq!(verified("site.tar", &site("db.tar.gz.age", &file), 1).verdict, Verdict::Pass);
    assert_eq!(verified("site.tar", &site("db.tar.gz.age", &file[..file.len() - 99]), 1).verdict, Verdict::Fail);

    age.write("plain.tar.age", &backup());
    let (exit, stdout, _) = age.veritar("verify --allow-unknown plain.tar.age --secret-key identity");
    assert!(exit == 1 && stdout.contains(code::OPENPGP_NOT_ENCRYPTED.id), "{stdout}");
}

#[test]
fn commands_read_identity_files_and_never_show_them() {
    let Some(age) = Age::new() else { return };
    age.write("a.tar.age", &age.encrypt(&backup()));
    let other = run_with_paths("age-keygen", "--", &[]).stdout;
    let keys = format!("{}\n{IDENTITY}\n", String::from_utf8_lossy(&other)).replace('\n', "\r\n");
    age.write("keys", keys.as_bytes());
    age.write("other", &other);
    age.write("broken", &IDENTITY.as_bytes()[..70]);
    age.write("a.tar.gpg", &fs::read(corpus().join(ENCRYPTED_UCP)).unwrap());

    let cases = [
        ("verify --allow-unknown a.tar.age --secret-key keys", 0),
        ("verify --allow-unknown a.tar.age --secret-key other --secret-key identity --format json", 0),
        ("list a.tar.age --secret-key keys", 0),
        ("extract a.tar.age --to out --secret-key keys", 0),
        ("verify --allow-unknown a.tar.age", 3),
        ("verify --allow-unknown a.tar.age --secret-key other", 3),
        ("verify --allow-unknown a.tar.age --secret-key broken", 3),
        ("verify --allow-unknown a.tar.gpg --secret-key keys", 3),
    ];
    for (command, expected) in cases {
        let (exit, stdout, stderr) = age.veritar(command);
        assert_eq!(exit, expected, "{command}: {stdout}{stderr}");
        assert_eq!(stderr.contains("warning"), command.contains("broken"), "{command}: {stderr}");
        assert!(!(stdout + &stderr).contains(&IDENTITY[16..40]), "{command}");
    }
    assert_eq!(fs::read(age.0.path().join("out/first.txt")).unwrap(), b"bread\n");
}

#[test]
fn a_repair_writes_no_unencrypted_copy() {
    let Some(age) = Age::new() else { return };
    let file = age.encrypt(&backup());
    age.write("truncated.age", &file[..100_000]);
    age.write("damaged-inside.age", &age.encrypt(&backup()[..100_000]));
    for name in ["truncated.age", "damaged-inside.age"] {
        let (exit, stdout, _) = age.veritar(&format!("repair {name} --to new --secret-key identity"));
        assert_eq!(exit, 1, "{stdout}");
        assert!(stdout.contains("--salvage") && !age.0.path().join("new").exists(), "{stdout}");
    }

    assert_eq!(age.veritar("extract truncated.age --to out --secret-key identity").0, 1);
    assert!(!age.0.path().join("out").exists());
    assert_eq!(age.veritar("extract truncated.age --to out --secret-key identity --salvage").0, 1);
    assert_eq!(fs::read(age.0.path().join("out/first.txt")).unwrap(), b"bread\n");
}

#[test]
fn a_transfer_in_text_mode_is_undone() {
    let Some(age) = Age::new() else { return };
    let file = age.encrypt(&backup());
    let lines: Vec<&[u8]> = file.split(|byte| *byte == b'\n').collect();
    let converted = lines.join(b"\r\n".as_slice());
    for (new, end) in [("from-ftp", ""), ("from-sed", "\r")] {
        age.write("converted.age", &[&converted, end.as_bytes()].concat());
        let (exit, stdout, _) = age.veritar(&format!("repair converted.age --to {new}"));
        assert!(exit == 1 && stdout.contains("age/secret-missing"), "{stdout}");

        let (exit, stdout, _) = age.veritar(&format!("repair converted.age --to {new} --secret-key identity"));
        assert!(exit == 0 && fs::read(age.0.path().join(new)).unwrap() == file, "{stdout}");
    }
}

/// The specification forbids this, so that a file with a passphrase can only come from someone who knows it.
#[test]
fn a_passphrase_beside_another_recipient_is_malformed() {
    let (salt, key) = ("A".repeat(22), "A".repeat(43));
    let file = format!("age-encryption.org/v1\n-> X25519 {key}\n{key}\n-> scrypt {salt} 10\n{key}\n--- {key}\n{key}");
    let (_, report) = try_decrypt(whole(file.as_bytes()), &identity()).unwrap();
    assert_eq!(codes(&report), ["age/malformed"]);
    assert!(report.findings[0].message.contains("second recipient"), "{report:?}");
}
