//! Writes a report as a single, self-contained HTML page.
//!
//! The page embeds the JSON report and a script that renders it. If scripts are disabled, it shows the text report.

use std::io::{self, BufRead, Write};

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use jiff::Timestamp;
use serde::Serialize;
use sha2::{Digest as _, Sha256};
use veritar_history::document::Overall;

use crate::json;

const TEMPLATE: &str = include_str!("page.html");
const STYLE: &str = include_str!("style.css");
const SCRIPT: &str = concat!(
    include_str!("script.js"),
    include_str!("summary.js"),
    include_str!("points.js"),
    include_str!("time.js"),
    include_str!("contents.js"),
    include_str!("rows.js"),
    "showReport();\n"
);

/// Every page begins with these lines. They must stay the same in all versions, so that old pages are recognised.
const START: &str = "<!doctype html>\n<!-- Report by veritar; the next one may replace this file. -->\n";
const DOCUMENT_START: &str = r#"<script type="application/json" id="data">"#;
const SCRIPT_END: &str = "</script>";

/// The title of a page.
#[derive(Debug, Clone, Copy)]
pub struct Headline {
    /// The verdict in words.
    pub title: &'static str,
    /// The verdict that determines the colour.
    pub verdict: Overall,
}

impl Headline {
    /// The CSS class of the title.
    fn class(self) -> &'static str {
        match self.verdict {
            Overall::Pass => "good",
            Overall::Fail => "bad",
            Overall::Inconclusive | Overall::Error => "unsure",
        }
    }
}

impl From<Overall> for Headline {
    fn from(verdict: Overall) -> Self {
        let title = match verdict {
            Overall::Pass => "Passed",
            Overall::Fail => "Failed",
            Overall::Inconclusive => "Inconclusive",
            Overall::Error => "Could not be read",
        };
        Self { title, verdict }
    }
}

/// Writes a page from the JSON report `document` and from `text`, which is the same report as text without styles.
///
/// # Errors
/// The output could not be written.
pub fn write_html(
    out: &mut dyn Write,
    headline: Headline,
    written: Timestamp,
    document: &impl Serialize,
    text: &str,
) -> io::Result<()> {
    // The template has placeholders of the form `{{name}}`.
    let mut pieces = TEMPLATE.split("{{");
    out.write_all(pieces.next().unwrap_or_default().as_bytes())?;
    for piece in pieces {
        let (name, rest) = piece.split_once("}}").unwrap_or_default();
        match name {
            "policy" => write!(
                out,
                "default-src 'none'; img-src data:; style-src '{}'; script-src '{}'; base-uri 'none'; form-action 'none'",
                digest(STYLE),
                digest(SCRIPT)
            )?,
            "title" => out.write_all(headline.title.as_bytes())?,
            "verdict" => out.write_all(headline.class().as_bytes())?,
            "written" => write!(out, "{}", written.round(jiff::Unit::Second).unwrap_or(written))?,
            "style" => out.write_all(STYLE.as_bytes())?,
            "script" => out.write_all(SCRIPT.as_bytes())?,
            "document" => json::write_for_html(out, document)?,
            // The only other placeholder is the text report.
            _ => out.write_all(text.replace('&', "&amp;").replace('<', "&lt;").as_bytes())?,
        }
        out.write_all(rest.as_bytes())?;
    }
    Ok(())
}

/// Returns the digest of an inline script or style. The content security policy lists it to allow that content.
fn digest(content: &str) -> String {
    format!("sha256-{}", BASE64_STANDARD.encode(Sha256::digest(content)))
}

/// Whether `input` is a complete page that any version of [`write_html`] wrote.
pub(crate) fn is_html(mut input: impl BufRead) -> io::Result<bool> {
    if !input.fill_buf()?.starts_with(START.as_bytes()) {
        return Ok(false);
    }
    let mut has_document = false;
    let mut is_closed = false;
    for line in input.split(b'\n') {
        let line = line?;
        has_document |= embedded_json(&line).is_some_and(json::is_document);
        is_closed = line == b"</html>";
    }
    Ok(has_document && is_closed)
}

/// Returns the JSON text if `line` is the `<script>` element that embeds the report.
fn embedded_json(line: &[u8]) -> Option<&[u8]> {
    line.strip_prefix(DOCUMENT_START.as_bytes())?.strip_suffix(SCRIPT_END.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn page(text: &str) -> String {
        let mut page = Vec::new();
        let name = "</script><script>alert(1)</script><!-- &amp; \u{2028}\u{202e}";
        let document = serde_json::json!({"tool": {"name": "veritar"}, "verdict": "pass", "archives": [name]});
        write_html(&mut page, Overall::Pass.into(), Timestamp::UNIX_EPOCH, &document, text).unwrap();
        String::from_utf8(page).unwrap()
    }

    #[test]
    fn markup_in_names_stays_text() {
        let page = page("PASS </pre><script>alert(1)</script> {{style}} &lt;");
        assert_eq!(page.matches("alert(1)").count(), 2);
        assert!(!page.contains("<script>alert"), "{page}");
        assert!(page.contains(r"\u003c/script\u003e\u003cscript\u003ealert(1)"), "{page}");
        assert!(page.contains(r"\u0026amp; \u2028\u202e"), "{page}");
        assert!(page.contains("PASS &lt;/pre>&lt;script>alert(1)&lt;/script> {{style}} &amp;lt;"), "{page}");
    }

    #[test]
    fn the_script_does_not_end_early() {
        // https://html.spec.whatwg.org/multipage/scripting.html#restrictions-for-contents-of-script-elements
        for text in ["<!--", "<script", "</script"] {
            assert!(!SCRIPT.contains(text), "{text}");
        }
    }

    #[test]
    fn only_complete_pages_are_recognised() {
        let is_page = |text: &str| is_html(text.as_bytes()).unwrap();
        let page = page("text");
        assert!(is_page(&page));
        // A page is not recognised if it is truncated, is followed by notes, or comes from another program.
        assert!(!is_page(&page[..page.len() - 10]));
        assert!(!is_page(&format!("{page}my notes\n")));
        assert!(!is_page(&page.replace(r#""name":"veritar""#, r#""name":"other""#)));
        assert!(!is_page(&page.replacen(START, "<!doctype html>\n", 1)));
        assert!(!is_page("<!doctype html>\n<html lang=\"en\">\n<title>veritar</title>\n</html>\n"));
    }
}
