//! Reads and writes objects in S3, Google Cloud Storage and Azure Blob Storage, and reads files on web servers.

use std::sync::OnceLock;
use std::time::Duration;

#[cfg(feature = "object-store")]
mod remote;
#[cfg(not(feature = "object-store"))]
mod unavailable;

#[cfg(feature = "object-store")]
pub use remote::{Object, ObjectUrl, Upload};
#[cfg(not(feature = "object-store"))]
pub use unavailable::{Object, ObjectUrl, Upload};

/// The function that shows warnings about the settings of stores. If the program sets none, the warnings are dropped.
pub static STORE_WARNINGS: OnceLock<fn(&str)> = OnceLock::new();

/// The metadata that a store reports for an object.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct ObjectInfo {
    /// The size of the object.
    pub bytes: u64,
    /// The time of the last write, in seconds since 1970.
    pub modified: Option<i64>,
    /// An identifier, usually the ETag, that changes whenever the object is replaced.
    pub version: Option<String>,
}

impl ObjectInfo {
    /// Returns the text by which stored audit results identify this version of the object. Changing the format
    /// invalidates those results.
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
    /// How long the lock lasts.
    pub duration: Duration,
}

/// Determines who can remove an object lock. The weaker mode sorts first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ObjectLockMode {
    /// Users with a special permission can remove the lock.
    Governance,
    /// Nobody can remove the lock.
    Compliance,
}

impl ObjectLockMode {
    /// Returns the name of the mode in lower case.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Governance => "governance",
            Self::Compliance => "compliance",
        }
    }
}

/// Splits a URL into its scheme and the text after `://`. Returns `None` for the path of a file.
fn split_scheme(text: &str) -> Option<(&str, &str)> {
    let (scheme, rest) = text.split_once("://")?;
    let is_scheme = |byte: u8| byte.is_ascii_alphanumeric() || b"+-.".contains(&byte);
    (!scheme.is_empty() && scheme.bytes().all(is_scheme)).then_some((scheme, rest))
}

/// The answer of a store whose object must be restored from an archive tier, such as Glacier, before it can be read.
#[derive(Debug, thiserror::Error)]
#[error("it is in cold storage; ask the store to restore it first, as with `aws s3api restore-object`")]
struct InColdStorage;

/// Whether a read has failed because the object is in cold storage.
pub fn is_in_cold_storage(error: &std::io::Error) -> bool {
    error.get_ref().is_some_and(|inner| inner.is::<InColdStorage>())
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
