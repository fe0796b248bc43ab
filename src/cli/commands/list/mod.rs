//! `veritar list`: writes a line for each member of an archive.
//!
//! This file checks the options and sets up the [`Lister`], which writes the lines. `--layers` and `--frames` have
//! their own modules.

mod file_offsets;
mod frames;
mod layers;
mod lister;

use std::io::{self, IsTerminal as _, Write};
use std::path::PathBuf;

use clap::{Args as ClapArgs, ValueEnum, ValueHint};
use veritar_archive::WorkerPool;
use veritar_core::{Finding, escaped};
use veritar_io::ArchivePath;
use veritar_report::{ListingColumns, ListingFormat};
use veritar_rule::ExtractionCheck;
use veritar_verify::{ArchiveReader, LegacyAlgorithms, LegacyMemberHasher, MemberHasher, ReadOptions, assess_members};

use crate::cli::args::archive_path::file_parser;
use crate::cli::args::secrets::Secrets;
use crate::cli::args::values::listed_hashes;
use crate::cli::args::{CharsetArgs, ReadArgs, given_records, options};
use crate::cli::read::archive_files::{ArchiveFiles, FileDigests};
use crate::cli::read::charset;
use crate::cli::read::inspect::{self, Inspected, inspect};
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;
use file_offsets::FileLocator;
use lister::Lister;

const STRUCTURE: &str = "Archive structure";
const DAMAGE: &str = "Damaged archives";

const EXAMPLES: &str = "\
Examples:
  # List the members of a backup
  veritar list backup.tar.gz

  # Save a listing that `veritar diff` and `veritar find` can read
  veritar list backup.tar.gz --format jsonl --hash sha256 > backup.jsonl";

#[derive(Debug, ClapArgs)]
#[command(after_help = EXAMPLES, mut_arg("quiet", |quiet| quiet.help("Do not show progress").long_help(None)))]
pub(crate) struct List {
    /// Archive to list, or `-` for standard input
    #[arg(value_name = "ARCHIVE", value_hint = ValueHint::AnyPath, value_parser = file_parser())]
    pub(crate) archive: ArchivePath,
    /// Further volumes of the archive, in order
    #[arg(value_name = "VOLUME", value_hint = ValueHint::AnyPath, value_parser = file_parser())]
    pub(crate) volumes: Vec<ArchivePath>,
    /// Format of the listing
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    pub(crate) format: ListFormat,
    /// List digests of each member, such as sha256
    ///
    /// The algorithms are sha256, blake3, md5 and sha1. Separate several with commas. The default is `none`.
    #[arg(long, value_name = "NAMES")]
    pub(crate) hash: Option<String>,
    /// Also list digests of the archive file
    ///
    /// They follow the members, and each volume has its own. The algorithms are the same as for --hash.
    #[arg(long, value_name = "NAMES", conflicts_with_all = ["layers", "frames"], hide_short_help = true)]
    pub(crate) archive_hash: Option<String>,
    #[command(flatten)]
    pub(crate) names: CharsetArgs,
    /// Also list the offset of each member in the file
    ///
    /// The listing shows how precise each offset is. This requires the format text, json, jsonl or csv.
    #[arg(long, conflicts_with_all = ["layers", "frames", "inside"], hide_short_help = true, help_heading = STRUCTURE)]
    pub(crate) file_offsets: bool,
    /// List the layers of compression and encryption
    ///
    /// The layers are listed instead of the members, starting with the outermost.
    #[arg(long, conflicts_with = "anomalies", hide_short_help = true, help_heading = STRUCTURE)]
    pub(crate) layers: bool,
    /// List the raw structure of the tar
    ///
    /// Each header, payload and run of padding is listed with its offset.
    #[arg(long, conflicts_with_all = ["anomalies", "layers"], hide_short_help = true, help_heading = STRUCTURE)]
    pub(crate) frames: bool,
    /// List only the members that have findings
    ///
    /// Each member is followed by its findings. Findings about the archive itself come last.
    #[arg(long, hide_short_help = true, help_heading = DAMAGE)]
    pub(crate) anomalies: bool,
    /// Continue reading after damage
    ///
    /// The listing shows for each member whether its content is proved, which means that a checksum confirms it.
    #[arg(long, help_heading = DAMAGE)]
    pub(crate) salvage: bool,
    /// Check salvaged members against a listing (repeatable)
    ///
    /// FILE is an earlier listing from `veritar list --format jsonl --hash sha256`, or a checksum file of the members.
    /// A member whose digest matches is proved.
    #[arg(long, value_name = "FILE", requires = "salvage", hide_short_help = true, help_heading = DAMAGE)]
    pub(crate) listing: Vec<PathBuf>,
    #[command(flatten)]
    pub(crate) reading: ReadArgs,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum ListFormat {
    /// Like `tar --list --verbose`, with times in UTC
    Text,
    /// Like `tar --list`
    Names,
    /// One JSON object for each member
    Jsonl,
    /// One JSON document, with --layers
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

pub(crate) fn run(args: &List) -> Result<Exit, CliError> {
    check_format(args)?;
    let default_hash = if args.format == ListFormat::Sha256sum { "sha256" } else { "none" };
    let (hashes, legacy) = listed_hashes(args.hash.as_deref().unwrap_or(default_hash))?;
    let (file_hashes, file_legacy) = listed_hashes(args.archive_hash.as_deref().unwrap_or("none"))?;
    let files = ArchiveFiles::new(&args.archive, &args.volumes)?;
    if args.layers {
        return layers::run(args, &files, (hashes, legacy));
    }
    if args.frames {
        return frames::run(args, &files);
    }

    let mut options =
        ReadOptions { hashes, salvage: args.salvage, ..options::read_options(&args.reading, "none", "none")? };
    let format = listing_format(args.format)?;
    let expected = given_records::listings(&args.listing)?;
    let columns = ListingColumns {
        hashes: hashes | file_hashes,
        legacy: LegacyAlgorithms { md5: legacy.md5 || file_legacy.md5, sha1: legacy.sha1 || file_legacy.sha1 },
        has_charset: args.names.is_given(),
        has_file_offsets: args.file_offsets,
        has_condition: args.salvage,
    };

    args.names.check(files.can_be_read_again())?;
    let mut secrets = Secrets::gather(&args.reading.keys, files.has_standard_input())?;
    let charset =
        args.names.resolve(|| files.open(&options), &options::inside(&args.reading), &options, &mut secrets)?;
    let (archive, file_digests) = files.open_hashed(&options, (file_hashes, file_legacy));
    charset::report_guess(charset, archive.name());
    let volumes = archive.volumes().cloned();
    let hashing_threads = options.threads;
    if args.file_offsets {
        // Further threads would read ahead, which would make the offsets unpredictable.
        options.threads = 1;
    }

    let mut is_header_written = false;
    let new_lister = |reader: &ArchiveReader| {
        let hasher = hashes.any().then(|| MemberHasher::new(hashes, WorkerPool::new(hashing_threads)));
        // Listings contain no colours, so the output needs no filter that removes them.
        let mut lister = Lister::new(Box::new(output::buffered()), format.writer(columns), hasher, args.anomalies);
        lister.depth = reader.depth();
        lister.charset = charset;
        lister.has_extras = columns.has_charset || columns.has_file_offsets;

        if args.anomalies {
            lister.extraction = Some(ExtractionCheck::new(&options.limits, options.now));
        }
        if let Some(salvaged) = reader.salvaged() {
            match assess_members(salvaged, &expected, &options) {
                Ok(assessment) if assessment.is_damaged => lister.assessment = Some(assessment),
                Ok(_) => {}
                Err(error) => lister.error = Some(io::Error::other(error)),
            }
        }
        if legacy.any() {
            lister.legacy = Some(LegacyMemberHasher::new(legacy));
        }
        if wants_charset_hint(args, format) {
            lister.guesser = Some(Box::default());
        }
        if args.file_offsets {
            lister.locator = Some(FileLocator::new(files.paths(), volumes, reader.formats(), &options));
        }

        if reader.is_open() && lister.error.is_none() {
            lister.write_header();
            is_header_written = true;
        }
        lister
    };
    let inspected = inspect(archive, &args.reading, &options, &mut secrets, new_lister, Lister::finish)?;

    let exit = if args.anomalies { write_general_findings(inspected, format)? } else { inspected.conclude().0 };
    // The digests of the archive files are listed even if no member could be read.
    write_file_digests(file_digests, format, columns, is_header_written).map_err(|error| CliError::output(&error))?;
    Ok(exit)
}

/// Whether to suggest `--charset` for names that are not UTF-8. Scripts get no hint, because it would add to their
/// standard error and slow them down.
fn wants_charset_hint(args: &List, format: ListingFormat) -> bool {
    let is_interactive = !args.reading.effort.quiet && io::stderr().is_terminal();
    !args.names.is_given() && is_interactive && matches!(format, ListingFormat::Text | ListingFormat::Names)
}

/// Writes the lines of `--archive-hash`, preceded by the header of the format if that is still missing.
fn write_file_digests(
    digests: FileDigests,
    format: ListingFormat,
    columns: ListingColumns,
    mut is_header_written: bool,
) -> io::Result<()> {
    let writer = format.writer(columns);
    let mut out = output::buffered();
    for file in digests.finish() {
        if !is_header_written {
            writer.begin(&mut out)?;
            is_header_written = true;
        }
        writer.archive_file(&mut out, &file)?;
    }
    out.flush()
}

/// Ends the output of `--anomalies` with the findings about the whole archive and about its extraction.
fn write_general_findings(inspected: Inspected<Vec<Finding>>, format: ListingFormat) -> Result<Exit, CliError> {
    let Some(archive) = inspected.archive else { return Ok(inspected.outer_exit) };
    let (outcome, extraction) = archive.into_parts();
    inspect::warn_if_untrusted(&outcome);
    let mut extraction = extraction.unwrap_or_default();
    if format == ListingFormat::Text {
        extraction.iter_mut().for_each(add_member_name);
    }
    // Findings about single members have already been written below their lines.
    let mut general = outcome.all_findings().filter(|finding| finding.location.entry.is_none()).chain(&extraction);
    let mut out = output::buffered();
    let writer = format.writer(ListingColumns::default());
    general
        .try_for_each(|finding| writer.finding(&mut out, finding))
        .and_then(|()| out.flush())
        .map_err(|error| CliError::output(&error))?;

    Ok(inspect::worse(inspected.outer_exit, inspect::exit(outcome.all_findings().chain(&extraction))))
}

/// Adds the member's name to the message, because its line was written long before.
fn add_member_name(finding: &mut Finding) {
    if let Some(path) = finding.location.entry.take() {
        finding.message = format!("{} {}", escaped(&path), finding.message);
    }
}

fn listing_format(format: ListFormat) -> Result<ListingFormat, CliError> {
    Ok(match format {
        ListFormat::Text => ListingFormat::Text,
        ListFormat::Names => ListingFormat::Names,
        ListFormat::Jsonl => ListingFormat::Jsonl,
        ListFormat::Json => {
            return Err(CliError::Usage(
                "--format json goes with --layers; the members are listed with --format jsonl".to_owned(),
            ));
        }
        ListFormat::Csv => ListingFormat::Csv,
        ListFormat::Mtree => ListingFormat::Mtree,
        ListFormat::Bodyfile => ListingFormat::Bodyfile,
        ListFormat::Sha256sum if io::stdout().is_terminal() => ListingFormat::Sha256sumEscaped,
        ListFormat::Sha256sum => ListingFormat::Sha256sum,
    })
}

/// Rejects digests and other options that the output format does not support.
fn check_format(args: &List) -> Result<(), CliError> {
    let typed = args.hash.as_deref();
    let has_hash = |wanted: &str| typed.is_some_and(|typed| typed.split(',').any(|name| name == wanted));
    let refusal = match args.format {
        format if args.layers && !matches!(format, ListFormat::Text | ListFormat::Json) => {
            "--layers is shown as text or json"
        }
        format if args.frames && !matches!(format, ListFormat::Text | ListFormat::Jsonl) => {
            "--frames is shown as text or jsonl"
        }
        format if args.anomalies && !matches!(format, ListFormat::Text | ListFormat::Jsonl) => {
            "--anomalies is shown as text or jsonl"
        }
        format if args.file_offsets && !matches!(format, ListFormat::Text | ListFormat::Jsonl | ListFormat::Csv) => {
            "--file-offsets is shown as text, jsonl or csv"
        }
        _ if args.names.is_given() && (args.layers || args.frames) => {
            "--charset cannot be used with --layers or --frames"
        }
        ListFormat::Mtree | ListFormat::Sha256sum if args.names.is_given() => {
            "the formats mtree and sha256sum need the raw names, which the extracted files have; omit --charset"
        }
        ListFormat::Names if args.archive_hash.is_some() => "--format names cannot show digests; omit --archive-hash",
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
