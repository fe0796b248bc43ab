//! Passes each member of an archive both to the unpacker and to the checks of its content.

use std::ops::ControlFlow;
use std::sync::atomic::Ordering;

use veritar_archive::{FileName, MemberAction, MetadataPolicy, Segment, Sink, UnpackError, UnpackOptions, Unpacker};
use veritar_core::{Entry, KnownSecrets, SecretProvider, to_u64};
use veritar_io::{Chunk, Scratch};

use super::placement::Placement;
use super::{ExtractError, ExtractionJob, Policy};
use crate::archive::Archive;
use crate::cluster_objects::Image;
use crate::error::Error;
use crate::options::VerifyOptions;
use crate::read::verification::new_verifier;
use crate::reader::ArchiveReader;
use crate::verdict::conclusion::ReadArchive;
use crate::verdict::outcome::MemberCounts;
use crate::verifier::{ListComparison, SelectionVerifier};

/// The typeflag of the label of a tar, which stands for no file.
const VOLUME_LABEL: u8 = b'V';

/// The members that have been written into the staging directory.
pub(super) struct Tree<'a> {
    pub(super) unpacker: Unpacker,
    pub(super) placement: Placement<'a>,
    pub(super) counts: MemberCounts,
    /// The number of counted members that were written only for the sake of hard links.
    pub(super) originals: u64,
    /// Whether reading has stopped early, because the target cannot hold a member.
    pub(super) is_abandoned: bool,
    /// The image whose blobs a second pass has to copy.
    pub(super) image: Option<Box<Image>>,
}

/// The tree that the members of an archive go into.
pub(super) enum Destination<'a> {
    New(Box<Placement<'a>>),
    /// The newer archives of a chain, or the first pass for an image, have begun this tree.
    Begun(Box<Tree<'a>>),
}

impl<'a> Destination<'a> {
    pub(super) fn into_tree(self, metadata: MetadataPolicy) -> Result<Tree<'a>, UnpackError> {
        match self {
            Self::New(placement) => Tree::new(*placement, metadata),
            Self::Begun(tree) => Ok(*tree),
        }
    }
}

impl ReadArchive {
    pub(super) fn for_extraction(archive: &Archive) -> Self {
        Self {
            file_name: archive.file_name(),
            modified: archive.modified(),
            location: archive.location.clone(),
            split: archive.split.clone(),
            records: archive.records.clone(),
            directories: archive.lists.clone(),
            is_for_extraction: true,
            ..Self::default()
        }
    }
}

/// The tree if the archive was read to its end and is not forged, or the error that stopped the writing.
pub(super) type Written<'a> = Result<Option<Tree<'a>>, ExtractError>;

impl<'a> Tree<'a> {
    pub(super) fn new(placement: Placement<'a>, metadata: MetadataPolicy) -> Result<Self, UnpackError> {
        let read = &placement.options.read;
        let options = UnpackOptions {
            limits: &read.limits,
            threads: read.threads,
            metadata,
            owners: placement.options.owners,
            makes_holes: false,
        };
        let mut unpacker = placement.staging.unpacker(options)?;
        if let Some(damaged) = placement.damaged.filter(|damaged| !damaged.paths.is_empty()) {
            // These files lack the directories whose modes protected them.
            unpacker.reserve_directory(&placement.staging.path_in_tree(&damaged.directory), 0o700)?;
        }
        Ok(Self {
            unpacker,
            placement,
            counts: MemberCounts::default(),
            originals: 0,
            is_abandoned: false,
            image: None,
        })
    }

    /// Begins to write `entry`. Returns false if it is not selected, or is refused.
    pub(super) fn add(&mut self, entry: &Entry<'_>) -> Result<bool, ExtractError> {
        self.check_stop()?;
        self.placement.guess(entry).map_err(|_| ExtractError::WrongGuess)?;
        let destination = self.placement.place(entry);
        if destination.is_none() {
            self.placement.keep_as_parent(entry);
        }
        self.unpacker.hold(self.placement.take_new_bytes())?;
        let Some(destination) = destination else { return Ok(false) };

        let is_added = self.unpacker.add(entry, &destination.path, &destination.link)?;
        if is_added {
            // The size is counted as the content arrives, because that of a single file is not known in advance.
            self.counts.count(&Entry::new(entry.path, entry.kind));
            self.originals += u64::from(!destination.is_in_tree);
        }
        Ok(is_added)
    }

    pub(super) fn write(&mut self, chunk: &Chunk) -> Result<(), ExtractError> {
        self.check_stop()?;
        Ok(self.unpacker.write(&chunk.bytes)?)
    }

    fn check_stop(&self) -> Result<(), ExtractError> {
        if self.placement.options.stop.load(Ordering::Relaxed) { Err(ExtractError::Cancelled) } else { Ok(()) }
    }
}

/// Returns the name under which a dump or database is extracted, if the archive's own name provides one.
pub(super) fn name_of_single_file(archive_name: Option<&[u8]>) -> Option<&[u8]> {
    let name = FileName::new(archive_name?).without_layers();
    (!matches!(name, b"" | b"." | b"..")).then_some(name)
}

/// Reads `archive`, and writes the selected members.
pub(super) fn read<'a>(
    archive: Archive,
    job: &ExtractionJob<'a>,
    destination: Destination<'a>,
    lists: ListComparison,
    options: &VerifyOptions,
    secrets: &mut dyn SecretProvider,
) -> Result<(ReadArchive, Written<'a>), Error> {
    let archive = archive.with_sidecars(&options.read)?;
    let mut read = ReadArchive::for_extraction(&archive);
    let file_name = archive.exact_file_name().map(<[u8]>::to_vec);

    // Writing a hole costs nothing, so its size needs no limit.
    let mut read_options = options.read.clone();
    read_options.limits.hole_bytes = u64::MAX;
    let zip_copy = Scratch::in_directory(job.staging.path());
    let reader = ArchiveReader::open_to_restore(archive, &read_options, secrets, Some(zip_copy))?;

    let metadata = match (reader.is_single_file(), job.options.keep_privileges) {
        // A dump has no owner, mode or time of its own, and it usually contains private data.
        (true, _) => MetadataPolicy::Private,
        (false, true) => MetadataPolicy::Privileged,
        (false, false) => MetadataPolicy::Unprivileged,
    };
    let mut tree = match destination.into_tree(metadata) {
        Ok(tree) => tree,
        Err(error) => return Ok((read, Err(error.into()))),
    };

    // Encrypted members are extracted as they are, so nobody is asked for their passphrases.
    let mut no_secrets = KnownSecrets::default();
    let mut error = None;
    let extractor = Extractor {
        tree: &mut tree,
        error: &mut error,
        verifier: SelectionVerifier::new(new_verifier(&reader, options, &mut no_secrets), lists),
        is_single_file: reader.is_single_file(),
        single_file_name: name_of_single_file(file_name.as_deref()),
        policy: job.policy,
        skips_unselected: reader.is_zip() && !job.options.selects_all(),
        has_unknown_content: reader.has_unknown_content(),
        tar_type: None,
        is_written: false,
    };
    let walked = reader.walk(extractor)?.try_map(|extractor| extractor.verifier.finish())?;
    (read.read_outcome, read.verified) = walked.settle().into_parts();

    let is_complete = read.verified.is_some() && read.read_outcome.is_complete();
    Ok((read, error.map_or(Ok((is_complete || tree.is_abandoned).then_some(tree)), Err)))
}

struct Extractor<'r, 'a> {
    tree: &'r mut Tree<'a>,
    /// Receives the error that stopped the extraction.
    error: &'r mut Option<ExtractError>,
    verifier: SelectionVerifier<'r>,
    policy: Policy,
    /// Whether the content of the members that are not needed is left unread.
    skips_unselected: bool,
    has_unknown_content: bool,
    is_single_file: bool,
    single_file_name: Option<&'r [u8]>,
    /// The typeflag of the current member, if the archive is a tar.
    tar_type: Option<u8>,
    /// Whether the content of the current member is written.
    is_written: bool,
}

impl Extractor<'_, '_> {
    fn stop_on_error(&mut self, result: Result<(), ExtractError>) -> ControlFlow<()> {
        *self.error = self.error.take().or(result.err());
        self.tree.is_abandoned = self.policy == Policy::AllOrNothing && self.tree.unpacker.has_unfit_member();
        if self.error.is_some() || self.tree.is_abandoned { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    }

    fn count_content(&mut self, bytes: u64) {
        if self.is_written {
            self.tree.counts.content_bytes = self.tree.counts.content_bytes.saturating_add(bytes);
        }
    }
}

impl Sink for Extractor<'_, '_> {
    fn tar_type(&mut self, tar_type: u8) {
        self.tar_type = Some(tar_type);
    }

    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        let added = match self.single_file_name {
            Some(path) if self.is_single_file => self.tree.add(&Entry { path, ..entry.clone() }),
            _ if self.tar_type == Some(VOLUME_LABEL) => Ok(false),
            _ => self.tree.add(entry),
        };
        self.is_written = matches!(added, Ok(true));
        if self.stop_on_error(added.map(drop)).is_break() {
            return MemberAction::Stop;
        }

        let is_needed = self.verifier.entry(entry, self.is_written && !self.has_unknown_content);
        // The content of a directory in an incremental archive is a listing, which is not written.
        self.is_written &= entry.kind.is_file();
        // The other members of a tar are read too, so that a request to stop is noticed during a large one.
        if self.skips_unselected && !is_needed { MemberAction::Skip } else { MemberAction::Read }
    }

    fn checks_skipped_members(&self) -> bool {
        !self.skips_unselected
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        self.excess(chunk)?;
        self.verifier.data(chunk)
    }

    fn directory_listing(&mut self, bytes: &[u8]) {
        self.verifier.directory_listing(bytes);
        if let Some(chain) = &mut self.tree.placement.chain {
            chain.add_listing(bytes);
            let held = self.tree.unpacker.hold(self.tree.placement.take_new_bytes());
            // The next event stops the walk.
            let _ = self.stop_on_error(held.map_err(ExtractError::from));
        }
    }

    fn excess(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        self.count_content(to_u64(chunk.bytes.len()));
        let written = self.tree.write(chunk);
        self.stop_on_error(written)
    }

    fn hole(&mut self, bytes: u64) -> ControlFlow<()> {
        self.count_content(bytes);
        self.verifier.hole(bytes)?;
        let written = self.tree.unpacker.hole(bytes).map_err(ExtractError::from);
        self.stop_on_error(written)
    }

    fn end(&mut self, is_complete: bool) -> ControlFlow<()> {
        self.tree.unpacker.end();
        if self.is_single_file {
            self.tree.unpacker.flush();
        }
        self.verifier.end(is_complete)
    }

    fn segment(&mut self, segment: &Segment) {
        if segment.kind == "end marker" {
            self.tree.unpacker.flush();
        }
    }
}
