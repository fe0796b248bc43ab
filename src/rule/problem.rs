//! Collects and renders the problems of a rule file. Each has a line, a column and possibly a help text.
//!
//! All problems of a file are reported at once, in the order of its lines.

use std::cell::{Cell, RefCell};
use std::fmt;
use std::ops::Range;

use annotate_snippets::renderer::DecorStyle;
use annotate_snippets::{AnnotationKind, Level, Renderer, Snippet};
use veritar_core::escaped_message;

/// The maximum number of problems listed. A binary file given by mistake has one on every line.
const MAX_PROBLEMS: usize = 100;

/// Everything that makes a rule file invalid.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RuleErrors {
    name: String,
    text: String,
    problems: Vec<RuleProblem>,
    dropped: usize,
}

/// One problem of a rule file.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct RuleProblem {
    /// The line number, counted from 1.
    pub line: usize,
    /// The column in characters, counted from 1.
    pub column: usize,
    /// A description of the problem that begins in lower case.
    pub message: String,
    /// Advice on how to fix the problem.
    pub help: Option<String>,
    /// The byte range of the problem in the file.
    pub span: Range<usize>,
}

impl RuleErrors {
    /// The file name that was given to the parser.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The first 100 problems, in the order of the file.
    pub fn problems(&self) -> &[RuleProblem] {
        &self.problems
    }

    /// Renders every problem in colour, with its source line and a caret. `Display` does the same without colour.
    pub fn styled(&self) -> String {
        self.render(&Renderer::styled().decor_style(DecorStyle::Ascii))
    }

    fn render(&self, renderer: &Renderer) -> String {
        let problems: Vec<String> =
            self.problems.iter().map(|problem| problem.render(renderer, &self.name, &self.text)).collect();
        let mut out = problems.join("\n\n");
        if self.dropped > 0 {
            out.push_str(&format!("\n\nand {} more problems in {}", self.dropped, escaped_message(&self.name)));
        }
        out
    }
}

impl fmt::Display for RuleErrors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.render(&Renderer::plain()))
    }
}

impl std::error::Error for RuleErrors {}

impl RuleProblem {
    fn render(&self, renderer: &Renderer, name: &str, text: &str) -> String {
        let line = line_around(text, self.span.start);
        let shown = text.get(line.clone()).unwrap_or_default();
        let start = self.span.start.saturating_sub(line.start).min(shown.len());
        let end = self.span.end.saturating_sub(line.start).clamp(start, shown.len());
        let snippet = Snippet::source(shown)
            .line_start(self.line)
            .path(escaped_message(name))
            .annotation(AnnotationKind::Primary.span(start..end));
        let mut group = Level::ERROR.primary_title(escaped_message(&self.message)).element(snippet);
        if let Some(help) = &self.help {
            group = group.element(Level::HELP.message(escaped_message(help)));
        }
        renderer.render(&[group])
    }
}

/// Collects the problems of a file while it is read.
#[derive(Debug, Default)]
pub struct Problems {
    collected: RefCell<Vec<Problem>>,
    has_syntax_error: Cell<bool>,
    absent_top_level_keys: RefCell<Vec<&'static str>>,
}

#[derive(Debug)]
struct Problem {
    span: Range<usize>,
    message: String,
    help: Option<String>,
    kind: ProblemKind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ProblemKind {
    /// The text is not valid TOML.
    Syntax,
    /// Something is missing, perhaps only because of a syntax error.
    Missing,
    /// A key or value is invalid.
    Invalid,
}

impl Problems {
    /// Reports that the file cannot be parsed.
    pub fn syntax(&self, span: Range<usize>, message: impl Into<String>) {
        self.has_syntax_error.set(true);
        self.add(span, message.into(), None, ProblemKind::Syntax);
    }

    /// Reports a missing key or table.
    pub fn missing(&self, span: Range<usize>, message: impl Into<String>) {
        self.add(span, message.into(), None, ProblemKind::Missing);
    }

    /// Reports an invalid key or value.
    pub fn invalid(&self, span: &Range<usize>, message: impl Into<String>) {
        self.add(span.clone(), message.into(), None, ProblemKind::Invalid);
    }

    /// Reports an invalid key or value, with advice on how to correct it.
    pub fn invalid_with_help(&self, span: &Range<usize>, message: impl Into<String>, help: impl Into<String>) {
        self.add(span.clone(), message.into(), Some(help.into()), ProblemKind::Invalid);
    }

    /// Notes a key that the user may have written below a table by mistake.
    pub(crate) fn add_absent_top_level_key(&self, key: &'static str) {
        self.absent_top_level_keys.borrow_mut().push(key);
    }

    /// Whether no problem has been reported.
    pub fn is_empty(&self) -> bool {
        self.collected.borrow().is_empty()
    }

    /// Converts the problems into an error. `name` and `text` are the name and content of the file.
    pub fn into_errors(self, name: &str, text: &str) -> RuleErrors {
        if self.is_empty() {
            self.syntax(0..0, "failed to read the rule file");
        }
        let (problems, dropped) = self.into_list(text);
        RuleErrors { name: name.to_owned(), text: text.to_owned(), problems, dropped }
    }

    /// Returns the first [`MAX_PROBLEMS`] problems in file order, and the number of those left out.
    ///
    /// A syntax error hides the problems that it may have caused: missing keys, and other problems on the same line.
    pub(crate) fn into_list(self, text: &str) -> (Vec<RuleProblem>, usize) {
        let mut problems = self.collected.into_inner();
        if self.has_syntax_error.get() {
            let broken_lines: Vec<Range<usize>> = problems
                .iter()
                .filter(|problem| problem.kind == ProblemKind::Syntax)
                .map(|problem| line_around(text, problem.span.start))
                .collect();
            problems.retain(|problem| match problem.kind {
                ProblemKind::Syntax => true,
                ProblemKind::Missing => false,
                ProblemKind::Invalid => !broken_lines.contains(&line_around(text, problem.span.start)),
            });
        }

        let absent_keys = self.absent_top_level_keys.into_inner();
        for problem in problems.iter_mut().filter(|problem| problem.kind == ProblemKind::Invalid) {
            let key = text.get(problem.span.clone()).unwrap_or_default();
            let line = text.get(line_around(text, problem.span.start)).unwrap_or_default();
            if absent_keys.contains(&key) && line.trim_start().starts_with(key) {
                problem.help = Some(format!("`{key}` is a top-level key; move this line above the first table"));
            }
        }

        problems.sort_by_key(|problem| problem.span.start);
        let dropped = problems.len().saturating_sub(MAX_PROBLEMS);
        problems.truncate(MAX_PROBLEMS);
        (problems.into_iter().map(|problem| problem.located(text)).collect(), dropped)
    }

    fn add(&self, span: Range<usize>, message: String, help: Option<String>, kind: ProblemKind) {
        self.collected.borrow_mut().push(Problem { span, message, help, kind });
    }
}

impl Problem {
    fn located(self, text: &str) -> RuleProblem {
        let start = text.floor_char_boundary(self.span.start);
        let end = text.floor_char_boundary(self.span.end).max(start);
        let line_start = line_around(text, start).start;
        let characters_before = text.get(line_start..start).unwrap_or_default().chars().count();
        RuleProblem {
            line: line_number(text, start),
            column: characters_before.saturating_add(1),
            message: self.message,
            help: self.help,
            span: start..end,
        }
    }
}

/// Returns the number of the line that contains the byte at `offset`, counted from 1.
pub(crate) fn line_number(text: &str, offset: usize) -> usize {
    text.bytes().take(offset).filter(|byte| *byte == b'\n').count().saturating_add(1)
}

/// Returns the byte range of the line that contains `offset`, without the line ending.
pub(crate) fn line_around(text: &str, offset: usize) -> Range<usize> {
    let offset = text.floor_char_boundary(offset);
    let (before, after) = text.split_at_checked(offset).unwrap_or((text, ""));
    let start = before.rfind('\n').map_or(0, |index| index.saturating_add(1));
    let end = offset.saturating_add(after.find('\n').unwrap_or(after.len()));
    match text.get(start..end) {
        Some(line) if line.ends_with('\r') && end > offset => start..end.saturating_sub(1),
        _ => start..end,
    }
}
