//! What `veritar repair` says: one sentence on what is different now, then the details and the next step.

use std::io::{self, Write};
use std::path::Path;

use anstyle::AnsiColor;
use veritar_core::{Condition, Finding, code, escaped, escaped_message, escaped_path, shell_quoted};
use veritar_envelope::Format;
use veritar_report::TextWriter;
use veritar_verify::{BitEvidence, NewArchive, Outcome, Recovered, RepairChange};

use super::{RepairArgs, lacks_secret};

/// Members and errors of one kind that are shown.
const MAX_SHOWN: usize = 10;

/// A heading and the rows below it.
struct Text {
    subject: String,
    sentence: String,
    rows: Vec<Row>,
}

struct Row {
    label: String,
    content: Content,
}

enum Content {
    Prose(String),
    Path(String),
}

impl Text {
    fn new(colour: AnsiColor, word: &str, name: &str, sentence: &str) -> Self {
        let style = colour.on_default().bold();
        let subject = format!("{style}{word}{style:#} {}: ", escaped(name.as_bytes()));
        Self { subject, sentence: sentence.to_owned(), rows: Vec::new() }
    }

    fn add(&mut self, label: &str, content: Content) {
        self.rows.push(Row { label: format!("  {label:9} "), content });
    }

    /// Adds a row of prose.
    fn row(&mut self, label: &str, text: impl std::fmt::Display) {
        self.add(label, Content::Prose(text.to_string()));
    }

    /// Adds the first few of `lines` as prose.
    fn rows(&mut self, label: &str, lines: impl Iterator<Item = String>) {
        self.add_first(label, lines.map(Content::Prose));
    }

    /// Adds the first few of `paths`, which are never wrapped.
    fn paths(&mut self, label: &str, paths: impl Iterator<Item = String>) {
        self.add_first(label, paths.map(Content::Path));
    }

    fn add_first(&mut self, label: &str, contents: impl Iterator<Item = Content>) {
        let mut count = 0;
        for content in contents {
            if count < MAX_SHOWN {
                self.add(if count == 0 { label } else { "" }, content);
            }
            count += 1;
        }
        if count > MAX_SHOWN {
            self.row("", format_args!("and {} more", count - MAX_SHOWN));
        }
    }

    fn write(self, out: &mut dyn TextWriter) -> io::Result<()> {
        out.headline(&self.subject, &self.sentence)?;
        for Row { label, content } in self.rows {
            match content {
                Content::Prose(text) => out.prose(&label, &text)?,
                Content::Path(path) => writeln!(out, "{label}{path}")?,
            }
        }
        out.flush()
    }
}

fn described(finding: &Finding) -> String {
    let member = finding.location.entry.as_ref().map_or_else(String::new, |path| format!(" in {}", escaped(path)));
    let offset = finding.location.offset.map_or_else(String::new, |offset| format!(" at byte {offset}"));
    format!("{}{member}{offset}: {}", finding.code.id, escaped_message(&finding.message))
}

fn count(number: usize, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

pub(super) fn intact(
    out: &mut dyn TextWriter,
    args: &RepairArgs,
    is_checked: bool,
    errors: &[Finding],
    notes: &[String],
) -> io::Result<()> {
    let (colour, word, sentence) = match errors {
        [] => (AnsiColor::Green, "INTACT", "no damage was found, and nothing was written"),
        _ => (
            AnsiColor::Red,
            "NOT REPAIRED",
            "its layers and headers are intact, so a repair cannot mend these errors; nothing was written",
        ),
    };
    let mut text = Text::new(colour, word, &args.archive.name(), sentence);
    text.rows("error", errors.iter().map(described));
    text.rows("note", notes.iter().cloned());
    if !is_checked {
        text.row("note", "no checksum covers its content, so changed bytes can go unnoticed; --listing compares its members with their digests");
    }
    text.row("next", "`veritar verify` says whether it holds what a restore needs");
    text.write(out)
}

pub(super) fn nothing(
    out: &mut dyn TextWriter,
    args: &RepairArgs,
    damage: &[Finding],
    notes: &[String],
) -> io::Result<()> {
    let mut text = Text::new(
        AnsiColor::Red,
        "NOT REPAIRED",
        &args.archive.name(),
        "no member could be read, and nothing was written",
    );
    text.rows("error", damage.iter().map(described));
    text.rows("note", notes.iter().cloned());
    let has = |wanted: &code::Code| damage.iter().any(|finding| finding.code == wanted);
    let name = args.archive.name().to_ascii_lowercase();
    let is_encrypted = [".gpg", ".pgp", ".asc"].iter().any(|suffix| name.ends_with(suffix));
    if let Some(finding) = damage
        .iter()
        .find(|finding| finding.code.on_error == code::OnError::Inconclusive && finding.code.area() != "source")
    {
        text.row("next", escaped_message(finding.fix()));
    }
    if has(&code::OPENPGP_INTEGRITY) && !args.reading.allow_unauthenticated {
        text.row("next", ALLOW_UNAUTHENTICATED);
    } else if has(&code::OPENPGP_PASSPHRASE_WRONG) || is_encrypted && !damage.iter().any(lacks_secret) {
        text.row(
            "note",
            "the first 100 bytes of an encrypted archive hold its key; if they are damaged, only its receipt (NAME.manifest.json) or PAR2 \
             files beside it bring them back",
        );
    }
    text.write(out)
}

const ALLOW_UNAUTHENTICATED: &str = "chunks that fail their authentication were left out; --allow-unauthenticated keeps what is in them, which anyone could have changed";

/// A repair that wrote a file.
pub(super) struct Written<'a> {
    pub(super) change: &'a RepairChange,
    pub(super) damage: &'a [Finding],
    pub(super) notes: &'a [String],
    /// The list of members, if it is a new archive.
    pub(super) list: &'a Path,
    /// The new file, with only its errors as findings.
    pub(super) outcome: &'a Outcome,
}

impl Written<'_> {
    pub(super) fn show(&self, out: &mut dyn TextWriter, args: &RepairArgs) -> io::Result<()> {
        let (colour, word, sentence) = self.summary();
        let mut text = Text::new(colour, word, &args.to.to_string_lossy(), &sentence);
        text.rows("damage", self.main_damage().map(described).into_iter());
        if let RepairChange::Members(new) = self.change {
            add_members(&mut text, new);
            text.add("list", Content::Path(escaped_path(self.list).to_string()));
            let has_chunks =
                self.outcome.layers.iter().any(|layer| layer.details.iter().any(|(name, _)| *name == "aead"));
            if has_chunks && new.members.iter().any(Recovered::is_loss) && !args.reading.allow_unauthenticated {
                text.row("note", ALLOW_UNAUTHENTICATED);
            } else if new.is_encrypted && !new.is_whole {
                text.row(
                    "note",
                    "what is not proved is not authenticated either: anyone with write access could have changed it",
                );
            }
        }
        text.rows("note", self.notes.iter().cloned());
        let errors = &self.outcome.findings;
        match &errors[..] {
            [] => text.row("checked", "the new file was read again, without an error"),
            [error] if lacks_secret(error) => {
                text.row("checked", "its content was not read, because no passphrase or key was given")
            }
            _ => {
                text.row(
                    "checked",
                    format_args!("the new file was read again, and has {}:", count(errors.len(), "error")),
                );
                text.rows("", errors.iter().map(described));
            }
        }
        text.row("next", self.next_step(args));
        text.write(out)
    }

    /// The error that tells most. Zeros explain those that follow them, and a key that opened the archive was not wrong.
    fn main_damage(&self) -> Option<&Finding> {
        let has_key = matches!(self.change, RepairChange::Members(new) if new.is_encrypted);
        let is_about_key = |finding: &Finding| finding.code == &code::OPENPGP_PASSPHRASE_WRONG || lacks_secret(finding);
        let damage = self.damage.iter().filter(|finding| !has_key || !is_about_key(finding));
        damage.min_by_key(|finding| finding.code.area() != "mangled")
    }

    fn summary(&self) -> (AnsiColor, &'static str, String) {
        let bit = |bit: &usize| format!("bit {} of byte {} was flipped back", bit % 8, bit / 8);
        let proved = |sentence: String| (AnsiColor::Green, "REPAIRED", sentence);
        let probable = |sentence: String| {
            (
                AnsiColor::Yellow,
                "PROBABLY REPAIRED",
                format!("{sentence}; only a recorded digest (--digest) would prove it"),
            )
        };
        match self.change {
            RepairChange::Blocks(blocks) if blocks.damaged_blocks == 0 => proved(
                "foreign bytes were removed; the digest in the PAR2 files proves that it is the original".to_owned(),
            ),
            RepairChange::Blocks(blocks) => proved(format!(
                "{} of {} came from the PAR2 files, whose digest proves that it is the original",
                count(blocks.damaged_blocks, "block"),
                blocks.blocks
            )),
            RepairChange::Start(bytes) => proved(format!(
                "the first {bytes} bytes came from the receipt, whose digest proves that it is the original"
            )),
            RepairChange::Bit(at, BitEvidence::Digest) => {
                proved(format!("{}; the recorded digest proves that it is the original", bit(at)))
            }
            RepairChange::Bit(at, BitEvidence::Place) => {
                probable(format!("{}, which makes the CRC-32 right and is where the damage shows", bit(at)))
            }
            RepairChange::Bit(at, BitEvidence::Checksum { one_in }) => probable(format!(
                "{}, the only one that makes the CRC-32 right; the chance that other damage looks like this is 1 in {one_in}",
                bit(at)
            )),
            RepairChange::Members(new) => {
                let members = new.members.iter().filter(|member| **member != Recovered::Gap).count();
                let key = if new.is_encrypted { ", which the same passphrase or key opens" } else { "" };
                match new.is_whole {
                    true => proved(format!("all members are proved, and are in a new archive{key}")),
                    false => {
                        let sentence =
                            format!("a new archive with the {} that came back{key}", count(members, "member"));
                        (AnsiColor::Yellow, "SALVAGED", sentence)
                    }
                }
            }
        }
    }

    /// The command that gives the files.
    fn next_step(&self, args: &RepairArgs) -> String {
        let quoted = |path: &Path| escaped_message(&shell_quoted(&path.to_string_lossy()));
        let (keys, file) = (&args.reading.keys, quoted(&args.to));
        let files = [("--passphrase-file", &keys.passphrase_file), ("--secret-key", &keys.secret_key)];
        let options = files
            .iter()
            .flat_map(|(option, paths)| paths.iter().map(move |path| format!(" {option} {}", quoted(path))));
        let is_encrypted = self.outcome.layers.iter().any(|layer| layer.format == Format::OpenPgp.as_str());
        let options: String = options.filter(|_| is_encrypted).collect();
        match self.outcome.layers.last().map(|layer| layer.format) {
            _ if self.outcome.findings.iter().any(|finding| finding.code == &code::SOURCE_UNRECOGNISED) => {
                "open it with the programs for its compression and encryption".to_owned()
            }
            Some("file") => format!("`veritar cat {file}{options} > FILE` writes its content"),
            Some("cpio") => format!("`veritar cat {file}{options} | cpio -id -D restored`"),
            _ => format!("`mkdir restored && veritar cat {file}{options} | tar -x -C restored`"),
        }
    }
}

fn add_members(text: &mut Text, new: &NewArchive) {
    let files = |wanted: Condition| {
        new.members.iter().filter_map(move |member| match member {
            Recovered::Member { path, kind, condition, lost_bytes } if kind.is_file() && *condition == wanted => {
                Some(name(path, *lost_bytes))
            }
            _ => None,
        })
    };
    for (condition, meaning) in [
        (Condition::Proved, "confirmed by a checksum, or empty"),
        (Condition::Unproved, "full length and no sign of damage, but no checksum confirms the content"),
        (Condition::Damaged, "bytes are lost or wrong"),
    ] {
        let files = files(condition).count();
        if files > 0 {
            text.row(condition.as_str(), format_args!("{}: {meaning}", count(files, "file")));
        }
    }
    text.paths("", files(Condition::Damaged));
    text.paths("missing", new.missing.iter().map(|path| escaped(path).to_string()));
    text.rows("gaps", gaps(new).map(|place| format!("members can be missing {place}")));
}

fn name(path: &[u8], lost_bytes: u64) -> String {
    let lost = if lost_bytes > 0 { format!(" ({lost_bytes} bytes shorter)") } else { String::new() };
    format!("{}{lost}", escaped(path))
}

/// The places of the gaps, in words.
fn gaps(new: &NewArchive) -> impl Iterator<Item = String> {
    let gaps = new.members.iter().enumerate().filter(|(_, member)| **member == Recovered::Gap);
    gaps.map(|(index, _)| match (new.members[..index].last(), new.members.get(index + 1)) {
        (Some(Recovered::Member { path, .. }), Some(Recovered::Member { path: next, .. })) => {
            format!("between {} and {}", escaped(path), escaped(next))
        }
        (Some(Recovered::Member { path, .. }), _) => format!("at the end, after {}", escaped(path)),
        _ => "at the start".to_owned(),
    })
}

/// Writes a line for each member: the condition of a file or the type of any other, a tab, and its path.
pub(super) fn list(out: &mut dyn Write, new: &NewArchive) -> io::Result<()> {
    for member in &new.members {
        match member {
            Recovered::Member { path, kind, condition, .. } => {
                writeln!(
                    out,
                    "{}\t{}",
                    if kind.is_file() { condition.as_str() } else { kind.as_str() },
                    escaped(path)
                )?;
            }
            Recovered::Gap => writeln!(out, "gap")?,
        }
    }
    new.missing.iter().try_for_each(|path| writeln!(out, "missing\t{}", escaped(path)))?;
    out.flush()
}
