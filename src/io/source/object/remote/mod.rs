//! Talks to the stores. All code that needs the feature `object-store` is here.
//!
//! ```text
//! s3, azure, google ──► settings ──► store ──► stream ──► BufferedSource
//! environment, files    one client   requests  ranges ahead of the reader
//! ```
//!
//! The requests are made with the `object_store` crate and run on background threads. The public functions block until
//! their result is available.

mod azure;
mod checksum;
mod client;
mod error;
mod federation;
mod google;
mod key;
mod lock;
mod outage;
mod profile;
mod s3;
mod sending;
mod settings;
mod store;
mod stream;
mod upload;
mod url;

use super::{InColdStorage, ObjectInfo, ObjectLock, ObjectLockMode, STORE_WARNINGS, split_scheme};

pub use store::Object;
pub use upload::Upload;
pub use url::ObjectUrl;
