//! The probe `archive` checks a member that is itself an archive (an inner archive). It gets the content without its
//! layers, and their reports at the end. A small tar is read then, and a large one on a separate thread.
//!
//! A *layer* is a compression or encryption format around the content, such as gzip. The content is normally a tar, but
//! a rule can also expect a single file, such as a database dump.
//!
//! This probe checks that the inner archive is intact and meets the rule's requirements, such as containing certain
//! members. It examines the files inside only if a setting asks for that. Independently of this probe, the `verify`
//! crate checks each of those files by its own format.

mod members;

use std::io;
use std::sync::{Arc, OnceLock};

use veritar_archive::{WalkOptions, WalkSummary, detect_non_tar, no_members_finding, walk_tar};
use veritar_core::code::{self, Severity};
use veritar_core::{CappedFindings, Depth, Finding, Limits, Location, base_name, escaped_short, normalized};
use veritar_envelope::{Format, LayerReport, discard_untrusted};
use veritar_io::{
    BufferedSource, CHUNK_BYTES, ChecksumAlgorithms, ChunkSender, JoinedThread, MemorySource, Source, chunk_channel,
};

use crate::checksums::PackedFiles;
use crate::digest::ContentDigest;
use crate::etcd_snapshot::TrailerProbe;
use crate::evidence::{Definition, Evidence};
use crate::kind::{ClosedLayers, Probe, ProbeInput, ProbeKind, ProbeSettings};
use crate::postgres::RowsProbe;
use crate::result::{ContentFault, ProbeResult};
use crate::settings::{has_word, parse_setting};
use crate::sql_dump::SqlDumpProbe;
use members::InnerMembers;

pub(crate) static KIND: ProbeKind = ProbeKind {
    name: "archive",
    about: "checks an inner archive, which is a member that is itself an archive. The inner archive may be \
            compressed. The probe checks that the inner archive is intact. With the settings, you can also require \
            that it contains certain members",
    settings: &[
        (
            "content",
            "use this setting if the member is a single compressed file instead of a tar archive. The value says what \
             the decompressed data is:\n\
             - `any`: a file of any format. veritar verifies only the checksums of the compression format\n\
             - `sql-dump`: a database dump. veritar checks it as the probe `sql-dump` does\n\
             - `sql-part`: a database dump that lacks the usual closing line (the end marker), such as one file of a \
             larger dump\n\
             - `postgres-rows`: the rows of a table. veritar checks them as the probe `postgres-rows` does\n\
             - `sha256-trailer`: data that is followed by its SHA-256\n\
             - `digest`: any data. veritar only computes the SHA-256 of the decompressed data. Other members can then \
             refer to the data by this digest, in the form `sha256:…`",
        ),
        ("entries", "minimum number of members in the inner archive, including directories"),
        ("required", "files or directories that must be in the inner archive; a leading `./` or `/` is ignored"),
        (
            "rows",
            "set this to `required` if the inner archive contains database tables as JSON files. At least one table \
             must then have rows, and no table may be truncated",
        ),
        (
            "into",
            "directory into which a restore would extract the inner archive. Set it if a `[[checksums]]` rule should \
             also check the files in the inner archive. For example, suppose that the inner archive \
             `backup/base.tar.gz` contains `a.txt`:\n\
             - If `into` is `.`, the rule checks that file as `backup/a.txt`\n\
             - If `into` is `data`, the rule checks it as `backup/data/a.txt`\n\
             - If `into` is `data/{name}`, the rule checks it as `backup/data/base/a.txt`. `{name}` stands for the \
             file name of the inner archive up to the first dot",
        ),
        (
            "defines",
            "names by which other members can refer to the inner archive. In these names, `{name}` stands for the \
             part of the file name before `.tar`. For example, if the inner archive is `ssl.tar.gz`, then `{name}` \
             means `ssl`",
        ),
    ],
    facts: &[
        ("entries", "number of members, including directories"),
        ("layers", "formats of the inner archive, from the outside in, such as `gzip, tar`"),
        ("bytes", "total size of the content of all members, in bytes"),
    ],
    reports_layers: true,
    check_settings: |settings| Requirements::parse(settings).map(drop),
    ..ProbeKind::new(|input| Box::new(ArchiveProbe::start(input)))
};

/// The number of chunks that can wait for the thread that reads the inner archive.
const QUEUE_CHUNKS: usize = 8;

/// The format that the setting `content` expects inside the compression.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
enum ExpectedContent {
    #[default]
    Tar,
    Any,
    SqlDump,
    SqlPart,
    PostgresRows,
    Sha256Trailer,
    Digest,
}

impl ExpectedContent {
    /// Returns the probe for the decompressed content, or `None` if the content should be read as an archive.
    fn probe(self) -> Option<Box<dyn Probe>> {
        match self {
            Self::SqlDump => Some(Box::<SqlDumpProbe>::default()),
            Self::SqlPart => Some(Box::new(SqlDumpProbe::for_part())),
            Self::PostgresRows => Some(Box::<RowsProbe>::default()),
            Self::Sha256Trailer => Some(Box::<TrailerProbe>::default()),
            Self::Digest => Some(Box::<ContentDigest>::default()),
            Self::Tar | Self::Any => None,
        }
    }
}

/// The parsed settings of the rule.
#[derive(Default)]
struct Requirements {
    /// Whether the member is named like a zstd or lz4 data file of `pg_dump --format directory`.
    is_by_pg_dump: bool,
    min_entries: u64,
    /// The paths that the inner archive must contain.
    paths: Vec<Vec<u8>>,
    /// Whether the archive is the export of a database, in which at least one table must have rows.
    needs_rows: bool,
    content: ExpectedContent,
    /// The directory that the archive is extracted to.
    into: Option<String>,
    /// The names by which other members can refer to the archive.
    defines: Vec<String>,
}

impl Requirements {
    fn parse(settings: &ProbeSettings) -> Result<Self, String> {
        let min_entries = parse_setting(settings, "entries", "a number")?.unwrap_or_default();
        let paths = settings.get("required").into_iter().flatten();
        let paths: Vec<Vec<u8>> = paths.map(|path| normalized(path.as_bytes()).into_owned()).collect();
        if paths.iter().any(Vec::is_empty) {
            return Err("`required` contains an empty path".to_owned());
        }
        let needs_rows = has_word(settings, "rows", "required")?;

        let content = match settings.get("content").map(Vec::as_slice) {
            None => ExpectedContent::Tar,
            Some([word]) if word == "any" => ExpectedContent::Any,
            Some([word]) if word == "sql-dump" => ExpectedContent::SqlDump,
            Some([word]) if word == "sql-part" => ExpectedContent::SqlPart,
            Some([word]) if word == "postgres-rows" => ExpectedContent::PostgresRows,
            Some([word]) if word == "sha256-trailer" => ExpectedContent::Sha256Trailer,
            Some([word]) if word == "digest" => ExpectedContent::Digest,
            Some(_) => {
                let words = "\"any\", \"sql-dump\", \"sql-part\", \"postgres-rows\", \"sha256-trailer\" or \"digest\"";
                return Err(format!("`content` can only be {words}"));
            }
        };
        let into = parse_setting(settings, "into", "one directory")?;
        let defines = settings.get("defines").cloned().unwrap_or_default();
        Ok(Self { min_entries, paths, needs_rows, content, into, defines, is_by_pg_dump: false })
    }
}

struct ArchiveProbe {
    requirements: Requirements,
    /// The checksum algorithms for the files inside. They are set before any content arrives.
    checksums: Arc<OnceLock<ChecksumAlgorithms>>,
    is_empty: bool,
    reader: Reader,
    layers: Vec<LayerReport>,
}

/// Receives the content.
enum Reader {
    /// The rule expects a dump or another single file, which this probe checks.
    File(Box<dyn Probe>),
    /// The caller has checked the file, and found these faults.
    CheckedFile(Vec<ContentFault>),
    Collecting(Vec<u8>, Box<TarReader>),
    /// The thread is dropped last, because it waits for the end of the queue.
    Streaming(ChunkSender, JoinedThread<io::Result<InnerTar>>),
    /// A layer could not be opened.
    NoContent,
    /// A limit prevents the check, for this reason.
    Refused(String),
}

impl ArchiveProbe {
    fn start(input: &ProbeInput<'_>) -> Self {
        // The settings were checked with the rule.
        let mut requirements = Requirements::parse(input.settings).unwrap_or_default();
        requirements.is_by_pg_dump = [&b".dat.zst"[..], b".dat.lz4"].iter().any(|end| input.path.ends_with(end));
        let file_name = String::from_utf8_lossy(base_name(input.path));
        let stem = file_name.split(".tar").next().unwrap_or_default();
        for name in &mut requirements.defines {
            *name = name.replace("{name}", stem);
        }

        let required = requirements.paths.iter().map(|path| (path.clone(), false)).collect();
        let checksums = Arc::default();
        let files = requirements.into.as_ref().map(|into| PackedFiles::new(input, into, Arc::clone(&checksums)));
        let members = InnerMembers::new(required, requirements.needs_rows, files);
        let reader = match requirements.content.probe() {
            _ if input.limits.nested_archives == 0 => Reader::Refused("raise --limit nested-archives=1".to_owned()),
            Some(probe) => Reader::File(probe),
            None => Reader::Collecting(Vec::new(), Box::new(TarReader { limits: input.limits.clone(), members })),
        };
        Self { requirements, checksums, is_empty: true, reader, layers: Vec::new() }
    }
}

impl Probe for ArchiveProbe {
    fn expect_checksums(&mut self, algorithms: ChecksumAlgorithms) {
        let _ = self.checksums.set(algorithms);
    }

    fn update(&mut self, bytes: &[u8]) {
        self.is_empty &= bytes.is_empty();
        match &mut self.reader {
            Reader::File(probe) => probe.update(bytes),
            Reader::Collecting(content, _) if content.len().saturating_add(bytes.len()) <= CHUNK_BYTES => {
                content.extend_from_slice(bytes)
            }
            Reader::Collecting(..) => {
                self.reader = std::mem::replace(&mut self.reader, Reader::NoContent).on_thread();
                self.update(bytes);
            }
            Reader::Streaming(sender, _) => sender.push(bytes),
            Reader::CheckedFile(_) | Reader::NoContent | Reader::Refused(_) => {}
        }
    }

    fn can_share_dump_check(&self) -> bool {
        self.requirements.content == ExpectedContent::SqlDump && matches!(self.reader, Reader::File(_))
    }

    fn add_layers(&mut self, layers: ClosedLayers<'_>) {
        self.layers = layers.reports.to_vec();
        if !layers.has_content {
            self.reader = Reader::NoContent;
        } else if let Some(faults) = layers.dump_faults {
            self.reader = Reader::CheckedFile(faults.to_vec());
        }
    }

    fn finish(self: Box<Self>) -> ProbeResult {
        let Self { requirements, reader, is_empty, layers, .. } = *self;
        let mut result = ProbeResult::default();
        let is_empty_file = is_empty && layers.is_empty();
        match reader.finish() {
            // With zstd and lz4, `pg_dump` writes no frame at all for an empty large object.
            Ok(_) if is_empty_file && requirements.is_by_pg_dump && requirements.content == ExpectedContent::Any => {}
            Ok(content) => InnerArchive::new(layers, content, requirements.content).report(&requirements, &mut result),
            Err(reason) => result.add_fault(&code::LIMIT_REACHED, None, format!("inner archive not read; {reason}")),
        }

        let define = |name| Evidence::Definition(Definition { name, ..Definition::default() });
        result.evidence.extend(requirements.defines.into_iter().map(define));
        result
    }
}

impl Reader {
    /// Moves the collected start of a tar to a thread, which also gets the rest.
    fn on_thread(self) -> Self {
        let Self::Collecting(start, tar) = self else { return self };
        let (mut sender, content) = chunk_channel(QUEUE_CHUNKS);
        match JoinedThread::spawn("inner-archive", move || tar.read(&mut BufferedSource::new(content))) {
            Ok(thread) => {
                sender.push(&start);
                Self::Streaming(sender, thread)
            }
            Err(error) => Self::Refused(error.to_string()),
        }
    }

    fn finish(self) -> Result<Content, String> {
        let tar = match self {
            Self::File(probe) => return Ok(Content::File(Box::new(probe.finish()))),
            Self::CheckedFile(faults) => {
                let mut result = ProbeResult::default();
                result.extend_faults(faults);
                return Ok(Content::File(Box::new(result)));
            }
            Self::NoContent => return Ok(Content::None),
            Self::Refused(reason) => return Err(reason),
            Self::Collecting(content, tar) => tar.read(&mut MemorySource::new(content)),
            Self::Streaming(sender, thread) => {
                sender.finish();
                thread.join().flatten()
            }
        };
        tar.map(|tar| Content::Tar(Box::new(tar))).map_err(|error| error.to_string())
    }
}

struct TarReader {
    limits: Limits,
    members: InnerMembers,
}

/// The result of reading content that should be a tar. The depths of its findings do not count the layers.
struct InnerTar {
    /// It is `None` if the content has another format.
    summary: Option<WalkSummary>,
    members: InnerMembers,
}

impl TarReader {
    fn read(self, content: &mut dyn Source) -> io::Result<InnerTar> {
        let Self { limits, mut members } = self;
        let depth = Depth::default();
        if let Some((code, message)) = detect_non_tar(content)? {
            members.findings.add(Finding::new(code, Location::at(depth, 0), message));
            return Ok(InnerTar { summary: None, members });
        }
        let summary = walk_tar(content, WalkOptions { limits: &limits, depth, salvage: false }, &mut members)?;
        members.findings.extend(no_members_finding(&summary, depth, members.findings.is_empty()));
        Ok(InnerTar { summary: Some(summary), members })
    }
}

/// The result of checking the decoded content, which is a single file or a tar.
enum Content {
    None,
    File(Box<ProbeResult>),
    Tar(Box<InnerTar>),
}

/// The result of reading an inner archive. If an encryption layer failed its integrity check, the data inside it cannot
/// be trusted, and has been removed with the findings about it.
struct InnerArchive {
    layers: Vec<LayerReport>,
    findings: Vec<Finding>,
    content: Content,
}

impl InnerArchive {
    fn new(mut layers: Vec<LayerReport>, mut content: Content, expected: ExpectedContent) -> Self {
        let mut findings = Vec::new();
        // With `content = "any"`, another format than tar is accepted, but only inside a layer such as gzip.
        let accepts_other_format = expected == ExpectedContent::Any && !layers.is_empty();
        if let Content::Tar(tar) = &mut content
            && (tar.summary.is_some() || !accepts_other_format)
        {
            findings = std::mem::replace(&mut tar.members.findings, CappedFindings::new(0)).finish(&Location::whole());
        }
        // Drop the note about omitted findings. It tells users to raise a limit, but `MAX_FINDINGS` is fixed.
        findings.retain(|finding| finding.code != &code::LIMIT_FINDINGS);
        let depth = layers.last().map_or_else(Depth::default, |layer| layer.depth.inner());
        for finding in findings.iter_mut().filter(|finding| finding.location.offset.is_some()) {
            finding.location.depth = depth;
        }
        if discard_untrusted(&mut layers, &mut findings) {
            Self { layers, findings, content }
        } else {
            Self { layers, findings: Vec::new(), content: Content::None }
        }
    }

    fn report(mut self, requirements: &Requirements, result: &mut ProbeResult) {
        let mut formats: Vec<Format> = self.layers.iter().map(|layer| layer.format).collect();
        if matches!(&self.content, Content::Tar(tar) if tar.summary.is_some()) {
            formats.push(Format::Tar);
        }
        let findings = self.take_findings(requirements);
        result.extend_faults(findings.into_iter().map(|finding| to_fault(finding, &formats)));

        // If a layer is damaged, the faults of the dump inside it are only a consequence and are not reported.
        let are_layers_complete = veritar_envelope::is_complete(&self.layers);
        let InnerTar { summary, mut members } = match self.content {
            Content::File(file) if are_layers_complete => {
                result.extend_faults(file.faults().iter().cloned());
                result.evidence = file.evidence;
                return;
            }
            Content::File(_) | Content::None => return,
            Content::Tar(tar) => *tar,
        };

        let Some(summary) = summary else { return };
        let has_seen_all_members = summary.is_complete && !summary.is_stopped && are_layers_complete;
        if has_seen_all_members {
            members.check(requirements, result);
            members.add_file_evidence(result);
        }

        let names: Vec<&str> = formats.iter().map(|format| format.as_str()).collect();
        result.add_fact("entries", members.entries.to_string());
        result.add_fact("layers", names.join(", "));
        result.add_fact("bytes", members.bytes.to_string());
    }

    /// Takes the findings of the layers and of the tar. The most severe come first, because a [`ProbeResult`] keeps
    /// only the first few faults of each code.
    fn take_findings(&mut self, requirements: &Requirements) -> Vec<Finding> {
        let mut findings = Vec::new();
        for layer in &mut self.layers {
            findings.append(&mut layer.findings);
        }
        findings.append(&mut self.findings);

        // pg_dump cannot add checksums to zstd or lz4, and it writes a file for each table and large object. Users
        // would get many warnings that they can do nothing about.
        for finding in &mut findings {
            if requirements.is_by_pg_dump && finding.code == &code::COMPRESSED_NO_CHECK {
                finding.severity = Severity::Info;
            }
        }

        findings.sort_by_key(|finding| {
            (std::cmp::Reverse(finding.severity), finding.location.depth, finding.location.offset)
        });
        findings
    }
}

/// Turns a finding in the inner archive into a fault of the member.
fn to_fault(finding: Finding, formats: &[Format]) -> ContentFault {
    let Finding { code, severity, message, location, .. } = finding;
    let depth = usize::from(location.depth.0);
    let layer = formats.get(depth).map_or("content", |format| format.as_str());
    let mut message = match &location.entry {
        Some(path) => format!("inner archive, member {}: {message}", escaped_short(path)),
        None => format!("inner archive, {layer}: {message}"),
    };
    // Only an offset in the outermost layer is an offset in the member.
    let offset_in_member = if depth == 0 { location.offset } else { None };
    if depth > 0
        && let Some(offset) = location.offset
    {
        message = format!("{message} (offset {offset} of the {layer} data)");
    }

    let severity = if severity == code.severity { None } else { Some(severity) };
    ContentFault { code, severity, message, offset: offset_in_member }
}
