//! URLs of objects: `s3://BUCKET/KEY`, `gs://BUCKET/KEY`, `az://CONTAINER/KEY` and `https://HOST/PATH`.

use std::fmt;

use object_store::path::Path;
use veritar_core::last_name_str;

use super::split_scheme;

/// The kind of store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Scheme {
    S3,
    Google,
    Azure,
    Http,
    Https,
}

impl Scheme {
    const ALL: [Self; 5] = [Self::S3, Self::Google, Self::Azure, Self::Http, Self::Https];

    fn as_str(self) -> &'static str {
        match self {
            Self::S3 => "s3",
            Self::Google => "gs",
            Self::Azure => "az",
            Self::Http => "http",
            Self::Https => "https",
        }
    }

    pub(super) fn is_web(self) -> bool {
        matches!(self, Self::Http | Self::Https)
    }
}

/// Where an object is; or a folder of objects, if it ends with a slash.
///
/// The text is shown without what may be secret: the user of a web address, and its query, which can be a signature.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ObjectUrl {
    pub(super) scheme: Scheme,
    /// Bucket, container, or host with port.
    pub(super) container: String,
    /// Without a slash at its start. That of a web address is encoded.
    pub(super) key: String,
    /// User and password of a web address, with the `@` behind them.
    user: String,
    /// Query of a web address, with its question mark.
    query: String,
}

impl ObjectUrl {
    /// Parses a URL; `None` if `text` is the path of a file.
    #[must_use]
    pub fn parse(text: &str) -> Option<Result<Self, String>> {
        let (name, rest) = split_scheme(text)?;
        Some(match Scheme::ALL.into_iter().find(|scheme| scheme.as_str().eq_ignore_ascii_case(name)) {
            Some(scheme) => Self::new(scheme, rest),
            None => Err(format!("{name}:// is not supported; use s3://, gs://, az://, https:// or a path")),
        })
    }

    /// Parses the URL of a folder for backups, which web servers do not have; `None` if `text` is a path.
    #[must_use]
    pub fn parse_folder(text: &str) -> Option<Result<Self, String>> {
        let (name, _) = split_scheme(text)?;
        let is_store = |scheme: Scheme| !scheme.is_web() && scheme.as_str().eq_ignore_ascii_case(name);
        if !Scheme::ALL.into_iter().any(is_store) {
            return Some(Err(format!("{name}:// is not supported here; use s3://, gs://, az:// or a path")));
        }
        Self::parse(text).map(|url| Ok(url?.folder()))
    }

    fn new(scheme: Scheme, rest: &str) -> Result<Self, String> {
        // The keys of objects may contain question marks.
        let rest = if scheme.is_web() { rest.split('#').next().unwrap_or_default() } else { rest };
        let (rest, query) = match rest.find('?').filter(|_| scheme.is_web()) {
            Some(at) => rest.split_at(at),
            None => (rest, ""),
        };
        let (container, key) = rest.split_once('/').unwrap_or((rest, ""));
        let (user, container) = match container.rfind('@').filter(|_| scheme.is_web()) {
            Some(at) => container.split_at(at.saturating_add(1)),
            None => ("", container),
        };
        if container.is_empty() {
            let wanted = if scheme.is_web() { "host" } else { "bucket" };
            return Err(format!("the URL has no {wanted}"));
        }
        if !scheme.is_web() && (key.starts_with('/') || Path::parse(key).is_err()) {
            return Err("keys with an empty part (`//`), `.` or `..` are not supported".to_owned());
        }
        let [container, key, user, query] = [container, key, user, query].map(str::to_owned);
        Ok(Self { scheme, container, key, user, query })
    }

    /// The last part of the path; empty for a folder.
    #[must_use]
    pub fn file_name(&self) -> &str {
        last_name_str(&self.key)
    }

    /// Whether it stands for all objects whose keys begin with it.
    #[must_use]
    pub fn is_folder(&self) -> bool {
        !self.scheme.is_web() && self.file_name().is_empty()
    }

    /// Whether it is on a web server, which has no list of its files.
    #[must_use]
    pub fn is_web(&self) -> bool {
        self.scheme.is_web()
    }

    /// The same as a folder.
    #[must_use]
    pub fn folder(&self) -> Self {
        let slash = if self.is_folder() { "" } else { "/" };
        Self { key: format!("{}{slash}", self.key), ..self.clone() }
    }

    /// The object `name` in the same folder. `None` if the URL has a query, because a signature is valid for one object only.
    #[must_use]
    pub fn with_file_name(&self, name: &str) -> Option<Self> {
        let folder = self.key.strip_suffix(self.file_name()).unwrap_or_default();
        self.query.is_empty().then(|| Self { key: format!("{folder}{name}"), ..self.clone() })
    }

    /// Its path in `folder`; `None` if it is not there.
    #[must_use]
    pub fn below(&self, folder: &Self) -> Option<&str> {
        self.key.strip_prefix(&folder.key).filter(|_| self.container == folder.container)
    }

    /// Bucket and key as the absolute path of a file.
    #[must_use]
    pub fn path(&self) -> String {
        format!("/{}/{}", self.container, self.key)
    }

    /// An object in the same bucket.
    pub(super) fn with_key(&self, key: String) -> Self {
        Self { key, ..self.clone() }
    }

    /// The complete address on a web server.
    pub(super) fn web_address(&self) -> String {
        let Self { scheme, container, key, user, query } = self;
        format!("{}://{user}{container}/{key}{query}", scheme.as_str())
    }
}

impl fmt::Display for ObjectUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}/{}", self.scheme.as_str(), self.container, self.key)
    }
}

/// The same text as `Display`, so that no log has the secrets.
impl fmt::Debug for ObjectUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn url(text: &str) -> ObjectUrl {
        ObjectUrl::parse(text).unwrap().unwrap()
    }

    #[test]
    fn paths_are_no_urls() {
        for path in ["backup.tar", "/backups/a://b", "s3:/bucket/key", "://x", "-", "./s3://x"] {
            assert!(ObjectUrl::parse(path).is_none(), "{path}");
        }
        for wrong in ["ftp://host/file", "s3:///key", "s3://bucket/a//b", "s3://bucket/a/../b", "https://", "file:///x"]
        {
            assert!(ObjectUrl::parse(wrong).unwrap().is_err(), "{wrong}");
        }
    }

    #[test]
    fn backups_have_folders_in_stores_only() {
        assert_eq!(ObjectUrl::parse_folder("S3://bucket/a"), Some(Ok(url("s3://bucket/a/"))));
        assert_eq!(ObjectUrl::parse_folder("/backups"), None);
        for text in ["ftp://host/folder", "https://host/folder/", "http://host/"] {
            let error = ObjectUrl::parse_folder(text).unwrap().unwrap_err();
            assert!(
                error.contains("s3://") && !error.contains("use https://") && !error.contains(", https://"),
                "{error}"
            );
        }
    }

    #[test]
    fn secrets_are_not_shown() {
        let signed = url("https://user:password@host:8443/folder/a.tar?X-Amz-Signature=secret#part");
        assert_eq!(signed.to_string(), "https://host:8443/folder/a.tar");
        assert_eq!(format!("{signed:?}"), signed.to_string());
        assert_eq!(signed.web_address(), "https://user:password@host:8443/folder/a.tar?X-Amz-Signature=secret");
        assert_eq!((signed.file_name(), signed.with_file_name("b")), ("a.tar", None));
    }

    #[test]
    fn objects_have_neighbours() {
        let archive = url("S3://bucket/2026-12/a b?.tar");
        assert_eq!((archive.file_name(), archive.is_folder()), ("a b?.tar", false));
        assert_eq!(archive.with_file_name("SHA256SUMS").unwrap().to_string(), "s3://bucket/2026-12/SHA256SUMS");
        assert_eq!(archive.path(), "/bucket/2026-12/a b?.tar");
        for (text, folder) in
            [("gs://bucket", "gs://bucket/"), ("gs://bucket/", "gs://bucket/"), ("az://b/x", "az://b/x/")]
        {
            assert_eq!(url(text).folder(), url(folder), "{text}");
            assert!(url(folder).is_folder());
            assert_eq!(url(folder).with_file_name("y").unwrap().to_string(), format!("{folder}y"));
        }
    }
}
