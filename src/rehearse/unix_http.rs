//! A minimal HTTP client for servers on a Unix socket.
//!
//! It uses HTTP/1.0, so the server sends the body without chunked encoding and then closes the connection.

use std::io::{self, BufRead as _, BufReader, Read, Write as _};
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::time::Duration;

use serde_json::Value;

/// The size limit of a response body. It is more than the object lists of the largest Swarm need.
const MAX_BYTES: u64 = 1 << 30;
const MAX_HEADER_BYTES: u64 = 64 << 10;
/// The timeout is long, because a restored Swarm manager does not answer until it has become the leader.
const TIMEOUT: Duration = Duration::from_secs(60);

/// An HTTP server, identified by the path of its socket.
pub(super) struct Server(pub(super) PathBuf);

impl Server {
    /// Sends a request such as `GET /info`, and returns the status and a reader for the body. Each line in `headers`
    /// must end with CRLF.
    pub(super) fn send(&self, request: &str, headers: &str, body: &str) -> io::Result<(u16, impl Read + use<>)> {
        let mut stream = UnixStream::connect(&self.0)?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        stream.set_write_timeout(Some(TIMEOUT))?;
        let length = body.len();
        write!(stream, "{request} HTTP/1.0\r\nHost: localhost\r\n{headers}Content-Length: {length}\r\n\r\n{body}")?;

        let invalid = || io::Error::new(io::ErrorKind::InvalidData, "invalid answer from the server");
        let mut reader = BufReader::new(stream);
        let mut head = (&mut reader).take(MAX_HEADER_BYTES);
        let mut line = String::new();
        head.read_line(&mut line)?;
        let status = line.split(' ').nth(1).and_then(|status| status.parse().ok()).ok_or_else(invalid)?;
        // Skip the response headers, which end with an empty line.
        while !line.trim_end().is_empty() {
            line.clear();
            if head.read_line(&mut line)? == 0 {
                return Err(invalid());
            }
        }
        Ok((status, reader))
    }

    /// Sends a request to a Docker engine, and returns the JSON response. If the engine rejects the request, the error
    /// is its message followed by `(status N)`.
    pub(super) fn request(&self, request: &str, body: &str) -> Result<Value, String> {
        let exchange = || {
            let (status, answer) = self.send(request, "Content-Type: application/json\r\n", body)?;
            let mut content = Vec::new();
            answer.take(MAX_BYTES).read_to_end(&mut content)?;
            Ok((status, content))
        };
        let (status, answer) = exchange().map_err(|error: io::Error| format!("no answer from the engine: {error}"))?;
        let answer: Value = serde_json::from_slice(&answer).unwrap_or_default();
        if (200..300).contains(&status) {
            return Ok(answer);
        }
        let message = answer.get("message").and_then(Value::as_str).unwrap_or("no reason given");
        Err(format!("{message} (status {status})"))
    }

    pub(super) fn get(&self, path: &str) -> Result<Value, String> {
        self.request(&format!("GET {path}"), "")
    }
}
