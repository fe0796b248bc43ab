//! Reads files that users provide, such as keys, certificates and configuration files.

use std::io;
use std::path::Path;

use veritar_core::{decode_text, decode_utf8, escaped_path};
use veritar_io::read_up_to;
use zeroize::Zeroizing;

use crate::cli::terminal::exit::CliError;

/// Reads at most `limit` bytes of a key or certificate. Text with a byte order mark is converted to plain UTF-8.
pub(crate) fn read_key(path: &Path, limit: u64) -> io::Result<Zeroizing<Vec<u8>>> {
    let bytes = Zeroizing::new(read_up_to(path, limit)?);
    Ok(Zeroizing::new(decode_text(&bytes).into_owned()))
}

/// Reads a text file of at most `limit` bytes. `what` describes the file in error messages.
pub(crate) fn read_text(what: &str, path: &Path, limit: u64) -> Result<String, CliError> {
    let failed = |reason: String| CliError::Usage(format!("failed to read {what} {}: {reason}", escaped_path(path)));
    let bytes = read_up_to(path, limit.saturating_add(1)).map_err(|error| failed(error.to_string()))?;
    if bytes.len() as u64 > limit {
        return Err(failed(format!("larger than {limit} bytes")));
    }
    decode_utf8(&bytes).map_err(failed)
}
