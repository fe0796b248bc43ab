//! `veritar unlock-swarm`: key files of Docker, and key files that openssl encrypts as other versions of Docker do.

use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use aes::Aes128;
use aes::cipher::block_padding::Pkcs7;
use aes::cipher::{BlockModeEncrypt as _, KeyIvInit as _};
use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD, URL_SAFE};
use hmac::{Hmac, KeyInit as _, Mac as _};
use support::archives::tar_directory;
use support::launch::{run, tool};
use support::program;
use support::raft::{AUTOLOCK, UNLOCK_KEY, UNLOCKED, swarm_files};
use veritar_testkit::raft::{bytes, clear, number, sealed};

/// A restored Swarm directory.
struct Restored {
    root: tempfile::TempDir,
    unlock_key: PathBuf,
}

impl Restored {
    fn new(archive: &str) -> Self {
        let root = tempfile::tempdir().unwrap();
        for (path, content) in swarm_files(archive).iter().filter(|(path, _)| !path.is_empty() && !path.ends_with('/'))
        {
            let path = root.path().join("swarm").join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(&path, content).unwrap();
            std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600)).unwrap();
        }
        let unlock_key = root.path().join("unlock-key");
        std::fs::write(&unlock_key, format!("{UNLOCK_KEY}\n")).unwrap();
        std::fs::set_permissions(&unlock_key, std::fs::Permissions::from_mode(0o600)).unwrap();
        Self { root, unlock_key }
    }

    fn directory(&self) -> PathBuf {
        self.root.path().join("swarm")
    }

    fn key_file(&self) -> PathBuf {
        self.directory().join("certificates/swarm-node.key")
    }

    fn unlock(&self, path: &Path) -> (i32, String) {
        let key = self.unlock_key.to_str().unwrap();
        let (code, out, error) = run(&["unlock-swarm", path.to_str().unwrap(), "--unlock-key-file", key]);
        let said = format!("{out}{error}");
        assert!(!said.contains(&UNLOCK_KEY[9..]) && !said.contains("raft-dek"), "{said}");
        (code, said)
    }

    /// Names in the directory of the key file.
    fn names(&self) -> Vec<String> {
        let entries = std::fs::read_dir(self.directory().join("certificates")).unwrap();
        let mut names: Vec<_> = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
        names.sort();
        names
    }
}

/// The output of openssl, which must succeed.
fn openssl(arguments: &[&str]) -> String {
    let output = tool("openssl").args(arguments).output().unwrap();
    assert!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// The public key of a key file. OpenSSL reads no other PEM headers than its own.
fn public_key(key_file: &str) -> String {
    let text = std::fs::read_to_string(key_file).unwrap();
    let without_headers: Vec<&str> = text.lines().filter(|line| !line.is_empty() && !line.contains(": ")).collect();
    let copy = format!("{key_file}.without-headers");
    std::fs::write(&copy, without_headers.join("\n") + "\n").unwrap();
    openssl(&["pkey", "-pubout", "-in", &copy])
}

#[test]
fn directory_of_docker_is_unlocked() {
    let restored = Restored::new(AUTOLOCK);
    let locked = std::fs::read(restored.key_file()).unwrap();
    std::fs::write(restored.directory().join("certificates/swarm-node.key.unlocking"), "left by a killed run").unwrap();
    let (code, said) = restored.unlock(&restored.directory());
    assert_eq!(code, 0, "{said}");
    assert!(
        said.contains("swarm-node.key is unlocked") && said.contains("docker swarm init --force-new-cluster"),
        "{said}"
    );
    assert_eq!(restored.names(), ["swarm-node.crt", "swarm-node.key", "swarm-node.key.locked", "swarm-root-ca.crt"]);
    assert_eq!(std::fs::read(restored.directory().join("certificates/swarm-node.key.locked")).unwrap(), locked);
    assert_eq!(std::fs::metadata(restored.key_file()).unwrap().mode() & 0o7777, 0o600);

    // The same headers and line ends as in a key file that Docker wrote without autolock.
    let unlocked = std::fs::read_to_string(restored.key_file()).unwrap();
    let docker = String::from_utf8(swarm_files(UNLOCKED)["certificates/swarm-node.key"].clone()).unwrap();
    let shape = |text: &str| -> Vec<(usize, String)> {
        text.lines().map(|line| (line.len(), line.split_once(": ").map_or("", |(name, _)| name).to_owned())).collect()
    };
    assert_eq!(shape(&unlocked), shape(&docker));

    // The log is decrypted without an unlock key now.
    let archive = restored.root.path().join("swarm.tar");
    tar_directory(&archive, "swarm", &restored.directory());
    let (code, out, _) = run(&["verify", archive.to_str().unwrap(), "--verbose"]);
    assert_eq!(code, 0, "{out}");
    assert!(out.contains("swarm/key-in-clear") && !out.contains("swarm/autolocked"), "{out}");

    let (code, said) = restored.unlock(&restored.key_file());
    assert_eq!(code, 0, "{said}");
    assert!(said.contains("is not locked; nothing to do"), "{said}");
    assert_eq!(std::fs::read_to_string(restored.key_file()).unwrap(), unlocked);
    if program("openssl") {
        let certificate = restored.directory().join("certificates/swarm-node.crt");
        assert_eq!(
            public_key(restored.key_file().to_str().unwrap()),
            openssl(&["x509", "-noout", "-pubkey", "-in", certificate.to_str().unwrap()])
        );
    }
}

#[test]
fn nothing_changes_after_an_error() {
    let restored = Restored::new(AUTOLOCK);
    let locked = std::fs::read(restored.key_file()).unwrap();
    let names = restored.names();
    let fails = |path: &Path, expected_code: i32, part: &str| {
        let (code, said) = restored.unlock(path);
        assert_eq!(code, expected_code, "{said}");
        assert!(said.contains(part), "{said}");
        assert_eq!(std::fs::read(restored.key_file()).unwrap(), locked);
    };
    let (code, _, error) = run(&["unlock-swarm", restored.directory().to_str().unwrap()]);
    assert_eq!(code, 2);
    assert!(error.contains("is locked; set --unlock-key-file"), "{error}");
    std::fs::write(&restored.unlock_key, UNLOCK_KEY.replace("Hq1T", "Hq1U")).unwrap();
    fails(&restored.directory(), 2, "wrong unlock key");
    std::fs::write(&restored.unlock_key, UNLOCK_KEY).unwrap();
    fails(restored.root.path().join("absent").as_path(), 2, "failed to read");
    fails(&restored.directory().join("raft"), 2, "has no certificates/swarm-node.key");
    fails(&restored.directory().join("certificates/swarm-node.crt"), 1, "PEM block is not a private key");
    let link = restored.root.path().join("link.key");
    std::os::unix::fs::symlink(restored.key_file(), &link).unwrap();
    fails(&link, 2, "symbolic link");
    assert_eq!(restored.names(), names);

    // The name for the locked file is taken by another one.
    let kept = restored.directory().join("certificates/swarm-node.key.locked");
    std::fs::write(&kept, "another").unwrap();
    fails(&restored.directory(), 4, "another file has this name; move it away");
    assert_eq!(std::fs::read(&kept).unwrap(), b"another");
    assert_eq!(restored.names().len(), names.len() + 1);
    // Killed between keeping the locked file and replacing it.
    std::fs::remove_file(&kept).unwrap();
    std::fs::hard_link(restored.key_file(), &kept).unwrap();
    assert_eq!(restored.unlock(&restored.directory()).0, 0);
    assert_eq!(std::fs::read(&kept).unwrap(), locked);
}

/// A record in a Fernet token, as in FIPS mode.
fn fernet(key: &[u8], content: &[u8]) -> Vec<u8> {
    let iv = [0x21; 16];
    let ciphertext =
        cbc::Encryptor::<Aes128>::new_from_slices(&key[16..], &iv).unwrap().encrypt_padded_vec::<Pkcs7>(content);
    let signed = [&[0x80, 0, 0, 0, 0, 0x60, 0, 0, 0][..], &iv, &ciphertext].concat();
    let mut mac = Hmac::<sha2::Sha256>::new_from_slice(&key[..16]).unwrap();
    mac.update(&signed);
    let token = URL_SAFE.encode([&signed[..], &mac.finalize().into_bytes()].concat());
    [number(1, 2), bytes(2, token.as_bytes())].concat()
}

/// Docker up to 17.06 encrypts the private key in OpenSSL's traditional format, later versions as PKCS#8.
#[test]
fn every_format_of_the_private_key_and_its_headers() {
    if !program("openssl") {
        return;
    }
    // openssl reads the password from a line of text.
    let unlock_key = *b"0123456789abcdefghijklmnopqrstuv";
    let root = tempfile::tempdir().unwrap();
    let path = |name: &str| root.path().join(name).to_str().unwrap().to_owned();
    std::fs::write(path("password"), unlock_key).unwrap();
    std::fs::write(path("unlock-key"), format!("SWMKEY-1-{}", STANDARD_NO_PAD.encode(unlock_key))).unwrap();
    let password = format!("file:{}", path("password"));
    openssl(&["ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out", &path("plain")]);
    let expected_public_key = openssl(&["pkey", "-pubout", "-in", &path("plain")]);
    let traditional = ["ec", "-in", &path("plain"), "-aes256", "-passout", &password, "-out", &path("traditional")];
    openssl(&traditional);
    let pkcs8 = ["pkcs8", "-topk8", "-in", &path("plain"), "-v2", "aes-256-cbc", "-passout", &password];
    openssl(&[&pkcs8[..], &["-v2prf", "hmacWithSHA1", "-out", &path("pkcs8")]].concat());
    openssl(&[&pkcs8[..], &["-v2prf", "hmacWithSHA256", "-out", &path("sha256")]].concat());

    let (current, pending) = ([7; 32], [8; 32]);
    let secretbox = [sealed(&unlock_key, 1, &current), sealed(&unlock_key, 2, &pending)];
    let fips = [fernet(&unlock_key, &current), fernet(&unlock_key, &pending)];
    for (name, records, label) in [
        ("traditional", &secretbox, "EC PRIVATE KEY"),
        ("pkcs8", &secretbox, "PRIVATE KEY"),
        ("pkcs8", &fips, "PRIVATE KEY"),
    ] {
        let text = std::fs::read_to_string(path(name)).unwrap();
        let [current_record, pending_record] = records.each_ref().map(|record| STANDARD.encode(record));
        let headers = format!(
            "kek-version: 9\nraft-dek: {current_record}\nraft-dek-needs-rotation: true\nraft-dek-pending: {pending_record}\n"
        );
        // OpenSSL has its own headers there, and then an empty line.
        let (begin, rest) = text.split_once('\n').unwrap();
        let separator = if rest.starts_with("Proc-Type: 4,ENCRYPTED\nDEK-Info: AES-256-CBC,") { "" } else { "\n" };
        let file = path("swarm-node.key");
        std::fs::write(&file, format!("{begin}\n{headers}{separator}{rest}")).unwrap();
        let (code, out, error) = run(&["unlock-swarm", &file, "--unlock-key-file", &path("unlock-key")]);
        assert_eq!(code, 0, "{name}: {out}{error}");
        let unlocked = std::fs::read_to_string(&file).unwrap();
        let [current, pending] = [current, pending].map(|key| STANDARD.encode(clear(&key)));
        let expected = format!(
            "-----BEGIN {label}-----\nkek-version: 0\nraft-dek: {current}\nraft-dek-needs-rotation: true\nraft-dek-pending: {pending}\n\n"
        );
        assert!(unlocked.starts_with(&expected), "{name}");
        assert_eq!(public_key(&file), expected_public_key, "{name}");
        std::fs::remove_file(path("swarm-node.key.locked")).unwrap();
    }
    // No engine writes this one, and none reads it.
    let (code, _, error) = run(&["unlock-swarm", &path("sha256"), "--unlock-key-file", &path("unlock-key")]);
    assert_eq!(code, 3, "{error}");
}
