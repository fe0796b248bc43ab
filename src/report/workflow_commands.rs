//! Keeps names from an archive from acting as commands in the log of a GitHub Actions workflow.
//!
//! The runner takes a line as a command if it starts with `::` after any white space, or contains `##[` anywhere. One
//! character of each marker is therefore written as an escape, which [`unescaped`](veritar_core::unescaped) reverses.

use veritar_core::escaped;

/// Returns a name as listings print it: [`escaped`], and without workflow commands.
pub fn listed_name(name: &[u8]) -> String {
    escape_workflow_commands(escaped(name).to_string())
}

/// Escapes the markers of workflow commands in a text whose other special characters are already escaped.
pub fn escape_workflow_commands(mut text: String) -> String {
    if text.trim_start().starts_with("::") {
        text = text.replacen(':', "\\x3a", 1);
    }
    if text.contains("##[") {
        text = text.replace("##[", "##\\x5b");
    }
    text
}

/// Appends the [`listed_name`] to `out`. Ordinary names need no allocation, which matters for long listings.
pub(crate) fn append_listed_name(name: &[u8], out: &mut Vec<u8>) {
    if name.contains(&b':') || name.contains(&b'#') {
        out.extend_from_slice(listed_name(name).as_bytes());
    } else {
        escaped(name).append_to(out);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use veritar_core::unescaped;

    #[test]
    fn commands_are_escaped_reversibly() {
        for (name, shown) in [
            ("::error::x", r"\x3a:error::x"),
            (" \u{a0}::error::x", " \u{a0}\\x3a:error::x"),
            ("\t::error::x", r"\t::error::x"),
            ("a/###[error]##[b]", r"a/###\x5berror]##\x5bb]"),
            ("Data::Dumper.3", "Data::Dumper.3"),
            (r"\x3a:", r"\\x3a:"),
            ("plain\n", r"plain\n"),
        ] {
            assert_eq!(listed_name(name.as_bytes()), shown);
            assert_eq!(unescaped(shown.as_bytes()).unwrap(), name.as_bytes());

            let mut appended = Vec::new();
            append_listed_name(name.as_bytes(), &mut appended);
            assert_eq!(appended, shown.as_bytes());
        }
    }
}
