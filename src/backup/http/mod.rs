//! Implements a small HTTP client that sends one request per connection, with or without TLS.
//!
//! ```text
//! request  ──► TLS ──► InterruptibleSocket ──► server
//! Response ◄── head (httparse) ◄── body: by length, chunked, or until the connection closes
//! ```
//! The client always verifies the server's certificate, never follows redirects, and never repeats a request. It limits
//! the size and the duration of a response. It checks the stop flag whenever it waits, which common HTTP clients cannot
//! do.

mod error;
mod origin;
mod tls;

pub(crate) use error::{RequestError, RequestFailure, is_ca_certificate};
pub(crate) use origin::Origin;
pub use tls::TrustedCas;

use std::io::{self, Read, Write};
use std::net::{TcpStream, ToSocketAddrs as _};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{RecvTimeoutError, sync_channel};
use std::time::{Duration, Instant};

use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ClientConnection, StreamOwned};
use tracing::debug;
use zeroize::Zeroizing;

use error::Interrupt;

/// The longest wait before the stop flag is checked again.
pub(crate) const STOP_CHECK_INTERVAL: Duration = Duration::from_millis(100);

const MAX_HEAD_BYTES: usize = 64 << 10;
const MAX_HEADERS: usize = 100;

/// The maximum size of a response body. For comparison, UCP's list of thousands of backups needs about 1 MiB.
pub(crate) const MAX_BODY_BYTES: usize = 4 << 20;

const READ_BYTES: usize = 16 << 10;

/// Sends requests to one server.
pub(crate) struct Client {
    pub(crate) origin: Origin,
    /// The name that the server's certificate must have, and the configuration with the trusted CAs. It is `None` for
    /// plain HTTP.
    pub(crate) tls: Option<(ServerName<'static>, Arc<ClientConfig>)>,
    pub(crate) timeouts: Timeouts,
    pub(crate) stop: Arc<AtomicBool>,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Timeouts {
    pub(crate) connect: Duration,
    /// The limit for a pause in which no data is sent or received.
    pub(crate) idle: Duration,
    /// The limit for the whole request.
    pub(crate) request: Duration,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Response {
    pub(crate) status: u16,
    /// The `Location` header, which holds the target of a redirect.
    pub(crate) location: Option<Vec<u8>>,
    pub(crate) body: Vec<u8>,
}

impl Client {
    /// Sends a complete request, and reads the response.
    pub(crate) fn send(&self, request: &Zeroizing<Vec<u8>>) -> Result<Response, RequestError> {
        self.exchange(request, read_response).inspect(|response| self.log_status(response.status))
    }

    /// Sends a complete request, and returns the status code and the body. If the body is truncated or too long, an
    /// empty body is returned.
    pub(crate) fn send_for_status(&self, request: &Zeroizing<Vec<u8>>) -> Result<(u16, Vec<u8>), RequestError> {
        self.exchange(request, |stream| {
            let mut reader = ResponseReader::new(stream);
            let head = final_head(&mut reader)?;
            self.log_status(head.status);
            Ok((head.status, reader.body(&head.body_length).unwrap_or_default()))
        })
    }

    fn log_status(&self, status: u16) {
        debug!("{} has answered with status {status}", self.origin);
    }

    /// Connects, sends `request`, and calls `read` to read the response.
    fn exchange<T>(
        &self,
        request: &Zeroizing<Vec<u8>>,
        read: impl FnOnce(&mut dyn Read) -> Result<T, RequestFailure>,
    ) -> Result<T, RequestError> {
        debug!("sending a request to {}", self.origin);
        let deadline = Instant::now() + self.timeouts.request;
        let not_sent = |cause| RequestError { cause, was_sent: false };
        let socket = self.connect().map_err(not_sent)?;
        let mut socket = InterruptibleSocket::new(socket, self, deadline).map_err(|error| not_sent(error.into()))?;
        let Some((server_name, config)) = &self.tls else {
            return send_and_read(&mut socket, request, read);
        };

        let connection = ClientConnection::new(Arc::clone(config), server_name.clone());
        let connection = connection.map_err(|error| not_sent(RequestFailure::Tls(error)))?;
        let mut stream = StreamOwned::new(connection, socket);
        while stream.conn.is_handshaking() {
            stream.conn.complete_io(&mut stream.sock).map_err(|error| not_sent(error.into()))?;
        }
        send_and_read(&mut stream, request, read)
    }

    /// Connects on another thread, because resolving a name and connecting cannot be interrupted.
    fn connect(&self) -> Result<TcpStream, RequestFailure> {
        let (sender, receiver) = sync_channel(1);
        let host = self.origin.host.clone();
        let port = self.origin.port;
        let timeout = self.timeouts.connect;
        let connect = move || {
            // This fails if the receiver has stopped waiting.
            let _ = sender.send(connect_to(&host, port, timeout));
        };
        std::thread::Builder::new().name("connect".to_owned()).spawn(connect).map_err(RequestFailure::Connect)?;
        let start = Instant::now();
        loop {
            match receiver.recv_timeout(STOP_CHECK_INTERVAL) {
                Ok(result) => return result,
                Err(_) if self.stop.load(Ordering::Relaxed) => return Err(RequestFailure::Stopped),
                Err(RecvTimeoutError::Timeout) if start.elapsed() < timeout => {}
                Err(RecvTimeoutError::Timeout) => {
                    return Err(RequestFailure::Connect(io::ErrorKind::TimedOut.into()));
                }
                Err(RecvTimeoutError::Disconnected) => {
                    return Err(RequestFailure::Connect(io::Error::other("the connecting thread panicked")));
                }
            }
        }
    }
}

fn send_and_read<S: Read + Write, T>(
    stream: &mut S,
    request: &[u8],
    read: impl FnOnce(&mut dyn Read) -> Result<T, RequestFailure>,
) -> Result<T, RequestError> {
    let written = stream.write_all(request).and_then(|()| stream.flush()).map_err(RequestFailure::from);
    written.and_then(|()| read(stream)).map_err(|cause| RequestError { cause, was_sent: true })
}

/// Tries all addresses of the host in turn.
fn connect_to(host: &str, port: u16, timeout: Duration) -> Result<TcpStream, RequestFailure> {
    let mut last_error = None;
    for address in (host, port).to_socket_addrs().map_err(RequestFailure::Resolve)? {
        match TcpStream::connect_timeout(&address, timeout) {
            Ok(socket) => return Ok(socket),
            Err(error) => last_error = Some(error),
        }
    }
    match last_error {
        Some(error) => Err(RequestFailure::Connect(error)),
        None => Err(RequestFailure::Resolve(io::Error::other("no address"))),
    }
}

/// A socket that checks the stop flag and its timeouts while it waits.
struct InterruptibleSocket {
    socket: TcpStream,
    stop: Arc<AtomicBool>,
    timeouts: Timeouts,
    deadline: Instant,
}

impl InterruptibleSocket {
    fn new(socket: TcpStream, client: &Client, deadline: Instant) -> io::Result<Self> {
        socket.set_read_timeout(Some(STOP_CHECK_INTERVAL))?;
        socket.set_write_timeout(Some(STOP_CHECK_INTERVAL))?;
        socket.set_nodelay(true)?;
        Ok(Self { socket, stop: Arc::clone(&client.stop), timeouts: client.timeouts, deadline })
    }

    /// Repeats `operation` until it succeeds, fails, or must be interrupted.
    fn retry<T>(&mut self, mut operation: impl FnMut(&mut TcpStream) -> io::Result<T>) -> io::Result<T> {
        let start = Instant::now();
        loop {
            if self.stop.load(Ordering::Relaxed) {
                return Err(io::Error::other(Interrupt::Stop));
            }
            if Instant::now() >= self.deadline {
                return Err(io::Error::other(Interrupt::Deadline(self.timeouts.request)));
            }
            match operation(&mut self.socket) {
                Err(error) if matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut) => {
                    if start.elapsed() >= self.timeouts.idle {
                        return Err(io::Error::other(Interrupt::Idle(self.timeouts.idle)));
                    }
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                result => return result,
            }
        }
    }
}

impl Read for InterruptibleSocket {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.retry(|socket| socket.read(buffer))
    }
}

impl Write for InterruptibleSocket {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.retry(|socket| socket.write(bytes))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// How the end of a body is marked.
enum BodyLength {
    Exact(usize),
    Chunked,
    UntilClose,
}

fn read_response(source: &mut dyn Read) -> Result<Response, RequestFailure> {
    let mut reader = ResponseReader::new(source);
    let ResponseHead { status, location, body_length } = final_head(&mut reader)?;
    Ok(Response { status, location, body: reader.body(&body_length)? })
}

/// The information in the status line and the headers of a response.
struct ResponseHead {
    status: u16,
    location: Option<Vec<u8>>,
    body_length: BodyLength,
}

/// Reads the head of the final response, and skips any interim responses.
fn final_head(reader: &mut ResponseReader<'_>) -> Result<ResponseHead, RequestFailure> {
    loop {
        let head = reader.head()?;
        // A status of 1xx marks an interim response, which the final one follows.
        if !(100..200).contains(&head.status) {
            return Ok(head);
        }
    }
}

struct ResponseReader<'a> {
    source: &'a mut dyn Read,
    /// Bytes that were received but not used yet.
    buffer: Vec<u8>,
}

impl<'a> ResponseReader<'a> {
    fn new(source: &'a mut dyn Read) -> Self {
        Self { source, buffer: Vec::new() }
    }

    /// Appends more bytes to the buffer. Returns `false` at the end of the connection.
    fn fill(&mut self) -> Result<bool, RequestFailure> {
        let used = self.buffer.len();
        self.buffer.resize(used + READ_BYTES, 0);
        let result = self.source.read(self.buffer.get_mut(used..).unwrap_or_default());
        self.buffer.truncate(used + result.as_ref().copied().unwrap_or(0));
        Ok(result? > 0)
    }

    fn head(&mut self) -> Result<ResponseHead, RequestFailure> {
        loop {
            let mut headers = [httparse::EMPTY_HEADER; MAX_HEADERS];
            let mut response = httparse::Response::new(&mut headers);
            let parsed =
                response.parse(&self.buffer).map_err(|error| RequestFailure::InvalidHttp(error.to_string()))?;
            if let httparse::Status::Complete(used) = parsed {
                let status = response.code.unwrap_or(0);
                let location = header_values(&response, "location").next().map(<[u8]>::to_vec);
                let length = body_length(status, &response)?;
                self.buffer.drain(..used);
                return Ok(ResponseHead { status, location, body_length: length });
            }
            if self.buffer.len() > MAX_HEAD_BYTES {
                return Err(RequestFailure::TooLarge);
            }
            if !self.fill()? {
                let is_empty = self.buffer.is_empty();
                return Err(if is_empty { RequestFailure::NoResponse } else { RequestFailure::Truncated });
            }
        }
    }

    fn body(&mut self, length: &BodyLength) -> Result<Vec<u8>, RequestFailure> {
        match *length {
            BodyLength::Exact(length) if length > MAX_BODY_BYTES => Err(RequestFailure::TooLarge),
            BodyLength::Exact(length) => self.take(length),
            BodyLength::Chunked => self.chunked_body(),
            BodyLength::UntilClose => self.body_until_close(),
        }
    }

    /// Returns the next `count` bytes.
    fn take(&mut self, count: usize) -> Result<Vec<u8>, RequestFailure> {
        while self.buffer.len() < count {
            if !self.fill()? {
                return Err(RequestFailure::Truncated);
            }
        }
        let rest = self.buffer.split_off(count);
        Ok(std::mem::replace(&mut self.buffer, rest))
    }

    fn body_until_close(&mut self) -> Result<Vec<u8>, RequestFailure> {
        // With TLS, an attacker cannot truncate the body by closing the connection. A server announces the real end
        // with the TLS message `close_notify`, and rustls returns an error if that message is missing.
        while self.fill()? {
            if self.buffer.len() > MAX_BODY_BYTES {
                return Err(RequestFailure::TooLarge);
            }
        }
        Ok(std::mem::take(&mut self.buffer))
    }

    fn chunked_body(&mut self) -> Result<Vec<u8>, RequestFailure> {
        let mut body = Vec::new();
        loop {
            let size = self.chunk_size()?;
            if size == 0 {
                // Trailer fields may follow. They can be ignored, because the connection is not reused.
                return Ok(body);
            }
            if size > MAX_BODY_BYTES.saturating_sub(body.len()) {
                return Err(RequestFailure::TooLarge);
            }
            body.extend(self.take(size)?);
            if self.take(2)? != b"\r\n" {
                return Err(RequestFailure::InvalidHttp("chunk longer than its size".to_owned()));
            }
        }
    }

    fn chunk_size(&mut self) -> Result<usize, RequestFailure> {
        loop {
            match httparse::parse_chunk_size(&self.buffer) {
                Ok(httparse::Status::Complete((used, size))) => {
                    self.buffer.drain(..used);
                    return usize::try_from(size).map_err(|_| RequestFailure::TooLarge);
                }
                Ok(httparse::Status::Partial) if self.buffer.len() > MAX_HEAD_BYTES => {
                    return Err(RequestFailure::TooLarge);
                }
                Ok(httparse::Status::Partial) => {
                    if !self.fill()? {
                        return Err(RequestFailure::Truncated);
                    }
                }
                Err(_) => return Err(RequestFailure::InvalidHttp("invalid chunk size".to_owned())),
            }
        }
    }
}

fn header_values<'r>(response: &'r httparse::Response<'_, '_>, name: &str) -> impl Iterator<Item = &'r [u8]> {
    let has_name = move |header: &&httparse::Header<'_>| header.name.eq_ignore_ascii_case(name);
    response.headers.iter().filter(has_name).map(|header| header.value)
}

/// Determines the length of the body (RFC 9112, section 6.3), and rejects ambiguous headers.
fn body_length(status: u16, response: &httparse::Response<'_, '_>) -> Result<BodyLength, RequestFailure> {
    let invalid = |reason: &str| Err(RequestFailure::InvalidHttp(reason.to_owned()));
    let lengths: Vec<&[u8]> = header_values(response, "content-length").collect();
    let encodings: Vec<&[u8]> = header_values(response, "transfer-encoding").collect();
    if header_values(response, "content-encoding").any(|encoding| !encoding.eq_ignore_ascii_case(b"identity")) {
        return invalid("compressed body, which was not requested");
    }
    // Interim responses, "204 No Content" and "304 Not Modified" never have a body.
    if matches!(status, 100..200 | 204 | 304) {
        return Ok(BodyLength::Exact(0));
    }

    // A response may have one `Transfer-Encoding` header or several equal `Content-Length` headers, but not both.
    match (encodings.as_slice(), lengths.as_slice()) {
        ([], []) => Ok(BodyLength::UntilClose),
        ([encoding], []) if encoding.eq_ignore_ascii_case(b"chunked") => Ok(BodyLength::Chunked),
        ([], [length, others @ ..]) if others.iter().all(|other| other == length) => {
            let is_number = !length.is_empty() && length.iter().all(u8::is_ascii_digit);
            match std::str::from_utf8(length) {
                // Parsing a string of digits can only fail by overflow.
                Ok(digits) if is_number => digits.parse().map(BodyLength::Exact).map_err(|_| RequestFailure::TooLarge),
                _ => invalid("invalid Content-Length"),
            }
        }
        _ => invalid("conflicting headers for the length of the body"),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// A reader over a slice that returns at most the given number of bytes per read.
    struct ShortReads<'a>(&'a [u8], usize);

    impl Read for ShortReads<'_> {
        fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
            let count = self.0.len().min(self.1).min(buffer.len());
            buffer[..count].copy_from_slice(&self.0[..count]);
            self.0 = &self.0[count..];
            Ok(count)
        }
    }

    /// Parses a response, and checks that the result does not depend on the sizes of the reads.
    fn parse(bytes: &[u8]) -> Result<Response, String> {
        let results: Vec<_> = [1, 2, 7, 100_000]
            .into_iter()
            .map(|size| read_response(&mut ShortReads(bytes, size)).map_err(|cause| format!("{cause:?}")))
            .collect();
        assert!(results.iter().all(|result| *result == results[0]), "{results:?}");
        results[0].clone()
    }

    fn body(bytes: &[u8]) -> Result<Vec<u8>, String> {
        parse(bytes).map(|response| response.body)
    }

    /// The expected values come from RFC 9112, sections 6 and 7.
    #[test]
    fn body_length_follows_rfc_9112() {
        assert_eq!(body(b"HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nabcdef"), Ok(b"abc".to_vec()));
        assert_eq!(body(b"HTTP/1.1 200 OK\r\ncontent-LENGTH: 3\r\ncontent-length: 3\r\n\r\nabc"), Ok(b"abc".to_vec()));
        assert_eq!(body(b"HTTP/1.0 200 OK\r\n\r\nabc"), Ok(b"abc".to_vec()));
        let chunked =
            b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n4;x=y\r\nWiki\r\nA\r\n0123456789\r\n0\r\n\r\n";
        assert_eq!(body(chunked), Ok(b"Wiki0123456789".to_vec()));
        assert_eq!(body(b"HTTP/1.1 204 No Content\r\n\r\n"), Ok(Vec::new()));
        assert_eq!(
            body(b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 1\r\n\r\na"),
            Ok(b"a".to_vec())
        );
        let redirect = parse(b"HTTP/1.1 302 Found\r\nLocation: https://a/\r\nContent-Length: 0\r\n\r\n").unwrap();
        assert_eq!((redirect.status, redirect.location), (302, Some(b"https://a/".to_vec())));
    }

    #[test]
    fn truncated_responses_are_errors() {
        for truncated in [
            &b"HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nab"[..],
            b"HTTP/1.1 200 OK\r\nContent-Le",
            b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nWik",
            b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nWiki\r\n",
            b"HTTP/1.1 100 Continue\r\n\r\nHTTP",
        ] {
            assert_eq!(body(truncated), Err("Truncated".to_owned()));
        }
        assert_eq!(body(b""), Err("NoResponse".to_owned()));
        assert_eq!(body(b"HTTP/1.1 100 Continue\r\n\r\n"), Err("NoResponse".to_owned()));
    }

    #[test]
    fn invalid_and_ambiguous_responses_are_errors() {
        for invalid in [
            &b"SSH-2.0-OpenSSH_9.2\r\n\r\n"[..],
            b"HTTP/1.1 200 OK\r\nContent-Length: 3\r\nContent-Length: 4\r\n\r\nabcd",
            b"HTTP/1.1 200 OK\r\nContent-Length: +3\r\n\r\nabc",
            b"HTTP/1.1 200 OK\r\nContent-Length: \r\n\r\nabc",
            b"HTTP/1.1 200 OK\r\nContent-Length: 3\r\nTransfer-Encoding: chunked\r\n\r\nabc",
            b"HTTP/1.1 200 OK\r\nTransfer-Encoding: gzip, chunked\r\n\r\n0\r\n\r\n",
            b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nxyz\r\n",
            b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nabc\r\n",
            b"HTTP/1.1 200 OK\r\nContent-Encoding: gzip\r\nContent-Length: 1\r\n\r\na",
        ] {
            let result = body(invalid);
            assert!(result.as_ref().is_err_and(|error| error.starts_with("InvalidHttp")), "{result:?}");
        }
    }

    #[test]
    fn responses_over_the_limits_are_errors() {
        let too_many = MAX_BODY_BYTES + 1;
        let head = |headers: &str| format!("HTTP/1.1 200 OK\r\n{headers}\r\n\r\n").into_bytes();
        assert_eq!(body(&head(&format!("Content-Length: {too_many}"))), Err("TooLarge".to_owned()));
        assert_eq!(body(&head("Content-Length: 99999999999999999999999")), Err("TooLarge".to_owned()));
        assert_eq!(
            body(&[head("Transfer-Encoding: chunked"), b"fffffff\r\n".to_vec()].concat()),
            Err("TooLarge".to_owned())
        );
        let endless = |bytes: &[u8]| format!("{:?}", read_response(&mut bytes.chain(io::repeat(b'a'))).unwrap_err());
        assert_eq!(endless(&head("Server: a")), "TooLarge");
        assert_eq!(endless(b"HTTP/1.1 200 OK\r\nServer: "), "TooLarge");
    }

    /// Generates plausible parts of responses in any order.
    fn responses() -> impl Strategy<Value = Vec<u8>> {
        let parts: [&[u8]; 12] = [
            b"HTTP/1.1 200 OK\r\n",
            b"HTTP/1.1 100 Continue\r\n\r\n",
            b"HTTP/1.0 204 X\r\n",
            b"Content-Length: 3\r\n",
            b"Content-Length: 5\r\n",
            b"Transfer-Encoding: chunked\r\n",
            b"Server:\r\n",
            b"\r\n",
            b"3\r\nabc\r\n",
            b"2;x\r\nab\r\n",
            b"0\r\n\r\n",
            b"\n",
        ];
        let plausible = prop::sample::select(parts.to_vec()).prop_map(<[u8]>::to_vec);
        let noise = any::<[u8; 3]>().prop_map(Vec::from);
        let part = prop_oneof![6 => plausible, 1 => noise];
        prop::collection::vec(part, 0..8).prop_map(|parts| parts.concat())
    }

    proptest! {
        #[test]
        fn parsing_never_panics_and_ignores_read_sizes(bytes in responses()) {
            if let Ok(response) = parse(&bytes) {
                prop_assert!(response.body.len() <= bytes.len() && response.status >= 100);
            }
        }
    }
}
