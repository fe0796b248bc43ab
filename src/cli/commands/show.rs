//! `veritar show`: says what archives are, and what takes their space.

use std::io::Write as _;
use std::ops::ControlFlow;
use std::sync::Arc;

use clap::{Args as ClapArgs, ValueHint};
use jiff::Timestamp;
use veritar_audit::{Batch, OverviewSettings, for_each_archive, in_series};
use veritar_core::Opening;
use veritar_history::Grouping;
use veritar_io::ArchivePath;
use veritar_report::{ShownArchive, add_rescue, write_overview, write_overview_document, write_shelf};
use veritar_verify::{Error, Progress, Verdict, VerifyOptions};

use crate::cli::args::archive_path::path_parser;
use crate::cli::args::results::{ResultsArgs, read_settings};
use crate::cli::args::secrets::Secrets;
use crate::cli::args::{ReadArgs, ReportFormat, SearchArgs, options, times};
use crate::cli::read::batch::Terminal;
use crate::cli::read::search;
use crate::cli::read::stored::Stored;
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;

const MAX_FAILED_DECRYPTIONS: u32 = 3;

const EXAMPLES: &str = "\
Examples:
  # Say what an archive is, and what takes the space
  veritar show old-server.tar.gz

  # Print one line for each archive, grouped by series
  veritar show /backups

The exit codes are those of `veritar verify --allow-unknown`. If your secrets
open none of the first three encrypted members, only inner backups are tried.";

#[derive(Debug, ClapArgs)]
#[command(after_help = EXAMPLES, mut_arg("quiet", |quiet| quiet.help("Do not show progress").long_help(None)))]
pub(crate) struct ShowArgs {
    /// Archives or directories, or `-` for standard input
    #[arg(required = true, value_name = "PATH", value_hint = ValueHint::AnyPath, value_parser = path_parser())]
    pub(crate) archives: Vec<ArchivePath>,
    /// Output format
    #[arg(long, value_name = "FORMAT", default_value = "text", ignore_case = true)]
    format: ReportFormat,
    /// Check certificates as of this date
    ///
    /// Give a day such as 2026-03-01, or a time such as 2026-03-01T08:00:00Z. A day means 00:00 UTC on that day. The
    /// default is now.
    #[arg(long, value_name = "DATE", value_parser = times::restore_time, hide_short_help = true)]
    at: Option<Timestamp>,
    #[command(flatten)]
    search: SearchArgs,
    #[command(flatten)]
    stored: ResultsArgs,
    #[command(flatten)]
    pub(crate) reading: ReadArgs,
}

pub(crate) fn run(args: &ShowArgs) -> Result<Exit, CliError> {
    options::check_archives(&args.archives)?;
    // Digests are only computed where a checksum file, a rule or the stored results need them.
    let mut read = options::read_options(&args.reading, "none", "none")?;
    let stored = Arc::new(Stored::open(&args.stored, &args.reading, &read)?);
    read.hashes.sha256 = stored.is_open();
    read.restore_time = args.at.map(Timestamp::as_second);
    let restore_time = read.effective_restore_time().unwrap_or_else(|| Timestamp::now().as_second());
    let options = VerifyOptions { read, ..VerifyOptions::default() }.allow_unknown();
    let found = search::prepare(&args.search, &args.archives, &[])?.at(&args.archives);
    let is_single = args.archives.len() == 1 && found.are(&args.archives);
    let mut exit = search::report_gaps(&found, &args.reading.effort);

    let secrets = Secrets::gather(&args.reading.keys, args.archives.iter().any(ArchivePath::is_standard_input))?;
    let mut batch = Batch::new(options, if is_single { secrets.for_one_archive() } else { secrets });
    batch.options.exclusions = Arc::clone(found.exclusions());
    batch.inside = options::inside(&args.reading);
    batch.survey.wants_overview = true;
    batch.survey.max_failed_decryptions = Some(MAX_FAILED_DECRYPTIONS);
    let settings = read_settings(&args.reading.keys, &batch.inside, &[]);
    let settings = stored.is_open().then(|| OverviewSettings::new(&batch.options, &settings)).flatten();
    let threads = batch.options.read.threads;
    let describer = Describer { batch, stored: Arc::clone(&stored), settings, opening: args.reading.opening() };
    let describe =
        move |path: &ArchivePath, threads: usize, progress: &Arc<Progress>| describer.describe(path, threads, progress);
    let mut shown = Vec::new();
    for_each_archive(
        found.paths.clone(),
        threads,
        &Terminal { typed: &args.reading.effort, signals: None },
        describe,
        |path, described| {
            match described.map_err(CliError::from) {
                Ok(archive) => shown.push((path.clone(), archive)),

                Err(error) => {
                    error.print();
                    exit = exit.worse(error.exit());
                }
            }
            ControlFlow::Continue(())
        },
    );
    stored.forget_deleted(&args.archives, &found);

    let shown = by_series(shown, &args.search.groups.grouping(), restore_time);
    let exit = shown.iter().fold(exit, |exit, archive| exit.worse(archive.verdict()));
    let written = if args.format == ReportFormat::Text {
        let mut out = output::text();
        let written = match shown.as_slice() {
            [only] if is_single => write_overview(&mut out, only),
            all => write_shelf(&mut out, all),
        };
        written.and_then(|()| out.flush())
    } else {
        let mut out = output::buffered();
        write_overview_document(&mut out, &shown, args.format.json_layout()).and_then(|()| out.flush())
    };
    written.map_err(|error| CliError::output(&error))?;
    stored.report(found.paths.len());
    Ok(exit)
}

/// Describes archives from the stored results, or by verifying them.
struct Describer {
    batch: Batch<'static>,
    stored: Arc<Stored>,
    settings: Option<OverviewSettings>,
    opening: Opening,
}

impl Describer {
    fn describe(&self, path: &ArchivePath, threads: usize, progress: &Arc<Progress>) -> Result<ShownArchive, Error> {
        let entry = self.stored.entry(path);
        let overview = entry.as_ref().zip(self.settings.as_ref());
        if let Some((entry, settings)) = overview
            && let Some((shown, time)) = entry.overview(settings, &mut &self.batch.secrets)?
        {
            self.stored.count_answer(time);
            return Ok(shown);
        }

        let archive = veritar_verify::Archive::of(path).listed_in(entry.as_ref().map(|entry| entry.target()));
        let verified = self.batch.verify(path, archive, self.batch.survey.clone(), threads, progress);
        let mut levels = verified.outcome?.into_levels();
        for level in &mut levels {
            // The date for the certificates depends on the place of the archive in its series.
            level.judge_expiry(None, &self.batch.options);
        }
        add_rescue(&mut levels, path, &self.batch.inside, &self.opening);
        let deciding = &veritar_verify::Outcome::deciding(levels);
        match (deciding.verdict, &entry, overview) {
            (Verdict::Pass, _, Some((entry, settings))) => entry.store_overview(settings, deciding),
            (Verdict::Fail, Some(entry), _) => entry.forget_failed(),
            _ => {}
        }
        Ok(ShownArchive::of(deciding))
    }
}

/// Sorts the archives into series, and judges their certificates.
fn by_series(shown: Vec<(ArchivePath, ShownArchive)>, grouping: &Grouping, restore_time: i64) -> Vec<ShownArchive> {
    let mut shown: std::collections::BTreeMap<_, _> = shown.into_iter().collect();
    let paths: Vec<ArchivePath> = shown.keys().cloned().collect();
    let mut sorted = Vec::with_capacity(paths.len());
    for series in in_series(&paths, grouping, |index| shown.get(paths.get(index)?)?.newest_file()) {
        for (position, member) in series.iter().enumerate() {
            let Some(archive) = shown.remove(member.archive) else { continue };
            let is_superseded = position + 1 < series.len();
            let archive = archive.judged_at(restore_time, member.time, is_superseded);
            sorted.push(archive.in_series(&member.series, member.time));
        }
    }
    sorted
}
