//! Collects the input files of a command, so that no output overwrites them.

use std::fs::{File, Metadata};
use std::io;
use std::os::fd::AsFd;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};

use veritar_core::escaped_path;
use veritar_io::ArchivePath;
use veritar_verify::{absolute_paths, described_archive, resolved_path};

use super::ReadArgs;
use super::audit::Audit;
use crate::cli::terminal::exit::CliError;

/// The device and inode number, which are the same for all hard links to a file.
type FileId = (u64, u64);

/// The input files of one command.
#[derive(Default)]
pub(crate) struct Inputs {
    files: Vec<(PathBuf, FileId)>,
    /// The number of entries at the start of `files` that are archives.
    archives: usize,
}

impl Inputs {
    /// Collects the input files of `audit`, including the `archives` that were found.
    pub(crate) fn of_audit(args: &Audit, archives: &[ArchivePath]) -> Self {
        let mut inputs = Self::new(archives, &args.reading);
        inputs.add(&args.checks.rules.iter().map(PathBuf::from).collect::<Vec<_>>());
        inputs.add(&args.rehearsals);
        inputs
    }

    /// Collects the archives, and the files with secrets and certificates for them.
    pub(crate) fn new(archives: &[ArchivePath], typed: &ReadArgs) -> Self {
        let mut inputs = Self::default();
        for archive in archives {
            match archive {
                ArchivePath::StandardInput => inputs.add_file(Path::new("standard input"), metadata_of(io::stdin())),
                ArchivePath::File(path) => inputs.add_file(path, std::fs::metadata(path)),
                // No output goes to an object store.
                ArchivePath::Object(..) => {}
            }
        }
        inputs.archives = inputs.files.len();
        let keys = &typed.keys;
        for files in [&keys.passphrase_file, &keys.unlock_key_file, &keys.secret_key, &typed.certificate] {
            inputs.add(files);
        }
        inputs
    }

    /// Adds further input files.
    pub(crate) fn add(&mut self, paths: &[PathBuf]) {
        for path in paths {
            self.add_file(path, std::fs::metadata(path));
        }
    }

    fn add_file(&mut self, name: &Path, file: io::Result<Metadata>) {
        // Pipes and terminals can be input and output at the same time.
        let file = file.ok().filter(|file| file.is_file() || file.file_type().is_block_device());
        self.files.extend(file.map(|file| (name.to_owned(), id(&file))));
    }

    /// Returns the input that is the same file as `file`, even if it has another name.
    pub(crate) fn find(&self, file: &Metadata) -> Option<&Path> {
        self.files.iter().find(|(_, known)| *known == id(file)).map(|(path, _)| path.as_path())
    }

    /// Whether veritar would read `path` as a receipt, checksum file or signature of an archive.
    pub(crate) fn is_sidecar_file(&self, path: &Path) -> bool {
        let Some(path) = resolved_path(path) else { return false };
        let mut archives = self.files.iter().take(self.archives);
        match described_archive(&path) {
            None => false,
            // The name belongs to one archive, as with NAME.sha256.
            Some(Some(described)) => {
                let described_id = std::fs::metadata(described).ok().map(|file| id(&file));
                archives.any(|(_, archive_id)| Some(*archive_id) == described_id)
            }
            // The name applies to the whole directory, as with SHA256SUMS.
            Some(None) => archives
                .any(|(archive, _)| absolute_paths(archive).iter().any(|archive| archive.parent() == path.parent())),
        }
    }

    /// Fails if standard output or standard error is redirected into an input.
    pub(crate) fn check_streams(&self) -> Result<(), CliError> {
        let input_at = |stream: io::Result<Metadata>| self.find(&stream.ok()?);
        if input_at(metadata_of(io::stderr())).is_some() {
            // This error cannot be printed, because the message would be written into the input.
            return Err(CliError::Unprintable);
        }
        match input_at(metadata_of(io::stdout())) {
            None => Ok(()),
            Some(input) => Err(CliError::Usage(format!(
                "standard output is redirected into the input {}; redirect it to another file",
                escaped_path(input)
            ))),
        }
    }
}

fn id(file: &Metadata) -> FileId {
    (file.dev(), file.ino())
}

/// Returns the metadata of the file that a stream is redirected to.
pub(crate) fn metadata_of(stream: impl AsFd) -> io::Result<Metadata> {
    File::from(stream.as_fd().try_clone_to_owned()?).metadata()
}
