//! Opens an archive that consists of one file or of several volumes, for commands such as `list` and `cat`.

use veritar_io::ArchivePath;
use veritar_report::ArchiveFile;
use veritar_verify::{
    Archive, ArchiveDigests, ArchiveHasher, Error, FolderChecksums, HashAlgorithms, LegacyAlgorithms, ReadOptions,
    Record, sidecar_records,
};

use crate::cli::args::options;
use crate::cli::terminal::exit::CliError;

/// The files of one archive, in order. There is always at least one.
pub(crate) struct ArchiveFiles(Vec<ArchivePath>);

impl ArchiveFiles {
    /// Checks the files. `others` may begin with `first` again, as in `veritar list a.001 a.*`.
    pub(crate) fn new(first: &ArchivePath, others: &[ArchivePath]) -> Result<Self, CliError> {
        let others = others.strip_prefix(std::slice::from_ref(first)).unwrap_or(others);
        let paths: Vec<ArchivePath> = std::iter::once(first).chain(others).cloned().collect();
        options::check_archives(&paths)?;
        // Missing volumes are reported now, because each is opened only when it is reached, which can be hours later.
        for file in others.iter().filter_map(ArchivePath::file) {
            std::fs::metadata(file)
                .map_err(|error| Error::Input { archive: format!("volume {}", file.display()), error })?;
        }
        Ok(Self(paths))
    }

    pub(crate) fn paths(&self) -> &[ArchivePath] {
        &self.0
    }

    pub(crate) fn has_standard_input(&self) -> bool {
        self.0.iter().any(ArchivePath::is_standard_input)
    }

    pub(crate) fn can_be_read_again(&self) -> bool {
        self.0.iter().all(ArchivePath::can_be_read_again)
    }

    /// Reads the digests next to an archive of one file, and the signatures by `certificates`. Only a repair and a
    /// stored list need this, because they do not read the archive in the usual way.
    pub(crate) fn records(&self, certificates: &[Vec<u8>]) -> Vec<Record> {
        match self.paths() {
            [only] => sidecar_records(only, certificates, &FolderChecksums::default()),
            _ => Vec::new(),
        }
    }

    pub(crate) fn open(&self, options: &ReadOptions) -> Archive {
        self.open_each(options, |file| file)
    }

    /// Like [`Self::open`], but also computes the digests of each file while it is read.
    pub(crate) fn open_hashed(
        &self,
        options: &ReadOptions,
        (hashes, legacy): (HashAlgorithms, LegacyAlgorithms),
    ) -> (Archive, FileDigests) {
        let wants_digests = hashes.any() || legacy.any();
        if !wants_digests {
            return (self.open(options), FileDigests(Vec::new()));
        }
        let mut files = Vec::new();
        let archive = self.open_each(options, |file| {
            let digests = ArchiveDigests::default();
            files.push((file.name().to_owned(), digests.clone()));
            file.hashed(ArchiveHasher::new(hashes, Vec::new()).with_legacy(legacy), digests, options.threads)
        });
        (archive, FileDigests(files))
    }

    fn open_each(&self, options: &ReadOptions, mut prepare: impl FnMut(Archive) -> Archive) -> Archive {
        match self.paths() {
            [only] => prepare(Archive::of(only)),
            paths => Archive::of_volumes(paths.iter().map(Archive::of_file).map(prepare).collect(), options),
        }
    }
}

/// The name and the digests of each file.
pub(crate) struct FileDigests(Vec<(String, ArchiveDigests)>);

impl FileDigests {
    /// Returns the digests of the files that were read to their end.
    pub(crate) fn finish(self) -> impl Iterator<Item = ArchiveFile> {
        self.0.into_iter().filter_map(|(source, file)| {
            let digests = file.digests()?.named().chain(file.legacy_digests().iter().cloned()).collect();
            Some(ArchiveFile { source, bytes: file.bytes(), digests })
        })
    }
}
