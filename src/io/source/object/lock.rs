//! Object locks of S3, which MinIO, Ceph and others have, too. The library has no requests for them, but signs ours.

use std::io;
use std::time::Duration;

use jiff::Timestamp;
use object_store::client::HttpRequest;
use object_store::path::Path;
use object_store::signer::{Method, SignedUrlOptions, Signer as _};
use object_store::{Error, GetOptions};

use super::client::{AnswerHeaders, http_client};
use super::error::{element, explained, explained_answer};
use super::settings::Access;
use super::store::wait;
use super::url::{ObjectUrl, Scheme};
use super::{ObjectLock, ObjectLockMode, key, s3};

/// How long a signature is valid: for one request.
const SIGNATURE_LIFETIME: Duration = Duration::from_mins(5);

/// Attempts, if the store does not answer or is busy, and the time between them.
const ATTEMPTS: usize = 4;
const PAUSE: Duration = Duration::from_secs(2);

const DAY: Duration = Duration::from_hours(24);

impl ObjectUrl {
    /// Fails unless the bucket can lock objects.
    ///
    /// # Errors
    /// Object lock is not enabled, this is not S3, the credentials do not allow the question, or the store did not answer.
    pub fn check_object_lock(&self) -> io::Result<()> {
        self.lock_of_bucket().map(drop)
    }

    /// Fails unless the bucket can lock objects like this. Its own lock, which each new object gets, may refuse a weaker one.
    ///
    /// # Errors
    /// As above, or the bucket has such a lock.
    pub fn check_accepts_lock(&self, lock: ObjectLock) -> io::Result<()> {
        let Some(own) = self.lock_of_bucket()?.filter(|own| own.mode > lock.mode && own.duration < lock.duration)
        else {
            return Ok(());
        };
        let days = |duration: Duration| duration.as_secs().div_ceil(DAY.as_secs());
        let (mode, own_mode, own_days) = (lock.mode.as_str(), own.mode.as_str(), days(own.duration));
        let message = format!(
            "the bucket locks new objects itself ({own_mode}, {own_days} days), and cannot change that to {mode} for longer; \
             use --object-lock {own_mode}:{}d, or {mode}:{own_days}d",
            days(lock.duration)
        );
        Err(io::Error::new(io::ErrorKind::Unsupported, message))
    }

    /// The lock that the bucket gives each new object.
    fn lock_of_bucket(&self) -> io::Result<Option<ObjectLock>> {
        let answer = wait(self.request(Method::GET, &Path::ROOT, "object-lock", String::new()))?;
        // A store without locks may take this for another question, and the lock for the new content of the object.
        if element(&answer, "ObjectLockEnabled") != Some("Enabled") {
            return Err(io::Error::new(io::ErrorKind::Unsupported, "the store does not know object locks"));
        }
        let days = |name: &str| element(&answer, name)?.trim().parse::<u32>().ok();
        let days = days("Days").or_else(|| days("Years").map(|years| years.saturating_mul(365)));
        let mode = element(&answer, "Mode").and_then(mode);
        Ok(mode.zip(days).map(|(mode, days)| ObjectLock { mode, duration: DAY.saturating_mul(days) }))
    }

    /// Protects the object from being deleted. Returns until when; a longer lock stays as it is.
    ///
    /// # Errors
    /// The store refused it, or did not answer.
    pub fn lock(&self, lock: ObjectLock) -> io::Result<Timestamp> {
        let path = key::path(&self.key).ok_or(io::ErrorKind::InvalidInput)?;
        let end = Timestamp::now().checked_add(lock.duration).map_err(io::Error::other)?;
        // Stores count in seconds.
        let end = Timestamp::from_second(end.as_second()).map_err(io::Error::other)?;
        let known = wait(self.retention(&path))?;
        if let Some(known) = known.filter(|known| known.covers(lock.mode, end)) {
            return Ok(known.end);
        }
        let end = known.map_or(end, |known| known.end.max(end));
        let request = format!(
            "<Retention xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"><Mode>{}</Mode><RetainUntilDate>{end}</RetainUntilDate></Retention>",
            lock.mode.as_str().to_ascii_uppercase(),
        );
        wait(self.request(Method::PUT, &path, "retention", request))?;
        match wait(self.retention(&path))?.filter(|known| known.covers(lock.mode, end)) {
            Some(known) => Ok(known.end),
            None => Err(io::Error::other("the store accepted the lock, but the object has none")),
        }
    }

    /// The lock that the object has.
    async fn retention(&self, path: &Path) -> io::Result<Option<Retention>> {
        let (store, _) = self.connect(Access::WriteOrList).await?;
        let head = GetOptions { head: true, ..GetOptions::default() };
        let answer = store.get_opts(path, head).await.map_err(|error| explained(&error))?;
        Ok(answer.extensions.get::<AnswerHeaders>().and_then(Retention::in_headers))
    }

    /// Sends a request for the part of an object or bucket that `query` names, and returns the answer.
    async fn request(&self, method: Method, path: &Path, query: &str, body: String) -> io::Result<String> {
        if self.scheme != Scheme::S3 {
            let message = "only s3:// has object locks; set a retention policy for the bucket instead";
            return Err(io::Error::new(io::ErrorKind::Unsupported, message));
        }
        // Fails early if there are no credentials.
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
                Ok(answer) => {
                    let status = answer.status();
                    let body = answer.into_body().bytes().await.unwrap_or_default();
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

/// The lock that an object has.
#[derive(Clone, Copy)]
struct Retention {
    mode: ObjectLockMode,
    end: Timestamp,
}

impl Retention {
    fn in_headers(AnswerHeaders(headers): &AnswerHeaders) -> Option<Self> {
        let text = |name| headers.get(name)?.to_str().ok();
        let mode = mode(text("x-amz-object-lock-mode")?)?;
        Some(Self { mode, end: text("x-amz-object-lock-retain-until-date")?.parse().ok()? })
    }

    fn covers(self, mode: ObjectLockMode, end: Timestamp) -> bool {
        // The lock of the bucket began with the upload, and a stronger one cannot be replaced by a weaker one.
        let slack = if self.mode > mode { DAY } else { Duration::ZERO };
        self.mode >= mode && self.end.saturating_add(slack).is_ok_and(|latest| latest >= end)
    }
}

/// The mode with this name, in any case.
fn mode(name: &str) -> Option<ObjectLockMode> {
    let modes = [ObjectLockMode::Governance, ObjectLockMode::Compliance];
    modes.into_iter().find(|known| known.as_str().eq_ignore_ascii_case(name.trim()))
}
