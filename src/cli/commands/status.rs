//! `veritar status`: shows when each backup last succeeded, for users and for monitoring systems.

use std::time::Duration;

use clap::builder::{OsStringValueParser, TypedValueParser as _};
use clap::{Args as ClapArgs, ValueEnum, ValueHint};
use veritar_backup::{Expectations, Status, Target, write_status, write_status_metrics};
use veritar_history::AcceptedLoss;
use veritar_report::{JsonLayout, TextOutput, TextWriter};

use crate::cli::args::inputs::Inputs;
use crate::cli::args::selection::{SelectionArgs, unknown_series};
use crate::cli::args::{TableArgs, options, values};
use crate::cli::reports::report_file::ReportFile;
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;

const EXAMPLES: &str = "Examples:
  # Check that every nightly backup is up to date
  veritar status /backups --max-age 26h

  # Write metrics for Prometheus
  veritar status /backups --quiet --report prometheus=backups.prom

Exit codes: 0 if all series are ready, 1 if a backup is missing, too old, has
failed or has lost data, 2 for a usage error, 3 if there are no receipts or an
age is unknown, and 4 if a file could not be read or written.";

#[derive(Debug, ClapArgs)]
#[command(after_help = EXAMPLES)]
pub(crate) struct StatusArgs {
    /// Directories with archives and their receipts
    ///
    /// A directory can also be in an object store, such as s3://BUCKET/backups/.
    #[arg(required = true, value_name = "DIRECTORY", value_hint = ValueHint::DirPath)]
    #[arg(value_parser = OsStringValueParser::new().try_map(Target::parse))]
    folders: Vec<Target>,
    /// Fail if the last good backup is older than this [default: inferred from the schedule]
    ///
    /// Give a duration such as 26h or 8d. A number without a unit means days.
    ///
    /// Use `status` to monitor backups that `veritar backup` writes. It reads only receipts, so it is fast and needs no
    /// passphrase. It only knows of damage that `backup` or `prune` has found. To find damage, or to check the
    /// backups of another program, use `veritar verify --max-age`. To check that the backups can be restored, use
    /// `veritar audit --max-age`.
    #[arg(long, value_name = "DURATION", value_parser = values::duration, env = "VERITAR_MAX_AGE", hide_env = true)]
    max_age: Option<Duration>,
    /// Accept a loss that the last backup has reported (repeatable)
    ///
    /// Give the value that the message shows. The next backup needs it too, and then records it.
    #[arg(long, value_name = "NAME", env = "VERITAR_ACCEPT_LOSS", hide_env = true)]
    accept_loss: Vec<String>,
    /// Change a severity; CODE=warning lets a series pass
    ///
    /// The codes are those of `veritar audit`, such as audit/too-old. This option can be repeated.
    #[arg(long, value_name = "CODE=SEVERITY", hide_short_help = true)]
    severity: Vec<String>,
    /// Require a product, a series or N series
    ///
    /// If you give the name of a product or series, the command fails if there is no backup of it. If you give a
    /// number, such as 3, the command fails if there are fewer series than that. Series that you have ended count too.
    /// This option can be repeated.
    #[arg(long, value_name = "NAME|N")]
    expect: Vec<String>,
    /// Check only this series
    ///
    /// Give its name, the last part of that name, or the name of its table. This option can be repeated.
    #[arg(long, value_name = "NAME")]
    series: Vec<String>,

    #[command(flatten)]
    tables: TableArgs,

    #[command(flatten)]
    selection: SelectionArgs,
    /// Format of standard output
    #[arg(long, value_name = "FORMAT", default_value = "text", ignore_case = true)]
    format: StatusFormat,
    /// Also write a report to a file
    ///
    /// FORMAT is text, json, jsonl or prometheus. If PATH exists, veritar overwrites it only if it is empty or contains
    /// an earlier report of veritar. This option can be repeated.
    #[arg(long, value_name = "FORMAT=PATH")]
    report: Vec<String>,
    /// Print nothing if all backups are up to date
    #[arg(long, short)]
    quiet: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum StatusFormat {
    Text,
    /// One JSON document
    Json,
    /// The same document on one line
    Jsonl,
    /// Metrics for the textfile collector of the node exporter
    Prometheus,
}

pub(crate) fn run(args: &StatusArgs) -> Result<Exit, CliError> {
    let inputs = Inputs::default();
    let reports = args.report.iter().map(|typed| ReportFile::parse(typed, &inputs)).collect::<Result<Vec<_>, _>>()?;
    ReportFile::check_distinct(&reports)?;
    let mut directories: Vec<Target> = Vec::new();
    for directory in &args.folders {
        // Duplicates are removed, because Prometheus rejects metrics with the same labels.
        if !directories.contains(directory) {
            directories.push(directory.clone());
        }
    }

    let status = Status::read(&directories, &expectations(args)?, jiff::Timestamp::now());
    args.selection.check(|name| status.is_known(name))?;
    if let Some(name) = args.series.iter().find(|name| !status.is_known(name)) {
        return Err(unknown_series(name));
    }
    let exit = Exit::from(status.overall());

    let mut errors = Vec::new();
    let is_silent = args.quiet && exit == Exit::Pass && args.format == StatusFormat::Text;
    if !is_silent {
        let written = match args.format {
            StatusFormat::Text => write(&mut output::text(), args.format, &status, None),
            _ => write(&mut TextOutput::new(output::document(), None), args.format, &status, None),
        };
        errors.extend(written.err().map(|error| CliError::output(&error)));
    }
    for file in reports {
        let text = output::plain_text(|text| write(text, file.format, &status, Some(&file.name())));
        let written = file.write(|out| out.write_all(text?.as_bytes()));
        errors.extend(written.err());
    }
    for error in errors.iter() {
        error.print();
    }
    // An error in writing does not hide a failed verdict.
    Ok(if errors.is_empty() { exit } else { exit.worse(Exit::InputOutput) })
}

fn expectations(args: &StatusArgs) -> Result<Expectations, CliError> {
    let mut expected = Expectations {
        max_age: args.max_age,
        grouping: args.tables.grouping(),
        series: args.series.clone(),
        severities: options::severities(&args.severity)?,
        ..Expectations::default()
    };
    expected.items.accepted = args.accept_loss.iter().map(|text| AcceptedLoss::parse(text)).collect();
    expected.selected.clone_from(&args.selection.cluster);
    expected.ignored.clone_from(&args.selection.ignore);
    for word in &args.expect {
        match word.parse::<usize>() {
            Ok(count) => expected.count = expected.count.max(count),
            Err(_) => expected.names.push(word.clone()),
        }
    }
    Ok(expected)
}

fn write(out: &mut dyn TextWriter, format: StatusFormat, status: &Status, run: Option<&str>) -> std::io::Result<()> {
    match format {
        StatusFormat::Text => write_status(out, status),
        StatusFormat::Prometheus => write_status_metrics(out, status, run),
        StatusFormat::Json => JsonLayout::Indented.write(out, status).and_then(|()| out.flush()),
        StatusFormat::Jsonl => JsonLayout::OneLine.write(out, status).and_then(|()| out.flush()),
    }
}
