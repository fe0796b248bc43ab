//! Reads the values of `veritar find --digest`.

use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use veritar_core::{counted, decode_text, escaped_path, to_u64};
use veritar_verify::{WantedDigest, WantedDigests};

use crate::cli::terminal::exit::CliError;
use crate::cli::terminal::output;

const MAX_DIGESTS: usize = 1_000_000;
const MAX_FILE_BYTES: u64 = 512 << 20;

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
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|file| file.take(MAX_FILE_BYTES).read_to_end(&mut bytes));
    if to_u64(read.map_err(|error| error.to_string())?) == MAX_FILE_BYTES {
        return Err("the file is too large; keep only the digests in it".to_owned());
    }

    let (mut count, mut lines_without, mut first_without) = (0, 0_u64, None::<u64>);
    for (number, line) in (1..).zip(decode_text(&bytes).split(|byte| *byte == b'\n')) {
        let line = String::from_utf8_lossy(line.trim_ascii());
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        let digests = WantedDigest::in_line(&line);
        if digests.is_empty() {
            lines_without += 1;
            first_without.get_or_insert(number);
        }
        digests.iter().for_each(|digest| wanted.insert(digest));
        count += digests.len();
        if count > MAX_DIGESTS {
            return Err("the file has more than a million digests; divide it, and repeat the option".to_owned());
        }
    }
    if count == 0 {
        return Err("the file has no digests".to_owned());
    }
    if let Some(first) = first_without {
        let (path, lines) = (escaped_path(path), counted(lines_without, "line"));
        output::print_warning(&format!("{path}: skipped {lines} without a digest, beginning with line {first}"));
    }
    Ok(())
}
