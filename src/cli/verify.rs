//! `veritar verify`: verifies any number of archives, and writes reports.

use std::ops::ControlFlow;
use std::sync::{Arc, Mutex};

use super::args::Verify;
use super::batch::Batch;
use super::exit::{CliError, Exit};
use super::given_records::GivenRecords;
use super::inputs::Inputs;
use super::options;
use super::reports::Reports;
use super::run_log::RunLog;
use super::secrets::Secrets;
use super::signals::Signals;
use crate::audit::Freshness;
use crate::cli::search;
use crate::error::Error;
use crate::path::ArchivePath;
use crate::report::{ArchiveReport, Overall};

pub(super) fn run(args: &Verify) -> Result<Exit, CliError> {
    options::check_archives(&args.archives)?;
    let mut options = options::verify_options(&args.judging, &args.reading, args.at.as_deref())?;
    options.previous_bytes = args.previous.as_deref().map(options::previous).transpose()?;
    let found = search::prepare(&args.search, &options.rules)?.with_unreadable(&args.archives);
    let is_single = args.archives.len() == 1 && found.are(&args.archives);
    if args.digest.is_some() && !is_single {
        return Err(CliError::Usage("--digest takes one archive; use --checksums for several".to_owned()));
    }
    let inputs = Inputs::of_verify(args, &found.paths);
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
    let mut log = RunLog::new(reports, args, is_single).with_unchecked(found.other_files);
    for (path, error) in found.errors {
        let (source, message) = (path.name(), format!("failed to read it: {error}"));
        log.add(ArchiveReport::Unreadable { source, message }, None);
    }
    for folder in found.empty_folders {
        log.add(ArchiveReport::EmptyFolder { source: folder.name() }, None);
    }
    let mut left = found.paths.len();
    // A secret that cannot be fetched does not stop the verification of archives that need none.
    let mut secret_error = None;
    let inside = options::inside(&args.reading);
    let (archives, secrets, checksums) = (found.paths, Mutex::new(secrets), Arc::default());
    let batch = Batch { archives, records, checksums, inside, options: options.clone(), secrets };
    batch.verify(&args.reading.effort, signals.as_ref(), |path, verified| {
        left -= 1;
        match verified.outcomes {
            Ok(mut outcomes) => {
                if let (Some(freshness), Some(outcome)) = (&freshness, outcomes.last_mut()) {
                    freshness.judge(path, &options, outcome);
                }
                let reports = outcomes.into_iter().map(|outcome| ArchiveReport::Outcome(Box::new(outcome)));
                reports.for_each(|report| log.add(report, Some(verified.time)));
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
    let signal = signals.and_then(|signals| signals.received()).filter(|_| left > 0);
    Ok(log.finish(left, |overall| match (signal, overall, &secret_error) {
        (Some(signal), ..) => Exit::Signal(signal),
        (None, Overall::Error, Some(error)) => error.exit(),
        _ => overall.into(),
    }))
}
