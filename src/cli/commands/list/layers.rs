//! `veritar list --layers`: shows the layers of compression and encryption around an archive instead of its members.

use std::io::Write as _;

use veritar_archive::SkipAllSink;
use veritar_report::{JsonLayout, layers_document, write_layers};
use veritar_verify::{HashAlgorithms, LegacyAlgorithms, Reliance};

use super::{List, ListFormat};
use crate::cli::args::options;
use crate::cli::args::secrets::Secrets;
use crate::cli::read::archive_files::ArchiveFiles;
use crate::cli::read::inspect::{ArchiveCount, inspect, report};
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;

pub(crate) fn run(
    args: &List,
    files: &ArchiveFiles,
    (hashes, legacy): (HashAlgorithms, LegacyAlgorithms),
) -> Result<Exit, CliError> {
    let mut options = options::read_options(&args.reading, "none", "none")?;
    options.salvage = args.salvage;
    // The joined volumes do not exist as one file, so each volume is hashed separately.
    let has_volumes = files.paths().len() > 1;
    options.archive_hashes = if has_volumes { HashAlgorithms::NONE } else { hashes };
    let volume_hashes = if has_volumes { hashes } else { HashAlgorithms::NONE };
    let (archive, digests) = files.open_hashed(&options, (volume_hashes, legacy));

    let mut secrets = Secrets::gather(&args.reading.keys, files.has_standard_input())?;
    let inspected = inspect(archive, Reliance::Names, &args.reading, &options, &mut secrets, |_| SkipAllSink, Ok)?
        .report(ArchiveCount::One, &args.accepted.severities()?)?;
    let Some(archive) = inspected.archive else { return Ok(inspected.outer.into()) };
    let outcome = archive.outcome;
    let files: Vec<_> = digests.finish().collect();

    let written = if matches!(args.format, ListFormat::Json | ListFormat::Jsonl) {
        let layout = if args.format == ListFormat::Jsonl { JsonLayout::OneLine } else { JsonLayout::Indented };
        output::print_json(&layers_document(&outcome, &files), layout)
    } else {
        let mut out = output::standard();
        write_layers(&mut out, &outcome, &files).and_then(|()| out.flush())
    };
    written.map_err(|error| CliError::output(&error))?;
    report(&outcome, ArchiveCount::One);
    Ok(inspected.outer.max(outcome.condition()).into())
}
