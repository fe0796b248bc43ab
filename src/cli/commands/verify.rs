//! `veritar verify`: verifies any number of archives, and writes reports.

use std::ops::ControlFlow;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use clap::{Args as ClapArgs, ValueHint};
use veritar_audit::Freshness;
use veritar_io::ArchivePath;
use veritar_report::ArchiveReport;
use veritar_verify::Error;
use veritar_verify::document::Overall;

use crate::cli::args::archive_path::path_parser;
use crate::cli::args::given_records::GivenRecords;
use crate::cli::args::inputs::Inputs;
use crate::cli::args::secrets::Secrets;
use crate::cli::args::secrets::SharedSecrets;
use crate::cli::args::values::duration;
use crate::cli::args::{CheckArgs, ReadArgs, ReportArgs, SearchArgs, options};
use crate::cli::read::batch::Batch;
use crate::cli::read::search;
use crate::cli::reports::Reports;
use crate::cli::reports::run_log::RunLog;
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::signals::Signals;

#[derive(Debug, ClapArgs)]
#[command(mut_arg("quiet", |quiet| quiet.help("Do not show progress, and print only what does not pass")))]
pub(crate) struct Verify {
    /// Archives to verify, or folders that stand for all archives in them, at any depth; `-` is standard input. URLs
    /// such as s3://BUCKET/FOLDER/ are read from object stores (docs/object-stores.md)
    #[arg(required = true, value_name = "PATH", value_hint = ValueHint::AnyPath, value_parser = path_parser())]
    pub(crate) archives: Vec<ArchivePath>,
    #[command(flatten)]
    pub(crate) search: SearchArgs,
    #[command(flatten)]
    pub(crate) checks: CheckArgs,
    /// Date of the restore, for certificates and the age of the backup: 2026-03-01 (start of the day in UTC) or
    /// 2026-03-01T08:00:00Z [default: now]
    #[arg(long, value_name = "DATE")]
    pub(crate) at: Option<String>,
    /// Maximum age of the backup, such as 26h or 8d; a number alone means days. In folders, the newest of each series
    /// counts, whose file names differ only in the date
    #[arg(long, value_name = "AGE", value_parser = duration)]
    pub(crate) max_age: Option<Duration>,
    /// The previous backup, or a JSON report about it. An archive with less than half its size is a warning, unless the
    /// rules say otherwise
    #[arg(long, value_name = "FILE")]
    pub(crate) previous: Option<PathBuf>,
    /// Digest that the archive file must have: sha256:HEX or blake3:HEX
    #[arg(long, value_name = "ALGORITHM:HEX")]
    pub(crate) digest: Option<String>,
    /// File with SHA-256 checksums that must list the archive (repeatable). Checksum files, NAME.manifest.json,
    /// NAME.sig and NAME.asc beside the archive are always read (docs/records.md)
    #[arg(long, value_name = "FILE")]
    pub(crate) checksums: Vec<PathBuf>,
    #[command(flatten)]
    pub(crate) reports: ReportArgs,
    /// Also show informational findings
    #[arg(long, short)]
    pub(crate) verbose: bool,
    #[command(flatten)]
    pub(crate) reading: ReadArgs,
}

impl Verify {
    /// Collects the input files of the command, including the `archives` that were found.
    pub(crate) fn inputs(&self, archives: &[ArchivePath]) -> Inputs {
        let mut inputs = Inputs::new(archives, &self.reading);
        inputs.add(self.previous.as_slice());
        inputs.add(&self.checksums);
        inputs.add(&self.checks.rules.iter().map(PathBuf::from).collect::<Vec<_>>());
        inputs
    }
}

pub(crate) fn run(args: &Verify) -> Result<Exit, CliError> {
    options::check_archives(&args.archives)?;
    let mut options = options::verify_options(&args.checks, &args.reading, args.at.as_deref())?;
    options.previous_bytes = args.previous.as_deref().map(options::previous).transpose()?;
    let found = search::prepare(&args.search, &args.archives, &options.rules)?
        .failing_on_warnings(options.fail_on_warning)
        .with_unreadable(&args.archives);
    let is_single = args.archives.len() == 1 && found.are(&args.archives);
    if args.digest.is_some() && !is_single {
        return Err(CliError::Usage("--digest takes one archive; use --checksums for several".to_owned()));
    }

    let inputs = args.inputs(&found.paths);
    inputs.check_streams()?;
    let reports = Reports::new(&args.reports, &inputs)?;
    let records = GivenRecords::new(args.digest.as_deref(), &args.checksums)?;
    let mut secrets = Secrets::gather(&args.reading.keys, args.archives.iter().any(ArchivePath::is_standard_input))?;
    if is_single {
        secrets = secrets.for_one_archive();
    }
    let signals = if is_single { None } else { Some(Signals::register_for_reading()?) };

    search::report_excluded(&found, &args.reading.effort);
    search::report_other_files(&found, &args.reading.effort, args.verbose);
    let freshness = args.max_age.map(|max_age| Freshness::new(max_age, &found.paths));
    let exclusions = Arc::clone(found.exclusions());
    let mut log = RunLog::new(reports, &args.reading.effort, args.verbose, is_single).with_unchecked(found.other_files);
    for (path, error) in found.errors {
        let (source, message) = (path.name(), format!("failed to read it: {error}"));
        log.add(ArchiveReport::Unreadable { source, message }, None);
    }
    for directory in found.empty_directories {
        log.add(ArchiveReport::EmptyDirectory { source: directory.name() }, None);
    }

    let mut unverified_count = found.paths.len();
    // A secret that cannot be fetched does not stop the verification of archives that need none.
    let mut secret_error = None;
    let inside = options::inside(&args.reading);
    let archives = found.paths;
    let secrets = SharedSecrets::new(secrets);
    let checksums = Arc::default();
    let batch = Batch { archives, records, checksums, exclusions, inside, options: options.clone(), secrets };
    batch.verify(&args.reading.effort, signals.as_ref(), |path, verified| {
        unverified_count -= 1;
        match verified.outcomes {
            Ok(mut outcomes) => {
                if let (Some(freshness), Some(outcome)) = (&freshness, outcomes.last_mut()) {
                    freshness.check(path, &options, outcome);
                }
                for outcome in outcomes {
                    log.add(ArchiveReport::Outcome(Box::new(outcome)), Some(verified.time));
                }
            }
            Err(error) => {
                let (source, message) = (path.name(), error.to_string());
                log.add(ArchiveReport::Unreadable { source, message }, Some(verified.time));
                if matches!(error, Error::Secret(_)) {
                    secret_error = Some(CliError::from(error));
                }
            }
        }
        if log.is_abandoned() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });

    // A signal that arrives after the last archive does not change the result.
    let signal = if unverified_count > 0 { signals.and_then(|signals| signals.received()) } else { None };
    Ok(log.finish(unverified_count, |overall| match (signal, overall, &secret_error) {
        (Some(signal), ..) => Exit::Signal(signal),
        (None, Overall::Error, Some(error)) => error.exit(),
        _ => overall.into(),
    }))
}
