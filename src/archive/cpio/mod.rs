//! A parser for cpio. It reads the old binary format in both byte orders, and the text variants odc, newc and crc.
//! [`CpioVariant`] describes them.
//!
//! Like the tar parser, [`CpioParser::step`] splits the input into [`CpioFrame`]s and performs no input or output.
//! [`HardLinks`] reorders the names of a file so that the name with the content comes before its hard links.
//!
//! ```text
//!  AwaitingHeader ──► member header ──► AwaitingPayload ──► AwaitingPadding ──► AwaitingHeader
//!       │  └─ TRAILER!!! ──► AwaitingArchive ──► AwaitingHeader, AwaitingEndOfInput or Ended
//!       └──── damage ──────► AwaitingResync ──► Ended, or back to AwaitingHeader
//! ```
//! The formats are described in POSIX.1-2017 `pax`, `cpio(5)` of libarchive, and "initramfs buffer format" of Linux.
#![deny(clippy::as_conversions, clippy::indexing_slicing, clippy::arithmetic_side_effects, clippy::panic)]

mod hard_links;
mod header;
mod parser;

pub(crate) use hard_links::{HardLinks, LinkRole, LinkedName};
pub use header::CpioVariant;
pub(crate) use header::{CpioHeader, find_header};
pub(crate) use parser::{CpioFrame, CpioParser, CpioStep};
