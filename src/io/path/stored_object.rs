//! An object in a store, together with a cached listing of its directory.
//!
//! Object stores have no real directories: a directory is a prefix of keys that ends with a slash. One listing of such
//! a prefix also tells which sidecar files exist, which saves a request for each of them.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use crate::path::{ArchivePath, Child};
use crate::source::{Object, ObjectInfo, ObjectUrl};

/// The objects in a directory, at any depth.
type Listing = BTreeMap<ObjectUrl, ObjectInfo>;

/// An object or directory in a store, with the metadata that is known about it so far.
#[derive(Debug, Clone)]
pub struct StoredObject {
    /// The location of the object.
    pub url: ObjectUrl,
    /// The metadata, or `None` if it has not been requested or the object does not exist.
    pub info: Option<ObjectInfo>,
    /// A cached listing that covers this URL. An object that is not in the listing does not exist.
    listing: Option<Arc<Listing>>,
}

impl StoredObject {
    /// Creates an object without a cached listing.
    pub fn new(url: ObjectUrl, info: Option<ObjectInfo>) -> Self {
        Self { url, info, listing: None }
    }

    /// Returns a copy that has a recursive listing of this directory. A cached listing is reused.
    ///
    /// # Errors
    /// The store refused the listing, or did not answer.
    pub fn listed(&self) -> io::Result<Self> {
        let listing = match &self.listing {
            Some(listing) => Arc::clone(listing),
            None => Arc::new(self.url.folder().list()?.collect::<io::Result<Listing>>()?),
        };
        let info = self.info.clone().or_else(|| listing.get(&self.url).cloned());
        Ok(Self { url: self.url.clone(), info, listing: Some(listing) })
    }

    /// Returns a copy that knows the files next to this object. It knows nothing of subdirectories, so it only serves
    /// to find sidecar files.
    ///
    /// # Errors
    /// The store refused the listing, or did not answer.
    pub fn with_siblings(&self) -> io::Result<Self> {
        let files = self.url.files_in_folder()?.into_iter();
        let listing: Listing = files.filter_map(|(name, info)| Some((self.url.with_file_name(&name)?, info))).collect();
        Ok(Self { url: self.url.clone(), info: listing.get(&self.url).cloned(), listing: Some(Arc::new(listing)) })
    }

    /// Opens the object, and also returns a copy of `self` with the current metadata.
    ///
    /// If the object was replaced after it was listed, its sidecar files may have changed as well, so the copy has no
    /// cached listing.
    pub fn open(&self) -> (io::Result<Object>, Self) {
        let object = match &self.info {
            Some(info) => self.url.object_of_size(info.bytes),
            None => self.url.object(),
        };
        let info = object.as_ref().ok().map(|object| object.info());
        let listing = if info == self.info { self.listing.clone() } else { None };
        (object, Self { url: self.url.clone(), info, listing })
    }

    /// Whether a listing is cached and contains no objects.
    pub fn is_empty(&self) -> bool {
        self.listing.as_ref().is_some_and(|listing| listing.is_empty())
    }

    /// Returns all objects in this directory at any depth, each with its path relative to the directory.
    ///
    /// # Errors
    /// The store refused the listing, or did not answer.
    pub fn below(&self) -> io::Result<Vec<(String, Self)>> {
        let listed = self.listed()?;
        let directory = self.url.folder();
        let Some(listing) = &listed.listing else { return Ok(Vec::new()) };

        // The listing is sorted by key, so the objects of one directory are adjacent.
        let mut objects = Vec::new();
        for (url, info) in listing.range(directory.clone()..) {
            let Some(relative_path) = url.below(&directory) else { break };
            let object = Self { url: url.clone(), info: Some(info.clone()), listing: listed.listing.clone() };
            objects.push((relative_path.to_owned(), object));
        }
        Ok(objects)
    }

    /// Lists the objects and subdirectories of this directory. Hidden ones are left out.
    pub(super) fn children(&self) -> io::Result<Vec<Child>> {
        let listed = self.listed()?;
        let directory = self.url.folder();
        let Some(listing) = &listed.listing else { return Ok(Vec::new()) };

        // The listing is recursive and sorted. Each iteration finds one child and moves the cursor past all of its
        // keys.
        let mut children = Vec::new();
        let mut cursor = Some(directory.clone());
        while let Some(start) = cursor {
            let Some((url, info)) = listing.range(start..).next() else { break };
            let Some(relative_path) = url.below(&directory) else { break };
            let (name, is_directory) = match relative_path.split_once('/') {
                Some((subdirectory, _)) => (subdirectory, true),
                None => (relative_path, false),
            };

            // The first possible key after a file is its name plus NUL. The first one after the keys `name/…` is
            // `name0`, because `0` follows `/` in ASCII.
            let successor = if is_directory { '0' } else { '\0' };
            cursor = directory.with_file_name(&format!("{name}{successor}"));

            // Keys such as `a//b` and `a/../b` are possible, so a subdirectory may have an empty name or be called
            // `..`.
            let is_hidden = name.starts_with('.') && name != "." && name != "..";
            let is_directory_marker = !is_directory && name.is_empty();
            if is_hidden || is_directory_marker {
                continue;
            }

            let object = if is_directory {
                let Some(url) = directory.with_file_name(&format!("{name}/")) else { continue };
                Self { url, info: None, listing: listed.listing.clone() }
            } else {
                Self { url: url.clone(), info: Some(info.clone()), listing: listed.listing.clone() }
            };
            children.push(Child { name: name.into(), path: ArchivePath::Object(object), is_directory });
        }
        Ok(children)
    }

    /// Returns the object `name` in the same directory, which shares the cached listing.
    pub fn with_file_name(&self, name: &str) -> Option<Self> {
        let url = self.url.with_file_name(name)?;
        let info = self.listing.as_ref().and_then(|listing| listing.get(&url)).cloned();
        Some(Self { url, info, listing: self.listing.clone() })
    }

    pub(super) fn directory_as_file(&self) -> Option<Self> {
        Some(Self { url: self.url.directory_as_file()?, info: None, listing: self.listing.clone() })
    }

    /// Returns the metadata, or `None` if the object does not exist. The store is asked only if neither metadata nor a
    /// listing is cached.
    pub fn find(&self) -> Option<ObjectInfo> {
        match (&self.info, &self.listing) {
            (None, None) => self.url.object().ok().map(|object| object.info()),
            (info, _) => info.clone(),
        }
    }

    /// Whether a listing is cached.
    pub fn is_listed(&self) -> bool {
        self.listing.is_some()
    }

    /// Whether the cached listing shows that the object does not exist.
    pub(super) fn is_missing(&self) -> bool {
        self.info.is_none() && self.listing.is_some()
    }

    /// Reads at most `limit` bytes from the start. An object that is known to be missing needs no request.
    pub(super) fn read_up_to(&self, limit: u64) -> io::Result<Vec<u8>> {
        if self.is_missing() { Err(io::ErrorKind::NotFound.into()) } else { self.url.read_up_to(limit) }
    }

    /// Returns the names of all objects in the directory that contains this object.
    pub(super) fn sibling_names(&self) -> io::Result<Vec<String>> {
        let directory = self.url.with_file_name("");
        let (Some(listing), Some(directory)) = (&self.listing, directory) else {
            // No cached listing can answer this, so the store is asked.
            let files = self.url.files_in_folder()?;
            return Ok(files.into_iter().map(|(name, _)| name).collect());
        };
        let prefix = directory.path();
        let mut names = Vec::new();
        for (url, _) in listing.range(directory..) {
            let path = url.path();
            let Some(relative_path) = path.strip_prefix(&prefix) else { break };
            if !relative_path.contains('/') {
                names.push(relative_path.to_owned());
            }
        }
        Ok(names)
    }
}

/// Comparisons ignore the listing, because it is only a cache.
impl PartialEq for StoredObject {
    fn eq(&self, other: &Self) -> bool {
        (&self.url, &self.info) == (&other.url, &other.info)
    }
}

impl Eq for StoredObject {}

impl PartialOrd for StoredObject {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for StoredObject {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        (&self.url, &self.info).cmp(&(&other.url, &other.info))
    }
}
