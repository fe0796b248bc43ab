//! `veritar find`: shows which archives contain a member, and when that member changed.

mod bounds;
mod digests;
mod history;
mod member_search;
mod objects;
mod suggestion;

use std::ffi::OsString;
use std::io::Write as _;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use clap::builder::TypedValueParser as _;
use clap::{Args as ClapArgs, ValueEnum, ValueHint};
use veritar_audit::for_each_archive;
use veritar_core::{ArchiveCondition, SharedSecrets, counted_as, escaped, escaped_message, escaped_short};
use veritar_io::ArchivePath;
use veritar_report::{FoundMember, TextWriter as _, write_found, write_found_document, write_found_lines};
use veritar_verify::{
    FoundArchives, MemberBounds, NameFilter, NamePattern, ObjectQuery, ObjectUse, Progress, Query, SeverityOverrides,
    has_archive_suffix,
};

use crate::cli::args::archive_path::path_parser;
use crate::cli::args::results::ResultsArgs;
use crate::cli::args::secrets::Secrets;
use crate::cli::args::{AcceptArgs, CharsetArgs, ReadArgs, SearchArgs, options};
use crate::cli::read::batch::Terminal;
use crate::cli::read::inspect::ArchiveCount;
use crate::cli::read::member_source::{MemberSource, SourceKind, warn_about_listed_archive};
use crate::cli::read::stored::Stored;
use crate::cli::read::{charset, search};
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;
use bounds::BoundsArgs;
use history::{SearchedArchive, history, put_in_order};
use member_search::{ArchiveMembers, MemberSearch, Searched};
use suggestion::WiderPatterns;

/// After a search of this length, a note says how to make the next one faster.
const LONG_SEARCH: Duration = Duration::from_secs(10);

/// The options with which the pattern can be left out.
const CONDITIONS: [&str; 6] = ["content", "digest", "modified_since", "modified_before", "min_size", "max_size"];

const EXAMPLES: &str = "\
Examples:
  # Show which backups contain a file, and when it changed
  veritar find app.yml /srv/backups

  # Show when a secret of a Swarm was deleted
  veritar find --objects swarm/secrets/api_key /srv/backups

  # Search for a part of a name
  veritar find --ignore-case '*contract*' /srv/backups

  # Search the text of all files, also in inner archives
  veritar find --content 'invoice 20[0-9]+' --nested /srv/backups

Exit codes: 0 a member was found, 1 no member was found or an archive is
damaged, 2 usage error, 3 an archive could not be searched, 4 input or output
error.";

#[derive(Debug, ClapArgs)]
#[command(after_help = EXAMPLES)]
#[command(mut_arg("quiet", |quiet| quiet.help("Hide progress, and stay silent if nothing matches").long_help(None)))]
pub(crate) struct FindArgs {
    /// Name or path of the member, which may contain wildcards
    ///
    /// The wildcards are `*`, `?`, `[…]`, `{a,b}` and `**`, as in rule files. A pattern without a slash matches a name
    /// in any directory. A pattern must match the complete name. To search for a part of a name, write `*word*`. You
    /// can copy names from the output of `veritar list`, including `inner.tar!file`. With --content, --digest, a time
    /// or a size, you can leave the pattern out.
    #[arg(value_name = "PATTERN")]
    pattern: OsString,
    /// Archives, saved listings or directories to search
    ///
    /// A listing is the saved output of `veritar list --format jsonl --hash sha256`. `-` means standard input. veritar
    /// searches the archives in each directory and its subdirectories. If a directory contains no archives, veritar
    /// searches the listings there instead. Their names must end in `.jsonl`.
    #[arg(required_unless_present_any = CONDITIONS, value_name = "PATH", value_hint = ValueHint::AnyPath, value_parser = path_parser())]
    pub(crate) archives: Vec<ArchivePath>,
    #[command(flatten)]
    search: SearchArgs,
    /// Ignore the difference between upper and lower case
    #[arg(long, short)]
    ignore_case: bool,
    /// Find files with a line that matches this regular expression
    ///
    /// The syntax is that of ripgrep. veritar shows the first matching line of each file. It reads UTF-8, UTF-16 with a
    /// byte order mark, and the character set of --charset.
    #[arg(long, value_name = "REGEX", visible_alias = "grep", allow_hyphen_values = true)]
    content: Option<String>,
    /// Find files with this SHA-256, SHA-1 or MD5 (repeatable)
    ///
    /// For SHA-256, the first eight digits are enough. You can also give a file with up to a million digests,
    /// such as the output of `sha256sum`.
    #[arg(long, value_name = "HEX|FILE")]
    digest: Vec<PathBuf>,
    /// Also search inner archives, compressed members and documents
    ///
    /// In a document, the names of sheets, the targets of links and the dates in cells are searched too.
    #[arg(long)]
    nested: bool,
    /// Search the objects of a cluster instead of the files
    ///
    /// They have paths such as `swarm/secrets/NAME`, `etcd/KEY` and `registry/REPOSITORY:TAG`. Any of them may hold a
    /// password, so veritar shows no matching line, and only the digests of tags.
    #[arg(long, conflicts_with_all = ["nested", "salvage"])]
    objects: bool,
    /// Continue searching after damage
    #[arg(long)]
    salvage: bool,
    #[command(flatten)]
    names: CharsetArgs,
    /// Output format
    #[arg(long, value_name = "FORMAT", default_value = "text", ignore_case = true)]
    format: FoundFormat,
    #[command(flatten)]
    stored: ResultsArgs,
    #[command(flatten)]
    bounds: BoundsArgs,
    #[command(flatten)]
    accepted: AcceptArgs,
    #[command(flatten)]
    pub(crate) reading: ReadArgs,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum FoundFormat {
    Text,
    /// One JSON document
    Json,
    /// One JSON object for each member and archive
    Jsonl,
}

impl FindArgs {
    /// With one of the [`CONDITIONS`], the first argument can already be a path.
    fn take_path_from_pattern(&mut self, bounds: MemberBounds) -> Result<(), CliError> {
        let first = Path::new(&self.pattern);
        let has_sibling = self
            .archives
            .first()
            .and_then(ArchivePath::file)
            .is_some_and(|next| next.is_file() && next.extension() == first.extension());
        let is_archive = first.is_file() && (has_sibling || has_archive_suffix(&self.pattern.to_string_lossy()));
        if (self.content.is_some() || !self.digest.is_empty() || bounds.is_set())
            && (self.archives.is_empty() || first.is_dir() || is_archive)
        {
            if first.is_dir() && first.components().count() == 1 && !self.archives.is_empty() {
                output::print_note(&format!(
                    "searching the directory {0}; if you meant a member, write '**/{0}'",
                    veritar_core::escaped_path(first)
                ));
            }
            let path = path_parser().parse_ref(
                &clap::Command::default(),
                None,
                &std::mem::replace(&mut self.pattern, "**".into()),
            );
            self.archives.insert(
                0,
                path.map_err(|_| CliError::Usage("the first argument is not a valid path or URL".to_owned()))?,
            );
        }
        Ok(())
    }

    fn query(&self, bounds: MemberBounds) -> Result<Query, CliError> {
        let name = NamePattern::new(self.pattern.as_encoded_bytes(), self.ignore_case)
            .map_err(|invalid| CliError::Usage(invalid.to_string()))?;
        let content = self.content.as_ref().map(|typed| Query::expression(typed, self.ignore_case)).transpose();
        let content = content.map_err(|invalid| CliError::Usage(format!("--content: {invalid}")))?;
        Ok(Query { name, content, digest: digests::read(&self.digest)?, is_nested: self.nested, bounds })
    }
}

pub(crate) fn run(args: &mut FindArgs) -> Result<Exit, CliError> {
    let bounds = args.bounds.bounds()?;
    args.take_path_from_pattern(bounds)?;
    if args.objects {
        crate::cli::read::objects::complete(std::slice::from_mut(&mut args.pattern));
    }
    options::check_archives(&args.archives)?;
    let query = Arc::new(args.query(bounds)?);
    let mut options = options::read_options(&args.reading, "sha256", "none")?;
    options.salvage = args.salvage;
    let max_bytes = options.limits.compared_bytes;
    let severities = args.accepted.severities()?;
    let secrets = Secrets::gather(&args.reading.keys, args.archives.iter().any(ArchivePath::is_standard_input))?;
    let mut exit = Exit::Pass;
    let mut not_searched = Vec::new();
    let in_directories = search::prepare(&args.search, &args.archives, &[])?.at(&args.archives);
    let paths = archives(args, &in_directories, &mut exit, &mut not_searched);
    // A missing file is not rejected here, because it gets a more specific error when it is opened.
    let is_missing = |path: &ArchivePath| !path.exists() && !path.is_standard_input();
    args.names.check(paths.iter().all(|path| path.can_be_read_again() || is_missing(path)))?;

    let can_use_results = !query.is_deep() && !args.salvage && !args.objects;
    let purpose = if query.is_deep() { ObjectUse::Search } else { ObjectUse::List };
    // An archive without the store simply has no such object.
    let objects = ObjectQuery::new(&[args.pattern.as_encoded_bytes()], purpose, &severities);
    let objects = ObjectQuery { needs_store: false, ..objects };
    let stored = if can_use_results { Stored::open(&args.stored, &args.reading, &options)? } else { Stored::default() };
    let stored = Arc::new(stored);
    let threads = options.threads;
    let inside = options::inside(&args.reading);
    let wider_patterns = WiderPatterns::new(&args.pattern.to_string_lossy(), args.ignore_case);
    let search = MemberSearch {
        query,
        objects: args.objects.then_some(objects),
        name_filter: NameFilter::of_pattern(args.pattern.as_encoded_bytes()),
        wider_patterns,
        names: args.names,
        inside,
        options,
        secrets: SharedSecrets::new(secrets),
        stored: Arc::clone(&stored),
    };
    let search_archive =
        move |path: &ArchivePath, threads: usize, progress: &Arc<Progress>| search.run(path, threads, progress);
    let mut searched = Vec::new();
    let mut free_bytes = max_bytes;
    let mut is_too_large = false;
    let mut unread = 0;
    let started = Instant::now();
    for_each_archive(
        paths,
        threads,
        &Terminal { typed: &args.reading.effort, signals: None },
        search_archive,
        |path, reading| {
            if in_directories.is_unconfirmed(path)
                && matches!(&reading, Ok(Searched::Archive(read, _)) if read.is_other_file())
            {
                not_searched.push(format!("{path}, which is no backup"));
                return ControlFlow::Continue(());
            }
            let (archive_exit, archives) = report(path, reading, &severities);
            exit = exit.worse(archive_exit);
            unread += usize::from(archives.is_empty());
            if let Some((_, found)) = archives.first() {
                charset::report_guess(found.charset, &path.name());
            }
            for (path, found) in archives {
                for member in &found.replaced {
                    output::print_warning(&format!(
                        "in {path}, only an earlier copy of {} matches; `cat` and `extract` take the last copy",
                        escaped_short(member)
                    ));
                }
                is_too_large |= found.is_too_large || free_bytes < found.bytes;
                free_bytes = free_bytes.saturating_sub(found.bytes);
                searched.push(SearchedArchive { path, found });
            }
            if is_too_large { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        },
    );
    stored.forget_deleted(&args.archives, &in_directories);

    if is_too_large {
        output::print_error(&format!(
            "the matching members need more than {max_bytes} bytes of memory; use a narrower pattern, or raise the \
             limit with `--limit compared-bytes=N`"
        ));
        return Ok(exit.worse(Exit::Inconclusive));
    }

    let count = searched.len() + unread;
    let has_archives = searched.iter().any(|archive| !archive.found.is_listing && archive.path.can_be_read_again());
    let suggestion = searched.iter_mut().filter_map(|archive| archive.found.suggestion.take()).min();
    let succession = put_in_order(&mut searched, &args.search.groups.grouping(), args.objects);
    let command = command_for_newest(args, &searched);
    not_searched.extend(gaps_in(&searched, args));
    if searched.iter().any(|archive| !archive.found.gaps.is_empty()) {
        exit = exit.worse(Exit::Inconclusive);
    }
    let has_partial_listing =
        searched.iter().any(|archive| archive.found.listed.gap().is_some() || archive.found.may_lack_successors);
    let found = history(searched, &succession);
    if has_partial_listing && found.is_empty() {
        exit = exit.worse(Exit::Inconclusive);
    }
    write(args, &found, count, unread, &not_searched, command.as_deref())?;
    stored.report(count);
    let was_slow = has_archives && can_use_results && started.elapsed() >= LONG_SEARCH;
    if was_slow && args.stored.results.is_none() && !args.reading.effort.quiet {
        output::print_note("with `--results DIRECTORY`, veritar remembers the members, and the next search is quick");
    }
    if !args.reading.effort.quiet || exit != Exit::Pass {
        for gap in &not_searched {
            output::print_note(&format!("not searched: {}", escaped_message(gap)));
        }
    }
    if found.is_empty()
        && !args.digest.is_empty()
        && !args.nested
        && !args.objects
        && not_searched.is_empty()
        && !args.reading.effort.quiet
    {
        output::print_note("the content may be in an inner archive or a compressed member; --nested searches those");
    }
    if let Some(suggestion) = suggestion
        && found.is_empty()
        && !args.reading.effort.quiet
    {
        suggestion.print();
    }
    Ok(if found.is_empty() { exit.or_not_found() } else { exit })
}

/// Describes the parts of the archives that were not searched.
fn gaps_in(searched: &[SearchedArchive], args: &FindArgs) -> Vec<String> {
    let mut gaps = Vec::new();
    for SearchedArchive { path, found } in searched {
        gaps.extend(found.gaps.iter().map(|gap| format!("in {path}, {gap}")));
        if let Some(inner) = &found.unopened_archive {
            gaps.push(format!("the inner archives of {path}, such as {inner}; open one with --inside"));
        }
        if found.may_lack_successors {
            gaps.push(format!("any archives after {path}, because the listing lacks its last line"));
        }
        match found.condition {
            ArchiveCondition::Intact => {}
            _ if found.is_listing => gaps.push(format!("any members that the listing of {path} lacks")),
            ArchiveCondition::PossiblyDamaged => gaps.push(format!("any members that {path} has lost")),
            ArchiveCondition::Unchecked => {
                gaps.push(format!("what could not be read of {path}; the error above says why"))
            }
            ArchiveCondition::Damaged if args.objects => gaps.push(format!("the objects in {path}, which is damaged")),
            ArchiveCondition::Damaged if !args.salvage => {
                gaps.push(format!("what is damaged or lost in {path}; after damage, try --salvage"))
            }
            ArchiveCondition::Damaged | ArchiveCondition::Failed => {}
        }
    }
    let unopened: u64 = searched.iter().map(|archive| archive.found.unopened).sum();
    if unopened > 0 {
        gaps.push(format!("the inside of {}; add --nested", counted_as(unopened, "packed member", "packed members")));
    }
    let is_unanswered = searched.iter().all(|archive| archive.found.members.is_empty());
    let clusters = searched.iter().filter(|archive| archive.found.has_objects).count();
    if clusters > 0 && (is_unanswered || args.content.is_some()) {
        let backups = counted_as(clusters, "backup", "backups");
        gaps.push(format!("the objects in {backups} of a cluster, such as those in a Raft log; add --objects"));
    }
    if is_unanswered && args.content.is_some() && searched.iter().any(|archive| archive.found.has_services) {
        gaps.push("the settings of services that `cat` does not show, such as their limits".to_owned());
    }
    let unsearchable: u64 = searched.iter().map(|archive| archive.found.unsearchable).sum();
    if unsearchable > 0 {
        let documents = counted_as(unsearchable, "document", "documents");
        gaps.push(format!("the text of {documents} with a password, or in a format such as PDF, DOC or RTF"));
    }
    let lacks_charset = searched.iter().any(|archive| archive.found.charset.is_none());
    if is_unanswered && lacks_charset && args.content.as_ref().is_some_and(|typed| !typed.is_ascii()) {
        gaps.push("text in old character sets; add an option such as `--charset latin1`".to_owned());
    }
    gaps
}

/// Reports the problems of one archive or listing. Returns its exit code, and the members of each archive in it. There
/// is none if the file could not be read or is forged.
fn report(
    path: &ArchivePath,
    searched: Result<Searched, CliError>,
    severities: &SeverityOverrides,
) -> (Exit, Vec<(ArchivePath, ArchiveMembers)>) {
    let reported = searched.and_then(|searched| match searched {
        Searched::Listing(archives) => {
            for (archive, found) in &archives {
                warn_about_listed_archive(&archive.name(), found.listed);
            }
            Ok((Exit::Pass, archives))
        }
        Searched::Archive(reading, mut found) => {
            let (condition, sink_result) = reading.report(ArchiveCount::Several, severities)?.brief_result();
            found.condition = condition;
            Ok((condition.into(), sink_result.map(|()| (path.clone(), *found)).into_iter().collect()))
        }
    });
    reported.unwrap_or_else(|error| {
        error.print();
        (error.exit(), Vec::new())
    })
}

/// Returns the archives and listings to search. Paths that cannot be searched are reported, and may worsen `exit`.
fn archives(
    args: &FindArgs,
    found: &FoundArchives,
    exit: &mut Exit,
    not_searched: &mut Vec<String>,
) -> Vec<ArchivePath> {
    search::report_excluded(found, &args.reading.effort);
    for (path, error) in &found.errors {
        output::print_error(&format!("failed to read {path}: {error}"));
        *exit = exit.worse(Exit::InputOutput);
    }
    let mut listings = Vec::new();
    for directory in &found.empty_directories {
        let listings_here = if args.objects { Vec::new() } else { listings_in(directory, &found.other_files) };
        if listings_here.is_empty() {
            output::print_error(&format!("no archive in {directory}; check that it is the right directory"));
            *exit = exit.worse(Exit::Inconclusive);
        }
        listings.extend(listings_here);
    }
    if let [first, ..] = found.other_files.as_slice()
        && listings.is_empty()
    {
        let files = counted_as(found.other_files.len(), "file that is no backup", "files that are no backups");
        not_searched.push(format!("{files}, such as {}", escaped_short(first.as_bytes())));
    }
    let (directories, archives): (Vec<ArchivePath>, _) =
        found.paths.iter().cloned().partition(|path| path.file().is_some_and(Path::is_dir));
    for directory in directories {
        output::print_warning(&format!("{directory} is a data directory, not an archive, and was not searched"));
    }
    [archives, listings].concat()
}

/// Returns the saved listings among the `files` that are in `directory` or below it.
fn listings_in(directory: &ArchivePath, files: &[String]) -> Vec<ArchivePath> {
    let directory = directory.name();
    let is_candidate = |file: &&String| {
        let file = Path::new(file.as_str());
        file.starts_with(&directory) && file.extension().is_some_and(|extension| extension == "jsonl")
    };
    // A file that cannot be opened is kept, so that the search reports it.
    let may_be_listing =
        |path: &ArchivePath| MemberSource::open(path).ok().is_none_or(|source| source.kind == SourceKind::Listing);
    files.iter().filter(is_candidate).map(|file| ArchivePath::from_report_source(file)).filter(may_be_listing).collect()
}

/// Returns the command that writes a matching file of the newest intact archive. `searched` must be sorted by age.
fn command_for_newest(args: &FindArgs, searched: &[SearchedArchive]) -> Option<String> {
    let is_usable = |archive: &&SearchedArchive| {
        archive.found.condition <= ArchiveCondition::PossiblyDamaged
            && !archive.found.is_listing
            && archive.path.can_be_read_again()
    };
    searched.iter().rev().filter(is_usable).find_map(|archive| {
        let files = archive
            .found
            .members
            .iter()
            .filter(|(hit, _)| hit.member.kind.is_file())
            .filter(|(hit, _)| !archive.found.replaced.contains(&*hit.member.path))
            .map(|(hit, _)| &hit.member);
        let newest = files.max_by_key(|member| member.mtime.seconds)?;
        let command = args.reading.command("cat", &archive.path);
        let command = if args.objects { command.flag("--objects") } else { command };
        Some(command.operand(escaped(&newest.path).to_string()).to_string())
    })
}

/// Writes the result. `command` is only shown on a terminal.
fn write(
    args: &FindArgs,
    found: &[FoundMember],
    archives: usize,
    unread: usize,
    not_searched: &[String],
    command: Option<&str>,
) -> Result<(), CliError> {
    let written = match args.format {
        FoundFormat::Text if args.reading.effort.quiet && found.is_empty() => Ok(()),
        FoundFormat::Text if found.is_empty() && unread > 0 && unread == archives => {
            let mut out = output::text();
            writeln!(out, "nothing was searched\ncould not be read: {unread}").and_then(|()| out.flush())
        }
        FoundFormat::Text => {
            let mut out = output::text();
            write_found(&mut out, found, archives)
                .and_then(|()| if unread > 0 { writeln!(out, "could not be read: {unread}") } else { Ok(()) })
                .and_then(|()| match command {
                    Some(command) if out.width().is_some() => writeln!(out, "To get the newest match:\n  {command}"),
                    _ => Ok(()),
                })
                .and_then(|()| out.flush())
        }
        FoundFormat::Json => {
            let mut out = output::buffered();
            write_found_document(&mut out, found, archives, unread, not_searched).and_then(|()| out.flush())
        }
        FoundFormat::Jsonl => {
            let mut out = output::buffered();
            write_found_lines(&mut out, found).and_then(|()| out.flush())
        }
    };
    written.map_err(|error| CliError::output(&error))
}
