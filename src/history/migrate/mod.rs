//! Loads stored documents. It refuses those of a later veritar, and gives those of an earlier one today's form.
//!
//! The migration happens in memory, because a receipt may be locked or copied. Only this module reads veritar's own
//! messages, and only for what the fields of an old document do not say.

mod passwords;
mod receipt;
mod record;

use std::collections::BTreeMap;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use veritar_core::decode_text;

use crate::census::Census;
use crate::document::{Acceptance, ArchiveDecisions, ArchiveRecord, RehearsalReport, SeriesDecisions, Tool};
use crate::schema::Schema;

/// A document that veritar stores. It has a field of the type [`Schema`], or rejects unknown fields.
pub trait Stored: DeserializeOwned {
    /// Gives the document of an earlier release today's form. It changes no other.
    fn migrate(&mut self) {}
}

/// The reason why a stored document cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// The document, or a part of it, has this later version.
    #[error("it was written by a later veritar, in format version {0}; upgrade veritar")]
    Later(u64),
    /// The document is damaged, or is of another kind.
    #[error(transparent)]
    Invalid(serde_json::Error),
}

/// Parses a stored document. An editor may have saved it with a byte order mark or in UTF-16.
///
/// # Errors
/// See [`LoadError`].
pub fn load<T: Stored>(json: &[u8]) -> Result<T, LoadError> {
    let json = decode_text(json);
    match serde_json::from_slice::<T>(&json) {
        Ok(mut document) => {
            document.migrate();
            Ok(document)
        }
        // A later format can fail at any field, before its version is reached.
        Err(error) => {
            let later = serde_json::from_slice(&json).ok().and_then(|document| later_version(&document));
            Err(later.map_or(LoadError::Invalid(error), LoadError::Later))
        }
    }
}

/// Finds a later version in `value` or in a document inside it. That of a census is called `version`.
fn later_version(value: &Value) -> Option<u64> {
    let key = if value.get("items").is_some() { "version" } else { "schema" };
    let own = value.get(key).and_then(Value::as_u64).filter(|version| *version > Schema::VERSION);
    own.or_else(|| match value {
        Value::Object(fields) => fields.values().find_map(later_version),
        Value::Array(items) => items.iter().find_map(later_version),
        _ => None,
    })
}

impl Stored for Census {}

impl Stored for RehearsalReport {}

impl Stored for SeriesDecisions {}

impl Stored for BTreeMap<String, Acceptance> {}

impl Stored for ArchiveDecisions {}

impl SeriesDecisions {
    /// Parses the three files with decisions. `read` returns the content of the file with a name, if it exists.
    ///
    /// # Errors
    /// Returns the error of `read`, or what `invalid` makes of the name of a file that cannot be used.
    pub fn load<E>(
        read: impl Fn(&str) -> Result<Option<Vec<u8>>, E>,
        invalid: impl Fn(&str, LoadError) -> E,
    ) -> Result<Self, E> {
        fn parse<T: Stored + Default>(json: Option<Vec<u8>>) -> Result<T, LoadError> {
            json.map_or_else(|| Ok(T::default()), |json| load(&json))
        }
        let mut decisions: Self = parse(read(Self::FILE)?).map_err(|error| invalid(Self::FILE, error))?;
        let name = Self::ACCEPTANCES_FILE;
        decisions.add_acceptances(parse(read(name)?).map_err(|error| invalid(name, error))?);
        let name = ArchiveDecisions::FILE;
        decisions.archives = parse(read(name)?).map_err(|error| invalid(name, error))?;
        Ok(decisions)
    }
}

/// The fields that are needed to find the archives in a report, an audit or a receipt.
#[derive(Debug, Deserialize)]
struct AnyDocument {
    #[serde(default, rename = "schema")]
    _schema: Schema,
    tool: Tool,
    #[serde(default)]
    archives: Option<Vec<ArchiveRecord>>,
    #[serde(default)]
    report: Option<Box<AnyDocument>>,
}

impl Stored for AnyDocument {
    fn migrate(&mut self) {
        self.archives = self.report.take().and_then(|report| report.archives).or(self.archives.take());
        self.archives.iter_mut().flatten().for_each(Stored::migrate);
    }
}

/// Returns the archives that a report, an audit or a receipt describes.
///
/// # Errors
/// Returns a message if `json` is none of these documents.
pub fn reported_archives(json: &[u8]) -> Result<Vec<ArchiveRecord>, String> {
    let document: AnyDocument = load(json).map_err(|error| match &error {
        LoadError::Later(_) => error.to_string(),
        LoadError::Invalid(invalid) if invalid.is_data() => format!("not a veritar receipt or report: {error}"),
        LoadError::Invalid(_) => format!("invalid JSON: {error}"),
    })?;
    document.archives.filter(|_| document.tool.is_this()).ok_or_else(|| "not a veritar receipt or report".to_owned())
}
