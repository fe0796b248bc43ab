//! Computes the checksums that an ambiguous line of a checksum file can mean.
//!
//! 128 digits can come from three programs, and a list can describe the content instead of the file. The first pass
//! only tries the most likely meaning, so that a healthy archive is usually read once.

use std::io;

use veritar_core::KnownSecrets;
use veritar_envelope::{LayerOptions, Unwrapped, open_layers};
use veritar_io::{CHUNK_BYTES, ChecksumAlgorithms, ChecksumHasher};

use crate::archive::Archive;
use crate::compare::Checksum;
use crate::digest::{ArchiveHasher, HashAlgorithms, hash_source};

/// All that is needed to read an archive and its layers again.
pub(crate) struct ChecksumPass {
    pub(crate) archive: Archive,
    pub(crate) options: LayerOptions,
    pub(crate) secrets: KnownSecrets,
}

impl ChecksumPass {
    /// Returns the checksums of the file and of its content. After an error there are none, so the doubt remains.
    pub(crate) fn run(self, algorithms: ChecksumAlgorithms) -> Vec<Checksum> {
        self.try_run(algorithms).unwrap_or_default()
    }

    fn try_run(mut self, algorithms: ChecksumAlgorithms) -> io::Result<Vec<Checksum>> {
        let (source, _) = self.archive.open().map_err(io::Error::other)?;
        let hasher = ArchiveHasher::new(HashAlgorithms::NONE, Vec::new()).with_checksums(algorithms);
        let (source, file) = hash_source(source, hasher, 1);

        let mut checksums = Vec::new();
        if let Unwrapped::Readable(mut stack) = open_layers(source, &self.options, &mut self.secrets)? {
            let has_layers = !stack.formats.is_empty();
            let mut content = ChecksumHasher::new(if has_layers { algorithms } else { ChecksumAlgorithms::default() });
            while let Some(chunk) = stack.layer.take(CHUNK_BYTES)? {
                content.update(&chunk.bytes);
            }
            stack.layer.close()?;
            checksums = content.finish();
        }
        checksums.extend_from_slice(file.checksums());
        Ok(checksums)
    }
}
