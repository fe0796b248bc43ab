//! Extracts an archive, or some paths from it, into a new directory that appears only if the archive is intact.
//!
//! ```text
//! cargo run --example restore_files -- corpus/kept/swarm-20.10.24.tgz restored var/lib/docker/swarm/certificates
//! ```

use std::error::Error;
use std::ffi::OsString;
use std::io::{self, Write};
use std::path::Path;

use veritar::{ExtractOptions, KnownSecrets};

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<OsString> = std::env::args_os().skip(1).collect();
    let [archive, target, paths @ ..] = arguments.as_slice() else {
        return Err("usage: restore_files ARCHIVE DIRECTORY [PATH...]".into());
    };
    restore(Path::new(archive), Path::new(target), paths, &mut io::stdout())
}

pub(crate) fn restore(
    archive: &Path,
    target: &Path,
    paths: &[OsString],
    out: &mut impl Write,
) -> Result<(), Box<dyn Error>> {
    let mut options = ExtractOptions::default();
    options.paths.extend(paths.iter().map(|path| path.as_encoded_bytes().to_vec()));

    let extraction = veritar::extract(archive, target, &options, &mut KnownSecrets::default())?;
    for finding in &extraction.outcome.findings {
        writeln!(out, "{} {}: {}", finding.severity, finding.code.id, finding.message)?;
    }

    // This field is `None` if the archive is damaged, or if a member cannot be extracted safely.
    let members = extraction.extracted.ok_or("nothing was extracted")?;
    writeln!(out, "extracted files: {}", members.files)?;
    Ok(())
}
