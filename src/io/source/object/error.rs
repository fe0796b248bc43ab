//! Explains the errors of stores: what the store says, and the next step. Addresses are left out, because they can contain signatures.

use std::error::Error;
use std::io;

use object_store::client::HttpError;

/// Characters of an answer that are shown.
const MAX_REASON_CHARS: usize = 200;

/// How the library begins the description of an answer.
const STATUS: &str = "Server returned non-2xx status code: ";

/// What to do about errors with these codes of S3, Google Cloud Storage and Azure.
const ADVICE: &[(&[&str], &str)] = &[
    (
        &["ExpiredToken", "ExpiredTokenException", "RequestExpired", "TokenRefreshRequired"],
        "the credentials have expired: renew them, and run it again",
    ),
    (
        &["InvalidAccessKeyId", "SignatureDoesNotMatch", "InvalidToken", "AuthenticationFailed", "InvalidSecurity"],
        "check the credentials, and that they belong to this store",
    ),
    (&["AccessDenied", "AuthorizationFailure", "AuthorizationPermissionMismatch"], "these credentials do not allow it"),
    (
        &["ObjectLockConfigurationNotFoundError"],
        "turn on object lock for the bucket (`aws s3api put-object-lock-configuration`), or leave out --object-lock",
    ),
    (&["RequestTimeTooSkewed"], "set the clock of this machine"),
    (&["NoSuchBucket", "ContainerNotFound"], "check the name of the bucket"),
    (
        &["PermanentRedirect", "AuthorizationHeaderMalformed", "IllegalLocationConstraintException"],
        "set AWS_REGION to the region of the bucket",
    ),
    (&["SlowDown", "ServerBusy", "InternalError", "ServiceUnavailable"], "try again later"),
];

/// A list that ends early, with no way to ask for the rest. Its archives would be missing without a word.
#[derive(Debug, thiserror::Error)]
#[error("the store sent a part of the list, and no token for the rest; update the store, or verify smaller folders")]
pub(super) struct IncompleteList;

/// Whether there was no answer.
pub(super) fn is_connection_error(error: &object_store::Error) -> bool {
    chain(error).any(|cause| cause.is::<HttpError>())
}

/// The error for users.
pub(super) fn explained(error: &object_store::Error) -> io::Error {
    use object_store::Error as Store;
    let kind = match error {
        Store::NotFound { .. } => io::ErrorKind::NotFound,
        Store::PermissionDenied { .. } | Store::Unauthenticated { .. } => io::ErrorKind::PermissionDenied,
        Store::AlreadyExists { .. } => io::ErrorKind::AlreadyExists,
        _ => io::ErrorKind::Other,
    };
    // Only the last cause is free of addresses.
    let cause = chain(error).last().map(ToString::to_string).unwrap_or_default();
    if let Some(incomplete) = chain(error).find_map(|cause| cause.downcast_ref::<IncompleteList>()) {
        return io::Error::other(incomplete.to_string());
    }
    if is_connection_error(error) {
        return io::Error::new(kind, format!("no answer from the store: {cause}; check the network and the address"));
    }
    // An error of this module has passed through the library.
    if let Some(own) = chain(error).find_map(|cause| cause.downcast_ref::<io::Error>()) {
        return io::Error::new(own.kind(), own.to_string());
    }
    refused(kind, &cause)
}

/// The error for settings that the library refuses. `prefix` begins the names of their variables.
pub(super) fn invalid_settings(error: &object_store::Error, prefix: &str) -> io::Error {
    let cause = chain(error).last().map(ToString::to_string).unwrap_or_default();
    let message =
        format!("the settings of the store are incomplete or invalid: {cause}; check the variables {prefix}…");
    io::Error::new(io::ErrorKind::InvalidInput, message)
}

/// The error for an answer to a request of our own.
pub(super) fn explained_answer(kind: io::ErrorKind, status: impl std::fmt::Display, body: &str) -> io::Error {
    refused(kind, &format!("{STATUS}{status}: {body}"))
}

fn refused(kind: io::ErrorKind, cause: &str) -> io::Error {
    let Some(code) = element(cause, "Code") else {
        let message = match kind {
            io::ErrorKind::NotFound => "there is no such object".to_owned(),
            io::ErrorKind::PermissionDenied => "access was denied; check the credentials".to_owned(),
            _ => reason(cause),
        };
        return io::Error::new(kind, message);
    };
    let said = element(cause, "Message").and_then(|text| text.lines().next()).unwrap_or_default();
    let said: String = said.trim_end_matches('.').chars().take(MAX_REASON_CHARS).collect();
    let advice = ADVICE.iter().find(|(codes, _)| codes.contains(&code)).map(|(_, advice)| format!("; {advice}"));
    io::Error::new(kind, format!("the store answered {code}: {said}{}", advice.unwrap_or_default()))
}

/// Describes an answer without an error code of a store, for example from a proxy.
fn reason(cause: &str) -> String {
    if let Some(answer) = cause.strip_prefix(STATUS) {
        let status = answer.split(": ").next().unwrap_or_default();
        return format!("the server answered {status}; try again later, or check the address");
    }
    let cause: String = cause.chars().take(MAX_REASON_CHARS).collect();
    format!("unexpected answer from the server: {cause}; download the file, and verify it there")
}

/// An error, and what caused it.
fn chain(error: &object_store::Error) -> impl Iterator<Item = &(dyn Error + 'static)> {
    std::iter::successors(Some(error as &(dyn Error + 'static)), |error| (*error).source())
}

/// The text of an XML element without attributes.
pub(super) fn element<'a>(xml: &'a str, name: &str) -> Option<&'a str> {
    let (_, rest) = xml.split_once(&format!("<{name}>"))?;
    Some(rest.split_once("</")?.0)
}
