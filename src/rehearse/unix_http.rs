//! Sends requests to a Docker engine or a registry on a Unix socket.

use std::io::{self, Read as _};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use serde_json::Value;
use veritar_io::http::{Client, Request, Response, Route, Timeouts, Trust};

/// The size limit of a response body. It is more than the object lists of the largest Swarm need.
const MAX_BYTES: u64 = 1 << 30;
/// The timeout is long, because a restored Swarm manager does not answer until it has become the leader.
const TIMEOUT: Duration = Duration::from_secs(60);

/// An HTTP server, identified by the path of its socket.
pub(super) struct Server(pub(super) PathBuf);

/// The reason why a Docker engine has not carried out a request.
#[derive(Debug, thiserror::Error)]
pub(super) enum EngineError {
    #[error("no answer from the engine: {0}")]
    NoAnswer(io::Error),
    #[error("{message} (status {status})")]
    Rejected { message: String, status: u16 },
}

impl Server {
    /// Sends a request such as `GET /info`, and returns the status and a reader for the body.
    pub(super) fn send(
        &self,
        request: &str,
        headers: &[(&'static str, &[u8])],
        body: &str,
    ) -> io::Result<(u16, Response)> {
        let (method, path) = request.split_once(' ').unwrap_or_default();
        let (method, url) = (method.parse().map_err(io::Error::other)?, format!("http://localhost{path}"));
        let timeouts = Timeouts { connect: TIMEOUT, idle: TIMEOUT, request: Duration::MAX };
        let client =
            Client { route: Route::Socket(self.0.clone()), trust: Trust::default(), timeouts, stop: Arc::default() };
        let response = client.send(&Request { method, url, headers, body: body.as_bytes() });
        response.map(|response| (response.status(), response)).map_err(|error| io::Error::other(error.cause))
    }

    /// Sends a request to a Docker engine, and returns the JSON response.
    pub(super) fn request(&self, request: &str, body: &str) -> Result<Value, EngineError> {
        let exchange = || -> io::Result<_> {
            let (status, answer) = self.send(request, &[("content-type", b"application/json")], body)?;
            let mut content = Vec::new();
            answer.take(MAX_BYTES).read_to_end(&mut content)?;
            Ok((status, content))
        };
        let (status, answer) = exchange().map_err(EngineError::NoAnswer)?;
        let answer: Value = serde_json::from_slice(&answer).unwrap_or_default();
        if (200..300).contains(&status) {
            return Ok(answer);
        }
        let message = answer.get("message").and_then(Value::as_str).unwrap_or("no reason given");
        Err(EngineError::Rejected { message: message.to_owned(), status })
    }

    pub(super) fn get(&self, path: &str) -> Result<Value, String> {
        self.request(&format!("GET {path}"), "").map_err(|error| error.to_string())
    }
}
