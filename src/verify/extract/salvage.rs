//! Extracts what can be recovered from a damaged archive.
//!
//! The archive is first repaired into a temporary file, which is then extracted. So the same methods apply as for
//! `veritar repair`, and the same evidence decides what is claimed about each member.

use std::cell::Cell;
use std::collections::HashSet;
use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use veritar_archive::{MetadataPolicy, Staging};
use veritar_core::code::{self, Severity};
use veritar_core::{Area, Condition, Entry, EntryKind, Finding, SecretProvider, normalized, to_u64};
use veritar_io::{ArchivePath, Chunk, MemorySource, Source, open_file, whole_content};

use super::placement::{DamagedFiles, Originals, Placement};
use super::sink::{Tree, name_of_single_file};
use super::{ArchiveInput, ExtractError, ExtractOptions, Extraction, ExtractionJob, Pass, Policy, findings};
use crate::archive::Archive;
use crate::compare::Record;
use crate::options::ReadOptions;
use crate::repair::{
    Certainty, ExpectedMembers, NewArchive, NewFile, RepairChange, RepairError, RepairRequest, Repaired, repair,
};
use crate::verdict::conclusion::ReadArchive;

use crate::split::SplitArchive;

/// The name of a single file that is salvaged from a stream.
const NAMELESS_FILE: &[u8] = b"salvaged-content";

/// A damaged archive, and the information that can help to repair it.
pub struct SalvageRequest<'a> {
    /// The archive, or its first volume.
    pub archive: &'a ArchivePath,
    /// The remaining volumes of the archive, if it has several.
    pub volumes: &'a [ArchivePath],
    /// The recorded digests and signatures of the archive file.
    pub records: Vec<Record>,
    /// The members that the archive should have.
    pub expected: ExpectedMembers,
    /// Receives a message before each step that can take long.
    pub progress: &'a dyn Fn(&str),
}

/// The result of [`extract_salvaged`].
pub struct Salvage {
    /// The errors in the archive.
    pub damage: Vec<Finding>,
    /// Messages that explain the result, such as why a better method of repair did not work.
    pub notes: Vec<String>,
    /// Says whether files were extracted, and whether the archive had to be repaired first.
    pub result: Salvaged,
}

/// The source from which files were extracted.
pub enum Salvaged {
    /// No member could be read.
    Nothing,
    /// Reading stopped at this limit, so members that may be intact would have been left out.
    Limited(Finding),
    /// The archive needed no repair.
    Unchanged(Box<Extraction>),
    /// The repaired archive was extracted.
    Repaired {
        /// The result of extracting the repaired archive.
        extraction: Box<Extraction>,
        /// The difference between the repaired archive and the damaged one.
        change: RepairChange,
        /// The certainty that the repaired archive holds everything that was backed up.
        certainty: Certainty,
        /// It is `None` if the original archive could be restored.
        names: Option<SalvagedNames>,
    },
}

/// The names that salvaging adds to the target.
pub struct SalvagedNames {
    /// The file that states the condition of each member.
    pub member_list: String,
    /// The directory with the damaged files, if there are any.
    pub damaged_directory: Option<String>,
}

/// Repairs an archive as far as possible, and extracts the result. Members that cannot be extracted safely are left
/// out.
///
/// # Errors
/// See [`ExtractError`].
pub fn extract_salvaged(
    staging: &Staging,
    request: SalvageRequest<'_>,
    options: &ExtractOptions,
    secrets: &mut dyn SecretProvider,
) -> Result<Salvage, ExtractError> {
    let SalvageRequest { archive, volumes, records, expected, progress } = request;
    let write_error = |error| ExtractError::writing(staging.target(), error);
    // The progress counters are for the extraction, which follows the repair.
    let mut read = ReadOptions { progress: Arc::default(), ..options.read.clone() };
    // The unpacker writes paths of any length, so the repair must not leave out their members.
    read.limits.path_bytes_warn = read.limits.path_bytes;
    let request = RepairRequest { archive, volumes, records, expected, options: &read, keeps_layers: false, progress };
    let temporary_files = Cell::new(0);
    let create = || {
        let number = temporary_files.replace(temporary_files.get() + 1);
        TemporaryFile::create(staging.path().join(format!("temporary-{number}")))
    };
    let repair = repair(&request, secrets, &create).map_err(|error| match error {
        RepairError::Read(error) => error.into(),
        RepairError::Write(error) => write_error(error),
    })?;

    if repair.is_encrypted {
        staging.keep_private();
    }

    let job = ExtractionJob { staging, options, policy: Policy::Salvage, damaged: None };
    let split = if volumes.is_empty() { SplitArchive::find(archive) } else { None };
    let file_name = split.as_ref().map(SplitArchive::joined_name).or(archive.file_name());
    let in_memory = |file: &Bytes| {
        let source = Box::new(MemorySource::new(file.clone()));
        Archive::from_source(&archive.name(), source).with_file_name(file_name)
    };
    let original = |file: &Bytes| in_memory(file).compared_with(request.records.iter().cloned());
    let all_volumes =
        || Archive::of_volumes(std::iter::once(archive).chain(volumes).map(Archive::of_file).collect(), &read);
    let mut run = |open: &dyn Fn() -> Archive| job.run(ArchiveInput { archive: open(), again: Some(open) }, secrets);

    let is_inside_layer =
        |error: &Finding| error.location.depth.0 > 0 && Area::of(error.code).is_about_unreadable_input();
    let has_unknown_content = volumes.is_empty() && matches!(&*repair.damage, [only] if is_inside_layer(only));
    let result = match repair.result {
        Repaired::Nothing if has_unknown_content => Salvaged::Unchanged(Box::new(run(&|| original(&repair.old_file))?)),
        Repaired::Nothing | Repaired::CannotEncrypt => Salvaged::Nothing,
        Repaired::Limited(limit) => Salvaged::Limited(limit),
        Repaired::Intact { .. } if !volumes.is_empty() => Salvaged::Unchanged(Box::new(run(&all_volumes)?)),
        Repaired::Intact { .. } => Salvaged::Unchanged(Box::new(run(&|| original(&repair.old_file))?)),
        Repaired::Written { mut file, change, certainty } => {
            let content = file.content().and_then(|mut source| whole_content(&mut *source)).map_err(write_error)?;
            let (extraction, names) = match &change {
                RepairChange::Members(new) => {
                    // The new archive has no layers, whatever its name says.
                    let open = || in_memory(&content).encrypted_later(true);
                    let name = name_of_single_file(file_name.map(str::as_bytes)).unwrap_or(NAMELESS_FILE);
                    let (extraction, names) = extract_members(&job, new, (&content, name), &open, secrets)?;
                    (extraction, Some(names))
                }
                _ => (run(&|| original(&content))?, None),
            };
            Salvaged::Repaired { extraction: Box::new(extraction), change, certainty, names }
        }
    };
    Ok(Salvage { damage: repair.damage, notes: repair.notes, result })
}

/// Extracts the salvaged members, keeps the damaged ones apart, and adds the list of all.
fn extract_members(
    job: &ExtractionJob<'_>,
    new: &NewArchive,
    (content, single_file_name): (&Bytes, &[u8]),
    open: &dyn Fn() -> Archive,
    secrets: &mut dyn SecretProvider,
) -> Result<(Extraction, SalvagedNames), ExtractError> {
    let damaged =
        new.recovered_members().filter(|member| member.kind.is_file() && member.condition >= Condition::Suspect);
    let paths: HashSet<Vec<u8>> = damaged
        .map(
            |member| if new.is_single_file { single_file_name.to_vec() } else { normalized(&member.path).into_owned() },
        )
        .collect();
    let member_list = unused_name("VERITAR-MEMBERS", ".txt", new);
    let directory = unused_name("VERITAR-DAMAGED", "", new);
    let names = SalvagedNames { member_list, damaged_directory: (!paths.is_empty()).then(|| directory.clone()) };
    let damaged = DamagedFiles { directory: directory.into_bytes(), paths };
    let job = ExtractionJob { damaged: Some(&damaged), ..*job };

    let Pass { mut extraction, tree } = match new.is_single_file {
        true => copy_single_file(&job, content, single_file_name, open().name())?,
        false => job.read_with_originals(ArchiveInput { archive: open(), again: Some(open) }, secrets)?,
    };
    // The certainty of the repair already says what the mark on the new archive would say.
    let is_mark = |finding: &Finding| finding.code == &code::SALVAGE_UNPROVED && finding.severity == Severity::Error;
    extraction.outcome.findings.retain(|finding| !is_mark(finding));
    let Some(mut tree) = tree else { return Ok((extraction, names)) };
    findings::add_all(&mut extraction.outcome, []);

    let mut list = Vec::new();
    new.write_member_list(&mut list).map_err(|error| ExtractError::writing(job.staging.target(), error))?;
    tree.unpacker.add_own_file(&job.staging.path_in_tree(names.member_list.as_bytes()), &Bytes::from(list))?;
    Ok((job.publish(tree, extraction)?, names))
}

/// Writes salvaged content that is not an archive. It is not read like one, because it may not be recognisable.
fn copy_single_file<'a>(
    job: &ExtractionJob<'a>,
    content: &Bytes,
    name: &[u8],
    archive_name: &str,
) -> Result<Pass<'a>, ExtractError> {
    let placement = Placement::new(job.staging, job.options, Originals::default(), job.damaged);
    let mut tree = Tree::new(placement, MetadataPolicy::Private)?;
    if tree.add(&Entry::new(name, EntryKind::File))? && !content.is_empty() {
        tree.write(&Chunk::new(0, content.clone()))?;
        tree.counts.content_bytes = to_u64(content.len());
    }
    tree.unpacker.end();

    let mut outcome = ReadArchive { is_for_extraction: true, ..ReadArchive::default() }.conclude(&job.verify_options());
    archive_name.clone_into(&mut outcome.source);
    Ok(Pass {
        extraction: Extraction {
            extracted: None,
            outcome,
            increments: Vec::new(),
            is_target_unfit: false,
            guessed_paths: Vec::new(),
        },
        tree: Some(tree),
    })
}

/// Returns `stem` and `suffix`, with a number between them if a path in the archive already contains that name.
fn unused_name(stem: &str, suffix: &str, new: &NewArchive) -> String {
    let components = new.recovered_members().flat_map(|member| member.path.split(|byte| *byte == b'/'));
    let used: HashSet<&[u8]> = components.filter(|name| name.starts_with(stem.as_bytes())).collect();
    let mut name = format!("{stem}{suffix}");
    let mut number = 1;
    while used.contains(name.as_bytes()) {
        number += 1;
        name = format!("{stem}-{number}{suffix}");
    }
    name
}

/// A file in the staging directory that is removed when it is dropped.
struct TemporaryFile {
    file: File,
    path: PathBuf,
}

impl TemporaryFile {
    fn create(path: PathBuf) -> io::Result<Self> {
        Ok(Self { file: File::create_new(&path)?, path })
    }
}

impl Drop for TemporaryFile {
    fn drop(&mut self) {
        // The file may already have been removed with the staging directory.
        let _ = std::fs::remove_file(&self.path);
    }
}

impl NewFile for TemporaryFile {
    fn content(&mut self) -> io::Result<Box<dyn Source>> {
        Ok(open_file(&self.path)?.source)
    }
}

impl Read for TemporaryFile {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.file.read(buffer)
    }
}

impl Write for TemporaryFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

impl Seek for TemporaryFile {
    fn seek(&mut self, position: SeekFrom) -> io::Result<u64> {
        self.file.seek(position)
    }
}
