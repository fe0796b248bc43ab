//! Parses the origin of a URL, which consists of its scheme, host and port.

use std::fmt;

use veritar_io::http::Url;

const INVALID_AUTHORITY: &str = "its host is not a name or address, or its port is not a number from 1 to 65535";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Origin {
    /// Whether the scheme is `https` rather than `http`.
    pub(crate) is_https: bool,
    /// The host name or IP address, without the brackets of an IPv6 address.
    pub(crate) host: String,
    pub(crate) port: u16,
}

impl Origin {
    /// Splits a URL into its origin and the rest, which is empty or begins with `/`, `?` or `#`. The error message does
    /// not repeat the URL, because a URL can contain secrets.
    pub(crate) fn parse(url: &str) -> Result<(Self, &str), &'static str> {
        let (is_https, rest) = match (url.strip_prefix("https://"), url.strip_prefix("http://")) {
            (Some(rest), _) => (true, rest),
            (None, Some(rest)) => (false, rest),
            (None, None) => return Err("it does not begin with https:// or http://"),
        };
        let (authority, rest) = rest.split_at(rest.find(['/', '?', '#']).unwrap_or(rest.len()));
        if authority.contains('@') {
            return Err("it contains a user or password");
        }

        // The parser would drop or reinterpret other characters.
        if !authority.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_:[]".contains(&byte)) {
            return Err(INVALID_AUTHORITY);
        }

        let parsed = Url::parse(&format!("{}://{authority}", scheme(is_https))).map_err(|_| INVALID_AUTHORITY)?;
        let port = parsed.port_or_known_default().filter(|port| *port > 0).ok_or(INVALID_AUTHORITY)?;
        // The host names the series of a backup, so it keeps the user's spelling.
        let host = match authority.strip_prefix('[') {
            Some(address) => address.split(']').next(),
            None => authority.split(':').next(),
        };
        Ok((Self { is_https, host: host.unwrap_or_default().to_owned(), port }, rest))
    }

    /// Returns `HOST[:PORT]`, as used in the `Host` header.
    pub(crate) fn authority(&self) -> String {
        let host = if self.host.contains(':') { format!("[{}]", self.host) } else { self.host.clone() };
        if self.port == default_port(self.is_https) { host } else { format!("{host}:{}", self.port) }
    }
}

fn scheme(is_https: bool) -> &'static str {
    if is_https { "https" } else { "http" }
}

fn default_port(is_https: bool) -> u16 {
    if is_https { 443 } else { 80 }
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}", scheme(self.is_https), self.authority())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_are_split_and_displayed() {
        for (text, host, port, displayed, rest) in [
            ("https://a.example", "a.example", 443, "https://a.example", ""),
            ("https://A.Example", "A.Example", 443, "https://A.Example", ""),
            ("http://a.example/b?c=d", "a.example", 80, "http://a.example", "/b?c=d"),
            ("http://a.example:443?c", "a.example", 443, "http://a.example:443", "?c"),
            ("https://10.0.0.1:443/", "10.0.0.1", 443, "https://10.0.0.1", "/"),
            ("https://[2001:db8::1]:6443/x@y", "2001:db8::1", 6443, "https://[2001:db8::1]:6443", "/x@y"),
        ] {
            let (origin, left) = Origin::parse(text).unwrap();
            assert_eq!((origin.host.as_str(), origin.port, left), (host, port, rest));
            assert_eq!(origin.to_string(), displayed);
        }
    }
}
