//! Parses the URL of a UCP, which must have the form `https://HOST[:PORT]`.
//!
//! UCP (Universal Control Plane, later MKE) is a cluster manager for Docker.

use veritar_core::escaped_short;

use crate::error::BackupError;
use crate::http::Origin;

pub(super) fn parse(text: &str) -> Result<Origin, BackupError> {
    let reason = match Origin::parse(text) {
        // The URL is not repeated, because it may contain a password.
        _ if text.contains('@') => {
            return Err(BackupError::Usage(
                "the URL of UCP contains a user or password; give https://HOST or https://HOST:PORT, and a token in a \
                 file"
                    .to_owned(),
            ));
        }
        Ok((origin, "" | "/")) if origin.is_https => return Ok(origin),
        Ok((origin, _)) if origin.is_https => "it has a path or query",
        Ok(_) => "it does not begin with https://",
        Err(reason) => reason,
    };
    Err(BackupError::Usage(format!(
        "invalid URL of UCP `{}`: {reason}; give https://HOST or https://HOST:PORT",
        escaped_short(text.as_bytes())
    )))
}

/// Returns the host in a form that is safe in file names.
pub(super) fn file_name_part(origin: &Origin) -> String {
    origin.host.replace(':', "-")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_https_without_a_path_is_accepted() {
        for text in ["https://ucp.example.org", "https://ucp.example.org/", "https://[2001:db8::1]:6443/"] {
            assert_eq!(parse(text).unwrap().to_string(), text.trim_end_matches('/'));
        }
    }

    #[test]
    fn invalid_urls_are_rejected_without_their_password() {
        for text in [
            "",
            "ucp.example.org",
            "http://ucp.example.org",
            "https://",
            "https://a/b",
            "https://a?b",
            "https://a\r\nX: y",
            "https://a b",
            "https://a:b",
            "https://a:0",
            "https://a:65536",
            "https://[::1",
            "https://::1",
            "https://[::1]443",
        ] {
            assert!(matches!(parse(text), Err(BackupError::Usage(_))), "{text}");
        }
        for text in ["https://admin:hunter2@a", "https://admin:hunter2@a/b", "http://admin:hunter2@a"] {
            let error = parse(text).unwrap_err().to_string();
            assert!(!error.contains("hunter2"), "{error}");
        }
    }
}
