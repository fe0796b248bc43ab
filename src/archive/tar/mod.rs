//! A parser for tar: POSIX ustar and pax, GNU tar, star and Unix V7.
//!
//! [`Parser::step`] splits the input into [`Frame`]s and does no I/O. The caller keeps the bytes, and decides what
//! happens to payloads:
//!
//! ```
//! use veritar::{limits::Limits, tar::{Frame, Parser, Step}, text::escaped};
//!
//! fn list(mut input: &[u8]) {
//!     let mut parser = Parser::new(&Limits::default());
//!     loop {
//!         let bytes = match parser.step(input, true) {
//!             Step::Frame { consumed, frame: Frame::Member(member) } => {
//!                 println!("{} ({} bytes)", escaped(member.path), member.size);
//!                 consumed
//!             }
//!             Step::Frame { frame: Frame::Payload(size), .. } => {
//!                 parser.advance(size);
//!                 usize::try_from(size).unwrap_or(usize::MAX)
//!             }
//!             Step::Frame { consumed, .. } => consumed,
//!             Step::Need(_) | Step::End => return,
//!         };
//!         let Some(rest) = input.get(bytes..) else { return println!("archive is truncated") };
//!         input = rest;
//!     }
//! }
//! ```
//!
//! The parser goes through these states. Extension headers return to `AwaitingHeader`:
//!
//! ```text
//!  AwaitingHeader ──► member header ──► [AwaitingSparseBlock, AwaitingTextMap] ──► AwaitingPayload ──► AwaitingPadding
//!    ▲  │  │                                                                                                │
//!    │  │  └─ zero block ──► AwaitingSecondZeroBlock ──► AwaitingEndOfInput ──► Ended                       │
//!    │  └──── damage ──────► AwaitingResync ──► Ended, or back to AwaitingHeader                            │
//!    └──────────────────────────────────────────────────────────────────────────────────────────────────────┘
//! ```
//!
//! Damage and ambiguity do not stop the parser. It reports each case as an [`Anomaly`], and accounts for every byte in
//! [`ByteCounts`]. The format is described in POSIX.1-2017 `pax`, the GNU tar manual, and `tar(5)` of libarchive.
#![deny(clippy::as_conversions, clippy::indexing_slicing, clippy::arithmetic_side_effects, clippy::panic)]

mod anomaly;
mod differential;
mod dumpdir;
mod extension;
mod frame;
mod header;
mod member;
mod misplaced;
mod number;
mod parser;
mod pax;
mod sparse;
mod volume;
pub mod write;

pub use anomaly::{Anomaly, AnomalyKind};
pub use differential::{Differential, DifferentialEnd, MemberNames};
pub use dumpdir::Dumpdir;
pub use extension::ExtensionKind;
pub use frame::{ByteCounts, EndMarker, Frame, Step};
pub(crate) use header::has_ustar_magic;
pub use header::{BLOCK_BYTES, Checksum, Dialect, RawHeader};
pub use member::Member;
pub(crate) use member::check_path_length;
pub use misplaced::MisplacedField;
pub use number::{Number, NumberError};
pub use parser::Parser;
pub use pax::PaxError;
pub use sparse::SparseMapError;
#[doc(inline)]
pub use veritar_core::Region;
pub use volume::{Continuation, VolumeHeader};
pub(crate) use write::MAX_WRITTEN_REGIONS;
