//! Reads an archive, a directory or an inner archive, and holds the results back until they can be trusted.

pub(crate) mod checked;
pub(crate) mod directory;
pub(crate) mod nested;
pub(crate) mod objects;
pub(crate) mod salvaging;
pub(crate) mod second_pass;
pub(crate) mod settle;
pub(crate) mod verification;
pub(crate) mod zip_copy;
