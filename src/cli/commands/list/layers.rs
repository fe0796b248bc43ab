//! `veritar list --layers`: the compression and encryption around an archive, instead of its members.

use std::io::Write as _;

use veritar_archive::{MemberAction, Sink};
use veritar_core::Entry;
use veritar_report::{layers_document, write_json_pretty, write_layers};
use veritar_verify::{HashAlgorithms, LegacyAlgorithms};

use super::{List, ListFormat};
use crate::cli::args::options;
use crate::cli::args::secrets::Secrets;
use crate::cli::read::archive_files::ArchiveFiles;
use crate::cli::read::inspect::{exit, inspect, report, worse};
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;

pub(crate) fn run(
    args: &List,
    files: &ArchiveFiles,
    (hashes, legacy): (HashAlgorithms, LegacyAlgorithms),
) -> Result<Exit, CliError> {
    let mut options = options::read_options(&args.reading, "none", "none")?;
    options.salvage = args.salvage;
    // The bytes of joined volumes are in no file, so each volume has its own digests.
    let is_joined = files.paths().len() > 1;
    options.archive_hashes = if is_joined { HashAlgorithms::NONE } else { hashes };
    let (archive, digests) =
        files.open_hashed(&options, (if is_joined { hashes } else { HashAlgorithms::NONE }, legacy));
    let mut secrets = Secrets::gather(&args.reading.keys, files.has_standard_input())?;
    let inspected = inspect(archive, &args.reading, &options, &mut secrets, |_| SkipAll, Ok)?;
    let Some(archive) = inspected.archive else { return Ok(inspected.outer_exit) };
    let (outcome, files) = (archive.outcome, digests.finish().collect::<Vec<_>>());
    let written = if args.format == ListFormat::Json {
        let mut out = output::buffered();
        write_json_pretty(&mut out, &layers_document(&outcome, &files))
            .and_then(|()| out.write_all(b"\n"))
            .and_then(|()| out.flush())
    } else {
        let mut out = output::standard();
        write_layers(&mut out, &outcome, &files).and_then(|()| out.flush())
    };
    written.map_err(|error| CliError::output(&error))?;
    report(&outcome, false);
    Ok(worse(inspected.outer_exit, exit(outcome.all_findings())))
}

struct SkipAll;

impl Sink for SkipAll {
    fn entry(&mut self, _entry: &Entry<'_>) -> MemberAction {
        MemberAction::Skip
    }
}
