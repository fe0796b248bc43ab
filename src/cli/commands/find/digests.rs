//! Reads the values of `veritar find --digest`.

use std::fs::File;
use std::path::{Path, PathBuf};

use veritar_core::{ChecksumLine, ListLine, ListReader, counted, escaped_path};
use veritar_io::LimitedReader;
use veritar_verify::{WantedDigest, WantedDigests};

use crate::cli::args::given_records::CHECKSUMS_BYTES;
use crate::cli::terminal::exit::CliError;
use crate::cli::terminal::output;

const MAX_DIGESTS: usize = 1_000_000;

/// Each of the `typed` values is a digest, or else a file of digests.
pub(super) fn read(typed: &[PathBuf]) -> Result<Option<WantedDigests>, CliError> {
    let mut wanted = WantedDigests::default();
    for value in typed {
        let refusal = |reason: String| CliError::Usage(format!("--digest {}: {reason}", escaped_path(value)));
        match value.to_string_lossy().parse() {
            Ok(digest) => wanted.insert(&digest),
            Err(help) if !value.exists() => return Err(refusal(format!("{help}, or a file with such digests"))),
            Err(_) => add_file(&mut wanted, value).map_err(refusal)?,
        }
    }
    Ok((!typed.is_empty()).then_some(wanted))
}

fn add_file(wanted: &mut WantedDigests, path: &Path) -> Result<(), String> {
    let (mut count, mut lines_without, mut first_without) = (0, 0_u64, None::<u64>);
    let mut add_line = |line: ListLine<'_>| {
        let text = String::from_utf8_lossy(line.text.trim_ascii());
        if text.is_empty() || text.starts_with('#') || count > MAX_DIGESTS {
            return;
        }
        let digests = WantedDigest::in_line(&text);
        if digests.is_empty() && line.parsed != ChecksumLine::Blank {
            lines_without += 1;
            first_without.get_or_insert(line.number);
        }
        digests.iter().for_each(|digest| wanted.insert(digest));
        count += digests.len();
    };
    let file = File::open(path).map(|file| LimitedReader::new(file, CHECKSUMS_BYTES));
    file.and_then(|file| ListReader::read(file, &mut add_line)).map_err(|error| error.to_string())?;

    if count > MAX_DIGESTS {
        return Err("the file has more than a million digests; divide it, and repeat the option".to_owned());
    }
    if count == 0 {
        return Err(
            "the file has no digests of MD5, SHA-1 or SHA-256, or is in UTF-16 without a byte order mark".to_owned()
        );
    }
    if let Some(first) = first_without {
        let (path, lines) = (escaped_path(path), counted(lines_without, "line"));
        output::print_warning(&format!("{path}: skipped {lines} without a digest, beginning with line {first}"));
    }
    Ok(())
}
