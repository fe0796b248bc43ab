//! Reports the start and the end of a run to a monitoring service: Healthchecks, or a push monitor of Uptime Kuma.
//!
//! ```text
//! Healthchecks   POST URL/start    POST URL                       POST URL/fail, the reason in the body
//! Uptime Kuma                      GET URL?status=up&msg=OK       GET URL?status=down&msg=REASON
//! ```
//! Both services answer with status 200 even if they ignore a ping, and say so only in the body. Any other server, such
//! as a webhook, may send any body. A check of Healthchecks that is set to POST ignores a GET without saying so. GET is
//! therefore only used after a server has refused a POST.
//!
//! The URL is a secret, because anyone who has it can report a success. Messages therefore contain only its origin.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use rustls::pki_types::ServerName;
use tracing::debug;
use veritar_core::percent_encoded;
use veritar_io::http::{Client, Method, Request, RequestError, Route, Timeouts, Trust};

use crate::error::BackupError;
use crate::http::{self, Origin, TrustedCas};

/// The timeouts are short, because a backup waits for its first ping.
const TIMEOUTS: Timeouts =
    Timeouts { connect: Duration::from_secs(5), idle: Duration::from_secs(10), request: Duration::from_secs(10) };

/// The number of attempts for the ping at the end of a run. If that ping is lost, the service raises a false alarm.
const ATTEMPTS: u32 = 3;

/// The statuses with which a server may answer a POST if it only knows GET.
const WRONG_METHOD: [u16; 6] = [400, 403, 404, 405, 415, 501];

const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// The maximum size of a failure reason in a request body. Healthchecks stores up to 100 kB.
const MAX_BODY_BYTES: usize = 10_000;

/// The maximum length of a failure reason in a URL.
const MAX_QUERY_CHARS: usize = 200;

/// This path identifies a push monitor of Uptime Kuma. That service reads only the query string of a request.
const UPTIME_KUMA_PATH: &str = "/api/push/";

/// The host of the public Healthchecks service. Self-hosted instances cannot be recognised by their name.
const HEALTHCHECKS_HOST: &str = "hc-ping.com";

/// An event that is reported to the monitoring service.
#[derive(Debug, Clone, Copy)]
pub enum PingEvent<'a> {
    /// The run starts.
    Start,
    /// The run succeeded.
    Success,
    /// The run failed for this reason.
    Failure(&'a str),
}

/// The URL of a monitor.
#[derive(Clone, PartialEq, Eq)]
pub struct PingUrl {
    origin: Origin,
    path: String,
    /// The query string including its question mark, or an empty string.
    query: String,
}

/// A failed attempt to deliver a ping.
#[derive(Debug, PartialEq, Eq)]
struct PingFailure {
    reason: String,
    /// Whether a retry can succeed.
    is_temporary: bool,
}

impl PingUrl {
    /// Parses a URL.
    ///
    /// # Errors
    /// Fails if the URL is invalid. The message does not repeat the URL.
    pub fn parse(url: &str) -> Result<Self, BackupError> {
        let invalid = |reason: &str| {
            BackupError::Usage(format!("invalid URL to ping: {reason}; copy it from the monitoring service"))
        };
        let (origin, rest) = Origin::parse(url).map_err(invalid)?;
        if !rest.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(invalid("it contains spaces or special characters"));
        }
        ServerName::try_from(origin.host.as_str()).map_err(|_| invalid("its host is not a name or address"))?;

        let rest = rest.split('#').next().unwrap_or_default();
        let (path, query) = rest.split_at(rest.find('?').unwrap_or(rest.len()));
        Ok(Self { origin, path: path.trim_end_matches('/').to_owned(), query: query.to_owned() })
    }

    /// Reports an event. Ends early if `stop` is set.
    ///
    /// # Errors
    /// Fails if the service did not accept the ping. The message contains only the origin of the URL.
    pub fn send(&self, event: PingEvent<'_>, stop: &Arc<AtomicBool>) -> Result<(), String> {
        let Some(request) = self.request(event, Method::POST) else { return Ok(()) };
        let fallback = self.request(event, Method::GET).filter(|fallback| fallback.method != request.method);
        let describe = |reason: &str| format!("ping to {} failed: {reason}", self.origin);
        let trust = match self.origin.is_https {
            true => TrustedCas::System.load().map_err(|error| describe(&error.to_string()))?,
            false => Trust::default(),
        };
        let client = Client { route: Route::Direct, trust, timeouts: TIMEOUTS, stop: Arc::clone(stop) };

        let attempts = if matches!(event, PingEvent::Start) { 1 } else { ATTEMPTS };
        let mut attempt = 1;
        loop {
            let Some(failure) = self.attempt(&client, &request, fallback.as_ref()) else { return Ok(()) };
            if !failure.is_temporary || attempt >= attempts {
                return Err(describe(&failure.reason));
            }
            attempt += 1;
            debug!("the ping has failed, and is retried (attempt {attempt} of {ATTEMPTS})");
            std::thread::sleep(RETRY_INTERVAL);
        }
    }

    /// Sends the request once, and then the `fallback` if its method is refused. Returns `None` if the service accepted
    /// the ping.
    fn attempt(&self, client: &Client, request: &Request<'_>, fallback: Option<&Request<'_>>) -> Option<PingFailure> {
        let response = match (self.exchange(client, request), fallback) {
            (Ok((status, _)), Some(fallback)) if WRONG_METHOD.contains(&status) => self.exchange(client, fallback),
            (response, _) => response,
        };
        match response {
            Ok((200..=299, body)) => self.refusal(&body),
            Ok((status @ 300..=399, _)) => Some(PingFailure {
                reason: format!("it returned {status}, a redirect; use the URL that it redirects to"),
                is_temporary: false,
            }),
            Ok((status, _)) => Some(PingFailure {
                reason: format!("it returned {status}; check that the URL is that of an active monitor"),
                is_temporary: status == 429 || status >= 500,
            }),
            Err(error) => Some(PingFailure {
                reason: format!("{}; check the URL, and whether this machine can reach it", error.cause),
                is_temporary: error.cause.is_temporary(),
            }),
        }
    }

    /// Returns the status, and the body unless that is truncated or too long. A proxy is only the second choice,
    /// because it may not reach a monitor in the local network.
    fn exchange(&self, client: &Client, request: &Request<'_>) -> Result<(u16, Vec<u8>), RequestError> {
        let response = match http::send(client, &self.origin, request) {
            Err(error) if !error.was_sent && error.cause.is_temporary() && Route::has_proxy(self.origin.is_https) => {
                http::send(&Client { route: Route::Proxy, ..client.clone() }, &self.origin, request)?
            }
            response => response?,
        };
        Ok((response.status(), response.body().unwrap_or_default()))
    }

    fn is_uptime_kuma(&self) -> bool {
        self.path.contains(UPTIME_KUMA_PATH)
    }

    /// Checks the body of a response with status 2xx, and returns a failure if the service ignored the ping. The
    /// message does not quote the body, because it could contain the URL.
    fn refusal(&self, body: &[u8]) -> Option<PingFailure> {
        let text = String::from_utf8_lossy(body).trim().to_ascii_lowercase();
        // Uptime Kuma answers with JSON such as `{"ok":true}`. Healthchecks answers with plain text.
        let ok_field =
            serde_json::from_slice::<serde_json::Value>(body).ok().and_then(|answer| answer.get("ok")?.as_bool());
        let failure = |reason: &str, is_temporary| PingFailure {
            reason: format!("it did not count the ping: {reason}"),
            is_temporary,
        };
        let temporary = |reason| Some(failure(reason, true));
        let permanent = |reason| Some(failure(reason, false));

        match text.as_str() {
            "ok (rate limited)" | "rate limited" => temporary("too many pings in a minute"),
            "ok (not found)" | "not found" => permanent("it has no monitor with this URL; copy the URL again"),
            _ if ok_field == Some(false) => permanent("check that the URL is that of an active monitor"),
            _ if self.is_uptime_kuma() && ok_field.is_none() => {
                permanent("the response did not come from Uptime Kuma; check the URL and any proxies")
            }
            _ if self.origin.host == HEALTHCHECKS_HOST && !["ok", "created"].contains(&text.as_str()) => {
                temporary("the response did not come from Healthchecks; check the URL")
            }
            _ => None,
        }
    }

    /// Builds the HTTP request for an event. Returns `None` if the service does not support this event.
    fn request<'e>(&self, event: PingEvent<'e>, method: Method) -> Option<Request<'e>> {
        let Self { path, query, .. } = self;
        // The target is the path and the query of the request. Only a POST request has a body.
        let (method, target, body) = if self.is_uptime_kuma() {
            let (status, message) = match event {
                PingEvent::Start => return None,
                PingEvent::Success => ("up", "OK"),
                PingEvent::Failure(reason) => ("down", reason),
            };
            (Method::GET, format!("{path}?status={status}&msg={}", query_message(message)), "")
        } else {
            match event {
                PingEvent::Start => (method, format!("{path}/start{query}"), ""),
                PingEvent::Success => (method, format!("{}{query}", if path.is_empty() { "/" } else { path }), ""),
                PingEvent::Failure(reason) => (method, format!("{path}/fail{query}"), shortened(reason)),
            }
        };

        let headers: &[(&str, &[u8])] =
            if method == Method::POST { &[("content-type", b"text/plain; charset=utf-8")] } else { &[] };
        Some(Request { method, url: format!("{}{target}", self.origin), headers, body: body.as_bytes() })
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

/// Percent-encodes the start of the first line of `text`, for use in a query string.
fn query_message(text: &str) -> String {
    let line: String = text.lines().next().unwrap_or_default().chars().take(MAX_QUERY_CHARS).collect();
    percent_encoded(line.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(url: &str, event: PingEvent<'_>) -> String {
        let url = PingUrl::parse(url).unwrap();
        let request = url.request(event, Method::POST).unwrap();
        let target = request.url.strip_prefix(&url.origin.to_string()).unwrap();
        format!("{} {target}\n{}", request.method, str::from_utf8(request.body).unwrap())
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
            ["POST /5f1c-uuid/start", "POST /5f1c-uuid", "POST /5f1c-uuid/fail"]
        );
        assert_eq!(
            lines("https://hc.example:8000/ping/key/nightly/?create=1#top"),
            [
                "POST /ping/key/nightly/start?create=1",
                "POST /ping/key/nightly?create=1",
                "POST /ping/key/nightly/fail?create=1"
            ]
        );
        let failure = request("https://hc-ping.com/5f1c-uuid", PingEvent::Failure("disk full"));
        assert!(failure.ends_with("\ndisk full"), "{failure}");
        let long = "ö".repeat(MAX_BODY_BYTES);
        assert_eq!(request("http://a/b", PingEvent::Failure(&long)).lines().nth(1).unwrap().len(), 10_000);
    }

    /// Uptime Kuma shows push URLs with a complete query, which must not be sent twice.
    #[test]
    fn uptime_kuma_gets_a_query() {
        let url = "https://kuma.example/api/push/abc123?status=up&msg=OK&ping=";
        let first_line = |event| request(url, event).lines().next().unwrap().to_owned();
        assert!(PingUrl::parse(url).unwrap().request(PingEvent::Start, Method::POST).is_none());
        assert_eq!(first_line(PingEvent::Success), "GET /api/push/abc123?status=up&msg=OK");
        assert_eq!(
            first_line(PingEvent::Failure("disk full: 100 %\nmore")),
            "GET /api/push/abc123?status=down&msg=disk%20full%3A%20100%20%25"
        );
    }

    /// Healthchecks documents its answers at <https://healthchecks.io/docs/http_api/>. Those of Uptime Kuma are in its
    /// source file `server/routers/api-router.js`.
    #[test]
    fn an_answer_of_200_can_be_a_refusal() {
        let refusal = |url: &str, body: &str| PingUrl::parse(url).unwrap().refusal(body.as_bytes());
        let (public, self_hosted) = ("https://hc-ping.com/5f1c-uuid", "https://hc.example/ping/5f1c-uuid");
        let (kuma, hook) = ("https://kuma.example/api/push/abc123", "https://hooks.example/abc");
        for (url, body) in [
            (public, "OK"),
            (public, "Created"),
            (self_hosted, "OK"),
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
            (self_hosted, "OK (not found)\n", "no monitor", false),
            (self_hosted, "OK (rate limited)", "too many pings", true),
            (public, "<html>Maintenance</html>", "did not come from Healthchecks", true),
            (kuma, r#"{"ok":false,"msg":"Monitor not found or not active."}"#, "active monitor", false),
            (kuma, "<html>Log in</html>", "did not come from Uptime Kuma", false),
            (hook, r#"{"ok":false,"error":"no_service"}"#, "active monitor", false),
        ] {
            let failure = refusal(url, body).unwrap_or_else(|| panic!("{url} {body}"));
            assert!(failure.reason.contains(reason), "{url} {body}: {failure:?}");
            assert_eq!(failure.is_temporary, is_temporary, "{url} {body}");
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
