//! Defines the reasons why an HTTP request can fail without a usable response. The messages give no advice, because the
//! right advice depends on the server. The caller adds it.

use std::time::Duration;
use std::{fmt, io};

use rustls::CertificateError;
use veritar_core::escaped_message;

use super::MAX_BODY_BYTES;

/// The error of a request that got no usable response.
#[derive(Debug)]
pub(crate) struct RequestError {
    pub(crate) cause: RequestFailure,
    /// Whether the server may have received the request.
    pub(crate) was_sent: bool,
}

#[derive(Debug)]
pub(crate) enum RequestFailure {
    /// veritar was asked to stop.
    Stopped,
    /// The host name could not be resolved.
    Resolve(io::Error),
    Connect(io::Error),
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
    TooLarge,
    InvalidHttp(String),
}

/// The reason why the socket stopped waiting. It is wrapped in an [`io::Error`] so that it can pass through the TLS
/// layer.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Interrupt {
    Stop,
    Idle(Duration),
    Deadline(Duration),
}

impl fmt::Display for Interrupt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Stop => "veritar was asked to stop",
            Self::Idle(_) => "no data received",
            Self::Deadline(_) => "request timed out",
        })
    }
}

impl std::error::Error for Interrupt {}

impl From<io::Error> for RequestFailure {
    fn from(error: io::Error) -> Self {
        let inner = error.get_ref();
        if let Some(interrupt) = inner.and_then(|inner| inner.downcast_ref::<Interrupt>()) {
            return match *interrupt {
                Interrupt::Stop => Self::Stopped,
                Interrupt::Idle(timeout) => Self::IdleTimeout(timeout),
                Interrupt::Deadline(timeout) => Self::RequestTimeout(timeout),
            };
        }
        if let Some(tls) = inner.and_then(|inner| inner.downcast_ref::<rustls::Error>()) {
            return Self::Tls(tls.clone());
        }
        if error.kind() == io::ErrorKind::UnexpectedEof { Self::Truncated } else { Self::Connection(error) }
    }
}

impl RequestFailure {
    /// Returns whether a retry can succeed.
    pub(crate) fn is_temporary(&self) -> bool {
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
            _ if is_ca_certificate(error) => "the server uses a CA certificate as its own (self-signed)".to_owned(),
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
pub(crate) fn is_ca_certificate(error: &rustls::Error) -> bool {
    error.to_string().contains("CaUsedAsEndEntity")
}
