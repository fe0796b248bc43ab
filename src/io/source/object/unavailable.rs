//! Replaces the object store types in builds without the feature `object-store`. The types have no values, so other
//! crates compile unchanged and their code for objects is unreachable.

use std::convert::Infallible;
use std::fmt;
use std::io::{self, Write};

use super::{ObjectInfo, ObjectLock, split_scheme};
use crate::source::{OpenFile, ReadAt};

/// The URL of an object. This build has no object stores, so the type has no values.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ObjectUrl(Infallible);

/// An existing object. This type has no values either.
#[derive(Debug)]
pub struct Object(Infallible);

/// An object that is being written.
#[derive(Debug)]
pub struct Upload(Infallible);

/// Defines methods that can never be called, because their type has no values.
macro_rules! uncallable {
    ($of:ty, $($name:ident($($argument:ty),*) -> $result:ty;)+) => {
        #[expect(missing_docs, reason = "documented with the feature `object-store`")]
        impl $of {
            $(pub fn $name(&self, $(_: $argument),*) -> $result {
                match self.0 {}
            })+
        }
    };
}

uncallable! { ObjectUrl,
    file_name() -> &str;
    is_folder() -> bool;
    is_web() -> bool;
    has_secret() -> bool;
    folder() -> Self;
    with_file_name(&str) -> Option<Self>;
    directory_as_file() -> Option<Self>;
    below(&Self) -> Option<&str>;
    path() -> String;
    object() -> io::Result<Object>;
    object_of_size(u64) -> io::Result<Object>;
    read_up_to(u64) -> io::Result<Vec<u8>>;
    list() -> io::Result<std::iter::Empty<io::Result<(Self, ObjectInfo)>>>;
    files_in_folder() -> io::Result<Vec<(String, ObjectInfo)>>;
    put(Vec<u8>) -> io::Result<()>;
    put_new(Vec<u8>) -> io::Result<bool>;
    remove() -> io::Result<()>;
    check_object_lock() -> io::Result<()>;
    check_accepts_lock(ObjectLock) -> io::Result<()>;
    lock(ObjectLock) -> io::Result<jiff::Timestamp>;
    upload(u64) -> io::Result<Upload>;
}

uncallable! { Object,
    info() -> ObjectInfo;
}

uncallable! { Upload,
    finish() -> io::Result<()>;
}

impl ObjectUrl {
    /// Returns an error for any URL, and `None` for the path of a file.
    pub fn parse(text: &str) -> Option<Result<Self, String>> {
        let message =
            "this build of veritar cannot read URLs; install a package, or build it with `--features object-store`";
        split_scheme(text).map(|_| Err(message.to_owned()))
    }

    /// Behaves like [`Self::parse`].
    pub fn parse_folder(text: &str) -> Option<Result<Self, String>> {
        Self::parse(text)
    }
}

impl Object {
    /// Can never be called, because the type has no values.
    #[doc(hidden)]
    pub fn open(self) -> OpenFile {
        match self.0 {}
    }
}

impl ReadAt for std::sync::Arc<Object> {
    fn size(&self) -> u64 {
        match self.0 {}
    }

    fn read_inside(&self, _offset: u64, _buffer: &mut [u8]) -> io::Result<()> {
        match self.0 {}
    }
}

impl Write for Upload {
    fn write(&mut self, _bytes: &[u8]) -> io::Result<usize> {
        match self.0 {}
    }

    fn flush(&mut self) -> io::Result<()> {
        match self.0 {}
    }
}

impl fmt::Display for ObjectUrl {
    fn fmt(&self, _f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {}
    }
}
