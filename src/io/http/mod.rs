//! Sends single HTTP requests with reqwest, and waits for them in a way that a stop flag can end.
//!
//! A request has its own connection, and is never redirected or repeated.

mod error;
pub(crate) mod tls;

pub use error::{RequestError, RequestFailure, is_ca_certificate};
pub use reqwest::{Method, Url};
pub use tls::Trust;

use std::io::{self, Read};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

use bytes::{Buf as _, Bytes};
use reqwest::ClientBuilder;
use reqwest::header::{CONNECTION, CONTENT_LENGTH, HeaderValue, LOCATION};
use tokio::runtime::Runtime;
use zeroize::Zeroizing;

/// The longest wait before the stop flag is checked again.
pub const STOP_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The maximum size of a body that is held in memory. UCP's list of thousands of backups needs about 1 MiB.
const MAX_BODY_BYTES: usize = 4 << 20;

pub(crate) const USER_AGENT: &str = concat!("veritar/", env!("CARGO_PKG_VERSION"));

/// The runtime for all requests. It has two threads, because one cannot decrypt TLS as fast as a fast network delivers
/// it.
static RUNTIME: LazyLock<Result<Runtime, String>> = LazyLock::new(|| {
    // If the program that uses this library has already installed a provider, this call leaves it in place.
    let _ = tls::tls_provider().install_default();
    let mut builder = tokio::runtime::Builder::new_multi_thread();
    builder.worker_threads(2).thread_name("http").enable_all().build().map_err(|error| error.to_string())
});

pub(crate) fn runtime() -> io::Result<&'static Runtime> {
    RUNTIME.as_ref().map_err(|error| io::Error::other(format!("failed to start threads for requests: {error}")))
}

pub(crate) fn builder(trust: Trust) -> Result<ClientBuilder, rustls::Error> {
    Ok(ClientBuilder::new().tls_backend_preconfigured(trust.into_config()?).http1_only().user_agent(USER_AGENT))
}

/// The way to a server.
#[derive(Debug, Clone)]
pub enum Route {
    /// The host of the URL.
    Direct,
    /// The proxy that the environment sets for the URL, if there is one.
    Proxy,
    /// The Unix socket at this path.
    Socket(PathBuf),
}

impl Route {
    /// Whether the environment sets a proxy for one of the two schemes.
    pub fn has_proxy(is_https: bool) -> bool {
        let variables = [if is_https { "https_proxy" } else { "http_proxy" }, "all_proxy"];
        let mut spellings = variables.into_iter().flat_map(|name| [name.to_owned(), name.to_uppercase()]);
        spellings.any(|name| std::env::var_os(name).is_some_and(|proxy| !proxy.is_empty()))
    }
}

/// The time limits of a request.
#[derive(Debug, Clone, Copy)]
pub struct Timeouts {
    /// The limit for connecting.
    pub connect: Duration,
    /// The limit for the head of the response, and for each pause in its body.
    pub idle: Duration,
    /// The limit for the whole request.
    pub request: Duration,
}

/// The settings for requests.
#[derive(Clone)]
pub struct Client {
    /// The way to the server.
    pub route: Route,
    /// The certificates for `https`.
    pub trust: Trust,
    /// The time limits.
    pub timeouts: Timeouts,
    /// Ends any wait once it is set.
    pub stop: Arc<AtomicBool>,
}

/// A request. The copies of its headers and body are zeroed, except those in the buffers of the connection.
pub struct Request<'a> {
    /// The method.
    pub method: Method,
    /// The whole URL.
    pub url: String,
    /// The name and value of each further header.
    pub headers: &'a [(&'static str, &'a [u8])],
    /// The body of a POST request.
    pub body: &'a [u8],
}

/// A response whose body is still to be read.
pub struct Response {
    inner: reqwest::Response,
    waiter: Waiter,
    unread: Bytes,
}

struct Waiter {
    started: Instant,
    timeouts: Timeouts,
    stop: Arc<AtomicBool>,
}

impl Waiter {
    fn wait<T>(&self, work: impl Future<Output = T>) -> Result<T, RequestFailure> {
        runtime().map_err(RequestFailure::Connect)?.block_on(async {
            let (mut work, idle_since) = (std::pin::pin!(work), Instant::now());
            loop {
                if self.stop.load(Ordering::Relaxed) {
                    return Err(RequestFailure::Stopped);
                }
                if self.started.elapsed() >= self.timeouts.request {
                    return Err(RequestFailure::RequestTimeout(self.timeouts.request));
                }
                if idle_since.elapsed() >= self.timeouts.idle {
                    return Err(RequestFailure::IdleTimeout(self.timeouts.idle));
                }
                if let Ok(result) = tokio::time::timeout(STOP_CHECK_INTERVAL, &mut work).await {
                    return Ok(result);
                }
            }
        })
    }
}

impl Client {
    /// Sends a request, and waits for the head of the response.
    ///
    /// # Errors
    /// There was no valid response in time.
    pub fn send(&self, request: &Request<'_>) -> Result<Response, RequestError> {
        let prepared = self.prepare(request).map_err(|cause| RequestError { cause, was_sent: false })?;
        let waiter = Waiter { started: Instant::now(), timeouts: self.timeouts, stop: Arc::clone(&self.stop) };
        match waiter.wait(async { prepared.send().await }) {
            Ok(Ok(inner)) => Ok(Response { inner, waiter, unread: Bytes::new() }),
            Ok(Err(error)) => Err(RequestError { was_sent: !error.is_connect(), cause: error.into() }),
            Err(cause) => Err(RequestError { cause, was_sent: true }),
        }
    }

    fn prepare(&self, request: &Request<'_>) -> Result<reqwest::RequestBuilder, RequestFailure> {
        if self.stop.load(Ordering::Relaxed) {
            return Err(RequestFailure::Stopped);
        }
        let client = builder(self.trust.clone())
            .map_err(RequestFailure::Tls)?
            .redirect(reqwest::redirect::Policy::none())
            .retry(reqwest::retry::never())
            .connect_timeout(self.timeouts.connect)
            .http1_title_case_headers();
        let client = match &self.route {
            Route::Direct => client.no_proxy(),
            Route::Proxy => client,
            Route::Socket(path) => client.no_proxy().unix_socket(path.clone()),
        };

        let zeroed_copy = |bytes: &[u8]| Bytes::from_owner(Zeroizing::new(bytes.to_vec()));
        let mut prepared = client.build()?.request(request.method.clone(), &request.url).header(CONNECTION, "close");
        for (name, value) in request.headers {
            let value = HeaderValue::from_maybe_shared(zeroed_copy(value));
            prepared = prepared.header(*name, value.map_err(|error| RequestFailure::Connect(io::Error::other(error)))?);
        }
        if request.method == Method::POST {
            prepared = prepared.header(CONTENT_LENGTH, request.body.len()).body(zeroed_copy(request.body));
        }
        Ok(prepared)
    }
}

impl Response {
    /// Returns the status code.
    pub fn status(&self) -> u16 {
        self.inner.status().as_u16()
    }

    /// Returns the target of a redirect.
    pub fn location(&self) -> Option<&[u8]> {
        self.inner.headers().get(LOCATION).map(HeaderValue::as_bytes)
    }

    /// Reads the whole body.
    ///
    /// # Errors
    /// It is truncated, too large or too slow.
    pub fn body(mut self) -> Result<Vec<u8>, RequestFailure> {
        if self.inner.content_length().is_some_and(|bytes| bytes > MAX_BODY_BYTES as u64) {
            return Err(RequestFailure::TooLarge);
        }
        let mut body = Vec::new();
        while let Some(chunk) = self.next_chunk()? {
            body.extend_from_slice(&chunk);
            if body.len() > MAX_BODY_BYTES {
                return Err(RequestFailure::TooLarge);
            }
        }
        Ok(body)
    }

    fn next_chunk(&mut self) -> Result<Option<Bytes>, RequestFailure> {
        Ok(self.waiter.wait(self.inner.chunk())??)
    }
}

impl Read for Response {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.unread.is_empty() {
            let Some(chunk) = self.next_chunk().map_err(io::Error::other)? else { return Ok(0) };
            self.unread = chunk;
        }
        (&mut self.unread).reader().read(buffer)
    }
}
