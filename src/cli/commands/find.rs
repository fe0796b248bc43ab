//! `veritar find`: shows which archives contain a member, and when that member changed.

use std::ffi::OsString;
use std::io::Write as _;
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use clap::{Args as ClapArgs, ValueEnum, ValueHint};
use jiff::Timestamp;
use veritar_audit::time_in_name;
use veritar_core::{Charset, Entry, normalized};
use veritar_io::ArchivePath;
use veritar_report::{DecodedNames, FoundMember, write_found, write_found_lines};
use veritar_verify::{ComparedMember, Digests, Error, MemberDigester, NamePattern, Progress, ReadOptions};

use crate::cli::args::archive_path::path_parser;
use crate::cli::args::secrets::Secrets;
use crate::cli::args::secrets::SharedSecrets;
use crate::cli::args::{CharsetArgs, ReadArgs, SearchArgs, options};
use crate::cli::read::batch::for_each_archive;
use crate::cli::read::inspect::{self, ArchiveCount, Unreported};
use crate::cli::read::{charset, search};
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;

/// The estimated memory that a member takes in addition to its path.
const MEMBER_BYTES: u64 = 256;

const EXAMPLES: &str = "\
Examples:
  # Show which backups contain a file, and when it changed
  veritar find app.yml /srv/backups

  # Search for a part of a name
  veritar find --ignore-case '*contract*' /srv/backups

Exit codes: 0 a member was found, 1 no member was found or an archive is
damaged, 2 usage error, 3 an archive could not be searched, 4 input or output
error.";

#[derive(Debug, ClapArgs)]
#[command(after_help = EXAMPLES)]
#[command(mut_arg("quiet", |quiet| quiet.help("Show no progress, and no output without a match").long_help(None)))]
pub(crate) struct FindArgs {
    /// Name or path of the member, which may contain wildcards
    ///
    /// The wildcards are `*`, `?`, `[…]`, `{a,b}` and `**`, as in rule files. A pattern without a slash matches a name
    /// in any directory. A pattern must match the complete name, so write `*word*` to search for a part of it. Names
    /// can be copied from the output of `veritar list`.
    #[arg(value_name = "PATTERN")]
    pattern: OsString,
    /// Archives or directories to search
    ///
    /// Directories are searched recursively, and `-` is standard input.
    #[arg(required = true, value_name = "PATH", value_hint = ValueHint::AnyPath, value_parser = path_parser())]
    pub(crate) archives: Vec<ArchivePath>,
    #[command(flatten)]
    search: SearchArgs,
    /// Ignore the difference between upper and lower case
    #[arg(long, short)]
    ignore_case: bool,
    #[command(flatten)]
    names: CharsetArgs,
    /// Output format
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    format: FoundFormat,
    #[command(flatten)]
    pub(crate) reading: ReadArgs,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum FoundFormat {
    Text,
    /// One JSON object for each member and archive
    Jsonl,
}

pub(crate) fn run(args: &FindArgs) -> Result<Exit, CliError> {
    options::check_archives(&args.archives)?;
    let filter = NamePattern::new(args.pattern.as_encoded_bytes(), args.ignore_case);
    let filter = filter.map_err(|invalid| CliError::Usage(invalid.to_string()))?;
    let options = options::read_options(&args.reading, "sha256", "none")?;
    let max_bytes = options.limits.compared_bytes;
    let secrets = Secrets::gather(&args.reading.keys, args.archives.iter().any(ArchivePath::is_standard_input))?;
    let mut exit = Exit::Pass;
    let paths = archives(args, &mut exit)?;
    // A missing file is not rejected here, because it gets a more specific error when it is opened.
    let is_missing = |path: &ArchivePath| !path.exists() && !path.is_standard_input();
    args.names.check(paths.iter().all(|path| path.can_be_read_again() || is_missing(path)))?;

    let count = paths.len();
    let threads = options.threads;
    let inside = options::inside(&args.reading);
    let search = MemberSearch { filter, names: args.names, inside, options, secrets: SharedSecrets::new(secrets) };
    let search_archive =
        move |path: &ArchivePath, threads: usize, progress: &Arc<Progress>| search.run(path, threads, progress);
    let mut searched = Vec::new();
    let mut free_bytes = max_bytes;
    let mut is_too_large = false;
    for_each_archive(paths, threads, &args.reading.effort, None, search_archive, |path, reading| {
        let reported = reading.and_then(|(unreported, found)| {
            let inspected = unreported.report(ArchiveCount::Several)?;
            Ok((inspected, found))
        });
        match reported {
            Ok((inspected, found)) => {
                let (archive_exit, sink_result) = inspected.result();
                exit = inspect::worse(exit, archive_exit);
                // The members of an archive that could not be read or is forged are discarded.
                if sink_result.is_some() {
                    charset::report_guess(found.charset, &path.name());
                    is_too_large = found.is_too_large || free_bytes < found.bytes;
                    free_bytes = free_bytes.saturating_sub(found.bytes);
                    searched.push((path.clone(), found));
                }
            }
            Err(error) => {
                error.print();
                exit = inspect::worse(exit, error.exit());
            }
        }
        if is_too_large { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });

    if is_too_large {
        output::print_error(&format!(
            "the matching members need more than {max_bytes} bytes of memory; use a narrower pattern, or raise the \
             limit with `--limit compared-bytes=N`"
        ));
        return Ok(inspect::worse(exit, Exit::Inconclusive));
    }

    let unread = count.saturating_sub(searched.len());
    let found = sorted(searched);
    write(args, &found, count, unread)?;
    Ok(if found.is_empty() && exit == Exit::Pass { Exit::Fail } else { exit })
}

/// Returns the archives to search. Paths that cannot be searched are reported, and may worsen `exit`.
fn archives(args: &FindArgs, exit: &mut Exit) -> Result<Vec<ArchivePath>, CliError> {
    let found = search::prepare(&args.search, &args.archives, &[])?.at(&args.archives);
    search::report_excluded(&found, &args.reading.effort);
    for (path, error) in &found.errors {
        output::print_error(&format!("failed to read {path}: {error}"));
        *exit = inspect::worse(*exit, Exit::InputOutput);
    }
    for directory in &found.empty_directories {
        output::print_error(&format!("no archive in {directory}; check that it is the right directory"));
        *exit = inspect::worse(*exit, Exit::Inconclusive);
    }
    let (directories, archives): (Vec<ArchivePath>, _) =
        found.paths.into_iter().partition(|path| path.file().is_some_and(Path::is_dir));
    for directory in directories {
        output::print_warning(&format!("{directory} is a data directory, not an archive, and was not searched"));
    }
    Ok(archives)
}

/// Returns the members of all archives, sorted by path and then by the age of the archive.
fn sorted(mut archives: Vec<(ArchivePath, ArchiveMembers)>) -> Vec<FoundMember> {
    archives.sort_by_cached_key(|(path, members)| {
        let file_name = path.file_name().unwrap_or_default();
        let newest = || members.newest.and_then(|seconds| Timestamp::from_second(seconds).ok());
        // The time of the file breaks ties, because two backups without changes have the same newest member.
        (time_in_name(file_name).or_else(newest), path.modified())
    });
    let mut members = Vec::new();
    for (path, found) in archives {
        let archive = path.name();
        for (member, decoded) in found.members {
            members.push(FoundMember { archive: archive.clone(), member, decoded });
        }
    }
    // The sort is stable, so members with the same path stay in the order of their archives.
    members.sort_by(|left, right| left.member.path.cmp(&right.member.path));
    // If an archive has several members with the same path, only the last is kept, as in an extraction.
    members.dedup_by(|later, earlier| {
        let is_replaced = later.archive == earlier.archive && later.member.path == earlier.member.path;
        if is_replaced {
            // `dedup_by` always removes its first argument. After the swap, that is the earlier member.
            std::mem::swap(later, earlier);
        }
        is_replaced
    });
    members
}

fn write(args: &FindArgs, found: &[FoundMember], archives: usize, unread: usize) -> Result<(), CliError> {
    let written = match args.format {
        FoundFormat::Text if args.reading.effort.quiet && found.is_empty() => Ok(()),
        FoundFormat::Text => {
            let mut out = output::standard();
            write_found(&mut out, found, archives)
                .and_then(|()| if unread > 0 { writeln!(out, "could not be read: {unread}") } else { Ok(()) })
                .and_then(|()| out.flush())
        }
        FoundFormat::Jsonl => {
            let mut out = output::buffered();
            write_found_lines(&mut out, found).and_then(|()| out.flush())
        }
    };
    written.map_err(|error| CliError::output(&error))
}

/// The pattern to look for, and the options for reading the archives.
struct MemberSearch {
    filter: NamePattern,
    names: CharsetArgs,
    inside: Vec<Vec<u8>>,
    options: ReadOptions,
    secrets: SharedSecrets,
}

/// A member, and its names decoded with the character set of `--charset`.
type MatchedMember = (ComparedMember<'static>, Option<Box<DecodedNames>>);

/// The matching members of one archive.
#[derive(Default)]
struct ArchiveMembers {
    members: Vec<MatchedMember>,
    charset: Option<Charset>,
    /// The modification time of the newest member, matching or not, in seconds since 1970.
    newest: Option<i64>,
    /// The estimated memory that `members` takes.
    bytes: u64,
    /// Whether members were left out because of the memory limit.
    is_too_large: bool,
}

impl MemberSearch {
    /// Finds the matching members of one archive. The caller must discard them unless the layers prove to be authentic.
    fn run(
        &self,
        path: &ArchivePath,
        threads: usize,
        progress: &Arc<Progress>,
    ) -> Result<(Unreported<()>, ArchiveMembers), CliError> {
        let options = ReadOptions { progress: Arc::clone(progress), threads, ..self.options.clone() };
        let open = || inspect::with_signatures(path, &options);
        let charset = self.names.resolve(open, &self.inside, &options, &mut &self.secrets)?;
        let (mut found, mut newest) = (ArchiveMembers::default(), None);
        let select = |entry: &Entry<'_>| {
            newest = newest.max(Some(entry.mtime.seconds));
            let path = normalized(entry.path);
            let decoded = || charset?.decode(&path);
            let matches =
                self.filter.matches(&path) || decoded().is_some_and(|path| self.filter.matches(path.as_bytes()));
            // Members after the first end-of-archive marker are ignored, because tar does not extract them.
            if entry.archive != 0 || !matches {
                return None;
            }
            let member = ComparedMember::of(entry, None);
            let names = charset.and_then(|charset| DecodedNames::of(&Entry { path: &path, ..entry.clone() }, charset));
            Some((member, names.map(Box::new)))
        };
        let receive = |(member, names): MatchedMember, digests: Option<Digests>| {
            // A decoded name takes up to three more bytes for each byte of the raw name.
            let factor = if names.is_some() { 4 } else { 1 };
            let weight = MEMBER_BYTES.saturating_add(member.path.len() as u64).saturating_mul(factor);
            let bytes = found.bytes.saturating_add(weight);
            if bytes > options.limits.compared_bytes {
                found.is_too_large = true;
            } else {
                found.bytes = bytes;
                let sha256 = digests.and_then(|digests| digests.sha256);
                found.members.push((ComparedMember { sha256, ..member }, names));
            }
            ControlFlow::Continue(())
        };
        let new_sink = |_: &_| MemberDigester::new(&options, select, receive);
        let finish = |sink: MemberDigester<_, _, _>| sink.finish().map_err(|error| Error::from(error).into());
        let reading = inspect::read(open(), &self.inside, &options, &mut &self.secrets, new_sink, finish)?;
        Ok((reading, ArchiveMembers { charset, newest, ..found }))
    }
}
