//! The probe `text` checks that a member is plain text. Its messages locate the first invalid byte, but never quote the
//! text.

use veritar_core::{Utf8Check, code, to_u64};

use crate::kind::{Probe, ProbeKind, ProbeSettings};
use crate::result::ProbeResult;
use crate::text_lines::{LineRules, MAX_SEARCHED_BYTES};

pub(crate) static KIND: ProbeKind = ProbeKind {
    name: "text",
    about: "checks a text file. The file must be valid UTF-8 or ASCII. The only control characters that it may \
            contain are tab, CR and LF",
    settings: &[
        ("encoding", "`utf-8` (the default, with or without byte order mark) or `ascii`"),
        ("empty", "whether the file may be empty: `allowed` (the default) or `refused`"),
        ("required", "regular expressions that must each match a part of some line, such as `'^PermitRootLogin no$'`"),
        (
            "forbidden",
            "regular expressions that no line may match. The finding has the number of the line, not its text",
        ),
        (
            "facts",
            "text from the file to report as facts, each in the form `NAME=START`. For example, with \
             `version=Version:`, the probe finds the first line that begins with `Version:`. It reports the rest of \
             that line as the fact `version`. To report the entire first line of the file, write nothing after the \
             `=`, as in `version=`",
        ),
    ],
    facts: &[
        ("encoding", "`ascii`, `utf-8`, or `utf-8 with byte order mark`; missing if the file is empty"),
        ("line-ends", "`lf`, `crlf`, `cr`, `mixed`, or `none`"),
        ("lines", "number of lines, including a last line that has no line ending"),
    ],
    check_settings: |settings| Settings::parse(settings).map(drop),
    // The settings were checked with the rule.
    ..ProbeKind::new(|input| {
        Box::new(TextProbe { settings: Settings::parse(input.settings).unwrap_or_default(), ..TextProbe::default() })
    })
};

/// Only about this many bytes of a line are kept to extract a fact from it.
const MAX_LINE_BYTES: usize = 1024;

#[derive(Default)]
struct Settings {
    is_ascii_only: bool,
    refuses_empty: bool,
    /// The name of each fact, and the prefix of the line that holds its value.
    facts: Vec<(String, String)>,
    lines: LineRules,
}

impl Settings {
    fn parse(settings: &ProbeSettings) -> Result<Self, String> {
        let mut facts = Vec::new();
        for text in settings.get("facts").into_iter().flatten() {
            match text.split_once('=') {
                Some((name, start)) if !name.is_empty() => facts.push((name.to_owned(), start.to_owned())),
                _ => return Err(format!("{text:?} does not have the form NAME=START")),
            }
        }

        let is_ascii_only = chooses_alternative(settings, "encoding", "utf-8", "ascii")?;
        let refuses_empty = chooses_alternative(settings, "empty", "allowed", "refused")?;
        Ok(Self { is_ascii_only, refuses_empty, facts, lines: LineRules::parse(settings)? })
    }
}

/// Parses a setting that has two possible values, and returns whether it is set to `alternative`.
fn chooses_alternative(settings: &ProbeSettings, key: &str, default: &str, alternative: &str) -> Result<bool, String> {
    match settings.get(key).map(Vec::as_slice) {
        None => Ok(false),
        Some([word]) if word == default => Ok(false),
        Some([word]) if word == alternative => Ok(true),
        Some(_) => Err(format!("`{key}` must be {default:?} or {alternative:?}")),
    }
}

#[derive(Default)]
struct TextProbe {
    settings: Settings,
    /// The number of bytes checked so far.
    offset: u64,
    utf8: Utf8Check,
    /// Offset and description of the first byte that is not text.
    invalid: Option<(u64, String)>,
    has_byte_order_mark: bool,
    has_non_ascii: bool,
    line_ends: LineEnds,
    /// The start of the current line, if facts or regular expressions need it.
    line: String,
    finished_lines: u64,
    /// Name and value of the facts found.
    found: Vec<(String, String)>,
}

/// Counts the line ends.
#[derive(Default)]
struct LineEnds {
    lf: u64,
    crlf: u64,
    cr: u64,
    /// Whether the last character was a CR, which may be the first half of a CRLF.
    is_after_cr: bool,
    /// Whether any text follows the last line end.
    is_line_open: bool,
}

impl LineEnds {
    fn update(&mut self, character: char) {
        let is_after_cr = std::mem::replace(&mut self.is_after_cr, character == '\r');
        // A CR is counted one character late, when it is known whether an LF follows.
        match (character, is_after_cr) {
            ('\n', true) => self.crlf = self.crlf.saturating_add(1),
            (_, true) => self.cr = self.cr.saturating_add(1),
            ('\n', false) => self.lf = self.lf.saturating_add(1),
            (_, false) => {}
        }
        self.is_line_open = !matches!(character, '\n' | '\r');
    }

    fn finish(&mut self) {
        if std::mem::take(&mut self.is_after_cr) {
            self.cr = self.cr.saturating_add(1);
        }
    }

    fn lines(&self) -> u64 {
        self.lf.saturating_add(self.crlf).saturating_add(self.cr).saturating_add(u64::from(self.is_line_open))
    }

    fn name(&self) -> &'static str {
        match (self.lf > 0, self.crlf > 0, self.cr > 0) {
            (false, false, false) => "none",
            (true, false, false) => "lf",
            (false, true, false) => "crlf",
            (false, false, true) => "cr",
            _ => "mixed",
        }
    }
}

impl TextProbe {
    /// Checks decoded characters, and stops at the first one that is not allowed in text.
    fn check_characters(&mut self, text: &str) {
        for (position, character) in text.char_indices() {
            let offset = || self.offset.saturating_add(to_u64(position));
            let problem = match character {
                '\t' | '\r' | '\n' | ' '..='~' => None,
                '\0' => Some("NUL byte".to_owned()),
                _ if character.is_control() => Some(format!("control character U+{:04X}", u32::from(character))),
                _ if self.settings.is_ascii_only => Some("non-ASCII character".to_owned()),
                '\u{feff}' if offset() == 0 => {
                    self.has_byte_order_mark = true;
                    continue;
                }
                _ => {
                    self.has_non_ascii = true;
                    None
                }
            };
            if let Some(problem) = problem {
                self.invalid = Some((offset(), problem));
                return;
            }
            let ends_crlf = character == '\n' && self.line_ends.is_after_cr;
            self.line_ends.update(character);
            let needs_lines = !self.settings.facts.is_empty() || !self.settings.lines.is_empty();
            if needs_lines && !ends_crlf {
                self.add_to_line(character);
            }
        }
        self.offset = self.offset.saturating_add(to_u64(text.len()));
    }

    fn add_to_line(&mut self, character: char) {
        if matches!(character, '\n' | '\r') {
            self.finish_line();
        } else if self.line.len() < MAX_SEARCHED_BYTES {
            self.line.push(character);
        }
    }

    /// Searches the current line, and keeps its facts.
    fn finish_line(&mut self) {
        self.finished_lines = self.finished_lines.saturating_add(1);
        self.settings.lines.add_line(&self.line, self.finished_lines);
        self.line.truncate(self.line.ceil_char_boundary(MAX_LINE_BYTES));
        for (name, start) in &self.settings.facts {
            let Some(rest) = self.line.strip_prefix(start.as_str()) else { continue };
            let value = rest.trim().trim_matches(['"', '\'']);
            let is_first_match = self.found.iter().all(|(known, _)| known != name);
            if is_first_match && !value.is_empty() {
                self.found.push((name.clone(), value.to_owned()));
            }
        }
        self.line.clear();
    }

    fn mark_invalid_encoding(&mut self) {
        let problem = if self.settings.is_ascii_only { "non-ASCII byte" } else { "invalid UTF-8" };
        self.invalid = Some((self.offset, problem.to_owned()));
    }
}

impl Probe for TextProbe {
    fn update(&mut self, bytes: &[u8]) {
        if self.invalid.is_some() {
            return;
        }
        let mut utf8 = std::mem::take(&mut self.utf8);
        utf8.decode(bytes, |text| {
            if self.invalid.is_none() {
                self.check_characters(text);
            }
        });
        if utf8.invalid().is_some() && self.invalid.is_none() {
            self.mark_invalid_encoding();
        }
        self.utf8 = utf8;
    }

    fn finish(mut self: Box<Self>) -> ProbeResult {
        let mut result = ProbeResult::default();
        if self.utf8.is_inside_character() && self.invalid.is_none() {
            self.mark_invalid_encoding();
        }
        if let Some((offset, problem)) = &self.invalid {
            result.add_fault(&code::TEXT_NOT_TEXT, *offset, format!("not a text file: {problem} at offset {offset}"));
            return result;
        }

        if self.offset == 0 && self.settings.refuses_empty {
            result.add_fault(&code::TEXT_EMPTY, None, "file is empty");
        }

        self.line_ends.finish();
        if !self.line.is_empty() {
            self.finish_line();
        }
        self.settings.lines.report(&mut result);
        for (name, value) in std::mem::take(&mut self.found) {
            result.add_fact(name, value);
        }
        if self.offset > 0 {
            let encoding = match (self.has_byte_order_mark, self.has_non_ascii) {
                (true, _) => "utf-8 with byte order mark",
                (false, true) => "utf-8",
                (false, false) => "ascii",
            };
            result.add_fact("encoding", encoding);
        }
        result.add_fact("line-ends", self.line_ends.name());
        result.add_fact("lines", self.line_ends.lines().to_string());
        result
    }
}
