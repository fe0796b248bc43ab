//! `veritar repair`: writes a new file from a damaged archive, verifies it, and reports what is different.

mod json;
mod partial_file;
mod result;
mod show;

use std::io::{self, Write as _};
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use clap::{Args, ValueHint};
use veritar_core::{base_name, code, escaped_path};
use veritar_io::{ArchivePath, open_file};
use veritar_verify::{
    Archive, Outcome, ReadOptions, Repair, RepairChange, RepairError, RepairRequest, Repaired, errors_in_file, repair,
};

use crate::cli::args::archive_path::file_parser;
use crate::cli::args::given_records::{self, GivenRecords};
use crate::cli::args::secrets::Secrets;
use crate::cli::args::{ReadArgs, ReportFormat, options};
use crate::cli::read::archive_files::ArchiveFiles;
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;
use partial_file::{PartialFile, PartialFiles};
use result::{Ending, Finished, WrittenFile};

/// Progress messages are shown only for archives above this size, or of unknown size.
const QUICK_BYTES: u64 = 64 << 20;

const EXAMPLES: &str = "\
Examples:
  # Write a repaired copy of a damaged archive
  veritar repair backup.tar.gz --to repaired.tar.gz

  # Repair an encrypted archive
  veritar repair backup.tar.gpg --to new.tar.gpg --passphrase-file passphrase

  # To get the files instead of a new archive
  veritar extract backup.tar.gz --to restored --salvage

Exit codes: 0 if the repair is proved or there is no damage. 1 if members are
unproved, damaged or missing. 2 for a usage error. 3 if the repair is only
probable, a limit was reached or a passphrase is missing. 4 for an I/O error.";

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES, mut_arg("inside", |inside| inside.hide(true)))]
#[command(mut_arg("quiet", |quiet| quiet.help("Do not show progress").long_help(None)))]
pub(crate) struct RepairArgs {
    /// The damaged archive, or `-` for standard input
    ///
    /// The archive is only read, never changed.
    #[arg(value_name = "ARCHIVE", value_hint = ValueHint::AnyPath, value_parser = file_parser())]
    pub(crate) archive: ArchivePath,
    /// Further volumes of the archive, in order
    ///
    /// An archive can be split into several files, called volumes, by `tar --multi-volume` or `split`. Give the first
    /// volume as ARCHIVE. If some volumes are lost, give those that remain.
    #[arg(value_name = "VOLUME", value_hint = ValueHint::AnyPath, value_parser = file_parser())]
    #[arg(conflicts_with = "digest")]
    volumes: Vec<ArchivePath>,
    /// The file to write, which must not exist
    ///
    /// The new file is compressed and encrypted in the same way as the damaged archive.
    #[arg(long, value_name = "FILE")]
    to: PathBuf,
    /// Digest of the archive before it was damaged
    ///
    /// Write it as sha256:HEX, blake3:HEX or md5:HEX. If the new file has this digest, the repair is proved.
    /// Without this option, veritar looks for a digest in the checksum files and the receipt next to the archive.
    #[arg(long, value_name = "ALGORITHM:HEX")]
    digest: Option<String>,
    /// Check salvaged members against a listing (repeatable)
    ///
    /// FILE contains digests of the members from before the damage. It can be the output of `sha256sum`, or of
    /// `veritar list --format jsonl --hash sha256`. If a salvaged member has the digest in FILE, its content is proved
    /// to be intact. The report also shows which members are in FILE but missing from the archive.
    #[arg(long, value_name = "FILE", hide_short_help = true)]
    listing: Vec<PathBuf>,
    /// Format of the report
    #[arg(long, value_name = "FORMAT", default_value = "text", ignore_case = true)]
    format: ReportFormat,
    #[command(flatten)]
    pub(crate) reading: ReadArgs,
}

impl RepairArgs {
    /// Returns the path of the member list that accompanies a salvaged archive.
    fn member_list(&self) -> PathBuf {
        self.to.with_added_extension("members.txt")
    }

    fn write_error(&self, error: &io::Error) -> CliError {
        CliError::InputOutput(format!("failed to write {}: {error}", escaped_path(&self.to)))
    }

    fn show_step(&self, step: &str) {
        if !self.reading.effort.quiet && self.archive.bytes().is_none_or(|bytes| bytes > QUICK_BYTES) {
            output::print_note(step);
        }
    }
}

pub(crate) fn run(args: &RepairArgs) -> Result<Exit, CliError> {
    let files = ArchiveFiles::new(&args.archive, &args.volumes)?;
    check_arguments(args, &files)?;
    let options = options::read_options(&args.reading, "none", "none")?;
    let mut records = GivenRecords::new(args.digest.as_deref(), &[])?.for_archive(&args.archive);
    if records.is_empty() {
        records = files.records(&[]);
    }
    let request = RepairRequest {
        archive: &args.archive,
        volumes: &files.paths()[1..],
        records,
        expected: given_records::listings(&args.listing)?,
        options: &options,
        keeps_layers: true,
        progress: &|step| args.show_step(step),
    };
    let mut secrets = Secrets::gather(&args.reading.keys, files.has_standard_input())?;

    let partial_files = PartialFiles::removed_on_signal()?;
    check_destination(args, &partial_files).map_err(|error| args.write_error(&error))?;
    let Repair { damage, notes, result, .. } = match repair(&request, &mut secrets, &|| partial_files.create(&args.to))
    {
        Ok(repair) => repair,
        Err(RepairError::Read(error)) => return Err(error.into()),
        Err(RepairError::Write(error)) => return Err(args.write_error(&error)),
    };
    let ending = match result {
        Repaired::Intact { is_checked } => Ending::Intact { is_checked },
        Repaired::Nothing => Ending::Nothing,
        Repaired::CannotEncrypt => Ending::CannotEncrypt,
        Repaired::Limited(limit) => Ending::Limited(Box::new(limit)),
        Repaired::Written { file, change, certainty } => {
            let mut outcome = verify_new_file(&file, args, &options, &mut secrets)?;
            // A salvaged archive is marked as unproved on purpose, so the mark does not count as an error.
            let is_marked = outcome.findings.iter().any(|finding| finding.code == &code::SALVAGE_UNPROVED);
            outcome.findings.retain(|finding| finding.code != &code::SALVAGE_UNPROVED);
            publish(file, &change, args, &partial_files).map_err(|error| args.write_error(&error))?;
            Ending::Written(Box::new(WrittenFile { change, certainty, outcome, is_marked }))
        }
    };

    let finished = Finished { args, damage, notes, ending };
    let shown = match args.format {
        ReportFormat::Text => show::write(&mut output::text(), &finished),
        ReportFormat::Json | ReportFormat::Jsonl => {
            output::print_json(&json::report(&finished), args.format.json_layout())
        }
    };
    shown.map_err(|error| CliError::output(&error))?;
    Ok(finished.exit())
}

fn check_arguments(args: &RepairArgs, files: &ArchiveFiles) -> Result<(), CliError> {
    let (to, list) = (args.to.as_path(), args.member_list());
    let last_part = base_name(to.as_os_str().as_bytes());
    let existing = [to, &list].into_iter().find(|path| path.symlink_metadata().is_ok());

    let problem = if !args.reading.inside.is_empty() {
        "--inside cannot be used with `veritar repair`; repair the outer archive first".to_owned()
    } else if args.archive.is_directory() {
        "ARCHIVE is a directory; `veritar verify` shows which of its archives are damaged".to_owned()
    } else if files.paths().len() > 1 && !files.can_be_read_again() {
        "volumes are read twice, so they must be files and not pipes".to_owned()
    } else if to == Path::new("-") {
        "--to takes a file; with --salvage, `veritar cat` writes to standard output".to_owned()
    } else if to.to_string_lossy().contains("://") {
        "--to takes a file on this machine; upload it after the repair".to_owned()
    } else if to.is_dir() || matches!(last_part, b"" | b"." | b"..") {
        format!("{} is the name of a directory; --to takes the name of a new file", escaped_path(to))
    } else if let Some(path) = existing {
        format!("{} exists, and a repair never overwrites a file; choose another name for --to", escaped_path(path))
    } else {
        return Ok(());
    };
    Err(CliError::Usage(problem))
}

/// Checks before the repair that the directory is writable, and that the file names are not too long for it.
fn check_destination(args: &RepairArgs, partial_files: &PartialFiles) -> io::Result<()> {
    // This file is only a test, and is removed again when it is dropped.
    partial_files.create(&args.to)?;
    // The member list has the longest name. If that name is too long, the error is not `NotFound`.
    match args.member_list().symlink_metadata() {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

/// Reads the repaired file again, and returns its errors.
fn verify_new_file(
    file: &PartialFile,
    args: &RepairArgs,
    options: &ReadOptions,
    secrets: &mut Secrets,
) -> Result<Outcome, CliError> {
    args.show_step("verifying the new file");
    let source = open_file(file.path()).map_err(|error| args.write_error(&error))?.source;
    Ok(errors_in_file(Archive::from_source(&args.to.to_string_lossy(), source), options, secrets)?)
}

/// Moves the new file to its final name. A salvaged archive is published together with its member list.
fn publish(
    file: PartialFile,
    change: &RepairChange,
    args: &RepairArgs,
    partial_files: &PartialFiles,
) -> io::Result<()> {
    let mut files = Vec::new();
    if let RepairChange::Members(new) = change {
        let mut list = partial_files.create(&args.to)?;
        let mut out = io::BufWriter::new(&mut list);
        new.write_member_list(&mut out)?;
        out.flush()?;
        drop(out);
        files.push((list, args.member_list()));
    }
    files.push((file, args.to.clone()));
    partial_files.publish(files)
}
