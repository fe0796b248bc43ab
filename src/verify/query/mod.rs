//! Gives commands and programs the members of an archive, without a verdict.

pub(crate) mod member_content;
pub(crate) mod members;
pub(crate) mod similar_paths;
pub(crate) mod typed_name;
pub(crate) mod unchanged;
