//! Archives and expected values that are made without veritar.

use std::io::{Cursor, Write};
use std::path::{Path, PathBuf};

use flate2::{Compression, write::GzEncoder};
use sha2::{Digest, Sha256};
use tar::{Builder, EntryType, Header};
use veritar::Archive;

/// The content of `data/hello.txt` in [`tar()`].
pub(crate) const HELLO: &[u8] = b"hello\n";
/// What `sha256sum` prints for [`HELLO`].
pub(crate) const HELLO_SHA256: &str = "5891b5b522d5df086d0ff0b110fbd9d21bb4fc7163af34d08286a2e846f6be03";
/// The modification time of every member of [`tar()`].
pub(crate) const MTIME: i64 = 1_700_000_000;

/// A rule file that [`tar()`] satisfies.
pub(crate) const RULES: &str = r#"
schema = 1
id = "greeting"
title = "a greeting"
product = "example"
versions = "1.0"
sources = ["the manual"]

[detect]
all = ["data/**"]

[[entry]]
id = "hello"
path = "data/hello.txt"
why = "it is the only file"

[[coverage]]
data = "greetings"
status = "included"
"#;

/// A ustar archive of six blocks: `data/`, `data/hello.txt` and its content, `data/link`, and the end-of-archive
/// marker.
pub(crate) fn tar() -> Vec<u8> {
    let mut builder = Builder::new(Vec::new());
    for (path, kind, content) in [
        ("data/", EntryType::Directory, &b""[..]),
        ("data/hello.txt", EntryType::Regular, HELLO),
        ("data/link", EntryType::Symlink, b""),
    ] {
        let mut header = Header::new_ustar();
        header.set_path(path).unwrap();
        header.set_entry_type(kind);
        header.set_size(content.len() as u64);
        header.set_mode(0o750);
        header.set_uid(1000);
        header.set_gid(100);
        header.set_username("ada").unwrap();
        header.set_groupname("users").unwrap();
        header.set_mtime(MTIME.cast_unsigned());
        header.set_device_major(0).unwrap();
        header.set_device_minor(0).unwrap();
        if kind == EntryType::Symlink {
            header.set_link_name("hello.txt").unwrap();
        }
        header.set_cksum();
        builder.append(&header, content).unwrap();
    }
    builder.into_inner().unwrap()
}

/// The start of [`tar()`], which ends after three bytes of `data/hello.txt`.
pub(crate) fn truncated_tar() -> Vec<u8> {
    tar()[..2 * 512 + 3].to_vec()
}

pub(crate) fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

pub(crate) fn sha256(bytes: &[u8]) -> [u8; 32] {
    Sha256::digest(bytes).into()
}

pub(crate) fn archive(bytes: Vec<u8>) -> Archive {
    Archive::from_reader("sample", Cursor::new(bytes))
}

/// An archive of 27 members that GnuPG encrypted with [`passphrase()`].
pub(crate) fn encrypted_path() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus/kept/ucp-mke-3.4.5.tar.gpg")
}

pub(crate) fn passphrase() -> Vec<u8> {
    let text = std::fs::read(Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus/passphrase")).unwrap();
    text.trim_ascii_end().to_vec()
}
