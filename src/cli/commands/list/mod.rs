//! `veritar list`: writes a line for each member.

mod file_offsets;
mod frames;
mod layers;

use std::collections::VecDeque;
use std::io::{self, IsTerminal as _, Write};
use std::ops::ControlFlow;
use std::path::PathBuf;

use clap::{Args as ClapArgs, ValueEnum, ValueHint};
use veritar_archive::{COMPRESSED_SEGMENT, MemberAction, Segment, Sink, WorkerPool};
use veritar_core::{Charset, CharsetGuesser, Condition, Depth, Entry, Finding, escaped, to_usize};
use veritar_io::{ArchivePath, Chunk, zeros};
use veritar_report::{Columns, DecodedNames, EntryResult, Extras, ListingFormat, ListingLine, ListingWriter};
use veritar_rule::{ExtractionCheck, FindingGroup};
use veritar_verify::{
    ArchiveReader, Assessment, Digests, Error, HashedContent, HashingPanicked, LegacyAlgorithms, LegacyMemberHasher,
    MemberHasher, ReadOptions, assess_members,
};

use crate::cli::args::archive_path::file_parser;
use crate::cli::args::secrets::Secrets;
use crate::cli::args::values::listed_hashes;
use crate::cli::args::{CharsetArgs, ReadArgs, given_records, options};
use crate::cli::read::archive_files::ArchiveFiles;
use crate::cli::read::charset;
use crate::cli::read::inspect::{self, Inspected, inspect};
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;
use file_offsets::FileLocator;

/// Bytes of findings that may wait for the lines of their members.
const MAX_FINDINGS_BYTES: usize = 1 << 20;

#[derive(Debug, ClapArgs)]
#[command(mut_arg("quiet", |quiet| quiet.help("Do not show progress")))]
pub(crate) struct List {
    /// Archive to list; `-` is standard input
    #[arg(value_name = "ARCHIVE", value_hint = ValueHint::AnyPath, value_parser = file_parser())]
    pub(crate) archive: ArchivePath,
    /// Further volumes of the same archive in their order, by `tar --multi-volume` or `split`
    #[arg(value_name = "VOLUME", value_hint = ValueHint::AnyPath, value_parser = file_parser())]
    pub(crate) volumes: Vec<ArchivePath>,
    /// Digests to list for each member: sha256, blake3, md5, sha1, several with commas, or none [default: none]
    #[arg(long, value_name = "NAMES")]
    pub(crate) hash: Option<String>,
    /// Digests of the archive file, or of each volume, to list after the members; the names are those of --hash
    #[arg(long, value_name = "NAMES", conflicts_with_all = ["layers", "frames"])]
    pub(crate) archive_hash: Option<String>,
    /// Also list the offset of each member in the file, and how exact it is; with --format text, jsonl or csv
    #[arg(long, conflicts_with_all = ["layers", "frames", "inside"])]
    pub(crate) file_offsets: bool,
    #[command(flatten)]
    pub(crate) names: CharsetArgs,
    /// Format of the listing
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    pub(crate) format: ListFormat,
    /// List only members with findings, each with its findings; then findings about the whole archive
    #[arg(long)]
    pub(crate) anomalies: bool,
    /// List the layers of compression and encryption instead of the members, outermost first
    #[arg(long, conflicts_with = "anomalies")]
    pub(crate) layers: bool,
    /// List the raw structure of the tar: headers, payloads and padding with their offsets
    #[arg(long, conflicts_with_all = ["anomalies", "layers"])]
    pub(crate) frames: bool,
    /// Read on after damage, and say of each member whether its content is proved
    #[arg(long)]
    pub(crate) salvage: bool,
    /// An earlier listing by `--format jsonl --hash sha256`, or checksums of the members, which prove them (repeatable)
    #[arg(long, value_name = "FILE", requires = "salvage")]
    pub(crate) listing: Vec<PathBuf>,
    #[command(flatten)]
    pub(crate) reading: ReadArgs,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum ListFormat {
    /// Like `tar --list --verbose`, times in UTC
    Text,
    /// Like `tar --list`
    Names,
    /// One JSON object for each member
    Jsonl,
    /// One JSON document, with --layers
    Json,
    /// Comma-separated values with a header row
    Csv,
    /// Specification for mtree(5)
    Mtree,
    /// Body file for mactime of The Sleuth Kit
    Bodyfile,
    /// Lines for `sha256sum --check`
    Sha256sum,
}

pub(crate) fn run(args: &List) -> Result<Exit, CliError> {
    let (hashes, legacy) = listed_hashes(hash(args)?)?;
    let of_files = listed_hashes(args.archive_hash.as_deref().unwrap_or("none"))?;
    let files = ArchiveFiles::new(&args.archive, &args.volumes)?;
    if args.layers {
        return layers::run(args, &files, (hashes, legacy));
    }
    if args.frames {
        return frames::run(args, &files);
    }
    let mut options =
        ReadOptions { hashes, salvage: args.salvage, ..options::read_options(&args.reading, "none", "none")? };
    let style = style(args.format)?;
    let expected = given_records::listings(&args.listing)?;
    let columns = Columns {
        hashes: hashes | of_files.0,
        legacy: LegacyAlgorithms { md5: legacy.md5 || of_files.1.md5, sha1: legacy.sha1 || of_files.1.sha1 },
        has_charset: args.names.is_given(),
        has_file_offsets: args.file_offsets,
        has_condition: args.salvage,
    };
    args.names.check(files.can_be_read_again())?;
    let mut secrets = Secrets::gather(&args.reading.keys, files.has_standard_input())?;
    let charset =
        args.names.resolve(|| files.open(&options), &options::inside(&args.reading), &options, &mut secrets)?;
    let (archive, file_digests) = files.open_hashed(&options, of_files);
    charset::report_guess(charset, archive.name());
    let (volumes, threads) = (archive.volumes().cloned(), options.threads);
    if args.file_offsets {
        options.threads = 1;
    }
    let mut has_begun = false;
    let new_lister = |reader: &ArchiveReader| {
        let hasher = hashes.any().then(|| MemberHasher::new(hashes, WorkerPool::new(threads)));
        // No format has styles that would have to be removed.
        let mut lister = Lister::new(Box::new(output::buffered()), style.writer(columns), hasher, args.anomalies);
        lister.extraction = args.anomalies.then(|| ExtractionCheck::new(&options.limits, options.now));
        lister.depth = reader.depth();
        match reader.salvaged().map(|archive| assess_members(archive, &expected, &options)).transpose() {
            Ok(assessment) => lister.assessment = assessment.filter(|found| found.is_damaged),
            Err(error) => lister.error = Some(io::Error::other(error)),
        }
        lister.legacy = legacy.any().then(|| LegacyMemberHasher::new(legacy));
        // The hint is for people: scripts keep their standard error, and their speed.
        let wants_hint = !args.names.is_given() && !args.reading.effort.quiet && io::stderr().is_terminal();
        lister.guesser = (wants_hint && matches!(style, ListingFormat::Text | ListingFormat::Names)).then(Box::default);
        lister.locator =
            args.file_offsets.then(|| FileLocator::new(files.paths(), volumes, reader.formats(), &options));
        (lister.charset, lister.has_extras) = (charset, columns.has_charset || columns.has_file_offsets);
        has_begun = reader.is_open() && lister.error.is_none();
        if has_begun {
            lister.begin();
        }
        lister
    };
    let inspected = inspect(archive, &args.reading, &options, &mut secrets, new_lister, Lister::finish)?;
    let format = style.writer(columns);
    let exit = if args.anomalies { write_general_findings(inspected, style)? } else { inspected.conclude().0 };
    // The digests of a file count also if no member could be read.
    let mut out = output::buffered();
    file_digests
        .finish()
        .try_for_each(|file| {
            let begun = if std::mem::replace(&mut has_begun, true) { Ok(()) } else { format.begin(&mut out) };
            begun.and_then(|()| format.archive_file(&mut out, &file))
        })
        .and_then(|()| out.flush())
        .map_err(|error| CliError::output(&error))?;
    Ok(exit)
}

/// Ends the output of `--anomalies`.
fn write_general_findings(inspected: Inspected<Vec<Finding>>, style: ListingFormat) -> Result<Exit, CliError> {
    let Some(archive) = inspected.archive else { return Ok(inspected.outer_exit) };
    let (outcome, extraction) = archive.into_parts();
    inspect::warn_if_untrusted(&outcome);
    let mut extraction = extraction.unwrap_or_default();
    if style == ListingFormat::Text {
        extraction.iter_mut().for_each(add_member_name);
    }
    // Findings about single members were written with them; those about the whole archive follow.
    let mut general = outcome.all_findings().filter(|finding| finding.location.entry.is_none()).chain(&extraction);
    let mut out = output::buffered();
    let format = style.writer(Columns::default());
    general
        .try_for_each(|finding| format.finding(&mut out, finding))
        .and_then(|()| out.flush())
        .map_err(|error| CliError::output(&error))?;
    Ok(inspect::worse(inspected.outer_exit, inspect::exit(outcome.all_findings().chain(&extraction))))
}

/// Adds the member's name to the message, because its line was written long before.
fn add_member_name(finding: &mut Finding) {
    if let Some(path) = finding.location.entry.take() {
        finding.message = format!("{} {}", escaped(&path), finding.message);
    }
}

fn style(format: ListFormat) -> Result<ListingFormat, CliError> {
    Ok(match format {
        ListFormat::Text => ListingFormat::Text,
        ListFormat::Names => ListingFormat::Names,
        ListFormat::Jsonl => ListingFormat::Jsonl,
        ListFormat::Json => {
            return Err(CliError::Usage(
                "--format json goes with --layers; the members are listed with --format jsonl".to_owned(),
            ));
        }
        ListFormat::Csv => ListingFormat::Csv,
        ListFormat::Mtree => ListingFormat::Mtree,
        ListFormat::Bodyfile => ListingFormat::Bodyfile,
        ListFormat::Sha256sum if io::stdout().is_terminal() => ListingFormat::Sha256sumEscaped,
        ListFormat::Sha256sum => ListingFormat::Sha256sum,
    })
}

/// The digests to list. Digests and views that the format does not support are usage errors.
fn hash(args: &List) -> Result<&str, CliError> {
    let typed = args.hash.as_deref();
    let names = |name: &str| typed.is_some_and(|typed| typed.split(',').any(|one| one == name));
    let refusal = match args.format {
        format if args.layers && !matches!(format, ListFormat::Text | ListFormat::Json) => {
            "--layers is shown as text or json"
        }
        format if args.frames && !matches!(format, ListFormat::Text | ListFormat::Jsonl) => {
            "--frames is shown as text or jsonl"
        }
        format if args.anomalies && !matches!(format, ListFormat::Text | ListFormat::Jsonl) => {
            "--anomalies is shown as text or jsonl"
        }
        format if args.file_offsets && !matches!(format, ListFormat::Text | ListFormat::Jsonl | ListFormat::Csv) => {
            "--file-offsets is shown as text, jsonl or csv"
        }
        _ if args.names.is_given() && (args.layers || args.frames) => "--layers and --frames do not take --charset",
        ListFormat::Mtree | ListFormat::Sha256sum if args.names.is_given() => {
            "mtree and sha256sum name the extracted files, which have the raw names: leave --charset out"
        }
        ListFormat::Names if args.archive_hash.is_some() => "--format names has only names: leave --archive-hash out",
        ListFormat::Sha256sum if typed.is_some() && !names("sha256") => {
            "--format sha256sum requires SHA-256; omit --hash, or add sha256 to it"
        }
        ListFormat::Mtree if names("blake3") => "mtree(5) does not support blake3; use --hash sha256",
        ListFormat::Bodyfile if names("sha256") || names("blake3") => {
            "a body file has no column for these digests: use --hash md5"
        }
        ListFormat::Sha256sum => return Ok(typed.unwrap_or("sha256")),
        _ => return Ok(typed.unwrap_or("none")),
    };
    Err(CliError::Usage(refusal.to_owned()))
}

/// Writes a line for each member once everything about it and all members before it is known.
struct Lister {
    out: Box<dyn Write>,
    format: Box<dyn ListingWriter>,
    hasher: Option<MemberHasher<ListingLine>>,
    legacy: Option<LegacyMemberHasher>,
    /// Whether lines have [`Extras`], which come from the next two.
    has_extras: bool,
    charset: Option<Charset>,
    locator: Option<FileLocator>,
    /// Collects names for a hint about their character set.
    guesser: Option<Box<CharsetGuesser>>,
    /// Whether to list only members with findings, together with these.
    only_findings: bool,
    /// Checks what extraction would do, if that is asked for.
    extraction: Option<ExtractionCheck>,
    depth: Depth,
    /// The conditions of the members, if a damaged archive is salvaged.
    assessment: Option<Assessment>,
    /// The line of the last member, if nothing is hashed. Findings about it may follow until the next member begins.
    last: Option<ListingLine>,
    /// Findings about members whose lines are not written yet.
    findings: VecDeque<MemberFinding>,
    /// Bytes of their text.
    findings_bytes: usize,
    members: u64,
    written: u64,
    error: Option<io::Error>,
}

struct MemberFinding {
    /// The member's number in the archive.
    member: u64,
    /// A code, or what is known about a part of the content.
    code: Result<&'static str, Condition>,
    /// What is written below its line.
    text: Vec<u8>,
}

impl Lister {
    fn new(
        out: Box<dyn Write>,
        format: Box<dyn ListingWriter>,
        hasher: Option<MemberHasher<ListingLine>>,
        only_findings: bool,
    ) -> Self {
        Self {
            out,
            format,
            hasher,
            legacy: None,
            has_extras: false,
            charset: None,
            locator: None,
            guesser: None,
            only_findings,
            extraction: None,
            depth: Depth::default(),
            assessment: None,
            last: None,
            findings: VecDeque::new(),
            findings_bytes: 0,
            members: 0,
            written: 0,
            error: None,
        }
    }

    /// Writes the header of the format.
    fn begin(&mut self) {
        self.error = self.format.begin(&mut *self.out).err();
    }

    fn write(&mut self, line: ListingLine, digests: Option<Digests>) {
        let mut tail = EntryResult { digests, ..EntryResult::default() };
        if let Some(legacy) = &mut self.legacy {
            tail.legacy = legacy.take(self.written);
        }
        let mut below = Vec::new();
        while let Some(finding) = self.findings.pop_front_if(|finding| finding.member == self.written) {
            match finding.code {
                Ok(code) => tail.anomalies.push(code),
                Err(condition) => tail.condition = tail.condition.max(Some(condition)),
            }
            self.findings_bytes = self.findings_bytes.saturating_sub(finding.text.len());
            below.extend(finding.text);
        }
        self.written += 1;
        if self.only_findings && tail.anomalies.is_empty() {
            return;
        }
        let written = self.format.write(&mut *self.out, &line, &tail).and_then(|()| self.out.write_all(&below));
        if let Err(error) = written {
            self.error.get_or_insert(error);
        }
        self.format.reuse(line);
    }

    /// Writes the remaining lines, and returns the findings about extraction.
    fn finish(mut self) -> Result<Vec<Finding>, CliError> {
        if let Some(line) = self.last.take() {
            self.write(line, None);
        }
        self.write_hashed().map_err(Error::from)?;
        let written = self.error.take().map_or_else(|| self.out.flush(), Err);
        written.map_err(|error| CliError::output(&error))?;
        if let Some(charset) = self.guesser.and_then(|guesser| guesser.guess()) {
            let name = charset.name();
            output::print_note(&format!("some names are not UTF-8; as a guess, `--charset {name}` decodes them"));
        }
        let groups = self.extraction.map(|check| check.finish(self.depth)).unwrap_or_default();
        Ok(groups.into_iter().flat_map(FindingGroup::into_findings).collect())
    }

    fn line(&mut self, entry: &Entry<'_>) -> ListingLine {
        if let Some(guesser) = &mut self.guesser {
            charset::add_names(guesser, entry);
        }
        if !self.has_extras {
            return self.format.line(entry);
        }
        let decoded = self.charset.and_then(|charset| DecodedNames::of(entry, charset));
        let file = self.locator.as_mut().map(|locator| locator.locate(entry.offset));
        self.format.line_with(entry, &Extras { decoded, file })
    }

    /// Waits for all members that are being hashed, and writes their lines.
    fn write_hashed(&mut self) -> Result<(), HashingPanicked> {
        if let Some(mut hasher) = self.hasher.take() {
            while let Some((line, digests)) = hasher.wait()? {
                self.write(line, digests);
            }
            self.hasher = Some(hasher);
        }
        Ok(())
    }
}

impl Sink for Lister {
    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        if self.error.is_some() {
            return MemberAction::Stop;
        }
        // Everything about the previous member is known now.
        if let Some(line) = self.last.take() {
            self.write(line, None);
        }
        if self.findings_bytes > MAX_FINDINGS_BYTES
            && let Err(error) = self.write_hashed()
        {
            self.error = Some(io::Error::other(error));
            return MemberAction::Stop;
        }
        self.members += 1;
        if let Some(check) = &mut self.extraction {
            check.entry(entry);
        }
        let line = self.line(entry);
        let mut action = MemberAction::Skip;
        if let Some(legacy) = self.legacy.as_mut().filter(|_| entry.content_bytes().is_some()) {
            legacy.begin(self.members - 1);
            action = MemberAction::Read;
        }
        let Some(mut hasher) = self.hasher.take() else {
            self.last = Some(line);
            return action;
        };
        while let Some((line, digests)) = hasher.ready() {
            self.write(line, digests);
        }
        let content = entry.content_bytes();
        let weight = line.weight();
        hasher.begin(line, weight, content.map(HashedContent::new));
        self.hasher = Some(hasher);
        if content.is_some() { MemberAction::Read } else { MemberAction::Skip }
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        if let Some(hasher) = &mut self.hasher {
            hasher.data(&chunk.bytes);
        }
        if let Some(legacy) = &mut self.legacy {
            legacy.data(&chunk.bytes);
        }
        ControlFlow::Continue(())
    }

    fn hole(&mut self, bytes: u64) -> ControlFlow<()> {
        if let Some(hasher) = &mut self.hasher {
            hasher.hole(bytes);
        }
        if let Some(legacy) = &mut self.legacy {
            zeros(bytes).for_each(|piece| legacy.data(&piece));
        }
        ControlFlow::Continue(())
    }

    fn end(&mut self, is_complete: bool) -> ControlFlow<()> {
        if let Some(hasher) = &mut self.hasher {
            hasher.end(is_complete);
        }
        if let Some(legacy) = &mut self.legacy {
            legacy.end(is_complete);
        }
        ControlFlow::Continue(())
    }

    fn finding(&mut self, finding: &Finding) {
        if finding.location.entry.is_none() {
            return;
        }
        let mut text = Vec::new();
        // The findings of one member are bounded, too: past the limit only their codes are shown.
        if self.only_findings && self.findings_bytes <= 2 * MAX_FINDINGS_BYTES {
            // Writing to memory cannot fail.
            let _ = self.format.finding(&mut text, finding);
        }
        self.findings_bytes = self.findings_bytes.saturating_add(text.len());
        let member = self.members.saturating_sub(1);
        self.findings.push_back(MemberFinding { member, code: Ok(finding.code.id), text });
    }

    fn segment(&mut self, segment: &Segment) {
        if let Some(locator) = self.locator.as_mut().filter(|_| segment.kind == COMPRESSED_SEGMENT) {
            locator.begin_layer();
        }
        if let Some(assessment) = self.assessment.as_ref().filter(|_| segment.kind == "payload") {
            let member = self.members.saturating_sub(1);
            let assessed = assessment.members.get(to_usize(member));
            let condition = assessed.map_or(Condition::Unproved, |assessed| assessed.condition);
            self.findings.push_back(MemberFinding { member, code: Err(condition), text: Vec::new() });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use veritar_core::EntryKind;
    use veritar_core::Location;
    use veritar_core::code;
    use veritar_verify::HashAlgorithms;

    fn entry(kind: EntryKind, stored_size: u64) -> Entry<'static> {
        Entry { size: stored_size, stored_size, mode: 0o600, ..Entry::new(b"path", kind) }
    }

    #[test]
    fn findings_that_wait_for_a_digest_are_bounded() {
        const MESSAGE_BYTES: usize = 4 << 10;
        let members = MemberHasher::new(HashAlgorithms::SHA256, WorkerPool::new(2));
        let format = ListingFormat::Text.writer(HashAlgorithms::SHA256);
        let mut lister = Lister::new(Box::new(io::sink()), format, Some(members), true);
        // One small file does not fill a batch: everything after it waits for its digest.
        lister.entry(&entry(EntryKind::File, 1));
        let _ = lister.data(&Chunk { offset: 0, bytes: bytes::Bytes::from_static(b"x") });
        let _ = lister.end(true);
        let finding = |number| {
            let place = Location::at(Depth::default(), number).of_entry(b"path");
            Finding::new(&code::TAR_PADDING, place, "m".repeat(MESSAGE_BYTES))
        };
        // Many members with one finding each, then one member with many.
        let max = 2 * MAX_FINDINGS_BYTES + 2 * MESSAGE_BYTES;
        for number in 0..1000 {
            lister.entry(&entry(EntryKind::Directory, 0));
            lister.finding(&finding(number));
            let _ = lister.end(true);
            assert!(
                lister.findings_bytes <= MAX_FINDINGS_BYTES + 2 * MESSAGE_BYTES,
                "{} bytes are pending",
                lister.findings_bytes
            );
        }
        for number in 0..1000 {
            lister.finding(&finding(number));
            assert!(lister.findings_bytes <= max, "{} bytes are pending", lister.findings_bytes);
        }
        assert!(lister.findings_bytes > MAX_FINDINGS_BYTES, "the test does not reach the limit");
        assert!(lister.finish().is_ok());
    }
}
