//! Builds the `veritar cat` and `veritar extract` commands that messages suggest.

use veritar_core::shell_quoted;
use veritar_io::ArchivePath;
use veritar_report::listed_name;

use crate::cli::args::ReadArgs;
use crate::cli::terminal::output;

/// Returns `veritar cat` for `archive`, with the key files and the `--inside` options of `reading`.
pub(crate) fn cat_command(archive: &ArchivePath, reading: &ReadArgs) -> String {
    command("cat", archive, reading)
}

fn command(name: &str, archive: &ArchivePath, reading: &ReadArgs) -> String {
    let mut command = format!("veritar {name} {}", shell_quoted(&archive.name()));
    let keys = &reading.keys;
    for (option, paths) in [("--passphrase-file", &keys.passphrase_file), ("--secret-key", &keys.secret_key)] {
        command.extend(paths.iter().map(|path| format!(" {option} {}", shell_quoted(&path.to_string_lossy()))));
    }
    command
        .extend(reading.inside.iter().map(|member| format!(" --inside {}", shell_quoted(&member.to_string_lossy()))));
    command
}

/// Formats the path of a member as the last argument of `veritar cat` or `veritar extract`. Both decode the escape
/// sequences.
pub(crate) fn quoted_member(path: &[u8]) -> String {
    let separator = if path.starts_with(b"-") { "-- " } else { "" };
    format!("{separator}{}", shell_quoted(&listed_name(path)))
}

/// Tells the user how to extract the directory that is stored as `path`.
pub(crate) fn print_extraction(archive: &ArchivePath, volumes: &[ArchivePath], reading: &ReadArgs, path: &[u8]) {
    let mut command = command("extract", archive, reading);
    if !volumes.is_empty() {
        command.push_str(" --volumes");
        command.extend(volumes.iter().map(|volume| format!(" {}", shell_quoted(&volume.name()))));
    }
    let path = path.strip_suffix(b"/").filter(|path| !path.is_empty()).unwrap_or(path);
    output::print_note("to extract the directory, run:");
    output::print_message(&format!("  {command} --to restored {}", quoted_member(path)));
}
