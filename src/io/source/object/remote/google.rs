//! Configures Google Cloud Storage from the environment variables and files of Google's own tools.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{env, io};

use object_store::gcp::{GoogleCloudStorage, GoogleCloudStorageBuilder, GoogleConfigKey as Key};
use serde_json::Value;
use veritar_core::escaped_message;

use super::client::{Connector, client_options, retries};
use super::error::invalid_settings;
use super::federation::ExternalAccount;
use super::settings::{check_url, is_set, is_true, variable, variables};
use super::url::Scheme;

pub(super) const ADVICE: &str = "set GOOGLE_APPLICATION_CREDENTIALS, or run `gcloud auth application-default login`";

/// The file that `gcloud auth application-default login` writes, relative to the home directory.
const DEFAULT_FILE: &str = ".config/gcloud/application_default_credentials.json";

/// The variables that take precedence over the credentials file.
const OTHER_CREDENTIALS: [&str; 5] = [
    "SERVICE_ACCOUNT",
    "GOOGLE_SERVICE_ACCOUNT",
    "GOOGLE_SERVICE_ACCOUNT_PATH",
    "GOOGLE_SERVICE_ACCOUNT_KEY",
    "GOOGLE_BEARER_TOKEN",
];

/// Builds the client for a bucket.
pub(super) async fn store(bucket: &str) -> io::Result<GoogleCloudStorage> {
    let mut builder = GoogleCloudStorageBuilder::new();
    if let Some(path) = variable("SERVICE_ACCOUNT") {
        builder = builder.with_config(Key::ServiceAccount, path);
    }
    for (key, value) in variables("GOOGLE_") {
        builder = builder.with_config(key, value);
    }
    let mut builder = builder
        .with_bucket_name(bucket)
        .with_retry(retries())
        .with_client_options(client_options()?)
        .with_http_connector(Connector(Scheme::Google));
    // Google's own libraries use this variable to select an emulator.
    if let Some(host) = variable("STORAGE_EMULATOR_HOST") {
        let address = if host.contains("://") { host } else { format!("http://{host}") };
        check_url("STORAGE_EMULATOR_HOST", &address)?;
        builder = builder.with_base_url(&address).with_skip_signature(true);
    } else if uses_credentials_file()
        && let Some(account) = external_account()?
    {
        // The first token is requested here, because `object_store` would hide the reason for a failure.
        account.credential().await?;
        builder = builder.with_credentials(Arc::new(account));
    }
    builder.build().map_err(|error| invalid_settings(&error, "GOOGLE_"))
}

/// Whether the credentials file applies. It does unless requests are unsigned, or a variable gives other credentials.
fn uses_credentials_file() -> bool {
    !is_true("GOOGLE_SKIP_SIGNATURE") && !OTHER_CREDENTIALS.into_iter().any(is_set)
}

/// Returns the account of another identity provider, if the credentials file describes one. `object_store` reads the
/// other kinds of credentials files itself.
fn external_account() -> io::Result<Option<ExternalAccount>> {
    let path = match variable("GOOGLE_APPLICATION_CREDENTIALS") {
        Some(path) => PathBuf::from(path),
        None => match env::home_dir().map(|home| home.join(DEFAULT_FILE)).filter(|path| path.exists()) {
            Some(path) => path,
            None => return Ok(None),
        },
    };
    let failed = |reason: &dyn std::fmt::Display| {
        io::Error::other(format!("failed to read the credentials {}: {reason}", path.display()))
    };
    let text = std::fs::read(&path).map_err(|error| failed(&error))?;
    // The parser's message is discarded, because it could quote a key.
    let file: Value = serde_json::from_slice(&text).map_err(|_| failed(&"it is not JSON; download it again"))?;
    match file.get("type").and_then(Value::as_str).unwrap_or_default() {
        "service_account" | "authorized_user" => Ok(None),
        "external_account" => ExternalAccount::parse(file).map(Some).map_err(|reason| unsupported(&path, &reason)),
        kind => Err(unsupported(&path, &format!("its type is {:?}", escaped_message(kind)))),
    }
}

fn unsupported(path: &Path, reason: &str) -> io::Error {
    io::Error::new(
        io::ErrorKind::Unsupported,
        format!(
            "the credentials {} are not supported: {reason}; run `export GOOGLE_BEARER_TOKEN=\"$(gcloud auth print-access-token)\"`, \
             which is valid for an hour, or use the key of a service account",
            path.display()
        ),
    )
}
