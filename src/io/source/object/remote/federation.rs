//! Implements the workload identity federation of Google Cloud, which `object_store` lacks. It gives credentials to
//! programs that another provider identifies, such as jobs of GitHub Actions.
//!
//! ```text
//! identity token of the provider ──► token of Google ──► token of a service account, if the file names one
//! ```
//! <https://google.aip.dev/auth/4117> describes the files and requests.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{fmt, io};

use async_trait::async_trait;
use object_store::client::HttpRequest;
use object_store::gcp::GcpCredential;
use object_store::signer::Method;
use object_store::{CredentialProvider, Error, HeaderValue};
use reqwest::header::{AUTHORIZATION, CONTENT_TYPE, HeaderName};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::Mutex;

use super::client::http_client;
use super::settings::check_url;

const SCOPE: &str = "https://www.googleapis.com/auth/cloud-platform";

/// The longest lifetime of a token.
const LIFETIME: Duration = Duration::from_mins(60);

/// A token is renewed this long before it expires, so that requests in progress can finish.
const RENEWED_BEFORE: Duration = Duration::from_mins(5);

/// The maximum number of characters that a message quotes from a response.
const MAX_REASON_CHARS: usize = 200;

/// An account of another identity provider.
pub(super) struct ExternalAccount {
    file: CredentialsFile,
    /// The most recent token and its expiry time.
    cached: Mutex<Option<(Arc<GcpCredential>, Instant)>>,
}

/// The fields that veritar uses from a credentials file of the type `external_account`.
#[derive(Deserialize)]
struct CredentialsFile {
    audience: String,
    subject_token_type: String,
    token_url: String,
    service_account_impersonation_url: Option<String>,
    credential_source: TokenSource,
}

/// The location of the identity token, which is a file or a URL.
#[derive(Deserialize)]
struct TokenSource {
    file: Option<PathBuf>,
    url: Option<String>,
    #[serde(default)]
    headers: BTreeMap<String, String>,
    #[serde(default)]
    format: TokenFormat,
}

#[derive(Default, Deserialize)]
struct TokenFormat {
    /// The name of the field with the token, if the source is a JSON document.
    subject_token_field_name: Option<String>,
}

impl ExternalAccount {
    pub(super) fn parse(file: Value) -> Result<Self, String> {
        // The parser's message is discarded, because it could quote a secret.
        let file: CredentialsFile =
            serde_json::from_value(file).map_err(|_| "a field is missing or has another type".to_owned())?;
        let source = &file.credential_source;
        if source.file.is_none() && source.url.is_none() {
            return Err("its identity token comes from a program or certificate, not from a file or URL".to_owned());
        }
        let addresses = [Some(&file.token_url), file.service_account_impersonation_url.as_ref(), source.url.as_ref()];
        for address in addresses.into_iter().flatten() {
            check_url("a URL in the file", address).map_err(|error| error.to_string())?;
        }
        Ok(Self { file, cached: Mutex::new(None) })
    }

    /// Returns the cached token, or requests a new one if it is about to expire.
    pub(super) async fn credential(&self) -> io::Result<Arc<GcpCredential>> {
        let mut cached = self.cached.lock().await;
        if let Some((credential, expires)) = &*cached
            && Instant::now() + RENEWED_BEFORE < *expires
        {
            return Ok(Arc::clone(credential));
        }
        let (bearer, lifetime) = self.new_token().await?;
        let credential = Arc::new(GcpCredential { bearer });
        *cached = Some((Arc::clone(&credential), Instant::now() + lifetime));
        Ok(credential)
    }

    /// Requests a new token, and returns it with its lifetime.
    async fn new_token(&self) -> io::Result<(String, Duration)> {
        let (token, lifetime) = self.federated_token().await?;
        match &self.file.service_account_impersonation_url {
            Some(url) => Ok((service_account_token(url, &token).await?, LIFETIME)),
            None => Ok((token, lifetime)),
        }
    }

    /// Exchanges the identity token for a token of Google, and returns that token with its lifetime.
    async fn federated_token(&self) -> io::Result<(String, Duration)> {
        let CredentialsFile { audience, subject_token_type, token_url, .. } = &self.file;
        let exchange = [
            ("grant_type", "urn:ietf:params:oauth:grant-type:token-exchange"),
            ("requested_token_type", "urn:ietf:params:oauth:token-type:access_token"),
            ("audience", audience),
            ("scope", SCOPE),
            ("subject_token_type", subject_token_type),
            ("subject_token", &self.identity_token().await?),
        ];
        // The dummy URL only serves to encode the parameters as a form.
        let dummy_url = reqwest::Url::parse_with_params("http://form", exchange).map_err(io::Error::other)?;
        let form = dummy_url.query().unwrap_or_default().to_owned();
        let response = send(Method::POST, token_url, &[], Some((form, "application/x-www-form-urlencoded"))).await?;

        let token = token_field(&response, "access_token", token_url)?;
        let document = serde_json::from_slice::<Value>(&response).unwrap_or_default();
        let seconds = document.get("expires_in").and_then(Value::as_u64);
        Ok((token, seconds.map_or(LIFETIME, Duration::from_secs).min(LIFETIME)))
    }

    /// Fetches the token with which the other provider identifies this program.
    async fn identity_token(&self) -> io::Result<String> {
        let TokenSource { file, url, headers, format } = &self.file.credential_source;
        let (response, origin) = match (file, url) {
            (Some(path), _) => {
                let failed =
                    |error| io::Error::other(format!("failed to read the identity token {}: {error}", path.display()));
                (std::fs::read(path).map_err(failed)?, "the file")
            }
            (None, url) => {
                let url = url.as_deref().unwrap_or_default();
                let headers = headers.iter().filter_map(|(name, value)| Some((name.parse().ok()?, value.clone())));
                let headers: Vec<(HeaderName, String)> = headers.collect();
                (send(Method::GET, url, &headers, None).await?, url)
            }
        };
        match &format.subject_token_field_name {
            Some(name) => token_field(&response, name, origin),
            None => Ok(String::from_utf8_lossy(&response).trim().to_owned()),
        }
    }
}

/// Exchanges a federated token for a token of the service account at `url`, which is valid for [`LIFETIME`].
async fn service_account_token(url: &str, federated_token: &str) -> io::Result<String> {
    let body = json!({ "scope": [SCOPE], "lifetime": format!("{}s", LIFETIME.as_secs()) });
    let authorization = [(AUTHORIZATION, format!("Bearer {federated_token}"))];
    let response = send(Method::POST, url, &authorization, Some((body.to_string(), "application/json"))).await?;
    token_field(&response, "accessToken", url)
}

/// Sends a request and returns the body of the response. `body` is the content with its MIME type. Errors name only the
/// host, because a URL can contain secrets.
async fn send(
    method: Method,
    url: &str,
    headers: &[(HeaderName, String)],
    body: Option<(String, &'static str)>,
) -> io::Result<Vec<u8>> {
    let failed = |reason: &str| {
        let message = format!("{} gave no token for Google Cloud: {reason}", host(url));
        io::Error::new(io::ErrorKind::PermissionDenied, message)
    };
    let (body, content_type) = match body {
        Some((body, content_type)) => (body, Some(content_type)),
        None => (String::new(), None),
    };
    let mut request = HttpRequest::new(body.into());
    *request.method_mut() = method;
    *request.uri_mut() = url.parse().map_err(|_| failed("its address is invalid"))?;
    if let Some(content_type) = content_type {
        request.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    }
    for (name, value) in headers {
        let value = HeaderValue::from_str(value).map_err(|_| failed("a header in the file is invalid"))?;
        request.headers_mut().insert(name, value);
    }

    let response = http_client()?.execute(request).await.map_err(|_| failed("no answer; check the network"))?;
    let status = response.status();
    let body = response.into_body().bytes().await.map_err(|_| failed("the answer was truncated"))?;
    if status.is_success() {
        return Ok(body.to_vec());
    }

    let reason = serde_json::from_slice::<Value>(&body).ok().and_then(|response| {
        let text = response.get("error_description").or_else(|| response.get("error")?.get("message"))?;
        Some(text.as_str()?.chars().take(MAX_REASON_CHARS).collect::<String>())
    });
    let reason = reason.map(|reason| format!(": {reason}")).unwrap_or_default();
    Err(failed(&format!("it answered {status}{reason}; check the identity pool and its permissions")))
}

/// Extracts the token from the field `name` of a JSON document. `origin` names the document in errors.
fn token_field(document: &[u8], name: &str, origin: &str) -> io::Result<String> {
    let document = serde_json::from_slice::<Value>(document).ok();
    let token = document.and_then(|document| document.get(name)?.as_str().map(str::to_owned));
    token.ok_or_else(|| io::Error::other(format!("the answer of {} has no {name} with a token", host(origin))))
}

fn host(url: &str) -> &str {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    let authority = rest.split(['/', '?']).next().unwrap_or_default();
    authority.rsplit('@').next().unwrap_or_default()
}

#[async_trait]
impl CredentialProvider for ExternalAccount {
    type Credential = GcpCredential;

    async fn get_credential(&self) -> object_store::Result<Arc<GcpCredential>> {
        self.credential().await.map_err(|error| Error::Generic { store: "GCS", source: Box::new(error) })
    }
}

/// Shows no fields, because the headers can contain a secret.
impl fmt::Debug for ExternalAccount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ExternalAccount").finish_non_exhaustive()
    }
}
