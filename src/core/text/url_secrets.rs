//! Hides the secrets that a URL can hold, for error messages that repeat what the user typed.

const HIDDEN: &str = "***";

/// Returns `message` with the password and the query of each URL hidden. The query of a presigned URL grants access
/// just like a password.
#[must_use]
pub fn without_url_secrets(message: &str) -> String {
    let mut safe = String::with_capacity(message.len());
    for word in message.split_inclusive(char::is_whitespace) {
        let Some((scheme, rest)) = word.split_once("://") else {
            safe.push_str(word);
            continue;
        };
        let address =
            rest.trim_end_matches(|character: char| character.is_whitespace() || ":,;'\"`".contains(character));
        let punctuation = rest.strip_prefix(address).unwrap_or_default();
        let address = without_query(&without_password(address));
        safe.extend([scheme, "://", &address, punctuation]);
    }
    safe
}

/// Hides the password in the part of a URL after its scheme. People do not always encode the `/` and `@` in a
/// password, so it extends to the last `@`.
fn without_password(address: &str) -> String {
    if let Some((credentials, location)) = address.rsplit_once('@')
        && let Some((user, password)) = credentials.split_once(':')
        && !user.contains('/')
        && !is_port_and_path(password)
    {
        return format!("{user}:{HIDDEN}@{location}");
    }
    address.to_owned()
}

/// Recognises the text between `:` and `@` in an address such as `host:8443/backups/mail@night.tar`.
fn is_port_and_path(text: &str) -> bool {
    text.split_once('/').is_some_and(|(port, _)| port.parse::<u16>().is_ok())
}

fn without_query(address: &str) -> String {
    match address.split_once('?') {
        Some((location, _)) => format!("{location}?{HIDDEN}"),
        None => address.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_passwords_and_queries_are_hidden() {
        let hidden = [
            ("cannot read 'ftp://me:a/b@c?@host/x': no", "cannot read 'ftp://me:***@host/x': no"),
            ("https://host/x?sig=abc, s3://a:b@c", "https://host/x?***, s3://a:***@c"),
        ];
        for (message, expected) in hidden {
            assert_eq!(without_url_secrets(message), expected);
        }
        for harmless in ["use s3://, gs:// or a path", "abfs://box@account/x", "https://host:8443/a@b", "a:b@c?"] {
            assert_eq!(without_url_secrets(harmless), harmless);
        }
    }
}
