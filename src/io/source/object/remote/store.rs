//! Reads, lists, writes and removes objects. The functions block while the requests run on background threads.

use std::collections::BTreeMap;
use std::future::Future;
use std::io;
use std::ops::Range;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use futures_util::TryStreamExt as _;
use futures_util::stream::BoxStream;
use object_store::path::Path;
use object_store::{
    Error, GetOptions, GetRange, GetResult, ObjectMeta, ObjectStore, ObjectStoreExt as _, PutMode, PutPayload,
};
use veritar_core::to_usize;

use super::checksum::StoredChecksum;
use super::client::ResponseHeaders;
use super::error::{explained, is_connection_error, lacks_conditional_writes};
use super::settings::{self, Access};
use super::stream::ObjectStream;
use super::url::{ObjectUrl, Scheme};
use super::{ObjectInfo, key, upload};
pub(super) use crate::http::runtime;
use crate::source::{BufferedSource, CHUNK_BYTES, OpenFile};

/// Objects up to this size are fetched with a single GET request, without a HEAD request first.
const SMALL_OBJECT_BYTES: u64 = CHUNK_BYTES as u64;

/// `read_up_to` uses a range request for limits up to this size.
const MAX_START_BYTES: u64 = 64 << 10;

/// Blocks until a request has finished.
pub(super) fn wait<T>(response: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    runtime()?.block_on(response)
}

type Stores = BTreeMap<(Scheme, String, Access), Arc<dyn ObjectStore>>;

/// The clients of the buckets used so far, so that their credentials and connections are reused.
static STORES: Mutex<Stores> = Mutex::new(Stores::new());

impl ObjectUrl {
    /// Returns the client for the store, and the path of this URL within the store.
    pub(super) async fn connect(&self, access: Access) -> io::Result<(Arc<dyn ObjectStore>, Path)> {
        if self.is_web() {
            return Ok((settings::web_file(&self.web_address()?)?, Path::ROOT));
        }
        let path = if self.is_folder() { Path::parse(&self.key).ok() } else { key::path(&self.key) };
        let path = path.ok_or_else(invalid_key)?;
        let bucket = (self.scheme, self.container.clone(), access);
        let cached = STORES.lock().unwrap_or_else(PoisonError::into_inner).get(&bucket).cloned();
        if let Some(store) = cached {
            return Ok((store, path));
        }
        let store = settings::bucket(self.scheme, &self.container, access).await?;
        STORES.lock().unwrap_or_else(PoisonError::into_inner).insert(bucket, Arc::clone(&store));
        Ok((store, path))
    }

    /// Requests the metadata of the object, which can then be opened.
    ///
    /// # Errors
    /// There is no such object, or the store did not answer.
    pub fn object(&self) -> io::Result<Object> {
        wait(async {
            let (store, path) = self.connect_to_object().await?;
            let head = GetOptions { head: true, ..GetOptions::default() };
            let response = match store.get_opts(&path, head).await {
                // Some web servers have no route for HEAD.
                Err(Error::NotFound { .. }) if self.is_web() => store.get_opts(&path, GetOptions::default()).await,
                // Others answer it with a length of 0.
                Ok(response) if self.is_web() && response.meta.size == 0 => {
                    store.get_opts(&path, GetOptions::default()).await
                }
                // A response to HEAD does not say why it failed, and a signed URL may allow only GET.
                Err(error) if may_succeed_differently(&error) => store.get_opts(&path, GetOptions::default()).await,
                response => response,
            };
            let response = response.map_err(|error| explained(&error))?;
            let headers = response.extensions.get::<ResponseHeaders>();
            let announces_ranges = headers.is_some_and(ResponseHeaders::accept_ranges);
            let has_ranges = !self.is_web() || (announces_ranges && sends_ranges(&*store, &path).await);
            let checksum = checksum_in(&response);
            Ok(Object { store, path, is_web: self.is_web(), meta: response.meta, has_ranges, checksum, content: None })
        })
    }

    /// Like [`Self::object`], for an object whose size is known from a listing. If the object is small, one request
    /// fetches both its metadata and its content.
    ///
    /// # Errors
    /// There is no such object, or the store did not answer.
    pub fn object_of_size(&self, bytes: u64) -> io::Result<Object> {
        if self.is_web() || bytes > SMALL_OBJECT_BYTES {
            return self.object();
        }
        let small_object = wait(async {
            let (store, path) = self.connect_to_object().await?;
            let response = match store.get_opts(&path, GetOptions::default()).await {
                Err(error) if !may_succeed_differently(&error) => {
                    return Err(explained(&error));
                }
                response => response.ok().filter(|response| response.meta.size <= SMALL_OBJECT_BYTES),
            };
            let Some(response) = response else { return Ok(None) };
            let (meta, checksum) = (response.meta.clone(), checksum_in(&response));
            let content = response.bytes().await.ok().filter(|content| content.len() as u64 == meta.size);
            let Some(content) = content else { return Ok(None) };
            Ok(Some(Object {
                store,
                path,
                is_web: self.is_web(),
                meta,
                has_ranges: true,
                checksum,
                content: Some(content),
            }))
        })?;

        match small_object {
            Some(object) => Ok(object),
            // The object has grown, the response was truncated, or the request was refused. The normal request handles
            // the first two cases and explains the third.
            None => self.object(),
        }
    }

    /// Like [`Self::connect`], for reading an object. Fails for the URL of a directory.
    async fn connect_to_object(&self) -> io::Result<(Arc<dyn ObjectStore>, Path)> {
        // `object_store` would remove the trailing slash, and thereby request a different object.
        if self.is_folder() { Err(invalid_key()) } else { self.connect(Access::Read).await }
    }

    /// Reads at most `limit` bytes from the start of the object.
    ///
    /// # Errors
    /// There is no such object, or it could not be read.
    pub fn read_up_to(&self, limit: u64) -> io::Result<Vec<u8>> {
        // Without a range, the store would start to send the rest of a large object.
        let uses_range = limit <= MAX_START_BYTES && !self.is_web();
        let range = uses_range.then_some(GetRange::Bounded(0..limit));
        let limit = to_usize(limit);
        wait(async {
            let (store, path) = self.connect_to_object().await?;
            let response = match store.get_opts(&path, GetOptions { range, ..GetOptions::default() }).await {
                // A range request fails for an empty object, so the request is repeated without a range.
                Err(error) if uses_range && may_succeed_differently(&error) => {
                    store.get_opts(&path, GetOptions::default()).await
                }
                response => response,
            };
            let response = response.map_err(|error| explained(&error))?;
            let (mut content, mut bytes) = (response.into_stream(), Vec::new());
            while bytes.len() < limit
                && let Some(chunk) = content.try_next().await.map_err(|error| explained(&error))?
            {
                bytes.extend_from_slice(&chunk);
            }
            bytes.truncate(limit);
            Ok(bytes)
        })
    }

    /// Lists the objects in this directory at any depth. The store sends them in pages, which are requested as needed.
    ///
    /// # Errors
    /// There are no credentials for the store.
    pub fn list(&self) -> io::Result<impl Iterator<Item = io::Result<(Self, ObjectInfo)>> + use<>> {
        let (store, prefix) = wait(self.connect(Access::WriteOrList))?;
        let (mut objects, directory) = (store.list(Some(&prefix)), self.clone());
        Ok(std::iter::from_fn(move || {
            let next = wait(async { objects.try_next().await.map_err(|error| explained(&error)) });
            match next {
                Ok(Some(meta)) => Some(Ok((directory.with_key(key::decoded(&meta.location)), info(&meta)))),
                Ok(None) => None,
                Err(error) => Some(Err(error)),
            }
        }))
    }

    /// Lists the name and metadata of each object in the directory that contains this object.
    ///
    /// # Errors
    /// The store refused the listing, or did not answer.
    pub fn files_in_folder(&self) -> io::Result<Vec<(String, ObjectInfo)>> {
        let Some(directory) = self.with_file_name("") else { return Ok(Vec::new()) };
        wait(async {
            let (store, prefix) = directory.connect(Access::WriteOrList).await?;
            let found = store.list_with_delimiter(Some(&prefix)).await.map_err(|error| explained(&error))?;
            let file = |object: &ObjectMeta| {
                let name = key::decoded(&object.location).strip_prefix(&directory.key)?.to_owned();
                // Some programs create an empty object that stands for the directory itself.
                (!name.is_empty()).then(|| (name, info(object)))
            };
            Ok(found.objects.iter().filter_map(file).collect())
        })
    }

    /// Writes the object, and replaces any existing one.
    ///
    /// # Errors
    /// The store refused the write, or did not answer.
    pub fn put(&self, bytes: Vec<u8>) -> io::Result<()> {
        self.put_with(bytes, PutMode::Overwrite).map_err(|error| explained(&error))
    }

    /// Writes the object unless it already exists. Returns whether it was written.
    ///
    /// A store without conditional writes is asked first, which cannot stop two writers in the same moment.
    ///
    /// # Errors
    /// The store refused the write, or did not answer.
    pub fn put_new(&self, bytes: Vec<u8>) -> io::Result<bool> {
        match self.put_with(bytes.clone(), PutMode::Create) {
            Err(error) if lacks_conditional_writes(&error) => match self.object() {
                Err(error) if error.kind() == io::ErrorKind::NotFound => self.put(bytes).map(|()| true),
                existing => existing.map(|_| false),
            },
            Err(Error::AlreadyExists { .. } | Error::Precondition { .. }) => Ok(false),
            written => written.map(|()| true).map_err(|error| explained(&error)),
        }
    }

    fn put_with(&self, bytes: Vec<u8>, mode: PutMode) -> Result<(), Error> {
        let failed = |error: io::Error| Error::Generic { store: "", source: Box::new(error) };
        let runtime = runtime().map_err(failed)?;
        runtime.block_on(async {
            let (store, path) = self.connect(Access::WriteOrList).await.map_err(failed)?;
            store.put_opts(&path, PutPayload::from(bytes), mode.into()).await.map(drop)
        })
    }

    /// Removes the object.
    ///
    /// # Errors
    /// The store refused the request, or did not answer.
    pub fn remove(&self) -> io::Result<()> {
        wait(async {
            let (store, path) = self.connect(Access::WriteOrList).await?;
            store.delete(&path).await.map_err(|error| explained(&error))
        })
    }

    /// Starts a multipart upload. The object may grow larger than `expected_bytes`, which is 0 if the size is unknown.
    ///
    /// # Errors
    /// The store refused the upload, or did not answer.
    pub fn upload(&self, expected_bytes: u64) -> io::Result<upload::Upload> {
        wait(async {
            let (store, path) = self.connect(Access::WriteOrList).await?;
            upload::Upload::start(&*store, &path, expected_bytes).await
        })
    }
}

/// An existing object whose metadata has been fetched.
#[derive(Debug)]
pub struct Object {
    store: Arc<dyn ObjectStore>,
    path: Path,
    meta: ObjectMeta,
    /// Whether the server supports range requests.
    pub(super) has_ranges: bool,
    is_web: bool,
    checksum: Option<StoredChecksum>,
    /// The complete content, if the object is small enough to have been fetched with its metadata.
    pub(super) content: Option<Bytes>,
}

impl Object {
    /// Returns the size, modification time and version.
    #[must_use]
    pub fn info(&self) -> ObjectInfo {
        info(&self.meta)
    }

    pub(super) fn bytes(&self) -> u64 {
        self.meta.size
    }

    /// Whether `object_store` resumes a download that breaks off, for which it needs an ETag.
    pub(super) fn is_resumed_by_client(&self) -> bool {
        self.meta.e_tag.is_some()
    }

    /// Opens the object for sequential reading.
    #[doc(hidden)]
    #[must_use]
    pub fn open(mut self) -> OpenFile {
        let bytes = Some(self.bytes());
        let checksum = self.checksum.take();
        OpenFile { source: Box::new(BufferedSource::new(ObjectStream::new(self, checksum))), bytes }
    }

    /// Requests a range of the object. Fails if the object has changed since its metadata was fetched.
    pub(super) async fn get(&self, range: Range<u64>) -> io::Result<BoxStream<'static, Result<Bytes, Error>>> {
        // HTTP allows a web server to answer a range that covers the whole file with status 200.
        let is_part = self.has_ranges && !(self.is_web && range == (0..self.meta.size));
        let options = GetOptions {
            // Weak tags never match (RFC 9110, section 13.1.1).
            if_match: self.meta.e_tag.clone().filter(|tag| !tag.starts_with("W/")),
            range: is_part.then_some(GetRange::Bounded(range)),
            ..GetOptions::default()
        };
        let response = match self.store.get_opts(&self.path, options).await {
            Err(Error::Precondition { .. } | Error::NotFound { .. }) => return Err(replaced()),
            response => response.map_err(|error| explained(&error))?,
        };
        // Some servers ignore `If-Match`, so the metadata is compared as well.
        let state = |meta: &ObjectMeta| (meta.size, meta.last_modified, meta.e_tag.clone());
        if state(&response.meta) == state(&self.meta) { Ok(response.into_stream()) } else { Err(replaced()) }
    }

    /// Fails if the object was replaced or removed since it was found.
    pub(super) fn check_unchanged(&self) -> io::Result<()> {
        // If the content arrived in a single response, it cannot be a mix of two versions.
        if self.meta.size == 0 || !self.has_ranges || self.content.is_some() {
            return Ok(());
        }
        wait(async { self.get(0..FIRST_BYTES.end.min(self.meta.size)).await.map(drop) })
    }
}

/// The range that is requested as a test. If it had only one byte, `busybox httpd` would send the whole file.
const FIRST_BYTES: Range<u64> = 0..2;

/// A web server may announce ranges, and then send the whole file (RFC 9110, section 14.2).
async fn sends_ranges(store: &dyn ObjectStore, path: &Path) -> bool {
    let first_bytes = GetOptions { range: Some(GetRange::Bounded(FIRST_BYTES)), ..GetOptions::default() };
    !matches!(store.get_opts(path, first_bytes).await, Err(Error::NotSupported { .. }))
}

/// Whether another kind of request for the same object may succeed. None can if the object is missing or the server
/// does not answer.
fn may_succeed_differently(error: &Error) -> bool {
    !matches!(error, Error::NotFound { .. }) && !is_connection_error(error)
}

fn info(meta: &ObjectMeta) -> ObjectInfo {
    // Some stores omit the quotation marks around the ETag in listings.
    let tag = meta.e_tag.as_deref().map(|tag| tag.trim_matches('"'));
    ObjectInfo {
        bytes: meta.size,
        // Web servers may send no modification time.
        modified: Some(meta.last_modified.timestamp()).filter(|time| *time > 0),
        version: tag.or(meta.version.as_deref()).map(str::to_owned),
    }
}

fn checksum_in(response: &GetResult) -> Option<StoredChecksum> {
    let ResponseHeaders(headers) = response.extensions.get()?;
    StoredChecksum::find(headers)
}

fn invalid_key() -> io::Error {
    let message = "its key cannot be requested, because it has an empty part (`//`), `.`, `..`, a slash at its start or end, or a \
                   control character; copy the object to another key";
    io::Error::new(io::ErrorKind::InvalidInput, message)
}

fn replaced() -> io::Error {
    io::Error::other("the object was replaced or removed while it was read; verify it again")
}
