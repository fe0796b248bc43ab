//! Writes JSON documents for programs. Within a schema version, fields may be added but are never changed or removed.
//!
//! The documents that veritar also reads back have their types in [`document`](veritar_verify::document).

mod archive;
mod diff;
mod directory_diff;
mod found;
mod frame;
mod layers;
mod lines;
mod member;
mod writer;

pub(crate) use archive::is_document;
pub use archive::{archive_record, report_document};
pub(crate) use diff::DiffDocument;
pub use diff::write_diff_document;
pub(crate) use directory_diff::DirectoryDiffDocument;
pub use directory_diff::write_directory_diff_document;
pub(crate) use found::write_found_line;
pub use frame::frame_object;
pub use layers::layers_document;
pub use lines::JsonLines;
pub(crate) use lines::is_lines;
pub(crate) use writer::write_for_html;
pub use writer::{JsonLayout, write_json, write_json_pretty};
