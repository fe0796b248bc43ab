//! Defines how documents store a path, which need not be valid UTF-8.

use std::borrow::Cow;
use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt as _;
use std::path::PathBuf;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Text, or bytes that are not valid UTF-8.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum TextOrBytes<'a> {
    /// Valid UTF-8.
    Text(Cow<'a, str>),
    /// Bytes that are not valid UTF-8.
    Bytes {
        /// The bytes in base64.
        bytes: String,
    },
}

/// Returns the value of a field such as `source_base64`, which accompanies a path that its text cannot hold.
pub fn base64_unless_text(path: &[u8]) -> Option<String> {
    std::str::from_utf8(path).is_err().then(|| BASE64_STANDARD.encode(path))
}

/// Returns the path that a field has as `text`, and perhaps also in `base64`.
pub(crate) fn exact_path(text: &str, base64: Option<&str>) -> PathBuf {
    match base64.and_then(|base64| BASE64_STANDARD.decode(base64).ok()) {
        Some(bytes) => OsString::from_vec(bytes).into(),
        None => text.into(),
    }
}

impl<'a> TextOrBytes<'a> {
    /// Borrows `bytes` as text if they are valid UTF-8, and encodes them in base64 otherwise.
    pub fn of(bytes: &'a [u8]) -> Self {
        match std::str::from_utf8(bytes) {
            Ok(text) => Self::Text(Cow::Borrowed(text)),
            Err(_) => Self::Bytes { bytes: BASE64_STANDARD.encode(bytes) },
        }
    }

    /// Copies any borrowed text.
    pub fn into_owned(self) -> TextOrBytes<'static> {
        match self {
            Self::Text(text) => TextOrBytes::Text(Cow::Owned(text.into_owned())),
            Self::Bytes { bytes } => TextOrBytes::Bytes { bytes },
        }
    }

    /// Returns the original bytes.
    ///
    /// # Errors
    /// Fails if the base64 encoding is invalid.
    pub fn into_bytes(self) -> Result<Vec<u8>, String> {
        match self {
            Self::Text(text) => Ok(text.into_owned().into_bytes()),
            Self::Bytes { bytes } => BASE64_STANDARD.decode(bytes).map_err(|error| format!("invalid base64: {error}")),
        }
    }
}
