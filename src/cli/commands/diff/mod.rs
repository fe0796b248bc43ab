//! `veritar diff`: compares two archives, listings or receipts, or an archive with a directory.

mod directory;
mod patterns;
mod since;
mod top_directory;

use std::cell::RefCell;
use std::ffi::OsString;
use std::io::Write as _;
use std::ops::ControlFlow;
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;

use clap::{Args as ClapArgs, ValueEnum, ValueHint};
use veritar_audit::{BatchProgress, CatalogEntry};
use veritar_core::{ArchiveCondition, Entry};
use veritar_history::{SharedDirectory, UcpDirectory};
use veritar_io::ArchivePath;
use veritar_report::{Compared, ComparedSides, DiffResult, write_diff, write_diff_document};
use veritar_verify::{
    Archive, ComparedMember, ContentHasher, ContentSummary, Digests, Error, HashAlgorithms, MemberComparison,
    MemberDigester, ObjectQuery, ObjectUse, PathFilter, Progress, Property, ReadOptions, ReadOutcome, Record, Reliance,
    StoredList, StoredMember, TooManyMembers, WithUnchanged,
};

use crate::cli::args::archive_path::path_parser;
use crate::cli::args::results::ResultsArgs;
use crate::cli::args::secrets::Secrets;
use crate::cli::args::{AcceptArgs, ReadArgs, ReportFormat, options};
use crate::cli::read::archive_files::ArchiveFiles;
use crate::cli::read::inspect::{self, ArchiveCount};
use crate::cli::read::member_source::{MemberSource, SavedListing, SourceKind, warn_about_listed_archive};
use crate::cli::read::objects;
use crate::cli::read::stored::Stored;
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;
use crate::cli::terminal::progress::Bar;

/// A comparison cannot omit the digest of a sparse disk image, so it hashes more holes than a verification.
const COMPARED_HOLE_BYTES: u64 = 1 << 40;

const EXAMPLES: &str = "\
Examples:
  # Show what changed between two backups
  veritar diff monday.tar.gz tuesday.tar.gz
  # Show which services, secrets, keys of etcd and tags have changed
  veritar diff --objects monday.tar.gz tuesday.tar.gz
  # Find the files that a backup lacks, apart from the cache
  veritar diff app.tar.gz /srv/app --exclude cache

Exit codes: 0 no differences, 1 differences or a damaged archive, 2 usage error,
3 not everything could be compared, 4 input or output error.";

const DIRECTORY_HEADING: &str = "Comparing with a directory";

#[derive(Debug, ClapArgs)]
#[command(after_help = EXAMPLES)]
#[command(mut_arg("quiet", |quiet| quiet.help("Show no progress, and no output if nothing differs").long_help(None)))]
pub(crate) struct Diff {
    /// The earlier archive, listing or receipt
    ///
    /// Either OLD or NEW can be `-` for standard input.
    #[arg(value_name = "OLD", value_hint = ValueHint::AnyPath, value_parser = path_parser())]
    pub(crate) old: ArchivePath,
    /// The later archive, listing or receipt, or a directory
    ///
    /// The directory can also be the first argument.
    #[arg(value_name = "NEW", value_hint = ValueHint::AnyPath, value_parser = path_parser())]
    pub(crate) new: ArchivePath,
    /// Compare the objects of a cluster instead of the files
    ///
    /// These are the services, secrets, configs, networks and nodes of a Swarm, the keys of an etcd snapshot, and the
    /// tags of a registry. veritar compares only their content. OLD and NEW must be archives.
    #[arg(long, conflicts_with_all = ["ignore", "strip_components"])]
    objects: bool,
    /// Do not compare these properties
    ///
    /// Separate several properties with commas. If you ignore `content`, veritar computes no digests.
    #[arg(long = "ignore-property", value_name = "PROPERTIES", value_delimiter = ',', ignore_case = true)]
    pub(crate) ignore: Vec<IgnoredProperty>,
    /// Ignore modes, owners, times and attributes
    ///
    /// This is the same as `--ignore-property mode,owner,mtime,attributes`.
    #[arg(long)]
    pub(crate) content_only: bool,
    /// Compare only matching members (repeatable)
    ///
    /// Patterns are written as for `veritar find`. If a pattern matches a directory, veritar compares everything below
    /// that directory. In a comparison with a directory, paths are relative to that directory.
    #[arg(long, value_name = "PATTERN")]
    pub(crate) only: Vec<String>,
    /// Do not compare matching members (repeatable)
    ///
    /// Patterns are written as for `veritar find`. If a pattern matches a directory, veritar skips everything below
    /// that directory. In a comparison with a directory, paths are relative to that directory. Use this option, or its
    /// short form --exclude, for the files that the backup leaves out on purpose.
    #[arg(long = "exclude-member", visible_alias = "exclude", value_name = "PATTERN")]
    pub(crate) exclude: Vec<String>,
    /// Compare what is below the first N directories of each archive
    ///
    /// Use this if each archive has all its files in a directory with a date or a random name.
    #[arg(long, value_name = "N", default_value = "0", hide_default_value = true, hide_short_help = true)]
    strip_components: usize,
    /// Output format
    #[arg(long, value_name = "FORMAT", default_value = "text", ignore_case = true)]
    pub(crate) format: ReportFormat,
    /// When the backup began
    ///
    /// Give a time such as 2026-03-01T02:00:00Z or '2026-03-01 03:00', a date, @SECONDS since 1970, or `now`. A time
    /// without a zone is local time. Files that changed after this time are not compared. By default, veritar takes the
    /// time from the receipt, the file name or the modification time of the archive. Give `now` if the directory is a
    /// restored copy. It must then also have every member of the archive.
    #[arg(long, value_name = "TIME", value_parser = since::parse, help_heading = DIRECTORY_HEADING)]
    pub(crate) since: Option<since::Since>,
    /// The matching directory inside the archive
    ///
    /// Give `.` for the top level of the archive. By default, veritar finds this directory by comparing the names,
    /// sizes and times of files.
    #[arg(long, value_name = "PATH", help_heading = DIRECTORY_HEADING)]
    pub(crate) prefix: Option<OsString>,
    /// Skip other file systems below the directory
    #[arg(long, help_heading = DIRECTORY_HEADING)]
    pub(crate) one_file_system: bool,
    #[command(flatten)]
    stored: ResultsArgs,
    #[command(flatten)]
    accepted: AcceptArgs,
    #[command(flatten)]
    pub(crate) reading: ReadArgs,
}

/// A property that `diff` can ignore.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum IgnoredProperty {
    /// The content of files; different sizes are still reported
    Content,
    /// Permission bits
    Mode,
    /// Owner and group
    Owner,
    /// Modification time
    Mtime,
    /// Extended attributes and access control lists
    Attributes,
}

pub(crate) fn run(args: &mut Diff) -> Result<Exit, CliError> {
    if args.objects {
        objects::complete_texts(&mut args.only);
        objects::complete_texts(&mut args.exclude);
    }
    if args.old.is_standard_input() && args.new.is_standard_input() {
        return Err(CliError::Usage("OLD and NEW cannot both be standard input".to_owned()));
    }
    let archive_and_directory = archive_and_directory(args)?;
    let hash = if ignored(args).contains(&Property::Content) { "none" } else { "sha256" };
    let mut options = options::read_options(&args.reading, hash, "none")?;
    if options.limits.hole_bytes == veritar_core::Limits::default().hole_bytes {
        options.limits.hole_bytes = COMPARED_HOLE_BYTES;
    }
    let filter = PathFilter::new(&args.only, &args.exclude).map_err(|invalid| CliError::Usage(invalid.to_string()))?;
    let secrets = Secrets::gather(&args.reading.keys, args.old.is_standard_input() || args.new.is_standard_input())?;
    let stored = &if args.objects { Stored::default() } else { Stored::open(&args.stored, &args.reading, &options)? };
    let last_read = ReadFacts::default();
    let reader = SideReader {
        args,
        options,
        secrets,
        stored,
        exit: Exit::Pass,
        condition: ArchiveCondition::Intact,
        last_condition: ArchiveCondition::Intact,
        last_read,
        unchanged_to: None,
    };
    patterns::warn_if_inner(&args.only);
    let (exit, archives) = match archive_and_directory {
        Some((_, directory)) if args.objects => {
            let directory = veritar_core::escaped_path(directory);
            return Err(CliError::Usage(format!("--objects compares two archives, but {directory} is a directory")));
        }
        Some(_) if args.strip_components > 0 => {
            return Err(CliError::Usage(
                "--strip-components needs two archives; with a directory, use --prefix".to_owned(),
            ));
        }
        Some((archive, directory)) => (directory::run(reader, archive, directory, &filter)?, 1),
        None => (compare_sides(reader, &filter)?, 2),
    };
    stored.report(archives);
    Ok(exit)
}

fn compare_sides(mut reader: SideReader<'_>, filter: &PathFilter) -> Result<Exit, CliError> {
    let args = reader.args;
    let (old, new) = (Side::open(&args.old, &reader)?, Side::open(&args.new, &reader)?);
    let (old_name, new_name) = (old.name.clone(), new.name.clone());
    let show = |compared, reader: &SideReader<'_>| -> Result<Exit, CliError> {
        let SideReader { exit, condition, .. } = *reader;
        let sides =
            ComparedSides { old: &old_name, new: &new_name, compared, has_errors: exit != Exit::Pass, condition };
        Ok(exit.worse(write(args, &sides)?))
    };

    // A receipt has only one digest of all members, so the other side is reduced to the same digest.
    if let Some(receipt) = old.summary().or(new.summary()) {
        let compares_everything = args.ignore.is_empty() && args.only.is_empty() && args.exclude.is_empty();
        if !compares_everything || args.strip_components > 0 {
            let message = "a receipt does not list the members; --strip-components, --ignore-property, --only and \
                           --exclude-member need two archives or listings";
            return Err(CliError::Usage(message.to_owned()));
        }
        let old = reader.content(old, receipt.hashes)?;
        let new = reader.content(new, receipt.hashes)?;
        let (Some(old), Some(new)) = (old, new) else { return Ok(reader.exit) };
        return show(Compared::Content(old, new), &reader);
    }

    let comparison = MemberComparison::new(ignored(args), reader.options.limits.compared_bytes);
    let comparison = Rc::new(RefCell::new(if args.objects { comparison.of_objects() } else { comparison }));
    let mut shared = <[SharedDirectory; 2]>::default();
    let mut ucp_directories = <[UcpDirectory; 2]>::default();
    let mut below_top = |mut member: ComparedMember<'static>, side: usize| {
        shared[side].add(&Entry::new(&member.path, member.kind));
        if !args.objects
            && let Some(path) = ucp_directories[side].stable_path(&member.path)
        {
            member.path = path.into();
        }
        top_directory::stripped(member, args.strip_components)
    };
    let add_old = |member| below_top(member, 0).map_or(Ok(()), |old| comparison.borrow_mut().add_old(old));
    if !reader.members(old, add_old)? {
        return Ok(reader.exit);
    }
    let old_condition = reader.last_condition;
    reader.unchanged_to = Some(Rc::clone(&comparison));
    let add_new = |member| below_top(member, 1).map_or(Ok(()), |new| comparison.borrow_mut().add_new(new));
    if !reader.members(new, add_new)? {
        return Ok(reader.exit);
    }
    if shared.iter().any(|shared| top_directory::is_ambiguous(shared, args.strip_components)) {
        let message = "--strip-components: the files of an archive do not all share that many directories; use fewer";
        return Err(CliError::Usage(message.to_owned()));
    }
    let differences = comparison.take().finish(filter, [old_condition, reader.last_condition]);
    // A listing of a damaged archive is no error by itself.
    if differences.counts().unknown > 0
        && ![ArchiveCondition::Intact, ArchiveCondition::Unchecked].contains(&reader.condition)
    {
        reader.exit = reader.exit.worse(Exit::Fail);
    }
    let exit = show(Compared::Members(&differences), &reader)?;
    if args.strip_components == 0 && !args.objects && exit != Exit::Pass {
        top_directory::suggest_stripping(&shared);
    }
    Ok(exit)
}

/// Returns the archive and the directory if one of the arguments is a directory, and `None` if neither is.
fn archive_and_directory(args: &Diff) -> Result<Option<(&ArchivePath, &Path)>, CliError> {
    let has_directory_option = args.since.is_some() || args.prefix.is_some() || args.one_file_system;
    let (old, new) = (&args.old, &args.new);
    let (archive, directory) = match (old.is_directory(), new.is_directory()) {
        (false, true) => (old, new),
        (true, false) => (new, old),
        (true, true) => {
            return Err(CliError::Usage(format!(
                "{old} and {new} are both directories; give an archive for one of them, or use `diff -r`"
            )));
        }
        (false, false) if has_directory_option => {
            return Err(CliError::Usage(format!(
                "--since, --prefix and --one-file-system need a directory, but neither {old} nor {new} is one"
            )));
        }
        (false, false) => return Ok(None),
    };
    match directory.file() {
        Some(directory) => Ok(Some((archive, directory))),
        None => Err(CliError::Usage(format!("{directory} is a directory in an object store; name an archive in it"))),
    }
}

fn ignored(args: &Diff) -> Vec<Property> {
    let mut ignored: Vec<Property> = args.ignore.iter().copied().map(Property::from).collect();
    if args.content_only || args.objects {
        ignored.extend([Property::Mode, Property::Owner, Property::Mtime, Property::Attributes]);
    }
    // The metadata of DTR need not have the size of a manifest.
    ignored.extend(args.objects.then_some(Property::Size));
    ignored
}

impl From<IgnoredProperty> for Property {
    fn from(typed: IgnoredProperty) -> Self {
        match typed {
            IgnoredProperty::Content => Self::Content,
            IgnoredProperty::Mode => Self::Mode,
            IgnoredProperty::Owner => Self::Owner,
            IgnoredProperty::Mtime => Self::Mtime,
            IgnoredProperty::Attributes => Self::Attributes,
        }
    }
}

/// Writes the differences, and returns the exit code for them.
fn write(args: &Diff, sides: &ComparedSides<'_>) -> Result<Exit, CliError> {
    let result = sides.result();
    let is_silent = args.reading.effort.quiet && result == DiffResult::Same;
    let written = match args.format {
        ReportFormat::Text if is_silent => Ok(()),
        ReportFormat::Text => {
            let mut out = output::text();
            write_diff(&mut out, sides).and_then(|()| out.flush())
        }
        ReportFormat::Json | ReportFormat::Jsonl => {
            let mut out = output::buffered();
            write_diff_document(&mut out, sides, args.format.json_layout()).and_then(|()| out.flush())
        }
    };
    written.map_err(|error| CliError::output(&error))?;
    Ok(result.into())
}

/// One of the two inputs, OLD or NEW.
struct Side {
    name: String,
    content: SideContent,
    /// The place of an archive in the stored results.
    entry: Option<CatalogEntry>,
    path: ArchivePath,
}

enum SideContent {
    Archive(Box<Archive>),
    Listing(SavedListing),
    /// The content digest from a receipt.
    Summary(ContentSummary),
}

impl Side {
    /// Opens `path`, and detects whether it is an archive, a listing or a receipt.
    fn open(path: &ArchivePath, reader: &SideReader<'_>) -> Result<Self, CliError> {
        // The version of an archive is taken before it is opened, so that a change in between is noticed.
        let (entry, options) = (reader.stored.entry(path), &reader.options);
        let source = MemberSource::open(path)?;
        if reader.args.objects {
            objects::require_archive(path, source.kind)?;
        }
        source.warn_if_signature_is_required(options);
        let content = match source.kind {
            SourceKind::Archive => SideContent::Archive(Box::new(source.into_archive())),
            SourceKind::Listing => SideContent::Listing(source.into_listing()),
            SourceKind::Json => {
                let summary = ContentSummary::from_json(&source.into_bytes(options::REPORT_BYTES)?);
                SideContent::Summary(summary.map_err(|reason| CliError::Usage(format!("{path}: {reason}")))?)
            }
        };
        Ok(Self { name: path.name(), content, entry, path: path.clone() })
    }

    fn summary(&self) -> Option<ContentSummary> {
        if let SideContent::Summary(summary) = self.content { Some(summary) } else { None }
    }
}

/// Reads both sides with the same options.
struct SideReader<'a> {
    args: &'a Diff,
    options: ReadOptions,
    secrets: Secrets,
    stored: &'a Stored,
    /// The worst exit code so far.
    exit: Exit,
    /// The worst condition of the sides so far.
    condition: ArchiveCondition,
    /// The condition of the side that was read last.
    last_condition: ArchiveCondition,
    /// The facts about the archive that was read last. A listing leaves them unchanged.
    last_read: ReadFacts,
    /// Receives the files that an incremental archive only lists.
    unchanged_to: Option<Rc<RefCell<MemberComparison>>>,
}

/// The facts about an archive file that a comparison with a directory needs.
#[derive(Default)]
struct ReadFacts {
    /// The digests of the archive file. They are only computed if a sidecar file has one to compare.
    digests: Digests,
    /// Whether reading ended before the last member.
    is_partial: bool,
}

impl ReadFacts {
    fn of(outcome: &ReadOutcome) -> Self {
        Self { digests: outcome.digests, is_partial: !outcome.is_complete() }
    }
}

impl SideReader<'_> {
    /// Passes all members to `add`. Returns false if the members are unknown, because the archive could not be opened,
    /// is forged, or exceeds the memory limit.
    fn members(
        &mut self,
        side: Side,
        mut add: impl FnMut(ComparedMember<'static>) -> Result<(), TooManyMembers>,
    ) -> Result<bool, CliError> {
        let mut is_too_large = false;
        let mut add_or_stop = |member| {
            is_too_large = add(member).is_err();
            if is_too_large { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        };
        // Members after the first end-of-archive marker are ignored, because tar does not extract them.
        let select = |entry: &Entry<'_>| (entry.archive == 0).then(|| ComparedMember::of(entry, None));
        let is_read = self.read(side, select, |mut member, digests| {
            member.sha256 = digests.and_then(|digests| digests.sha256);
            add_or_stop(member)
        })?;
        if is_too_large {
            self.print_memory_limit();
            self.exit = self.exit.worse(Exit::Inconclusive);
        }
        Ok(is_read && !is_too_large)
    }

    fn print_memory_limit(&self) {
        let limit = self.options.limits.compared_bytes;
        output::print_error(&format!(
            "the members need more than {limit} bytes of memory; raise the limit with `--limit compared-bytes=N`"
        ));
    }

    /// Returns the content digest of a side, computed with the algorithms in `hashes`.
    fn content(&mut self, side: Side, hashes: HashAlgorithms) -> Result<Option<ContentSummary>, CliError> {
        if let Some(summary) = side.summary() {
            if summary.hashes != hashes {
                let message = "the receipts were written with different values of --hash, so they cannot be compared";
                return Err(CliError::Usage(message.to_owned()));
            }
            return Ok(Some(summary));
        }
        self.options.hashes = hashes;
        let name = side.name.clone();
        let mut hasher = ContentHasher::default();
        let mut members = 0;
        let mut lacks_digest = false;
        let select = |entry: &Entry<'_>| {
            (entry.archive == 0).then(|| (ContentHasher::record(entry), entry.content_bytes().is_some()))
        };
        let is_read = self.read(side, select, |(record, has_content), digests| {
            let digests = digests.filter(|digests| digests.named().next().is_some());
            lacks_digest |= has_content && digests.is_none();
            hasher.add(&record, digests.as_ref());
            members += 1;
            ControlFlow::Continue(())
        })?;
        if is_read && lacks_digest {
            return Err(CliError::Usage(format!(
                "{name} has members without a digest, so it cannot be compared with a receipt; write listings with \
                 `--hash sha256`"
            )));
        }
        Ok(is_read.then(|| ContentSummary { sha256: hasher.finish(), hashes, members }))
    }

    /// Returns the stored members of a side, if they have all digests that the comparison needs.
    fn stored_list(&mut self, side: &Side) -> Result<Option<StoredList>, CliError> {
        let is_archive = matches!(side.content, SideContent::Archive(_));
        if !is_archive || self.options.hashes.blake3 {
            return Ok(None);
        }
        let Some(entry) = &side.entry else {
            return Ok(None);
        };
        let Some((list, time)) = entry.members(&mut self.secrets)? else { return Ok(None) };
        let mut records = ArchiveFiles::new(&side.path, &[])?.records(&[]);
        records.retain(Record::has_record);
        Ok(list.compared_with(&records).inspect(|_| self.stored.count_answer(time)))
    }

    /// Calls `select` for each member, and passes each selected value to `receive` with the digests of the member's
    /// content. Returns whether the side could be read.
    fn read<T: Send + 'static>(
        &mut self,
        side: Side,
        mut select: impl FnMut(&Entry<'_>) -> Option<T>,
        mut receive: impl FnMut(T, Option<Digests>) -> ControlFlow<()>,
    ) -> Result<bool, CliError> {
        let name = side.name.clone();
        let stored_list = self.stored_list(&side)?;
        let archive = match side.content {
            SideContent::Archive(archive) => *archive,
            SideContent::Summary(_) => return Ok(false),
            SideContent::Listing(listing) => {
                let listed = listing.read(|entry, digests| match select(entry) {
                    Some(value) => receive(value, Some(digests)),
                    None => ControlFlow::Continue(()),
                })?;
                warn_about_listed_archive(&name, listed);
                if listed.gap().is_some() {
                    self.exit = self.exit.worse(Exit::Inconclusive);
                }
                let condition = listed.condition_of_listing();
                (self.condition, self.last_condition) = (self.condition.max(condition), condition);
                return Ok(true);
            }
        };
        let options = ReadOptions { progress: Arc::<Progress>::default(), ..self.options.clone() };
        let _bar = Bar::start(self.args.reading.effort.shows_progress(), &name, &BatchProgress::of(&options.progress));
        let inside = options::inside(&self.args.reading);
        let add_unchanged = |path: &[u8]| {
            if let Some(comparison) = &self.unchanged_to
                && let Some(path) = top_directory::stripped_path(path, self.args.strip_components)
            {
                comparison.borrow_mut().add_unchanged(path);
            }
        };
        let reading = if let Some(list) = stored_list {
            let mut add = |member: &StoredMember<'_>| match select(&member.entry) {
                Some(value) if options.hashes.any() => receive(value, member.digests),
                Some(value) => receive(value, None),
                None => ControlFlow::Continue(()),
            };
            list.replay_with_unchanged(None, &mut add, &add_unchanged)?.try_map(|_| Ok::<_, CliError>(()))?.into()
        } else if self.args.objects {
            let query = ObjectQuery::new(&self.args.only, ObjectUse::List, &self.args.accepted.severities()?);
            objects::read(archive, &query, &inside, &options, &mut self.secrets)?.try_map(|objects| {
                for object in objects.iter() {
                    let Some(value) = select(&object.entry()) else { continue };
                    let digests = object.digests().map_err(|error| Error::Input { archive: name.clone(), error })?;
                    if receive(value, digests).is_break() {
                        break;
                    }
                }
                Ok(())
            })?
        } else {
            let archive = archive.listed_in(side.entry.as_ref().map(CatalogEntry::target));
            let new_sink = |_: &_| WithUnchanged::new(MemberDigester::new(&options, select, receive), &add_unchanged);
            let finish = |all: WithUnchanged<'_, MemberDigester<_, _, _>>| {
                all.sink.finish().map_err(|error| Error::from(error).into())
            };
            inspect::read(archive, Reliance::Content, &inside, &options, &mut self.secrets, new_sink, finish)?
        };
        let inspected = reading.report(ArchiveCount::Several, &self.args.accepted.severities()?)?;
        self.last_read = inspected.archive.as_ref().map(|archive| ReadFacts::of(&archive.outcome)).unwrap_or_default();

        let (condition, sink_result) = inspected.result();
        (self.condition, self.last_condition) = (self.condition.max(condition), condition);
        self.exit = self.exit.worse(condition);
        Ok(sink_result.is_some())
    }
}
