//! Objects in S3, Google Cloud Storage and Azure Blob Storage, and files on web servers.
//!
//! ```text
//! s3, azure, google ──► settings ──► store ──► stream ──► BufferedSource
//! environment, files    one client   requests  ranges ahead of the reader
//! ```
//!
//! The functions of this module wait for their result. Requests run in threads of their own.

use std::sync::OnceLock;
use std::time::Duration;

#[cfg(feature = "object-store")]
mod azure;
#[cfg(feature = "object-store")]
mod checksum;
#[cfg(feature = "object-store")]
mod client;
#[cfg(feature = "object-store")]
mod error;
#[cfg(feature = "object-store")]
mod federation;
#[cfg(feature = "object-store")]
mod google;
#[cfg(feature = "object-store")]
mod key;
#[cfg(feature = "object-store")]
mod lock;
#[cfg(feature = "object-store")]
mod profile;
#[cfg(feature = "object-store")]
mod s3;
#[cfg(feature = "object-store")]
mod settings;
#[cfg(feature = "object-store")]
mod store;
#[cfg(feature = "object-store")]
mod stream;
#[cfg(not(feature = "object-store"))]
mod unavailable;
#[cfg(feature = "object-store")]
mod upload;
#[cfg(feature = "object-store")]
mod url;

#[cfg(feature = "object-store")]
pub use store::Object;
#[cfg(feature = "object-store")]
pub use upload::Upload;
#[cfg(feature = "object-store")]
pub use url::ObjectUrl;

#[cfg(not(feature = "object-store"))]
pub use unavailable::{Object, ObjectUrl, Upload};

/// What a program does with warnings about the settings of stores.
pub static STORE_WARNINGS: OnceLock<fn(&str)> = OnceLock::new();

/// What a store says about an object.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct ObjectInfo {
    /// Its size.
    pub bytes: u64,
    /// When it was written, in seconds since 1970.
    pub modified: Option<i64>,
    /// Changes whenever the object is replaced by another one.
    pub version: Option<String>,
}

impl ObjectInfo {
    /// The text by which stored results of audits identify this state of the object. Changing it invalidates them.
    #[doc(hidden)]
    #[must_use]
    pub fn version_text(&self) -> String {
        let Self { bytes, modified, version } = self;
        let modified = modified.map_or("None".to_owned(), |seconds| format!("Some({seconds})"));
        let version = version.as_ref().map_or("None".to_owned(), |version| format!("Some({version:?})"));
        format!("ObjectInfo {{ bytes: {bytes}, modified: {modified}, version: {version} }}")
    }
}

/// How an object is protected from being deleted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ObjectLock {
    /// Who can remove the lock.
    pub mode: ObjectLockMode,
    /// For how long.
    pub duration: Duration,
}

/// Who can remove an object lock, from the weaker to the stronger.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ObjectLockMode {
    /// Users with a special permission.
    Governance,
    /// Nobody.
    Compliance,
}

impl ObjectLockMode {
    /// Its name.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Governance => "governance",
            Self::Compliance => "compliance",
        }
    }
}

/// Splits a URL after its scheme; `None` for the path of a file.
fn split_scheme(text: &str) -> Option<(&str, &str)> {
    let (scheme, rest) = text.split_once("://")?;
    let is_scheme = |byte: u8| byte.is_ascii_alphanumeric() || b"+-.".contains(&byte);
    (!scheme.is_empty() && scheme.bytes().all(is_scheme)).then_some((scheme, rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_version_text_is_that_of_stored_results() {
        let known = ObjectInfo { bytes: 5, modified: Some(7), version: Some("\"etag\"".to_owned()) };
        assert_eq!(known.version_text(), r#"ObjectInfo { bytes: 5, modified: Some(7), version: Some("\"etag\"") }"#);
        let unknown = ObjectInfo { bytes: 0, modified: None, version: None };
        assert_eq!(unknown.version_text(), "ObjectInfo { bytes: 0, modified: None, version: None }");
    }
}
