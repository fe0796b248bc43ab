//! Writes an object of any size with a multipart upload. The object becomes visible only when the upload is finished.

use std::io::{self, Write};

use object_store::path::Path;
use object_store::{MultipartUpload, ObjectStore, ObjectStoreExt as _, PutPayloadMut};
use tokio::task::JoinSet;
use veritar_core::to_usize;

use super::error::explained;
use super::store::wait;

/// The usual size of a part.
const PART_BYTES: u64 = 32 << 20;

/// The number of parts to plan for. S3 allows 10,000, which leaves room for an archive that is larger than expected.
const PLANNED_PARTS: u64 = 9_000;

/// Parts grow only after this many, because some stores need parts of equal size.
const EQUAL_PARTS: u64 = 4_000;
const PARTS_PER_DOUBLING: u64 = 250;
const MAX_DOUBLINGS: u64 = 4;

/// The number of parts in memory, which includes the one that is being filled.
const MAX_HELD_PARTS: u64 = 4;

/// Fewer parts are held if they would need more memory than this.
const MAX_HELD_BYTES: u64 = 1 << 30;

/// Returns the size of the part that follows `sent_parts` others.
fn part_bytes(sent_parts: u64, expected_bytes: u64) -> u64 {
    let planned_bytes = PART_BYTES.max(expected_bytes.div_ceil(PLANNED_PARTS));
    let equal_parts = EQUAL_PARTS.max(expected_bytes.div_ceil(planned_bytes));
    let Some(further_parts) = sent_parts.checked_sub(equal_parts) else { return planned_bytes };
    let doublings = MAX_DOUBLINGS.min(1 + further_parts / PARTS_PER_DOUBLING);
    planned_bytes.max(PART_BYTES << doublings)
}

/// An object that is being written. If this is dropped before it is finished, the parts are removed.
#[derive(Debug)]
pub struct Upload {
    upload: Box<dyn MultipartUpload>,
    part: PutPayloadMut,
    running: JoinSet<object_store::Result<()>>,
    sent_parts: u64,
    expected_bytes: u64,
    is_finished: bool,
}

impl Upload {
    pub(super) async fn start(store: &dyn ObjectStore, path: &Path, expected_bytes: u64) -> io::Result<Self> {
        let upload = store.put_multipart(path).await.map_err(|error| explained(&error))?;
        let (part, running) = (PutPayloadMut::new(), JoinSet::new());
        Ok(Self { upload, part, running, sent_parts: 0, expected_bytes, is_finished: false })
    }

    /// Completes the upload, and replaces any existing object.
    ///
    /// # Errors
    /// A part could not be written. In that case, all parts are removed.
    pub fn finish(mut self) -> io::Result<()> {
        wait(async {
            if !self.part.is_empty() {
                self.send_part();
            }
            self.wait_for_parts(0).await?;
            self.upload.complete().await.map_err(|error| explained(&error))
        })?;
        self.is_finished = true;
        Ok(())
    }

    fn send_part(&mut self) {
        self.running.spawn(self.upload.put_part(std::mem::take(&mut self.part).freeze()));
        self.sent_parts += 1;
    }

    /// Waits until at most `max_running` parts are being sent.
    async fn wait_for_parts(&mut self, max_running: u64) -> io::Result<()> {
        while self.running.len() > to_usize(max_running)
            && let Some(result) = self.running.join_next().await
        {
            result.map_err(io::Error::other)?.map_err(|error| explained(&error))?;
        }
        Ok(())
    }
}

impl Write for Upload {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let part_bytes = part_bytes(self.sent_parts, self.expected_bytes);
        let held_parts = (MAX_HELD_BYTES / part_bytes).clamp(1, MAX_HELD_PARTS);
        wait(async {
            self.wait_for_parts(held_parts - 1).await?;
            let room = to_usize(part_bytes) - self.part.content_length();
            let taken = bytes.get(..room).unwrap_or(bytes);
            self.part.extend_from_slice(taken);
            if taken.len() == room {
                self.send_part();
            }
            Ok(taken.len())
        })
    }

    /// Does nothing, because only parts of the full size can be sent before the end.
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Drop for Upload {
    fn drop(&mut self) {
        if !self.is_finished {
            // If the store cannot be reached, its lifecycle rules have to remove the parts.
            let _ = wait(async {
                self.running.shutdown().await;
                self.upload.abort().await.map_err(|error| explained(&error))
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use object_store::memory::InMemory;

    use super::*;

    const S3_PARTS: u64 = 10_000;
    const GIB: u64 = 1 << 30;

    #[test]
    fn the_parts_of_s3_hold_more_than_is_expected() {
        for (expected, needed) in [(0, 2_700), (100, 2_700), (300, 500), (4_000, 4_400)] {
            let sizes: Vec<u64> = (0..S3_PARTS).map(|sent| part_bytes(sent, expected * GIB)).collect();
            assert!(sizes.iter().sum::<u64>() >= needed * GIB, "{expected} GiB");
            assert!(sizes.iter().all(|bytes| *bytes <= GIB / 2), "{expected} GiB");
        }
    }

    #[test]
    fn no_byte_is_lost_where_the_parts_grow() {
        let (store, path) = (InMemory::new(), Path::from("archive"));
        let content = b"0123456".repeat(10 << 20);
        let mut upload = wait(Upload::start(&store, &path, 0)).unwrap();
        upload.sent_parts = EQUAL_PARTS - 1;
        upload.write_all(&content).unwrap();
        assert_eq!((upload.sent_parts, upload.part.content_length()), (EQUAL_PARTS, 38 << 20));
        upload.finish().unwrap();
        assert!(wait(async { Ok(store.get(&path).await?.bytes().await?) }).unwrap() == content);
    }
}
