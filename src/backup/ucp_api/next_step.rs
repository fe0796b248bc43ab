//! Chooses the advice to give when a request to UCP got no usable response.
//!
//! UCP (Universal Control Plane, later MKE) is a cluster manager for Docker.

use std::io;

use rustls::CertificateError as Certificate;
use veritar_io::http::{RequestFailure, is_ca_certificate};

/// Returns what the user should do after this failure.
pub(super) fn next_step(failure: &RequestFailure) -> &'static str {
    match failure {
        RequestFailure::Stopped => "retry later",
        RequestFailure::Resolve(_) => "check the host name and the DNS settings of this machine",
        RequestFailure::Connect(error) if error.kind() == io::ErrorKind::TimedOut => {
            "check the address, and whether a firewall blocks it"
        }
        RequestFailure::Connect(_) => "check address and port, and that the UCP controller is running",
        RequestFailure::Tls(error) => after_tls_error(error),
        RequestFailure::Connection(_) | RequestFailure::Truncated => {
            "check whether the UCP controller or its load balancer restarted, then retry"
        }
        RequestFailure::IdleTimeout(_) => "check the load and the log of the UCP controller",
        RequestFailure::RequestTimeout(_) => "check the load of the UCP controller and the network",
        RequestFailure::NoResponse => "check that this is the port of the UCP controller, and its log",
        RequestFailure::TooLarge => "check that this is the address of UCP",
        RequestFailure::InvalidHttp(_) => "check that this is the address and port of UCP",
    }
}

fn after_tls_error(error: &rustls::Error) -> &'static str {
    match error {
        rustls::Error::InvalidCertificate(certificate) => match certificate {
            // Every UCP gives its CA the same name, so the CA of a different UCP causes a bad signature instead of an
            // unknown issuer.
            Certificate::UnknownIssuer | Certificate::BadSignature => {
                "get the CA certificate of this UCP from a manager, or from https://HOST/ca over a trusted channel, and \
                 set --ca"
            }
            Certificate::NotValidForName | Certificate::NotValidForNameContext { .. } => {
                "use one of its names, or add this one to UCP's certificate (--san)"
            }
            Certificate::Expired | Certificate::ExpiredContext { .. } => {
                "renew it, and check the clock of this machine"
            }
            Certificate::NotValidYet | Certificate::NotValidYetContext { .. } => "check the clocks of both machines",
            _ if is_ca_certificate(error) => "get a copy of it over a trusted channel, and set --ca",
            _ => "replace it",
        },
        rustls::Error::InvalidMessage(_) => "check that this is the port of the UCP controller",
        rustls::Error::AlertReceived(_) | rustls::Error::PeerIncompatible(_) => {
            "check its log and its TLS settings (1.2 or 1.3)"
        }
        _ => "check the server's log",
    }
}
