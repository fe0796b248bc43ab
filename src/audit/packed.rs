//! Keeps the records of thousands of archives in little memory.
//!
//! A *record* is the JSON report on a verified archive. The full records are compressed. The audit works on small
//! *summaries* of them, and the writers of its report unpack the full records one at a time.
//!
//! The record of a registry's backup also lists its *blobs*, which are the layers and other files of its images.
//!
//! All records go into a single spool. Small long-lived allocations would fragment the heap between the decoders'
//! large buffers, which was measured to cost 30 KB per archive.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use lz4_flex::block::{compress_prepend_size_with_dict, decompress_size_prepended_with_dict};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use veritar_core::code::Severity;
use veritar_history::cluster::PartKind;
use veritar_history::document::{ArchiveRecord, Finding, Layer, RegistryBlobs, Rule};
use veritar_history::{Census, Essentials, Facts, RequiredFiles, Sample};
use veritar_io::{Spool, SpooledPiece};

use crate::assessment::Audit;
use crate::readiness::MAX_REPEATED;
use crate::record::{has_verified_layer, without_secret_names};

/// The maximum number of blobs in a compressed record. Longer lists are stored uncompressed, because they do not
/// compress and the summary needs them anyway.
const MAX_PACKED_BLOBS: usize = 100;

/// A census with more items is packed apart from its record.
const MAX_INLINE_ITEMS: usize = 1024;

/// Returns the census if it is large. The record keeps one without items, which still says whether names are secret.
fn take_large_census(record: &mut ArchiveRecord) -> Option<Census> {
    let own = record
        .facts
        .as_mut()?
        .census
        .as_deref_mut()
        .filter(|census| census.items.len() + census.objects.len() > MAX_INLINE_ITEMS)?;
    let census = std::mem::take(own);
    own.is_confidential = census.is_confidential;
    Some(census)
}

/// A collection of records, stored as LZ4-compressed JSON.
#[derive(Debug, Default)]
pub struct PackedRecords {
    spool: Spool,
    /// The compression dictionaries, one for each rule set, which is the description of one product's backups. Records
    /// of the same rule set share most of their text, so the first one serves as the dictionary for the others.
    dictionaries: Vec<Vec<u8>>,
    dictionary_by_rule_set: BTreeMap<String, usize>,
    /// The locations of the records, in the order of their summaries.
    listed: Vec<PackedRecord>,
    read_error: std::sync::OnceLock<String>,
}

/// The location of one record in a [`PackedRecords`].
#[derive(Debug)]
pub struct PackedRecord {
    bytes: SpooledPiece,
    /// The census can be much larger than the rest, which is needed more often.
    census: Option<SpooledPiece>,
    /// The index of the dictionary that the record was compressed with.
    dictionary: usize,
    /// The lists of blobs, if they are too long to compress. [`PackedRecords::push`] moves them out.
    blobs: Option<Box<RegistryBlobs>>,
}

impl PackedRecords {
    /// Compresses a record. Records can be packed in any order. Pass the results to [`push`](Self::push) in the order
    /// in which the audit lists them.
    pub fn pack(&mut self, mut record: ArchiveRecord) -> PackedRecord {
        let is_long = |blobs: &mut RegistryBlobs| {
            let image_blobs: usize = blobs.images.iter().map(|image| 1 + image.blobs.len()).sum();
            blobs.stored.len() + image_blobs + blobs.unused.len() + blobs.optional.len() > MAX_PACKED_BLOBS
        };
        let blobs = record.blobs.take_if(is_long).map(Box::new);
        let census = take_large_census(&mut record);
        let census_json = census.map(|census| serde_json::to_vec(&census).unwrap_or_default());
        let census = census_json.map(|json| self.spool.append(&compress_prepend_size_with_dict(&json, &[])));

        // If serialisation fails, the empty text makes unpacking fail, which reports the error.
        let json = serde_json::to_vec(&record).unwrap_or_default();
        let rules = record.rules.first().map(|rules| rules.id.clone()).unwrap_or_default();
        let dictionary = *self.dictionary_by_rule_set.entry(rules).or_insert_with(|| {
            self.dictionaries.push(json.clone());
            self.dictionaries.len() - 1
        });

        let bytes = self.spool.append(&compress_prepend_size_with_dict(&json, self.dictionary(dictionary)));
        PackedRecord { bytes, census, dictionary, blobs }
    }

    /// Assigns the next index to a record, and returns it unpacked so that the caller can [summarize] it.
    ///
    /// # Errors
    /// Fails if the record was packed by another collection.
    pub fn push(&mut self, mut packed: PackedRecord) -> io::Result<ArchiveRecord> {
        let record: ArchiveRecord = self.unpack(&packed)?;
        let blobs = packed.blobs.take().map(|blobs| *blobs).or(record.blobs);
        self.listed.push(packed);
        Ok(ArchiveRecord { blobs, ..record })
    }

    /// Like [`Self::whole`], but with a census of any size.
    ///
    /// # Errors
    /// Fails if the record cannot be read.
    pub fn whole_with_census(&self, index: usize, summary: &ArchiveRecord) -> io::Result<ArchiveRecord> {
        let mut record = self.whole(index, summary)?;
        if let (Some(facts), Some(census)) = (&mut record.facts, self.large_census(index)) {
            facts.census = Some(Box::new(census?));
        }
        Ok(record)
    }

    /// Returns the full record at `index`. Some fields, such as the receipt, are filled in only after packing, so they
    /// are copied from `summary`. The lists of blobs are left out, because the summary has them, and so is a large
    /// census.
    ///
    /// # Errors
    /// Fails if no record has this index.
    pub fn whole(&self, index: usize, summary: &ArchiveRecord) -> io::Result<ArchiveRecord> {
        let mut whole = ArchiveRecord {
            blobs: None,
            rehearsed: summary.rehearsed.clone(),
            receipt: summary.receipt.clone(),
            opened_with: summary.opened_with.clone(),
            time_in_path: summary.time_in_path,
            is_deleted: summary.is_deleted,
            reused_path: summary.reused_path.clone(),
            ..without_secret_names(self.unpack(self.listed.get(index).ok_or(io::ErrorKind::NotFound)?)?)
        };
        if let Some(dates) = summary.expiry_dates {
            whole.judge_expiry(dates);
        }
        Ok(whole)
    }

    /// Replaces the summaries of the archives that `audit` selected with their full records, which reports and restore
    /// steps need.
    ///
    /// # Errors
    /// Fails if `audit` was made from other records.
    pub fn unpack_selected(&self, audit: &Audit, summaries: &mut [ArchiveRecord]) -> io::Result<()> {
        let recovered: Vec<usize> = audit.series.listed.iter().flat_map(|series| series.recovered(summaries)).collect();
        for index in audit.chosen().into_iter().chain(recovered) {
            let summary = summaries.get_mut(index).ok_or(io::ErrorKind::NotFound)?;
            let whole = self.whole(index, summary)?;
            *summary = ArchiveRecord { blobs: summary.blobs.take(), ..whole };
        }
        Ok(())
    }

    /// Keeps the records for whose indexes `is_kept` is true. Their indexes change as in `Vec::retain`.
    pub(crate) fn retain(&mut self, is_kept: &[bool]) {
        let mut decisions = is_kept.iter();
        self.listed.retain(|_| decisions.next() == Some(&true));
    }

    /// Returns the census in the record at `index`.
    pub(crate) fn census(&self, index: usize) -> Option<Census> {
        match self.large_census(index) {
            Some(census) => census.ok(),
            None => self.facts(index)?.census.map(|census| *census),
        }
    }

    fn large_census(&self, index: usize) -> Option<io::Result<Census>> {
        Some(self.read(self.listed.get(index)?.census.as_ref()?, &[]))
    }

    /// Fails if any record could not be read back, so that a comparison may have lacked it.
    pub(crate) fn check_reads(&self) -> io::Result<()> {
        self.read_error.get().map_or(Ok(()), |message| Err(io::Error::other(message.clone())))
    }

    /// Returns the essential files in the record at `index`.
    pub(crate) fn essentials(&self, index: usize) -> Option<Essentials> {
        self.facts(index)?.profile.map(|profile| profile.essentials)
    }

    pub(crate) fn facts(&self, index: usize) -> Option<Facts> {
        #[derive(Deserialize)]
        struct OnlyFacts {
            facts: Facts,
        }
        let OnlyFacts { facts } = self.unpack(self.listed.get(index)?).ok()?;
        Some(facts)
    }

    fn unpack<T: DeserializeOwned>(&self, packed: &PackedRecord) -> io::Result<T> {
        self.read(&packed.bytes, self.dictionary(packed.dictionary))
    }

    fn read<T: DeserializeOwned>(&self, piece: &SpooledPiece, dictionary: &[u8]) -> io::Result<T> {
        let unpack = |bytes: Vec<u8>| decompress_size_prepended_with_dict(&bytes, dictionary).map_err(io::Error::other);
        let json = self.spool.read(piece).and_then(unpack);
        let json = json.inspect_err(|error| _ = self.read_error.set(format!("in a temporary file: {error}")))?;
        Ok(serde_json::from_slice(&json)?)
    }

    fn dictionary(&self, index: usize) -> &[u8] {
        self.dictionaries.get(index).map_or(&[], Vec::as_slice)
    }
}

/// Keeps the first [`MAX_REPEATED`] errors and as many warnings, because an audit copies those into its report. It also
/// keeps the first error and the first warning of every code, because the codes tell a damaged backup from a
/// file that is no backup at all. The other errors and warnings are counted.
fn take_essential_findings(record: &mut ArchiveRecord) -> Vec<Finding> {
    let mut errors = 0;
    let mut warnings = 0;
    let mut error_codes = BTreeSet::new();
    let mut warning_codes = BTreeSet::new();
    let (findings, others): (Vec<_>, Vec<_>) = record.findings.drain(..).partition(|finding| match finding.severity {
        // The archives of a chain are compared by the rules that they do not meet.
        _ if finding.is_about_presence() => true,
        Severity::Error => {
            errors += 1;
            let is_new_code = error_codes.insert((finding.code.clone(), finding.kind(), finding.policy));
            errors <= MAX_REPEATED || is_new_code
        }
        Severity::Warning => {
            warnings += 1;
            let is_new_code = warning_codes.insert((finding.code.clone(), finding.kind()));
            warnings <= MAX_REPEATED || is_new_code
        }
        Severity::Info => false,
    });
    for finding in others.into_iter().filter(|finding| finding.severity > Severity::Info) {
        record.add_unlisted(finding.code.to_string(), finding.severity);
    }
    findings
}

/// Reduces a record to the fields that [`audit()`](super::audit) reads. The restore steps need the whole record.
#[must_use]
pub fn summarize(mut record: ArchiveRecord) -> ArchiveRecord {
    // Only the plain backups of a cluster are compared with their copies. The others show their own damage.
    let is_of_cluster = record.rules.iter().any(|rules| PartKind::of_product(&rules.product).is_some());
    let has_compared_copies = is_of_cluster && !has_verified_layer(&record);
    if is_of_cluster {
        record.digests = BTreeMap::new();
    }
    record.compared.retain(|digest| has_compared_copies && digest.agrees == Some(true));
    record.compared.shrink_to_fit();
    if let Some(facts) = &mut record.facts {
        facts.census = None;
        facts.required = RequiredFiles::default();
        if let Some(profile) = &mut facts.profile {
            profile.essentials = Essentials::default();
            // These only serve to recognise increments, which a cluster does not have.
            if is_of_cluster {
                profile.sample = Sample::default();
                profile.directories = Vec::new();
            }
        }
    }
    let facts = Some(Facts { packaging: Some(record.packaging().clone()), ..record.facts().clone() });
    let mut findings = take_essential_findings(&mut record);
    findings.shrink_to_fit();
    let without_texts = |Rule { id, product, captures, .. }| Rule { id, product, captures, ..Rule::default() };
    let mut rules: Vec<Rule> = record.rules.into_iter().map(without_texts).collect();
    rules.shrink_to_fit();
    // Compression ratios are only compared between archives that are compressed in the same way.
    let only_compression = |mut layer: Layer| {
        layer.details = layer.details.remove_entry("compression").into_iter().collect();
        layer
    };
    let mut layers: Vec<Layer> = record.layers.into_iter().map(only_compression).collect();
    layers.shrink_to_fit();
    // These decide the order in which the series are restored.
    record.databases.retain(|database| database.has_accounts() || database.replica.is_some());
    record.databases.shrink_to_fit();
    ArchiveRecord {
        facts,
        findings,
        rules,
        layers,
        secrets: None,
        relaxed: Vec::new(),
        skipped: Vec::new(),
        coverage: Vec::new(),
        ..record
    }
}
