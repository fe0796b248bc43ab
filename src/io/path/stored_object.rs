//! An object with what its store has said about it. A list of its folder answers for the files beside it, too.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use crate::path::{ArchivePath, Child};
use crate::source::{Object, ObjectInfo, ObjectUrl};

/// The objects in a folder, at any depth.
type Listing = BTreeMap<ObjectUrl, ObjectInfo>;

/// An object in a store, or a folder of them.
#[derive(Debug, Clone)]
pub struct StoredObject {
    /// Where it is.
    pub url: ObjectUrl,
    /// `None` if the store was not asked for it, or does not have it.
    pub info: Option<ObjectInfo>,
    /// The list that it would be in.
    listing: Option<Arc<Listing>>,
}

impl StoredObject {
    /// Nothing is known about it, except for `info`.
    pub fn new(url: ObjectUrl, info: Option<ObjectInfo>) -> Self {
        Self { url, info, listing: None }
    }

    /// The same with a list of its folder, at any depth.
    ///
    /// # Errors
    /// The store refused the list, or did not answer.
    pub fn listed(&self) -> io::Result<Self> {
        let listing = match &self.listing {
            Some(listing) => Arc::clone(listing),
            None => Arc::new(self.url.folder().list()?.collect::<io::Result<Listing>>()?),
        };
        let info = self.info.clone().or_else(|| listing.get(&self.url).cloned());
        Ok(Self { url: self.url.clone(), info, listing: Some(listing) })
    }

    /// Opens it. If it was replaced since the list was made, the list no longer answers for the files beside it.
    pub fn open(&self) -> (io::Result<Object>, Self) {
        let object = match &self.info {
            Some(info) => self.url.object_of_size(info.bytes),
            None => self.url.object(),
        };
        let info = object.as_ref().ok().map(|object| object.info());
        let listing = self.listing.clone().filter(|_| info == self.info);
        (object, Self { url: self.url.clone(), info, listing })
    }

    /// Whether a list shows that nothing is in this folder.
    pub fn is_empty(&self) -> bool {
        self.listing.as_ref().is_some_and(|listing| listing.is_empty())
    }

    /// All objects in this folder and below it, each with its path in the folder.
    ///
    /// # Errors
    /// The store refused the list, or did not answer.
    pub fn below(&self) -> io::Result<Vec<(String, Self)>> {
        let (listed, folder) = (self.listed()?, self.url.folder());
        let objects = listed.listing.iter().flat_map(|listing| listing.range(folder.clone()..));
        let object = |(url, info): (&ObjectUrl, &ObjectInfo)| {
            let object = Self { url: url.clone(), info: Some(info.clone()), listing: listed.listing.clone() };
            Some((url.below(&folder)?.to_owned(), object))
        };
        Ok(objects.map_while(object).collect())
    }

    /// What is directly in this folder, without hidden objects.
    pub(super) fn children(&self) -> io::Result<Vec<Child>> {
        let (listed, folder) = (self.listed()?, self.url.folder());
        let (mut children, mut next) = (Vec::new(), Some(folder.clone()));
        while let Some((url, info)) = next.take().and_then(|next| listed.listing.as_ref()?.range(next..).next())
            && let Some(below) = url.below(&folder)
        {
            let (name, is_folder) = below.split_once('/').map_or((below, false), |(name, _)| (name, true));
            // The smallest name after this one, or after everything in the folder: 0 follows the slash.
            next = folder.with_file_name(&format!("{name}{}", if is_folder { '0' } else { '\0' }));
            // Keys such as `a//b` and `a/../b` are possible.
            let is_hidden = name.starts_with('.') && name != "." && name != "..";
            if (is_folder || !name.is_empty()) && !is_hidden {
                let url = if is_folder { folder.with_file_name(&format!("{name}/")) } else { Some(url.clone()) };
                let info = Some(info.clone()).filter(|_| !is_folder);
                let path = url.map(|url| ArchivePath::Object(Self { url, info, listing: listed.listing.clone() }));
                children.extend(path.map(|path| Child { name: name.into(), path, is_folder }));
            }
        }
        Ok(children)
    }

    /// The object `name` in the same folder.
    pub fn with_file_name(&self, name: &str) -> Option<Self> {
        let url = self.url.with_file_name(name)?;
        let info = self.listing.as_ref().and_then(|listing| listing.get(&url)).cloned();
        Some(Self { url, info, listing: self.listing.clone() })
    }

    /// What the store says about it now or, if it was listed, said then. `None` if it is not there.
    pub fn find(&self) -> Option<ObjectInfo> {
        match (&self.info, &self.listing) {
            (None, None) => self.url.object().ok().map(|object| object.info()),
            (info, _) => info.clone(),
        }
    }

    /// Whether a list of its folder is known.
    pub fn is_listed(&self) -> bool {
        self.listing.is_some()
    }

    /// Whether a list shows that it is not there.
    pub(super) fn is_missing(&self) -> bool {
        self.info.is_none() && self.listing.is_some()
    }

    /// The first `limit` bytes.
    pub(super) fn read_up_to(&self, limit: u64) -> io::Result<Vec<u8>> {
        if self.is_missing() { Err(io::ErrorKind::NotFound.into()) } else { self.url.read_up_to(limit) }
    }

    /// The names of all files in its folder.
    pub(super) fn names_in_folder(&self) -> io::Result<Vec<String>> {
        let Some((listing, folder)) = self.listing.as_ref().zip(self.url.with_file_name("")) else {
            return Ok(self.url.files_in_folder()?.into_iter().map(|(name, _)| name).collect());
        };
        let path = folder.path();
        let files = listing.range(folder..).map(|(url, _)| url.path());
        let below = files.map_while(|file| Some(file.strip_prefix(&path)?.to_owned()));
        Ok(below.filter(|name| !name.contains('/')).collect())
    }
}

/// The list is only a shortcut.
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
