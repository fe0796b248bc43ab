//! Implements the calls to UCP's backup API, and turns their failures into messages.
//!
//! ```text
//! POST /api/ucp/backup       {passphrase | noPassphrase, fileName, includeLogs, hostPath} ─► ID of the backup
//! GET  /api/ucp/backup/{id}  ─► BackupInfo
//! GET  /api/ucp/backups      ─► [BackupInfo]
//! GET  /version              ─► versions of the engine and of UCP
//! ```
//!
//! UCP (Universal Control Plane, later MKE) is a cluster manager for Docker.

use serde::Deserialize;
use tracing::debug;
use veritar_core::{Secret, escaped_short};
use veritar_io::http::{Client, Method, Request, RequestError, RequestFailure};
use veritar_io::process::Redactor;
use zeroize::Zeroizing;

use super::next_step::next_step;
use crate::error::BackupError;
use crate::http::{self, Origin};

const MAX_ID_BYTES: usize = 64;

/// If an error response is not JSON, only this many bytes of it are used.
const MAX_PLAIN_ERROR_BYTES: usize = 4096;

/// The space that is reserved for the fixed parts of a request.
const FIXED_REQUEST_BYTES: usize = 1024;

/// The maximum length of text from the server in a message.
const MAX_TEXT_CHARS: usize = 300;

/// The path of the list of backups.
pub(super) const LIST_PATH: &str = "/api/ucp/backups";
/// The path of the request that starts a backup.
pub(super) const START_PATH: &str = "/api/ucp/backup";

const NO_BACKUP_API: &str = "this server is not UCP, or its version has no backup API, which requires 3.2";

/// A client for the API, authenticated with an administrator's token.
pub(super) struct Api {
    pub(super) client: Client,
    pub(super) origin: Origin,
    pub(super) token: Secret,
    pub(super) redactor: Redactor,
}

struct Response {
    status: u16,
    /// The target of a redirect.
    location: Option<Vec<u8>>,
    body: Vec<u8>,
}

/// A backup, as UCP describes it.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct BackupInfo {
    pub(super) id: String,
    pub(super) encrypted: Option<bool>,
    pub(super) file_name: String,
    /// The directory on the node that holds the file.
    pub(super) backup_path: String,
    pub(super) backup_state: String,
    pub(super) node_location: String,
    pub(super) short_error: String,
    #[serde(rename = "created_at", deserialize_with = "text_or_null")]
    pub(super) created: String,
    #[serde(rename = "completed_at", deserialize_with = "text_or_null")]
    pub(super) completed: String,
}

/// The vendor does not say how the time of an unfinished backup is written.
fn text_or_null<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<String, D::Error> {
    Option::deserialize(deserializer).map(Option::unwrap_or_default)
}

impl BackupInfo {
    pub(super) fn is_in_progress(&self) -> bool {
        self.backup_state == "IN_PROGRESS"
    }
}

/// The parameters of a new backup.
pub(super) struct BackupRequest<'a> {
    pub(super) file_name: &'a str,
    pub(super) passphrase: Option<&'a str>,
    pub(super) include_logs: bool,
    pub(super) host_path: Option<&'a str>,
}

/// A failed call of the API.
#[derive(Debug)]
pub(super) struct ApiError {
    pub(super) kind: ErrorKind,
    pub(super) message: String,
    /// Whether UCP may have carried out the request.
    pub(super) may_have_succeeded: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ErrorKind {
    /// veritar was asked to stop.
    Stopped,
    /// A retry can succeed.
    Temporary,
    Permanent,
}

impl From<ApiError> for BackupError {
    fn from(error: ApiError) -> Self {
        if error.kind == ErrorKind::Stopped { Self::Stopped } else { Self::Refused(error.message) }
    }
}

impl Api {
    /// Describes a request for messages, as in `GET https://…`.
    pub(super) fn describe(&self, method: &str, path: &str) -> String {
        format!("`{method} {}{path}`", self.origin)
    }

    pub(super) fn list_backups(&self) -> Result<Vec<BackupInfo>, ApiError> {
        let body = self.get(LIST_PATH, NO_BACKUP_API)?;
        // Go writes an empty list as `null`.
        let backups: Option<Vec<BackupInfo>> = self.parse(LIST_PATH, &body)?;
        Ok(backups.unwrap_or_default())
    }

    pub(super) fn backup(&self, id: &str) -> Result<BackupInfo, ApiError> {
        let path = backup_path(id);
        let body = self.get(&path, "UCP does not know this backup; see the list at /api/ucp/backups")?;
        self.parse(&path, &body)
    }

    /// Returns the version of UCP, if the server reports it.
    pub(super) fn version(&self) -> Result<Option<String>, ApiError> {
        let body = self.get("/version", "the version is not available")?;
        Ok(parse_version(&body))
    }

    /// Starts a backup and returns its ID.
    pub(super) fn start_backup(&self, request: &BackupRequest<'_>) -> Result<String, ApiError> {
        let response = self.send(&Method::POST, START_PATH, &request.to_json())?;
        if !matches!(response.status, 200..=202) {
            return Err(self.status_error("POST", START_PATH, &response, NO_BACKUP_API));
        }
        parse_id(&response.body).ok_or_else(|| ApiError {
            kind: ErrorKind::Permanent,
            message: format!(
                "{} returned {} without the ID of a backup{}; check the list of backups",
                self.describe("POST", START_PATH),
                response.status,
                self.error_text(&response.body)
            ),
            may_have_succeeded: true,
        })
    }

    /// Redacts secrets in text from the server, escapes it, and limits its length.
    pub(super) fn sanitize(&self, text: &str) -> String {
        let redacted = self.redactor.redact(text.trim().as_bytes());
        let short: String = String::from_utf8_lossy(&redacted).chars().take(MAX_TEXT_CHARS).collect();
        escaped_short(short.as_bytes())
    }

    /// Sends a GET request and returns the body. `not_found` is the advice to give for status 404.
    fn get(&self, path: &str, not_found: &str) -> Result<Vec<u8>, ApiError> {
        let response = self.send(&Method::GET, path, &[])?;
        if response.status == 200 {
            Ok(response.body)
        } else {
            Err(self.status_error("GET", path, &response, not_found))
        }
    }

    fn parse<'b, T: Deserialize<'b>>(&self, path: &str, body: &'b [u8]) -> Result<T, ApiError> {
        serde_json::from_slice(body).map_err(|error| ApiError {
            kind: ErrorKind::Permanent,
            message: format!(
                "{} returned 200, but not the expected JSON ({}){}; check that this is the address of UCP",
                self.describe("GET", path),
                self.sanitize(&error.to_string()),
                self.error_text(body)
            ),
            may_have_succeeded: true,
        })
    }

    fn send(&self, method: &Method, path: &str, body: &[u8]) -> Result<Response, ApiError> {
        let description = self.describe(method.as_str(), path);
        debug!("calling {description}");
        self.exchange(method, path, body).map_err(|error| ApiError {
            kind: match error.cause {
                RequestFailure::Stopped => ErrorKind::Stopped,
                _ if error.cause.is_temporary() => ErrorKind::Temporary,
                _ => ErrorKind::Permanent,
            },
            message: format!("{description} failed: {}; {}", error.cause, next_step(&error.cause)),
            may_have_succeeded: error.was_sent,
        })
    }

    fn exchange(&self, method: &Method, path: &str, body: &[u8]) -> Result<Response, RequestError> {
        const JSON: &[u8] = b"application/json";
        let authorization = Zeroizing::new([b"Bearer ", self.token.reveal()].concat());
        let mut headers = vec![("accept", JSON), ("authorization", &authorization)];
        headers.extend((!body.is_empty()).then_some(("content-type", JSON)));
        let request =
            Request { method: method.clone(), url: format!("{}{path}", self.origin), headers: &headers, body };
        let response = http::send(&self.client, &self.origin, &request)?;
        Ok(Response {
            status: response.status(),
            location: response.location().map(<[u8]>::to_vec),
            body: response.body().map_err(|cause| RequestError { cause, was_sent: true })?,
        })
    }

    /// Builds the error for an unexpected status. `not_found` is the advice to give for status 404.
    fn status_error(&self, method: &str, path: &str, response: &Response, not_found: &str) -> ApiError {
        let mut kind = ErrorKind::Permanent;
        let next_step = match response.status {
            300..=399 => {
                let target = response.location.as_deref().map(String::from_utf8_lossy).unwrap_or_default();
                format!(
                    "veritar does not follow the redirect to `{}`, because it would expose the token; use UCP's own \
                     address",
                    self.sanitize(&target)
                )
            }
            400 => "the request is invalid; check the length of the passphrase, and that the host path is \
                    absolute"
                .to_owned(),
            401 => "the token is invalid or has expired; log in again (POST /auth/login) and update the token \
                    file"
                .to_owned(),
            403 => "the token's user is not an administrator of UCP; use the token of an administrator".to_owned(),
            404 => not_found.to_owned(),
            408 | 429 | 500..=599 => {
                kind = ErrorKind::Temporary;
                "check the log of ucp-controller on the managers, then retry".to_owned()
            }
            _ => "check that this is the address of UCP".to_owned(),
        };
        let message = format!(
            "{} returned {}{}; {next_step}",
            self.describe(method, path),
            response.status,
            self.error_text(&response.body)
        );
        // A status such as "504 Gateway Timeout" can come from a proxy while UCP still carries out the request.
        ApiError { kind, message, may_have_succeeded: kind == ErrorKind::Temporary }
    }

    /// Returns the error message in a body as `: MESSAGE`, or an empty string if there is none.
    fn error_text(&self, body: &[u8]) -> String {
        let Some(text) = parse_error(body) else { return String::new() };
        let text = self.sanitize(&text);
        if text.is_empty() { String::new() } else { format!(": {text}") }
    }
}

impl BackupRequest<'_> {
    fn to_json(&self) -> Zeroizing<Vec<u8>> {
        let passphrase = self.passphrase.unwrap_or_default();
        // A growing buffer would leave copies of the secret. In JSON, an escaped byte takes up to six bytes.
        let capacity = FIXED_REQUEST_BYTES + 6 * (passphrase.len() + self.host_path.map_or(0, str::len));
        let mut json = Zeroizing::new(Vec::with_capacity(capacity));
        json.push(b'{');
        if self.passphrase.is_some() {
            json.extend_from_slice(b"\"passphrase\":");
            push_string(&mut json, passphrase);
        } else {
            json.extend_from_slice(b"\"noPassphrase\":true");
        }
        json.extend_from_slice(b",\"fileName\":");
        push_string(&mut json, self.file_name);
        json.extend_from_slice(format!(",\"includeLogs\":{}", self.include_logs).as_bytes());
        if self.include_logs {
            json.extend_from_slice(b",\"logFileName\":");
            push_string(&mut json, &format!("{}.log", self.file_name.strip_suffix(".tar").unwrap_or(self.file_name)));
        }
        if let Some(host_path) = self.host_path {
            json.extend_from_slice(b",\"hostPath\":");
            push_string(&mut json, host_path);
        }
        json.push(b'}');
        json
    }
}

/// Returns the path of one backup.
pub(super) fn backup_path(id: &str) -> String {
    format!("/api/ucp/backup/{id}")
}

fn push_string(json: &mut Vec<u8>, text: &str) {
    // Serializing a string into memory cannot fail.
    let _ = serde_json::to_writer(json, text);
}

/// Finds the ID of a backup in a response. It can be plain text, a JSON string, or the field `backupId` or `id` of an
/// object.
fn parse_id(body: &[u8]) -> Option<String> {
    let id = match serde_json::from_slice(body) {
        Ok(serde_json::Value::String(id)) => id,
        Ok(serde_json::Value::Object(object)) => {
            ["backupId", "id"].iter().find_map(|key| object.get(*key)?.as_str())?.to_owned()
        }
        Ok(_) => return None,
        Err(_) => std::str::from_utf8(body).ok()?.trim().to_owned(),
    };
    is_id(&id).then_some(id)
}

/// Returns whether `text` is a valid ID, and therefore safe in a URL.
pub(super) fn is_id(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-';
    !text.is_empty() && text.len() <= MAX_ID_BYTES && text.bytes().all(is_allowed)
}

/// Finds the message in the body of an error response.
fn parse_error(body: &[u8]) -> Option<String> {
    let Ok(value) = serde_json::from_slice::<serde_json::Value>(body) else {
        return Some(
            String::from_utf8_lossy(body.get(..body.len().min(MAX_PLAIN_ERROR_BYTES)).unwrap_or_default()).into_owned(),
        );
    };
    let message = |value: &serde_json::Value| {
        ["message", "error", "shortError"].iter().find_map(|key| value.get(*key)?.as_str().map(str::to_owned))
    };

    if let Some(text) = message(&value) {
        return Some(text);
    }
    let first_error = value.get("errors").and_then(|errors| errors.get(0));
    if let Some(text) = first_error.and_then(message) {
        return Some(text);
    }
    match value {
        serde_json::Value::String(text) => Some(text),
        other => Some(other.to_string()),
    }
}

/// Finds the version of UCP in the response to `GET /version`, which also contains the version of the engine.
fn parse_version(body: &[u8]) -> Option<String> {
    let value: serde_json::Value = serde_json::from_slice(body).ok()?;
    let is_ucp = |component: &&serde_json::Value| {
        let name = component.get("Name").and_then(serde_json::Value::as_str).unwrap_or_default();
        ["Universal Control Plane", "Mirantis Kubernetes Engine"].iter().any(|product| name.contains(product))
    };

    let top_level = value.get("Version").and_then(serde_json::Value::as_str);
    let top_level_version = top_level.and_then(|text| text.strip_prefix("ucp/"));
    let components = value.get("Components").and_then(serde_json::Value::as_array);
    let ucp_component = components.and_then(|components| components.iter().find(is_ucp));
    let component_version = ucp_component.and_then(|component| component.get("Version")?.as_str());

    let version = top_level_version.or(component_version)?;
    is_version(version).then(|| version.to_owned())
}

/// Returns whether `text` looks like a version, and is safe in a file name.
pub(super) fn is_version(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b".-_".contains(&byte);
    text.len() <= 32 && text.starts_with(|first: char| first.is_ascii_digit()) && text.bytes().all(is_allowed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backup_ids_are_found_in_all_documented_forms() {
        let id = Some("76f4db71-d556-41cf-bf10-a3181234515e".to_owned());
        for body in [
            r#"{"backupId":"76f4db71-d556-41cf-bf10-a3181234515e"}"#,
            r#"{"id":"76f4db71-d556-41cf-bf10-a3181234515e","backupState":"IN_PROGRESS"}"#,
            "\"76f4db71-d556-41cf-bf10-a3181234515e\"\n",
            "76f4db71-d556-41cf-bf10-a3181234515e\n",
        ] {
            assert_eq!(parse_id(body.as_bytes()), id, "{body}");
        }
        for body in ["", "null", "{}", "[]", "\"\"", "{\"id\":\"../x\"}", "\"a b\"", "<html>", "\"a\\r\\nb\""] {
            assert_eq!(parse_id(body.as_bytes()), None, "{body}");
        }
        assert_eq!(parse_id("a".repeat(MAX_ID_BYTES + 1).as_bytes()), None);
    }

    #[test]
    fn the_version_of_ucp_is_not_confused_with_that_of_the_engine() {
        let version = |body: &str| parse_version(body.as_bytes());
        assert_eq!(version(r#"{"Version":"ucp/3.2.6"}"#), Some("3.2.6".to_owned()));
        let components = r#"{"Version":"19.03.5","Components":[{"Name":"Engine","Version":"19.03.5"},
            {"Name":"Universal Control Plane","Version":"3.2.6"}]}"#;
        assert_eq!(version(components), Some("3.2.6".to_owned()));
        for body in [r#"{"Version":"19.03.5"}"#, r#"{"Version":"ucp/../../etc"}"#, r#"{"Version":"ucp/"}"#, "[]", "x"] {
            assert_eq!(version(body), None, "{body}");
        }
    }

    #[test]
    fn requests_are_valid_json() {
        let mut request = BackupRequest {
            file_name: "a.tar",
            passphrase: Some("p\"\\\u{1}ä"),
            include_logs: true,
            host_path: Some("/b"),
        };
        let parse =
            |request: &BackupRequest<'_>| serde_json::from_slice::<serde_json::Value>(&request.to_json()).unwrap();
        assert_eq!(
            parse(&request),
            serde_json::json!({"passphrase": "p\"\\\u{1}ä", "fileName": "a.tar", "includeLogs": true,
                "logFileName": "a.log", "hostPath": "/b"})
        );
        request = BackupRequest { passphrase: None, include_logs: false, host_path: None, ..request };
        assert_eq!(
            parse(&request),
            serde_json::json!({"noPassphrase": true, "fileName": "a.tar", "includeLogs": false})
        );
    }

    #[test]
    fn error_messages_are_found_in_response_bodies() {
        let message = |body: &str| parse_error(body.as_bytes()).unwrap();
        assert_eq!(message(r#"{"message":"no"}"#), "no");
        assert_eq!(message(r#"{"errors":[{"code":"X","message":"no"}]}"#), "no");
        assert_eq!(message("\"no\""), "no");
        assert_eq!(message("no\n"), "no\n");
        assert_eq!(message("{\"a\":1}"), "{\"a\":1}");
    }
}
