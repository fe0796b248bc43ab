//! `veritar prune`: deletes old archives according to the `--keep` options, without running a backup.

use std::collections::BTreeSet;
use std::io::{self, Write};
use std::sync::Arc;

use clap::builder::{OsStringValueParser, TypedValueParser as _};
use clap::{Args as ClapArgs, ValueHint};
use veritar_backup::{Expired, Pruner, Retention, Target, TargetDirectory};
use veritar_core::{escaped, escaped_path};
use veritar_history::document::{RunFinding, SeriesId};

use crate::cli::args::keep::KeepArgs;
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;

/// The minimum width of the label before a path.
const LABEL_COLUMNS: usize = 9;

const EXAMPLES: &str = "Examples:
  # Show what would be deleted if only the last 7 archives were kept
  veritar prune /backups --keep-last 7 --dry-run

  # Keep all archives of two weeks, and one per month for a year
  veritar prune /backups --keep-within 2w --keep-monthly 12

Exit codes: 0 on success, 1 if an archive is damaged, 2 for a usage error, 3 if
a directory has no receipts, and 4 if an archive could not be checked or deleted
as planned.";

#[derive(Debug, ClapArgs)]
#[command(after_help = EXAMPLES)]
pub(crate) struct PruneArgs {
    /// Directories with archives and their receipts
    ///
    /// A directory can also be in an object store, such as s3://BUCKET/backups/.
    #[arg(required = true, value_name = "DIRECTORY", value_hint = ValueHint::DirPath)]
    #[arg(value_parser = OsStringValueParser::new().try_map(Target::parse))]
    folders: Vec<Target>,
    #[command(flatten)]
    keep: KeepArgs,
    /// Prune only this series
    ///
    /// This option can be repeated.
    #[arg(long, value_name = "NAME")]
    series: Vec<String>,
    /// Show what would be deleted, without deleting it
    #[arg(long)]
    dry_run: bool,
    /// Print only warnings
    #[arg(long, short)]
    quiet: bool,
}

pub(crate) fn run(args: &PruneArgs) -> Result<Exit, CliError> {
    let retention = args.keep.retention();
    if retention == Retention::default() {
        return Err(CliError::Usage(
            "no retention policy was given; set at least one --keep option, such as --keep-last 7".to_owned(),
        ));
    }

    let (mut exit, mut known_series) = (Exit::Pass, BTreeSet::new());
    for target in &args.folders {
        // The pruner holds the lock of the directory, so that no backup adds archives in the meantime.
        let mut pruner = if args.dry_run {
            Pruner::dry_run(target, retention, Arc::default())?
        } else {
            Pruner::new(&TargetDirectory::open(target)?, retention, Arc::default())
        };
        let mut history = pruner.history()?.with_decisions()?;
        if history.receipts.is_empty() {
            if let Some(error) = history.unreadable.pop() {
                return Err(error.into());
            }
            let path = target.path();
            output::print_warning(&format!("no receipts in {}; check that the disk is mounted", escaped_path(&path)));
            exit = exit.worse(Exit::Inconclusive);
        }

        let mut selected: Vec<SeriesId> = history.series().into_iter().collect();
        known_series.extend(selected.iter().map(|series| series.name.clone()));
        selected.retain(|series| args.series.is_empty() || args.series.contains(&series.name));
        for (series, mut result) in selected.iter().zip(pruner.prune_each(&selected)) {
            result.warnings.extend(result.level_warning(&series.name));
            if !result.warnings.is_empty() {
                exit = exit.worse(Exit::InputOutput);
            }
            if !result.damaged.is_empty() || result.is_newest_mismatched {
                exit = exit.worse(Exit::Fail);
            }
            let mut out = output::standard();
            let written = show(&mut out, target, series, &result, args).and_then(|()| out.flush());
            written.map_err(|error| CliError::output(&error))?;
        }

        let mut out = output::standard();
        let written = show_warnings(&mut out, &history.unmanaged_warnings(&target.path())).and_then(|()| out.flush());
        written.map_err(|error| CliError::output(&error))?;
    }

    match args.series.iter().find(|name| !known_series.contains(*name)) {
        Some(name) => Err(CliError::Usage(format!(
            "there is no series named {name:?}; the existing series are {}",
            known_series.into_iter().collect::<Vec<_>>().join(", ")
        ))),
        None => Ok(exit),
    }
}

/// Writes which archives of a series were deleted and which were kept.
fn show(out: &mut dyn Write, target: &Target, series: &SeriesId, result: &Expired, args: &PruneArgs) -> io::Result<()> {
    let mut warnings = result.all_warnings();
    if !args.quiet {
        let word = if args.dry_run { "would be deleted" } else { "deleted" };
        let (deleted, kept) = (result.archives.len(), result.kept.len());
        let details: Vec<&str> = series.host.iter().chain(&series.plan_entry).map(String::as_str).collect();
        let title = match details.is_empty() {
            true => series.name.clone(),
            false => format!("{} ({})", series.name, details.join(", ")),
        };
        writeln!(out, "{}: {deleted} {word}, {kept} kept", escaped(title.as_bytes()))?;
        let width = if deleted > 0 { word.len().max(LABEL_COLUMNS) } else { LABEL_COLUMNS };
        for path in &result.archives {
            writeln!(out, "  {word:<width$} {}", escaped_path(path))?;
        }
        let mut beyond_policy = result.beyond_policy.iter().peekable();
        for (path, reasons) in &result.kept {
            let reasons: Vec<&str> = reasons.iter().map(|reason| reason.as_str()).collect();
            writeln!(out, "  {:<width$} {} ({})", "kept", escaped_path(path), reasons.join(", "))?;
            if let Some(kept) = beyond_policy.next_if(|kept| path.ends_with(&kept.archive)) {
                let explanation = kept.explain(&target.path().to_string_lossy());
                writeln!(out, "  {:<width$} {explanation}", "")?;
                warnings.retain(|warning| !warning.message.ends_with(&explanation));
            }
        }
    }
    show_warnings(out, &warnings)
}

fn show_warnings(out: &mut dyn Write, warnings: &[RunFinding]) -> io::Result<()> {
    warnings.iter().try_for_each(|warning| writeln!(out, "warning: {}", warning.message))
}
