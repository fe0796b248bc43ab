//! Requests to stores. These functions wait for the answer; the requests run in threads of their own.

use std::collections::BTreeMap;
use std::future::Future;
use std::io;
use std::ops::Range;
use std::sync::{Arc, LazyLock, Mutex, PoisonError};

use bytes::Bytes;
use futures_util::TryStreamExt as _;
use futures_util::stream::BoxStream;
use object_store::path::Path;
use object_store::{
    Error, GetOptions, GetRange, GetResult, ObjectMeta, ObjectStore, ObjectStoreExt as _, PutMode, PutPayload,
};
use tokio::runtime::Runtime;
use veritar_core::to_usize;

use super::checksum::StoredChecksum;
use super::client::AnswerHeaders;
use super::error::{explained, is_connection_error};
use super::settings::{self, Access};
use super::stream::ObjectStream;
use super::url::{ObjectUrl, Scheme};
use super::{ObjectInfo, key, upload};
use crate::source::{BufferedSource, CHUNK_BYTES, OpenFile};

/// Runs all requests. One thread would decrypt less than a fast network brings.
static RUNTIME: LazyLock<Result<Runtime, String>> = LazyLock::new(|| {
    // If a program that uses this library has chosen a provider already, it stays.
    let _ = crate::tls::tls_provider().install_default();
    let mut builder = tokio::runtime::Builder::new_multi_thread();
    builder.worker_threads(2).thread_name("object-store").enable_all().build().map_err(|error| error.to_string())
});

pub(super) fn runtime() -> io::Result<&'static Runtime> {
    RUNTIME.as_ref().map_err(|error| io::Error::other(format!("failed to start threads for requests: {error}")))
}

/// Objects up to this size are received with the answer that describes them.
const SMALL_OBJECT_BYTES: u64 = CHUNK_BYTES as u64;

/// Up to this size, the start of an object is requested as a part.
const MAX_START_BYTES: u64 = 64 << 10;

/// Waits for an answer.
pub(super) fn wait<T>(answer: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    runtime()?.block_on(answer)
}

type Stores = BTreeMap<(Scheme, String, Access), Arc<dyn ObjectStore>>;

/// Buckets that were used, with their credentials and connections.
static STORES: Mutex<Stores> = Mutex::new(Stores::new());

impl ObjectUrl {
    /// The store, and the path in it.
    pub(super) async fn connect(&self, access: Access) -> io::Result<(Arc<dyn ObjectStore>, Path)> {
        if self.is_web() {
            return Ok((settings::web_file(&self.web_address())?, Path::ROOT));
        }
        let path = if self.is_folder() { Path::parse(&self.key).ok() } else { key::path(&self.key) };
        let path = path.ok_or_else(invalid_key)?;
        let bucket = (self.scheme, self.container.clone(), access);
        let known = STORES.lock().unwrap_or_else(PoisonError::into_inner).get(&bucket).cloned();
        if let Some(store) = known {
            return Ok((store, path));
        }
        let store = settings::bucket(self.scheme, &self.container, access).await?;
        STORES.lock().unwrap_or_else(PoisonError::into_inner).insert(bucket, Arc::clone(&store));
        Ok((store, path))
    }

    /// Asks the store for the object.
    ///
    /// # Errors
    /// There is no such object, or the store did not answer.
    pub fn object(&self) -> io::Result<Object> {
        wait(async {
            let (store, path) = self.connect_to_object().await?;
            let head = GetOptions { head: true, ..GetOptions::default() };
            let answer = match store.get_opts(&path, head).await {
                // An answer to HEAD does not say why it failed, and a signed address may allow only GET.
                Err(error) if !matches!(error, Error::NotFound { .. }) && !is_connection_error(&error) => {
                    store.get_opts(&path, GetOptions::default()).await
                }
                answer => answer,
            };
            let answer = answer.map_err(|error| explained(&error))?;
            let headers = answer.extensions.get::<AnswerHeaders>();
            let has_ranges = !self.is_web() || headers.is_some_and(AnswerHeaders::accept_ranges);
            let checksum = checksum_in(&answer);
            Ok(Object { store, path, meta: answer.meta, has_ranges, checksum, content: None })
        })
    }

    /// The same for an object that had `bytes` bytes in a list. If it is small, one request brings its content, too.
    ///
    /// # Errors
    /// There is no such object, or the store did not answer.
    pub fn object_of_size(&self, bytes: u64) -> io::Result<Object> {
        if self.is_web() || bytes > SMALL_OBJECT_BYTES {
            return self.object();
        }
        let small = wait(async {
            let (store, path) = self.connect_to_object().await?;
            let answer = match store.get_opts(&path, GetOptions::default()).await {
                Err(error) if matches!(error, Error::NotFound { .. }) || is_connection_error(&error) => {
                    return Err(explained(&error));
                }
                answer => answer.ok().filter(|answer| answer.meta.size <= SMALL_OBJECT_BYTES),
            };
            let Some(answer) = answer else { return Ok(None) };
            let (meta, checksum) = (answer.meta.clone(), checksum_in(&answer));
            let content = answer.bytes().await.ok().filter(|content| content.len() as u64 == meta.size);
            let object = |content| Object { store, path, meta, has_ranges: true, checksum, content: Some(content) };
            Ok(content.map(object))
        });
        // It was replaced by a larger one, the answer ended early, or the other way explains why it was refused.
        small?.map_or_else(|| self.object(), Ok)
    }

    /// The store, and the path of an object in it that is read.
    async fn connect_to_object(&self) -> io::Result<(Arc<dyn ObjectStore>, Path)> {
        // Without the slash at its end, the key would be that of another object.
        if self.is_folder() { Err(invalid_key()) } else { self.connect(Access::Read).await }
    }

    /// The first `limit` bytes of the object.
    ///
    /// # Errors
    /// There is no such object, or it could not be read.
    pub fn read_up_to(&self, limit: u64) -> io::Result<Vec<u8>> {
        // The rest of a large object would be sent in vain.
        let is_start = limit <= MAX_START_BYTES && !self.is_web();
        let range = is_start.then_some(GetRange::Bounded(0..limit));
        let limit = to_usize(limit);
        wait(async {
            let (store, path) = self.connect_to_object().await?;
            let answer = match store.get_opts(&path, GetOptions { range, ..GetOptions::default() }).await {
                // An empty object has no parts.
                Err(error) if is_start && !matches!(error, Error::NotFound { .. }) && !is_connection_error(&error) => {
                    store.get_opts(&path, GetOptions::default()).await
                }
                answer => answer,
            };
            let answer = answer.map_err(|error| explained(&error))?;
            let (mut content, mut bytes) = (answer.into_stream(), Vec::new());
            while bytes.len() < limit
                && let Some(chunk) = content.try_next().await.map_err(|error| explained(&error))?
            {
                bytes.extend_from_slice(&chunk);
            }
            bytes.truncate(limit);
            Ok(bytes)
        })
    }

    /// The objects in this folder, at any depth. The store sends them in pages, which are requested as they are needed.
    ///
    /// # Errors
    /// There are no credentials for the store.
    pub fn list(&self) -> io::Result<impl Iterator<Item = io::Result<(Self, ObjectInfo)>> + use<>> {
        let (store, prefix) = wait(self.connect(Access::WriteOrList))?;
        let (mut objects, folder) = (store.list(Some(&prefix)), self.clone());
        Ok(std::iter::from_fn(move || {
            let next = wait(async { objects.try_next().await.map_err(|error| explained(&error)) });
            next.map(|meta| meta.map(|meta| (folder.with_key(key::decoded(&meta.location)), info(&meta)))).transpose()
        }))
    }

    /// The objects that are directly in the same folder, by name.
    ///
    /// # Errors
    /// The store refused the list, or did not answer.
    pub fn files_in_folder(&self) -> io::Result<Vec<(String, ObjectInfo)>> {
        let Some(folder) = self.with_file_name("") else { return Ok(Vec::new()) };
        wait(async {
            let (store, prefix) = folder.connect(Access::WriteOrList).await?;
            let found = store.list_with_delimiter(Some(&prefix)).await.map_err(|error| explained(&error))?;
            let file = |object: &ObjectMeta| {
                let name = key::decoded(&object.location).strip_prefix(&folder.key)?.to_owned();
                // Some programs write an empty object for the folder.
                (!name.is_empty()).then(|| (name, info(object)))
            };
            Ok(found.objects.iter().filter_map(file).collect())
        })
    }

    /// Writes the object, and replaces one that is there.
    ///
    /// # Errors
    /// The store refused it, or did not answer.
    pub fn put(&self, bytes: Vec<u8>) -> io::Result<()> {
        self.put_with(bytes, PutMode::Overwrite).map_err(|error| explained(&error))
    }

    /// Writes the object if there is none. Returns whether it was written.
    ///
    /// # Errors
    /// The store refused it, or did not answer.
    pub fn put_new(&self, bytes: Vec<u8>) -> io::Result<bool> {
        match self.put_with(bytes, PutMode::Create) {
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
    /// The store refused it, or did not answer.
    pub fn remove(&self) -> io::Result<()> {
        wait(async {
            let (store, path) = self.connect(Access::WriteOrList).await?;
            store.delete(&path).await.map_err(|error| explained(&error))
        })
    }

    /// Starts to write an object. It can be larger than expected up to 280 GiB, and beyond that by a tenth.
    ///
    /// # Errors
    /// The store refused it, or did not answer.
    pub fn upload(&self, expected_bytes: u64) -> io::Result<upload::Upload> {
        wait(async {
            let (store, path) = self.connect(Access::WriteOrList).await?;
            upload::Upload::start(&*store, &path, expected_bytes).await
        })
    }
}

/// An object that was found.
#[derive(Debug)]
pub struct Object {
    store: Arc<dyn ObjectStore>,
    path: Path,
    meta: ObjectMeta,
    /// Whether the server can send parts of it.
    pub(super) has_ranges: bool,
    checksum: Option<StoredChecksum>,
    /// Everything, if it is small.
    pub(super) content: Option<Bytes>,
}

impl Object {
    /// Its size and time.
    #[must_use]
    pub fn info(&self) -> ObjectInfo {
        info(&self.meta)
    }

    pub(super) fn bytes(&self) -> u64 {
        self.meta.size
    }

    /// Opens it for reading from start to end.
    #[doc(hidden)]
    #[must_use]
    pub fn open(mut self) -> OpenFile {
        let bytes = Some(self.bytes());
        let checksum = self.checksum.take();
        OpenFile { source: Box::new(BufferedSource::new(ObjectStream::new(self, checksum))), bytes }
    }

    /// Requests a part of the object, which must be the same as when it was found.
    pub(super) async fn get(&self, range: Range<u64>) -> io::Result<BoxStream<'static, Result<Bytes, Error>>> {
        let options = GetOptions {
            // Weak tags never match (RFC 9110, section 13.1.1).
            if_match: self.meta.e_tag.clone().filter(|tag| !tag.starts_with("W/")),
            range: self.has_ranges.then_some(GetRange::Bounded(range)),
            ..GetOptions::default()
        };
        let answer = match self.store.get_opts(&self.path, options).await {
            Err(Error::Precondition { .. } | Error::NotFound { .. }) => return Err(replaced()),
            answer => answer.map_err(|error| explained(&error))?,
        };
        // Some servers ignore the condition.
        let state = |meta: &ObjectMeta| (meta.size, meta.last_modified, meta.e_tag.clone());
        if state(&answer.meta) == state(&self.meta) { Ok(answer.into_stream()) } else { Err(replaced()) }
    }

    /// Fails if the object was replaced or removed since it was found.
    pub(super) fn check_unchanged(&self) -> io::Result<()> {
        // One answer has brought everything from a server without ranges, and a small object from any server.
        if self.meta.size == 0 || !self.has_ranges || self.content.is_some() {
            return Ok(());
        }
        wait(async { self.get(0..1).await.map(drop) })
    }
}

fn info(meta: &ObjectMeta) -> ObjectInfo {
    // In the lists of some stores, the tag has no quotation marks.
    let tag = meta.e_tag.as_deref().map(|tag| tag.trim_matches('"'));
    ObjectInfo {
        bytes: meta.size,
        // Web servers may state no time.
        modified: Some(meta.last_modified.timestamp()).filter(|time| *time > 0),
        version: tag.or(meta.version.as_deref()).map(str::to_owned),
    }
}

fn checksum_in(answer: &GetResult) -> Option<StoredChecksum> {
    let AnswerHeaders(headers) = answer.extensions.get()?;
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
