//! Counts the frames of lz4 and zstd. Both formats have *skippable frames*, which hold metadata instead of content, and
//! both make the checksum of a frame optional.

use std::io;

use veritar_core::code;

use crate::codec::DecoderContext;
use crate::failure_mark::zstd_failure_mark;
use crate::layer_report::Integrity;

/// The numbers of skippable frames, and of frames with and without a checksum.
#[derive(Default)]
pub(crate) struct FrameCounts {
    skippable: u64,
    checked: u64,
    unchecked: u64,
}

impl FrameCounts {
    /// Skips the skippable frame at the current position.
    pub(crate) fn skip_frame(&mut self, context: &mut DecoderContext) -> io::Result<()> {
        if context.skip_failure_mark(&zstd_failure_mark())? {
            return Ok(());
        }
        let offset = context.position();
        let Some([_, _, _, _, size @ ..]) = context.peek(8)?.first_chunk::<8>().copied() else {
            return context.fail_truncated("a skippable frame header");
        };
        let size = u32::from_le_bytes(size);
        context.add_finding(&code::COMPRESSED_SKIPPED, offset, format!("skippable frame of {size} bytes"));
        self.skippable = self.skippable.saturating_add(1);
        if !context.skip_u64(u64::from(size).saturating_add(8))? {
            context.fail_truncated("a skippable frame")?;
        }
        Ok(())
    }

    pub(crate) fn add_checked(&mut self) {
        self.checked = self.checked.saturating_add(1);
    }

    /// Counts a frame that ends at `offset` and has content but no checksum. Only the first such frame is reported,
    /// with the text from `message`.
    pub(crate) fn add_unchecked(
        &mut self,
        context: &mut DecoderContext,
        offset: u64,
        message: impl FnOnce() -> String,
    ) {
        if self.unchecked == 0 {
            context.add_finding(&code::COMPRESSED_NO_CHECK, offset, message());
        }
        self.unchecked = self.unchecked.saturating_add(1);
    }

    pub(crate) fn integrity(&self) -> Integrity {
        if self.unchecked > 0 { Integrity::Absent } else { Integrity::Verified }
    }

    /// Lists the parameters for the layer's report: the numbers of frames, then `format_details`, then the checksum.
    pub(crate) fn details(
        &self,
        context: &DecoderContext,
        format_details: impl IntoIterator<Item = (&'static str, String)>,
        algorithm: &str,
    ) -> Vec<(&'static str, String)> {
        let mut details = vec![("frames", context.member_count().to_string())];
        if self.skippable > 0 {
            details.push(("skippable", self.skippable.to_string()));
        }
        details.extend(format_details);
        let check = match (self.checked, self.unchecked) {
            (_, 0) => algorithm,
            (0, _) => "none",
            _ => "some",
        };
        details.push(("check", check.to_owned()));
        details
    }
}
