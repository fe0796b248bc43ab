//! The probe `json`: a JSON document with values that a rule requires, reports as facts, or follows to other members.
//!
//! Rules name the values by pointers; no product is known here. Messages quote no values.

mod pointer;
mod read;

pub(crate) use pointer::JsonPointer;
pub(crate) use read::{JsonValue, read_values};

use std::collections::BTreeMap;

use veritar_core::{code, escaped_short, parent_path, to_u64};

use crate::content_buffer::check_whole;
use crate::evidence::{Definition, Evidence, Reference};
use crate::kind::{ProbeKind, ProbeSettings};
use crate::result::ProbeResult;
use crate::settings::has_word;

/// Maximum number of references in one document. They take more memory here than in the reference graph.
const MAX_REFERENCES: u64 = 1_000_000;

/// Longer strings are neither names nor facts.
const MAX_TEXT_BYTES: usize = 4 << 10;

pub(crate) const KIND: ProbeKind = ProbeKind {
    name: "json",
    about: "a JSON or YAML document: it must be well-formed, contain the required values, and refer only to members that exist",
    settings: &[
        ("syntax", "`json` (the default) or `yaml`, of which the first document counts"),
        ("required", "pointers (RFC 6901) to values that must exist and not be null"),
        ("object", "`required`: the document must be an object with at least one member"),
        ("facts", "`NAME=POINTER` reports the value as fact NAME"),
        ("schemes", "the same for the scheme of a URL, which may contain a password"),
        ("defines", "pointers to the names by which other members refer to this one; `{/a}:{/b}` joins two values"),
        (
            "unique",
            "pointers to a value that must be unique in the directory; the first value that exists is used, and an empty \
             pointer selects the whole document",
        ),
        ("size", "pointer to the size in bytes of what `defines` names"),
        (
            "refers",
            "`ROLE=POINTER` or `POINTER` to the names of members that must exist; a step `*` matches every element of \
             an array or member of an object",
        ),
        (
            "refers-size",
            "pointer to the size of the referenced member, relative to the last `*` in `refers`; without a `*`, to the \
             document",
        ),
        (
            "unless",
            "pointers, relative like `refers-size`; if one matches a value that is neither empty nor false, the reference is optional",
        ),
    ],
    check_settings: |settings| Query::new(settings).map(drop),
    ..ProbeKind::new(|input| {
        let query = Query::new(input.settings).unwrap_or_default();
        let max_references = input.limits.references.min(MAX_REFERENCES);
        let directory = parent_path(input.path).to_vec();
        check_whole(input, move |bytes, result| check(bytes, &query, max_references, &directory, result))
    })
};

/// What a value is used for.
enum Purpose {
    /// The whole document, which must be an object.
    Object,
    /// With its index among the required values, and its pointer as text.
    Required(usize, String),
    Fact(String),
    Scheme(String),
    /// Index of the name, and index of the value in the name.
    Defines(usize, usize),
    /// Position in the list of `unique`, and the pointer as text.
    Unique(usize, String),
    Size,
    /// These three have the index of the reference, and the depth of the element that holds it.
    Refers(usize, usize),
    RefersSize(usize, usize),
    Unless(usize, usize),
}

impl Purpose {
    /// What is expected, for messages.
    fn describe(&self) -> String {
        match self {
            Self::Object => "an object with members".to_owned(),
            Self::Required(_, pointer) => format!("a value at {}", escaped_short(pointer.as_bytes())),
            Self::Fact(name) | Self::Scheme(name) => format!("a value for the fact {}", escaped_short(name.as_bytes())),
            Self::Defines(..) => "a name for `defines`".to_owned(),
            Self::Unique(..) => "a value for `unique`".to_owned(),
            Self::Size => "a number for `size`".to_owned(),
            Self::Refers(..) | Self::Unless(..) => "a name for `refers`".to_owned(),
            Self::RefersSize(..) => "a number for `refers-size`".to_owned(),
        }
    }
}

/// The parsed settings.
#[derive(Default)]
struct Query {
    is_yaml: bool,
    pointers: Vec<JsonPointer>,
    /// One for each pointer.
    purposes: Vec<Purpose>,
    /// One for each reference.
    roles: Vec<String>,
    /// The literal text before, between and after the values of each name.
    names: Vec<Vec<String>>,
}

impl Query {
    fn new(settings: &ProbeSettings) -> Result<Self, String> {
        let mut query = Self::default();
        let values = |name: &str| settings.get(name).map(Vec::as_slice).unwrap_or_default();
        let parse_single = |text: &String| {
            let pointer = JsonPointer::parse(text)?;
            pointer.is_single().then_some(pointer).ok_or_else(|| format!("`*` is not allowed here: {text:?}"))
        };
        for (index, text) in values("required").iter().enumerate() {
            query.add(parse_single(text)?, Purpose::Required(index, text.clone()));
        }
        if has_word(settings, "object", "required")? {
            query.add(JsonPointer::parse("")?, Purpose::Object);
        }
        query.is_yaml = has_word(settings, "syntax", "yaml")?;
        for setting in ["facts", "schemes"] {
            for text in values(setting) {
                let (name, pointer) = split_name(text).ok_or_else(|| format!("{text:?} is not NAME=POINTER"))?;
                let name = name.to_owned();
                let purpose = if setting == "facts" { Purpose::Fact(name) } else { Purpose::Scheme(name) };
                query.add(JsonPointer::parse(pointer)?, purpose);
            }
        }
        for text in values("defines") {
            let (pointers, texts) = split_template(text)?;
            for (part, pointer) in pointers.iter().enumerate() {
                query.add(parse_single(pointer)?, Purpose::Defines(query.names.len(), part));
            }
            query.names.push(texts);
        }
        for (index, text) in values("unique").iter().enumerate() {
            query.add(parse_single(text)?, Purpose::Unique(index, text.clone()));
        }
        match values("size") {
            [] => {}
            [text] => query.add(parse_single(text)?, Purpose::Size),
            _ => return Err("`size` must be one pointer".to_owned()),
        }
        let exemptions = values("unless").iter().map(parse_single).collect::<Result<Vec<_>, _>>()?;
        let sizes = values("refers-size").iter().map(parse_single).collect::<Result<Vec<_>, _>>()?;
        for (index, text) in values("refers").iter().enumerate() {
            let (role, pointer) = split_name(text).unwrap_or(("reference", text));
            let pointer = JsonPointer::parse(pointer)?;
            let element = pointer.up_to_last_star();
            let depth = element.depth();
            query.add(pointer, Purpose::Refers(index, depth));
            sizes.iter().for_each(|size| query.add(element.join(size), Purpose::RefersSize(index, depth)));
            exemptions.iter().for_each(|value| query.add(element.join(value), Purpose::Unless(index, depth)));
            query.roles.push(role.to_owned());
        }
        for (name, needed) in [("size", "defines"), ("refers-size", "refers"), ("unless", "refers")] {
            if !values(name).is_empty() && values(needed).is_empty() {
                return Err(format!("`{name}` has no effect without `{needed}`"));
            }
        }
        Ok(query)
    }

    fn add(&mut self, pointer: JsonPointer, purpose: Purpose) {
        self.pointers.push(pointer);
        self.purposes.push(purpose);
    }
}

/// Splits `{/a}:{/b}` into its pointers, and the texts before, between and after them.
fn split_template(text: &str) -> Result<(Vec<String>, Vec<String>), String> {
    if text.starts_with('/') {
        return Ok((vec![text.to_owned()], vec![String::new(), String::new()]));
    }
    let mut parts = text.split('{');
    let mut texts = vec![parts.next().unwrap_or_default().to_owned()];
    let mut pointers = Vec::new();
    for part in parts {
        let (pointer, after) = part.split_once('}').ok_or_else(|| format!("`}}` is missing in {text:?}"))?;
        pointers.push(pointer.to_owned());
        texts.push(after.to_owned());
    }
    if pointers.is_empty() {
        return Err(format!("{text:?} must be a pointer that begins with a slash, or contain one in braces"));
    }
    Ok((pointers, texts))
}

/// Splits `NAME=POINTER`.
fn split_name(text: &str) -> Option<(&str, &str)> {
    let (name, pointer) = text.split_once('=')?;
    (!name.is_empty() && !name.starts_with('/')).then_some((name, pointer))
}

/// The values found for one reference.
#[derive(Default)]
struct FoundReference {
    name: Option<String>,
    size: Option<u64>,
    is_optional: bool,
}

/// The values found in a document.
#[derive(Default)]
struct FoundValues {
    /// Whether the document is an object with members.
    has_members: bool,
    /// Indices of the required values that exist.
    required: Vec<usize>,
    facts: Vec<(String, String)>,
    /// The values in names, by the indexes of the name and of the value in it.
    names: BTreeMap<(usize, usize), String>,
    /// The unique value: position and text of its pointer, and the value, which is empty for a whole document.
    key: Option<(usize, String, String)>,
    size: Option<u64>,
    /// By the index of the reference in the settings, and the positions of the element that holds it.
    references: BTreeMap<(usize, Vec<usize>), FoundReference>,
    max_references: u64,
    has_more_references: bool,
    /// Describes the last value if it did not serve its purpose.
    unexpected: Option<String>,
}

impl FoundValues {
    fn add(&mut self, purpose: &Purpose, positions: &[usize], value: JsonValue<'_>) {
        match purpose {
            Purpose::Object => self.has_members = matches!(value, JsonValue::Object(1..)),
            Purpose::Required(index, _) if value != JsonValue::Null => self.required.push(*index),
            Purpose::Required(..) => {}
            Purpose::Fact(name) => {
                if let Some(text) = self.text(value) {
                    self.facts.push((name.clone(), text));
                }
            }
            Purpose::Scheme(name) => {
                let text = self.text(value).unwrap_or_default();
                self.facts.extend(text.split_once(':').map(|(scheme, _)| (name.clone(), scheme.to_owned())));
            }
            Purpose::Defines(name, part) => {
                let text = self.text(value);
                self.names.extend(text.map(|text| ((*name, *part), text)));
            }
            Purpose::Unique(position, pointer) => {
                let value = match value {
                    _ if pointer.is_empty() => "",
                    JsonValue::String(text) | JsonValue::Number(text) => text,
                    _ => return,
                };
                if self.key.as_ref().is_none_or(|(known, ..)| position < known) {
                    self.key = Some((*position, pointer.clone(), value.to_owned()));
                }
            }
            Purpose::Size => self.size = self.number(value),
            Purpose::Refers(index, depth) => {
                let name = self.text(value);
                self.update_reference(*index, *depth, positions, |reference| reference.name = name);
            }
            Purpose::RefersSize(index, depth) => {
                let size = self.number(value);
                self.update_reference(*index, *depth, positions, |reference| reference.size = size);
            }
            Purpose::Unless(index, depth) if !value.is_empty() => {
                self.update_reference(*index, *depth, positions, |reference| reference.is_optional = true);
            }
            Purpose::Unless(..) => {}
        }
    }

    fn update_reference(
        &mut self,
        index: usize,
        depth: usize,
        positions: &[usize],
        update: impl FnOnce(&mut FoundReference),
    ) {
        let key = (index, positions.get(..depth).unwrap_or_default().to_vec());
        let count = to_u64(self.references.len());
        if count < self.max_references || self.references.contains_key(&key) {
            update(self.references.entry(key).or_default());
        } else {
            self.has_more_references = true;
        }
    }

    /// A plain value as text; `None` for null and an empty string.
    fn text(&mut self, value: JsonValue<'_>) -> Option<String> {
        match value {
            JsonValue::String(text) if text.len() > MAX_TEXT_BYTES => {
                self.unexpected = Some(format!("a string of more than {MAX_TEXT_BYTES} bytes"));
                None
            }
            JsonValue::String(text) | JsonValue::Number(text) => (!text.is_empty()).then(|| text.to_owned()),
            JsonValue::Bool(value) => Some(value.to_string()),
            JsonValue::Null => None,
            JsonValue::Array(_) | JsonValue::Object(_) => {
                self.unexpected = Some(value.type_name().to_owned());
                None
            }
        }
    }

    /// A size in bytes; `None` for null.
    fn number(&mut self, value: JsonValue<'_>) -> Option<u64> {
        let size = match value {
            JsonValue::Number(text) => text.parse().ok(),
            _ => None,
        };
        if size.is_none() && value != JsonValue::Null {
            self.unexpected = Some(value.type_name().to_owned());
        }
        size
    }
}

/// The first document of YAML as JSON, or where it is invalid.
fn from_yaml(bytes: &[u8]) -> Result<Vec<u8>, String> {
    let documents: Vec<serde_json::Value> = serde_saphyr::from_slice_multiple(bytes).map_err(|error| {
        // The message may quote the document.
        let place = error.location().map(|at| format!(" at line {}, column {}", at.line(), at.column()));
        format!("invalid YAML{}", place.unwrap_or_default())
    })?;
    let first = documents.first().ok_or("invalid YAML: no document")?;
    serde_json::to_vec(first).map_err(|error| error.to_string())
}

fn check(bytes: &[u8], query: &Query, max_references: u64, directory: &[u8], result: &mut ProbeResult) {
    let converted = if query.is_yaml { from_yaml(bytes).map(Some) } else { Ok(None) };
    let bytes = match &converted {
        Ok(json) => json.as_deref().unwrap_or(bytes),
        Err(problem) => return result.add_fault(&code::JSON_MALFORMED, None, problem.clone()),
    };
    let mut found = FoundValues { max_references, ..FoundValues::default() };
    // One for each pointer, however many values it matches.
    let mut unexpected: BTreeMap<usize, String> = BTreeMap::new();
    let is_json = read_values(bytes, &query.pointers, result, &mut |index, positions, value| {
        if let Some(purpose) = query.purposes.get(index) {
            found.add(purpose, positions, value);
            if let Some(description) = found.unexpected.take() {
                unexpected.entry(index).or_insert(description);
            }
        }
    });
    if is_json {
        for (index, description) in unexpected {
            let expected = query.purposes.get(index).map(Purpose::describe).unwrap_or_default();
            result.add_fault(&code::JSON_UNFIT, None, format!("expected {expected}, found {description}"));
        }
        if let Some((_, pointer, value)) = found.key.take() {
            let (name, value) = match pointer.as_str() {
                "" => ("content".to_owned(), bytes),
                pointer => (format!("value at {}", escaped_short(pointer.as_bytes())), value.as_bytes()),
            };
            // The value is part of the namespace, because messages show the name, and the value may be a secret.
            let namespace = [directory, b"\0", blake3::hash(value).as_bytes()].concat();
            let definition = Definition { name, namespace, is_unique: true, ..Definition::default() };
            result.evidence.push(Evidence::Definition(definition));
        }
        report(query, found, result);
    }
}

/// Reports missing values, facts, and the evidence to check against other members.
fn report(query: &Query, found: FoundValues, result: &mut ProbeResult) {
    if query.purposes.iter().any(|purpose| matches!(purpose, Purpose::Object)) && !found.has_members {
        result.add_fault(&code::JSON_EMPTY, None, "JSON document has no content: expected an object with members");
    }
    for purpose in &query.purposes {
        if let Purpose::Required(index, pointer) = purpose
            && !found.required.contains(index)
        {
            let message = format!("no value at {}", escaped_short(pointer.as_bytes()));
            result.add_fault(&code::JSON_MEMBER_MISSING, None, message);
        }
    }
    for (name, value) in found.facts {
        result.add_fact(name, value);
    }
    for (index, texts) in query.names.iter().enumerate() {
        let mut texts = texts.iter();
        let mut name = texts.next().cloned().unwrap_or_default();
        let is_whole = texts.enumerate().all(|(part, text)| {
            let value = found.names.get(&(index, part));
            value.inspect(|value| name.extend([value.as_str(), text.as_str()])).is_some()
        });
        if is_whole {
            let definition = Definition { name, size: found.size, ..Definition::default() };
            result.evidence.push(Evidence::Definition(definition));
        }
    }
    for ((index, _), reference) in found.references {
        if let (Some(name), false) = (reference.name, reference.is_optional) {
            let role = query.roles.get(index).cloned().unwrap_or_default().into();
            let reference = Reference { role, name, size: reference.size, ..Reference::default() };
            result.evidence.push(Evidence::Reference(reference));
        }
    }
    if found.has_more_references {
        let message = format!(
            "more than {} references; the rest is not checked; raise --limit references=N",
            found.max_references
        );
        result.add_fault(&code::LIMIT_REACHED, None, message);
    }
}
