//! Parses JSON pointers (RFC 6901), such as `/layers/0/digest`. As an extension, the step `*` matches every element of
//! an array and every member of an object.

/// A path that selects a value in a JSON document. A path with a `*` can select several values.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct JsonPointer {
    steps: Vec<PointerStep>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum PointerStep {
    /// The object member of this name, or the array element of this index.
    Name(String),
    /// `*`: every member or element.
    Any,
}

impl JsonPointer {
    /// Parses a pointer.
    ///
    /// # Errors
    /// Returns a lower-case phrase if the pointer does not begin with a slash or has an invalid escape.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        if text.is_empty() {
            return Ok(Self { steps: Vec::new() });
        }
        let steps = text.strip_prefix('/').ok_or_else(|| format!("JSON pointer {text:?} must begin with a slash"))?;
        let steps = steps.split('/').map(|step| match step {
            "*" => Ok(PointerStep::Any),
            _ => unescape(step).map(PointerStep::Name).ok_or_else(|| {
                format!("invalid JSON pointer {text:?}: write `~0` for a tilde, and `~1` for a slash in a name")
            }),
        });
        Ok(Self { steps: steps.collect::<Result<_, _>>()? })
    }

    /// Number of steps.
    pub(crate) fn depth(&self) -> usize {
        self.steps.len()
    }

    /// Whether the pointer has no `*`, and therefore matches at most one value.
    pub(crate) fn is_single(&self) -> bool {
        !self.steps.contains(&PointerStep::Any)
    }

    /// Whether the step at `depth` matches the member or element called `name`.
    pub(crate) fn step_matches(&self, depth: usize, name: &str) -> bool {
        match self.steps.get(depth) {
            Some(PointerStep::Name(expected)) => expected == name,
            Some(PointerStep::Any) => true,
            None => false,
        }
    }

    /// Whether the step at `depth` matches the element at `position` in an array.
    pub(crate) fn step_matches_element(&self, depth: usize, position: usize) -> bool {
        match self.steps.get(depth) {
            Some(PointerStep::Name(name)) => name.parse() == Ok(position) && *name == position.to_string(),
            Some(PointerStep::Any) => true,
            None => false,
        }
    }

    /// Returns the steps up to and including the last `*`. Without a `*`, the result points to the whole document.
    pub(crate) fn up_to_last_star(&self) -> Self {
        let length =
            self.steps.iter().rposition(|step| *step == PointerStep::Any).map_or(0, |last| last.saturating_add(1));
        Self { steps: self.steps.get(..length).unwrap_or_default().to_vec() }
    }

    /// The pointer extended by the steps of another.
    pub(crate) fn join(&self, other: &Self) -> Self {
        Self { steps: [&self.steps[..], &other.steps[..]].concat() }
    }
}

fn unescape(step: &str) -> Option<String> {
    let mut parts = step.split('~');
    let mut name = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (character, rest) = match part.strip_prefix('0') {
            Some(rest) => ('~', rest),
            None => ('/', part.strip_prefix('1')?),
        };
        name.push(character);
        name.push_str(rest);
    }
    Some(name)
}

/// Appends a step to a pointer in text form.
pub(super) fn push_step(pointer: &mut String, name: &str) {
    pointer.push('/');
    for character in name.chars() {
        match character {
            '~' => pointer.push_str("~0"),
            '/' => pointer.push_str("~1"),
            other => pointer.push(other),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_the_examples_of_rfc_6901() {
        let parse = |text: &str| JsonPointer::parse(text).unwrap();
        assert_eq!(parse("").depth(), 0);
        // RFC 6901, section 5.
        for (text, name) in [
            ("/foo", "foo"),
            ("/", ""),
            ("/a~1b", "a/b"),
            ("/c%d", "c%d"),
            ("/e^f", "e^f"),
            ("/g|h", "g|h"),
            ("/i\\j", "i\\j"),
            ("/k\"l", "k\"l"),
            ("/ ", " "),
            ("/m~0n", "m~n"),
            ("/~01", "~1"),
        ] {
            assert!(parse(text).step_matches(0, name) && parse(text).depth() == 1, "{text}");
            let mut encoded = String::new();
            push_step(&mut encoded, name);
            assert_eq!(encoded, text);
        }
        for text in ["foo", "/a~2", "/~", "#/a"] {
            assert!(JsonPointer::parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn star_matches_every_element() {
        let parse = |text: &str| JsonPointer::parse(text).unwrap();
        assert_eq!(parse("/layers/*/digest").up_to_last_star(), parse("/layers/*"));
        assert_eq!(parse("/digest").up_to_last_star(), parse(""));
        assert_eq!(parse("/a/*").up_to_last_star().join(&parse("/b")), parse("/a/*/b"));
        assert!(parse("/a/*/b/0").step_matches(1, "anything") && !parse("/a/*/b/0").step_matches(3, "1"));
        assert!(parse("/a/0").is_single() && !parse("/a/*").is_single());
    }
}
