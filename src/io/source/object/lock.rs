//! Implements S3 Object Lock, which protects an object from deletion until a given date. MinIO, Ceph and other stores
//! also support it.
//!
//! The `object_store` crate has no such requests, so this module builds them and uses that crate only to sign them.

use std::io;
use std::time::Duration;

use jiff::Timestamp;
use object_store::client::HttpRequest;
use object_store::path::Path;
use object_store::signer::{Method, SignedUrlOptions, Signer as _};
use object_store::{Error, GetOptions};

use super::client::{ResponseHeaders, http_client};
use super::error::{element, explained, explained_answer};
use super::settings::Access;
use super::store::wait;
use super::url::{ObjectUrl, Scheme};
use super::{ObjectLock, ObjectLockMode, key, s3};

/// The lifetime of a signed URL, which is used for only one request.
const SIGNATURE_LIFETIME: Duration = Duration::from_mins(5);

/// The number of attempts if the store does not answer or is busy.
const ATTEMPTS: usize = 4;
/// The time between two attempts.
const PAUSE: Duration = Duration::from_secs(2);

const DAY: Duration = Duration::from_hours(24);

impl ObjectUrl {
    /// Fails unless the bucket can lock objects.
    ///
    /// # Errors
    /// Object lock is not enabled, the store is not S3, the credentials do not allow the request, or the store did not
    /// answer.
    pub fn check_object_lock(&self) -> io::Result<()> {
        self.default_lock().map(drop)
    }

    /// Fails unless the bucket accepts the requested `lock`.
    ///
    /// A bucket may give each new object a default lock. A compliance lock cannot be extended in governance mode. If
    /// the default is 30 days of compliance, for example, a request for 60 days of governance fails.
    ///
    /// # Errors
    /// The errors of [`Self::check_object_lock`], or the default lock of the bucket conflicts with `lock`.
    pub fn check_accepts_lock(&self, lock: ObjectLock) -> io::Result<()> {
        let Some(default) = self.default_lock()? else { return Ok(()) };
        if default.mode <= lock.mode || default.duration >= lock.duration {
            return Ok(());
        }

        let days = |duration: Duration| duration.as_secs().div_ceil(DAY.as_secs());
        let (mode, default_mode, default_days) = (lock.mode.as_str(), default.mode.as_str(), days(default.duration));
        let message = format!(
            "the bucket locks new objects itself ({default_mode}, {default_days} days), and cannot change that to {mode} for longer; \
             use --object-lock {default_mode}:{}d, or {mode}:{default_days}d",
            days(lock.duration)
        );
        Err(io::Error::new(io::ErrorKind::Unsupported, message))
    }

    /// Returns the lock that the bucket gives each new object, if any. Fails if the bucket does not support locks.
    fn default_lock(&self) -> io::Result<Option<ObjectLock>> {
        let response = wait(self.request(Method::GET, &Path::ROOT, "object-lock", String::new()))?;
        // A store without locks may ignore the query parameter and still answer with success. Such a store would treat
        // the PUT request for a lock as an upload and overwrite the object, so an explicit confirmation is required.
        if element(&response, "ObjectLockEnabled") != Some("Enabled") {
            return Err(io::Error::new(io::ErrorKind::Unsupported, "the store does not know object locks"));
        }
        let days = |name: &str| element(&response, name)?.trim().parse::<u32>().ok();
        let days = days("Days").or_else(|| days("Years").map(|years| years.saturating_mul(365)));
        let mode = element(&response, "Mode").and_then(mode);
        Ok(mode.zip(days).map(|(mode, days)| ObjectLock { mode, duration: DAY.saturating_mul(days) }))
    }

    /// Protects the object from deletion, and returns the time at which the lock ends. A longer lock is left unchanged.
    ///
    /// # Errors
    /// The store refused the lock, or did not answer.
    pub fn lock(&self, lock: ObjectLock) -> io::Result<Timestamp> {
        let path = key::path(&self.key).ok_or(io::ErrorKind::InvalidInput)?;
        let requested_end = end_from_now(lock.duration)?;

        let mut end = requested_end;
        if let Some(existing) = wait(self.retention(&path))? {
            if existing.covers(lock.mode, requested_end) {
                return Ok(existing.end);
            }
            // The existing lock may be longer but in a weaker mode. The store does not allow it to be shortened.
            end = existing.end.max(requested_end);
        }

        let request = format!(
            "<Retention xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"><Mode>{}</Mode><RetainUntilDate>{end}</RetainUntilDate></Retention>",
            lock.mode.as_str().to_ascii_uppercase(),
        );
        wait(self.request(Method::PUT, &path, "retention", request))?;

        // Read the lock back to confirm that the store has applied it.
        match wait(self.retention(&path))? {
            Some(applied) if applied.covers(lock.mode, end) => Ok(applied.end),
            _ => Err(io::Error::other("the store accepted the lock, but the object has none")),
        }
    }

    /// Requests the current lock of the object.
    async fn retention(&self, path: &Path) -> io::Result<Option<Retention>> {
        let (store, _) = self.connect(Access::WriteOrList).await?;
        let head = GetOptions { head: true, ..GetOptions::default() };
        let response = store.get_opts(path, head).await.map_err(|error| explained(&error))?;
        Ok(response.extensions.get::<ResponseHeaders>().and_then(Retention::in_headers))
    }

    /// Sends a signed request for the subresource `query` of an object or bucket, and returns the body of the response.
    async fn request(&self, method: Method, path: &Path, query: &str, body: String) -> io::Result<String> {
        if self.scheme != Scheme::S3 {
            let message = "only s3:// has object locks; set a retention policy for the bucket instead";
            return Err(io::Error::new(io::ErrorKind::Unsupported, message));
        }
        // Connecting first gives a clear error if there are no credentials.
        self.connect(Access::WriteOrList).await?;
        let store = s3::store(&self.container, Access::WriteOrList)?;
        let client = http_client()?;
        let options = SignedUrlOptions::new().with_query([(query, "")]);

        let mut attempt = 1;
        loop {
            let url = store.signed_url_opts(method.clone(), path, SIGNATURE_LIFETIME, &options).await;
            let url = url.map_err(|error| explained(&error))?;
            let mut request = HttpRequest::new(body.clone().into());
            *request.method_mut() = method.clone();
            *request.uri_mut() = url.as_str().parse().map_err(io::Error::other)?;
            let (can_repeat, error) = match client.execute(request).await {
                Ok(response) => {
                    let status = response.status();
                    let body = response.into_body().bytes().await.unwrap_or_default();
                    let body = String::from_utf8_lossy(&body).into_owned();
                    if status.is_success() {
                        return Ok(body);
                    }
                    let kind = match status.as_u16() {
                        401 | 403 => io::ErrorKind::PermissionDenied,
                        404 => io::ErrorKind::NotFound,
                        _ => io::ErrorKind::Other,
                    };
                    (status.is_server_error(), explained_answer(kind, status, &body))
                }
                Err(error) => (true, explained(&Error::Generic { store: "S3", source: Box::new(error) })),
            };
            if !can_repeat || attempt == ATTEMPTS {
                return Err(error);
            }
            attempt += 1;
            tokio::time::sleep(PAUSE).await;
        }
    }
}

/// The lock of an existing object. S3 calls this its retention.
#[derive(Clone, Copy)]
struct Retention {
    mode: ObjectLockMode,
    end: Timestamp,
}

impl Retention {
    fn in_headers(ResponseHeaders(headers): &ResponseHeaders) -> Option<Self> {
        let text = |name| headers.get(name)?.to_str().ok();
        let mode = mode(text("x-amz-object-lock-mode")?)?;
        Some(Self { mode, end: text("x-amz-object-lock-retain-until-date")?.parse().ok()? })
    }

    /// Whether this lock already gives the protection of `mode` until `end`.
    fn covers(self, mode: ObjectLockMode, end: Timestamp) -> bool {
        // A compliance lock cannot be extended in governance mode. Such a lock is usually the default of the bucket.
        // Its duration counts from the upload, so even with the requested duration it ends slightly before `end`.
        // A shortfall of up to one day is therefore tolerated.
        let slack = if self.mode > mode { DAY } else { Duration::ZERO };
        self.mode >= mode && self.end.saturating_add(slack).is_ok_and(|latest| latest >= end)
    }
}

/// Returns the end of a lock that begins now. It is rounded down, because stores keep the time in whole seconds.
fn end_from_now(duration: Duration) -> io::Result<Timestamp> {
    let exact_end = Timestamp::now().checked_add(duration).map_err(io::Error::other)?;
    Timestamp::from_second(exact_end.as_second()).map_err(io::Error::other)
}

/// Parses the name of a mode, ignoring case.
fn mode(name: &str) -> Option<ObjectLockMode> {
    let modes = [ObjectLockMode::Governance, ObjectLockMode::Compliance];
    modes.into_iter().find(|mode| mode.as_str().eq_ignore_ascii_case(name.trim()))
}
