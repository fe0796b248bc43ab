//! Keeps the records of thousands of archives in little memory. An audit judges their summaries, and reports unpack one after another.
//!
//! While archives are verified, only one buffer grows. Small allocations that stay would keep the allocator from reusing the large ones
//! of the decoders between them: that took 30 KB for each archive.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::Range;

use lz4_flex::block::{compress_prepend_size_with_dict, decompress_size_prepended_with_dict};
use veritar_core::code::Severity;
use veritar_verify::document::{ArchiveRecord, Finding, RegistryBlobs, Rule};

use crate::assessment::Audit;
use crate::checks::MAX_REPEATED;

/// Longer lists of blobs stay as they are: they do not compress, and the summary needs them anyway.
const MAX_PACKED_BLOBS: usize = 100;

/// Records as compressed JSON.
#[derive(Debug, Default)]
pub struct PackedRecords {
    bytes: Vec<u8>,
    /// The first record of each rule set. Later ones mostly repeat its text.
    dictionaries: Vec<Vec<u8>>,
    dictionary_of_rules: BTreeMap<String, usize>,
    /// In the order of the summaries.
    listed: Vec<PackedRecord>,
}

/// Where a record is in its [`PackedRecords`].
#[derive(Debug)]
pub struct PackedRecord {
    bytes: Range<usize>,
    dictionary: usize,
    blobs: Option<Box<RegistryBlobs>>,
}

impl PackedRecords {
    /// Packs what a report says about an archive. Its place in the audit is given by [`push`](Self::push).
    pub fn pack(&mut self, mut record: ArchiveRecord) -> PackedRecord {
        let is_long = |blobs: &mut RegistryBlobs| {
            let of_images: usize = blobs.images.iter().map(|image| 1 + image.blobs.len()).sum();
            blobs.stored.len() + of_images + blobs.unused.len() + blobs.optional.len() > MAX_PACKED_BLOBS
        };
        let blobs = record.blobs.take_if(is_long).map(Box::new);
        // Without its JSON, unpacking it fails.
        let json = serde_json::to_vec(&record).unwrap_or_default();
        let rules = record.rules.first().map(|rules| rules.id.clone()).unwrap_or_default();
        let dictionary = *self.dictionary_of_rules.entry(rules).or_insert_with(|| {
            self.dictionaries.push(json.clone());
            self.dictionaries.len() - 1
        });
        let start = self.bytes.len();
        self.bytes.extend(compress_prepend_size_with_dict(&json, self.dictionary(dictionary)));
        PackedRecord { bytes: start..self.bytes.len(), dictionary, blobs }
    }

    /// Gives a record the next index, and returns it for its [summary](summarize).
    ///
    /// # Errors
    /// It was packed elsewhere.
    pub fn push(&mut self, mut packed: PackedRecord) -> io::Result<ArchiveRecord> {
        let record = self.unpack(&packed)?;
        let blobs = packed.blobs.take().map(|blobs| *blobs).or(record.blobs);
        self.listed.push(packed);
        Ok(ArchiveRecord { blobs, ..record })
    }

    /// The whole record with this index, and with what was added to its `summary`. The lists of blobs are only in the summary.
    ///
    /// # Errors
    /// No record has this index.
    pub fn whole(&self, index: usize, summary: &ArchiveRecord) -> io::Result<ArchiveRecord> {
        Ok(ArchiveRecord {
            blobs: None,
            rehearsed: summary.rehearsed.clone(),
            receipt: summary.receipt.clone(),
            opened_with: summary.opened_with.clone(),
            ..self.unpack(self.listed.get(index).ok_or(io::ErrorKind::NotFound)?)?
        })
    }

    /// Replaces the summaries of the archives that `audit` has selected by their whole records, which steps and statements need.
    ///
    /// # Errors
    /// `audit` judged other records.
    pub fn unpack_selected(&self, audit: &Audit, summaries: &mut [ArchiveRecord]) -> io::Result<()> {
        let parts = audit
            .sets
            .iter()
            .flat_map(|set| set.parts.iter().chain(set.earlier.iter().flatten()).chain(&set.to_restore));
        for index in parts.filter_map(|part| part.archive) {
            let summary = summaries.get_mut(index).ok_or(io::ErrorKind::NotFound)?;
            let whole = self.whole(index, summary)?;
            *summary = ArchiveRecord { blobs: summary.blobs.take(), ..whole };
        }
        Ok(())
    }

    fn unpack(&self, packed: &PackedRecord) -> io::Result<ArchiveRecord> {
        let bytes = self.bytes.get(packed.bytes.clone()).unwrap_or_default();
        let json = decompress_size_prepended_with_dict(bytes, self.dictionary(packed.dictionary));
        Ok(serde_json::from_slice(&json.map_err(io::Error::other)?)?)
    }

    fn dictionary(&self, index: usize) -> &[u8] {
        self.dictionaries.get(index).map_or(&[], Vec::as_slice)
    }
}

/// Reduces a record to the fields that [`audit()`](super::audit) reads. The restore steps need the whole record.
#[must_use]
pub fn summarize(record: ArchiveRecord) -> ArchiveRecord {
    // The codes of all errors tell whether the archive is a backup at all.
    let (mut errors, mut warnings, mut codes) = (0, 0, BTreeSet::new());
    let is_needed = |finding: &Finding| {
        let (count, is_new) = match finding.severity {
            Severity::Error => (&mut errors, codes.insert(finding.code.clone())),
            Severity::Warning => (&mut warnings, false),
            Severity::Info => return false,
        };
        *count += 1;
        *count <= MAX_REPEATED || is_new
    };
    let mut findings: Vec<Finding> = record.findings.into_iter().filter(is_needed).collect();
    findings.shrink_to_fit();
    let short = |Rule { id, product, captures, .. }| Rule { id, product, captures, ..Rule::default() };
    let mut rules: Vec<Rule> = record.rules.into_iter().map(short).collect();
    rules.shrink_to_fit();
    ArchiveRecord {
        findings,
        rules,
        digests: BTreeMap::new(),
        compared: Vec::new(),
        content: None,
        layers: Vec::new(),
        secrets: None,
        relaxed: Vec::new(),
        coverage: Vec::new(),
        ..record
    }
}
