//! Connections to stores: timeouts, retries and certificates, and what the library does not do with requests and answers.

use std::io;
use std::sync::OnceLock;
use std::time::Duration;

use async_trait::async_trait;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use http_body_util::BodyExt as _;
use md5::{Digest as _, Md5};
use memchr::memmem;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpResponseBody, HttpService,
    ReqwestConnector,
};
use object_store::signer::Method;
use object_store::{BackoffConfig, Certificate, ClientOptions, HeaderMap, HeaderValue, RetryConfig};

use super::error::{IncompleteList, explained};
use super::key;
use super::settings::variable;
use super::url::Scheme;

/// Without an answer for so long, a request is repeated.
const READ_TIMEOUT: Duration = Duration::from_mins(1);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// How often a request is repeated.
const RETRIES: usize = 8;

/// The library chooses each pause at random, between the first one and `base` times the last. With these numbers, all retries together take 7 to
/// 13 seconds.
const BACKOFF: BackoffConfig =
    BackoffConfig { init_backoff: Duration::from_millis(250), max_backoff: Duration::from_secs(2), base: 4.0 };

/// What the addresses of requests for lists contain, in S3 and Google Cloud Storage and in Azure.
const LISTS: [&str; 2] = ["list-type=2", "comp=list"];

pub(super) fn retries() -> RetryConfig {
    RetryConfig { backoff: BACKOFF, max_retries: RETRIES, retry_timeout: Duration::from_mins(3) }
}

pub(super) fn client_options() -> io::Result<ClientOptions> {
    static OPTIONS: OnceLock<ClientOptions> = OnceLock::new();
    if let Some(options) = OPTIONS.get() {
        return Ok(options.clone());
    }
    // Unencrypted connections are allowed, but only addresses with http:// use them.
    let mut options = ClientOptions::new()
        .with_allow_http(true)
        .with_timeout_disabled()
        .with_connect_timeout(CONNECT_TIMEOUT)
        .with_read_timeout(READ_TIMEOUT)
        .with_user_agent(HeaderValue::from_static(concat!("veritar/", env!("CARGO_PKG_VERSION"))));
    if let Some(path) = variable("AWS_CA_BUNDLE") {
        let failed = |error: String| io::Error::other(format!("failed to read AWS_CA_BUNDLE {path}: {error}"));
        let pem = std::fs::read(&path).map_err(|error| failed(error.to_string()))?;
        for certificate in Certificate::from_pem_bundle(&pem).map_err(|error| failed(error.to_string()))? {
            options = options.with_root_certificate(certificate);
        }
    }
    Ok(OPTIONS.get_or_init(|| options).clone())
}

/// For requests that the library does not have.
pub(super) fn http_client() -> io::Result<HttpClient> {
    Connector(Scheme::S3).connect(&client_options()?).map_err(|error| explained(&error))
}

/// Adds the headers of each answer to its result, because they have the checksum of the object, and makes the keys in lists valid.
#[derive(Debug)]
pub(super) struct Connector(pub(super) Scheme);

/// Connections to web servers. Each file there is a store of its own to the library.
static WEB_CLIENT: OnceLock<HttpClient> = OnceLock::new();

/// Uses the same connections for all files.
#[derive(Debug)]
pub(super) struct WebConnector;

/// The headers of an answer.
#[derive(Debug, Clone)]
pub(super) struct AnswerHeaders(pub(super) HeaderMap);

impl AnswerHeaders {
    /// Whether a web server can send parts of the file.
    pub(super) fn accept_ranges(&self) -> bool {
        self.0.get("accept-ranges").is_some_and(|value| value == "bytes")
    }
}

#[derive(Debug)]
struct Client {
    http: HttpClient,
    /// The kind of store; `None` for a web server.
    store: Option<Scheme>,
}

impl Client {
    fn connect(options: &ClientOptions, store: Option<Scheme>) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(Self { http: ReqwestConnector::default().connect(options)?, store }))
    }
}

impl HttpConnector for Connector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        Client::connect(options, Some(self.0))
    }
}

impl HttpConnector for WebConnector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        if let Some(client) = WEB_CLIENT.get() {
            return Ok(client.clone());
        }
        let client = Client::connect(options, None)?;
        Ok(WEB_CLIENT.get_or_init(|| client).clone())
    }
}

#[async_trait]
impl HttpService for Client {
    async fn call(&self, mut request: HttpRequest) -> Result<HttpResponse, HttpError> {
        // Buckets that lock objects refuse uploads without it, and others notice damage on the way.
        if self.store == Some(Scheme::S3) && *request.method() == Method::PUT {
            let (mut body, mut md5) = (request.body().clone(), Md5::new());
            while let Some(frame) = body.frame().await {
                frame?.data_ref().into_iter().for_each(|data| md5.update(data));
            }
            if let Ok(value) = HeaderValue::from_str(&BASE64.encode(md5.finalize())) {
                request.headers_mut().insert("content-md5", value);
            }
        }
        // Without it, Google decompresses objects that were stored with `Content-Encoding: gzip`, and their size and checksum are those of others.
        if self.store == Some(Scheme::Google) {
            request.headers_mut().insert("accept-encoding", HeaderValue::from_static("gzip"));
        }
        let is_list = request.uri().query().is_some_and(|query| LISTS.iter().any(|list| query.contains(list)));
        let mut answer = self.http.execute(request).await?;
        if self.store.is_some() && is_list && answer.status().is_success() {
            let (head, body) = answer.into_parts();
            let xml = body.bytes().await?;
            let has = |element: &str| memmem::find(&xml, element.as_bytes()).is_some();
            if has("<IsTruncated>true") && !has("<NextContinuationToken>") {
                return Err(HttpError::new(HttpErrorKind::Decode, IncompleteList));
            }
            let body = key::with_valid_keys(&xml).map_or_else(|| xml.into(), HttpResponseBody::from);
            answer = HttpResponse::from_parts(head, body);
        }
        let headers = AnswerHeaders(answer.headers().clone());
        answer.extensions_mut().insert(headers);
        Ok(answer)
    }
}
