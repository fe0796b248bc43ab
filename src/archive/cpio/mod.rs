//! A parser for cpio: the old binary format in both byte orders, odc, newc and crc.
//!
//! [`Parser::step`] splits the input into [`Frame`]s and does no I/O, like that of tar. [`HardLinks`] brings the names of one file into
//! the order that entries have.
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

pub(crate) use hard_links::{HardLinks, LinkedName, Role};
pub use header::CpioVariant;
pub(crate) use header::{Header, find_header};
pub(crate) use parser::{Frame, Parser, Step};
