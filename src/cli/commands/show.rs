//! `veritar show`: says what archives are, and what takes their space.

use std::io::Write as _;
use std::ops::ControlFlow;
use std::sync::Arc;

use clap::{Args as ClapArgs, ValueHint};
use veritar_audit::in_series;
use veritar_history::Grouping;
use veritar_history::document::Overall;
use veritar_io::ArchivePath;
use veritar_report::{ShownArchive, write_overview, write_overview_document, write_shelf};
use veritar_verify::VerifyOptions;

use crate::cli::args::archive_path::path_parser;
use crate::cli::args::secrets::Secrets;
use crate::cli::args::{ReadArgs, ReportFormat, SearchArgs, options};
use crate::cli::read::inspect::worse;
use crate::cli::read::restorable::{accepting_unknown_products, batch_of};
use crate::cli::read::search;
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;

const EXAMPLES: &str = "\
Examples:
  # Say what an archive is, and what takes the space
  veritar show old-server.tar.gz

  # Print one line for each archive, grouped by series
  veritar show /backups

The exit codes are those of `veritar verify --allow-unknown`.";

#[derive(Debug, ClapArgs)]
#[command(after_help = EXAMPLES, mut_arg("quiet", |quiet| quiet.help("Do not show progress").long_help(None)))]
pub(crate) struct ShowArgs {
    /// Archives or directories, or `-` for standard input
    #[arg(required = true, value_name = "PATH", value_hint = ValueHint::AnyPath, value_parser = path_parser())]
    pub(crate) archives: Vec<ArchivePath>,
    /// Output format
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    format: ReportFormat,
    #[command(flatten)]
    search: SearchArgs,
    #[command(flatten)]
    pub(crate) reading: ReadArgs,
}

pub(crate) fn run(args: &ShowArgs) -> Result<Exit, CliError> {
    options::check_archives(&args.archives)?;
    // Digests are only computed where a checksum file or a rule needs them.
    let mut read = options::read_options(&args.reading, "none", "none")?;
    read.blobs = true;
    let options = accepting_unknown_products(&VerifyOptions { read, ..VerifyOptions::default() });
    let found = search::prepare(&args.search, &args.archives, &[])?.at(&args.archives);
    let is_single = args.archives.len() == 1 && found.are(&args.archives);
    let mut exit = search::report_gaps(&found, &args.reading.effort);

    let secrets = Secrets::gather(&args.reading.keys, args.archives.iter().any(ArchivePath::is_standard_input))?;
    let mut batch = batch_of(found.paths.clone(), options, if is_single { secrets.for_one_archive() } else { secrets });
    batch.exclusions = Arc::clone(found.exclusions());
    batch.inside = options::inside(&args.reading);
    batch.survey.wants_overview = true;
    let mut shown = Vec::new();
    batch.verify(&args.reading.effort, None, |path, verified| {
        match verified.outcomes.map_err(CliError::from) {
            Ok(outcomes) => {
                // With `--inside`, a problem of an outer archive comes first.
                let deciding =
                    outcomes.iter().find(|outcome| Overall::from(outcome.verdict) != Overall::Pass).or(outcomes.last());
                exit = deciding.map_or(exit, |outcome| worse(exit, Overall::from(outcome.verdict).into()));
                shown.extend(deciding.map(|outcome| (path.clone(), ShownArchive::of(outcome))));
            }
            Err(error) => {
                error.print();
                exit = worse(exit, error.exit());
            }
        }
        ControlFlow::Continue(())
    });

    let shown = by_series(shown, &args.search.groups.grouping());
    let written = if args.format == ReportFormat::Text {
        let mut out = output::text();
        let written = match shown.as_slice() {
            [only] if is_single => write_overview(&mut out, only),
            all => write_shelf(&mut out, all),
        };
        written.and_then(|()| out.flush())
    } else {
        let mut out = output::json(args.format.json_layout());
        write_overview_document(&mut out, &shown).and_then(|()| out.flush())
    };
    written.map(|()| exit).map_err(|error| CliError::output(&error))
}

fn by_series(shown: Vec<(ArchivePath, ShownArchive)>, grouping: &Grouping) -> Vec<ShownArchive> {
    let mut shown: std::collections::BTreeMap<_, _> = shown.into_iter().collect();
    let paths: Vec<ArchivePath> = shown.keys().cloned().collect();
    let series = in_series(&paths, grouping, |index| shown.get(paths.get(index)?)?.newest_file());
    series
        .iter()
        .flatten()
        .filter_map(|member| Some(shown.remove(member.archive)?.in_series(&member.series, member.time)))
        .collect()
}
