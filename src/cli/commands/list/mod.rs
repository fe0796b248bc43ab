//! `veritar list`: writes a line for each member of an archive.
//!
//! This file checks the options and sets up the [`Lister`], which writes the lines. `--layers` and `--frames` have
//! their own modules.

mod frames;
mod layers;
mod marks;
mod shelf;
mod volumes;

use std::ffi::OsString;
use std::io::{self, IsTerminal as _, Write};
use std::path::PathBuf;

use clap::{Args as ClapArgs, ValueEnum, ValueHint};
use veritar_archive::WorkerPool;
use veritar_audit::CatalogEntry;
use veritar_core::code::{self, Severity};
use veritar_core::{
    ArchiveCondition, Finding, FindingKind, Location, escaped, escaped_message, escaped_path_text, is_salvageable,
};
use veritar_io::ArchivePath;
use veritar_report::{FileLocator, Listed, Lister, ListingColumns, ListingError, ListingFormat, ListingSelection};
use veritar_rule::ExtractionCheck;
use veritar_verify::{
    ArchiveReader, FoundArchives, HashAlgorithms, InnerListing, LegacyAlgorithms, LegacyMemberHasher, MemberQueue,
    ObjectQuery, ObjectUse, ReadOptions, Reliance, assess_members,
};

use crate::cli::args::archive_path::path_parser;
use crate::cli::args::results::ResultsArgs;
use crate::cli::args::secrets::Secrets;
use crate::cli::args::typed_options::TypedOptions;
use crate::cli::args::values::listed_hashes;
use crate::cli::args::{AcceptArgs, CharsetArgs, ReadArgs, given_records, options};
use crate::cli::read::archive_files::{ArchiveFiles, FileDigests};
use crate::cli::read::inspect::{self, ArchiveCount, Inspected, Unreported, inspect};
use crate::cli::read::stored::Stored;
use crate::cli::read::{charset, objects};
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;
use marks::MarkedLines;
use volumes::VolumeArgs;

const STRUCTURE: &str = "Archive structure";
const DAMAGE: &str = "Damaged archives";

const EXAMPLES: &str = "\
Examples:
  # List the members of a backup
  veritar list backup.tar.gz

  # List one directory and everything below it
  veritar list backup.tar.gz --only app/config

  # List the services, secrets and configs in the backup of a Swarm
  veritar list --objects swarm.tgz

  # List all archives in a directory for a spreadsheet
  veritar list /backups --format csv > members.csv

  # Save a listing that `veritar diff` and `veritar find` can read
  veritar list backup.tar.gz --format jsonl --hash sha256 > backup.jsonl

Exit codes: 1 if the archive is damaged, or if a pattern of --only matches no
member. The other codes are those of `veritar verify`.";

#[derive(Debug, ClapArgs)]
#[command(after_help = EXAMPLES, mut_arg("quiet", |quiet| quiet.help("Do not show progress").long_help(None)))]
pub(crate) struct List {
    /// Archives or directories to list, or `-` for standard input
    ///
    /// A listing of several archives names the archive of each member. Its format can be text, csv, jsonl or bodyfile.
    #[arg(value_name = "ARCHIVE", value_hint = ValueHint::AnyPath, value_parser = path_parser())]
    pub(crate) archive: ArchivePath,
    /// List only matching members (repeatable)
    ///
    /// Patterns are written as for `veritar find`, so a pattern without a slash matches a name in any directory. If a
    /// pattern matches a directory, veritar lists everything below that directory. If a pattern matches no member, the
    /// exit code is 1.
    #[arg(long, value_name = "PATTERN", conflicts_with_all = ["anomalies", "layers", "frames"])]
    pub(crate) only: Vec<OsString>,
    /// Also list the members of inner archives
    ///
    /// Their paths have the form `inner.tar!file`. If an inner archive cannot be read, the exit code is 3.
    #[arg(long, conflicts_with_all = ["anomalies", "layers", "frames", "file_offsets"])]
    nested: bool,
    /// List the objects of a cluster instead of the files
    ///
    /// These are the services, secrets, configs, networks and nodes of a Swarm, the keys of an etcd snapshot, and the
    /// tags of a registry. Only tags have a digest, because any other object may be a password.
    #[arg(long, conflicts_with_all = ["nested", "salvage", "anomalies", "layers", "frames", "file_offsets"])]
    objects: bool,
    #[command(flatten)]
    pub(crate) volumes: VolumeArgs,
    /// Format of the listing
    #[arg(long, value_name = "FORMAT", default_value = "text", ignore_case = true)]
    pub(crate) format: ListFormat,
    /// List digests of each member, such as sha256
    ///
    /// The algorithms are sha256, blake3, md5 and sha1. Separate several with commas. The default is `none`.
    #[arg(long, value_name = "NAMES")]
    pub(crate) hash: Option<String>,
    /// Also list digests of the archive file
    ///
    /// veritar prints these digests after the members. If the archive is split into volumes, it prints the digests of
    /// each volume. The algorithms are the same as for --hash.
    #[arg(long, value_name = "NAMES", conflicts_with_all = ["layers", "frames"], hide_short_help = true)]
    pub(crate) archive_hash: Option<String>,
    /// Add the columns atime and ctime to CSV
    ///
    /// A cell is empty if the archive does not record that time. The CSV of a directory or of several archives always
    /// has these columns. The formats json, jsonl and bodyfile always have the recorded times.
    #[arg(long, conflicts_with_all = ["layers", "frames"], hide_short_help = true)]
    pub(crate) times: bool,
    #[command(flatten)]
    pub(crate) names: CharsetArgs,
    /// Also list the offset of each member in the file
    ///
    /// In a compressed or encrypted archive, an offset is usually approximate. The listing therefore shows how precise
    /// each offset is. This option requires the format text, json, jsonl or csv.
    #[arg(long, conflicts_with_all = ["layers", "frames", "inside"], hide_short_help = true, help_heading = STRUCTURE)]
    pub(crate) file_offsets: bool,
    /// List the layers of compression and encryption
    ///
    /// veritar lists the layers instead of the members. It starts with the outermost layer.
    #[arg(long, conflicts_with = "anomalies", hide_short_help = true, help_heading = STRUCTURE)]
    pub(crate) layers: bool,
    /// List the raw structure of the tar
    ///
    /// veritar lists each header, the content of each member, and each stretch of padding, with their offsets.
    #[arg(long, conflicts_with_all = ["anomalies", "layers"], hide_short_help = true, help_heading = STRUCTURE)]
    pub(crate) frames: bool,
    /// List only the members that have findings
    ///
    /// Each member is followed by its findings. Findings about the archive itself come last.
    #[arg(long, hide_short_help = true, help_heading = DAMAGE)]
    pub(crate) anomalies: bool,
    /// Continue reading after damage
    ///
    /// The listing then shows which members are proved. A member is proved if a checksum confirms its content.
    #[arg(long, help_heading = DAMAGE)]
    pub(crate) salvage: bool,
    /// Check salvaged members against a listing (repeatable)
    ///
    /// FILE contains digests of the members from before the damage. It can be the output of `sha256sum`, or of
    /// `veritar list --format jsonl --hash sha256`. If a salvaged member has the digest in FILE, its content is proved
    /// to be intact.
    #[arg(long, value_name = "FILE", requires = "salvage", hide_short_help = true, help_heading = DAMAGE)]
    pub(crate) listing: Vec<PathBuf>,
    #[command(flatten)]
    stored: ResultsArgs,
    #[command(flatten)]
    accepted: AcceptArgs,
    #[command(flatten)]
    pub(crate) reading: ReadArgs,
}

impl List {
    fn opens_inner_archives(&self) -> Result<bool, CliError> {
        Ok(self.nested || (self.selection()?.names_inner_archive() && !self.file_offsets && !self.objects))
    }

    fn selection(&self) -> Result<ListingSelection, CliError> {
        ListingSelection::new(&self.only).map_err(|invalid| CliError::Usage(format!("--only: {invalid}")))
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum ListFormat {
    /// Like `tar --list --verbose`, with times in UTC
    Text,
    /// Like `tar --list`
    Names,
    /// One JSON object for each member
    Jsonl,
    /// One JSON document with the members and the findings
    Json,
    /// Comma-separated values with a header row
    Csv,
    /// Specification for mtree(5)
    Mtree,
    /// Body file for mactime of The Sleuth Kit
    Bodyfile,
    /// Lines for `sha256sum --check`
    Sha256sum,
}

pub(crate) fn run(args: &mut List, given: &TypedOptions) -> Result<Exit, CliError> {
    if args.objects {
        objects::complete(&mut args.only);
    }
    check_format(args)?;
    if args.format == ListFormat::Names {
        given.warn_of_no_effect(&["hash"], "with --format names");
    }
    let default_hash = if args.format == ListFormat::Sha256sum { "sha256" } else { "none" };
    let (hashes, legacy) = listed_hashes(args.hash.as_deref().unwrap_or(default_hash))?;
    let (file_hashes, file_legacy) = listed_hashes(args.archive_hash.as_deref().unwrap_or("none"))?;
    let selection = args.selection()?;
    let digests = ListedDigests { members: (hashes, legacy), files: (file_hashes, file_legacy) };
    if let Some(named) = args.volumes.as_separate_archives(&args.archive) {
        return shelf::run(args, &named, selection, digests);
    }
    let files = match args.volumes.check().and_then(|()| ArchiveFiles::new(&args.archive, &args.volumes)) {
        Ok(files) => files,
        Err(error) => {
            error.print();
            args.volumes.explain_positional(&args.archive, &args.reading);
            return Ok(error.exit());
        }
    };
    if args.layers {
        return layers::run(args, &files, (hashes, legacy));
    }
    if args.frames {
        return frames::run(args, &files);
    }
    let mut secrets = Secrets::gather(&args.reading.keys, files.has_standard_input())?;
    let stored = open_results(args, digests)?;
    let run = ListingRun { args, digests, stored: &stored, marks: MarkedLines::of(args), found: None };
    let (exit, selection) = list_members(&run, &files, selection, &mut secrets)?;
    run.finish(true)?;
    stored.report(1);
    Ok(report_unmatched(&selection, exit))
}

/// The digests to compute for each member, and for each archive file.
#[derive(Clone, Copy)]
struct ListedDigests {
    members: (HashAlgorithms, LegacyAlgorithms),
    files: (HashAlgorithms, LegacyAlgorithms),
}

fn columns(args: &List, digests: ListedDigests, count: ArchiveCount) -> ListingColumns {
    let ListedDigests { members: (hashes, legacy), files: (file_hashes, file_legacy) } = digests;
    ListingColumns {
        hashes: hashes | file_hashes,
        legacy: LegacyAlgorithms { md5: legacy.md5 || file_legacy.md5, sha1: legacy.sha1 || file_legacy.sha1 },
        has_charset: args.names.is_given(),
        has_file_offsets: args.file_offsets,
        has_source: count == ArchiveCount::Several,
        has_condition: args.salvage,
        // Scripts rely on the number of columns for one archive, so a further column needs an option.
        has_times: args.times || count == ArchiveCount::Several,
    }
}

/// Opens the stored results, unless the listing needs something that they do not have.
fn open_results(args: &List, digests: ListedDigests) -> Result<Stored, CliError> {
    let ListedDigests { members: (hashes, legacy), files: (file_hashes, file_legacy) } = digests;
    let needs_other_digests = hashes.blake3 || legacy.any() || file_hashes.any() || file_legacy.any();
    let needs_archive = args.salvage || args.objects || args.anomalies;
    if needs_other_digests || needs_archive || args.file_offsets || args.opens_inner_archives()? {
        return Ok(Stored::default());
    }
    Stored::open(&args.stored, &args.reading, &options::read_options(&args.reading, "none", "none")?)
}

/// All that the archives of one listing share.
struct ListingRun<'a> {
    args: &'a List,
    digests: ListedDigests,
    stored: &'a Stored,
    marks: Option<MarkedLines>,
    /// The result of the search, if several archives are listed.
    found: Option<&'a FoundArchives>,
}

impl ListingRun<'_> {
    /// Listings contain no colours, so the output needs no filter that removes them.
    fn output(&self) -> Box<dyn Write> {
        match &self.marks {
            Some(marks) => Box::new(marks.clone()),
            None if self.args.format == ListFormat::Sha256sum => Box::new(output::raw()),
            None => Box::new(veritar_core::LogFilter::new(output::raw())),
        }
    }

    fn finish(self, has_all_archives: bool) -> Result<(), CliError> {
        let ended = self.marks.map_or(Ok(()), |marks| marks.end_listing(has_all_archives));
        ended.map_err(|error| CliError::output(&error))
    }
}

/// Lists one archive. The returned selection knows which patterns have matched.
fn list_members(
    run: &ListingRun<'_>,
    files: &ArchiveFiles,
    selection: ListingSelection,
    secrets: &mut Secrets,
) -> Result<(Exit, ListingSelection), CliError> {
    let ListingRun { args, digests, stored, found, .. } = *run;
    let severities = args.accepted.severities()?;
    let count = if found.is_some() { ArchiveCount::Several } else { ArchiveCount::One };
    let (hashes, legacy) = digests.members;
    let mut options =
        ReadOptions { hashes, salvage: args.salvage, ..options::read_options(&args.reading, "none", "none")? };
    let format = listing_format(args.format);
    let expected = given_records::listings(&args.listing)?;
    let columns = columns(args, digests, count);

    args.names.check(files.can_be_read_again())?;
    let charset = args.names.resolve(|| files.open(&options), &options::inside(&args.reading), &options, secrets)?;
    let entry = if let [only] = files.paths() { stored.entry(only) } else { None };
    let stored_list = stored.members(entry.as_ref(), secrets)?;
    let (archive, file_digests) = files.open_hashed(&options, digests.files);
    let archive = archive.listed_in(entry.as_ref().map(CatalogEntry::target));
    charset::report_guess(charset, archive.name());
    let volumes = archive.volumes().cloned();
    let paths = archive.parts().unwrap_or_else(|| files.paths().to_vec());
    let hashing_threads = options.threads;
    if args.file_offsets {
        // Further threads would read ahead, which would make the offsets unpredictable.
        options.threads = 1;
    }

    let source = columns.has_source.then(|| archive.name().to_owned());
    let mut is_header_written = columns.has_source;

    let name = escaped_path_text(archive.name());
    let new_inner = || Box::new(InnerListing::new(&options, legacy, inspect::inner_secrets(secrets)));
    let inner = args.opens_inner_archives()?.then(new_inner);
    let (mut gaps, mut has_doubt) = (Vec::new(), false);
    let mut finish =
        |lister| finish(lister).inspect(|listed| (gaps, has_doubt) = (listed.gaps.clone(), listed.has_doubt));
    let mut differs_from_listing = false;
    // There is no reader if the members come from a stored list.
    let new_lister = |reader: Option<&ArchiveReader>| {
        let must_hash = reader.is_some() && hashes.any();
        let mut hasher = must_hash.then(|| MemberQueue::new(hashes, WorkerPool::new(hashing_threads)));
        if let Some(hasher) = hasher.as_mut()
            && reader.is_some_and(ArchiveReader::has_mapped_members)
        {
            hasher.expect_mapped_content();
        }
        let mut lister = Lister::new(run.output(), format.writer(columns), hasher, args.anomalies);
        lister.depth = reader.map(ArchiveReader::depth).unwrap_or_default();
        lister.charset = charset;
        lister.selection = selection;
        lister.inner = inner;
        lister.is_nested = args.nested;
        lister.has_extras = columns.has_charset || columns.has_file_offsets || columns.has_source;
        lister.source = source;
        lister.shows_times = can_show_times(args.format);

        if args.anomalies {
            lister.extraction = Some(ExtractionCheck::new(&options.limits, options.now));
        }
        if let Some(salvaged) = reader.and_then(ArchiveReader::salvaged) {
            match assess_members(salvaged, &expected, &options) {
                Ok(assessment) if assessment.is_damaged => {
                    differs_from_listing = !expected.is_empty() && assessment.differs_from_lists();
                    lister.assessment = Some(assessment);
                }
                Ok(_) => {}
                Err(error) => lister.error = Some(io::Error::other(error)),
            }
        }
        if legacy.any() && !args.objects {
            lister.legacy = Some(LegacyMemberHasher::new(legacy));
        }
        if wants_charset_hint(args, format) {
            lister.guesser = Some(Box::default());
        }
        if let Some(reader) = reader
            && args.file_offsets
        {
            lister.locator = Some(FileLocator::new(&paths, volumes, reader.formats(), &options));
        }

        if reader.is_none_or(ArchiveReader::is_open) && lister.error.is_none() && !is_header_written {
            lister.write_header();
            is_header_written = true;
        }
        lister
    };
    let read = if let Some(list) = stored_list {
        let mut lister = new_lister(None);
        let replayed = list.replay(None, &mut |member| lister.add_stored(member, hashes.sha256))?;
        let listed = finish(lister)?;
        Unreported::from(replayed.try_map(|_| Ok::<_, CliError>(listed))?)
    } else if args.objects {
        let patterns: Vec<&[u8]> = args.only.iter().map(|pattern| pattern.as_encoded_bytes()).collect();
        // Among several archives, most have only one of the stores.
        let query =
            ObjectQuery { needs_store: found.is_none(), ..ObjectQuery::new(&patterns, ObjectUse::List, &severities) };
        let _bar = inspect::progress_bar(&archive, &args.reading, &options);
        objects::read(archive, &query, &options::inside(&args.reading), &options, secrets)?.try_map(|objects| {
            let mut lister = new_lister(None);
            let _ = objects.iter().try_for_each(|object| lister.add_stored(&object.listed(), hashes.sha256));
            finish(lister)
        })?
    } else {
        let reliance = if hashes.any() || legacy.any() { Reliance::Content } else { Reliance::Names };
        inspect(archive, reliance, &args.reading, &options, secrets, |reader| new_lister(Some(reader)), finish)?
    };
    let inspected = read.report(ArchiveCount::One, &severities)?;
    if inspected.is_other_file() && found.is_some_and(|found| paths.iter().all(|path| found.is_unconfirmed(path))) {
        output::print_note(&format!("{name} does not look like a backup"));
        return Ok((Exit::Pass, ListingSelection::default()));
    }
    let inner_condition = if differs_from_listing {
        output::print_error(&format!("members of {name} are missing or differ from --listing"));
        ArchiveCondition::Damaged
    } else if !gaps.is_empty() {
        ArchiveCondition::Unchecked
    } else if has_doubt {
        output::print_warning(&format!(
            "an inner archive of {name} may lack members; `veritar verify` has the details"
        ));
        ArchiveCondition::PossiblyDamaged
    } else {
        ArchiveCondition::Intact
    };
    if let Some(marks) = &run.marks {
        marks.end_archive(inspected.condition().max(inner_condition));
    }
    let inspected = inspected.among(count);

    let mut findings = inspected.findings();
    let (condition, listed) =
        if args.anomalies { write_general_findings(inspected, format)? } else { inspected.conclude() };
    let Listed { extraction, selection, .. } = listed.unwrap_or_default();
    let has_problems = findings.iter().any(|finding| finding.severity != Severity::Info);
    findings.extend(extraction);
    for gap in gaps {
        output::print_error(&format!("not listed: in {name}, {}", escaped_message(&gap)));
        findings.push(Finding::new(&code::CONTENT_NOT_CHECKED, Location::whole(), gap).with_severity(Severity::Error));
    }

    // The digests of the archive files are listed even if no member could be read.
    write_end(run.output(), &findings, file_digests, format, columns, is_header_written)
        .map_err(|error| CliError::output(&error))?;
    let is_damage = |finding: &Finding| {
        finding.severity == Severity::Error && finding.kind() == FindingKind::Damaged && is_salvageable(finding.code)
    };
    if !args.salvage && !args.anomalies && !args.objects && findings.iter().any(is_damage) {
        output::print_note("--salvage also lists what can be recovered after damage");
    }
    if has_problems && count == ArchiveCount::One {
        args.volumes.explain_positional(&args.archive, &args.reading);
    }
    Ok((condition.max(inner_condition).into(), selection))
}

/// Writes the remaining lines, and suggests a character set if the lister has found one.
fn finish(lister: Lister) -> Result<Listed, CliError> {
    let listed = lister.finish().map_err(|error| match error {
        ListingError::Hashing(panicked) => veritar_verify::Error::from(panicked).into(),
        ListingError::Output(error) => CliError::output(&error),
    })?;
    if let Some(charset) = listed.suggested_charset {
        let name = charset.name();
        output::print_note(&format!("some names are not UTF-8; `--charset {name}` may decode them"));
    }
    Ok(listed)
}

/// Prints an error for each pattern that matched no member, and adds that to the exit code.
fn report_unmatched(selection: &ListingSelection, mut exit: Exit) -> Exit {
    for pattern in selection.unmatched() {
        let typed = escaped_message(&pattern.to_string_lossy());
        output::print_error(&format!(
            "--only {typed} matches no member; give a complete name or path, or use wildcards as in `'*word*'`"
        ));
        exit = exit.or_not_found();
    }
    exit
}

/// Whether to suggest `--charset` for names that are not UTF-8. Scripts get no hint, because it would add to their
/// standard error and slow them down.
fn wants_charset_hint(args: &List, format: ListingFormat) -> bool {
    let is_interactive = !args.reading.effort.quiet && io::stderr().is_terminal();
    !args.names.is_given() && is_interactive && matches!(format, ListingFormat::Text | ListingFormat::Names)
}

/// Writes the end of the listing, such as the lines of `--archive-hash`. The header of the format comes first if it is
/// still missing.
fn write_end(
    out: Box<dyn Write>,
    findings: &[Finding],
    digests: FileDigests,
    format: ListingFormat,
    columns: ListingColumns,
    is_header_written: bool,
) -> io::Result<()> {
    let writer = format.writer(columns);
    let files: Vec<_> = digests.finish().collect();
    let mut out = io::BufWriter::new(out);
    let has_output = !files.is_empty() || format == ListingFormat::Json;
    if has_output && !is_header_written {
        writer.begin(&mut out)?;
    }
    writer.end(&mut out, findings, &files)?;
    out.flush()
}

/// Ends the output of `--anomalies` with the findings about the whole archive and about its extraction.
fn write_general_findings(
    inspected: Inspected<Listed>,
    format: ListingFormat,
) -> Result<(ArchiveCondition, Option<Listed>), CliError> {
    let Some(archive) = inspected.archive else { return Ok((inspected.outer, None)) };
    let (outcome, listed) = archive.into_parts();
    inspect::warn_if_untrusted(&outcome);
    let mut listed = listed.unwrap_or_default();
    if format == ListingFormat::Text {
        for finding in &mut listed.extraction {
            add_member_name(finding);
        }
    }
    // Findings about single members have already been written below their lines.
    let general = outcome.all_findings().filter(|finding| finding.location.entry.is_none());
    let mut out = output::buffered();
    let writer = format.writer(ListingColumns::default());
    for finding in general.chain(&listed.extraction) {
        writer.finding(&mut out, finding).map_err(|error| CliError::output(&error))?;
    }
    out.flush().map_err(|error| CliError::output(&error))?;

    let condition = ArchiveCondition::of(outcome.all_findings().chain(&listed.extraction));
    Ok((inspected.outer.max(condition), Some(listed)))
}

/// Adds the member's name to the message, because its line was written long before.
fn add_member_name(finding: &mut Finding) {
    if let Some(path) = finding.location.entry.take() {
        finding.message = format!("{} {}", escaped(&path), finding.message);
    }
}

fn listing_format(format: ListFormat) -> ListingFormat {
    match format {
        ListFormat::Text => ListingFormat::Text,
        ListFormat::Names => ListingFormat::Names,
        ListFormat::Jsonl => ListingFormat::Jsonl,
        ListFormat::Json => ListingFormat::Json,
        ListFormat::Csv => ListingFormat::Csv,
        ListFormat::Mtree => ListingFormat::Mtree,
        ListFormat::Bodyfile => ListingFormat::Bodyfile,
        ListFormat::Sha256sum if io::stdout().is_terminal() => ListingFormat::Sha256sumEscaped,
        ListFormat::Sha256sum => ListingFormat::Sha256sum,
    }
}

/// Whether the format has a place for the access time and the change time.
fn can_show_times(format: ListFormat) -> bool {
    matches!(format, ListFormat::Csv | ListFormat::Json | ListFormat::Jsonl | ListFormat::Bodyfile)
}

/// Rejects digests and other options that the output format does not support.
fn check_format(args: &List) -> Result<(), CliError> {
    let typed = args.hash.as_deref();
    let has_hash = |wanted: &str| typed.is_some_and(|typed| typed.split(',').any(|name| name == wanted));
    let is_text_or_json = matches!(args.format, ListFormat::Text | ListFormat::Json | ListFormat::Jsonl);
    let refusal = match args.format {
        _ if args.layers && !is_text_or_json => "--layers requires the format text, json or jsonl",
        _ if args.frames && !is_text_or_json => "--frames requires the format text, json or jsonl",
        _ if args.anomalies && !is_text_or_json => "--anomalies requires the format text, json or jsonl",
        format if args.file_offsets && !is_text_or_json && format != ListFormat::Csv => {
            "--file-offsets requires the format text, json, jsonl or csv"
        }
        format if args.times && !can_show_times(format) => "--times requires the format csv, json, jsonl or bodyfile",
        _ if args.names.is_given() && (args.layers || args.frames) => {
            "--charset cannot be used with --layers or --frames"
        }
        ListFormat::Mtree | ListFormat::Sha256sum if args.names.is_given() => {
            "the formats mtree and sha256sum need the raw names, which the extracted files have; omit --charset"
        }
        ListFormat::Names if args.archive_hash.is_some() => "--format names cannot show digests; omit --archive-hash",
        ListFormat::Sha256sum if args.objects => {
            "--format sha256sum needs digests, which --objects shows only for tags"
        }
        ListFormat::Sha256sum if typed.is_some() && !has_hash("sha256") => {
            "--format sha256sum requires SHA-256; omit --hash, or add sha256 to it"
        }
        ListFormat::Mtree if has_hash("blake3") => "mtree(5) does not support blake3; use --hash sha256",
        ListFormat::Bodyfile if has_hash("sha256") || has_hash("blake3") => {
            "a body file has no column for these digests; use --hash md5"
        }
        _ => return Ok(()),
    };
    Err(CliError::Usage(refusal.to_owned()))
}
