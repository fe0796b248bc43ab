//! Writes an object of any size with a multipart upload. The object becomes visible only when the upload is finished.

use std::io::{self, Write};

use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt as _, WriteMultipart};

use super::error::explained;
use super::store::wait;

/// The usual size of a part.
const PART_BYTES: u64 = 32 << 20;

/// The number of parts to plan for. S3 allows 10,000, which leaves room for an archive that is larger than expected.
const MAX_PARTS: u64 = 9_000;

/// The number of parts that are uploaded concurrently.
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

    /// Completes the upload, and replaces any existing object.
    ///
    /// # Errors
    /// A part could not be written. In that case, all parts are removed.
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

    /// Does nothing, because only parts of the full size can be sent before the end.
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Drop for Upload {
    fn drop(&mut self) {
        if let Some(upload) = self.0.take() {
            // If the store cannot be reached, its lifecycle rules have to remove the parts.
            let _ = wait(async { upload.abort().await.map_err(|error| explained(&error)) });
        }
    }
}
