//! Defines the reasons why an HTTP request can fail without a usable response. The messages give no advice, because the
//! right advice depends on the server. The caller adds it.

use std::error::Error;
use std::time::Duration;
use std::{fmt, io};

use rustls::CertificateError;
use veritar_core::escaped_message;

use super::MAX_BODY_BYTES;

/// The error of a request that got no usable response.
#[derive(Debug)]
pub struct RequestError {
    /// The reason for the failure.
    pub cause: RequestFailure,
    /// Whether the server may have received the request.
    pub was_sent: bool,
}

/// The reason why a request failed.
#[derive(Debug)]
pub enum RequestFailure {
    /// veritar was asked to stop.
    Stopped,
    /// The host name could not be resolved.
    Resolve(io::Error),
    /// No connection was established.
    Connect(io::Error),
    /// TLS has failed.
    Tls(rustls::Error),
    /// The connection was lost.
    Connection(io::Error),
    /// The server sent nothing for this long.
    IdleTimeout(Duration),
    /// The whole request took longer than this.
    RequestTimeout(Duration),
    /// The connection was closed before the response.
    NoResponse,
    /// The connection was closed in the middle of the response.
    Truncated,
    /// The response exceeds a limit.
    TooLarge,
    /// The response is no valid HTTP.
    InvalidHttp(String),
}

impl Error for RequestFailure {}

/// Returns the cause of an error. An [`io::Error`] does not count the error that it wraps as its source.
fn cause_of<'e>(error: &&'e (dyn Error + 'static)) -> Option<&'e (dyn Error + 'static)> {
    match error.downcast_ref::<io::Error>() {
        Some(wrapper) => Some(wrapper.get_ref()?),
        None => (*error).source(),
    }
}

impl From<reqwest::Error> for RequestFailure {
    fn from(error: reqwest::Error) -> Self {
        // A URL can be a secret.
        let error = error.without_url();
        let causes = || std::iter::successors(Some(&error as &(dyn Error + 'static)), cause_of);
        if let Some(tls) = causes().find_map(|cause| cause.downcast_ref::<rustls::Error>()) {
            return Self::Tls(tls.clone());
        }
        let reason = causes().last().map(ToString::to_string).unwrap_or_default();
        let kind = causes().filter_map(|cause| cause.downcast_ref::<io::Error>()).last().map(io::Error::kind);
        match (causes().find_map(|cause| cause.downcast_ref::<hyper::Error>()), kind) {
            _ if error.is_connect() && error.is_timeout() => Self::Connect(io::ErrorKind::TimedOut.into()),
            // reqwest has no type for this error.
            _ if causes().any(|cause| cause.to_string() == "dns error") => Self::Resolve(io::Error::other(reason)),
            _ if error.is_connect() || error.is_builder() => Self::Connect(io::Error::other(reason)),
            (Some(http), _) if http.is_incomplete_message() => Self::NoResponse,
            (Some(http), _) if http.is_parse() => Self::InvalidHttp(reason),
            (_, Some(io::ErrorKind::UnexpectedEof)) => Self::Truncated,
            (_, Some(io::ErrorKind::InvalidData | io::ErrorKind::InvalidInput)) => Self::InvalidHttp(reason),
            _ => Self::Connection(io::Error::other(reason)),
        }
    }
}

impl RequestFailure {
    /// Returns whether a retry can succeed.
    pub fn is_temporary(&self) -> bool {
        match self {
            Self::Stopped | Self::TooLarge | Self::InvalidHttp(_) => false,
            Self::Tls(error) => !matches!(error, rustls::Error::InvalidCertificate(_)),
            _ => true,
        }
    }
}

impl fmt::Display for RequestFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Stopped => f.write_str("veritar was asked to stop"),
            Self::Resolve(error) => write!(f, "host not found ({error})"),
            Self::Connect(error) if error.kind() == io::ErrorKind::TimedOut => f.write_str("connection timed out"),
            Self::Connect(error) => write!(f, "no connection ({error})"),
            Self::Tls(error) => f.write_str(&escaped_message(&tls_reason(error))),
            Self::Connection(error) => write!(f, "connection lost ({error})"),
            Self::IdleTimeout(timeout) => write!(f, "no response for {} seconds", timeout.as_secs_f64()),
            Self::RequestTimeout(timeout) => write!(f, "response incomplete after {} seconds", timeout.as_secs_f64()),
            Self::NoResponse => f.write_str("connection closed without a response"),
            Self::Truncated => f.write_str("response truncated"),
            Self::TooLarge => write!(f, "response larger than {} MiB", MAX_BODY_BYTES >> 20),
            Self::InvalidHttp(reason) => write!(f, "invalid HTTP response ({})", escaped_message(reason)),
        }
    }
}

fn tls_reason(error: &rustls::Error) -> String {
    use CertificateError as Certificate;
    match error {
        rustls::Error::InvalidCertificate(certificate) => match certificate {
            Certificate::UnknownIssuer | Certificate::BadSignature => {
                "the server's certificate was not issued by a trusted CA".to_owned()
            }
            Certificate::NotValidForName | Certificate::NotValidForNameContext { .. } => {
                format!("the server's certificate is for another name ({error})")
            }
            Certificate::Expired | Certificate::ExpiredContext { .. } => {
                format!("the server's certificate has expired ({error})")
            }
            Certificate::NotValidYet | Certificate::NotValidYetContext { .. } => {
                format!("the server's certificate is not valid yet ({error})")
            }
            _ if is_ca_certificate(error) => "the server's certificate is self-signed, and is not trusted".to_owned(),
            _ => format!("the server's certificate is invalid ({error})"),
        },
        rustls::Error::InvalidMessage(_) => format!("the server does not speak TLS ({error})"),
        rustls::Error::AlertReceived(_) | rustls::Error::PeerIncompatible(_) => {
            format!("the server rejected the TLS connection ({error})")
        }
        _ => format!("TLS connection failed ({error})"),
    }
}

/// Returns whether the server presented a CA certificate as its server certificate. rustls has no variant for this
/// error, so it is recognised by its text.
pub fn is_ca_certificate(error: &rustls::Error) -> bool {
    error.to_string().contains("CaUsedAsEndEntity")
}
