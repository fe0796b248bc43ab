//! Opens an archive, unwraps its layers and walks its members. Every command reads archives through this module.
//!
//! A *layer* is one level of compression or encryption. To *walk* an archive is to pass each member to a [`Sink`]. To
//! *salvage* it is to continue after damage, instead of stopping there.

mod collector;
mod non_archive;
mod recording;
mod secrets;
mod walk;
mod zip;

use std::io;
use std::sync::Arc;

use veritar_archive::tar::RawHeader;
use veritar_archive::{
    ContentKind, ContentOrigin, ExpectedContent, FileName, HEAD_BYTES, SingleFile, Sink, VolumeLog, WalkOptions,
    ZipPasswords, classify, detect_non_tar, has_zip_directory, is_cpio, is_damaged_or_intact_zip, no_members_finding,
    walk_cpio, walk_file, walk_open_ended_tar, walk_salvaged_tar, walk_tar, walk_zip,
};
use veritar_core::code::{self, Severity};
use veritar_core::{
    Budget, CappedFindings, Depth, Finding, KnownSecrets, Limits, Location, Secret, SecretProvider, UsedSecret,
    sort_by_location,
};
use veritar_envelope::{
    Format, Layer, LayerOptions, LayerReport, LayerStack, SalvagedArchive, Undone, Unwrapped, find_headers,
    open_in_parallel, open_layers, open_salvaged,
};
use veritar_io::{Chunk, MemorySource, Scratch};

use crate::archive::Archive;
use crate::compare::{Record, other_algorithms};
use crate::digest::{ArchiveDigests, ArchiveHasher, HashAlgorithms, hash_source};
use crate::error::Error;
use crate::member_list::ListTarget;
use crate::options::{Progress, ReadOptions};
use crate::read::salvaging::{damage_without_salvaging, read_to_salvage, salvage_context};
use crate::read::settle::{ComparedRecords, ReadOutcome, RequiredEncryption, Unsettled, is_named_like_encrypted};
use crate::records::data_key_path;
use crate::sidecar::ambiguous_checksums::ChecksumPass;
use collector::FindingCollector;
use non_archive::{about_decrypted, code_for_non_archive, is_backup_of_key, other_content};
use secrets::CheckedSecrets;

pub use walk::walk;

/// Says whether a gzip layer may be decoded on all threads.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum GzipDecoding {
    Sequential,
    /// Decoding is parallel if the file is memory-mapped. Only verifications use this.
    Parallel,
}

/// An archive whose layers are open, ready to be walked.
pub struct ArchiveReader {
    /// The open layers. It is `None` if there is no tar to walk, and `outcome` then gives the reason.
    stack: Option<LayerStack>,
    /// The content that salvaging recovered from the layers, if the options ask for salvaging.
    salvaged: Option<Box<SalvagedArchive>>,
    /// The findings and facts that have been collected so far.
    outcome: ReadOutcome,
    digests: ArchiveDigests,
    /// The algorithms of `digests`.
    hashes: HashAlgorithms,
    records: Vec<Record>,
    /// It is present if a record may need another pass.
    checksum_pass: Option<Box<ChecksumPass>>,
    limits: Limits,
    salvage: bool,
    threads: usize,
    progress: Arc<Progress>,
    /// The kind of the content inside the layers: a tar, cpio or zip archive, or a single file.
    kind: ContentKind,
    /// Whether the file name shows that the backup program duplicity wrote the archive.
    is_by_duplicity: bool,
    volumes: Option<VolumeLog>,
    /// Whether content of an unknown kind is read as a single file, if it is compressed or encrypted.
    decodes_anything: bool,
    /// The finding about such content.
    unknown_content: Option<Finding>,
    list_target: Option<Arc<dyn ListTarget>>,
    /// The secrets that have opened the layers. They protect the list.
    used_secrets: Vec<UsedSecret>,
    /// The secrets from the provider, if they suffice to open the layers again.
    given_secrets: Option<KnownSecrets>,
    expects_second_pass: bool,
    zip_passwords: Vec<Secret>,
    is_named_like_encrypted: bool,
}

impl ArchiveReader {
    /// Opens `archive`, unwraps its layers and checks that there is a tar inside, or a single file such as a snapshot
    /// of etcd.
    ///
    /// # Errors
    /// Fails if the archive cannot be read, or if a secret cannot be fetched.
    pub fn open(archive: Archive, options: &ReadOptions, secrets: &mut dyn SecretProvider) -> Result<Self, Error> {
        Self::open_for(archive, options, secrets, GzipDecoding::Sequential)
    }

    /// Like [`open`](Self::open), but lets the caller choose how gzip is decoded.
    pub(crate) fn open_for(
        archive: Archive,
        options: &ReadOptions,
        secrets: &mut dyn SecretProvider,
        gzip: GzipDecoding,
    ) -> Result<Self, Error> {
        let file_name = archive.file_name().unwrap_or_default();
        let mut reader = Self::open_layers(archive, options, secrets, gzip)?;
        reader.identify(FileName::new(file_name.as_bytes())).map_err(|error| reader.input_error(error))?;
        reader.fetch_zip_passwords(secrets.expected_encryption(), secrets)?;
        Ok(reader)
    }

    /// Like [`open`](Self::open), but also decodes content of an unknown kind.
    ///
    /// The modes and links of a zip file are at its end. If they are needed, `zip_copy` receives a zip that is a
    /// stream.
    ///
    /// # Errors
    /// Fails if the archive cannot be read, or if a secret cannot be fetched.
    pub fn open_to_restore(
        archive: Archive,
        options: &ReadOptions,
        secrets: &mut dyn SecretProvider,
        zip_copy: Option<Scratch>,
    ) -> Result<Self, Error> {
        let file_name = archive.file_name().unwrap_or_default();
        let mut reader = Self::open_envelope(archive, options, secrets, GzipDecoding::Parallel)?;
        reader.decodes_anything = true;
        let opened = reader.prepare_zip(zip_copy).and_then(|()| reader.identify(FileName::new(file_name.as_bytes())));
        opened.map_err(|error| reader.input_error(error))?;
        reader.fetch_zip_passwords(secrets.expected_encryption(), secrets)?;
        Ok(reader)
    }

    /// Opens the layers of `archive`, without looking at the content inside them.
    pub(crate) fn open_layers(
        archive: Archive,
        options: &ReadOptions,
        secrets: &mut dyn SecretProvider,
        gzip: GzipDecoding,
    ) -> Result<Self, Error> {
        let mut reader = Self::open_envelope(archive, options, secrets, gzip)?;
        reader.prepare_zip(None).map_err(|error| reader.input_error(error))?;
        Ok(reader)
    }

    fn open_envelope(
        mut archive: Archive,
        options: &ReadOptions,
        secrets: &mut dyn SecretProvider,
        gzip: GzipDecoding,
    ) -> Result<Self, Error> {
        let name = archive.name().to_owned();
        let file_name = archive.file_name();
        let (is_directory, may_hold_any_data) = (archive.is_directory(), archive.may_hold_any_data);
        let mut outcome = ReadOutcome {
            archive: name.clone(),
            is_directory,
            encryption: match archive.is_exempt_from_encryption() {
                true => RequiredEncryption::NotApplicable,
                false => RequiredEncryption::new(secrets.expected_encryption(), archive.file_name().as_deref()),
            },
            needs_signature: !options.trust.certificates.is_empty(),
            ..ReadOutcome::default()
        };
        let records = std::mem::take(&mut archive.records);
        let is_ambiguous = records.iter().any(|record| !record.algorithms_to_try(&[]).is_empty());
        let archive_again = if is_ambiguous { archive.reopener().map(|reopen| reopen()) } else { None };
        let list_target = archive.list_target.take();
        let volumes = archive.volumes().cloned();
        let data_key = archive.location.as_ref().and_then(data_key_path);
        let (source, total_bytes) = archive.open()?;

        // Recorded digests are compared even if the options request no digests.
        let requested = if is_directory { HashAlgorithms::default() } else { options.archive_hashes };
        let hashes = records.iter().fold(requested, |hashes, record| hashes | record.hashes());
        let signatures = records.iter().filter_map(Record::signatures).cloned().collect();
        let hasher = ArchiveHasher::new(hashes, signatures).with_checksums(other_algorithms(&records));
        let (source, digests) = hash_source(source, hasher, options.threads);
        options.progress.open(&digests, total_bytes);

        let mut checked_secrets = CheckedSecrets {
            secrets,
            archive: &name,
            data_key,
            error: None,
            used: Vec::new(),
            given: KnownSecrets::default(),
            has_read_data_key: false,
        };
        // A budget limits the total work for a file, including all archives inside it. An inner archive already has
        // a share of the budget of its outer archive. Any other archive gets a new budget.
        let limits = match options.limits.budget().is_set() {
            true => options.limits.clone(),
            false => options.limits.with_budget(Budget::new(&options.limits)),
        };
        let layer_options = LayerOptions { may_hold_any_data, ..options.for_layers(&limits) };
        let mut file_to_salvage = None;
        let unwrapped = if options.salvage {
            read_to_salvage(source, volumes.as_ref(), &limits).and_then(|file| {
                file_to_salvage = Some(file.bytes.clone());
                let mut context = salvage_context(&file.bytes, options, &mut checked_secrets);
                open_salvaged(file, &mut context)
            })
        } else if gzip == GzipDecoding::Parallel && source.is_in_memory() {
            open_in_parallel(source, &layer_options, &mut checked_secrets)
        } else {
            open_layers(source, &layer_options, &mut checked_secrets)
        };
        if let Some(error) = checked_secrets.error {
            return Err(Error::Secret(error));
        }
        let checksum_pass = archive_again.map(|archive| {
            let options = LayerOptions { threads: 1, ..options.for_layers(&options.limits) };
            Box::new(ChecksumPass { archive, options, secrets: checked_secrets.given.clone() })
        });
        let used_secrets = checked_secrets.used;
        let given_secrets = (!checked_secrets.has_read_data_key).then_some(checked_secrets.given);

        let input_error = |error| Error::Input { archive: name.clone(), error };
        let mut salvaged = None;
        let stack = match unwrapped.map_err(input_error)? {
            Unwrapped::Unreadable(layers) => {
                outcome.depth = layers.last().map_or_else(Depth::default, |report| report.depth);
                outcome.layers = layers;
                None
            }
            Unwrapped::Readable(mut stack) => {
                outcome.depth = stack.depth;
                salvaged = stack.salvaged.take();
                Some(stack)
            }
        };

        // If salvaging gave up at a limit, it has not seen the rest of the file. The file is then read again without
        // salvaging, so that any damage in the rest is still reported.
        let is_stopped_by_limit =
            stack.is_none() && outcome.all_findings().any(|finding| finding.code == &code::LIMIT_REACHED);
        if is_stopped_by_limit && let Some(file) = file_to_salvage {
            let file = Archive::from_source(&name, Box::new(MemorySource::new(file)));
            let file = file.with_file_name(file_name.as_deref());
            outcome.damage_without_salvaging = damage_without_salvaging(file, options, secrets)?;
        }

        let progress = Arc::clone(&options.progress);
        Ok(Self {
            stack,
            salvaged,
            outcome,
            digests,
            hashes,
            records,
            checksum_pass,
            limits,
            salvage: options.salvage,
            threads: options.threads,
            progress,
            kind: ContentKind::Tar,
            is_by_duplicity: false,
            volumes,
            decodes_anything: false,
            unknown_content: None,
            list_target,
            used_secrets,
            given_secrets,
            expects_second_pass: false,
            zip_passwords: Vec::new(),
            is_named_like_encrypted: is_named_like_encrypted(file_name.as_deref()),
        })
    }

    /// Finds out how to read the content inside the layers. If it cannot be read, reports why and closes the layers.
    fn identify(&mut self, name: FileName<'_>) -> io::Result<()> {
        let Some(mut stack) = self.stack.take() else { return Ok(()) };
        // A stream without a name is meant to be a backup.
        let may_hold_anything = !name.without_layers().is_empty()
            && !name.is_zip()
            && matches!(name.promise(), ExpectedContent::Wrapped | ExpectedContent::Hint | ExpectedContent::Nothing);
        let name = if stack.formats.is_empty() { name } else { name.inside_layers() };
        self.is_by_duplicity = name.is_duplicity_archive();
        let layer = &mut *stack.layer;
        let kind = classify(name, layer.peek(HEAD_BYTES)?, ContentOrigin::Named);
        let is_decrypted = stack.formats.iter().any(|format| format.can_encrypt());
        // An encrypted export or script is more likely a backup than a report, and it can be checked.
        let is_backup =
            kind == ContentKind::Tar || (is_decrypted && matches!(kind, ContentKind::File(_) | ContentKind::Script));
        if !stack.formats.is_empty() && !is_backup {
            self.outcome.other_content = other_content(name, layer.peek(HEAD_BYTES)?);
        }

        // A zip archive is defined by its end. Its start may be damaged, or may be a program that extracts it.
        let is_unrecognised = !matches!(kind, ContentKind::File(_) | ContentKind::Cpio | ContentKind::Tar);
        let is_zip = kind == ContentKind::Zip
            || (is_unrecognised && self.salvage && is_damaged_or_intact_zip(layer.peek(1)?))
            || (is_unrecognised && name.is_zip() && has_zip_directory(layer)?);

        // Damage can move or hide the first header, so unrecognised content is also tested for cpio and tar.
        self.kind = match kind {
            ContentKind::File(_) | ContentKind::Cpio => kind,
            _ if is_zip => ContentKind::Zip,
            // Only the whole text shows whether the SQL of an unknown program has an end marker.
            ContentKind::Script => ContentKind::File(SingleFile::SqlDump),
            _ if is_cpio(layer, self.salvage)? => ContentKind::Cpio,
            _ => match detect_non_tar(layer)? {
                None => ContentKind::Tar,
                // Salvaging skips ahead to the first valid header.
                Some(_) if self.salvaged.is_some() && has_member(layer)? => ContentKind::Tar,
                Some((code, message)) => {
                    let code = if is_decrypted && is_backup_of_key(code, name, layer.peek(HEAD_BYTES)?) {
                        &code::SOURCE_UNRECOGNISED
                    } else {
                        code_for_non_archive(code, kind, name)
                    };
                    let message = if is_decrypted { about_decrypted(code, kind, message) } else { message };
                    let mut finding = Finding::new(code, Location::at(stack.depth, 0), message);
                    if !self.decodes_anything || self.salvage || stack.formats.is_empty() || kind == ContentKind::Empty
                    {
                        self.outcome.findings.push(finding);
                        self.outcome.layers = stack.layer.close()?;
                        return Ok(());
                    }
                    let is_data =
                        matches!(kind, ContentKind::Ordinary | ContentKind::Unknown | ContentKind::Unsupported)
                            || (kind == ContentKind::ShortText && self.outcome.other_content.is_some());
                    if may_hold_anything && (is_data || code == &code::SOURCE_OTHER_ARCHIVE) {
                        finding.severity = Severity::Warning;
                        finding.message = format!("the content was decoded, but not checked: {}", finding.message);
                    }
                    self.unknown_content = Some(finding);
                    ContentKind::File(SingleFile::Export)
                }
            },
        };
        self.progress.start_walking();
        self.stack = Some(stack);
        Ok(())
    }

    /// Sets the name and the kind of the content, for a caller that has already classified it.
    pub(crate) fn set_content_kind(&mut self, name: FileName<'_>, kind: ContentKind) {
        self.kind = kind;
        self.is_by_duplicity = name.is_duplicity_archive();
    }

    pub(crate) fn is_directory(&self) -> bool {
        self.outcome.is_directory
    }

    /// Whether the archive is a volume or a signature file of duplicity.
    pub(crate) fn is_by_duplicity(&self) -> bool {
        self.is_by_duplicity
    }

    /// Returns the next bytes of the content without consuming them. The slice is empty if the layers could not be
    /// opened.
    pub(crate) fn peek(&mut self, wanted: usize) -> Result<&[u8], Error> {
        let Some(stack) = &mut self.stack else { return Ok(&[]) };
        stack.layer.peek(wanted).map_err(|error| Error::Input { archive: self.outcome.archive.clone(), error })
    }

    /// Consumes the next bytes of the content.
    pub(crate) fn take(&mut self, at_most: usize) -> Result<Option<Chunk>, Error> {
        let Some(stack) = &mut self.stack else { return Ok(None) };
        stack.layer.take(at_most).map_err(|error| self.input_error(error))
    }

    /// Reads the layers to their end without walking the content, and returns what they report.
    pub(crate) fn close(mut self) -> Result<ReadOutcome, Error> {
        if let Some(stack) = self.stack.take() {
            self.outcome.layers = stack.layer.close().map_err(|error| self.input_error(error))?;
        }
        Ok(Unsettled::new(self.finish(), ()).settle().outcome)
    }

    /// Returns the reports of the layers if one of them could not be opened.
    pub(crate) fn unopened_layers(&self) -> Option<&[LayerReport]> {
        self.stack.is_none().then_some(&self.outcome.layers)
    }

    /// Replaces the innermost layer by one that passes on its content.
    pub(crate) fn wrap_layer(&mut self, wrap: impl FnOnce(Box<dyn Layer>) -> Box<dyn Layer>) {
        self.stack = self.stack.take().map(|stack| LayerStack { layer: wrap(stack.layer), ..stack });
    }

    pub(crate) fn input_error(&self, error: io::Error) -> Error {
        Error::Input { archive: self.outcome.archive.clone(), error }
    }

    /// Returns the limits for this archive, including its share of the budget.
    pub(crate) fn limits(&self) -> &Limits {
        &self.limits
    }

    /// The depth of the tar inside its layers.
    #[must_use]
    pub fn depth(&self) -> Depth {
        self.outcome.depth
    }

    /// The formats of the layers, outermost first.
    #[must_use]
    pub fn formats(&self) -> &[Format] {
        self.stack.as_ref().map_or(&[], |stack| &stack.formats)
    }

    /// Returns the content that could be recovered from the layers. It is only set with [`ReadOptions::salvage`].
    #[must_use]
    pub fn salvaged(&self) -> Option<&SalvagedArchive> {
        self.salvaged.as_deref()
    }

    /// Whether the content is a single file, such as a database or a dump. It is read like an archive with one member.
    #[doc(hidden)]
    pub fn is_single_file(&self) -> bool {
        self.single_file().is_some()
    }

    pub(crate) fn single_file(&self) -> Option<SingleFile> {
        if let ContentKind::File(file) = self.kind { Some(file) } else { None }
    }

    /// Whether each member has the number of its owner.
    pub(crate) fn stores_owners(&self) -> bool {
        matches!(self.kind, ContentKind::Tar | ContentKind::Cpio) && !self.is_directory()
    }

    pub(crate) fn has_unknown_content(&self) -> bool {
        self.unknown_content.is_some()
    }

    /// Whether the members are slices of a file that is mapped or in memory.
    pub fn has_mapped_members(&self) -> bool {
        self.kind != ContentKind::Zip && self.stack.as_ref().is_some_and(|stack| stack.layer.is_in_memory())
    }

    /// Returns the digests of the file, if that is its own only member and they will include `hashes`.
    pub(crate) fn digests_of_only_member(&self, hashes: HashAlgorithms) -> Option<ArchiveDigests> {
        // The member of an etcd snapshot can end before the file does.
        let is_whole_file = matches!(self.kind, ContentKind::File(file) if file != SingleFile::EtcdSnapshot);
        let is_plain = self.formats().is_empty() && !self.salvage;
        (is_whole_file && is_plain && self.hashes | hashes == self.hashes).then(|| self.digests.clone())
    }

    /// Offers to [read the archive again](crate::read::second_pass). If that is worthwhile, returns the secrets for it.
    pub(crate) fn offer_second_pass(&mut self) -> Option<KnownSecrets> {
        // These decoders are much slower than hashing, so there is little to gain and much to repeat.
        let is_slow = self.formats().iter().any(|format| format.is_slow_to_decode());
        if self.kind != ContentKind::Tar || self.salvage || is_slow {
            return None;
        }
        let secrets = self.given_secrets.take()?;
        self.expects_second_pass = true;
        Some(secrets)
    }

    pub(crate) fn expects_second_pass(&self) -> bool {
        self.expects_second_pass
    }

    /// Whether there is a tar to walk.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.stack.is_some()
    }

    /// Writes the decoded tar to `out`. The tar is not parsed, and the layers are only verified after everything has
    /// been written. A zip archive is parsed, because it has the checksums that a layer would have.
    ///
    /// # Errors
    /// Fails if the archive cannot be read. A write error is returned inside the [`Unsettled`] value instead.
    pub fn copy_to(mut self, out: &mut dyn io::Write) -> Result<Unsettled<io::Result<()>>, Error> {
        if self.kind == ContentKind::Zip {
            return self.copy_zip_to(out);
        }
        let mut written = Ok(());
        if let Some(LayerStack { mut layer, .. }) = self.stack.take() {
            let input_error = |error| Error::Input { archive: self.outcome.archive.clone(), error };
            while let Some(chunk) = layer.take(usize::MAX).map_err(input_error)? {
                written = out.write_all(&chunk.bytes);
                if written.is_err() {
                    break;
                }
            }
            if written.is_ok() {
                self.outcome.layers = layer.close().map_err(input_error)?;
            }
        }
        Ok(Unsettled::new(self.finish(), written))
    }

    /// Returns the kind of content that [`Self::copy_to`] does not check, although a walk of the copy could. The end of
    /// duplicity's tars is only valid inside their layers.
    pub(crate) fn kind_unchecked_by_copy(&self) -> Option<ContentKind> {
        let can_be_walked = self.is_open() && !self.has_unknown_content() && !self.is_by_duplicity;
        (can_be_walked && self.kind != ContentKind::Zip).then_some(self.kind)
    }

    /// Passes all members to `sink` and closes every layer. If the sink stops, the rest of the archive is not read.
    ///
    /// # Errors
    /// Fails if the archive cannot be read.
    pub fn walk<S: Sink>(mut self, mut sink: S) -> Result<Unsettled<S>, Error> {
        let Some(mut stack) = self.stack.take() else { return Ok(Unsettled::new(self.finish(), sink)) };
        let name = self.outcome.archive.clone();
        let input_error = |error| Error::Input { archive: name.clone(), error };

        let findings = CappedFindings::new(self.limits.findings_per_code);
        let mut collector = FindingCollector { progress: &self.progress, sink: &mut sink, findings };
        let options = WalkOptions { limits: &self.limits, depth: stack.depth, salvage: self.salvage };
        let mut passwords = ZipPasswords::new(std::mem::take(&mut self.zip_passwords));
        let summary = match self.kind {
            ContentKind::File(file) => walk_file(&mut *stack.layer, file, &mut collector),
            ContentKind::Cpio => walk_cpio(&mut stack.layer, options, &mut collector),
            ContentKind::Zip => walk_zip(&mut stack.layer, options, self.threads, &mut passwords, &mut collector),
            _ if self.salvage => walk_salvaged_tar(&mut *stack.layer, options, &mut collector),
            // The backup program duplicity writes no regular end marker, so its tars look truncated. The missing marker
            // is only tolerated inside a layer, because a real truncation would also damage that layer.
            _ if self.is_by_duplicity && !stack.formats.is_empty() => {
                walk_open_ended_tar(&mut *stack.layer, options, &mut collector)
            }
            _ => walk_tar(&mut *stack.layer, options, &mut collector),
        };
        let summary = summary.map_err(input_error)?;
        self.outcome.zip_encryption = passwords.encryption();
        self.outcome.zip_passwords = passwords.used().cloned().collect();

        if let Some(finding) = no_members_finding(&summary, stack.depth, collector.findings.is_empty()) {
            collector.finding(&finding);
        }
        self.outcome.unlisted = collector.findings.unlisted().clone();
        self.outcome.findings = collector.findings.finish(&Location::whole());
        sort_by_location(&mut self.outcome.findings);
        self.outcome.summary = Some(summary);
        if summary.is_stopped {
            // Dropping the layers ends their threads without reading on.
            drop(stack.layer);
            return Ok(Unsettled::new(self.finish(), sink));
        }

        let read = stack.layer.position();
        self.outcome.layers = stack.layer.close().map_err(input_error)?;
        // The walk must account for every byte that it consumed. Otherwise it has a bug, and its findings cannot be
        // trusted.
        let counted = summary.counts.total_bytes();
        if read != counted {
            return Err(Error::Unaccounted { archive: name, read, counted });
        }
        Ok(Unsettled::new(self.finish(), sink))
    }

    /// Completes the outcome after reading has ended, with the findings about salvaging and volumes and the digests.
    fn finish(mut self) -> ReadOutcome {
        self.outcome.findings.extend(self.unknown_content.take());
        if let Some(archive) = &self.salvaged {
            // Salvaging may have undone changes, such as a conversion of line endings, and may have reached a limit.
            let undone = archive.undone.iter().map(Undone::finding);
            let is_reported = |limit: &&Finding| self.outcome.all_findings().any(|finding| finding == *limit);
            let limit = archive.limit.as_ref().filter(|limit| !is_reported(limit)).cloned();
            self.outcome.findings.splice(..0, undone.chain(limit));
        }
        if let Some(volumes) = &self.volumes {
            let is_damaged = self.outcome.all_findings().any(|finding| finding.severity == Severity::Error);
            self.outcome.findings.splice(..0, volumes.findings(is_damaged));
        }
        ReadOutcome {
            records: ComparedRecords::new(&self.records, &self.digests, self.checksum_pass.map(|pass| *pass)),
            bytes: self.digests.bytes(),
            digests: self.digests.digests().unwrap_or_default(),
            ..self.outcome
        }
    }
}

/// Whether a layer contains a tar header at any offset. The layer must be in memory, so that `peek` returns all of it.
fn has_member(layer: &mut dyn Layer) -> io::Result<bool> {
    Ok(find_headers(layer.peek(1)?, &RawHeader::is_header).next().is_some())
}
