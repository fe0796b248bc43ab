//! Writes valid archives with the `tar` crate. Use `Tarball` instead if a test needs control over each block.

use std::fs::File;
use std::path::Path;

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
