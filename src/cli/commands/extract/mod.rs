//! `veritar extract`: writes the members of an archive to a directory, which appears only if the archive is intact.

mod advice;
mod cleanup;
mod json;
mod result;
mod text;

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::{Args, ValueEnum, ValueHint};
use veritar_archive::{OwnerSource, Staging};
use veritar_audit::BatchProgress;
use veritar_core::code::Severity;
use veritar_core::{PrintedCommand, escaped_message, escaped_path};
use veritar_io::ArchivePath;
use veritar_verify::{
    Archive, ArchiveInput, ExtractError, ExtractOptions, PathFilter, Record, SalvageRequest, extract_into,
    extract_salvaged, staging_for,
};

use self::advice::Attempt;
use crate::cli::args::archive_path::file_parser;
use crate::cli::args::given_records::{self, GivenRecords};
use crate::cli::args::inputs::Inputs;
use crate::cli::args::secrets::Secrets;
use crate::cli::args::{AcceptArgs, CharsetArgs, MetadataArgs, ReadArgs, ReportFormat, options};
use crate::cli::read::archive_files::ArchiveFiles;
use crate::cli::read::member_names::{MemberNames, note_only_member};
use crate::cli::read::{charset, objects};
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;
use crate::cli::terminal::progress::Bar;
use crate::cli::terminal::signals::Signals;
use result::Finished;

/// The steps of a repair are announced only for archives above this size, or of unknown size.
const QUICK_BYTES: u64 = 64 << 20;

const EXAMPLES: &str = "\
Examples:
  # Extract a backup into a new directory
  veritar extract backup.tar.gz --to restored
  # Extract one directory and all certificates
  veritar extract backup.tar.gz app/config '*.pem' --to restored
  # Get an image back from the backup of a registry
  veritar extract --objects images.tar registry/shop/web:2.1 --to web
  # Get what is left of a damaged archive
  veritar extract backup.tar.gz --to restored --salvage

Exit codes: 0 if everything selected was extracted. 1 if the archive is damaged,
a member is dangerous, or a PATH matches nothing. The others are as for verify.";

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
#[command(mut_arg("quiet", |quiet| quiet.help("Print only warnings and errors").long_help(None)))]
pub(crate) struct ExtractArgs {
    /// Archive to extract, or `-` for standard input
    #[arg(value_name = "ARCHIVE", value_hint = ValueHint::AnyPath, value_parser = file_parser())]
    archive: ArchivePath,
    /// Members to extract [default: all]
    ///
    /// Give each path as `veritar list` shows it. The path of a directory selects everything below it. A path may also
    /// be a pattern, which is written as for `veritar find`. For example, '*.pem' matches in every directory.
    ///
    /// Unless the archive comes from a pipe, you can also give a file name that only one member has, or a path such as
    /// `inner.tar!file` from `veritar find --nested`, or `inner.tar/file`.
    #[arg(value_name = "PATH")]
    paths: Vec<OsString>,
    /// Target directory, which must be new or empty
    #[arg(long, value_name = "DIRECTORY", value_hint = ValueHint::DirPath, visible_short_alias = 'C')]
    to: PathBuf,
    /// Extract the objects of a cluster instead of the files
    ///
    /// Each PATH is then one from `veritar list --objects`. Only you can read the files. A tag must be the only PATH.
    /// The target then becomes an OCI layout of its image, which skopeo and `docker load` accept.
    #[arg(long, conflicts_with_all = ["salvage", "increments"])]
    objects: bool,
    #[command(flatten)]
    metadata: MetadataArgs,
    /// Extract only matching members (repeatable)
    ///
    /// Patterns are written as for `veritar find`. A pattern that matches a directory selects everything below it.
    #[arg(long, value_name = "PATTERN", hide_short_help = true)]
    only: Vec<String>,
    /// Do not extract matching members (repeatable)
    #[arg(long = "exclude-member", visible_alias = "exclude", value_name = "PATTERN")]
    exclude: Vec<String>,
    /// Incremental archives that follow ARCHIVE, oldest first
    ///
    /// ARCHIVE is the full backup that GNU tar made with --listed-incremental. The target gets the files as they were
    /// at the last archive. Put this option after the paths.
    #[arg(long, value_name = "ARCHIVE", num_args = 1.., value_hint = ValueHint::AnyPath, value_parser = file_parser())]
    #[arg(conflicts_with_all = ["digest", "checksums", "volumes", "inside", "listing"])]
    increments: Vec<ArchivePath>,
    /// Restore owners and groups by number or by name
    ///
    /// By default, veritar restores the numbers, and warns if a name has another number on this machine. Names are
    /// looked up in /etc/passwd and /etc/group.
    #[arg(long, value_name = "BY", hide_short_help = true, ignore_case = true)]
    owners: Option<Owners>,
    /// Fail if any file would differ from the archive
    ///
    /// By default, veritar only warns about an owner, mode, time or attribute that it cannot restore.
    #[arg(long, hide_short_help = true)]
    strict: bool,
    /// Remove the first N components of each path
    ///
    /// With 1, the member app/config/app.yml is extracted as config/app.yml. As with tar, a leading `./` counts as a
    /// component.
    #[arg(long, value_name = "N", default_value_t = 0, hide_default_value = true)]
    strip_components: usize,
    /// Restore devices, setuid bits and capabilities
    ///
    /// These can give other users of this machine more rights, so they are left out by default. Use this option to
    /// restore a system or a container volume from an archive that you trust.
    #[arg(long)]
    keep_privileges: bool,
    /// Extract what is left of a damaged archive
    ///
    /// veritar first repairs the archive as `veritar repair` would, without changing the archive file. Damaged files go
    /// into the directory VERITAR-DAMAGED in the target. The file VERITAR-MEMBERS.txt states the condition of each
    /// member. Members that are dangerous, or that the target cannot hold, are left out. The archives of a chain are
    /// not repaired.
    ///
    /// Salvaging needs free space for twice the size of the unpacked archive, both in the target and in TMPDIR.
    #[arg(long, conflicts_with = "inside")]
    salvage: bool,
    /// Check salvaged members against a listing (repeatable)
    ///
    /// FILE contains digests of the members from before the damage, as for `veritar repair`.
    #[arg(long, value_name = "FILE", requires = "salvage", hide_short_help = true)]
    listing: Vec<PathBuf>,
    /// Further volumes of the archive, in order
    ///
    /// An archive can be split into several files, called volumes, by `tar --multi-volume` or `split`. Give the first
    /// volume as ARCHIVE. Put this option after the paths, or veritar would take them for further volumes.
    #[arg(long, value_name = "VOLUME", num_args = 1.., value_hint = ValueHint::AnyPath, value_parser = file_parser())]
    #[arg(conflicts_with_all = ["digest", "checksums"], hide_short_help = true)]
    volumes: Vec<ArchivePath>,
    /// Do not check the content of matching members (repeatable)
    ///
    /// veritar normally warns if an extracted dump, database or inner archive is damaged. To save the time for these
    /// checks, give `--skip-content '**'`. The archive itself is still checked.
    #[arg(long, value_name = "PATTERN", hide_short_help = true)]
    skip_content: Vec<String>,
    #[command(flatten)]
    accepted: AcceptArgs,
    /// Require this digest of the archive file: sha256:HEX, blake3:HEX or md5:HEX
    #[arg(long, value_name = "ALGORITHM:HEX", help_heading = "Trust", hide_short_help = true)]
    digest: Option<String>,
    /// Require that this checksum file lists the archive (repeatable)
    ///
    /// Even without this option, veritar reads the checksum files and the receipt that it finds next to the archive.
    #[arg(long, value_name = "FILE", help_heading = "Trust", hide_short_help = true)]
    checksums: Vec<PathBuf>,
    #[command(flatten)]
    names: CharsetArgs,
    /// Format of the report
    #[arg(long, value_name = "FORMAT", default_value = "text", ignore_case = true)]
    format: ReportFormat,
    /// Show all findings
    #[arg(long, short, hide_short_help = true)]
    verbose: bool,
    #[command(flatten)]
    reading: ReadArgs,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Owners {
    Number,
    Name,
}

impl ExtractArgs {
    pub(crate) fn inputs(&self) -> Inputs {
        let mut inputs = Inputs::new(
            &[std::slice::from_ref(&self.archive), &self.volumes, &self.increments].concat(),
            &self.reading,
        );
        inputs.add(&self.checksums);
        inputs.add(&self.listing);
        inputs
    }

    fn check(&self, files: &ArchiveFiles) -> Result<(), CliError> {
        let problem = if self.archive.is_directory() {
            "ARCHIVE is a directory; name one of the archives in it"
        } else if self.to == Path::new("-") {
            "--to takes a directory; `veritar cat` writes to standard output"
        } else if self.to.to_string_lossy().contains("://") {
            "--to takes a directory on this machine"
        } else if self.paths.iter().any(|path| path.is_empty()) {
            "a PATH is empty; leave it out to extract all members"
        } else if self.increments.iter().any(|path| path.is_standard_input() || path.is_directory()) {
            "--increments takes files or URLs"
        } else if self.salvage && files.paths().len() > 1 && !files.can_be_read_again() {
            "--salvage reads volumes twice, so they must be files and not pipes"
        } else {
            return self.names.check(files.can_be_read_again());
        };
        Err(CliError::Usage(problem.to_owned()))
    }

    /// Reports the options that would have no effect on an inner archive that a PATH leads into.
    fn check_for_inner_archive(&self) -> Result<(), CliError> {
        if self.only.iter().chain(&self.exclude).any(|pattern| pattern.replace("[!", "").contains('!')) {
            let problem = "--only and --exclude take paths within the inner archive; leave out its name and the `!`";
            return Err(CliError::Usage(problem.to_owned()));
        }
        if self.salvage {
            output::print_note("--salvage repairs only the outer archive");
        }
        Ok(())
    }

    /// Whether the paths are exactly the other parts of the archive, as in `veritar extract backup.tgz.*`.
    fn are_paths_parts(&self) -> bool {
        if self.archive.file().is_none() || !self.paths.first().is_some_and(|path| Path::new(path).is_file()) {
            return false;
        }
        let parts = Archive::of(&self.archive).parts().unwrap_or_default();
        let later_parts: BTreeSet<&Path> = parts.iter().skip(1).filter_map(ArchivePath::file).collect();
        later_parts == self.paths.iter().map(Path::new).collect()
    }

    fn options(&self) -> Result<ExtractOptions, CliError> {
        let mut options = ExtractOptions::default();
        options.read = options::read_options(&self.reading, "none", "none")?;
        if !self.are_paths_parts() {
            options.paths = self.paths.iter().map(|path| path.as_bytes().to_vec()).collect();
        }
        options.members =
            PathFilter::new(&self.only, &self.exclude).map_err(|invalid| CliError::Usage(invalid.to_string()))?;
        options.increments.clone_from(&self.increments);
        options.keeps_going = self.salvage;
        options.strict = self.strict;
        options.owners = self.owners.map(|owners| match owners {
            Owners::Number => OwnerSource::Number,
            Owners::Name => OwnerSource::Name,
        });
        options.strip_components = self.strip_components;
        options.keep_privileges = self.keep_privileges;
        options.checked_content = PathFilter::new(&[], &self.skip_content)
            .map_err(|invalid| CliError::Usage(format!("--skip-content: {invalid}")))?;
        options.severities = self.accepted.severities()?;
        for (code, _) in options.severities.settings().iter().filter(|(_, severity)| *severity == Severity::Error) {
            output::print_warning(&format!("{}=error has no effect on an extraction; use `veritar verify`", code.id));
        }
        options.inside = options::inside(&self.reading);
        Ok(options)
    }
}

pub(crate) fn run(args: &mut ExtractArgs, typed: &[OsString]) -> Result<Exit, CliError> {
    if args.objects && !args.are_paths_parts() {
        objects::complete(&mut args.paths);
        objects::complete_texts(&mut args.only);
        objects::complete_texts(&mut args.exclude);
    }
    let args = &*args;
    let files = ArchiveFiles::new(&args.archive, &args.volumes)?;
    args.check(&files)?;
    let mut options = args.options()?;
    let records = GivenRecords::new(args.digest.as_deref(), &args.checksums)?.for_archive(&args.archive);
    let secrets = Secrets::gather(&args.reading.keys, files.has_standard_input())?;
    let is_one_archive = args.increments.is_empty() && args.metadata.path().is_none();
    let mut secrets = if is_one_archive { secrets.for_one_archive() } else { secrets };
    if args.objects {
        let ExtractOptions { paths, severities, read, .. } = &options;
        let only: Vec<Vec<u8>> = args.only.iter().map(|pattern| pattern.clone().into_bytes()).collect();
        let patterns = if paths.is_empty() { &only } else { paths };
        match objects::query_to_fetch(patterns, args.metadata.path(), severities, read, &mut secrets)? {
            Ok(query) => options.objects = Some(query),
            Err(exit) => return Ok(exit),
        }
    }
    options.charset = args.names.resolve(|| files.open(&options.read), &options.inside, &options.read, &mut secrets)?;
    charset::report_guess(options.charset, &args.archive.name());
    let expected = given_records::listings(&args.listing)?;

    let signals = Signals::register()?;
    options.stop = Arc::clone(&signals.stop);
    let mut is_published = false;
    let mut extract = |options: &ExtractOptions, secrets: &mut Secrets| {
        staging_for(&args.to).and_then(|staging| {
            let staging = cleanup::discarded_on_signal(staging, &signals);
            let progress = BatchProgress::of(&options.read.progress);
            let _bar = Bar::start(args.reading.effort.shows_progress(), &args.archive.name(), &progress);
            let result = if !args.salvage || !args.increments.is_empty() {
                extract_intact(&staging, &files, &records, options, secrets)
            } else {
                let request = SalvageRequest {
                    archive: &args.archive,
                    volumes: &files.paths()[1..],
                    records: [records.clone(), files.records(&options.read.trust.certificates)].concat(),
                    expected: expected.clone(),
                    progress: &|step| show_step(args, step),
                };
                extract_salvaged(&staging, request, options, secrets).map(Finished::of_salvage)
            };
            is_published = staging.is_published();
            result
        })
    };

    // In a chain, a name that is unique in one archive need not be so in all.
    let accepts_file_names = args.increments.is_empty() && !args.objects;
    options.guesses_names = accepts_file_names && !args.salvage && files.can_be_read_again();
    let mut result = extract(&options, &mut secrets);
    options.guesses_names = false;
    if matches!(result, Err(ExtractError::WrongGuess)) {
        options.read.progress = Arc::default();
        result = extract(&options, &mut secrets);
    }
    while accepts_file_names && result.as_ref().is_ok_and(Finished::lacks_only_members) {
        let names = MemberNames { inside: options.inside.clone(), paths: options.paths.clone() };
        let Some(MemberNames { inside, paths }) = names.resolved(&files, &options.read, &mut secrets)? else { break };
        if inside != options.inside {
            args.check_for_inner_archive()?;
        }
        (options.inside, options.paths, options.read.progress) = (inside, paths, Arc::default());
        result = extract(&options, &mut secrets);
    }

    let finished = match (result, signals.received()) {
        (Ok(finished), _) => finished,
        (Err(_), Some(signal)) if !is_published => return Ok(cleanup::report_signal(signal)),
        (Err(error), _) => Finished::of_error(error, &with_new_target(typed, &args.to))?,
    };
    for path in finished.extraction.iter().flat_map(|extraction| &extraction.guessed_paths) {
        note_only_member(path);
    }
    let shown = match args.format {
        ReportFormat::Text => {
            let again = Attempt { args, typed: PrintedCommand::typed(&typed[1..]), inside: &options.inside };
            text::write(&mut output::text(), &again, &finished)
        }
        ReportFormat::Json | ReportFormat::Jsonl => {
            output::print_json(&json::report(args, &finished), args.format.json_layout())
        }
    };
    if let Some((_, message)) = &finished.error {
        let message = escaped_message(message);
        if is_published {
            output::print_error(&message);
        } else {
            output::print_error(&format!("{message}; nothing was extracted to {}", escaped_path(&args.to)));
        }
    }
    shown.map_err(|error| CliError::output(&error))?;
    Ok(finished.exit())
}

/// Returns the typed command with a target that does not exist yet.
fn with_new_target(typed: &[OsString], target: &Path) -> String {
    let parent = if target.is_dir() { target } else { ".".as_ref() };
    let mut names = std::iter::once("restored".to_owned())
        .chain((2..).map(|number| format!("restored-{number}")))
        .map(|name| parent.join(name));
    let new = names.find(|path| path.symlink_metadata().is_err()).unwrap_or_default();
    PrintedCommand::typed(&typed[1..]).without_option("--to").without_option("-C").option("--to", new).to_string()
}

fn extract_intact(
    staging: &Staging,
    files: &ArchiveFiles,
    records: &[Record],
    options: &ExtractOptions,
    secrets: &mut Secrets,
) -> Result<Finished, ExtractError> {
    let open = || match files.paths() {
        [only] => Archive::of(only).compared_with(records.iter().cloned()),
        _ => files.open(&options.read),
    };
    let again = files.can_be_read_again().then_some(&open as &dyn Fn() -> Archive);
    extract_into(staging, ArchiveInput { archive: open(), again }, options, secrets).map(Finished::of_extraction)
}

fn show_step(args: &ExtractArgs, step: &str) {
    if !args.reading.effort.quiet && args.archive.bytes().is_none_or(|bytes| bytes > QUICK_BYTES) {
        output::print_note(step);
    }
}
