//! The format of checksum files, such as the output of `sha256sum`. They occur both next to archives and inside them.

mod algorithm;
mod lines;

pub use algorithm::ChecksumAlgorithm;
pub use lines::{ChecksumLine, ChecksumLines, ListedFile, unix_name};
