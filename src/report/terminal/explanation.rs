//! Shortens the explanation of a finding by leaving out whole sentences.

use std::io;

use veritar_core::{Finding, escaped_message};
use veritar_rule::RuleOrigin;

use crate::findings::{NO_FIX, label};
use crate::prose::{TextWriter, sentences};

/// How much of its explanation a finding keeps. Each level also lacks what the earlier ones lack.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Detail {
    /// Nothing is left out.
    Everything,
    /// `why` has only its first sentence.
    ShortWhy,
    /// `fix` lacks the sentences that follow its last command or option.
    ShortFix,
    /// Only the main cause is explained.
    OnlyCause,
    /// There is no `why`.
    OnlyFix,
    /// A plain cause is not followed by its message, and only one finding of each code is shown.
    Least,
}

impl Detail {
    /// All levels, beginning with the longest.
    pub const ALL: [Self; 6] =
        [Self::Everything, Self::ShortWhy, Self::ShortFix, Self::OnlyCause, Self::OnlyFix, Self::Least];
}

/// Whether the user has written the explanation, which is then never shortened.
pub(super) fn has_own_explanation(finding: &Finding) -> bool {
    RuleOrigin::of(finding.rule.as_deref()) == RuleOrigin::Own && (finding.why.is_some() || finding.fix.is_some())
}

/// Writes the rows `why` and `fix`, unless they are among those that are `written` already.
///
/// # Errors
/// The output could not be written.
pub fn write_short_explanation(
    out: &mut dyn TextWriter,
    finding: &Finding,
    detail: Detail,
    written: &mut Vec<String>,
) -> io::Result<()> {
    let detail = if has_own_explanation(finding) { Detail::Everything } else { detail };
    let mut why = sentences(finding.why());
    let mut fix = sentences(finding.fix());
    if detail >= Detail::ShortWhy {
        why.truncate(1);
    }
    if detail >= Detail::ShortFix {
        // A final command stands alone, but any other sentence may build on the one before it.
        let command = fix.pop_if(|sentence| sentence.contains("`veritar "));
        fix.truncate(fix.iter().rposition(|sentence| sentence.contains('`')).unwrap_or(0) + 1);
        fix.extend(command);
    }
    if detail >= Detail::OnlyFix {
        why.clear();
    }

    for (name, text) in [("why", why.join(" ")), ("fix", fix.join(" "))] {
        if !text.is_empty() && text != NO_FIX && !written.contains(&text) {
            out.prose(&label(name), &escaped_message(&text))?;
            written.push(text);
        }
    }
    Ok(())
}
