//! `veritar rules init`: drafts a rule file from archives that are known to be good. An archive that is damaged,
//! incomplete or forged is refused.

use std::ffi::OsStr;
use std::io::Write as _;
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use clap::{Args as ClapArgs, ValueHint};
use veritar_archive::{MemberAction, Sink};
use veritar_audit::BatchProgress;
use veritar_core::{
    Depth, Entry, Finding, KnownSecrets, SuffixRole, escaped, normalized, without_suffixes, year_start,
};
use veritar_io::{ArchivePath, Chunk, touch_pages, zeros};
use veritar_probe::{DigestScope, ProbeSpec};
use veritar_rule::{
    Draft, DraftError, DraftInfo, DraftMode, EndMarker, ExtractionCheck, FindingGroup, FindingTopic, Proposal,
    RuleEvaluator, RuleSelection, built_in_rules, expected_minimum, find_built_in, own_rule_set_id,
};
use veritar_verify::{
    Archive, ArchiveReader, DigestHasher, HashAlgorithms, MemberProbes, Progress, ReadOptions, Reliance,
};

use super::sources;
use crate::cli::args::archive_path::path_parser;
use crate::cli::args::secrets::Secrets;
use crate::cli::args::{ReadArgs, options};
use crate::cli::read::inspect::{self, ArchiveCount};
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;
use crate::cli::terminal::progress::Bar;

const EXAMPLES: &str = "\
Examples:
  # Draft rules from one backup, and check the next backup with them
  veritar rules init --from shop-2026-03-01.tar.gz > shop.toml
  veritar verify --rules shop.toml shop-2026-03-02.tar.gz

  # Draft rules from all backups in a directory
  veritar rules init --from /backups/shop > shop.toml";

#[derive(Debug, ClapArgs)]
#[command(mut_arg("quiet", |quiet| quiet.help("Do not show progress")), after_help = EXAMPLES)]
pub(crate) struct RulesInit {
    /// Good backups, or directories that contain them
    ///
    /// `-` reads standard input. If you give several backups, the draft requires only the members that all of them
    /// contain. veritar reads at most 64 archives. If a directory has more, veritar uses the newest 64.
    #[arg(long, value_name = "PATH", required = true, num_args = 1..)]
    #[arg(value_hint = ValueHint::AnyPath, value_parser = path_parser())]
    pub(crate) from: Vec<ArchivePath>,
    /// Require every member of the backups
    ///
    /// By default, the draft requires databases, configuration files and top-level directories. Other files may be
    /// missing from later backups. Use this option for backups whose list of members never changes.
    #[arg(long)]
    pub(crate) strict: bool,
    /// ID of the rule set [default: from the file name]
    #[arg(long, value_name = "ID")]
    pub(crate) id: Option<String>,
    /// Title of the rule set [default: from the file name]
    #[arg(long, value_name = "TEXT", hide_short_help = true)]
    pub(crate) title: Option<String>,
    /// One-word product name [default: from the file name]
    #[arg(long, value_name = "WORD", hide_short_help = true)]
    pub(crate) product: Option<String>,
    #[command(flatten)]
    pub(crate) reading: ReadArgs,
}

pub(crate) fn run(args: &RulesInit) -> Result<Exit, CliError> {
    options::check_archives(&args.from)?;
    let paths = match sources::archives(&args.from)? {
        ControlFlow::Continue(paths) => paths,
        ControlFlow::Break(exit) => return Ok(exit),
    };
    let count = if paths.len() > 1 { ArchiveCount::Several } else { ArchiveCount::One };
    let naming = draft_info(args, &paths)?;
    let options = options::read_options(&args.reading, "none", "none")?;
    let mut secrets = Secrets::gather(&args.reading.keys, args.from.iter().any(ArchivePath::is_standard_input))?;

    let mut draft = Draft::new(&options.limits);
    let mut archives = Vec::new();
    for path in &paths {
        if !archives.is_empty() {
            draft.begin_next_archive();
        }
        match read(path, count, args, &options, &mut secrets, draft)? {
            ControlFlow::Continue((extended, archive)) => {
                draft = extended;
                archives.push(archive);
            }
            ControlFlow::Break(exit) => return Ok(exit),
        }
    }

    let text = match draft.finish(&combined_info(&archives, naming)) {
        Ok(text) => text,
        Err(error) => return Ok(report_draft_error(&error)),
    };
    let mut out = output::buffered();
    out.write_all(text.as_bytes()).and_then(|()| out.flush()).map_err(|error| CliError::output(&error))?;
    Ok(Exit::Pass)
}

/// Adds the members of the archive at `path` to `draft`, and returns the draft with the facts about the whole archive.
/// Breaks with an exit code if the archive is not known to be good.
fn read(
    path: &ArchivePath,
    count: ArchiveCount,
    args: &RulesInit,
    options: &ReadOptions,
    secrets: &mut Secrets,
    draft: Draft,
) -> Result<ControlFlow<Exit, (Draft, DraftInfo)>, CliError> {
    let options = ReadOptions { progress: Arc::<Progress>::default(), ..options.clone() };
    let archive = Archive::of(path);
    let _bar = Bar::start(args.reading.effort.shows_progress(), archive.name(), &BatchProgress::of(&options.progress));
    let mut no_secrets = KnownSecrets::default();
    let probes = MemberProbes::new(&options, &mut no_secrets);
    let new_drafter = |reader: &ArchiveReader| Drafter::new(&options, reader.depth(), draft, probes);
    let inside = options::inside(&args.reading);
    let inspected = inspect::read(archive, Reliance::Content, &inside, &options, secrets, new_drafter, Ok)?
        .report(count, &Default::default())?;

    let Some(archive) = inspected.archive else {
        return Ok(ControlFlow::Break(report_refusal(Exit::from(inspected.outer))));
    };
    let (outcome, drafter) = archive.into_parts();
    if outcome.is_stopped() {
        return Ok(ControlFlow::Break(report_draft_error(&DraftError::TooLarge(options.limits.draft_bytes))));
    }
    let Some(Drafter { draft, extraction, evaluator, members, depth, .. }) = drafter else {
        inspect::report(&outcome, count);
        let exit = Exit::from(inspected.outer).worse(Exit::of(outcome.all_findings()));
        return Ok(ControlFlow::Break(report_refusal(exit)));
    };

    let extraction = ExtractionFindings::new(extraction.finish(depth));
    let findings = || outcome.all_findings().chain(&extraction.others);
    inspect::report_findings(findings(), &inspect::message_prefix(&outcome, count));
    let exit = Exit::from(inspected.outer).worse(Exit::of(findings()));
    if exit != Exit::Pass {
        return Ok(ControlFlow::Break(report_refusal(exit)));
    }
    if !outcome.is_complete() {
        return Ok(ControlFlow::Break(report_refusal(Exit::Inconclusive)));
    }

    let facts = outcome.facts(members, file_name(args, path), None);
    let recognised = evaluator.finish(&facts).rule_sets;
    let info = DraftInfo {
        recognised: recognised.into_iter().map(|set| set.id).filter(|id| has_checks(id)).collect(),
        entries: facts.entries,
        encrypted: facts.encrypted,
        has_end_marker: facts.end_marker == EndMarker::Complete,
        no_trailing_data: facts.trailing_bytes == 0,
        unique_paths: !extraction.has_duplicate_paths,
        safe_paths: !extraction.has_unsafe_paths,
        ..DraftInfo::default()
    };
    Ok(ControlFlow::Continue((draft, info)))
}

/// The problems that extracting an archive would cause.
///
/// Unsafe and duplicate paths do not prevent a draft. They only decide whether the draft forbids such paths.
#[derive(Default)]
struct ExtractionFindings {
    has_unsafe_paths: bool,
    has_duplicate_paths: bool,
    /// The findings about all other topics, which are reported to the user.
    others: Vec<Finding>,
}

impl ExtractionFindings {
    fn new(groups: Vec<FindingGroup>) -> Self {
        let mut findings = Self::default();
        for group in groups {
            match group.topic {
                FindingTopic::UnsafePath | FindingTopic::AbsolutePath => findings.has_unsafe_paths = true,
                FindingTopic::Duplicate => findings.has_duplicate_paths = true,
                _ => findings.others.extend(group.into_findings()),
            }
        }
        findings
    }
}

/// Combines the facts that hold for all archives with the ID, title and product in `naming`.
fn combined_info(archives: &[DraftInfo], naming: DraftInfo) -> DraftInfo {
    let entries: Vec<u64> = archives.iter().map(|archive| archive.entries).collect();
    let all = |holds: fn(&DraftInfo) -> bool| archives.iter().all(holds);
    let recognised = archives.first().map(|first| first.recognised.clone()).unwrap_or_default();
    let is_common = |id: &String| archives.iter().all(|archive| archive.recognised.contains(id));
    DraftInfo {
        recognised: recognised.into_iter().filter(is_common).collect(),
        entries: expected_minimum(&entries),
        encrypted: all(|archive| archive.encrypted),
        has_end_marker: all(|archive| archive.has_end_marker),
        no_trailing_data: all(|archive| archive.no_trailing_data),
        unique_paths: all(|archive| archive.unique_paths),
        safe_paths: all(|archive| archive.safe_paths),
        ..naming
    }
}

/// Whether a built-in rule set checks the archives that it recognises.
fn has_checks(id: &str) -> bool {
    find_built_in(id).is_some_and(|set| set.declines().is_none())
}

/// Reports that no rules were drafted, and returns the exit code for that.
fn report_refusal(exit: Exit) -> Exit {
    // The command has not done its job, so it must not pass even if no error was found.
    let exit = if exit == Exit::Pass { Exit::Inconclusive } else { exit };
    output::print_error("no rules were drafted, because an archive failed its checks or could not be fully checked");
    exit
}

/// Reports why no rules could be drafted from a good archive.
fn report_draft_error(error: &DraftError) -> Exit {
    let error = match error {
        DraftError::Empty => "the archive has no members".to_owned(),
        DraftError::TooLarge(limit) => {
            format!("the list of members needs more than {limit} bytes of memory; raise `--limit draft-bytes`")
        }
        DraftError::Invalid(errors) => {
            format!("the draft is invalid, which is a bug in veritar; please report it\n{errors}")
        }
    };
    output::print_error(&format!("no rules were drafted, because {error}"));
    Exit::Inconclusive
}

/// Returns the file name of the archive at `from` or, with `--inside`, of the innermost archive.
fn file_name(args: &RulesInit, from: &ArchivePath) -> Option<String> {
    let name = match args.reading.inside.last() {
        Some(member) => Path::new(member).file_name().and_then(OsStr::to_str),
        None => from.file_name(),
    };
    name.map(str::to_owned)
}

/// Chooses the ID, title and product of the draft, from the options or else from the file name.
fn draft_info(args: &RulesInit, paths: &[ArchivePath]) -> Result<DraftInfo, CliError> {
    let names: Vec<String> = paths.iter().filter_map(|from| file_name(args, from)).collect();
    let first_name = names.first().cloned().unwrap_or_default();
    let id = match &args.id {
        Some(id) => {
            check_id(id)?;
            id.clone()
        }
        None => own_rule_set_id(&without_date(common_stem(&names))),
    };
    for (option, given) in [("--title", &args.title), ("--product", &args.product)] {
        if given.as_ref().is_some_and(|text| text.trim().is_empty()) {
            return Err(CliError::Usage(format!("{option} must not be empty")));
        }
    }
    let first_word: String = id.chars().take_while(char::is_ascii_alphabetic).collect();
    let default_product = if first_word.is_empty() { "backup".to_owned() } else { first_word };
    let product = args.product.clone().unwrap_or(default_product);

    let shown =
        if first_name.is_empty() { "standard input".to_owned() } else { escaped(first_name.as_bytes()).to_string() };
    let title = args.title.clone().unwrap_or_else(|| format!("backups like {shown}"));
    let source = match paths.len() {
        1 => shown,
        count => format!("{count} archives, starting with {shown}"),
    };
    let mode = if args.strict { DraftMode::Strict } else { DraftMode::Tolerant };
    Ok(DraftInfo { mode, id, title, product, source, ..DraftInfo::default() })
}

/// Validates the value of `--id`.
fn check_id(id: &str) -> Result<(), CliError> {
    let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"-.".contains(&byte);
    let has_valid_start = id.bytes().next().is_some_and(|byte| byte.is_ascii_alphanumeric());
    if !has_valid_start || id.len() > ID_BYTES || !id.bytes().all(is_allowed) {
        return Err(CliError::Usage(format!(
            "invalid --id {id:?}; use up to {ID_BYTES} lower-case letters, digits, `-` and `.`"
        )));
    }
    Ok(())
}

/// The maximum length of the ID of a rule set.
const ID_BYTES: usize = 64;

/// Returns the common prefix of the names, without their extensions. If the names differ, the partial date or number at
/// the end of the prefix is removed.
fn common_stem(names: &[String]) -> &str {
    let mut stems = names.iter().map(|name| stem(name));
    let first = stems.next().unwrap_or_default();
    let common = stems.fold(first, common_prefix);
    if common == first {
        return first;
    }
    // For example, `shop-2026-03-01` and `shop-2026-03-02` share `shop-2026-03-0`, which becomes `shop`.
    let without_date = common.trim_end_matches(|letter: char| !letter.is_alphabetic());
    if without_date.is_empty() { first } else { without_date }
}

fn common_prefix<'a>(first: &'a str, second: &str) -> &'a str {
    for ((index, first_char), second_char) in first.char_indices().zip(second.chars()) {
        if first_char != second_char {
            return first.get(..index).unwrap_or_default();
        }
    }
    first.get(..first.len().min(second.len())).unwrap_or_default()
}

/// Removes the date from a name such as `shop-2026-03-01`, `shop20260301` or `2026-03-01-shop`.
fn without_date(stem: &str) -> String {
    let has_year = |text: &str| year_start(text.as_bytes()).is_some();
    if !has_year(stem) {
        return stem.to_owned();
    }

    let is_number = |word: &&str| word.starts_with(|first: char| first.is_ascii_digit());
    let words = stem.split(|letter: char| !letter.is_alphanumeric()).filter(|word| !word.is_empty());
    let mut name = Vec::new();
    for word in words.skip_while(is_number).take_while(|word| !is_number(word)) {
        if has_year(word) {
            name.extend(word.split(|letter: char| letter.is_ascii_digit()).next());
            break;
        }
        name.push(word);
    }
    name.join("-")
}

/// Removes the extensions of archives, compression and encryption from a file name.
fn stem(name: &str) -> &str {
    without_suffixes(name, |role| role.is_archive() || role.is_layer() || role == SuffixRole::BackupOrSpareCopy)
}

/// Passes members and the results of their probes to the draft. A probe checks the content of a member in one format,
/// such as SQLite.
struct Drafter<'s> {
    draft: Draft,
    extraction: ExtractionCheck,
    evaluator: RuleEvaluator,
    depth: Depth,
    members: u64,
    probes: MemberProbes<'s>,
    /// The probes that run on the current member, each with the hasher that it needs.
    current: Vec<(Proposal, Option<DigestHasher>)>,
    /// Whether the member belongs to a further archive after the end-of-archive marker.
    is_after_end: bool,
}

impl<'s> Drafter<'s> {
    fn new(options: &ReadOptions, depth: Depth, draft: Draft, probes: MemberProbes<'s>) -> Self {
        let limits = &options.limits;
        Self {
            draft,
            extraction: ExtractionCheck::new(limits, options.now),
            evaluator: RuleEvaluator::new(built_in_rules().to_vec(), RuleSelection::Auto, depth, limits),
            depth,
            members: 0,
            probes,
            current: Vec::new(),
            is_after_end: false,
        }
    }

    /// Starts the probes that the draft proposes for a member with `size` bytes of content.
    fn begin_probes(&mut self, path: &[u8], size: u64, proposals: &[Proposal]) {
        let mut probes = Vec::new();
        for proposal in proposals {
            let Some((kind, settings)) = proposal.probe() else { continue };
            // Some formats end with a digest of the bytes before it, so those bytes must be hashed.
            let hasher = kind.digest.map(|scope: DigestScope| {
                let hashed_bytes = size.saturating_sub(scope.trailer_bytes());
                DigestHasher::with_prefix(HashAlgorithms::NONE, hashed_bytes)
            });
            self.current.push((*proposal, hasher));
            probes.push(Arc::new(ProbeSpec { kind, settings, max_severity: None }));
        }
        self.probes.begin(path, size, &probes);
    }

    fn feed(&mut self, bytes: &[u8]) {
        self.probes.data(bytes);
        for (_, hasher) in &mut self.current {
            if let Some(hasher) = hasher {
                hasher.update(bytes);
            }
        }
    }
}

impl Sink for Drafter<'_> {
    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        self.is_after_end = entry.archive > 0;
        self.current.clear();
        if self.is_after_end {
            return MemberAction::Read;
        }
        self.members = self.members.saturating_add(1);
        self.extraction.entry(entry);
        self.evaluator.entry(entry);
        let proposals = self.draft.entry(entry);
        if self.draft.is_too_large() {
            return MemberAction::Stop;
        }

        let Some(size) = entry.content_bytes() else { return MemberAction::Skip };
        self.begin_probes(&normalized(entry.path), size, proposals);
        MemberAction::Read
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        touch_pages(&chunk.bytes);
        if !self.is_after_end && !self.current.is_empty() {
            self.feed(&chunk.bytes);
        }
        ControlFlow::Continue(())
    }

    fn hole(&mut self, bytes: u64) -> ControlFlow<()> {
        if !self.is_after_end && !self.current.is_empty() {
            for piece in zeros(bytes) {
                self.feed(&piece);
            }
        }
        ControlFlow::Continue(())
    }

    fn end(&mut self, is_complete: bool) -> ControlFlow<()> {
        if self.is_after_end {
            return ControlFlow::Continue(());
        }
        let results = self.probes.end(is_complete);
        for (mut result, (proposal, hasher)) in results.into_iter().zip(self.current.drain(..)) {
            // A probe only extracts the digest that a member stores. The comparison is left to its caller.
            if let Some(expected) = result.expected_digest.take() {
                let actual = hasher.and_then(|hasher| hasher.finish().sha256_before_trailer);
                if actual != Some(expected.sha256) {
                    result.push_fault(expected.on_mismatch);
                }
            }
            self.draft.add_probe_result(proposal, &result);
        }
        ControlFlow::Continue(())
    }
}
