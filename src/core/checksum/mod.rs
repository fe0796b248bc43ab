//! The format of checksum files, such as the output of `sha256sum`. They occur both next to archives and inside them.

mod algorithm;
mod lines;
mod multiline;
mod names;
mod reader;

pub use algorithm::ChecksumAlgorithm;
pub use lines::{ChecksumLine, ListedFile};
pub use names::{NameMapping, common_directory, resolve, spellings, unix_name};
pub use reader::{ListLine, ListReader};
