//! Writes one listing of several archives.

use std::io::Write as _;

use veritar_core::{ArchiveCondition, escaped_path_text};
use veritar_io::ArchivePath;
use veritar_report::ListingSelection;
use veritar_verify::FoundArchives;

use super::marks::MarkedLines;
use super::{
    List, ListFormat, ListedDigests, ListingRun, columns, list_members, listing_format, open_results, report_unmatched,
};
use crate::cli::args::secrets::Secrets;
use crate::cli::read::archive_files::ArchiveFiles;
use crate::cli::read::inspect::ArchiveCount;
use crate::cli::read::search;
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;

pub(super) fn run(
    args: &List,
    named: &[ArchivePath],
    mut selection: ListingSelection,
    digests: ListedDigests,
) -> Result<Exit, CliError> {
    if args.layers || args.frames {
        return Err(CliError::Usage(
            "--layers and --frames take one archive, and not several or a directory".to_owned(),
        ));
    }
    if !matches!(args.format, ListFormat::Text | ListFormat::Csv | ListFormat::Jsonl | ListFormat::Bodyfile) {
        return Err(CliError::Usage(
            "a directory or several archives need the format text, csv, jsonl or bodyfile".to_owned(),
        ));
    }
    let found = FoundArchives::default().at(named);
    let mut exit = search::report_gaps(&found, &args.reading.effort);
    let mut secrets = Secrets::gather(&args.reading.keys, named.iter().any(ArchivePath::is_standard_input))?;
    let stored = open_results(args, digests)?;
    let writer = listing_format(args.format).writer(columns(args, digests, ArchiveCount::Several));
    writer.begin(&mut output::raw()).map_err(|error| CliError::output(&error))?;

    let run = ListingRun { args, digests, stored: &stored, marks: MarkedLines::of(args), found: Some(&found) };
    let mut has_all_archives = found.errors.is_empty();
    for path in &found.paths {
        if path.is_directory() {
            output::print_warning(&format!("{path} is a data directory, not an archive, and was not listed"));
            continue;
        }
        if args.format == ListFormat::Text {
            writeln!(veritar_core::LogFilter::new(output::raw()), "{}:", escaped_path_text(&path.name()))
                .map_err(|error| CliError::output(&error))?;
        }
        let files = ArchiveFiles::new(path, &[])?;
        match list_members(&run, &files, args.selection()?, &mut secrets) {
            Ok((own_exit, matched)) => {
                exit = exit.worse(own_exit);
                selection.merge(&matched);
            }
            Err(error @ CliError::InputOutput(_)) => {
                error.print();
                has_all_archives = false;
                if let Some(marks) = &run.marks {
                    marks.end_archive(ArchiveCondition::Unchecked);
                }
                exit = exit.worse(error.exit());
            }
            Err(error) => return Err(error),
        }
    }
    run.finish(has_all_archives)?;
    stored.forget_deleted(named, &found);
    stored.report(found.paths.len());
    Ok(if exit == Exit::Pass { report_unmatched(&selection, exit) } else { exit })
}
