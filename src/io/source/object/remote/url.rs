//! URLs of objects: `s3://BUCKET/KEY`, `gs://BUCKET/KEY`, `az://CONTAINER/KEY` and `https://HOST/PATH`.

use std::{fmt, io};

use object_store::path::Path;
use veritar_core::base_name_str;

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

/// The URL of an object or, if it ends with a slash, of a directory of objects.
///
/// `Display` and `Debug` omit the parts of a web address that may be secret: the user and password, and the query,
/// which can contain a signature.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ObjectUrl {
    pub(super) scheme: Scheme,
    /// The bucket, the Azure container, or the host and port.
    pub(super) container: String,
    /// The key without a leading slash. For a web address, this is the percent-encoded path.
    pub(super) key: String,
    /// The user and password of a web address, including the trailing `@`.
    user: String,
    /// The query of a web address, including the leading question mark.
    query: String,
    /// Whether the password of a web address seems to contain `/`, `?` or `#`. It is then unclear where the password
    /// ends, so none of the text is kept, and the URL cannot be requested.
    has_unescaped_password: bool,
}

impl ObjectUrl {
    /// Whether the URL has a user or a query, which are never printed.
    #[must_use]
    pub fn has_secret(&self) -> bool {
        !self.user.is_empty() || !self.query.is_empty() || self.has_unescaped_password
    }

    /// Parses a URL. Returns `None` if `text` is the path of a file.
    #[must_use]
    pub fn parse(text: &str) -> Option<Result<Self, String>> {
        let (name, rest) = split_scheme(text)?;
        Some(match Scheme::ALL.into_iter().find(|scheme| scheme.as_str().eq_ignore_ascii_case(name)) {
            Some(scheme) => Self::new(scheme, rest),
            None => Err(format!("{name}:// is not supported; use s3://, gs://, az://, https:// or a path")),
        })
    }

    /// Parses the URL of a directory for backups. Web addresses are rejected, because they cannot be listed. Returns
    /// `None` if `text` is a local path.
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
        if scheme.is_web() && has_unescaped_password(rest) {
            // The error is left to `web_address`. If parsing failed, the command line parser would quote the argument.
            let [container, key, user, query] = ["[secret]", "", "", ""].map(str::to_owned);
            return Ok(Self { scheme, container, key, user, query, has_unescaped_password: true });
        }

        // Only web addresses have a fragment, a query or a user. The key of an object may contain `#` and `?`.
        let rest = if scheme.is_web() { rest.split('#').next().unwrap_or_default() } else { rest };
        let (rest, query) = match rest.find('?') {
            Some(at) if scheme.is_web() => rest.split_at(at),
            _ => (rest, ""),
        };
        let (container, key) = rest.split_once('/').unwrap_or((rest, ""));
        let (user, container) = match container.rfind('@') {
            Some(at) if scheme.is_web() => container.split_at(at.saturating_add(1)),
            _ => ("", container),
        };

        if container.is_empty() {
            let wanted = if scheme.is_web() { "host" } else { "bucket" };
            return Err(format!("the URL has no {wanted}"));
        }
        if !scheme.is_web() && (key.starts_with('/') || Path::parse(key).is_err()) {
            return Err("keys with an empty part (`//`), `.` or `..` are not supported".to_owned());
        }
        let [container, key, user, query] = [container, key, user, query].map(str::to_owned);
        Ok(Self { scheme, container, key, user, query, has_unescaped_password: false })
    }

    /// Returns the last component of the key, which is empty for a directory.
    #[must_use]
    pub fn file_name(&self) -> &str {
        base_name_str(&self.key)
    }

    /// Whether the URL is a directory, which stands for all objects whose keys begin with its key.
    #[must_use]
    pub fn is_folder(&self) -> bool {
        !self.scheme.is_web() && self.file_name().is_empty()
    }

    /// Whether the URL refers to a web server, whose files cannot be listed.
    #[must_use]
    pub fn is_web(&self) -> bool {
        self.scheme.is_web()
    }

    /// Returns this URL as a directory, by appending a slash if necessary.
    #[must_use]
    pub fn folder(&self) -> Self {
        let slash = if self.is_folder() { "" } else { "/" };
        Self { key: format!("{}{slash}", self.key), ..self.clone() }
    }

    /// Returns the URL of the object `name` in the same directory. Returns `None` if the URL has a query, because a
    /// signature is valid for only one object.
    #[must_use]
    pub fn with_file_name(&self, name: &str) -> Option<Self> {
        let directory = self.key.strip_suffix(self.file_name()).unwrap_or_default();
        self.query.is_empty().then(|| Self { key: format!("{directory}{name}"), ..self.clone() })
    }

    /// Returns the URL of `a/b` for that of `a/b/c`.
    pub(crate) fn directory_as_file(&self) -> Option<Self> {
        Some(self.with_key(self.key.rsplit_once('/')?.0.to_owned()))
    }

    /// Returns the path relative to `directory`, or `None` if the object is not below it.
    #[must_use]
    pub fn below(&self, directory: &Self) -> Option<&str> {
        if self.container != directory.container {
            return None;
        }
        self.key.strip_prefix(&directory.key)
    }

    /// Returns the bucket and key in the form of an absolute path, `/BUCKET/KEY`.
    #[must_use]
    pub fn path(&self) -> String {
        format!("/{}/{}", self.container, self.key)
    }

    /// Returns the URL of another object in the same bucket.
    pub(super) fn with_key(&self, key: String) -> Self {
        Self { key, ..self.clone() }
    }

    /// Returns the complete web address, including its secret parts. Fails if it is unclear where the password ends,
    /// because a guess could send the password to the wrong host.
    pub(super) fn web_address(&self) -> io::Result<String> {
        let Self { scheme, container, key, user, query, has_unescaped_password } = self;
        if *has_unescaped_password {
            let message = "the URL has an invalid host or port, or a special character in its password; \
                           in a password, write / as %2F, ? as %3F, # as %23 and @ as %40";
            return Err(io::Error::new(io::ErrorKind::InvalidInput, message));
        }
        Ok(format!("{}://{user}{container}/{key}{query}", scheme.as_str()))
    }
}

/// Whether `address`, the text after `https://`, seems to have a password that contains `/`, `?` or `#`.
///
/// These characters end the host and port, so `user:pa/ss@host` reads as the host `user` with the port `pa`. The signs
/// of this mistake are an invalid port or a missing host, and a later `@`. With a valid host and port, as in
/// `host:8443/a@b.tar`, the `@` is part of the path.
fn has_unescaped_password(address: &str) -> bool {
    let Some((authority, rest)) = address.split_once(['/', '?', '#']) else { return false };
    if !rest.contains('@') {
        return false;
    }

    let host_and_port = authority.rsplit('@').next().unwrap_or_default();
    // The colons inside the brackets of an IPv6 address do not introduce a port.
    let after_brackets = match host_and_port.split_once(']') {
        Some((host, after)) if host.starts_with('[') => after,
        _ => host_and_port,
    };
    let has_invalid_port = after_brackets.split_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_err());
    has_invalid_port || host_and_port.is_empty()
}

impl fmt::Display for ObjectUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}/{}", self.scheme.as_str(), self.container, self.key)
    }
}

/// Prints the same text as `Display`, so that secrets never reach a log.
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
    fn paths_are_not_urls() {
        for path in ["backup.tar", "/backups/a://b", "s3:/bucket/key", "://x", "-", "./s3://x"] {
            assert!(ObjectUrl::parse(path).is_none(), "{path}");
        }
        for wrong in ["ftp://host/file", "s3:///key", "s3://bucket/a//b", "s3://bucket/a/../b", "https://", "file:///x"]
        {
            assert!(ObjectUrl::parse(wrong).unwrap().is_err(), "{wrong}");
        }
    }

    #[test]
    fn backup_directories_must_be_in_stores() {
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
        assert_eq!(
            signed.web_address().unwrap(),
            "https://user:password@host:8443/folder/a.tar?X-Amz-Signature=secret"
        );
        assert_eq!((signed.file_name(), signed.with_file_name("b")), ("a.tar", None));
    }

    #[test]
    fn unescaped_passwords_are_neither_shown_nor_sent() {
        for password in ["pa/ss", "pa?ss", "pa#ss", "/pass", "pa/s@s", "pa@/ss", "pa]/ss", "123456/ss"] {
            let unclear = url(&format!("https://user:{password}@host/a.tar"));
            assert_eq!(unclear.to_string(), "https://[secret]/", "{password}");
            assert!(unclear.web_address().is_err(), "{password}");
        }
    }

    #[test]
    fn paths_may_contain_at_signs() {
        for text in ["https://host/a@b", "https://host:8443/a@b", "https://[::1]/a@b", "http://[::1]:80/a:b@c"] {
            assert_eq!(url(text).to_string(), text);
            assert_eq!(url(text).web_address().unwrap(), text);
        }
        assert_eq!(url("https://user:pa%2Fss@host/a@b").to_string(), "https://host/a@b");
    }

    #[test]
    fn objects_have_neighbours() {
        let archive = url("S3://bucket/2026-12/a b?.tar");
        assert_eq!((archive.file_name(), archive.is_folder()), ("a b?.tar", false));
        assert_eq!(archive.with_file_name("SHA256SUMS").unwrap().to_string(), "s3://bucket/2026-12/SHA256SUMS");
        assert_eq!(archive.path(), "/bucket/2026-12/a b?.tar");
        for (text, directory) in
            [("gs://bucket", "gs://bucket/"), ("gs://bucket/", "gs://bucket/"), ("az://b/x", "az://b/x/")]
        {
            assert_eq!(url(text).folder(), url(directory), "{text}");
            assert!(url(directory).is_folder());
            assert_eq!(url(directory).with_file_name("y").unwrap().to_string(), format!("{directory}y"));
        }
    }
}
