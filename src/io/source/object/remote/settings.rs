//! Connects to stores with the same credentials and settings as the tools of each cloud. These come from environment
//! variables, files, and the metadata service of a cloud machine.

use std::collections::BTreeSet;
use std::str::FromStr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use std::{env, io};

use object_store::http::HttpBuilder;
use object_store::{CredentialProvider, HeaderValue, ObjectStore};

use super::client::{WebConnector, client_options, retries};
use super::error::explained;
use super::url::Scheme;
use super::{STORE_WARNINGS, azure, google, s3};

/// A metadata service answers within milliseconds. A longer wait means that this machine has none.
const CREDENTIAL_TIMEOUT: Duration = Duration::from_secs(5);

/// The purpose of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Access {
    /// Reads objects, and asks the store to include their checksums.
    Read,
    /// Writes or lists objects. These requests omit the header that asks for checksums. If it were sent,
    /// `object_store` would leave it unsigned, and S3 would refuse the request.
    WriteOrList,
}

/// Connects to a bucket or container, and checks that there are credentials for it.
pub(super) async fn bucket(scheme: Scheme, name: &str, access: Access) -> io::Result<Arc<dyn ObjectStore>> {
    match scheme {
        Scheme::S3 => {
            let store = s3::store(name, access)?;
            if !is_true("AWS_SKIP_SIGNATURE") {
                let credential = check_credentials(&**store.credentials(), s3::ADVICE).await?;
                // `object_store` panics if the credentials are not valid in an HTTP header.
                let mut header_values = [Some(&credential.key_id), credential.token.as_ref()].into_iter().flatten();
                if header_values.any(|text| HeaderValue::from_str(text).is_err()) {
                    let message = "the credentials contain a line break or another invalid character; remove it";
                    return Err(io::Error::new(io::ErrorKind::PermissionDenied, message));
                }
            }
            Ok(Arc::new(store))
        }
        Scheme::Google => {
            let store = google::store(name).await?;
            if !is_set("STORAGE_EMULATOR_HOST") && !is_true("GOOGLE_SKIP_SIGNATURE") {
                check_credentials(&**store.credentials(), google::ADVICE).await?;
            }
            Ok(Arc::new(store))
        }
        Scheme::Azure => {
            let store = azure::store(name)?;
            if !is_true("AZURE_SKIP_SIGNATURE") {
                check_credentials(&**store.credentials(), azure::ADVICE).await?;
            }
            Ok(Arc::new(store))
        }
        Scheme::Http | Scheme::Https => Err(io::Error::other("a web server has no buckets; please report this")),
    }
}

/// Creates a store that consists of the single file at a web address.
pub(super) fn web_file(address: &str) -> io::Result<Arc<dyn ObjectStore>> {
    let builder = HttpBuilder::new().with_url(address).with_retry(retries()).with_client_options(client_options()?);
    Ok(Arc::new(builder.with_http_connector(WebConnector).build().map_err(|error| explained(&error))?))
}

/// Fails with `advice` if there are no credentials. Without this check, the user would only learn that access was
/// denied.
async fn check_credentials<T>(provider: &dyn CredentialProvider<Credential = T>, advice: &str) -> io::Result<Arc<T>> {
    match tokio::time::timeout(CREDENTIAL_TIMEOUT, provider.get_credential()).await {
        Ok(Ok(credential)) => Ok(credential),
        _ => Err(no_credentials(advice)),
    }
}

pub(super) fn no_credentials(advice: &str) -> io::Error {
    io::Error::new(io::ErrorKind::PermissionDenied, format!("no credentials were found; {advice}"))
}

/// Fails if `address` is not a valid HTTP URL, because `object_store` would panic.
pub(super) fn check_url(setting: &str, address: &str) -> io::Result<()> {
    let is_valid =
        reqwest::Url::parse(address).is_ok_and(|url| ["https", "http"].contains(&url.scheme()) && url.has_host());
    if !is_valid || address.contains(char::is_whitespace) {
        let message = format!("{setting} is not an address like https://minio.example:9000; correct or unset it");
        return Err(io::Error::new(io::ErrorKind::InvalidInput, message));
    }
    Ok(())
}

/// Returns the variables that begin with `prefix` and are settings of `object_store`. Unlike `from_env` of that crate,
/// this skips empty variables.
pub(super) fn variables<Key: FromStr>(prefix: &str) -> impl Iterator<Item = (Key, String)> {
    env::vars_os().filter_map(move |(name, value)| {
        let name = name.to_str().filter(|name| name.starts_with(prefix))?.to_ascii_lowercase();
        let value = value.into_string().ok().filter(|value| !value.is_empty())?;
        Some((name.parse().ok()?, value))
    })
}

/// Shows a warning through [`STORE_WARNINGS`]. Each message is shown only once, because it applies to all connections.
pub(super) fn warn(message: String) {
    static GIVEN: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    let mut given = GIVEN.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(show) = STORE_WARNINGS.get()
        && !given.contains(&message)
    {
        show(&message);
        given.insert(message);
    }
}

/// Returns the value of an environment variable. An empty variable is treated as unset.
pub(super) fn variable(name: &str) -> Option<String> {
    env::var(name).ok().filter(|value| !value.is_empty())
}

pub(super) fn is_set(name: &str) -> bool {
    variable(name).is_some()
}

/// Whether a variable is set to anything other than `false` or one of its synonyms.
pub(super) fn is_true(name: &str) -> bool {
    variable(name).is_some_and(|value| !["0", "false", "off", "no", "n"].contains(&&*value.to_ascii_lowercase()))
}
