//! Writes an object of any size in parts. It exists only once it is finished.

use std::io::{self, Write};

use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt as _, WriteMultipart};

use super::error::explained;
use super::store::wait;

/// The usual size of a part.
const PART_BYTES: u64 = 32 << 20;

/// Parts of an object. S3 allows a tenth more, because archives may be larger than expected.
const MAX_PARTS: u64 = 9_000;

/// Parts that are sent at a time.
const PARTS_AHEAD: usize = 3;

/// An object that is being written. If this is dropped before it is finished, the parts are removed.
#[derive(Debug)]
pub struct Upload(Option<WriteMultipart>);

impl Upload {
    pub(super) async fn start(store: &dyn ObjectStore, path: &Path, expected_bytes: u64) -> io::Result<Self> {
        let upload = store.put_multipart(path).await.map_err(|error| explained(&error))?;
        let part_bytes = PART_BYTES.max(expected_bytes.div_ceil(MAX_PARTS));
        let part_bytes = usize::try_from(part_bytes).map_err(io::Error::other)?;
        Ok(Self(Some(WriteMultipart::new_with_chunk_size(upload, part_bytes))))
    }

    /// Completes the object, and replaces one that is there.
    ///
    /// # Errors
    /// A part could not be written. All are removed.
    pub fn finish(mut self) -> io::Result<()> {
        let Some(upload) = self.0.take() else { return Ok(()) };
        wait(async { upload.finish().await.map(drop).map_err(|error| explained(&error)) })
    }
}

impl Write for Upload {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let Some(upload) = &mut self.0 else { return Err(io::ErrorKind::BrokenPipe.into()) };
        wait(async {
            upload.wait_for_capacity(PARTS_AHEAD).await.map_err(|error| explained(&error))?;
            upload.write(bytes);
            Ok(bytes.len())
        })
    }

    /// Parts have a fixed size, so that nothing can be flushed before the end.
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Drop for Upload {
    fn drop(&mut self) {
        if let Some(upload) = self.0.take() {
            // A store that cannot be reached now removes the parts by its own rules.
            let _ = wait(async { upload.abort().await.map_err(|error| explained(&error)) });
        }
    }
}
