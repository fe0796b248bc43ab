//! The HTTP client for object stores. It sets timeouts, retries and certificates, and adjusts requests and responses
//! where the `object_store` crate falls short.

use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{LazyLock, OnceLock};
use std::time::{Duration, Instant};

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
use object_store::{BackoffConfig, ClientConfigKey, ClientOptions, HeaderMap, HeaderValue, RetryConfig};
use tokio::time::timeout;
use tracing::debug;

use super::error::{IncompleteList, NoConditionalWrites, element, explained};
use super::outage::Outages;
use super::profile::Profile;
use super::settings::variable;
use super::url::Scheme;
use super::{key, sending};
use crate::http::{self, Trust, USER_AGENT};

/// A request is retried after this long without progress.
const READ_TIMEOUT: Duration = Duration::from_mins(1);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// A request to a server that has been given up gets one attempt of this length.
const LAST_ATTEMPT: Duration = Duration::from_secs(10);

/// A request is only repeated within this time from its start, which includes the time of a slow upload. It keeps its
/// signature, which S3 accepts for 15 minutes. [`Outages`] gives up a silent server much earlier.
const RETRY_PERIOD: Duration = Duration::from_mins(14);

/// The maximum number of retries of a request.
const RETRIES: usize = 8;

/// `object_store` chooses each pause at random, between the initial pause and `base` times the previous one. With these
/// numbers, all retries together take 7 to 13 seconds.
const BACKOFF: BackoffConfig =
    BackoffConfig { init_backoff: Duration::from_millis(250), max_backoff: Duration::from_secs(2), base: 4.0 };

/// The query parameters that mark a listing request. S3 and Google Cloud Storage use the first, and Azure the second.
const LISTING_QUERIES: [&str; 2] = ["list-type=2", "comp=list"];

const BAD_REQUEST: u16 = 400;
const METHOD_NOT_ALLOWED: u16 = 405;
const NOT_IMPLEMENTED: u16 = 501;
const UNAVAILABLE: u16 = 503;

pub(super) fn retries() -> RetryConfig {
    RetryConfig { backoff: BACKOFF, max_retries: RETRIES, retry_timeout: RETRY_PERIOD }
}

pub(super) fn client_options() -> io::Result<ClientOptions> {
    // A mistake is reported here, because `object_store` would obscure it.
    named_trust()?;
    // Unencrypted connections are allowed, but only addresses with http:// use them.
    Ok(ClientOptions::new()
        .with_allow_http(true)
        .with_timeout_disabled()
        .with_connect_timeout(CONNECT_TIMEOUT)
        .with_read_timeout(READ_TIMEOUT)
        .with_user_agent(HeaderValue::from_static(USER_AGENT)))
}

/// Returns the CAs of the system with the certificates that the user has named, if there are any.
fn named_trust() -> io::Result<Option<&'static Trust>> {
    static TRUST: LazyLock<Result<Option<Trust>, String>> = LazyLock::new(|| {
        let in_profile =
            || Some(("ca_bundle", Profile::read().ok()??.get("ca_bundle").filter(|path| Path::new(path).is_file())?));
        let Some((setting, path)) = variable("AWS_CA_BUNDLE").map(|path| ("AWS_CA_BUNDLE", path)).or_else(in_profile)
        else {
            return Ok(variable("SSL_CERT_FILE").and_then(|_| Trust::of_system().ok()));
        };
        let pem = std::fs::read(&path).map_err(|error| error.to_string());
        let trust = pem.and_then(|pem| Trust::of_system().unwrap_or_default().with_named(&pem));
        trust.map(Some).map_err(|error| format!("failed to read {setting} {path}: {error}"))
    });
    TRUST.as_ref().map(Option::as_ref).map_err(|message| io::Error::other(message.clone()))
}

/// Builds a client like that of `object_store`, which cannot be given a verifier.
fn client_with(trust: Trust, options: &ClientOptions) -> Result<HttpClient, Box<dyn std::error::Error + Send + Sync>> {
    Ok(HttpClient::new(builder_with(trust, options)?.read_timeout(READ_TIMEOUT).build()?))
}

fn builder_with(trust: Trust, options: &ClientOptions) -> Result<reqwest::ClientBuilder, rustls::Error> {
    let allows_http = options.get_config_value(&ClientConfigKey::AllowHttp).is_some_and(|value| value == "true");
    let builder = http::builder(trust)?
        .https_only(!allows_http)
        .connect_timeout(CONNECT_TIMEOUT)
        .default_headers(options.get_default_headers().cloned().unwrap_or_default());
    Ok(builder.no_gzip().no_brotli().no_zstd().no_deflate())
}

/// Creates a client for requests that `object_store` does not offer.
pub(super) fn http_client() -> io::Result<HttpClient> {
    Connector(Scheme::S3).connect(&client_options()?).map_err(|error| explained(&error))
}

/// Creates the HTTP client for an object store.
///
/// The client keeps the [`ResponseHeaders`], because they contain the checksum of an object. In listings, it encodes
/// the keys that `object_store` would reject.
#[derive(Debug)]
pub(super) struct Connector(pub(super) Scheme);

/// The connection pool for web servers. It is global because `object_store` treats each file on a web server as a
/// separate store.
static WEB_CLIENT: OnceLock<HttpClient> = OnceLock::new();

/// Connects to web servers, and uses the same connection pool for all files.
#[derive(Debug)]
pub(super) struct WebConnector;

/// The headers of a response. They are stored in its extensions, which `object_store` passes on to the caller.
#[derive(Debug, Clone)]
pub(super) struct ResponseHeaders(pub(super) HeaderMap);

impl ResponseHeaders {
    /// Whether the server supports range requests.
    pub(super) fn accept_ranges(&self) -> bool {
        self.0.get("accept-ranges").is_some_and(|value| value == "bytes")
    }
}

#[derive(Debug)]
struct Client {
    http: HttpClient,
    /// The first upload builds a client for [`sending`] from the options.
    uploads: OnceLock<Option<reqwest::Client>>,
    options: ClientOptions,
    /// The kind of store, or `None` for a web server.
    store: Option<Scheme>,
}

impl Client {
    fn connect(options: &ClientOptions, store: Option<Scheme>) -> object_store::Result<HttpClient> {
        let http = match named_trust() {
            Ok(Some(trust)) => client_with(trust.clone(), options),
            // This fails on a system without CAs, which `http://` does not need.
            _ => ReqwestConnector::default().connect(options).or_else(|_| client_with(Trust::default(), options)),
        };
        let http = http.map_err(|source| object_store::Error::Generic { store: "HTTP", source })?;
        Ok(HttpClient::new(Self { http, uploads: OnceLock::new(), options: options.clone(), store }))
    }

    fn upload_client(&self) -> Option<&reqwest::Client> {
        let build = || {
            let trust = named_trust().ok()?.cloned().unwrap_or_else(|| Trust::of_system().unwrap_or_default());
            builder_with(trust, &self.options).ok()?.build().ok()
        };
        self.uploads.get_or_init(build).as_ref()
    }

    async fn execute(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        static OUTAGES: Outages = Outages::new();

        let server = request.uri().authority().map(ToString::to_string).unwrap_or_default();
        let start = Instant::now();
        let response = if OUTAGES.is_given_up(&server, start) {
            let response =
                timeout(LAST_ATTEMPT, self.send(request)).await.unwrap_or_else(|_| Err(sending::timed_out()));
            // `object_store` does not repeat a request after an error of this kind.
            response.map_err(|error| HttpError::new(HttpErrorKind::Unknown, error))
        } else {
            self.send(request).await
        };

        match response {
            Ok(_) => OUTAGES.add_answer(&server),
            // An upload may have made progress until its timeout began.
            Err(_) => OUTAGES.add_silence(&server, start + start.elapsed().saturating_sub(READ_TIMEOUT)),
        }
        response
    }

    async fn send(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        if let Some(idle_timeout) = sending::idle_timeout(&request, READ_TIMEOUT)
            && let Some(client) = self.upload_client()
        {
            return sending::send(client, request, idle_timeout).await;
        }
        self.http.execute(request).await
    }

    async fn execute_logged(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        static NEXT_NUMBER: AtomicU64 = AtomicU64::new(1);

        let number = NEXT_NUMBER.fetch_add(1, Ordering::Relaxed);
        debug!("request {number}: {} {}", request.method(), self.public_address(&request));
        let response = self.execute(request).await;
        match &response {
            Ok(response) => debug!("request {number}: status {}", response.status()),
            Err(error) => debug!("request {number}: failed with an error of the kind {:?}", error.kind()),
        }
        response
    }

    /// Returns the host of a request, and its path if that names an object. A query can contain a signature. The path
    /// can be a secret on a web server, and at the service that gives a container its credentials.
    fn public_address(&self, request: &HttpRequest) -> String {
        let uri = request.uri();
        let port = uri.port().map(|port| format!(":{port}")).unwrap_or_default();
        let names_object = match self.store {
            Some(Scheme::S3) => request.headers().contains_key("x-amz-date"),
            Some(_) => true,
            None => false,
        };
        format!("{}{port}{}", uri.host().unwrap_or_default(), if names_object { uri.path() } else { "" })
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
        if self.store == Some(Scheme::S3) && *request.method() == Method::PUT {
            add_content_md5(&mut request).await?;
        }
        // Without this header, Google decompresses objects that were stored with `Content-Encoding: gzip`. The content
        // would then no longer match the stored size and checksum.
        if self.store == Some(Scheme::Google) {
            request.headers_mut().insert("accept-encoding", HeaderValue::from_static("gzip"));
        }

        let is_list =
            request.uri().query().is_some_and(|query| LISTING_QUERIES.iter().any(|list| query.contains(list)));
        let is_conditional_write = *request.method() == Method::PUT && request.headers().contains_key("if-none-match");
        let is_head = *request.method() == Method::HEAD;
        let mut response = self.execute_logged(request).await?;
        // `object_store` takes the first status for a missing file, and retries the second. Both call for GET instead.
        let lacks_head = is_head && matches!(response.status().as_u16(), METHOD_NOT_ALLOWED | NOT_IMPLEMENTED);
        // Nor does asking again help if a web server lacks another method.
        if lacks_head || (self.store.is_none() && response.status() == NOT_IMPLEMENTED) {
            *response.status_mut() = BAD_REQUEST.try_into().unwrap_or(response.status());
        }
        if self.store == Some(Scheme::S3) && matches!(response.status().as_u16(), BAD_REQUEST | NOT_IMPLEMENTED) {
            response = with_right_retries(response, is_conditional_write).await?;
        }
        if self.store.is_some() && is_list && response.status().is_success() {
            response = checked_listing(response).await?;
        }
        let headers = ResponseHeaders(response.headers().clone());
        response.extensions_mut().insert(headers);
        Ok(response)
    }
}

/// `object_store` retries by the status alone. But S3's `RequestTimeout` has status 400 and is temporary, and a refused
/// conditional write has status 501 and is final.
async fn with_right_retries(response: HttpResponse, is_conditional_write: bool) -> Result<HttpResponse, HttpError> {
    let (mut head, body) = response.into_parts();
    let xml = body.bytes().await?;
    let code = element(str::from_utf8(&xml).unwrap_or_default(), "Code");
    if is_conditional_write && (head.status == NOT_IMPLEMENTED || code == Some("NotImplemented")) {
        return Err(HttpError::new(HttpErrorKind::Decode, NoConditionalWrites));
    }
    if code == Some("RequestTimeout") {
        head.status = UNAVAILABLE.try_into().unwrap_or(head.status);
    }
    Ok(HttpResponse::from_parts(head, xml.into()))
}

/// Adds the `Content-MD5` header to an upload. Buckets with object lock require it, and other buckets use it to detect
/// damage in transit.
async fn add_content_md5(request: &mut HttpRequest) -> Result<(), HttpError> {
    let mut body = request.body().clone();
    let mut md5 = Md5::new();
    while let Some(frame) = body.frame().await {
        if let Some(data) = frame?.data_ref() {
            md5.update(data);
        }
    }
    if let Ok(value) = HeaderValue::from_str(&BASE64.encode(md5.finalize())) {
        request.headers_mut().insert("content-md5", value);
    }
    Ok(())
}

/// Rejects a truncated listing that cannot be continued, and encodes the keys that `object_store` would reject.
async fn checked_listing(response: HttpResponse) -> Result<HttpResponse, HttpError> {
    let (head, body) = response.into_parts();
    let xml = body.bytes().await?;
    let contains = |element: &str| memmem::find(&xml, element.as_bytes()).is_some();
    if contains("<IsTruncated>true") && !contains("<NextContinuationToken>") {
        return Err(HttpError::new(HttpErrorKind::Decode, IncompleteList));
    }

    let body = match key::with_valid_keys(&xml) {
        Some(rewritten) => HttpResponseBody::from(rewritten),
        None => xml.into(),
    };
    Ok(HttpResponse::from_parts(head, body))
}
