//! Parses the arguments that name archives.

use std::ffi::OsString;

use clap::builder::{OsStringValueParser, TypedValueParser};
use veritar_io::ArchivePath;

/// The parser for arguments that name an archive or a directory.
pub(crate) fn path_parser() -> impl TypedValueParser<Value = ArchivePath> {
    OsStringValueParser::new().try_map(ArchivePath::parse)
}

/// The parser for arguments that must not name a directory.
pub(crate) fn file_parser() -> impl TypedValueParser<Value = ArchivePath> {
    OsStringValueParser::new().try_map(parse_file)
}

fn parse_file(typed: OsString) -> Result<ArchivePath, String> {
    let path = ArchivePath::parse(typed)?;
    if path.is_directory() {
        return Err("it is a directory; name an archive in it, or check all of them with `veritar verify`".to_owned());
    }
    Ok(path)
}
