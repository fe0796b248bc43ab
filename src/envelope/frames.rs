//! What frames of lz4 and zstd have in common: some are to be skipped, and a checksum is optional.

use std::io;

use veritar_core::code;

use crate::codec::DecoderContext;
use crate::layer_report::Integrity;

/// Frames by kind.
#[derive(Default)]
pub(crate) struct FrameCounts {
    skippable: u64,
    checked: u64,
    unchecked: u64,
}

impl FrameCounts {
    /// Skips the frame that begins here with the magic of a skippable one.
    pub(crate) fn skip_frame(&mut self, context: &mut DecoderContext) -> io::Result<()> {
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

    /// Counts a frame with content but no checksum, which ends at `offset`. The first is reported by `message`.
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

    /// The parameters of the layer: these counts, with those of the format between them.
    pub(crate) fn details(
        &self,
        context: &DecoderContext,
        of_format: impl IntoIterator<Item = (&'static str, String)>,
        algorithm: &str,
    ) -> Vec<(&'static str, String)> {
        let mut details = vec![("frames", context.member_count().to_string())];
        details.extend((self.skippable > 0).then(|| ("skippable", self.skippable.to_string())));
        details.extend(of_format);
        let check = match (self.checked, self.unchecked) {
            (_, 0) => algorithm,
            (0, _) => "none",
            _ => "some",
        };
        details.push(("check", check.to_owned()));
        details
    }
}
