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

/// The longest wait before a governance lock that ends slightly too late is replaced. See [`Retention::wait_needed`].
const MAX_REPLACEMENT_WAIT: Duration = Duration::from_mins(1);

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
    /// A lock cannot be shortened either. If the default is 60 days of governance, a request for 30 days of compliance
    /// fails, because the object would have to be locked irrevocably for 60 days.
    ///
    /// # Errors
    /// The errors of [`Self::check_object_lock`], or the default lock of the bucket conflicts with `lock`.
    pub fn check_accepts_lock(&self, lock: ObjectLock) -> io::Result<()> {
        match self.default_lock()? {
            Some(default) => check_compatible(default, lock),
            None => Ok(()),
        }
    }

    /// Returns the lock that the bucket gives each new object, if any. Fails if the bucket does not support locks.
    fn default_lock(&self) -> io::Result<Option<ObjectLock>> {
        let response = wait(self.request(Method::GET, &Path::ROOT, "object-lock", String::new()))?;
        // A store without locks may ignore the query parameter and still answer with success. Such a store would treat
        // the PUT request for a lock as an upload and overwrite the object, so an explicit confirmation is required.
        if element(&response, "ObjectLockEnabled") != Some("Enabled") {
            return Err(io::Error::new(io::ErrorKind::Unsupported, "the store does not support object locks"));
        }
        let days = |name: &str| element(&response, name)?.trim().parse::<u32>().ok();
        let days = days("Days").or_else(|| days("Years").map(|years| years.saturating_mul(365)));
        let mode = element(&response, "Mode").and_then(mode);
        Ok(mode.zip(days).map(|(mode, days)| ObjectLock { mode, duration: DAY.saturating_mul(days) }))
    }

    /// Protects the object from deletion, and returns the time at which the lock ends. An existing lock that already
    /// gives this protection is left unchanged. A new lock never lasts longer than requested.
    ///
    /// # Errors
    /// Compliance mode is requested, but the object has a longer governance lock. Or the store refused the lock, or did
    /// not answer.
    pub fn lock(&self, lock: ObjectLock) -> io::Result<Timestamp> {
        let path = key::path(&self.key).ok_or(io::ErrorKind::InvalidInput)?;
        let mut end = end_from_now(lock.duration)?;

        if let Some(existing) = wait(self.retention(&path))? {
            if existing.covers(lock.mode, end) {
                return Ok(existing.end);
            }
            if let Some(pause) = existing.wait_needed(end)? {
                std::thread::sleep(pause);
                end = end_from_now(lock.duration)?;
            }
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
            let message = "object locks are only supported for s3://; set a retention policy for the bucket instead";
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

    /// Returns how long to wait before this lock can be replaced by a stronger one that would now end at `end`.
    ///
    /// The store does not allow a lock to be shortened, and the new lock must not last longer than requested. The
    /// replacement therefore fails if this lock ends much later than `end`. But a default lock with the requested
    /// duration can end a few seconds later, because of rounding and the clock of the store. After a short wait, the
    /// requested duration reaches past it.
    fn wait_needed(self, end: Timestamp) -> io::Result<Option<Duration>> {
        if self.end <= end {
            return Ok(None);
        }
        let excess = self.end.duration_since(end).unsigned_abs();
        if excess > MAX_REPLACEMENT_WAIT {
            let message = format!(
                "the object already has a {} lock until {}, which cannot be changed to a shorter compliance lock; \
                 use governance mode, or shorten the default lock of the bucket",
                self.mode.as_str(),
                self.end
            );
            return Err(io::Error::new(io::ErrorKind::Unsupported, message));
        }
        // The extra second makes up for rounding down the new end.
        Ok(Some(excess.saturating_add(Duration::from_secs(1))))
    }
}

/// Fails if an object that has the `default` lock of its bucket cannot be given the `requested` lock.
fn check_compatible(default: ObjectLock, requested: ObjectLock) -> io::Result<()> {
    let days = |lock: ObjectLock| lock.duration.as_secs().div_ceil(DAY.as_secs());
    let (default_days, requested_days) = (days(default), days(requested));
    let message = match (default.mode, requested.mode) {
        (ObjectLockMode::Compliance, ObjectLockMode::Governance) if requested.duration > default.duration => format!(
            "the bucket locks new objects itself (compliance, {default_days} days), and this cannot be changed to a \
             longer governance lock; use --object-lock compliance:{requested_days}d, or governance:{default_days}d"
        ),
        (ObjectLockMode::Governance, ObjectLockMode::Compliance) if requested.duration < default.duration => format!(
            "the bucket locks new objects itself (governance, {default_days} days), and this cannot be changed to a \
             shorter compliance lock; use --object-lock governance:{requested_days}d, or shorten the default lock of \
             the bucket"
        ),
        _ => return Ok(()),
    };
    Err(io::Error::new(io::ErrorKind::Unsupported, message))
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

#[cfg(test)]
mod tests {
    use super::*;
    use ObjectLockMode::{Compliance, Governance};

    #[test]
    fn the_stronger_of_two_locks_must_not_be_the_shorter_one() {
        let lock = |mode, days| ObjectLock { mode, duration: DAY.saturating_mul(days) };
        for (default, requested, is_accepted) in [
            (lock(Governance, 3650), lock(Compliance, 1), false),
            (lock(Governance, 30), lock(Compliance, 30), true),
            (lock(Governance, 30), lock(Compliance, 60), true),
            (lock(Governance, 3650), lock(Governance, 1), true),
            (lock(Compliance, 30), lock(Governance, 60), false),
            (lock(Compliance, 30), lock(Governance, 30), true),
            (lock(Compliance, 3650), lock(Compliance, 1), true),
        ] {
            assert_eq!(check_compatible(default, requested).is_ok(), is_accepted, "{default:?} {requested:?}");
        }
    }

    #[test]
    fn a_governance_lock_is_only_replaced_if_it_ends_in_time() {
        let at = |second| Timestamp::from_second(second).unwrap();
        let wait_needed = |second| Retention { mode: Governance, end: at(second) }.wait_needed(at(1000));
        assert_eq!(wait_needed(900).unwrap(), None);
        assert_eq!(wait_needed(1000).unwrap(), None);
        assert_eq!(wait_needed(1002).unwrap(), Some(Duration::from_secs(3)));
        assert_eq!(wait_needed(2000).unwrap_err().kind(), io::ErrorKind::Unsupported);
    }
}
