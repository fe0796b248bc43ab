//! Sends requests to UCP and to monitoring services.

mod origin;
mod tls;

pub(crate) use origin::Origin;
pub use tls::TrustedCas;

use tracing::debug;
use veritar_io::http::{Client, Request, RequestError, Response};

/// Sends a request. Only its `origin` is logged, because the rest of a URL can be a secret.
pub(crate) fn send(client: &Client, origin: &Origin, request: &Request<'_>) -> Result<Response, RequestError> {
    debug!("sending a request to {origin}");
    client.send(request).inspect(|response| debug!("{origin} has answered with status {}", response.status()))
}
