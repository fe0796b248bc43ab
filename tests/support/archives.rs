//! Writes and compresses valid archives with other crates. Use `Tarball` instead if a test needs control over each
//! block.

use std::fs::File;
use std::io::Write as _;
use std::path::Path;

use flate2::Compression;
use flate2::write::GzEncoder;
use veritar_testkit::tarball::Tarball;
use zstd_safe::{CCtx, CParameter, compress_bound};

/// A GNU archive with regular files (name and content), followed by symbolic links (name and target).
pub fn tar_of(files: &[(&str, &[u8])], links: &[(&str, &str)]) -> Vec<u8> {
    let mut builder = tar::Builder::new(Vec::new());

    for (name, content) in files {
        let mut header = tar::Header::new_gnu();
        header.set_size(content.len() as u64);
        header.set_mode(0o600);
        builder.append_data(&mut header, name, *content).unwrap();
    }

    for (name, target) in links {
        let mut header = tar::Header::new_gnu();
        header.set_entry_type(tar::EntryType::Symlink);
        header.set_size(0);
        builder.append_link(&mut header, name, target).unwrap();
    }

    builder.into_inner().unwrap()
}

/// Writes the file `archive` with the contents of `directory`, which is called `name` in the archive.
pub fn tar_directory(archive: &Path, name: &str, directory: &Path) {
    let mut builder = tar::Builder::new(File::create(archive).unwrap());
    builder.append_dir_all(name, directory).unwrap();
    builder.finish().unwrap();
}

/// A zstd frame with a checksum.
pub fn zstd(content: &[u8]) -> Vec<u8> {
    let mut compressor = CCtx::create();
    compressor.set_parameter(CParameter::ChecksumFlag(true)).unwrap();
    let mut frame = vec![0; compress_bound(content.len())];
    let length = compressor.compress2(&mut frame[..], content).unwrap();
    frame.truncate(length);
    frame
}

fn random(bytes: usize) -> Vec<u8> {
    let mut content = vec![0; bytes];
    blake3::Hasher::new().finalize_xof().fill(&mut content);
    content
}

/// A tar of log lines that compresses to about `bytes`.
pub fn tar_of_logs(bytes: usize) -> Vec<u8> {
    let lines: Vec<_> = random(bytes).chunks(100).map(|id| [b"level=info msg=\"a new id\" id=", id].concat()).collect();
    lines
        .chunks(2000)
        .zip(0..)
        .fold(Tarball::default(), |tar, (lines, index)| tar.file(&format!("{index}.log"), &lines.concat()))
        .end()
}

/// Compresses at a low level, which is quick enough for large inputs.
pub fn quick_gzip(content: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::new(2));
    encoder.write_all(content).unwrap();
    encoder.finish().unwrap()
}
