//! Reads files that users provide, such as keys, certificates and configuration files.

use std::fs::File;
use std::io;
use std::path::Path;

use veritar_core::{decode_text, decode_utf8, escaped_path};
use veritar_io::read_whole;
use zeroize::Zeroizing;

use crate::cli::terminal::exit::CliError;

/// Reads a key or certificate of at most `limit` bytes. Text with a byte order mark is converted to plain UTF-8.
pub(crate) fn read_key(path: &Path, limit: u64) -> io::Result<Zeroizing<Vec<u8>>> {
    let bytes = read_whole(File::open(path)?, limit)?;
    Ok(Zeroizing::new(decode_text(&bytes).into_owned()))
}

/// Reads a text file of at most `limit` bytes. `what` describes the file in error messages.
pub(crate) fn read_text(what: &str, path: &Path, limit: u64) -> Result<String, CliError> {
    let failed = |reason: String| CliError::Usage(format!("failed to read {what} {}: {reason}", escaped_path(path)));
    let bytes = File::open(path).and_then(|file| read_whole(file, limit)).map_err(|error| failed(error.to_string()))?;
    decode_utf8(&bytes).map_err(failed)
}
