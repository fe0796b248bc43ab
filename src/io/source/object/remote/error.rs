//! Turns the errors of object stores into messages that give the reason and the next step. The messages never include
//! URLs, because those can contain signatures.

use std::error::Error;
use std::io;

use object_store::client::HttpError;

/// The maximum number of characters that a message quotes from a response.
const MAX_REASON_CHARS: usize = 200;

/// The text with which `object_store` begins its description of an error response.
const STATUS_PREFIX: &str = "Server returned non-2xx status code: ";

/// Advice for the error codes of S3, Google Cloud Storage and Azure.
const ADVICE: &[(&[&str], &str)] = &[
    (
        &["ExpiredToken", "ExpiredTokenException", "RequestExpired", "TokenRefreshRequired"],
        "renew the expired credentials and try again",
    ),
    (
        &["InvalidAccessKeyId", "SignatureDoesNotMatch", "InvalidToken", "AuthenticationFailed", "InvalidSecurity"],
        "check the credentials, and that they belong to this store",
    ),
    (
        &["AccessDenied", "AuthorizationFailure", "AuthorizationPermissionMismatch"],
        "use credentials that allow this operation",
    ),
    (
        &["ObjectLockConfigurationNotFoundError"],
        "turn on object lock for the bucket (`aws s3api put-object-lock-configuration`), or leave out --object-lock",
    ),
    (&["RequestTimeTooSkewed"], "correct the clock of this machine"),
    (&["NoSuchBucket", "ContainerNotFound"], "check the name of the bucket"),
    (
        &["PermanentRedirect", "AuthorizationHeaderMalformed", "IllegalLocationConstraintException"],
        "set AWS_REGION to the region of the bucket",
    ),
    (&["RequestTimeout", "SlowDown", "ServerBusy", "InternalError", "ServiceUnavailable"], "try again later"),
];

/// A truncated listing without a continuation token. If it were accepted, archives would be skipped silently.
#[derive(Debug, thiserror::Error)]
#[error(
    "the store sent an incomplete listing without a continuation token; update the store, or verify smaller \
     directories"
)]
pub(super) struct IncompleteList;

/// The answer of a store that cannot write an object only if it is new.
#[derive(Debug, thiserror::Error)]
#[error("the store does not support conditional writes")]
pub(super) struct NoConditionalWrites;

/// Whether the store has refused the condition of a write, or `AWS_CONDITIONAL_PUT` has switched such writes off.
pub(super) fn lacks_conditional_writes(error: &object_store::Error) -> bool {
    matches!(error, object_store::Error::NotImplemented { .. })
        || causes(error).any(|cause| cause.is::<NoConditionalWrites>())
}

/// Whether the request failed without any response from the server.
pub(super) fn is_connection_error(error: &object_store::Error) -> bool {
    causes(error).any(|cause| cause.is::<HttpError>())
}

/// Converts an error of `object_store` into one with a message for users.
pub(super) fn explained(error: &object_store::Error) -> io::Error {
    use object_store::Error as Store;
    let kind = match error {
        Store::NotFound { .. } => io::ErrorKind::NotFound,
        Store::PermissionDenied { .. } | Store::Unauthenticated { .. } => io::ErrorKind::PermissionDenied,
        Store::AlreadyExists { .. } => io::ErrorKind::AlreadyExists,
        _ => io::ErrorKind::Other,
    };
    // Only the innermost cause contains no URL.
    let cause = causes(error).last().map(ToString::to_string).unwrap_or_default();
    if let Some(incomplete) = causes(error).find_map(|cause| cause.downcast_ref::<IncompleteList>()) {
        return io::Error::other(incomplete.to_string());
    }
    if is_connection_error(error) {
        let advice = if cause.contains("CaUsedAsEndEntity") {
            "the server's certificate is self-signed, so name a copy of it in AWS_CA_BUNDLE"
        } else if cause.contains("certificate") {
            "check the server's certificate, and name a private authority in AWS_CA_BUNDLE"
        } else {
            "check the network and the address"
        };
        return io::Error::new(kind, format!("no answer from the store: {cause}; {advice}"));
    }
    // One of our own errors, which `object_store` has wrapped, already has a suitable message.
    if let Some(io_error) = causes(error).find_map(|cause| cause.downcast_ref::<io::Error>()) {
        return io::Error::new(io_error.kind(), io_error.to_string());
    }
    refused(kind, &cause)
}

/// Describes settings that `object_store` rejects. `prefix` is the common start of their variable names, such as
/// `AWS_`.
pub(super) fn invalid_settings(error: &object_store::Error, prefix: &str) -> io::Error {
    let cause = causes(error).last().map(ToString::to_string).unwrap_or_default();
    let message =
        format!("the settings of the store are incomplete or invalid: {cause}; check the variables {prefix}…");
    io::Error::new(io::ErrorKind::InvalidInput, message)
}

/// Describes an error response to a request that was sent without `object_store`.
pub(super) fn explained_answer(kind: io::ErrorKind, status: impl std::fmt::Display, body: &str) -> io::Error {
    refused(kind, &format!("{STATUS_PREFIX}{status}: {body}"))
}

/// Describes an error response by the code and message in its XML body, and adds advice for known codes.
fn refused(kind: io::ErrorKind, cause: &str) -> io::Error {
    let Some(code) = element(cause, "Code") else {
        let message = match kind {
            io::ErrorKind::NotFound => "there is no such object".to_owned(),
            io::ErrorKind::PermissionDenied => "access was denied; check the credentials".to_owned(),
            _ => reason(cause),
        };
        return io::Error::new(kind, message);
    };
    if ["InvalidObjectState", "BlobArchived", "BlobBeingRehydrated"].contains(&code) {
        return io::Error::new(kind, super::InColdStorage);
    }
    let store_message = element(cause, "Message").and_then(|text| text.lines().next()).unwrap_or_default();
    let store_message: String = store_message.trim_end_matches('.').chars().take(MAX_REASON_CHARS).collect();
    let advice = ADVICE.iter().find(|(codes, _)| codes.contains(&code)).map(|(_, advice)| format!("; {advice}"));
    io::Error::new(kind, format!("the store answered {code}: {store_message}{}", advice.unwrap_or_default()))
}

/// Describes a response without the error code of a store, for example one from a proxy.
fn reason(cause: &str) -> String {
    if let Some(answer) = cause.strip_prefix(STATUS_PREFIX) {
        let status = answer.split(": ").next().unwrap_or_default();
        return format!("the server answered {status}; try again later, or check the address");
    }
    // `object_store` ends some texts with the path in the store, which is empty on a web server.
    let cause: String = cause.trim_end_matches(" by ").chars().take(MAX_REASON_CHARS).collect();
    format!("unexpected answer from the server: {cause}; download the file and verify the local copy")
}

/// Iterates over an error and its causes, from the outermost to the innermost.
fn causes(error: &object_store::Error) -> impl Iterator<Item = &(dyn Error + 'static)> {
    std::iter::successors(Some(error as &(dyn Error + 'static)), |error| (*error).source())
}

/// Returns the text of the first XML element called `name`. The element must have no attributes.
pub(super) fn element<'a>(xml: &'a str, name: &str) -> Option<&'a str> {
    let (_, rest) = xml.split_once(&format!("<{name}>"))?;
    Some(rest.split_once("</")?.0)
}
