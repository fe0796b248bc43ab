//! `veritar repair`: writes a new file from a damaged archive, verifies it, and says what is different.

mod show;

use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use clap::{Args, ValueHint};
use tempfile::NamedTempFile;
use veritar_core::code::{self, Severity};
use veritar_core::{Finding, escaped_path};
use veritar_io::{ArchivePath, MemorySource, Source, open_file};
use veritar_rule::{ARCHIVE_ONLY, RuleSelection, find_built_in};
use veritar_verify::{
    Archive, BitEvidence, FolderChecksums, Outcome, ReadOptions, Repair, RepairChange, RepairError, RepairRequest,
    Repaired, VerifyOptions, repair, sidecar_records, verify,
};

use crate::cli::args::archive_path::file_parser;
use crate::cli::args::given_records::{self, GivenRecords};
use crate::cli::args::secrets::Secrets;
use crate::cli::args::{ReadArgs, options};
use crate::cli::read::inspect;
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;

/// The steps of a repair are shown for larger archives.
const QUICK_BYTES: u64 = 64 << 20;

#[derive(Debug, Args)]
#[command(mut_arg("quiet", |quiet| quiet.help("Do not show progress")), mut_arg("inside", |inside| inside.hide(true)))]
pub(crate) struct RepairArgs {
    /// The damaged archive, which is only read; `-` is standard input
    #[arg(value_name = "ARCHIVE", value_hint = ValueHint::AnyPath, value_parser = file_parser())]
    pub(crate) archive: ArchivePath,
    /// The file to write, which must not exist. It is compressed and encrypted like the archive
    #[arg(long, value_name = "FILE")]
    to: PathBuf,
    /// Digest that the archive had, which proves a repair: sha256:HEX or blake3:HEX. Checksum files and a receipt beside it are always read
    #[arg(long, value_name = "ALGORITHM:HEX")]
    digest: Option<String>,
    /// Listing of the archive by `list --format jsonl --hash sha256`, or checksums of its members. It proves members, and names missing
    /// ones (repeatable)
    #[arg(long, value_name = "FILE")]
    listing: Vec<PathBuf>,
    #[command(flatten)]
    pub(crate) reading: ReadArgs,
}

pub(crate) fn run(args: &RepairArgs) -> Result<Exit, CliError> {
    let list = args.to.with_added_extension("members.txt");
    check_paths(args, &list)?;
    let options = options::read_options(&args.reading, "none", "none")?;
    let mut records = GivenRecords::new(args.digest.as_deref(), &[])?.of(&args.archive);
    if records.is_empty() {
        records = sidecar_records(&args.archive, &[], &FolderChecksums::default());
    }
    let expected = given_records::listings(&args.listing)?;
    let mut secrets = Secrets::gather(&args.reading.keys, args.archive.is_standard_input())?;
    let is_slow = !args.reading.effort.quiet && args.archive.bytes().is_none_or(|bytes| bytes > QUICK_BYTES);
    let progress = |step: &str| {
        if is_slow {
            output::print_note(step)
        }
    };
    let write_error =
        |error: io::Error| CliError::InputOutput(format!("failed to write {}: {error}", escaped_path(&args.to)));
    // A folder that is missing or read-only shows before the work.
    hidden_file(&args.to).map_err(write_error)?;
    let request = RepairRequest { archive: &args.archive, records, expected, options: &options, progress: &progress };
    let Repair { damage, notes, result } =
        repair(&request, &mut secrets, &|| hidden_file(&args.to)).map_err(|error| match error {
            RepairError::Read(error) => error.into(),
            RepairError::Write(error) => write_error(error),
        })?;
    let mut out = output::text();
    let (exit, shown) = match result {
        Repaired::Intact { is_checked, file } => {
            // Dumps and databases show damage that no layer does.
            let errors =
                verify_source(Box::new(MemorySource::new(file)), &args.archive.name(), &options, &mut secrets)?
                    .findings;
            let errors = [damage.into_iter().filter(|finding| !errors.contains(finding)).collect(), errors].concat();
            (inspect::exit(errors.iter()), show::intact(&mut out, args, is_checked, &errors, &notes))
        }
        Repaired::Nothing => {
            let exit = inspect::worse(Exit::Inconclusive, inspect::exit(damage.iter()));
            (exit, show::nothing(&mut out, args, &damage, &notes))
        }
        Repaired::Written(file, change) => {
            progress("verifying the new file");
            file.as_file().sync_all().map_err(write_error)?;
            let written = open_file(file.path()).map_err(write_error)?.source;
            let mut outcome = verify_source(written, &args.to.to_string_lossy(), &options, &mut secrets)?;
            outcome.findings.retain(|finding| finding.code != &code::SALVAGE_UNPROVED);
            if let RepairChange::Members(new) = &change {
                let mut file = hidden_file(&list).map_err(write_error)?;
                show::list(&mut io::BufWriter::new(&mut file), new).map_err(write_error)?;
                file.persist_noclobber(&list).map_err(|error| write_error(error.error))?;
            }
            file.persist_noclobber(&args.to).map_err(|error| write_error(error.error))?;
            let written =
                show::Written { change: &change, damage: &damage, notes: &notes, list: &list, outcome: &outcome };
            (exit(&change, &outcome), written.show(&mut out, args))
        }
    };
    shown.and_then(|()| out.flush()).map_err(|error| CliError::output(&error))?;
    Ok(exit)
}

fn check_paths(args: &RepairArgs, list: &Path) -> Result<(), CliError> {
    let existing = [&args.to, list].into_iter().find(|path| path.symlink_metadata().is_ok());
    let problem = match existing {
        _ if !args.reading.inside.is_empty() => {
            "--inside does not go with repair: repair the outer archive first".to_owned()
        }
        _ if args.archive.is_folder() => {
            "ARCHIVE is a folder; `veritar verify FOLDER` shows which archives are damaged".to_owned()
        }
        _ if args.to.as_os_str() == "-" => {
            "--to takes a file; `veritar cat --salvage` writes to standard output".to_owned()
        }
        Some(path) if path.is_dir() => format!("{} is a folder; --to takes the name of a new file", escaped_path(path)),
        Some(path) => {
            format!("{} exists, and repair replaces nothing; choose another name for --to", escaped_path(path))
        }
        None => return Ok(()),
    };
    Err(CliError::Usage(problem))
}

/// A file beside `path` that only its owner can read, and that is deleted unless it gets that name.
fn hidden_file(path: &Path) -> io::Result<NamedTempFile> {
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
    tempfile::Builder::new().prefix(".veritar-repair-").suffix(".partial").tempfile_in(folder)
}

/// Verifies a file like `verify --allow-unknown`, without what lies beside it. Only errors are kept.
fn verify_source(
    file: Box<dyn Source>,
    name: &str,
    read: &ReadOptions,
    secrets: &mut Secrets,
) -> Result<Outcome, CliError> {
    let mut options = VerifyOptions { selection: RuleSelection::AutoOrLast, ..VerifyOptions::default() };
    options.rules.extend(find_built_in(ARCHIVE_ONLY).cloned());
    options.read = ReadOptions { hashes: options.read.hashes, ..read.clone() };
    let mut outcome = verify(Archive::from_source(name, file), &options, secrets)?;
    outcome.findings.retain(|finding| finding.severity == Severity::Error);
    Ok(outcome)
}

/// Whether the finding only says that no secret was given.
fn lacks_secret(finding: &Finding) -> bool {
    [&code::OPENPGP_PASSPHRASE_MISSING, &code::OPENPGP_KEY_MISSING].contains(&finding.code)
}

/// Only what is proved passes.
fn exit(change: &RepairChange, outcome: &Outcome) -> Exit {
    let exit = match change {
        RepairChange::Blocks(_) | RepairChange::Start(_) | RepairChange::Bit(_, BitEvidence::Digest) => Exit::Pass,
        RepairChange::Bit(..) => Exit::Inconclusive,
        RepairChange::Members(new) if new.is_whole => Exit::Pass,
        RepairChange::Members(_) => Exit::Fail,
    };
    inspect::worse(exit, inspect::exit(outcome.findings.iter().filter(|finding| !lacks_secret(finding))))
}
