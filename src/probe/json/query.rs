//! Parses the settings of the probe `json`.

use std::sync::Arc;

use veritar_core::escaped_short;

use super::JsonPointer;
use crate::kind::ProbeSettings;
use crate::settings::has_word;

/// The purpose for which the value at a pointer is read.
pub(super) enum Purpose {
    /// The value is the whole document, which must be an object.
    Object,
    /// The value must exist. `index` tells it from the other required values.
    Required { index: usize, pointer: String, may_be_empty: bool },
    /// The value must exist, and have the text `expected`. `index` tells it from the other required values.
    Equals { index: usize, pointer: String, expected: String },
    /// The value is reported as the fact with this name.
    Fact(String),
    /// The value is a URL, whose scheme is reported as the fact with this name.
    Scheme(String),
    /// The value fills a placeholder in a template of the setting `defines`. Both are identified by their index.
    Defines { template: usize, placeholder: usize },
    /// The value must be unique. `index` is the position of its pointer in the setting `unique`, and `name`
    /// describes it.
    Unique { index: usize, name: Arc<str> },
    /// The value is the size of the item that the document defines.
    Size,
    /// The value is the name of another member.
    Refers(ReferenceId),
    /// The value is the size of the member that is referred to.
    RefersSize(ReferenceId),
    /// A value that is not empty makes the reference optional.
    Unless(ReferenceId),
}

/// Identifies one pointer of the setting `refers`.
#[derive(Clone, Copy)]
pub(super) struct ReferenceId {
    /// The position of the pointer in the setting.
    pub(super) index: usize,
    /// The number of steps up to and including the pointer's last `*`, which is 2 for `/layers/*/digest`. Values whose
    /// paths agree in these steps, such as `/layers/3/digest` and `/layers/3/size`, form one reference.
    pub(super) depth: usize,
}

impl Purpose {
    /// Describes the expected value, for messages.
    pub(super) fn describe(&self) -> String {
        match self {
            Self::Object => "an object with members".to_owned(),
            Self::Required { pointer, .. } | Self::Equals { pointer, .. } => {
                format!("a value at {}", escaped_short(pointer.as_bytes()))
            }
            Self::Fact(name) | Self::Scheme(name) => format!("a value for the fact {}", escaped_short(name.as_bytes())),
            Self::Defines { .. } => "a name for `defines`".to_owned(),
            Self::Unique { .. } => "a value for `unique`".to_owned(),
            Self::Size => "a number for `size`".to_owned(),
            Self::Refers(..) | Self::Unless(..) => "a name for `refers`".to_owned(),
            Self::RefersSize(..) => "a number for `refers-size`".to_owned(),
        }
    }
}

/// The parsed settings.
#[derive(Default)]
pub(super) struct Query {
    pub(super) is_yaml: bool,
    pub(super) pointers: Vec<JsonPointer>,
    /// The purpose of the pointer with the same index.
    pub(super) purposes: Vec<Purpose>,
    /// The role of each pointer in `refers`, such as `layer`.
    pub(super) roles: Vec<String>,
    /// The templates of the setting `defines`.
    pub(super) templates: Vec<NameTemplate>,
    pub(super) unnamed_roles: Vec<String>,
}

impl Query {
    pub(super) fn new(settings: &ProbeSettings) -> Result<Self, String> {
        let mut query = Self::default();
        let values = |name: &str| settings.get(name).map(Vec::as_slice).unwrap_or_default();

        for (setting, may_be_empty) in [("required", true), ("not-empty", false)] {
            for text in values(setting) {
                let index = query.purposes.len();
                query.add(parse_single(text)?, Purpose::Required { index, pointer: text.clone(), may_be_empty });
            }
        }
        for text in values("equals") {
            let (pointer, expected) =
                text.split_once('=').ok_or_else(|| format!("{text:?} does not have the form POINTER=VALUE"))?;
            let index = query.purposes.len();
            let purpose = Purpose::Equals { index, pointer: pointer.to_owned(), expected: expected.to_owned() };
            query.add(JsonPointer::parse(pointer)?, purpose);
        }
        if has_word(settings, "object", "required")? {
            query.add(JsonPointer::parse("")?, Purpose::Object);
        }
        query.is_yaml = has_word(settings, "syntax", "yaml")?;

        for setting in ["facts", "schemes"] {
            for text in values(setting) {
                let (name, pointer) =
                    split_name(text).ok_or_else(|| format!("{text:?} does not have the form NAME=POINTER"))?;
                let name = name.to_owned();
                let purpose = if setting == "facts" { Purpose::Fact(name) } else { Purpose::Scheme(name) };
                query.add(JsonPointer::parse(pointer)?, purpose);
            }
        }

        for text in values("defines") {
            let template = NameTemplate::parse(text)?;
            for (placeholder, pointer) in template.pointers.iter().enumerate() {
                query.add(parse_single(pointer)?, Purpose::Defines { template: query.templates.len(), placeholder });
            }
            query.templates.push(template);
        }

        for (index, text) in values("unique").iter().enumerate() {
            let name = match text.as_str() {
                "" => "content".into(),
                pointer => format!("value at {}", escaped_short(pointer.as_bytes())).into(),
            };
            query.add(parse_single(text)?, Purpose::Unique { index, name });
        }
        match values("size") {
            [] => {}
            [text] => query.add(parse_single(text)?, Purpose::Size),
            _ => return Err("`size` must be one pointer".to_owned()),
        }
        query.unnamed_roles = values("unnamed").to_vec();
        query.add_references(values("refers"), values("refers-size"), values("unless"))?;

        for (name, needed) in
            [("size", "defines"), ("unnamed", "defines"), ("refers-size", "refers"), ("unless", "refers")]
        {
            if !values(name).is_empty() && values(needed).is_empty() {
                return Err(format!("`{name}` has no effect without `{needed}`"));
            }
        }
        Ok(query)
    }

    /// Adds the pointers of `refers`, and for each of them those of `refers-size` and `unless`.
    fn add_references(&mut self, refers: &[String], sizes: &[String], unless: &[String]) -> Result<(), String> {
        let exemptions = unless.iter().map(|text| parse_single(text)).collect::<Result<Vec<_>, _>>()?;
        let sizes = sizes.iter().map(|text| parse_single(text)).collect::<Result<Vec<_>, _>>()?;

        for (index, text) in refers.iter().enumerate() {
            let (role, pointer) = split_name(text).unwrap_or(("reference", text));
            let pointer = JsonPointer::parse(pointer)?;
            let element = pointer.up_to_last_star();
            let id = ReferenceId { index, depth: element.depth() };

            self.add(pointer, Purpose::Refers(id));
            for size in &sizes {
                self.add(element.join(size), Purpose::RefersSize(id));
            }
            for exemption in &exemptions {
                self.add(element.join(exemption), Purpose::Unless(id));
            }
            self.roles.push(role.to_owned());
        }
        Ok(())
    }

    fn add(&mut self, pointer: JsonPointer, purpose: Purpose) {
        self.pointers.push(pointer);
        self.purposes.push(purpose);
    }
}

/// Parses a pointer that may match only one value.
fn parse_single(text: &str) -> Result<JsonPointer, String> {
    let pointer = JsonPointer::parse(text)?;
    if !pointer.is_single() {
        return Err(format!("`*` is not allowed here: {text:?}"));
    }
    Ok(pointer)
}

/// A template such as `{/a}:{/b}`, which builds a name from values of the document.
pub(super) struct NameTemplate {
    /// The pointer in each placeholder.
    pointers: Vec<String>,
    /// The text before, between and after the placeholders.
    literals: Vec<String>,
}

impl NameTemplate {
    /// Parses a template. A pointer without braces counts as a single placeholder.
    fn parse(text: &str) -> Result<Self, String> {
        if text.starts_with('/') {
            return Ok(Self { pointers: vec![text.to_owned()], literals: vec![String::new(), String::new()] });
        }
        let mut parts = text.split('{');
        let mut literals = vec![parts.next().unwrap_or_default().to_owned()];
        let mut pointers = Vec::new();
        for part in parts {
            let (pointer, after) = part.split_once('}').ok_or_else(|| format!("`}}` is missing in {text:?}"))?;
            pointers.push(pointer.to_owned());
            literals.push(after.to_owned());
        }
        if pointers.is_empty() {
            return Err(format!("{text:?} must be a pointer that begins with a slash, or contain one in braces"));
        }
        Ok(Self { pointers, literals })
    }

    /// Builds the name. `value_of` returns the value for the placeholder with a given index. Returns `None` if a value
    /// is missing.
    pub(super) fn fill<'v>(&self, value_of: impl Fn(usize) -> Option<&'v String>) -> Option<String> {
        let mut literals = self.literals.iter();
        let mut name = literals.next().cloned().unwrap_or_default();
        for (placeholder, literal) in literals.enumerate() {
            name.push_str(value_of(placeholder)?);
            name.push_str(literal);
        }
        Some(name)
    }
}

/// Splits `NAME=POINTER`.
fn split_name(text: &str) -> Option<(&str, &str)> {
    let (name, pointer) = text.split_once('=')?;
    (!name.is_empty() && !name.starts_with('/')).then_some((name, pointer))
}
