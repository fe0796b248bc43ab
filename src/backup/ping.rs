//! Reports the start and the end of a run to a monitoring service: Healthchecks, or a push monitor of Uptime Kuma.
//!
//! ```text
//! Healthchecks   GET URL/start     GET URL                        POST URL/fail, the reason in the body
//! Uptime Kuma                      GET URL?status=up&msg=OK       GET URL?status=down&msg=REASON
//! ```
//! Both also answer 200 to a ping that they ignore, and say so in the body. Other servers, such as a web hook, can answer what they like.
//! The URL is a secret: anyone who has it can report a success. So messages contain only its origin.

use std::fmt::{self, Write as _};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use rustls::pki_types::ServerName;
use zeroize::Zeroizing;

use crate::error::BackupError;
use crate::http::{Client, Origin, Timeouts, TrustedCas};

/// Short limits, because a backup waits for its first ping.
const TIMEOUTS: Timeouts =
    Timeouts { connect: Duration::from_secs(5), idle: Duration::from_secs(10), request: Duration::from_secs(10) };

/// A lost ping at the end of a run is a false alarm at night.
const ATTEMPTS: u32 = 3;

const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Limit for a reason in a body. Healthchecks keeps 100 kB.
const MAX_BODY_BYTES: usize = 10_000;

/// Limit for a reason in a URL.
const MAX_QUERY_CHARS: usize = 200;

/// The path of all push monitors of Uptime Kuma, which reads nothing but the query.
const UPTIME_KUMA_PATH: &str = "/api/push/";

/// The public service of Healthchecks. Those that people run themselves have any name.
const HEALTHCHECKS_HOST: &str = "hc-ping.com";

/// What happened.
#[derive(Debug, Clone, Copy)]
pub enum PingEvent<'a> {
    /// The run starts.
    Start,
    /// It succeeded.
    Success,
    /// It failed, for this reason.
    Failure(&'a str),
}

/// The URL of a monitor.
#[derive(Clone, PartialEq, Eq)]
pub struct PingUrl {
    origin: Origin,
    server_name: ServerName<'static>,
    path: String,
    /// With its question mark, or empty.
    query: String,
}

impl PingUrl {
    /// Parses a URL.
    ///
    /// # Errors
    /// It is invalid. The message does not repeat it.
    pub fn parse(url: &str) -> Result<Self, BackupError> {
        let invalid = |reason: &str| {
            BackupError::Usage(format!("invalid URL to ping: {reason}; copy it from the monitoring service"))
        };
        let (origin, rest) = Origin::parse(url).map_err(invalid)?;
        if !rest.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(invalid("it contains spaces or special characters"));
        }
        let server_name =
            ServerName::try_from(origin.host.clone()).map_err(|_| invalid("its host is not a name or address"))?;
        let rest = rest.split('#').next().unwrap_or_default();
        let (path, query) = rest.split_at(rest.find('?').unwrap_or(rest.len()));
        Ok(Self { origin, server_name, path: path.trim_end_matches('/').to_owned(), query: query.to_owned() })
    }

    /// Reports an event. Ends early if `stop` is set.
    ///
    /// # Errors
    /// The service did not accept it. The message has only the origin of the URL.
    pub fn send(&self, event: PingEvent<'_>, stop: &Arc<AtomicBool>) -> Result<(), String> {
        let Some(request) = self.request(event) else { return Ok(()) };
        let describe = |reason: &str| format!("ping to {} failed: {reason}", self.origin);
        let tls = if self.origin.is_https {
            let config = TrustedCas::System.client_config().map_err(|error| describe(&error.to_string()))?;
            Some((self.server_name.clone(), config))
        } else {
            None
        };
        let client = Client { origin: self.origin.clone(), tls, timeouts: TIMEOUTS, stop: Arc::clone(stop) };
        let attempts = if matches!(event, PingEvent::Start) { 1 } else { ATTEMPTS };
        let mut attempt = 1;
        loop {
            let (reason, is_temporary) = match client.send_for_status(&request) {
                Ok((200..=299, body)) => match self.refusal(&body) {
                    None => return Ok(()),
                    Some(refusal) => refusal,
                },
                Ok((status @ 300..=399, _)) => {
                    (format!("it returned {status}, a redirect; use the URL it leads to"), false)
                }
                Ok((status, _)) => {
                    let is_temporary = status == 429 || status >= 500;
                    (format!("it returned {status}; check that the URL is that of an active monitor"), is_temporary)
                }
                Err(error) => {
                    let reason = format!("{}; check the URL, and whether this machine can reach it", error.cause);
                    (reason, error.cause.is_temporary())
                }
            };
            if !is_temporary || attempt >= attempts {
                return Err(describe(&reason));
            }
            attempt += 1;
            std::thread::sleep(RETRY_INTERVAL);
        }
    }

    fn is_uptime_kuma(&self) -> bool {
        self.path.contains(UPTIME_KUMA_PATH)
    }

    /// Why the service ignored a ping that it answered with 200, and whether a retry can help. The answer is not repeated, because it could
    /// contain the URL.
    fn refusal(&self, body: &[u8]) -> Option<(String, bool)> {
        let text = String::from_utf8_lossy(body).trim().to_ascii_lowercase();
        let is_ok =
            serde_json::from_slice::<serde_json::Value>(body).ok().and_then(|answer| answer.get("ok")?.as_bool());
        let refused = |reason: &str, is_temporary| Some((format!("it did not count the ping: {reason}"), is_temporary));
        match text.as_str() {
            "ok (rate limited)" | "rate limited" => refused("too many pings in a minute", true),
            "ok (not found)" | "not found" => refused("it knows no monitor with this URL; copy the URL again", false),
            _ if is_ok == Some(false) => refused("check that the URL is that of an active monitor", false),
            _ if self.is_uptime_kuma() && is_ok.is_none() => {
                refused("the answer is not that of Uptime Kuma; check the URL, and proxies before it", false)
            }
            _ if self.origin.host == HEALTHCHECKS_HOST && !["ok", "created"].contains(&text.as_str()) => {
                refused("the answer is not that of Healthchecks; check the URL", true)
            }
            _ => None,
        }
    }

    /// The request for an event; `None` if the service has none for it.
    fn request(&self, event: PingEvent<'_>) -> Option<Zeroizing<Vec<u8>>> {
        let Self { path, query, .. } = self;
        let (method, target, body) = if self.is_uptime_kuma() {
            let (status, message) = match event {
                PingEvent::Start => return None,
                PingEvent::Success => ("up", "OK"),
                PingEvent::Failure(reason) => ("down", reason),
            };
            ("GET", format!("{path}?status={status}&msg={}", percent_encoded(message)), "")
        } else {
            match event {
                PingEvent::Start => ("GET", format!("{path}/start{query}"), ""),
                PingEvent::Success => ("GET", format!("{}{query}", if path.is_empty() { "/" } else { path }), ""),
                PingEvent::Failure(reason) => ("POST", format!("{path}/fail{query}"), shortened(reason)),
            }
        };
        let mut request = format!(
            "{method} {target} HTTP/1.1\r\nHost: {}\r\nUser-Agent: veritar/{}\r\nConnection: close\r\n",
            self.origin.authority(),
            env!("CARGO_PKG_VERSION")
        );
        if method == "POST" {
            // Writing to a string cannot fail.
            let _ = write!(request, "Content-Type: text/plain; charset=utf-8\r\nContent-Length: {}\r\n", body.len());
        }
        request.push_str("\r\n");
        request.push_str(body);
        Some(Zeroizing::new(request.into_bytes()))
    }
}

impl fmt::Debug for PingUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PingUrl").field("origin", &self.origin).finish_non_exhaustive()
    }
}

fn shortened(text: &str) -> &str {
    text.get(..text.floor_char_boundary(MAX_BODY_BYTES)).unwrap_or_default()
}

/// The first line of `text`, as a value in a query.
fn percent_encoded(text: &str) -> String {
    let line: String = text.lines().next().unwrap_or_default().chars().take(MAX_QUERY_CHARS).collect();
    let mut encoded = String::new();
    for byte in line.bytes() {
        if byte.is_ascii_alphanumeric() || b"-_.~".contains(&byte) {
            encoded.push(char::from(byte));
        } else {
            let _ = write!(encoded, "%{byte:02X}");
        }
    }
    encoded
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(url: &str, event: PingEvent<'_>) -> String {
        let request = PingUrl::parse(url).unwrap().request(event).unwrap();
        String::from_utf8(request.to_vec()).unwrap()
    }

    /// The URLs are those of <https://healthchecks.io/docs/http_api/>.
    #[test]
    fn healthchecks_gets_a_path_for_each_event() {
        let lines = |url: &str| {
            [PingEvent::Start, PingEvent::Success, PingEvent::Failure("disk full")]
                .map(|event| request(url, event).lines().next().unwrap().to_owned())
        };
        assert_eq!(
            lines("https://hc-ping.com/5f1c-uuid"),
            ["GET /5f1c-uuid/start HTTP/1.1", "GET /5f1c-uuid HTTP/1.1", "POST /5f1c-uuid/fail HTTP/1.1"]
        );
        assert_eq!(
            lines("https://hc.example:8000/ping/key/nightly/?create=1#top"),
            [
                "GET /ping/key/nightly/start?create=1 HTTP/1.1",
                "GET /ping/key/nightly?create=1 HTTP/1.1",
                "POST /ping/key/nightly/fail?create=1 HTTP/1.1"
            ]
        );
        let failure = request("https://hc-ping.com/5f1c-uuid", PingEvent::Failure("disk full"));
        assert!(failure.contains("Content-Length: 9\r\n") && failure.ends_with("\r\n\r\ndisk full"), "{failure}");
        let long = "ö".repeat(MAX_BODY_BYTES);
        assert!(request("http://a/b", PingEvent::Failure(&long)).contains("Content-Length: 10000\r\n"));
    }

    /// Uptime Kuma shows push URLs with a complete query, which must not be sent twice.
    #[test]
    fn uptime_kuma_gets_a_query() {
        let url = "https://kuma.example/api/push/abc123?status=up&msg=OK&ping=";
        let first_line = |event| request(url, event).lines().next().unwrap().to_owned();
        assert!(PingUrl::parse(url).unwrap().request(PingEvent::Start).is_none());
        assert_eq!(first_line(PingEvent::Success), "GET /api/push/abc123?status=up&msg=OK HTTP/1.1");
        assert_eq!(
            first_line(PingEvent::Failure("disk full: 100 %\nmore")),
            "GET /api/push/abc123?status=down&msg=disk%20full%3A%20100%20%25 HTTP/1.1"
        );
    }

    /// Healthchecks documents its answers on the page above; those of Uptime Kuma are in `server/routers/api-router.js`.
    #[test]
    fn an_answer_of_200_can_be_a_refusal() {
        let refusal = |url: &str, body: &str| PingUrl::parse(url).unwrap().refusal(body.as_bytes());
        let (public, own) = ("https://hc-ping.com/5f1c-uuid", "https://hc.example/ping/5f1c-uuid");
        let (kuma, hook) = ("https://kuma.example/api/push/abc123", "https://hooks.example/abc");
        for (url, body) in [
            (public, "OK"),
            (public, "Created"),
            (own, "OK"),
            (kuma, r#"{"ok":true}"#),
            (hook, ""),
            (hook, "<html>Thanks</html>"),
            (hook, r#"{"status":"done"}"#),
            (hook, r#"{"ok":"no"}"#),
        ] {
            assert_eq!(refusal(url, body), None, "{url} {body}");
        }
        for (url, body, reason, is_temporary) in [
            (public, "OK (not found)", "no monitor", false),
            (own, "OK (not found)\n", "no monitor", false),
            (own, "OK (rate limited)", "too many pings", true),
            (public, "<html>Maintenance</html>", "not that of Healthchecks", true),
            (kuma, r#"{"ok":false,"msg":"Monitor not found or not active."}"#, "active monitor", false),
            (kuma, "<html>Log in</html>", "not that of Uptime Kuma", false),
            (hook, r#"{"ok":false,"error":"no_service"}"#, "active monitor", false),
        ] {
            let (said, can_repeat) = refusal(url, body).unwrap_or_else(|| panic!("{url} {body}"));
            assert!(said.contains(reason) && can_repeat == is_temporary, "{url} {body}: {said}");
        }
    }

    #[test]
    fn an_invalid_url_is_not_repeated() {
        for url in [
            "hc-ping.com/s3cret",
            "ftp://a/s3cret",
            "https://s3cret@a/b",
            "https://a/s3cret\r\nX: y",
            "https://s3 cret",
        ] {
            let error = PingUrl::parse(url).unwrap_err().to_string();
            assert!(!error.contains("s3"), "{error}");
        }
        assert!(!format!("{:?}", PingUrl::parse("https://a/s3cret").unwrap()).contains("s3cret"));
    }
}
