//! Reads a JSON document once, and passes on the values that pointers match. No tree is built.
//!
//! A JSON pointer is a path such as `/layers/0/digest`, in which a step `*` matches every element or member.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fmt;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use serde::Deserialize;
use serde::de::{DeserializeSeed, Deserializer, Error as _, MapAccess, SeqAccess, Visitor};
use smallvec::SmallVec;
use veritar_core::{code, escaped_short};

use super::pointer::{JsonPointer, push_step};
use crate::result::ProbeResult;

/// A JSON value, without the values inside it.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum JsonValue<'a> {
    Null,
    Bool(bool),
    /// A number as text. Whole numbers up to 2^53 are written without a decimal point or exponent.
    Number(&'a str),
    String(&'a str),
    /// An array with this number of elements.
    Array(usize),
    /// An object with this number of members.
    Object(usize),
}

impl JsonValue<'_> {
    /// Whether this is a scalar that is written as `text`, apart from the quotes of a string.
    pub(crate) fn has_text(&self, text: &str) -> bool {
        match self {
            // The parser does not keep the spelling of a number such as `1.0` or `1e3`.
            Self::Number(own) if text.contains(['.', 'e', 'E']) => {
                text.parse::<f64>().is_ok_and(|number| own.parse() == Ok(number))
            }
            Self::String(own) | Self::Number(own) => *own == text,
            Self::Bool(own) => text.parse() == Ok(*own),
            Self::Null => text == "null",
            Self::Array(_) | Self::Object(_) => false,
        }
    }

    /// Whether it is null or false, or has no characters, elements or members.
    pub(crate) fn is_empty(&self) -> bool {
        matches!(self, Self::Null | Self::Bool(false) | Self::String("") | Self::Array(0) | Self::Object(0))
    }

    /// The type, for messages.
    pub(crate) fn type_name(&self) -> &'static str {
        match self {
            Self::Null => "null",
            Self::Bool(_) => "a boolean",
            Self::Number(_) => "a number",
            Self::String(_) => "a string",
            Self::Array(_) => "an array",
            Self::Object(_) => "an object",
        }
    }
}

/// A callback for each matching value. Its arguments are the index of the pointer, the path to the value as positions
/// in the enclosing arrays and objects, and the value itself. An array or object is reported after the values in it.
pub(crate) type OnValue<'a> = dyn FnMut(usize, &[usize], JsonValue<'_>) + 'a;

/// Parses `bytes` and calls `on_value` for each value that one of `pointers` matches. If the bytes are not valid JSON,
/// it adds a fault and returns false.
pub(crate) fn read_values(
    bytes: &[u8],
    pointers: &[JsonPointer],
    result: &mut ProbeResult,
    on_value: &mut OnValue<'_>,
) -> bool {
    let text = match std::str::from_utf8(bytes) {
        Ok(text) => text,
        Err(error) => {
            let offset = error.valid_up_to();
            let message = format!("invalid JSON: not UTF-8 at offset {offset}");
            result.add_fault(&code::JSON_MALFORMED, u64::try_from(offset).ok(), message);
            return false;
        }
    };
    if text.trim_start().is_empty() {
        let found = if text.is_empty() { "is empty" } else { "contains only white space" };
        result.add_fault(&code::JSON_MALFORMED, 0, format!("invalid JSON: file {found}"));
        return false;
    }

    let active = (0..pointers.len()).collect();
    let mut reader = Reader { pointers, on_value, result, active, positions: SmallVec::new(), duplicates: 0 };
    let mut deserializer = serde_json::Deserializer::from_str(text);
    let read = Node { reader: &mut reader, first_active: 0, step: None }.deserialize(&mut deserializer);
    let Err(error) = read.and_then(|()| deserializer.end()) else { return true };

    let message = error.to_string();
    let (code, problem) = if UNSUPPORTED.iter().any(|known| message.starts_with(known)) {
        (&code::JSON_BEYOND, "JSON not read to its end")
    } else {
        (&code::JSON_MALFORMED, "invalid JSON")
    };
    result.add_fault(code, offset_of(bytes, error.line(), error.column()), format!("{problem}: {message}"));
    false
}

/// serde_json reports these errors for valid JSON that it cannot handle: very deep nesting, a number too large for a
/// float, or half of a surrogate pair.
const UNSUPPORTED: &[&str] =
    &["recursion limit", "number out of range", "lone leading surrogate", "unexpected end of hex escape"];

/// Converts a line and column, both counted from 1, to a byte offset.
fn offset_of(bytes: &[u8], line: usize, column: usize) -> Option<u64> {
    let lines = bytes.split_inclusive(|byte| *byte == b'\n').take(line.saturating_sub(1));
    let start: usize = lines.map(<[u8]>::len).sum();
    u64::try_from(start.saturating_add(column.saturating_sub(1)).min(bytes.len())).ok()
}

/// The state that is shared while one document is read.
struct Reader<'r, 'v> {
    pointers: &'r [JsonPointer],
    on_value: &'r mut OnValue<'v>,
    result: &'r mut ProbeResult,
    /// For each value on the path to the current one, the indexes of the pointers that match it or could match a value
    /// inside it.
    active: SmallVec<[usize; 16]>,
    /// The path to the current value as positions in the enclosing arrays and objects.
    positions: SmallVec<[usize; 8]>,
    duplicates: u64,
}

/// The last step of the path to a value.
struct Step<'s> {
    parent: Option<&'s Self>,
    /// The key in an object, or `None` in an array.
    name: Option<&'s str>,
    position: usize,
}

impl Step<'_> {
    fn pointer(&self) -> String {
        let mut pointer = self.parent.map(Self::pointer).unwrap_or_default();
        push_step(&mut pointer, self.name.unwrap_or(&self.position.to_string()));
        pointer
    }
}

/// The name of a member. It is only copied if it has escapes.
#[derive(Deserialize)]
struct Key<'a>(#[serde(borrow)] Cow<'a, str>);

/// The names of the members of an object so far.
#[derive(Default)]
struct KnownKeys<'de> {
    first: SmallVec<[Cow<'de, str>; 16]>,
    /// Hashes of the further names. A collision is unlikely unless an object has about 2^32 members.
    further: BTreeSet<u64>,
}

impl<'de> KnownKeys<'de> {
    /// Adds a name, and returns whether it is new.
    fn insert(&mut self, Key(name): &Key<'de>) -> bool {
        if self.first.contains(name) {
            return false;
        }
        if self.first.len() < self.first.inline_size() {
            self.first.push(name.clone());
            return true;
        }
        let mut hasher = DefaultHasher::new();
        name.hash(&mut hasher);
        self.further.insert(hasher.finish())
    }
}

/// A serde visitor for the next value.
struct Node<'n, 'r, 'v> {
    reader: &'n mut Reader<'r, 'v>,
    /// The position in [`Reader::active`] at which the pointers for this value begin.
    first_active: usize,
    step: Option<&'n Step<'n>>,
}

impl<'r, 'v> Node<'_, 'r, 'v> {
    /// Passes the value to the callback, once for each pointer that ends here.
    fn finish(self, value: JsonValue<'_>) {
        let reader = self.reader;
        for index in reader.active.iter().skip(self.first_active) {
            if reader.pointers.get(*index).is_some_and(|pointer| pointer.depth() == reader.positions.len()) {
                (reader.on_value)(*index, &reader.positions, value);
            }
        }
    }

    fn finish_integer(self, value: impl ToString) {
        if self.first_active < self.reader.active.len() {
            self.finish(JsonValue::Number(&value.to_string()));
        }
    }

    /// Calls `read` with the visitor for the child at `position`. `name` is the child's key in an object, or `None` in
    /// an array.
    fn read_child<E>(
        &mut self,
        name: Option<&str>,
        position: usize,
        read: impl FnOnce(Node<'_, 'r, 'v>) -> Result<(), E>,
    ) -> Result<(), E> {
        let reader = &mut *self.reader;
        let (depth, first_active) = (reader.positions.len(), reader.active.len());
        for own in self.first_active..first_active {
            let Some(&index) = reader.active.get(own) else { break };
            let is_match = reader.pointers.get(index).is_some_and(|pointer| match name {
                Some(name) => pointer.step_matches(depth, name),
                None => pointer.depth() > depth && pointer.step_matches_element(depth, position),
            });
            if is_match {
                reader.active.push(index);
            }
        }

        reader.positions.push(position);
        read(Node { reader, first_active, step: Some(&Step { parent: self.step, name, position }) })?;
        reader.positions.pop();
        reader.active.truncate(first_active);
        Ok(())
    }

    fn report_duplicate(&mut self, name: &str) {
        self.reader.duplicates = self.reader.duplicates.saturating_add(1);
        // A `ProbeResult` keeps only eight faults of each code, so formatting more would waste time.
        if self.reader.duplicates <= 8 {
            let path = self.step.map_or_else(|| "/".to_owned(), Step::pointer);
            let (name, path) = (escaped_short(name.as_bytes()), escaped_short(path.as_bytes()));
            let message = format!("duplicate key \"{name}\" in the object at {path}");
            self.reader.result.add_fault(&code::JSON_DUPLICATE_KEY, None, message);
        }
    }
}

impl<'de> DeserializeSeed<'de> for Node<'_, '_, '_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Node<'_, '_, '_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON value")
    }

    fn visit_unit<E>(self) -> Result<(), E> {
        self.finish(JsonValue::Null);
        Ok(())
    }

    fn visit_bool<E>(self, value: bool) -> Result<(), E> {
        self.finish(JsonValue::Bool(value));
        Ok(())
    }

    fn visit_i64<E>(self, value: i64) -> Result<(), E> {
        self.finish_integer(value);
        Ok(())
    }

    fn visit_u64<E>(self, value: u64) -> Result<(), E> {
        self.finish_integer(value);
        Ok(())
    }

    fn visit_f64<E: serde::de::Error>(self, value: f64) -> Result<(), E> {
        /// 2^53: up to here a float holds every whole number.
        const MAX_WHOLE: f64 = 9_007_199_254_740_992.0;
        let text = if value.fract() == 0.0 && value.abs() <= MAX_WHOLE {
            format!("{value:.0}")
        } else {
            serde_json::Number::from_f64(value).ok_or_else(|| E::custom("number out of range"))?.to_string()
        };
        self.finish(JsonValue::Number(&text));
        Ok(())
    }

    fn visit_str<E>(self, value: &str) -> Result<(), E> {
        self.finish(JsonValue::String(value));
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut array: A) -> Result<(), A::Error> {
        let mut length: usize = 0;
        let mut has_more = true;
        while has_more {
            self.read_child(None, length, |node| {
                has_more = array.next_element_seed(node)?.is_some();
                Ok(())
            })?;
            length = length.saturating_add(usize::from(has_more));
        }
        self.finish(JsonValue::Array(length));
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut object: A) -> Result<(), A::Error> {
        let mut known = KnownKeys::default();
        let mut length: usize = 0;
        while let Some(key) = object.next_key::<Key<'de>>()? {
            if !known.insert(&key) {
                self.report_duplicate(&key.0);
            }
            self.read_child(Some(&key.0), length, |node| object.next_value_seed(node))?;
            length = length.checked_add(1).ok_or_else(|| A::Error::custom("number of members out of range"))?;
        }
        self.finish(JsonValue::Object(length));
        Ok(())
    }
}
