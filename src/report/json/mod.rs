//! JSON documents for programs. Within a version, fields are added, never changed or removed. Those that are read again have their types in
//! [`document`](crate::document).

mod archive;
mod diff;
mod found;
mod frame;
mod layers;
mod lines;
mod member;
mod writer;

pub use archive::{archive, document, is_document};
pub use diff::{DiffDocument, diff};
pub use found::found_line;
pub use frame::{FrameObject, frame};
pub use layers::{LayersDocument, layers};
pub use lines::Lines;
pub(super) use lines::is_lines;
pub use writer::{write, write_for_html, write_pretty};
