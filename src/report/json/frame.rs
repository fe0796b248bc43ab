//! Converts a frame of an archive, such as a header or padding, to a JSON object.

use serde::Serialize;
use veritar_history::document::TextOrBytes;

use crate::frame::ListedFrame;

/// The serializable form of a [`ListedFrame`].
#[derive(Debug, Serialize)]
pub struct FrameObject<'a> {
    offset: u64,
    bytes: u64,
    what: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    path: Option<TextOrBytes<'a>>,
}

/// Converts `frame` to its JSON object. Only a header has a `path`.
pub fn frame_object<'a>(frame: &ListedFrame<'a>) -> FrameObject<'a> {
    let path = (!frame.path.is_empty()).then(|| TextOrBytes::of(frame.path));
    FrameObject { offset: frame.offset, bytes: frame.bytes, what: frame.what, path }
}
