//! Sends the requests of an upload, which only time out after a period without progress in either direction.
//!
//! The read timeout of reqwest runs from the start of a request to the head of its response. It therefore includes the
//! time for sending, and would end a large request on a slow line.

use std::convert::Infallible;
use std::error::Error;
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use http_body_util::BodyExt as _;
use object_store::client::{HttpError, HttpErrorKind, HttpRequest, HttpResponse};
use object_store::signer::Method;
use reqwest::header::CONTENT_LENGTH;
use tokio::time::{Instant, timeout};

/// The connection takes the body in pieces of this size. A smaller body fits into its buffers at once.
const PIECE_BYTES: usize = 64 << 10;

/// A store may be silent for this long while it joins the parts of an upload.
const COMPLETION_TIMEOUT: Duration = Duration::from_mins(2);

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The responses to these requests are short XML documents.
const MAX_RESPONSE_BYTES: usize = 1 << 20;

/// Returns the time that `request` may take without progress, if it is one that this module has to send.
pub(super) fn idle_timeout(request: &HttpRequest, usual: Duration) -> Option<Duration> {
    let query = request.uri().query().unwrap_or_default();
    let is_completion = match *request.method() {
        Method::POST => query.contains("uploadId="),
        Method::PUT => query.contains("comp=blocklist"),
        _ => return None,
    };
    let is_large = request.body().content_length() > PIECE_BYTES;
    if is_completion { Some(COMPLETION_TIMEOUT) } else { is_large.then_some(usual) }
}

/// Sends `request` with a `client` that has no read timeout.
pub(super) async fn send(
    client: &reqwest::Client,
    request: HttpRequest,
    idle_timeout: Duration,
) -> Result<HttpResponse, HttpError> {
    let (head, mut body) = request.into_parts();
    let length = body.content_length();
    let mut pieces = Vec::new();
    while let Some(frame) = body.frame().await {
        let mut data = frame?.into_data().unwrap_or_default();
        while !data.is_empty() {
            pieces.push(data.split_to(data.len().min(PIECE_BYTES)));
        }
    }

    let has_progress = Arc::new(AtomicBool::new(false));
    let progress = Arc::clone(&has_progress);
    let pieces = stream::iter(pieces).inspect(move |_| progress.store(true, Ordering::Relaxed));
    let mut headers = head.headers;
    headers.insert(CONTENT_LENGTH, length.into());
    let body = reqwest::Body::wrap_stream(pieces.map(Ok::<Bytes, Infallible>));
    let mut exchange = pin!(client.request(head.method, head.uri.to_string()).headers(headers).body(body).send());

    let mut last_progress = Instant::now();
    loop {
        if let Ok(response) = timeout(CHECK_INTERVAL, &mut exchange).await {
            return receive(response.map_err(failed)?, idle_timeout).await;
        }
        if has_progress.swap(false, Ordering::Relaxed) {
            last_progress = Instant::now();
        } else if last_progress.elapsed() >= idle_timeout {
            return Err(timed_out());
        }
    }
}

async fn receive(mut response: reqwest::Response, idle_timeout: Duration) -> Result<HttpResponse, HttpError> {
    let mut body = Vec::new();
    while body.len() < MAX_RESPONSE_BYTES
        && let Some(chunk) = timeout(idle_timeout, response.chunk()).await.map_err(|_| timed_out())?.map_err(failed)?
    {
        body.extend_from_slice(&chunk);
    }
    let mut whole = HttpResponse::new(Bytes::from(body).into());
    *whole.status_mut() = response.status();
    *whole.headers_mut() = std::mem::take(response.headers_mut());
    Ok(whole)
}

pub(super) fn timed_out() -> HttpError {
    HttpError::new(HttpErrorKind::Timeout, io::Error::new(io::ErrorKind::TimedOut, "operation timed out"))
}

/// Gives an error the kind by which `object_store` decides whether to repeat the request.
fn failed(error: reqwest::Error) -> HttpError {
    let mut causes = std::iter::successors(error.source(), |cause| (*cause).source());
    let was_closed = |cause: &hyper::Error| cause.is_closed() || cause.is_incomplete_message();
    let kind = if error.is_connect() {
        HttpErrorKind::Connect
    } else if causes.any(|cause| cause.downcast_ref().is_some_and(was_closed)) {
        HttpErrorKind::Request
    } else {
        HttpErrorKind::Interrupted
    };
    HttpError::new(kind, error.without_url())
}

#[cfg(test)]
mod tests {
    use std::io::{Read as _, Write as _};
    use std::net::TcpListener;

    use super::*;

    const MIB: u64 = 1 << 20;
    const BODY_MIB: u64 = 48;
    const IDLE_TIMEOUT: Duration = Duration::from_secs(3);

    /// Uploads to a server that reads `read_mib` slowly, and then answers only if that was the whole body.
    fn upload(read_mib: u64) -> Result<u16, HttpErrorKind> {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let mut request = HttpRequest::new(vec![0; (BODY_MIB * MIB) as usize].into());
        *request.method_mut() = Method::PUT;
        *request.uri_mut() = format!("http://{}/part", listener.local_addr().unwrap()).parse().unwrap();
        let server = std::thread::spawn(move || {
            let (mut client, _) = listener.accept().unwrap();
            for _ in 0..read_mib {
                io::copy(&mut (&client).take(MIB), &mut io::sink()).unwrap();
                std::thread::sleep(IDLE_TIMEOUT / 32);
            }
            if read_mib == BODY_MIB {
                client.write_all(b"HTTP/1.1 201 Created\r\nContent-Length: 0\r\n\r\n").unwrap();
            }
            client
        });

        let runtime = crate::http::runtime().unwrap();
        let client = crate::http::builder(crate::http::Trust::default()).unwrap().no_proxy().build().unwrap();
        let response = runtime.block_on(send(&client, request, IDLE_TIMEOUT));
        drop(server.join().unwrap());
        response.map(|response| response.status().as_u16()).map_err(|error| error.kind())
    }

    #[test]
    fn an_upload_may_take_longer_than_its_timeout() {
        assert_eq!(upload(BODY_MIB), Ok(201));
    }

    #[test]
    fn a_stalled_upload_times_out() {
        assert_eq!(upload(1), Err(HttpErrorKind::Timeout));
    }
}
