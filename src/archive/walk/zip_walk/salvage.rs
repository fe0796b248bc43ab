//! Reads every member of a damaged zip file that still has its header.

use bytes::Bytes;
use veritar_core::{code, to_u64};
use veritar_io::{MemorySource, Source};

use super::member::DataEnd;
use super::{Halt, Part, ZipWalk};
use crate::zip::{Record, Remains};

/// A damaged member may claim the bytes of later ones. The file is read at most this many more times for them.
const MAX_REREADINGS: u64 = 4;

impl ZipWalk<'_> {
    pub(super) fn salvage_members(&mut self, file: &Bytes, remains: &Remains) -> Result<(), Halt> {
        let mut allowed_bytes = to_u64(file.len()).saturating_mul(MAX_REREADINGS);
        // Headers before this offset are part of an intact member's content.
        let mut certain_end = 0;
        // Headers before this offset are part of a damaged member's content, unless the directory lists them.
        let mut likely_end = 0;
        for &offset in &remains.headers {
            let position = self.layer.position();
            let is_listed = remains.directory.at(offset).is_some();
            let is_in_truncated_member = position == to_u64(file.len());
            let is_member = is_listed || offset == position || !(remains.has_all_entries || is_in_truncated_member);
            let reread_bytes = position.saturating_sub(offset);
            let is_content = offset < certain_end || (offset < likely_end && !is_listed);
            if is_content || !is_member || reread_bytes > allowed_bytes {
                continue;
            }
            allowed_bytes -= reread_bytes;
            self.seek(file, offset)?;

            let was_complete = std::mem::replace(&mut self.is_complete, true);
            match self.read_member() {
                Ok(_) if self.is_complete => certain_end = self.layer.position(),
                Ok(DataEnd::AsStated) if self.next_record()?.is_some() => likely_end = self.layer.position(),
                Ok(_) | Err(Halt::Lost) if !self.is_limited => {}
                result => return result.map(drop),
            }
            self.is_complete &= was_complete;
        }
        if self.next_record()?.is_none_or(|record| record == Record::LocalHeader) && !self.is_complete {
            return Err(Halt::Lost);
        }
        Ok(())
    }

    fn seek(&mut self, file: &Bytes, offset: u64) -> Result<(), Halt> {
        let position = self.layer.position();
        let source: Box<dyn Source> = Box::new(MemorySource::new(file.clone()));
        *self.layer = Box::new(source);
        self.layer.skip(offset)?;
        if offset > position {
            self.report(&code::ZIP_EXTRA_DATA, position, format!("{} bytes without a member", offset - position));
            self.account(Part::Lost);
        }
        Ok(())
    }
}
