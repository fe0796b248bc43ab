//! Reads the central directory and everything after it, and compares the directory with the members.

use std::ops::Range;

use veritar_core::{EntryKind, Finding, Location, code, counted, to_u64};
use veritar_io::{CHUNK_BYTES, leading_zeros};

use super::{Halt, Part, ZipWalk};
use crate::tar::EndMarker;
use crate::zip::{CentralEntry, End, MAX_END_BYTES, Record, WRAP};

/// The zip64 end record, which has wider fields than the ordinary one.
struct Zip64End {
    end: End,
    /// The offset that its locator states.
    located_offset: Option<u64>,
}

impl ZipWalk<'_> {
    pub(super) fn read_directory_and_end(&mut self) -> Result<(), Halt> {
        let start = self.layer.position();
        let (mut entries, mut links) = (0, 0);
        while self.next_record()? == Some(Record::CentralEntry) {
            let entry = self.read_record(Record::CentralEntry, CentralEntry::parse)?;
            entries += 1;
            links += u64::from(entry.kind() == EntryKind::Symlink);
            let bytes = self.members.add_entry(entry);
            self.hold(bytes)?;
        }
        if self.next_record()? == Some(Record::Signature) {
            self.read_record(Record::Signature, |_| ())?;
        }
        self.account(Part::Directory);
        let directory = start..self.layer.position();

        let zip64 = self.read_zip64_end()?;
        self.expect_record(Record::End)?;
        let end_offset = self.layer.position();
        let has_later_end = self.has_later_end_record()?;
        let end = self.read_record(Record::End, End::parse)?;
        self.account(Part::End);
        self.end_marker = EndMarker::Complete;
        self.read_trailer(end_offset, has_later_end)?;

        // The disk is a file of a set that `zip -s` has written. Its last file has the suffix `.zip`.
        let disk = zip64.as_ref().map_or(end.disk, |zip64| zip64.end.disk);
        if disk != 0 {
            let message =
                "the file is the last part of a split zip file; join the parts with `zip -s 0 FILE --out NEW`";
            self.report(&code::ZIP_UNSUPPORTED, end_offset, message.to_owned());
            self.is_complete = false;
            return Ok(());
        }

        let prefix_bytes = self.check_end(end, zip64.as_ref(), &directory, entries).unwrap_or_else(|message| {
            self.report(&code::ZIP_DAMAGED, end_offset, message);
            self.is_complete = false;
            0
        });
        if zip64.is_none() && directory.start >= WRAP {
            self.report(&code::ZIP_WRAPPED, end_offset, "offsets are stored modulo 4 GiB".to_owned());
        }
        std::mem::take(&mut self.members).compare(prefix_bytes, self.options.depth, &mut |finding| {
            self.is_complete = false;
            self.sink.finding(&finding);
        });
        self.report_unavailable_metadata(entries, links);
        Ok(())
    }

    fn read_zip64_end(&mut self) -> Result<Option<Zip64End>, Halt> {
        if self.next_record()? != Some(Record::End64) {
            return Ok(None);
        }
        let end = self.read_record(Record::End64, End::parse_zip64)?;
        self.expect_record(Record::Locator64)?;
        let located_offset = self.read_record(Record::Locator64, End::located_offset)?;
        Ok(Some(Zip64End { end, located_offset }))
    }

    fn expect_record(&mut self, kind: Record) -> Result<(), Halt> {
        if self.next_record()? == Some(kind) {
            return Ok(());
        }
        if self.layer.peek(Record::SIGNATURE_BYTES)?.len() < Record::SIGNATURE_BYTES {
            return Err(self.truncated("before its end record"));
        }
        let message = "the central directory is followed by other data instead of its end record";
        self.report(&code::ZIP_DAMAGED, self.layer.position(), message.to_owned());
        Err(Halt::Lost)
    }

    /// Whether another end record follows the next one. Programs that search from the end would use that record.
    fn has_later_end_record(&mut self) -> Result<bool, Halt> {
        let available = self.layer.peek(MAX_END_BYTES)?;
        let searched = available.get(..MAX_END_BYTES).unwrap_or(available);
        let later = searched.get(Record::End.fixed_bytes()..).unwrap_or_default();
        let found = memchr::memmem::find(later, Record::END_SIGNATURE);
        Ok(found.is_some_and(|offset| offset + Record::End.fixed_bytes() <= later.len()))
    }

    /// Reads the data after the end record. A few zeros are normal, because bsdtar fills the last block of a pipe.
    fn read_trailer(&mut self, end_offset: u64, has_later_end: bool) -> Result<(), Halt> {
        let start = self.layer.position();
        let mut has_only_zeros = true;
        while let Some(chunk) = self.layer.take(CHUNK_BYTES)? {
            has_only_zeros &= leading_zeros(&chunk.bytes) == chunk.bytes.len();
        }
        self.account(Part::Trailer);

        let bytes = self.layer.position() - start;
        if has_later_end {
            let message = "a second end record follows, so programs disagree on the members of this file";
            self.report(&code::ZIP_DIRECTORY, end_offset, message.to_owned());
        } else if self.layer.position() - end_offset > to_u64(MAX_END_BYTES) {
            let message = format!("{bytes} bytes follow the end record, so unzip will not find the central directory");
            self.report(&code::ZIP_DAMAGED, start, message);
        } else if !has_only_zeros {
            self.report(&code::ZIP_EXTRA_DATA, start, format!("{bytes} bytes of other data after the end record"));
        }
        Ok(())
    }

    /// Compares the end records with the central `directory`, which has this many `entries`. Returns the number of
    /// bytes that were put before the archive after it had been written. The stated offsets do not include them.
    fn check_end(
        &self,
        end: End,
        zip64: Option<&Zip64End>,
        directory: &Range<u64>,
        entries: u64,
    ) -> Result<u64, String> {
        if zip64.is_some_and(|zip64| !end.agrees_with(zip64.end)) {
            return Err("the end record differs from the zip64 end record".to_owned());
        }
        let stated = zip64.map_or(end, |zip64| zip64.end);
        // Programs without zip64 store the lower 16 bits of a larger count.
        let expected_entries = if zip64.is_some() { entries } else { entries & u64::from(u16::MAX) };
        if let Some(count) = [stated.entries, stated.entries_on_disk].iter().find(|count| **count != expected_entries) {
            return Err(format!("the end record counts {count} members, but the central directory lists {entries}"));
        }
        let bytes = directory.end - directory.start;
        if stated.directory_bytes != bytes {
            let stated = stated.directory_bytes;
            return Err(format!("the central directory has {bytes} bytes, but the end record says {stated}"));
        }

        let first_offset = self.members.first_offset().unwrap_or(directory.start);
        if zip64.is_some() && self.members.has_wrapped_offsets() {
            return Err("the central directory has an offset that is too small by a multiple of 4 GiB".to_owned());
        }
        let start = if zip64.is_none() && first_offset == 0 { directory.start % WRAP } else { directory.start };
        let prefix_bytes = start.checked_sub(stated.directory_offset);
        let Some(prefix_bytes) = prefix_bytes.filter(|bytes| *bytes <= first_offset && stated.directory_disk == 0)
        else {
            let (actual, stated) = (directory.start, stated.directory_offset);
            return Err(format!("the end record does not lead to the central directory at {actual}, but to {stated}"));
        };
        if zip64.is_some_and(|zip64| zip64.located_offset != Some(directory.end - prefix_bytes)) {
            return Err("the zip64 locator does not lead to the zip64 end record".to_owned());
        }
        Ok(prefix_bytes)
    }

    fn report_unavailable_metadata(&mut self, entries: u64, links: u64) {
        if self.directory.is_some() || entries == 0 || !self.is_complete {
            return;
        }
        let mut message = "the zip file was read as a stream, so modes and symbolic links were not known".to_owned();
        if links > 0 {
            message += &format!("; it has {}, which veritar read as files", counted(links, "symbolic link"));
        }
        self.sink.finding(&Finding::new(&code::ZIP_NO_METADATA, Location::at(self.options.depth, 0), message));
    }
}
